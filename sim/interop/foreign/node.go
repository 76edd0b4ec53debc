package foreign

import (
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
)

// Tick is the interval between calls of [Core.Tick], on the node's clock.
const Tick = 10 * time.Millisecond

const (
	nodeName = "replica"
	logName  = "raft"
)

type (
	tick     struct{}
	transfer struct{ to raft.ID }
	change   struct {
		from   raft.Configuration
		voters []raft.ID
	}
)

// An observer is the harness, which sees what all nodes do.
type observer interface {
	// Applied is called for every entry that is applied, with the hash of the resulting state.
	Applied(id raft.ID, e raft.Entry, state uint64)
	// Configured is called when replica id has applied the membership change at index i or a later change, and will
	// still know it after a crash.
	Configured(id raft.ID, i raft.Index)
	// Resumed is called when replica id continues from a durable snapshot at index i, whose hash is state. The snapshot
	// is its own from before a restart, or comes from another replica.
	Resumed(id raft.ID, i raft.Index, state uint64)
	// Restored is called when a replica's state was replaced by another replica's snapshot.
	Restored(id raft.ID)
	// Committed returns the last entry that any replica has applied.
	Committed() raft.Index
	// Allowed is called when a read at replica id gets its read index. The argument decided is the last entry that any
	// replica had applied when the read was requested.
	Allowed(id raft.ID, decided, index raft.Index)
}

// A node drives one replica of a library, and the map it replicates.
type node struct {
	library Library
	config  Config
	// captureEvery is the number of entries between snapshots. Zero means no snapshots.
	captureEvery raft.Index
	observer     observer

	core    Core // nil until the log is open
	machine *machine
	// busy is set while a Ready is being synced. No further Ready is taken from the core meanwhile.
	busy        bool
	syncs       uint64
	after       map[uint64]func(actors.Context) // the function to call after each sync, by its mark
	snapshots   snapshots
	incarnation uint64 // makes the names of reads unique across restarts
	readCount   uint64
	writes      map[uint64]write // each client's last write that was proposed here
	reads       []*read          // in the order of their arrival
}

// Receive implements [actors.Actor].
func (n *node) Receive(ctx actors.Context, from actors.Ref, m actors.Message) {
	if opened, ok := m.(actors.LogOpened); ok {
		n.start(ctx, opened)
		return
	}
	if n.core == nil {
		if _, ok := m.(actors.Started); ok {
			ctx.Disk().OpenLog(logName)
		}
		return // the node is not listening yet
	}
	switch m := m.(type) {
	case tick:
		n.core.Tick()
		n.askAgain(ctx.Now())
		ctx.After(Tick, tick{})
	case Packet:
		n.core.Step(m.Bytes)
	case request:
		n.serve(ctx, from, m.command)
	case snapshotRequest:
		n.sendSnapshot(ctx, from, m)
	case image:
		n.receiveImage(ctx, m)
	case transfer:
		n.core.(FullCore).Transfer(m.to)
	case change:
		n.core.(FullCore).Change(m.from, m.voters)
	case actors.LogSynced:
		n.synced(ctx, m)
	}
}

// start recovers the replica from its log.
func (n *node) start(ctx actors.Context, opened actors.LogOpened) {
	if opened.Err != nil {
		ctx.Halt(opened.Err)
		return
	}
	n.snapshots.images = map[raft.Index]image{}
	n.after = map[uint64]func(actors.Context){}
	n.writes = map[uint64]write{}
	n.machine = newMachine()
	n.incarnation = ctx.Rand()
	saved := n.recover(opened.Records)
	if saved.Snapshot.Index > 0 {
		n.restore(saved.Snapshot)
	}
	n.core = n.library.New(n.config, saved)
	ctx.After(Tick, tick{})
}

// recover rebuilds the saved state from the records of a log.
func (n *node) recover(records [][]byte) (saved Saved) {
	for _, b := range records {
		r, err := decodeRecord(b)
		if err != nil {
			panic(fmt.Sprintf("a record that this harness did not write: %v", err))
		}
		if i := r.image; i.snapshot.Index > 0 {
			n.snapshots.images[i.snapshot.Index] = i
			continue
		}
		saved.fold(r.Saved)
	}
	return saved
}

