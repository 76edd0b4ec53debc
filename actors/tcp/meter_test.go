package tcp

import (
	"io"
	"net"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
)

// pausedHost starts a fake node 2 that reads no messages until resume is closed, and returns its address.
func pausedHost(t *testing.T, resume <-chan struct{}) string {
	return host(t, func(conn net.Conn) {
		if _, err := answer(conn, Identity{Node: 2, Cluster: 7, Incarnation: 1}); err != nil {
			return
		}
		select {
		case <-resume:
			_, _ = io.Copy(io.Discard, conn) // it ends when the test closes the connection
		case <-t.Context().Done():
		}
	})
}

func TestBulkLaneReportsWhatHasArrived(t *testing.T) {
	resume := make(chan struct{})
	a := start(t, Config{Node: 1, Peers: map[actors.NodeID]string{2: pausedHost(t, resume)}})
	const size = 24 << 20
	a.Send(a.ref("x"), actors.Ref{Node: 2, Name: "y"}, strings.Repeat("x", size))
	eventually(t, "the first bytes", func() bool { return a.BulkLane(2).Carried > 0 })
	if l := a.BulkLane(2); l.Queued < size || l.Pending == 0 || l.Pending+l.Carried != l.Queued {
		t.Errorf("while the receiver reads nothing, the lane is %+v", l)
	}
	if runtime.GOOS == "linux" {
		eventually(t, "bytes in the kernel that do not count as carried", func() bool {
			written := a.Stats().SentBytes
			return a.BulkLane(2).Carried+headerBytes < written
		})
	}
	close(resume)
	eventually(t, "an empty lane", func() bool { l := a.BulkLane(2); return l.Pending == 0 && l.Carried == l.Queued })
}

// Medium-sized messages move to the bulk lane when the small lane has a backlog, because they would delay heartbeats.
func TestMediumMessagesLeaveABusySmallLane(t *testing.T) {
	silent := listen(t, "127.0.0.1:0") // nobody completes the handshake
	a := start(t, Config{Node: 1, Peers: map[actors.NodeID]string{2: silent.Addr().String()}})
	const size, messages = 30_000, 10
	for i := range messages {
		a.Send(a.ref("x"), actors.Ref{Node: 2, Name: "y"}, strings.Repeat("x", size))
		if got, want := a.BulkLane(2).Queued/size, uint64(max(i-2, 0)); got != want {
			t.Fatalf("%d of %d messages took the bulk lane, want %d", got, i+1, want)
		}
	}
}

// Bulk messages for a dead peer are dropped. After a restart, a follower would reject these stale entries and they
// would be sent again anyway.
func TestBulkMessagesDoNotWaitForADeadPeer(t *testing.T) {
	l := listen(t, "127.0.0.1:0")
	addr := l.Addr().String()
	l.Close()
	a := start(t, Config{Node: 1, Peers: map[actors.NodeID]string{2: addr}})
	a.Send(a.ref("x"), actors.Ref{Node: 2, Name: "y"}, strings.Repeat("x", 2*BulkBytes))
	eventually(t, "the message to be dropped", func() bool { return a.Stats().Dropped == 1 })
	if l := a.BulkLane(2); l.Pending != 0 || l.Carried != 0 {
		t.Errorf("the lane is %+v", l)
	}
}

// A deadlineCounter is a connection that discards all writes and records the most bytes written under a single
// deadline.
type deadlineCounter struct {
	net.Conn
	bytes, most int
}

func (c *deadlineCounter) SetWriteDeadline(time.Time) error {
	c.bytes = 0
	return nil
}

func (c *deadlineCounter) Write(b []byte) (int, error) {
	c.bytes += len(b)
	c.most = max(c.most, c.bytes)
	return len(b), nil
}

// With a single write deadline for the whole frame, a slow link could never carry a long message.
func TestEachPartOfALongFrameHasItsOwnDeadline(t *testing.T) {
	a, conn := start(t, Config{Node: 1}), new(deadlineCounter)
	l := newLink(conn, Identity{Node: 2}, bulk, a.newQueue(bulk))
	push(l.queue, strings.Repeat("x", 8*frameBytes))
	if !a.writeQueued(l, true) || conn.most == 0 || conn.most > 2*frameBytes {
		t.Errorf("%d bytes were written under one deadline", conn.most)
	}
}

func TestClientOpensBothConnections(t *testing.T) {
	server := start(t, Config{Node: 1})
	client := start(t, Config{Node: actors.ClientBit | 5, Peers: map[actors.NodeID]string{1: server.addr()}})
	client.talk(server, "question")
	eventually(t, "two connections", func() bool { return server.Stats().Accepted == 2 })
}
