package resp_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"

	"github.com/understudy-kv/understudy/sim/plan"
	"github.com/understudy-kv/understudy/sim/simtest"
)

// A simulatedUser sends commands on one connection, which is never replaced.
type simulatedUser struct {
	t *testing.T
	*redis.Conn
}

// logIn connects to a node. Without a name it sends no AUTH.
func logIn(t *testing.T, c *simtest.Cluster, address, name string) simulatedUser {
	options := &redis.Options{
		Addr: address, Dialer: c.Dial, MaxRetries: -1, DialerRetries: 1, ReadTimeout: 20 * time.Second, DisableIdentity: true,
		MaintNotificationsConfig: &maintnotifications.Config{Mode: maintnotifications.ModeDisabled},
	}
	if name != "" {
		options.Username, options.Password = name, "pw"
	}
	client := redis.NewClient(options)
	t.Cleanup(func() { client.Close() })
	return simulatedUser{t, client.Conn()}
}

func (u simulatedUser) do(command string) error {
	var args []any
	for word := range strings.FieldsSeq(command) {
		args = append(args, word)
	}
	return u.Do(u.t.Context(), args...).Err()
}

// Clients try to write keys that their users do not permit, while nodes crash, are cut off and miss changes. In the
// end none of these keys exists.
func TestSimulatedDeniedWritesNeverApply(t *testing.T) {
	if testing.Short() {
		t.Skip("short: simulates a minute of faults")
	}
	simtest.Run(t, simtest.Config{Scenario: "changing-users", Seeds: simulatedSeeds(), Duration: 12 * time.Second, Limit: 10 * time.Minute}, func(t *testing.T, c *simtest.Cluster) {
		ctx, nodes := t.Context(), c.Addresses()
		until := func(name, command string) {
			for i := 0; logIn(t, c, nodes[i%len(nodes)], name).do(command) != nil; i++ {
				time.Sleep(time.Second)
			}
		}
		until("", "ACL SETUSER admin on >pw +@all ~* &*")
		until("admin", "ACL SETUSER app on >pw +@all ~{k}allowed")
		const increment = "return(redis.pcall('incr',ARGV[1]))"
		judged := 0
		round := func(address string, i int) {
			admin, app := logIn(t, c, address, "admin"), logIn(t, c, address, "app")
			app.do("SET {k}denied 1")
			defer app.do("EVAL " + increment + " 1 {k}allowed {k}denied")
			revoked := fmt.Sprint("{k}revoked", i)
			if admin.do("ACL SETUSER app ~"+revoked) != nil || app.do("EVAL "+increment+" 1 {k}allowed {k}allowed") != nil ||
				app.do("MULTI") != nil || app.do("INCR {k}allowed") != nil ||
				app.do("EVAL "+increment+" 1 {k}allowed "+revoked) != nil || app.do("INCR "+revoked) != nil ||
				admin.do("ACL SETUSER app resetkeys ~{k}allowed") != nil {
				return
			}
			if err := app.do("EXEC"); err == nil || strings.Contains(err.Error(), "rules changed") {
				judged++
			}
		}
		for i := range 10 {
			round(nodes[i%len(nodes)], i)
			time.Sleep(time.Second)
		}
		c.Faultless()
		time.Sleep(10 * time.Second)
		for i, address := range nodes {
			round(address, 10+i)
		}

		// The first node is down during a revocation, and clients keep trying to write through it while it restarts.
		until("admin", "ACL SETUSER app ~{k}slept")
		c.Strike(plan.Strike{Kind: plan.Crash, Target: plan.On(1), For: 20 * time.Second})
		back := time.Now().Add(20 * time.Second)
		until("admin", "ACL SETUSER app resetkeys")
		time.Sleep(time.Until(back))
		for range 50 {
			logIn(t, c, nodes[0], "app").do("SET {k}slept 1")
			time.Sleep(5 * time.Millisecond)
		}

		time.Sleep(10 * time.Second)
		keys, err := logIn(t, c, c.Address(), "admin").Keys(ctx, "*").Result()
		if err != nil || len(keys) != 1 || keys[0] != "{k}allowed" || judged == 0 {
			t.Errorf("after %d transactions the keys are %q, %v", judged, keys, err)
		}
	})
}
