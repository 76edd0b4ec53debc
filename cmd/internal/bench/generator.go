package bench

import (
	"cmp"
	"context"
	"crypto/sha1"
	"fmt"
	"math/rand/v2"
	"net"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/processes"
)

// A workload describes the commands that clients send during one measurement.
type workload struct {
	Mix         string `json:"mix"`
	Connections int    `json:"connections"`
	Pipeline    int    `json:"pipeline"`
	ValueBytes  int    `json:"valueBytes"`
	Keys        int    `json:"keys"`
	IdleKeys    int    `json:"idleKeys,omitempty"`

	redisBenchmark string // the binary that generates the load, or empty for the built-in generator
	driver         string // the program that runs Keys jobs instead, or empty

	// prepare, unless nil, replaces [side.prepare].
	prepare func(context.Context, time.Duration) (func() (turn, error), error)
}

func (w workload) String() string {
	idle := ""
	if w.IdleKeys > 0 {
		idle = fmt.Sprintf(", idle keys: %d", w.IdleKeys)
	}
	if w.driver != "" {
		return fmt.Sprintf("%s, concurrency: %d, jobs: %d%s", w.Mix, w.Connections, w.Keys, idle)
	}
	return fmt.Sprintf("%s, connections: %d, in flight: %d, value: %v, keys: %d%s",
		w.Mix, w.Connections, w.Pipeline, ByteSize(w.ValueBytes), w.Keys, idle)
}

// The mixes that write to one collection or channel, as redis-benchmark does.
const (
	hashMix    = "hset"
	listMix    = "lpush"
	streamMix  = "xadd"
	publishMix = "publish"
)

// collectionKey is the collection or channel of those mixes. It is in the slot of key:0.
const collectionKey = "{key:0}:bench"

func (w workload) writesCollection() bool {
	return w.Mix == hashMix || w.Mix == listMix || w.Mix == streamMix || w.Mix == publishMix || w.Mix == workerMix
}

// FillMix writes each key once, in random order, to an empty server. Its turns last until that is done.
const FillMix = "fill"

// scriptMix runs limiterScript, a rate limiter with a fixed window, on the key {key:N}:limit.
const scriptMix = "script"

const limiterScript = `local used = redis.call('INCR', KEYS[1])
if used == 1 then redis.call('PEXPIRE', KEYS[1], ARGV[1]) end
return math.max(tonumber(ARGV[2]) - used, 0)`

var limiterCall = fmt.Sprintf("*6\r\n$7\r\nEVALSHA\r\n$40\r\n%x\r\n$1\r\n1\r\n", sha1.Sum([]byte(limiterScript)))

// functionMix runs the same rate limiter as one function of a library.
const functionMix = "function"

const limiterFunctionCall = "*6\r\n$5\r\nFCALL\r\n$13\r\nbench_limiter\r\n$1\r\n1\r\n"

// limiterLibrary returns the library of functionMix. Each call runs its top level, so it has as many functions as a large job queue.
func limiterLibrary() string {
	const helpers, others = 25, 50
	text := "#!lua name=understudy_bench\nlocal function helper0() return 0 end\n"
	for i := 1; i < helpers; i++ {
		text += fmt.Sprintf("local function helper%d() return helper%d() + helper%d() end\n", i, i-1, i/2)
	}
	for i := range others {
		text += fmt.Sprintf("redis.register_function('bench_%d', function() return helper%d() + helper%d() end)\n", i, i%helpers, i/2)
	}
	return text + "redis.register_function('bench_limiter', function(KEYS, ARGV)\n" + limiterScript + "\nend)"
}

// ReadShare returns the percentage of reads in a mix, or an error if the mix is unknown.
func ReadShare(mix string) (int, error) {
	switch mix {
	case "put", hashMix, listMix, streamMix, publishMix, scriptMix, functionMix, msetMix, moveMix, jobMix, workerMix, FillMix:
		return 0, nil
	case "get":
		return 100, nil
	}
	var reads, writes int
	if _, err := fmt.Sscanf(mix, "%d/%d", &reads, &writes); err != nil || reads+writes != 100 || reads < 0 || writes < 0 {
		return 0, fmt.Errorf("--mix %q: choose put, get, hset, lpush, xadd, publish, script, function, mset, lmove, job, worker, fill, "+
			"or two percentages that add up to 100, such as 95/5", mix)
	}
	return reads, nil
}

