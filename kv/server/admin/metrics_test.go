package admin_test

import (
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/server/admin"
	"github.com/understudy-kv/understudy/kv/server/metrics"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/ring"
)

// twoMembers are nodes with a map that lists them as members.
type twoMembers struct{ nodes }

func (twoMembers) Map() wire.ClusterMap {
	return wire.ClusterMap{Map: ring.Map{Members: []ring.Member{{ID: 1}, {ID: 2}}, Owners: [][]ring.NodeID{{1, 2}, {2, 1}, {1}}}}
}

// Node 1 has applied all entries that it has received, but its leader has committed more. Its large packets are lost.
func TestMetricsReportLagAndFaultyLinks(t *testing.T) {
	all := sound()
	self := all[1]
	self.Replicas[1].Raft.LeaderCommit = 17
	self.Hearings = []wire.Hearing{{Node: 2, LosesLargePackets: true}}
	all[1] = self
	all[2].Replicas[1] = replica(1, raft.Leader, 2, 17)
	monitor := admin.StartMonitor(twoMembers{all}, 1, func() {})
	defer monitor.Close()
	handler := metrics.Handler(metrics.Metrics(sourcesOf(t, monitor)))
	missing := []string{
		"understudy_replica_lag_entries 7\n",
		`understudy_node_lagging{node="1"} 1`,
		`understudy_node_lagging{node="2"} 0`,
		`understudy_peer_link_healthy{node="2"} 0`,
		`"link_faulty"} 1`,
	}
	for end := time.Now().Add(20 * time.Second); len(missing) > 0; time.Sleep(100 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("the metrics lack %q", missing)
		}
		response := httptest.NewRecorder()
		handler.ServeHTTP(response, httptest.NewRequest("GET", "/metrics", nil))
		missing = slices.DeleteFunc(missing, func(line string) bool { return strings.Contains(response.Body.String(), line) })
	}
}
