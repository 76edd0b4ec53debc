package cluster

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/disk"
	"github.com/understudy-kv/understudy/sim/network"
	"github.com/understudy-kv/understudy/sim/plan"
)

// A cluster that answers all requests can still fail by never becoming idle.
func TestNeverIdle(t *testing.T) {
	skipIfShort(t)
	cases := []struct {
		bug   string
		plant func(*run)
		rule  string
	}{
		{"no replica gets any entries", func(r *run) { r.parts.codec = starving(1, 2, 3) }, check.Progress},
		{"one of three gets no entries", func(r *run) { r.parts.codec = starving(3) }, check.Convergence},
		{"an idle leader makes others campaign", func(r *run) {
			r.parts.codec = tamperRaft(func(m raft.Message) raft.Message {
				if m.Kind == raft.Quiesce {
					m.Kind = raft.TimeoutNow
				}
				return m
			})
		}, check.TermsAtRest},
		{"a leader is never told that its followers rest", func(r *run) {
			r.parts.codec = restless(func() bool { return true })
		}, check.GroupsRest},
		{"a leader is not told that its followers rest while a server is down", func(r *run) {
			r.plan.Absent = []plan.Absence{{Node: 3, Kind: plan.Down}}
			r.parts.codec = restless(func() bool { return len(r.absent) > 0 })
		}, check.GroupsRest},
		{"logs and files are said to be removed and stay", func(r *run) {
			r.plan.Limits = plan.Limits{Generation: 5000, Snapshot: 5000}
			r.parts.disk = func(d *disk.Disk) sim.Disk { return hoardingDisk{d} }
		}, check.NothingPilesUp},
		{"files are begun that are never sealed or removed", func(r *run) {
			r.plan.Limits = plan.Limits{Snapshot: 5000}
			r.parts.disk = func(d *disk.Disk) sim.Disk { return scribblingDisk{d} }
		}, check.NothingPilesUp},
		{"a disk is asked for a missing file, again and again", func(r *run) {
			r.parts.disk = func(d *disk.Disk) sim.Disk { return churningDisk{d} }
		}, check.NothingPilesUp},
	}
	for _, c := range cases {
		t.Run(c.bug, func(t *testing.T) {
			r := newRun(plan.Draw(leaderCrashes, 1))
			c.plant(r)
			found := r.execute(nil).Violations
			i := slices.IndexFunc(found, func(v check.Violation) bool { return v.Check == c.rule })
			if i < 0 {
				t.Fatalf("%s did not notice: %v", c.rule, found)
			}
			if first, rest, _ := strings.Cut(found[i].Text, "\n"); strings.Contains(first, "term ") || !strings.Contains(rest, "\n  node 2") {
				t.Errorf("the violation does not say how things stand: %q", found[i].Text)
			}
		})
	}
}

// A delayed client message can arrive after the cluster has become idle, and wake it up. The checks must wait for such
// messages. Otherwise about one in twelve of these runs would fail when the replicas report their status.
func TestClientMessagesArrive(t *testing.T) {
	skipIfShort(t)
	slow := leaderCrashes
	slow.Duration, slow.Faults = 5*time.Second, nil
	slow.Network = plan.Network{Latency: 40 * time.Millisecond, Tail: 0.1}
	for seed := range sim.Seed(60) {
		if report := Run(plan.Draw(slow, seed)); report.Verdict != check.Pass {
			t.Errorf("%v", report)
		}
	}
}

// restless returns a codec that keeps groups from quiescing while lasts returns true. It turns a follower's agreement
// to quiesce into an ordinary heartbeat response.
func restless(lasts func() bool) tamper {
	return tamperRaft(func(m raft.Message) raft.Message {
		if m.Kind == raft.AcceptQuiesce && lasts() {
			m.Kind = raft.AcceptHeartbeat
		}
		return m
	})
}

