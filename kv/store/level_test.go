package store

import (
	"bytes"
	"os"
	"testing"
)

func (c *client) raise(level uint64) Verdict {
	c.stamp++
	return c.decode(c.store.Apply(c.stamp, RaiseCommand(level))).Verdict
}

func TestRaise(t *testing.T) {
	c := newClient(t)
	for _, step := range []struct {
		to      uint64
		verdict Verdict
		level   uint64
	}{
		{Level + 1, Invalid, FirstLevel},
		{Level, Applied, Level},
		{Level, Applied, Level},
		{FirstLevel, Applied, Level},
	} {
		if got := c.raise(step.to); got != step.verdict || c.store.Level() != step.level {
			t.Errorf("to level %d: %v at level %d, want %v at %d", step.to, got, c.store.Level(), step.verdict, step.level)
		}
		state := all(c.store.Snapshot(), 64)
		if version, restored := uint64(state[len(stateMagic)]), loaded(t, c.store, bytes.Clone(state)); version != step.level || restored.Level() != step.level {
			t.Errorf("a snapshot at level %d has version %d, and loads at level %d", step.level, version, restored.Level())
		}
	}
}

func TestOperationsWaitForTheirLevel(t *testing.T) {
	c := newClient(t)
	write := Command{Session: Session{ID: 1, Born: c.stamp, Serial: 1}, Ops: []Op{op(Put, "a", "1"), expiring("b", 5)}}
	read := Command{Ops: []Op{redisOp("llen l")}}.AppendTo(nil)
	for i, want := range []Verdict{Invalid, Applied} {
		if got := c.store.Premature(read); got != (want == Invalid) {
			t.Errorf("at level %d: premature is %v", c.store.Level(), got)
		}
		if w, r := c.apply(write).Verdict, c.decode(c.store.Read(read)).Verdict; w != want || r != want || c.store.Len() != 2*i {
			t.Errorf("at level %d: the write is %v, the read %v, and there are %d keys", c.store.Level(), w, r, c.store.Len())
		}
		c.raise(Level)
	}
}

// The first release wrote testdata/state-1, and computed the expected numbers of this test.
func TestStateOfFirstRelease(t *testing.T) {
	state, err := os.ReadFile("testdata/state-1")
	if err != nil {
		t.Fatal(err)
	}
	c, l := newClient(t), NewLoader()
	_ = l.Add(state) // Store repeats the error
	if c.store, err = l.Store(); err != nil {
		t.Fatal(err)
	}
	if s := c.store; s.Hash() != 0xf7ea941494293993 || s.Digest() != 0xa96517de5c120dc0 || !bytes.Equal(all(s.Snapshot(), 64), state) {
		t.Errorf("it has hash %x and digest %x, or is written otherwise", s.Hash(), s.Digest())
	}
	c.raise(Level)
	c.store = loaded(t, c.store, all(c.store.Snapshot(), 64))
	c.expect(`ok "hello" v101; ok "" v102; ok ":-1\r\n" v103`, op(Get, "greeting", ""), op(Get, "", ""), redisOp("ttl visits"))
}
