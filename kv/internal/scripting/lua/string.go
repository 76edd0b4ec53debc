package lua

import "strings"

func stringLibrary() []member {
	return []member{
		{"byte", stringByte},
		{"char", stringChar},
		{"find", func(c call) { search(c, true) }},
		{"format", stringFormat},
		{"gfind", stringMatchAll},
		{"gmatch", stringMatchAll},
		{"gsub", stringReplace},
		{"len", func(c call) { c.push(integer(len(c.stringArg(1)))) }},
		{"lower", func(c call) { changeCase(c, isUpper) }},
		{"match", func(c call) { search(c, false) }},
		{"rep", stringRepeat},
		{"reverse", stringReverse},
		{"sub", stringSub},
		{"upper", func(c call) { changeCase(c, isLower) }},
	}
}

// offset resolves a position that may count from the end of s. The result is from 0 to len(s)+1.
func offset(position int64, s string) int {
	if position < 0 {
		position += int64(len(s)) + 1
	}
	return int(min(max(position, 0), int64(len(s))+1))
}

// between returns the bytes of s from one offset to another, both included.
func between(s string, first, last int) string {
	if first, last = max(first, 1), min(last, len(s)); first > last {
		return ""
	}
	return s[first-1 : last]
}

func stringSub(c call) {
	s := c.stringArg(1)
	c.push(c.substringOf(c.arg(1), between(s, offset(c.longArg(2), s), offset(optional(c, 3, call.longArg, -1), s))))
}

func stringByte(c call) {
	s := c.stringArg(1)
	first := offset(optional(c, 2, call.longArg, 1), s)
	s = between(s, first, offset(optional(c, 3, call.longArg, int64(first)), s))
	if len(s) > maxLibResults {
		c.fail("stack overflow (string slice too long)")
	}
	c.step(len(s))
	for i := range len(s) {
		c.push(integer(int(s[i])))
	}
}

func stringChar(c call) {
	out := buffer{m: c.Machine}
	for i := 1; i <= c.args; i++ {
		code := c.intArg(i)
		if code < 0 || code > 255 {
			c.failArg(i, "invalid value")
		}
		out.addByte(byte(code))
	}
	c.push(out.value())
}

func stringRepeat(c call) {
	s, count := c.stringArg(1), max(c.intArg(2), 0)
	c.allocateEach(count, len(s))
	var text strings.Builder
	length := count * len(s)
	text.Grow(length)
	for c.write(&text, s[:min(len(s), length)]); text.Len() < length; {
		c.write(&text, text.String()[:min(text.Len(), length-text.Len())])
	}
	c.push(c.builtString(text.String()))
}

// pushGenerated pushes a string of the given length whose byte i is at(i).
func (c call) pushGenerated(length int, at func(i int) byte) {
	out := buffer{m: c.Machine}
	out.grow(length)
	for i := range length {
		c.step(1)
		out.put(at(i))
	}
	c.push(out.value())
}

func stringReverse(c call) {
	s := c.stringArg(1)
	c.pushGenerated(len(s), func(i int) byte { return s[len(s)-1-i] })
}

func changeCase(c call, changes func(byte) bool) {
	s := c.stringArg(1)
	c.pushGenerated(len(s), func(i int) byte {
		if changes(s[i]) {
			return s[i] ^ 0x20
		}
		return s[i]
	})
}

// search implements string.find and string.match.
func search(c call, find bool) {
	s, pattern := c.stringArg(1), c.stringArg(2)
	start := min(max(offset(optional(c, 3, call.longArg, 1), s)-1, 0), len(s))
	if find && (c.arg(4).isTrue() || c.isPlain(pattern)) {
		if at := c.findPlain(s, pattern, start); at >= 0 {
			c.push(integer(at + 1))
			c.push(integer(at + len(pattern)))
			return
		}
		c.push(value{})
		return
	}
	pattern, anchored := strings.CutPrefix(pattern, "^")
	p := c.newMatcher(s, pattern)
	for at := start; at <= len(s) && (at == start || !anchored); at++ {
		end := p.matchAt(at)
		if end < 0 {
			continue
		}
		if find {
			c.push(integer(at + 1))
			c.push(integer(end))
		}
		if !find || p.count > 0 {
			p.pushCaptures(at, end)
		}
		return
	}
	c.push(value{})
}

