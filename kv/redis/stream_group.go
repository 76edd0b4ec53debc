package redis

import (
	"fmt"
	"math"
	"strings"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/internal/level"
)

var streamGroupCommands = []*Command{
	{Name: "xgroup|create", Level: level.Application, Group: "stream", Arity: -5, Flags: Write | DenyOOM,
		Keys: subcommandKey, Access: Inserts, run: xgroupCreate,
		Usage: "key group <id | $> [MKSTREAM] [ENTRIESREAD entries-read]", Summary: "Creates a consumer group."},
	{Name: "xgroup|setid", Level: level.Application, Group: "stream", Arity: -5, Flags: Write,
		Keys: subcommandKey, Access: Updates, run: xgroupSetID,
		Usage: "key group <id | $> [ENTRIESREAD entries-read]", Summary: "Sets the ID after which a consumer group reads."},
	{Name: "xgroup|destroy", Level: level.Application, Group: "stream", Arity: 4, Flags: Write,
		Keys: subcommandKey, Access: Deletes, run: xgroupDestroy,
		Usage: "key group", Summary: "Deletes a consumer group."},
	{Name: "xgroup|createconsumer", Level: level.Application, Group: "stream", Arity: 5, Flags: Write | DenyOOM,
		Keys: subcommandKey, Access: Inserts, run: xgroupCreateConsumer,
		Usage: "key group consumer", Summary: "Adds a consumer to a group."},
	{Name: "xgroup|delconsumer", Level: level.Application, Group: "stream", Arity: 5, Flags: Write,
		Keys: subcommandKey, Access: Deletes, run: xgroupDelConsumer,
		Usage: "key group consumer", Summary: "Deletes a consumer and its pending entries."},
	{Name: "xack", Level: level.Application, Group: "stream", Arity: -4, Flags: Write | Fast | Short,
		Keys: oneKey, Access: Updates, run: xack,
		Usage: "key group id [id ...]", Summary: "Acknowledges pending entries of a consumer group."},
	{Name: "xpending", Level: level.Application, Group: "stream", Arity: -3, Flags: ReadOnly,
		Keys: oneKey, Access: Reads, run: xpending,
		Usage:   "key group [[IDLE min-idle-time] start end count [consumer]]",
		Summary: "Summarizes or lists the pending entries of a consumer group."},
	{Name: "xclaim", Level: level.Application, Group: "stream", Arity: -6, Flags: Write | Fast,
		Keys: oneKey, Access: Updates, run: xclaim,
		Usage: "key group consumer min-idle-time id [id ...] [IDLE ms] [TIME unix-time-milliseconds] " +
			"[RETRYCOUNT count] [FORCE] [JUSTID] [LASTID last-id]",
		Summary: "Gives pending entries to another consumer."},
	{Name: "xautoclaim", Level: level.Application, Group: "stream", Arity: -6, Flags: Write | Fast,
		Keys: oneKey, Access: Deletes, run: xautoclaim,
		Usage:   "key group consumer min-idle-time start [COUNT count] [JUSTID]",
		Summary: "Finds idle pending entries and gives them to another consumer."},
}

const (
	// maxGroupNameBytes limits the names of groups and consumers.
	maxGroupNameBytes = 16 << 10
	// pendingSteps is the cost of finding a pending entry, a group or a consumer. ownSteps is the cost of changing a
	// pending entry in both of its indexes.
	pendingSteps = 2 * lookupSteps
	ownSteps     = 3 * updateSteps
)

// findGroup returns a group of a stream that may be nil.
func (c *call) findGroup(s *stream, name []byte) (g collection.Group, found bool) {
	c.charge(pendingSteps)
	if s == nil || len(name) > maxGroupNameBytes {
		return g, false
	}
	c.charge(len(name) / bytesPerStep)
	return s.Group(string(name))
}

func (c *call) findConsumer(s *stream, g collection.Group, name []byte) (_ collection.Consumer, found bool) {
	c.charge(pendingSteps + len(name)/bytesPerStep)
	return s.Consumer(g, string(name))
}

// cutName shortens an argument that an error quotes. Keys stay whole, because [KeyWithoutGroup] looks for them.
func cutName(arg []byte) []byte { return arg[:min(len(arg), maxGroupNameBytes)] }

// failNaming is failWith for a detail that quotes arguments.
func (c *call) failNaming(text, format string, args ...[]byte) {
	quoted := make([]any, len(args))
	for i, arg := range args {
		quoted[i] = cString(arg)
	}
	detail := fmt.Sprintf(format, quoted...)
	c.requireReplyBytes(len(detail))
	c.failWith(text, detail)
}

