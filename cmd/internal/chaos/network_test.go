package chaos

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/sim/plan"
)

// echoNode starts a server that sends everything back, and returns its address and the address of its proxy.
func echoNode(t *testing.T, p plan.Plan) (n *network, direct, proxied string) {
	server, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		for c, err := server.Accept(); err == nil; c, err = server.Accept() {
			go func() {
				defer c.Close()
				io.Copy(c, c)
			}()
		}
	}()
	ctx, cancel := context.WithCancel(t.Context())
	n = newNetwork(ctx, p)
	proxy, err := n.proxy("127.0.0.1:0", server.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cancel()
		proxy.Close()
		server.Close()
		n.running.Wait()
	})
	return n, server.Addr().String(), proxy.Addr().String()
}

// greet connects to node 2 and sends the handshake of the given sender.
func greet(t *testing.T, address string, sender uint64) net.Conn {
	c, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	hello := make([]byte, helloBytes)
	binary.LittleEndian.PutUint64(hello[helloSender:], sender)
	binary.LittleEndian.PutUint64(hello[helloReceiver:], 2)
	c.Write(hello)
	if _, err := io.ReadFull(c, hello); err != nil {
		t.Fatal(err)
	}
	return c
}

var testFrame = []byte{2, 0, 0, 0, 0, 0, 0, 0, 'h', 'i'}

const (
	arrives = "arrives"
	silent  = "silent"
	closed  = "closed"
)

// expect reads the echo of a frame, and checks whether it arrives, the connection stays silent, or the connection is
// closed.
func expect(t *testing.T, c net.Conn, want string) {
	t.Helper()
	patience := 10 * time.Second
	if want == silent {
		patience = 300 * time.Millisecond // for the proxy to get the frame, also on a busy machine
	}
	c.SetReadDeadline(time.Now().Add(patience))
	got := closed
	if _, err := io.ReadFull(c, make([]byte, len(testFrame))); err == nil {
		got = arrives
	} else if errors.Is(err, os.ErrDeadlineExceeded) {
		got = silent
	}
	if got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestLinkFaults(t *testing.T) {
	if testing.Short() {
		t.Skip("waits in real time to confirm that each blocked link stays silent")
	}
	node1, node2, node3 := &node{id: 1}, &node{id: 2, machine: &machine{}}, &node{id: 3}
	for _, test := range []struct {
		kind          plan.FaultKind
		target        *node
		strike        plan.Strike
		from1, from3  string // the fate of the frames from nodes 1 and 3 when the fault is lifted, or "" if it does not affect them
		fromTheClient string
	}{
		{kind: plan.CutLink, target: node1, strike: plan.Strike{To: 2}, from1: closed},
		{kind: plan.CutLink, target: node2, strike: plan.Strike{To: 1}, from1: closed},
		{kind: plan.CutPair, target: node2, strike: plan.Strike{To: 1}, from1: closed},
		{kind: plan.ClogLink, target: node3, strike: plan.Strike{To: 2}, from3: arrives},
		{kind: plan.Clog, target: node2, from1: arrives, from3: arrives},
		{kind: plan.Clog, target: node1, from1: arrives},
		{kind: plan.Split, strike: plan.Strike{Sides: [][]int{{1, 2}, {3}}}, from3: closed},
		{kind: plan.Isolate, target: node2, from1: closed, from3: closed},
		{kind: plan.Isolate, target: node2, strike: plan.Strike{Clients: true}, from1: closed, from3: closed, fromTheClient: closed},
		{kind: plan.CutClient, strike: plan.Strike{Target: plan.OnClient(1), To: 2}, fromTheClient: closed},
	} {
		t.Run(string(test.kind), func(t *testing.T) {
			t.Parallel()
			n, direct, proxied := echoNode(t, plan.Plan{})
			client, err := n.dial(t.Context(), node2.machine, direct)
			if err != nil {
				t.Fatal(err)
			}
			operator := greet(t, proxied, uint64(actors.ClientBit)|2)
			fates := map[net.Conn]string{greet(t, proxied, 1): test.from1, greet(t, proxied, 3): test.from3, client: test.fromTheClient, operator: ""}
			r := &run{network: n, nodes: []*node{node1, node2, node3}}
			lift := injectors[test.kind](r, &Fault{Strike: test.strike}, test.target)
			for c, fate := range fates {
				c.Write(testFrame)
				if fate == "" {
					expect(t, c, arrives)
					delete(fates, c)
				} else {
					expect(t, c, silent)
				}
			}
			lift()
			for c, fate := range fates {
				expect(t, c, fate)
			}
		})
	}
}

func TestOneWayCutSparesTheOtherDirection(t *testing.T) {
	for _, cut := range []link{{from: 1, to: 2}, {from: 2, to: 1}} {
		n := newNetwork(t.Context(), plan.Plan{})
		t.Cleanup(n.running.Wait)
		dialer, near := net.Pipe()
		far, acceptor := net.Pipe()
		n.running.Go(func() { n.carry(link{from: 1, to: 2}, near, far, n.frames) })
		n.cut(func(l link) bool { return l == cut })
		dialer.Write(testFrame)
		acceptor.Write(testFrame)
		ends := []net.Conn{1: dialer, 2: acceptor}
		expect(t, ends[cut.to], silent)
		expect(t, ends[cut.from], arrives)
	}
}

func TestLinkConditions(t *testing.T) {
	const wait = 100 * time.Millisecond
	for name, p := range map[string]plan.Plan{
		"latency":   {Network: plan.Network{Latency: wait}}, // at least half of it in each direction
		"distance":  {SlowLinks: []plan.SlowLink{{A: 2, B: 1, Wait: wait}}},
		"bandwidth": {Limits: plan.Limits{Bandwidth: len(testFrame) * int(time.Second/wait)}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, _, proxied := echoNode(t, p)
			c, began := greet(t, proxied, 1), time.Now()
			c.Write(testFrame)
			expect(t, c, arrives)
			if took := time.Since(began); took < wait {
				t.Errorf("the frame came back after %v", took)
			}
		})
	}
}

func TestLoss(t *testing.T) {
	n, _, proxied := echoNode(t, plan.Plan{Network: plan.Network{Loss: 1}})
	c := greet(t, proxied, 1)
	c.Write(testFrame)
	expect(t, c, silent)
	n.heal()
	c.Write(testFrame)
	expect(t, c, arrives)
}
