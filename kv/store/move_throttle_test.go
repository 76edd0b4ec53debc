package store

import (
	"slices"
	"testing"
	"time"
)

// newThrottled returns a store whose clients may add nothing from the key "m" on, and a function that raises the allowance.
func newThrottled(t *testing.T) (c *client, grant func(total uint64)) {
	c = newPair(t).stores[0]
	grant = func(total uint64) {
		o := KeyRange{From: "m"}.MeasureOp(2, 0, total)
		c.store.Read(Command{Ops: []Op{o}}.AppendTo(nil))
	}
	grant(1)
	return c, grant
}

func longPut(key string) Op { return Op{Kind: Put, Key: []byte(key), Value: make([]byte, 5000)} }

func encodeWrite(ops ...Op) []byte {
	return Command{Session: Session{1, 1, 1, 0}, Ops: ops, Large: true}.AppendTo(nil)
}

func TestThrottleDelaysOnlyLongAdditionsToTheBacklog(t *testing.T) {
	step := StepHeader{ID: stepID(1, 1), Time: roundTime}.Op(Step)
	piece := Op{Kind: KeepPiece, Key: []byte("z"), Args: [][]byte{make([]byte, 5000)}}
	for _, test := range []struct {
		name          string
		ops           []Op
		whole, joined bool // whether it is admitted
	}{
		{"long write", []Op{longPut("z")}, false, false},
		{"key that has moved", []Op{longPut("a")}, true, false},
		{"short write", []Op{lineOp("set z 1")}, true, true},
		{"deletions", slices.Repeat([]Op{lineOp("del z")}, 1000), true, false},
		{"step", []Op{step, longPut("z")}, true, true},
		{"piece of a long value", []Op{piece}, true, true},
	} {
		c, _ := newThrottled(t)
		command := encodeWrite(test.ops...)
		if got := c.store.Admit(command, 0); got != test.whole {
			t.Errorf("%s: admitted is %t", test.name, got)
		}
		session := Session{ID: 2, Born: 1}
		for piece := range slices.Chunk(command, 1000) {
			session.Serial++
			c.apply(Command{Session: session, Ops: []Op{{Kind: Piece, Value: piece}}, Large: true})
		}
		session.Serial, session.Acked = session.Serial+1, session.Serial
		join := Command{Session: session, Ops: []Op{{Kind: Join}}, Large: true}
		if got := c.store.Admit(join.AppendTo(nil), 0); got != test.joined {
			t.Errorf("%s in pieces: admitted is %t", test.name, got)
		}
	}
}

func TestThrottleFollowsTheAllowance(t *testing.T) {
	c, grant := newThrottled(t)
	for i, step := range []struct {
		total    uint64
		now      time.Duration
		admitted bool
	}{
		{1, 0, false},
		{1000, 0, true}, // and overdraws the allowance
		{1000, 0, false},
		{4000, 0, false},
		{6000, 0, true},
		{6000, throttleTime - 1, false},
		{6000, throttleTime, true}, // the change has stalled
		{7000, throttleTime, true}, // the debt is forgiven
		{7100, throttleTime, false},
		{7200, throttleTime + maxDebtTime - 1, false},
		{7300, throttleTime + maxDebtTime, true},
		{7400, throttleTime + maxDebtTime, false},
		{0, throttleTime + maxDebtTime, true},
	} {
		grant(step.total)
		command := Command{Session: Session{1, 1, uint64(i + 1), 0}, Ops: []Op{longPut("z")}}.AppendTo(nil)
		for attempt := range 2 { // a retry is not charged again
			if got := c.store.Admit(command, step.now); got != step.admitted {
				t.Errorf("step %d, %+v, attempt %d: admitted is %t", i, step, attempt, got)
			}
		}
	}
}

func FuzzIsOfCoordinator(f *testing.F) {
	f.Add(encodeWrite(longPut("z"))[:50])
	f.Fuzz(func(_ *testing.T, prefix []byte) { isOfCoordinator(prefix) })
}
