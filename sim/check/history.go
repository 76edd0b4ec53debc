package check

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// A History records the calls that the clients of a run made, and their results. Each call uses one key, or several
// keys that share a hash tag or a family; see [Domain].
type History struct {
	// ClockError, unless zero, is how far the clock that expires keys may differ from simulated time. If it is zero, a
	// key with a TTL may expire at any moment.
	ClockError time.Duration
	// WallClocks, unless nil, widens ClockError while the servers' clocks are wrong.
	WallClocks WallClocks
	// LimitedMemory says that writes may be refused for lack of memory.
	LimitedMemory bool
	// LimitedDisk says that writes may be refused with [store.DiskFull].
	LimitedDisk bool
	// Partitions is the initial number of partitions. It is needed only if clients swap or flush databases, or use
	// families.
	Partitions int
	// KeysMove says that the partition count may change.
	KeysMove bool
	// ExactWatches says that the stores remember all removals, so a watch of an absent key fails only after a write or a swap.
	ExactWatches bool
	// Exemptions, unless nil, records what the check has excused.
	Exemptions *exempt.Tally

	layout     ring.Layout // zero until keys have moved
	layouts    []layoutChange
	calls      []*call
	clock      int64
	unsureUpTo uint64 // see Process.WatchedInexactly
	processes  int    // how many process numbers have been assigned
}

// WallClocks returns the earliest and the latest time by which a server may expire keys during a period. All times count
// from the start of the run.
type WallClocks func(from, to time.Duration) (earliest, latest time.Duration)

// during returns the times by which a server may expire keys during a period, if each clock may be off by a further margin.
func (w WallClocks) during(from, to, margin time.Duration) span {
	if w != nil {
		from, to = w(from, to)
	}
	return span{max(from, -never) - margin, min(to, never) + margin}
}

// A call is a list of operations that take effect atomically. An unanswered call may take effect at any later time, or
// never.
type call struct {
	process   int
	ops       []store.Op
	called    int64
	returned  int64 // zero if the call got no answer, or its outcome is unknown
	results   []store.Result
	failed    bool
	follows   []*call  // see Process.Follow
	followed  bool     // another call follows this one
	watchedAt uint64   // see Process.Watched
	mayRefuse bool     // see History.LimitedMemory
	mayBeFull bool     // see History.LimitedDisk
	inRound   bool     // see Process.MayRunInRound
	spans     bool     // it spans partitions in every layout that it may see, so a limit rejects all of it or nothing
	keysMove  bool     // see History.KeysMove
	exact     bool     // see History.ExactWatches
	keys      []string // all keys of the domain, sorted, if the domain may have several
	during    span     // an interval that contains the store's clock when the call ran

	followsSwap  bool   // see [History.maySwapAfterWatch]
	keptVersions []bool // for each operation; see [History.markKeptVersions]
}

func (c *call) answered() bool { return c.returned != 0 }

// A Process is a client that makes one call at a time.
type Process struct {
	history *History
	number  int
	open    *call // the call in progress, or nil
}

// NewProcess adds a client.
func (h *History) NewProcess() *Process {
	h.processes++
	return &Process{history: h, number: h.processes - 1}
}

// Invoke records that the process begins a call at the simulated time now. The ops run atomically, and must belong to
// one domain.
func (p *Process) Invoke(now time.Duration, ops ...store.Op) {
	h := p.history
	p.open = &call{process: p.number, ops: ops, called: h.tick(now), mayRefuse: h.LimitedMemory, mayBeFull: h.LimitedDisk,
		spans: spans(ops, cmp.Or(h.layout, ring.Layout{Count: h.Partitions})), keysMove: h.KeysMove, exact: h.ExactWatches}
	p.open.exact = p.open.exact && !slices.ContainsFunc(ops, h.wasWatchedInexactly)
	h.calls = append(h.calls, p.open)
}

// Moved records a new layout. Calls that are still unanswered may run under it.
func (h *History) Moved(layout ring.Layout) {
	h.layout, h.layouts = layout, append(h.layouts, layoutChange{h.clock, layout})
	for _, c := range h.calls {
		c.spans = c.spans && (c.answered() || spans(c.ops, layout))
	}
}

