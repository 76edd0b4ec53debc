package peer

import (
	"fmt"
	"math/bits"
	"slices"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/field"
)

// A Checksum is the hash of a voter's state after an entry. The voter sends it to all members of its group, and each
// member compares it with its own hash. A replica that has diverged is thus found while a majority can still decide
// which state is right.
type Checksum struct {
	Index raft.Index
	Hash  uint64
	// Witness is as in a [Digest].
	Witness raft.ID
}

// AppendTo appends the encoding of c to b. It is specified in docs/internals/wire.md.
func (c Checksum) AppendTo(b []byte) []byte {
	b = field.AppendNumber(b, 1, uint64(c.Index))
	b = field.AppendNumber(b, 2, c.Hash)
	return field.AppendNumber(b, 3, uint64(c.Witness))
}

// ErrMalformed is wrapped by the errors of [DecodeChecksum].
var ErrMalformed = field.ErrMalformed

// DecodeChecksum is the inverse of [Checksum.AppendTo]. It skips unknown fields.
func DecodeChecksum(b []byte) (Checksum, error) {
	var c Checksum
	d := field.NewReader(b)
	for d.Next() {
		switch d.Number {
		case 1:
			c.Index = raft.Index(d.Uint())
		case 2:
			c.Hash = d.Uint()
		case 3:
			c.Witness = raft.ID(d.Uint())
		}
	}
	return c, d.Err("checksum")
}

const (
	checksumInterval = 256 // entries from one checksum to the next; a power of two
	keptChecksums    = 16  // for this replica, and for each other voter
)

// checksums holds the newest checksums of this replica and of the other voters.
type checksums struct {
	own        checksumHistory
	voters     []voterChecksums
	mismatches uint64 // how many were found so far
}

// voterChecksums holds the checksums that another voter has sent, including checksums of entries that this replica
// lacks.
type voterChecksums struct {
	id   raft.ID
	sent checksumHistory
}

// A checksumHistory holds checksums of one replica, the newest last.
type checksumHistory []Checksum

func (h *checksumHistory) add(c Checksum) {
	if len(*h) == keptChecksums {
		*h = slices.Delete(*h, 0, 1)
	}
	*h = append(*h, c)
}

func (h checksumHistory) at(i raft.Index) (_ Checksum, known bool) {
	for _, c := range h {
		if c.Index == i {
			return c, true
		}
	}
	return Checksum{}, false
}

func (p *Peer) checksumEvery() raft.Index { return raft.Index(p.config.Scale.Count(checksumInterval)) }

// takeChecksum computes a checksum of the state after entry i, if one is due, and sends it to the other members. By
// now, each voter should have sent its checksum for the previous interval.
func (p *Peer) takeChecksum(ctx actors.Context, i raft.Index) {
	if i&(p.checksumEvery()-1) != 0 {
		return
	}
	own := Checksum{Index: i, Hash: p.machine.Summary().Hash}
	if c := &p.comparison; c.schedule.enabled && c.witness != p.config.Raft.ID { // without comparisons, it would stay a copy forever
		own.Witness = c.witness
		c.schedule.hasten(p.input.Now)
	}
	p.checksums.own.add(own)
	if members := &p.status.Configuration; slices.Contains(members.Voters, p.config.Raft.ID) {
		for _, id := range members.Members() {
			if id != p.config.Raft.ID {
				ctx.Send(p.address(ctx, id), own)
			}
		}
	}
	p.compareChecksums(ctx, i-p.checksumEvery(), true)
	if p.running() {
		p.compareChecksums(ctx, i, false)
	}
}

