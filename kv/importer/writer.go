package importer

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"
	"unsafe"

	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
)

// A writer sends operations to their partitions in batches. Each partition has at most one batch in flight, so the
// pieces of a key arrive in order and none follows a failed one. The router retries a batch in its session, so a
// leader failure does not repeat it. A writer belongs to one goroutine.
type writer struct {
	cluster Cluster
	timeout time.Duration
	budget  int           // the weight that may be queued or in flight
	written *atomic.Int64 // counts the keys whose last operation has succeeded
	// settle acts on the results of a batch. Its error stops the writer.
	settle func(*batch) error

	layout   ring.Layout // from the start, so that a key keeps its queue
	queues   []partitionQueue
	done     chan *batch
	held     int
	inFlight int
	flushing bool
	err      error
}

// A partitionQueue holds the batches of one partition.
type partitionQueue struct {
	batches []*batch // the last one is still being filled
	busy    bool
}

type batch struct {
	router.Call
	queue  *partitionQueue
	weight int
	ends   []int // the positions of the operations that complete a key
}

// The weight of an operation is its bytes plus opWeight. A batch is sent once it weighs minBatch. While its partition
// is busy, it keeps growing up to maxBatch.
const (
	opWeight     = int(unsafe.Sizeof(store.Op{}))
	minBatch     = 256 << 10
	maxBatch     = 1 << 20
	writerBudget = 48 << 20
)

func newWriter(cluster Cluster, timeout time.Duration, budget int, written *atomic.Int64) *writer {
	layout := cluster.Map().Placement()
	partitions := layout.Span()
	w := &writer{
		cluster: cluster, timeout: timeout, budget: budget, written: written,
		layout: layout, queues: make([]partitionQueue, partitions), done: make(chan *batch, partitions),
	}
	w.settle = w.countWritten
	return w
}

// queue waits until the writer is within its budget, and then adds an operation.
func (w *writer) queue(op store.Op) {
	if w.pace(op.Key) == nil {
		w.add(op)
	}
}

// add queues an operation, whose memory must stay unchanged. The caller follows it with pace or endKey.
func (w *writer) add(op store.Op) {
	if w.err != nil {
		return
	}
	q := w.queueOf(op.Key)
	weight := opWeight + op.Bytes()
	if len(q.batches) == 0 || q.batches[len(q.batches)-1].weight+weight > maxBatch {
		b := &batch{queue: q}
		b.Ops = make([]store.Op, 0, min(minBatch, w.budget/len(w.queues))/weight+1)
		q.batches = append(q.batches, b)
	}
	b := q.batches[len(q.batches)-1]
	b.Ops, b.weight, w.held = append(b.Ops, op), b.weight+weight, w.held+weight
}

// requeue makes some operations of a finished batch the next batch of their queue.
func (w *writer) requeue(q *partitionQueue, ops []store.Op) {
	b := &batch{queue: q}
	b.Ops = ops
	for i := range ops {
		b.weight += opWeight + ops[i].Bytes()
	}
	q.batches, w.held = slices.Insert(q.batches, 0, b), w.held+b.weight
}

// endKey counts a key as written when its last operation has succeeded, and sends what is due.
func (w *writer) endKey(key []byte) error {
	if w.err == nil {
		q := w.queueOf(key)
		b := q.batches[len(q.batches)-1]
		b.ends = append(b.ends, len(b.Ops)-1)
	}
	return w.pace(key)
}

// pace sends what is due after an operation on a key, and waits while the budget is used up.
func (w *writer) pace(key []byte) error {
	w.send(w.queueOf(key))
	for len(w.done) > 0 || (w.held > w.budget && w.err == nil) {
		if w.inFlight == 0 {
			w.sendAll()
		}
		w.finish(<-w.done)
	}
	return w.err
}

func (w *writer) queueOf(key []byte) *partitionQueue {
	return &w.queues[w.layout.Locate(key)]
}

