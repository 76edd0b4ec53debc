package router

import (
	"fmt"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/internal/mirror"
)

// A MirrorRead asks an [Actor] in the same process to finish a read for which a mirror was [MirrorBehind]. The actor asks the leaders at
// once, and all reads that wait share the answers. If that would be slow, it leaves the read to the cluster, where a replica may be nearer.
type MirrorRead struct {
	Mirror  *Mirror
	Session *Session
	Keys    []string
	// Values must be as long as Keys.
	Values []MirrorValue
	// Done is called once, and must not block. If Values are not set, the caller has to send the read to the cluster.
	Done func(answered bool)

	reader mirror.Reader
	place  link[*MirrorRead] // in mirrorState.waiting
	timer  timer
}

// String describes the read in one line.
func (r *MirrorRead) String() string { return fmt.Sprintf("MirrorRead %q", r.Keys) }

// mirrorPatience is the longest that a read waits for a mirror. That covers a read of the leader that is under way, and the next.
const mirrorPatience = 2 * farLatency

func (a *Actor) submitMirrorRead(r *MirrorRead) {
	m := r.Mirror
	m.initReader(&r.reader, r.Session)
	r.place.value = r
	m.waiting.pushBack(&r.place)
	a.timers.set(&r.timer, r, a.now+mirrorPatience)
	if m.err == nil {
		m.noteReads()
	}
	r.try()
	m.schedule()
}

// retryWaiting tries the reads that wait for the mirror.
func (m *Mirror) retryWaiting() {
	for k := m.waiting.first; k != nil; {
		r := k.value
		k = k.next
		r.try()
	}
}

// try ends the read, or asks for the pages that it lacks.
func (r *MirrorRead) try() {
	m := r.Mirror
	var lagging []*poller
	r.reader.Lagging = func(partition int) { lagging = append(lagging, m.pollers[partition]) }
	stamp, outcome := m.read(r.Session, &r.reader, r.Keys, r.Values)
	if outcome != MirrorBehind {
		r.finish(outcome == MirrorAnswered)
		return
	}
	isWorthWaiting := true
	for _, f := range lagging {
		if f.call == nil || stamp > uint64(f.session.Position()) { // or the read under way may suffice
			f.next = pollNow
		}
		f.awaited = max(f.awaited, stamp)
		isWorthWaiting = isWorthWaiting && f.isQuick()
	}
	if !isWorthWaiting {
		r.finish(false)
	}
}

// isQuick reports whether the poller's next page is likely to arrive soon.
func (f *poller) isQuick() bool {
	isOverdue := f.call != nil && f.mirror.actor.now-f.askedAt >= farLatency
	return f.roundTrip < farLatency && !isOverdue
}

func (r *MirrorRead) expire(actors.Context) { r.finish(false) }

func (r *MirrorRead) finish(answered bool) {
	r.place.remove()
	r.timer.remove()
	r.Done(answered)
}
