package pubsub

import (
	"sync/atomic"

	"github.com/understudy-kv/understudy/raft"
)

// A watermark is a stamp that only the actor raises, and that any goroutine may read.
type watermark struct{ stamp atomic.Uint64 }

// Announced returns a stamp that covers every message and invalidation that the hub's receivers have been given, and
// everything that a confirmed subscription has missed. A session at that position reads the writes that came before them.
func (h *Hub) Announced() raft.Stamp { return raft.Stamp(h.announced.stamp.Load()) }

// announce is called before a receiver learns of an entry with that stamp.
func (h *Hub) announce(stamp raft.Stamp) {
	if stamp > h.Announced() {
		h.announced.stamp.Store(uint64(stamp))
	}
}
