package collection

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// A streamVersion pairs a stream with a list of its entries, and a list of the pending IDs of its one group.
type streamVersion struct {
	s       *Stream
	entries []modelEntry
	pending []StreamID
	lastID  StreamID
}

type modelEntry struct {
	id    StreamID
	field pair
}

func (v *streamVersion) successor(u *Undo) modeled {
	return &streamVersion{Edit(v.s, u), slices.Clone(v.entries), slices.Clone(v.pending), v.lastID}
}

func (v *streamVersion) freeze() { v.s.Freeze() }

func (v *streamVersion) runCommand(t *testing.T, r *rand.Rand, padding int) {
	switch choice := r.IntN(100); {
	case len(v.entries) == 0 || choice >= 30:
		for range 1 + r.IntN(4) {
			v.add(r, padding)
		}
	case choice < 5:
		i := max(len(v.entries)-1-r.IntN(200), 0)
		expect(t, "Delete", v.s.Delete(v.entries[i].id), true)
		v.entries = slices.Delete(v.entries, i, i+1)
	case choice < 10:
		v.trim(t, r)
	default:
		v.togglePending(t, v.entries[r.IntN(min(len(v.entries), 100))].id)
	}
}

func (v *streamVersion) add(r *rand.Rand, padding int) {
	v.lastID = []StreamID{{v.lastID.Time, v.lastID.Sequence + 1}, {v.lastID.Time + 1, 0}}[r.IntN(2)]
	field := pair{fmt.Sprint(r.IntN(5) / 4), strings.Repeat(fmt.Sprint(r.IntN(10)), 10+r.IntN(padding))}
	v.s.Add(v.lastID, [][]byte{[]byte(field.name), []byte(field.value)})
	v.entries = append(v.entries, modelEntry{v.lastID, field})
}

func (v *streamVersion) trim(t *testing.T, r *rand.Rand) {
	n := r.IntN(min(len(v.entries), 50))
	trim := StreamTrim{MaxLength: len(v.entries) - n, WholeBlocks: r.IntN(2) == 0}
	if r.IntN(2) == 0 {
		trim.MaxLength, trim.MinID = math.MaxInt, v.entries[n].id
	}
	removed := v.s.Trim(trim, nil)
	if removed > n || (removed < n && !trim.WholeBlocks) {
		t.Fatalf("%+v has removed %d entries instead of %d", trim, removed, n)
	}
	v.entries = v.entries[removed:]
}

func (v *streamVersion) togglePending(t *testing.T, id StreamID) {
	if v.s.GroupCount() == 0 {
		v.s.SetGroup(Group{Name: "g"})
	}
	g, _ := v.s.Group("g")
	i, found := slices.BinarySearchFunc(v.pending, id, StreamID.Compare)
	expect(t, "DeletePending", v.s.DeletePending(g, id), found)
	if found {
		v.pending = slices.Delete(v.pending, i, i+1)
		return
	}
	c, known := v.s.Consumer(g, "c")
	if !known {
		c = Consumer{Name: "c"}
		v.s.SetConsumer(g, &c)
	}
	v.s.SetPending(g, c, PendingEntry{ID: id})
	v.pending = slices.Insert(v.pending, i, id)
}

func (v *streamVersion) mustMatch(t *testing.T) {
	loaded := reload(t, v.s).(*Stream)
	expect(t, "Bytes after loading", loaded.Bytes(), v.s.Bytes())
	for _, s := range []*Stream{v.s, loaded} {
		s.tree.check(t)
		expect(t, "Length", s.Length(), len(v.entries))
		expect(t, "LastID", s.Header().LastID, v.lastID)
		var entries []modelEntry
		for e := range s.Entries(StreamID{}) {
			for name, value := range e.Fields() {
				entries = append(entries, modelEntry{e.ID, pair{name, value}})
			}
		}
		expect(t, "the entries are equal", slices.Equal(entries, v.entries), true)
		var pending []StreamID
		g, _ := s.Group("g")
		for p := range s.PendingEntries(g, StreamID{}) {
			pending = append(pending, p.ID)
		}
		expect(t, "the pending entries are equal", slices.Equal(pending, v.pending), true)
	}
}
