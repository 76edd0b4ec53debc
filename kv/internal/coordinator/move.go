package coordinator

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft/field"
	"github.com/understudy-kv/understudy/ring"
)

// While the cluster map asks for another partition count or other rules, the coordinator moves one range of keys after
// the other, each in a round of its own. The layout holds all progress, so any successor continues.
// docs/internals/moving-keys.md explains the protocol.

// A mover is what the coordinator knows about a change of the partition count beyond one round.
type mover struct {
	cooldownUntil time.Duration
	lastRound     uint64     // the number of the newest round when the last move ended
	limit         int        // how many bytes one partition gives to a range; zero until the first range of a change
	long          longCopy   // see longvalue.go
	capacities    capacities // see capacity.go
	paused        error      // see [wire.CoordinatorStatus]

	goal ring.Resize // the goal of the last move; paused and pace apply only to this goal
	pace pace
}

// nextMove is what the actor sends itself when the mover has ended its cooldown.
type nextMove struct{}

// errInterrupted ends a move that will probably succeed the next time.
var errInterrupted = errors.New("the move was interrupted")

var errNoLeader = errors.New("no leader that answers")

// isMoveDue reports whether the next range should move now. It ignores a map that is older than the layout.
func (a *Actor) isMoveDue() bool {
	m := a.router.Map()
	wanted := m.Resize.Epoch > a.layout.Epoch || (m.Resize.Epoch == a.layout.Epoch && a.layout.Changing())
	return wanted && a.ctx.Now() >= a.mover.cooldownUntil && max(m.Resize.Partitions, a.layout.Span()) <= len(m.Owners)
}

// runMove is the task that moves the next range, or copies the next piece of a long value.
func (a *Actor) runMove() {
	began, othersRan := a.ctx.Now(), a.rounds != a.mover.lastRound
	if goal := a.router.Map().Resize; goal != a.mover.goal {
		a.mover.goal, a.mover.paused, a.mover.capacities = goal, nil, capacities{}
		a.mover.slowDown()
	}
	limit := a.mover.limit
	err := a.moveNext(a.mover.goal)
	if errors.As(err, new(capacityError)) {
		err = a.mover.shrinkRound(limit, err)
	}
	now := a.ctx.Now()
	cooldown := a.mover.pace.cooldownAfter(now-began, othersRan, a.mover.capacities.busyPercent(a.scale))
	switch {
	case err == nil:
		a.mover.paused = nil
	case errors.Is(err, errInterrupted):
		cooldown = max(cooldown, tickInterval)
	default:
		a.ctx.Mark(markMovePaused)
		if a.mover.paused == nil {
			a.ctx.Log().Warn("the change of the partition count or the rules is paused", "reason", err)
		}
		a.mover.paused, cooldown = err, maxCooldown
		if errors.Is(err, errNoLeader) {
			a.mover.limit = 0
			a.mover.pace.interrupt()
		}
	}
	a.mover.cooldownUntil, a.mover.lastRound = now+cooldown, a.rounds
	a.ctx.After(cooldown, nextMove{})
}

// shrinkRound is called when a move with the given limit has exceeded a node's capacity. The change pauses only if not even the
// smallest round fits.
func (m *mover) shrinkRound(limit int, cause error) error {
	m.pace = pace{}
	m.limit = max(cmp.Or(limit, m.limit)/8, 1)
	if limit == 1 {
		return cause
	}
	return errInterrupted
}

// slowDown returns to the usual pace.
func (m *mover) slowDown() {
	if m.pace.growth > 0 {
		m.limit = 0
	}
	m.pace = pace{}
}

func (a *Actor) moveNext(goal ring.Resize) error {
	if askedBefore := a.mover.capacities.update(a.ctx, a.router.Map().Map); !askedBefore {
		return errInterrupted // the nodes get a moment to answer
	}
	m := planMove(a.layout, goal)
	a.addPartitions(m.span)
	m.abandoned = a.abandonedGroups(goal)
	key, long, err := a.measure(&m)
	if err != nil {
		return err
	}
	a.mover.long.prepare(key, a.layout)
	if db, some := a.mover.long.nextToCopy(long); some {
		return a.copyPiece(m, db)
	}
	r := a.beginRound()
	err = r.move(m, goal)
	r.end(nil)
	return err
}

// abandonedGroups returns the number of groups after the layout's own that a change has meant to use, if it is reversed before
// its first move. They may hold copies of libraries or pieces of a value, which only a new layout makes them drop. It returns
// zero if one of them is unreachable, because that may be the reason for the reversal.
func (a *Actor) abandonedGroups(goal ring.Resize) int {
	end := min(goal.From, len(a.router.Map().Owners))
	if a.layout.Changing() || end <= a.layout.Span() {
		return 0
	}
	a.addPartitions(end)
	for p := a.layout.Span(); p < end; p++ {
		if a.isUnreachable(p) {
			return 0
		}
	}
	return end - a.layout.Span()
}

