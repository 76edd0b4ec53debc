package bench

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/cmd/internal/processes"
	"github.com/understudy-kv/understudy/kv/reply"
)

// The kinds of client in [Growth].
const (
	sentinelClient = "sentinel" // all connections go to the master
	spreadClient   = "spread"   // they go to all standalone ports, as behind a load balancer
	clusterClient  = "cluster"  // each key goes to its leader
	goClient       = "go"
)

// GrowthClients and GrowthLoads list the default values of the flags of "bench growth". FurtherGrowthLoads run only on request.
var (
	GrowthClients = []string{sentinelClient, spreadClient, clusterClient, goClient}
	GrowthLoads   = []string{"set", "get", "set-pipeline", "get-pipeline", "queues", "queue"}

	FurtherGrowthLoads = []string{"get-pipeline-mixed", "mget", "mget-mixed", "script-pipeline"}
)

const (
	growthKeys, growthValueBytes = 20_000, 100
	// By default, Sentinel clients have MasterConnections. The other kinds have nodeConnections for each node.
	MasterConnections, nodeConnections = 50, 20
	// GrowthPipeline is the default number of commands in a pipeline, and of keys in an MGET.
	GrowthPipeline = 16
	// mixedWrites is the share of SET among the commands of a mixed load.
	mixedWrites = 0.05
)

// A growthLoad sends GET, SET, MGET, limiterScript, jobScript for some queues, or the commands of Celery.
type growthLoad struct {
	writes    float64 // the share of exchanges that send SET
	pipelined bool
	mget      bool
	limiter   bool // it uses one connection, like a library that shares its connection among all callers
	queues    int
	celery    bool

	pipeline, mgetKeys int // from the case
}

var growthLoads = map[string]growthLoad{
	"set": {writes: 1}, "set-pipeline": {writes: 1, pipelined: true},
	"get": {}, "get-pipeline": {pipelined: true}, "get-pipeline-mixed": {writes: mixedWrites, pipelined: true},
	"mget": {mget: true}, "mget-mixed": {writes: mixedWrites, mget: true},
	"script-pipeline": {limiter: true, pipelined: true},
	"queue":           {queues: 1}, "queues": {queues: 8},
	"celery": {celery: true},
}

// accepts reports whether the load works with a kind of client. A cluster client needs hash tags for a queue or an MGET, and the
// Go client batches concurrent calls by itself.
func (l growthLoad) accepts(kind string) bool {
	switch {
	case l.limiter:
		return kind == sentinelClient
	case kind == clusterClient:
		return l.queues == 0 && !l.mget
	case kind == goClient:
		return !l.pipelined && !l.mget
	}
	return true
}

// sizedLoad returns the load of a case.
func (c growthCase) sizedLoad() growthLoad {
	l, depth := growthLoads[c.load], cmp.Or(c.depth, GrowthPipeline)
	l.pipeline, l.mgetKeys = 1, depth
	if l.pipelined {
		l.pipeline = depth
	}
	return l
}

func queueKeys(queue int) (keys []string) {
	for _, key := range jobKeys {
		keys = append(keys, fmt.Sprint("queue", queue, strings.TrimPrefix(key, "key")))
	}
	return keys
}

// An exchange sends one pipeline of a load, and waits for its replies.
type exchange func() error

// prepareLoad is like [prepareGenerator]. The connections are closed when ctx ends.
func (g *growthCluster) prepareLoad(ctx context.Context, c growthCase, d time.Duration) (func() (turn, error), error) {
	l, kind := c.sizedLoad(), c.client
	routes, connections, err := g.routes(ctx, c)
	if l.limiter {
		connections = 1
	}
	exchanges := make([]exchange, connections)
	for i := 0; i < connections && err == nil; i++ {
		keys := queueKeys((i/len(routes) + i%len(routes)) % max(l.queues, 1)) // every node has clients of every queue
		if kind == goClient {
			exchanges[i] = l.throughGoClient(ctx, g.client, keys)
		} else {
			exchanges[i], err = g.connect(ctx, l, routes[i%len(routes)], keys)
		}
	}
	loop := closedLoop{callers: connections, pipeline: l.pipeline, exchange: func(i int) error { return exchanges[i]() }}
	if err == nil {
		_, err = loop.runFor(d / 10)
	}
	return func() (turn, error) { return loop.runFor(d) }, err
}

