package chaos

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"math/rand/v2"
	"net"
	"time"

	"github.com/understudy-kv/understudy/actors"
)

// The parts of the protocol between nodes that a proxy needs. See docs/internals/wire.md.
const (
	helloBytes       = 48
	helloSender      = 16 // offset of the dialer's ID
	helloReceiver    = 32 // offset of the ID that the dialer expects
	frameHeaderBytes = 8
)

// proxy forwards the connections to a node's advertised address to the address at which it listens, until the returned
// listener is closed.
func (n *network) proxy(advertised, listen string) (net.Listener, error) {
	listener, err := net.Listen("tcp", advertised)
	if err != nil {
		return nil, err
	}
	n.running.Go(func() {
		for {
			near, err := listener.Accept()
			if err != nil {
				return
			}
			n.running.Go(func() { n.forward(near, listen) })
		}
	})
	return listener, nil
}

// forward serves one connection to a peer port. The dialer's hello names the link.
func (n *network) forward(near net.Conn, address string) {
	defer near.Close()
	defer context.AfterFunc(n.ctx, func() { near.Close() })()
	hello := make([]byte, helloBytes)
	if _, err := io.ReadFull(near, hello); err != nil {
		return
	}
	l := link{from: binary.LittleEndian.Uint64(hello[helloSender:]), to: binary.LittleEndian.Uint64(hello[helloReceiver:])}
	fromNode := l.from != 0 && actors.NodeID(l.from)&actors.ClientBit == 0
	if fromNode && !n.pass(n.ctx, l) {
		return
	}
	far, err := new(net.Dialer).DialContext(n.ctx, "tcp", address)
	if err != nil {
		return
	}
	defer far.Close()
	if _, err := far.Write(hello); err != nil {
		return
	}
	if fromNode {
		defer context.AfterFunc(n.ctx, func() { far.Close() })()
		if _, err := io.CopyN(near, far, helloBytes); err == nil {
			n.carry(l, near, far, n.frames)
		}
		return
	}
	// Connections from probes and Go clients belong to the operator, so network faults do not apply to them.
	n.running.Go(func() {
		_, _ = io.Copy(far, near) // any error ends the connection
		far.Close()
	})
	_, _ = io.Copy(near, far)
}

// dial connects a client to a Redis port of a machine.
func (n *network) dial(ctx context.Context, m *machine, address string) (net.Conn, error) {
	l := link{client: n.nextClient(), machine: m}
	n.pass(ctx, l) // a cut only delays a new connection, because TCP repeats its first packet
	far, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	client, near := net.Pipe()
	n.running.Go(func() { n.carry(l, near, far, chunks) })
	return client, nil
}

// A connection is one that faults can affect.
type connection struct {
	link  link
	ctx   context.Context
	close context.CancelFunc
}

// A source returns the next piece of a connection's data.
type source func() ([]byte, error)

// carry passes data in both directions until either side closes its end, or data is lost in a cut.
func (n *network) carry(l link, near, far net.Conn, read func(io.Reader) source) {
	c := &connection{link: l}
	c.ctx, c.close = context.WithCancel(n.ctx)
	n.mu.Lock()
	n.conns[c] = true
	n.mu.Unlock()

	n.running.Go(func() { n.deliver(c, l, n.receive(c, read(near)), far) })
	n.running.Go(func() { n.deliver(c, l.reversed(), n.receive(c, read(far)), near) })
	<-c.ctx.Done()
	near.Close()
	far.Close()

	n.mu.Lock()
	delete(n.conns, c)
	n.mu.Unlock()
}

// A packet is data in transit.
type packet struct {
	data []byte
	due  time.Time
	// impaired is set if the packet was sent before the network was healed. Healing cuts its delay short.
	impaired bool
}

// packetsInFlight is how many packets one direction of a connection holds before the sender must wait.
const packetsInFlight = 256

// receive reads packets in the background, and closes the returned channel after the last one.
func (n *network) receive(c *connection, next source) <-chan packet {
	packets := make(chan packet, packetsInFlight)
	n.running.Go(func() {
		defer close(packets)
		var sent time.Time // when the link has transmitted all earlier packets
		for {
			data, err := next()
			if err != nil {
				return
			}
			if now := time.Now(); sent.Before(now) {
				sent = now
			}
			sent = sent.Add(n.transmission(c.link, len(data)))
			select {
			case packets <- packet{data, sent.Add(n.delay(c.link)), n.impaired.Err() == nil}:
			case <-c.ctx.Done():
				return
			}
		}
	})
	return packets
}

// deliver writes packets in order when they are due, and then closes the connection.
func (n *network) deliver(c *connection, l link, packets <-chan packet, to net.Conn) {
	defer c.close()
	for p := range packets {
		delays := c.ctx
		if p.impaired {
			delays = n.impaired
		}
		sleep(delays, time.Until(p.due))
		if !n.pass(c.ctx, l) {
			return
		}
		_, _ = to.Write(p.data) // if that side has closed, the other direction first delivers what it sent
	}
	n.pass(c.ctx, l) // the end of a connection does not cross a blocked link either
}

// chunks returns data as it arrives.
func chunks(r io.Reader) source {
	buffer := make([]byte, 32<<10)
	return func() ([]byte, error) {
		size, err := r.Read(buffer)
		return bytes.Clone(buffer[:size]), err
	}
}

// frames returns whole frames. It drops frames at the plan's loss rate until the network is healed.
func (n *network) frames(conn io.Reader) source {
	r := bufio.NewReader(conn)
	return func() ([]byte, error) {
		for {
			header, err := r.Peek(frameHeaderBytes)
			if err != nil {
				return nil, err
			}
			var frame bytes.Buffer // grows with the data, whatever length the header claims
			if _, err := io.CopyN(&frame, r, frameHeaderBytes+int64(binary.LittleEndian.Uint32(header))); err != nil {
				return nil, err
			}
			if n.impaired.Err() != nil || rand.Float64() >= n.plan.Network.Loss {
				return frame.Bytes(), nil
			}
		}
	}
}

// sleep waits for d, or until ctx ends.
func sleep(ctx context.Context, d time.Duration) {
	if d <= 0 {
		return
	}
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}
