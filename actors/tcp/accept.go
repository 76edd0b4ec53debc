package tcp

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/actors/socket"
)

const (
	acceptPause = 50 * time.Millisecond // pause after a failed accept, as when file descriptors run out
	lingerTime  = time.Second           // time for a refused process to read the reason
	lingerBytes = 4 << 10
)

func (t *Transport) listen() error {
	t.listener = t.config.Listener
	if t.listener == nil && t.config.Listen != "" {
		l, err := net.Listen("tcp", t.config.Listen)
		if err != nil {
			return fmt.Errorf("cannot listen for peer connections: %w: stop the process that uses this address, or choose another address", err)
		}
		t.listener = l
	}
	if t.listener != nil {
		t.start(t.accept)
	}
	return nil
}

func (t *Transport) accept() {
	handshakes := newPendingHandshakes(t.limits.Handshakes)
	for {
		conn, err := t.listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			t.warnings.warn("accept", "cannot accept connections", "error", err)
			sleep(t.dialling, acceptPause, nil)
			continue
		}
		handshakes.add(conn)
		if !t.start(func() { t.receive(conn, handshakes) }) {
			conn.Close()
		}
	}
}

// receive serves an accepted connection until it closes.
func (t *Transport) receive(conn net.Conn, handshakes *pendingHandshakes) {
	defer conn.Close()
	stop := context.AfterFunc(t.dialling, func() { conn.Close() })
	defer stop()
	l, err := t.serverHandshake(conn)
	if !handshakes.remove(conn) {
		t.removeLinkIfAny(l)
		err = errTooManyHandshakes
	}
	if err != nil {
		t.refuse(conn, err)
		return
	}
	if l == nil {
		return // a probe ends with the handshake
	}
	defer t.removeLink(l)
	t.counters.accepted.Add(1)
	t.peerAlive(l.peer)
	if l.queue != nil && !t.start(func() { t.write(l) }) {
		l.close()
	}
	t.read(l)
}

// serverHandshake runs the handshake on the accepting side. It returns a nil link for a probe, and while this process
// is [Waiting].
func (t *Transport) serverHandshake(conn net.Conn) (*link, error) {
	if err := conn.SetDeadline(time.Now().Add(t.limits.HandshakeTime)); err != nil {
		return nil, err
	}
	setKeepAlive(conn)
	if t.config.TLS != nil {
		secured := newServerConn(conn, t.config.TLS, t.config.versions.tlsMismatch())
		if err := secured.HandshakeContext(t.dialling); err != nil {
			return nil, err
		}
		conn = secured
	}
	theirs, err := t.config.versions.readHello(conn)
	if errors.Is(err, errTLS) {
		_, _ = conn.Write(t.config.versions.tlsMismatch()) // makes the TLS client report that this side does not use TLS
		closeGracefully(conn)
		return nil, err
	}
	if errors.Is(err, errOtherProtocol) && t.config.Foreign != "" {
		_, _ = io.WriteString(conn, t.config.Foreign)
		closeGracefully(conn)
		return nil, err
	}
	if err != nil && !errors.Is(err, errVersion) && !errors.Is(err, errChecksum) {
		return nil, explain(err)
	}
	var proved *proof
	var admitted *guest
	if err == nil && theirs.verdict == AsUser {
		if admitted, err = t.admit(conn, theirs); err != nil {
			return nil, err
		}
	} else if err == nil {
		if proved, err = t.authenticate(conn, theirs); err != nil {
			return nil, err
		}
		if !t.certificateFits(conn, theirs.Node) {
			err = errCertificateHost
		}
	}
	l, answer := t.checkHello(conn, theirs, proved, admitted, err)
	if _, err := conn.Write(proved.appendAnswer(nil, answer)); err != nil {
		t.removeLinkIfAny(l)
		return nil, err
	}
	if answer.verdict != Accepted && answer.verdict != Waiting {
		closeGracefully(conn)
		return nil, refusal(answer.verdict, theirs, answer)
	}
	if theirs.class == probe && theirs.Node != 0 {
		readPadding(conn)
		return nil, nil
	}
	if err := conn.SetDeadline(time.Time{}); err != nil {
		t.removeLinkIfAny(l)
		return nil, err
	}
	return l, nil
}

