package resp_test

import (
	"net"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/kv/server"
)

// A watchedMaster is a master with its replicas and Sentinels, from Redis or from Understudy.
type watchedMaster struct {
	sentinel string
	kill     func() // ends the master, but not that Sentinel
}

func masterAt(t *testing.T, sentinel string) string {
	e := dialEndpoint(t, sentinel)
	defer e.Close()
	reply := e.do("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster").items
	if len(reply) != 2 {
		return ""
	}
	return net.JoinHostPort(reply[0].text, reply[1].text)
}

// startRedisSentinels runs a master, a replica and two Sentinels. The second Sentinel only votes.
func startRedisSentinels(t *testing.T) watchedMaster {
	start := func(program string, settings ...string) (address string, stop func()) {
		return servertest.StartRedis(t, servertest.RedisConfig{
			Program: program, Port: servertest.FreePort(t), Sentinel: program == "redis-sentinel", Settings: settings,
		})
	}
	master, stopMaster := start("redis-server", "repl-diskless-sync-delay 0")
	hostAndPort := strings.Replace(master, ":", " ", 1)
	start("redis-server", "replicaof "+hostAndPort)
	var first *endpoint
	for range 2 {
		address, _ := start("redis-sentinel", "sentinel monitor mymaster "+hostAndPort+" 1", "sentinel failover-timeout mymaster 2000")
		first = dialEndpoint(t, address)
		first.expect("SENTINEL DEBUG info-period 200 ping-period 100 publish-period 100", "OK")
	}
	servertest.Await(t, "Sentinel to find the other processes", func() bool {
		hasReplica := strings.Contains(first.do("SENTINEL", "REPLICAS", "mymaster").String(), `"master-link-status" $"ok"`)
		return hasReplica && strings.Contains(first.do("SENTINEL", "SENTINELS", "mymaster").String(), `"flags" $"sentinel"`)
	})
	return watchedMaster{first.RemoteAddr().String(), func() {
		stopMaster()
		first.expect("SENTINEL SET mymaster down-after-milliseconds 500", "OK")
	}}
}

func startOwnSentinels(t *testing.T) watchedMaster {
	c := must(server.StartLocal(t.Context(), server.LocalConfig{Nodes: 3, Partitions: 1, Sentinel: true}))(t)
	t.Cleanup(func() { must(0, c.Shutdown(t.Context()))(t) })
	master := -1
	servertest.Await(t, "a master", func() bool {
		master = slices.Index(c.StandaloneAddrs(), masterAt(t, c.SentinelAddrs()[0]))
		return master >= 0
	})
	sentinel := c.SentinelAddrs()[(master+1)%3]
	servertest.Await(t, "all ports in the map", func() bool {
		return strings.Contains(dialEndpoint(t, sentinel).do("INFO", "sentinel").text, "slaves=2,sentinels=3")
	})
	return watchedMaster{sentinel, func() { must(0, c.StopNode(master+1))(t) }}
}

// These commands have the same replies as in Sentinel, apart from numbers and IDs.
var sentinelQuestions = []string{
	"PING", "PING text", "ROLE", "CLIENT SETNAME me", "CLIENT GETNAME", "CLIENT ID", "ACL WHOAMI", "AUTH password", "AUTH nobody password",
	"CLIENT TRACKING ON OPTIN", "CLIENT CACHING YES", "CLIENT TRACKING OFF", "CLIENT TRACKING MAYBE", "CLIENT NO-EVICT ON",
	"SENTINEL MASTERS", "SENTINEL MASTER mymaster", "SENTINEL REPLICAS mymaster", "SENTINEL SLAVES mymaster", "SENTINEL SENTINELS mymaster",
	"SENTINEL GET-MASTER-ADDR-BY-NAME mymaster", "SENTINEL CKQUORUM mymaster", "SENTINEL MYID", "SENTINEL FLUSHCONFIG",
	"SENTINEL PENDING-SCRIPTS", "SENTINEL CONFIG GET announce-port", "SENTINEL RESET other*",
	"SENTINEL IS-MASTER-DOWN-BY-ADDR 127.0.0.1 1 0 *", "SENTINEL IS-MASTER-DOWN-BY-ADDR 127.0.0.1 port 0 *",
	"SENTINEL MASTER other", "SENTINEL REPLICAS other", "SENTINEL SENTINELS other", "SENTINEL GET-MASTER-ADDR-BY-NAME other",
	"SENTINEL CKQUORUM other", "SENTINEL FAILOVER other", "SENTINEL", "SENTINEL MASTER", "SENTINEL MYID 1", "SENTINEL NOTHING",
	"GET k", "SET k v", "SELECT 0", "ECHO x", "MULTI", "EVAL return 0", "CONFIG GET save", "CLUSTER INFO", "DBSIZE", "SAVE", "MONITOR", "RESET",
	"PUBLISH +switch-master x", "PUBLISH news", "SPUBLISH news x", "SSUBSCRIBE news", "PUBSUB CHANNELS", "COMMAND INFO get", "INFO keyspace",
	"UNSUBSCRIBE", "SUBSCRIBE +sdown", "PSUBSCRIBE *", "PING", "PUNSUBSCRIBE", "UNSUBSCRIBE +sdown",
}

