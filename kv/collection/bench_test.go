package collection

import (
	"fmt"
	"runtime"
	"strconv"
	"testing"
)

// nameOf returns a 14-byte element name for a number.
func nameOf(i int) []byte { return strconv.AppendInt(make([]byte, 0, 14), 1e13+int64(i), 10) }

// scatter maps i to a number below n, so that consecutive values of i land far apart.
func scatter(i, n int) int { return int(uint64(i) * 0x9e3779b97f4a7c15 >> 20 % uint64(n)) }

func add(c Collection, i int) { addNamed(c, i, nameOf(i)) }

func addNamed(c Collection, i int, name []byte) {
	switch c := c.(type) {
	case *List:
		c.Insert(c.Len(), name)
	case *Set:
		c.Add(name)
	case *Hash:
		c.Set(name, name[:8])
	case *SortedSet:
		c.Set(name, float64(scatter(i, 1e9)))
	}
}

func filled(typ Type, n int) Collection {
	c := New(typ)
	for i := range n {
		add(c, i)
	}
	return c
}

func BenchmarkCollection(b *testing.B) {
	for _, typ := range types {
		for _, n := range []int{10, 1000, 1_000_000} {
			b.Run(fmt.Sprint(typ, "/", n), func(b *testing.B) {
				c := filled(typ, n)
				run := func(name string, op func(i int)) {
					b.Run(name, func(b *testing.B) {
						b.ReportAllocs()
						for i := 0; b.Loop(); i++ {
							op(i)
						}
					})
				}
				run("clone+add", func(i int) { add(clone(c), n+i) })
				run("clone+remove", func(i int) { clone(c).RemoveRange(scatter(i, n), scatter(i, n)+1) })
				if c, ok := c.(interface{ Has([]byte) bool }); ok {
					run("has", func(i int) { c.Has(nameOf(scatter(i, n))) })
				}
				run("load all", func(int) {
					loaded := New(typ)
					for name, value := range c.Elements(0) {
						loaded.Load([]byte(name), []byte(value))
					}
				})
			})
		}
	}
}

// TestBytes compares the size that Bytes estimates with the measured heap usage.
func TestBytes(t *testing.T) {
	if testing.Short() {
		t.Skip("short: measures the heap many times")
	}
	heap := func() float64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.GC() // what earlier code has left in a sync.Pool survives one collection
		runtime.ReadMemStats(&stats)
		return float64(stats.HeapAlloc)
	}
	for _, typ := range types {
		for _, n := range []int{1, 10, 3000} {
			for _, padding := range []int{0, 100, 1000} {
				all := make([]Collection, 3000/n)
				before := heap()
				for k := range all {
					all[k] = New(typ)
					for i := range n {
						addNamed(all[k], i, append(nameOf(i), make([]byte, padding)...))
					}
				}
				used := heap() - before
				ratio := float64(len(all)*all[0].Bytes()) / used
				if ratio < 0.8 || ratio > 1.2 {
					t.Errorf("%v of %d names of %d bytes: the estimate is %.2f of the heap", typ, n, 14+padding, ratio)
				}
			}
		}
	}
}
