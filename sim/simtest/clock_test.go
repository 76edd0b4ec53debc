package simtest_test

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/sim/simtest"
)

func TestClusterSharesTheWallClockOfTheTest(t *testing.T) {
	simtest.Run(t, simtest.Config{Scenario: quietScenario(t, "init"), Seeds: 1}, func(t *testing.T, c *simtest.Cluster) {
		ctx, db := t.Context(), dial(c)
		defer db.Close()
		deadline := time.Now().Add(10 * time.Second).Truncate(time.Second)
		for _, command := range [][]any{{"SET", "token", "v", "EXAT", deadline.Unix()}, {"SET", "lease", "v", "EX", 60}} {
			if err := db.Do(ctx, command...).Err(); err != nil {
				t.Fatal(err)
			}
		}
		ends := time.Unix(0, 0).Add(db.PExpireTime(ctx, "lease").Val())
		if left := time.Until(ends); (left - time.Minute).Abs() > 100*time.Millisecond {
			t.Errorf("a TTL of one minute ends in %v", left)
		}
		for want := int64(1); want >= 0; want-- {
			time.Sleep(time.Until(deadline) + time.Duration(1-2*want)*100*time.Millisecond)
			if n, err := db.Exists(ctx, "token").Result(); n != want || err != nil {
				t.Errorf("%v before its deadline: EXISTS returns %d, %v", time.Until(deadline), n, err)
			}
		}
	})
}
