package client

import (
	"context"
	"maps"
	"slices"

	"github.com/understudy-kv/understudy/kv/reply"
)

// A Z is a member of a sorted set with its score.
type Z struct {
	Member string
	Score  float64
}

func asZ(v reply.Value) Z    { return Z{asString(v.Items[0]), asFloat(v.Items[1])} }
func asZs(v reply.Value) []Z { return each(v.Items, asZ) }

// ZAdd adds members to a sorted set or updates their scores, and returns how many are new. It accepts [IfAbsent],
// [IfPresent], [IfGreater] and [IfLess], which apply to each member.
func (c *Client) ZAdd(ctx context.Context, key string, scores map[string]float64, opts ...Option) (added int64, err error) {
	return c.NewBatch().ZAdd(key, scores, opts...).run(ctx)
}

// ZAdd queues [Client.ZAdd].
func (b *Batch) ZAdd(key string, scores map[string]float64, opts ...Option) *Result[int64] {
	args := options(opts).after("ZADD", key)
	for _, member := range slices.Sorted(maps.Keys(scores)) {
		args = append(args, ftoa(scores[member]), member)
	}
	return result(b.queueUnless(options(opts).check("IfAbsent IfPresent", "IfGreater IfLess"), args...), asInt)
}

// ZIncrBy adds delta to the score of a member and returns the new score. A missing member counts as 0.
func (c *Client) ZIncrBy(ctx context.Context, key, member string, delta float64) (score float64, err error) {
	return c.NewBatch().ZIncrBy(key, member, delta).run(ctx)
}

// ZIncrBy queues [Client.ZIncrBy].
func (b *Batch) ZIncrBy(key, member string, delta float64) *Result[float64] {
	return result(b.queue("ZINCRBY", key, ftoa(delta), member), asFloat)
}

// ZScore returns the score of a member.
func (c *Client) ZScore(ctx context.Context, key, member string) (score float64, found bool, err error) {
	return c.NewBatch().ZScore(key, member).run(ctx)
}

// ZScore queues [Client.ZScore].
func (b *Batch) ZScore(key, member string) *Optional[float64] {
	return optional(b.queue("ZSCORE", key, member), asFloat)
}

// ZRank returns the position of a member, where 0 is the lowest score. It accepts [Reverse].
func (c *Client) ZRank(ctx context.Context, key, member string, opts ...Option) (rank int64, found bool, err error) {
	return c.NewBatch().ZRank(key, member, opts...).run(ctx)
}

// ZRank queues [Client.ZRank].
func (b *Batch) ZRank(key, member string, opts ...Option) *Optional[int64] {
	name := "ZRANK"
	if options(opts).has("Reverse") {
		name = "ZREVRANK"
	}
	return optional(b.queueUnless(options(opts).check("Reverse"), name, key, member), asInt)
}

// ZRem removes members from a sorted set and returns how many existed.
func (c *Client) ZRem(ctx context.Context, key string, members ...string) (removed int64, err error) {
	return c.NewBatch().ZRem(key, members...).run(ctx)
}

// ZRem queues [Client.ZRem].
func (b *Batch) ZRem(key string, members ...string) *Result[int64] {
	return result(b.queue(append([]string{"ZREM", key}, members...)...), asInt)
}

// ZCard returns the number of members in a sorted set.
func (c *Client) ZCard(ctx context.Context, key string) (int64, error) {
	return c.NewBatch().ZCard(key).run(ctx)
}

// ZCard queues [Client.ZCard].
func (b *Batch) ZCard(key string) *Result[int64] {
	return result(b.queue("ZCARD", key), asInt)
}

// ZRange returns the members from position start to position stop, both included, with their scores. Negative positions
// count from the end, so 0 and -1 select all members. It accepts [Reverse].
func (c *Client) ZRange(ctx context.Context, key string, start, stop int64, opts ...Option) ([]Z, error) {
	return c.NewBatch().ZRange(key, start, stop, opts...).run(ctx)
}

