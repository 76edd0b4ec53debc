package purges

import (
	"testing"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver/drivertest"
)

func TestOnlyTheSurvivorsAreAccepted(t *testing.T) {
	result := func(lines string) driver.Result {
		return driver.Result{Value: drivertest.ParseReply(t, lines), Outcome: driver.Succeeded}
	}
	for _, test := range []struct{ size, values, names, want string }{
		{":2;", "*2;+a;+b;", "*2;+b;+a;", ""},
		{":3;", "*2;+a;+b;", "*2;+a;+b;", PurgesExact},
		{":2;", "*2;+b;+a;", "*2;+a;+b;", PurgesExact},
		{":2;", "*2;+a;+b;", "*1;+a;", PurgesExact},
	} {
		size, values, names := result(test.size), result(test.values), result(test.names)
		check := func(c *driver.Client) { checkResults(c, []string{"a", "b"}, size, values, names) }
		if got := drivertest.AgainstCanned(t, nil, driver.Conditions{Sharded: true}, check); got != test.want {
			t.Errorf("%+v: got %q", test, got)
		}
	}
}
