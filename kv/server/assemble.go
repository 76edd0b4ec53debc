package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/actors/disk"
	"github.com/understudy-kv/understudy/actors/hollywood"
	"github.com/understudy-kv/understudy/actors/tcp"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/budget"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/pubsub"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/server/admin"
	"github.com/understudy-kv/understudy/kv/server/internal/goclients"
	"github.com/understudy-kv/understudy/kv/server/resp"
	"github.com/understudy-kv/understudy/kv/server/status"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/ring"
)

// open starts all parts of a node. After an error, [Server.close] stops those that were started.
func (s *Server) open(ctx context.Context) (err error) {
	c := &s.config
	if len(c.shape.Members) == 0 {
		if err := awaitIdentity(ctx, *c); err != nil {
			return err
		}
	}
	if err := c.identify(ctx); err != nil {
		return err
	}
	nodes := 1
	if c.local {
		nodes = len(c.shape.Members)
	} else if err := c.checkRivals(ctx); err != nil {
		return err
	}
	files, err := shareDescriptors(c.stored, nodes)
	if err != nil {
		return err
	}
	maxClients := cmp.Or(c.tuning.MaxClients, maxRedisClients)
	files.warn(c.log, maxClients)
	share := budget.DividePeers(c.memoryBudget)
	files.peers.TotalBytes, files.peers.IncomingBytes, files.peers.ClientBytes = share.Queues, share.Incoming, share.Connections
	if s.ports, err = c.openPorts(); err != nil {
		return err
	}
	openedAt := time.Now()
	if err := s.openDirectory(); err != nil {
		return err
	}
	users := resp.NewUsers()
	if err := s.assemble(*c, s.ports.peers, files.peers, users); err != nil {
		return err
	}
	self := actors.NodeID(c.self.ID)
	s.router = &nodeRouter{Engine: s.engine, mapForClients: c.mapForClients, memoryBudget: c.memoryBudget, strictCluster: c.strictCluster}
	if s.router.Client, err = router.Attach(ctx, s.router, self, router.Config{Timeout: c.tuning.RedisTimeout}); err != nil {
		return err
	}
	s.oldClients.setAskMembers(func() map[ring.NodeID]wire.NodeStatus { return status.Observe(s.life, s.router).Answers })
	s.monitor = admin.StartMonitor(s.router, self, func() { s.engine.Send(actors.Ref{Node: self, Name: wire.Name}, node.CaughtUp{}) })
	s.running.Go(func() { s.discovery.watch(s.life, s.monitor) })
	s.running.Go(func() { s.discovery.patrol(s.life) })
	s.running.Go(func() { s.discovery.announce(s.life, s.router, s.monitor) })
	s.running.Go(func() { s.credentials.run(s.life) })
	s.running.Go(func() { s.links.Run(s.life) })
	s.store.Watch(s.diskFailed)
	password, optional := c.security.redisLogin()
	var store resp.Store = s.router.Client
	var onDirectRead func(time.Duration)
	if s.exporter != nil {
		store, onDirectRead = s.exporter.ObserveCommands(store), s.exporter.ObserveDirectRead
	}
	s.redis = resp.New(resp.Config{
		Store: store, Self: c.self.ID, Version: c.version(), Log: c.log, KeyOrder: c.keyOrder, StrictCluster: c.strictCluster,
		MaxConnections: min(maxClients, files.redis), ConnectionCeiling: files.redis, IdleTimeout: c.tuning.IdleTimeout,
		ReadDirect: s.router.DirectReads(s.engine.WaitingAsker), Confirm: s.router.Confirm, OnDirectRead: onDirectRead,
		PubSub:   pubsub.NewHub(func(m actors.Message) { s.engine.Send(actors.Ref{Node: self, Name: pubsub.Name}, m) }, nil),
		Password: password, PasswordOptional: optional, MaxMemory: c.maxMemory, Users: users, Directory: s.router.Client,
		MemoryBudget: c.memoryBudget, SentinelLoginOptional: c.security.sentinelLoginOptional(),
		Backup:       s.takeBackup,
		WatchService: s.watchService,
		Router:       s.router.Client,
		StartDelay:   time.Since(openedAt),
		DataBytes:    func() uint64 { return s.monitor.State().DataBytes() },
		LibraryBytes: func() uint64 { return s.monitor.State().LibraryBytes() },
		EvictedKeys:  func() uint64 { return s.monitor.State().EvictedKeys() },
		ExpiredKeys:  func() uint64 { return s.monitor.State().ExpiredKeys() },
		Loading:      func() bool { return s.monitor.State().Loading() },
		Hearings:     func() []wire.Hearing { return s.monitor.State().Hearings },
	})
	s.reportMemory()
	meters := admin.Meters{FrontEnd: s.redis.Waits, Router: s.router.Waits}
	if e, ok := s.exporter.(admin.LatencyExporter); ok {
		meters.Latency = e.Latency
	}
	s.monitor.SetMeters(meters)
	s.counted.Store(s.redis)
	s.serveHTTP(*c, s.ports.health, files.http)
	s.serveRedis(s.ports.redis, (*resp.Server).Serve)
	for i, l := range s.ports.optional {
		if l != nil {
			s.serveRedis(l, optionalPorts[i].serve)
		}
	}
	return nil
}

