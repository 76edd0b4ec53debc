package space

import (
	"testing"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/raft/snapshot"
)

// In these cases the volume has 1,600 MB, so the base has 16 MiB and the slack 100 MB.
const mb = 1_000_000

// A situation is what a planner knows about a node with one replica.
type situation struct {
	available int64
	replica   peer.DiskUse
	journal   int
	transfers snapshot.Transfers
	follower  Capacity
}

func (s situation) volume() actors.Space { return actors.Space{Capacity: 1600 * mb, Free: s.available} }

func (s situation) planner() *Planner {
	p := New(Config{Self: 1, Partitions: 1})
	p.SetMembers([]actors.NodeID{1, 2})
	p.Recovered()
	p.AddReplica(1)
	s.replica.Group = 1
	p.ReportReplica(0, s.volume(), s.replica)
	p.ReportJournal(0, journal.Size{Bytes: s.journal})
	p.ReportTransfers(s.transfers)
	p.ReportMember(2, s.follower)
	return p
}

func fetched(bytes int) (t snapshot.Transfers) {
	t.UseSpace, t.Fetched[0] = true, snapshot.FetchedFile{Group: 1, Bytes: bytes}
	return t
}

func TestWritingASnapshotTakesNoUsableSpace(t *testing.T) {
	const pieceBytes, pieces = 20, 1000
	usable := func(captured, transferred int) uint64 {
		volume := actors.Space{Capacity: mb, Free: int64(mb/2 - (captured+transferred)*(pieceBytes+indexEntryBytes))}
		p := New(Config{Self: 1, Partitions: 1, PieceBytes: pieceBytes})
		p.AddReplica(1)
		p.ReportReplica(0, volume, peer.DiskUse{Group: 1, Next: pieces * pieceBytes, Busy: captured > 0, Extra: captured * pieceBytes})
		p.ReportTransfers(fetched(transferred * pieceBytes))
		return p.Plan(0, volume).Status.Room
	}
	before, capturing, fetching := usable(0, 0), usable(pieces, 0), usable(0, pieces)
	if before == 0 || capturing != before || fetching != before {
		t.Errorf("the usable space is %d bytes while idle, %d during a capture and %d during a fetch", before, capturing, fetching)
	}
}

func TestStates(t *testing.T) {
	data := peer.DiskUse{Next: 500 * mb}
	for _, c := range []struct {
		name string
		situation
		want wire.DiskState
	}{
		{"much space", situation{available: 1100 * mb, replica: data}, wire.DiskOK},
		{"little space", situation{available: 700 * mb, replica: data}, wire.DiskLow},
		{"the slack is in use", situation{available: 600 * mb, replica: data}, wire.DiskFull},
		{"the base is in use until a compaction", situation{available: 210 * mb, replica: peer.DiskUse{Next: 200 * mb}, journal: 50 * mb}, wire.DiskFull},
		{"the base is in use", situation{available: 505 * mb / 2, replica: data}, wire.DiskExhausted},
		{"a fetched snapshot is about to replace the data", situation{available: 600 * mb, replica: data, transfers: fetched(500 * mb)}, wire.DiskOK},
		{"a fetched snapshot is new data", situation{available: 100 * mb, transfers: fetched(1500 * mb)}, wire.DiskFull},
		{"an obsolete snapshot is being sent", situation{available: 600 * mb, replica: data, transfers: snapshot.Transfers{Obsolete: 500 * mb}}, wire.DiskOK},
		{"the journal is obsolete", situation{available: 520 * mb, replica: data, journal: 580 * mb}, wire.DiskOK},
		{"the journal is obsolete, but cannot be compacted", situation{available: 400 * mb, replica: data, journal: 700 * mb}, wire.DiskFull},
	} {
		if got := c.planner().Plan(0, c.volume()).Status.State; got != c.want {
			t.Errorf("%s: the disk is %v, want %v", c.name, got, c.want)
		}
	}
}

