package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
)

// A Batch queues commands and sends them together. [Client.NewBatch] returns one that is run by [Batch.Exec], like a
// Redis pipeline. [Client.Transaction] and [Client.Watch] pass one to a function and run it atomically.
//
// Each method queues the command of the [Client] method with the same name, and returns a result to read afterwards.
// A Batch is not safe for concurrent use.
type Batch struct {
	client   *Client
	commands []*command
	atomic   bool  // it belongs to a transaction
	err      error // the first invalid command's error; if set, nothing is sent
}

// NewBatch returns an empty batch.
func (c *Client) NewBatch() *Batch { return &Batch{client: c} }

// Len returns the number of queued commands.
func (b *Batch) Len() int { return len(b.commands) }

// A large batch is sent in chunks of this size, which stay within the router's limits on pending calls.
const (
	chunkCommands = 4096
	chunkBytes    = 16 << 20
)

var (
	errExecInTransaction = errors.New("a transaction runs when its function returns; do not call Exec")
	errNotSent           = errors.New("not sent, because its batch or transaction failed")
)

// Exec sends the queued commands, waits for all of them, and empties the batch. The commands take effect in order,
// except that a write which fails with [ErrUnknown] may take effect later. The batch is not atomic, and each command
// succeeds or fails by itself. If a command has an invalid option or the wrong number of arguments, nothing is sent.
//
// Exec returns the first error, and each result holds its own. The error matches [ErrUnavailable] only if no write in
// the batch took effect. If a command was denied and other writes took effect, it matches [ErrPermission] and [ErrUnknown].
func (b *Batch) Exec(ctx context.Context) error {
	if b.atomic {
		b.reject(&Error{Code: Invalid, Op: "transaction", Err: errExecInTransaction})
		return b.err
	}
	c, t := b.client.startTrace(ctx, "BATCH")
	t.noteCommands(b.commands)
	return t.end(c.runBatch(ctx, b))
}

// runAlone runs a command that is the only one in its batch.
func (c *command) runAlone(ctx context.Context) error {
	client, t := c.batch.client.startTrace(ctx, c.name)
	return t.end(client.runBatch(ctx, c.batch))
}

func (c *Client) runBatch(ctx context.Context, b *Batch) error {
	commands, err := b.take()
	if err != nil {
		return err
	}
	var stream uint64
	if len(commands) > 1 {
		stream = 1<<63 | c.streams.Add(1) // the top bit avoids the streams that users of Submit choose
	}
	for rest, reachable := commands, true; len(rest) > 0; {
		n, bytes := 0, 0
		for ; n < min(len(rest), chunkCommands) && bytes < chunkBytes; n++ {
			bytes += rest[n].bytes
		}
		if reachable {
			reachable = c.runChunk(ctx, rest[:n], stream)
		} else {
			failAll(rest[:n], Unavailable, errNotSent)
		}
		rest = rest[n:]
	}
	return firstError(commands)
}

// take empties the batch. If a command was rejected, it fails all others and returns that error.
func (b *Batch) take() ([]*command, error) {
	commands, err := b.commands, b.err
	b.commands, b.err = nil, nil
	if err != nil {
		failAll(commands, Unavailable, errNotSent)
	}
	return commands, err
}

func (b *Batch) reject(err error) {
	if b.err == nil {
		b.err = err
	}
}

// runChunk runs commands and reports whether the cluster was reachable for all of them.
func (c *Client) runChunk(ctx context.Context, commands []*command, stream uint64) (reachable bool) {
	m := c.Map()
	spans := m.Level >= store.KeyspaceLevel
	scripted := slices.ContainsFunc(commands, func(cmd *command) bool { return cmd.script })
	partitionOf := func(key []byte) int { return m.Partition(ring.Slot(key)) }
	calls, ends := make([]*Call, 0, len(commands)), make([]int, len(commands))
	for i, cmd := range commands {
		parts := [][]store.Op{cmd.translation.Ops}
		if cmd.split && !spans {
			parts = cmd.translation.Split(partitionOf)
		}
		for _, ops := range parts {
			calls = append(calls, &Call{Ops: ops, Stream: stream, Pipelined: stream != 0, Ordered: spans, ByPartition: scripted})
		}
		ends[i] = len(calls)
	}
	c.runAll(ctx, calls)

	reachable = true
	start := 0
	for i, cmd := range commands {
		var all outcome
		var parts [][]store.Result
		for _, call := range calls[start:ends[i]] {
			all.add(call.Err, cmd.write)
			parts = append(parts, call.Results)
		}
		switch err := all.err(); {
		case err != nil:
			cmd.failAs(err)
			reachable = reachable && errors.Is(err, ErrInvalid)
		case cmd.split && !spans:
			cmd.finish(cmd.translation.Join(parts))
		default:
			cmd.finish(parts[0])
		}
		start = ends[i]
	}
	return reachable
}

