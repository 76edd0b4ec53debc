package cluster

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// The drills in this file test waiting, expiry and the memory limit on a healed cluster, in plans that use these
// features. Without faults, the expectations can be exact.

// pollPause is the delay before a condition is checked again.
const pollPause = 250 * time.Millisecond

// ask makes a client run one operation, and waits for the result. The result is zero if the call fails, which can
// happen if sessions are short. The partition is used only for an operation without a key.
func (r *run) ask(partition int, op store.Op) store.Result {
	results := r.call(&router.Call{Ops: []store.Op{op}, Partition: partition})
	if len(results) == 0 {
		return store.Result{}
	}
	return results[0]
}

// prepares runs a write that a drill needs, and reports whether it has succeeded. Otherwise the rest of the drill is skipped.
func (r *run) prepares(op store.Op) bool {
	return !r.excuses(exempt.FailedPreparation, r.ask(0, op).Code != store.OK)
}

// call submits a call through a client, and waits for its results.
func (r *run) call(c *router.Call) []store.Result {
	done := false
	c.Timeout, c.Done = healLimit, func(*router.Call) { done = true }
	r.world.Send(r.clients[0], router.Submit{Calls: []*router.Call{c}})
	r.waitFor(func() bool { return done }, healLimit)
	return c.Results
}

// eventually reports whether a condition becomes true within the limit. Evaluating the condition may advance the
// simulation.
func (r *run) eventually(limit time.Duration, holds func() bool) bool {
	for end := r.world.Now() + limit; !r.over() && !holds(); r.world.RunUntil(r.over, pollPause) {
		if r.world.Now() >= end {
			return false
		}
	}
	return true
}

// insist repeats an operation until its result has the given code, and fails the given check if that does not happen in
// time.
func (r *run) insist(rule string, partition int, op store.Op, code store.Code) {
	if !r.eventually(healLimit, func() bool { return r.ask(partition, op).Code == code }) {
		r.failf(rule, "%v did not return %v for a %v within %v", groupAt(partition), code, op.Kind, healLimit)
	}
}

// clearStores deletes all keys.
func (r *run) clearStores(rule string) {
	for p := range r.partitions() {
		r.insist(rule, p, store.Op{Kind: store.Clear}, store.OK)
	}
}

// peek reads directly from the replica that is furthest ahead, without affecting the cluster. It finds nothing while
// that replica is in the middle of an entry, while a round has locked the key, or if the key has moved.
func (r *run) peek(partition int, op store.Op) store.Result {
	if state := r.monitor.newest[groupAt(partition)]; state != nil && r.monitor.midEntry[groupAt(partition)] != state {
		if reply, _ := store.DecodeReply(state.Read(store.Command{Ops: []store.Op{op}}.AppendTo(nil), 0)); reply.Verdict != store.Locked && reply.Verdict != store.Misplaced {
			return reply.Results[0]
		}
	}
	return store.Result{}
}

// checkWaitersServed checks that the blocking pops left over from the faults get any available elements, and that they
// time out. It cancels the pops without a timeout.
func (r *run) checkWaitersServed() {
	hasElements := func(key string) bool {
		exists := r.peek(r.locate([]byte(key)), store.Op{Kind: store.Exists, Key: []byte(key)})
		return exists.Type != 0 || exists.Code == 0 // a locked key may have elements although peek finds none
	}
	canGoOn := func(e *operation) bool {
		if e.streams {
			return r.readerHasEntry(e)
		}
		return slices.ContainsFunc(e.sources(), hasElements)
	}
	for _, t := range r.threads {
		for !t.idle() && !r.over() {
			e := t.running[0]
			done := func() bool { return !slices.Contains(t.running, e) }
			if !r.eventually(healLimit, func() bool { return done() || !canGoOn(e) }) {
				r.failf(check.WaitersServed, "client %d is still blocked %v after healing, although an element is available\nrequest: %v", t.clientNumber(), healLimit, e.call)
			}
			if e.wait == 0 {
				t.cancel(e)
			}
			if !r.waitFor(done, drainLimit) {
				r.failf(check.WaitersServed, "client %d is still blocked %v after its timeout\nrequest: %v", t.clientNumber(), drainLimit, e.call)
				return
			}
		}
	}
}

// awaitLateCommands waits until no command of the workload can disturb the checks that follow.
func (r *run) awaitLateCommands() {
	r.waitFor(func() bool { return r.service.calls == 0 }, callerTimeout)
	if r.plan.NeedsTypes() {
		r.waitFor(r.clientMessagesArrived, deliveryLimit)
	}
}

