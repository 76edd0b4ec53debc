// Package tcp carries messages between processes over TCP, as docs/internals/wire.md describes. Send never blocks an
// actor. It encodes and queues a message, and other goroutines dial, write and read. Messages may be lost, for example
// when a full queue drops its oldest ones, so a sender that needs a reply must retry.
package tcp

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-kv/understudy/actors"
)

// A Codec encodes and decodes messages. It must be safe for concurrent use.
type Codec interface {
	// Append appends the encoding of m to b. It must not keep b.
	Append(b []byte, m actors.Message) ([]byte, error)
	// Decode is the inverse of Append. It may retain b, which is never modified.
	Decode(b []byte) (actors.Message, error)
}

// Config describes this process and its peers.
type Config struct {
	Node        actors.NodeID
	Cluster     uint64 // only clients may use 0, which accepts any cluster
	Incarnation uint64 // servers only: increases with each start on the same data directory
	Directory   uint32 // servers only: the random ID of the data directory
	// Listen is the address to accept connections at; empty to dial only.
	Listen string
	// Listener is used instead of Listen if it is not nil. The transport closes it.
	Listener net.Listener
	// Peers are the addresses of other servers. See also [Transport.Learn].
	Peers map[actors.NodeID]string
	Codec Codec
	// Deliver is called with each incoming message, on the goroutine that reads its connection. It should return
	// quickly.
	Deliver func(from, to actors.Ref, m actors.Message)
	// Visit, if not nil, wraps the delivery of all messages from one read. It must call deliver, and may briefly run
	// the receiving actors on the connection's goroutine.
	Visit func(deliver func())
	// OnRefused, if not nil, is called when the connection to a server has closed and one of the next few dials is
	// refused. The server's process has probably exited, although a firewall looks the same. OnRefused must not block.
	OnRefused func(actors.NodeID)
	// TLS, if not nil, protects all connections. It is used both for dialing and for accepting, so mutual TLS needs
	// RootCAs, ClientCAs, ClientAuth and Certificates. If ServerName is empty, the certificate must be valid for the
	// dialed host. A configuration from [LoadTLS] reloads its files when they change.
	TLS *tls.Config
	// Secret, unless nil, must be proved by both sides of every connection, with or without TLS.
	Secret *Secret
	// SecretOptional also allows connections with processes that have no secret, so that a running
	// cluster can introduce one. A wrong secret is still refused.
	SecretOptional bool
	// Login, unless nil, makes a client log in as a user instead of proving a secret. OnLoginRefused, unless nil, is called each
	// time that a server refuses the name or the password. It must not block.
	Login          *Login
	OnLoginRefused func(actors.NodeID)
	// Admit, unless nil, checks the login of a user at a server that requires a secret. After any error but [ErrLogin], the client
	// may try again.
	Admit func(user string, password []byte, from net.Addr) (Guest, error)
	// Foreign is the reply to a client that speaks another protocol, so that its user learns what this port is for. If
	// it is empty, no reply is sent.
	Foreign string
	Log     *slog.Logger // slog.Default if nil
	Limits  Limits

	versions versions // defaults to spoken; tests set it to imitate other releases
}

// A Transport sends to other nodes and receives from them.
type Transport struct {
	config   Config
	identity Identity
	limits   Limits
	warnings *warnings
	counters counters
	memory   memory
	listener net.Listener // nil if it only dials
	scratch  sync.Pool    // of *[]byte, to encode into

	flushing  sync.Mutex
	unflushed []*queue

	dialling context.Context // done when the transport is closed
	cancel   context.CancelFunc
	running  sync.WaitGroup

	mu          sync.RWMutex
	closed      bool
	peers       map[actors.NodeID]*peer
	connections connections // connections that others opened
	reservation reservation // used only by a transport from NewWaiting
}

