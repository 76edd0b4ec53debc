package peer

import (
	"cmp"
	"fmt"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/snapshot"
)

// A replica is quarantined if its data differs from a majority of witnesses, or from the leader that an operator trusts. It
// stops, withholds its snapshots, and seals a file that keeps it stopped after a restart. Its data stays on disk, because the
// others may be wrong.
//
// An operator can have any stopped replica rebuilt. The peer then erases the replica's log, its snapshots and that file, in
// this order, so that no crash leaves the data without the file. It continues as a damaged replica, which Raft repairs.

// quarantineFormat names the file after the group and the comparison's entry. Its content is only for people.
const quarantineFormat = "quarantine-%d-%d"

// QuarantinedIn returns the [Config.Quarantined] of each group that has one, given the sealed files of a disk.
func QuarantinedIn(files []string) map[raft.GroupID]raft.Index {
	entries := map[raft.GroupID]raft.Index{}
	for _, name := range files {
		var group raft.GroupID
		var entry raft.Index
		if _, err := fmt.Sscanf(name, quarantineFormat, &group, &entry); err == nil {
			entries[group] = entry
		}
	}
	return entries
}

// Erased reports to a peer's owner that the data of a stopped replica was deleted for a [message.RebuildRequest]. The owner
// stops the peer, and starts a peer with State under its name.
type Erased struct {
	Group raft.GroupID
	State raft.State
}

// An eraseStage is what the erasure of a replica waits for.
type eraseStage uint8

const (
	notErasing eraseStage = iota
	erasingLog
	erasingSnapshots
	erasingQuarantine
	erased
)

// retryQuarantineFile is the message of a timer after the disk has failed to write or remove the file.
type retryQuarantineFile struct{}

func (p *Peer) quarantine(ctx actors.Context) {
	ctx.Mark(markQuarantined)
	ctx.Send(p.config.Snapshots, snapshot.Withhold{Group: p.config.Group})
	p.writeQuarantineFile(ctx)
	p.stopForQuarantine(ctx)
}

// yieldToTrusted follows an operator's decision about the difference that a comparison has found. The trusted replica must lead
// first, because the leader will supply the new data. A follower that differs from it is then quarantined.
func (p *Peer) yieldToTrusted(ctx actors.Context, q message.RebuildRequest) {
	c := &p.comparison
	trusted, known := c.digests[q.Trusted]
	switch {
	case !known || c.entry != q.Comparison || !c.differs || q.Trusted == p.config.Raft.ID:
	case p.leadingTerm() != 0:
		p.input.Transfer = cmp.Or(p.input.Transfer, q.Trusted)
	case p.status.Leader == q.Trusted && trusted.hash != p.ownDigest().Hash:
		ctx.Log().Warn("an operator trusts another replica, whose data differs", p.config.Label, "trusted", q.Trusted)
		p.quarantine(ctx)
	}
}

func (p *Peer) stopForQuarantine(ctx actors.Context) {
	c := &p.comparison
	c.stage, c.differs = message.Quarantined, true
	p.stop(ctx, p.quarantineReason())
}

func (p *Peer) quarantineReason() string {
	return fmt.Sprintf("its data after entry %d differs from the majority's, or from a trusted replica's: "+
		"see docs/operate/recovery.md#if-replicas-differ", p.comparison.entry)
}

func (p *Peer) quarantineFile() string {
	return fmt.Sprintf(quarantineFormat, p.config.Group, p.comparison.entry)
}

func (p *Peer) writeQuarantineFile(ctx actors.Context) {
	ctx.Disk().WriteFile(p.quarantineFile(), []byte(p.quarantineReason()))
	ctx.Disk().SealFile(p.quarantineFile())
}

// receiveStopped handles the messages that record a quarantine or erase a stopped replica.
func (p *Peer) receiveStopped(ctx actors.Context, m actors.Message) {
	switch m := m.(type) {
	case actors.FileSealed:
		if m.Err != nil {
			p.quarantineFileFailed(ctx, m.Err)
		}
	case retryQuarantineFile:
		if p.erasing == notErasing || p.erasing == erasingQuarantine {
			ctx.Disk().RemoveFile(p.quarantineFile()) // a failed file takes no further writes
		}
	case actors.FileRemoved:
		p.quarantineFileRemoved(ctx, m.Err)
	case message.RebuildRequest:
		if p.erasing == notErasing && p.tombstone == nil && m.Trusted == raft.None && m.Applied == p.applied {
			ctx.Log().Warn("deleting the data of a stopped replica, which an operator has asked to rebuild", p.config.Label)
			p.erasing = erasingLog
			p.discardLog(ctx)
		}
	case journal.Saved:
		if p.erasing == erasingLog && m.Number == 0 { // only that save has no number
			p.erasing = erasingSnapshots
			ctx.Send(p.config.Snapshots, snapshot.Drop{Group: p.config.Group})
			ctx.Send(p.config.Snapshots, snapshot.AwaitRemovals{Group: p.config.Group})
		}
	case snapshot.RemovalsDone:
		if p.erasing == erasingSnapshots {
			p.erasing = erasingQuarantine
			ctx.Disk().RemoveFile(p.quarantineFile())
		}
	}
}

func (p *Peer) quarantineFileRemoved(ctx actors.Context, err error) {
	switch {
	case err != nil:
		p.quarantineFileFailed(ctx, err)
	case p.erasing == notErasing:
		p.writeQuarantineFile(ctx)
	case p.erasing == erasingQuarantine:
		p.erasing = erased
		ctx.Mark(markErased)
		ctx.Send(p.config.Owner, Erased{Group: p.config.Group, State: p.config.State})
	}
}

func (p *Peer) quarantineFileFailed(ctx actors.Context, err error) {
	ctx.Log().Error("cannot update the record of a replica's quarantine; retrying", p.config.Label, "error", err)
	ctx.After(2*p.config.Raft.ElectionTimeout, retryQuarantineFile{})
}

// discardLog makes the journal forget everything about the replica except its vote and floor, and marks it as damaged.
func (p *Peer) discardLog(ctx actors.Context) {
	s := &p.config.State
	*s = raft.State{Vote: s.Vote, Floor: s.Floor, Damaged: true}
	ctx.Send(p.config.Journal, journal.Append{
		Group: p.config.Group, Lost: true, Save: raft.Save{Vote: s.Vote, Floor: s.Floor, Damaged: true},
	})
}
