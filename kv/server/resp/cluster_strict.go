package resp

import (
	"math/rand/v2"
	"slices"

	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// With [Config.StrictCluster], the Redis port and the replica port each answer as one server of a Redis Cluster. Libraries
// add up the answers of all masters, so each key belongs to one shard.
//
// A prefix rule stores keys outside the partition of their slot. Lists follow the slot, because programs use a key at the server
// that has listed it. Counts follow the partition, because they would otherwise have to read every key of the rule.

// isStrict reports whether the connection's port answers as a server of Redis Cluster.
func (c *conn) isStrict() bool {
	return c.server.config.StrictCluster && (c.port == redisPort || c.port == replicaPort)
}

// shardMaster returns the node whose slots the connection's port serves, as their master or as a replica.
func (c *conn) shardMaster(m slotMap) ring.NodeID {
	if master, follows := c.followedMaster(m, c.server.leaders.record(m).pairing()); follows {
		return master.ID
	}
	return c.server.config.Self
}

// A shard says for each partition whether a port answers for its slots. The nil shard is the whole cluster.
type shard []bool

// shard returns the slots that the connection's commands about all keys cover. A standby covers its master's slots only after
// READONLY. A client that still takes it for a master would otherwise count those keys twice.
func (c *conn) shard(m wire.ClusterMap) shard {
	if !c.isStrict() || m.Partitions() == 0 {
		return nil
	}
	slots := c.server.slotMapOf(m)
	s, own := make(shard, m.Partitions()), c.shardMaster(slots)
	if !c.atReplicaPort() && !c.options.readonly {
		own = c.server.config.Self
	}
	for p := range s {
		master, known := masterOf(slots, p)
		s[p] = known && master.ID == own
	}
	return s
}

func (s shard) lacks(key []byte) bool { return s != nil && !s[ring.Partition(ring.Slot(key), len(s))] }

// filter returns the keys whose slots belong to the shard.
func (s shard) filter(keys [][]byte) [][]byte {
	if s == nil {
		return keys
	}
	return slices.DeleteFunc(slices.Clone(keys), s.lacks)
}

// mayBeIn reports whether a partition may store keys of the shard's slots.
func (s shard) mayBeIn(layout ring.Layout, p int) bool {
	if s == nil || s[p] {
		return true
	}
	for rule := range layout.Rules.All() {
		if ring.Partition(rule.Slot, layout.Count) == p {
			return !s.isEmpty()
		}
	}
	return false
}

func (s shard) isEmpty() bool { return s != nil && !slices.Contains(s, true) }

// nextPartition returns the first partition from p on that a scan has to read, or the partition count.
func (s shard) nextPartition(layout ring.Layout, p int) int {
	for p < layout.Count && !s.mayBeIn(layout, p) {
		p++
	}
	return p
}

// countedPartitions returns the partitions whose keys the shard counts. During a growth, the new partitions have no slots yet,
// so each counts together with an old partition.
func (s shard) countedPartitions(m wire.ClusterMap) (partitions []int) {
	span := m.Placement().Span()
	if s != nil {
		span = max(span, m.Span()) // an idle node may not have seen that keys are moving
	}
	for p := range span {
		if s == nil || s[p%len(s)] {
			partitions = append(partitions, p)
		}
	}
	return partitions
}

// countShard is DBSIZE for a shard. A transaction can only count all partitions together, so there the master of the first slot
// reports all keys.
func (r *request) countShard(m wire.ClusterMap, s shard) {
	op, inTransaction := store.Op{Kind: store.Size, DB: r.db}, r.conn.tx != nil
	switch {
	case s.isEmpty() || (inTransaction && !s[0]):
		r.out.Integer(0)
	case inTransaction:
		r.runEverywhere(op, renderSize)
	default:
		r.askPartitions(s.countedPartitions(m), op, renderSize)
	}
}

// renderRandomKey writes one of the partitions' random keys, with a probability equal to that partition's share of the keys.
func renderRandomKey(w *reply.Writer, r *request) {
	random := rand.New(rand.NewPCG(uint64(r.conn.server.uptime()), r.conn.id))
	var key []byte
	var total int64
	for _, call := range r.calls {
		offer := &call.Results[0]
		total += offer.Number
		if offer.Code == store.OK && random.Int64N(total) < offer.Number {
			key = offer.Value
		}
	}
	w.Value(key)
}

// listInTransaction runs KEYS or SCAN as part of a transaction.
func (r *request) listInTransaction() {
	r.runAsScript(callScript, r.args)
	s := r.conn.shard(r.conn.server.config.Store.Map())
	if s == nil || r.render == nil {
		return
	}
	r.render = func(w *reply.Writer, r *request) {
		whole := reply.Writer{RESP3: w.RESP3}
		renderScript(&whole, r)
		list, _, err := reply.Parse(whole.Buf)
		if err != nil || list.IsError() {
			w.Raw(whole.Buf)
			return
		}
		if r.spec.Name == "scan" {
			w.Array(2)
			w.Bulk(list.Items[0].Text)
			list = list.Items[1]
		}
		keys := slices.DeleteFunc(list.Items, func(key reply.Value) bool { return s.lacks(key.Text) })
		w.Array(len(keys))
		for _, key := range keys {
			w.Bulk(key.Text)
		}
	}
}
