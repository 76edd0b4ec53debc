package router

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/internal/published"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/scale"
	"github.com/understudy-kv/understudy/ring"
)

// An ActorConfig configures an [Actor]. Zero durations and limits select the defaults.
type ActorConfig struct {
	// Contacts are the nodes to ask for the cluster map first, and again when the members of an
	// elastic cluster do not answer.
	Contacts []actors.NodeID
	// Home is the node that this client runs on, if any. That node knows at once who leads its partitions. It is asked
	// for the map every Survey, even without calls, which keeps [Client.Map] current.
	Home actors.NodeID
	// ReadsAt, unless zero, is the node whose replicas answer linearizable reads even as followers. It is usually Home.
	ReadsAt actors.NodeID
	// ReadsAtAnyLevel applies ReadsAt below [store.StandaloneLevel]. It is for simulations, where no leader is an earlier release.
	ReadsAtAnyLevel bool
	// MapForClients, unless nil, returns a copy of a map with the addresses that Home advertises. It is applied to every
	// map that arrives, because the directory group may not have recorded those addresses yet.
	MapForClients func(ring.Map) ring.Map
	// Zone is where session reads go if Home holds no replica, unless the replicas there are much slower. The default is the zone of Home.
	Zone string
	// Survey is the interval at which Home is polled for the map. The default is 500 ms.
	Survey time.Duration
	// SurveysLeaders makes each of these polls ask about every partition that Home does not hold. Otherwise a new leader of such a
	// partition may be missing from the map for several polls.
	SurveysLeaders bool
	// Once declares that the transport never duplicates messages, which holds for actors/tcp. A refusal then proves
	// that a request had no effect. Without Once, a refused write ends as Unknown instead of Unavailable.
	Once bool
	// AsUser declares that the transport has logged in as a user, so that the nodes check each request.
	AsUser bool
	// Timeout is how long a call is retried unless it has its own timeout. The default is 5 s.
	Timeout time.Duration
	// Silence is how long a leader may leave its calls unanswered before all replicas of the partition are asked
	// whether they lead. A leader whose answers have been slow gets up to Resend. The default is 200 ms.
	Silence time.Duration
	// Resend is how long a call waits for the same leader before it is sent again. It grows: see [Call.resendWait]. The
	// default is 1 s.
	Resend time.Duration
	// Backoff is the shortest pause after a failed attempt, and BackoffMax the longest. Each pause is randomly
	// shortened by up to half. The defaults are 10 ms and 500 ms.
	Backoff, BackoffMax time.Duration
	// Refresh is the maximum age of the map while there are calls. The default is 30 s.
	Refresh time.Duration
	// Limit is how many calls may wait for one partition, and LimitBytes limits their total size. Further calls fail at
	// once. The defaults are 16,384 calls and 128 MiB.
	Limit, LimitBytes int
	// SessionTTL is how long stores keep a write session after its last command. The default is [store.SessionTTL]. A
	// simulation that uses [store.NewWithTTL] must set the same value here.
	SessionTTL time.Duration
	// FlightBytes limits the unanswered bytes at a leader. The default is 32 MiB, which is half of a leader's limit on
	// uncommitted entries.
	FlightBytes int
	// TotalFlightBytes, unless zero, holds long writes back while that much is unanswered at all leaders together. Each
	// partition may still have one in flight.
	TotalFlightBytes int
	// PieceBytes is the longest piece of a reply. A write of more than twice that size is sent in pieces, too. The
	// default is 2 MiB.
	PieceBytes int
	// Scale reduces the sizes of batches and windows, FlightBytes and PieceBytes. It is for simulations.
	Scale scale.Percent
	// OnMap is called with each map that is adopted.
	OnMap func(wire.ClusterMap)
	// OnSilence is called repeatedly while requests for the map stay unanswered, because all known nodes may have been
	// replaced. It must not block, and may send the actor a [Contact].
	OnSilence func(actor actors.Ref)
}

// The most calls that one actor holds.
const (
	maxCalls      = 1 << 20
	maxAdminCalls = 1 << 10
)

func (c ActorConfig) withDefaults() ActorConfig {
	durations := []struct {
		at      *time.Duration
		initial time.Duration
	}{
		{&c.Timeout, 5 * time.Second},
		{&c.Silence, 200 * time.Millisecond},
		{&c.Resend, time.Second},
		{&c.Backoff, 10 * time.Millisecond},
		{&c.BackoffMax, 500 * time.Millisecond},
		{&c.Refresh, 30 * time.Second},
		{&c.Survey, 500 * time.Millisecond},
		{&c.SessionTTL, time.Duration(store.SessionTTL)},
	}
	for _, d := range durations {
		if *d.at <= 0 {
			*d.at = d.initial
		}
	}
	if c.Limit <= 0 {
		c.Limit = 1 << 14
	}
	if c.LimitBytes <= 0 {
		c.LimitBytes = 128 << 20
	}
	if c.PieceBytes <= 0 {
		c.PieceBytes = 2 << 20
	}
	if c.FlightBytes <= 0 {
		c.FlightBytes = 32 << 20
	}
	return c
}

