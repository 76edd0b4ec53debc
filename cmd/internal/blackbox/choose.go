package blackbox

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/jobs"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/switches"
	"github.com/understudy-kv/understudy/sim/exempt"
	"github.com/understudy-kv/understudy/sim/plan"
)

// A workloadKind is a row in the table of workloads.
type workloadKind struct {
	name string
	run  func(*driver.Workload)
	// wanted, unless nil, reports whether a plan tests this workload's feature. The workload then always runs.
	wanted func(plan.Plan) bool
	// needs are the conditions without which the workload cannot run.
	needs []need
	// allowsKeyOrder is set if the workload does not rely on the order of pipelined commands across keys.
	allowsKeyOrder bool
	// alone is set if the workload disturbs all others, for example by flushing their keys.
	alone bool
	// last, unless nil, runs after all workloads have finished.
	last func(*driver.Workload)
}

// A need is a condition that a workload requires.
type need struct {
	text  string // for error messages
	isMet func(driver.Conditions) bool
	// omitted is the exemption for a run that does not meet it. It is nil if such a run has nothing for the workload to test.
	omitted *exempt.Row
}

// unmetNeed returns the first need of the workload that the conditions do not meet, or nil.
func (kind workloadKind) unmetNeed(c driver.Conditions) *need {
	if i := slices.IndexFunc(kind.needs, func(n need) bool { return !n.isMet(c) }); i >= 0 {
		return &kind.needs[i]
	}
	return nil
}

// canRun reports whether the conditions meet the needs of a workload.
func canRun(name string, c driver.Conditions) bool { return CheckChoice([]string{name}, c) == nil }

// needsAllMemory reports whether the workload counts OOM replies as an outage, which other workloads could cause.
func (kind workloadKind) needsAllMemory(c driver.Conditions) bool {
	return kind.name == ApplicationsWorkload && c.MemoryBytes > 0
}

// Workloads returns the names of all workloads.
func Workloads() (names []string) {
	for _, kind := range workloads {
		names = append(names, kind.name)
	}
	return names
}

// Choose draws the workloads for a plan. It returns all workloads whose features the plan tests, and about half of the
// others. Running several together shares the cost of the cluster, and different subsets load it in different ways.
func Choose(p plan.Plan, conditions driver.Conditions, tally *exempt.Tally) (names []string) {
	const aloneOdds = 12
	noteOmissions(p, tally)
	if tally.Excuses(exempt.ModeSkip, conditions.Planned && canRun(switches.Name, conditions)) { // other workloads pause clients and close their connections
		return []string{jobs.Name, switches.Name}
	}
	if tally.Excuses(exempt.ModeSkip, conditions.StrictCluster) { // the other workloads send any key to any Redis port
		return []string{"slots"}
	}
	others := 7
	if p.Lasting.Enabled() || strikesMaster(p) { // these runs are long, and mainly for the applications
		others = 3
	}
	r := rand.New(rand.NewPCG(SeedOf(p), driver.HashOf("workloads")))
	if conditions.MemoryBytes > 0 && canRun(ApplicationsWorkload, conditions) && r.IntN(2) == 0 {
		return []string{ApplicationsWorkload}
	}
	drawn := 0
	for _, i := range r.Perm(len(workloads)) {
		switch kind := workloads[i]; {
		case kind.unmetNeed(conditions) != nil:
			if row := kind.unmetNeed(conditions).omitted; row != nil {
				tally.Note(row)
			}
		case tally.Excuses(exempt.ModeSkip, conditions.KeyOrder && !kind.allowsKeyOrder):
		case tally.Excuses(exempt.ScarcitySkip, kind.needsAllMemory(conditions)):
		case kind.alone:
			isDrawn := r.IntN(aloneOdds) == 0 && !p.Lasting.Enabled() // lasting faults need the applications
			if isDrawn || (kind.wanted != nil && kind.wanted(p)) {
				return []string{kind.name}
			}
		case kind.wanted != nil && kind.wanted(p):
			names = append(names, kind.name)
		case drawn < others:
			names = append(names, kind.name)
			drawn++
		}
	}
	slices.Sort(names)
	return names
}

