package resp

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors/tcp"
	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/kv/router"
)

func TestRepliesKeepTheOrderOfTheCommands(t *testing.T) {
	f := newFake()
	f.late = shuffled
	_, address := start(t, Config{Store: f, MaxInFlight: 50})
	var request, want strings.Builder
	for i := range 5000 {
		switch i % 5 {
		case 0:
			fmt.Fprintf(&request, "SET k%d %d\r\n", i, i)
			want.WriteString("+OK\r\n")
		case 1:
			fmt.Fprintf(&request, "GET k%d\r\n", i-1)
			fmt.Fprintf(&want, "$%d\r\n%d\r\n", len(fmt.Sprint(i-1)), i-1)
		case 2:
			fmt.Fprintf(&request, "ECHO %05d\r\n", i)
			fmt.Fprintf(&want, "$5\r\n%05d\r\n", i)
		case 3:
			request.WriteString("INCR n\r\n")
			fmt.Fprintf(&want, ":%d\r\n", i/5+1)
		case 4:
			fmt.Fprintf(&request, "FOO %d\r\n", i)
			fmt.Fprintf(&want, "-ERR unknown command 'FOO', with args beginning with: '%d' \r\n", i)
		}
	}
	if got := servertest.Exchange(t, address, request.String()); got != want.String() {
		t.Errorf("%d bytes of replies differ from the %d wanted", len(got), want.Len())
	}
}

func TestManyConnectionsShareNothing(t *testing.T) {
	f := newFake()
	f.late = shuffled
	_, address := start(t, Config{Store: f, MaxInFlight: 16})
	var all sync.WaitGroup
	for c := range 20 {
		all.Go(func() {
			var request, want strings.Builder
			for i := range 200 {
				fmt.Fprintf(&request, "APPEND c%d %d,\r\nSTRLEN c%d\r\n", c, i%10, c)
				fmt.Fprintf(&want, ":%d\r\n:%d\r\n", 2*i+2, 2*i+2)
			}
			if got := servertest.Exchange(t, address, request.String()); got != want.String() {
				t.Errorf("connection %d got the replies of another", c)
			}
		})
	}
	all.Wait()
}

func TestPipelineIsSubmittedAsOneBatch(t *testing.T) {
	f := newFake()
	_, address := start(t, Config{Store: f})
	servertest.Exchange(t, address, strings.Repeat("SET k v\r\nPING\r\n", 20))
	if len(f.batches) != 1 || f.batches[0] != 20 {
		t.Errorf("batches of %v calls, want one of 20", f.batches)
	}
}

func TestACommandOnAllKeysWaitsForThoseBeforeIt(t *testing.T) {
	f := newFake()
	release := make(chan struct{})
	f.late = holding(release)
	_, address := start(t, Config{Store: f})
	socket := servertest.Dial(t, address)
	socket.SendRaw("SET a 1\r\nSET b 1\r\nSET c 1\r\nDBSIZE\r\nDEL a\r\n")
	f.waitForBatches(t, 1)
	if n := len(f.batchesSoFar()); n != 1 {
		t.Fatalf("%d batches under way before the first is done", n)
	}
	close(release)
	f.waitForBatches(t, 3)
	if got := fmt.Sprint(f.batchesSoFar()); got != "[3 1 1]" {
		t.Errorf("batches of %v calls, want [3 1 1]", got)
	}
}

func TestCallsOfAConnectionAreOneStream(t *testing.T) {
	f := newFake()
	streams := map[uint64]int{}
	f.verdict = func(c *router.Call) error {
		streams[c.Stream]++
		return nil
	}
	_, address := start(t, Config{Store: f})
	servertest.Exchange(t, address, "SET a 1\r\nGET a\r\n")
	servertest.Exchange(t, address, "GET a\r\n")
	if len(streams) != 2 || streams[1] != 2 || streams[2] != 1 || streams[0] != 0 {
		t.Errorf("calls by stream: %v", streams)
	}
}

func TestConnectionStopsReadingAtItsInFlightLimit(t *testing.T) {
	for name, c := range map[string]Config{
		"by number": {MaxInFlight: 10},
		"by bytes":  {MaxInFlightBytes: 10 * 3 * argumentBytes},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFake()
			release := make(chan struct{})
			f.late = holding(release)
			c.Store = f
			_, address := start(t, c)
			done := make(chan string)
			go func() { done <- servertest.Exchange(t, address, strings.Repeat("SET k v\r\n", 1000)) }()
			f.waitForBatches(t, 1)
			if total := f.opsSoFar(); total > 10 {
				t.Errorf("%d calls in flight", total)
			}
			close(release)
			if got := <-done; got != strings.Repeat("+OK\r\n", 1000) {
				t.Errorf("%d bytes of replies", len(got))
			}
		})
	}
}

