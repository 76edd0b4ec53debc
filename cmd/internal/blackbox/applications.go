package blackbox

import (
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/reply"
)

// applications is the state of the workload that checks availability. Each application writes, takes jobs from a queue and
// listens to a channel, on one connection each. Like a library, it keeps a connection until that breaks or times out,
// whatever errors it returns. Only then does it ask a Sentinel or its load balancer for a node.
//
// The ways to find a node are in applications_discovery.go, the workers that wait for a long time in applications_idle.go,
// and the checks in applications_check.go.
type applications struct {
	serviceHistory
	// counters are the keys that all applications increment. They are spread over the partitions.
	counters []string
	// over is set when the clients must stop. That can be later than in other workloads.
	over bool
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
	locate func(*client) string
	// reconnects is set if it opens a connection for each request, as PHP programs do.
	reconnects bool
}

const (
	// requestPause is the time between two requests of an application.
	requestPause = 250 * time.Millisecond
	// pollTime is how long a worker blocks, and how long a subscriber listens before it sends PING.
	pollTime = time.Second
	// An impatient application leaves a node that has no leader. A patient one outlasts the node's own timeout, receives an
	// error and stays. Both let TCP repeat the first packet of a connection twice.
	impatient, patient = 3500 * time.Millisecond, 6 * time.Second
	// returnTime is how long the applications watch a node that has returned at the end of the faults.
	returnTime = 4 * time.Second
)

// ApplicationsWorkload is the name of the workload that checks availability.
const ApplicationsWorkload = "applications"

func mayRunApplications(c Conditions) bool { return atNewestLevel(c) && !limitsSpace(c) }

func runApplications(w *workload) {
	const counters = 8
	a := &applications{}
	for i := range counters {
		a.counters = append(a.counters, fmt.Sprint(w.name, ":counter:", i))
	}
	w.spawn(options{steady: true}, a.deploy)
	idle := &idleWorkers{applications: a}
	w.spawn(options{steady: true}, idle.employ)

	a.awaitEnd(w)
	w.join()
	w.spawn(options{steady: true}, idle.findJobs)
	w.join()
	w.fail(a.check()...)
	w.report.Pauses = a.longestPauses()
	w.require(slices.ContainsFunc(a.tracks, func(t *serviceTrack) bool { return len(t.served) > 0 }), "no application was served")
}

// deploy starts the applications. Any node may have been the master when an application started, so each node gets an
// application of its own, also if it joins later. A fault of any node then meets some application.
func (a *applications) deploy(c *client) {
	const maxNodes = 7
	w, b := c.workload, &balancer{}
	anyTimeout := func() time.Duration { return pick(c.rand, []time.Duration{impatient, patient, patient}) }
	a.start(w, &application{name: "sentinel-per-request", timeout: anyTimeout(), locate: a.throughSentinels(w, trusting), reconnects: true})
	a.start(w, &application{name: "balanced", timeout: patient, locate: b.next})
	a.start(w, &application{name: "balanced-per-request", timeout: anyTimeout(), locate: b.next, reconnects: true})
	for known := map[Node]bool{}; a.continues(c); c.sleepAbout(time.Second) {
		for _, node := range c.nodes() {
			if known[node] {
				continue
			}
			known[node] = true
			w.spawn(options{steady: true}, func(c *client) { a.pollHealth(c, b, node) })
			if len(known) <= maxNodes {
				locate := a.throughSentinels(w, pick(c.rand, []sentinelStyle{asking, listing}))
				a.start(w, &application{name: fmt.Sprint("sentinel-", len(known)), timeout: anyTimeout(), first: node.StandaloneAddress, locate: locate})
			}
		}
	}
}

func (a *applications) start(w *workload, app *application) {
	app.applications = a
	app.startRole(w, "writer", (*role).write)
	if !app.reconnects {
		app.startRole(w, "worker", (*role).work)
		app.startRole(w, "subscriber", (*role).subscribe)
	}
}

// awaitEnd stops the clients when the faults have ended, and the nodes that were cut off have had time to do harm.
func (a *applications) awaitEnd(w *workload) {
	w.wait(func() { <-w.stopped })
	a.faults = Faults{List: []Fault{{Period: Period{0, endless}, Effect: Unbounded}}}
	if w.Faults != nil && !w.canceled() {
		w.wait(func() { a.faults = w.Faults() })
	}
	for _, f := range a.faults.List {
		if f.Effect == CutOff && f.length() >= staleTime {
			w.sleep(f.To + returnTime - w.now())
		}
	}
	a.over, a.end = true, w.now()
	a.shortTimeout, a.busy = w.Conditions.ShortTimeout, w.Conditions.Busy
	a.static = w.Conditions.Static
}

