package store

import (
	"cmp"
	"strings"

	"github.com/understudy-kv/understudy/kv/internal/data/compact"
	"github.com/understudy-kv/understudy/kv/internal/data/table"
	"github.com/understudy-kv/understudy/kv/internal/mirror/follow"
)

// FollowOp returns the [Follow] that reads the page after a cursor. An empty cursor begins a load.
func FollowOp(db uint8, prefix string, cursor []byte) Op {
	return Op{Kind: Follow, DB: db, Key: []byte(prefix), Value: cursor}
}

// SetFollower names the user of a [Follow] by a number, so that users share the memory for mirrors fairly.
func (o *Op) SetFollower(user uint64) { o.Version = user }

func (o *Op) follower() uint64 { return o.Version }

// mirrorState is what a store keeps for mirrors. It is not replicated.
type mirrorState struct {
	lists     *follow.Lists // nil while there are none
	limit     int           // see [Store.LimitMirrors]
	steppedAt uint64        // the stamp of the last step, or zero if it precedes the snapshot
	loads     uint64
	quiet     quietPage
}

// A quietPage describes the last page that was quiet.
type quietPage struct{ read, list, user uint64 }

// defaultMirrorBytes limits the lists of a store without a limit of its own.
const defaultMirrorBytes = 8 << 20

// follow runs a [Follow]. It waits only for a round that may write a key with the prefix, because only then does a release
// precede the next round. Rounds that read could follow each other forever. An incomplete page does not wait, because the mirror hides
// it until a later page has the round's changes. Otherwise the pages of all loads would be built at the release, before the next round.
func (s *Store) follow(o *Op) Result {
	m := &s.mirrors
	if m.lists == nil {
		m.lists = follow.NewLists(cmp.Or(m.limit, defaultMirrorBytes), s.scale)
	}
	list := m.lists.Open(o.DB, string(o.Key), o.follower(), s.stamp)
	if list == nil {
		return Result{Code: OutOfMemory}
	}
	isLocked := s.participant.pending != nil && list.IsLocked(m.steppedAt)
	page, visits := follow.Page{Complete: true}, 0
	if !isLocked || m.lists.ExpectedBytes(o.DB, string(o.Key), o.Value) > 0 {
		page, visits = list.Read(o.Value, followedState{s}, s.stamp, s.scale)
	}
	if isLocked && page.Complete {
		s.metLock, s.steps = true, s.steps+uint64(visits)
		return Result{Code: Aborted}
	}
	page.Layout, page.Time = s.Layout(), s.env.Now
	list.Pace(&page, o.Value)
	encoded := page.AppendTo(nil)
	s.steps += uint64(stepsPerOperation*(1+len(page.Items))/2 + visits + len(encoded)/bytesPerStep)
	if page.Reset && !s.metLock {
		m.loads++
	}
	if page.Quiet {
		m.quiet = quietPage{s.reads, list.ID(), o.follower()}
	}
	return Result{Code: OK, Value: encoded}
}

// A followedState implements [follow.State] with the selected database.
type followedState struct{ *Store }

func (s followedState) Item(key string) follow.Item {
	return s.item(key, s.records.Get(compact.BytesOf(key)))
}

func (s followedState) Ascend(from, prefix string, visit func(follow.Item) bool) {
	s.records.Ascend(from, func(r *table.Record) bool { return strings.HasPrefix(r.Key, prefix) && visit(s.item(r.Key, r)) })
}

// item returns the item of a key, whose record may be nil.
func (s followedState) item(key string, r *table.Record) follow.Item {
	it := follow.Item{Key: compact.BytesOf(key), Version: s.stamp}
	if r == nil {
		return it
	}
	if s.isPastDeadline(r) {
		s.metLock = s.metLock || s.locks.holds(it.Key) // the round may have read it as present
		return it
	}
	it.Version, it.Deadline = s.versionOf(r), r.Expires
	switch {
	case r.Value.IsCollection():
		it.Content = follow.Collection
	case r.Value.Len() > s.scale.Bytes(follow.MaxValueBytes):
		it.Content = follow.LongString
	default:
		it.Content, it.Value = follow.String, r.Value.View(0, r.Value.Len(), nil)
	}
	return it
}

