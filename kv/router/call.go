package router

import (
	"time"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft/waits"
	"github.com/understudy-kv/understudy/ring"
)

// A Call is one request and its outcome. Its operations take effect together. Below [store.KeyspaceLevel] all their keys
// must be in one partition. If they are in several, the versions of the keys that the call writes are returned as zero.
//
// From [Submit] until Done, the call and everything it points to belong to the client. After Done it may be
// submitted again, unless it was canceled.
type Call struct {
	Ops []store.Op
	// Partition is where the call goes if its first operation is [store.Op.Keyless], such as a scan; or [Everywhere].
	Partition int
	// Assumes, unless zero, is one more than the number of the layout from which the caller has chosen Partition. If the
	// partition has another layout, the results are [store.Elsewhere], and [Client.Map] has a newer layout afterwards.
	Assumes uint64
	// Stream, if not zero, orders the call: calls of one stream that share a key take effect in the order in which
	// they were submitted. If a call ends as [Unknown], the next one is still sent. Keyless calls are not ordered.
	// A call without a stream never shares a log entry, so the version that it writes is unique.
	Stream uint64
	// Pipelined treats the calls of a stream like the commands of a Redis connection:
	//
	//   - From [store.TypesLevel] on, they also keep their order if they share a hash tag, or if there is one partition.
	//   - They may share a log entry instead of waiting for each other. A key then has several values with one
	//     version, so their versions and Stamp must not be used in a condition.
	//   - They time out no sooner than the calls that they wait for, and Timeout restarts when those are answered.
	Pipelined bool
	// Ordered orders a pipelined call with all others of its stream that have Ordered, whatever their keys and
	// partitions. Below [store.KeyspaceLevel] it is ignored.
	Ordered bool
	// Series says that the operations are independent commands, which need not take effect together. Each must satisfy
	// [SuitsSeries]. A series costs less than an ordered call for each operation. See Errs.
	//
	// A pipelined call with NeedsRoom and without a session may instead be a series of reads that satisfy [SuitsReadSeries].
	Series bool
	// NeedsDivision is called if the reads of a series cannot be answered together. The series then waits without a timeout
	// for [Call.Divide]. The function must not block. If it is nil, NeedsRoom is called in its place, with ReplyBytes.
	NeedsDivision func()
	// ByPartition also orders a pipelined call with the calls of its stream and partition that have it, whatever
	// their keys. A stream with scripts needs that, because their undeclared keys are not known.
	ByPartition bool
	// Timeout is how long the call is retried. Zero means the client's timeout, which restarts whenever a long call,
	// or one that waits for a long call, makes progress.
	Timeout time.Duration
	// Session, unless nil, orders the call after the calls of that session that are done, and lets any replica answer
	// it if it only reads. Nil means that a read is linearizable.
	Session *Session
	// Linearizable sends a read to the leader, despite a session or [ActorConfig.ReadsAt]. The session's later reads see
	// nothing older than the state that this read observed.
	Linearizable bool
	// NeedsService makes the call fail at once while its node is [Service.OutOfService]. Block implies that.
	NeedsService bool
	// HasLeft, unless nil, reports whether the client of a write has closed its connection. It is asked after a failure has delayed
	// calls, and must not block. If it reports true, the call fails with [ErrAbandoned] unless it has run. A series must not have it.
	HasLeft func() bool
	// MasterEpoch, unless zero, is the [ring.Map.MasterEpoch] under which the Sentinel master has received the call. Once the
	// call has results, no call with a lower epoch changes its keys. Such a call fails with [ErrFenced]. Session reads do not
	// give that guarantee.
	MasterEpoch uint64
	// Imports says that the call stores data which another store has held. Its arguments count only half against the limit of
	// the nodes' memory budget, so that any node can take the longest element.
	Imports bool
	// Done is called once, when Results and Err are set. It must not block.
	Done func(*Call)

	// SpareBytes, unless nil, limits the reply of a read to ReplyBytes, which the caller has reserved, and a part of the
	// unreserved memory that SpareBytes reports. If the reply is longer, the call waits without a timeout and reports the
	// length to NeedsRoom. The caller then has to call [Call.Resume]. Neither function may block. Such a call also has a
	// longer default timeout while an overloaded leader completes other calls.
	SpareBytes func() int
	NeedsRoom  func(bytes int)
	ReplyBytes int
	// Unreserved says that the caller has yet to reserve ReplyBytes. The call, which may be a write, then begins with NeedsRoom.
	Unreserved bool

	// Block lets a call whose only operation is a blocking Redis command, such as BLPOP, wait until the command's own
	// timeout or until [Client.Unblock]. Its result then has the code [store.Absent], and nothing was taken. Timeout
	// limits each attempt to reach a leader. Stream does not order such a call, but among waiters that arrive within
	// a millisecond the lowest stream is served first. Below [store.KeyspaceLevel] the keys may be in several
	// partitions, except for BLMOVE, BRPOPLPUSH, XREAD and XREADGROUP.
	//
	// From [store.LimitsLevel] on, a [store.PutExpiring] with [store.IfAbsent] waits in the same way, until its key is absent.
	Block bool
	// Parked, if not nil, is called at most once, before Done, when a blocking call starts to wait. It must not block.
	Parked func()
	// Popping, unless nil, is called with true before a call with Block tries to take an element, and with false if it then keeps
	// waiting. It must not block.
	Popping func(bool)
	// Repeats is how many copies of a blocking command directly follow it in its pipeline. Those that need not wait may run
	// with it. Repeated then says how many copies have a result after the command's own, or share its unknown outcome.
	Repeats, Repeated int

	// Results holds a result for each operation if Err is nil. Its bytes must not be changed.
	Results []store.Result
	// Stamp is the timestamp of the state that a read observed. For a read of several partitions, it is no higher than
	// the timestamp of any of them.
	Stamp uint64
	// Followed and Contended are copied from the leader's response: see [message.Response].
	Followed, Contended bool
	// Err is nil or an [*Error].
	Err error
	// Errs is nil unless the operations of a series had to run separately. Err is then nil, and Errs holds nil or an [*Error]
	// for each operation.
	Errs []error

	callState
	ticket   *ticket      // set if the call is the pop of a waiter
	prepared *preparation // set if the call is long
	client   *Client      // set by [Client.Submit]
	noticeID uint64       // the [message.Request.Notify] of a mirror's read
	attempts attemptCount
	// changedAt is the [store.Reply.ChangedAt] that has come with Results, or zero.
	changedAt uint64
	whole     *Call // the call on whose behalf this one runs, and which ends later; or nil
}