// checkHello checks the dialer's hello, registers the connection if it is accepted, and returns the reply.
func (t *Transport) checkHello(conn net.Conn, theirs hello, proved *proof, admitted *guest, failed error) (*link, hello) {
	answer := hello{
		Identity: t.identity, version: t.config.versions.nearest(theirs.version), class: theirs.class, peer: theirs.Node,
	}
	if proved == nil && admitted == nil && t.config.credentials().RequiresSecret() {
		answer.Identity = Identity{} // the dialer has not proved the secret, so reveal nothing
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case errors.Is(failed, errVersion):
		answer.verdict = WrongVersion
	case errors.Is(failed, errCertificateHost):
		answer.verdict = WrongCertificate
	case failed != nil, admitted != nil && t.connections.belongsToOther(theirs.Node, admitted):
		answer.verdict = Malformed
	case t.identity.Node == 0:
		answer.verdict, answer.Cluster = Waiting, t.reservation.request(theirs, time.Now())
	default:
		answer.verdict = t.identity.verdictOn(theirs, 0, t.connections.latest[theirs.Node])
	}
	limit := t.limits.Connections
	if theirs.Node.IsClient() {
		limit = t.clientConnectionLimit()
	}
	if admitted != nil {
		limit -= limit / 16 // users must not lock the operators out
	}
	if answer.verdict == Accepted && len(t.connections.links) >= limit {
		answer.verdict = TooManyConnections
	}
	if answer.verdict != Accepted || theirs.class == probe {
		return nil, answer
	}
	l := t.addLink(conn, theirs)
	l.proof, l.guest = proved, admitted
	return l, answer
}

// addLink is called with the mutex held.
func (t *Transport) addLink(conn net.Conn, theirs hello) *link {
	var q *queue
	if theirs.Node.IsClient() || t.sharesConnection(theirs.Node, theirs.class) {
		q = t.newQueue(theirs.class)
		q.keptBytes = func() int { return t.keptBytes(theirs.Node) }
	}
	if theirs.Node.IsClient() && t.limits.ClientBytes > 0 {
		socket.LimitUnsent(socketOf(conn), clientUnsentBytes)
	}
	l := newLink(conn, theirs.Identity, theirs.class, q)
	for _, old := range t.connections.add(l) {
		old.close()
	}
	t.noteConnections()
	return l
}

func (t *Transport) removeLinkIfAny(l *link) {
	if l != nil {
		t.removeLink(l)
	}
}

// removeLink closes and unregisters a link from addLink.
func (t *Transport) removeLink(l *link) {
	l.close()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.connections.remove(l)
	t.noteConnections()
}

func (t *Transport) refuse(conn net.Conn, err error) {
	if t.dialling.Err() != nil {
		return // closing
	}
	t.counters.refused.Add(1)
	if closedSilently(err) {
		return
	}
	if r, ok := errors.AsType[*Refusal](err); ok && successorIn(r) != 0 && t.addressOf(r.Dialled) == "" {
		return // this node has taken over the address, and the dialer is still looking for its predecessor
	}
	host, _, _ := net.SplitHostPort(conn.RemoteAddr().String())
	t.warnings.warn("refuse "+host+kind(err), "connection refused",
		"address", conn.RemoteAddr().String(), "reason", err.Error())
}

// kind returns a suffix for a warning's rate-limiting key, so that each distinct refusal is logged.
func kind(err error) string {
	if r, ok := errors.AsType[*Refusal](err); ok {
		if r.Is(ErrSecret) || r.Dialler.Node.IsClient() { // omit the ID, which is unverified and changes with each client restart
			return fmt.Sprintf(" %d", r.Verdict)
		}
		return fmt.Sprintf(" %d %v", r.Verdict, r.Dialler.Node)
	}
	return ""
}

// closeGracefully gives the other side time to read the reply before the connection is closed. Closing a connection
// with unread data would reset it.
func closeGracefully(conn net.Conn) {
	if c, ok := conn.(interface{ CloseWrite() error }); ok && c.CloseWrite() == nil {
		if conn.SetReadDeadline(time.Now().Add(lingerTime)) == nil {
			io.CopyN(io.Discard, conn, lingerBytes) // ends with an error when the other side has closed
		}
	}
}

// refusal returns the error for a verdict.
func refusal(v Verdict, dialler, acceptor hello) *Refusal {
	return &Refusal{
		Verdict:  v,
		Dialler:  dialler.Identity,
		Acceptor: acceptor.Identity,
		Dialled:  dialler.peer,
		Versions: [2]uint16{dialler.version, acceptor.version},
	}
}

