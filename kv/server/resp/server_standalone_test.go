package resp_test

import (
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/ring"
)

func TestOnlyTheStandalonePortHidesTheCluster(t *testing.T) {
	servertest.SkipIfShort(t, "waits for the Sentinels to choose a master")
	c := startLocal(t, 3, 4)
	standalone, clustered := dialEndpoint(t, c.StandaloneAddrs()[0]), dialEndpoint(t, c.RedisAddrs()[0])
	const disabled = "cluster support disabled"
	for _, probe := range [][3]string{
		{"INFO server", "redis_mode:standalone", "redis_mode:cluster"},
		{"INFO cluster", "cluster_enabled:0", "cluster_enabled:1"},
		{"HELLO 2", `"standalone"`, `"cluster"`},
		{"CONFIG GET cluster-enabled", `"no"`, `"yes"`},
		{"CLUSTER INFO", disabled, "cluster_state:ok"},
		{"CLUSTER SLOTS", disabled, "16383"},
		{"CLUSTER NODES", disabled, "myself"},
		{"READONLY", disabled, "OK"},
		{"CLIENT CAPA redirect", "OK", "OK"},
		{"MSET a 1 b 2 c 3", "OK", "CROSSSLOT"},
		{"SENTINEL MASTERS", "mymaster", "unknown command"},
		{"SENTINEL MASTER other", "No such master", "unknown command"},
		{"SENTINEL REPLICAS mymaster", `"flags" $"slave"`, "unknown command"},
		{"PUBLISH +switch-master x", "only nodes", `:"0"`},
	} {
		standalone.expect(probe[0], probe[1])
		clustered.expect(probe[0], probe[2])
	}
	master := masterAt(t, c.StandaloneAddrs()[0])
	listed := standalone.do("SENTINEL", "REPLICAS", "mymaster").String()
	for i, replica := range c.ReplicaAddrs() {
		isMaster := c.StandaloneAddrs()[i] == master
		if strings.Contains(listed, `"`+replica+`"`) == isMaster {
			t.Errorf("the replica port %s, whose node is the master: %v, and the list %s", replica, isMaster, listed)
		}
	}
}

func TestSentinelsAgreeOnAMasterUntilItStops(t *testing.T) {
	servertest.SkipIfShort(t, "waits for two failovers")
	c := startLocal(t, 3, 1)
	addresses := c.StandaloneAddrs()
	admin := must(client.New(t.Context(), client.Config{Addresses: c.Addrs()}))(t)
	defer admin.Close()
	must(admin.Admin(t.Context(), directory.Command{Kind: directory.Configure, Settings: ring.Settings{SentinelNames: "jobs,cache"}}))(t)
	nodeIn := func(reply respValue) int {
		return slices.Index(addresses, net.JoinHostPort(reply.items[0].text, reply.items[1].text))
	}
	masterAt := func(node int) int {
		e := dialEndpoint(t, addresses[node])
		var reply respValue
		servertest.Await(t, "a master", func() bool {
			reply = e.do("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "cache")
			return len(reply.items) == 2
		})
		return nodeIn(reply)
	}
	crash := func(node int) error { return c.StopNode(node + 1) }
	shutDown := func(node int) error { return c.Node(node + 1).Shutdown(t.Context()) }
	for _, stop := range []func(node int) error{crash, shutDown} {
		old := masterAt(0)
		witness := (old + 1) % 3
		if other := masterAt(witness); other != old {
			t.Fatalf("the Sentinels name nodes %d and %d", old+1, other+1)
		}
		subscriber := dialEndpoint(t, addresses[witness])
		subscriber.expect("SUBSCRIBE +switch-master", "subscribe")
		must(admin.Publish(t.Context(), "+switch-master", "from a client"))(t)
		must(0, stop(old))(t)
		first, second := subscriber.next().items[2].text, subscriber.next().items[2].text
		next := masterAt(witness)
		if want := strings.ReplaceAll(addresses[old]+" "+addresses[next], ":", " "); first != "jobs "+want || second != "cache "+want {
			t.Errorf("the announcements are %q and %q, want %q for both names", first, second, want)
		}
		must(0, c.StartNode(t.Context(), old+1))(t)
		must(0, c.Ready(t.Context()))(t)
		servertest.Await(t, "the returning node to name its successor", func() bool {
			conn := servertest.Dial(t, addresses[old])
			conn.Send("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "cache")
			reply, err := conn.TryReceive() // a former master closes its connections when it learns of the switch
			return err == nil && len(reply.Items) == 2 && nodeIn(respValueOf(reply)) == next
		})
	}
}
