package plan

import (
	"fmt"
	"slices"
	"time"
)

// An Absence is a lasting fault of one server. The servers without an absence are the healthy core of the cluster,
// which must serve all clients by itself. Absences last for the [Plan.Lasting] period. If the plan has no such period,
// they begin when all other faults are healed, and last until the core has shown that it can work.
type Absence struct {
	Node int         `yaml:"node,omitempty"`
	Kind AbsenceKind `yaml:"how"`
	// Peer, unless zero, limits a fault of the links between servers to the link with that server. Both ends still
	// reach all other servers.
	Peer int `yaml:"peer,omitempty"`
	// Cut and Gap are how long the links of a [Flapping] server fail each time, and how long they work in between.
	Cut time.Duration `yaml:"cut,omitempty"`
	Gap time.Duration `yaml:"gap,omitempty"`

	// Role, unless empty, makes the absence an episode of the lasting period: see [Episodes]. Node and Peer then only record
	// the result of [Absence.Resolve]. The next five fields need a role.
	Role      Role          `yaml:"role,omitempty"`
	Partition int           `yaml:"partition,omitempty"`
	Links     Links         `yaml:"links,omitempty"`
	Pick      uint64        `yaml:"pick,omitempty"`  // selects among servers that fit equally
	After     time.Duration `yaml:"after,omitempty"` // counted from the start of the lasting period
	For       time.Duration `yaml:"for,omitempty"`

	// From and To record when the server was absent, once the plan has run. Both are zero if the other servers could
	// not have worked without it.
	From time.Duration `yaml:"-"`
	To   time.Duration `yaml:"-"`

	secondPeer int // for [TwoLinks]
}

// An AbsenceKind is the way in which a server is absent.
type AbsenceKind string

// The kinds of absence. Packets still pass between the server and the clients, unless it is down or silent.
const (
	// Down: its process does not run.
	Down AbsenceKind = "down"
	// CutOff: no packet passes between it and other servers.
	CutOff AbsenceKind = "cut-off"
	// Deaf: it receives no packets from other servers. Its own packets still reach them, so it can disrupt them.
	Deaf AbsenceKind = "deaf"
	// Mute: its packets reach no other server. It still receives their packets.
	Mute AbsenceKind = "mute"
	// Distant: packets between it and other servers take [DistantDelay] longer, on links with [DistantBandwidth].
	Distant AbsenceKind = "distant"
	// Silent: no packet passes between it and any server or client, and no connection is refused.
	Silent AbsenceKind = "silent"
	// Paused: its process is suspended.
	Paused AbsenceKind = "paused"
	// SlowSyncs: its disk is slow, as with [SlowDisk].
	SlowSyncs AbsenceKind = "slow-disk"
	// FrozenDisk: its disk completes no operation, as with [StickDisk].
	FrozenDisk AbsenceKind = "frozen-disk"
	// Flapping: it is cut off and connected in turns.
	Flapping AbsenceKind = "flapping"

	// The seed determines the severity of the remaining kinds.

	// Lossy: 10 to 90% of the packets between it and other servers are lost.
	Lossy AbsenceKind = "lossy"
	// Congested: packets between it and other servers take 0.2 to 2 seconds longer, on links of 256 kbit/s.
	Congested AbsenceKind = "congested"
	// CrawlingDisk: its disk is 200 to 2,000 times slower.
	CrawlingDisk AbsenceKind = "crawling-disk"
	// FailingDisk: it cannot write files. Its journal may keep failing too, and its process is then restarted each time.
	FailingDisk AbsenceKind = "failing-disk"
	// FullDisk: another program keeps its volume full. Its process may be restarted once.
	FullDisk AbsenceKind = "full-disk"
)

var (
	// steadyKinds are the kinds that [Scenario.Absent] draws from.
	steadyKinds  = []AbsenceKind{Down, CutOff, Deaf, Mute, Distant, Silent, Paused, SlowSyncs, FrozenDisk}
	absenceKinds = append(slices.Clip(steadyKinds), Flapping, Lossy, Congested, CrawlingDisk, FailingDisk, FullDisk)
	linkKinds    = []AbsenceKind{CutOff, Deaf, Mute, Distant, Flapping, Lossy, Congested}
)

