package resp

import (
	"net"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/understudy-kv/understudy/actors/socket"
	"github.com/understudy-kv/understudy/kv/internal/budget"
	"github.com/understudy-kv/understudy/kv/internal/servertest"
)

// unsentBytes returns the length of a socket's send queue.
func unsentBytes(t *testing.T, c net.Conn) (bytes int) {
	raw, err := c.(syscall.Conn).SyscallConn()
	if err == nil {
		_ = raw.Control(func(fd uintptr) { bytes, err = unix.IoctlGetInt(int(fd), unix.SIOCOUTQ) })
	}
	if err != nil {
		t.Fatal(err)
	}
	return bytes
}

func TestSendQueueOfAStalledReaderIsShort(t *testing.T) {
	s, address := start(t, Config{MemoryBudget: budget.MinBytes})
	stalled := servertest.Dial(t, address)
	stalled.DoInline("SETRANGE k 8000000 x")
	stalled.SendRaw("GET k\r\n")
	c := s.allClients()[0]
	if !eventually(func() bool { return c.replies.isBlockedFor(stuckTime) }) {
		t.Fatal("the writer does not wait")
	}
	if bytes := unsentBytes(t, c.socket); bytes == 0 || bytes > 4*ownBytes {
		t.Errorf("the send queue holds %d bytes", bytes)
	}
}

func TestWaitingReadersDivideTheShareForSockets(t *testing.T) {
	f := newFake()
	release := make(chan struct{})
	defer close(release)
	f.late = holding(release)
	s, address := start(t, Config{Store: f, MemoryBudget: tinyBudget, MaxInFlight: 1})
	const readers = 4
	var clients []*servertest.Conn
	for range readers {
		clients = append(clients, servertest.Dial(t, address))
		clients[len(clients)-1].DoInline("PING")
	}
	for _, c := range s.allClients() {
		socket.LimitReceiving(c.socket, 3*socket.MinReceiveBytes) // as the kernel does for a fast connection
	}
	for _, c := range clients {
		c.SendRaw("SET k v\r\n")
	}
	total := 0
	if !eventually(func() bool {
		total = 0
		for _, c := range s.allClients() {
			total += socket.ReceiveLimit(c.socket)
		}
		return total <= readers*2*socket.MinReceiveBytes
	}) {
		t.Errorf("the receive queues may take %d bytes", total)
	}
}

func TestCrowdedServerLimitsNewConnectionsUntilTheCrowdLeaves(t *testing.T) {
	s, address := start(t, Config{MemoryBudget: tinyBudget})
	newestLimit := func() int {
		servertest.Dial(t, address).Expect("ECHO "+strings.Repeat("v", 10), "$10\r\nvvvvvvvvvv\r\n")
		all := s.findClients(func(*conn) bool { return true })
		return socket.ReceiveLimit(all[len(all)-1].socket)
	}
	usual := newestLimit()
	var others []net.Conn
	for range 100 {
		others = append(others, pipeTo(s))
	}
	if limit := newestLimit(); limit == usual {
		t.Skip("this kernel cannot remove a limit from a listener")
	} else if limit > s.memory.Sockets/len(others) {
		t.Errorf("a connection of the crowd may queue %d bytes", limit)
	}
	for _, c := range others {
		_ = c.Close()
	}
	if !eventually(func() bool { return s.Stats().Connections == 2 }) || newestLimit() < min(usual, socket.MinReceiveBytes) {
		t.Error("the limit remains")
	}
}
