package streams

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/sim/check"
)

// The checks of streams. The rules are in the section "Streams" of docs/use/redis.md.
const (
	// StreamsKeepEntries requires that an entry is added once, with a rising ID, and that reads skip no entry.
	StreamsKeepEntries = "streams-keep-entries"
	// GroupsDeliverOnce requires that a consumer group delivers each stream entry to one consumer, and then lists the entry as pending
	// for that consumer.
	GroupsDeliverOnce = "groups-deliver-once"
)

// A streamID is the ID of an entry. Zero is below all IDs, and also stands for none.
type streamID struct{ time, sequence uint64 }

func parseStreamID(text string) (id streamID, ok bool) {
	left, right, _ := strings.Cut(text, "-")
	milliseconds, leftErr := strconv.ParseUint(left, 10, 64)
	sequence, rightErr := strconv.ParseUint(right, 10, 64)
	if leftErr != nil || rightErr != nil {
		return streamID{}, false
	}
	return streamID{milliseconds, sequence}, true
}

// String returns the ID as Redis writes it.
func (id streamID) String() string { return fmt.Sprintf("%d-%d", id.time, id.sequence) }

func (id streamID) compare(other streamID) int {
	return cmp.Or(cmp.Compare(id.time, other.time), cmp.Compare(id.sequence, other.sequence))
}

func (id streamID) isBelow(other streamID) bool { return id.compare(other) < 0 }

// A streamEntry has a unique value.
type streamEntry struct {
	id    streamID
	value string
}

// A streamHistory has all commands on one stream, which began empty and has one group.
type streamHistory struct {
	key      string
	adds     []*streamAdd
	removals []streamRemoval
	reads    []*streamRead
	acks     []streamAck
	claims   []streamClaim
	pending  []streamPending
}

// A streamAdd is an XADD. If its outcome is unknown, the check learns its ID from the reads.
type streamAdd struct {
	driver.Timing
	streamEntry
}

// A streamRemoval is an XDEL of the entry only, or a trim of all entries below an ID. An approximate trim may leave
// some of them.
type streamRemoval struct {
	driver.Timing
	only, below streamID
	approximate bool
}

// A streamRead asks for the next count entries.
type streamRead struct {
	driver.Timing
	text    string
	count   int
	entries []streamEntry
	// A read starts after an ID, at $ if onlyNew is set, or at the position of the group if it has a consumer.
	after    streamID
	onlyNew  bool
	consumer string
	parkedAt time.Duration // as in [driver.WaitControl]
}

// A streamAck is an XACK. The field found is set if the entry was pending.
type streamAck struct {
	driver.Timing
	id    streamID
	found bool
}

// A streamClaim is an XCLAIM of the entry only, or an XAUTOCLAIM if only is zero. The field ids has the entries that it
// claimed.
type streamClaim struct {
	driver.Timing
	consumer string
	only     streamID
	ids      []streamID
}

// A streamPending is a list of the pending entries of one consumer, or of all if the consumer is empty.
type streamPending struct {
	driver.Timing
	consumer string
	owners   map[streamID]string
}

// A streamCheck is the state of one check of a history.
type streamCheck struct {
	*streamHistory
	addOf      map[streamID]*streamAdd
	deliveryOf map[streamID]*streamRead
	violations []check.Violation
}

func (h *streamHistory) check() []check.Violation {
	c := &streamCheck{streamHistory: h, addOf: map[streamID]*streamAdd{}, deliveryOf: map[streamID]*streamRead{}}
	for _, r := range h.reads {
		c.checkEntries(r)
	}
	c.checkIDs()
	if len(c.violations) > 0 {
		return c.violations
	}
	for _, r := range h.reads {
		for _, add := range h.adds {
			if r.OK() && add.id != (streamID{}) {
				c.checkRead(r, add)
			}
		}
	}
	c.checkGroup()
	return c.violations
}

func (c *streamCheck) failf(rule string, at time.Duration, format string, args ...any) {
	c.violations = append(c.violations, driver.NewViolation(rule, at, "in %s, %s", c.key, fmt.Sprintf(format, args...)))
}

