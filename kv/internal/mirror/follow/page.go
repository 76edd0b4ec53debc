// Package follow is the protocol by which a mirror follows the keys with a prefix in one partition. The mirror sends a read with
// the cursor of the last [Page], and the leader answers at once with the next page. docs/internals/mirrors.md explains the design.
package follow

import (
	"math"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/raft/field"
	"github.com/understudy-kv/understudy/ring"
)

// MaxValueBytes is the length of the longest string that a page carries.
const MaxValueBytes = 1 << 20

// A Page holds some of the keys that a mirror lacks. A complete page is read from a state in which no round has locked a key with
// the prefix in order to write it. All stamps in it are at most the stamp of that state.
type Page struct {
	// Reset says that the page begins a load, because the read had no cursor or the replica cannot continue from it. Earlier
	// pages then no longer count, and a key is absent unless this page or a later page has it.
	Reset bool
	// Items has each key at most once. It replaces what earlier pages have said about these keys.
	Items []Item
	// Complete says that the pages so far add up to exactly the state from which this page was read. They may still have a
	// key whose deadline has passed, until an entry removes that key.
	Complete bool
	// Quiet says that the page is complete, and that the leader will send a notice when there is more to read.
	Quiet bool
	// Cursor asks for the next page. Only stores interpret it, and it is valid at every replica of the partition.
	Cursor []byte
	// Layout is the layout of the state. Its Count is never zero.
	Layout ring.Layout
	// Time is the later of the replica's wall clock and the log's clock, in milliseconds of Unix time.
	Time int64
	// Pause is how long the mirror should wait before its next read, unless a session needs that read.
	Pause time.Duration
}

// An Item is the state of one key.
type Item struct {
	Key     []byte
	Content Content
	// Value is empty unless Content is [String].
	Value []byte
	// Version is the stamp from which the key has been in this state. It may be too high, but is never zero.
	Version uint64
	// Deadline is when the key expires, in milliseconds of Unix time, or zero.
	Deadline int64
	// UnchangedUntil is a stamp up to which the key stayed as it was at the read's cursor. It may be too low, or zero. A round
	// counts as changing a key when it locks that key, because other partitions may show the round's writes from then on.
	UnchangedUntil uint64
}

// A Content says what a key holds.
type Content uint8

const (
	// Absent is a key that was removed, has expired by the log's clock, or has moved to another partition.
	Absent Content = iota
	// String is a string of at most [MaxValueBytes].
	String
	// LongString is a longer string.
	LongString
	// Collection is a value of any other type.
	Collection
)

// AppendTo appends the encoding of p to b.
func (p *Page) AppendTo(b []byte) []byte {
	b = field.AppendBool(b, 1, p.Reset)
	b = field.AppendBool(b, 2, p.Complete)
	b = field.AppendBool(b, 3, p.Quiet)
	b = field.AppendBytes(b, 4, p.Cursor)
	b = field.AppendBytes(b, 5, p.Layout.AppendTo(nil))
	b = field.AppendNumber(b, 6, uint64(p.Time))
	bytes := 0
	for i := range p.Items {
		bytes += p.Items[i].bytes()
	}
	b = slices.Grow(b, bytes)
	b = field.AppendNumber(b, 8, uint64(p.Pause.Microseconds()))
	var item []byte
	for i := range p.Items {
		item = p.Items[i].appendTo(item[:0])
		b = field.AppendElement(b, 7, item)
	}
	return b
}

// bytes returns at least the length of the item's encoding.
func (it *Item) bytes() int { return 48 + len(it.Key) + len(it.Value) }

func (it *Item) appendTo(b []byte) []byte {
	b = field.AppendBytes(b, 1, it.Key)
	b = field.AppendNumber(b, 2, uint64(it.Content))
	b = field.AppendBytes(b, 3, it.Value)
	b = field.AppendFixed64(b, 4, it.Version)
	b = field.AppendNumber(b, 5, uint64(it.Deadline))
	return field.AppendFixed64(b, 6, it.UnchangedUntil)
}

// minItemBytes is the length of an item that has only a version.
const minItemBytes = 11

// DecodePage is the inverse of [Page.AppendTo]. The result aliases b.
func DecodePage(b []byte) (Page, error) {
	items := 0
	for r := field.NewReader(b); r.Next(); {
		if r.Number == 7 {
			items++
		}
	}
	p, r := Page{Items: slices.Grow([]Item(nil), min(items, len(b)/minItemBytes))}, field.NewReader(b)
	for r.Next() {
		switch r.Number {
		case 1:
			p.Reset = r.Bool()
		case 2:
			p.Complete = r.Bool()
		case 3:
			p.Quiet = r.Bool()
		case 4:
			p.Cursor = r.Bytes()
		case 5:
			p.Layout = ring.ReadLayout(&r)
		case 6:
			p.Time = readTime(&r)
		case 7:
			p.Items = append(p.Items, readItem(&r))
		case 8:
			p.Pause = time.Duration(r.Int(int(MaxPause/time.Microsecond))) * time.Microsecond
		}
	}
	r.Check(p.Layout.Count > 0)
	return p, r.Err("page of a mirror")
}

func readItem(outer *field.Reader) (it Item) {
	r := field.NewReader(outer.Bytes())
	for r.Next() {
		switch r.Number {
		case 1:
			it.Key = r.Bytes()
		case 2:
			it.Content = Content(r.Int(int(Collection)))
		case 3:
			it.Value = r.Bytes()
		case 4:
			it.Version = r.Fixed64()
		case 5:
			it.Deadline = readTime(&r)
		case 6:
			it.UnchangedUntil = r.Fixed64()
		}
	}
	outer.Check(!r.Failed() && it.Version != 0)
	return it
}

func readTime(r *field.Reader) int64 {
	milliseconds := r.Uint()
	r.Check(milliseconds <= math.MaxInt64)
	return int64(milliseconds)
}
