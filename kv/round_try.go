package kv

// A trial is a scratch store in which a replica tries the operations of a step before that is logged. It is not
// replicated, and its results are only guesses: the coordinator trusts nothing but the results of a [Step].
type trial struct {
	id      StepID
	scratch *Store
	seeds   seeder
	tried   int64           // operations
	copied  map[string]bool // keys, in all databases
	cleared [Databases]bool
	settled bool // the pending step of the real store has run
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
	tried, ops := c.Ops[0].Offset, c.Ops[1:]
	if tried == 0 && len(ops) > 0 {
		s.trial = s.newTrial(h)
	}
	t := s.trial
	if len(ops) > 0 && (t == nil || t.id != h.ID || t.tried != tried) {
		s.refuseAll(c, Mismatch)
		return
	}
	s.results = append(s.results, Result{Code: OK, Number: s.env.Now})
	if len(ops) == 0 {
		return
	}
	t.scratch.setBudget(c, trySteps, MaxTryBytes)
	t.scratch.replies.Buf = t.scratch.replies.Buf[:0]
	for i := range ops {
		s.results = append(s.results, s.tryOne(&ops[i], h))
	}
	t.tried += int64(len(ops))
	s.steps += uint64(trySteps - t.scratch.env.Steps)
}

func (s *Store) newTrial(h StepHeader) *trial {
	scratch := newScratch(h.Time)
	scratch.stamp, scratch.level = s.stamp+1<<40, s.level
	return &trial{id: h.ID, scratch: scratch, seeds: seeder{seed: h.Seed}, copied: map[string]bool{}}
}

// newScratch returns an empty store that runs operations at a given time, without a log.
func newScratch(time int64) *Store {
	s := &Store{keyspace: keyspace{level: Level, stamp: 1, clock: time}, scripts: new(scriptState)}
	s.env.Now = time
	s.use(0)
	return s
}

func (s *Store) tryOne(o *Op, h StepHeader) Result {
	t := s.trial
	switch o.Kind {
	case Size, Scan: // close enough, unless the round has changed the set of keys
		t.seeds.next(o)
		return s.runOne(o)
	case Clear:
		for db := range uint8(Databases) {
			t.cleared[db] = t.cleared[db] || db == o.DB || !o.OnlyDB
		}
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
	if t.settled = true; pending == nil || len(pending) > MaxTryBytes {
		return
	}
	c, _ := DecodeCommand(pending)
	for i := range c.Ops {
		for key := range c.Ops[i].Keys() {
			s.copyToTrial(key)
		}
	}
	replies, room := t.scratch.replies.Buf, t.scratch.env.ReplyBytes
	t.scratch.replies.Buf = nil // the results so far refer to it
	s.steps += t.scratch.runForReal(pending)
	t.scratch.replies.Buf, t.scratch.env.ReplyBytes = replies, room
}

// copyToTrial gives the scratch store the records of a key, the first time that it needs them. Values are shared until
// one side changes them.
func (s *Store) copyToTrial(key []byte) {
	t := s.trial
	if t.copied[string(key)] {
		return
	}
	t.copied[string(key)] = true
	for db, table := range &s.tables {
		if table == nil || t.cleared[db] {
			continue
		}
		if r := table.get(key); r != nil && (s.locks.holds(key) || r.lastPresent() == 0 || r.lastPresent() >= s.clock) {
			t.scratch.use(uint8(db))
			copied := t.scratch.records.insert(key)
			copied.version = max(r.version, s.swapped[db])
			t.scratch.records.update(copied, r.value.clone(), r.expires)
		}
	}
}
