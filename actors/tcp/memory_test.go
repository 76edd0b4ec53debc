package tcp

import (
	"io"
	"net"
	"runtime"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/actors/socket"
)

func TestQueuesShareTheTotalLimit(t *testing.T) {
	const totalBytes, messageBytes = 2 << 20, 100 << 10
	good := start(t, Config{Node: 2})
	silent := host(t, func(net.Conn) {})
	a := start(t, Config{
		Node: 1, Peers: map[actors.NodeID]string{2: good.addr(), 3: silent, 4: silent, 5: silent}, Limits: Limits{TotalBytes: totalBytes},
	})
	long := strings.Repeat("x", messageBytes)
	for range 40 {
		for node := actors.NodeID(3); node <= 5; node++ {
			a.Send(a.ref("x"), actors.Ref{Node: node, Name: "y"}, long)
		}
		a.Send(a.ref("x"), good.ref("y"), long)
		if got := good.receive(); got.m != long {
			t.Fatalf("got %.20v", got.m)
		}
		if queued := a.Stats().QueuedBytes; queued > totalBytes+3*messageBytes {
			t.Fatalf("%d bytes are queued; the limit is %d", queued, totalBytes)
		}
	}
}

func TestClientThatStopsReadingIsClosed(t *testing.T) {
	const client = actors.ClientBit | 5
	a := start(t, Config{Node: 1, Limits: Limits{TotalBytes: 256 << 10}})
	welcomed(t, a.addr(), hello{Identity: Identity{Node: client}, version: Version, class: bulk})
	long := strings.Repeat("x", 512<<10)
	eventually(t, "the client to be closed", func() bool {
		a.Send(a.ref("x"), actors.Ref{Node: client, Name: "y"}, long)
		return !a.Connected(client)
	})
	a.logs("the client has stopped reading")
}

func TestKernelHoldsLittleForAClientThatDoesNotRead(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux limits the unsent bytes")
	}
	const client, messages, messageBytes = actors.ClientBit | 5, 16, 512 << 10
	listener, err := socket.Listen("127.0.0.1:0") // as a node's ports
	if err != nil {
		t.Fatal(err)
	}
	a := start(t, Config{Node: 1, Listener: listener, Limits: Limits{TotalBytes: 16 << 20}})
	conn := welcomed(t, a.addr(), hello{Identity: Identity{Node: client}, version: Version, class: bulk})
	for range messages {
		a.Send(a.ref("x"), actors.Ref{Node: client, Name: "y"}, strings.Repeat("x", messageBytes))
	}
	a.mu.RLock()
	l := a.connections.links[linkKey{client, bulk}]
	a.mu.RUnlock()
	eventually(t, "the socket to be full", func() bool { return socket.IsCongested(socketOf(l.conn)) })
	if bytes := inKernel(l.conn); bytes > 8*clientUnsentBytes {
		t.Errorf("the kernel holds %d bytes", bytes)
	}
	if _, err := io.CopyN(io.Discard, conn, messages*messageBytes); err != nil {
		t.Errorf("the client cannot read its messages later: %v", err)
	}
}

func TestLongFramesOfClientsTakeTurns(t *testing.T) {
	const clients, messages = 4, 5
	a := start(t, Config{Node: 1, Limits: Limits{TotalBytes: 1 << 20}})
	long := strings.Repeat("x", 300<<10) // more than may be read at once
	for i := range actors.NodeID(clients) {
		c := start(t, Config{Node: actors.ClientBit | (i + 1), Peers: map[actors.NodeID]string{1: a.addr()}})
		for range messages {
			c.Send(c.ref("x"), a.ref("y"), long)
		}
	}
	for range clients * messages {
		if got := a.receive(); got.m != long {
			t.Fatalf("got %.20v", got.m)
		}
	}
	eventually(t, "the memory to be returned", func() bool { return a.Stats().QueuedBytes == 0 })
}

func TestConnectionsOfClientsFitTheTotalLimit(t *testing.T) {
	const totalBytes = 8 << 20
	a := start(t, Config{Node: 1, Limits: Limits{TotalBytes: totalBytes}})
	greeting := func(n int) hello {
		return hello{Identity: Identity{Node: actors.ClientBit | actors.NodeID(n)}, version: Version, class: small}
	}
	long := strings.Repeat("x", readBytes/2)
	message, _ := text{}.Append(nil, long)
	frame := append(appendPacketHead(make([]byte, headerBytes), "x", "y", len(message)), message...)
	seal(frame)
	heapBytes := func() int64 {
		var stats runtime.MemStats
		runtime.GC() // pools are emptied only by the second collection
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	before := heapBytes()
	var conns []net.Conn
	for n := range totalBytes / clientBytes {
		conns = append(conns, welcomed(t, a.addr(), greeting(n+1)))
	}
	for _, conn := range conns {
		_, _ = conn.Write(frame)
		got := a.receive()
		a.Send(a.ref("x"), got.from, got.m)
		if _, err := io.CopyN(io.Discard, conn, int64(len(frame))); err != nil {
			t.Fatal(err)
		}
	}
	if grown := heapBytes() - before; grown > totalBytes {
		t.Errorf("%d idle connections hold %d bytes", len(conns), grown)
	}
	if answer, err := spoken.readHello(raw(t, a.addr(), greeting(len(conns)+1).append(nil))); answer.verdict != TooManyConnections {
		t.Errorf("one more client gets %+v, %v", answer, err)
	}
}
