package cluster

import (
	"errors"
	"reflect"
	"slices"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/snapshot"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
	"github.com/understudy-kv/understudy/sim/plan"
)

// The recover command reads the disk of a stopped node with code of its own. Whenever a server restarts, that code reads
// the disk first, and must find what the node then recovers.

// watchOfflineReads compares each journal's recovery with the offline read that preceded it.
func (r *run) watchOfflineReads() {
	r.offlineReads = map[actors.NodeID]journal.Recovered{}
	r.world.Observe(sim.KindsOf(sim.Sent), func(e *sim.Event) {
		online, is := e.Message.(journal.Recovered)
		if !is {
			return
		}
		offline, read := r.offlineReads[e.Node]
		offline, online = withoutLostGroups(offline), withoutLostGroups(online)
		releaseAlike(offline.States, online.States)
		if read && !reflect.DeepEqual(offline, online) {
			r.failf(check.Recovery, "node %v recovered something other than an offline read of its journal\noffline: %+v\nrecovered: %+v",
				e.Node, offline, online)
		}
	})
}

// releaseAlike drops the data of the entries that the node has left on its disk, and keeps their lengths. Other checks compare
// that data when the node applies or sends it.
func releaseAlike(offline, online []journal.GroupState) {
	for g := range min(len(offline), len(online)) {
		entries, recovered := offline[g].State.Entries, online[g].State.Entries
		for i := range min(len(entries), len(recovered)) {
			if recovered[i].IsReleased() {
				entries[i] = entries[i].WithoutData()
			}
		}
	}
}

// withoutLostGroups drops the groups that new damage has destroyed completely. Only a running node knows that it must
// record such groups.
func withoutLostGroups(r journal.Recovered) journal.Recovered {
	all := r.States
	r.States = nil
	for _, s := range all {
		if !r.NewlyDamaged || !reflect.DeepEqual(s.State, raft.State{Damaged: true}) {
			r.States = append(r.States, s)
		}
	}
	return r
}

// readOffline reads the journal and the snapshots of a server that is about to start.
func (r *run) readOffline(n actors.NodeID) {
	delete(r.offlineReads, n)
	if r.newestJournal(n) == "" || r.excuses(exempt.RealFiles, r.plan.Disk.Files != plan.ModelFiles) {
		return
	}
	recovered, err := journal.Read(r.disks[n].Offline())
	if err != nil {
		r.failf(check.Recovery, "cannot read the journal of node %v offline: %v", n, err)
		return
	}
	r.offlineReads[n] = recovered
	files := snapshot.ByGroup(r.disks[n].Files())
	for _, s := range recovered.States {
		if s.State.Snapshot.Index > 0 {
			r.readSnapshotsOffline(n, s, files[s.Group])
		}
	}
}

// readSnapshotsOffline checks that one of a group's files is the snapshot that its log starts from. On a disk that was
// damaged, files may be corrupt or missing instead.
func (r *run) readSnapshotsOffline(n actors.NodeID, s journal.GroupState, files []string) {
	want, damaged := s.State.Snapshot, r.disksHit.damaged[n]
	isWanted := func(file string) bool {
		found, err := snapshot.ReadFile(r.disks[n].Offline(), file, func([]byte) error { return nil })
		if err != nil && !r.excuses(exempt.DamagedFile, r.disksHit.corrupt[diskFile{n, file}] && errors.Is(err, actors.ErrCorrupt)) {
			r.failf(check.Recovery, "cannot read %s of node %v offline: %v", file, n, err)
		}
		return err == nil && found.Index == want.Index && found.Term == want.Term && found.Stamp == want.Stamp
	}
	isUnrepaired := damaged && !r.monitor.consensus.DiskUntouched(check.Group(s.Group), check.Node(n))
	if !slices.ContainsFunc(files, isWanted) && !r.excuses(exempt.DamagedFile, isUnrepaired) {
		r.failf(check.Recovery, "an offline read of node %v does not find snapshot %v of group %d among %v", n, want, s.Group, files)
	}
}
