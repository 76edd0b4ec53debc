package ports

import (
	"context"
	"net"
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
		visit := func(c *driver.Client) { ports[0].await(c, c.Nodes()[0], nil) }
		if got := drivertest.AgainstCanned(t, replies, driver.Conditions{StrictCluster: test.strict}, visit); got != test.want {
			t.Errorf("%+v: got %q", test, got)
		}
	}
}

// twoEnds answers at the address "far" with the far replies, and elsewhere with the near replies.
type twoEnds struct{ near, far drivertest.CannedCluster }

func (e twoEnds) Nodes() []driver.Node { return e.near.Nodes() }

func (e twoEnds) Dial(ctx context.Context, address string) (net.Conn, error) {
	if address == "far" {
		return e.far.Dial(ctx, address)
	}
	return e.near.Dial(ctx, address)
}

func TestOneEndOfASlowLinkMayWithdraw(t *testing.T) {
	serving := drivertest.CannedCluster{"DEL": ":0", "GET": "$-1", "BLPOP": "*-1"}
	withdrawn := drivertest.CannedCluster{"DEL": ":0", "GET": "$-1", "BLPOP": "-CLUSTERDOWN out of service"}
	broken := drivertest.CannedCluster{"DEL": "-CLUSTERDOWN no leader"}
	for _, test := range []struct {
		name string
		ends twoEnds
		want string
	}{
		{"one end withdraws", twoEnds{withdrawn, serving}, ""},
		{"both ends withdraw", twoEnds{withdrawn, withdrawn}, EveryPortServes},
		{"one end cannot write", twoEnds{broken, serving}, EveryPortServes},
	} {
		visit := func(c *driver.Client) { ports[0].await(c, c.Nodes()[0], []string{"far"}) }
		if got := drivertest.AgainstCanned(t, test.ends, driver.Conditions{}, visit); got != test.want {
			t.Errorf("%s: got %q, want %q", test.name, got, test.want)
		}
	}
}
