package store

// A store keeps each reply until its client acknowledges it, and a user's client cannot be trusted to do so. The sessions of one
// user therefore share a [Command.Quota]. The counts are derived from the sessions, so they are in no snapshot.

// SessionOwnerMask selects the bits that the IDs of all sessions of one user have in common.
const SessionOwnerMask uint64 = 0xffffff << 40

// quotaField holds [Command.Quota].
const quotaField = 23

// HasQuota reports whether an encoded command has a [Command.Quota].
func HasQuota(command []byte) bool { return countFields(command, quotaField) > 0 }

// maxCountedBytes is the most that one reply counts. Longer replies are limited by the allowance, and a few must not stop their user.
const maxCountedBytes = partsReplyBytes

// replyOverhead is about the memory that a remembered reply takes besides its bytes.
const replyOverhead = 64

// An owner holds the totals of the sessions whose IDs agree in [SessionOwnerMask].
type owner struct{ sessions, bytes int }

// adopt adds a new session to its owner.
func (ss *sessions) adopt(s *session) {
	id := s.key.id & SessionOwnerMask
	if ss.owners[id] == nil {
		ss.owners[id] = new(owner)
	}
	s.owner = ss.owners[id]
	s.owner.sessions++
}

// disown removes an expired session from its owner.
func (ss *sessions) disown(s *session) {
	s.owner.bytes -= s.countedBytes
	s.owner.sessions--
	if s.owner.sessions == 0 {
		delete(ss.owners, s.key.id&SessionOwnerMask)
	}
}

// count adds a reply to the totals, or removes it if the sign is negative. Pieces have limits of their own.
func (s *session) count(serial uint64, sign int) {
	if reply, isKept := s.replies[serial]; isKept && !isPiece(reply) {
		bytes := sign * (replyOverhead + min(s.replyBytes(serial), maxCountedBytes))
		s.countedBytes += bytes
		s.owner.bytes += bytes
	}
}

// exceedsQuota reports whether a command that has not run must wait until its user has acknowledged replies. For the oldest open
// command, the later replies of its session do not count, because the client cannot acknowledge them first.
func (s *Store) exceedsQuota(known *session, serial, quota uint64) bool {
	if quota == 0 || s.level < FidelityLevel {
		return false
	}
	s.forgetIdleReplies(known.owner, quota)
	bytes := known.owner.bytes
	if serial == known.acked+1 {
		bytes -= known.countedBytes
	}
	return uint64(bytes) >= quota
}

// forgetIdleReplies frees the replies of a user's idle sessions while the user exceeds its quota. Their clients have probably died.
func (s *Store) forgetIdleReplies(o *owner, quota uint64) {
	for place := s.sessions.lru.Front(); place != nil && uint64(o.bytes) >= quota; place = place.Next() {
		idle := place.Value.(*session)
		if s.stamp-idle.used < uint64(AbandonedPiecesTime) {
			return
		}
		s.steps++
		if idle.owner == o && idle.countedBytes > 2*replyOverhead*len(idle.replies) {
			s.sessions.empty(s.sessions.writable(idle))
		}
	}
}
