package store

import "github.com/understudy-kv/understudy/kv/internal/data/table"

// A trial is a scratch store in which a replica tries the operations of a step before that is logged. It is not
// replicated, and its results are only guesses: the coordinator trusts nothing but the results of a [Step].
type trial struct {
	id      StepID
	scratch *Store
	seeds   seeder
	tried   int64           // the number of operations tried
	copied  map[string]bool // keys, in all databases
	sources [Databases]trialSource
	settled bool // the pending step of the real store has run
}

// A trialSource says where a database of a trial finds the keys that it has not copied.
type trialSource struct {
	db      uint8 // the database in the real store; a Swap changes it
	cleared bool  // it has no such keys
	copied  int   // how many of that database's records it has copied
}

// The limits of a [Try]. An operation that exceeds them gets its result from a Step.
const (
	trySteps = partsSteps
	// MaxTryBytes limits the operations of a Try, and their results.
	MaxTryBytes = 1 << 20
)

// try runs a [Try].
func (s *Store) try(c *Command) {
	h, _ := c.Ops[0].StepHeader()
	tried, ops := c.Ops[0].tried(), c.Ops[1:]
	if tried == 0 && len(ops) > 0 {
		s.trial = s.newTrial(h)
	}
	t := s.trial
	if len(ops) > 0 && (t == nil || t.id != h.ID || t.tried != tried) {
		s.refuseAll(c, Mismatch)
		return
	}
	if len(ops) == 0 {
		status := roundStatus{
			time: s.env.Now, fence: s.participant.fence, layout: s.place.layout, pendingLayout: s.PendingLayout(),
			committedPartitions: len(s.decisions.committed),
		}
		s.results = append(s.results, status.result())
		return
	}
	s.results = append(s.results, tryResult(s.env.Now))
	steps := s.scale.Count(trySteps)
	t.scratch.setBudget(c, steps, s.scale.Bytes(MaxTryBytes))
	t.scratch.replies.Buf, t.scratch.env.LongStrings = t.scratch.replies.Buf[:0], s.env.LongStrings
	for i := range ops {
		s.results = append(s.results, s.tryOne(&ops[i], h))
	}
	t.tried += int64(len(ops))
	s.steps += uint64(steps - t.scratch.env.Steps)
}

func (s *Store) newTrial(h StepHeader) *trial {
	scratch := newScratch(h.Time)
	scratch.stamp, scratch.level = s.stamp+1<<40, s.level
	scratch.place.knownSince = s.place.knownSince
	t := &trial{id: h.ID, scratch: scratch, seeds: seeder{seed: h.Seed}, copied: map[string]bool{}}
	for db := range uint8(Databases) {
		t.sources[db].db = db
	}
	return t
}

// newScratch returns an empty store that runs operations at a given time, without a log.
func newScratch(time int64) *Store {
	s := &Store{keyspace: keyspace{level: Level, stamp: 1, clock: time}, scripts: new(scriptState), scans: new(scanMemory)}
	s.env.Now = time
	s.use(0)
	return s
}

func (s *Store) tryOne(o *Op, h StepHeader) Result {
	t := s.trial
	if o.isAboutAllKeys() && !t.settled && s.locks.any() && s.participant.fence == h.Committed {
		s.settleInTrial()
	}
	switch o.Kind {
	case GetLibraries, SetLibraries: // a trial has no libraries, and a program needs their results only from a step
		t.seeds.next(o)
		return Guess(o)
	case Size:
		t.seeds.next(o)
		return s.trySize(o.DB)
	case Scan:
		t.seeds.next(o)
		return s.tryScan(o)
	case Clear:
		for db := range uint8(Databases) {
			t.sources[db].cleared = t.sources[db].cleared || db == o.DB || !o.OnlyDB
		}
	case Swap:
		t.sources[o.DB], t.sources[o.OtherDB] = t.sources[o.OtherDB], t.sources[o.DB]
	}
	for key := range o.Keys() {
		if !t.settled && s.locks.holds(key) && s.participant.fence == h.Committed {
			s.settleInTrial()
		}
		s.copyToTrial(key)
	}
	t.scratch.undoable = o.Kind == Do
	defer t.scratch.commit()
	return t.scratch.runTentatively(o, &t.seeds)
}

