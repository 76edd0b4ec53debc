package router

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/internal/mirror"
	"github.com/understudy-kv/understudy/kv/internal/mirror/follow"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
)

// The actor keeps a mirror current with one linearizable read at a time for each partition. Those are ordinary calls, so they find
// the leader, and are repeated, as any other. This file decides when to send the next one.

// OpenMirror asks an [Actor] in the same process to load a mirror, and to keep it current.
type OpenMirror struct{ Mirror *Mirror }

// CloseMirror asks an [Actor] to end a mirror. Err is why the caller has stopped waiting for the first load, or nil.
type CloseMirror struct {
	Mirror *Mirror
	Err    error
}

const (
	// busyInterval is the shortest time between two reads of a partition, unless a session waits. Timers are up to a tick late, so the
	// reads are about 10 ms apart.
	busyInterval = 8 * time.Millisecond
	// quietInterval is the longest time between two reads. They renew the leader's promise of a notice, and check the permission.
	quietInterval = time.Second
	// readMemory is how long a mirror counts as being read after a read.
	readMemory = 2 * time.Second
	// largePageItems is the number of keys that a copy applies in about half a millisecond.
	largePageItems = 512
)

// readInterval returns how often a mirror has to ask the leaders, so that a steady reader of a session never waits.
func readInterval(s *Session) time.Duration {
	if limit := s.config.MaxStaleness; limit > 0 {
		return min(max(limit/2, busyInterval), quietInterval)
	}
	return quietInterval
}

// A mirrorState is what the actor knows about a mirror.
type mirrorState struct {
	actor     *Actor
	place     link[*Mirror] // in Actor.mirrors
	pollers   []*poller     // by partition; nil unless the mirror follows it
	waiting   list[*MirrorRead]
	interval  time.Duration // the shortest readInterval of the sessions
	readUntil time.Duration // until then, interval holds and the mirror counts as being read

	layout     uint64    // the number of the layout that the pollers follow
	answered   []*poller // the pollers with an answer; the copy may be busy with the first
	isPaused   bool      // until pauseTimer expires
	pauseTimer timer
}

// A poller reads the pages of one partition for a mirror.
type poller struct {
	mirror    *Mirror
	partition int
	session   *Session // its position is how far the partition is closed
	noticeID  uint64   // its key in [Actor.requests]
	cursor    []byte
	next      pollUrgency
	awaited   uint64 // the highest stamp that a session has waited for

	call      *Call          // nil unless a read is under way
	answer    *mirror.Answer // nil unless the copy has yet to apply the last read
	timer     timer
	askedAt   time.Duration // when the last read began
	roundTrip time.Duration // how long the last read took, or never if it has not completed the partition's pages
	pausedTo  time.Duration // after a failure
	turnAt    time.Duration // when the [follow.Page.Pause] ends
}

// A pollUrgency says when a poller needs its next page.
type pollUrgency uint8

const (
	pollLater pollUrgency = iota // the leader sends a notice if anything changes
	pollSoon                     // something may have changed
	pollNow                      // a session waits, or the pages are incomplete
)

func (a *Actor) openMirror(m *Mirror) {
	m.actor, m.place.value = a, m
	a.mirrors.pushBack(&m.place)
}

// Release implements [actors.Releaser].
func (a *Actor) Release() {
	for k := a.mirrors.first; k != nil; k = k.next {
		if keys := k.value.keys; keys != nil {
			keys.Release()
		}
	}
}

// startMirrors begins the loads of new mirrors, once there is a map.
func (a *Actor) startMirrors() {
	for k := a.mirrors.last; k != nil && len(a.partitions) > 0 && k.value.keys == nil; {
		m := k.value
		k = k.prev
		m.lock.Lock()
		m.keys = mirror.New(m.config.Prefix, a.layout)
		m.lock.Unlock()
		m.adjustPollers()
		m.schedule()
	}
}

// adjustPollers gives the mirror a poller for each partition that its copy follows, and no other.
func (m *Mirror) adjustPollers() {
	followed := m.keys.Partitions()
	before := m.pollers
	m.pollers, m.layout = make([]*poller, slices.Max(followed)+1), m.keys.Layout().Number
	for _, p := range followed {
		if p < len(before) && before[p] != nil {
			m.pollers[p], before[p] = before[p], nil
			m.pollers[p].next = max(m.pollers[p].next, pollSoon)
			continue
		}
		f := &poller{mirror: m, partition: p, session: NewSession(SessionConfig{}), next: pollNow, roundTrip: never}
		f.noticeID = m.actor.requests.add(requestEntry{poller: f})
		m.pollers[p] = f
	}
	stopPollers(before)
}

