package peer

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/snapshot"
)

// A replica is quarantined if its data differs from a majority of witnesses, or from the leader that an operator trusts, or if
// its group has lost entries that it knows to be committed. It stops, withholds its snapshots, and seals a file that keeps it
// stopped after a restart. Its data stays on disk, because the others may be wrong.
//
// An operator can have any stopped replica rebuilt. The peer then erases the replica's log, its snapshots and that file, in
// this order, so that no crash leaves the data without the file. It continues as a damaged replica, which Raft repairs.

// A Quarantine says why a replica is quarantined.
type Quarantine struct {
	// Entry began the comparison that has found the difference. After a Conflict, it is the [raft.Output.Conflict].
	Entry    raft.Index
	Conflict bool
}

// quarantineFormat names the file after the group and the entry, and conflictSuffix may follow. Its content is only for people.
const (
	quarantineFormat = "quarantine-%d-%d"
	conflictSuffix   = "-conflict"
)

// QuarantinedIn returns the [Config.Quarantined] of each group that has one, given the sealed files of a disk.
func QuarantinedIn(files []string) map[raft.GroupID]Quarantine {
	entries := map[raft.GroupID]Quarantine{}
	for _, name := range files {
		var group raft.GroupID
		var entry raft.Index
		if _, err := fmt.Sscanf(name, quarantineFormat, &group, &entry); err == nil {
			entries[group] = Quarantine{entry, strings.HasSuffix(name, conflictSuffix)}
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

func (p *Peer) quarantine(ctx actors.Context, why Quarantine) {
	p.config.Quarantined = why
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
		p.quarantine(ctx, Quarantine{Entry: c.entry})
	}
}

func (p *Peer) stopForQuarantine(ctx actors.Context) {
	c := &p.comparison
	c.entry, c.stage, c.differs = p.config.Quarantined.Entry, message.Quarantined, true
	p.stop(ctx, p.quarantineReason())
}

func (p *Peer) quarantineReason() string {
	if p.config.Quarantined.Conflict {
		return fmt.Sprintf("it may hold the last copy of acknowledged writes, because the other replicas have lost committed entries up to %d: "+
			"see docs/operate/recovery.md#if-the-others-have-lost-writes", p.config.Quarantined.Entry)
	}
	return fmt.Sprintf("its data after entry %d differs from the majority's, or from a trusted replica's: "+
		"see docs/operate/recovery.md#if-replicas-differ", p.config.Quarantined.Entry)
}

func (p *Peer) quarantineFile() string {
	name := fmt.Sprintf(quarantineFormat, p.config.Group, p.config.Quarantined.Entry)
	if p.config.Quarantined.Conflict {
		name += conflictSuffix
	}
	return name
}

func (p *Peer) writeQuarantineFile(ctx actors.Context) {
	ctx.Disk().WriteFile(p.quarantineFile(), []byte(p.quarantineReason()))
	ctx.Disk().SealFile(p.quarantineFile())
}

// receiveStopped handles the messages that record a quarantine or erase a stopped replica.
func (p *Peer) receiveStopped(ctx actors.Context, m actors.Message) {
	switch m := m.(type) {
	case actors.FileSealed:
		if m.Err != nil && m.File == p.quarantineFile() {
			p.quarantineFileFailed(ctx, m.Err)
		}
	case retryQuarantineFile:
		if p.erasing == notErasing || p.erasing == erasingQuarantine {
			ctx.Disk().RemoveFile(p.quarantineFile()) // a failed file takes no further writes
		}
	case actors.FileRemoved:
		if m.File == p.quarantineFile() {
			p.quarantineFileRemoved(ctx, m.Err)
		}
	case message.RebuildRequest:
		asksToErase := m.Trusted == raft.None && m.Source == raft.None && m.Applied == p.applied
		if p.erasing == notErasing && p.tombstone == nil && asksToErase {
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
			p.endDispute(ctx)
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
