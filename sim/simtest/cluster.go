package simtest

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/cluster"
	"github.com/understudy-kv/understudy/sim/plan"
)

// Cluster is a simulated cluster. Its methods are safe for concurrent use by the test's goroutines.
type Cluster struct {
	t          *testing.T
	settings   Settings
	live       *cluster.Live
	driver     *driver
	running    sync.WaitGroup // the goroutines of the servers
	addresses  []string       // the Redis addresses of the initial nodes
	replicas   []string       // their replica ports
	standalone []string       // their standalone ports
	sentinels  []string       // their Sentinel ports

	mu          sync.Mutex
	clients     []*client.Client
	machines    []actors.NodeID // the simulated machines of the Go clients
	preemptions *sim.Stream
	layouts     []layoutPeriod
	routers     map[string]*router.Client // of the newest server at each standalone address
	samples     []cluster.Sample

	// Only the driver's goroutine may use the remaining fields.
	user     actors.NodeID // the simulated machine on which the test runs
	servers  map[actors.NodeID]*server
	conns    uint64  // the number of connections so far
	dialed   []*conn // the test program's ends of its connections
	balanced int     // how many connections the load balancer has forwarded
	delays   []time.Duration
	lostBy   string // the rule that dropped the newest packet, or empty
	stalls   *diskStalls

	recording *recording
}

// open starts the cluster of a plan in a test's synctest bubble.
func open(t *testing.T, r *run, rec *recording) *Cluster {
	c := &Cluster{t: t, settings: r.settings, servers: map[actors.NodeID]*server{}, stalls: newDiskStalls(), recording: rec}
	c.routers = map[string]*router.Client{}
	c.preemptions = r.plan.Seed.Stream("simtest preemptions of " + r.plan.Scenario)
	var observers []func(*sim.Event) // an observer of all events costs time at every step
	if rec != nil {
		observers = append(observers, rec.observe)
	}
	c.live = cluster.OpenAt(time.Now(), r.plan, observers...)
	c.live.World().Observe(sim.KindsOf(sim.Noted), c.tellFaults)
	c.live.World().Observe(sim.KindsOf(sim.Marked), c.recordMoves)
	c.live.World().Observe(sim.KindsOf(sim.SyncAsked, sim.SyncDone), c.stalls.observe)
	if c.settings.Samples {
		c.live.TakeSamples(c.keepSample)
	}
	for _, n := range c.live.Servers() {
		c.addresses = append(c.addresses, cluster.RedisAddress(ring.NodeID(n)))
		c.replicas = append(c.replicas, cluster.ReplicaAddress(ring.NodeID(n)))
		c.standalone = append(c.standalone, cluster.StandaloneAddress(ring.NodeID(n)))
		c.sentinels = append(c.sentinels, cluster.SentinelAddress(ring.NodeID(n)))
	}
	rec.follow(c.live.World())
	c.driver = startDriver(c.live.World(), &r.watchdog.pulse, r.plan.Seed)
	c.driver.call(0, func() {
		c.user = c.live.AddClient(func(func(string, actors.Actor) actors.Ref) {})
		c.superviseServers()
		c.live.World().At(r.watchdog.limit, func() {
			c.judge(r)
			r.watchdog.pulse.expire()
		})
	})
	t.Cleanup(c.close)
	return c
}

// tellFaults logs the faults of the cluster, interleaved with the test's own log lines.
func (c *Cluster) tellFaults(e *sim.Event) {
	fmt.Fprintf(c.t.Output(), "%9.3fs  %s\n", e.At.Seconds(), manyDecimals.ReplaceAllString(e.Text, "$1"))
}

var manyDecimals = regexp.MustCompile(`(\.\d{3})\d+`)

func round(d time.Duration) time.Duration { return d.Round(time.Millisecond) }

// judge records the result of a run, and reports any violations by the cluster itself. It must be called on the
// driver's goroutine.
func (c *Cluster) judge(r *run) {
	result := c.live.Report()
	for _, v := range result.Violations {
		c.t.Errorf("the cluster failed one of its own checks, which is a bug in Understudy: %v", v)
	}
	printHash(c.t, result.Hash)
	e := exposure{runs: 1, longest: c.driver.now(), ordered: len(result.Plan.Strikes)}
	if e.ordered > 0 {
		e.first = result.Plan.Strikes[0].At
	}
	for _, f := range result.Faults {
		e.strikes += f.Count
	}
	c.recording.stop()
	r.result, r.exposure = &result, e
}

// close shuts the cluster down when the test is over, and gives the goroutines that notice this time to exit.
func (c *Cluster) close() {
	for _, db := range c.clients {
		db.Close()
	}
	c.driver.call(0, func() {
		for _, n := range c.live.Servers() {
			if s := c.servers[n]; s != nil {
				s.crash()
			}
		}
	})
	c.running.Wait()
	c.driver.stop()
	<-c.driver.stopped
	c.live.Close()
	for _, near := range c.dialed { // the simulation has stopped, so they would not learn of the crash otherwise
		near.reset()
	}
	time.Sleep(time.Minute)
}

