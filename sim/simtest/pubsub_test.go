package simtest_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/sim/plan"
	"github.com/understudy-kv/understudy/sim/simtest"
)

func TestSubscriptionOutlivesALeader(t *testing.T) {
	simtest.Run(t, simtest.Config{Scenario: "calm", Seeds: 3}, func(t *testing.T, c *simtest.Cluster) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		publisher := c.Client()
		sub, err := c.Client().SSubscribe(ctx, "jobs")
		if err != nil {
			t.Fatal(err)
		}
		defer sub.Close()
		for i := range 20 {
			if i == 10 {
				c.Strike(plan.Strike{Kind: plan.Crash, Target: c.Leader("jobs"), For: 2 * time.Second})
			}
			if n, err := publisher.SPublish(ctx, "jobs", fmt.Sprint(i)); err != nil || (i < 10 && n != 1) {
				t.Fatalf("message %d had %d receivers: %v", i, n, err)
			}
		}
		for i := range 20 {
			if m, err := sub.Receive(ctx); err != nil || m.Payload != fmt.Sprint(i) {
				t.Fatalf("message %d: got %+v, %v", i, m, err)
			}
		}
	})
}
