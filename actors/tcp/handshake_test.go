package tcp

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/actors/internal/testsize"
)

// Both sides log the same reason for a refusal.
func TestRefusals(t *testing.T) {
	tests := []struct {
		name              string
		dialler, acceptor Config
		dialled           actors.NodeID
		want              string
	}{
		{
			"wrong cluster", Config{Node: 2, Cluster: 9}, Config{Node: 1}, 1,
			"node 2 belongs to cluster 9, but node 1 belongs to cluster 7: either the address is wrong, or they were started with different members, partitions or election timeouts",
		}, {
			"wrong node", Config{Node: 2}, Config{Node: 1}, 3,
			"node 2 tried to reach node 3, but node 1 answers at this address: correct the address of node 3",
		}, {
			"swapped addresses", Config{Node: 2, Peers: map[actors.NodeID]string{3: "127.0.0.1:1"}},
			Config{Node: 3, Peers: map[actors.NodeID]string{1: "127.0.0.1:1"}}, 1,
			"node 2 tried to reach node 1, but node 3 answers at this address: correct the address of node 1",
		}, {
			"wrong cluster of a client", Config{Node: actors.ClientBit | 6, Cluster: 9}, Config{Node: 1}, 1,
			"client c6 belongs to cluster 9, but node 1 belongs to cluster 7",
		}, {
			"crowded", Config{Node: actors.ClientBit | 6}, Config{Node: 1, Limits: Limits{Connections: -1}}, 1,
			"node 1 has reached its connection limit",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			acceptor := start(t, test.acceptor)
			dialler := start(t, test.dialler)
			dialler.Learn(test.dialled, acceptor.addr())
			dialler.Send(dialler.ref("a"), actors.Ref{Node: test.dialled, Name: "b"}, "m")
			acceptor.logs(test.want)
			dialler.logs(test.want)
			eventually(t, "the failures to be counted", func() bool {
				return acceptor.Stats().Refused > 0 && dialler.Stats().FailedDials > 0
			})
			if len(acceptor.letters) > 0 {
				t.Error("the message was delivered despite the refusal")
			}
		})
	}
}

// Node 4 has replaced node 1 at its address. That is no mistake, whether or not the dialer has heard of node 4.
func TestReplacementAtSameAddress(t *testing.T) {
	for _, known := range []bool{false, true} {
		successor := start(t, Config{Node: 4})
		dialler := start(t, Config{Node: 2, Peers: map[actors.NodeID]string{1: successor.addr()}})
		if known {
			dialler.Learn(4, successor.addr())
		}
		dialler.Send(dialler.ref("a"), actors.Ref{Node: 1, Name: "b"}, "m")
		dialler.logs("cannot reach peer", "node 4 has taken over its address")
		if logs := dialler.log.String() + successor.log.String(); strings.Contains(logs, "correct the address") {
			t.Error(logs)
		}
	}
}

func TestOnlyLastingAbsenceIsLogged(t *testing.T) {
	closed := listen(t, "127.0.0.1:0")
	closed.Close()
	a := start(t, Config{Node: 1, Peers: map[actors.NodeID]string{2: closed.Addr().String()}})
	began := time.Now()
	a.Send(a.ref("a"), actors.Ref{Node: 2, Name: "b"}, "m")
	a.logs("cannot reach peer", "connection refused")
	if waited := time.Since(began); waited < quietBackoffs*quick.BackoffMax {
		t.Errorf("warned after %v", waited)
	}
}

func TestOldIncarnationDialsNew(t *testing.T) {
	const want = "node 2 (incarnation 4) connected to node 1 (incarnation 1), but a newer process of one of them is already connected"
	a := start(t, Config{Node: 1})
	peers := map[actors.NodeID]string{1: a.addr()}
	current := start(t, Config{Node: 2, Incarnation: 5, Peers: peers})
	current.talk(a, "I am node 2")
	old := start(t, Config{Node: 2, Incarnation: 4, Peers: peers})
	old.Send(old.ref("a"), a.ref("b"), "so am I")
	a.logs(want)
	old.logs(want, "harmless just after a restart; if both processes are running, stop one")
	current.talk(a, "still here")
}

func TestOldIncarnationIsDialled(t *testing.T) {
	old := start(t, Config{Node: 2, Incarnation: 4})
	a := start(t, Config{Node: 1, Peers: map[actors.NodeID]string{2: old.addr()}})
	current := start(t, Config{Node: 2, Incarnation: 5, Peers: map[actors.NodeID]string{1: a.addr()}})
	current.talk(a, "I am node 2")
	a.Send(a.ref("a"), old.ref("b"), "are you?")
	a.logs("node 1 (incarnation 1) connected to node 2 (incarnation 4), but a newer process of one of them is already connected")
	if len(old.letters) > 0 {
		t.Error("a message went to the older process")
	}
}

