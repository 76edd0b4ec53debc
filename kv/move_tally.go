package kv

import "github.com/understudy-kv/understudy/ring"

// Clients create and delete keys on both sides of a change of the partition count, so the keys that it has passed say
// little about the work that is left. Each table therefore counts the keys in the range of its store's layout. The counts
// are not replicated, and no log entry depends on them.

// A tally counts the records of a range that has an end. The zero value counts nothing.
type tally struct {
	keys           KeyRange
	records, bytes int
}

// placedRange returns the range of a layout, which is zero unless the count is changing.
func placedRange(l ring.Layout) KeyRange { return KeyRange{l.From, l.Until} }

func (y *tally) covers(r *record) bool { return r.key < y.keys.Until && r.key >= y.keys.From }

// count adds a record, or subtracts it if sign is -1.
func (y *tally) count(r *record, sign int) {
	y.records += sign
	y.bytes += sign * r.memoryBytes()
}

// tallyOf counts the records of a range, whose empty end stands for no keys at all. If the range is the table's present
// range with its bounds advanced, it visits only the difference.
func (t *table) tallyOf(keys KeyRange, p pacer) tally {
	y := t.placed
	if keys.From < y.keys.From || keys.From > y.keys.Until || keys.Until < y.keys.Until {
		y = tally{keys: KeyRange{keys.From, keys.From}}
	}
	visit := func(from, until string, sign int) {
		if from >= until {
			return
		}
		t.ascend(from, func(r *record) bool {
			if r.key >= until {
				return false
			}
			p.pace(1)
			y.count(r, sign)
			return true
		})
	}
	visit(y.keys.From, keys.From, -1)
	visit(y.keys.Until, keys.Until, 1)
	y.keys = keys
	return y
}

// tallyLoaded starts the tallies of a store that has just been loaded, and whose tables therefore have no free records.
func (s *Store) tallyLoaded() {
	s.placing = placedRange(s.place.layout)
	for _, t := range &s.tables {
		if t == nil || s.placing.Until == "" {
			continue
		}
		t.placed.keys = s.placing
		for id := pivot + 1; id <= t.last && t.at(id).key < s.placing.Until; id++ {
			if r := t.at(id); t.placed.covers(r) {
				t.placed.count(r, 1)
			}
		}
	}
}

// advanceTallies adapts the tallies to a new layout.
func (s *Store) advanceTallies() {
	s.placing = placedRange(s.place.layout)
	for _, t := range &s.tables {
		if t != nil {
			t.placed = t.tallyOf(s.placing, s.pacer)
		}
	}
}

// measureRest returns the keys and the memory of the range that a change of the partition count has yet to pass.
func (s *Store) measureRest(keys KeyRange) (records, bytes int) {
	for _, t := range &s.tables {
		switch {
		case t == nil:
		case keys.Until == "":
			before := t.tallyOf(KeyRange{Until: keys.From}, s.pacer)
			records, bytes = records+t.len()-before.records, bytes+t.bytes-before.bytes
		default:
			rest := t.tallyOf(keys, s.pacer)
			records, bytes = records+rest.records, bytes+rest.bytes
		}
	}
	return records, bytes
}

// PlacedKeys returns how many keys of the store lie in the range that its layout places by the next partition count.
func (s *Store) PlacedKeys() (keys int) {
	for _, t := range &s.tables {
		if t != nil {
			keys += t.placed.records
		}
	}
	return keys
}
