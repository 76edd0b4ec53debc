package plan

import (
	"cmp"
	"math/bits"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// Draw generates a plan from a scenario and a seed. Each choice uses its own random stream, so changing one rule does
// not change what the other rules draw.
func Draw(s Scenario, seed sim.Seed) Plan { return draw(s, seed, nil) }

// Exemptions returns the names of the exemptions that make the plan of a seed easier than its scenario. docs/reference/checks.md lists them.
func Exemptions(s Scenario, seed sim.Seed) []string {
	var t exempt.Tally
	draw(s, seed, &t)
	return t.Names()
}

func draw(s Scenario, seed sim.Seed, exemptions *exempt.Tally) Plan {
	if s.Join != (Range{}) {
		s = s.join(seed, exemptions)
	}
	d := drawing{seed: seed, exemptions: exemptions, plan: Plan{
		Format: Format, Scenario: s.Name, Seed: seed, Duration: s.Duration, Network: s.Network,
		Disk: Disk{Sync: s.Disk.Sync, Open: s.Disk.Open, Torn: s.Disk.Torn},
	}}
	if d.seed.Stream("files").Chance(s.Disk.Real) {
		d.plan.Disk.Files = RealFiles
	}
	if len(s.Drills) > 0 {
		d.plan.Drill = s.Drills[uint64(seed)%uint64(len(s.Drills))]
	}
	d.drawLanes()
	d.drawSizes(s)
	if s.drawsInit(seed) {
		d.useInitCluster(s)
		s.Elastic = s.initElastic()
	}
	d.drawElastic(s.Elastic)
	d.plan.Work = s.Workload.work()
	d.plan.Work.Clients, d.plan.Work.Keys = d.size("clients", s.Workload.Clients), d.size("keys", s.Workload.Keys)
	if beyond := d.seed.Stream("beyond").Chance(0.5); beyond && s.Clock.Beyond > 0 && !d.plan.Cluster.Leases {
		s.Clock.Drift = s.Clock.Beyond
	}
	if s.Swarm {
		d.leaveOut(&s.Clock, &s.Hardware)
		d.varyWork()
	}
	d.drawClocks(s.Clock)
	d.drawAbsences(s.Absent, s.Lasting)
	d.enumerateEpisodes(s.Episodes, s.Lasting)
	d.widenWindowForDistance()
	d.drawHardware(s.Hardware)
	for i, f := range s.Faults {
		if d.leavesOut(s, i) {
			continue
		}
		f.Every *= d.drawRarity(s, i)
		d.plan.Strikes = append(d.plan.Strikes, d.strikes(uint64(i), f)...)
	}
	slices.SortStableFunc(d.plan.Strikes, func(a, b Strike) int { return cmp.Compare(a.At, b.At) })
	d.plan.Planned = s.Planned
	d.spaceStrikes()
	d.clearLastingPeriod()
	for _, f := range s.Without {
		f.leaveOut(&d.plan)
	}
	return d.plan
}

// A drawing is a plan that is being generated.
type drawing struct {
	seed  sim.Seed
	plan  Plan
	drift int // the maximum clock drift, in parts per million
	// counts are the partition counts that the cluster may have during the run.
	counts     Range
	exemptions *exempt.Tally // may be nil
}

// size draws a number from a range.
func (d *drawing) size(purpose string, r Range) int {
	return r.Min + d.seed.Stream(purpose).IntN(r.Max-r.Min+1)
}

// drawLanes decides whether the links have ordered lanes.
func (d *drawing) drawLanes() {
	n := &d.plan.Network
	if !d.seed.Stream("lanes").Chance(n.Lanes) {
		n.Lanes = 0
		return
	}
	n.Lanes, n.Reorder, n.Duplicate, n.Late = 1, 0, 0, 0
}

func (d *drawing) drawSizes(s Scenario) {
	d.plan.Cluster = Cluster{
		Nodes:      cmp.Or(s.NodesOverride, d.size("nodes", s.Cluster.Nodes)),
		Partitions: d.size("partitions", s.Cluster.Partitions),
		Leases:     d.seed.Stream("leases").Chance(s.Cluster.Leases),
		Auto:       s.Cluster.Auto,
		Zones:      d.size("zones", s.Cluster.Zones),
		Fill:       d.size("fill", s.Cluster.Fill),
		Large:      d.size("large", s.Cluster.Large),
	}
	d.plan.Cluster.Replication = min(d.size("replication", s.Cluster.Replication), d.plan.Cluster.Nodes)
	d.counts = Range{d.plan.Cluster.Partitions, d.plan.Cluster.Partitions}
	if slices.ContainsFunc(s.Faults, func(f Fault) bool { return f.Kind == ChangePartitions }) {
		d.counts = s.Cluster.Partitions
	}
	d.drawLimits(s.Sizes)
}

// drawLimits draws each limit from the range that a scenario gives for it.
func (d *drawing) drawLimits(z Sizes) {
	ranges := map[string]Range{}
	for l, r := range z.each {
		ranges[l.name] = *r
	}
	for l, n := range d.plan.Limits.each {
		*n = d.limit(l.name, ranges[l.name])
	}
}

// limit draws from a range so that each order of magnitude is as likely as any other.
func (d *drawing) limit(purpose string, r Range) int {
	if r == (Range{}) {
		return 0 // zero selects the production value
	}
	s, low := d.seed.Stream("size "+purpose), max(r.Min, 1)
	halves := s.IntN(bits.Len(uint(r.Max / low)))
	top := max(r.Max>>halves, low)
	return top - s.IntN(top-max(top/2, low-1))
}

// leaveOut disables each optional trait of the network, the disks, the clocks, the machines and the workload with
// probability one half.
func (d *drawing) leaveOut(clock *Clock, machines *Hardware) {
	n, l := &d.plan.Network, &d.plan.Limits
	traits := []struct {
		name string
		off  func()
	}{
		{"loss", func() { n.Loss = 0 }},
		{"duplicate", func() { n.Duplicate = 0 }},
		{"reorder", func() { n.Reorder = 0 }},
		{"tail", func() { n.Tail = 0 }},
		{"open", func() { d.plan.Disk.Open = 0 }},
		{"torn", func() { d.plan.Disk.Torn = 0 }},
		{"drift", func() { clock.Drift = 0 }},
		{"offset", func() { clock.Offset = 0 }},
		{"late", func() { n.Late = 0 }},
		{"far", func() { machines.Far = 0 }},
		{"cost", func() { machines.Cost = 0 }},
		{"slow", func() { machines.Slow = 0 }},
		{"bandwidth", func() { l.Bandwidth, l.Queue = 0, 0 }},
		{"run", func() { l.Run = 0 }},
		{"mailbox", func() { l.Mailbox = 0 }},
		{"session", func() { l.Session = 0 }},
		{"memory", func() {
			if d.plan.Cluster.Large == 0 { // unequal servers need a limit
				l.Memory = 0
			}
		}},
		{"feed", func() { l.Feed = 0 }},
		{"tracked", func() { l.Tracked = 0 }},
		{"scale", func() { l.Scale = 0 }},
		{"headroom", func() { l.Headroom = 0 }},
		{"load", func() { l.Load = 0 }},
		{"ahead", func() { d.plan.Work.Ahead = 0 }},
	}
	leftOut := func(name string) bool { return d.seed.Stream("swarm " + name).Chance(0.5) }
	for _, t := range traits {
		if leftOut(t.name) {
			t.off()
		}
	}
	for name, share := range d.plan.Work.shares {
		w := &d.plan.Work
		isKept := share == &w.Skewed || share == &w.Users || (share == &w.Mirrors && w.Mirrors == 1) // other scenarios cover the faults without them
		if leftOut(name) && !isKept {
			*share = 0
		}
	}
}

// varyWork makes the clients of some plans mostly idle, and some workloads nearly all reads. Busy clients follow every
// leader change at once, so they never reach a deposed leader that still believes that it leads.
func (d *drawing) varyWork() {
	w := &d.plan.Work
	w.Pause *= []time.Duration{1, 1, 5, 25}[d.seed.Stream("swarm pause").IntN(4)]
	w.Reads = []float64{w.Reads, w.Reads, 0.1, 0.9}[d.seed.Stream("swarm reads").IntN(4)]
}

// maxWrong is the maximum error of a clock that has a dead battery or was set by hand.
const maxWrong = 10 * 365 * 24 * time.Hour

func (d *drawing) drawClocks(c Clock) {
	drift := int(c.Drift * 1e6)
	d.drift = drift
	wrong := d.seed.Stream("wrong clock")
	years, node := time.Duration(0), 1+wrong.IntN(d.plan.Servers())
	if wrong.Chance(c.Wrong) {
		years = wrong.Between(0, 2*maxWrong) - maxWrong
	}
	if drift == 0 && c.Offset == 0 && years == 0 {
		return
	}
	for n := 1; n <= d.plan.Servers(); n++ {
		s := d.seed.Stream("clock", uint64(n))
		skew := ClockSkew{Node: n}
		if drift > 0 {
			skew.Drift = s.IntN(2*drift) - drift
		}
		if c.Offset > 0 {
			skew.Offset = s.Between(0, 2*c.Offset) - c.Offset
		}
		if n == node {
			skew.Offset += years
		}
		d.plan.Clocks = append(d.plan.Clocks, skew)
	}
}

// drawHardware draws which two servers are far from each other, how fast machines are,
// and which one is slow.
func (d *drawing) drawHardware(h Hardware) {
	nodes, s := d.plan.Servers(), d.seed.Stream("hardware")
	a, b, slow := 1+s.IntN(nodes), 1+s.IntN(nodes), 1+s.IntN(nodes)
	if h.Far > 0 && a != b {
		d.plan.SlowLinks = []SlowLink{{A: min(a, b), B: max(a, b), Wait: d.distance(h.Far)}}
	}
	cost := h.Cost
	for cost/2 > sim.DefaultCost && s.Chance(0.5) {
		cost /= 2
	}
	for n := 1; n <= nodes; n++ {
		m := Machine{Node: n, Cost: max(cost, sim.DefaultCost)}
		if n == slow {
			m.Cost *= time.Duration(max(h.Slow, 1))
		}
		if m.Cost != sim.DefaultCost {
			d.plan.Machines = append(d.plan.Machines, m)
		}
	}
}

// leastDistantFlight is how many bytes a leader must be allowed to have in flight to meet the time limits over a long distance.
const leastDistantFlight = 1000

// widenWindowForDistance raises the limit on data in flight if a server becomes [Distant]. A window of a hundred bytes would
// let its partitions commit only a few entries per second.
func (d *drawing) widenWindowForDistance() {
	l := &d.plan.Limits
	isDistant := slices.ContainsFunc(d.plan.Absent, func(a Absence) bool { return a.Kind == Distant })
	if d.exemptions.Excuses(exempt.WindowForDistance, isDistant && l.Flight > 0 && l.Flight < leastDistantFlight) {
		l.Flight = leastDistantFlight
	}
}

// distance returns the extra latency between two distant servers. It is lower if the plan allows little data in flight,
// because a healed cluster would otherwise be too slow for the recovery time limits.
func (d *drawing) distance(far time.Duration) time.Duration {
	const messages, bytes = 8, leastDistantFlight
	l := d.plan.Limits
	if (l.Inflight > 0 && l.Batch > 0 && l.Inflight*max(l.Batch, bytes/messages) < bytes) || (l.Flight > 0 && l.Flight < bytes) {
		d.exemptions.Note(exempt.WindowForDistance)
		return far / messages
	}
	return far
}

// leavesOut reports whether the plan omits a fault of the scenario. A swarm always keeps the changes of the partition
// count and of the rules, because other scenarios cover its faults without them.
func (d *drawing) leavesOut(s Scenario, fault int) bool {
	kind := s.Faults[fault].Kind
	return (d.plan.Servers() == 1 && kind.needsPeers()) ||
		(s.Swarm && !kind.movesKeys() && d.seed.Stream("swarm fault", uint64(fault)).Chance(0.5)) ||
		d.isUnrecoverable(kind) || (kind == DriftClock && d.drift == 0) || (kind == ChangeMembers && d.plan.Elastic.Enabled())
}

// isUnrecoverable reports whether a plan omits a fault because Raft could not recover from it. Besides the damaged
// replica, a group needs one intact copy of its committed entries, and enough voters for a quorum.
func (d *drawing) isUnrecoverable(k FaultKind) bool {
	if !k.DamagesDisk() {
		return false
	}
	changes := func(s Strike) bool { return s.Kind == ChangeMembers }
	return d.exemptions.Excuses(exempt.LastCopy, d.plan.Cluster.Replication < 3 || slices.ContainsFunc(d.plan.Strikes, changes))
}

// drawRarity draws the factor by which a fault is rarer than the scenario says. A swarm makes some faults rarer. Faults
// are also rarer with two servers, because any strike stops both, and at the full rate they might never make progress.
func (d *drawing) drawRarity(s Scenario, fault int) time.Duration {
	times := time.Duration(1)
	if s.Swarm {
		times <<= d.seed.Stream("swarm rate", uint64(fault)).IntN(3)
		if d.exemptions.Excuses(exempt.TwoServers, d.plan.Cluster.Nodes == 2) {
			times *= 3
		}
	}
	return times
}

// strikes distributes the strikes of a fault over the run.
func (d *drawing) strikes(fault uint64, f Fault) (list []Strike) {
	times := d.seed.Stream("strikes", fault)
	for n := uint64(0); ; n++ {
		at := times.Exp(f.Every) + time.Millisecond
		if n > 0 {
			at += list[len(list)-1].At
		} else if f.Kind == RollBack || f.Kind == Trial {
			at = time.Millisecond
		}
		if at >= d.plan.Duration {
			return list
		}
		s := d.seed.Stream("strike", fault, n)
		for _, t := range d.targets(f, n, s) {
			strike := Strike{At: at, For: f.For/2 + s.Exp(f.For/2), Kind: f.Kind, Target: t}
			d.complete(&strike, s)
			list = append(list, strike)
		}
	}
}

// targets draws the targets of the strike with the given number.
func (d *drawing) targets(f Fault, number uint64, s *sim.Stream) []Target {
	nodes, partition := d.plan.Servers(), s.IntN(d.counts.Max)
	switch {
	case f.Kind.OfClient():
		return []Target{OnClient(1 + s.IntN(d.plan.Work.Clients))}
	case f.Target == Controller:
		return []Target{OnController()}
	case f.Target == Coordinator:
		return []Target{{Phase: phases[s.IntN(len(phases))]}}
	case f.Target == Leader || f.Kind.OfPartition():
		return []Target{LeaderOf(partition)}
	case f.Target == Master:
		return []Target{{Master: true}}
	case f.Target == Next:
		return []Target{On(1 + int(number%uint64(nodes)))}
	case f.Target == All && f.Kind != Split && f.Kind != Swizzle: // a split or a swizzle already affects all servers
		all := make([]Target, nodes)
		for i := range all {
			all[i] = On(1 + i)
		}
		return all
	}
	return []Target{On(1 + s.IntN(nodes))}
}

const (
	// maxEffects bounds how many more effects a node has after a crash is requested. The number is random, so that a
	// crash can fall between any two effects, such as saving a vote and sending it.
	maxEffects = 64
	// maxJump is the maximum size of an ordinary jump of a wall clock.
	maxJump = 10 * time.Second
	// maxFreeBytes is the maximum number of bytes that a nearly full disk still accepts.
	maxFreeBytes = 20_000
)

// jumpFactors scale maxJump for larger jumps: up to an hour, a month or ten years.
var jumpFactors = []time.Duration{1, time.Hour / maxJump, 30 * 24 * time.Hour / maxJump, maxWrong / maxJump}

// complete draws the parameters that the strike's kind needs.
func (d *drawing) complete(s *Strike, from *sim.Stream) {
	sometimes := from.Chance(0.5)
	switch s.Kind {
	case Crash:
		if sometimes {
			s.After = 1 + from.IntN(maxEffects)
		}
		if s.AfterAppend = from.Chance(0.25); s.AfterAppend {
			s.After = from.IntN(2) // crash before the sync is requested, or before it completes
		}
	case Stop:
		s.Grace = s.For / 2
		if sometimes { // the process may then end before its handover is complete
			s.Grace = from.Between(0, s.Grace)
		}
	case Suspend:
		if d.plan.Cluster.Leases {
			s.Kind = Stall
		}
	case Isolate:
		s.Clients = sometimes
	case Split:
		s.Sides = d.sides(from)
	case Swizzle:
		s.Sides = d.orders(from)
	case CutLink, CutPair, ClogLink:
		s.To = d.other(s.Target, from)
	case CutClient:
		s.To = 1 + from.IntN(d.plan.Servers())
	case FillDisk, CrowdDisk:
		s.After = from.IntN(maxFreeBytes >> from.IntN(8)) // often so little that the disk fills up at once
	case DriftClock:
		s.Drift = from.IntN(2*d.drift+1) - d.drift
	case JumpClock:
		s.By = from.Between(0, 2*maxJump) - maxJump
		s.By *= jumpFactors[from.IntN(len(jumpFactors))]
		s.Reverts = sometimes
	case Avoid, PauseBalancing:
		s.Reverts = sometimes
	case Transfer:
		s.To = from.IntN(d.plan.Servers() + 1)
	case ChangeMembers:
		s.Voters, s.Learners = d.members(from)
	case Corrupt, CorruptSnapshot, RotSnapshot, Misdirect, LoseSnapshot, StaleDisk, RollBack, Trial, MoveReplica, MoveLeader:
		s.Pick = from.Uint64()
	case Join, Replace, LoseVolume:
		if from.Chance(0.25) {
			s.After = 1
		}
		if s.Reverts = sometimes && s.Kind == LoseVolume; s.Reverts {
			s.Pick = from.Uint64()
		}
	case LoseNode:
		s.Then = followUps[from.IntN(len(followUps))]
	case ChangeFactor:
		s.Factor = d.factor(from)
	case ChangeRules:
		s.Pick, s.Reverts = from.Uint64(), sometimes
	case ChangePartitions:
		s.Partitions, s.Reverts = d.counts.Min+from.IntN(d.counts.Max-d.counts.Min+1), sometimes
	}
}

// sides draws a split of the servers into groups.
func (d *drawing) sides(s *sim.Stream) [][]int {
	sides, order := make([][]int, 2), d.shuffled(s)
	cut := 1 + s.IntN(len(order)-1)
	sides[0], sides[1] = order[:cut], order[cut:]
	return sides
}

// orders draws at least two servers, the order in which they are cut off, and the order in which they are reconnected.
func (d *drawing) orders(s *sim.Stream) [][]int {
	cuts := d.shuffled(s)
	cuts = cuts[:2+s.IntN(len(cuts)-1)]
	return [][]int{cuts, shuffle(slices.Clone(cuts), s)}
}

// other draws a server other than the target, if the target is already known.
func (d *drawing) other(t Target, s *sim.Stream) int {
	n := 1 + s.IntN(d.plan.Servers()-1)
	if t.Node != 0 && n >= t.Node {
		n++
	}
	return n
}

// members draws a set of voters, and perhaps a learner. There are at most two more voters than the replication factor.
func (d *drawing) members(s *sim.Stream) (voters, learners []int) {
	servers := d.shuffled(s)
	n := 1 + s.IntN(min(len(servers), d.plan.Cluster.Replication+2))
	l := s.IntN(min(len(servers)-n, 1) + 1)
	return servers[:n], servers[n : n+l]
}

// shuffled returns the servers in a random order.
func (d *drawing) shuffled(s *sim.Stream) []int {
	servers := make([]int, d.plan.Servers())
	for i := range servers {
		servers[i] = 1 + i
	}
	return shuffle(servers, s)
}

// shuffle puts a list into a random order.
func shuffle[T any](list []T, s *sim.Stream) []T {
	for i := range list {
		j := i + s.IntN(len(list)-i)
		list[i], list[j] = list[j], list[i]
	}
	return list
}

// join merges two or three other scenarios, which the seed selects, into one. The result has everything that any of
// them asks for, because a bug may need the late messages of one scenario and the elections of another. Where they
// conflict, the first scenario wins. It also provides the workload.
func (s Scenario) join(seed sim.Seed, exemptions *exempt.Tally) Scenario {
	d := drawing{seed: seed}
	parts := slices.Clone(s.Joinable)
	shuffle(parts, seed.Stream("join"))
	parts = parts[:min(d.size("joined", s.Join), len(parts))]

	whole := parts[0]
	whole.Name, whole.Claim, whole.Duration = s.Name, s.Claim, s.Duration
	whole.NodesOverride, whole.Without, whole.Init = s.NodesOverride, s.Without, s.Init
	whole.Faults, whole.Lasting, whole.Episodes = nil, Period{}, Episodes{}
	names := make([]string, len(parts))
	for i, p := range parts {
		names[i] = p.Name
		whole.add(p)
	}
	whole.Name += " of " + strings.Join(names, ", ")
	asked := whole
	whole.limitJoined()
	exemptions.Excuses(exempt.CombinedScenario, whole.Cluster != asked.Cluster || whole.Workload != asked.Workload || whole.Sizes != asked.Sizes)
	// Half of the plans omit some features, as in a swarm. The others have all features, but no more faults per second
	// than one of the merged scenarios.
	if whole.Swarm = seed.Stream("join swarm").Chance(0.5); !whole.Swarm {
		for i := range whole.Faults {
			whole.Faults[i].Every *= time.Duration(len(parts))
		}
	}
	return whole
}

// add merges into s whatever another scenario asks for in addition.
func (s *Scenario) add(o Scenario) {
	if o.Cluster.Nodes.Max > s.Cluster.Nodes.Max {
		s.Cluster.Nodes = o.Cluster.Nodes // membership changes need extra servers
	}
	w, n, d, c, h := &s.Workload, &s.Network, &s.Disk, &s.Clock, &s.Hardware
	w.Together, w.Ahead = max(w.Together, o.Workload.Together), max(w.Ahead, o.Workload.Ahead)
	w.Cancel, w.Long, w.Sessions = max(w.Cancel, o.Workload.Cancel), max(w.Long, o.Workload.Long), max(w.Sessions, o.Workload.Sessions)
	w.Types, w.Expiring, w.Blocking = max(w.Types, o.Workload.Types), max(w.Expiring, o.Workload.Expiring), max(w.Blocking, o.Workload.Blocking)
	w.Extended, w.Dumps = max(w.Extended, o.Workload.Extended), max(w.Dumps, o.Workload.Dumps)
	w.Scripts, w.Databases = max(w.Scripts, o.Workload.Scripts), max(w.Databases, o.Workload.Databases)
	w.Streams, w.Users = max(w.Streams, o.Workload.Streams), max(w.Users, o.Workload.Users)
	w.Spanning, w.Transfers = max(w.Spanning, o.Workload.Spanning), max(w.Transfers, o.Workload.Transfers)
	w.Queues, w.Ordered = max(w.Queues, o.Workload.Queues), max(w.Ordered, o.Workload.Ordered)
	w.Mirrors = max(w.Mirrors, o.Workload.Mirrors)
	n.Loss, n.Duplicate, n.Late = max(n.Loss, o.Network.Loss), max(n.Duplicate, o.Network.Duplicate), max(n.Late, o.Network.Late)
	n.Reorder, n.Tail = max(n.Reorder, o.Network.Reorder), max(n.Tail, o.Network.Tail)
	n.Lanes = max(n.Lanes, o.Network.Lanes)
	d.Open, d.Torn, d.Real = max(d.Open, o.Disk.Open), max(d.Torn, o.Disk.Torn), max(d.Real, o.Disk.Real)
	c.Drift, c.Offset, c.Beyond = max(c.Drift, o.Clock.Drift), max(c.Offset, o.Clock.Offset), max(c.Beyond, o.Clock.Beyond)
	h.Far, h.Cost, h.Slow = max(h.Far, o.Hardware.Far), max(h.Cost, o.Hardware.Cost), max(h.Slow, o.Hardware.Slow)
	s.Absent = max(s.Absent, o.Absent)
	asked := map[string]Range{}
	for l, r := range o.Sizes.each {
		asked[l.name] = *r
	}
	for l, r := range s.Sizes.each {
		*r = cmp.Or(*r, asked[l.name])
	}
	s.Faults = append(s.Faults, o.Faults...)
	// Disks are damaged only in plans without membership changes, so those changes are drawn first; see
	// [drawing.isUnrecoverable].
	moves := func(f Fault) bool { return f.Kind == ChangeMembers }
	stays := func(f Fault) bool { return !moves(f) }
	s.Faults = slices.Concat(slices.DeleteFunc(slices.Clone(s.Faults), stays), slices.DeleteFunc(s.Faults, moves))
}

// limitJoined adjusts a merged scenario so that its runs still get work done. With two servers, every fault stops both,
// and a client that pauses for seconds may never find a leader. Clients that submit thousands of writes at once suit
// only short runs. Long values produce snapshots of megabytes, so the piece size and the transfer rate grow with them,
// and a transfer takes minutes of simulated time instead of hours.
func (s *Scenario) limitJoined() {
	const replicas, pause, ahead, piece, paceFactor = 3, 100 * time.Millisecond, 10, 2000, 16
	c, z := &s.Cluster, &s.Sizes
	for _, r := range []*Range{&c.Nodes, &c.Replication} {
		*r = Range{max(r.Min, replicas), max(r.Max, replicas)}
	}
	s.Workload.Pause, s.Workload.Ahead = min(s.Workload.Pause, pause), min(s.Workload.Ahead, ahead)
	keys := s.Workload.Clients.Max * s.Workload.Ahead / 2 // Porcupine tries the orders of all overlapping calls on a key
	s.Workload.Keys = Range{max(s.Workload.Keys.Min, keys), max(s.Workload.Keys.Max, keys)}
	if s.Workload.Long == 0 {
		return
	}
	z.Pace = Range{paceFactor * z.Pace.Min, paceFactor * z.Pace.Max}
	if z.Piece != (Range{}) {
		z.Piece = Range{max(z.Piece.Min, piece), max(z.Piece.Max, 5*piece)}
	}
}
