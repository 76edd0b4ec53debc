package resp

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/server/resp/internal/parser"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
)

// The commands in this file apply to all keys of a database. DBSIZE and FLUSHALL are atomic across partitions. The
// other commands run in each partition independently. cluster_strict.go confines the reads to one shard.

// DBSIZE
func dbsize(r *request) {
	m := r.conn.server.config.Store.Map()
	if s := r.conn.shard(m); s != nil {
		r.countShard(m, s)
		return
	}
	r.runEverywhere(store.Op{Kind: store.Size, DB: r.db}, renderSize)
}

func renderSize(w *reply.Writer, r *request) {
	keys, _ := countKeys(r.calls, 0)
	w.Integer(keys)
}

// runEverywhere answers the request with the result of an operation on all partitions together. Below
// [store.KeyspaceLevel] there is a call for each partition.
func (r *request) runEverywhere(op store.Op, render func(*reply.Writer, *request)) {
	m, mustBeAtomic := r.conn.server.config.Store.Map(), r.conn.tx != nil || op.Kind == store.Swap
	r.op[0] = op
	if m.Level >= store.KeyspaceLevel || (mustBeAtomic && router.MaySpan(m)) {
		r.call.Partition = router.Everywhere
		r.replyWithAll(r.op[:], render)
	} else {
		r.askPartitions(shard(nil).countedPartitions(m), op, render)
	}
}

// askPartitions answers the request with the results of an operation in each of some partitions.
func (r *request) askPartitions(partitions []int, op store.Op, render func(*reply.Writer, *request)) {
	if len(partitions) == 0 {
		r.failWithoutMap()
		return
	}
	r.op[0], r.call.Partition = op, partitions[0]
	r.replyWithAll(r.op[:], render)
	for _, p := range partitions[1:] {
		r.addCall(&router.Call{Ops: r.call.Ops, Partition: p})
	}
}

// countKeys adds up the partitions' results for one of the operations.
func countKeys(calls []*router.Call, op int) (keys, expiring int64) {
	for _, call := range calls {
		keys += call.Results[op].Number
		expiring += call.Results[op].Expiring
	}
	return keys, expiring
}

// FLUSHALL [ASYNC|SYNC], FLUSHDB [ASYNC|SYNC]
func flush(r *request) {
	if !isFlushMode(r.args[1:]) {
		r.fail(redis.SyntaxError)
		return
	}
	r.runEverywhere(store.Op{Kind: store.Clear, DB: r.db, OnlyDB: r.spec.Name == "flushdb"}, renderOK)
	r.watchFlushes()
}

func isFlushMode(args [][]byte) bool {
	return len(args) == 0 || (len(args) == 1 && isOneOf(args[0], "async", "sync"))
}

// RANDOMKEY
func randomKey(r *request) {
	m := r.conn.server.config.Store.Map()
	switch s := r.conn.shard(m); {
	case s.isEmpty():
		r.out.Null()
	case r.conn.tx != nil:
		r.runAsScript(randomKeyScript, nil)
	case m.Partitions() == 0:
		r.failWithoutMap()
	case s != nil:
		r.askPartitions(s.countedPartitions(m), store.Op{Kind: store.RandomKey, DB: r.db}, renderRandomKey)
	default:
		r.call.Partition = router.Everywhere
		r.replyWith(store.Op{Kind: store.RandomKey}, func(w *reply.Writer, r *request) { w.Value(r.result().Value) })
	}
}

// SCAN cursor [MATCH pattern] [COUNT count] [TYPE type]
//
// It reads one partition after the other until it has COUNT keys. It is a barrier, so it can wait for them. A scan that
// meets a change of the partition count or of the rules starts again, and then reads all partitions together.
func scanKeys(r *request) {
	if r.conn.tx != nil {
		r.listInTransaction()
		return
	}
	cursor, err := strconv.ParseUint(string(r.args[1]), 10, 64)
	if err != nil {
		r.fail("ERR invalid cursor")
		return
	}
	op := store.Op{Kind: store.Scan, Limit: defaultScanCount}
	if problem := parseScanOptions(&op, r.args[2:]); problem != "" {
		r.fail(problem)
		return
	}
	switch m := r.conn.server.config.Store.Map(); {
	case m.Partitions() == 0:
		r.failWithoutMap()
	case m.Level < store.TypesLevel && op.Type != "" && op.Type != "string": // stores would ignore the type
		renderPage(&r.out, 0, nil)
	default:
		op.DB = r.db
		r.scanPages(op, cursor, m.Placement(), r.conn.scanShard(m))
	}
}

const defaultScanCount = 10

// maxScanPages limits the partitions that one SCAN reads.
const maxScanPages = 64

