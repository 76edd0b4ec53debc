package client

import (
	"context"
	"slices"

	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/kv/store"
)

// BLPop removes and returns the first element of the first list that has one. If all lists are empty, it waits until
// an element arrives or ctx ends.
//
// Canceling ctx does not lose an element. If a pop is in flight at that moment, BLPop waits for it and returns the
// element without an error. Otherwise the error matches both [ErrUnavailable] and the context's error, and nothing was
// removed. The error is [ErrUnknown] only if the client is closed during a pop, or if the partition is then unreachable
// for five minutes, or for [Config.Timeout] after ctx has ended. [Client.BLMove] keeps the element even in those cases,
// and when your process crashes.
func (c *Client) BLPop(ctx context.Context, keys ...string) (key, element string, err error) {
	return c.popList(ctx, "BLPOP", keys)
}

// BRPop is like [Client.BLPop] for the last element of a list.
func (c *Client) BRPop(ctx context.Context, keys ...string) (key, element string, err error) {
	return c.popList(ctx, "BRPOP", keys)
}

// BLMove is like [Client.LMove], but waits for an element as [Client.BLPop] does.
func (c *Client) BLMove(ctx context.Context, source, destination string, from, to Side) (element string, err error) {
	v, err := c.block(ctx, "BLMOVE", source, destination, string(from), string(to), noTimeout)
	return asString(v), err
}

// BZPopMin is like [Client.BLPop] for the member of a sorted set with the lowest score.
func (c *Client) BZPopMin(ctx context.Context, keys ...string) (key string, member Z, err error) {
	return c.popSortedSet(ctx, "BZPOPMIN", keys)
}

// BZPopMax is like [Client.BLPop] for the member of a sorted set with the highest score.
func (c *Client) BZPopMax(ctx context.Context, keys ...string) (key string, member Z, err error) {
	return c.popSortedSet(ctx, "BZPOPMAX", keys)
}

const noTimeout = "0"

func (c *Client) popList(ctx context.Context, name string, keys []string) (key, element string, err error) {
	v, err := c.block(ctx, slices.Concat([]string{name}, keys, []string{noTimeout})...)
	if err != nil {
		return "", "", err
	}
	return asString(v.Items[0]), asString(v.Items[1]), nil
}

func (c *Client) popSortedSet(ctx context.Context, name string, keys []string) (key string, member Z, err error) {
	v, err := c.block(ctx, slices.Concat([]string{name}, keys, []string{noTimeout})...)
	if err != nil {
		return "", Z{}, err
	}
	return asString(v.Items[0]), asZ(reply.Value{Items: v.Items[1:]}), nil
}

// block runs a blocking command. Its reply is null if the command's own timeout has passed.
func (c *Client) block(ctx context.Context, args ...string) (v reply.Value, err error) {
	cmd, _ := newCommand(nil, args)
	c, t := c.startTrace(ctx, cmd.name)
	if cmd.done {
		return v, t.end(cmd.err)
	}
	cmd.decode = func(decoded reply.Value) { v = decoded }
	call := c.inSession(&Call{Ops: cmd.translation.Ops})
	switch results, err := c.router.RunBlocking(ctx, call); {
	case err != nil:
		convertDenial(err)
		cmd.failAs(err)
	case results[0].Code == store.Absent:
		v = reply.Value{Kind: '_', Null: true}
	default:
		cmd.finish(results)
	}
	t.noteCalls(call)
	return v, t.end(cmd.err)
}
