package importer

import (
	"context"
	"errors"
	"fmt"
	"time"
)

const (
	// quietTime is how long a follower that has caught up watches for further writes.
	quietTime = time.Second
	// drainTime limits the waits of a switch-over that may be in vain, because the application is stopped meanwhile.
	drainTime = 5 * time.Second
)

// switchOver ends a follower. It applies everything that the shard's current master has written, and then watches
// whether the master receives further writes.
func (f *follower) switchOver(ctx, interrupt context.Context) error {
	f.switchingOver.Store(true)
	target, err := f.catchUp(ctx, interrupt)
	if err != nil {
		return err
	}
	reached := time.Now()
	err = f.applyUntil(ctx, func() bool {
		f.stillWritten = f.lastWriteEnd > target
		waited := time.Since(reached)
		if f.repairs.count() == 0 {
			return waited > quietTime
		}
		return f.stillWritten && waited > drainTime
	})
	if err != nil || f.stillWritten {
		return err
	}
	// Meanwhile, the master may have changed, or have received writes that are still on their way.
	_, err = f.catchUp(ctx, interrupt)
	f.stillWritten = f.lastWriteEnd > target
	return err
}

// catchUp applies the stream up to the present offset of the shard's current master, and returns that offset.
func (f *follower) catchUp(ctx, interrupt context.Context) (target int64, err error) {
	for since := time.Now(); ; {
		source, master, problem := f.askMaster(ctx)
		before, retryAt := f.position, time.Now().Add(sampleInterval)
		err := f.applyUntil(ctx, func() bool {
			if problem == nil && f.position > before {
				before, since = f.position, time.Now()
				retryAt = since.Add(quietTime)
			}
			return (problem == nil && f.position >= master.offset) || time.Now().After(retryAt)
		})
		if err != nil || (problem == nil && f.position >= master.offset) {
			return master.offset, err
		}

		patience := f.options.Timeout
		if _, is := errors.AsType[*doubt](problem); is || (problem != nil && interrupt.Err() != nil) {
			patience = min(patience, drainTime)
		}
		if problem == nil {
			problem = doubtf("the last %s of writes to the master %v have not arrived", Count(master.offset-f.position, "byte"), master.server)
			if f.position >= source.offset { // the delay is between the source and its master
				patience = min(patience, drainTime)
			}
		}
		if isFinal(problem) || time.Since(since) > patience {
			return 0, fmt.Errorf("cannot confirm that everything from %v was copied: %w", f.shard.source, problem)
		}
	}
}

// askMaster returns the roles of the server that the follower reads, and of the current master. They may be the same.
func (f *follower) askMaster(ctx context.Context) (source, master role, err error) {
	if source, err = f.sample(ctx, true); err != nil {
		return role{}, role{}, err
	}
	master, silent, err := f.shard.currentMaster(ctx, source)
	if err == nil {
		f.tally.warnOfSilent(silent)
	}
	return source, master, err
}
