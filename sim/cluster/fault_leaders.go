package cluster

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/controller"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/plan"
)

// requestRole sends an operator's command about leadership. The operator stops retrying when the faults end, and
// accepts a refusal.
func (r *run) requestRole(kind directory.Kind, nodes ...ring.NodeID) {
	again := func() bool { return r.world.Now() < r.plan.Duration }
	r.command(directory.Command{Kind: kind, Nodes: nodes}, again, func(ring.Map, *directory.Refusal) {})
}

// lead asks the controller to make n the leader. It skips the command line's check that the node is caught up, so the
// controller gets harder requests.
func (r *run) lead(_ *plan.Strike, n actors.NodeID) func() {
	r.requestRole(directory.Lead, ring.NodeID(n))
	return func() {}
}

func (r *run) switchMaster(_ *plan.Strike, n actors.NodeID) func() {
	r.requestRole(directory.SwitchMaster, r.newestMap().ActingMaster(), ring.NodeID(n))
	return func() {}
}

func (r *run) avoid(s *plan.Strike, n actors.NodeID) func() {
	r.requestRole(directory.Avoid, ring.NodeID(n))
	return func() {
		if s.Reverts {
			r.requestRole(directory.Allow, ring.NodeID(n))
		}
	}
}

// A diskReport is what a server's last status said about the stalls of its disk.
type diskReport struct {
	at     time.Duration
	stalls int
}

// countDiskProbes starts counting the entries with which the controller measures the disks of a group. The controller
// may still suspect a disk after healing, because an idle node keeps reporting its last latency.
func (r *run) countDiskProbes(g raft.GroupID) *int {
	count, probe := new(int), store.RaiseCommand(store.FirstLevel)
	r.world.Observe(sim.KindsOf(sim.Sent), func(e *sim.Event) {
		q, isRequest := e.Message.(message.Request)
		if isRequest && e.From.Name == controller.Name && e.To.Name == message.PeerName(g) && bytes.Equal(q.Body, probe) {
			*count++
		}
	})
	return count
}

// findSlowDisk returns an error while a healed server is marked as slow, or may yet be marked for its earlier stalls.
func (r *run) findSlowDisk(m ring.Map) error {
	const suspectStalls = 2
	mayHaveStalled := r.plan.Has(plan.SlowDisks) || r.plan.Has(plan.Pauses)
	for _, n := range r.servers {
		member, _ := m.Member(ring.NodeID(n))
		switch report := r.monitor.diskReports[n]; {
		case member.SlowDisk:
			return fmt.Errorf("the disk of node %v is still marked as slow", n)
		case member.LeftBehind:
			return fmt.Errorf("node %v is still left behind", n)
		case report.stalls >= suspectStalls:
			return fmt.Errorf("node %v still reports a stall count of %d for its disk", n, report.stalls)
		case mayHaveStalled && report.at < r.plan.Duration:
			return fmt.Errorf("node %v has not reported on its disk since healing", n)
		}
	}
	return nil
}

// findMisplacedLeader returns an error if a role of a healed cluster is on the wrong node, and the check that requires
// it. It implements the rules independently of the controller.
func (r *run) findMisplacedLeader(m ring.Map) (rule string, err error) {
	unmarked := func(nodes []ring.NodeID) []ring.NodeID {
		return slices.DeleteFunc(slices.Clone(nodes), func(id ring.NodeID) bool {
			member, _ := m.Member(id)
			return member.Avoided || member.SlowDisk || member.Down || member.State != ring.Active
		})
	}
	for p := range m.Groups() {
		g, owners, leader := groupAt(p), m.OwnersOf(p), ring.NodeID(r.leaderOf(p))
		allowed := unmarked(owners)
		if len(allowed) == 0 {
			allowed = owners
		}
		rule, why := check.LeadersPlaced, "only nodes %d should"
		switch {
		case p == ring.Directory:
		case p > 0 || m.Partitions() > 1:
			rule, why, allowed = check.LeadersSpread, "the ring prefers node %d", allowed[:1]
		case slices.Contains(allowed, m.SentinelMaster):
			why, allowed = "the Sentinel master is node %d", []ring.NodeID{m.SentinelMaster}
		}
		switch {
		case len(owners) == 1:
		case !slices.Contains(allowed, leader):
			return rule, fmt.Errorf("node %d leads %s, but "+why, leader, ring.GroupName(p), allowed)
		case r.monitor.leaderLives[g] != r.world.Incarnation(actors.NodeID(leader)):
			return rule, fmt.Errorf("node %d has not led %s since its restart", leader, ring.GroupName(p))
		}
	}
	successors := m.Owners[0]
	if m.Partitions() > 1 {
		successors = nil
		for _, member := range m.Members {
			successors = append(successors, member.ID)
		}
	}
	if master, _ := m.Member(m.SentinelMaster); (master.Avoided || master.SlowDisk) && len(unmarked(successors)) > 0 {
		return check.LeadersPlaced, fmt.Errorf("node %d is still the Sentinel master, although it is avoided or slow", master.ID)
	}
	return "", nil
}
