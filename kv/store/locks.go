package store

import (
	"encoding/binary"
	"iter"

	"github.com/understudy-kv/understudy/kv/internal/data/mix"
	"github.com/understudy-kv/understudy/kv/internal/data/table"
)

// locks are the keys that a round has read or written. Until the round is released, nothing else reads them, changes
// them or lets them expire. A lock covers its key in all databases. Keys are identified by a hash, so a collision only
// makes a command wait unnecessarily.
type locks struct {
	all    bool
	hashes map[uint64]struct{}
	list   []byte // the same hashes, in the order of locking; only appended to, so that a snapshot can share it

	// keyRange is the range of keys that the round moves, or nil.
	keyRange *KeyRange
	// cutoff is zero, or the time by which locked keys have expired that are still stored: see round_expiry.go.
	cutoff int64
	// overdue holds the locked keys whose deadlines have passed and are taken out of the order of
	// expiry until the next step. It is not replicated: a store that lacks it finds the same keys again.
	overdue []tableKey
}

// A tableKey is a key with the number of its table.
type tableKey struct {
	table uint8
	key   string
}

func (l *locks) any() bool { return l.all || len(l.list) > 0 || l.keyRange != nil }

func (l *locks) holds(key []byte) bool {
	if l.keyRange != nil && l.keyRange.Holds(key) {
		return true
	}
	return l.all || (len(l.list) > 0 && l.names(key))
}

// names reports whether a key has a lock of its own.
func (l *locks) names(key []byte) bool {
	_, named := l.hashes[mix.Bytes(0, key)]
	return named
}

// add reports whether the lock is new.
func (l *locks) add(hash uint64) bool {
	if l.hashes == nil {
		l.hashes = map[uint64]struct{}{}
	}
	before := len(l.hashes)
	l.hashes[hash] = struct{}{}
	if len(l.hashes) == before {
		return false
	}
	l.list = binary.LittleEndian.AppendUint64(l.list, hash)
	return true
}

func (l *locks) clear() {
	const keptLocks = 256
	l.all, l.list, l.keyRange, l.cutoff = false, nil, nil, 0
	if len(l.hashes) > keptLocks {
		l.hashes = nil
	}
	clear(l.hashes)
}

// isAboutAllKeys reports whether o reads or changes keys that it does not name.
func (o *Op) isAboutAllKeys() bool { return o.Kind.uses(allKeys) }

// meetsLock reports whether a command has to wait for the release of a round. The undeclared keys of scripts are
// checked when they are used.
func (s *Store) meetsLock(c *Command) bool {
	if !s.locks.any() || c.isOfRound() {
		return false
	}
	// A refused piece of a step must not wait for its own round, and only its result names the cause of the refusal.
	if s.level >= CorrectionLevel && c.only(withheld) {
		return false
	}
	for i := range c.Ops {
		if c.Ops[i].isAboutAllKeys() || (c.Ops[i].Publishes() && s.mustWaitToPublish()) {
			return true
		}
		if c.Ops[i].Kind.uses(settingOnly) && (s.locks.all || s.locks.keyRange != nil) { // the round may change the setting
			return true
		}
		if s.locks.all && c.Ops[i].IsFunction() { // the round may change the libraries, and the call need not name a key
			return true
		}
		for key := range c.Ops[i].Keys() {
			s.pace(1)
			if s.locks.holds(key) {
				return true
			}
		}
	}
	return false
}

var lockedReply = Reply{Verdict: Locked}.AppendTo(nil)

// IsLockedReply reports whether an encoded reply has the verdict [Locked].
func IsLockedReply(reply []byte) bool { return string(reply) == string(lockedReply) }

// LockedBy returns the round that holds locks in the store. It reports false if there are none.
func (s *Store) LockedBy() (step StepID, locked bool) { return s.participant.fence, s.locks.any() }

// IsLocked reports whether a round holds the lock of a [QualifiedKey].
func (s *Store) IsLocked(qualified string) bool {
	if !s.locks.any() {
		return false
	}
	_, key := SplitKey(qualified)
	return s.locks.holds([]byte(key))
}

// lock locks the keys of a step. What has expired by the store's clock or by the step's time is removed or hidden first.
// So the step, which runs at its own time, cannot bring back what another command has seen expire.
func (s *Store) lock(ops []Op, time int64) {
	defer s.setTime(max(s.clock, time))()
	for i := 0; i < len(ops) && !s.locks.all; i++ {
		if ops[i].isAboutAllKeys() {
			s.locks.all = true
			s.expireForAll()
		}
		if ops[i].Kind == ExportRange {
			s.locks.keyRange = new(ops[i].KeyRange())
			s.expireForRange(&ops[i])
		}
		for key := range ops[i].Keys() {
			s.pace(stepsPerOperation / 4)
			if s.locks.add(mix.Bytes(0, key)) {
				s.removeIfExpired(key)
			}
		}
	}
}

// expireAsLocking removes the expired keys that [Store.lock] would remove for a step, but locks nothing.
func (s *Store) expireAsLocking(ops []Op, h StepHeader) {
	defer s.setTime(max(s.clock, h.Time))()
	keepsLocks := h.ID.SameRound(s.participant.fence)
	for key := range s.keysOf(ops) {
		if !keepsLocks || !s.locks.holds(key) {
			s.removeIfExpired(key)
		}
	}
	if keepsLocks && s.locks.hidesExpired() {
		s.expireNamedKeys(ops)
	}
}

// keysOf yields the keys of some operations, and counts the work of visiting them.
func (s *Store) keysOf(ops []Op) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for i := range ops {
			for key := range ops[i].Keys() {
				s.pace(stepsPerOperation / 4)
				if !yield(key) {
					return
				}
			}
		}
	}
}

// maxOverdue limits [locks.overdue], because a locked range can hold any number of expired keys.
const maxOverdue = 4096

// locksStopExpiry reports whether an expired key that is locked keeps entries from removing keys that expire later.
func (s *Store) locksStopExpiry() bool {
	isFull := s.level >= FidelityLevel && s.locks.keyRange != nil && len(s.locks.overdue) >= s.scale.Count(maxOverdue)
	return s.locks.all || s.level < CorrectionLevel || isFull
}

// suspendDeadline lets expiry pass a locked key, without looking at it again in every entry.
func (s *Store) suspendDeadline(db uint8, d table.Deadline) {
	s.pace(stepsPerOperation)
	s.tables[db].SuspendDeadline(d)
	s.locks.overdue = append(s.locks.overdue, tableKey{db, d.Record.Key})
}

// resumeDeadlines undoes suspendDeadline. It must precede every change to a locked key.
func (s *Store) resumeDeadlines() {
	for _, due := range s.locks.overdue {
		s.pace(stepsPerOperation)
		t := s.tables[due.table]
		t.ResumeDeadline(t.Get([]byte(due.key)))
	}
	s.locks.overdue = nil
}

// removeIfExpired removes what is due at a key in all databases, and returns the work as [keyspace.removeDue] does.
func (s *Store) removeIfExpired(key []byte) (done int) {
	for db, t := range s.tables[:s.highest+1] {
		if t == nil || !t.HasDeadlines() {
			continue
		}
		for r := t.Get(key); r != nil && r.IsDue(s.clockFor(uint8(db))); r = t.Get(key) {
			done += s.removeDueIn(uint8(db), r)
		}
	}
	return done
}

func (s *Store) removeDueIn(db uint8, r *table.Record) (done int) {
	s.use(db)
	done = s.removeDue(r, s.scale.Count(expiredPerEntry))
	s.use(0)
	s.pace(done * stepsPerOperation)
	return done
}
