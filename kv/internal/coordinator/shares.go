package coordinator

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv"
)

// All calls of a round wait for each other, and the queue waits for the round. So a round limits the time that it gives to
// calls of one shape. Many slow calls then take many rounds, and calls of other shapes get a round in between.

// A shape is a hash of what a call does, without its keys and values. Calls of one shape tend to take the same time.
type shape uint64

// shapeOps is how many operations of a call determine its shape.
const shapeOps = 16

func shapeOf(ops []kv.Op) shape {
	const prime = 1099511628211 // of FNV
	var h uint64
	for i := range ops[:min(len(ops), shapeOps)] {
		o := &ops[i]
		var name []byte
		switch {
		case o.IsScript():
			name = o.Value
		case o.Kind == kv.Do:
			name = o.Args[0]
		}
		h = (h ^ uint64(o.Kind)) * prime
		for _, b := range name {
			h = (h ^ uint64(b)) * prime
		}
	}
	return shape(h)
}

const (
	// An attempt begins no further slow call of a shape that has had sliceTime or sliceTries. A pipeline that has begun
	// continues up to pipelineTries.
	sliceTime     = 100 * time.Millisecond
	sliceTries    = 512
	pipelineTries = 4096
	// maxSlices is how many slices all shapes of an attempt have together.
	maxSlices = 4
)

// A share is what an attempt has spent on some calls.
type share struct {
	time  time.Duration
	tries int
}

// shares is the account of one attempt.
type shares struct {
	byShape map[shape]share
	// total counts at most one slice of each shape, so that one very slow call does not shut out all others.
	total        share
	chargedUntil time.Duration
}

// charge gives a shape the time since the last charge, and some tries.
func (s *shares) charge(of shape, now time.Duration, tries int) {
	elapsed := now - s.chargedUntil
	if elapsed == 0 && tries == 0 {
		return
	}
	if s.byShape == nil {
		s.byShape = map[shape]share{}
	}
	before := s.byShape[of]
	after := share{before.time + elapsed, before.tries + tries}
	s.byShape[of], s.chargedUntil = after, now
	s.total.time += min(after.time, sliceTime) - min(before.time, sliceTime)
	s.total.tries += min(after.tries, sliceTries) - min(before.tries, sliceTries)
}

// isSlow reports whether a shape has had the time of a slice.
func (s *shares) isSlow(of shape) bool { return s.byShape[of].time >= sliceTime }

// isSpent reports whether a shape has had its slice or the given tries, or all shapes together have had their slices.
func (s *shares) isSpent(of shape, tries int) bool {
	allSpent := s.total.time >= maxSlices*sliceTime || s.total.tries >= maxSlices*sliceTries
	return allSpent || s.isSlow(of) || s.byShape[of].tries >= tries
}

// preferQuickShapes returns the calls whose shapes are not slow, or all calls if there are none.
func preferQuickShapes(calls []*call, slow map[shape]bool) []*call {
	if len(slow) == 0 {
		return calls
	}
	if quick := slices.DeleteFunc(slices.Clone(calls), func(c *call) bool { return slow[c.shape] }); len(quick) > 0 {
		return quick
	}
	return calls
}
