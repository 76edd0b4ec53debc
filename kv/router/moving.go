package router

import "github.com/understudy-kv/understudy/ring"

// A move locks the keys that follow the layout's cursor, and one locked key makes its whole batch wait. A router does not
// know where the locked range ends. It therefore ranks each key among recent keys, and sends the calls that are closest to
// the cursor alone. A wrong guess costs only time.

const (
	sampledKeys = 64
	// closestKeys of the sampled keys count as close to the cursor.
	closestKeys = 3
)

// A keySample holds the keys of the latest calls during a change of the partition count.
type keySample struct {
	keys [sampledKeys][]byte
	next int
}

// isAboutToMove adds the [ring.Position] of a key to the sample, and reports whether one of the next moves is likely to lock it.
func (s *keySample) isAboutToMove(key []byte, l ring.Layout) bool {
	cursor := l.Until
	if l.From != "" { // the change is being reversed
		cursor = l.From
	}
	s.keys[s.next] = append(s.keys[s.next][:0], key...)
	s.next = (s.next + 1) % sampledKeys
	if string(key) < cursor {
		return false
	}
	rank := 0
	for _, other := range &s.keys {
		if string(other) >= cursor && string(other) <= string(key) {
			rank++
		}
	}
	return rank <= closestKeys
}

// isolateIfMoving keeps a call out of batches if its first key is about to move.
func (a *Actor) isolateIfMoving(c *Call) {
	if !a.layout.Changing() {
		a.sample = nil
		return
	}
	if c.unbatched || c.partition == a.coordinator || len(c.Ops) == 0 {
		return
	}
	if a.sample == nil {
		a.sample = new(keySample)
	}
	c.unbatched = a.sample.isAboutToMove(ring.Position(c.Ops[0].Key), a.layout)
}
