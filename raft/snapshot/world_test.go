package snapshot_test

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/snapshot"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/disk"
	"github.com/understudy-kv/understudy/sim/network"
)

// A lab is a simulated world in which each node has a manager and a fake peer.
type lab struct {
	*sim.World
	t        testing.TB
	network  *network.Network
	disks    map[actors.NodeID]*disk.Disk
	peers    map[actors.NodeID]*fakePeer
	managers map[actors.NodeID]*snapshot.Manager
	given    []sentPiece
	asked    []snapshot.PieceRequest // all requests that managers have sent, in order
}

// A sentPiece records a piece that a manager sent, without its data.
type sentPiece struct {
	snapshot.Piece
	from, to actors.NodeID
	at       time.Duration
	bytes    int
	again    bool // the same node had already received this piece
}

// newLab returns a lab with the given number of nodes, whose managers have listed their files.
func newLab(t testing.TB, seed sim.Seed, nodes int, config snapshot.Config) *lab {
	l := &lab{t: t, disks: map[actors.NodeID]*disk.Disk{}, peers: map[actors.NodeID]*fakePeer{},
		managers: map[actors.NodeID]*snapshot.Manager{}}
	l.network = network.New(func(purpose string, keys ...uint64) network.Stream {
		return seed.Stream(purpose, keys...)
	})
	l.network.Add("delay", network.Delay{Floor: 200 * time.Microsecond, Mean: 300 * time.Microsecond})
	l.World = sim.New(sim.Config{Seed: seed, Network: l.network, Codec: codec{},
		NewDisk: func(node actors.NodeID, after func(time.Duration, func())) sim.Disk {
			l.disks[node] = newDisk(seed, node, after)
			return l.disks[node]
		}})
	l.Observe(sim.KindsOf(sim.Sent, sim.Delivered), l.watch())
	l.Observe(sim.KindsOf(sim.Halted, sim.Panicked), func(e *sim.Event) { t.Errorf("%v", e) })
	for id := range actors.NodeID(nodes) {
		l.AddNode(id+1, func(spawn func(string, actors.Actor) actors.Ref) {
			l.peers[id+1], l.managers[id+1] = &fakePeer{}, snapshot.New(config)
			spawn("peer", l.peers[id+1])
			spawn(snapshot.Name, l.managers[id+1])
		})
	}
	l.Run(time.Second)
	return l
}

func newDisk(seed sim.Seed, node actors.NodeID, after func(time.Duration, func())) *disk.Disk {
	return disk.New(disk.Config{After: after,
		LatencyStream: seed.Stream("disk pace", uint64(node)), CrashStream: seed.Stream("disk fate", uint64(node)),
		File: disk.Latency{Floor: 100 * time.Microsecond, Mean: 300 * time.Microsecond}, BytesPerSecond: 1 << 28})
}

// watch returns an observer that records the requests and pieces that managers send.
func (l *lab) watch() func(*sim.Event) {
	type gone struct {
		to     actors.NodeID
		group  raft.GroupID
		number int
	}
	arrived := map[gone]bool{}
	return func(e *sim.Event) {
		switch m := e.Message.(type) {
		case snapshot.Piece:
			g := gone{e.To.Node, m.Group, m.Number}
			if m.Answer != snapshot.Sent {
				return
			}
			if e.Kind == sim.Delivered {
				arrived[g] = true
				return
			}
			l.given = append(l.given, sentPiece{m, e.From.Node, e.To.Node, l.Now(), len(m.Data), arrived[g]})
			l.given[len(l.given)-1].Data = nil
		case snapshot.PieceRequest:
			if e.Kind == sim.Sent {
				l.asked = append(l.asked, m)
			}
		}
	}
}

// order makes a node's fake peer send m to its manager.
func (l *lab) order(node actors.NodeID, m actors.Message) {
	l.Send(actors.Ref{Node: node, Name: "peer"}, order{m})
}

// capture writes a snapshot on a node and waits until it is durable.
func (l *lab) capture(node actors.NodeID, s state) {
	l.t.Helper()
	l.Send(actors.Ref{Node: node, Name: "peer"}, s)
	w := await[snapshot.Written](l, node)
	if w.Err != nil || !w.Done {
		l.t.Fatalf("writing %v gave %+v", s.snapshot, w)
	}
}

// fetch makes a node fetch a state from another and waits for the answer.
func (l *lab) fetch(to, from actors.NodeID, s state) snapshot.Fetched {
	l.t.Helper()
	l.order(to, s.fetch(from))
	return await[snapshot.Fetched](l, to)
}

// load reads a whole snapshot on a node.
func (l *lab) load(node actors.NodeID, s state) ([]byte, error) {
	l.t.Helper()
	var all []byte
	for piece := 0; ; piece++ {
		l.order(node, snapshot.Load{Group: s.group, Index: s.snapshot.Index, Term: s.snapshot.Term, Piece: piece})
		m := await[snapshot.Loaded](l, node)
		if m.Err == nil && (!m.Snapshot.Configuration.Equal(s.snapshot.Configuration) || m.Snapshot.Stamp != s.snapshot.Stamp) {
			l.t.Errorf("the header of %v says %v", s.snapshot, m.Snapshot)
		}
		all = append(all, m.Data...)
		if m.Err != nil || m.Last {
			return all, m.Err
		}
	}
}

// holds fails the test unless a node has exactly that state.
func (l *lab) holds(node actors.NodeID, s state) {
	l.t.Helper()
	if got, err := l.load(node, s); err != nil || !bytes.Equal(got, s.bytes()) {
		l.t.Errorf("node %v loaded %d of %d bytes of %v, error %v", node, len(got), len(s.bytes()), s.snapshot, err)
	}
}