func TestStateImprovesOnlyByAMargin(t *testing.T) {
	s := situation{replica: peer.DiskUse{Next: 500 * mb}}
	p := s.planner()
	for _, step := range []struct {
		available int64
		want      wire.DiskState
	}{
		{945 * mb, wire.DiskOK},
		{625 * mb, wire.DiskLow},
		{615 * mb, wire.DiskFull},
		{625 * mb, wire.DiskFull},
		{635 * mb, wire.DiskLow},
		{945 * mb, wire.DiskLow},
		{965 * mb, wire.DiskOK},
	} {
		s.available = step.available
		if got := p.Plan(0, s.volume()).Status.State; got != step.want {
			t.Errorf("with %d bytes available, the disk is %v, want %v", s.available, got, step.want)
		}
	}
}

// ask requests space for a command that both nodes have to store.
func ask(p *Planner, purpose peer.Purpose, bytes int) {
	p.Request(0, peer.SpaceRequest{Group: 1, Bytes: bytes, For: purpose, Members: &raft.Configuration{Voters: []raft.ID{1, 2}}})
}

func TestAnswers(t *testing.T) {
	data := peer.DiskUse{Next: 500 * mb}
	ample := situation{available: 1100 * mb, replica: data}
	full := situation{available: 600 * mb, replica: data}
	compacting := situation{available: 512 * mb, replica: peer.DiskUse{Next: 500 * mb, Log: 90 * mb}, journal: 90 * mb}
	barelyCompacting := situation{available: 504 * mb, replica: compacting.replica, journal: 90 * mb}
	nearlyFull := situation{available: 700 * mb, replica: data}
	nearlyFullCompacting := situation{available: 700 * mb, replica: peer.DiskUse{Next: 500 * mb, Log: 200 * mb}, journal: 200 * mb}
	nearlyFullWriting := situation{available: 700 * mb, replica: peer.DiskUse{Next: 500 * mb, Pending: 50 * mb}}
	underCeilings := situation{available: 1100 * mb, replica: peer.DiskUse{Next: 500 * mb, Unclaimed: 200 * mb}}
	fetching := situation{available: 200 * mb, replica: data, transfers: fetched(100 * mb)}
	sending := situation{available: 100 * mb, replica: data, transfers: snapshot.Transfers{UseSpace: true, Obsolete: 500 * mb}}
	capturing := situation{available: 100 * mb, replica: peer.DiskUse{Next: 500 * mb, Busy: true, Extra: 500 * mb}}
	nearlyBlocked := situation{available: 8 * mb, replica: data}
	crowded := situation{available: 200 * mb, replica: data}
	fullFollower := situation{available: 1100 * mb, replica: data, follower: Capacity{State: wire.DiskFull, Credit: 16 * mb}}
	smallFollower := situation{available: 1100 * mb, replica: data, follower: Capacity{Credit: 8 * mb, Slack: mb}}
	reclaimingFollower := smallFollower
	reclaimingFollower.follower.Reclaiming = true
	spentFollower := reclaimingFollower
	spentFollower.follower.Credit = noCredit
	nearlySpentFollower := reclaimingFollower
	nearlySpentFollower.follower.Credit = 128
	largeFollower := situation{available: 1100 * mb, replica: data, follower: Capacity{Credit: 8 * mb, Slack: 100 * mb}}
	stalledFollower := smallFollower
	stalledFollower.replica = peer.DiskUse{Leads: true, Pending: 4 * mb}
	for _, c := range []struct {
		name string
		situation
		purpose peer.Purpose
		bytes   int
		want    peer.SpaceAnswer
	}{
		{"a write that fits", ample, peer.NewGrowth, 100 * mb, peer.SpaceAnswer{Granted: true}},
		{"a write whose snapshot would not fit", ample, peer.NewGrowth, 250 * mb, peer.SpaceAnswer{}},
		{"a write for which a follower's slack would count twice", nearlySpentFollower, peer.NewGrowth, mb / 3, peer.SpaceAnswer{Busy: true}},
		{"a write whose space the ceilings of pending entries may take", underCeilings, peer.NewGrowth, 100 * mb, peer.SpaceAnswer{}},
		{"a write that reaches into the slack", nearlyFull, peer.NewGrowth, 55 * mb, peer.SpaceAnswer{Granted: true}},
		{"a second write that reaches into the slack", nearlyFullWriting, peer.NewGrowth, 5 * mb, peer.SpaceAnswer{}},
		{"a write that needs the space of a running compaction", nearlyFullCompacting, peer.NewGrowth, 55 * mb, peer.SpaceAnswer{Busy: true}},
		{"a write to a full disk", full, peer.NewGrowth, 1, peer.SpaceAnswer{}},
		{"a write that the leader has accepted", full, peer.AcceptedGrowth, 10 * mb, peer.SpaceAnswer{Granted: true}},
		{"a long deletion", full, peer.NoGrowth, 50 * mb, peer.SpaceAnswer{Granted: true}},
		{"a deletion that would take the space of a snapshot", full, peer.NoGrowth, 200 * mb, peer.SpaceAnswer{}},
		{"a piece of a deletion", full, peer.Upload, mb, peer.SpaceAnswer{Granted: true}},
		{"pieces beyond the allowance", full, peer.Upload, 40 * mb, peer.SpaceAnswer{}},
		{"pieces that fit into the slack, but not into the allowance", situation{available: 560 * mb, replica: data}, peer.Upload, 12 * mb, peer.SpaceAnswer{}},
		{"a short command while a transfer needs the space", fetching, peer.Deletion, 100, peer.SpaceAnswer{Busy: true}},
		{"a short command while a compaction needs the space", compacting, peer.NoGrowth, 100, peer.SpaceAnswer{Busy: true}},
		{"a short deletion where compaction cannot help", crowded, peer.NoGrowth, 100, peer.SpaceAnswer{Granted: true}},
		{"a pop that would use the last half of the base", nearlyBlocked, peer.NoGrowth, 100, peer.SpaceAnswer{}},
		{"a deletion that uses it", nearlyBlocked, peer.Deletion, 100, peer.SpaceAnswer{Granted: true}},
		{"a short command while a snapshot barely fits", barelyCompacting, peer.Deletion, 100, peer.SpaceAnswer{Busy: true}},
		{"a long command where compaction cannot help", crowded, peer.NoGrowth, 10 * mb, peer.SpaceAnswer{}},
		{"entries that the group needs", crowded, peer.Essential, 10 * mb, peer.SpaceAnswer{Granted: true}},
		{"a pop that would use the space of a shrunken snapshot", situation{available: 100 * mb, replica: data}, peer.NoGrowth, 100, peer.SpaceAnswer{}},
		{"a pop while an obsolete snapshot is being sent", sending, peer.NoGrowth, 100, peer.SpaceAnswer{Granted: true}},
		{"a pop while a snapshot is being written", capturing, peer.NoGrowth, 100, peer.SpaceAnswer{Granted: true}},
		{"a backlog while an obsolete snapshot is being sent", sending, peer.Backlog, 100, peer.SpaceAnswer{Granted: true}},
		{"a backlog that would take the space of a snapshot", full, peer.Backlog, 200 * mb, peer.SpaceAnswer{}},
		{"entries for a node that is left behind", full, peer.Dispensable, 1, peer.SpaceAnswer{}},
		{"such entries after space has returned", ample, peer.Dispensable, mb, peer.SpaceAnswer{Granted: true}},
		{"a backlog that fits", crowded, peer.Backlog, mb, peer.SpaceAnswer{Granted: true}},
		{"a backlog that would use the last quarter of the base", situation{available: 4 * mb, replica: data}, peer.Backlog, 100, peer.SpaceAnswer{}},
		{"a write for a full follower", fullFollower, peer.NewGrowth, 1, peer.SpaceAnswer{}},
		{"a write for a follower with a small volume", smallFollower, peer.NewGrowth, 10 * mb, peer.SpaceAnswer{}},
		{"a write that fits twice on a small follower, but not three times", smallFollower, peer.NewGrowth, 4 * mb, peer.SpaceAnswer{}},
		{"a write for a follower that is compacting", reclaimingFollower, peer.NewGrowth, 10 * mb, peer.SpaceAnswer{Busy: true}},
		{"a write for a compacting follower without credit", spentFollower, peer.NewGrowth, 1000, peer.SpaceAnswer{Busy: true}},
		{"a write that a small follower has credit for", smallFollower, peer.NewGrowth, mb, peer.SpaceAnswer{Granted: true}},
		{"a long command that takes half of a large follower's slack", largeFollower, peer.NoGrowth, 25 * mb, peer.SpaceAnswer{Granted: true}},
		{"a long command that would take most of that slack", largeFollower, peer.NoGrowth, 40 * mb, peer.SpaceAnswer{}},
		{"a write behind uncommitted entries that need this credit", stalledFollower, peer.NewGrowth, mb, peer.SpaceAnswer{Busy: true}},
		{"a long deletion for a follower that is compacting", reclaimingFollower, peer.Deletion, 10 * mb, peer.SpaceAnswer{Busy: true}},
		{"a short command for a full follower", fullFollower, peer.NoGrowth, mb, peer.SpaceAnswer{Granted: true}},
		{"pieces beyond the allowance of a full follower", fullFollower, peer.Upload, 10 * mb, peer.SpaceAnswer{}},
		{"a long command for a full follower", fullFollower, peer.NoGrowth, 50 * mb, peer.SpaceAnswer{}},
	} {
		p := c.planner()
		ask(p, c.purpose, c.bytes)
		if got := p.Plan(maxWait, c.volume()).Answers; len(got) != 1 || got[0].SpaceAnswer != c.want {
			t.Errorf("%s: the answers are %+v, want %+v", c.name, got, c.want)
		}
	}
}

