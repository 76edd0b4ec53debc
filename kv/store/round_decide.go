package store

import "slices"

// decisions are what partition 0 knows about rounds.
type decisions struct {
	term      uint64            // the term in which the coordinator's node leads this partition
	epoch     uint64            // the stamp of the last OpenEpoch
	committed []StepID          // by partition
	published []MessagePosition // the last [Decision.Published]
}

// openEpoch makes all earlier coordinators unable to decide. A deposed coordinator's request may arrive late. It must
// not outrank its successor, because it would never release the locks that it finds.
func (s *Store) openEpoch(term uint64) Result {
	d := &s.decisions
	if term < d.term {
		return Result{Code: Mismatch}
	}
	d.term, d.epoch = term, s.stamp
	layout := s.place.layout
	if pending := s.PendingLayout(); pending.Number > 0 && len(d.committed) > 0 && d.committed[0] == s.participant.fence {
		layout = pending
	}
	return epochResult(d, layout)
}

// ResetTerm is for a store whose state starts a new Raft group, as in a recovery. The terms of that group start at one,
// so the store must forget in which term the last epoch was opened.
func (s *Store) ResetTerm() { s.decisions.term = 0 }

// decide commits a round, unless its coordinator has been replaced or one of its calls must not run.
func (s *Store) decide(o *Op) Result {
	d, ok := o.decision(s.pacer)
	switch {
	case !ok:
		return Result{Code: Failed}
	case d.Epoch == 0 || d.Epoch != s.decisions.epoch:
		return Result{Code: Mismatch}
	}
	sessions, objections := s.admitAnswers(d.Answers)
	if objections != nil {
		return objectionsResult(objections)
	}
	for i, a := range d.Answers {
		s.sessions.remember(sessions[i], a.Session.Serial, a.Reply, MaxLargeReplyBytes, s.level)
	}
	for _, step := range d.Steps {
		for len(s.decisions.committed) <= step.Partition {
			s.decisions.committed = append(s.decisions.committed, StepID{})
		}
		if step.Partition == 0 && step.ID != s.decisions.committed[0] {
			s.flushes.decided = s.stamp
		}
		s.decisions.committed[step.Partition] = step.ID
	}
	if len(d.Published) > 0 && s.level >= LimitsLevel {
		s.decisions.published = d.Published
	}
	return Result{Code: OK}
}

// admitAnswers returns the session of each answer. If some of the calls have run before or are not admitted, it also
// returns the replies that they get instead, and an empty reply for the others.
func (s *Store) admitAnswers(answers []Answer) (sessions []*session, objections [][]byte) {
	sessions, verdicts := make([]*session, len(answers)), make([]Verdict, len(answers))
	for i, a := range answers {
		s.pace(stepsPerOperation)
		sessions[i], verdicts[i] = s.sessions.admit(a.Session, s.stamp)
	}
	replyBytesLeft, reportBytesLeft := s.sessions.longestReply(s.level), 0
	for i, a := range answers {
		var instead []byte
		switch session := sessions[i]; {
		case verdicts[i] != Applied:
			instead = Reply{Verdict: verdicts[i]}.AppendTo(nil)
		case a.Session.Serial <= session.acked: // acknowledged by a later call of this round
			instead = Reply{Verdict: StaleSerial}.AppendTo(nil)
		case session.replies[a.Session.Serial] != nil:
			instead = session.reply(a.Session.Serial, s.pacer)
			s.duplicates++
		case len(a.Reply) > max(replyBytesLeft, MaxRememberedReply), s.exceedsQuota(session, a.Session.Serial, a.Quota):
			instead = Reply{Verdict: Crowded}.AppendTo(nil)
		default:
			replyBytesLeft -= len(a.Reply)
			continue
		}
		if objections == nil {
			objections, reportBytesLeft = make([][]byte, len(answers)), max(len(instead), MaxValueBytes)
		}
		if len(instead) <= reportBytesLeft { // otherwise the next Decide reports it
			objections[i], reportBytesLeft = instead, reportBytesLeft-len(instead)
		}
	}
	return sessions, objections
}

// CommittedSteps returns the last committed step of each partition, up to the last that has one. Only partition 0 knows them.
func (s *Store) CommittedSteps() []StepID { return slices.Clone(s.decisions.committed) }
