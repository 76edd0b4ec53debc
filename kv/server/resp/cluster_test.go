package resp

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/ring"
)

// keyOf returns a key that belongs to the given partition of the test map.
func keyOf(partition int) string {
	m := testMap()
	for i := 0; ; i++ {
		if key := fmt.Sprintf("k%d", i); m.Locate([]byte(key)) == partition {
			return key
		}
	}
}

func TestOnlyClusterClientsGetMoved(t *testing.T) {
	key := keyOf(2)
	slot := ring.Slot([]byte(key))
	moved := fmt.Sprintf("-MOVED %d 10.0.0.2:7000\r\n", slot)
	for name, row := range map[string]struct{ first, want string }{
		"single library":     {"PING", "$-1\r\n"},
		"asked slots":        {"CLUSTER SLOTS", moved},
		"asked shards":       {"CLUSTER SHARDS", moved},
		"asked nodes":        {"CLUSTER NODES", moved},
		"asked other things": {"CLUSTER INFO", "$-1\r\n"},
		"said so":            {"CLIENT CAPA redirect", moved},
		"other capability":   {"CLIENT CAPA other", "$-1\r\n"},
	} {
		_, address := start(t, Config{Store: newFakeWithMasters()})
		client := servertest.Dial(t, address)
		client.DoInline(row.first)
		if got := client.DoInline("GET " + key); got != row.want {
			t.Errorf("%s: %q, want %q", name, got, row.want)
		}
		if got := client.DoInline("GET " + keyOf(1)); got != "$-1\r\n" {
			t.Errorf("%s: %q for a key that this node leads", name, got)
		}
	}
}

func TestReadonlyAndAskingPreventRedirection(t *testing.T) {
	key := keyOf(2)
	moved := fmt.Sprintf("-MOVED %d 10.0.0.2:7000\r\n", ring.Slot([]byte(key)))
	rows := []row{
		{"CLIENT CAPA redirect", "+OK\r\n", ""},
		{"READONLY", "+OK\r\n", ""},
		{"GET " + key, "$-1\r\n", "_\r\n"},
		{"SET " + key + " 1", moved, ""},
		{"READWRITE", "+OK\r\n", ""},
		{"GET " + key, moved, ""},
		{"ASKING", "+OK\r\n", ""},
		{"GET " + key, "$-1\r\n", "_\r\n"},
		{"GET " + key, moved, ""},
		{"RESET", "+RESET\r\n", ""},
		{"GET " + key, "$-1\r\n", ""},
	}
	for _, resp3 := range []bool{false, true} {
		f := newFake()
		f.nodes.Leaders[0] = 2
		_, address := start(t, Config{Store: f})
		playOn(t, address, resp3, rows)
	}
}

func TestNoRedirectionWithoutAReachableLeader(t *testing.T) {
	key := keyOf(2)
	for name, change := range map[string]func(*fake){
		"no leader":      func(f *fake) { f.nodes.Leaders[2] = 0 },
		"no leaders":     func(f *fake) { f.nodes.Leaders = nil },
		"unknown leader": func(f *fake) { f.nodes.Leaders[2] = 9 },
		"no Redis there": func(f *fake) { f.nodes.Members[1].Redis = "" },
	} {
		f := newFakeWithMasters()
		change(f)
		_, address := start(t, Config{Store: f})
		if got := servertest.Exchange(t, address, "CLIENT CAPA redirect\r\nGET "+key+"\r\n"); got != "+OK\r\n$-1\r\n" {
			t.Errorf("%s: %q", name, got)
		}
	}
}

