package lua

import (
	"fmt"
	"slices"
	"strings"
)

// A value is a Lua value. The type of p is nil, bool, numeric, *string, *table, *closure, *builtin or null. A number
// is kept in n, so that it needs no allocation. A string keeps its [block] there. In other values n is zero. Equal
// strings may have different pointers.
type value struct {
	p any
	n float64
}

type (
	numeric struct{}
	// null is the type of cjson.null, the only userdata.
	null struct{}
)

// A closure is a function written in Lua.
type closure struct {
	*prototype
	upvalues []*upvalue
	mark     uint32 // see [measurement]
}

// An upvalue is a captured variable. It lives in a slot of the stack until its scope ends.
type upvalue struct {
	slot   int // the stack slot, or -1 after the scope has ended
	closed value
	mark   uint32
}

func number(n float64) value { return value{numeric{}, n} }
func integer(n int) value    { return number(float64(n)) }
func boolean(b bool) value   { return value{p: b} }

// constant returns a string that is not charged.
func constant(s string) value { return value{p: &s} }

// asString returns the bytes of a value that is a string.
func (v value) asString() (string, bool) {
	if s, ok := v.p.(*string); ok {
		return *s, true
	}
	return "", false
}

func (v value) isNil() bool { return v.p == nil }

func (v value) isNumber() bool {
	_, ok := v.p.(numeric)
	return ok
}

func (v value) isTrue() bool {
	b, ok := v.p.(bool)
	return b || (!ok && v.p != nil)
}

func (v value) typeName() string {
	switch v.p.(type) {
	case nil:
		return "nil"
	case bool:
		return "boolean"
	case numeric:
		return "number"
	case *string:
		return "string"
	case *table:
		return "table"
	case null:
		return "userdata"
	}
	return "function"
}

// newString charges for a short string that has just been made.
func (m *Machine) newString(s string) value {
	m.allocate(stringBytes + len(s))
	return m.newBlock(len(s)).value(m.boxed(s))
}

// builtString makes a value of new bytes that have already been charged.
func (m *Machine) builtString(s string) value {
	m.allocate(stringBytes)
	return m.newBlock(len(s)).value(m.boxed(s))
}

// substring returns a value for a part of another string. A measurement counts only the part, but sharing its bytes
// would keep the whole string alive. So after the first measurement, parts are copied. Before it, sharing is safe,
// because all strings together are within the limit.
func (m *Machine) substring(s string) value {
	if m.measurements == 0 {
		return m.builtString(s)
	}
	m.allocate(stringBytes + len(s))
	var text strings.Builder
	text.Grow(len(s))
	m.write(&text, s)
	return m.newBlock(len(s)).value(m.boxed(text.String()))
}

// substringOf is like substring, but returns the original value if the part is all of it.
func (m *Machine) substringOf(original value, part string) value {
	whole, isString := original.asString()
	if !isString || len(part) < len(whole) || m.edition == FirstEdition {
		return m.substring(part)
	}
	m.allocate(stringBytes)
	return original
}

// shortString is copyString for at most pieceBytes.
func (m *Machine) shortString(b []byte) value {
	m.allocate(stringBytes + len(b))
	return m.newBlock(len(b)).value(m.boxed(m.stringOf(b)))
}

func (m *Machine) copyString(b []byte) value {
	if len(b) <= pieceBytes {
		return m.shortString(b)
	}
	m.allocate(stringBytes + len(b))
	var text strings.Builder
	text.Grow(len(b))
	for piece := range slices.Chunk(b, pieceBytes) {
		m.scanned(len(piece))
		text.Write(piece)
	}
	return m.newBlock(len(b)).value(m.boxed(text.String()))
}

// toString converts a string or a number.
func (m *Machine) toString(v value) (string, bool) {
	switch p := v.p.(type) {
	case *string:
		return *p, true
	case numeric:
		var digits [32]byte
		text := m.appendNumber(digits[:0], v.n, 14)
		m.allocate(len(text))
		return m.stringOf(text), true
	}
	return "", false
}

// toNumber converts a number or a numeric string.
func (m *Machine) toNumber(v value) (float64, bool) {
	switch p := v.p.(type) {
	case numeric:
		return v.n, true
	case *string:
		n, ok := parseNumber(*p, m.step)
		return n, ok
	}
	return 0, false
}

// plainString is tostring without metamethods. Tables and functions are numbered as they are first shown.
func (m *Machine) plainString(v value) string {
	switch p := v.p.(type) {
	case nil:
		return "nil"
	case bool:
		if p {
			return "true"
		}
		return "false"
	case numeric, *string:
		s, _ := m.toString(v)
		return s
	case null:
		return "userdata: (nil)"
	}
	m.allocate(identityBytes)
	if m.identities == nil {
		m.identities = map[any]int{}
	}
	if m.identities[v.p] == 0 {
		m.identified++
		m.identities[v.p] = m.identified
	}
	return fmt.Sprintf("%s: 0x%08x", v.typeName(), m.identities[v.p])
}

func isSpace(c byte) bool  { return c == ' ' || ('\t' <= c && c <= '\r') }
func isDigit(c byte) bool  { return '0' <= c && c <= '9' }
func isLower(c byte) bool  { return 'a' <= c && c <= 'z' }
func isUpper(c byte) bool  { return 'A' <= c && c <= 'Z' }
func isLetter(c byte) bool { return isLower(c) || isUpper(c) }
func isHex(c byte) bool    { return digitValue(c) < 16 }

// A byteClass is a set of bytes.
type byteClass [256]bool

func classOf(contains func(byte) bool) *byteClass {
	var class byteClass
	for c := range class {
		class[c] = contains(byte(c))
	}
	return &class
}

var spaces, decimalDigits, hexDigits = classOf(isSpace), classOf(isDigit), classOf(isHex)

// digitValue returns the value of a digit in base 36, or 36.
func digitValue(c byte) int {
	switch {
	case isDigit(c):
		return int(c - '0')
	case isLetter(c):
		return int(c|0x20-'a') + 10
	}
	return 36
}

// byteAt returns a byte of s, or zero beyond its end.
func byteAt(s string, i int) byte {
	if i < len(s) {
		return s[i]
	}
	return 0
}
