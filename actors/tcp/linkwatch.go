package tcp

import (
	"context"
	"errors"
	"io"
	"maps"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/understudy-kv/understudy/actors"
)

const (
	// A link is tested every testInterval, or less often if that would exceed testsPerInterval.
	testInterval     = 2 * time.Second
	testsPerInterval = 4
	// testTimeout limits a test's connection attempt and its transfer of the padding. It is also how long tests must
	// keep failing before a fault is reported.
	testTimeout = 4 * time.Second
	// paddingBytes is more than a jumbo frame holds, so it fills at least one packet of the largest size.
	paddingBytes = 9216
	// paddingWait is longer than testTimeout, because the dialer treats a closed connection as success.
	paddingWait = 10 * time.Second
)

// ErrLargePacketsLost is the fault of a link that carries a handshake, but no full-sized packet.
var ErrLargePacketsLost = errors.New("large packets are lost")

// A LinkWatch tests the links to the connected servers for faults that small messages on established connections do not
// reveal. A test opens a new connection and sends full-sized packets on it. It therefore finds firewalls that block only
// new connections, credentials or names that no longer work, and paths with a wrong MTU. Padded heartbeats would be simpler,
// but a lost packet would stall the connection that Raft uses.
type LinkWatch struct {
	transport         *Transport
	interval, timeout time.Duration

	mu    sync.Mutex
	links map[actors.NodeID]*watchedLink
}

// A watchedLink holds the results of the tests of one process.
type watchedLink struct {
	process Identity
	testing bool
	due     time.Time
	failing time.Time // when the first of the consecutive failed tests began, or zero
	fault   error
}

// NewLinkWatch returns a watch of the links of a server. It tests them while [LinkWatch.Run] runs.
func NewLinkWatch(t *Transport) *LinkWatch {
	return &LinkWatch{transport: t, interval: testInterval, timeout: testTimeout}
}

// Fault returns why the tests of the link to a connected server have been failing for several seconds, or nil.
func (w *LinkWatch) Fault(id actors.NodeID) error {
	process := w.transport.latest(id)
	w.mu.Lock()
	defer w.mu.Unlock()
	if l := w.links[id]; l != nil && l.process == process {
		return l.fault
	}
	return nil
}

// Run tests the links, and watches their bulk connections for stalls, until ctx ends.
func (w *LinkWatch) Run(ctx context.Context) {
	var tests sync.WaitGroup
	defer tests.Wait()
	for ; ctx.Err() == nil; sleep(ctx, w.interval/4, nil) {
		w.transport.checkStalls(w.interval, w.losingLargePackets())
		for _, l := range w.takeDue() {
			tests.Go(func() {
				began := time.Now()
				w.record(l, began, w.test(ctx, l.process))
			})
		}
	}
}

func (w *LinkWatch) losingLargePackets() map[actors.NodeID]bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	lossy := map[actors.NodeID]bool{}
	for id, l := range w.links {
		lossy[id] = l.fault == ErrLargePacketsLost
	}
	return lossy
}

// takeDue forgets the processes that are no longer connected, and returns the links to test now.
func (w *LinkWatch) takeDue() (due []*watchedLink) {
	t := w.transport
	t.mu.RLock()
	ids := slices.Sorted(maps.Keys(t.peers))
	t.mu.RUnlock()
	w.mu.Lock()
	defer w.mu.Unlock()
	links, now := map[actors.NodeID]*watchedLink{}, time.Now()
	interval := max(w.interval, time.Duration(len(ids))*w.interval/testsPerInterval)
	for i, id := range ids {
		l, process := w.links[id], t.latest(id)
		if process.Node == 0 && l != nil && l.fault == ErrLargePacketsLost {
			process = l.process // that fault breaks the connections, and only a test can clear it
		}
		if process.Node == 0 {
			continue
		}
		if l == nil || l.process != process {
			l = &watchedLink{process: process, due: now.Add(interval * time.Duration(i) / time.Duration(len(ids)))}
		}
		links[id] = l
		if !l.testing && (!now.Before(l.due) || !l.failing.IsZero()) {
			l.testing, l.due = true, now.Add(interval)
			due = append(due, l)
		}
	}
	w.links = links
	return due
}

func (w *LinkWatch) record(l *watchedLink, began time.Time, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	l.testing = false
	if err == nil {
		l.failing, l.fault = time.Time{}, nil
		return
	}
	if l.failing.IsZero() {
		l.failing = began
	}
	if time.Since(l.failing) >= w.timeout {
		l.fault = err
	}
}

// test opens a probe connection with this server's identity and sends the padding. The other side closes the connection
// when it has read the padding. An older release closes it at once, so its large packets are not tested.
func (w *LinkWatch) test(ctx context.Context, process Identity) error {
	t := w.transport
	t.mu.RLock()
	p := t.peers[process.Node]
	t.mu.RUnlock()
	if p == nil {
		return nil // it was just removed
	}
	limits := t.limits
	limits.DialTimeout = w.timeout
	mine := hello{Identity: t.identity, class: probe, peer: process.Node}
	conn, _, err := t.config.versions.dial(ctx, p.lanes[small].address(), t.config.credentials(), limits, mine, process)
	if err != nil {
		return err
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	err = conn.SetDeadline(time.Now().Add(w.timeout))
	if err == nil {
		_, err = conn.Write(make([]byte, paddingBytes))
	}
	if err == nil {
		_, err = conn.Read(make([]byte, 1))
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return ErrLargePacketsLost
	}
	return nil
}

// readPadding is the accepting side of a link test. Only the dialer needs the outcome.
func readPadding(conn net.Conn) {
	if conn.SetReadDeadline(time.Now().Add(paddingWait)) == nil {
		_, _ = io.CopyN(io.Discard, conn, paddingBytes)
	}
}
