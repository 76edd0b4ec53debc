package client

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/kv/store"
)

// ErrConflict is the cause of the error with which [Client.Watch] gives up. The transaction had no effect.
var ErrConflict = errors.New("another client changed a watched key")

// maxAttempts is how often a transaction is tried while it conflicts with other writes.
const maxAttempts = 100

// Transaction calls queue and then runs the commands that it has queued atomically, like MULTI and EXEC.
// If queue returns an error, nothing runs, and Transaction returns that error.
//
// No other command runs in between, and a crash never leaves a transaction half done. As in Redis, a command that
// fails with an error reply, such as [ErrWrongType], does not undo the others. Transaction then returns that error.
func (c *Client) Transaction(ctx context.Context, queue func(tx *Batch) error) error {
	c, t := c.startTrace(ctx, "TRANSACTION")
	commands, err := c.collect(queue)
	if err != nil {
		return t.end(err)
	}
	return t.end(c.commit(ctx, c.multi(), commands, nil))
}

// Watch runs an optimistic transaction. It notes the state of the keys and calls update, which reads with the methods
// of c and queues writes in tx. The writes run as in [Client.Transaction], but only if none of the keys has changed.
// Otherwise Watch waits briefly and calls update again, so update should have no other side effects.
//
// After 100 conflicts, or when ctx ends between attempts, the error wraps [ErrConflict].
func (c *Client) Watch(ctx context.Context, update func(tx *Batch) error, keys ...string) error {
	c, t := c.startTrace(ctx, "WATCH")
	return t.end(c.watch(ctx, update, keys))
}

func (c *Client) watch(ctx context.Context, update func(tx *Batch) error, keys []string) error {
	if len(keys) == 0 {
		return &Error{Code: Invalid, Op: "watch", Err: errors.New("no keys to watch; use Transaction")}
	}
	return c.retryConflicts(ctx, func() error {
		guards, err := c.guards(ctx, keys)
		if err != nil {
			return err
		}
		commands, err := c.collect(update)
		if err != nil {
			return err
		}
		return c.commit(ctx, c.multi(), commands, guards)
	})
}

// guards returns operations that abort a transaction if one of the keys changes from now on. Each partition is read
// separately, because a guard needs the stamp of its own partition.
func (c *Client) guards(ctx context.Context, keys []string) ([]store.Op, error) {
	var reads []*Call
	m, readOf := c.Map(), map[int]*Call{}
	for _, key := range keys {
		p := m.Locate([]byte(key))
		if readOf[p] == nil {
			readOf[p] = &Call{}
			reads = append(reads, readOf[p])
		}
		readOf[p].Ops = append(readOf[p].Ops, c.as("watch", store.Op{Kind: store.Exists, Key: []byte(key)}))
	}
	c.runAll(ctx, reads)
	guards := make([]store.Op, 0, len(keys))
	for _, read := range reads {
		if read.Err != nil {
			return nil, renamed(read.Err, "watch", string(read.Ops[0].Key))
		}
		for i, op := range read.Ops {
			guards = append(guards, store.Op{Kind: store.Require, Key: op.Key, Version: read.Results[i].Version, Since: read.Stamp})
		}
	}
	return guards, nil
}

// collect returns the commands that a user's function queues.
func (c *Client) collect(queue func(tx *Batch) error) ([]*command, error) {
	tx := &Batch{client: c, atomic: true}
	if err := queue(tx); err != nil {
		tx.err = err
	}
	c.tracer.noteCommands(tx.commands)
	return tx.take()
}

// multi returns the first operation of an application's transaction.
func (c *Client) multi() store.Op { return c.as("multi", store.Op{Kind: store.Begin}) }

// commit runs commands atomically if the guards hold, and returns a [conflict] if they do not.
func (c *Client) commit(ctx context.Context, begin store.Op, commands []*command, guards []store.Op) error {
	ops := append([]store.Op{begin}, guards...)
	for _, cmd := range commands {
		ops = append(ops, cmd.translation.Ops...)
	}
	if len(ops) == 1 {
		return nil
	}
	if i := slices.IndexFunc(ops, func(o store.Op) bool { return len(o.Key) > 0 }); i >= 0 {
		ops[0].Key = ops[i].Key
	}
	failure := &Error{Op: "transaction", Key: string(ops[0].Key)}
	results, err := c.run(ctx, &Call{Ops: ops})
	switch cause := store.AbortedBy(results); {
	case err != nil:
		failure.Code, failure.Err = err.(*Error).Code, err.(*Error).Err
	case cause == nil:
		results = results[1+len(guards):]
		for _, cmd := range commands {
			n := len(cmd.translation.Ops)
			cmd.finish(results[:n])
			results = results[n:]
		}
		return firstError(commands)
	case cause.Code == store.Mismatch:
		failure.Code, failure.Err = Unavailable, ErrConflict
		return conflict{failure, commands}
	case cause.Code == store.OnlyRanges:
		failure.Code, failure.Err = Invalid, ErrLong
	default:
		refusal := redisError(cause.ErrorText())
		if v, _, _ := reply.Parse(cause.Value); v.IsError() {
			refusal = redisError(string(v.Text))
		}
		failure.Code, failure.Err = refusal.code(), refusal
	}
	failAll(commands, failure.Code, failure.Err)
	return failure
}

// A conflict is the failure of a guard. Its commands have not run and can be committed again.
type conflict struct {
	failure  *Error
	commands []*command
}

func (c conflict) Error() string { return c.failure.Error() }

// retryConflicts calls attempt until it returns something other than a [conflict], or gives up.
func (c *Client) retryConflicts(ctx context.Context, attempt func() error) error {
	for attempts := 1; ; attempts++ {
		err := attempt()
		last, conflicted := err.(conflict)
		switch {
		case !conflicted:
			return err
		case attempts == maxAttempts:
			last.failure.Err = fmt.Errorf("%w in each of %d attempts", ErrConflict, attempts)
		case !sleep(ctx, backoff(attempts)):
			last.failure.Err = fmt.Errorf("%w, and then: %w", ErrConflict, context.Cause(ctx))
		default:
			c.tracer.noteRestart()
			continue
		}
		failAll(last.commands, Unavailable, last.failure.Err)
		return last.failure
	}
}

// backoff returns a random pause of up to 2 ms after the first attempt, and up to 128 ms from the seventh on.
func backoff(attempts int) time.Duration {
	var random [4]byte
	rand.Read(random[:]) // simtest seeds this source, and not math/rand/v2
	return time.Duration(binary.LittleEndian.Uint32(random[:])) % (time.Millisecond << min(attempts, 7))
}

// sleep waits for d, and reports false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// renamed returns a copy of an [*Error] with another operation name and key.
func renamed(err error, op, key string) error {
	return &Error{Code: err.(*Error).Code, Op: op, Key: key, Err: err.(*Error).Err}
}