func (a *applications) continues(c *client) bool { return !a.over && !c.canceled() }

// A role is one connection of an application.
type role struct {
	*client
	app        *application
	track      *serviceTrack
	subscribes bool
}

func (app *application) startRole(w *workload, name string, step func(*role)) {
	name = fmt.Sprintf("the %s of the application %s", name, app.name)
	r := &role{app: app, track: &serviceTrack{name: name, timeout: app.timeout, began: w.now()}}
	app.tracks = append(app.tracks, r.track)
	o := options{
		steady:      true,
		dialTimeout: app.timeout,
		address:     r.chooseNode,
		onBreak:     func() { app.noteBreak(r.client, brokenConnection{who: name, subscribes: r.subscribes}) },
	}
	w.spawn(o, func(c *client) {
		r.client, c.timeout = c, app.timeout
		for app.continues(c) {
			step(r)
		}
	})
}

// chooseNode returns the address of the next connection.
func (r *role) chooseNode() string {
	const maxAttempts = 5 // the nodes may still be starting
	if r.app.first != "" && len(r.track.served) == 0 && len(r.track.failures) < maxAttempts {
		return r.app.first
	}
	return r.app.locate(r.client)
}

// noteBreak records that a node has closed the connection of a client.
func (a *applications) noteBreak(c *client, b brokenConnection) {
	b.node, b.at = c.nodeOf(c.connectedTo).Address, c.now()
	a.breaks = append(a.breaks, b)
}

func (app *application) queue() string   { return ApplicationsWorkload + ":jobs:" + app.name }
func (app *application) channel() string { return ApplicationsWorkload + ":news:" + app.name }

// write sends one request, which also feeds the application's worker and subscriber.
func (r *role) write() {
	commands := []command{read("GET", pick(r.rand, r.app.counters)), write("INCR", pick(r.rand, r.app.counters))}
	if !r.app.reconnects {
		commands = append(commands, write("RPUSH", r.app.queue(), "job"), write("PUBLISH", r.app.channel(), "news"))
	}
	began := r.now()
	results := r.pipeline(commands...)
	if i := slices.IndexFunc(results, func(one result) bool { return !one.ok() }); i >= 0 {
		r.noteFailure(began, results[i])
	} else {
		r.noteService()
	}
	if r.app.reconnects {
		r.disconnect()
	}
	r.sleepAbout(requestPause)
}

// work waits for one job.
func (r *role) work() {
	began := r.now()
	switch popped := r.do(write("BLPOP", r.app.queue(), pollTime.Seconds()).blocking(pollTime)); {
	case !popped.ok():
		r.noteFailure(began, popped)
		r.sleepAbout(requestPause)
	case !popped.Null:
		r.noteService()
	}
}

// subscribe opens a subscription, and listens until its connection breaks or a PING is not answered.
func (r *role) subscribe() {
	r.subscribes = true
	began := r.now()
	handle := func(v reply.Value) (isReply bool) {
		if len(v.Items) > 0 && string(v.Items[0].Text) == "message" {
			r.noteService()
			return false
		}
		return true
	}
	if r.connect() && r.converse(handle, read("SUBSCRIBE", r.app.channel())) {
		for r.conn != nil && !r.app.over {
			began = r.now()
			r.listen(pollTime, handle)
			r.converse(handle, read("PING"))
		}
	}
	if r.conn == nil {
		r.noteFailure(began, result{})
		r.sleepAbout(requestPause)
	}
}

// sleepAbout waits for a little less than d, so that clients do not act in step.
func (c *client) sleepAbout(d time.Duration) { c.sleep(d - time.Duration(c.rand.Int64N(int64(d/4)))) }

func (r *role) noteService() { r.track.served = append(r.track.served, r.now()) }

func (r *role) noteFailure(began time.Duration, failed result) {
	f := serviceFailure{Period: Period{began, r.now()}, isReply: failed.IsError()}
	switch {
	case f.isReply:
		f.text = fmt.Sprintf("%s returned %s", r.connectedTo, show(failed.Value))
	case r.failures == 0:
		f.text = fmt.Sprintf("the connection to %s broke or timed out", r.connectedTo)
	default:
		f.text = "it found no node that accepts connections"
	}
	r.track.failures = append(r.track.failures, f)
}
