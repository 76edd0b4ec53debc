package resp

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-kv/understudy/actors/socket"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/server/resp/internal/parser"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
)

// A directReader answers short reads in the goroutine that parses them, from the replicas of this node. If nothing
// else is in flight, that goroutine also writes the replies. Such a read allocates nothing and wakes no goroutine.
//
// Any command that cannot be answered this way takes the normal route, including every error that does not come from a
// store.
type directReader struct {
	partitions    int           // by which pending divides the slots; zero until the map is known
	layout        ring.Layout   // when the commands arrived
	*readScratch                // nil between two batches
	countedIn     *atomic.Int32 // the counter that includes the scratch space, or nil
	confirmer     confirmer
	combines      bool // a command may take along the commands that follow it
	readsKeyspace bool // see conn_direct_keyspace.go

	// pending holds the partitions in which an earlier command of the connection may not have run yet. A read must not
	// overtake that command. On an ordered connection it must not overtake any command.
	pending partitionSet
	// pendingWrite is set if such a command may write.
	pendingWrite bool

	// The reads that were answered since the last command that took the normal route.
	count        int
	hits, misses int
	logged       bool // each read is measured for the slow log
	timed        bool // one of the commands that arrived together has been measured

	// A series of reads with one command is added to the statistics at once.
	counting *command
	calls    uint64
	took     time.Duration // of the last read that was measured, which stands for the others
}

// A readScratch is the scratch space for direct reads. Connections take turns with a few of them, which therefore stay in the
// CPU's cache.
type readScratch struct {
	read     router.DirectRead
	commands []shortRead                                     // of read
	args     [maxCombinedReads * parser.MaxPeekedArgs][]byte // of all commands but the first
	out      reply.Writer
}

var readScratchPool = sync.Pool{New: func() any { return new(readScratch) }}

// A shortRead is one command of a direct read.
type shortRead struct {
	admitted
	translation store.Translation
}

// maxCombinedReads is how many reads of a pipeline share one visit to the replica, in which their cache misses overlap.
const maxCombinedReads = 16

// A partitionSet may contain more partitions than were added, since partitions beyond 64 share bits.
type partitionSet uint64

const allPartitions = ^partitionSet(0)

func onlyPartition(p int) partitionSet { return 1 << (p % 64) }

// beginBatch is called before parsing the commands that have arrived together.
func (c *conn) beginBatch() {
	d := &c.direct
	d.logged = c.server.slowLog.isExhaustive()
	d.timed = c.server.config.OnDirectRead == nil
	if c.server.config.ReadDirect != nil {
		m := c.server.config.Store.Map()
		d.layout = m.Placement()
		d.readsKeyspace = d.layout.Span() == 1 && m.Level >= store.LayoutLevel && !c.isStrict()
		d.confirmer.beginBatch(c.server.config.Confirm != nil && m.Level >= store.StandaloneLevel && router.PrefersFollowers(&m.Map))
	}
	d.combines = d.layout.Span() == 1 && !d.logged
	if d.partitions != d.layout.Count {
		d.partitions, d.pending = d.layout.Count, allPartitions
	}
	if d.pending != 0 && len(c.pipeline.requests) == 0 && c.queue.empty() {
		d.pending, d.pendingWrite = 0, false
	}
}

// notePending keeps later reads from overtaking a request.
func (d *directReader) notePending(r *request) {
	d.confirmer.cancel() // the request may see newer data than was confirmed
	d.pendingWrite = d.pendingWrite || (len(r.calls) > 0 && !r.spec.Is(redis.ReadOnly))
	switch {
	case len(r.calls) == 0:
	case r.keyed && !r.spans && !r.conn.ordered:
		d.pending |= onlyPartition(ring.Partition(r.slot, d.partitions))
	default:
		d.pending = allPartitions
	}
}

// locateShortRead returns the partition of a command if it is a short read that may run now.
func (c *conn) locateShortRead(cmd admitted) (partition int, ok bool) {
	d, spec := &c.direct, cmd.spec
	if !spec.shortRead || len(cmd.args) > store.MaxShortOps || spec.UsesAnyKey(cmd.args) || d.partitions == 0 {
		return 0, false
	}
	if d.combines && !c.followsRedirects() && spec.Keys.First > 0 { // slots do not matter
		return 0, d.pending == 0
	}
	var at location
	var lastKey []byte
	for key := range spec.Keys.In(cmd.args) {
		if c.include(&at, ring.Slot(key)) != "" || at.spans {
			return 0, false
		}
		lastKey = key
	}
	partition = ring.Partition(at.slot, d.partitions)
	if !at.keyed || d.pending&onlyPartition(partition) != 0 || c.redirect(at.slot, spec) != "" {
		return 0, false
	}
	if !d.layout.IsHashed() {
		partition = d.layout.Locate(lastKey)
	}
	return partition, true
}

