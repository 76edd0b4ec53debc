package resp

import (
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/server/resp/internal/parser"
)

// A slowLog holds the latest commands that took at least a threshold on this node. A command's time runs from its
// submission until its results have arrived. So it includes replication, but not the wait for a slow client, nor the
// wait of a blocking command. It is safe for concurrent use.
type slowLog struct {
	threshold atomic.Int64 // a time.Duration; forever if the log is off

	mu              sync.Mutex
	entries         []slowEntry // the oldest first
	maxLen          int
	bytes, maxBytes int // the memory of the entries
	nextID          int64
}

type slowEntry struct {
	id           int64
	at           time.Time
	took         time.Duration
	args         [][]byte
	client, name string
}

const (
	maxSlowLogLen = 100_000
	// An entry holds at most this many arguments, each truncated to maxShownBytes, as in Redis.
	maxSlowLogArgs = 32
	// Below fineThreshold the log is exhaustive, which costs time. At or above it, direct reads are not measured,
	// because they take microseconds, and short commands that were submitted together get one entry, because they wait
	// together.
	fineThreshold = time.Millisecond
)

// init applies the defaults of Redis, and returns the settings that change them.
func (l *slowLog) init() map[string]tunable {
	const microseconds, entries = 10_000, 128
	l.setThreshold(microseconds)
	l.setMaxLen(entries)
	return map[string]tunable{
		"slowlog-log-slower-than": {microseconds, -1, math.MaxInt64, l.setThreshold},
		"slowlog-max-len":         {entries, 0, maxSlowLogLen, l.setMaxLen},
	}
}

func (l *slowLog) setThreshold(microseconds int64) {
	if microseconds < 0 || microseconds > math.MaxInt64/1000 {
		l.threshold.Store(int64(forever))
	} else {
		l.threshold.Store(microseconds * 1000)
	}
}

func (l *slowLog) setMaxLen(n int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.maxLen = int(n)
	l.trim()
}

// trim drops the entries beyond the limits. The caller holds the lock.
func (l *slowLog) trim() {
	for len(l.entries) > l.maxLen || l.bytes > l.maxBytes {
		l.bytes -= l.entries[0].size()
		l.entries[0] = slowEntry{}
		l.entries = l.entries[1:]
	}
}

// size returns the memory of an entry.
func (e *slowEntry) size() int {
	const entryBytes = 160
	bytes := entryBytes + len(e.name)
	for _, arg := range e.args {
		bytes += parser.SliceBytes + len(arg)
	}
	return bytes
}

func (l *slowLog) size() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.bytes
}

func (l *slowLog) isSlow(took time.Duration) bool { return int64(took) >= l.threshold.Load() }

func (l *slowLog) isExhaustive() bool { return l.threshold.Load() < int64(fineThreshold) }

// add records a command of count arguments, of which args holds at least the first maxSlowLogArgs.
func (l *slowLog) add(c *conn, spec *command, args [][]byte, count int, took time.Duration) {
	e := slowEntry{at: time.Now(), took: took, client: c.remoteAddr()}
	e.args = make([][]byte, 0, min(count, maxSlowLogArgs))
	for i, arg := range redact(spec, args[:min(count, maxSlowLogArgs)]) {
		if i == maxSlowLogArgs-1 && count > maxSlowLogArgs {
			e.args = append(e.args, appendOmittedArguments(nil, count-i))
		} else {
			e.args = append(e.args, appendShortened(nil, arg, maxShownBytes))
		}
	}
	c.info.Lock()
	e.name = c.info.name
	c.info.Unlock()

	l.mu.Lock()
	defer l.mu.Unlock()
	e.id = l.nextID
	l.nextID++
	l.entries, l.bytes = append(l.entries, e), l.bytes+e.size()
	l.trim()
}

// A timing is what a request keeps for the slow log.
type timing struct {
	running   time.Duration // the time spent in the connection's reader
	submitted time.Duration // since the server started
	waiting   atomic.Int64  // the time spent waiting for its calls, as a time.Duration
	args      [][]byte      // the first arguments; empty if the command did not run
	fewArgs   [3][]byte     // backs args for a short command, which saves a cache miss
	argCount  int           // the number of arguments of the whole command
}

// runTimed runs a command and prepares its entry in the slow log.
func (r *request) runTimed() {
	t := &r.timing
	if r.spec.Is(barrier) || !r.spec.usesStore() { // other commands only prepare their calls here
		began := r.conn.server.uptime()
		r.spec.run(r)
		t.running = r.conn.server.uptime() - began
	} else {
		r.spec.run(r)
	}
	t.args, t.argCount = append(t.args, r.args[:min(len(r.args), maxSlowLogArgs)]...), len(r.args)
}

// stampSubmission starts the clock of all requests.
func (p *pipeline) stampSubmission(now time.Duration) {
	for _, r := range p.requests {
		r.timing.submitted = now
	}
}

func (s *Server) uptime() time.Duration { return time.Since(s.started) }

func (c *conn) logDirectRead(spec *command, args [][]byte, took time.Duration) {
	if l := &c.server.slowLog; l.isSlow(took) {
		l.add(c, spec, args, len(args), took)
	}
}

// took returns the duration of a request that is ready, without the time for which it was blocked.
func (r *request) took() time.Duration {
	if r.blocked != nil {
		return r.timing.running
	}
	return r.timing.running + time.Duration(r.timing.waiting.Load())
}

// logIfSlow is called by the writer for a request that is ready.
func (w *replyWriter) logIfSlow(r *request) {
	t, l := &r.timing, &w.server.slowLog
	took := r.took()
	if !l.isSlow(took) || len(t.args) == 0 {
		return
	}
	if !r.slow && len(r.calls) > 0 && !l.isExhaustive() {
		if t.submitted == w.loggedPipeline {
			return
		}
		w.loggedPipeline = t.submitted
	}
	if r.tx != nil { // the commands of a transaction have no time of their own, so EXEC lists their names
		for _, part := range r.tx.commands[:min(len(r.tx.commands), maxSlowLogArgs)] {
			t.args = append(t.args, []byte(part.spec.displayName()))
		}
		t.argCount += len(r.tx.commands)
	}
	l.add(r.conn, r.spec, t.args, t.argCount, took)
}

// SLOWLOG GET [count]
func slowLogGet(r *request) {
	count, ok := int64(10), true
	if len(r.args) > 2 {
		count, ok = redis.ParseInt(r.args[2])
	}
	switch {
	case len(r.args) > 3:
		r.fail(r.subcommandSyntaxError())
		return
	case !ok || count < -1:
		r.fail("ERR count should be greater than or equal to -1")
		return
	case count == -1:
		count = maxSlowLogLen
	}
	l, w := &r.conn.server.slowLog, &r.out
	l.mu.Lock()
	entries := slices.Clone(l.entries[max(int64(len(l.entries))-count, 0):])
	l.mu.Unlock()
	w.Array(len(entries))
	for _, e := range slices.Backward(entries) {
		w.Array(6)
		w.Integer(e.id)
		w.Integer(e.at.Unix())
		w.Integer(e.took.Microseconds())
		renderList(w, e.args)
		w.Text(e.client)
		w.Text(e.name)
	}
}

// SLOWLOG LEN
func slowLogLen(r *request) {
	l := &r.conn.server.slowLog
	l.mu.Lock()
	defer l.mu.Unlock()
	r.out.Count(len(l.entries))
}

// SLOWLOG RESET
func slowLogReset(r *request) {
	l := &r.conn.server.slowLog
	l.mu.Lock()
	defer l.mu.Unlock()
	l.entries, l.bytes = nil, 0
	r.out.OK()
}
