package status

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// A scene is one node's answer at one moment. It starts as the answer in a healthy cluster that node 1 leads, and a
// test script changes it.
type scene struct {
	wire.NodeStatus
	elapsed time.Duration
	silent  bool // the node does not answer
}

// hearing returns what the node at reports about another node. If the scene belongs to a different node, it returns a
// dummy that the script can change without effect.
func (s *scene) hearing(at, of actors.NodeID) *wire.Hearing {
	if s.ID != at {
		return new(wire.Hearing)
	}
	return &s.Hearings[slices.IndexFunc(s.Hearings, func(h wire.Hearing) bool { return h.Node == of })]
}

func (s *scene) cut(a, b actors.NodeID) { s.hearing(a, b).Silent, s.hearing(b, a).Silent = true, true }

// hold sets the index that the replica on a node has saved and applied.
func (s *scene) hold(at actors.NodeID, i raft.Index) {
	if s.ID == at {
		r := &s.Replicas[0].Raft
		r.Last, r.Durable, r.Commit, r.Delivered = i, i, i, i
	}
}

// scripted is a cluster of three nodes with one partition, whose answers a test script changes.
type scripted struct {
	began  time.Time
	script func(*scene)
}

func (scripted) Map() wire.ClusterMap {
	m := ring.Map{Owners: [][]ring.NodeID{{1, 2, 3}}, Replicas: 3, Settings: ring.Settings{Replicas: 3}}
	for _, id := range m.Owners[0] {
		m.Members = append(m.Members, ring.Member{ID: id, Address: fmt.Sprintf("10.0.0.%d:7100", id)})
	}
	return wire.ClusterMap{Map: m}
}

func (c scripted) Status(ctx context.Context, id actors.NodeID) (wire.NodeStatus, error) {
	s := scene{NodeStatus: wire.NodeStatus{ID: id, Recovered: true}, elapsed: time.Since(c.began)}
	s.Replicas = []message.Status{{Group: 1, Raft: raft.Status{Role: raft.Follower, Leader: 1}}}
	s.hold(id, 100)
	if id == 1 {
		s.Replicas[0].Raft.Role = raft.Leader
	}
	for other := actors.NodeID(1); other <= 3; other++ {
		if other != id {
			s.Hearings = append(s.Hearings, wire.Hearing{Node: other, RoundTrip: time.Millisecond})
		}
	}
	c.script(&s)
	if s.silent {
		<-ctx.Done()
		return wire.NodeStatus{}, ctx.Err()
	}
	return s.NodeStatus, nil
}