func TestWritesWaitForPendingEntries(t *testing.T) {
	// The other leaders write to this follower too, so this leader may have only a sixth of the credit under way.
	sharedFollower := situation{available: 1100 * mb, replica: peer.DiskUse{Leads: true, Pending: mb}, follower: Capacity{Credit: 8 * mb, Slack: mb}}
	nearlyFull := situation{available: 700 * mb, replica: peer.DiskUse{Next: 500 * mb, Pending: 50 * mb}}
	for _, c := range []struct {
		name string
		situation
		bytes int
		waits bool
	}{
		{"a write within the leader's window", sharedFollower, mb / 4, false},
		{"a write beyond the window", sharedFollower, mb, true},
		{"a long write that shorter writes would keep out of the window", sharedFollower, 2 * mb, false},
		{"a write that fits if the pending entries add nothing", nearlyFull, 5 * mb, true},
	} {
		p := c.planner()
		ask(p, peer.NewGrowth, c.bytes)
		if got := p.Plan(0, c.volume()).Answers; (len(got) == 0) != c.waits || (!c.waits && !got[0].Granted) {
			t.Errorf("%s: the answers are %+v", c.name, got)
		}
	}
}

func TestLongWriteShrinksTheShares(t *testing.T) {
	s := situation{available: 1100 * mb, replica: peer.DiskUse{Next: 500 * mb}}
	p := s.planner()
	before := p.Plan(0, s.volume()).Limits.Share
	ask(p, peer.NewGrowth, 100*mb)
	if after := p.Plan(0, s.volume()).Limits.Share; after >= before {
		t.Errorf("the share was %d bytes, and is %d bytes beside a long write", before, after)
	}
}

