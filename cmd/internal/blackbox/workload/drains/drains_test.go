package drains

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver/drivertest"
)

func TestOnlyADividedQueueExcusesADrain(t *testing.T) {
	const s = time.Second
	drain := driver.Period{From: 10 * s, To: 12 * s}
	for name, test := range map[string]struct {
		first, second []time.Duration
		want          bool
	}{
		"no move":             {nil, nil, false},
		"moved earlier":       {[]time.Duration{2 * s}, []time.Duration{3 * s}, false},
		"moved later":         {[]time.Duration{13 * s}, []time.Duration{14 * s}, false},
		"moved together":      {[]time.Duration{11 * s}, []time.Duration{11 * s}, false},
		"divided throughout":  {[]time.Duration{2 * s}, []time.Duration{14 * s}, true},
		"divided for a while": {[]time.Duration{2 * s}, []time.Duration{11 * s}, true},
	} {
		if got := wasSplit([][]time.Duration{test.first, test.second}, drain); got != test.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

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
