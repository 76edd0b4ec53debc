package store

import (
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/kv/internal/data/mix"
	"github.com/understudy-kv/understudy/kv/internal/data/table"
)

// This file has the rules that [TestModel] checks after each entry, apart from its data.

// checkAdmission checks that a read or a new command has run only if its keys are in the partition, and are not locked.
func (g *modelGroup) checkAdmission(c Command, reply Reply) {
	if reply.Verdict != Applied || c.isOfRound() {
		return
	}
	for _, o := range c.Ops {
		for key := range o.Keys() {
			if !o.Kind.is(unplaced) && (g.groups[g.layout.Locate(key)] != g || g.prepared.locks(key)) {
				g.fail("%v has run, although %q is foreign or locked", o, key)
			}
		}
	}
}

func (p *preparedStep) locks(key []byte) bool {
	return p != nil && slices.ContainsFunc(p.ops, func(o Op) bool {
		for locked := range o.Keys() {
			if string(locked) == string(key) {
				return true
			}
		}
		return o.isAboutAllKeys() || (o.Kind == ExportRange && o.KeyRange().Holds(key))
	})
}

// checkLimits checks the ceiling of an entry, and the order of its parts. The store had storedBytes before the operations.
func (g *modelGroup) checkLimits(e modelEntry, reply Reply, storedBytes int) {
	var logged entry
	_ = logged.decode(e.encoded) // the replicas have decoded it
	switch limit := logged.ceiling.bytes; {
	case limit == 0 && logged.allowance.first == 0 && reply.Verdict == OverCeiling:
		g.fail("an entry without limits is %v", reply.Verdict)
	case limit > 0 && !e.command.isOfRound() && g.reference.storedBytes() > max(storedBytes, limit):
		g.fail("the store has grown to %d bytes under a ceiling of %d", g.reference.storedBytes(), limit)
	}
	isPostponed := func(r Result) bool { return r.Code == TooLarge || r.Code == MissingScript }
	for i := 1; len(logged.Parts) > 0 && i < len(reply.Results); i++ {
		if isPostponed(reply.Results[i-1]) && !isPostponed(reply.Results[i]) {
			g.fail("operation %d has overtaken a part that will be sent again", i)
		}
	}
}

// checkDue checks that the leader would append an entry in time for every deadline.
func (g *modelGroup) checkDue() {
	s := g.reference
	due := milliseconds(s.Due())
	for db := range uint8(Tables) {
		if !s.hasRecords(db) || s.locks.any() {
			continue
		}
		s.tables[db].Ascend("", func(r *table.Record) bool {
			if r.Due() != 0 && r.Due() < maxClock && (s.Due() == 0 || due > r.Due()+1) {
				g.fail("%q is due at %d, but the store at %d", r.Key, r.Due(), due)
			}
			return true
		})
	}
}

// checkBackup checks that a backup, which streams a snapshot, gets the keys of the store.
func (g *modelGroup) checkBackup() {
	summarize := func(item *Item) string {
		h := mix.Bytes(0, slices.Concat(item.Chunks...))
		if item.Collection != nil {
			for name, value := range item.Collection.Elements(0) {
				h = mix.Bytes(mix.Bytes(h, []byte(name)), []byte(value))
			}
		}
		return fmt.Sprint(item.DB, item.Key, item.ExpiresAt, h)
	}
	var got, want []string
	for item := range g.plain.visibleItems() {
		want = append(want, summarize(item))
	}
	loader := NewLoader()
	loader.Stream(func(item *Item) { got = append(got, summarize(item)) })
	if err := loader.Add(g.state); err != nil || !slices.Equal(got, want) {
		g.fail("a streamed snapshot has %q (%v), want %q", got, err, want)
	}
}

// checkSession reports whether a command has run before. It must then get the same reply, as long as its client may need that.
func (g *modelGroup) checkSession(session Session, reply Reply) (isRepeated bool) {
	session.Acked = 0
	first, isRepeated := g.answered[session]
	switch {
	case !isRepeated:
		if (reply.Verdict == Applied || reply.Verdict == Misplaced) && session.ID != 0 {
			g.answered[session] = reply
		}
	case reply.Verdict == StaleSerial && session.Serial <= g.acked[session.ID]:
	case reply.Verdict == SessionExpired && g.stamp-session.Born > SessionTTL:
	case reply.Verdict == Forgotten && (g.abandoned[session.ID] || g.firstLevel < TypesLevel):
	case !equalReplies(reply, first):
		g.fail("a repeated command gets %v, but its first reply was %v", reply, first)
	default:
		g.reached["duplicate"]++
	}
	return isRepeated
}

// checkReportedChanges checks that each changed key has a new version, and that client-side caches learn of it.
func (g *modelGroup) checkReportedChanges(before modelData, changes []Event) {
	reported := map[string]bool{}
	for _, change := range changes {
		if change.Kind != KeyChanged {
			return
		}
		reported[change.Name] = true
	}
	for _, key := range changedKeys(before, g.data) {
		if r, present := g.data[key]; present && r.version != g.stamp {
			g.fail("%v has changed without a new version", key)
		}
		if !reported[key.key] && !isUnconfirmedTable(key.table) {
			g.fail("%v has changed without an event", key)
		}
	}
}
