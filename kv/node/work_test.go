package node

import (
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/budget"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/peer"
)

func TestOldestClaimsAreGranted(t *testing.T) {
	type claims = []peer.WorkClaim
	claim := func(since raft.Stamp, bytes int) peer.WorkClaim { return peer.WorkClaim{Since: since, Bytes: bytes} }
	for _, c := range []struct {
		name          string
		held          int
		first, second claims
		want          raft.Stamp
	}{
		{"all fit", 0, claims{claim(3, 50)}, claims{claim(1, 20), claim(2, 30)}, 3},
		{"a short claim does not overtake", 0, claims{claim(2, 90)}, claims{claim(1, 20), claim(3, 1)}, 1},
		{"downloads count", 20, claims{claim(2, 50)}, claims{claim(1, 40)}, 1},
		{"the oldest may take the whole share", 20, claims{claim(1, 100)}, nil, 1},
		{"but not beside many downloads", 25, claims{claim(1, 100)}, nil, 0},
	} {
		l := workLedger{accounts: []workAccount{
			{WorkClaims: peer.WorkClaims{Group: 1, Claims: c.first, HeldBytes: c.held}},
			{WorkClaims: peer.WorkClaims{Group: 2, Claims: c.second}},
		}}
		if got := l.grant(budget.Shares{Work: 100}); got != c.want {
			t.Errorf("%s: claims up to %d are granted, want %d", c.name, got, c.want)
		}
	}
}

func TestHeavyJobHoldsBackNewerClaims(t *testing.T) {
	l := workLedger{accounts: []workAccount{{WorkClaims: peer.WorkClaims{Group: 1, Claims: []peer.WorkClaim{{Since: 5, Bytes: 1}}}}}}
	l.queueJob(peer.PermitRequest{Group: 2, Stamp: 4})
	if got := l.grant(budget.Shares{Work: 100}); got != 4 {
		t.Errorf("while the job runs, claims up to %d are granted", got)
	}
	l.queueJob(peer.PermitRequest{Group: 2})
	if got := l.grant(budget.Shares{Work: 100}); got != 5 {
		t.Errorf("after the job, claims up to %d are granted", got)
	}
}