// checkEntries requires that a read returns entries that were added before, in order.
func (c *streamCheck) checkEntries(r *streamRead) {
	previous := r.after
	for i, entry := range r.entries {
		j := slices.IndexFunc(c.adds, func(add *streamAdd) bool { return add.value == entry.value })
		if j < 0 || !c.adds[j].MayHaveRun() || r.Precedes(c.adds[j].Timing) {
			c.failf(StreamsKeepEntries, r.Ended, "%s returned %v, which had not been added", r.text, entry)
			return
		}
		add := c.adds[j]
		add.id = cmp.Or(add.id, entry.id)
		switch other := c.deliveryOf[entry.id]; {
		case add.id != entry.id:
			c.failf(StreamsKeepEntries, r.Ended, "%s has both the IDs %v and %v", add.value, add.id, entry.id)
		case !previous.isBelow(entry.id) || i >= r.count || (r.onlyNew && add.Precedes(r.Timing)):
			c.failf(StreamsKeepEntries, r.Ended, "%s returned %v, which it had not asked for in this position", r.text, entry)
		case r.consumer != "" && other != nil:
			c.failf(GroupsDeliverOnce, r.Ended, "%v was delivered to %s and to %s", entry, other.consumer, r.consumer)
		case r.consumer != "":
			c.deliveryOf[entry.id] = r
		}
		previous = entry.id
	}
}

// checkIDs requires that IDs are unique, and rise in the order of the additions.
func (c *streamCheck) checkIDs() {
	for _, add := range c.adds {
		if add.id == (streamID{}) && !add.OK() {
			continue
		}
		if c.addOf[add.id] != nil || add.id == (streamID{}) {
			c.failf(StreamsKeepEntries, add.Ended, "%s has the ID %v, which is not its own", add.value, add.id)
		}
		c.addOf[add.id] = add
		for _, earlier := range c.adds {
			if earlier.Precedes(add.Timing) && add.id.isBelow(earlier.id) {
				c.failf(StreamsKeepEntries, add.Ended, "%v was added after %v", add.streamEntry, earlier.streamEntry)
			}
		}
	}
}

// removed reports whether an entry may have been removed before a command, and whether that is certain.
func (c *streamCheck) removed(add *streamAdd, before driver.Timing) (possibly, certainly bool) {
	for _, r := range c.removals {
		if r.only == add.id || add.id.isBelow(r.below) {
			possibly = possibly || (r.MayHaveRun() && !before.Precedes(r.Timing))
			certainly = certainly || (r.Precedes(before) && !r.approximate)
		}
	}
	return possibly, certainly
}

// deliveries returns the read that has delivered an entry, or else all that may have.
func (c *streamCheck) deliveries(id streamID) []*streamRead {
	if r := c.deliveryOf[id]; r != nil {
		return []*streamRead{r}
	}
	return slices.DeleteFunc(slices.Clone(c.reads), func(r *streamRead) bool { return r.consumer == "" || r.Outcome != driver.Unknown })
}

// checkRead requires that a read returns an entry that was in its range, and does not return an entry that had been
// removed.
func (c *streamCheck) checkRead(r *streamRead, add *streamAdd) {
	mayBeRemoved, isRemoved := c.removed(add, r.Timing)
	if slices.Contains(r.entries, add.streamEntry) {
		if isRemoved {
			c.failf(StreamsKeepEntries, r.Ended, "%s returned %v, which had been removed", r.text, add.streamEntry)
		}
		return
	}
	rule, isAfterStart := StreamsKeepEntries, r.after.isBelow(add.id)
	switch {
	case r.consumer != "":
		mayBeEarlier := func(other *streamRead) bool { return !r.Precedes(other.Timing) }
		rule, isAfterStart = GroupsDeliverOnce, !slices.ContainsFunc(c.deliveries(add.id), mayBeEarlier)
	case r.onlyNew: // the read has resolved $ before it was parked
		isAfterStart = (len(r.entries) > 0 && r.entries[0].id.isBelow(add.id)) || (r.parkedAt > 0 && r.parkedAt < add.Began)
	}
	isBeforeEnd := len(r.entries) < r.count && add.Precedes(r.Timing)
	if len(r.entries) > 0 && add.id.isBelow(r.entries[len(r.entries)-1].id) {
		isBeforeEnd = true
	}
	if isAfterStart && isBeforeEnd && !mayBeRemoved {
		c.failf(rule, r.Ended, "%s returned %v, without %v", r.text, r.entries, add.streamEntry)
	}
}

