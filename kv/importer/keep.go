package importer

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/data/rdb"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
)

// A keeper writes the keys that the cluster lacks, for [Options.KeepExisting]. Each key is tested and created by one
// command, which a partition applies atomically and at most once. So neither a client nor a failure of the import can
// come between the test, the value and the deadline.
type keeper struct {
	im     *Importer
	writer *writer
}

func (im *Importer) newKeeper(w *writer) *keeper {
	k := &keeper{im, w}
	w.settle = k.settleBatch
	return k
}

// An outcome is what has become of a key.
type outcome uint8

const (
	restored outcome = iota + 1
	kept
	tooLarge
)

func (k *keeper) flush() error { return k.writer.flush() }

// writeKey queues a small key, and writes a large key before it returns. It keeps none of the item's memory.
func (k *keeper) writeKey(it *rdb.Item) error {
	if isSmall(it) {
		op := creation(it)
		k.writer.add(op)
		return k.writer.endKey(op.Key)
	}
	if err := k.flush(); err != nil { // a large command may need all the memory that the client has
		return err
	}
	o, err := k.writeLarge(it)
	if err == nil {
		k.record(uint8(it.DB), it.Key, o)
	}
	return err
}

// creation returns the operation that creates a key with its deadline, unless the key exists.
func creation(it *rdb.Item) store.Op {
	op := store.Op{DB: uint8(it.DB), Key: bytes.Clone(it.Key)}
	if it.Value.Collection != nil {
		op.Kind = store.Do
		op.Args = [][]byte{[]byte("restore"), op.Key, decimal(it.ExpiresAt), rdb.Payload(it.Value), []byte("absttl")}
		return op
	}
	op.Kind, op.If, op.Value = store.Put, store.IfAbsent, bytes.Clone(it.Value.Chunks[0])
	if it.ExpiresAt != 0 {
		op.Kind, op.ExpiresAt = store.PutExpiring, it.ExpiresAt
	}
	return op
}

// outcomeOf interprets the result of a creation, or the result that has ended a transaction.
func outcomeOf(op *store.Op, r store.Result) (outcome, error) {
	switch {
	case r.Code == store.OK:
		return restored, nil
	case r.Code == store.Mismatch, r.Code == store.Failed && bytes.HasPrefix(r.Value, []byte("-BUSYKEY ")):
		return kept, nil
	case r.Code == store.TooLarge, r.Code == store.Aborted:
		return tooLarge, nil
	}
	return 0, explainResult(op, r)
}

// settleBatch records the outcomes of a batch. Its keys share the limits of one command, so a key that is refused for
// its size is sent again in a smaller batch, until it is alone.
func (k *keeper) settleBatch(b *batch) (failure error) {
	var again []store.Op
	for i := range b.Ops {
		op := &b.Ops[i]
		switch o, err := outcomeOf(op, b.Results[i]); {
		case err != nil:
			failure = err
		case o == tooLarge && len(b.Ops) > 1:
			again = append(again, *op)
		default:
			k.record(op.DB, op.Key, o)
		}
	}
	for part := range slices.Chunk(again, max(len(again)/2, 1)) {
		k.writer.requeue(b.queue, part)
	}
	return failure
}

// writeLarge tries both ways to create a key atomically, because their limits differ. One operation needs less memory
// for each element. A transaction of pieces is not bound by the limit of one value.
func (k *keeper) writeLarge(it *rdb.Item) (outcome, error) {
	db, key := uint8(it.DB), bytes.Clone(it.Key)
	// This saves the upload of an existing key, and a needless report if that key is too large.
	results, err := k.im.runLarge([]store.Op{{Kind: store.Exists, DB: db, Key: key}})
	if err != nil {
		return 0, explainCall(err)
	}
	if results[0].Number > 0 {
		return kept, nil
	}
	if it.Longest <= store.MaxLargeValueBytes {
		if o, err := k.im.attempt([]store.Op{creation(it)}); o != tooLarge {
			return o, err
		}
	}
	var t transaction
	pieces := keyWriter{&t, db, key}
	pieces.next(store.Op{Kind: store.Begin})
	pieces.next(store.Op{Kind: store.Require}) // the version zero means absent
	pieces.writeInPieces(it)
	if t.isTooLarge() {
		return tooLarge, nil
	}
	return k.im.attempt(t.ops)
}

// attempt runs one command that writes a large key.
func (im *Importer) attempt(ops []store.Op) (outcome, error) {
	slow := time.AfterFunc(im.options.Timeout, func() {
		im.notify("Still writing the large key %s. If earlier imports were killed, their unfinished writes can delay it for "+
			"ten minutes.", quote(ops[0].Key))
	})
	results, err := im.runLarge(ops)
	slow.Stop()
	if errors.Is(err, router.ErrInvalid) { // it exceeds a built-in limit, or what the leader's memory budget allows
		return tooLarge, nil
	} else if err != nil {
		return 0, explainCall(err)
	}
	cause := slices.IndexFunc(results, func(r store.Result) bool { return r.Code != store.OK && r.Code != store.Aborted })
	if cause < 0 {
		return outcomeOf(&ops[0], results[0])
	}
	if ops[0].Kind == store.Begin && results[0].Code == store.OK { // as in Redis, a command's own error undoes nothing
		return 0, fmt.Errorf("%w; that key is incomplete, so delete it", explainResult(&ops[cause], results[cause]))
	}
	return outcomeOf(&ops[cause], results[cause])
}

// runLarge submits a call and waits for it. The call has the timeout of the client, which restarts while an upload advances.
func (im *Importer) runLarge(ops []store.Op) ([]store.Result, error) {
	done := make(chan struct{})
	call := &router.Call{Ops: ops, Done: func(*router.Call) { close(done) }}
	im.options.Cluster.Submit([]*router.Call{call})
	<-done
	return call.Results, call.Err
}

func (k *keeper) record(db uint8, key []byte, o outcome) {
	k.im.tally.update(func(r *Report) {
		counts := r.KeepExisting
		switch o {
		case restored:
			counts.Restored++
			k.im.written.Add(1)
		case kept:
			counts.Kept++
			counts.KeptNames = appendName(counts.KeptNames, int(db), key)
		case tooLarge:
			counts.TooLarge++
			counts.TooLargeNames = appendName(counts.TooLargeNames, int(db), key)
		}
	})
}

// A transaction collects operations, until they exceed what any cluster accepts in one command.
type transaction struct {
	ops   []store.Op
	bytes int
}

func (t *transaction) queue(op store.Op) {
	if !t.isTooLarge() {
		t.ops, t.bytes = append(t.ops, op), t.bytes+op.Bytes()
	}
}

func (t *transaction) isTooLarge() bool {
	return len(t.ops) > store.MaxLargeOps || t.bytes > store.MaxLargeCommandBytes
}
