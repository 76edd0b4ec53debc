// Package interop runs replicas of package raft and RawNodes of go.etcd.io/raft/v3 in one group, in the simulator and
// under its faults; see package foreign. They must elect each other, hold the same log and serve the same clients. If
// one implementation misreads the Raft paper, the other contradicts it. In this package, "ours" is package raft, and
// "theirs" is etcd's library.
//
// All messages travel as [raft.Message], and an adapter translates them for each RawNode. The two protocols are nearly
// the same:
//
//	RequestPreVote, GrantPreVote, RefusePreVote   MsgPreVote, MsgPreVoteResp
//	RequestVote, GrantVote, RefuseVote            MsgVote, MsgVoteResp; Forced is the context of a transfer
//	AppendEntries, AcceptEntries, RejectEntries   MsgApp, MsgAppResp
//	Heartbeat, AcceptHeartbeat                    MsgHeartbeat, MsgHeartbeatResp; Round is the context
//	Outdated                                      MsgAppResp of a later term
//	TimeoutNow                                    MsgTimeoutNow
//	OfferSnapshot, and the state that is fetched  MsgSnap, which carries it
//
// Our messages about damaged disks have no counterpart, so no replica is damaged here. The following differences need
// more than a translation of names.
//
// # Heartbeats
//
// Our follower trusts a heartbeat's commit index only up to an entry that the heartbeat names and the follower holds.
// MsgHeartbeat names no entry, but its commit index never exceeds what the follower holds. The adapter of a leading
// RawNode therefore names the entry at the commit index. In the other direction, the adapter limits the commit index to
// the entry that was named.
//
// Our follower also considers its leader alive only while the round numbers of its heartbeats increase. A RawNode has
// rounds only for reads, so its adapter numbers all heartbeats in the bits above the RawNode's round.
//
// # Entries
//
// Our entries have a stamp and a kind. In a RawNode's log, both precede the data. The adapter stamps the commands that
// are proposed to a RawNode. The empty entry with which a RawNode begins its term becomes our no-op entry. Its stamp is
// the previous entry's stamp plus one, which every replica with the same log can compute.
//
// # Membership changes
//
// Our configuration entry holds the resulting configuration. A RawNode stores it as a ConfChangeV2 whose context is our
// entry. When the RawNode applies the entry, the adapter gives it the difference from its current configuration.
//
// Our configurations take effect when they are appended, and theirs when they are applied. A mixed group is therefore
// safe only with single-voter changes, and only if no member is more than one change behind. The harness changes one
// voter at a time, and begins the next change when all members have durably applied the previous one. For that, the
// adapter syncs the commit index together with every change that it applies. Otherwise a RawNode could restart with an
// older configuration, and elect itself in a group that no longer exists.
//
// For the same reason, our leader sends no entries to a removed replica. A RawNode that does not know of its removal
// could be elected by earlier voters if its log were long enough. A RawNode also has no message that asks whether it is
// still a member.
//
// A RawNode rejects a snapshot whose configuration does not include it, so a snapshot is written after every change.
//
// # Leases
//
// Our leases rely on a replica remembering across a restart that it has answered a heartbeat, and a RawNode forgets
// that. Leases are therefore off, and both kinds of leader confirm every read with a majority.
package interop

import (
	"time"

	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/sim/interop/etcd37"
	"github.com/understudy-kv/understudy/sim/interop/foreign"
)

// Mixed returns a library whose replicas use package raft where isOurs returns true, and are RawNodes elsewhere.
func Mixed(isOurs func(raft.ID) bool) foreign.Library {
	return foreign.Library{
		Name:       "ours and go.etcd.io/raft/v3@v3.7.0",
		Seed:       etcd37.Seed,
		AdjustPlan: adjustPlan,
		New: func(c foreign.Config, s foreign.Saved) foreign.Core {
			if isOurs(c.ID) {
				return newOurs(c, s)
			}
			return newTheirs(c, s)
		},
	}
}

// adjustPlan adapts a plan to both implementations. Package raft always uses pre-votes, and its leaders always check
// their quorum. The plan also gets snapshots, membership changes and leadership transfers, which both support.
func adjustPlan(p *foreign.Plan) {
	s := p.Seed.Stream("mixed")
	p.PreVote, p.CheckQuorum = true, true
	p.Nodes = max(p.Nodes, 2)
	p.CaptureEvery = []raft.Index{0, 5, 30}[s.IntN(3)]
	p.Voters = p.Nodes
	if s.Chance(0.4) {
		p.Voters = []int{3, 3, 5}[s.IntN(3)]
		p.Nodes, p.ChangeEvery = p.Voters+1, s.Between(50*time.Millisecond, 500*time.Millisecond)
	}
	if s.Chance(0.5) {
		p.Faults = append(p.Faults, foreign.Fault{Kind: foreign.Transfer,
			Every: s.Between(200*time.Millisecond, time.Second), For: time.Millisecond})
	}
}

// packet encodes a message as a packet.
func packet(m raft.Message, early bool) foreign.Packet {
	return foreign.Packet{To: m.To, Bytes: m.AppendTo(nil), Early: early, Claim: claimOf(m)}
}

// claimOf returns the claim that a message makes, for the checks.
func claimOf(m raft.Message) foreign.Claim {
	c := foreign.Claim{Term: m.Term, Index: m.Index}
	switch m.Kind {
	case raft.AppendEntries, raft.Heartbeat, raft.OfferSnapshot:
		c.Kind = foreign.Leads
	case raft.RequestVote:
		c.Kind = foreign.Campaigns
	case raft.GrantVote:
		c.Kind = foreign.Votes
	case raft.AcceptEntries:
		c.Kind = foreign.Acknowledges
	}
	return c
}

// must panics on an error that only a bug in this package can cause.
func must(err error) {
	if err != nil {
		panic(err)
	}
}
