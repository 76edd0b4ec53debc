package check_test

import (
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// Each case that breaks a rule on a fast node is played again after all nodes have recovered.
func TestSlownessExcusesNothingAfterRecovery(t *testing.T) {
	for i, c := range protocolCases {
		if !c.breaks {
			continue
		}
		d := newProtocolTest()
		start := d.now
		d.now = time.Second
		for n := check.Node(1); n <= 3; n++ {
			d.NodeSlow(n)
			d.DiskStuck(n)
			d.FaultInjected()
			d.NodeRecovered(n)
			d.DiskResumed(n)
			d.FaultLifted()
		}
		d.now = start
		c.tell(d)
		if !d.hasFailed(c.check) {
			t.Errorf("case %d: a fault that ended a minute earlier excuses %s", i, c.check)
		}
	}
}

func (d *protocolTest) hasFailed(name string) bool {
	return slices.ContainsFunc(d.found, func(v check.Violation) bool { return v.Check == name })
}

func TestLimitsOfExemptions(t *testing.T) {
	follow := func(d *protocolTest) {
		d.get(heartbeat)
		d.say(acceptHeartbeat)
	}
	grantAfter := func(handling time.Duration) func(*protocolTest) {
		return func(d *protocolTest) {
			d.NodeSlow(2)
			follow(d)
			d.get(requestVote)
			d.now += handling
			d.say(raft.Message{Kind: raft.GrantVote, From: 2, To: 3, Term: 6})
		}
	}
	waitAfterRecovery := func(wait time.Duration, causes int) func(*protocolTest) {
		return func(d *protocolTest) {
			for range causes {
				d.NodeSlow(2)
			}
			follow(d)
			d.wait(10 * time.Second)
			d.NodeRecovered(2)
			d.wait(wait)
		}
	}
	refuseBeside := func(connected bool, hinder func(d *protocolTest, piece int)) func(*protocolTest) {
		return func(d *protocolTest) {
			follow(d)
			d.say(raft.Message{Kind: raft.AcceptHeartbeat, From: 3, To: 1, Term: 5})
			piece := 0
			d.refuseCommands(8*time.Second, func() {
				piece++
				hinder(d, piece)
				if connected {
					d.PacketReceived(1, 2)
					d.PacketReceived(2, 1)
				}
			})
		}
	}
	beSlow := func(d *protocolTest, _ int) { d.NodeSlow(3) }
	awaitSpace := func(d *protocolTest, piece int) {
		d.AwaitsSpace(1, 3, true)
		d.PieceWritten(2, 3, 9, piece)
	}
	quiesceBesideUnmet := func(d *protocolTest) {
		d.MayNotSend = func(_, other check.Node) bool { return other == 3 }
		d.quiesceAfterLateEntries()
	}
	for _, c := range []struct {
		name   string
		play   func(*protocolTest)
		fails  string
		counts *exempt.Row
	}{
		{"a slow node breaks no rule", func(d *protocolTest) { d.NodeSlow(2); follow(d) }, "", nil},
		{"a slow node votes during its lease", grantAfter(900 * time.Millisecond), check.VoteLeasesKept, nil},
		{"a slow node votes after its lease", grantAfter(time.Second), "", exempt.SlowNode},
		{"a node has just recovered", waitAfterRecovery(2*time.Second, 1), "", exempt.SlowNode},
		{"a node has long recovered", waitAfterRecovery(4*time.Second, 1), check.SilenceEnds, exempt.SlowNode},
		{"a second cause remains", waitAfterRecovery(4*time.Second, 2), "", exempt.SlowNode},
		{"the leader needs a slow follower", refuseBeside(false, beSlow), "", exempt.SlowNode},
		{"the leader does not need it", refuseBeside(true, beSlow), check.LeadersWork, nil},
		{"the leader needs a full follower", refuseBeside(false, awaitSpace), "", exempt.SnapshotFreesSpace},
		{"the leader does not need that one", refuseBeside(true, awaitSpace), check.LeadersWork, nil},
		{"a follower may have ignored entries", quiesceBesideUnmet, "", exempt.IgnoredWakeUp},
		{"it shows that it woke", func(d *protocolTest) {
			quiesceBesideUnmet(d)
			d.get(raft.Message{Kind: raft.Heartbeat, From: 3, To: 2, Term: 6, Round: 1, Commit: 1})
			d.say(raft.Message{Kind: raft.AcceptHeartbeat, From: 2, To: 3, Term: 6, Round: 1})
			for range 4 {
				d.wait(time.Second)
				d.PacketReceived(2, 1)
			}
		}, check.SilenceEnds, exempt.IgnoredWakeUp},
	} {
		d := newProtocolTest()
		d.disks.Exemptions = new(exempt.Tally)
		c.play(d)
		if (c.fails == "" && len(d.found) > 0) || (c.fails != "" && !d.hasFailed(c.fails)) {
			t.Errorf("%s: found %v, want %q", c.name, d.found, c.fails)
		}
		var want exempt.Tally
		want.Excuses(c.counts, c.counts != nil)
		if got := d.disks.Exemptions.Names(); !slices.Equal(got, want.Names()) {
			t.Errorf("%s: counted %v, want %v", c.name, got, want.Names())
		}
	}
}

func TestHandoverIsExcusedOnlyWhileAReplicaIsRepaired(t *testing.T) {
	for _, c := range []struct {
		repairedFor time.Duration // zero leaves the replica damaged
		fails       bool
	}{{0, false}, {3 * time.Second, false}, {10 * time.Second, true}} {
		d := newProtocolTest()
		d.get(heartbeat)
		d.disks.JournalRewritten(1, 2, raft.State{Damaged: true})
		d.wait(20 * time.Second)
		if c.repairedFor > 0 {
			d.disks.JournalRewritten(1, 2, raft.State{})
			d.wait(c.repairedFor)
		}
		d.LeadershipHandedOver(1, 1)
		if d.hasFailed(check.LeaversHandOver) != c.fails {
			t.Errorf("%v after the repair: found %v", c.repairedFor, d.found)
		}
	}
}

func TestStampsFollowOnlyAMajorityOfClocks(t *testing.T) {
	const epoch, years = 1 << 60, 1 << 56
	for wrongClocks := range check.Node(3) {
		d := newProtocolTest() // a minute has passed
		d.disks.Epoch = epoch
		d.disks.Clock = func(n check.Node) raft.Stamp {
			if n <= wrongClocks {
				return epoch + years
			}
			return epoch
		}
		e := entry(1, 5, "a")
		e.Stamp = epoch + years
		d.save(1, vote(5, 1), e)
		d.save(2, vote(5, 1), e)
		d.disks.Applied(1, 1, e, 1)
		if d.hasFailed(check.StampsKeepTime) != (wrongClocks < 2) {
			t.Errorf("with %d wrong clocks: found %v", wrongClocks, d.found)
		}
	}
}