// A callState is what the actor knows about a call that is not done.
type callState struct {
	actor     *Actor
	kind      callKind
	stage     stage
	queue     link[*Call] // its place in the queue of its stage
	dependent link[*Call] // its place in serviceState.dependents
	home      *partition  // the partition of its keys, or the coordinator; nil until it is routed
	partition *partition  // where it is sent: its home, or the coordinator for an ordered run
	layout    uint64      // the number of the layout that has determined its home
	write     bool
	abandoned bool // its client has closed the connection: see abandon.go
	withdrawn bool // it must not be started again: see abandon.go
	bytes     int  // the size of its keys and values
	args      int  // the number of arguments in its Redis commands
	deadline  timer
	readyAt   time.Duration // when it last became ready, or began to wait for its token
	blockedAt time.Duration // when the coordinator first returned it, or zero
	obstacle  answer        // why a leader last could not take it, or noAnswer; this explains a timeout

	extensions int          // see [Call.keepsTrying]
	waitReason waits.Reason // or noWait: see waits.go

	// announcements is the count of [Session.CatchUp] that a session read has to cover.
	announcements uint64

	form
	streamPlace
	request

	// These are nil for a plain call.
	batch   *batch  // the batch that the call is, or is a member of
	fanOut  *fanOut // set in readingParts
	waiter  *waiter // set in blocking
	upload  *upload // set from uploading until the Join has ended
	singles []*Call // set in divided

	counted *countedCall // nil unless its scripts need numbers of subscribers
}

// A form is what earlier requests of a call have shown about how to send it. Restarts change it, and it lasts until the
// call is done.
type form struct {
	unbatched   bool // it joins no batch
	bounced     bool // it has reached the usual limits, so it is sent as a large command
	withScripts bool // the texts of its scripts are sent along
	inRound     bool // the coordinator reads for it, because reading twice has failed
	needsLeader bool // it is a read that a follower has declined, or that has met a replica with an outdated layout

	lackingBytes    int // unless zero, the caller has to reserve this much for the reply before the call is sent
	unreservedBytes int // how much longer than ReplyBytes the reply probably is
}

