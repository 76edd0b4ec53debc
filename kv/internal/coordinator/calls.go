package coordinator

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/raft/waits"
)

// A call is a client's command that has not been answered.
type call struct {
	key     callKey
	client  message.ReturnAddress
	command store.Command
	bytes   int
	number  uint64 // in the order of arrival
	shape   shape
	arrived time.Duration // when the call arrived, or when its client was last told to keep waiting
	preset  []byte        // its reply, if that does not depend on any data
	costly  bool          // it may need several attempts, or a round of its own: see [turns]
	delayed bool          // its wait for a round is being counted: see [callQueue.noteDelayed]

	// These fields are set when the call joins a round.
	round     store.StepID
	seed      uint64
	parts     int          // how many parts of its command still run in this round
	reply     []byte       // the encoded reply from the last attempt
	stepBytes int          // how much it has added to the steps of the last attempt
	counted   *store.Reply // nil, or that reply with the numbers of receivers of its messages
}

// A callKey recognizes the copies of a call: by its session and serial, or by its sender if it only reads.
type callKey struct {
	session store.Session
	ref     actors.Ref
	id      uint64
}

// A callQueue holds all calls that are not answered.
type callQueue struct {
	waiting []*call // the calls that wait for a round, the oldest first
	byKey   map[callKey]*call
	bytes   int
	count   uint64 // the number of calls that have ever arrived
	waits   waits.Meter

	abandoned map[callKey]bool // the requests, by sender and ID, that their clients have given up since the last tick
}

const (
	maxCalls      = 1 << 14
	maxQueueBytes = 1 << 30
	// maxQueueTime is how long a call waits for a round while the coordinator makes no progress. The call is then
	// refused, and its client may send it again.
	maxQueueTime = 700 * time.Millisecond
)

var (
	blocked      = message.Response{Outcome: message.Overloaded, Body: []byte(message.Blocked)}
	invalidReply = store.Reply{Verdict: store.Invalid}.AppendTo(nil)
	fencedReply  = store.Reply{Verdict: store.Fenced}.AppendTo(nil)
)

func (a *Actor) receiveRequest(from actors.Ref, q message.Request) {
	if message.Relay(a.ctx, from, &q, a.leader()) {
		return
	}
	c := message.ReturnAddressOf(from, &q)
	switch {
	case !a.gate.Admits(a.ctx.Self().Node, from.Node):
		c.Send(a.ctx, message.Response{Outcome: message.NotLeader})
	case q.Download != 0:
		if len(a.calls.waiting) > 0 && !a.hasMemoryForReplies() {
			a.downloads.DropIfSlow(q, a.ctx.Now())
		}
		a.respond(c, a.downloads.Fetch(q, a.ctx.Now()))
	case !a.leads():
		a.respond(c, message.Response{Outcome: message.NotLeader})
	case q.Wait != nil && q.Wait.Step == message.Leave: // the router got a notice of progress for a call that it has given up
		a.calls.noteAbandoned(c)
	case len(q.Body) == 0: // a client looks for the coordinator
		a.respond(c, message.Response{Outcome: message.Done})
	case q.Seen > raft.MaxStamp || q.Wait != nil:
		a.respond(c, message.Response{Outcome: message.Done, Body: invalidReply})
	default:
		a.toRouter(from, router.Observed{Stamp: uint64(q.Seen)}) // so that the decision is stamped above it
		a.receiveCommand(c, q.Body)
	}
}

func (a *Actor) receiveCommand(from message.ReturnAddress, body []byte) {
	command, err := store.DecodeCommand(body)
	if err != nil || command.Validate() != nil {
		a.respond(from, message.Response{Outcome: message.Done, Body: invalidReply})
		return
	}
	if len(command.Ops) == 1 && command.Ops[0].Kind == store.Piece {
		a.receivePiece(from, &command, body)
		return
	}
	c := &call{key: keyOf(from, command.Session), client: from, command: command, bytes: len(body), arrived: a.ctx.Now()}
	q := &a.calls
	if earlier := q.byKey[c.key]; earlier != nil {
		earlier.client = from
		return
	}
	if len(q.byKey) >= maxCalls || q.bytes >= a.limit(maxQueueBytes) {
		a.respond(from, message.Response{Outcome: message.Overloaded})
		return
	}
	if len(command.Ops) == 0 {
		a.uploads.drop(command.Session)
	} else if command.Ops[0].Kind == store.Join {
		a.uploads.join(c, a.allowance, a.ctx.Now())
	}
	if c.preset == nil && !store.MaySpan(c.command.Ops) {
		c.preset = invalidReply
	}
	if q.byKey == nil {
		q.byKey = map[callKey]*call{}
	}
	a.masterEpoch = max(a.masterEpoch, command.MasterEpoch)
	q.count++
	a.gathering.arrive(c.arrived, max(len(c.command.Parts), 1))
	c.number, c.shape = q.count, shapeOf(c.command.Ops)
	c.costly = c.shape.scripted || slices.ContainsFunc(c.command.Ops, func(o store.Op) bool { return o.Kind == store.Begin })
	q.waiting, q.byKey[c.key], q.bytes = append(q.waiting, c), c, q.bytes+c.bytes
}

