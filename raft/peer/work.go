package peer

import (
	"cmp"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/internal/members"
	"github.com/understudy-kv/understudy/raft/message"
)

// All replicas of a node share its working memory. Two kinds of requests need much of it: an upload, whose pieces every
// replica keeps, and a heavy request, which has exceeded its first allowance. A peer reports these needs to its owner as
// claims. The owner grants the oldest claims that fit, and the other requests wait.
//
// An upload's age is the stamp of its first piece, so all nodes put uploads into the same order without talking to each
// other. Only a leader delays commands. A follower's claims keep the leaders on its node from adding to its load.

// A Budgeted [StateMachine] limits the memory of each request to an allowance.
type Budgeted interface {
	// WithAllowance returns a command that may use full bytes. If first is not zero, the command has no effect if it needs
	// more than that.
	WithAllowance(command []byte, first, full int) []byte
	// AllowReads sets the allowance of the following reads.
	AllowReads(first, full int)
	// NeedsMemory reports whether a result says that its request has exceeded its first allowance.
	NeedsMemory(result []byte) bool
	// UploadOf returns the session of a command. If the command is a piece of an upload, it also returns the memory that
	// the whole upload needs. Any other command ends the upload of its session.
	UploadOf(command []byte) (session uint64, bytes int)
}

// A Reclaiming [Budgeted] state machine can free the pieces and replies that it keeps for clients that have died.
type Reclaiming interface {
	// ChooseAbandoned returns a command that does so for idle sessions that are not active, or nil. Now is the leader's wall
	// clock. The command must be safe to apply to any later state.
	ChooseAbandoned(now raft.Stamp, isActive func(session uint64) bool) []byte
}

// WorkLimits describe the working memory of a node. The zero value limits nothing. As a message from a peer's owner, they
// replace [Config.Work].
type WorkLimits struct {
	// FirstBytes is the allowance that each request gets without a claim, and FullBytes the highest allowance.
	FirstBytes, FullBytes int
	// HeavyBytes, unless zero, replaces FullBytes for a heavy command, which followers apply without a grant.
	//
	// Deprecated: Leave it zero. A node applies one [HeavyJob] at a time, so each may have FullBytes.
	HeavyBytes int
	// QueueBytes limits each queue of one replica: its downloads, and its blocked commands. Each gate gets half as much.
	QueueBytes int
}

// WorkClaims reports to a peer's owner how much working memory the peer holds and needs.
type WorkClaims struct {
	Group raft.GroupID
	// HeldBytes is the size of the downloads.
	HeldBytes int
	// Claims is shared and never modified.
	Claims []WorkClaim
}

// A WorkClaim is the need of one upload, or of the peer's next heavy request.
type WorkClaim struct {
	Since raft.Stamp
	Bytes int
}

// WorkGrant comes from a peer's owner, and grants all claims up to a stamp.
type WorkGrant struct{ Until raft.Stamp }

const (
	// workCopies is how often a request holds its allowance: as pieces and joined, or as a result and encoded.
	workCopies = 2
	// uploadTimeout is how long an upload keeps its claim without a new piece.
	uploadTimeout = 5 * time.Second
	// sweepInterval is the time between two searches for abandoned sessions: see [Peer.needsSweep].
	sweepInterval = time.Second
)

// workState is what a peer knows about the working memory of its node.
type workState struct {
	uploads    []upload   // the oldest first
	heavySince raft.Stamp // the claim of the next or the running heavy request, or zero
	heavyRuns  bool
	heavyRead  uint64 // the number of the last read that was granted the full allowance
	reported   WorkClaims
	granted    raft.Stamp
}

// A memoryStage says which allowance a command runs with.
type memoryStage uint8

const (
	firstRun      memoryStage = iota
	awaitingGrant             // it has exceeded its first allowance
	granted                   // it is the heavy request that has the full allowance
)

// An uploadPart is the result of [Budgeted.UploadOf] for a command.
type uploadPart struct {
	session uint64
	bytes   int // zero unless the command is a piece
}

type upload struct {
	WorkClaim
	session uint64
	expires time.Duration

	// These fields are for [Peer.notePiece].
	took, movedAt time.Duration
	movedBytes    int
}

// queueBytes returns the limit of a queue whose built-in limit is given.
func (p *Peer) queueBytes(builtIn int) int {
	return min(p.config.Scale.Bytes(builtIn), cmp.Or(p.config.Work.QueueBytes, builtIn))
}

// firstAllowance returns the first allowance of a request, which is zero if the request gets the full allowance.
func (p *Peer) firstAllowance(isFinal bool) int {
	if isFinal {
		return 0
	}
	return p.config.Work.FirstBytes
}

