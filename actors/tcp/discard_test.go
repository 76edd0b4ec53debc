package tcp

import (
	"errors"
	"io"
	"net"
	"syscall"
	"testing"

	"github.com/understudy-kv/understudy/actors"
)

func TestDiscardedMessagesNeverArrive(t *testing.T) {
	l := listen(t, "127.0.0.1:0") // nobody completes the handshake yet
	a := start(t, Config{Node: 1, Peers: map[actors.NodeID]string{2: l.Addr().String()}})
	a.Send(a.ref("a"), actors.Ref{Node: 2, Name: "b"}, "outdated")
	a.Discard(2)
	b := start(t, Config{Node: 2, Listener: l})
	a.Send(a.ref("a"), b.ref("b"), "current")
	if first := b.receive().m; first != "current" {
		t.Errorf("received %q", first)
	}
}

// Discard must reset the connection, because after a normal close the kernel would still send its buffered data.
func TestDiscardResetsTheConnection(t *testing.T) {
	ended := make(chan error, 1)
	addr := host(t, func(conn net.Conn) {
		_, err := answer(conn, Identity{Cluster: 7, Node: 2, Incarnation: 1})
		if err == nil {
			_, err = io.Copy(io.Discard, conn)
		}
		ended <- err
	})
	a := start(t, Config{Node: 1, Peers: map[actors.NodeID]string{2: addr}})
	a.Send(a.ref("a"), actors.Ref{Node: 2, Name: "b"}, "outdated")
	eventually(t, "sent message", func() bool { return a.Stats().Sent == 1 })
	a.Discard(2)
	if err := <-ended; !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("the connection has ended with %v", err)
	}
}
