package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/snapshot"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/network"
)

// replicaOn returns what a server reports about its replica of the partition.
func (d *drill) replicaOn(n actors.NodeID) message.Status {
	status, _ := d.call(actors.Ref{Node: n, Name: wire.Name}, wire.StatusRequest{}).(wire.NodeStatus)
	replica, _ := status.Replica(d.partition)
	return replica
}

// reboot crashes a server, and returns when it runs its replicas again.
func (d *drill) reboot(n actors.NodeID) {
	d.run.world.Crash(n)
	d.run.boot(n)
	d.run.eventually(healLimit, func() bool { return d.replicaOn(n).Group != 0 })
}

// compareUntil has the partition compared again and again, beside writes, until a condition holds.
func (d *drill) compareUntil(done func() bool) bool {
	return d.run.eventually(2*healLimit, func() bool {
		d.run.requestComparison(d.partition, ^raft.Index(0))
		d.write()
		d.sleep(electionTimeout)
		return done()
	})
}

// damageMemory changes a value in the memory of one replica, which may be the leader. No command or result shows that.
func (d *drill) damageMemory() {
	voters := append(d.followers(), d.leader())
	// A transfer of a snapshot would repair the damage, or spread it to a majority.
	const leastTrailingBytes = 20_000
	keepsLog := d.run.settings().Raft.TrailingBytes >= leastTrailingBytes
	if !d.needs(len(voters) >= safeFactor && keepsLog, "three replicas, and a sizes.trailing of at least 20000") {
		return
	}
	r, chance := d.run, d.run.plan.Seed.Stream("damaged replica")
	place := chance.IntN(len(voters))
	victim, sound := voters[place], slices.Delete(slices.Clone(voters), place, place+1)
	d.do(store.Op{Kind: store.Put, Key: d.key("a"), Value: []byte(soundValue)})
	r.checkConvergence()
	r.monitor.storeFaults.damaged = replicaID{d.group(), victim}
	d.write()
	if chance.Chance(0.5) {
		d.compareWithoutMajority(victim, sound)
	}
	// Replicas that have returned may complete the last comparison, and a quarantined replica does not catch up.
	r.requireOfAllGroups(func(group check.Group) error {
		if group == d.group() && d.stopped(victim) {
			return r.monitor.consensus.ConvergedExcept(group, check.Node(victim))
		}
		return r.monitor.consensus.Converged(group)
	})
	r.world.Send(peerOf(victim, d.partition), journal.Compact{}) // the damage reaches the disk
	d.sleep(promptly)

	endLoss := r.network.Add("drill", network.Loss{Chance: 0.1})
	found := d.compareUntil(func() bool { return d.stopped(victim) })
	endLoss()
	if !d.require(found, check.DamageContained, "comparisons have not stopped the damaged replica on node %v", victim) {
		return
	}
	damagedSnapshot := d.replicaOn(victim).Raft.Snapshot
	d.requireContained(victim, damagedSnapshot)
	if chance.Chance(0.7) {
		d.reboot(victim)
		d.requireContained(victim, damagedSnapshot)
	}
	if r.elastic() {
		d.sleep(2 * r.plan.Elastic.Grace)
		d.require(r.newestMap().Owns(ring.NodeID(victim), d.partition), check.DamageContained, "healing has replaced a quarantined replica")
	}
	if chance.Chance(0.5) { // a crash interrupts the first attempt
		d.requestRebuild(victim)
		d.sleep(time.Duration(chance.IntN(int(8 * r.plan.Disk.Sync))))
		d.reboot(victim)
	}
	d.requireRebuilt(victim, voters)
}

