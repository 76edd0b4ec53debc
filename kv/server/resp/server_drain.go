package resp

import (
	"context"
	"errors"
	"net"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/understudy-kv/understudy/actors/socket"
)

// Planned work ends connections so that no library runs a command twice, and so that most see no error:
//
//   - Libraries repeat a whole pipeline if one reply is missing. A connection therefore ends only where its client has stopped
//     sending, and answers everything before that point.
//   - redis-py reports a connection that ends after WATCH as a conflict. A connection therefore stays until its EXEC.
//   - Pools check a connection before they use it again. The end of the stream therefore arrives together with the last reply.
//   - A waiter is unblocked, and gets no reply unless it has taken an element. A null reply would be a false timeout. That is
//     the lesser harm only if the library would otherwise repeat earlier commands of the pipeline.

const (
	// quietTime is how long a client must send nothing for its pipeline to count as complete.
	quietTime = 20 * time.Millisecond
	// maxGatherTime limits the wait for that, because some clients send without waiting for replies.
	maxGatherTime = 100 * time.Millisecond
	// stallTime is how long a drain waits for a client that stops in the middle of a command, or does not read.
	stallTime = 250 * time.Millisecond
	// drainTimeout limits a drain. It is below failoverTimeout, for which Sentinel clients wait meanwhile.
	drainTimeout = 1500 * time.Millisecond
)

// A drainStage says how far a connection is on its way to a planned end.
type drainStage int32

const (
	notDraining  drainStage = iota
	gathering               // the reader waits until its client has stopped sending
	runningLast             // the commands that it has gathered are the last, unless they are incomplete
	doneReplying            // nothing more is written, although the connection may linger
)

// A drainState is shared by a connection's reader, its writer and the server.
type drainState struct {
	stage atomic.Int32
	busy  atomic.Bool // replies were due during the drain, so the connection lingers until the client has read them

	firstPause time.Time // when the connection could first have ended; it belongs to the reader
}

func (d *drainState) is(stage drainStage) bool { return drainStage(d.stage.Load()) == stage }

func (d *drainState) advance(from, to drainStage) bool {
	return d.stage.CompareAndSwap(int32(from), int32(to))
}

// drainClients ends connections gracefully. It returns when all have written their last replies or have stalled, or after
// drainTimeout. No connection reads further commands after that.
func drainClients(ctx context.Context, clients []*conn) {
	for _, c := range clients {
		if c.replies.drain.advance(notDraining, gathering) {
			interruptRead(c.socket)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, drainTimeout)
	defer cancel()
	began := time.Now()
	isDone := func(c *conn) bool { return c.replies.drain.is(doneReplying) }
	for slices.ContainsFunc(clients, (*conn).holdsUpDrain) && sleep(ctx, quietTime/2) {
		clients = slices.DeleteFunc(clients, isDone)
		for _, c := range clients {
			c.endWaiting(time.Since(began) > maxGatherTime)
		}
	}
	for _, c := range slices.DeleteFunc(clients, isDone) {
		c.shutdown()
	}
}

// endWaiting ends the wait of a blocking command that has found nothing. Late in a drain, it does not wait for that result,
// because a new leader holds back pops for a while.
func (c *conn) endWaiting(isLate bool) {
	switch b := c.blocked.Load(); {
	case b == nil:
	case b.inPipeline && b.parked.Load():
		c.server.unblock(b, asTimeout)
	case !b.inPipeline && (b.parked.Load() || isLate):
		c.shutdown()
	}
}

// holdsUpDrain reports whether a drain has to wait for the connection. A command of SENTINEL may itself be waiting for the drain.
func (c *conn) holdsUpDrain() bool {
	blockedAt := c.replies.blockedAt.Load()
	isStalled := blockedAt != 0 && time.Since(time.Unix(0, blockedAt)) > stallTime
	last := c.lastCommand.Load()
	asksSentinel := last != nil && last.Group == sentinelGroup
	return !c.replies.drain.is(doneReplying) && !isStalled && !asksSentinel
}

// receiveDraining is [conn.receive] during a drain.
func (c *conn) receiveDraining() error {
	d := &c.replies.drain
	if d.is(doneReplying) {
		return net.ErrClosed
	}
	if d.advance(runningLast, gathering) {
		inTransaction := c.tx != nil || c.awaitsWatchedExec()
		isComplete := c.parser.UnparsedBytes() == 0 && !c.parser.InCommand() && !inTransaction
		if isComplete || time.Since(time.Unix(0, c.lastActive.Load())) > stallTime {
			c.replies.shuttingDown.Store(true)
			return net.ErrClosed
		}
		socket.Cork(c.socket, false)
	}
	isLast, err := c.gather()
	if isLast && d.advance(gathering, runningLast) {
		socket.Cork(c.socket, true)
	}
	return err
}

// awaitsWatchedExec reports whether a drain waits for the EXEC after a WATCH. A client that has forgotten its UNWATCH must still
// end between two pipelines, before the drain times out.
func (c *conn) awaitsWatchedExec() bool {
	d := &c.replies.drain
	if d.firstPause.IsZero() {
		d.firstPause = time.Now()
	}
	return len(c.watch.keys) > 0 && time.Since(d.firstPause) < drainTimeout/2
}

// gather receives without running anything, so that a client that waits for its replies stops sending. It reports whether the
// client has stopped, or is not going to.
func (c *conn) gather() (isLast bool, err error) {
	began := time.Now()
	c.hasDeadline = true
	for quietAt := began.Add(quietTime); time.Now().Before(quietAt); {
		if c.socket.SetReadDeadline(quietAt) != nil || c.replies.shuttingDown.Load() {
			return false, net.ErrClosed
		}
		owedReplies := !c.queue.empty()
		n, err := c.read()
		c.decideLogin()
		if n > 0 || owedReplies {
			c.replies.drain.busy.Store(true)
		}
		switch {
		case err != nil && !errors.Is(err, os.ErrDeadlineExceeded):
			return false, err
		case n > 0 && c.parser.UnparsedBytes() >= c.server.ownBytes():
			return c.staysQuiet(), nil
		case time.Since(began) > maxGatherTime:
			return !c.hasInput(), nil
		case n > 0, owedReplies && c.queue.empty(): // a client that has just been answered may be about to send more
			quietAt = time.Now().Add(quietTime)
		}
	}
	return !c.hasInput(), nil // on a busy machine, a deadline may pass without an attempt to read
}

// staysQuiet reports whether no more input arrives, for a connection that has no memory to read it.
func (c *conn) staysQuiet() bool {
	const checks = 10
	for range checks {
		if c.hasInput() {
			return false
		}
		time.Sleep(quietTime / checks)
	}
	return !c.hasInput()
}

// wasInterruptedByDrain reports whether a read may have failed only because a drain has begun.
func (c *conn) wasInterruptedByDrain(err error) bool {
	d := &c.replies.drain
	return errors.Is(err, os.ErrDeadlineExceeded) && (d.is(gathering) || d.is(runningLast))
}

// sleep reports false if the context ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