// measure shortens the range to the size of a round, without locking it. It returns the first key, and the databases in which
// that key has a long value that has to move.
func (a *Actor) measure(m *move) (key string, long []byte, err error) {
	key = m.keys.From
	if a.mover.limit == 0 {
		a.mover.limit = max(a.mover.capacities.roundBytes(a.scale.Bytes(moveBytes))/m.span, 1)
	}
	requests := make([]*request, m.span)
	for p := range requests {
		if a.isUnreachable(p) {
			return "", nil, noLeader(p)
		}
	}
	allowances := a.mover.pace.shareAllowance(m.span)
	for p := range requests {
		allowance := uint64(allowances[p].total)
		requests[p] = a.submit(p, m.backlog.MeasureOp(m.to.Count, a.mover.limit, allowance).WithPrefixRules(m.to.Rules))
	}
	a.awaitOrGiveUp(requests...)
	var left backlog
	counted := true // a leader of an earlier release does not count
	for _, q := range requests {
		if err := q.failure(); err != nil {
			return "", nil, err
		}
		measured := q.Results[0].RangeMeasurement()
		allowances[q.Partition].used = measured.UsedAllowance
		m.endBefore(measured.Next)
		long = append(long, measured.LongIn...)
		key = cmp.Or(string(measured.LongKey), key)
		counted = counted && measured.Counted
		left.keys += measured.Keys
		left.work += a.workOf(measured.Keys, measured.Bytes)
	}
	if counted {
		a.mover.pace.noteBacklog(a.ctx.Now(), left)
	} else {
		a.mover.slowDown()
	}
	return key, long, nil
}

// chargeCalls notes what the calls of a committed round have added to the backlog, while writers are held back.
func (r *round) chargeCalls() {
	if !r.mover.pace.holdsWriters() {
		return
	}
	backlog := planMove(r.layout, r.mover.goal).backlog
	for _, c := range r.calls {
		r.mover.pace.overdrawn += backlog.AddedBytes(c.command.Ops)
	}
}

// workOf returns what it takes to move keys of that size, in the unit of a [backlog].
func (a *Actor) workOf(keys, bytes int) int { return bytes + keys*a.scale.Bytes(keyBytes) }

// move runs the round of a move. The first steps lock the range and read the keys. The next steps add them to their
// new partitions, and give all partitions the new layout.
func (r *round) move(m move, goal ring.Resize) error {
	if !r.readTime() {
		return noLeader(0)
	}
	export := []store.Op{m.export(m.keys, 2*r.mover.limit)}
	if r.mover.pace.holdsWriters() {
		r.ctx.Mark(markWritersHeld)
		export = append(export, m.export(m.backlog, 0)) // a step locks its last range
	}
	hasFidelity := r.router.Map().Level >= store.FidelityLevel
	if hasFidelity {
		export = append(export, store.GetLibrariesOp(false), r.exportRemovals(m))
	}
	err := r.runEverywhere(m.span, func(int) []store.Op { return export })
	if err != nil {
		return err
	}
	digestAt, removalsAt := len(export)-1, len(export) // the results begin with the header
	var libraries libraryCopy
	if hasFidelity {
		if libraries, err = r.planLibraryCopy(m, digestAt); err != nil {
			return err
		}
	}
	if libraries.isPartial {
		return r.copyLibraries(m, libraries)
	}
	var passed uint64
	work := 0
	for _, s := range r.used {
		exported := s.exported()
		m.endBefore(exported.Next) // the range has grown since it was measured
		passed += uint64(exported.Keys)
		work += r.workOf(exported.Keys, len(exported.Moved))
	}
	imports, gained, err := r.distribute(m)
	if err != nil {
		return err
	}
	// The memory limit may be the reason for a reversal, so it does not stop one.
	if err := r.mover.capacities.check(r.router.Map().Map, gained); err != nil && !m.reversal {
		return err
	}
	layout := m.after(r.layout, goal, passed)
	var importRemovals []store.Op
	if hasFidelity {
		if importRemovals, err = r.distributeRemovals(m, layout, removalsAt); err != nil {
			return err
		}
	}
	order := store.MessageOrder{Round: store.StepID{Epoch: r.id.Epoch, Round: r.id.Round}, Layout: layout}
	for p := range m.span {
		order.Partitions = append(order.Partitions, p)
	}
	settings := r.stepOf(0).exported() // an unused or new group lacks them
	setLayout := m.keys.SetLayoutOp(layout).WithNotifications(settings.Notifications)
	setLayout = setLayout.WithEviction(settings.Eviction).WithRedelivery(settings.Redelivery).WithLastTime(r.exportedTime())
	orderMessages := order.Op(nil)
	err = r.runEverywhere(m.span+m.abandoned, func(p int) (ops []store.Op) {
		if p >= m.span {
			return []store.Op{m.export(m.keys, 0), setLayout} // the export locks the range
		}
		if len(imports[p]) > 0 {
			ops = append(ops, m.force(store.ImportKeysOp(imports[p])))
		}
		ops = append(append(ops, libraries.opsFor(p)...), setLayout)
		if hasFidelity {
			ops = append(ops, importRemovals[p])
		}
		return append(ops, orderMessages)
	})
	if err != nil {
		r.mover.long.forgetCopies()
		return err
	}
	if err := r.commitLayout(layout, work); err != nil {
		return err
	}
	r.mover.capacities.add(gained)
	if m.keys.Until == m.backlog.Until { // the backlog of the next prefix says nothing about writers
		r.mover.slowDown()
	}
	return nil
}

