package follow

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/raft/scale"
	"github.com/understudy-kv/understudy/ring"
)

// A bench is a database with its lists.
type bench struct {
	*Lists
	values map[string]string
	stamp  uint64
}

func newBench(limit int, p scale.Percent) *bench {
	return &bench{Lists: NewLists(limit, p), values: map[string]string{}, stamp: 1}
}

func (b *bench) Item(key string) Item {
	if value, present := b.values[key]; present {
		return Item{Key: []byte(key), Content: String, Value: []byte(value), Version: b.stamp}
	}
	return Item{Key: []byte(key), Version: b.stamp}
}

func (b *bench) Ascend(from, prefix string, visit func(Item) bool) {
	for _, key := range slices.Sorted(maps.Keys(b.values)) {
		if key >= from && (!strings.HasPrefix(key, prefix) || !visit(b.Item(key))) {
			return
		}
	}
}

// write applies one entry. The empty value removes the keys.
func (b *bench) write(value string, keys ...string) {
	b.stamp++
	for _, key := range keys {
		b.values[key] = value
		if value == "" {
			delete(b.values, key)
		}
		b.Add(0, key, b.stamp, b.stamp-1)
	}
}

// A reader is a mirror of a bench.
type reader struct {
	prefix string
	user   uint64
	cursor []byte
	values map[string]string
	loads  int
}

func (b *bench) read(r *reader) Page {
	page, _ := b.Open(0, r.prefix, r.user, b.stamp).Read(r.cursor, b, b.stamp, b.scale)
	if page.Reset {
		r.values = map[string]string{}
		r.loads++
	}
	for _, it := range page.Items {
		r.values[string(it.Key)] = string(it.Value)
		if it.Content == Absent {
			delete(r.values, string(it.Key))
		}
	}
	r.cursor = page.Cursor
	return page
}

// catchUp reads until a page is complete, and calls between after each other page.
func (b *bench) catchUp(t *testing.T, r *reader, between func()) {
	t.Helper()
	for pages := 0; !b.read(r).Complete; pages++ {
		if pages > 10_000 {
			t.Fatalf("no page of %q is complete after %d loads", r.prefix, r.loads)
		}
		between()
	}
	want := maps.Clone(b.values)
	maps.DeleteFunc(want, func(key, _ string) bool { return !strings.HasPrefix(key, r.prefix) })
	if !maps.Equal(r.values, want) {
		t.Fatalf("the mirror of %q has %.20q, want %.20q", r.prefix, r.values, want)
	}
}

func nothing() {}

// The lists are so short that they merge and overflow all the time, and many prefixes begin other prefixes.
func TestCompletePagesEqualTheState(t *testing.T) {
	for seed := range uint64(40) {
		random := rand.New(rand.NewPCG(seed, 0))
		text := func(longest int) string {
			return fmt.Sprintf("%08b", random.IntN(256))[:random.IntN(longest+1)]
		}
		b, readers := newBench(1<<20, 40+scale.Percent(random.IntN(36))), make([]reader, 12)
		write := func() {
			keys := make([]string, 1<<random.IntN(6))
			for i := range keys {
				keys[i] = text(8)
			}
			b.write(strings.Repeat(text(2), 1<<random.IntN(8)), keys...)
		}
		for i := range readers {
			readers[i] = reader{prefix: text(4), user: uint64(i % 3)}
		}
		for range 300 {
			r := &readers[random.IntN(len(readers))]
			switch random.IntN(8) {
			case 0:
				b.Sweep()
			case 1, 2:
				b.read(r)
			case 3:
				b.catchUp(t, r, nothing)
			default:
				write()
			}
		}
		for range idleSweeps + 1 {
			b.Sweep()
		}
		if b.Len() > 0 || b.Bytes() != 0 || len(b.userBytes) > 0 {
			t.Fatalf("seed %d: %d idle lists still take %d bytes", seed, b.Len(), b.Bytes())
		}
	}
}

func TestOnlyManyChangedKeysCauseALoad(t *testing.T) {
	const limit = 64 << 10
	for _, c := range []struct {
		name  string
		key   func(i int) string
		loads int
	}{
		{"hot keys", func(i int) string { return fmt.Sprint("a:", i%50) }, 1},
		{"other keys", func(i int) string { return fmt.Sprint("c:", i) }, 1},
		{"keys of a longer list", func(i int) string { return fmt.Sprint("b:", i) }, 1},
		{"keys of another user's many lists", func(i int) string { return fmt.Sprintf("u:%d:%d", i%100, i) }, 1},
		{"many keys", func(i int) string { return fmt.Sprint("a:", i) }, 2},
	} {
		b, r := newBench(limit, 0), &reader{prefix: "a:"}
		b.read(r)
		b.read(&reader{prefix: "b:"})
		for i := range 100 {
			b.read(&reader{prefix: fmt.Sprintf("u:%d:", i), user: 1})
		}
		for i := range 20 {
			b.write("early", fmt.Sprint("a:", i))
		}
		for i := range 10_000 {
			b.write("v", c.key(i))
			if b.Bytes() > limit {
				t.Fatalf("%s: the lists take %d bytes", c.name, b.Bytes())
			}
		}
		b.catchUp(t, r, nothing)
		if r.loads != c.loads {
			t.Errorf("%s: %d loads, want %d", c.name, r.loads, c.loads)
		}
	}
}

