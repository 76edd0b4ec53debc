package lua

import (
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
)

// A reference is a real Redis, with a connection for each version of the protocol.
type reference struct {
	t       *testing.T
	conns   map[bool]*servertest.Conn // the key is true for RESP3
	machine Machine
}

// startReference runs Redis until the test ends, or skips the test.
func startReference(t *testing.T) *reference {
	if _, version := servertest.RedisVersion(t, "redis-server"); version != 7.0 {
		t.Skipf("needs redis-server 7.0, and found %.1f", version)
	}
	address, _ := servertest.StartRedis(t, servertest.RedisConfig{})
	r := &reference{t: t, conns: map[bool]*servertest.Conn{false: servertest.Dial(t, address), true: servertest.Dial(t, address)}}
	r.do(true, "HELLO", "3")
	return r
}

func (r *reference) do(resp3 bool, args ...string) []byte {
	r.conns[resp3].Send(args...)
	return []byte(r.conns[resp3].ReceiveRaw())
}

// compare runs a script in Redis and in our interpreter, and compares the replies. The script's commands go to Redis in
// both cases. It returns Redis's reply.
func (r *reference) compare(script string, resp3 bool) string {
	r.t.Helper()
	flush := func() {
		if strings.Contains(script, "redis.") {
			r.do(false, "FLUSHALL")
		}
	}
	flush()
	want := string(r.do(resp3, "EVAL", script, "1", "key", "arg"))
	flush()
	host := &testHost{budget: testBudget, call: func(args [][]byte, resp3 bool) []byte {
		var words []string
		for _, arg := range args {
			words = append(words, string(arg))
		}
		return r.do(resp3, words...)
	}}
	if got, _ := evaluate(&r.machine, host, script, resp3); got != want {
		r.t.Errorf("%s\n got %.2000q\nwant %.2000q", strings.TrimPrefix(script, show), got, want)
	}
	return want
}

func TestCorpusAgreesWithRedis(t *testing.T) {
	r := startReference(t)
	for _, script := range readCorpus(t) {
		for _, resp3 := range []bool{false, true} {
			r.compare(script, resp3)
		}
	}
}
