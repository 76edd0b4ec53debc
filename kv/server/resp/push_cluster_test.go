package resp_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/kv/reply"
)

// Each step names a connection, the commands that it sends, and the number of replies and pushes that it then reads.
var pushScripts = map[string][]struct {
	conn     int
	commands string
	outputs  int
}{
	"subscriber mode": {
		{0, "UNSUBSCRIBE|PUNSUBSCRIBE x|SUNSUBSCRIBE", 3},
		{0, "SUBSCRIBE a b a|PSUBSCRIBE a*|SSUBSCRIBE a", 5},
		{0, "PING|PING x|PING x y|GET a|NOSUCH|CLIENT ID|MULTI|SUBSCRIBE", 8},
		{1, `PUBLISH a 1|PUBLISH ab ""|PUBLISH c 3`, 3},
		{0, "", 3},
		{1, "SPUBLISH a 4|MULTI|SET k v|PUBLISH b 5|PUBLISH c 6|EXEC", 6},
		{0, "", 2},
		{1, "PUBSUB NUMSUB a c|PUBSUB NUMSUB|PUBSUB NUMPAT|PUBSUB CHANNELS b*|PUBSUB CHANNELS a b|PUBSUB SHARDCHANNELS|PUBSUB SHARDNUMSUB a b", 7},
		{0, "UNSUBSCRIBE b z|UNSUBSCRIBE|PUNSUBSCRIBE|GET k|SUNSUBSCRIBE|GET k", 7},
		{0, "SUBSCRIBE a|RESET|PING", 3},
		{1, "PUBLISH a 7|PUBSUB CHANNELS", 2},
	},
	"scripts that count": {
		{0, "SUBSCRIBE a n2|PSUBSCRIBE a*|SSUBSCRIBE a", 4},
		{1, `EVAL "return redis.call(unpack(ARGV))" 0 PUBLISH a 1|EVAL "return redis.call(unpack(ARGV))" 0 SPUBLISH a 2`, 2},
		{0, "", 3},
		{1, `EVAL "return 0+redis.call('publish','a'..ARGV[1],3)" 0 b|EVAL "return redis.call('publish','none',4)" 0`, 2},
		{0, "", 1},
		{1, `MULTI|INCR n|EVAL "return 0+redis.call('publish','n'..redis.call('incr','n'),5)" 0|EXEC|GET n`, 5},
		{0, "", 1},
		{1, `EVAL "return redis.call('publish','a',6)+redis.call('publish','x'..math.random(1e9),7)" 0`, 1},
		{0, "", 2},
		{1, `EVAL_RO "return redis.call('pubsub','numsub','a','ab')" 0|EVAL_RO "return redis.pcall('publish','a',8)" 0`, 2},
		{1, `ACL SETUSER counter on nopass +@all &a|AUTH counter x|EVAL "return 0+redis.call('publish',ARGV[1],9)" 0 a`, 3},
		{0, "", 2},
		{1, `EVAL "return type(redis.pcall('publish',ARGV[1],10))" 0 ab`, 1},
	},
	"RESP3 subscriber": {
		{0, "HELLO 3|SUBSCRIBE a|PSUBSCRIBE ?|PING|GET nothing", 5},
		{1, "PUBLISH a 1", 1},
		{0, "", 2},
		{0, "CLIENT REPLY OFF|PUNSUBSCRIBE|SUNSUBSCRIBE|CLIENT REPLY ON|HELLO 2|PING", 5},
		{1, "PUBLISH a 2", 1},
		{0, "", 1},
	},
	"tracking": {
		{0, "HELLO 3|CLIENT GETREDIR|CLIENT TRACKINGINFO|CLIENT CACHING YES|CLIENT TRACKING ON|CLIENT TRACKINGINFO", 6},
		{0, "CLIENT CACHING YES|CLIENT CACHING NO|CLIENT CACHING X|CLIENT TRACKING ON BCAST|CLIENT TRACKING ON PREFIX a", 5},
		{0, "CLIENT TRACKING X|CLIENT TRACKING ON X|CLIENT TRACKING ON OPTIN OPTOUT|CLIENT TRACKING ON REDIRECT 99999|MGET a b|HLEN h", 6},
		{1, "SET a 1|SET a 2|SET other 1|HSET h f 1", 4},
		{0, "", 2},
		{0, "SET b 1", 2},
		{0, "CLIENT TRACKING ON OPTIN|GET a|CLIENT CACHING YES|CLIENT TRACKINGINFO|MULTI|HLEN h|EXEC|CLIENT TRACKING ON OPTOUT", 8},
		{1, "DEL a h", 1},
		{0, "", 1},
		{0, "CLIENT TRACKING OFF|CLIENT TRACKING ON BCAST PREFIX p PREFIX pq|CLIENT TRACKING ON BCAST PREFIX p", 3},
		{0, "CLIENT TRACKING ON BCAST PREFIX pq|CLIENT TRACKING ON BCAST OPTIN|CLIENT TRACKINGINFO", 3},
		{1, "SET q 1|SET p1 1 PX 200", 2},
		{0, "", 2},
		{1, "FLUSHALL", 1},
		{0, "", 1},
	},
	"redirected tracking": {
		{0, "CLIENT ID|SUBSCRIBE __redis__:invalidate", 2},
		{1, "CLIENT TRACKING ON REDIRECT $id|GET r", 2},
		{1, "SET r 1", 1},
		{0, "", 1},
		{1, "HELLO 3|GET r", 2},
		{0, "QUIT", 1},
		{1, "PING", 1},
		{1, "SET r 2", 2},
	},
}

