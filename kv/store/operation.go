package store

import (
	"math"
	"slices"
	"strconv"

	"github.com/understudy-kv/understudy/kv/internal/data/table"
	"github.com/understudy-kv/understudy/kv/redis"
)

// run runs a command whose results may take up to replyLimit bytes. The next command reuses the memory of the results.
func (s *Store) run(c *Command, replyLimit int) Reply {
	s.results = s.results[:0]
	if s.meetsLock(c) {
		return Reply{Verdict: Locked}
	}
	if s.isMisplaced(c) {
		return Reply{Verdict: Misplaced, Layout: new(s.Layout())}
	}
	reply := s.runWithin(c, s.limitsOf(c).steps, replyLimit)
	if s.metLock {
		s.metLock = false
		return Reply{Verdict: Locked}
	}
	if reply.Verdict == Applied {
		s.countCalls(c.Ops)
	}
	return reply
}

// runWithin is run with a budget of steps, for a command whose declared keys are not locked.
func (s *Store) runWithin(c *Command, steps, replyLimit int) Reply {
	if len(c.Parts) > 0 {
		steps = s.scale.Count(partsSteps)
	}
	scripted := s.setBudget(c, steps, replyLimit)
	s.results = slices.Grow(s.results[:0], len(c.Ops))
	if s.ceiling.bytes > 0 {
		s.dropCachedScripts(c.Ops)
	}
	if scripted {
		s.beginScripts(c)
		defer s.endScripts()
	}
	switch {
	case len(c.Parts) > 0:
		s.runParts(c)
	case c.isOfRound():
		s.runRound(c)
	case s.ceiling.bytes > 0:
		s.runUnderCeiling(c.Ops)
	default:
		s.runOps(c.Ops, false)
	}
	s.commit()
	s.steps += uint64(steps - s.env.Steps)
	if s.allowance.first > 0 && s.env.OverAllowance {
		return Reply{Verdict: OverCeiling}
	}
	reply := Reply{Verdict: Applied, Results: s.results}
	if len(c.Ops) == 0 && c.MasterEpoch != 0 {
		reply.MasterEpoch = s.masterEpoch
	}
	if len(s.events.Messages) > 0 {
		reply.Published = s.placeMessages(c)
	}
	return reply
}

// setBudget prepares for the operations of a command, and reports whether they include a script.
func (s *Store) setBudget(c *Command, steps, replyLimit int) (scripted bool) {
	l, overhead := s.limitsOf(c), maxResultBytes
	if scripted = HasScript(c.Ops); scripted || has(c.Ops, Do) {
		overhead += maxErrorBytes
	}
	s.env.Crowded, s.env.Large, s.env.Pace = replyLimit < l.replyBytes, l == &largeLimits, s.pacer
	if len(c.Parts) > 0 {
		replyLimit = min(replyLimit, s.scale.Bytes(partsReplyBytes))
	}
	s.edits.Scale = s.scale
	s.env.Keyspace, s.env.Undo, s.env.Steps = redisKeyspace{&s.keyspace}, &s.edits, steps
	if s.level >= ApplicationLevel {
		s.env.Databases = redisKeyspace{&s.keyspace}
	}
	s.env.Publisher, s.env.Notifier = publisher{s}, redisKeyspace{&s.keyspace}
	s.env.Level = s.level
	s.env.ReplyBytes = min(replyLimit, l.replyBytes-len(c.Ops)*overhead)
	s.padding, s.valueBytes = l.paddingBytes, l.valueBytes
	if s.scale > 0 && s.reading.active && l == &usualLimits && s.level >= LargeLevel { // a router repeats the read as a large one
		s.valueBytes = s.scale.Bytes(s.valueBytes)
	}
	s.applyAllowance()
	return scripted
}

