package store

import "testing"

// A read across partitions skips its second pass unless the version or ChangedAt shows a change.
func TestAReadShowsEveryChangeOfItsKey(t *testing.T) {
	put, other := op(Put, "k", "v"), op(Put, "other", "v")
	for name, test := range map[string]struct {
		before, after []Op
		shows         bool
	}{
		"another key is written":         {[]Op{put}, []Op{other}, false},
		"another key is removed":         {[]Op{put, other}, []Op{op(Delete, "other", "")}, false},
		"an absent key stays absent":     {[]Op{put, op(Delete, "k", "")}, []Op{other}, false},
		"it is written":                  {[]Op{put}, []Op{put}, true},
		"it is removed":                  {[]Op{put}, []Op{op(Delete, "k", "")}, true},
		"it is renamed":                  {[]Op{put}, []Op{redisOp("rename k {k}2")}, true},
		"it is flushed":                  {[]Op{put}, []Op{{Kind: Clear}}, true},
		"it is swapped out":              {[]Op{put}, []Op{swapOp(0, 1)}, true},
		"it is swapped in":               {[]Op{put.in(1)}, []Op{swapOp(0, 1)}, true},
		"its last element is taken away": {[]Op{redisOp("rpush k a")}, []Op{redisOp("lpop k")}, true},
	} {
		for _, reloads := range []bool{false, true} {
			c := newDatabaseClient(t)
			c.do(test.before...)
			known := c.stamp
			c.do(test.after...)
			if reloads {
				c.store = loaded(t, c.store, all(c.store.Snapshot(), 1<<10))
			}
			c.store.place = placement{partitions: 2}
			if !c.store.place.owns([]byte("k")) {
				c.store.place.partition = 1
			}
			r := c.decode(c.store.Read(Command{Ops: []Op{op(Exists, "k", "")}}.AppendTo(nil)))
			if shows := max(r.ChangedAt, r.Results[0].Version) > known; shows != (test.shows || reloads) || r.ChangedAt == 0 {
				t.Errorf("%s, with a snapshot %v: got %+v after the stamp %d", name, reloads, r, known)
			}
		}
	}
}
