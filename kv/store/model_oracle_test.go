package store

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/internal/data/table"
	"github.com/understudy-kv/understudy/raft/scale"
)

// The oracle finds the bugs that all replicas share. It repeats each entry without undo, sessions or shared memory: it runs only
// the operations that the reply reports as done, one at a time, each on new copies of its values. The data must end up the same.
type oracle struct {
	data      modelData           // after the last entry
	lastWrite map[tableKey]uint64 // the highest version that each key has had
	answered  map[Session]Reply   // by ID, Born and Serial
	abandoned map[uint64]bool     // by session ID
	prepared  *preparedStep       // the last step, or nil
}

type preparedStep struct {
	StepHeader
	ops     []Op
	results []Result
	level   uint64
}

func newOracle() oracle {
	return oracle{lastWrite: map[tableKey]uint64{}, answered: map[Session]Reply{}, abandoned: map[uint64]bool{}}
}

// modelData summarizes the records of a store.
type modelData map[tableKey]recordSummary

type recordSummary struct {
	content          uint64
	expires          int64
	version, watched uint64
}

// dataAt returns the keys and fields that have not expired at a time, and the unconfirmed elements.
func dataAt(s *Store, time int64) modelData {
	data := make(modelData, s.Len())
	defer s.use(0)
	for db := range uint8(Tables) {
		if !s.hasRecords(db) {
			continue
		}
		s.use(db)
		s.records.Ascend("", func(r *table.Record) bool {
			if last := r.LastPresent(); last != 0 && last < time && !isUnconfirmedTable(db) {
				return true
			}
			value := visibleValue(r, time)
			data[tableKey{db, r.Key}] = recordSummary{digestValue(0, &value), r.Expires, s.versionOf(r), s.watchedVersion(r)}
			return true
		})
	}
	return data
}

// visibleValue returns a value without its expired fields, and without the version that a stream keeps.
func visibleValue(r *table.Record, time int64) table.Value {
	if first := r.Value.FirstFieldDeadline(); first != 0 && first < time {
		view := r.Value.ExpiringHash().AsOf(time)
		return table.CollectionValue(view.WithoutExpired(view.Expired()))
	}
	return withKeptVersion(r.Value, 0)
}

// changedKeys returns the keys whose contents or deadlines differ, in order.
func changedKeys(a, b modelData) (changed []tableKey) {
	for key, r := range a { // any order: they are sorted below
		if other, found := b[key]; !found || other.content != r.content || other.expires != r.expires {
			changed = append(changed, key)
		}
	}
	for key := range b { // any order: they are sorted below
		if _, found := a[key]; !found {
			changed = append(changed, key)
		}
	}
	slices.SortFunc(changed, func(a, b tableKey) int { return cmp.Or(cmp.Compare(a.table, b.table), cmp.Compare(a.key, b.key)) })
	return changed
}

// checkEntry checks what an entry has done to the reference. It uses up s, which holds the state before the entry.
func (g *modelGroup) checkEntry(s *Store, e modelEntry, reply Reply, events Events) {
	g.checkBackground(s, e)
	g.checkLimits(e, reply, s.storedBytes())
	g.checkDue()
	c, time, isPredictable := e.command, g.reference.clock, true
	switch isRepeated := g.checkSession(c.Session, reply); {
	case isRepeated || reply.Verdict != Applied || len(c.Ops) == 0 || c.only(Piece):
	case c.Ops[0].Kind == Step:
		time = max(time, g.repeatStep(s, c, reply.Results))
	case !c.isOfRound():
		g.checkAdmission(c, reply)
		isPredictable = g.repeatOps(s, c.Ops, reply.Results, nil)
	}

	before := g.data
	g.data = dataAt(g.reference, 0)
	g.checkReportedChanges(before, events.Changes)
	for key, r := range g.data { // any order: each key is independent
		g.lastWrite[key] = r.version
	}
	isUndone := !slices.ContainsFunc(reply.Results, func(r Result) bool { return r.Code != Aborted && r.Code != Mismatch })
	if isUndone && has(c.Ops, Begin) && len(c.Parts) == 0 && len(events.Messages) != len(s.events.Messages) {
		g.fail("a transaction that was undone has published %v", events.Messages)
	}
	if !isPredictable {
		return
	}
	if !maps.Equal(g.data, dataAt(s, 0)) { // they may differ in which expired keys they have removed
		if got, want := dataAt(g.reference, time), dataAt(s, time); !maps.Equal(got, want) {
			g.fail("the data is not what the reported operations produce one by one; contents differ at %v", changedKeys(got, want))
		}
	}
	if got, want := publications(events), publications(takeEvents(s)); !slices.Equal(got, want) {
		g.fail("the entry has published %.40q, want %.40q", got, want)
	}
}

