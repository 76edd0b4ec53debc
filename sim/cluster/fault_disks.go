package cluster

import (
	"fmt"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
	"github.com/understudy-kv/understudy/sim/plan"
)

// slowDisk slows a disk down.
func (r *run) slowDisk(_ *plan.Strike, n actors.NodeID) func() {
	if r.excuses(exempt.StackedDiskFault, r.disksHit.slowed[n]) {
		return nil
	}
	r.disksHit.slowed[n] = true
	return liftAll(r.slowDown(n, slowFactor), func() { r.disksHit.slowed[n] = false })
}

// slowDown makes the operations of a disk take factor times as long.
func (r *run) slowDown(n actors.NodeID, factor int) (lift func()) {
	return liftAll(r.monitor.inexact(check.Node(n)), r.disks[n].Slow(factor))
}

func (r *run) stickDisk(_ *plan.Strike, n actors.NodeID) func() {
	return liftAll(r.monitor.stuck(check.Node(n)), r.disks[n].Stick())
}

// exhaustFiles prevents a node from opening files. The node must neither halt nor slow down.
func (r *run) exhaustFiles(_ *plan.Strike, n actors.NodeID) func() { return r.disks[n].Exhaust() }

// failSync makes the next sync of a node fail. The node must halt; a new process
// finds a disk that works.
func (r *run) failSync(_ *plan.Strike, n actors.NodeID) func() {
	r.disks[n].FailSync()
	return liftAll(r.repairDisk(n), r.monitor.mayHalt(n))
}

// failAppend makes the next append of a node fail. The following sync reports the failure.
func (r *run) failAppend(_ *plan.Strike, n actors.NodeID) func() {
	r.disks[n].FailAppend()
	return liftAll(r.repairDisk(n), r.monitor.mayHalt(n))
}

// failFile makes the next write or seal of a file fail. The node must not halt.
func (r *run) failFile(_ *plan.Strike, n actors.NodeID) func() {
	r.disks[n].FailFile()
	return r.disks[n].ClearFaults
}

// failRead restarts a node with a disk that fails to read a piece of a file, and later restarts it with a working disk.
// The data that a replica could not read is then available again.
func (r *run) failRead(s *plan.Strike, n actors.NodeID) func() {
	r.world.Crash(n)
	r.disks[n].FailRead()
	r.liftAfter(s.For/2, func() { r.restart(n) })
	return func() {
		r.disks[n].ClearFaults()
		r.world.Crash(n)
		r.restart(n)
	}
}

// fillDisk leaves space for only a few more bytes on a disk, until the fault is lifted. A node whose log runs out of
// space must halt.
func (r *run) fillDisk(s *plan.Strike, n actors.NodeID) func() {
	if r.excuses(exempt.StackedDiskFault, r.disksHit.filled[n]) {
		return nil
	}
	r.disksHit.filled[n] = true
	d, repaired := r.disks[n], r.monitor.mayHalt(n)
	d.Limit(d.Used() + int64(s.After) + 1)
	return func() {
		r.disksHit.filled[n] = false
		d.Limit(0)
		r.restartHalted(n)
		repaired()
	}
}

// repairDisk returns a lift function that gives the next process a working disk.
func (r *run) repairDisk(n actors.NodeID) func() {
	return func() {
		r.disks[n].ClearFaults()
		r.restartHalted(n)
	}
}

// restartHalted restarts a process that has halted, or that is about to halt because one of its logs has failed.
func (r *run) restartHalted(n actors.NodeID) {
	if r.disks[n].Failed() {
		r.world.Crash(n)
	}
	r.boot(n)
}

// corrupt damages durable data on a node's disk and crashes the node, so that it must notice when it starts again. It
// does nothing while another replica of the same groups is damaged, because the last intact copy could be hit.
func (r *run) corrupt(s *plan.Strike, n actors.NodeID) func() {
	if !r.canLose(n) || !r.damage(s.Kind, s.Pick, n) {
		return nil
	}
	r.world.Crash(n) // any save that survives this crash was made before the damage could be noticed
	r.monitor.consensus.DiskDamaged(check.Node(n))
	r.disksHit.damaged[n] = true
	return func() { r.restart(n) }
}

