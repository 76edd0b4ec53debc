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

	"github.com/understudy-kv/understudy/actors/disk"
	"github.com/understudy-kv/understudy/kv/internal/panics"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/raft/snapshot"
	"github.com/understudy-kv/understudy/ring"
)

// A Report describes the data directory of one surviving node. It contains no keys or values, but it does contain the
// function libraries and the users' password hashes.
type Report struct {
	Format      string      `json:"format"`
	Time        time.Time   `json:"time"` // when the directory was inspected
	Cluster     ID          `json:"cluster"`
	Node        ring.NodeID `json:"node"`
	Incarnation uint64      `json:"incarnation"`
	// Damaged reports that the journal is missing or may have lost whole replicas.
	Damaged bool `json:"damaged"`
	// Runs is the result of [node.ReadRuns]: the IDs of all of this node's runs, and the last run that it saw of each
	// other node.
	Runs     map[ring.NodeID][]ID `json:"runs"`
	Replicas []Replica            `json:"replicas"` // sorted by partition
	// Sealed is the newest map in the node's map files. Replayed is the map in its replica of the directory group.
	Sealed   Map `json:"sealedMap,omitzero"`
	Replayed Map `json:"replayedMap,omitzero"`
	// SealedUsers and ReplayedUsers belong to these maps.
	SealedUsers   Users `json:"sealedUsers,omitzero"`
	ReplayedUsers Users `json:"replayedUsers,omitzero"`
	// CutBefore is the argument of [InspectBefore].
	CutBefore map[int]raft.Index `json:"cutBefore,omitempty"`
	// Recurring holds [Cut.Earlier] for each partition that would panic again after its cut. It depends on Time.
	Recurring map[int]raft.Index `json:"recurring,omitempty"`
	// Libraries holds the encoding of each distinct [Replica.Libraries]. Usually all replicas have the same libraries.
	Libraries map[ID][]byte `json:"libraries,omitempty"`
}

// A Replica describes a survivor's data for one group.
type Replica struct {
	Partition int `json:"partition"` // or ring.Directory
	// Logged is the last entry of the log, and Readable is the last entry whose state can be rebuilt. Readable is
	// earlier if a snapshot is lost, or if the log is cut.
	Logged   Position `json:"logged"`
	Readable Position `json:"readable"`
	// Damaged and Removed are reasons why the log may lack entries that the replica has acknowledged. A replica that
	// was added again counts as removed until it has caught up.
	Damaged bool `json:"damaged,omitzero"`
	Removed bool `json:"removed,omitzero"`
	// Quarantined reports that the replica's data has differed from a majority's, which Hash does not show.
	Quarantined bool `json:"quarantined,omitzero"`
	// Conflict reports that it is quarantined because its log has committed entries that the other replicas have lost.
	Conflict bool `json:"conflict,omitzero"`
	// Cut, unless zero, is the entry after Readable. It has caused a panic, or the operator has named it.
	Cut Position `json:"cut,omitzero"`
	// Panicked reports that an entry or a snapshot has caused a panic. Panic is its message, which is not saved because it may
	// contain keys or values.
	Panicked bool   `json:"panicked,omitzero"`
	Panic    string `json:"-"`
	// DropsStep reports that the state had a pending step of a round that panics when it takes effect.
	DropsStep bool `json:"dropsStep,omitzero"`

	// The remaining fields describe the state at Readable. If Voters is empty, the group still has its initial voters.
	Voters   []raft.ID `json:"voters,omitempty"`
	Outgoing []raft.ID `json:"outgoing,omitempty"`
	Keys     uint64    `json:"keys"`
	Hash     ID        `json:"hash"` // hash of all commands and replies so far
	// Layout is the encoded [ring.Layout] of a store that has taken part in a move of keys.
	Layout []byte `json:"layout,omitempty"`
	// Libraries, unless zero, identifies the store's function libraries in [Report.Libraries].
	Libraries ID `json:"libraries,omitzero"`
}

// A Position identifies a log entry. The zero Position is before the first entry.
type Position struct {
	Term  raft.Term  `json:"term"`
	Index raft.Index `json:"index"`
	Stamp raft.Stamp `json:"stamp,string"`
}

// Compare orders the ends of logs as elections do (§5.4.1).
func (p Position) Compare(q Position) int {
	return cmp.Or(cmp.Compare(p.Term, q.Term), cmp.Compare(p.Index, q.Index))
}

// Inspect returns a report on a data directory. It rebuilds the state of each group, one at a time, so the report
// covers only data that is actually readable. A group's replay stops before the first entry that causes a panic.
func Inspect(ctx context.Context, d *disk.Offline, now time.Time) (Report, error) {
	return InspectBefore(ctx, d, now, nil)
}

