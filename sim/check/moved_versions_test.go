package check_test

import (
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/check"
)

// A transaction fails although nobody has written the key that it watched. Only a move after a swap explains that.
func TestWatchFailsOnlyAfterSwapAndMove(t *testing.T) {
	db, split := check.Databases[1], ring.Layout{Number: 1, Count: 2}
	keyIn := func(partition int) []byte {
		key := []byte("{t}")
		for split.Locate(key) != partition {
			key = append([]byte("{t"), key[1:]...)
		}
		return key
	}
	for _, c := range []struct {
		steps     string
		partition int // of the key after the move
		want      check.Verdict
	}{
		{"swap put watch move", 1, check.Pass},
		{"swap put watch", 1, check.Violated},
		{"put watch move", 1, check.Violated},
		{"swap put watch move", 0, check.Violated},
		{"swap put move watch", 1, check.Violated},
		{"move swap put watch", 1, check.Violated},
	} {
		h, key := &check.History{KeysMove: true, Partitions: 1}, keyIn(c.partition)
		p := h.NewProcess()
		for step := range strings.FieldsSeq(c.steps) {
			switch step {
			case "swap":
				p.Invoke(0, store.Op{Kind: store.Swap, Key: key, DB: db, OtherDB: check.Databases[2]})
				p.Answer(0, done)
			case "put":
				p.Invoke(0, store.Op{Kind: store.Put, Key: key, DB: db, Value: []byte("v")})
				p.Answer(0, store.Result{Code: store.OK, Version: 7})
			case "watch":
				p.Invoke(0, store.Op{Kind: store.Get, Key: key, DB: db})
				p.Answer(0, store.Result{Code: store.OK, Version: 7, Value: []byte("v")})
			case "move":
				h.Moved(split)
			}
		}
		p.Invoke(0, store.Op{Kind: store.Begin, Key: key}, store.Op{Kind: store.Require, Key: key, DB: db, Version: 7})
		p.Answer(0, store.Result{Code: store.Aborted}, store.Result{Code: store.Mismatch})
		if got := h.Check(time.Minute).Verdict; got != c.want {
			t.Errorf("%s, with a key of partition %d: got %v, want %v", c.steps, c.partition, got, c.want)
		}
	}
}

func TestSessionMayRequireAVersionThatAMoveHasRaised(t *testing.T) {
	const written = 10
	for _, c := range []struct {
		name     string
		keysMove bool
		db       uint8
		required uint64
		passes   bool
	}{
		{"the written version", true, check.Databases[1], written, true},
		{"a raised version", true, check.Databases[1], written + 1, true},
		{"an older version", true, check.Databases[1], written - 1, false},
		{"keys never move", false, check.Databases[1], written + 1, false},
		{"the database is never swapped", true, 0, written + 1, false},
	} {
		s, key := newSequentialTest(), []byte("x")
		s.KeysMove = c.keysMove
		put := []store.Op{{Kind: store.Put, Key: key, DB: c.db, Value: []byte("v")}}
		s.Track(put)
		s.EntryApplied('x', raft.Entry{Stamp: written}, put, []store.Result{{Code: store.OK, Version: written}})
		read := s.session().Begin('x', []store.Op{{Kind: store.Begin, Key: key}, {Kind: store.Require, Key: key, DB: c.db, Version: c.required}})
		read.Read([]store.Result{done, {Code: store.OK, Version: c.required}}, 0)
		s.Finish()
		if passes := len(s.found) == 0; passes != c.passes {
			t.Errorf("%s: the violations are %v", c.name, s.found)
		}
	}
}