// scanPages replies with the keys from a cursor on. It stops early if a partition has used up its budget of work. If the
// first page asks for extra keys, it reads them as far as the reply has memory.
func (r *request) scanPages(op store.Op, cursor uint64, layout ring.Layout, own shard) {
	s, count := r.conn.server, op.Limit
	var list keyList
	extraKeys := 0
	// Programs give a COUNT above their number of keys, and expect all matches in one reply. A page of long keys ends early, so
	// each page is assumed to be only half full.
	isLong, unvisited := count > store.MaxScanKeys, count
	for page := 0; page < maxScanPages || extraKeys > 0 || isLong; page++ {
		call := &router.Call{Linearizable: r.conn.tracksReads()}
		op.Key, op.Limit = s.cursors.get(cursor), min(count-list.count, store.MaxScanKeys)
		if extraKeys > 0 {
			op.Limit = min(extraKeys, store.MaxScanKeys)
		}
		if cursor != 0 || op.End == nil { // every layout places the empty key in the first partition
			call.Partition, op.Cursor = store.ParseLayoutCursor(cursor, layout)
			call.Assumes = layout.Number + 1
		}
		if op.Cursor == 0 && call.Partition != store.AllPartitions {
			call.Partition = own.nextPartition(layout, call.Partition)
		}
		if call.Partition == layout.Count {
			cursor = 0
			break
		}
		call.Ops = []store.Op{op}
		if !r.conn.awaitPage(call, layout, own) {
			return
		}
		if call.Err != nil && page == 0 {
			r.fail(r.explainAwaited(call.Err))
			return
		}
		if call.Err != nil {
			break
		}
		result := &call.Results[0]
		if store.ScanMustRestart(layout, call.Partition, op.Cursor, result) {
			cursor = store.LayoutCursor(layout, store.AllPartitions, nil)
			break
		}
		list.add(own.filter(result.Keys))
		cursor = s.nextCursor(call, layout)
		if page == 0 {
			extraKeys = result.ExtraKeys()
		} else {
			extraKeys -= max(len(result.Keys), op.Limit/2, 1) // a page with few matches has advanced too
		}
		if result.Next == nil || (extraKeys > 0 && !list.reserveMore(r.conn)) {
			extraKeys = 0
		}
		isComplete := extraKeys <= 0 && (result.Next != nil || list.count >= count)
		if result.Next != nil {
			unvisited -= store.MaxScanKeys / 2
		}
		if isLong && extraKeys <= 0 {
			isComplete = unvisited <= 0 || list.count >= count || !list.reserveMore(r.conn)
		}
		lacksMemory := list.bytes > store.MaxScanBytes && !list.reserveMore(r.conn) // the pages of many partitions add up
		if cursor == 0 || result.Code != store.OK || isComplete || lacksMemory {
			break
		}
	}
	renderPage(&r.out, cursor, slices.Concat(list.pages...))
}

// setPattern limits a scan to the keys that match. An empty pattern matches only the empty key. A store treats it as no
// pattern, so the scan is made to end after that key.
func setPattern(op *store.Op, pattern []byte) {
	op.Match, op.End = pattern, nil
	if len(pattern) == 0 {
		op.End = []byte{0}
	}
}

func parseScanOptions(op *store.Op, args [][]byte) (problem string) {
	for ; len(args) > 0; args = args[2:] {
		if len(args) == 1 {
			return redis.SyntaxError
		}
		value := args[1]
		switch {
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
			op.Limit = int(min(count, maxKeysBytes))
		default:
			return redis.SyntaxError
		}
	}
	return ""
}

