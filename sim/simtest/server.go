package simtest

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/pubsub"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/server/resp"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/cluster"
)

// A server serves Redis clients from one start of a node until it goes down. It runs the production code on goroutines
// in the bubble.
type server struct {
	cluster        *Cluster
	node           actors.NodeID
	life           uint64
	cancel         context.CancelFunc
	redis, replica *listener
	standalone     *listener
	sentinel       *listener
	users          *resp.Users
	terminated     chan struct{} // signals a graceful shutdown

	// Only the driver's goroutine may use the remaining fields.
	listening bool
	conns     []*conn    // the server's ends of its connections
	backups   actors.Ref // see backupClient
}

// superviseServers starts a Redis server whenever a node starts.
func (c *Cluster) superviseServers() {
	for _, n := range c.live.Servers() {
		if c.driver.world.Up(n) { // a fault may have struck at time zero
			c.startServer(n, 1)
		}
	}
	c.live.WatchUsers(func(n actors.NodeID, users directory.Users, admission directory.Admission) {
		if s := c.servers[n]; s != nil {
			c.driver.wake(func() { s.users.Set(users, admission) })
		}
	})
	c.live.OnStop(c.terminate)
	c.driver.world.Observe(sim.KindsOf(sim.Restarted, sim.Crashed, sim.Paused, sim.Resumed), func(e *sim.Event) {
		if e.Node.IsClient() {
			return
		}
		s := c.servers[e.Node]
		switch e.Kind {
		case sim.Paused:
			if s != nil {
				s.pause()
			}
		case sim.Resumed:
			if s != nil {
				s.resume()
			}
		case sim.Crashed:
			if s != nil {
				s.crash()
			}
			delete(c.servers, e.Node)
		case sim.Restarted:
			c.startServer(e.Node, e.Mark)
		}
	})
}

func (c *Cluster) startServer(n actors.NodeID, life uint64) {
	ctx, cancel := context.WithCancel(context.Background())
	s := &server{
		cluster: c, node: n, life: life, cancel: cancel, users: resp.NewUsers(), terminated: make(chan struct{}, 1),
		redis: listen(cluster.RedisAddress(ring.NodeID(n))), replica: listen(cluster.ReplicaAddress(ring.NodeID(n))),
		standalone: listen(cluster.StandaloneAddress(ring.NodeID(n))), sentinel: listen(cluster.SentinelAddress(ring.NodeID(n))),
	}
	c.servers[n] = s
	c.driver.wake(func() { c.running.Go(func() { s.serve(ctx) }) })
}

// serve does what 'understudy serve' does with a node.
func (s *server) serve(ctx context.Context) {
	c := s.cluster
	h := &host{driver: c.driver, source: uint64(s.node), spawn: func(_ string, a actors.Actor) actors.Ref {
		if c.servers[s.node] != s { // the server has crashed, though ctx may not be cancelled yet
			return actors.Ref{}
		}
		return c.driver.world.Spawn(s.node, fmt.Sprintf("client/%d", s.life), a)
	}}
	config := c.live.ClientConfig()
	config.Contacts, config.Home, config.ReadsAt = []actors.NodeID{s.node}, s.node, s.node
	config.Timeout, config.SurveysLeaders = c.settings.Timeout, c.settings.StrictCluster
	store, err := router.On(ctx, h, config, c.driver.wake)
	if err != nil {
		return // the node has crashed
	}
	c.mu.Lock()
	c.routers[cluster.StandaloneAddress(ring.NodeID(s.node))] = store
	c.mu.Unlock()
	var memoryBudget int64
	if config.Scale != 0 { // the scale reduces its parts further, so that a few clients have to wait for memory
		memoryBudget = 512 << 20
	}
	redis := resp.New(resp.Config{
		Simulated: true,
		Store:     preemptedStore{store, c}, ReadDirect: store.DirectReads(s.asker), Self: uint64(s.node), Version: "simulated", Users: s.users, Directory: store,
		Confirm: store.Confirm, WatchService: store.TrackService, Router: store,
		PubSub:   pubsub.NewHub(s.sendToHub, c.driver.wake),
		Backup:   s.takeBackup,
		Hearings: func() []wire.Hearing { return s.hearings(ctx, store) },
		KeyOrder: c.settings.KeyOrder, StrictCluster: c.settings.StrictCluster,
		Scale: config.Scale, MemoryBudget: memoryBudget,
		// These are zero, which selects the defaults, unless the plan limits the load.
		MaxTotalInFlightBytes: config.LimitBytes, MaxTotalUnreadBytes: config.LimitBytes, MaxResultBytes: config.LimitBytes,
		LongValueBytes: cmp.Or(c.settings.LongValueBytes, config.LimitBytes/64),
	})
	c.running.Go(func() {
		select {
		case <-ctx.Done():
		case <-s.terminated:
			s.shutDown(ctx, redis)
		}
		redis.Close()
		if held := redis.Stats().HeldBytes; held != 0 {
			c.t.Errorf("node %v holds %d bytes for connections that have ended, which is a bug in Understudy", s.node, held)
		}
	})
	c.driver.post(uint64(s.node), func() { s.listening = c.servers[s.node] == s })
	context.AfterFunc(ctx, func() { s.standalone.Close() }) // a shutdown may be waiting for the backlog of a paused process
	c.running.Go(func() { redis.ServeReplica(s.replica) })
	c.running.Go(func() { redis.ServeStandalone(s.standalone) })
	c.running.Go(func() { redis.ServeSentinel(s.sentinel) })
	redis.Serve(s.redis)
}

// sendToHub passes a request to the node's pub/sub actor. The connections of a crashed server still close afterwards,
// and the restarted node's actor must not be told of that.
func (s *server) sendToHub(m actors.Message) {
	c := s.cluster
	c.preempt()
	s.whileRunning(func() { c.driver.world.Send(actors.Ref{Node: s.node, Name: pubsub.Name}, m) })
}

