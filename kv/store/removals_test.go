package store

import (
	"fmt"
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/data/removals"
	"github.com/understudy-kv/understudy/ring"
)

func watchOf(key string, since uint64) Op { return Op{Kind: Require, Key: []byte(key), Since: since} }

func TestWatchIgnoresRemovalsOfOtherKeys(t *testing.T) {
	for _, level := range []uint64{FidelityLevel - 1, FidelityLevel} {
		c := newClient(t)
		c.raise(level)
		since, aborts := c.stamp, 0
		for i := range 1000 {
			key := fmt.Sprint("other", i)
			c.logAt(roundTime, op(Put, key, ""), op(Delete, key, ""))
		}
		c.store = loaded(t, c.store, all(c.store.Snapshot(), 1<<10))
		for i := range 1000 {
			c.logs("mismatch", watchOf(fmt.Sprint("other", i), since))
			if c.read(watchOf(fmt.Sprint("job", i), since)) != "ok" {
				aborts++
			}
		}
		if (aborts == 0) != (level == FidelityLevel) {
			t.Errorf("level %d: %d needless aborts", level, aborts)
		}
	}
}

func TestWatchIgnoresWritesThatWereUndone(t *testing.T) {
	for _, lines := range [][]string{{"set k v", "del k"}, {"set k v pxat 1", "get k"}} {
		c := newClient(t)
		c.raise(FidelityLevel)
		watch := watchOf("k", c.stamp)
		c.logAt(roundTime, begin, lineOp(lines[0]), lineOp(lines[1]), Op{Kind: Require, Version: 1})
		c.logs("ok", watch)
		c.logAt(roundTime, stepOps(stepID(1, 1), StepID{}, lines...)...)
		c.logAt(roundTime, stepOps(stepID(2, 0), StepID{})...)
		c.logs("ok", watch)
		c.logs("aborted aborted aborted mismatch", begin, lineOp(lines[0]), lineOp(lines[1]), watch)
	}
}

// moveWithRemovals places all keys by two partitions.
func (p *pair) moveWithRemovals(commit bool) {
	var keys KeyRange
	var exports []removals.Transfer
	var arriving [2][]byte
	p.round++
	for i := range p.stores {
		results := p.step(i, 1, keys.Op(ExportRange, 2, 1<<20), keys.Op(ExportRemovals, 2, 1<<20))
		export, _ := removals.DecodeTransfer(results[1].Value)
		exports = append(exports, export)
		arriving[1-i] = results[0].RangeExport().Moved
	}
	move := removals.Move{Before: p.layout, After: ring.Layout{Number: 1, Count: 2}}
	for i, t := range removals.Distribute(move, exports) {
		p.step(i, 2, ImportKeysOp(arriving[i]), keys.SetLayoutOp(move.After), keys.ImportRemovalsOp(t.AppendTo(nil)))
	}
	p.release(commit)
}

func TestWatchSeesAForgottenKeyThatMovedBeforeItsRemoval(t *testing.T) {
	p := newPair(t)
	for _, c := range p.stores {
		c.raise(FidelityLevel)
	}
	watch, destination := watchOf(leavingKey, p.stores[0].stamp), p.stores[1]
	p.stores[0].logs("ok", op(Put, leavingKey, ""))
	p.moveWithRemovals(true)
	destination.logs(":1", op(Delete, leavingKey, ""))
	long := fmt.Sprintf("{%s}%16000d", leavingKey, 0)
	for range 2 * removals.PartitionBytes / len(long) {
		destination.logs("ok :1", op(Put, long, ""), op(Delete, long, ""))
	}
	destination.logs("mismatch", watch)
}

func TestWatchOfAnAbsentKeySurvivesAMove(t *testing.T) {
	swap := Op{Kind: Swap, OtherDB: 1}
	for name, test := range map[string]struct {
		between []Op
		want    [2]string // for a key that stays, and for a key that leaves
	}{
		"other keys":    {[]Op{lineOp("set c 1"), lineOp("del c"), lineOp("set d 1"), lineOp("del d")}, [2]string{"ok", "ok"}},
		"staying key":   {[]Op{lineOp("set b 1"), lineOp("del b")}, [2]string{"mismatch", "ok"}},
		"leaving key":   {[]Op{lineOp("set a 1"), lineOp("del a")}, [2]string{"ok", "mismatch"}},
		"expired":       {[]Op{lineOp("set a 1 pxat 1")}, [2]string{"ok", "mismatch"}},
		"swapped twice": {[]Op{swap, swap}, [2]string{"mismatch", "mismatch"}},
		"other swap":    {[]Op{swap.in(2)}, [2]string{"ok", "ok"}},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPair(t)
			for _, c := range p.stores {
				c.raise(FidelityLevel)
			}
			since := p.stores[0].stamp
			for _, o := range test.between {
				p.stores[0].logAt(roundTime, o)
			}
			p.moveWithRemovals(false)
			p.moveWithRemovals(true)
			for i, key := range []string{"b", leavingKey} {
				c := p.stores[i]
				c.store = loaded(t, c.store, all(c.store.Snapshot(), 7))
				c.logs(test.want[i], watchOf(key, since))
			}
		})
	}
}
