package table

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/google/btree"

	"github.com/understudy-kv/understudy/kv/internal/data/mix"
)

// keyShapes are ways in which applications name their keys.
var keyShapes = map[string]func(i int) string{
	"numbered": func(i int) string { return fmt.Sprint("key:", i) },
	"padded":   func(i int) string { return fmt.Sprintf("key:%012d", i) },
	"hashed":   func(i int) string { return fmt.Sprintf("shop:production:cache:%016x", mix.Word(1, uint64(i))) },
	"mixed":    func(i int) string { return fmt.Sprint([]string{"session:", "user:profile:", ""}[i%3], i, ":name") },
}

func shuffledKeys(n int, name func(int) string) []string {
	keys := make([]string, n)
	for place, i := range rand.New(rand.NewPCG(1, 2)).Perm(n) {
		keys[place] = name(i)
	}
	return keys
}

// fillSorted adds keys to a new table in the way of a loader.
func fillSorted(t *Table, keys []string) {
	fill := t.Filler()
	for _, key := range slices.Sorted(slices.Values(keys)) {
		fill.Add([]byte(key))
	}
	fill.Flush()
}

func insertAll(t *Table, keys []string) {
	for _, key := range keys {
		t.Insert([]byte(key))
	}
}

func TestInsertReadsFewOtherKeys(t *testing.T) {
	const old, added = 8000, 1000
	for shape, name := range keyShapes {
		for way, fill := range map[string]func(*Table, []string){"inserted": insertAll, "bulk": insertAllInBulk, "loaded": fillSorted} {
			table, read := New(Range{}), map[recordID]bool{}
			table.order = btree.NewG(degree, func(a, b orderItem) bool {
				if p, q := table.stems.align(a.prefix(), b.prefix()); p == q {
					read[min(a.id, b.id)] = true // the other record is being inserted
				}
				return table.less(a, b)
			})
			keys := shuffledKeys(old+added, name)
			fill(table, keys[:old])
			clear(read)
			insertAll(table, keys[old:])
			if len(read) > 2*added {
				t.Errorf("%s keys, %s: %d inserts read %d other keys", shape, way, added, len(read))
			}
		}
	}
}

func TestPrefixesSpareTheRecords(t *testing.T) {
	table := New(Range{})
	insertAll(table, []string{"a", "b"})
	a, b := table.item(1), table.item(2)
	table.pages = nil // reading a record would panic
	if !table.less(a, b) || table.less(b, a) {
		t.Error("the prefixes of a and b are not in order")
	}
}

// The keys share beginnings of every length, end on both sides of a stem's end, and contain the zeros that pad a prefix.
func TestOrderSurvivesNewStems(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	draw := func() string {
		key := strings.Repeat("\x00", []int{0, 4, 5, 11, maxStemBytes + 3}[random.IntN(5)])
		for range random.IntN(10) {
			key += []string{"\x00", "a", "\xff"}[random.IntN(3)]
		}
		return key
	}
	var keys []string
	for range 500 {
		keys = append(keys, draw())
	}
	slices.Sort(keys)
	keys = slices.Compact(keys)
	table := New(Range{})
	fillSorted(table, keys)
	loadedStems := len(table.stems.prefixes)
	for step := range 10_000 {
		key := draw()
		place, present := slices.BinarySearch(keys, key)
		var got []string
		table.Ascend(key, func(r *Record) bool {
			got = append(got, r.Key)
			return len(got) < 3
		})
		if want := keys[place:min(place+3, len(keys))]; !slices.Equal(got, want) {
			t.Fatalf("step %d: the keys from %q on are %q, want %q", step, key, got, want)
		}
		if present {
			table.Delete([]byte(key))
			keys = slices.Delete(keys, place, place+1)
		} else {
			table.Insert([]byte(key))
			keys = slices.Insert(keys, place, key)
		}
	}
	if stems := len(table.stems.prefixes); table.Len() != len(keys) || loadedStems == 0 || stems == loadedStems {
		t.Errorf("%d of %d keys, %d stems after loading and %d in the end", table.Len(), len(keys), loadedStems, stems)
	}
}

func TestStemsOfPassingKeysAreBounded(t *testing.T) {
	const live = 200
	table := New(Range{})
	name := func(i int) []byte { return fmt.Appendf(nil, "%06d:%d", i/100, i%100) }
	for i := range 50 * live {
		table.Insert(name(i))
		if i >= live {
			table.Delete(name(i - live))
		}
	}
	if stems := len(table.stems.prefixes); stems == 0 || stems > live/keysPerStem {
		t.Errorf("%d stems for %d keys", stems, live)
	}
}

// BenchmarkInsert fills 16 tables in turns, as a node does with its partitions.
func BenchmarkInsert(b *testing.B) {
	for _, shape := range []string{"numbered", "hashed", "mixed"} {
		for _, n := range []int{100_000, 3_000_000} {
			b.Run(fmt.Sprint(shape, "/keys=", n), func(b *testing.B) {
				var key []byte
				keys := shuffledKeys(n, keyShapes[shape])
				all := strings.Join(keys, " ") // in one piece, so that reading a key does not miss the cache
				for b.Loop() {
					var tables [16]*Table
					for i := range tables {
						tables[i] = New(Range{})
					}
					i := 0
					for name := range strings.SplitSeq(all, " ") {
						key = append(key[:0], name...)
						tables[i/64%len(tables)].Insert(key)
						i++
					}
				}
				b.ReportMetric(float64(b.Elapsed())/float64(b.N*n), "ns/key")
			})
		}
	}
}
