package raft

import "time"

// reads are the linearizable reads of a leader. A read waits while a round is under way, takes part
// in the next one (§6.4 of the dissertation), and is served when the state is new enough. There is
// no limit here: all reads end, since a leader without contact to a majority steps down.
type reads struct {
	waiting        []uint64
	inRounds       []uint64 // in the order of the rounds
	rounds         []round  // not answered by a majority yet
	lastRound      uint64
	confirmedRound uint64 // the newest round that a majority has answered
	confirmed      []confirmed
	questions      []question // see read_follower.go
	// lease is the time until which no other leader can be elected.
	lease time.Duration
}

// A round is one heartbeat to every follower. A follower that answers was in no later term when the
// heartbeat was sent. If a majority answers, this replica was the only leader at that time.
type round struct {
	number uint64
	sent   time.Duration
	// reads is how many reads the round confirms. Their answer must include the entry index.
	reads int
	index Index
}

// A confirmed read waits for the state to reach index.
type confirmed struct {
	number uint64
	index  Index
}

// startReads starts linearizable reads. Under a lease they need no round.
func (r *Replica) startReads(numbers []uint64) {
	if len(numbers) == 0 {
		return
	}
	l, leading := r.role.(*leader)
	if !leading {
		r.out.Refused = append(r.out.Refused, numbers...)
		return
	}
	r.noteIf(r.commit < l.noOp, readWaitsForNoOp)
	if r.holdsLease(l) {
		l.reads.confirm(numbers, r.readIndex(l))
	} else {
		l.reads.waiting = append(l.reads.waiting, numbers...)
	}
}

// holdsLease reports whether no other leader can have been elected yet.
func (r *Replica) holdsLease(l *leader) bool {
	if !r.config.Leases {
		return false
	}
	lasts := r.now < l.reads.lease
	r.noteIf(lasts && l.handedOver, leaseForfeited)
	r.noteIf(!lasts && l.reads.lease > 0, leaseExpired)
	return lasts && !l.handedOver
}

// MayRead reports whether a linearizable read may be answered at the time now, between two steps, from a state that
// holds the entries up to applied.
func (r *Replica) MayRead(now time.Duration, applied Index) bool {
	l, leading := r.role.(*leader)
	return leading && r.config.Leases && !l.handedOver && now < l.reads.lease && applied >= r.readIndex(l)
}

// readIndex is what a read that starts now must see. Before its no-op entry is committed a
// leader does not know which entries of its predecessors are (§8).
func (r *Replica) readIndex(l *leader) Index { return max(r.commit, l.noOp) }

// confirmReads ends the rounds that a majority has answered, and starts one for the reads
// that wait unless one is under way. In a group of one it is answered at once.
func (r *Replica) confirmReads(l *leader) {
	if len(l.reads.rounds) > 0 {
		r.endRounds(l)
	}
	if (len(l.reads.waiting) > 0 || r.questionsNeedRound(l)) && len(l.reads.rounds) == 0 {
		r.startRound(l)
		r.endRounds(l)
	}
}

// sendHeartbeats starts a round at the heartbeat interval.
func (r *Replica) sendHeartbeats(l *leader) {
	l.nextHeartbeat = r.now + r.config.HeartbeatInterval
	r.updateClock(l)
	r.startRound(l)
}

// startRound sends a heartbeat to every follower, for the reads that wait.
func (r *Replica) startRound(l *leader) {
	s := &l.reads
	s.lastRound++
	s.rounds = append(s.rounds, round{number: s.lastRound, sent: r.now, reads: len(s.waiting), index: r.readIndex(l)})
	s.inRounds = append(s.inRounds, s.waiting...)
	s.waiting = s.waiting[:0]
	clock, closed := timeAt(r.now, r.clockOffset()), r.closeToNow(l)
	for i := range l.followers {
		p := &l.followers[i]
		p.health.request(s.lastRound, r.now)
		held := r.log.position(p.match) // zero if it is compacted
		r.send(Message{
			Kind:      Heartbeat,
			To:        p.id,
			Index:     held.Index,
			LogTerm:   held.Term,
			Commit:    r.commit,
			Round:     s.lastRound,
			Clock:     clock,
			LeaseTime: r.leaseTime(),
			Closed:    closed,
		})
	}
}

