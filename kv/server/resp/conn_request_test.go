package resp

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
)

// failing returns a function for fake.verdict that fails each call whose first operation has the given kind.
func failing(kind store.Kind, code router.Code) func(*router.Call) error {
	return func(c *router.Call) error {
		if c.Ops[0].Kind != kind {
			return nil
		}
		return &router.Error{Code: code, Op: "op", Key: string(c.Ops[0].Key), Err: errors.New("cause")}
	}
}

func TestErrorsStateWhetherToRetry(t *testing.T) {
	for _, row := range []struct {
		code router.Code
		want string
	}{
		{router.Unavailable, "-CLUSTERDOWN SET \"k\": cause; nothing happened, so it may be tried again\r\n"},
		{router.Overloaded, "-OVERLOADED SET \"k\": cause; nothing happened, so it may be tried again later, with less load\r\n"},
		{router.Unknown, "-UNKNOWN SET \"k\": cause; it may or may not take effect, so check before retrying\r\n"},
		{router.Invalid, "-ERR SET \"k\": cause\r\n"},
	} {
		f := newFake()
		f.verdict = failing(store.Put, row.code)
		s, address := start(t, Config{Store: f})
		if got := servertest.Exchange(t, address, "SET k v\r\n"); got != row.want {
			t.Errorf("%v: %q, want %q", row.code, got, row.want)
		}
		for code, n := range s.Stats().Failures.All() {
			if (n == 1) != strings.HasPrefix(row.want, "-"+code) || n > 1 {
				t.Errorf("%v: %s was counted %d times", row.code, code, n)
			}
		}
	}
}

// retried are the prefixes of the errors after which libraries retry a command.
var retried = []string{"LOADING ", "READONLY ", "CLUSTERDOWN ", "TRYAGAIN ", "MASTERDOWN ", "NOREPLICAS ",
	"MOVED ", "ASK ", "ERR max number of clients reached", "BUSY", "NOSCRIPT"}

// A retry could repeat a write whose outcome is unknown, or add to the load of an overloaded cluster.
func TestAnUnknownOutcomeAndAnOverloadAreNeverRetriable(t *testing.T) {
	for i := range 4 {
		r := request{isLast: i%2 == 0}
		code := []router.Code{router.Unknown, router.Overloaded}[i/2]
		text := r.explain(&router.Error{Code: code, Op: "put", Err: errors.New("timeout")})
		for _, prefix := range retried {
			if strings.HasPrefix(text, prefix) || strings.HasPrefix(text, "ERR "+prefix) {
				t.Errorf("%q begins with %q", text, prefix)
			}
		}
	}
}

