package snapshot

import (
	"cmp"
	"fmt"
	"math/bits"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
)

// A Config sets a manager's limits and timeouts. Zero fields get their defaults.
type Config struct {
	// Uploads and Downloads limit how many snapshots are sent and fetched concurrently. Further requests are queued in
	// order of arrival. As many uploads again may go to slow receivers.
	Uploads, Downloads int
	// BytesPerSecond limits what is sent to all nodes together. Zero is no limit.
	BytesPerSecond int
	// RetryInterval is how long to wait for a piece before requesting it again. It doubles with each retry, up to half
	// of IdleTimeout. It is also the approximate backoff before a failed fetch is retried with the same snapshot and
	// node. That backoff doubles with each consecutive failure, up to IdleTimeout.
	RetryInterval time.Duration
	// IdleTimeout is how long an upload may go without a request before it ends. The upload then no longer delays the
	// removal of its snapshot. IdleTimeout must be at least twice the RetryInterval of every node.
	IdleTimeout time.Duration
	// FetchTimeout is how long a fetch may go without progress before it fails.
	FetchTimeout time.Duration
	// Owner, unless zero, is sent [Transfers] if the volume has a known size.
	Owner actors.Ref
}

// The defaults of [Config].
const (
	DefaultUploads       = 2
	DefaultDownloads     = 2
	DefaultRetryInterval = time.Second
	DefaultIdleTimeout   = 5 * time.Second
	DefaultFetchTimeout  = 30 * time.Second
)

func (c Config) withDefaults() Config {
	c.Uploads = cmp.Or(c.Uploads, DefaultUploads)
	c.Downloads = cmp.Or(c.Downloads, DefaultDownloads)
	c.RetryInterval = cmp.Or(c.RetryInterval, DefaultRetryInterval)
	c.IdleTimeout = cmp.Or(c.IdleTimeout, DefaultIdleTimeout)
	c.FetchTimeout = cmp.Or(c.FetchTimeout, DefaultFetchTimeout)
	return c
}

// A Manager is the actor that manages the snapshots of a node. Create one with [New].
type Manager struct {
	config   Config
	listed   bool       // the initial listing of files has completed
	early    []envelope // local messages that arrived before the listing
	files    map[key]*file
	removals []*file // to be removed when no upload uses them
	reads    []read  // reads in progress, oldest first
	logBases map[raft.GroupID]logBase
	awaiting []envelope // unanswered AwaitRemovals messages
	uploads  uploads
	fetches  []*fetch // in order of arrival; the first Config.Downloads run, and the others wait
	backoffs map[raft.GroupID]backoff
	withheld map[raft.GroupID]bool
	reported Transfers
	keepFree KeepFree
	timer    timer
	ignored  uint64 // number of invalid messages received
}

// An envelope is a queued message with its sender.
type envelope struct {
	from    actors.Ref
	message actors.Message
}

// New returns a manager that lists the files of its disk when it is started.
func New(c Config) *Manager {
	c = c.withDefaults()
	assert(c.Uploads > 0 && c.Downloads > 0 && c.BytesPerSecond >= 0, "nothing is sent or fetched by %+v", c)
	assert(c.RetryInterval > 0 && c.IdleTimeout >= 2*c.RetryInterval, "RetryInterval is %v; IdleTimeout is %v", c.RetryInterval, c.IdleTimeout)
	return &Manager{
		config: c, files: map[key]*file{}, logBases: map[raft.GroupID]logBase{}, withheld: map[raft.GroupID]bool{},
		backoffs: map[raft.GroupID]backoff{}, uploads: uploads{rate: rateLimit{bytesPerSecond: c.BytesPerSecond}},
	}
}

// Receive handles one message. Until the files have been listed, local messages are queued, and messages from other
// managers are dropped, since those managers retry.
func (mgr *Manager) Receive(ctx actors.Context, from actors.Ref, m actors.Message) {
	switch m := m.(type) {
	case actors.Started:
		mgr.uploads.rate.nextSend = ctx.Now()
		ctx.Disk().ListFiles()
	case actors.FilesListed:
		mgr.filesListed(ctx, m)
	case timerFired:
		mgr.timer.cancel = nil
	case PieceRequest, Piece:
		switch _, asks := m.(PieceRequest); {
		case from.Name != Name || (from.Node.IsClient() && !asks): // a client fetches snapshots for a backup
			mgr.ignore(ctx, from, m)
		case mgr.listed:
			mgr.handle(ctx, from, m)
		}
	default:
		if !mgr.listed {
			mgr.early = append(mgr.early, envelope{from, m})
			return
		}
		mgr.handle(ctx, from, m)
	}
}

