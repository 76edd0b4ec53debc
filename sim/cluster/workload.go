package cluster

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/plan"
)

// A lane is one sequential user of a client. It runs operations through the client's actor, one at a time or a few at
// once, and records the results in the history.
type lane struct {
	world    *sim.World
	layout   func() ring.Layout // returns the newest layout
	keysMove bool               // the partition count may change
	client   actors.Ref
	user     *user  // nil if the client has the secret
	number   int    // the lane's index among its client's lanes
	stem     string // the prefix of the values that it writes
	plan     *plan.Plan
	pace     *sim.Stream
	chance   *sim.Stream // the random stream of the current operation
	history  *check.History
	process  []*check.Process // one process for each operation that it may have in flight
	contract *check.Contract
	monitor  *monitor
	direct   bool // whether it tries direct reads
	servers  func() []actors.NodeID
	sessions *sessions
	session  *session // nil until its first call in a session
	turns    int      // operations so far, including those that the plan leaves out
	pipeline int      // the value of turns before the current pipeline began
	hasTypes bool     // its client knows that the cluster has reached store.TypesLevel
	// hasKeyspace is set if its client knows that the cluster runs calls across partitions.
	hasKeyspace bool
	firstLevel  uint64         // see run.level
	unordered   bool           // see parts.unorderedPipelines
	lanes       func() []*lane // all lanes of the run
	family      familyChoice   // the family of the current pipeline
	ordered     bool           // the pipeline keeps its order across keys
	watching    string         // the account that its next transfer requires to be unchanged
	keys        keyPools
	seen        map[string]seenValue // the last value read from each key, for compare-and-set
	watched     map[string]watch     // the last WATCH of each key, by any lane
	scans       map[string]store.Op  // unfinished scans, by their end key
	running     []*operation         // in the order of submission
	until       time.Duration
	outcomes    *outcomes
	wait        *wait
	peek        func(partition int, op store.Op) store.Result
	fail        func(rule, text string)
}

// A seenValue is the state of a key that a lane has read.
type seenValue struct {
	value   []byte
	version uint64
}

// A watch is the version that a key had at a stamp.
type watch struct {
	version, stamp uint64
	db             uint8
}

// An operation is one command of a lane, which may consist of several store operations.
type operation struct {
	ops        []store.Op
	keys       []string // the keys of ops
	partitions []int    // see [lane.partitionsOf]
	pool       keyPool
	key        int    // the index of its key in the key pool
	name       []byte // the name of that key
	contract   *check.Operation
	began      time.Duration
	limits
	pipelined bool          // see [router.Call.Pipelined]
	ordered   bool          // it keeps its order with the other ordered calls of its pipeline
	confined  bool          // the cluster may still be below store.KeyspaceLevel when it runs
	inAll     bool          // it is a scan, a swap or a flush that goes to all partitions because keys move
	assumes   uint64        // see [router.Call.Assumes]
	onFamily  bool          // name is the name of a family
	byTag     bool          // its hash tag counts as a key when calls are ordered
	watches   bool          // it is a WATCH
	streams   bool          // it uses Redis streams
	unseen    int           // the sequence number of an entry that a reader at $ must get, or -1
	blocks    bool          // it is a blocking pop
	wait      time.Duration // the timeout of a blocking pop; zero means none
	cancelled bool
	call      *router.Call
	session   *session // may be nil
	inSession *check.SessionCall
	syncs     bool // it is a linearizable read in its session
	// twin, unless nil, is the second key of a blocking pop over two partitions. To the checks these are two
	// pops, of which at most one has an effect.
	twin *operation
	// process is the process that makes the call in the history. It is nil until the operation may be sent.
	process *check.Process
}

// outcomes counts the outcomes that the run's clients have seen.
type outcomes struct {
	answered, unavailable, unknown int
	lostSwaps                      int // swaps and flushes whose outcome is unknown
}