// rotSnapshot damages a snapshot of a node that keeps running. It has the same precondition as corrupt, because a
// crash, perhaps before the damage is noticed, makes the replica lose its state. Only a new snapshot repairs the
// damage.
func (r *run) rotSnapshot(s *plan.Strike, n actors.NodeID) func() {
	file := ""
	if r.canLose(n) {
		file = r.flipPiece(s.Pick, n)
	}
	if file == "" {
		return nil
	}
	var group, index, term uint64
	if _, err := fmt.Sscanf(file, "snapshot-%d-%d-%d", &group, &index, &term); err != nil {
		panic(fmt.Sprintf("unexpected snapshot name %q", file))
	}
	r.monitor.consensus.SnapshotDamaged(check.Group(group), check.Node(n), raft.Index(index))
	r.monitor.transfers.FileDamaged(check.Node(n), file)
	r.disksHit.damaged[n] = true
	return func() {}
}

// canLose reports whether every group can tolerate the loss of its replica on n. After a disk was wiped, no group can,
// unless a controller has replaced that node.
func (r *run) canLose(n actors.NodeID) bool { return !r.excuses(exempt.LastCopy, !r.isExpendable(n)) }

func (r *run) isExpendable(n actors.NodeID) bool {
	if r.elastic() {
		return r.fleet.minFactor >= safeFactor && r.whole() && r.monitor.directory.Expendable(check.Node(n))
	}
	if len(r.disksHit.wiped) > 0 {
		return false
	}
	for p := range r.partitions() {
		if !r.monitor.consensus.DiskExpendable(groupAt(p), check.Node(n)) {
			return false
		}
	}
	return true
}

// damage damages the disk of n as kind specifies, and reports whether it found something to damage.
func (r *run) damage(kind plan.FaultKind, pick uint64, n actors.NodeID) bool {
	d := r.disks[n]
	switch kind {
	case plan.CorruptSnapshot:
		return r.flipPiece(pick, n) != ""
	case plan.LoseSnapshot:
		file := r.snapshotOn(n, pick)
		return file != "" && d.LoseFile(file)
	case plan.LoseLog:
		return d.LoseLog(r.newestJournal(n))
	case plan.Misdirect:
		return d.Misdirect(r.newestJournal(n), int(pick%(1<<20)), int(pick>>32%(1<<20)))
	}
	log, record := r.logToDamage(pick, n), int(pick>>8%(1<<20))
	if pick%4 == 0 && r.plan.Disk.Files == plan.ModelFiles {
		return d.LoseRecord(log, record)
	}
	return d.FlipBit(log, record, int(pick>>32%(1<<20)))
}

// snapshotOn returns one of the snapshots on a disk, or the empty string if there are none.
func (r *run) snapshotOn(n actors.NodeID, pick uint64) string {
	files := slices.DeleteFunc(r.disks[n].Files(), func(f string) bool { return !strings.HasPrefix(f, "snapshot-") })
	if len(files) == 0 {
		return ""
	}
	return files[pick%uint64(len(files))]
}

// flipPiece flips a bit of a snapshot, and returns the name of its file, or the empty string if there is no snapshot.
func (r *run) flipPiece(pick uint64, n actors.NodeID) string {
	file := r.snapshotOn(n, pick)
	if file == "" || !r.disks[n].FlipPiece(file, int(pick>>16%1024), int(pick>>32%(1<<20))) {
		return ""
	}
	r.disksHit.corrupt[diskFile{n, file}] = true
	return file
}

// identityLog is the log in which a node records its own disk ID and the disk IDs of other nodes.
const identityLog = "births"

