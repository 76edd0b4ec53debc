package peer

import (
	"fmt"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
)

// An Emitting [StateMachine] derives events from its entries: messages, and on demand a list of what has changed. Its
// peer passes the events to the actor [Config.Feed], which serves them to the group's subscribers and tracking clients.
type Emitting interface {
	// TakeEvents returns the events of the entry that was applied last, or nil.
	TakeEvents() any
	// LastMessage returns the stamp of the newest entry with a message, or zero.
	LastMessage() raft.Stamp
	// RecordChanges turns change events on or off. It is called between two entries.
	RecordChanges(on bool)
}

// A Messaging [Emitting] state machine recognizes commands that publish, so that its leader can pace them.
type Messaging interface {
	// HasMessages reports whether a command is known to publish before it runs. It is false for a step.
	HasMessages(command []byte) bool
}

// An Ordering [Emitting] state machine has ordered messages, for which the messages of other groups can wait.
type Ordering interface {
	// LastOrdered returns the stamp of the newest entry with such a message, or zero.
	LastOrdered() raft.Stamp
}

// Emitted carries the events of one entry to the feed.
type Emitted struct {
	Group  raft.GroupID
	Stamp  raft.Stamp
	Events any
	// Result is the entry's result if its client waits for a [Delivered], and otherwise nil.
	Result []byte
}

func (m Emitted) String() string {
	return fmt.Sprintf("Emitted group=%d stamp=%d held=%t", m.Group, m.Stamp, m.Result != nil)
}

// FeedSkips informs the feed that the peer will not emit the messages, or the changes, of the entries up to a stamp.
// The peer emits them for all later entries.
type FeedSkips struct {
	Group   raft.GroupID
	Changes bool
	Through raft.Stamp
	// LastOrdered is the [Ordering.LastOrdered] of the skipped messages.
	LastOrdered raft.Stamp
}

// FeedDemand informs a peer of what its feed needs.
type FeedDemand struct {
	// Followed makes the response to an entry with events wait for a [Delivered].
	Followed bool
	// Changes asks for change events. Each time it becomes true, the peer answers with [FeedSkips].
	Changes bool
	// Paced makes a long command that publishes wait while the long commands in progress add up to Room bytes or more. A burst
	// would otherwise displace messages that are still on their way over a slow link.
	Paced bool
	Room  int
}

// Delivered answers an [Emitted] that has a Result. It carries the result to send to the client instead.
type Delivered struct {
	Stamp  raft.Stamp
	Result []byte
}

func (m Delivered) String() string { return fmt.Sprintf("Delivered stamp=%d", m.Stamp) }

// feedState is what a peer knows about its feed.
type feedState struct {
	demand    FeedDemand
	recording bool // the state machine records changes, and the feed knows since when
}

// receiveDemand records what the feed needs. Recording stops at once, but starts only between two entries.
func (p *Peer) receiveDemand(d FeedDemand) {
	p.feed.demand = d
	if p.feed.recording && !d.Changes {
		p.feed.recording = false
		p.machine.RecordChanges(false)
	}
}

// feedHasCapacity reports whether the feed can take another long command. Commands with held replies count as in progress,
// because the feed's last demand may not include their messages.
func (p *Peer) feedHasCapacity() bool {
	if !p.feed.demand.Paced {
		return true
	}
	capacity := p.feed.demand.Room
	for _, h := range p.held.list {
		capacity -= h.longBytes
	}
	exhaustsCapacity := func(c *command) bool {
		capacity -= c.longBytes
		return capacity <= 0
	}
	return capacity > 0 && !p.commands.anyPending(exhaustsCapacity)
}

// startRecording begins to record changes once the feed wants them and no entry is half applied.
func (p *Peer) startRecording(ctx actors.Context) {
	if f := &p.feed; f.demand.Changes && !f.recording && !p.halfApplied() {
		f.recording = true
		p.machine.RecordChanges(true)
		ctx.Send(p.config.Feed, FeedSkips{Group: p.config.Group, Changes: true, Through: p.appliedStamp})
	}
}

// skipEvents informs the feed of the entries that a snapshot has replaced.
func (p *Peer) skipEvents(ctx actors.Context) {
	p.feed.recording = false
	if last := p.machine.LastMessage(); last != 0 {
		ctx.Send(p.config.Feed, FeedSkips{Group: p.config.Group, Through: last, LastOrdered: p.machine.LastOrdered()})
	}
}

// emit passes the events of the entry that was just applied to the feed. It reports whether the reply to the entry has
// to be held until the feed sends [Delivered].
func (p *Peer) emit(ctx actors.Context, e raft.Entry, result []byte) (holdReply bool) {
	events := p.machine.TakeEvents()
	if events == nil {
		return false
	}
	m := Emitted{Group: p.config.Group, Stamp: e.Stamp, Events: events}
	if p.clientOf(e) != nil && p.feed.demand.Followed && !p.machine.MetLock(result) {
		m.Result = result
	}
	ctx.Send(p.config.Feed, m)
	return m.Result != nil
}