// receiveHeartbeat answers at once, without waiting for entries to be durable.
func (r *Replica) receiveHeartbeat(m Message) {
	f := r.receiveFromLeader(m)
	if f == nil {
		return
	}
	r.leaderCommit = max(r.leaderCommit, m.Commit)
	if r.log.matches(m.Index, m.LogTerm) {
		r.recordMatch(f, m.Index, m.Commit)
	}
	r.noteClosed(m.Commit, m.Closed)
	if m.Clock != 0 {
		f.clockOffset = clockOffset(m.Clock, r.now)
		r.wallClock = r.clock.SetByGroup(r.now, f.clockOffset)
	}
	r.send(r.tellClocks(Message{Kind: AcceptHeartbeat, To: m.From, Round: m.Round, Abstains: !r.healthy()}))
}

// receiveAcceptHeartbeat handles an answer. Only the first one to a round counts as contact with the
// follower. Round zero says that a quiesced follower was woken.
func (r *Replica) receiveAcceptHeartbeat(m Message) {
	l, p := r.answeredBy(m)
	switch {
	case l == nil:
		return
	case m.Round > l.reads.lastRound:
		r.refused++
		return
	case m.Round != 0 && m.Round <= p.answeredRound:
		r.noteIf(m.Round < p.answeredRound, staleHeartbeatAnswer)
		return
	case m.Round != 0:
		p.answeredRound, p.lastContact = m.Round, r.now
		if m.Clock != 0 {
			p.clockReadings = r.readingsOf(&m)
		}
	}
	p.health.renew(m, r.config.ElectionTimeout)
}

// endRounds confirms the reads of the rounds that a majority has answered. The lease begins when the
// round was sent. The vote leases of the followers begin at that time or later, and last at least the
// lease time on their clocks, which may run faster by ClockDrift.
func (r *Replica) endRounds(l *leader) {
	answered := quorumValue(r.configuration(), func(id ID) uint64 {
		if id == r.config.ID {
			return l.reads.lastRound
		}
		return l.voter(id).answeredRound
	})
	length := time.Duration(float64(r.leaseTime()) * (1 - r.config.ClockDrift))
	s, done := &l.reads, 0
	for done < len(s.rounds) && s.rounds[done].number <= answered {
		o := s.rounds[done]
		s.lease = o.sent + length
		s.confirmedRound = o.number
		s.confirm(s.inRounds[:o.reads], o.index)
		s.inRounds = append(s.inRounds[:0], s.inRounds[o.reads:]...)
		done++
	}
	s.rounds = append(s.rounds[:0], s.rounds[done:]...)
}

// confirm lets reads wait for nothing but index.
func (s *reads) confirm(numbers []uint64, index Index) {
	for _, n := range numbers {
		s.confirmed = append(s.confirmed, confirmed{n, index})
	}
}

// serve appends to out the confirmed reads that a state up to delivered answers.
func (s *reads) serve(out []uint64, delivered Index) []uint64 {
	kept := s.confirmed[:0]
	for _, c := range s.confirmed {
		if c.index <= delivered {
			out = append(out, c.number)
		} else {
			kept = append(kept, c)
		}
	}
	s.confirmed = kept
	return out
}

// refuse appends to out every read that was not served.
func (s *reads) refuse(out []uint64) []uint64 {
	for _, c := range s.confirmed {
		out = append(out, c.number)
	}
	out = append(out, s.inRounds...)
	return append(out, s.waiting...)
}

// idle reports whether no read waits.
func (s *reads) idle() bool {
	return len(s.waiting)+len(s.inRounds)+len(s.confirmed)+len(s.questions) == 0
}

// A healthLease is what a leader knows about whether a follower would vote. A damaged follower
// abstains, and so does one that was added again and does not hold its old log yet. An answer may be
// late, and its sender damaged since then. So it counts for one election timeout from the time when
// the heartbeat was sent.
type healthLease struct {
	round uint64        // of the heartbeat that asks; zero: none does
	sent  time.Duration // when that one was
	until time.Duration // until then the follower counts as healthy
}

// request lets the heartbeat of a round ask, unless an earlier one still does: an answer
// to this one answers that, too.
func (h *healthLease) request(round uint64, now time.Duration) {
	if h.round == 0 {
		h.round, h.sent = round, now
	}
}

// renew takes the answer m to a heartbeat.
func (h *healthLease) renew(m Message, electionTimeout time.Duration) {
	switch {
	case m.Abstains:
		*h = healthLease{}
	case h.round != 0 && m.Round >= h.round:
		h.round, h.until = 0, h.sent+electionTimeout
	}
}
