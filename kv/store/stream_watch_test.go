package store

import (
	"strings"
	"testing"
)

func TestWatchIgnoresOnlyTheConsumersOfAStream(t *testing.T) {
	const consume = "xreadgroup group g c streams a >"
	rows := []struct {
		level uint64
		entry string
		want  Code
	}{
		{FidelityLevel, consume + "; xack a g 1-1; xgroup destroy a g", OK},
		{PacingLevel, consume, Mismatch},
		{FidelityLevel, "xadd a 2-1 f v; " + consume, Mismatch},
		{FidelityLevel, consume + "; pexpire a 9000; " + consume, Mismatch},
		{FidelityLevel, "rename a b; rename b a", Mismatch},
		{FidelityLevel, "del a; xgroup create a g 0 mkstream", Mismatch},
		{FidelityLevel, "swap; swap", Mismatch},
	}
	for _, row := range rows {
		p := newPair(t)
		for _, c := range p.stores {
			c.stamp++
			c.store.Apply(c.stamp, RaiseCommand(row.level))
		}
		source, key := p.stores[0], []byte(leavingKey)
		source.logAt(roundTime, lineOp("xadd a 1-1 f v"))
		source.logAt(roundTime, lineOp("xgroup create a g 0"))
		read := source.logAt(roundTime, Op{Kind: Exists, Key: key}.ForWatch(), Op{Kind: Exists, Key: key}).Results
		watched := Op{Kind: Require, Key: key, Version: read[0].Version}.ForWatch()
		exact := Op{Kind: Require, Key: key, Version: read[1].Version}
		var ops []Op
		for line := range strings.SplitSeq(row.entry, "; ") {
			if line == "swap" {
				ops = append(ops, Op{Kind: Swap, OtherDB: 1})
			} else {
				ops = append(ops, lineOp(line))
			}
		}
		source.logAt(roundTime, ops...)
		check := func(c *client, when string) {
			if got := c.logAt(roundTime, watched, exact).Results; got[0].Code != row.want || got[1].Code != Mismatch {
				t.Errorf("level %d, %q, %s: got %v, want %v and a mismatch", row.level, row.entry, when, got, row.want)
			}
		}
		check(source, "at once")
		p.prepare(KeyRange{})
		p.release(true)
		check(p.stores[1], "after a snapshot and a move")
	}
}
