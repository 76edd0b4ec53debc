package store

import (
	"fmt"
	"strings"
	"testing"
)

func newPacingClient(t *testing.T) *client {
	c := newClient(t)
	c.store.level = PacingLevel
	return c
}

// restored is like loaded, but compares the store with nothing.
func restored(t *testing.T, snapshot []byte) *Store {
	loader := New().Loader()
	_ = loader.Add(snapshot) // Store fails too
	s, err := loader.Store()
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestHowManyKeysAnEntryExpires(t *testing.T) {
	const keys = 5000
	fields := redisOp("hexpire h 1 fields 3 a b c")
	for _, test := range []struct {
		level, now uint64
		ops        []Op
		want       int
	}{
		{AvailabilityLevel, 200, nil, 4096},
		{AvailabilityLevel, 200, []Op{fields}, 65},
		{PacingLevel, 200, nil, 256},
		{PacingLevel, 200, []Op{op(Delete, "k", "")}, 9},
		{PacingLevel, 200, []Op{fields}, 21},
		{PacingLevel, 200 + hurryAfter, nil, 4096},
	} {
		c := newPacingClient(t)
		c.store.level = test.level
		for i := range keys {
			c.at(100, expiring(fmt.Sprint(i), 10))
		}
		c.at(test.now, test.ops...)
		if got := keys - c.store.Len(); got != test.want {
			t.Errorf("level %d, time %d, %v: %d keys were removed, want %d", test.level, test.now, test.ops, got, test.want)
		}
	}
}

func TestALockedKeyDoesNotHurryExpiry(t *testing.T) {
	const late = 200 + hurryAfter
	c := newPacingClient(t)
	c.at(100, expiring("locked", 10))
	for i := range 2 * expiredPerEmptyEntry {
		c.at(100, expiring(fmt.Sprint(i), late))
	}
	c.stamp++
	step := Command{Large: true, Session: Session{2, 1, 1, 0}, Ops: []Op{StepHeader{ID: StepID{1, 1, 1}, Time: 100}.Op(Step), add("locked", 1)}}
	c.store.Apply(c.stamp, WithTime(step.AppendTo(nil), c.stamp, 100*millisecond))
	c.at(late)
	restarted := *c
	restarted.store = restored(t, all(c.store.Snapshot(), 1<<20))
	for _, replica := range []*client{c, &restarted} {
		replica.at(late + 200)
		if got := replica.store.Len(); got != expiredPerEmptyEntry+1 {
			t.Errorf("%d keys are left, want %d", got, expiredPerEmptyEntry+1)
		}
	}
}

func TestScanWithoutMatchesEndsEarlyOnlyInReads(t *testing.T) {
	c := newPacingClient(t)
	for i := range 3000 {
		c.do(op(Put, fmt.Sprintf("%04d", i), ""))
	}
	for limit, want := range map[int]string{10: "1024", 2000: "2000"} {
		scan := Command{Ops: []Op{{Kind: Scan, Match: []byte("*x"), Limit: limit}}}
		if got := c.decode(c.store.Read(scan.AppendTo(nil))).Results[0].Next; string(got) != want {
			t.Errorf("a read with the limit %d stopped at %q, want %s", limit, got, want)
		}
		if got := c.apply(scan).Results[0].Next; got != nil {
			t.Errorf("a logged scan stopped at %q", got)
		}
	}
}

// Reads may use a remembered answer, and entries of the log never do.
func TestRememberedAnswersFollowTheirValues(t *testing.T) {
	c := newPacingClient(t)
	numbers := func(n int) (list string) {
		for i := range n {
			list += fmt.Sprint(" ", i)
		}
		return list
	}
	inOtherDB := func(o Op) Op {
		o.DB = 1
		return o
	}
	count := redisOp("pfcount k")
	for _, writes := range [][]Op{
		{redisOp("pfadd k" + numbers(100)), inOtherDB(redisOp("pfadd k" + numbers(200))), redisOp("hset h" + numbers(200))},
		{{Kind: Swap, OtherDB: 1}},
		{{Kind: Swap, OtherDB: 1}},
		{redisOp("pfadd k a b c"), count, redisOp("pfadd k" + numbers(300))},
		{redisOp("hset h 0 " + strings.Repeat("x", 65))},
		{op(Append, "k", "damage")},
	} {
		c.do(writes...)
		for _, o := range []Op{count, count, inOtherDB(count), count, redisOp("object encoding h")} {
			command := Command{Ops: []Op{o}}
			got := c.decode(c.store.Read(command.AppendTo(nil))).Results[0]
			fresh := loaded(t, c.store, all(c.store.Snapshot(), 1<<20))
			want := c.decode(fresh.Read(command.AppendTo(nil))).Results[0]
			if string(got.Value) != string(want.Value) || got.Steps != want.Steps {
				t.Errorf("%v gave %q in %d steps, want %q in %d", o, got.Value, got.Steps, want.Value, want.Steps)
			}
		}
	}
}

func TestShortReadOfADatabaseNeedsItsLayout(t *testing.T) {
	c := newPacingClient(t)
	for assumes, want := range []bool{false, true, false} {
		if got := c.store.ReadShort(&ShortRead{Ops: []Op{{Kind: Size}}, Assumes: uint64(assumes)}, 0); got != want {
			t.Errorf("a read that assumes %d was answered: %t", assumes, got)
		}
	}
}