func failAll(commands []*command, code Code, cause error) {
	for _, cmd := range commands {
		if !cmd.done {
			cmd.fail(code, cause)
		}
	}
}

func firstError(commands []*command) error {
	var all outcome
	for _, cmd := range commands {
		all.add(cmd.err, cmd.write)
		all.wrote = all.wrote || (cmd.mayHaveWritten && cmd.err != all.first)
	}
	return all.err()
}

// A command is one queued Redis command, with its operations and its outcome.
type command struct {
	batch       *Batch
	name, key   string // for errors
	translation store.Translation
	bytes       int
	write       bool
	script      bool
	split       bool              // below [store.KeyspaceLevel], each partition runs its part
	decode      func(reply.Value) // stores the result; may be nil

	done bool
	err  error // nil or an [*Error]
	// mayHaveWritten means that a script has ended with an error reply, which may follow writes.
	mayHaveWritten bool
}

// queue adds a command, given as its name and arguments.
func (b *Batch) queue(args ...string) *command { return b.queueUnless(nil, args...) }

// queueUnless is like queue, but rejects the command if mistake is not nil.
func (b *Batch) queueUnless(mistake error, args ...string) *command {
	if isEval(args[0]) {
		return b.add(newEvalCommand(mistake, args))
	}
	cmd, row := newCommand(mistake, args)
	if !cmd.done && row.Blocks(cmd.translation.Ops[0].Args) {
		cmd.fail(Invalid, errors.New("a blocking command cannot be part of a batch or transaction"))
	}
	return b.add(cmd)
}

func (b *Batch) add(cmd *command) *command {
	if cmd.done {
		b.reject(cmd.err)
	}
	for i := 0; b.client.isUser && i < len(cmd.translation.Ops); i++ {
		cmd.translation.Ops[i] = cmd.translation.Ops[i].As(strings.ToLower(cmd.name))
	}
	cmd.batch, b.commands = b, append(b.commands, cmd)
	return cmd
}

// newCommand translates a Redis command into operations. If that fails, the command is marked as done, with an error.
func newCommand(mistake error, args []string) (*command, *redis.Command) {
	cmd := &command{name: "command"}
	words := make([][]byte, len(args))
	for i, arg := range args {
		words[i], cmd.bytes = []byte(arg), cmd.bytes+len(arg)
	}
	row := redis.Find(words)
	if row != nil {
		cmd.name = strings.ToUpper(strings.ReplaceAll(row.Name, "|", " "))
		if at := row.Keys.First; at > 0 && at < len(args) {
			cmd.key = args[at]
		}
	}
	switch {
	case mistake != nil:
		cmd.fail(Invalid, mistake)
	case row == nil:
		cmd.fail(Invalid, whyUnknown(args))
	case !row.Accepts(len(args)):
		cmd.fail(Invalid, redisError(fmt.Sprintf("ERR wrong number of arguments for '%s' command", row.Name)))
	default:
		if problem := cmd.translation.Translate(row, words, true); problem != "" {
			cmd.fail(Invalid, redisError(problem))
		}
		cmd.write, cmd.split = row.Is(redis.Write), row.Is(redis.Splittable) && len(args) > 2
	}
	return cmd, row
}

// onlyIfValue makes the write of a string conditional on its current value.
func (c *command) onlyIfValue(expected []byte) *command {
	if !c.done {
		c.translation.Ops[0].If, c.translation.Ops[0].Expected = store.IfValue, expected
	}
	return c
}

// finish turns the results of the command's operations into its value or its error.
func (c *command) finish(results []store.Result) {
	for i := range results {
		if results[i].Code == store.OnlyRanges {
			c.fail(Invalid, ErrLong)
			return
		}
	}
	w := reply.Writer{RESP3: true}
	c.translation.Render(&w, results)
	switch v, _, err := reply.Parse(w.Buf); {
	case err != nil:
		c.fail(Unknown, err)
	case v.IsError():
		cause := redisError(string(v.Text))
		if c.script && cause.isDeniedCall() {
			cause.Code = "NOPERM"
		}
		c.mayHaveWritten = c.script && c.write && cause.code() == Invalid
		c.fail(cause.code(), cause)
	default:
		c.done, c.translation = true, (store.Translation{})
		if c.decode != nil {
			c.decode(v)
		}
	}
}

func (c *command) fail(code Code, cause error) {
	c.done, c.err = true, &Error{Code: code, Op: c.name, Key: c.key, Err: cause}
}

// failAs ends the command with the code and cause of an [*Error] of the router.
func (c *command) failAs(err error) { c.fail(err.(*Error).Code, err.(*Error).Err) }

// result returns the error to report with the command's value.
func (c *command) result() error {
	if c.done {
		return c.err
	}
	err := &Error{Code: Invalid, Op: c.name, Key: c.key, Err: ErrNotRun}
	if c.batch.atomic {
		c.batch.reject(err)
	}
	return err
}