// minFlapTime is the lower limit for [Absence.Cut] and [Absence.Gap].
const minFlapTime = 10 * time.Millisecond

// The properties of each direction of a link to a [Distant] server.
const (
	DistantDelay     = 150 * time.Millisecond
	DistantBandwidth = 1_000_000 // bytes per second
)

// ofLinks reports whether the fault affects only links between servers, so that it may have a Peer.
func (k AbsenceKind) ofLinks() bool { return slices.Contains(linkKinds, k) }

// OfDisk reports whether the fault affects a server's disk.
func (k AbsenceKind) OfDisk() bool {
	return slices.Contains([]AbsenceKind{SlowSyncs, FrozenDisk, CrawlingDisk, FailingDisk, FullDisk}, k)
}

// covers reports whether the absence includes the link between its server and another server.
func (a Absence) covers(other int) bool {
	if a.Links == AllButOneLink {
		return other != a.Peer
	}
	return a.Peer == 0 || other == a.Peer || other == a.secondPeer
}

// Affects reports whether the absence cuts or slows the packets from one server to another.
func (a Absence) Affects(from, to int) bool {
	outbound := from == a.Node && a.covers(to)
	inbound := to == a.Node && a.covers(from)
	switch a.Kind {
	case Deaf:
		return inbound
	case Mute:
		return outbound
	case CutOff, Distant, Silent, Flapping, Lossy, Congested:
		return inbound || outbound
	}
	return false
}

// How describes the fault, such as "deaf" or "deaf (only the link to node 2)".
func (a Absence) How() string {
	how := string(a.Kind)
	if a.Kind == Flapping {
		how += fmt.Sprintf(" %v/%v", a.Cut, a.Gap)
	}
	switch {
	case a.Peer == 0 && a.Links == "":
		return how
	case a.Peer == 0 || (a.Links == TwoLinks && a.secondPeer == 0):
		return fmt.Sprintf("%s (links: %s)", how, a.Links)
	case a.Links == AllButOneLink:
		return fmt.Sprintf("%s (except the link to node %d)", how, a.Peer)
	case a.Links == TwoLinks:
		return fmt.Sprintf("%s (only the links to nodes %d and %d)", how, a.Peer, a.secondPeer)
	}
	return fmt.Sprintf("%s (only the link to node %d)", how, a.Peer)
}

// who names the server, or its role.
func (a Absence) who() string {
	if a.Role != "" {
		return fmt.Sprintf("the %s node", a.Role)
	}
	return fmt.Sprint("node ", a.Node)
}

// A Period is a part of the time in which the clients work. The zero value stands for no period.
type Period struct {
	From time.Duration `yaml:"from"`
	To   time.Duration `yaml:"to"`
}

// Enabled reports whether there is a period.
func (p Period) Enabled() bool { return p != Period{} }

// overlaps reports whether a strike is in force at some time of the period. A strike that waits for a phase of the
// coordinator may be in force at any later time.
func (p Period) overlaps(s Strike) bool {
	return s.At <= p.To && (s.At+max(s.For, s.Grace) >= p.From || s.Target.Phase != "")
}

// drawAbsences draws absences for the given fraction of plans. They affect fewer than half of the servers. In a lasting
// period, they also affect fewer than half of the replicas of any partition.
func (d *drawing) drawAbsences(share float64, lasting Period) {
	s := d.seed.Stream("absent")
	if !s.Chance(share) {
		return
	}
	size, servers := d.plan.Cluster.Nodes, d.plan.Servers()
	if lasting.Enabled() {
		size, servers = d.plan.Cluster.Replication, d.plan.Cluster.Nodes
	}
	for range (size - 1) / 2 {
		a := Absence{Node: 1 + s.IntN(servers), Kind: steadyKinds[s.IntN(len(steadyKinds))]}
		if a.Kind.ofLinks() && s.Chance(0.5) {
			a.Peer = 1 + (a.Node+s.IntN(servers-1))%servers
		}
		if !slices.ContainsFunc(d.plan.Absent, func(other Absence) bool { return other.Node == a.Node }) {
			d.plan.Absent = append(d.plan.Absent, a)
		}
	}
	d.plan.Lasting = lasting
}

