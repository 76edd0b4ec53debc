package drains

import (
	"testing"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver/drivertest"
)

func TestAQueueIsDrainedWhollyOrNotAtAll(t *testing.T) {
	for _, test := range []struct {
		outcome      driver.Outcome
		counts, want string
	}{
		{driver.Succeeded, "*2;:0;:0;", ""},
		{driver.Succeeded, "*2;:64;:64;", DrainsComplete},
		{driver.Unknown, "*2;:0;:0;", ""},
		{driver.Unknown, "*2;:64;:64;", ""},
		{driver.Unknown, "*2;:64;:63;", DrainsComplete},
		{driver.Rejected, "*2;:0;:0;", DrainsComplete},
	} {
		counts := driver.Result{Value: drivertest.ParseReply(t, test.counts), Outcome: driver.Succeeded}
		check := func(c *driver.Client) { checkCounts(c, test.outcome, counts) }
		if got := drivertest.AgainstCanned(t, nil, driver.Conditions{}, check); got != test.want {
			t.Errorf("%+v: got %q", test, got)
		}
	}
}