// setKeepAlive enables keep-alives and the TCP user timeout. It ignores errors, which only delay the detection of a
// dead peer.
func setKeepAlive(conn net.Conn) {
	c, ok := conn.(*net.TCPConn)
	if !ok {
		return
	}
	_ = c.SetKeepAliveConfig(net.KeepAliveConfig{
		Enable: true, Idle: keepAliveIdle, Interval: keepAliveInterval, Count: keepAliveCount,
	})
	_ = setUserTimeout(c)
}

// peerAlive is called when a process of a node has connected. Lanes to that node that are backing off redial
// immediately, and connections to an earlier process of the node are closed.
func (t *Transport) peerAlive(id Identity) {
	t.mu.RLock()
	p := t.peers[id.Node]
	t.mu.RUnlock()
	if p != nil {
		p.alive(id)
	}
}

// latest returns the identity of the node's newest connected process.
func (t *Transport) latest(n actors.NodeID) Identity {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.connections.latest[n]
}

// errTooManyHandshakes ends the oldest handshake when there are too many.
var errTooManyHandshakes = errors.New("too many connections are still in their handshake")

// pendingHandshakes are the connections whose handshake is in progress. At the limit, a new connection evicts the
// oldest. A normal handshake is quick, so a flood of idle connections only evicts other idle connections.
type pendingHandshakes struct {
	limit int

	mu    sync.Mutex
	conns []net.Conn // the oldest first
}

func newPendingHandshakes(limit int) *pendingHandshakes { return &pendingHandshakes{limit: limit} }

func (s *pendingHandshakes) add(conn net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.conns = append(s.conns, conn)
	if len(s.conns) > s.limit {
		s.conns[0].Close()
		s.conns = slices.Delete(s.conns, 0, 1)
	}
}

// remove is called when a handshake ends. It returns false if the connection has been evicted.
func (s *pendingHandshakes) remove(conn net.Conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := slices.Index(s.conns, conn)
	if i >= 0 {
		s.conns = slices.Delete(s.conns, i, i+1)
	}
	return i >= 0
}

// connections are the connections that other processes opened. The mutex of the transport guards
// them.
type connections struct {
	links map[linkKey]*link
	// latest holds the newest connected process of each node, and connected counts the connections of each process.
	// Both include connections that this process dialed. Incarnations order a node's processes only while their
	// connections overlap, as with a late connection from a process that was killed. Disconnected processes are
	// forgotten, because copies of a data directory count their incarnations independently. The nodes' heartbeats
	// determine which copy is the right one.
	latest    map[actors.NodeID]Identity
	connected map[Identity]int
}

// A linkKey identifies a node's accepted connection of one class.
type linkKey struct {
	node  actors.NodeID
	class class
}

func newConnections() connections {
	return connections{
		links: make(map[linkKey]*link), latest: make(map[actors.NodeID]Identity), connected: make(map[Identity]int),
	}
}

// add registers l and returns the links that it replaces: the node's previous link of the same class, and links from
// the node's earlier processes.
func (g *connections) add(l *link) (replaced []*link) {
	for c := small; c < classes; c++ {
		old := g.links[linkKey{l.peer.Node, c}]
		if old != nil && (c == l.class || old.peer.replaced(l.peer)) {
			delete(g.links, linkKey{l.peer.Node, c})
			replaced = append(replaced, old)
		}
	}
	g.links[linkKey{l.peer.Node, l.class}] = l
	g.connect(l.peer)
	return replaced
}

// connect counts a connection to a process. It must be paired with disconnect.
func (g *connections) connect(id Identity) {
	g.connected[id]++
	if !id.before(g.latest[id.Node]) {
		g.latest[id.Node] = id
	}
}

// disconnect forgets a connection that connect has counted.
func (g *connections) disconnect(id Identity) {
	if g.connected[id]--; g.connected[id] > 0 {
		return
	}
	delete(g.connected, id)
	if g.latest[id.Node] == id {
		delete(g.latest, id.Node)
	}
}

// remove unregisters l. A link that has replaced l stays registered.
func (g *connections) remove(l *link) {
	if g.links[linkKey{l.peer.Node, l.class}] == l {
		delete(g.links, linkKey{l.peer.Node, l.class})
	}
	g.disconnect(l.peer)
}

// route returns the queue of the connection for a class, or else of another
// connection of that node, or nil.
func (g *connections) route(to actors.NodeID, c class) *queue {
	if l := g.links[linkKey{to, c}]; l != nil {
		return l.queue
	}
	if l := g.links[linkKey{to, small + bulk - c}]; l != nil {
		return l.queue
	}
	return nil
}
