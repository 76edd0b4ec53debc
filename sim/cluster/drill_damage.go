package cluster

import (
	"errors"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/snapshot"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
	"github.com/understudy-kv/understudy/sim/network"
	"github.com/understudy-kv/understudy/sim/plan"
)

// compareUntil has the partition compared again and again, beside writes, until a condition holds.
func (d *drill) compareUntil(done func() bool) bool {
	return d.compareBeside(d.writeUnlessDisputed, done)
}

// hasAltered reports whether a drill has changed the state of one of the group's replicas.
func (f *storeFaults) hasAltered(g check.Group) bool {
	return (f.damage != nil && f.damage.group == g) || (f.corruptedAt != 0 && f.corrupt.group == g)
}

// tryWrite submits a write, and waits for it. It returns nil as soon as the leader refuses data commands because of planted damage.
func (d *drill) tryWrite() *request {
	isRefused := func() bool {
		leader := d.leader()
		return leader != 0 && d.run.monitor.storeFaults.hasAltered(d.group()) && d.replicaOn(leader).Comparison.Disputed
	}
	if isRefused() {
		return nil
	}
	q := d.newRequest(store.Op{Kind: store.Delete, Key: d.key("other")})
	d.submit(d.run.clients[0], q)
	for range 2 * healLimit / electionTimeout {
		if d.run.waitFor(func() bool { return q.done }, electionTimeout) {
			break
		}
		if isRefused() {
			return nil
		}
	}
	return q
}

func (d *drill) writeUnlessDisputed() {
	if q := d.tryWrite(); q != nil {
		d.await(q)
	}
}

// writeUnderLoss is [drill.writeUnlessDisputed] on a network that loses messages. Like an application, it repeats a write that has timed out.
func (d *drill) writeUnderLoss() {
	switch q := d.tryWrite(); {
	case q == nil:
	case q.done && d.run.excuses(exempt.LossyDrill, outcomeUnknown(&q.Call)):
		d.writeUnlessDisputed()
	default:
		d.await(q)
	}
}

func (d *drill) compareBeside(write func(), done func() bool) bool {
	return d.run.eventually(2*healLimit, func() bool {
		d.run.requestComparison(d.partition, ^raft.Index(0))
		write()
		d.sleep(electionTimeout)
		return done()
	})
}

// damageMemory damages one kind of state on one replica, which may lead and supply a snapshot to another. The difference must
// be found, no sound replica may be stopped or dropped, and an operator must be able to make all replicas sound again.
func (d *drill) damageMemory() {
	voters := append(d.followers(), d.leader())
	if !d.needs(len(voters) >= safeFactor, "three replicas") {
		return
	}
	r, chance := d.run, d.run.plan.Seed.Stream("damaged replica")
	place, kind := chance.IntN(len(voters)), stateKinds[chance.IntN(len(stateKinds))]
	victim, sound := voters[place], slices.Delete(slices.Clone(voters), place, place+1)
	r.world.Note("damage: " + kind.name)
	damage := d.plantDamage(victim, voters, kind)
	switch chance.IntN(3) {
	case 0:
		if isRepaired := d.compareWithoutMajority(victim, sound, chance); isRepaired {
			d.requireAgreement(victim)
			return
		}
	case 1:
		d.copyDamage(victim, sound[:len(sound)/2], chance.Chance(0.5))
	}
	if r.elastic() && chance.Chance(0.5) {
		d.drainSound(sound[len(sound)-1])
	}

	endLoss := r.network.Add("drill", network.Loss{Chance: 0.1})
	isReported := func(n actors.NodeID) bool {
		c := d.replicaOn(n).Comparison
		return c.Differs && c.Stage >= message.Compared
	}
	found := d.compareBeside(d.writeUnderLoss, func() bool {
		isReportedOrGone := len(d.damaged(voters)) == 0 || isReported(victim)
		return d.stopped(victim) || (isReportedOrGone && r.excuses(exempt.CopiedWitness, damage.installs > 0))
	})
	endLoss()
	if !d.require(found, check.DamageContained, "comparisons have not found the damage of %s on node %v", kind.name, victim) {
		return
	}
	if d.stopped(victim) && len(d.damaged(voters)) == 1 {
		d.keepQuarantined(victim, chance)
	}
	for _, n := range d.damaged(voters) {
		d.rebuildFrom(sound[len(sound)-1], n)
	}
	d.requireAgreement(victim)
}

