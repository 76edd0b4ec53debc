package resp

import (
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/ring"
)

// A topology describes a fake cluster. Node 1 is the Sentinel master, and nodes 1 to 3 hold all partitions.
type topology struct {
	nodes                int
	leaders              []ring.NodeID
	replicaPorts, strict bool
}

// start runs a server for each node. It returns their store, and a function that opens a connection to a port such as 10.0.0.1:7000.
func (shape topology) start(t *testing.T) (store *fake, dial func(address string) *servertest.Conn) {
	store = newFake()
	m := &store.nodes
	m.SentinelMaster, m.Members, m.Leaders, m.Owners = 1, nil, shape.leaders, m.Owners[:len(shape.leaders)]
	for i := range shape.nodes {
		host := fmt.Sprint("10.0.0.", i+1)
		member := ring.Member{
			ID: ring.NodeID(i + 1), Address: host + ":17000", Redis: host + ":7000", Standalone: host + ":6379", Sentinel: host + ":26379",
		}
		if shape.replicaPorts {
			member.Replica = host + ":7300"
		}
		m.Members = append(m.Members, member)
	}
	ports := map[string]func(net.Listener) error{}
	for _, member := range m.Members {
		s := New(Config{Store: store, Self: member.ID, StrictCluster: shape.strict})
		t.Cleanup(func() { s.Close() })
		ports[member.Redis], ports[member.Standalone] = s.Serve, s.ServeStandalone
		ports[member.Replica], ports[member.Sentinel] = s.ServeReplica, s.ServeSentinel
	}
	return store, func(address string) *servertest.Conn { return openPort(t, ports[address]) }
}

func forEachTopology(t *testing.T, test func(t *testing.T, shape topology)) {
	for _, nodes := range []int{3, 5} {
		for _, leaders := range [][]ring.NodeID{{1}, {1, 1, 2, 3}} {
			for options := range 4 {
				shape := topology{nodes: nodes, leaders: leaders, replicaPorts: options&1 != 0, strict: options&2 != 0}
				t.Run(fmt.Sprintf("%+v", shape), func(t *testing.T) { test(t, shape) })
			}
		}
	}
}

var replicaInInfo = regexp.MustCompile(`slave\d:ip=(.*),port=(\d+)`)

// replicasInInfo returns the addresses in a reply of INFO, and requires that connected_slaves is their number.
func replicasInInfo(t *testing.T, info string) (addresses []string) {
	t.Helper()
	for _, match := range replicaInInfo.FindAllStringSubmatch(info, -1) {
		addresses = append(addresses, match[1]+":"+match[2])
	}
	if !strings.Contains(info, fmt.Sprintf("connected_slaves:%d\r", len(addresses))) {
		t.Errorf("INFO lists %q, but reports %s", addresses, regexp.MustCompile(`connected_slaves:\d+`).FindString(info))
	}
	return addresses
}

// replicasAt returns the replicas in INFO, and requires that ROLE lists the same.
func replicasAt(t *testing.T, c *servertest.Conn) []string {
	t.Helper()
	var inRole []string
	for _, replica := range c.Do("ROLE").Items[2].Items {
		inRole = append(inRole, fmt.Sprintf("%s:%s", replica.Items[0].Text, replica.Items[1].Text))
	}
	for _, command := range []string{"INFO", "INFO replication", "INFO ALL"} {
		if inInfo := replicasInInfo(t, c.DoInline(command)); !slices.Equal(inInfo, inRole) {
			t.Errorf("%s lists %q, but ROLE lists %q", command, inInfo, inRole)
		}
	}
	return inRole
}

