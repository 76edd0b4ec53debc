package bench

import (
	"context"
	"crypto/sha1"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/processes"
)

// An everydayLoad is a command of queues, locks or counters that redis-benchmark sends. That tool replaces each
// __rand_int__ with a number below --keys, and VALUE stands for a value of --value-bytes.
type everydayLoad struct {
	mix     string
	command string
	script  string // if set, the command is the arguments of its EVALSHA
	// elements, unless nil, returns how many elements the list needs for a number of requests.
	elements func(requests int) int
}

const pushCommand = "LPUSH list VALUE"

var everydayLoads = []everydayLoad{
	{mix: "counters", command: "INCR counter:__rand_int__"},
	{mix: "hashes", command: "HSET hash:__rand_int__ state __rand_int__ data VALUE tries __rand_int__"},
	{mix: "fields", command: "HINCRBY hash field:__rand_int__ 1"},
	{mix: "members", command: "SADD set member:__rand_int__"},
	{mix: "push", command: pushCommand},
	{mix: "pop", command: "RPOP list", elements: func(requests int) int { return requests }},
	{mix: "move", command: "LMOVE list {list}:active RIGHT LEFT", elements: func(requests int) int { return requests }},
	{mix: "range", command: "LRANGE list 0 99", elements: func(int) int { return 100 }},
	{mix: "scores", command: "ZADD scores __rand_int__ member:__rand_int__"},
	{mix: "ranks", command: "ZINCRBY scores 1 member:__rand_int__"},
	{mix: "events", command: "XADD events MAXLEN ~ 10000 * data VALUE"},
	{mix: "limiter", command: "1 limit:__rand_int__ 60000", script: `
		local n = redis.call('INCR', KEYS[1])
		if n == 1 then redis.call('PEXPIRE', KEYS[1], ARGV[1]) end
		return {n, redis.call('PTTL', KEYS[1])}`},
	{mix: "jobs", command: `4 {q}:id {q}:wait {q}:events {q}:done {"name":"mail","data":"VALUE"}`, script: `
		local id = redis.call('INCR', KEYS[1])
		local job = cjson.decode(ARGV[1])
		job.id = id
		redis.call('HSET', '{q}:' .. id, 'data', cjson.encode(job), 'state', 'waiting')
		redis.call('LPUSH', KEYS[2], id)
		redis.call('XADD', KEYS[3], 'MAXLEN', '~', 1000, '*', 'event', 'added', 'id', id)
		local taken = '{q}:' .. redis.call('RPOP', KEYS[2])
		local data = redis.call('HGET', taken, 'data')
		redis.call('ZADD', KEYS[4], id, id % 1000)
		redis.call('DEL', taken)
		return #data`},
	{mix: "format", command: "1 formatted", script: `
		local parts = {}
		for i = 1, 300 do parts[i] = string.format('%s:%d', KEYS[1], i) end
		return redis.call('SET', KEYS[1], #table.concat(parts))`},
}

// EverydayMixes returns the names of the mixes that only redis-benchmark can generate.
func EverydayMixes() (names []string) {
	for _, load := range everydayLoads {
		names = append(names, load.mix)
	}
	return names
}

// findEverydayLoad returns nil for any other mix.
func findEverydayLoad(mix string) *everydayLoad {
	if i := slices.Index(EverydayMixes(), mix); i >= 0 {
		return &everydayLoads[i]
	}
	return nil
}

// words returns the command as arguments of redis-benchmark.
func (l *everydayLoad) words(valueBytes int) []string {
	words := strings.Fields(strings.ReplaceAll(l.command, "VALUE", strings.Repeat("v", valueBytes)))
	if l.script == "" {
		return words
	}
	return append([]string{"EVALSHA", fmt.Sprintf("%x", sha1.Sum([]byte(l.script)))}, words...)
}

// prepare is like [prepareRedisBenchmark]. Each turn begins with only the idle keys, so that no snapshot has to write
// what earlier loads have left.
func (l *everydayLoad) prepare(ctx context.Context, t *target, address string, w workload, d time.Duration) (func() (turn, error), error) {
	if err := t.flush(ctx); err != nil {
		return nil, err
	}
	if err := l.loadScript(ctx, address); err != nil {
		return nil, err
	}
	requests, inFlight := 0, w.Connections*w.Pipeline
	drive := func() (turn, error) { return runRedisBenchmark(ctx, address, w, requests, l.words(w.ValueBytes)...) }
	fill := func() error {
		if l.elements == nil {
			return nil
		}
		filling := w
		filling.Connections, filling.Pipeline = fillConnections, max(1, min(fillBatch, mib/w.ValueBytes))
		_, err := runRedisBenchmark(ctx, address, filling, l.elements(requests+inFlight), (&everydayLoad{command: pushCommand}).words(w.ValueBytes)...)
		return err
	}
	requests = max(2000, 20*inFlight)
	if err := fill(); err != nil {
		return nil, err
	}
	trial, err := drive()
	if err != nil {
		return nil, err
	}
	requests = max(inFlight, int(trial.perSecond()*d.Seconds()))
	return drive, fill()
}

func (l *everydayLoad) loadScript(ctx context.Context, address string) error {
	if l.script == "" {
		return nil
	}
	c, err := processes.DialAs(ctx, address, nil, nil)
	if err != nil {
		return err
	}
	defer c.Close()
	return c.Do(processes.AppendCommand(nil, []byte("SCRIPT"), []byte("LOAD"), []byte(l.script)), 1)
}
