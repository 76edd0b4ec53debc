package frontend

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"iter"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/campaign"
	"github.com/understudy-kv/understudy/sim/library"
	"github.com/understudy-kv/understudy/sim/plan"
	"github.com/understudy-kv/understudy/sim/simtest"
)

// The flags of a campaign mean what they mean for 'understudy sim run'.
var (
	campaignFlag   = flag.Bool("campaign", false, "run many seeds of the scenarios that the arguments name, or of all")
	seedFlag       = flag.Uint64("seed", 1, "`number` of the first seed")
	seedsFlag      = flag.Int("seeds", 0, "`number` of seeds per scenario; the default is 1, or unlimited with -for")
	forFlag        = flag.Duration("for", 0, "`time` after which no new run starts")
	workersFlag    = flag.Int("workers", runtime.GOMAXPROCS(0), "`number` of runs in parallel")
	repeatFlag     = flag.Float64("repeat", 0.05, "`fraction` of runs to repeat as a determinism check")
	stopAfterFlag  = flag.Int("stop-after", 0, "`number` of failed runs after which to stop; 0 means no limit")
	completeFlag   = flag.Bool("complete", false, "stop when every command and every combination of features was tried, and fail if one was not")
	marksFlag      = flag.Bool("marks", false, "print how many runs reached each mark (a rarely executed code path)")
	exemptionsFlag = flag.Bool("exemptions", false, "print in how many runs each exemption excused a failure or skipped a test")
	jsonFlag       = flag.Bool("json", false, "print the summary as JSON")
)

// The exit codes are those of 'understudy sim run'.
const (
	exitFailed      = 1
	exitUsage       = 2
	exitVacuous     = 4
	exitInterrupted = 130
)

func TestMain(m *testing.M) {
	flag.Parse()
	if *campaignFlag {
		os.Exit(runCampaign(flag.Args()))
	}
	m.Run()
}

func runCampaign(scenarios []string) (exitCode int) {
	if err := validate(scenarios); err != nil {
		fmt.Fprintln(os.Stderr, "frontend:", err)
		return exitUsage
	}
	if len(scenarios) == 0 {
		scenarios = mixedScenarios(sim.Seed(*seedFlag))
	}
	interrupted, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	ctx, cancel := context.WithCancel(interrupted)
	defer cancel()

	t := newTally()
	for o := range executeAll(ctx, jobs(scenarios)) {
		t.add(o)
		if (t.failed == *stopAfterFlag && t.failed > 0) || (*completeFlag && len(t.gaps()) == 0) {
			cancel()
		}
	}
	t.print(os.Stdout)
	switch {
	case t.failed > 0:
		return exitFailed
	case interrupted.Err() != nil:
		return exitInterrupted
	case t.isVacuous(), *completeFlag && len(t.gaps()) > 0:
		return exitVacuous
	}
	return 0
}

func validate(scenarios []string) error {
	if !simtest.Strict {
		return errors.New("a campaign needs the strict build of simtest; run 'make frontend'")
	}
	if *fileFlag != "" {
		return errors.New("-file does not apply to a campaign; pass the path as an argument instead")
	}
	if *seedsFlag < 0 {
		return fmt.Errorf("-seeds must be at least 0, not %d", *seedsFlag)
	}
	if *workersFlag < 1 {
		return fmt.Errorf("-workers must be at least 1, not %d", *workersFlag)
	}
	for name := range strings.SplitSeq(*workloadsFlag, ",") {
		if known := blackbox.Workloads(); name != "" && !slices.Contains(known, name) {
			return fmt.Errorf("unknown workload %q%s", name, plan.SuggestOrList(name, known))
		}
	}
	for _, name := range scenarios {
		if _, _, err := library.Load(name, 1, func(*plan.Scenario) {}); err != nil {
			return err
		}
	}
	return nil
}

// jobs yields the runs of the campaign, in the same order and with the same repetitions as 'understudy sim run'.
func jobs(scenarios []string) iter.Seq[job] {
	work := campaign.Work{First: sim.Seed(*seedFlag), Seeds: *seedsFlag, Shard: campaign.Shard{Of: 1}}
	if work.Endless() && *forFlag <= 0 {
		work.Seeds = 1
	}
	work.Scenarios = make([]campaign.Scenario, len(scenarios)) // each run's process loads its own scenario
	end := time.Now().Add(*forFlag)
	return func(yield func(job) bool) {
		for i := range work.Len() {
			run := work.At(i)
			j := job{scenario: scenarios[run.Scenario], seed: uint64(run.Seed), repeated: campaign.Repeats(i, *repeatFlag)}
			expired := *forFlag > 0 && time.Now().After(end)
			if expired || !yield(j) {
				return
			}
		}
	}
}

// executeAll runs jobs in parallel until ctx ends. It omits the outcomes of runs that were cut short.
func executeAll(ctx context.Context, all iter.Seq[job]) <-chan outcome {
	outcomes, slots := make(chan outcome), make(chan struct{}, *workersFlag)
	go func() {
		defer close(outcomes)
		var running sync.WaitGroup
		defer running.Wait()
		for j := range all {
			slots <- struct{}{}
			if ctx.Err() != nil {
				return
			}
			running.Go(func() {
				defer func() { <-slots }()
				o := j.execute(ctx)
				if ctx.Err() == nil && !o.interrupted {
					outcomes <- o
				}
			})
		}
	}()
	return outcomes
}