func publications(events Events) (list []string) {
	for _, m := range events.Messages {
		if !m.Notification {
			list = append(list, m.Name, string(m.Payload))
		}
	}
	return list
}

// checkBackground applies an entry without running its operations. Only eviction and redelivery may change what clients see.
func (g *modelGroup) checkBackground(s *Store, e modelEntry) {
	refused := slices.Clone(e.encoded)
	if len(e.command.Ops) > 0 {
		refused = Command{Session: Session{ID: e.command.Session.ID, Born: math.MaxUint64, Serial: 1}}.AppendTo(refused)
	}
	time := max(s.clock, milliseconds(g.wallClock()))
	if due := s.Due(); len(e.command.Ops) > 0 && (due == 0 || milliseconds(due) > time) {
		s.Apply(e.stamp, refused)
		return
	}

	restore := s.setTime(time)
	want, queued := dataAt(s, time), queuedElements(s)
	restore()
	s.Apply(e.stamp, refused)
	got, evictable := dataAt(s, s.clock), map[tableKey]bool{}
	for v := range VictimsOf(e.encoded) {
		key := tableKey{v.DB, string(v.Key)}
		isCovered := s.eviction.setting.Covers(v.DB, key.key, want[key].expires != 0) && !s.locks.holds(v.Key)
		evictable[key] = isCovered && want[key].version == v.Version
		if isCovered && got[key].version == v.Version {
			g.fail("the victim %v is not evicted", key)
		}
	}
	for _, key := range changedKeys(got, want) {
		_, hasUnconfirmed := want[tableKey{unconfirmedTable(databaseOf(key.table)), key.key}]
		switch {
		case evictable[key]:
			g.reached["eviction"]++
		case hasUnconfirmed:
			g.reached["sweep"]++
		default:
			g.fail("background work has changed %v", key)
		}
	}
	if after := queuedElements(s); len(evictable) == 0 && after != queued {
		g.fail("the lists and their unconfirmed pops had %d elements, and have %d after background work", queued, after)
	}
}

func queuedElements(s *Store) (n int) {
	for item := range s.Items() {
		if list, ok := item.Collection.(*collection.List); ok {
			n += list.Len()
		}
	}
	return n
}

// repeatStep repeats a Step, and returns the time at which its operations have run. A committed step must still give the results
// of its dry run, whatever has happened since.
func (g *modelGroup) repeatStep(s *Store, c Command, results []Result) (time int64) {
	h, _ := c.Ops[0].StepHeader()
	last := g.prepared
	isLate := last != nil && h.ID.Compare(last.ID) <= 0
	if isLate != (results[0].Code == Mismatch) {
		g.fail("step %v is answered with %v", h.ID, results[0])
	}
	if isLate {
		return 0
	}
	g.prepared = &preparedStep{h, c.Ops[1:], results[1:], s.level}
	s.resumeDeadlines()
	if last != nil && h.Committed == last.ID {
		defer s.setTime(last.Time)()
		g.repeatOps(s, last.ops, last.results, last)
		return last.Time
	}
	if !h.ID.SameRound(s.participant.fence) {
		s.locks.clear()
	}
	s.lock(c.Ops[1:], h.Time)
	if s.locks.hidesExpired() {
		s.hideExpired(c.Ops[1:])
	}
	return h.Time
}

