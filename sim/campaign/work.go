// Package campaign is about many runs of the simulator: which ones, in which order, and
// what they amount to.
//
// Results do not depend on the machine. A [Runner] uses as many cores as there are, and
// hands the outcomes to a [Summary] in the order of the [Work], so that equal work makes an
// equal summary, and the failure that is shown is the same one everywhere.
package campaign

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/plan"
)

// A Scenario is one of those that a campaign runs.
type Scenario struct {
	Name string // as its user calls it: a name or a path
	plan.Scenario
	// Weight is how many seeds it has for each one of others. Zero: one.
	Weight int
}

// Work says which runs a campaign consists of. They take turns: the first seed of every
// scenario, then the second of every scenario, so that a campaign that is cut short has
// run each of them equally.
type Work struct {
	Scenarios []Scenario
	First     sim.Seed
	Seeds     int // of each scenario, those of other shards included; 0 has no end
	Shard     Shard
	Program   string // how its user calls it, for commands to be pasted
}

// A Run is one seed of one scenario.
type Run struct {
	Scenario int // its place in [Work.Scenarios]
	Seed     sim.Seed
}

// Endless reports whether the work has no end of its own.
func (w Work) Endless() bool { return w.Seeds == 0 }

// Len returns how many runs there are, which is a very large number if they are endless.
func (w Work) Len() int {
	if w.Endless() {
		return math.MaxInt
	}
	return w.runsPerSeed() * ((w.Seeds - w.Shard.Index + w.Shard.Of - 1) / w.Shard.Of)
}

// runsPerSeed returns how many runs there are for each seed of a scenario without a weight.
func (w Work) runsPerSeed() (runs int) {
	for _, s := range w.Scenarios {
		runs += max(s.Weight, 1)
	}
	return runs
}

// At returns a run, counted from 0.
func (w Work) At(i int) Run {
	turn, i := i/w.runsPerSeed(), i%w.runsPerSeed()
	seed := w.First + sim.Seed(w.Shard.Index+turn*w.Shard.Of)
	for n, s := range w.Scenarios {
		weight := max(s.Weight, 1)
		if i < weight {
			return Run{Scenario: n, Seed: seed*sim.Seed(weight) + sim.Seed(i)}
		}
		i -= weight
	}
	panic("the run index exceeds the number of runs in a turn")
}

// Plan returns what a run shall be.
func (w Work) Plan(r Run) plan.Plan { return plan.Draw(w.Scenarios[r.Scenario].Scenario, r.Seed) }

// Repeats reports whether run i is among the share of runs that are done twice. These
// are spread evenly, and the first run is always one of them unless the share is 0.
func Repeats(i int, share float64) bool {
	return share > 0 && (i == 0 || math.Floor(float64(i)*share) != math.Floor(float64(i-1)*share))
}

// A Shard is a part of a campaign: of every Of seeds, the one at Index. The shards of
// one campaign have no seed in common and leave none out.
type Shard struct{ Index, Of int }

// String prints s as [ParseShard] reads it.
func (s Shard) String() string { return fmt.Sprintf("%d/%d", s.Index, s.Of) }

// maxShards is more than there are machines for.
const maxShards = 1 << 20

// ParseShard reads a shard such as 3/16. They are counted from 0, as the machines do
// that number the jobs.
func ParseShard(text string) (Shard, error) {
	index, of, _ := strings.Cut(text, "/")
	s := Shard{}
	var errIndex, errOf error
	s.Index, errIndex = strconv.Atoi(index)
	s.Of, errOf = strconv.Atoi(of)
	switch {
	case errIndex != nil || errOf != nil || s.Of < 1:
		return Shard{}, fmt.Errorf("shard %q is not of the form 3/16", text)
	case s.Of > maxShards:
		return Shard{}, fmt.Errorf("shard %q: the number of shards must be at most %d", text, maxShards)
	case s.Index < 0 || s.Index >= s.Of:
		return Shard{}, fmt.Errorf("shard %q is out of range: %d shards are numbered from 0/%d to %d/%d", text, s.Of, s.Of, s.Of-1, s.Of)
	}
	return s, nil
}

// Command returns a command of the simulator as a shell reads it. Program is how its user
// calls it; if that is not known, it has its name.
func Command(program, verb string, arguments ...string) string {
	return ShellCommand(append([]string{cmp.Or(program, "understudy"), "sim", verb}, arguments...)...)
}

// ShellCommand joins the words of a command, and quotes them for a shell where necessary.
func ShellCommand(words ...string) string {
	quoted := make([]string, len(words))
	for i, w := range words {
		quoted[i] = shellQuote(w)
	}
	return strings.Join(quoted, " ")
}

// Replay returns the command that shows a run again.
func (w Work) Replay(r Run) string { return Command(w.Program, "replay", w.arguments(r)...) }

// Reproduce returns the command that shows again what is wrong with an outcome. That a run is
// not always the same one shows only where it is repeated.
func (w Work) Reproduce(o Outcome) string {
	if o.Difference != nil {
		return Command(w.Program, "run", append(w.arguments(o.Run), "--seeds", "1", "--repeat", "1")...)
	}
	return w.Replay(o.Run)
}

// Shrink returns the command that finds out what a failing run needs.
func (w Work) Shrink(r Run) string { return Command(w.Program, "shrink", w.arguments(r)...) }

func (w Work) arguments(r Run) []string {
	s := w.Scenarios[r.Scenario]
	list := []string{s.Name, "--seed", fmt.Sprint(r.Seed)}
	if s.NodesOverride > 0 {
		list = append(list, "--nodes", fmt.Sprint(s.NodesOverride))
	}
	for _, f := range s.Without {
		list = append(list, "--without", string(f))
	}
	return list
}

// shellQuote returns a word as a shell reads it.
func shellQuote(word string) string {
	plain := func(r rune) bool {
		return r > 127 || (r >= '0' && r <= '9') || (r >= 'a' && r <= 'z') || (r >= 'A' && r <= 'Z') || strings.ContainsRune("-_./+:@%=,", r)
	}
	if word != "" && !slices.ContainsFunc([]rune(word), func(r rune) bool { return !plain(r) }) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}
