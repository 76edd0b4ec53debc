package snapshot_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/snapshot"
)

func TestQueuedFetchTakesTheNewestSnapshot(t *testing.T) {
	old, newer, other := long(1, 7), long(1, 9), long(2, 7)
	l := newLab(t, 1, 3, snapshot.Config{Uploads: 1, BytesPerSecond: 2000})
	l.capture(1, old)
	l.capture(1, newer)
	l.capture(1, other)
	l.order(2, other.fetch(1))
	l.untilGiven(1)
	l.order(3, old.fetch(1))
	l.Run(100 * time.Millisecond)
	l.order(1, newer.keep())
	l.Run(snapshot.DefaultRetryInterval) // node 3 learns that the snapshot is gone before it is offered the next
	if f := l.fetch(3, 1, newer); f.Err != nil || f.Snapshot.Index != 9 {
		t.Errorf("fetching gave %+v", f)
	}
}

func TestFetchContinuesWhileTheLogFollowsIt(t *testing.T) {
	for _, c := range []struct {
		name           string
		outage         time.Duration
		logFirst, want raft.Index
	}{
		{"after a brief outage", 2 * time.Second, 8, 7},
		{"without the backlog", 0, 9, 9},
	} {
		old, newer := long(1, 7), long(1, 9)
		l := newLab(t, 1, 2, slow)
		l.capture(1, old)
		l.capture(1, newer)
		l.order(2, old.fetch(1))
		l.untilGiven(5)
		heal := l.cut(1, 2)
		l.Run(c.outage)
		heal()
		offer := newer.fetch(1)
		offer.LogFirst = c.logFirst
		l.order(2, offer)
		if f := await[snapshot.Fetched](l, 2); f.Err != nil || f.Snapshot.Index != c.want {
			t.Errorf("%s: fetching gave %+v, want snapshot %d", c.name, f, c.want)
		}
	}
}

func TestFinishedFetchIsReportedWithoutWaitingForTheDisk(t *testing.T) {
	l, s := newLab(t, 1, 2, slow), long(1, 7)
	l.capture(1, s)
	l.order(2, s.fetch(1))
	if !l.RunUntil(func() bool { return len(l.asked) > 0 && l.asked[len(l.asked)-1].Done }, time.Minute) {
		t.Fatal("the fetch has not finished")
	}
	l.disks[2].Stick()
	if f := await[snapshot.Fetched](l, 2); f.Err != nil || !f.Snapshot.Equal(s.snapshot) {
		t.Errorf("fetching gave %+v", f)
	}
}

func TestSlowReceiverDoesNotHoldUpTheQueue(t *testing.T) {
	large, small := newState(1, 7, slices.Repeat([]int{1000}, 200)...), long(2, 7)
	l := newLab(t, 1, 3, snapshot.Config{Uploads: 1})
	l.capture(1, large)
	l.capture(1, small)
	l.order(2, large.fetch(1))
	l.untilGiven(1)
	l.order(3, small.fetch(1))
	for range 4 {
		heal := l.disks[2].Stick()
		l.Run(snapshot.DefaultIdleTimeout / 2)
		heal()
		l.untilGiven(len(l.given) + 1)
	}
	if len(l.peers[2].got) != 0 || len(l.peers[3].got) != 1 {
		t.Errorf("the slow node has got %v, and the fast node %v", l.peers[2].got, l.peers[3].got)
	}
}

func TestNodeWithoutSpaceStaysOutOfTheQueue(t *testing.T) {
	const volume = 1 << 20
	l, s := newLab(t, 1, 2, slow), long(1, 7)
	l.capture(1, s)
	l.disks[2].Resize(volume)
	offer := s.fetch(1)
	offer.Bytes = len(s.bytes())
	try := func(usable int) (sentPieces int, err error) {
		l.Run(time.Minute)
		before := len(l.given)
		l.order(2, snapshot.KeepFree{Bytes: int64(volume - usable)})
		l.order(2, offer)
		err = await[snapshot.Fetched](l, 2).Err
		return len(l.given) - before, err
	}
	for attempt := range 3 {
		if sent, err := try(offer.Bytes / 2); !errors.Is(err, snapshot.ErrNoSpace) || (attempt > 0 && sent > 0) {
			t.Errorf("attempt %d ended with %v after %d pieces", attempt, err, sent)
		}
	}
	if _, err := try(volume); err != nil {
		t.Errorf("with space, the fetch ended with %v", err)
	}
}
