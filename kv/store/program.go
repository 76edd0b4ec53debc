package store

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/kv/internal/scripting/functions"
	"github.com/understudy-kv/understudy/ring"
)

// A Program runs calls whose keys lie in several partitions. It holds no data. It turns commands, transactions and
// scripts into operations of single partitions, and builds their replies from the results. Given the same results, it
// produces the same operations, so the coordinator can run a call again until all its results are confirmed.
type Program struct {
	store        *Store // without keys; it runs transactions and scripts as a replica would
	participants Participants
	layout       ring.Layout
	lastTime     int64         // scriptState.lastTime when the round began
	libraries    functions.Set // the store's libraries when the round began
	scans        programScans
	attempts     int                // of the round so far
	counter      func(Audience) int // or nil
	allowance    allowance
	maxKeyBytes  int

	ops []Op // of the current call

	// The state of the current part.
	partition int    // the partition of its first operation, or -1
	spans     bool   // it has used several partitions
	writes    int    // the number of writes that have succeeded
	undone    bool   // its changes must not take effect
	refused   bool   // a full partition has refused one of its operations
	torn      Result // has a code if one command has failed after it had written something

	// The state of the current command.
	need    Need
	forced  bool // see [Op.Forced]
	whole   bool // its script declares flags, so a full partition refuses all its writes
	guessed bool // one of its operations has returned guessedReply
}

// Participants are the partitions as a [Program] sees them.
type Participants interface {
	// Run adds an operation to the step of a partition, and returns its result. That may be a guess. The bytes of the
	// operation and of the result do not change afterwards.
	Run(partition int, o *Op, need Need) Result
}

// A Need says how much depends on the result of an operation.
type Need uint8

// The needs.
const (
	// Unneeded means that the program continues in the same way unless the operation fails.
	Unneeded Need = iota
	// Doubtful means the same, but the operation fails whenever clients compete for its key.
	Doubtful
	// Needed means that the result decides what the program does next.
	Needed
	// Advisory means that the operation is a read whose result is only a hint. It does not become part of the step.
	Advisory
)

// Guess returns the result that lets a program continue as if an operation had succeeded.
func Guess(o *Op) Result {
	if o.Kind == Do {
		return Result{Code: OK, Value: guessedReply}
	}
	return Result{Code: OK}
}

// guessedReply is a valid reply that no command gives.
var guessedReply = []byte("+guess\r\n")

// NewProgram returns a program for a cluster with the given number of partitions. It reports its work to pace, which
// may suspend it or panic. After a panic the program must not be used again.
func NewProgram(partitions int, participants Participants, pace func(steps int)) *Program {
	p := &Program{store: newScratch(0), participants: participants, layout: ring.Layout{Count: partitions}, maxKeyBytes: MaxKeyBytes}
	p.store.program, p.store.pacer = p, pace
	return p
}

// SetLayout says where the keys of the following rounds are.
func (p *Program) SetLayout(l ring.Layout) { p.layout = l }

// SetAllowance limits the memory of each call, as [Store.WithAllowance] does. Zero limits nothing.
func (p *Program) SetAllowance(bytes int) { p.allowance = allowance{full: bytes, grows: bytes > 0} }

// MaySpan reports whether a [Program] can run the operations of a valid command.
func MaySpan(ops []Op) bool {
	for i := range ops {
		if o := &ops[i]; (o.Keyless() || o.mustBeAlone()) && !o.runsEverywhere() && o.Kind != GetLibraries {
			return false
		}
	}
	return true
}

// runsEverywhere reports whether a program runs o in all partitions.
func (o *Op) runsEverywhere() bool { return o.Kind.is(everywhere) }

// BeginAttempt prepares for a run of all calls of a round, at a time in milliseconds of Unix time.
func (p *Program) BeginAttempt(time int64, first bool) {
	s := p.store
	if first {
		p.lastTime, p.scans, p.attempts = s.scripts.lastTime, programScans{}, 0
		p.libraries = s.libraries
	}
	s.libraries = p.libraries
	p.attempts++
	s.clock, s.env.Now, s.scripts.lastTime = time, time, p.lastTime
}

// BeginCall prepares for the parts of a command that [MaySpan].
func (p *Program) BeginCall(c *Command, seed uint64) {
	s := p.store
	s.env.Random, s.results, p.ops = seed, s.results[:0], c.Ops
	s.allowance = p.allowance
	s.referToLongStrings()
	if s.setBudget(c, s.limitsOf(c).steps, MaxLargeReplyBytes) {
		s.beginScripts(c)
	}
}

// A PartOutcome says whether the operations that a part has produced may be committed.
type PartOutcome struct {
	// Limited means that the part has met a limit. It may get further if it has a round to itself.
	Limited bool
	// Undone means that the part has failed as a whole after some of its writes, or after repeated refusals. Its
	// operations must not be committed.
	Undone bool
	// LacksScript means that the part has not run, and will be sent again with the texts of its scripts.
	LacksScript bool
}

// attemptsForRefusals is the number of attempts after which a refusal is final. A nearly full partition can refuse all
// writes of a step, and then accept the shorter step of the part that has stopped at the first refusal. The attempts
// would alternate between the two steps.
const attemptsForRefusals = 4

