package lua

import (
	"math"
	"strings"
)

func baseLibrary() []member {
	next := value{p: &builtin{run: baseNext}}
	nextItem := value{p: &builtin{run: baseNextItem}}
	return []member{
		{"_VERSION", "Lua 5.1"},
		{"assert", baseAssert},
		{"error", baseError},
		{"getmetatable", baseGetMetatable},
		{"ipairs", iterator(nextItem, number(0))},
		{"load", baseLoad},
		{"loadstring", baseLoadString},
		{"next", next},
		{"pairs", iterator(next, value{})},
		{"pcall", baseProtectedCall},
		{"rawequal", func(c call) { c.push(boolean(c.rawEqual(c.anyArg(1), c.anyArg(2)))) }},
		{"rawget", func(c call) { c.push(c.get(c.tableArg(1), c.anyArg(2))) }},
		{"rawset", func(c call) { c.set(c.tableArg(1), c.anyArg(2), c.anyArg(3)); c.push(c.arg(1)) }},
		{"select", baseSelect},
		{"setmetatable", baseSetMetatable},
		{"tonumber", baseToNumber},
		{"tostring", baseToString},
		{"type", baseType},
		{"unpack", baseUnpack},
		{"xpcall", baseHandledCall},
	}
}

func baseAssert(c call) {
	if !c.anyArg(1).isTrue() {
		message := optional(c, 2, call.stringArg, "assertion failed!")
		c.scanned(len(message))
		c.fail("%s", beforeZero(message))
	}
	c.returnArgs(1)
}

func baseError(c call) {
	v, level := c.arg(1), optional(c, 2, call.intArg, 1)
	if v.isText() && level > 0 {
		v = c.join([]value{constant(c.position(level)), v})
	}
	c.raise(v)
}

func baseGetMetatable(c call) {
	switch meta := metatable(c.anyArg(1)); {
	case meta == nil:
		c.push(value{})
	case meta.field("__metatable").isNil():
		c.push(value{p: meta})
	default:
		c.push(meta.field("__metatable"))
	}
}

func baseSetMetatable(c call) {
	t := c.tableArg(1)
	meta, ok := c.arg(2).p.(*table)
	switch {
	case !ok && (c.args < 2 || !c.arg(2).isNil()):
		c.failArg(2, "nil or table expected")
	case !c.metamethod(c.arg(1), "__metatable").isNil():
		c.fail("cannot change a protected metatable")
	case t.readonly:
		c.failHere(readonlyMessage)
	}
	t.meta = meta
	c.push(c.arg(1))
}

// iterator returns the implementation of pairs or ipairs.
func iterator(next, first value) func(call) {
	return func(c call) {
		c.tableArg(1)
		c.push(next)
		c.push(c.arg(1))
		c.push(first)
	}
}

func baseNext(c call) {
	e := c.next(c.tableArg(1), c.arg(2))
	c.push(e.key)
	if !e.key.isNil() {
		c.push(e.value)
	}
}

func baseNextItem(c call) {
	i := number(float64(c.intArg(2)) + 1)
	if v := c.get(c.tableArg(1), i); !v.isNil() {
		c.push(i)
		c.push(v)
	}
}

func baseLoadString(c call) {
	text := c.stringArg(1)
	c.load(text, optional(c, 2, call.stringArg, text))
}

func baseLoad(c call) {
	name, reader := optional(c, 2, call.stringArg, "=(load)"), c.functionArg(1)
	text := buffer{m: c.Machine}
	for text.length <= c.edition.MaxTextBytes() {
		at := c.top
		c.push(reader)
		if !c.protect(at, 1) {
			c.push(value{})
			c.push(c.raised.value)
			return
		}
		c.top = at
		piece, ok := c.toString(c.stack[at])
		if !ok && !c.stack[at].isNil() {
			c.push(value{})
			c.push(c.newString(c.position(1) + "reader function must return a string"))
			return
		}
		if piece == "" {
			break
		}
		text.add(piece)
	}
	c.load(text.String(), name)
}

// compiledBytes is the memory that is charged for each byte of source text that a script compiles. Constants that
// outlive their chunk are not measured. That is safe, because the step cost of this memory limits the total text of a
// run to less than half of the memory limit.
const compiledBytes = 64

