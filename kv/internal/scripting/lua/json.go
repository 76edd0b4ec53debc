package lua

import (
	"math"
	"slices"
	"strings"
)

// jsonSettings are what the functions of cjson configure. Unlike in Redis, they last for one run.
type jsonSettings struct {
	encodeDepth, decodeDepth, precision int
	sparseRatio, sparseSafe             int
	// These are indexes into switchNames.
	convertSparse, keepBuffer, encodeInvalid, decodeInvalid int
}

var switchNames = []string{"off", "on", "null"}

const (
	switchOff = iota
	switchOn
	switchNull
)

var defaultJSON = jsonSettings{
	encodeDepth: 1000, decodeDepth: 1000, precision: 14, sparseRatio: 2, sparseSafe: 10,
	keepBuffer: switchOn, decodeInvalid: switchOn,
}

// jsonLibrary returns a cjson library that uses the settings in own, or the run's settings if own is nil.
func jsonLibrary(own *jsonSettings) []member {
	with := func(args int, f func(call, *jsonSettings)) func(call) {
		return func(c call) {
			if args > 0 && c.args > args {
				c.failArg(args+1, "found too many arguments")
			}
			if own != nil {
				f(c, own)
			} else {
				f(c, &c.json)
			}
		}
	}
	return []member{
		{"_NAME", "cjson"},
		{"_VERSION", "2.1.0"},
		{"decode", with(0, jsonDecode)},
		{"decode_invalid_numbers", with(1, func(c call, s *jsonSettings) { c.switchSetting(&s.decodeInvalid, switchOn) })},
		{"decode_max_depth", with(1, func(c call, s *jsonSettings) { c.setting(1, &s.decodeDepth, 1, math.MaxInt32) })},
		{"encode", with(0, jsonEncode)},
		{"encode_invalid_numbers", with(1, func(c call, s *jsonSettings) { c.switchSetting(&s.encodeInvalid, switchNull) })},
		{"encode_keep_buffer", with(1, func(c call, s *jsonSettings) { c.switchSetting(&s.keepBuffer, switchOn) })},
		{"encode_max_depth", with(1, func(c call, s *jsonSettings) { c.setting(1, &s.encodeDepth, 1, math.MaxInt32) })},
		{"encode_number_precision", with(1, func(c call, s *jsonSettings) { c.setting(1, &s.precision, 1, 14) })},
		{"encode_sparse_array", with(3, func(c call, s *jsonSettings) {
			c.switchSetting(&s.convertSparse, switchOn)
			c.setting(2, &s.sparseRatio, 0, math.MaxInt32)
			c.setting(3, &s.sparseSafe, 0, math.MaxInt32)
		})},
		{"new", jsonNew},
		{"null", null{}},
	}
}

func jsonNew(c call) {
	c.allocate(4 << 10)
	settings := defaultJSON
	t := newLibrary(jsonLibrary(&settings))
	t.readonly = false
	for _, e := range t.entries {
		if f, ok := e.value.p.(*builtin); ok {
			f.state = new(builtinState)
		}
	}
	c.push(value{p: t})
}

// setting changes a setting unless the argument is nil, and returns its value.
func (c call) setting(arg int, setting *int, least, most int) {
	n := optional(c, arg, call.intArg, *setting)
	if n < least || n > most {
		c.failArg(1, "expected integer between %d and %d", least, most)
	}
	*setting = n
	c.push(integer(n))
}

// switchSetting is like setting, for a first argument that is a boolean or one of switchNames up to the index last.
func (c call) switchSetting(setting *int, last int) {
	switch v := c.arg(1); {
	case v.p == true:
		*setting = switchOn
	case v.p == false:
		*setting = switchOff
	case !v.isNil():
		name := clipped(c.stringArg(1))
		i := slices.Index(switchNames[:last+1], name)
		if i < 0 {
			c.failArg(1, "invalid option '%s'", name)
		}
		*setting = i
	}
	if *setting == switchNull {
		c.push(constant("null"))
	} else {
		c.push(boolean(*setting == switchOn))
	}
}