func TestLoadEndsUnderHeavyWrites(t *testing.T) {
	const keys = 600
	b, r, next := newBench(1<<20, 50), &reader{}, 0
	longest := strings.Repeat("v", b.scale.Bytes(MaxValueBytes))
	write := func(n int) {
		b.write(longest, "")
		for range n {
			next++
			b.write("v", fmt.Sprint(next*7%keys))
		}
	}
	write(keys)
	b.catchUp(t, r, func() { write(40) }) // far more than the list holds during the whole load
	if r.loads != 1 {
		t.Errorf("%d loads", r.loads)
	}
}

func TestUserLeavesMemoryForOthers(t *testing.T) {
	const limit = 1 << 20
	b, opened := newBench(limit, 0), [2]int{}
	for user := range opened {
		for b.Open(0, fmt.Sprint(user, ":", opened[user]), uint64(user), 1) != nil {
			opened[user]++
		}
	}
	if opened[0] < 2000 || opened[1] < 400 || b.Bytes() > limit/2 {
		t.Errorf("the users have %v lists, which take %d bytes", opened, b.Bytes())
	}
	b.SetLimit(limit / 4)
	for n := range opened[0] {
		b.Open(0, fmt.Sprint("0:", n), 0, 1)
	}
	if b.Bytes() > limit/8 {
		t.Errorf("under a lower limit, the lists take %d bytes", b.Bytes())
	}
}

func TestUnchangedUntilIsBeforeTheFirstChangeAfterTheCursor(t *testing.T) {
	b, slow, quick := newBench(1<<20, 0), &reader{}, &reader{}
	b.read(slow)
	b.write("1", "k")
	b.read(quick)
	b.write("2", "other")
	b.write("3", "k")
	if early, late := b.read(slow).Items[0], b.read(quick).Items[1]; early.UnchangedUntil != 1 || late.UnchangedUntil != 3 {
		t.Errorf("the items are %+v and %+v", early, late)
	}
}

func FuzzCursor(f *testing.F) {
	for _, c := range []cursor{
		{stamp: 1}, {stamp: 9}, {stamp: 2, isBehind: true, lastChanged: "b:1"}, {stamp: 2, isLoading: true, nextScanned: "b:\xff"},
	} {
		f.Add(c.encode("b:"))
	}
	f.Add([]byte("\xff"))
	f.Fuzz(func(t *testing.T, encoded []byte) {
		b := newBench(1<<20, 0)
		b.read(&reader{prefix: "b:"})
		b.write("v", "a", "b:", "b:1", "b:2", "c")
		r := &reader{prefix: "b:", cursor: encoded, values: map[string]string{}}
		if page := b.read(r); !page.Complete || r.values["a"] != "" || r.values["c"] != "" || !b.read(r).Quiet {
			t.Errorf("the cursor leads to %+v", page)
		}
	})
}

func FuzzDecodePage(f *testing.F) {
	layout := ring.Layout{Number: 3, Count: 1, Next: 2, Until: "k"}
	items := []Item{{Key: []byte("k"), Content: String, Value: []byte("v"), Version: 2, Deadline: 3, UnchangedUntil: 1}, {Version: 1}}
	for _, p := range []Page{{}, {Reset: true, Items: items, Layout: layout}, {Complete: true, Quiet: true, Cursor: []byte("c"), Layout: layout, Time: 5, Pause: MaxPause}} {
		if decoded, err := DecodePage(p.AppendTo(nil)); p.Layout.Count > 0 && (err != nil || !reflect.DeepEqual(decoded, p)) {
			f.Errorf("%+v is decoded as %+v: %v", p, decoded, err)
		}
		f.Add(p.AppendTo(nil))
	}
	f.Fuzz(func(t *testing.T, encoded []byte) {
		p, err := DecodePage(encoded)
		if err != nil {
			return
		}
		if again, err := DecodePage(p.AppendTo(nil)); err != nil || !slices.Equal(again.AppendTo(nil), p.AppendTo(nil)) {
			t.Errorf("%+v is decoded again as %+v: %v", p, again, err)
		}
	})
}

func BenchmarkAdd(b *testing.B) {
	for _, key := range []string{"service:500:address", "service:500-other", "z"} {
		b.Run(key, func(b *testing.B) {
			lists := NewLists(8<<20, 0)
			for i := range 1000 {
				lists.Open(0, fmt.Sprintf("service:%d:", i), 0, 1)
				lists.Open(0, strings.Repeat("y", 1+i), 0, 1)
			}
			for stamp := uint64(2); b.Loop(); stamp++ {
				lists.Add(0, key, stamp, stamp-1)
			}
		})
	}
}

func TestOnlyLoadsAreExpectedToFillAPage(t *testing.T) {
	b, r := newBench(1<<20, 50), &reader{}
	expect := func(when string, isFull bool) {
		if bytes := b.ExpectedBytes(0, r.prefix, r.cursor); (bytes > 0) != isFull {
			t.Errorf("%s, %d bytes are expected", when, bytes)
		}
	}
	b.write(strings.Repeat("v", pageBytes), "a", "b")
	expect("without a cursor", true)
	b.read(r)
	expect("during a load", true)
	b.read(r)
	expect("after a load", false)
	b.stamp++
	b.Replace(0, b.stamp)
	expect("after a flush", true)
}