// starving returns a codec that removes the entries from all messages to the given replicas.
func starving(replicas ...raft.ID) tamper {
	return tamperRaft(func(m raft.Message) raft.Message {
		if m.Kind == raft.AppendEntries && slices.Contains(replicas, m.To) {
			m.Entries = nil
		}
		return m
	})
}

// When a healed cluster fails to recover, the report must name the fault that is still in force.
func TestFaultsStillInForce(t *testing.T) {
	skipIfShort(t)
	cases := map[string]struct {
		leave func(*run) // injects a fault that is never lifted
		want  string
	}{
		"a cut link": {func(r *run) {
			r.network.Add("cut-link", network.Cut{From: []actors.NodeID{1}, To: []actors.NodeID{2, 3}})
			r.network.Add("cut-link", network.Cut{From: []actors.NodeID{2}, To: []actors.NodeID{3}})
		}, "faults still active: cut-link {From:[1] To:[2 3]}; cut-link {From:[2] To:[3]}"},
		"clogged links": {func(r *run) {
			all := []actors.NodeID{1, 2, 3}
			r.network.Add("clog", network.Clog{From: all, To: all, Until: time.Hour})
		}, "faults still active: clog {From:[1 2 3] To:[1 2 3] Until:1h0m0s}"},
		"a paused node": {func(r *run) {
			r.world.At(r.plan.Duration+1, func() { r.world.Pause(2) })
		}, "faults still active: node 2 is paused"},
		"a stuck disk": {func(r *run) { r.disks[3].Stick() }, "faults still active: the disk of node 3 is stuck"},
		"a slow disk":  {func(r *run) { r.disks[3].Slow(9000) }, "faults still active: the disk of node 3 is 9000 times slower"},
		"nothing": {func(r *run) {
			r.world.Observe(sim.KindsOf(sim.Noted), func(e *sim.Event) {
				if e.Text == "healed" {
					r.world.Crash(2)
				}
			})
		}, "no link is cut or clogged, no node is paused, and no disk is stuck, slow or full"},
	}
	for name, c := range cases { // any order: the iterations are independent
		t.Run(name, func(t *testing.T) {
			p := plan.Draw(leaderCrashes, 1)
			p.Strikes = nil
			r := newRun(p)
			r.goal.firstOnly = true
			r.build(nil)
			c.leave(r)
			r.start()
			r.world.RunUntil(r.over, r.plan.Duration)
			r.recover()
			if len(r.violations) == 0 {
				t.Fatal("no check complains")
			}
			if lines := strings.Split(r.violations[0].Text, "\n"); len(lines) < 2 || lines[1] != c.want {
				t.Errorf("want %q in\n%s", c.want, r.violations[0].Text)
			}
		})
	}
}

// A hoardingDisk ignores all requests to remove data.
type hoardingDisk struct{ *disk.Disk }

func (d hoardingDisk) For(owner actors.Ref, post func(actors.Message)) actors.Disk {
	return hoardingHandle{d.Disk.For(owner, post), post}
}

type hoardingHandle struct {
	actors.Disk
	post func(actors.Message)
}

func (h hoardingHandle) RemoveLog(log string) { h.post(actors.LogRemoved{Log: log}) }

func (h hoardingHandle) RemoveFile(file string) { h.post(actors.FileRemoved{File: file}) }

// A churningDisk repeats each failed lookup of a missing file at once, so it is never idle.
type churningDisk struct{ *disk.Disk }

func (d churningDisk) For(owner actors.Ref, post func(actors.Message)) actors.Disk {
	var again actors.Disk
	again = d.Disk.For(owner, func(actors.Message) { again.ReadFile("none", 0) })
	again.ReadFile("none", 0)
	return d.Disk.For(owner, post)
}

// A scribblingDisk creates an extra file for every file that is sealed, and never seals the extra file.
type scribblingDisk struct{ *disk.Disk }