// newLane returns a new lane for a client.
func (r *run) newLane(c actors.Ref, number int) *lane {
	return &lane{
		world:       r.world,
		layout:      r.layout,
		keysMove:    r.plan.Resizes(),
		client:      c,
		user:        r.userOn(c.Node),
		number:      number,
		stem:        fmt.Sprintf("%v.%d:", c.Node, number),
		plan:        &r.plan,
		pace:        r.world.Stream("pace", uint64(c.Node), uint64(number)),
		history:     r.history,
		contract:    r.monitor.contract,
		sessions:    &r.sessions,
		monitor:     r.monitor,
		direct:      !r.parts.noDirectReads && !isOfUser(c),
		servers:     func() []actors.NodeID { return r.servers },
		keys:        r.keys,
		hasKeyspace: r.level >= store.KeyspaceLevel,
		firstLevel:  r.level,
		unordered:   r.parts.unorderedPipelines,
		lanes:       func() []*lane { return r.lanes },
		seen:        map[string]seenValue{},
		watched:     r.watched,
		scans:       map[string]store.Op{},
		until:       r.plan.Duration,
		outcomes:    &r.outcomes,
		wait:        r.service.newLaneWait(c, number),
		peek:        r.peek,
		fail:        r.fail,
	}
}

// turn begins new operations if the previous operations have ended. It repeats until the time is up.
func (l *lane) turn() {
	if l.idle() && l.world.Now() < l.until && l.world.Up(l.client.Node) {
		l.begin()
	}
	if !l.idle() || l.world.Now() < l.until {
		l.world.After(1+l.pace.Exp(l.plan.Work.Pause), l.turn)
	}
}

// locate returns the partition that holds a key.
func (l *lane) locate(key []byte) int {
	layout := l.layout()
	return layout.Locate(key)
}

// idle reports whether nothing is in flight.
func (l *lane) idle() bool { return len(l.running) == 0 }

// begin submits the next operation, or the next few. Each has its own random stream, so that leaving one out does not
// change the others.
func (l *lane) begin() {
	l.pipeline = l.turns
	l.chooseFamily()
	for range l.drawBatchSize() {
		l.turns++
		l.chance = l.world.Stream("operation", uint64(l.client.Node), uint64(l.number), uint64(l.turns))
		if l.plan.Work.Selects(l.clientNumber(), l.number, l.turns) {
			e := l.draw()
			l.choosePartitions(e)
			e.limits, e.keys, e.byTag = l.drawLimits(), keysOf(e.ops), e.pipelined && l.hasTypes && !e.onFamily
			e.partitions, e.ordered = l.partitionsOf(e), l.ordered && e.pipelined && !e.everywhere()
			e.confined = !l.hasKeyspace
			l.running = append(l.running, e)
			if e.twin != nil {
				e.twin.keys, e.twin.partitions = keysOf(e.twin.ops), l.partitionsOf(e.twin)
				l.running = append(l.running, e.twin)
			}
		}
	}
	l.drawSession()
	l.submit()
}

// A lane may submit several commands at once, in one call stream of its client. Commands that share a key then take
// effect in order, and each is sent when the previous one has ended. In the history, a command begins once it has
// nothing left to wait for. A pipelined command begins together with its predecessors, and is ordered after them.

// drawBatchSize draws how many commands a lane submits next.
func (l *lane) drawBatchSize() int {
	if l.plan.Work.Ahead < 2 {
		return 1
	}
	s := l.world.Stream("ahead", uint64(l.client.Node), uint64(l.number), uint64(l.turns))
	return 1 + s.IntN(l.plan.Work.Ahead)
}

// clientNumber is the number of the client in the plan.
func (l *lane) clientNumber() int { return int(clientOf(l.client.Node)) }

