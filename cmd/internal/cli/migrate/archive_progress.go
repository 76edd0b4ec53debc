package migrate

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/kv/archive"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/raft"
)

const (
	// recordInterval is how often the archive's progress is recorded while it has no gap.
	recordInterval = 15 * time.Second
	// lastRecordTimeout limits how long a follower that exits tries to record its gaps.
	lastRecordTimeout = 2 * time.Second
)

// A progressRecorder stores the progress and the gaps of an archive in the cluster, for its status and its metrics. Progress
// ends an open gap, so it is recorded only after the gaps before it.
type progressRecorder struct {
	cluster *router.Client
	log     *slog.Logger

	mu        sync.Mutex
	gaps      []directory.Command // not recorded yet
	confirmed uint64              // zero if there is no progress to record
	hasBegun  bool
}

func (r *progressRecorder) reached(c archive.Checkpoint) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !c.IsBase || !r.hasBegun { // a base confirms only the time at which it began
		r.confirmed, r.hasBegun = uint64(c.Confirmed.Unix()), true
	}
}

func (r *progressRecorder) addGap(from, to raft.Stamp) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.confirmed, r.hasBegun = 0, true
	if r.cluster.Map().Level >= directory.ArchiveGapsLevel {
		r.gaps = append(r.gaps, directory.Command{
			Kind: directory.RecordArchive, GapFrom: uint64(max(archive.TimeOf(from).Unix(), 1)), Time: uint64(archive.TimeOf(to).Unix()),
		})
	}
}

// run records until the context ends.
func (r *progressRecorder) run(ctx context.Context) {
	var recorded uint64
	var due time.Time
	for ; ctx.Err() == nil; cli.Sleep(ctx, 250*time.Millisecond) {
		confirmed, hadGaps := r.recordGaps(ctx)
		if hadGaps {
			recorded, due = 0, time.Time{}
		}
		isDue := confirmed != 0 && confirmed != recorded && time.Now().After(due)
		if isDue && r.record(ctx, directory.Command{Kind: directory.RecordArchive, Time: confirmed}) {
			recorded, due = confirmed, time.Now().Add(recordInterval)
		}
	}
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastRecordTimeout)
	defer cancel()
	r.recordGaps(last)
}

// recordGaps returns the progress since the last gap, or zero if it could not record all gaps.
func (r *progressRecorder) recordGaps(ctx context.Context) (confirmed uint64, hadGaps bool) {
	r.mu.Lock()
	gaps, confirmed := r.gaps, r.confirmed
	r.mu.Unlock()
	for _, gap := range gaps {
		if !r.record(ctx, gap) {
			return 0, true
		}
		r.mu.Lock()
		r.gaps = r.gaps[1:]
		r.mu.Unlock()
	}
	return confirmed, len(gaps) > 0
}

func (r *progressRecorder) record(ctx context.Context, c directory.Command) (ok bool) {
	if r.cluster.Map().Level < directory.ArchiveLevel {
		return false
	}
	_, err := r.cluster.Admin(ctx, c)
	if err != nil {
		r.log.Debug("cannot record the archive's progress in the cluster", "error", err)
	}
	return err == nil
}
