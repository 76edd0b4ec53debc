package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/actors/disk"
	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/raft/snapshot"
	"github.com/understudy-kv/understudy/ring"
)

// A Report says what the data directory of one survivor holds. It has no keys or values, but it has the
// password hashes of users.
type Report struct {
	Format      string      `json:"format"`
	Time        time.Time   `json:"time"` // of the inspection
	Cluster     ID          `json:"cluster"`
	Node        ring.NodeID `json:"node"`
	Incarnation uint64      `json:"incarnation"`
	// Damaged says that the journal may have lost whole replicas, or that there is none.
	Damaged bool `json:"damaged"`
	// Runs are those of [node.ReadRuns].
	Runs     map[ring.NodeID][]ID `json:"runs"`
	Replicas []Replica            `json:"replicas"` // sorted by partition
	// Sealed is the newest map in the files, Replayed the one in the replica of the directory.
	Sealed   Map `json:"sealedMap,omitzero"`
	Replayed Map `json:"replayedMap,omitzero"`
	// SealedUsers and ReplayedUsers belong to these maps.
	SealedUsers   Users `json:"sealedUsers,omitzero"`
	ReplayedUsers Users `json:"replayedUsers,omitzero"`
}

// A Replica is what a survivor holds of one group.
type Replica struct {
	Partition int `json:"partition"` // or ring.Directory
	// Logged is the end of its log, and Readable the last entry whose state can be rebuilt. That is
	// an earlier one if a snapshot is lost.
	Logged   Position `json:"logged"`
	Readable Position `json:"readable"`
	// Damaged and Removed say why the log may lack entries that the replica has acknowledged. One
	// that was added again counts as removed until it has caught up.
	Damaged bool `json:"damaged,omitzero"`
	Removed bool `json:"removed,omitzero"`

	// The others are of the state at Readable. No voters: they are the founders.
	Voters   []raft.ID `json:"voters,omitempty"`
	Outgoing []raft.ID `json:"outgoing,omitempty"`
	Keys     uint64    `json:"keys"`
	Hash     ID        `json:"hash"` // of all commands and replies so far
	// Layout is the encoded [ring.Layout] of a store that has taken part in a move of keys.
	Layout []byte `json:"layout,omitempty"`
}

// A Position is an entry of a log. The zero Position is before the first.
type Position struct {
	Term  raft.Term  `json:"term"`
	Index raft.Index `json:"index"`
	Stamp raft.Stamp `json:"stamp,string"`
}

// Compare orders the ends of logs as elections do (§5.4.1).
func (p Position) Compare(q Position) int {
	return cmp.Or(cmp.Compare(p.Term, q.Term), cmp.Compare(p.Index, q.Index))
}

// Inspect rebuilds each state in a data directory, one at a time, and so reports only what can be
// read.
func Inspect(ctx context.Context, d *disk.Offline, now time.Time) (Report, error) {
	s, err := openSource(d)
	if err != nil {
		return Report{}, err
	}
	r, err := s.report(ctx)
	r.Time = now.UTC()
	return r, err
}

// fingerprint is equal for two reports of a directory that has not changed.
func (r Report) fingerprint() ID {
	r.Time = time.Time{}
	return digest(r)
}

// replica returns what the survivor holds of a group, which may be nothing.
func (r Report) replica(p int) Replica {
	i, found := slices.BinarySearchFunc(r.Replicas, p, func(r Replica, p int) int { return cmp.Compare(r.Partition, p) })
	if !found {
		return Replica{Partition: p, Damaged: r.Damaged}
	}
	return r.Replicas[i]
}

// A source is a data directory whose journal was read.
type source struct {
	disk      *disk.Offline
	damaged   bool
	groups    map[raft.GroupID]journal.GroupState
	snapshots map[raft.GroupID][]string
}

func openSource(d *disk.Offline) (*source, error) {
	recovered, err := journal.Read(d)
	if err != nil {
		return nil, err
	}
	files, err := d.Files.List()
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	s := &source{d, recovered.Damaged, map[raft.GroupID]journal.GroupState{}, snapshot.ByGroup(files)}
	for g := range s.snapshots { // the journal may have lost all that it knew of them
		s.groups[g] = journal.GroupState{State: raft.State{Damaged: s.damaged}}
	}
	for _, state := range recovered.States {
		s.groups[state.Group] = state
	}
	return s, nil
}

