package foreign

import (
	"time"

	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/sim"
)

// A Plan describes the run that one seed produces.
type Plan struct {
	Seed        sim.Seed
	Duration    time.Duration // how long the clients work
	FaultsEnd   time.Duration // when the faults end, which is before Duration
	Nodes       int
	Voters      int // the initial voters; the other servers may be added if the library is a [FullCore]
	Election    int // in ticks
	Heartbeat   int // in ticks
	PreVote     bool
	CheckQuorum bool
	Bytes       uint64 // the size limit of a message
	Inflight    int
	Clients     int
	Keys        int
	Think       time.Duration
	Reads       float64
	Conditions  Conditions
	Faults      []Fault
	// CaptureEvery is the number of entries between snapshots. Zero means no snapshots. No seed draws it, because it
	// needs a [FullCore].
	CaptureEvery raft.Index
	// ChangeEvery is how often the harness tries to change the members. Zero means never. No seed draws it either.
	ChangeEvery time.Duration
}

// Conditions describes how packets between servers behave throughout a run.
type Conditions struct {
	Latency   time.Duration
	Tail      float64 // the probability of a delay that is a hundred times the usual delay
	Loss      float64
	Duplicate float64
	Late      time.Duration // how much later the second copy arrives, on average
	Reorder   float64
}

// A Fault is a kind of fault that is injected repeatedly.
type Fault struct {
	Kind  FaultKind
	Every time.Duration // the mean time between two strikes
	For   time.Duration // the mean time until it is lifted
}

// A FaultKind is what a fault does.
type FaultKind string

// The kinds of fault.
const (
	// Crash kills a process, at once or after some more effects. Data that its disk has not synced may be lost.
	Crash FaultKind = "crash"
	// Pause suspends a process for a while. Its incoming messages wait.
	Pause FaultKind = "pause"
	// Isolate cuts a server off from the other servers, but not from the clients.
	Isolate FaultKind = "isolate"
	// Split divides the servers into two sides.
	Split FaultKind = "split"
	// Cut stops the packets from one server to another.
	Cut FaultKind = "cut"
	// Clog holds back the packets to a server, and then delivers them all at once.
	Clog FaultKind = "clog"
	// SlowDisk makes the syncs of a server twenty times slower.
	SlowDisk FaultKind = "slow-disk"
	// Transfer asks a server to transfer its leadership. No seed draws it, because it needs a [FullCore].
	Transfer FaultKind = "transfer"
)

var faultKinds = []FaultKind{Crash, Pause, Isolate, Split, Cut, Clog, SlowDisk}

// Draw generates the plan for a seed. Every option, network condition and kind of fault is omitted by some seeds,
// because a run with everything enabled hides the bugs that appear only when something is disabled.
func Draw(seed sim.Seed) Plan {
	s := seed.Stream("plan")
	p := Plan{
		Seed:        seed,
		Duration:    6 * time.Second,
		FaultsEnd:   5 * time.Second,
		Nodes:       []int{1, 2, 3, 3, 3, 3, 4, 5}[s.IntN(8)],
		Election:    5 + s.IntN(11),
		Heartbeat:   1 + s.IntN(3),
		PreVote:     s.Chance(0.5),
		CheckQuorum: s.Chance(0.5),
		Bytes:       []uint64{1, 200, 1 << 20}[s.IntN(3)],
		Inflight:    []int{1, 4, 256}[s.IntN(3)],
		Clients:     3 + s.IntN(8),
		Keys:        1 + s.IntN(2),
		Think:       s.Between(time.Millisecond, 30*time.Millisecond),
		Reads:       []float64{0.2, 0.5, 0.8}[s.IntN(3)],
	}
	p.Voters = p.Nodes
	p.Conditions = drawConditions(seed.Stream("weather"))
	for i, kind := range faultKinds {
		f := seed.Stream("family", uint64(i))
		if f.Chance(0.5) && (p.Nodes > 1 || !kind.needsPeers()) {
			p.Faults = append(p.Faults, Fault{kind,
				f.Between(300*time.Millisecond, 2*time.Second), f.Between(50*time.Millisecond, 1500*time.Millisecond)})
		}
	}
	return p
}

func drawConditions(s *sim.Stream) Conditions {
	w := Conditions{Latency: s.Between(200*time.Microsecond, 10*time.Millisecond)}
	traits := []struct {
		value *float64
		most  int // the maximum probability, in thousandths
	}{{&w.Tail, 50}, {&w.Loss, 50}, {&w.Duplicate, 300}, {&w.Reorder, 300}}
	for _, t := range traits {
		if s.Chance(0.5) {
			*t.value = float64(1+s.IntN(t.most)) / 1000
		}
	}
	w.Late = s.Between(10*time.Millisecond, time.Second)
	return w
}

func (k FaultKind) needsPeers() bool {
	return k == Isolate || k == Split || k == Cut || k == Clog
}
