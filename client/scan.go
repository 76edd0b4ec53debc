package client

import (
	"container/heap"
	"context"
	"iter"
	"strings"

	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
)

// A Range selects the keys for [Client.Scan]. The zero Range selects all keys.
type Range struct {
	// From is the first key. The scan stops before To, unless To is empty.
	From, To string
	// Match is a Redis glob pattern, such as "user:*". An empty pattern matches all keys.
	Match string
	// Values also returns the values of strings. The value of a collection is empty. A user needs GET for a prefix
	// that all keys of the range have.
	Values bool
}

// An Entry is a key that [Client.Scan] found.
type Entry struct {
	Key string
	// Value is set if [Range.Values] is.
	Value []byte
	// Long is the length of a value that is too long to be returned here. Read it with [Client.Download].
	Long int64
}

// Scan iterates over the keys of all partitions in byte order. A key that exists throughout the scan is returned exactly
// once, even if it moves between partitions. Keys that are created or deleted meanwhile may or may not be returned. The
// scan ends after an error. To continue after a key in another scan, set [Range.From] to key + "\x00".
//
// If a writer keeps adding keys in front of the scan, the scan reads ahead by up to 256 MiB in order to pass it.
func (c *Client) Scan(ctx context.Context, r Range) iter.Seq2[Entry, error] {
	return c.scanAs(ctx, "scan", r)
}

// scanAs is [Client.Scan] with the permission of the given Redis command.
func (c *Client) scanAs(ctx context.Context, command string, r Range) iter.Seq2[Entry, error] {
	op := c.as(command, store.Op{Kind: store.Scan, Key: []byte(r.From), End: []byte(r.To), Match: []byte(r.Match), WithValues: r.Values})
	if len(r.From) > shortKeyBytes { // it may follow the longest key, and be too long for a request
		op.Key = []byte(strings.TrimSuffix(r.From, "\x00"))
	}
	return func(yield func(Entry, error) bool) {
		c, t := c.startTrace(ctx, "SCAN")
		var failure error
		c.scan(ctx, op, func(e Entry, err error) bool {
			failure = err
			return (err == nil && e.Key < r.From) || yield(e, err)
		})
		t.end(failure)
	}
}

// scan merges the partitions itself, so that it reads each key once however the keys are spread. While keys move, it lets
// the router merge them. Its position is a key, which is valid under every layout.
func (c *Client) scan(ctx context.Context, op store.Op, yield func(Entry, error) bool) {
	for op.Key != nil {
		if layout := c.Map().Placement(); !layout.Changing() {
			op.Key, op.Cursor = c.scanLayout(ctx, op, layout, yield), 0
		}
		if op.Key != nil {
			op = c.scanMovingPage(ctx, op, yield)
		}
	}
}

// scanLayout scans the partitions of one layout. If keys have moved, it returns the key from which the scan must continue.
func (c *Client) scanLayout(ctx context.Context, op store.Op, layout ring.Layout, yield func(Entry, error) bool) (next []byte) {
	op.Limit = firstPagesKeys/layout.Count + 1
	s := scanner{client: c, pageBytes: pagesBytes / layout.Count}
	sources, calls := make(scanSources, layout.Count), make([]*Call, layout.Count)
	for p := range sources {
		sources[p] = &scanSource{op: op, partition: p, assumes: layout.Number + 1}
		calls[p] = sources[p].call()
	}
	c.runAll(ctx, calls)
	for p, call := range calls {
		switch {
		case call.Err != nil:
			yield(Entry{}, call.Err)
			return nil
		case call.Results[0].Code == store.Elsewhere:
			return op.Key
		}
		s.addPage(sources[p], &call.Results[0])
	}
	for heap.Init(&sources); !sources[0].isComplete(); heap.Fix(&sources, 0) {
		first := sources[0]
		if len(first.entries) > 0 {
			if !yield(s.take(first), nil) {
				return nil
			}
			continue
		}
		position := first.op.Key
		switch moved, err := s.readPages(ctx, first); {
		case err != nil:
			yield(Entry{}, err)
			return nil
		case moved:
			return position
		}
	}
	return nil
}