// runParts runs the parts of a command until one meets a limit. OnlyRanges counts as a limit, because its caller
// continues with range reads that rely on the version, which a later part would not change.
func (s *Store) runParts(c *Command) {
	metLimit := func(r Result) bool { return r.Code == TooLarge || r.Code == OnlyRanges }
	for i, n := range c.Parts {
		from, before := len(s.results), 0
		if i%table.PrefetchKeys == 0 && i+1 < len(c.Parts) {
			s.prefetch(c.Ops[from:])
		}
		if s.ceiling.bytes > 0 {
			before = s.storedBytes()
		}
		part := c.Ops[from : from+int(n)]
		s.runOps(part, true)
		overCeiling := s.ceiling.bytes > 0 && s.growthOverCeiling(before) > 0
		if overCeiling && s.ceiling.final {
			s.refuseCaller(part)
		} else if overCeiling || slices.ContainsFunc(s.results[from:], metLimit) {
			s.abort(from, len(c.Ops), TooLarge)
			return
		}
		// Such a part is sent again, and the later parts may have to follow it.
		if s.results[from].Code == MissingScript || (s.level >= KeyspaceLevel && s.running.active && UsesOtherPartition(s.results[from:])) {
			s.abort(len(s.results), len(c.Ops), TooLarge)
			return
		}
		s.commit()
	}
}

// runOps runs the operations of one caller in order, and appends their results.
func (s *Store) runOps(ops []Op, undoable bool) {
	from, transaction := len(s.results), len(ops) > 0 && ops[0].Kind == Begin
	if s.running.active && s.lacksScript(ops) {
		s.abort(from, from+len(ops), MissingScript)
		return
	}
	isLimited, mark := s.memoryLimit.bytes > 0, growthMark{}
	s.memoryLimit.separate = isLimited && !isOneWrite(ops)
	for i := range ops {
		if i%table.PrefetchKeys == 0 && i+1 < len(ops) {
			s.prefetch(ops[i:])
		}
		s.undoable = undoable || transaction || ops[i].Kind == Do || s.ceiling.bytes > 0 || s.allowance.first > 0 || isLimited
		s.pace(stepsPerOperation)
		if isLimited && (i == 0 || s.memoryLimit.separate) {
			mark = s.markGrowth()
		}
		earlier := len(s.changes)
		s.sample(&ops[i], transaction && i > 0)
		result := s.runOne(&ops[i])
		if (!transaction || i == len(ops)-1) && result.Code != Elsewhere {
			s.prefixes.sampler.End()
		}
		if s.exceedsFirstAllowance(&ops[i], &result) {
			s.abort(from, from+len(ops), TooLarge)
			return
		}
		if isLimited && s.storesTooMuch(mark, earlier) {
			if !transaction && !s.memoryLimit.separate {
				s.refuseOverLimit(ops, from)
				return
			}
			s.undo(mark.savepoint)
			result = s.overLimitResult(&ops[i])
		}
		if transaction && aborts(&ops[i], result.Code) {
			s.abort(from, from+len(ops), Aborted)
			s.results[from+i] = result
			return
		}
		if transaction && !undoable {
			s.forgetIntermediate(earlier)
		}
		s.env.ReplyBytes -= result.bytes()
		s.results = append(s.results, result)
	}
}

// abort undoes what is not committed, and answers the operations at [from, to) with a code.
func (s *Store) abort(from, to int, code Code) {
	s.undoPart()
	for s.results = s.results[:from]; len(s.results) < to; {
		s.results = append(s.results, Result{Code: code})
	}
}

// undoPart undoes what is not committed.
func (s *Store) undoPart() {
	s.undo(savepoint{})
	if s.program != nil {
		s.program.undone = true
	}
}

func has(ops []Op, kind Kind) bool {
	for i := range ops {
		if ops[i].Kind == kind {
			return true
		}
	}
	return false
}

// aborts reports whether an operation ends its transaction. Errors that Redis also has do not end it. Other errors do,
// since later operations may delete data that the client has not received.
func aborts(o *Op, code Code) bool {
	switch code {
	case Mismatch:
		return o.Kind == Require
	case TooLarge:
		return o.Kind != Append && o.Kind != Overwrite
	}
	return code == OnlyRanges || code == OutOfMemory || code == Internal || code == Elsewhere
}

