// Package applications is the workload that checks availability. Each application writes, takes jobs from a queue and
// listens to a channel, on one connection each. Like a client library, it keeps a connection until that breaks or times
// out, whatever errors it returns. Only then does it ask a Sentinel or its load balancer for a node.
//
// The ways to find a node are in discovery.go, the workers that block for a long time in idle.go, and the checks in
// check.go. events.go has the subscribers of the Sentinel port and failovers.go its operator, with their checks.
// ballast.go fills the memory of clusters that have a limit.
package applications

import (
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// applications is the state that all applications share.
type applications struct {
	serviceHistory
	// counters are the keys that all applications increment. They are spread over the partitions.
	counters []string
	// over is set when the clients must stop, which can be later than in other workloads.
	over bool
	// oneLibrary is set if all applications share one library's list of Sentinels. No client then visits the Sentinel port or
	// the standalone port of a node that this library would not ask, because a visit might prompt the node to replace the master.
	oneLibrary bool
	// lastSentinel is the node that has last named a master to an application.
	lastSentinel driver.Node
}

// An application has the settings that its connections share.
type application struct {
	*applications
	name string
	// timeout is how long it waits for a reply.
	timeout time.Duration
	// first, unless empty, is the address of its first connections.
	first string
	// locate returns the address for a new connection of a client, or "" if it finds none.
	locate func(*driver.Client) string
	// reconnects is set if it opens a connection for each request, as PHP programs do.
	reconnects bool
}

const (
	// requestPause is the time between two requests of an application.
	requestPause = 250 * time.Millisecond
	// pollTime is how long a worker blocks, and how long a subscriber listens before it sends PING.
	pollTime = time.Second
	// These are the timeouts of applications. An impatient application times out at a node that has no leader, and
	// leaves it. A patient application outlasts the node's own timeout, receives an error and stays. Both timeouts let
	// TCP retransmit the first packet of a connection twice.
	impatient, patient = 3500 * time.Millisecond, 6 * time.Second
	// returnTime is how long the applications watch a node that has returned at the end of the faults.
	returnTime = 4 * time.Second
)

// Name is the name of the workload that checks availability.
const Name = "applications"

// Run runs the workload and checks its history.
func Run(w *driver.Workload) {
	const counters = 8
	a := &applications{oneLibrary: w.Rand.IntN(2) == 0}
	for i := range counters {
		a.counters = append(a.counters, fmt.Sprint(w.Name, ":counter:", i))
	}
	if a.oneLibrary {
		w.Spawn(driver.Options{Steady: true}, a.deployOneLibrary)
	} else {
		w.Spawn(driver.Options{Steady: true}, a.deploy)
	}
	if w.Conditions.MemoryBytes > 0 && !w.Conditions.Filled {
		w.Spawn(driver.Options{Steady: true}, a.carryBallast)
	}
	idle := &idleWorkers{applications: a}
	if !w.Excuses(exempt.SmallData, w.Conditions.MemoryBytes > 0) { // their queues would fill the memory
		w.Spawn(driver.Options{Steady: true}, idle.employ)
	}
	if !w.Conditions.Calm && !a.oneLibrary && w.Rand.IntN(2) == 0 { // the other runs allow no switch without a fault
		w.Spawn(driver.Options{Steady: true}, a.orderFailovers)
	}

	a.awaitEnd(w)
	w.Join()
	w.Spawn(driver.Options{Steady: true}, idle.findJobs)
	w.Join()
	a.faults = w.InjectedFaults() // a node may have left since the clients were told to stop
	a.addHandovers()
	w.Fail(a.check()...)
	w.Report.Pauses = a.longestPauses()
	w.Require(slices.ContainsFunc(a.tracks, func(t *serviceTrack) bool { return len(t.served) > 0 }), "no application was served")
}

// deploy starts the applications. Any node may have been the master when an application started, so each node gets an
// application of its own, even if it joins later. A fault of any node then affects some application.
func (a *applications) deploy(c *driver.Client) {
	const maxNodes = 7
	w, b := c.Workload, &balancer{}
	anyTimeout := func() time.Duration { return driver.Pick(c.Rand, []time.Duration{impatient, patient, patient}) }
	a.start(w, &application{name: "sentinel-per-request", timeout: anyTimeout(), locate: a.throughSentinels(w, trusting), reconnects: true})
	a.start(w, &application{name: "balanced", timeout: patient, locate: b.next})
	a.start(w, &application{name: "balanced-per-request", timeout: anyTimeout(), locate: b.next, reconnects: true})
	for known := map[driver.Node]bool{}; a.continues(c); c.SleepAbout(time.Second) {
		for _, node := range c.Nodes() {
			if known[node] {
				continue
			}
			known[node] = true
			w.Spawn(driver.Options{Steady: true}, func(c *driver.Client) { a.pollHealth(c, b, node) })
			a.observe(w, node)
			if len(known) <= maxNodes {
				locate := a.throughSentinels(w, driver.Pick(c.Rand, []sentinelStyle{asking, listing}))
				a.start(w, &application{name: fmt.Sprint("sentinel-", len(known)), timeout: anyTimeout(), first: node.StandaloneAddress, locate: locate})
			}
		}
	}
}

// deployOneLibrary starts applications that ask the next Sentinel only if the previous one names no master.
func (a *applications) deployOneLibrary(c *driver.Client) {
	w := c.Workload
	locate := a.throughSentinels(w, driver.Pick(c.Rand, []sentinelStyle{asking, listing}))
	a.start(w, &application{name: "sentinel-patient", timeout: patient, locate: locate})
	a.start(w, &application{name: "sentinel-impatient", timeout: impatient, locate: locate})
	a.start(w, &application{name: "sentinel-per-request", timeout: patient, locate: locate, reconnects: true})
	for observed := map[driver.Node]bool{}; a.continues(c); c.SleepAbout(time.Second) {
		if node := a.lastSentinel; !observed[node] {
			observed[node] = true
			a.observe(w, node)
		}
	}
}

// observe starts a subscriber of a node's Sentinel port, if it has one.
func (a *applications) observe(w *driver.Workload, node driver.Node) {
	if node.SentinelAddress != "" {
		o := driver.Options{Steady: true, DialTimeout: patient, Address: func() string { return node.SentinelAddress }}
		w.Spawn(o, func(c *driver.Client) { a.followEvents(c, node) })
	}
}

func (a *applications) start(w *driver.Workload, app *application) {
	app.applications = a
	app.startRole(w, "writer", (*role).write)
	if !app.reconnects {
		app.startRole(w, "worker", (*role).work)
		app.startRole(w, "subscriber", (*role).subscribe)
	}
}

// awaitEnd stops the clients after the faults have ended. It first waits returnTime for nodes that were cut off,
// because their return may disturb the applications.
func (a *applications) awaitEnd(w *driver.Workload) {
	w.Wait(func() { <-w.Stopped })
	a.Tally, a.faults = w.Tally, w.InjectedFaults()
	for _, f := range a.faults.List {
		if f.Effect == driver.CutOff && f.Length() >= staleTime {
			w.Sleep(f.To + returnTime - w.Now())
		}
	}
	a.over, a.end = true, w.Now()
	a.timeout, a.busy, a.throttled = w.Conditions.ShortTimeout, w.Conditions.Busy, w.Conditions.Throttled
	a.static, a.slowAtDistance, a.tinyBatches = w.Conditions.Static, w.Conditions.SlowAtDistance, w.Conditions.TinyBatches
}

func (a *applications) continues(c *driver.Client) bool { return !a.over && !c.Canceled() }

// A role is one connection of an application.
type role struct {
	*driver.Client
	app      *application
	track    *serviceTrack
	lastNode driver.Node
	// wasAnswered is also set for a worker that has found no job, because full memory has refused all jobs so far.
	wasAnswered bool
}

func (app *application) startRole(w *driver.Workload, name string, step func(*role)) {
	name = fmt.Sprintf("the %s of the application %s", name, app.name)
	r := &role{app: app, track: &serviceTrack{name: name, timeout: app.timeout, began: w.Now()}}
	app.tracks = append(app.tracks, r.track)
	o := driver.Options{
		Steady:      true,
		DialTimeout: app.timeout,
		Address:     r.chooseNode,
		OnBreak:     func() { app.noteBreak(r.Client, brokenConnection{who: name, subscribes: r.track.subscribes}) },
	}
	w.Spawn(o, func(c *driver.Client) {
		r.Client, c.Timeout = c, app.timeout
		for app.continues(c) {
			step(r)
		}
	})
}

// chooseNode returns the address of the next connection.
func (r *role) chooseNode() string {
	const maxAttempts = 5 // the nodes may still be starting
	if r.app.first != "" && !r.wasAnswered && len(r.track.failures) < maxAttempts {
		return r.app.first
	}
	return r.app.locate(r.Client)
}

// noteBreak records that a node has closed the connection of a client.
func (a *applications) noteBreak(c *driver.Client, b brokenConnection) {
	node := c.NodeOf(c.ConnectedTo)
	b.node, b.at, b.isStandalone = node.Address, c.Now(), c.ConnectedTo == node.StandaloneAddress
	a.breaks = append(a.breaks, b)
}

func (app *application) queue() string   { return Name + ":jobs:" + app.name }
func (app *application) channel() string { return Name + ":news:" + app.name }

// write sends one request. Unless the application reconnects for each request, it also pushes a job for the worker and
// publishes a message for the subscriber.
func (r *role) write() {
	commands := []driver.Command{driver.Read("GET", driver.Pick(r.Rand, r.app.counters)), driver.Write("INCR", driver.Pick(r.Rand, r.app.counters))}
	if !r.app.reconnects {
		commands = append(commands, driver.Write("RPUSH", r.app.queue(), "job"), driver.Write("PUBLISH", r.app.channel(), "news"))
	}
	if r.Conditions.Filled { // scripts and work across partitions have their own rules on full nodes
		const script = "redis.call('incr', KEYS[1]) return redis.call('set', KEYS[2], 'x', 'px', 300)"
		commands = append(commands, driver.Write("EVAL", script, 2, driver.Pick(r.Rand, r.app.counters), Name+":lease:"+r.app.name))
	}
	began := r.Now()
	results := r.Pipeline(commands...)
	if i := slices.IndexFunc(results, func(one driver.Result) bool { return !one.OK() }); i >= 0 {
		r.noteFailure(began, results[i])
	} else {
		r.noteService()
	}
	if r.app.reconnects {
		r.Disconnect()
	}
	r.SleepAbout(requestPause)
}

// work waits for one job.
func (r *role) work() {
	began := r.Now()
	switch popped := r.Do(driver.Write("BLPOP", r.app.queue(), pollTime.Seconds()).Blocking(pollTime)); {
	case !popped.OK():
		r.noteFailure(began, popped)
		r.SleepAbout(requestPause)
	case popped.Null:
		r.wasAnswered = true
	default:
		r.noteService()
	}
}

// subscribe opens a subscription, and listens until its connection breaks or a PING is not answered.
func (r *role) subscribe() {
	r.track.subscribes = true
	began := r.Now()
	handle := func(v reply.Value) (isReply bool) {
		if len(v.Items) > 0 && string(v.Items[0].Text) == "message" {
			r.noteService()
			return false
		}
		return true
	}
	if r.Connect() && r.Converse(handle, driver.Read("SUBSCRIBE", r.app.channel())) {
		for r.Conn != nil && !r.app.over {
			began = r.Now()
			r.Listen(pollTime, handle)
			r.Converse(handle, driver.Read("PING"))
		}
	}
	if r.Conn == nil {
		r.noteFailure(began, driver.Result{})
		r.SleepAbout(requestPause)
	}
}

func (r *role) noteService() {
	r.wasAnswered = true
	r.track.served = append(r.track.served, r.Now())
	r.track.servers = append(r.track.servers, r.node())
}

// node returns the node of the last connection.
func (r *role) node() string {
	if r.lastNode.StandaloneAddress != r.ConnectedTo {
		r.lastNode = r.NodeOf(r.ConnectedTo)
	}
	return r.lastNode.Address
}

func (r *role) noteFailure(began time.Duration, failed driver.Result) {
	f := serviceFailure{Period: driver.Period{From: began, To: r.Now()}, node: r.node(), isReply: failed.IsError()}
	switch {
	case f.isReply:
		f.code = driver.ErrorCode(failed.Value)
		f.text = fmt.Sprintf("%s returned %s", r.ConnectedTo, driver.Show(failed.Value))
	case r.Failures == 0:
		f.text = fmt.Sprintf("the connection to %s broke or timed out", r.ConnectedTo)
	default:
		f.text = "it found no node that accepts connections"
	}
	r.track.failures = append(r.track.failures, f)
}
