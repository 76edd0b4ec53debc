// Package resp lets Redis clients use the cluster: it is a server that speaks versions 2
// and 3 of the Redis protocol in front of a client of the cluster.
//
// # Any node answers any key
//
// Commands become calls of a client, which finds the leader of their keys and
// retries where that is safe. So every Redis library works with the address of any
// one node, and this package does no routing.
//
// A library that knows about Redis Cluster saves the detour: CLUSTER SLOTS, SHARDS
// and NODES tell it which node leads which slots. MOVED is sent only on a connection that
// has asked for one of these, or has declared CLIENT CAPA redirect; on any other the
// command is forwarded. Cluster libraries ask on one connection and send their
// commands on others; they are served correctly there as well, and learn of new
// leaders from the connections on which they ask. READONLY keeps reads from being
// sent elsewhere, ASKING the next command.
//
// # The replica port
//
// A connection that [Server.ServeReplica] accepts is a session of the client, so any replica
// answers its reads. The cluster commands list these ports as replicas (see replica.go).
//
// # Pipelines
//
// A connection has two goroutines. The reader parses everything that has arrived,
// turns it into calls and submits them together; the writer sends the replies in
// the order of the commands, with one write for all that are ready. All calls of a
// connection are one stream of the client, and take effect in the order they were sent
// (order.go has the exceptions). Neighbouring writes for one partition travel as
// one call. Commands that look at more than some keys (DBSIZE, SCAN,
// FLUSHALL, INFO) wait for those before them, and those behind them wait.
//
// A short read skips all this if a replica of this node can answer it at once, and if no
// earlier command of the connection that it must follow is in flight (see directReader).
//
// What a connection may have in flight is limited in number and bytes. Beyond the
// limit it is not read from, so TCP slows the client down. For a client that writes
// all its commands before it reads, replies are kept up to a limit (see backlog).
// What all connections have in flight together is limited, too, except for a little
// of each; beyond it they wait for one another. So is what they have sent of commands
// that are not complete: a connection asks for its share when a length is announced, and
// a command that gets none in time is answered OVERLOADED while its bytes are dropped.
// No memory is used for a length that is only announced.
//
// Commands count for more while their replies are long, or their work is much (see throttle).
// A blocking command holds up those behind it on its connection, and no others (see blocking.go).
//
// A value that is too long for one reply of a store is read in parts by the writer of
// the connection, which sends it only if all parts are of one version. So a connection
// has one in memory at a time, and the server limits what all of them have.
//
// Published messages, invalidations and the lines of MONITOR are pushes. They wait in a queue of their
// own, which the writer merges with the replies (see pushQueue).
//
// # What an error says
//
// The code in capitals at its beginning is what libraries act on. go-redis tries
// again after LOADING, READONLY, CLUSTERDOWN, TRYAGAIN, MASTERDOWN, NOREPLICAS and
// "ERR max number of clients reached"; ioredis after MOVED, ASK, TRYAGAIN and
// CLUSTERDOWN. So none of these is ever said of a write that may have taken effect:
//
//	router.Unavailable   CLUSTERDOWN …   nothing happened; trying again is right
//	the same, if other commands wait behind it
//	                     ERR …           nothing happened (libraries would send the
//	                                     others again too)
//	router.Overloaded    OVERLOADED …    nothing happened; trying again is right, later
//	                                     and more slowly. No library does it by itself
//	router.Unknown       UNKNOWN …       it may have taken effect; look first
//	router.Invalid       ERR …           it can never take effect
//
// docs/redis.md lists the commands and where they differ from those of Redis.
package resp

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-kv/understudy/actors/socket"
	"github.com/understudy-kv/understudy/kv/pubsub"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/wire"
)

// A Store is what the server stands in front of; a *router.Client is one.
type Store interface {
	// Submit puts calls under way and returns at once. It keeps the calls until they
	// are done, but not the slice.
	Submit(calls []*router.Call)
	// Unblock ends the wait of a blocking call as its timeout would, unless it is done.
	Unblock(call *router.Call)
	// Map returns the newest map of the cluster that is known, or the zero map.
	Map() wire.ClusterMap
}

