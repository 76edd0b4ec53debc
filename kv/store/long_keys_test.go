package store

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/data/removals"
	"github.com/understudy-kv/understudy/ring"
)

// padded returns a key of some length that ends with a name.
func padded(name string, bytes int) string { return strings.Repeat("k", bytes-len(name)) + name }

// newClientAt returns a client of the only partition of a cluster.
func newClientAt(t *testing.T, level uint64) *client {
	c := newClient(t)
	c.stamp = 1e18
	c.store.Apply(c.stamp, RaisePartition(level, 0, 1))
	return c
}

func TestLongKeysNeedTheirLevel(t *testing.T) {
	for name, opFor := range map[string]func(key string) Op{
		"typed":         func(key string) Op { return op(Put, key, "v") },
		"first key":     func(key string) Op { return redisOp("RPUSH " + key + " v") },
		"second key":    func(key string) Op { return redisOp("SUNIONSTORE a b " + key) },
		"end of a scan": func(key string) Op { return Op{Kind: Scan, End: []byte(key)} },
		"script":        func(key string) Op { return NewScript([]byte("return 1")).Op([][]byte{nil, []byte(key)}, 2, false) },
	} {
		for _, test := range []struct {
			level uint64
			bytes int
			want  Verdict
		}{
			{FidelityLevel, 16 << 10, Applied}, {FidelityLevel, 16<<10 + 1, Invalid},
			{LimitsLevel, 256 << 10, Applied}, {LimitsLevel, 256<<10 + 1, Invalid},
		} {
			c := newClientAt(t, test.level)
			if got := c.apply(c.next(true, opFor(padded("", test.bytes)))).Verdict; got != test.want {
				t.Errorf("%s of %d bytes at level %d: %v, want %v", name, test.bytes, test.level, got, test.want)
			}
			loaded(t, c.store, all(c.store.Snapshot(), 1<<10))
		}
	}
	if level := (Command{Ops: []Op{redisOp("RPUSH a " + padded("", MaxKeyBytes))}}).Level(); level >= LimitsLevel {
		t.Errorf("a long element needs level %d", level)
	}
}

func TestScriptsKeepTheKeyLimitOfTheirLevel(t *testing.T) {
	for _, call := range []string{"'set', key, 1", "'rpush', key, 1", "'sort', 'list', 'by', key .. '*'"} {
		for level, limit := range map[uint64]int{FidelityLevel: 16 << 10, LimitsLevel: 256 << 10} { // any order: they are independent
			c := newClientAt(t, level)
			text := "local key = string.rep('k', ARGV[1]) redis.call(" + call + ") return 1"
			c.says(c.eval(script(text, fmt.Sprint(limit-1))), OK, ":1")
			c.says(c.eval(script(text, fmt.Sprint(limit+1))), Failed, fmt.Sprintf("-ERR key exceeds the limit of %d bytes", limit))
		}
	}
}

// Whether such a script fails or is sent elsewhere is a result in the log.
func TestARefusedLongKeyIsPlacedByItsBytes(t *testing.T) {
	key := "{a}" + strings.Repeat("k", 20_000) // partition 1 of 2
	position := string(ring.Position([]byte(key)))
	for _, keys := range []KeyRange{{position, position + "\x00"}, {key[:200], key[:200] + "z"}} {
		c := newClientAt(t, FidelityLevel)
		c.store.place.layout = ring.Layout{Number: 1, Count: 1, Next: 2, From: keys.From, Until: keys.Until}
		want := Failed
		if key >= keys.From && key < keys.Until {
			want = Elsewhere
		}
		c.says(c.eval(script("return redis.call('get', ARGV[1])", key)), want, "-")
	}
}

func TestLongKeysMoveOnlyToAPartitionWithTheirLevel(t *testing.T) {
	for bytes, needsLevel := range map[int]bool{16 << 10: false, 16<<10 + 1: true} { // any order: they are independent
		moved := MovedKey{Key: []byte("a"), Value: []byte{1}}.AppendTo(nil)
		moved = MovedKey{Key: []byte(padded("", bytes)), Value: []byte{1}}.AppendTo(moved)
		step := Command{Ops: []Op{StepHeader{ID: stepID(1, 2)}.Op(Step), ImportKeysOp(moved)}}
		if got := newClientAt(t, FidelityLevel).store.Premature(step.AppendTo(nil)); got != needsLevel {
			t.Errorf("a key of %d bytes is premature: %t", bytes, got)
		}
	}
}

