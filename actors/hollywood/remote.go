package hollywood

import (
	"sync"
	"sync/atomic"

	"github.com/anthdm/hollywood/actor"

	"github.com/understudy-kv/understudy/actors"
)

// A remote adapts a [Transport] to Hollywood, which calls it with each message for another node. Messages from other
// nodes enter through [Engine.Deliver].
type remote struct {
	node      actors.NodeID
	transport atomic.Pointer[Transport] // atomic, because the transport may deliver messages before it is stored here
}

var _ actor.Remoter = (*remote)(nil)

// Address is the address by which Hollywood recognizes local PIDs.
func (r *remote) Address() string { return addressOf(r.node) }

// Start has nothing to do, because the owner of the transport opens and closes it.
func (r *remote) Start(*actor.Engine) error { return nil }

// Send queues a message, which is sent at the next flush.
func (r *remote) Send(to *actor.PID, m any, from *actor.PID) {
	if t, target := *r.transport.Load(), refOf(to); t != nil && target.Node != 0 {
		t.Queue(refOf(from), target, m)
	}
}

// Stop disconnects the engine from the transport.
func (r *remote) Stop() *sync.WaitGroup {
	r.transport.Store(new(Transport))
	return new(sync.WaitGroup)
}

func (r *remote) flush() {
	if t := *r.transport.Load(); t != nil {
		t.Flush()
	}
}