// A node that ran on a copy of its data directory and then returns to the original has a lower incarnation than before.
// It must be accepted once the copy's connections have closed.
func TestLastConnectionForgetsIncarnation(t *testing.T) {
	a := start(t, Config{Node: 1, Peers: map[actors.NodeID]string{2: "127.0.0.1:1"}})
	hello := func(incarnation uint64, c class) hello {
		return hello{Identity: Identity{Node: 2, Cluster: 7, Incarnation: incarnation}, version: Version, class: c}
	}
	one, other := welcomed(t, a.addr(), hello(5, small)), welcomed(t, a.addr(), hello(5, bulk))
	one.Close()
	eventually(t, "one connection to be left", func() bool {
		a.mu.RLock()
		defer a.mu.RUnlock()
		return len(a.connections.links) == 1
	})
	if answer, err := spoken.readHello(raw(t, a.addr(), hello(4, small).append(nil))); err != nil || answer.verdict != StaleIncarnation {
		t.Errorf("while a later process is connected: verdict %d, %v", answer.verdict, err)
	}
	other.Close()
	eventually(t, "the later process to be forgotten", func() bool { return a.latest(2) == Identity{} })
	welcomed(t, a.addr(), hello(4, small))
}

// Incarnations restart at 1 in a new data directory, so they are compared only within one directory. Heartbeats decide
// which directory is valid, so both must be able to connect.
func TestIncarnationsOfDifferentDirectories(t *testing.T) {
	a := start(t, Config{Node: 1, Peers: map[actors.NodeID]string{2: "127.0.0.1:1"}})
	var last net.Conn
	for _, step := range []struct {
		incarnation uint64
		directory   uint32
		want        Verdict
	}{{5, 1, Accepted}, {1, 2, Accepted}, {9, 2, Accepted}, {6, 1, Accepted}, {5, 1, StaleIncarnation}, {6, 1, Accepted}} {
		h := hello{Identity: Identity{2, 7, step.incarnation, step.directory}, version: Version, class: small}
		conn := raw(t, a.addr(), h.append(nil))
		if answer, err := spoken.readHello(conn); err != nil || answer.verdict != step.want {
			t.Fatalf("%+v: verdict %d, %v", step, answer.verdict, err)
		}
		if step.want != Accepted {
			continue
		}
		if last != nil {
			ends(t, last)
		}
		last = conn
	}
}

func TestIncarnationOfDialledPeer(t *testing.T) {
	dialled := make(chan bool, 1000)
	addr := host(t, func(conn net.Conn) {
		answer(conn, Identity{Node: 2, Cluster: 7, Incarnation: 5})
		if _, err := conn.Read(make([]byte, 1)); err == nil {
			dialled <- true
		}
	})
	a := start(t, Config{Node: 1, Peers: map[actors.NodeID]string{2: addr}})
	a.Send(a.ref("a"), actors.Ref{Node: 2, Name: "b"}, "m")
	<-dialled
	h := hello{Identity: Identity{Node: 2, Cluster: 7, Incarnation: 4}, version: Version, class: small}
	if answer, err := spoken.readHello(raw(t, a.addr(), h.append(nil))); err != nil || answer.verdict != StaleIncarnation {
		t.Errorf("answer %+v, %v", answer, err)
	}
}

// Closing a connection with unread data resets it. A dialler that has sent more than a hello must still be able to read
// the refusal.
func TestRefusalReachesTalkativeDialler(t *testing.T) {
	if testsize.Short() {
		t.Skip("waits a second for a refused connection to close")
	}
	a := start(t, Config{Node: 1})
	later := hello{version: Version + 1, class: small}.append(nil)
	conn := raw(t, a.addr(), append(later, "what a later version has to add"...))
	a.logs("connection refused")
	a.Close() // so the connection is closed before the answer is read
	if answer, err := spoken.readHello(conn); err != nil || answer.verdict != WrongVersion {
		t.Errorf("answer %+v, %v", answer, err)
	}
	if _, err := conn.Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("the connection ended with %v, want %v", err, io.EOF)
	}
}

