package gate

import (
	"sync"
	"sync/atomic"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft/message"
)

// A watch holds the requests for scripts and uploads. Stores check those, so only their responses show what was denied.
type watch struct {
	isActive atomic.Bool // requests is not empty

	mu       sync.Mutex
	requests map[requestKey]*Conn
}

type requestKey struct {
	client actors.NodeID
	id     uint64
}

// maxWatched is the number of requests at which all are forgotten, because some never get a response.
const maxWatched = 1 << 14

func (w *watch) add(client actors.NodeID, id uint64, c *Conn) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.requests == nil || len(w.requests) >= maxWatched {
		w.requests = map[requestKey]*Conn{}
	}
	w.requests[requestKey{client, id}] = c
	w.isActive.Store(true)
}

// take removes a request, and returns its connection or nil.
func (w *watch) take(key requestKey) *Conn {
	w.mu.Lock()
	defer w.mu.Unlock()
	c := w.requests[key]
	delete(w.requests, key)
	w.isActive.Store(len(w.requests) > 0)
	return c
}

// Sent must be called with each message that the node's actors send to a client.
func (g *Gate) Sent(client actors.NodeID, m actors.Message) {
	if !g.watch.isActive.Load() {
		return
	}
	r, isResponse := m.(message.Response)
	if !isResponse || r.Outcome == message.Working {
		return
	}
	if c := g.watch.take(requestKey{client, r.ID}); c != nil && r.Outcome == message.Done {
		reply, _ := store.DecodeReply(r.Body) // of a long reply, only the first piece is seen
		c.reportResults(&reply)
	}
}

// reportResults reports the denials in the reply to a denied command, or to scripts.
func (c *Conn) reportResults(reply *store.Reply) {
	context := inScript
	if reply.Verdict == store.Denied {
		context = atTopLevel
	}
	for i := range reply.Results {
		if d := reply.Results[i].Denial(); d.Reason != 0 {
			c.report(d.Reason.String(), context, d.Object)
		}
	}
}
