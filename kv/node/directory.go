package node

import (
	"hash/fnv"

	"github.com/cespare/xxhash/v2"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/ring"
)

// directorySnapshotBytes limits the directory group's log between two snapshots. Its commands are short, and each takes
// as long to apply as the whole map takes to copy.
const directorySnapshotBytes = 64 << 10

// A directoryMachine is the Raft state machine that holds the cluster map and the users.
type directoryMachine struct {
	m         ring.Map
	users     directory.Users
	usersHash uint64 // the sum of the hashes of all users
	published uint64 // the epoch that was last published
}

// NewDirectory returns the directory group's state machine with the state m. An empty machine has the zero map.
func NewDirectory(m ring.Map) peer.StateMachine { return &directoryMachine{m: m} }

// NewDirectoryOf is [NewDirectory] for a map with its users.
func NewDirectoryOf(s directory.State) peer.StateMachine {
	d := &directoryMachine{m: s.Map}
	d.setUsers(s.Users)
	return d
}

// setUsers replaces the users and updates usersHash. It hashes only the users that have changed.
func (d *directoryMachine) setUsers(users directory.Users) {
	delta := users.Since(d.users)
	forget := func(name string) {
		if old, exists := d.users.Find(name); exists {
			d.usersHash -= xxhash.Sum64(old.AppendTo(nil))
		}
	}
	for _, name := range delta.Deleted {
		forget(name)
	}
	for _, user := range delta.Changed.List {
		forget(user.Name)
		d.usersHash += xxhash.Sum64(user.AppendTo(nil))
	}
	d.users = users
}

// DirectoryState returns the state of a machine from [NewDirectory].
func DirectoryState(m peer.StateMachine) directory.State { return m.(*directoryMachine).state() }

func (d *directoryMachine) state() directory.State { return directory.State{Map: d.m, Users: d.users} }

// Apply ignores entries that Raft appends for itself.
func (d *directoryMachine) Apply(e raft.Entry) []byte {
	if e.Kind != raft.Command {
		return nil
	}
	c, err := directory.DecodeCommand(e.Data)
	if err != nil {
		return directory.Reply{Refusal: &directory.Refusal{Code: directory.Rejected, Reason: err.Error()}}.AppendTo(nil)
	}
	return d.run(c)
}

// Read answers any query with the map, and [directory.ExportUsers] also with the users.
func (d *directoryMachine) Read(query []byte, _ raft.Stamp) []byte {
	if c, err := directory.DecodeCommand(query); err == nil && c.Kind == directory.ExportUsers && d.m.Epoch > 0 {
		return directory.Reply{Map: d.m, Users: d.users}.AppendTo(nil)
	}
	return d.run(directory.Command{})
}

func (d *directoryMachine) run(c directory.Command) []byte {
	var reply directory.Reply
	if c.Kind == directory.ChangeUsers {
		var users directory.Users
		d.m, users, reply.Refusal = directory.ApplyUserChange(d.m, d.users, c.Users)
		d.setUsers(users)
	} else {
		d.m, reply.Refusal = directory.Apply(d.m, c)
	}
	if c.Kind != directory.Reconcile {
		reply.Map = d.m
	}
	return reply.AppendTo(nil)
}

// Publish implements [peer.Publisher]: the node is sent each newer map, with its users.
func (d *directoryMachine) Publish() actors.Message {
	if d.published == d.m.Epoch {
		return nil
	}
	d.published = d.m.Epoch
	return d.state()
}

// Digest returns the hash of the map and the users. Every status includes it, so from [directory.UsersDeltaLevel] on it
// does not read the list of users. Below that level, replicas compare it with the hash of older releases.
func (d *directoryMachine) Digest() uint64 {
	h := fnv.New64a()
	s, listHash := d.state(), uint64(0)
	if d.m.Level >= directory.UsersDeltaLevel {
		s.Users.List, listHash = nil, d.usersHash
	}
	h.Write(s.AppendTo(nil))
	return h.Sum64() + listHash
}

// Summary returns the number of members and the hash of the map.
func (d *directoryMachine) Summary() message.Summary {
	return message.Summary{Items: uint64(len(d.m.Members)), Hash: d.Digest()}
}

// Capture returns the encoded map and users.
func (d *directoryMachine) Capture() peer.Capture { return &encodedMap{d.state().AppendTo(nil)} }

// Restore begins to collect an encoded map.
func (d *directoryMachine) Restore() peer.Restorer { return &encodedMap{} }

// An encodedMap is a snapshot of the directory group that is being written or read.
type encodedMap struct{ bytes []byte }

// Next implements [peer.Capture].
func (e *encodedMap) Next(limit int) (piece []byte, more bool) {
	n := min(max(limit, 1), len(e.bytes))
	piece, e.bytes = e.bytes[:n:n], e.bytes[n:]
	return piece, len(e.bytes) > 0
}

// Close implements [peer.Capture].
func (e *encodedMap) Close() {}

// Add implements [peer.Restorer].
func (e *encodedMap) Add(piece []byte) error {
	if len(e.bytes)+len(piece) > ring.MaxMapBytes {
		return ring.ErrCorrupt
	}
	e.bytes = append(e.bytes, piece...)
	return nil
}

// Machine implements [peer.Restorer].
func (e *encodedMap) Machine() (peer.StateMachine, error) {
	if len(e.bytes) == 0 {
		return NewDirectory(ring.Map{}), nil
	}
	s, err := directory.DecodeState(e.bytes)
	if err != nil {
		return nil, err
	}
	return NewDirectoryOf(s), nil
}
