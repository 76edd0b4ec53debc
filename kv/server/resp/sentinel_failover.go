package resp

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/server/status"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

const (
	// handoverTimeout is how long SENTINEL FAILOVER may take.
	handoverTimeout = 5 * time.Second

	failoverInProgress = "INPROG Failover already in progress"
	noGoodReplica      = "NOGOODSLAVE No suitable replica to promote"
)

// SENTINEL FAILOVER name
//
// The reply follows the switch of the master. The controller then moves the leader, as it does for [directory.Lead].
func failOver(r *request, _ string) { r.okUnless(r.conn.server.sentinel.handOver()) }

// handOver replaces a healthy master, or returns the error.
func (s *sentinel) handOver() (problem string) {
	if !s.handingOver.CompareAndSwap(false, true) {
		return failoverInProgress
	}
	defer s.handingOver.Store(false)
	ctx, cancel := context.WithTimeout(s.life, handoverTimeout)
	defer cancel()
	v := s.resolve()
	switch refusal := directory.Lead.CheckLevel(v.Level); {
	case !v.Elastic() || s.config.Directory == nil:
		return "ERR this cluster has no directory group, so its master cannot be moved"
	case refusal != nil:
		return "ERR " + refusal.Error()
	case v.CutOff || v.Master.ID == 0:
		return noGoodReplica
	case v.OutgoingMaster != 0, v.NeedsNewMaster() && len(v.Candidates()) > 0:
		return failoverInProgress
	}
	next, err := s.findHeir(ctx, v)
	if err != nil {
		s.config.Log.Warn("SENTINEL FAILOVER found no node that can take over", "error", err)
		return noGoodReplica
	}
	// Unlike Lead, this command names the old master, so a delayed copy cannot undo a later failover.
	m, err := s.config.Directory.Admin(ctx, directory.PlannedSwitch(v.Map, next))
	for err == nil && m.OutgoingMaster != 0 && m.SentinelMaster == next {
		sleep(ctx, watchInterval/4)
		m, err = s.config.Directory.Admin(ctx, directory.Command{})
	}
	if err != nil {
		return "UNKNOWN the directory group has not confirmed the failover, which may still happen: " + err.Error()
	}
	s.adopt(m)
	switch {
	case m.SentinelMaster == next:
		return ""
	case m.SentinelMaster == v.Master.ID && m.MasterEpoch == v.MasterEpoch: // the master has found that its successor does not serve
		return noGoodReplica
	}
	return failoverInProgress
}

// findHeir returns the most suitable node that 'understudy node lead' would accept.
func (s *sentinel) findHeir(ctx context.Context, v sentinelView) (ring.NodeID, error) {
	candidates := s.judge.PlannedSuccessors(ctx, v.View)
	if len(candidates) == 0 {
		return 0, errors.New("no other node with a standalone port is reachable")
	}
	reports := status.View{Map: v.Map, Answers: map[ring.NodeID]wire.NodeStatus{}}
	reachable := slices.DeleteFunc(status.MemberIDs(v.Map), func(id ring.NodeID) bool { return v.Silent[id] })
	status.Ask(ctx, reportingNodes{s.config.Store, s.config.Directory}, reachable, reports.Answers)
	var reasons []error
	for _, candidate := range candidates {
		if _, refusal := directory.Apply(v.Map, directory.Command{Kind: directory.Lead, Nodes: []ring.NodeID{candidate.ID}}); refusal != nil {
			reasons = append(reasons, refusal)
		} else if err := reports.CheckLeader(candidate.ID); err != nil {
			reasons = append(reasons, err)
		} else {
			return candidate.ID, nil
		}
	}
	return 0, errors.Join(reasons...)
}

// reportingNodes implements [status.Nodes].
type reportingNodes struct {
	Store
	Directory
}
