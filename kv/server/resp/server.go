package resp

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/budget"
	"github.com/understudy-kv/understudy/kv/pubsub"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/scale"
)

// A Store runs the server's calls. *router.Client implements it.
type Store interface {
	// Submit starts calls and returns immediately. It retains the calls until they are done, but not the slice.
	Submit(calls []*router.Call)
	// Unblock ends the wait of a blocking call as its timeout would, unless it is done.
	Unblock(call *router.Call)
	// Map returns the newest known cluster map, or the zero map.
	Map() wire.ClusterMap
}

// A Router passes on what a server knows about its clients to its own node. *router.Client implements it.
type Router interface {
	// ReportMasterEpoch sets the master epoch in the node's status.
	ReportMasterEpoch(epoch uint64)
	// StreamClosed reports that the client of a stream has closed its connection.
	StreamClosed(stream uint64)
	// Delays returns a number that changes whenever a failure has delayed calls.
	Delays() uint64
}

// A Config configures a [Server]. A zero number selects the default.
type Config struct {
	Store Store
	// ReadDirect tries a read at this node's replica of a partition: see [router.Client.DirectReads]. If it is nil, all
	// reads are submitted to the store.
	ReadDirect func(partition int, r *router.DirectRead) bool
	// Confirm is [router.Client.Confirm]. If it is nil, linearizable direct reads need a leader with a lease.
	Confirm func(*router.Confirmation)
	// WatchService is [router.Client.WatchService]. If it is nil, the node always counts as in service.
	WatchService func(changed func(router.Service))
	// Router, unless nil, needs [router.Client.TrackService] as WatchService. Without a Router, pauses go unnoticed, and a
	// master is named although it may not know its fencing token yet. Either all nodes have one, or none.
	Router Router
	// StartDelay is how long the listeners have been open already. Clients may have given up meanwhile, as during a pause.
	StartDelay time.Duration
	// PubSub serves subscriptions and client tracking. If it is nil, their commands are refused.
	PubSub *pubsub.Hub
	// OnDirectRead, unless nil, is called with the time that the first direct read of each batch of commands took.
	OnDirectRead func(time.Duration)
	// KeyOrder keeps a pipeline's commands in order only if they share a key or hash tag.
	KeyOrder bool
	// StrictCluster makes the Redis port and the replica port redirect, count and scan as in Redis Cluster, for every connection.
	// The store should have [router.ActorConfig.SurveysLeaders].
	StrictCluster bool
	// Self is the ID of this node.
	Self uint64
	// Version is the binary's version, for INFO.
	Version string
	// MaxMemory is the node's memory limit in bytes, or zero, for INFO and CONFIG GET.
	MaxMemory int64
	// MemoryBudget is the memory that the whole node may use, in bytes. The connections live within their share of it. Zero
	// means that it is unknown, and selects the largest limits.
	MemoryBudget int64
	// DataBytes returns what counts towards that limit. It may be nil.
	DataBytes func() uint64
	// LibraryBytes returns the part of DataBytes that holds function libraries. It may be nil.
	LibraryBytes func() uint64
	// ExpiredKeys returns how many keys have expired in this node's replicas. It may be nil.
	ExpiredKeys func() uint64
	// EvictedKeys likewise returns how many keys were evicted.
	EvictedKeys func() uint64
	// Log may be nil.
	Log *slog.Logger
	// Loading reports whether the node is still reading its data from disk. If it is nil, the node is never loading.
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
	// Password reports whether a password is the node's password for the user "default". If it is nil there is none. It
	// is called for each login, by many connections at once, and must compare in constant time.
	Password func(password []byte) bool
	// PasswordOptional lets clients work without logging in. A wrong password is still refused.
	PasswordOptional bool
	// SentinelLoginOptional lets clients of the Sentinel port find the master and receive events without logging in.
	SentinelLoginOptional bool
	// LoginTimeout closes a connection that needs longer to log in, or for its TLS
	// handshake: 10 seconds by default.
	LoginTimeout time.Duration

	// MaxConnections is how many clients may be connected: 10000 by default, as in
	// Redis. MemoryBudget may allow fewer.
	MaxConnections int
	// ConnectionCeiling is the value to which CONFIG SET may raise MaxConnections. By default, it can only lower it.
	ConnectionCeiling int
	// MaxInFlight is how many commands of one connection may wait for their replies,
	// 2048 by default. Beyond it the connection is not read from.
	MaxInFlight int
	// MaxInFlightBytes is the corresponding limit for their memory. A single command may exceed it. The defaults of this and the
	// next four limits follow from MemoryBudget.
	MaxInFlightBytes int
	// MaxTotalInFlightBytes limits the commands of all connections that the store is working on, in addition to a few of each
	// connection. Beyond it connections wait for one another. Commands of more than half that size do not count.
	MaxTotalInFlightBytes int
	// MaxUnreadBytes is how many bytes of replies and commands are kept for a client that sends commands and does not read.
	// Beyond it the connection ends.
	MaxUnreadBytes int
	// MaxTotalUnreadBytes is the corresponding limit for all clients together.
	MaxTotalUnreadBytes int
	// MaxResultBytes limits the unexpectedly long results that wait to be encoded. One client may use half of it. Beyond it
	// commands are answered with an error.
	MaxResultBytes int
	// MemoryTimeout is how long the server waits for a client that holds memory before that client counts as slow: 2 seconds by
	// default. Slow clients are closed when others need their memory.
	MemoryTimeout time.Duration
	// TurnTimeout is how long an expensive write waits for the expensive writes of other connections: 10 seconds by
	// default.
	TurnTimeout time.Duration
	// IdleTimeout closes a connection that sends nothing for this long. By default, as in Redis, idle connections stay
	// open.
	IdleTimeout time.Duration
	// Simulated keeps measurements of the real process out of the commands that the server submits.
	Simulated bool
	// WriteTimeout is how long the server waits for a client whose host does not respond, or for a client that does not read the
	// last replies of a connection that has to end: 30 seconds by default. A client that is merely slow has no timeout.
	WriteTimeout time.Duration

	// Scale reduces the sizes of buffers and batches, MaxInFlight and MaxInFlightBytes. It is for simulations.
	Scale scale.Percent
	// LongValueBytes, unless zero, is the length above which GET reads a value in parts of that length, as it otherwise
	// does above [store.MaxLargeValueBytes]. It is for simulations.
	LongValueBytes int

	openHub      func(pubsub.Receiver) hubConn          // PubSub.Open, except in tests
	resume       func(*router.Call, int, *router.Error) // [router.Call.Resume], except in tests
	divide       func(*router.Call, []*router.Call)     // [router.Call.Divide], except in tests
	levelTimeout time.Duration                          // how long a connection waits for the feature level that the hub and users need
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
	if c.resume == nil {
		c.resume = (*router.Call).Resume
	}
	if c.divide == nil {
		c.divide = (*router.Call).Divide
	}
	orDefault(&c.levelTimeout, 5*time.Second)
	orDefault(&c.MaxConnections, 10_000)
	orDefault(&c.MaxInFlight, 2048)
	share := budget.DivideClients(c.MemoryBudget)
	orDefault(&c.MaxInFlightBytes, min(32<<20, share.Window/2))
	orDefault(&c.MaxTotalInFlightBytes, c.Scale.Bytes(min(256<<20, share.Window)))
	orDefault(&c.MaxTotalUnreadBytes, min(1<<30, share.Pool))
	orDefault(&c.MaxResultBytes, 2*min(512<<20, share.Pool))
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
	config          Config
	sizes           sizes
	started         time.Time
	cursors         cursorKeys
	scripts         knownScripts
	settings        settings
	clientLimits    clientLimits
	leaders         leaderHistory
	redirectedAt    atomic.Int64 // the uptime at the last MOVED, or zero
	clusterClientAt atomic.Int64 // the uptime at which a client last asked for the slots, or zero
	scannedUntil    atomic.Int64 // the uptime until which [Server.Scanned] is true
	sentinel        sentinel
	mastership      mastership
	receipts        receipts
	tlsWarning      sync.Once

	users       *Users
	userChanges semaphore // one at a time
	denials     denialLog

	memory       memory
	waits        waitMeter
	spareBytes   func() int   // spareReplyBytes, which would be allocated for each call
	scratchInUse atomic.Int32 // see [conn.takeScratch]

	heavyTurns [heavyQueues]semaphore // by partition

	lastID atomic.Uint64 // the last connection ID

	pause        atomic.Pointer[clientPause] // or nil
	outOfService atomic.Bool                 // see [router.Service]
	disturbances disturbances
	resigned     atomic.Bool          // see [Server.Resign]
	isolated     atomic.Bool          // cut off or out of service
	backupClient atomic.Pointer[conn] // the connection that receives a backup, or nil
	blocked      atomic.Int64         // connections that wait for an element
	accepted     counter
	rejected     counter
	commands     counter
	received     counter // bytes
	sent         counter // bytes
	hits         counter // reads of keys that were present
	misses       counter // reads of absent keys

	sentinelCounters sentinelCounters

	directReads counter
	failures    failureCounters
	stats       commandStats

	slowLog     slowLog
	monitors    monitorList
	subscribers atomic.Int64 // connections
	trackers    atomic.Int64 // connections with tracking on
	lostClients counter      // closed because they may have missed a message

	closes      [closeReasonCount]closeCounter
	lastPayload atomic.Pointer[sharedPayload] // of the latest long message

	mu              sync.Mutex
	listeners       []*listener
	conns           map[*conn]struct{}
	unauthenticated loginList
	closed          bool
	running         sync.WaitGroup // connections
}