// readDirectly answers a short read from a replica of this node, and reports whether it could. It may also consume and
// answer the reads that follow the command.
func (c *conn) readDirectly(cmd admitted) bool {
	d := &c.direct
	partition, ok := c.locateShortRead(cmd)
	if !ok || !c.beginDirectRead(partition) || !c.addShortRead(cmd) {
		return false
	}
	began := d.startTimer()
	end := c.addFollowingReads()
	d.read.Combined = end > 0
	if !c.server.config.ReadDirect(partition, &d.read) {
		if d.read.NeedsConfirmation() {
			return c.confirm(partition) && c.readDirectly(cmd)
		}
		d.combines = false
		return d.read.Combined && c.readDirectly(cmd)
	}
	if !c.hasMemoryForDirectResults() {
		d.combines = false
		return false
	}
	c.parser.Skip(end)
	d.confirmer.served += len(d.commands)
	c.timeDirectRead(cmd, began)
	results := d.read.Results
	for i := range d.commands {
		n := len(d.commands[i].translation.Ops)
		c.renderShortRead(&d.commands[i], results[:n])
		results = results[n:]
	}
	c.endDirectRead()
	return true
}

// beginDirectRead prepares a read without operations. It reports false if the command has to take the normal route.
func (c *conn) beginDirectRead(partition int) bool {
	d := &c.direct
	if d.confirmer.isExpected() && !c.confirm(partition) {
		return false
	}
	if d.readScratch == nil && !c.takeScratch() {
		return false
	}
	d.commands, d.read.Ops, d.read.Session = d.commands[:0], d.read.Ops[:0], c.session
	d.read.MasterEpoch, d.read.Confirmation = c.masterEpoch(), d.confirmer.current
	d.read.Combined, d.read.Assumes = false, 0
	d.out.RESP3 = c.options.resp3
	return true
}

// startTimer returns the time if [conn.timeDirectRead] will need it.
func (d *directReader) startTimer() (began time.Time) {
	if !d.timed || d.logged {
		began = time.Now()
	}
	return began
}

func (c *conn) endDirectRead() {
	c.parser.GiveBack()
	if len(c.direct.out.Buf) >= min(c.server.sizes.flushBytes, c.server.ownBytes()) {
		c.submit()
	}
}

// maxCrowdedReads limits the direct reads in progress while the server is crowded. Thousands of them could otherwise wait for
// a busy replica, each with scratch space and a large stack.
const maxCrowdedReads = 64

// takeScratch gives the connection scratch space, and reports false if too much of it is in use.
func (c *conn) takeScratch() bool {
	d, s := &c.direct, c.server
	if s.memory.crowded.Load() {
		if s.scratchInUse.Add(1) > maxCrowdedReads {
			s.scratchInUse.Add(-1)
			return false
		}
		d.countedIn = &s.scratchInUse
	}
	d.readScratch = readScratchPool.Get().(*readScratch)
	return true
}

// hasMemoryForDirectResults reports whether the results of a direct read could wait for a client that does not read them.
func (c *conn) hasMemoryForDirectResults() bool {
	if !c.server.memory.isScarce() {
		return true
	}
	bytes := 0
	for i := range c.direct.read.Results {
		bytes += len(c.direct.read.Results[i].Value)
	}
	return bytes <= c.server.ownBytes()
}

// timeDirectRead reports the duration of a read to the metrics and the slow log, as far as they want it. The duration
// includes the wait for a confirmation.
func (c *conn) timeDirectRead(cmd admitted, began time.Time) {
	d := &c.direct
	waited := d.confirmer.waited
	d.confirmer.waited = 0
	if !d.timed {
		d.timed = true
		d.took = time.Since(began) + waited
		c.server.config.OnDirectRead(d.took)
	}
	if d.logged {
		c.logDirectRead(cmd.spec, cmd.args, time.Since(began)+waited)
	} else if waited > 0 {
		c.logDirectRead(cmd.spec, cmd.args, waited)
	}
}

// addShortRead adds a command to the next direct read. It reports false if the arguments are invalid.
func (c *conn) addShortRead(cmd admitted) bool {
	d := &c.direct
	ops := slices.Grow(d.read.Ops, len(cmd.args)-1)
	d.commands = append(d.commands, shortRead{admitted: cmd})
	t := &d.commands[len(d.commands)-1].translation
	t.Ops = ops[len(ops):]
	if t.Translate(&cmd.spec.Command, cmd.args, c.options.resp3) != "" {
		d.commands = d.commands[:len(d.commands)-1]
		return false
	}
	store.SetDB(t.Ops, c.options.db)
	d.read.Ops = append(ops, t.Ops...) // they are usually in place
	return true
}

