package client

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/reply"
)

// A StreamEntry is an entry of a stream. Its ID looks like "1700000000000-0".
type StreamEntry struct {
	ID string
	// Fields is nil for a pending entry that was deleted from its stream.
	Fields map[string]string
}

func asEntry(v reply.Value) StreamEntry {
	if v.Items[1].Null {
		return StreamEntry{ID: asString(v.Items[0])}
	}
	return StreamEntry{asString(v.Items[0]), asMap(v.Items[1])}
}

func asEntries(v reply.Value) []StreamEntry { return each(v.Items, asEntry) }

func asEntriesByKey(v reply.Value) map[string][]StreamEntry {
	m := make(map[string][]StreamEntry, len(v.Items)/2)
	for pair := range slices.Chunk(v.Items, 2) {
		m[asString(pair[0])] = asEntries(pair[1])
	}
	return m
}

// EntryID gives a new stream entry an ID, which must be greater than all earlier ones.
func EntryID(id string) Option { return Option{name: "EntryID", value: id} }

// MaxLen trims a stream to its newest n entries.
func MaxLen(n int64) Option { return Option{name: "MaxLen", words: []string{"MAXLEN", itoa(n)}} }

// MinID trims the entries with smaller IDs from a stream.
func MinID(id string) Option { return Option{name: "MinID", words: []string{"MINID", id}} }

// Approximate lets [MaxLen] or [MinID] keep up to 99 more entries, and remove at most 10,000 at a time (~).
func Approximate() Option { return Option{name: "Approximate"} }

// Count returns at most n entries of each stream.
func Count(n int64) Option {
	o := Option{name: "Count", words: []string{"COUNT", itoa(n)}}
	if n <= 0 {
		o.err = fmt.Errorf("the count is %d; it must be positive", n)
	}
	return o
}

// Block makes a read of streams wait until there is an entry or its context ends, as described at [Client.BLPop].
// It cannot be used in a batch or transaction.
func Block() Option { return Option{name: "Block", words: []string{"BLOCK", noTimeout}} }

// NoAck delivers entries without recording them as pending.
func NoAck() Option { return Option{name: "NoAck", words: []string{"NOACK"}} }

// trimWords returns the arguments for the options that trim a stream.
func (given options) trimWords() (words []string, err error) {
	o, found := given.find("MaxLen")
	if !found {
		o, found = given.find("MinID")
	}
	switch {
	case !given.has("Approximate"):
		return o.words, nil
	case !found:
		return nil, errors.New("the option Approximate needs MaxLen or MinID")
	}
	return []string{o.words[0], "~", o.words[1]}, nil
}

// XAdd appends an entry to a stream and returns its ID. It accepts [EntryID], [MaxLen], [MinID], [Approximate] and
// [IfPresent]. With IfPresent, the ID is empty if the stream does not exist.
func (c *Client) XAdd(ctx context.Context, key string, fields map[string]string, opts ...Option) (id string, err error) {
	return c.NewBatch().XAdd(key, fields, opts...).run(ctx)
}

// XAdd queues [Client.XAdd].
func (b *Batch) XAdd(key string, fields map[string]string, opts ...Option) *Result[string] {
	given, id := options(opts), "*"
	trim, mistake := given.trimWords()
	args := append([]string{"XADD", key}, trim...)
	if given.has("IfPresent") {
		args = append(args, "NOMKSTREAM")
	}
	if o, found := given.find("EntryID"); found {
		id = o.value
	}
	mistake = errors.Join(given.check("EntryID", "MaxLen MinID", "Approximate", "IfPresent"), mistake)
	return result(b.queueUnless(mistake, withPairs(fields, append(args, id)...)...), asString)
}

// XTrim removes the oldest entries of a stream and returns their number. It needs [MaxLen] or [MinID], and accepts
// [Approximate].
func (c *Client) XTrim(ctx context.Context, key string, opts ...Option) (removed int64, err error) {
	return c.NewBatch().XTrim(key, opts...).run(ctx)
}

// XTrim queues [Client.XTrim].
func (b *Batch) XTrim(key string, opts ...Option) *Result[int64] {
	trim, mistake := options(opts).trimWords()
	if trim == nil {
		mistake = errors.New("the option MaxLen or MinID is required")
	}
	mistake = errors.Join(options(opts).check("MaxLen MinID", "Approximate"), mistake)
	return result(b.queueUnless(mistake, append([]string{"XTRIM", key}, trim...)...), asInt)
}

// XDel deletes entries and returns how many existed.
func (c *Client) XDel(ctx context.Context, key string, ids ...string) (deleted int64, err error) {
	return c.NewBatch().XDel(key, ids...).run(ctx)
}

// XDel queues [Client.XDel].
func (b *Batch) XDel(key string, ids ...string) *Result[int64] {
	return result(b.queue(append([]string{"XDEL", key}, ids...)...), asInt)
}

// XLen returns the number of entries in a stream.
func (c *Client) XLen(ctx context.Context, key string) (int64, error) {
	return c.NewBatch().XLen(key).run(ctx)
}

