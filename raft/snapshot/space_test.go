package snapshot_test

import (
	"errors"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft/snapshot"
	"github.com/understudy-kv/understudy/sim"
)

func TestOwnerLearnsTheSpaceOfTransfers(t *testing.T) {
	config := slow
	config.Owner = actors.Ref{Name: "owner"}
	l := newLab(t, 1, 2, config)
	reported := map[actors.NodeID]snapshot.Transfers{}
	l.Observe(sim.KindsOf(sim.Sent), func(e *sim.Event) {
		if m, is := e.Message.(snapshot.Transfers); is {
			reported[e.Node] = m
		}
	})
	l.disks[1].Resize(1 << 20)
	l.disks[2].Resize(1 << 20)
	old, next := long(1, 7), long(1, 8)
	l.capture(1, old)
	l.capture(1, next)
	l.order(2, old.fetch(1))
	l.untilGiven(5)
	l.order(1, next.keep())
	l.untilGiven(8)
	if obsolete, fetched := reported[1].Obsolete, reported[2].Fetched[0].Bytes; obsolete < len(old.bytes()) || fetched == 0 || fetched >= obsolete {
		t.Errorf("during the transfer, %d bytes are obsolete and %d are fetched", obsolete, fetched)
	}
	await[snapshot.Fetched](l, 2)
	l.Run(time.Second)
	if fetched := reported[2].Fetched[0]; reported[1] != (snapshot.Transfers{}) || fetched.Group != 1 || fetched.Bytes < len(old.bytes()) {
		t.Errorf("after the transfer, the reports are %+v", reported)
	}
	l.order(2, old.keep())
	l.Run(time.Second)
	if reported[2] != (snapshot.Transfers{}) {
		t.Errorf("after the installation, the report is %+v", reported[2])
	}
}

func TestFetchLeavesTheSpaceForCompaction(t *testing.T) {
	l := newLab(t, 1, 2, slow)
	s := long(1, 7)
	l.capture(1, s)
	l.disks[2].Resize(1 << 20)
	l.order(2, snapshot.KeepFree{Bytes: 1<<20 - int64(len(s.bytes()))/2})
	if f := l.fetch(2, 1, s); !errors.Is(f.Err, snapshot.ErrNoSpace) {
		t.Errorf("fetching gave %+v", f)
	}
}

func TestFetchYieldsToARunningCapture(t *testing.T) {
	const volume = 1 << 20
	s := long(1, 7)
	for forCaptures, fits := range map[int]bool{volume / 2: true, volume - len(s.bytes())/2: false} {
		l := newLab(t, 1, 2, slow)
		l.capture(1, s)
		l.disks[2].Resize(volume)
		l.order(2, snapshot.KeepFree{ForCaptures: int64(forCaptures)})
		fetch := s.fetch(1)
		fetch.Replaces = volume
		l.order(2, fetch)
		if f := await[snapshot.Fetched](l, 2); (f.Err == nil) != fits || errors.Is(f.Err, snapshot.ErrNoSpace) {
			t.Errorf("with %d bytes kept for captures, the fetch ended with %v", forCaptures, f.Err)
		}
	}
}

func TestNeededFetchMayKeepHalfOfTheReserve(t *testing.T) {
	s := long(1, 7)
	size := int64(len(s.bytes()))
	for _, c := range []struct {
		reserve      int64
		needed, fits bool
	}{{3 * size, false, false}, {3 * size, true, true}, {3 * size / 2, true, false}} {
		l := newLab(t, 1, 2, slow)
		l.capture(1, s)
		l.disks[2].Resize(c.reserve)
		l.disks[2].For(actors.Ref{}, nil).(actors.SpaceMeter).Reserve(actors.Reserve{Bytes: c.reserve})
		fetch := s.fetch(1)
		fetch.Needed = c.needed
		l.order(2, fetch)
		if f := await[snapshot.Fetched](l, 2); (f.Err == nil) != c.fits {
			t.Errorf("with %+v, the fetch of %d bytes ended with %v", c, size, f.Err)
		}
	}
}