func (d scribblingDisk) For(owner actors.Ref, post func(actors.Message)) actors.Disk {
	return scribblingHandle{d.Disk.For(owner, post), d.Disk.For(owner, func(actors.Message) {})}
}

type scribblingHandle struct {
	actors.Disk
	draft actors.Disk
}

func (h scribblingHandle) SealFile(file string) {
	h.draft.WriteFile("draft-"+file, []byte("never finished"))
	h.Disk.SealFile(file)
}

// A distant follower that gets one entry per round trip may take a long time to catch up.
func TestExtraTime(t *testing.T) {
	calm := leaderCrashes
	calm.Faults = nil
	p := plan.Draw(calm, 1)
	p.Limits.Inflight = 4
	p.SlowLinks = []plan.SlowLink{{A: 1, B: 2, Wait: time.Second}}
	p.Strikes = []plan.Strike{{At: time.Second, For: time.Hour, Kind: plan.Crash, Target: plan.On(2)}}
	r := newRun(p)
	r.build(nil)
	r.start()
	r.world.Run(9 * time.Second)
	lag := r.monitor.consensus.Lag(groupAt(0))
	roundTrip := 2*(time.Second+time.Millisecond) + time.Millisecond
	if want := roundTrip * time.Duration(lag/4); lag < 100 || r.extraTime() != want {
		t.Errorf("%d entries are lacking, and take %v more, want %v", lag, r.extraTime(), want)
	}
	r.plan.Limits.Inflight = 0
	if r.extraTime() != 0 {
		t.Errorf("with the windows of production they take %v more", r.extraTime())
	}
}

func TestMajorityNeedsReplicaThatLags(t *testing.T) {
	skipIfShort(t)
	calm := leaderCrashes
	calm.Duration, calm.Faults = 8*time.Second, nil
	p := plan.Draw(calm, 1)
	p.Limits.Inflight, p.Limits.Batch = 1, 1
	p.SlowLinks = []plan.SlowLink{{A: 1, B: 3, Wait: 50 * time.Millisecond}, {A: 2, B: 3, Wait: 50 * time.Millisecond}}
	p.Absent = []plan.Absence{{Node: 1, Kind: plan.Down}}
	report := Run(p)
	if a := report.Plan.Absent[0]; len(report.Violations) > 0 || a.To-a.From < healLimit {
		t.Errorf("node 1 was away from %v to %v: %v", a.From, a.To, report.Violations)
	}
}

// A damaged replica is repaired, and its group quiesces, while another member is down.
func TestRepairWithoutAbsentMember(t *testing.T) {
	skipIfShort(t)
	calm := leaderCrashes
	calm.Duration, calm.Faults = 4*time.Second, nil
	calm.Cluster.Nodes, calm.Cluster.Replication = plan.Range{Min: 5, Max: 5}, plan.Range{Min: 5, Max: 5}
	p := plan.Draw(calm, 1)
	p.Strikes = []plan.Strike{{At: 3 * time.Second, For: 2 * time.Second, Kind: plan.CorruptSnapshot, Target: plan.On(2), Pick: 7}}
	p.Limits.Snapshot = 2000
	p.Absent = []plan.Absence{{Node: 5, Kind: plan.Down}}
	if report := Run(p); len(report.Violations) > 0 || report.Plan.Absent[0].To == 0 {
		t.Errorf("with %+v: %v", report.Plan.Absent, report.Violations)
	}
}

