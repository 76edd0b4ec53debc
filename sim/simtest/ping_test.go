package simtest_test

import (
	"errors"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/sim/plan"
	"github.com/understudy-kv/understudy/sim/simtest"
)

func TestPingNeedsAMajority(t *testing.T) {
	simtest.Run(t, simtest.Config{Scenario: "calm", Seeds: 2}, func(t *testing.T, c *simtest.Cluster) {
		ctx, db := t.Context(), c.Client()
		session := db.Session(client.SessionConfig{})
		for down, want := range []error{nil, nil, client.ErrUnavailable} {
			if down > 0 {
				c.Strike(plan.Strike{Kind: plan.Crash, Target: plan.On(down), For: time.Minute})
				time.Sleep(5 * time.Second)
			}
			for _, err := range []error{db.Ping(ctx), session.Ping(ctx)} {
				if !errors.Is(err, want) {
					t.Errorf("with %d nodes down: %v", down, err)
				}
			}
		}
		time.Sleep(2 * time.Minute)
		if err := db.Ping(ctx); err != nil {
			t.Errorf("after the nodes have returned: %v", err)
		}
	})
}
