package frontend

import (
	"net"
	"slices"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/understudy-kv/understudy/sim/plan"
	"github.com/understudy-kv/understudy/sim/simtest"
)

// A real library is given nothing but the Sentinels, and its master suffers a lasting fault. Within the time that
// docs/start/guarantees.md allows, its writes must succeed again. Afterwards none may fail or be slow, also when the node returns.
//
// go-redis subscribes to +switch-master at the first Sentinel that answers. If that is the master's own Sentinel, the
// client hears of no failover, and leaves only because the node closes its connections.
func TestSimulatedSentinelClientFailsOver(t *testing.T) {
	if !simtest.Strict { // go-redis holds a mutex while it reconnects to a Sentinel
		t.Skip("needs the strict build of simtest; run 'make commands'")
	}
	const guarantee, timeout, lasts = 10 * time.Second, 6 * time.Second, 25 * time.Second
	// A paused host still accepts connections, so go-redis waits there for four timeouts in a row, as it does with Redis: one for its
	// command, and three for that host's Sentinel. That case therefore has the timeout that docs/use/libraries.md recommends.
	const shortTimeout = 2 * time.Second
	for _, test := range []struct {
		name    string
		strike  plan.Strike
		allowed time.Duration
		// onlyMaster gives the client only the master's Sentinel, from which it learns the others.
		onlyMaster bool
		standalone bool // the client asks the standalone ports
	}{
		{"crash", plan.Strike{Kind: plan.Crash}, guarantee, false, false},
		{"cut from its peers", plan.Strike{Kind: plan.Isolate}, guarantee, false, false},
		{"cut together with its Sentinel", plan.Strike{Kind: plan.Isolate}, guarantee, true, false},
		{"cut together with its standalone Sentinel", plan.Strike{Kind: plan.Isolate}, guarantee, true, true},
		{"silent", plan.Strike{Kind: plan.Isolate, Clients: true}, guarantee + timeout, false, false},
		{"paused", plan.Strike{Kind: plan.Pause}, guarantee, false, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			simtest.Run(t, simtest.Config{Scenario: "testdata/three-nodes.yaml", Seeds: 2}, func(t *testing.T, c *simtest.Cluster) {
				time.Sleep(5 * time.Second)
				master, sentinels := findMaster(t, c), c.SentinelAddresses()
				if test.standalone {
					sentinels = c.StandaloneAddresses()
				}
				if test.onlyMaster {
					sentinels = sentinels[master-1 : master]
				}
				readTimeout := timeout
				if test.strike.Kind == plan.Pause {
					readTimeout = shortTimeout
				}
				rdb := redis.NewFailoverClient(&redis.FailoverOptions{
					MasterName: "mymaster", SentinelAddrs: sentinels, Dialer: c.Dial,
					// go-redis asks its Sentinel while it dials, and leaves a silent Sentinel only if the read times out first.
					DialTimeout: timeout + time.Second, ReadTimeout: readTimeout, MaxRetries: -1,
				})
				defer rdb.Close()
				w := &setWriter{t: t, rdb: rdb}
				w.write(5*time.Second, 5*time.Second)
				strike := test.strike
				strike.Target, strike.For = plan.On(master), lasts
				c.Strike(strike)
				w.write(lasts+5*time.Second, test.allowed)
				present, err := rdb.SMIsMember(t.Context(), "set", w.acknowledged...).Result()
				if err != nil || slices.Contains(present, false) {
					t.Errorf("of the acknowledged writes, these are present: %v, %v", present, err)
				}
			})
		})
	}
}

// findMaster returns the number of the node that the first Sentinel names.
func findMaster(t *testing.T, c *simtest.Cluster) int {
	sentinel := redis.NewSentinelClient(&redis.Options{Addr: c.StandaloneAddresses()[0], Dialer: c.Dial})
	defer sentinel.Close()
	master, err := sentinel.GetMasterAddrByName(t.Context(), "mymaster").Result()
	if err != nil {
		t.Fatal(err)
	}
	return 1 + slices.Index(c.StandaloneAddresses(), net.JoinHostPort(master[0], master[1]))
}

// A setWriter adds new members to a set.
type setWriter struct {
	t            *testing.T
	rdb          *redis.Client
	sent         int
	acknowledged []any
}

// write works for some time. Only a write that ends within the grace period may fail or be slow.
func (w *setWriter) write(d, grace time.Duration) {
	const pause, slow = 200 * time.Millisecond, time.Second
	for began := time.Now(); time.Since(began) < d; time.Sleep(pause) {
		w.sent++
		sent := time.Now()
		err := w.rdb.SAdd(w.t.Context(), "set", w.sent).Err()
		if err == nil {
			w.acknowledged = append(w.acknowledged, w.sent)
		}
		if time.Since(began) > grace && (err != nil || time.Since(sent) > slow) {
			w.t.Fatalf("a write took %v and ended after %v, with the error %v", time.Since(sent), time.Since(began), err)
		}
	}
}
