package blackbox

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/listappend"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/session"
	"github.com/understudy-kv/understudy/kv/reply"
)

// replicas is the state of the workload that runs list-append transactions at replica ports. Some appends are announced
// by a message or an invalidation, to which listeners react with a read. Package session checks the history.
type replicas struct {
	lists   appends
	notes   []replicaNote
	history session.History
}

// A replicaNote describes the command that causes an announcement. The announcement carries the note's index.
type replicaNote struct {
	sent    time.Duration
	key     *appendKey
	element int
	atomic  bool // the command also appends the element
	follows bool // the append succeeded before the command on the same connection
}

// The channel of the messages, and the prefix of the keys whose invalidations are announcements.
const replicaNotes = "replicas:note:"

// A replicaClient records the transactions of each of its connections.
type replicaClient struct {
	*client
	*replicas
	connection *session.Connection
}

func runReplicas(w *workload) {
	r := &replicas{history: session.History{Calm: w.Conditions.Calm}}
	for _, name := range w.keys(2 + w.rand.IntN(4)) {
		r.lists.active = append(r.lists.active, r.lists.newKey(name, w.rand.IntN(2) == 0))
	}
	for range 2 + w.rand.IntN(2) {
		r.spawn(w, options{replicaPort: true}, (*replicaClient).work)
	}
	r.spawn(w, options{}, (*replicaClient).writeAndRead)
	// An announcement makes all reads of its node fresh, which would hide stale reads. So in half of the runs they begin late.
	quietTime := pick(w.rand, []time.Duration{0, w.Duration * 3 / 4})
	w.sleepUnless(quietTime, w.stopped)
	r.spawn(w, options{replicaPort: w.rand.IntN(2) == 0}, (*replicaClient).announce)
	// A replica port never redirects a cluster connection.
	asCluster := func() []command { return []command{read("CLIENT", "CAPA", "redirect")} }
	r.spawn(w, options{replicaPort: true, setup: asCluster}, (*replicaClient).announce)
	var heard []replicaHearing
	for range 2 {
		r.spawn(w, options{replicaPort: true, steady: true}, func(c *replicaClient) { heard = append(heard, c.react()...) })
	}
	w.join()
	for _, h := range heard {
		r.history.Announcements = append(r.history.Announcements, h.announcement(r.notes))
	}
	w.spawn(options{}, r.lists.readAll)
	w.join()
	r.history.Final = r.lists.history
	w.fail(session.Check(&r.history)...)
	w.require(slices.ContainsFunc(r.history.Connections, readsAnElement), "no replica port returned an element")
}

func readsAnElement(c *session.Connection) bool {
	return slices.ContainsFunc(c.Transactions, func(t listappend.Transaction) bool {
		return slices.ContainsFunc(t.Ops, func(op listappend.Op) bool { return len(op.Read) > 0 })
	})
}

func (r *replicas) spawn(w *workload, o options, f func(*replicaClient)) {
	w.spawn(o, func(c *client) { f(&replicaClient{client: c, replicas: r}) })
}

// nodeOf returns the node that has an address. For a node that has left the cluster, it knows only that address.
func (c *client) nodeOf(address string) Node {
	for _, n := range c.nodes() {
		if n.Address == address || n.ReplicaAddress == address || n.StandaloneAddress == address {
			return n
		}
	}
	return Node{Address: address, ReplicaAddress: address}
}

// open connects if necessary, and reports whether the client has a connection.
func (c *replicaClient) open() bool {
	if c.conn == nil && c.connect() {
		node := c.nodeOf(c.connectedTo).ReplicaAddress
		c.connection = &session.Connection{Node: node, Opened: c.now(), Session: c.replicaPort && !c.isClusterConnection()}
		c.history.Connections = append(c.history.Connections, c.connection)
	}
	return c.conn != nil
}

// isClusterConnection reports whether the client's pipelines keep their order only per key.
func (c *replicaClient) isClusterConnection() bool { return c.setup != nil }

// collect moves the transactions that the list-append workload has recorded for the client to its connection.
func (c *replicaClient) collect() {
	var others []listappend.Transaction
	for _, t := range c.lists.history {
		if strings.HasPrefix(t.Name, c.name+" ") {
			c.connection.Transactions = append(c.connection.Transactions, t)
		} else {
			others = append(others, t)
		}
	}
	c.lists.history = others
}

// run sends steps on the open connection.
func (c *replicaClient) run(w way, steps ...appendStep) {
	results := c.send(w, commandsOf(steps)...)
	if w.atomic() {
		c.lists.record(c.client, string(w), steps, results)
	} else {
		c.lists.recordEach(c.client, string(w), steps, results)
	}
	c.collect()
}

// work runs the operations of the list-append workload, between bursts of reads that any replica may answer.
func (c *replicaClient) work() {
	for c.pause() {
		switch n := c.rand.IntN(3); {
		case !c.open():
		case c.rand.IntN(8) == 0:
			c.popAndRead()
		case n == 0:
			c.lists.operate(c.client)
			c.collect()
		case n == 1: // two sessions that do this at once must not both miss the other's append
			c.run(pick(c.rand, []way{plain, pipelined}), slices.Insert(c.readsOfAll(), 0, c.lists.drawAppend(c.client))...)
		default:
			c.readSome()
		}
	}
}

