package importer

import "github.com/understudy-kv/understudy/kv/internal/data/rdb"

// dataBytes estimates what a key counts toward a node's memory limit. It follows the store's own estimate, and a test
// compares the two.
func dataBytes(it *rdb.Item) int64 {
	const recordBytes, deadlineBytes, bodyBytes = 96, 32, 48
	n := int64(recordBytes + len(it.Key))
	if it.ExpiresAt != 0 {
		n += deadlineBytes
	}
	if c := it.Value.Collection; c != nil {
		return n + bodyBytes + int64(c.Bytes())
	}
	return n + int64(it.Longest)
}
