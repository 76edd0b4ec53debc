package peer

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/raft"
)

func TestOutageLastsUntilALeaderLasts(t *testing.T) {
	p := &Peer{status: raft.Status{Commit: 1, Last: 2}}
	for _, step := range []struct {
		at                   time.Duration // in seconds, like the results
		committed, hasLeader bool
		outage, commitWait   time.Duration
	}{
		{10, true, true, 0, 0},
		{11, false, false, 0, 0},
		{14, false, true, 3, 3}, // a leader that commits nothing
		{15, false, false, 4, 4},
		{17, true, true, 6, 0}, // a leader that commits once
		{18, false, false, 7, 7},
		{20, true, true, 9, 0},
		{22, false, true, 0, 0},
		{30, false, false, 0, 0},
		{31, false, true, 1, 1},
	} {
		now := step.at * time.Second
		p.outage.note(now, step.committed, step.hasLeader)
		outage, commitWait := p.outage.length(now), p.reportedCommitWait(now)
		if outage != step.outage*time.Second || commitWait != step.commitWait*time.Second {
			t.Errorf("at %v: the outage is %v and the commit wait %v, want %d and %d seconds", now, outage, commitWait, step.outage, step.commitWait)
		}
	}
}
