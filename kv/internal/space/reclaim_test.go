package space

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/raft/snapshot"
)

// withLog returns a situation with a snapshot of 500 MB, and a log that only overwrites its data.
func withLog(available int64, log int) situation {
	return situation{available: available, replica: peer.DiskUse{Group: 1, Next: 500 * mb, Log: log}, journal: log}
}

// vainPass returns a planner whose pass has ended at confirmTimeout, without a snapshot or a shorter journal.
func (s situation) vainPass(t *testing.T, duringTransfer bool) *Planner {
	t.Helper()
	p := s.planner()
	if plan := p.Plan(0, s.volume()); plan.Began != Short {
		t.Fatalf("the first plan is %+v", plan)
	}
	if duringTransfer {
		p.ReportTransfers(fetched(mb))
		p.ReportTransfers(snapshot.Transfers{})
	}
	p.Plan(confirmTimeout, s.volume())
	p.ReportJournal(confirmTimeout, journal.Size{Bytes: s.journal, Renewed: true})
	return p
}

func TestWritesWaitForTheNextPassOnlyIfItCanHelp(t *testing.T) {
	for _, c := range []struct {
		name string
		situation
		duringTransfer bool
		purpose        peer.Purpose
		bytes          int
		waits          bool
	}{
		{"a deletion after a pass has failed", withLog(504*mb, 90*mb), false, peer.Deletion, 100, false},
		{"a deletion after a transfer has disturbed the pass", withLog(504*mb, 90*mb), true, peer.Deletion, 100, true},
		{"a deletion while the snapshot does not fit", withLog(400*mb, 90*mb), true, peer.Deletion, 100, false},
		{"a write that fits after the next pass", withLog(700*mb, 400*mb), false, peer.NewGrowth, 100 * mb, true},
	} {
		p := c.vainPass(t, c.duringTransfer)
		ask(p, c.purpose, c.bytes)
		if got := p.Plan(confirmTimeout, c.volume()).Answers; (len(got) == 0) != c.waits || (!c.waits && !got[0].Granted) {
			t.Errorf("%s: the answers are %+v", c.name, got)
		}
	}
}

func TestFreedSpaceEndsThePauseAfterAVainPass(t *testing.T) {
	s := withLog(400*mb, 90*mb)
	p := s.vainPass(t, false)
	s.available += 150 * mb
	if plan := p.Plan(confirmTimeout, s.volume()); len(plan.Snapshots) != 1 {
		t.Errorf("the plan for the freed space is %+v", plan)
	}
}

func TestPassIsNotVainIfNewWritesTakeWhatItFrees(t *testing.T) {
	s := withLog(520*mb, 90*mb)
	s.replica.Growth = -10 * mb
	p := s.planner()
	p.Plan(0, s.volume())
	s.replica.Busy = true
	p.ReportReplica(0, s.volume(), s.replica)
	s.replica.Busy, s.replica.Growth = false, 0 // the snapshot is complete, and the log is as long as before
	p.ReportReplica(0, s.volume(), s.replica)
	p.Plan(0, s.volume())
	p.ReportJournal(0, journal.Size{Bytes: s.journal, Renewed: true})
	if plan := p.Plan(0, s.volume()); len(plan.Snapshots) != 1 {
		t.Errorf("the plan for the new log is %+v", plan)
	}
}

// The journal holds new data until all replicas have taken snapshots. Moving a part of it only takes space from deletions.
func TestPassMovesNewDataOnlyIfAllOfItFits(t *testing.T) {
	written := peer.DiskUse{Group: 2, Next: 200 * mb, Growth: 200 * mb, Debt: 200 * mb, Log: 200 * mb}
	for available, moves := range map[int64]bool{300 * mb: false, 450 * mb: true} {
		s := situation{available: available, replica: written, journal: 400 * mb}
		p := s.planner()
		p.AddReplica(2)
		p.ReportReplica(0, s.volume(), written)
		if plan := p.Plan(0, s.volume()); (len(plan.Snapshots) > 0) != moves {
			t.Errorf("with %d bytes available, the plan is %+v", available, plan)
		}
	}
}

// A fetch leaves the debt untouched, so it might never fit without a pass.
func TestStarvedNodePaysItsDebt(t *testing.T) {
	for _, starved := range []bool{false, true} {
		written := peer.DiskUse{Next: 100 * mb, Growth: 100 * mb, Debt: 100 * mb, Log: 100 * mb, Starved: starved}
		s := situation{available: 1100 * mb, replica: written, journal: 100 * mb}
		if plan := s.planner().Plan(0, s.volume()); (len(plan.Snapshots) > 0) != starved {
			t.Errorf("with starved set to %v, the plan is %+v", starved, plan)
		}
	}
}

