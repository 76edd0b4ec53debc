package table

// A Range holds the keys whose positions lie between From (inclusive) and Until (exclusive): see position.go. If Until is empty, it
// holds no keys.
type Range struct{ From, Until string }

// A tally counts the records of a range. The zero value counts nothing.
type tally struct {
	keys           Range
	records, bytes int
}

func (y *tally) covers(r *Record) bool { return y.keys.Until != "" && y.keys.holds(r) }

func (k Range) holds(r *Record) bool {
	position := r.position()
	return position >= k.From && position < k.Until
}

// count adds a record, or subtracts it if sign is -1.
func (y *tally) count(r *Record, sign int) {
	y.records += sign
	y.bytes += sign * r.MemoryBytes()
}

// Track makes the table keep running totals for a range, in place of the previous range. It calls pace for each record
// that it has to visit. If the bounds have only advanced, those are the records that enter or leave the range.
func (t *Table) Track(keys Range, pace func(records int)) { t.tracked = t.tallyOf(keys, pace) }

// TrackFilled is a faster [Table.Track] for a table that tracks no range yet, and has all its records from a [Filler].
func (t *Table) TrackFilled(keys Range) {
	t.tracked.keys = keys
	for id := pivot + 1; id <= t.last && (t.at(id).Key < keys.Until || t.longKeys != nil); id++ {
		if r := t.at(id); t.tracked.covers(r) {
			t.tracked.count(r, 1)
		}
	}
}

// TrackedLen returns the number of keys in the tracked range.
func (t *Table) TrackedLen() int { return t.tracked.records }

// Measure returns the number of keys in a range, and their memory. It does as much work as [Table.Track] would.
func (t *Table) Measure(keys Range, pace func(records int)) (records, bytes int) {
	y := t.tallyOf(keys, pace)
	return y.records, y.bytes
}

func (t *Table) tallyOf(keys Range, pace func(records int)) tally {
	y := t.tracked
	if keys.From < y.keys.From || keys.From > y.keys.Until || keys.Until < y.keys.Until {
		y = tally{keys: Range{keys.From, keys.From}}
	}
	visit := func(from, until string, sign int) {
		if from >= until {
			return
		}
		t.AscendPositions(from, func(position string, r *Record) bool {
			if position >= until {
				return false
			}
			if pace != nil {
				pace(1)
			}
			y.count(r, sign)
			return true
		})
	}
	visit(y.keys.From, keys.From, -1)
	visit(y.keys.Until, keys.Until, 1)
	y.keys = keys
	return y
}
