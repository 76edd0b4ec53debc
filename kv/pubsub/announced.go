package pubsub

import "sync/atomic"

// A counter is raised by the actor, and may be read by any goroutine.
type counter struct{ atomic.Uint64 }

// Announcements returns a count that rises before a receiver of the hub is given a message or an invalidation, and before
// a subscription is confirmed. A client may react to any of them with a read, which must see the earlier writes.
func (h *Hub) Announcements() uint64 { return h.announcements.Load() }

func (h *Hub) announce() { h.announcements.Add(1) }
