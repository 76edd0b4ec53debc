package coordinator

import (
	"bytes"
	"slices"

	"github.com/understudy-kv/understudy/kv/store"
)

// From [store.FidelityLevel] on, a move copies the function libraries of partition 0 to the partitions that have other libraries.
// Those are the new and the unused groups. The first steps of a move return only digests, so later moves copy nothing.

// A libraryCopy is what a move has to copy.
type libraryCopy struct {
	op         store.Op // the [store.ImportLibraries]
	partitions []int
	// isPartial means that more partitions lack the libraries than one round can serve. No keys may move until they have them.
	isPartial bool
}

// planLibraryCopy compares the digests in the first steps of a move, which are at the given index of their results.
func (r *round) planLibraryCopy(m move, at int) (c libraryCopy, err error) {
	digestOf := func(p int) []byte { return r.stepOf(p).results[at].LibrariesDigest() }
	for p := 1; p < m.span; p++ {
		if !bytes.Equal(digestOf(p), digestOf(0)) {
			c.partitions = append(c.partitions, p)
		}
	}
	if len(c.partitions) == 0 {
		return c, nil
	}
	r.ctx.Mark(markLibrariesCopied)
	// Partition 0 keeps its earlier operations, whose results the move still needs.
	source := append(slices.Clone(r.stepOf(0).ops[1:]), store.GetLibrariesOp(true))
	if err := r.runEverywhere(1, func(int) []store.Op { return source }); err != nil {
		return c, err
	}
	encoded := r.stepOf(0).results[len(source)].EncodedLibraries()
	c.op = m.force(store.ImportLibrariesOp(encoded))
	if most := max(r.scale.Bytes(moveBytes)/max(len(encoded), 1), 1); len(c.partitions) > most {
		c.partitions, c.isPartial = c.partitions[:most], true
	}
	return c, nil
}

// opsFor returns the operations that the copy adds to the step of a partition.
func (c libraryCopy) opsFor(partition int) []store.Op {
	if slices.Contains(c.partitions, partition) {
		return []store.Op{c.op}
	}
	return nil
}

// copyLibraries commits a round that only copies libraries.
func (r *round) copyLibraries(m move, c libraryCopy) error {
	r.ctx.Mark(markLibrariesAhead)
	// Every partition needs a new step, which replaces its export.
	err := r.runEverywhere(m.span, func(p int) []store.Op { return append(c.opsFor(p), store.GetLibrariesOp(false)) })
	if err != nil {
		return err
	}
	return r.commitMove()
}
