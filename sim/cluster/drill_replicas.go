package cluster

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/plan"
)

var drills = map[plan.Drill]func(*drill){
	plan.Divergence:     (*drill).diverge,
	plan.Panic:          (*drill).panicInCommand,
	plan.StorePanic:     (*drill).panicInStore,
	plan.DamagedMemory:  (*drill).damageMemory,
	plan.EarlyCommands:  (*drill).logEarlyCommands,
	plan.LongReplies:    (*drill).readLongReplies,
	plan.ManyWaiters:    (*drill).blockManyWaiters,
	plan.SplitPops:      (*drill).popWithoutCoordinator,
	plan.Restarts:       (*drill).restartOften,
	plan.DeadClients:    (*drill).killClients,
	plan.BusyCatchUp:    (*drill).catchUpUnderWrites,
	plan.Burst:          onSlowLinks((*transfer).burstInOrder),
	plan.ParallelBursts: onSlowLinks((*transfer).burstInParallel),
	plan.LongWrites:     onSlowLinks((*transfer).burstOfLongValues),
	plan.CatchUp:        onSlowLinks((*transfer).catchUp),
	plan.SlowReads:      onSlowLinks((*transfer).readSlowly),
	plan.SlowMessages:   onSlowLinks((*transfer).publishSlowly),
	plan.StalledBurst:   onSlowLinks((*transfer).stallBurst),
	plan.FailedTransfer: (*drill).failTransfer,
	plan.FollowMaster:   (*drill).followMaster,
	plan.SlowMaster:     (*drill).slowMaster,
	plan.StallingMaster: (*drill).stallMaster,
	plan.FailedMoves:    (*drill).failMoves,
	plan.EmptyMember:    (*drill).startEmptyMember,
	plan.JoinBesideCopy: (*drill).joinBesideCopy,

	plan.QuickestReplica: (*drill).findQuickestReplica,

	plan.FullGrowth:       onFullCluster("full-", (*fullCluster).grow),
	plan.UnevenGrowth:     onFullCluster("{full}-", (*fullCluster).growUnevenly),
	plan.RuledGrowth:      onFullCluster(ruledPrefix, (*fullCluster).grow),
	plan.RuledReplacement: onFullCluster(ruledPrefix, (*fullCluster).replace),
	plan.FullReplacement:  onFullCluster("full-", (*fullCluster).replace),
	plan.PredictedLoss:    (*drill).losePredicted,
	plan.Outage:           (*drill).causeOutage,
	plan.UnevenBytes:      (*drill).balanceBytes,
	plan.UnevenCalls:      (*drill).balanceCalls,
}

// placementDrills test where replicas and leaders are placed. They need no exact timing.
var placementDrills = []plan.Drill{plan.PredictedLoss, plan.UnevenBytes, plan.UnevenCalls}

// storeFaults are the faults that drills inject into state machines.
type storeFaults struct {
	// corrupt is the replica that applies corruptValue in place of soundValue, once.
	corrupt replicaID
	// corruptedAt is the index at which a replica of corrupt.group first applied soundValue, or zero.
	corruptedAt raft.Index
	// poisoned is a key. A command that stores a collection there panics.
	poisoned string
	// damage is nil unless a drill damages the memory of a replica.
	damage *damage
	// askers counts the clients that have asked a quarantined replica for its snapshot.
	askers actors.NodeID
	// fatal makes stores panic at fatalValue, which they last did at the index fatalAt.
	fatal   bool
	fatalAt raft.Index
	// logsEarly makes leaders log commands above their feature level, as releases without levels do.
	logsEarly bool
}

const (
	soundValue   = "a sound value"
	corruptValue = "a wrong value"
	// injectedPanic is the value with which a poisoned command panics.
	injectedPanic = "panic injected by a drill"
	// drillSkipped is the prefix of the trace note for a drill whose preconditions do not hold.
	drillSkipped = "drill skipped: "
)

// runDrill runs the drill of the plan, if it has one.
func (r *run) runDrill() {
	if name := r.plan.Drill; name != "" {
		r.play([]step{{string(name), func(d *drill) {
			if name.FillsCluster() || slices.Contains(placementDrills, name) ||
				d.needs(d.run.regular(), "two clients, and fast servers without small limits") {
				d.run.world.Note("drill: " + string(name))
				drills[name](d)
			}
		}}})
	}
}

// needs reports whether a precondition of the drill holds, and adds a note to the trace if it does not.
func (d *drill) needs(holds bool, what string) bool {
	if d.lacks(!holds) {
		d.run.world.Note(drillSkipped + d.name + " needs " + what)
	}
	return holds
}

