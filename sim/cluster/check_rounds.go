package cluster

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/plan"
)

// markCoordinatorBug is the mark for a command that panics at the coordinator. If the attempt's results are discarded,
// the mark is the only evidence.
const markCoordinatorBug = "coordinator/command-panicked"

// watchRounds adds the checks of work across partitions.
func (r *run) watchRounds() {
	r.monitor.rounds = check.NewRounds(r.monitor.contract, r.places.Partitions(), func(partition int) check.Store {
		return r.withFirstLevel(newMachine(r.plan), partition).(check.Store)
	})
	r.monitor.rounds.Moved = func(l ring.Layout) {
		r.history.Moved(l)
		r.pushes.layouts = append(r.pushes.layouts, committedLayout{l, r.world.Now()})
	}
	r.world.Observe(sim.KindsOf(sim.Marked), func(e *sim.Event) {
		if e.Text == markCoordinatorBug {
			r.monitor.fail(check.NoPanic, check.Node(e.Node), "a command or script panicked in the coordinator")
		}
	})
	if slices.ContainsFunc(r.plan.Strikes, func(s plan.Strike) bool { return s.Target.Phase != "" }) {
		r.world.Observe(sim.KindsOf(sim.Sent, sim.Shown), r.observePhases)
	}
}

// lockedPartition returns a partition whose log has left a key locked, or -1.
func (r *run) lockedPartition() int {
	for p := 0; p < len(r.groupMap().Owners); p++ {
		if r.monitor.rounds.Locked(p) {
			return p
		}
	}
	return -1
}

// checkLocksReleased waits until a healed cluster has no lock.
func (r *run) checkLocksReleased() {
	if !r.waitHealed(func() bool { return r.lockedPartition() < 0 }, healLimit) {
		r.failf(check.LocksReleased, "partition %d still has locks %v after healing", r.lockedPartition(), healLimit)
	}
}

// phaseWait is how long a strike waits for its phase. After that it is injected anyway.
const phaseWait = 3 * time.Second

// injectInPhase injects a strike when the coordinator next reaches the phase that the strike targets.
func (r *run) injectInPhase(s *plan.Strike) {
	r.aimed = append(r.aimed, s)
	r.world.After(min(phaseWait, r.plan.Duration-s.At-time.Millisecond), func() {
		r.injectAimed(func(other *plan.Strike) bool { return other == s })
	})
}

// injectAimed injects the first waiting strike that is due.
func (r *run) injectAimed(due func(*plan.Strike) bool) {
	i := slices.IndexFunc(r.aimed, due)
	if i < 0 {
		return
	}
	s := r.aimed[i]
	r.aimed = slices.Delete(r.aimed, i, i+1)
	r.world.After(0, func() {
		if !r.monitor.healed {
			r.inject(s)
		}
	})
}

func (r *run) observePhases(e *sim.Event) {
	if len(r.aimed) == 0 {
		return
	}
	var phase plan.Phase
	switch m := e.Message.(type) {
	case message.Request:
		if e.From.Name == wire.CoordinatorName && !m.Read {
			phase, _ = phasesOf(m.Body)
		}
	case Applied:
		if check.Group(m.Group) != check.DirectoryGroup && int(m.Entry.Index) > r.monitor.consensus.Committed(check.Group(m.Group)) {
			_, phase = phasesOf(m.Entry.Data)
		}
	}
	r.injectAimed(func(s *plan.Strike) bool { return s.Target.Phase == phase })
}

// phasesOf returns the phases that begin when a command is sent and when it is committed, if there are any.
func phasesOf(command []byte) (sent, committed plan.Phase) {
	switch c, err := store.DecodeCommand(command); {
	case err != nil || len(c.Ops) == 0:
	case c.Ops[0].Kind == store.OpenEpoch:
		return plan.Opening, ""
	case c.Ops[0].Kind == store.Decide:
		return plan.Deciding, plan.Decided
	case c.Ops[0].Kind == store.Step && len(c.Ops) > 1:
		return plan.Locking, plan.Locked
	case c.Ops[0].Kind == store.Step:
		return plan.Releasing, ""
	}
	return "", ""
}