func (s *Store) runOne(o *Op) Result {
	s.writer = o.Writer
	if s.program != nil && !o.IsScript() {
		return s.program.run(o)
	}
	if s.program != nil && o.IsFunction() {
		if result, ok := s.program.checkLibraries(); !ok {
			return result
		}
	}
	if o.Keyless() {
		s.observeState()
	}
	if o.Kind == Size {
		return s.size(o.DB)
	}
	s.use(o.DB)
	switch o.Kind {
	case Scan:
		return s.scan(o)
	case Follow:
		return s.follow(o)
	case WriteDraft:
		return s.writeDraft(o)
	case DropDraft:
		s.drafts.take(o)
		return Result{Code: OK}
	case RandomKey:
		return s.randomKey()
	case Clear:
		s.clear(o)
		return Result{Code: OK}
	case Swap:
		s.swap(o.OtherDB)
		return Result{Code: OK}
	case Do:
		return s.do(o)
	case Eval, EvalReadOnly:
		return s.evalListingCalls(o)
	case LoadScript, FlushScripts, FindScript:
		return s.manageScripts(o)
	case Begin:
		return Result{Code: OK}
	case withheld:
		return s.refusalOf(o)
	case Export:
		return s.export(s.find(o.Key))
	case Import:
		return s.importValue(o, s.find(o.Key))
	case OrderMessages:
		return s.orderMessages(o)
	case ReserveTime:
		return s.reserveTime(o)
	case ExportRange:
		return s.exportRange(o)
	case ImportKeys:
		return s.importKeys(o)
	case SetLayout:
		return s.setLayout(o)
	case ExportRemovals:
		return s.exportRemovals(o)
	case ImportRemovals:
		return s.importRemovals(o)
	case MeasureRange:
		return s.measureRange(o)
	case ExportPiece:
		return s.exportPiece(o)
	case KeepPiece:
		return s.stagePiece(o)
	case SetNotifications:
		return s.setNotifications(o.notifications())
	case GetNotifications:
		return notificationsResult(s.events.flags)
	case SetEviction:
		return s.changeEviction(o)
	case GetEviction:
		return Result{Code: OK, Value: s.eviction.encoded}
	case SetRedelivery:
		return s.changeRedelivery(o)
	case GetRedelivery:
		return Result{Code: OK, Value: s.redelivery.encoded}
	case ConfirmPops:
		return s.confirmPops(o)
	case ChangeLibraries:
		return s.changeLibraries(o)
	case GetLibraries:
		return s.getLibraries(o)
	case SetLibraries, ImportLibraries:
		return s.setLibraries(o)
	case Require:
		if s.level >= FidelityLevel && !s.reading.active {
			return s.read(o, s.findWatched(o.Key))
		}
	}
	switch old := s.findFor(o); {
	case o.Kind == PutExpiring && o.TTL > math.MaxInt64-s.clock:
		return Result{Code: Overflow, Version: s.versionOf(old)}
	case old != nil && old.Value.IsCollection() && o.needsString():
		return Result{Code: WrongType, Version: s.versionOf(old)}
	case o.IsWrite():
		return s.write(o, old)
	default:
		return s.read(o, old)
	}
}

// needsString reports whether o reads or changes the bytes at its key.
func (o *Op) needsString() bool { return !o.Kind.is(anyType) || o.ReturnOld || o.If == IfValue }

var outcomeCodes = [...]Code{
	redis.Done: OK, redis.WouldBlock: Absent, redis.Failed: Failed, redis.OverBudget: TooLarge, redis.Panicked: Internal,
}

// do runs a Do.
func (s *Store) do(o *Op) Result {
	command := redis.Lookup(o.Args)
	if o.Redeliver && s.redelivery.setting.On {
		return s.popAndKeep(command, o)
	}
	result := s.evaluate(command, o)
	if !command.Is(redis.Write) {
		result.Version = s.versionOf(s.inspect(o.Key))
	}
	return result
}

