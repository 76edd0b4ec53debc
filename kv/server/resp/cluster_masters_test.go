package resp

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
)

// newFakeWithMasters returns a store at the last feature level at which each leader is a master in the default mode.
func newFakeWithMasters() *fake { return newFakeAt(store.SafetyLevel - 1) }

// mastersAt returns the addresses that CLUSTER SLOTS, SHARDS and NODES list as masters.
func mastersAt(c *servertest.Conn) map[string][]string {
	lists := map[string][]string{}
	for _, item := range c.Do("CLUSTER", "SLOTS").Items {
		lists["SLOTS"] = slices.Compact(append(lists["SLOTS"], fmt.Sprintf("%s:%s", item.Items[2].Items[0].Text, item.Items[2].Items[1].Text)))
	}
	for _, shard := range c.Do("CLUSTER", "SHARDS").Items {
		node := shard.Items[3].Items[0]
		lists["SHARDS"] = append(lists["SHARDS"], fmt.Sprintf("%s:%s", node.Items[5].Text, node.Items[3].Text))
	}
	for line := range strings.Lines(string(c.Do("CLUSTER", "NODES").Text)) {
		if words := strings.Fields(line); strings.Contains(words[2], "master") {
			lists["NODES"] = append(lists["NODES"], strings.TrimSuffix(words[1], "@17000"))
		}
	}
	return lists
}

// A library adds up the keys of all masters, with or without slots, and each of them would count the whole cluster.
func TestDefaultModeListsOneMaster(t *testing.T) {
	for _, replicaPorts := range []bool{false, true} {
		for master, leaders := range map[int][]ring.NodeID{2: {2, 1, 2, 3}, 1: {0, 2, 2, 0}} {
			_, dial := topology{nodes: 5, leaders: leaders, replicaPorts: replicaPorts}.start(t)
			want := []string{fmt.Sprintf("10.0.0.%d:7000", master)}
			for node := 1; node <= 5; node++ {
				c := dial(fmt.Sprintf("10.0.0.%d:7000", node))
				lists := mastersAt(c)
				for _, command := range []string{"SLOTS", "SHARDS", "NODES"} {
					if !slices.Equal(lists[command], want) {
						t.Errorf("leaders %v: CLUSTER %s at node %d lists the masters %q, want %q", leaders, command, node, lists[command], want)
					}
				}
				expectParts(t, c, "CLUSTER INFO", "cluster_size:1\r", "CLUSTER MYSHARDID", nodeName(ring.NodeID(master)))
				if node != master {
					expectParts(t, c, "CLUSTER NODES", "myself,slave "+nodeName(ring.NodeID(master)), "ROLE", "slave", "HELLO 2", "replica")
				}
			}
		}
	}
}

// Nodes learn of the feature level at different times, and must not send a client back and forth meanwhile.
func TestRedirectsPauseWhenTheMastersMerge(t *testing.T) {
	f, key := newFakeWithMasters(), keyOf(2)
	f.nodes.Leaders = []ring.NodeID{2, 2, 1, 3}
	_, address := start(t, Config{Store: f})
	c := servertest.Dial(t, address)
	c.DoInline("CLIENT CAPA redirect")
	c.Expect("GET "+key, "$-1\r\n")
	f.mu.Lock()
	f.nodes.Level, f.nodes.Epoch = store.SafetyLevel, f.nodes.Epoch+1
	f.mu.Unlock()
	c.Expect("GET "+key, "$-1\r\n")
	moved := fmt.Sprintf("-MOVED %d 10.0.0.2:7000\r\n", ring.Slot([]byte(key)))
	servertest.Await(t, "a redirect to the only master", func() bool { return c.DoInline("GET "+key) == moved })
}

func TestOnlyAQuestionAboutSlotsShowsAClusterClient(t *testing.T) {
	s, address := start(t, Config{})
	for _, command := range []string{"GET k", "CLUSTER INFO", "CLUSTER SLOTS"} {
		servertest.Dial(t, address).DoInline(command)
		if got := s.HasClusterClients(); got != (command == "CLUSTER SLOTS") {
			t.Errorf("after %s, the server has cluster clients: %t", command, got)
		}
	}
}
