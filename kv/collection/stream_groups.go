package collection

import "iter"

// A Group is a consumer group of a [Stream]. It is a copy: [Stream.SetGroup] stores changes.
type Group struct {
	Name string
	// LastID is where the group's next read continues.
	LastID StreamID
	// Read is the position of LastID among all entries that were ever added, or -1 if that is unknown.
	Read int64

	number uint64 // identifies the group in the names of other elements
}

// A Consumer is a member of a [Group]. It is a copy: [Stream.SetConsumer] stores changes.
type Consumer struct {
	Name string
	// SeenAt is when it last tried to read or claim, and ActiveAt when it last got an entry, or -1. Both are in
	// milliseconds of Unix time.
	SeenAt, ActiveAt int64

	number uint64
}

// A PendingEntry is an entry that was delivered to a [Consumer] and is not acknowledged. The entry itself may have been
// removed from the stream.
type PendingEntry struct {
	ID StreamID
	// DeliveredAt is in milliseconds of Unix time.
	DeliveredAt int64
	Deliveries  int64

	owner uint64 // the number of its consumer
}

func (d *decoder) group(name string) Group {
	return Group{Name: name, number: d.number(), LastID: d.id(), Read: int64(d.number()) - 1}
}

func (d *decoder) consumer(name string) Consumer {
	return Consumer{Name: name, number: d.number(), SeenAt: int64(d.number()), ActiveAt: int64(d.number()) - 1}
}

func (d *decoder) pending(id StreamID) PendingEntry {
	return PendingEntry{ID: id, owner: d.number(), DeliveredAt: int64(d.number()), Deliveries: int64(d.number())}
}

// prefix returns the common name prefix of the elements with a kind and the given group and consumer numbers. Its
// capacity is enough for an ID.
func prefix(kind byte, numbers ...uint64) []byte {
	return appendNumbers(append(make([]byte, 0, 48), kind), numbers...)
}

func (s *Stream) get(name []byte) (d decoder, found bool) {
	_, d.rest, found = s.tree.find(0, name)
	return d, found
}

func (s *Stream) newNumber() uint64 {
	s.numbers++
	return s.numbers
}

// Group returns the group with a name.
func (s *Stream) Group(name string) (g Group, found bool) {
	d, found := s.get(append(prefix(groupKind), name...))
	return d.group(name), found
}

// SetGroup stores a group that was read from the stream, or adds a new one whose name is not in use.
func (s *Stream) SetGroup(g Group) {
	if g.number == 0 {
		g.number = s.newNumber()
	}
	value := appendNumbers(appendID(appendNumbers(make([]byte, 0, 48), g.number), g.LastID), uint64(g.Read+1))
	s.tree.put(0, append(prefix(groupKind), g.Name...), value)
}

// DeleteGroup removes a group with its consumers and pending entries, in O(log n).
func (s *Stream) DeleteGroup(g Group) {
	s.tree.remove(0, append(prefix(groupKind), g.Name...))
	for _, kind := range []byte{consumerKind, consumerNameKind, ownedKind, pendingKind} {
		s.tree.RemoveRange(s.span(prefix(kind, g.number)))
	}
}

// GroupCount returns the number of groups.
func (s *Stream) GroupCount() int { return s.count(prefix(groupKind)) }

// Groups yields the groups in the order of their names.
func (s *Stream) Groups() iter.Seq[Group] {
	return func(yield func(Group) bool) {
		for name, value := range s.scan(prefix(groupKind), 1) {
			if d := (decoder{rest: value}); !yield(d.group(name)) {
				return
			}
		}
	}
}

// Consumer returns the consumer with a name.
func (s *Stream) Consumer(g Group, name string) (c Consumer, found bool) {
	d, found := s.get(append(prefix(consumerKind, g.number), name...))
	return d.consumer(name), found
}

// SetConsumer stores a consumer that was read from the stream, or adds a new one whose name is not in use.
func (s *Stream) SetConsumer(g Group, c *Consumer) {
	if c.number == 0 {
		c.number = s.newNumber()
		s.tree.put(0, prefix(consumerNameKind, g.number, c.number), []byte(c.Name))
	}
	value := appendNumbers(make([]byte, 0, 32), c.number, uint64(c.SeenAt), uint64(c.ActiveAt+1))
	s.tree.put(0, append(prefix(consumerKind, g.number), c.Name...), value)
}

