package resp

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
)

const (
	// receiptInterval is the time between two batches of confirmations. A crash repeats the jobs of about that time.
	receiptInterval = 20 * time.Millisecond
	// maxReceiptAge is how long a receipt is kept. A partition that was unavailable may accept it long after [store.ConfirmationTime].
	maxReceiptAge = 10 * time.Minute
	// orientationTime is how long a node may need after a pause or a cut to learn that it is fenced or out of service.
	orientationTime = time.Second
	// receiptStream is the stream of all confirmations, so that they can share log entries. No connection has this ID.
	receiptStream = math.MaxUint64
)

// receipts is the state of the goroutine that confirms deliveries to the stores. That goroutine runs only while it has work.
type receipts struct {
	level    atomic.Uint64 // the cluster has at least this feature level
	outageAt atomic.Int64  // the server's uptime when it last went out of service, or zero
	life     context.Context
	cancel   context.CancelFunc

	resets, stalls incidents // see [Server.UnacknowledgedDeliveries]

	mu        sync.Mutex
	isRunning bool
	polled    []*replyWriter // the connections that wait for acknowledgements
	ready     []delivery     // those with evidence for their stores
	calls     int            // in flight
}

func (rs *receipts) init() { rs.life, rs.cancel = context.WithCancel(context.Background()) }

func (rs *receipts) add(list []delivery) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.ready = append(rs.ready, list...)
}

// pollLater is called before a connection has ended. [Server.Shutdown] waits for the confirmations that follow.
func (s *Server) pollLater(w *replyWriter) {
	rs := &s.receipts
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.polled = append(rs.polled, w)
	if !rs.isRunning {
		rs.isRunning = true
		s.running.Go(s.confirmDeliveries)
	}
}

func (s *Server) confirmDeliveries() {
	rs := &s.receipts
	for rs.keepsRunning() && sleep(rs.life, receiptInterval) {
		batch := rs.collect()
		if len(batch) == 0 {
			continue
		}
		if s.isDisturbed(s.uptime(), orientationTime) && !sleep(rs.life, orientationTime) {
			return
		}
		epoch := s.config.Store.Map().MasterEpoch
		s.confirmBatch(slices.DeleteFunc(batch, func(d delivery) bool { return s.doubts(&d, epoch) }))
	}
}

// keepsRunning reports whether work is left. If it is not, the next connection with a delivery starts a new goroutine.
func (rs *receipts) keepsRunning() bool {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.isRunning = len(rs.polled)+len(rs.ready)+rs.calls > 0
	return rs.isRunning
}

// collect polls the connections, and takes all deliveries that are ready.
func (rs *receipts) collect() (batch []delivery) {
	rs.mu.Lock()
	polled := rs.polled
	rs.polled = nil
	rs.mu.Unlock()
	polled = slices.DeleteFunc(polled, func(w *replyWriter) bool { return !w.poll() })
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.polled = append(polled, rs.polled...)
	batch, rs.ready = rs.ready, nil
	return batch
}

// doubts reports whether a client may have given up its pop although the reply was acknowledged. Its host also acknowledges for a
// connection that a library has abandoned without closing it, and so does a proxy.
func (s *Server) doubts(d *delivery, masterEpoch uint64) bool {
	t := d.conn.tenure.Load()
	isFenced := t != nil && t.epoch != 0 && t.epoch < masterEpoch && !t.isDrained.Load()
	metOutage := d.submitted < time.Duration(s.receipts.outageAt.Load())
	return isFenced || metOutage || (d.hasLeft && d.submitted < s.disturbedAt(s.uptime()))
}

func (d *delivery) isTooOld(now time.Duration) bool { return now-d.written > maxReceiptAge }

// confirmBatch submits one call for each key and kind of evidence of a batch.
func (s *Server) confirmBatch(batch []delivery) {
	compareCalls := func(a, b delivery) int { return cmp.Or(cmp.Compare(a.Key, b.Key), cmp.Compare(a.evidence, b.evidence)) }
	slices.SortFunc(batch, func(a, b delivery) int { return cmp.Or(compareCalls(a, b), cmp.Compare(a.First, b.First)) })
	var calls []*router.Call
	for len(batch) > 0 {
		merged, n := []store.Receipt{batch[0].Receipt}, 1
		for ; n < len(batch) && compareCalls(batch[n], batch[0]) == 0 && len(merged) < s.config.Scale.Count(store.MaxReceipts); n++ {
			if !merged[len(merged)-1].Extend(batch[n].Receipt) {
				merged = append(merged, batch[n].Receipt)
			}
		}
		covered := batch[:n]
		done := func(call *router.Call) { s.confirmationDone(call, covered) }
		calls = append(calls, &router.Call{Ops: []store.Op{batch[0].evidence.Op(merged...)}, Stream: receiptStream, Pipelined: true, Done: done})
		batch = batch[n:]
	}
	s.receipts.mu.Lock()
	s.receipts.calls += len(calls)
	s.receipts.mu.Unlock()
	s.config.Store.Submit(calls)
}

// confirmationDone is called by the store, and does not block. The deliveries of a failed call join the next batch.
func (s *Server) confirmationDone(call *router.Call, covered []delivery) {
	rs := &s.receipts
	hasFailed := call.Err != nil || call.Results[0].Code != store.OK
	isRenewal := covered[0].evidence == store.ReplyMoving // the connection sends another one if its bytes still move
	if hasFailed && !isRenewal && !covered[0].isTooOld(s.uptime()) {
		rs.add(covered)
	}
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.calls--
}
