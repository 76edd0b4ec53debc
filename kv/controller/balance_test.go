package controller

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/eviction"
	"github.com/understudy-kv/understudy/kv/internal/placement/balance"
	"github.com/understudy-kv/understudy/kv/internal/placement/ledger"
	"github.com/understudy-kv/understudy/kv/internal/placement/survey"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/ring"
)

// A balancedModel has balancing turned on, and partitions with their own sizes and rates of calls.
type balancedModel struct {
	*filledModel
	extra, rates, served [16]uint64
	countedAt            time.Duration
	limits               map[ring.NodeID]uint64
	scanned              bool
}

func newBalancedModel(t *testing.T, zones string, size uint64) *balancedModel {
	w := &balancedModel{filledModel: newFilledModel(t, zones, size), limits: map[ring.NodeID]uint64{}}
	w.alter = func(s *wire.NodeStatus) {
		w.count()
		w.report(s)
		for i := range s.Replicas {
			replica, p := &s.Replicas[i], wire.Partition(s.Replicas[i].Group)
			replica.Summary.MemoryBytes += w.extra[p]
			replica.Calls, replica.CallRate = w.served[p], w.rates[p]
		}
		if limit := w.limits[ring.NodeID(s.ID)]; limit > 0 {
			s.MaxMemory = limit
		}
		s.Scanned = w.scanned
		w.answers[ring.NodeID(s.ID)] = *s
	}
	w.setBalance(ring.BalanceOn)
	w.settle()
	return w
}

func (w *balancedModel) count() {
	for p, rate := range w.rates {
		w.served[p] += rate * uint64(w.Time-w.countedAt) / uint64(time.Second)
	}
	w.countedAt = w.Time
}

// fullest returns the highest percentage of its memory limit that a node uses.
func (w *balancedModel) fullest() (percent uint64) {
	for _, s := range w.answers {
		percent = max(percent, 100*s.DataBytes()/max(s.MaxMemory, 1))
	}
	return percent
}

// addBacklogs puts so many bytes in each of two partitions that share only the given node.
func (w *balancedModel) addBacklogs(id ring.NodeID, bytes uint64) {
	w.extra = [16]uint64{}
	for _, a := range w.m.PartitionsOf(id) {
		for _, b := range w.m.PartitionsOf(id) {
			if len(ring.Without(w.m.Owners[a], w.m.Owners[b])) == 2 {
				w.extra[a], w.extra[b] = bytes, bytes
				return
			}
		}
	}
}

// loadLeader makes only the partitions that a node leads busy.
func (w *balancedModel) loadLeader(id ring.NodeID, rate uint64) {
	w.count()
	for p := range w.rates {
		w.rates[p] = rate / 50
		if w.groups[p].Leader == raft.ID(id) {
			w.rates[p] = rate
		}
	}
}

func (w *balancedModel) busiest() uint64 {
	calls := make([]uint64, w.m.NextID)
	for p, rate := range w.rates {
		calls[w.groups[p].Leader] += rate
	}
	return slices.Max(calls)
}

func (w *balancedModel) wantSettled() {
	w.t.Helper()
	epoch := w.m.Epoch
	w.run(time.Minute)
	if w.m.Epoch != epoch || len(w.waits) > 0 {
		w.t.Errorf("%d more epochs; waits: %v", w.m.Epoch-epoch, w.waits)
	}
}

func TestBriefLossOfCapacityMovesNothing(t *testing.T) {
	w := newBalancedModel(t, "aaaaaa", 70)
	w.limits[1] = w.answers[1].DataBytes() * 10 / 9
	w.run(4 * time.Second)
	delete(w.limits, 1)
	w.wantSettled()
	if w.copies > 0 {
		t.Errorf("%d replicas were copied", w.copies)
	}
}

func TestFillingNodeIsRelieved(t *testing.T) {
	w := newBalancedModel(t, "aaaaaa", 20)
	w.addBacklogs(1, 400)
	w.settle()
	if w.fullest() > 60 || w.copies != 1 {
		t.Errorf("the fullest node is at %d%% after %d copies", w.fullest(), w.copies)
	}
	w.wantSettled()
}

func TestBusyLeadersAreSpread(t *testing.T) {
	w := newBalancedModel(t, "aaaaaa", 20)
	w.loadLeader(1, 1000)
	w.run(45 * time.Second)
	if w.busiest() > 1100 || w.copies > 0 {
		t.Errorf("the busiest node has %d calls after %d copies", w.busiest(), w.copies)
	}
	w.wantSettled()
}

