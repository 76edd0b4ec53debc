package ports

import (
	"testing"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver/drivertest"
)

func TestPortsMustServe(t *testing.T) {
	for _, test := range []struct {
		command, reply string
		strict         bool
		want           string
	}{
		{"GET", "$-1", false, ""},
		{"GET", "-MOVED 1 other:1", true, ""},
		{"GET", "-MOVED 1 other:1", false, EveryPortServes},
		{"DEL", "close", false, EveryPortServes},
		{"BLPOP", "-CLUSTERDOWN out of service", false, EveryPortServes},
	} {
		replies := drivertest.CannedCluster{"DEL": ":0", "GET": "$-1", "BLPOP": "*-1"}
		replies[test.command] = test.reply
		visit := func(c *driver.Client) { ports[0].await(c, c.Nodes()[0]) }
		if got := drivertest.AgainstCanned(t, replies, driver.Conditions{StrictCluster: test.strict}, visit); got != test.want {
			t.Errorf("%+v: got %q", test, got)
		}
	}
}
