package redis

import (
	"iter"
	"math"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/internal/level"
)

var streamInfoCommands = []*Command{
	{Name: "xinfo|stream", Level: level.Application, Group: "stream", Arity: -3, Flags: ReadOnly,
		Keys: subcommandKey, Access: Reads, run: xinfoStream,
		Usage: "key [FULL [COUNT count]]", Summary: "Describes a stream."},
	{Name: "xinfo|groups", Level: level.Application, Group: "stream", Arity: 3, Flags: ReadOnly,
		Keys: subcommandKey, Access: Reads, run: xinfoGroups,
		Usage: "key", Summary: "Describes the consumer groups of a stream."},
	{Name: "xinfo|consumers", Level: level.Application, Group: "stream", Arity: 4, Flags: ReadOnly,
		Keys: subcommandKey, Access: Reads, run: xinfoConsumers,
		Usage: "key group", Summary: "Describes the consumers of a group."},
}

// unknownPosition is the [collection.Group.Read] of a group whose number of read entries is unknown.
const unknownPosition = -1

// A progress maps IDs to positions among all entries that were ever added to a stream. Deletions make that impossible
// in the same cases as in Redis.
type progress struct {
	collection.StreamHeader
	length  int64
	firstID streamID
}

func (c *call) progressOf(s *stream) progress {
	c.charge(pendingSteps)
	return progress{s.Header(), int64(s.Length()), s.First().ID}
}

// hasGapFrom reports whether an entry with that ID or a later one may have been deleted.
func (p progress) hasGapFrom(id streamID) bool {
	return p.length > 0 && p.MaxDeletedID != (streamID{}) && !p.MaxDeletedID.Less(id)
}

// position returns how many entries were added up to an ID, or unknownPosition.
func (p progress) position(id streamID) int64 {
	switch {
	case p.Added == 0:
		return 0
	case id == p.LastID, p.length == 0 && id.Less(p.LastID):
		return p.Added
	case p.LastID.Less(id), p.hasGapFrom(p.firstID), id != (streamID{}) && id.Less(p.MaxDeletedID):
		return unknownPosition
	case id.Less(p.firstID):
		return p.Added - p.length
	case id == p.firstID:
		return p.Added - p.length + 1
	}
	return unknownPosition
}

// canCount reports whether a group's lag can be computed from its count of read entries.
func (p progress) canCount(g *collection.Group) bool {
	return g.Read != unknownPosition && !g.LastID.Less(p.firstID) && !p.hasGapFrom(g.LastID)
}

// advance moves a group to the entry that follows its last ID.
func (p progress) advance(g *collection.Group, id streamID) {
	if p.canCount(g) {
		g.Read++
	} else {
		g.Read = p.position(id)
	}
	g.LastID = id
}

// lag returns how many entries a group has yet to deliver, if that is known.
func (p progress) lag(g *collection.Group) (n int64, known bool) {
	switch {
	case p.Added == 0 || p.length == 0:
		return 0, true
	case g.LastID.Less(p.firstID) && p.MaxDeletedID.Less(p.firstID):
		return p.length, true
	case g.Read != unknownPosition && !p.hasGapFrom(g.LastID):
		return p.Added - g.Read, true
	}
	read := p.position(g.LastID)
	return p.Added - read, read != unknownPosition
}

// inspectedStream returns the stream of an XINFO subcommand.
func (c *call) inspectedStream() *stream {
	s := c.findStream(c.args[2])
	c.require(s != nil, NoSuchKey)
	return s
}

func (c *call) replyNumberField(name string, n int64) {
	c.out.Label(name)
	c.out.Integer(n)
}

// replyOptionalField writes null for a number that is not known.
func (c *call) replyOptionalField(name string, n int64, known bool) {
	c.out.Label(name)
	if known {
		c.out.Integer(n)
	} else {
		c.out.Null()
	}
}

func (c *call) replyIDField(name string, id streamID) {
	c.out.Label(name)
	c.replyID(id)
}

func (c *call) replyNameField(name string) {
	c.charge(4 * pendingSteps) // for the counts that follow
	c.out.Label("name")
	c.out.Text(name)
}

// replyProgress writes the three fields that say how far a group has read.
func (c *call) replyProgress(p progress, g collection.Group) {
	c.replyIDField("last-delivered-id", g.LastID)
	c.replyOptionalField("entries-read", g.Read, g.Read != unknownPosition)
	lag, known := p.lag(&g)
	c.replyOptionalField("lag", lag, known)
}

