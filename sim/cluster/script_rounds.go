package cluster

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/sim/check"
)

var roundScripts = []step{
	{"a hot key", (*script).writeBetweenRounds},
	{"a random member", (*script).popRandomMember},
	{"a key that expires under its lock", (*script).persistUnderLock},
	{"a crash before the decision", func(s *script) { s.crashCoordinator(false) }},
	{"a crash after the decision", func(s *script) { s.crashCoordinator(true) }},
	{"a partition without a majority", (*script).avoidLostPartition},
}

const (
	// maxRoundsWaited is how many rounds a command may wait for a lock when nothing fails.
	maxRoundsWaited = 2
	// failoverLimit is how long work across partitions may stay blocked after the partitions that it needs have leaders.
	failoverLimit = 2 * time.Second
)

// checkRoundScripts plays the scripts of work across partitions.
func (r *run) checkRoundScripts() {
	if r.plan.Work.Families() > 0 && r.monitor.rounds != nil && r.plan.Volume() == 0 && r.runsScripts() {
		r.play(r.roundScripts())
	}
}

// roundScripts returns the scripts for the plan. Only a workload of transfers, which is about rounds, pays for all.
func (r *run) roundScripts() []step {
	if r.plan.Work.Transfers == 0 {
		return roundScripts
	}
	return slices.Concat(roundWorkScripts, roundScripts)
}

// counter returns an operation on the script's counter in a partition.
func (s *script) counter(kind kv.Kind, partition int) kv.Op {
	for i := 0; ; i++ {
		if key := fmt.Appendf(nil, "%s %d", s.name, i); s.places.Locate(key) == partition {
			if kind == kv.Add {
				return kv.Op{Kind: kind, Key: key, Delta: 1}
			}
			return kv.Op{Kind: kind, Key: key}
		}
	}
}

// increment submits a call that adds one to the counters of some partitions.
func (s *script) increment(by actors.Ref, partitions ...int) *request {
	var ops []kv.Op
	for _, p := range partitions {
		ops = append(ops, s.counter(kv.Add, p))
	}
	q := s.newRequest(ops...)
	s.submit(by, q)
	return q
}

// follow makes another election in a partition void the script.
func (s *script) follow(partition int) {
	s.partition = partition
	s.term = s.monitor.consensus.NewestTerm(s.group())
}

// writeBetweenRounds writes a key that consecutive rounds keep locking.
func (s *script) writeBetweenRounds() {
	const loadCalls, loadDepth = 48, 8
	hot := 1 + s.plan.Seed.Stream("hot partition").IntN(s.places.Partitions()-1)
	s.follow(hot)
	s.await(s.increment(s.clients[0], 0, hot))
	s.await(s.increment(s.clients[1], hot))
	s.monitor.rounds.TakeLongestWait()
	// The load ends by itself, so that a command that starves is counted and does not time out.
	var load []*request
	single := s.increment(s.clients[1], hot)
	for range loadCalls {
		s.waitFor(func() bool {
			if single.done {
				single = s.increment(s.clients[1], hot)
			}
			return len(load) < loadDepth || load[len(load)-loadDepth].done
		}, healLimit)
		load = append(load, s.increment(s.clients[0], 0, hot))
		s.sleep(s.plan.Network.Latency) // so that calls arrive during a round, and the next one follows at once
	}
	for _, q := range append(load, single) {
		s.await(q)
	}
	waited := s.monitor.rounds.TakeLongestWait()
	s.expect(waited <= maxRoundsWaited, check.LockWaitsShort, "a command waited for %d rounds", waited)
}

// popRandomMember pops a member of a set in a round. The real run must remove the member that the dry run has returned.
func (s *script) popRandomMember() {
	other := (s.partition + 1) % s.places.Partitions()
	results := s.do(s.op("SADD $set a b c d e f g h"), s.op("SPOP $set"), s.counter(kv.Add, other))
	popped := strings.TrimSpace(strings.TrimPrefix(string(results[1].Value), "$1"))
	left := s.do(s.op("SISMEMBER $set " + cmp.Or(popped, "none")))
	s.expect(string(left[0].Value) == ":0\r\n", check.StepsAtomic, "SPOP returned %q, which is still a member", popped)
}

