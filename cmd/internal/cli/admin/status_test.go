package admin

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/cli/clitest"
	"github.com/understudy-kv/understudy/kv/server/status"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

func TestStatusPrintsWarningsFirst(t *testing.T) {
	s := status.Cluster{Warnings: []string{"first", "second"}, Partitions: []status.Partition{{Leader: 1, Replicas: []status.Replica{
		{Node: 2, Role: "follower", Applied: 5, Snapshot: 3, LogBytes: 400, Damaged: true},
		{Node: 3, Role: "stopped", Stopped: "it has gone astray"},
	}}}}
	var out strings.Builder
	if err := printStatus(&out, s, true); err != nil {
		t.Fatal(err)
	}
	if !strings.HasPrefix(out.String(), "WARNING  first\nWARNING  second\n\n") {
		t.Errorf("the output does not begin with the warnings:\n%s", out.String())
	}
	for _, row := range []string{"2 (damaged), 3 (stopped)", "2     follower", "damaged", "it has gone astray"} {
		if !strings.Contains(out.String(), row) {
			t.Errorf("the tables lack %q:\n%s", row, out.String())
		}
	}
}

// The follower hears its leader, and is only a few entries behind. A single poll cannot show that it is stuck.
func TestSubcommandsReportALaggingReplica(t *testing.T) {
	const fault = "node 3 is lagging"
	c := clitest.NewLinkedCluster(3)
	c.Answers[2].Hearings[1].Silent = false
	c.Layout.Epoch, c.Layout.DirectoryOwners = 2, c.Layout.Owners[0]
	for id, s := range c.Answers {
		s.Directory = message.Status{Group: wire.DirectoryGroup, Raft: s.Replicas[0].Raft}
		s.Backlog.Epoch = c.Layout.Epoch
		c.Answers[id] = s
	}
	for _, id := range c.Layout.Owners[0][:2] {
		r := &c.Answers[id].Replicas[0].Raft
		r.Last, r.Durable, r.Commit, r.Delivered = 10, 10, 10, 10
	}
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		if err := (statusReport{check: true}).run(t.Context(), &out, c); err == nil || !strings.Contains(out.String(), fault) {
			t.Errorf("status --check: %v\n%s", err, out.String())
		}
		v := observe(t.Context(), c)
		b := v.untilSettled(3)
		if !strings.Contains(b.activity, fault) {
			t.Errorf("node wait is waiting for %q", b.activity)
		}
		if warnings := newMembership(v, b).Warnings; !strings.Contains(strings.Join(warnings, "\n"), fault) {
			t.Errorf("node list has the warnings %q", warnings)
		}
	})
}

func TestSubcommandsReportFaultyLinks(t *testing.T) {
	const fault = "node 2 cannot hear node 3"
	c := clitest.NewLinkedCluster(3)
	if _, err := pollReady(t.Context(), c, 2, time.Now()); err == nil || !strings.Contains(err.Error(), fault) {
		t.Errorf("ready of node 2: %v", err)
	}
	v, err := pollReady(t.Context(), c, 1, time.Now())
	var out strings.Builder
	warnOfOthers(&out, v)
	if err != nil || !strings.Contains(out.String(), fault) {
		t.Errorf("ready of node 1: %v, with the warnings %q", err, out.String())
	}
	out.Reset()
	v.Members[2].SlowDisk, v.Members[2].Avoided = true, true
	s := status.Summarize(v)
	if err := errors.Join(printStatus(&out, s, false), printLinks(&out, s.Links)); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"WARNING  " + fault, "impaired (slow disk, avoided)", "Sentinel master: node 1 at 10.0.0.1:6379\n", "1<->2  ok       0.3 ms\n", "3->2   one-way  -\n",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("status lacks %q:\n%s", want, out.String())
		}
	}
}