// nextCursor returns the cursor after a page, which points into its partition or to the start of the next.
// After the last partition the cursor is zero.
func (s *Server) nextCursor(page *router.Call, layout ring.Layout) uint64 {
	partition, next := page.Partition, page.Results[0].Next
	switch {
	case next != nil:
	case partition == store.AllPartitions:
		partition = layout.Count
	default:
		partition++
	}
	var cursor uint64
	m, onlyEmptyKey := s.config.Store.Map(), page.Ops[0].End != nil // that key is in the first partition
	if partition < layout.Count && !onlyEmptyKey {
		cursor = store.LayoutCursor(layout, partition, next)
		if m.Level < store.LargeLevel {
			s.cursors.put(cursor, next)
		}
	}
	return cursor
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

const (
	// maxKeysBytes limits the reply of KEYS.
	maxKeysBytes = 512 << 20
	// keysPagesInFlight is how many partitions KEYS reads at a time.
	keysPagesInFlight = 32
)

// KEYS pattern
//
// It is a barrier, so it can wait for its pages.
func listKeys(r *request) {
	if r.conn.tx != nil {
		r.listInTransaction()
		return
	}
	m := r.conn.server.config.Store.Map()
	if m.Partitions() == 0 {
		r.failWithoutMap()
		return
	}
	op := store.Op{Kind: store.Scan, DB: r.db}
	setPattern(&op, r.args[1])
	var list keyList
	if problem := list.collect(r, op, m.Placement(), r.conn.shard(m)); problem != "" {
		r.fail(problem)
		return
	}
	r.bytes += list.memoryBytes()
	r.render = func(w *reply.Writer, _ *request) {
		w.Buf = slices.Grow(w.Buf, parser.MaxHeaderBytes+list.bytes)
		w.Array(list.count)
		for _, page := range list.pages {
			for _, key := range page {
				w.Bulk(key)
			}
		}
	}
}

// A keyList is the result of KEYS or SCAN.
type keyList struct {
	pages [][][]byte
	count int
	bytes int // their size in the reply
}

// collect scans a shard's partitions to their ends, or returns the error reply. Meanwhile a long list takes its memory
// as a long command does.
func (l *keyList) collect(r *request, op store.Op, layout ring.Layout, own shard) (problem string) {
	c := r.conn
	pagesInFlight := min(c.server.sizes.keysPagesInFlight, max(c.server.memory.Pool/(40*store.MaxScanBytes), 2))
	scan := func(partition int, from []byte) *router.Call {
		op.Key = from
		return &router.Call{Ops: []store.Op{op}, Partition: partition, Assumes: layout.Number + 1}
	}
	var calls []*router.Call
	unread, partitions := own.nextPartition(layout, 0), layout.Count
	scanTogether := func() {
		*l, calls, unread = keyList{}, []*router.Call{scan(router.Everywhere, nil)}, partitions
	}
	if layout.Changing() {
		scanTogether()
	}
	for unread < partitions || len(calls) > 0 {
		for ; unread < partitions && len(calls) < pagesInFlight; unread = own.nextPartition(layout, unread+1) {
			calls = append(calls, scan(unread, nil))
		}
		if !c.awaitAll(calls) {
			return "ERR the connection is closed"
		}
		if slices.ContainsFunc(calls, func(call *router.Call) bool { return call.Err == nil && call.Results[0].Code == store.Elsewhere }) {
			scanTogether()
			continue
		}
		var next []*router.Call
		for _, call := range calls {
			if call.Err != nil {
				return r.explainAwaited(call.Err)
			}
			l.add(own.filter(call.Results[0].Keys))
			if call.Results[0].Next != nil {
				next = append(next, scan(call.Partition, call.Results[0].Next))
			}
		}
		calls = next
		if l.bytes > maxKeysBytes {
			return fmt.Sprintf("ERR the reply of KEYS exceeds the limit of %d MiB: use SCAN, or a narrower pattern", maxKeysBytes>>20)
		}
		if l.memoryBytes() > c.server.memory.Command {
			return "ERR " + c.server.exceedsBudget("reply", l.memoryBytes())
		}
		if !c.reserveIncoming(l.memoryBytes() - c.server.ownBytes()) {
			return noMemory
		}
	}
	return ""
}

// reserveMore reserves the memory of a page of SCAN that is growing, and reports whether it may grow further.
func (l *keyList) reserveMore(c *conn) bool {
	return l.memoryBytes() <= min(c.server.memory.Command, maxKeysBytes)/2 && c.reserveIncoming(l.memoryBytes()-c.server.ownBytes())
}

// memoryBytes returns the memory of the pages and of the reply.
func (l *keyList) memoryBytes() int { return 2*l.bytes + l.count*parser.SliceBytes }

func (l *keyList) add(page [][]byte) {
	if len(page) > 0 {
		l.pages, l.count = append(l.pages, page), l.count+len(page)
	}
	for _, key := range page {
		l.bytes += len("$0\r\n\r\n") + len(key)
		for n := len(key); n >= 10; n /= 10 {
			l.bytes++
		}
	}
}

// awaitAll runs calls for a barrier. It reports false if the connection ends first.
func (c *conn) awaitAll(calls []*router.Call) bool { return c.awaitEach(calls, func(*router.Call) {}) }

// awaitEach is [conn.awaitAll] with a function that the store calls when a call ends, even after the connection has ended.
func (c *conn) awaitEach(calls []*router.Call, ended func(*router.Call)) bool {
	if c.endIfAbandoned() {
		return false
	}
	done := make(chan struct{}, len(calls))
	for _, call := range calls {
		call.Session = c.session
		call.Done = func(call *router.Call) {
			ended(call)
			done <- struct{}{}
		}
	}
	c.submitCalls(slices.Clone(calls))
	for range calls {
		select {
		case <-done:
		case <-c.queue.abandoned:
			return false
		}
	}
	if slices.ContainsFunc(calls, (*router.Call).WasFenced) {
		c.awaitEndOfTenure()
		c.abort()
		return false
	}
	return true
}
