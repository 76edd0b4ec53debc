package lua

import (
	"strings"

	"github.com/understudy-kv/understudy/kv/internal/data/portable"
)

// unnamed stands for a value that is not an operand of the running instruction.
const unnamed = -1

// failType raises the error for an operation on a value of the wrong type.
func (m *Machine) failType(operation string, v value, operand int) {
	if o := m.frames[m.depth-1].origin(operand); o.kind != "" {
		m.failHere("attempt to %s %s '%s' (a %s value)", operation, o.kind, o.name, v.typeName())
	}
	m.failHere("attempt to %s a %s value", operation, v.typeName())
}

func metatable(v value) *table {
	switch p := v.p.(type) {
	case *table:
		return p.meta
	case *string:
		return stringMetatable
	}
	return nil
}

func (m *Machine) metamethod(v value, event string) value {
	if meta := metatable(v); meta != nil {
		return m.field(meta, event)
	}
	return value{}
}

// eitherMetamethod returns the metamethod of a binary operator.
func (m *Machine) eitherMetamethod(x, y value, event string) value {
	if handler := m.metamethod(x, event); !handler.isNil() {
		return handler
	}
	return m.metamethod(y, event)
}

// maxDelegations is the longest chain of __index or __newindex tables.
const maxDelegations = 100

func (m *Machine) index(object, key value) value {
	for i := range maxDelegations {
		t, isTable := object.p.(*table)
		if isTable {
			if v := m.get(t, key); !v.isNil() {
				return v
			}
		}
		m.step(2)
		switch handler := m.metamethod(object, "__index"); handler.p.(type) {
		case nil:
			if !isTable {
				m.failType("index", object, -i)
			}
			return value{}
		case *closure, *builtin:
			return m.apply(handler, object, key)
		default:
			object = handler
		}
	}
	m.failHere("loop in gettable")
	return value{}
}

func (m *Machine) setIndex(object, key, v value) {
	for i := range maxDelegations {
		m.step(2)
		handler := m.metamethod(object, "__newindex")
		if t, ok := object.p.(*table); ok {
			if handler.isNil() || !m.get(t, key).isNil() {
				m.set(t, key, v)
				return
			}
			m.checkKey(key)
		}
		switch handler.p.(type) {
		case nil:
			m.failType("index", object, -i)
		case *closure, *builtin:
			m.apply(handler, object, key, v)
			return
		}
		object = handler
	}
	m.failHere("loop in settable")
}

// calculate applies one of the five basic operators.
func calculate(op opcode, x, y float64) float64 {
	switch op {
	case opAdd:
		return x + y
	case opSubtract:
		return x - y
	case opMultiply:
		return float64(x * y)
	case opDivide:
		return x / y
	}
	return modulo(x, y)
}

var arithmeticEvents = [...]string{"__add", "__sub", "__mul", "__div", "__mod", "__pow", "__unm"}

func (m *Machine) arithmetic(op opcode, x, y value) value {
	a, first := m.toNumber(x)
	b, second := m.toNumber(y)
	switch {
	case !first || !second:
	case op == opNegate:
		return number(-a)
	case op == opPower:
		m.step(functionSteps)
		return number(portable.Pow(a, b))
	default:
		return number(calculate(op, a, b))
	}
	handler := m.eitherMetamethod(x, y, arithmeticEvents[op-opAdd])
	switch {
	case !handler.isNil():
	case first:
		m.failType("perform arithmetic on", y, 1)
	default:
		m.failType("perform arithmetic on", x, 0)
	}
	return m.apply(handler, x, y)
}

func (m *Machine) lengthOf(v value) value {
	switch p := v.p.(type) {
	case *string:
		return integer(len(*p))
	case *table:
		return integer(m.length(p))
	}
	m.failType("get length of", v, 0)
	return value{}
}

func (m *Machine) rawEqual(x, y value) bool {
	switch s := x.p.(type) {
	case numeric:
		return x.n == y.n && y.isNumber()
	case *string:
		t, ok := y.asString()
		if !ok || len(*s) != len(t) {
			return false
		}
		m.scanned(len(t))
		return *s == t
	}
	return x.p == y.p
}