func TestAReportThatCrossesAGrantDoesNotFreeItsSpace(t *testing.T) {
	s := situation{available: 1100 * mb, replica: peer.DiskUse{Group: 1, Next: 500 * mb, Asking: true}}
	p := s.planner()
	for _, want := range []bool{true, false} {
		p.Request(0, peer.SpaceRequest{Group: 1, Bytes: 150 * mb, For: peer.NewGrowth})
		if got := p.Plan(maxWait, s.volume()).Answers; len(got) != 1 || got[0].Granted != want {
			t.Fatalf("the answers are %+v, want a grant: %v", got, want)
		}
		p.ReportReplica(maxWait, s.volume(), s.replica)
	}
}

func TestCapacityShowsThatCreditIsBeingReclaimed(t *testing.T) {
	for journal, want := range map[int]bool{0: false, 200 * mb: true} {
		s := situation{available: 650 * mb, replica: peer.DiskUse{Next: 500 * mb, Log: journal}, journal: journal}
		if got := s.planner().Plan(0, s.volume()).Capacity; got.Reclaiming != want {
			t.Errorf("with a journal of %d bytes, the capacity is %+v", journal, got)
		}
	}
}

func TestCapacityExcludesTemporaryFiles(t *testing.T) {
	s := situation{available: 100 * mb, replica: peer.DiskUse{Next: 100 * mb, Busy: true, Extra: 1000 * mb}} // after a large deletion
	if got := s.planner().Plan(0, s.volume()).Capacity; got.isFull() || got.Credit > 100*mb {
		t.Errorf("with %d bytes available, the capacity is %+v", s.available, got)
	}
}

