package switches

import (
	"math"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// A style is the way in which a library treats its connections to the master.
type style string

const (
	// pooled keeps a connection until it fails, as ioredis and redis-py do.
	pooled style = "pooled"
	// following also closes all its connections, even busy ones, when it learns of another master, as go-redis does.
	following style = "following"
	// perRequest opens a connection for each request, as PHP programs do, and sends the request without a handshake.
	perRequest style = "per-request"
	// probing uses the replica port of the master's node if that answers as a master, as StackExchange.Redis may.
	probing style = "probing"
)

var styles = []style{pooled, following, perRequest, probing}

const (
	masterName = "mymaster"
	// defaultTimeout is the timeout of go-redis.
	defaultTimeout = 5 * time.Second
	retryPause     = 40 * time.Millisecond
)

// A master is a Sentinel's answer.
type master struct {
	address string
	epoch   int64 // of the Sentinel's configuration
}

// replaces reports whether m is known to be a later master than earlier.
func (m master) replaces(earlier master) bool {
	return m.address != earlier.address && m.epoch > earlier.epoch
}

// A library is the state that the connections of one application share.
type library struct {
	style   style
	timeout time.Duration
	// sentinel selects the node that the library asks, modulo the number of nodes. It changes when that node fails.
	sentinel    int
	connections []*connection
}

func newLibrary(w *driver.Workload, s style) *library {
	l := &library{style: s, timeout: defaultTimeout, sentinel: w.Rand.IntN(math.MaxInt16)}
	if !w.Conditions.Planned {
		l.timeout = driver.Pick(w.Rand, []time.Duration{300 * time.Millisecond, 500 * time.Millisecond, time.Second})
		l.timeout += 4 * w.Conditions.FarRoundTrip
	}
	if s == following {
		w.Spawn(driver.Options{Steady: true, Protocol: 2, DialTimeout: l.timeout}, l.listen)
	}
	return l
}

func sentinelOf(n driver.Node) string {
	if n.SentinelAddress == "" {
		return n.StandaloneAddress
	}
	return n.SentinelAddress
}

// findMaster asks one Sentinel after another, beginning with the one that answered last. The result is zero if none names
// a working master.
func (l *library) findMaster(c *driver.Client) master {
	nodes, first := c.Nodes(), l.sentinel
	for i := range nodes {
		address := sentinelOf(nodes[(first+i)%len(nodes)])
		o := driver.Options{Steady: true, Protocol: 2, DialTimeout: l.timeout, Address: func() string { return address }}
		visitor := c.SecondConnection(o, l.timeout)
		r := visitor.Do(driver.Read("SENTINEL", "MASTER", masterName).MayFail())
		visitor.Disconnect()
		field := func(name string) string { return string(driver.MapValue(r.Value, name).Text) }
		if field("flags") == "master" {
			m := master{net.JoinHostPort(field("ip"), field("port")), driver.Number(driver.MapValue(r.Value, "config-epoch"))}
			l.sentinel = first + i
			l.learn(m.address)
			return m
		}
	}
	return master{}
}

// listen receives +switch-master from the library's current Sentinel.
func (l *library) listen(c *driver.Client) {
	const pollTime = 250 * time.Millisecond
	handle := func(v reply.Value) (isReply bool) {
		texts := driver.Texts(v)
		if len(texts) != 3 || texts[0] != "message" {
			return true
		}
		if words := strings.Fields(texts[2]); len(words) == 5 {
			l.learn(net.JoinHostPort(words[3], words[4]))
		}
		return false
	}
	c.Timeout = l.timeout
	for ; c.Working(); c.SleepAbout(pollTime) {
		nodes, chosen := c.Nodes(), l.sentinel
		c.Address = func() string { return sentinelOf(nodes[chosen%len(nodes)]) }
		if c.Connect() && c.Converse(handle, driver.Read("SUBSCRIBE", "+switch-master")) {
			for c.Conn != nil && c.Working() && l.sentinel == chosen {
				c.Listen(pollTime, handle)
			}
		}
		c.Disconnect()
	}
}

// learn takes the address of the master from an event or an answer.
func (l *library) learn(address string) {
	if l.style != following {
		return
	}
	for _, c := range l.connections {
		if c.Conn != nil && c.master.address != address {
			c.Conn.Close() // its owner finds that when it reads or writes
		}
	}
}

// A connection is a client whose connections go to the master.
type connection struct {
	*driver.Client
	library *library
	master  master // of the newest connection
	// isLate says that the newest connection reached its master after that node had learned of its successor.
	isLate bool
	// abandoned lists the writes that may still take effect.
	abandoned []attempt
}

// An attempt is a command that was sent to a master.
type attempt struct {
	driver.Period
	command driver.Command
	way     driver.Way
	master  master
	isLate  bool // see connection
}

func (l *library) spawn(w *driver.Workload, work func(*connection)) {
	w.Spawn(driver.Options{Steady: true, Protocol: 2, DialTimeout: l.timeout}, func(client *driver.Client) {
		client.Timeout = l.timeout
		c := &connection{Client: client, library: l}
		l.connections = append(l.connections, c)
		work(c)
	})
}

// open makes one attempt to connect to the master, unless the client is connected.
func (c *connection) open() bool {
	if c.Conn != nil {
		return true
	}
	c.master = c.library.findMaster(c.Client)
	if c.master.address == "" {
		return false
	}
	c.isLate = false
	if c.library.style == probing && c.probe() {
		return true
	}
	connected := c.connectTo(c.master.address)
	c.isLate = c.KnowsSuccessor != nil && c.KnowsSuccessor(c.master.address, uint64(c.master.epoch))
	return connected
}

func (c *connection) connectTo(address string) bool {
	c.Address = func() string { return address }
	c.Failures = 0 // a pause before the attempt would make the Sentinel's answer stale
	return c.Connect()
}

// probe connects to the replica port of the master's node, and keeps the connection if it answers as a master.
func (c *connection) probe() bool {
	if !c.connectTo(c.NodeOf(c.master.address).ReplicaAddress) {
		return false
	}
	role := c.Exchange(driver.Read("SENTINEL", "MASTERS").MayFail(), driver.Read("ROLE"))[1]
	if len(role.Items) == 0 || string(role.Items[0].Text) != "master" {
		c.Disconnect()
	}
	return c.Conn != nil
}

// try sends commands once, and returns the result of the first. Unless all succeed, it abandons them.
func (c *connection) try(way driver.Way, commands ...driver.Command) (first driver.Result, ok bool) {
	if !c.open() {
		c.SleepAbout(retryPause)
		return first, false
	}
	results := c.Send(way, commands...)
	for i, r := range results {
		if r.Outcome == driver.Unknown {
			c.abandoned = append(c.abandoned, attempt{driver.Period{From: r.Began, To: r.Ended}, commands[i], way, c.master, c.isLate})
		}
		if r.IsError() && c.Conditions.Planned {
			c.Failf(PlannedPausesShort, "%s returned %s at %s", commands[i], driver.Show(r.Value), c.ConnectedTo)
		}
	}
	ok = !slices.ContainsFunc(results, func(r driver.Result) bool { return !r.OK() })
	if !ok || c.library.style == perRequest {
		c.Disconnect()
	}
	if !ok {
		c.SleepAbout(retryPause)
	}
	return results[0], ok
}

// repeat sends all commands again until all succeed. It gives up after the end of the run.
func (c *connection) repeat(way driver.Way, commands ...driver.Command) (first driver.Result, ok bool) {
	began, attempts := c.Now(), 0
	var blocked time.Duration // the timeout of a blocking command begins again with each attempt
	for !ok && !c.Canceled() && (c.Working() || c.Now() < began+defaultTimeout) {
		first, ok = c.try(way, commands...)
		attempts++
		blocked += min(first.Ended-first.Began, commands[0].Blocks)
	}
	switch pause := c.Now() - began - blocked; {
	case pause <= maxPause || !c.Conditions.Planned:
	case c.Excuses(exempt.LargePlanned, way == driver.Large && pause <= 2*maxPause):
	case c.Excuses(exempt.BusyRun, c.Conditions.Busy):
	default:
		c.Failf(PlannedPausesShort, "%s of the %s client %s took %v and %d attempts", commands[0], c.library.style, c.Name, pause, attempts)
	}
	return first, ok
}

// rest waits before the next operation, and reports whether the client should continue. During planned work the pauses
// are short, because only a command that is in flight at a switch can be harmed.
func (c *connection) rest() bool {
	const busyPause, otherPause = 20 * time.Millisecond, 150 * time.Millisecond
	switch {
	case !c.Conditions.Planned:
		return c.TakePause()
	case c.library.style == following:
		c.SleepAbout(busyPause)
	default:
		c.SleepAbout(otherPause)
	}
	return c.Working()
}
