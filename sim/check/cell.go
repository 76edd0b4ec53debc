package check

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A keyType is what a key holds, by the name that Redis has for it.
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
	value    string    // of a string
	elements []element // of a collection; never changed in place
	version  uint64    // the stamp of the last write; zero if there is none, or no answer that told it
	expiry   span      // within which it expires; zero if it does not
	absentAt uint64    // the first stamp at which it was watched since it is absent, or zero

	stream  streamState
	pending []element // of a stream's group: consumers and sequence numbers; never changed in place
}

// An element of a hash or a sorted set has a number: its value, or its score.
type element struct {
	name   string
	number int
	expiry span // of a hash field; zero if it does not expire
}

// A span is a stretch of simulated time.
type span struct{ from, to time.Duration }

// never is later than the end of any run, and leaves room to add to it.
const never time.Duration = math.MaxInt64 / 4

// after returns s, later by so many milliseconds.
func (s span) after(ms int64) span {
	d := time.Duration(ms) * time.Millisecond
	return span{s.from + d, s.to + d}
}

func (s span) overlaps(other span) bool { return s.from <= other.to && other.from <= s.to }

func (c cell) present() bool { return c.kind != absentKey }

func (c cell) expires() bool { return c.expiry != span{} }

// fits reports whether commands of a type work on c.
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

// cells are the states of the keys of a domain, in the order of call.keys. Those behind the end are
// absent. A cells is never changed in place.
type cells []cell

func (s cells) at(i int) cell {
	if i < len(s) {
		return s[i]
	}
	return cell{}
}

// with returns s with another cell at i.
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

// states are all the different cells that an order of calls may have left. No answer may have told yet
// whether a key has expired, or which member a random pop took.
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

// String prints each of the states.
func (all states) String() string {
	texts := make([]string, len(all))
	for i, s := range all {
		texts[i] = s.String()
	}
	return strings.Join(texts, "; or ")
}