// Submit asks an [Actor] in the same process to run calls. It routes them in their order.
type Submit struct{ Calls []*Call }

// Cancel asks an [Actor] to abandon a call. Err is the cause, and may be nil. It has no effect on a call that is done.
type Cancel struct {
	Call *Call
	Err  error
}

// Shut asks an [Actor] to fail all calls and to stop.
type Shut struct {
	// Done, if not nil, is called once, after the calls.
	Done func()
}

// A Contact names a node that an [Actor] in the same process should ask for the map.
type Contact struct{ Node actors.NodeID }

// An Audit, sent to an [Actor] of the same process, asks what it holds.
type Audit struct {
	// Done is called once, by the actor. It must not block.
	Done func(Holdings)
}

// Holdings are what an [Actor] holds. Soon after the last call is done, all fields except Room are zero.
type Holdings struct {
	Calls     int // calls that are not done
	Bytes     int // the size of their keys and values, and the spare memory that their replies may use
	Sent      int // calls that a leader has not answered yet
	SentBytes int // the size of their keys and values
	Requests  int // requests whose responses would still be accepted
	Serials   int // serials that write sessions have given out and cannot acknowledge yet
	Lines     int // keys of streams with calls that are not done
	Waiters   int // calls that block
	// Room is how many calls may be in flight to one leader. It is the minimum over all partitions, and over the
	// coordinator if there are several.
	Room int
}

// String describes the calls in one line.
func (s Submit) String() string {
	calls := make([]string, len(s.Calls))
	for i, c := range s.Calls {
		calls[i] = c.String()
	}
	return "Submit " + strings.Join(calls, "; ")
}

// String names the operations of the call in one line.
func (c *Call) String() string {
	ops := make([]string, len(c.Ops))
	for i, o := range c.Ops {
		ops[i] = o.String()
	}
	if c.Session != nil {
		return strings.Join(ops, ", ") + " in a session"
	}
	return strings.Join(ops, ", ")
}

// String describes the call and why it is canceled.
func (c Cancel) String() string { return fmt.Sprintf("Cancel %v: %v", c.Call, c.Err) }

// An Actor runs calls. It is deterministic: its behavior depends only on the messages that it receives and on its
// Context.
type Actor struct {
	config     ActorConfig
	now        time.Duration // the time of the current message or flush
	lastStamp  raft.Stamp    // the newest stamp that any answer carried, or that a session was born at
	lastEntry  raft.Stamp    // lastStamp without the wall-clock times that nodes have reported
	lastAnswer raft.Stamp    // the newest stamp that an answer to a call or to a waiter carried
	written    watermark     // the newest stamp of an acknowledged write
	tooLongAt  time.Duration // when a reply last exceeded [Call.ReplyBytes]
	closed     bool

	pending         int         // calls that are not done
	sentBytes       int         // the total of every partition's inFlightLoad
	lentBytes       int         // the spare memory of callers that requests may use for their replies
	queues          stageQueues // calls that no partition can take yet
	unroutedLoad    load        // the calls in awaitingMap
	maps            mapCache
	layout          ring.Layout                     // by which calls are routed
	sample          *keySample                      // nil unless the layout is changing
	partitions      []*partition                    // one for each group; empty until there is a map
	coordinator     *partition                      // nil until there is a map
	spanningScripts map[uint64]time.Duration        // see hasSpannedBefore
	floors          []*floor                        // one for each partition; only appended to
	published       published.List                  // where its calls have published
	silent          map[actors.NodeID]time.Duration // nodes that did not answer a session read, and when they were last probed
	nodes           map[actors.NodeID]*nodeState    // the nodes that could have served a session read
	followerHeardAt time.Duration                   // when [ActorConfig.ReadsAt] last responded, for any partition
	refusing        []actors.NodeID                 // the nodes that refuse the user's login
	subscribers     actors.Ref                      // the actor of the client's subscriptions, once it has asked for the map
	inquiries       list[*Inquiry]
	adminCalls      list[*AdminCall]
	waiters         list[*waiter]
	mirrors         list[*Mirror]
	waiting         waitingLoad
	service         serviceState
	delays          delays
	masterEpochs    masterEpochs
	counts          countState
	waits           waitMeter
	writes          writeGatherer

	requests  requestTable
	streams   streamOrder
	timers    timerWheel
	wakeAt    time.Duration // when the runtime's timer fires, if stopTimer is not nil
	stopTimer func()

	dirty       []*partition // partitions that the next Flush visits
	unblocked   []*Call      // scratch space for finish
	run         []*Call      // scratch space for runFrom
	freeBatches []*batch
	freeParts   []*readPart
	scratch     []byte   // scratch space for encode
	marks       []string // marks reached since the last Flush
}

