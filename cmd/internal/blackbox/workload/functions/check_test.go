package functions

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver/drivertest"
)

func TestCheckOrder(t *testing.T) {
	sessions := 0
	at := func(began, ended time.Duration, steps ...step) group {
		sessions++
		return group{session: sessions, began: began, ended: ended, steps: steps}
	}
	unknown := func(g group) group {
		g.session = 0
		return g
	}
	atReplica := func(g group) group {
		g.session, g.mayBeStale = -1, !g.changes()
		return g
	}
	failing := func(s step) step {
		s.failed = true
		return s
	}
	load := func(version int) step { return step{action: replace, versions: state{version}} }
	create := func(version int) step { return step{action: add, versions: state{version}} }
	finds := func(version int) step { return step{action: call, number: version} }
	const broken = LibrariesLinearizable
	for _, test := range []struct {
		name    string
		history []group
		want    string
	}{
		{"calls during a load", []group{at(1, 6, load(1)), at(2, 3, finds(0)), at(4, 5, finds(1))}, ""},
		{"old version after a load", []group{at(1, 2, load(1)), at(3, 4, load(2)), at(5, 6, finds(1))}, broken},
		{"version goes back", []group{at(1, 6, load(1)), at(2, 3, finds(1)), at(4, 5, finds(0))}, broken},
		{"half of a transaction", []group{at(1, 4, load(1), load(2)), at(2, 3, finds(1))}, broken},
		{"late load", []group{unknown(at(1, 2, load(1))), at(3, 4, load(2)), at(5, 6, finds(1))}, ""},
		{"load runs twice", []group{unknown(at(1, 2, load(1))), at(3, 4, finds(1)), at(5, 6, load(2)), at(7, 8, finds(1))}, broken},
		{"stale session", []group{at(1, 2, load(1)), atReplica(at(3, 4, finds(0))), atReplica(at(5, 6, finds(1)))}, ""},
		{"session goes back", []group{at(1, 2, load(1)), atReplica(at(3, 4, finds(1))), atReplica(at(5, 6, finds(0)))}, broken},
		{"session misses its load", []group{atReplica(at(1, 2, load(1))), atReplica(at(3, 4, finds(0)))}, broken},
		{"repeated load", []group{at(1, 2, create(1), create(1), failing(create(1)), failing(create(2)), finds(1))}, ""},
		{"load overwrites", []group{at(1, 2, create(1), create(2))}, broken},
		{"load fails for no reason", []group{at(1, 2, failing(create(1)))}, broken},
		{"invalid load succeeds", []group{at(1, 2, step{action: invalid})}, broken},
		{"delete misses a library", []group{at(1, 2, load(1), failing(step{action: remove}))}, broken},
		{"library survives a flush", []group{at(1, 2, load(1), step{action: reset}, step{action: list, versions: state{1}})}, broken},
		{"library is not counted", []group{at(1, 2, load(1), step{action: count})}, broken},
	} {
		t.Run(test.name, func(t *testing.T) {
			violations, decided := checkOrder(test.history)
			if !decided {
				t.Error("the search gave up")
			}
			drivertest.ExpectOnly(t, test.want, violations)
		})
	}
}

func TestRepliesOfCalls(t *testing.T) {
	for _, test := range []struct{ name, reply, want string }{
		{"first call", "*3\n:7\n:1\n*0", ""},
		{"second call", "*3\n:7\n:2\n*0", CallsForgetVariables},
		{"missing function", "-ERR Function not found", ""},
		{"other error", "-ERR user_function:1: oops", driver.ErrorsDocumented},
	} {
		t.Run(test.name, func(t *testing.T) {
			got := drivertest.AgainstCanned(t, drivertest.CannedCluster{"FCALL": test.reply}, driver.Conditions{}, func(c *driver.Client) {
				(&client{Client: c, functions: new(functions)}).send(driver.Plain, newCall(0, false, nil))
			})
			if got != test.want {
				t.Errorf("the check %q failed, want %q", got, test.want)
			}
		})
	}
}
