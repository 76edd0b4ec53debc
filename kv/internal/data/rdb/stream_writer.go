package rdb

import (
	"encoding/binary"

	"github.com/understudy-kv/understudy/kv/collection"
)

func (e *encoder) id(id collection.StreamID) {
	e.length(id.Time)
	e.length(id.Sequence)
}

func (e *encoder) rawID(id collection.StreamID) {
	e.reserve(idBytes)
	e.buf = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(e.buf, id.Time), id.Sequence)
}

func (e *encoder) stream(s *collection.Stream) {
	e.count(s.Blocks())
	for entries := range s.EntriesByBlock() {
		e.count(idBytes)
		e.rawID(entries[0].ID)
		e.scratch = e.streamNode(entries)
		e.count(len(e.scratch))
		write(e, e.scratch)
	}
	h := s.Header()
	e.count(s.Length())
	e.id(h.LastID)
	e.id(s.First().ID)
	e.id(h.MaxDeletedID)
	e.length(uint64(h.Added))
	e.count(s.GroupCount())
	for g := range s.Groups() {
		e.group(s, g)
	}
}

// streamNode returns the listpack of some entries. It begins with the field names of the first entry, which an
// entry with the same names leaves out. Each entry ends with the number of its other items.
func (e *encoder) streamNode(entries []collection.StreamEntry) []byte {
	p := newListpackWriter(e.scratch, e.meter.Copied)
	first := entries[0]
	p.integer(int64(len(entries)))
	p.integer(0) // deleted entries
	p.integer(int64(first.Len()))
	for name := range first.Fields() {
		e.meter.passed(1)
		p.string(name)
	}
	p.integer(0)
	for _, entry := range entries {
		same, start := entry.HasNamesOf(first), p.items
		if same {
			p.integer(entrySameFields)
		} else {
			p.integer(0)
		}
		p.integer(int64(entry.ID.Time - first.ID.Time))
		p.integer(int64(entry.ID.Sequence - first.ID.Sequence))
		if !same {
			p.integer(int64(entry.Len()))
		}
		for name, value := range entry.Fields() {
			e.meter.passed(1)
			if !same {
				p.string(name)
			}
			p.string(value)
		}
		p.integer(int64(p.items - start))
	}
	return p.end()
}

func (e *encoder) group(s *collection.Stream, g collection.Group) {
	e.meter.passed(lookupCost)
	e.string(g.Name)
	e.id(g.LastID)
	e.length(uint64(g.Read))
	e.count(s.PendingCount(g))
	for p := range s.PendingEntries(g, collection.StreamID{}) {
		e.meter.passed(1)
		e.rawID(p.ID)
		e.fixed(uint64(p.DeliveredAt))
		e.length(uint64(p.Deliveries))
	}
	e.count(s.ConsumerCount(g))
	for c := range s.Consumers(g) {
		e.meter.passed(lookupCost)
		e.string(c.Name)
		e.fixed(uint64(c.SeenAt))
		e.count(s.OwnedCount(g, c))
		for p := range s.OwnedEntries(g, c, collection.StreamID{}) {
			e.meter.passed(lookupCost)
			e.rawID(p.ID)
		}
	}
}
