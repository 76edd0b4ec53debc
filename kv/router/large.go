package router

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/internal/budget"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft/field"
	"github.com/understudy-kv/understudy/raft/scale"
	"github.com/understudy-kv/understudy/raft/waits"
	"github.com/understudy-kv/understudy/ring"
)

// From [store.LargeLevel] on, no call makes a message much longer than ActorConfig.PieceBytes, except for the
// arguments of a read. A long command is uploaded into the log in pieces, and a long reply is downloaded from
// the memory of the leader.

const (
	// quickBytes is the size of the longest call that a store runs without pausing.
	quickBytes = 32 << 10
	// uploadWindow is how many pieces of a command are under way to a leader nearby, and uploadPieceBytes how long they are.
	// The writes of all other partitions wait behind that much in the journal.
	uploadWindow, uploadPieceBytes = 2, 256 << 10
)

// LargeBytes returns the size from which a value is uploaded and downloaded in pieces.
func (c ActorConfig) LargeBytes() int { return 2 * c.Scale.Bytes(c.withDefaults().PieceBytes) }

// A preparation holds the results of the work that takes time in proportion to the size of a call. [Client.Submit]
// prepares a long call in the goroutine of its caller, so that the actor stays free for other calls.
type preparation struct {
	invalid      error
	partition    int
	layout       uint64 // the number of the layout that has determined the partition
	level        uint64
	memoryBytes  int // what the command needs in a store; zero for the coordinator's commands, which it limits itself
	write, grows bool
	refusal      store.Code // see [store.Op.Refusal]
	command      [][]byte   // encoded as large, without a session: the [store.Command.Segments] of a write, or a whole read
	whole        bool       // the call is not uploaded in pieces; see [partition.sendWhole]
}

// prepareBytes is the size from which a call is prepared.
const prepareBytes = 4 << 20

func (c *Call) prepareIfLong(m *ring.Map, s scale.Percent) {
	c.prepared = nil
	if bytes, _ := sizeOf(c.Ops); bytes+len(c.Ops)*opBytes > s.Bytes(prepareBytes) {
		c.prepare(m)
	}
}

func (c *Call) prepare(m *ring.Map) {
	l := m.Placement()
	p := &preparation{invalid: c.validate(), layout: l.Number}
	if p.invalid == nil {
		p.partition, p.invalid = c.locate(&l, len(m.Owners))
	}
	if p.invalid == nil {
		command := store.Command{Ops: c.Ops, Large: true, Scripts: store.ScriptTexts(c.Ops, true)}
		p.level, p.write, p.grows = command.Level(), command.IsWrite(), command.Grows()
		p.refusal, p.memoryBytes = refusalOfPieces(c.Ops), memoryOf(c.Ops)
		if c.Imports { // the pieces take the place of the data that they become, which leaves one copy
			p.memoryBytes /= 2
		}
		if p.write {
			p.command = command.Segments()
		} else {
			bytes, _ := sizeOf(c.Ops)
			p.command = [][]byte{command.AppendTo(field.MakeLong(bytes + len(c.Ops)*opBytes))}
		}
	}
	c.prepared = p
}

func memoryOf(ops []store.Op) (bytes int) {
	for i := 0; i < len(ops) && !ops[0].Kind.IsControl(); i++ {
		bytes += ops[i].MemoryBytes()
	}
	return bytes
}

// refusalOfPieces returns the [store.Op.Refusal] for the pieces of a command.
func refusalOfPieces(ops []store.Op) store.Code {
	for i := range ops {
		if ops[i].Forced && ops[i].Grows {
			return store.DiskFull
		}
	}
	return 0
}

func (c *Call) neededLevel() uint64 {
	if c.prepared != nil {
		return c.prepared.level
	}
	return store.Command{Ops: c.Ops}.Level()
}

// isLarge reports whether c is sent as a [store.Command.Large]. Quick calls and batches are not, because a large
// command costs the store a background job. A quick read that exceeds the usual limits is restarted as a large one.
func (c *Call) isLarge() bool {
	if len(c.Ops) > 0 && c.Ops[0].Kind.IsControl() && !c.Ops[0].Batchable() {
		return c.Ops[0].Kind != store.Try // the step that releases a round's locks may be long
	}
	isBounded := len(c.Ops) == 1 && c.keyless() && c.Ops[0].Kind != store.ChangeLibraries && c.Ops[0].Kind != store.GetLibraries
	if c.isBatch() || c.actor.maps.current.Level < store.LargeLevel || isBounded {
		return false
	}
	for i := range c.Ops {
		if !c.Ops[i].Batchable() || !c.Ops[i].Quick() {
			return true
		}
	}
	s := c.actor.config.Scale
	return c.bounced || c.bytes > s.Bytes(quickBytes) || len(c.Ops) > s.Count(maxBatchOps)
}

