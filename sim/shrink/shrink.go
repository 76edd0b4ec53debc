// Package shrink minimizes a failing plan. It removes faults, operations, clients, servers and time for as long as the
// plan still fails in the same way. What remains is what the failure needs.
package shrink

import (
	"fmt"
	"hash/fnv"
	"iter"
	"math"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/internal/plural"
	"github.com/understudy-kv/understudy/sim/plan"
)

// A Test runs plans, possibly in parallel. It returns the index of the first plan that still fails in the same way,
// with its failure, or -1 if there is none. The Test defines what counts as the same failure. If it is deterministic,
// so is [Minimize].
type Test func(iter.Seq[plan.Plan]) (int, Failure)

// A Failure describes how a plan fails.
type Failure struct {
	Plan      plan.Plan        // the plan, with the node that each strike hit
	Signature string           // the violation's signature; see [check.Violation.Signature]
	At        time.Duration    // the simulated time at which it was detected
	Done      []plan.Selection // the operations that the threads had reached by then; see [cluster.Report]
}

// A Progress describes how far the minimization has got.
type Progress struct {
	Pass string // the part of the plan that is being reduced
	Size Size   // the size of the smallest failing plan so far
	Runs int    // how many smaller plans were run, whether or not they failed
}

// Minimize returns the smallest plan that it can find that reproduces the known failure. It calls report before each
// plan that it tries, and after each success.
//
// It first guesses much smaller plans. It then runs the passes with finer and finer granularity, so that single items
// are tried only on plans that already run quickly. The finest round repeats until no pass makes progress, because one
// pass may remove something that blocked another. No plan is tested twice.
//
// Removing something from a plan changes the random events after it, so a plan may pass by luck although it has
// everything that the failure needs. Plans are therefore also tried with other seeds, and the result may have a
// different seed.
func Minimize(known Failure, fails Test, report func(Progress)) plan.Plan {
	s := &shrinker{fails: fails, report: report, tried: map[uint64]bool{hashOf(known.Plan): true}}
	s.progress.Pass = "leaps"
	s.take(known)
	s.guessSmaller()
	for _, s.grain = range grains {
		s.round()
	}
	for before := (Size{}); before != SizeOf(s.plan); {
		before = SizeOf(s.plan)
		s.round()
	}
	return s.plan
}

// grains lists, for each round, the number of pieces into which it divides what it reduces. The last round repeats
// until it makes no progress.
var grains = []int{8, 64, finest}

// finest is a granularity at which every item is a piece by itself.
const finest = math.MaxInt

// passes is ordered by how much time each pass saves. A shorter run with fewer faults makes all later passes cheaper.
var passes = []struct {
	name string
	run  func(*shrinker)
}{
	{"time", (*shrinker).time},
	{"faults", (*shrinker).strikes},
	{"gaps", (*shrinker).gaps},
	{"clients", (*shrinker).clients},
	{"servers", (*shrinker).cluster},
	{"conditions", (*shrinker).conditions},
	{"operations", (*shrinker).operations},
	{"details", (*shrinker).details},
}

// A shrinker is the state of a minimization.
type shrinker struct {
	plan       plan.Plan // the smallest failing plan so far
	last       Failure   // the failure of that plan
	grain      int
	seedBudget time.Duration   // how much simulated time each step may spend on other seeds
	tried      map[uint64]bool // hashes of plans that passed, or that were the smallest at some point
	progress   Progress
	fails      Test
	report     func(Progress)
}

// round runs each pass once.
func (s *shrinker) round() {
	for _, pass := range passes {
		s.progress.Pass, s.seedBudget = pass.name, stepBudget
		s.tell()
		pass.run(s)
		s.plan.Work.Only = done(s.plan.Work.Only, s.last.Done)
	}
}

// take makes a failing plan the smallest so far.
func (s *shrinker) take(f Failure) {
	s.plan, s.last = f.Plan, f
	s.plan.Absent = withoutTimes(f.Plan.Absent)
	s.tell()
}

