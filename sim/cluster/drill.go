package cluster

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
	"github.com/understudy-kv/understudy/sim/plan"
)

// A drill is a fixed sequence of calls and faults on one partition of a healed cluster, with exact expectations. Drills
// check the rules about time and order that cannot be checked exactly under random faults. Most drills run if the
// workload uses their feature. The others run only if [plan.Plan.Drill] names them.
type drill struct {
	run       *run
	name      string
	tag       string // the hash tag of its keys
	partition int
	ended     bool // a violation or a failed call has ended the drill
	cleanup   []func()
}

// A step is a named drill.
type step struct {
	name string
	play func(*drill)
}

const (
	// promptly is the time limit for something that must happen at once. It is longer than a few writes take in a
	// cluster that runs drills, and shorter than the cluster's timeouts.
	promptly = 350 * time.Millisecond
	// slowSync is longer than all but the rare long syncs of a cluster that runs drills.
	slowSync = 50 * time.Millisecond
)

// runsDrills reports whether the drills of expiry and blocking commands can run.
func (r *run) runsDrills() bool {
	return !r.excuses(exempt.DrillNeedsFixedMap, r.elastic()) && !r.excuses(exempt.DrillNeedsExactTimes, !r.regular())
}

// runsClockDrills is [run.runsDrills] for the drills that also need exact wall clocks.
func (r *run) runsClockDrills() bool {
	return r.runsDrills() && !r.excuses(exempt.DrillNeedsExactTimes, r.clockError() != storeTick)
}

// lacks returns missing, which says that the cluster lacks something without which the drill is skipped.
func (d *drill) lacks(missing bool) bool {
	return d.run.excuses(exempt.DrillLacksPrecondition, missing)
}

// regular reports whether the healed cluster has two clients, and is fast and predictable enough for exact
// expectations.
func (r *run) regular() bool {
	const fast, drift = 2 * time.Millisecond, 20_000
	p, l := &r.plan, &r.plan.Limits
	drifts := func(n actors.NodeID) bool { d := r.world.Clock(n).Drift(); return max(d, -d) > drift }
	isFast := max(p.Network.Latency, p.Disk.Sync) <= fast && len(p.SlowLinks)+len(p.Machines) == 0
	hasUsualLimits := l.Mailbox+l.Session+l.Memory+l.Apply+l.Inflight+l.Flight+l.Uncommitted+l.Scale+l.Headroom+l.Load == 0
	serversAreSound := !slices.ContainsFunc(r.servers, drifts) && len(r.disksHit.wiped) == 0
	return p.Work.Clients > 1 && isFast && hasUsualLimits && serversAreSound
}

// play runs drills one after the other, on a network without latency outliers.
func (r *run) play(steps []step) {
	r.excuses(exempt.SteadyDrill, r.plan.Network.Tail > 0)
	r.endOutliers()
	for _, next := range steps {
		d := &drill{run: r, name: next.name, tag: "{" + strings.ReplaceAll(next.name, " ", "-") + "}"}
		d.partition = r.locate([]byte(d.tag))
		r.checkConvergence()
		if r.over() || len(r.violations) > 0 {
			return
		}
		d.write()
		next.play(d)
		for _, undo := range slices.Backward(d.cleanup) {
			undo()
		}
	}
}

func (d *drill) group() check.Group    { return groupAt(d.partition) }
func (d *drill) leader() actors.NodeID { return actors.NodeID(d.run.leaderOf(d.partition)) }

// followers returns the voters other than the leader.
func (d *drill) followers() (nodes []actors.NodeID) {
	voters := d.run.monitor.consensus.Configuration(d.group()).Voters
	for _, n := range voters {
		if actors.NodeID(n) != d.leader() && len(voters) > 1 {
			nodes = append(nodes, actors.NodeID(n))
		}
	}
	return nodes
}

func (d *drill) sleep(duration time.Duration) { d.run.world.RunUntil(d.run.over, max(duration, 0)) }

