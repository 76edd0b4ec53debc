// Package campaign runs many simulations: it decides which runs to execute and in which order, and summarizes the
// results.
//
// Results do not depend on the machine. A [Runner] executes runs in parallel, but passes the outcomes to a [Summary] in
// the order of the [Work]. The same work therefore always produces the same summary, with the same example for each
// failure.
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

// A Scenario is a scenario together with its name and weight in a campaign.
type Scenario struct {
	Name string // the name or path that the user gave
	plan.Scenario
	// Weight is how many runs the scenario gets for each seed of the campaign. Zero means one.
	Weight int
}

// Work describes the runs of a campaign. The scenarios take turns: first seed 1 of every scenario, then seed 2, and so
// on. A campaign that stops early has therefore covered all scenarios equally.
type Work struct {
	Scenarios []Scenario
	First     sim.Seed
	Seeds     int // seeds per scenario, over all shards; 0 means unlimited
	Shard     Shard
	Program   string // the binary as the user invoked it, for the commands in reports
}

// A Run is one seed of one scenario.
type Run struct {
	Scenario int // an index into [Work.Scenarios]
	Seed     sim.Seed
}

// Endless reports whether the number of seeds is unlimited.
func (w Work) Endless() bool { return w.Seeds == 0 }

// Len returns the number of runs, or math.MaxInt if the work is endless.
func (w Work) Len() int {
	if w.Endless() {
		return math.MaxInt
	}
	return w.runsPerSeed() * ((w.Seeds - w.Shard.Index + w.Shard.Of - 1) / w.Shard.Of)
}

// runsPerSeed returns the number of runs in one turn of all scenarios.
func (w Work) runsPerSeed() (runs int) {
	for _, s := range w.Scenarios {
		runs += max(s.Weight, 1)
	}
	return runs
}

// At returns the run with index i, counting from 0.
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

// Plan draws the plan for a run.
func (w Work) Plan(r Run) plan.Plan { return plan.Draw(w.Scenarios[r.Scenario].Scenario, r.Seed) }

// Repeats reports whether run i is executed twice, given the fraction of runs to repeat. Repeated runs are spread
// evenly. The first run is always repeated unless the fraction is 0.
func Repeats(i int, share float64) bool {
	return share > 0 && (i == 0 || math.Floor(float64(i)*share) != math.Floor(float64(i-1)*share))
}

// A Shard is a part of a campaign. Of each group of Of consecutive seeds, it runs the seed at Index. Together, the
// shards run every seed exactly once.
type Shard struct{ Index, Of int }

// String formats s in the form that [ParseShard] accepts.
func (s Shard) String() string { return fmt.Sprintf("%d/%d", s.Index, s.Of) }

// maxShards is far above any realistic number of machines.
const maxShards = 1 << 20

// ParseShard parses a shard such as 3/16. Shards are numbered from 0, like the parallel jobs of CI systems.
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

// Command returns a subcommand of 'understudy sim', quoted for a shell. Program is the binary as the user invoked it.
// If it is empty, "understudy" is used.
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

// Replay returns the command that replays a run.
func (w Work) Replay(r Run) string { return Command(w.Program, "replay", w.arguments(r)...) }

// Reproduce returns the command that reproduces the failure of an outcome. Nondeterminism shows only when a run is
// repeated, so it needs 'sim run' instead of 'sim replay'.
func (w Work) Reproduce(o Outcome) string {
	if o.Difference != nil {
		return Command(w.Program, "run", append(w.arguments(o.Run), "--seeds", "1", "--repeat", "1")...)
	}
	return w.Replay(o.Run)
}

// Shrink returns the command that minimizes the plan of a failing run.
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

// shellQuote quotes a word for a shell, if necessary.
func shellQuote(word string) string {
	plain := func(r rune) bool {
		return r > 127 || (r >= '0' && r <= '9') || (r >= 'a' && r <= 'z') || (r >= 'A' && r <= 'Z') || strings.ContainsRune("-_./+:@%=,", r)
	}
	if word != "" && !slices.ContainsFunc([]rune(word), func(r rune) bool { return !plain(r) }) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}
