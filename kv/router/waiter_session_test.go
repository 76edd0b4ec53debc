package router_test

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/raft"
)

// The session is ahead of the leader's clock, as after a write to a partition whose leader has a faster clock.
func TestWriteIsOrderedAfterASessionsLinearizableRead(t *testing.T) {
	for _, command := range []string{"xread block 10 streams b 0", "xlen b"} {
		w := newQueueWorld(t, 1, true)
		session := router.NewSession(router.SessionConfig{})
		session.Observe(raft.Stamp(w.do(eve, "xadd b 1-1 f v", "1-1").Stamp) + raft.Stamp(5*time.Second))
		position := session.Position()
		read := w.start(bob, command)
		read.Session, read.Linearizable = session, command == "xlen b"
		w.Run(moment)
		if len(read.Results) != 1 {
			t.Fatalf("%s: %s", command, read.state)
		}
		if write := w.do(eve, "xadd b 1-2 f v", "1-2"); raft.Stamp(write.Stamp) <= position {
			t.Errorf("%s at position %d has missed a write with the timestamp %d", command, position, write.Stamp)
		}
	}
}
