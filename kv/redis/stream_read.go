package redis

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/internal/level"
	"github.com/understudy-kv/understudy/kv/reply"
)

var streamReadCommands = []*Command{
	{Name: "xread", Level: level.Application, Group: "stream", Arity: -4, Flags: ReadOnly | Blocking,
		Keys: KeySpec{Streams: true}, Access: Reads, run: xread, wait: waitForEntries, remote: remoteXread,
		Usage:   "[COUNT count] [BLOCK milliseconds] STREAMS key [key ...] id [id ...]",
		Summary: "Returns the entries of streams after the given IDs, and may block until there are some."},
	{Name: "xreadgroup", Level: level.Application, Group: "stream", Arity: -7, Flags: Write | Blocking,
		Keys: KeySpec{Streams: true}, Access: Reads, run: xread, wait: waitForEntries, remote: remoteXread,
		Usage:   "GROUP group consumer [COUNT count] [BLOCK milliseconds] [NOACK] STREAMS key [key ...] id [id ...]",
		Summary: "Delivers new entries to a consumer of a group, or repeats its pending entries. It may block."},
}

// skimStreamRead returns the keys of XREAD or XREADGROUP, and whether it has the option BLOCK. There are no keys after an
// unknown option.
func skimStreamRead(args [][]byte) (keys [][]byte, block bool) {
	for o := options(args[1:]); len(o) > 0; {
		switch {
		case o.take("streams", 1):
			return o[:len(o)/2], block
		case o.take("block", 1):
			o, block = o[1:], true
		case o.take("count", 1):
			o = o[1:]
		case o.take("group", 2):
			o = o[2:]
		case !o.take("noack", 0):
			return nil, block
		}
	}
	return nil, block
}

// A streamRead holds the arguments of XREAD or XREADGROUP.
type streamRead struct {
	keys, ids       [][]byte
	count           int
	block           bool
	timeout         time.Duration
	grouped, noAck  bool
	group, consumer []byte
}

func (c *call) streamRead() (r streamRead) {
	r.grouped = c.command.Is(Write)
	hasGroup, unbalanced := false, unbalancedRead
	if r.grouped {
		unbalanced = unbalancedGroups
	}
	onlyGrouped := func(option string) {
		if !r.grouped {
			c.failWith(onlyForGroups, option)
		}
	}
	o := options(c.args[1:])
	for !o.take("streams", 1) {
		switch {
		case o.take("block", 1):
			r.block, r.timeout = true, c.blockTimeout(o.next())
		case o.take("count", 1):
			r.count = c.count(o.next())
		case o.take("group", 2):
			onlyGrouped("GROUP")
			hasGroup, r.group, r.consumer = true, o.next(), o.next()
		case o.take("noack", 0):
			onlyGrouped("NOACK")
			r.noAck = true
		default:
			c.fail(SyntaxError)
		}
	}
	c.require(len(o)%2 == 0, unbalanced)
	c.require(hasGroup == r.grouped, missingGroupOption)
	r.keys, r.ids = o[:len(o)/2], o[len(o)/2:]
	if r.count == 0 {
		r.count = math.MaxInt
	}
	return r
}

// blockTimeout parses the milliseconds of BLOCK. It clamps values that would overflow a duration.
func (c *call) blockTimeout(arg []byte) time.Duration {
	n, ok := ParseInt(arg)
	c.require(ok, badBlockTimeout)
	c.require(n >= 0, negativeTimeout)
	c.require(n <= math.MaxInt64-c.env.Now, blockTimeoutTooBig)
	return time.Duration(min(n, math.MaxInt64/int64(time.Millisecond))) * time.Millisecond
}

// newEntries stands for the ID ">".
var newEntries = collection.MaxStreamID