// evaluate runs a Redis command, and undoes it if it fails.
func (s *Store) evaluate(command *redis.Command, o *Op) Result {
	before, start := s.savepoint(), len(s.replies.Buf)
	s.replies.RESP3 = o.RESP3
	steps := s.env.Steps
	outcome, bug := command.Run(&s.env, o.Args, &s.replies)
	s.events.replacing = false
	if outcome >= redis.Failed {
		s.pace(0) // Run mistakes a job's cancellation for a bug; this resumes the cancellation
		s.undo(before)
	} else if before.edits > 0 && !s.memoryLimit.separate {
		s.edits.Merge(before.edits)
	}
	if bug != nil {
		s.bug = bug
	}
	result := Result{Code: outcomeCodes[outcome], Value: s.replies.Buf[start:], Steps: int32(steps - s.env.Steps)}
	if outcome == redis.WouldBlock {
		result.setResolvedIDs(s.env.Resolved)
	}
	if len(s.replies.Buf) > table.ChunkBytes {
		s.replies.Buf = nil // the results refer to the buffer; growing it would copy them needlessly
	}
	return result
}

// read runs o on the record at its key, which is nil if the key is absent.
func (s *Store) read(o *Op, r *table.Record) Result {
	switch {
	case o.Kind == Require && s.changedSinceWatch(o, r):
		return Result{Code: Mismatch, Version: s.versionOf(r)}
	case o.Kind == Require && s.hidesFields(r): // they may have expired since the version was read
		return Result{Code: Mismatch, Version: s.versionOf(r)}
	case r == nil && (o.Kind == Get || o.Kind == Range):
		return Result{Code: Absent}
	case r == nil:
		return Result{Code: OK}
	}
	switch o.Kind {
	case Get:
		return s.readValue(r)
	case Range:
		return s.readRange(r, o)
	case Length:
		return Result{Code: OK, Number: int64(r.Value.Len()), Version: s.versionOf(r)}
	case Exists:
		return Result{Code: OK, Number: 1, Version: s.versionFor(o, r), Type: r.Value.Type()}
	case Require:
		return Result{Code: OK, Number: 1, Version: s.versionOf(r), Type: r.Value.Type()}
	}
	panic("kv: a read of kind " + o.Kind.String()) // Validate rejects other kinds
}

// changedSinceWatch reports whether the key of a [Require] may have been written since its version was read. The
// record at that key is r, or nil.
func (s *Store) changedSinceWatch(o *Op, r *table.Record) bool {
	if s.versionFor(o, r) != o.Version {
		return true
	}
	return r == nil && o.Since != 0 && s.cameAndWent(o.Key, o.Since)
}

// readValue returns the value of r if it is within the value limit and still fits in the reply.
func (s *Store) readValue(r *table.Record) Result {
	size := r.Value.Len()
	switch {
	case size > s.valueBytes:
		return Result{Code: OnlyRanges, Number: int64(size), Version: s.versionOf(r)}
	case size > s.env.ReplyBytes:
		return Result{Code: TooLarge, Version: s.versionOf(r)}
	}
	s.copied(size) // so that a heavy job pauses before it allocates
	return Result{Code: OK, Value: r.Value.Slice(0, size, s.copied), Version: s.versionOf(r)}
}

func (s *Store) readRange(r *table.Record, o *Op) Result {
	size := int64(r.Value.Len())
	from, to := position(o.Offset, size), size
	if o.Until != 0 {
		to = max(from, position(o.Until, size))
	}
	result := Result{Code: OK, Number: size, Version: s.versionOf(r)}
	if to-from > int64(min(s.valueBytes, s.env.ReplyBytes)) {
		result.Code = TooLarge
		return result
	}
	result.Value = r.Value.Slice(int(from), int(to), s.copied)
	return result
}

// position converts at to an offset in a value of size bytes. A negative position counts from the end.
func position(at, size int64) int64 {
	if at < 0 {
		return max(size+at, 0)
	}
	return min(at, size)
}

