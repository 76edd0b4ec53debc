package driver_test

import (
	"testing"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver/drivertest"
)

func TestTimingsPrecede(t *testing.T) {
	second := drivertest.During(1, 5, driver.Succeeded)
	second.Position = 1
	for _, test := range []struct {
		name string
		t, u driver.Timing
		want bool
	}{
		{"ended before", drivertest.During(1, 2, driver.Succeeded), drivertest.During(3, 4, driver.Unknown), true},
		{"overlapping", drivertest.During(1, 4, driver.Succeeded), drivertest.During(3, 5, driver.Succeeded), false},
		{"unknown", drivertest.During(1, 2, driver.Unknown), drivertest.During(3, 4, driver.Succeeded), false},
		{"earlier in a pipeline", drivertest.During(1, 4, driver.Succeeded), second, true},
		{"later in a pipeline", second, drivertest.During(1, 4, driver.Succeeded), false},
	} {
		if got := test.t.Precedes(test.u); got != test.want {
			t.Errorf("%s: got %v", test.name, got)
		}
	}
}
