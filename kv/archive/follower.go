package archive

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/backup"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/ring"
)

// A Config says how a [Follower] works.
type Config struct {
	// Files is the archive. No other follower may use it.
	Files Files
	// Maps is the actor that answers a [wire.MapRequest], such as a router.
	Maps actors.Ref
	// Keep is how long before the newest write every moment stays restorable. Zero keeps everything.
	Keep time.Duration
	// BaseEvery is the age at which a base is followed by a new one, if there were writes since.
	BaseEvery time.Duration
	// NewBase starts a base at once.
	NewBase bool
	// Metadata is the first [Metadata], or nil.
	Metadata Metadata
	Tuning   Tuning
	Log      *slog.Logger
	// Reached, unless nil, is called after each checkpoint of the newest generation.
	Reached func(Checkpoint)
	// Gap, unless nil, is called for each period that cannot be restored, unless the cluster's map already records it. If to
	// is zero, the gap lasts until the next call of Reached.
	Gap func(from, to raft.Stamp)
	// Done is called once, with nil after a [Stop]. The actor then stops.
	Done func(error)
}

// A Checkpoint says how far an archive is. It holds all entries up to the cut, and all writes that were acknowledged
// before the confirmed time of the follower's clock.
type Checkpoint struct {
	Cut       raft.Stamp
	Confirmed time.Time
	// IsBase is set for the first checkpoint of a generation. It confirms only the time at which the base began.
	IsBase bool
}

// Tuning holds the intervals and sizes that only tests and simulations change. Zero stands for a default.
type Tuning struct {
	// Interval is the time between checkpoints while there are writes, and IdleInterval is that time otherwise.
	Interval, IdleInterval time.Duration
	// A segment is completed at SegmentBytes, or SegmentAge after it has received entries.
	SegmentBytes int64
	SegmentAge   time.Duration
	// LogBytes is the least size at which the logs after a base cause a new one.
	LogBytes uint64
	// AuditInterval is the pause between two checks that the files still exist.
	AuditInterval time.Duration
	// FetchTimeout is as in [backup.ActorConfig].
	FetchTimeout time.Duration
}

func (t Tuning) withDefaults() Tuning {
	t.Interval, t.IdleInterval = cmp.Or(t.Interval, 500*time.Millisecond), cmp.Or(t.IdleInterval, 10*time.Second)
	t.SegmentBytes, t.SegmentAge = cmp.Or(t.SegmentBytes, 64<<20), cmp.Or(t.SegmentAge, time.Minute)
	t.LogBytes, t.AuditInterval = cmp.Or(t.LogBytes, 1<<30), cmp.Or(t.AuditInterval, 2*time.Second)
	return t
}

const (
	tickInterval = 100 * time.Millisecond
	// idleSegmentAge is when a segment without entries is completed.
	idleSegmentAge = time.Hour
	// handoverSegmentBytes replaces [Tuning.SegmentBytes] once a generation has a successor, so that its segment stays open.
	handoverSegmentBytes = 1 << 30
	// stallTimeout is how long the logs may make no progress before that is logged.
	stallTimeout = 30 * time.Second
	// basePause is how long the logs are followed without a new base, after the disk has refused one.
	basePause = 10 * time.Minute
)

// Metadata, sent to a [Follower], is stored for [Moment.Metadata]. It is meant for the users and settings.
type Metadata []byte

// Stop, sent to a [Follower], makes it complete its files and end.
type Stop struct{}

type tick struct{}

// ErrOtherCluster means that a directory holds the archive of another cluster.
var ErrOtherCluster = errors.New("it holds the archive of another cluster")

// A Follower writes an archive. It must run on a client's node, under the name [backup.ActorName].
type Follower struct {
	config Config
	ctx    actors.Context // during Receive
	m      ring.Map

	tasks      []*task // the generations that are being written, oldest first
	history    history
	audit      audit
	released   []release // by partition
	nextNumber uint32
	mixedUpTo  uint32        // the generations up to this number are of several histories, and do not replace each other
	copiers    uint64        // how many have been started
	baseAfter  time.Duration // no base begins before this time
	cancelTick func()
	ended      bool
}

// NewFollower returns an actor that begins when it is started.
func NewFollower(c Config) *Follower {
	c.Tuning = c.Tuning.withDefaults()
	return &Follower{config: c}
}