// routes returns the nodes that a kind of client connects to, and its number of connections.
func (g *growthCluster) routes(ctx context.Context, c growthCase) (routes []route, connections int, err error) {
	switch c.client {
	case sentinelClient:
		return []route{{address: g.master}}, cmp.Or(c.connections, MasterConnections), nil
	case clusterClient:
		routes, err = g.target().leaderRoutes(ctx, growthKeys)
	default:
		for _, address := range g.Standalone {
			routes = append(routes, route{address: address})
		}
	}
	return routes, nodeConnections * len(g.Commands), err
}

// connect opens a Redis connection. With a route that has keys, it sends each command to its leader, as a cluster client does in
// strict mode.
func (g *growthCluster) connect(ctx context.Context, l growthLoad, r route, queue []string) (exchange, error) {
	c, err := processes.DialAs(ctx, r.address, g.TLS, nil)
	if err != nil {
		return nil, err
	}
	if l.celery {
		return celeryJob(c), nil
	}
	send := func(commands []byte) error {
		return cmp.Or(c.SetDeadline(time.Now().Add(processes.ReplyTimeout)), c.Do(commands, l.pipeline))
	}
	value := randomValue(growthValueBytes)
	if l.queues > 0 {
		call := commandOf(slices.Concat([]string{"EVALSHA", queueScript.Hash(), fmt.Sprint(len(queue))}, queue, []string{string(value)})...)
		return func() error { return send(call) }, send(commandOf("SCRIPT", "LOAD", jobScript))
	}
	if l.limiter {
		err = c.Do(commandOf("SCRIPT", "LOAD", limiterScript), 1)
	}
	var commands []byte
	return func() error {
		commands = commands[:0]
		writes := rand.Float64() < l.writes
		for range l.pipeline {
			commands = l.appendCommand(commands, r, writes, value)
		}
		if l.mget && !writes {
			return exchangeMGet(c, commands)
		}
		return send(commands)
	}, err
}

func exchangeMGet(c *processes.Conn, command []byte) error {
	if err := cmp.Or(c.SetDeadline(time.Now().Add(processes.ReplyTimeout)), c.Do(command, 0)); err != nil {
		return err
	}
	if v, err := reply.Skip(c.Replies); err != nil || !v.IsAggregate() {
		return c.Refusal(v, err)
	}
	return nil
}

// appendCommand appends a command with random keys of a route.
func (l growthLoad) appendCommand(commands []byte, r route, writes bool, value []byte) []byte {
	var scratch [32]byte
	switch {
	case writes:
		return processes.AppendCommand(commands, []byte("SET"), r.appendRandomKey(scratch[:0]), value)
	case l.limiter:
		key := r.appendRandomKey(append(scratch[:0], "limit:"...))
		return processes.AppendCommand(commands, []byte("EVALSHA"), limiterHash, []byte("1"), key, []byte("60000"), []byte("100"))
	case l.mget:
		commands = processes.AppendBulk(processes.AppendHeader(commands, '*', 1+l.mgetKeys), []byte("MGET"))
		for range l.mgetKeys {
			commands = processes.AppendBulk(commands, r.appendRandomKey(scratch[:0]))
		}
		return commands
	}
	return processes.AppendCommand(commands, []byte("GET"), r.appendRandomKey(scratch[:0]))
}

func (r route) appendRandomKey(b []byte) []byte {
	n := rand.IntN(growthKeys)
	if r.keys != nil {
		n = r.keys[n%len(r.keys)]
	}
	return appendKey(b, n)
}

var limiterHash = []byte(client.NewScript(limiterScript).Hash())

var queueScript = client.NewScript(jobScript)

func (l growthLoad) throughGoClient(ctx context.Context, c *client.Client, queue []string) exchange {
	value := randomValue(growthValueBytes)
	return func() (err error) {
		key := string(keyNumber(rand.IntN(growthKeys)))
		switch {
		case l.queues > 0:
			_, err = c.Eval(ctx, queueScript, queue, value)
		case l.writes > 0:
			err = c.Put(ctx, key, value)
		default:
			_, _, err = c.Get(ctx, key)
		}
		return err
	}
}
