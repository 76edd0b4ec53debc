package collection

import (
	"encoding/binary"
	"math"
)

// A SortedSet holds distinct members, each with a score. Members are ordered by score, and by their bytes where scores
// are equal. A member's position is its rank.
type SortedSet struct {
	tree          // ordered by score
	byName *table // an index of the same elements by name; nil for a small set
}

const (
	scoreBytes = 8
	// maxUnindexedBytes is the size, about 30 members, up to which a sorted set is searched linearly instead of through
	// byName. It affects Bytes and Scan, so changing it needs a new feature level.
	maxUnindexedBytes = 1024
)

// Score decodes the value of an element of a sorted set.
func Score(value string) float64 {
	return math.Float64frombits(binary.BigEndian.Uint64([]byte(value)))
}

func encodeScore(score float64) []byte {
	return binary.BigEndian.AppendUint64(make([]byte, 0, scoreBytes), math.Float64bits(score))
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
func (z *SortedSet) Clone() *SortedSet {
	if z.byName == nil {
		return &SortedSet{tree: z.clone()}
	}
	return &SortedSet{z.clone(), &table{z.byName.clone()}}
}

// Bytes implements [Collection].
func (z *SortedSet) Bytes() int {
	n := estimateBytes(z.Len(), keyedBytes(z.Len(), z.root.bytes))
	if z.byName != nil {
		n += z.byName.Bytes()
	}
	return n
}

// keyedBytes returns the size that the pages of a score tree or a listed hash would have if they stored their keys.
// Earlier releases count the size this way, and all replicas must agree on it.
func keyedBytes(count, pageBytes int) int { return pageBytes + count*keyBytes }

func (t *tree) needsIndex() bool { return keyedBytes(t.root.count, t.root.bytes) > maxUnindexedBytes }

// Freeze implements [Collection].
func (z *SortedSet) Freeze() {
	z.tree.Freeze()
	if z.byName != nil {
		z.byName.Freeze()
	}
}

// Has reports whether the set contains member.
func (z *SortedSet) Has(member []byte) bool {
	_, found := z.value(member)
	return found
}

// Score returns the score of a member.
func (z *SortedSet) Score(member []byte) (score float64, found bool) {
	value, found := z.value(member)
	if !found {
		return 0, false
	}
	return Score(value), true
}

func (z *SortedSet) value(member []byte) (value string, found bool) {
	if z.byName != nil {
		return z.byName.get(member)
	}
	for name, value := range z.Elements(0) {
		if name == string(member) {
			return value, true
		}
	}
	return "", false
}

// Rank returns the position of a member.
func (z *SortedSet) Rank(member []byte) (rank int, found bool) {
	score, found := z.Score(member)
	if found {
		rank, _, _ = z.find(scoreKey(score), member)
	}
	return rank, found
}

// Search returns the first rank at which reached is true, or Len, as [sort.Search] does. It bisects ranks and not the
// tree, so that the result does not depend on the tree's shape even if reached is not monotonic. That happens when a
// client asks for a lexicographic range although the scores differ.
func (z *SortedSet) Search(reached func(member string, score float64) bool) int {
	low, high := 0, z.Len()
	part, first := z.root, 0 // holds the ranks from low to high, and begins with the rank first
	for low < high {
		for part.branch != nil {
			child, within := locate(part.children, low-first)
			if within+high-low > part.children[child].count {
				break
			}
			part, first = part.children[child], low-within
		}
		middle := int(uint(low+high) >> 1)
		leaf, within := part.leafAt(middle - first)
		var e element
		rest := leaf.page.skip(within).next(&e)
		if reached(e.name, Score(e.value)) {
			high = middle
			continue
		}
		low = middle + 1
		if part.branch == nil {
			part.page, first = rest, low
		}
	}
	return low
}

// Scan is like [Hash.Scan], but visits all remaining members of a small set at once, in the order of their ranks.
func (z *SortedSet) Scan(cursor uint64, count int, visit func(member, value string)) (next uint64) {
	if z.byName != nil {
		return z.byName.Scan(cursor, count, visit)
	}
	for member, value := range z.Elements(0) {
		if hashOf([]byte(member)) >= cursor {
			visit(member, value)
		}
	}
	return 0
}

// Set gives a member a score, which must not be NaN, and reports whether the member is new. Negative zero becomes zero,
// as it does in the small sorted sets of Redis.
func (z *SortedSet) Set(member []byte, score float64) (added bool) {
	var l Lookup
	z.Find(member, &l)
	z.SetFound(&l, member, score)
	return !l.Found
}

// Find searches for a member, whose [Lookup.Value] is then the argument of [Score]. The argument l must be zero.
func (z *SortedSet) Find(member []byte, l *Lookup) {
	if z.byName == nil {
		l.Value, l.Found = z.value(member)
		return
	}
	z.byName.lookUp(member, l)
}

// SetFound is [SortedSet.Set] for the member that [SortedSet.Find] has searched for.
func (z *SortedSet) SetFound(l *Lookup, member []byte, score float64) {
	score = storedScore(score)
	if l.Found && Score(l.Value) == score {
		return
	}
	value := encodeScore(score)
	if l.hasPlace {
		z.byName.putAt(&l.at, l.key, member, value)
	}
	if l.Found {
		z.remove(scoreKey(Score(l.Value)), member)
	}
	var at place
	z.seek(scoreKey(score), member, &at)
	z.replaceAt(&at, appendScoredHead(make([]byte, 0, maxHeadBytes), len(member)), member, value)
	z.fitIndex()
}

func storedScore(score float64) float64 {
	if math.IsNaN(score) {
		panic("collection: a score is not a number")
	}
	if score == 0 {
		return 0
	}
	return score
}

// Delete removes a member and reports whether it existed.
func (z *SortedSet) Delete(member []byte) bool {
	old, found := z.unindex(member)
	if found {
		z.remove(scoreKey(Score(old)), member)
		z.fitIndex()
	}
	return found
}

// RemoveRange removes the members at a range of ranks, each in O(log n).
func (z *SortedSet) RemoveRange(from, to int) {
	for rank := from; rank < to && z.byName != nil; rank++ {
		member, _ := z.At(rank)
		z.byName.Delete([]byte(member))
	}
	z.tree.RemoveRange(from, to)
	z.fitIndex()
}

// Load implements [Collection].
func (z *SortedSet) Load(member, value []byte) bool {
	if !isStoredScore(value) || z.Has(member) || !z.putLast(scoreKey(Score(string(value))), member, packScored(member, value)) {
		return false
	}
	z.index(member, value)
	z.fitIndex()
	return true
}

// index adds a new member to byName, if that exists.
func (z *SortedSet) index(member, value []byte) {
	if z.byName != nil {
		z.byName.put(hashOf(member), member, value)
	}
}

// unindex removes a member from byName, if that exists, and returns the member's value.
func (z *SortedSet) unindex(member []byte) (old string, found bool) {
	if z.byName == nil {
		return z.value(member)
	}
	return z.byName.remove(hashOf(member), member)
}

// fitIndex builds or drops byName after a change of size.
func (z *SortedSet) fitIndex() {
	switch {
	case !z.needsIndex():
		z.byName = nil
	case z.byName == nil:
		z.byName = new(table)
		for member, value := range z.Elements(0) {
			z.index([]byte(member), []byte(value))
		}
	}
}
