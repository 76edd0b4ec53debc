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
	"github.com/understudy-kv/understudy/sim/exempt"
	"github.com/understudy-kv/understudy/sim/plan"
)

// A thread is one sequential user of a client. It runs operations through the client's actor, one at a time or a few at
// once, and records the results in the history.
type thread struct {
	world    *sim.World
	layout   func() ring.Layout // returns the newest layout
	keysMove bool               // the partition count may change
	client   actors.Ref
	user     *user  // nil if the client has the secret
	number   int    // the thread's index among its client's threads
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
	allHave  func(level uint64) bool // see [run.allPartitionsHave]
	sessions *sessions
	mirrors  *mirrors
	session  *session // nil until its first call in a session
	turns    int      // operations so far, including those that the plan leaves out
	pipeline int      // the value of turns before the current pipeline began
	hasTypes bool     // its client knows that the cluster has reached store.TypesLevel
	// hasKeyspace is set if its client knows that the cluster runs calls across partitions.
	hasKeyspace bool
	firstLevel  uint64           // see run.level
	unordered   bool             // see parts.unorderedPipelines
	threads     func() []*thread // all threads of the run
	family      familyChoice     // the family of the current pipeline
	ordered     bool             // the pipeline keeps its order across keys
	watching    string           // the account that its next transfer requires to be unchanged
	keys        keyPools
	seen        map[string]seenValue // the last value read from each key, for compare-and-set
	watched     map[string]watch     // the last WATCH of each key, by any thread
	scans       map[string]store.Op  // unfinished scans, by their end key
	running     []*operation         // in the order of submission
	until       time.Duration
	outcomes    *outcomes
	wait        *wait
	peek        func(partition int, op store.Op) store.Result
	fail        func(rule, text string)
}

// A seenValue is the state of a key that a thread has read.
type seenValue struct {
	value   []byte
	version uint64
}

// A watch is the version that a key had at a stamp.
type watch struct {
	version, stamp uint64
	db             uint8
}

