package store

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/kv/internal/data/table"
	"github.com/understudy-kv/understudy/kv/internal/mirror/follow"
	"github.com/understudy-kv/understudy/ring"
)

// A modelMirror follows a prefix at the busy replica of a [modelGroup].
type modelMirror struct {
	db     uint8
	prefix string
	random *rand.Rand
	odds   int // it reads after one in so many entries

	cursor []byte
	keys   mirroredKeys
	layout ring.Layout
	// changedAt has the keys that have changed since the last page, with the stamp of the first such entry or of its step.
	changedAt map[string]uint64
	// awaited is the prefix for which the store awaitedAt owes a notice, or zero.
	awaited   uint64
	awaitedAt *Store
}

type mirroredKey struct {
	content  follow.Content
	value    string
	version  uint64
	deadline int64
}

type mirroredKeys map[string]mirroredKey

func (g *modelGroup) addMirrors() {
	random := rand.New(rand.NewPCG(g.seed, 0))
	for _, db := range []uint8{0, 0, 0, 1, uint8(random.IntN(Databases))} {
		key := g.keys[random.IntN(len(g.keys))]
		for _, prefix := range []string{"", key[:random.IntN(len(key)+1)]} {
			g.mirrors = append(g.mirrors, &modelMirror{
				db: db, prefix: prefix, random: random, odds: 1 << random.IntN(4), changedAt: map[string]uint64{},
			})
		}
	}
}

// keysIn returns the mirror's keys in a store. It lists those separately that have expired and are still stored.
func (m *modelMirror) keysIn(s *Store) (keys mirroredKeys, expired []string) {
	keys = mirroredKeys{}
	if s.tables[m.db] == nil {
		return keys, nil
	}
	s.tables[m.db].Ascend(m.prefix, func(r *table.Record) bool {
		k := mirroredKey{content: follow.Collection, version: max(r.Version, s.swapped[m.db]), deadline: r.Expires}
		switch {
		case !strings.HasPrefix(r.Key, m.prefix):
			return false
		case s.expired(r):
			expired = append(expired, r.Key)
			return true
		case r.Value.IsCollection():
		case r.Value.Len() > s.scale.Bytes(follow.MaxValueBytes):
			k.content = follow.LongString
		default:
			k.content, k.value = follow.String, string(r.Value.Bytes())
		}
		keys[r.Key] = k
		return true
	})
	return keys, expired
}

// differences returns the keys that differ from a store. A mirror may still have a key that has expired, with its deadline.
func (m *modelMirror) differences(keys mirroredKeys, s *Store) (differing []string) {
	want, expired := m.keysIn(s)
	for key, k := range want {
		if keys[key] != k {
			differing = append(differing, key)
		}
	}
	isExpired := map[string]bool{}
	for _, key := range expired {
		isExpired[key] = true
	}
	for key := range keys {
		if _, present := want[key]; !present && !isExpired[key] {
			differing = append(differing, key)
		}
	}
	slices.Sort(differing)
	return differing
}

// followEntry lets the mirrors read after an entry that has followed the state before.
func (g *modelGroup) followEntry(before *Store, e modelEntry) {
	if g.reference.Level() < LimitsLevel {
		return
	}
	changedAt := e.stamp
	if g.reference.participant.fence != before.participant.fence {
		if h, _ := e.command.Ops[0].StepHeader(); before.participant.pending != nil && h.Committed == before.participant.fence {
			changedAt = g.steppedAt
		}
		g.steppedAt = e.stamp
	}
	var settled *Store
	if g.reference.participant.pending != nil {
		settled = g.reloaded()
		settled.Settle(settled.participant.fence)
	}
	notices := g.busy.TakeChangedPrefixes()
	for _, m := range g.mirrors {
		if slices.Contains(notices, m.awaited) || m.awaitedAt != g.busy {
			m.awaited = 0
		}
		was, _ := m.keysIn(before)
		for _, key := range m.differences(was, g.reference) {
			if m.changedAt[key] == 0 {
				m.changedAt[key] = changedAt
			}
		}
		if m.awaited != 0 && (len(m.changedAt) > 0 || m.layout != g.reference.Layout()) {
			g.fail("the mirror of %.32q in database %d gets no notice", m.prefix, m.db)
		}
		for more := m.random.IntN(m.odds) == 0; more; {
			more = g.readPage(m, settled) && m.random.IntN(8) > 0
		}
	}
}

// readPage reports whether there is more to read. The store settled has made the pending changes, and is nil if there are none.
func (g *modelGroup) readPage(m *modelMirror, settled *Store) (more bool) {
	c := Command{Ops: []Op{FollowOp(m.db, m.prefix, m.cursor)}}
	encoded, ok := g.busy.ReadAt(c.AppendTo(nil), g.wallClock())
	if !ok {
		g.fail("%v waits for expiry", c)
	}
	reply := g.decode(encoded)
	if reply.Verdict == Locked {
		g.reached["locked page"]++
		return false
	}
	g.noteReply(c, reply)
	page, err := follow.DecodePage(reply.Results[0].Value)
	if err != nil {
		g.fail("%v: %v", c, err)
	}
	g.trace("%v reads %d items: reset=%v complete=%v quiet=%v", c, len(page.Items), page.Reset, page.Complete, page.Quiet)
	g.addPage(m, &page)
	m.awaited, _ = g.busy.QuietPrefix()
	m.awaitedAt = g.busy
	if page.Quiet != (m.awaited != 0) {
		g.fail("%v: quiet is %v, but the store awaits prefix %d", c, page.Quiet, m.awaited)
	}
	if !page.Complete {
		g.reached["incomplete page"]++
		return true
	}
	if differing := m.differences(m.keys, g.reference); len(differing) > 0 || m.layout != g.reference.Layout() {
		g.fail("after %v, the mirror has the layout %v, and differs in %.32q", c, m.layout, differing)
	}
	if settled != nil {
		g.reached["page beside a round"]++
		current, _ := m.keysIn(g.reference)
		if later, _ := m.keysIn(settled); !maps.Equal(current, later) {
			g.fail("%v has not waited for a round that changes its keys", c)
		}
	}
	return !page.Quiet
}

func (g *modelGroup) addPage(m *modelMirror, page *follow.Page) {
	if page.Reset {
		m.keys = mirroredKeys{}
	}
	seen := map[string]bool{}
	for _, it := range page.Items {
		key := string(it.Key)
		if seen[key] || !strings.HasPrefix(key, m.prefix) || max(it.Version, it.UnchangedUntil) > g.reference.stamp {
			g.fail("the item of %.32q is repeated, lacks the prefix %.32q, or is ahead of the store", key, m.prefix)
		}
		if at := m.changedAt[key]; at != 0 && it.UnchangedUntil >= at {
			g.fail("%.32q has changed at %d, but counts as unchanged until %d", key, at, it.UnchangedUntil)
		} else if at != 0 && it.UnchangedUntil == at-1 {
			g.reached["exact unchanged-until"]++
		}
		seen[key], m.keys[key] = true, mirroredKey{it.Content, string(it.Value), it.Version, it.Deadline}
		if it.Content == follow.Absent {
			delete(m.keys, key)
		}
	}
	m.cursor, m.layout = page.Cursor, page.Layout
	clear(m.changedAt)
}