// popAndRead takes the only element of a fresh list with a blocking command. The session must then find the list empty.
func (c *replicaClient) popAndRead() {
	key := fmt.Sprint("replicas:queue:", int64(c.now()))
	pop := write("BLPOP", []string{key + ":empty", key}[c.rand.IntN(2):], "0.01").blocking(10 * time.Millisecond)
	results := c.send(pick(c.rand, []way{plain, pipelined}), write("RPUSH", key, 1), read("LLEN", key), pop, read("LLEN", key))
	push, popped, length := results[0], results[2], results[3]
	if push.ok() && popped.ok() && (popped.Null || (length.ok() && number(length.Value) != 0)) {
		c.failf(session.Sequential, "after a push of one element, %s returned %s, and the list then had the length %s",
			pop, show(popped.Value), show(length.Value))
	}
}

func (c *replicaClient) readsOfAll() (steps []appendStep) {
	for _, i := range c.rand.Perm(len(c.lists.active)) {
		steps = append(steps, readOf(c.lists.active[i]))
	}
	return steps
}

func (c *replicaClient) readSome() {
	steps := make([]appendStep, 1+c.rand.IntN(4))
	for i := range steps {
		steps[i] = c.lists.drawRead(c.client)
	}
	c.run(pick(c.rand, []way{plain, plain, pipelined, transaction, scripted}), steps...)
}

// companion returns a client of the replica port at the node to which c is connected.
func (c *replicaClient) companion() *replicaClient {
	o := options{replicaPort: true, steady: true, address: func() string { return c.connection.Node }}
	return &replicaClient{client: c.newClient(o), replicas: c.replicas}
}

// writeAndRead uses its node as a pool does. It writes at the Redis port, and at once reads on another connection.
func (c *replicaClient) writeAndRead() {
	reader := c.companion()
	defer reader.disconnect()
	for c.pause() {
		if !c.open() {
			continue
		}
		if reader.connectedTo != c.connection.Node || c.rand.IntN(10) == 0 {
			reader.disconnect()
		}
		steps := []appendStep{c.lists.drawAppend(c.client), c.lists.drawAppend(c.client)}[:1+c.rand.IntN(2)]
		c.run(c.drawWay(), steps...)
		if reader.open() {
			reader.run(pick(c.rand, []way{plain, transaction, scripted}), readOf(pick(c.rand, steps).keys[0]))
		}
	}
}

// announce appends to a list, and publishes a message or sets a key together with the append or after it.
func (c *replicaClient) announce() {
	for c.pause() {
		if !c.open() {
			continue
		}
		w, step, index := c.drawWay(), c.lists.drawAppend(c.client), len(c.notes)
		publish := write(pick(c.rand, []string{"PUBLISH", "PUBLISH", "SPUBLISH"}), replicaNotes, index)
		note := []command{pick(c.rand, []command{publish, publish, write("SET", fmt.Sprint(replicaNotes, index), 1)})}
		var before []command
		if c.isClusterConnection() { // even there, a message waits for the earlier writes (docs/pubsub.md)
			if w == large || (c.Conditions.LargeBytes < cheapLargeBytes && c.rand.IntN(2) == 0) { // this delays the append
				before = []command{write("LREM", step.keys[0].name, 0, strings.Repeat("p", c.Conditions.LargeBytes+1)).mayFail()}
			}
			w, note = pipelined, pick(c.rand, [][]command{{publish}, {read("MULTI"), publish, write("EXEC")}})
		}
		c.notes = append(c.notes, replicaNote{sent: c.now(), key: step.keys[0], element: step.element, atomic: w.atomic()})
		results := c.send(w, slices.Concat(before, []command{step.command}, note)...)[len(before):]
		c.notes[index].follows = results[0].ok()
		c.lists.record(c.client, string(w), []appendStep{step}, results)
		c.collect()
	}
}

// A replicaHearing is the arrival of a note, or the confirmation of a subscription if note is negative.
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

// react listens on a second connection to its node, and reads whatever is announced there.
func (c *replicaClient) react() (heard []replicaHearing) {
	hear := func(note int, caused time.Duration) {
		heard = append(heard, replicaHearing{session.Announcement{Node: c.connection.Node, Caused: caused, Received: c.now()}, note})
	}
	listener := c.newClient(options{protocol: 3, steady: true, address: func() string { return c.connection.Node }})
	defer listener.disconnect()
	var announced []appendStep
	handle := func(v reply.Value) bool {
		for _, index := range notesIn(v, len(c.notes)) {
			hear(index, 0)
			announced = append(announced, readOf(c.notes[index].key))
		}
		return true
	}
	for c.working() {
		if c.conn == nil || c.rand.IntN(6) == 0 {
			listener.disconnect()
			c.pause() // meanwhile the node falls behind again
		}
		if !c.open() {
			continue
		}
		if listener.conn == nil {
			began := c.now()
			if !listener.connect() || !listener.converse(handle, pick(c.rand, replicaSubscriptions)) {
				c.disconnect()
				continue
			}
			hear(-1, began)
			announced = append(announced, c.readsOfAll()...)
		}
		if len(announced) > 0 {
			c.run(pick(c.rand, []way{plain, pipelined, transaction, scripted}), announced...)
			announced = nil
		}
		listener.listen(time.Second, handle)
	}
	return heard
}

var replicaSubscriptions = []command{
	read("SUBSCRIBE", replicaNotes), read("PSUBSCRIBE", replicaNotes+"*"), read("SSUBSCRIBE", replicaNotes),
	read("CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", replicaNotes),
}

// notesIn returns the indexes in a message or an invalidation that are below a limit.
func notesIn(v reply.Value, limit int) (indexes []int) {
	words := texts(v)
	switch {
	case len(words) == 2 && words[0] == "invalidate":
		words = texts(v.Items[1])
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