// timerFired is sent by the runtime's timer, which drives the actor's timer wheel.
type timerFired struct{}

// NewActor returns an actor with the given configuration.
func NewActor(c ActorConfig) *Actor {
	c = c.withDefaults()
	c.FlightBytes, c.PieceBytes = c.Scale.Bytes(c.FlightBytes), c.Scale.Bytes(c.PieceBytes)
	return &Actor{config: c, silent: map[actors.NodeID]time.Duration{}, nodes: map[actors.NodeID]*nodeState{}}
}

// Receive handles one message. Calls are sent by Flush.
func (a *Actor) Receive(ctx actors.Context, from actors.Ref, m actors.Message) {
	a.now = ctx.Now()
	a.noteAdmitted(from.Node)
	switch m := m.(type) {
	case actors.Started:
		a.start(ctx)
	case Submit:
		for _, c := range m.Calls {
			a.submit(c)
		}
	case Observed:
		a.see(raft.Stamp(m.Stamp))
	case callsQueued:
		calls := m.queue.take()
		a.see(m.queue.observed.get())
		for _, c := range calls {
			a.submit(c)
		}
	case message.Response:
		a.receive(ctx, from, m)
	case wire.Census:
		a.receiveCounts(m)
	case *Confirmation:
		a.submitConfirmation(m)
	case Resume:
		a.grantMemory(m)
	case division:
		a.divideReads(m)
	case OpenMirror:
		a.openMirror(m.Mirror)
	case CloseMirror:
		a.closeMirror(m.Mirror, m.Err)
	case *MirrorRead:
		a.submitMirrorRead(m)
	case Unblock:
		a.unblock(m.Call)
	case Cancel:
		if m.Call.actor != a {
			return // done already
		}
		if m.Err == nil {
			m.Err = errCanceled
		}
		a.cancel(m.Call, m.Err)
	case wire.ClusterMap:
		delete(a.silent, from.Node)
		m.Map = a.withAdvertisedAddresses(m.Map)
		a.adoptMap(from.Node, m)
		a.askDisputedLeaders(ctx)
	case wire.MapRequest: // from the client's subscriptions
		a.subscribers = from
		if a.isLockedOut() {
			a.endSubscriptions(ctx)
		} else {
			ctx.Send(from, a.maps.current)
		}
		a.askForMap(ctx)
	case WatchService:
		a.watchService(ctx, m)
	case streamClosed:
		a.noteClosed(m.stream)
	case wire.MasterReport:
		ctx.Send(actors.Ref{Node: a.config.Home, Name: wire.Name}, m)
	case wire.Reach:
		a.service.reach = m
		a.checkService(m.Unreachable)
	case LoginRefused:
		a.noteRefusedLogin(ctx, m.Node)
	case Contact:
		sendMapRequest(ctx, m.Node)
	case *Inquiry:
		a.askStatus(ctx, m)
	case wire.NodeStatus:
		if m.Epoch > a.maps.current.Epoch {
			sendMapRequest(ctx, from.Node)
		}
		a.deliverStatus(from.Node, m)
	case *AdminCall:
		a.submitAdmin(ctx, m)
	case cancelAdmin:
		switch {
		case m.call.actor != a: // done already
		case m.cause == nil:
			m.call.expire(ctx)
		default:
			m.call.fail(m.cause)
		}
	case Audit:
		m.Done(a.holdings())
	case Shut:
		a.shut(ctx, m)
	case timerFired:
		a.stopTimer = nil
	}
}

// see records the stamp of a log entry.
func (a *Actor) see(stamp raft.Stamp) {
	a.lastStamp = max(a.lastStamp, stamp)
	a.lastEntry = max(a.lastEntry, stamp)
}

// cancel abandons a call that is not done.
func (a *Actor) cancel(c *Call, cause error) {
	switch {
	case c.stage == blocking:
		c.waiter.cancel(cause)
	case c.stage == batched:
		a.cancelMember(c, cause)
	case c.stage == divided:
		a.cancelSingles(c, cause)
	default:
		a.giveUp(c, cause)
	}
}

