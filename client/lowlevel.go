package client

import (
	"context"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// Do runs low-level operations together, and returns one result for each. The results' bytes must not be
// changed. To run a Redis command, use [Client.Command]. A [Config.Database] other than 0 replaces
// the DB of each operation.
//
// Each operation succeeds or fails by itself: while memory is full, a Put has the code [store.OutOfMemory], and a Delete
// beside it takes effect. After a [store.Begin], neither takes effect.
//
// If the keys are in several partitions, a full partition refuses all operations. The results for keys that such a
// call writes have the Version zero, because the version is assigned later. Read the key to get it.
func (c *Client) Do(ctx context.Context, ops ...store.Op) ([]store.Result, error) {
	c, t := c.startTrace(ctx, "DO")
	results, err := c.run(ctx, &Call{Ops: ops})
	return results, t.end(err)
}

// A Call is a group of low-level operations for [Client.Submit]. Set its Ops and Done, and read its Results and Err
// when Done is called. [router.Call] describes all fields. Most programs use a [Batch] instead.
type Call = router.Call

// Submit starts low-level calls and does not wait for them. Each call's Done runs when the call has ended. Calls may
// take effect in any order, unless they have the same Stream and share a key.
func (c *Client) Submit(calls []*Call) {
	for _, call := range calls {
		c.inSession(call)
		if c.hook != nil {
			c.traceSubmitted(call)
		}
		if c.isUser {
			convertDenialWhenDone(call)
		}
	}
	c.router.Submit(calls)
}

// Unblock ends the wait of a submitted blocking call as its timeout would. The call must not be submitted again.
func (c *Client) Unblock(call *Call) { c.router.Unblock(call) }

// Map returns the newest cluster map that the client has seen: the nodes, and where the partitions are. It must not be
// changed.
func (c *Client) Map() wire.ClusterMap { return c.router.Map() }

// First returns the node that responded at one of the addresses given to [New].
func (c *Client) First() actors.NodeID { return c.router.First() }

// Status returns the state of one node's replicas. Like [Client.Admin], it is denied to a client with [Config.User].
func (c *Client) Status(ctx context.Context, id actors.NodeID) (wire.NodeStatus, error) {
	return c.StatusWithSizes(ctx, id, nil)
}

// StatusWithSizes is [Client.Status], and also asks the node to measure the keys with some prefixes, as it does for the
// cluster's prefix rules.
func (c *Client) StatusWithSizes(ctx context.Context, id actors.NodeID, prefixes []string) (wire.NodeStatus, error) {
	c, t := c.startTrace(ctx, "STATUS")
	status, err := c.router.StatusWithSizes(ctx, id, prefixes)
	convertDenial(err)
	return status, t.end(err)
}

// Admin changes the cluster's members or settings, and returns the resulting cluster map. The zero command only reads
// the map. The error is a [*directory.Refusal] or an [*Error]. Every command is safe to repeat.
func (c *Client) Admin(ctx context.Context, command directory.Command) (ring.Map, error) {
	c, t := c.startTrace(ctx, "ADMIN")
	m, err := c.router.Admin(ctx, command)
	convertDenial(err)
	return m, t.end(err)
}