// New returns a server that has no listener yet.
func New(c Config) *Server {
	c = c.withDefaults()
	c.MaxInFlight, c.MaxInFlightBytes = c.Scale.Count(c.MaxInFlight), c.Scale.Bytes(c.MaxInFlightBytes)
	s := &Server{
		config:          c,
		sizes:           scaledSizes(c.Scale),
		started:         time.Now(),
		users:           c.Users,
		conns:           map[*conn]struct{}{},
		unauthenticated: loginList{max: max(c.MaxConnections/loginShare, minLogins)},
	}
	s.memory.init(&c)
	s.adaptOwnBytes()
	s.spareBytes = s.spareReplyBytes
	s.userChanges.init(1)
	s.scripts.maxBytes, s.slowLog.maxBytes = min(frontScriptBytes, s.memory.Scripts), s.memory.SlowLog
	s.stats.init()
	s.sentinel.init(&s.config, s.publishEvent)
	s.mastership.init()
	s.receipts.init()
	s.users.server.Store(s)
	tunables := s.slowLog.init()
	if c.PubSub != nil {
		tunables["tracking-table-max-keys"] = tunable{0, 0, math.MaxInt32, func(n int64) { c.PubSub.LimitTracking(int(n)) }}
	}
	s.initClientLimits(tunables)
	s.settings.init(c, tunables)
	s.shareClients()
	for i := range s.heavyTurns {
		s.heavyTurns[i].init(maxHeavyWrites)
	}
	if c.StartDelay >= minPause {
		s.disturbances.lastAt.Store(int64(time.Nanosecond))
	}
	if c.WatchService != nil {
		c.WatchService(s.serviceChanged)
	}
	return s
}