// A Config says what a [Server] serves. Numbers that are zero stand for the
// defaults.
type Config struct {
	Store Store
	// ReadDirect tries a read at this node's replica of a partition: see [router.Client.DirectReads]. If it is nil, all
	// reads are submitted to the store.
	ReadDirect func(partition int, r *router.DirectRead) bool
	// PubSub serves subscriptions and client tracking. If it is nil, their commands are refused.
	PubSub *pubsub.Hub
	// OnDirectRead, unless nil, is told how long the first direct read of each batch of commands took.
	OnDirectRead func(time.Duration)
	// KeyOrder keeps only those commands of a pipeline in order that share a key or hash tag.
	KeyOrder bool
	// Self is the id of the node that serves.
	Self uint64
	// Version is of this program, for INFO.
	Version string
	// MaxMemory is the limit of the node in bytes, or zero, for INFO and CONFIG GET.
	MaxMemory int64
	// DataBytes returns what counts towards that limit. It may be nil.
	DataBytes func() uint64
	// Log may be nil.
	Log *slog.Logger
	// Loading reports whether the node still reads its data from disk. Nil stands for never.
	Loading func() bool
	// Hearings reports which other nodes this node hears. The replica ports of silent nodes are not offered to
	// clients. It may be nil.
	Hearings func() []wire.Hearing

	// Users are the cluster's users. If it is nil, there is only the default user.
	Users *Users
	// Directory changes the users. If it is nil, they cannot be changed through this server.
	Directory Directory
	// Backup answers redis-cli --rdb. If it is nil, that is refused.
	Backup Backup
	// Password reports whether a password is the node's password for the user "default". If it is
	// nil there is none. It is called for each login, by many connections at once, and
	// compares in constant time.
	Password func(password []byte) bool
	// PasswordOptional lets clients work without logging in. A wrong password is still refused.
	PasswordOptional bool
	// LoginTimeout closes a connection that needs longer to log in, or for its TLS
	// handshake: 10 seconds by default.
	LoginTimeout time.Duration

	// MaxConnections is how many clients may be connected: 10000 by default, as in
	// Redis.
	MaxConnections int
	// MaxInFlight is how many commands of one connection may wait for their replies,
	// 1024 by default. Beyond it the connection is not read from.
	MaxInFlight int
	// MaxInFlightBytes is the same in bytes of their arguments, 32 MiB by default. A
	// single command may exceed it.
	MaxInFlightBytes int
	// MaxTotalInFlightBytes is how many bytes the commands in flight of all connections may have
	// together, 256 MiB by default, beside the 64 KiB that each connection has to itself.
	// Beyond it connections wait for one another. A single command may exceed it. As many
	// bytes may be received of commands that are not complete, or not in flight yet.
	MaxTotalInFlightBytes int
	// MaxUnreadBytes is how many bytes of replies are kept for a client that sends commands and
	// does not read, 512 MiB by default. Beyond it the connection ends.
	MaxUnreadBytes int
	// MaxTotalUnreadBytes is the same of all clients together: by default 1 GiB, or a quarter of
	// the memory limit of the Go runtime if that is less.
	MaxTotalUnreadBytes int
	// MaxResultBytes is how many bytes of results may wait behind those replies, for one client half of
	// it. The default is that of MaxTotalUnreadBytes. Beyond it commands are answered with an error.
	MaxResultBytes int
	// MemoryTimeout is how long a connection waits for memory for a command that it is
	// about to receive, or for replies that its client does not take: 2 seconds by default.
	// It may hold memory for the beginning of that command, for which others may wait, so it
	// must not wait for ever.
	MemoryTimeout time.Duration
	// TurnTimeout is how long an expensive write waits for those of other connections: 10 seconds by default.
	TurnTimeout time.Duration
	// IdleTimeout closes a connection that sends nothing for so long. By default, as
	// in Redis, none is closed.
	IdleTimeout time.Duration
	// WriteTimeout closes a connection that does not take 256 KiB of replies in so
	// long: 30 seconds by default.
	WriteTimeout time.Duration

	openHub      func(pubsub.Receiver) hubConn // PubSub.Open, except in tests
	levelTimeout time.Duration                 // how long a connection waits for the feature level of the hub and of users
}