// plantDamage damages a replica in a group whose replicas have just been found equal.
func (d *drill) plantDamage(victim actors.NodeID, voters []actors.NodeID, kind stateKind) *damage {
	r := d.run
	d.do(store.Op{Kind: store.Put, Key: d.key("a"), Value: []byte(soundValue)})
	damage := newDamage(d.group(), kind.create(d))
	r.monitor.storeFaults.damage = damage
	d.require(d.compareUntil(d.allAgree), check.DamageContained, "sound replicas do not agree")
	r.world.Observe(sim.KindsOf(sim.Sent), func(e *sim.Event) {
		if m, is := e.Message.(snapshot.Fetched); is && m.Err == nil && check.Group(m.Group) == d.group() {
			damage.installs++
		}
	})
	d.compact(voters...)
	damage.victim = victim
	d.reboot(victim)
	d.write()
	r.checkConvergence()
	d.require(damage.holders[victim], check.DamageContained, "the snapshot on node %v lacks %s", victim, kind.name)
	d.compact(victim) // the damage reaches the disk
	return damage
}

// compact makes replicas write a snapshot of everything that is committed.
func (d *drill) compact(nodes ...actors.NodeID) {
	d.writeUnlessDisputed()
	last := raft.Index(d.run.monitor.consensus.Committed(d.group()))
	for _, n := range nodes {
		d.run.eventually(healLimit, func() bool {
			d.run.world.Send(peerOf(n, d.partition), journal.Compact{})
			d.sleep(promptly)
			return d.replicaOn(n).Raft.Snapshot >= last
		})
	}
}

func (d *drill) damaged(nodes []actors.NodeID) []actors.NodeID {
	return slices.DeleteFunc(slices.Clone(nodes), func(n actors.NodeID) bool { return !d.run.monitor.storeFaults.damage.holders[n] })
}

// allAgree reports whether every voter has completed a comparison without a difference.
func (d *drill) allAgree() bool {
	return !slices.ContainsFunc(append(d.followers(), d.leader()), func(n actors.NodeID) bool {
		c := d.replicaOn(n).Comparison
		return c.Stage != message.Compared || c.Differs
	})
}

func (d *drill) giveLead(n actors.NodeID) {
	d.run.eventually(healLimit, func() bool {
		if d.leader() != n {
			d.run.transfer(&plan.Strike{Target: plan.LeaderOf(d.partition), To: int(n)}, d.leader())
			d.sleep(promptly)
		}
		return d.leader() == n
	})
}

// copyDamage lets followers fall behind a damaged leader, so that they fetch its snapshot.
func (d *drill) copyDamage(victim actors.NodeID, followers []actors.NodeID, restarts bool) {
	for _, n := range followers {
		d.run.world.Crash(n)
	}
	const entryBytes = 5_000
	for range d.run.settings().Raft.TrailingBytes/entryBytes + 2 {
		d.do(store.Op{Kind: store.Put, Key: d.key("other"), Value: make([]byte, entryBytes)})
	}
	d.giveLead(victim)
	d.compact(victim)
	for _, n := range followers {
		d.run.boot(n)
	}
	d.writeUnlessDisputed()
	d.run.checkConvergence()
	if restarts {
		d.compact(followers...)
		for _, n := range append(slices.Clone(followers), victim) {
			d.reboot(n)
		}
	}
}

// drainSound asks to drain a node with a sound replica, which must stay while another replica is damaged.
func (d *drill) drainSound(n actors.NodeID) {
	const longerThanAnyWait = 45 * time.Second
	r := d.run
	if d.lacks(len(r.newestMap().Members) <= len(r.newestMap().OwnersOf(d.partition))) {
		return
	}
	voters := append(d.followers(), d.leader())
	r.request(directory.Command{Kind: directory.Drain, Nodes: ringIDs(n)})
	isDropped := func() bool { return !r.newestMap().Owns(ring.NodeID(n), d.partition) }
	r.world.RunUntil(func() bool { return r.over() || isDropped() }, longerThanAnyWait)
	d.require(!isDropped() || len(d.damaged(voters)) == 0, check.DamageContained, "a move has dropped the sound replica on node %v", n)
	r.request(directory.Command{Kind: directory.Keep, Nodes: ringIDs(n)})
}

// keepQuarantined checks that a replica stays quarantined through restarts and the grace period. It may leave its rebuild
// interrupted by a crash.
func (d *drill) keepQuarantined(victim actors.NodeID, chance *sim.Stream) {
	r, damagedSnapshot := d.run, d.replicaOn(victim).Raft.Snapshot
	d.requireContained(victim, damagedSnapshot)
	if chance.Chance(0.7) {
		d.reboot(victim)
		d.requireContained(victim, damagedSnapshot)
	}
	if r.elastic() {
		d.sleep(2 * r.plan.Elastic.Grace)
		d.require(r.newestMap().Owns(ring.NodeID(victim), d.partition), check.DamageContained, "healing has replaced a quarantined replica")
	}
	if chance.Chance(0.5) {
		d.requestRebuild(victim)
		d.sleep(time.Duration(chance.IntN(int(8 * r.plan.Disk.Sync))))
		d.reboot(victim)
	}
}