// hearings asks the server's node which other nodes it hears. The result is empty if the node does not answer.
func (s *server) hearings(ctx context.Context, store *router.Client) []wire.Hearing {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	status, _ := store.Status(ctx, s.node)
	return status.Hearings
}

// asker returns the function with which a connection queries an actor of its node directly.
func (s *server) asker(name string) func(actors.Message) bool {
	c := s.cluster
	return func(question actors.Message) bool {
		c.preempt()
		answered := false
		ask := func() {
			answered = c.servers[s.node] == s && c.live.Ask(actors.Ref{Node: s.node, Name: name}, question)
		}
		return c.driver.call(uint64(s.node), ask) && answered
	}
}

// crash ends the server together with its connections.
func (s *server) crash() {
	s.listening = false
	d := s.cluster.driver
	d.wake(s.cancel)
	for _, far := range s.conns {
		d.wake(far.reset)
		delay, _ := s.cluster.travel(far.node, far.peer.node, 0)
		learned := s.cluster.recording.crashed(far)
		d.world.After(delay, func() {
			learned()
			d.wake(far.peer.reset)
		})
	}
	s.conns = nil
}

func (s *server) listeners() []*listener {
	return []*listener{s.redis, s.replica, s.standalone, s.sentinel}
}

// pause keeps the server from accepting connections. Its kernel still establishes them.
func (s *server) pause() {
	for _, l := range s.listeners() {
		l.setPaused(true)
	}
}

// resume lets the server find the connections, bytes and ends of streams that have arrived while it was paused.
func (s *server) resume() {
	for _, far := range s.conns {
		far.peer.deliver()
	}
	for _, l := range s.listeners() {
		l.setPaused(false)
		s.cluster.driver.wake(l.signal)
	}
}

// Dial opens a simulated connection to a Redis server. Pass it to your Redis library as the dialer.
// The address of a node's Redis port, replica port, standalone port or Sentinel port reaches that node. Any other
// address reaches a load balancer, which chooses a running node.
func (c *Cluster) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	answer := make(chan *conn, 1)
	c.driver.post(0, func() {
		connected := c.recording.dialed(c.user, address)
		c.request(address, minRetryDial, func(s *conn) {
			connected(s)
			answer <- s
		})
	})
	var err error
	select {
	case s := <-answer:
		if s != nil {
			return s, nil
		}
		err = syscall.ECONNREFUSED
	case <-ctx.Done():
		err = ctx.Err()
	case <-c.driver.stopped:
		err = net.ErrClosed
	}
	at, e := netip.ParseAddrPort(address)
	if e != nil { // a host name stands for the load balancer
		at = netip.MustParseAddrPort(c.Address())
	}
	return nil, &net.OpError{Op: "dial", Net: network, Addr: net.TCPAddrFromAddrPort(at), Err: err}
}

// minRetryDial is the initial delay before a lost connection request is retransmitted. The delay doubles with each
// attempt.
const minRetryDial = time.Second

// request sends a connection request to a node until the node responds. It calls answer with the connection, or with
// nil if the node refuses it.
func (c *Cluster) request(address string, retry time.Duration, answer func(*conn)) {
	w, to := c.driver.world, c.resolve(address)
	delay, ok := c.travel(c.user, to, 0)
	if !ok {
		w.After(retry, func() { c.request(address, 2*retry, answer) })
		return
	}
	w.After(2*delay, func() {
		s := c.servers[to]
		if s == nil || !s.listening {
			c.driver.wake(func() { answer(nil) })
			return
		}
		port := s.redis
		switch address {
		case cluster.ReplicaAddress(ring.NodeID(to)):
			port = s.replica
		case cluster.StandaloneAddress(ring.NodeID(to)):
			port = s.standalone
		case cluster.SentinelAddress(ring.NodeID(to)):
			port = s.sentinel
		}
		near, far := c.connect(to, port.address)
		if !port.enqueue(far) {
			c.driver.wake(func() { answer(nil) })
			return
		}
		s.conns = append(s.conns, far)
		c.driver.wake(port.signal)
		c.driver.wake(func() { answer(near) })
	})
}

// resolve returns the node that an address refers to.
func (c *Cluster) resolve(address string) actors.NodeID {
	for _, n := range c.driver.world.Nodes() { // this includes nodes that are permanently gone
		id := ring.NodeID(n)
		ports := []string{cluster.RedisAddress(id), cluster.ReplicaAddress(id), cluster.StandaloneAddress(id), cluster.SentinelAddress(id)}
		if !n.IsClient() && slices.Contains(ports, address) {
			return n
		}
	}
	nodes := c.live.Servers()
	for range nodes {
		c.balanced++
		n := nodes[c.balanced%len(nodes)]
		if s := c.servers[n]; s != nil && s.listening && !c.paused(n) {
			return n
		}
	}
	return nodes[0]
}

// A host runs a client's actor in the world, on behalf of goroutines in the bubble.
type host struct {
	driver *driver
	source uint64
	spawn  func(name string, a actors.Actor) actors.Ref // called on the driver's goroutine
}

// Spawn starts the actor and waits for it.
func (h *host) Spawn(name string, a actors.Actor) (ref actors.Ref) {
	h.driver.call(h.source, func() { ref = h.spawn(name, a) })
	if h.source == 0 {
		h.source = uint64(ref.Node)
	}
	return ref
}

// Send sends a message to the actor. The message is lost if its node is down.
func (h *host) Send(to actors.Ref, m actors.Message) {
	h.driver.post(h.source, func() {
		if to.Node != 0 {
			h.driver.world.Send(to, m)
		}
	})
}
