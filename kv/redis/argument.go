package redis

import (
	"bytes"
	"fmt"
	"math"
	"slices"
)

// ParseInt parses a 64-bit decimal integer as Redis does. It accepts only the canonical form, without a plus sign,
// spaces or leading zeros.
func ParseInt[T string | []byte](b T) (n int64, ok bool) {
	digits, negative := b, false
	if len(b) > 0 && b[0] == '-' {
		digits, negative = b[1:], true
	}
	if len(digits) == 0 || len(digits) > len("9223372036854775808") ||
		(digits[0] == '0' && len(b) > 1) {
		return 0, false
	}
	var u uint64
	for i := range len(digits) {
		c := digits[i]
		if c < '0' || c > '9' {
			return 0, false
		}
		u = u*10 + uint64(c-'0')
	}
	switch {
	case negative && u <= -math.MinInt64:
		return int64(-u), true
	case !negative && u <= math.MaxInt64:
		return int64(u), true
	}
	return 0, false
}

// integer parses an integer argument, or fails the command.
func (c *call) integer(arg []byte) int64 {
	n, ok := ParseInt(arg)
	c.require(ok, NotAnInteger)
	return n
}

// EqualFold reports whether an argument equals a lowercase word, ignoring case.
func EqualFold(arg []byte, word string) bool {
	if len(arg) != len(word) {
		return false
	}
	for i, b := range arg {
		if lower(b) != word[i] {
			return false
		}
	}
	return true
}

func lower(b byte) byte {
	if 'A' <= b && b <= 'Z' {
		return b + 'a' - 'A'
	}
	return b
}

// atLeast parses a count. It fails with the same error for a malformed number and for one below least.
func (c *call) atLeast(arg []byte, least int64, problem string) int {
	n, ok := ParseInt(arg)
	c.require(ok && n >= least, problem)
	return int(min(n, math.MaxInt))
}

// between parses an integer within bounds. Its error names the bounds.
func (c *call) between(arg []byte, least, most int64) int64 {
	n := c.integer(arg)
	if n < least || n > most {
		c.failWith(notBetween, fmt.Sprintf("%d and %d", least, most))
	}
	return n
}

// oneOf returns the lowercase word that matches an argument, or fails with problem.
func (c *call) oneOf(arg []byte, problem string, words ...string) string {
	i := slices.IndexFunc(words, func(word string) bool { return EqualFold(arg, word) })
	c.require(i >= 0, problem)
	return words[i]
}

// either reads one of two words, and reports whether it is the second.
func (c *call) either(arg []byte, first, second string) bool {
	return c.oneOf(arg, SyntaxError, first, second) == second
}

// requireArity fails with the arity error unless ok. It is for rules that [Command.Arity] cannot express.
func (c *call) requireArity(ok bool) {
	if !ok {
		c.failWith(wrongArity, c.command.Name)
	}
}

// cString returns the part of an argument before its first zero byte, as a C function would see it.
func cString(arg []byte) string {
	text, _, _ := bytes.Cut(arg, []byte{0})
	return string(text)
}

// span converts start and stop to a range [from, to) of n elements. As in LRANGE, both are inclusive, and negative
// values count from the end. An empty range is [0, 0).
func span(start, stop int64, n int) (from, to int) {
	start, stop = max(position(start, n), 0), min(position(stop, n), int64(n)-1)
	if start > stop {
		return 0, 0
	}
	return int(start), int(stop) + 1
}

// position resolves an index that counts from the end if it is negative. The result may be out of bounds.
func position[N int | int64](index int64, n N) int64 {
	if index < 0 {
		return index + int64(n)
	}
	return index
}

// options are the arguments that are still to be read.
type options [][]byte

// take consumes the next argument if it is the given word and at least the given number of values follow it.
func (o *options) take(word string, values int) bool {
	if len(*o) <= values || !EqualFold((*o)[0], word) {
		return false
	}
	o.next()
	return true
}

func (o *options) next() []byte {
	arg := (*o)[0]
	*o = (*o)[1:]
	return arg
}