// Receive implements [actors.Actor].
func (f *Follower) Receive(ctx actors.Context, from actors.Ref, m actors.Message) {
	if f.ended {
		return
	}
	f.ctx = ctx
	switch m := m.(type) {
	case actors.Started, tick:
		f.tick()
	case Stop:
		f.stop()
	case Metadata:
		f.config.Metadata = m
		for _, t := range f.tasks {
			f.addMetadata(t)
		}
	case copierTimer:
		if i := slices.IndexFunc(f.tasks, func(t *task) bool { return t.copierID == m.copierID }); i >= 0 {
			f.deliver(f.tasks[i], from, m.message)
		}
	case wire.ClusterMap:
		f.adopt(m.Map)
		f.deliverToAll(from, m)
	default:
		f.deliverToAll(from, m)
	}
	f.review()
	f.ctx = nil
}

func (f *Follower) hasBegun() bool { return f.nextNumber != 0 }

func (f *Follower) tick() {
	f.cancelTick = f.ctx.After(tickInterval, tick{})
	if !f.hasBegun() {
		f.ctx.Send(f.config.Maps, wire.MapRequest{})
		return
	}
	if err := f.history.removeSome(f.config.Files); err != nil {
		f.config.Log.Error("cannot remove an old file of the archive", "error", err)
	}
	f.auditSome()
}

func (f *Follower) adopt(m ring.Map) {
	if m.Partitions() == 0 || m.Epoch < f.m.Epoch {
		return
	}
	f.m = m
	if f.hasBegun() {
		return
	}
	if err := f.begin(); err != nil {
		f.end(err)
	}
}

// begin continues the generations that an earlier follower has left. It frees space first, because the disk may be full.
func (f *Follower) begin() error {
	a, err := Open(f.config.Files)
	if err != nil {
		return err
	}
	if a.Cluster != 0 && a.Cluster != f.m.Cluster {
		return fmt.Errorf("%w: %q with ID %016x, but the nodes belong to %q with ID %016x", ErrOtherCluster, a.Name, a.Cluster, f.m.Name, f.m.Cluster)
	}
	for _, problem := range a.Problems() {
		if errors.Is(problem, ErrNewer) {
			return problem
		}
		f.config.Log.Error("a part of the archive cannot be restored", "cause", problem)
	}
	if err := removeBackward(f.config.Files, a.leftovers); err != nil {
		return err
	}
	f.nextNumber = 1
	for _, g := range a.generations {
		f.nextNumber = g.id.number + 1
		f.history.add(g.id, g.state.start, g.segments)
		f.history.extend(segmentID{g.id, g.segments}, g.state.last)
		f.history.find(g.id).isDamaged = g.problem != nil
	}
	if usable := a.usable(); len(usable) > 0 {
		f.checkOrigin(usable)
		f.expire(usable[len(usable)-1].state.last, firstUnended(a.generations))
	}
	for f.history.isRemoving() {
		if err := f.history.removeSome(f.config.Files); err != nil {
			return err
		}
	}
	for _, g := range a.generations {
		if g.problem == nil && g.state.start != 0 && g.id.number >= f.history.oldest() {
			f.resume(g)
		}
	}
	f.reportEarlierGaps(a)
	return nil
}

// checkOrigin asks for a new base if the directory is not as one follower has left it. The names of that base's files are
// new in every other copy of the directory.
func (f *Follower) checkOrigin(usable []*generation) {
	newest := usable[len(usable)-1]
	isMixed := slices.ContainsFunc(usable, func(g *generation) bool { return g != newest && g.id.number >= newest.id.number })
	isCurrent := slices.ContainsFunc(usable, func(g *generation) bool { return secondsOf(g.state.last.confirmed) >= f.m.LastArchive })
	switch {
	case isMixed:
		f.config.Log.Warn("the directory holds the files of several followers, so a new base is needed")
		f.config.NewBase, f.mixedUpTo = true, f.nextNumber-1
	case !isCurrent:
		f.config.Log.Warn("the cluster was archived further than this directory reaches, so a new base is needed",
			"archived", time.Unix(int64(f.m.LastArchive), 0))
		f.config.NewBase = true
	}
}

// firstUnended returns the number of the oldest generation that can be continued, or a higher one than any.
func firstUnended(generations []*generation) uint32 {
	for _, g := range generations {
		if g.problem == nil && g.state.ending == notEnded {
			return g.id.number
		}
	}
	return ^uint32(0)
}

// resume reopens a generation, unless it is finished.
func (f *Follower) resume(g *generation) {
	if g.state.ending != notEnded && !g.isOpen {
		return
	}
	t := f.addTask(g.header, segmentID{g.id, g.segments})
	t.writer.state = g.state
	if g.isOpen {
		t.writer.reopen(g.intact)
	}
	if g.state.ending != notEnded { // its follower was killed before it could rename the last file
		f.finish(t, g.state.ending)
		return
	}
	f.config.Log.Info("continuing the archive", "base", g.id.number, "from", TimeOf(g.state.last.cut))
	f.addMetadata(t)
	f.follow(t)
}