// repeatOps runs the operations that were not undone, and compares their results. The step is nil outside rounds. It reports false
// if an operation needs random numbers, of which a skipped operation may have drawn some.
func (g *modelGroup) repeatOps(s *Store, ops []Op, results []Result, step *preparedStep) (isPredictable bool) {
	c := &Command{Large: true, Ops: ops, Scripts: ScriptTexts(ops, true)}
	s.setBudget(c, largeLimits.steps, MaxLargeReplyBytes)
	s.beginScripts(c)
	s.edits.Scale = scale.Max - g.scale // so that a bug at a scaled threshold meets other values
	var seeds seeder
	if step != nil {
		seeds.seed, s.env.Level = step.Seed, step.level
	}
	hasSkipped := false
	for i, o := range ops {
		got := results[i]
		if step != nil {
			s.env.Random, hasSkipped = seeds.next(&o), false
		}
		if o.Kind == Require && got.Code == Mismatch && results[i-1].Code != Aborted {
			g.fail("%v has failed, but its transaction has run", o)
		}
		if !hasRun(o, got.Code) {
			hasSkipped = true
			continue
		}
		random := s.env.Random
		want := g.runInIsolation(s, o)
		if hasSkipped && s.env.Random != random {
			return false
		}
		got.Steps, want.Steps = 0, 0
		if step != nil { // a dry run has another stamp
			got.Version, want.Version = 0, 0
		}
		a, b := got.appendTo(nil, nil), want.appendTo(nil, nil)
		if !bytes.Equal(a, b) && (step == nil || (!isEstimate(o) && o.Kind != OrderMessages)) {
			g.fail("operation %d, %v, returns %v, but %v by itself: %s", i, o, got, want, difference(a, b))
		}
		if o.Kind == Require && o.Since != 0 && o.Version == 0 && g.lastWrite[tableKey{o.DB, string(o.Key)}] > o.Since {
			g.fail("%v has missed a write since %d", o, o.Since)
		}
	}
	return true
}

func hasRun(o Op, code Code) bool {
	switch code {
	case OK, Absent, NotANumber, Overflow, WrongType:
		return true
	case Mismatch:
		return o.Kind != Require
	}
	return false
}

// runInIsolation runs an operation on values that share no memory. It runs each call of a callingScript by itself.
func (g *modelGroup) runInIsolation(s *Store, o Op) Result {
	if calls := callsOf(o); len(calls) > 1 && o.Refusal == 0 {
		joined := Result{Code: OK, Value: fmt.Appendf(nil, "*%d\r\n", len(calls))}
		for _, call := range calls {
			single := callingOp(call)
			single.DB, single.RESP3 = o.DB, o.RESP3
			joined.Value = append(joined.Value, bytes.TrimPrefix(g.runInIsolation(s, single).Value, []byte("*1\r\n"))...)
		}
		return joined
	}
	for key := range o.Keys() {
		g.rebuild(s, key)
	}
	check := g.specify(s, o)
	s.undoable, s.replies.Buf = o.Kind == Do, nil
	env := s.env
	result := s.runOne(&o)
	s.commit()
	env.Random = s.env.Random
	s.env = env // without what the operation has cached there
	check(result)
	return result
}

// rebuild replaces the values of a key in all tables by copies that cannot be changed in place.
func (g *modelGroup) rebuild(s *Store, key []byte) {
	for _, t := range s.tables[:s.highest+1] {
		if t == nil || t.Get(key) == nil {
			continue
		}
		r := t.Get(key)
		encoded, _ := encodeValue(r, math.MaxInt, nil)
		value, expires, ok := decodeValue(encoded, nil)
		if !ok {
			g.fail("the value of %q cannot be decoded", key)
		}
		value.FreezeCollection()
		t.Update(r, value, expires)
	}
}
