package socket

import (
	"net"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func stateOf(c net.Conn) (info unix.TCPInfo) {
	control(plainConn(c), func(fd uintptr) { info = tcpInfo(fd) })
	return info
}

// A caller shrinks a full queue, and the kernel would drop whatever the peer still sends.
func TestPeerOfAFullReceiveQueueCannotSend(t *testing.T) {
	sender, receiver := pair(t)
	if stateOf(receiver).Rcv_wnd == 0 {
		t.Skip("this kernel does not report the window that it offers")
	}
	LimitReceiving(receiver, 16*MinReceiveBytes)
	deadline := time.Now().Add(10 * time.Second)
	for piece := make([]byte, 32<<10); !IsReceiveQueueFull(receiver); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the queue does not become full")
		}
		TryWrite(sender, piece)
	}
	received := stateOf(receiver).Bytes_received
	TryWrite(sender, make([]byte, MinReceiveBytes))
	time.Sleep(50 * time.Millisecond)
	if more := stateOf(receiver).Bytes_received - received; more > 0 {
		t.Errorf("%d bytes arrived after the queue was full", more)
	}
}
