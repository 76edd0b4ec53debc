package client

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
)

// Set sets the value of a key and reports whether it did, which is always the case without a condition. It accepts one
// of [TTL], [ExpiresAt] and [KeepTTL], and one of [IfAbsent], [IfPresent] and [IfValue]. By default the key does not
// expire.
func (c *Client) Set(ctx context.Context, key, value string, opts ...Option) (stored bool, err error) {
	return c.NewBatch().Set(key, value, opts...).run(ctx)
}

// Set queues [Client.Set].
func (b *Batch) Set(key, value string, opts ...Option) *Result[bool] {
	given := options(opts)
	cmd := b.queueUnless(given.check("TTL ExpiresAt KeepTTL", "IfAbsent IfPresent IfValue"), given.after("SET", key, value)...)
	if o, found := given.find("IfValue"); found {
		cmd.onlyIfValue([]byte(o.value))
	}
	return result(cmd, isNotNull)
}

// Put is [Client.Set] for a byte slice, without options.
func (c *Client) Put(ctx context.Context, key string, value []byte) error {
	_, err := c.oneAs(ctx, "SET", store.Op{Kind: store.Put, Key: []byte(key), Value: value})
	return err
}

// Put queues [Client.Put].
func (b *Batch) Put(key string, value []byte) *Status {
	return &Status{b.queue("SET", key, string(value))}
}

// Get returns the value of a key as bytes. For a value above 64 MiB, the error wraps [ErrLong].
func (c *Client) Get(ctx context.Context, key string) (value []byte, found bool, err error) {
	if v, answered := c.getMirrored(ctx, "GET", key); answered {
		if !v.Found {
			return nil, false, nil
		}
		return []byte(v.Text), true, nil
	}
	r, err := c.oneAs(ctx, "GET", store.Op{Kind: store.Get, Key: []byte(key)})
	return r.Value, err == nil && r.Code == store.OK, err
}

// Get queues [Client.Get].
func (b *Batch) Get(key string) *Optional[[]byte] {
	return optional(b.queue("GET", key), asBytes)
}

// GetString returns the value of a key as a string.
func (c *Client) GetString(ctx context.Context, key string) (value string, found bool, err error) {
	if v, answered := c.getMirrored(ctx, "GET", key); answered {
		return v.Text, v.Found, nil
	}
	return c.NewBatch().GetString(key).run(ctx)
}

// GetString queues [Client.GetString].
func (b *Batch) GetString(key string) *Optional[string] {
	return optional(b.queue("GET", key), asString)
}

// GetSet sets the value of a key, removes its expiry, and returns the previous value.
func (c *Client) GetSet(ctx context.Context, key, value string) (old string, found bool, err error) {
	return c.NewBatch().GetSet(key, value).run(ctx)
}

// GetSet queues [Client.GetSet].
func (b *Batch) GetSet(key, value string) *Optional[string] {
	return optional(b.queue("GETSET", key, value), asString)
}

// GetDel deletes a key and returns its value.
func (c *Client) GetDel(ctx context.Context, key string) (value string, found bool, err error) {
	return c.NewBatch().GetDel(key).run(ctx)
}

// GetDel queues [Client.GetDel].
func (b *Batch) GetDel(key string) *Optional[string] {
	return optional(b.queue("GETDEL", key), asString)
}

// MGet returns the values of those keys that hold a string, as they were at one moment.
func (c *Client) MGet(ctx context.Context, keys ...string) (map[string]string, error) {
	if values, answered := c.mgetMirrored(ctx, keys); answered {
		return values, nil
	}
	return c.NewBatch().MGet(keys...).run(ctx)
}

// MGet queues [Client.MGet].
func (b *Batch) MGet(keys ...string) *Result[map[string]string] {
	return result(b.queue(append([]string{"MGET"}, keys...)...), byName(slices.Clone(keys)))
}

// MSet sets several keys atomically.
func (c *Client) MSet(ctx context.Context, values map[string]string) error {
	return c.NewBatch().MSet(values).run(ctx)
}

// MSet queues [Client.MSet].
func (b *Batch) MSet(values map[string]string) *Status {
	return &Status{b.queue(withPairs(values, "MSET")...)}
}

// CompareAndSet sets a key only if it has the expected value, and reports whether it did. A nil expected value means
// that the key must be absent. The key's expiry is removed.
func (c *Client) CompareAndSet(
	ctx context.Context, key string, expected, value []byte,
) (swapped bool, err error) {
	op := store.Op{Kind: store.Put, Key: []byte(key), Value: value, If: store.IfValue, Expected: expected}
	if expected == nil {
		op.If = store.IfAbsent
	}
	r, err := c.oneAs(ctx, "SET", op)
	return err == nil && r.Code == store.OK, err
}