// ordinaryBytes have no special meaning in a pattern.
var ordinaryBytes = classOf(func(c byte) bool { return c != 0 && strings.IndexByte("^$*+?.([%-", c) < 0 })

func (m *Machine) isPlain(pattern string) bool {
	return byteAt(pattern, span(pattern, ordinaryBytes, m.step)) == 0
}

// findPlain is strings.Index with a charge for every comparison.
func (m *Machine) findPlain(s, text string, at int) int {
	if text == "" {
		return at
	}
	for last := len(s) - len(text); at <= last; at++ {
		skipped := strings.IndexByte(s[at:last+1], text[0])
		if skipped < 0 {
			m.scanned(last - at)
			break
		}
		m.step(2 + (skipped+len(text))/bytesPerStep)
		if at += skipped; s[at:at+len(text)] == text {
			return at
		}
	}
	return -1
}

func stringMatchAll(c call) {
	s, pattern, at := c.stringArg(1), c.stringArg(2), 0
	c.pushFunction(func(c call) {
		p := c.newMatcher(s, pattern)
		for start := at; start <= len(s); start++ {
			if end := p.matchAt(start); end >= 0 {
				at = max(end, start+1)
				p.pushCaptures(start, end)
				return
			}
		}
	}, c.arg(1), c.arg(2))
}

func stringReplace(c call) {
	s, pattern, replacement := c.stringArg(1), c.stringArg(2), c.arg(3)
	limit := optional(c, 4, call.intArg, len(s)+1)
	template, isTemplate := c.toString(replacement)
	if kind := replacement.typeName(); !isTemplate && kind != "function" && kind != "table" {
		c.failArg(3, "string/function/table expected")
	}
	pattern, anchored := strings.CutPrefix(pattern, "^")
	p, out := c.newMatcher(s, pattern), buffer{m: c.Machine}
	count, copied, held := 0, 0, c.held
	for at := 0; count < limit && at <= len(s) && (at == 0 || !anchored); {
		end := p.matchAt(at)
		if end >= 0 {
			out.add(s[copied:at])
			count, copied = count+1, end
			if isTemplate {
				p.expand(&out, template, at, end)
			} else {
				out.add(p.lookUp(replacement, at, end))
			}
			c.held = held + out.length // the captures no longer count as held memory
		}
		at = max(end, at+1)
	}
	if count == 0 {
		c.push(c.substringOf(c.arg(1), s))
	} else {
		out.add(s[copied:])
		c.push(out.value())
	}
	c.push(integer(count))
}

// expand appends a replacement string in which %1 stands for a capture.
func (p *matcher) expand(out *buffer, template string, start, end int) {
	for {
		literal, rest, found := strings.Cut(template, "%")
		out.add(literal)
		if !found {
			return
		}
		switch c := byteAt(rest, 0); {
		case c == '0':
			out.add(p.subject[start:end])
		case isDigit(c):
			text, _ := p.m.toString(p.capture(int(c-'1'), start, end))
			out.add(text)
		default:
			out.addByte(c)
		}
		template = rest[min(1, len(rest)):]
	}
}

// lookUp returns the replacement that a table or a function gives for a match.
func (p *matcher) lookUp(replacement value, start, end int) string {
	m := p.m
	var v value
	if _, ok := replacement.p.(*table); ok {
		v = m.index(replacement, p.capture(0, start, end))
	} else {
		at := m.top
		m.push(replacement)
		p.pushCaptures(start, end)
		m.call(at, 1)
		v, m.top = m.stack[at], at
	}
	if !v.isTrue() {
		return p.subject[start:end]
	}
	text, ok := m.toString(v)
	if !ok {
		m.fail("invalid replacement value (a %s)", v.typeName())
	}
	return text
}
