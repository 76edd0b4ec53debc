package rdb

import (
	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/raft/field"
)

func (d *decoder) id() collection.StreamID {
	return collection.StreamID{Time: d.length(), Sequence: d.length()}
}

func parseID(b []byte) collection.StreamID {
	if len(b) != idBytes {
		fail("a stream ID has %d bytes instead of %d", len(b), idBytes)
	}
	return collection.StreamID{Time: bigEndian(b[:8]), Sequence: bigEndian(b[8:])}
}

// A streamDecoder reads one stream.
type streamDecoder struct {
	*decoder
	typ         byte
	s           *collection.Stream
	entries     uint64
	first, last collection.StreamID // the IDs of the first and the last entry

	names  []item   // the field names of the current node
	fields [][]byte // the fields of the current entry
	text   []byte   // the decimal text of the fields that are integers
}

func (d *decoder) stream(typ byte) {
	d.item.Type = collection.StreamType
	r := streamDecoder{decoder: d, typ: typ, s: new(collection.Stream)}
	for nodes := d.length(); nodes > 0; nodes-- {
		base := parseID(d.string())
		r.node(base, openListpack(d.string()))
	}
	r.header()
	for groups := d.length(); groups > 0; groups-- {
		r.group()
	}
	if typ >= typeStream4 {
		d.skipProducers()
	}
	if !d.checkOnly && d.item.Kind != Skipped {
		d.item.Value.Collection = r.s
	}
}

// node reads the entries of a listpack, which [encoder.streamNode] describes.
func (r *streamDecoder) node(base collection.StreamID, p *listpack) {
	r.meter.element(collection.None, 0) // the node may be empty
	live, deleted := nextInteger(p), nextInteger(p)
	r.names = r.names[:0]
	for n := fieldCount(p); n > 0; n-- {
		r.meter.element(collection.ListType, 0)
		r.names = field.Push(r.names, mustNext(p), r.meter.Passed)
	}
	p.check(nextInteger(p) == 0, "the field names of a stream are not terminated")
	for flags, ok := p.next(); ok; flags, ok = p.next() {
		p.check(flags.isInteger, "the flags of a stream entry are not an integer")
		start := p.items - 1
		id := collection.StreamID{Time: base.Time + uint64(nextInteger(p)), Sequence: base.Sequence + uint64(nextInteger(p))}
		r.readFields(p, flags.number&entrySameFields != 0)
		items := int64(p.items - start)
		p.check(nextInteger(p) == items, "the size of a stream entry is wrong")
		if flags.number&entryDeleted != 0 {
			deleted--
		} else {
			live--
			r.add(id)
		}
	}
	p.check(live == 0 && deleted == 0, "the number of its stream entries is wrong")
}

func fieldCount(p *listpack) int64 {
	n := nextInteger(p)
	if n < 0 || n > maxEntryFields {
		fail("a stream entry has %d fields; the limit is %d", n, maxEntryFields)
	}
	return n
}

func (r *streamDecoder) readFields(p *listpack, sameNames bool) {
	r.fields, r.text = r.fields[:0], r.text[:0]
	push := func(it item) {
		b := it.bytes(&r.numbers[0])
		r.meter.element(collection.ListType, len(b))
		if it.isInteger {
			r.text = append(r.text, b...) // earlier fields keep the old array if this one grows
			b = r.text[len(r.text)-len(b):]
		}
		r.fields = field.Push(r.fields, b, r.meter.Passed)
	}
	if sameNames {
		for _, name := range r.names {
			push(name)
			push(mustNext(p))
		}
	} else {
		for n := fieldCount(p); n > 0; n-- {
			push(mustNext(p))
			push(mustNext(p))
		}
	}
	p.check(len(r.fields) > 0, "a stream entry has no fields")
}

func (r *streamDecoder) add(id collection.StreamID) {
	if !r.last.Less(id) {
		fail("the stream entry %v is not after %v", id, r.last)
	}
	if r.entries++; r.entries == 1 {
		r.first = id
	}
	r.last = id
	r.item.Longest = max(r.item.Longest, collection.StreamEntryBytes(r.fields))
	r.meter.element(collection.StreamType, 0)
	if !r.checkOnly && r.item.Longest <= maxElementBytes {
		r.s.Add(id, r.fields)
	}
}