func (s *shrinker) tell() {
	s.progress.Size = SizeOf(s.plan)
	s.report(s.progress)
}

// A Size measures a plan.
type Size struct {
	Faults     int           `json:"faults"`
	Operations int           `json:"operations"` // the listed operations; zero if the plan runs all operations
	Clients    int           `json:"clients"`
	Nodes      int           `json:"nodes"`
	Partitions int           `json:"partitions"`
	Duration   time.Duration `json:"durationNanoseconds"`
	Conditions int           `json:"conditions"` // adverse conditions of the network, disks, clocks, sizes and workload
	details    string        // the faults' parameters, which may get simpler while nothing else changes
}

// SizeOf measures a plan.
func SizeOf(p plan.Plan) Size {
	return Size{
		Faults: len(p.Strikes), Operations: len(operationsOf(p.Work.Only)), Clients: p.Work.Clients,
		Nodes: p.Cluster.Nodes, Partitions: p.Cluster.Partitions, Duration: p.Duration,
		Conditions: len(p.Conditions()), details: fmt.Sprint(p.Strikes, p.Work.Keys, p.Cluster),
	}
}

// String prints a size in one line.
func (n Size) String() string {
	return fmt.Sprintf("%s, %s, %s, %s, %s, %v", plural.Count(n.Faults, "fault"), plural.Count(n.Operations, "operation"),
		plural.Count(n.Clients, "client"), plural.Count(n.Nodes, "node"), plural.Count(n.Conditions, "condition"), n.Duration)
}

// A candidate is a plan that may replace the smallest plan so far.
type candidate struct {
	place int    // its index among the proposed plans
	hash  uint64 // the hash of the plan
}

// try adopts the first candidate that fails, and returns its index, or -1 if none fails. It skips invalid plans, and
// plans that were tried before.
func (s *shrinker) try(proposed iter.Seq[plan.Plan]) int {
	var list []candidate
	first, failure := s.fails(func(yield func(plan.Plan) bool) {
		for place, p := range s.underSeeds(proposed) {
			c := candidate{place, hashOf(p)}
			if s.tried[c.hash] || p.Validate() != nil {
				continue
			}
			s.tried[c.hash] = true
			s.progress.Runs++
			s.report(s.progress)
			list = append(list, c)
			if !yield(p) {
				return
			}
		}
	})
	if first < 0 {
		return -1
	}
	for _, c := range list[first+1:] { // these may not have been run, so they can be tried again
		delete(s.tried, c.hash)
	}
	s.take(failure)
	return list[first].place
}

// underSeeds yields plans with their indexes, first unchanged, and then with other seeds until the seed budget is
// spent. Removing something changes the random events after it, so a plan may pass by luck although it has everything
// that the failure needs.
func (s *shrinker) underSeeds(plans iter.Seq[plan.Plan]) iter.Seq2[int, plan.Plan] {
	return func(yield func(int, plan.Plan) bool) {
		left := s.seedBudget
		for roll := sim.Seed(0); roll == 0 || left > 0; roll++ {
			place := 0
			for p := range plans {
				p.Seed += roll
				if !yield(place, p) {
					return
				}
				if roll > 0 {
					left -= p.Duration + runOverhead
				}
				place++
			}
			if place == 0 {
				return
			}
		}
	}
}

// hashOf returns a hash that distinguishes plans. It ignores which node a strike hit and when a server was absent,
// because those are results of a run.
func hashOf(p plan.Plan) uint64 {
	p.Strikes, p.Absent = slices.Clone(p.Strikes), withoutTimes(p.Absent)
	for i := range p.Strikes {
		p.Strikes[i].Struck = 0
	}
	h := fnv.New64a()
	fmt.Fprintf(h, "%v", p)
	return h.Sum64()
}

// withoutTimes returns the absences without their recorded times.
func withoutTimes(absent []plan.Absence) []plan.Absence {
	absent = slices.Clone(absent)
	for i := range absent {
		absent[i].From, absent[i].To = 0, 0
	}
	return absent
}