// serveRedis answers Redis clients at one port until the node stops.
func (s *Server) serveRedis(l net.Listener, serve func(*resp.Server, net.Listener) error) {
	c := &s.config
	s.running.Go(func() {
		if err := serve(s.redis, c.security.listener(l, c.log)); err != nil && !errors.Is(err, net.ErrClosed) {
			c.failed(fmt.Errorf("serving Redis clients: %w", err))
		}
	})
}

// close stops the parts of a node: first the requests, then the messages, then the disk.
func (s *Server) close() {
	if s.redis != nil {
		s.redis.Close()
	}
	s.running.Wait()
	if s.http != nil {
		s.http.Close()
	}
	if s.monitor != nil {
		s.monitor.Close()
	}
	if s.router != nil && s.router.Client != nil {
		s.router.Close()
	}
	if s.engine != nil {
		s.engine.Stop()
	}
	if s.transport != nil {
		s.transport.Close()
		s.flushes.close()
	}
	s.ports.close()
	if s.store != nil {
		s.store.Close()
	}
}

// openDirectory locks the data directory, and updates the notes for the next start.
func (s *Server) openDirectory() (err error) {
	c := &s.config
	if s.store, err = disk.Open(c.dir, disk.Identity{Cluster: c.stored.Cluster, Node: actors.NodeID(c.self.ID)}); err != nil {
		return err
	}
	if err := c.chooseMemoryLimit(s.store); err != nil {
		return err
	}
	if !c.embedded() && c.process.OnOpen != nil {
		if err := c.process.OnOpen(s.store); err != nil {
			return err
		}
	}
	c.recordAddresses(s.store)
	return nil
}

