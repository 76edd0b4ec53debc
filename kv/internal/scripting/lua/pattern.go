package lua

// A matcher matches a Lua pattern by backtracking. Like Lua, it reports a malformed pattern only when matching reaches
// the malformed part.
type matcher struct {
	m                *Machine
	subject, pattern string
	count            int
	captures         [32]struct{ start, end int32 }
}

// Special end positions, for captures that hold no text.
const (
	unfinished   = -1
	positionOnly = -2
)

const noMatch = -1

func (m *Machine) newMatcher(subject, pattern string) matcher {
	m.step(4 + len(pattern)/bytesPerStep)
	return matcher{m: m, subject: subject, pattern: beforeZero(pattern)}
}

// matchAt returns the end of the match that begins at a position, or noMatch.
func (p *matcher) matchAt(at int) int {
	p.count = 0
	return p.match(at, 0, 0)
}

// match matches the subject from the offset at against the pattern from the offset item.
func (p *matcher) match(at, item, depth int) int {
	p.m.recurse(depth)
	for at != noMatch {
		p.m.step(2)
		switch c, next := byteAt(p.pattern, item), byteAt(p.pattern, item+1); {
		case c == 0:
			return at
		case c == '(' && next == ')':
			return p.openCapture(at, item+2, depth, positionOnly)
		case c == '(':
			return p.openCapture(at, item+1, depth, unfinished)
		case c == ')':
			return p.closeCapture(at, item+1, depth)
		case c == '$' && next == 0:
			if at == len(p.subject) {
				return at
			}
			return noMatch
		case c == '%' && next == 'b':
			at, item = p.balanced(at, item+2), item+4
		case c == '%' && next == 'f':
			at, item = p.frontier(at, item+2)
		case c == '%' && isDigit(next):
			at, item = p.backReference(at, int(next)-'1'), item+2
		default:
			end := p.classEnd(item)
			switch byteAt(p.pattern, end) {
			case '*':
				return p.longest(at, item, end, depth, 0)
			case '+':
				return p.longest(at, item, end, depth, 1)
			case '-':
				return p.shortest(at, item, end, depth)
			case '?':
				if p.accepts(at, item, end) {
					if result := p.match(at+1, end+1, depth+1); result != noMatch {
						return result
					}
				}
				item = end + 1
			default:
				if !p.accepts(at, item, end) {
					return noMatch
				}
				at, item = at+1, end
			}
		}
	}
	return noMatch
}

func (p *matcher) longest(at, item, end, depth, least int) int {
	last := at
	for p.accepts(last, item, end) {
		last++
	}
	for ; last >= at+least; last-- {
		if result := p.match(last, end+1, depth+1); result != noMatch {
			return result
		}
	}
	return noMatch
}

func (p *matcher) shortest(at, item, end, depth int) int {
	for ; ; at++ {
		if result := p.match(at, end+1, depth+1); result != noMatch || !p.accepts(at, item, end) {
			return result
		}
	}
}

func (p *matcher) openCapture(at, item, depth int, kind int32) int {
	if p.count == len(p.captures) {
		p.m.fail("too many captures")
	}
	p.captures[p.count].start, p.captures[p.count].end = int32(at), kind
	p.count++
	result := p.match(at, item, depth+1)
	if result == noMatch {
		p.count--
	}
	return result
}

func (p *matcher) closeCapture(at, item, depth int) int {
	i := p.count - 1
	for i >= 0 && p.captures[i].end != unfinished {
		i--
	}
	if i < 0 {
		p.m.fail("invalid pattern capture")
	}
	p.captures[i].end = int32(at)
	result := p.match(at, item, depth+1)
	if result == noMatch {
		p.captures[i].end = unfinished
	}
	return result
}

func (p *matcher) backReference(at, i int) int {
	if i < 0 || i >= p.count || p.captures[i].end == unfinished {
		p.m.fail("invalid capture index")
	}
	if p.captures[i].end == positionOnly {
		return noMatch
	}
	text := p.subject[p.captures[i].start:p.captures[i].end]
	p.m.scanned(len(text))
	if len(text) > len(p.subject)-at || p.subject[at:at+len(text)] != text {
		return noMatch
	}
	return at + len(text)
}