// groupAt returns a group of the stream s, which may be nil. If the group is missing, it fails with an error that names
// the key and ends with context.
func (c *call) groupAt(s *stream, key, name []byte, context string) collection.Group {
	g, found := c.findGroup(s, name)
	if !found {
		c.failNaming(noKeyOrGroup, "'%s' or consumer group '%s'"+context, key, cutName(name))
	}
	return g
}

// namedGroup returns the group of a subcommand with the arguments "key group".
func (c *call) namedGroup(s *stream) collection.Group {
	g, found := c.findGroup(s, c.args[3])
	if !found {
		c.failNaming(noGroup, "'%s' for key name '%s'", cutName(c.args[3]), c.args[2])
	}
	return g
}

// requireSubcommandSyntax fails with the subcommand's syntax error unless ok.
func (c *call) requireSubcommandSyntax(ok bool) {
	if !ok {
		container, _, _ := strings.Cut(c.command.Name, "|")
		c.failNaming(badSubcommand, "'%s'. Try "+strings.ToUpper(container)+" HELP.", cutName(c.args[1]))
	}
}

// groupOptions reads the options of XGROUP CREATE or XGROUP SETID.
func (c *call) groupOptions(mayCreate bool) (create bool, read int64) {
	read = unknownPosition
	for o := options(c.args[5:]); len(o) > 0; {
		if mayCreate && o.take("mkstream", 0) {
			create = true
			continue
		}
		c.requireSubcommandSyntax(o.take("entriesread", 1))
		read = c.integer(o.next())
		c.require(read >= unknownPosition, badEntriesRead)
	}
	return create, read
}

// editGroups returns an editable successor of the stream that an XGROUP subcommand names.
func (c *call) editGroups(create bool) *stream {
	s := c.findStream(c.args[2])
	c.charge(updateSteps)
	if s == nil {
		c.require(create, groupWithoutKey)
		return new(stream)
	}
	return collection.Edit(s, c.env.Undo)
}

// A groupKeeper is a [Keyspace] that can hide a change of a stream's consumer groups from WATCH.
type groupKeeper interface {
	SetGroups(key []byte, s *stream)
}

// storeGroups stores a stream whose entries have not changed.
func (c *call) storeGroups(key []byte, s *stream) {
	if keeper, ok := c.keys.(groupKeeper); ok && c.env.Remote == nil {
		keeper.SetGroups(key, s)
	} else {
		c.keys.SetCollection(key, s)
	}
}

func xgroupCreate(c *call) {
	create, read := c.groupOptions(true)
	s := c.editGroups(create)
	c.requireSubcommandSyntax(len(c.args) <= 8)
	id := s.Header().LastID
	if string(c.args[4]) != "$" {
		id = c.streamID(c.args[4])
	}
	c.require(len(c.args[3]) <= maxGroupNameBytes, nameTooLong)
	_, found := c.findGroup(s, c.args[3])
	c.require(!found, groupExists)
	s.SetGroup(collection.Group{Name: string(c.args[3]), LastID: id, Read: read})
	c.storeGroups(c.args[2], s)
	c.notify("xgroup-create", c.args[2])
	c.out.OK()
}

func xgroupSetID(c *call) {
	_, read := c.groupOptions(false)
	s := c.editGroups(false)
	g := c.namedGroup(s)
	c.requireSubcommandSyntax(len(c.args) <= 7)
	g.LastID, g.Read = s.Header().LastID, read
	if string(c.args[4]) != "$" {
		g.LastID = c.streamPosition(c.args[4], 0)
	}
	s.SetGroup(g)
	c.storeGroups(c.args[2], s)
	c.notify("xgroup-setid", c.args[2])
	c.out.OK()
}

func xgroupDestroy(c *call) {
	s := c.editGroups(false)
	g, found := c.findGroup(s, c.args[3])
	if found {
		c.charge(4 * ownSteps)
		s.DeleteGroup(g)
		c.storeGroups(c.args[2], s)
		c.notify("xgroup-destroy", c.args[2])
	}
	c.out.Boolean(found)
}

func xgroupCreateConsumer(c *call) {
	s := c.findStream(c.args[2])
	c.require(s != nil, groupWithoutKey)
	g := c.namedGroup(s)
	_, found := c.findConsumer(s, g, c.args[4])
	if !found {
		c.member(c.args[2], s, g, c.args[4]).store()
	}
	c.out.Boolean(!found)
}

func xgroupDelConsumer(c *call) {
	s := c.editGroups(false)
	g, owned := c.namedGroup(s), 0
	if consumer, found := c.findConsumer(s, g, c.args[4]); found {
		owned = s.OwnedCount(g, consumer)
		c.chargeEach(owned+2, updateSteps)
		s.DeleteConsumer(g, consumer, func(int) { c.env.pace(updateSteps) })
		c.storeGroups(c.args[2], s)
		c.notify("xgroup-delconsumer", c.args[2])
	}
	c.out.Count(owned)
}