// withAllowance returns what to propose for an admitted command. A waiter's command cannot wait a second time.
func (p *Peer) withAllowance(body []byte, c *command) []byte {
	if p.config.Work.FullBytes == 0 {
		return body
	}
	first := p.firstAllowance(c.memory == granted || c.turn != nil)
	full := p.config.Work.FullBytes
	if c.memory == granted {
		full = cmp.Or(p.config.Work.HeavyBytes, full)
	}
	return p.machine.WithAllowance(body, first, full)
}

// refusesUpload refuses a piece of a command that can never fit, and reports whether it did.
func (p *Peer) refusesUpload(ctx actors.Context, c *command) bool {
	full := p.config.Work.FullBytes
	if c.upload.bytes <= full {
		return false
	}
	ctx.Mark(markUploadRefused)
	p.respond(ctx, c.client, RefuseUpload(c.upload.bytes, full))
	return true
}

// RefuseUpload returns the response to a piece of a command that needs more memory than the full allowance.
func RefuseUpload(bytes, full int) message.Response {
	return refusal("the command needs %d MiB of memory, which exceeds the limit of %d MiB, and had no effect; "+
		"split it, or raise --memory-budget on all nodes", bytes>>20+1, full>>20)
}

// takeWorkingMemory reports whether a command has the memory that it needs. A heavy command uses up the replica's grant.
func (p *Peer) takeWorkingMemory(c *command) bool {
	if !p.hasMemoryFor(c) {
		return false
	}
	if c.memory == awaitingGrant {
		c.memory, p.work.heavyRuns = granted, true
	}
	return true
}

// hasMemoryFor reports whether a command needs no claim, or its claim is granted. Heavy commands and reads take turns by
// their age.
func (p *Peer) hasMemoryFor(c *command) bool {
	if c.memory == awaitingGrant {
		reads := p.reads.queues[forMemory]
		return p.mayStartHeavy() && (len(reads) == 0 || c.since <= reads[0].since)
	}
	if c.upload.bytes == 0 {
		return true
	}
	if u := p.work.findUpload(c.upload.session); u != nil {
		return u.Since <= p.work.granted
	}
	// The pieces of clients that have died stay until a sweep frees them.
	return p.machine.ReplyBytes() < workCopies*p.config.Work.FullBytes
}

// needsSweep reports whether other commands lack the memory or the disk space that sessions hold. Otherwise, even a client whose
// pieces take many seconds to arrive keeps them.
func (p *Peer) needsSweep() bool {
	if p.leadingTerm() == 0 || p.halfApplied() {
		return false
	}
	hasFullDisk := len(p.space.limits.Full) > 0 && p.members().Disks().Worst >= members.Full
	return p.sessionsFillMemory() || (hasFullDisk && p.machine.ReplyBytes() > 0)
}

// sessionsFillMemory reports whether the sessions hold so much that the next upload or long reply might not fit.
func (p *Peer) sessionsFillMemory() bool {
	full := p.config.Work.FullBytes
	return full > 0 && p.machine.ReplyBytes() > full
}

// sweep proposes a tick that frees what abandoned sessions hold. Even an empty tick lets sessions expire, and reschedules timers.
// A full disk alone gets no empty ticks, because they would take its last space.
func (p *Peer) sweep(ctx actors.Context) {
	hasClaim := func(session uint64) bool { return p.work.findUpload(session) != nil }
	var data []byte
	if p.needsSweep() {
		data = p.machine.ChooseAbandoned(p.replica.TimeOfDay(), hasClaim)
	}
	if len(data) > 0 {
		ctx.Mark(markSwept)
	}
	p.expiry.nextSweep = p.input.Now + sweepInterval
	if len(data) > 0 || p.needsRescheduling() || p.sessionsFillMemory() {
		p.tick(ctx, data)
	}
}

// mayStartHeavy reports whether the claim for the next heavy request is granted.
func (p *Peer) mayStartHeavy() bool {
	w := &p.work
	return w.heavySince != 0 && w.heavySince <= w.granted && !w.heavyRuns
}

// readsAwaitDownloads reports whether slow reads wait for downloads to be fetched.
func (p *Peer) readsAwaitDownloads() bool {
	return p.config.Work.FullBytes > 0 && p.reads.waiting(forSlowTurn) && p.downloadsFull()
}

// firstHeavyCommand returns the oldest command that waits for the full allowance, or nil.
func (p *Peer) firstHeavyCommand() *waitingCommand {
	for _, w := range p.waiting.queues[workingMemoryGate].commands {
		if w.memory == awaitingGrant {
			return w
		}
	}
	return nil
}

// mayRunHeavyRead reports whether a read that waits for memory can run.
func (p *Peer) mayRunHeavyRead() bool {
	if !p.reads.waiting(forMemory) || !p.mayStartHeavy() || p.backlog.job.Job != nil {
		return false
	}
	w := p.firstHeavyCommand()
	return w == nil || w.since > p.reads.queues[forMemory][0].since
}

