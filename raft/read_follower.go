package raft

import (
	"slices"
	"time"
)

// A follower serves linearizable reads from its own state (§6.4 of the dissertation). For all reads of a step, it sends
// the leader one AskCommit message, called a question. Four conditions make that safe:
//
//  1. The leader has committed an entry of its term, so it knows what is committed.
//  2. The leader has confirmed its leadership since the question arrived, by its lease or by a round of heartbeats.
//  3. An answer serves only reads that started before its question was sent.
//  4. The follower has delivered the commit index of the answer.
//
// Questions are not retried. A read that takes too long is refused, and its client retries at the leader.

// followerReads are the linearizable reads of a follower.
type followerReads struct {
	batches      []readBatch // oldest first
	lastQuestion uint64
	leaderTime   Stamp // the leader's time in the newest answer
	// overdue is an index that was not delivered in time. Until it is, reads are refused at once.
	overdue Index
}

// A readBatch holds the reads that share one question.
type readBatch struct {
	reads    []uint64
	question uint64
	index    Index         // the read index; zero until the question is answered
	until    time.Duration // when the reads are refused
}

// A question is an [AskCommit] that a leader has yet to answer.
type question struct {
	from   ID
	number uint64
	round  uint64 // the first round of heartbeats that starts after its arrival
}

// maxQuestions limits the questions that a leader keeps. Further questions are dropped.
const maxQuestions = 1 << 10

// startFollowerReads handles [Input.FollowerReads].
func (r *Replica) startFollowerReads(numbers []uint64) {
	f, following := r.role.(*follower)
	if len(numbers) == 0 || !following {
		r.startReads(numbers)
		return
	}
	s := &f.reads
	if f.leaderID == None || r.damaged() || r.delivered < s.overdue {
		r.out.Refused = append(r.out.Refused, numbers...)
		return
	}
	if s.lastQuestion == 0 { // answers to an earlier process or role may still arrive
		s.lastQuestion = uint64(r.rand(1<<30))<<32 | uint64(r.rand(1<<30))
	}
	s.lastQuestion++
	s.batches = append(s.batches, readBatch{reads: slices.Clone(numbers), question: s.lastQuestion, until: r.now + r.config.ElectionTimeout})
	r.send(Message{Kind: AskCommit, To: f.leaderID, Round: s.lastQuestion})
}

func (r *Replica) receiveAskCommit(m Message) {
	if l, p := r.answeredBy(m); l != nil && len(l.reads.questions) < maxQuestions {
		r.wakeLeader(l)
		p.readsUntil = r.now + r.config.ElectionTimeout
		l.reads.questions = append(l.reads.questions, question{m.From, m.Round, l.reads.lastRound + 1})
	}
}

// questionsNeedRound reports whether a new heartbeat round is needed, because some question is covered by neither the
// lease nor a round that has already started.
func (r *Replica) questionsNeedRound(l *leader) bool {
	s := &l.reads
	return len(s.questions) > 0 && s.questions[len(s.questions)-1].round > s.lastRound && !r.holdsLease(l)
}

// answerQuestions answers the questions for which leadership is confirmed.
func (r *Replica) answerQuestions(l *leader) {
	s := &l.reads
	if len(s.questions) == 0 || r.commit < l.noOp {
		return
	}
	leased := r.holdsLease(l)
	s.questions = slices.DeleteFunc(s.questions, func(q question) bool {
		confirmed := leased || q.round <= s.confirmedRound
		if confirmed {
			r.send(Message{Kind: TellCommit, To: q.from, Round: q.number, Commit: r.commit, Clock: r.TimeOfDay()})
		}
		return confirmed
	})
}

// receiveTellCommit handles an answer, which also serves earlier questions. It does not count as contact with the
// leader.
func (r *Replica) receiveTellCommit(m Message) {
	f, following := r.role.(*follower)
	if !following || f.leaderID != m.From {
		return
	}
	s := &f.reads
	last := slices.IndexFunc(s.batches, func(b readBatch) bool { return b.question == m.Round })
	for i := range last + 1 {
		if b := &s.batches[i]; b.index == 0 {
			b.index, b.until, s.leaderTime = m.Commit, r.now+r.config.HeartbeatInterval, m.Clock
		}
	}
}

// commitAnswered advances the commit index to the answered read indexes, as far as the log is known to match the
// leader's log. It runs in every step, because an answer may arrive before its entries.
func (r *Replica) commitAnswered(f *follower) {
	for i := range f.reads.batches {
		r.recordMatch(f, 0, f.reads.batches[i].index)
	}
}

// serveFollowerReads adds to the output the reads whose read index has been delivered, and refuses the overdue ones.
func (r *Replica) serveFollowerReads(s *followerReads) {
	s.batches = slices.DeleteFunc(s.batches, func(b readBatch) bool {
		switch {
		case b.index != 0 && b.index <= r.delivered:
			r.out.Reads = append(r.out.Reads, b.reads...)
		case r.now >= b.until:
			r.out.Refused = append(r.out.Refused, b.reads...)
			s.overdue = max(s.overdue, b.index)
		default:
			return false
		}
		return true
	})
}

// refuse appends to out every read that was not served.
func (s *followerReads) refuse(out []uint64) []uint64 {
	for _, b := range s.batches {
		out = append(out, b.reads...)
	}
	return out
}

// deadline returns when the next read is overdue.
func (s *followerReads) deadline() time.Duration {
	first := Never
	for i := range s.batches {
		first = min(first, s.batches[i].until)
	}
	return first
}

// LeaderTime returns the [Replica.TimeOfDay] of a follower's leader at its last answer to [Input.FollowerReads]. It
// returns zero if there was no answer since the role or the leader changed.
func (r *Replica) LeaderTime() Stamp {
	if f, following := r.role.(*follower); following {
		return f.reads.leaderTime
	}
	return 0
}

// CancelFollowerReads discards a follower's pending reads. They appear in no later [Output].
func (r *Replica) CancelFollowerReads() {
	if f, following := r.role.(*follower); following {
		f.reads.batches = nil
	}
}
