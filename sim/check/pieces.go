package check

import (
	"bytes"
	"slices"

	"github.com/understudy-kv/understudy/kv/store"
)

// An upload holds the observed pieces of one large command.
type upload struct {
	pieces  map[uint64][]byte // by serial, as the client sent them
	refused bool              // a store had no space for one of the pieces
}

// pieceSent records a command if it is a piece of an upload, and reports whether it is.
func (c *Contract) pieceSent(id commandID, ops []store.Op) bool {
	if len(ops) != 1 || ops[0].Kind != store.Piece {
		return false
	}
	if c.uploads[id.session] == nil {
		c.uploads[id.session] = &upload{pieces: map[uint64][]byte{}}
	}
	c.uploads[id.session].pieces[id.serial] = bytes.Clone(ops[0].Value)
	return true
}

// joined returns the operations that a command stands for. For the command that completes an upload, they are decoded
// from the pieces.
func (c *Contract) joined(id commandID, ops []store.Op) []store.Op {
	u := c.uploads[id.session]
	if u == nil || len(ops) != 1 || ops[0].Kind != store.Join {
		return ops
	}
	var encoded []byte
	for serial := uint64(1); serial < id.serial; serial++ {
		encoded = append(encoded, u.pieces[serial]...)
	}
	whole, err := store.DecodeCommand(encoded)
	if err != nil || u.refused {
		c.violate(ExactlyOnce, id.group, "command %v was assembled from pieces that were not all sent and accepted", id)
	}
	return whole.Ops
}

// pieceAnswered records the first reply to a command, if the command is a piece.
func (c *Contract) pieceAnswered(id commandID, results []store.Result) {
	if u := c.uploads[id.session]; u != nil && u.pieces[id.serial] != nil && results[0].Code != store.OK {
		u.refused = true
	}
}

// reducedTo reports whether ops equal the operations of o, except that some are withheld. A client sends such a command
// after a piece was refused.
func (o *Operation) reducedTo(ops []store.Op, hashes []uint64) bool {
	for i := range min(len(ops), len(o.ops)) {
		if hashes[i] != o.hashes[i] && !(withheld(ops[i]) && store.Command{Ops: o.ops[i : i+1]}.Grows()) {
			return false
		}
	}
	return len(ops) == len(o.ops) && slices.ContainsFunc(ops, withheld)
}