// start checks one of the streams of a read, and returns the ID after which to read.
func (c *call) start(r *streamRead, key, id []byte) streamID {
	s := c.findStream(key)
	if r.grouped {
		c.groupAt(s, key, r.group, " in XREADGROUP with GROUP option")
	}
	switch string(id) {
	case "$":
		c.require(!r.grouped, lastIDWithGroup)
		if s != nil {
			return s.Header().LastID
		}
	case "+":
		c.require(!r.grouped, lastEntryWithGroup)
		if s != nil && s.Length() > 0 {
			c.charge(seekSteps)
			before, _ := s.Last().ID.Previous()
			return before
		}
	case ">":
		c.require(r.grouped, newIDWithoutGroup)
		return newEntries
	default:
		return c.streamID(id)
	}
	return streamID{}
}

// xread implements XREAD and XREADGROUP.
func xread(c *call) {
	r := c.streamRead()
	after := make([]streamID, len(r.keys))
	for i, key := range r.keys {
		after[i] = c.start(&r, key, r.ids[i])
	}
	start, served := len(c.out.Buf), 0
	for i, key := range r.keys {
		if (r.grouped && c.readGroup(&r, key, after[i])) || (!r.grouped && c.readAfter(&r, key, after[i])) {
			served++
		}
	}
	if c.endStreamRead(&r, start, served) && !r.grouped {
		c.reportLastIDs(r.ids, after)
	}
}

// endStreamRead completes a reply that begins at the offset start and has entries from served streams. It reports
// whether the command would block.
func (c *call) endStreamRead(r *streamRead, start, served int) bool {
	switch {
	case served == 0:
		c.wouldBlock = r.block
		c.out.NullArray()
	case c.out.RESP3:
		c.replyBefore(start, func() { c.out.Map(served) })
	default:
		c.replyBefore(start, func() { c.out.Array(served) })
	}
	return c.wouldBlock
}

// replyStreamKey begins the part of a reply that is about one stream.
func (c *call) replyStreamKey(key []byte) {
	if !c.out.RESP3 {
		c.out.Array(2)
	}
	c.out.Bulk(key)
}

// readAfter replies with the entries after an ID, and reports whether there are any.
func (c *call) readAfter(r *streamRead, key []byte, after streamID) bool {
	s := c.findStream(key)
	c.charge(seekSteps)
	if s == nil || s.CountAfter(after, 1) == 0 {
		return false
	}
	from, _ := after.Next()
	c.replyStreamKey(key)
	c.replyRange(s, from, collection.MaxStreamID, r.count, false)
	return true
}

// readGroup delivers new or pending entries of one stream, and reports whether it has replied.
func (c *call) readGroup(r *streamRead, key []byte, after streamID) (replied bool) {
	s := c.findStream(key)
	m := c.member(key, s, c.groupAt(s, key, r.group, ""), r.consumer)
	c.charge(seekSteps)
	switch {
	case after != newEntries:
		c.replyStreamKey(key)
		c.replyArray(func() int { return m.repeatPending(after, r.count) })
		replied = true
	case m.stream.CountAfter(m.group.LastID, 1) > 0:
		c.replyStreamKey(key)
		c.replyArray(func() int { return m.deliverNew(r.count, r.noAck) })
		replied = true
	}
	m.store()
	return replied
}

// deliverNew replies with up to count entries that the group has not delivered, and returns their number.
func (m *member) deliverNew(count int, noAck bool) (n int) {
	progress := m.progressOf(m.stream)
	from, _ := m.group.LastID.Next()
	for e := range m.stream.Entries(from) {
		progress.advance(&m.group, e.ID)
		m.replyEntry(e)
		if !noAck {
			m.own(collection.PendingEntry{ID: e.ID, DeliveredAt: m.env.Now, Deliveries: 1})
			m.consumer.ActiveAt = m.env.Now
		}
		if n++; n == count {
			break
		}
	}
	return n
}

// repeatPending replies with up to count pending entries of the consumer, and returns their number.
func (m *member) repeatPending(after streamID, count int) (n int) {
	from, _ := after.Next()
	for p := range m.stream.OwnedEntries(m.group, m.consumer, from) {
		m.charge(pendingSteps + seekSteps)
		if e, found := m.stream.Entry(p.ID); found {
			p.DeliveredAt, p.Deliveries = m.env.Now, p.Deliveries+1
			m.own(p)
			m.replyEntry(e)
		} else {
			m.out.Array(2)
			m.replyID(p.ID)
			m.out.NullArray()
		}
		if n++; n == count {
			break
		}
	}
	return n
}