func (c *client) scanPage(o Op) Result {
	o.Kind = Scan
	return c.decode(c.store.Read(Command{Ops: []Op{o}}.AppendTo(nil))).Results[0]
}

// A client of an earlier release refuses to send a key above 16 KiB.
func TestAScanWithoutALimitContinuesAtAShortKey(t *testing.T) {
	c := newClientAt(t, LimitsLevel)
	var want, got []string
	for i := range 20 {
		want = append(want, fmt.Sprintf("%02d", i)+padded("", MaxKeyBytes-2))
		c.eval(op(Put, want[i], "v"))
	}
	for from := []byte{}; from != nil; {
		page := c.scanPage(Op{Key: from, Cursor: Cursor(from, 63)})
		for _, key := range page.Keys {
			got = append(got, string(key))
		}
		from = page.Next
		if len(from) > shortKeyBytes {
			t.Fatalf("the scan continues at a key of %d bytes", len(from))
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("the scan has returned %.4q", got)
	}
	if next := c.scanPage(Op{Limit: 1}).Next; string(next) != want[1] {
		t.Errorf("a scan with a limit continues at %.10q, which no cursor can name", next)
	}
}

func TestScansRetainFewLongKeys(t *testing.T) {
	const keys, partitions = 64, 8
	c := newClientAt(t, LimitsLevel)
	for i := range keys {
		c.eval(op(Put, padded(fmt.Sprintf("%02d", i), MaxKeyBytes), "v"))
	}
	c.store.place.partitions = partitions
	var cursors []uint64
	for page := c.scanPage(Op{Limit: 1}); page.Next != nil; page = c.scanPage(Op{Limit: 1, Cursor: cursors[len(cursors)-1]}) {
		cursors = append(cursors, Cursor(page.Next, 50))
	}
	retained := 0
	for _, end := range c.store.scans.ends {
		retained += len(end.key)
	}
	if len(cursors) != keys-1 || retained > (4<<20)/partitions {
		t.Errorf("%d pages retain %d bytes", len(cursors)+1, retained)
	}
	if page := c.scanPage(Op{Limit: 1, Cursor: cursors[0]}); !strings.HasSuffix(string(page.Keys[0]), "01") {
		t.Error("a cursor whose key is no longer retained does not lead to that key")
	}
}

func TestAnEntryExpiresFewLongKeys(t *testing.T) {
	const keys = 40
	c := newClientAt(t, LimitsLevel)
	for i := range keys {
		c.eval(Op{Kind: PutExpiring, Key: []byte(padded(fmt.Sprint(i), MaxKeyBytes)), TTL: 1000})
	}
	c.store.Apply(c.stamp+2e9, nil)
	if bytes := (keys - c.store.Len()) * MaxKeyBytes; bytes == 0 || bytes > expiredPerEmptyEntry*shortKeyBytes {
		t.Errorf("one entry has removed %d bytes of keys", bytes)
	}
}

func TestWatchNoticesALongKeyThatCameAndWent(t *testing.T) {
	c := newClientAt(t, LimitsLevel)
	since := c.stamp
	keys := []string{"short", padded("a", 70_000), padded("b", MaxKeyBytes)}
	for _, key := range keys {
		c.eval(op(Put, key, "v"))
		c.eval(op(Delete, key, ""))
	}
	c.store = loaded(t, c.store, all(c.store.Snapshot(), 1<<20))
	for i := range 4 * removals.Buckets {
		if key := fmt.Append(nil, "other", i); c.store.cameAndWent(key, since) {
			t.Fatalf("%s counts as removed", key)
		}
	}
	for _, key := range append(keys, padded("untouched", MaxKeyBytes)) {
		guard := Op{Kind: Require, Key: []byte(key), Since: since}.ForWatch()
		if code := c.eval(Op{Kind: Begin}, guard).Code; (code == OK) == slices.Contains(keys, key) {
			t.Errorf("the guard of a key of %d bytes: %v", len(key), code)
		}
	}
}