// balanced matches %bxy, whose x is at item.
func (p *matcher) balanced(at, item int) int {
	if item+1 >= len(p.pattern) {
		p.m.fail("unbalanced pattern")
	}
	opening, closing := p.pattern[item], p.pattern[item+1]
	if byteAt(p.subject, at) != opening {
		return noMatch
	}
	for open := 1; at+1 < len(p.subject); at++ {
		p.m.step(1)
		switch p.subject[at+1] {
		case closing:
			if open--; open == 0 {
				return at + 2
			}
		case opening:
			open++
		}
	}
	return noMatch
}

// frontier matches %f[set], whose set is at item. It also returns the next item.
func (p *matcher) frontier(at, item int) (int, int) {
	if byteAt(p.pattern, item) != '[' {
		p.m.fail("missing '[' after '%%f' in pattern")
	}
	end := p.classEnd(item)
	var previous byte
	if at > 0 {
		previous = p.subject[at-1]
	}
	if set := p.pattern[item+1 : end-1]; p.inSet(previous, set) || !p.inSet(byteAt(p.subject, at), set) {
		return noMatch, end
	}
	return at, end
}

// classEnd returns the end of the character class that begins at item.
func (p *matcher) classEnd(item int) int {
	switch p.pattern[item] {
	case '%':
		if item+1 == len(p.pattern) {
			p.m.fail("malformed pattern (ends with '%%')")
		}
		return item + 2
	case '[':
		if item++; byteAt(p.pattern, item) == '^' {
			item++
		}
		for item < len(p.pattern) { // the first member may be ]
			p.m.step(1)
			if p.pattern[item] == '%' {
				item++
			}
			if item++; byteAt(p.pattern, item) == ']' {
				return item + 1
			}
		}
		p.m.fail("malformed pattern (missing ']')")
	}
	return item + 1
}

// accepts reports whether the subject has a byte at a position, and the class from item to end contains it.
func (p *matcher) accepts(at, item, end int) bool {
	p.m.step(1)
	if at >= len(p.subject) {
		return false
	}
	c := p.subject[at]
	switch p.pattern[item] {
	case '.':
		return true
	case '%':
		return inClass(c, p.pattern[item+1])
	case '[':
		return p.inSet(c, p.pattern[item+1:end-1])
	default:
		return c == p.pattern[item]
	}
}

// inSet reports whether c is in a set, which is given without its brackets.
func (p *matcher) inSet(c byte, set string) bool {
	positive := set[0] != '^'
	if !positive {
		set = set[1:]
	}
	for set != "" {
		p.m.step(1)
		found, length := set[0] == c, 1
		switch {
		case set[0] == '%' && len(set) == 1: // a range ended with the first % of a pair, and this escapes the ]
			found = c == ']'
		case set[0] == '%':
			found, length = inClass(c, set[1]), 2
		case len(set) > 2 && set[1] == '-':
			found, length = set[0] <= c && c <= set[2], 3
		}
		if found {
			return positive
		}
		set = set[length:]
	}
	return !positive
}

// inClass reports whether c is in a class such as %d. The class is given as the character after the %.
func inClass(c, class byte) bool {
	var in bool
	switch class | 0x20 {
	case 'a':
		in = isLetter(c)
	case 'c':
		in = c < ' ' || c == 127
	case 'd':
		in = isDigit(c)
	case 'l':
		in = isLower(c)
	case 'p':
		in = ' ' < c && c < 127 && !isLetter(c) && !isDigit(c)
	case 's':
		in = isSpace(c)
	case 'u':
		in = isUpper(c)
	case 'w':
		in = isLetter(c) || isDigit(c)
	case 'x':
		in = isHex(c)
	case 'z':
		in = c == 0
	default:
		return c == class
	}
	return in == isLower(class)
}

// capture returns a capture of the match from start to end. Without captures, the whole match is the first.
func (p *matcher) capture(i, start, end int) value {
	switch {
	case i == 0 && p.count == 0:
		return p.m.substring(p.subject[start:end])
	case i >= p.count:
		p.m.fail("invalid capture index")
	case p.captures[i].end == unfinished:
		p.m.fail("unfinished capture")
	case p.captures[i].end == positionOnly:
		return integer(int(p.captures[i].start) + 1)
	}
	return p.m.substring(p.subject[p.captures[i].start:p.captures[i].end])
}

func (p *matcher) pushCaptures(start, end int) {
	for i := range max(p.count, 1) {
		p.m.push(p.capture(i, start, end))
	}
}
