package resp

import (
	"container/list"
	"errors"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/server/resp/internal/parser"
	"github.com/understudy-kv/understudy/kv/store"
)

// A conn is one client. One goroutine receives its commands and submits them, in run; another writes the replies, in
// replyWriter.run. Between them is a queue. Unless noted otherwise, the fields belong to the first goroutine.
type conn struct {
	server  *Server
	socket  net.Conn
	port    portKind
	id      uint64
	created time.Time
	parser  *parser.Parser
	account account
	queue   queue
	costs   costs
	permits permits
	replies replyWriter
	session *router.Session // the session of all its calls, if it came to a replica port; never changes

	direct         directReader
	pipeline       pipeline
	options        clientOptions
	tx             *transaction // since MULTI, or nil
	watch          watch
	departure      departure
	incoming       incoming
	unparsed       [][]byte     // input that the parser does not have yet: see memory_readahead.go
	receiving      receiveQueue // see conn_sockets.go
	hasDeadline    bool         // the socket has a deadline for the next read
	drainsLater    bool         // nothing is parsed until all commands are answered: see waitIfFull
	behindBarrier  bool         // the next batch must first wait for the reply to a barrier
	inPipeline     bool         // the next command has arrived together with the previous command
	closing        bool         // nothing more is parsed
	ordered        bool         // all its commands keep their order: see conn_order.go
	partitionOrder bool         // see orderByPartition

	access          access
	unauthenticated bool // it has to log in before it can run commands
	loginDeadline   time.Time
	loginElement    *list.Element // in server.unauthenticated; guarded by the server's lock
	evicted         atomic.Bool   // too many connections are unauthenticated

	blocked     atomic.Pointer[blockedCall] // nothing is parsed until it is answered
	lastActive  atomic.Int64                // when it last sent something, in nanoseconds of Unix time
	isReceiving atomic.Bool                 // the reader waits for the next command
	lastCommand atomic.Pointer[command]     // for CLIENT LIST
	awaitsRest  atomic.Bool                 // the reader holds memory for a command, and waits for the socket
	queued      atomic.Int32                // commands since MULTI, or -1
	info        connInfo

	clusterAware   atomic.Bool            // it has shown that it follows MOVED
	probedSentinel atomic.Bool            // see noteSentinelProbe
	tenure         atomic.Pointer[tenure] // nil unless it is a connection to the Sentinel master
	switched       chan struct{}          // see [conn.awaitSwitch]

	hub           hubConn // nil until the first subscription or tracked key
	subscriptions subscriptions
	tracking      tracking
	monitoring    atomic.Bool
	address       atomic.Pointer[string] // see remoteAddr
	lastWrite     *command               // the last command that may have written
	isNchan       bool                   // see noteScript
}

// clientOptions are the options that a client has set on its connection.
type clientOptions struct {
	resp3       bool // protocol version 3 instead of 2
	readonly    bool // reads need not go to the leader, so they are never answered MOVED
	asking      bool // the next command is not answered MOVED either
	noReplies   bool
	wantsFile   bool // SYNC is for redis-cli --rdb, not for a replica
	skipReplies int  // the number of commands that get no reply, including this one
	db          uint8
}

// connInfo is what a client reports about itself. Other connections read it for CLIENT LIST.
type connInfo struct {
	sync.Mutex
	name, library, version string
	resp3                  bool
	db                     uint8
}

func newConn(s *Server, socket net.Conn) *conn {
	c := &conn{
		server:  s,
		socket:  socket,
		id:      s.lastID.Add(1),
		created: time.Now(),
		parser:  parser.New(s.config.Scale),
	}
	c.lastActive.Store(c.created.UnixNano())
	c.queued.Store(-1)
	c.departure.delays = s.delays()
	c.account.server, c.account.pool, c.parser.LimitNote = s, &s.memory.pool, s.memory.limitNote
	c.queue.init(s)
	c.costs.init(s)
	c.queue.writer, c.queue.account, c.replies.account = &c.replies, &c.account, &c.account
	c.replies.server, c.replies.socket, c.replies.queue, c.replies.costs = s, socket, &c.queue, &c.costs
	return c
}

