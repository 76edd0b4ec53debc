package router

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/actors/tcp"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/budget"
	"github.com/understudy-kv/understudy/kv/internal/placement/related"
	"github.com/understudy-kv/understudy/kv/pubsub"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/scale"
	"github.com/understudy-kv/understudy/raft/waits"
	"github.com/understudy-kv/understudy/ring"
)

// A Config configures a [Client].
type Config struct {
	// Addresses lists one or more nodes, as host:port. [New] needs one that answers, and finds the others through it. A
	// name may have several DNS records. The client tries the addresses again when the nodes that it knows stop
	// answering.
	Addresses []string
	// TLS encrypts the connections that [New] makes, and identifies this client. It must match the nodes'
	// configuration. [LoadTLS] creates one from files.
	TLS *tls.Config
	// Secret is the cluster's shared secret, from [LoadSecret] or [NewSecret]. The client and each node
	// prove it to each other without sending it. It works with and without TLS.
	Secret *Secret
	// SecretOptional also allows nodes that have no secret, while a cluster is introducing one.
	SecretOptional bool
	// Login, unless nil, makes the client log in as a user instead of proving the secret.
	Login *tcp.Login
	// Timeout is how long a call is retried if its context has no deadline. The default is 5 s.
	Timeout time.Duration
	// Log receives reports of new and lost connections. The default is [slog.Default].
	Log *slog.Logger
	// Zone makes session reads prefer the replicas in this zone, unless they are much slower than another.
	Zone string
	// KeepFirstAddress makes the client keep using the address at which the first node has answered, even if that node
	// advertises another. It is for short-lived tools that may reach a cluster through a mapped port.
	KeepFirstAddress bool
	// Codec is for actors from [Client.Spawn] that need more messages than [wire.Codec] has. It may be nil.
	Codec tcp.Codec
}

// A Host runs the actor of a client and takes what goroutines send to it. An engine of
// actors/hollywood is one.
type Host interface {
	// Spawn starts an actor under a name that is not in use.
	Spawn(name string, a actors.Actor) actors.Ref
	// Send puts a message into the mailbox of an actor. It never blocks.
	Send(to actors.Ref, m actors.Message)
}

// A Client is one user of a cluster, safe for many goroutines.
type Client struct {
	host    Host
	notify  func(func()) // see On; may be nil
	actor   actors.Ref
	queue   submitQueue
	newest  atomic.Pointer[wire.ClusterMap]
	mapped  chan struct{}            // closed once there is a map
	close   func()                   // ends what New began
	first   actors.NodeID            // through which New found the others
	timeout time.Duration            // of a call without a deadline
	floors  atomic.Pointer[[]*floor] // of the actor, once mapped is closed
	scale   scale.Percent
	waits   func() waits.Tallies // of the actor
	written *watermark           // of the actor
	delays  *delays              // of the actor

	visit   func(post func()) // runs the actor on the caller's goroutine; nil unless the client has its own engine
	callers atomic.Int64      // the goroutines in RunAll

	subscribers     actors.Ref // the actor behind Hub, once that was called
	subscribersOnce sync.Once
	subscribersLeft chan struct{} // closed when that actor has stopped
}

// connectTimeout is how long [New] tries if its context sets no time.
const connectTimeout = 10 * time.Second

// New connects to a cluster. It returns once any node has sent the cluster map, even if other nodes are down. Its error
// lists the result of each address, and matches [ErrUnavailable] unless the configuration has to be corrected.
func New(ctx context.Context, c Config) (*Client, error) {
	if _, limited := ctx.Deadline(); !limited {
		var cancel func()
		ctx, cancel = context.WithTimeout(ctx, connectTimeout)
		defer cancel()
	}
	n, err := connect(ctx, c)
	if err != nil {
		return nil, fmt.Errorf("client: %w", err)
	}
	client := &Client{host: n.engine, visit: n.engine.Visit, close: n.close, first: n.first.Node, actor: n.router}
	return client.start(ctx, ActorConfig{
		Contacts: []actors.NodeID{n.first.Node}, Once: true, Timeout: c.Timeout, Zone: c.Zone, OnMap: n.learn, OnSilence: n.probe,
		AsUser: c.Login != nil,
	})
}

// The limits of an attached client are above what a Redis front end keeps in flight. When writes wait for a slow link, the
// front end therefore stops reading commands before the router rejects any.
const attachedLimit, attachedLimitBytes = maxCalls / 2, 512 << 20

