package store

import (
	"cmp"
	"flag"
	"fmt"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/redis/draw"
	"github.com/understudy-kv/understudy/raft/scale"
	"github.com/understudy-kv/understudy/ring"
)

var (
	modelSeed  = flag.Uint64("model-seed", 0, "first seed of TestModel")
	modelSeeds = flag.Uint64("model-seeds", 0, "number of seeds of TestModel; 0 selects the default")
)

// TestModel runs random logs on two partitions without a cluster. It has four kinds of checks:
//
//   - Replicas with different histories must agree: see [modelGroup].
//   - An entry must have the effects that its reply reports, and no others: see [oracle].
//   - The basic operations must match a naive implementation: see [plainValue].
//   - Mirrors must equal the store after each complete page: see [modelMirror].
func TestModel(t *testing.T) {
	seeds, reached := uint64(264), map[string]int{}
	if testing.Short() {
		seeds = 33
	}
	for i := range cmp.Or(*modelSeeds, seeds) {
		seed := *modelSeed + i
		if !t.Run(fmt.Sprint(seed), func(t *testing.T) { newModelRun(t, seed, reached).run() }) {
			return
		}
	}
	t.Log(reached)
	if !testing.Short() && *modelSeeds == 0 {
		checkModelCoverage(t, reached)
	}
}

func checkModelCoverage(t *testing.T, reached map[string]int) {
	wanted := strings.Fields(`duplicate eviction sweep locked misplaced fenced forgotten stale-serial over-ceiling
		aborted too-large out-of-memory disk-full internal missing-script elsewhere`)
	wanted = append(wanted, "locked page", "incomplete page", "page beside a round", "exact unchanged-until")
	for _, k := range declaredKinds(t) {
		wanted = append(wanted, "kind "+k.String())
	}
	for _, row := range redis.Table() {
		if !row.Is(redis.Typed) {
			wanted = append(wanted, "command "+row.Name)
		}
	}
	for _, name := range wanted {
		if reached[name] == 0 {
			t.Errorf("no run has reached %q; extend the workload in model_actions_test.go", name)
		}
	}
}

// A modelRun is one seed. It plays the clients, the leaders and the coordinator.
type modelRun struct {
	*opDrawer
	t       *testing.T
	seed    uint64
	reached map[string]int
	history []func() string

	scale             scale.Percent
	snapshotOdds      int
	firstLevel, level uint64
	actions           []func() // with repetitions, by their weights
	depth             int      // how many actions are in progress

	groups [2]*modelGroup
	layout ring.Layout
	stamp  uint64
	lag    uint64 // how far the wall clock is behind the stamps

	entries, loadedBytes int

	sessions    [3]Session
	acked       map[uint64]uint64 // by session ID
	sent        []sentCommand
	dumped      *plainValue // what the payload of RESTORE holds, if that is known
	receipts    []Receipt
	masterEpoch uint64
	round       uint64
	isInRound   bool
}

type sentCommand struct {
	group *modelGroup
	Command
}

func newModelRun(t *testing.T, seed uint64, reached map[string]int) *modelRun {
	r := &modelRun{opDrawer: newOpDrawer(seed), t: t, seed: seed, reached: reached, acked: map[uint64]uint64{}}
	r.scale, r.snapshotOdds = draw.OneOf(r.Generator, 0, 0, 25, 50, scale.Max), draw.OneOf(r.Generator, 1, 2, 6)
	r.layout, r.stamp = ring.Layout{Count: 1}, (draw.FirstDeadline-10)*uint64(time.Second)
	r.firstLevel = Level
	if r.OneIn(5) {
		r.firstLevel = FirstLevel + r.Uint64N(Level)
	}
	r.chooseActions()
	return r
}

func (r *modelRun) run() {
	defer func() {
		if v := recover(); v != nil {
			r.fail("panic: %v\n%s", v, debug.Stack())
		}
	}()
	r.begin()
	for !r.isOver() {
		r.act()
	}
	r.raise(Level)
	if r.seed%100 == 50 {
		r.compactTable()
	}
	r.retryRefusals()
	if r.seed%3 == 0 {
		r.writeDraft()
	}
	for _, g := range r.groups {
		g.compareStates(true)
		g.compareStreams()
		g.checkBackup()
	}
}

// isOver ends a run with much data early.
func (r *modelRun) isOver() bool {
	loadLimit := 3 << 20
	if r.theme.group == "string" { // strings load faster
		loadLimit *= 6
	}
	return r.entries >= 90 || r.loadedBytes >= loadLimit
}

func (r *modelRun) begin() {
	r.groups = [2]*modelGroup{newModelGroup(r), newModelGroup(r)}
	r.raise(r.firstLevel)
	r.send(Command{Ops: []Op{op(Put, "b", "a key that stays in partition 0")}})
	r.setNotifications()
	r.setEviction()
	r.setRedelivery()
	r.crossThreshold()
}

// trace records a line for the report of a failure.
func (r *modelRun) trace(format string, args ...any) {
	r.history = append(r.history, func() string { return fmt.Sprintf(format, args...) })
}

func (r *modelRun) fail(format string, args ...any) {
	r.t.Helper()
	const shownLines = 20
	if !testing.Verbose() {
		r.history = r.history[max(len(r.history)-shownLines, 0):]
	}
	for _, line := range r.history {
		r.t.Log(line())
	}
	r.t.Fatalf("seed %d, entry %d, level %d: %s\nreplay: go test ./kv/store -run 'TestModel$' -v -model-seeds 1 -model-seed %[1]d",
		r.seed, r.entries, r.level, fmt.Sprintf(format, args...))
}

