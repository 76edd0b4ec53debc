package bench

import (
	"crypto/sha1"
	"fmt"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/cmd/internal/processes"
)

// The mixes whose commands use keys of several partitions.
const (
	msetMix = "mset"  // two random keys
	moveMix = "lmove" // from one list to a list of the connection
	jobMix  = "job"   // jobScript
)

// jobScript adds a job to a queue, takes it and completes it. It makes 25 calls and uses the results of 12. Like the
// scripts of job queues, it declares the keys of the queue, but not the keys of the job.
const jobScript = `local ids, meta, waiting, active, delayed, completed, marker, limiter, events = unpack(KEYS)
local call = redis.call
local id = call('INCR', ids)
if call('EXISTS', ids .. ':' .. id) == 1 then return redis.error_reply('ERR the job exists already') end
call('HSET', ids .. ':' .. id, 'name', 'bench', 'data', ARGV[1])
if call('HEXISTS', meta, 'paused') == 1 then return redis.error_reply('ERR the queue is paused') end
call('LPUSH', waiting, id)
local kept = call('HGET', meta, 'events') or 1000
call('XADD', events, 'MAXLEN', '~', kept, '*', 'event', 'added', 'id', id)
call('ZADD', marker, 0, 'ready')

local due = #call('ZRANGEBYSCORE', delayed, 0, id, 'LIMIT', 0, 1) > 0
if due or call('GET', limiter) or call('LLEN', active) > 0 then return redis.error_reply('ERR the queue is busy') end
id = call('RPOPLPUSH', waiting, active)
local job = ids .. ':' .. id
call('SET', job .. ':lock', id, 'PX', 30000)
call('XADD', events, '*', 'event', 'active', 'id', id)
call('HINCRBY', job, 'attempts', 1)
local data = call('HGET', job, 'data')

if call('GET', job .. ':lock') ~= id then return redis.error_reply('ERR the lock is lost') end
call('DEL', job .. ':lock')
if call('LREM', active, -1, id) ~= 1 then return redis.error_reply('ERR the job is not active') end
call('ZADD', completed, id, id)
call('ZREMRANGEBYRANK', completed, 0, -101)
call('HSET', job, 'result', #data)
call('XADD', events, '*', 'event', 'completed', 'id', id)
call('DEL', job)
return call('LLEN', waiting)`

var jobKeys = strings.Fields("key:job key:job:meta key:job:waiting key:job:active key:job:delayed key:job:completed " +
	"key:job:marker key:job:limiter key:job:events")

// jobCall is the encoded call of jobScript without its last argument, the job's data.
var jobCall = appendWords(processes.AppendHeader(nil, '*', len(jobKeys)+4),
	append([]string{"EVALSHA", fmt.Sprintf("%x", sha1.Sum([]byte(jobScript))), fmt.Sprint(len(jobKeys))}, jobKeys...)...)

func appendWords(b []byte, words ...string) []byte {
	for _, w := range words {
		b = processes.AppendBulk(b, []byte(w))
	}
	return b
}

func commandOf(words ...string) []byte {
	return appendWords(processes.AppendHeader(nil, '*', len(words)), words...)
}

// A mover holds the commands of one connection in the mix lmove or worker. It adds as many elements to the shared list
// as it takes, so the list is never empty. These refills count toward the turn's time, but not as operations.
type mover struct {
	move, refill []byte // encoded commands
	batch, left  int    // how many elements a refill adds, and how many of those are left
}

func newMover(connection, pipeline int) *mover {
	own, batch := movedKey(connection), max(256, pipeline)
	push := append([]string{"LPUSH", collectionKey}, slices.Repeat([]string{"0123456789abcdef"}, batch)...)
	return &mover{
		move:   commandOf("LMOVE", collectionKey, own, "RIGHT", "LEFT"),
		refill: append(commandOf(push...), commandOf("DEL", own)...),
		batch:  batch,
	}
}

func movedKey(connection int) string { return fmt.Sprintf("key:%d:moved", connection) }

// reserve makes sure that the shared list has n elements for this connection.
func (m *mover) reserve(c *processes.Conn, n int) error {
	if m.left -= n; m.left >= 0 {
		return nil
	}
	m.left += m.batch
	return c.Do(m.refill, 2)
}

// temporaryKeys returns the keys that are deleted after each turn, so that every turn starts alike.
func (w workload) temporaryKeys() (keys []string) {
	switch {
	case w.Mix == jobMix:
		return jobKeys
	case w.Mix == workerMix:
		keys = []string{activeKey, jobDataKey}
	case w.Mix == moveMix:
		for i := range w.Connections {
			keys = append(keys, movedKey(i))
		}
	case !w.writesCollection():
		return nil
	}
	return append(keys, collectionKey)
}
