package recovery

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/understudy-kv/understudy/actors/disk"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/panics"
	"github.com/understudy-kv/understudy/kv/internal/scripting/functions"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/raft/snapshot"
	"github.com/understudy-kv/understudy/ring"
)

// Apply converts a survivor's data directory into a data directory of the new cluster, and reports whether it changed
// anything. It may be repeated after a crash at any point.
func Apply(ctx context.Context, d *disk.Offline, p Plan) (changed bool, err error) {
	survivor, planned := p.survivor(ring.NodeID(d.Node))
	switch {
	case ID(d.Cluster) == p.NewCluster:
		return false, d.Settle()
	case ID(d.Cluster) != p.Cluster:
		return false, fmt.Errorf("the plan is for cluster %v, but this node belongs to cluster %v. If the node has applied another plan, "+
			"run 'understudy recover undo' first", p.Cluster, ID(d.Cluster))
	case !planned:
		return false, fmt.Errorf("the plan treats node %d as lost: %s", d.Node, planAgain)
	}
	s, err := openSource(d, p.CutBefore)
	if err != nil {
		return false, err
	}
	report, err := s.report(ctx)
	if err != nil {
		return false, err
	}
	if report.fingerprint() != survivor.Fingerprint {
		return false, fmt.Errorf("node %d has run, or its data has changed, since it was inspected: %s", d.Node, planAgain)
	}
	id := disk.Identity{Cluster: uint64(p.NewCluster), Node: d.Node}
	return true, d.Replace(id, func(to *disk.Directory) error { return s.write(ctx, to, p, report) })
}

const planAgain = "inspect the node and create a new plan. Run 'understudy recover undo' on every node that has applied this plan"

// write fills an empty data directory. Each log starts with a snapshot, even for an empty partition, because the
// snapshot carries the stamp and forces replicas that are added later to fetch the state.
func (s *source) write(ctx context.Context, to *disk.Directory, plan Plan, report Report) error {
	m := plan.Map.Map
	m.Cluster = uint64(plan.NewCluster)
	initial := directory.State{Map: m, Users: plan.Users.Users}
	libraries, err := functions.Decode(plan.Libraries, &functions.Set{})
	if err != nil {
		return fmt.Errorf("cannot read the plan's function libraries: %w", err)
	}
	var saves []journal.Append
	for p := range m.Groups() {
		if !m.Owns(report.Node, p) {
			continue
		}
		machine := node.NewDirectoryOf(initial)
		if p != ring.Directory {
			replica, replayed, err := s.replay(ctx, p)
			if err != nil {
				return err
			}
			if replica.Readable != report.replica(p).Readable {
				return fmt.Errorf("partition %d was readable at first, but a second read failed: copy the data directory to a healthy disk", p)
			}
			machine = replayed
		}
		members := raft.Configuration{Voters: convert[raft.ID](m.OwnersOf(p)), Epoch: m.Epoch}
		slices.Sort(members.Voters)
		first := raft.Snapshot{Index: 1, Term: 1, Stamp: plan.Stamp, Configuration: members}
		err := panics.Catch(func() error {
			if p != ring.Directory {
				node.ResetTerm(machine)
				plan.reconcile(machine, p, libraries)
			}
			state := machine.Capture()
			defer state.Close()
			return snapshot.WriteFile(to.Files, wire.Group(p), first, rand.Uint64(), state.Next)
		})
		if err != nil {
			return fmt.Errorf("cannot write the snapshot of %s: %w", ring.GroupName(p), err)
		}
		saves = append(saves, journal.Append{Group: wire.Group(p), Save: raft.Save{Vote: raft.Vote{Term: first.Term}, Snapshot: first}})
	}
	if err := node.SaveState(to.Files, initial); err != nil {
		return err
	}
	return to.WriteLog(journal.FirstLog(saves))
}

// reconcile gives the store of a partition the layout and the libraries of the plan, if the stores may disagree about them.
func (p Plan) reconcile(machine peer.StateMachine, partition int, libraries functions.Set) {
	if !p.mayLoseEntries() {
		return
	}
	l, _ := ring.DecodeLayout(p.Layout)
	var level uint64
	switch {
	case libraries.Version() > 0:
		level = store.FidelityLevel
	case l.Number > 0:
		level = store.LayoutLevel
	}
	if machine.Summary().Level < level {
		raise := store.RaisePartition(level, partition, p.Map.InitialPartitions())
		machine.Apply(raft.Entry{Kind: raft.Command, Stamp: p.Stamp, Data: raise})
	}
	partitionStore := node.StoreOf(machine)
	if l.Count > 0 {
		partitionStore.AdoptLayout(l)
	}
	partitionStore.AdoptLibraries(libraries)
}

// Undo reverts [Apply], and reports whether there was anything to revert. It fails once the node has run in the new
// cluster.
func Undo(d *disk.Offline) (changed bool, err error) {
	switch {
	case !d.HasBackup():
		return false, d.Settle()
	case d.Incarnation() > 1:
		return false, fmt.Errorf("node %d has run since the recovery, so undoing it would lose the writes accepted since then. To go back "+
			"anyway, use its subdirectory %s as the data directory", d.Node, disk.BackupDirectory)
	}
	return true, d.Restore()
}