func jsonEncode(c call, settings *jsonSettings) {
	if c.args != 1 {
		c.failArg(1, "expected 1 argument")
	}
	e := jsonEncoder{buffer{m: c.Machine}, settings}
	e.encode(c.arg(1), 1)
	c.push(e.value())
}

type jsonEncoder struct {
	buffer
	*jsonSettings
}

func (e *jsonEncoder) refuse(v value, reason string) {
	e.m.fail("Cannot serialise %s: %s", v.typeName(), reason)
}

func (e *jsonEncoder) encode(v value, depth int) {
	switch p := v.p.(type) {
	case nil, null:
		e.add("null")
	case bool:
		e.add(e.m.plainString(v))
	case numeric:
		e.number(v)
	case *string:
		e.quoted(*p)
	case *table:
		e.m.recurse(depth)
		if depth > e.encodeDepth {
			e.m.fail("Cannot serialise, excessive nesting (%d)", depth)
		}
		if length := e.arrayLength(p); length > 0 {
			e.array(p, length, depth)
		} else {
			e.object(p, depth)
		}
	default:
		e.refuse(v, "type not supported")
	}
}

// arrayLength returns the length of the array that a table is encoded as, or at most 0 for an object.
func (e *jsonEncoder) arrayLength(t *table) int {
	count, greatest := e.m.shape(t)
	if e.sparseRatio == 0 || int64(greatest) <= int64(count)*int64(e.sparseRatio) || greatest <= e.sparseSafe {
		return greatest
	}
	if e.convertSparse == switchOff {
		e.refuse(value{p: t}, "excessively sparse array")
	}
	return 0
}

func (e *jsonEncoder) array(t *table, length, depth int) {
	separator := byte('[')
	for i := range length {
		e.addByte(separator)
		e.encode(e.m.item(t, i+1), depth+1)
		separator = ','
	}
	e.addByte(']')
}

func (e *jsonEncoder) object(t *table, depth int) {
	e.addByte('{')
	separator := ""
	for key, v := range e.m.all(t) {
		e.add(separator)
		switch p := key.p.(type) {
		case *string:
			e.quoted(*p)
		case numeric:
			e.addByte('"')
			e.number(key)
			e.addByte('"')
		default:
			e.refuse(key, "table key must be a number or string")
		}
		e.addByte(':')
		e.encode(v, depth+1)
		separator = ","
	}
	e.addByte('}')
}

func (e *jsonEncoder) number(v value) {
	switch {
	case nonFinite(v.n) == "" || e.encodeInvalid == switchOn:
		var digits [32]byte
		e.addBytes(e.m.appendNumber(digits[:0], v.n, e.precision))
	case e.encodeInvalid == switchNull:
		e.add("null")
	default:
		e.refuse(v, "must not be NaN or Inf")
	}
}

// The characters that JSON escapes with one letter, and those letters.
const (
	jsonEscaped = "\"\\/\b\f\n\r\t"
	jsonEscapes = "\"\\/bfnrt"
)

var jsonUnescaped = classOf(func(c byte) bool { return c >= ' ' && c != '"' && c != '\\' && c != '/' && c != 127 })

func (e *jsonEncoder) quoted(s string) {
	e.addByte('"')
	for {
		plain := span(s, jsonUnescaped, e.m.step)
		e.add(s[:plain])
		if plain == len(s) {
			break
		}
		const hex = "0123456789abcdef"
		c := s[plain]
		if i := strings.IndexByte(jsonEscaped, c); i >= 0 {
			e.addBytes([]byte{'\\', jsonEscapes[i]})
		} else {
			e.addBytes([]byte{'\\', 'u', '0', '0', hex[c>>4], hex[c&15]})
		}
		s = s[plain+1:]
	}
	e.addByte('"')
}
