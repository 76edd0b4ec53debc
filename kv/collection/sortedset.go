package collection

import (
	"encoding/binary"
	"math"
	"sort"
)

// A SortedSet holds distinct members, each with a score. Its order is that of the scores, and
// of the members' bytes where scores are equal. A position is a rank.
type SortedSet struct {
	tree         // in that order
	byName table // the same elements
}

const scoreBytes = 8

// Score decodes the value of an element of a sorted set.
func Score(value string) float64 {
	return math.Float64frombits(binary.BigEndian.Uint64([]byte(value)))
}

// scoreKey returns a number that sorts as the score does.
func scoreKey(score float64) uint64 {
	if score < 0 {
		return ^math.Float64bits(score)
	}
	return math.Float64bits(score) | 1<<63
}

// Type returns [SortedSetType].
func (*SortedSet) Type() Type { return SortedSetType }

// Clone returns a copy that may be changed.
func (z *SortedSet) Clone() *SortedSet { return &SortedSet{z.clone(), table{z.byName.clone()}} }

// Bytes implements [Collection].
func (z *SortedSet) Bytes() int { return z.tree.Bytes() + z.byName.Bytes() }

// Freeze implements [Collection].
func (z *SortedSet) Freeze() {
	z.tree.Freeze()
	z.byName.Freeze()
}

// Has reports whether member is one.
func (z *SortedSet) Has(member []byte) bool { return z.byName.Has(member) }

// Score returns the score of a member.
func (z *SortedSet) Score(member []byte) (score float64, found bool) {
	value, found := z.byName.get(member)
	if !found {
		return 0, false
	}
	return Score(value), true
}

// Rank returns the position of a member.
func (z *SortedSet) Rank(member []byte) (rank int, found bool) {
	score, found := z.Score(member)
	if found {
		rank, _, _ = z.find(scoreKey(score), member)
	}
	return rank, found
}

// Search returns the first rank at which reached is true, or Len, as [sort.Search] does. It
// bisects ranks and not the tree, so that the result depends on the content alone even if
// reached is not monotonic: clients may ask for a range of names among unequal scores.
func (z *SortedSet) Search(reached func(member string, score float64) bool) int {
	return sort.Search(z.Len(), func(rank int) bool {
		member, value := z.At(rank)
		return reached(member, Score(value))
	})
}

// Scan is like that of a [Hash].
func (z *SortedSet) Scan(cursor uint64, count int, visit func(member, value string)) (next uint64) {
	return z.byName.Scan(cursor, count, visit)
}

// Set gives a member a score, which must be a number, and reports whether the member is new.
// Negative zero becomes zero, as it does in the small sorted sets of Redis.
func (z *SortedSet) Set(member []byte, score float64) (added bool) {
	if math.IsNaN(score) {
		panic("collection: a score is not a number")
	}
	if score == 0 {
		score = 0
	}
	value := binary.BigEndian.AppendUint64(make([]byte, 0, scoreBytes), math.Float64bits(score))
	old, found := z.byName.put(hashOf(member), member, value)
	if found && Score(old) != score {
		z.remove(scoreKey(Score(old)), member)
	}
	z.put(scoreKey(score), member, value)
	return !found
}

// Delete removes a member and reports whether it was one.
func (z *SortedSet) Delete(member []byte) bool {
	old, found := z.byName.remove(hashOf(member), member)
	if found {
		z.remove(scoreKey(Score(old)), member)
	}
	return found
}

// RemoveRange removes the members at a range of ranks, each in O(log n).
func (z *SortedSet) RemoveRange(from, to int) {
	for rank := from; rank < to; rank++ {
		member, _ := z.At(rank)
		z.byName.Delete([]byte(member))
	}
	z.tree.RemoveRange(from, to)
}

// Load implements [Collection].
func (z *SortedSet) Load(member, value []byte) bool {
	if len(value) != scoreBytes {
		return false
	}
	score := Score(string(value))
	if math.IsNaN(score) || score == 0 && math.Signbit(score) {
		return false
	}
	if z.Has(member) || !z.putLast(scoreKey(score), member, value) {
		return false
	}
	z.byName.put(hashOf(member), member, value)
	return true
}
