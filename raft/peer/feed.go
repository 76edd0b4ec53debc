package peer

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
)

// An Emitting [StateMachine] derives events from its entries: messages, and on demand a list of what has changed. Its
// peer passes them to the actor [Config.Feed], which serves them to those who follow the group.
type Emitting interface {
	// TakeEvents returns the events of the entry that was applied last, or nil.
	TakeEvents() any
	// LastMessage returns the stamp of the newest entry with a message, or zero.
	LastMessage() raft.Stamp
	// RecordChanges turns the events about changes on or off, between two entries.
	RecordChanges(on bool)
}

// Emitted brings the feed the events of one entry.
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

// FeedSkips tells the feed that the peer will not emit the messages, or the changes, of the entries up to a stamp. It
// emits those of all later entries.
type FeedSkips struct {
	Group   raft.GroupID
	Changes bool
	Through raft.Stamp
}

// FeedDemand tells a peer what its feed needs.
type FeedDemand struct {
	// Followed makes the response to an entry with events wait for a [Delivered].
	Followed bool
	// Changes asks for the events about changes. Each time that it becomes true, the peer answers with [FeedSkips].
	Changes bool
}

// Delivered answers an [Emitted] that has a Result, with the result to send instead.
type Delivered struct {
	Stamp  raft.Stamp
	Result []byte
}

func (m Delivered) String() string { return fmt.Sprintf("Delivered stamp=%d", m.Stamp) }

type feedState struct {
	demand    FeedDemand
	recording bool           // the state machine records changes, and the feed knows since when
	held      []heldResponse // in the order of the log
}

// A heldResponse waits for two things that come in either order: the feed's result, and the response itself, which
// the waitlist may hold.
type heldResponse struct {
	stamp    raft.Stamp
	to       message.ReturnAddress
	result   []byte
	response *message.Response
}

func (p *Peer) receiveDemand(d FeedDemand) {
	p.feed.demand = d
	if p.feed.recording && !d.Changes {
		p.feed.recording = false
		p.emitting.RecordChanges(false)
	}
}

// startRecording begins to record changes once the feed wants them and no entry is half applied.
func (p *Peer) startRecording(ctx actors.Context) {
	if f := &p.feed; f.demand.Changes && !f.recording && !p.halfApplied() {
		f.recording = true
		p.emitting.RecordChanges(true)
		ctx.Send(p.config.Feed, FeedSkips{Group: p.config.Group, Changes: true, Through: p.appliedStamp})
	}
}

// skipEvents tells the feed about the entries that a snapshot has replaced.
func (p *Peer) skipEvents(ctx actors.Context) {
	p.feed.recording = false
	if last := p.emitting.LastMessage(); last != 0 {
		ctx.Send(p.config.Feed, FeedSkips{Group: p.config.Group, Through: last})
	}
}

// emit passes on the events of an entry that was just applied, before its client is answered.
func (p *Peer) emit(ctx actors.Context, e raft.Entry, result []byte) {
	events := p.emitting.TakeEvents()
	if events == nil {
		return
	}
	m := Emitted{Group: p.config.Group, Stamp: e.Stamp, Events: events}
	if waiting := p.pending.commands; p.feed.demand.Followed && len(waiting) > 0 && waiting[0].index == e.Index && !p.locking.MetLock(result) {
		if c := waiting[0].client; c.PieceBytes == 0 || len(result) <= c.PieceBytes { // a download cannot be changed
			m.Result = result
			p.feed.held = append(p.feed.held, heldResponse{stamp: e.Stamp, to: c.ReturnAddress})
		}
	}
	ctx.Send(p.config.Feed, m)
}

// sendResponse sends a complete response, unless it has to wait for the feed.
func (p *Peer) sendResponse(ctx actors.Context, to message.ReturnAddress, r message.Response) {
	if len(p.feed.held) > 0 && r.Outcome == message.Done {
		i, found := p.findHeld(r.Stamp)
		if found && p.feed.held[i].to == to {
			p.feed.held[i].response = new(r)
			p.releaseIfComplete(ctx, i)
			return
		}
	}
	to.Send(ctx, r)
}

func (p *Peer) receiveDelivered(ctx actors.Context, m Delivered) {
	i, found := p.findHeld(m.Stamp)
	if !found {
		return
	}
	p.feed.held[i].result = m.Result
	p.releaseIfComplete(ctx, i)
	if p.waitlist == nil || len(p.feed.held) > p.config.MaxPending {
		// The waitlist has replaced these responses by those to repeated requests.
		p.feed.held = slices.DeleteFunc(p.feed.held, func(h heldResponse) bool { return h.result != nil })
	}
}

func (p *Peer) findHeld(stamp raft.Stamp) (int, bool) {
	return slices.BinarySearchFunc(p.feed.held, stamp, func(h heldResponse, s raft.Stamp) int { return cmp.Compare(h.stamp, s) })
}

func (p *Peer) releaseIfComplete(ctx actors.Context, i int) {
	if h := p.feed.held[i]; h.result != nil && h.response != nil {
		h.response.Body = h.result
		h.to.Send(ctx, *h.response)
		p.feed.held = slices.Delete(p.feed.held, i, i+1)
	}
}
