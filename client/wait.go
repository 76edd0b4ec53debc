package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// redialInterval is the shortest pause between two attempts to reach a cluster that is starting.
const redialInterval = 100 * time.Millisecond

// awaitCluster is [New] with [Config.WaitForCluster].
func (c Config) awaitCluster(ctx context.Context) (*Client, error) {
	ctx, cancel := context.WithTimeout(ctx, c.WaitForCluster)
	defer cancel()
	client, err := c.redial(ctx)
	if err != nil {
		return nil, err
	}
	if err := client.awaitLeaders(ctx); err != nil {
		client.Close()
		return nil, fmt.Errorf("client: a node answers, but waiting for leaders failed: %w", err)
	}
	return client, nil
}

// redial connects until a node answers, ctx ends, or an error shows that waiting cannot help.
func (c Config) redial(ctx context.Context) (*Client, error) {
	var failure error
	for attempts := 1; ; attempts++ {
		client, err := c.dial(ctx)
		if !errors.Is(err, ErrUnavailable) {
			return client, err
		}
		if failure == nil && c.Log != nil {
			c.Log.Info("waiting for the cluster", "error", err)
		}
		if failure == nil || ctx.Err() == nil { // an interrupted attempt explains less than the previous attempt
			failure = err
		}
		if !sleep(ctx, redialInterval+backoff(attempts)) {
			return nil, fmt.Errorf("%w; stopped waiting: %w", failure, context.Cause(ctx))
		}
	}
}

// awaitLeaders waits until every partition has answered a read, or ctx ends. At a deadline, it fails only if no partition
// has answered, so that one lost partition does not keep programs from starting.
func (c *Client) awaitLeaders(ctx context.Context) error {
	calls := c.probePartitions(ctx)
	if slices.ContainsFunc(calls, func(call *Call) bool { return call.Err == nil }) {
		if errors.Is(ctx.Err(), context.Canceled) {
			return &Error{Code: Unavailable, Op: "connect", Err: context.Cause(ctx)}
		}
		return nil
	}
	return renamed(calls[0].Err, "connect", "")
}
