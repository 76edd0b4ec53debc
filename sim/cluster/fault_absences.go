package cluster

import (
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
	"github.com/understudy-kv/understudy/sim/network"
	"github.com/understudy-kv/understudy/sim/plan"
)

// scheduleLasting schedules the absences of a plan that has a period of lasting faults.
func (r *run) scheduleLasting() {
	for _, period := range r.plan.LastingPeriods() {
		r.world.At(max(period.From-settleTime, 0), func() { r.separateRoles(period) })
		r.world.At(period.From, func() {
			if !r.monitor.healed {
				r.keepAway(period)
				r.watchService()
			}
		})
		r.world.At(period.To, func() {
			r.endService()
			r.returnAbsent()
		})
	}
}

func (r *run) resolveAbsence(a plan.Absence) plan.Absence {
	if a.Role == plan.Companion {
		a.Node = r.companionFor(a)
		return a
	}
	return a.Resolve(r.groupMap(), func(p int) ring.NodeID { return ring.NodeID(r.leaderOf(p)) })
}

// companionFor returns the server for one more fault of the current episode, or zero. If the groups need all healthy
// servers, a fault of the links may join a fault of the disk on one server, or the reverse.
func (r *run) companionFor(a plan.Absence) int {
	current := r.currentAbsences()
	if len(current) == 0 {
		return 0
	}
	first, _ := r.groupMap().Member(ring.NodeID(current[0].Node))
	spare := slices.DeleteFunc(r.core(), func(n actors.NodeID) bool { return !r.canDoWithout(n) })
	near := slices.DeleteFunc(slices.Clone(spare), func(n actors.NodeID) bool {
		member, _ := r.groupMap().Member(ring.NodeID(n))
		return member.Zone != first.Zone
	})
	stops := func(a plan.Absence) bool { return a.Kind == plan.Down || a.Kind == plan.Paused }
	conflicts := func(other plan.Absence) bool {
		return other.Node == int(first.ID) && (stops(a) || stops(other) || a.Kind.OfDisk() == other.Kind.OfDisk())
	}
	switch {
	case len(near) > 0:
		return int(near[a.Pick%uint64(len(near))])
	case len(spare) > 0:
		return int(spare[a.Pick%uint64(len(spare))])
	case slices.ContainsFunc(current, conflicts):
		return 0
	}
	return int(first.ID)
}

// separateRoles moves the leadership of the directory group off a server that is about to keep only one neighbor, so that
// the controller can be that neighbor. In a new cluster, one server usually has all roles.
func (r *run) separateRoles(period plan.Period) {
	for _, a := range r.plan.Absent {
		if r.plan.PeriodOf(a) != period || a.Links != plan.AllButOneLink || !r.elastic() || r.monitor.healed {
			continue
		}
		if n := actors.NodeID(r.leaderOf(ring.Directory)); n != 0 && int(n) == r.resolveAbsence(a).Node {
			r.transfer(&plan.Strike{Target: plan.Target{Controller: true}}, n)
		}
	}
}

// keepAwayAfterHealing begins the absences of a plan that has no period of lasting faults.
func (r *run) keepAwayAfterHealing() {
	if r.plan.Lasting.Enabled() {
		return
	}
	r.keepAway(plan.Period{})
	if !r.isThrottled() { // a throttled plan starts this later, in checkServiceWithoutAbsent
		r.watchService()
	}
}

// keepAway begins the absences of a period, provided that every group can still commit without their servers.
func (r *run) keepAway(period plan.Period) {
	if len(r.plan.Absent) == 0 || r.excuses(exempt.AbsenceNeedsMajority, r.mayNeedAll()) {
		return
	}
	for i := range r.plan.Absent {
		a := &r.plan.Absent[i]
		if r.plan.PeriodOf(*a) != period {
			continue
		}
		*a = r.resolveAbsence(*a)
		if n := actors.NodeID(a.Node); r.canDoWithout(n) {
			a.From, a.To = r.world.Now(), 0
			r.absent[n] = append(r.absent[n], r.separate(*a))
			r.world.Note(fmt.Sprintf("node %d stays away: %s", a.Node, a.How()))
		} else {
			r.exemptions.Note(exempt.AbsenceNeedsMajority)
		}
	}
}