// receivePiece keeps a [store.Piece], unless its command has to wait for other uploads or can never fit.
func (a *Actor) receivePiece(from message.ReturnAddress, c *store.Command, body []byte) {
	_, bytes := store.UploadOf(body)
	switch now := a.ctx.Now(); {
	case c.Session.Serial > store.MaxSessionWindow:
		a.respond(from, message.Response{Outcome: message.Done, Body: invalidReply})
	case a.allowance > 0 && bytes > a.allowance:
		a.respond(from, peer.RefuseUpload(bytes, a.allowance))
	case a.allowance > 0 && !a.uploads.admits(c, bytes, a.allowance, now):
		from.SendWorking(a.ctx, a.leader()) // so that the client keeps trying
		a.respond(from, message.Response{Outcome: message.Done, Body: crowdedReply})
	default:
		a.respond(from, message.Response{Outcome: message.Done, Body: a.uploads.keep(c, bytes, now)})
	}
}

func keyOf(c message.ReturnAddress, s store.Session) callKey {
	s.Acked = 0
	if s.ID != 0 {
		return callKey{session: s}
	}
	return requestKey(c)
}

func requestKey(c message.ReturnAddress) callKey { return callKey{ref: c.Origin(), id: c.ID} }

// forget makes the next copy of a call a new call.
func (q *callQueue) forget(c *call) {
	delete(q.byKey, c.key)
	q.bytes -= c.bytes
}

// noteDelayed begins to count the waits of the calls that had arrived by a time. Under load, every call waits for the end of the
// running round. So a wait counts only once a round has begun without the call, or a tick finds that it has lasted.
func (q *callQueue) noteDelayed(by, now time.Duration) {
	for _, c := range q.waiting {
		if !c.delayed && c.arrived <= by {
			c.delayed = true
			q.waits.Begin(waits.Round, now)
		}
	}
}

// removeWaiting takes the calls for which leaves reports true out of the queue.
func (q *callQueue) removeWaiting(now time.Duration, leaves func(*call) bool) {
	q.waiting = slices.DeleteFunc(q.waiting, func(c *call) bool {
		if !leaves(c) {
			return false
		}
		if c.delayed {
			c.delayed = false
			q.waits.End(waits.Round, now)
		}
		return true
	})
}

// answer ends a call that is not waiting for a round.
func (a *Actor) answer(c *call, r message.Response) {
	a.calls.forget(c)
	if r.Outcome == message.Overloaded {
		a.counts.Blocked++
	}
	a.respond(c.client, r)
}

func (a *Actor) respond(c message.ReturnAddress, r message.Response) {
	r.Leader = a.leader()
	a.downloads.Cut(a.ctx, &r, c.PieceBytes)
	c.Send(a.ctx, r)
	a.slowReplies.Track(a.ctx, c, &r)
}

// refuseQueue answers the waiting calls that had arrived by a time.
func (a *Actor) refuseQueue(r message.Response, by time.Duration) {
	a.calls.removeWaiting(a.ctx.Now(), func(c *call) bool {
		if c.arrived <= by {
			a.answer(c, r)
		}
		return c.arrived <= by
	})
}

// noteAbandoned records that a client no longer waits for the answer to a request.
func (q *callQueue) noteAbandoned(c message.ReturnAddress) {
	if q.abandoned == nil {
		q.abandoned = map[callKey]bool{}
	}
	if len(q.abandoned) < maxCalls {
		q.abandoned[requestKey(c)] = true
	}
}

// dropAbandoned removes the waiting calls that their clients have given up. Such calls pile up during a fault, and the calls
// that arrive after the fault would wait for all of their rounds.
func (q *callQueue) dropAbandoned(now time.Duration) {
	if q.abandoned == nil {
		return
	}
	q.removeWaiting(now, func(c *call) bool {
		abandoned := q.abandoned[requestKey(c.client)]
		if abandoned {
			q.forget(c)
		}
		return abandoned
	})
	q.abandoned = nil
}

// noteProgress records that a partition has done what a round has asked for.
func (a *Actor) noteProgress() { a.progressed = true }

// sendNotices keeps clients from giving up calls that have to wait although nothing has failed. It is called at each tick.
func (a *Actor) sendNotices() {
	gettingOn := a.progressed || (a.round != nil && a.round.long)
	a.progressed = false
	if !gettingOn || a.round == nil {
		return
	}
	now := a.ctx.Now()
	for _, c := range slices.Concat(a.round.calls, a.round.postponed, a.calls.waiting) {
		if a.round.long || now-c.arrived >= tickInterval {
			c.arrived = now
			c.client.SendWorking(a.ctx, a.leader())
		}
	}
}
