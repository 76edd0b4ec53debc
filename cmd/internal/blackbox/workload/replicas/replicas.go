// Package replicas is the workload that runs the transactions of package appends at replica ports. Some appends are
// announced by a message or an invalidation, to which listeners react with a read. Package session checks the history.
// If the scenario sets mirrors, a Go client also reads counters through mirrors.
package replicas

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/appends"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/appends/listappend"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/replicas/session"
	"github.com/understudy-kv/understudy/kv/reply"
)

// replicas is the state of the workload.
type replicas struct {
	lists   appends.Lists
	notes   []replicaNote
	history session.History
}

// A replicaNote describes the command that causes an announcement. The announcement carries the note's index.
type replicaNote struct {
	sent    time.Duration
	key     *appends.Key
	element int
	atomic  bool // the command also appends the element
	follows bool // the append succeeded before the command on the same connection
}

// The channel of the messages, and the prefix of the keys whose invalidations are announcements.
const replicaNotes = "replicas:note:"

// A replicaClient records the transactions of each of its connections.
type replicaClient struct {
	*driver.Client
	*replicas
	connection *session.Connection
}

// Run runs the workload and checks its history.
func Run(w *driver.Workload) {
	r := &replicas{history: session.History{Tally: w.Tally}}
	for _, name := range w.Keys(2 + w.Rand.IntN(4)) {
		r.lists.Active = append(r.lists.Active, r.lists.NewKey(name, w.Rand.IntN(2) == 0))
	}
	for range 2 + w.Rand.IntN(2) {
		r.spawn(w, driver.Options{ReplicaPort: true}, (*replicaClient).work)
	}
	r.spawn(w, driver.Options{}, (*replicaClient).writeAndRead)
	if w.Conditions.Mirrors && w.GoClient != nil {
		w.Spawn(driver.Options{}, incrementCounters)
		w.Spawn(driver.Options{}, readMirrored)
	}
	// An announcement makes all reads of its node fresh, which would hide stale reads. So in half of the runs they begin late.
	quietTime := driver.Pick(w.Rand, []time.Duration{0, w.Duration * 3 / 4})
	w.SleepUnless(quietTime, w.Stopped)
	r.spawn(w, driver.Options{ReplicaPort: w.Rand.IntN(2) == 0}, (*replicaClient).announce)
	// A replica port never redirects a cluster connection.
	asCluster := func() []driver.Command { return []driver.Command{driver.Read("CLIENT", "CAPA", "redirect")} }
	r.spawn(w, driver.Options{ReplicaPort: true, Setup: asCluster}, (*replicaClient).announce)
	var heard []replicaHearing
	for range 2 {
		r.spawn(w, driver.Options{ReplicaPort: true, Steady: true}, func(c *replicaClient) { heard = append(heard, c.react()...) })
	}
	w.Join()
	for _, h := range heard {
		r.history.Announcements = append(r.history.Announcements, h.announcement(r.notes))
	}
	w.Spawn(driver.Options{}, r.lists.ReadAll)
	w.Join()
	r.history.Final, r.history.Calm = r.lists.History, w.CalmPeriods()
	w.Fail(session.Check(&r.history)...)
	w.Require(slices.ContainsFunc(r.history.Connections, readsAnElement), "no replica port returned an element")
}

func readsAnElement(c *session.Connection) bool {
	return slices.ContainsFunc(c.Transactions, func(t listappend.Transaction) bool {
		return slices.ContainsFunc(t.Ops, func(op listappend.Op) bool { return len(op.Read) > 0 })
	})
}

func (r *replicas) spawn(w *driver.Workload, o driver.Options, f func(*replicaClient)) {
	w.Spawn(o, func(c *driver.Client) { f(&replicaClient{Client: c, replicas: r}) })
}

// open connects if necessary, and reports whether the client has a connection.
func (c *replicaClient) open() bool {
	if c.Conn == nil && c.Connect() {
		node := c.NodeOf(c.ConnectedTo).ReplicaAddress
		c.connection = &session.Connection{Node: node, Opened: c.Now(), Session: c.ReplicaPort && !c.isClusterConnection()}
		c.history.Connections = append(c.history.Connections, c.connection)
	}
	return c.Conn != nil
}

// isClusterConnection reports whether the client's pipelines keep their order only per key.
func (c *replicaClient) isClusterConnection() bool { return c.Setup != nil }

