package client

import (
	"cmp"
	"context"
	"math"
	"time"

	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
)

// Exists reports whether a key exists.
func (c *Client) Exists(ctx context.Context, key string) (bool, error) {
	if v, answered := c.getMirrored(ctx, "EXISTS", key); answered {
		return v.Found, nil
	}
	r, err := c.oneAs(ctx, "EXISTS", c.as("exists", store.Op{Kind: store.Exists, Key: []byte(key)}))
	return r.Number == 1, err
}

// Exists queues [Client.Exists].
func (b *Batch) Exists(key string) *Result[bool] {
	return result(b.queue("EXISTS", key), asBool)
}

// Delete deletes a key of any type and reports whether it existed.
func (c *Client) Delete(ctx context.Context, key string) (existed bool, err error) {
	r, err := c.oneAs(ctx, "DEL", store.Op{Kind: store.Delete, Key: []byte(key)})
	return r.Number == 1, err
}

// Delete queues [Client.Delete].
func (b *Batch) Delete(key string) *Result[bool] {
	return result(b.queue("DEL", key), asBool)
}

// Del deletes several keys atomically and returns how many existed.
func (c *Client) Del(ctx context.Context, keys ...string) (deleted int64, err error) {
	return c.NewBatch().Del(keys...).run(ctx)
}

// Del queues [Client.Del].
func (b *Batch) Del(keys ...string) *Result[int64] {
	return result(b.queue(append([]string{"DEL"}, keys...)...), asInt)
}

// Type returns "string", "list", "set", "zset", "hash" or "stream", or "none" for a missing key.
func (c *Client) Type(ctx context.Context, key string) (string, error) {
	return c.NewBatch().Type(key).run(ctx)
}

// Type queues [Client.Type].
func (b *Batch) Type(key string) *Result[string] {
	return result(b.queue("TYPE", key), asString)
}

// Rename moves a value and its expiry to a new key, replacing what is there. It fails if the key is missing.
func (c *Client) Rename(ctx context.Context, key, newKey string) error {
	return c.NewBatch().Rename(key, newKey).run(ctx)
}

// Rename queues [Client.Rename].
func (b *Batch) Rename(key, newKey string) *Status {
	return &Status{b.queue("RENAME", key, newKey)}
}

// Expire sets the TTL of a key, which must be positive. It reports false if the key is missing or a condition does not
// hold. It accepts [IfNoTTL], [IfHasTTL], [IfGreater] and [IfLess].
func (c *Client) Expire(ctx context.Context, key string, ttl time.Duration, opts ...Option) (changed bool, err error) {
	return c.NewBatch().Expire(key, ttl, opts...).run(ctx)
}

// Expire queues [Client.Expire].
func (b *Batch) Expire(key string, ttl time.Duration, opts ...Option) *Result[bool] {
	return b.expire("PEXPIRE", key, TTL(ttl), opts)
}

// ExpireAt is like [Client.Expire] for a point in time. A time in the past deletes the key.
func (c *Client) ExpireAt(ctx context.Context, key string, at time.Time, opts ...Option) (changed bool, err error) {
	return c.NewBatch().ExpireAt(key, at, opts...).run(ctx)
}

// ExpireAt queues [Client.ExpireAt].
func (b *Batch) ExpireAt(key string, at time.Time, opts ...Option) *Result[bool] {
	return b.expire("PEXPIREAT", key, ExpiresAt(at), opts)
}

func (b *Batch) expire(name, key string, expiry Option, given options) *Result[bool] {
	mistake := cmp.Or(expiry.err, given.check("IfNoTTL IfHasTTL", "IfGreater IfLess"))
	return result(b.queueUnless(mistake, given.after(name, key, expiry.words[1])...), asBool)
}

// Persist removes the expiry of a key and reports whether it had one.
func (c *Client) Persist(ctx context.Context, key string) (changed bool, err error) {
	return c.NewBatch().Persist(key).run(ctx)
}

// Persist queues [Client.Persist].
func (b *Batch) Persist(key string) *Result[bool] {
	return result(b.queue("PERSIST", key), asBool)
}

// NoExpiry is what [Client.TTL] returns for a key that does not expire.
const NoExpiry time.Duration = -1

// TTL returns the time until a key expires, or [NoExpiry].
func (c *Client) TTL(ctx context.Context, key string) (ttl time.Duration, found bool, err error) {
	return c.NewBatch().TTL(key).run(ctx)
}

// TTL queues [Client.TTL].
func (b *Batch) TTL(key string) *Optional[time.Duration] {
	r := &Optional[time.Duration]{command: b.queue("PTTL", key)}
	r.command.decode = func(v reply.Value) {
		switch ms := asInt(v); {
		case ms == -1:
			r.value, r.found = NoExpiry, true
		case ms >= 0:
			r.value, r.found = time.Duration(min(ms, math.MaxInt64/int64(time.Millisecond)))*time.Millisecond, true
		}
	}
	return r
}

// DBSize returns the number of keys in the database. It briefly locks all partitions.
func (c *Client) DBSize(ctx context.Context) (keys int64, err error) {
	results, err := c.everywhere(ctx, "DBSIZE", store.Op{Kind: store.Size})
	for _, r := range results {
		keys += r.Number
	}
	return keys, err
}

// FlushAll atomically deletes all keys in all databases, including locks.
func (c *Client) FlushAll(ctx context.Context) error {
	_, err := c.everywhere(ctx, "FLUSHALL", store.Op{Kind: store.Clear})
	return err
}

// FlushDB atomically deletes all keys in the client's database, including locks.
func (c *Client) FlushDB(ctx context.Context) error {
	_, err := c.everywhere(ctx, "FLUSHDB", store.Op{Kind: store.Clear, OnlyDB: true})
	return err
}

// everywhere runs an operation atomically on all partitions, or on each partition separately below [store.KeyspaceLevel].
func (c *Client) everywhere(ctx context.Context, name string, op store.Op) ([]store.Result, error) {
	c, t := c.startTrace(ctx, name)
	if c.Map().Level < store.KeyspaceLevel {
		results, err := c.onEachPartition(ctx, name, op)
		return results, t.end(err)
	}
	results, err := c.run(ctx, &Call{Ops: []store.Op{op}, Partition: router.Everywhere})
	if err != nil {
		return nil, t.end(renamed(err, name, ""))
	}
	return results, t.end(nil)
}

func (c *Client) onEachPartition(ctx context.Context, name string, op store.Op) (results []store.Result, err error) {
	calls := make([]*Call, c.Map().Partitions())
	for p := range calls {
		calls[p] = &Call{Ops: []store.Op{op}, Partition: p}
	}
	c.runAll(ctx, calls)
	var all outcome
	for _, call := range calls {
		all.add(call.Err, op.IsWrite())
		results = append(results, call.Results...)
	}
	if err := all.err(); err != nil {
		return nil, renamed(err, name, "")
	}
	return results, nil
}