// review handles the copiers that have ended, retires the generations that have a successor, and starts a base if one is due.
func (f *Follower) review() {
	for i := len(f.tasks) - 1; i >= 0 && !f.ended; i-- {
		t := f.tasks[i]
		switch successor := f.successorOf(t.writer.id.number); {
		case t.isBase && t.outcome != nil:
			f.endBase(t, *t.outcome)
		case t.writer.err != nil:
			f.end(t.writer.err)
		case t.outcome != nil:
			f.endFollowing(t, t.outcome.err)
		case successor != 0 && t.writer.state.last.cut >= successor:
			f.finish(t, replaced)
		case successor > t.covered:
			t.covered = successor
			t.writer.segmentBytes = handoverSegmentBytes
			f.deliver(t, actors.Ref{}, backup.Cover{Stamp: successor})
		}
	}
	if !f.ended && f.hasBegun() && f.isBaseDue() {
		f.beginBase()
	}
}

// successorOf returns the start of the generation that replaces the generation with a number, or zero.
func (f *Follower) successorOf(number uint32) raft.Stamp {
	return f.history.startAfter(max(number, f.mixedUpTo))
}

func (f *Follower) isBaseDue() bool {
	if f.ctx.Now() < f.baseAfter {
		return false
	}
	if len(f.tasks) == 0 {
		return true
	}
	newest := f.tasks[len(f.tasks)-1]
	if newest.isBase {
		return false
	}
	s := &newest.writer.state
	isOld := f.ctx.Wall().Sub(newest.writer.header.created).Abs() >= f.config.BaseEvery && s.newestCommand > s.start
	isLong := s.logBytes >= max(f.config.Tuning.LogBytes, 2*s.baseBytes)
	isSuperseded := newest.writer.id.number+1 != f.nextNumber // a later generation has ended or is damaged
	return isOld || isLong || isSuperseded || newest.isDamaged || f.config.NewBase
}

func (f *Follower) beginBase() {
	id := generationID{number: f.nextNumber, tag: uint32(f.ctx.Rand())}
	t := f.addTask(header{cluster: f.m.Cluster, name: f.m.Name, created: f.ctx.Wall()}, segmentID{generationID: id})
	f.config.Log.Info("taking a base", "base", id.number)
	f.addMetadata(t)
	f.startCopier(t, backup.ActorConfig{StallTimeout: backup.DefaultStallTimeout})
}

// endBase makes a complete base restorable, and removes a failed one.
func (f *Follower) endBase(t *task, o outcome) {
	w := t.writer
	if o.err == nil {
		o.err = f.openSegments()
	}
	if o.err == nil {
		o.err = w.addCheckpoint(f.checkpoint(o.cut, w.header.created))
	}
	if o.err == nil {
		o.err = w.completeSegment()
	}
	if o.err != nil {
		f.abandonBase(t, o.err)
		return
	}
	f.ctx.Mark(markBase)
	f.config.Log.Info("the base is complete", "base", w.id.number, "bytes", w.state.baseBytes, "from", TimeOf(o.cut))
	f.nextNumber, f.config.NewBase = w.id.number+1, false
	f.history.add(w.id.generationID, o.cut, w.id.sequence)
	f.report(t)
	f.follow(t)
}

// openSegments is called before a base is complete. From then on, an older generation that has neither ended nor an open
// segment would seem to have lost its last file.
func (f *Follower) openSegments() error {
	for _, t := range f.tasks {
		t.writer.openSegment()
		if t.writer.err != nil {
			return t.writer.err
		}
	}
	return nil
}

func (f *Follower) abandonBase(t *task, cause error) {
	if err := f.discard(t); err != nil {
		f.end(errors.Join(cause, err))
		return
	}
	switch {
	case t.writer.err != nil && len(f.tasks) > 0:
		f.baseAfter = f.ctx.Now() + basePause
		f.config.Log.Error("cannot write a new base; the logs are still copied", "error", cause, "retry", basePause)
	case t.writer.err != nil, errors.Is(cause, backup.ErrOldRelease):
		f.end(cause)
	default:
		f.baseAfter = f.ctx.Now() + time.Second
		f.config.Log.Warn("the base starts again", "cause", cause)
	}
}

// discard removes a base that is not complete.
func (f *Follower) discard(t *task) error {
	f.removeTask(t)
	t.writer.close()
	return removeBackward(f.config.Files, t.writer.id.names())
}

