package snapshot_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/snapshot"
	"github.com/understudy-kv/understudy/sim/network"
)

// slow makes a transfer of a few pieces take seconds.
var slow = snapshot.Config{BytesPerSecond: 10_000}

// long returns a state of twenty pieces, which take two seconds to send with the slow configuration.
func long(g raft.GroupID, index raft.Index) state {
	return newState(g, index, slices.Repeat([]int{1000}, 20)...)
}

func TestLostPiecesAreSentAgain(t *testing.T) {
	for name, cut := range map[string]func(l *lab) (heal func()){ // any order: the cases are independent
		"network": func(l *lab) func() { return l.cut(1, 2) },
		"sender": func(l *lab) func() {
			l.Crash(1)
			return func() { l.Restart(1) }
		},
	} {
		l := newLab(t, 1, 2, slow)
		s := long(1, 7)
		l.capture(1, s)
		l.order(2, s.fetch(1))
		l.untilGiven(10)
		heal := cut(l)
		l.Run(3 * time.Second)
		heal()
		if f := await[snapshot.Fetched](l, 2); f.Err != nil {
			t.Fatalf("%s: fetching gave %+v", name, f)
		}
		l.holds(2, s)
		for _, g := range l.given {
			if g.again {
				t.Errorf("%s: piece %d was sent again", name, g.Number)
			}
		}
		if n := len(l.given); n > 21+8 {
			t.Errorf("%s: 21 pieces were sent %d times in all", name, n)
		}
	}
}

// Each piece takes longer than the interval after which a request is repeated.
func TestPiecesCrossASlowLinkOnce(t *testing.T) {
	l := newLab(t, 1, 2, snapshot.Config{})
	lanes := network.NewLanes(l.World, 8<<20, 64<<20)
	lanes.Limit(func(_, _ actors.NodeID) int { return 40_000 })
	l.UseLanes(lanes)
	s := newState(1, 7, slices.Repeat([]int{100_000}, 12)...)
	l.capture(1, s)
	l.order(2, s.fetch(1))
	if f := await[snapshot.Fetched](l, 2); f.Err != nil {
		t.Fatalf("fetching gave %+v", f)
	}
	l.holds(2, s)
	if n := len(l.given); n != 13 {
		t.Errorf("13 pieces were sent %d times in all", n)
	}
}

func TestRepeatedFetch(t *testing.T) {
	l := newLab(t, 1, 2, slow)
	s := long(1, 7)
	l.capture(1, s)
	for i := range 30 {
		l.order(2, s.fetch(1))
		l.Run(100 * time.Microsecond)
		if i > 10 {
			l.Run(50 * time.Millisecond)
		}
	}
	if f := await[snapshot.Fetched](l, 2); f.Err != nil {
		t.Fatalf("fetching gave %+v", f)
	}
	l.Run(time.Second)
	if len(l.given) != 21 || len(l.asked) != 22 || len(l.peers[2].got) > 0 {
		t.Errorf("21 pieces were asked for %d times and sent %d times; more answers are %v",
			len(l.asked)-1, len(l.given), l.peers[2].got)
	}
}

func TestFetchInProgressIsNotReplaced(t *testing.T) {
	l := newLab(t, 1, 3, slow)
	first, second := long(1, 7), long(1, 8)
	l.capture(1, first)
	l.capture(3, second)
	l.capture(3, long(1, 6))
	l.order(2, first.fetch(1))
	l.untilGiven(5)
	l.order(2, second.fetch(3))
	l.order(2, first.fetch(3))
	l.order(2, long(1, 6).fetch(3))
	if f := await[snapshot.Fetched](l, 2); f.Snapshot.Index != 7 || f.Err != nil {
		t.Errorf("fetched %+v", f)
	}
	if f := l.fetch(2, 3, second); f.Snapshot.Index != 8 || f.Err != nil {
		t.Errorf("then fetched %+v", f)
	}
}

