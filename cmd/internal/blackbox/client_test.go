package blackbox

import (
	"bufio"
	"context"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-kv/understudy/kv/reply"
)

// A cannedCluster answers each command with the reply for its name. It stays silent if there is none, and closes the
// connection if the reply is "close".
type cannedCluster map[string]string

func (cannedCluster) Nodes() []Node { return []Node{{Address: "node", ReplicaAddress: "replica"}} }

func (replies cannedCluster) Dial(context.Context, string) (net.Conn, error) {
	near, far := net.Pipe()
	pending := make(chan string, 100) // a pipe has no buffer of its own
	go func() {
		defer close(pending)
		for in := bufio.NewReader(far); ; {
			v, err := reply.Read(in)
			if err != nil {
				return
			}
			if len(v.Items) > 0 { // Redis ignores an empty array
				pending <- replies[string(v.Items[0].Text)]
			}
		}
	}()
	go func() {
		defer far.Close()
		for text := range pending {
			if text == "close" {
				return
			}
			if text != "" {
				_, _ = io.WriteString(far, strings.ReplaceAll(text+"\n", "\n", "\r\n")) // the client may have left
			}
		}
	}()
	return near, nil
}

// againstCanned runs one client against a healed cluster with fixed replies, and returns the first check that fails.
func againstCanned(t *testing.T, replies cannedCluster, conditions Conditions, f func(*client)) (failed string) {
	synctest.Test(t, func(t *testing.T) {
		r := newRun(t.Context(), Config{Cluster: replies, Conditions: conditions})
		r.turn.Lock()
		defer r.turn.Unlock()
		r.healedAt = r.now()
		w := r.newWorkload("test")
		w.spawn(options{protocol: 2, steady: true}, f)
		w.join()
		if len(r.report.Violations) > 0 {
			failed = r.report.Violations[0].Check
		}
	})
	return failed
}

