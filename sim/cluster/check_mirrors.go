package cluster

import (
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// end checks the reason why a mirror has ended, or has failed to open.
func (m *mirror) end(err error) {
	if m.isGone() {
		return
	}
	u, isLoading := m.client.user, m.stage == mirrorLoading
	var isExplained bool
	switch {
	case errors.Is(err, router.ErrMirrorClosed), errors.Is(err, errGaveUp):
		isExplained = m.stage == mirrorClosing
	case errors.Is(err, router.ErrMirrorTooLarge):
		isExplained = m.config.MaxBytes != 0
	case errors.Is(err, router.ErrLogin):
		isExplained = m.wasRefused
	case errors.Is(err, router.ErrPermission):
		isExplained = u != nil && u.anyVersionSince(m.completeAt, func(p *permissions) bool { return !p.allowsMirror(m.config) })
	case errors.Is(err, router.ErrNotUpgraded):
		isExplained = !m.hadLevel
	default:
		isExplained = isLoading && !m.config.KeepsTrying && !errors.Is(err, router.ErrInvalid)
	}
	m.stage = mirrorEnded
	if !isExplained {
		m.client.run.failf(check.MirrorsContinue, "%s ended without a reason: %v", m.name, err)
	}
}

// checkPermission checks that a user's mirror has obtained nothing since the user lost the permission.
func (m *mirror) checkPermission() {
	r, u := m.client.run, m.client.user
	age, err := m.Age()
	if err != nil {
		m.end(err)
		return
	}
	m.completeAt = r.world.Now() - age
	if u != nil && !u.anyVersionSince(m.completeAt, func(p *permissions) bool { return p.allowsMirror(m.config) }) {
		r.failf(check.UsersConfined, "%s has every write up to %v, but %s has not been allowed to read its keys since", m.name, m.completeAt, u.name)
		m.close()
	}
}

// allMirrors returns the mirrors that have not ended.
func (r *run) allMirrors() (all []*mirror) {
	for _, c := range r.mirrors.clients {
		all = append(all, c.mirrors()...)
	}
	return all
}

// hasMirrors reports whether the healed cluster must serve mirrors. A dead member may keep the feature level too low.
func (r *run) hasMirrors() bool {
	return len(r.mirrors.clients) > 0 && !r.excuses(exempt.DeadMemberHoldsLevel, !r.allPartitionsHave(store.LimitsLevel))
}

// checkMirrorsHealed checks the mirrors that have outlasted the faults, and then new mirrors in a calm cluster.
func (r *run) checkMirrorsHealed() {
	if r.hasMirrors() {
		r.excuses(exempt.SteadyDrill, r.plan.Network.Tail > 0)
		r.endOutliers()
		r.checkMirrorsEqualStore()
		r.checkReadsFromMemory()
		r.checkMirrorsRevoked()
	}
}

// checkMirrorsEqualStore waits until each mirror has loaded, and both its reads and its watcher agree with the store.
func (r *run) checkMirrorsEqualStore() {
	var differs error
	began := r.world.Now()
	agree := func() bool {
		for _, m := range r.allMirrors() {
			if differs = m.findDifference(began); differs != nil {
				return false
			}
		}
		return true
	}
	if !r.whileCopying(func() bool { return r.eventually(healLimit, agree) }) {
		r.failf(check.MirrorsConverge, "%v, %v after healing", differs, healLimit)
	}
}

// findDifference returns an error if a mirror that has not ended differs from the store, or has not heard from it since a moment.
func (m *mirror) findDifference(since time.Duration) error {
	if m.stage != mirrorOpen {
		return fmt.Errorf("%s has neither opened nor ended", m.name)
	}
	hasTaken := m.take()
	if m.isGone() {
		return nil
	}
	if !hasTaken {
		return fmt.Errorf("%s is still applying an update", m.name)
	}
	if age, _ := m.Age(); m.client.run.world.Now()-age < since {
		return fmt.Errorf("%s reports an age of %v", m.name, age)
	}
	const bytesPerKey = 128 // as documented
	stored, size := m.client.run.storedStrings(m.config), 0
	for _, key := range slices.Sorted(maps.Keys(m.view.Values)) { // any order: the result is sorted
		if _, exists := stored[key]; !exists {
			return fmt.Errorf("the watcher of %s has the key %.60q, which the store lacks", m.name, key)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(stored)) { // any order: the result is sorted
		want, read := stored[key], make([]router.MirrorValue, 1)
		if got, exists := m.view.Values[key]; !exists || got != m.view.ValueOf(want) {
			return fmt.Errorf("the watcher of %s has %.60q for %.60q (exists: %v), where the store has %.60q", m.name, got, key, exists, want)
		}
		outcome := m.Read(router.NewSession(router.SessionConfig{}), []string{key}, read)
		if outcome == router.MirrorAnswered && read[0] != (router.MirrorValue{Text: want, Found: true}) {
			return fmt.Errorf("%s returns %+.60v for %.60q, where the store has %.60q", m.name, read[0], key, want)
		}
		size += bytesPerKey + len(key)
		if m.view.Values[key] == want {
			size += len(want)
		}
	}
	if m.config.MaxBytes != 0 && size > m.config.MaxBytes {
		return fmt.Errorf("%s holds %d bytes, but its limit is %d", m.name, size, m.config.MaxBytes)
	}
	return nil
}

// storedStrings returns the strings that a mirror must have.
func (r *run) storedStrings(c router.MirrorConfig) map[string]string {
	values := map[string]string{}
	for p := range r.partitions() {
		state, lists := r.monitor.newest[groupAt(p)].(interface{ Items() iter.Seq[*store.Item] })
		if !lists || r.monitor.midEntry[groupAt(p)] != nil {
			continue
		}
		for item := range state.Items() {
			if item.DB == c.DB && item.Collection == nil && strings.HasPrefix(item.Key, c.Prefix) {
				values[item.Key] = string(slices.Concat(item.Chunks...))
			}
		}
	}
	return values
}

// calmPrefix is the prefix of the keys that are written after healing. The rules of users do not name it.
const calmPrefix = "calm-"

// openCalmMirror returns an open mirror of the keys with calmPrefix, or nil.
func (r *run) openCalmMirror(c *mirrorClient) *mirror {
	m := c.open(router.MirrorConfig{Prefix: calmPrefix, KeepsTrying: true}, time.Second)
	r.waitFor(func() bool { return m.stage != mirrorLoading }, healLimit)
	if m.stage == mirrorOpen {
		return m
	}
	if !r.over() {
		r.failf(check.MirrorsConverge, "%s has not opened in a healed cluster", m.name)
	}
	return nil
}

// calmWrite returns a write of one of a few keys with calmPrefix.
func (r *run) calmWrite(number int) []store.Op {
	ops := []store.Op{{Kind: store.Put, Key: fmt.Append(nil, calmPrefix, number%8), Value: fmt.Append(nil, r.world.Now())}}
	r.sessions.check.Track(ops)
	return ops
}

// checkReadsFromMemory lets one session read the keys that another client keeps writing.
func (r *run) checkReadsFromMemory() {
	const reads, readsPerWrite, pause = 400, 10, 2 * time.Millisecond
	c := r.mirrors.clients[0]
	m := r.openCalmMirror(c)
	if m == nil {
		return
	}
	reader := &mirrorReader{mirrorClient: c, session: r.sessions.begin(c.router.Node, router.SessionConfig{}, nil)}
	atOnce, writing, refusedBefore := 0, 0, r.world.Stats().Refused
	for i := range reads {
		ops := r.calmWrite(c.chance.IntN(reads))
		if i%readsPerWrite == 0 {
			writing++
			r.world.Send(r.clients[0], router.Submit{Calls: []*router.Call{{Ops: ops, Done: func(*router.Call) { writing-- }}}})
		}
		reader.read([]store.Op{{Kind: store.Get, Key: ops[0].Key}})
		if !reader.isWaiting {
			atOnce++
		}
		r.waitFor(func() bool { return !reader.isWaiting }, healLimit)
		r.world.RunUntil(r.over, pause)
	}
	r.waitFor(func() bool { return writing == 0 }, healLimit)
	isDistant := r.partitions() > 1 && r.roundTrip() > 100*time.Millisecond
	hasOverflowed := r.world.Stats().Refused > refusedBefore
	if 2*atOnce < reads && !r.over() && !r.excuses(exempt.DistantMirror, isDistant) && !r.excuses(exempt.LostPages, hasOverflowed) {
		r.failf(check.MirrorsAnswer, "%s answered only %d of %d reads at once, in a healed cluster", m.name, atOnce, reads)
	}
	m.close()
}

// checkMirrorsRevoked hides some keys from the users, which must end the mirrors that cover any of them.
func (r *run) checkMirrorsRevoked() {
	c := r.mirrors.clients[len(r.mirrors.clients)-1]
	if c.user == nil || r.openCalmMirror(c) == nil {
		return
	}
	restricted := &permissions{hidden: keyStems[:1]}
	r.grantToUsers(restricted)
	var kept *mirror
	haveEnded := func() bool {
		all := r.allMirrors()
		i := slices.IndexFunc(all, func(m *mirror) bool { return m.client.user != nil && !restricted.allowsMirror(m.config) })
		if i >= 0 {
			kept = all[i]
		}
		return i < 0
	}
	if !r.eventually(healLimit, haveEnded) {
		r.failf(check.UsersConfined, "%s is still open %v after its user has lost the permission", kept.name, healLimit)
	}
	r.grantToUsers(new(permissions))
}

// checkMirrorsIdle compares the mirrors with the store again, after the drills. It then writes to one partition, which must cause
// no entry in the others while nobody reads.
func (r *run) checkMirrorsIdle() {
	const tries, writes, pause = 5, 5, 500 * time.Millisecond
	if r.hasMirrors() && r.openCalmMirror(r.mirrors.clients[0]) != nil {
		r.checkMirrorsEqualStore()
		written := r.locate(r.calmWrite(0)[0].Key)
		entries := func() (n int) {
			for p := range r.partitions() {
				if p != written {
					n += r.monitor.consensus.Committed(groupAt(p))
				}
			}
			return n
		}
		added := 0
		for range tries { // the first tries may meet the effects of earlier work
			before := entries()
			for range writes {
				r.call(&router.Call{Ops: r.calmWrite(0)})
				r.world.RunUntil(r.over, pause)
			}
			if added = entries() - before; added == 0 {
				break
			}
		}
		if added > 0 && !r.over() {
			r.failf(check.MirrorsAreFree, "nobody reads a mirror, but %d writes to %v caused %d entries in other partitions", writes, groupAt(written), added)
		}
	}
	r.closeMirrors()
}

// closeMirrors lets the groups rest. An open mirror asks each leader once a second.
func (r *run) closeMirrors() {
	for _, m := range r.allMirrors() {
		m.close()
	}
}

// missingMirrors lists what a run with mirrors has failed to test.
func (r *run) missingMirrors() []string {
	if len(r.mirrors.clients) > 0 && r.allPartitionsHave(store.LimitsLevel) && r.mirrors.counts.FromMemory == 0 {
		return []string{"a read from a mirror"}
	}
	return nil
}