func (c Config) withDefaults() Config {
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	if c.Loading == nil {
		c.Loading = func() bool { return false }
	}
	if c.Users == nil {
		c.Users = onlyDefaultUser()
	}
	if c.Hearings == nil {
		c.Hearings = func() []wire.Hearing { return nil }
	}
	if c.openHub == nil {
		c.openHub = func(r pubsub.Receiver) hubConn { return c.PubSub.Open(r) }
	}
	orDefault(&c.levelTimeout, 5*time.Second)
	orDefault(&c.MaxConnections, 10_000)
	orDefault(&c.MaxInFlight, 1024)
	orDefault(&c.MaxInFlightBytes, 32<<20)
	orDefault(&c.MaxTotalInFlightBytes, 256<<20)
	forReplies := int(min(1<<30, debug.SetMemoryLimit(-1)/4))
	orDefault(&c.MaxTotalUnreadBytes, forReplies)
	orDefault(&c.MaxResultBytes, forReplies)
	orDefault(&c.MaxUnreadBytes, min(512<<20, c.MaxTotalUnreadBytes))
	orDefault(&c.MemoryTimeout, 2*time.Second)
	orDefault(&c.TurnTimeout, 10*time.Second)
	orDefault(&c.WriteTimeout, 30*time.Second)
	orDefault(&c.LoginTimeout, 10*time.Second)
	return c
}

func orDefault[T int | time.Duration](v *T, otherwise T) {
	if *v == 0 {
		*v = otherwise
	}
}

// A Server answers Redis clients. It is safe for concurrent use.
type Server struct {
	config     Config
	started    time.Time
	cursors    cursorKeys
	scripts    knownScripts
	settings   settings
	leaders    leaderHistory
	tlsWarning sync.Once

	users       *Users
	userChanges budget // one at a time
	denials     denialLog

	// Memory that all connections share.
	incoming      budget // for commands that are being received, or wait for memory of inFlight
	inFlight      budget // for commands
	longValues    budget
	unreadReplies budget
	resultBytes   atomic.Int64 // of all throttles

	heavyTurns [heavyQueues]budget // by partition

	lastID atomic.Uint64 // of connections

	sendingBackup atomic.Bool
	blocked       atomic.Int64 // connections that wait for an element
	accepted      counter
	rejected      counter
	commands      counter
	received      counter // bytes
	sent          counter // bytes
	hits          counter // reads of keys that were there
	misses        counter // reads of absent keys

	directReads counter
	failures    failureCounters

	slowLog     slowLog
	monitors    monitorList
	pushBytes   atomic.Int64 // of all push queues
	subscribers atomic.Int64 // connections
	trackers    atomic.Int64 // connections with tracking on
	slowClients counter      // closed because they did not read their pushes
	lostClients counter      // closed because they may have missed a message

	mu              sync.Mutex
	listeners       map[net.Listener]struct{}
	conns           map[*conn]struct{}
	unauthenticated loginList
	closed          bool
	running         sync.WaitGroup // connections
}

// New returns a server that has no listener yet.
func New(c Config) *Server {
	c = c.withDefaults()
	s := &Server{
		config:          c,
		started:         time.Now(),
		users:           c.Users,
		userChanges:     budget{free: 1},
		longValues:      budget{free: maxLongBytes},
		inFlight:        budget{free: int64(c.MaxTotalInFlightBytes)},
		incoming:        budget{free: int64(c.MaxTotalInFlightBytes)},
		unreadReplies:   budget{free: int64(c.MaxTotalUnreadBytes)},
		listeners:       map[net.Listener]struct{}{},
		conns:           map[*conn]struct{}{},
		unauthenticated: loginList{max: max(c.MaxConnections/loginShare, minLogins)},
	}
	s.users.server.Store(s)
	tunables := s.slowLog.init()
	if c.PubSub != nil {
		tunables["tracking-table-max-keys"] = tunable{0, 0, math.MaxInt32, func(n int64) { c.PubSub.LimitTracking(int(n)) }}
	}
	s.settings.init(c, tunables)
	for i := range s.heavyTurns {
		s.heavyTurns[i].free = maxHeavyWrites
	}
	return s
}

// ErrClosed is returned by [Server.Serve] after [Server.Close] or [Server.Shutdown]. It wraps
// [net.ErrClosed].
var ErrClosed = fmt.Errorf("resp: the server is closed: %w", net.ErrClosed)

// Serve answers the clients that connect to l until the server or l is closed. It closes l.
// It may run for several listeners at once.
func (s *Server) Serve(l net.Listener) error { return s.serve(l, false) }

