package cluster

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/plan"
)

var drills = map[plan.Drill]func(*script){
	plan.Divergence:     (*script).diverge,
	plan.Panic:          (*script).panicInCommand,
	plan.EarlyCommands:  (*script).logEarlyCommands,
	plan.LongReplies:    (*script).readLongReplies,
	plan.ManyWaiters:    (*script).blockManyWaiters,
	plan.Restarts:       (*script).restartOften,
	plan.FailedTransfer: (*script).failTransfer,
	plan.FailedMoves:    (*script).failMoves,
	plan.EmptyMember:    (*script).startEmptyMember,
	plan.JoinBesideCopy: (*script).joinBesideCopy,
}

// storeFaults are the faults that drills inject into state machines.
type storeFaults struct {
	// corrupt is the replica that applies corruptValue in place of soundValue, once.
	corrupt replicaID
	// corruptedAt is the index at which a replica of corrupt.group first applied soundValue, or zero.
	corruptedAt raft.Index
	// poisoned is a key. A command that stores a collection there panics.
	poisoned string
	// logsEarly makes leaders log commands above their feature level, as releases without levels do.
	logsEarly bool
}

const (
	soundValue   = "a sound value"
	corruptValue = "a wrong value"
	// injectedPanic is the value with which a poisoned command panics.
	injectedPanic = "panic injected by a drill"
	// drillSkipped begins the note in the trace about a drill whose conditions do not hold.
	drillSkipped = "drill skipped: "
)

// runDrill runs the drill of the plan, if it has one.
func (r *run) runDrill() {
	if d := r.plan.Drill; d != "" {
		r.play([]step{{string(d), func(s *script) {
			if s.needs(s.regular(), "two clients, and fast servers without small limits") {
				s.world.Note("drill: " + string(d))
				drills[d](s)
			}
		}}})
	}
}

// needs reports whether a condition of the drill holds, and notes in the trace if it does not.
func (s *script) needs(holds bool, what string) bool {
	if !holds {
		s.world.Note(drillSkipped + s.name + " needs " + what)
	}
	return holds
}

// require is like expect, for drills whose outcome does not depend on leaders or on timing.
func (s *script) require(ok bool, rule, format string, args ...any) bool {
	if !ok && !s.ended && !s.over() {
		s.ended = true
		s.failf(rule, "%v, %s: %s", s.group(), s.name, fmt.Sprintf(format, args...))
	}
	return ok
}

// call sends a message to an actor of a server, and returns the answer or nil.
func (s *script) call(to actors.Ref, m actors.Message) (answer actors.Message) {
	s.world.Observe(sim.KindsOf(sim.Sent), func(e *sim.Event) {
		if answer == nil && e.From == to && e.To == (actors.Ref{}) {
			answer = e.Message
		}
	})
	s.world.Send(to, m)
	s.waitFor(func() bool { return answer != nil }, healLimit)
	return answer
}

// stopped reports whether a server reports that its replica of the partition has stopped.
func (s *script) stopped(n actors.NodeID) bool {
	status, _ := s.call(actors.Ref{Node: n, Name: wire.Name}, wire.StatusRequest{}).(wire.NodeStatus)
	replica, _ := status.Replica(s.partition)
	return replica.Stopped != ""
}

