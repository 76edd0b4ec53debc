package interop

import (
	"io"
	"log"
	"maps"
	"slices"

	etcd "go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/sim/interop/foreign"
)

// trailing is how many entries a RawNode keeps from before its newest snapshot.
const trailing = 3

// theirs is a RawNode behind an adapter.
type theirs struct {
	config  foreign.Config
	node    *etcd.RawNode
	storage *storage
	ready   etcd.Ready
	info    entryInfo
	newest  raft.Stamp    // the highest stamp that this replica has assigned or seen
	mark    raft.Snapshot // the snapshot metadata for all entries returned as committed
	// captured is a snapshot that this replica has written, but not yet recorded in its log.
	captured raft.Snapshot
	// known is the index up to which the RawNode's initial configuration includes all membership changes.
	known      raft.Index
	ticks      int
	heartbeats uint64          // heartbeats sent
	sent       map[raft.ID]int // when a snapshot was last sent to each follower
	offer      raft.Message    // the last snapshot offer that was received
	fetch      raft.SnapshotOffer
}

// A storage is the library's in-memory storage, with the replica's initial state.
type storage struct {
	*etcd.MemoryStorage
	state *pb.ConfState
	hard  *pb.HardState
}

// InitialState implements [etcd.Storage].
func (s *storage) InitialState() (*pb.HardState, *pb.ConfState, error) { return s.hard, s.state, nil }

func newTheirs(c foreign.Config, saved foreign.Saved) *theirs {
	t := &theirs{config: c, mark: saved.Snapshot, known: max(saved.Commit, saved.Snapshot.Index), sent: map[raft.ID]int{}}
	if t.mark.Index == 0 {
		t.mark.Configuration = raft.Configuration{Voters: c.Voters}
	}
	t.fillStorage(saved)
	node, err := etcd.NewRawNode(&etcd.Config{
		ID: uint64(c.ID), ElectionTick: c.Election, HeartbeatTick: c.Heartbeat, Storage: t.storage,
		Applied: uint64(t.mark.Index), MaxSizePerMsg: c.MessageBytes, MaxInflightMsgs: c.Inflight,
		CheckQuorum: c.CheckQuorum, PreVote: c.PreVote, DisableProposalForwarding: true, StepDownOnRemoval: true,
		Logger: &etcd.DefaultLogger{Logger: log.New(io.Discard, "", 0)},
	})
	must(err)
	t.node = node
	return t
}

// fillStorage loads the saved state into the storage. It uses the last configuration that was durably applied, not the
// snapshot's configuration. Otherwise the replica could vote in a group that no longer exists.
func (t *theirs) fillStorage(saved foreign.Saved) {
	entries := theirEntries(saved.Entries)
	t.info = newEntryInfo(t.mark)
	t.info.note(entries)
	t.newest = t.info.stamp(t.mark.Index + raft.Index(len(entries)))
	t.storage = &storage{MemoryStorage: etcd.NewMemoryStorage(), state: confState(t.info.configuration(t.known))}
	if t.mark.Index > 0 {
		must(t.storage.ApplySnapshot(theirSnapshot(t.mark)))
	}
	must(t.storage.Append(entries))
	t.storage.hard = &pb.HardState{Term: new(uint64(saved.Vote.Term)), Vote: new(uint64(saved.Vote.For)), Commit: new(uint64(t.known))}
}

// theirSnapshot converts snapshot metadata for a RawNode. The snapshot's data is stored elsewhere.
func theirSnapshot(s raft.Snapshot) *pb.Snapshot {
	return &pb.Snapshot{Data: s.AppendTo(nil), Metadata: &pb.SnapshotMetadata{
		Index: new(uint64(s.Index)), Term: new(uint64(s.Term)), ConfState: confState(s.Configuration)}}
}

