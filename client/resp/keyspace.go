package resp

import (
	"bytes"
	"cmp"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/reply"
)

// The commands of this file are about all keys of the cluster. Each partition does its part by itself.

// DBSIZE
func dbsize(r *request) {
	r.askAllPartitions(kv.Op{Kind: kv.Size}, func(w *reply.Writer, r *request) {
		keys, _ := r.countKeys()
		w.Integer(keys)
	})
}

// askAllPartitions has the request answered with the results of an operation on each partition.
func (r *request) askAllPartitions(op kv.Op, render func(*reply.Writer, *request)) {
	partitions := r.conn.server.config.Store.Map().Partitions()
	if partitions == 0 {
		r.fail(noMap)
		return
	}
	r.replyWith(op, render)
	for p := 1; p < partitions; p++ {
		r.addCall(&client.Call{Ops: r.call.Ops, Partition: p})
	}
}

// countKeys adds up what the partitions have told.
func (r *request) countKeys() (keys, expiring int64) {
	for _, call := range r.calls {
		keys += call.Results[0].Number
		expiring += call.Results[0].Expiring
	}
	return keys, expiring
}

// FLUSHALL [ASYNC|SYNC], FLUSHDB [ASYNC|SYNC]
func flush(r *request) {
	if !isFlushMode(r.args[1:]) {
		r.fail(redis.SyntaxError)
		return
	}
	r.askAllPartitions(kv.Op{Kind: kv.Clear}, func(w *reply.Writer, _ *request) { w.OK() })
}

func isFlushMode(args [][]byte) bool {
	return len(args) == 0 || len(args) == 1 && isOneOf(args[0], "async", "sync")
}

// RANDOMKEY
//
// Each partition offers a key, whose chance is the partition's share of all keys.
func randomKey(r *request) {
	r.askAllPartitions(kv.Op{Kind: kv.RandomKey}, func(w *reply.Writer, r *request) {
		random := rand.New(rand.NewPCG(r.conn.id, r.conn.server.commands.Load())) // the same in each run of a simulation
		var key []byte
		var keys int64
		for _, call := range r.calls {
			offer := &call.Results[0]
			if keys += offer.Number; keys > 0 && random.Int64N(keys) < offer.Number {
				key = offer.Value
			}
		}
		w.Value(key)
	})
}

// SCAN cursor [MATCH pattern] [COUNT count] [TYPE type]
//
// One call scans a piece of one partition, so it may return nothing and a cursor.
func scanKeys(r *request) {
	id, ok := parseCursor(r.args[1])
	if !ok {
		r.fail("ERR invalid cursor")
		return
	}
	op := kv.Op{Kind: kv.Scan, Limit: 10}
	if problem := parseScanOptions(&op, r.args[2:]); problem != "" {
		r.fail(problem)
		return
	}
	s := r.conn.server
	at, known := s.cursors.get(id)
	switch m := s.config.Store.Map(); {
	case m.Partitions() == 0:
		r.fail(noMap)
	case !known || at.partition >= m.Partitions():
		r.fail("ERR cursor " + truncate(r.args[1]) + " is not known to this node: begin again with SCAN 0")
	case m.Level < kv.TypesLevel && op.Type != "" && op.Type != "string": // stores would ignore the type
		renderPage(&r.out, 0, nil)
	default:
		op.Key, r.call.Partition, r.partitions = at.key, at.partition, m.Partitions()
		if op.End != nil {
			r.partitions = 1 // the empty key is in the first
		}
		r.replyWith(op, renderScan)
	}
}

// setPattern limits a scan to the keys that match. An empty pattern matches the empty key; a store
// takes it for none, so the scan ends behind that key.
func setPattern(op *kv.Op, pattern []byte) {
	if op.Match, op.End = pattern, nil; len(pattern) == 0 {
		op.End = []byte{0}
	}
}

func parseScanOptions(op *kv.Op, args [][]byte) (problem string) {
	for ; len(args) > 0; args = args[2:] {
		if len(args) == 1 {
			return redis.SyntaxError
		}
		switch value := args[1]; {
		case redis.EqualFold(args[0], "match"):
			setPattern(op, value)
		case redis.EqualFold(args[0], "type"):
			op.Type = cmp.Or(strings.ToLower(truncate(value)), "none")
		case redis.EqualFold(args[0], "count"):
			count, ok := redis.ParseInt(value)
			if !ok {
				return redis.NotAnInteger
			}
			if count < 1 {
				return redis.SyntaxError
			}
			op.Limit = int(min(count, kv.MaxScanKeys))
		default:
			return redis.SyntaxError
		}
	}
	return ""
}

