package router

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
)

// Run submits one call and waits for it. It sets the call's Done and, if ctx has a deadline, its Timeout.
func (c *Client) Run(ctx context.Context, call *Call) ([]store.Result, error) {
	c.RunAll(ctx, []*Call{call})
	return call.Results, call.Err
}

// RunAll is [Client.Run] for one or more calls, which are submitted in order. Each holds its own outcome afterwards.
func (c *Client) RunAll(ctx context.Context, calls []*Call) {
	if err := context.Cause(ctx); err != nil {
		for _, call := range calls {
			call.Results, call.Err = nil, call.newError(Unavailable, err)
		}
		return
	}
	var ended atomic.Int64
	done, n := make(chan struct{}), int64(len(calls))
	count := func(*Call) {
		if ended.Add(1) == n {
			close(done)
		}
	}
	deadline, limited := ctx.Deadline()
	timeout := time.Until(deadline) + time.Second // the context ends first, so that its error is the reported cause
	for _, call := range calls {
		call.Done = count
		if limited {
			call.Timeout = max(timeout, time.Second)
		}
	}
	isAlone := c.callers.Add(1) == 1
	defer c.callers.Add(-1)
	if isAlone && c.visit != nil && isOneShortCall(calls) {
		// Waking a goroutine costs more than sending the call. Concurrent callers pay that price, because their calls then
		// gather and share a packet.
		c.visit(func() { c.Submit(calls) })
	} else {
		c.Submit(calls)
	}
	select {
	case <-done:
	case <-ctx.Done():
		for _, call := range slices.Backward(calls) { // canceling a call would release those that wait behind it
			c.host.Send(c.actor, Cancel{Call: call, Err: context.Cause(ctx)})
		}
		<-done
	}
}

// isOneShortCall reports whether submitting calls is too quick to hold up the actor.
func isOneShortCall(calls []*Call) bool {
	if len(calls) != 1 {
		return false
	}
	bytes, args := sizeOf(calls[0].Ops)
	return bytes+args <= quickBytes
}

// blockingTimeout is how long a blocking call tries to reach a leader. It is well within the life of a session, which
// remembers the element that a pop has taken.
const blockingTimeout = time.Duration(store.SessionTTL) / 2

// RunBlocking runs a blocking Redis command, such as BLPOP, until it has a result or ctx ends. If a pop is under way
// when ctx ends, it waits up to the client's timeout for the outcome, so that the element is returned and not lost.
func (c *Client) RunBlocking(ctx context.Context, call *Call) ([]store.Result, error) {
	if err := context.Cause(ctx); err != nil {
		return nil, call.newError(Unavailable, err)
	}
	done := make(chan struct{})
	call.Block, call.Timeout, call.Done = true, blockingTimeout, func(*Call) { close(done) }
	c.Submit([]*Call{call})
	select {
	case <-done:
		return call.Results, call.Err
	case <-ctx.Done():
	}
	c.Unblock(call)
	select {
	case <-done:
	case <-time.After(c.timeout):
		c.host.Send(c.actor, Cancel{Call: call, Err: context.Cause(ctx)})
		<-done
	}
	if call.Err == nil && call.Results[0].Code == store.Absent {
		return nil, call.newError(Unavailable, context.Cause(ctx))
	}
	return call.Results, call.Err
}
