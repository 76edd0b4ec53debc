package lua

import (
	"bufio"
	"net"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/kv/reply"
)

// A reference is a real Redis, with a connection for each version of the protocol.
type reference struct {
	t       *testing.T
	conns   map[bool]*bufio.ReadWriter
	machine Machine
}

// startReference runs Redis until the test ends, or skips the test.
func startReference(t *testing.T) *reference {
	if _, version := servertest.RedisVersion(t, "redis-server"); version != 7.0 {
		t.Skipf("needs redis-server 7.0, and found %.1f", version)
	}
	address, _ := servertest.StartRedis(t, servertest.RedisConfig{})
	r := &reference{t: t, conns: map[bool]*bufio.ReadWriter{}}
	for _, resp3 := range []bool{false, true} {
		conn, err := net.Dial(address.Network(), address.String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		r.conns[resp3] = bufio.NewReadWriter(bufio.NewReader(conn), bufio.NewWriter(conn))
	}
	r.do(true, "HELLO", "3")
	return r
}

func (r *reference) do(resp3 bool, args ...string) []byte {
	var request reply.Writer
	request.Array(len(args))
	for _, arg := range args {
		request.Text(arg)
	}
	conn := r.conns[resp3]
	_, _ = conn.Write(request.Buf) // a failure shows when reading
	_ = conn.Flush()
	encoded, err := reply.ReadEncoded(conn.Reader)
	if err != nil {
		r.t.Fatalf("%q: %v", args, err)
	}
	return encoded
}

// compare runs a script in Redis and here. Its commands go to Redis in both cases. It returns Redis's reply.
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
