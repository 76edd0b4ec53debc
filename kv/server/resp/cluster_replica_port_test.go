package resp

import (
	"fmt"
	"net"
	"regexp"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// startBothPorts serves a fake whose members all have a replica port, and returns the addresses of node 1.
func startBothPorts(t *testing.T, f *fake, c Config) (redisPort, replicaPort string) {
	for i := range f.nodes.Members {
		f.nodes.Members[i].Replica = fmt.Sprintf("10.0.0.%d:7300", i+1)
	}
	c.Store = f
	s, redisPort := start(t, c)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go s.ServeReplica(l) // until start's cleanup closes the server
	return redisPort, l.Addr().String()
}

var (
	listedServer = regexp.MustCompile(`10\.0\.0\.(\d)\r\n(?:\$\d\r\n\w+\r\n\$8\r\n\S+\r\n\$4\r\nrole\r\n\$\d\r\n(\w+)|:7([03])00)`)
	roleLetters  = strings.NewReplacer("master", "| M", "replica", "r", "0", "| M", "3", "r")
)

// layout abbreviates the reply to CLUSTER SLOTS or CLUSTER SHARDS. "M1 r2" is node 1 as master with node 2 as replica.
func layout(reply string) string {
	var servers []string
	for _, match := range listedServer.FindAllStringSubmatch(reply, -1) {
		servers = append(servers, roleLetters.Replace(match[2]+match[3])+match[1])
	}
	return strings.TrimPrefix(strings.Join(servers, " "), "| ")
}

func TestReplicaPortsInSlotsAndShards(t *testing.T) {
	for _, c := range []struct {
		name          string
		change        func(*fake)
		hearings      []wire.Hearing
		slots, shards string
	}{
		{"healthy", func(*fake) {}, nil, "M1 r2 r3 | M2 r1 r3 | M3 r1 r2", ""},
		{"one node has no port", func(f *fake) { f.nodes.Members[2].Replica = "" }, nil, "M1 r2 | M2 r1 | M3 r1 r2", ""},
		{"neighbours with different holders", func(f *fake) { f.nodes.Owners[0], f.nodes.Owners[1] = []ring.NodeID{1, 3}, []ring.NodeID{1, 2} }, nil,
			"M1 r3 | M1 r2 | M2 r1 r3 | M3 r1 r2", "M1 r2 r3 | M2 r1 r3 | M3 r1 r2"},
		{"a replica is still being copied", func(f *fake) {
			f.nodes.Owners[3], f.nodes.Moves = []ring.NodeID{3, 1}, []ring.Move{{Partition: 3, To: []ring.NodeID{3, 2}}}
		}, nil, "M1 r2 r3 | M2 r1 r3 | M3 r1", ""},
		{"a node is down", func(f *fake) { f.nodes.Members[2].Down, f.nodes.Leaders[3] = true, 2 }, nil, "M1 r2 | M2 r1", "M1 r2 | M2 r1 | M3"},
		{"the majority is lost", func(f *fake) { clear(f.nodes.Leaders) }, []wire.Hearing{{Node: 2, Silent: true}, {Node: 3, Silent: true}},
			"M1 r1 | M2 r1 | M3 r1", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := newFakeWithMasters()
			redisPort, replicaPort := startBothPorts(t, f, Config{Hearings: func() []wire.Hearing { return c.hearings }})
			f.mu.Lock()
			c.change(f)
			f.mu.Unlock()
			if c.shards == "" {
				c.shards = c.slots
			}
			for _, address := range []string{redisPort, replicaPort} {
				for command, want := range map[string]string{"SLOTS": c.slots, "SHARDS": c.shards} {
					if got := layout(servertest.Exchange(t, address, "CLUSTER "+command+"\r\n")); got != want {
						t.Errorf("CLUSTER %s lists %s, want %s", command, got, want)
					}
				}
			}
		})
	}
}

func TestEachPortIsAServerOfItsOwn(t *testing.T) {
	redisPort, replicaPort := startBothPorts(t, newFakeWithMasters(), Config{})
	line := func(id, master ring.NodeID, flags string) string {
		return fmt.Sprintf("1%039x 10.0.0.%d:7300@17000 %s %040x 0 0 3 connected\n", id, id, flags, master)
	}
	for _, c := range []struct{ address, command, want string }{
		{redisPort, "CLUSTER NODES", line(1, 3, "slave") + line(2, 1, "slave") + line(3, 2, "slave")},
		{redisPort, "CLUSTER NODES", ":7000@17000 myself,master "},
		{redisPort, "HELLO 3", "role\r\n$6\r\nmaster\r\n"},
		{redisPort, "INFO replication", "role:master\r\n"},
		{replicaPort, "CLUSTER NODES", line(1, 3, "myself,slave")},
		{replicaPort, "CLUSTER NODES", "10.0.0.1:7000@17000 master "},
		{replicaPort, "CLUSTER MYID", fmt.Sprintf("1%039x", 1)},
		{replicaPort, "CLUSTER SLOTS", fmt.Sprintf("10.0.0.1\r\n:7300\r\n$40\r\n1%039x\r\n", 1)},
		{replicaPort, "HELLO 3", "role\r\n$7\r\nreplica\r\n"},
		{replicaPort, "INFO replication", "role:slave\r\nmaster_host:10.0.0.3\r\nmaster_port:7000\r\n"},
		{replicaPort, "CLIENT CAPA redirect\r\nSET " + keyOf(2) + " v\r\nGET " + keyOf(2), "+OK\r\n+OK\r\n$1\r\nv\r\n"},
	} {
		if got := servertest.Exchange(t, c.address, c.command+"\r\n"); !strings.Contains(got, c.want) {
			t.Errorf("%s: no %q in %q", c.command, c.want, got)
		}
	}
}

func TestPortsShareThePasswordAndTheConnectionLimit(t *testing.T) {
	password := func(p []byte) bool { return string(p) == "open" }
	redisPort, replicaPort := startBothPorts(t, newFake(), Config{MaxConnections: 1, Password: password})
	client := servertest.Dial(t, replicaPort)
	if got := client.DoInline("GET k"); !strings.HasPrefix(got, "-NOAUTH") {
		t.Errorf("without the password: %q", got)
	}
	if got := client.DoInline("AUTH open") + client.DoInline("GET k"); got != "+OK\r\n$-1\r\n" {
		t.Errorf("with the password: %q", got)
	}
	for _, address := range []string{redisPort, replicaPort} {
		if got := servertest.Exchange(t, address, ""); !strings.Contains(got, "max number of clients") {
			t.Errorf("a second connection: %q", got)
		}
	}
}