func TestSameNodeIsRefused(t *testing.T) {
	if testsize.Short() {
		t.Skip("waits a second for a refused connection to close")
	}
	a := start(t, Config{Node: 1})
	h := hello{Identity: Identity{Node: 1, Cluster: 7, Incarnation: 9}, version: Version, class: small, peer: 1}
	conn := raw(t, a.addr(), h.append(nil))
	if answer, err := spoken.readHello(conn); err != nil || answer.verdict != SameNode {
		t.Errorf("answer %+v, %v", answer, err)
	}
	a.logs("both sides are node 1: give each node its own ID and data directory")
}

func TestOtherVersionIsRefused(t *testing.T) {
	if testsize.Short() {
		t.Skip("waits a second for a refused connection to close")
	}
	const want = "the connecting side speaks version 4 of the peer protocol, but the accepting side speaks version 3: run compatible releases"
	a := start(t, Config{Node: 1})
	later := hello{Identity: Identity{Node: 2, Cluster: 7}, version: Version + 1, class: small}.append(nil)
	conn := raw(t, a.addr(), append(later, "what a later version has to add"...))
	answer, err := spoken.readHello(conn)
	if err != nil || answer.verdict != WrongVersion || answer.Node != 1 {
		t.Errorf("answer %+v, %v", answer, err)
	}
	ends(t, conn)
	a.logs(want)

	addr := host(t, func(conn net.Conn) {
		spoken.readHello(conn)
		conn.Write(hello{version: Version + 1, verdict: WrongVersion}.append(nil)[:prefixBytes])
	})
	b := start(t, Config{Node: 2, Peers: map[actors.NodeID]string{1: addr}})
	b.Send(b.ref("a"), a.ref("b"), "m")
	b.logs("the connecting side speaks version 3 of the peer protocol, but the accepting side speaks version 4")
}

func TestInvalidHellosAreRefused(t *testing.T) {
	if testsize.Short() {
		t.Skip("waits a second for a refused connection to close")
	}
	a := start(t, Config{Node: 1})
	client := actors.ClientBit | 5
	tests := map[string]hello{
		"a class that does not exist": {Identity: Identity{Node: 2, Cluster: 7}, version: Version, class: 9},
		"a server without cluster":    {Identity: Identity{Node: 2}, version: Version, class: small},
		"no node":                     {Identity: Identity{Cluster: 7}, version: Version, class: bulk},
		"a client without a class":    {Identity: Identity{Node: client}, version: Version, class: 3},
	}
	// any order: the cases are independent
	for name, h := range tests {
		conn := raw(t, a.addr(), h.append(nil))
		if answer, err := spoken.readHello(conn); err != nil || answer.verdict != Malformed {
			t.Errorf("%s: answer %+v, %v", name, answer, err)
		}
	}
	damaged := hello{Identity: Identity{Node: 2, Cluster: 7}, version: Version, class: small}.append(nil)
	damaged[20]++
	if answer, err := spoken.readHello(raw(t, a.addr(), damaged)); err != nil || answer.verdict != Malformed {
		t.Errorf("wrong checksum: answer %+v, %v", answer, err)
	}
	a.logs("is invalid (verdict")
}

// The dialler validates the acceptor's answer, even if the acceptor has accepted the connection.
func TestDiallerChecksAnswer(t *testing.T) {
	tests := []struct {
		name   string
		answer hello
		want   Verdict
	}{
		{"for another class", hello{Identity: Identity{1, 7, 3, 0}, class: bulk}, Malformed},
		{"from a client", hello{Identity: Identity{actors.ClientBit | 1, 7, 3, 0}, class: small}, Malformed},
		{"from no node", hello{class: small}, Malformed},
		{"from another cluster", hello{Identity: Identity{1, 9, 3, 0}, class: small}, WrongCluster},
		{"from another node", hello{Identity: Identity{3, 7, 3, 0}, class: small}, WrongNode},
		{"to another node", hello{Identity: Identity{1, 7, 3, 0}, class: small, peer: 3}, WrongNode},
		{"from an older process", hello{Identity: Identity{1, 7, 2, 0}, class: small}, StaleIncarnation},
		{"from the right one", hello{Identity: Identity{1, 7, 3, 0}, class: small, peer: 2}, Accepted},
	}
	for _, test := range tests {
		addr := host(t, func(conn net.Conn) {
			spoken.readHello(conn)
			test.answer.version = Version
			conn.Write(test.answer.append(nil))
		})
		mine := hello{Identity: Identity{Node: 2, Cluster: 7}, version: Version, class: small, peer: 1}
		conn, _, err := spoken.dial(t.Context(), addr, Credentials{}, quick.withDefaults(), mine, Identity{1, 7, 3, 0})
		got := Accepted
		if refused := (*Refusal)(nil); errors.As(err, &refused) {
			got = refused.Verdict
		}
		if got != test.want || (conn != nil) != (test.want == Accepted) {
			t.Errorf("%s: verdict %d, want %d; %v", test.name, got, test.want, err)
		}
		if conn != nil {
			conn.Close()
		}
	}
}