// renderScan writes the keys found and where to go on: in this partition, or at the
// beginning of the next, until there is none.
func renderScan(w *reply.Writer, r *request) {
	next := scanPosition{partition: r.call.Partition, key: r.result().Next}
	if next.key == nil {
		next.partition++
	}
	var cursor uint64
	if next.partition < r.partitions {
		cursor = r.conn.server.cursors.put(next)
	}
	renderPage(w, cursor, r.result().Keys)
}

func renderPage(w *reply.Writer, cursor uint64, keys [][]byte) {
	w.Array(2)
	w.Text(strconv.FormatUint(cursor, 10))
	renderList(w, keys)
}

func renderList(w *reply.Writer, keys [][]byte) {
	w.Array(len(keys))
	for _, key := range keys {
		w.Bulk(key)
	}
}

// What KEYS returns at most, and of how many partitions.
const (
	maxListed           = kv.MaxScanKeys
	maxListedPartitions = 256
)

var tooManyKeys = fmt.Sprintf("ERR more than %d keys to look through: use SCAN", maxListed)

// KEYS pattern
func listKeys(r *request) {
	if r.conn.server.config.Store.Map().Partitions() > maxListedPartitions {
		r.fail("ERR too many partitions to look through at once: use SCAN")
		return
	}
	op := kv.Op{Kind: kv.Scan}
	setPattern(&op, r.args[1])
	r.askAllPartitions(op, renderKeys)
}

// renderKeys writes the keys of all partitions, or that they are too many.
func renderKeys(w *reply.Writer, r *request) {
	count := 0
	for _, call := range r.calls {
		count += len(call.Results[0].Keys)
		if call.Results[0].Next != nil || count > maxListed {
			w.Error(tooManyKeys)
			return
		}
	}
	w.Array(count)
	for _, call := range r.calls {
		for _, key := range call.Results[0].Keys {
			w.Bulk(key)
		}
	}
}

// cursors remember where the scans of this node go on. A cursor that Redis clients
// can carry is one number; where a scan goes on is a key, which does not fit. So the
// node keeps the keys of the newest cursors, and forgets the oldest: then the scan has
// to begin again.
//
// The numbers below firstCursor stand for the beginnings of partitions and need not
// be remembered.
type cursors struct {
	mu        sync.Mutex
	positions map[uint64]scanPosition
	oldest    uint64
	next      uint64
	bytes     int
}

// A scanPosition is where a scan goes on.
type scanPosition struct {
	partition int
	key       []byte
}

const (
	// maxCursors and maxCursorBytes are what a node remembers of scans.
	maxCursors     = 1 << 14
	maxCursorBytes = 8 << 20
	// firstCursor is above all partitions.
	firstCursor = 1 << 20
	// cursorBits is the length of a cursor: even languages whose numbers are all
	// floating can hold it.
	cursorBits = 53
)

// newCursors begins at a number that depends on the time, so that a cursor from
// before a restart, or of another node, is not taken for one of ours.
func newCursors() cursors {
	first := firstCursor + uint64(time.Now().UnixNano())>>4&(1<<(cursorBits-1)-1)
	return cursors{positions: map[uint64]scanPosition{}, oldest: first, next: first}
}

// put remembers where a scan goes on and returns its cursor.
func (c *cursors) put(p scanPosition) uint64 {
	if len(p.key) == 0 {
		return uint64(p.partition)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	id := c.next
	c.next++
	p.key = bytes.Clone(p.key) // it came in a message that is not worth keeping
	c.positions[id] = p
	c.bytes += len(p.key)
	for len(c.positions) > maxCursors || c.bytes > maxCursorBytes {
		c.bytes -= len(c.positions[c.oldest].key)
		delete(c.positions, c.oldest)
		c.oldest++
	}
	return id
}

// get returns where a scan goes on.
func (c *cursors) get(id uint64) (scanPosition, bool) {
	if id < firstCursor {
		return scanPosition{partition: int(id)}, true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	p, known := c.positions[id]
	return p, known
}

// parseCursor reads a cursor as a client sends it.
func parseCursor(arg []byte) (uint64, bool) {
	id, err := strconv.ParseUint(string(arg), 10, 64)
	return id, err == nil
}