// compareWithoutMajority takes so many sound replicas down that the others cannot outvote the damaged replica. The partition
// must then refuse reads. It reports whether an operator has repaired the replica before the others returned.
func (d *drill) compareWithoutMajority(victim actors.NodeID, sound []actors.NodeID, chance *sim.Stream) (isRepaired bool) {
	absent, witness := sound[:len(sound)/2], sound[len(sound)-1]
	for _, n := range absent {
		d.run.world.Crash(n)
	}
	noticed := d.compareUntil(func() bool { return d.replicaOn(witness).Comparison.Differs })
	d.require(noticed, check.DamageContained, "node %v reports no difference from the damaged replica on node %v", witness, victim)
	d.require(!d.stopped(victim), check.SoundNotAccused, "the replica on node %v stopped, although no majority differs from it", victim)
	d.compareUntil(func() bool { return d.replicaOn(victim).Comparison.Differs })
	d.requireRefusal()
	if chance.Chance(0.5) {
		d.sleep(electionTimeout) // until the disks have recorded the dispute
		d.reboot(victim)
		d.reboot(witness)
		d.requireRefusal()
	}
	d.giveLead(witness) // a damaged leader could spread its damage to all replicas
	if isRepaired = chance.Chance(0.5); isRepaired {
		d.adoptFrom(witness, victim)
	}
	for _, n := range absent {
		d.run.boot(n)
	}
	return isRepaired
}

func (d *drill) requireRefusal() {
	q := d.newRequest(store.Op{Kind: store.Get, Key: d.key("a")})
	d.submit(d.run.clients[0], q)
	d.run.waitFor(func() bool { return q.done }, 2*healLimit)
	d.require(errors.Is(q.Err, router.ErrDisputed), check.DamageContained, "a read of replicas that are known to differ ended with %v", q.Err)
}

// adoptFrom sends the requests of 'understudy node trust' for a damaged replica that the partition needs for its majority, and for
// the copies that healing has made of it.
func (d *drill) adoptFrom(trusted, n actors.NodeID) {
	repaired := d.compareUntil(func() bool {
		damaged := d.damaged(d.run.running())
		if len(damaged) == 0 {
			return !d.replicaOn(trusted).Comparison.Disputed
		}
		d.giveLead(trusted)
		for _, n := range damaged {
			d.run.world.Send(peerOf(n, d.partition), message.RebuildRequest{Source: raft.ID(trusted), Comparison: d.replicaOn(n).Comparison.Entry})
		}
		d.sleep(promptly)
		return false
	})
	d.require(repaired, check.DamageContained, "the replica on node %v has not adopted the data of node %v", n, trusted)
	d.write()
}

// requireContained checks that a quarantined replica neither answers reads nor supplies its snapshot, while the others serve.
func (d *drill) requireContained(victim actors.NodeID, damagedSnapshot raft.Index) {
	get := store.Op{Kind: store.Get, Key: d.key("a")}
	d.write()
	got := d.do(get)[0].Value
	d.require(string(got) == soundValue, check.DamageContained, "a read returned %q after the damaged replica had stopped", got)
	d.require(d.replicaOn(victim).Comparison.Stage == message.Quarantined, check.DamageContained, "node %v has forgotten its quarantine", victim)

	const unusedID = 1 << 40 // the checks would confuse the answer with an answer to the node's controller
	read := message.Request{ID: unusedID, Read: true, Reached: 1, Body: store.Command{Ops: []store.Op{get}}.AppendTo(nil)}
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

// rebuildFrom sends the requests of 'understudy node trust' for one damaged replica.
func (d *drill) rebuildFrom(trusted, n actors.NodeID) {
	trust := func(to actors.NodeID) {
		request := message.RebuildRequest{Trusted: raft.ID(trusted), Comparison: d.replicaOn(to).Comparison.Entry}
		d.run.world.Send(peerOf(to, d.partition), request)
		d.sleep(promptly)
	}
	repaired := d.compareUntil(func() bool {
		switch s := d.replicaOn(n); {
		case s.Stopped == "" && !s.Raft.Damaged && len(d.damaged([]actors.NodeID{n})) == 0:
			return true
		case d.leader() != trusted:
			trust(d.leader())
		case s.Comparison.Stage == message.Quarantined:
			d.requestRebuild(n)
		default:
			trust(n)
		}
		return false
	})
	d.require(repaired, check.DamageContained, "the replica on node %v was not rebuilt from node %v", n, trusted)
}

// requireAgreement checks that the replicas are equal again, and that a rebuilt replica stays in service after a restart.
func (d *drill) requireAgreement(rebuilt actors.NodeID) {
	d.require(d.compareUntil(d.allAgree), check.DamageContained, "the replicas do not agree after node %v was rebuilt", rebuilt)
	d.reboot(rebuilt)
	d.write()
	d.run.checkConvergence()
}