// checkMemoryLimit fills each partition in turn, and empties it again.
func (r *run) checkMemoryLimit() {
	limit := r.plan.Limits.Memory
	if limit == 0 {
		return
	}
	r.liftMemoryLimits(false)
	r.clearStores(check.MemoryLimited)
	if r.plan.Work.Evicting > 0 { // a replica that lags still has an eviction policy, which refuses a value as long as the limit
		r.checkConvergence()
	}
	r.makeSpace(snapshotCopies, 1, limit+r.replyBytes()) // short commands create the value, and sessions still hold replies
	for p := range r.partitions() {
		key := r.keyIn(p)
		grow := store.Op{Kind: store.Append, Key: key}
		fill := store.Op{Kind: store.Overwrite, Key: key, Offset: int64(limit - 1), Value: []byte("x")} // the key's overhead exceeds the limit
		half := store.Op{Kind: store.Overwrite, Key: key, Offset: int64(limit / 2), Value: key}
		r.insist(check.MemoryLimited, p, grow, store.OK)
		r.insist(check.MemoryLimited, p, half, store.OK)
		r.insist(check.MemoryLimited, p, fill, store.OK) // an earlier refusal may have come from another partition's outdated memory report
		r.insist(check.MemoryLimited, p, fill, store.OutOfMemory)
		r.writeToFullMemory(p)
		r.insist(check.MemoryLimited, p, store.Op{Kind: store.Delete, Key: key}, store.OK)
		r.insist(check.MemoryLimited, p, grow, store.OK)
	}
}

// writeToFullMemory checks that a full partition refuses every way to add data, except those that Redis permits.
func (r *run) writeToFullMemory(partition int) {
	key := []byte("{" + string(r.keyIn(partition)) + "}more")
	for _, w := range r.usableWays() {
		want := store.OutOfMemory
		if w.passesMemoryLimit {
			want = store.OK
		}
		got := store.Code(0)
		answered := func() bool {
			if results := r.call(r.write(w, key, 1)); len(results) > 0 {
				got = outcomeOf(results)
			}
			return got != 0 && got != store.DiskFull
		}
		if !r.eventually(healLimit, answered) {
			if !r.excuses(exempt.FullVolume, r.plan.Volume() > 0) {
				r.failf(check.MemoryLimited, "%s got no result within %v while the memory of %v was full", w.name, healLimit, groupAt(partition))
			}
			return
		}
		if r.over() {
			return
		}
		if got != want && !r.excuses(exempt.RefusedUpload, got == store.OutOfMemory && r.plan.Limits.Message > 0) {
			r.failf(check.MemoryLimited, "%s returned %v instead of %v while the memory of %v was full", w.name, got, want, groupAt(partition))
		}
		r.insist(check.MemoryLimited, partition, store.Op{Kind: store.Delete, Key: key}, store.OK)
	}
}

// maxClockError is how far clocks may be off while each leader still trusts its own clock.
const maxClockError = 20 * time.Second

// clockError returns how far any server's wall clock may be from simulated time while clients work, or zero if that is
// too far to check anything.
func (r *run) clockError() time.Duration {
	offset, drift := time.Duration(0), 0
	for _, c := range r.plan.Clocks {
		offset, drift = max(offset, c.Offset.Abs()), max(drift, c.Drift, -c.Drift)
	}
	for _, s := range r.plan.Strikes {
		offset, drift = min(offset+s.By.Abs(), maxClockError), max(drift, s.Drift, -s.Drift)
	}
	if sum := offset + (r.plan.Duration+drainLimit)/1e6*time.Duration(drift) + storeTick; sum < maxClockError {
		return sum
	}
	return 0
}

// checkExpiredRemoved gives each partition a key that expires after its group has quiesced, and checks that all
// expiring keys are removed without being read. After that, a key that expires much later must not keep the group from
// quiescing.
func (r *run) checkExpiredRemoved() {
	if w := r.plan.Work; w.Expiring == 0 && w.Databases == 0 && w.Tracking == 0 {
		return
	}
	putInEach := func(ttl time.Duration) {
		for p := range r.partitions() {
			for _, db := range r.databases() {
				r.insist(check.ExpiredRemoved, p, store.Op{Kind: store.PutExpiring, DB: db, Key: r.keyIn(p), TTL: ttl.Milliseconds()}, store.OK)
			}
		}
	}
	putInEach(longestTTL)
	earliest, latest, isKnown := r.clockRange(0, r.world.Now()) // a deadline outlives the error that has set it
	limit := healLimit + (latest - earliest - r.world.Now())
	for p := range r.partitions() {
		mayHaveExpiring := func(db uint8) bool {
			size := r.peek(p, store.Op{Kind: store.Size, DB: db})
			return size.Code != store.OK || size.Expiring > 0
		}
		if r.eventually(limit, func() bool { return !slices.ContainsFunc(r.databases(), mayHaveExpiring) }) {
			continue
		}
		if !r.excuses(exempt.ClockErrors, !isKnown) {
			r.failf(check.ExpiredRemoved, "%v still stores keys with a TTL of %v after %v", groupAt(p), longestTTL, limit)
		}
		r.waitQuiet("while keys are waiting to expire")
		r.clearStores(check.ExpiredRemoved) // the remaining keys could expire at any time, and the cluster must be idle at the end
	}
	if !r.excuses(exempt.ClockErrors, !isKnown) {
		putInEach(24 * time.Hour)
	}
}