func TestStalledFetchIsReplaced(t *testing.T) {
	for _, second := range []state{long(1, 8), long(1, 6)} {
		l := newLab(t, 1, 3, slow)
		first := long(1, 7)
		l.capture(1, first)
		l.capture(3, second)
		l.order(2, first.fetch(1))
		l.untilGiven(5)
		l.cut(1, 2)
		l.Run(5 * time.Second)
		l.order(2, second.fetch(3))
		if f := await[snapshot.Fetched](l, 2); f.Snapshot.Index != second.snapshot.Index || f.Err != nil {
			t.Errorf("fetched %+v", f)
		}
		l.holds(2, second)
		l.quiet()
		if got := l.files(2); len(got) != 1 || l.disks[2].Used() > 30_000 {
			t.Errorf("left are %v and %d bytes", got, l.disks[2].Used())
		}
	}
}

// A fetch can continue from another node, because that node fetched its file from the first and so has an identical
// copy.
func TestFetchContinuesFromOtherNode(t *testing.T) {
	l := newLab(t, 1, 3, slow)
	s := long(1, 7)
	l.capture(1, s)
	l.fetch(3, 1, s)
	l.given = nil
	l.order(2, s.fetch(1))
	l.untilGiven(10)
	l.cut(1, 2)
	l.Run(5 * time.Second)
	if f := l.fetch(2, 3, s); f.Err != nil {
		t.Errorf("fetched %+v", f)
	}
	l.holds(2, s)
	for _, g := range l.given {
		if g.again && g.from == 3 {
			t.Errorf("piece %d came from both", g.Number)
		}
	}
}

func TestCopiesAreNotMixed(t *testing.T) {
	l := newLab(t, 1, 2, slow)
	first := long(1, 7)
	second := newState(1, 7, slices.Repeat([]int{2000}, 10)...)
	l.capture(1, first)
	l.order(2, first.fetch(1))
	l.untilGiven(5)
	l.Crash(1)
	l.disks[1].Wipe()
	l.Restart(1)
	l.capture(1, second)
	if f := await[snapshot.Fetched](l, 2); !errors.Is(f.Err, snapshot.ErrGone) {
		t.Errorf("fetching from two copies gave %+v", f)
	}
	l.Run(snapshot.DefaultRetryInterval)
	if f := l.fetch(2, 1, second); f.Err != nil {
		t.Errorf("fetching again gave %+v", f)
	}
	l.holds(2, second)
}

func TestFetchOfMissingSnapshot(t *testing.T) {
	l := newLab(t, 1, 2, slow)
	s := long(1, 7)
	if f := l.fetch(2, 1, s); !errors.Is(f.Err, snapshot.ErrGone) || f.Snapshot.Index != 7 || f.Snapshot.Term != 3 {
		t.Errorf("fetching gave %+v", f)
	}
	l.capture(1, s)
	l.Run(snapshot.DefaultRetryInterval)
	l.order(2, s.fetch(1))
	l.untilGiven(10)
	l.disks[1].LoseFile(s.name())
	if f := await[snapshot.Fetched](l, 2); !errors.Is(f.Err, snapshot.ErrGone) {
		t.Errorf("losing it in the middle gave %+v", f)
	}
	l.quiet()
	if used := l.disks[2].Used(); used > 0 {
		t.Errorf("%d bytes are left", used)
	}
}

func TestFetchTimeout(t *testing.T) {
	l := newLab(t, 1, 2, snapshot.Config{FetchTimeout: 20 * time.Second})
	s := long(1, 7)
	l.capture(1, s)
	l.cut(1, 2)
	before := l.Now()
	if f := l.fetch(2, 1, s); !errors.Is(f.Err, snapshot.ErrTimeout) {
		t.Errorf("fetching from a node that is cut off gave %+v", f)
	}
	if took := l.Now() - before; took < 20*time.Second || took > 21*time.Second {
		t.Errorf("the fetch failed after %v", took)
	}
	if n := len(l.asked); n < 5 || n > 12 {
		t.Errorf("it was asked %d times", n)
	}
	l.quiet()
}

