package router

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/mirror"
	"github.com/understudy-kv/understudy/raft"
)

// DefaultMirrorBytes is the default of [MirrorConfig.MaxBytes].
const DefaultMirrorBytes = 256 << 20

// Reasons why a [Mirror] ends, for [errors.Is].
var (
	ErrMirrorClosed   = errors.New("the mirror is closed")
	ErrMirrorTooLarge = errors.New("the keys exceed the mirror's memory limit")
)

// A MirrorConfig configures a [Mirror].
type MirrorConfig struct {
	DB     uint8
	Prefix string
	// MaxBytes limits the memory of the keys. Zero selects [DefaultMirrorBytes].
	MaxBytes int
	// KeepsTrying makes the first load outlast outages. Otherwise it fails if a partition does not answer within the router's timeout.
	KeepsTrying bool
	// Now reads a monotonic clock. Both the actor and the readers call it.
	Now func() time.Duration
	// Opened is called once by the actor, when the keys are loaded or the mirror has ended before that. It must not block.
	Opened func(error)
}

// A Mirror keeps the keys with a prefix in memory, and answers the reads of sessions. An [Actor] updates it from [OpenMirror] on.
// Its methods are safe for concurrent use, and need no turn of the actor.
type Mirror struct {
	config MirrorConfig
	// wantedInterval is the shortest [readInterval] of the reads since the actor last looked, or zero if there were none.
	wantedInterval counter
	sessions       counter // the last Session.stripe that it has assigned

	lock    readWriteLock
	keys    *mirror.Copy // nil before the actor has a map, and after the end
	cluster uint64       // the ID of the cluster; zero until the keys are loaded
	err     error        // why it has ended, or nil

	mirrorState // only the actor uses it
}

// A MirrorValue is what a mirror has found at a key. It has the fields Text and Found.
type MirrorValue = mirror.Value

// A MirrorChange says what a key holds now. It has the fields Key, Value, Deleted, Expired and TooLong.
type MirrorChange = mirror.Change

// A MirrorOutcome is the result of [Mirror.Read].
type MirrorOutcome = mirror.Outcome

// The outcomes of [Mirror.Read].
const (
	MirrorAnswered  = mirror.Answered  // The values are set.
	MirrorBehind    = mirror.Behind    // A [MirrorRead] may get the values.
	MirrorUncovered = mirror.Uncovered // The read has to go to the cluster.
)

// NewMirror returns a mirror that is not open yet.
func NewMirror(c MirrorConfig) *Mirror {
	c.MaxBytes = cmp.Or(c.MaxBytes, DefaultMirrorBytes)
	return &Mirror{config: c}
}

// Read reads keys with the mirror's prefix as one command of a session, and stores a value for each.
func (m *Mirror) Read(s *Session, keys []string, values []MirrorValue) MirrorOutcome {
	if interval, wanted := uint64(readInterval(s)), m.wantedInterval.Load(); wanted == 0 || interval < wanted {
		m.wantedInterval.Store(interval)
	}
	var r mirror.Reader
	m.initReader(&r, s)
	_, outcome := m.read(s, &r, keys, values)
	return outcome
}

// initReader prepares a reader for a command of a session that begins now. Returning a reader would copy it, which slows each read.
func (m *Mirror) initReader(r *mirror.Reader, s *Session) {
	r.Now = m.config.Now
	if limit := s.config.MaxStaleness; limit > 0 {
		r.Fresh, r.FreshUntil = true, m.config.Now()-limit
	}
}

func (m *Mirror) read(s *Session, r *mirror.Reader, keys []string, values []MirrorValue) (stamp uint64, outcome MirrorOutcome) {
	if s.stripe.Load() == 0 {
		s.stripe.Store(m.sessions.Add(1))
	}
	defer m.lock.lockForReading(s.stripe.Load()).RUnlock()
	if m.cluster == 0 || m.err != nil || !m.admits(s) {
		return 0, MirrorUncovered
	}
	r.Position = uint64(s.Position())
	stamp, outcome = m.keys.Read(r, keys, values)
	s.Observe(raft.Stamp(stamp))
	return stamp, outcome
}

// admits reports whether the mirror may answer a session. For a session that has made no call yet, it does the work of
// [Actor.joinSession], unless only the actor can verify the token.
func (m *Mirror) admits(s *Session) bool {
	if s.config.Pooled {
		return false
	}
	if s.cluster.get() != 0 {
		return true
	}
	after, err := s.config.parse()
	isVerified := after.position == 0 || (after.cluster == m.cluster && m.keys.Reaches(uint64(after.position)))
	if err != nil || !isVerified {
		return false
	}
	s.position.raise(after.position)
	s.cluster.raise(raft.Stamp(m.cluster))
	return true
}

// Age returns how old the keys may be: the mirror has every write that was acknowledged more than this long ago. After the end, it
// also returns the reason.
func (m *Mirror) Age() (time.Duration, error) {
	defer m.lock.lockForReading(0).RUnlock()
	if m.keys == nil {
		return never, m.err
	}
	return m.config.Now() - m.keys.CompleteUntil(), nil
}

// A MirrorWatcher collects the changes of a [Mirror].
type MirrorWatcher struct {
	mirror  *Mirror
	watcher *mirror.Watcher
}

// Watch returns a watcher of a mirror that has opened. The actor calls changed when there is something to take, once after each
// Take, and when the mirror ends. The function must not block, or use the mirror.
func (m *Mirror) Watch(changed func()) *MirrorWatcher {
	m.lock.Lock()
	defer m.lock.Unlock()
	w := &MirrorWatcher{mirror: m}
	if m.err == nil {
		w.watcher = m.keys.Watch(changed)
	}
	return w
}

// Take returns all strings at its first call, and then the changes since the last call, in the order of their keys. During a long
// update, it takes nothing and reports false. It fails once the mirror has ended.
func (w *MirrorWatcher) Take() (changes []MirrorChange, ok bool, err error) {
	batch, ok, err := w.takeBatch()
	return batch.Changes(), ok, err
}

func (w *MirrorWatcher) takeBatch() (batch mirror.Batch, ok bool, err error) {
	m := w.mirror
	m.lock.Lock()
	defer m.lock.Unlock()
	if m.err == nil {
		batch, ok = m.keys.Take(w.watcher)
	}
	return batch, ok, m.err
}

// Close ends the watcher.
func (w *MirrorWatcher) Close() {
	m := w.mirror
	m.lock.Lock()
	defer m.lock.Unlock()
	if m.err == nil {
		m.keys.Unwatch(w.watcher)
	}
}

// String names the mirror's prefix.
func (m *Mirror) String() string { return "mirror " + quote(m.config.Prefix) }

func (m *Mirror) newError(code Code, cause error) *Error {
	return &Error{Code: code, Op: "mirror", Key: m.config.Prefix, Err: cause}
}

func (m *Mirror) tooLargeError() *Error {
	return m.newError(Invalid, fmt.Errorf("%w of %d bytes: raise the limit, or use a longer prefix", ErrMirrorTooLarge, m.config.MaxBytes))
}
