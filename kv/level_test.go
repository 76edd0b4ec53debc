package kv

import (
	"bytes"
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
	defer func(kind Kind) { lastKind[FirstLevel] = kind }(lastKind[FirstLevel])
	lastKind[FirstLevel] = Append // as if Range and Overwrite were new
	c := newClient(t)
	write := Command{Session{ID: 1, Born: c.stamp, Serial: 1}, []Op{op(Put, "a", "1"), op(Overwrite, "b", "2")}}
	read := Command{Ops: []Op{op(Range, "b", "")}}.AppendTo(nil)
	for i, want := range []Verdict{Invalid, Applied} {
		if w, r := c.apply(write).Verdict, c.decode(c.store.Read(read)).Verdict; w != want || r != want || c.store.Len() != 2*i {
			t.Errorf("at level %d: the write is %v, the read %v, and there are %d keys", c.store.Level(), w, r, c.store.Len())
		}
		c.raise(Level)
	}
}
