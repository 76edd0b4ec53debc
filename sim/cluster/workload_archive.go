package cluster

import (
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/archive"
	"github.com/understudy-kv/understudy/kv/backup"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
)

// archiving is the state of the archive that one client writes during the faults. Besides the client's own crashes, its
// follower is killed, stopped and given a full disk. It is restarted as a service manager would do that.
type archiving struct {
	client  actors.Ref // zero if the plan has no archive
	files   archiveFiles
	config  archive.Config
	chance  *sim.Stream
	wanted  bool // the follower should run
	running bool

	cuts       []raft.Stamp  // of all checkpoints that the follower has reported
	gaps       []raft.Stamp  // the beginnings of the gaps that it has reported
	isRecorded bool          // the directory group was asked to record the archive
	previous   *check.Backup // began at the running follower's last checkpoint
	reached    int           // checkpoints since the follower has started
}

const (
	// archiveFaultInterval is the mean time between two faults of the follower itself.
	archiveFaultInterval = 3 * time.Second
	// archiveRestartPause is the mean time for which the follower is down.
	archiveRestartPause = 300 * time.Millisecond
)

func (r *run) startArchive() {
	if r.plan.Work.Restores == 0 {
		return
	}
	a, chance := &r.archiving, r.world.Stream("archive")
	a.client, a.chance, a.files.chance = r.clients[len(r.clients)-1], chance, chance
	a.config = archive.Config{
		Files: &a.files, Maps: a.client, Log: slog.New(slog.DiscardHandler), Reached: r.archiveReached, Done: r.archiveEnded,
		Gap:  func(from, _ raft.Stamp) { a.gaps = append(a.gaps, from) },
		Keep: []time.Duration{0, time.Second, 4 * time.Second}[chance.IntN(3)], BaseEvery: time.Duration(1+chance.IntN(8)) * time.Second,
		Tuning: archive.Tuning{
			Interval: 200 * time.Millisecond, IdleInterval: time.Second, SegmentBytes: 1000 << chance.IntN(8), SegmentAge: time.Second,
			LogBytes: 20_000 << chance.IntN(8), FetchTimeout: r.settings().Snapshots.FetchTimeout,
		},
	}
	r.world.Observe(sim.KindsOf(sim.Crashed), func(e *sim.Event) {
		if e.Node == a.client.Node && a.running {
			a.files.losePower()
			r.monitor.transfers.ProcessEnded(check.Node(e.Node))
			r.archiveEnded(errArchiveKilled)
		}
	})
	a.wanted = true
	r.world.After(chance.Exp(archiveRestartPause), r.startFollower)
	r.repeatDuringFaults(chance, archiveFaultInterval, r.disturbFollower)
	r.repeatDuringFaults(chance, time.Duration(float64(time.Second)/r.plan.Work.Restores), r.restoreRandomMoment)
}

// repeatDuringFaults calls f at random times until the plan's duration has passed.
func (r *run) repeatDuringFaults(chance *sim.Stream, mean time.Duration, f func()) {
	r.world.After(1+chance.Exp(mean), func() {
		if r.world.Now() < r.plan.Duration {
			f()
			r.repeatDuringFaults(chance, mean, f)
		}
	})
}

func (r *run) startFollower() {
	a := &r.archiving
	switch {
	case !a.wanted || a.running:
	case !r.world.Up(a.client.Node):
		r.world.After(archiveRestartPause, r.startFollower)
	default:
		a.running, a.previous, a.reached, a.files.failure = true, nil, 0, nil
		r.world.Spawn(a.client.Node, backup.ActorName, archive.NewFollower(a.config))
	}
}

func (r *run) stopFollower() {
	if a := &r.archiving; a.running {
		r.world.Send(actors.Ref{Node: a.client.Node, Name: backup.ActorName}, archive.Stop{})
	}
}

func (r *run) disturbFollower() {
	a := &r.archiving
	a.files.untilFail = a.chance.IntN(12)
	switch a.chance.IntN(4) {
	case 0:
		r.stopFollower()
	case 1:
		a.files.failure = errArchiveFull
	default:
		a.files.failure = errArchiveKilled
	}
}

func (r *run) archiveEnded(err error) {
	a := &r.archiving
	if err != nil && !errors.Is(err, errArchiveKilled) && !errors.Is(err, errArchiveFull) {
		r.failf(check.ArchivesContinue, "the archive's follower has failed: %v", err)
	}
	if errors.Is(err, errArchiveKilled) && a.chance.Chance(0.5) {
		a.files.losePower()
	}
	a.running = false
	r.world.After(1+a.chance.Exp(archiveRestartPause), r.startFollower)
}

// archiveReached checks that a checkpoint has all commands that were committed before the time that it confirms. That
// time is not before the previous checkpoint was written, unless this is the first checkpoint of a base.
func (r *run) archiveReached(c archive.Checkpoint) {
	a := &r.archiving
	a.cuts, a.reached = append(a.cuts, c.Cut), a.reached+1
	if a.previous != nil && !c.IsBase {
		a.previous.CheckComplete(c.Cut)
	}
	a.previous = r.sessions.check.BeginBackup()
	if !a.isRecorded && r.canRecordArchive() {
		a.isRecorded = true
		r.recordArchive()
	}
}

