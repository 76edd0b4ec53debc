package mutants

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/understudy-kv/understudy/sim/campaign"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/plan"
)

// A Hunt holds the settings for running mutants until a check catches them.
type Hunt struct {
	Budget   time.Duration // CPU time for the runs of each mutant
	Shrink   time.Duration // real time for minimizing each failing plan; 0 skips that
	Workers  int           // how many mutants run at a time
	Scenario string        // if set, replaces the scenarios that the index lists
	Without  []plan.Family // families of faults to omit
}

// A Find is the result of hunting one mutant.
type Find struct {
	Caught bool `json:"caught"`
	// Check is the first check that failed: a check of sim/check, "nondeterminism", or "crash" if the simulator itself
	// crashed.
	Check     string  `json:"oracle,omitempty"`
	Signature string  `json:"signature,omitempty"` // the signature of the violation
	Scenario  string  `json:"scenario,omitempty"`
	Seed      uint64  `json:"seed,omitempty"`
	Runs      int     `json:"runs,omitempty"` // the runs of all scenarios, including the failing run
	Seconds   float64 `json:"cpuSeconds"`     // the CPU time of the runs, without building the mutant
	Shrunk    *Shrunk `json:"shrunk,omitempty"`

	plan string // the file of the failing plan, if there is one
}

// AsItMustBe reports whether a mutant was caught by one of its listed checks, or was not caught if it is harmless. If
// the hunt uses another scenario or omits faults, any check is accepted.
func (h Hunt) AsItMustBe(m Mutant, f Find) bool {
	if m.Harmless() || !f.Caught {
		return m.Harmless() && !f.Caught
	}
	return h.Scenario != "" || len(h.Without) > 0 || slices.Contains(m.Checks, f.Check)
}

