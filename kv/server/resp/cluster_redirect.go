package resp

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/ring"
)

const (
	// newLeaderTime is how long commands are forwarded to a new leader before clients are sent there. Each node learns of a
	// new leader within one poll by its client, which takes half of this time. Until then the new leader would send them
	// back, and libraries give up after a few redirects.
	newLeaderTime = time.Second
	// reconnectTime is how long commands are forwarded, in strict mode, to a new leader that has just returned. valkey-glide pauses for
	// almost that long between its attempts to reach a node that it knows, and fails the commands that are sent there meanwhile.
	reconnectTime = 4 * time.Second
	// movedTime is how long a stopping node sends MOVED. Some libraries reload their slots only after that error, and not
	// when a node refuses connections.
	movedTime = 3 * time.Second
	// maxMovedTime limits how long a stopping node in strict mode waits for clients that keep needing MOVED. valkey-glide reloads
	// its slots at most every 15 seconds, and meanwhile corrects one slot at a time. Kubernetes kills a pod after 30 seconds.
	maxMovedTime = 19 * time.Second
)

// followsRedirects reports whether c is a cluster connection. Any goroutine may call it.
func (c *conn) followsRedirects() bool { return c.isStrict() || c.clusterAware.Load() }

// redirect returns the error MOVED if another server is responsible for the slot and the client follows redirects.
func (c *conn) redirect(slot uint16, spec *command) string {
	if !c.followsRedirects() || c.isExemptFromRedirect(spec) {
		return ""
	}
	m := c.server.slotMap()
	leader, known := leaderOf(m, slot)
	if !known || leader.Redis == "" {
		return ""
	}
	seen := c.server.leaders.record(m)
	isServedHere := leader.ID == c.server.config.Self && !c.atReplicaPort()
	if isReplicaRead := c.options.readonly && !spec.Is(redis.Write); isReplicaRead && !isServedHere && c.isStrict() {
		isServedHere = leader.ID == c.shardMaster(m) || (c.atReplicaPort() && c.server.isolated.Load())
	}
	if isServedHere || time.Now().Before(seen.changes[m.Partition(slot)].redirectAt) {
		return ""
	}
	c.server.redirectedAt.Store(int64(c.server.uptime()))
	host, port := c.endpoint(leader.ID, leader.Redis)
	return "MOVED " + strconv.Itoa(int(slot)) + " " + host + ":" + port // without brackets, as in Redis: clients split at the last colon
}

// isExemptFromRedirect reports whether any node runs a command of a cluster connection.
func (c *conn) isExemptFromRedirect(spec *command) bool {
	asking := c.options.asking || spec.Is(redis.Asking)
	readsAnywhere := c.options.readonly && spec.Is(redis.ReadOnly)
	return !c.isStrict() && (asking || readsAnywhere || c.atReplicaPort())
}

// AwaitRedirects delays a shutdown until cluster clients have had time to learn where this node's slots have gone. The caller has
// transferred the node's leadership at least one poll ago, and reports whether that has moved any partition.
func (s *Server) AwaitRedirects(ctx context.Context, moved bool) {
	if !s.config.StrictCluster && len(s.findClients((*conn).followsRedirects)) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, maxMovedTime)
	defer cancel()
	var redirectAt time.Time
	if moved {
		redirectAt = time.Now().Add(newLeaderTime)
	}
	for _, change := range s.leaders.record(s.slotMap()).changes {
		if change.from == s.config.Self && change.redirectAt.After(redirectAt) {
			redirectAt = change.redirectAt
		}
	}
	if remaining := time.Until(redirectAt.Add(movedTime)); remaining > 0 {
		sleep(ctx, remaining)
	}
	for s.config.StrictCluster && s.hasJustRedirected() && ctx.Err() == nil {
		sleep(ctx, movedTime/10)
	}
}

func (s *Server) hasJustRedirected() bool {
	at := time.Duration(s.redirectedAt.Load())
	return at != 0 && s.uptime()-at < movedTime
}

// A leaderHistory records when the master of each partition's slots last changed. It uses the monotonic clock, because the stamps of
// the maps stand still after the cluster's wall clock was ahead.
type leaderHistory struct {
	newest atomic.Pointer[leadersSeen]

	mu          sync.Mutex
	unreachable []actors.NodeID
	returnedAt  map[ring.NodeID]time.Time
}

// noteUnreachable records the return of the nodes that were unreachable before.
func (h *leaderHistory) noteUnreachable(nodes []actors.NodeID) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.returnedAt == nil {
		h.returnedAt = map[ring.NodeID]time.Time{}
	}
	for _, node := range h.unreachable {
		if !slices.Contains(nodes, node) {
			h.returnedAt[ring.NodeID(node)] = time.Now()
		}
	}
	h.unreachable = nodes
}

// newChange returns a change of a partition's leader that happens now.
func (h *leaderHistory) newChange(from, to ring.NodeID) leaderChange {
	h.mu.Lock()
	defer h.mu.Unlock()
	now := time.Now()
	forwardTime := max(newLeaderTime, h.returnedAt[to].Add(reconnectTime).Sub(now))
	return leaderChange{from: from, at: now, redirectAt: now.Add(forwardTime)}
}

type leadersSeen struct {
	stamp   raft.Stamp // of the map
	epoch   uint64
	leaders []ring.NodeID
	masters []ring.NodeID  // by partition, the leader to which clients are redirected
	changes []leaderChange // zero if no change was seen
	pairing func() pairing
}

type leaderChange struct {
	from ring.NodeID // the last known leader before the change
	at   time.Time
	// redirectAt is when clients are first sent to the new leader.
	redirectAt time.Time
	// earlier is the change before this one, while no leader is known. It applies again if the same leader returns.
	earlier *leaderChange
}

func (c leaderChange) isRecent() bool { return time.Since(c.at) < newLeaderTime }

// record notes the leaders of m, and returns the history up to m.
func (h *leaderHistory) record(m slotMap) *leadersSeen {
	seen := h.newest.Load()
	if seen == nil || seen.stamp != m.Stamp || seen.epoch != m.Epoch || !slices.Equal(seen.leaders, m.Leaders) {
		seen = h.next(seen, m)
		h.newest.Store(seen)
	}
	return seen
}

func (h *leaderHistory) next(before *leadersSeen, m slotMap) *leadersSeen {
	seen := &leadersSeen{
		stamp: m.Stamp, epoch: m.Epoch, leaders: m.Leaders, changes: make([]leaderChange, len(m.Leaders)),
		pairing: sync.OnceValue(func() pairing { return pairReplicas(m) }),
	}
	for i := range m.Leaders {
		leader := m.Leaders[m.leadingPartition(i)]
		seen.masters = append(seen.masters, leader)
		switch {
		case before == nil || i >= len(before.masters):
		case before.masters[i] == leader:
			seen.changes[i] = before.changes[i]
		case leader == 0:
			seen.changes[i] = h.newChange(before.masters[i], 0)
			seen.changes[i].earlier = &before.changes[i]
		case before.masters[i] == 0 && before.changes[i].from == leader:
			seen.changes[i] = *before.changes[i].earlier
		default:
			seen.changes[i] = h.newChange(cmp.Or(before.masters[i], before.changes[i].from), leader)
		}
	}
	return seen
}
