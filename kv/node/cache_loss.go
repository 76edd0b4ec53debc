package node

import (
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft/message"
)

// Eviction normally trades old keys for new keys. A huge value, a growing queue or a small memory limit can instead make it
// remove most of the cache. The node notices that from the counts in its status polls.

const (
	// leastLostKeys keeps a cache of a few keys from causing warnings.
	leastLostKeys = 10
	// cacheLossMemory is how long the status reports a loss, because the cache may refill before anyone looks.
	cacheLossMemory = 10 * time.Minute
)

// A cacheWatch follows the number of evictable keys on a node.
type cacheWatch struct {
	keys, evicted uint64 // at the last status poll
	// displaced counts the keys that were evicted, and that no new keys have replaced.
	displaced uint64
	hasLost   bool
	lostAt    time.Duration
}

// record takes the result of a status poll. If more than half of the keys have now been displaced, it returns their number.
func (w *cacheWatch) record(now time.Duration, replicas []message.Status) (lost uint64) {
	var keys, evicted uint64
	for i := range replicas {
		keys, evicted = keys+replicas[i].Summary.Evictable, evicted+replicas[i].Summary.Evicted
	}
	if keys > w.keys {
		w.displaced -= min(keys-w.keys, w.displaced)
	} else if evicted > w.evicted {
		w.displaced += min(w.keys-keys, evicted-w.evicted)
	}
	isLoss := evicted > w.evicted && w.displaced > keys && w.displaced >= leastLostKeys
	w.keys, w.evicted = keys, evicted
	if !isLoss {
		return 0
	}
	lost, w.displaced, w.hasLost, w.lostAt = w.displaced, 0, true, now
	return lost
}

// lossAge returns [wire.NodeStatus.CacheLossAge].
func (w *cacheWatch) lossAge(now time.Duration) time.Duration {
	if !w.hasLost || now-w.lostAt > cacheLossMemory {
		return 0
	}
	return max(now-w.lostAt, 1)
}

// watchCache logs a loss that a status poll reveals, unless another has just preceded it. It returns the age of the last loss.
func (n *Node) watchCache(ctx actors.Context, replicas []message.Status) time.Duration {
	earlier := n.cache.lossAge(ctx.Now())
	if lost := n.cache.record(ctx.Now(), replicas); lost > 0 && (earlier == 0 || earlier >= fullWarningPause) {
		ctx.Log().Warn("eviction has removed most of the cache: look for huge values, growing keys outside its scope, or a node with a "+
			"small --max-memory", "evicted", lost, "left", n.cache.keys)
	}
	return n.cache.lossAge(ctx.Now())
}
