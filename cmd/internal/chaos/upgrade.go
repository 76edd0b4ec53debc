package chaos

import (
	"time"

	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/plan"
)

// newBinary is the kind of [Fault] that restarts a node on the new binary during a run with [Config.From]. Plans do not
// have it: their upgrade turns a static cluster into an elastic cluster.
const newBinary plan.FaultKind = "new-binary"

// shutdownLimit is how long docs/operations.md allows a node for a graceful shutdown.
const shutdownLimit = 30 * time.Second

// scheduleUpgrade spreads a rolling upgrade over the first two thirds of the run. The last third is left for the
// new feature level.
func (r *run) scheduleUpgrade() {
	step := r.Plan.Duration * 2 / 3 / time.Duration(r.Plan.Cluster.Nodes)
	r.program = r.Program // for the nodes that join
	for i, n := range r.nodes {
		r.upgrades++
		r.after(time.Duration(i+1)*step, func() { r.upgrade(n) })
	}
}

// upgrade shuts a node down gracefully and starts it on the new binary. It first waits for a fault that holds the node.
func (r *run) upgrade(n *node) {
	if n.held {
		r.after(observeEvery, func() { r.upgrade(n) })
		return
	}
	if n.fate != inService || n.process == nil {
		n.program = r.Program
		r.countUpgrade()
		return
	}
	f := &Fault{Strike: plan.Strike{Kind: newBinary}, Node: n.id, Subject: n.String(), Outcome: Injected, From: r.now(), Until: r.now()}
	r.faults = append(r.faults, f)
	r.logf("inject %v", f)
	p, release := n.process, r.hold(n)
	p.terminate()
	var restart func()
	restart = func() {
		if n.process == p && r.now()-f.From < shutdownLimit {
			r.after(10*time.Millisecond, restart)
			return
		}
		if n.process == p {
			r.violate(check.Progress, "%v did not exit within %v of SIGTERM", n, shutdownLimit)
			r.kill(n)
		}
		f.Until = r.now()
		n.program = r.Program
		r.countUpgrade()
		release()
	}
	restart()
}

// countUpgrade notes that one node no longer waits for its upgrade. After the last upgrade, the feature level may rise,
// and the old binary then refuses the data. See docs/upgrading.md.
func (r *run) countUpgrade() {
	r.upgrades--
	for _, p := range r.rolledBack {
		p.mayFail = r.upgrades == 0
	}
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
		p.mayFail = r.upgrades == 0
		r.rolledBack = append(r.rolledBack, p)
	}
	return func() {
		r.kill(n)
		release()
	}
}