// logToDamage returns the log that a strike damages: the newest journal log or, for one strike in eight, the log of
// disk IDs. That log is never repaired, and a node that has lost two of its records may no longer know its own disk. So
// it is damaged at most once, and only while no server is joining.
func (r *run) logToDamage(pick uint64, n actors.NodeID) string {
	if pick>>61 == 0 && r.plan.Disk.Files == plan.ModelFiles && !r.joining() && !r.disksHit.identity[n] {
		r.disksHit.identity[n] = true
		return identityLog
	}
	return r.newestJournal(n)
}

// joining reports whether some server has yet to record all disk IDs and the fact that it has joined. In an elastic
// cluster only initial members wait for one another.
func (r *run) joining() bool {
	return slices.ContainsFunc(r.servers, func(o actors.NodeID) bool {
		if r.elastic() {
			return r.isFounder(o) && r.newestJournal(o) == ""
		}
		return len(r.disks[o].Durable(identityLog)) <= len(r.servers)
	})
}

// isFounder reports whether the first map names n.
func (r *run) isFounder(n actors.NodeID) bool { return int(n) <= len(r.places.Members) }

// newestJournal is the log of the newest generation of the journal on a disk, or the empty string if there is no
// journal.
func (r *run) newestJournal(n actors.NodeID) string {
	logs := slices.DeleteFunc(r.disks[n].Logs(), func(l string) bool { return !strings.HasPrefix(l, journal.Name+"-") })
	if len(logs) == 0 {
		return ""
	}
	return logs[len(logs)-1]
}

// wipe stops a node and empties its disk. It does nothing unless all groups can tolerate the loss and all other nodes
// know the disk. The node must then never participate again, and may halt. This happens at most once in a run, and
// never together with damage to a log of disk IDs.
func (r *run) wipe(_ *plan.Strike, n actors.NodeID) func() {
	if !r.canLose(n) || r.copies.newest != nil || r.joining() || len(r.disksHit.identity) > 0 {
		return nil
	}
	// Only an initial member knows its ID without its disk, and only if it was given the full member list.
	knowsOwnID := r.isFounder(n) && len(r.places.Members) > 1
	if r.elastic() && (!knowsOwnID || len(r.disksHit.wiped) > 0 || !r.wellKnown(n)) {
		return nil
	}
	r.disksHit.wiped[n] = true
	r.monitor.mayHalt(n) // its data never returns
	r.world.Crash(n)
	r.disks[n].Wipe()
	r.monitor.consensus.DiskWiped(check.Node(n))
	if r.elastic() {
		r.noteLoss(n)
		return func() { r.restart(n) }
	}
	return func() {
		r.restart(n)
		for p := range r.partitions() {
			r.replaceMember(n, p)
		}
	}
}

// replaceMember asks a partition's leader to replace n with another member, or only to remove n if there is no unused
// server. A server whose journal has ever lost data is not used as a replacement. It may have forgotten votes and
// acknowledgements from an earlier membership, and would need answers from all other members, including n.
func (r *run) replaceMember(n actors.NodeID, partition int) {
	now := r.monitor.consensus.Configuration(groupAt(partition))
	leader := actors.NodeID(r.monitor.leaders[groupAt(partition)])
	if !now.Has(check.Node(n)) || !now.Settled() || leader == n {
		return
	}
	gone := func(o raft.ID) bool { return o == raft.ID(n) }
	voters := slices.DeleteFunc(slices.Clone(now.Voters), gone)
	learners := slices.DeleteFunc(slices.Clone(now.Learners), gone)
	for _, o := range r.servers {
		if !now.Has(check.Node(o)) && !r.disksHit.damaged[o] {
			voters = append(voters, raft.ID(o))
			r.requestHost(o, partition)
			break
		}
	}
	r.monitor.consensus.MembershipRequested(groupAt(partition))
	r.world.Send(peerOf(leader, partition), message.ChangeRequest{Voters: voters, Learners: learners})
}