// send submits the next batch of an idle queue, unless the batch should grow first.
func (w *writer) send(q *partitionQueue) {
	if w.err != nil || q.busy || len(q.batches) == 0 || (len(q.batches) == 1 && q.batches[0].weight < minBatch && !w.flushing) {
		return
	}
	b := q.batches[0]
	q.batches[0], q.batches, q.busy = nil, q.batches[1:], true
	b.sort()
	b.Timeout, b.Done = w.timeout, func(*router.Call) { w.done <- b }
	b.Imports = true
	w.inFlight++
	w.cluster.Submit([]*router.Call{&b.Call})
}

// sort orders a batch of whole keys by name. Each replica then inserts them along nearly the same paths of its B-tree,
// which stay in the processor's cache.
func (b *batch) sort() {
	if len(b.ends) != len(b.Ops) {
		return
	}
	order := slices.Clone(b.ends) // 0, 1, 2 and so on
	slices.SortFunc(order, func(i, j int) int { return cmp.Or(bytes.Compare(b.Ops[i].Key, b.Ops[j].Key), i-j) })
	sorted := make([]store.Op, len(order))
	for i, from := range order {
		sorted[i] = b.Ops[from]
	}
	b.Ops = sorted
}

func (w *writer) sendAll() {
	w.flushing = true
	for i := range w.queues {
		w.send(&w.queues[i])
	}
	w.flushing = false
}

func (w *writer) finish(b *batch) {
	w.held, w.inFlight, b.queue.busy = w.held-b.weight, w.inFlight-1, false
	err := explainCall(b.Err)
	if err == nil {
		err = w.settle(b)
	}
	if w.err == nil {
		w.err = err
	}
	w.send(b.queue)
}

// countWritten counts the keys of a batch up to its first failure, which it returns.
func (w *writer) countWritten(b *batch) (err error) {
	succeeded := 0
	for ; succeeded < len(b.Ops); succeeded++ {
		if r := b.Results[succeeded]; r.Code != store.OK {
			err = explainResult(&b.Ops[succeeded], r)
			break
		}
	}
	keys := 0
	for keys < len(b.ends) && b.ends[keys] < succeeded {
		keys++
	}
	w.written.Add(int64(keys))
	return err
}

// flush sends everything and waits for it. After a failure, it only waits for what is in flight.
func (w *writer) flush() error {
	for w.sendAll(); w.inFlight > 0; w.sendAll() {
		for w.inFlight > 0 {
			w.finish(<-w.done)
		}
	}
	return w.err
}

var (
	errMemoryFull = errors.New("a node has reached its memory limit; raise --max-memory or --memory-budget, or add nodes")
	errDiskFull   = errors.New("the disk of a node is full; free some space or add nodes")
)

// explainCall turns the failure of a call into advice for an operator.
func explainCall(err error) error {
	failure, is := errors.AsType[*router.Error](err)
	switch {
	case !is:
		return err
	case errors.Is(err, router.ErrDiskFull):
		return errDiskFull
	case failure.Code == router.Invalid, errors.Is(err, router.ErrNotUpgraded):
		return fmt.Errorf("the cluster refused a write: %w", failure.Err)
	}
	return fmt.Errorf("the cluster did not answer in time: %w; see 'understudy status'", failure.Err)
}

// lackOfSpace returns the error for a result that was refused because a node is full, or nil.
func lackOfSpace(r store.Result) error {
	switch r.Code {
	case store.OutOfMemory:
		return errMemoryFull
	case store.DiskFull:
		return errDiskFull
	}
	return nil
}

func explainResult(op *store.Op, r store.Result) error {
	if err := lackOfSpace(r); err != nil {
		return err
	}
	text := strings.TrimSpace(strings.TrimPrefix(string(r.Value), "-"))
	if text == "" {
		text = store.ErrorText(r.Code)
	}
	return fmt.Errorf("the cluster refused the key %s of database %d: %s", quote(op.Key), op.DB, printable(text))
}
