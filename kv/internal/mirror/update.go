package mirror

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/mirror/follow"
)

// An Answer is a page, and what its read has proved.
type Answer struct {
	follow.Page
	// Stamp belongs to the state from which the page was read, and Closed is how far that state is closed.
	Stamp, Closed uint64
	// AskedAt is when the read began. The read is linearizable.
	AskedAt time.Duration
}

// update is the body of a job. A page under an outdated layout only waits for the next page, because another partition may have
// reported some of its keys since.
func (c *Copy) update(partition int, a *Answer, now time.Duration, isRead bool) (isCurrent bool) {
	p, inTransit := c.parts[partition], len(c.inTransit)
	if a.Layout.Number > c.layout.Number {
		c.adoptLayout(a.Layout)
	}
	if !slices.Contains(c.followed, partition) {
		return false
	}
	if a.Reset {
		c.takeStaged(p)
		p.load++
		p.loading, p.unconfirmed = true, p.keys
	}
	isFinal := a.Complete && a.Layout.Number == c.layout.Number
	if !isFinal || p.loading || p.staged != nil {
		c.stage(p, a)
		if !isFinal {
			return false
		}
		c.commitStaged(p, a)
	} else {
		keepsEarlier := isRead && len(c.followed) > 1 && c.isCurrent(p)
		c.commitItems(p, a, now, keepsEarlier)
	}
	if p.closed == 0 {
		c.loadLayout = c.layout.Number
	}
	wasCurrent := c.isCurrent(p)
	if p.loading || !wasCurrent { // the copy has not seen the removals of the keys that it lacks
		c.noteAbsence(p, a.Stamp)
	}
	p.closed, p.layout, p.askedAt, p.time, p.loading = max(a.Closed, 1), a.Layout.Number, a.AskedAt, a.Time, false
	c.trimEarlier(now)
	if !wasCurrent || len(c.inTransit) > inTransit {
		c.endTransits(a.Time)
	}
	c.isOpen = c.isOpen || c.hasAllKeys()
	c.advanceCompleteUntil()
	return true
}

func (p *part) newState(it *follow.Item) *state {
	return &state{
		content: it.Content, text: string(it.Value), deadline: it.Deadline, since: it.Version, partition: int16(p.number), load: p.load,
	}
}

// stage keeps items until their partition's pages are complete. A load only marks the keys that have not changed, so it needs
// little memory after a failover. The first load stores new keys at once, because nobody can see them yet.
func (c *Copy) stage(p *part, a *Answer) {
	if p.staged == nil {
		p.staged = map[string]*state{}
	}
	isFirstLoad := !c.isOpen && p.closed == 0 && a.Layout.Number == c.layout.Number
	for i := range a.Items {
		it := &a.Items[i]
		staged, known := p.staged[string(it.Key)], c.keys[string(it.Key)]
		if p.loading && staged == nil && known != nil && known.matches(p, it) {
			p.confirm(known)
			continue
		}
		key, s := string(it.Key), p.newState(it)
		if isFirstLoad && staged == nil && known == nil && s.content != follow.Absent {
			c.set(p, key, s, a.Time)
			continue
		}
		if staged != nil {
			c.stagedBytes -= staged.bytes(key)
		}
		p.staged[key] = s
		c.stagedBytes += s.bytes(key)
	}
}

// confirm notes that the current load need not remove a state of the part.
func (p *part) confirm(s *state) {
	if s.load != p.load {
		s.load = p.load
		p.unconfirmed--
	}
}

// disown stops counting a state of the part.
func (p *part) disown(s *state) {
	p.confirm(s)
	p.keys--
}

func (s *state) matches(p *part, it *follow.Item) bool {
	isSameWrite := int(s.partition) == p.number && s.since == it.Version
	return isSameWrite && s.content == it.Content && s.deadline == it.Deadline && s.text == string(it.Value)
}

// takeStaged removes the staged keys of a part, and returns them.
func (c *Copy) takeStaged(p *part) map[string]*state {
	staged := p.staged
	p.staged = nil
	for key, s := range staged { // any order: a sum
		c.pace(1)
		c.stagedBytes -= s.bytes(key)
	}
	return staged
}

// commitStaged applies the staged keys. After a load, it removes the keys that no page has confirmed.
func (c *Copy) commitStaged(p *part, a *Answer) {
	for key, s := range c.takeStaged(p) { // any order: each key is treated by itself
		c.pace(changeSteps)
		c.commit(p, key, s, a.Time)
	}
	if p.unconfirmed == 0 {
		return
	}
	absent := p.newState(&follow.Item{Content: follow.Absent, Version: a.Stamp})
	for _, key := range c.keysOf(p, func(s *state) bool { return s.load != p.load }) {
		c.pace(changeSteps)
		c.commit(p, key, absent, a.Time)
	}
}

// commitItems applies a page that is complete by itself.
func (c *Copy) commitItems(p *part, a *Answer, now time.Duration, keepsEarlier bool) {
	for i := range a.Items {
		it := &a.Items[i]
		key, s := string(it.Key), p.newState(it)
		if keepsEarlier && c.ownerOf(key) == p {
			c.keepEarlier(p, key, s, it.UnchangedUntil, now)
		}
		c.commit(p, key, s, a.Time)
	}
}

// commit takes a partition's report about a key.
func (c *Copy) commit(p *part, key string, s *state, time int64) {
	if s.content != follow.Absent || c.ownerOf(key) == p {
		c.set(p, key, s, time)
	} else if old := c.keys[key]; old != nil && int(old.partition) == p.number {
		c.markInTransit(p, key)
	}
}

// set makes s the newest state of a key that p holds.
func (c *Copy) set(p *part, key string, s *state, time int64) {
	old := c.keys[key]
	for _, w := range c.watchers {
		w.note(key, old, s, time)
	}
	if old != nil {
		c.release(key, old)
	}
	c.newest = max(c.newest, s.since)
	if s.content == follow.Absent && s.earlier == nil {
		delete(c.keys, key)
		c.noteAbsence(p, s.since)
		return
	}
	c.keys[key] = s
	c.bytes += s.bytes(key)
	p.keys++
}

// release stops counting a state that leaves Copy.keys.
func (c *Copy) release(key string, s *state) {
	c.bytes -= s.bytes(key)
	if s.partition != noPartition {
		c.parts[s.partition].disown(s)
	}
}

func (c *Copy) noteAbsence(p *part, stamp uint64) {
	p.absentSince = max(p.absentSince, stamp)
	c.newest = max(c.newest, stamp)
}

// markInTransit notes that a key has left p. It stays in the copy, so that watchers do not see a move as a removal.
func (c *Copy) markInTransit(p *part, key string) {
	s := c.keys[key]
	p.disown(s)
	s.partition = noPartition
	c.inTransit = append(c.inTransit, key)
}

// endTransits removes the keys in transit that their new partitions do not have. They were removed before or after their move.
func (c *Copy) endTransits(time int64) {
	c.inTransit = slices.DeleteFunc(c.inTransit, func(key string) bool {
		c.pace(changeSteps)
		if s := c.keys[key]; s == nil || s.partition != noPartition {
			return true
		}
		owner := c.ownerOf(key)
		if c.isCurrent(owner) {
			c.set(owner, key, &state{content: follow.Absent, since: owner.absentSince}, time)
		}
		return c.isCurrent(owner)
	})
}
