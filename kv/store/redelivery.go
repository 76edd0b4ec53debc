package store

import (
	"iter"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/internal/data/compact"
	"github.com/understudy-kv/understudy/kv/internal/data/mix"
	"github.com/understudy-kv/understudy/kv/internal/data/table"
	"github.com/understudy-kv/understudy/kv/internal/data/unconfirmed"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/raft/field"
)

// A pop with [Op.Redeliver] keeps its elements until a [ConfirmPops] removes them. They are stored under the name of their list, in
// a second table of its database that clients cannot see. So locks, undo, snapshots and moves treat them like any other key. The
// expiry of such a record is the time of its next sweep, which returns the overdue elements to their list.
// docs/internals/commands.md explains the design.

const (
	// sweepInterval is the time between two sweeps of a key, in milliseconds.
	sweepInterval = 2000
	// ConfirmationTime is about how long a store waits for the confirmation of a pop.
	ConfirmationTime = unconfirmed.Sweeps * sweepInterval * time.Millisecond
)

// redeliveryState is what a store knows about redelivery, apart from the unconfirmed elements.
type redeliveryState struct {
	setting Redelivery
	encoded []byte // the setting; replaced, never changed

	// These fields are not replicated.
	receipt           Receipt // of the running pop, without its key
	returned, dropped uint64
	stepLead          int64 // how far [Store.setTime] has set the clock ahead
}

// A Receipt identifies the elements that a store keeps for a pop. They have consecutive numbers.
type Receipt struct {
	Key          string
	First, Count uint64
}

// Receipt returns the receipt in the result of a pop with [Op.Redeliver]. It reports false if there is nothing to confirm.
func (r *Result) Receipt(pop *Op) (Receipt, bool) {
	if !pop.Redeliver || r.Code != OK || r.Expiring == 0 {
		return Receipt{}, false
	}
	key := pop.Key
	if redis.Lookup(pop.Args).Keys.Last != 1 { // the reply of a command that takes several keys begins with the key
		_, items, _ := reply.First(r.Value)
		name, _, _ := reply.First(items)
		key = name.Text
	}
	return Receipt{Key: string(key), First: uint64(r.Number), Count: uint64(r.Expiring)}, true
}

func (r *Result) setReceipt(receipt Receipt) {
	r.Number, r.Expiring = int64(receipt.First), int64(receipt.Count)
}

// Extend adds the elements of another receipt if they follow directly, and reports whether they do.
func (r *Receipt) Extend(next Receipt) bool {
	follows := next.First == r.First+r.Count && next.Key == r.Key
	if follows {
		r.Count += next.Count
	}
	return follows
}

// MaxReceipts is the number of receipts that fit into one [ConfirmPops].
const MaxReceipts = 1024

// receiptBytes is the length of an encoded receipt.
const receiptBytes = 16

// ConfirmPopsOp returns the [ConfirmPops] for one or more receipts that have the same key.
func ConfirmPopsOp(receipts ...Receipt) Op {
	o := Op{Kind: ConfirmPops, Key: []byte(receipts[0].Key)}
	for _, r := range receipts {
		o.Value = appendWords(o.Value, r.First, r.Count)
	}
	return o
}

// Evidence is what a [ConfirmPops] reports about the replies of its receipts.
type Evidence uint8

// All kinds of evidence except the first need [FidelityLevel].
const (
	// ReplyAcknowledged removes the elements.
	ReplyAcknowledged Evidence = iota
	// ReplyMoving means that the client is still reading. The store waits another [ConfirmationTime] for the elements.
	ReplyMoving
	// ReplyReset means that the client's host has answered with a reset. It removes the elements under [Redelivery.AcceptResets].
	ReplyReset
)

// Op is [ConfirmPopsOp] with this evidence.
func (e Evidence) Op(receipts ...Receipt) Op {
	o := ConfirmPopsOp(receipts...)
	o.Version = uint64(e)
	return o
}

// evidence is the inverse of [Evidence.Op].
func (o *Op) evidence() Evidence { return Evidence(o.Version) }

