package blackbox

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/reply"
)

// options describe how a client connects. The zero value is an ordinary client.
type options struct {
	// replicaPort makes the client connect to replica ports.
	replicaPort bool
	// address, unless nil, chooses the address of each connection. If it returns "", the attempt to connect fails.
	address func() string
	// dialTimeout, unless zero, replaces the default.
	dialTimeout time.Duration
	// protocol is 2 or 3. If it is zero, each connection draws its version.
	protocol int
	// setup, unless nil, returns the commands that begin each connection. The client uses a connection only if they all
	// succeed.
	setup func() []command
	// steady keeps the client from giving up or replacing a connection that works.
	steady bool
	// onPush, unless nil, receives the RESP3 push messages that arrive while the client waits for a reply.
	onPush func(reply.Value)
	// onClose, unless nil, is called when a connection ends.
	onClose func()
	// onBreak, unless nil, is called when the client finds that the node has closed or reset the connection.
	onBreak func()
}

// A client has at most one connection. Like a library whose retries are disabled, it reconnects for the next command
// when the connection has broken, and never resends a command.
type client struct {
	*workload
	options
	name string
	rand *rand.Rand
	// timeout, unless zero, is how long the client waits for a reply before it closes its connection.
	timeout time.Duration
	// sluggish makes the client occasionally split what it sends, and wait before it reads.
	sluggish bool
	// trickles makes the client send half of its pipelines command by command, without waiting for the replies.
	trickles bool

	conn        net.Conn // nil between connections
	in          *bufio.Reader
	unwatch     func() bool // stops closing conn when the run is canceled
	connectedTo string
	resp3       bool
	connections int // counts the connections, so that a workload can notice a new one
	failures    int // consecutive failed attempts to connect
}

func (w *workload) newClient(o options) *client {
	w.clients++
	c := &client{workload: w, options: o, name: fmt.Sprintf("%s/%d", w.name, w.clients)}
	c.rand = w.generator(c.name)
	if !o.steady && c.rand.IntN(4) == 0 {
		c.timeout = pick(c.rand, []time.Duration{200 * time.Millisecond, time.Second, 3 * time.Second})
	}
	c.sluggish = !o.steady && c.rand.IntN(3) == 0
	c.trickles = !o.steady && c.rand.IntN(4) == 0
	return c
}

// A burst lasts from burstRadius before its time until burstRadius after it. In a burst, the mean pause is burstPause.
const (
	burstRadius = 25 * time.Millisecond
	burstPause  = time.Millisecond
)

// pause waits before the next operation, and reports whether the client should continue. Occasionally the client also
// drops its connection, as a pool does.
func (c *client) pause() bool {
	c.sleepUnless(c.drawPause(), c.stopped)
	if !c.steady && c.rand.IntN(50) == 0 {
		c.disconnect()
	}
	return c.working()
}

// drawPause returns a pause that ends soon after the next burst has begun, at the latest.
func (c *client) drawPause() time.Duration {
	now, mean := c.now(), c.Pause
	next, _ := slices.BinarySearch(c.Bursts, now-burstRadius)
	limit := time.Hour
	if next < len(c.Bursts) {
		limit = c.Bursts[next] - burstRadius - now
	}
	if limit <= 0 {
		mean, limit = burstPause, time.Hour
	}
	jitter := time.Duration(c.rand.Int64N(int64(burstPause)))
	return min(time.Duration(c.rand.ExpFloat64()*float64(mean)), limit+jitter)
}

// connect makes one attempt to open a connection, unless the client has one. It reports whether the client has one now.
func (c *client) connect() bool {
	const dialTimeout, firstBackoff, maxBackoff = 2 * time.Second, 10 * time.Millisecond, 500 * time.Millisecond
	if c.conn != nil {
		return true
	}
	if c.failures > 0 {
		c.sleep(min(firstBackoff<<min(c.failures, 10), maxBackoff))
	}
	c.failures++
	address := c.chooseAddress()
	if address == "" {
		return false
	}
	ctx, cancel := context.WithTimeout(c.ctx, cmp.Or(c.dialTimeout, dialTimeout))
	defer cancel()
	var conn net.Conn
	var err error
	c.wait(func() { conn, err = c.Cluster.Dial(ctx, address) })
	if err != nil {
		return false
	}
	c.conn, c.in, c.connectedTo = conn, bufio.NewReader(conn), address
	c.unwatch = context.AfterFunc(c.ctx, func() { conn.Close() })
	c.connections++
	if !c.greet() {
		c.disconnect()
		return false
	}
	c.failures = 0
	return true
}

func (c *client) chooseAddress() string {
	if c.address != nil {
		return c.address()
	}
	node := pick(c.rand, c.nodes())
	if c.replicaPort {
		return node.ReplicaAddress
	}
	return node.Address
}

// nodes returns the current nodes of the cluster.
func (r *run) nodes() (nodes []Node) {
	r.wait(func() { nodes = r.Cluster.Nodes() })
	return nodes
}

