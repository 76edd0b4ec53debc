package tcp

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/actors/internal/testsize"
)

func TestMessagesArriveInOrder(t *testing.T) {
	const messages = 20_000
	b := start(t, Config{Node: 2})
	a := start(t, Config{Node: 1, Peers: map[actors.NodeID]string{2: b.addr()}, Limits: Limits{QueueMessages: messages}})
	for i := range messages {
		a.Send(a.ref("x"), b.ref("y"), fmt.Sprint(i))
	}
	for i := range messages {
		want := letter{a.ref("x"), b.ref("y"), fmt.Sprint(i)}
		if got := b.receive(); got != want {
			t.Fatalf("got %v, want %v", got, want)
		}
	}
	eventually(t, "the counters of both sides to agree", func() bool {
		sent, received := a.Stats(), b.Stats()
		return sent.Sent == messages && received.Received == messages && sent.SentBytes == received.ReceivedBytes
	})
}

func TestMessageLengths(t *testing.T) {
	b := start(t, Config{Node: 2})
	a := start(t, Config{Node: 1, Peers: map[actors.NodeID]string{2: b.addr()}})
	for _, n := range []int{0, 1, BulkBytes, BulkBytes + 1, frameBytes, 3 << 20, MaxMessageBytes} {
		m := strings.Repeat("x", n)
		a.Send(a.ref("x"), b.ref("y"), m)
		if got := b.receive(); got.m != m {
			t.Errorf("a message of %d bytes arrived as one of %d", n, len(got.m.(string)))
		}
	}
}

func TestUnencodableMessages(t *testing.T) {
	b := start(t, Config{Node: 2})
	a := start(t, Config{Node: 1, Peers: map[actors.NodeID]string{2: b.addr()}})
	a.Send(a.ref("x"), b.ref("y"), 42)
	a.Send(a.ref("x"), b.ref("y"), strings.Repeat("x", MaxMessageBytes+1))
	a.Send(a.ref("x"), b.ref(strings.Repeat("y", 256)), "name")
	a.Send(a.ref("x"), b.ref("y"), "good")
	if got := b.receive(); got.m != "good" {
		t.Errorf("got %v", got)
	}
	if n := a.Stats().Unencodable; n != 3 {
		t.Errorf("%d counted", n)
	}
	a.logs("type=int", "not a text", "33554433 bytes exceeds the limit of 33554432")
}

func TestUnroutableMessages(t *testing.T) {
	a := start(t, Config{Node: 1})
	for _, to := range []actors.NodeID{0, 1, 9, actors.ClientBit | 9} {
		a.Send(a.ref("x"), actors.Ref{Node: to, Name: "y"}, "m")
	}
	if n := a.Stats().Unroutable; n != 4 {
		t.Errorf("%d counted", n)
	}
}

func TestMessagesWaitForAddress(t *testing.T) {
	const messages = 100
	unused := listen(t, "127.0.0.1:0")
	unused.Close()
	b := start(t, Config{Node: 2})
	a := start(t, Config{Node: 1, Peers: map[actors.NodeID]string{2: unused.Addr().String()}})
	for i := range messages {
		a.Send(a.ref("x"), b.ref("y"), fmt.Sprint(i))
	}
	a.Learn(2, b.addr())
	for range messages {
		b.receive()
	}
	eventually(t, "all to be counted", func() bool { return a.Stats().Sent == messages })
	if n := a.Stats().Writes; n != 1 {
		t.Errorf("%d writes for the queued messages, want 1", n)
	}
}

func TestPeerChangesAddress(t *testing.T) {
	old := start(t, Config{Node: 2})
	a := start(t, Config{Node: 1, Peers: map[actors.NodeID]string{2: old.addr()}})
	a.talk(old, "there")
	moved := start(t, Config{Node: 2, Incarnation: 2})
	a.Learn(2, moved.addr())
	a.talk(moved, "and there")
}

// A peer may move while it is being dialled at its old address.
func TestPeerChangesAddressDuringHandshake(t *testing.T) {
	dialled, release := make(chan bool), make(chan bool)
	old := host(t, func(conn net.Conn) {
		dialled <- true
		<-release
		answer(conn, Identity{Node: 2, Cluster: 7, Incarnation: 1})
	})
	moved := start(t, Config{Node: 2})
	a := start(t, Config{Node: 1, Peers: map[actors.NodeID]string{2: old}})
	a.Send(a.ref("a"), moved.ref("b"), "sent once")
	<-dialled
	a.Learn(2, moved.addr())
	release <- true
	if got := moved.receive(); got.m != "sent once" {
		t.Errorf("got %v", got)
	}
}

