package router

import (
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft/message"
)

// A waiter for streams first runs its command as an ordinary call. That reports errors, creates the consumer of a group,
// and resolves the ID $. Only if it finds nothing does the waiter stand in line, with conditions that say which entries
// it waits for. It keeps the resolved IDs, so it misses no entry that is added during a failover.

// maxConditionBytes limits the conditions of one waiter, which repeat the name of its group for each key.
const maxConditionBytes = 1 << 20

var errTooManyStreams = fmt.Errorf("a blocking command can wait for at most %d streams, or fewer if its group has a very long name",
	redis.MaxBlockingStreams)

// The compiler checks that the streams of a command fit into one ticket.
const _ uint = message.MaxWaitKeys - redis.MaxBlockingStreams

// checkStreams returns why a waiter for streams cannot be split or sent, or nil. The error of locate is passed on.
func checkStreams(wait redis.Wait, located error) error {
	switch {
	case wait.Type != collection.StreamType:
		return nil
	case len(wait.Keys) > redis.MaxBlockingStreams || message.WaiterBytes(wait.Conditions) > maxConditionBytes:
		return errTooManyStreams
	}
	return located
}

func (l *line) isForStreams() bool { return l.kind == uint8(collection.StreamType) }

// startFirstRead sends the command of a waiter that has no place yet. It counts as the waiter's pop.
func (w *waiter) startFirstRead() {
	w.pop = w.newPop(w.call.Ops[0], w.firstReadDone)
	w.call.actor.submit(w.pop)
}

func (w *waiter) firstReadDone(read *Call) {
	a := w.call.actor
	w.pop = nil
	if read.Err != nil || (len(read.Results) == 1 && read.Results[0].Code != store.Absent) {
		w.finish(read.Results, read.Err)
		return
	}
	if !w.unblocked {
		args, resolved := w.call.Ops[0].Args, read.Results[0].ResolvedIDs()
		w.resolved = slices.Concat(args[:len(args)-len(resolved)], resolved)
		wait, _ := redis.Lookup(args).Wait(w.resolved)
		w.failAt = a.deadlineAfter(w.call.Timeout)
		w.setConditions(wait)
		w.rejoin()
	}
	w.advance()
}

func (w *waiter) setConditions(wait redis.Wait) {
	for i := range w.tickets { // one for all keys, or one for each
		l := w.tickets[i].line
		l.conditions = wait.Conditions[i : i+len(l.keys)]
		w.call.actor.waiting.bytes += l.conditionBytes()
	}
}

func (l *line) conditionBytes() int {
	if l.conditions == nil {
		return 0
	}
	return message.WaiterBytes(l.conditions)
}

// finishWithPop ends a waiter with the results of its pop. If a consumer's group is gone, the error depends on whether its
// stream still exists, which takes another read.
func (w *waiter) finishWithPop(results []store.Result) {
	if w.resolved == nil || results[0].Code != store.Failed {
		w.finish(results, nil)
		return
	}
	command := redis.Lookup(w.resolved)
	wait, _ := command.Wait(w.resolved)
	key, groupIsGone := redis.KeyWithoutGroup(wait.Keys, results[0].Value)
	results[0].Value = command.AfterWaiting(results[0].Value)
	if !groupIsGone {
		w.finish(results, nil)
		return
	}
	w.pop = w.newPop(store.Op{Kind: store.Exists, DB: w.call.Ops[0].DB, Key: key}, func(read *Call) {
		w.pop = nil
		if len(read.Results) == 1 && read.Results[0].Type != collection.StreamType {
			results[0].Value = redis.StreamGoneReply()
		}
		w.finish(results, nil)
	})
	w.call.actor.submit(w.pop)
}
