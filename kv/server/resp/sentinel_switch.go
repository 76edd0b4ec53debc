package resp

import (
	"context"
	"time"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/ring"
)

// repair tries to replace the master of a view if it is down, and returns the resulting view.
func (s *sentinel) repair(v sentinelView, timeout time.Duration) sentinelView {
	if v.NeedsNewMaster() {
		ctx, cancel := context.WithTimeout(s.life, timeout)
		defer cancel()
		if next := s.replace(ctx, v); next.ID != v.Master.ID {
			v.SetMaster(next)
			v.masterSince = time.Now()
		}
		s.updateMembers(&v.Map)
	}
	return v
}

// replace switches to a successor if there is one, and returns the master.
func (s *sentinel) replace(ctx context.Context, v sentinelView) ring.Member {
	next, found := s.judge.Successor(v.View)
	if !found {
		return v.Master
	}
	master, err := s.switchTo(ctx, v.Map, v.ActingMaster(), next.ID)
	switch {
	case err == nil:
		return master
	case v.Master.ID == 0:
		return next
	}
	return v.Master
}

// switchTo replaces a master at once, unless another node has done so first. It returns the master.
func (s *sentinel) switchTo(ctx context.Context, m ring.Map, from, to ring.NodeID) (ring.Member, error) {
	if !m.Elastic() || m.Level < directory.StandaloneLevel || s.config.Directory == nil { // each node has to choose for itself
		m.SentinelMaster = to
		return s.adopt(m), nil
	}
	m, err := s.config.Directory.Admin(ctx, directory.Command{Kind: directory.SwitchMaster, Nodes: []ring.NodeID{from, to}})
	if err != nil {
		return ring.Member{}, err
	}
	return s.adopt(m), nil
}

// adopt takes the master from a map unless that is outdated, and returns the master.
func (s *sentinel) adopt(m ring.Map) ring.Member {
	s.mu.Lock()
	defer s.mu.Unlock()
	next, _ := m.Member(m.ActingMaster())
	if m.Epoch < s.newest.Epoch || next.Standalone == "" {
		return s.master
	}
	if next.ID != s.master.ID {
		s.judge.NoteSwitch(next.ID)
		s.masterSince = time.Now()
	}
	s.newest, s.master = m, next
	if s.confirmedEpoch == m.MasterEpoch || !s.needsConfirmation(m.MasterEpoch) || s.announced.member.ID == 0 {
		s.announceMaster()
	}
	return next
}

// chooseSuccessor returns the node that should take over from this stopping master, or the zero member if there is none.
func (s *sentinel) chooseSuccessor(ctx context.Context) ring.Member {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	if candidates := s.judge.PlannedSuccessors(ctx, s.view().View); len(candidates) > 0 {
		return candidates[0]
	}
	return ring.Member{}
}