// load pushes the function that a text compiles to, or nil and a message.
func (c call) load(text, name string) {
	if len(text) > c.edition.MaxTextBytes() {
		c.push(value{})
		c.push(constant("chunk is too long"))
		return
	}
	bytes := 8<<10 + compiledBytes*len(text)
	c.allocate(bytes)
	main, err := compile(text, strings.Clone(clipped(name)), c.edition, librariesOf(c.edition), c.step)
	if err != nil {
		c.push(value{})
		c.push(c.newString(err.Error()))
		return
	}
	main.chunk.bytes = bytes
	c.push(value{p: &closure{prototype: main}})
}

// protectSteps is the cost of a protected call that returns.
const protectSteps = 6

func baseProtectedCall(c call) {
	c.anyArg(1)
	c.step(protectSteps)
	status := c.top
	c.push(boolean(true))
	c.returnArgs(1)
	if c.protect(status+1, multiple) {
		return
	}
	// Redis replaces the error table of redis.call with its message.
	problem := c.raised.value
	if _, ok := problem.p.(*table); ok {
		if message := c.index(problem, errField); message.isText() {
			problem = message
		}
	}
	c.stack[status] = boolean(false)
	c.push(problem)
}

func baseHandledCall(c call) {
	handler := c.anyArg(2)
	c.step(protectSteps)
	status := c.top
	c.push(boolean(true))
	c.push(c.arg(1))
	if c.protect(status+1, multiple) {
		return
	}
	c.stack[status] = boolean(false)
	// If the error handler itself raises an error, the handler is called again with that error.
	for i := 0; i < maxCallbacks && handler.typeName() == "function"; i++ {
		c.push(handler)
		c.push(c.raised.value)
		if c.protect(status+1, 1) {
			return
		}
	}
	c.push(constant("error in error handling"))
}

func baseSelect(c call) {
	if s, ok := c.arg(1).asString(); ok && byteAt(s, 0) == '#' {
		c.push(integer(c.args - 1))
		return
	}
	i := min(c.intArg(1), c.args)
	if i < 0 {
		i += c.args
	}
	if i < 1 {
		c.failArg(1, "index out of range")
	}
	c.returnArgs(i + 1)
}

func baseToNumber(c call) {
	var n float64
	var ok bool
	if base := optional(c, 2, call.intArg, 10); base == 10 {
		n, ok = c.toNumber(c.anyArg(1))
	} else {
		s := c.stringArg(1)
		if base < 2 || base > 36 {
			c.failArg(2, "base out of range")
		}
		n, ok = c.parseInteger(s, base)
	}
	if !ok {
		c.push(value{})
		return
	}
	c.push(number(n))
}

// parseInteger converts a string as C's strtoul does.
func (m *Machine) parseInteger(s string, base int) (float64, bool) {
	s = s[span(s, spaces, m.step):]
	s, negative := strings.CutPrefix(s, "-")
	if !negative {
		s = strings.TrimPrefix(s, "+")
	}
	if base == 16 && hasPrefixFold(s, "0x") && isHex(byteAt(s, 2)) {
		s = s[2:]
	}
	var n uint64
	overflow, i := false, 0
	for ; digitValue(byteAt(s, i)) < base; i++ {
		m.step(2)
		digit := uint64(digitValue(s[i]))
		overflow = overflow || n > (math.MaxUint64-digit)/uint64(base)
		n = n*uint64(base) + digit
	}
	if overflow {
		n = math.MaxUint64
	} else if negative {
		n = -n
	}
	return float64(n), i > 0 && byteAt(s, i+span(s[i:], spaces, m.step)) == 0
}

func baseToString(c call) {
	v := c.anyArg(1)
	if handler := c.metamethod(v, "__tostring"); !handler.isNil() {
		c.push(c.apply(handler, v))
		return
	}
	c.push(c.substringOf(v, c.plainString(v)))
}

var nilName, numberName, stringName, tableName = constant("nil"), constant("number"), constant("string"), constant("table")

func baseType(c call) {
	switch c.anyArg(1).p.(type) {
	case nil:
		c.push(nilName)
	case numeric:
		c.push(numberName)
	case *string:
		c.push(stringName)
	case *table:
		c.push(tableName)
	default:
		c.push(c.substring(c.arg(1).typeName()))
	}
}

func baseUnpack(c call) {
	t := c.tableArg(1)
	first := int64(optional(c, 2, call.intArg, 1))
	last := int64(optional(c, 3, call.intArg, c.length(t)))
	if last-first >= maxLibResults {
		c.fail("too many results to unpack")
	}
	for i := first; i <= last; i++ {
		c.step(1)
		c.push(c.get(t, number(float64(i))))
	}
}