// Attach returns a client that runs on the host of the cluster's node self. It returns once that node has sent the
// cluster map, and ignores the addresses in c. Close the client before stopping the host.
func Attach(ctx context.Context, h Host, self actors.NodeID, c Config) (*Client, error) {
	client := &Client{host: h}
	config := ActorConfig{Contacts: []actors.NodeID{self}, Home: self, ReadsAt: self, Once: true, Timeout: c.Timeout, Zone: c.Zone}
	config.Limit, config.LimitBytes = attachedLimit, attachedLimitBytes
	if h, ok := h.(budgetedHost); ok {
		config.TotalFlightBytes = budget.DividePeers(h.MemoryBudget()).Writes
	}
	if h, ok := h.(advertisingHost); ok {
		config.MapForClients = h.MapForClients
	}
	if h, ok := h.(leaderPollingHost); ok {
		config.SurveysLeaders = h.SurveysLeaders()
	}
	return client.start(ctx, config)
}

// A leaderPollingHost is a [Host] that chooses [ActorConfig.SurveysLeaders].
type leaderPollingHost interface {
	SurveysLeaders() bool
}

// An advertisingHost is a [Host] that provides [ActorConfig.MapForClients].
type advertisingHost interface {
	MapForClients(ring.Map) ring.Map
}

// A budgetedHost is a [Host] that knows the memory budget of its node.
type budgetedHost interface {
	MemoryBudget() int64
}

// On returns a client whose actor runs on a host with the configuration c. It returns once a node has sent the cluster
// map. Notify, unless nil, is given each function by which the actor wakes a goroutine. It must call them in their
// order, now or later.
func On(ctx context.Context, h Host, c ActorConfig, notify func(func())) (*Client, error) {
	return (&Client{host: h, notify: notify}).start(ctx, c)
}

// start spawns the actor and waits for the map. The actor gets a new name, so that responses to an earlier client on
// this node cannot reach it.
func (c *Client) start(ctx context.Context, config ActorConfig) (*Client, error) {
	c.mapped, c.timeout = make(chan struct{}), config.withDefaults().Timeout
	c.scale = config.Scale
	var actor *Actor
	first := sync.OnceFunc(func() { close(c.mapped) })
	learn := config.OnMap
	config.OnMap = func(m wire.ClusterMap) {
		c.floors.Store(new(actor.floors))
		c.newest.Store(&m)
		if learn != nil {
			learn(m)
		}
		c.wake(first)
	}
	actor = NewActor(config)
	c.waits, c.written, c.delays = actor.Waits, &actor.written, &actor.delays
	c.actor = c.host.Spawn(cmp.Or(c.actor.Name, newActorName()), actor)
	c.queue.send = func(m actors.Message) { c.host.Send(c.actor, m) }
	select {
	case <-c.mapped:
		return c, nil
	case <-ctx.Done():
		c.Close()
		return nil, unreachableError{fmt.Errorf("client: no node sent the cluster map: %w", context.Cause(ctx))}
	}
}

func newActorName() string { return fmt.Sprint(wire.RouterName, random()) }

// wake calls a function that wakes a goroutine.
func (c *Client) wake(f func()) {
	if c.notify == nil {
		f()
		return
	}
	c.notify(f)
}

// random returns a number that no other client has.
func random() uint64 {
	var b [8]byte
	rand.Read(b[:]) // never fails
	return binary.LittleEndian.Uint64(b[:])
}

// LoadTLS returns a value for [Config.TLS] from three PEM files: the client's certificate, its key, and the CAs of the
// nodes' certificates. The files are read again when they change, so certificates can be replaced while the client
// runs.
func LoadTLS(cert, key, ca string) (*tls.Config, error) {
	c, err := tcp.LoadTLS(tcp.Files{Cert: cert, Key: key, CA: ca}, nil)
	if err != nil {
		return nil, fmt.Errorf("client: %w", err)
	}
	return c, nil
}

// Submit begins calls in their order, and does not wait for them. It encodes calls of several MiB before it returns.
// Each call's Done is called when the call has ended.
func (c *Client) Submit(calls []*Call) {
	c.takeOver(calls)
	if !c.queue.submit(calls) {
		failClosed(calls)
	}
}

// takeOver prepares the calls of a caller for the actor.
func (c *Client) takeOver(calls []*Call) {
	m := &c.newest.Load().Map
	for _, call := range calls {
		call.client = c
		call.prepareIfLong(m, c.scale)
	}
	if c.notify != nil {
		for _, call := range calls {
			done, parked, popping := call.Done, call.Parked, call.Popping
			if popping != nil {
				call.Popping = func(is bool) { c.notify(func() { popping(is) }) }
			}
			if parked != nil {
				call.Parked = func() { c.notify(parked) }
			}
			call.Done = func(call *Call) {
				call.Done, call.Parked, call.Popping = done, parked, popping // its owner may use the call again
				c.notify(func() { done(call) })
			}
		}
	}
}

