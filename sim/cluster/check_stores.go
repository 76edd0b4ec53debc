package cluster

import (
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/disk"
)

// An observedMachine is a state machine that reports each entry to the checks as it is applied.
type observedMachine struct {
	peer.StateMachine
	group    check.Group
	node     check.Node
	monitor  *monitor
	restored bool       // it was restored from a snapshot, and nothing was applied since
	damaged  bool       // that snapshot was affected by a [damage]
	counts   workCounts // after the last entry
	applyPace
}

// An observedStore is an observedMachine that wraps a store.
type observedStore struct {
	*observedMachine
	peer.Store
}

var _ peer.Store = observedStore{}

// Apply and Restore are the methods that both fields have.

func (s observedStore) Apply(e raft.Entry) []byte { return s.observedMachine.Apply(e) }
func (s observedStore) Restore() peer.Restorer    { return s.observedMachine.Restore() }

// An observedDirectory is an observedMachine that wraps the directory group's state machine.
type observedDirectory struct {
	*observedMachine
	peer.Publisher
}

// complete returns m wrapped so that it has all the optional methods of the machine that it observes.
func (m *observedMachine) complete() peer.StateMachine {
	switch machine := m.StateMachine.(type) {
	case peer.Store:
		observed := observedStore{m, machine}
		observed.Observe(nil)
		return observed
	case peer.Publisher:
		return observedDirectory{m, machine}
	}
	return m
}

// Effort exaggerates the store's effort, so that short commands end a turn as long commands do in production.
func (s observedStore) Effort() time.Duration { return s.Store.Effort() * time.Duration(s.effort) }

// Bug fails the run if a command has panicked, although the store survives that.
func (s observedStore) Bug() error {
	err := s.Store.Bug()
	if err != nil && !strings.Contains(err.Error(), injectedPanic) {
		s.monitor.fail(check.NoPanic, s.node, fmt.Sprintf("%v: internal error: %v", s.group, err))
	}
	return err
}

// Applied is the event that observers of [sim.Shown] receive for each entry that a replica passes to its state machine.
type Applied struct {
	Group raft.GroupID
	Entry raft.Entry
}

// String names the partition and the entry.
func (a Applied) String() string { return fmt.Sprintf("%v applies %v", check.Group(a.Group), a.Entry) }

// Apply applies e and reports the resulting state to the checks.
func (m *observedMachine) Apply(e raft.Entry) []byte {
	m.panicIfFatal(e)
	m.beginEntry(e)
	applied := func() {}
	if m.group != check.DirectoryGroup && int(e.Index) > m.monitor.consensus.Committed(m.group) && e.Kind == raft.Command {
		if store, is := m.StateMachine.(check.Store); is {
			applied = m.monitor.contract.BeforeEntry(m.group, e, store)
		}
	}
	result := m.applyCopy(e)
	applied()
	m.endEntry(e, result)
	return result
}

func (m *observedMachine) beginEntry(e raft.Entry) {
	if d := m.monitor.storeFaults.damage; d != nil && d.group == m.group {
		d.holders[actors.NodeID(m.node)] = m.damaged
	}
	if m.restored {
		m.restored = false
		m.monitor.consensus.Restored(m.group, m.node, e.Index-1, m.hashAfter(e.Index-1))
	}
	m.spendApplyTime(e)
}

func (m *observedMachine) endEntry(e raft.Entry, result []byte) {
	m.monitor.world.Show(actors.NodeID(m.node), Applied{raft.GroupID(m.group), e})
	first := int(e.Index) > m.monitor.consensus.Committed(m.group)
	if first {
		m.monitor.newest[m.group] = m.StateMachine
	}
	m.monitor.consensus.Applied(m.group, m.node, e, m.hashAfter(e.Index))
	m.compareDigest(e.Index)
	switch {
	case m.group != check.DirectoryGroup:
		m.monitor.contract.EntryApplied(m.group, e, result)
		m.checkBackgroundWork(e, result, first)
		m.monitor.shortages.stateChanged(m, first)
		if first {
			m.monitor.rounds.EntryCommitted(m.group, e, result)
			m.monitor.recordUpload(m.group, e)
		}
	case first:
		m.monitor.mapCommitted(m.node, m.Read(nil, e.Stamp))
	}
	if first && e.Kind == raft.Membership && m.monitor.directory != nil {
		m.monitor.directory.MembersChanged(m.group)
	}
}

// hashAfter returns the hash that all replicas must have after the entry that m has applied last.
func (m *observedMachine) hashAfter(i raft.Index) uint64 {
	if !m.comparable(i) {
		return 0
	}
	return m.Summary().Hash
}

// applyCopy passes the state machine a copy of an entry, and overwrites the copy afterwards. A store must not retain a
// command's bytes, and any bytes that it did retain become wrong immediately.
func (m *observedMachine) applyCopy(e raft.Entry) []byte {
	lent := append(m.monitor.copied[:0], e.Data...)
	e.Data = lent
	m.alter(e.Index, lent)
	result := m.StateMachine.Apply(e)
	for i := range lent {
		lent[i] ^= 0xff
	}
	m.monitor.copied = lent
	return result
}