func TestPeerRestarts(t *testing.T) {
	first := start(t, Config{Node: 2, Incarnation: 4})
	addr := first.addr()
	a := start(t, Config{Node: 1, Peers: map[actors.NodeID]string{2: addr}})
	a.talk(first, "hello")
	first.Close()
	a.Send(a.ref("a"), first.ref("b"), "lost")
	second := start(t, Config{Node: 2, Incarnation: 5, Listener: listen(t, addr), Peers: map[actors.NodeID]string{1: a.addr()}})
	a.talk(second, "hello again")
	second.talk(a, "hello to you")
}

func TestRefusedDialsAreReported(t *testing.T) {
	hints := make(chan actors.NodeID, 100)
	b := start(t, Config{Node: 2})
	a := start(t, Config{Node: 1, Peers: map[actors.NodeID]string{2: b.addr()}, OnRefused: func(n actors.NodeID) { hints <- n }})
	a.talk(b, "hello")
	b.Close()
	eventually(t, "failed dials", func() bool {
		a.Send(a.ref("a"), b.ref("b"), "lost")
		return a.Stats().FailedDials > maxHints+2
	})
	if n := len(hints); n != maxHints || <-hints != 2 {
		t.Errorf("%d hints, want %d about node 2", n, maxHints)
	}
}

// When a peer restarts, its old connections are closed, so that messages from the old process cannot be mistaken for
// messages from the new one.
func TestNewIncarnationReplacesAcceptedConnections(t *testing.T) {
	a := start(t, Config{Node: 1})
	h := hello{Identity: Identity{Node: 2, Cluster: 7, Incarnation: 4}, version: Version, class: small}
	oldSmall := welcomed(t, a.addr(), h)
	h.class = bulk
	oldBulk := welcomed(t, a.addr(), h)
	h.Incarnation = 5
	welcomed(t, a.addr(), h)
	ends(t, oldSmall)
	ends(t, oldBulk)
}

// After a peer crashes and restarts, the connections to its old process still look open.
func TestNewIncarnationReplacesDialledConnections(t *testing.T) {
	dialled := make(chan net.Conn, 10)
	addr := host(t, func(conn net.Conn) {
		if _, err := answer(conn, Identity{Node: 2, Cluster: 7, Incarnation: 4}); err == nil {
			dialled <- conn
		}
	})
	a := start(t, Config{Node: 1, Peers: map[actors.NodeID]string{2: addr}})
	a.Send(a.ref("a"), actors.Ref{Node: 2, Name: "b"}, "m")
	conn := <-dialled
	if _, err := conn.Read(make([]byte, 1)); err != nil { // wait until the connection is in use
		t.Fatal(err)
	}
	welcomed(t, a.addr(), hello{Identity: Identity{Node: 2, Cluster: 7, Incarnation: 5}, version: Version, class: small})
	ends(t, conn)
}

// A flakyListener fails once, as if the process were out of file descriptors.
type flakyListener struct {
	net.Listener
	failed bool
}

func (l *flakyListener) Accept() (net.Conn, error) {
	if !l.failed {
		l.failed = true
		return nil, errText
	}
	return l.Listener.Accept()
}

func TestAcceptAfterError(t *testing.T) {
	b := start(t, Config{Node: 2, Listener: &flakyListener{Listener: listen(t, "127.0.0.1:0")}})
	a := start(t, Config{Node: 1, Peers: map[actors.NodeID]string{2: b.addr()}})
	a.talk(b, "hello")
	b.logs("cannot accept connections")
}

func TestSecondConnectionReplacesFirst(t *testing.T) {
	a := start(t, Config{Node: 1})
	h := hello{Identity: Identity{Node: 2, Cluster: 7, Incarnation: 4}, version: Version, class: small}
	first := welcomed(t, a.addr(), h)
	second := welcomed(t, a.addr(), h)
	ends(t, first)
	if _, err := second.Write(specFrame); err != nil {
		t.Fatal(err)
	}
	if got := a.receive(); got.m != "hi" || got.from != (actors.Ref{Node: 2, Name: "node"}) {
		t.Errorf("got %v", got)
	}
}