// remoteAddr returns the client's address, which it formats only when it is first needed.
func (c *conn) remoteAddr() string {
	if c.address.Load() == nil {
		c.address.Store(new(c.socket.RemoteAddr().String()))
	}
	return *c.address.Load()
}

// serve begins the connection.
func (c *conn) serve() {
	c.openReceiveQueue()
	c.replies.limitUnsent()
	c.replies.running.Add(1)
	go c.replies.run()
	c.closing = !c.awaitSwitch() || c.startLogin() != nil
	if c.server.memory.crowded.Load() {
		c.shrink()
	}
	go c.resume() // a handshake leaves a large stack
}

// resume runs the connection until it ends, or continues it in a new goroutine.
func (c *conn) resume() {
	for c.isOpen() {
		c.runBatch(c.receive())
		if c.isOpen() && c.server.memory.crowded.Load() {
			c.shrink()
			go c.resume() // the runtime would shrink this goroutine's stack only slowly
			return
		}
	}
	c.end()
}

// shrink gives up the buffers that a connection does not need while it waits for its client.
func (c *conn) shrink() {
	c.parser.SetOwnBytes(c.server.ownBytes())
	c.parser.Shrink()
	c.pipeline.requests, c.pipeline.calls = nil, nil
}

// end releases everything after the last command.
func (c *conn) end() {
	defer c.server.removeConn(c)
	c.server.unblock(c.blocked.Load(), asClosed)
	c.reportIfAbandoned()
	c.endPushes()
	c.queue.close()
	c.replies.running.Wait()
	c.queue.abandon()
	c.replies.endDeliveries()
	c.replies.abandonWaits()
	c.discardPushes()
	c.replies.releaseBacklog()
	c.permits.suspend()
	c.costs.close()
	c.endTransaction()
	c.closeReceiveQueue()
	c.account.close()
}

// isOpen reports whether commands are still accepted, and their replies written.
func (c *conn) isOpen() bool { return !c.closing && !c.queue.broken.Load() }

// receive reads once from the socket, whatever has arrived, unless the last batch has been interrupted.
func (c *conn) receive() error {
	if c.drainsLater {
		c.finishDrain()
		return nil
	}
	if b := c.blocked.Load(); b != nil {
		return c.receiveBlocked(b)
	}
	c.releaseIncoming()
	c.reserveInput()
	if !c.mayReceiveMore() {
		c.closeWithError(noMemory)
		return net.ErrClosed
	}
	for {
		if err := c.setReadDeadline(); err != nil {
			return err
		}
		if c.replies.shuttingDown.Load() || c.evicted.Load() { // perhaps since before the deadline was set
			return net.ErrClosed
		}
		if !c.replies.drain.is(notDraining) {
			return c.receiveDraining()
		}
		c.isReceiving.Store(true)
		n, err := c.read()
		c.isReceiving.Store(false)
		admitted := c.decideLogin()
		if n > 0 {
			return err
		}
		waitsForReply := !c.queue.empty() && !c.unauthenticated
		if !errors.Is(err, os.ErrDeadlineExceeded) || !(waitsForReply || admitted || c.wasInterruptedByDrain(err)) {
			return err
		}
		// A client that waits for replies is not idle, and one that needs no login has not missed its deadline.
	}
}

// read hands the parser what one read of the socket returns, or what was read ahead.
func (c *conn) read() (n int, err error) {
	c.parser.SetOwnBytes(c.server.ownBytes())
	if c.incoming.bytes > 0 {
		c.awaitsRest.Store(true)
		defer c.awaitsRest.Store(false)
	}
	if len(c.unparsed) > 0 {
		n = c.takeUnparsed(c.parser.Buffer())
	} else {
		n, err = c.readSocket(c.parser.Buffer())
	}
	if n > 0 {
		c.parser.Received(n)
	}
	return n, err
}

