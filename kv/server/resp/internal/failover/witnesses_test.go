package failover

import (
	"slices"
	"testing"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// Node 2 is the master, and node 1 decides from the reports of other nodes whether the master is lost.
func TestVerdictOnAnUnreachableMaster(t *testing.T) {
	type nodes = []ring.NodeID
	three, five := nodes{1, 2, 3}, nodes{1, 2, 3, 4, 5}
	for _, test := range []struct {
		name           string
		owners, silent nodes
		unreachable    map[ring.NodeID]nodes // for each witness that answers, the nodes that it cannot reach
		want           verdict
	}{
		{"the master is dead", three, nodes{2}, map[ring.NodeID]nodes{3: {2}}, masterLost},
		{"one link is cut", three, nodes{2}, map[ring.NodeID]nodes{3: {}}, masterReached},
		{"this node is losing its network", three, nodes{2}, nil, undecided},
		{"this node is returning", nodes{1, 3, 4}, nodes{2, 4}, map[ring.NodeID]nodes{3: {}}, masterReached},
		{"the master reaches only a minority", five, nodes{2}, map[ring.NodeID]nodes{3: {}, 4: {2}, 5: {2}}, masterLost},
		{"this node reaches no replica and no witness", three, nodes{2, 3}, nil, undecided},
		{"another member reaches the replicas", three, nodes{2, 3}, map[ring.NodeID]nodes{4: {}}, masterReached},
		{"another member reaches no replica either", three, nodes{2, 3}, map[ring.NodeID]nodes{4: {2, 3}}, masterLost},
		{"its majority needs a dead node", five, nodes{2, 5}, map[ring.NodeID]nodes{3: {5}, 4: {2, 5}}, masterLost},
	} {
		v := View{Master: ring.Member{ID: 2}, Silent: map[ring.NodeID]bool{}}
		v.Owners = [][]ring.NodeID{test.owners}
		for _, id := range test.silent {
			v.Silent[id] = true
		}
		reports := map[ring.NodeID][]wire.Hearing{}
		for witness, unreachable := range test.unreachable {
			for _, id := range five {
				if id != witness {
					reports[witness] = append(reports[witness], wire.Hearing{Node: actors.NodeID(id), Deaf: slices.Contains(unreachable, id)})
				}
			}
		}
		if got := v.weigh(1, reports); got != test.want {
			t.Errorf("%s: the verdict is %d, want %d", test.name, got, test.want)
		}
	}
}