// compareWithoutMajority takes so many sound replicas down that the others cannot outvote the damaged replica.
func (d *drill) compareWithoutMajority(victim actors.NodeID, sound []actors.NodeID) {
	absent, witness := sound[:len(sound)/2], sound[len(sound)-1]
	for _, n := range absent {
		d.run.world.Crash(n)
	}
	noticed := d.compareUntil(func() bool { return d.replicaOn(witness).Comparison.Differs })
	d.require(noticed, check.DamageContained, "node %v reports no difference from the damaged replica on node %v", witness, victim)
	d.require(!d.stopped(victim), check.SoundNotAccused, "the replica on node %v stopped, although no majority differs from it", victim)
	for _, n := range absent {
		d.run.boot(n)
	}
}

// requireContained checks that a quarantined replica neither answers reads nor supplies its snapshot, while the others serve.
func (d *drill) requireContained(victim actors.NodeID, damagedSnapshot raft.Index) {
	get := store.Op{Kind: store.Get, Key: d.key("a")}
	d.write()
	got := d.do(get)[0].Value
	d.require(string(got) == soundValue, check.DamageContained, "a read returned %q after the damaged replica had stopped", got)
	d.require(d.replicaOn(victim).Comparison.Stage == message.Quarantined, check.DamageContained, "node %v has forgotten its quarantine", victim)

	read := message.Request{Read: true, Reached: 1, Body: store.Command{Ops: []store.Op{get}}.AppendTo(nil)}
	response, _ := d.call(peerOf(victim, d.partition), read).(message.Response)
	d.require(response.Outcome == message.NotLeader, check.DamageContained, "the quarantined replica answered a read with %v", response.Outcome)

	files, _ := d.run.disks[victim].Offline().List()
	for term := range d.run.monitor.consensus.NewestTerm(d.group()) + 1 {
		if group := raft.GroupID(d.group()); slices.Contains(files, fileOf(group, damagedSnapshot, term)) {
			answer := d.askForPiece(victim, snapshot.PieceRequest{Group: group, Index: damagedSnapshot, Term: term})
			d.require(answer == snapshot.Gone, check.DamageContained, "the quarantined replica on node %v supplies its snapshot", victim)
			return
		}
	}
	d.require(damagedSnapshot == 0, check.DamageContained, "the quarantined replica on node %v has not kept its snapshot", victim)
}

// A pieceAsker is a client's actor that requests one piece of a snapshot, as a backup does.
type pieceAsker struct {
	from    actors.NodeID
	request snapshot.PieceRequest
	piece   *snapshot.Piece
}

func (a *pieceAsker) Receive(ctx actors.Context, _ actors.Ref, m actors.Message) {
	switch m := m.(type) {
	case actors.Started:
		ctx.Send(actors.Ref{Node: a.from, Name: snapshot.Name}, a.request)
	case snapshot.Piece:
		a.piece = &m
	}
}

func (d *drill) askForPiece(n actors.NodeID, request snapshot.PieceRequest) snapshot.Answer {
	const firstAsker = actors.ClientBit | 1<<20
	asker, faults := &pieceAsker{from: n, request: request}, &d.run.monitor.storeFaults
	faults.askers++
	d.run.world.AddNode(firstAsker+faults.askers, func(spawn func(string, actors.Actor) actors.Ref) { spawn(snapshot.Name, asker) })
	d.run.waitFor(func() bool { return asker.piece != nil }, healLimit)
	if asker.piece == nil {
		return snapshot.Wait
	}
	return asker.piece.Answer
}

func (d *drill) requestRebuild(n actors.NodeID) {
	d.run.monitor.consensus.RebuildRequested(d.group(), check.Node(n))
	d.run.world.Send(peerOf(n, d.partition), message.RebuildRequest{Applied: d.replicaOn(n).Raft.Delivered})
}

