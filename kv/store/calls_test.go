package store

import "testing"

func TestCallsCountOnlyTheWorkOfClients(t *testing.T) {
	c := newParticipant(t)
	get, set := lineOp("GET a"), lineOp("SET a 1")
	try := StepHeader{ID: stepID(1, 1), Time: roundTime}.TryOp(0)
	for _, step := range []struct {
		name string
		run  func()
		want uint64
	}{
		{"three writes", func() { c.do(set, set, set) }, 3},
		{"a transaction", func() { c.do(Op{Kind: Begin}, get, set) }, 2},
		{"a read", func() { c.read(get) }, 1},
		{"two direct reads", func() { c.store.ReadShort(&ShortRead{Ops: []Op{get, get}}, 0) }, 2},
		{"a tick", func() { c.apply(Command{}) }, 0},
		{"the size for INFO", func() { c.read(Op{Kind: Size}) }, 0},
		{"a try", func() { c.store.Read(Command{Ops: []Op{try, set}, Large: true}.AppendTo(nil)) }, 0},
		{"a step", func() { c.logAt(roundTime, stepOps(stepID(1, 1), StepID{}, "SET a 2", "GET b")...) }, 2},
		{"a write that meets a lock", func() { c.logAt(roundTime, set) }, 0},
		{"a release", func() { c.logAt(roundTime, stepOps(stepID(2, 1), stepID(1, 1))...) }, 0},
	} {
		before := c.store.Calls()
		step.run()
		if got := c.store.Calls() - before; got != step.want {
			t.Errorf("%s: %d calls, want %d", step.name, got, step.want)
		}
	}
}
