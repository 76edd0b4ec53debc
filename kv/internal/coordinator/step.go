package coordinator

import "github.com/understudy-kv/understudy/kv/store"

// A step is the share of one partition in a round.
type step struct {
	partition int
	ops       []store.Op // ops[0] is reserved for the header
	// results holds the true results for a prefix of ops. The locks keep a result true as long as the operations before
	// it stay the same.
	results  []store.Result
	id       store.StepID // the ID under which the step was last sent, or zero
	held     bool         // the partition holds exactly ops, under that ID
	followed bool         // the answers of the round wait for its release
	portion  portion

	// These fields describe the current attempt.
	count       int // how many of ops the attempt has produced
	bytes, args int // the total length and the number of arguments of those operations
	tried       int // how many of those operations a replica has tried
	misses      int // how often a try has reached a replica that lacked the earlier tries
}

// opBytes is what a store adds to the size of each operation when it checks its limits.
const opBytes = 128

// maxOps limits the operations of all steps together.
const maxOps = store.MaxLargeOps - 1

func (s *step) rewind() { s.count, s.bytes, s.args, s.tried, s.misses = 1, 4*opBytes, 0, 1, 0 }

func (s *step) needsSending() bool { return s.count > 1 && !s.held }

// add appends an operation to the attempt. It returns the true result if the partition has run the same operations up
// to this one, and otherwise nil.
func (s *step) add(o *store.Op) *store.Result {
	s.bytes, s.args = s.bytes+opBytes+o.Bytes(), s.args+len(o.Args)
	if at := s.count; at < len(s.results) && s.ops[at].Equal(o) {
		s.count++
		return &s.results[at]
	}
	s.dropRest()
	s.ops, s.count, s.held = append(s.ops, *o), s.count+1, false
	return nil
}

// dropRest forgets the operations of the last attempt that this one has not produced.
func (s *step) dropRest() {
	if s.count < len(s.ops) {
		s.ops, s.results, s.held = s.ops[:s.count], s.results[:min(s.count, len(s.results))], false
	}
}

// takeBack is the inverse of add.
func (s *step) takeBack() {
	s.count--
	s.bytes, s.args = s.bytes-opBytes-s.ops[s.count].Bytes(), s.args-len(s.ops[s.count].Args)
	if s.tried > s.count {
		s.tried = 1
	}
}

// stepOf returns the step of a partition, which is empty at its first use.
func (r *round) stepOf(partition int) *step {
	s := r.steps[partition]
	if s == nil {
		s = &step{partition: partition, ops: append(r.partitions[partition].reusableOps, store.Op{})}
		r.partitions[partition].reusableOps = nil
		r.steps[partition], r.used = s, append(r.used, s)
		s.rewind()
	}
	return s
}

// participants implements [store.Participants] for the round at hand.
type participants struct{ *Actor }

var overLimit = store.Result{Code: store.TooLarge}

func (p participants) Run(partition int, o *store.Op, need store.Need) store.Result {
	r := p.round
	p.pace(16)
	s := r.stepOf(partition)
	if r.unreachable = r.unreachable || r.isUnreachable(partition); r.unreachable {
		return overLimit
	}
	if need == store.Advisory {
		return r.advise(s, o)
	}
	if len(r.emitted) >= maxOps || s.bytes+opBytes+o.Bytes() > store.MaxLargeCommandBytes || s.args+len(o.Args) > store.MaxLargeArgs {
		return overLimit
	}
	if !r.countOperation(s, o) {
		return overLimit
	}
	r.emitted = append(r.emitted, s)
	known := s.add(o)
	if (known == nil || known.Code == store.OK) && o.Publishes() {
		r.messages = append(r.messages, publication{r.current, r.program.Position(), partition})
	}
	if known != nil {
		r.noteResult(known)
		if !r.countResult(s, known) {
			return overLimit
		}
		return *known
	}
	r.guessed = true
	result := r.guess(s, o, need)
	r.noteResult(&result)
	r.resultBytes += len(result.Value)
	return result
}

