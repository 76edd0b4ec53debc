package resp

import (
	"net"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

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
