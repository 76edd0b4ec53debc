package resp

import (
	"io"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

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

// A limit below the window that a client has been offered would lose its packets.
func TestOnlyAFullReceiveQueueIsLimited(t *testing.T) {
	s, address := start(t, Config{MemoryBudget: tinyBudget})
	const others, grownBytes = 10, 3 * socket.MinReceiveBytes
	s.memory.sockets.waitingReaders.Add(others)
	for _, unread := range []int{0, 2 * grownBytes} {
		client := servertest.Dial(t, address)
		client.DoInline("PING")
		all := s.findClients(func(*conn) bool { return true })
		c := all[len(all)-1]
		socket.LimitReceiving(c.socket, grownBytes) // as the kernel does for a fast connection
		client.DoInline("ECHO " + strings.Repeat("v", 60_000))
		s.pauseClients(time.Hour, true)
		client.SendRaw("PING\r\n")
		isPaused := eventually(func() bool { return s.memory.sockets.waitingReaders.Load() > others })
		go func() { _, _ = io.WriteString(client, strings.Repeat("\n", unread)) }()
		if !isPaused || !eventually(func() bool { return socket.IsReceiveQueueFull(c.socket) == (unread > 0) }) {
			t.Fatalf("the reader does not wait with %d unread bytes", unread)
		}
		s.unpause()
		client.ReceiveRaw()
		if limit := socket.ReceiveLimit(c.socket); (limit < grownBytes) != (unread > 0) {
			t.Errorf("with %d unread bytes, the queue may take %d", unread, limit)
		}
	}
}

// isReceiveQueueFixed reports whether the kernel may not resize a socket's receive queue.
func isReceiveQueueFixed(t *testing.T, c net.Conn) bool {
	var locks int
	raw, err := c.(syscall.Conn).SyscallConn()
	if err == nil {
		_ = raw.Control(func(fd uintptr) { locks, err = unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_BUF_LOCK) })
	}
	if err != nil {
		t.Skipf("this kernel cannot hold a queue at its size: %v", err)
	}
	return locks&unix.SOCK_RCVBUF_LOCK != 0
}

func TestGrownReceiveQueuesAreCountedUntilTheyClose(t *testing.T) {
	s, address := start(t, Config{MemoryBudget: budget.MinBytes})
	const grownBytes = 3 * socket.MinReceiveBytes
	client := servertest.Dial(t, address)
	client.DoInline("PING")
	socket.LimitReceiving(s.allClients()[0].socket, grownBytes) // as the kernel does for a fast connection
	client.Do("ECHO", strings.Repeat("v", 60_000))
	if bytes := s.ReceiveQueueBytes(); bytes != grownBytes {
		t.Errorf("a queue of %d bytes counts as %d", grownBytes, bytes)
	}
	_ = client.Close()
	if !eventually(func() bool { return s.ReceiveQueueBytes() == 0 }) {
		t.Errorf("without a connection, %d bytes are counted", s.ReceiveQueueBytes())
	}
}

func TestReceiveQueueStopsGrowingWhileOthersAreLarge(t *testing.T) {
	s, address := start(t, Config{MemoryBudget: budget.MinBytes})
	client := servertest.Dial(t, address)
	client.DoInline("PING")
	c, others := s.allClients()[0], growthShares*int64(s.memory.Sockets)
	grow := func(bytes int64) { // a stall during the handshake can make the client look distant
		s.memory.sockets.nearGrowth.Add(bytes)
		s.memory.sockets.distantGrowth.Add(bytes)
	}
	grow(others)
	client.Do("ECHO", strings.Repeat("v", 20_000))
	client.DoInline("PING")
	if !isReceiveQueueFixed(t, c.socket) {
		t.Error("the queue may still grow")
	}
	size := socket.ReceiveLimit(c.socket)
	if size <= socket.MinReceiveBytes {
		t.Errorf("the queue has only %d bytes, and no part of the share", size)
	}
	grow(-others)
	client.DoInline("PING")
	if isReceiveQueueFixed(t, c.socket) || socket.ReceiveLimit(c.socket) < size {
		t.Error("the queue is still limited after the others have closed")
	}
}

// A fixed queue drops what exceeds it, and the client's next attempt would come long after the wait.
func TestReceiveQueueIsNotFixedWhileItsReaderWaits(t *testing.T) {
	s, address := start(t, Config{MemoryBudget: budget.MinBytes})
	limits, others := &s.memory.sockets, growthShares*int64(s.memory.Sockets)
	limits.nearGrowth.Add(others)
	limits.distantGrowth.Add(others)
	client := servertest.Dial(t, address)
	client.Do("ECHO", strings.Repeat("v", 20_000))
	c := s.allClients()[0]
	if !isReceiveQueueFixed(t, c.socket) {
		t.Fatal("the queue may grow before the wait")
	}
	s.pauseClients(time.Hour, true)
	client.SendRaw("PING\r\n")
	if !eventually(func() bool { return !isReceiveQueueFixed(t, c.socket) }) {
		t.Error("the queue is fixed during the wait")
	}
	s.unpause()
	client.ReceiveRaw()
	if !isReceiveQueueFixed(t, c.socket) {
		t.Error("the queue may grow after the wait")
	}
}

func TestNearClientsLeaveGrowthToDistantClients(t *testing.T) {
	s, address := start(t, Config{MemoryBudget: budget.MinBytes})
	servertest.Dial(t, address).DoInline("PING")
	if got := socket.RoundTrip(s.allClients()[0].socket); got < time.Microsecond || got > time.Second {
		t.Errorf("the round trip on the loopback interface is %v", got)
	}
	limits := &s.memory.sockets
	limits.nearGrowth.Add(growthShares * int64(s.memory.Sockets))
	for roundTrip, want := range map[time.Duration]bool{0: false, time.Millisecond: false, 40 * time.Millisecond: true} {
		c := &conn{server: s, receiving: receiveQueue{growth: limits.growthAt(roundTrip)}}
		if got := c.mayGrowReceiveQueue(); got != want {
			t.Errorf("at a distance of %v, the queue may grow: %v, want %v", roundTrip, got, want)
		}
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

// offeredWindow returns how many bytes a client may send in one round trip.
func offeredWindow(t *testing.T, c net.Conn) int {
	var info *unix.TCPInfo
	raw, err := c.(syscall.Conn).SyscallConn()
	if err == nil {
		_ = raw.Control(func(fd uintptr) { info, err = unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO) })
	}
	if err != nil {
		t.Fatal(err)
	}
	return int(info.Snd_wnd)
}

func TestConnectionsOfACrowdGetLargeWindowsForLongValues(t *testing.T) {
	s, address := start(t, Config{MemoryBudget: tinyBudget})
	for range 100 {
		idle := servertest.Dial(t, address)
		idle.DoInline("PING")
	}
	const unscaledBytes = 64 << 10
	large, value := 0, strings.Repeat("v", 200_000)
	for range s.uncrowdedConnections() {
		c := servertest.Dial(t, address)
		if bytes := offeredWindow(t, c.Conn); bytes == 0 || bytes > unscaledBytes/2 {
			t.Skip("this kernel cannot remove a limit from a listener")
		}
		c.Do("SET", "k", value)
		c.Do("SET", "k", value)
		if offeredWindow(t, c.Conn) > unscaledBytes {
			large++
		}
	}
	if most := s.uncrowdedConnections() / 2; large < most/2 || large > most {
		t.Errorf("%d connections got a large window, want about %d", large, most)
	}
}