func TestBalancingLeavesAlone(t *testing.T) {
	shift := func(w *balancedModel, to func(ring.NodeID)) {
		random := rand.New(rand.NewPCG(1, 1))
		for i := range uint64(60) {
			to(1 + i%6)
			w.run(time.Duration(2+random.IntN(5)) * time.Second)
		}
	}
	for name, play := range map[string]func(*balancedModel){
		"an even load":  func(w *balancedModel) { w.rates = [16]uint64(slices.Repeat([]uint64{1000}, 16)) },
		"a light load":  func(w *balancedModel) { w.loadLeader(1, 20) },
		"one hot key":   func(w *balancedModel) { w.rates[3] = 5000 },
		"one large key": func(w *balancedModel) { w.size, w.extra[3] = 1, 850 },
		"a cache":       func(w *balancedModel) { w.size, w.evictable, w.limits[1] = 100, 100, 2000 },
		"a scan": func(w *balancedModel) {
			w.scanned = true
			w.loadLeader(1, 1000)
		},
		"turned off": func(w *balancedModel) {
			w.setBalance(ring.BalanceOff)
			w.addBacklogs(1, 400)
		},
		"shifting calls": func(w *balancedModel) {
			shift(w, func(id ring.NodeID) { w.loadLeader(id, 1000) })
			w.loadLeader(1, 0)
		},
		"shifting backlogs": func(w *balancedModel) {
			shift(w, func(id ring.NodeID) { w.addBacklogs(id, 350) })
			w.addBacklogs(1, 0)
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newBalancedModel(t, "aaaaaa", 20)
			play(w)
			w.run(time.Minute)
			if w.copies+w.transfers > 0 {
				t.Errorf("%d copies and %d transfers: %v", w.copies, w.transfers, w.m.Balance)
			}
		})
	}
}

func TestNewControllerFirstWatches(t *testing.T) {
	w := newBalancedModel(t, "aaaaaa", 20)
	w.addBacklogs(1, 400)
	w.controller.stopTimer()
	w.controller = New(Default(), w.m)
	w.deliver(actors.Started{})
	w.run(9 * time.Second)
	early := w.copies
	w.settle()
	if early != 0 || w.copies != 1 {
		t.Errorf("%d copies at first, and %d in the end", early, w.copies)
	}
}

func TestSmallNewcomerGetsWhatFits(t *testing.T) {
	w := newBalancedModel(t, "aaaaaa", 60)
	w.limits[7] = 300
	w.join("a")
	w.settle()
	if held := len(w.m.PartitionsOf(7)); held != 3 {
		t.Errorf("node 7 holds %d partitions", held)
	}
	w.wantSettled()
}

func TestHealingGoesToNodesWithCapacity(t *testing.T) {
	w := newBalancedModel(t, "aaaaaa", 20)
	w.size, w.limits[1], w.limits[2] = 100, 2000, 2000
	w.settle()
	m := w.m
	m.Members = slices.Clone(m.Members)
	m.Members[5].Down, m.Members[5].Downtime = true, grace
	goal, _ := directory.Goal(m)
	predicted := PredictWithheld(m, goal, w.answers)
	for _, down := range [][]ring.NodeID{{6}, nil} {
		w.setDown(down...)
		w.settle()
		if w.missing() > 0 || w.fullest() > 80 || len(predicted) > 0 {
			t.Errorf("without %v, %d replicas are missing, and a node is at %d%%; predicted: %v", down, w.missing(), w.fullest(), predicted)
		}
		w.wantSettled()
	}
}

func TestStalledMoveIsCanceledUnlessManual(t *testing.T) {
	for _, isManual := range []bool{false, true} {
		w := newBalancedModel(t, "abcabc", 20)
		from := w.m.Owners[0][0]
		to := (from+2)%6 + 1
		w.extra[0] = 760
		w.setBalance(ring.BalanceOff, ring.Exception{From: from, To: to, Manual: isManual})
		w.settle()
		if isKept := len(w.m.Balance.Exceptions) > 0; isKept != isManual || w.copies > 0 {
			t.Errorf("manual %v: %v after %d copies", isManual, w.m.Balance, w.copies)
		}
	}
}