// A replica that is removed and added again while it is far behind leaves the group when its log reaches the removal,
// and then needs the whole log again. The check allows time for that, but not unlimited time.
func TestReplicaThatStartsOver(t *testing.T) {
	skipIfShort(t)
	calm := leaderCrashes
	calm.Duration, calm.Faults = 8*time.Second, nil
	p := plan.Draw(calm, 1)
	p.Limits.Inflight, p.Limits.Batch = 1, 1
	p.SlowLinks = []plan.SlowLink{{A: 1, B: 3, Wait: 50 * time.Millisecond}, {A: 2, B: 3, Wait: 50 * time.Millisecond}}
	p.Strikes = []plan.Strike{
		{At: 6 * time.Second, For: time.Second, Kind: plan.ChangeMembers, Target: plan.LeaderOf(0), Voters: []int{1, 2}},
		{At: 6200 * time.Millisecond, For: time.Second, Kind: plan.ChangeMembers, Target: plan.LeaderOf(0), Voters: []int{1, 2, 3}},
	}
	for _, starved := range []bool{false, true} {
		r := newRun(p)
		r.goal.firstOnly = true
		startedOver := false
		r.parts.codec = tamperRaft(func(m raft.Message) raft.Message {
			if m.Kind == raft.AppendEntries && m.To == 3 && startedOver && starved {
				m.Entries = nil
			}
			return m
		})
		r.build(nil)
		r.world.Observe(sim.KindsOf(sim.Marked), func(e *sim.Event) {
			startedOver = startedOver || (e.Node == 3 && e.Text == "peer/recalled" && r.world.Now() > p.Duration+healLimit)
		})
		r.start()
		r.world.RunUntil(r.over, p.Duration)
		r.recover()
		if !startedOver {
			t.Error("replica 3 did not start over")
		}
		failed := len(r.violations) > 0 && r.violations[0].Check == check.Convergence
		if failed != starved || (!failed && len(r.violations) > 0) {
			t.Errorf("starved %v: found %v", starved, r.violations)
		}
	}
}

// The checks detect a client that retains a call which will never end.
func TestBusyClient(t *testing.T) {
	p := plan.Draw(leaderCrashes, 1)
	p.Strikes = nil
	r := newRun(p)
	r.goal.firstOnly = true
	r.build(nil)
	r.world.Observe(sim.KindsOf(sim.Noted), func(e *sim.Event) {
		if e.Text == "healed" {
			c := r.clients[1]
			r.network.Add("cut", network.Cut{From: []actors.NodeID{c.Node}, To: r.servers})
			r.world.Send(c, router.Submit{Calls: []*router.Call{{
				Ops: []store.Op{{Kind: store.Get, Key: []byte("k")}}, Timeout: time.Hour, Done: func(*router.Call) {},
			}}})
		}
	})
	r.start()
	r.world.RunUntil(r.over, p.Duration)
	r.recover()
	if len(r.violations) == 0 || r.violations[0].Check != check.ClientsRest {
		t.Errorf("%v, want a violation of %s", r.violations, check.ClientsRest)
	}
}

// A client that retains state, or has a small window, is not idle.
func TestIdleClient(t *testing.T) {
	for _, c := range []struct {
		held router.Holdings
		want bool
	}{
		{router.Holdings{Room: idleWindow}, false},
		{router.Holdings{Room: idleWindow - 1}, true},
		{router.Holdings{Room: idleWindow, SentBytes: 1}, true},
	} {
		if got := busyClient(c.held); got != c.want {
			t.Errorf("%+v: busy %v, want %v", c.held, got, c.want)
		}
	}
}

func TestLeadersStay(t *testing.T) {
	skipIfShort(t)
	calm := leaderCrashes
	calm.Faults = nil
	deposed := func(p plan.Plan) bool {
		r := newRun(p)
		asked := false
		r.parts.codec = tamperRaft(func(m raft.Message) raft.Message {
			if m.Kind == raft.Quiesce && !asked {
				m.Kind, asked = raft.TimeoutNow, true
			}
			return m
		})
		found := r.execute(nil).Violations
		return slices.ContainsFunc(found, func(v check.Violation) bool { return v.Check == check.LeadersStay })
	}
	if !deposed(plan.Draw(calm, 1)) {
		t.Error("a leader lost its group for nothing, and no check noticed")
	}
	if disturbed := plan.Draw(leaderCrashes, 1); deposed(disturbed) {
		t.Error("where nodes crash, leaders may change")
	}
}