// settleTime is how long before the absences the last change of members must have been requested, because the change
// may need the absent servers.
const settleTime = 3 * time.Second

// mayNeedAll reports whether all servers may be needed, whatever the groups' current members are. A server may be asked
// to become a member, or to record a disk ID.
func (r *run) mayNeedAll() bool {
	now := min(r.world.Now(), r.plan.Duration)
	changed := func(s plan.Strike) bool { return s.Kind == plan.ChangeMembers && s.At > now-settleTime && s.At <= now }
	moving := r.elastic() && (!r.newestMap().Bootstrapped() || len(r.newestMap().Moves) > 0)
	return slices.ContainsFunc(r.plan.Strikes, changed) || moving || r.joining() || len(r.disksHit.identity)+len(r.disksHit.wiped) > 0
}

// canDoWithout reports whether n is a server, and every group can still commit if n is absent too.
func (r *run) canDoWithout(n actors.NodeID) bool {
	healthy := slices.DeleteFunc(r.core(), func(o actors.NodeID) bool { return o == n || r.isStarved(o) })
	isHealthy := func(o check.Node) bool { return slices.Contains(healthy, actors.NodeID(o)) }
	for p := range r.groups() {
		if g := groupAt(p); r.monitor.protocol.AdminPending(g) || !r.monitor.consensus.CanCommit(g, isHealthy) {
			return false
		}
	}
	return slices.Contains(r.servers, n)
}

// isStarved reports whether a server lacks committed entries, and its partitions need more than its whole volume. It
// cannot catch up then, so it is not part of a healthy core.
func (r *run) isStarved(n actors.NodeID) bool {
	if !r.mayBeFull(n) || r.neededBytes(n) <= r.volumeOf(n) {
		return false
	}
	for p := range r.groupMap().Owners {
		g, consensus := groupAt(p), r.monitor.consensus
		if consensus.Configuration(g).Has(check.Node(n)) && int(consensus.Replica(g, check.Node(n)).Last) < consensus.Committed(g) {
			return true
		}
	}
	return false
}

// checkStarvedReport checks that a starved server reports its full disk, because operators could otherwise take it for
// part of a healthy majority.
func (r *run) checkStarvedReport() {
	for _, n := range r.servers {
		if !r.world.Up(n) || r.absent[n] != nil || !r.isStarved(n) {
			continue
		}
		state := wire.DiskOK
		r.world.Observe(sim.KindsOf(sim.Sent), func(e *sim.Event) {
			if status, is := e.Message.(wire.NodeStatus); is && e.Node == n {
				state = status.Disk.State
			}
		})
		reported := r.eventually(healLimit, func() bool {
			r.world.Send(actors.Ref{Node: n, Name: wire.Name}, wire.StatusRequest{})
			return state >= wire.DiskFull || !r.isStarved(n)
		})
		if !reported {
			r.failf(check.DiskLimited, "node %v cannot catch up with data that exceeds its volume, but reports its disk as %v", n, state)
		}
	}
}

// currentAbsences returns the absences that are in force.
func (r *run) currentAbsences() []plan.Absence {
	return slices.DeleteFunc(slices.Clone(r.plan.Absent), func(a plan.Absence) bool { return a.From == 0 || a.To != 0 })
}

// core returns the servers that are not absent.
func (r *run) core() []actors.NodeID {
	return slices.DeleteFunc(slices.Clone(r.servers), func(n actors.NodeID) bool { return r.absent[n] != nil })
}

// reachableServers returns the servers that respond to a client in some way. A client can leave any other server only
// by its own timeout.
func (r *run) reachableServers() []actors.NodeID {
	return slices.DeleteFunc(slices.Clone(r.servers), func(n actors.NodeID) bool {
		isSilent := func(a plan.Absence) bool { return a.Node == int(n) && a.Kind == plan.Silent }
		return !r.world.Up(n) || r.world.Paused(n) || slices.ContainsFunc(r.currentAbsences(), isSilent)
	})
}