func failClosed(calls []*Call) {
	for _, call := range calls {
		call.Results, call.Err = nil, call.newError(Unavailable, ErrClosed)
		call.Done(call)
	}
}

// Unblock ends the waiting of a call with [Call.Block] as its timeout would, and returns at once. An
// element that is being taken is still its result. The call must not be submitted again.
func (c *Client) Unblock(call *Call) { c.queue.sendNow(Unblock{call}) }

// Do runs operations together and returns a result for each, whose bytes must not be changed. If ctx ends first, the
// call is abandoned, and the error says whether it may still have taken effect.
//
// The operations are independent: while memory is full, a Put is [store.OutOfMemory] and a Delete beside it takes effect.
// After a [store.Begin], neither takes effect. While a disk is full the code is [store.DiskFull], and a call that only adds
// data may fail with [ErrDiskFull].
func (c *Client) Do(ctx context.Context, ops ...store.Op) ([]store.Result, error) {
	return c.Run(ctx, &Call{Ops: ops})
}

// Map returns the newest cluster map this client has seen. It must not be changed.
func (c *Client) Map() wire.ClusterMap { return *c.newest.Load() }

// TokenAfterWrites returns a value for [SessionConfig.After] that covers the given token, which may be empty, and every
// write that this client has acknowledged. An invalid token is returned unchanged, so that its session fails.
func (c *Client) TokenAfterWrites(after string) string {
	own := token{c.newest.Load().Cluster, c.written.get()}
	if own.position == 0 {
		return after
	}
	if after != "" {
		given, err := parseToken(after)
		if err != nil || given.cluster != own.cluster || given.position > own.position {
			return after
		}
	}
	return own.String()
}

// Waits returns how often and how long calls have waited in this client, by reason. It does not wait for the actor. On a node, the
// time of a wait that has not ended is at most [ActorConfig.Survey] behind.
func (c *Client) Waits() waits.Tallies { return c.waits() }

// First returns the node that answered at one of the addresses given to [New].
func (c *Client) First() actors.NodeID { return c.first }

// Status asks one node for the state of its replicas.
func (c *Client) Status(ctx context.Context, id actors.NodeID) (wire.NodeStatus, error) {
	return c.StatusWithSizes(ctx, id, nil)
}

// StatusWithSizes is [Client.Status], and also asks the node's leaders to measure the keys with some prefixes.
func (c *Client) StatusWithSizes(ctx context.Context, id actors.NodeID, prefixes []string) (wire.NodeStatus, error) {
	done := make(chan struct{})
	q := &Inquiry{Node: id, query: related.Query(prefixes), Done: func(*Inquiry) { c.wake(func() { close(done) }) }}
	var err error
	if q.Timeout, err = timeLeft(ctx); err != nil {
		return wire.NodeStatus{}, q.newError(err)
	}
	if !c.queue.sendNow(q) {
		return wire.NodeStatus{}, q.newError(ErrClosed)
	}
	select {
	case <-done:
		return q.Status, q.Err
	case <-ctx.Done():
		return wire.NodeStatus{}, q.newError(context.Cause(ctx))
	}
}

// timeLeft returns the time until a context's deadline, or zero if it has none. It fails if the context has ended.
// At the deadline it waits for the context's timer, because a timeout of zero would select the default.
func timeLeft(ctx context.Context) (time.Duration, error) {
	deadline, limited := ctx.Deadline()
	if !limited {
		return 0, context.Cause(ctx)
	}
	if left := time.Until(deadline); left > 0 {
		return left, context.Cause(ctx)
	}
	<-ctx.Done()
	return 0, context.Cause(ctx)
}

// Admin gives a command to the directory of the cluster, and returns the map after it. The zero
// command reads the newest map. The error is a [*directory.Refusal] if the directory has refused,
// and otherwise an [*Error]. Every command may be repeated.
func (c *Client) Admin(ctx context.Context, command directory.Command) (ring.Map, error) {
	state, err := c.admin(ctx, command)
	return state.Map, err
}

// ExportUsers returns the newest map, and the Redis users with their password hashes.
func (c *Client) ExportUsers(ctx context.Context) (directory.State, error) {
	return c.admin(ctx, directory.Command{Kind: directory.ExportUsers})
}