// XLen queues [Client.XLen].
func (b *Batch) XLen(key string) *Result[int64] { return result(b.queue("XLEN", key), asInt) }

// XRange returns the entries with IDs from start to end. The IDs "-" and "+" stand for the ends of the stream, and a
// leading "(" excludes an ID. It accepts [Count], and [Reverse] to begin at the end.
func (c *Client) XRange(ctx context.Context, key, start, end string, opts ...Option) ([]StreamEntry, error) {
	return c.NewBatch().XRange(key, start, end, opts...).run(ctx)
}

// XRange queues [Client.XRange].
func (b *Batch) XRange(key, start, end string, opts ...Option) *Result[[]StreamEntry] {
	args := []string{"XRANGE", key, start, end}
	if options(opts).has("Reverse") {
		args = []string{"XREVRANGE", key, end, start}
	}
	count, _ := options(opts).find("Count")
	return result(b.queueUnless(options(opts).check("Count", "Reverse"), append(args, count.words...)...), asEntries)
}

// XRead returns the entries after an ID for each stream in after, leaving out the streams that have none. The ID "$"
// stands for the last one so far. It accepts [Count] and [Block].
func (c *Client) XRead(ctx context.Context, after map[string]string, opts ...Option) (map[string][]StreamEntry, error) {
	args, mistake := xreadArgs(after, opts)
	return c.readStreams(ctx, args, mistake, opts)
}

// XRead queues [Client.XRead].
func (b *Batch) XRead(after map[string]string, opts ...Option) *Result[map[string][]StreamEntry] {
	args, mistake := xreadArgs(after, opts)
	return result(b.queueUnless(mistake, args...), asEntriesByKey)
}

func xreadArgs(after map[string]string, given options) ([]string, error) {
	return withStreams(given.after("XREAD"), after), given.check("Count", "Block")
}

func withStreams(args []string, after map[string]string) []string {
	keys := slices.Sorted(maps.Keys(after))
	args = append(append(args, "STREAMS"), keys...)
	for _, key := range keys {
		args = append(args, after[key])
	}
	return args
}

func (c *Client) readStreams(ctx context.Context, args []string, mistake error, given options) (map[string][]StreamEntry, error) {
	if mistake != nil || !given.has("Block") {
		return result(c.NewBatch().queueUnless(mistake, args...), asEntriesByKey).run(ctx)
	}
	v, err := c.block(ctx, args...)
	if err != nil {
		return nil, err
	}
	return asEntriesByKey(v), nil
}

// XReadGroup is like [Client.XRead] for a consumer of a group. The ID ">" asks for entries that the group has not
// delivered yet. They stay pending until [Client.XAck]. Any other ID repeats the consumer's pending entries after it.
// It accepts [Count], [Block] and [NoAck].
func (c *Client) XReadGroup(
	ctx context.Context, group, consumer string, after map[string]string, opts ...Option,
) (map[string][]StreamEntry, error) {
	args, mistake := xreadGroupArgs(group, consumer, after, opts)
	return c.readStreams(ctx, args, mistake, opts)
}

// XReadGroup queues [Client.XReadGroup].
func (b *Batch) XReadGroup(group, consumer string, after map[string]string, opts ...Option) *Result[map[string][]StreamEntry] {
	args, mistake := xreadGroupArgs(group, consumer, after, opts)
	return result(b.queueUnless(mistake, args...), asEntriesByKey)
}

func xreadGroupArgs(group, consumer string, after map[string]string, given options) ([]string, error) {
	return withStreams(given.after("XREADGROUP", "GROUP", group, consumer), after), given.check("Count", "Block", "NoAck")
}

// XGroupCreate creates a consumer group that delivers the entries after an ID: "0" for all, or "$" for those added
// later. It creates the stream if necessary. If the group exists, the error is a [*RedisError] with the code BUSYGROUP.
func (c *Client) XGroupCreate(ctx context.Context, key, group, after string) error {
	return c.NewBatch().XGroupCreate(key, group, after).run(ctx)
}

// XGroupCreate queues [Client.XGroupCreate].
func (b *Batch) XGroupCreate(key, group, after string) *Status {
	return &Status{b.queue("XGROUP", "CREATE", key, group, after, "MKSTREAM")}
}

// XGroupDestroy deletes a consumer group with its pending entries, and reports whether it existed.
func (c *Client) XGroupDestroy(ctx context.Context, key, group string) (existed bool, err error) {
	return c.NewBatch().XGroupDestroy(key, group).run(ctx)
}

// XGroupDestroy queues [Client.XGroupDestroy].
func (b *Batch) XGroupDestroy(key, group string) *Result[bool] {
	return result(b.queue("XGROUP", "DESTROY", key, group), asBool)
}

// XGroupDelConsumer deletes a consumer, and returns how many pending entries were dropped with it.
func (c *Client) XGroupDelConsumer(ctx context.Context, key, group, consumer string) (pending int64, err error) {
	return c.NewBatch().XGroupDelConsumer(key, group, consumer).run(ctx)
}

