package cluster

import (
	"bytes"
	"fmt"
	"time"

	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/sim/check"
)

const (
	// risingBatch is the maximum number of new keys per risingPause, if the workload's share is 1.
	risingBatch = 40
	risingPause = 20 * time.Millisecond
	// risingWindow is how many batches may be unanswered.
	risingWindow = 3
	// shortRisingTTL is in milliseconds.
	shortRisingTTL = 300
	// throttledValueBytes is long enough for leaders to throttle a write, at the scale of the scenario rising-keys.
	throttledValueBytes = 500
	// longestChase is how long a change of the partition count may keep moving keys after healing. It needs a few
	// seconds to speed up.
	longestChase = 15 * time.Second
	// Before some batches, the client has seen a timestamp that is ahead of the partitions, as if it came from a leader with a
	// fast clock. A write must be stamped above it even after it has been throttled.
	stampJumpChance = 0.25
	stampJump       = 300 * time.Millisecond
)

// startRisingWriter writes new keys with a TTL, in one or several series of ascending names. A change of the partition
// count has to overtake them, so the writer continues after healing for as long as a change lasts.
func (r *run) startRisingWriter() {
	if r.plan.Work.Rising == 0 || !r.elastic() {
		return
	}
	chance := r.world.Stream("rising keys")
	batch, series := 1+chance.IntN(1+int(r.plan.Work.Rising*risingBatch)), 1+chance.IntN(3)
	ttl := int64(shortRisingTTL)
	if chance.Chance(0.5) { // a large backlog makes the change hold writers back, but is slow to check
		ttl = longestWatchedTTL
	}
	value := []byte("x")
	if chance.Chance(0.5) {
		value = bytes.Repeat(value, throttledValueBytes)
	}
	written, seen := 0, raft.Stamp(0)
	// Each slot is busy until its batch is answered, or until a crash of its client must have lost the batch.
	var busyUntil [risingWindow]time.Duration
	write := func(slot int) {
		calls, unanswered := make([]*router.Call, batch), batch
		done := func(*router.Call) {
			unanswered--
			if unanswered == 0 {
				busyUntil[slot] = 0
			}
		}
		for i := range calls {
			written++
			key := fmt.Appendf(nil, "rising-%d-%08d", written%series, written)
			op := store.Op{Kind: store.PutExpiring, Key: key, Value: value, TTL: ttl}
			calls[i] = &router.Call{Ops: []store.Op{op}, Timeout: usualTimeout, Done: done}
		}
		r.pushes.expiring++
		busyUntil[slot] = r.world.Now() + 2*usualTimeout
		client := r.clients[chance.IntN(len(r.clients))]
		if chance.Chance(stampJumpChance) {
			seen = max(seen, raft.StampOf(r.world.Clock(r.servers[0]).Wall())) + raft.Stamp(stampJump)
			r.world.Send(client, router.Observed{Stamp: uint64(seen)})
		}
		r.world.Send(client, router.Submit{Calls: calls})
	}
	var chased time.Duration // the time after healing during which ranges were still moving
	var layout uint64
	var turn func()
	turn = func() {
		if r.world.Now() >= r.plan.Duration && !r.newestMap().Resizing() {
			return
		}
		if r.world.Now() >= r.plan.Duration && r.layout().Number != layout {
			chased += risingPause
		}
		layout = r.layout().Number
		if chased > longestChase {
			r.failf(check.ResizesEnd, "the change has moved keys for %v after healing, and has not overtaken the writer at %v", longestChase, r.layout())
			return
		}
		for slot, until := range busyUntil {
			if r.world.Now() >= until && r.allPartitionsHave(store.TypesLevel) {
				write(slot)
				break
			}
		}
		r.world.After(risingPause, turn)
	}
	turn()
}
