package client

import (
	"context"
	"fmt"

	"github.com/understudy-kv/understudy/kv/store"
)

// Ping is a health check. It succeeds once every partition has answered a linearizable read, which needs its leader and a
// majority of its replicas. It is retried like any command, and needs no permission. It does not show whether there is memory
// and disk space for writes.
func (c *Client) Ping(ctx context.Context) error {
	c, t := c.startTrace(ctx, "PING")
	for p, call := range c.probePartitions(ctx) {
		if failure, failed := call.Err.(*Error); failed {
			return t.end(&Error{Code: failure.Code, Op: "PING", Err: fmt.Errorf("partition %d: %w", p, failure.Err)})
		}
	}
	return t.end(nil)
}

// probePartitions reads from the leader of each partition. It uses database 0, because another needs a permission.
func (c *Client) probePartitions(ctx context.Context) []*Call {
	calls := make([]*Call, c.Map().Placement().Span())
	for p := range calls {
		calls[p] = &Call{Ops: []store.Op{c.probeOp()}, Partition: p}
	}
	c.router.RunAll(ctx, calls)
	for _, call := range calls {
		convertDenial(call.Err)
	}
	c.tracer.noteCalls(calls...)
	return calls
}
