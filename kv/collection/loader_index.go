package collection

import "math/bits"

// An indexLoader builds the index of a sorted set, whose members arrive in the order of their scores. Inserting each member
// would copy a page at a random place. So for a large set, it first collects the members in buckets, by ranges of their keys.
// While the last part of the members arrives, it sorts one bucket after the other and appends it to the index. No call takes long.
type indexLoader struct {
	table    table
	buckets  [][]byte // packed elements in any order; nil for a small set
	built    int      // the number of buckets that are in the table
	missing  int      // the number of members that are still expected
	interval int      // how many members arrive between building two buckets
	elements []element
}

const (
	// A bucket has between half of membersPerBucket and all of that, unless there would be more than 1 << maxBucketBits.
	membersPerBucket, maxBucketBits = 1024, 14
	leastBucketedMembers            = 4 * membersPerBucket
	// buildingPart is the fraction of the members during whose arrival the buckets are built.
	buildingPart = 8
)

// expect announces the number of members. A wrong number only costs time.
func (l *indexLoader) expect(members int) {
	if members < leastBucketedMembers {
		return
	}
	l.buckets = make([][]byte, 1<<min(bits.Len(uint(members/membersPerBucket)), maxBucketBits))
	l.missing, l.interval = members, members/buildingPart/len(l.buckets)
}

// add adds a member. It reports false if it finds that this member or an earlier member is repeated.
func (l *indexLoader) add(name, score []byte) bool {
	key := hashOf(name)
	if i := int(key / (1 << keyBits / uint64(max(len(l.buckets), 1)))); i >= l.built && i < len(l.buckets) {
		l.buckets[i] = append(append(appendHead(l.buckets[i], key, len(name), len(score)), name...), score...)
	} else if _, repeated := l.table.put(key, name, score); repeated {
		return false
	}
	l.missing--
	return l.buckets == nil || l.buildUntil(len(l.buckets)-max(l.missing, 0)/l.interval)
}

// finish completes the table, and reports false if a member is repeated.
func (l *indexLoader) finish() bool { return l.buildUntil(len(l.buckets)) }

func (l *indexLoader) buildUntil(buckets int) bool {
	for ; l.built < buckets; l.built++ {
		l.elements = l.elements[:0]
		var e element
		for p := page(l.buckets[l.built]); p != ""; {
			p = p.next(&e)
			l.elements = append(l.elements, e)
		}
		l.buckets[l.built] = nil
		Pacer(nil).sort(l.elements)
		var b builder
		for i, e := range l.elements {
			if i > 0 && e.compare(l.elements[i-1]) == 0 {
				return false
			}
			b.add(e)
		}
		for _, full := range b.leaves {
			l.table.splice(l.table.Len(), l.table.Len(), full.page)
		}
		l.table.splice(l.table.Len(), l.table.Len(), page(b.open))
	}
	return true
}
