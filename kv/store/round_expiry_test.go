package store

import (
	"bytes"
	"fmt"
	"testing"
)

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

const backlogKeys, backlogDeadline = 6000, 200

// newBacklog returns a store with many keys that expire together, and the key "z", which stays.
func newBacklog(t *testing.T, level uint64) *client {
	c := newClient(t)
	c.raise(level)
	ops := []Op{lineOp("set z 1")}
	for i := range backlogKeys {
		ops = append(ops, lineOp(fmt.Sprintf("set k%04d 1 pxat %d", i, backlogDeadline)))
	}
	c.logAt(roundTime, ops...)
	return c
}

// stepInPieces runs a step, and checks that it removes few keys. It then restores the store from a snapshot.
func (c *client) stepInPieces(now uint64, h StepHeader, ops ...Op) Reply {
	c.t.Helper()
	before := c.store.Len()
	reply := c.logAt(now, append([]Op{h.Op(Step)}, ops...)...)
	if removed := before - c.store.Len(); removed > 2*expiredPerEmptyEntry {
		c.t.Fatalf("%v has removed %d keys", ops, removed)
	}
	c.store = loaded(c.t, c.store, all(c.store.Snapshot(), 1<<20))
	return reply
}

func TestLockingAllKeysHidesExpiredKeys(t *testing.T) {
	size := Op{Kind: Size}
	for _, times := range []struct{ store, round int64 }{{300, 300}, {150, 300}, {300, 150}} {
		c, now := newBacklog(t, FidelityLevel), uint64(times.store)
		h := StepHeader{ID: stepID(1, 1), Time: times.round}
		results := c.stepInPieces(now, h, size, Op{Kind: Scan}).Results
		if results[1].Number != 1 || results[1].Expiring != 0 || len(results[2].Keys) != 1 || results[2].Next != nil {
			t.Errorf("%+v: got %v, want one key", times, results)
		}
		h.ID.Attempt++
		reply := c.stepInPieces(now, h, size, lineOp("incr k5999"), lineOp("set short 1 px 10"), size)
		if got := brief(reply); got != "ok :1 :1 ok :3" {
			t.Errorf("%+v: the second attempt gave %s", times, got)
		}
		c.stepInPieces(now, StepHeader{ID: stepID(2, 0), Committed: h.ID})
		c.reads("1", "get k5999")
		c.reads("absent", "get k5998")
	}
}

func TestEveryLockOfAllKeysExpiresInPieces(t *testing.T) {
	h := StepHeader{ID: stepID(1, 1), Time: 300}
	for _, o := range []Op{{Kind: Clear}, {Kind: Swap, OtherDB: 1}, SetNotificationsOp(0), KeyRange{From: "y"}.Op(ExportRange, 2, 1<<20)} {
		if reply := newBacklog(t, FidelityLevel).stepInPieces(300, h, o); reply.Results[1].Code != OK {
			t.Errorf("%v gave %v", o, reply)
		}
		released := newBacklog(t, FidelityLevel-1)
		released.logAt(300, h.Op(Step), o)
		if released.store.Len() != 1 {
			t.Errorf("%v replays differently at the released level", o)
		}
	}
}

func TestAMoveEndsBeforeExpiredKeys(t *testing.T) {
	for _, times := range []struct{ store, round int64 }{{150, 300}, {300, 150}} {
		c, keys := newBacklog(t, FidelityLevel), KeyRange{From: "k5"}
		for round := uint64(1); keys.From != ""; round++ {
			h := StepHeader{ID: stepID(round, 1), Time: times.round}
			export := c.stepInPieces(uint64(times.store), h, keys.Op(ExportRange, 16, 1<<20)).Results[1].RangeExport()
			for moved := range MovedKeys(export.Moved) {
				if string(moved.Key) != "z" {
					t.Fatalf("%+v: the expired key %s moves", times, moved.Key)
				}
			}
			if string(export.Next) == keys.From {
				t.Fatalf("%+v: the move stays at %s", times, keys.From)
			}
			keys.From = string(export.Next)
		}
	}
}

func TestAnEntryPassesFewExpiredKeysOfALockedRange(t *testing.T) {
	c := newBacklog(t, FidelityLevel)
	c.stepInPieces(300, StepHeader{ID: stepID(1, 1), Time: 300}, KeyRange{}.Op(ExportRange, 2, 0))
	c.logAt(300)
	if passed := len(c.store.locks.overdue); passed > maxOverdue || c.store.Due() == 1 {
		t.Errorf("the entry has passed %d keys, and the next is due at %d", passed, c.store.Due())
	}
}

// A snapshot may shrink a table. That must not make its replica count a locked key twice, and stop expiry earlier than the others.
func TestSnapshotDoesNotChangeWhichKeysExpire(t *testing.T) {
	run := func(takesSnapshot bool) []byte {
		c := newClient(t)
		c.raise(Level)
		var puts, deletes []Op
		for i := range 2*maxOverdue + 8 {
			key := fmt.Sprint("k", i)
			puts = append(puts, Op{Kind: PutExpiring, Key: []byte(key), ExpiresAt: 200})
			if i >= maxOverdue/2+1 {
				deletes = append(deletes, op(Delete, key, ""))
			}
		}
		c.logAt(roundTime, append(puts, lineOp("set z 1 pxat 400"))...)
		c.logAt(roundTime, deletes...)
		c.logAt(roundTime, StepHeader{ID: stepID(1, 1), Time: roundTime}.Op(Step), KeyRange{Until: "l"}.Op(ExportRange, 2, 0))
		c.logAt(300)
		if takesSnapshot {
			c.store.Snapshot().Close()
		}
		c.logAt(500)
		return all(c.store.ComparableSnapshot(), 1<<20)
	}
	if with, without := run(true), run(false); !bytes.Equal(with, without) {
		t.Errorf("the state has %d bytes after a snapshot, and %d without it", len(with), len(without))
	}
}
