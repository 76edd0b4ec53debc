package store

import (
	"fmt"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/mirror/follow"
)

// A follower reads the pages of the prefix "m:".
type follower struct {
	*client
	cursor []byte
	now    uint64 // in milliseconds
}

func newFollower(t *testing.T, lines ...string) *follower {
	f := &follower{client: newClient(t), now: roundTime}
	f.raise(Level)
	for _, line := range lines {
		f.logAt(roundTime, lineOp(line))
	}
	return f
}

// follows reads a page, and checks its flags and items.
func (f *follower) follows(want string) (page follow.Page) {
	f.t.Helper()
	encoded, _ := f.store.ReadAt(Command{Ops: []Op{FollowOp(0, "m:", f.cursor)}}.AppendTo(nil), f.now*millisecond)
	reply := f.decode(encoded)
	words := []string{reply.Verdict.String()}
	if reply.Verdict == Applied {
		page, _ = follow.DecodePage(reply.Results[0].Value)
		f.cursor, words = page.Cursor, nil
	}
	if page.Reset {
		words = append(words, "reset")
	}
	if page.Quiet {
		words = append(words, "quiet")
	}
	for _, it := range page.Items {
		words = append(words, fmt.Sprintf("%s=%s", it.Key, it.Value))
	}
	if got := strings.Join(words, " "); got != want {
		f.t.Errorf("the page is %q, want %q", got, want)
	}
	return page
}

func TestFollowWaitsOnlyForRoundsThatWriteThePrefix(t *testing.T) {
	f := newFollower(t, "set m:1 a")
	f.follows("reset m:1=a")
	f.logAt(roundTime, stepOps(stepID(1, 1), StepID{}, "get m:1", "dbsize")...)
	f.follows("quiet")
	f.logAt(roundTime, stepOps(stepID(2, 1), StepID{}, "get m:1", "set other b")...)
	f.follows("quiet")
	f.logAt(roundTime, stepOps(stepID(2, 2), StepID{}, "set m:2 b")...)
	steppedAt := f.stamp
	f.follows("locked")
	f.logAt(roundTime, lineOp("set another c"))
	f.logAt(roundTime, stepOps(stepID(3, 0), stepID(2, 2))...)
	if until := f.follows("m:2=b").Items[0].UnchangedUntil; until != steppedAt-1 {
		t.Errorf("the key is unchanged until %d, but its step has the stamp %d", until, steppedAt)
	}
}

func TestOnlyTheLastPageOfALoadWaitsForARound(t *testing.T) {
	long := strings.Repeat("x", 200<<10)
	f := newFollower(t, "set m:1 "+long, "set m:2 "+long)
	f.logAt(roundTime, stepOps(stepID(1, 1), StepID{}, "set m:1 a", "set m:2 b")...)
	f.follows("reset m:1=" + long)
	f.follows("locked")
	f.logAt(roundTime, stepOps(stepID(2, 0), stepID(1, 1))...)
	if page := f.follows("m:1=a m:2=b"); !page.Complete {
		t.Error("the load is incomplete")
	}
}

func TestFollowWaitsForARoundThatMayHaveReadAnExpiredKey(t *testing.T) {
	f := newFollower(t, "set m:1 a px 10")
	f.logAt(roundTime, stepOps(stepID(1, 1), StepID{}, "get m:1")...)
	f.logAt(roundTime+20, lineOp("set other b"))
	f.follows("locked")
}

func TestFollowDoesNotWaitForExpiry(t *testing.T) {
	f := newFollower(t, "set m:1 a px 10")
	f.now += 20
	if page := f.follows("reset m:1=a"); page.Items[0].Deadline != roundTime+10 || page.Time != roundTime+20 {
		t.Errorf("the page is %+v", page)
	}
	f.logAt(f.now, lineOp("set other b"))
	if it := f.follows("m:1=").Items[0]; it.Content != follow.Absent || it.UnchangedUntil != 0 {
		t.Errorf("the item is %+v", it)
	}
}

func TestAnotherReplicaContinuesACursorUnlessItHasAppliedMore(t *testing.T) {
	f := newFollower(t, "set m:1 a")
	f.follows("reset m:1=a")
	f.store = loaded(t, f.store, all(f.store.Snapshot(), 1<<20))
	f.follows("quiet")
	f.store.DropMirrors()
	f.logAt(roundTime, lineOp("set m:1 b"))
	f.follows("reset m:1=b")
}

func TestFollowIsNoCallAndNoJob(t *testing.T) {
	f := newFollower(t, "set m:1 a")
	calls := f.store.Calls()
	f.follows("reset m:1=a")
	if f.store.Calls() != calls {
		t.Error("it counts as a call")
	}
	if f.store.StartRead(Command{Ops: []Op{FollowOp(0, "m:", nil)}, Large: true}.AppendTo(nil), 0) != nil {
		t.Error("it runs as a job")
	}
}

func TestFollowIsRefusedWithoutMemoryForItsList(t *testing.T) {
	f := newFollower(t)
	f.store.LimitMirrors(1 << 10)
	if got := brief(f.decode(f.store.Read(Command{Ops: []Op{FollowOp(0, strings.Repeat("m", 1<<10), nil)}}.AppendTo(nil)))); got != "out-of-memory" {
		t.Errorf("the result is %q", got)
	}
}
