package lua

import "strings"

// Nothing that a script creates outlives its run, so the next run can use the same objects. A pool keeps garbage
// alive, which is safe only while all that the run has allocated is within the memory limit. So the first measurement
// drops the pools, and the rest of that run leaves its objects to Go's collector. No charge depends on the pools.

// The limits of the pools. Together they keep at most about 120 KiB.
const (
	pooledTables    = 64
	pooledFunctions = 128 // closures, and also upvalues
	pooledStrings   = 512
	// pooledValues is the capacity of all pooled tables together. It is too small for [enlarged] to charge steps.
	pooledValues = 1024

	shortStringBytes = 512
	textChunkBytes   = 8 * shortStringBytes
)

type pools struct {
	tables   pool[table]
	closures pool[closure]
	upvalues pool[upvalue]
	// spareValues is the capacity of the tables that are not in use.
	spareValues int

	strings []string        // values point to its elements, so it is replaced when it is full
	text    strings.Builder // the bytes of short strings, which are never overwritten
}

// A pool holds objects that were allocated one by one, so that none of them keeps another alive.
type pool[T any] struct {
	objects []*T
	used    int
}

// take returns an empty object, which joins the pool unless that has reached the limit.
func (p *pool[T]) take(limit int) *T {
	if p.used >= limit {
		return new(T)
	}
	if p.used == len(p.objects) {
		p.objects = append(p.objects, new(T))
	}
	p.used++
	return p.objects[p.used-1]
}

// takeBack returns the objects that were in use. The caller empties them.
func (p *pool[T]) takeBack() []*T {
	used := p.objects[:p.used]
	p.used = 0
	return used
}

// recycle empties the objects of a run that has ended.
func (p *pools) recycle() {
	for _, t := range p.tables.takeBack() {
		if p.spareValues+t.capacity() > pooledValues {
			*t = table{}
			continue
		}
		p.spareValues += t.capacity()
		*t = table{array: emptied(t.array), entries: emptied(t.entries)}
	}
	for _, c := range p.closures.takeBack() {
		c.prototype, c.upvalues = nil, emptied(c.upvalues)
	}
	for _, u := range p.upvalues.takeBack() {
		u.closed = value{}
	}
	p.strings = emptied(p.strings)
}

// capacity returns the number of values that t has memory for.
func (t *table) capacity() int { return cap(t.array) + 2*cap(t.entries) }

// poolLimit returns the limit of a pool at this point of the run.
func (m *Machine) poolLimit(limit int) int {
	if m.measurements > 0 {
		return 0
	}
	return limit
}

// emptyTable returns a table without keys, which may have spare capacity.
func (m *Machine) emptyTable() *table {
	t := m.pools.tables.take(m.poolLimit(pooledTables))
	m.pools.spareValues -= t.capacity()
	return t
}

// emptyClosure returns a closure whose upvalues are nil.
func (m *Machine) emptyClosure(p *prototype) *closure {
	c := m.pools.closures.take(m.poolLimit(pooledFunctions))
	c.prototype, c.upvalues = p, resized(c.upvalues, len(p.captures))
	return c
}

// openUpvalue returns an upvalue that lives in a slot of the stack.
func (m *Machine) openUpvalue(slot int) *upvalue {
	u := m.pools.upvalues.take(m.poolLimit(pooledFunctions))
	u.slot = slot
	return u
}

// resized returns n zero elements, in the memory of an emptied slice if that is large enough.
func resized[T any](s []T, n int) []T {
	if n > cap(s) {
		return make([]T, n)
	}
	return s[:n]
}

// boxed returns a pointer to a string.
func (m *Machine) boxed(s string) *string {
	if len(s) > shortStringBytes || m.measurements > 0 {
		return new(s)
	}
	p := &m.pools
	if len(p.strings) == cap(p.strings) {
		p.strings = make([]string, 0, min(max(2*len(p.strings), 16), pooledStrings))
	}
	p.strings = append(p.strings, s)
	return &p.strings[len(p.strings)-1]
}

// stringOf returns a copy of bytes that have been charged.
func (m *Machine) stringOf(b []byte) string {
	if len(b) > shortStringBytes || m.measurements > 0 {
		return string(b)
	}
	text := &m.pools.text
	if len(b) > text.Cap()-text.Len() {
		text.Reset()
		text.Grow(textChunkBytes)
	}
	text.Write(b)
	return text.String()[text.Len()-len(b):]
}
