package resp

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/kv/router"
)

func TestShutdownAnswersWhatWasRead(t *testing.T) {
	store, release := newFake(), make(chan struct{})
	store.late = holding(release)
	s, address := start(t, Config{Store: store})
	idle, busy := servertest.Dial(t, address), servertest.Dial(t, address)
	busy.SendRaw("SET a 1\r\nGET a\r\n")
	store.waitForBatches(t, 1)
	ended := make(chan error, 1)
	go func() { ended <- s.Shutdown(t.Context()) }()
	if reply, err := io.ReadAll(idle); err != nil || len(reply) > 0 {
		t.Errorf("the idle client read %q, %v", reply, err)
	}
	if _, err := net.Dial("tcp", address); err == nil {
		t.Error("a server that shuts down takes another client")
	}
	s.Stats() // takes the lock, and so waits until Shutdown has notified all connections
	// A command that arrives during the shutdown must not cause the earlier replies to be lost. The server runs it only
	// if a read was already in progress.
	busy.SendRaw("SET a 2\r\n")
	close(release)
	const answers = "+OK\r\n$1\r\n1\r\n"
	if reply, err := io.ReadAll(busy); err != nil || (string(reply) != answers && string(reply) != answers+"+OK\r\n") {
		t.Errorf("the busy client read %q, %v", reply, err)
	}
	busy.Close()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}

func TestShutdownRespectsItsDeadline(t *testing.T) {
	store, release := newFake(), make(chan struct{})
	defer close(release)
	store.late = holding(release)
	s, address := start(t, Config{Store: store})
	servertest.Dial(t, address).SendRaw("SET a 1\r\n")
	store.waitForBatches(t, 1)
	ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	if err := s.Shutdown(ctx); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("Shutdown returned %v", err)
	}
}

func TestShutdownClosesConnectionsWithAnIdleTimeout(t *testing.T) {
	s, address := start(t, Config{IdleTimeout: time.Hour})
	socket := servertest.Dial(t, address)
	socket.DoInline("PING")
	if err := s.Shutdown(t.Context()); err != nil {
		t.Error(err)
	}
}

func TestConnectionsBeyondTheLimitAreRejected(t *testing.T) {
	t.Parallel()
	s, address := start(t, Config{MaxConnections: 2})
	first, second := servertest.Dial(t, address), servertest.Dial(t, address)
	first.DoInline("PING")
	second.DoInline("PING")
	servertest.Dial(t, address).ExpectRest("-ERR max number of clients reached\r\n")
	if stats := s.Stats(); stats.Rejected != 1 || stats.Connections != 2 || stats.Accepted != 2 {
		t.Errorf("%+v", stats)
	}
	first.DoInline("QUIT")
	for s.Stats().Connections > 1 {
		time.Sleep(time.Millisecond)
	}
	if got := servertest.Exchange(t, address, "PING\r\n"); got != "+PONG\r\n" {
		t.Errorf("after one has left: %q", got)
	}
}

func TestTheStandalonePortSharesTheLoginAndTheConnectionLimit(t *testing.T) {
	s, address := start(t, Config{MaxConnections: 2, Password: func([]byte) bool { return false }})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go s.ServeStandalone(l) // until start's cleanup closes the server
	for _, port := range []string{address, l.Addr().String()} {
		c := servertest.Dial(t, port)
		if got := c.DoInline("SENTINEL MASTERS"); !strings.Contains(got, "NOAUTH") {
			t.Errorf("without a login: %q", got)
		}
	}
	if reply, err := io.ReadAll(servertest.Dial(t, l.Addr().String())); string(reply) != "-ERR max number of clients reached\r\n" {
		t.Errorf("%q, %v", reply, err)
	}
}

func TestCloseEndsConnectionsWithPendingCalls(t *testing.T) {
	f := newFake()
	f.late = func([]*router.Call) {} // no call ever finishes
	s, address := start(t, Config{Store: f, MaxInFlight: 4})
	for i := range 4 {
		socket := servertest.Dial(t, address)
		socket.SendRaw(strings.Repeat("SET k v\r\n", 3*i))
	}
	f.waitForBatches(t, 3)
	if err := s.Close(); err != nil {
		t.Error(err)
	}
	if stats := s.Stats(); stats.Connections != 0 {
		t.Errorf("%+v", stats)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Serve(l); err != ErrClosed {
		t.Errorf("Serve after Close: %v", err)
	}
}

func TestServeEndsWithItsListener(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := New(Config{Store: newFake()})
	defer s.Close()
	l.Close()
	if err := s.Serve(l); err == nil || err == ErrClosed {
		t.Errorf("Serve: %v", err)
	}
}

// lateListener returns its one connection from Accept only after Close, which can also happen with a real listener.
type lateListener struct {
	net.Listener
	accepted, closed chan struct{}
	closeOnce        sync.Once
}

func (l *lateListener) Accept() (net.Conn, error) {
	socket, err := l.Listener.Accept()
	if err == nil {
		close(l.accepted)
		<-l.closed
	}
	return socket, err
}

func (l *lateListener) Close() error {
	defer l.closeOnce.Do(func() { close(l.closed) })
	return l.Listener.Close()
}

func TestConnectionAcceptedDuringShutdownIsOnlyClosed(t *testing.T) {
	inner, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l := &lateListener{Listener: inner, accepted: make(chan struct{}), closed: make(chan struct{})}
	s := New(Config{Store: newFake()})
	go s.Serve(l)
	socket := servertest.Dial(t, l.Addr().String())
	<-l.accepted
	if err := s.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	if reply, err := io.ReadAll(socket); err != nil || len(reply) > 0 {
		t.Errorf("the client read %q, %v", reply, err)
	}
	if rejected := s.Stats().Rejected; rejected != 0 {
		t.Errorf("%d connections were counted as over the limit", rejected)
	}
}
