package raft

import "time"

// reads holds a leader's linearizable reads (§6.4 of the dissertation). A new read waits for the current heartbeat
// round to end, is confirmed by the next round, and is served once its read index has been delivered. The number of
// reads is not limited here. Every read ends, since a leader that loses contact with the majority steps down.
type reads struct {
	waiting        []uint64
	inRounds       []uint64 // reads that belong to rounds, in round order
	rounds         []round  // rounds that a majority has not answered yet
	lastRound      uint64
	confirmedRound uint64 // the newest round that a majority has answered
	confirmed      []confirmed
	questions      []question // see read_follower.go
	// lease is the time until which no other leader can be elected.
	lease time.Duration
}

// A round is one heartbeat to every follower. An answer shows that the follower had not entered a later term when the
// heartbeat was sent. If a majority answers, this replica was the only leader at that time.
type round struct {
	number uint64
	sent   time.Duration
	// reads is the number of reads that the round confirms, and index is their read index.
	reads int
	index Index
}

// A confirmed read waits for the state to reach index.
type confirmed struct {
	number uint64
	index  Index
}

// startReads starts linearizable reads. While the leader holds a lease, they need no heartbeat round.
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

// holdsLease reports whether the leader's lease is valid, so that no other leader can have been elected.
func (r *Replica) holdsLease(l *leader) bool {
	if !r.config.Leases {
		return false
	}
	lasts := r.now < l.reads.lease
	r.noteIf(lasts && l.handedOver, leaseForfeited)
	r.noteIf(!lasts && l.reads.lease > 0, leaseExpired)
	return lasts && !l.handedOver
}

// MayRead reports whether the caller may serve a linearizable read at the time now, between two steps, from a state
// that has applied the entries up to applied.
func (r *Replica) MayRead(now time.Duration, applied Index) bool {
	l, leading := r.role.(*leader)
	return leading && r.config.Leases && !l.handedOver && now < l.reads.lease && applied >= r.readIndex(l)
}

// readIndex returns the index that a new read must observe. It is at least the index of the no-op entry, because until
// that entry is committed, the leader does not know which earlier entries are committed (§8).
func (r *Replica) readIndex(l *leader) Index { return max(r.commit, l.noOp) }

// confirmReads ends the rounds that a majority has answered. If reads are waiting and no round is in progress, it
// starts a round. In a group of one, that round ends immediately.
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

// startRound sends a heartbeat to every follower, and assigns the waiting reads to this round.
func (r *Replica) startRound(l *leader) {
	s := &l.reads
	s.lastRound++
	s.rounds = append(s.rounds, round{number: s.lastRound, sent: r.now, reads: len(s.waiting), index: r.readIndex(l)})
	s.inRounds = append(s.inRounds, s.waiting...)
	s.waiting = s.waiting[:0]
	clock, closed := timeAt(r.now, r.clockOffset()), r.closeToNow(l)
	for i := range l.followers {
		p := &l.followers[i]
		p.health.request(s.lastRound, r.now, r.config.ElectionTimeout)
		r.requestClock(p, s.lastRound)
		held := r.log.position(p.match) // zero if it is compacted
		r.send(Message{
			Kind:         Heartbeat,
			To:           p.id,
			Index:        held.Index,
			LogTerm:      held.Term,
			Commit:       r.commit,
			Round:        s.lastRound,
			Clock:        clock,
			MachineClock: r.TimeOfDay(),
			LeaseTime:    r.leaseTime(),
			Closed:       closed,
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
	if m.MachineClock != 0 && m.Round == r.contact.round {
		r.majorityOffset = clockOffset(m.MachineClock, r.now)
	}
	answer := Message{Kind: AcceptHeartbeat, To: m.From, Round: m.Round, Abstains: !r.healthy()}
	answer.Hint, answer.Paused = r.fetching.Index, r.fetching.Paused
	r.send(r.tellClocks(answer))
}

// receiveAcceptHeartbeat handles a heartbeat response. Only the first response to a round counts as contact with the
// follower. Round zero means that the follower has woken up or has declined to quiesce.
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
		r.receiveFetchReport(p, FetchReport{Index: m.Hint, Paused: m.Paused})
		r.receiveClocks(l, p, &m)
	}
	p.health.renew(m, r.config.ElectionTimeout)
}

// endRounds confirms the reads of the rounds that a majority has answered, and extends the lease. The lease starts when
// the round was sent. The followers' vote leases start no earlier, and last at least the lease time on the followers'
// clocks, which may run faster by ClockDrift.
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

// confirm marks reads as confirmed, so that they wait only for index to be delivered.
func (s *reads) confirm(numbers []uint64, index Index) {
	for _, n := range numbers {
		s.confirmed = append(s.confirmed, confirmed{n, index})
	}
}

// serve removes the confirmed reads whose read index is at most delivered, and appends them to out.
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

// A healthLease records until when a leader may assume that a follower is able to vote. A follower cannot vote while it
// is damaged or has not reached its [Floor]. A heartbeat response may be delayed, and its sender may have been damaged
// since. So a response is valid for one election timeout from when the heartbeat was sent.
type healthLease struct {
	// awaited holds some unanswered heartbeat rounds, the oldest first. With only one, the lease would lapse between two
	// responses whenever a round trip takes half an election timeout.
	awaited [4]sentRound
	count   int
	until   time.Duration // the follower counts as healthy until then
}

type sentRound struct {
	round uint64
	at    time.Duration
}

// request starts waiting for the response to a round, unless a recent round or too many rounds are still unanswered. In
// that case, a response to the new round counts for an earlier one.
func (h *healthLease) request(round uint64, now, electionTimeout time.Duration) {
	interval := electionTimeout / time.Duration(len(h.awaited))
	if h.count == 0 || (h.count < len(h.awaited) && now >= h.awaited[h.count-1].at+interval) {
		h.awaited[h.count] = sentRound{round, now}
		h.count++
	}
}

// renew updates the lease from the heartbeat response m.
func (h *healthLease) renew(m Message, electionTimeout time.Duration) {
	if m.Abstains {
		*h = healthLease{}
	}
	for h.count > 0 && m.Round >= h.awaited[0].round {
		h.until = h.awaited[0].at + electionTimeout
		h.count = copy(h.awaited[:], h.awaited[1:h.count])
	}
}
