package store

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/understudy-kv/understudy/ring"
)

// The flags in the item about rounds.
const (
	allLockedFlag = 1 << iota
	publishedFlag // positions of messages follow
)

// roundState returns everything that a store knows about rounds, as the parts of the item of its snapshot section. It
// returns nil if the store has never taken part in one. The parts stay valid while the store changes.
func (s *Store) roundState() [][]byte {
	p, d := &s.participant, &s.decisions
	if p.fence == (StepID{}) && d.epoch == 0 {
		return nil
	}
	b := appendWords(p.fence.appendTo([]byte{roundSection}), d.term, d.epoch)
	b = appendStepIDs(binary.AppendUvarint(b, uint64(len(d.committed))), d.committed)
	var flags byte
	if s.locks.all {
		flags |= allLockedFlag
	}
	if len(d.published) == 0 {
		b = append(b, flags)
	} else {
		b = append(b, flags|publishedFlag)
		b = appendPositionWords(binary.AppendUvarint(b, uint64(len(d.published))), d.published)
	}
	b = binary.AppendUvarint(b, uint64(len(s.locks.list)/8))
	return [][]byte{b, s.locks.list, binary.AppendUvarint(nil, uint64(len(p.pending))), p.pending}
}

// A partsSection writes some byte strings that do not change.
type partsSection [][]byte

func (p *partsSection) appendTo(b []byte, limit int) []byte {
	for len(*p) > 0 && len(b) < limit {
		first := &(*p)[0]
		n := min(len(*first), limit-len(b))
		b, *first = append(b, (*first)[:n]...), (*first)[n:]
		if len(*first) == 0 {
			*p = (*p)[1:]
		}
	}
	return b
}

// maxLocks bounds the locks in a snapshot. The coordinator stays far below it.
const maxLocks = 1 << 27

func (l *Loader) takeRound(r *stateReader) {
	fence, term, epoch := r.bytes(stepIDBytes), r.fixed64(), r.fixed64()
	committed := r.bytes(int(r.uvarint(ring.Slots)) * stepIDBytes)
	flags := r.uvarint(allLockedFlag | publishedFlag)
	var positions []byte
	if flags&publishedFlag != 0 {
		positions = r.bytes(int(r.uvarint(ring.Slots)) * positionBytes)
	}
	published, valid := positionsIn(positions)
	hashes := r.bytes(int(r.uvarint(maxLocks)) * 8)
	pending := r.sized(MaxLargeCommandBytes)
	s := l.store
	switch {
	case !r.whole():
		return
	case s.level < KeyspaceLevel || l.section == roundSection || (stepIDAt(fence) == StepID{} && epoch == 0):
		l.fail("it has a misplaced section about rounds")
		return
	case flags&publishedFlag != 0 && (s.level < LimitsLevel || len(published) == 0 || !valid):
		l.fail("its positions of messages are malformed")
		return
	case len(pending) > 0 && !isPending(pending, stepIDAt(fence)):
		l.fail("its pending step is malformed")
		return
	}
	s.participant.fence, s.locks.all = stepIDAt(fence), flags&allLockedFlag != 0
	s.decisions = decisions{term, epoch, stepIDsIn(committed), published}
	if len(pending) > 0 {
		s.participant.pending = bytes.Clone(pending)
	}
	for hash := range slices.Chunk(hashes, 8) {
		if !s.locks.add(word(hash, 0)) {
			l.fail("it has the same lock twice")
			return
		}
	}
}

// isPending reports whether the bytes are the [participant.pending] of a step.
func isPending(encoded []byte, id StepID) bool {
	c, err := DecodeCommand(encoded)
	c.Session = (Session{ID: 1, Serial: 1})
	if err != nil || !c.isOfRound() || c.Validate() != nil {
		return false
	}
	h, _ := c.Ops[0].StepHeader()
	return c.Ops[0].Kind == Step && h.ID == id
}
