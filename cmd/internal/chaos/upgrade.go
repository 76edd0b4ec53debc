package chaos

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/sim/plan"
)

// newBinary is the kind of [Fault] that restarts a node on the new binary during a run with [Config.From]. Plans never
// contain it. It is unrelated to [plan.Upgrade], which turns a static cluster into an elastic cluster.
const newBinary plan.FaultKind = "new-binary"

// returnLimit is how long an upgrade waits for a restarted node, before it continues with the next node.
const returnLimit = 5 * time.Second

// startUpgrade begins a rolling upgrade of the first nodes.
func (r *run) startUpgrade() {
	r.program = r.Program // for the nodes that join
	r.unfinished++
	r.upgradeFrom(0)
}

// upgradeFrom upgrades node i and the following nodes, one at a time. It spreads them over the first two thirds of the
// run, which leaves the last third for the new feature level.
func (r *run) upgradeFrom(i int) {
	if i == r.Plan.Cluster.Nodes {
		r.unfinished--
		return
	}
	n := r.nodes[i]
	due := r.Plan.Duration * 2 / 3 * time.Duration(i+1) / time.Duration(r.Plan.Cluster.Nodes)
	r.when(func() bool { return r.now() >= due && !n.held }, forever, func() {
		r.upgrade(n, func() {
			returned := func() bool { return n.fate != inService || r.answers(n) }
			r.when(returned, returnLimit, func() { r.upgradeFrom(i + 1) })
		})
	})
}

// upgrade shuts a node down gracefully, starts it on the new binary, and then calls done.
func (r *run) upgrade(n *node, done func()) {
	p, release := n.process, r.hold(n)
	f := &Fault{Strike: plan.Strike{Kind: newBinary}, Node: n.id, Subject: n.String(), Outcome: Injected, From: r.now(), Until: r.now()}
	if p != nil {
		r.faults = append(r.faults, f)
		r.logf("inject %v", f)
		r.terminate(n)
	}
	r.when(func() bool { return p == nil || n.process != p }, forever, func() {
		f.Until = r.now()
		n.program = r.Program
		release()
		done()
	})
}

// levelMayHaveRisen reports whether every node has run the new binary. The old binary then refuses the data. See
// docs/operate/upgrading.md.
func (r *run) levelMayHaveRisen() bool {
	return !slices.ContainsFunc(r.members(), func(n *node) bool { return n.program == r.From })
}

// rollBack restarts an upgraded node on the old binary for a while.
func (r *run) rollBack(_ *Fault, n *node) func() {
	if n.held || n.process == nil || n.program == r.From {
		return nil
	}
	r.kill(n)
	n.program = r.From
	r.start(n)
	p, release := n.process, r.hold(n)
	n.program = r.Program
	if p != nil {
		p.rolledBack = true
	}
	return func() {
		r.kill(n)
		release()
	}
}