// Follow records that the running call is pipelined after the running call of another process in the same domain. It
// must take effect after that call, if that call is answered.
func (p *Process) Follow(other *Process) {
	p.open.follows, other.open.followed = append(p.open.follows, other.open), true
}

// MayRunInRound notes that the coordinator may run the call. Its results may then lack versions, and its scripts may
// use keys of any partition.
func (p *Process) MayRunInRound() { p.open.inRound = true }

// Answer notes that the running call was answered, with a result for each operation.
func (p *Process) Answer(now time.Duration, results ...store.Result) {
	p.open.returned, p.open.results = p.history.tick(now), results
	p.open.followsSwap = slices.ContainsFunc(p.open.ops, p.history.maySwapAfterWatch)
	for i, result := range results[:min(len(results), len(p.open.ops))] { // the search also tries orders that it rejects
		p.history.Exemptions.Excuses(exempt.UnsureWatch, result.Code == store.Mismatch && p.open.mayBeUnsure(&p.open.ops[i]))
	}
	p.open = nil
}

// Watched records that the running call is a WATCH that is about to be answered from the state at the given stamp.
func (p *Process) Watched(stamp uint64) { p.open.watchedAt = stamp }

// WatchedInexactly is [Process.Watched] for a store whose feature level may not remember all removals.
func (p *Process) WatchedInexactly(stamp uint64) {
	p.Watched(stamp)
	p.history.unsureUpTo = max(p.history.unsureUpTo, stamp)
}

func (h *History) wasWatchedInexactly(op store.Op) bool {
	return op.Kind == store.Require && op.Since != 0 && op.Since <= h.unsureUpTo
}

// maySwapAfterWatch reports whether an operation requires an absent key, and a swap of databases may have run since its WATCH.
// A key that moves also meets the earlier swaps of its new partition, whose stamps may be ahead.
func (h *History) maySwapAfterWatch(op store.Op) bool {
	if op.Kind != store.Require || op.Since == 0 || op.Version != 0 || op.DB == 0 {
		return false
	}
	var watched int64
	if i := slices.IndexFunc(h.calls, func(c *call) bool { return c.watchedAt == op.Since }); i >= 0 && !h.KeysMove {
		watched = h.calls[i].called
	}
	isSwap := func(op store.Op) bool { return op.Kind == store.Swap }
	return slices.ContainsFunc(h.calls, func(c *call) bool {
		return !c.failed && (!c.answered() || c.returned > watched) && slices.ContainsFunc(c.ops, isSwap)
	})
}

// Fail records that the running call had no effect and never will. If it does take effect, no order will explain a read
// that sees it.
func (p *Process) Fail() {
	p.open.failed = true
	p.open = nil
}

// OutcomeUnknown records that the outcome of the running call is unknown. The process continues under a new number,
// because that call never ends.
func (p *Process) OutcomeUnknown() {
	p.history.processes++
	p.number = p.history.processes - 1
	p.open = nil
}

// tick converts simulated time to a clock on which no two events have the same time.
func (h *History) tick(now time.Duration) int64 {
	h.clock = max(h.clock+1, int64(now))
	return h.clock
}

// Answered returns how many calls were answered.
func (h *History) Answered() (n int) {
	for _, c := range h.calls {
		if c.answered() {
			n++
		}
	}
	return n
}

// Unanswered returns how many calls stayed without an answer.
func (h *History) Unanswered() (n int) {
	for _, c := range h.calls {
		if !c.answered() && !c.failed {
			n++
		}
	}
	return n
}

// A HistoryResult is Porcupine's verdict on a history.
type HistoryResult struct {
	Verdict    Verdict               // Pass, Violated, or Inconclusive when the time ran out
	Check      string                // [Linearizability] or [ExpiryOnTime], when Violated
	Key        string                // a key with no linearization, or a [Domain] of several, when Violated
	operations []porcupine.Operation // all operations, or the operations on Key
	limit      time.Duration
}