// scanMovingPage scans one page of all partitions together, and returns the operation for the next page.
func (c *Client) scanMovingPage(ctx context.Context, op store.Op, yield func(Entry, error) bool) (next store.Op) {
	op.Limit = max(op.Limit, firstPagesKeys)
	s, all := scanner{client: c, pageBytes: pagesBytes}, &scanSource{op: op, partition: router.Everywhere}
	_, err := s.readPages(ctx, all)
	for _, e := range all.entries {
		if !yield(e, nil) {
			return store.Op{}
		}
	}
	if err != nil {
		yield(Entry{}, err)
		return store.Op{}
	}
	return all.op
}

const (
	// firstPagesKeys is about how many keys the first pages of all partitions have together. They are short, because the caller
	// may want only a few keys.
	firstPagesKeys = 128
	// pageGrowth is the factor by which each page of a partition is longer than the previous page.
	pageGrowth = 4
	// pagesBytes is the size of one page from each partition at which pages stop growing.
	pagesBytes = 16 << 20
	// maxReadAheadBytes limits the memory of the entries that a scan has read and not yielded.
	maxReadAheadBytes = 256 << 20
	// shortKeyBytes is the longest key below [store.LimitsLevel].
	shortKeyBytes = 16 << 10
	// cursorHashBits is the most that a [store.Cursor] holds.
	cursorHashBits = 63
)

// A scanSource is a partition that a scan reads, or all partitions together.
type scanSource struct {
	op        store.Op // reads the next page; its Key is nil after the last page
	partition int
	assumes   uint64
	entries   []Entry // read and not yet yielded
}

func (s *scanSource) call() *Call {
	return &Call{Ops: []store.Op{s.op}, Partition: s.partition, Assumes: s.assumes}
}

func (s *scanSource) isComplete() bool { return len(s.entries) == 0 && s.op.Key == nil }

// lowestKey returns the lowest key that an incomplete source may still yield.
func (s *scanSource) lowestKey() string {
	if len(s.entries) > 0 {
		return s.entries[0].Key
	}
	return string(s.op.Key)
}

// scanSources is a heap of fixed size, ordered by the lowest keys. Complete sources come last.
type scanSources []*scanSource

func (h scanSources) Len() int      { return len(h) }
func (h scanSources) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h scanSources) Push(any)      { panic("client: a scan has added a source") }
func (h scanSources) Pop() any      { panic("client: a scan has removed a source") }

func (h scanSources) Less(i, j int) bool {
	return !h[i].isComplete() && (h[j].isComplete() || h[i].lowestKey() < h[j].lowestKey())
}

// A scanner reads the pages of its sources, and counts their memory.
type scanner struct {
	client    *Client
	pageBytes int // the size at which a source's pages stop growing
	heldBytes int
}

// bytes returns about how much memory an entry takes.
func (e *Entry) bytes() int { return 64 + len(e.Key) + len(e.Value) }

// readPages reads the next page of a source with its [store.Result.ExtraKeys], unless keys have moved.
func (s *scanner) readPages(ctx context.Context, from *scanSource) (moved bool, err error) {
	extraKeys := 0
	for first := true; first || (from.op.Key != nil && extraKeys > 0 && s.heldBytes < maxReadAheadBytes); first = false {
		results, err := s.client.run(ctx, from.call())
		if err != nil {
			return false, err
		}
		page := &results[0]
		if page.Code == store.Elsewhere {
			return true, nil
		}
		if first {
			extraKeys = page.ExtraKeys()
		} else {
			extraKeys -= max(len(page.Keys), 1)
		}
		s.addPage(from, page)
	}
	return false, nil
}

// addPage adds the entries of a page to its source, and prepares the next read.
func (s *scanner) addPage(to *scanSource, page *store.Result) {
	before := s.heldBytes
	for i, key := range page.Keys {
		e := Entry{Key: string(key)}
		if i < len(page.Values) {
			e.Value = page.Values[i]
		}
		if page.Code == store.OnlyRanges {
			e.Long = page.Number
		}
		to.entries = append(to.entries, e)
		s.heldBytes += e.bytes()
	}
	if s.heldBytes-before < s.pageBytes/pageGrowth {
		to.op.Limit = min(pageGrowth*to.op.Limit, store.MaxScanKeys)
	}
	to.op.Key, to.op.Cursor = page.Next, store.Cursor(page.Next, cursorHashBits)
}

// take removes the first entry of a source.
func (s *scanner) take(from *scanSource) Entry {
	e := from.entries[0]
	from.entries[0] = Entry{}
	from.entries = from.entries[1:]
	s.heldBytes -= e.bytes()
	return e
}
