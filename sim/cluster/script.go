package cluster

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/plan"
)

// A script is a fixed sequence of calls and faults on one partition of a healed cluster, with exact expectations.
// Scripts check the rules about time and order that the random faults of a run would excuse. Most run if the workload
// uses their feature. The others run only if [plan.Plan.Drill] names them.
type script struct {
	*run
	name      string
	tag       string // the hash tag of its keys
	partition int
	term      raft.Term // the partition's term; a new term voids the script
	stalled   bool      // a sync was slow, which also voids the script
	ended     bool      // by a violation, or by a call that failed
	cleanup   []func()
}

// A step is a named script.
type step struct {
	name string
	play func(*script)
}

const (
	// promptly is longer than a few writes take in a cluster that runs scripts, and shorter than its timeouts.
	promptly = 350 * time.Millisecond
	// slowSync is how long a sync may take during a script.
	slowSync = 50 * time.Millisecond
)

// runsScripts reports whether the scripts of expiry and blocking commands can run.
func (r *run) runsScripts() bool { return !r.elastic() && r.regular() }

// regular reports whether the healed cluster has two clients, and is fast and regular enough for exact expectations.
func (r *run) regular() bool {
	const fast, drift = 2 * time.Millisecond, 20_000
	p, l := &r.plan, &r.plan.Limits
	drifts := func(n actors.NodeID) bool { d := r.world.Clock(n).Drift(); return max(d, -d) > drift }
	return p.Work.Clients > 1 && max(p.Network.Latency, p.Disk.Sync) <= fast && len(p.SlowLinks)+len(p.Machines) == 0 &&
		l.Mailbox+l.Session+l.Memory+l.Apply+l.Inflight+l.Flight+l.Uncommitted == 0 && !slices.ContainsFunc(r.servers, drifts) &&
		len(r.disksHit.wiped) == 0
}

// play runs scripts one after the other, on a network without outliers.
func (r *run) play(steps []step) {
	r.endOutliers()
	var s *script
	syncing := map[actors.NodeID][]time.Duration{}
	r.world.Observe(sim.KindsOf(sim.SyncAsked, sim.SyncDone, sim.Restarted), func(e *sim.Event) {
		switch asked := syncing[e.Node]; {
		case e.Kind == sim.Restarted:
			delete(syncing, e.Node)
		case e.Kind == sim.SyncAsked:
			syncing[e.Node] = append(asked, e.At)
		case len(asked) > 0:
			s.stalled, syncing[e.Node] = s.stalled || e.At-asked[0] > slowSync, asked[1:]
		}
	})
	for _, next := range steps {
		s = &script{run: r, name: next.name, tag: "{" + strings.ReplaceAll(next.name, " ", "-") + "}"}
		s.partition = r.places.Locate([]byte(s.tag))
		r.checkConvergence()
		if r.over() || len(r.violations) > 0 {
			return
		}
		s.write()
		s.term = r.monitor.consensus.NewestTerm(s.group())
		next.play(s)
		for _, undo := range slices.Backward(s.cleanup) {
			undo()
		}
	}
}

func (s *script) group() check.Group    { return groupAt(s.partition) }
func (s *script) leader() actors.NodeID { return actors.NodeID(s.leaderOf(s.partition)) }

// followers returns the voters other than the leader.
func (s *script) followers() (nodes []actors.NodeID) {
	voters := s.monitor.consensus.Configuration(s.group()).Voters
	for _, n := range voters {
		if actors.NodeID(n) != s.leader() && len(voters) > 1 {
			nodes = append(nodes, actors.NodeID(n))
		}
	}
	return nodes
}

func (s *script) sleep(d time.Duration) { s.world.RunUntil(s.over, max(d, 0)) }

// expect ends the script unless ok. That is a violation if nothing has voided the script.
func (s *script) expect(ok bool, rule, format string, args ...any) {
	if ok || s.ended {
		return
	}
	s.ended = true
	s.sleep(promptly) // a slow sync may be in progress
	if !s.stalled && !s.over() && s.monitor.consensus.NewestTerm(s.group()) == s.term {
		s.failf(rule, "%v, %s: %s", s.group(), s.name, fmt.Sprintf(format, args...))
	}
}

// op returns a Redis command. A word that begins with $ is a key of the script.
func (s *script) op(command string) kv.Op {
	words := bytes.Fields([]byte(command))
	for i, word := range words {
		if name, isKey := bytes.CutPrefix(word, []byte("$")); isKey {
			words[i] = s.key(string(name))
		}
	}
	return kv.DoOp(words)
}

func (s *script) key(name string) []byte { return []byte(s.tag + name) }

// A request is a call of a script.
type request struct {
	router.Call
	parked, done bool
}

// newRequest returns a call that is not submitted yet.
func (s *script) newRequest(ops ...kv.Op) *request {
	q := &request{}
	q.Call = router.Call{
		Ops: ops, Partition: s.partition, Timeout: healLimit,
		Parked: func() { q.parked = true }, Done: func(*router.Call) { q.done = true },
	}
	return q
}

func (s *script) submit(by actors.Ref, requests ...*request) {
	var calls []*router.Call
	for _, q := range requests {
		calls = append(calls, &q.Call)
	}
	s.world.Send(by, router.Submit{Calls: calls})
}

// await returns one result for each operation of a request. They are zero if it fails, which ends the script.
func (s *script) await(q *request) []kv.Result {
	s.waitFor(func() bool { return q.done }, 2*healLimit)
	s.expect(q.done && q.Err == nil, check.Progress, "%v failed: %v", &q.Call, q.Err)
	if len(q.Results) == 0 {
		return make([]kv.Result, len(q.Ops))
	}
	return q.Results
}

// do makes the first client run operations as one command.
func (s *script) do(ops ...kv.Op) []kv.Result {
	q := s.newRequest(ops...)
	s.submit(s.clients[0], q)
	return s.await(q)
}

// write adds an entry to the log.
func (s *script) write() { s.do(kv.Op{Kind: kv.Delete, Key: s.key("other")}) }

// holds reports whether the log of the partition says that a key is present.
func (s *script) holds(name string) bool {
	return s.peek(s.partition, kv.Op{Kind: kv.Exists, Key: s.key(name)}).Number == 1
}

// changeLeader hands the partition to a follower, or crashes its leader if to is zero. It returns as soon as another
// node leads.
func (s *script) changeLeader(to actors.NodeID) {
	old := s.leader()
	if to != 0 {
		s.transfer(&plan.Strike{Target: plan.LeaderOf(s.partition), To: int(to)}, old)
	} else {
		s.world.Crash(old)
		s.cleanup = append(s.cleanup, func() {
			s.boot(old)
			s.checkProgress() // the checks learn that a replica has loaded its snapshot when it applies an entry
		})
	}
	s.waitFor(func() bool { return s.leader() != old }, healLimit)
	s.term = s.monitor.consensus.NewestTerm(s.group())
}