// diverge corrupts the state of one replica, which may be the leader. That replica must stop, and no other.
func (s *script) diverge() {
	const documentedEntries = 256
	voters := append(s.followers(), s.leader())
	if !s.needs(len(voters) >= safeFactor, "three replicas") {
		return
	}
	victim, faults := voters[s.plan.Seed.Stream("diverging replica").IntN(len(voters))], &s.monitor.storeFaults
	faults.corrupt = replicaID{s.group(), victim}
	s.do(kv.Op{Kind: kv.Put, Key: s.key("a"), Value: []byte(soundValue)})
	lastRunning, last := s.world.Now(), int(faults.corruptedAt)+documentedEntries
	for now := lastRunning; s.monitor.consensus.Committed(s.group()) < last && !s.ended && !s.over(); now = s.world.Now() {
		if s.stopped(victim) {
			break
		}
		lastRunning = now
		s.write()
	}
	s.sleep(promptly)
	for _, n := range voters {
		s.require(n != victim || s.stopped(n), check.DivergedStop, "node %v has a different state but still participates %d entries later", n, documentedEntries)
		s.require(n == victim || !s.stopped(n), check.DivergedStop, "the replica on node %v stopped, but the replica that diverged is on node %v", n, victim)
	}
	s.monitor.protocol.ReplicaRemoved(s.group(), check.Node(victim))
	got := s.do(kv.Op{Kind: kv.Get, Key: s.key("a")})[0].Value
	if s.require(string(got) == soundValue, check.DivergedStop, "a read returned %q after the diverged replica stopped", got) && s.elastic() {
		s.replaceStopped(victim, lastRunning)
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
	s.store.Observe(func(key string) {
		if f != nil {
			f(key)
		}
		if key == faults.poisoned && key != "" {
			panic(injectedPanic)
		}
	})
}

// Premature lets every command into the log during the drill that asks for it.
func (s observedStore) Premature(request []byte) bool {
	return !s.monitor.storeFaults.logsEarly && s.store.Premature(request)
}

// panicInCommand makes LMOVE panic after it has changed both lists: alone, between other writes, and in a
// transaction. It must get an error and change nothing, on every replica.
func (s *script) panicInCommand() {
	s.monitor.storeFaults.poisoned = string(s.key("poisoned"))
	move, before, after := s.op("LMOVE $a $poisoned LEFT LEFT"), s.op("RPUSH $b before"), s.op("RPUSH $b after")
	s.do(s.op("RPUSH $a first second"))
	for _, c := range []struct {
		ops  []kv.Op
		move int
	}{
		{[]kv.Op{move}, 0},
		{[]kv.Op{before, move, after}, 1},
		{[]kv.Op{{Kind: kv.Begin, Key: s.key("a")}, move}, 1},
	} {
		code := s.do(c.ops...)[c.move].Code
		s.require(code == kv.Internal, check.PanicsUndone, "a command that panicked returned %v", code)
		left := s.do(s.op("LLEN $a"))[0].Value
		s.require(string(left) == ":2\r\n" && !s.holds("poisoned"), check.PanicsUndone, "the changes of a command that panicked were not undone")
	}
	others := s.do(s.op("LLEN $b"))[0].Value
	s.require(string(others) == ":2\r\n", check.PanicsUndone, "a panic undid other commands in the same entry")
	s.checkConvergence()
}

// logEarlyCommands takes a partition through all feature levels. At each level it bypasses the client and the leader's
// check, and sends requests of every level. The store must run exactly the requests that its level supports.
func (s *script) logEarlyCommands() {
	if !s.needs(s.level == 0, "a workload of strings only") {
		return
	}
	s.monitor.storeFaults.logsEarly = true
	send := func(body []byte, read bool) kv.Verdict {
		var response message.Response
		s.eventually(healLimit, func() bool {
			response, _ = s.call(peerOf(s.leader(), s.partition), message.Request{Body: body, Read: read}).(message.Response)
			return response.Outcome == message.Done
		})
		reply, _ := kv.DecodeReply(response.Body)
		return reply.Verdict
	}
	first := s.newRequest(kv.Op{Kind: kv.Delete, Key: s.key("a")})
	s.submit(s.clients[0], first)
	s.await(first)
	session := kv.Session{ID: 1, Born: first.Stamp}
	remove := kv.Op{Kind: kv.Delete, Key: s.key("a")}
	for level := uint64(kv.FirstLevel); level <= kv.Level; level++ {
		send(kv.RaiseCommand(level), false)
		send(kv.RaiseCommand(kv.FirstLevel), false) // a late copy must not lower the level
		unknown := send(kv.RaiseCommand(kv.Level+1), false)
		s.require(unknown == kv.Invalid, check.LevelsKept, "a store that is raised to a level its binary lacks answers %v", unknown)
		for _, c := range []struct {
			name    string
			level   uint64
			command kv.Command
		}{
			{"a deletion", kv.FirstLevel, kv.Command{Ops: []kv.Op{remove}}},
			{"RPUSH", kv.TypesLevel, kv.Command{Ops: []kv.Op{s.op("RPUSH $b x")}}},
			{"LLEN", kv.TypesLevel, kv.Command{Ops: []kv.Op{s.op("LLEN $b")}}},
			{"a write with a TTL", kv.TypesLevel, kv.Command{Ops: []kv.Op{{Kind: kv.PutExpiring, Key: s.key("a"), TTL: 60_000}}}},
			{"a command in parts", kv.TypesLevel, kv.Command{Ops: []kv.Op{remove, remove}, Parts: []uint8{1, 1}}},
			{"a deletion in database 1", kv.ApplicationLevel, kv.Command{Ops: []kv.Op{{Kind: kv.Delete, DB: 1, Key: s.key("a")}}}},
			{"a large command", kv.LargeLevel, kv.Command{Ops: slices.Repeat([]kv.Op{remove}, kv.MaxOps+1), Large: true}},
		} {
			want := kv.Applied
			if c.level > level {
				want = kv.Invalid
			}
			session.Serial++
			c.command.Session = session
			got := send(c.command.AppendTo(nil), !c.command.IsWrite())
			s.require(got == want, check.LevelsKept, "%s needs level %d; a store at level %d returned %v", c.name, c.level, level, got)
		}
	}
}

// readLongReplies pipelines more reads of a long value than one response holds, and a write after them. Each read must
// return the whole value, from before that write.
func (s *script) readLongReplies() {
	const reads = 100
	size := kv.MaxReplyBytes/(reads-5) + 1
	s.do(kv.Op{Kind: kv.Put, Key: s.key("a"), Value: make([]byte, size)})
	var requests []*request
	for range reads {
		requests = append(requests, s.newRequest(kv.Op{Kind: kv.Get, Key: s.key("a")}))
	}
	requests = append(requests, s.newRequest(kv.Op{Kind: kv.Delete, Key: s.key("a")}))
	for _, q := range requests {
		q.Stream, q.Pipelined = 1, true
	}
	s.submit(s.clients[0], requests...)
	for i, q := range requests[:reads] {
		result := s.await(q)[0]
		s.require(result.Code != kv.Absent, check.StreamOrder, "read %d of a pipeline saw a later deletion", i+1)
		s.require(len(result.Value) == size, check.TriedToTheEnd, "read %d of a pipeline returned %v, although its reply fits by itself", i+1, result.Code)
	}
	s.await(requests[reads])
}

// blockManyWaiters restarts a client with a small limit on places, and blocks more commands than that on keys of
// two partitions. The waiters that the client holds back must keep their order, also against the waiters of
// another client, and must time out on time.
func (s *script) blockManyWaiters() {
	const places, waiters = 64, 72
	if !s.needs(s.plan.Cluster.Partitions > 1, "two partitions") {
		return
	}
	s.clientLimit = places
	s.crashClient(nil, s.clients[1].Node)()
	other := "{" + string(s.keyIn((s.partition+1)%s.plan.Cluster.Partitions)) + "}list"
	pop, known := "BLPOP $a "+other, map[uint64]bool{}
	s.world.Observe(sim.KindsOf(sim.Sent), func(e *sim.Event) {
		if q, is := e.Message.(message.Request); is && e.Node == s.clients[1].Node && q.Wait != nil {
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
		line = append(line, s.wait(1, pop+" 0"))
		if i%25 == 24 {
			line = append(line, s.wait(0, "BLPOP $a 0"))
		}
	}
	var together []*request // share one place, and keep the order in which they were submitted
	for range 8 {
		together = append(together, s.newWaiter(s.clients[1], s.op(pop+" 0")))
	}
	s.submit(s.clients[1], together...)
	s.waitFor(func() bool { return !slices.ContainsFunc(together, func(q *request) bool { return !q.parked }) }, healLimit)
	line = append(line, together...)
	const standIns = 4 // two for each key
	s.expect(len(known) <= places+standIns, check.WaitingIsFree, "a client with a limit of %d waiters has %d queued at the leaders", places, len(known))

	const timeout = 300 * time.Millisecond
	began, brief := s.world.Now(), s.wait(1, fmt.Sprint(pop, " ", timeout.Seconds()))
	s.await(brief)
	late := s.world.Now() - began - timeout
	s.expect(late >= 0 && late < promptly/2, check.WaitersTimeOut, "a waiter that its client held back timed out %v late", late)

	for i := 0; i < len(line) && !s.ended; i++ {
		element := fmt.Sprintf("job-%03d", i)
		s.do(s.op("RPUSH $a " + element))
		s.expectTaker(element, promptly, line[i:]...)
	}
}

// restartOften restarts a server before its journal has grown by a generation, many times. The growth must add up
// and lead to compaction. The server is never idle, which would compact the journal as well.
func (s *script) restartOften() {
	const maxGeneration, restarts = 100_000, 12
	generation, followers := s.settings().GenerationBytes, s.followers()
	if !s.needs(generation <= maxGeneration && len(followers) > 1, "three replicas, and a sizes.generation of at most 100000") {
		return
	}
	n := followers[0]
	for range restarts {
		s.world.Crash(n)
		s.boot(n)
		for range 8 {
			s.do(kv.Op{Kind: kv.Put, Key: s.key("a"), Value: make([]byte, generation/24)})
			s.sleep(slowSync)
		}
		for _, log := range s.disks[n].Logs() {
			if strings.HasPrefix(log, journal.Name+"-") {
				past, grown := growth(s.disks[n].Durable(log))
				limit := max(generation, 2*past)
				s.require(grown <= 2*limit, check.JournalsCompacted, "%s of node %v has grown by %d bytes over several restarts; the limit is %d", log, n, grown, limit)
			}
		}
	}
}