func TestStatusOldLocks(t *testing.T) {
	for _, c := range []struct {
		leader, follower, round time.Duration // the ages of the locks of partition 1, and of the round
		down                    bool          // whether the only node of partition 0 is down
		want                    string
	}{
		{leader: time.Second, follower: time.Minute},
		{leader: 7 * time.Second, down: true, want: "partition 1: keys have been locked for 7s, because partition 0 cannot decide"},
		{leader: 7 * time.Second, round: 8 * time.Second, want: "because a large command or script is running"},
		{leader: 7 * time.Second, round: time.Millisecond, want: "because the coordinator on node 1 has not released them"},
	} {
		node := func(partition int, role raft.Role, age time.Duration) wire.NodeStatus {
			r := message.Status{Group: wire.Group(partition), Raft: raft.Status{Role: role}, Locks: message.Locks{Age: age}}
			return wire.NodeStatus{Recovered: true, Replicas: []message.Status{r}, Coordinator: wire.CoordinatorStatus{RoundAge: c.round}}
		}
		v := status.View{
			Map:     ring.Map{Level: store.KeyspaceLevel, Owners: [][]ring.NodeID{{1}, {2, 3}}},
			Answers: map[ring.NodeID]wire.NodeStatus{1: node(0, raft.Leader, 0), 2: node(1, raft.Leader, c.leader), 3: node(1, raft.Follower, c.follower)},
		}
		if c.down {
			delete(v.Answers, 1)
		}
		s := status.Summarize(v)
		var out strings.Builder
		if err := printStatus(&out, s, false); err != nil {
			t.Fatal(err)
		}
		text := out.String()
		if !strings.Contains(text, c.want) || strings.Contains(text, "locked for") != (c.want != "") || !strings.HasSuffix(text, fmt.Sprintln(c.leader)) {
			t.Errorf("%+v:\n%s", c, text)
		}
	}
}

func TestStatusOfArchive(t *testing.T) {
	const midnight = 946684800 // when the clock of synctest starts
	for _, c := range []struct {
		last       uint64
		text, json string
		fails      bool
	}{
		{last: 0},
		{midnight - 12, "Archive: complete up to 1999-12-31T23:59:48Z, 12s ago\n", `"archive":{"completeUntil":"1999-12-31T23:59:48Z","ageSeconds":12}`, false},
		{midnight + 60, ", 0s ago\n", `"ageSeconds":0}`, false},
		{midnight - 300, ", 5m0s ago\n", `"ageSeconds":300}`, false},
		{midnight - 301, "WARNING  the archive is 5m1s old", `"ageSeconds":301,"tooOld":true}`, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			cluster := newScriptedCluster(t)
			cluster.m.LastArchive = c.last
			for asJSON, want := range map[bool]string{false: c.text, true: c.json} {
				var out strings.Builder
				err := statusReport{asJSON: asJSON, check: true}.run(t.Context(), &out, cluster)
				mentioned := strings.Contains(strings.ToLower(out.String()), "archive")
				if (err != nil) != c.fails || !strings.Contains(out.String(), want) || mentioned != (c.last != 0) {
					t.Errorf("%+v: %v\n%s", c, err, &out)
				}
			}
		})
	}
}

func TestAGapOfTheArchiveIsOnlyANote(t *testing.T) {
	const midnight = 946684800
	for gaps, want := range map[ring.ArchiveGaps]string{
		{Count: 1, From: midnight - 60}:                    "Archive: broken since 1999-12-31T23:59:00Z",
		{Count: 2, From: midnight - 60, To: midnight - 30}: "the archive has had 2 gaps, most recently between 1999-12-31T23:59:00Z",
	} {
		synctest.Test(t, func(t *testing.T) {
			cluster := newScriptedCluster(t)
			cluster.m.LastArchive, cluster.m.ArchiveGaps = midnight, gaps
			var out strings.Builder
			err := statusReport{check: true}.run(t.Context(), &out, cluster)
			if err != nil || !strings.Contains(out.String(), want) || strings.Contains(out.String(), "complete") {
				t.Errorf("%+v: %v\n%s", gaps, err, &out)
			}
		})
	}
}
