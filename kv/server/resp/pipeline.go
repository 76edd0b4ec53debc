package resp

import (
	"sync"

	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/ring"
)

// A pipeline holds the commands that have arrived together and are not submitted yet.
type pipeline struct {
	requests  []*request
	bytes     int // the size of their arguments
	weight    int // their total weight
	callCount int // their total number of calls
	uncounted int // commands that are not in the statistics yet

	open  []*writeBatch // the batches that may still grow while storeCalls runs
	calls []*router.Call
}

func (p *pipeline) add(r *request) {
	p.requests = append(p.requests, r)
	p.bytes += r.bytes
	p.weight += r.weight
	p.callCount += len(r.calls)
	if r.directReads == 0 {
		p.uncounted += r.commands()
	}
}

func (p *pipeline) clear() {
	clear(p.requests)
	p.requests, p.bytes, p.weight, p.callCount, p.uncounted = p.requests[:0], 0, 0, 0, 0
}

// storeCalls returns the calls of all requests. Writes to one partition become one call, and calls to the same
// partition stay in command order. On an ordered connection only adjacent writes become one call. If the number of
// partitions is unknown, they must also share a slot. The slice is valid until the next call.
func (p *pipeline) storeCalls(partitions int, level uint64) []*router.Call {
	clear(p.calls)
	p.calls = p.calls[:0]
	for i, r := range p.requests {
		standsAlone := !r.keyed || r.spans || r.blocked != nil || p.hasNoCompany(i, partitions)
		switch {
		case len(r.calls) == 0:
		case standsAlone || (level < kv.Level && r.needsMoreThan(level)):
			p.sealBatches()
			p.calls = append(p.calls, r.calls...)
		case partitions == 0:
			p.addInOrder(r, int(r.slot))
		case r.conn.ordered:
			p.addInOrder(r, ring.Partition(r.slot, partitions))
		default:
			p.addCall(r, ring.Partition(r.slot, partitions))
		}
	}
	p.sealBatches()
	return p.calls
}

// hasNoCompany reports whether a request would be the only member of its batch, as far as that is easy to tell.
func (p *pipeline) hasNoCompany(i, partitions int) bool {
	if len(p.requests) == 1 {
		return true
	}
	r := p.requests[i]
	if partitions == 0 || !r.conn.ordered || i+1 == len(p.requests) {
		return false
	}
	own, next := ring.Partition(r.slot, partitions), p.requests[i+1]
	joinsEarlier := len(p.open) > 0 && p.open[0].partition == own
	return !joinsEarlier && next.keyed && ring.Partition(next.slot, partitions) != own
}

// needsMoreThan reports whether a request has to wait for a higher level. Other requests must not share its call, or
// they would wait too.
func (r *request) needsMoreThan(level uint64) bool {
	return kv.Command{Ops: r.call.Ops}.Level() > max(level, kv.FirstLevel)
}

func (p *pipeline) sealBatches() {
	for _, b := range p.open {
		b.seal()
	}
	clear(p.open)
	p.open = p.open[:0]
}

// addInOrder is addCall for a request that must not overtake any other.
func (p *pipeline) addInOrder(r *request, partition int) {
	if len(p.open) > 0 && p.open[0].partition != partition {
		p.sealBatches()
	}
	p.addCall(r, partition)
}

// addCall puts the call of a request into the write batch of its partition, or submits it separately. A separate call
// seals the batch, because later writes must not overtake this request.
func (p *pipeline) addCall(r *request, partition int) {
	batchable := r.batchable()
	for i, b := range p.open {
		if b.partition != partition {
			continue
		}
		if batchable && b.hasRoom(r) {
			b.add(r)
			return
		}
		b.seal()
		last := len(p.open) - 1
		p.open[i], p.open[last] = p.open[last], nil
		p.open = p.open[:last]
		break
	}
	if !batchable || len(p.open) == r.conn.server.sizes.maxOpenBatches {
		p.calls = append(p.calls, &r.call)
		return
	}
	b := newWriteBatch(partition, r.conn.id)
	b.call.Session, b.call.Ordered, b.call.ByPartition = r.conn.session, r.conn.ordered, r.conn.partitionOrder
	b.add(r)
	p.open = append(p.open, b)
	p.calls = append(p.calls, &b.call)
}

// batchable reports whether a request may share a call with others: it is one write with a short reply, and it is
// valid, so that others do not fail with it.
func (r *request) batchable() bool {
	if len(r.call.Ops) != 1 || r.tx != nil {
		return false
	}
	op := &r.op[0]
	return op.IsWrite() && op.Batchable() && r.bytes <= r.conn.server.sizes.maxBatchBytes && op.Validate() == nil
}

// A writeBatch combines one pipeline's writes to one partition into one call. Together they cost one log entry, and
// writes that share a key need not wait for each other. The operations of a call run in order and are independent, so
// the only visible difference is that they take effect at the same moment.
type writeBatch struct {
	partition int
	bytes     int
	requests  []*request // one for each operation
	call      router.Call
}

var writeBatchPool sync.Pool

func newWriteBatch(partition int, stream uint64) *writeBatch {
	b, pooled := writeBatchPool.Get().(*writeBatch)
	if !pooled {
		b = new(writeBatch)
		b.call.Done = func(*router.Call) { b.done() }
	}
	b.partition, b.call.Stream, b.call.Pipelined = partition, stream, true
	return b
}

func (b *writeBatch) hasRoom(r *request) bool {
	z := &r.conn.server.sizes
	return len(b.requests) < z.maxBatchOps && b.bytes+r.bytes <= z.maxBatchBytes
}

func (b *writeBatch) add(r *request) {
	b.requests = append(b.requests, r)
	b.bytes += r.bytes
}

// seal builds the call. Nothing may be added afterwards.
func (b *writeBatch) seal() {
	for _, r := range b.requests {
		b.call.Ops = append(b.call.Ops, r.op[0])
	}
}

// done hands each request its result. It is called by the store.
func (b *writeBatch) done() {
	now := b.requests[0].conn.server.uptime()
	for i, r := range b.requests {
		r.call.Err = b.call.Err
		if b.call.Err == nil {
			r.call.Results = b.call.Results[i : i+1]
		}
		r.callDone(now)
	}
	clear(b.requests)
	clear(b.call.Ops)
	b.requests, b.bytes = b.requests[:0], 0
	b.call = router.Call{Ops: b.call.Ops[:0], Done: b.call.Done}
	writeBatchPool.Put(b)
}