// call sends a message to an actor of a server, and returns the answer or nil.
func (d *drill) call(to actors.Ref, m actors.Message) (answer actors.Message) {
	d.run.world.Observe(sim.KindsOf(sim.Sent), func(e *sim.Event) {
		if answer == nil && e.From == to && e.To == (actors.Ref{}) {
			answer = e.Message
		}
	})
	d.run.world.Send(to, m)
	d.run.waitFor(func() bool { return answer != nil }, healLimit)
	return answer
}

// stopped reports whether a server reports that its replica of the partition has stopped.
func (d *drill) stopped(n actors.NodeID) bool { return d.replicaOn(n).Stopped != "" }

// diverge corrupts the state of one replica, which may be the leader. That replica must stop, and no other.
func (d *drill) diverge() {
	const documentedEntries = 256
	voters := append(d.followers(), d.leader())
	if !d.needs(len(voters) >= safeFactor, "three replicas") {
		return
	}
	if d.run.allPartitionsHave(store.FidelityLevel) { // until a comparison, a replica and its copy have only one vote
		d.require(d.compareUntil(d.allAgree), check.DivergedStop, "sound replicas do not agree")
	}
	victim, faults := voters[d.run.plan.Seed.Stream("diverging replica").IntN(len(voters))], &d.run.monitor.storeFaults
	faults.corrupt = replicaID{d.group(), victim}
	d.do(store.Op{Kind: store.Put, Key: d.key("a"), Value: []byte(soundValue)})
	lastRunning, last := d.run.world.Now(), int(faults.corruptedAt)+documentedEntries
	for now := lastRunning; d.run.monitor.consensus.Committed(d.group()) < last && !d.ended && !d.run.over(); now = d.run.world.Now() {
		if d.stopped(victim) {
			break
		}
		lastRunning = now
		d.write()
	}
	d.sleep(promptly)
	for _, n := range voters {
		d.require(n != victim || d.stopped(n), check.DivergedStop, "node %v has a different state but still participates %d entries later", n, documentedEntries)
		d.require(n == victim || !d.stopped(n), check.DivergedStop, "the replica on node %v stopped, but the replica that diverged is on node %v", n, victim)
	}
	d.run.monitor.protocol.ReplicaRemoved(d.group(), check.Node(victim))
	got := d.do(store.Op{Kind: store.Get, Key: d.key("a")})[0].Value
	if d.require(string(got) == soundValue, check.DivergedStop, "a read returned %q after the diverged replica stopped", got) && d.run.elastic() {
		d.replaceStopped(victim, lastRunning)
	}
}

// alter applies the corruption of a drill to a command that a replica is about to apply.
func (m *observedMachine) alter(i raft.Index, command []byte) {
	f := &m.monitor.storeFaults
	if f.corrupt.group != m.group {
		return
	}
	at := bytes.Index(command, []byte(soundValue))
	if at >= 0 && f.corruptedAt == 0 {
		f.corruptedAt = i
	}
	if at >= 0 && check.Node(f.corrupt.node) == m.node {
		copy(command[at:], corruptValue)
		f.corrupt.node = 0
	}
}

// comparable reports whether all replicas must have the same state after an entry.
func (m *observedMachine) comparable(i raft.Index) bool {
	f := &m.monitor.storeFaults
	return f.corrupt.group != m.group || f.corruptedAt == 0 || i < f.corruptedAt
}

// Observe passes stored keys on to f, which may be nil. It panics at the poisoned key, in the middle of a command.
func (s observedStore) Observe(f func(key string)) {
	faults := &s.monitor.storeFaults
	s.Store.Observe(func(key string) {
		if f != nil {
			f(key)
		}
		if key == faults.poisoned && key != "" {
			panic(injectedPanic)
		}
	})
}

// Premature admits every command to the log, regardless of its feature level, while storeFaults.logsEarly is set.
func (s observedStore) Premature(request []byte) bool {
	return !s.monitor.storeFaults.logsEarly && s.Store.Premature(request)
}