func TestClientIsAnsweredOnItsConnection(t *testing.T) {
	server := start(t, Config{Node: 1})
	client := start(t, Config{
		Node:  actors.ClientBit | 5,
		Peers: map[actors.NodeID]string{1: server.addr()},
	})
	if client.Addr() != nil {
		t.Errorf("the client listens at %v", client.Addr())
	}
	client.talk(server, "question")
	server.Learn(actors.ClientBit|5, "127.0.0.1:1") // a client is never dialled
	server.talk(client, "answer")
	long := strings.Repeat("x", 2*BulkBytes)
	server.Send(server.ref("a"), client.ref("b"), long) // the client may not have opened its bulk connection yet
	for got := client.receive(); got.m != long; got = client.receive() {
		if got.m != "answer" {
			t.Fatalf("got %.20v", got.m)
		}
	}
	if s := server.Stats(); s.Dials != 0 {
		t.Errorf("the server dialled: %+v", s)
	}
	client.Close()
	eventually(t, "the client to be forgotten", func() bool {
		server.Send(server.ref("a"), client.ref("b"), "are you there?")
		return server.Stats().Unroutable > 0
	})
}

func TestClose(t *testing.T) {
	b := start(t, Config{Node: 2})
	a := start(t, Config{Node: 1, Peers: map[actors.NodeID]string{2: b.addr()}})
	a.talk(b, "hello")
	b.Close()
	for len(b.letters) > 0 {
		<-b.letters
	}
	a.Send(a.ref("a"), b.ref("b"), "too late")
	b.Send(b.ref("b"), a.ref("a"), "too late as well")
	b.Learn(1, a.addr())
	b.Close()
	if len(b.letters) > 0 || b.Stats().Unroutable != 1 {
		t.Errorf("%d messages delivered, %+v", len(b.letters), b.Stats())
	}
	if _, err := net.DialTimeout("tcp", b.addr(), waitLimit); err == nil {
		t.Error("a closed transport still listens")
	}
}

func TestCloseWithUnreachablePeer(t *testing.T) {
	unused := listen(t, "127.0.0.1:0")
	unused.Close()
	a := start(t, Config{Node: 1, Peers: map[actors.NodeID]string{2: unused.Addr().String()}})
	a.Send(a.ref("a"), actors.Ref{Node: 2, Name: "b"}, "never read")
	eventually(t, "a failed dial", func() bool { return a.Stats().FailedDials > 0 })
	closed := make(chan error, 1)
	go func() { closed <- a.Close() }()
	select {
	case err := <-closed:
		if err != nil {
			t.Error(err)
		}
	case <-time.After(waitLimit):
		t.Fatal("Close waits for a peer that cannot be reached")
	}
}

func TestInvalidConfigs(t *testing.T) {
	taken := listen(t, "127.0.0.1:0")
	defer taken.Close()
	deliver := func(_, _ actors.Ref, _ actors.Message) {}
	tests := []struct {
		config Config
		want   string
	}{
		{Config{Cluster: 7, Codec: text{}, Deliver: deliver}, "node ID 0 is invalid"},
		{Config{Node: 1, Codec: text{}, Deliver: deliver}, "cluster ID 0 is reserved for clients"},
		{Config{Node: 1, Cluster: 7}, "a codec"},
		{Config{Node: 1, Cluster: 7, Codec: text{}, Deliver: deliver,
			Peers: map[actors.NodeID]string{actors.ClientBit | 1: "x:1"}}, "c1 is not a server ID"},
		{Config{Node: 1, Cluster: 7, Codec: text{}, Deliver: deliver, Listen: taken.Addr().String()},
			"stop the process that uses this address, or choose another address"},
	}
	for _, test := range tests {
		if _, err := New(test.config); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("got %v, want %q", err, test.want)
		}
	}
}

// breaking starts a proxy for addr and returns its address. The proxy forwards a random number of bytes, up to most, on
// each connection. It then waits for a signal on more that the sender has written further data, and resets the
// connection.
func breaking(t *testing.T, addr string, most int64, more <-chan bool) string {
	return host(t, func(from net.Conn) {
		to, err := net.Dial("tcp", addr)
		if err != nil {
			return
		}
		// The buffer must not be smaller: if the receive window is less than one 64 KiB segment, Linux sends only five
		// times a second.
		_ = from.(*net.TCPConn).SetReadBuffer(200 << 10)
		go func() { _, _ = io.Copy(from, to) }()                                // ends when either connection closes
		if _, err := io.CopyN(to, from, most-rand.Int64N(most/2)); err == nil { // on an error, the connection is already broken
			select {
			case <-more:
			case <-t.Context().Done():
			}
		}
		_ = from.(*net.TCPConn).SetLinger(0) // Close sends a reset: unread data is lost and the sender gets an error
		from.Close()
		_ = to.(*net.TCPConn).CloseWrite()
	})
}