// An applyPace sets how fast a state machine applies entries, and how much it may apply in one turn of its actor.
type applyPace struct {
	turn   int           // the total size of the entries that one turn may apply
	entry  time.Duration // how long each entry takes
	effort int           // the factor by which a store's effort is multiplied
	slice  time.Duration // how long a slice of a job takes

	step    uint64 // the world's step in which the newest entry was applied
	applied int    // the total size of the entries applied in that step
}

// spendApplyTime charges the time that an entry takes, and checks that a turn does not apply more than its limit.
// During a turn the node sends no heartbeats and no responses.
func (m *observedMachine) spendApplyTime(e raft.Entry) {
	m.monitor.world.AddWork(actors.NodeID(m.node), m.entry)
	if m.entry > 0 {
		m.monitor.protocol.NodeWorks(m.node, m.entry)
	}
	weight := len(e.Data) + raft.EntryOverhead
	if step := m.monitor.world.Stats().Steps; step != m.step {
		m.step, m.applied = step, 0
	}
	if m.applied > 0 && m.applied+weight > m.turn {
		m.monitor.report(check.Violation{
			Check: check.TurnsShort, At: m.monitor.world.Now(), About: check.About{Group: m.group, Node: m.node, Index: e.Index},
			Text: fmt.Sprintf("%v: node %d applied entry %d in a turn that had already applied %d bytes; the limit per turn is %d",
				m.group, m.node, e.Index, m.applied, m.turn),
		})
		m.applied = 0 // report it only once
	}
	m.applied += weight
}

// compareEvery is the number of entries between two comparisons of the replicas' whole state. The hash of their replies
// is compared after every entry.
const compareEvery = 64

// A digester is a state machine that can hash its whole state.
type digester interface{ Digest() uint64 }

// compareDigest periodically reports the hash of the machine's whole state to the checks.
func (m *observedMachine) compareDigest(i raft.Index) {
	if d, can := m.StateMachine.(digester); can && i%compareEvery == 0 && m.comparable(i) && !m.damaged {
		m.monitor.consensus.StateHashed(m.group, m.node, i, d.Digest())
	}
}

// Restore wraps the restorer, so that the restored machine is observed too.
func (m *observedMachine) Restore() peer.Restorer {
	r := &observedRestorer{Restorer: m.StateMachine.Restore(), old: m}
	if d := m.monitor.storeFaults.damage; d != nil && d.group == m.group {
		r.damage = d
	}
	return r
}

type observedRestorer struct {
	peer.Restorer
	old *observedMachine
	// damage, unless it is nil, needs the whole state at once.
	damage *damage
	state  []byte
}

// Add passes a piece of the snapshot on, or keeps it for the damage.
func (r *observedRestorer) Add(piece []byte) error {
	if r.damage != nil {
		r.state = append(r.state, piece...)
		return nil
	}
	return r.mustSucceed(r.Restorer.Add(piece))
}

// mustSucceed fails the run if a snapshot cannot be restored. The disk's checksums catch damage before a piece gets
// here, so the state machine has written what it cannot read. The replica stops, which other checks notice much later.
func (r *observedRestorer) mustSucceed(err error) error {
	m := r.old
	if err != nil {
		m.monitor.report(check.Violation{
			Check: check.Recovery, At: m.monitor.world.Now(), About: check.About{Group: m.group, Node: m.node},
			Text: fmt.Sprintf("%v: node %d cannot restore an undamaged snapshot: %v", m.group, m.node, err),
		})
	}
	return err
}

// Machine returns the restored machine, wrapped in an observedMachine.
func (r *observedRestorer) Machine() (peer.StateMachine, error) {
	m := *r.old
	if r.damage != nil {
		r.state, m.damaged = r.damage.load(actors.NodeID(m.node), r.state)
		if err := r.Restorer.Add(r.state); err != nil {
			return nil, r.mustSucceed(err)
		}
	}
	var err error
	m.StateMachine, err = r.Restorer.Machine()
	m.restored, m.counts = true, workCounts{}
	if err == nil && m.group != check.DirectoryGroup {
		m.monitor.shortages.stateChanged(&m, false)
	}
	return m.complete(), r.mustSucceed(err)
}

// A diskObserver watches one disk, and reports to the checks which data has become durable.
type diskObserver struct {
	*monitor
	node check.Node
	// past holds the content of each journal generation that is still being rewritten, and so does not count yet.
	past map[string]*journal.Replay
	// kept are the files that were sealed and not removed by their owner; the harness may
	// have damaged them.
	kept map[string]bool
}

func newDiskObserver(w *monitor, n check.Node) diskObserver {
	return diskObserver{w, n, map[string]*journal.Replay{}, map[string]bool{}}
}

