package kv

import "testing"

func newCorrectedParticipant(t *testing.T) *client {
	c := newClient(t)
	c.raise(CorrectionLevel)
	return c
}

func TestKeyThatARoundSawExpireStaysAbsent(t *testing.T) {
	for level, want := range map[uint64]string{CorrectionLevel - 1: "v", CorrectionLevel: "absent"} {
		c := newClient(t)
		c.raise(level)
		const behind = roundTime - 20
		if got := brief(c.logAt(behind, stepOps(stepID(1, 1), StepID{}, "set k v pxat 90", "get k")...)); got != "ok ok absent" {
			t.Fatalf("level %d: the step gave %s", level, got)
		}
		c.logAt(behind, stepOps(stepID(2, 0), stepID(1, 1))...)
		c.reads(want, "get k")
	}
}

func TestKeysExpireBehindALockedKey(t *testing.T) {
	for level, want := range map[uint64]int{CorrectionLevel - 1: 5, CorrectionLevel: 3} {
		c := newClient(t)
		c.raise(level)
		c.logAt(roundTime, lineOp("set kept 1 px 10"), lineOp("set read 1 px 11"), lineOp("set other 1 px 20"), lineOp("set late 1 px 900"),
			lineOp("hset h f 1"), lineOp("hpexpire h 30 fields 1 f"))
		c.logs("ok :1 1", stepOps(stepID(1, 1), StepID{}, "persist kept", "get read")...)
		c.logAt(500)
		if keys := c.store.Len(); keys != want {
			t.Errorf("level %d: %d keys are stored, want %d", level, keys, want)
		}
		if due := c.store.Due() / millisecond; level == CorrectionLevel && due != 1001 {
			t.Errorf("the next entry is due at %d, want the deadline of the first key without a lock", due)
		}
		c.logAt(500, stepOps(stepID(2, 0), stepID(1, 1))...)
		c.logAt(500)
		c.reads("1", "get kept")
		if c.store.Len() != 2 {
			t.Errorf("level %d: %d keys are stored after the release, want 2", level, c.store.Len())
		}
	}
}

// A store that has loaded a snapshot does not know which locked keys are overdue. That must not change any result.
func TestOverdueLocksSurviveASnapshot(t *testing.T) {
	c, twin := newCorrectedParticipant(t), newCorrectedParticipant(t)
	both := func(now uint64, ops ...Op) {
		t.Helper()
		c.logAt(now, ops...)
		twin.logAt(now, ops...)
		if c.store.Digest() != twin.store.Digest() {
			t.Fatalf("the stores differ after %v at %d", ops, now)
		}
		loader := twin.store.Loader()
		if err := loader.Add(all(twin.store.Snapshot(), 100)); err != nil {
			t.Fatal(err)
		}
		twin.store, _ = loader.Store()
	}
	both(roundTime, lineOp("set k 1 px 10"), lineOp("set other 1 px 20"))
	both(roundTime, stepOps(stepID(1, 1), StepID{}, "get k")...)
	both(500)
	both(105) // the clock must not go back while k is stored
	both(105, stepOps(stepID(2, 0), StepID{})...)
	both(105)
	c.reads("absent", "get k")
}