// files returns the names of the files on a node's disk.
func (l *lab) files(node actors.NodeID) []string { return l.disks[node].Files() }

// cut disconnects two nodes in both directions.
func (l *lab) cut(a, b actors.NodeID) (heal func()) {
	return l.network.Add("cut", network.Partition{{a}, {b}})
}

// untilGiven runs the world until n pieces have been sent.
func (l *lab) untilGiven(n int) {
	l.t.Helper()
	if !l.RunUntil(func() bool { return len(l.given) >= n }, time.Minute) {
		l.t.Fatalf("only %d pieces were given", len(l.given))
	}
}

// quiet runs the world for a minute, and fails the test if any event is still scheduled.
func (l *lab) quiet() {
	l.t.Helper()
	l.Run(time.Minute)
	if !l.Quiet() {
		l.t.Error("an idle manager keeps a timer")
	}
}

// await runs the world until a node's fake peer has received an M, and consumes that message.
func await[M actors.Message](l *lab, node actors.NodeID) M {
	l.t.Helper()
	var none M
	at := -1
	is := func(m actors.Message) bool { _, ok := m.(M); return ok }
	if !l.RunUntil(func() bool { at = slices.IndexFunc(l.peers[node].got, is); return at >= 0 }, 10*time.Minute) {
		l.t.Fatalf("no %T came to node %v", none, node)
	}
	m := l.peers[node].got[at].(M)
	l.peers[node].got = slices.Delete(l.peers[node].got, at, at+1)
	return m
}

// A state is the content of a snapshot, split into pieces.
type state struct {
	group    raft.GroupID
	snapshot raft.Snapshot
	pieces   [][]byte
}

// newState returns a state whose bytes depend only on the group and the index, split into pieces of the given sizes.
func newState(g raft.GroupID, index raft.Index, sizes ...int) state {
	s := state{group: g, snapshot: raft.Snapshot{Index: index, Term: 3, Stamp: raft.Stamp(index) * 10,
		Configuration: raft.Configuration{Voters: []raft.ID{1, 2, 3}}}}
	offset := 0
	for _, size := range sizes {
		piece := make([]byte, size)
		for i := range piece {
			x := uint64(offset+i)*0x9e3779b97f4a7c15 + uint64(g)<<32 + uint64(index)
			piece[i] = byte(x * x >> 56)
		}
		s.pieces = append(s.pieces, piece)
		offset += size
	}
	return s
}

func (s state) bytes() []byte { return bytes.Join(s.pieces, nil) }

func (s state) name() string {
	return fmt.Sprintf("snapshot-%d-%d-%d", s.group, s.snapshot.Index, s.snapshot.Term)
}

func (s state) fetch(from actors.NodeID) snapshot.Fetch {
	return snapshot.Fetch{Group: s.group, Index: s.snapshot.Index, Term: s.snapshot.Term, From: from}
}

func (s state) keep() snapshot.Keep {
	return snapshot.Keep{Group: s.group, Index: s.snapshot.Index, Term: s.snapshot.Term}
}

func (s state) write(n int) snapshot.Write {
	return snapshot.Write{Group: s.group, Snapshot: s.snapshot, Number: n, Piece: s.pieces[n], Last: n == len(s.pieces)-1}
}

// A fakePeer plays the role of a peer for a manager. It forwards the test's orders, writes states piece by piece, and
// collects the replies. For a capture, it collects only the final reply.
type fakePeer struct {
	got     []actors.Message
	writing []pendingWrite
}

// A pendingWrite is a capture in progress. sent is the number of pieces sent so far.
type pendingWrite struct {
	state
	sent int
}

type order struct{ message actors.Message }

func (c *fakePeer) Receive(ctx actors.Context, _ actors.Ref, m actors.Message) {
	manager := actors.Ref{Node: ctx.Self().Node, Name: snapshot.Name}
	switch m := m.(type) {
	case actors.Started:
	case order:
		ctx.Send(manager, m.message)
	case state:
		c.writing = slices.DeleteFunc(c.writing, func(d pendingWrite) bool { return d.name() == m.name() })
		c.writing = append(c.writing, pendingWrite{m, 1})
		ctx.Send(manager, m.write(0))
	case snapshot.Written:
		if next, more := c.written(m); more {
			ctx.Send(manager, next)
		}
	default:
		c.got = append(c.got, m)
	}
}

// written handles a Written message, and returns the next Write if there is one.
func (c *fakePeer) written(m snapshot.Written) (next snapshot.Write, more bool) {
	i := slices.IndexFunc(c.writing, func(d pendingWrite) bool {
		return d.group == m.Group && d.snapshot.Index == m.Snapshot.Index
	})
	if i >= 0 && m.Pieces != c.writing[i].sent && !m.Done {
		return next, false // a reply to an earlier capture
	}
	if i >= 0 && m.Err == nil && !m.Done {
		c.writing[i].sent++
		return c.writing[i].write(m.Pieces), true
	}
	if i >= 0 {
		c.writing = slices.Delete(c.writing, i, i+1)
	}
	c.got = append(c.got, m)
	return next, false
}

// codec encodes the two messages between managers.
type codec struct{}

func (codec) Append(b []byte, m actors.Message) ([]byte, error) {
	switch m := m.(type) {
	case snapshot.PieceRequest:
		return m.AppendTo(append(b, 1)), nil
	case snapshot.Piece:
		return m.AppendTo(append(b, 2)), nil
	}
	return b, fmt.Errorf("%T does not leave a node", m)
}

func (codec) Decode(b []byte) (actors.Message, error) {
	if b[0] == 1 {
		m, err := snapshot.DecodePieceRequest(b[1:])
		return m, err
	}
	m, err := snapshot.DecodePiece(b[1:])
	return m, err
}