// MaxBlockingStreams is how many streams one command may wait for.
const MaxBlockingStreams = 1024

// reportLastIDs sets [Env.Resolved] if there is a $ among the IDs of a read that may wait.
func (c *call) reportLastIDs(ids [][]byte, after []streamID) {
	if len(ids) > MaxBlockingStreams || !slices.ContainsFunc(ids, func(id []byte) bool { return string(id) == "$" }) {
		return
	}
	const idBytes = 48 // with its framing
	c.requireReplyBytes(len(ids) * idBytes)
	c.env.Resolved = make([][]byte, len(ids))
	for i, id := range ids {
		c.env.Resolved[i] = after[i].AppendTo(nil)
		if string(id) == "+" {
			c.env.Resolved[i] = []byte("+")
		}
	}
}

// requireReplyBytes ends the command unless its reply may grow by the given number of bytes.
func (c *call) requireReplyBytes(bytes int) {
	if excess := len(c.out.Buf) + bytes - c.replyEnd; excess > 0 {
		c.refuseReply(excess)
	}
}

// A condition of a [Wait] is one of these bytes, followed by an ID or the name of a group.
const (
	afterID  = 'i'
	forGroup = 'g'
)

func waitForEntries(c *call) Wait {
	r := c.streamRead()
	if !r.block {
		return Wait{}
	}
	w := Wait{Keys: r.keys, Type: collection.StreamType, Timeout: r.timeout, Conditions: make([]string, len(r.keys))}
	for i, arg := range r.ids {
		if r.grouped {
			w.Conditions[i] = string(forGroup) + string(r.group[:min(len(r.group), maxGroupNameBytes)])
		} else {
			id, _ := parseStreamID(arg, 0) // + waits for any entry
			w.Conditions[i] = string(afterID) + id.String()
		}
	}
	return w
}

// Unlimited is what [Available] returns if all waiters can run, because none consumes entries that the others need.
const Unlimited = math.MaxInt

// Available returns how many waiters with one of [Wait.Conditions] should run their commands, given the collection at
// their key, which may be nil. It counts no further than limit.
func Available(c collection.Collection, condition string, limit int) int {
	s, _ := c.(*stream)
	switch {
	case condition == "":
	case condition[0] == afterID:
		if id, _ := parseStreamID([]byte(condition[1:]), 0); s != nil && s.CountAfter(id, 1) > 0 {
			return Unlimited
		}
	case s == nil:
		return Unlimited // all waiters run, and receive an error
	default:
		if g, found := s.Group(condition[1:]); found {
			return s.CountAfter(g.LastID, limit)
		}
		return Unlimited
	}
	return 0
}

// AfterWaiting adjusts the reply of a command that has waited for streams, and whose group existed when it began. The error
// then says that the stream has been replaced, or that the group is gone.
func (c *Command) AfterWaiting(encoded []byte) []byte {
	v, _, err := reply.First(encoded)
	var w reply.Writer
	switch text := string(v.Text); {
	case err != nil || !v.IsError() || !c.Is(Write):
		return encoded
	case text == WrongType:
		w.Error(streamGone)
	case isNoKeyOrGroup(text):
		w.Error(groupGone)
	default:
		return encoded
	}
	return w.Buf
}

// KeyWithoutGroup returns the key whose group is missing, if that is the error in a reply of XREADGROUP. The error does not
// show whether the key still exists.
func KeyWithoutGroup(keys [][]byte, encoded []byte) (key []byte, found bool) {
	for _, key := range keys {
		named := "-" + fmt.Sprintf(noKeyOrGroup, fmt.Sprintf("'%s' or consumer group '", key))
		if bytes.HasPrefix(encoded, []byte(named)) {
			return key, true
		}
	}
	return nil, false
}

// StreamGoneReply returns the error for a consumer whose stream was deleted while it waited.
func StreamGoneReply() []byte { return []byte("-" + streamGone + "\r\n") }

func isNoKeyOrGroup(text string) bool {
	_, matches := loggedError{logged: noKeyOrGroup}.match(text)
	return matches
}
