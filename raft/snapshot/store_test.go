package snapshot_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/raft/snapshot"
)

// damageReports consumes and returns the Damaged messages that node 1's peer has received.
func (l *lab) damageReports() (list []snapshot.Damaged) {
	rest := l.peers[1].got[:0]
	for _, m := range l.peers[1].got {
		if d, is := m.(snapshot.Damaged); is {
			list = append(list, d)
		} else {
			rest = append(rest, m)
		}
	}
	l.peers[1].got = rest
	return list
}

// TestPeerLearnsOfDamagedBase damages a snapshot while its node is running. The damage is found when another node
// fetches the snapshot, and is reported on each fetch. The damaged file remains until the peer keeps a newer snapshot.
func TestPeerLearnsOfDamagedBase(t *testing.T) {
	l := newLab(t, 1, 3, snapshot.Config{})
	kept, newer := newState(1, 7, 10, 20), newState(1, 8, 10, 20)
	l.capture(1, kept)
	l.order(1, kept.keep())
	l.Run(time.Second)
	l.disks[1].FlipPiece(kept.name(), 1, 3)
	want := []snapshot.Damaged{{Group: 1, Index: 7, Term: 3}}
	for _, node := range []uint64{2, 3} {
		if f := l.fetch(nodeOf(node), 1, kept); !errors.Is(f.Err, snapshot.ErrGone) {
			t.Errorf("fetching gave %+v", f)
		}
		if got := l.damageReports(); !slices.Equal(got, want) {
			t.Errorf("after node %d asked, the reports were %v", node, got)
		}
	}
	l.capture(1, newer)
	if got := l.files(1); len(got) != 2 {
		t.Errorf("before a newer one is kept there are %v", got)
	}
	l.order(1, newer.keep())
	l.Run(time.Second)
	if got := l.files(1); !slices.Equal(got, []string{newer.name()}) || len(l.damageReports()) > 0 {
		t.Errorf("after a newer one is kept there are %v", got)
	}
	if f := l.fetch(2, 1, newer); f.Err != nil {
		t.Errorf("fetching the newer one gave %+v", f)
	}
}

// Damage is reported only for the snapshot that the group's log follows. Damage that was found earlier is reported when
// the peer sends Keep.
func TestDamageBesideBaseIsNotReported(t *testing.T) {
	l := newLab(t, 1, 2, snapshot.Config{})
	s := newState(1, 7, 10, 20)
	l.capture(1, s)
	l.disks[1].FlipPiece(s.name(), 1, 3)
	l.fetch(2, 1, s)
	if got := l.damageReports(); len(got) > 0 {
		t.Errorf("before Keep, the reports were %v", got)
	}
	l.order(1, s.keep())
	l.Run(time.Second)
	if got := l.damageReports(); len(got) != 1 {
		t.Errorf("after Keep, the reports were %v", got)
	}
	l.order(1, snapshot.Drop{Group: 1})
	l.fetch(2, 1, s)
	if got := l.damageReports(); len(got) > 0 {
		t.Errorf("after Drop, the reports were %v", got)
	}
}
