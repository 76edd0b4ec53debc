package resp_test

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/plan"
	"github.com/understudy-kv/understudy/sim/simtest"
)

type fixedSettings simtest.Settings

func (s fixedSettings) Settings(plan.Plan) simtest.Settings { return simtest.Settings(s) }

func writeCalmScenario(t *testing.T, shape string) (file string) {
	const scenario = `name: shards
claim: Cluster clients see a Redis Cluster.
duration: 1m
cluster: {%s, replication: 3}
elastic: {start: members, grace: 1m}
workload: {clients: 1, keys: 4, pause: 200ms, reads: 0.4}
network: {latency: 1ms}
disk: {sync: 500us}
`
	file = filepath.Join(t.TempDir(), "shards.yaml")
	if err := os.WriteFile(file, fmt.Appendf(nil, scenario, shape), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// inClusterMode runs a test on calm clusters with one partition, and with more nodes than replicas.
func inClusterMode(t *testing.T, strict bool, test func(t *testing.T, c *simtest.Cluster)) {
	for _, shape := range []string{"nodes: 3, partitions: 1", "nodes: 6, partitions: 8"} {
		t.Run(fmt.Sprint(shape, ", strict: ", strict), func(t *testing.T) {
			// Only a scaled cluster lists its replica ports.
			config := simtest.Config{Scenario: writeCalmScenario(t, shape), Seeds: 1, Scaled: true, Tuner: fixedSettings{StrictCluster: strict}}
			simtest.Run(t, config, func(t *testing.T, c *simtest.Cluster) {
				time.Sleep(15 * time.Second) // until the leaders are in place
				test(t, c)
			})
		})
	}
}

func sortedKeys(list []reply.Value) (keys []string) {
	for _, key := range list {
		keys = append(keys, string(key.Text))
	}
	slices.Sort(keys)
	return keys
}

func inTransaction(conn *servertest.Conn) func(...string) reply.Value {
	return func(command ...string) reply.Value {
		conn.Do("MULTI")
		conn.Do(command...)
		return conn.Do("EXEC").Items[0]
	}
}

// listAndCountShard returns the keys that a server lists and the number that it counts.
func listAndCountShard(t *testing.T, do func(...string) reply.Value) (keys []string, size int) {
	var scanned []reply.Value
	for cursor := ""; cursor != "0"; {
		page := do("SCAN", cmp.Or(cursor, "0"))
		cursor, scanned = string(page.Items[0].Text), append(scanned, page.Items[1].Items...)
	}
	keys = sortedKeys(do("KEYS", "*").Items)
	if !slices.Equal(sortedKeys(scanned), keys) {
		t.Errorf("SCAN returned %q, but KEYS returned %q", sortedKeys(scanned), keys)
	}
	return keys, must(strconv.Atoi(string(do("DBSIZE").Text)))(t)
}

func TestSimulatedStrictKeysCountOnce(t *testing.T) {
	const total = 90
	inClusterMode(t, true, func(t *testing.T, c *simtest.Cluster) {
		whole := dialSimulatedConn(t, c, c.StandaloneAddresses()[0])
		for i := range total {
			whole.Do("SET", fmt.Sprintf("%c:%d", 'a'+i%3, i), "v")
		}
		check := func(hasRule bool) {
			var listed, counted, countedAtomically int
			keysAt := map[string][]string{}
			for _, address := range c.Addresses() {
				conn := dialSimulatedConn(t, c, address)
				keys, size := listAndCountShard(t, conn.Do)
				atomicKeys, atomicSize := listAndCountShard(t, inTransaction(conn))
				listed, counted, countedAtomically, keysAt[address] = listed+len(keys), counted+size, countedAtomically+atomicSize, keys
				if !slices.Equal(keys, atomicKeys) {
					t.Errorf("%s lists %q, but %q in a transaction", address, keys, atomicKeys)
				}
				for _, key := range keys {
					conn.Expect("EXISTS "+key, ":1\r\n")
				}
				random := conn.Do("RANDOMKEY")
				if random.Null != (size == 0) || (size > 0 && !hasRule && !slices.Contains(keys, string(random.Text))) {
					t.Errorf("%s has the keys %q, but RANDOMKEY returned %q", address, keys, random.Text)
				}
			}
			if listed != total || counted != total || countedAtomically != total {
				t.Errorf("of %d keys, %d were listed, %d counted, and %d counted in transactions", total, listed, counted, countedAtomically)
			}
			for _, address := range c.ReplicaAddresses() {
				conn := dialSimulatedConn(t, c, address)
				role := conn.Do("ROLE").Items
				master := fmt.Sprintf("%s:%s", role[1].Text, role[2].Text)
				if keys, _ := listAndCountShard(t, conn.Do); len(keys) == 0 || !slices.Equal(keys, keysAt[master]) {
					t.Errorf("%s lists %q, but its master %s lists %q", address, keys, master, keysAt[master])
				}
			}
		}
		check(false)
		rules := must(ring.NewRules(ring.Rule{Prefix: "b:"}))(t)
		must(c.Client().Admin(t.Context(), directory.Command{Kind: directory.AddRules, Rules: rules}))(t)
		time.Sleep(5 * time.Second)
		check(true)
		whole.Expect("DBSIZE", fmt.Sprintf(":%d\r\n", total))
		whole.Expect("SENTINEL REPLICAS mymaster", "*0\r\n")
		dialSimulatedConn(t, c, c.Addresses()[1]).Expect("FLUSHALL", "+OK\r\n")
		whole.Expect("DBSIZE", ":0\r\n")
	})
}

// There are more rules than partitions, and they hold half of the keys.
func TestSimulatedStrictScansReadLittleBesideRules(t *testing.T) {
	const prefixes, total = 24, 480
	inClusterMode(t, true, func(t *testing.T, c *simtest.Cluster) {
		var rules []ring.Rule
		for i := 0; i < prefixes; i += 2 {
			rules = append(rules, ring.Rule{Prefix: fmt.Sprint(i, ":")})
		}
		must(c.Client().Admin(t.Context(), directory.Command{Kind: directory.AddRules, Rules: must(ring.NewRules(rules...))(t)}))(t)
		time.Sleep(10 * time.Second)
		fill := []string{"MSET"}
		for i := range total {
			fill = append(fill, fmt.Sprint(i%prefixes, ":", i), "v")
		}
		dialSimulatedConn(t, c, c.StandaloneAddresses()[0]).Do(fill...)
		pages, listed, distinct := 0, 0, map[string]bool{}
		for _, address := range c.Addresses() {
			conn := dialSimulatedConn(t, c, address)
			for cursor, first := "0", true; first || cursor != "0"; first = false {
				page := conn.Do("SCAN", cursor, "COUNT", "1").Items // small thresholds would shorten longer pages
				cursor, pages, listed = string(page[0].Text), pages+1, listed+len(page[1].Items)
				for _, key := range page[1].Items {
					distinct[string(key.Text)] = true
				}
			}
		}
		if listed != total || len(distinct) != total || pages > 2*total {
			t.Errorf("%d pages listed %d keys, of which %d were distinct", pages, listed, len(distinct))
		}
	})
}

func TestSimulatedStrictSubscribersCountOnce(t *testing.T) {
	inClusterMode(t, true, func(t *testing.T, c *simtest.Cluster) {
		master, replica, standalone := c.Addresses()[0], c.ReplicaAddresses()[0], c.StandaloneAddresses()[0]
		for _, address := range []string{master, replica, standalone} {
			dialSimulatedConn(t, c, address).Do("SUBSCRIBE", "c")
		}
		dialSimulatedConn(t, c, replica).Do("PSUBSCRIBE", "c*")
		for _, want := range []struct {
			address            string
			channels, patterns int
		}{{master, 2, 0}, {replica, 1, 1}, {standalone, 3, 1}, {c.Addresses()[1], 0, 0}} {
			conn, receivers := dialSimulatedConn(t, c, want.address), fmt.Sprintf(":%d\r\n", want.channels+want.patterns)
			conn.Expect("PUBSUB NUMSUB c", fmt.Sprintf("*2\r\n$1\r\nc\r\n:%d\r\n", want.channels))
			conn.Expect("PUBSUB NUMPAT", fmt.Sprintf(":%d\r\n", want.patterns))
			conn.Expect("PUBLISH c m", receivers)
			conn.Do("MULTI")
			conn.Do("PUBLISH", "c", "m")
			conn.Expect("EXEC", "*1\r\n"+receivers)
		}
	})
}

// Socket.IO with ioredis adds up the subscribers of all servers in CLUSTER SLOTS.
func TestSimulatedStandbysAddNoSubscribers(t *testing.T) {
	simtest.Run(t, simtest.Config{Scenario: writeCalmScenario(t, "nodes: 5, partitions: 8"), Seeds: 1}, func(t *testing.T, c *simtest.Cluster) {
		time.Sleep(15 * time.Second) // until the leaders are in place
		dialSimulatedConn(t, c, c.StandaloneAddresses()[4]).Do("SUBSCRIBE", "c")
		servers := dialSimulatedConn(t, c, c.Addresses()[0]).Do("CLUSTER", "SLOTS").Items[0].Items[2:]
		if len(servers) != 3 {
			t.Fatalf("CLUSTER SLOTS lists %d servers", len(servers))
		}
		for i, server := range servers {
			address, ownCount := fmt.Sprintf("%s:%s", server.Items[0].Text, server.Items[1].Text), 0
			if i == 0 {
				ownCount = 1
			}
			expectCount := func(setup string, want int) {
				conn := dialSimulatedConn(t, c, address)
				conn.DoInline(setup)
				conn.Expect("PUBSUB NUMSUB c", fmt.Sprintf("*2\r\n$1\r\nc\r\n:%d\r\n", want))
			}
			expectCount("PING", 1)
			expectCount("READONLY", ownCount)
			expectCount("CLUSTER SLOTS", ownCount)
			expectCount("CLIENT SETNAME glide_management_connection", 1)
			expectCount("CLIENT SETINFO LIB-NAME GlideJS", 1)
		}
	})
}

// A subscriber at every master gets each notification once, and misses none while a leader moves.
func TestSimulatedStrictNotifications(t *testing.T) {
	inClusterMode(t, true, func(t *testing.T, c *simtest.Cluster) { countRepeatedNotifications(t, c) })
}

// Each master keeps some slots here. A master that has lost all its slots would continue with their notifications.
func TestSimulatedFormerLeaderRepeatsOnlyNotificationsInFlight(t *testing.T) {
	config := simtest.Config{Scenario: writeCalmScenario(t, "nodes: 3, partitions: 12"), Seeds: 1, Tuner: fixedSettings{StrictCluster: true}}
	simtest.Run(t, config, func(t *testing.T, c *simtest.Cluster) {
		time.Sleep(15 * time.Second) // until the leaders are in place
		const transfers = 2          // the leadership returns
		if repeats := countRepeatedNotifications(t, c); repeats > transfers {
			t.Errorf("%d notifications arrived twice", repeats)
		}
	})
}

// countRepeatedNotifications subscribes at all masters, and requires that no notification is lost while a leader moves.
func countRepeatedNotifications(t *testing.T, c *simtest.Cluster) int {
	const writes = 40
	writer := dialSimulatedConn(t, c, c.StandaloneAddresses()[0])
	writer.Expect("CONFIG SET notify-keyspace-events E$", "+OK\r\n")
	var subscribers []*servertest.Conn
	for _, address := range c.Addresses() {
		if conn := dialSimulatedConn(t, c, address); isMaster(conn, address) {
			conn.Do("SUBSCRIBE", "__keyevent@0__:set")
			subscribers = append(subscribers, conn)
		}
	}
	collect := func(format string) []string {
		for i := range writes {
			writer.Do("SET", fmt.Sprintf(format, i), "v")
			time.Sleep(100 * time.Millisecond)
		}
		var keys []reply.Value
		for _, conn := range subscribers {
			for message := conn.Do("PING"); len(message.Items) == 3; message = conn.Receive() {
				keys = append(keys, message.Items[2])
			}
		}
		return sortedKeys(keys)
	}
	if keys := collect("k%d"); len(keys) != writes {
		t.Errorf("%d writes caused the notifications %q", writes, keys)
	}
	c.Strike(plan.Strike{Kind: plan.Transfer, Target: c.Leader("k"), For: time.Second})
	keys := collect("{k}%d")
	if distinct := slices.Compact(slices.Clone(keys)); len(distinct) != writes {
		t.Errorf("while the leader moved, %d writes caused the notifications %q", writes, keys)
	}
	return len(keys) - writes
}

// The former and the new leader must agree at once on which of them counts a partition's keys.
func TestSimulatedStrictCountsFollowALeaderChange(t *testing.T) {
	inClusterMode(t, true, func(t *testing.T, c *simtest.Cluster) {
		dialSimulatedConn(t, c, c.StandaloneAddresses()[0]).Expect("SET k v", "+OK\r\n")
		var conns []*servertest.Conn
		for _, address := range c.Addresses() {
			conns = append(conns, dialSimulatedConn(t, c, address))
		}
		for range 4 {
			c.Strike(plan.Strike{Kind: plan.Transfer, Target: c.Leader("k"), For: time.Second})
			for wrongInARow, i := 0, 0; i < 40; i++ {
				var keys []string
				for _, conn := range conns {
					conn.Send("KEYS", "k")
				}
				for _, conn := range conns {
					keys = append(keys, sortedKeys(conn.Receive().Items)...)
				}
				wrongInARow++
				if len(keys) == 1 {
					wrongInARow = 0
				}
				if wrongInARow > 1 { // one sample may meet the transfer itself
					t.Fatalf("the masters list %q", keys)
				}
				time.Sleep(50 * time.Millisecond)
			}
		}
	})
}

// A library that reloads its slots only after MOVED needs that error, and then a map without the stopping node.
func TestSimulatedStoppingNodeRedirects(t *testing.T) {
	const key = "06S" // in slot 0, whose leader is the master in both modes
	for _, strict := range []bool{false, true} {
		redirectsFor := 2500 * time.Millisecond
		if strict {
			redirectsFor = 16 * time.Second
		}
		inClusterMode(t, strict, func(t *testing.T, c *simtest.Cluster) {
			var leader *servertest.Conn
			var others []*servertest.Conn
			var address string
			for _, a := range c.Addresses() {
				conn := dialSimulatedConn(t, c, a)
				conn.Do("CLUSTER", "SLOTS")
				if conn.Do("GET", key).IsError() {
					others = append(others, conn)
				} else {
					leader, address = conn, a
				}
			}
			c.Strike(plan.Strike{Kind: plan.Stop, Target: c.Leader(key), For: 30 * time.Second, Grace: 30 * time.Second})
			time.Sleep(1800 * time.Millisecond) // an idle connection must not delay the redirects
			for began := time.Now(); time.Since(began) < redirectsFor; time.Sleep(200 * time.Millisecond) {
				if got := leader.DoInline("GET " + key); !strings.HasPrefix(got, "-MOVED") {
					t.Fatalf("the stopping node returned %q", got)
				}
				for _, conn := range others {
					if strict && isMaster(conn, address) {
						t.Fatalf("%s still names the stopping node", conn.RemoteAddr())
					}
				}
			}
		})
	}
}

// valkey-glide gives a command 250 ms by default, so leaders must move away and back faster than that.
func TestSimulatedRestartDelaysNoWriteForLong(t *testing.T) {
	inClusterMode(t, true, func(t *testing.T, c *simtest.Cluster) {
		conn := dialSimulatedConn(t, c, c.Addresses()[0])
		c.Strike(plan.Strike{Kind: plan.Stop, Target: c.Leader("k"), For: 10 * time.Second, Grace: 10 * time.Second})
		for range 1500 {
			began, redirects := time.Now(), 0
			got := conn.Do("INCR", "k")
			for ; strings.HasPrefix(string(got.Text), "MOVED") && redirects < 2; redirects++ {
				conn = dialSimulatedConn(t, c, strings.Fields(string(got.Text))[2])
				got = conn.Do("INCR", "k")
			}
			if took := time.Since(began); got.IsError() || took > 100*time.Millisecond {
				t.Fatalf("a write returned %q after %v and %d redirects", got.Text, took, redirects)
			}
			time.Sleep(20 * time.Millisecond)
		}
	})
}

// isMaster reports whether a node's map gives slots to a Redis port.
func isMaster(conn *servertest.Conn, address string) bool {
	return strings.Contains(conn.DoInline("CLUSTER SLOTS"), strings.Replace(address, ":", "\r\n:", 1))
}