func TestWaitingFetchStartsAfterTimeout(t *testing.T) {
	l := newLab(t, 1, 3, snapshot.Config{Downloads: 1})
	l.capture(1, long(1, 7))
	l.capture(2, long(2, 7))
	l.cut(1, 3)
	l.order(3, long(1, 7).fetch(1))
	l.order(3, long(2, 7).fetch(2))
	if f := await[snapshot.Fetched](l, 3); !errors.Is(f.Err, snapshot.ErrTimeout) {
		t.Errorf("the first is answered %+v", f)
	}
	if f := await[snapshot.Fetched](l, 3); f.Err != nil {
		t.Errorf("the second is answered %+v", f)
	}
}

func TestPieceRestartsTimeout(t *testing.T) {
	l := newLab(t, 1, 2, snapshot.Config{BytesPerSecond: 10_000, FetchTimeout: 10 * time.Second})
	s := long(1, 7)
	l.capture(1, s)
	l.order(2, s.fetch(1))
	for range 3 {
		l.untilGiven(len(l.given) + 2)
		heal := l.cut(1, 2)
		l.Run(50 * time.Millisecond)
		n := len(l.asked)
		l.Run(1100 * time.Millisecond)
		if len(l.asked) == n {
			t.Error("after a success the next request was not repeated within a second")
		}
		l.Run(5 * time.Second)
		heal()
	}
	if f := await[snapshot.Fetched](l, 2); f.Err != nil {
		t.Errorf("fetching gave %+v", f)
	}
}

func TestFetchToFullDisk(t *testing.T) {
	l := newLab(t, 1, 2, slow)
	s := long(1, 7)
	l.capture(1, s)
	l.disks[2].Limit(10_000)
	if f := l.fetch(2, 1, s); f.Err == nil {
		t.Errorf("fetching to a full disk gave %+v", f)
	}
	n := len(l.asked)
	l.quiet()
	if used := l.disks[2].Used(); used > 0 || len(l.asked) > n {
		t.Errorf("%d bytes are left, %d more requests were sent", used, len(l.asked)-n)
	}
	l.disks[2].Limit(0)
	if f := l.fetch(2, 1, s); f.Err != nil {
		t.Errorf("fetching again gave %+v", f)
	}
	l.holds(2, s)
}

func TestSlowDiskIsNoTimeout(t *testing.T) {
	l := newLab(t, 1, 2, snapshot.Config{BytesPerSecond: 10_000, FetchTimeout: 10 * time.Second})
	s := long(1, 7)
	l.capture(1, s)
	l.order(2, s.fetch(1))
	l.untilGiven(5)
	heal := l.disks[2].Stick()
	l.Run(time.Minute)
	heal()
	if f := await[snapshot.Fetched](l, 2); f.Err != nil {
		t.Errorf("fetching gave %+v", f)
	}
	l.holds(2, s)
}

func TestSlowDiskLimitsRequests(t *testing.T) {
	l := newLab(t, 1, 2, snapshot.Config{})
	s := long(1, 7)
	l.capture(1, s)
	l.disks[2].Stick()
	l.order(2, s.fetch(1))
	l.Run(time.Minute)
	if len(l.given) > 8 {
		t.Errorf("%d pieces were sent to a disk that is stuck", len(l.given))
	}
}

