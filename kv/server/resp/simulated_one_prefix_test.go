package resp_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/sim/plan"
	"github.com/understudy-kv/understudy/sim/simtest"
)

// An application keeps its sessions, its cache and a queue under one prefix, which is small at first.
func TestSimulatedApplicationKeepsOnlyItsQueueTogether(t *testing.T) {
	servertest.SkipIfShort(t, "it simulates a minute")
	file := filepath.Join(t.TempDir(), "growth.yaml")
	if err := os.WriteFile(file, []byte(growingCluster), 0o600); err != nil {
		t.Fatal(err)
	}
	simtest.Run(t, simtest.Config{Scenario: file, Seeds: 1}, func(t *testing.T, c *simtest.Cluster) {
		db := redis.NewClient(&redis.Options{
			Addr: c.StandaloneAddresses()[0], Dialer: c.Dial, ReadTimeout: time.Minute,
			MaintNotificationsConfig: &maintnotifications.Config{Mode: maintnotifications.ModeDisabled},
		})
		defer db.Close()
		ctx, observer, queue, user := t.Context(), c.Client(), simulatedQueue{t, db, "myapp:bull:q:"}, 0
		runUntil := func(want string) {
			t.Helper()
			for end := time.Now().Add(90 * time.Second); ; time.Sleep(250 * time.Millisecond) {
				user++
				login := db.TxPipeline()
				login.Set(ctx, fmt.Sprint("myapp:session:", user), "token", time.Hour)
				login.SAdd(ctx, fmt.Sprint("myapp:user:", user, ":sessions"), user)
				must(login.Exec(ctx))(t)
				queue.job()
				m := must(observer.Admin(ctx, directory.Command{}))(t)
				got := fmt.Sprintf("wanted %v, in force %v", m.Rules, m.Layout.Rules)
				if got == want {
					return
				}
				if time.Now().After(end) || (m.Partitions() > 1 && m.Rules.Len() == 0) {
					t.Fatalf("got %s; want %s", got, want)
				}
			}
		}
		runUntil(`wanted ["myapp:"], in force []`)
		c.Strike(plan.Strike{Kind: plan.Join, Target: plan.On(1), For: time.Second})
		runUntil(`wanted ["myapp:"], in force ["myapp:"]`)
		for i := range 300 {
			must(db.Set(ctx, fmt.Sprint("myapp:cache:", i), strings.Repeat("v", 2000), 0).Result())(t)
		}
		c.Strike(plan.Strike{Kind: plan.Crash, Target: plan.On(2), For: 5 * time.Second})
		runUntil(`wanted ["myapp:bull:q:"], in force ["myapp:bull:q:"]`)
	})
}