// Flush implements [actors.Flusher]. It handles the core's pending work until a sync is in progress.
func (n *node) Flush(ctx actors.Context) {
	for n.core != nil && !n.busy {
		ready, any := n.core.Ready()
		if !any {
			return
		}
		n.handle(ctx, ready)
	}
}

// handle saves a Ready, and does the work that need not wait for the sync.
func (n *node) handle(ctx actors.Context, r Ready) {
	if r.Changed {
		ctx.Disk().AppendLog(logName, record{Saved: r.Saved}.appendTo(nil))
	}
	n.send(ctx, r.Messages, true)
	n.busy = r.MustSync
	if r.MustSync {
		n.sync(ctx, func(ctx actors.Context) { n.finish(ctx, r) })
	}
	if r.Restored.Index == 0 {
		n.apply(ctx, r)
	}
	n.fetch(ctx, r.Fetch)
	if !r.MustSync {
		n.finish(ctx, r)
	}
	n.capture(ctx)
}

// sync makes everything appended so far durable and then calls done.
func (n *node) sync(ctx actors.Context, done func(actors.Context)) {
	n.syncs++
	n.after[n.syncs] = done
	ctx.Disk().SyncLog(logName, n.syncs)
}

func (n *node) synced(ctx actors.Context, m actors.LogSynced) {
	if m.Err != nil {
		ctx.Halt(m.Err)
		return
	}
	done := n.after[m.Mark]
	delete(n.after, m.Mark)
	done(ctx)
}

// finish completes a Ready that has been saved.
func (n *node) finish(ctx actors.Context, r Ready) {
	n.busy = false
	if r.Restored.Index > 0 {
		n.restore(r.Restored) // only now does the durable log begin at this snapshot
		n.observer.Restored(n.config.ID)
		n.observer.Configured(n.config.ID, r.Restored.Index)
		n.apply(ctx, r)
	}
	for _, e := range r.Committed {
		if e.Kind == raft.Membership {
			n.observer.Configured(n.config.ID, e.Index)
		}
	}
	n.send(ctx, r.Messages, false)
	n.core.Advance()
}

// send sends the messages that may leave before the sync if early is set, and otherwise the remaining messages.
func (n *node) send(ctx actors.Context, packets []Packet, early bool) {
	for _, p := range packets {
		if p.Early == early {
			ctx.Send(refOf(p.To), p)
		}
	}
}

func refOf(id raft.ID) actors.Ref { return actors.Ref{Node: actors.NodeID(id), Name: nodeName} }

// apply applies the committed entries, and answers their clients.
func (n *node) apply(ctx actors.Context, r Ready) {
	for _, e := range r.Committed {
		c, result, done := n.machine.apply(e)
		n.observer.Applied(n.config.ID, e, n.machine.hash)
		if e.Kind == raft.Membership {
			n.snapshots.changed = e.Index
		}
		if w, waits := n.writes[c.client]; done && waits && w.serial == c.serial {
			delete(n.writes, c.client)
			ctx.Send(w.from, response{c.serial, result})
		}
	}
	n.serveReads(ctx, r.Reads)
}

// askAgain is how long a read waits for its index before it asks once more.
const askAgain = 5 * Tick

// A write is a proposed command that waits to be applied.
type write struct {
	serial uint64
	from   actors.Ref
}

// A read waits for its read index, and then until the state machine has applied that index.
type read struct {
	name      []byte
	key       []byte
	serial    uint64
	from      actors.Ref
	asked     time.Duration
	known     bool
	index     raft.Index
	committed raft.Index // the commit index when the read was requested
}

// serve starts a client's command, or refuses it.
func (n *node) serve(ctx actors.Context, from actors.Ref, c command) {
	var taken bool
	if c.op.Kind == store.Get {
		taken = n.beginRead(ctx, from, c)
	} else {
		taken = n.core.Propose(c.appendTo(nil))
		n.writes[c.client] = write{c.serial, from}
	}
	if !taken {
		ctx.Send(from, response{serial: c.serial})
	}
}

func (n *node) beginRead(ctx actors.Context, from actors.Ref, c command) bool {
	n.readCount++
	name := binary.LittleEndian.AppendUint64(nil, n.incarnation)
	name = binary.LittleEndian.AppendUint64(name, n.readCount)
	r := &read{name: name, key: c.op.Key, serial: c.serial, from: from, asked: ctx.Now(), committed: n.observer.Committed()}
	if !n.core.ReadIndex(name) {
		return false
	}
	n.reads = append(n.reads, r)
	return true
}

