package cluster

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/controller"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
)

const (
	// settleLimit is how long the controller of a healed cluster may take for its work. That is in addition to the
	// grace period, in which a lost node is declared dead or the downtime of other nodes runs out.
	settleLimit = time.Minute
	// settlePoll is how often the harness checks whether the controller is done.
	settlePoll = 100 * time.Millisecond
	// maxIdleRounds is how often a controller without work may ask for a status in idleTime.
	maxIdleRounds = 2
)

// ifElastic wraps a recovery step so that it runs only in elastic clusters.
func ifElastic(step func(*run)) func(*run) {
	return func(r *run) {
		if r.elastic() {
			step(r)
		}
	}
}

// checkSettled waits until the controller has nothing left to do.
func (r *run) checkSettled() {
	for _, n := range slices.Clone(r.fleet.lost) {
		r.retire(n) // a server whose disk was wiped has retried for long enough
	}
	limit := settleLimit + r.plan.Elastic.Grace + r.extraTime()
	var rule string
	var err error
	attempt := func() bool {
		for end := r.world.Now() + limit; !r.over(); r.world.RunUntil(r.over, settlePoll) {
			r.addMissingServer()
			r.removeDeadForLevel()
			r.liftLimitsIfAsked()
			r.deleteFillForMoves()
			if rule, err = r.findWork(); err == nil || r.world.Now() >= end {
				return err == nil
			}
		}
		return true
	}
	if !r.whileCopying(attempt) {
		r.failf(rule, "%v, %v after healing", err, limit)
	} else if !r.over() {
		r.excuses(exempt.DeadMemberHoldsLevel, !r.allPartitionsHave(r.newestLevel()))
		r.monitor.directory.Settled()
	}
}

// addMissingServer acts as the operator, and adds a server if too few are left to replace the lost servers. It also
// adds a server if the loss would grow the remaining servers' data by more than half, because the controller leaves
// that case to the operator.
func (r *run) addMissingServer() {
	m, left := r.newestMap(), 0
	for _, n := range r.servers {
		if member, is := m.Member(ring.NodeID(n)); is && (member.State == ring.Active || member.State == ring.Joining) {
			left++
		}
	}
	held, dead := m.Held(), 0
	for _, n := range r.fleet.lost {
		if member, is := m.Member(ring.NodeID(n)); is && member.State == ring.Active && m.Dead(member) && held[member.ID] > 0 {
			dead++
		}
	}
	if len(r.fleet.lost) > 0 && r.fleet.unanswered == 0 && left < max(m.Replicas, safeFactor, 2*dead) {
		r.joinAs(ring.Member{Address: r.newAddress()}, 0) // see [exempt.OperatorAddsNode]
	}
}

// lacksLevel reports whether a partition has not been raised to the newest level. A dead member excuses that,
// unless the plan, a change of the partition count or a prefix rule needs the level.
func (r *run) lacksLevel() bool {
	m := r.newestMap()
	isRequired := r.plan.NeedsTypes() || m.Resizing() || m.Rules.Len() > 0 || !slices.ContainsFunc(m.Members, m.Dead)
	return isRequired && !r.allPartitionsHave(r.newestLevel())
}

// allPartitionsHave reports whether every partition has been raised to a feature level.
func (r *run) allPartitionsHave(level uint64) bool {
	for p := range r.partitions() {
		if store := r.monitor.newest[groupAt(p)]; store == nil || store.Summary().Level < level {
			return false
		}
	}
	return true
}

// removeDeadForLevel makes the operator remove a member that is gone, if that blocks the feature level.
func (r *run) removeDeadForLevel() {
	m := r.newestMap()
	for _, member := range m.Members {
		n := actors.NodeID(member.ID)
		removable := m.Dead(member) && member.State != ring.Removing && !slices.Contains(r.servers, n)
		if r.lacksLevel() && r.fleet.unanswered == 0 && removable {
			r.exemptions.Note(exempt.DeadMemberHoldsLevel)
			r.remove(nil, n)
		}
	}
}

