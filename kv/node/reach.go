package node

import (
	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/wire"
)

// watchReach passes the sender of a [wire.WatchReach] to the heartbeats.
type watchReach struct{ watcher actors.Ref }

// reportReach sends a [wire.Reach] to the watcher, if there is one.
func (h *heartbeats) reportReach(ctx actors.Context) {
	if h.watcher == (actors.Ref{}) {
		return
	}
	var r wire.Reach
	for i := range h.members {
		if m := &h.members[i]; m.hearing.Broken() {
			r.Unreachable = append(r.Unreachable, m.id)
		}
	}
	ctx.Send(h.watcher, r)
}

// informWatcher sends the map to the router of the Redis front end, which otherwise asks for it only twice a second.
func (n *Node) informWatcher(ctx actors.Context) {
	if n.watcher != (actors.Ref{}) {
		ctx.Send(n.watcher, n.clusterMap(ctx, n.watcher))
	}
}
