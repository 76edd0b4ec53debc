package plan

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"time"
)

// A FieldError says what is wrong with one field of a scenario.
type FieldError struct {
	Path string // the field, such as cluster.nodes or faults[2].kind; empty for the whole file
	Text string
}

// Error prints the path and what is wrong there.
func (e *FieldError) Error() string { return cmp.Or(e.Path, "the file") + " " + e.Text }

func badField(path, format string, args ...any) error {
	return &FieldError{Path: path, Text: fmt.Sprintf(format, args...)}
}

// MaxNodes is how many servers a scenario may ask for.
const MaxNodes = 128

// Other limits on what a scenario may ask for.
const (
	maxPartitions  = 64
	maxReplication = 15
	maxClients     = 64
	maxKeys        = 10_000
	maxAhead       = 2000
	maxDuration    = time.Hour
	maxDrift       = 0.5
	maxCost        = time.Second
	maxSlow        = 1000
	maxOpen        = 2 * time.Second // with more, a healed cluster might not start in time
)

// These constants limit the cost of a run. Clients wake up after every pause, and all their operations are kept for
// Porcupine. A run at these limits takes minutes and gigabytes of memory.
const (
	maxTurns      = 100_000_000
	maxOperations = 5_000_000
	maxStrikes    = 100_000
)

// Times beyond these are longer than any run, and sums of them would overflow.
const (
	maxWait   = time.Minute // the longest latency of a packet or a sync
	maxTime   = 1000 * time.Hour
	maxOffset = 50 * 365 * 24 * time.Hour // the largest error of a wall clock
)

// Validate returns a [FieldError] if the scenario is invalid.
func (s Scenario) Validate() error {
	if s.Name == "" {
		return badField("name", "is missing")
	}
	if s.Join != (Range{}) {
		return s.validateJoin()
	}
	return cmp.Or(
		s.validateRanges(),
		s.validateInit(),
		s.Elastic.validate(append(slices.Clip(starts), FromAny, FromIncomplete)),
		s.Elastic.validateDrills("drills", s.Drills...),
		validateSizes(s.Sizes),
		validateDuration(s.Duration),
		validateRates(s.Workload.work(), s.Network, Disk{Sync: s.Disk.Sync, Open: s.Disk.Open, Torn: s.Disk.Torn}),
		validateShare("disk.real", s.Disk.Real),
		validateShare("absent", s.Absent),
		validateShare("cluster.leases", s.Cluster.Leases),
		s.validateLasting(),
		s.validateEpisodes(),
		s.Clock.validate(),
		s.Hardware.validate(),
		s.validateFaults(),
		s.validatePlanned(),
		validateCost(s.Duration, s.Workload.Clients.Max, s.Workload.work(), s.Network),
		s.validateStrikes(),
	)
}

// validateJoin checks a scenario that merges other scenarios, which provide nearly all of its settings.
func (s Scenario) validateJoin() error {
	const most = 4 // with more scenarios, hardly any work gets done between the faults
	if s.Join.Min < 1 || s.Join.Max > most {
		return badField("join", "must be in the range 1..%d, not %d..%d", most, s.Join.Min, s.Join.Max)
	}
	own := Scenario{Name: s.Name, Claim: s.Claim, Duration: s.Duration, Join: s.Join, Init: s.Init, Without: s.Without}
	if !reflect.DeepEqual(s, own) {
		return badField("join", "can be combined only with name, claim, duration, init and without; all other fields come from the joined scenarios")
	}
	return cmp.Or(validateDuration(s.Duration), s.validateFaults())
}