var (
	runID  = regexp.MustCompile(`[0-9a-f]{40}`)
	number = regexp.MustCompile(`[0-9]+`)
)

// withoutNumbers formats a reply without its numbers and IDs, and keeps one of the instances that then look alike.
func withoutNumbers(v respValue) string {
	if len(v.items) > 0 && len(v.items[0].items) > 0 {
		v.items = slices.CompactFunc(v.items, func(a, b respValue) bool { return withoutNumbers(a) == withoutNumbers(b) })
	}
	return number.ReplaceAllString(runID.ReplaceAllString(v.String(), "ID"), "N")
}

func TestSentinelPortAnswersAsRedisSentinel(t *testing.T) {
	servertest.SkipIfShort(t, "waits for two failovers")
	if _, version := servertest.RedisVersion(t, "redis-sentinel"); version != 7.0 {
		t.Skipf("needs redis-sentinel 7.0, whose errors the port follows, not %v", version)
	}
	redis, own := startRedisSentinels(t), startOwnSentinels(t)
	for _, hello := range []string{"HELLO 2", "HELLO 3"} {
		theirs, ours := dialEndpoint(t, redis.sentinel), dialEndpoint(t, own.sentinel)
		for _, question := range slices.Concat([]string{hello}, sentinelQuestions) {
			args := strings.Fields(question)
			if got, want := withoutNumbers(ours.do(args...)), withoutNumbers(theirs.do(args...)); got != want {
				t.Errorf("after %s, %s:\n got %s\nwant %s", hello, question, got, want)
			}
		}
	}
	compareSentinelInfo(t, dialEndpoint(t, own.sentinel), dialEndpoint(t, redis.sentinel))

	got, want := failoverEvents(t, own), failoverEvents(t, redis)
	channels := strings.Fields("+sdown +odown +new-epoch +try-failover +failover-end +switch-master +slave")
	if len(got) != len(channels) {
		t.Fatalf("the events are %q, want one on each of %q", got, channels)
	}
	rest := want
	for i, event := range got {
		found := slices.Index(rest, event)
		if found < 0 || !strings.HasPrefix(event, channels[i]+" ") {
			t.Fatalf("%q is out of place among %q; Sentinel publishes %q", event, got, want)
		}
		rest = rest[found+1:]
	}
}

// compareSentinelInfo requires Sentinel's sections, and all fields of the last section.
func compareSentinelInfo(t *testing.T, ours, theirs *endpoint) {
	outline := regexp.MustCompile(`(?m)^(# \w+|redis_mode:\w+)`)
	if got, want := outline.FindAllString(ours.do("INFO").text, -1), outline.FindAllString(theirs.do("INFO").text, -1); !slices.Equal(got, want) {
		t.Errorf("INFO has %q, want %q", got, want)
	}
	if got, want := withoutNumbers(ours.do("INFO", "sentinel")), withoutNumbers(theirs.do("INFO", "sentinel")); got != want {
		t.Errorf("INFO sentinel:\n got %s\nwant %s", got, want)
	}
}

// failoverEvents kills the master, and returns the events until it is announced as a replica. It leaves out the events about
// other replicas and Sentinels.
func failoverEvents(t *testing.T, w watchedMaster) (events []string) {
	portOfMaster := func() string {
		_, port, _ := net.SplitHostPort(masterAt(t, w.sentinel))
		return port
	}
	subscriber, old := dialEndpoint(t, w.sentinel), portOfMaster()
	subscriber.expect("PSUBSCRIBE *", "psubscribe")
	w.kill()
	for done := false; !done; {
		message := subscriber.next().items
		channel, payload := message[2].text, message[3].text
		done = channel == "+slave" && strings.HasPrefix(payload, "slave 127.0.0.1:"+old+" ")
		if done || !strings.Contains(payload, "@") {
			events = append(events, channel+" "+payload)
		}
	}
	names := strings.NewReplacer(old, "OLD", portOfMaster(), "NEW")
	for i, event := range events {
		events[i] = number.ReplaceAllString(names.Replace(event), "N")
	}
	return events
}