func TestReserveShrinksOnlyOnARunningNodeWithSpace(t *testing.T) {
	for _, c := range []struct {
		name      string
		free      int64
		recovered bool
		shrinks   bool
	}{
		{"there is space", 500 * mb, true, true},
		{"the node is starting", 500 * mb, false, false},
		{"the node is full", 0, true, false},
	} {
		p := New(Config{Self: 1, Partitions: 1})
		if c.recovered {
			p.Recovered()
		}
		volume := actors.Space{Capacity: 1600 * mb, Free: c.free, Reserved: 100 * mb}
		if got := p.Plan(0, volume).Reserve.Bytes; (got < volume.Reserved) != c.shrinks {
			t.Errorf("%s: a reserve of %d bytes becomes %d bytes", c.name, volume.Reserved, got)
		}
	}
}

func TestFetchLeavesSpaceForRunningSnapshots(t *testing.T) {
	s := situation{available: 1000 * mb, replica: peer.DiskUse{Next: 500 * mb, Busy: true, Extra: 100 * mb}}
	if got := s.planner().Plan(0, s.volume()).KeepFree.ForCaptures; got < 400*mb {
		t.Errorf("fetches must leave %d bytes", got)
	}
}

func TestFetchLeavesSpaceForTheJournalsData(t *testing.T) {
	s := situation{available: 1100 * mb, replica: peer.DiskUse{Next: 200 * mb, Growth: 200 * mb, Debt: 200 * mb, Log: 200 * mb}, journal: 200 * mb}
	if got := s.planner().Plan(0, s.volume()).KeepFree.Bytes; got/mb != 200 {
		t.Errorf("fetches must leave %d bytes", got)
	}
}

// The journal grows before the replicas report their logs, so a pass may begin too early.
func TestLongerLogsEndThePauseAfterAVainPass(t *testing.T) {
	s := situation{available: 520 * mb, replica: peer.DiskUse{Group: 1, Next: 500 * mb}, journal: 90 * mb}
	p := s.planner()
	if plan := p.Plan(0, s.volume()); !plan.Renew || len(plan.Snapshots) > 0 {
		t.Fatalf("the first plan is %+v", plan)
	}
	p.ReportJournal(0, journal.Size{Bytes: s.journal, Renewed: true})
	if plan := p.Plan(0, s.volume()); plan.Began != 0 {
		t.Error("the pass was repeated without a change")
	}
	s.replica.Log = s.journal
	p.ReportReplica(0, s.volume(), s.replica)
	if plan := p.Plan(0, s.volume()); len(plan.Snapshots) != 1 {
		t.Errorf("the plan for the longer log is %+v", plan)
	}
}

func TestRemovedSnapshotDoesNotCountTwice(t *testing.T) {
	s := situation{available: 600 * mb, replica: peer.DiskUse{Group: 1, Next: 500 * mb}}
	p := s.planner()
	p.Plan(0, s.volume())
	s.replica.Busy, s.replica.Extra = true, 500*mb // the volume already shows that the old snapshot is gone
	p.ReportReplica(0, s.volume(), s.replica)
	if state := p.Plan(0, s.volume()).Status.State; state != wire.DiskFull {
		t.Errorf("the disk is %v", state)
	}
}

func TestAppliedWriteHidesNoSpaceDuringASnapshot(t *testing.T) {
	const entry, written = 50 * mb, 200 * mb
	for _, c := range []struct {
		name            string
		onDisk, journal int // how much of the entry each shows in the last plan before the snapshot
	}{
		{"the journal's report is current", entry, entry},
		{"the journal's report is ahead", 0, entry},
		{"the journal's report is behind", entry, 0},
	} {
		s := situation{available: 1000 * mb, replica: peer.DiskUse{Group: 1, Next: 500 * mb}}
		p := s.planner()
		want := p.Plan(0, s.volume()).Status.Room

		s.available, s.replica.Pending = 1000*mb-int64(c.onDisk), entry
		p.ReportReplica(0, s.volume(), s.replica)
		p.ReportJournal(0, journal.Size{Bytes: c.journal})
		p.Plan(0, s.volume())

		// The entry has overwritten a value. The snapshot's report is ahead of the disk.
		s.available = 1000*mb - entry - written
		p.ReportReplica(0, s.volume(), peer.DiskUse{Group: 1, Next: 500 * mb, Log: entry, Busy: true, Extra: written + mb})
		p.ReportJournal(0, journal.Size{Bytes: entry})
		if got := p.Plan(0, s.volume()).Status.Room; got != want {
			t.Errorf("%s: the usable space is %d bytes during the snapshot, want %d", c.name, got, want)
		}
	}
}