// DeleteConsumer removes a consumer with its pending entries. It calls p for each of them.
func (s *Stream) DeleteConsumer(g Group, c Consumer, p Pacer) {
	owned := prefix(ownedKind, g.number, c.number)
	for id := range s.scan(owned, len(owned)) {
		p.step()
		s.tree.remove(0, append(prefix(pendingKind, g.number), id...))
	}
	s.tree.RemoveRange(s.span(owned))
	s.tree.remove(0, prefix(consumerNameKind, g.number, c.number))
	s.tree.remove(0, append(prefix(consumerKind, g.number), c.Name...))
}

// ConsumerCount returns the number of consumers in a group.
func (s *Stream) ConsumerCount(g Group) int { return s.count(prefix(consumerKind, g.number)) }

// Consumers yields the consumers of a group in the order of their names.
func (s *Stream) Consumers(g Group) iter.Seq[Consumer] {
	return func(yield func(Consumer) bool) {
		start := prefix(consumerKind, g.number)
		for name, value := range s.scan(start, len(start)) {
			if d := (decoder{rest: value}); !yield(d.consumer(name)) {
				return
			}
		}
	}
}

// Pending returns the pending entry with an ID.
func (s *Stream) Pending(g Group, id StreamID) (p PendingEntry, found bool) {
	d, found := s.get(appendID(prefix(pendingKind, g.number), id))
	return d.pending(id), found
}

// Owner returns the name of the consumer that a pending entry belongs to.
func (s *Stream) Owner(g Group, p PendingEntry) string {
	d, _ := s.get(prefix(consumerNameKind, g.number, p.owner))
	return d.rest
}

// SetPending adds or replaces a pending entry, and gives it to a consumer that is stored.
func (s *Stream) SetPending(g Group, c Consumer, p PendingEntry) {
	value := appendNumbers(make([]byte, 0, 32), c.number, uint64(p.DeliveredAt), uint64(p.Deliveries))
	if old, found := s.tree.put(0, appendID(prefix(pendingKind, g.number), p.ID), value); found {
		d := decoder{rest: old}
		owner := d.number()
		if owner == c.number {
			return
		}
		s.tree.remove(0, appendID(prefix(ownedKind, g.number, owner), p.ID))
	}
	s.tree.put(0, appendID(prefix(ownedKind, g.number, c.number), p.ID), nil)
}

// DeletePending removes a pending entry, and reports whether there was one.
func (s *Stream) DeletePending(g Group, id StreamID) bool {
	old, found := s.tree.remove(0, appendID(prefix(pendingKind, g.number), id))
	if found {
		d := decoder{rest: old}
		s.tree.remove(0, appendID(prefix(ownedKind, g.number, d.number()), id))
	}
	return found
}

// PendingCount returns the number of pending entries in a group.
func (s *Stream) PendingCount(g Group) int { return s.count(prefix(pendingKind, g.number)) }

// OwnedCount returns the number of pending entries of a consumer.
func (s *Stream) OwnedCount(g Group, c Consumer) int {
	return s.count(prefix(ownedKind, g.number, c.number))
}

// PendingBounds returns the least and the greatest ID among the pending entries of a group, which must have some.
func (s *Stream) PendingBounds(g Group) (first, last StreamID) {
	at := func(i int) StreamID {
		name, _ := s.tree.At(i)
		d := decoder{rest: name[len(name)-idBytes:]}
		return d.id()
	}
	from, to := s.span(prefix(pendingKind, g.number))
	return at(from), at(to - 1)
}

// PendingEntries yields the pending entries of a group from an ID on.
func (s *Stream) PendingEntries(g Group, from StreamID) iter.Seq[PendingEntry] {
	return func(yield func(PendingEntry) bool) {
		start := prefix(pendingKind, g.number)
		for name, value := range s.scan(appendID(start, from), len(start)) {
			if n, v := (decoder{rest: name}), (decoder{rest: value}); !yield(v.pending(n.id())) {
				return
			}
		}
	}
}

// OwnedEntries yields the pending entries of a consumer from an ID on, each in O(log n).
func (s *Stream) OwnedEntries(g Group, c Consumer, from StreamID) iter.Seq[PendingEntry] {
	return func(yield func(PendingEntry) bool) {
		start := prefix(ownedKind, g.number, c.number)
		for name := range s.scan(appendID(start, from), len(start)) {
			d := decoder{rest: name}
			if p, _ := s.Pending(g, d.id()); !yield(p) {
				return
			}
		}
	}
}