// An operation is one command of a thread, which may consist of several store operations.
type operation struct {
	ops        []store.Op
	keys       []string // the keys of ops
	partitions []int    // see [thread.partitionsOf]
	pool       keyPool
	key        int    // the index of its key in the key pool
	name       []byte // the name of that key
	contract   *check.Operation
	began      time.Duration
	limits
	pipelined bool   // see [router.Call.Pipelined]
	ordered   bool   // it keeps its order with the other ordered calls of its pipeline
	confined  bool   // the cluster may still be below store.KeyspaceLevel when it runs
	inAll     bool   // it is a scan, a swap or a flush that goes to all partitions because keys move
	assumes   uint64 // see [router.Call.Assumes]
	onFamily  bool   // name is the name of a family
	byTag     bool   // its hash tag counts as a key when calls are ordered
	watches   bool   // it is a WATCH
	// remembersRemovals says that it is a WATCH, and began at a feature level at which stores remember removals exactly.
	remembersRemovals bool
	streams           bool          // it uses Redis streams
	unseen            int           // the sequence number of an entry that a reader at $ must get, or -1
	blocks            bool          // it is a blocking pop
	wait              time.Duration // the timeout of a blocking pop; zero means none
	cancelled         bool
	call              *router.Call
	session           *session // may be nil
	inSession         *check.SessionCall
	syncs             bool // it is a linearizable read in its session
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

// newThread returns a new thread for a client.
func (r *run) newThread(c actors.Ref, number int) *thread {
	return &thread{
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
		mirrors:     &r.mirrors,
		monitor:     r.monitor,
		direct:      !r.parts.noDirectReads && !isOfUser(c),
		servers:     func() []actors.NodeID { return r.servers },
		allHave:     r.allPartitionsHave,
		keys:        r.keys,
		hasKeyspace: r.level >= store.KeyspaceLevel,
		firstLevel:  r.level,
		unordered:   r.parts.unorderedPipelines,
		threads:     func() []*thread { return r.threads },
		seen:        map[string]seenValue{},
		watched:     r.watched,
		scans:       map[string]store.Op{},
		until:       r.plan.Duration,
		outcomes:    &r.outcomes,
		wait:        r.service.newThreadWait(c, number),
		peek:        r.peek,
		fail:        r.fail,
	}
}

// turn begins new operations if the previous operations have ended. It repeats until the time is up.
func (t *thread) turn() {
	if t.idle() && t.world.Now() < t.until && t.world.Up(t.client.Node) {
		t.begin()
	}
	if !t.idle() || t.world.Now() < t.until {
		t.world.After(1+t.pace.Exp(t.plan.Work.Pause), t.turn)
	}
}

// locate returns the partition that holds a key.
func (t *thread) locate(key []byte) int {
	layout := t.layout()
	return layout.Locate(key)
}

// idle reports whether nothing is in flight.
func (t *thread) idle() bool { return len(t.running) == 0 }

// begin submits the next operation, or the next few. Each has its own random stream, so that leaving one out does not
// change the others.
func (t *thread) begin() {
	t.pipeline = t.turns
	t.chooseFamily()
	for range t.drawBatchSize() {
		t.turns++
		t.chance = t.world.Stream("operation", uint64(t.client.Node), uint64(t.number), uint64(t.turns))
		if t.plan.Work.Selects(t.clientNumber(), t.number, t.turns) {
			e := t.draw()
			t.choosePartitions(e)
			e.limits, e.keys, e.byTag = t.drawLimits(), keysOf(e.ops), e.pipelined && t.hasTypes && !e.onFamily
			e.partitions, e.ordered = t.partitionsOf(e), t.ordered && e.pipelined && !e.everywhere()
			e.confined, e.remembersRemovals = !t.hasKeyspace, e.watches && t.allHave(store.FidelityLevel)
			t.running = append(t.running, e)
			if e.twin != nil {
				e.twin.keys, e.twin.partitions = keysOf(e.twin.ops), t.partitionsOf(e.twin)
				t.running = append(t.running, e.twin)
			}
		}
	}
	t.drawSession()
	t.submit()
}

// A thread may submit several commands at once, in one call stream of its client. Commands that share a key then take
// effect in order, and each is sent when the previous one has ended. In the history, a command begins once it has
// nothing left to wait for. A pipelined command begins together with its predecessors, and is ordered after them.

// drawBatchSize draws how many commands a thread submits next.
func (t *thread) drawBatchSize() int {
	if t.plan.Work.Ahead < 2 {
		return 1
	}
	s := t.world.Stream("ahead", uint64(t.client.Node), uint64(t.number), uint64(t.turns))
	return 1 + s.IntN(t.plan.Work.Ahead)
}

// clientNumber is the number of the client in the plan.
func (t *thread) clientNumber() int { return int(clientOf(t.client.Node)) }

// submit submits the thread's operations to its client.
func (t *thread) submit() {
	var calls []*router.Call
	for i, e := range t.running {
		if t.user != nil {
			nameTransaction(e.ops)
		}
		e.began = t.world.Now()
		t.mirrors.noteOperation(e)
		e.contract = t.contract.Begin(clientOf(t.client.Node), e.ops)
		if e.blocks && e.twin == nil && t.maySpan(e) && len(e.sources()) > 1 { // the client may also send the pop for just the first key
			op := e.ops[0]
			op.Args = slices.Delete(slices.Clone(op.Args), 2, len(op.Args)-1)
			e.contract.MayBeSentAs(op)
		}
		if e.call != nil {
			e.contract.MayBeSentAs(e.call.Ops[0])
			continue // a twin shares the call of another operation
		}
		e.contract.SetDeadline(t.world.Now() + min(e.timeout, cmp.Or(e.wait, e.timeout)))
		for _, before := range t.running[:i] {
			if t.orders(before, e) {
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
			Stream:    t.stream(),
			Pipelined: e.pipelined,
			Ordered:   e.ordered && !t.unordered,
			Timeout:   e.timeout,
			Block:     e.blocks,
			Done:      func(c *router.Call) { t.done(e, c) },
		}
		if e.everywhere() {
			e.call.Partition = router.Everywhere
		}
		if e.twin != nil {
			t.joinTwin(e)
		}
		if e.blocks {
			t.watchTimeout(e)
		}
		if e.streams {
			t.watchStreams(e)
		}
		calls = append(calls, e.call)
		t.scheduleCancel(e)
	}
	t.joinSessions()
	t.recordInvocations()
	t.updateWait()
	if len(calls) > 0 && !t.tryDirectly(t.running[0]) {
		t.world.Send(t.client, router.Submit{Calls: calls})
	}
}

// orders reports whether the thread's call stream orders two operations because of their keys. For ordered calls, see
// [thread.follows].
func (t *thread) orders(first, second *operation) bool {
	if first.ordered || second.ordered {
		return false
	}
	return second.sharesKey(first) || (second.byTag && first.byTag && t.plan.MostPartitions() == 1)
}

// joinTwin makes a blocking pop share its call with its twin.
func (t *thread) joinTwin(e *operation) {
	op := e.ops[0]
	op.Args = slices.Insert(slices.Clone(op.Args), 2, e.twin.ops[0].Key)
	e.call.Ops, e.twin.call = []store.Op{op}, e.call
	e.contract.MayBeSentAs(op)
	e.contract.Cancelled() // either twin may end the call
	e.call.Done = func(c *router.Call) {
		for _, part := range []*operation{e, e.twin} {
			if c.Err != nil || bytes.Contains(c.Results[0].Value, part.name) {
				t.done(part, c)
			} else {
				t.done(part, &router.Call{Results: []store.Result{{Code: store.Absent}}})
			}
		}
	}
}

// watchTimeout checks that a blocking pop does not time out early.
func (t *thread) watchTimeout(e *operation) {
	began, done := t.world.Now(), e.call.Done
	e.call.Done = func(c *router.Call) {
		waited := t.world.Now() - began
		timedOut := c.Err == nil && c.Results[0].Code == store.Absent && !e.cancelled
		if timedOut && (e.wait == 0 || waited < e.wait) {
			t.fail(check.WaitersTimeOut, fmt.Sprintf("client %d timed out too early, after %v\nrequest: %v", t.clientNumber(), waited, c))
		}
		done(c)
	}
}

// stream returns the ID of the thread's call stream, or zero if the thread never has two calls in flight.
func (t *thread) stream() uint64 {
	if t.plan.Work.Ahead < 2 {
		return 0
	}
	return 1 + uint64(t.number)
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
func (t *thread) drawLimits() limits {
	p := limits{timeout: usualTimeout}
	if t.chance.Chance(0.3) {
		p.timeout = t.chance.Between(shortestTimeout, longestTimeout)
	}
	if share := t.plan.Work.Cancel; share > 0 && t.chance.Chance(share) {
		mean := []time.Duration{5 * t.plan.Network.Latency, time.Second}[t.chance.IntN(2)]
		p.cancelAfter = 1 + t.chance.Exp(mean)
	}
	return p
}

// scheduleCancel cancels a call after its cancelAfter, unless the call has ended by then.
func (t *thread) scheduleCancel(e *operation) {
	if e.cancelAfter == 0 {
		return
	}
	t.world.After(e.cancelAfter, func() {
		if slices.Contains(t.running, e) {
			t.cancel(e)
		}
	})
}

// cancel cancels an operation, as closing its connection would.
func (t *thread) cancel(e *operation) {
	e.cancelled = true
	e.contract.Cancelled()
	if e.blocks {
		t.world.Send(t.client, router.Unblock{Call: e.call})
	} else {
		t.world.Send(t.client, router.Cancel{Call: e.call})
	}
}

// recordInvocations records in the history the operations that may take effect from now on.
func (t *thread) recordInvocations() {
	busy := map[*check.Process]bool{}
	for _, e := range t.running {
		busy[e.process] = true
	}
	free := 0 // all processes before this index are busy
	for i, e := range t.running {
		holdsBack := func(before *operation) bool {
			return before.process == nil && t.orders(before, e) && e.sharesKey(before)
		}
		if e.process != nil || (!e.contract.Ready() && (!e.pipelined || slices.ContainsFunc(t.running[:i], holdsBack))) {
			continue
		}
		for free < len(t.process) && busy[t.process[free]] {
			free++
		}
		if free == len(t.process) {
			t.process = append(t.process, t.history.NewProcess())
		}
		e.process = t.process[free]
		free++
		e.process.Invoke(t.world.Now(), e.ops...)
		if t.mayRunInRound(e) {
			e.process.MayRunInRound()
		}
		for _, before := range t.running[:i] {
			orderedByKey := e.pipelined && t.orders(before, e) && e.sharesKey(before)
			orderedByPipeline := t.follows(before, e) && bytes.Equal(before.name, e.name)
			if orderedByKey || orderedByPipeline {
				e.process.Follow(before.process)
			}
		}
	}
}

// done reports a call's outcome to the checks.
func (t *thread) done(e *operation, c *router.Call) {
	t.running = slices.DeleteFunc(t.running, func(o *operation) bool { return o == e })
	t.noteOutcome(e, c)
	t.checkPermissions(e, c)
	if wasDenied(c) || t.mayEndWithDeniedWrite(e) {
		e.contract.Cancelled() // it is not retried
	}
	strayed := c.Err == nil && slices.ContainsFunc(c.Results, func(r store.Result) bool { return r.Code == store.Elsewhere })
	if strayed && !e.confined && e.assumes == 0 {
		t.fail(check.Linearizability, fmt.Sprintf("client %d was refused a key of another partition\nrequest: %v", t.clientNumber(), c))
	}
	switch {
	case strayed && (e.onFamily || e.assumes != 0):
		t.outcomes.answered++
		e.contract.Answered(c.Results)
		e.recordFailure()
	case c.Err == nil && e.blocks && c.Results[0].Code == store.Absent: // the blocking pop has timed out
		t.outcomes.answered++
		e.contract.Failed()
		e.recordFailure()
	case c.Err == nil && e.readsAnywhere():
		t.outcomes.answered++
		e.contract.Answered(c.Results)
		e.sessionAnswered(c)
		if t.sessions.monitor.readsAtFollowers(groupAt(e.partitions[0])) {
			t.sessions.replicatedReads++
		}
		e.recordFailure() // this omits the call from the linearizable history, so no write may rely on its versions
	case c.Err == nil:
		t.outcomes.answered++
		e.contract.Answered(c.Results)
		e.sessionAnswered(c)
		if e.watches && e.process != nil {
			t.watched[e.keys[0]] = watch{c.Results[0].Version, c.Stamp, e.ops[0].DB}
			e.process.Watched(c.Stamp)
			if !e.remembersRemovals {
				e.process.WatchedInexactly(c.Stamp)
			}
		}
		t.checkRefusals(e, c)
		e.recordAnswer(t.world.Now(), c.Results)
		t.remember(c)
		t.hasTypes = t.hasTypes || c.Ops[0].Kind == store.Do || c.Ops[0].IsScript()
		// A read across partitions needs no round, so it also succeeds while the stores are below the map's level.
		ranInRound := e.spans() && t.neededCoordinator(e) && slices.ContainsFunc(e.ops, store.Op.IsWrite)
		t.hasKeyspace = t.hasKeyspace || ranInRound
	case outcomeUnknown(c):
		if !slices.ContainsFunc(e.ops, store.Op.IsWrite) {
			t.fail(check.DefiniteFailure, fmt.Sprintf("client %d received an unknown outcome for a read\nrequest: %v", t.clientNumber(), c))
		}
		t.lose(e)
	default:
		t.outcomes.unavailable++
		t.monitor.overload.failed(t.client.Node, c)
		diskFull := errors.Is(c.Err, router.ErrDiskFull) && t.monitor.shortages.explains(store.DiskFull, e)
		cannotSpanYet := e.confined && t.spansAtFirst(e) && failedWith(c, router.Invalid)
		atLoadLimit := t.plan.Limits.Load > 0 && failedWith(c, router.Overloaded)                                 // a full client refuses calls at once
		lacksGroup := e.assumes != 0 && c.Partition >= t.plan.Cluster.Partitions && failedWith(c, router.Invalid) // the client's map is older than the thread's layout
		if t.monitor.exemptions.Excuses(exempt.FinalRefusal, diskFull || cannotSpanYet || lacksGroup || atLoadLimit) {
			e.contract.Refused()
		} else {
			e.contract.Failed()
		}
		e.recordFailure()
	}
	t.recordInvocations()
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
func (t *thread) remember(c *router.Call) {
	for i, op := range c.Ops {
		switch next := c.Results[i].Next; {
		case op.Kind == store.Get:
			t.seen[string(op.Key)] = seenValue{c.Results[i].Value, c.Results[i].Version}
		case next != nil:
			op.Key = next
			t.scans[string(op.End)] = op
		}
	}
}

// lose reports to the checks that the client will never learn the outcome.
func (t *thread) lose(e *operation) {
	t.outcomes.unknown++
	if e.ops[0].Keyless() && e.ops[0].IsWrite() && (!e.onFamily || e.ops[0].DB == 0) {
		t.outcomes.lostSwaps++
		t.monitor.exemptions.Excuses(exempt.BoundedSearch, t.outcomes.lostSwaps >= maxLostSwaps)
	}
	e.contract.OutcomeUnknown()
	if e.process != nil {
		e.process.OutcomeUnknown()
	}
	t.monitor.exemptions.Excuses(exempt.BoundedSearch, e.pool.lost(e.key, e.name))
}

// abandon ends the operations in flight, because the client's process is gone.
func (t *thread) abandon() {
	for _, e := range t.running {
		e.contract.Cancelled()
		t.lose(e)
	}
	t.running, t.hasTypes, t.hasKeyspace = nil, false, t.firstLevel >= store.KeyspaceLevel
	t.wait.served() // the next process is a new client
	t.resumeSession()
}