// validateRanges checks the ranges from which a seed draws the size of a run.
func (s Scenario) validateRanges() error {
	for _, c := range []struct {
		name     string
		r        Range
		min, max int
	}{
		{"cluster.nodes", s.Cluster.Nodes, 1, MaxNodes},
		{"cluster.partitions", s.Cluster.Partitions, 1, maxPartitions},
		{"cluster.replication", s.Cluster.Replication, 1, maxReplication},
		{"cluster.zones", s.Cluster.Zones, 0, MaxNodes},
		{"cluster.fill", s.Cluster.Fill, 0, 100},
		{"cluster.large", s.Cluster.Large, 0, MaxNodes},
		{"workload.clients", s.Workload.Clients, 1, maxClients},
		{"workload.keys", s.Workload.Keys, 1, maxKeys},
	} {
		if c.r.Min < c.min || c.r.Max > c.max {
			return badField(c.name, "must be in the range %d..%d, not %d..%d", c.min, c.max, c.r.Min, c.r.Max)
		}
	}
	if s.Cluster.Fill.Max > 0 && s.Sizes.Memory.Max+s.Sizes.Volume.Max == 0 {
		return badField("cluster.fill", "needs a memory limit or a volume size; add a line such as sizes: {memory: 200000}")
	}
	if s.Cluster.Large.Max > 0 && s.Sizes.Memory.Max == 0 {
		return badField("cluster.large", "needs a memory limit; add a line such as sizes: {memory: 200000}")
	}
	return nil
}

// validateSizes checks the limits of a scenario.
func validateSizes(z Sizes) error {
	for l, r := range z.each {
		if *r != (Range{}) && (r.Min < l.min || r.Max > l.max) {
			return badField("sizes."+l.name, "must be in the range %d..%d, not %d..%d", l.min, l.max, r.Min, r.Max)
		}
	}
	return nil
}

func validateDuration(d time.Duration) error {
	if d <= 0 || d > maxDuration {
		return badField("duration", "must be greater than 0 and at most %v, not %v", maxDuration, d)
	}
	return nil
}

func validateShare(name string, value float64) error {
	if value < 0 || value > 1 {
		return badField(name, "must be between 0 and 1, not %v", value)
	}
	return nil
}

func (c Clock) validate() error {
	for _, d := range []struct {
		name  string
		value float64
	}{{"clock.drift", c.Drift}, {"clock.beyond", c.Beyond}} {
		if d.value < 0 || d.value > maxDrift {
			return badField(d.name, "must be between 0 and %v, not %v", maxDrift, d.value)
		}
	}
	if c.Offset < 0 || c.Offset > maxOffset {
		return badField("clock.offset", "must be between 0 and %v, not %v", maxOffset, c.Offset)
	}
	return validateShare("clock.wrong", c.Wrong)
}

func (h Hardware) validate() error {
	switch {
	case h.Far < 0 || h.Far > maxWait:
		return badField("hardware.far", "must be between 0 and %v, not %v", maxWait, h.Far)
	case h.Cost < 0 || h.Cost > maxCost:
		return badField("hardware.cost", "must be between 0 and %v, not %v", maxCost, h.Cost)
	case h.Slow < 0 || h.Slow > maxSlow:
		return badField("hardware.slow", "must be in the range 0..%d, not %d", maxSlow, h.Slow)
	}
	return nil
}

// validateFaults checks the faults, and the families that are left out.
func (s Scenario) validateFaults() error {
	for i, f := range s.Faults {
		path := fmt.Sprintf("faults[%d]", i)
		if err := cmp.Or(f.validate(path), s.Elastic.validateFault(path, f.Kind, f.Target == Controller)); err != nil {
			return err
		}
		if counts := s.Cluster.Partitions; f.Kind == ChangePartitions && counts.Min == counts.Max {
			return badField(path+".kind", "%s draws its counts from cluster.partitions, which is %v; use a range such as 1..4", f.Kind, counts)
		}
	}
	for i, f := range s.Without {
		if _, err := ParseFamily(string(f)); err != nil {
			return badField(fmt.Sprintf("without[%d]", i), "is invalid: %v", err)
		}
	}
	return nil
}

func (f Fault) validate(path string) error {
	if !slices.Contains(kinds, f.Kind) {
		return unknownKind(path, f.Kind)
	}
	if !slices.Contains(targetRules, f.Target) {
		return badField(path+".target", "%q is not one of %v", f.Target, targetRules)
	}
	if f.Every <= 0 || f.Every > maxTime {
		return badField(path+".every", "must be greater than 0 and at most %v, not %v", maxTime, f.Every)
	}
	if f.For <= 0 || f.For > maxTime {
		return badField(path+".for", "must be greater than 0 and at most %v, not %v", maxTime, f.For)
	}
	return nil
}

// unknownKind returns the error for an unknown kind of fault.
func unknownKind(path string, k FaultKind) error {
	names := make([]string, len(kinds))
	for i, kind := range kinds {
		names[i] = string(kind)
	}
	return badField(path+".kind", "%q is not a fault kind%s", k, SuggestOrList(string(k), names))
}