// submit submits the lane's operations to its client.
func (l *lane) submit() {
	var calls []*router.Call
	for i, e := range l.running {
		if l.user != nil {
			nameTransaction(e.ops)
		}
		e.began = l.world.Now()
		e.contract = l.contract.Begin(clientOf(l.client.Node), e.ops)
		if e.blocks && e.twin == nil && l.maySpan(e) && len(e.sources()) > 1 { // the client may also send the pop for just the first key
			op := e.ops[0]
			op.Args = slices.Delete(slices.Clone(op.Args), 2, len(op.Args)-1)
			e.contract.MayBeSentAs(op)
		}
		if e.call != nil {
			e.contract.MayBeSentAs(e.call.Ops[0])
			continue // a twin shares the call of another operation
		}
		e.contract.SetDeadline(l.world.Now() + min(e.timeout, cmp.Or(e.wait, e.timeout)))
		for _, before := range l.running[:i] {
			if l.orders(before, e) {
				e.contract.WaitFor(before.contract)
			}
		}
		if e.pipelined {
			e.contract.Pipelined()
		}
		e.call = &router.Call{
			Ops:       e.ops,
			Partition: e.partitions[0],
			Assumes:   e.assumes,
			Stream:    l.stream(),
			Pipelined: e.pipelined,
			Ordered:   e.ordered && !l.unordered,
			Timeout:   e.timeout,
			Block:     e.blocks,
			Done:      func(c *router.Call) { l.done(e, c) },
		}
		if e.everywhere() {
			e.call.Partition = router.Everywhere
		}
		if e.twin != nil {
			l.joinTwin(e)
		}
		if e.blocks {
			l.watchTimeout(e)
		}
		if e.streams {
			l.watchStreams(e)
		}
		calls = append(calls, e.call)
		l.scheduleCancel(e)
	}
	l.joinSessions()
	l.recordInvocations()
	l.updateWait()
	if len(calls) > 0 && !l.tryDirectly(l.running[0]) {
		l.world.Send(l.client, router.Submit{Calls: calls})
	}
}

// orders reports whether the lane's call stream orders two operations because of their keys. For ordered calls, see
// [lane.follows].
func (l *lane) orders(first, second *operation) bool {
	if first.ordered || second.ordered {
		return false
	}
	return second.sharesKey(first) || (second.byTag && first.byTag && l.plan.MostPartitions() == 1)
}

// joinTwin makes a blocking pop share its call with its twin.
func (l *lane) joinTwin(e *operation) {
	op := e.ops[0]
	op.Args = slices.Insert(slices.Clone(op.Args), 2, e.twin.ops[0].Key)
	e.call.Ops, e.twin.call = []store.Op{op}, e.call
	e.contract.MayBeSentAs(op)
	e.contract.Cancelled() // either twin may end the call
	e.call.Done = func(c *router.Call) {
		for _, part := range []*operation{e, e.twin} {
			if c.Err != nil || bytes.Contains(c.Results[0].Value, part.name) {
				l.done(part, c)
			} else {
				l.done(part, &router.Call{Results: []store.Result{{Code: store.Absent}}})
			}
		}
	}
}

// watchTimeout checks that a blocking pop does not time out early.
func (l *lane) watchTimeout(e *operation) {
	began, done := l.world.Now(), e.call.Done
	e.call.Done = func(c *router.Call) {
		waited := l.world.Now() - began
		timedOut := c.Err == nil && c.Results[0].Code == store.Absent && !e.cancelled
		if timedOut && (e.wait == 0 || waited < e.wait) {
			l.fail(check.WaitersTimeOut, fmt.Sprintf("client %d timed out too early, after %v\nrequest: %v", l.clientNumber(), waited, c))
		}
		done(c)
	}
}

// stream returns the ID of the lane's call stream, or zero if the lane never has two calls in flight.
func (l *lane) stream() uint64 {
	if l.plan.Work.Ahead < 2 {
		return 0
	}
	return 1 + uint64(l.number)
}

// sharesKey reports whether e and other share a key. A scan or a blocking pop is not ordered with any operation.
func (e *operation) sharesKey(other *operation) bool {
	if e.byTag && other.byTag {
		return bytes.Equal(e.name, other.name)
	}
	unordered := e.blocks || other.blocks || e.everywhere() || other.everywhere()
	return !unordered && slices.ContainsFunc(e.keys, func(key string) bool { return slices.Contains(other.keys, key) })
}

func keysOf(ops []store.Op) (keys []string) {
	for i := range ops {
		for key := range ops[i].Keys() {
			keys = append(keys, string(key))
		}
	}
	return keys
}

