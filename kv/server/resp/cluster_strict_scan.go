package resp

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// scanPause is how long a scan counts as running after each page. That includes a node's last page, because the client then
// continues with another node.
const scanPause = 10 * time.Second

// Scanned reports whether a client is scanning the keys of one shard. Such a scan can miss keys if a leader moves.
func (s *Server) Scanned() bool { return s.uptime() < time.Duration(s.scannedUntil.Load()) }

// scanShard is [conn.shard] for a page of SCAN, which it records for [Server.Scanned].
func (c *conn) scanShard(m wire.ClusterMap) shard {
	own := c.shard(m)
	if own != nil {
		c.server.scannedUntil.Store(int64(c.server.uptime() + scanPause))
	}
	return own
}

// awaitPage runs the call for a page of SCAN, and reports false if the connection ends first. In another shard's partition, it
// reads only the keys of rules, because no other key there can have one of this shard's slots.
func (c *conn) awaitPage(call *router.Call, layout ring.Layout, own shard) bool {
	op, p := call.Ops[0], call.Partition
	if own == nil || p == store.AllPartitions || own[p] || !own.mayBeIn(layout, p) || op.End != nil {
		return c.awaitAll([]*router.Call{call})
	}
	limit := min(op.Limit*len(own)/own.size(), store.MaxScanKeys) // most of these keys belong to other shards
	var page store.Result
	for rule := range layout.Rules.All() {
		if ring.Partition(rule.Slot, layout.Count) != p {
			continue
		}
		from, until, _ := layout.Rules.NextDifference(ring.Rules{}, rule.Prefix)
		if located := string(page.Value); until != "" && until <= located {
			continue
		}
		op.Key, op.End, op.Limit = []byte(from), []byte(until), max(limit-len(page.Keys), 1)
		part := &router.Call{Ops: []store.Op{op}, Partition: p, Assumes: call.Assumes, Linearizable: call.Linearizable}
		if !c.awaitAll([]*router.Call{part}) {
			return false
		}
		if call.Err = part.Err; call.Err != nil {
			return true
		}
		keys := slices.Concat(page.Keys, part.Results[0].Keys)
		page = part.Results[0]
		page.Keys = keys
		if page.Code != store.OK || page.Next != nil {
			break
		}
	}
	call.Results = []store.Result{page}
	return true
}

// size returns the number of partitions whose slots belong to the shard.
func (s shard) size() (partitions int) {
	for _, isOwn := range s {
		if isOwn {
			partitions++
		}
	}
	return partitions
}