// addFollowingReads adds the short reads at the start of the unparsed input, and returns where the last of them ends.
func (c *conn) addFollowingReads() (end int) {
	d := &c.direct
	scratch := d.args[:]
	// CLIENT CACHING applies to one command.
	for d.combines && !c.tracking.caching && len(d.commands) < maxCombinedReads {
		next, nextEnd := c.admitAhead(end, scratch)
		if nextEnd == 0 || len(d.read.Ops)+len(next.args) > store.MaxShortOps {
			break
		}
		if _, ok := c.locateShortRead(next); !ok || !c.addShortRead(next) {
			break
		}
		scratch, end = scratch[len(next.args):], nextEnd
	}
	return end
}

// renderShortRead appends the reply to a command, and counts it.
func (c *conn) renderShortRead(r *shortRead, results []store.Result) {
	d := &c.direct
	begin := len(d.out.Buf)
	r.translation.Render(&d.out, results)
	c.server.stats.countError(r.spec, true, d.out.Buf[begin:])
	hits := countHits(results)
	d.hits, d.misses = d.hits+hits, d.misses+len(results)-hits
	c.countDirectRead(r.admitted)
}

// countDirectRead records a command whose reply was appended.
func (c *conn) countDirectRead(cmd admitted) {
	d := &c.direct
	c.showToMonitors(cmd.spec, cmd.args)
	c.tracking.caching = false
	d.count++
	if cmd.spec != d.counting {
		c.countDirectCalls()
		d.counting = cmd.spec
	}
	d.calls++
	c.noteCommand(cmd.spec)
}

// release gives up the scratch space, whose replies have been taken. It may refer to the arguments and values of short reads
// until it is used again, or the pool drops it.
func (d *directReader) release() {
	if d.readScratch != nil {
		readScratchPool.Put(d.readScratch)
		d.readScratch = nil
	}
	if d.countedIn != nil {
		d.countedIn.Add(-1)
		d.countedIn = nil
	}
}

// sendDirectReplies writes the replies of direct reads, unless other replies come before them. It never waits: whatever
// the socket does not accept is left to the connection's writer.
func (c *conn) sendDirectReplies() {
	d, w := &c.direct, &c.replies
	defer d.release()
	if d.count == 0 {
		return
	}
	// No push may be added while these replies are half written.
	pushes := &c.queue.pushes
	pushes.mu.Lock()
	defer pushes.mu.Unlock()
	// The queues are checked first, because the backlog becomes active before they become empty.
	othersFirst := len(c.pipeline.requests) > 0 || pushes.unsent > 0 || !c.queue.empty()
	if othersFirst || w.backlog.active.Load() || w.shuttingDown.Load() || w.isCongested(len(d.out.Buf)) {
		c.queueDirectReplies()
		return
	}
	replies, count := c.takeDirectReplies()
	rest := socket.TryWrite(c.socket, replies)
	c.server.sent.Add(uint64(len(replies) - len(rest)))
	if len(rest) > 0 {
		c.addAnswered(rest, count)
	}
}

// queueDirectReplies leaves the replies of direct reads to the connection's writer.
func (c *conn) queueDirectReplies() {
	if c.direct.count > 0 {
		c.addAnswered(c.takeDirectReplies())
	}
}

// addAnswered adds the replies to several commands to the pipeline, as one request that is ready.
func (c *conn) addAnswered(replies []byte, count int) {
	r := newRequest(c, nil, nil)
	r.out.Buf = append(r.out.Buf, replies...)
	r.weight, r.directReads, r.bytes = count, count, len(replies)+c.server.sizes.requestBytes
	c.queue.pushes.numberRequest(r)
	c.pipeline.add(r)
}

// takeDirectReplies returns the replies that were collected, and adds their reads to the statistics. The bytes are
// valid until the next direct read.
func (c *conn) takeDirectReplies() (replies []byte, count int) {
	d, s := &c.direct, c.server
	c.countDirectCalls()
	replies, count = d.out.Buf, d.count
	s.commands.Add(uint64(count))
	s.directReads.Add(uint64(count))
	s.countLookups(d.hits, d.misses)
	d.count, d.hits, d.misses = 0, 0, 0
	d.out.Buf = replies[:0]
	if cap(replies) > 2*s.sizes.flushBytes {
		d.out.Buf = nil
	}
	return replies, count
}
