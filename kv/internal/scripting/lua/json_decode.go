package lua

import (
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// The kinds of JSON tokens, as error messages name them. The kind of an invalid token describes the problem.
const (
	jsonObjectBegin = "T_OBJ_BEGIN"
	jsonObjectEnd   = "T_OBJ_END"
	jsonArrayBegin  = "T_ARR_BEGIN"
	jsonArrayEnd    = "T_ARR_END"
	jsonString      = "T_STRING"
	jsonNumber      = "T_NUMBER"
	jsonBoolean     = "T_BOOLEAN"
	jsonNull        = "T_NULL"
	jsonColon       = "T_COLON"
	jsonComma       = "T_COMMA"
	jsonEnd         = "T_END"
)

var jsonPunctuation = [256]string{
	'{': jsonObjectBegin, '}': jsonObjectEnd, '[': jsonArrayBegin, ']': jsonArrayEnd, ':': jsonColon, ',': jsonComma,
	0: jsonEnd,
}

var (
	jsonSpaces = classOf(func(c byte) bool { return c == ' ' || c == '\t' || c == '\n' || c == '\r' })
	jsonPlain  = classOf(func(c byte) bool { return c != '"' && c != '\\' && c != 0 })
)

type jsonDecoder struct {
	m *Machine
	*jsonSettings
	text string
	at   int

	// The current token.
	kind  string
	start int
	value value
}

func jsonDecode(c call, settings *jsonSettings) {
	if c.args != 1 {
		c.failArg(1, "expected 1 argument")
	}
	d := jsonDecoder{m: c.Machine, jsonSettings: settings, text: c.stringArg(1)}
	if len(d.text) >= 2 && (d.text[0] == 0 || d.text[1] == 0) {
		c.fail("JSON parser does not support UTF-16 or UTF-32")
	}
	d.next()
	v := d.decode(1)
	d.next()
	d.expect(jsonEnd, "the end")
	c.push(v)
}

func (d *jsonDecoder) expect(kind, description string) {
	if d.kind != kind {
		d.m.fail("Expected %s but found %s at character %d", description, d.kind, d.start+1)
	}
}

// decode decodes the value that begins with the current token.
func (d *jsonDecoder) decode(depth int) value {
	if !d.value.isNil() {
		return d.value
	}
	object := d.kind == jsonObjectBegin
	end, description := jsonObjectEnd, "comma or object end"
	if !object {
		d.expect(jsonArrayBegin, "value")
		end, description = jsonArrayEnd, "comma or array end"
	}
	d.m.recurse(depth)
	if depth > d.decodeDepth {
		d.m.fail("Found too many nested data structures (%d) at character %d", depth, d.at)
	}
	t := d.m.newTable(0, 0)
	d.next()
	if d.kind == end {
		return value{p: t}
	}
	for i := 1; ; i++ {
		key := integer(i)
		if object {
			d.expect(jsonString, "object key string")
			key = d.value
			d.next()
			d.expect(jsonColon, "colon")
			d.next()
		}
		d.m.set(t, key, d.decode(depth+1))
		d.next()
		if d.kind == end {
			return value{p: t}
		}
		d.expect(jsonComma, description)
		d.next()
	}
}

func (d *jsonDecoder) next() {
	d.m.step(4)
	d.at += span(d.text[d.at:], jsonSpaces, d.m.step)
	d.start, d.value = d.at, value{}
	rest := d.text[d.at:]
	switch c := byteAt(rest, 0); {
	case jsonPunctuation[c] != "":
		d.kind = jsonPunctuation[c]
		d.at++
	case c == '"':
		d.quoted()
	case c == '-' || isDigit(c):
		d.number(rest)
	case strings.HasPrefix(rest, "true"):
		d.kind, d.value, d.at = jsonBoolean, boolean(true), d.at+len("true")
	case strings.HasPrefix(rest, "false"):
		d.kind, d.value, d.at = jsonBoolean, boolean(false), d.at+len("false")
	case strings.HasPrefix(rest, "null"):
		d.kind, d.value, d.at = jsonNull, value{p: null{}}, d.at+len("null")
	case d.decodeInvalid == switchOn && isInvalidJSONNumber(rest):
		d.number(rest)
	default:
		d.kind = "invalid token"
	}
}

// isInvalidJSONNumber reports whether s begins like a number that C accepts but JSON does not.
func isInvalidJSONNumber(s string) bool {
	if byteAt(s, 0) == '+' {
		return true
	}
	s = strings.TrimPrefix(s, "-")
	return (byteAt(s, 0) == '0' && isDigit(byteAt(s, 1))) ||
		hasPrefixFold(s, "0x") || hasPrefixFold(s, "inf") || hasPrefixFold(s, "nan")
}

func (d *jsonDecoder) number(s string) {
	n, length := scanNumber(s, d.m.step)
	if length == 0 || (d.decodeInvalid == switchOff && isInvalidJSONNumber(s)) {
		d.kind = "invalid number"
		return
	}
	d.kind, d.value, d.at = jsonNumber, number(n), d.at+length
}

func (d *jsonDecoder) quoted() {
	out := buffer{m: d.m}
	for d.at++; ; {
		rest := d.text[d.at:]
		plain := rest[:span(rest, jsonPlain, d.m.step)]
		d.at += len(plain)
		problem := "unexpected end of string"
		switch byteAt(d.text, d.at) {
		case '"':
			if out.length > 0 {
				out.add(plain)
				plain = out.String()
			}
			d.kind, d.value, d.at = jsonString, d.m.substring(plain), d.at+1
			return
		case '\\':
			out.add(plain)
			problem = d.escape(&out)
		}
		if problem != "" {
			d.kind, d.start = problem, d.at
			return
		}
	}
}

// escape decodes an escape sequence, or describes what is wrong with it.
func (d *jsonDecoder) escape(out *buffer) (problem string) {
	letter := byteAt(d.text, d.at+1)
	if i := strings.IndexByte(jsonEscapes, letter); i >= 0 {
		out.addByte(jsonEscaped[i])
		d.at += 2
		return ""
	}
	if letter != 'u' {
		return "invalid escape code"
	}
	r, length := codeUnit(d.text[d.at:]), 6
	if utf16.IsSurrogate(r) {
		r, length = utf16.DecodeRune(r, codeUnit(d.text[d.at+6:])), 12
		if r == utf8.RuneError {
			r = -1
		}
	}
	if r < 0 {
		return "invalid unicode escape code"
	}
	d.m.step(length)
	out.add(string(r))
	d.at += length
	return ""
}

// codeUnit decodes the \uXXXX at the beginning of s, or returns -1.
func codeUnit(s string) rune {
	if len(s) < 6 || s[:2] != `\u` {
		return -1
	}
	n, err := strconv.ParseUint(s[2:6], 16, 16)
	if err != nil {
		return -1
	}
	return rune(n)
}
