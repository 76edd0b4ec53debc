package snapshot

import (
	"cmp"
	"fmt"
	"math/bits"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
)

// A Config says how much a manager does at once. Zero fields get their defaults.
type Config struct {
	// Uploads and Downloads limit how many snapshots are sent and fetched at once.
	// Others wait for their turn, in the order they were asked for.
	Uploads, Downloads int
	// BytesPerSecond limits what is sent to all nodes together. Zero is no limit.
	BytesPerSecond int
	// RetryInterval is how long a request for a piece waits for its answer before it is
	// repeated. It doubles with each repetition, up to half of IdleTimeout. After a fetch
	// that failed, it is about how long the same snapshot is not fetched from the same node
	// again; this doubles with each failure in a row, up to IdleTimeout.
	RetryInterval time.Duration
	// IdleTimeout is how long another node may ask for nothing before its upload ends, and
	// with it the hold on a snapshot that is to be removed. It is at least twice
	// RetryInterval, on all nodes.
	IdleTimeout time.Duration
	// FetchTimeout is how long a fetch goes on while nothing comes.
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
	listed   bool       // it is known which files the disk holds
	early    []envelope // received from this node before that
	files    map[key]*file
	removals []*file // to be removed when no upload uses them
	reads    []read  // under way, in the order they were asked for
	logBases map[raft.GroupID]logBase
	awaiting []envelope // each an AwaitRemovals
	uploads  uploads
	fetches  []*fetch // in the order they were asked for; the first of them run, the others wait
	backoffs map[raft.GroupID]backoff
	reported Transfers
	keepFree KeepFree
	timer    timer
	ignored  uint64 // messages that no manager sends
}

// An envelope is a message that waits, with its sender.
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
		config: c, files: map[key]*file{}, logBases: map[raft.GroupID]logBase{},
		backoffs: map[raft.GroupID]backoff{}, uploads: uploads{rate: rateLimit{bytesPerSecond: c.BytesPerSecond}},
	}
}

// Receive handles one message. Until the files are listed, those of this node wait, and those
// of other managers are dropped: they ask again.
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
	case AwaitRemovals:
		mgr.awaiting = append(mgr.awaiting, envelope{from, m})
	case KeepFree:
		mgr.keepFree = m
	case Trim:
		mgr.trim(ctx, m)
	case Fetch:
		mgr.fetch(ctx, from, m)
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

// Flush acts on timeouts, starts what waits for its turn, and sends the next piece.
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

// A timer wakes a manager at its next deadline. If the deadline moves away, the timer is left
// alone, and set again when it fires.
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

// ignore counts a message that no manager sends. Only the 1st, 2nd, 4th, 8th and so on are
// logged, because garbage rarely comes alone.
func (mgr *Manager) ignore(ctx actors.Context, from actors.Ref, m actors.Message) {
	mgr.ignored++
	if bits.OnesCount64(mgr.ignored) == 1 {
		ctx.Log().Warn("ignored an unexpected snapshot message",
			"from", from, "message", m, "ignored", mgr.ignored)
	}
}

// assert panics unless ok: to go on would be to break a promise.
func assert(ok bool, format string, args ...any) {
	if !ok {
		panic("snapshot: " + fmt.Sprintf(format, args...))
	}
}