func TestAFailureAheadOfOtherCommandsIsNotRetriable(t *testing.T) {
	f := newFake()
	f.verdict = failing(store.Put, router.Unavailable)
	_, address := start(t, Config{Store: f})
	got := servertest.Exchange(t, address, "SET k v\r\nPING\r\n")
	if want := "-ERR SET \"k\": cause; nothing happened, so it may be tried again\r\n+PONG\r\n"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestStoreLimitsFailTheCommandButKeepTheConnection(t *testing.T) {
	if testing.Short() {
		t.Skip("short: sends more than 64 MiB")
	}
	_, address := start(t, Config{})
	for name, row := range map[string]struct{ request, want string }{
		"long key":     {servertest.Encode("GET", strings.Repeat("k", 262145)), "key of 262145 bytes"},
		"long value":   {servertest.Encode("SET", "k", strings.Repeat("v", 67108865)), "the limit is 67108864 (64 MiB)"},
		"long pattern": {"SCAN 0 MATCH " + strings.Repeat("p", 1025) + "\r\n", "pattern of 1025 bytes"},
		"gaps":         {"MULTI\r\nSETRANGE {k}a 300000000 x\r\nSETRANGE {k}b 300000000 x\r\nEXEC\r\n", "is limited to 512 MiB"},
		"work":         {"SADD s a\r\nSRANDMEMBER s -2000000000\r\n", "exceeds the work limit of 1,073,741,824 steps"},
		"reply":        {"SETBIT b 4294967295 1\r\nGETEX b\r\n", "the reply exceeds the limit of 512 MiB"},
	} {
		got := servertest.Exchange(t, address, row.request+"PING\r\n")
		if !strings.Contains(got, row.want) || !strings.HasSuffix(got, "+PONG\r\n") {
			t.Errorf("%s: %.200q", name, got)
		}
	}
}

func TestValuesThatDoNotFitOneReplyAreRefusedTogether(t *testing.T) {
	_, address := start(t, Config{Store: newFakeAt(store.TypesLevel)})
	request := servertest.Encode("SET", "k", strings.Repeat("v", 8388608)) + "MGET k k k\r\n"
	if got := servertest.Exchange(t, address, request); !strings.HasPrefix(got, "+OK\r\n-ERR the reply exceeds the limit") {
		t.Errorf("%.200q", got)
	}
}

func TestClusterWideCommandsFailWithoutAMap(t *testing.T) {
	f := newFakeAt(0)
	f.nodes.Owners, f.nodes.Leaders, f.nodes.Members = nil, nil, nil
	_, address := start(t, Config{Store: f})
	for _, command := range []string{"DBSIZE", "SCAN 0", "KEYS *", "CLUSTER SLOTS", "CLUSTER SHARDS", "CLUSTER NODES"} {
		if got := servertest.Exchange(t, address, command+"\r\n"); got != "-"+noMap+"\r\n" {
			t.Errorf("%s: %q", command, got)
		}
	}
	if got := servertest.Exchange(t, address, "CLUSTER INFO\r\n"); !strings.Contains(got, "cluster_state:fail") {
		t.Errorf("CLUSTER INFO: %q", got)
	}
	if got := servertest.Exchange(t, address, "INFO keyspace\r\nWAIT 1 0\r\n"); got != "$12\r\n# Keyspace\r\n\r\n:0\r\n" {
		t.Errorf("%q", got)
	}
}

func TestPartlyAppliedWriteHasAnUnknownOutcome(t *testing.T) {
	f := newFakeAt(store.KeyspaceLevel - 1)
	f.verdict = func(c *router.Call) error {
		if c.Partition == 3 { // the partition of the key a
			return nil
		}
		return &router.Error{Code: router.Unavailable, Err: errors.New("cause")}
	}
	_, address := start(t, Config{Store: f})
	for command, want := range map[string]string{
		"DEL b a": "-UNKNOWN ", "FLUSHALL": "-UNKNOWN ", "DEL b c": "-CLUSTERDOWN ", "MGET b a": "-CLUSTERDOWN ",
	} {
		if got := servertest.Exchange(t, address, command+"\r\n"); !strings.HasPrefix(got, want) {
			t.Errorf("%s: %q, want %q", command, got, want)
		}
	}
}

// A connection at its in-flight limit does not read, so the rest of a pipeline may still be in the socket. The error
// must not be CLUSTERDOWN, after which a library would resend that pipeline.
func TestFailureWhileTheConnectionDoesNotRead(t *testing.T) {
	f, submitted := newFake(), make(chan []*router.Call, 1)
	f.verdict = failing(store.Put, router.Unavailable)
	f.late = func(calls []*router.Call) { submitted <- slices.Clone(calls) }
	s, address := start(t, Config{Store: f, MaxInFlight: 1})
	go func() {
		calls := <-submitted
		eventually(func() bool { return len(s.findClients(func(c *conn) bool { return c.queue.readerWaits.Load() })) > 0 })
		finish(calls)
	}()
	c := servertest.Dial(t, address)
	c.Expect("SET k v", "-ERR SET \"k\": cause; nothing happened, so it may be tried again\r\n")
}

// A read of the socket may end exactly after a barrier, so that the rest of its pipeline arrives while the barrier runs.
func TestFailedBarrierAheadOfOthers(t *testing.T) {
	for _, command := range []string{"SWAPDB 0 1", "FLUSHALL", "DBSIZE", "SCAN 0", "KEYS *", "WATCH k"} {
		for rest, code := range map[string]string{"": "-CLUSTERDOWN ", "PING\r\n": "-ERR "} {
			f, submitted := newFake(), make(chan []*router.Call, 1)
			f.late = func(calls []*router.Call) { submitted <- slices.Clone(calls) }
			s, address := start(t, Config{Store: f})
			client, err := net.Dial("tcp", address)
			if err != nil {
				t.Fatal(err)
			}
			defer client.Close()
			fmt.Fprint(client, command, "\r\n")
			calls := <-submitted
			fmt.Fprint(client, rest)
			hasArrived := func(c *conn) bool {
				return c.queue.readerWaits.Load() || (c.queue.empty() && calls[0].Stream == 0)
			}
			eventually(func() bool { return rest == "" || len(s.findClients(hasArrived)) > 0 })
			for _, call := range calls {
				call.Err = &router.Error{Code: router.Unavailable, Err: errors.New("cause")}
			}
			finish(calls)
			if got, _ := bufio.NewReader(client).ReadString('\n'); !strings.HasPrefix(got, code) {
				t.Errorf("%s before %q returned %q, want %s", command, rest, got, code)
			}
		}
	}
}
