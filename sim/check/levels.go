package check

import (
	"bytes"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/ring"
)

// Levels checks the feature levels of an elastic cluster: when they rise, and which commands may be sent and logged at
// each level.
type Levels struct {
	directory *Directory
	rises     []levelRise
	stores    map[Group]uint64                  // each group's level according to its log; if absent, the level of the first map
	first     uint64                            // the level of the first map
	offered   map[Node]map[uint64]time.Duration // when each node last reported that it supports a level
	began     map[Node]time.Duration            // when each node sent its first Raft message
	started   map[Node]uint64                   // the newest epoch with which each node has started
	holds     map[Node]bool                     // the nodes whose latest process holds the level
	finished  map[uint64]bool                   // the epochs for which the operator has asked for a rise
}

// A levelRise records the first map that has a given level.
type levelRise struct {
	ring.Map
	at time.Duration
}

// statusLife bounds how long a controller relies on a status.
const statusLife = 2500 * time.Millisecond

// NewLevels returns a Levels that gets the maps from d, which must still have the first map.
func NewLevels(d *Directory) *Levels {
	return &Levels{
		directory: d, first: d.newest.Level, stores: map[Group]uint64{},
		offered: map[Node]map[uint64]time.Duration{}, began: map[Node]time.Duration{}, started: map[Node]uint64{},
		holds: map[Node]bool{}, finished: map[uint64]bool{},
	}
}

// Supports is called when n sends a status with the level of its binary.
func (l *Levels) Supports(n Node, level uint64) {
	if l.offered[n] == nil {
		l.offered[n] = map[uint64]time.Duration{}
	}
	for ; level > 0; level-- {
		l.offered[n][level] = l.now()
	}
}

// TakesPart is called when n sends a Raft message.
func (l *Levels) TakesPart(n Node) {
	if _, before := l.began[n]; !before {
		l.began[n] = l.now()
	}
}

// Started records the epoch of the map on n's disk when its process starts.
func (l *Levels) Started(n Node, epoch uint64) { l.started[n] = max(l.started[n], epoch) }

// Holds records whether the process of n holds the level, when that process starts.
func (l *Levels) Holds(n Node, holds bool) { l.holds[n] = holds }

// Finished is called when the operator asks to raise the level of the map of an epoch, although members may hold it.
func (l *Levels) Finished(epoch uint64) { l.finished[epoch] = true }

// RiseProposed is called when a controller proposes a higher level for the newest map. The argument serving lists the
// members that have just reported to the controller that they are running.
func (l *Levels) RiseProposed(level uint64, serving ...Node) {
	for _, member := range l.directory.newest.Members {
		n := Node(member.ID)
		counts := l.counts(member, l.now()) || slices.Contains(serving, n)
		if at, did := l.offered[n][level]; counts && (!did || l.now()-at > memory) {
			l.directory.violate(LevelsAgreed, n, "the cluster map was raised to feature level %d while node %d is down or runs an older release", level, n)
		}
	}
}

// counts reports whether a rise of the level that is decided at the given time must wait for a member. A new cluster
// does not wait for an initial member that has never started.
func (l *Levels) counts(member ring.Member, at time.Duration) bool {
	began, did := l.began[Node(member.ID)]
	return member.Nonce != 0 || (did && began < at-statusLife)
}

// MapChanged records a new map, with the previous map.
func (l *Levels) MapChanged(before, after ring.Map) {
	switch {
	case after.Level > before.Level:
		l.rises = append(l.rises, levelRise{after, l.now()})
		l.mustNotBeHeld(before, after.Level)
	case after.Level < before.Level:
		l.directory.violate(LevelsAgreed, 0, "the feature level of the cluster map fell from %d to %d", before.Level, after.Level)
	}
}