// separate injects the fault of an absence, and returns the function that lifts it.
func (r *run) separate(a plan.Absence) (back func()) {
	n := actors.NodeID(a.Node)
	severity := r.plan.Seed.Stream("severity of "+string(a.Kind), uint64(n), uint64(a.After))
	links := absentLinks{absence: a, now: r.world.Now}
	switch a.Kind {
	case plan.Down:
		r.world.Crash(n)
		return func() { r.boot(n) }
	case plan.Paused:
		return r.pause(nil, n)
	case plan.SlowSyncs:
		return r.slowDown(n, slowFactor)
	case plan.FrozenDisk:
		return r.stickDisk(nil, n)
	case plan.CrawlingDisk:
		return r.crawlDisk(n, severity)
	case plan.FailingDisk:
		return r.keepDiskFailing(n, severity)
	case plan.FullDisk:
		if severity.Chance(0.4) {
			r.restartDuring(a, severity.Between(0, containLimit))
		}
		return r.keepDiskFull(n)
	case plan.Distant:
		links.delay, links.bandwidth = plan.DistantDelay, network.NewBandwidth(plan.DistantBandwidth, queueSeconds*plan.DistantBandwidth)
	case plan.Congested:
		links.delay = severity.Between(200*time.Millisecond, 2*time.Second)
		links.bandwidth = network.NewBandwidth(congestedBandwidth, queueSeconds*congestedBandwidth)
		r.world.Note(fmt.Sprintf("packets of node %v are delayed by %v", n, links.delay))
	case plan.Lossy:
		links.loss = float64(1+severity.IntN(9)) / 10
		r.world.Note(fmt.Sprintf("packets of node %v are lost with probability %v", n, links.loss))
	}
	r.monitor.protocol.FaultInjected()
	return liftAll(r.network.Add("absent, "+string(a.Kind), links), r.monitor.protocol.FaultLifted)
}

const (
	// queueSeconds is how long packets may wait for a slow link.
	queueSeconds = 4
	// congestedBandwidth is in bytes per second.
	congestedBandwidth = 32_000
)

// absentLinks is the network rule of an absence. It also covers servers and clients that start later.
type absentLinks struct {
	absence   plan.Absence
	bandwidth *network.Bandwidth // nil unless the links are slow
	delay     time.Duration
	loss      float64
	now       func() time.Duration
}

// Judge implements [network.Rule].
func (l absentLinks) Judge(p network.Packet, s network.Stream) network.Decision {
	if p.From.IsClient() || p.To.IsClient() {
		n := actors.NodeID(l.absence.Node)
		return network.Decision{Lost: l.absence.Kind == plan.Silent && (p.From == n || p.To == n)}
	}
	switch {
	case !l.absence.Affects(int(p.From), int(p.To)):
		return network.Decision{}
	case l.absence.Kind == plan.Flapping:
		return network.Decision{Lost: (l.now()-l.absence.From)%(l.absence.Cut+l.absence.Gap) < l.absence.Cut}
	case l.absence.Kind == plan.Lossy:
		return network.Decision{Lost: s.Chance(l.loss)}
	case l.bandwidth == nil:
		return network.Decision{Lost: true}
	}
	d := l.bandwidth.Judge(p, s)
	d.Wait += l.delay
	return d
}

// String describes the rule in reports.
func (l absentLinks) String() string {
	return fmt.Sprintf("node %d is %s", l.absence.Node, l.absence.How())
}

// returnAbsent brings back the servers that were absent.
func (r *run) returnAbsent() {
	for i := range r.plan.Absent {
		a := &r.plan.Absent[i]
		n := actors.NodeID(a.Node)
		if a.From == 0 || a.To != 0 {
			continue
		}
		for _, back := range r.absent[n] {
			back()
		}
		delete(r.absent, n)
		a.To = r.world.Now()
		r.returned++
		r.world.Note(fmt.Sprintf("node %d is back", a.Node))
	}
	r.repeatHostRequests()
}