// write runs o if its condition holds and its result fits. The record at its key is
// old, or nil.
func (s *Store) write(o *Op, old *table.Record) Result {
	was := Result{Version: s.versionOf(old)} // the result if nothing changes
	if old != nil && o.ReturnOld {
		was = s.readValue(old)
		if was.Code != OK {
			return was
		}
	}
	if !s.holds(o, old) {
		was.Code = Mismatch
		return was
	}
	var result Result
	switch o.Kind {
	case Put, PutExpiring:
		result = s.put(o, old)
	case Delete:
		result = s.delete(o, old)
	case Add:
		result = s.add(o, old)
	case Append:
		result = s.writeAt(o, old, int64(old.Size()))
	case Overwrite:
		result = s.writeAt(o, old, o.Offset)
	default:
		panic("kv: a write of kind " + o.Kind.String()) // Validate rejects other kinds
	}
	if result.Code != OK {
		result.Version = was.Version
	} else if s.events.flags != 0 && (old != nil || o.Kind != Delete) {
		s.notifyWrite(o)
	}
	result.Value = was.Value
	return result
}

// holds reports whether o's condition is met.
func (s *Store) holds(o *Op, old *table.Record) bool {
	switch o.If {
	case IfAbsent:
		return old == nil
	case IfPresent:
		return old != nil
	case IfValue:
		return old != nil && old.Value.Equal(o.Expected)
	case IfVersion:
		return s.versionOf(old) == o.Version
	}
	return true
}

func (s *Store) put(o *Op, old *table.Record) Result {
	var expires int64
	switch {
	case o.Kind == Put && o.KeepTTL:
		expires = old.Expiry()
	case o.Kind == Put:
	case o.ExpiresAt > 0:
		expires = o.ExpiresAt
	default:
		expires = s.clock + o.TTL
	}
	s.set(o.Key, old, table.NewValue(o.Value, s.copied), expires)
	return Result{Code: OK, Version: s.stamp}
}

func (s *Store) delete(o *Op, old *table.Record) Result {
	if old == nil {
		return Result{Code: OK}
	}
	s.remove(old)
	return Result{Code: OK, Number: 1}
}

func (s *Store) add(o *Op, old *table.Record) Result {
	before := int64(0)
	if old != nil {
		n, ok := redis.ParseInt(old.Value.Slice(0, min(old.Value.Len(), maxIntegerBytes+1), nil))
		if !ok {
			return Result{Code: NotANumber}
		}
		before = n
	}
	sum := before + o.Delta
	if (sum > before) != (o.Delta > 0) && o.Delta != 0 {
		return Result{Code: Overflow}
	}
	s.set(o.Key, old, table.ChunkValue(formatInteger(sum)), old.Expiry())
	return Result{Code: OK, Number: sum, Version: s.stamp}
}

// writeAt runs an Append or an Overwrite.
func (s *Store) writeAt(o *Op, old *table.Record, offset int64) Result {
	size, ok := s.overwrite(o.Key, old, offset, o.Value, o.maxValueBytes())
	if !ok && s.env.PaddingAllowed && offset <= int64(o.maxValueBytes()-len(o.Value)) {
		s.env.OverAllowance = true
		if s.level >= MemoryLevel {
			return Result{Code: TooLarge, Number: offset - int64(old.Size())}
		}
		return Result{Code: TooLarge, Number: overAllowance}
	}
	if !ok {
		return Result{Code: TooLarge}
	}
	return Result{Code: OK, Number: int64(size), Version: s.stamp}
}

// maxValueBytes returns how long a value may be after o.
func (o *Op) maxValueBytes() int {
	if o.Long {
		return MaxLongBytes
	}
	return MaxValueBytes
}

// maxIntegerBytes is the length of the longest integer.
const maxIntegerBytes = len("-9223372036854775808")

func formatInteger(n int64) []byte { return strconv.AppendInt(nil, n, 10) }