func (s *Server) serve(l net.Listener, replicaPort bool) error {
	defer l.Close()
	if !s.addListener(l) {
		return ErrClosed
	}
	defer s.removeListener(l)
	for wait := time.Duration(0); ; {
		accepted, err := l.Accept()
		switch {
		case err == nil:
			wait = 0
			s.accept(socket.Wrap(accepted), replicaPort)
		case s.isClosed():
			return ErrClosed
		case errors.Is(err, net.ErrClosed):
			return fmt.Errorf("resp: accept: %w", err)
		default: // too many open files, for example
			wait = min(2*wait+5*time.Millisecond, time.Second)
			s.config.Log.Warn("cannot accept a Redis client", "error", err, "retry", wait)
			time.Sleep(wait)
		}
	}
}

func (s *Server) addListener(l net.Listener) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.closed {
		s.listeners[l] = struct{}{}
	}
	return !s.closed
}

func (s *Server) removeListener(l net.Listener) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.listeners, l)
}

func (s *Server) isClosed() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.closed
}

// accept starts a connection, or refuses it as Redis does. A connection that arrives during shutdown is closed
// without a reply, so that the client tries another node.
func (s *Server) accept(socket net.Conn, replicaPort bool) {
	c := newConn(s, socket)
	if replicaPort {
		c.startSession()
	}
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		_ = socket.Close()
		return
	}
	if len(s.conns) < s.config.MaxConnections {
		s.conns[c] = struct{}{}
		s.running.Add(1)
		s.accepted.Add(1)
		go c.serve()
		s.mu.Unlock()
		return
	}
	s.mu.Unlock()
	s.rejected.Add(1)
	if _, encrypted := socket.(tlsConn); encrypted {
		_ = socket.Close() // an error takes a handshake, for which others would wait
		return
	}
	// One short write into an empty send buffer: it does not block.
	_ = socket.SetWriteDeadline(time.Now().Add(time.Second))
	_, _ = socket.Write([]byte("-ERR max number of clients reached\r\n"))
	_ = socket.Close()
}

// removeConn is called by a connection when it has ended.
func (s *Server) removeConn(c *conn) {
	s.mu.Lock()
	delete(s.conns, c)
	s.unauthenticated.remove(c)
	s.mu.Unlock()
	s.running.Done()
}

// warnTLS logs once that a client uses TLS where this server does not.
func (s *Server) warnTLS(client net.Addr) {
	s.tlsWarning.Do(func() {
		s.config.Log.Warn("a Redis client is using TLS, but this node is not: give the node certificates, or connect without TLS; this is "+
			"logged only once", "address", client.String())
	})
}

// Shutdown closes all listeners, and each connection behind the replies to what has
// been read from it. It returns when all have ended, or when ctx has: then [Server.Close]
// ends the others.
func (s *Server) Shutdown(ctx context.Context) error {
	s.stop((*conn).shutdown)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		s.running.Wait()
	}()
	select {
	case <-ended:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Close closes all listeners and connections and waits until they have ended. What
// is in flight is not waited for: its clients get no answer.
func (s *Server) Close() error {
	s.stop((*conn).abort)
	s.running.Wait()
	return nil
}

// stop closes the listeners and tells every connection to end.
func (s *Server) stop(tell func(*conn)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	for l := range s.listeners {
		_ = l.Close()
	}
	for c := range s.conns {
		tell(c)
	}
}

// Stats counts what a server has done since it started.
type Stats struct {
	Connections int    // open now
	Accepted    uint64 // connections
	Rejected    uint64 // connections, because there were too many
	Commands    uint64
	DirectReads uint64 // commands that a replica of this node answered without a message
	Denied      uint64 // commands and logins that the users' rules or passwords did not permit
	Failures    Failures
	Pushes      PushStats
}

// Stats returns what the server has done so far.
func (s *Server) Stats() Stats {
	s.mu.Lock()
	defer s.mu.Unlock()
	return Stats{
		Connections: len(s.conns),
		Accepted:    s.accepted.Load(),
		Rejected:    s.rejected.Load(),
		Commands:    s.commands.Load(),
		DirectReads: s.directReads.Load(),
		Denied:      s.denials.count(),
		Failures:    s.failures.load(),
		Pushes:      s.pushStats(),
	}
}
