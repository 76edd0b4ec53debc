package coordinator

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft/scale"
)

// All calls of a round wait for each other, and the queue waits for the round. So a round limits the time that it gives to
// calls of one shape. Many slow calls then take many rounds, and calls of other shapes get a round in between.

// A shape is what a call does, without its keys and values. Calls of one shape tend to take the same time.
type shape struct {
	hash     uint64
	scripted bool
}

// shapeOps is how many operations of a call determine its shape.
const shapeOps = 16

func shapeOf(ops []store.Op) shape {
	const prime = 1099511628211 // of FNV
	var h uint64
	for i := range ops[:min(len(ops), shapeOps)] {
		o := &ops[i]
		var name []byte
		switch {
		case o.IsScript():
			name = o.ScriptHash()
		case o.Kind == store.Do:
			name = o.Args[0]
		}
		h = (h ^ uint64(o.Kind)) * prime
		for _, b := range name {
			h = (h ^ uint64(b)) * prime
		}
	}
	return shape{h, store.HasScript(ops)}
}

const (
	// Once the calls of a shape have used sliceTime or sliceTries, an attempt begins no further slow call of that
	// shape. A pipeline that has begun continues up to pipelineTries.
	sliceTime     = 100 * time.Millisecond
	sliceTries    = 512
	pipelineTries = 4096
	// maxSlices is how many slices all shapes with scripts may use together in an attempt. The shapes without scripts
	// have a separate limit of the same size.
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
	// The totals count at most one slice of each shape, so that one very slow call does not shut out all others.
	scripts, commands share
	chargedUntil      time.Duration
	scale             scale.Percent
}

func (s *shares) total(of shape) *share {
	if of.scripted {
		return &s.scripts
	}
	return &s.commands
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
	total, sliceTries := s.total(of), s.scale.Count(sliceTries)
	total.time += min(after.time, sliceTime) - min(before.time, sliceTime)
	total.tries += min(after.tries, sliceTries) - min(before.tries, sliceTries)
}

// isSpent reports whether a shape has used up its time or the given number of tries, or the total that it counts toward
// has reached maxSlices.
func (s *shares) isSpent(of shape, tries int) bool {
	own, total, sliceTries := s.byShape[of], s.total(of), s.scale.Count(sliceTries)
	return own.time >= sliceTime || own.tries >= tries || total.time >= maxSlices*sliceTime || total.tries >= maxSlices*sliceTries
}

// slowShapes remembers which shapes have used up their time in the last round that ran them.
type slowShapes struct {
	shapes    map[shape]bool
	lastRound bool // the last round had such a shape
}

// maxSlowShapes limits the memory of [slowShapes].
const maxSlowShapes = 4096

// note records the time that a shape has had so far in an attempt.
func (s *slowShapes) note(of shape, spent time.Duration) {
	if spent < sliceTime {
		delete(s.shapes, of)
		return
	}
	if s.shapes == nil || len(s.shapes) == maxSlowShapes {
		s.shapes = map[shape]bool{}
	}
	s.shapes[of], s.lastRound = true, true
}

// choose returns the calls for the next round. After a slow round those are the calls of other shapes, if there are any.
func (s *slowShapes) choose(waiting []*call) []*call {
	if !s.lastRound {
		return waiting
	}
	s.lastRound = false
	if quick := slices.DeleteFunc(slices.Clone(waiting), func(c *call) bool { return s.shapes[c.shape] }); len(quick) > 0 {
		return quick
	}
	return waiting
}

// turns makes costly calls and plain calls take turns while rounds wait for distant leaders. Each attempt then takes several
// round trips. A plain call needs one attempt. In a round with costly calls, it would wait for all of their attempts, and
// keep its keys locked meanwhile.
type turns struct {
	active bool // the last round was slow, and a leader is far
	costly bool // the last round had a costly call
}

// slowRound is the duration of a round from which calls take turns.
const slowRound = 500 * time.Millisecond

// choose returns the calls for the next round. While turns are active, those are the calls of the other kind than in the
// last round, if there are any.
func (t *turns) choose(waiting []*call) []*call {
	if t.active {
		if others := slices.DeleteFunc(slices.Clone(waiting), func(c *call) bool { return c.costly == t.costly }); len(others) > 0 {
			waiting = others
		}
	}
	t.costly = slices.ContainsFunc(waiting, func(c *call) bool { return c.costly })
	return waiting
}
