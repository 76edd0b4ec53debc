package lua

import (
	"bufio"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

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
	version, err := exec.Command("redis-server", "--version").Output()
	if err != nil || !strings.Contains(string(version), " v=7.0.") {
		t.Skipf("needs redis-server 7.0, and found %q (%v)", version, err)
	}
	dir := t.TempDir()
	socket := filepath.Join(dir, "s")
	// The shell ends Redis when its input is closed, which a panic of the test does too.
	server := exec.Command("sh", "-c", `redis-server "$@" & read _; kill -9 $!; wait`, "sh",
		"--port", "0", "--unixsocket", socket, "--dir", dir, "--save", "")
	server.Env = append(os.Environ(), "LC_ALL=C") // for the order of strings
	input, err := server.StdinPipe()
	if err == nil {
		err = server.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		input.Close()
		_ = server.Wait()
	})
	r := &reference{t: t, conns: map[bool]*bufio.ReadWriter{}}
	for began := time.Now(); len(r.conns) < 2; {
		conn, err := net.Dial("unix", socket)
		if err == nil {
			t.Cleanup(func() { conn.Close() })
			r.conns[len(r.conns) == 1] = bufio.NewReadWriter(bufio.NewReader(conn), bufio.NewWriter(conn))
		} else {
			time.Sleep(10 * time.Millisecond)
			if time.Since(began) > time.Minute {
				t.Fatalf("redis-server does not answer: %v", err)
			}
		}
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
