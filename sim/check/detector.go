package check

import (
	"time"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// A Detector checks the controller's failure detection: which nodes it marks down, and for how long. It compares these
// decisions with the processes that actually ran and the heartbeats that arrived.
type Detector struct {
	directory *Directory
	protocol  *Protocol
	links     Links[linkState]       // by receiver and sender
	unfit     map[Node]time.Duration // when each node last reported that it is not serving
	baselines map[Node]baseline
}

// A link carries the heartbeats of one node to another.
type link struct{ from, to Node }

// A linkState records when the last heartbeat arrived, and since when heartbeats have arrived without a gap.
type linkState struct{ last, steady time.Duration }

// A baseline is a member's recorded downtime at the last moment when it had no reason to grow.
type baseline struct{ at, downtime time.Duration }

const (
	// memory is how long a past failure may influence a controller's decisions.
	memory = 4 * time.Second
	// maxRate bounds the speed of a clock. maxUnrecorded bounds the downtime that a controller has counted but not yet
	// recorded in the map.
	maxRate       = 1.5
	maxUnrecorded = 2 * time.Second
)

// unrecorded generalizes maxUnrecorded to any grace period. A controller records downtime in steps of a thirtieth of
// that period.
func unrecorded(grace time.Duration) time.Duration { return max(maxUnrecorded, grace/30+time.Second) }

// NewDetector returns a Detector that gets the maps from d, and the state of processes from p.
func NewDetector(d *Directory, p *Protocol) *Detector {
	return &Detector{directory: d, protocol: p, unfit: map[Node]time.Duration{}, baselines: map[Node]baseline{}}
}

// HeartbeatReceived is called when n gets a heartbeat of another node.
func (d *Detector) HeartbeatReceived(n, from Node) {
	l, now := d.links.At(n, from), d.protocol.now()
	if now-l.last > d.protocol.election/2 || (d.protocol.MayNotSend != nil && d.protocol.MayNotSend(n, from)) {
		l.steady = now
	}
	l.last = now
}

// Unfit records that n reported that it has not read its journal, or that its disk is stuck.
func (d *Detector) Unfit(n Node) { d.unfit[n] = d.protocol.now() }

// Tick must be called at least twice per election timeout.
func (d *Detector) Tick() {
	for _, member := range d.directory.newest.Members {
		if n := Node(member.ID); !d.suspect(n, d.wasSlow) && !member.LeftBehind {
			d.baselines[n] = baseline{d.protocol.now(), member.Downtime}
		}
	}
}

// StepsProposed is called when a controller proposes steps. Steps that are based on an outdated map are ignored.
func (d *Detector) StepsProposed(s directory.Steps) {
	m, now := d.directory.newest, d.protocol.now()
	if s.Epoch != m.Epoch {
		return
	}
	for _, next := range s.Members {
		n := Node(next.ID)
		old, _ := m.Member(next.ID)
		base := d.baselines[n]
		most := base.downtime + time.Duration(maxRate*float64(now-base.at)) + unrecorded(m.Settings.Grace)
		isUnfounded := next.Down && !old.Down && !d.suspect(n, func(Node) bool { return false })
		switch {
		case isUnfounded && !d.protocol.excuses(exempt.SlowNode, d.suspect(n, d.wasSlow)):
			d.directory.violate(WitnessesNeeded, n, "node %d was marked down although it has been serving for %v and at most one node could not reach it", n, memory)
		case next.Downtime > max(most, old.Downtime):
			d.directory.violate(GraceKept, n, "node %d has a downtime of %v, but it had only %v when it was last healthy, %v ago", n, next.Downtime, base.downtime, now-base.at)
		case next.Downtime < old.Downtime && d.gone(n):
			d.directory.violate(GraceKept, n, "the downtime of node %d fell from %v to %v while the node was not running", n, old.Downtime, next.Downtime)
		}
	}
}

// suspect reports whether a controller may have a reason to mark n down. It has one if n itself had a problem, or n's
// links to two other nodes had, or its link to the only node that can be a witness. A node for which isSlow is true has a problem.
func (d *Detector) suspect(n Node, isSlow func(Node) bool) bool {
	if !d.steady(n) || isSlow(n) || d.recent(d.unfit[n]) {
		return true
	}
	possible, witnesses := 0, 0
	for _, member := range d.directory.newest.Members {
		o := Node(member.ID)
		if o == n {
			continue
		}
		if member.State == ring.Active {
			possible++
		}
		if !d.gone(o) && !(d.steady(o) && !isSlow(o) && d.works(link{n, o}) && d.works(link{o, n})) {
			witnesses++
		}
	}
	return witnesses >= min(2, possible, len(d.directory.newest.DirectoryOwners))
}

// steady reports whether n has run for at least the duration memory.
func (d *Detector) steady(n Node) bool {
	since, started := d.protocol.since[n]
	return started && !d.recent(since) && !d.protocol.absent[n]
}

func (d *Detector) wasSlow(n Node) bool { return d.protocol.wasSlow(n, memory) }

// gone reports whether n has been down for at least the duration memory.
func (d *Detector) gone(n Node) bool { return d.protocol.absent[n] && !d.recent(d.protocol.since[n]) }

// works reports whether a link has delivered heartbeats without a gap for at least the duration memory.
func (d *Detector) works(l link) bool {
	s := d.links.At(l.to, l.from)
	return d.protocol.now()-s.last <= d.protocol.election/2 && !d.recent(s.steady)
}

func (d *Detector) recent(t time.Duration) bool { return d.protocol.now()-t < memory }
