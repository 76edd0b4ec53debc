package backup

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
)

// An actor that follows a cluster continues the logs of an earlier copy, and never fetches a snapshot. It repeats the
// steps of a backup: it reads every partition, copies the logs up to those reads, and closes a cut. The cut is the
// stamp of the newest command, and not of the newest entry. Closing a stamp may itself append an entry, so an idle
// cluster would otherwise never become idle.

// A Recorder stores what an [Actor] copies, for an archive. Its errors end the actor.
type Recorder interface {
	// Begin discards the copy of a partition. The new copy starts with the snapshot at an index, or with the first entry
	// if the index is zero.
	Begin(partition int, snapshot raft.Index) error
	// Piece adds the next piece of that snapshot.
	Piece(partition int, data []byte) error
	// Page adds the next entries of the partition's log.
	Page(partition int, page *message.LogPage, encoded []byte) error
}

// Following makes an [Actor] continue a copy until it fails or is canceled.
type Following struct {
	// Ends says where the copy of each partition ends. Further partitions are copied from their first entry.
	Ends []LogEnd
	// Interval is the time between two cuts while there are new commands, and IdleInterval is that time otherwise.
	Interval, IdleInterval time.Duration
	// Reached is called when all entries up to a cut have been recorded. They include every write that was acknowledged
	// before the given time of the actor's wall clock.
	Reached func(cut raft.Stamp, confirmed time.Time) error
}

// A LogEnd is the last entry in the copy of a partition. Its stamp is zero if it is not known.
type LogEnd struct {
	Index raft.Index
	Stamp raft.Stamp
}

// Cover, sent to an [Actor] that follows a cluster, makes its next cut include a stamp that some replica has reached.
// The first cut needs that for the commands that are already in the copy.
type Cover struct{ Stamp raft.Stamp }

// The reasons why a copy cannot be continued.
var (
	// ErrMissed means that no replica has the next entry any more.
	ErrMissed = errors.New("the nodes removed entries before they were copied")
	// ErrRewound means that the cluster's log does not continue the copy.
	ErrRewound = errors.New("the cluster was returned to an earlier state")
)

// missedPatience is how long the actor waits for a silent replica, when the others have removed an entry.
const missedPatience = 5 * time.Second

// follower is the state of an actor that follows a cluster.
type follower struct {
	wanted    raft.Stamp    // the stamp that the next cut must include
	reached   raft.Stamp    // the last cut
	paused    bool          // the last cut is complete, and the next has not begun
	beganAt   time.Duration // when the reads of the current or last cut were first sent
	beganWall time.Time
}

func (a *Actor) isFollowing() bool { return a.config.Following != nil }

// resume makes a new part continue its copy.
func (a *Actor) resume(p *part) {
	var end LogEnd
	if ends := a.config.Following.Ends; p.number < len(ends) {
		end = ends[p.number]
	}
	p.next, p.lastStamp, p.floor = end.Index+1, end.Stamp, end.Index
}

// beginCutIfDue starts the next cut.
func (a *Actor) beginCutIfDue() {
	f, interval := &a.follower, a.config.Following.IdleInterval
	if f.wanted > f.reached {
		interval = a.config.Following.Interval
	}
	if !f.paused || a.now < f.beganAt+interval {
		return
	}
	f.paused, f.beganAt, f.beganWall = false, a.now, a.ctx.Wall()
	a.cuts++ // answers to earlier reads prove nothing about this time
	a.askForMap()
	for _, p := range a.parts {
		p.floor = p.next - 1
		a.advance(p, unconfirmedStage)
		a.ask(p)
	}
}

// confirmEnd takes the answer to the linearizable read of a followed partition.
func (a *Actor) confirmEnd(p *part, r message.Response) {
	if r.Position < p.floor {
		a.end(Cut{}, fmt.Errorf("partition %d: %w", p.number, ErrRewound))
		return
	}
	p.goal = r.Position
	a.advance(p, copyingStage)
	a.ask(p)
	a.review(p)
}

// continuesCopy reports whether a page from p.next belongs to the same log as the copy. Otherwise it ends the actor.
func (a *Actor) continuesCopy(p *part, page *message.LogPage) bool {
	if page.Previous == p.next-1 && page.PreviousStamp != 0 && p.lastStamp != 0 && page.PreviousStamp != p.lastStamp {
		a.end(Cut{}, fmt.Errorf("partition %d: %w", p.number, ErrRewound))
	}
	return !a.ended
}

// noteEntries is called for each page that is added to a followed partition.
func (a *Actor) noteEntries(p *part, entries []raft.Entry) {
	p.lastStamp, p.lacking = entries[len(entries)-1].Stamp, nil
	for _, e := range entries {
		if e.Kind == raft.Command {
			a.follower.wanted = max(a.follower.wanted, e.Stamp)
		}
	}
}

// askOtherReplica is called when a replica has removed the next entry of a followed partition. Replicas compact their
// logs at different times.
func (a *Actor) askOtherReplica(p *part, from actors.NodeID) {
	if len(p.lacking) == 0 {
		p.lackingSince = a.now
	}
	if !slices.Contains(p.lacking, from) {
		p.lacking = append(p.lacking, from)
	}
	var others []actors.NodeID
	for _, holder := range a.m.Holders(p.number) {
		if id := actors.NodeID(holder); !slices.Contains(p.lacking, id) {
			others = append(others, id)
		}
	}
	if len(others) == 0 || a.now > p.lackingSince+missedPatience {
		a.ctx.Mark(markMissed)
		a.end(Cut{}, fmt.Errorf("partition %d: %w", p.number, ErrMissed))
		return
	}
	p.target = others[a.ctx.Rand()%uint64(len(others))]
	a.askAfter(p, tickInterval)
}

// needsNoClosing reports whether a followed partition's own entries show that it is complete up to the cut. Partition 0
// is always asked, because its answer shows whether there are unknown groups.
func (a *Actor) needsNoClosing(p *part) bool {
	return a.isFollowing() && p.number > 0 && p.lastStamp >= a.cut
}

// reachCut reports the complete cut.
func (a *Actor) reachCut() {
	f := &a.follower
	f.reached, f.paused, a.cut = a.cut, true, 0
	if err := a.config.Following.Reached(f.reached, f.beganWall); err != nil {
		a.end(Cut{}, err)
	}
}
