// Package mirror keeps a client's copy of the keys with a prefix. Each partition's keys are a state of that partition's store,
// so a session may read them under the same conditions as at a replica. docs/internals/mirrors.md explains the design.
//
// [Copy.BeginUpdate] takes the pages that the leaders send, [Copy.Read] answers sessions, and a [Watcher] collects the changes.
// The package sends no message and takes no lock: kv/router does both.
package mirror

import (
	"math"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/data/compact"
	"github.com/understudy-kv/understudy/kv/internal/mirror/follow"
	"github.com/understudy-kv/understudy/ring"
)

// A Copy holds the keys with a prefix. Its methods that only read may run at the same time.
type Copy struct {
	prefix string
	keys   map[string]*state
	isOpen bool   // it has been loaded, so sessions and watchers may use it
	newest uint64 // the highest state.since so far
	job    *job   // nil unless it is busy

	layout        ring.Layout   // the newest of any page
	followed      []int         // the partitions that may hold the prefix under that layout
	parts         []*part       // by partition; nil unless it is followed
	loadLayout    uint64        // the number of the layout that all partitions must reach before the first load is complete
	completeUntil time.Duration // see CompleteUntil
	inTransit     []string      // keys that have left their partition, and that no other partition may have reported yet

	recent   []recentState // the states that have an earlier state, the oldest first
	watchers []*Watcher

	bytes       int // of keys
	stagedBytes int // of all part.staged
}

// A state is what a key holds from one stamp on.
type state struct {
	text     string
	deadline int64
	since    uint64
	until    uint64 // zero for the key's newest state, which holds as far as its partition is closed
	earlier  *state // or nil: see earlier.go

	load      uint32 // the last part.load that has confirmed it
	partition int16  // which has reported it, or noPartition
	content   follow.Content
}

// noPartition marks a key that is in transit.
const noPartition = -1

// A part is what the copy knows about one partition, apart from its keys.
type part struct {
	number int
	keys   int // how many states of Copy.keys name this partition

	closed      uint64        // no write up to this stamp is missing; zero until the first load is complete
	absentSince uint64        // the state.since of the partition's keys that the copy lacks
	layout      uint64        // the number of the partition's layout
	askedAt     time.Duration // no write is missing that was acknowledged before this time
	time        int64         // the [follow.Page.Time] that the leader had at askedAt or later

	staged      map[string]*state // nil unless pages wait for a complete page
	load        uint32            // counts the loads
	loading     bool
	unconfirmed int // how many of its keys the current load has yet to report
}

// New returns an empty copy. The layout must be committed, and may be outdated.
func New(prefix string, l ring.Layout) *Copy {
	c := &Copy{prefix: prefix, keys: map[string]*state{}}
	c.adoptLayout(l)
	return c
}

// Partitions returns the partitions whose pages the copy needs, in ascending order. The result must not be changed.
func (c *Copy) Partitions() []int { return c.followed }

// Layout returns the newest layout that the copy has seen.
func (c *Copy) Layout() ring.Layout { return c.layout }

// IsLoaded reports whether the first load is complete. Until then, the copy must not be read or watched.
func (c *Copy) IsLoaded() bool { return c.isOpen }

// hasAllKeys reports whether the copy has every key. A key that has left a partition before its load is missing until the key's new
// partition has caught up with that load.
func (c *Copy) hasAllKeys() bool {
	return !slices.ContainsFunc(c.followed, func(p int) bool { return c.parts[p].closed == 0 || c.parts[p].layout < c.loadLayout })
}

// isCurrent reports whether the copy has a state of a partition under the newest layout.
func (c *Copy) isCurrent(p *part) bool { return p.closed != 0 && p.layout == c.layout.Number }

// Newest returns the highest position that a session can reach by reading the copy.
func (c *Copy) Newest() uint64 {
	if c.IsBusy() {
		return c.job.newest
	}
	return c.newest
}

// Closed returns the stamp up to which the copy has every write of a partition, or zero if it does not follow that partition.
func (c *Copy) Closed(partition int) uint64 {
	if partition >= len(c.parts) || c.parts[partition] == nil {
		return 0
	}
	return c.parts[partition].closed
}

// Reaches reports whether some partition is closed up to a stamp.
func (c *Copy) Reaches(stamp uint64) bool {
	return slices.ContainsFunc(c.followed, func(p int) bool { return c.parts[p].closed >= stamp })
}

// CompleteUntil returns a time such that the copy has every write that was acknowledged before it.
func (c *Copy) CompleteUntil() time.Duration { return c.completeUntil }

// advanceCompleteUntil waits until all partitions have one layout. Otherwise a key may have left one partition's pages before
// it has entered another's, and neither has reported its last writes.
func (c *Copy) advanceCompleteUntil() {
	oldest := time.Duration(math.MaxInt64)
	for _, p := range c.followed {
		if !c.isCurrent(c.parts[p]) {
			return
		}
		oldest = min(oldest, c.parts[p].askedAt)
	}
	c.completeUntil = oldest
}

// Bytes returns the memory of the keys, or of the pages that wait to replace them if that is more.
func (c *Copy) Bytes() int { return max(c.bytes, c.stagedBytes) }

// keyBytes is about what a key needs beside its name and its value.
const keyBytes = 128

func (s *state) bytes(key string) int { return keyBytes + len(key) + len(s.text) }

// ownerOf returns the part that holds a key under the newest layout.
func (c *Copy) ownerOf(key string) *part { return c.parts[c.layout.Locate(compact.BytesOf(key))] }

// adoptLayout makes the copy follow the partitions of a newer layout.
func (c *Copy) adoptLayout(l ring.Layout) {
	c.forgetEarlier() // a removed key's state names a partition that may no longer hold the key
	if l.Epoch != c.layout.Epoch {
		c.loadLayout = l.Number // a key may return to a partition that was loaded without it
	}
	before := c.parts
	c.layout, c.followed, c.parts = l, holders(c.prefix, l), make([]*part, l.Span())
	for _, p := range c.followed {
		if p < len(before) && before[p] != nil {
			c.parts[p], before[p] = before[p], nil
		} else {
			c.parts[p] = &part{number: p}
		}
	}
	for _, left := range before {
		if left == nil {
			continue
		}
		c.takeStaged(left)
		if left.keys == 0 {
			continue
		}
		for _, key := range c.keysOf(left, func(*state) bool { return true }) {
			c.pace(changeSteps)
			c.markInTransit(left, key)
		}
	}
}

// keysOf returns the chosen keys of a part, in no particular order.
func (c *Copy) keysOf(p *part, chosen func(*state) bool) (keys []string) {
	for key, s := range c.keys { // any order: the callers treat each key by itself
		c.pace(1)
		if int(s.partition) == p.number && chosen(s) {
			keys = append(keys, key)
		}
	}
	return keys
}

// holders returns the partitions that may hold keys with a prefix, in ascending order.
func holders(prefix string, l ring.Layout) []int {
	partitions := holdersUnder(prefix, l.Count)
	if l.Changing() {
		partitions = append(partitions, holdersUnder(prefix, l.Next)...)
	}
	slices.Sort(partitions)
	return slices.Compact(partitions)
}

func holdersUnder(prefix string, count int) (partitions []int) {
	if p, isSole := follow.SoleHolder(prefix, count); isSole {
		return []int{p}
	}
	for p := range count {
		partitions = append(partitions, p)
	}
	return partitions
}