func (c *Client) admin(ctx context.Context, command directory.Command) (directory.State, error) {
	done := make(chan struct{})
	call := &AdminCall{Command: command, Done: func(*AdminCall) { c.wake(func() { close(done) }) }}
	var err error
	if call.Timeout, err = timeLeft(ctx); err != nil {
		return directory.State{}, call.newError(Unavailable, err)
	}
	if !c.queue.sendNow(call) {
		return directory.State{}, call.newError(Unavailable, ErrClosed)
	}
	select {
	case <-done:
	case <-ctx.Done():
		cancel := cancelAdmin{call: call}
		if errors.Is(ctx.Err(), context.Canceled) { // at a deadline the actor knows a better cause
			cancel.cause = context.Cause(ctx)
		}
		c.host.Send(c.actor, cancel)
		select {
		case <-done:
		case <-time.After(cancelTimeout):
			return directory.State{}, call.newError(Unknown, context.Cause(ctx))
		}
	}
	return directory.State{Map: call.Map, Users: call.Users}, call.Err
}

// cancelTimeout is how long [Client.Admin] waits for its actor to confirm a cancellation. The actor of a node that has
// failed never does.
const cancelTimeout = time.Second

// Hub returns the interface to the client's own subscriptions, whose actor starts at the first call.
func (c *Client) Hub() *pubsub.Hub {
	c.subscribersOnce.Do(func() {
		c.subscribersLeft = make(chan struct{})
		actor := pubsub.NewActor(pubsub.Config{Maps: c.actor, Exact: true})
		actor.OnStop(func() { close(c.subscribersLeft) })
		c.subscribers = c.host.Spawn(c.actor.Name+"/"+pubsub.Name, actor)
	})
	return pubsub.NewHub(func(m actors.Message) { c.host.Send(c.subscribers, m) }, c.notify)
}

// Spawn starts another actor on the client's host, and returns a function that sends it messages. The actor is made with
// the address that answers a [wire.MapRequest].
func (c *Client) Spawn(name string, create func(maps actors.Ref) actors.Actor) (send func(actors.Message)) {
	ref := c.host.Spawn(name, create(c.actor))
	return func(m actors.Message) { c.host.Send(ref, m) }
}

// closeHub ends the subscriptions, so that no publisher waits for them, and keeps their actor from starting later.
func (c *Client) closeHub() {
	c.subscribersOnce.Do(func() {})
	if c.subscribers != (actors.Ref{}) {
		c.host.Send(c.subscribers, pubsub.Shut{})
	}
}

// Close fails all calls and stops the client. It may be called more than once.
func (c *Client) Close() error {
	c.closeHub()
	ended := make(chan struct{})
	if !c.queue.close(Shut{Done: func() { c.wake(func() { close(ended) }) }}) || c.close == nil {
		return nil
	}
	<-ended
	if c.subscribersLeft != nil {
		<-c.subscribersLeft
	}
	c.close()
	return nil
}

// A submitQueue collects the calls of many goroutines for one actor. Until the actor has
// taken them, further calls join them without another message.
type submitQueue struct {
	mu        sync.Mutex
	calls     []*Call
	drained   []*Call // the other of two buffers
	signalled bool    // a message is on its way
	closed    bool
	send      func(actors.Message) // to the actor; never blocks
	observed  watermark            // takes the place of [Observed] messages
}

// callsQueued notifies an [Actor] that there are calls to take.
type callsQueued struct{ queue *submitQueue }

// Waiting returns the calls that the actor would take now. It is for observers of the actor.
func (m callsQueued) Waiting() []*Call {
	m.queue.mu.Lock()
	defer m.queue.mu.Unlock()
	return slices.Clone(m.queue.calls)
}

// String describes the calls in one line.
func (m callsQueued) String() string { return Submit{m.Waiting()}.String() }

// submit hands over calls, in their order, and reports false if q is closed.
func (q *submitQueue) submit(calls []*Call) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return false
	}
	q.calls = append(q.calls, calls...)
	if !q.signalled {
		q.signalled = true
		q.send(callsQueued{q})
	}
	return true
}

// take is called by the actor. What it returns is valid until the next take.
func (q *submitQueue) take() []*Call {
	q.mu.Lock()
	defer q.mu.Unlock()
	clear(q.drained)
	taken := q.calls
	q.calls, q.drained = q.drained[:0], taken
	q.signalled = false
	return taken
}

// sendNow sends a message to the actor, or reports false if q is closed.
func (q *submitQueue) sendNow(m actors.Message) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return false
	}
	q.send(m)
	return true
}

// close sends the last message, after all calls, and closes q. It reports false, and sends
// nothing, if q was closed before.
func (q *submitQueue) close(last actors.Message) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return false
	}
	q.closed = true
	q.send(last)
	return true
}
