package store

import (
	"fmt"
	"slices"
	"strconv"
	"testing"
)

// Below FencingLevel, the script starts again, as it does in earlier releases.
func TestLoggedScanContinuesAtDeletedKeyAfterSnapshot(t *testing.T) {
	for level, want := range map[uint64]string{FencingLevel - 1: "*1 $4 {c}1", FencingLevel: "*1 $4 {c}3"} {
		c := newScanClient(t, level)
		const page = "return redis.call('scan', ARGV[1], 'match', '{c}*', 'count', 1)[2]"
		c.logs("*1 $4 {c}1", script(page, "0"))
		c.logs(":1", lineOp("del {c}2"))
		c.store = loaded(t, c.store, slices.Collect(slices.Chunk(all(c.store.Snapshot(), 100), 1))...)
		c.logs(want, script(page, strconv.FormatUint(scriptCursor(c.store.Layout(), 1, "{c}2"), 10)))
	}
}

func withNumberedKeys(t *testing.T, count int) *client {
	var keys []string
	for i := range count {
		keys = append(keys, fmt.Sprintf("%04d", i))
	}
	return filled(t, keys...)
}

// pageAt returns a page of one key for the cursor of a key, or the first page.
func (c *client) pageAt(key []byte) *Result {
	o := Op{Kind: Scan, Limit: 1}
	if key != nil {
		o.Cursor = Cursor(key, longCursorBits)
	}
	encoded, _ := c.store.ReadAt(Command{Ops: []Op{o}}.AppendTo(nil), 0)
	return &c.decode(slices.Clone(encoded)).Results[0]
}

func TestPagesDoubleWhileScansStartAgain(t *testing.T) {
	c := withNumberedKeys(t, 100)
	for _, want := range []int{16, 32, 64, 128, 16} {
		if got := c.pageAt([]byte("forgotten")).ExtraKeys(); got != want {
			t.Errorf("a page grows by %d keys, want %d", got, want)
		}
	}
}

func TestFastScanNeitherGrowsNorDisplacesSlowScan(t *testing.T) {
	c := withNumberedKeys(t, 2*maxScanEnds)
	slow := c.pageAt(nil).Next
	c.do(op(Delete, string(slow), ""))
	for page := c.pageAt(nil); page.Next != nil; page = c.pageAt(page.Next) {
		if page.ExtraKeys() > 0 {
			t.Fatalf("the page before %s grows although nothing is written", page.Next)
		}
	}
	if got := c.pageAt(slow).Keys[0]; string(got) != "0002" {
		t.Errorf("the slow scan continues at %s", got)
	}
}