// requireRebuilt has a quarantined replica rebuilt. It must then equal the others, stay in service, and be able to lead.
func (d *drill) requireRebuilt(victim actors.NodeID, voters []actors.NodeID) {
	if d.replicaOn(victim).Comparison.Stage == message.Quarantined {
		d.requestRebuild(victim)
	}
	repaired := d.run.eventually(healLimit, func() bool {
		d.write()
		s := d.replicaOn(victim)
		return s.Stopped == "" && !s.Raft.Damaged
	})
	if !d.require(repaired, check.DamageContained, "the replica on node %v was not rebuilt on request", victim) {
		return
	}
	d.run.monitor.storeFaults.damaged = replicaID{}
	hasDoubts := func(n actors.NodeID) bool {
		c := d.replicaOn(n).Comparison
		return c.Stage != message.Compared || c.Differs
	}
	agree := d.compareUntil(func() bool { return !slices.ContainsFunc(voters, hasDoubts) })
	d.require(agree, check.DamageContained, "the replicas do not agree after node %v was rebuilt", victim)
	d.reboot(victim)
	d.write()
	d.run.checkConvergence()
}

// damage overwrites soundValue in the memory of the replica that a drill has chosen, once.
func (m *observedMachine) damage() {
	f := &m.monitor.storeFaults
	if f.isDamaged || !m.isChosenForDamage() {
		return
	}
	f.isDamaged = true
	for item := range node.StoreOf(m.StateMachine).Items() {
		if len(item.Chunks) == 1 && string(item.Chunks[0]) == soundValue {
			copy(item.Chunks[0], corruptValue)
		}
	}
}

func (m *observedMachine) isChosenForDamage() bool {
	return m.monitor.storeFaults.damaged == replicaID{m.group, actors.NodeID(m.node)}
}

// fatalValue is the value of a write at which stores panic while storeFaults.fatal is set.
const fatalValue = "a fatal value"

func (m *observedMachine) panicIfFatal(e raft.Entry) {
	if f := &m.monitor.storeFaults; f.fatal && bytes.Contains(e.Data, []byte(fatalValue)) {
		f.fatalAt = e.Index
		panic(injectedPanic)
	}
}

// panicInStore makes a write panic outside of any rollback. Only its partition may stop, also after restarts, and a corrected
// binary must continue with all data.
func (d *drill) panicInStore() {
	r, faults := d.run, &d.run.monitor.storeFaults
	if !d.needs(r.partitions() > 1, "two partitions") {
		return
	}
	voters := append(d.followers(), d.leader())
	d.do(store.Op{Kind: store.Put, Key: d.key("a"), Value: []byte(soundValue)})
	faults.fatal = true
	write := d.newRequest(store.Op{Kind: store.Put, Key: d.key("b"), Value: []byte(fatalValue)})
	write.Timeout = 4 * electionTimeout
	d.submit(r.clients[0], write)
	r.waitFor(func() bool { return write.done }, healLimit)
	d.require(errors.Is(write.Err, router.ErrUnknown), check.PanicsContained, "a write that panicked returned %v", write.Err)
	for _, corrected := range []bool{false, true} {
		namesEntry := func(n actors.NodeID) bool {
			return strings.Contains(d.replicaOn(n).Stopped, fmt.Sprintf("entry %d ", faults.fatalAt))
		}
		named := r.eventually(healLimit, func() bool { return slices.ContainsFunc(voters, namesEntry) })
		d.require(named, check.PanicsContained, "no replica names entry %d, at which it has panicked", faults.fatalAt)

		other := (d.partition + 1) % r.partitions()
		q := d.newRequest(store.Op{Kind: store.Delete, Key: []byte("{" + string(r.keyIn(other)) + "}other")})
		q.Partition = other
		d.submit(r.clients[0], q)
		r.waitFor(func() bool { return q.done }, healLimit)
		d.require(q.done && q.Err == nil, check.PanicsContained, "a write to another partition failed: %v", q.Err)

		faults.fatal = !corrected
		for _, n := range voters {
			d.reboot(n)
		}
	}
	values := d.do(store.Op{Kind: store.Get, Key: d.key("a")}, store.Op{Kind: store.Get, Key: d.key("b")})
	isWhole := string(values[0].Value) == soundValue && string(values[1].Value) == fatalValue
	d.require(isWhole, check.PanicsContained, "a corrected binary has not replayed the whole log")
	r.checkConvergence()
}