// New returns a transport, which listens if c has a Listen address or a Listener. It dials a server when it first has a
// message for it.
func New(c Config) (*Transport, error) {
	if err := c.validate(); err != nil {
		return nil, fmt.Errorf("tcp: %w", err)
	}
	return open(c)
}

func open(c Config) (*Transport, error) {
	c.versions = cmp.Or(c.versions, spoken)
	if c.Log == nil {
		c.Log = slog.Default()
	}
	if c.Visit == nil {
		c.Visit = func(deliver func()) { deliver() }
	}
	t := &Transport{
		config:      c,
		identity:    Identity{Node: c.Node, Cluster: c.Cluster, Incarnation: c.Incarnation, Directory: c.Directory},
		limits:      c.Limits.withDefaults(),
		warnings:    newWarnings(c.Log),
		scratch:     sync.Pool{New: func() any { return new([]byte) }},
		peers:       make(map[actors.NodeID]*peer),
		connections: newConnections(),
		memory:      memory{readTurn: make(chan struct{}, 1), readDone: make(chan struct{}, 1)},
	}
	t.dialling, t.cancel = context.WithCancel(context.Background())
	// any order: the peers are independent
	for id, addr := range c.Peers {
		t.Learn(id, addr)
	}
	if err := t.listen(); err != nil {
		t.cancel()
		return nil, fmt.Errorf("tcp: %w", err)
	}
	if c.Secret != nil && c.Secret.path != "" {
		t.start(t.revokeOldSecrets)
	}
	if c.Admit != nil && c.credentials().RequiresSecret() {
		t.start(t.closeRevokedGuests)
	}
	return t, nil
}

func (c Config) validate() error {
	switch {
	case c.Node == 0:
		return errors.New("node ID 0 is invalid: give this process its own ID")
	case c.Cluster == 0 && !c.Node.IsClient():
		return errors.New("cluster ID 0 is reserved for clients: give this node the ID of its cluster")
	case c.Codec == nil || c.Deliver == nil:
		return errors.New("a codec and a delivery function are required")
	case c.SecretOptional && c.Secret != nil && c.Secret.strict:
		return errors.New("a strict secret cannot be optional: remove Secret.Strict or SecretOptional")
	}
	// any order: any wrong peer will do
	for id := range c.Peers {
		if id == 0 || id.IsClient() {
			return fmt.Errorf("peer %v is not a server ID", id)
		}
	}
	return nil
}

// Addr returns the address the transport listens at, nil if it only dials.
func (t *Transport) Addr() net.Addr {
	if t.listener == nil {
		return nil
	}
	return t.listener.Addr()
}

// Learn sets or changes the address of a server. A connection to its old address is closed. An empty address is
// ignored.
func (t *Transport) Learn(id actors.NodeID, addr string) {
	if id == 0 || id == t.config.Node || id.IsClient() || addr == "" {
		return
	}
	t.mu.Lock()
	p := t.peers[id]
	if p == nil {
		p = t.newPeer(id)
		t.peers[id] = p
	}
	t.mu.Unlock()
	p.setAddr(addr)
}

// Forget drops a server's address and queued messages, and closes the connections that were dialed to it. The server
// may still dial this process.
func (t *Transport) Forget(id actors.NodeID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p := t.peers[id]; p != nil {
		p.forget()
		delete(t.peers, id)
	}
}

// Unreachable reports whether a server has no address, or the last dial of it failed.
func (t *Transport) Unreachable(id actors.NodeID) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	p := t.peers[id]
	return p == nil || p.lanes[small].failed.Load()
}

// Send calls Queue and then Flush.
func (t *Transport) Send(from, to actors.Ref, m actors.Message) {
	t.Queue(from, to, m)
	t.Flush()
}

