package driver_test

import (
	"testing"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver/drivertest"
)

func TestClientJudgesReplies(t *testing.T) {
	const aborted = "-EXECABORT Transaction discarded because of: "
	set, get := driver.Write("SET", "k", "v"), driver.Read("GET", "k")
	do := func(one driver.Command) func(*driver.Client) driver.Outcome {
		return func(c *driver.Client) driver.Outcome { return c.Do(one).Outcome }
	}
	in := func(w driver.Way) func(*driver.Client) driver.Outcome {
		return func(c *driver.Client) driver.Outcome { return c.Send(w, get, set)[1].Outcome }
	}
	queueing := func(exec string) drivertest.CannedCluster {
		return drivertest.CannedCluster{"MULTI": "+OK", "GET": "+QUEUED", "SET": "+QUEUED", "EXEC": exec}
	}
	unread := drivertest.CannedCluster{"SET": "-ERR closing the connection because too many replies are unread"}
	insist := func(c *driver.Client) driver.Outcome {
		if _, ok := c.Insist(get); !ok {
			return driver.Refused
		}
		return driver.Succeeded
	}
	for _, test := range []struct {
		name       string
		replies    drivertest.CannedCluster
		conditions driver.Conditions
		call       func(*driver.Client) driver.Outcome
		want       driver.Outcome
		check      string
	}{
		{name: "success", replies: drivertest.CannedCluster{"SET": "+OK"}, call: do(set), want: driver.Succeeded},
		{name: "no leader", replies: drivertest.CannedCluster{"SET": "-CLUSTERDOWN no leader"}, call: do(set), want: driver.Refused},
		{
			name: "retryable ERR", replies: drivertest.CannedCluster{"SET": "-ERR nothing happened, so it may be tried again"},
			call: do(set), want: driver.Refused,
		},
		{name: "unknown write", replies: drivertest.CannedCluster{"SET": "-UNKNOWN timeout"}, call: do(set), want: driver.Unknown},
		{
			name: "unknown read", replies: drivertest.CannedCluster{"GET": "-UNKNOWN timeout"},
			call: do(get), want: driver.Unknown, check: driver.ErrorsDocumented,
		},
		{name: "write on a broken connection", replies: drivertest.CannedCluster{"SET": "close"}, call: do(set), want: driver.Unknown},
		{name: "read on a broken connection", replies: drivertest.CannedCluster{"GET": "close"}, call: do(get), want: driver.Refused},
		{
			name: "OOM at a limit", replies: drivertest.CannedCluster{"SET": "-OOM full"}, conditions: driver.Conditions{MemoryBytes: 1},
			call: do(set), want: driver.Refused,
		},
		{
			name: "OOM without a limit", replies: drivertest.CannedCluster{"SET": "-OOM full"},
			call: do(set), want: driver.Refused, check: driver.ErrorsDocumented,
		},
		{
			name: "MISCONF with space", replies: drivertest.CannedCluster{"SET": "-MISCONF full"},
			call: do(set), want: driver.Refused, check: driver.ErrorsDocumented,
		},
		{
			name: "valid command rejected", replies: drivertest.CannedCluster{"SET": "-ERR syntax"},
			call: do(set), want: driver.Rejected, check: driver.ErrorsDocumented,
		},
		{
			name: "unread replies at a small limit", replies: unread, conditions: driver.Conditions{UnreadBytes: 1},
			call: do(set), want: driver.Unknown,
		},
		{
			name: "unread replies at the default limit", replies: unread,
			call: do(set), want: driver.Rejected, check: driver.ErrorsDocumented,
		},
		{name: "expected error", replies: drivertest.CannedCluster{"SET": "-ERR syntax"}, call: do(set.MayFail()), want: driver.Rejected},
		{name: "silence", replies: drivertest.CannedCluster{}, call: do(set), want: driver.Unknown, check: driver.RepliesArrive},
		{
			name: "garbage", replies: drivertest.CannedCluster{"SET": "?what"},
			call: do(set), want: driver.Unknown, check: driver.RepliesWellFormed,
		},
		{
			name: "unrequested push", replies: drivertest.CannedCluster{"SET": ">1\n+x\n+OK"},
			call: do(set), want: driver.Succeeded, check: driver.RepliesWellFormed,
		},
		{
			name: "pipeline that a library would resend", replies: drivertest.CannedCluster{"GET": "-CLUSTERDOWN no leader", "SET": "+OK"},
			call: in(driver.Pipelined), want: driver.Succeeded, check: driver.ErrorsDocumented,
		},
		{name: "transaction", replies: queueing("*2\n$-1\n+OK"), call: in(driver.Transaction), want: driver.Succeeded},
		{name: "watched key changed", replies: queueing("*-1"), call: in(driver.Transaction), want: driver.Refused},
		{
			name: "aborted by the cluster", replies: queueing(aborted + "OVERLOADED later"),
			call: in(driver.Transaction), want: driver.Refused,
		},
		{
			name: "aborted without a limit", replies: queueing(aborted + "OOM full"),
			call: in(driver.Transaction), want: driver.Refused, check: driver.ErrorsDocumented,
		},
		{
			name: "missing reply in EXEC", replies: queueing("*1\n+OK"),
			call: in(driver.Transaction), want: driver.Unknown, check: driver.RepliesWellFormed,
		},
		{
			name: "half of a transaction", replies: queueing("*2\n$-1\n-CLUSTERDOWN x"),
			call: in(driver.Transaction), want: driver.Refused, check: driver.ErrorsDocumented,
		},
		{
			name: "command runs before EXEC", replies: drivertest.CannedCluster{"MULTI": "+OK", "GET": "+QUEUED", "SET": "+OK", "EXEC": "*2\n$-1\n+OK"},
			call: in(driver.Transaction), want: driver.Succeeded, check: driver.RepliesWellFormed,
		},
		{
			name: "script is sent again as text", replies: drivertest.CannedCluster{"EVALSHA": "-NOSCRIPT no", "EVAL": "*2\n$-1\n+OK"},
			call: in(driver.Scripted), want: driver.Succeeded,
		},
		{name: "recovery", replies: drivertest.CannedCluster{"GET": "$-1"}, call: insist, want: driver.Succeeded},
		{
			name: "no recovery", replies: drivertest.CannedCluster{"GET": "-CLUSTERDOWN no leader"},
			call: insist, want: driver.Refused, check: driver.ServiceResumes,
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			var got driver.Outcome
			failed := drivertest.AgainstCanned(t, test.replies, test.conditions, func(c *driver.Client) { got = test.call(c) })
			if got != test.want || failed != test.check {
				t.Errorf("got the outcome %v and the violation %q, want %v and %q", got, failed, test.want, test.check)
			}
		})
	}
}
