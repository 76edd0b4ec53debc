package bench

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/processes"
)

// extraLoads each fill a different buffer of a node. Their sizes are chosen for the smallest budget, and most may get
// errors, because they ask for more than it holds.
var extraLoads = []budgetLoad{
	{name: "overfill", summary: "200 writers add values beyond the data limit.", run: (*budgetRun).overfill, mayFail: true, last: true},
	{name: "compare", summary: "A comparison of the replicas, with 20 writers.", run: (*budgetRun).compare},
	{name: "large-writers", summary: "50 writers of 10 MB values, at all nodes.", run: (*budgetRun).largeWriters},
	{name: "pooled-writers", summary: "40 connections at a follower write 10 MB in turn, and then all at once.", run: (*budgetRun).pooledWriters},
	{name: "long-replies", summary: "30 connections send MGET for 30 MB, and three for 500 MB.", run: (*budgetRun).longReplies, mayFail: true},
	{name: "write-replies", summary: "200 connections send GETSET with pipelines of 8.", run: (*budgetRun).writeReplies},
	{name: "collections", summary: "60 connections read whole collections of 10 MB.", run: (*budgetRun).readCollections},
	{name: "transactions", summary: "30 connections send transactions of 20 MB.", run: (*budgetRun).transactions, mayFail: true},
	{name: "scripts", summary: "Scripts build long strings, and each has a new text.", run: (*budgetRun).scripts, mayFail: true},
	{name: "generated", summary: "50 connections run generated scripts, each of them once.", run: (*budgetRun).generatedScripts},
	{name: "copies", summary: "Short commands make much data, beyond the data limit.", run: (*budgetRun).copies, mayFail: true, last: true},
	{name: "large-jobs", summary: "Jobs of 40 MB are moved and popped in three partitions at once.", run: (*budgetRun).largeJobs, last: true},
	{name: "subscribers", summary: "300 subscribers do not read messages of 100 KB.", run: (*budgetRun).slowSubscribers, mayFail: true},
	{name: "subscriptions", summary: "100 connections subscribe to ever more channels.", run: (*budgetRun).subscriptions, mayFail: true},
	{name: "blocked", summary: "5,000 connections block on keys that total 50 KB each.", run: (*budgetRun).blocked, mayFail: true},
	{name: "many-writers", summary: "10,000 connections at a follower write.", run: (*budgetRun).manyWriters},
	{name: "pipelines", summary: "10,000 connections at a follower send pipelines of 32 short commands.", run: (*budgetRun).manyPipelines},
	{name: "many-multis", summary: "10,000 connections at a follower send short transactions.", run: (*budgetRun).manyTransactions},
	{name: "many-waiting", summary: "9,800 connections at a follower block or subscribe, and 200 read and write.", run: (*budgetRun).manyWaiting},
	{name: "go-clients", summary: "10 Go clients read and write with 200 goroutines each.", run: (*budgetRun).goClients, mayFail: true},
	{name: "mirrors", summary: "1,000 mirrors follow writes, while 1,000 others freeze during their load.", run: (*budgetRun).mirrors},
	{name: "small-keys", summary: "Small keys fill the data, and then most make way for values.", run: (*budgetRun).smallKeys, empty: true, last: true},
}

// repeating returns a crowd whose connections all repeat one command.
func repeating(connections int, args ...any) crowd {
	command := words(args...)
	return crowd{node: everyNode, connections: connections, command: func(int) net.Buffers { return command }}
}

func (r *budgetRun) overfill(ctx context.Context) error {
	value := randomValue(budgetValueBytes)
	return r.drive(ctx, crowd{node: everyNode, connections: 200, pipeline: 8, command: func(int) net.Buffers {
		return words("SET", rand.Uint64(), value)
	}})
}

func (r *budgetRun) largeWriters(ctx context.Context) error {
	value := randomValue(10_000_000)
	if err := r.freeMemory(ctx, int64(len(value)), "large"); err != nil {
		return err
	}
	return r.drive(ctx, repeating(50, "SET", "large", value))
}