// clearLastingPeriod shortens the strikes that would extend into the lasting period, and removes the strikes that begin
// within it.
func (d *drawing) clearLastingPeriod() {
	const margin = time.Millisecond // so that the core is healthy when the period begins
	period := d.plan.Lasting
	if !period.Enabled() {
		return
	}
	for i := range d.plan.Strikes {
		s := &d.plan.Strikes[i]
		if left := period.From - margin - s.At; left > 0 {
			s.For, s.Grace = min(s.For, left), min(s.Grace, left/2)
		}
	}
	d.plan.Strikes = slices.DeleteFunc(d.plan.Strikes, period.overlaps)
}

// validate checks the lasting period of a run.
func (p Period) validate(duration time.Duration) error {
	switch {
	case !p.Enabled():
	case p.From <= 0 || p.From >= duration:
		return badField("lasting.from", "must be greater than 0 and less than the duration (%v), not %v", duration, p.From)
	case p.To <= p.From || p.To > duration:
		return badField("lasting.to", "must be later than lasting.from (%v) and at most the duration (%v), not %v", p.From, duration, p.To)
	}
	return nil
}

// validateLasting checks the lasting period of a scenario.
func (s Scenario) validateLasting() error {
	if s.Lasting.Enabled() && s.Absent == 0 && !s.Episodes.Enabled() {
		return badField("lasting", "has no effect without absent nodes; add a line such as absent: 1")
	}
	return s.Lasting.validate(s.Duration)
}

// validateLasting checks that only the absences are in force during the lasting period of a plan.
func (p Plan) validateLasting() error {
	if err := p.Lasting.validate(p.Duration); err != nil || !p.Lasting.Enabled() {
		return err
	}
	if i := slices.IndexFunc(p.Strikes, p.Lasting.overlaps); i >= 0 {
		return badField(fmt.Sprintf("faults[%d]", i), "may be in force during the lasting period; it must end before %v or begin after %v",
			p.Lasting.From, p.Lasting.To)
	}
	return nil
}

// validateAbsences checks the absences of a plan.
func (p Plan) validateAbsences() error {
	for i, a := range p.Absent {
		path := fmt.Sprintf("absent[%d]", i)
		var err error
		switch {
		case !slices.Contains(absenceKinds, a.Kind):
			err = badField(path+".how", "%q is not one of %v", a.Kind, absenceKinds)
		case a.Kind == Flapping && min(a.Cut, a.Gap) < minFlapTime:
			err = badField(path, "needs a cut and a gap of at least %v, such as cut: 2s, gap: 2s", minFlapTime)
		case a.Kind != Flapping && (a.Cut != 0 || a.Gap != 0):
			err = badField(path, "has a cut or a gap, which apply only to %s", Flapping)
		case (a.Role == "") != (p.Absent[0].Role == ""):
			err = badField(path+".role", "must be set in all absences or in none")
		case a.Role != "":
			err = p.validateEpisode(path, i)
		default:
			err = p.validateAbsentNode(path, i)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// validateAbsentNode checks the absence with index i, which names its server.
func (p Plan) validateAbsentNode(path string, i int) error {
	a := p.Absent[i]
	if err := p.server(path+".node", a.Node); err != nil {
		return err
	}
	switch {
	case a.Partition != 0 || a.Links != "" || a.Pick != 0 || a.After != 0 || a.For != 0:
		return badField(path+".role", "is missing; partition, links, pick, after and for need a role")
	case slices.ContainsFunc(p.Absent[:i], func(b Absence) bool { return b.Node == a.Node }):
		return badField(path+".node", "%d is already listed as absent", a.Node)
	case a.Peer == 0:
	case !a.Kind.ofLinks():
		return badField(path+".peer", "applies only to %v", linkKinds)
	case a.Peer == a.Node || p.server(path+".peer", a.Peer) != nil:
		return badField(path+".peer", "must be another node in the range 1..%d, not %d", p.Servers(), a.Peer)
	}
	return nil
}