func (r *modelRun) wallClock() uint64 { return r.stamp - r.lag }

// home returns the partition of the first key of some operations, or of the theme's first key.
func (r *modelRun) home(ops ...Op) *modelGroup {
	for _, o := range ops {
		if len(o.Key) > 0 && !o.Keyless() {
			return r.groups[r.layout.Locate(o.Key)]
		}
	}
	return r.groups[r.layout.Locate([]byte(r.keys[0]))]
}

// append gives an entry its stamp and its time, and commits it.
func (r *modelRun) append(g *modelGroup, e modelEntry) Reply {
	r.entries++
	r.stamp += 1 + r.Uint64N(2*millisecond)
	e.stamp, e.encoded = r.stamp, WithTime(e.encoded, r.stamp, r.wallClock())
	r.trace("entry %d in partition %d at %d: %v %v", r.entries, slices.Index(r.groups[:], g), milliseconds(r.wallClock()),
		e.command.Session, e.command.Ops[:min(len(e.command.Ops), 16)])
	reply := g.commit(e)
	r.noteReply(e.command, reply)
	return reply
}

func (r *modelRun) noteReply(c Command, reply Reply) {
	r.reached[reply.Verdict.String()]++
	for i, result := range reply.Results {
		o := &c.Ops[i]
		r.reached[result.Code.String()]++
		r.reached["kind "+o.Kind.String()]++
		if o.Kind == Do {
			r.reached["command "+redis.Lookup(o.Args).Name]++
		}
		if receipt, ok := result.Receipt(o); ok {
			r.receipts = append(r.receipts, receipt)
		}
	}
}

func (r *modelRun) newSession() Session { return Session{ID: r.Uint64() | 1, Born: r.stamp} }

func (r *modelRun) nextSession() Session {
	s := &r.sessions[r.IntN(len(r.sessions))]
	if s.ID == 0 || r.stamp-s.Born > SessionTTL/2 {
		*s = r.newSession()
	}
	s.Acked += r.Uint64N(s.Serial - s.Acked + 1)
	s.Serial++
	r.acked[s.ID] = s.Acked
	return *s
}

// supported returns a command without what the feature level lacks. It reports false if nothing is left.
func (r *modelRun) supported(c Command) (Command, bool) {
	if len(c.Parts) == 0 {
		c.Ops = slices.DeleteFunc(slices.Clone(c.Ops), func(o Op) bool { return Command{Ops: []Op{o}}.Level() > r.level })
	}
	c.Scripts = ScriptTexts(c.Ops, !r.OneIn(4))
	c.Large = c.Large && r.level >= LargeLevel
	return c, len(c.Ops) > 0 && c.Level() <= r.level
}

// send logs a client's command in the partition of its keys.
func (r *modelRun) send(c Command) Reply { return r.sendTo(r.home(c.Ops...), c, false) }

// sendTo logs a new command. If isLimited is set, the leader lacks some resource.
func (r *modelRun) sendTo(g *modelGroup, c Command, isLimited bool) Reply {
	c, ok := r.supported(c)
	if !ok {
		return Reply{}
	}
	c.Session = r.nextSession()
	if err := c.Validate(); err != nil {
		r.fail("%v is invalid: %v", c, err)
	}
	r.sent = append(r.sent, sentCommand{g, c})
	e := modelEntry{encoded: c.AppendTo(nil), command: c}
	if isLimited {
		e = r.limited(g.busy, e)
	}
	return r.append(g, e)
}

func (r *modelRun) limited(leader *Store, e modelEntry) modelEntry {
	bytes := 1 + r.IntN(draw.OneOf(r.Generator, 1<<r.IntN(16), 16+r.memberBytes, len(e.encoded)))
	switch r.IntN(7) {
	case 0, 1:
		e.encoded = leader.WithCeiling(e.encoded, r.IntN(2)*leader.SnapshotBytes()+bytes, r.OneIn(2))
	case 2, 3:
		e.encoded = leader.WithMemoryLimit(e.encoded, bytes)
	case 4:
		e.encoded = leader.WithAllowance(e.encoded, r.IntN(2)*bytes, draw.OneOf(r.Generator, 2*bytes, 1<<20))
	case 5:
		e.encoded = leader.WithoutGrowth(e.encoded)
		if r.level >= TypesLevel {
			e.command.Ops = slices.Clone(e.command.Ops)
			refuseGrowth(e.command.Ops, OutOfMemory, true)
		}
	case 6:
		e.panics = !slices.ContainsFunc(e.command.Ops, func(o Op) bool { return o.Kind != Do && o.Kind != Begin && o.Kind != Eval })
	}
	return e
}

// ask has a partition answer a read, and returns its first result. That is zero if the read is refused.
func (r *modelRun) ask(g *modelGroup, ops ...Op) Result {
	c, ok := r.supported(Command{Ops: ops, Large: r.OneIn(4) && !has(ops, Try)})
	if !ok {
		return Result{}
	}
	reply := g.query(c)
	r.noteReply(c, reply)
	if reply.Verdict != Applied {
		return Result{}
	}
	return reply.Results[0]
}