// Most operations of the workload are retried for usualTimeout, which is longer than an election and shorter than most
// faults, so that some outcomes stay unknown. The others are retried for any time up to longestTimeout, which is longer
// than one revolution of a client's timer wheel.
const (
	shortestTimeout = time.Second
	usualTimeout    = 3 * time.Second
	longestTimeout  = 15 * time.Second
)

// limits determine how long a client waits for an operation.
type limits struct {
	timeout     time.Duration
	cancelAfter time.Duration // when the client cancels the operation; zero means never
}

// drawLimits draws how long the current operation is retried. A client that cancels does so while the answer is in
// flight or, if no answer comes, after about the duration of an election.
func (l *lane) drawLimits() limits {
	p := limits{timeout: usualTimeout}
	if l.chance.Chance(0.3) {
		p.timeout = l.chance.Between(shortestTimeout, longestTimeout)
	}
	if share := l.plan.Work.Cancel; share > 0 && l.chance.Chance(share) {
		mean := []time.Duration{5 * l.plan.Network.Latency, time.Second}[l.chance.IntN(2)]
		p.cancelAfter = 1 + l.chance.Exp(mean)
	}
	return p
}

// scheduleCancel cancels a call after its cancelAfter, unless the call has ended by then.
func (l *lane) scheduleCancel(e *operation) {
	if e.cancelAfter == 0 {
		return
	}
	l.world.After(e.cancelAfter, func() {
		if slices.Contains(l.running, e) {
			l.cancel(e)
		}
	})
}

// cancel cancels an operation, as closing its connection would.
func (l *lane) cancel(e *operation) {
	e.cancelled = true
	e.contract.Cancelled()
	if e.blocks {
		l.world.Send(l.client, router.Unblock{Call: e.call})
	} else {
		l.world.Send(l.client, router.Cancel{Call: e.call})
	}
}

// recordInvocations records in the history the operations that may take effect from now on.
func (l *lane) recordInvocations() {
	busy := map[*check.Process]bool{}
	for _, e := range l.running {
		busy[e.process] = true
	}
	free := 0 // all processes before this index are busy
	for i, e := range l.running {
		holdsBack := func(before *operation) bool {
			return before.process == nil && l.orders(before, e) && e.sharesKey(before)
		}
		if e.process != nil || (!e.contract.Ready() && (!e.pipelined || slices.ContainsFunc(l.running[:i], holdsBack))) {
			continue
		}
		for free < len(l.process) && busy[l.process[free]] {
			free++
		}
		if free == len(l.process) {
			l.process = append(l.process, l.history.NewProcess())
		}
		e.process = l.process[free]
		free++
		e.process.Invoke(l.world.Now(), e.ops...)
		if l.mayRunInRound(e) {
			e.process.MayRunInRound()
		}
		for _, before := range l.running[:i] {
			orderedByKey := e.pipelined && l.orders(before, e) && e.sharesKey(before)
			orderedByPipeline := l.follows(before, e) && bytes.Equal(before.name, e.name)
			if orderedByKey || orderedByPipeline {
				e.process.Follow(before.process)
			}
		}
	}
}