// require ends the drill and reports a violation, unless ok is true. It returns ok.
func (d *drill) require(ok bool, rule, format string, args ...any) bool {
	if !ok && !d.ended && !d.run.over() {
		d.ended = true
		d.run.failf(rule, "%v, %s: %s", d.group(), d.name, fmt.Sprintf(format, args...))
	}
	return ok
}

// expectWithin requires that something happens within a limit.
func (d *drill) expectWithin(limit time.Duration, happened func() bool, rule, missing string) {
	d.require(d.ended || happened() || (limit > 0 && d.run.waitFor(happened, limit)), rule, "%s within %v", missing, limit)
}

// op parses a Redis command into an operation. A word that begins with $ is a key of the drill.
func (d *drill) op(command string) store.Op {
	words := bytes.Fields([]byte(command))
	for i, word := range words {
		if name, isKey := bytes.CutPrefix(word, []byte("$")); isKey {
			words[i] = d.key(string(name))
		}
	}
	return store.DoOp(words)
}

func (d *drill) key(name string) []byte { return []byte(d.tag + name) }

// A request is a call of a drill.
type request struct {
	router.Call
	parked, done bool
}

// newRequest returns a call that is not submitted yet.
func (d *drill) newRequest(ops ...store.Op) *request {
	q := &request{}
	q.Call = router.Call{
		Ops: ops, Partition: d.partition, Timeout: healLimit,
		Parked: func() { q.parked = true }, Done: func(*router.Call) { q.done = true },
	}
	return q
}

func (d *drill) submit(by actors.Ref, requests ...*request) {
	var calls []*router.Call
	for _, q := range requests {
		calls = append(calls, &q.Call)
	}
	d.run.world.Send(by, router.Submit{Calls: calls})
}

// await waits for a request, and returns one result for each operation. If the request fails, the results are zero and
// the drill ends.
func (d *drill) await(q *request) []store.Result {
	d.run.waitFor(func() bool { return q.done }, 2*healLimit)
	if q.done && outcomeUnknown(&q.Call) && d.run.excuses(exempt.SessionAtClockJump, d.hasWrongMajority()) {
		d.ended = true
	}
	d.require(q.done && q.Err == nil, check.Progress, "%v failed: %v", &q.Call, q.Err)
	if len(q.Results) == 0 {
		return make([]store.Result, len(q.Ops))
	}
	return q.Results
}

// hasWrongMajority reports whether the partition lacks a majority whose wall clocks are within a minute of the true time.
func (d *drill) hasWrongMajority() bool {
	w, voters := d.run.world, d.run.monitor.consensus.Configuration(d.group()).Voters
	isWrong := func(n raft.ID) bool {
		return w.Clock(actors.NodeID(n)).Wall().Sub(w.Epoch().Add(w.Now())).Abs() >= time.Minute
	}
	return 2*len(slices.DeleteFunc(slices.Clone(voters), isWrong)) <= len(voters)
}

// do makes the first client run operations as one command.
func (d *drill) do(ops ...store.Op) []store.Result {
	q := d.newRequest(ops...)
	d.submit(d.run.clients[0], q)
	return d.await(q)
}

// write adds an entry to the log.
func (d *drill) write() { d.do(store.Op{Kind: store.Delete, Key: d.key("other")}) }

// holds reports whether the log of the partition says that a key is present.
func (d *drill) holds(name string) bool {
	return d.run.peek(d.partition, store.Op{Kind: store.Exists, Key: d.key(name)}).Number == 1
}

// changeLeader hands the partition to a follower, or crashes its leader if to is zero. It returns as soon as another
// node leads.
func (d *drill) changeLeader(to actors.NodeID) {
	old := d.leader()
	if to != 0 {
		d.run.transfer(&plan.Strike{Target: plan.LeaderOf(d.partition), To: int(to)}, old)
	} else {
		d.run.world.Crash(old)
		d.cleanup = append(d.cleanup, func() {
			d.run.boot(old)
			d.run.checkProgress() // the checks learn that a replica has loaded its snapshot only when it applies an entry
		})
	}
	d.run.waitFor(func() bool { return d.leader() != old }, healLimit)
}
