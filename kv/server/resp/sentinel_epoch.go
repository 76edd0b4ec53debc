package resp

import (
	"context"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/ring"
)

// A Sentinel names a master only once that node gives its connections the fencing token in the map. A client that arrived earlier
// could get an answer while the former master is not fenced. The master revokes its confirmation while it drains.

// epochTimeout is how long nodes have to report the master epoch.
const epochTimeout = time.Second

// hasConfirmed reports whether the master of an epoch was admitting clients when this node last heard of it.
func (s *sentinel) hasConfirmed(epoch uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.confirmedEpoch == epoch || !s.needsConfirmation(epoch)
}

func (s *sentinel) needsConfirmation(epoch uint64) bool { return epoch != 0 && s.config.Router != nil }

// confirmEpoch asks whether the master of a view admits clients now, and announces that master if it is new. A node that cannot
// reach the master relies on what it or another node has heard before.
func (s *sentinel) confirmEpoch(ctx context.Context, v sentinelView) bool {
	if !s.needsConfirmation(v.MasterEpoch) {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, epochTimeout)
	defer cancel()
	if _, unreachable := v.UnreachableAt[v.Master.ID]; !unreachable {
		status, err := s.judge.Status(ctx, v.Master.ID)
		if err == nil && v.Master.ID == v.Self && s.troubled.Load() {
			err = s.refreshMap(ctx)
		} else if err == nil && v.Master.ID == v.Self && !s.checkedOwnMap.Load() {
			_ = s.refreshMap(ctx) // without a directory group, the stored map has to do
			s.checkedOwnMap.Store(true)
		}
		return err == nil && s.noteConfirmation(v, status.MasterEpoch == v.MasterEpoch)
	}
	if v.OutgoingMaster != 0 {
		return false
	}
	return s.hasConfirmed(v.MasterEpoch) || s.noteConfirmation(v, s.othersConfirm(ctx, v))
}

// refreshMap reads the newest map. A master that was paused, cut off or restarted may be just about to learn of its successor. If it named
// itself, the client would arrive after the tenure, and stay without a token.
func (s *sentinel) refreshMap(ctx context.Context) error {
	m, err := s.config.Directory.Admin(ctx, directory.Command{})
	if err == nil {
		s.adopt(m)
	}
	return err
}

// othersConfirm reports whether a node that this node reaches has confirmed the master of a view.
func (s *sentinel) othersConfirm(ctx context.Context, v sentinelView) bool {
	return slices.ContainsFunc(v.Members, func(m ring.Member) bool {
		if _, unreachable := v.UnreachableAt[m.ID]; unreachable || m.ID == v.Self || ctx.Err() != nil {
			return false
		}
		status, _ := s.config.Directory.Status(ctx, actors.NodeID(m.ID)) // a silent node confirms nothing
		return status.MasterEpoch == v.MasterEpoch
	})
}

// noteConfirmation records whether the master of a view admits clients. It reports whether that master may be named.
func (s *sentinel) noteConfirmation(v sentinelView, admits bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if v.MasterEpoch != s.newest.MasterEpoch || v.Master.ID != s.master.ID { // it has been replaced meanwhile
		return false
	}
	s.confirmedEpoch = 0
	if admits {
		s.confirmedEpoch = v.MasterEpoch
		s.announceMaster()
	}
	return admits
}
