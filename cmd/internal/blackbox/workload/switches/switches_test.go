package switches

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver/drivertest"
)

// TestChecks runs each check against a cluster in which every string is 2, and every list holds the job 1.
func TestChecks(t *testing.T) {
	cluster := drivertest.CannedCluster{
		"GET": "$1\n2", "LRANGE": "*1\n$1\n1", "INCR": "-CLUSTERDOWN no leader",
	}
	k := key{"k", counter}
	answered := func(by master, text string) func(*writer) {
		return func(w *writer) {
			w.master = by
			w.expectUnchanged(k, k.read(), driver.Result{Value: drivertest.ParseReply(t, text)})
		}
	}
	incremented := func(times int64) func(*writer) {
		return func(w *writer) {
			w.values[k] = times
			w.expectOneRun(operation{keys: []key{k}})
		}
	}
	received := func(taken map[int64]int) func(*writer) {
		return func(w *writer) {
			q := queue{pushed: []pushedJob{{id: 1}, {id: 2}}, taken: taken}
			q.check(w.Client)
		}
	}
	unreachable := func(from, to time.Duration, isPause bool, groups [][]string) func(*writer) {
		return func(w *writer) {
			period := driver.Period{From: from * time.Second, To: to * time.Second}
			faults := driver.Faults{List: []driver.Fault{{Period: period, Node: "a", Unreachable: true, Paused: isPause}}}
			for _, voters := range groups {
				faults.Quorums = append(faults.Quorums, driver.Quorum{Period: period, Voters: voters})
			}
			w.Faults = func() driver.Faults { return faults }
			w.history.unanswered = []unansweredWrite{{driver.Period{From: 2 * time.Second, To: 4 * time.Second}, k, "a"}}
			w.history.expectUnreadWritesIgnored(w.Workload)
		}
	}
	paused := func(from, to time.Duration, groups ...[]string) func(*writer) {
		return unreachable(from, to, true, groups)
	}
	cut := func(groups ...[]string) func(*writer) { return unreachable(1, 5, false, groups) }
	for _, test := range []struct {
		name string
		act  func(*writer)
		want string
	}{
		{"unchanged after a later master's answer", answered(master{"b", 6}, ":2;"), ""},
		{"changed after a later master's answer", answered(master{"b", 6}, ":1;"), FormerMastersFenced},
		{"changed after the same master's answer", answered(master{"a", 6}, ":1;"), ""},
		{"changed after an earlier master's answer", answered(master{"b", 4}, ":1;"), ""},
		{"each write once", incremented(2), ""},
		{"doubled write", incremented(1), PlannedWorkHarmless},
		{"each job once", received(map[int64]int{2: 1}), ""},
		{"lost job", received(map[int64]int{}), PlannedWorkHarmless},
		{"doubled job", received(map[int64]int{1: 1, 2: 1}), PlannedWorkHarmless},
		{"sent and closed during a pause", paused(1, 5), ClosedClientsIgnored},
		{"sent before a pause", paused(3, 5), ""},
		{"closed after a pause", paused(1, 3), ""},
		{"pause of the only voter", paused(1, 5, []string{"a"}), ClosedClientsIgnored},
		{"cut of the only voter", cut([]string{"a"}, []string{"a", "b"}), ""},
		{"cut of one of two voters", cut([]string{"a", "b"}), ClosedClientsIgnored},
		{"cut while another group works", cut([]string{"a"}, []string{"a", "b", "c"}), ClosedClientsIgnored},
		{"prompt reply", func(w *writer) { w.repeat(driver.Plain, k.read()) }, ""},
		{"error reply", func(w *writer) { w.try(driver.Plain, w.raise(k)) }, PlannedPausesShort},
		{"no reply", func(w *writer) { w.repeat(driver.Plain, driver.Read("PING")) }, PlannedPausesShort},
	} {
		t.Run(test.name, func(t *testing.T) {
			got := drivertest.AgainstCanned(t, cluster, driver.Conditions{Planned: true}, func(client *driver.Client) {
				client.Timeout = defaultTimeout
				client.Connect()
				c := &connection{Client: client, library: &library{style: pooled}, abandoned: []attempt{{master: master{"a", 5}}}}
				w := &writer{connection: c, history: &history{}, values: map[key]int64{}}
				test.act(w)
				w.history.check(client)
			})
			if got != test.want {
				t.Errorf("the check %q failed, want %q", got, test.want)
			}
		})
	}
}