// askAgain repeats the requests of reads that have had no answer for a while. It uses the same names, as a library that
// may lose a request expects.
func (n *node) askAgain(now time.Duration) {
	n.reads = slices.DeleteFunc(n.reads, func(r *read) bool { return now-r.asked > callTimeout })
	for _, r := range n.reads {
		if waited := (now - r.asked) / Tick * Tick; !r.known && waited > 0 && waited%askAgain == 0 {
			n.core.ReadIndex(r.name)
		}
	}
}

// serveReads answers the reads whose index is known and applied.
func (n *node) serveReads(ctx actors.Context, states []ReadState) {
	for _, s := range states {
		n.allow(s)
	}
	n.reads = slices.DeleteFunc(n.reads, func(r *read) bool {
		served := r.known && r.index <= n.machine.applied
		if served {
			ctx.Send(r.from, response{r.serial, n.machine.read(r.key)})
		}
		return served
	})
}

// allow assigns a read its read index.
func (n *node) allow(s ReadState) {
	for _, r := range n.reads {
		if !r.known && string(r.name) == string(s.Name) {
			r.known, r.index = true, s.Index
			n.observer.Allowed(n.config.ID, r.committed, r.index)
		}
	}
}

// snapshots holds the durable snapshots of the state machine.
type snapshots struct {
	images    map[raft.Index]image
	capturing bool
	captured  raft.Index // the index of the last snapshot that was written or restored
	changed   raft.Index // the index of the last applied membership change
}

// capture writes a snapshot if one is due.
func (n *node) capture(ctx actors.Context) {
	core, ok := n.core.(FullCore)
	if !ok || n.snapshots.capturing || !n.dueToCapture() {
		return
	}
	i := image{core.Snapshot(), n.machine.encode()}
	if i.snapshot.Index != n.machine.applied {
		panic(fmt.Sprintf("applied up to %d; the core says %v", n.machine.applied, i.snapshot))
	}
	n.snapshots.capturing = true
	n.store(ctx, i, func() {
		n.snapshots.capturing = false
		if i.snapshot.Index > n.snapshots.captured {
			n.snapshots.captured = i.snapshot.Index
			core.Captured(i.snapshot)
		}
	})
}

// dueToCapture reports whether the log has grown enough since the last snapshot, or the members have changed. A RawNode
// rejects a snapshot whose configuration does not include it.
func (n *node) dueToCapture() bool {
	return n.captureEvery > 0 &&
		(n.machine.applied >= n.snapshots.captured+n.captureEvery || n.snapshots.changed > n.snapshots.captured)
}

// store makes a snapshot durable and then calls done.
func (n *node) store(ctx actors.Context, i image, done func()) {
	ctx.Disk().AppendLog(logName, record{image: i}.appendTo(nil))
	n.sync(ctx, func(actors.Context) {
		n.snapshots.images[i.snapshot.Index] = i
		done()
	})
}

// restore replaces the state machine's state with a durable snapshot.
func (n *node) restore(s raft.Snapshot) {
	i, held := n.snapshots.images[s.Index]
	if !held || !i.snapshot.Equal(s) {
		panic(fmt.Sprintf("restoring %v; held is %v", s, i.snapshot))
	}
	m, err := decodeMachine(i.state)
	if err != nil {
		panic(err)
	}
	n.machine = m
	n.snapshots.captured = max(n.snapshots.captured, s.Index)
	n.observer.Resumed(n.config.ID, s.Index, n.machine.hash)
}

// fetch requests a snapshot that the core needs. It needs no retries of its own, because the leader repeats its offer.
func (n *node) fetch(ctx actors.Context, o raft.SnapshotOffer) {
	if o.Index > 0 {
		ctx.Send(refOf(o.From), snapshotRequest{o.Index, o.Term})
	}
}

// sendSnapshot sends a snapshot that another node has requested, if this node has it.
func (n *node) sendSnapshot(ctx actors.Context, to actors.Ref, w snapshotRequest) {
	if i, held := n.snapshots.images[w.index]; held && i.snapshot.Term == w.term {
		ctx.Send(to, i)
	}
}

func (n *node) receiveImage(ctx actors.Context, i image) {
	n.store(ctx, i, func() { n.core.(FullCore).Install(i.snapshot) })
}