// validateStrikes rejects more faults than a run has time for.
func (s Scenario) validateStrikes() error {
	total := 0.0
	for i, f := range s.Faults {
		strikes := float64(s.Duration) / float64(f.Every+time.Millisecond)
		if f.Target == All {
			strikes *= float64(s.Cluster.Nodes.Max + s.Elastic.Spare)
		}
		if total += strikes; total > maxStrikes {
			return badField(fmt.Sprintf("faults[%d].every", i), "is too short (%v): a run would have more than %d faults", f.Every, maxStrikes)
		}
	}
	return nil
}

// validateRates checks the settings that scenarios and plans have in common.
func validateRates(w Work, n Network, d Disk) error {
	if err := w.validate(); err != nil {
		return err
	}
	chances := []struct {
		name  string
		value float64
		max   float64
	}{
		{"network.loss", n.Loss, 0.9},
		{"network.duplicate", n.Duplicate, 0.9},
		{"network.reorder", n.Reorder, 1},
		{"network.tail", n.Tail, 0.5},
		{"network.lanes", n.Lanes, 1},
		{"disk.torn", d.Torn, 1},
	}
	for _, c := range chances {
		if c.value < 0 || c.value > c.max {
			return badField(c.name, "must be between 0 and %v, not %v", c.max, c.value)
		}
	}
	times := []struct {
		name  string
		value time.Duration
		max   time.Duration
	}{
		{"workload.pause", w.Pause, maxTime},
		{"network.latency", n.Latency, maxWait},
		{"disk.sync", d.Sync, maxWait},
	}
	for _, t := range times {
		if t.value <= 0 || t.value > t.max {
			return badField(t.name, "must be greater than 0 and at most %v, not %v", t.max, t.value)
		}
	}
	if n.Late < 0 || n.Late > maxDuration {
		return badField("network.late", "must be between 0 and %v, not %v", maxDuration, n.Late)
	}
	if d.Open < 0 || d.Open > maxOpen {
		return badField("disk.open", "must be between 0 and %v, not %v", maxOpen, d.Open)
	}
	return nil
}

func (w Work) validate() error {
	for name, share := range w.shares {
		if err := validateShare("workload."+name, *share); err != nil {
			return err
		}
	}
	if w.Ahead < 0 || w.Ahead > maxAhead {
		return badField("workload.ahead", "must be in the range 0..%d, not %d", maxAhead, w.Ahead)
	}
	return validateShare("workload.reads", w.Reads)
}

// validateCost rejects runs that would take unreasonably long.
func validateCost(duration time.Duration, clients int, w Work, n Network) error {
	threads := float64(clients * LanesPerClient)
	if turns := threads * float64(duration) / float64(w.Pause); turns > maxTurns {
		least := time.Duration(threads * float64(duration) / maxTurns).Round(time.Microsecond)
		return badField("workload.pause", "is too short (%v): %d clients would take too long to simulate for %v; use %v or more",
			w.Pause, clients, duration, max(least, time.Microsecond))
	}
	// Each answer takes a round trip, and a thread submits on average about half of the maximum number of commands at
	// once.
	operations := threads * float64(w.Ahead+2) / 2 * float64(duration) / float64(w.Pause+2*n.Latency)
	if operations > maxOperations {
		return badField("duration", "is too long (%v): %d clients would run about %.0f million operations, and the limit is %d million; use fewer clients, a longer "+
			"pause or a shorter duration", duration, clients, operations/1e6, maxOperations/1_000_000)
	}
	return nil
}

// Validate returns a [FieldError] if the plan is invalid.
func (p Plan) Validate() error {
	if p.Format != Format {
		return badField("plan", "must be %d, the only supported format version, not %d", Format, p.Format)
	}
	return cmp.Or(
		p.validateNumbers(),
		p.Elastic.validate(starts),
		p.validateAuto(),
		p.Elastic.validateDrills("drill", p.Drill),
		validateLimits(p.Limits),
		validateDuration(p.Duration),
		validateRates(p.Work, p.Network, p.Disk),
		p.Disk.Files.validate(),
		p.validateOnly(),
		p.validateMachines(),
		p.validateAbsences(),
		p.validateStrikes(),
		p.validateLasting(),
		validateCost(p.Duration, p.Work.Clients, p.Work, p.Network),
	)
}