// exported returns what the first step of a move has read. Its [store.ExportRange] follows the header.
func (s *step) exported() store.RangeExport { return s.results[1].RangeExport() }

// distribute returns the encoded keys that each partition gains, and the effect on the nodes' memory. It adjusts the size
// of the next range.
func (r *round) distribute(m move) (imports [][]byte, gained gains, err error) {
	imports = make([][]byte, m.span)
	memory := make([]int, m.span)
	bytes, exported := 0, 0
	for _, s := range r.used {
		exported += len(s.exported().Moved)
	}
	for p := range m.to.Count {
		imports[p] = field.MakeLong(exported / m.to.Count)
	}
	grown := r.scale.Bytes(moveBytes) << r.mover.pace.growth
	budget := r.mover.capacities.roundBytes(min(grown, maxMoveBytes))
	perKey := r.scale.Bytes(keyBytes) * budget / grown
	var copied []byte // the key whose long values were copied beforehand
	for _, s := range r.used {
		bytes += max(len(s.exported().Moved), perKey*s.exported().Keys)
		for moved := range store.MovedKeys(s.exported().Moved) {
			if !m.keys.Holds(moved.Key) {
				continue
			}
			if len(moved.Value) == 0 {
				if copied != nil && string(copied) != string(moved.Key) {
					return nil, nil, fmt.Errorf("two keys that begin with %.64q have long values and equal checksums; rename one", copied)
				}
				copied = moved.Key
				if err := r.completeCopy(m, moved); err != nil {
					return nil, nil, err
				}
			}
			p := m.to.Locate(moved.Key)
			imports[p] = moved.AppendTo(imports[p])
			size := len(moved.Key) + len(moved.Value) + recordBytes
			memory[p] += size
			memory[s.partition] -= size
		}
	}
	fitting := r.mover.limit * budget / max(bytes, 1)
	r.mover.limit = max(min(fitting, 2*r.mover.limit, budget), 1)
	return imports, gainsOf(r.router.Map().Map, memory), nil
}

// runEverywhere gives the first partitions a new step each, and fails unless all operations succeed.
func (r *round) runEverywhere(span int, opsOf func(partition int) []store.Op) error {
	for p := range span {
		s := r.stepOf(p)
		s.rewind()
		s.results = nil
		for _, o := range opsOf(p) {
			s.add(&o)
		}
	}
	for slices.ContainsFunc(r.used, (*step).needsSending) { // a step that has settled an earlier round is sent again
		r.id.Attempt++
		for _, q := range r.exchangeSteps() {
			if q.Err != nil {
				return q.failure()
			}
		}
		if r.epoch == 0 {
			return errInterrupted
		}
	}
	for _, s := range r.used {
		if err := failureOf(s.partition, s.results); err != nil {
			return err
		}
	}
	return nil
}

// commitMove decides the round of a move.
func (r *round) commitMove() error {
	d, _ := r.decision()
	q := r.submit(0, d.Op())
	r.deciding = true
	r.await(q.isDone)
	if q.Err != nil {
		r.doubt()
		return errInterrupted
	}
	r.deciding = false
	if q.Results[0].Code != store.OK {
		r.epoch = 0
		return errInterrupted
	}
	r.noteCommitted(d)
	return nil
}

// commitLayout decides the round of a move that leads to another layout.
func (r *round) commitLayout(l ring.Layout, work int) error {
	if err := r.commitMove(); err != nil {
		return err
	}
	r.ctx.Mark(markMoved)
	r.layout = l
	r.mover.pace.earn(work)
	r.mover.pace.noteMove(work+r.mover.long.bytes(), r.ctx.Now()-r.began)
	if !l.Changing() {
		r.mover.limit, r.mover.pace = 0, pace{} // the next change may take keys from more partitions
	}
	return nil
}

// failure returns why a request that is done has not helped a move, or nil.
func (q *request) failure() error {
	switch {
	case errors.Is(q.Err, router.ErrDiskFull):
		return failureOf(q.Partition, []store.Result{{Code: store.DiskFull}})
	case errors.Is(q.Err, router.ErrOverloaded):
		return errInterrupted
	case q.Err != nil:
		return noLeader(q.Partition)
	}
	return failureOf(q.Partition, q.Results)
}

func failureOf(partition int, results []store.Result) error {
	for i := range results {
		switch code := results[i].Code; code {
		case store.OK:
		case store.DiskFull:
			return capacityError(fmt.Sprintf("the disk of a node that holds partition %d is full", partition))
		case store.Mismatch, store.Absent:
			return errInterrupted
		default:
			return fmt.Errorf("partition %d has refused to move keys: %v", partition, code)
		}
	}
	return nil
}

func noLeader(partition int) error {
	return fmt.Errorf("partition %d has %w", partition, errNoLeader)
}