// XGroupDelConsumer queues [Client.XGroupDelConsumer].
func (b *Batch) XGroupDelConsumer(key, group, consumer string) *Result[int64] {
	return result(b.queue("XGROUP", "DELCONSUMER", key, group, consumer), asInt)
}

// XAck acknowledges entries, and returns how many were pending.
func (c *Client) XAck(ctx context.Context, key, group string, ids ...string) (acknowledged int64, err error) {
	return c.NewBatch().XAck(key, group, ids...).run(ctx)
}

// XAck queues [Client.XAck].
func (b *Batch) XAck(key, group string, ids ...string) *Result[int64] {
	return result(b.queue(append([]string{"XACK", key, group}, ids...)...), asInt)
}

// A PendingEntry is a stream entry that was delivered to a consumer and is not acknowledged.
type PendingEntry struct {
	ID, Consumer string
	// Idle is the time since the last delivery.
	Idle       time.Duration
	Deliveries int64
}

// XPending returns up to count pending entries of a group, with IDs in a range as for [Client.XRange].
func (c *Client) XPending(ctx context.Context, key, group, start, end string, count int64) ([]PendingEntry, error) {
	return c.NewBatch().XPending(key, group, start, end, count).run(ctx)
}

// XPending queues [Client.XPending].
func (b *Batch) XPending(key, group, start, end string, count int64) *Result[[]PendingEntry] {
	return result(b.queue("XPENDING", key, group, start, end, itoa(count)), func(v reply.Value) []PendingEntry {
		return each(v.Items, func(v reply.Value) PendingEntry {
			idle := time.Duration(asInt(v.Items[2])) * time.Millisecond
			return PendingEntry{asString(v.Items[0]), asString(v.Items[1]), idle, asInt(v.Items[3])}
		})
	})
}

// XClaim gives pending entries to a consumer if they have been idle for minIdle, and returns those that it gave.
func (c *Client) XClaim(ctx context.Context, key, group, consumer string, minIdle time.Duration, ids ...string) ([]StreamEntry, error) {
	return c.NewBatch().XClaim(key, group, consumer, minIdle, ids...).run(ctx)
}

// XClaim queues [Client.XClaim].
func (b *Batch) XClaim(key, group, consumer string, minIdle time.Duration, ids ...string) *Result[[]StreamEntry] {
	return result(b.queue(append([]string{"XCLAIM", key, group, consumer, itoa(minIdle.Milliseconds())}, ids...)...), asEntries)
}

// Claimed is the result of [Client.XAutoClaim].
type Claimed struct {
	Entries []StreamEntry
	// Deleted holds the IDs of pending entries that were no longer in the stream, and are no longer pending.
	Deleted []string
	// Next is the start for the next call. It is "0-0" when all pending entries have been examined.
	Next string
}

// XAutoClaim is like [Client.XClaim] for the pending entries from the ID start on. It takes up to 100 of them, or the
// number given with [Count].
func (c *Client) XAutoClaim(
	ctx context.Context, key, group, consumer string, minIdle time.Duration, start string, opts ...Option,
) (Claimed, error) {
	return c.NewBatch().XAutoClaim(key, group, consumer, minIdle, start, opts...).run(ctx)
}

// XAutoClaim queues [Client.XAutoClaim].
func (b *Batch) XAutoClaim(key, group, consumer string, minIdle time.Duration, start string, opts ...Option) *Result[Claimed] {
	args := options(opts).after("XAUTOCLAIM", key, group, consumer, itoa(minIdle.Milliseconds()), start)
	return result(b.queueUnless(options(opts).check("Count"), args...), func(v reply.Value) Claimed {
		return Claimed{Next: asString(v.Items[0]), Entries: asEntries(v.Items[1]), Deleted: asStrings(v.Items[2])}
	})
}

// A StreamGroup describes a consumer group.
type StreamGroup struct {
	Name, LastDeliveredID string
	Consumers, Pending    int64
	// Lag is how many entries the group has yet to deliver, or -1 if deletions have made that unknown.
	Lag int64
}

// XInfoGroups describes the consumer groups of a stream, which must exist.
func (c *Client) XInfoGroups(ctx context.Context, key string) ([]StreamGroup, error) {
	return c.NewBatch().XInfoGroups(key).run(ctx)
}

// XInfoGroups queues [Client.XInfoGroups].
func (b *Batch) XInfoGroups(key string) *Result[[]StreamGroup] {
	return result(b.queue("XINFO", "GROUPS", key), func(v reply.Value) []StreamGroup { return each(v.Items, asStreamGroup) })
}

func asStreamGroup(v reply.Value) StreamGroup {
	fields := map[string]reply.Value{}
	for pair := range slices.Chunk(v.Items, 2) {
		fields[asString(pair[0])] = pair[1]
	}
	g := StreamGroup{
		Name: asString(fields["name"]), LastDeliveredID: asString(fields["last-delivered-id"]),
		Consumers: asInt(fields["consumers"]), Pending: asInt(fields["pending"]), Lag: asInt(fields["lag"]),
	}
	if fields["lag"].Null {
		g.Lag = -1
	}
	return g
}