func TestExamine(t *testing.T) {
	for _, test := range []struct {
		name     string
		script   func(*scene)
		warnings []string // the prefixes of the expected warnings
		note     string
		unready  []ring.NodeID
	}{
		{name: "healthy", script: func(*scene) {}},
		{name: "busy", script: func(s *scene) { // 100,000 entries per second, and node 3 trails by half a second
			s.hold(s.ID, raft.Index(1e6+s.elapsed/(10*time.Microsecond)))
			s.hold(3, raft.Index(1e6-50_000+s.elapsed/(10*time.Microsecond)))
		}},
		{name: "late heartbeat", script: func(s *scene) { s.hearing(2, 3).Overdue = s.elapsed < 200*time.Millisecond }},
		{
			name: "isolated", script: func(s *scene) { s.cut(2, 1); s.cut(2, 3) },
			warnings: []string{"node 2 and nodes 1,3 cannot hear each other"}, unready: []ring.NodeID{2},
		},
		{
			name: "one link", script: func(s *scene) { s.cut(2, 3) },
			warnings: []string{"node 2 and node 3 cannot hear each other"}, unready: []ring.NodeID{2, 3},
		},
		{
			name: "just cut", script: func(s *scene) {
				s.hearing(2, 3).Overdue, s.hearing(2, 3).Silent = true, s.elapsed > 400*time.Millisecond
			},
			warnings: []string{"node 2 cannot hear node 3, although"}, unready: []ring.NodeID{2, 3},
		},
		{
			name: "deaf", script: func(s *scene) { s.hearing(1, 2).Silent, s.hearing(1, 3).Silent = true, true },
			warnings: []string{"node 1 cannot hear nodes 2-3, although"}, unready: []ring.NodeID{1},
		},
		{
			name: "mute", script: func(s *scene) { s.hearing(2, 1).Silent, s.hearing(3, 1).Silent = true, true },
			warnings: []string{"nodes 2-3 cannot hear node 1, although"}, unready: []ring.NodeID{1},
		},
		{
			name: "firewall", script: func(s *scene) { s.hearing(1, 2).ConnectError, s.hearing(3, 2).ConnectError = "timeout", "timeout" },
			warnings: []string{"nodes 1,3 cannot open new connections to node 2 (timeout)"}, unready: []ring.NodeID{2},
		},
		{
			name: "MTU", script: func(s *scene) { s.hearing(3, 2).LosesLargePackets = true },
			warnings: []string{"large packets from node 3 to node 2 are lost"}, unready: []ring.NodeID{2, 3},
		},
		{
			name: "two faults", script: func(s *scene) { s.hearing(1, 2).Unstable, s.hearing(3, 2).TooSlow = true, true },
			warnings: []string{"node 1 and node 2 keep losing contact", "the round trip between node 3 and node 2"}, unready: []ring.NodeID{2},
		},
		{
			name: "distant", script: func(s *scene) {
				for _, h := range []*wire.Hearing{s.hearing(1, 3), s.hearing(3, 1), s.hearing(2, 3), s.hearing(3, 2)} {
					h.RoundTrip = 40 * time.Millisecond
				}
			},
			note: "node 3 is distant: its round trip to most other nodes is 40 ms",
		},
		{
			name: "few large entries behind", script: func(s *scene) { s.hold(3, 90+raft.Index(s.elapsed/time.Second)) },
			warnings: []string{"node 3 is lagging in partition 0, up to 10 log entries behind"}, unready: []ring.NodeID{3},
		},
		{
			name: "unsaved entries", script: func(s *scene) {
				if s.ID == 2 {
					s.Replicas[0].Raft.Durable = 50
				}
			},
			warnings: []string{"node 2 is lagging in partition 0, with log entries that its disk has not saved"}, unready: []ring.NodeID{2},
		},
		{
			name: "replica missing", script: func(s *scene) {
				if s.ID == 2 {
					s.Replicas = nil
				}
			},
			warnings: []string{"node 2 is lagging in partition 0"}, unready: []ring.NodeID{2},
		},
		{
			name: "mapped port", script: func(s *scene) { s.silent = s.ID != 2 },
			warnings: []string{"nodes 1,3 are running, but their advertised addresses are unreachable from here (10.0.0.1:7100, 10.0.0.3:7100)"},
		},
		{name: "no answers", script: func(s *scene) { s.silent = true }, warnings: []string{"no node answers"}},
		{
			name: "majority just killed", script: func(s *scene) {
				s.silent = s.ID != 2
				s.hearing(2, 1).Overdue, s.hearing(2, 3).Overdue = s.elapsed > 0, s.elapsed > 0
			},
			warnings: []string{"partition 0: no majority without nodes 1 and 3", "partition 0: no leader"},
		},
		{
			name: "files", script: func(s *scene) {
				if s.ID == 1 {
					s.SlowDisk, s.SyncLatency, s.Process.MissingFile = true, 300*time.Millisecond, "/data/identity"
					s.Process.Credentials = wire.Credentials{Rejected: "wrong host", CAExpiry: 86400, CAExpiring: true}
				}
			},
			warnings: []string{
				"node 1: /data/identity was deleted", "node 1: it has rejected a changed credential file",
				"node 1: its disk is far slower than the other nodes' disks (syncs now take 300 ms)",
				"node 1: the CA of its certificate is valid only until 1970-01-02",
			},
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				v := Examine(t.Context(), scripted{time.Now(), test.script})
				s := Summarize(v)
				if !slices.EqualFunc(s.Warnings, test.warnings, strings.HasPrefix) || s.Sound() != (test.warnings == nil) {
					t.Errorf("the warnings are %q, want %q", s.Warnings, test.warnings)
				}
				if notes := strings.Join(s.LinkNotes(), "\n"); !strings.HasPrefix(notes, test.note) || (notes == "") != (test.note == "") {
					t.Errorf("the notes are %q, want %q", notes, test.note)
				}
				for _, id := range MemberIDs(v.Map) {
					if v.lags(id, 0) && v.Works(id, 0) {
						t.Errorf("the replica on node %d lags, but counts as working", id)
					}
				}
				unready := slices.DeleteFunc(MemberIDs(v.Map), func(id ring.NodeID) bool { return len(v.HazardsOf(id)) == 0 })
				if !slices.Equal(unready, test.unready) {
					t.Errorf("the hazards count against nodes %v, want %v", unready, test.unready)
				}
			})
		})
	}
}