func TestFreedSpaceCountsWhileSnapshotsFollowEachOther(t *testing.T) {
	s := situation{available: 300 * mb, replica: peer.DiskUse{Group: 1, Next: 500 * mb}}
	p := s.planner()
	p.Plan(0, s.volume())
	for _, written := range []int{10 * mb, 500 * mb} {
		s.available = 1000*mb - int64(written) // another program has freed 700 MB
		s.replica.Busy, s.replica.Extra = true, written
		p.ReportReplica(0, s.volume(), s.replica)
		if state := p.Plan(0, s.volume()).Status.State; state != wire.DiskOK {
			t.Errorf("with %d bytes of the snapshot written, the disk is %v", written, state)
		}
	}
}

func TestRemovedGenerationIsNotTakenForFreedSpace(t *testing.T) {
	s := situation{available: 600 * mb, replica: peer.DiskUse{Group: 1, Next: 500 * mb}, journal: 300 * mb}
	p := s.planner()
	p.Plan(0, s.volume())
	s.available += 290 * mb // the volume already shows that the old generation is gone
	p.ReportJournal(0, journal.Size{Bytes: s.journal, Extra: 10 * mb})
	p.Plan(0, s.volume())

	p.ReportReplica(0, s.volume(), peer.DiskUse{Group: 1, Next: 500 * mb, Busy: true, Extra: 100 * mb})
	p.ReportJournal(0, journal.Size{Bytes: 10 * mb})
	if usable := p.Plan(0, s.volume()).Status.Room; usable > 300*mb {
		t.Errorf("the usable space is %d bytes, so it includes a snapshot that is not on the disk", usable)
	}
}

func TestBurstWaitsForTheReportOfASmallFollower(t *testing.T) {
	s := situation{available: 1100 * mb, follower: Capacity{Credit: 8 * mb, Slack: mb}}
	p := s.planner()
	write := peer.SpaceRequest{Group: 1, Bytes: 3 * mb, For: peer.NewGrowth, Members: &raft.Configuration{Voters: []raft.ID{1, 2}}}
	p.Request(0, write)
	if got := p.Plan(0, s.volume()).Answers; len(got) != 1 || !got[0].Granted {
		t.Fatalf("the first write is answered %+v", got)
	}
	p.ReportReplica(0, s.volume(), peer.DiskUse{Group: 1, Next: 3 * mb}) // it is applied here
	p.Request(0, write)
	if got := p.Tick(TickInterval, s.volume()).Answers; len(got) != 0 {
		t.Errorf("the second write is answered %+v before the follower could report", got)
	}
	if got := p.Tick(2*TickInterval, s.volume()).Answers; len(got) != 1 || !got[0].Granted {
		t.Errorf("the second write is answered %+v", got)
	}
}

// Writes that follow a deletion in the log may take its space without a grant. The follower may report in between.
func TestGrowthWithoutAGrantCountsAgainstAFollowersReport(t *testing.T) {
	s := situation{available: 1100 * mb, follower: Capacity{Credit: 8 * mb, Slack: mb}}
	p := s.planner()
	share := p.Plan(0, s.volume()).Limits.Share
	if due := p.ReportReplica(0, s.volume(), peer.DiskUse{Group: 1, Leads: true, Next: 3 * mb}); !due {
		t.Error("the growth does not make a plan due")
	}
	ask(p, peer.NewGrowth, 3*mb)
	if plan := p.Tick(TickInterval, s.volume()); len(plan.Answers) != 0 || plan.Limits.Share >= share {
		t.Errorf("before the follower could report, the plan is %+v", plan)
	}
	if got := p.Tick(2*TickInterval, s.volume()).Answers; len(got) != 1 || !got[0].Granted {
		t.Errorf("the write is answered %+v", got)
	}
	p.ReportReplica(2*TickInterval, s.volume(), peer.DiskUse{Group: 1, Leads: true, Next: 3 * mb}) // nothing is pending any more
	if got := p.Plan(2*TickInterval, s.volume()).Limits.Share; got != share {
		t.Errorf("the share has not returned to %d bytes, but is %d bytes", share, got)
	}
}