// compare evaluates ==, < or <=.
func (m *Machine) compare(op opcode, x, y value) bool {
	if op == opEqual {
		if m.rawEqual(x, y) {
			return true
		}
		equal, _ := m.compareBy("__eq", x, y)
		return equal
	}
	if x.isNumber() && y.isNumber() {
		return x.n < y.n || (op == opLessEqual && x.n == y.n)
	}
	if s, ok := x.asString(); ok {
		if t, ok := y.asString(); ok {
			m.scanned(min(len(s), len(t)))
			return s < t || (op == opLessEqual && s == t)
		}
	}
	if x.typeName() != y.typeName() {
		m.failHere("attempt to compare %s with %s", x.typeName(), y.typeName())
	}
	if op == opLessEqual {
		if holds, ok := m.compareBy("__le", x, y); ok {
			return holds
		}
		x, y = y, x
	}
	less, ok := m.compareBy("__lt", x, y)
	if !ok {
		m.failHere("attempt to compare two %s values", x.typeName())
	}
	return less == (op == opLess)
}

// compareBy calls a metamethod if both values have the same one.
func (m *Machine) compareBy(event string, x, y value) (holds, ok bool) {
	handler := m.metamethod(x, event)
	if handler.isNil() || !m.rawEqual(handler, m.metamethod(y, event)) {
		return false, false
	}
	return m.apply(handler, x, y).isTrue(), true
}

func (v value) isText() bool {
	_, ok := v.asString()
	return ok || v.isNumber()
}

// concat concatenates the values in a range of slots from the right, and overwrites them.
func (m *Machine) concat(first, last int) value {
	for last > first {
		x, y := m.stack[last-1], m.stack[last]
		from := last - 1
		var result value
		if x.isText() && y.isText() {
			for from > first && m.stack[from-1].isText() {
				from--
			}
			result = m.join(m.stack[from : last+1])
		} else if handler := m.eitherMetamethod(x, y, "__concat"); !handler.isNil() {
			result = m.apply(handler, x, y)
		} else if x.isText() {
			m.failType("concatenate", y, last-first)
		} else {
			m.failType("concatenate", x, from-first)
		}
		m.stack[from], last = result, from
	}
	return m.stack[first]
}

// An appendBuffer holds a long result of a concatenation. If a later one begins with that string, it is extended in
// place. Otherwise a loop with s = s .. x would take time in proportion to the square of #s.
type appendBuffer struct {
	text     strings.Builder
	capacity int // the capacity that has been charged
}

// maxAppendable limits the number of such buffers in a run.
const maxAppendable = 1024

const longConcatenation = 256

// join concatenates strings and numbers.
func (m *Machine) join(parts []value) value {
	var few [8]string
	texts, length := few[:0], 0
	for _, part := range parts {
		s, _ := m.toString(part)
		texts, length = append(texts, s), length+len(s)
		if length > m.maxMemory() {
			m.exhaustMemory(length)
		}
	}
	m.step(2 * len(parts))
	if length >= longConcatenation {
		return m.joinLong(parts[0].block(), texts, length)
	}
	joined := make([]byte, 0, longConcatenation)
	for _, s := range texts {
		joined = append(joined, s...)
	}
	return m.shortString(joined)
}

// joinLong concatenates texts whose total length is known. The first lies in the given block.
func (m *Machine) joinLong(in block, texts []string, length int) value {
	b := m.appendable[in]
	continues := b != nil && b.text.Len() == len(texts[0])
	if continues {
		delete(m.appendable, in)
	}
	if continues && length <= b.capacity {
		texts = texts[1:]
	} else {
		b = &appendBuffer{capacity: length}
		if continues {
			b.capacity += min(length/2, (m.threshold-m.memory)/8, m.maxMemory()-length)
		}
		m.allocate(b.capacity)
		b.text.Grow(b.capacity)
		in = m.newBlock(b.capacity)
	}
	for _, s := range texts {
		m.write(&b.text, s)
	}
	m.allocate(stringBytes)
	switch {
	case m.edition == FirstEdition: // only the very last result can be extended
		clear(m.appendable)
		in = m.newBlock(b.capacity)
	case len(m.appendable) == maxAppendable:
		clear(m.appendable)
	}
	if m.appendable == nil {
		m.appendable = map[block]*appendBuffer{}
	}
	m.appendable[in] = b
	return in.value(m.boxed(b.text.String()))
}
