package cluster

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/network"
)

// roundWorkScripts give the coordinator calls that the random workload lacks: slow calls, calls that keep failing, and
// keys that expire during a round.
var roundWorkScripts = []step{
	{"slow scripts", (*script).passSlowScripts},
	{"failing commands", (*script).failManyCommands},
	{"discarded replies", (*script).discardReplies},
	{"a deadline between two clocks", (*script).expireBetweenClocks},
	{"a stuck lock", (*script).expireBesideStuckLock},
}

// keyAt returns a key of the script in a partition.
func (s *script) keyAt(partition int, name string) string {
	return fmt.Sprintf("{%s}%s", s.counter(kv.Get, partition).Key, name)
}

// evalOp returns the operation that runs a Lua script on some keys.
func evalOp(text string, keys ...string) kv.Op {
	return kv.NewScript([]byte(text)).Op(doOp(keys...).Args, len(keys), false)
}

// findPartition returns the first partition other than 0 that fits. It reports false if there is none.
func (s *script) findPartition(fits func(partition int) bool) (partition int, found bool) {
	for p := 1; p < s.places.Partitions(); p++ {
		if fits(p) {
			return p, true
		}
	}
	return 0, false
}

// passSlowScripts queues scripts that each need many replies over slow links. Together they outlast the default timeout.
// None may fail, and other calls must not wait for all of them.
func (s *script) passSlowScripts() {
	const scripts, delay = 20, 12 * time.Millisecond
	s.follow(0)
	coordinator := s.leaderOf(0)
	far, found := s.findPartition(func(p int) bool {
		return !slices.Contains(s.monitor.consensus.Configuration(groupAt(p)).Members(), coordinator)
	})
	if !found {
		return
	}
	for _, n := range s.servers {
		s.cleanup = append(s.cleanup, s.network.Add(farLink, network.Slow{A: actors.NodeID(coordinator), B: n, Wait: delay}))
	}
	slowScript := evalOp("for i = 1, 13 do local _ = redis.call('GET', KEYS[1] .. i) end return redis.call('INCR', KEYS[2])",
		s.keyAt(far, "read"), s.keyAt(0, "runs"))
	timeOf := func(ops ...kv.Op) time.Duration {
		began := s.world.Now()
		s.do(ops...)
		return s.world.Now() - began
	}
	alone := timeOf(slowScript)
	bystanders := [][]kv.Op{
		{s.counter(kv.Add, 0), s.counter(kv.Add, far)},
		{evalOp("return redis.call('EXISTS', KEYS[1], KEYS[2])", s.keyAt(0, "other"), s.keyAt(far, "other"))},
	}
	s.do(bystanders[1]...) // so that the coordinator has its text
	var load []*request
	for range scripts {
		q := s.newRequest(slowScript)
		q.Timeout = 0
		s.submit(s.clients[1], q)
		load = append(load, q)
	}
	s.sleep(alone)
	for _, bystander := range bystanders {
		waited := timeOf(bystander...)
		s.expect(waited < 2*alone, check.LockWaitsShort, "%v took %v behind scripts that take %v each", bystander, waited, alone)
	}
	for _, q := range load {
		s.await(q)
	}
}

// failManyCommands runs a transaction and a script that continue after many errors, each of which refutes a guess.
func (s *script) failManyCommands() {
	const failures = 30
	list, text := s.keyAt(0, "list"), s.keyAt(1, "text")
	s.do(doOp("RPUSH", list, "element"), kv.Op{Kind: kv.Put, Key: []byte(text)})
	transaction := []kv.Op{{Kind: kv.Begin, Key: []byte(list)}}
	for range failures {
		transaction = append(transaction, doOp("LMOVE", list, text, "LEFT", "LEFT"))
	}
	s.monitor.rounds.TakeMostAttempts()
	for _, result := range s.do(transaction...)[1:] {
		s.expect(strings.HasPrefix(string(result.Value), "-WRONGTYPE"), check.Linearizability, "LMOVE to a string returned %v", result)
	}
	caught := s.do(evalOp(fmt.Sprintf(`local caught = 0
		for i = 1, %d do
		  if not pcall(function() redis.call('LPUSH', KEYS[2], i) redis.call('DEL', KEYS[1]) end) then caught = caught + 1 end
		end
		return caught`, failures), list, text))[0]
	s.expect(string(caught.Value) == fmt.Sprintf(":%d\r\n", failures), check.Linearizability, "a script that counts its errors returned %v", caught)
	attempts := s.monitor.rounds.TakeMostAttempts()
	s.expect(attempts < failures/3, check.LockWaitsShort, "a round with %d errors kept its locks for %d attempts", failures, attempts)
}

