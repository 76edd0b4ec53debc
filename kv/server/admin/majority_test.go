package admin_test

import (
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/server/admin"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// mappedNodes are nodes with a given map.
type mappedNodes struct {
	nodes
	m ring.Map
}

func (n mappedNodes) Map() wire.ClusterMap { return wire.ClusterMap{Map: n.m} }

// describedNodes returns three nodes that hold all partitions. Each word describes a partition's replicas on nodes 1 to 3: a leader,
// a follower, a stopped or damaged replica, one that catches up from a snapshot, or one whose node is left behind (b) or gone (x).
func describedNodes(partitions string) mappedNodes {
	all := mappedNodes{nodes: nodes{}}
	for range strings.Fields(partitions) {
		all.m.Owners = append(all.m.Owners, []ring.NodeID{1, 2, 3})
	}
	for i := range 3 {
		s := wire.NodeStatus{ID: actors.NodeID(i + 1), Recovered: true, CaughtUp: true}
		for p, word := range strings.Fields(partitions) {
			r := replica(p, raft.Follower, raft.ID(strings.Index(word, "l")+1), 10)
			switch word[i] {
			case 'l':
				r.Raft.Role = raft.Leader
			case 's':
				r.Stopped = "it panicked"
			case 'd':
				r.Raft.Damaged = true
			case 'c':
				r.CatchUp.Stage = message.FetchingSnapshot
			}
			s.Replicas = append(s.Replicas, r)
		}
		all.m.Members = append(all.m.Members, ring.Member{ID: ring.NodeID(s.ID), LeftBehind: partitions[i] == 'b'})
		if partitions[i] != 'x' {
			all.nodes[s.ID] = s
		}
	}
	return all
}

// The results show which nodes pass /servez, and which pass /servez?majority.
func TestNodesThatCannotCountBlockEvictions(t *testing.T) {
	for _, c := range []struct{ partitions, serving, counting string }{
		{"lff", "123", "123"},
		{"lfx", "12", "12"},
		{"lfb", "123", "12"},
		{"ffb", "123", "12"},
		{"lcf lff", "123", "13"},
		{"sss lff", "123", "123"},
		{"sss slf", "123", "23"},
		{"slf lsf", "123", "3"},
		{"slf lsf lfs", "123", "3"},
		{"clf lcf lfd", "12", "2"},
		{"bbb", "123", "3"},
		{"bbx", "12", "2"},
	} {
		all, passing := describedNodes(c.partitions), map[string]string{}
		for id := actors.NodeID(1); id <= 3; id++ {
			if _, runs := all.nodes[id]; !runs {
				continue
			}
			m := admin.StartMonitor(all, id, func() {})
			for m.State().Loading() {
				time.Sleep(time.Millisecond)
			}
			m.Cluster(t.Context())
			l, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			server := admin.Config{Monitor: m, Log: slog.New(slog.DiscardHandler)}.Serve(l)
			for _, query := range []string{"", "?majority"} {
				if code, _ := ask(t, "GET", "http://"+l.Addr().String()+"/servez"+query); code == http.StatusOK {
					passing[query] += string(rune('0' + id))
				}
			}
			server.Close()
			m.Close()
		}
		if passing[""] != c.serving || passing["?majority"] != c.counting {
			t.Errorf("%+v: got %v", c, passing)
		}
	}
}
