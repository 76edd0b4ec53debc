package client

import (
	"context"
	"strings"
	"time"
)

// A Trace describes a command that has ended, for [Config.Hook].
//
// Each call of a method is one command, however many requests it needs. A scan ends with its loop. Receiving a message
// is not a command, and neither is background work such as the renewal of a lock.
type Trace struct {
	// Name is the Redis command in capitals, such as "SET" for [Client.Put], or "COMMAND" if there is no such command.
	// Other methods have the names ADMIN, BATCH, DO, DOWNLOAD, LOCK, MIRROR, SCAN, STATUS, SUBMIT, SYNC, TRANSACTION,
	// TRYLOCK, UNLOCK, UPLOAD, WATCH and WATCHKEYS. A name never contains a key or a value.
	Name string
	// Start is when the command began.
	Start time.Time
	// Duration is how long it took, with all attempts and waits.
	Duration time.Duration
	// Attempts is how often the command was sent, so it is 1 without retries and 0 if nothing was sent, as for a read that
	// a [Mirror] has answered. If the command has several requests, the request with the most attempts counts. Each restart of a
	// transaction after a conflict, or of [Client.Lock], adds one. ADMIN, MIRROR, STATUS and changes of subscriptions do not count
	// attempts, and report 0.
	Attempts int
	// Err is the error that the method returns. Its text may contain keys and values, but the Code of an [*Error]
	// does not.
	Err error
	// Commands lists the commands of a batch, or of a transaction's last attempt.
	Commands []TracedCommand
}

// A TracedCommand is one command of a batch or transaction in a [Trace].
type TracedCommand struct {
	Name string
	Err  error
}

// A tracer collects the [Trace] of one command. A nil tracer does nothing.
type tracer struct {
	ctx      context.Context
	hook     func(context.Context, Trace)
	trace    Trace
	earlier  int // the attempts before the last restart
	commands []*command
	view     Client
}

// startTrace begins a command, and returns the client on which it must run. That client counts attempts, and hides the
// commands that are only steps of this one. It is for one goroutine, and must not be used after [tracer.end].
func (c *Client) startTrace(ctx context.Context, name string) (*Client, *tracer) {
	if c.hook == nil {
		return c, nil
	}
	t := &tracer{ctx: ctx, hook: c.hook, view: *c, trace: Trace{Name: strings.ToUpper(name), Start: time.Now()}}
	t.view.hook, t.view.tracer = nil, t
	return &t.view, t
}

// noteCalls counts the attempts of calls that are done.
func (t *tracer) noteCalls(calls ...*Call) {
	if t == nil {
		return
	}
	for _, call := range calls {
		if attempts := call.Attempts(); attempts > 0 {
			t.trace.Attempts = max(t.trace.Attempts, t.earlier+attempts)
		}
	}
}

// noteRestart makes the attempts of later calls add to the attempts so far.
func (t *tracer) noteRestart() {
	if t != nil {
		t.earlier = t.trace.Attempts
	}
}

func (t *tracer) noteCommands(commands []*command) {
	if t != nil {
		t.commands = commands
	}
}

// end calls the hook, and returns err.
func (t *tracer) end(err error) error {
	if t != nil {
		t.report(err)
	}
	return err
}

func (t *tracer) report(err error) {
	t.trace.Duration, t.trace.Err = time.Since(t.trace.Start), err
	for _, cmd := range t.commands {
		traced := TracedCommand{Name: strings.ToUpper(cmd.name), Err: cmd.err}
		if !cmd.done { // it has met a conflict, and the next attempt has failed before it queued commands
			traced.Err = err
		}
		t.trace.Commands = append(t.trace.Commands, traced)
	}
	t.hook(t.ctx, t.trace)
}

// traceSubmitted makes a call report to the hook before its Done runs.
func (c *Client) traceSubmitted(call *Call) {
	_, t := c.startTrace(context.Background(), "SUBMIT")
	done := call.Done
	call.Done = func(call *Call) {
		call.Done = done // its owner may submit the call again
		t.noteCalls(call)
		t.end(call.Err)
		if done != nil {
			done(call)
		}
	}
}