// runHeavyRead runs the oldest read that waits for memory, with the full allowance.
func (p *Peer) runHeavyRead(ctx actors.Context) {
	queue := &p.reads.queues[forMemory]
	r := (*queue)[0]
	*queue = slices.Delete(*queue, 0, 1)
	p.work.heavyRuns, p.work.heavyRead = true, r.number
	p.runRead(ctx, r)
}

// allowRead sets the allowance of a read that is about to run.
func (p *Peer) allowRead(r *read) {
	if full := p.config.Work.FullBytes; full > 0 {
		p.machine.AllowReads(p.firstAllowance(r.number == p.work.heavyRead), full)
	}
}

func (w *workState) findUpload(session uint64) *upload {
	if i := slices.IndexFunc(w.uploads, func(u upload) bool { return u.session == session }); i >= 0 {
		return &w.uploads[i]
	}
	return nil
}

// trackUpload records that an applied entry begins, continues or ends an upload.
func (p *Peer) trackUpload(e *raft.Entry) {
	if p.config.Work.FullBytes == 0 || e.Kind != raft.Command {
		return
	}
	w := &p.work
	session, bytes := p.machine.UploadOf(e.Data)
	if bytes == 0 {
		w.dropUpload(session)
		return
	}
	if w.findUpload(session) == nil {
		w.uploads = append(w.uploads, upload{WorkClaim: WorkClaim{Since: e.Stamp}, session: session})
	}
	u := w.findUpload(session)
	u.Bytes, u.expires = max(u.Bytes, workCopies*bytes), p.input.Now+uploadTimeout
	if p.notePiece(u, e.Data) {
		w.dropUpload(session)
	}
}

func (w *workState) dropUpload(session uint64) {
	w.uploads = slices.DeleteFunc(w.uploads, func(u upload) bool { return u.session == session })
}

// reportWork sends the owner a change of the claims. It returns when the next upload expires.
func (p *Peer) reportWork(ctx actors.Context) (next time.Duration) {
	w, next := &p.work, raft.Never
	isIdle := len(w.uploads)+len(p.downloads)+len(p.waiting.queues[workingMemoryGate].commands)+len(w.reported.Claims)+w.reported.HeldBytes == 0
	if p.config.Work.FullBytes == 0 || (isIdle && !p.reads.waiting(forMemory)) {
		return next
	}
	p.renewHeavyClaim()
	p.expireUploads()
	report := WorkClaims{Group: p.config.Group, HeldBytes: p.downloads.Bytes()}
	for _, u := range w.uploads {
		report.Claims, next = append(report.Claims, u.WorkClaim), min(next, u.expires)
	}
	if w.heavySince != 0 {
		report.Claims = append(report.Claims, WorkClaim{w.heavySince, workCopies * p.config.Work.FullBytes})
	}
	if report.HeldBytes != w.reported.HeldBytes || !slices.Equal(report.Claims, w.reported.Claims) {
		w.reported = report
		ctx.Send(p.config.Owner, report)
	}
	return next
}

// expireUploads drops the claims of uploads whose clients have fallen silent. An upload is not silent while its next command
// waits at a gate.
func (p *Peer) expireUploads() {
	w := &p.work
	for i := range w.uploads {
		u := &w.uploads[i]
		isWaiting := func(w *waitingCommand) bool { return w.upload.session == u.session }
		if p.waiting.any(isWaiting) {
			u.expires = p.input.Now + uploadTimeout
		}
	}
	w.uploads = slices.DeleteFunc(w.uploads, func(u upload) bool { return p.input.Now >= u.expires })
}

// renewHeavyClaim ends the claim of a heavy request that has run. The next one gets a new claim, behind those of the other
// replicas.
func (p *Peer) renewHeavyClaim() {
	w := &p.work
	if w.heavyRuns && p.reads.byNumber[w.heavyRead] == nil && !p.hasHeavyCommand() {
		w.heavyRuns, w.heavySince = false, 0
	}
	isWanted := p.reads.waiting(forMemory) || p.firstHeavyCommand() != nil
	switch {
	case w.heavyRuns:
	case !isWanted:
		w.heavySince = 0
	case w.heavySince == 0:
		w.heavySince = max(p.input.Wall, p.appliedStamp, w.granted+1)
	}
}

// hasHeavyCommand reports whether a command with the full allowance is in any stage.
func (p *Peer) hasHeavyCommand() bool {
	return p.commands.anyPending(func(c *command) bool { return c.memory == granted }) ||
		p.waiting.any(func(w *waitingCommand) bool { return w.memory == granted })
}

// releaseWork gives up the claims of a replica that stops.
func (p *Peer) releaseWork(ctx actors.Context) {
	if r := p.work.reported; r.HeldBytes > 0 || len(r.Claims) > 0 {
		ctx.Send(p.config.Owner, WorkClaims{Group: p.config.Group})
	}
	p.work = workState{}
}
