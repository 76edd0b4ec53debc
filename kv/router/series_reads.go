package router

import (
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/store"
)

// A series of reads runs like any other read of several keys, as long as all of them succeed at once with short results.
// Otherwise its commands need their own memory, retries and outcomes. Only the caller can give them memory, so the series waits
// in awaitingDivision, and the caller replaces it by one call for each command.

// SuitsReadSeries reports whether an operation may be part of a [Call.Series] of reads: it reads one valid key, and its work does
// not depend on the size of a collection.
func SuitsReadSeries(o *store.Op) bool {
	if len(o.Key) > store.MaxKeyBytes {
		return false
	}
	if o.Kind != store.Do {
		return !o.IsWrite() && o.Batchable() && !o.Keyless()
	}
	c := redis.Lookup(o.Args)
	return o.Batchable() && o.Quick() && c.Is(redis.ReadOnly) && !c.Is(redis.Counted) && c.Keys.First == 1 && c.Keys.Last == 1
}

func (c *Call) isReadSeries() bool { return c.Series && !c.write }

// mustDivide reports whether c is a series of reads that has failed once, or whose commands may have different outcomes.
func (c *Call) mustDivide() bool {
	if !c.isReadSeries() {
		return false
	}
	hasFailed := c.bounced || c.unbatched || c.inRound || c.lackingBytes > 0 || c.unreservedBytes > 0
	spans := c.home == c.actor.coordinator
	return hasFailed || (spans && slices.ContainsFunc(c.actor.partitions, (*partition).lacksLeader))
}

// outgrowsSeries reports whether c is a series of reads whose results are incomplete, or so long that a caller may
// have to handle them one by one.
func (c *Call) outgrowsSeries(results []store.Result) bool {
	if !c.isReadSeries() {
		return false
	}
	bytes := 0
	for i := range results {
		if code := results[i].Code; code == store.TooLarge || code == store.OnlyRanges {
			return true
		}
		bytes += len(results[i].Value)
	}
	return bytes > max(c.ReplyBytes, c.actor.config.Scale.Bytes(store.MaxValueBytes))
}

// awaitDivision asks the caller to divide a series of reads.
func (c *Call) awaitDivision() {
	ask := c.NeedsDivision
	if ask == nil {
		report, bytes := c.NeedsRoom, max(c.ReplyBytes, 1)
		ask = func() { report(bytes) }
	}
	c.askCaller(awaitingDivision, ask)
}

// A division is the message of [Call.Divide].
type division struct {
	series  *Call
	earlier []*Call
}

// String gives the length of the series.
func (d division) String() string { return fmt.Sprintf("Divide %d reads", len(d.earlier)+1) }

// Divide continues a series of reads that has reported [Call.NeedsDivision], and returns at once. The caller passes a new call
// for each operation but the last. These calls run first, in their order and with the settings of the series. The series
// itself becomes the call of its last operation. Each call gets an equal part of ReplyBytes, and must not be submitted again.
func (c *Call) Divide(earlier []*Call) {
	c.client.takeOver(earlier)
	if !c.client.queue.sendNow(division{c, earlier}) {
		failClosed(earlier)
	}
}

// divideReads handles a [Call.Divide].
func (a *Actor) divideReads(d division) {
	c := d.series
	if c.actor != a { // it has failed meanwhile
		failure := c.Err.(*Error)
		c.Ops = c.Ops[len(d.earlier):]
		for _, single := range d.earlier {
			single.Err = single.newError(failure.Code, failure.Err)
			single.Done(single)
		}
		return
	}
	a.note(markReadsDivided)
	c.moveTo(awaitingStream)
	c.advanced()
	c.home.pending.remove(c)
	c.Series, c.ReplyBytes = false, c.ReplyBytes/len(c.Ops)
	c.Ops, c.form = c.Ops[len(d.earlier):], form{}
	for _, single := range d.earlier {
		single.begin(a)
		single.inherit(c, asSingleRead)
		single.shareDeadline(c)
		single.moveTo(awaitingStream)
		a.routeSingle(single)
		a.addDependent(single)
		a.pending++
	}
	a.routeSingle(c)
	a.streams.insertBefore(c, d.earlier)
	a.release(d.earlier[0])
}
