package check

import (
	"bytes"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/ring"
)

// Levels holds the checks of feature levels in an elastic cluster: when they rise, and which commands may be
// sent and logged at each.
type Levels struct {
	directory *Directory
	rises     []levelRise
	stores    map[Group]uint64                  // by the log; absent: that of the first map
	first     uint64                            // the level of the first map
	offered   map[Node]map[uint64]time.Duration // when each node last reported that it supports a level
	began     map[Node]time.Duration            // when each node sent its first Raft message
	started   map[Node]uint64                   // the newest epoch with which each node has started
}

// A levelRise is the first map that has a level.
type levelRise struct {
	ring.Map
	at time.Duration
}

// statusLife bounds how long a controller relies on a status.
const statusLife = 2500 * time.Millisecond

// NewLevels returns checks that take the maps from d, which has the first one.
func NewLevels(d *Directory) *Levels {
	return &Levels{
		directory: d, first: d.newest.Level, stores: map[Group]uint64{},
		offered: map[Node]map[uint64]time.Duration{}, began: map[Node]time.Duration{}, started: map[Node]uint64{},
	}
}

// Supports is told when n sends a status with the level of its binary.
func (l *Levels) Supports(n Node, level uint64) {
	if l.offered[n] == nil {
		l.offered[n] = map[uint64]time.Duration{}
	}
	for ; level > 0; level-- {
		l.offered[n][level] = l.now()
	}
}

// TakesPart is told when n sends a Raft message.
func (l *Levels) TakesPart(n Node) {
	if _, before := l.began[n]; !before {
		l.began[n] = l.now()
	}
}

// Started is told the epoch of the map on the disk of n when its process starts.
func (l *Levels) Started(n Node, epoch uint64) { l.started[n] = max(l.started[n], epoch) }

// RiseProposed is told when a controller proposes a higher level for the newest map. Serving are the members
// that have just told it that they run.
func (l *Levels) RiseProposed(level uint64, serving ...Node) {
	for _, member := range l.directory.newest.Members {
		n := Node(member.ID)
		counts := l.counts(member, l.now()) || slices.Contains(serving, n)
		if at, did := l.offered[n][level]; counts && (!did || l.now()-at > memory) {
			l.directory.violate(LevelsAgreed, n, "the cluster map was raised to feature level %d while node %d is down or runs an older release", level, n)
		}
	}
}

// counts reports whether a rise that is decided at a time has to wait for a member. A new cluster does not wait
// for an initial member that has never started.
func (l *Levels) counts(member ring.Member, at time.Duration) bool {
	began, did := l.began[Node(member.ID)]
	return member.Nonce != 0 || (did && began < at-statusLife)
}

// MapChanged is told each new map, and the one before it.
func (l *Levels) MapChanged(before, after ring.Map) {
	switch {
	case after.Level > before.Level:
		l.rises = append(l.rises, levelRise{after, l.now()})
	case after.Level < before.Level:
		l.directory.violate(LevelsAgreed, 0, "the feature level of the cluster map fell from %d to %d", before.Level, after.Level)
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

// RequestSent is told when a client sends a command or a query to a partition, or a request about a waiter.
func (l *Levels) RequestSent(g Group, body []byte, waits bool) {
	needed := levelOf(body)
	if waits {
		needed = max(needed, kv.TypesLevel)
	}
	if level := l.directory.newest.Level; needed > level {
		l.violate(LevelsKept, g, "a client sent a request that needs feature level %d, but no cluster map is above level %d", needed, level)
	}
}

// EntryCommitted is told each entry of a partition when it is first applied, and the level that its store reports
// before or after that.
func (l *Levels) EntryCommitted(g Group, e raft.Entry, reported uint64) {
	if e.Kind != raft.Command {
		return
	}
	level := max(l.stores[g], l.first)
	if int(g) > l.directory.newest.InitialPartitions() { // a group that was added starts with an empty store
		level = max(l.stores[g], kv.FirstLevel)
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
	if max(reported, kv.FirstLevel) != level {
		l.violate(LevelsKept, g, "the store has feature level %d at index %d, but the log is at level %d", reported, e.Index, level)
	}
}

// RaisedLevel returns the feature level that an entry gives its partition, or zero for any other entry.
func RaisedLevel(e raft.Entry) uint64 {
	for level := uint64(kv.FirstLevel); level <= kv.Level && e.Kind == raft.Command; level++ {
		if bytes.HasPrefix(e.Data, kv.RaiseCommand(level)) {
			return level
		}
	}
	return 0
}

// mustBeOnDisks judges a partition that gets a level. Members that joined later started with such a map.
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

// levelOf returns the level that an encoded command needs. It does not trust the store about what needs types.
func levelOf(body []byte) uint64 {
	c, err := kv.DecodeCommand(body)
	if err != nil {
		return kv.FirstLevel
	}
	typed := len(c.Parts) > 0
	for _, op := range c.Ops {
		typed = typed || op.Kind > kv.Overwrite
	}
	if typed {
		return max(c.Level(), kv.TypesLevel)
	}
	return c.Level()
}

func (l *Levels) now() time.Duration { return l.directory.consensus.now() }

func (l *Levels) violate(check string, g Group, format string, args ...any) {
	c := l.directory.consensus
	c.violate(check, c.groups[g], format, args...)
}