// Tick implements [foreign.Core]. It also reports snapshots as failed after a while, because a snapshot may be lost in
// transit, and a RawNode waits until it is told so.
func (t *theirs) Tick() {
	t.ticks++
	t.node.Tick()
	for _, id := range slices.Sorted(maps.Keys(t.sent)) {
		if t.ticks > t.sent[id]+t.config.Election {
			delete(t.sent, id)
			t.node.ReportSnapshot(uint64(id), etcd.SnapshotFailure)
		}
	}
}

func (t *theirs) leads() bool { return t.node.BasicStatus().RaftState == etcd.StateLeader }

// Propose implements [foreign.Core]. It leaves a gap after the newest stamp for the term's first entry, which the
// adapter may not have seen yet.
func (t *theirs) Propose(data []byte) bool {
	if !t.leads() {
		return false
	}
	t.newest = max(t.newest+2, raft.Stamp(t.ticks)*raft.Stamp(foreign.Tick))
	return t.node.Propose(pack(t.newest, raft.Command, data)) == nil
}

// ReadIndex implements [foreign.Core].
func (t *theirs) ReadIndex(name []byte) bool {
	if !t.leads() {
		return false
	}
	t.node.ReadIndex(name)
	return true
}

// Step implements [foreign.Core].
func (t *theirs) Step(b []byte) {
	m, err := raft.DecodeMessage(b)
	must(err)
	if m.Kind == raft.OfferSnapshot {
		t.receiveOffer(m)
		return
	}
	if translated, ok := toTheirs(m); ok {
		_ = t.node.Step(translated) // an error only explains why the message is ignored
	}
}

// receiveOffer starts fetching an offered snapshot, unless the snapshot is outdated. The offer is also a message from a
// leader, so the RawNode must first see it, in order to accept or reject its term.
func (t *theirs) receiveOffer(m raft.Message) {
	_ = t.node.Step(&pb.Message{Type: pb.MsgHeartbeat.Enum(), From: new(uint64(m.From)),
		To: new(uint64(m.To)), Term: new(uint64(m.Term))})
	if status := t.node.BasicStatus(); raft.Term(status.GetTerm()) != m.Term {
		return
	}
	t.offer = m
	if m.Index <= t.mark.Index {
		t.Install(raft.Snapshot{Index: m.Index, Term: m.LogTerm, Configuration: t.mark.Configuration}) // the RawNode responds with its own position
		return
	}
	t.fetch = raft.SnapshotOffer{From: m.From, Index: m.Index, Term: m.LogTerm}
}

// Install implements [foreign.FullCore].
func (t *theirs) Install(s raft.Snapshot) {
	_ = t.node.Step(&pb.Message{Type: pb.MsgSnap.Enum(), From: new(uint64(t.offer.From)), To: new(uint64(t.offer.To)),
		Term: new(uint64(t.offer.Term)), Snapshot: theirSnapshot(s)})
}

// Snapshot implements [foreign.FullCore].
func (t *theirs) Snapshot() raft.Snapshot { return t.mark }

// Captured implements [foreign.FullCore].
func (t *theirs) Captured(s raft.Snapshot) {
	_, err := t.storage.CreateSnapshot(uint64(s.Index), confState(s.Configuration), s.AppendTo(nil))
	if err == etcd.ErrSnapOutOfDate {
		return // a newer snapshot was installed in the meantime
	}
	must(err)
	t.captured = s
	if first, _ := t.storage.FirstIndex(); uint64(s.Index) >= first+trailing {
		must(t.storage.Compact(uint64(s.Index) - trailing))
	}
}

// Transfer implements [foreign.FullCore].
func (t *theirs) Transfer(to raft.ID) {
	if t.leads() {
		t.node.TransferLeader(uint64(to))
	}
}