// InspectBefore is like [Inspect], but also stops the replay of each partition in cuts before the entry with the given index.
// It ignores snapshots that include that entry. All survivors must be inspected with the same cuts.
func InspectBefore(ctx context.Context, d *disk.Offline, now time.Time, cuts map[int]raft.Index) (Report, error) {
	s, err := openSource(d, cuts)
	if err != nil {
		return Report{}, err
	}
	r, err := s.report(ctx)
	if err != nil {
		return Report{}, err
	}
	r.Time, r.Recurring = now.UTC(), map[int]raft.Index{}
	for _, replica := range r.Replicas {
		if replica.Cut.Index == 0 {
			continue
		}
		recurs, earlier, err := s.history(replica.Partition).findRecurrence(ctx, replica.Cut, raft.StampOf(now))
		if err != nil {
			return Report{}, err
		}
		if recurs {
			r.Recurring[replica.Partition] = earlier
		}
	}
	return r, nil
}

// fingerprint is equal for two reports of a directory that has not changed.
func (r Report) fingerprint() ID {
	r.Time, r.Recurring = time.Time{}, nil
	return digest(r)
}

// replica returns the survivor's data for a group, which may be empty.
func (r Report) replica(p int) Replica {
	i, found := slices.BinarySearchFunc(r.Replicas, p, func(r Replica, p int) int { return cmp.Compare(r.Partition, p) })
	if !found {
		return Replica{Partition: p, Damaged: r.Damaged}
	}
	return r.Replicas[i]
}

// A source is a data directory whose journal has been read.
type source struct {
	disk        *disk.Offline
	damaged     bool
	groups      map[raft.GroupID]journal.GroupState
	snapshots   map[raft.GroupID][]string
	cuts        map[int]raft.Index // by partition
	quarantined map[raft.GroupID]peer.Quarantine
	libraries   map[ID][]byte // of the groups that have been replayed
}

func openSource(d *disk.Offline, cuts map[int]raft.Index) (*source, error) {
	recovered, err := journal.Read(d)
	if err != nil {
		return nil, err
	}
	files, err := d.Files.List()
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	s := &source{d, recovered.Damaged, map[raft.GroupID]journal.GroupState{}, snapshot.ByGroup(files), cuts, peer.QuarantinedIn(files), map[ID][]byte{}}
	for g := range s.snapshots { // the journal may have lost all records of these groups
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
	r.CutBefore = s.cuts
	r.Sealed.Map, _ = node.LoadMap(d.Files) // on error, another survivor may have the map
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
	r.Libraries = s.libraries
	if level := max(r.Sealed.Level, r.Replayed.Level); level > store.Level { // the replay has skipped commands that this binary does not support
		return Report{}, fmt.Errorf("the cluster is at feature level %d, but this binary supports only level %d: use the release that the "+
			"nodes ran", level, store.Level)
	}
	return r, nil
}

func (s *source) history(p int) history {
	g := wire.Group(p)
	return history{disk: s.disk, log: s.groups[g].State, snapshots: s.snapshots[g], empty: func() peer.StateMachine { return emptyMachine(p) }}
}

// replay rebuilds the latest usable state of a group, and describes it.
func (s *source) replay(ctx context.Context, p int) (Replica, peer.StateMachine, error) {
	h := s.history(p)
	state, err := h.rebuild(ctx, cmp.Or(s.cuts[p], noCut))
	if err != nil {
		return Replica{}, nil, err
	}
	r := Replica{Partition: p, Logged: h.end(), Readable: state.last, Cut: state.cut, Damaged: h.log.Damaged}
	if p != ring.Directory {
		if r.DropsStep, err = h.dropPanickingStep(ctx, &state); err != nil {
			return Replica{}, nil, err
		}
		r.Libraries = s.noteLibraries(state.libraries)
	}
	if state.bug != nil {
		r.Panicked, r.Panic = true, state.bug.Error()
	}
	r.Removed = s.groups[wire.Group(p)].Tombstone != nil || !h.log.Floor.ReachedBy(r.Logged.Index, r.Logged.Term)
	quarantine, isQuarantined := s.quarantined[wire.Group(p)]
	r.Quarantined, r.Conflict = isQuarantined, quarantine.Conflict
	r.Voters, r.Outgoing = state.members.Voters, state.members.Outgoing
	if p != ring.Directory {
		if l := node.StoreOf(state.machine).Layout(); l.Number > 0 {
			r.Layout = l.AppendTo(nil)
		}
	}
	err = panics.Catch(func() error {
		summary := state.machine.Summary()
		r.Keys, r.Hash = summary.Items, ID(summary.Hash)
		return nil
	})
	return r, state.machine, err
}

func emptyMachine(p int) peer.StateMachine {
	if p == ring.Directory {
		return node.NewDirectory(ring.Map{})
	}
	return node.NewMachine(time.Duration(store.SessionTTL))
}
