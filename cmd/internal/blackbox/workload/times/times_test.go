package times

import (
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver/drivertest"
)

func TestCheckTimes(t *testing.T) {
	for _, test := range []struct {
		name, times string
		clockError  time.Duration
		want        string
	}{
		{"rising", "9 10 11", 0, ""},
		{"repeated", "9 10 10", 0, ScriptTimeRises},
		{"falling", "9 11 10", 0, ScriptTimeRises},
		{"falling with similar clocks", "9 11 10", time.Second, ScriptTimeRises},
		{"falling with a wrong clock", "3000000 1500000", 2 * time.Second, ""},
		{"falling further than a clock is wrong", "9000000 1500000", 2 * time.Second, ScriptTimeRises},
	} {
		t.Run(test.name, func(t *testing.T) {
			drivertest.ExpectOnly(t, test.want, checkTimes("key", strings.Fields(test.times), 0, test.clockError, nil))
		})
	}
}