// validateNumbers checks the counts and sizes of a plan.
func (p Plan) validateNumbers() error {
	for _, n := range []struct {
		name            string
		value, min, max int
	}{
		{"cluster.nodes", p.Cluster.Nodes, 1, MaxNodes},
		{"cluster.partitions", p.Cluster.Partitions, 1, maxPartitions},
		{"cluster.replication", p.Cluster.Replication, 1, p.Cluster.Nodes},
		{"cluster.zones", p.Cluster.Zones, 0, MaxNodes},
		{"cluster.fill", p.Cluster.Fill, 0, 100},
		{"cluster.large", p.Cluster.Large, 0, MaxNodes},
		{"workload.clients", p.Work.Clients, 1, maxClients},
		{"workload.keys", p.Work.Keys, 1, maxKeys},
	} {
		if n.value < n.min || n.value > n.max {
			return badField(n.name, "must be in the range %d..%d, not %d", n.min, n.max, n.value)
		}
	}
	return nil
}

// validateLimits checks the limits of a plan.
func validateLimits(z Limits) error {
	for l, n := range z.each {
		if *n < 0 || *n > l.max {
			return badField("sizes."+l.name, "must be in the range 0..%d, not %d", l.max, *n)
		}
	}
	return nil
}

func (f Files) validate() error {
	if f != ModelFiles && f != RealFiles {
		return badField("disk.files", "must be %q or omitted, not %q", RealFiles, f)
	}
	return nil
}

// validateOnly rejects a selection of operations for a client or a thread that does not exist, because nothing would run.
func (p Plan) validateOnly() error {
	for i, s := range p.Work.Only {
		path := fmt.Sprintf("workload.only[%d]", i)
		switch {
		case s.Client < 1 || s.Client > p.Work.Clients:
			return badField(path+".client", "must be a client in the range 1..%d, not %d", p.Work.Clients, s.Client)
		case s.Lane < 0 || s.Lane >= LanesPerClient:
			return badField(path+".lane", "must be in the range 0..%d, not %d", LanesPerClient-1, s.Lane)
		}
		for j, r := range s.Operations {
			if r.Min < 0 {
				return badField(fmt.Sprintf("%s.operations[%d]", path, j), "must be positive numbers, or 0 for none, not %v", r)
			}
		}
	}
	return nil
}

// validateMachines checks the settings for individual servers.
func (p Plan) validateMachines() error {
	for i, c := range p.Clocks {
		path := fmt.Sprintf("clocks[%d]", i)
		if err := p.server(path+".node", c.Node); err != nil {
			return err
		}
		if max(c.Offset, -c.Offset) > maxOffset {
			return badField(path+".offset", "must be within ±%v, not %v", maxOffset, c.Offset)
		}
		if c.Drift < -maxDrift*1e6 || c.Drift > maxDrift*1e6 {
			return badField(path+".drift", "must be within ±%v parts per million, not %d", maxDrift*1e6, c.Drift)
		}
	}
	for i, pair := range p.SlowLinks {
		path := fmt.Sprintf("pairs[%d]", i)
		if err := p.server(path+".a", pair.A); err != nil {
			return err
		}
		if err := p.server(path+".b", pair.B); err != nil {
			return err
		}
		if pair.Wait < 0 || pair.Wait > maxWait {
			return badField(path+".wait", "must be between 0 and %v, not %v", maxWait, pair.Wait)
		}
	}
	for i, m := range p.Machines {
		path := fmt.Sprintf("machines[%d]", i)
		if err := p.server(path+".node", m.Node); err != nil {
			return err
		}
		if m.Cost <= 0 || m.Cost > maxSlow*maxCost {
			return badField(path+".cost", "must be greater than 0 and at most %v, not %v", maxSlow*maxCost, m.Cost)
		}
	}
	return nil
}

// server rejects a server number that does not exist. In an elastic cluster, any number is mapped to some server.
func (p Plan) server(path string, n int) error {
	if n < 1 || (n > p.Cluster.Nodes && !p.Elastic.Enabled()) {
		return badField(path, "must be a node in the range 1..%d, not %d", p.Servers(), n)
	}
	return nil
}

