package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
)

// Some clients open and close mirrors of the threads' keys. Readers on those clients read the keys that threads have just used, in
// the threads' sessions or in their own, and watchers take the changes.

// MirrorCounts says how much mirrors were used.
type MirrorCounts struct {
	Opened     int `json:"opened"`
	Reads      int `json:"reads"`      // answered reads of keys that an open mirror covered
	FromMemory int `json:"fromMemory"` // the reads that a mirror answered
	Changes    int `json:"changes"`    // the changes that watchers took
}

// mirrors is the state of the workload.
type mirrors struct {
	clients []*mirrorClient
	recent  []*operation // the last operations of all threads
	begun   int
	counts  MirrorCounts
}

// A mirrorClient is a client with mirrors.
type mirrorClient struct {
	run    *run
	router actors.Ref
	user   *user // nil if the client has the secret
	chance *sim.Stream
	list   []*mirror // in the order in which they were begun; see [mirrorClient.mirrors]
}

// A mirror is a router's mirror, with its watcher.
type mirror struct {
	*router.Mirror
	client      *mirrorClient
	name        string
	config      router.MirrorConfig
	incarnation uint64 // of the client's process
	stage       mirrorStage
	hadLevel    bool          // the cluster supported mirrors when this one was begun
	completeAt  time.Duration // when it was begun, or until when it has last claimed to have every write
	wasRefused  bool          // a server was refusing the user's login when the actor last reported on the mirror

	watcher *router.MirrorWatcher // nil until the mirror has opened
	view    *check.MirrorView
	isWoken bool // the watcher was woken since its last take
}

type mirrorStage uint8

const (
	mirrorLoading mirrorStage = iota
	mirrorOpen
	mirrorClosing // its owner has closed it
	mirrorEnded
)

const (
	mirrorsPerClient = 3
	readersPerClient = 2
	// meanMirrorLife lets most mirrors meet several faults.
	meanMirrorLife = 6 * time.Second
	// mirrorPoll is how often a mirror's age is checked, and an ended mirror is replaced.
	mirrorPoll = 100 * time.Millisecond
	// readsPerTurn is how many reads a busy reader makes during a thread's pause.
	readsPerTurn = 20
	// readerTimeout lets a reader return to its mirrors during an outage.
	readerTimeout = 300 * time.Millisecond
	// longestMirrored is the documented length of the longest string that a mirror holds.
	longestMirrored = 1 << 20
	// recentOperations is how many operations the readers choose their keys from.
	recentOperations = 32
)

// startMirrors starts the mirrors and the readers of the last clients, which are the first to be users.
func (r *run) startMirrors() {
	count := int(math.Ceil(r.plan.Work.Mirrors * float64(r.plan.Work.Clients)))
	for _, client := range r.clients[len(r.clients)-count:] {
		n := client.Node
		c := &mirrorClient{run: r, router: r.threadRouter(n), user: r.userOn(n), chance: r.world.Stream("mirrors", uint64(n))}
		r.mirrors.clients = append(r.mirrors.clients, c)
		c.tend()
		for i := range readersPerClient {
			reader := &mirrorReader{mirrorClient: c, chance: r.world.Stream("mirror reader", uint64(n), uint64(i))}
			reader.turn()
		}
	}
}

// mirrors returns the mirrors of the client's current process that have not ended.
func (c *mirrorClient) mirrors() []*mirror {
	c.list = slices.DeleteFunc(c.list, func(m *mirror) bool { return m.isGone() })
	return slices.Clone(c.list)
}

func (m *mirror) isGone() bool {
	w, n := m.client.run.world, m.client.router.Node
	return m.stage == mirrorEnded || !w.Up(n) || w.Incarnation(n) != m.incarnation
}

// tend opens and closes mirrors until the faults end.
func (c *mirrorClient) tend() {
	r := c.run
	if r.world.Now() >= r.plan.Duration {
		return
	}
	for _, m := range c.mirrors() {
		if c.chance.Chance(float64(mirrorPoll) / float64(meanMirrorLife)) {
			m.close()
		}
	}
	if len(c.list) < mirrorsPerClient && r.world.Up(c.router.Node) && c.chance.Chance(0.5) {
		// A take ends the earlier values that a mirror keeps for its readers, so some watchers are slow.
		pauses := []time.Duration{3 * time.Millisecond, 30 * time.Millisecond, 300 * time.Millisecond, 3 * time.Second}
		c.open(c.drawConfig(), pauses[c.chance.IntN(len(pauses))])
	}
	r.world.After(mirrorPoll, c.tend)
}

