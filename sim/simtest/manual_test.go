package simtest_test

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/understudy-kv/understudy/sim/simtest"
)

// TestVisits is the example in docs/simulate/your-program.md, apart from its first lines.
func TestVisits(t *testing.T) {
	if caught(t, "200 visits were counted as 20") {
		return
	}
	simtest.Run(t, simtest.Config{Scenario: "leader-crash", Seeds: 100}, func(t *testing.T, c *simtest.Cluster) {
		rdb := redis.NewClient(&redis.Options{Addr: c.Address(), Dialer: c.Dial})
		defer rdb.Close()
		for range 200 {
			for rdb.Incr(t.Context(), "visits").Err() != nil { // try again
			}
			time.Sleep(100 * time.Millisecond)
		}
		if n, err := rdb.Get(t.Context(), "visits").Int(); err == nil && n != 200 {
			t.Errorf("200 visits were counted as %d", n)
		}
	})
}

func TestManualShowsTheTestAsItIs(t *testing.T) {
	page, err := os.ReadFile("../../docs/simulate/your-program.md")
	if err != nil {
		t.Fatal(err)
	}
	source, err := os.ReadFile("manual_test.go")
	if err != nil {
		t.Fatal(err)
	}
	_, test, _ := strings.Cut(string(source), "\tsimtest.Run(t, ")
	test, _, _ = strings.Cut(test, "\n}\n")
	if !strings.Contains(string(page), test) {
		t.Errorf("docs/simulate/your-program.md does not show the test as it is:\n%s", test)
	}
}