func (r *streamDecoder) header() {
	// Real files exist whose length is slightly off, and Redis loads them. So the entries that were read determine the
	// length.
	if length := r.length(); length > 0 && r.entries == 0 {
		fail("a stream claims %d entries but has none", length)
	}
	h := collection.StreamHeader{LastID: r.id(), Added: int64(r.entries)}
	if r.typ >= typeStream2 {
		r.id() // the ID of the first entry
		h.MaxDeletedID, h.Added = r.id(), int64(r.length())
	}
	if h.LastID.Less(r.last) {
		fail("the last ID of a stream, %v, is before its entry %v", h.LastID, r.last)
	}
	if h.Added < 0 {
		fail("the number of entries that were added to a stream is out of range")
	}
	r.s.SetHeader(h)
}

// partName reads the name of a group or a consumer.
func (r *streamDecoder) partName() string {
	name := r.string()
	r.meter.element(collection.StreamType, 2*len(name))
	if len(name) > maxGroupNameBytes {
		r.skip("stream with a group or consumer name above 16 KiB")
	}
	return string(name)
}

func (r *streamDecoder) group() {
	g := collection.Group{Name: r.partName(), LastID: r.id()}
	if r.typ >= typeStream2 {
		g.Read = max(int64(r.length()), -1)
	} else {
		g.Read = r.estimateRead(g.LastID)
	}
	if _, found := r.s.Group(g.Name); found {
		fail("the consumer group %.100q occurs twice", g.Name)
	}
	r.s.SetGroup(g)
	g, _ = r.s.Group(g.Name)

	// The group lists its pending entries, and then each consumer lists the IDs that it owns.
	unowned := map[collection.StreamID]collection.PendingEntry{}
	for n := r.length(); n > 0; n-- {
		r.meter.element(collection.StreamType, idBytes)
		p := collection.PendingEntry{ID: parseID(r.take(idBytes)), DeliveredAt: r.fixed(), Deliveries: int64(r.length())}
		if _, found := unowned[p.ID]; found {
			fail("the pending entry %v occurs twice in the consumer group %.100q", p.ID, g.Name)
		}
		unowned[p.ID] = p
	}
	for n := r.length(); n > 0; n-- {
		c := r.consumer(g)
		r.assign(g, c, r.length(), unowned)
	}
	if r.typ >= typeStream5 {
		r.released(g, unowned)
	}
	if len(unowned) > 0 {
		fail("the consumer group %.100q has pending entries without a consumer", g.Name)
	}
}

// estimateRead returns what Redis assumes for [collection.Group.Read] in a stream that has no counters.
func (r *streamDecoder) estimateRead(id collection.StreamID) int64 {
	switch {
	case r.entries == 0 || id.Less(r.first):
		return 0
	case id == r.s.Header().LastID:
		return int64(r.entries)
	case id == r.first:
		return 1
	}
	return -1
}

func (r *streamDecoder) consumer(g collection.Group) collection.Consumer {
	c := collection.Consumer{Name: r.partName(), SeenAt: r.fixed()}
	c.ActiveAt = c.SeenAt
	if r.typ >= typeStream3 {
		c.ActiveAt = r.fixed()
	}
	if _, found := r.s.Consumer(g, c.Name); found {
		fail("the consumer %.100q occurs twice in the consumer group %.100q", c.Name, g.Name)
	}
	r.s.SetConsumer(g, &c)
	return c
}

// assign reads n IDs, and gives those pending entries to a consumer.
func (r *streamDecoder) assign(g collection.Group, c collection.Consumer, n uint64, unowned map[collection.StreamID]collection.PendingEntry) {
	for ; n > 0; n-- {
		r.meter.element(collection.StreamType, idBytes)
		id := parseID(r.take(idBytes))
		p, found := unowned[id]
		if !found {
			fail("the entry %v of the consumer %.100q is not pending, or has another owner", id, c.Name)
		}
		delete(unowned, id)
		if !r.checkOnly {
			r.s.SetPending(g, c, p)
		}
	}
}

// released reads the pending entries that XNACK has taken from their consumers. Here every pending entry has an owner,
// so they go to the consumer with the empty name, which is also how XPENDING shows them in Redis. Their delivery time
// is zero, so any consumer can claim them at once.
func (r *streamDecoder) released(g collection.Group, unowned map[collection.StreamID]collection.PendingEntry) {
	n := r.length()
	if n == 0 {
		return
	}
	c, found := r.s.Consumer(g, "")
	if !found {
		c = collection.Consumer{ActiveAt: -1}
		r.s.SetConsumer(g, &c)
	}
	r.assign(g, c, n, unowned)
	r.lose(`the released state of pending entries (XNACK); they now belong to the consumer ""`)
}