// drawConfig mostly chooses a prefix of a recent key: the empty prefix, its first letter, its stem, or its hash tag or family.
func (c *mirrorClient) drawConfig() router.MirrorConfig {
	config, w := router.MirrorConfig{KeepsTrying: c.chance.Chance(0.7)}, &c.run.plan.Work
	switch e := c.run.drawRecent(c.chance); {
	case w.Evicting > 0 && c.chance.Chance(0.15):
		config.DB, config.Prefix = uint8(firstEvictedDB+c.chance.IntN(2)), evictedPrefix
	case e != nil:
		name := string(e.name)
		stem, _, _ := strings.Cut(name, "-")
		config.DB, config.Prefix = e.ops[0].DB, []string{"", "", name[:1], stem, name}[c.chance.IntN(5)]
	}
	if c.chance.Chance(0.1) {
		config.MaxBytes = 200 << c.chance.IntN(6)
	}
	return config
}

// drawRecent returns an operation that is in flight or has recently ended, or nil. It prefers strings to collections.
func (r *run) drawRecent(chance *sim.Stream) *operation {
	recent := r.mirrors.recent
	for range 3 {
		if len(recent) == 0 {
			break
		}
		e := recent[len(recent)-1-chance.IntN(1+chance.IntN(len(recent)))]
		if e.ops[len(e.ops)-1].Kind != store.Do || chance.Chance(0.2) {
			return e
		}
	}
	return nil
}

// noteOperation lets the readers use the keys of a thread's operation, unless the model cannot read them as strings. It also lacks
// the versions of streams, which a consumer group's work leaves as they are.
func (m *mirrors) noteOperation(e *operation) {
	if len(m.clients) == 0 || len(e.keys) == 0 {
		return
	}
	if !bytes.Contains(e.name, []byte("{extended")) && !bytes.Contains(e.name, []byte("{stream")) {
		m.recent = append(m.recent[max(len(m.recent)-recentOperations+1, 0):], e)
	}
}

// open begins to load a mirror. Its watcher takes the changes with the given mean pause, and its age is checked regularly.
func (c *mirrorClient) open(config router.MirrorConfig, pause time.Duration) *mirror {
	r, n := c.run, c.router.Node
	r.mirrors.begun++
	m := &mirror{
		client: c, incarnation: r.world.Incarnation(n), hadLevel: r.allPartitionsHave(store.LimitsLevel), completeAt: r.world.Now(),
		name: fmt.Sprintf("mirror %d of client %d (prefix %.60q, database %d)", r.mirrors.begun, clientOf(n), config.Prefix, config.DB),
	}
	began := r.world.Clock(n).Now()
	config.Now = func() time.Duration { return r.world.Clock(n).Now() - began }
	config.Opened = func(err error) {
		m.noteLogin()
		if err != nil {
			r.world.After(time.Millisecond, func() { m.end(err) }) // a client that is being closed is gone by then
			return
		}
		m.stage = max(m.stage, mirrorOpen)
		r.mirrors.counts.Opened++
		m.isWoken = true
		m.watcher = m.Watch(func() {
			m.isWoken = true
			m.noteLogin()
		})
		m.repeat(pause, func() { m.take() })
		m.repeat(mirrorPoll, m.checkPermission)
	}
	m.Mirror, m.config = router.NewMirror(config), config
	m.view = r.sessions.check.NewMirrorView(m.name, config.DB, config.Prefix, scaleOf(r.plan).Bytes(longestMirrored))
	c.list = append(c.list, m)
	r.world.Send(c.router, router.OpenMirror{Mirror: m.Mirror})
	return m
}