// assemble starts the node's actors on a real disk and a real network.
func (s *Server) assemble(c nodeConfig, peers net.Listener, limits tcp.Limits, users *resp.Users) (err error) {
	if c.metrics != nil {
		s.exporter = c.metrics()
		s.store.Observe(s.exporter.ObserveSync)
	}
	s.engine, err = hollywood.New(hollywood.Config{
		Node: actors.NodeID(c.self.ID), Storage: s.store, Log: c.log,
		Halt:  func(err error) { c.failed(fmt.Errorf("data directory %s: %w", c.dir, err)) },
		Panic: func(p hollywood.Panic) { c.failed(&describedError{p.String(), []error{ErrPanic}}) },
	})
	if err != nil {
		return err
	}
	s.store.SetVisit(s.engine.Visit)
	old := newOldClients(c.stored, c.log)
	s.oldClients = old
	hashing := &hashingClients{clients: map[actors.NodeID]bool{}}
	hashing.setMap(c.stored)
	if err := s.connect(c, peers, limits, old, hashing); err != nil {
		return err
	}
	config := c.tuning.apply(node.Default(c.startMap()))
	config.MaxMemory, config.MemoryBudget = int(c.maxMemory), c.memoryBudget
	config.HoldLevel, config.Files = c.holdLevel, disk.Sealed(c.dir)
	config.PeerPortOpen, config.RedisPortOpen = c.security.openPorts()
	config.OnMap = func(m ring.Map) {
		old.setMap(m)
		hashing.setMap(m)
		s.discovery.setMap(m)
	}
	config.OldClients, config.HashingClients = old.report, hashing.report
	s.links, s.credentials = tcp.NewLinkWatch(s.transport), newCredentialWatch(c)
	config.TestLink, config.DiskStalled = s.addLinkFault, s.store.Stalled
	version, started := c.version(), time.Now()
	reuse := secretReuse{secret: c.security.peers.Secret}
	password, optional := c.security.redisLogin()
	config.Process = func() wire.ProcessStatus {
		p := wire.ProcessStatus{
			Version: version, Uptime: time.Since(started), SecretUser: reuse.user(), NoPasswordFile: password == nil || optional,
			DirectoryDeleted: s.store.Deleted(), MissingFile: s.store.MissingFile(), Credentials: s.credentials.status(),
			MemoryBudget: uint64(c.memoryBudget), AutomaticLimit: c.automaticLimit, StrictCluster: c.strictCluster,
		}
		if !c.embedded() && c.process.ReducedMemory != nil {
			p.ReducedMemory = uint64(c.process.ReducedMemory())
		}
		if redis := s.counted.Load(); redis != nil {
			p.Commands, p.Failures = redis.Totals()
			p.ResetDeliveries, p.StalledDeliveries = redis.UnacknowledgedDeliveries()
			p.OutOfService, p.HasClusterClients = redis.OutOfService(), redis.HasClusterClients()
			p.Waits = s.monitor.State().CommandWaits // the monitor starts before the front end
		}
		s.goClients.Totals().Summarize(&p)
		return p
	}
	config.Scanned = func() bool {
		redis := s.counted.Load()
		return redis != nil && redis.Scanned()
	}
	config.Users, config.UsersDamaged = c.users, c.usersDamaged
	config.OnUsers = func(current directory.Users, admission directory.Admission) {
		reuse.setUsers(current)
		users.Set(current, admission)
	}
	config.OnLongJob = func() {
		if !c.embedded() && c.process.OnLongJob != nil {
			c.process.OnLongJob()
		}
		yieldCPU()
	}
	if !c.embedded() {
		config.OnShrunk, config.IsMemoryShort = c.process.OnShrunk, isHeapNearlyFull
	}
	config.MapForClients, config.Gate, config.OnRemoved = c.mapForClients, s.gate, s.retire
	s.engine.Spawn(wire.Name, node.New(config))
	s.engine.Spawn(discoveryName, s.discovery)
	return nil
}

// addLinkFault adds the result of the transport's link probes to the report about another node.
func (s *Server) addLinkFault(h *wire.Hearing) {
	if err := s.links.Fault(h.Node); errors.Is(err, tcp.ErrLargePacketsLost) {
		h.LosesLargePackets = true
	} else if err != nil {
		h.ConnectError = err.Error()
	}
}

// mapForClients returns m with the addresses that clients should use. A local cluster knows them before the directory
// group does. Another local cluster, which has the same id, may now be listening on this cluster's previous ports.
func (c nodeConfig) mapForClients(m ring.Map) ring.Map {
	if !c.local {
		return m
	}
	return withAddresses(m, c.shape.Listed)
}

// strayRedis is the error that a Redis client receives if it connects to the peer port.
const strayRedis = "-ERR this is the peer port, for nodes and Go clients: connect to the Redis port, such as 7000 when the peer port is 7100\r\n"

// transportConfig adds the settings that the peer port has both before and after the process joins.
func (c nodeConfig) transportConfig(t tcp.Config) tcp.Config {
	t.TLS, t.Secret, t.SecretOptional = c.security.peers.TLS, c.security.peers.Secret, c.security.peers.SecretOptional
	t.Foreign, t.Log = strayRedis, c.log
	return t
}

