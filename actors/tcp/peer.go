package tcp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/understudy-kv/understudy/actors"
)

// A peer is a server that this process dials. It has a lane for each class of connections.
type peer struct {
	id     actors.NodeID
	lanes  [classes]*lane     // indexed by class; nil for probe
	forget context.CancelFunc // stops the lanes

	stall    stall
	failedAt atomic.Pointer[time.Time] // when it was last muted, or its messages were discarded
	muted    atomic.Bool               // nothing is queued on the small lane: see stall.go
}

// A lane is a queue and the goroutine that maintains a connection for it. Each peer has its own lanes, so that a dead,
// slow or unreachable peer does not delay the others.
type lane struct {
	transport *Transport
	dialling  context.Context // done when the peer is forgotten, or the transport closed
	node      actors.NodeID
	class     class
	queue     *queue
	once      sync.Once     // starts the goroutine with the first message
	retryNow  chan struct{} // a send on this channel cuts the backoff short
	failed    atomic.Bool   // the last dial failed
	hints     int           // how many more refused dials to report; used only by the goroutine

	mu   sync.Mutex
	addr string
	link *link // nil while disconnected
}

func (t *Transport) newPeer(id actors.NodeID) *peer {
	dialling, forget := context.WithCancel(t.dialling)
	p := &peer{id: id, forget: forget}
	for c := small; c < classes; c++ {
		p.lanes[c] = &lane{
			transport: t, dialling: dialling, node: id, class: c, queue: t.newQueue(c), retryNow: make(chan struct{}, 1),
		}
	}
	return p
}

// setAddr changes the address of the peer.
func (p *peer) setAddr(addr string) {
	for _, l := range p.lanes[small:] {
		l.setAddr(addr)
	}
}

// alive is called when the peer's process id has connected. It makes the lanes redial immediately.
func (p *peer) alive(id Identity) {
	for _, l := range p.lanes[small:] {
		l.alive(id)
	}
}

// open starts the lane's goroutine if necessary, and returns its queue. The caller holds the transport's mutex for
// reading, and the transport must not be closed.
func (l *lane) open() *queue {
	l.once.Do(func() { l.transport.running.Go(l.run) })
	return l.queue
}

func (l *lane) setAddr(addr string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.addr == addr {
		return
	}
	l.addr = addr
	if l.link != nil {
		l.link.close()
	}
	l.retrySoon()
}

func (l *lane) alive(id Identity) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.link != nil && l.link.peer.replaced(id) {
		l.link.close()
	}
	l.retrySoon()
}

func (l *lane) retrySoon() {
	select {
	case l.retryNow <- struct{}{}:
	default: // a retry is already pending
	}
}

// run maintains a connection while there is something to send, until the lane is stopped.
func (l *lane) run() {
	t := l.transport
	pause := time.Duration(0)
	var failingSince time.Time
	for l.queue.ready(l.dialling.Done()) {
		began := time.Now()
		if err := l.connect(); err == nil {
			failingSince = time.Time{}
		} else {
			failingSince = cmp.Or(failingSince, began)
			l.warn(err, time.Since(failingSince))
		}
		// A connection that lasted for a short time counts as a failed dial.
		if time.Since(began) > t.limits.BackoffMax {
			pause = 0
		}
		pause = min(max(2*pause, t.limits.BackoffMin), t.limits.BackoffMax)
		sleep(l.dialling, pause+rand.N(pause), l.retryNow)
		if l.class == bulk {
			// These messages are outdated, or follow others that were lost. Their senders will repeat what is still needed,
			// and a slow link must not carry it twice.
			l.queue.dropAll()
		}
	}
}

// connect dials the peer and serves the connection until it closes.
func (l *lane) connect() error {
	t := l.transport
	mine := hello{Identity: t.identity, class: l.class, peer: l.node}
	t.counters.dials.Add(1)
	l.clearRetry()
	addr := l.address()
	conn, theirs, err := t.config.versions.dial(l.dialling, addr, t.config.credentials(), t.limits, mine, t.latest(l.node))
	l.failed.Store(err != nil)
	if err != nil {
		t.counters.failedDials.Add(1)
		l.reportRefused(err)
		return err
	}
	l.hints = maxHints
	k := newLink(conn, theirs.Identity, l.class, l.queue)
	k.proof = theirs.proof
	if !l.attach(k, addr) {
		l.closeLink(k)
		return nil
	}
	t.warnings.forget(l.warningKey())
	t.config.Log.Info("connected", "peer", describe(theirs.Identity), "class", l.class.String(), "address", addr, "version", theirs.version)
	if l.class == small && t.config.Node.IsClient() {
		t.dialBulk(l.node)
	}
	stop := context.AfterFunc(l.dialling, k.close)
	defer stop()
	if t.start(func() { t.read(k) }) {
		t.write(k)
	}
	l.detach(k)
	return nil
}