func (p Plan) validateStrikes() error {
	for i, s := range p.Strikes {
		if s.At > p.Duration { // the strike would hit a cluster that is already healed
			return badField(fmt.Sprintf("faults[%d].at", i), "is %v, but the run ends after %v; remove this fault and the later ones, or increase the duration", s.At, p.Duration)
		}
		if err := p.validateStrike(fmt.Sprintf("faults[%d]", i), s); err != nil {
			return err
		}
		if i > 0 && s.At < p.Strikes[i-1].At {
			return badField(fmt.Sprintf("faults[%d].at", i), "must not be earlier than the previous fault (%v), but is %v", p.Strikes[i-1].At, s.At)
		}
	}
	return nil
}

func (p Plan) validateStrike(path string, s Strike) error {
	partitions := p.Cluster.Partitions
	if p.Elastic.Enabled() { // a partition that does not exist yet is mapped to an existing partition
		partitions = maxPartitions
	}
	switch {
	case !slices.Contains(kinds, s.Kind):
		return unknownKind(path, s.Kind)
	case s.At < 0 || s.For < 0 || s.Grace < 0 || s.After < 0:
		return badField(path, "has a negative time or number")
	case max(s.For, s.Grace, s.By, -s.By) > maxOffset:
		return badField(path, "has a time greater than %v", maxOffset)
	case s.Kind.OfClient() != (s.Target.Client != 0):
		return badField(path+".target", "must be a client, such as %q, if and only if the kind is %s, %s or %s",
			OnClient(1), CloseClient, CrashClient, CutClient)
	case s.Target.Client > p.Work.Clients:
		return badField(path+".target", "must be a client in the range 1..%d, not %d", p.Work.Clients, s.Target.Client)
	case s.Target.Node == 0 && s.Target.LeaderOf >= partitions:
		return badField(path+".target", "must be a partition in the range 0..%d, not %d", partitions-1, s.Target.LeaderOf)
	case s.Kind.OfPartition() && s.Target.Node != 0:
		return badField(path+".target", "must be the leader of a partition, such as %q", LeaderOf(0))
	case s.Kind == ChangeMembers && len(s.Voters) == 0:
		return badField(path+".voters", "is missing")
	case s.Kind == Split && len(s.Sides) < 2:
		return badField(path+".sides", "must list at least two groups")
	case s.Kind == Swizzle && (len(s.Sides) != 2 || !sameServers(s.Sides[0], s.Sides[1])):
		return badField(path+".sides", "must be two orderings of the same nodes, without duplicates")
	case s.Kind == DriftClock && (s.Drift < -maxDrift*1e6 || s.Drift > maxDrift*1e6):
		return badField(path+".drift", "must be within ±%v parts per million, not %d", maxDrift*1e6, s.Drift)
	case s.Kind.hasPeer() && s.To == 0:
		return badField(path+".to", "is missing")
	case s.Kind == ChangeFactor && (s.Factor < 1 || s.Factor > maxReplication):
		return badField(path+".factor", "must be in the range 1..%d, not %d", maxReplication, s.Factor)
	case s.Kind == ChangePartitions && (s.Partitions < 1 || s.Partitions > maxPartitions):
		return badField(path+".partitions", "must be in the range 1..%d, not %d", maxPartitions, s.Partitions)
	case s.Kind != ChangePartitions && s.Partitions != 0:
		return badField(path+".partitions", "applies only to the kind %s", ChangePartitions)
	case !slices.Contains(followUps, s.Then):
		return badField(path+".then", "must be %s, %s or omitted, not %q", Remove, Replace, s.Then)
	}
	servers := slices.Concat(append(slices.Clip(s.Sides), s.Voters, s.Learners)...)
	for _, n := range append(servers, max(s.Target.Node, 1), max(s.To, 1)) {
		if err := p.server(path, n); err != nil {
			return err
		}
	}
	return p.Elastic.validateFault(path, s.Kind, s.Target.Controller)
}

// sameServers reports whether two lists hold the same servers, each once.
func sameServers(a, b []int) bool {
	a, b = slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b))
	return slices.Equal(a, b) && len(slices.Compact(a)) == len(b)
}