func (s *source) report(ctx context.Context) (r Report, err error) {
	d := s.disk
	r = Report{Format: reportFormat, Cluster: ID(d.Cluster), Node: ring.NodeID(d.Node), Incarnation: d.Incarnation(), Damaged: s.damaged}
	r.Sealed.Map, _ = node.LoadMap(d.Files) // another survivor may have one
	r.SealedUsers.Users, _ = node.LoadUsers(d.Files)
	if r.Runs, err = node.ReadRuns[ID](d.Node, d); err != nil {
		return Report{}, err
	}
	for _, g := range slices.Sorted(maps.Keys(s.groups)) {
		replica, machine, err := s.replay(ctx, wire.Partition(g))
		if err == nil && replica.Partition == ring.Directory {
			state := node.DirectoryState(machine)
			r.Replayed.Map, r.ReplayedUsers.Users = state.Map, state.Users
		}
		if err != nil {
			return Report{}, fmt.Errorf("%s: %w", ring.GroupName(wire.Partition(g)), err)
		}
		r.Replicas = append(r.Replicas, replica)
	}
	if level := max(r.Sealed.Level, r.Replayed.Level); level > kv.Level { // the replay has skipped commands
		return Report{}, fmt.Errorf("the cluster is at feature level %d, but this binary supports only level %d: use the release that the "+
			"nodes ran", level, kv.Level)
	}
	return r, nil
}

// replay rebuilds the latest state of a group. It applies the whole log, since any entry may have
// been committed.
func (s *source) replay(ctx context.Context, p int) (Replica, peer.StateMachine, error) {
	if err := ctx.Err(); err != nil {
		return Replica{}, nil, err
	}
	base, machine, err := s.restore(p)
	if err != nil {
		return Replica{}, nil, err
	}
	saved, members := s.groups[wire.Group(p)], base.Configuration
	log := saved.State
	r := Replica{
		Partition: p,
		Logged:    Position{log.Snapshot.Term, log.Snapshot.Index, log.Snapshot.Stamp},
		Readable:  Position{base.Term, base.Index, base.Stamp},
		Damaged:   log.Damaged,
	}
	for _, e := range log.Entries {
		continues := r.Logged == r.Readable
		r.Logged = (Position{e.Term, e.Index, e.Stamp})
		if !continues {
			continue
		}
		machine.Apply(e)
		r.Readable = r.Logged
		if e.Kind == raft.Membership {
			if members, err = raft.DecodeConfiguration(e.Data); err != nil {
				return Replica{}, nil, err
			}
		}
	}
	summary := machine.Summary()
	r.Removed = saved.Tombstone != nil || !log.Floor.ReachedBy(r.Logged.Index, r.Logged.Term)
	r.Voters, r.Outgoing, r.Keys, r.Hash = members.Voters, members.Outgoing, summary.Items, ID(summary.Hash)
	if p != ring.Directory {
		if l := node.StoreOf(machine).Layout(); l.Number > 0 {
			r.Layout = l.AppendTo(nil)
		}
	}
	return r, machine, nil
}

// restore returns the newest intact snapshot of a group, whether or not the journal names it, or
// else the empty state. A file that fails for another reason than damage is not passed over.
func (s *source) restore(p int) (raft.Snapshot, peer.StateMachine, error) {
	empty := emptyMachine(p)
	for _, name := range s.snapshots[wire.Group(p)] {
		restorer := empty.Restore()
		base, err := snapshot.ReadFile(s.disk.Files, name, restorer.Add)
		if errors.Is(err, actors.ErrCorrupt) {
			continue
		}
		if err != nil {
			return raft.Snapshot{}, nil, fmt.Errorf("%s: %w", name, err)
		}
		machine, err := restorer.Machine()
		return base, machine, err
	}
	return raft.Snapshot{}, empty, nil
}

func emptyMachine(p int) peer.StateMachine {
	if p == ring.Directory {
		return node.NewDirectory(ring.Map{})
	}
	return node.NewMachine(time.Duration(kv.SessionTTL))
}
