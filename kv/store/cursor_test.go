package store

import (
	"fmt"
	"math/bits"
	"strconv"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/ring"
)

func TestScanCursors(t *testing.T) {
	for _, partitions := range []int{1, 3, 64, 4096, ring.Slots} {
		long, short := ScanCursor(partitions-1, partitions, []byte("key")), scriptCursor(ring.Layout{Count: partitions}, partitions-1, "key")
		if long >= 1<<53 || (short >= 1e14 && partitions < ring.Slots) {
			t.Errorf("%d partitions: the cursors %d and %d are too long", partitions, long, short)
		}
		c := filled(t, "other", "key")
		for _, cursor := range []uint64{long, short} {
			if p, position := ParseScanCursor(cursor, partitions); p != partitions-1 || c.store.findCursor(position) != "key" {
				t.Errorf("%d partitions: cursor %d is %d in partition %d", partitions, cursor, position, p)
			}
		}
		for _, foreign := range []uint64{uint64(partitions), 99999999, Cursor([]byte("key"), 45), 1 << 53, 1<<64 - 1} {
			if p, position := ParseScanCursor(foreign, partitions); p != 0 || position != 0 {
				t.Errorf("%d partitions: cursor %d does not start again", partitions, foreign)
			}
		}
	}
}

// newScanClient returns partition 1 of 4, which holds the hash tag c.
func newScanClient(t *testing.T, level uint64) *client {
	c := newClient(t)
	c.stamp++
	c.store.Apply(c.stamp, RaisePartition(level, 1, 4))
	c.logs("ok ok ok", lineOp("set {c}1 v"), lineOp("set {c}2 v"), lineOp("set {c}3 v"))
	return c
}

func TestScriptInOnePartitionAcceptsEveryCursor(t *testing.T) {
	c := newScanClient(t, CorrectionLevel)
	for cursor, want := range map[uint64]string{
		0: "{c}1 {c}2 {c}3", 1: "{c}1 {c}2 {c}3", 2: "", ScanCursor(0, 4, []byte("b")): "{c}1 {c}2 {c}3",
		ScanCursor(1, 4, []byte("{c}2")): "{c}2 {c}3", scriptCursor(ring.Layout{Count: 4}, 1, "{c}3"): "{c}3", ScanCursor(3, 4, []byte("a")): "",
	} {
		text := "return table.concat(redis.call('scan', ARGV[1], 'match', '{c}*')[2], ' ')"
		c.logs(strings.TrimSpace(fmt.Sprintf("$%d %s", len(want), want)), script(text, strconv.FormatUint(cursor, 10)))
	}
}

func TestCursorOfScriptDependsOnLevel(t *testing.T) {
	for level, want := range map[uint64]uint64{CorrectionLevel - 1: Cursor([]byte("{c}2"), 45), CorrectionLevel: scriptCursor(ring.Layout{Count: 4}, 1, "{c}2")} {
		newScanClient(t, level).logs(fmt.Sprint(":", want), script("return tonumber(redis.call('scan', 0, 'match', '{c}*', 'count', 1)[1])"))
	}
}

func TestScriptContinuesScanAtKeyThatItHasDeleted(t *testing.T) {
	newScanClient(t, CorrectionLevel).logs("*1 $4 {c}3", script(`local cursor = redis.call('scan', 0, 'match', '{c}*', 'count', 1)[1]
		redis.call('del', '{c}2')
		return redis.call('scan', cursor, 'match', '{c}*')[2]`))
}

// Only the replica that has answered a read knows where its scan ended, so a logged script must not use that.
func TestLoggedScriptIgnoresScansOfReads(t *testing.T) {
	c := newScanClient(t, CorrectionLevel)
	c.scan(Op{Limit: 1})
	c.logs(":1", lineOp("del {c}2"))
	cursor := strconv.FormatUint(ScanCursor(1, 4, []byte("{c}2")), 10)
	c.logs("*2 $4 {c}1 $4 {c}3", script("return redis.call('scan', ARGV[1], 'match', '{c}*')[2]", cursor))
}

func TestScriptCursorAvoidsKeyWithCursorOfLowerKey(t *testing.T) {
	const partitions = 4096 // this count leaves 32 bits of a cursor for the hash
	seen := map[uint64]string{}
	var low, high string
	for i := 0; low == ""; i++ {
		high = fmt.Sprintf("{c}%07d", i)
		cursor := scriptCursor(ring.Layout{Count: partitions}, 0, high)
		low, seen[cursor] = seen[cursor], high
	}
	c := newClient(t)
	c.stamp++
	c.store.Apply(c.stamp, RaisePartition(CorrectionLevel, ring.Partition(ring.Slot([]byte("c")), partitions), partitions))
	c.logs("ok ok", op(Put, low, ""), op(Put, high, ""))
	c.logs("$1 0", script("return redis.call('scan', 0, 'match', '{c}*', 'count', 1)[1]"))
}

func TestMaskedCursorsMatchOnlyTheirOwnPlacement(t *testing.T) {
	ruled := func(count int, prefix string, slot uint16) ring.Layout {
		rules, _ := ring.NewRules(ring.Rule{Prefix: prefix, Slot: slot})
		return ring.Layout{Number: 1, Count: count, Rules: rules}
	}
	layouts := []ring.Layout{ruled(16, "a", 0), ruled(16, "a", 9000), ruled(16, "b", 0), ruled(15, "a", 0), {Number: 1, Count: ring.Slots}}
	for _, short := range []bool{false, true} {
		for _, key := range [][]byte{nil, []byte("key")} {
			for _, issued := range layouts {
				for _, used := range layouts {
					partition, position := ParseLayoutCursor(layoutCursor(issued, 7, key, short), used)
					page := Result{Code: OK}
					if position != 0 && position == Cursor(key, bits.Len64(position)-1) {
						page.Value = key
					}
					restarts := partition == AllPartitions || ScanMustRestart(used, partition, position, &page)
					if restarts != (used != issued) || (!restarts && partition != 7) {
						t.Errorf("the cursor of %q in %v means %d, %x in %v", key, issued, partition, position, used)
					}
				}
			}
		}
	}
}

func TestLoggedScriptsFollowMaskedCursorsFromTheirLevel(t *testing.T) {
	rules, _ := ring.NewRules(ring.Rule{Prefix: "q:"})
	layout := ring.Layout{Number: 1, Count: 4, Rules: rules}
	const count = "return #redis.call('scan', ARGV[1], 'match', '{c}*')[2]"
	for level, want := range map[uint64]string{FidelityLevel - 1: ":3", FidelityLevel: ":2"} {
		c := newScanClient(t, level)
		c.store.place.layout = layout
		c.logs(want, script(count, fmt.Sprint(scriptCursor(layout, 1, "{c}2"))))
		c.logs(":3", script(count, fmt.Sprint(scriptCursor(layout, 2, "other"))))
		c.logs(fmt.Sprint(":", Cursor([]byte("{c}2"), shortMergedBits)),
			script("return tonumber(redis.call('scan', 0, 'match', '{c}*', 'count', 1)[1])"))
	}
}