// Durable reports to the checks the saves that have become durable. They are in the journal's generations. An
// incomplete generation only repeats an earlier generation.
func (p diskObserver) Durable(log string, first int, records [][]byte) {
	if !isJournal(log) || p.node == check.Node(p.hidden) {
		return
	}
	if first == 0 {
		p.past[log] = &journal.Replay{}
	}
	for _, record := range records {
		if err := p.fold(log, record); err != nil {
			p.fail(check.Recovery, p.node, fmt.Sprintf("node %d wrote a record that cannot be read: %v", p.node, err))
		}
	}
}

func isJournal(log string) bool { return strings.HasPrefix(log, journal.Name+"-") }

// fold handles one record. Once a record completes a generation, that generation must hold everything that the previous
// generation held.
func (p diskObserver) fold(log string, record []byte) error {
	past := p.past[log]
	if past == nil {
		return p.save(record)
	}
	if err := past.Add(record); err != nil || !past.Complete() {
		return err
	}
	p.rewritten(past)
	delete(p.past, log)
	return nil
}

// rewritten reports the state of each group in a generation. A group may be missing only if nothing was saved for it,
// or if the journal has lost data.
func (p diskObserver) rewritten(past *journal.Replay) {
	states := map[check.Group]raft.State{}
	for _, s := range past.States() {
		if t := s.Tombstone; t != nil {
			s.State = raft.State{Vote: t.Vote, Floor: t.Floor, Damaged: t.Damaged}
		}
		states[check.Group(s.Group)] = s.State
	}
	for _, g := range p.consensus.Groups() {
		s, held := states[g]
		s.Damaged = s.Damaged || (!held && past.Lossy() && !p.isNewTo(g))
		p.consensus.JournalRewritten(g, p.node, s)
	}
}

// isNewTo reports whether a group was added to the cluster, and the node has never saved anything for it. The node then
// has nothing of that group to lose.
func (p diskObserver) isNewTo(g check.Group) bool {
	added := p.directory != nil && g != groupAt(ring.Directory) && g >= groupAt(p.directory.Map().InitialPartitions())
	return added && p.consensus.Replica(g, p.node) == check.ReplicaState{}
}

// save reports the saves in one record.
func (p diskObserver) save(record []byte) error {
	batch, err := journal.DecodeBatch(record)
	for _, a := range batch {
		if a.Tombstone != nil || a.Lost {
			p.protocol.ReplicaRemoved(check.Group(a.Group), p.node)
		}
		switch {
		case a.Tombstone != nil:
			p.consensus.ReplicaRemoved(check.Group(a.Group), p.node, *a.Tombstone)
		case a.Lost:
			p.consensus.SnapshotLost(check.Group(a.Group), p.node, a.Save.Vote)
		default:
			p.named(a.Group, a.Save.Snapshot)
			p.consensus.Synced(check.Group(a.Group), p.node, a.Save)
		}
	}
	return err
}

// named reports to the checks whether the snapshot that a durable save refers to exists.
func (p diskObserver) named(g raft.GroupID, s raft.Snapshot) {
	if s.Index > 0 {
		p.consensus.SnapshotReferenced(check.Group(g), p.node, s.Index, p.kept[fileOf(g, s.Index, s.Term)])
	}
}

// Sealed records that a file was sealed.
func (p diskObserver) Sealed(file string) { p.kept[file] = true }

// Discarded reports to the checks that a node has removed a snapshot.
func (p diskObserver) Discarded(file string, reads int) {
	if p.node == check.Node(p.hidden) {
		return
	}
	delete(p.kept, file)
	p.transfers.FileRemoved(p.node, file, reads)
	var group, index, term uint64
	if _, err := fmt.Sscanf(file, "snapshot-%d-%d-%d", &group, &index, &term); err == nil {
		p.consensus.SnapshotRemoved(check.Group(group), p.node, raft.Index(index))
	}
}

// Appended, Cut, Damaged and Removed complete the [disk.Observer] interface and do nothing. Data that is not durable
// guarantees nothing, damage does not revoke a guarantee, and removed data has been rewritten elsewhere.
func (p diskObserver) Appended(string, int, []byte) {}

// Cut does nothing; see Appended.
func (p diskObserver) Cut(string, int) {}

// Damaged does nothing; see Appended.
func (p diskObserver) Damaged(string) {}

// Removed does nothing; see Appended.
func (p diskObserver) Removed(string) {}

// replaced is called when the disk's content has been replaced.
func (p diskObserver) replaced(d *disk.Disk, kept map[string]bool) {
	clear(p.kept)
	maps.Copy(p.kept, kept) // any order: the result is a map
	clear(p.past)
	for _, log := range d.Logs() {
		records := d.Durable(log)
		if !isJournal(log) || len(records) == 0 {
			continue
		}
		past := &journal.Replay{}
		for _, record := range records {
			if past.Add(record) != nil || past.Complete() {
				break
			}
		}
		if !past.Complete() {
			p.past[log] = past
		}
	}
}