// pooledWriters lets the kernel enlarge the receive queue of each connection while the node reads quickly, and then fills all queues.
func (r *budgetRun) pooledWriters(ctx context.Context) error {
	value := randomValue(10_000_000)
	if err := r.freeMemory(ctx, int64(len(value)), "large"); err != nil {
		return err
	}
	pool := repeating(40, "SET", "large", value)
	pool.node = r.follower
	var conns []*processes.Conn
	for n := range pool.connections {
		conn, err := r.connect(ctx, pool, n)
		if err != nil {
			return err
		}
		defer conn.Close()
		pool.exchange(ctx, conn, n, r.tally)
		conns = append(conns, conn)
	}
	var running sync.WaitGroup
	for n, conn := range conns {
		running.Go(func() { pool.exchange(ctx, conn, n, r.tally) })
	}
	running.Wait()
	return nil
}

func (r *budgetRun) longReplies(ctx context.Context) error {
	mget := func(keys int) (args []any) {
		for range keys {
			args = append(args, r.anyKey())
		}
		return slices.Insert(args, 0, "MGET")
	}
	return r.drive(ctx, repeating(30, mget(300)...), repeating(3, mget(5000)...))
}

func (r *budgetRun) writeReplies(ctx context.Context) error {
	value := randomValue(budgetValueBytes)
	return r.drive(ctx, crowd{node: everyNode, connections: 200, pipeline: 8, command: func(int) net.Buffers {
		return words("GETSET", r.anyKey(), value)
	}})
}

// inBatches sends one command for each thousand of count items. A command is head, followed by the words of format for
// each item's number.
func (r *budgetRun) inBatches(ctx context.Context, count int, head, format string) error {
	c, err := r.connect(ctx, crowd{node: r.leader}, 0)
	if err != nil {
		return err
	}
	defer c.Close()
	for n := 0; n < count; {
		line := []byte(head)
		for end := min(n+1000, count); n < end; n++ {
			line = fmt.Appendf(line, " "+format, n)
		}
		if err := c.Do(commandOf(strings.Fields(string(line))...), 1); err != nil {
			return err
		}
		r.progress(1)
	}
	return nil
}

// The collections have collectionElements elements, which take about 10 MB in a reply.
const (
	collectionElements = 200_000
	elementFormat      = "%043[1]d"
	listKey            = largeTag + "list"
	hashKey            = largeTag + "hash"
	setKey             = largeTag + "set"
)

func (r *budgetRun) writeCollections(ctx context.Context) error {
	if err := r.freeMemory(ctx, 40*mib, listKey, hashKey, setKey); err != nil {
		return err
	}
	for _, c := range [][2]string{{"RPUSH " + listKey, elementFormat}, {"HSET " + hashKey, elementFormat + " v"}, {"SADD " + setKey, elementFormat}} {
		if err := r.inBatches(ctx, collectionElements, c[0], c[1]); err != nil {
			return err
		}
	}
	return nil
}

func (r *budgetRun) readCollections(ctx context.Context) error {
	if err := r.writeCollections(ctx); err != nil {
		return err
	}
	return r.drive(ctx, repeating(20, "LRANGE", listKey, 0, -1), repeating(20, "HGETALL", hashKey), repeating(20, "SMEMBERS", setKey))
}

func (r *budgetRun) transactions(ctx context.Context) error {
	const writes = 200
	set := r.writers(everyNode, 0, 0).command
	return r.drive(ctx, crowd{node: everyNode, connections: 30, replies: writes + 2, command: func(n int) net.Buffers {
		commands := words("MULTI")
		for range writes {
			commands = append(commands, set(n)...)
		}
		return append(commands, words("EXEC")...)
	}})
}

func (r *budgetRun) scripts(ctx context.Context) error {
	const hoard = `local t = {} for i = 1, tonumber(ARGV[1]) do t[i] = redis.call('GET', KEYS[1]) .. i end return #t`
	comment := strings.Repeat("-", budgetValueBytes)
	novel := crowd{node: everyNode, connections: 30, command: func(int) net.Buffers {
		return words("EVAL", fmt.Sprint("return ", rand.Uint32(), " ", comment), 1, r.anyKey())
	}}
	return r.drive(ctx, novel, repeating(6, "EVAL", hoard, 1, r.anyKey(), 200), repeating(1, "EVAL", hoard, 1, r.anyKey(), 10_000))
}