// A route is the address of one connection, and the numbers of the keys that it uses. If keys is nil, it uses all keys.
type route struct {
	address string
	keys    []int
}

// A generator is a set of connections that send pipelines in a [closedLoop]. It shares the machine with the servers, so it
// does not allocate for each command.
type generator []*loadConn

// newGenerator opens a connection for each route. They are closed when ctx ends.
func newGenerator(ctx context.Context, t *target, routes []route, w workload) (g generator, err error) {
	reads := 0
	script, publishes := publishingScripts[w.Mix]
	if !publishes {
		script = map[string]string{scriptMix: limiterScript, jobMix: jobScript}[w.Mix]
		reads, err = ReadShare(w.Mix)
	}
	if err != nil {
		return nil, err
	}
	value := processes.AppendBulk(nil, randomValue(w.ValueBytes))
	for i, r := range routes {
		c, err := processes.DialAs(ctx, r.address, t.tls, t.password)
		if err == nil && script != "" {
			err = c.Do(commandOf("SCRIPT", "LOAD", script), 1)
		}
		if err == nil && w.Mix == functionMix {
			err = c.Do(commandOf("FUNCTION", "LOAD", "REPLACE", limiterLibrary()), 1)
		}
		if err != nil {
			return nil, err
		}
		g = append(g, &loadConn{conn: c, workload: w, route: r, reads: reads, value: value})
		if publishes {
			g[i].call = publishingCall(w.Mix)
		}
		if w.Mix == moveMix {
			g[i].mover = newMover(i, w.Pipeline)
		}
		if w.Mix == workerMix {
			g[i].mover = newWorker(w)
		}
	}
	return g, nil
}

// prepareGenerator opens and warms up the connections for a turn of about d, and returns the function that runs it.
func prepareGenerator(ctx context.Context, t *target, routes []route, w workload, d time.Duration) (func() (turn, error), error) {
	g, err := newGenerator(ctx, t, routes, w)
	switch {
	case err != nil:
	case w.Mix == FillMix:
		g.dealKeys(w.Keys)
		err = t.flush(ctx)
	default:
		_, err = g.run(min(warmUp, d))
	}
	return func() (turn, error) { return g.run(d) }, err
}

// dealKeys divides the keys of each route among the connections that share it.
func (g generator) dealKeys(keys int) {
	sharing := map[string][]*loadConn{}
	for _, c := range g {
		name := ""
		if c.route.keys != nil {
			name = c.route.address
		}
		sharing[name] = append(sharing[name], c)
	}
	for _, conns := range sharing {
		numbers := conns[0].route.keys
		for i, n := range rand.Perm(cmp.Or(len(numbers), keys)) {
			if numbers != nil {
				n = numbers[n]
			}
			c := conns[i%len(conns)]
			c.unwritten = append(c.unwritten, n)
		}
	}
}

// randomValue returns bytes that no server can compress.
func randomValue(n int) []byte {
	value := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{}).Read(value) // never fails
	return value
}

// run drives all connections for d, or until a fill is complete. The first error closes all connections.
func (g generator) run(d time.Duration) (turn, error) {
	for _, c := range g {
		_ = c.conn.SetDeadline(time.Now().Add(d + processes.ReplyTimeout)) // after an error, the write fails too
	}
	loop := closedLoop{
		callers: len(g), pipeline: g[0].Pipeline, abort: g.close,
		prepare:  func(i int) error { return g[i].prepare() },
		exchange: func(i int) error { return g[i].exchange() },
	}
	if g[0].Mix == FillMix {
		return loop.runWhile(func(i int, _ time.Duration) bool { return len(g[i].unwritten) > 0 })
	}
	return loop.runFor(d)
}

func (g generator) close() {
	for _, c := range g {
		c.conn.Close()
	}
}

