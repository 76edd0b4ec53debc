package store

import (
	"github.com/understudy-kv/understudy/raft/field"
	"github.com/understudy-kv/understudy/ring"
)

// A placement says which keys belong to a store. Scripts need it, because only the store sees their undeclared keys. A
// store without a placement treats every key as its own.
type placement struct {
	partition  int
	partitions int         // the cluster's initial count
	layout     ring.Layout // zero until the store takes part in a move
	knownSince uint64      // before this stamp, keys may have moved without their removals
}

// placementField holds a placement in a [RaiseCommand].
const placementField = 9

// RaisePartition is [RaiseCommand] for one partition of a cluster. From [ApplicationLevel] on, the store records which
// partition it is. The count is the cluster's initial one. From [LayoutLevel] on, a partition may lie beyond that count,
// and then owns no key until it is given a layout.
func RaisePartition(level uint64, partition, partitions int) []byte {
	if level < ApplicationLevel {
		return RaiseCommand(level)
	}
	return field.AppendNumber(RaiseCommand(level), placementField, placement{partition: partition, partitions: partitions}.number())
}

// maxPlacement is the highest number of a placement.
const maxPlacement = ring.Slots*ring.Slots + ring.Slots - 1

func (p placement) number() uint64 { return uint64(p.partitions*ring.Slots + p.partition) }

// placementOf is the inverse of [placement.number].
func placementOf(number, level uint64) (p placement, valid bool) {
	p = placement{partition: int(number % ring.Slots), partitions: int(number / ring.Slots)}
	return p, number <= maxPlacement && p.partitions > 0 && (p.partition < p.partitions || level >= LayoutLevel)
}

// current returns the layout in force.
func (p *placement) current() ring.Layout {
	if p.layout.Number > 0 {
		return p.layout
	}
	return ring.Layout{Count: max(p.partitions, 1)}
}

// span returns the number of partitions that may hold keys.
func (p *placement) span() int {
	if p.layout.Number > 0 {
		return max(p.layout.Count, p.layout.Next)
	}
	return max(p.partitions, 1)
}

func (p *placement) owns(key []byte) bool {
	if p.layout.Number > 0 {
		return p.layout.Locate(key) == p.partition
	}
	first := ring.Layout{Count: p.partitions}
	return first.Locate(key) == p.partition
}

// checksKeys reports whether a router with an outdated layout may send the store a key of another partition.
func (p *placement) checksKeys() bool {
	return p.layout.Number > 0 || p.partition >= max(p.partitions, 1)
}

// Layout returns the layout in force. Its number is zero if the store has never taken part in a move.
func (s *Store) Layout() ring.Layout { return s.place.current() }

// Owns reports whether the store answers for a key.
func (s *Store) Owns(key []byte) bool { return !s.place.checksKeys() || s.place.owns(key) }

// isMisplaced reports whether a command was routed by another layout, and must not run here. Locks are checked first,
// because a store whose layout is about to change has locked the keys that it gains or loses.
func (s *Store) isMisplaced(c *Command) bool {
	if c.Assumes != 0 && c.Assumes != s.place.layout.Number+1 && s.level >= LayoutLevel {
		return true
	}
	// A session read may reach a replica that has yet to apply the first move, by which the router has placed the key.
	mayBeAhead := s.reading.active && s.place.partitions > 1
	isFromUser := c.Quota != 0 && s.level >= FidelityLevel && s.place.partitions > 1 // its router cannot be trusted
	return (s.place.checksKeys() || mayBeAhead || isFromUser) && s.hasForeignKey(c, s.pacer)
}

// hasForeignKey reports whether a command that is not part of a round has a key of another partition.
func (s *Store) hasForeignKey(c *Command, p pacer) bool {
	if c.isOfRound() {
		return false
	}
	for i := range c.Ops {
		if c.Ops[i].Kind.is(unplaced) {
			continue
		}
		for key := range c.Ops[i].Keys() {
			p.pace(1)
			if !s.place.owns(key) {
				return true
			}
		}
	}
	return false
}

// keepMisplaced lets a command with a key of another partition assume the previous layout. It is then [Misplaced] even if
// a refusal replaces its keys by markers. Otherwise a full partition would refuse a write that belongs elsewhere, and the
// router would not learn the layout.
func (s *Store) keepMisplaced(c *Command) {
	// The command is not being applied, so it must not use the pacer of a suspended job.
	if number := s.place.layout.Number; number > 0 && s.hasForeignKey(c, nil) {
		c.Assumes = number
	}
}

// layoutParts returns the items of the layout and staging sections of a snapshot.
func (s *Store) layoutParts() [][]byte {
	locked := s.locks.keyRange
	if s.place.layout.Number == 0 && locked == nil {
		return s.staged.snapshotParts()
	}
	b := appendWords(appendSized([]byte{layoutSection}, s.place.layout.AppendTo(nil)), s.place.knownSince)
	if locked == nil {
		b = append(b, 0)
	} else {
		b = appendSized(appendSized(append(b, 1), []byte(locked.From)), []byte(locked.Until))
	}
	return append([][]byte{b}, s.staged.snapshotParts()...)
}

func (l *Loader) takeLayout(r *stateReader) {
	layout, ok := ring.DecodeLayout(r.sized(3 * ring.MaxBoundBytes))
	knownSince := r.fixed64()
	var locked *KeyRange
	if r.uvarint(1) == 1 {
		locked = &KeyRange{string(r.sized(ring.MaxBoundBytes)), string(r.sized(ring.MaxBoundBytes))}
	}
	switch s := l.store; {
	case !r.whole():
	case !ok || s.level < LayoutLevel || l.section == layoutSection || knownSince > s.stamp:
		l.fail("its layout is invalid or repeated")
	default:
		s.place.layout, s.place.knownSince, s.locks.keyRange = layout, knownSince, locked
	}
}
