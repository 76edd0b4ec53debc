package resp

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/server/resp/internal/parser"
)

// A confirmer lets followers answer a connection's direct reads: see [router.Confirmation]. A confirmation covers the
// commands that had been received when it was submitted, until one of them takes the normal route.
type confirmer struct {
	current *router.Confirmation // nil while nothing is confirmed
	own     router.Confirmation
	done    chan struct{}

	allowed bool          // the current batch may ask for a confirmation
	asked   int           // confirmations of the current batch
	served  int           // direct reads of the current batch
	waited  time.Duration // for the last confirmation, until a read has accounted for it
	// expected is the number of further batches that ask for a confirmation without first trying a read, which would fail.
	expected int
	// paused is the number of further batches that ask for none, because confirmations have not paid off.
	paused int
}

const (
	// A batch may ask for freeConfirmations, and for one more after each readsPerConfirmation reads. Ordered reads of keys
	// that keep changing would otherwise cost a round trip each.
	freeConfirmations, readsPerConfirmation = 2, 8
	// guessedBatches is for how many batches the outcome of a confirmation is assumed to repeat.
	guessedBatches = 16
	// maxConfirmedAhead is how many commands are examined for the partitions to confirm.
	maxConfirmedAhead = 64
)

func (f *confirmer) beginBatch(supported bool) {
	f.cancel()
	f.allowed, f.asked, f.served, f.waited = supported && f.paused == 0, 0, 0, 0
	f.paused, f.expected = max(f.paused-1, 0), max(f.expected-1, 0)
}

func (f *confirmer) cancel() { f.current = nil }

func (f *confirmer) isExpected() bool { return f.allowed && f.expected > 0 && f.asked == 0 }

// confirm waits for a confirmation of a partition, and of the partitions of the following reads. It reports whether the
// first partition is confirmed.
func (c *conn) confirm(partition int) bool {
	f := &c.direct.confirmer
	if f.asked >= freeConfirmations+f.served/readsPerConfirmation {
		f.allowed, f.paused = false, guessedBatches
	}
	if !f.allowed {
		return false
	}
	f.asked++
	if f.done == nil {
		f.done = make(chan struct{}, 1)
		f.own.Done = func() { f.done <- struct{}{} }
	}
	f.cancel()
	f.own.Partitions, f.own.Ordered = c.partitionsAhead(append(f.own.Partitions[:0], partition)), c.ordered
	if len(c.pipeline.requests) > 0 || c.direct.count == 0 { // replies can wait, but neither calls nor unused scratch space should
		c.submit()
	}
	began := c.server.uptime()
	c.server.config.Confirm(&f.own)
	select {
	case <-f.done:
		f.current, f.waited = &f.own, c.server.uptime()-began
		f.allowed = f.own.Covers(partition)
	case <-c.queue.abandoned: // the router of a failed node never answers
		f.allowed = false
	}
	if f.expected == 0 && c.direct.combines {
		f.expected = guessedBatches
	}
	return f.allowed
}

// partitionsAhead adds the partitions of the short reads at the start of the unparsed input to a set.
func (c *conn) partitionsAhead(partitions []int) []int {
	var scratch [parser.MaxPeekedArgs][]byte
	limit := c.server.config.Scale.Count(maxConfirmedAhead)
	for n, end := 0, 0; n < limit && len(partitions) < c.direct.layout.Span(); n++ {
		var next admitted
		next, end = c.admitAhead(end, scratch[:])
		if end == 0 {
			break
		}
		p, ok := c.locateShortRead(next)
		if !ok {
			break
		}
		if !slices.Contains(partitions, p) {
			partitions = append(partitions, p)
		}
	}
	return partitions
}
