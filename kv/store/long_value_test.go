package store

import (
	"bytes"
	"math"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/data/table"
)

// long appends to "k" until its value is longer than a command or a reply can be.
func long(t *testing.T) (c *client, size int64) {
	c = newClient(t)
	c.do(op(Put, "k", strings.Repeat("a", MaxValueBytes)))
	c.expect("ok 8388612 v1002", Op{Kind: Append, Key: []byte("k"), Value: []byte("tail"), Long: true})
	return c, MaxValueBytes + 4
}

func TestLongValueNeedsRange(t *testing.T) {
	c, _ := long(t)
	c.expect("only-ranges 8388612 v1002", op(Get, "k", ""))
	c.expect("only-ranges 8388612 v1002", op(Put, "k", "").old())
	c.expect("only-ranges 8388612 v1002", op(Delete, "k", "").old())
	c.expect("ok 8388612 v1002; not-a-number v1002", op(Length, "k", ""), add("k", 1))
	c.expect(`ok "atail" 8388612 v1002`, Op{Kind: Range, Key: []byte("k"), Offset: -5})
	c.expect(`ok "ta" 8388612 v1002`, Op{Kind: Range, Key: []byte("k"), Offset: MaxValueBytes, Until: -2})
	c.expect("too-large 8388612 v1002", Op{Kind: Range, Key: []byte("k"), Until: MaxValueBytes + 1})
	c.expect("mismatch v1002", op(Put, "k", "").when(IfValue, strings.Repeat("a", MaxValueBytes)))
	c.expect("ok 1", op(Delete, "k", ""))
	c.expect("absent", Op{Kind: Range, Key: []byte("k")})
}

func TestLongestRange(t *testing.T) {
	c, _ := long(t)
	query := Command{Ops: []Op{{Kind: Range, Key: []byte("k"), Offset: 4}}}
	result := c.decode(c.store.Read(query.AppendTo(nil))).Results[0]
	if result.Code != OK || len(result.Value) != MaxValueBytes || !bytes.HasSuffix(result.Value, []byte("atail")) {
		t.Errorf("%v", result)
	}
}

// Three ranges of the maximum length do not fit into one reply.
func TestRangesOfOneReply(t *testing.T) {
	c, _ := long(t)
	part := Op{Kind: Range, Key: []byte("k"), Until: MaxValueBytes}
	results := c.decode(c.store.Read(Command{Ops: []Op{part, part, part}}.AppendTo(nil))).Results
	if results[1].Code != OK || results[2].Code != TooLarge {
		t.Errorf("%v", results)
	}
}

func TestLongIsOptIn(t *testing.T) {
	c := newClient(t)
	c.do(op(Put, "k", strings.Repeat("a", MaxValueBytes)))
	write := Op{Kind: Overwrite, Key: []byte("k"), Offset: MaxValueBytes - 1, Value: []byte("bc")}
	c.expect("too-large v1001", op(Append, "k", "x"))
	c.expect("too-large v1001", write)
	write.Long = true
	c.expect("ok 8388609 v1004", write)
	c.expect("too-large v1004", op(Append, "k", ""))
	c.expect(`ok "abc" 8388609 v1004`, Op{Kind: Range, Key: []byte("k"), Offset: -3})
}

func TestMaxLongBytes(t *testing.T) {
	c := newClient(t)
	c.do(op(Put, "k", ""))
	r := c.store.records.Get([]byte("k"))
	c.store.records.Overwrite(r, MaxLongBytes-1, nil) // the padding takes almost no memory, because its chunks are shared
	at := func(offset int64, value string) Op {
		return Op{Kind: Overwrite, Key: []byte("k"), Offset: offset, Value: []byte(value), Long: true}
	}
	c.expect("ok 536870912 v1002", Op{Kind: Append, Key: []byte("k"), Value: []byte("z"), Long: true})
	c.expect("too-large v1002", Op{Kind: Append, Key: []byte("k"), Value: []byte("z"), Long: true})
	c.expect("ok 536870912 v1004", at(MaxLongBytes-1, "y"))
	c.expect("too-large v1004; too-large v1004; too-large v1004",
		at(MaxLongBytes-1, "xx"), at(MaxLongBytes+1, ""), at(math.MaxInt64, "x"))
	c.expect(`ok "\x00y" 536870912 v1004`, Op{Kind: Range, Key: []byte("k"), Offset: -2})
	c.expect("ok 536870912 v1007", at(0, "x"))
	c.expect(`ok "\x00" 536870912 v1007`, Op{Kind: Range, Key: []byte("k"), Offset: table.ChunkBytes, Until: table.ChunkBytes + 1})
}

func TestMaxPaddingBytes(t *testing.T) {
	c := newClient(t)
	at := func(key string, offset int64) Op {
		return Op{Kind: Overwrite, Key: []byte(key), Offset: offset, Long: true, Value: []byte("x")}
	}
	c.expect("too-large", at("a", MaxPaddingBytes+1))
	c.expect("ok 8388609 v1002; too-large; ok 1 v1002", at("a", MaxPaddingBytes), at("b", 1), at("c", 0))
	c.expect("ok 2 v1003", at("b", 1))
}

func TestScanOfLongValue(t *testing.T) {
	c, size := long(t)
	c.do(op(Put, "j", "1"), op(Put, "l", "2"))
	page := func(from string, values bool) string {
		query := Command{Ops: []Op{{Kind: Scan, Key: []byte(from), WithValues: values}}}
		r := c.decode(c.store.Read(query.AppendTo(nil))).Results[0]
		if r.Code == OnlyRanges && (r.Number != size || len(r.Values) > 0) {
			t.Errorf("%v", r)
		}
		return r.Code.String() + " " + string(bytes.Join(r.Keys, []byte(" "))) + " next=" + string(r.Next)
	}
	for _, scan := range [][2]string{
		{"", "ok j next=k"}, {"k", "only-ranges k next=l"}, {"l", "ok l next="},
	} {
		if got := page(scan[0], true); got != scan[1] {
			t.Errorf("from %q: %s, want %s", scan[0], got, scan[1])
		}
	}
	if got := page("", false); got != "ok j k l next=" {
		t.Errorf("without values: %s", got)
	}
}

// A later write in the same command must not change the bytes that a Range has returned.
func TestReadBeforeWriteInOneCommand(t *testing.T) {
	c := newClient(t)
	c.do(op(Put, "k", "abcdef"))
	c.expect(`ok "bcd" 6 v1001; ok 6 v1002; ok 8 v1002; ok "axydefgh" v1002`,
		Op{Kind: Range, Key: []byte("k"), Offset: 1, Until: 4},
		Op{Kind: Overwrite, Key: []byte("k"), Offset: 1, Value: []byte("xy")},
		op(Append, "k", "gh"), op(Get, "k", ""))
}

func TestSnapshotOfLongValue(t *testing.T) {
	c, size := long(t)
	snapshot := c.store.Snapshot()
	c.do(Op{Kind: Overwrite, Key: []byte("k"), Offset: size / 2, Value: []byte("changed"), Long: true})
	twin, _ := long(t)
	var pieces [][]byte
	for more := true; more; {
		var piece []byte
		piece, more = snapshot.Next(100_000)
		pieces = append(pieces, piece)
	}
	loaded(t, twin.store, pieces...)
}
