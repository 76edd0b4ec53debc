package store

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/reply"
)

// shortestArgs returns the fewest arguments that a command accepts.
func shortestArgs(c *redis.Command) [][]byte {
	args := bytes.Split([]byte(c.Name), []byte("|"))
	for !c.Accepts(len(args)) {
		args = append(args, []byte("1"))
	}
	return args
}

func TestEveryRowTranslatesAtItsLevel(t *testing.T) {
	for _, c := range redis.Table() {
		var tr Translation
		args := shortestArgs(c)
		problem := tr.Translate(c, args, false)
		command := Command{Ops: tr.Ops, Session: Session{ID: 1, Serial: 1}}
		if err := command.Validate(); problem != "" || err != nil || redis.Find(args) != c {
			t.Errorf("%s: %q, %v", c.Name, problem, err)
		}
		if command.Level() != c.Level || command.IsWrite() != c.Is(redis.Write) || has(tr.Ops, Do) == c.Is(redis.Typed) {
			t.Errorf("%s has level %d and flags %b, but becomes %+v of level %d", c.Name, c.Level, c.Flags, tr.Ops, command.Level())
		}
	}
}

// Which typed commands a store accepts as a Do is part of the log's format.
func TestTypedCommandsInTheLog(t *testing.T) {
	acceptedFrom := map[string]uint64{"mset": TypesLevel, "mget": LargeLevel, "del": LargeLevel, "exists": LargeLevel}
	for _, level := range []uint64{FirstLevel, TypesLevel, LargeLevel} {
		c := newClient(t)
		c.raise(level)
		for i, row := range redis.Table() {
			if !row.Is(redis.Typed) {
				continue
			}
			op, from := DoOp(shortestArgs(row)), acceptedFrom[row.Name]
			got := c.apply(Command{Ops: []Op{op}, Session: Session{ID: uint64(i + 1), Serial: 1}}).Verdict
			if (got == Applied) != (from != 0 && level >= from) || op.Quick() {
				t.Errorf("level %d: a Do %s is %v, and quick: %v", level, row.Name, got, op.Quick())
			}
		}
	}
}

func TestTranslationOfOneKeyDoesNotAllocate(t *testing.T) {
	tr, w, results := Translation{Ops: make([]Op, 1)}, reply.Writer{Buf: make([]byte, 64)}, []Result{{Code: OK}}
	for _, command := range []string{"get k", "set k v", "set k v nx px 100", "incrby k 5", "del k"} {
		args := bytes.Fields([]byte(command))
		if n := testing.AllocsPerRun(10, func() {
			w.Buf = w.Buf[:0]
			tr.Translate(redis.Find(args), args, false)
			tr.Render(&w, results)
		}); n > 0 {
			t.Errorf("%s: %v allocations", command, n)
		}
	}
}

func TestSplitKeepsTheOrderOfKeys(t *testing.T) {
	for _, keys := range []int{7, MaxOps + 1} {
		stores := []*client{newClient(t), newClient(t), newClient(t)}
		partitionOf := func(key []byte) int { return int(key[len(key)-1]) % len(stores) }
		for _, c := range stores {
			c.raise(LargeLevel)
		}
		session := uint64(0)
		apply := func(ops ...Op) []Result {
			session++
			return stores[partitionOf(ops[0].Key)].apply(Command{Ops: ops, Session: Session{ID: session, Serial: 1}}).Results
		}
		var names [][]byte
		for i := range keys {
			names = append(names, fmt.Append(nil, i))
		}
		apply(op(Put, "1", "one"))
		apply(op(Put, "2", "two"))
		for _, row := range []struct{ name, want string }{
			{"mget", fmt.Sprintf("*%d\r\n_\r\n$3\r\none\r\n$3\r\ntwo\r\n%s", keys, strings.Repeat("_\r\n", keys-3))},
			{"touch", ":2\r\n"}, {"unlink", ":2\r\n"}, {"exists", ":0\r\n"},
		} {
			var tr Translation
			args := slices.Insert(slices.Clone(names), 0, []byte(row.name))
			tr.Translate(redis.Find(args), args, true)
			var results [][]Result
			for _, ops := range tr.Split(partitionOf) {
				results = append(results, apply(ops...))
			}
			w := reply.Writer{RESP3: true}
			tr.Render(&w, tr.Join(results))
			if string(w.Buf) != row.want || len(results) != len(stores) {
				t.Errorf("%s of %d keys in %d parts: %.80q", row.name, keys, len(results), w.Buf)
			}
		}
	}
}