// Check searches each domain for a linearization that explains every reply. It then searches for one in which keys also
// expire on time. Each search takes at most limit of real time.
func (h *History) Check(limit time.Duration) HistoryResult {
	j := h.search(Linearizability, never, limit)
	if j.Verdict == Pass && h.ClockError > 0 {
		return h.search(ExpiryOnTime, h.ClockError, limit)
	}
	return j
}

func (h *History) search(check string, clockError, limit time.Duration) HistoryResult {
	j := HistoryResult{operations: h.operations(clockError), limit: limit}
	switch decide(j.operations, limit) {
	case porcupine.Ok:
		j.Verdict = Pass
	case porcupine.Unknown:
		j.Verdict = Inconclusive
	case porcupine.Illegal:
		j.Verdict, j.Check = Violated, check
		for _, one := range byDomain(j.operations) {
			if porcupine.CheckOperationsTimeout(model, one, limit) == porcupine.Illegal {
				j.Key, j.operations = domainOf(one[0]), one
				break
			}
		}
	}
	return j
}

// decide searches for a linearization of the operations for at most limit.
//
// Porcupine tries the earliest call first. If many unanswered writes never took effect, it tries all their subsets and
// orders before it moves them to the end. A slow search therefore restarts without the domains that are linearizable
// when no unanswered call takes effect.
func decide(operations []porcupine.Operation, limit time.Duration) porcupine.CheckResult {
	attempt := limit / 10
	if result := porcupine.CheckOperationsTimeout(model, operations, attempt); result != porcupine.Unknown {
		return result
	}
	domains := byDomain(operations)
	var open []porcupine.Operation
	for _, domain := range domains {
		answered := slices.DeleteFunc(slices.Clone(domain), func(o porcupine.Operation) bool { return !o.Output.(*call).answered() })
		if porcupine.CheckOperationsTimeout(model, answered, attempt/time.Duration(len(domains))) != porcupine.Ok {
			open = append(open, domain...)
		}
	}
	return porcupine.CheckOperationsTimeout(model, open, limit-2*attempt)
}

// An Annotation is a time interval, such as a fault, that is shown beside a history.
type Annotation struct {
	Tag      string
	From, To time.Duration
	Text     string
}

// Visualize writes Porcupine's HTML page, with the annotations above the operations. The page shows all operations, or
// only the operations on Key if they are not linearizable. Visualize repeats the search, because recording the partial
// linearizations is too expensive for the first search.
func (j HistoryResult) Visualize(w io.Writer, annotations []Annotation) error {
	notes := make([]porcupine.Annotation, len(annotations))
	for i, a := range annotations {
		notes[i] = porcupine.Annotation{
			Tag: a.Tag, Start: int64(a.From), End: int64(a.To), Description: a.Text,
			Details: fmt.Sprintf("%s, %v to %v", a.Text, a.From, a.To),
		}
	}
	_, info := porcupine.CheckOperationsVerbose(model, j.operations, j.limit)
	info.AddAnnotations(notes)
	return porcupine.Visualize(model, info, w)
}

// operations returns the history in Porcupine's form, in which a call is both input and output. It leaves out calls
// that definitely failed, and reads without an answer, which constrain nothing.
func (h *History) operations(clockError time.Duration) []porcupine.Operation {
	if h.KeysMove {
		h.markKeptVersions()
	}
	list := make([]porcupine.Operation, 0, len(h.calls))
	for _, c := range h.calls {
		if c.failed || (!c.answered() && !c.writes()) {
			continue
		}
		o := porcupine.Operation{ClientId: c.process, Input: c, Output: c, Call: c.called, Return: c.returned}
		if !c.answered() {
			o.Return = math.MaxInt64
		}
		c.during = span{time.Duration(o.Call) - clockError, min(time.Duration(o.Return), never) + clockError}
		list = append(list, o)
	}
	list = h.spreadOverDomains(list)
	if h.WallClocks != nil && clockError != never {
		h.followWallClocks(list)
	}
	listKeys(list)
	if h.KeysMove {
		return h.splitScans(list)
	}
	return list
}