// Ready implements [foreign.Core].
func (t *theirs) Ready() (foreign.Ready, bool) {
	var out foreign.Ready
	out.Fetch, t.fetch = t.fetch, raft.SnapshotOffer{}
	out.Saved.Snapshot, t.captured = t.captured, raft.Snapshot{}
	t.ready = etcd.Ready{}
	if t.node.HasReady() {
		t.ready = t.node.Ready()
		t.translate(&out)
	}
	hard := t.storage.hard
	out.Saved.Vote = raft.Vote{Term: raft.Term(hard.GetTerm()), For: raft.ID(hard.GetVote())}
	out.Saved.Commit = raft.Index(hard.GetCommit())
	out.Changed = out.Changed || out.Saved.Snapshot.Index > 0
	return out, out.Changed || out.Fetch.Index > 0 || t.ready.MustSync || len(out.Messages) > 0 ||
		len(out.Committed) > 0 || len(out.Reads) > 0 || t.ready.SoftState != nil
}

// translate adds the RawNode's pending work to out.
func (t *theirs) translate(out *foreign.Ready) {
	rd := &t.ready
	if !etcd.IsEmptyHardState(rd.HardState) {
		t.storage.hard, out.Changed = rd.HardState, true
	}
	if !etcd.IsEmptySnap(rd.Snapshot) {
		t.restore(out)
	}
	t.info.note(rd.Entries)
	for _, e := range rd.Entries {
		t.newest = max(t.newest, t.info.stamp(raft.Index(e.GetIndex())))
	}
	out.Changed = out.Changed || len(rd.Entries) > 0
	reconfigured := t.reconfigure(rd.CommittedEntries)
	out.Changed = out.Changed || reconfigured
	out.MustSync = rd.MustSync || out.Restored.Index > 0 || reconfigured
	out.Saved.Entries = t.info.entries(rd.Entries)
	out.Committed = t.info.entries(rd.CommittedEntries)
	for _, e := range out.Committed {
		t.mark.Index, t.mark.Term, t.mark.Stamp = e.Index, e.Term, e.Stamp
	}
	for _, m := range rd.Messages {
		if m.GetTerm() >= t.storage.hard.GetTerm() {
			out.Messages = append(out.Messages, t.translateMessage(m))
		} // otherwise the message is from an earlier leadership, and the log has diverged since
	}
	for _, s := range rd.ReadStates {
		out.Reads = append(out.Reads, foreign.ReadState{Index: raft.Index(s.Index), Name: s.RequestCtx})
	}
}

// restore resets the log to a snapshot that the RawNode has accepted.
func (t *theirs) restore(out *foreign.Ready) {
	s, err := raft.DecodeSnapshot(t.ready.Snapshot.GetData())
	must(err)
	out.Restored, out.Saved.Snapshot = s, s
	t.mark, t.info = s, newEntryInfo(s)
	t.newest = max(t.newest, s.Stamp)
}

// translateMessage translates a message and adds the entries and positions from the log.
func (t *theirs) translateMessage(m *pb.Message) foreign.Packet {
	out := toOurs(m)
	out.Entries = t.info.entries(m.GetEntries())
	switch out.Kind {
	case raft.Heartbeat:
		out.Index, out.LogTerm = t.position(out.Commit)
		t.heartbeats++
		out.Round = roundFor(out.Round, t.heartbeats)
	case raft.TimeoutNow:
		last, _ := t.storage.LastIndex()
		out.Index, out.LogTerm = t.position(raft.Index(last))
	case raft.OfferSnapshot:
		t.sent[out.To] = t.ticks
	}
	c := claimOf(out)
	return packet(out, c.Kind == foreign.Leads)
}

// position returns the index and term of entry i, or zeros if the log does not have it.
func (t *theirs) position(i raft.Index) (raft.Index, raft.Term) {
	term, err := t.storage.Term(uint64(i))
	if err != nil || term == 0 {
		return 0, 0
	}
	return i, raft.Term(term)
}

// Advance implements [foreign.Core].
func (t *theirs) Advance() {
	if !etcd.IsEmptySnap(t.ready.Snapshot) {
		must(t.storage.ApplySnapshot(t.ready.Snapshot))
	}
	must(t.storage.Append(t.ready.Entries))
	t.node.Advance(t.ready)
}
