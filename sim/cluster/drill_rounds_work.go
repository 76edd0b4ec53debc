package cluster

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
	"github.com/understudy-kv/understudy/sim/network"
)

// roundWorkDrills give the coordinator calls that the random workload lacks: slow calls, calls that keep failing, and
// keys that expire during a round.
var roundWorkDrills = []step{
	{"slow scripts", (*drill).passSlowScripts},
	{"failing commands", (*drill).failManyCommands},
	{"discarded replies", (*drill).discardReplies},
	{"a deadline between two clocks", (*drill).expireBetweenClocks},
	{"a stuck lock", (*drill).expireBesideStuckLock},
}

// keyAt returns a key of the drill in a partition.
func (d *drill) keyAt(partition int, name string) string {
	return fmt.Sprintf("{%s}%s", d.counter(store.Get, partition).Key, name)
}

// evalOp returns the operation that runs a Lua script on some keys.
func evalOp(text string, keys ...string) store.Op {
	return store.NewScript([]byte(text)).Op(doOp(keys...).Args, len(keys), false)
}

// findPartition returns the first partition other than 0 for which fits is true. If there is none, the drill is skipped.
func (d *drill) findPartition(fits func(partition int) bool) (partition int, found bool) {
	for p := 1; p < d.run.partitions(); p++ {
		if fits(p) {
			return p, true
		}
	}
	d.run.exemptions.Note(exempt.DrillLacksPrecondition)
	return 0, false
}

// passSlowScripts queues scripts that each need many replies over slow links. Together they outlast the default
// timeout. None may fail, and other calls must not have to wait for the whole queue.
func (d *drill) passSlowScripts() {
	const scripts, delay = 20, 12 * time.Millisecond
	d.partition = 0
	coordinator := d.run.leaderOf(0)
	far, found := d.findPartition(func(p int) bool {
		return !slices.Contains(d.run.monitor.consensus.Configuration(groupAt(p)).Members(), coordinator)
	})
	if !found {
		return
	}
	for _, n := range d.run.servers {
		d.cleanup = append(d.cleanup, d.run.network.Add(farLink, network.Slow{A: actors.NodeID(coordinator), B: n, Wait: delay}))
	}
	slowScript := evalOp("for i = 1, 13 do local _ = redis.call('GET', KEYS[1] .. i) end return redis.call('INCR', KEYS[2])",
		d.keyAt(far, "read"), d.keyAt(0, "runs"))
	timeOf := func(ops ...store.Op) time.Duration {
		began := d.run.world.Now()
		d.do(ops...)
		return d.run.world.Now() - began
	}
	alone := timeOf(slowScript)
	bystanders := [][]store.Op{
		{d.counter(store.Add, 0), d.counter(store.Add, far)},
		{evalOp("return redis.call('EXISTS', KEYS[1], KEYS[2])", d.keyAt(0, "other"), d.keyAt(far, "other"))},
	}
	d.do(bystanders[1]...) // this loads the script's text into the coordinator
	var load []*request
	for range scripts {
		q := d.newRequest(slowScript)
		q.Timeout = 0
		d.submit(d.run.clients[1], q)
		load = append(load, q)
	}
	d.sleep(alone)
	for _, bystander := range bystanders {
		waited := timeOf(bystander...)
		d.require(waited < 2*alone, check.LockWaitsShort, "%v took %v behind scripts that take %v each", bystander, waited, alone)
	}
	for _, q := range load {
		d.await(q)
	}
}

// failManyCommands runs a transaction and a script that continue after many errors. Each error contradicts a reply that
// the coordinator had guessed.
func (d *drill) failManyCommands() {
	const failures = 30
	list, text := d.keyAt(0, "list"), d.keyAt(1, "text")
	d.do(doOp("RPUSH", list, "element"), store.Op{Kind: store.Put, Key: []byte(text)})
	transaction := []store.Op{{Kind: store.Begin, Key: []byte(list)}}
	for range failures {
		transaction = append(transaction, doOp("LMOVE", list, text, "LEFT", "LEFT"))
	}
	d.run.monitor.rounds.TakeMostAttempts()
	for _, result := range d.do(transaction...)[1:] {
		d.require(strings.HasPrefix(string(result.Value), "-WRONGTYPE"), check.Linearizability, "LMOVE to a string returned %v", result)
	}
	caught := d.do(evalOp(fmt.Sprintf(`local caught = 0
		for i = 1, %d do
		  if not pcall(function() redis.call('LPUSH', KEYS[2], i) redis.call('DEL', KEYS[1]) end) then caught = caught + 1 end
		end
		return caught`, failures), list, text))[0]
	d.require(string(caught.Value) == fmt.Sprintf(":%d\r\n", failures), check.Linearizability, "a script that counts its errors returned %v", caught)
	attempts := d.run.monitor.rounds.TakeMostAttempts()
	d.require(attempts < failures/3, check.LockWaitsShort, "a round with %d errors kept its locks for %d attempts", failures, attempts)
}