// Run hunts mutants, and calls tell with each result as soon as it is known. The calls do not overlap. Run returns the
// first error. After an error or an interrupt, it starts no further mutants.
func (h Hunt) Run(ctx context.Context, all []Mutant, tell func(Mutant, Find)) error {
	dir, err := os.MkdirTemp("", "understudy-mutants-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	b, err := newBuilder(all, dir)
	if err != nil {
		return err
	}

	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	next := make(chan Mutant)
	var telling sync.Mutex
	var workers sync.WaitGroup
	for range h.Workers {
		workers.Go(func() {
			for m := range next {
				f, err := h.one(ctx, b, m)
				if err != nil {
					stop(err)
					continue
				}
				telling.Lock()
				tell(m, f)
				telling.Unlock()
			}
		})
	}
	for _, m := range all {
		if ctx.Err() == nil {
			next <- m
		}
	}
	close(next)
	workers.Wait()
	return context.Cause(ctx)
}

// harmlessBudget is the CPU time that is spent on a harmless mutant.
const harmlessBudget = 5 * time.Second

// one runs a mutant's tests, or runs its scenarios until a check fails or the budget is spent.
func (h Hunt) one(ctx context.Context, b *builder, m Mutant) (f Find, err error) {
	dir, err := os.MkdirTemp(b.dir, "mutant-")
	if err != nil {
		return f, err
	}
	defer os.RemoveAll(dir)
	if m.Package != "" && h.Scenario == "" {
		return m.test(ctx, b, dir)
	}
	if m.FrontEnd && len(h.Without) > 0 {
		return f, fmt.Errorf("mutant %s is hunted through the Redis front end, where --without is not supported", m.ID)
	}
	t := simulator
	if m.FrontEnd {
		t = frontEnd
	}
	p, err := b.program(ctx, m, t, dir)
	if err != nil {
		return f, err
	}
	if h.Scenario != "" {
		m.Scenarios = []string{h.Scenario}
	}
	budget := h.Budget
	if m.Harmless() {
		budget = min(budget, harmlessBudget)
	}
	var spent time.Duration
	for seed := uint64(1); !f.Caught && spent < budget; {
		s, cpu, err := m.campaign(ctx, p, h.arguments(m, dir, seed, budget-spent))
		if err != nil {
			return f, fmt.Errorf("mutant %s: %w", m.ID, err)
		}
		spent += max(cpu, time.Millisecond)
		seed = f.judge(m, s, seed)
	}
	f.Seconds = spent.Seconds()
	if h.Shrink > 0 && f.plan != "" && f.Check != campaign.Nondeterminism {
		f.Shrunk, err = shrinkPlan(ctx, p, f.plan, h.Shrink)
	}
	return f, err
}

func (h Hunt) arguments(m Mutant, dir string, seed uint64, limit time.Duration) []string {
	repeat := "0"
	if slices.Contains(m.Checks, campaign.Nondeterminism) {
		repeat = "1"
	}
	args := []string{"--json", "--stop-after", "1", "--workers", "1", "--seed", fmt.Sprint(seed), "--for", limit.String(), "--repeat", repeat}
	if m.FrontEnd {
		return slices.Concat([]string{"--campaign", "--workloads", m.Workloads}, args, m.Scenarios)
	}
	args = slices.Concat([]string{"sim", "run"}, m.Scenarios, args, []string{"--save-plans", filepath.Join(dir, "found")})
	for _, f := range h.Without {
		args = append(args, "--without", string(f))
	}
	return args
}

// A summary is the part of a campaign's JSON output that a hunt uses.
type summary struct {
	Runs     int                `json:"runs"`
	Failures []campaign.Failure `json:"failures"`
	crash    string             // why the program printed no summary
}

// stuckTime is how long a campaign may exceed its time limit before it is killed.
const stuckTime = 10 * time.Minute

// campaign runs scenarios until something fails or the time is over.
func (m Mutant) campaign(ctx context.Context, p program, args []string) (s summary, cpu time.Duration, err error) {
	ctx, cancel := context.WithTimeout(ctx, stuckTime)
	defer cancel()
	cmd := p.command(ctx, args...)
	var out, errs bytes.Buffer
	cmd.Dir, cmd.Stdout, cmd.Stderr = m.root, &out, &errs
	failed := cmd.Run()
	if ctx.Err() != nil {
		return s, 0, ctx.Err()
	}
	if json.Unmarshal(out.Bytes(), &s) != nil {
		var exit *exec.ExitError
		if s.crash = crash(errs.String()); !errors.As(failed, &exit) || s.crash == "" {
			return s, 0, fmt.Errorf("sim run: %w\n%s", failed, errs.String())
		}
	}
	return s, cpuTime(cmd), nil
}

// crash returns the first line of a program's panic message, or the empty string.
func crash(complaint string) string {
	for line := range strings.Lines(complaint) {
		if strings.HasPrefix(line, "panic: ") || strings.HasPrefix(line, "fatal error: ") {
			return strings.TrimSpace(line)
		}
	}
	return ""
}

// cpuTime returns the CPU time of a command that has ended, including its child processes.
func cpuTime(cmd *exec.Cmd) time.Duration {
	return cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
}

// judge adds the results of a campaign that began with the seed first, and returns the next seed to run. A vacuous or
// inconclusive run does not catch a mutant.
func (f *Find) judge(m Mutant, s summary, first uint64) (next uint64) {
	before := int(first-1) * len(m.Scenarios)
	f.Runs = before + s.Runs
	if s.crash != "" {
		f.Caught, f.Check, f.Signature, f.Runs = true, "crash", s.crash, before+1
		return first
	}
	for _, failure := range s.Failures {
		if failure.Kind != check.Violated.String() && failure.Kind != campaign.Nondeterminism {
			return failure.Seed + 1
		}
		name, _, _ := strings.Cut(failure.Signature, ":")
		f.Caught, f.Check, f.Signature, f.plan = true, name, failure.Signature, failure.Plan
		f.Scenario, f.Seed = failure.Scenario, failure.Seed
		f.Runs = int(failure.Seed-1)*len(m.Scenarios) + slices.Index(m.Scenarios, failure.Scenario) + 1
	}
	return first + uint64(s.Runs/len(m.Scenarios))
}