// aboutTheServer matches the output that differs between servers: the reply to HELLO, and the client IDs in pushes.
var aboutTheServer = regexp.MustCompile(`(?s)^.\d+\r\n\$6\r\nserver\r\n.*|redir-broken\r\n:\d+`)

func TestPushesMatchRedis(t *testing.T) {
	redis := startRedis(t)
	ours := startNode(t, 1)
	for name, script := range pushScripts {
		play := func(server string) (outputs []string) {
			conns, id := []*endpoint{dialEndpoint(t, server), dialEndpoint(t, server)}, ""
			conns[1].do("FLUSHALL")
			for _, step := range script {
				c := conns[step.conn]
				c.SendRaw(strings.NewReplacer("|", "\r\n", "$id", id).Replace(step.commands + "|"))
				for i := range step.outputs {
					output := c.ReceiveRaw()
					if i == 0 && strings.HasPrefix(step.commands, "CLIENT ID") {
						id, output = strings.Trim(output, ":\r\n"), ""
					}
					outputs = append(outputs, fmt.Sprintf("%s: %q", step.commands, aboutTheServer.ReplaceAllString(output, "")))
				}
			}
			for _, c := range conns { // no subscription is left for the next script
				_, _ = io.WriteString(c, "RESET\r\nQUIT\r\n")
				outputs = append(outputs, c.AwaitClose())
			}
			return outputs
		}
		got, want := play(ours), play(redis)
		for i := range want {
			if got[i] != want[i] {
				t.Errorf("%s:\n got %s\nwant %s", name, got[i], want[i])
			}
		}
	}
}

// The keys a and b lie in two partitions. Once a write is acknowledged, every node has queued its invalidations, so
// they arrive before the reply to any later command.
func TestInvalidationsPrecedeTheReplyAcrossPartitions(t *testing.T) {
	addresses := startLocal(t, 3, 4).RedisAddrs()
	writer := dialEndpoint(t, addresses[0])
	for node := range addresses {
		cache := dialEndpoint(t, addresses[node])
		cache.do("HELLO", "3")
		cache.do("CLIENT", "TRACKING", "ON")
		for _, write := range []string{"MSET a 1 b 2", "RENAME b a", "EVAL redis.call('del',unpack(ARGV)) 0 a b"} {
			cache.do("GET", "a")
			if reply := writer.do(strings.Fields(write)...); reply.kind == '-' {
				t.Fatalf("%s: %v", write, reply)
			}
			if first := cache.do("PING"); first.kind != '>' {
				t.Fatalf("after %s, node %d sent %v before the invalidation", write, node+1, first)
			}
			cache.next()
		}
	}
}

// keepListening reconnects to an address until ctx ends. On each connection it selects RESP3 and sends the command. If
// the command succeeds, it calls use.
func keepListening(ctx context.Context, t *testing.T, address, command string, use func(*servertest.Conn)) {
	for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
		socket, err := net.Dial("tcp", address)
		if err != nil {
			continue
		}
		stop := context.AfterFunc(ctx, func() { socket.Close() })
		l := servertest.NewConn(t, socket)
		fmt.Fprintf(l, "HELLO 3\r\n%s\r\n", command)
		_, _ = l.TryReceive()
		if answer, err := l.TryReceive(); err == nil && !answer.IsError() {
			use(l)
		}
		stop()
		socket.Close()
	}
}