// dialBulk opens the bulk connection to a server. A server cannot dial a client, and without that connection its long
// replies would hold up all others.
func (t *Transport) dialBulk(node actors.NodeID) {
	if q := t.route(node, bulk); q != nil {
		q.wanted.Store(true)
		q.signal()
	}
}

// maxHints is how many refused dials are reported to Config.OnRefused after a connection has closed. It is more than
// one, because the first report may overtake the peer's last messages, which arrive on another connection.
const maxHints = 3

func (l *lane) reportRefused(err error) {
	if report := l.transport.config.OnLoginRefused; report != nil && errors.Is(err, ErrLogin) {
		report(l.node)
	}
	report := l.transport.config.OnRefused
	if report != nil && l.class == small && l.hints > 0 && errors.Is(err, syscall.ECONNREFUSED) {
		l.hints--
		report(l.node)
	}
}

// attach makes k the lane's link, unless the peer's address has changed since it was dialed.
func (l *lane) attach(k *link, addr string) bool {
	t := l.transport
	t.mu.Lock()
	t.connections.connect(k.peer)
	t.mu.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.addr != addr {
		return false
	}
	l.link = k
	return true
}

func (l *lane) detach(k *link) {
	l.closeLink(k)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.link = nil
}

// closeLink closes and unregisters a link that was passed to attach.
func (l *lane) closeLink(k *link) {
	k.close()
	l.transport.mu.Lock()
	defer l.transport.mu.Unlock()
	l.transport.connections.disconnect(k.peer)
}

// connected returns the lane's link, or nil.
func (l *lane) connected() *link {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.link
}

func (l *lane) address() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.addr
}

// clearRetry discards a pending retry signal before a dial, which uses the newest address anyway.
func (l *lane) clearRetry() {
	select {
	case <-l.retryNow:
	default:
	}
}

func isWaiting(err error) bool {
	_, waiting := Answer{Err: err}.Waiting()
	return waiting
}

// successorIn returns the node that has answered in place of the dialed node, if it may be its replacement, and otherwise
// zero. A replacement has a higher ID.
func successorIn(err error) actors.NodeID {
	if r, ok := errors.AsType[*Refusal](err); ok && r.Verdict == WrongNode && r.Acceptor.Node > r.Dialled {
		return r.Acceptor.Node
	}
	return 0
}

// addressOf returns the address at which a server is dialed, or "".
func (t *Transport) addressOf(id actors.NodeID) string {
	t.mu.RLock()
	defer t.mu.RUnlock()
	if p := t.peers[id]; p != nil {
		return p.lanes[small].address()
	}
	return ""
}

func (l *lane) warningKey() string { return "dial " + l.node.String() + l.class.String() }

// quietBackoffs is for how many times Limits.BackoffMax a peer may be absent from its address without a warning.
const quietBackoffs = 5

// warn logs a failed dial. A node is briefly absent from its address when it joins, restarts or leaves, so an absence is
// logged only if it lasts.
func (l *lane) warn(err error, failingFor time.Duration) {
	t := l.transport
	if l.dialling.Err() != nil {
		return // closing
	}
	key, text := l.warningKey(), "cannot reach peer; retrying"
	isAbsent := isWaiting(err) || errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, io.EOF)
	if successor := successorIn(err); successor != 0 && cmp.Or(t.addressOf(successor), l.address()) == l.address() {
		isAbsent, err = true, fmt.Errorf("node %v has taken over its address", successor)
	}
	if isAbsent && failingFor < quietBackoffs*t.limits.BackoffMax {
		return
	}
	if !isAbsent && errors.As(err, new(*Refusal)) {
		key += kind(err)
		text = "handshake with peer was rejected; retrying"
	}
	t.warnings.warn(key, text, "peer", "node "+l.node.String(), "class", l.class.String(),
		"address", l.address(), "reason", err.Error())
}

// sleep waits until d has passed, hurry receives a value, or ctx is done.
func sleep(ctx context.Context, d time.Duration, hurry <-chan struct{}) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-hurry:
	case <-ctx.Done():
	}
}