// openArchive checks what the table of contents promises. It returns nil after a violation.
func (r *run) openArchive() *archive.Archive {
	a := &r.archiving
	opened, err := archive.Open(&a.files)
	if err == nil {
		err = errors.Join(append(opened.Problems(), a.files.misuse)...)
	}
	if err != nil {
		r.failf(check.ArchivesRestore, "the archive is damaged: %v", err)
		return nil
	}
	ranges := opened.Ranges()
	for _, cut := range a.cuts {
		isKept := a.config.Keep == 0 || len(ranges) == 0 || cut+raft.Stamp(a.config.Keep) >= ranges[len(ranges)-1].To
		if isKept && !slices.ContainsFunc(ranges, func(r archive.Range) bool { return r.From <= cut && cut <= r.To }) {
			r.failf(check.ArchivesRestore, "the archive has lost the checkpoint at timestamp %d; its ranges are %v", cut, ranges)
			return nil
		}
	}
	for _, before := range ranges {
		isReported := slices.ContainsFunc(a.gaps, func(from raft.Stamp) bool { return before.From <= from && from <= before.To })
		if errors.Is(before.Gap, backup.ErrMissed) && !isReported {
			r.failf(check.ArchivesContinue, "the follower has not reported the gap after timestamp %d", before.To)
		}
	}
	return opened
}

// restoreRandomMoment restores a moment between two checkpoints, which may also be in a gap.
func (r *run) restoreRandomMoment() {
	a := &r.archiving
	opened := r.openArchive()
	if opened == nil || len(a.cuts) == 0 {
		return
	}
	i := a.chance.IntN(len(a.cuts))
	if a.chance.Chance(0.5) { // a recent moment has less of the log behind it
		i = len(a.cuts) - 1
	}
	at := a.cuts[i]
	if earlier := a.cuts[max(i-1, 0)]; earlier < at && a.chance.Chance(0.8) {
		at -= raft.Stamp(a.chance.IntN(int(min(at-earlier, 1<<30))))
	}
	r.restore(opened, at)
}

// restore compares a moment with the model, unless the archive declares that it lacks the moment.
func (r *run) restore(opened *archive.Archive, at raft.Stamp) {
	ranges := opened.Ranges()
	i := slices.IndexFunc(ranges, func(r archive.Range) bool { return r.From <= at && at <= r.To })
	moment, err := opened.At(at, nil)
	if (i >= 0) != (err == nil) {
		r.failf(check.ArchivesRestore, "restoring timestamp %d from the ranges %v gave the error %v", at, ranges, err)
	}
	if err != nil {
		return
	}
	defer moment.Close()
	checked := r.sessions.check.BeginRestore()
	if err := r.readCut(moment.Cut, moment, checked.Add); err != nil {
		r.failf(check.ArchivesRestore, "restoring timestamp %d has failed: %v", at, err)
		return
	}
	// After the last cut of a range, only the follower's clock says for how long nothing was written.
	if isIdleEnd := !slices.ContainsFunc(r.archiving.cuts, func(cut raft.Stamp) bool { return at <= cut && cut <= ranges[i].To }); isIdleEnd {
		at = moment.Cut.Stamp
	}
	checked.Taken(at)
}

// awaitArchive restores the newest moments, and lets the cluster become idle.
// The follower may be unable to advance while nodes are absent.
func (r *run) awaitArchive() {
	a := &r.archiving
	if !a.wanted {
		return
	}
	a.files.failure, a.reached = nil, 0
	r.waitFor(func() bool { return a.reached >= 2 }, healLimit)
	for range 3 {
		r.restoreRandomMoment()
	}
	r.endArchive()
}

func (r *run) endArchive() {
	a := &r.archiving
	a.wanted = false
	r.stopFollower()
	if !r.waitFor(func() bool { return !a.running }, healLimit) {
		r.failf(check.ArchivesContinue, "the archive's follower does not stop")
	}
}

// checkArchiveContinues starts the follower once more when all partitions work. It must catch up, and only entries that
// the nodes had removed may leave a gap.
func (r *run) checkArchiveContinues() {
	a := &r.archiving
	if a.client.Node == 0 {
		return
	}
	isUnexplained := func(r archive.Range) bool { return r.Gap != nil && !errors.Is(r.Gap, backup.ErrMissed) }
	var ranges []archive.Range
	checked := 0
	caughtUp := func() bool {
		if a.reached < 2 || a.reached == checked {
			return false
		}
		checked, ranges = a.reached, nil
		if opened := r.openArchive(); opened != nil {
			ranges = opened.Ranges()
		}
		return !slices.ContainsFunc(ranges, isUnexplained)
	}
	a.wanted, a.reached = true, 0
	r.startFollower()
	if limit := healLimit + r.extraTime(); !r.whileCopying(func() bool { return r.waitFor(caughtUp, limit) }) {
		r.failf(check.ArchivesContinue, "%v after healing, the archive has a new checkpoint count of %d, and the ranges %v", limit, a.reached, ranges)
	}
	r.checkArchiveOutage()
	r.endArchive()
	r.verifyArchive()
}

// verifyArchive replays everything, which must find no damage, and no flush that the nodes have failed to report.
func (r *run) verifyArchive() {
	opened := r.openArchive()
	if opened == nil {
		return
	}
	reported := opened.Flushes()
	_, err := opened.Verify(archive.VerifyOptions{Empty: r.emptyStore})
	if err = errors.Join(append(opened.Problems(), err)...); err != nil {
		r.failf(check.ArchivesRestore, "the archive cannot be verified: %v", err)
	}
	isNew := func(f store.Flush) bool { return !slices.Contains(reported.List, f) }
	if replayed := opened.Flushes().List; reported.Complete && slices.ContainsFunc(replayed, isNew) {
		r.failf(check.ArchivesRestore, "the archive lists the flushes %v, but its replay finds %v", reported.List, replayed)
	}
}
