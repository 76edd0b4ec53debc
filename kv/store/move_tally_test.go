package store

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/data/table"
)

// Clients write on both sides of a change, also through tables that are replaced, and the stores restart at each move.
func TestStoresCountWhatAChangeHasYetToPass(t *testing.T) {
	p, random := newPair(t), rand.New(rand.NewPCG(1, 1))
	source := p.stores[0]
	commands := []string{"set %s 1", "set %s 12345", "append %s more", "del %s", "sadd %s member", "move %s 3", "copy %[1]s %[1]s db 2"}
	from := ""
	for _, until := range []string{"{b}2", "{b}35", "{b}5", "{b}7", "{b}9"} {
		p.prepare(KeyRange{from, until})
		p.release(true)
		from = until
		for i := range 300 {
			key := fmt.Sprint("{b}", random.IntN(100))
			source.logAt(roundTime, lineOp(fmt.Sprintf(commands[random.IntN(len(commands))], key)))
			if i == 100 && until == "{b}5" {
				source.logAt(roundTime, Op{Kind: Clear})
			}
			for _, rest := range []KeyRange{{From: until}, {From: until + "5"}, {From: "{b}1", Until: until}} {
				checkRest(t, source, rest)
			}
		}
		if placed, _ := countRange(source.store, KeyRange{Until: until}); source.store.PlacedKeys() != placed {
			t.Fatalf("the store counts %d keys before %q, but has %d", source.store.PlacedKeys(), until, placed)
		}
	}
}

func checkRest(t *testing.T, c *client, rest KeyRange) {
	t.Helper()
	got := c.decode(c.store.Read(Command{Ops: []Op{rest.Op(MeasureRange, 2, 0)}}.AppendTo(nil))).Results[0].RangeMeasurement()
	if keys, bytes := countRange(c.store, rest); !got.Counted || got.Keys != keys || got.Bytes != bytes {
		t.Fatalf("%q has %d keys and %d bytes, but the store counts %d and %d", rest, keys, bytes, got.Keys, got.Bytes)
	}
}

func countRange(s *Store, keys KeyRange) (records, bytes int) {
	for _, t := range &s.tables {
		if t == nil {
			continue
		}
		t.Ascend("", func(r *table.Record) bool {
			if keys.Holds([]byte(r.Key)) {
				records, bytes = records+1, bytes+r.MemoryBytes()
			}
			return true
		})
	}
	return records, bytes
}
