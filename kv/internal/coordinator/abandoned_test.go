package coordinator_test

import (
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/sim/network"
)

func TestACallDoesNotWaitForAbandonedCalls(t *testing.T) {
	mset := "MSET" + strings.Repeat(" a 1 b 1", 50) // a scaled round holds only one
	w := newScaledWorld(t, 50)
	w.do(mset, "[OK]")
	for near := range actors.NodeID(3) {
		for far := range actors.NodeID(3) {
			w.net.Add("distance", network.Slow{A: near + 1, B: far + 4, Wait: 30 * time.Millisecond})
		}
	}
	var abandoned []*command
	for range 100 {
		abandoned = append(abandoned, w.start(mset)...)
	}
	kept := w.start(mset)
	w.Run(50 * time.Millisecond)
	for _, c := range abandoned {
		w.Send(client, router.Cancel{Call: &c.Call})
	}
	w.within(time.Second, mset, "[OK]")
	w.expect(kept, "[OK]")
}