// generatedScripts sends texts that consist of code, and so take much more memory once they are compiled.
func (r *budgetRun) generatedScripts(ctx context.Context) error {
	body := strings.Repeat("if ARGV[1] then redis.call('SET', KEYS[1], ARGV[1]) end ", 200)
	return r.drive(ctx, crowd{node: everyNode, connections: 50, command: func(int) net.Buffers {
		return words("EVAL", fmt.Sprint(body, "return ", rand.Uint32()), 1, r.anyKey())
	}})
}

func (r *budgetRun) copies(ctx context.Context) error {
	if err := r.writeCollections(ctx); err != nil {
		return err
	}
	newKey := func() string { return fmt.Sprint(largeTag, rand.Uint64()) }
	union := func() net.Buffers { return words("SUNIONSTORE", newKey(), setKey, setKey) }
	unions := slices.Concat(words("MULTI"), slices.Concat(union(), union(), union(), union(), union()), words("EXEC"))
	return r.drive(ctx,
		crowd{node: everyNode, connections: 3, replies: 7, command: func(int) net.Buffers { return unions }},
		crowd{node: everyNode, connections: 15, pipeline: 4, command: func(int) net.Buffers { return union() }},
		crowd{node: everyNode, connections: 3, command: func(int) net.Buffers { return words("SORT", listKey, "ALPHA", "STORE", newKey()) }},
	)
}

// largeJobs also moves the jobs across partitions, and runs scripts that fill most of their memory limit.
func (r *budgetRun) largeJobs(ctx context.Context) error {
	const (
		move  = `local job = redis.call('RPOP', KEYS[1]) redis.call('LPUSH', KEYS[2], job) return job`
		table = `local t = {} for i = 1, 300000 do t['key:' .. i] = i end return redis.call('LLEN', KEYS[1])`
	)
	job, queues := randomValue(40_000_000), []string{"{a}jobs", "{b}jobs", "{c}jobs"}
	if err := r.freeMemory(ctx, int64(len(queues)*len(job))); err != nil {
		return err
	}
	if err := changeCount(ctx, r.client, max(r.Partitions, len(queues))); err != nil {
		return err
	}
	for _, command := range []func(queue, next string) net.Buffers{
		func(queue, _ string) net.Buffers { return words("LPUSH", queue, job) },
		func(queue, _ string) net.Buffers { return words("RPOPLPUSH", queue, queue+":taken") },
		func(queue, _ string) net.Buffers { return words("EVAL", move, 2, queue+":taken", queue) },
		func(queue, _ string) net.Buffers { return words("EVAL", table, 1, queue) },
		func(queue, next string) net.Buffers { return words("RPOPLPUSH", queue, next+":taken") },
		func(queue, _ string) net.Buffers { return words("BRPOP", queue+":taken", 1) },
	} {
		var commands []net.Buffers
		for i, queue := range queues {
			commands = append(commands, command(queue, queues[(i+1)%len(queues)]))
		}
		if err := r.once(ctx, everyNode, commands...); err != nil {
			return err
		}
	}
	return nil
}

func (r *budgetRun) slowSubscribers(ctx context.Context) error {
	const channels = 100
	message := randomValue(budgetValueBytes)
	return r.drive(ctx,
		crowd{node: everyNode, connections: 3 * channels, stalls: true, command: func(n int) net.Buffers { return words("SUBSCRIBE", n/3) }},
		crowd{node: everyNode, connections: 20, pipeline: 4, command: func(int) net.Buffers { return words("PUBLISH", rand.IntN(channels), message) }},
	)
}

// newNames returns a command with count random names of the given length.
func newNames(command string, count, length int) []any {
	args := []any{command}
	for range count {
		args = append(args, fmt.Sprintf("%s%0*d", largeTag, length-len(largeTag), rand.Uint64()))
	}
	return args
}

func (r *budgetRun) subscriptions(ctx context.Context) error {
	return r.drive(ctx, crowd{node: r.follower, connections: 100, command: func(int) net.Buffers {
		return words(newNames("SUBSCRIBE", 1, 4000)...)
	}, pipeline: 100})
}