// checkGroup checks everything that acknowledgements, claims and lists have shown of the pending entries.
func (c *streamCheck) checkGroup() {
	acknowledged := map[streamID]bool{}
	for _, ack := range c.acks {
		switch {
		case ack.found && acknowledged[ack.id]:
			c.failf(GroupsDeliverOnce, ack.Ended, "%v was acknowledged twice", ack.id)
		case ack.found:
			acknowledged[ack.id] = true
			c.checkPending(ack.Timing, ack.id, "")
		case ack.OK():
			c.checkNotPending(ack.Timing, ack.id, "")
		}
	}
	for _, claim := range c.claims {
		for _, id := range claim.ids {
			c.checkPending(claim.Timing, id, "")
		}
		if claim.OK() && claim.only != (streamID{}) && len(claim.ids) == 0 {
			c.checkNotPending(claim.Timing, claim.only, "")
		}
	}
	for _, list := range c.pending {
		for _, id := range slices.SortedFunc(maps.Keys(list.owners), streamID.compare) {
			c.checkPending(list.Timing, id, list.owners[id])
		}
		for _, add := range c.adds {
			if _, listed := list.owners[add.id]; list.OK() && !listed {
				c.checkNotPending(list.Timing, add.id, list.consumer)
			}
		}
	}
}

// A streamGrant is a delivery or a claim that may have made a consumer the owner of a pending entry.
type streamGrant struct {
	driver.Timing
	consumer string
}

// grants returns the deliveries and claims of an entry that may have taken effect before a command.
func (c *streamCheck) grants(id streamID, before driver.Timing) (grants []streamGrant) {
	for _, r := range c.deliveries(id) {
		grants = append(grants, streamGrant{r.Timing, r.consumer})
	}
	for _, claim := range c.claims {
		mayInclude := claim.Outcome == driver.Unknown && (claim.only == id || claim.only == streamID{})
		if mayInclude || slices.Contains(claim.ids, id) {
			grants = append(grants, streamGrant{claim.Timing, claim.consumer})
		}
	}
	return slices.DeleteFunc(grants, func(g streamGrant) bool { return before.Precedes(g.Timing) })
}

// checkPending checks a command that found an entry pending. Unless owner is empty, it also checks the entry's owner.
func (c *streamCheck) checkPending(at driver.Timing, id streamID, owner string) {
	mayBeEarlier := func(r *streamRead) bool { return !at.Precedes(r.Timing) }
	isAcknowledged := func(ack streamAck) bool { return ack.id == id && ack.found && ack.Precedes(at) }
	grants := c.grants(id, at)
	mayBeLast := func(g streamGrant) bool {
		isReplaced := func(later streamGrant) bool { return g.Precedes(later.Timing) && later.Precedes(at) }
		return g.consumer == owner && !slices.ContainsFunc(grants, isReplaced)
	}
	switch {
	case !slices.ContainsFunc(c.deliveries(id), mayBeEarlier):
		c.failf(GroupsDeliverOnce, at.Ended, "%v was pending, although it had not been delivered", id)
	case slices.ContainsFunc(c.acks, isAcknowledged):
		c.failf(GroupsDeliverOnce, at.Ended, "%v was pending after its acknowledgement", id)
	case owner != "" && !slices.ContainsFunc(grants, mayBeLast):
		c.failf(GroupsDeliverOnce, at.Ended, "%v was pending for %s, which had not received it last", id, owner)
	}
}

// checkNotPending checks a command that did not find an entry pending for a consumer, or for any consumer if that is
// empty. An entry is pending once the group has passed it, even if the reply to its delivery was lost.
func (c *streamCheck) checkNotPending(at driver.Timing, id streamID, consumer string) {
	add := c.addOf[id]
	hasPassed := func(r *streamRead) bool {
		return r.consumer != "" && r.Precedes(at) && len(r.entries) > 0 && !r.entries[len(r.entries)-1].id.isBelow(id)
	}
	if add == nil || !slices.ContainsFunc(c.reads, hasPassed) {
		return
	}
	mayAcknowledge := func(ack streamAck) bool {
		return ack.id == id && (ack.found || ack.Outcome == driver.Unknown) && !at.Precedes(ack.Timing)
	}
	isForAnother := func(g streamGrant) bool { return consumer != "" && g.consumer != consumer }
	// As in Redis, a claim drops a pending entry that is no longer in the stream.
	mayBeRemoved, _ := c.removed(add, at)
	if !mayBeRemoved && !slices.ContainsFunc(c.acks, mayAcknowledge) && !slices.ContainsFunc(c.grants(id, at), isForAnother) {
		c.failf(GroupsDeliverOnce, at.Ended, "%v was not pending, although the group had passed it and nobody had acknowledged it", id)
	}
}
