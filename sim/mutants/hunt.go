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

// A Hunt says how mutants are hunted.
type Hunt struct {
	Budget   time.Duration // CPU time for the runs of each mutant
	Shrink   time.Duration // real time to make each plan that was found small; 0: it is left
	Workers  int           // mutants at a time
	Scenario string        // in place of those of the index
	Without  []plan.Family // faults that are left out
}

// A Find is what became of a mutant.
type Find struct {
	Caught bool `json:"caught"`
	// Check is the first that noticed something: one of those of sim/check, "nondeterminism",
	// or "crash" if the simulator itself could not go on.
	Check     string  `json:"oracle,omitempty"`
	Signature string  `json:"signature,omitempty"` // of what it noticed
	Scenario  string  `json:"scenario,omitempty"`
	Seed      uint64  `json:"seed,omitempty"`
	Runs      int     `json:"runs,omitempty"` // of all scenarios, this one included
	Seconds   float64 `json:"cpuSeconds"`     // that the runs took; to build the mutant takes more
	Shrunk    *Shrunk `json:"shrunk,omitempty"`

	plan string // the file of the plan, if there is one
}

// AsItMustBe reports whether a mutant was caught by one of its checks, or not at all if it is
// harmless. In other scenarios, or without some faults, any check will do.
func (h Hunt) AsItMustBe(m Mutant, f Find) bool {
	if m.Harmless() || !f.Caught {
		return m.Harmless() && !f.Caught
	}
	return h.Scenario != "" || len(h.Without) > 0 || slices.Contains(m.Checks, f.Check)
}

// Run hunts mutants and tells of each as soon as its fate is known, of one at a time. It
// returns the first error, after which, as after an interrupt, no other mutant is hunted.
func (h Hunt) Run(ctx context.Context, all []Mutant, tell func(Mutant, Find)) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	next := make(chan Mutant)
	var telling sync.Mutex
	var workers sync.WaitGroup
	for range h.Workers {
		workers.Go(func() {
			for m := range next {
				f, err := h.one(ctx, m)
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

// harmlessBudget is how much is spent on a mutant in which there is nothing to find.
const harmlessBudget = 5 * time.Second

// one builds a mutant in a folder of its own and runs scenarios until a check notices
// something or the budget is spent.
func (h Hunt) one(ctx context.Context, m Mutant) (f Find, err error) {
	dir, err := os.MkdirTemp("", "understudy-mutant-")
	if err != nil {
		return f, err
	}
	defer os.RemoveAll(dir)
	if m.Package != "" && h.Scenario == "" {
		return m.test(ctx, dir)
	}
	if m.FrontEnd && len(h.Without) > 0 {
		return f, fmt.Errorf("mutant %s is hunted through the Redis front end, where --without is not supported", m.ID)
	}
	program, err := m.build(ctx, dir)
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
		s, cpu, err := m.campaign(ctx, program, h.arguments(m, dir, seed, budget-spent))
		if err != nil {
			return f, fmt.Errorf("mutant %s: %w", m.ID, err)
		}
		spent += max(cpu, time.Millisecond)
		seed = f.judge(m, s, seed)
	}
	f.Seconds = spent.Seconds()
	if h.Shrink > 0 && f.plan != "" && f.Check != campaign.Nondeterminism {
		f.Shrunk, err = shrinkPlan(ctx, program, f.plan, h.Shrink)
	}
	return f, err
}

func (m Mutant) build(ctx context.Context, dir string) (program string, err error) {
	overlay, err := m.plant(dir)
	if err != nil {
		return "", err
	}
	program = filepath.Join(dir, "understudy")
	args := []string{"build", "-ldflags=-s -w", "-overlay", overlay, "-o", program, "./cmd/understudy"}
	if m.FrontEnd {
		args = []string{
			"test", "-c", "-vet=off", "-tags", "simtest_strict", "-ldflags=-s -w -checklinkname=0",
			"-overlay", overlay, "-o", program, "./cmd/internal/blackbox/frontend",
		}
	}
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Dir = m.root
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("go build of mutant %s: %w\n%s", m.ID, err, out)
	}
	return program, nil
}

func (h Hunt) arguments(m Mutant, dir string, seed uint64, limit time.Duration) []string {
	repeat := "0"
	if slices.Contains(m.Checks, campaign.Nondeterminism) {
		repeat = "1"
	}
	args := []string{"--json", "--stop-after", "1", "--workers", "1", "--seed", fmt.Sprint(seed), "--for", limit.String(), "--repeat", repeat}
	if m.FrontEnd {
		return slices.Concat([]string{"--campaign"}, args, m.Scenarios)
	}
	args = slices.Concat([]string{"sim", "run"}, m.Scenarios, args, []string{"--save-plans", filepath.Join(dir, "found")})
	for _, f := range h.Without {
		args = append(args, "--without", string(f))
	}
	return args
}

// A summary is what a program says about a campaign, as far as it is of interest.
type summary struct {
	Runs     int                `json:"runs"`
	Failures []campaign.Failure `json:"failures"`
	crash    string             // why it said nothing
}

// stuckTime is how long a campaign may take beyond its limit, whatever the bug does.
const stuckTime = 10 * time.Minute

// campaign runs scenarios until something fails or the time is over.
func (m Mutant) campaign(ctx context.Context, program string, args []string) (s summary, cpu time.Duration, err error) {
	ctx, cancel := context.WithTimeout(ctx, stuckTime)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, args...)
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

// crash returns the first line about the panic of a program, or nothing.
func crash(complaint string) string {
	for line := range strings.Lines(complaint) {
		if strings.HasPrefix(line, "panic: ") || strings.HasPrefix(line, "fatal error: ") {
			return strings.TrimSpace(line)
		}
	}
	return ""
}

// cpuTime returns the CPU time of a command that has ended, with all that it waited for.
func cpuTime(cmd *exec.Cmd) time.Duration {
	return cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
}

// judge adds what a campaign that began with a seed has found, and returns the seed with which
// to go on. A run that proves nothing catches nothing.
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