// FuzzConversation sends arbitrary bytes to a server whose calls finish in random order, and checks that the server
// still serves other connections.
func FuzzConversation(f *testing.F) {
	store := newFake()
	store.late = shuffled
	_, address := start(f, Config{Store: store, MaxInFlight: 8})
	f.Add([]byte("SET a 1\r\nGET a\r\n*2\r\n$3\r\nGET\r\n$1\r\na\r\nQUIT\r\n"))
	for _, c := range table {
		f.Add([]byte(c.Name + strings.Repeat(" 1", rand.IntN(4)) + "\r\n"))
		for _, sub := range c.subs {
			f.Add([]byte("HELLO 3\r\n" + sub.displayName() + " 1\r\n"))
		}
	}
	f.Fuzz(func(t *testing.T, input []byte) {
		servertest.Exchange(t, address, string(input))
		if got := servertest.Exchange(t, address, "PING\r\n"); got != "+PONG\r\n" {
			t.Errorf("after %q: %q", input, got)
		}
	})
}

func TestProtocolErrorsAreAnsweredAndEndTheConnection(t *testing.T) {
	_, address := start(t, Config{})
	got := servertest.Exchange(t, address, "SET a 1\r\n*1\r\n:5\r\nSET a 2\r\n"+strings.Repeat("x", 1<<20))
	if want := "+OK\r\n-ERR Protocol error: expected '$', got ':'\r\n"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
	if got := servertest.Exchange(t, address, "GET a\r\n"); got != "$1\r\n1\r\n" {
		t.Errorf("what came after a protocol error was done: %q", got)
	}
}

func TestQuitEndsTheConnection(t *testing.T) {
	_, address := start(t, Config{})
	if got := servertest.Exchange(t, address, "PING\r\nQUIT\r\nPING\r\n"); got != "+PONG\r\n+OK\r\n" {
		t.Errorf("%q", got)
	}
}

func TestHTTPRequestsCloseTheConnection(t *testing.T) {
	_, address := start(t, Config{})
	for _, line := range []string{"POST / HTTP/1.1", "Host: localhost"} {
		got := servertest.Exchange(t, address, line+"\r\nSET a 1\r\n")
		if !strings.HasPrefix(got, "-ERR unknown command") || strings.Contains(got, "OK") {
			t.Errorf("%s: %q", line, got)
		}
	}
}

// lines is a log writer that sends each line to a channel, so that a test can wait for it.
type lines chan string

func (l lines) Write(b []byte) (int, error) {
	l <- string(b)
	return len(b), nil
}

// A TLS handshake may contain no line end. If the server waited for one, the client would hang.
func TestTLSClientAtAPlainPortGetsAnError(t *testing.T) {
	log := make(lines, 10)
	_, address := start(t, Config{Log: slog.New(slog.NewTextHandler(log, nil))})
	for range 3 {
		_, err := tls.Dial("tcp", address, &tls.Config{InsecureSkipVerify: true})
		if record := (tls.RecordHeaderError{}); !errors.As(err, &record) {
			t.Errorf("the client sees %v", err)
		}
	}
	if line := <-log; !strings.Contains(line, "a Redis client is using TLS, but this node is not") || len(log) > 0 {
		t.Errorf("logged %q, and %d more", line, len(log))
	}
}

// The handshake of the peer protocol contains no line end. If the server waited for one, the client would hang.
func TestPeerProtocolAtTheRedisPortGetsAnError(t *testing.T) {
	_, address := start(t, Config{})
	_, err := tcp.Probe(t.Context(), address, nil)
	if err == nil || !strings.Contains(err.Error(), "this address is a Redis port") {
		t.Errorf("the client sees %v", err)
	}
}

// untilClosed waits until the server has accepted a connection and has closed all connections, and reports whether it did.
func untilClosed(s *Server) bool {
	return eventually(func() bool {
		stats := s.Stats()
		return stats.Accepted > 0 && stats.Connections == 0
	})
}

func eventually(holds func() bool) bool {
	for range 10_000 {
		if holds() {
			return true
		}
		time.Sleep(time.Millisecond)
	}
	return false
}

func TestIdleTimeoutDisconnectsAClient(t *testing.T) {
	s, address := start(t, Config{IdleTimeout: 20 * time.Millisecond})
	servertest.Dial(t, address)
	if !untilClosed(s) {
		t.Error("it is still connected")
	}
}

func TestWaitingForAReplyIsNotIdle(t *testing.T) {
	f := newFake()
	release := make(chan struct{})
	f.late = holding(release)
	_, address := start(t, Config{Store: f, IdleTimeout: 10 * time.Millisecond})
	client := servertest.Dial(t, address)
	client.SendRaw("SET a 1\r\n")
	time.Sleep(50 * time.Millisecond)
	close(release)
	client.ExpectRest("+OK\r\n")
}

func TestCommandMayArriveByteByByte(t *testing.T) {
	_, address := start(t, Config{})
	socket := servertest.Dial(t, address)
	for _, b := range []byte("*2\r\n$4\r\nECHO\r\n$2\r\nhi\r\n") {
		if _, err := socket.Write([]byte{b}); err != nil {
			t.Fatal(err)
		}
	}
	var reply [8]byte
	if _, err := io.ReadFull(socket, reply[:]); err != nil || string(reply[:]) != "$2\r\nhi\r\n" {
		t.Errorf("%q, %v", reply, err)
	}
}
