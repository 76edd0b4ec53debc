package redis

// Match reports whether key matches a Redis glob pattern. * matches any bytes, ? one byte, [a-z] one byte in a set,
// [^a-z] one byte outside it, and \x the byte x. An unclosed set ends with the pattern.
//
// A mismatch backtracks only to the last star, because an earlier star cannot help. The work is therefore at most the
// product of the two lengths.
func Match(pattern []byte, key string) bool {
	p, k := 0, 0
	star, resume := -1, 0 // the pattern position after the last star, and the key position of the next attempt
	for k < len(key) {
		if p < len(pattern) && pattern[p] == '*' {
			star, resume = p+1, k
			p = star
			continue
		}
		if p < len(pattern) {
			if ok, next := matchOne(pattern, p, key[k]); ok {
				p, k = next, k+1
				continue
			}
		}
		if star < 0 {
			return false
		}
		resume++
		p, k = star, resume
	}
	for p < len(pattern) && pattern[p] == '*' {
		p++
	}
	return p == len(pattern)
}

// matchOne matches c against the pattern element at p, which is not a star. It also returns the position of the next
// element.
func matchOne(pattern []byte, p int, c byte) (ok bool, next int) {
	switch {
	case pattern[p] == '?':
		return true, p + 1
	case pattern[p] == '[':
		return matchSet(pattern, p+1, c)
	case pattern[p] == '\\' && p+1 < len(pattern):
		return pattern[p+1] == c, p + 2
	}
	return pattern[p] == c, p + 1
}

// matchSet matches c with the set whose first byte after the bracket is at p.
func matchSet(pattern []byte, p int, c byte) (ok bool, next int) {
	not := p < len(pattern) && pattern[p] == '^'
	if not {
		p++
	}
	found := false
	for p < len(pattern) && pattern[p] != ']' {
		low, high := pattern[p], pattern[p]
		switch {
		case pattern[p] == '\\' && p+1 < len(pattern):
			p++
			low, high = pattern[p], pattern[p]
		case p+2 < len(pattern) && pattern[p+1] == '-':
			high = pattern[p+2]
			p += 2
		}
		found = found || (min(low, high) <= c && c <= max(low, high))
		p++
	}
	if p < len(pattern) {
		p++ // the closing bracket
	}
	return found != not, p
}

// Covers reports whether pattern matches every key that narrower matches. It compares them element by element, as [Match]
// does with the bytes of a key, so it may report false for unusual pairs such as "?*" and "*?".
func Covers(pattern, narrower []byte) bool {
	p, n := 0, 0
	star, resume := -1, 0
	for n < len(narrower) {
		if p < len(pattern) && pattern[p] == '*' {
			star, resume = p+1, n
			p = star
			continue
		}
		if p < len(pattern) {
			outer, inner := elementAt(pattern, p), elementAt(narrower, n)
			if coversElement(outer, inner) {
				p, n = p+len(outer), n+len(inner)
				continue
			}
		}
		if star < 0 {
			return false
		}
		resume += len(elementAt(narrower, resume))
		p, n = star, resume
	}
	return Match(pattern[p:], "")
}

// elementAt returns the pattern element that begins at p.
func elementAt(pattern []byte, p int) []byte {
	_, next := matchOne(pattern, p, 0)
	return pattern[p:next]
}

// coversElement is [Covers] for single elements, of which outer is not a star.
func coversElement(outer, inner []byte) bool {
	switch inner[0] {
	case '*':
		return false
	case '?', '[':
		return outer[0] == '?' || string(outer) == string(inner)
	}
	ok, _ := matchOne(outer, 0, inner[len(inner)-1])
	return ok
}

// MatchPrefix returns the bytes that all keys matching pattern begin with.
func MatchPrefix(pattern []byte) string {
	for i, c := range pattern {
		if c == '*' || c == '?' || c == '[' || c == '\\' {
			return string(pattern[:i])
		}
	}
	return string(pattern)
}