// panicInCommand makes LMOVE panic after it has changed both lists: by itself, between other writes, and in a
// transaction. It must get an error and change nothing, on every replica.
func (d *drill) panicInCommand() {
	d.run.monitor.storeFaults.poisoned = string(d.key("poisoned"))
	move, before, after := d.op("LMOVE $a $poisoned LEFT LEFT"), d.op("RPUSH $b before"), d.op("RPUSH $b after")
	d.do(d.op("RPUSH $a first second"))
	for _, c := range []struct {
		ops  []store.Op
		move int
	}{
		{[]store.Op{move}, 0},
		{[]store.Op{before, move, after}, 1},
		{[]store.Op{{Kind: store.Begin, Key: d.key("a")}, move}, 1},
	} {
		code := d.do(c.ops...)[c.move].Code
		d.require(code == store.Internal, check.PanicsUndone, "a command that panicked returned %v", code)
		left := d.do(d.op("LLEN $a"))[0].Value
		d.require(string(left) == ":2\r\n" && !d.holds("poisoned"), check.PanicsUndone, "the changes of a command that panicked were not undone")
	}
	others := d.do(d.op("LLEN $b"))[0].Value
	d.require(string(others) == ":2\r\n", check.PanicsUndone, "a panic undid other commands in the same entry")
	d.run.checkConvergence()
}

// logEarlyCommands takes a partition through all feature levels. At each level it bypasses the client and the leader's
// check, and sends requests of every level. The store must run exactly the requests that its level supports.
func (d *drill) logEarlyCommands() {
	if !d.needs(d.run.level == 0, "a workload of strings only") {
		return
	}
	d.run.monitor.storeFaults.logsEarly = true
	send := func(body []byte, read bool) store.Verdict {
		var response message.Response
		d.run.eventually(healLimit, func() bool {
			response, _ = d.call(peerOf(d.leader(), d.partition), message.Request{Body: body, Read: read}).(message.Response)
			return response.Outcome == message.Done
		})
		reply, _ := store.DecodeReply(response.Body)
		return reply.Verdict
	}
	first := d.newRequest(store.Op{Kind: store.Delete, Key: d.key("a")})
	d.submit(d.run.clients[0], first)
	d.await(first)
	session := store.Session{ID: 1, Born: first.Stamp}
	remove := store.Op{Kind: store.Delete, Key: d.key("a")}
	for level := uint64(store.FirstLevel); level <= store.Level; level++ {
		send(store.RaiseCommand(level), false)
		send(store.RaiseCommand(store.FirstLevel), false) // a late copy must not lower the level
		unknown := send(store.RaiseCommand(store.Level+1), false)
		d.require(unknown == store.Invalid, check.LevelsKept, "a store that is raised to a level its binary lacks answers %v", unknown)
		for _, c := range []struct {
			name    string
			level   uint64
			command store.Command
		}{
			{"a deletion", store.FirstLevel, store.Command{Ops: []store.Op{remove}}},
			{"RPUSH", store.TypesLevel, store.Command{Ops: []store.Op{d.op("RPUSH $b x")}}},
			{"LLEN", store.TypesLevel, store.Command{Ops: []store.Op{d.op("LLEN $b")}}},
			{"a write with a TTL", store.TypesLevel, store.Command{Ops: []store.Op{{Kind: store.PutExpiring, Key: d.key("a"), TTL: 60_000}}}},
			{"a command in parts", store.TypesLevel, store.Command{Ops: []store.Op{remove, remove}, Parts: []uint8{1, 1}}},
			{"a deletion in database 1", store.ApplicationLevel, store.Command{Ops: []store.Op{{Kind: store.Delete, DB: 1, Key: d.key("a")}}}},
			{"a large command", store.LargeLevel, store.Command{Ops: slices.Repeat([]store.Op{remove}, store.MaxOps+1), Large: true}},
		} {
			want := store.Applied
			if c.level > level {
				want = store.Invalid
			}
			session.Serial++
			c.command.Session = session
			got := send(c.command.AppendTo(nil), !c.command.IsWrite())
			d.require(got == want, check.LevelsKept, "%s needs level %d; a store at level %d returned %v", c.name, c.level, level, got)
		}
	}
}

// readLongReplies pipelines more reads of a long value than one response holds, and a write after them. Each read must
// return the whole value, from before that write.
func (d *drill) readLongReplies() {
	const reads = 100
	size := store.MaxReplyBytes/(reads-5) + 1
	d.do(store.Op{Kind: store.Put, Key: d.key("a"), Value: make([]byte, size)})
	var requests []*request
	for range reads {
		requests = append(requests, d.newRequest(store.Op{Kind: store.Get, Key: d.key("a")}))
	}
	requests = append(requests, d.newRequest(store.Op{Kind: store.Delete, Key: d.key("a")}))
	for _, q := range requests {
		q.Stream, q.Pipelined = 1, true
	}
	d.submit(d.run.clients[0], requests...)
	for i, q := range requests[:reads] {
		result := d.await(q)[0]
		d.require(result.Code != store.Absent, check.StreamOrder, "read %d of a pipeline saw a later deletion", i+1)
		d.require(len(result.Value) == size, check.TriedToTheEnd, "read %d of a pipeline returned %v, although its reply fits by itself", i+1, result.Code)
	}
	d.await(requests[reads])
}

