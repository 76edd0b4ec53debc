package lua

import (
	"bytes"
	"fmt"
	"strconv"

	"github.com/understudy-kv/understudy/kv/internal/data/longstring"
	"github.com/understudy-kv/understudy/kv/reply"
)

// readReply converts the reply of a command, which the host has encoded correctly, and returns the bytes after it.
func (m *Machine) readReply(encoded []byte) (value, []byte) {
	m.step(4)
	end := bytes.IndexByte(encoded, '\n')
	kind, text, rest := encoded[0], encoded[1:end-1], encoded[end+1:]
	switch kind {
	case '+':
		return m.wrap(okField, m.copyString(text)), rest
	case '-':
		return m.wrap(errField, m.copyString(text)), rest
	case '_':
		return value{}, rest
	case '#':
		return boolean(text[0] == 't'), rest
	case ',':
		n, _ := parseNumber(string(text), m.step)
		return m.wrap(doubleField, number(n)), rest
	case '(':
		return m.wrap(bigNumberField, m.copyString(text)), rest
	}
	n, err := parseReplyInteger(text)
	switch {
	case err != nil:
	case kind == ':':
		return number(float64(n)), rest
	case n < 0:
		return boolean(false), rest
	case kind == '$':
		return m.hostString(rest[:n]), rest[n+2:]
	case kind == longstring.Mark:
		return m.referredString(int(n)), rest
	case kind == '=':
		t := m.newTable(0, 2)
		m.set(t, stringField, m.copyString(rest[len("txt:"):n]))
		m.set(t, formatField, m.copyString(rest[:len("txt")]))
		return m.wrap(verbatimField, value{p: t}), rest[n+2:]
	case kind == '*':
		t := m.newTable(int(n), 0)
		for i := range t.array {
			t.array[i], rest = m.readReply(rest)
		}
		return value{p: t}, rest
	case kind == '%':
		t := m.newTable(0, int(n))
		for range n {
			var key, v value
			key, rest = m.readReply(rest)
			v, rest = m.readReply(rest)
			m.set(t, key, v)
		}
		return m.wrap(mapField, value{p: t}), rest
	case kind == '~':
		t := m.newTable(0, int(n))
		for range n {
			var key value
			key, rest = m.readReply(rest)
			m.set(t, key, boolean(true))
		}
		return m.wrap(setField, value{p: t}), rest
	}
	panic(fmt.Sprintf("lua: the host sent a reply that begins with %q", encoded[:end]))
}

// parseReplyInteger converts an integer or a length.
func parseReplyInteger(text []byte) (n int64, err error) {
	const safeDigits = 18
	for i, c := range text {
		if !isDigit(c) || i == safeDigits {
			return strconv.ParseInt(string(text), 10, 64)
		}
		n = 10*n + int64(c-'0')
	}
	return n, nil
}

// maxReplyDepth leaves a level for the array of EXEC within what readers of replies accept.
const maxReplyDepth = reply.MaxDepth - 2

// headerBytes is charged for each element of a reply, in addition to its text.
const headerBytes = 24

// writeReply converts the result of a script. It calls no metamethods.
func (m *Machine) writeReply(out *reply.Writer, v value, depth int) {
	m.step(2)
	m.allocate(headerBytes)
	switch p := v.p.(type) {
	case *string:
		if v.isFromHost() {
			m.writeReference(out, *p)
			return
		}
		m.allocate(len(*p))
		out.Header('$', int64(len(*p)))
		out.Buf = append(m.appendString(out.Buf, *p), "\r\n"...)
	case numeric:
		out.Integer(toInt64(v.n))
	case bool:
		switch {
		case m.resp3 && out.RESP3 && p:
			out.Buf = append(out.Buf, "#t\r\n"...)
		case m.resp3 && out.RESP3:
			out.Buf = append(out.Buf, "#f\r\n"...)
		case m.resp3 || p:
			out.Boolean(p)
		default:
			out.Null()
		}
	case *table:
		if depth > maxReplyDepth {
			out.Error("ERR reached lua stack limit")
		} else if len(p.entries) == 0 || !m.writeTyped(out, p, depth) {
			m.writeArray(out, p, depth)
		}
	default:
		out.Null()
	}
}

// writeArray writes the items up to the first nil.
func (m *Machine) writeArray(out *reply.Writer, t *table, depth int) {
	count := 0
	for !m.item(t, count+1).isNil() {
		m.step(1)
		count++
	}
	out.Array(count)
	for i := range count {
		m.writeReply(out, m.item(t, i+1), depth+1)
	}
}

// writeTyped writes a table that names its type with a field, such as {ok="OK"}. It reports false for other tables.
func (m *Machine) writeTyped(out *reply.Writer, t *table, depth int) bool {
	if text, ok := m.field(t, "err").asString(); ok {
		out.Error(m.replyLine(text))
	} else if text, ok := m.field(t, "ok").asString(); ok {
		out.Status(m.replyLine(text))
	} else if v := m.field(t, "double"); v.isNumber() {
		var digits [32]byte
		writeNumeral(out, ',', string(m.appendNumber(digits[:0], v.n, 17)))
	} else if text, ok := m.field(t, "big_number").asString(); ok {
		writeNumeral(out, '(', m.replyLine(text))
	} else if m.writeVerbatim(out, m.field(t, "verbatim_string")) {
		return true
	} else if entries, ok := m.field(t, "map").p.(*table); ok {
		count, _ := m.shape(entries)
		out.Map(count)
		for key, v := range m.all(entries) {
			m.writeReply(out, key, depth+1)
			m.writeReply(out, v, depth+1)
		}
	} else if members, ok := m.field(t, "set").p.(*table); ok {
		count, _ := m.shape(members)
		out.Set(count)
		for key := range m.all(members) {
			m.writeReply(out, key, depth+1)
		}
	} else {
		return false
	}
	return true
}

func (m *Machine) replyLine(text string) string {
	text = clipped(text)
	m.allocate(len(text))
	return oneLine(text)
}

// writeNumeral writes a type of RESP3 that is a bulk string in RESP2.
func writeNumeral(out *reply.Writer, kind byte, text string) {
	if out.RESP3 {
		out.Buf = append(append(append(out.Buf, kind), text...), "\r\n"...)
	} else {
		out.Text(text)
	}
}

func (m *Machine) writeVerbatim(out *reply.Writer, v value) bool {
	t, ok := v.p.(*table)
	if !ok {
		return false
	}
	format, hasFormat := m.field(t, "format").asString()
	text, hasText := m.field(t, "string").asString()
	if !hasFormat || !hasText {
		return false
	}
	m.allocate(len(text))
	out.Verbatim(text)
	if out.RESP3 {
		copy(out.Buf[len(out.Buf)-len(text)-len("txt:\r\n"):], (clipped(format) + "   ")[:len("txt")])
	}
	return true
}