// done reports a call's outcome to the checks.
func (l *lane) done(e *operation, c *router.Call) {
	l.running = slices.DeleteFunc(l.running, func(o *operation) bool { return o == e })
	l.noteOutcome(e, c)
	l.checkPermissions(e, c)
	if wasDenied(c) || l.mayEndWithDeniedWrite(e) {
		e.contract.Cancelled() // it is not retried
	}
	strayed := c.Err == nil && slices.ContainsFunc(c.Results, func(r store.Result) bool { return r.Code == store.Elsewhere })
	if strayed && !e.confined && e.assumes == 0 {
		l.fail(check.Linearizability, fmt.Sprintf("client %d was refused a key of another partition\nrequest: %v", l.clientNumber(), c))
	}
	switch {
	case strayed && (e.onFamily || e.assumes != 0):
		l.outcomes.answered++
		e.contract.Answered(c.Results)
		e.recordFailure()
	case c.Err == nil && e.blocks && c.Results[0].Code == store.Absent: // the blocking pop has timed out
		l.outcomes.answered++
		e.contract.Failed()
		e.recordFailure()
	case c.Err == nil && e.readsAnywhere():
		l.outcomes.answered++
		e.contract.Answered(c.Results)
		e.sessionAnswered(c)
		e.recordFailure() // this omits the call from the linearizable history, so no write may rely on its versions
	case c.Err == nil:
		l.outcomes.answered++
		e.contract.Answered(c.Results)
		e.sessionAnswered(c)
		if e.watches && e.process != nil {
			l.watched[e.keys[0]] = watch{c.Results[0].Version, c.Stamp, e.ops[0].DB}
			e.process.Watched(c.Stamp)
		}
		e.recordAnswer(l.world.Now(), c.Results)
		l.remember(c)
		l.hasTypes = l.hasTypes || c.Ops[0].Kind == store.Do || c.Ops[0].IsScript()
		// A read across partitions needs no round, so it also succeeds while the stores are below the map's level.
		ranInRound := e.spans() && l.neededCoordinator(e) && slices.ContainsFunc(e.ops, store.Op.IsWrite)
		l.hasKeyspace = l.hasKeyspace || ranInRound
	case outcomeUnknown(c):
		if !slices.ContainsFunc(e.ops, store.Op.IsWrite) {
			l.fail(check.DefiniteFailure, fmt.Sprintf("client %d received an unknown outcome for a read\nrequest: %v", l.clientNumber(), c))
		}
		l.lose(e)
	default:
		l.outcomes.unavailable++
		l.monitor.overload.failed(l.client.Node, c)
		diskFull := errors.Is(c.Err, router.ErrDiskFull) && l.plan.Volume() > 0
		cannotSpanYet := e.confined && l.spansAtFirst(e) && failedWith(c, router.Invalid)
		atLoadLimit := l.plan.Limits.Load > 0 && failedWith(c, router.Overloaded)                                 // a full client refuses calls at once
		lacksGroup := e.assumes != 0 && c.Partition >= l.plan.Cluster.Partitions && failedWith(c, router.Invalid) // the client's map is older than the lane's layout
		if diskFull || cannotSpanYet || lacksGroup || atLoadLimit {
			e.contract.Refused()
		} else {
			e.contract.Failed()
		}
		e.recordFailure()
	}
	l.recordInvocations()
}

func outcomeUnknown(c *router.Call) bool { return failedWith(c, router.Unknown) }

func failedWith(c *router.Call, code router.Code) bool {
	var failure *router.Error
	return errors.As(c.Err, &failure) && failure.Code == code
}

// recordAnswer records an answer in the history. An answer that came before the operation could be sent is left out,
// because a check has already rejected it.
func (e *operation) recordAnswer(now time.Duration, results []store.Result) {
	if e.process != nil {
		e.process.Answer(now, results...)
	}
}

// recordFailure records a failure in the history, if the operation is in it.
func (e *operation) recordFailure() {
	if e.process != nil {
		e.process.Fail()
	}
}

// remember stores the values that were read, and the keys at which scans continue.
func (l *lane) remember(c *router.Call) {
	for i, op := range c.Ops {
		switch next := c.Results[i].Next; {
		case op.Kind == store.Get:
			l.seen[string(op.Key)] = seenValue{c.Results[i].Value, c.Results[i].Version}
		case next != nil:
			op.Key = next
			l.scans[string(op.End)] = op
		}
	}
}

// lose reports to the checks that the client will never learn the outcome.
func (l *lane) lose(e *operation) {
	l.outcomes.unknown++
	if e.ops[0].Keyless() && e.ops[0].IsWrite() && (!e.onFamily || e.ops[0].DB == 0) {
		l.outcomes.lostSwaps++
	}
	e.contract.OutcomeUnknown()
	if e.process != nil {
		e.process.OutcomeUnknown()
	}
	e.pool.lost(e.key, e.name)
}

// abandon ends the operations in flight, because the client's process is gone.
func (l *lane) abandon() {
	for _, e := range l.running {
		e.contract.Cancelled()
		l.lose(e)
	}
	l.running, l.hasTypes, l.hasKeyspace = nil, false, l.firstLevel >= store.KeyspaceLevel
	l.wait.served() // the next process is a new client
	l.resumeSession()
}