func TestPassSkipsSnapshotThatCouldNotBeReplaced(t *testing.T) {
	grown := peer.DiskUse{Next: 700 * mb, Growth: 200 * mb, Debt: 200 * mb, Log: 50 * mb}
	written := grown
	written.Log = 190 * mb
	for _, c := range []struct {
		name string
		situation
		want int
	}{
		{"the snapshot could be replaced", situation{available: 950 * mb, replica: grown, journal: 90 * mb}, 1},
		{"the snapshot could not be replaced", situation{available: 800 * mb, replica: grown, journal: 90 * mb}, 0},
		{"the snapshot fits only with most of the base", situation{available: 504 * mb, replica: peer.DiskUse{Next: 500 * mb, Log: 90 * mb}, journal: 90 * mb}, 1},
		{"the log holds the new data", situation{available: 800 * mb, replica: written, journal: 200 * mb}, 1},
	} {
		if plan := c.planner().Plan(0, c.volume()); plan.Began != Short || len(plan.Snapshots) != c.want {
			t.Errorf("%s: the plan is %+v, want %d snapshots", c.name, plan, c.want)
		}
	}
}

func TestOnlyEntriesThatCannotBeDividedStarveANode(t *testing.T) {
	for divisible, want := range map[bool]wire.DiskState{true: wire.DiskOK, false: wire.DiskStarved} {
		s := situation{available: 1100 * mb}
		p := s.planner()
		p.Request(0, peer.SpaceRequest{Group: 1, Bytes: 500 * mb, For: peer.AcceptedGrowth, Divisible: divisible})
		if answers := p.Plan(0, s.volume()).Answers; len(answers) != 1 || answers[0].Granted {
			t.Fatalf("the answers are %+v", answers)
		}
		if got := p.Plan(0, s.volume()).Status.State; got != want {
			t.Errorf("the entries are divisible: %v, and the disk is %v", divisible, got)
		}
	}
}

func TestEntriesWaitOnceSnapshotFitsAgain(t *testing.T) {
	s := situation{available: 490 * mb, replica: peer.DiskUse{Group: 1, Next: 500 * mb, Log: 50 * mb}, journal: 50 * mb}
	p := s.planner()
	p.Plan(0, s.volume())
	p.ReportJournal(0, journal.Size{Bytes: s.journal, Renewed: true})
	if plan := p.Plan(0, s.volume()); plan.Began != 0 {
		t.Error("the pass was repeated without a change")
	}
	s.replica.Next, s.replica.Growth = 480*mb, -20*mb
	p.ReportReplica(0, s.volume(), s.replica)
	p.Request(0, peer.SpaceRequest{Group: 1, Bytes: 20 * mb, For: peer.Essential})
	if plan := p.Plan(0, s.volume()); len(plan.Snapshots) != 1 || len(plan.Answers) != 0 {
		t.Errorf("the plan for the smaller state is %+v", plan)
	}
}

func TestNodeThatIsLeftBehindSlowsOnlyLeadersThatNeedIt(t *testing.T) {
	unlimited := situation{available: 1100 * mb}
	whole := unlimited.planner().Plan(0, unlimited.volume()).Limits.Share
	for _, needed := range []bool{false, true} {
		s := unlimited
		s.follower, s.replica.NeedsLeftBehind = Capacity{State: wire.DiskExhausted, Slack: mb}, needed
		p := s.planner()
		p.SetLeftBehind([]actors.NodeID{2})
		if share := p.Plan(0, s.volume()).Limits.Share; (share < whole) != needed {
			t.Errorf("the node is needed: %v, and the share is %d of %d", needed, share, whole)
		}
	}
}