// repeat calls f at random intervals until the mirror has ended.
func (m *mirror) repeat(mean time.Duration, f func()) {
	c := m.client
	if c.run.world.Now() >= c.run.plan.Duration {
		mean = max(mean, mirrorPoll)
	}
	c.run.world.After(time.Millisecond+c.chance.Exp(mean), func() {
		if !m.isGone() {
			f()
			m.repeat(mean, f)
		}
	})
}

var errGaveUp = errors.New("the owner has given up")

func (m *mirror) close() {
	request := router.CloseMirror{Mirror: m.Mirror}
	if m.stage == mirrorLoading {
		request.Err = errGaveUp
	}
	m.stage = mirrorClosing
	m.client.run.world.Send(m.client.router, request)
}

func (m *mirror) noteLogin() {
	m.wasRefused = m.client.user != nil && len(m.client.user.refusedBy) > 0
}

// take passes the watcher's changes to the checks. It reports false if the mirror is in a long update, or has ended.
func (m *mirror) take() (ok bool) {
	r := m.client.run
	taken, ok, err := m.watcher.Take()
	if err != nil {
		m.end(err)
		return false
	}
	if len(taken) > 0 && !m.isWoken {
		r.fail(check.MirrorChangesTrue, m.name+" has changes, but has not woken its watcher")
	}
	m.isWoken = false
	if !ok {
		return false
	}
	changes := make([]check.MirrorChange, len(taken))
	for i, change := range taken {
		changes[i] = check.MirrorChange(change)
	}
	r.mirrors.counts.Changes += len(changes)
	m.view.Add(changes)
	if age, _ := m.Age(); r.monitor.contract.Sequential != nil && !m.view.Check(changes, age) {
		m.close() // the same violation would follow every batch
	}
	return true
}

// A mirrorReader makes one read at a time, much more often than a thread.
type mirrorReader struct {
	*mirrorClient
	chance      *sim.Stream
	session     *session // nil before its first read in a process
	incarnation uint64
	isWaiting   bool
}

// turn makes the next read, until the faults end. Rare long pauses let the mirrors count as unread.
func (d *mirrorReader) turn() {
	r, n := d.run, d.router.Node
	if r.world.Now() >= r.plan.Duration {
		return
	}
	if d.incarnation != r.world.Incarnation(n) {
		d.incarnation, d.session, d.isWaiting = r.world.Incarnation(n), nil, false
	}
	if ops := d.drawRead(); ops != nil && !d.isWaiting && r.world.Up(n) {
		d.chooseSession()
		d.read(ops)
	}
	pause := r.plan.Work.Pause / readsPerTurn
	if d.chance.Chance(0.001) {
		pause *= 1000
	}
	r.world.After(1+d.chance.Exp(pause), d.turn)
}

// drawRead returns a Get, an Exists or an MGet, or nil. Few reads have keys that no mirror covers.
func (d *mirrorReader) drawRead() (ops []store.Op) {
	for range 1 + d.chance.IntN(2)*d.chance.IntN(2) {
		e := d.run.drawRecent(d.chance)
		if e == nil || (ops != nil && e.ops[0].DB != ops[0].DB) {
			break
		}
		keys := e.keys
		if d.chance.Chance(0.7) {
			keys = keys[d.chance.IntN(len(keys)):][:1]
		}
		for _, key := range keys {
			ops = append(ops, store.Op{Kind: store.Get, DB: e.ops[0].DB, Key: []byte(key)})
		}
	}
	if len(ops) == 1 && d.chance.Chance(0.15) {
		ops[0].Kind = store.Exists
	}
	if ops == nil || (len(d.covering(ops)) == 0 && !d.chance.Chance(0.03)) {
		return nil
	}
	return ops
}

// covering returns the open mirrors that cover all keys of a read.
func (c *mirrorClient) covering(ops []store.Op) []*mirror {
	return slices.DeleteFunc(c.mirrors(), func(m *mirror) bool {
		isOutside := func(op store.Op) bool {
			return op.DB != m.config.DB || !bytes.HasPrefix(op.Key, []byte(m.config.Prefix))
		}
		return m.stage != mirrorOpen || slices.ContainsFunc(ops, isOutside)
	})
}