// CompareAndSet queues [Client.CompareAndSet].
func (b *Batch) CompareAndSet(key string, expected, value []byte) *Result[bool] {
	if expected == nil {
		return b.Set(key, string(value), IfAbsent())
	}
	return b.Set(key, string(value), IfValue(string(expected)))
}

// CompareAndDelete deletes a key only if it has the expected value, and reports whether it did.
func (c *Client) CompareAndDelete(ctx context.Context, key string, expected []byte) (deleted bool, err error) {
	return c.NewBatch().CompareAndDelete(key, expected).run(ctx)
}

// CompareAndDelete queues [Client.CompareAndDelete].
func (b *Batch) CompareAndDelete(key string, expected []byte) *Result[bool] {
	return result(b.queue("GETDEL", key).onlyIfValue(slices.Clone(expected)), equals(string(expected)))
}

// Increment adds delta, which may be negative, to the integer at a key and returns the sum (INCRBY). A missing key
// counts as 0.
func (c *Client) Increment(ctx context.Context, key string, delta int64) (sum int64, err error) {
	r, err := c.oneAs(ctx, "INCRBY", store.Op{Kind: store.Add, Key: []byte(key), Delta: delta})
	return r.Number, err
}

// Increment queues [Client.Increment].
func (b *Batch) Increment(key string, delta int64) *Result[int64] {
	return result(b.queue("INCRBY", key, itoa(delta)), asInt)
}

// IncrementFloat is [Client.Increment] for floating-point numbers (INCRBYFLOAT).
func (c *Client) IncrementFloat(ctx context.Context, key string, delta float64) (sum float64, err error) {
	return c.NewBatch().IncrementFloat(key, delta).run(ctx)
}

// IncrementFloat queues [Client.IncrementFloat].
func (b *Batch) IncrementFloat(key string, delta float64) *Result[float64] {
	return result(b.queue("INCRBYFLOAT", key, ftoa(delta)), asFloat)
}

// Append appends to the value of a key, or creates it, and returns the new length. If that would exceed 8 MiB, the
// error wraps [ErrValueTooLarge].
func (c *Client) Append(ctx context.Context, key string, value []byte) (length int64, err error) {
	r, err := c.oneAs(ctx, "APPEND", store.Op{Kind: store.Append, Key: []byte(key), Value: value})
	return r.Number, err
}

// Append queues [Client.Append].
func (b *Batch) Append(key string, value []byte) *Result[int64] {
	cmd := b.queue("APPEND", key, string(value))
	cmd.translation.Ops[0].Long = false
	return result(cmd, asInt)
}

func equals(expected string) func(reply.Value) bool {
	return func(v reply.Value) bool { return !v.Null && string(v.Text) == expected }
}

// withPairs returns args followed by the keys and values of a map, in an order that is the same in every run.
func withPairs(pairs map[string]string, args ...string) []string {
	for _, name := range slices.Sorted(maps.Keys(pairs)) {
		args = append(args, name, pairs[name])
	}
	return args
}

// oneAs is [Client.one] for an operation that is a whole command, which the hook sees under the given name.
func (c *Client) oneAs(ctx context.Context, name string, op store.Op) (store.Result, error) {
	c, t := c.startTrace(ctx, name)
	result, err := c.one(ctx, op)
	return result, t.end(err)
}

// A singleCall holds the memory of a call with one operation, which is more than half of what a Get would allocate.
type singleCall struct {
	Call
	ops [1]store.Op
}

var singleCalls = sync.Pool{New: func() any { return new(singleCall) }}

// one runs a single operation, and converts unexpected result codes to errors.
func (c *Client) one(ctx context.Context, op store.Op) (store.Result, error) {
	single := singleCalls.Get().(*singleCall)
	call := &single.Call
	call.Ops = append(single.ops[:0], op)
	result, err := c.runOne(ctx, call)
	if call.Contended {
		c.contention.noteWaiters()
	}
	if err == nil && ctx.Err() == nil { // otherwise the router may yet receive its cancellation
		*single = singleCall{}
		singleCalls.Put(single)
	}
	return result, err
}

// runOne is [Client.one] for a call that has its operation already.
func (c *Client) runOne(ctx context.Context, call *Call) (store.Result, error) {
	results, err := c.run(ctx, call)
	if err != nil {
		return store.Result{}, err
	}
	var cause error
	switch results[0].Code {
	case store.NotANumber:
		cause = ErrNotANumber
	case store.Overflow:
		cause = ErrOverflow
	case store.TooLarge:
		cause = ErrValueTooLarge
	case store.WrongType:
		cause = ErrWrongType
	case store.OutOfMemory:
		return store.Result{}, router.NewError(call, Overloaded, replyError(results[0].ErrorText()))
	case store.DiskFull:
		return store.Result{}, router.NewError(call, Overloaded, ErrDiskFull)
	case store.OnlyRanges:
		cause = ErrLong
	default:
		return results[0], nil
	}
	return store.Result{}, router.NewError(call, Invalid, cause)
}