// Queue encodes m and queues it for the destination's node. It never blocks, and does not report whether m arrives.
func (t *Transport) Queue(from, to actors.Ref, m actors.Message) {
	scratch := t.scratch.Get().(*[]byte)
	defer t.scratch.Put(scratch)
	b, err := t.config.Codec.Append((*scratch)[:0], m)
	if err == nil {
		err = sendable(from, to, len(b))
	}
	if err != nil {
		t.counters.unencodable.Add(1)
		t.warnings.warn(fmt.Sprintf("encode %T", m), "dropped a message that cannot be sent",
			"type", fmt.Sprintf("%T", m), "to", to.String(), "error", err)
		return
	}
	message := len(b)
	b = appendPacketHead(b, to.Name, from.Name, message)
	*scratch = b
	q := t.route(to.Node, t.classOf(to.Node, m, message))
	if q == nil {
		t.counters.unroutable.Add(1)
		return
	}
	q.push(b[message:], b[:message])
	if d, is := m.(actors.Disposable); is {
		d.Dispose()
	}
	t.noteQueued(len(b))
	if !q.unflushed.Load() && !q.unflushed.Swap(true) {
		t.flushing.Lock()
		t.unflushed = append(t.unflushed, q)
		t.flushing.Unlock()
	}
}

// Flush starts sending all queued messages, batched by connection. It never blocks.
func (t *Transport) Flush() {
	var buffer [8]*queue
	t.flushing.Lock()
	queues := append(buffer[:0], t.unflushed...)
	clear(t.unflushed)
	t.unflushed = t.unflushed[:0]
	t.flushing.Unlock()
	for _, q := range queues {
		q.unflushed.Store(false)
		t.flush(q)
	}
}

func sendable(from, to actors.Ref, messageBytes int) error {
	switch {
	case messageBytes > MaxMessageBytes:
		return fmt.Errorf("message of %d bytes exceeds the limit of %d", messageBytes, MaxMessageBytes)
	case len(from.Name) > MaxNameBytes || len(to.Name) > MaxNameBytes:
		return fmt.Errorf("actor name exceeds %d bytes", MaxNameBytes)
	}
	return nil
}

func (t *Transport) classOf(to actors.NodeID, m actors.Message, messageBytes int) class {
	smallBacklog := func(bytes int) bool {
		q := t.route(to, small)
		return q != nil && q.backlogExceeds(bytes)
	}
	if actors.TakesBulkLane(m, messageBytes, smallBacklog) {
		return bulk
	}
	return small
}

// BulkLane implements [actors.LaneMeter].
func (t *Transport) BulkLane(to actors.NodeID) actors.Lane {
	if q := t.route(to, bulk); q != nil {
		return q.progress()
	}
	return actors.Lane{}
}

// Connected reports whether a client has a connection to this server.
func (t *Transport) Connected(client actors.NodeID) bool { return t.route(client, small) != nil }

// ClientAddr returns the address from which a client is connected to this server, or nil.
func (t *Transport) ClientAddr(client actors.NodeID) net.Addr {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for _, c := range [...]class{small, bulk} {
		if l := t.connections.links[linkKey{client, c}]; l != nil {
			return l.conn.RemoteAddr()
		}
	}
	return nil
}

// route returns the queue for messages of a class to a node, or nil.
func (t *Transport) route(to actors.NodeID, c class) *queue {
	t.mu.RLock()
	defer t.mu.RUnlock()
	if t.closed {
		return nil
	}
	if to.IsClient() {
		return t.connections.route(to, c)
	}
	p := t.peers[to]
	if p == nil || (c == small && p.muted.Load()) {
		return nil
	}
	if t.sharesConnection(to, c) {
		// The lane's own connection shows which process is at the node's address, and notices when it exits.
		own, accepted := p.lanes[c].connected(), t.connections.links[linkKey{to, c}]
		if own != nil && accepted != nil && own.peer == accepted.peer {
			return accepted.queue
		}
	}
	return p.lanes[c].open()
}

