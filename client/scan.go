package client

import (
	"context"
	"iter"

	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/kv/router"
)

// A Range selects the keys for [Client.Scan]. The zero Range selects all keys.
type Range struct {
	// From is the first key. The scan stops before To, unless To is empty.
	From, To string
	// Match is a Redis glob pattern, such as "user:*". An empty pattern matches all keys.
	Match string
	// Values also returns the values of strings. The value of a collection is empty.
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

// Scan iterates over keys, one partition after another and in byte order within each. A key that exists throughout
// the scan is returned exactly once. Keys that are created or deleted meanwhile may or may not be returned. The scan
// ends after an error. If the partition count changes, the remaining keys come from all partitions in byte order.
func (c *Client) Scan(ctx context.Context, r Range) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		layout := c.Map().Placement()
		var at scanPosition
		for ; at.partition < layout.Count && !layout.Changing(); at.partition++ {
			var end scanEnd
			at.key, end = c.scanPartition(ctx, r, at.partition, layout.Number+1, yield)
			if end == scanStopped {
				return
			} else if end == scanMoved {
				break
			}
		}
		if at.partition == layout.Count {
			return
		}
		c.scanPartition(ctx, r, router.Everywhere, 0, func(e Entry, err error) bool {
			p := layout.Locate([]byte(e.Key))
			returned := !layout.Changing() && (p < at.partition || (p == at.partition && e.Key < at.key))
			return (err == nil && returned) || yield(e, err)
		})
	}
}

// A scanPosition is the first key that a scan has not visited yet.
type scanPosition struct {
	partition int
	key       string
}

// A scanEnd says why the scan of a partition has ended.
type scanEnd uint8

const (
	scanComplete scanEnd = iota
	scanStopped          // by an error or by the caller
	scanMoved            // the partition count has changed
)

// scanPartition scans one partition, or all partitions together. If keys have moved between partitions, it returns the
// key from which the scan must continue.
func (c *Client) scanPartition(ctx context.Context, r Range, partition int, assumes uint64, yield func(Entry, error) bool) (string, scanEnd) {
	for next := []byte(r.From); next != nil; {
		op := kv.Op{Kind: kv.Scan, Key: next, End: []byte(r.To), Match: []byte(r.Match), WithValues: r.Values}
		results, err := c.run(ctx, &Call{Ops: []kv.Op{op}, Partition: partition, Assumes: assumes})
		if err != nil {
			yield(Entry{}, err)
			return "", scanStopped
		}
		found := results[0]
		if found.Code == kv.Elsewhere {
			return string(next), scanMoved
		}
		for i, key := range found.Keys {
			e := Entry{Key: string(key)}
			if i < len(found.Values) {
				e.Value = found.Values[i]
			}
			if found.Code == kv.OnlyRanges {
				e.Long = found.Number
			}
			if !yield(e, nil) {
				return "", scanStopped
			}
		}
		next = found.Next
	}
	return "", scanComplete
}
