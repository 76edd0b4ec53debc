package store

import (
	"bytes"
	"slices"
)

// A scan of one partition after the other would miss the keys that move meanwhile. So a scan during a change of the
// partition count reads all partitions together, in the order of the keys. Its position is valid under every layout.

// AllPartitions stands in the place of a partition for such a scan.
const AllPartitions = -2

// LocateCursorOp returns a [Scan] that finds no keys, but returns as its Value the key of a cursor if it knows that key.
func LocateCursorOp(db uint8, cursor uint64) Op {
	return Op{Kind: Scan, DB: db, Cursor: cursor, End: []byte{0}}
}

func (o *Op) onlyLocates() bool { return string(o.End) == "\x00" }

// MergedExtraKeys returns the [Result.ExtraKeys] for a scan of all partitions, each of which has counted only its own keys.
func MergedExtraKeys(results []Result) int {
	most := 0
	for i := range results {
		most = max(most, min(results[i].ExtraKeys(), maxExtraKeys/len(results)))
	}
	return most * len(results)
}

// LocatedKey returns the key at which a scan continues, given the results of [LocateCursorOp] in all partitions.
func LocatedKey(results []Result) (key []byte) {
	for i := range results {
		if len(results[i].Value) > 0 {
			key = lowerKey(key, results[i].Value)
		}
	}
	return key
}

// lowerKey returns the lower of two keys. Nil is above all keys.
func lowerKey(a, b []byte) []byte {
	if a == nil || (b != nil && bytes.Compare(b, a) < 0) {
		return b
	}
	return a
}

// MergeScans returns one page for the results of a [Scan] in all partitions of one layout. The page ends at the first key
// that some partition has not returned.
func MergeScans(pages []Result) Result {
	merged := Result{Code: OK}
	for _, page := range pages {
		switch page.Code {
		case OK:
			merged.Next = lowerKey(merged.Next, page.Next)
		case OnlyRanges:
			merged.Next = lowerKey(merged.Next, page.Keys[0])
		default:
			return page
		}
	}
	type found struct{ page, index int }
	var all []found
	for p := range pages {
		for i, key := range pages[p].Keys {
			if merged.Next == nil || bytes.Compare(key, merged.Next) < 0 {
				all = append(all, found{p, i})
			}
		}
	}
	slices.SortFunc(all, func(a, b found) int { return bytes.Compare(pages[a.page].Keys[a.index], pages[b.page].Keys[b.index]) })
	for _, f := range all {
		page := &pages[f.page]
		merged.Keys = append(merged.Keys, page.Keys[f.index])
		if f.index < len(page.Values) {
			merged.Values = append(merged.Values, page.Values[f.index])
		}
	}
	long := slices.IndexFunc(pages, func(page Result) bool { return page.Code == OnlyRanges && bytes.Equal(page.Keys[0], merged.Next) })
	if len(all) > 0 || long < 0 {
		return merged
	}
	// The first key has a long value, so it is a page of its own.
	merged = pages[long]
	for p, page := range pages {
		if p != long && len(page.Keys) > 0 {
			merged.Next = lowerKey(merged.Next, page.Keys[0])
		}
		merged.Next = lowerKey(merged.Next, page.Next)
	}
	return merged
}
