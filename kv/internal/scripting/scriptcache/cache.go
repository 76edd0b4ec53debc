// Package scriptcache keeps scripts by their hashes, and evicts the least recently used ones. Its content depends only
// on the order of the calls, so a cache can be part of replicated state.
package scriptcache

import (
	"container/list"
	"iter"
)

// entryBytes is about what an entry takes beside its text.
const entryBytes = 200

// A Cache holds a value for each script. The zero value is empty.
type Cache[V any] struct {
	byHash map[string]*list.Element
	order  list.List // of entry[V], the least recently used first
	bytes  int
}

type entry[V any] struct {
	hash  string
	value V
	bytes int
}

// Len returns the number of scripts.
func (c *Cache[V]) Len() int { return len(c.byHash) }

// Bytes estimates the memory that the texts and their entries take.
func (c *Cache[V]) Bytes() int { return c.bytes }

// Peek returns the value of a script, and does not change the cache.
func (c *Cache[V]) Peek(hash []byte) (value V, found bool) {
	if e := c.byHash[string(hash)]; e != nil {
		return e.Value.(*entry[V]).value, true
	}
	return value, false
}

// Use returns the value of a script, and makes it the most recently used one.
func (c *Cache[V]) Use(hash []byte) (value V, found bool) {
	if e := c.byHash[string(hash)]; e != nil {
		c.order.MoveToBack(e)
		return e.Value.(*entry[V]).value, true
	}
	return value, false
}

// Add makes a script the most recently used one. A script that is already cached keeps its value.
func (c *Cache[V]) Add(hash string, value V, textBytes int) {
	if e := c.byHash[hash]; e != nil {
		c.order.MoveToBack(e)
		return
	}
	if c.byHash == nil {
		c.byHash = map[string]*list.Element{}
	}
	c.byHash[hash] = c.order.PushBack(&entry[V]{hash, value, textBytes + entryBytes})
	c.bytes += textBytes + entryBytes
}

// Remove removes a script if it is cached.
func (c *Cache[V]) Remove(hash []byte) {
	if e := c.byHash[string(hash)]; e != nil {
		c.remove(e)
	}
}

func (c *Cache[V]) remove(e *list.Element) {
	held := c.order.Remove(e).(*entry[V])
	delete(c.byHash, held.hash)
	c.bytes -= held.bytes
}

// Trim evicts scripts until Bytes is within the limit.
func (c *Cache[V]) Trim(limit int) {
	for c.bytes > limit {
		c.remove(c.order.Front())
	}
}

// All returns the hashes and values in the order of eviction.
func (c *Cache[V]) All() iter.Seq2[string, V] {
	return func(yield func(string, V) bool) {
		for e := c.order.Front(); e != nil; e = e.Next() {
			if held := e.Value.(*entry[V]); !yield(held.hash, held.value) {
				return
			}
		}
	}
}