// blockManyWaiters restarts a client with a low limit on the waiters that it may queue at leaders, and then blocks more
// commands than that on keys of two partitions. The waiters that the client holds back must keep their order, also
// relative to the waiters of another client, and must time out on time.
func (d *drill) blockManyWaiters() {
	const places, waiters = 64, 72
	if !d.needs(d.run.partitions() > 1, "two partitions") {
		return
	}
	d.run.clientLimit = places
	d.run.crashClient(nil, d.run.clients[1].Node)()
	other := "{" + string(d.run.keyIn((d.partition+1)%d.run.partitions())) + "}list"
	pop, known := "BLPOP $a "+other, map[uint64]bool{}
	d.run.world.Observe(sim.KindsOf(sim.Sent), func(e *sim.Event) {
		if q, is := e.Message.(message.Request); is && e.Node == d.run.clients[1].Node && q.Wait != nil {
			switch q.Wait.Step {
			case message.Join:
				known[q.Wait.Waiter] = true
			case message.Leave:
				delete(known, q.Wait.Waiter)
			}
		}
	})
	var line []*request
	for i := range waiters {
		line = append(line, d.wait(1, pop+" 0"))
		// The client sends the waiters that it holds back in several groups. A waiter of the other client queues behind
		// the first waiter of each group.
		if i%10 == 9 {
			line = append(line, d.wait(0, "BLPOP $a 0"))
		}
	}
	var together []*request // these share one place in the queue, and keep their submission order
	for range 8 {
		together = append(together, d.newWaiter(d.run.clients[1], d.op(pop+" 0")))
	}
	d.submit(d.run.clients[1], together...)
	d.run.waitFor(func() bool { return !slices.ContainsFunc(together, func(q *request) bool { return !q.parked }) }, healLimit)
	line = append(line, together...)
	const standIns = 4 // two for each key
	d.require(len(known) <= places+standIns, check.WaitingIsFree, "a client with a limit of %d waiters has %d queued at the leaders", places, len(known))

	const timeout = 300 * time.Millisecond
	began, brief := d.run.world.Now(), d.wait(1, fmt.Sprint(pop, " ", timeout.Seconds()))
	d.await(brief)
	late := d.run.world.Now() - began - timeout
	d.require(late >= 0 && late < promptly/2, check.WaitersTimeOut, "a waiter that its client held back timed out %v late", late)

	for i := 0; i < len(line) && !d.ended; i++ {
		element := fmt.Sprintf("job-%03d", i)
		d.do(d.op("RPUSH $a " + element))
		d.expectTaker(element, promptly, line[i:]...)
	}
}

// popWithoutCoordinator repeats the pops on keys of two partitions, so that each partition is sometimes the first to
// answer.
func (d *drill) popWithoutCoordinator() {
	const rounds = 8
	if !d.needs(d.run.partitions() > 1, "two partitions") {
		return
	}
	for i := 0; i < rounds && !d.ended; i++ {
		d.waitInTwoPartitions()
	}
}

// restartOften restarts a server many times, each time before its journal has grown by a generation. The growth must
// add up across restarts and trigger a compaction. The server is never idle, because idleness would trigger a
// compaction too.
func (d *drill) restartOften() {
	const maxGeneration, restarts = 100_000, 12
	generation, followers := d.run.settings().GenerationBytes, d.followers()
	if !d.needs(generation <= maxGeneration && len(followers) > 1, "three replicas, and a sizes.generation of at most 100000") {
		return
	}
	n := followers[0]
	for range restarts {
		d.run.world.Crash(n)
		d.run.boot(n)
		for range 8 {
			d.do(store.Op{Kind: store.Put, Key: d.key("a"), Value: make([]byte, generation/24)})
			d.sleep(slowSync)
		}
		for _, log := range d.run.disks[n].Logs() {
			if strings.HasPrefix(log, journal.Name+"-") {
				past, grown := growth(d.run.disks[n].Durable(log))
				limit := max(generation, 2*past)
				d.require(grown <= 2*limit, check.JournalsCompacted, "%s of node %v has grown by %d bytes over several restarts; the limit is %d", log, n, grown, limit)
			}
		}
	}
}
