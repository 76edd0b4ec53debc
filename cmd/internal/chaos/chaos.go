// Package chaos carries out a plan of the simulator on real serve processes, with real sockets and disks, while the
// clients of package blackbox use and check the cluster. It repeats the plan's faults, but not their interleaving with
// the work of the nodes.
//
// Everything happens on the loopback interface and needs no privileges. Signals stop and pause processes, proxies
// cut and slow links, and disks are damaged by editing files.
package chaos

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/plan"
)

// Config describes one run.
type Config struct {
	Plan plan.Plan
	// Program is the binary that the nodes run. If From is not empty, they start on that binary and are upgraded.
	Program, From string
	// Only, unless it is empty, names the workloads to run instead of those that the seed draws.
	Only []string
	// Dir is an empty directory for the data and the logs.
	Dir string
	// Progress is called a few times per second with a description of what the run is doing.
	Progress func(activity string)
}

// An Outcome records whether a fault was injected.
type Outcome string

// The outcomes of a fault.
const (
	Injected    Outcome = "injected"
	NoTarget    Outcome = "no target"   // it had nothing to act on, or the cluster could not have survived it
	Unsupported Outcome = "unsupported" // see [Config.Omissions]
)

// A Fault is a fault of the plan as it was carried out.
type Fault struct {
	plan.Strike
	Outcome     Outcome
	From, Until time.Duration // since the clients started
	Node        ring.NodeID   // zero unless it hit one node
	Subject     string        // what it hit, such as "node 2"

	absence plan.Absence // set only for a fault of the kind absence
}

func (f *Fault) String() string { return fmt.Sprintf("%s %s", f.Kind, f.Subject) }

// A Result is the outcome of a run.
type Result struct {
	Config
	// Complete is false if the run was interrupted or could not continue.
	Complete   bool
	Violations []check.Violation
	// Missing lists the events that the run needed for a meaningful result, but that did not happen.
	Missing []string
	// Unchecked lists the workloads that did too little to be checked, as "workload: reason".
	Unchecked []string
	Faults    []*Fault
	Workloads []string
	Calls     map[driver.Outcome]int
	Pauses    driver.Pauses
	// Healed is when all faults had been lifted, and Ended when the run ended, both since the clients started.
	Healed, Ended time.Duration

	timeline *timeline
}

// Verdict returns whether the run has passed, or why not.
func (r *Result) Verdict() check.Verdict {
	switch {
	case len(r.Violations) > 0:
		return check.Violated
	case !r.Complete:
		return check.Inconclusive
	case len(r.Missing) > 0:
		return check.Vacuous
	}
	return check.Pass
}

// checkedWorkloads returns the workloads that did enough to be checked.
func (r *Result) checkedWorkloads() []string {
	return slices.DeleteFunc(slices.Clone(r.Workloads), func(name string) bool {
		return slices.ContainsFunc(r.Unchecked, func(text string) bool { return strings.HasPrefix(text, name+": ") })
	})
}

// The files in [Config.Dir]. It also has a numbered data directory and a log for each node.
const (
	PlanFile = "plan.yaml"
	LogFile  = "chaos.log"
)

// Run carries out a plan that [Config.Check] accepts. It returns an error if the run could not continue for a reason
// outside the cluster. It always returns a result, and only after all its processes have ended.
func Run(ctx context.Context, c Config) (*Result, error) {
	r := newRun(ctx, c)
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // never unlocked, because the nodes end with this thread
		prepareThread()
		defer r.close()
		r.abort(r.execute())
	}()
	<-done
	return r.result, r.failure
}

// execute goes through the phases of a run.
func (r *run) execute() (err error) {
	if r.log, err = os.Create(filepath.Join(r.Dir, LogFile)); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(r.Dir, PlanFile), r.Plan.Encode(), 0o600); err != nil {
		return err
	}
	if err := r.startCluster(); err != nil {
		return fmt.Errorf("the cluster did not start: %w", err)
	}

	r.began = time.Now()
	r.logf("the clients start")
	faults, healed := context.WithCancel(r.ctx)
	clientsDone := r.startClients(faults)
	r.injectFaults()
	r.heal()
	r.injected = r.describeFaults()
	healed()

	r.activity = func() string { return "checking what the clients saw" }
	r.until(clientsDone, forever)
	r.checkConvergence()
	r.checkShutdown()
	r.result.Complete = r.ctx.Err() == nil
	r.result.Missing = r.missingFaults()
	return nil
}

// injectFaults returns when the plan's duration is over.
func (r *run) injectFaults() {
	r.activity = func() string {
		text := fmt.Sprintf("%v of %v", r.now().Truncate(time.Second), r.Plan.Duration)
		if injected := withOutcome(r.faults, Injected); len(injected) > 0 {
			text += fmt.Sprintf(", fault %d: %v", len(injected), injected[len(injected)-1])
		}
		return text
	}
	if r.From != "" {
		r.startUpgrade()
	}
	if r.needsBallast() {
		r.background.Go(r.writeBallast)
	}
	for _, period := range r.Plan.LastingPeriods() {
		r.injectLastingFaults(period)
	}
	for _, s := range r.Plan.Strikes {
		r.until(never, s.At-r.now())
		if r.ctx.Err() != nil {
			return
		}
		r.hangUp()
		r.inject(s)
	}
	r.until(never, r.Plan.Duration-r.now())
}

// missingFaults returns an entry for [Result.Missing] if the plan has faults or a drill, but none was injected.
func (r *run) missingFaults() []string {
	lasts := r.Plan.Lasting.Enabled()
	for _, f := range withOutcome(r.faults, Injected) {
		if f.Kind != newBinary && (f.Kind != absence || lasts) {
			return nil
		}
	}
	if len(r.Plan.Strikes) == 0 && r.Plan.Drill == "" && !lasts {
		return nil
	}
	return []string{"an injected fault: none of the plan's faults could be injected"}
}

func withOutcome(faults []*Fault, o Outcome) (found []*Fault) {
	for _, f := range faults {
		if f.Outcome == o {
			found = append(found, f)
		}
	}
	return found
}