// stopPollers ends some pollers. Their calls end by themselves.
func stopPollers(pollers []*poller) {
	for _, f := range pollers {
		if f != nil {
			f.timer.remove()
			f.mirror.actor.requests.remove(f.noticeID)
			f.noticeID = 0
		}
	}
}

// isRead reports whether sessions have read the mirror lately.
func (m *Mirror) isRead() bool { return m.actor.now < m.readUntil }

// noteReads takes over what the readers have recorded.
func (m *Mirror) noteReads() {
	wanted := time.Duration(m.wantedInterval.Swap(0))
	if wanted != 0 && (wanted <= m.interval || !m.isRead()) {
		m.interval, m.readUntil = wanted, m.actor.now+readMemory
	}
}

// schedule begins the reads that are due, and sets timers for the others.
func (m *Mirror) schedule() {
	for _, f := range m.pollers {
		if f != nil && m.err == nil {
			f.schedule()
		}
	}
}

func (f *poller) schedule() {
	if f.call != nil || f.answer != nil {
		return
	}
	m, a := f.mirror, f.mirror.actor
	interval := quietInterval
	switch {
	case f.next == pollNow:
		interval = 0
	case f.next == pollSoon, f.wantedStamp() > m.keys.Closed(f.partition):
		interval = max(busyInterval, f.turnAt-f.askedAt)
	}
	if m.isRead() {
		interval = min(interval, m.interval)
	}
	if due := max(f.askedAt+interval, f.pausedTo); due > a.now {
		a.timers.set(&f.timer, f, due)
	} else {
		f.poll()
	}
}

// wantedStamp returns how far the partition should be closed. Closing may cost a log entry, so it is only done for sessions.
func (f *poller) wantedStamp() uint64 {
	if m := f.mirror; m.isRead() {
		return max(f.awaited, m.keys.Newest())
	}
	return f.awaited
}

func (f *poller) expire(actors.Context) { f.poll() }

// handleNotice acts on a leader's notice that there is something to read. The notice may overtake the page that promises it.
func (f *poller) handleNotice() {
	f.next = max(f.next, pollSoon)
	f.schedule()
}

// poll begins the read of the next page.
func (f *poller) poll() {
	m, a := f.mirror, f.mirror.actor
	f.timer.remove()
	f.session.Observe(raft.Stamp(f.wantedStamp()))
	f.next, f.askedAt = pollLater, a.now
	askedAt := m.config.Now()
	f.call = &Call{
		Ops: []store.Op{store.FollowOp(m.config.DB, m.config.Prefix, f.cursor)}, Partition: f.partition,
		Session: f.session, Linearizable: true, noticeID: f.noticeID,
		Done: func(c *Call) { f.finish(c, askedAt) },
	}
	a.submit(f.call)
}

// finish handles the end of a read that began at a time of the mirror's clock.
func (f *poller) finish(c *Call, askedAt time.Duration) {
	m := f.mirror
	if f.noticeID == 0 { // it has been stopped
		return
	}
	f.call, f.roundTrip = nil, never
	if c.Err != nil {
		f.handleFailure(c.Err.(*Error))
		return
	}
	if c.Results[0].Code == store.OutOfMemory {
		f.handleFailure(m.newError(Overloaded, errTooManyPrefixes))
		return
	}
	page, err := follow.DecodePage(c.Results[0].Value)
	if err != nil {
		m.end(m.newError(Invalid, err))
		return
	}
	f.cursor, f.turnAt = slices.Clone(page.Cursor), m.actor.now+page.Pause
	switch {
	case !page.Complete:
		f.next = pollNow
	case !page.Quiet:
		f.next = max(f.next, pollSoon)
	}
	f.answer = &mirror.Answer{Page: page, Stamp: c.Stamp, Closed: uint64(f.session.Position()), AskedAt: askedAt}
	m.answered = append(m.answered, f)
	m.applyAnswers()
}