// sharesConnection reports whether this process prefers to send to a node on the connection that the node has opened. A
// reply then carries the TCP acknowledgement of its request, which halves the number of packets.
func (t *Transport) sharesConnection(node actors.NodeID, c class) bool {
	return c == small && node < t.config.Node && !t.config.Node.IsClient()
}

func (t *Transport) newQueue(c class) *queue {
	bytes := t.limits.QueueBytes
	if c == bulk {
		bytes = t.limits.BulkQueueBytes
	}
	q := newQueue(t.limits.QueueMessages, bytes, t.drop)
	q.keptBytes = func() int { return t.keptBytes(0) } // as for any server
	return q
}

func (t *Transport) drop(messages int) { t.counters.dropped.Add(uint64(messages)) }

// Close closes all connections, and returns once no more messages will be delivered.
func (t *Transport) Close() error {
	t.mu.Lock()
	t.closed = true
	t.mu.Unlock()
	t.cancel()
	var err error
	if t.listener != nil {
		err = t.listener.Close()
	}
	t.running.Wait()
	return err
}

// start runs f in a goroutine that Close waits for, unless the transport has been
// closed. It reports whether it did. The caller must not hold t.mu for writing.
func (t *Transport) start(f func()) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	if t.closed {
		return false
	}
	t.running.Go(f)
	return true
}

// The limits of the format, as docs/internals/wire.md states them.
const (
	// MaxMessageBytes is the longest encoding of one message.
	MaxMessageBytes = 32 << 20
	// MaxNameBytes is the longest name of an actor.
	MaxNameBytes = 255
	// BulkBytes is the size of the largest encoded message that may use the small lane.
	BulkBytes = 64 << 10

	maxFrameBytes = MaxMessageBytes + 64<<10 // limit of any frame's body
	frameBytes    = 256 << 10                // limit of a body that holds several messages
)

// This fails to compile unless maxFrameBytes fits both the longest message with its packet header and a full frame of
// several messages.
const (
	_ uint = maxFrameBytes - (MaxMessageBytes + 2*MaxNameBytes + 3*5)
	_ uint = maxFrameBytes - frameBytes
)

// These limit the memory of each connection: the initial read buffer, the buffer kept between messages, and the number
// of interned names.
const (
	readBytes = 64 << 10
	keepBytes = 1 << 20
	keepNames = 1 << 10
)

// These settings determine how quickly a connection to a dead machine is closed. Keep-alives cover idle connections,
// and userTimeout covers connections with unacknowledged data.
const (
	keepAliveIdle     = 5 * time.Second
	keepAliveInterval = 2 * time.Second
	keepAliveCount    = 3
	userTimeout       = 10 * time.Second
)

// Limits bound a transport's memory use and waiting times. A zero field selects the default, which its comment gives.
type Limits struct {
	QueueMessages  int           // queued for one connection; 16,384
	QueueBytes     int           // queued for one connection of the small lane; 8 MiB
	BulkQueueBytes int           // queued for one connection of the bulk lane; 64 MiB
	TotalBytes     int           // queued for all connections together; no limit
	ClientBytes    int           // kept by the connections of all clients; TotalBytes
	IncomingBytes  int           // in the long frames that clients are sending; a quarter of TotalBytes
	Handshakes     int           // concurrent incoming handshakes; 1,024
	Connections    int           // open accepted connections; 16,384
	DialTimeout    time.Duration // after the name is resolved; 3 s
	HandshakeTime  time.Duration // for the handshake on a new connection; 5 s
	WriteTime      time.Duration // for the other side to take 256 KiB; 10 s
	BackoffMin     time.Duration // shortest pause between two dials; 50 ms
	BackoffMax     time.Duration // longest pause between two dials; 1 s
}

