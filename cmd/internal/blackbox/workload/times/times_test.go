package times

import (
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver/drivertest"
)

func TestCheckTimes(t *testing.T) {
	for _, test := range []struct{ name, times, want string }{
		{"rising", "9 10 11", ""},
		{"repeated", "9 10 10", ScriptTimeRises},
		{"falling", "9 11 10", ScriptTimeRises},
	} {
		t.Run(test.name, func(t *testing.T) {
			drivertest.ExpectOnly(t, test.want, checkTimes("key", strings.Fields(test.times), 0))
		})
	}
}
