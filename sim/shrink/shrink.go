// Package shrink makes a failing plan small: it leaves out faults, operations,
// clients, servers and time as long as the plan fails in the same way. What is left is
// what the failure needs.
package shrink

import (
	"fmt"
	"hash/fnv"
	"iter"
	"math"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/plan"
)

// A Test runs plans, in any number at a time, and returns which of them is the first
// that still fails in the same way and how it does, or -1 if none does. It decides what
// the same way is; if it answers alike each time, so does [Minimize].
type Test func(iter.Seq[plan.Plan]) (int, Failure)

// A Failure is how a plan fails.
type Failure struct {
	Plan      plan.Plan        // with the nodes that each strike struck
	Signature string           // of the violation; see [check.Violation.Signature]
	At        time.Duration    // when it was seen, in simulated time
	Done      []plan.Selection // what the lanes came to until then; see [cluster.Report]
}

// A Progress says how far the work is.
type Progress struct {
	Pass string // what is being made smaller
	Size Size   // of the smallest plan so far that fails
	Runs int    // of smaller plans, whether they failed or not
}

// Minimize returns the smallest plan it can find that fails like the one that is known to
// do so. It calls report before each plan that it tries, and after each success.
//
// First it leaps: it guesses how little does. Then it goes through the passes with an ever
// finer grain, so that what is tried one by one is tried on plans that run quickly, and
// then again and again until none of them finds anything: what one takes away may have been
// what another could not do without. No plan is tested twice.
//
// What is left out of a plan changes, by chance, all that comes after it, so that a failure
// may be missed for which everything is there. So plans are tried under other seeds, too,
// and the smallest may have another one.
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

// grains are into how many pieces each round divides what it makes smaller. The last
// round is made until it finds nothing.
var grains = []int{8, 64, finest}

// finest is more pieces than there is anything of.
const finest = math.MaxInt

// passes are in the order of what they save: a run that takes less time, and has fewer
// faults, makes all that follows cheaper.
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

// A shrinker is the work under way.
type shrinker struct {
	plan       plan.Plan // the smallest so far that fails
	last       Failure   // how it does
	grain      int
	seedBudget time.Duration   // how much simulated time each step gives to other seeds
	tried      map[uint64]bool // hashes of plans that pass, or were the smallest once
	progress   Progress
	fails      Test
	report     func(Progress)
}

// round goes through the passes once.
func (s *shrinker) round() {
	for _, pass := range passes {
		s.progress.Pass, s.seedBudget = pass.name, stepBudget
		s.tell()
		pass.run(s)
		s.plan.Work.Only = done(s.plan.Work.Only, s.last.Done)
	}
}

// take goes on with a plan that fails.
func (s *shrinker) take(f Failure) {
	s.plan, s.last = f.Plan, f
	s.plan.Absent = withoutTimes(f.Plan.Absent)
	s.tell()
}

func (s *shrinker) tell() {
	s.progress.Size = SizeOf(s.plan)
	s.report(s.progress)
}

// A Size is how much there is to a plan.
type Size struct {
	Faults     int           `json:"faults"`
	Operations int           `json:"operations"` // that are named; zero if all are done
	Clients    int           `json:"clients"`
	Nodes      int           `json:"nodes"`
	Partitions int           `json:"partitions"`
	Duration   time.Duration `json:"durationNanoseconds"`
	Conditions int           `json:"conditions"` // of network, disks, clocks, sizes and work that are not harmless
	details    string        // of faults, which may become plainer when nothing else changes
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
	return fmt.Sprintf("%s, %s, %s, %s, %s, %v", countOf(n.Faults, "fault"), countOf(n.Operations, "operation"),
		countOf(n.Clients, "client"), countOf(n.Nodes, "node"), countOf(n.Conditions, "condition"), n.Duration)
}

func countOf(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}

// A candidate is a plan that may take the place of the one so far.
type candidate struct {
	place int    // among all that were proposed
	hash  uint64 // of the plan
}

// try takes the first of the candidates that fails and returns which it was, or -1 if
// there is none. Those that are no plans, or were tried before, are passed over.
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
	for _, c := range list[first+1:] { // whether they fail is not known
		delete(s.tried, c.hash)
	}
	s.take(failure)
	return list[first].place
}

// underSeeds hands out plans with their places: first as they are and then, as long as
// luck lasts, under other seeds. What is left out changes all that follows by chance, so
// that a failure may be missed for which everything is there.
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

// hashOf tells plans from one another. Which node a strike struck, and when a server was away,
// is what came of a plan, and no part of it.
func hashOf(p plan.Plan) uint64 {
	p.Strikes, p.Absent = slices.Clone(p.Strikes), withoutTimes(p.Absent)
	for i := range p.Strikes {
		p.Strikes[i].Struck = 0
	}
	h := fnv.New64a()
	fmt.Fprintf(h, "%v", p)
	return h.Sum64()
}

// withoutTimes returns absences without when they were.
func withoutTimes(absent []plan.Absence) []plan.Absence {
	absent = slices.Clone(absent)
	for i := range absent {
		absent[i].From, absent[i].To = 0, 0
	}
	return absent
}

// edit tries a change of the plan.
func (s *shrinker) edit(change func(*plan.Plan)) bool {
	return s.try(func(yield func(plan.Plan) bool) {
		p := s.plan
		change(&p)
		yield(p)
	}) == 0
}

// least finds a small value for a number of the plan: it tries low, and then what is
// ever nearer to what it is now.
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

// from returns numbers in [low, now), each of which halves the way to now, down to steps
// of which the grain says how many lie between the two.
func from(low, now, grain int) (values []int) {
	for gap := now - low; gap > (now-low)/grain; gap /= 2 {
		values = append(values, now-gap)
	}
	return values
}

// remove leaves out as many items of a list of the plan as it can, in large pieces
// first (Zeller and Hildebrandt, Simplifying and Isolating Failure-Inducing Input,
// 2002, of which it tries the complements).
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

// How much simulated time is given to plans under other seeds before they are given up.
// More is of little use where failures are frequent, and none of it where they are rare:
// these were found with bugs of which one run in fifty finds one.
const (
	guessBudget = 1500 * time.Second // for a leap
	stepBudget  = 300 * time.Second  // for a step of a pass
	// minGuess is a run so short that halving it saves nothing.
	minGuess = 100 * time.Millisecond
	// runOverhead is added to the duration of each, so that there are not too many of the
	// shortest.
	runOverhead = 10 * time.Second
)

// guessSmaller guesses how little does, as long as one of its guesses is right. It comes first: a
// plan from which much was taken under one seed alone fails by an accident, and hardly ever
// under another.
func (s *shrinker) guessSmaller() {
	s.end()
	for s.plan.Duration > minGuess && s.try(guesses(s.plan)) >= 0 {
	}
}

// guesses returns ever new guesses at what does of a plan.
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

// guess returns a half of the run, or less, under another seed, with all or half of the
// faults that are in it.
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
