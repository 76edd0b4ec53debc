package peer

import (
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
)

// A replica is disputed while it knows another replica with different data, and no majority confirms its own. It then refuses
// all requests that use data, but still takes part in Raft, so that comparisons and backups work.
//
// The other replica stops being an opponent when their digests are equal, when it leaves the group, when a majority confirms
// this replica, or when an operator trusts this replica's data. A file for each opponent keeps the dispute through a restart.

// disputeFormat names that file after the group and the opponent.
const disputeFormat = "dispute-%d-%d"

// OpponentsIn returns the [Config.Opponents] of each group that has any, given the sealed files of a disk.
func OpponentsIn(files []string) map[raft.GroupID][]raft.ID {
	opponents := map[raft.GroupID][]raft.ID{}
	for _, name := range files {
		var group raft.GroupID
		var id raft.ID
		if _, err := fmt.Sscanf(name, disputeFormat, &group, &id); err == nil {
			opponents[group] = append(opponents[group], id)
		}
	}
	return opponents
}

// A dispute holds a replica's opponents, and says when it next asks for a comparison that might decide.
type dispute struct {
	opponents []raft.ID
	leader    raft.ID // the replica that it last asked
	askAt     time.Duration
	pause     time.Duration // it doubles, so that the slowest replica eventually finishes its digest
}

func (p *Peer) isDisputed() bool { return len(p.dispute.opponents) > 0 }

// refuseDisputed answers a request that would use disputed data, and reports whether it did.
func (p *Peer) refuseDisputed(ctx actors.Context, q *message.Request, c client) bool {
	if !p.isDisputed() || !p.machine.UsesData(q.Body) {
		return false
	}
	if p.leadingTerm() == 0 {
		p.respond(ctx, c, notLeader)
	} else {
		p.respond(ctx, c, message.Response{Outcome: message.Overloaded, Body: []byte(message.Disputed)})
	}
	return true
}

func (p *Peer) disputeFile(opponent raft.ID) string {
	return fmt.Sprintf(disputeFormat, p.config.Group, opponent)
}

func (p *Peer) addOpponent(ctx actors.Context, id raft.ID) {
	d := &p.dispute
	if slices.Contains(d.opponents, id) {
		return
	}
	if !p.isDisputed() {
		ctx.Log().Error("refusing data commands until a majority or an operator decides which replica is right: "+
			"see docs/operate/recovery.md#if-replicas-differ", p.config.Label)
		p.hastenDispute(ctx.Now())
	}
	d.opponents = append(d.opponents, id)
	ctx.Disk().WriteFile(p.disputeFile(id), []byte("the data of that replica differs from this replica's"))
	ctx.Disk().SealFile(p.disputeFile(id))
}

// dropOpponents ends the dispute with each opponent for which isSettled is true.
func (p *Peer) dropOpponents(ctx actors.Context, isSettled func(raft.ID) bool) {
	if !p.isDisputed() {
		return
	}
	p.dispute.opponents = slices.DeleteFunc(p.dispute.opponents, func(id raft.ID) bool {
		if !isSettled(id) {
			return false
		}
		ctx.Disk().RemoveFile(p.disputeFile(id))
		return true
	})
	if !p.isDisputed() && p.running() {
		ctx.Log().Warn("the replica's data is no longer in dispute: serving data commands again", p.config.Label)
	}
}

func (p *Peer) endDispute(ctx actors.Context) {
	p.dropOpponents(ctx, func(raft.ID) bool { return true })
}

// judgeDigest updates the dispute after the digest of another replica has arrived.
func (p *Peer) judgeDigest(ctx actors.Context, from raft.ID) {
	switch own := p.ownDigest().Hash; {
	case p.comparison.confirms(own):
		p.endDispute(ctx)
	case p.comparison.digests[from].hash == own:
		p.dropOpponents(ctx, func(id raft.ID) bool { return id == from })
	default:
		p.addOpponent(ctx, from)
	}
}

// judgeChecksums updates the dispute with the voters whose checksums differ. Equal checksums settle no other dispute, because
// they do not cover the data.
func (p *Peer) judgeChecksums(ctx actors.Context, differ []raft.ID, isConfirmed bool) {
	if isConfirmed {
		p.dropOpponents(ctx, func(id raft.ID) bool { return slices.Contains(differ, id) })
		return
	}
	for _, id := range differ {
		p.addOpponent(ctx, id)
	}
}

// hastenDispute plans the next comparison soon, because it may have other participants than the last.
func (p *Peer) hastenDispute(now time.Duration) {
	d := &p.dispute
	d.pause = 2 * p.config.Raft.ElectionTimeout
	d.askAt = now + d.pause
}

// advanceDispute asks the leader for comparisons, which also tell a leader that knows of no difference. It returns when the
// peer needs its next turn.
func (p *Peer) advanceDispute(ctx actors.Context) (deadline time.Duration) {
	d, now := &p.dispute, p.input.Now
	if !p.isDisputed() || p.status.Leader == raft.None {
		return raft.Never
	}
	if members := &p.status.Configuration; members.Has(p.config.Raft.ID) && p.status.Configured <= p.applied {
		p.dropOpponents(ctx, func(id raft.ID) bool { return !members.Has(id) })
	}
	if d.leader != p.status.Leader {
		d.leader = p.status.Leader
		p.hastenDispute(now)
	}
	if now >= d.askAt {
		if p.comparison.digest == nil {
			ctx.Send(p.address(ctx, d.leader), message.CompareRequest{After: p.applied})
		}
		d.pause = min(2*d.pause, time.Hour)
		d.askAt = now + d.pause
	}
	return d.askAt
}
