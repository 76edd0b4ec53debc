package chaos

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/plan"
)

// healLimit is how long a healed cluster may take for each step of its recovery.
const healLimit = time.Minute

// heal lifts all faults, and checks that the cluster recovers.
func (r *run) heal() {
	if r.ctx.Err() != nil {
		return
	}
	r.activity = func() string { return "healing the cluster" }
	r.healing = true
	for _, lift := range r.lifts {
		lift()
	}
	r.network.heal()
	r.until(func() bool { return r.unfinished == 0 }, forever)
	for _, n := range r.nodes {
		r.start(n)
	}
	r.result.Healed = r.now()
	r.logf("all faults are lifted")
	if r.require(check.Progress, r.findUnsettled) && r.require(check.ResizesEnd, r.findUnfinishedResize) {
		r.checkProgressWithoutAbsent()
	}
}

// require waits until problem returns nil. If that takes longer than healLimit, it reports a violation and returns
// false.
func (r *run) require(rule string, problem func() error) bool {
	err := r.await(problem, healLimit)
	if err != nil && r.ctx.Err() == nil {
		r.violate(rule, "%v, after %v without faults", err, healLimit)
	}
	return err == nil
}

// findUnsettled returns an error unless every node in service is a working member, and every group has a leader.
func (r *run) findUnsettled() error {
	v := r.view
	if !v.Bootstrapped() {
		return errors.New("the directory group has not started")
	}
	for _, n := range r.nodes {
		switch {
		case n.fate == departed && !v.WasRemoved(n.id):
			return fmt.Errorf("%v has exited, but is still a member: %s", n, n.exitReason)
		case n.fate != inService:
		case n.id == 0:
			return errors.New("a new node has not joined")
		case v.WasRemoved(n.id):
			return fmt.Errorf("%v was removed, but is still running", n)
		case !r.answers(n):
			return fmt.Errorf("%v does not answer", n)
		}
	}
	for p := range v.Groups() {
		if v.Unavailable(p) {
			return fmt.Errorf("%s has no leader or no majority", ring.GroupName(p))
		}
	}
	if moves := v.ActiveMoves(); len(moves) > 0 {
		return fmt.Errorf("a move has not ended: %v", moves[0])
	}
	return nil
}

// findUnfinishedResize returns an error while the partition count changes.
func (r *run) findUnfinishedResize() error {
	if m := r.view.Map; m.Resizing() {
		return fmt.Errorf("the change to a partition count of %d has not ended", m.Resize.Partitions)
	}
	return nil
}

// checkProgressWithoutAbsent checks that every partition accepts a write. The plan's absences are injected during this
// check, unless they were already injected as lasting faults.
func (r *run) checkProgressWithoutAbsent() {
	if !r.Plan.Lasting.Enabled() && len(r.Plan.Absent) > 0 {
		back := r.keepAway(plan.Period{})
		defer func() {
			back()
			r.result.Healed = r.now()
		}()
	}
	for p := range r.view.Partitions() {
		if !r.require(check.Progress, r.probe(p)) {
			return
		}
	}
}

// probe writes to a partition in the background. The returned function returns an error until a write has succeeded.
// The write is a deletion, which even a full node accepts.
func (r *run) probe(partition int) (problem func() error) {
	key := keyIn(r.view.Map, partition)
	unwritten := fmt.Errorf("partition %d accepts no write", partition)
	r.background.Go(func() {
		for ; r.ctx.Err() == nil; sleep(r.ctx, observeEvery) {
			if _, err := r.operator.Do(r.ctx, store.Op{Kind: store.Delete, Key: key}); err == nil {
				r.post(func() { unwritten = nil })
				return
			}
		}
	})
	return func() error { return unwritten }
}

// keyIn returns an unused key that belongs to a partition. It ignores a change of the partition count that is under
// way, during which a partition may own no such key. Partition numbers beyond the current count wrap around.
func keyIn(m ring.Map, partition int) []byte {
	for i := 0; ; i++ {
		if key := fmt.Appendf(nil, "chaos-probe-%d", i); m.Partition(ring.Slot(key)) == partition%m.Partitions() {
			return key
		}
	}
}

// checkConvergence checks that all replicas of each group reach the same state once the clients have stopped.
func (r *run) checkConvergence() {
	stalled := func(v check.Violation) bool { return v.Check == check.Progress }
	if slices.ContainsFunc(r.result.Violations, stalled) {
		return
	}
	r.activity = func() string { return "comparing the replicas" }
	since := time.Now()
	r.require(check.Convergence, func() error {
		if r.view.asked.Before(since) {
			return errNoAnswer
		}
		return r.findUnconverged()
	})
}

// checkShutdown stops all nodes gracefully. They must exit even though no node remains to take over as leader.
func (r *run) checkShutdown() {
	if r.ctx.Err() != nil {
		return
	}
	r.activity = func() string { return "stopping the cluster" }
	for _, n := range r.nodes {
		if r.answers(n) {
			r.terminate(n)
		}
	}
	isStopping := func(n *node) bool { return n.process != nil && n.process.stopping }
	r.until(func() bool { return !slices.ContainsFunc(r.nodes, isStopping) }, forever)
}

func (r *run) findUnconverged() error {
	return cmp.Or(r.findUnsettled(), r.findOldLevel(), r.findDisagreement())
}

// findDisagreement returns an error unless the replicas of each group on the nodes in service are intact and equal.
func (r *run) findDisagreement() error {
	for p := range r.view.Groups() {
		var first message.Status
		for _, n := range r.members() {
			if !r.view.Owns(n.id, p) {
				continue
			}
			replica, runs := r.view.Answers[n.id].Replica(p)
			replica.Summary.Expired, replica.Summary.Evicted = 0, 0 // statistics of one process, which a restart resets
			replica.Summary.Redelivered, replica.Summary.Undeliverable = 0, 0
			switch {
			case !runs || replica.Raft.Damaged || replica.Stopped != "":
				return fmt.Errorf("the replica of %s on %v is missing, damaged or stopped (%q)", ring.GroupName(p), n, replica.Stopped)
			case first.Raft.ID == 0:
				first = replica
			case replica.Raft.Delivered != first.Raft.Delivered || replica.Summary != first.Summary:
				return fmt.Errorf("the replicas of %s on nodes %d and %d are at entries %d and %d, with the states %v and %v",
					ring.GroupName(p), first.Raft.ID, n.id, first.Raft.Delivered, replica.Raft.Delivered, first.Summary, replica.Summary)
			}
		}
	}
	return nil
}

// findOldLevel returns an error if an upgrade has not raised the feature level. A lost member holds the level back.
func (r *run) findOldLevel() error {
	v := r.view
	if r.From != "" && len(v.Answers) == len(v.Members) && v.Level < store.Level {
		return fmt.Errorf("all nodes are upgraded, but the feature level is %d instead of %d", v.Level, store.Level)
	}
	return nil
}