// A loadConn is one connection of a generator.
type loadConn struct {
	workload
	conn      *processes.Conn
	route     route
	reads     int    // percent
	value     []byte // encoded, and shared by all connections
	call      []byte // only in the mixes whose scripts publish
	mover     *mover // only in the mixes lmove and worker
	unwritten []int  // the keys that are left in the mix fill

	text          []byte      // the commands of a pipeline, without large values
	parts, unsent net.Buffers // pieces of text, and large values between them
}

// maxCopiedBytes is the size of the largest value that is copied into a pipeline. Larger values are sent from a shared
// buffer.
const maxCopiedBytes = 4 << 10

// prepare gets the next pipeline ready.
func (c *loadConn) prepare() error {
	c.encode()
	switch {
	case c.mover != nil:
		return c.mover.reserve(c.conn, c.Pipeline)
	case c.Mix == FillMix: // its duration is unknown
		return c.conn.SetDeadline(time.Now().Add(processes.ReplyTimeout))
	}
	return nil
}

// encode puts the next pipeline into parts.
func (c *loadConn) encode() {
	text, parts, cut := c.text[:0], c.parts[:0], 0
	addValue := func() {
		if len(c.value) <= maxCopiedBytes {
			text = append(text, c.value...)
		} else {
			parts, cut = append(parts, text[cut:], c.value), len(text)
		}
	}
	var scratch [32]byte
	for range c.Pipeline {
		key := appendKey(scratch[:0], c.nextKey())
		if rand.N(100) < c.reads {
			text = processes.AppendBulk(append(text, "*2\r\n$3\r\nGET\r\n"...), key)
			continue
		}
		switch c.Mix {
		case hashMix:
			text = processes.AppendBulk(processes.AppendBulk(append(text, "*4\r\n$4\r\nHSET\r\n"...), []byte(collectionKey)), key)
		case listMix:
			text = processes.AppendBulk(append(text, "*3\r\n$5\r\nLPUSH\r\n"...), []byte(collectionKey))
		case streamMix:
			text = processes.AppendBulk(append(text, "*5\r\n$4\r\nXADD\r\n"...), []byte(collectionKey))
			text = append(text, "$1\r\n*\r\n$5\r\nfield\r\n"...)
		case publishMix:
			text = processes.AppendBulk(append(text, "*3\r\n$7\r\nPUBLISH\r\n"...), []byte(collectionKey))
		case scriptMix, functionMix:
			call := limiterCall
			if c.Mix == functionMix {
				call = limiterFunctionCall
			}
			var counter [48]byte
			text = processes.AppendBulk(append(text, call...), append(append(append(counter[:0], '{'), key...), "}:limit"...))
			text = append(text, "$5\r\n60000\r\n$3\r\n100\r\n"...)
			continue
		case msetMix:
			text = processes.AppendBulk(append(text, "*5\r\n$4\r\nMSET\r\n"...), key)
			addValue()
			text = processes.AppendBulk(text, appendKey(scratch[:0], c.nextKey()))
		case moveMix, workerMix:
			text = append(text, c.mover.move...)
			continue
		case notifyMix, countMix, sequenceMix:
			text = processes.AppendBulk(append(text, c.call...), key)
		case jobMix:
			text = append(text, jobCall...)
		default:
			text = processes.AppendBulk(append(text, "*3\r\n$3\r\nSET\r\n"...), key)
		}
		addValue()
	}
	if cut < len(text) {
		parts = append(parts, text[cut:])
	}
	c.text, c.parts = text, parts
}

func (c *loadConn) nextKey() int {
	if len(c.unwritten) > 0 {
		next := c.unwritten[0]
		c.unwritten = c.unwritten[1:]
		return next
	}
	if keys := c.route.keys; keys != nil {
		return keys[rand.N(len(keys))]
	}
	return rand.N(c.Keys)
}

func (c *loadConn) exchange() error {
	if c.Mix == workerMix {
		return c.work()
	}
	if len(c.parts) == 1 {
		return c.conn.Do(c.parts[0], c.Pipeline)
	}
	c.unsent = c.parts // WriteTo consumes its receiver
	_, err := c.unsent.WriteTo(c.conn.Conn)
	for i := 0; i < c.Pipeline && err == nil; i++ {
		err = c.conn.SkipReply()
	}
	return err
}