// persistUnderLock removes the TTL of a key in a round, and delays the release until that TTL has passed.
func (s *script) persistUnderLock() {
	const ttl = 150 * time.Millisecond
	s.follow(0)
	key := s.counter(kv.Get, 1).Key
	s.do(kv.Op{Kind: kv.PutExpiring, Key: key, Value: []byte("1"), TTL: ttl.Milliseconds()})
	q := s.newRequest(kv.DoOp([][]byte{[]byte("PERSIST"), key}), s.counter(kv.Add, 0))
	s.submit(s.clients[0], q)
	s.waitFor(func() bool { return q.done || s.monitor.rounds.Decided(1) }, healLimit)
	coordinator := s.leader()
	s.world.Pause(coordinator)
	s.sleep(2 * ttl)
	s.world.Resume(coordinator)
	persisted := string(s.await(q)[0].Value) == ":1\r\n" // unless the key had expired by the coordinator's clock
	present := s.do(s.counter(kv.Get, 1))[0].Code == kv.OK
	s.expect(present || !persisted, check.LocksKept, "the key has expired although PERSIST had removed its TTL")
}

// crashCoordinator crashes the coordinator's node in the middle of a round. The client gives up, so only the next
// coordinator can release the keys.
func (s *script) crashCoordinator(afterDecision bool) {
	s.follow(0)
	down, rounds := []actors.NodeID{s.leader()}, s.monitor.rounds
	alive := s.partitionsWithout(down)
	if len(alive) < 2 || alive[0] != 0 {
		return
	}
	other := alive[1]
	s.await(s.increment(s.clients[0], 0, other))
	s.checkLocksReleased()
	q := s.increment(s.clients[0], 0, other)
	s.waitFor(func() bool { return q.done || (rounds.Locked(other) && rounds.Decided(other) == afterDecision) }, healLimit)
	s.world.Send(s.clients[0], router.Cancel{Call: &q.Call})
	s.crashAll(down, alive)
	released := s.waitFor(func() bool { return !rounds.Locked(0) && !rounds.Locked(other) }, failoverLimit)
	s.expect(released, check.LocksReleased, "keys are still locked %v after the election", failoverLimit)
	counts := s.do(s.counter(kv.Get, 0), s.counter(kv.Get, other))
	first, second := string(counts[0].Value), string(counts[1].Value)
	s.expect(first == second && (first == "2" || !afterDecision), check.StepsAtomic, "the two counters are %q and %q", first, second)
}

// avoidLostPartition makes one partition lose its majority. A call that needs it must not hold up the calls that do
// not, even on the same keys, and must run when the partition is back.
func (s *script) avoidLostPartition() {
	down, alive, lost := s.chooseLoss()
	if down == nil {
		return
	}
	s.await(s.increment(s.clients[0], 0, alive[1], lost))
	s.crashAll(down, alive)
	stuck := s.increment(s.clients[0], alive[1], lost)
	for range 3 {
		for _, partitions := range [][]int{alive[:2], alive[1:2]} {
			q := s.increment(s.clients[0], partitions...)
			s.expect(s.waitFor(func() bool { return q.done }, failoverLimit) && q.Err == nil, check.FailuresContained,
				"a call on partitions %v did not succeed within %v while partition %d had no majority", partitions, failoverLimit, lost)
		}
		s.sleep(promptly)
	}
	for _, n := range down {
		s.boot(n)
	}
	s.await(stuck)
}

// chooseLoss returns one or two servers without which one partition has no majority, while partition 0 and another
// partition have one. It returns no servers if the placement has none.
func (s *script) chooseLoss() (down []actors.NodeID, alive []int, lost int) {
	for i, a := range s.servers {
		for _, b := range s.servers[i:] {
			down = slices.Compact([]actors.NodeID{a, b})
			alive = s.partitionsWithout(down)
			for lost = 1; len(alive) > 1 && alive[0] == 0 && lost < s.places.Partitions(); lost++ {
				if !slices.Contains(alive, lost) {
					return down, alive, lost
				}
			}
		}
	}
	return nil, nil, 0
}

// partitionsWithout returns the partitions that keep a majority of healthy voters without some servers.
func (s *script) partitionsWithout(down []actors.NodeID) (alive []int) {
	for p := range s.places.Partitions() {
		c, healthy := s.monitor.consensus.Configuration(groupAt(p)), 0
		for _, n := range c.Voters {
			if id := actors.NodeID(n); s.world.Up(id) && !slices.Contains(down, id) && !s.monitor.consensus.Replica(groupAt(p), n).Damaged {
				healthy++
			}
		}
		if 2*healthy > len(c.Voters) && !c.Joint() {
			alive = append(alive, p)
		}
	}
	return alive
}

// crashAll crashes servers until the script ends, and waits until some partitions have other leaders.
func (s *script) crashAll(down []actors.NodeID, alive []int) {
	s.cleanup = append(s.cleanup, s.checkProgress)
	for _, n := range down {
		s.world.Crash(n)
		s.cleanup = append(s.cleanup, func() { s.boot(n) })
	}
	leaderless := func(p int) bool { return slices.Contains(down, actors.NodeID(s.monitor.leaders[groupAt(p)])) }
	s.waitFor(func() bool { return !slices.ContainsFunc(alive, leaderless) }, healLimit)
	s.follow(0)
}