func xinfoGroups(c *call) {
	s := c.inspectedStream()
	p := c.progressOf(s)
	c.out.Array(s.GroupCount())
	for g := range s.Groups() {
		c.out.Map(6)
		c.replyNameField(g.Name)
		c.replyNumberField("consumers", int64(s.ConsumerCount(g)))
		c.replyNumberField("pending", int64(s.PendingCount(g)))
		c.replyProgress(p, g)
	}
}

func xinfoConsumers(c *call) {
	s := c.inspectedStream()
	g := c.namedGroup(s)
	c.out.Array(s.ConsumerCount(g))
	for consumer := range s.Consumers(g) {
		c.out.Map(4)
		c.replyNameField(consumer.Name)
		c.replyNumberField("pending", int64(s.OwnedCount(g, consumer)))
		c.replyNumberField("idle", c.idle(consumer.SeenAt))
		inactive := consumer.ActiveAt
		if inactive >= 0 {
			inactive = c.idle(inactive)
		}
		c.replyNumberField("inactive", inactive)
	}
}

func xinfoStream(c *call) {
	s, o, count := c.inspectedStream(), options(c.args[3:]), 10
	full := o.take("full", 0)
	if full && len(o) == 2 && o.take("count", 1) {
		if n := c.integer(o.next()); n == 0 {
			count = math.MaxInt
		} else if n > 0 {
			count = int(min(n, math.MaxInt))
		}
	}
	c.requireSubcommandSyntax(len(o) == 0)
	p := c.progressOf(s)
	c.charge(seekSteps + 4*pendingSteps)
	if full {
		c.out.Map(9)
	} else {
		c.out.Map(10)
	}
	c.replyNumberField("length", p.length)
	// Our streams have no radix tree. Report one key per block, and one more node than keys, which is the least that
	// such a tree would have.
	c.replyNumberField("radix-tree-keys", int64(s.Blocks()))
	c.replyNumberField("radix-tree-nodes", int64(s.Blocks())+1)
	c.replyIDField("last-generated-id", p.LastID)
	c.replyIDField("max-deleted-entry-id", p.MaxDeletedID)
	c.replyNumberField("entries-added", p.Added)
	c.replyIDField("recorded-first-entry-id", p.firstID)
	if !full {
		c.replyNumberField("groups", int64(s.GroupCount()))
		c.replyEntryField("first-entry", s.First())
		c.replyEntryField("last-entry", s.Last())
		return
	}
	c.out.Label("entries")
	c.replyRange(s, streamID{}, collection.MaxStreamID, count, false)
	c.out.Label("groups")
	c.out.Array(s.GroupCount())
	for g := range s.Groups() {
		c.replyFullGroup(s, p, g, count)
	}
}

func (c *call) replyEntryField(name string, e collection.StreamEntry) {
	c.out.Label(name)
	if e.ID == (streamID{}) {
		c.out.Null()
	} else {
		c.replyEntry(e)
	}
}

// replyFullGroup describes a group and its consumers, each with up to count pending entries.
func (c *call) replyFullGroup(s *stream, p progress, g collection.Group, count int) {
	replyPending := func(total int, entries iter.Seq[collection.PendingEntry], withOwner bool) {
		c.replyNumberField("pel-count", int64(total))
		c.out.Label("pending")
		left := min(total, count)
		c.out.Array(left)
		for e := range entries {
			c.charge(pendingSteps)
			if withOwner {
				c.out.Array(4)
				c.replyID(e.ID)
				c.replyElement(s.Owner(g, e))
			} else {
				c.out.Array(3)
				c.replyID(e.ID)
			}
			c.out.Integer(e.DeliveredAt)
			c.out.Integer(e.Deliveries)
			if left--; left == 0 {
				break
			}
		}
	}
	c.out.Map(7)
	c.replyNameField(g.Name)
	c.replyProgress(p, g)
	replyPending(s.PendingCount(g), s.PendingEntries(g, streamID{}), true)
	c.out.Label("consumers")
	c.out.Array(s.ConsumerCount(g))
	for consumer := range s.Consumers(g) {
		c.out.Map(5)
		c.replyNameField(consumer.Name)
		c.replyNumberField("seen-time", consumer.SeenAt)
		c.replyNumberField("active-time", consumer.ActiveAt)
		replyPending(s.OwnedCount(g, consumer), s.OwnedEntries(g, consumer, streamID{}), false)
	}
}
