package resp

import (
	"bufio"
	"crypto/tls"
	"encoding/binary"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/understudy-kv/understudy/actors/socket"
	"github.com/understudy-kv/understudy/actors/tcp"
	"github.com/understudy-kv/understudy/actors/tcp/tcptest"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/scope"
	"github.com/understudy-kv/understudy/kv/store"
)

// turnOnRedelivery also gives the list q some elements.
func (f *fake) turnOnRedelivery(elements int, element string) {
	push := [][]byte{[]byte("RPUSH"), []byte("q")}
	for range elements {
		push = append(push, []byte(element))
	}
	f.Submit([]*router.Call{
		{Ops: []store.Op{store.SetRedeliveryOp(store.Redelivery{On: true}, scope.AllParts)}, Partition: router.Everywhere, Done: func(*router.Call) {}},
		{Ops: []store.Op{store.DoOp(push)}, Done: func(*router.Call) {}},
	})
}

// keptElements counts the elements that are queued or unconfirmed.
func (f *fake) keptElements() (n int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, state := range f.stores {
		for item := range state.Items() {
			n += item.Collection.Len()
		}
	}
	return n
}

func TestOnlyDeliveredPopsAreConfirmed(t *testing.T) {
	for name, test := range map[string]struct {
		beforeReply func(*Server, *fake, net.Conn)
		kept        int
	}{
		"delivered":   {func(*Server, *fake, net.Conn) {}, 0},
		"half closed": {func(_ *Server, _ *fake, c net.Conn) { c.(*net.TCPConn).CloseWrite() }, 0},
		"client left": {func(_ *Server, _ *fake, c net.Conn) { c.Close() }, 1},
		"client reset": {func(_ *Server, _ *fake, c net.Conn) {
			socket.DiscardOnClose(c)
			c.Close()
		}, 1},
		"fenced": {func(s *Server, f *fake, _ net.Conn) { replaceMaster(s, f) }, 1},
		"outage": {func(s *Server, _ *fake, _ net.Conn) { s.serviceChanged(router.Service{OutOfService: true}) }, 1},
	} {
		t.Run(name, func(t *testing.T) {
			s, f, connect := startMaster(t)
			f.turnOnRedelivery(1, "job")
			f.acceptResets() // a client that has left answers with a reset too
			release := make(chan struct{})
			f.mu.Lock()
			f.late = holding(release)
			f.mu.Unlock()
			c := connect()
			io.WriteString(c, "RPOP q\r\n")
			f.waitForBatches(t, 3)
			test.beforeReply(s, f, c)
			close(release)
			io.ReadFull(c, make([]byte, len("$3\r\njob\r\n")))
			c.Close()
			if kept := keptAtShutdown(t, s, f); kept != test.kept {
				t.Errorf("the store keeps %d elements, want %d", kept, test.kept)
			}
		})
	}
}

func TestUnreadPopsAreConfirmedOnceTheyArrive(t *testing.T) {
	const elements = 6000
	_, f, connect := startMaster(t)
	f.turnOnRedelivery(elements, strings.Repeat("x", 4000))
	var confirmations atomic.Int32
	f.mu.Lock()
	f.verdict = func(c *router.Call) error {
		if c.Ops[0].Kind == store.ConfirmPops && confirmations.Add(1) == 1 {
			return &router.Error{Code: router.Unavailable}
		}
		return nil
	}
	f.mu.Unlock()
	c := connect()
	io.WriteString(c, strings.Repeat("RPOP q\r\n", elements))
	if !eventually(func() bool { return f.opsSoFar() > elements*3/4 && f.keptElements() < elements }) || f.keptElements() < elements/2 {
		t.Fatalf("before the client reads, %d operations have run, and %d elements are kept", f.opsSoFar(), f.keptElements())
	}
	in := bufio.NewReader(c)
	for range 2 * elements {
		in.ReadString('\n')
	}
	if !eventually(func() bool { return f.keptElements() == 0 }) {
		t.Errorf("%d elements were not confirmed", f.keptElements())
	}
}

// roundTrip sends commands and reads their replies, whose acknowledgement the kernel delays.
func roundTrip(t *testing.T, c net.Conn, commands, want string) {
	t.Helper()
	plain := c
	if encrypted, ok := c.(*tls.Conn); ok {
		plain = encrypted.NetConn()
	}
	raw, _ := plain.(syscall.Conn).SyscallConn()
	raw.Control(func(fd uintptr) { unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_QUICKACK, 0) })
	io.WriteString(c, commands)
	got := make([]byte, len(want))
	if _, err := io.ReadFull(c, got); err != nil || string(got) != want {
		t.Fatalf("got %q, want %q: %v", got, want, err)
	}
}

// keptAtShutdown counts the elements once all connections have ended and their pops are confirmed.
func keptAtShutdown(t *testing.T, s *Server, f *fake) int {
	t.Helper()
	if !eventually(func() bool { return s.Stats().Connections == 0 }) || s.Shutdown(t.Context()) != nil {
		t.Fatal("a connection has not ended")
	}
	return f.keptElements()
}