// findWork returns what is still to be done in a healed cluster, and the check that requires it.
func (r *run) findWork() (rule string, err error) {
	m := r.newestMap()
	held := m.Held()
	switch {
	case !m.Bootstrapped():
		return check.Progress, errors.New("the directory group has not started")
	case r.fleet.unanswered > 0 || r.world.InFlight(Operator) > 0:
		return check.Progress, fmt.Errorf("the directory group has not answered %d of its commands", r.fleet.unanswered)
	}
	for _, member := range m.Members {
		switch runs := slices.Contains(r.servers, actors.NodeID(member.ID)); {
		case !runs && (held[member.ID] > 0 || !m.Dead(member)):
			return check.DeadReplaced, fmt.Errorf("node %d is lost but still holds %d replicas after a downtime of %v", member.ID, held[member.ID], member.Downtime)
		case runs && (member.Down || member.Downtime > 0):
			return check.MovesEnd, fmt.Errorf("node %d is running, but is still marked down or has downtime", member.ID)
		case runs && member.State == ring.Joining, member.State == ring.Removing, member.State == ring.Draining && held[member.ID] > 0:
			return check.MovesEnd, fmt.Errorf("node %d is still %v", member.ID, member.State)
		}
	}
	if err := r.findUnfinishedResize(); err != nil {
		return check.ResizesEnd, err
	}
	goal, err := directory.Goal(m)
	if err != nil {
		return check.MovesEnd, err
	}
	for p := range m.Groups() {
		if err := r.monitor.directory.Reached(p, goal.OwnersOf(p)); err != nil {
			return check.MovesEnd, err
		}
	}
	for _, n := range r.servers {
		if m.WasRemoved(ring.NodeID(n)) {
			return check.NothingLeft, fmt.Errorf("node %v is still running although it is no longer a member", n)
		}
		if epoch := r.monitor.directory.EpochOf(check.Node(n)); epoch != m.Epoch {
			return check.Convergence, fmt.Errorf("node %v has the cluster map of epoch %d, but the newest epoch is %d", n, epoch, m.Epoch)
		}
		if !slices.ContainsFunc(r.disks[n].Files(), func(file string) bool { return epochOfFile(file) == m.Epoch }) {
			return check.Convergence, fmt.Errorf("node %v has not stored the cluster map of epoch %d", n, m.Epoch)
		}
		if err := r.findOldUsers(n); err != nil {
			return check.UsersCurrent, err
		}
	}
	if err := r.findBrokenRule(); err != nil {
		return check.RulesFollowed, err
	}
	if err := r.findSlowDisk(m); err != nil {
		return check.LeadersPlaced, err
	}
	if rule, err := r.findMisplacedLeader(goal); err != nil {
		return rule, err
	}
	if r.lacksLevel() {
		return check.MovesEnd, fmt.Errorf("not all partitions have reached feature level %d", r.newestLevel())
	}
	return "", nil
}

// checkControllerIdle checks that a controller without work changes nothing, and rarely asks for a status. Two things
// give it work even after healing: a slow sync, which it has to measure again, and a packet that the network delays for
// so long that its sender becomes silent. It must then be idle afterwards.
func (r *run) checkControllerIdle() {
	const suspectLatency = 25 * time.Millisecond
	hasSuspect := false
	epoch, asked, first := r.newestMap().Epoch, 0, r.servers[0]
	r.world.Observe(sim.KindsOf(sim.Sent), func(e *sim.Event) {
		if _, asks := e.Message.(wire.StatusRequest); asks && e.To == (actors.Ref{Node: first, Name: wire.Name}) {
			asked++
		}
		if s, reports := e.Message.(wire.NodeStatus); reports && s.SyncLatency >= suspectLatency {
			hasSuspect = true
		}
		if l, reports := e.Message.(controller.Liveness); reports && l.Silent && r.plan.Network.Tail > 0 {
			hasSuspect = true
		}
	})
	r.world.RunUntil(r.over, idleTime)
	if asked > maxIdleRounds && r.excuses(exempt.SuspectAfterHealing, hasSuspect) {
		r.endOutliers()
		r.world.RunUntil(r.over, idleTime)
		asked = 0
		r.world.RunUntil(r.over, idleTime)
	}
	if made := r.newestMap().Epoch - epoch; made > 0 || asked > maxIdleRounds {
		r.failf(check.ControllerRests, "during %v of idle time, the controller was active (map changes: %d, status requests to node %v: %d)", idleTime, made, first, asked)
	}
}

// describeMap describes the newest map of an elastic cluster, and why its moves are waiting.
func (r *run) describeMap() (lines []string) {
	if !r.elastic() {
		return nil
	}
	m := r.newestMap()
	lines = append(lines, fmt.Sprintf("the cluster map of epoch %d has replication factor %d (target %d)", m.Epoch, m.Replicas, m.Settings.Replicas))
	for _, member := range m.Members {
		lines = append(lines, fmt.Sprintf("  node %d is %s", member.ID, Condition(m, member)))
	}
	for _, move := range m.Moves {
		lines = append(lines, fmt.Sprintf("  %s is moving from nodes %d to nodes %d since epoch %d", ring.GroupName(move.Partition), m.OwnersOf(move.Partition), move.To, move.Epoch))
	}
	if len(m.Balance.Exceptions) > 0 {
		lines = append(lines, fmt.Sprintf("  the exceptions to the ring are %+v", m.Balance.Exceptions))
	}
	if m.Resize.Partitions != 0 {
		lines = append(lines, fmt.Sprintf("  a partition count of %d was requested, with epoch %d; the logs have %v", m.Resize.Partitions, m.Resize.Epoch, r.layout()))
	}
	for _, w := range r.monitor.waits {
		lines = append(lines, "  the controller reports: "+w.Reason)
	}
	return lines
}

// Condition briefly describes a member's state in a map, such as "draining and down".
func Condition(m ring.Map, member ring.Member) string {
	switch {
	case m.Dead(member):
		return member.State.String() + " and dead"
	case member.Down:
		return member.State.String() + " and down"
	}
	return member.State.String()
}
