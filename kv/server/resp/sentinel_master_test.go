package resp

import (
	"context"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/router"
)

// A slowListener makes connections wait in the backlog.
type slowListener struct{ *net.TCPListener }

func (l slowListener) Accept() (net.Conn, error) {
	time.Sleep(10 * time.Millisecond)
	return l.TCPListener.Accept()
}

// startMaster serves a standalone port as the master of a fake cluster. It returns a function that connects to the port.
func startMaster(t *testing.T) (*Server, *fake, func() net.Conn) {
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	f := newFake()
	f.nodes.SentinelMaster, f.nodes.MasterEpoch = 1, f.nodes.Epoch
	s, _ := start(t, Config{Store: f})
	go s.ServeStandalone(slowListener{l})
	for s.mastership.admitting.Load() == nil {
		time.Sleep(time.Millisecond)
	}
	return s, f, func() net.Conn {
		c, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		c.SetDeadline(time.Now().Add(10 * time.Second))
		return c
	}
}

// replaceMaster gives the server a map in which another node is the master.
func replaceMaster(s *Server, f *fake) {
	f.mu.Lock()
	f.nodes.Epoch++
	f.nodes.SentinelMaster, f.nodes.MasterEpoch = 2, f.nodes.Epoch
	f.mu.Unlock()
	s.mastership.wake()
}

func TestBacklogEndsWithTheTenure(t *testing.T) {
	s, f, connect := startMaster(t)
	var waiting []net.Conn
	for range 20 {
		waiting = append(waiting, connect())
	}
	replaceMaster(s, f)
	for i, c := range waiting {
		if _, err := io.ReadAll(c); err != nil {
			t.Fatalf("connection %d of the backlog was admitted without a token: %v", i, err)
		}
	}
}

func TestClientThatNeverReadsDoesNotHoldUpTheDrain(t *testing.T) {
	s, _, connect := startMaster(t)
	io.WriteString(connect(), "SETRANGE k 1000000 x\r\n"+strings.Repeat("GET k\r\n", 100))
	for len(s.findClients(func(c *conn) bool { return !c.holdsUpDrain() })) == 0 {
		if s.uptime() > 20*time.Second {
			t.Fatal("a drain would wait for the client")
		}
		time.Sleep(10 * time.Millisecond)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	if err := s.Shutdown(ctx); err != context.DeadlineExceeded {
		t.Errorf("Shutdown returned %v, although replies are unsent", err)
	}
}

func TestFencedClientReconnectsOnlyOnce(t *testing.T) {
	s, f, connect := startMaster(t)
	f.mu.Lock()
	f.verdict = func(c *router.Call) error {
		if c.MasterEpoch == 0 {
			return nil
		}
		time.AfterFunc(100*time.Millisecond, func() { replaceMaster(s, f) })
		return &router.Error{Code: router.Unavailable, Err: router.ErrFenced}
	}
	f.mu.Unlock()
	for _, want := range []string{"", "+OK\r\n+OK\r\n"} {
		c := connect()
		io.WriteString(c, "SET k v\r\nQUIT\r\n")
		if got, err := io.ReadAll(c); string(got) != want {
			t.Errorf("the replies are %q (%v), want %q", got, err, want)
		}
	}
}

func TestDrainAnswersAWaiterOnlyInAPipeline(t *testing.T) {
	for request, want := range map[string]string{
		"BLPOP jobs 0\r\n":                     "",
		"INCR k\r\nBLPOP jobs 0\r\nINCR k\r\n": ":1\r\n*-1\r\n:2\r\n",
	} {
		s, _, connect := startMaster(t)
		c := connect()
		io.WriteString(c, request)
		s.Resign(t.Context())
		if got, err := io.ReadAll(c); string(got) != want {
			t.Errorf("%q: the replies are %q (%v), want %q", request, got, err, want)
		}
	}
}