// Garbage on the peer port is logged once, and the node keeps working.
func TestGarbageOnThePort(t *testing.T) {
	if testsize.Short() {
		t.Skip("waits a second for a refused connection to close")
	}
	limits := quick
	limits.HandshakeTime = 50 * time.Millisecond
	a := start(t, Config{Node: 1, Limits: limits})
	b := start(t, Config{Node: 2, Peers: map[actors.NodeID]string{1: a.addr()}})
	tests := map[string]string{
		"http":       "GET / HTTP/1.1\r\nHost: localhost\r\n\r\n",
		"random":     "\x8f\x13\xa7\x00\xff\xee\x01\x02\x99\x98\x97",
		"tls":        "\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03",
		"slow":       string(specHello[:30]), // an incomplete hello
		"nothing":    "",
		"long":       strings.Repeat("A", 1<<20),
		"magic only": "USTY",
	}
	// any order: the cases are independent
	for name, bytes := range tests {
		conn := raw(t, a.addr(), nil)
		io.WriteString(conn, bytes) // may fail partway if the node closes the connection
		ends(t, conn)
		b.talk(a, "after "+name)
	}
	a.logs("connection refused", "reason=")
	if n := strings.Count(a.log.String(), "connection refused"); n != 1 {
		t.Errorf("%d lines for one host and minute:\n%s", n, a.log)
	}
	eventually(t, "all of them to be counted", func() bool { return a.Stats().Refused == uint64(len(tests)) })
}

func TestReasonsOfRefusals(t *testing.T) {
	if testsize.Short() {
		t.Skip("waits a second for a refused connection to close")
	}
	limits := quick
	limits.HandshakeTime = time.Second / 2 // leaves a busy machine time to read the input
	tests := []struct{ bytes, want string }{
		{"GET / HTTP/1.1\r\n\r\n", "does not speak the peer protocol: check the address"},
		{"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03", "the other side uses TLS: enable TLS on both sides or on neither"},
		{string(specHello[:30]), "did not finish its handshake in time"},
	}
	for _, test := range tests {
		a := start(t, Config{Node: 1, Limits: limits})
		raw(t, a.addr(), []byte(test.bytes))
		a.logs(test.want)
	}
}

func TestHandshakeLimit(t *testing.T) {
	a := start(t, Config{Node: 1, Limits: Limits{Handshakes: 2}})
	first := raw(t, a.addr(), specHello[:10])
	for range 2 {
		raw(t, a.addr(), specHello[:10])
	}
	ends(t, first) // the oldest handshake is closed to admit a new one
	a.logs("too many connections are still in their handshake")
	b := start(t, Config{Node: 2, Peers: map[actors.NodeID]string{1: a.addr()}})
	b.talk(a, "through the crowd")
}

func TestUndecodableMessageEndsConnection(t *testing.T) {
	damaged := append([]byte(nil), specFrame...)
	damaged[12] ^= 0x10
	tests := []struct {
		name  string
		bytes []byte
		want  string
	}{
		{"flipped bit", damaged, "checksum mismatch"},
		{"giant length", []byte{0xff, 0xff, 0xff, 0xff, 0, 0, 0, 0}, "length 4294967295 exceeds the limit of 33619968"},
		{"message without meaning", frames("undecodable"), "not a text"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			a := start(t, Config{Node: 1})
			h := hello{Identity: Identity{Node: 2, Cluster: 7, Incarnation: 1}, version: Version, class: small}
			conn := welcomed(t, a.addr(), h)
			conn.Write(specFrame)
			if got := a.receive(); got.m != "hi" {
				t.Errorf("got %v", got)
			}
			conn.Write(append(append([]byte(nil), specFrame...), test.bytes...))
			if got := a.receive(); got.m != "hi" {
				t.Errorf("got %v", got)
			}
			ends(t, conn)
			a.logs("received data that cannot be decoded", test.want, `peer="node 2"`)
			if a.Stats().Broken != 1 || len(a.letters) > 0 {
				t.Errorf("%+v, %d messages delivered", a.Stats(), len(a.letters))
			}
			welcomed(t, a.addr(), h)
		})
	}
}