// noteOmissions records the parts of a plan that package simtest leaves out.
func noteOmissions(p plan.Plan, tally *exempt.Tally) {
	isOmitted := func(s plan.Strike) bool {
		return s.Target.Client != 0 || s.Kind == plan.Upgrade || s.Kind == plan.Trial
	}
	outlastsHealing := len(p.Absent) > 0 && !p.Lasting.Enabled()
	hasOwnSettings := p.Network.Duplicate > 0 || p.Disk.Files != plan.ModelFiles || p.Limits.Session > 0
	if p.Drill != "" || hasOwnSettings || outlastsHealing || slices.ContainsFunc(p.Strikes, isOmitted) {
		tally.Note(exempt.LeftToSimulator)
	}
	if slices.ContainsFunc(p.Absent, func(a plan.Absence) bool { return a.Kind == plan.Distant }) {
		tally.Note(exempt.DistantLogs)
	}
}

// CheckChoice returns an error if the named workloads would report violations in a correct cluster, or could not work.
// A name that is not in [Workloads] stands for other clients of the cluster.
func CheckChoice(names []string, conditions driver.Conditions) error {
	for _, kind := range workloads {
		isOther := func(name string) bool { return name != kind.name }
		switch {
		case !slices.Contains(names, kind.name):
		case kind.alone && slices.ContainsFunc(names, isOther):
			return fmt.Errorf("the workload %s disturbs other workloads, so it must run alone", kind.name)
		case kind.unmetNeed(conditions) != nil:
			return fmt.Errorf("the workload %s needs %s", kind.name, kind.unmetNeed(conditions).text)
		case kind.needsAllMemory(conditions) && slices.ContainsFunc(names, isOther):
			return fmt.Errorf("under a memory limit, the workload %s must run alone", kind.name)
		}
	}
	return nil
}

// SeedOf returns the clients' seed for a plan. It includes the scenario's name, so that scenarios with the same seed
// still run different clients.
func SeedOf(p plan.Plan) uint64 { return driver.HashOf(p.Scenario) + uint64(p.Seed) }

// ConditionsOf returns the conditions of a cluster on which every part of a plan is carried out.
func ConditionsOf(p plan.Plan) driver.Conditions {
	const productionPieceBytes = 2 << 20
	var farRoundTrip time.Duration
	for _, link := range p.SlowLinks {
		farRoundTrip = max(farRoundTrip, 2*link.Wait)
	}
	return driver.Conditions{
		LastingFrom:      p.Lasting.From,
		FarRoundTrip:     farRoundTrip,
		MemoryBytes:      p.Limits.Memory,
		ExtraMemoryBytes: extraMemoryOf(p),
		Filled:           p.Cluster.Fill > 0,
		VolumeBytes:      p.Volume(),
		WrongClocks:      len(p.Clocks) > 0 || slices.ContainsFunc(p.Strikes, changesClock),
		Planned:          p.Planned,
		LongKeys:         p.Work.LongKeys,
		Mirrors:          p.Work.Mirrors > 0,
		Static:           !p.Elastic.Enabled(),
		Sharded:          !p.Elastic.Enabled() && p.Cluster.Partitions > 1,
		LargeBytes:       2 * cmp.Or(p.Limits.Message, productionPieceBytes),
	}
}

func changesClock(s plan.Strike) bool {
	return s.Kind == plan.JumpClock || s.Kind == plan.DriftClock || s.Kind == plan.Suspend
}

// extraMemoryOf returns [driver.Conditions.ExtraMemoryBytes]. A large server has twice the memory limit.
func extraMemoryOf(p plan.Plan) int {
	replicas := p.Cluster.Replication
	for _, s := range p.Strikes {
		if s.Kind == plan.ChangeFactor {
			replicas = min(replicas, s.Factor)
		}
	}
	if replicas > p.Cluster.Large {
		return 0
	}
	return p.Limits.Memory
}

// BurstsOf draws the bursts for a plan. Most are at the start or the end of a fault, so that many commands are in
// flight at that moment.
func BurstsOf(p plan.Plan) (bursts []time.Duration) {
	const atFaults, atRandom = 8, 3
	r := rand.New(rand.NewPCG(SeedOf(p), driver.HashOf("bursts")))
	for _, s := range p.Strikes {
		bursts = append(bursts, s.At, s.At+s.For)
	}
	r.Shuffle(len(bursts), func(i, j int) { bursts[i], bursts[j] = bursts[j], bursts[i] })
	bursts = bursts[:min(len(bursts), atFaults)]
	for range atRandom {
		bursts = append(bursts, time.Duration(r.Int64N(int64(p.Duration))))
	}
	slices.Sort(bursts)
	return bursts
}
