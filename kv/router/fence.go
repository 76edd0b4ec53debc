package router

import (
	"errors"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
)

// A router on the Sentinel master answers nothing from a partition before that partition has fenced all earlier masters. A
// write does so itself, because it carries its [Call.MasterEpoch] into the log, and so does a round. Linearizable reads and
// waiters are not logged. They wait for one empty write to their partition.

// masterEpochs is what a router knows about the master epochs of its calls.
type masterEpochs struct {
	newest uint64 // the highest epoch of any call
	lowest uint64 // calls with a lower epoch are known to be fenced
}

// A fence records which master epoch a partition has logged.
type fence struct {
	logged  uint64
	writing bool
	// retryAt is when the write is repeated for a partition below [store.FencingLevel]. Calls do not wait meanwhile, because
	// the partition cannot reach that level while a member is down.
	retryAt time.Duration
}

// needsFence reports whether linearizable reads and waiters have to wait for the partition to log the newest master epoch.
func (p *partition) needsFence() bool {
	a := p.actor
	return p.fence.logged < a.masterEpochs.newest && a.now >= p.fence.retryAt && p != a.coordinator
}

// writeFence logs the newest master epoch if something is waiting for that.
func (p *partition) writeFence() {
	if !p.needsFence() || p.fence.writing || p.queues[queuedRead].count+p.tickets.count == 0 {
		return
	}
	a := p.actor
	c := p.ownWrite(fenceWrite, store.Command{})
	c.MasterEpoch, p.fence.writing = a.masterEpochs.newest, true
	c.Done = func(c *Call) {
		p.fence.writing = false
		if errors.Is(c.Err, ErrOverloaded) { // the next attempt could otherwise fail just as quickly
			p.pausedUntil = max(p.pausedUntil, a.now+a.config.Backoff)
		} else if c.Err == nil && p.fence.logged < c.MasterEpoch {
			p.fence.retryAt = a.now + a.config.Resend
		}
		p.markDirty()
	}
	a.timers.set(&c.deadline, c, a.deadlineAfter(0))
}

// isFenced reports whether c belongs to a master that is known to have been replaced.
func (a *Actor) isFenced(c *Call) bool {
	return c.MasterEpoch != 0 && c.MasterEpoch < a.masterEpochs.lowest
}

// handleFenced handles the verdict that a call comes from a former master.
func (p *partition) handleFenced(ctx actors.Context, from actors.NodeID, c *Call) {
	a := p.actor
	p.fence.logged = max(p.fence.logged, c.MasterEpoch)
	a.askForMapAt(ctx, from)
	a.fenceBelow(c.MasterEpoch + 1)
	if c.isBatch() {
		c.batch.refusal = batchFenced
		a.disband(c.batch)
	} else {
		a.failWith(c, Unavailable, ErrFenced)
	}
}

// fenceBelow refuses further calls with a lower master epoch. That includes the calls that wait for earlier calls of their
// stream, because they might find a partition that still accepts them, and run although an earlier call has not.
func (a *Actor) fenceBelow(epoch uint64) {
	if epoch > a.masterEpochs.lowest {
		a.masterEpochs.lowest = epoch
		a.cancelDependents(ErrFenced, func(c *Call) bool { return c.stage == awaitingStream && a.isFenced(c) })
	}
}

// sharesMaster reports whether the master epochs of two calls let them share a command. A call without a master epoch may join
// any command, and is sent again if that command is fenced.
func (c *Call) sharesMaster(next *Call) bool {
	return c.MasterEpoch == next.MasterEpoch || c.MasterEpoch == 0 || next.MasterEpoch == 0
}

// ReportMasterEpoch sets the [wire.NodeStatus.MasterEpoch] of the client's own node.
func (c *Client) ReportMasterEpoch(epoch uint64) { c.queue.sendNow(wire.MasterReport{Epoch: epoch}) }

// WasFenced reports whether a call that is done, or any operation of a series, has failed with [ErrFenced].
func (c *Call) WasFenced() bool {
	return (c.Err != nil || c.Errs != nil) && (errors.Is(c.Err, ErrFenced) || errors.Is(errors.Join(c.Errs...), ErrFenced))
}