// destinations returns the partitions and the coordinator.
func (a *Actor) destinations() []*partition {
	if a.coordinator == nil {
		return nil
	}
	return append(slices.Clip(a.partitions), a.coordinator)
}

// Flush fires the timers that are due, and sends the calls that can be sent.
func (a *Actor) Flush(ctx actors.Context) {
	a.now = ctx.Now()
	a.timers.advance(ctx, a.now)
	a.withdrawAbandoned()
	a.refreshMap(ctx)
	a.verifyTokens(ctx)
	a.startMirrors()
	a.askForCounts(ctx)
	a.startRuns()
	a.writes.decide(a)
	for i := 0; i < len(a.dirty); i++ { // it may grow meanwhile
		a.dirty[i].dirty = false
		a.dirty[i].sendQueued(ctx)
		a.startRuns()
	}
	clear(a.dirty)
	a.dirty = a.dirty[:0]
	a.reportMarks(ctx)
	a.publishWaits()
	a.setTimer(ctx)
}

// setTimer sets the runtime's timer for the next entry of the timer wheel. A timer that fires too early is harmless, so
// it is only replaced by an earlier timer.
func (a *Actor) setTimer(ctx actors.Context) {
	next, some := a.timers.next()
	if !some || a.closed || (a.stopTimer != nil && a.wakeAt <= next) {
		return
	}
	if a.stopTimer != nil {
		a.stopTimer()
	}
	a.wakeAt = next
	a.stopTimer = ctx.After(next-a.now, timerFired{})
}

// backoff returns a random pause for failure number n, counted from zero.
func (a *Actor) backoff(ctx actors.Context, n int) time.Duration {
	pause := min(a.config.Backoff<<min(n, 16), a.config.BackoffMax)
	return pause/2 + time.Duration(ctx.Rand()%uint64(pause/2+1))
}

// deadlineAfter returns when a call with that timeout ends if it begins now.
func (a *Actor) deadlineAfter(timeout time.Duration) time.Duration {
	if timeout <= 0 {
		timeout = a.config.Timeout
	}
	return a.now + timeout
}

func (a *Actor) start(ctx actors.Context) {
	a.requests.first = 1 + ctx.Rand()>>(indexBits+1)
	a.timers.at = int64(a.now / tick)
	a.askForMap(ctx)
	if a.config.Home != 0 {
		a.timers.set(&a.maps.leaderPoll, leaderPollTimer{a}, a.now+a.config.Survey)
	}
}

func (a *Actor) shut(ctx actors.Context, m Shut) {
	a.closed = true
	for a.mirrors.first != nil {
		m := a.mirrors.first.value
		m.end(m.newError(Unavailable, ErrClosed))
	}
	for a.waiters.first != nil {
		a.waiters.first.value.cancel(ErrClosed)
	}
	for _, p := range a.partitions {
		p.queueConfirmations()
	}
	for a.failQueued(ErrClosed) {
	}
	for a.inquiries.first != nil {
		a.inquiries.first.value.finish(ErrClosed)
	}
	for a.adminCalls.first != nil {
		a.adminCalls.first.value.fail(ErrClosed)
	}
	a.publishWaits()
	ctx.Stop(ctx.Self())
	if m.Done != nil {
		m.Done()
	}
}

// holdings adds up what the actor holds. The actor, its queues and its meter of waits all count calls. The largest count is
// reported, so that a leak in any of them shows.
func (a *Actor) holdings() Holdings {
	queued, sent := a.unroutedLoad, load{}
	h := Holdings{
		Requests: len(a.requests.entries) - len(a.requests.free),
		Lines:    len(a.streams.ends),
		Waiters:  a.waiters.count,
		Room:     a.config.Limit,
	}
	for _, p := range a.destinations() {
		queued.calls, queued.bytes = queued.calls+p.pending.calls, queued.bytes+p.pending.bytes
		sent.calls, sent.bytes = sent.calls+p.inFlightLoad.calls, sent.bytes+p.inFlightLoad.bytes
		if p != a.coordinator || a.layout.Span() > 1 { // a single partition rarely needs the coordinator
			h.Room = min(h.Room, p.maxInFlight)
		}
		if p.session != nil {
			h.Serials += int(p.session.last - p.session.acked)
		}
	}
	h.Calls, h.Bytes = max(a.pending, queued.calls, a.waits.open), queued.bytes+a.lentBytes
	h.Sent, h.SentBytes = sent.calls, sent.bytes
	return h
}