// RunPart runs the operations of one caller: the next of the command's [Command.Parts], or all of them.
func (p *Program) RunPart(ops []Op) PartOutcome {
	s, from := p.store, len(p.store.results)
	p.partition, p.spans, p.writes, p.undone, p.torn = -1, false, 0, false, Result{}
	p.refused, p.scans.ahead = false, readAhead{}
	p.runOps(ops)
	results := s.results[from:]
	refused := slices.IndexFunc(results, func(r Result) bool { return r.Code == OutOfMemory })
	switch {
	case p.undone:
	case p.torn.Code != 0:
		p.fail(ops, results, p.torn)
	case s.env.ReplyBytes < 0:
		p.fail(ops, results, Result{Code: TooLarge})
	case refused >= 0 && p.writes > 0 && (p.spans || results[refused].CanNeverFit()): // only some of its writes were refused
		p.fail(ops, results, results[refused])
	}
	limited := func(r Result) bool { return r.Code == TooLarge || r.Code == OnlyRanges }
	refusedForGood := p.refused && p.attempts >= attemptsForRefusals
	return PartOutcome{
		Limited:     slices.ContainsFunc(results, limited),
		Undone:      p.undone && (p.writes > 0 || refusedForGood),
		LacksScript: len(results) > 0 && results[0].Code == MissingScript,
	}
}

// runOps fails the operations if they cause a panic. They have had no effect, because a program holds no data, and the round
// does not commit a part that is undone.
func (p *Program) runOps(ops []Op) {
	s, from := p.store, len(p.store.results)
	defer func() {
		if v := recover(); v != nil {
			s.pace(0) // it panics again if the program was canceled
			s.bug = fmt.Errorf("%v", v)
			s.abort(from, from+len(ops), Internal)
			p.fail(ops, s.results[from:], Result{Code: Internal})
			p.writes++ // the operation that panicked may have been added to a step
		}
	}()
	s.runOps(ops, true)
}

// fail undoes the current part, and gives its operations the code of the cause.
func (p *Program) fail(ops []Op, results []Result, cause Result) {
	for i := range results {
		results[i] = cause.failure()
	}
	p.undone = true
	if len(ops) > 1 && ops[0].Kind == Begin {
		results[0].Code = Aborted
	}
}

// EndCall returns the encoded reply to the current call, if wanted is set. Only the results of the first ops operations
// count. The others are [TooLarge], so that their callers send them again.
func (p *Program) EndCall(ops int, wanted bool) (reply []byte) {
	s := p.store
	if s.running.active {
		s.endScripts()
	}
	if wanted {
		s.abort(ops, len(p.ops), TooLarge)
		reply, _ = s.encodeResults(Reply{Verdict: Applied, Results: s.results}, p.ops)
	}
	p.ops = nil
	s.release()
	return reply
}

// Position returns the index of the call's operation that is running. For a script's command, that is the script.
func (p *Program) Position() int { return len(p.store.results) }

// Bug is [Store.Bug] for the calls of the program.
func (p *Program) Bug() error { return p.store.Bug() }

func (p *Program) partitionOf(key []byte) int { return p.layout.Locate(key) }

// run replaces [Store.runOne] for everything but scripts.
func (p *Program) run(o *Op) Result {
	switch o.Kind {
	case Begin:
		return Result{Code: OK}
	case withheld:
		return p.store.refusalOf(o)
	case Require:
		return p.send(p.partitionOf(o.Key), o, Doubtful)
	case GetLibraries:
		return p.send(0, o, Unneeded)
	case ChangeLibraries:
		return p.changeLibraries(o)
	}
	if o.runsEverywhere() {
		return p.sendEverywhere(o)
	}
	if p.store.env.AnyKey {
		return p.spread(o)
	}
	partition := -1
	for key := range o.Keys() {
		of := p.partitionOf(key)
		if partition < 0 {
			partition = of
		} else if of != partition {
			return p.spread(o)
		}
	}
	return p.send(max(partition, 0), o, p.need) // PUBLISH has no key
}

// send runs an operation of one partition.
func (p *Program) send(partition int, o *Op, need Need) Result {
	s := p.store
	if o.checkSize(&largeLimits) != nil {
		return Result{Code: TooLarge}
	}
	p.spans = p.spans || (p.partition >= 0 && p.partition != partition)
	if p.partition < 0 {
		p.partition = partition
	}
	o.Forced, o.Grows = p.forced, p.whole && isWrite(o.Kind, o.Args)
	o.Writer = s.writer
	result := p.participants.Run(partition, o, need)
	if o.Kind == Do && bytes.Equal(result.Value, guessedReply) {
		p.guessed = true
	}
	result.encodeRefusal() // the program treats results as a store produces them
	p.refused = p.refused || result.Code == OutOfMemory
	if (result.Code == OK || result.Code == Absent) && isWrite(o.Kind, o.Args) {
		p.writes++
		p.scans.ahead.noteWrite(partition, o)
	}
	s.env.Steps = max(s.env.Steps-int(result.Steps), 0)
	return result
}

// sendEverywhere runs a keyless operation in all partitions, and adds up their numbers.
func (p *Program) sendEverywhere(o *Op) Result {
	sum := Result{Code: OK}
	for partition := range p.layout.Span() {
		result := p.send(partition, o, p.need)
		if result.Code != OK {
			p.torn = result
			return result
		}
		sum.Number, sum.Expiring = sum.Number+result.Number, sum.Expiring+result.Expiring
	}
	return sum
}