// guess returns a result for the last operation of a step.
func (r *round) guess(s *step, o *store.Op, need store.Need) store.Result {
	needed := need == store.Needed || (need == store.Doubtful && r.id.Attempt > 1)
	if !needed && r.wary == 0 {
		return store.Guess(o)
	}
	if !r.mayTry(needed) {
		return overLimit
	}
	result := r.try(s)
	r.long = r.long || (result.Code == store.TooLarge && !r.unreachable) // the step will return more than a try may
	switch {
	case result.Code != store.TooLarge || r.unreachable:
	case !needed:
		return store.Guess(o)
	case o.Kind == store.Export: // the command may go on to name its other keys
		return store.Result{Code: store.Absent}
	}
	return result
}

// noteResult stops guessing success for some operations after an error, because errors come in series and each wrong
// guess may cost an attempt. The number of those operations grows with the attempts. So a few errors cost few tries,
// and many errors cost few attempts.
func (r *round) noteResult(result *store.Result) {
	switch result.Code {
	case store.Failed, store.WrongType, store.NotANumber, store.Overflow, store.TooLarge:
		if r.id.Attempt > 1 {
			r.wary = 1 << min(2*r.id.Attempt, 30)
		}
	default:
		r.wary = max(r.wary-1, 0)
	}
}

// mayTry reports whether the part at hand may ask a replica for another result. Only the replies that it needs count
// towards its limit.
func (r *round) mayTry(needed bool) bool {
	if needed {
		r.replies++
	}
	limit := r.scale.Count(maxSharedReplies)
	if r.first {
		limit = maxReplies
	}
	r.overworked = r.overworked || r.hurried || r.replies > limit
	return !r.overworked
}

// advise asks the leader of a step's partition for the result of a read that is not part of the step.
func (r *round) advise(s *step, o *store.Op) store.Result {
	if !r.mayTry(true) {
		return overLimit
	}
	s.tried = 1 // the leader begins another trial
	q := &r.tryRequest
	q.Ops, q.Partition, q.Session = append(q.Ops[:0], r.header(s.partition).Op(store.Try), *o), s.partition, nil
	if !r.sendTry(q) {
		return overLimit
	}
	return q.Results[1]
}

// sendTry waits for the results of a try. It reports false if the partition is unreachable.
func (r *round) sendTry(q *request) bool {
	r.tries++
	r.send(q)
	r.awaitOrGiveUp(q)
	if q.Err != nil {
		r.partitions[q.Partition].failedUntil, r.unreachable = r.ctx.Now()+failurePause, true
		return false
	}
	r.noteProgress()
	return true
}

// maxTryOps limits the operations of one try.
const maxTryOps = 1024

// try asks a replica for the result of the last operation of a step. In the first attempt that is the replica on this
// node, if there is one. It may lack recent writes, so later attempts ask the leader.
func (r *round) try(s *step) store.Result {
	for s.misses <= 3 {
		q := &r.tryRequest
		q.Ops, q.Partition, q.Session = r.untried(s), s.partition, nil
		if r.id.Attempt == 1 && s.misses < 2 {
			q.Session = r.partitions[s.partition].readSession()
		}
		switch {
		case !r.sendTry(q):
			return overLimit
		case q.Results[0].Code != store.OK:
			s.tried, s.misses = 1, s.misses+1
		default:
			if s.tried += len(q.Ops) - 1; s.tried < s.count {
				continue
			}
			if r.isTooLongToTry(&s.ops[s.count-1]) {
				return overLimit
			}
			return q.Results[len(q.Ops)-1]
		}
	}
	return overLimit
}

func (r *round) isTooLongToTry(o *store.Op) bool { return o.Bytes() > r.scale.Bytes(store.MaxTryBytes) }

// untried returns the next [store.Try] of a step.
func (r *round) untried(s *step) []store.Op {
	header := r.header(s.partition).TryOp(s.tried - 1)
	rest := s.ops[s.tried:min(s.count, s.tried+r.scale.Count(maxTryOps))]
	ops, bytes := append(r.tryRequest.Ops[:0], header), 0
	for i := 0; i < len(rest) && bytes < r.scale.Bytes(store.MaxTryBytes); i++ {
		if r.isTooLongToTry(&rest[i]) {
			ops = append(ops, store.Op{Kind: store.Exists})
		} else {
			ops, bytes = append(ops, rest[i]), bytes+rest[i].Bytes()
		}
	}
	return ops
}
