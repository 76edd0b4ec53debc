package coordinator_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim"
)

// No bound of 16 KiB lies between two of these keys in byte order. Together they exceed a round many times.
func TestKeysWithAVeryLongCommonPrefixMoveInManyRounds(t *testing.T) {
	const keys = 60
	w := newScaledWorld(t, 20)
	var layout ring.Layout
	w.Observe(sim.KindsOf(sim.Sent), func(e *sim.Event) {
		if status, is := e.Message.(wire.CoordinatorStatus); is && status.Layout.Number > layout.Number {
			layout = status.Layout
		}
	})
	keyOf := func(i int) string {
		return strings.Repeat("k", []int{20_000, 70_000, store.MaxKeyBytes - 2}[i%3]) + fmt.Sprint(i)
	}
	valueBytes := func(i int) int { return []int{1, 2, 3, 4, 1 << 20}[i%5] } // the last is copied in pieces
	for i := range keys {
		w.do(fmt.Sprintf("SETRANGE %s %d x", keyOf(i), valueBytes(i)-1), fmt.Sprintf("[%d]", valueBytes(i)))
	}
	check := func(i int) { w.do("STRLEN "+keyOf(i), fmt.Sprintf("[%d]", valueBytes(i))) }

	m := w.clusterMap
	m.Epoch, m.Resize = 2, ring.Resize{Partitions: 2, Epoch: 2, From: 4}
	for n := range actors.NodeID(3) {
		w.Send(actors.Ref{Node: n + 1, Name: wire.CoordinatorName}, wire.ClusterMap{Map: m})
	}
	for i, began := 0, w.Now(); layout.Count != 2; i++ {
		if w.Now()-began > time.Minute {
			t.Fatalf("the change has reached %v", layout)
		}
		check(i % keys)
		w.Run(20 * time.Millisecond)
		for n := range actors.NodeID(3) {
			w.Send(actors.Ref{Node: n + 1, Name: wire.Name}, wire.StatusRequest{})
		}
	}
	if layout.Number < 10 {
		t.Errorf("the keys have moved in %d rounds", layout.Number)
	}
	for i := range keys {
		check(i)
	}
	w.do("lua return #redis.call('keys', '*')", fmt.Sprintf("[%d]", keys))
}

func TestAConsumerLearnsThatItsStreamWithALongKeyIsGone(t *testing.T) {
	w, key := newWorld(t), strings.Repeat("k", store.MaxKeyBytes)
	w.do("XGROUP CREATE "+key+" group $ MKSTREAM", "[OK]")
	consumer := w.start("XREADGROUP GROUP group consumer BLOCK 0 STREAMS " + key + " >")
	w.Run(time.Second)
	w.do("DEL "+key, "[1]")
	w.expect(consumer, "[-UNBLOCKED the stream key no longer exists]")
}