func (r *budgetRun) blocked(ctx context.Context) error {
	return r.drive(ctx, crowd{node: everyNode, connections: 5000, command: func(int) net.Buffers {
		return words(append(newNames("BLPOP", 50, 1000), r.Duration.Seconds())...)
	}})
}

func (r *budgetRun) manyWriters(ctx context.Context) error {
	return r.drive(ctx, r.writers(r.follower, 10_000, 1))
}

// shortCommands returns a crowd of 10,000 connections at a follower. Each repeats the commands that it gets for its key.
func (r *budgetRun) shortCommands(pipeline, replies int, commands func(key string) net.Buffers) crowd {
	keys := make([]string, 1000)
	for n := range keys {
		keys[n] = fmt.Sprint("short:", n)
	}
	r.scratch = keys
	return crowd{node: r.follower, connections: 10_000, pipeline: pipeline, replies: replies, command: func(n int) net.Buffers {
		return commands(keys[n%len(keys)])
	}}
}

func (r *budgetRun) manyPipelines(ctx context.Context) error {
	return r.drive(ctx, r.shortCommands(16, 2, func(key string) net.Buffers {
		return slices.Concat(words("SET", key, "value"), words("GET", key))
	}))
}

func (r *budgetRun) manyTransactions(ctx context.Context) error {
	return r.drive(ctx, r.shortCommands(1, 5, func(key string) net.Buffers {
		return slices.Concat(words("MULTI"), words("INCR", key), words("EXPIRE", key, 60), words("GET", key), words("EXEC"))
	}))
}

func (r *budgetRun) manyWaiting(ctx context.Context) error {
	blocked := crowd{node: r.follower, connections: 4900, command: func(n int) net.Buffers {
		return words("BLPOP", fmt.Sprint("queue:", n), r.Duration.Seconds())
	}}
	subscribed := crowd{node: r.follower, connections: 4900, stalls: true, command: func(n int) net.Buffers { return words("SUBSCRIBE", n) }}
	return r.drive(ctx, blocked, subscribed, r.readers(r.follower, 100, 8), r.writers(r.follower, 100, 8))
}

func (r *budgetRun) goClients(ctx context.Context) error {
	const clients, goroutines = 10, 200
	value := randomValue(budgetValueBytes)
	var running sync.WaitGroup
	defer running.Wait()
	for range clients {
		c, err := r.cluster.Dial(ctx)
		if err != nil {
			return err
		}
		call := func(write bool) (err error) {
			if write {
				return c.Put(ctx, string(r.anyKey()), value)
			}
			_, _, err = c.Get(ctx, string(r.anyKey()))
			return err
		}
		running.Go(func() {
			defer c.Close()
			r.callRepeatedly(ctx, goroutines, call)
		})
	}
	return nil
}

// callRepeatedly makes calls in some goroutines for the duration of a load. Every fourth goroutine writes.
func (r *budgetRun) callRepeatedly(ctx context.Context, goroutines int, call func(write bool) error) {
	var running sync.WaitGroup
	for n := range goroutines {
		running.Go(func() {
			for ctx.Err() == nil && time.Since(r.began) < r.Duration {
				if err := call(n%4 == 0); err != nil {
					r.tally.fail("client", err.Error())
				} else {
					r.tally.succeed(1)
				}
			}
		})
	}
	running.Wait()
}

// smallKeys also lists all keys, and restarts the nodes, while the data has the most keys.
func (r *budgetRun) smallKeys(ctx context.Context) error {
	const keyBytes = 120 // by the nodes' estimate
	count := r.keys() * budgetValueBytes / keyBytes
	if err := r.inBatches(ctx, count, "MSET", "s:%013d 123456789"); err != nil {
		return err
	}
	r.tally.succeed(count)
	if err := r.once(ctx, r.follower, words("KEYS", "s:*0")); err != nil {
		return err
	}
	if err := r.restartAll(ctx); err != nil {
		return err
	}
	if err := r.inBatches(ctx, count/10, "DEL", "s:%012[1]d0 s:%012[1]d1 s:%012[1]d3 s:%012[1]d4 s:%012[1]d6 s:%012[1]d7 s:%012[1]d8"); err != nil {
		return err
	}
	r.missing = r.keys() * 7 / 10
	return r.fill(ctx)
}