// settleInTrial runs the pending step in the scratch store, because it is committed and its release is still on the way.
func (s *Store) settleInTrial() {
	t, pending := s.trial, s.participant.pending
	t.settled = true
	if pending == nil || len(pending) > s.scale.Bytes(MaxTryBytes) || s.locks.keyRange != nil {
		return
	}
	c, _ := DecodeCommand(pending)
	for i := range c.Ops {
		for key := range c.Ops[i].Keys() {
			s.copyToTrial(key)
		}
	}
	replies, replyBytes := t.scratch.replies.Buf, t.scratch.env.ReplyBytes
	t.scratch.replies.Buf = nil // the results so far refer to it
	s.steps += t.scratch.runForReal(pending)
	t.scratch.replies.Buf, t.scratch.env.ReplyBytes = replies, replyBytes
}

// copyToTrial gives the scratch store the records of a key, the first time that it needs them. Values are shared until
// one side changes them.
func (s *Store) copyToTrial(key []byte) {
	t := s.trial
	if t.copied[string(key)] {
		return
	}
	t.copied[string(key)] = true
	for db := range uint8(Databases) {
		source := s.sourceTable(db)
		if source == nil {
			continue
		}
		r := source.Get(key)
		if r == nil {
			continue
		}
		t.sources[db].copied++
		if s.survivesLocking(r, s.clock) {
			t.scratch.use(db)
			copied := t.scratch.records.Insert(key)
			copied.Version = max(r.Version, s.swapped[db])
			t.scratch.records.Update(copied, r.Value.Clone(), r.Expires)
		}
	}
}

// sourceTable returns the table of the real store that lies behind a database of the trial, or nil.
func (s *Store) sourceTable(db uint8) *table.Table {
	source := s.trial.sources[db]
	if source.cleared {
		return nil
	}
	return s.tables[source.db]
}

// survivesLocking reports whether a step would find a record, if the keys that it locks expire by the given time.
func (s *Store) survivesLocking(r *table.Record, time int64) bool {
	if s.isHidden(r) {
		return false
	}
	return r.LastPresent() == 0 || r.LastPresent() >= time || s.locks.holds([]byte(r.Key))
}

// trySize counts the keys of the scratch store, and the real store's keys that it has not copied.
func (s *Store) trySize(db uint8) Result {
	t := s.trial
	result := t.scratch.size(db)
	if source := s.sourceTable(db); source != nil {
		result.Number += int64(max(source.Len()-t.sources[db].copied, 0))
	}
	return result
}

// tryScan scans the keys of the scratch store, merged with the real store's keys that it has not copied.
func (s *Store) tryScan(o *Op) Result {
	t, source := s.trial, s.sourceTable(o.DB)
	t.scratch.use(o.DB)
	s.use(o.DB) // for the cursor
	return s.scanRecords(o, &t.scratch.keyspace, func(from string, visit func(*table.Record) bool) {
		own, more := firstRecord(t.scratch.records, from), true
		visitOwn := func() {
			more = visit(own)
			own = firstRecord(t.scratch.records, own.Key+"\x00")
		}
		if source != nil {
			source.Ascend(from, func(r *table.Record) bool {
				for more && own != nil && own.Key < r.Key {
					visitOwn()
				}
				if more && !t.copied[r.Key] && s.survivesLocking(r, max(s.clock, t.scratch.clock)) {
					more = visit(r)
				}
				return more
			})
		}
		for more && own != nil {
			visitOwn()
		}
	})
}

// firstRecord returns the first record of a table from a key on, or nil.
func firstRecord(t *table.Table, from string) (first *table.Record) {
	t.Ascend(from, func(r *table.Record) bool {
		first = r
		return false
	})
	return first
}
