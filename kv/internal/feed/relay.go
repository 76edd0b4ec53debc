package feed

import (
	"maps"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/wire"
)

// A follower that cannot reach a leader follows it through another node: see [wire.Follow.RelayTo]. To the leader, that
// node's feed actor looks like an ordinary follower, so the leader may run any release.

// A relayKey identifies a relayed follower in the leader's batches. Followers draw their IDs at random.
type relayKey struct {
	feed wire.FeedID
	id   uint64
}

type relay struct {
	follower actors.Ref
	leader   actors.NodeID
	heardAt  time.Duration
}

// relayFollow passes a request on to the leader, which does not pass it on again.
func (a *Actor) relayFollow(ctx actors.Context, from actors.Ref, q wire.Follow) {
	key, leader := relayKey{q.Feed, q.ID}, q.RelayTo
	if q.Leave {
		delete(a.relays, key)
	} else {
		a.relays[key] = relay{follower: from, leader: leader, heardAt: ctx.Now()}
	}
	q.RelayTo = 0
	ctx.Send(actors.Ref{Node: leader, Name: wire.FeedName}, q)
}

// relayBatch passes a leader's batch back to its follower.
func (a *Actor) relayBatch(ctx actors.Context, from actors.Ref, m wire.FeedBatch) {
	if r, known := a.relays[relayKey{m.Feed, m.ID}]; known && r.leader == from.Node {
		ctx.Send(r.follower, m)
	}
}

func (a *Actor) expireRelays(now time.Duration) {
	maps.DeleteFunc(a.relays, func(_ relayKey, r relay) bool { return now-r.heardAt > followerTimeout })
}
