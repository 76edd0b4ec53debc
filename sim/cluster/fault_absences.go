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
	return a.Resolve(r.groupMap(), func(p int) ring.NodeID { return ring.NodeID(r.leaderOf(p)) })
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
	if r.mayNeedAll() {
		return
	}
	for i := range r.plan.Absent {
		a := &r.plan.Absent[i]
		if r.plan.PeriodOf(*a) != period {
			continue
		}
		*a = r.resolveAbsence(*a)
		if r.canDoWithout(actors.NodeID(a.Node)) {
			a.From, a.To = r.world.Now(), 0
			r.absent[actors.NodeID(a.Node)] = r.separate(*a)
			r.world.Note(fmt.Sprintf("node %d stays away: %s", a.Node, a.How()))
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
	switch a.Kind {
	case plan.Down:
		r.world.Crash(n)
		return func() { r.boot(n) }
	case plan.Paused:
		return r.pause(nil, n)
	case plan.SlowSyncs:
		r.monitor.inexact(check.Node(n))
		return r.disks[n].Slow(slowFactor)
	case plan.FrozenDisk:
		return r.stickDisk(nil, n)
	}
	r.monitor.protocol.FaultInjected()
	return r.network.Add("absent, "+string(a.Kind), absentLinks{a, network.NewBandwidth(plan.DistantBandwidth, distantQueue), r.world.Now})
}

// distantQueue is how many bytes may wait for a link of a distant server.
const distantQueue = 4 * plan.DistantBandwidth

// absentLinks is the network rule of an absence. It also covers servers and clients that start later.
type absentLinks struct {
	absence   plan.Absence
	bandwidth *network.Bandwidth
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
	case l.absence.Kind != plan.Distant:
		return network.Decision{Lost: true}
	}
	d := l.bandwidth.Judge(p, s)
	d.Wait += plan.DistantDelay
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
		back, absent := r.absent[n]
		if !absent || a.From == 0 || a.To != 0 {
			continue
		}
		back()
		delete(r.absent, n)
		a.To = r.world.Now()
		r.returned++
		r.world.Note(fmt.Sprintf("node %d is back", a.Node))
	}
	r.repeatHostRequests()
}