// advanced restarts the default timeout of a call that has made progress. The progress of a piece counts for the whole call.
func (c *Call) advanced() {
	if c.isPiece() {
		c = c.whole
	}
	if c.Timeout <= 0 {
		c.actor.timers.set(&c.deadline, c, c.actor.deadlineAfter(0))
	}
}

// An upload carries the command of a call into the log as [store.Piece]s. Each piece is a call of the actor's own.
// When all have arrived, the call itself is sent as their [store.Join].
type upload struct {
	call       *Call
	bytes      int      // the length of the command
	segments   [][]byte // the segments that are not sent in full
	offset     int      // how much of the first segment was sent
	pieceBytes int
	session    store.Session // without a serial
	sent       int           // how many pieces were sent
	open       []*Call       // pieces that are not answered
	quickest   time.Duration // the lowest latency of a piece, or zero
}

func (u *upload) pieces() int { return (u.bytes + u.pieceBytes - 1) / u.pieceBytes }

// notePiece records the latency of a piece that was sent once.
func (u *upload) notePiece(latency time.Duration) {
	if u.quickest == 0 || latency < u.quickest {
		u.quickest = latency
	}
}

// nextPiece returns the next bytes of the command. It copies them only if they lie in several segments.
func (u *upload) nextPiece() (piece []byte) {
	size := min(u.pieceBytes, u.bytes-u.sent*u.pieceBytes)
	for len(piece) < size {
		rest := u.segments[0][u.offset:]
		n := min(len(rest), size-len(piece))
		u.offset += n
		if n == len(rest) {
			u.segments, u.offset = u.segments[1:], 0
		}
		if n == size {
			return rest[:n]
		}
		piece = append(slices.Grow(piece, size-len(piece)), rest[:n]...)
	}
	return piece
}

// needsUpload reports whether c is too long for one message. A read stays out of the log if at all possible.
func (a *Actor) needsUpload(c *Call) bool {
	size := c.bytes + c.attachedBytes() + len(c.Ops)*opBytes
	switch {
	case c.prepared != nil && c.prepared.whole:
		return false
	case c.ticket != nil || a.maps.current.Level < store.LargeLevel:
		return false
	case len(c.Ops) == 1 && c.Ops[0].Kind == store.Step: // a leader must see that it releases locks, so it is never split
		return false
	case len(c.Ops) > 1 && c.Ops[0].Kind == store.Step && c.partition.distance.isFar(): // pieces would cost the round more round trips
		return size > max(2*a.config.PieceBytes, a.config.Scale.Bytes(maxFarBytes))
	case c.write:
		return size > 2*a.config.PieceBytes
	default:
		return size > store.MaxCommandBytes
	}
}

// beginUpload begins the upload of c, in a write session of its own.
func (p *partition) beginUpload(ctx actors.Context, c *Call) {
	a := p.actor
	a.note(markUploaded)
	if c.prepared == nil {
		c.prepare(&a.maps.current.Map)
	}
	usualBytes := min(a.config.PieceBytes, a.config.Scale.Bytes(uploadPieceBytes))
	bytes := 0
	for _, segment := range c.prepared.command {
		bytes += len(segment)
	}
	c.upload = &upload{
		call:       c,
		bytes:      bytes,
		segments:   c.prepared.command,
		pieceBytes: max(usualBytes, bytes/(store.MaxSessionWindow-2)+1),
		session:    store.Session{ID: max(ctx.Rand(), 1)},
	}
	id := &c.upload.session.ID
	if a.config.AsUser && c.prepared.grows {
		*id |= store.GrowingUpload
	} else if a.config.AsUser {
		*id = max(*id&^store.GrowingUpload, 2)
	}
	c.moveTo(uploading)
	p.uploads = append(p.uploads, c.upload)
	p.startUploads()
	if c.upload.sent == 0 {
		c.waitFor(waits.WriteWindow)
	}
}

// startUploads sends the first pieces of the oldest uploads. Long uploads take turns, because a leader may hold back the pieces of
// a newer one, which would then fill the window that the older one needs.
func (p *partition) startUploads() {
	ahead := 0
	for i := 0; i < len(p.uploads) && ahead < p.actor.config.Scale.Bytes(prepareBytes) && !p.actor.closed; i++ {
		u := p.uploads[i]
		ahead += max(u.bytes, u.call.prepared.memoryBytes)
		if u.sent == 0 {
			u.session.Born = uint64(p.actor.lastStamp)
			u.call.waitFor(noWait)
			p.continueUpload(u.call)
		}
	}
}

// endTurn lets the next uploads begin, because u has no more pieces to send.
func (p *partition) endTurn(u *upload) {
	if i := slices.Index(p.uploads, u); i >= 0 {
		p.uploads = slices.Delete(p.uploads, i, i+1)
		p.startUploads()
	}
}