// Client returns a new Go client that runs on its own simulated machine. The client is closed
// when the test finishes.
func (c *Cluster) Client() *client.Client {
	var machine actors.NodeID
	h := &host{driver: c.driver, spawn: func(name string, a actors.Actor) (ref actors.Ref) {
		if machine != 0 { // the actor for the client's subscriptions
			return c.driver.world.Spawn(machine, name, a)
		}
		machine = c.live.AddClient(func(spawn func(string, actors.Actor) actors.Ref) { ref = spawn("client/1", a) })
		return ref
	}}
	//lint:ignore SA1019 programs have no use for On; the simulator does
	db, err := client.On(context.Background(), h, c.live.ClientConfig(), c.driver.wake)
	if err != nil {
		panic(err) // only a cancelled context causes an error, and this one is never cancelled
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.clients, c.machines = append(c.clients, db), append(c.machines, machine)
	return db
}

// Address returns the Redis address of a load balancer that forwards connections to running nodes.
// Connect to it with [Cluster.Dial].
func (c *Cluster) Address() string { return "10.0.0.100:6379" }

// Addresses returns the Redis addresses of the initial nodes, for Redis Cluster client libraries.
func (c *Cluster) Addresses() []string {
	return slices.Clone(c.addresses)
}

// ReplicaAddresses returns the replica ports of the initial nodes, in the order of [Cluster.Addresses]. A connection
// to one is a session, whose reads any replica may answer. The CLUSTER commands list these ports only in the
// seeds that [Config.Scaled] reduces.
func (c *Cluster) ReplicaAddresses() []string { return slices.Clone(c.replicas) }

// StandaloneAddresses returns the standalone ports of the initial nodes, in the order of [Cluster.Addresses]. Each looks
// like a single Redis server, and is also a Sentinel for the master name "mymaster".
func (c *Cluster) StandaloneAddresses() []string { return slices.Clone(c.standalone) }

// SentinelAddresses returns the Sentinel ports of the initial nodes, in the order of [Cluster.Addresses]. Each answers as
// a Redis Sentinel for the master name "mymaster", and sends clients to a standalone port.
func (c *Cluster) SentinelAddresses() []string { return slices.Clone(c.sentinels) }

// LargeBytes returns the size from which a value travels between nodes in pieces. It is 4 MiB, unless the scenario or
// [Config.Scaled] reduces it.
func (c *Cluster) LargeBytes() int { return c.live.ClientConfig().LargeBytes() }

// UnreadBytes returns a node's limit for the unread replies of all clients, or zero if it has the default. Only the
// scenario or [Config.Scaled] reduces it.
func (c *Cluster) UnreadBytes() int { return c.live.ClientConfig().LimitBytes }

// Exemptions returns the names of the exemptions that the simulator's own checks have needed so far. docs/reference/checks.md lists them.
func (c *Cluster) Exemptions() (names []string) {
	c.driver.call(0, func() { names = c.live.Report().Exemptions })
	return names
}

// Leader returns a target for [Cluster.Strike]: the node that leads the key's partition at the
// moment the fault is injected.
func (c *Cluster) Leader(key string) plan.Target { return c.live.Leader([]byte(key)) }

// Strike injects a fault now, in addition to the scenario's faults, and returns immediately:
//
//	c.Strike(plan.Strike{Kind: plan.Crash, Target: c.Leader("stock"), For: 2 * time.Second})
//
// [plan.FaultKind] lists the fault kinds and their parameters.
func (c *Cluster) Strike(s plan.Strike) {
	c.t.Helper()
	if err := c.live.Check(s); err != nil {
		c.t.Errorf("invalid fault: %v", err)
		return
	}
	c.driver.call(0, func() { c.live.Strike(s) })
}

// Injected returns the faults that have hit a target so far, so that a test can relate its outages to them. The fields
// At, For and Struck of a strike say when it began, how long it lasted and which node it hit. The absences are the
// scenario's lasting faults.
func (c *Cluster) Injected() (strikes []plan.Strike, absences []plan.Absence) {
	c.driver.call(0, func() { strikes, absences = c.live.Injected(), c.live.Absences() })
	return strikes, absences
}

// Heal ends all active faults. The scenario's later faults are still injected.
func (c *Cluster) Heal() { c.driver.call(0, c.live.Heal) }

// Faultless blocks until the scenario has injected its last fault and all faults have ended.
func (c *Cluster) Faultless() {
	time.Sleep(c.live.Duration() + time.Millisecond - c.driver.now())
}

// Marks returns how often the nodes and Go clients have reached each of their rarely executed code paths so far.
func (c *Cluster) Marks() (counts map[string]int) {
	c.driver.call(0, func() { counts = c.driver.world.Marks() })
	return counts
}
