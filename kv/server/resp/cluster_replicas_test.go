package resp

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/ring"
)

// redis-py forgets every address that CLUSTER SLOTS lacks, and must still know a node after the leader has died.
func TestSlotsNameEveryNodeThatMayLeadNext(t *testing.T) {
	for _, strict := range []bool{false, true} {
		for _, c := range []struct {
			leaders []ring.NodeID
			want    string
		}{
			{[]ring.NodeID{2}, "0-16383 2 1 3"},
			{[]ring.NodeID{0}, "0-16383 1 2 3"},
			{[]ring.NodeID{1, 1, 1, 1}, "0-16383 1 2 3"},
			{[]ring.NodeID{1, 2}, "0-8191 1 3, 8192-16383 2"},
			{[]ring.NodeID{1, 1, 2, 3}, "0-8191 1, 8192-12287 2, 12288-16383 3"},
		} {
			if !strict && c.leaders[0] == 1 {
				c.want = "0-16383 1 2 3" // the default mode has one master
			}
			_, dial := topology{nodes: 5, leaders: c.leaders, strict: strict}.start(t)
			var ranges []string
			for _, item := range dial("10.0.0.4:7000").Do("CLUSTER", "SLOTS").Items {
				text := fmt.Sprintf("%s-%s", item.Items[0].Text, item.Items[1].Text)
				for _, node := range item.Items[2:] {
					text += " " + strings.TrimPrefix(string(node.Items[0].Text), "10.0.0.")
				}
				ranges = append(ranges, text)
			}
			if got := strings.Join(ranges, ", "); got != c.want {
				t.Errorf("strict: %v, leaders %v: CLUSTER SLOTS lists %s, want %s", strict, c.leaders, got, c.want)
			}
		}
	}
}

func TestClusterCommandsAgreeOnReplicas(t *testing.T) {
	forEachTopology(t, func(t *testing.T, shape topology) {
		_, dial := shape.start(t)
		master := dial("10.0.0.1:7000")
		if !shape.strict {
			master.DoInline("CLUSTER SLOTS")
		}
		want := replicasAt(t, master)
		if len(shape.leaders) == 1 && len(want) != 2 {
			t.Errorf("the only master lists %q", want)
		}
		lists := replicasInClusterCommands(t, master)
		if shape.replicaPorts && !shape.strict && len(shape.leaders) > 1 { // a replica port then serves several masters
			delete(lists, "SLOTS")
			delete(lists, "SHARDS")
		}
		for command, got := range lists {
			if !slices.Equal(got, want) {
				t.Errorf("CLUSTER %s lists %q, but INFO lists %q", command, got, want)
			}
		}
		for _, address := range want {
			expectParts(t, dial(address), "CLUSTER NODES", "myself,slave "+nodeName(1), "HELLO 2", "replica",
				"INFO replication", "role:slave\r\nmaster_host:10.0.0.1\r\nmaster_port:7000", "ROLE", "slave")
		}
	})
}

// replicasInClusterCommands returns the replicas of node 1, by subcommand.
func replicasInClusterCommands(t *testing.T, c *servertest.Conn) map[string][]string {
	lists := map[string][]string{"NODES": nil, "REPLICAS": nil, "SLAVES": nil, "SLOTS": nil, "SHARDS": nil}
	addLine := func(command, line string) {
		if words := strings.Fields(line); words[3] == nodeName(1) {
			lists[command] = append(lists[command], strings.TrimSuffix(words[1], "@17000"))
		}
	}
	lines := slices.Collect(strings.Lines(string(c.Do("CLUSTER", "NODES").Text)))
	for _, line := range lines {
		addLine("NODES", line)
	}
	expectParts(t, c, "CLUSTER INFO", fmt.Sprintf("cluster_known_nodes:%d\r", len(lines)))
	for _, command := range []string{"REPLICAS", "SLAVES"} {
		for _, line := range c.Do("CLUSTER", command, nodeName(1)).Items {
			addLine(command, string(line.Text))
		}
	}
	for _, node := range c.Do("CLUSTER", "SLOTS").Items[0].Items[3:] {
		lists["SLOTS"] = append(lists["SLOTS"], fmt.Sprintf("%s:%s", node.Items[0].Text, node.Items[1].Text))
	}
	for _, node := range c.Do("CLUSTER", "SHARDS").Items[0].Items[3].Items[1:] {
		lists["SHARDS"] = append(lists["SHARDS"], fmt.Sprintf("%s:%s", node.Items[5].Text, node.Items[3].Text))
	}
	return lists
}

func TestUnreachableStandbyCountsUntilItIsDown(t *testing.T) {
	store := newFake()
	store.nodes.Leaders = []ring.NodeID{1, 1, 1, 1}
	s, address := start(t, Config{Store: store, StrictCluster: true})
	s.sentinel.judge.SetService(router.Service{Unreachable: []actors.NodeID{2}})
	c := servertest.Dial(t, address)
	if inInfo, inNodes := replicasAt(t, c), replicasInClusterCommands(t, c)["NODES"]; len(inNodes) != 2 || !slices.Equal(inInfo, inNodes) {
		t.Errorf("INFO lists %q, and CLUSTER NODES lists %q", inInfo, inNodes)
	}
}

// A library that knows a node as a replica may still be pausing between its attempts to reconnect.
func TestMovedWaitsForLeaderThatHasJustReturned(t *testing.T) {
	store := newFake()
	s, address := start(t, Config{Store: store, StrictCluster: true})
	s.serviceChanged(router.Service{Unreachable: []actors.NodeID{2}})
	returned := time.Now()
	s.serviceChanged(router.Service{})
	store.mu.Lock()
	store.nodes.Leaders = []ring.NodeID{2, 1, 2, 3}
	store.mu.Unlock()
	c := servertest.Dial(t, address)
	servertest.Await(t, "a redirect", func() bool { return strings.HasPrefix(c.DoInline("GET "+keyOf(0)), "-MOVED") })
	if after := time.Since(returned); after < reconnectTime {
		t.Errorf("the client was redirected %v after the node's return", after)
	}
}

func TestStandbyInStrictMode(t *testing.T) {
	_, dial := topology{nodes: 3, leaders: []ring.NodeID{1}, strict: true}.start(t)
	dial("10.0.0.1:7000").Expect("SET foo v", "+OK\r\n")
	const moved = "-MOVED 12182 10.0.0.1:7000"
	expectParts(t, dial("10.0.0.2:7000"),
		"GET foo", moved, "DBSIZE", ":0", "KEYS *", "*0",
		"READONLY", "+OK", "GET foo", "$1\r\nv", "DBSIZE", ":1", "KEYS *", "foo", "SET foo w", moved,
		"CLUSTER MYID", nodeName(2), "CLUSTER MYSHARDID", nodeName(1),
		"CLUSTER REPLICAS "+nodeName(2), "-ERR The specified node is not a master", "CLUSTER REPLICAS 9", "-ERR Unknown node 9")
}

// Load balancers and ordinary clients check the role.
func TestStandbyIsAMasterForOrdinaryClients(t *testing.T) {
	_, dial := topology{nodes: 3, leaders: []ring.NodeID{1}}.start(t)
	expectParts(t, dial("10.0.0.2:7000"), "INFO replication", "role:master", "ROLE", "master", "HELLO 2", "master", "SET foo v", "+OK")
}
