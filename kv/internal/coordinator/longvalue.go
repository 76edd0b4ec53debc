package coordinator

import (
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
)

// A long value is always at the first key of a move. It is copied in pieces between rounds, while clients use it. If it
// keeps changing, it is copied during its round instead, while it is locked.

// A longCopy is the progress of copying the long values of one key.
type longCopy struct {
	key      string
	layout   uint64 // the number of the layout under which it is copied
	restarts int    // how often a value has changed
	values   [store.Tables]copiedValue
}

type copiedValue struct {
	version  uint64
	next     int64 // the position of the next piece
	bytes    int   // the total length of the pieces so far
	complete bool
}

// maxRestarts is how often the values of a key may change before they are copied under its lock.
const maxRestarts = 2

// prepare discards the progress of another key.
func (c *longCopy) prepare(key string, l ring.Layout) {
	if c.key != key || c.layout != l.Number {
		*c = longCopy{key: key, layout: l.Number}
	}
}

// bytes returns how much has been copied.
func (c *longCopy) bytes() (bytes int) {
	for _, v := range c.values {
		bytes += v.bytes
	}
	return bytes
}

// forgetCopies is called when the destination may lack some pieces.
func (c *longCopy) forgetCopies() { c.values = [store.Tables]copiedValue{} }

// nextToCopy returns the first of some databases whose value should be copied before the round.
func (c *longCopy) nextToCopy(databases []byte) (db uint8, some bool) {
	for _, db := range databases {
		if c.restarts < maxRestarts && !c.values[db].complete {
			return db, true
		}
	}
	return 0, false
}

// restartCopy discards the pieces of a value that has changed.
func (a *Actor) restartCopy(db uint8) {
	a.ctx.Mark(markCopyRestarted)
	a.mover.long.values[db] = copiedValue{}
	a.mover.long.restarts++
}

// copyPiece copies the next piece of a value, or notes that the copy has to begin again.
func (a *Actor) copyPiece(m move, db uint8) error {
	c, key := &a.mover.long, []byte(a.mover.long.key)
	v := &c.values[db]
	export := store.ExportPieceOp(db, key, v.next, a.mover.capacities.roundBytes(a.scale.Bytes(moveBytes)))
	read := a.submit(a.layout.Locate(key), export)
	a.awaitOrGiveUp(read)
	if read.Err != nil {
		return read.failure()
	}
	result := &read.Results[0]
	piece := result.ValuePiece()
	if result.Code != store.OK || (v.next != 0 && piece.Version != v.version) {
		a.restartCopy(db)
		return read.failure()
	}
	memory := make([]int, m.span)
	memory[m.to.Locate(key)] = len(piece.Bytes)
	gained := gainsOf(a.router.Map().Map, memory)
	if err := a.mover.capacities.checkCopy(a.router.Map().Map, gained, read.Partition, c.bytes()+len(piece.Bytes)); err != nil && !m.reversal {
		return err
	}
	write := a.submit(m.to.Locate(key), m.force(store.KeepPieceOp(&export, result, a.layout.Number)))
	a.awaitOrGiveUp(write)
	if err := write.failure(); err != nil {
		*v = copiedValue{}
		return err
	}
	a.noteProgress()
	a.mover.capacities.add(gained)
	a.mover.pace.earn(len(piece.Bytes))
	*v = copiedValue{version: piece.Version, next: piece.Next, bytes: v.bytes + len(piece.Bytes), complete: piece.Next == 0}
	return nil
}

// completeCopy makes sure that the destination has a long value that the round has locked. It gives up the round while
// the value may still be copied without a lock.
func (r *round) completeCopy(m move, moved store.MovedKey) error {
	c := &r.mover.long
	c.prepare(string(moved.Key), r.layout) // the value may have become long since the range was measured
	v := &c.values[moved.DB]
	if v.complete && v.version == moved.Version {
		return nil
	}
	if c.restarts < maxRestarts {
		r.restartCopy(moved.DB)
		return errInterrupted
	}
	*v = copiedValue{}
	r.ctx.Mark(markCopiedLocked)
	r.long = true
	for !v.complete {
		if err := r.copyPiece(m, moved.DB); err != nil {
			return err
		}
	}
	return nil
}
