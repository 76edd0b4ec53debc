package check

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A keyType is the type of a key, with the name that Redis uses for it.
type keyType string

const (
	absentKey    keyType = ""
	stringKey    keyType = "string"
	hashKey      keyType = "hash"
	setKey       keyType = "set"
	listKey      keyType = "list"
	sortedSetKey keyType = "zset"
)

// A cell is the state of one key in the model.
type cell struct {
	kind     keyType
	value    string    // the value, if the key is a string
	elements []element // the elements, if the key is a collection; never modified in place
	version  uint64    // the stamp of the last write; zero if there was none, or if no reply has revealed it
	expiry   span      // the interval in which the key expires; zero if it has no TTL
	absentAt uint64    // the stamp of the first WATCH since the key became absent, or zero

	stream  streamState
	pending []element // pending entries of a stream's group, as consumer and sequence number; never modified in place
}

// An element is one item of a collection. Its number is the value of a hash field, or the score in a sorted set.
type element struct {
	name   string
	number int
	expiry span // the interval in which a hash field expires; zero if it has no TTL
}

// A span is an interval of simulated time.
type span struct{ from, to time.Duration }

// never is later than the end of any run, but small enough that adding to it does not overflow.
const never time.Duration = math.MaxInt64 / 4

// after returns s shifted by ms milliseconds.
func (s span) after(ms int64) span {
	d := time.Duration(ms) * time.Millisecond
	return span{s.from + d, s.to + d}
}

func (s span) overlaps(other span) bool { return s.from <= other.to && other.from <= s.to }

func (c cell) present() bool { return c.kind != absentKey }

func (c cell) expires() bool { return c.expiry != span{} }

// fits reports whether commands for the given type can run on c.
func (c cell) fits(kind keyType) bool { return !c.present() || c.kind == kind }

func (c cell) equal(o cell) bool {
	return c.kind == o.kind && c.version == o.version && c.expiry == o.expiry && c.absentAt == o.absentAt &&
		c.value == o.value && slices.Equal(c.elements, o.elements) && c.stream == o.stream && slices.Equal(c.pending, o.pending)
}

// String prints the value of c, or its first elements, and when it expires.
func (c cell) String() string {
	const shown = 8
	var text string
	switch c.kind {
	case absentKey:
		return "absent"
	case stringKey:
		text = strconv.Quote(c.value)
	default:
		first := c.elements[:min(len(c.elements), shown)]
		text = fmt.Sprintf("%s of %d %.24s", c.kind, len(c.elements), wordsOf(c.kind, first))
	}
	switch {
	case c.expiry.to >= never:
		text += " (expires)"
	case c.expires():
		text += fmt.Sprintf(" (expires between %.3f s and %.3f s)", c.expiry.from.Seconds(), c.expiry.to.Seconds())
	}
	return text
}

// cells holds the state of each key of a [Domain], in the order of call.keys. Keys beyond the end of the slice are
// absent. The slice is never modified in place.
type cells []cell

func (s cells) at(i int) cell {
	if i < len(s) {
		return s[i]
	}
	return cell{}
}

// with returns a copy of s in which cell i is c.
func (s cells) with(i int, c cell) cells {
	if c.equal(s.at(i)) {
		return s
	}
	after := make(cells, max(len(s), i+1))
	copy(after, s)
	after[i] = c
	return after
}

func (s cells) equal(other cells) bool {
	for i := range max(len(s), len(other)) {
		if !s.at(i).equal(other.at(i)) {
			return false
		}
	}
	return true
}

// String prints cells as their values.
func (s cells) String() string {
	if len(s) == 0 {
		return cell{}.String()
	}
	return join(s)
}

// states lists the distinct states in which one order of calls may leave the keys. There can be several, because the
// replies so far may not reveal whether a key has expired, or which member a random pop removed.
type states []cells

func (all states) has(s cells) bool { return slices.ContainsFunc(all, s.equal) }

func (all *states) add(s cells) {
	if !all.has(s) {
		*all = append(*all, s)
	}
}

func (all states) equal(other states) bool {
	return len(all) == len(other) && !slices.ContainsFunc(all, func(s cells) bool { return !other.has(s) })
}

// String prints all the states.
func (all states) String() string {
	texts := make([]string, len(all))
	for i, s := range all {
		texts[i] = s.String()
	}
	return strings.Join(texts, "; or ")
}