// submit begins a call.
func (a *Actor) submit(c *Call) {
	c.begin(a)
	c.bytes, c.args = sizeOf(c.Ops)
	c.Results, c.Err, c.Errs, c.Repeated = nil, nil, nil, 0
	c.attempts = attemptCount{}
	if c.Unreserved {
		c.lackingBytes = c.ReplyBytes
	}
	a.pending++
	if err := c.validate(); err != nil {
		a.reject(c, err)
		return
	}
	switch {
	case a.closed:
		a.fail(c, ErrClosed)
		return
	case a.isLockedOut():
		a.maps.doubted = true // an answer would show that the login works again
		a.reject(c, ErrLogin)
		return
	case a.pending > maxCalls:
		a.failOverloaded(c, errTooMany)
		return
	case a.isFenced(c):
		a.fail(c, ErrFenced)
		return
	case c.dependsOnService() && a.service.OutOfService:
		a.fail(c, ErrOutOfService)
		return
	}
	a.addDependent(c)
	a.masterEpochs.newest = max(a.masterEpochs.newest, c.MasterEpoch)
	a.timers.set(&c.deadline, c, a.deadlineAfter(c.Timeout))
	a.route(c)
}

// sizeOf returns the bytes of keys and values in some operations, and the number of their Redis arguments.
func sizeOf(ops []store.Op) (bytes, args int) {
	for i := range ops {
		bytes, args = bytes+ops[i].Bytes(), args+len(ops[i].Args)
	}
	return bytes, args
}

// validate returns why no store would ever run c, or nil.
func (c *Call) validate() error {
	if c.prepared != nil {
		return c.prepared.invalid
	}
	if len(c.Ops) == 0 {
		return errEmpty
	}
	if kind := c.Ops[0].Kind; kind == store.Piece || kind == store.Join {
		return errInvalid
	}
	if c.Series && !c.isValidSeries() {
		return errInvalid
	}
	command := store.Command{Ops: c.Ops, Large: true, Session: store.Session{ID: 1, Serial: 1}}
	return command.Validate()
}

// route assigns a call to the partition of its keys. It is called again for a call that had to wait for a map or a
// token.
func (a *Actor) route(c *Call) {
	if len(a.partitions) == 0 {
		if !a.unroutedLoad.hasCapacity(c, a.config.Limit, a.config.LimitBytes) {
			a.failOverloaded(c, errTooMany)
			return
		}
		c.moveTo(awaitingMap)
		return
	}
	if (c.Session != nil && !a.joinSession(c)) || (c.Block && a.block(c)) {
		return
	}
	p, err := a.locate(c)
	if err != nil {
		a.reject(c, err)
		return
	}
	if !p.pending.hasCapacity(c, a.config.Limit, a.config.LimitBytes) {
		a.failOverloaded(c, errTooMany)
		return
	}
	c.home, c.partition, c.readyAt, c.layout = p, p, a.now, a.layout.Number
	c.write = (c.prepared != nil && c.prepared.write) || (c.prepared == nil && store.Command{Ops: c.Ops}.IsWrite())
	p.pending.add(c)
	if c.Stream != 0 && !c.keyless() {
		a.streams.add(c, a.orderScope(c))
	}
	a.predictCounts(c)
	if c.blockedBy == 0 {
		a.release(c)
	} else {
		c.moveTo(awaitingStream)
	}
}

// locate returns the partition of a call, or why there is none.
func (a *Actor) locate(c *Call) (*partition, error) {
	number, err := c.locate(&a.layout, len(a.partitions))
	switch {
	case err != nil:
		a.maps.doubted = true // the partition may be new
		return nil, err
	case number != Everywhere && !a.hasSpannedBefore(c):
		return a.partitions[number], nil
	case !MaySpan(a.maps.current) && !c.readsKeyspace():
		return nil, errManyPartitions
	}
	return a.coordinator, nil
}

// locate returns the number of a call's partition, or [Everywhere].
func (c *Call) locate(l *ring.Layout, groups int) (int, error) {
	switch {
	case c.prepared != nil && c.prepared.layout == l.Number:
		return c.prepared.partition, nil
	case c.Partition == Everywhere && l.Span() == 1:
		return 0, nil
	case c.Partition == Everywhere:
		return Everywhere, nil
	case c.keyless() && (c.Partition < 0 || c.Partition >= groups):
		return 0, errNoPartition
	case c.keyless():
		return c.Partition, nil
	}
	if number := partitionOfAll(c.Ops, l); number != -1 {
		return number, nil
	}
	return 0, nil // any partition can report a wrong number of keys
}

func (a *Actor) partitionOf(key []byte) int { return a.layout.Locate(key) }

// keyless reports whether c is routed by [Call.Partition] instead of its keys.
func (c *Call) keyless() bool { return len(c.Ops) == 0 || c.Ops[0].Keyless() }