// Both replicas are still in their old places. A plan has sent one to a node without free capacity, and an operator has moved the other.
func TestCancelingDoesNotUndoAManualMove(t *testing.T) {
	w := newBalancedModel(t, "aaaaaa", 20)
	owners := w.m.Owners[0]
	others := ring.Without([]ring.NodeID{1, 2, 3, 4, 5, 6}, owners)
	manual := ring.Exception{From: owners[0], To: others[0], Manual: true}
	w.extra[0] = 760
	w.setBalance(ring.BalanceOff, manual, ring.Exception{From: owners[1], To: others[1]})
	w.settle()
	if !slices.Equal(w.m.Balance.Exceptions, []ring.Exception{manual}) {
		t.Errorf("%+v has become %+v", manual, w.m.Balance.Exceptions)
	}
}

func TestCacheEvictsForBacklog(t *testing.T) {
	w := newBalancedModel(t, "aaaaaa", 0)
	w.addBacklogs(1, 440)
	report, evicts := w.alter, false
	w.alter = func(s *wire.NodeStatus) {
		report(s)
		evictsForIt := func(id ring.NodeID) bool { return evicts && w.controller.reservations[id].Bytes == 440 }
		for i := range s.Replicas {
			summary, p := &s.Replicas[i].Summary, wire.Partition(s.Replicas[i].Group)
			summary.Evicted, summary.Eviction = 1, string((&eviction.Setting{Policy: eviction.AllKeysLRU}).AppendTo(nil))
			if w.extra[p] == 0 && !slices.ContainsFunc(w.m.Owners[p], evictsForIt) {
				summary.MemoryBytes, summary.EvictableBytes = 110, 110
			}
		}
	}
	w.run(30 * time.Second)
	early := w.copies
	evicts = true
	w.settle()
	if early != 0 || w.copies != 1 || len(w.controller.reservations) > 0 {
		t.Errorf("%d copies before the eviction, and %d after it; reservations: %v", early, w.copies, w.controller.reservations)
	}
}

func TestGrowthCountsOnBalancing(t *testing.T) {
	w := newModelOf(t, 1, "", "", "", "", "", "")
	small := ring.Without([]ring.NodeID{1, 2, 3, 4}, w.m.Owners[0])[0]
	w.setSizes(new(uint64(800)), map[ring.NodeID]uint64{small: 256})
	answers := map[ring.NodeID]wire.NodeStatus{}
	for _, member := range w.m.Members {
		answers[member.ID] = w.status(actors.NodeID(member.ID), wire.StatusRequest{})
	}
	without := ResizeShortages(w.m, 16, answers)
	w.setBalance(ring.BalanceOn)
	if with := ResizeShortages(w.m, 16, answers); len(without) != 1 || len(with) != 0 {
		t.Errorf("shortages without balancing: %v; with it: %v", without, with)
	}
}

func TestReplicasMoveBeforeTheKeysOfARuleAreSpread(t *testing.T) {
	w := newBalancedModel(t, "aaaaaa", 0)
	small := ring.Without([]ring.NodeID{1, 2, 3, 4}, w.m.Owners[0])[0]
	w.extra[0], w.limits[small] = 640, 200
	w.settle()
	m := w.m
	s := survey.Of(m, w.answers)
	m.Balance = balance.Anticipate(s, ledger.New(s), m, slices.Repeat([]uint64{40}, 16))
	if goal, _ := directory.Goal(m); len(goal.PartitionsOf(small)) != 3 || !slices.Equal(goal.Owners[0], m.Owners[0]) {
		t.Errorf("the small node gets %v, and the rule's partition is on %v", goal.PartitionsOf(small), goal.Owners[0])
	}
}

// Each backlog takes its nodes to about 90%. Release 75285d0 copied 63, 40, 52 and 50 replicas, and returned none.
func TestRotatingBacklogsMoveFewReplicas(t *testing.T) {
	for first, most := range []int{63, 40, 52, 50} {
		w := newBalancedModel(t, "aaaaaa", 47)
		byRing := w.m.Owners
		for i := range 5 {
			p := first + []int{3, 8, 12}[i%3]
			for step := range uint64(15) {
				w.extra[p] = 470 * (step + 1) / 15
				w.run(2 * time.Second)
			}
			w.run(15 * time.Second)
			w.extra[p] = 0
			w.run(30 * time.Second)
		}
		w.run(10 * time.Minute)
		if w.copies == 0 || w.copies > most || !slices.EqualFunc(w.m.Owners, byRing, ring.SameNodes) {
			t.Errorf("%d copies, want at most %d; the exceptions are %v", w.copies, most, w.m.Balance.Exceptions)
		}
	}
}