func (l Limits) withDefaults() Limits {
	return Limits{
		QueueMessages:  cmp.Or(l.QueueMessages, 16<<10),
		QueueBytes:     cmp.Or(l.QueueBytes, 8<<20),
		BulkQueueBytes: cmp.Or(l.BulkQueueBytes, 64<<20),
		TotalBytes:     l.TotalBytes,
		ClientBytes:    cmp.Or(l.ClientBytes, l.TotalBytes),
		IncomingBytes:  cmp.Or(l.IncomingBytes, l.TotalBytes/4),
		Handshakes:     cmp.Or(l.Handshakes, 1<<10),
		Connections:    cmp.Or(l.Connections, 16<<10),
		DialTimeout:    cmp.Or(l.DialTimeout, 3*time.Second),
		HandshakeTime:  cmp.Or(l.HandshakeTime, 5*time.Second),
		WriteTime:      cmp.Or(l.WriteTime, 10*time.Second),
		BackoffMin:     cmp.Or(l.BackoffMin, 50*time.Millisecond),
		BackoffMax:     cmp.Or(l.BackoffMax, time.Second),
	}
}

// Stats holds a transport's counters since it was created.
type Stats struct {
	Sent          uint64 // messages written to a connection
	SentBytes     uint64
	Writes        uint64 // write calls; Sent/Writes is the average batch size
	Received      uint64 // messages delivered
	ReceivedBytes uint64
	Dropped       uint64 // messages lost to a full queue or a broken connection
	Unroutable    uint64 // messages to nodes without address or connection
	Unencodable   uint64 // messages that could not be encoded or were too large
	Dials         uint64
	FailedDials   uint64
	Accepted      uint64 // incoming connections that completed the handshake
	Refused       uint64 // incoming connections whose handshake was refused or failed
	Broken        uint64 // connections closed because of undecodable data

	// QueuedBytes is not a counter. It is the size of the messages that wait to be written, and of the long ones that clients are sending.
	QueuedBytes uint64
}

type counters struct {
	sent, sentBytes, writes          atomic.Uint64
	received, receivedBytes          atomic.Uint64
	dropped, unroutable, unencodable atomic.Uint64
	dials, failedDials               atomic.Uint64
	accepted, refused, broken        atomic.Uint64
}

// Stats returns the counts so far.
func (t *Transport) Stats() Stats {
	c := &t.counters
	_, queued, _ := t.heldQueues()
	return Stats{
		Sent:          c.sent.Load(),
		SentBytes:     c.sentBytes.Load(),
		Writes:        c.writes.Load(),
		Received:      c.received.Load(),
		ReceivedBytes: c.receivedBytes.Load(),
		Dropped:       c.dropped.Load(),
		Unroutable:    c.unroutable.Load(),
		Unencodable:   c.unencodable.Load(),
		Dials:         c.dials.Load(),
		FailedDials:   c.failedDials.Load(),
		Accepted:      c.accepted.Load(),
		Refused:       c.refused.Load(),
		Broken:        c.broken.Load(),
		QueuedBytes:   uint64(queued) + uint64(t.memory.reading.Load()),
	}
}

const (
	warningInterval = time.Minute
	maxWarnings     = 1 << 10
)

// warnings is a rate-limited logger, which logs each key at most once per warningInterval. Network errors repeat often,
// and other processes can provoke them.
type warnings struct {
	log  *slog.Logger
	mu   sync.Mutex
	last map[string]time.Time
}

func newWarnings(log *slog.Logger) *warnings {
	return &warnings{log: log, last: make(map[string]time.Time)}
}

// warn logs text, unless key was logged within the last warningInterval.
func (n *warnings) warn(key, text string, args ...any) {
	if n.fresh(key, time.Now()) {
		n.log.Warn(text, args...)
	}
}

// forget resets the rate limit for key. It is called when the problem has been resolved.
func (n *warnings) forget(key string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.last, key)
}

func (n *warnings) fresh(key string, now time.Time) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if last, ok := n.last[key]; ok && now.Sub(last) < warningInterval {
		return false
	}
	if len(n.last) >= maxWarnings {
		clear(n.last)
	}
	n.last[key] = now
	return true
}
