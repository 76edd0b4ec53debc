// Package functions is the workload for function libraries. Some clients change the libraries, while all clients call their functions
// (commands.go). Every call returns the version of its library, and a model checks those versions (check.go). The functions also run
// the transactions of package appends, whose checks show that a call is atomic and runs once.
package functions

import (
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/appends"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/appends/listappend"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/users/permission"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// CallsForgetVariables requires that a function library's variables keep no changes from one call to the next.
const CallsForgetVariables = "calls-forget-variables"

// functions is the state of the workload.
type functions struct {
	flushesAll bool     // FLUSHALL is allowed, so the functions use no lists
	texts      []source // by version, from 1
	payloads   []source
	loops      int // how many more libraries may loop while they are loaded
	lists      appends.Lists
	history    []group
	sessions   int
	unknown    int // the changes whose outcome is unknown
	// changing is closed and replaced when a change is about to be sent.
	changing chan struct{}
}

// A source is a text or a payload, with the versions that it contains.
type source struct {
	text     string
	versions state
}

// maxUnknownChanges is the number of unknown outcomes after which the libraries are no longer changed: see [driver.FindUnexplained].
const maxUnknownChanges = 6

// Run runs the workload and checks its history.
func Run(w *driver.Workload) { new(functions).run(w) }

// RunFlushes is like [Run], but also sends FLUSHALL and SCRIPT FLUSH, so no other workload may run with it.
func RunFlushes(w *driver.Workload) { (&functions{flushesAll: true}).run(w) }

func (f *functions) run(w *driver.Workload) {
	const loopOdds = 8 // a loop takes every replica a noticeable time
	if w.Rand.IntN(loopOdds) == 0 {
		f.loops = 1
	}
	f.changing = make(chan struct{})
	for _, name := range w.Keys(2 + w.Rand.IntN(3)) {
		f.lists.Active = append(f.lists.Active, f.lists.NewKey(name, w.Rand.IntN(2) == 0))
	}
	f.spawn(w, driver.Options{Steady: true}, (*client).administer)
	f.spawn(w, driver.Options{Steady: true, ReplicaPort: w.Rand.IntN(2) == 0}, (*client).administer)
	f.spawn(w, driver.Options{Steady: true}, (*client).observe)
	f.spawn(w, driver.Options{Steady: true, ReplicaPort: true}, (*client).observe)
	w.Spawn(driver.Options{}, createProbeKeys)
	f.spawn(w, driver.Options{}, (*client).keepCalling)
	f.spawn(w, driver.Options{ReplicaPort: true}, (*client).keepCalling)
	if !w.Excuses(exempt.StaticSkip, w.Conditions.Static) {
		f.spawn(w, driver.Options{}, (*client).callAsUser)
	}
	w.Join()
	f.spawn(w, driver.Options{}, (*client).visitPartitions)
	w.Spawn(driver.Options{}, f.lists.ReadAll)
	w.Join()
	violations, decided := checkOrder(f.history)
	w.Fail(violations...)
	w.Fail(listappend.Check(f.lists.History)...)
	w.Require(!w.Excuses(exempt.ManyUnknownWrites, !decided), "the search for an order took too long")
	foundFunction := func(g group) bool {
		return slices.ContainsFunc(g.steps, func(s step) bool { return s.action == call && s.number > 0 })
	}
	w.Require(slices.ContainsFunc(f.history, foundFunction), "no function was called")
}

// A client records what it sends.
type client struct {
	*driver.Client
	*functions
	session int // of its newest connection
	seen    int // the value of Connections when that session began
}

func (f *functions) spawn(w *driver.Workload, o driver.Options, work func(*client)) {
	w.Spawn(o, func(c *driver.Client) { work(&client{Client: c, functions: f}) })
}

// drawWay returns a way in which functions can be called, which a script cannot do.
func (c *client) drawWay() driver.Way {
	for {
		if w := c.DrawWay(); w != driver.Scripted {
			return w
		}
	}
}

func (c *client) keepCalling() {
	for c.TakePause() {
		c.callSome()
	}
}

func (c *client) callSome() {
	requests := make([]request, 1+c.Rand.IntN(3))
	for i := range requests {
		requests[i] = c.drawCall()
	}
	c.send(c.drawWay(), requests...)
}

// administer changes and inspects libraries, between calls that must see exactly the earlier changes.
func (c *client) administer() {
	for c.TakePause() {
		if c.Rand.IntN(8) == 0 { // the next node may have missed the last change
			c.Disconnect()
		}
		w := c.drawWay()
		var requests []request
		for range 1 + c.Rand.IntN(3) {
			switch n := c.Rand.IntN(8); {
			case n < 3 && !c.Excuses(exempt.ManyUnknownWrites, c.unknown >= maxUnknownChanges):
				requests = append(requests, c.drawChange())
			case n < 5 && !w.Atomic(): // a transaction's inspections show the libraries after the transaction
				requests = append(requests, c.drawInspection())
			case n == 5 && c.flushesAll:
				requests = append(requests, c.drawFlush(w))
			default:
				requests = append(requests, c.drawCall())
			}
		}
		if slices.ContainsFunc(requests, request.changes) {
			close(c.changing)
			c.changing = make(chan struct{})
		}
		if w == driver.Transaction && c.Rand.IntN(4) == 0 {
			c.abandon(requests)
		} else {
			c.send(w, requests...)
		}
		c.send(driver.Plain, c.drawProbe(c.Rand.IntN(libraries)))
	}
}

// abandon sends a transaction whose last script exceeds the memory limit of scripts, so that the other commands are undone.
func (c *client) abandon(requests []request) {
	c.Connect()
	r := c.Transact(append(commandsOf(requests), driver.Write("EVAL", "return string.rep('x', 2^30)", 0).MayFail())...)[len(requests)]
	if r.Outcome == driver.Succeeded || (r.Outcome == driver.Rejected && !driver.Mentions(r.Value, "EXECABORT")) {
		c.Failf(driver.RepliesWellFormed, "a transaction ran although its last script exceeded a limit, and returned %s", driver.Show(r.Value))
	}
	r.Outcome = driver.Refused
	c.record(driver.Transaction, requests, slices.Repeat([]driver.Result{r}, len(requests)))
}

// observe calls functions in several partitions while another client changes them. Clients that pause independently would rarely overlap.
func (c *client) observe() {
	const probes = 8
	for c.Working() {
		changing := c.changing
		c.Wait(func() {
			select {
			case <-changing:
			case <-c.Stopped:
			}
		})
		c.Sleep(c.DrawRaceDelay() / 2)
		library := c.Rand.IntN(libraries)
		for range probes {
			if c.ReplicaPort { // a replica answers at once, but hears late of the change
				c.Sleep(c.DrawRaceDelay())
			}
			c.send(driver.Plain, c.drawProbe(library))
		}
	}
}

// callAsUser calls functions as a user who may use only the workload's keys.
func (c *client) callAsUser() {
	const user, forbidden = "function-caller", "forbidden"
	create := driver.Write("ACL", "SETUSER", user, "on", ">secret", "+@all", "~*function*", "~*:padding")
	for exists := false; !exists && c.TakePause(); {
		r := c.Do(create.MayFail())
		exists = r.OK()
		if r.Outcome == driver.Rejected && !c.Excuses(exempt.CommittedUserChange, driver.Mentions(r.Value, "the change is committed")) {
			c.Judge(create, r.Value)
		}
	}
	c.Disconnect()
	c.Setup = func() []driver.Command { return []driver.Command{driver.Read("AUTH", user, "secret").MayFail()} }
	for c.TakePause() {
		c.callSome()
		trespass := newCall(c.Rand.IntN(libraries), c.Rand.IntN(2) == 0, []string{probeKey(c.Rand.IntN(probeKeys))},
			appends.Step{Command: driver.Read("GET", forbidden)})
		if r := c.Do(trespass.Command); r.OK() && !driver.Mentions(r.Value, "can't access") {
			c.Failf(permission.Enforced, "a function has read a key that its caller may not read, and returned %s", driver.Show(r.Value))
		}
	}
}

// visitPartitions calls every library in every partition of the healed cluster.
func (c *client) visitPartitions() {
	for i := range probeKeys {
		var requests []request
		for library := range libraries {
			requests = append(requests, newCall(library, true, []string{probeKey(i)}))
		}
		results, ok := c.Insist(commandsOf(requests)...)
		if !ok {
			return
		}
		c.record(driver.Pipelined, requests, results)
	}
}

func commandsOf(requests []request) (commands []driver.Command) {
	for _, r := range requests {
		commands = append(commands, r.Command)
	}
	return commands
}

func (c *client) send(w driver.Way, requests ...request) {
	c.record(w, requests, c.Send(w, commandsOf(requests)...))
}

// record adds requests that were sent together to both histories.
func (c *client) record(w driver.Way, requests []request, results []driver.Result) {
	if c.seen != c.Connections {
		c.sessions++
		c.session, c.seen = c.sessions, c.Connections
	}
	if w.Atomic() {
		c.recordGroup(w, requests, results)
		return
	}
	for i := range requests {
		c.recordGroup(w, requests[i:i+1], results[i:i+1])
	}
}

// recordGroup adds requests that take effect together.
func (c *client) recordGroup(w driver.Way, requests []request, results []driver.Result) {
	whole := results[0]
	isAnswered := whole.Outcome == driver.Succeeded || whole.Outcome == driver.Rejected
	g := group{client: c.Name, began: whole.Began, ended: whole.Ended}
	g.mayBeStale = c.ReplicaPort && driver.Together(commandsOf(requests)).ReadOnly
	var ran []appends.Step
	var replies []driver.Result
	for i, r := range requests {
		s := r.step
		if isAnswered {
			s = c.interpret(r, results[i])
		}
		g.steps = append(g.steps, s)
		switch {
		case len(r.inner) == 0 || g.mayBeStale:
		case s.number > 0:
			inner := results[i]
			inner.Value = inner.Items[2]
			ran, replies = append(ran, r.inner...), append(replies, c.Unpack(appends.CommandsOf(r.inner), inner)...)
		default: // of a transaction with an unknown outcome, only the calls that find their function take effect
			c.lists.Record(c.Client, string(w), r.inner, slices.Repeat(results[i:i+1], len(r.inner)))
		}
	}
	if len(ran) > 0 {
		c.lists.Record(c.Client, string(w), ran, replies)
	}
	switch {
	case isAnswered:
		g.session = c.session
		c.history = append(c.history, g)
	case whole.Outcome == driver.Unknown && g.changes():
		c.unknown++
		c.history = append(c.history, g)
	}
}

// interpret returns the step of a request, completed by its reply.
func (c *client) interpret(r request, result driver.Result) step {
	s := r.step
	s.failed = result.IsError()
	switch {
	case s.failed && r.fails != "" && !driver.Mentions(result.Value, r.fails):
		c.Failf(driver.ErrorsDocumented, "%s returned the error %s instead of %q", r.Command, driver.Show(result.Value), r.fails)
	case s.failed:
	case s.action == call && len(result.Items) != 3:
		c.Failf(driver.RepliesWellFormed, "%s returned %s", r.Command, driver.Show(result.Value))
	case s.action == call:
		s.number = int(driver.Number(result.Items[0]))
		if calls := driver.Number(result.Items[1]); calls != 1 {
			c.Failf(CallsForgetVariables, "a variable of a library has counted %d calls", calls)
		}
	case s.action == count:
		engine := driver.MapValue(driver.MapValue(result.Value, "engines"), "LUA")
		s.number = int(driver.Number(driver.MapValue(engine, "libraries_count")))
	case s.action == list:
		text := strings.Join(driver.LeafTexts(result.Value), "")
		s.versions = c.versionsIn(text)
		if !result.IsAggregate() {
			c.payloads = append(c.payloads, source{text, s.versions})
		}
	}
	return s
}