// ZRange queues [Client.ZRange].
func (b *Batch) ZRange(key string, start, stop int64, opts ...Option) *Result[[]Z] {
	args := options(opts).after("ZRANGE", key, itoa(start), itoa(stop), "WITHSCORES")
	return result(b.queueUnless(options(opts).check("Reverse"), args...), asZs)
}

// ZRangeByScore returns the members with scores from min to max, both included. Use [math.Inf] for an open end. It
// accepts [Reverse], [Limit], [ExcludeMin] and [ExcludeMax].
func (c *Client) ZRangeByScore(ctx context.Context, key string, min, max float64, opts ...Option) ([]Z, error) {
	return c.NewBatch().ZRangeByScore(key, min, max, opts...).run(ctx)
}

// ZRangeByScore queues [Client.ZRangeByScore].
func (b *Batch) ZRangeByScore(key string, min, max float64, opts ...Option) *Result[[]Z] {
	given := options(opts)
	from, to := given.bounds(min, max)
	if given.has("Reverse") {
		from, to = to, from
	}
	mistake := given.check("Reverse", "Limit", "ExcludeMin", "ExcludeMax")
	return result(b.queueUnless(mistake, given.after("ZRANGE", key, from, to, "BYSCORE", "WITHSCORES")...), asZs)
}

// ZCount returns the number of members with scores from min to max. It accepts [ExcludeMin] and [ExcludeMax].
func (c *Client) ZCount(ctx context.Context, key string, min, max float64, opts ...Option) (int64, error) {
	return c.NewBatch().ZCount(key, min, max, opts...).run(ctx)
}

// ZCount queues [Client.ZCount].
func (b *Batch) ZCount(key string, min, max float64, opts ...Option) *Result[int64] {
	low, high := options(opts).bounds(min, max)
	return result(b.queueUnless(options(opts).check("ExcludeMin", "ExcludeMax"), "ZCOUNT", key, low, high), asInt)
}

// ZRemRangeByScore removes the members with scores from min to max and returns their number. It accepts [ExcludeMin]
// and [ExcludeMax].
func (c *Client) ZRemRangeByScore(ctx context.Context, key string, min, max float64, opts ...Option) (removed int64, err error) {
	return c.NewBatch().ZRemRangeByScore(key, min, max, opts...).run(ctx)
}

// ZRemRangeByScore queues [Client.ZRemRangeByScore].
func (b *Batch) ZRemRangeByScore(key string, min, max float64, opts ...Option) *Result[int64] {
	low, high := options(opts).bounds(min, max)
	return result(b.queueUnless(options(opts).check("ExcludeMin", "ExcludeMax"), "ZREMRANGEBYSCORE", key, low, high), asInt)
}

// ZPopMin removes and returns the member with the lowest score.
func (c *Client) ZPopMin(ctx context.Context, key string) (member Z, found bool, err error) {
	return c.NewBatch().ZPopMin(key).run(ctx)
}

// ZPopMin queues [Client.ZPopMin].
func (b *Batch) ZPopMin(key string) *Optional[Z] {
	return optional(b.queue("ZPOPMIN", key), asZ)
}

// ZPopMax removes and returns the member with the highest score.
func (c *Client) ZPopMax(ctx context.Context, key string) (member Z, found bool, err error) {
	return c.NewBatch().ZPopMax(key).run(ctx)
}

// ZPopMax queues [Client.ZPopMax].
func (b *Batch) ZPopMax(key string) *Optional[Z] {
	return optional(b.queue("ZPOPMAX", key), asZ)
}

// bounds returns a range of scores as Redis arguments.
func (given options) bounds(min, max float64) (low, high string) {
	low = ftoa(min)
	if given.has("ExcludeMin") {
		low = "(" + low
	}
	high = ftoa(max)
	if given.has("ExcludeMax") {
		high = "(" + high
	}
	return low, high
}
