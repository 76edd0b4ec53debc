package frontend

import (
	"slices"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/understudy-kv/understudy/sim/simtest"
)

// The client is given nothing but the Sentinels. Every acknowledged write must be there, and no outage may last.
func TestSimulatedSentinelClientFailsOver(t *testing.T) {
	if !simtest.Strict { // go-redis holds a mutex while it reconnects to a Sentinel
		t.Skip("needs the strict build of simtest; run 'make commands'")
	}
	simtest.Run(t, simtest.Config{Scenario: "fallen-coordinators", Seeds: 2}, func(t *testing.T, c *simtest.Cluster) {
		rdb := redis.NewFailoverClient(&redis.FailoverOptions{MasterName: "mymaster", SentinelAddrs: c.StandaloneAddresses(), Dialer: c.Dial})
		defer rdb.Close()
		var acknowledged []any
		for i := range 100 {
			if rdb.SAdd(t.Context(), "set", i).Err() == nil {
				acknowledged = append(acknowledged, i)
			}
			time.Sleep(200 * time.Millisecond)
		}
		c.Heal()
		time.Sleep(10 * time.Second)
		present, err := rdb.SMIsMember(t.Context(), "set", acknowledged...).Result()
		if err != nil || len(present) < 50 || slices.Contains(present, false) {
			t.Errorf("of the acknowledged writes, these are present: %v, %v", present, err)
		}
	})
}
