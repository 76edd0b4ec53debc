package resp

import (
	"crypto/tls"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/understudy-kv/understudy/actors/socket"
	"github.com/understudy-kv/understudy/actors/tcp"
	"github.com/understudy-kv/understudy/actors/tcp/tcptest"
	"github.com/understudy-kv/understudy/kv/internal/servertest"
)

// silence makes the kernel drop all packets for a connection, as if its host had died.
func silence(t *testing.T, c *servertest.Conn) {
	t.Helper()
	raw, err := c.Conn.(*net.TCPConn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	dropAll := unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}}
	_ = raw.Control(func(fd uintptr) {
		err = unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &dropAll)
	})
	if err != nil {
		t.Skip("the kernel does not filter sockets:", err)
	}
}

func TestDeadHostIsClosedAndBusyHostIsNot(t *testing.T) {
	t.Parallel()
	hub := &scriptedHub{}
	s, address := start(t, hub.serve(Config{WriteTimeout: 100 * time.Millisecond, MemoryTimeout: 100 * time.Millisecond}))
	busy := resp3(t, address, "SUBSCRIBE c")
	diesWithFullWindow := resp3(t, address, "SUBSCRIBE c")
	silence(t, resp3(t, address, "SUBSCRIBE c")) // its packets are retransmitted
	m := message(strings.Repeat("m", 16<<20))
	for i := range 3 {
		hub.receiver(i).Message(m)
	}
	time.Sleep(500 * time.Millisecond)
	silence(t, diesWithFullWindow)
	servertest.Await(t, "the dead hosts to be closed", func() bool { return s.Stats().Connections == 1 })
	mustHaveClosed(t, s, map[string]uint64{"dead_host": 2})
	if got := busy.ReceiveRaw(); len(got) < len(m.Payload) {
		t.Errorf("the busy client has received %d bytes", len(got))
	}
}

// A countingSocket counts how often the server asks what its client has acknowledged.
type countingSocket struct {
	net.Conn
	polls *atomic.Int64
}

func (s countingSocket) Progress() socket.Progress {
	s.polls.Add(1)
	return socket.Progress{IsOpen: true}
}

// Without a confirmation or a renewal, the store returns the element.
func TestPausedWorkerConfirmsNothingAndIsPolledRarely(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, s *Server, _ *scriptedHub) {
		f, polls := s.config.Store.(*fake), &atomic.Int64{}
		f.turnOnRedelivery(1, "job")
		near, far := net.Pipe()
		s.accept(countingSocket{far, polls}, redisPort)
		_, _ = io.WriteString(near, "RPOP q\r\n")
		synctest.Wait()
		ops := f.opsSoFar()
		time.Sleep(longPause)
		if sent := f.opsSoFar() - ops; sent != 0 || polls.Load() > 4*int64(longPause/time.Second) {
			t.Errorf("%d operations were sent, and the socket was polled %d times", sent, polls.Load())
		}
		expectNext(t, near, bulkString("job"))
		time.Sleep(2 * renewalInterval)
		if kept := f.keptElements(); kept != 0 {
			t.Errorf("%d elements are kept after the delivery", kept)
		}
	})
}

// A write with TLS cannot continue after a deadline.
func TestPausedClientWithTLSContinues(t *testing.T) {
	t.Parallel()
	paths := tcptest.NewAuthority(t).Issue(t.TempDir(), tcptest.Leaf{})
	certificate, err := tls.LoadX509KeyPair(paths.Cert, paths.Key)
	if err != nil {
		t.Fatal(err)
	}
	l, err := socket.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s, _ := start(t, Config{WriteTimeout: 20 * time.Millisecond, MemoryTimeout: 20 * time.Millisecond})
	go s.Serve(tcp.Secure(l, &tls.Config{Certificates: []tls.Certificate{certificate}}, "", nil))
	c, err := tls.Dial("tcp", l.Addr().String(), &tls.Config{InsecureSkipVerify: true})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	value := strings.Repeat("v", 8<<20)
	expect(t, c, servertest.Encode("SET", "k", value)+"GET k\r\n", "+OK\r\n")
	time.Sleep(500 * time.Millisecond)
	expectNext(t, c, bulkString(value))
}