func (f *fake) acceptResets() {
	op := store.SetRedeliveryOp(store.Redelivery{On: true, AcceptResets: true}, scope.AllParts)
	f.Submit([]*router.Call{{Ops: []store.Op{op}, Partition: router.Everywhere, Done: func(*router.Call) {}}})
}

func TestResetIsADeliveryOnlyByChoice(t *testing.T) {
	const workers = 10
	for _, accepts := range []bool{false, true} {
		s, f, connect := startMaster(t)
		f.turnOnRedelivery(workers, "job")
		if accepts {
			f.acceptResets()
		}
		for range workers {
			c := connect()
			roundTrip(t, c, "PING\r\n", "+PONG\r\n")
			roundTrip(t, c, "RPOP q\r\n", "$3\r\njob\r\n")
			socket.DiscardOnClose(c)
			c.Close()
		}
		kept := keptAtShutdown(t, s, f)
		if resets, _ := s.UnacknowledgedDeliveries(); resets == 0 || (kept == 0) != accepts {
			t.Errorf("accepting resets is %t: %d resets were counted, and %d elements are kept", accepts, resets, kept)
		}
	}
}

func TestResetDoesNotConfirmAnUnsentReply(t *testing.T) {
	s, f, connect := startMaster(t)
	const elements = 200
	f.turnOnRedelivery(elements, strings.Repeat("x", 4000))
	f.acceptResets()
	c := connect()
	roundTrip(t, c, "PING\r\n", "+PONG\r\n")
	far, popped := s.allClients()[0].socket, 0
	for p := socket.ProgressOf(far); p.Written-p.Sent < 8000 && popped < elements; p = socket.ProgressOf(far) {
		io.WriteString(c, "RPOP q\r\n")
		popped++
		eventually(func() bool { return socket.ProgressOf(far).Written > p.Written })
	}
	socket.DiscardOnClose(c)
	c.Close()
	if kept := keptAtShutdown(t, s, f); kept <= elements-popped {
		t.Errorf("all %d pops were confirmed", popped)
	}
}

// A bytewiseConn keeps TLS from reading ahead, so that a record behind the last reply stays unread.
type bytewiseConn struct{ *net.TCPConn }

func (c bytewiseConn) Read(p []byte) (int, error) { return c.TCPConn.Read(p[:min(len(p), 1)]) }

func TestQuitWithTLSRepeatsNothing(t *testing.T) {
	const workers = 10
	paths := tcptest.NewAuthority(t).Issue(t.TempDir(), tcptest.Leaf{})
	certificate, err := tls.LoadX509KeyPair(paths.Cert, paths.Key)
	if err != nil {
		t.Fatal(err)
	}
	l, err := socket.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s, f, _ := startMaster(t)
	f.turnOnRedelivery(workers, "job")
	go s.Serve(tcp.Secure(l, &tls.Config{Certificates: []tls.Certificate{certificate}}, "", nil))
	for i := range workers {
		raw, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		c := tls.Client(bytewiseConn{raw.(*net.TCPConn)}, &tls.Config{InsecureSkipVerify: true})
		if i%2 == 0 {
			roundTrip(t, c, "RPOP q\r\n", "$3\r\njob\r\n")
			roundTrip(t, c, "QUIT\r\n", "+OK\r\n")
			socket.DiscardOnClose(raw)
		} else {
			roundTrip(t, c, "RPOP q\r\nQUIT\r\n", "$3\r\njob\r\n+OK\r\n")
		}
		time.Sleep(5 * time.Millisecond) // a premature last record would have arrived by now, but no delayed acknowledgement
		raw.Close()                      // like most libraries, without the last record of TLS
	}
	if kept := keptAtShutdown(t, s, f); kept != 0 {
		t.Errorf("%d of %d delivered elements are kept", kept, workers)
	}
}

// The replies wait in the kernel, in a blocked write, and in the connection's queue.
func TestSlowReaderRenewsAllItsPops(t *testing.T) {
	const pops, count = 3, 500
	_, f, connect := startMaster(t)
	f.turnOnRedelivery(pops*count, strings.Repeat("x", 4000))
	var renewed atomic.Uint64
	f.mu.Lock()
	f.verdict = func(c *router.Call) error {
		if op := c.Ops[0]; op.Kind == store.ConfirmPops && store.Evidence(op.Version) == store.ReplyMoving {
			renewed.Store(binary.LittleEndian.Uint64(op.Value[8:]))
		}
		return nil
	}
	f.mu.Unlock()
	c := connect()
	io.WriteString(c, strings.Repeat("RPOP q 500\r\n", pops))
	for part := make([]byte, 20_000); renewed.Load() != pops*count; time.Sleep(100 * time.Millisecond) {
		if _, err := io.ReadFull(c, part); err != nil {
			t.Fatalf("%d elements were renewed: %v", renewed.Load(), err)
		}
	}
}
