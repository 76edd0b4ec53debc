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
	// drainTime limits those waits of a switch-over that may never succeed. It is short, because the application is
	// stopped meanwhile.
	drainTime = 5 * time.Second
)

// switchOver ends a follower. It applies everything that the shard's current master has written, and then watches
// whether the master receives further writes and whether it has a rival.
func (f *follower) switchOver(ctx, interrupt context.Context) error {
	f.switchingOver.Store(true)
	first, err := f.catchUp(ctx, interrupt)
	if err != nil {
		return err
	}
	reached := time.Now()
	err = f.applyUntil(ctx, func() bool {
		f.stillWritten = f.lastWriteEnd > first.offset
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
	for {
		if f.master, err = f.catchUp(ctx, interrupt); err != nil {
			return err
		}
		f.rival = f.shard.findRival(ctx, f.master)
		// Looking for a rival can take seconds, in which the master must not have received writes either.
		last, err := f.catchUp(ctx, interrupt)
		f.stillWritten = f.lastWriteEnd > first.offset
		if err != nil || f.stillWritten {
			return err
		}
		if last.socket != f.master.socket {
			f.rival = doubtf("the master has changed from %v to %v", f.master.server, last.server)
		}
		if f.rival == nil || time.Since(reached) > drainTime || !sleep(ctx, sampleInterval) {
			return nil
		}
	}
}

// catchUp applies the stream up to the present offset of the shard's current master, and returns that master's role.
func (f *follower) catchUp(ctx, interrupt context.Context) (role, error) {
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
			return master, err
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
			return role{}, fmt.Errorf("cannot confirm that everything from %v was copied: %w", f.shard.source, problem)
		}
	}
}

// askMaster returns the roles of the server that the follower reads, and of the current master. They may be the same.
func (f *follower) askMaster(ctx context.Context) (source, master role, err error) {
	if source, err = f.sample(ctx, true); err != nil {
		return role{}, role{}, err
	}
	master, err = f.shard.currentMaster(ctx, source)
	return source, master, err
}