// receiveChecksum handles another voter's checksum. Nothing is compared unless the sender is a voter in this replica's
// current configuration.
func (p *Peer) receiveChecksum(ctx actors.Context, from actors.Ref, c Checksum) {
	id := raft.ID(from.Node)
	if from != p.address(ctx, id) || from == ctx.Self() || from.Node.IsClient() || c.Index%p.checksumEvery() != 0 {
		p.ignore(ctx, from, c)
		return
	}
	if !slices.Contains(p.status.Configuration.Voters, id) || !p.checksums.record(id, c) {
		return
	}
	if c.Witness != raft.None { // a comparison makes the copy a witness
		p.comparison.schedule.hasten(ctx.Now())
	}
	p.compareChecksums(ctx, c.Index, false)
}

// record stores a voter's checksum and reports whether it is new. After a restart, a voter may send a different
// checksum for the same entry.
func (k *checksums) record(id raft.ID, c Checksum) bool {
	i := slices.IndexFunc(k.voters, func(v voterChecksums) bool { return v.id == id })
	if i < 0 {
		i = len(k.voters)
		k.voters = append(k.voters, voterChecksums{id: id})
	}
	sent := &k.voters[i].sent
	if old, known := sent.at(c.Index); known && old.Hash == c.Hash {
		return false
	}
	*sent = slices.DeleteFunc(*sent, func(old Checksum) bool { return old.Index == c.Index })
	sent.add(c)
	return true
}

// compareChecksums compares the states after entry i and stops this replica if it has diverged. A majority of the
// witnesses is right, even against their leader. A majority that rests on copies stops nobody. If no state has a majority of
// the voters, and none can get one because all voters have sent their checksums or the time is over, the replicas that
// contradict the leader stop. So do the learners of a single voter. A leader without a majority serves no reads.
func (p *Peer) compareChecksums(ctx actors.Context, i raft.Index, over bool) {
	own, known := p.checksums.own.at(i)
	if !known {
		return
	}
	voters := p.status.Configuration.Voters
	p.checksums.voters = slices.DeleteFunc(p.checksums.voters, func(v voterChecksums) bool {
		return !slices.Contains(voters, v.id)
	})
	var differ []raft.ID
	for _, v := range p.checksums.voters {
		if c, known := v.sent.at(i); known && c.Hash != own.Hash {
			differ = append(differ, v.id)
		}
	}
	if len(differ) == 0 {
		return
	}
	reported := p.checksums.testimoniesAt(i)
	reported.add(p.config.Raft.ID, own.Witness, own.Hash)
	agree := reported.count(own.Hash, voters)
	p.checksums.mismatches++
	if p.comparison.schedule.enabled { // a restart ends the stop below, but may not end the difference
		p.comparison.noteDifference(ctx.Now())
		p.judgeChecksums(ctx, differ, reported.confirm(own.Hash, voters))
	}
	if bits.OnesCount64(p.checksums.mismatches) == 1 { // a replica that has diverged may keep sending checksums
		ctx.Log().Error("replicas of a group have diverged", p.config.Label, "entry", i,
			"agree", agree, "dissent", differ, "times", p.checksums.mismatches)
	}
	isConfirmed := func(id raft.ID) bool { return reported.confirm(reported[id].hash, voters) }
	hasMostVoters := func(id raft.ID) bool { return 2*reported.count(reported[id].hash, voters) > len(voters) }
	isFinal := over || agree+len(differ) == len(voters)
	leaderDecides := len(voters) == 1 || (isFinal && !slices.ContainsFunc(voters, hasMostVoters))
	if slices.ContainsFunc(differ, isConfirmed) || (leaderDecides && slices.Contains(differ, p.status.Leader)) {
		p.stop(ctx, fmt.Sprintf("its state hash after entry %d is %016x, which differs from the hash on replicas %v: the replicas of this "+
			"group have diverged", i, own.Hash, differ))
	}
}

// testimoniesAt returns what the other voters have reported for entry i.
func (k *checksums) testimoniesAt(i raft.Index) testimonies {
	reported := testimonies{}
	for _, v := range k.voters {
		if c, known := v.sent.at(i); known {
			reported.add(v.id, c.Witness, c.Hash)
		}
	}
	return reported
}