// ErrClosed is returned by [Server.Serve] after [Server.Close] or [Server.Shutdown]. It wraps
// [net.ErrClosed].
var ErrClosed = fmt.Errorf("resp: the server is closed: %w", net.ErrClosed)

// Serve answers the clients that connect to l until the server or l is closed. It closes l.
// It may run for several listeners at once.
func (s *Server) Serve(l net.Listener) error { return s.serve(l, redisPort) }

// A portKind says how a port presents the cluster.
type portKind uint8

const (
	redisPort portKind = iota
	replicaPort
	standalonePort
	sentinelPort
)

// spawn runs f in a goroutine for which Close waits, unless the server is closed.
func (s *Server) spawn(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.closed {
		s.running.Go(f)
	}
}

func (s *Server) isClosed() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.closed
}

// accept starts a connection, or refuses it as Redis does. During shutdown a connection is closed without a reply,
// so that the client tries another node. So is a standalone connection while the node is out of service.
func (s *Server) accept(socket net.Conn, port portKind) {
	c := newConn(s, socket)
	c.port = port
	if port == replicaPort {
		c.startSession()
	}
	c.parser.Guest = c.isGuest()
	s.mu.Lock()
	if s.closed || (port == standalonePort && s.OutOfService()) {
		s.mu.Unlock()
		_ = socket.Close()
		return
	}
	_, encrypted := socket.(tlsConn)
	bytes := connectionBytes
	if encrypted {
		bytes += tlsBytes
	}
	if int64(len(s.conns)) < s.clientLimits.maxConnections.Load() && c.account.keep(bytes) {
		s.conns[c] = struct{}{}
		s.adaptOwnBytes()
		s.running.Add(1)
		s.accepted.Add(1)
		if port == sentinelPort {
			s.sentinelCounters.accepted.Add(1)
		}
		if port == standalonePort {
			s.mastership.admit(c)
		}
		go c.serve()
		s.mu.Unlock()
		return
	}
	s.mu.Unlock()
	s.rejected.Add(1)
	if port == sentinelPort {
		s.sentinelCounters.rejected.Add(1)
	}
	if encrypted {
		_ = socket.Close() // an error reply needs a handshake, which would delay other connections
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
	s.adaptOwnBytes()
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

// Shutdown calls [Server.Resign], closes all listeners, and closes each connection after answering its last pipeline.
// It returns when all connections have ended and their pops are confirmed, or when ctx ends. In that case, call [Server.Close] to
// end the remaining connections.
func (s *Server) Shutdown(ctx context.Context) error {
	s.Resign(ctx)
	drainClients(ctx, s.stop())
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

// Close closes all listeners and connections and waits until they have ended. It does not wait for commands in flight,
// which get no reply.
func (s *Server) Close() error {
	s.receipts.cancel()
	for _, c := range s.stop() {
		c.abort()
	}
	s.running.Wait()
	return nil
}

// stop closes the listeners and returns all connections. Their order is fixed, so that a simulation repeats.
func (s *Server) stop() []*conn {
	s.sentinel.stop()
	s.unpause()
	s.mu.Lock()
	s.closed = true
	for _, l := range s.listeners {
		_ = l.Close()
	}
	s.mu.Unlock()
	return s.findClients(func(*conn) bool { return true })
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
	// HeldBytes is the shared memory that commands, replies and pushes hold. It is zero after [Server.Close].
	HeldBytes int64
	// MemoryBytes is what counts against the clients' share of [Config.MemoryBudget]: HeldBytes, the connections with their
	// subscriptions and watched keys, the cached scripts and the slow log.
	MemoryBytes int64
	// ClosedStalled counts the connections that were closed because their clients were slow while others needed their memory.
	ClosedStalled uint64
	// Disconnects counts the connections that were closed because of a limit, by reason. It includes ClosedStalled.
	Disconnects [closeReasonCount]DisconnectCount
	Pushes      PushStats
	// OutOfService is [Server.OutOfService].
	OutOfService bool
}

// Stats returns what the server has done so far.
func (s *Server) Stats() Stats {
	s.mu.Lock()
	defer s.mu.Unlock()
	held := s.memory.pool.heldBytes()
	return Stats{
		Connections: len(s.conns),
		Accepted:    s.accepted.Load(),
		Rejected:    s.rejected.Load(),
		Commands:    s.commands.Load(),
		DirectReads: s.directReads.Load(),
		Denied:      s.denials.count(),
		Failures:    s.failures.load(),
		HeldBytes:   held,
		MemoryBytes: held + s.memory.pool.keptBytes.Load() + int64(s.scripts.size()+s.slowLog.size()),
		Pushes:      s.pushStats(),

		ClosedStalled: s.closes[memoryNeeded].Load(),
		Disconnects:   s.disconnectCounts(),
		OutOfService:  s.OutOfService(),
	}
}