// The transport never delivers a message twice, even if connections break. Clients rely on this: it is why a refusal
// proves that their request was not executed.
func TestBrokenConnectionRepeatsNothing(t *testing.T) {
	const burst, bytes = 2000, 4 << 10
	breaks := uint64(12)
	if testsize.Short() {
		breaks = 6
	}
	more := make(chan bool, 1)
	b := start(t, Config{Node: 2})
	limits := quick
	limits.QueueMessages, limits.QueueBytes = 10*burst, 10*burst*bytes // large enough that a duplicate would not be dropped
	a := start(t, Config{Node: 1, Peers: map[actors.NodeID]string{2: breaking(t, b.addr(), burst*bytes/2, more)}, Limits: limits})
	seen, padding := map[int]bool{}, string(make([]byte, bytes))
	see := func(l letter) { // order is not checked: a new connection may overtake the previous one
		n, err := strconv.Atoi(l.m.(string)[:8])
		if err != nil || seen[n] {
			t.Fatalf("message %d came twice, %v", n, err)
		}
		seen[n] = true
	}
	n := 0
	send := func() {
		a.Send(a.ref("x"), b.ref("y"), strconv.Itoa(100_000_000 + n)[1:]+padding)
		n++
	}
	for dials := uint64(1); dials < breaks; dials++ {
		for range burst { // more than fits in the socket buffers
			send()
		}
		more <- true
		eventually(t, "another connection", func() bool {
			send() // the transport reconnects only when it has a message to send
			for len(b.letters) > 0 {
				see(<-b.letters)
			}
			return a.Stats().Dials > dials
		})
	}
	eventually(t, "a full burst of messages to arrive", func() bool {
		for len(b.letters) > 0 {
			see(<-b.letters)
		}
		return len(seen) >= burst
	})
}

// Senders write directly to the socket, and the link's goroutine takes over in the middle of a frame when the socket
// buffer is full. The messages of each round must arrive exactly once and in order, without a later message to flush
// them.
func TestSendersShareConnection(t *testing.T) {
	const senders = 4
	rounds := 2000
	if testsize.Short() {
		rounds = 300
	}
	b := start(t, Config{Node: 2})
	limits := quick
	limits.QueueBytes = 64 << 20
	a := start(t, Config{Node: 1, Peers: map[actors.NodeID]string{2: b.addr()}, Limits: limits})
	for round := range rounds {
		each, padding := 1, ""
		if round%200 == 1 {
			each, padding = 2000, string(make([]byte, 1000)) // short enough to stay in the small lane
		}
		for sender := range senders {
			go func() {
				for i := range each {
					a.Send(a.ref("x"), b.ref("y"), string([]byte{byte(sender), byte(round + i)})+padding)
				}
			}()
		}
		var got [senders]int
		for range senders * each {
			select {
			case l := <-b.letters:
				m := l.m.(string)
				if got[m[0]]++; m[1] != byte(round+got[m[0]]-1) {
					t.Fatalf("round %d: message %d of sender %d is out of order", round, m[1], m[0])
				}
			case <-time.After(10 * time.Second):
				t.Fatalf("round %d: only %v have arrived", round, got)
			}
		}
	}
}

// Each bad peer behaves like a slow, dead or hostile process. Messages to a healthy peer must not be delayed.
func TestBadPeerDelaysNoOther(t *testing.T) {
	peers := map[string]func(t *testing.T) string{
		"never accepts": func(t *testing.T) string {
			l := listen(t, "127.0.0.1:0")
			t.Cleanup(func() { l.Close() })
			return l.Addr().String()
		},
		"never answers": func(t *testing.T) string {
			return host(t, func(net.Conn) {})
		},
		"never reads": func(t *testing.T) string {
			return host(t, func(conn net.Conn) { answer(conn, Identity{Node: 3, Cluster: 7, Incarnation: 1}) })
		},
		"hangs up": func(t *testing.T) string {
			return host(t, func(conn net.Conn) { conn.Close() })
		},
		"is not there": func(t *testing.T) string {
			l := listen(t, "127.0.0.1:0")
			defer l.Close()
			return l.Addr().String()
		},
	}
	// any order: the cases are independent
	for name, bad := range peers {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			mustDelayNoOther(t, bad(t))
		})
	}
}

