package resp

import (
	"bytes"
	"sync"
)

// cursorKeys remembers the keys of a node's newest cursors while the cluster has leaders of an older release,
// which ignore the cursor of a scan operation.
type cursorKeys struct {
	mu    sync.Mutex
	keys  map[uint64][]byte
	order []uint64 // oldest first
	bytes int
}

const (
	maxCursors     = 1 << 14
	maxCursorBytes = 8 << 20
)

func (c *cursorKeys) put(cursor uint64, key []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(key) == 0 || c.keys[cursor] != nil {
		return
	}
	if c.keys == nil {
		c.keys = map[uint64][]byte{}
	}
	c.keys[cursor], c.order, c.bytes = bytes.Clone(key), append(c.order, cursor), c.bytes+len(key)
	for len(c.order) > maxCursors || c.bytes > maxCursorBytes {
		c.bytes -= len(c.keys[c.order[0]])
		delete(c.keys, c.order[0])
		c.order = c.order[1:]
	}
}

// get returns the key of a cursor, or nil.
func (c *cursorKeys) get(cursor uint64) []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.keys[cursor]
}