// collect moves the transactions that the list-append workload has recorded for the client to its connection.
func (c *replicaClient) collect() {
	var others []listappend.Transaction
	for _, t := range c.lists.History {
		if strings.HasPrefix(t.Name, c.Name+" ") {
			c.connection.Transactions = append(c.connection.Transactions, t)
		} else {
			others = append(others, t)
		}
	}
	c.lists.History = others
}

// run sends steps on the open connection.
func (c *replicaClient) run(w driver.Way, steps ...appends.Step) {
	results := c.Send(w, appends.CommandsOf(steps)...)
	if w.Atomic() {
		c.lists.Record(c.Client, string(w), steps, results)
	} else {
		c.lists.RecordEach(c.Client, string(w), steps, results)
	}
	c.collect()
}

// work runs the operations of the list-append workload, between bursts of reads that any replica may answer.
func (c *replicaClient) work() {
	for c.TakePause() {
		switch n := c.Rand.IntN(3); {
		case !c.open():
		case c.Rand.IntN(8) == 0:
			c.popAndRead()
		case n == 0:
			c.lists.Operate(c.Client)
			c.collect()
		case n == 1: // two sessions that do this at once must not both miss the other's append
			c.run(driver.Pick(c.Rand, []driver.Way{driver.Plain, driver.Pipelined}), slices.Insert(c.readsOfAll(), 0, c.lists.DrawAppend(c.Client))...)
		default:
			c.readSome()
		}
	}
}

// popAndRead takes the only element of a fresh list with a blocking command. The session must then find the list empty.
func (c *replicaClient) popAndRead() {
	key := fmt.Sprint("replicas:queue:", int64(c.Now()))
	pop := driver.Write("BLPOP", []string{key + ":empty", key}[c.Rand.IntN(2):], "0.01").Blocking(10 * time.Millisecond)
	w := driver.Pick(c.Rand, []driver.Way{driver.Plain, driver.Pipelined})
	results := c.Send(w, driver.Write("RPUSH", key, 1), driver.Read("LLEN", key), pop, driver.Read("LLEN", key))
	push, popped, length := results[0], results[2], results[3]
	if push.OK() && popped.OK() && (popped.Null || (length.OK() && driver.Number(length.Value) != 0)) {
		c.Failf(session.Sequential, "after a push of one element, %s returned %s, and the list then had the length %s",
			pop, driver.Show(popped.Value), driver.Show(length.Value))
	}
}

func (c *replicaClient) readsOfAll() (steps []appends.Step) {
	for _, i := range c.Rand.Perm(len(c.lists.Active)) {
		steps = append(steps, appends.ReadOf(c.lists.Active[i]))
	}
	return steps
}

func (c *replicaClient) readSome() {
	steps := make([]appends.Step, 1+c.Rand.IntN(4))
	for i := range steps {
		steps[i] = c.lists.DrawRead(c.Client)
	}
	c.run(driver.Pick(c.Rand, []driver.Way{driver.Plain, driver.Plain, driver.Pipelined, driver.Transaction, driver.Scripted}), steps...)
}

// companion returns a client for the replica port of the node to which c is connected.
func (c *replicaClient) companion() *replicaClient {
	o := driver.Options{ReplicaPort: true, Steady: true, Address: func() string { return c.connection.Node }}
	return &replicaClient{Client: c.NewClient(o), replicas: c.replicas}
}

// writeAndRead imitates a connection pool. It writes at the Redis port, and at once reads on another connection to the
// same node.
func (c *replicaClient) writeAndRead() {
	reader := c.companion()
	defer reader.Disconnect()
	for c.TakePause() {
		if !c.open() {
			continue
		}
		if reader.ConnectedTo != c.connection.Node || c.Rand.IntN(10) == 0 {
			reader.Disconnect()
		}
		steps := []appends.Step{c.lists.DrawAppend(c.Client), c.lists.DrawAppend(c.Client)}[:1+c.Rand.IntN(2)]
		c.run(c.DrawWay(), steps...)
		if reader.open() {
			reader.run(driver.Pick(c.Rand, []driver.Way{driver.Plain, driver.Transaction, driver.Scripted}), appends.ReadOf(driver.Pick(c.Rand, steps).Keys[0]))
		}
	}
}