func xack(c *call) {
	s, acknowledged := c.findStream(c.args[1]), 0
	if g, found := c.findGroup(s, c.args[2]); found {
		s = collection.Edit(s, c.env.Undo)
		for _, id := range c.streamIDs(c.args[3:]) {
			c.charge(ownSteps)
			if s.DeletePending(g, id) {
				acknowledged++
			}
		}
		if acknowledged > 0 {
			c.storeGroups(c.args[1], s)
		}
	}
	c.out.Count(acknowledged)
}

// A member is a consumer on whose behalf a command changes a stream.
type member struct {
	*call
	key      []byte
	stream   *stream // an editable successor of the stored stream
	group    collection.Group
	consumer collection.Consumer
}

// member returns a consumer and updates its last-seen time. It creates the consumer if necessary.
func (c *call) member(key []byte, s *stream, g collection.Group, name []byte) *member {
	c.require(len(name) <= maxGroupNameBytes, nameTooLong)
	c.charge(2*updateSteps + 2*(len(g.Name)+len(name))/bytesPerStep)
	m := &member{call: c, key: key, stream: collection.Edit(s, c.env.Undo), group: g}
	consumer, found := c.findConsumer(m.stream, g, name)
	m.consumer = consumer
	if !found {
		m.consumer.ActiveAt = -1
		m.stream.SetConsumer(g, &m.consumer)
		c.notify("xgroup-createconsumer", key)
	}
	m.consumer.SeenAt = c.env.Now
	return m
}

// store saves the changed group, consumer and stream.
func (m *member) store() {
	m.stream.SetGroup(m.group)
	m.stream.SetConsumer(m.group, &m.consumer)
	m.storeGroups(m.key, m.stream)
}

// own stores a pending entry and assigns it to this consumer.
func (m *member) own(p collection.PendingEntry) {
	m.charge(ownSteps)
	m.stream.SetPending(m.group, m.consumer, p)
}

// A claim holds the options of XCLAIM or XAUTOCLAIM.
type claim struct {
	minIdle     int64
	deliveredAt int64
	deliveries  int64 // the new delivery count; if negative, the count is incremented unless justID is set
	justID      bool
}

// entryOrDrop returns the entry with an ID. If that entry was deleted, it removes the pending entry too.
func (m *member) entryOrDrop(id streamID) (e collection.StreamEntry, found bool) {
	m.charge(seekSteps + pendingSteps)
	if e, found = m.stream.Entry(id); !found {
		m.charge(ownSteps)
		m.stream.DeletePending(m.group, id)
	}
	return e, found
}

// take assigns a pending entry to this consumer, and adds it to the reply.
func (m *member) take(how claim, p collection.PendingEntry, e collection.StreamEntry) {
	p.DeliveredAt = how.deliveredAt
	if how.deliveries >= 0 {
		p.Deliveries = how.deliveries
	} else if !how.justID {
		p.Deliveries++
	}
	m.own(p)
	m.consumer.ActiveAt = m.env.Now
	if how.justID {
		m.replyID(p.ID)
	} else {
		m.replyEntry(e)
	}
}

// idle returns the milliseconds since a time, or zero if the clock has gone back.
func (c *call) idle(since int64) int64 { return max(c.env.Now-since, 0) }

// claimArgument reads an integer of XCLAIM or XAUTOCLAIM.
func (c *call) claimArgument(arg []byte, what string) int64 {
	n, ok := ParseInt(arg)
	if !ok {
		c.failWith(badArgumentFor, what+" argument for "+strings.ToUpper(c.command.Name))
	}
	return n
}

func xclaim(c *call) {
	key := c.args[1]
	s := c.findStream(key)
	g := c.groupAt(s, key, c.args[2], "")
	how := claim{minIdle: c.claimArgument(c.args[4], "min-idle-time"), deliveredAt: c.env.Now, deliveries: -1}
	var ids []streamID
	o, force := options(c.args[5:]), false
	for ; len(o) > 0; o.next() {
		id, ok := parseStreamID(o[0], 0)
		c.charge(2)
		if !ok {
			break
		}
		ids = append(ids, id)
	}
	lastID := g.LastID
	for len(o) > 0 {
		switch {
		case o.take("force", 0):
			force = true
		case o.take("justid", 0):
			how.justID = true
		case o.take("idle", 1):
			how.deliveredAt = c.env.Now - c.claimArgument(o.next(), "IDLE option")
		case o.take("time", 1):
			how.deliveredAt = c.claimArgument(o.next(), "TIME option")
		case o.take("retrycount", 1):
			how.deliveries = c.claimArgument(o.next(), "RETRYCOUNT option")
		case o.take("lastid", 1):
			lastID = c.streamID(o.next())
		default:
			c.failNaming(badClaimOption, "%s", cutName(o[0]))
		}
	}
	if g.LastID.Less(lastID) {
		g.LastID = lastID
	}
	if how.deliveredAt < 0 || how.deliveredAt > c.env.Now {
		how.deliveredAt = c.env.Now
	}
	m := c.member(key, s, g, c.args[3])
	c.replyArray(func() int { return m.claimEach(ids, how, force) })
	m.store()
}