// applyAnswers passes the pollers' answers to the copy, in their order. It stops after a slice or a large page, so that other calls
// do not wait. After the last of several slices it pauses for longer, so that sessions and watchers can use the copy.
func (m *Mirror) applyAnswers() {
	a := m.actor
	for len(m.answered) > 0 && !m.isPaused {
		f := m.answered[0]
		isLarge, wasBusy := len(f.answer.Items) > a.config.Scale.Count(largePageItems), m.keys.IsBusy()
		isDone := f.noticeID == 0 || f.applySlice()
		if m.err != nil {
			return
		}
		if isDone {
			m.answered = slices.Delete(m.answered, 0, 1)
		}
		switch {
		case isDone && wasBusy:
			a.note(markMirrorBusy)
			m.pause(busyInterval)
		case !isDone, isLarge:
			m.pause(0)
		}
	}
}

// pause holds back the answers for at least a tick.
func (m *Mirror) pause(d time.Duration) {
	m.isPaused = true
	m.actor.timers.set(&m.pauseTimer, m, m.actor.now+d)
}

func (m *Mirror) expire(actors.Context) {
	m.isPaused = false
	m.applyAnswers()
}

// applySlice applies a slice of the poller's answer. After the last slice, it continues with whatever has waited for the answer, and
// reports true.
func (f *poller) applySlice() (isDone bool) {
	m, a := f.mirror, f.mirror.actor
	m.noteReads()

	m.lock.Lock()
	if !m.keys.IsBusy() {
		m.keys.BeginUpdate(f.partition, f.answer, a.now, m.isRead())
	}
	isDone, isCurrent := m.keys.ContinueUpdate(a.config.Scale)
	isTooLarge := m.keys.Bytes() > m.config.MaxBytes
	opens := isDone && m.cluster == 0 && !isTooLarge && m.keys.IsLoaded()
	if opens {
		m.cluster = a.maps.current.Cluster
	}
	m.lock.Unlock()

	if !isDone {
		return false
	}
	f.answer = nil
	if isTooLarge {
		m.end(m.tooLargeError())
		return true
	}
	if isCurrent {
		f.roundTrip = a.now - f.askedAt
	} else {
		f.next = max(f.next, pollSoon)
	}
	if m.keys.Layout().Number != m.layout {
		m.adjustPollers()
	}
	if opens {
		m.config.Opened(nil)
	}
	m.retryWaiting()
	m.schedule()
	return true
}

// handleFailure repeats a read after a pause, or ends the mirror if that cannot help.
func (f *poller) handleFailure(err *Error) {
	m, a := f.mirror, f.mirror.actor
	isLasting := (err.Code == Invalid && err.Err != errNoPartition) || errors.Is(err, ErrLogin) || errors.Is(err, ErrClosed)
	givesUp := m.cluster == 0 && err.Err != errNoPartition && (!m.config.KeepsTrying || errors.Is(err, ErrNotUpgraded))
	if isLasting || givesUp {
		m.end(m.newError(err.Code, err.Err))
		return
	}
	f.next, f.pausedTo = pollNow, a.now+a.config.Silence
	f.schedule()
}

// closeMirror ends a mirror for its owner. If the owner has given up on the first load, the error also says what has held it up.
func (a *Actor) closeMirror(m *Mirror, cause error) {
	if cause == nil {
		m.end(m.newError(Invalid, ErrMirrorClosed))
		return
	}
	for _, f := range m.pollers {
		if f != nil && f.call != nil && m.keys.Closed(f.partition) == 0 {
			cause = fmt.Errorf("%w: %w", cause, f.call.timeoutCause())
			break
		}
	}
	m.end(m.newError(Unavailable, cause))
}

// end frees the keys of a mirror, and sends its readers to the cluster.
func (m *Mirror) end(err *Error) {
	if m.err != nil {
		return
	}
	keys := m.keys
	m.lock.Lock()
	m.keys, m.err = nil, err
	m.lock.Unlock()

	m.place.remove()
	stopPollers(m.pollers)
	m.pollers, m.answered = nil, nil
	m.pauseTimer.remove()
	if keys != nil {
		keys.Release()
	}
	m.retryWaiting()
	if m.cluster == 0 {
		m.config.Opened(err)
	} else {
		keys.WakeWatchers()
	}
}