func TestProbe(t *testing.T) {
	a := start(t, Config{Node: 1, Incarnation: 6})
	got, err := Probe(t.Context(), a.addr(), nil)
	if want := (Identity{Node: 1, Cluster: 7, Incarnation: 6}); err != nil || got != want {
		t.Errorf("got %+v, %v", got, err)
	}
	if s := a.Stats(); s.Accepted != 0 || s.Refused != 0 {
		t.Errorf("the probe left traces: %+v", s)
	}
}

func TestProbeOfOtherProtocols(t *testing.T) {
	for answer, want := range map[string]error{
		"-ERR unknown command\r\n":               errRedis,
		"-NOAUTH Authentication required.\r\n":   errRedis,
		"HTTP/1.1 400 Bad Request\r\n\r\n":       errOtherProtocol,
		"220 mail.example.org ESMTP Postfix\r\n": errOtherProtocol,
	} {
		address := host(t, func(conn net.Conn) { io.WriteString(conn, answer) })
		_, err := Probe(t.Context(), address, nil)
		if !errors.Is(err, want) || !strings.Contains(err.Error(), address) {
			t.Errorf("%q: got %v", answer, err)
		}
	}
}

func TestCancelledHandshake(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	silent := host(t, func(conn net.Conn) {
		spoken.readHello(conn)
		cancel()
	})
	limits := Limits{HandshakeTime: time.Hour}.withDefaults()
	_, _, err := spoken.dial(ctx, silent, Credentials{}, limits, hello{version: Version, class: probe}, Identity{})
	if !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}

func TestWarningsAreLimited(t *testing.T) {
	log := &logbook{}
	n := newWarnings(slogTo(log))
	for range 100 {
		n.warn("a", "trouble")
	}
	n.warn("b", "other trouble")
	n.forget("a")
	n.warn("a", "trouble")
	if got := strings.Count(log.String(), "trouble"); got != 3 {
		t.Errorf("%d lines:\n%s", got, log)
	}
	now := time.Now()
	if !n.fresh("a", now.Add(2*warningInterval)) || n.fresh("a", now.Add(2*warningInterval+1)) {
		t.Error("a warning was not repeated exactly once after its interval")
	}
	for i := range 3 * maxWarnings {
		n.fresh(strings.Repeat("x", i), now)
	}
	if len(n.last) > maxWarnings {
		t.Errorf("%d warnings remembered", len(n.last))
	}
}

func TestVersionsOverlap(t *testing.T) {
	for _, test := range []struct {
		a, b versions
		want string // expected in the logs of both sides
	}{
		{versions{3, 4}, versions{3, 3}, "version=3"},
		{versions{3, 4}, versions{3, 4}, "version=4"},
		{versions{3, 6}, versions{2, 4}, "version=4"},
		{versions{3, 4}, versions{4, 5}, "version=4"},
		{versions{3, 4}, versions{5, 6}, "run compatible releases"},
	} {
		a, b := start(t, Config{Node: 1, versions: test.a}), start(t, Config{Node: 2, versions: test.b})
		for _, way := range [][2]*process{{a, b}, {b, a}} {
			from, to := way[0], way[1]
			from.Learn(to.config.Node, to.addr())
			from.Send(from.ref("a"), to.ref("b"), "m")
			from.logs(test.want)
			if test.a.newest >= test.b.oldest && (to.receive().m != "m" || from.Stats().FailedDials > 0) {
				t.Errorf("%+v: %+v", test, from.Stats())
			}
		}
	}
}

func TestForget(t *testing.T) {
	a, b := start(t, Config{Node: 1}), start(t, Config{Node: 2})
	a.Learn(2, b.addr())
	a.talk(b, "a member")
	a.Forget(2)
	eventually(t, "the connection to close", func() bool { return b.latest(1) == Identity{} })
	a.Send(a.ref("a"), b.ref("b"), "removed")
	if a.Stats().Unroutable != 1 {
		t.Errorf("%+v", a.Stats())
	}
	a.Learn(2, b.addr())
	a.talk(b, "known again")
}

func TestUnreachable(t *testing.T) {
	a, b, other := start(t, Config{Node: 1}), start(t, Config{Node: 2}), start(t, Config{Node: 3})
	a.Learn(2, other.addr())
	a.Send(a.ref("a"), b.ref("b"), "m")
	eventually(t, "a failed dial", func() bool { return a.Unreachable(2) })
	a.Learn(2, b.addr())
	b.receive()
	if a.Unreachable(2) || !a.Unreachable(3) {
		t.Errorf("unreachable: a connected node %v, one without address %v", a.Unreachable(2), a.Unreachable(3))
	}
}
