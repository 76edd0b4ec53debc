package importer

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/kv/internal/data/rdb"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
)

// A replacer writes keys to a cluster that may be in use. Unlike a plain writer, it replaces even a large key atomically, so no
// client sees a part of the key, and a failure leaves the old value.
type replacer struct {
	im *Importer
	*writer
}

// writeKey queues a small key, and writes a large key before it returns. It keeps none of the item's memory.
func (r replacer) writeKey(it *rdb.Item) error {
	if isSmall(it) {
		return r.writer.writeKey(it)
	}
	if err := r.flush(); err != nil { // a large command may need all the memory that the client has
		return err
	}
	var err error
	o := tooLarge
	if it.Longest <= store.MaxLargeValueBytes {
		o, err = r.im.attempt([]store.Op{replacement(it)})
	}
	if o == tooLarge {
		err = r.buildAndRename(it)
	}
	if err == nil {
		r.written.Add(1)
	}
	return err
}

// replacement is [creation] without its condition.
func replacement(it *rdb.Item) store.Op {
	op := creation(it)
	op.If = store.Always
	if op.Kind == store.Do {
		op.Args = append(op.Args, []byte("replace"))
	}
	return op
}

// buildAndRename writes a value that exceeds one command under a temporary name, and then renames it.
func (r replacer) buildAndRename(it *rdb.Item) error {
	db, key := uint8(it.DB), bytes.Clone(it.Key)
	temporary := temporaryKey(key, r.cluster.Map().Placement())
	keyWriter{r.writer, db, temporary}.writeInPieces(it)
	err := r.flush()
	if err == nil {
		err = r.rename(db, temporary, key)
	}
	if err != nil {
		_, _ = r.im.runLarge([]store.Op{{Kind: store.Delete, DB: db, Key: temporary}}) // otherwise the next import replaces it
		r.err = fmt.Errorf("cannot write the large key %s beside its old value: %w", quote(key), err)
	}
	return r.err
}

func (r replacer) rename(db uint8, from, to []byte) error {
	op := store.DoOp([][]byte{[]byte("rename"), from, to})
	op.DB = db
	results, err := r.im.runLarge([]store.Op{op})
	switch {
	case err != nil:
		return explainCall(err)
	case results[0].Code == store.OK:
		return nil
	case slices.Equal(results[0].Value, []byte("-ERR no such key\r\n")): // it has expired, or its eviction will be reported
		return nil
	}
	return explainResult(&op, results[0])
}

// temporaryKey returns a name in the partition of a key, so that renaming it copies nothing. The name is the same in each import.
func temporaryKey(key []byte, layout ring.Layout) (name []byte) {
	hash, partition := sha256.Sum256(key), layout.Locate(key)
	for i := range 16 * ring.Slots {
		name = fmt.Appendf(name[:0], "understudy-import:%x:%d", hash[:8], i)
		if layout.Locate(name) == partition {
			break
		}
	}
	return name
}