// The journal holds only uncommitted entries. They may wait for a node that in turn waits for this request.
func TestLateRequestIsDecidedDuringAHopelessPass(t *testing.T) {
	s := situation{available: 560 * mb, replica: peer.DiskUse{Next: 500 * mb, Pending: 80 * mb}, journal: 40 * mb}
	p := s.vainPass(t, false)
	ask(p, peer.AcceptedGrowth, 40*mb)
	if plan := p.Plan(confirmTimeout+passPause, s.volume()); plan.Began != Short || len(plan.Answers) != 1 || plan.Answers[0].Busy {
		t.Errorf("the plan is %+v", plan)
	}
}

// The leader refuses a command that does not fit on a follower, and sends that follower no request.
func TestFollowerReclaimsSpaceForACommandAboveItsCeiling(t *testing.T) {
	for excess, reclaims := range map[int]bool{0: false, 10 * mb: false, 250 * mb: true} {
		s := situation{available: 1000 * mb, replica: peer.DiskUse{Next: 10 * mb, Growth: -300 * mb, Log: mb, Excess: excess}, journal: mb}
		if plan := s.planner().Plan(0, s.volume()); (len(plan.Snapshots) > 0) != reclaims {
			t.Errorf("with an excess of %d bytes, the plan is %+v", excess, plan)
		}
	}
}

// Each log is short compared with the journal, but the journal cannot copy them all.
func TestPassReplacesLogsWhoseCopyWouldNotFit(t *testing.T) {
	use := peer.DiskUse{Next: 50 * mb, Log: 60 * mb}
	s := situation{available: 150 * mb, replica: use, journal: 1300 * mb}
	p := s.planner()
	use.Group = 2
	p.AddReplica(2)
	p.ReportReplica(0, s.volume(), use)
	if plan := p.Plan(0, s.volume()); len(plan.Snapshots) == 0 {
		t.Errorf("the plan is %+v", plan)
	}
}

// A pass has failed, because the journal holds entries that no snapshot can replace yet.
func TestEntriesWaitUntilEarlierEntriesAreApplied(t *testing.T) {
	for _, c := range []struct {
		name       string
		available  int64
		own, other peer.DiskUse
		waits      bool
	}{
		{"nothing is unapplied", 510 * mb, peer.DiskUse{}, peer.DiskUse{}, false},
		{"entries are pending", 510 * mb, peer.DiskUse{Pending: 3 * mb}, peer.DiskUse{}, true},
		{"entries are pending in a partition that this node leads", 510 * mb, peer.DiskUse{}, peer.DiskUse{Leads: true, Pending: 3 * mb}, false},
		{"another replica has recovered a log", 510 * mb, peer.DiskUse{}, peer.DiskUse{Recovered: 300 * mb}, true},
		{"the same replica has recovered a log", 510 * mb, peer.DiskUse{Recovered: 300 * mb}, peer.DiskUse{}, false},
		{"only deletions can make the snapshot fit", 400 * mb, peer.DiskUse{}, peer.DiskUse{Recovered: 300 * mb}, false},
	} {
		c.own.Next, c.other.Group = 500*mb, 2
		s := situation{available: c.available, replica: c.own, journal: 400 * mb}
		p := s.vainPass(t, false)
		p.AddReplica(2)
		p.ReportReplica(confirmTimeout, s.volume(), c.other)
		p.Request(0, peer.SpaceRequest{Group: 1, Bytes: mb, For: peer.Essential})
		answers := p.Plan(confirmTimeout, s.volume()).Answers
		if waits := len(answers) == 0; waits != c.waits {
			t.Errorf("%s: the answers are %+v", c.name, answers)
		} else if waits {
			answers = p.Plan(maxWait, s.volume()).Answers
		}
		if len(answers) != 1 || !answers[0].Granted {
			t.Errorf("%s: the last answers are %+v", c.name, answers)
		}
	}
}

// The unapplied entries may need any number of further messages.
func TestEntriesWaitOnlyOnceForTheSameUnappliedEntries(t *testing.T) {
	s := situation{available: 510 * mb, replica: peer.DiskUse{Group: 1, Next: 500 * mb}, journal: 400 * mb}
	p := s.vainPass(t, false)
	for _, step := range []struct {
		at      time.Duration
		pending int
		asks    bool
		answers int
	}{
		{1 * time.Second, 3 * mb, true, 0},
		{3 * time.Second, 3 * mb, false, 1},
		{3 * time.Second, 3 * mb, true, 1},
		{4 * time.Second, 0, false, 0},
		{4 * time.Second, 3 * mb, true, 0},
	} {
		s.replica.Pending = step.pending
		p.ReportReplica(step.at, s.volume(), s.replica)
		if step.asks {
			p.Request(step.at, peer.SpaceRequest{Group: 1, Bytes: mb, For: peer.Essential})
		}
		if answers := p.Plan(step.at, s.volume()).Answers; len(answers) != step.answers {
			t.Errorf("in step %+v, the answers are %+v", step, answers)
		}
	}
}
