package collection

import (
	"strings"

	"github.com/understudy-kv/understudy/raft/field"
)

// A Collector builds a set, a hash or a sorted set from elements in any order. It sorts them once, which is several
// times as fast as adding them one by one. The zero value is ready for use, and may build many collections in turn.
type Collector struct {
	typ      Type
	pace     Pacer
	text     strings.Builder // holds the most recent names and values
	elements []element       // their keys are the hashes of their names
	expiring []element       // their values are deadlines
}

// Begin starts a collection of the given type.
func (c *Collector) Begin(t Type, p Pacer) {
	const keptElements = 1024
	reused := c.elements[:0]
	if cap(reused) == 0 || cap(reused) > keptElements {
		reused = make([]element, 0, fewElements)
	}
	c.typ, c.pace, c.elements, c.expiring = t, p, reused, nil
}

// keep returns a copy of b. Short strings share their allocations.
func (c *Collector) keep(b []byte) string {
	const minBytes, maxBytes = 256, 64 << 10
	if len(b) > maxBytes/8 {
		return string(b)
	}
	if size := c.text.Cap(); size-c.text.Len() < len(b) {
		c.text.Reset()
		c.text.Grow(max(min(2*size, maxBytes), minBytes, len(b)))
	}
	c.text.Write(b)
	return c.text.String()[c.text.Len()-len(b):]
}

// AddMember adds a member to a set.
func (c *Collector) AddMember(member []byte) { c.AddField(member, nil) }

// AddScored adds a member to a sorted set, with a score as for [SortedSet.Set].
func (c *Collector) AddScored(member []byte, score float64) {
	c.AddField(member, encodeScore(storedScore(score)))
}

// AddField adds a field to a hash. A small hash keeps the order of its fields.
func (c *Collector) AddField(name, value []byte) {
	c.elements = field.Push(c.elements, element{key: hashOf(name), name: c.keep(name), value: c.keep(value)}, c.pace)
}

// ExpireLast gives the field that was added last a deadline, which must be positive. It returns the length of the
// field's name.
func (c *Collector) ExpireLast(at int64) (nameBytes int) {
	e := c.elements[len(c.elements)-1]
	e.value = c.keep(encodeNumber(at))
	c.expiring = field.Push(c.expiring, e, c.pace)
	return len(e.name)
}

// Distinct reports whether all names differ. No element may be added afterwards.
func (c *Collector) Distinct() bool {
	if c.typ == HashType && len(c.elements) <= MaxOrderedFields {
		rankInOrder(c.elements)
	}
	c.pace.sort(c.elements)
	for i := 1; i < len(c.elements); i++ {
		c.pace.step()
		if c.elements[i-1].compare(c.elements[i]) == 0 {
			return false
		}
	}
	return true
}

// End returns the collection. [Collector.Distinct] must have reported true.
func (c *Collector) End() Collection {
	var b builder
	for _, e := range c.elements {
		c.pace.step()
		b.add(e)
	}
	byName := table{b.finish()}
	switch c.typ {
	case SetType:
		return &Set{byName}
	case HashType:
		return &Hash{table: byName, deadlines: c.deadlines()}
	}
	for i := range c.elements {
		c.pace.step()
		c.elements[i].key = scoreKey(Score(c.elements[i].value))
	}
	z := &SortedSet{tree: c.pace.buildSorted(builder{scored: true}, c.elements)}
	if z.needsIndex() {
		z.byName = &byName
	}
	return z
}

func (c *Collector) deadlines() *deadlines {
	if len(c.expiring) == 0 {
		return nil
	}
	d := &deadlines{byName: table{c.pace.buildSorted(builder{}, c.expiring)}}
	for i, e := range c.expiring {
		c.pace.step()
		c.expiring[i] = element{key: uint64(decodeNumber(e.value)), name: e.name}
	}
	d.byTime = c.pace.buildSorted(builder{}, c.expiring)
	return d
}