func (c *conn) readSocket(b []byte) (int, error) {
	n, err := c.socket.Read(b)
	if err != nil {
		c.replies.noteReadError(err)
	}
	if n > 0 {
		now := time.Now()
		c.lastActive.Store(now.UnixNano())
		c.server.sampleRates(now)
		c.server.received.Add(uint64(n))
		c.account.pace.movedBytes.Add(int64(n))
		c.replies.noteInput(n)
		c.adaptReceiving(n)
	}
	return n, err
}

// receivesMore reports whether more of a pipeline has arrived while the reader waited for a command.
func (c *conn) receivesMore() bool {
	c.hasDeadline = true
	_ = c.socket.SetReadDeadline(time.Now().Add(time.Millisecond)) // if it fails, so does the read
	n, _ := c.read()                                               // the next read meets the same error
	if n > 0 && c.atReplicaPort() {
		c.observeAnnounced()
	}
	return n > 0 || c.hasInput() // on a busy machine, the deadline can pass before the read begins
}

// interruptRead makes reads of a socket fail, including a read in progress, until the next deadline is set.
func interruptRead(socket net.Conn) { _ = socket.SetReadDeadline(time.Unix(1, 0)) }

// setReadDeadline sets the deadline of the next read. Only a client that has to log in has a deadline.
func (c *conn) setReadDeadline() error {
	if c.unauthenticated && !c.isGuest() {
		c.hasDeadline = true
		return c.socket.SetReadDeadline(c.loginDeadline)
	}
	if !c.hasDeadline {
		return nil
	}
	c.hasDeadline = false
	return c.socket.SetReadDeadline(time.Time{})
}

// receiveError ends the connection after a read error. A client that has not logged in gets an error reply if it took
// too long.
func (c *conn) receiveError(err error) {
	late := errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, net.ErrClosed)
	switch {
	case !c.unauthenticated || !late || c.closing || c.loginUndecided():
	case c.evicted.Load():
		c.closeWithError(tooManyLogins)
	case !c.replies.shuttingDown.Load() && !c.isGuest():
		c.closeWithError(loginTimedOut)
	}
	c.closing = true
}

// protocolError ends the connection when the start of the next command cannot be found.
func (c *conn) protocolError(err error) {
	if err == parser.ErrTLS {
		c.server.warnTLS(c.socket.RemoteAddr())
	}
	if c.loginUndecided() && (err == parser.ErrLoginArguments || err == parser.ErrLoginBulkBytes) {
		c.closeWithError(usersUnconfirmed)
		return
	}
	c.closeWithError("ERR " + err.Error())
}

// closeWithError replies with an error, after which nothing more is read.
func (c *conn) closeWithError(text string) {
	c.queueDirectReplies()
	r := newRequest(c, nil, nil)
	r.fail(text)
	r.closeAfter = true
	c.pipeline.add(r)
	c.closing = true
}

// await runs the operations of a barrier immediately, for a command whose effect on the connection depends on their
// results. It reports false if the connection ends first.
func (c *conn) await(r *request, ops []store.Op) bool {
	c.registerTrackedKeys()
	call := &router.Call{Ops: ops, Partition: r.call.Partition, Linearizable: c.tracksReads(), HasLeft: r.hasLeft}
	caller := c.access.user
	if !c.awaitEach([]*router.Call{call}, func(*router.Call) { c.logFlushes(caller, call, call.Err) }) {
		return false
	}
	r.call.Ops, r.call.Results, r.call.Err = ops, call.Results, call.Err
	if call.Err != nil {
		r.lookForMore()
	}
	r.limitResults(&r.call)
	return true
}

// abort ends the connection immediately, from another goroutine.
func (c *conn) abort() {
	c.queue.abandon()
	c.replies.collectAcknowledged()
	_ = c.socket.Close()
}

// shutdown ends the connection from another goroutine, after the commands received so far have been answered.
func (c *conn) shutdown() {
	c.replies.shuttingDown.Store(true)
	c.server.unblock(c.parkedCall(), asClosed)
	interruptRead(c.socket)
}