// confirmedRanges yields the first number and the count of each receipt of a [ConfirmPops].
func (s *Store) confirmedRanges(o *Op) iter.Seq2[uint64, uint64] {
	return func(yield func(first, count uint64) bool) {
		for r := (stateReader{rest: o.Value}); len(r.rest) >= receiptBytes; {
			s.pace(stepsPerOperation)
			if !yield(r.fixed64(), r.fixed64()) {
				return
			}
		}
	}
}

// Redelivered returns how many elements have returned to their lists since the store was created or loaded, and how many were
// dropped instead because their key had another type.
func (s *Store) Redelivered() (returned, dropped uint64) {
	return s.redelivery.returned, s.redelivery.dropped
}

// popAndKeep runs a pop with [Op.Redeliver].
func (s *Store) popAndKeep(command *redis.Command, o *Op) Result {
	s.env.Keeper, s.redelivery.receipt = popKeeper{s}, Receipt{}
	result := s.evaluate(command, o)
	s.env.Keeper = nil
	if result.Code == OK {
		result.setReceipt(s.redelivery.receipt)
	}
	return result
}

// A popKeeper implements [redis.Keeper].
type popKeeper struct{ *Store }

func (s popKeeper) Covers(key []byte) bool {
	return s.redelivery.setting.Scope.Holds(s.db, compact.StringOf(key))
}

func (s popKeeper) Keep(key []byte, list *collection.List, n int, fromTail bool) {
	defer s.use(s.db)
	s.use(unconfirmedTable(s.db))
	s.env.Random = mix.Word(s.env.Random, 1)
	old := s.records.Get(key)
	pops := s.editUnconfirmed(old, &s.edits, s.env.Random)
	s.redelivery.receipt = Receipt{First: pops.Next(), Count: uint64(n)}
	for i := range n {
		s.pace(stepsPerOperation)
		if fromTail {
			i = list.Len() - 1 - i
		}
		pops.Add(list.ElementAt(i), fromTail)
	}
	sweepAt := s.clock + sweepInterval
	if old != nil && s.level >= FidelityLevel { // the time of a step may be behind
		sweepAt = old.Expires
	} else if old != nil {
		sweepAt = min(sweepAt, old.Expires)
	}
	s.storeUnconfirmed(key, old, pops.Close(), sweepAt)
}

// confirmPops runs a [ConfirmPops]. It looks in all databases, because a Swap may have happened since the pops.
func (s *Store) confirmPops(o *Op) Result {
	evidence := o.evidence()
	if evidence == ReplyReset && !s.redelivery.setting.AcceptResets {
		return Result{Code: OK}
	}
	for t := unconfirmedTable(0); t <= s.highest; t++ {
		if s.tables[t] == nil {
			continue
		}
		s.use(t)
		old := s.records.Get(o.Key)
		if old == nil {
			continue
		}
		pops := s.editUnconfirmed(old, nil, 0)
		if evidence == ReplyMoving {
			pops.Renew(s.confirmedRanges(o))
		} else {
			for first, count := range s.confirmedRanges(o) {
				pops.Confirm(first, count)
			}
		}
		s.storeUnconfirmed(o.Key, old, pops.Close(), old.Expires)
	}
	return Result{Code: OK}
}

// clockFor returns the time by which the records of a table are due. Sweeps follow the store's own clock even in a step. If the
// coordinator's clock is ahead, each step would otherwise sweep, and the next entry would bring the following sweep forward.
func (s *Store) clockFor(t uint8) int64 {
	if t >= unconfirmedTable(0) && s.level >= FidelityLevel {
		return s.clock - max(s.redelivery.stepLead, 0)
	}
	return s.clock
}

// NeedsRescheduling reports whether a sweep is so far ahead of a wall-clock time that the clock must have been set back. Any entry
// corrects that.
func (s *Store) NeedsRescheduling(now uint64) bool {
	r, _ := s.findDistantSweep(milliseconds(now))
	return r != nil
}

