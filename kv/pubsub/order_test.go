package pubsub

import (
	"errors"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
)

func TestAMessageWaitsForAnEarlierOneOfAnotherPartition(t *testing.T) {
	for _, arrives := range []bool{true, false} {
		s := newScriptedCluster()
		s.subscribe(time.Second)
		s.published[0], s.order[0] = 30, &store.MessageOrder{After: []store.MessagePosition{{Partition: 1, Stamp: 20}}}
		s.run(4 * time.Second)
		if s.received != 0 || s.lost != nil {
			t.Fatalf("received %d messages before the earlier one, and ended with %v", s.received, s.lost)
		}
		want := 0
		if arrives {
			s.published[1], want = 20, 2
		}
		s.run(10 * time.Second)
		if s.received != want || errors.Is(s.lost, ErrLost) == arrives {
			t.Errorf("with the earlier message %t: received %d messages, and ended with %v", arrives, s.received, s.lost)
		}
	}
}

func TestAMessageWaitsForAnEarlierOneBehindABurst(t *testing.T) {
	for burst, want := range map[time.Duration]int{30 * time.Second: 2, 2 * maxCatchUp: 0} {
		s := newScriptedCluster()
		s.subscribe(time.Second)
		s.published[0], s.order[0] = 30, &store.MessageOrder{After: []store.MessagePosition{{Partition: 1, Stamp: 20}}}
		s.published[1], s.burstUntil[1] = 20, burst
		s.run(burst + time.Second)
		if s.received != want || errors.Is(s.lost, ErrLost) != (want == 0) {
			t.Errorf("with a burst of %v: received %d messages, and ended with %v", burst, s.received, s.lost)
		}
	}
}

// The subscription may begin after one partition has released a round, and before another has.
func TestARoundThatIsOverIsNotAwaited(t *testing.T) {
	round := store.StepID{Epoch: 1, Round: 5}
	for fence, want := range map[store.StepID]int{{Epoch: 1, Round: 5, Attempt: 2}: 0, {Epoch: 1, Round: 6}: 1} {
		s := newScriptedCluster()
		s.level, s.fence[1] = store.CorrectionLevel, fence
		s.subscribe(time.Second)
		s.published[0], s.order[0] = 30, &store.MessageOrder{Round: round, Partitions: []int{0, 1}}
		s.run(time.Second)
		if s.received != want {
			t.Errorf("with partition 1 at step %v: received %d messages, want %d", fence, s.received, want)
		}
	}
}

// The subscription begins while partition 1 has no leader. Its replica has applied everything up to the stamp 10.
func TestAMessageWaitsForAPartitionWithoutALeader(t *testing.T) {
	after := func(stamp uint64) *store.MessageOrder {
		return &store.MessageOrder{After: []store.MessagePosition{{Partition: 1, Stamp: stamp}}}
	}
	for _, test := range []struct {
		name     string
		order    *store.MessageOrder
		returns  bool // a leader appears, which has a message at the stamp 20
		received int
	}{
		{"after a message from before the subscription", after(10), false, 1},
		{"after a later message", after(20), false, 0},
		{"after a message that the new leader has", after(20), true, 0},
		{"in a round with that partition", &store.MessageOrder{Round: store.StepID{Epoch: 1, Round: 5}, Partitions: []int{0, 1}}, false, 0},
	} {
		s := newScriptedCluster()
		s.leaderless[1] = true
		s.subscribe(4 * time.Second)
		s.published[0], s.order[0] = 30, test.order
		s.run(time.Second)
		if test.returns {
			s.leaderless[1], s.applied[1], s.published[1] = false, 20, 20
		}
		s.run(10 * time.Second)
		if s.received != test.received || errors.Is(s.lost, ErrLost) != (test.received == 0) {
			t.Errorf("%s: received %d messages, and ended with %v", test.name, s.received, s.lost)
		}
	}
}
