package store

import "github.com/understudy-kv/understudy/kv/internal/data/mix"

// execute answers the command of a log entry. Every replica must compute the same state and the same reply, so a change
// to the order of these phases needs a new feature level:
//
//  1. decodeEntry rejects a command that is malformed, or that needs a higher feature level. An entry without
//     operations may raise that level, which all later phases consult.
//  2. maintain advances the clock, expires and evicts keys, and frees abandoned sessions and drafts. It precedes every
//     other refusal, so that time also passes while commands are refused, and it precedes prepare, which reads the clock.
//  3. prepare sets the entry's limits for disk space and memory, and the time and random numbers that the command sees.
//     A command without a session then runs at once, because nothing protects it from running twice.
//  4. collectUpload fetches the pieces of a [Join]. It precedes admit, which forgets the pieces.
//  5. admit finds the session, and frees the replies that the client has acknowledged. A command that has run before gets
//     its remembered reply. That precedes fencing and the quota, because their refusals say that the command has not run.
//  6. The master epoch and the user's quota may refuse a new command. Only a command that passes both raises the epoch.
//  7. keepPiece stores a [Piece], which completes that command. completeUpload replaces a Join with the command that its
//     pieces encode. It comes this late so that a repeated or refused Join usually costs no decoding.
//  8. runInSession runs the operations, and remembers the reply in case the client repeats the command.
func (s *Store) execute(command []byte) []byte {
	c := &s.command
	if !s.decodeEntry(command) {
		return s.encode(Reply{Verdict: Invalid})
	}
	s.maintain(c)
	s.prepare(c, len(command))
	if c.Session.ID == 0 {
		reply, _ := s.encodeResults(s.run(&c.Command, MaxLargeReplyBytes), c.Ops)
		return reply
	}

	isPieceOnly := c.only(Piece) // collectUpload may replace the command
	var upload upload
	if c.only(Join) && !s.collectUpload(&upload) {
		return lockedReply
	}

	session, replyLimit, verdict := s.admit(c.Session)
	if verdict != Applied {
		return s.encode(Reply{Verdict: verdict})
	}
	if reply, hasRun := s.rememberedReply(session, c.Session.Serial); hasRun {
		return reply
	}

	if c.IsFencedBy(s.masterEpoch) {
		return s.encode(Reply{Verdict: Fenced})
	}
	if s.exceedsQuota(session, c.Session.Serial, c.Quota) {
		return s.encode(Reply{Verdict: Crowded})
	}
	s.raiseMasterEpoch(c.MasterEpoch)

	if isPieceOnly {
		return s.keepPiece(session, &c.Command)
	}
	if refusal := s.completeUpload(&upload); refusal != nil {
		return refusal
	}
	return s.runInSession(session, replyLimit, upload.pieces)
}

// decodeEntry decodes the current command, and reports whether it is valid. It applies a [RaiseCommand].
func (s *Store) decodeEntry(command []byte) bool {
	c := &s.command
	if c.decodePaced(command, s.pacer) != nil || !s.mayLog(&c.Command) {
		return false
	}
	return len(c.Ops) > 0 || s.raise(command)
}

// maintain does the work of an entry for which no client has asked.
func (s *Store) maintain(c *entry) {
	if s.level >= TypesLevel {
		s.advanceClock(c)
		s.drafts.expire(s.clock)
	}
	if s.eviction.tracker != nil {
		s.evictFor(c)
	}
	if c.abandoned != nil {
		s.freeAbandoned(c)
	}
}

// prepare sets the limits and the environment of a command with the given encoded length.
func (s *Store) prepare(c *entry, length int) {
	s.setCeiling(c.ceiling) // first, because the allowance depends on it
	s.setMemoryLimit(c.memoryLimit, &c.Command)
	s.setAllowance(c.allowance, &c.Command, length)
	s.referToLongStrings()
	s.bulk = len(c.Ops) >= s.scale.Count(bulkOps)
	s.env.Now, s.env.Random, s.env.Summing = s.clock, mix.Word(s.hash, s.stamp), s.level >= LargeLevel
	if s.level >= LargeLevel {
		s.env.Random = mix.Word(c.Session.ID, s.stamp)
	}
}

// admit is [sessions.admit] for the current entry. It also returns the length of the longest reply that the session can
// remember. From [LargeLevel] on, that includes the memory that this command's acknowledgement has freed.
func (s *Store) admit(c Session) (known *session, replyLimit int, verdict Verdict) {
	replyLimit = s.sessions.longestReply(s.level)
	known, verdict = s.sessions.admit(c, s.stamp)
	if s.level >= LargeLevel {
		replyLimit = s.allowedReply(s.sessions.longestReply(s.level))
	}
	return known, replyLimit, verdict
}

// rememberedReply returns the reply to a command that has run before, and counts the duplicate.
func (s *Store) rememberedReply(session *session, serial uint64) (reply []byte, hasRun bool) {
	reply, hasRun = session.replies[serial]
	if !hasRun {
		return nil, false
	}
	s.duplicates++
	if isPiece(reply) {
		return pieceAccepted, true
	}
	return session.reply(serial, s.pacer), true
}

// runInSession runs the current command and remembers its reply. A command that met a lock, or exceeded its ceiling or its
// first allowance, has had no effect. It is not remembered, so that it can run again.
func (s *Store) runInSession(session *session, replyLimit int, pieces [][]byte) []byte {
	c := &s.command
	longestSent, longestKept := MaxLargeReplyBytes, replyLimit
	// Such a command may remove what it returns, so its reply has to fit and is never forgotten.
	if len(c.Parts) > 0 || has(c.Ops, Do) || HasScript(c.Ops) || c.isOfRound() {
		longestSent, longestKept = replyLimit, s.limitsOf(&c.Command).replyBytes
	}
	reply, segments := s.encodeResults(s.run(&c.Command, longestSent), c.Ops)
	if s.excess > 0 {
		s.restorePieces(session, pieces)
		return overCeilingReply(s.excess)
	}
	if !IsLockedReply(reply) && !NeedsMemory(reply) {
		kept := s.sessions.remember(session, c.Session.Serial, reply, longestKept, s.level)
		if kept && segments != nil {
			session.useSegments(c.Session.Serial, segments)
		}
	}
	return reply
}