func numberOf(v reply.Value) int64 {
	n, _ := strconv.ParseInt(string(v.Text), 10, 64)
	return n
}

// A transaction increments a counter and publishes, while each node in turn crashes and restarts. On every port, a
// subscriber must receive the messages without a gap or a repeat, and a cache must catch up with the counter. This test
// is meant for the race detector.
func TestSubscribersAndCachesWhileLeadersChange(t *testing.T) {
	servertest.SkipIfShort(t, "restarts every node of a real cluster")
	c := startLocal(t, 3, 4)
	ctx, stop := context.WithCancel(t.Context())
	var workers sync.WaitGroup
	defer workers.Wait()
	defer stop()

	addresses := append(c.RedisAddrs(), c.ReplicaAddrs()...)
	received, cached := make([]atomic.Int64, len(addresses)), make([]atomic.Int64, len(addresses))
	var acknowledged atomic.Int64
	var subscriptions [6]atomic.Int64
	for i, address := range addresses {
		workers.Go(func() {
			keepListening(ctx, t, address, "SUBSCRIBE news", func(l *servertest.Conn) {
				subscriptions[i].Add(1)
				for last := int64(0); ; {
					m, err := l.TryReceive()
					if err != nil {
						return
					}
					n := numberOf(m.Items[2])
					if last != 0 && n != last+1 {
						t.Errorf("%s: message %d follows %d", address, n, last)
					}
					last = n
					received[i].Store(n)
				}
			})
		})
		workers.Go(func() {
			// Like rueidis, this cache ignores an invalidation while its read is pending.
			keepListening(ctx, t, address, "CLIENT TRACKING ON", func(l *servertest.Conn) {
				for pending, valid, floor := false, false, int64(0); ; {
					if !pending && !valid {
						pending, floor = true, acknowledged.Load()
						fmt.Fprint(l, "GET counter\r\n")
					}
					switch v, err := l.TryReceive(); {
					case err != nil:
						return
					case v.Kind == '>':
						valid = false
					case v.IsError():
						pending = false
					default:
						pending, valid = false, true
						if numberOf(v) < floor {
							t.Errorf("%s: read %s after %d was acknowledged", address, v.Text, floor)
						}
						cached[i].Store(numberOf(v))
					}
				}
			})
		})
	}

	// publish writes the next number. WATCH keeps it from being published twice after an unknown outcome.
	publish := func(via int) {
		e := dialEndpoint(t, addresses[via])
		defer e.Close()
		e.do("WATCH", "counter")
		current := e.do("GET", "counter")
		if current.kind == '-' {
			return
		}
		n, _ := strconv.ParseInt(current.text, 10, 64)
		next := strconv.FormatInt(n+1, 10)
		fmt.Fprintf(e, "MULTI\r\nSET counter %s\r\nPUBLISH news %s\r\nEXEC\r\n", next, next)
		for range 4 {
			if v := e.Receive(); len(v.Items) == 2 {
				acknowledged.Store(n + 1)
			}
		}
	}
	// Every cache must catch up without a further write. A subscriber that has just reconnected needs a further message.
	settle := func(via int) {
		for deadline, heard := time.Now().Add(patience), false; !heard; {
			for range 10 {
				publish(via)
			}
			heard = true
			for i, address := range addresses {
				for cached[i].Load() < acknowledged.Load() || time.Now().After(deadline) {
					time.Sleep(time.Millisecond)
					if time.Now().After(deadline) {
						t.Fatalf("%s has cached %d and received %d of %d", address, cached[i].Load(), received[i].Load(), acknowledged.Load())
					}
				}
				heard = heard && received[i].Load() > max(acknowledged.Load()-10, 0)
			}
		}
	}
	for id := 1; id <= 3; id++ {
		settle(id % 3)
		crashed := make(chan error)
		go func() { crashed <- c.StopNode(id) }()
		for range 10 {
			publish(id % 3)
		}
		must(0, <-crashed)(t)
		must(0, c.StartNode(ctx, id))(t)
		must(0, c.Ready(ctx))(t)
	}
	settle(0)
	for i := range subscriptions {
		t.Logf("%s: subscribed %d times", addresses[i], subscriptions[i].Load())
	}
}