// mustDelayNoOther sends messages to a bad peer and to a healthy peer in turn.
func mustDelayNoOther(t *testing.T, bad string) {
	good := start(t, Config{Node: 2})
	a := start(t, Config{
		Node:   1,
		Peers:  map[actors.NodeID]string{2: good.addr(), 3: bad},
		Limits: Limits{QueueMessages: 100, QueueBytes: 1 << 20, BackoffMin: time.Millisecond},
	})
	long := strings.Repeat("x", BulkBytes)
	for i := range 300 {
		a.Send(a.ref("x"), actors.Ref{Node: 3, Name: "y"}, long)
		a.Send(a.ref("x"), good.ref("y"), fmt.Sprint(i))
		if got := good.receive(); got.m != fmt.Sprint(i) {
			t.Fatalf("got %v, want %d", got.m, i)
		}
	}
	if s := a.Stats(); s.Dropped == 0 {
		t.Errorf("a full queue dropped nothing: %+v", s)
	}
}

// answer reads a hello from conn and accepts it with the given identity.
func answer(conn net.Conn, as Identity) (hello, error) {
	theirs, err := spoken.readHello(conn)
	if err == nil {
		mine := hello{Identity: as, version: Version, class: theirs.class, peer: theirs.Node}
		_, err = conn.Write(mine.append(nil))
	}
	return theirs, err
}

func TestBulkDoesNotDelaySmall(t *testing.T) {
	arrived := make(chan actors.Message, 100)
	addr := host(t, func(conn net.Conn) {
		theirs, err := answer(conn, Identity{Node: 2, Cluster: 7, Incarnation: 1})
		if err != nil || theirs.class == bulk {
			return // never read from the bulk connection
		}
		r := reader{buf: make([]byte, readBytes)}
		for {
			n, err := conn.Read(r.space())
			if err != nil || r.filled(n, text{}) != nil {
				return
			}
			for _, a := range r.arrived {
				arrived <- a.message
			}
			r.arrived = nil
		}
	})
	a := start(t, Config{Node: 1, Peers: map[actors.NodeID]string{2: addr}})
	to := actors.Ref{Node: 2, Name: "y"}
	for range 10 {
		a.Send(a.ref("x"), to, strings.Repeat("x", 8<<20))
	}
	for i := range 50 {
		a.Send(a.ref("x"), to, fmt.Sprint(i))
		select {
		case got := <-arrived:
			if got != fmt.Sprint(i) {
				t.Fatalf("got %.20v, want %d", got, i)
			}
		case <-time.After(waitLimit):
			t.Fatal("a small message is stuck behind bulk messages")
		}
	}
}

// A connection on which writes block is closed and replaced by a new one.
func TestStuckConnectionIsReplaced(t *testing.T) {
	connections := make(chan bool, 1000)
	addr := host(t, func(conn net.Conn) {
		if _, err := answer(conn, Identity{Node: 2, Cluster: 7, Incarnation: 1}); err == nil {
			connections <- true
		}
	})
	limits := quick
	limits.WriteTime = 50 * time.Millisecond
	a := start(t, Config{Node: 1, Peers: map[actors.NodeID]string{2: addr}, Limits: limits})
	long := strings.Repeat("x", 8<<20)
	eventually(t, "a second connection", func() bool {
		a.Send(a.ref("x"), actors.Ref{Node: 2, Name: "y"}, long)
		return len(connections) > 1
	})
	a.logs("the other side has stopped reading", `peer="node 2"`)
}

// This test uses net.Pipe, which has no buffer and which the kernel cannot time out, so only the write deadline can end
// the write.
func TestWriteTimeout(t *testing.T) {
	limits := quick
	limits.WriteTime = time.Millisecond
	a := start(t, Config{Node: 1, Limits: limits})
	ours, theirs := net.Pipe()
	defer theirs.Close()
	l := newLink(ours, Identity{Node: 2}, small, a.newQueue(small))
	push(l.queue, "first")
	a.write(l)
	a.logs("the other side has stopped reading")
	if n := a.Stats().Dropped; n != 1 {
		t.Errorf("%d messages dropped", n)
	}
}