// edit tries one change to the plan, and reports whether the plan still fails.
func (s *shrinker) edit(change func(*plan.Plan)) bool {
	return s.try(func(yield func(plan.Plan) bool) {
		p := s.plan
		change(&p)
		yield(p)
	}) == 0
}

// least searches for a small value of one number in the plan. It tries low first, and then values that get closer and
// closer to the current value now.
func (s *shrinker) least(low, now int, set func(*plan.Plan, int)) {
	for now > low {
		values := from(low, now, s.grain)
		i := s.try(func(yield func(plan.Plan) bool) {
			for _, n := range values {
				p := s.plan
				set(&p, n)
				if !yield(p) {
					return
				}
			}
		})
		if i < 0 {
			return
		}
		now = values[i]
	}
}

// from returns numbers in [low, now), each of which halves the remaining distance to now. It stops at a distance of
// (now-low)/grain.
func from(low, now, grain int) (values []int) {
	for gap := now - low; gap > (now-low)/grain; gap /= 2 {
		values = append(values, now-gap)
	}
	return values
}

// remove removes as many items from one of the plan's lists as possible, starting with large pieces. This is delta
// debugging that tests only the complements (Zeller and Hildebrandt, Simplifying and Isolating Failure-Inducing Input,
// 2002).
func remove[T any](s *shrinker, items []T, set func(*plan.Plan, []T)) {
	without := func(i, size int) []T {
		rest := make([]T, 0, len(items))
		rest = append(rest, items[:i]...)
		return append(rest, items[min(i+size, len(items)):]...)
	}
	least := max(len(items)/s.grain, 1)
	for size := len(items); size >= least; size = min(size, len(items)) / 2 {
		for at := 0; at < len(items); {
			i := s.try(func(yield func(plan.Plan) bool) {
				for from := at; from < len(items); from += size {
					p := s.plan
					set(&p, without(from, size))
					if !yield(p) {
						return
					}
				}
			})
			if i < 0 {
				break
			}
			at += i * size
			items = without(at, size)
		}
	}
}

// These constants limit the simulated time that is spent on a plan with other seeds. More time helps little if failures
// are frequent, and not at all if they are rare. The values were tuned on bugs that one run in fifty exposes.
const (
	guessBudget = 1500 * time.Second // for a guess in guessSmaller
	stepBudget  = 300 * time.Second  // for one step of a pass
	// minGuess is a run so short that halving it saves nothing.
	minGuess = 100 * time.Millisecond
	// runOverhead is added to the duration of each run, so that the budget does not allow too many very short runs.
	runOverhead = 10 * time.Second
)

// guessSmaller tries much smaller plans for as long as one of them fails. It runs first, because a plan that was
// reduced heavily under a single seed fails only by coincidence, and hardly ever with another seed.
func (s *shrinker) guessSmaller() {
	s.end()
	for s.plan.Duration > minGuess && s.try(guesses(s.plan)) >= 0 {
	}
}

// guesses yields an endless sequence of smaller versions of a plan.
func guesses(p plan.Plan) iter.Seq[plan.Plan] {
	return func(yield func(plan.Plan) bool) {
		left := guessBudget
		for n := uint64(1); left > 0; n++ {
			g := guess(p, n)
			left -= g.Duration + runOverhead
			if !yield(g) {
				return
			}
		}
	}
}

// guess returns at most half of the run, with another seed, and with all or half of the faults in that part.
func guess(p plan.Plan, n uint64) plan.Plan {
	dice := p.Seed.Stream("leap", n)
	length := p.Duration >> (1 + dice.IntN(3))
	begin := time.Duration(0)
	if dice.Chance(0.75) {
		begin = dice.Between(0, p.Duration-length)
	}
	p = until(since(p, begin), length)
	if dice.Chance(0.5) {
		p.Strikes = slices.DeleteFunc(slices.Clone(p.Strikes), func(plan.Strike) bool { return dice.Chance(0.5) })
	}
	for range n {
		p.Seed++
	}
	return p
}
