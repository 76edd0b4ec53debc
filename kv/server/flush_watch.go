package server

import (
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/actors/tcp"
	"github.com/understudy-kv/understudy/kv/internal/flushlog"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"
)

// A flushWatch logs the flushes of Go clients. Only the transport knows their addresses, so the watch pairs the requests
// that may flush with their responses there.
type flushWatch struct {
	log      *slog.Logger
	watching atomic.Bool // requests is not empty

	mu       sync.Mutex
	address  func(client actors.NodeID) net.Addr // nil until the transport is attached
	requests map[requestKey]watchedRequest
	sweeper  *time.Timer // nil unless a sweep is due
}

// A requestKey is equal for all copies of a request.
type requestKey struct {
	client actors.NodeID
	id     uint64
}

type watchedRequest struct {
	address net.Addr
	to      string     // the actor that got it
	ops     []store.Op // nil unless one of them is a flush
	copies  int        // that may take effect
	logged  bool       // it is kept only so that further copies are not logged
	swept   bool       // the next sweep ends it
}

// sweepInterval is how long a request is watched at least.
const sweepInterval = 15 * time.Second

func newFlushWatch(log *slog.Logger) *flushWatch {
	return &flushWatch{log: log, requests: map[requestKey]watchedRequest{}}
}

// A watchedTransport shows the responses that it sends to a flushWatch.
type watchedTransport struct {
	*tcp.Transport
	watch *flushWatch
}

// attach returns the transport through which the node must send its responses.
func (w *flushWatch) attach(t *tcp.Transport) watchedTransport {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.address = t.ClientAddr
	return watchedTransport{t, w}
}

// Queue implements hollywood.Transport.
func (t watchedTransport) Queue(from, to actors.Ref, m actors.Message) {
	if to.Node.IsClient() && t.watch.watching.Load() {
		t.watch.sent(to.Node, m)
	}
	t.Transport.Queue(from, to, m)
}

// received is called with each message from the network, before it is delivered.
func (w *flushWatch) received(from actors.NodeID, to actors.Ref, m actors.Message) {
	if !from.IsClient() {
		return
	}
	q, isRequest := m.(message.Request)
	if q.Target != nil {
		to = *q.Target
	}
	if !isRequest || q.Read || to.Name == directoryPeer {
		return
	}
	flushes, mayRunScript := false, false
	for kind := range store.KindsIn(q.Body) {
		flushes = flushes || kind == store.Clear
		mayRunScript = mayRunScript || kind == store.Eval || kind == store.Join
	}
	if !flushes && !mayRunScript {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	key := requestKey{from, q.ID}
	r := w.requests[key]
	r.to, r.copies, r.swept = to.Name, r.copies+1, false
	if w.address != nil {
		r.address = w.address(from)
	}
	if flushes {
		command, _ := store.DecodeCommand(q.Body) // a store rejects an invalid command
		r.ops = command.Ops
	}
	w.requests[key] = r
	w.watching.Store(true)
	if w.sweeper == nil {
		w.sweeper = time.AfterFunc(sweepInterval, w.sweep)
	}
}

// sent is called with a message to a client.
func (w *flushWatch) sent(client actors.NodeID, m actors.Message) {
	p, isResponse := m.(message.Response)
	if !isResponse {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	key := requestKey{client, p.ID}
	r, isWatched := w.requests[key]
	if !isWatched || r.logged {
		return
	}
	switch p.Outcome {
	case message.NotLeader, message.Overloaded, message.Refused:
		r.copies--
	case message.Unknown:
		w.sender(r).Unknown(r.ops)
		r.copies = 0
	case message.Done:
		r.copies, r.logged = 0, w.logReply(r, p)
	}
	if r.copies > 0 || r.logged {
		w.requests[key] = r
	} else {
		delete(w.requests, key)
	}
	w.watching.Store(len(w.requests) > 0)
}

// logReply logs the flushes that a store's reply shows, and reports whether there were any.
func (w *flushWatch) logReply(r watchedRequest, p message.Response) bool {
	reply, err := store.DecodeReply(p.Body)
	isIncomplete := err != nil || p.Download != 0
	switch {
	case r.ops == nil && !flushlog.ScriptFlushed(reply.Results):
		return false
	case isIncomplete || reply.Verdict == store.Forgotten || reply.Verdict == store.SessionExpired:
		w.sender(r).Unknown(r.ops)
		return true
	}
	return reply.Verdict == store.Applied && w.sender(r).Applied(r.ops, reply.Results)
}

func (w *flushWatch) sender(r watchedRequest) flushlog.Sender {
	who := []any{"client", "unknown", "port", "peer"}
	if r.address != nil {
		who[1] = r.address.String()
	}
	if group, isPartition := message.GroupOf(r.to); isPartition {
		who = append(who, "partition", wire.Partition(group))
	}
	return flushlog.Sender{Log: w.log, Who: who}
}

// sweep ends the requests that the previous sweep has already seen.
func (w *flushWatch) sweep() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for key, r := range w.requests {
		if r.swept {
			w.abandon(key, r)
		} else {
			r.swept = true
			w.requests[key] = r
		}
	}
	w.watching.Store(len(w.requests) > 0)
	w.sweeper = nil
	if len(w.requests) > 0 {
		w.sweeper = time.AfterFunc(sweepInterval, w.sweep)
	}
}

// close ends all requests. The transport must be closed.
func (w *flushWatch) close() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for key, r := range w.requests {
		w.abandon(key, r)
	}
	if w.sweeper != nil {
		w.sweeper.Stop()
	}
}

// abandon stops waiting for the response to a request.
func (w *flushWatch) abandon(key requestKey, r watchedRequest) {
	if !r.logged {
		w.sender(r).Unknown(r.ops)
	}
	delete(w.requests, key)
}