// greet sends the commands that begin a connection, and reports whether they succeeded.
func (c *client) greet() bool {
	var commands []command
	if c.setup != nil {
		commands = c.setup()
	}
	c.resp3 = c.protocol == 3 || (c.protocol == 0 && c.rand.IntN(2) == 0)
	if c.resp3 {
		commands = slices.Insert(commands, 0, read("HELLO", 3))
	}
	failed := func(r result) bool { return !r.ok() }
	return len(commands) == 0 || !slices.ContainsFunc(c.exchange(commands...), failed)
}

// disconnect closes the connection, if there is one.
func (c *client) disconnect() {
	if c.conn == nil {
		return
	}
	c.unwatch()
	c.conn.Close()
	c.conn, c.in = nil, nil
	if c.onClose != nil {
		c.onClose()
	}
}

// transmit sends bytes on the open connection. If that fails, it disconnects and returns false.
func (c *client) transmit(bytes []byte) bool {
	conn, deadline := c.conn, time.Now().Add(c.patience(0))
	var err error
	c.wait(func() {
		if err = conn.SetWriteDeadline(deadline); err == nil {
			_, err = conn.Write(bytes)
		}
	})
	if err != nil {
		c.abandon(err)
	}
	return err == nil
}

// abandon disconnects the client after an error of its connection, unless another goroutine has done so.
func (c *client) abandon(err error) {
	if c.onBreak != nil && c.conn != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
		c.onBreak()
	}
	c.disconnect()
}

// transmitSluggishly sends bytes in two parts, and may then leave the replies unread for a while.
func (c *client) transmitSluggishly(bytes []byte) {
	const maxGap, maxDelay = 3 * time.Millisecond, 100 * time.Millisecond
	split := c.rand.IntN(len(bytes))
	if !c.transmit(bytes[:split]) {
		return
	}
	c.sleep(time.Duration(c.rand.Int64N(int64(maxGap))))
	if c.conn != nil && c.transmit(bytes[split:]) && c.rand.IntN(2) == 0 {
		c.sleep(time.Duration(c.rand.Int64N(int64(maxDelay))))
	}
}

// maxTrickled is the longest pipeline that is sent command by command.
const maxTrickled = 12

// trickle sends each command in a packet of its own, which arrives while earlier commands are in flight.
func (c *client) trickle(commands []command) {
	const maxGap = 500 * time.Microsecond
	for i := range commands {
		if i > 0 {
			c.sleep(time.Duration(c.rand.Int64N(int64(maxGap))))
		}
		if c.conn == nil || !c.transmit(encode(commands[i:i+1])) {
			return
		}
	}
}

// tooManyUnread is part of the error with which a node closes a connection at the limit for unread replies.
const tooManyUnread = "too many replies are unread"

// errSilent is returned by receive if nothing has arrived. The connection stays open.
var errSilent = errors.New("timeout")

// receive returns the next reply or push message that begins to arrive on the open connection within a timeout. After
// any error but errSilent, the client is disconnected.
func (c *client) receive(timeout time.Duration) (v reply.Value, err error) {
	conn, in, patience := c.conn, c.in, c.patience(0)
	c.wait(func() {
		_ = conn.SetReadDeadline(time.Now().Add(timeout)) // a closed connection fails the read as well
		if _, err = in.Peek(1); errors.Is(err, os.ErrDeadlineExceeded) {
			err = errSilent
		} else if err == nil {
			_ = conn.SetReadDeadline(time.Now().Add(patience))
			v, err = readReply(in)
		}
	})
	if errors.Is(err, reply.ErrMalformed) {
		c.failf(RepliesWellFormed, "client %s received a %v", c.name, err)
	}
	// With a small limit, the replies of one client can exhaust it while the network delays those of another client.
	// The node then closes that connection, and the outcome of its commands is unknown (docs/redis.md).
	if err == nil && c.Conditions.UnreadBytes > 0 && v.IsError() && bytes.Contains(v.Text, []byte(tooManyUnread)) {
		err = net.ErrClosed
	}
	if err != nil && err != errSilent {
		c.abandon(err)
	}
	return v, err
}

// readReply is [reply.Read] without a limit for simple strings. MONITOR sends a whole command as one such string.
func readReply(in *bufio.Reader) (reply.Value, error) {
	if kind, err := in.Peek(1); err != nil || kind[0] != '+' {
		return reply.Read(in)
	}
	line, err := in.ReadBytes('\n')
	if err != nil {
		return reply.Value{}, err
	}
	text, ends := bytes.CutSuffix(line[1:], []byte("\r\n"))
	if !ends {
		return reply.Value{}, fmt.Errorf("%w: a line does not end with CRLF", reply.ErrMalformed)
	}
	return reply.Value{Kind: '+', Text: text}, nil
}

// patience returns how long the client waits for the reply to a command that may block for some time. Without a
// timeout, it waits until the cluster must have answered.
func (c *client) patience(blocks time.Duration) time.Duration {
	if c.timeout > 0 {
		return c.timeout + blocks
	}
	return max(c.Duration-c.now(), 0) + blocks + 2*recoveryTime
}
