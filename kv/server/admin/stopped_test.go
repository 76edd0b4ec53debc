package admin_test

import (
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/server/admin"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/ring"
)

// threeMembers are nodes that all hold two partitions.
type threeMembers struct{ nodes }

func (threeMembers) Map() wire.ClusterMap {
	return wire.ClusterMap{Map: ring.Map{Members: []ring.Member{{ID: 1}, {ID: 2}, {ID: 3}}, Owners: [][]ring.NodeID{{1, 2, 3}, {1, 2, 3}}}}
}

// Each word describes a partition's replicas on nodes 1 to 3: a leader, a follower, or a stopped or damaged replica.
func TestStoppedReplicasAndServez(t *testing.T) {
	for _, c := range []struct {
		partitions string
		stuck      bool
		want       int
	}{
		{"sss lff", false, 200},
		{"sff lff", false, 200},
		{"fss lff", false, 200},
		{"slf lsf", false, 200},
		{"slf lff", false, 503},
		{"fff lff", false, 503},
		{"sss fff", false, 503},
		{"sss dlf", false, 503},
		{"sss lff", true, 503},
	} {
		all := nodes{}
		for i := range 3 {
			s := wire.NodeStatus{ID: actors.NodeID(i + 1), Recovered: true, Stuck: c.stuck}
			for p, word := range strings.Fields(c.partitions) {
				r := replica(p, raft.Follower, raft.ID(strings.Index(word, "l")+1), 10)
				switch word[i] {
				case 'l':
					r.Raft.Role = raft.Leader
				case 's':
					r.Stopped = "it panicked"
				case 'd':
					r.Raft.Damaged = true
				}
				s.Replicas = append(s.Replicas, r)
			}
			all[s.ID] = s
		}
		m := admin.StartMonitor(threeMembers{all}, 1, func() {})
		for m.State().Loading() {
			time.Sleep(time.Millisecond)
		}
		m.Cluster(t.Context())
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		server := admin.Config{Monitor: m, Log: slog.New(slog.DiscardHandler)}.Serve(l)
		for path, want := range map[string]int{"/servez": c.want, "/readyz": 503} {
			if got, body := ask(t, "GET", "http://"+l.Addr().String()+path+"?verbose"); got != want {
				t.Errorf("%+v: %s returns %d %s", c, path, got, body)
			}
		}
		server.Close()
		m.Close()
	}
}