// connect creates the TCP transport and attaches it to the actor engine.
func (s *Server) connect(c nodeConfig, peers net.Listener, limits tcp.Limits, old *oldClients, hashing *hashingClients) (err error) {
	// The transport needs the addresses from the start, because it checks certificates against them.
	addresses := map[actors.NodeID]string{}
	for _, m := range withAddresses(c.stored, c.shape.Listed).Members {
		addresses[actors.NodeID(m.ID)] = m.Address
	}
	s.flushes, s.goClients = newFlushWatch(c.log), goclients.NewMeter()
	deliver := func(from, to actors.Ref, m actors.Message) {
		if old.admit(from, to, m) && hashing.admit(from, to, m) {
			s.flushes.received(from.Node, to, m)
			s.goClients.Received(from.Node, to, m)
			s.engine.Deliver(from, to, m)
		}
	}
	s.gate = s.newGate(c, deliver)
	old.mu.Lock() // messages may arrive before old.network is set
	defer old.mu.Unlock()
	hashing.mu.Lock()
	defer hashing.mu.Unlock()
	s.transport, err = tcp.New(c.transportConfig(tcp.Config{
		Node:        actors.NodeID(c.self.ID),
		Cluster:     c.network(),
		Incarnation: s.store.Incarnation(),
		Directory:   s.store.Directory(),
		Listener:    peers,
		Limits:      limits,
		Peers:       addresses,
		Codec:       node.Codec{},
		Deliver:     deliver,
		Admit:       s.admitGuest,
		Visit:       s.engine.Visit,
		OnRefused: func(id actors.NodeID) {
			s.engine.Send(actors.Ref{Node: actors.NodeID(c.self.ID), Name: wire.Name}, peer.NodeEnded{Node: id})
			if redis := s.counted.Load(); redis != nil {
				redis.NodeRefused(ring.NodeID(id))
			}
		},
	}))
	if err == nil {
		old.network, hashing.network = s.transport, s.transport
		s.engine.SetTransport(explainingTransport{meteredTransport{s.flushes.attach(s.transport), s.goClients, s.gate}, hashing})
		s.discovery = newDiscovery(c, s.transport, func(m actors.Message) {
			s.engine.Send(actors.Ref{Node: actors.NodeID(c.self.ID), Name: wire.Name}, m)
		})
	}
	return err
}

// A meteredTransport shows the messages that it sends to the meter of Go clients, and to the gate.
type meteredTransport struct {
	watchedTransport
	meter *goclients.Meter
	gate  *node.Gate
}

// Queue implements hollywood.Transport.
func (t meteredTransport) Queue(from, to actors.Ref, m actors.Message) {
	t.meter.Sent(to.Node, m)
	if to.Node.IsClient() {
		t.gate.Sent(to.Node, m)
	}
	t.watchedTransport.Queue(from, to, m)
}

// serveHTTP serves the node's status page and health checks, unless l is nil.
func (s *Server) serveHTTP(c nodeConfig, l net.Listener, connections int) {
	if l == nil {
		return
	}
	config := admin.Config{Monitor: s.monitor, Password: c.security.profileLogin(), Connections: connections, Log: c.log}
	config.OutOfService, config.Stopping = s.redis.OutOfService, s.notice.FailsCheck
	if s.exporter != nil {
		config.Metrics = s.exporter.Handler(admin.Node{
			Version: c.version(), Directory: c.dir, Monitor: s.monitor, Redis: s.redis.Stats, Peers: s.transport.Stats,
			DeadLetters: s.engine.DeadLetters, Certificate: c.security.files.CertFile, Expiry: c.security.expiry(),
			GoClients: s.goClients.Totals,
		})
	}
	if !c.embedded() {
		config.Profiles = c.process.Profiles
	}
	s.http, s.httpAddr = config.Serve(l), l.Addr().String()
}

// A nodeRouter is the router that runs on a node's own engine.
type nodeRouter struct {
	*router.Client
	*hollywood.Engine
	actor         actors.Ref
	mapForClients func(ring.Map) ring.Map
	memoryBudget  int64
	strictCluster bool
}

// Spawn implements [router.Host].
func (r *nodeRouter) Spawn(name string, a actors.Actor) actors.Ref {
	r.actor = r.Engine.Spawn(name, a)
	return r.actor
}

// MapForClients applies [nodeConfig.mapForClients] to the maps that arrive from other nodes.
func (r *nodeRouter) MapForClients(m ring.Map) ring.Map { return r.mapForClients(m) }

// MemoryBudget lets the router fit its writes in flight to the node's budget.
func (r *nodeRouter) MemoryBudget() int64 { return r.memoryBudget }

// SurveysLeaders makes all nodes agree quickly on the masters of the slots, if their counts and scans depend on that.
func (r *nodeRouter) SurveysLeaders() bool { return r.strictCluster }

// submitAdmin sends a command to the directory group. Unlike [router.Client.Admin], it returns as soon as ctx ends,
// because the actor of a failed node would never confirm the cancellation.
func (r *nodeRouter) submitAdmin(ctx context.Context, command directory.Command) error {
	done := make(chan error, 1)
	r.Send(r.actor, &router.AdminCall{Command: command, Done: func(c *router.AdminCall) { done <- c.Err }})
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