// continueUpload sends the next pieces, or the Join after the last.
func (p *partition) continueUpload(c *Call) {
	u := c.upload
	limit := p.piecesInFlight(u)
	for len(u.open) < limit && u.sent < u.pieces() {
		op := store.PieceOp(u.nextPiece(), c.prepared.level)
		u.sent++
		op.Grows, op.Refusal, op.Offset = c.prepared.grows, c.prepared.refusal, int64(c.prepared.memoryBytes)
		piece := p.ownWrite(pieceOfUpload, store.Command{Session: u.header(u.sent, 0), Ops: []store.Op{op}})
		piece.whole, piece.Done = c, u.pieceDone
		piece.moveTo(awaitingWindow)
		u.open = append(u.open, piece)
	}
	if len(u.open) == 0 {
		join := store.Command{Large: true, Session: u.header(u.sent+1, u.sent), Ops: []store.Op{{Kind: store.Join}}}
		join.After, join.Assumes = p.actor.publishedBefore(c), c.assumedLayout()
		join.MasterEpoch = c.MasterEpoch
		c.body = join.AppendTo(nil)
		p.retry(c)
		p.endTurn(u)
	}
}

func (u *upload) header(serial, acked int) store.Session {
	return store.Session{ID: u.session.ID, Born: u.session.Born, Serial: uint64(serial), Acked: uint64(acked)}
}

// acknowledge lets the store free the pieces or the long reply that it keeps for a session.
func (p *partition) acknowledge(s store.Session) {
	if a := p.actor; !a.closed && !a.isLockedOut() {
		c := p.ownWrite(acknowledgement, store.Command{Session: s})
		a.timers.set(&c.deadline, c, a.deadlineAfter(0))
	}
}

// acknowledgeLongReply lets the store free a reply that it has kept for a retry. Partition 0 keeps the coordinator's sessions.
// An acknowledgement through the coordinator would wait for a round, while that round adds the next long reply.
func (p *partition) acknowledgeLongReply(s *writeSession) {
	a := p.actor
	if p != a.coordinator || s.full(a.config.Scale) {
		p.acknowledge(store.Session{})
		return
	}
	serial := s.begin()
	a.partitions[0].acknowledge(s.header(serial))
	s.end(serial) // it needs no reply
}

// pieceDone continues or ends the upload after one of its pieces has ended.
func (u *upload) pieceDone(piece *Call) {
	c, err := u.call, piece.Err
	a, p := c.actor, c.partition
	u.open = slices.DeleteFunc(u.open, func(other *Call) bool { return other == piece })
	switch {
	case errors.Is(err, errExpired): // the upload's session was created with an outdated stamp
		a.restart(c, uploadFailed)
	case errors.Is(err, ErrPermission): // no piece has an effect without a Join
		a.reject(c, errors.Unwrap(err))
	case errors.Is(err, ErrInvalid):
		a.reject(c, withNeededBudget(errors.Unwrap(err), c.prepared.memoryBytes))
	case errors.Is(err, ErrOverloaded):
		a.failOverloaded(c, errors.Unwrap(err))
	case err != nil:
		a.fail(c, errors.Unwrap(err))
	case piece.Results[0].Code != store.OK: // there is no space, but operations that need none still run
		reduced := store.Command{Ops: c.Ops, Large: true, Scripts: store.ScriptTexts(c.Ops, true)}.Refusing(piece.Results[0].Code)
		c.prepared.command, c.prepared.grows = reduced.Segments(), false
		c.prepared.refusal = refusalOfPieces(reduced.Ops)
		a.restart(c, uploadFailed)
	default:
		c.obstacle = noAnswer
		c.advanced()
		p.extendWindowWaits()
		p.continueUpload(c)
	}
}

// withNeededBudget adds to the refusal of an upload which memory budget would hold it, if the smallest budget does not.
func withNeededBudget(refusal error, memoryBytes int) error {
	needed := budget.ForCommand(int64(memoryBytes))
	if needed == budget.MinBytes {
		return refusal
	}
	return fmt.Errorf("%w (the command needs a --memory-budget of at least %dMiB)", refusal, needed>>20)
}

// endUpload abandons the pieces of c that are in flight, and acknowledges their whole session. The store then frees the
// pieces, and ignores a Join that is still on its way.
func (a *Actor) endUpload(c *Call) {
	u := c.upload
	if u == nil {
		return
	}
	c.upload = nil
	for _, piece := range u.open {
		piece.Done = nil
		piece.moveTo(routing) // an answered piece would restart the timeout of c, which may be ending
		a.finish(piece, nil)
	}
	if u.sent > 0 {
		c.partition.acknowledge(u.header(u.pieces()+2, u.pieces()+1))
	}
	c.partition.endTurn(u)
}

// sendWhole restarts an upload as a single message, because its partition has yet to reach [store.LargeLevel]. It reports
// false if the command itself needs that feature level.
func (p *partition) sendWhole(c *Call) bool {
	c.obstacle = premature
	if c.neededLevel() >= store.LargeLevel {
		return false
	}
	c.prepared.whole, c.obstacle = true, noAnswer
	p.actor.restart(c, uploadFailed)
	return true
}