// follow starts copying the logs of a generation from where its files end.
func (f *Follower) follow(t *task) {
	f.startCopier(t, backup.ActorConfig{StallTimeout: stallTimeout + f.config.Tuning.IdleInterval, Following: &backup.Following{
		Ends: slices.Clone(t.writer.state.ends), Interval: f.config.Tuning.Interval, IdleInterval: f.config.Tuning.IdleInterval,
		Reached: func(cut raft.Stamp, confirmed time.Time) error { return f.reach(t, cut, confirmed) },
	}})
	f.deliver(t, actors.Ref{}, backup.Cover{Stamp: max(t.covered, t.writer.state.last.cut, t.writer.state.newestCommand)})
}

// reach writes a checkpoint. The files of expired generations are removed only after a checkpoint has declared that.
func (f *Follower) reach(t *task, cut raft.Stamp, confirmed time.Time) error {
	w, now := t.writer, f.ctx.Now()
	f.expire(f.checkpoint(cut, confirmed), f.tasks[0].writer.id.number)
	if err := w.addCheckpoint(f.checkpoint(cut, confirmed)); err != nil {
		return err
	}
	f.report(t)
	if t == f.tasks[0] {
		f.releaseEntries(w.state.ends)
	}
	if w.hasPages {
		t.completeAt = min(t.completeAt, now+f.config.Tuning.SegmentAge)
	}
	if now < t.completeAt || t.covered != 0 {
		return nil
	}
	t.completeAt = now + idleSegmentAge
	return w.completeSegment()
}

func (f *Follower) checkpoint(cut raft.Stamp, confirmed time.Time) checkpoint {
	return checkpoint{cut: cut, confirmed: stampOf(confirmed), level: uint32(f.m.Level), oldest: f.history.oldest()}
}

func (f *Follower) report(t *task) {
	if f.config.Reached != nil && t.writer.id.number+1 == f.nextNumber && !t.isDamaged {
		last := t.writer.state.last
		f.config.Reached(Checkpoint{Cut: last.cut, Confirmed: TimeOf(last.confirmed), IsBase: t.isBase})
	}
}

// expire applies [Config.Keep] to the generations before a number. It counts from the earlier of the cluster's and the
// follower's time, so that one clock that is ahead removes nothing.
func (f *Follower) expire(last checkpoint, before uint32) {
	now, keep := min(last.cut, last.confirmed), raft.Stamp(f.config.Keep)
	if keep == 0 || now <= keep {
		return
	}
	for _, number := range f.history.expire(now-keep, before) {
		f.ctx.Mark(markExpired)
		f.config.Log.Info("removing a base that is no longer needed", "base", number)
	}
}

func (f *Follower) endFollowing(t *task, cause error) {
	reason := missed
	switch {
	case errors.Is(cause, backup.ErrStalled):
		f.config.Log.Warn("the archive is falling behind", "cause", cause)
		f.follow(t)
		return
	case errors.Is(cause, backup.ErrRewound), errors.Is(cause, errBrokenLog):
		reason = rewound
	case !errors.Is(cause, backup.ErrMissed):
		f.end(cause)
		return
	}
	f.config.Log.Error("the archive has a gap until the next base", "after", TimeOf(t.writer.state.last.cut), "cause", cause)
	f.reportGap(t.writer.state.last.cut, f.successorOf(t.writer.id.number))
	f.finish(t, reason)
	f.baseAfter = 0
}

// finish writes the last file of a generation.
func (f *Follower) finish(t *task, reason ending) {
	f.removeTask(t)
	if err := t.writer.end(reason); err != nil {
		t.writer.close()
		f.end(err)
	}
	f.history.extend(t.writer.id, t.writer.state.last)
}

func (f *Follower) addMetadata(t *task) {
	if f.config.Metadata == nil {
		return
	}
	if err := t.writer.addMetadata(stampOf(f.ctx.Wall()), f.config.Metadata); err != nil && t.writer.err == nil {
		f.config.Log.Error("the users and settings are not archived", "error", err)
	}
}

// stop completes the open file of the newest generation, so that a copy of the complete files has everything.
func (f *Follower) stop() {
	var errs []error
	for _, t := range f.tasks {
		if !t.isBase && t.covered == 0 {
			errs = append(errs, t.writer.completeSegment())
		}
	}
	f.end(errors.Join(errs...))
}

func (f *Follower) end(err error) {
	if f.ended {
		return
	}
	f.ended = true
	for _, t := range slices.Clone(f.tasks) {
		if t.isBase {
			_ = f.discard(t) // otherwise the next follower removes it
			continue
		}
		f.removeTask(t)
		t.writer.close()
	}
	f.cancelTick()
	f.ctx.Stop(f.ctx.Self())
	f.config.Done(err)
}