// followWallClocks gives each call the times that the clocks have shown. A key may also have expired while no call used it, so
// the latest time covers everything since the previous call on its domain.
func (h *History) followWallClocks(history []porcupine.Operation) {
	for _, domain := range byDomain(history) {
		for i, o := range domain {
			var previous time.Duration
			for _, before := range slices.Backward(domain[:i]) {
				if before.Return < o.Call {
					previous = time.Duration(before.Call)
					break
				}
			}
			c, end := o.Input.(*call), time.Duration(min(o.Return, h.clock)) // no call can observe a later effect
			c.during.from = h.WallClocks.during(time.Duration(o.Call), end, h.ClockError).from
			c.during.to = max(c.during.to, h.WallClocks.during(previous, end, h.ClockError).to)
		}
	}
}

// An UnexplainedAnswer is the reply at which the search for a linearization failed.
type UnexplainedAnswer struct {
	Asked  string // the call's operations
	Called time.Duration
	// Missed and MissedCalled identify the write that made the reply wrong, if an earlier state explains the reply.
	Missed       string
	MissedCalled time.Duration

	told   string   // the call's results
	before []string // the last calls of the longest partial linearization
	state  string   // the state of the keys after those calls
}

// maxBefore is how many calls before an unexplained answer are shown.
const maxBefore = 3

// Unexplained returns the first reply that does not fit into the longest partial linearization that Porcupine finds. It
// reports false if the history is linearizable or was not checked. It repeats the search.
func (j HistoryResult) Unexplained() (UnexplainedAnswer, bool) {
	if j.Verdict != Violated || j.Key == "" {
		return UnexplainedAnswer{}, false
	}
	_, info := porcupine.CheckOperationsVerbose(model, j.operations, j.limit)
	order := longest(info.PartialLinearizationsOperations())
	first := j.leftOut(order)
	if first == nil {
		return UnexplainedAnswer{}, false
	}
	u := UnexplainedAnswer{Asked: join(first.ops), Called: time.Duration(first.called), told: join(first.results)}
	state := model.Init()
	for i, o := range order {
		if fits, _ := model.Step(state, first, first); fits {
			u.Missed, u.MissedCalled = "", 0
			if c := o.Input.(*call); c.writes() {
				u.Missed, u.MissedCalled = join(c.ops), time.Duration(c.called)
			}
		}
		_, state = model.Step(state, o.Input, o.Output)
		if i >= len(order)-maxBefore {
			u.before = append(u.before, describe(o.Output.(*call)))
		}
	}
	u.state = model.DescribeState(state)
	return u, true
}

// leftOut returns the earliest answered call that order does not contain, or nil.
func (j HistoryResult) leftOut(order []porcupine.Operation) (first *call) {
	placed := map[*call]bool{}
	for _, o := range order {
		placed[o.Output.(*call)] = true
	}
	for _, o := range j.operations {
		c := o.Output.(*call)
		if c.answered() && !placed[c] && (first == nil || c.returned < first.returned) {
			first = c
		}
	}
	return first
}

// longest returns the longest partial linearization. Porcupine lists them in no fixed order, so a tie goes to the
// linearization whose calls began first.
func longest(parts [][][]porcupine.Operation) (best []porcupine.Operation) {
	byCall := func(a, b porcupine.Operation) int { return cmp.Compare(a.Call, b.Call) }
	for _, orders := range parts {
		for _, order := range orders {
			if len(order) > len(best) || (len(order) == len(best) && slices.CompareFunc(order, best, byCall) < 0) {
				best = order
			}
		}
	}
	return best
}

// String prints the reply, and how far the search for a linearization got.
func (u UnexplainedAnswer) String() string {
	if len(u.before) == 0 {
		u.before = []string{"nothing"}
	}
	return fmt.Sprintf("the longest valid order ends with %s and leaves the key %s; it cannot include %s, called at %.3f s, which returned %s",
		strings.Join(u.before, ", then "), u.state, u.Asked, u.Called.Seconds(), u.told)
}