// chooseSession sometimes turns to the session of one of the client's threads, or to a new session that may continue any thread's.
func (d *mirrorReader) chooseSession() {
	if d.session != nil && !d.chance.Chance(0.03) {
		return
	}
	all := &d.run.sessions
	other := all.threads[d.chance.IntN(len(all.threads))].session
	own := slices.DeleteFunc(slices.Clone(all.threads), func(t *thread) bool { return t.client != d.router || t.session == nil })
	if len(own) > 0 && d.chance.Chance(0.4) {
		d.session = own[d.chance.IntN(len(own))].session
		return
	}
	var config router.SessionConfig
	if d.chance.Chance(0.3) {
		config.MaxStaleness = d.chance.Between(time.Millisecond, longestStaleness>>d.chance.IntN(9))
	}
	if d.chance.Chance(0.6) {
		other = nil
	}
	d.session = all.begin(d.router.Node, config, other)
}

// A mirroredRead is the call of a reader.
type mirroredRead struct {
	operation
	reader    *mirrorReader
	isCovered bool                 // an open mirror covered its keys when it began
	mirrors   []*mirror            // the covering mirrors that it has yet to read
	values    []router.MirrorValue // nil unless the last mirror that it has read has answered
}

// read reads every mirror that covers some keys, and then the cluster unless the last mirror has answered, as the Go client does.
func (d *mirrorReader) read(ops []store.Op) {
	q := &mirroredRead{operation: operation{ops: ops, keys: keysOf(ops), session: d.session}, reader: d, mirrors: d.covering(ops)}
	q.inSession, q.isCovered = d.session.checked.Begin(groupAt(d.run.locate(ops[0].Key)), ops), len(q.mirrors) > 0
	d.isWaiting = true
	q.readNextMirror()
}

func (q *mirroredRead) readNextMirror() {
	d := q.reader
	if len(q.mirrors) == 0 {
		q.finish()
		return
	}
	m, values := q.mirrors[0], make([]router.MirrorValue, len(q.keys))
	q.mirrors = q.mirrors[1:]
	_, err := m.Age()
	if err != nil && q.values != nil {
		q.readNextMirror()
		return
	}
	if err == nil && !q.session.isPooled { // the Go client has no pooled sessions
		q.inSession.FollowView(m.view)
	}
	done := func(isAnswered bool) {
		q.values = nil
		if isAnswered {
			q.values = values
		}
		q.readNextMirror()
	}
	if outcome := m.Read(q.session.routed, q.keys, values); outcome != router.MirrorBehind {
		done(outcome == router.MirrorAnswered)
		return
	}
	d.run.world.Send(d.router, &router.MirrorRead{Mirror: m.Mirror, Session: q.session.routed, Keys: q.keys, Values: values, Done: done})
}

// finish passes the last mirror's answer to the check of sessions, or else the cluster's answer.
func (q *mirroredRead) finish() {
	d, counts := q.reader, &q.reader.run.mirrors.counts
	if q.values != nil {
		q.inSession.ReadValues(resultsOf(q.ops, q.values))
		counts.Reads++
		counts.FromMemory++
		d.isWaiting = false
		return
	}
	q.contract = d.run.monitor.contract.Begin(clientOf(d.router.Node), q.ops)
	call := &router.Call{Ops: q.ops, Session: q.session.routed, Timeout: readerTimeout, Done: func(c *router.Call) {
		d.isWaiting = false
		if c.Err != nil {
			q.contract.Refused()
			return
		}
		q.contract.Answered(c.Results)
		q.sessionAnswered(c)
		if q.isCovered {
			counts.Reads++
		}
	}}
	d.run.world.Send(d.router, router.Submit{Calls: []*router.Call{call}})
}

// resultsOf returns the results that a replica would have sent for the values, without their versions.
func resultsOf(ops []store.Op, values []router.MirrorValue) []store.Result {
	results := make([]store.Result, len(ops))
	for i, v := range values {
		switch {
		case ops[i].Kind == store.Exists && v.Found:
			results[i] = store.Result{Code: store.OK, Number: 1}
		case ops[i].Kind == store.Exists:
			results[i] = store.Result{Code: store.OK}
		case v.Found:
			results[i] = store.Result{Code: store.OK, Value: []byte(v.Text)}
		default:
			results[i] = store.Result{Code: store.Absent}
		}
	}
	return results
}