// discardReplies runs a script that ignores the reply which the coordinator assembles from several guesses.
func (s *script) discardReplies() {
	result := s.do(evalOp("redis.call('XREAD', 'STREAMS', KEYS[1], KEYS[2], 0, 0) return 1", s.keyAt(0, "stream"), s.keyAt(1, "stream")))[0]
	s.expect(string(result.Value) == ":1\r\n", check.Linearizability, "the script returned %v", result)
}

// correctedElsewhere returns a partition at [kv.CorrectionLevel] whose leader is not the coordinator's node.
func (s *script) correctedElsewhere() (partition int, found bool) {
	return s.findPartition(func(p int) bool {
		return s.leaderOf(p) != s.leaderOf(0) && s.monitor.newest[groupAt(p)].Summary().Level >= kv.CorrectionLevel
	})
}

// expireBetweenClocks makes a round write a key that has expired by the round's time, but not by its partition's clock.
func (s *script) expireBetweenClocks() {
	behind, found := s.correctedElsewhere()
	if !found {
		return
	}
	s.follow(behind)
	s.shiftClocks(-5*time.Second, s.leader())
	key, deadline := []byte(s.keyAt(behind, "key")), s.world.Clock(actors.NodeID(s.leaderOf(0))).Wall().Add(-promptly)
	get := kv.Op{Kind: kv.Get, Key: key}
	during := s.do(kv.Op{Kind: kv.PutExpiring, Key: key, ExpiresAt: deadline.UnixMilli()}, get, s.counter(kv.Add, 0))[1]
	after := s.do(get)[0]
	s.expect(during.Code == kv.OK || after.Code == kv.Absent, check.ExpiredStayAbsent, "a key that a round has seen expire is present again")
	s.do(kv.Op{Kind: kv.Delete, Key: key})
}

// expireBesideStuckLock keeps the key with the earliest deadline locked, and demands that a later key is removed.
func (s *script) expireBesideStuckLock() {
	const ttl = 150 * time.Millisecond
	stuck, found := s.correctedElsewhere()
	if !found {
		return
	}
	s.follow(stuck)
	locked, rounds := s.keyAt(stuck, "locked"), s.monitor.rounds
	s.do(kv.Op{Kind: kv.PutExpiring, Key: []byte(locked), TTL: ttl.Milliseconds()},
		kv.Op{Kind: kv.PutExpiring, Key: []byte(s.keyAt(stuck, "free")), TTL: ttl.Milliseconds() + 1})
	q := s.newRequest(doOp("PERSIST", locked), s.counter(kv.Add, 0))
	s.submit(s.clients[0], q)
	s.waitFor(func() bool { return q.done || rounds.Decided(stuck) }, healLimit)
	coordinator, before := actors.NodeID(s.leaderOf(0)), s.stored()
	s.world.Pause(coordinator)
	s.sleep(2 * ttl)
	write := s.newRequest(kv.Op{Kind: kv.Delete, Key: []byte(s.keyAt(stuck, "absent"))})
	s.submit(s.clients[0], write)
	s.waitFor(func() bool { return write.done }, ttl)
	heldUp := write.done && rounds.Locked(stuck) && s.stored() >= before
	s.world.Resume(coordinator)
	s.await(write)
	persisted := string(s.await(q)[0].Value) == ":1\r\n" // otherwise both keys had expired before the lock
	s.expect(!heldUp || !persisted, check.ExpiredRemoved, "an expired key stays stored while another key is locked")
}
