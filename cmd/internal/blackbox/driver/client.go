package driver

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
	"github.com/understudy-kv/understudy/sim/exempt"
)

// Options describe how a client connects. The zero value is an ordinary client.
type Options struct {
	// ReplicaPort makes the client connect to replica ports.
	ReplicaPort bool
	// Address, unless nil, chooses the address of each connection. If it returns "", the attempt to connect fails.
	Address func() string
	// Direct bypasses a proxy that injects faults. Unlike a network, such a proxy acknowledges the bytes that it loses.
	Direct bool
	// DialTimeout, unless zero, replaces the default.
	DialTimeout time.Duration
	// Protocol is 2 or 3. If it is zero, each connection draws its version.
	Protocol int
	// Setup, unless nil, returns the commands that begin each connection. The client uses a connection only if they all
	// succeed.
	Setup func() []Command
	// Steady keeps the client from timing out and from dropping a working connection. It also sends each pipeline in
	// one piece.
	Steady bool
	// OnPush, unless nil, receives the RESP3 push messages that arrive while the client waits for a reply.
	OnPush func(reply.Value)
	// OnClose, unless nil, is called when a connection ends.
	OnClose func()
	// OnBreak, unless nil, is called when the client finds that the node has closed or reset the connection.
	OnBreak func()
}

// A Client has at most one connection. Like a library whose retries are disabled, it reconnects for the next command
// when the connection has broken, and never resends a command.
type Client struct {
	*Workload
	Options
	Name string
	Rand *rand.Rand
	// Timeout, unless zero, is how long the client waits for a reply before it closes its connection.
	Timeout time.Duration
	// sluggish makes the client occasionally split what it sends, and wait before it reads.
	sluggish bool
	// Trickles makes the client send half of its pipelines command by command, without waiting for the replies.
	Trickles bool

	Conn        net.Conn // nil between connections
	In          *bufio.Reader
	unwatch     func() bool // stops the watcher that closes Conn when the run is canceled
	ConnectedTo string
	RESP3       bool
	Connections int // counts the connections, so that a workload can notice a new one
	Failures    int // consecutive failed attempts to connect
}

// NewClient returns a client that is not connected yet. Unless the client is steady, its timeout and the way it
// splits its pipelines are drawn at random.
func (w *Workload) NewClient(o Options) *Client {
	w.clients++
	c := &Client{Workload: w, Options: o, Name: fmt.Sprintf("%s/%d", w.Name, w.clients)}
	c.Rand = w.generator(c.Name)
	if !o.Steady && c.Rand.IntN(4) == 0 {
		c.Timeout = Pick(c.Rand, []time.Duration{200 * time.Millisecond, time.Second, 3 * time.Second})
	}
	c.sluggish = !o.Steady && c.Rand.IntN(3) == 0
	c.Trickles = !o.Steady && c.Rand.IntN(4) == 0
	return c
}

// SecondConnection returns a client with a connection of its own, which shares the name and the random numbers of c.
func (c *Client) SecondConnection(o Options, timeout time.Duration) *Client {
	return &Client{Workload: c.Workload, Options: o, Name: c.Name, Rand: c.Rand, Timeout: timeout}
}

// Connect makes one attempt to open a connection, unless the client has one. It reports whether the client has one now.
func (c *Client) Connect() bool {
	const dialTimeout, firstBackoff, maxBackoff = 2 * time.Second, 10 * time.Millisecond, 500 * time.Millisecond
	if c.Conn != nil {
		return true
	}
	if c.Failures > 0 {
		c.Sleep(min(firstBackoff<<min(c.Failures, 10), maxBackoff))
	}
	c.Failures++
	address := c.chooseAddress()
	if address == "" {
		return false
	}
	ctx, cancel := context.WithTimeout(c.Ctx, cmp.Or(c.DialTimeout, dialTimeout))
	defer cancel()
	var conn net.Conn
	var err error
	dial := c.Cluster.Dial
	if proxied, ok := c.Cluster.(proxiedCluster); ok && c.Direct {
		dial = proxied.DialDirectly
	}
	c.Wait(func() { conn, err = dial(ctx, address) })
	if err != nil {
		return false
	}
	c.Conn, c.In, c.ConnectedTo = conn, bufio.NewReader(conn), address
	c.unwatch = context.AfterFunc(c.Ctx, func() { conn.Close() })
	c.Connections++
	if !c.greet() {
		c.Disconnect()
		return false
	}
	c.Failures = 0
	return true
}

func (c *Client) chooseAddress() string {
	if c.Address != nil {
		return c.Address()
	}
	node := Pick(c.Rand, c.Nodes())
	if c.ReplicaPort {
		return node.ReplicaAddress
	}
	return node.Address
}

