package resp

import (
	"context"
	"time"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/ring"
)

// repair tries to replace the master of a view if it is down, and returns the resulting view.
func (s *sentinel) repair(v sentinelView) sentinelView {
	if v.NeedsNewMaster() {
		ctx, cancel := context.WithTimeout(s.life, switchTimeout)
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
	if !v.Elastic() || v.Level < directory.StandaloneLevel || s.config.Directory == nil { // each node has to choose for itself
		v.SentinelMaster = next.ID
		return s.adopt(v.Map)
	}
	m, err := s.config.Directory.Admin(ctx, directory.Command{Kind: directory.SwitchMaster, Nodes: []ring.NodeID{v.SentinelMaster, next.ID}})
	switch {
	case err == nil:
		return s.adopt(m)
	case v.Master.ID == 0:
		return next
	}
	return v.Master
}

// adopt takes the master from a map unless that is outdated, announces a change, and returns the master.
func (s *sentinel) adopt(m ring.Map) ring.Member {
	s.mu.Lock()
	defer s.mu.Unlock()
	next, _ := m.Member(m.SentinelMaster)
	if m.Epoch < s.epoch || next.Standalone == "" {
		return s.master
	}
	if old := s.master.Standalone; old != "" && old != next.Standalone {
		s.config.Log.Info("Sentinel clients are sent to another node", "from", old, "to", next.Standalone)
		s.announceSwitch(m, next)
	}
	if next.ID != s.master.ID {
		s.judge.NoteSwitch(next.ID)
		s.masterSince = time.Now()
	}
	s.epoch, s.members, s.master = m.Epoch, m.Members, next
	return next
}

// resign names another master if this node is the master. It is called before the node closes its ports.
func (s *sentinel) resign(ctx context.Context) {
	if master := s.adopt(s.config.Store.Map().Map); master.ID != 0 && master.ID == s.config.Self {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		s.replace(ctx, s.view())
	}
}