func (mgr *Manager) filesListed(ctx actors.Context, m actors.FilesListed) {
	if m.Err != nil {
		ctx.Halt(fmt.Errorf("snapshots: list files: %w", m.Err))
		return
	}
	for _, name := range m.Files {
		if key, ok := parseName(name); ok {
			mgr.files[key] = &file{key: key, sealed: true, unused: true}
		}
	}
	mgr.listed = true
	for _, e := range mgr.early {
		mgr.handle(ctx, e.from, e.message)
	}
	mgr.early = nil
}

func (mgr *Manager) handle(ctx actors.Context, from actors.Ref, m actors.Message) {
	switch m := m.(type) {
	case Write:
		mgr.write(ctx, from, m)
	case Abandon:
		mgr.abandon(ctx, m)
	case Discard:
		if f := mgr.files[m.key()]; f.intact() && f.key != mgr.logBases[m.Group].key {
			mgr.removeWhenUnused(ctx, f)
		}
	case Load:
		mgr.load(ctx, from, m)
	case Keep:
		mgr.keep(ctx, from, m)
	case Drop:
		mgr.drop(ctx, m)
	case Withhold:
		mgr.withhold(ctx, m.Group)
	case AwaitRemovals:
		mgr.awaiting = append(mgr.awaiting, envelope{from, m})
	case KeepFree:
		mgr.keepFree = m
	case Trim:
		mgr.trim(ctx, m)
	case Fetch:
		mgr.fetch(ctx, from, m)
		if m.ReportProgress {
			ctx.Send(from, mgr.progress(m.Group))
		}
	case CancelFetch:
		if f := mgr.fetchOf(m.Group); f != nil {
			mgr.cancel(ctx, f)
		}
	case Piece:
		mgr.pieceReceived(ctx, from, m)
	case PieceRequest:
		mgr.pieceRequested(ctx, from, m)
	case actors.FileWritten:
		mgr.fileWritten(ctx, m)
	case actors.FileSealed:
		mgr.fileSealed(ctx, m)
	case actors.FileRead:
		mgr.fileRead(ctx, m)
	case actors.FileRemoved:
		mgr.fileRemoved(ctx, m)
	}
}

// Flush handles timeouts, starts queued transfers, and sends the next piece.
func (mgr *Manager) Flush(ctx actors.Context) {
	mgr.checkFetches(ctx)
	mgr.startFetches(ctx)
	mgr.advanceUploads(ctx)
	mgr.removeUnused(ctx)
	mgr.confirmRemovals(ctx)
	mgr.reportTransfers(ctx)
	deadline := mgr.uploads.deadline(mgr.config, ctx.Now())
	for _, f := range mgr.running() {
		deadline = min(deadline, f.deadline())
	}
	mgr.timer.set(ctx, deadline)
}

// A timer wakes a manager at its next deadline. If the deadline moves later, the timer is not reset until it fires.
type timer struct {
	at     time.Duration
	cancel func() // nil unless the timer is set
}

// timerFired is what a manager sends itself when its timer is due.
type timerFired struct{}

// never is the deadline when there is nothing to wait for.
const never time.Duration = 1<<63 - 1

// set makes the timer fire at the deadline or earlier.
func (t *timer) set(ctx actors.Context, deadline time.Duration) {
	if t.cancel != nil {
		if t.at <= deadline && deadline != never {
			return
		}
		t.cancel()
		t.cancel = nil
	}
	if deadline != never {
		t.at = deadline
		t.cancel = ctx.After(max(deadline-ctx.Now(), 0), timerFired{})
	}
}

// ignore counts an invalid message. It logs the message only if the count is a power of two, because invalid messages
// tend to come in floods.
func (mgr *Manager) ignore(ctx actors.Context, from actors.Ref, m actors.Message) {
	mgr.ignored++
	if bits.OnesCount64(mgr.ignored) == 1 {
		ctx.Log().Warn("ignored an unexpected snapshot message",
			"from", from, "message", m, "ignored", mgr.ignored)
	}
}

// assert panics unless ok, because continuing after a broken invariant could lose data.
func assert(ok bool, format string, args ...any) {
	if !ok {
		panic("snapshot: " + fmt.Sprintf(format, args...))
	}
}