// A Redis node is either a master or a replica. Libraries that read from replicas rely on that, and keep one connection
// per node.
func TestEachNodeHasOneRole(t *testing.T) {
	f := newFakeWithMasters()
	// If a partition's leader is unknown, its first owner is listed instead.
	f.nodes.Leaders[2], f.nodes.Leaders[3] = 1, 0
	_, address := start(t, Config{Store: f})
	node := func(id int) string {
		return fmt.Sprintf("*4\r\n$8\r\n10.0.0.%d\r\n:7000\r\n$40\r\n%040x\r\n*0\r\n", id, id)
	}
	want := "*2\r\n*4\r\n:0\r\n:12287\r\n" + node(1) + node(2) + "*3\r\n:12288\r\n:16383\r\n" + node(3)
	if got := servertest.Exchange(t, address, "CLUSTER SLOTS\r\n"); got != want {
		t.Errorf("got  %q\nwant %q", got, want)
	}
	f.mu.Lock()
	f.nodes.Leaders = []ring.NodeID{1, 3, 1, 3}
	f.mu.Unlock()
	server := func(id int, role string) string {
		return fmt.Sprintf(
			"%%7\r\n$2\r\nid\r\n$40\r\n%040x\r\n$4\r\nport\r\n:7000\r\n$2\r\nip\r\n$8\r\n10.0.0.%d\r\n$8\r\nendpoint\r\n$8\r\n10.0.0.%d\r\n"+
				"$4\r\nrole\r\n$%d\r\n%s\r\n$18\r\nreplication-offset\r\n:0\r\n$6\r\nhealth\r\n$6\r\nonline\r\n", id, id, id, len(role), role)
	}
	shard := func(slots string, servers ...string) string {
		return fmt.Sprintf("%%2\r\n$5\r\nslots\r\n%s$5\r\nnodes\r\n*%d\r\n%s", slots, len(servers), strings.Join(servers, ""))
	}
	want = "*2\r\n" + shard("*4\r\n:0\r\n:4095\r\n:8192\r\n:12287\r\n", server(1, "master"), server(2, "replica")) +
		shard("*4\r\n:4096\r\n:8191\r\n:12288\r\n:16383\r\n", server(3, "master"))
	if got := servertest.Exchange(t, address, "HELLO 3\r\nCLUSTER SHARDS\r\n"); !strings.HasSuffix(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}

// Clients split an address at its last colon, and do not strip brackets from the host.
func TestMovedNamesAnIPv6HostWithoutBrackets(t *testing.T) {
	f := newFakeWithMasters()
	f.nodes.Members[1].Redis = "[2001:db8::2]:7000"
	_, address := start(t, Config{Store: f})
	key := keyOf(2)
	want := fmt.Sprintf("+OK\r\n-MOVED %d 2001:db8::2:7000\r\n", ring.Slot([]byte(key)))
	if got := servertest.Exchange(t, address, "CLIENT CAPA redirect\r\nGET "+key+"\r\n"); got != want {
		t.Errorf("%q, want %q", got, want)
	}
	if got := servertest.Exchange(t, address, "CLUSTER NODES\r\n"); !strings.Contains(got, " 2001:db8::2:7000@17000 ") {
		t.Errorf("CLUSTER NODES: %q", got)
	}
}

func TestClusterCommands(t *testing.T) {
	_, address := start(t, Config{Store: newFakeWithMasters()})
	nodes := servertest.Exchange(t, address, "CLUSTER NODES\r\n")
	for _, line := range []string{
		fmt.Sprintf("%040x 10.0.0.1:7000@17000 myself,master - 0 0 3 connected 0-8191\n", 1),
		fmt.Sprintf("%040x 10.0.0.2:7000@17000 master - 0 0 3 connected 8192-12287\n", 2),
		fmt.Sprintf("%040x 10.0.0.3:7000@17000 master - 0 0 3 connected 12288-16383\n", 3),
	} {
		if !strings.Contains(nodes, line) {
			t.Errorf("no %q in %q", line, nodes)
		}
	}
	info := servertest.Exchange(t, address, "CLUSTER INFO\r\n")
	for _, line := range []string{"cluster_state:ok\r\n", "cluster_slots_assigned:16384\r\n", "cluster_slots_ok:16384\r\n",
		"cluster_known_nodes:3\r\n", "cluster_size:3\r\n", "cluster_current_epoch:3\r\n"} {
		if !strings.Contains(info, line) {
			t.Errorf("no %q in %q", line, info)
		}
	}
	play(t, []row{
		{"CLUSTER KEYSLOT foo{bar}baz", ":5061\r\n", ""},
		{"CLUSTER MYSHARDID", fmt.Sprintf("$40\r\n%040x\r\n", 1), ""},
		{"CLUSTER MYID", fmt.Sprintf("$40\r\n%040x\r\n", 1), ""},
	})
}

func TestWildcardHostIsReplacedWithTheConnectedAddress(t *testing.T) {
	f := newFakeWithMasters()
	f.nodes.Members[0].Redis = "0.0.0.0:7000"
	f.nodes.Members[1].Redis = ":7001"
	f.nodes.Members[2].Redis = "nonsense"
	_, address := start(t, Config{Store: f})
	got := servertest.Exchange(t, address, "CLUSTER NODES\r\n")
	for _, part := range []string{" 127.0.0.1:7000@17000 ", " :7001@17000 ", " nonsense:0@17000 "} {
		if !strings.Contains(got, part) {
			t.Errorf("no %q in %q", part, got)
		}
	}
}

func TestChangingMembers(t *testing.T) {
	down := func(f *fake) { f.nodes.Members[1].Down = true }
	for _, c := range []struct {
		name          string
		change        func(*fake)
		command, want string
	}{
		{"no MOVED to a node that is down", down, "CLIENT CAPA redirect\r\nGET " + keyOf(2), "+OK\r\n$-1\r\n"},
		{"down in NODES", down, "CLUSTER NODES", " master,fail - 0 0 3 disconnected\n"},
		{"down in SHARDS", down, "CLUSTER SHARDS", "health\r\n$4\r\nfail\r\n"},
		{"down in INFO", down, "CLUSTER INFO", "cluster_slots_pfail:4096\r\n"},
		{"all holders down", func(f *fake) {
			down(f)
			f.nodes.Owners[2] = []ring.NodeID{2}
		}, "CLUSTER SLOTS", ":0\r\n:12287\r\n"},
		{"address taken over", func(f *fake) { f.nodes.Members[1] = ring.Member{ID: 2, Down: true} },
			"CLUSTER NODES", " :0@0 master,fail,noaddr - 0 0 3 disconnected\n"},
		{"joining", func(f *fake) { f.nodes.Members[1].State = ring.Joining }, "CLUSTER SHARDS", "loading"},
		{"partition shrinks", func(f *fake) { f.nodes.Moves = []ring.Move{{To: []ring.NodeID{1}}} }, "WAIT 1 0", ":0\r\n"},
		{"directory shrinks", func(f *fake) {
			f.nodes.Moves = []ring.Move{{Partition: ring.Directory, To: []ring.NodeID{1}}}
		}, "WAIT 1 0", ":1\r\n"},
	} {
		f := newFakeWithMasters()
		c.change(f)
		_, address := start(t, Config{Store: f})
		if got := servertest.Exchange(t, address, c.command+"\r\n"); !strings.Contains(got, c.want) {
			t.Errorf("%s: no %q in %q", c.name, c.want, got)
		}
	}
}

// A new leader may not know yet that it leads, and would send the client back. The stamp of the map stands still, as it
// does after the wall clock was ahead.
func TestMovedWaitsForNewLeader(t *testing.T) {
	f := newFakeWithMasters()
	_, address := start(t, Config{Store: f})
	client := servertest.Dial(t, address)
	client.DoInline("CLIENT CAPA redirect")
	isMovedTo := func(leader ring.NodeID) bool {
		f.mu.Lock()
		f.nodes.Leaders = []ring.NodeID{leader, 1, 2, 3}
		f.mu.Unlock()
		return strings.HasPrefix(client.DoInline("GET "+keyOf(0)), "-MOVED")
	}
	began := time.Now()
	if isMovedTo(1) || isMovedTo(2) {
		t.Error("the client was sent to the node itself, or to a new leader")
	}
	time.Sleep(newLeaderTime / 2)
	if isMovedTo(2) && time.Since(began) < newLeaderTime {
		t.Errorf("the client was sent to the new leader within %v", newLeaderTime)
	}
	time.Sleep(newLeaderTime / 2)
	if !isMovedTo(2) {
		t.Errorf("the client was not sent to the leader after %v", newLeaderTime)
	}
	if isMovedTo(0) || !isMovedTo(2) {
		t.Error("a leader that was briefly unknown counts as new")
	}
	if isMovedTo(3) {
		t.Error("the client was sent to the second new leader at once")
	}
	if isMovedTo(0) || isMovedTo(3) {
		t.Error("a new leader that was briefly unknown no longer counts as new")
	}
}