func TestClientJudgesReplies(t *testing.T) {
	const aborted = "-EXECABORT Transaction discarded because of: "
	set, get := write("SET", "k", "v"), read("GET", "k")
	do := func(one command) func(*client) Outcome {
		return func(c *client) Outcome { return c.do(one).outcome }
	}
	in := func(w way) func(*client) Outcome {
		return func(c *client) Outcome { return c.send(w, get, set)[1].outcome }
	}
	queueing := func(exec string) cannedCluster {
		return cannedCluster{"MULTI": "+OK", "GET": "+QUEUED", "SET": "+QUEUED", "EXEC": exec}
	}
	unread := cannedCluster{"SET": "-ERR closing the connection because too many replies are unread"}
	insist := func(c *client) Outcome {
		if _, ok := c.insist(get); !ok {
			return Refused
		}
		return Succeeded
	}
	for _, test := range []struct {
		name       string
		replies    cannedCluster
		conditions Conditions
		call       func(*client) Outcome
		want       Outcome
		check      string
	}{
		{name: "success", replies: cannedCluster{"SET": "+OK"}, call: do(set), want: Succeeded},
		{name: "no leader", replies: cannedCluster{"SET": "-CLUSTERDOWN no leader"}, call: do(set), want: Refused},
		{name: "retryable ERR", replies: cannedCluster{"SET": "-ERR nothing happened, so it may be tried again"}, call: do(set), want: Refused},
		{name: "unknown write", replies: cannedCluster{"SET": "-UNKNOWN timeout"}, call: do(set), want: Unknown},
		{name: "unknown read", replies: cannedCluster{"GET": "-UNKNOWN timeout"}, call: do(get), want: Unknown, check: ErrorsDocumented},
		{name: "write on a broken connection", replies: cannedCluster{"SET": "close"}, call: do(set), want: Unknown},
		{name: "read on a broken connection", replies: cannedCluster{"GET": "close"}, call: do(get), want: Refused},
		{name: "OOM at a limit", replies: cannedCluster{"SET": "-OOM full"}, conditions: Conditions{MemoryBytes: 1}, call: do(set), want: Refused},
		{name: "OOM without a limit", replies: cannedCluster{"SET": "-OOM full"}, call: do(set), want: Refused, check: ErrorsDocumented},
		{name: "MISCONF with space", replies: cannedCluster{"SET": "-MISCONF full"}, call: do(set), want: Refused, check: ErrorsDocumented},
		{name: "valid command rejected", replies: cannedCluster{"SET": "-ERR syntax"}, call: do(set), want: Rejected, check: ErrorsDocumented},
		{name: "unread replies at a small limit", replies: unread, conditions: Conditions{UnreadBytes: 1}, call: do(set), want: Unknown},
		{name: "unread replies at the default limit", replies: unread, call: do(set), want: Rejected, check: ErrorsDocumented},
		{name: "expected error", replies: cannedCluster{"SET": "-ERR syntax"}, call: do(set.mayFail()), want: Rejected},
		{name: "silence", replies: cannedCluster{}, call: do(set), want: Unknown, check: RepliesArrive},
		{name: "garbage", replies: cannedCluster{"SET": "?what"}, call: do(set), want: Unknown, check: RepliesWellFormed},
		{name: "unrequested push", replies: cannedCluster{"SET": ">1\n+x\n+OK"}, call: do(set), want: Succeeded, check: RepliesWellFormed},
		{
			name: "pipeline that a library would resend", replies: cannedCluster{"GET": "-CLUSTERDOWN no leader", "SET": "+OK"},
			call: in(pipelined), want: Succeeded, check: ErrorsDocumented,
		},
		{name: "transaction", replies: queueing("*2\n$-1\n+OK"), call: in(transaction), want: Succeeded},
		{name: "watched key changed", replies: queueing("*-1"), call: in(transaction), want: Refused},
		{name: "aborted by the cluster", replies: queueing(aborted + "OVERLOADED later"), call: in(transaction), want: Refused},
		{name: "aborted without a limit", replies: queueing(aborted + "OOM full"), call: in(transaction), want: Refused, check: ErrorsDocumented},
		{name: "missing reply in EXEC", replies: queueing("*1\n+OK"), call: in(transaction), want: Unknown, check: RepliesWellFormed},
		{name: "half of a transaction", replies: queueing("*2\n$-1\n-CLUSTERDOWN x"), call: in(transaction), want: Refused, check: ErrorsDocumented},
		{
			name: "command runs before EXEC", replies: cannedCluster{"MULTI": "+OK", "GET": "+QUEUED", "SET": "+OK", "EXEC": "*2\n$-1\n+OK"},
			call: in(transaction), want: Succeeded, check: RepliesWellFormed,
		},
		{name: "script is sent again as text", replies: cannedCluster{"EVALSHA": "-NOSCRIPT no", "EVAL": "*2\n$-1\n+OK"}, call: in(scripted), want: Succeeded},
		{name: "recovery", replies: cannedCluster{"GET": "$-1"}, call: insist, want: Succeeded},
		{name: "no recovery", replies: cannedCluster{"GET": "-CLUSTERDOWN no leader"}, call: insist, want: Refused, check: ServiceResumes},
	} {
		t.Run(test.name, func(t *testing.T) {
			var got Outcome
			failed := againstCanned(t, test.replies, test.conditions, func(c *client) { got = test.call(c) })
			if got != test.want || failed != test.check {
				t.Errorf("got the outcome %v and the violation %q, want %v and %q", got, failed, test.want, test.check)
			}
		})
	}
}

func TestRunEndsSoonAfterCancellation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		began := time.Now()
		report := Run(ctx, Config{
			Cluster: cannedCluster{}, Workloads: Workloads(), Duration: time.Hour, Pause: 100 * time.Millisecond,
			Conditions: Conditions{LargeBytes: 100},
		})
		if took := time.Since(began); took > 2*time.Second || len(report.Violations) > 0 {
			t.Errorf("the run took %v and reported %v", took, report.Violations)
		}
	})
}