// isPastDeadline is like expired, but never makes a read wait.
func (k *keyspace) isPastDeadline(r *table.Record) bool {
	return r.LastPresent() != 0 && r.LastPresent() < k.clock
}

// listChange tells mirrors that a record is about to change, unless that can still be undone.
func (k *keyspace) listChange(db uint8, was *table.Record) {
	if k.mirrors.lists != nil {
		k.listFinalChange(db, was)
	}
}

func (k *keyspace) listFinalChange(db uint8, was *table.Record) {
	unchangedUntil := k.stamp - 1
	switch {
	case k.undoable:
		return
	case k.isPastDeadline(was): // it has been absent since some earlier entry
		unchangedUntil = 0
	case k.flushes.settling:
		unchangedUntil = max(k.mirrors.steppedAt, 1) - 1
	}
	k.mirrors.lists.Add(db, was.Key, k.stamp, unchangedUntil)
}

// listReplacement is listChange for all keys of a database.
func (k *keyspace) listReplacement(db uint8) {
	if k.mirrors.lists != nil && !k.undoable {
		k.mirrors.lists.Replace(db, k.stamp)
	}
}

// listStep records which prefixes the operations of a step may write.
func (s *Store) listStep(ops []Op) {
	lists := s.mirrors.lists
	s.mirrors.steppedAt = s.stamp
	if lists == nil {
		return
	}
	for i := range ops {
		o := &ops[i]
		if !isWrite(o.Kind, o.Args) {
			continue
		}
		if o.Keyless() {
			lists.LockAll(s.stamp)
			return
		}
		for key := range o.Keys() {
			s.pace(stepsPerOperation / 4)
			lists.Lock(compact.StringOf(key), s.stamp)
		}
	}
}

// isFollow reports whether an encoded command is a [Follow].
func isFollow(command []byte) bool {
	for kind := range KindsIn(command) {
		return kind == Follow
	}
	return false
}

// ExpectedPageBytes estimates the length of the reply to a query if that is a [Follow] that belongs to a load. Otherwise it returns zero.
func (s *Store) ExpectedPageBytes(query []byte) int {
	c := &s.inspected
	defer c.release()
	if s.mirrors.lists == nil || c.decode(query) != nil || !c.only(Follow) {
		return 0
	}
	return s.mirrors.lists.ExpectedBytes(c.Ops[0].DB, string(c.Ops[0].Key), c.Ops[0].Value)
}

// QuietPrefix returns a number for the database and the prefix of the last read, and its [Op.SetFollower], if that read has returned
// a quiet page. Otherwise the prefix is zero.
func (s *Store) QuietPrefix() (prefix, user uint64) {
	if q := s.mirrors.quiet; q.read == s.reads {
		return q.list, q.user
	}
	return 0, 0
}

// TakeChangedPrefixes returns each [Store.QuietPrefix] once, when its mirrors have more to read.
func (s *Store) TakeChangedPrefixes() []uint64 {
	if s.mirrors.lists == nil {
		return nil
	}
	return s.mirrors.lists.TakeChanged()
}

// LimitMirrors limits the memory of the lists of changed keys. Zero selects a default.
func (s *Store) LimitMirrors(bytes int) {
	s.mirrors.limit = bytes
	if s.mirrors.lists != nil {
		s.mirrors.lists.SetLimit(cmp.Or(bytes, defaultMirrorBytes))
	}
}

// SweepMirrors drops the lists that nobody has read since three earlier calls.
func (s *Store) SweepMirrors() {
	if s.mirrors.lists != nil {
		s.mirrors.lists.Sweep()
	}
}

// DropMirrors drops all lists. Later lists may reuse their numbers.
func (s *Store) DropMirrors() { s.mirrors.lists, s.mirrors.quiet = nil, quietPage{} }

// Mirrors returns the number of followed prefixes, the memory of their lists, and how many loads have begun since the store was
// created or loaded.
func (s *Store) Mirrors() (prefixes, bytes int, loads uint64) {
	if lists := s.mirrors.lists; lists != nil {
		prefixes, bytes = lists.Len(), lists.Bytes()
	}
	return prefixes, bytes, s.mirrors.loads
}