// A line is a queue of blocking pops on one key, in the order in which they were parked.
type line struct {
	run     *run
	key     string
	waiters []*router.Call
}

const (
	// lineLength is how many clients wait at a time in checkWaitersInOrder.
	lineLength = 3
)

// checkWaitersInOrder lets some clients wait for a while, and then pushes one element after the other,
// each together with one more waiter.
func (r *run) checkWaitersInOrder() {
	if r.plan.Work.Blocking == 0 {
		return
	}
	l := &line{run: r, key: "line"}
	g, consensus := groupAt(r.locate([]byte(l.key))), r.monitor.consensus
	defer l.dismiss()
	r.waitQuiet("before clients block")
	probes := r.countDiskProbes(raft.GroupID(g))
	fail := func(rule, format string, args ...any) {
		if !r.over() {
			r.failf(rule, "%v: %s", g, fmt.Sprintf(format, args...))
		}
	}
	for range lineLength {
		r.waitFor(l.join(), healLimit)
	}
	r.waitForAnswers() // a first attempt whose answer is late adds a log entry, even after its waiter was parked
	entries, comparison := consensus.Committed(g), r.countComparison(g)
	r.world.RunUntil(r.over, idleTime)
	added := int(consensus.Committed(g) - entries)
	if added > 0 && !r.excuses(exempt.BackgroundEntries, added <= *probes+*comparison) {
		fail(check.WaitingIsFree, "the commit index rose by %d during %v in which clients were only waiting", added, idleTime)
	}
	for i := range 2 * lineLength {
		element, parked := fmt.Sprint("element-", i), l.join()
		if !r.prepares(doOp("RPUSH", l.key, element)) {
			return
		}
		taker := func() int {
			return slices.IndexFunc(l.waiters, func(c *router.Call) bool {
				return outcomeUnknown(c) || (c.Results != nil && bytes.Contains(c.Results[0].Value, []byte(element)))
			})
		}
		r.waitFor(func() bool { return taker() >= 0 }, healLimit)
		switch got := taker(); {
		case got < 0:
			if !r.over() {
				r.failf(check.WaitersServed, "%v: %d of the clients stayed blocked for %v although an element was available", g, len(l.waiters)-i, healLimit)
			}
			return
		case r.excuses(exempt.ForgottenSession, l.waiters[got].Err != nil):
			return
		case got != i:
			fail(check.WaitersInOrder, "waiter %d received an element before waiter %d", got+1, i+1)
			return
		}
		r.waitFor(parked, healLimit)
	}
}

// join adds a waiter within about the time of a write. The function that it returns reports whether the waiter is
// parked or done.
func (l *line) join() (parked func() bool) {
	r, i, is := l.run, len(l.waiters), false
	c := &router.Call{
		Ops: []store.Op{doOp("BLPOP", l.key, "0")}, Block: true, Timeout: healLimit,
		Parked: func() { is = true }, Done: func(*router.Call) { is = true },
	}
	l.waiters = append(l.waiters, c)
	delay := r.world.Stream("line", uint64(i)).Exp(2*r.plan.Network.Latency + r.plan.Disk.Sync)
	r.world.After(delay, func() {
		if l.waiters != nil {
			r.world.Send(r.clients[i%len(r.clients)], router.Submit{Calls: []*router.Call{c}})
		}
	})
	return func() bool { return is }
}

// waitForAnswers waits until each client has had a moment without writes in flight.
func (r *run) waitForAnswers() {
	for _, c := range r.clients {
		answered := false
		for end := r.world.Now() + healLimit; !answered && !r.over() && r.world.Now() < end; {
			r.world.Send(c, router.Audit{Done: func(h router.Holdings) { answered = h.Serials == 0 }})
			r.waitFor(func() bool { return answered }, quietTime/4)
		}
	}
}

// dismiss ends the remaining waiters.
func (l *line) dismiss() {
	r := l.run
	for i, c := range l.waiters {
		r.world.Send(r.clients[i%len(r.clients)], router.Unblock{Call: c})
	}
	l.waiters = nil
}