// Each partition has two followers, which is the most that WAIT can count.
func TestSingleMasterReportsItsFollowers(t *testing.T) {
	forEachTopology(t, func(t *testing.T, shape topology) {
		_, dial := shape.start(t)
		ports := []string{":6379", ":7000"}
		if shape.strict {
			ports = ports[:1]
		}
		for _, port := range ports {
			listedPort, announced := port, 0
			if shape.replicaPorts && !shape.strict {
				listedPort, announced = ":7300", 2
			}
			master := dial("10.0.0.1" + port)
			if got, want := replicasAt(t, master), []string{"10.0.0.2" + listedPort, "10.0.0.3" + listedPort}; !slices.Equal(got, want) {
				t.Errorf("port %s lists %q, want %q", port, got, want)
			}
			if got := replicasAt(t, dial("10.0.0.2"+port)); got != nil {
				t.Errorf("port %s of another node lists %q", port, got)
			}
			sentinel := dial("10.0.0.2:26379")
			expectParts(t, sentinel, "SENTINEL MASTER mymaster", "num-slaves\r\n$1\r\n2\r\n", "INFO sentinel", ",slaves=2,")
			if got := len(sentinel.Do("SENTINEL", "REPLICAS", "mymaster").Items); got != announced {
				t.Errorf("SENTINEL REPLICAS lists %d replicas, want %d", got, announced)
			}
		}
	})
}

func TestSingleMasterReportsNoFollowerThatWaitWouldMiss(t *testing.T) {
	store, dial := topology{nodes: 5, leaders: []ring.NodeID{1}}.start(t)
	store.nodes.Members[1].Down = true
	if got, want := replicasAt(t, dial("10.0.0.1:6379")), []string{"10.0.0.3:6379"}; !slices.Equal(got, want) {
		t.Errorf("the master lists %q, want %q", got, want)
	}
}

// Nchan connects to every replica in INFO, and refuses to work if one is a master or differs in its mode.
func TestNchanFindsOnlyTrueReplicas(t *testing.T) {
	forEachTopology(t, func(t *testing.T, shape topology) {
		_, dial := shape.start(t)
		discover := func(c *servertest.Conn) string {
			c.DoInline("SCRIPT EXISTS 2fca046fa783d6cc25e493c993c407e59998e6e8")
			return c.DoInline("INFO ALL")
		}
		if got := replicasInInfo(t, discover(dial("10.0.0.1:6379"))); got != nil {
			t.Errorf("the standalone port lists %q", got)
		}
		c := dial("10.0.0.2:7000")
		if isReplica := strings.Contains(discover(c), "role:slave"); isReplica != strings.Contains(c.DoInline("CLUSTER NODES"), "myself,slave") {
			t.Error("INFO and CLUSTER NODES report different roles")
		}
	})
}

func TestOtherScriptsDoNotChangeInfo(t *testing.T) {
	_, dial := topology{nodes: 3, leaders: []ring.NodeID{1}}.start(t)
	expectParts(t, dial("10.0.0.2:7000"), "SCRIPT EXISTS "+strings.Repeat("0", 40), ":0", "INFO ALL", "role:master")
	expectParts(t, dial("10.0.0.1:6379"), "SCRIPT LOAD return", "$40", "INFO ALL", "connected_slaves:2")
}

// The usual alert compares the sum of connected_slaves with the number of scraped nodes.
func TestExporterCountsAllOtherNodesOnce(t *testing.T) {
	forEachTopology(t, func(t *testing.T, shape topology) {
		_, dial := shape.start(t)
		for _, port := range []int{6379, 7000} {
			want := shape.nodes - 1
			for i := range shape.nodes {
				c := dial(fmt.Sprintf("10.0.0.%d:%d", i+1, port))
				c.DoInline("CLIENT SETNAME redis_exporter")
				if got := replicasInInfo(t, c.DoInline("INFO ALL")); len(got) != want {
					t.Errorf("port %d of node %d lists %q, want %d replicas", port, i+1, got, want)
				}
				want = 0
			}
		}
	})
}

// openPort serves a port until its server is closed, and connects to it.
func openPort(t *testing.T, serve func(net.Listener) error) *servertest.Conn {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go serve(l)
	return servertest.Dial(t, l.Addr().String())
}