func (s *Store) findDistantSweep(now int64) (_ *table.Record, db uint8) {
	for t := unconfirmedTable(0); t <= s.highest; t++ {
		if s.tables[t] == nil {
			continue
		}
		if last, some := s.tables[t].LastDeadline(); some && last.At > now+2*sweepInterval {
			return last.Record, t
		}
	}
	return nil, 0
}

// rescheduleSweeps brings up to limit sweeps forward after the clock has gone back.
func (s *Store) rescheduleSweeps(limit int) {
	for range limit {
		r, db := s.findDistantSweep(s.clock)
		if r == nil || s.locks.holds([]byte(r.Key)) {
			return
		}
		s.use(db)
		key, pops := []byte(r.Key), s.editUnconfirmed(r, nil, 0)
		s.storeUnconfirmed(key, r, pops.Close(), s.clock+sweepInterval)
		s.noteTrimmed(s.records.Get(key))
		s.use(0)
	}
}

// sweep returns up to allowed overdue elements of a record whose time has come, and reports the work that it has done. The
// record stays due until all of them have returned.
func (k *keyspace) sweep(r *table.Record, allowed int) (done int) {
	key, pops, sweepAt := []byte(r.Key), k.editUnconfirmed(r, nil, 0), r.Expires
	due := 0
	for _, span := range slices.Backward(pops.Due()) {
		due += span.To - span.From
		if n := min(span.To-span.From, allowed-done); n > 0 {
			k.returnElements(key, &pops, span.To-n, span.To)
			done += n
		}
	}
	if done == due {
		pops.EndSweep()
		sweepAt = max(sweepAt+sweepInterval, k.clock+sweepInterval/2) // the ticks of an idle leader are late, which must not add up
	}
	k.storeUnconfirmed(key, r, pops.Close(), sweepAt)
	k.noteTrimmed(k.records.Get(key))
	return max(done, 1)
}

// returnElements pushes the elements at a range of positions to their list, which need not exist any more.
func (k *keyspace) returnElements(key []byte, pops *unconfirmed.Pops, from, to int) {
	defer k.use(k.db)
	k.use(databaseOf(k.db))
	counted := uint64(to - from)
	if k.dry {
		counted = 0
	}
	old, list := k.find(key), new(collection.List)
	if old != nil {
		present, isList := old.Value.Collection().(*collection.List)
		if !isList {
			pops.Drop(from, to)
			k.redelivery.dropped += counted
			return
		}
		list = present.Clone()
	}
	atHead, atTail := pops.Return(from, to, list)
	k.set(key, old, table.CollectionValue(list), old.Expiry())
	k.noteTrimmed(k.records.Get(key))
	k.redelivery.returned += counted
	if atHead {
		k.notify("lpush", key)
	}
	if atTail {
		k.notify("rpush", key)
	}
}

// editUnconfirmed is [unconfirmed.Edit] for a record, which may be nil.
func (k *keyspace) editUnconfirmed(r *table.Record, undo *collection.Undo, seed uint64) unconfirmed.Pops {
	if r == nil {
		return unconfirmed.Edit(nil, undo, seed)
	}
	k.protectFromEdits(r)
	return unconfirmed.Edit(r.Value.Collection(), undo, seed)
}

// storeUnconfirmed sets a record of the selected table, or removes it if the value is nil. Unlike [keyspace.set], it notifies
// neither subscribers nor waiters.
func (k *keyspace) storeUnconfirmed(key []byte, r *table.Record, value *collection.List, sweepAt int64) {
	k.mustWrite()
	if r == nil {
		r = k.records.Insert(key)
	} else if value != nil {
		k.records.Preserve(r)
	}
	if k.undoable {
		k.changes = field.Push(k.changes, change{was: *r, db: k.db, removed: value == nil}, k.pacer)
	}
	if value == nil {
		k.records.Delete(key)
		return
	}
	r.Version = k.stamp
	k.records.Update(r, table.CollectionValue(value), sweepAt)
}