func TestDownloadLimit(t *testing.T) {
	for _, limit := range []int{1, 2, 5} {
		l := newLab(t, 1, 6, snapshot.Config{Downloads: limit, BytesPerSecond: 10_000})
		for g := range raft.GroupID(5) {
			l.capture(actors.NodeID(g+2), long(g+1, 7))
			l.order(1, long(g+1, 7).fetch(actors.NodeID(g+2)))
		}
		var order []raft.GroupID
		for range 5 {
			order = append(order, await[snapshot.Fetched](l, 1).Group)
		}
		if most := mostAtOnce(l.given); most != limit {
			t.Errorf("%d were fetched at once; the limit is %d", most, limit)
		}
		if limit == 1 && !slices.IsSorted(order) {
			t.Errorf("they came in the order %v", order)
		}
		l.quiet()
	}
}

// mostAtOnce returns the maximum number of groups whose transfers were in progress at the same time.
func mostAtOnce(given []sentPiece) (most int) {
	for i := range given {
		running := map[raft.GroupID]bool{}
		for _, g := range given[:i+1] {
			running[g.Group] = g.Number < g.Pieces-1
		}
		n := 0
		for _, r := range running { // any order: they are counted
			if r {
				n++
			}
		}
		most = max(most, n)
	}
	return most
}

func TestFetchWithMessageLoss(t *testing.T) {
	l := newLab(t, 3, 2, snapshot.Config{})
	l.network.Add("loss", network.Loss{Chance: 0.2})
	l.network.Add("twice", network.Duplicate{Chance: 0.2, Late: time.Second})
	l.network.Add("reorder", network.Reorder{Chance: 0.3, Max: 3 * time.Second})
	s := newState(1, 7, slices.Repeat([]int{100}, 100)...)
	l.capture(1, s)
	if f := l.fetch(2, 1, s); f.Err != nil {
		t.Fatalf("fetching gave %+v", f)
	}
	l.holds(2, s)
	if n := len(l.given); n > 200 {
		t.Errorf("101 pieces were sent %d times in all", n)
	}
}

func nodeOf(n uint64) actors.NodeID { return actors.NodeID(n) }

// offer makes node 2 request s ten times a second, as a leader's repeated offers would, and returns the number of
// requests sent to node 1.
func (l *lab) offer(s state, during time.Duration) (asked int) {
	before := len(l.asked)
	for end := l.Now() + during; l.Now() < end; {
		l.order(2, s.fetch(1))
		l.Run(100 * time.Millisecond)
	}
	return len(l.asked) - before
}

// A missing snapshot is offered ten times a second. Each attempt to fetch it sends two messages: one request and one
// Done.
func TestBackoff(t *testing.T) {
	l := newLab(t, 1, 3, snapshot.Config{})
	s := newState(1, 7, 10)
	early, late := l.offer(s, 10*time.Second), l.offer(s, time.Minute)
	if early < 2*3 || early > 2*8 {
		t.Errorf("in the first ten seconds it was asked for %d times", early/2)
	}
	if late < 2*60/5 || late > 2*(60*2/5+1) {
		t.Errorf("in a minute it was asked for %d times", late/2)
	}
}

// The backoff does not apply to another snapshot, or to the same snapshot from another node. A success resets it.
func TestBackoffOfOneSnapshotAndNode(t *testing.T) {
	l := newLab(t, 1, 3, snapshot.Config{})
	gone, here, next := newState(1, 7, 10), newState(1, 8, 10), newState(1, 9, 10)
	l.capture(1, here)
	l.capture(3, gone)
	l.offer(gone, time.Minute)
	l.peers[2].got = nil
	before := l.Now()
	for _, f := range []snapshot.Fetched{l.fetch(2, 3, gone), l.fetch(2, 1, here)} {
		if f.Err != nil {
			t.Errorf("fetching gave %+v", f)
		}
	}
	if l.Now()-before > snapshot.DefaultRetryInterval/2 {
		t.Errorf("that took %v", l.Now()-before)
	}
	l.fetch(2, 1, next)
	l.capture(1, next)
	l.Run(snapshot.DefaultRetryInterval)
	if f := l.fetch(2, 1, next); f.Err != nil {
		t.Errorf("fetching after the first failure since gave %+v", f)
	}
}