// claimEach takes the entries with the given IDs that are idle, and with force also those that are not pending.
func (m *member) claimEach(ids []streamID, how claim, force bool) (claimed int) {
	for _, id := range ids {
		e, exists := m.entryOrDrop(id)
		p, pending := m.stream.Pending(m.group, id)
		if !pending {
			p.Deliveries = 1
		}
		if exists && ((pending && m.idle(p.DeliveredAt) >= how.minIdle) || (!pending && force)) {
			m.take(how, p, e)
			claimed++
		}
	}
	return claimed
}

func xautoclaim(c *call) {
	const attemptsPerEntry, maxCount = 10, math.MaxInt64 / 16
	how := claim{minIdle: c.claimArgument(c.args[4], "min-idle-time"), deliveredAt: c.env.Now, deliveries: -1}
	key, from, count := c.args[1], c.intervalStart(c.args[5]), int64(100)
	for o := options(c.args[6:]); len(o) > 0; {
		if o.take("count", 1) {
			count, _ = ParseInt(o.next())
			c.require(count > 0 && count <= maxCount, badClaimCount)
		} else {
			c.require(o.take("justid", 0), SyntaxError)
			how.justID = true
		}
	}
	s := c.findStream(key)
	m := c.member(key, s, c.groupAt(s, key, c.args[2], ""), c.args[3])
	var next streamID
	var dropped []streamID
	start, attempts, claimed := len(c.out.Buf), count*attemptsPerEntry, 0
	for p := range m.stream.PendingEntries(m.group, from) {
		if attempts == 0 || int64(claimed+len(dropped)) == count {
			next = p.ID
			break
		}
		attempts--
		if e, exists := m.entryOrDrop(p.ID); !exists {
			dropped = append(dropped, p.ID)
		} else if c.idle(p.DeliveredAt) >= how.minIdle {
			m.take(how, p, e)
			claimed++
		}
	}
	c.replyBefore(start, func() {
		c.out.Array(3)
		c.replyID(next)
		c.out.Array(claimed)
	})
	c.out.Array(len(dropped))
	for _, id := range dropped {
		c.replyID(id)
	}
	m.store()
}

func xpending(c *call) {
	if len(c.args) == 3 {
		s := c.findStream(c.args[1])
		c.replyPendingSummary(s, c.groupAt(s, c.args[1], c.args[2], ""))
		return
	}
	c.require(len(c.args) >= 6 && len(c.args) <= 9, SyntaxError)
	o, minIdle := options(c.args[3:]), int64(0)
	if o.take("idle", 1) {
		minIdle = c.integer(o.next())
		c.require(len(o) >= 3, SyntaxError)
	}
	count, from, to := c.count(o[2]), c.intervalStart(o[0]), c.intervalEnd(o[1])
	s := c.findStream(c.args[1])
	g := c.groupAt(s, c.args[1], c.args[2], "")
	entries := s.PendingEntries(g, from)
	if len(o) > 3 {
		consumer, _ := c.findConsumer(s, g, o[3]) // an unknown consumer has no entries
		entries = s.OwnedEntries(g, consumer, from)
	}
	c.replyArray(func() (n int) {
		for p := range entries {
			c.charge(pendingSteps)
			if n == count || to.Less(p.ID) {
				break
			}
			if idle := c.idle(p.DeliveredAt); idle >= minIdle {
				c.out.Array(4)
				c.replyID(p.ID)
				c.replyElement(s.Owner(g, p))
				c.out.Integer(idle)
				c.out.Integer(p.Deliveries)
				n++
			}
		}
		return n
	})
}

func (c *call) replyPendingSummary(s *stream, g collection.Group) {
	c.charge(4 * pendingSteps)
	c.out.Array(4)
	c.out.Count(s.PendingCount(g))
	if s.PendingCount(g) == 0 {
		c.out.Null()
		c.out.Null()
		c.out.NullArray()
		return
	}
	first, last := s.PendingBounds(g)
	c.replyID(first)
	c.replyID(last)
	c.replyArray(func() (n int) {
		for consumer := range s.Consumers(g) {
			c.charge(2 * pendingSteps)
			if owned := s.OwnedCount(g, consumer); owned > 0 {
				c.out.Array(2)
				c.replyElement(consumer.Name)
				c.replyElement(fmt.Sprint(owned))
				n++
			}
		}
		return n
	})
}