// announce appends to a list, and publishes a message or sets a key together with the append or after it.
func (c *replicaClient) announce() {
	for c.TakePause() {
		if !c.open() {
			continue
		}
		w, step, index := c.DrawWay(), c.lists.DrawAppend(c.Client), len(c.notes)
		publish := driver.Write(driver.Pick(c.Rand, []string{"PUBLISH", "PUBLISH", "SPUBLISH"}), replicaNotes, index)
		note := []driver.Command{driver.Pick(c.Rand, []driver.Command{publish, publish, driver.Write("SET", fmt.Sprint(replicaNotes, index), 1)})}
		var before []driver.Command
		if c.isClusterConnection() { // even on a cluster connection, a message waits for the earlier writes (docs/use/pubsub.md)
			if w == driver.Large || (c.Conditions.LargeBytes < driver.CheapLargeBytes && c.Rand.IntN(2) == 0) { // this delays the append
				before = []driver.Command{driver.Write("LREM", step.Keys[0].Name, 0, strings.Repeat("p", c.Conditions.LargeBytes+1)).MayFail()}
			}
			w, note = driver.Pipelined, driver.Pick(c.Rand, [][]driver.Command{{publish}, {driver.Read("MULTI"), publish, driver.Write("EXEC")}})
		}
		c.notes = append(c.notes, replicaNote{sent: c.Now(), key: step.Keys[0], element: step.Element, atomic: w.Atomic()})
		results := c.Send(w, slices.Concat(before, []driver.Command{step.Command}, note)...)[len(before):]
		c.notes[index].follows = results[0].OK()
		c.lists.Record(c.Client, string(w), []appends.Step{step}, results)
		c.collect()
	}
}

// A replicaHearing records the arrival of a note, or the confirmation of a subscription if note is negative.
type replicaHearing struct {
	session.Announcement
	note int
}

// announcement completes a hearing, once the outcome of the note's append is known.
func (h replicaHearing) announcement(notes []replicaNote) session.Announcement {
	if h.note >= 0 {
		note := notes[h.note]
		h.Caused = note.sent
		if note.atomic || note.follows {
			h.Element = note.element
		}
	}
	return h.Announcement
}

// react listens on a second connection to its node, and reads each key whose append is announced there.
func (c *replicaClient) react() (heard []replicaHearing) {
	hear := func(note int, caused time.Duration) {
		heard = append(heard, replicaHearing{session.Announcement{Node: c.connection.Node, Caused: caused, Received: c.Now()}, note})
	}
	listener := c.NewClient(driver.Options{Protocol: 3, Steady: true, Address: func() string { return c.connection.Node }})
	defer listener.Disconnect()
	var announced []appends.Step
	handle := func(v reply.Value) bool {
		for _, index := range notesIn(v, len(c.notes)) {
			hear(index, 0)
			announced = append(announced, appends.ReadOf(c.notes[index].key))
		}
		return true
	}
	for c.Working() {
		if c.Conn == nil || c.Rand.IntN(6) == 0 {
			listener.Disconnect()
			c.TakePause() // meanwhile the node falls behind again
		}
		if !c.open() {
			continue
		}
		if listener.Conn == nil {
			began := c.Now()
			if !listener.Connect() || !listener.Converse(handle, driver.Pick(c.Rand, replicaSubscriptions)) {
				c.Disconnect()
				continue
			}
			hear(-1, began)
			announced = append(announced, c.readsOfAll()...)
		}
		if len(announced) > 0 {
			c.run(driver.Pick(c.Rand, []driver.Way{driver.Plain, driver.Pipelined, driver.Transaction, driver.Scripted}), announced...)
			announced = nil
		}
		listener.Listen(time.Second, handle)
	}
	return heard
}

var replicaSubscriptions = []driver.Command{
	driver.Read("SUBSCRIBE", replicaNotes), driver.Read("PSUBSCRIBE", replicaNotes+"*"), driver.Read("SSUBSCRIBE", replicaNotes),
	driver.Read("CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", replicaNotes),
}

// notesIn returns the indexes in a message or an invalidation that are below a limit.
func notesIn(v reply.Value, limit int) (indexes []int) {
	words := driver.Texts(v)
	switch {
	case len(words) == 2 && words[0] == "invalidate":
		words = driver.Texts(v.Items[1])
	case len(words) >= 3 && strings.HasSuffix(words[0], "message"):
		words = words[len(words)-1:]
	default:
		return nil
	}
	for _, word := range words {
		if index, err := strconv.Atoi(strings.TrimPrefix(word, replicaNotes)); err == nil && index < limit {
			indexes = append(indexes, index)
		}
	}
	return indexes
}