// discardReplies runs a script that ignores a reply which the coordinator assembles from several guessed results.
func (d *drill) discardReplies() {
	result := d.do(evalOp("redis.call('XREAD', 'STREAMS', KEYS[1], KEYS[2], 0, 0) return 1", d.keyAt(0, "stream"), d.keyAt(1, "stream")))[0]
	d.require(string(result.Value) == ":1\r\n", check.Linearizability, "the script returned %v", result)
}

// correctedElsewhere returns a partition at [store.CorrectionLevel] whose leader is not the coordinator's node.
func (d *drill) correctedElsewhere() (partition int, found bool) {
	return d.findPartition(func(p int) bool {
		return d.run.leaderOf(p) != d.run.leaderOf(0) && d.run.monitor.newest[groupAt(p)].Summary().Level >= store.CorrectionLevel
	})
}

// expireBetweenClocks makes a round write a key that has expired by the round's time, but not by its partition's clock.
func (d *drill) expireBetweenClocks() {
	behind, found := d.correctedElsewhere()
	if !found {
		return
	}
	d.partition = behind
	d.shiftClocks(-5*time.Second, d.leader())
	key, deadline := []byte(d.keyAt(behind, "key")), d.run.world.Clock(actors.NodeID(d.run.leaderOf(0))).Wall().Add(-promptly)
	get := store.Op{Kind: store.Get, Key: key}
	during := d.do(store.Op{Kind: store.PutExpiring, Key: key, ExpiresAt: deadline.UnixMilli()}, get, d.counter(store.Add, 0))[1]
	after := d.do(get)[0]
	d.require(during.Code == store.OK || after.Code == store.Absent, check.ExpiredStayAbsent, "a key that a round has seen expire is present again")
	d.do(store.Op{Kind: store.Delete, Key: key})
}

// expireBesideStuckLock keeps the key with the earliest deadline locked, and checks that a later key is removed.
func (d *drill) expireBesideStuckLock() {
	const ttl = 150 * time.Millisecond
	stuck, found := d.correctedElsewhere()
	if !found {
		return
	}
	d.partition = stuck
	locked, rounds := d.keyAt(stuck, "locked"), d.run.monitor.rounds
	d.do(store.Op{Kind: store.PutExpiring, Key: []byte(locked), TTL: ttl.Milliseconds()},
		store.Op{Kind: store.PutExpiring, Key: []byte(d.keyAt(stuck, "free")), TTL: ttl.Milliseconds() + 1})
	q := d.newRequest(doOp("PERSIST", locked), d.counter(store.Add, 0))
	d.submit(d.run.clients[0], q)
	d.run.waitFor(func() bool { return q.done || rounds.Decided(stuck) }, healLimit)
	coordinator, before := actors.NodeID(d.run.leaderOf(0)), d.stored()
	d.run.world.Pause(coordinator)
	d.sleep(2 * ttl)
	write := d.newRequest(store.Op{Kind: store.Delete, Key: []byte(d.keyAt(stuck, "absent"))})
	d.submit(d.run.clients[0], write)
	d.run.waitFor(func() bool { return write.done }, ttl)
	heldUp := write.done && rounds.Locked(stuck) && d.stored() >= before
	d.run.world.Resume(coordinator)
	d.await(write)
	persisted := string(d.await(q)[0].Value) == ":1\r\n" // otherwise both keys had expired before the lock
	d.require(!heldUp || !persisted, check.ExpiredRemoved, "an expired key stays stored while another key is locked")
}