// mustNotBeHeld checks that only the operator raises a map of which a member holds the level.
func (l *Levels) mustNotBeHeld(m ring.Map, level uint64) {
	if m.Level == store.FirstLevel || l.finished[m.Epoch] {
		return
	}
	for _, member := range m.Members {
		if n := Node(member.ID); l.holds[n] {
			l.directory.violate(LevelsAgreed, n, "the cluster map was raised to feature level %d while node %d holds level %d", level, n, m.Level)
			return
		}
	}
}

// LevelAt returns the level of the map of an epoch.
func (l *Levels) LevelAt(epoch uint64) uint64 {
	level := l.first
	for _, rise := range l.rises {
		if rise.Epoch <= epoch {
			level = rise.Level
		}
	}
	return level
}

// RequestSent is called when a client sends a command or a query to a partition, or a request about a waiter.
func (l *Levels) RequestSent(g Group, body []byte, waits bool) {
	needed := levelOf(body)
	if waits {
		needed = max(needed, store.TypesLevel)
	}
	if level := l.directory.newest.Level; needed > level {
		l.violate(LevelsKept, g, "a client sent a request that needs feature level %d, but no cluster map is above level %d", needed, level)
	}
}

// EntryCommitted records an entry of a partition when it is first applied. The argument reported is the store's level,
// from either before or after the entry.
func (l *Levels) EntryCommitted(g Group, e raft.Entry, reported uint64) {
	if e.Kind != raft.Command {
		return
	}
	level := max(l.stores[g], l.first)
	if int(g) > l.directory.newest.InitialPartitions() { // a group that was added starts with an empty store
		level = max(l.stores[g], store.FirstLevel)
	}
	if raised := RaisedLevel(e); raised > 0 {
		if raised > level {
			l.stores[g] = raised
			l.mustBeOnDisks(g, raised)
		}
		return
	}
	if needed := levelOf(e.Data); needed > level {
		l.violate(LevelsKept, g, "index %d contains a command that needs feature level %d, but the log is at level %d", e.Index, needed, level)
	}
	if max(reported, store.FirstLevel) != level {
		l.violate(LevelsKept, g, "the store has feature level %d at index %d, but the log is at level %d", reported, e.Index, level)
	}
}

// RaisedLevel returns the feature level that an entry gives its partition, or zero for any other entry.
func RaisedLevel(e raft.Entry) uint64 {
	for level := uint64(store.FirstLevel); level <= store.Level && e.Kind == raft.Command; level++ {
		if bytes.HasPrefix(e.Data, store.RaiseCommand(level)) {
			return level
		}
	}
	return 0
}

// mustBeOnDisks checks that all members have stored a map with the level that a partition is raised to. Members that
// joined later started with such a map.
func (l *Levels) mustBeOnDisks(g Group, level uint64) {
	if level <= l.first { // a group that was added catches up with the first map
		return
	}
	d := l.directory
	for _, rise := range l.rises {
		if rise.Level < level {
			continue
		}
		for _, member := range rise.Members {
			n := Node(member.ID)
			if !d.newest.WasRemoved(member.ID) && l.counts(member, rise.at) && max(d.sealed[n], l.started[n]) < rise.Epoch {
				l.violate(LevelsAgreed, g, "raised to feature level %d before node %d had a cluster map of that level on disk", level, n)
			}
		}
		return
	}
	l.violate(LevelsAgreed, g, "raised to feature level %d, which no cluster map has", level)
}

// levelOf returns the level that an encoded command needs. It decides independently of the store which commands need
// the level of typed keys.
func levelOf(body []byte) uint64 {
	c, err := store.DecodeCommand(body)
	if err != nil {
		return store.FirstLevel
	}
	typed := len(c.Parts) > 0
	for _, op := range c.Ops {
		typed = typed || op.Kind > store.Overwrite
	}
	if typed {
		return max(c.Level(), store.TypesLevel)
	}
	return c.Level()
}

func (l *Levels) now() time.Duration { return l.directory.consensus.now() }

func (l *Levels) violate(check string, g Group, format string, args ...any) {
	c := l.directory.consensus
	c.violate(check, c.groups[g], format, args...)
}