// Nodes returns the current nodes of the cluster.
func (r *run) Nodes() (nodes []Node) {
	r.Wait(func() { nodes = r.Cluster.Nodes() })
	for _, n := range nodes {
		if !slices.Contains(r.known, n) {
			r.known = append(r.known, n)
		}
	}
	return nodes
}

// greet sends the commands that begin a connection, and reports whether they succeeded.
func (c *Client) greet() bool {
	var commands []Command
	if c.Setup != nil {
		commands = c.Setup()
	}
	c.RESP3 = c.Protocol == 3 || (c.Protocol == 0 && c.Rand.IntN(2) == 0)
	if c.RESP3 {
		commands = slices.Insert(commands, 0, Read("HELLO", 3))
	}
	failed := func(r Result) bool { return !r.OK() }
	return len(commands) == 0 || !slices.ContainsFunc(c.Exchange(commands...), failed)
}

// Disconnect closes the connection, if there is one.
func (c *Client) Disconnect() {
	if c.Conn == nil {
		return
	}
	c.unwatch()
	c.Conn.Close()
	c.Conn, c.In = nil, nil
	if c.OnClose != nil {
		c.OnClose()
	}
}

// Transmit sends bytes on the open connection. If that fails, it disconnects and returns false.
func (c *Client) Transmit(bytes []byte) bool {
	conn, deadline := c.Conn, time.Now().Add(c.Patience(0))
	var err error
	c.Wait(func() {
		if err = conn.SetWriteDeadline(deadline); err == nil {
			_, err = conn.Write(bytes)
		}
	})
	if err != nil {
		c.abandon(err)
	}
	return err == nil
}

// abandon disconnects the client after a connection error, unless another goroutine has done so.
func (c *Client) abandon(err error) {
	if c.OnBreak != nil && c.Conn != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
		c.OnBreak()
	}
	c.Disconnect()
}

// transmitSluggishly sends bytes in two parts, and may then leave the replies unread for a while.
func (c *Client) transmitSluggishly(bytes []byte) {
	const maxGap, maxDelay = 3 * time.Millisecond, 100 * time.Millisecond
	split := c.Rand.IntN(len(bytes))
	if !c.Transmit(bytes[:split]) {
		return
	}
	c.Sleep(time.Duration(c.Rand.Int64N(int64(maxGap))))
	if c.Conn != nil && c.Transmit(bytes[split:]) && c.Rand.IntN(2) == 0 {
		c.Sleep(time.Duration(c.Rand.Int64N(int64(maxDelay))))
	}
}

// maxTrickled is the longest pipeline that is sent command by command.
const maxTrickled = 12

// trickle sends each command in a packet of its own, which arrives while earlier commands are in flight.
func (c *Client) trickle(commands []Command) {
	const maxGap = 500 * time.Microsecond
	for i := range commands {
		if i > 0 {
			c.Sleep(time.Duration(c.Rand.Int64N(int64(maxGap))))
		}
		if c.Conn == nil || !c.Transmit(Encode(commands[i:i+1])) {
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
func (c *Client) receive(timeout time.Duration) (v reply.Value, err error) {
	conn, in, patience := c.Conn, c.In, c.Patience(0)
	c.Wait(func() {
		_ = conn.SetReadDeadline(time.Now().Add(timeout)) // a closed connection fails the read as well
		if _, err = in.Peek(1); errors.Is(err, os.ErrDeadlineExceeded) {
			err = errSilent
		} else if err == nil {
			_ = conn.SetReadDeadline(time.Now().Add(patience))
			v, err = readReply(in)
		}
	})
	if errors.Is(err, reply.ErrMalformed) {
		c.Failf(RepliesWellFormed, "client %s received a %v", c.Name, err)
	}
	// If the limit for unread replies is small, one client can exhaust it while the network delays the replies of
	// another client. The node then closes the delayed connection, and the outcome of its commands is unknown
	// (docs/use/redis.md).
	isAtLimit := err == nil && v.IsError() && bytes.Contains(v.Text, []byte(tooManyUnread))
	if isAtLimit && c.Excuses(exempt.UnreadReplies, c.Conditions.UnreadBytes > 0) {
		c.Disconnect()
		return v, net.ErrClosed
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

// Patience returns how long the client waits for the reply to a command that may block for the given time. A client
// without a timeout waits until well after the end of the faults.
func (c *Client) Patience(blocks time.Duration) time.Duration {
	if c.Timeout > 0 {
		return c.Timeout + blocks
	}
	return max(c.Duration-c.Now(), 0) + blocks + 2*RecoveryTime
}

// NodeOf returns the node that has an address, even if it has left. If no known node has it, the result contains only that address.
func (c *Client) NodeOf(address string) Node {
	current := c.Nodes()
	for _, n := range slices.Concat(current, c.known) {
		if slices.Contains([]string{n.Address, n.ReplicaAddress, n.StandaloneAddress, n.SentinelAddress}, address) {
			return n
		}
	}
	return Node{Address: address, ReplicaAddress: address}
}
