package store

import (
	"encoding/binary"
	"time"

	"github.com/understudy-kv/understudy/raft/field"
)

// Locks alone cannot make a change of the partition count end, because the commands that run between two rounds may add
// more than a round can move. While clients outrun a change, each [MeasureRange] therefore grants them an allowance, and
// the leader delays the commands that exceed it. None of this is replicated, and no log entry depends on it.

const (
	// throttleTime is how long a throttle lasts after the change has last made progress. The next round may have to
	// wait for seconds behind the commands that were admitted earlier.
	throttleTime = 10 * time.Second
	// unthrottledBytes is the length up to which a command is never delayed. Rounds outweigh such commands anyway.
	unthrottledBytes = 1 << 10
	// maxDebtTime is how long clients wait for the rounds to make up for earlier commands. If keys move slowly, one very
	// long command would otherwise stop the other writers for minutes.
	maxDebtTime = 10 * time.Second
)

// A throttle limits what clients add to the keys that a change has yet to pass.
type throttle struct {
	keys    KeyRange
	granted uint64 // the allowance of the last MeasureRange; zero if nothing is limited
	credit  int    // the bytes that are left; negative after a long command

	// lastLong is the last long command that was charged. It may meet a lock and be sent again, and must not then wait
	// for its own debt.
	lastLong commandID
	creditAt time.Duration // when the credit was last positive

	renewed bool // the change has made progress since until was set
	until   time.Duration
}

type commandID struct{ session, serial uint64 }

// grant takes the allowance of a [MeasureRange]. That is a running total, so a repeated read grants nothing. Unused credit
// is not saved up.
func (t *throttle) grant(keys KeyRange, total uint64) {
	switch {
	case t.granted == 0 || total < t.granted:
		*t = throttle{renewed: true}
	case total > t.granted:
		added := int(total - t.granted)
		t.credit, t.renewed = max(t.credit, min(t.credit, 0)+added), true
	}
	t.keys, t.granted = keys, total
}

// Throttles reports whether clients have used up their allowance during a change of the partition count. Now is the
// caller's monotonic time.
func (s *Store) Throttles(now time.Duration) bool {
	return s.isThrottled(now) && s.throttle.credit <= 0
}

func (s *Store) isThrottled(now time.Duration) bool {
	t := &s.throttle
	if t.granted == 0 {
		return false
	}
	if isNew := t.until == 0; isNew || t.credit > 0 {
		t.creditAt = now
	} else if now-t.creditAt >= maxDebtTime {
		t.credit, t.creditAt = 1, now
	}
	if t.renewed || s.locks.keyRange != nil {
		t.renewed, t.until = false, now+throttleTime
	}
	return now < t.until
}

// Admit reports whether a leader may propose an encoded command now, and if so, charges it to the allowance.
func (s *Store) Admit(command []byte, now time.Duration) bool {
	if !s.isThrottled(now) {
		return true
	}
	t, c := &s.throttle, &s.inspected
	defer c.release()
	if c.decode(command) != nil || c.Validate() != nil || c.isOfRound() {
		return true
	}
	id := commandID{c.Session.ID, c.Session.Serial}
	if id.session != 0 && id == t.lastLong {
		return true
	}
	bytes := s.bytesForBacklog(c)
	if bytes > s.scale.Bytes(unthrottledBytes) {
		if t.credit <= 0 {
			return false
		}
		t.lastLong = id
	}
	t.credit -= bytes
	return true
}

// bytesForBacklog returns about how much a client's command adds to the throttled keys. The content of a command in
// pieces is not known before it runs, so all of it counts.
func (s *Store) bytesForBacklog(c *entry) (bytes int) {
	if !c.only(Join) {
		return s.throttle.keys.AddedBytes(c.Ops)
	}
	pieces := s.sessions.piecesOf(c.Session)
	if len(pieces) == 0 || isOfCoordinator(pieces[0]) {
		return 0
	}
	for _, piece := range pieces {
		bytes += len(piece)
	}
	return bytes
}

// AddedBytes returns the length of the valid operations that may add data to the range. A script may use any key.
func (k KeyRange) AddedBytes(ops []Op) (bytes int) {
	for i := range ops {
		o := &ops[i]
		if !o.grows() {
			continue
		}
		touches := o.IsScript()
		for key := range o.Keys() {
			touches = touches || k.Holds(key)
		}
		if touches {
			bytes += o.Bytes()
		}
	}
	return bytes
}

// isOfCoordinator reports whether the beginning of an encoded command belongs to a round or to the copy of a long value.
// It cannot use a [field.Reader] for the first operation, which may be incomplete.
func isOfCoordinator(prefix []byte) bool {
	const firstOpTag = 2<<3 | 2
	for len(prefix) > 0 && prefix[0] != firstOpTag { // Large and the session come first
		tag := prefix[0]
		value, n := binary.Uvarint(prefix[1:])
		if n <= 0 {
			return false
		}
		prefix = prefix[1+n:]
		if hasLength := tag&7 == 2; hasLength {
			prefix = prefix[min(value, uint64(len(prefix))):]
		}
	}
	if len(prefix) == 0 {
		return false
	}
	_, n := binary.Uvarint(prefix[1:])
	op := field.NewReader(prefix[1+max(n, 0):])
	if !op.Next() || op.Number != 1 {
		return false
	}
	kind := Kind(op.Byte())
	return kind == Step || kind == Decide || kind == KeepPiece
}
