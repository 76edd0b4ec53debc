package resp

import (
	"cmp"

	"github.com/understudy-kv/understudy/kv/redis"
)

// A keySpec says where some keys of a command are, in the notation of Redis 7.
type keySpec struct {
	access      redis.Access // zero for a shard channel
	begin, find keySearch
}

type keySearch struct {
	kind   string
	fields []any // names, each followed by a string or an int
}

var unknownSearch = keySearch{kind: "unknown"}

func atIndex(i int) keySearch { return keySearch{"index", []any{"index", i}} }

func afterKeyword(word string, from int) keySearch {
	return keySearch{"keyword", []any{"keyword", word, "startfrom", from}}
}

func keyRange(last, step, limit int) keySearch {
	return keySearch{"range", []any{"lastkey", last, "keystep", step, "limit", limit}}
}

func (c *command) sorts() bool { return c.isNamedIn("sort sort_ro") }

// routedKeys returns the arguments by which a cluster library chooses a node, although any node serves any shard channel.
func (c *command) routedKeys() redis.KeySpec {
	if c.isNamedIn("ssubscribe sunsubscribe") {
		return redis.KeySpec{First: 1, Last: -1, Step: 1}
	}
	return c.Keys
}

func (c *command) keySpecs() (specs []keySpec) {
	keys, others, oneKey := c.routedKeys(), cmp.Or(c.OtherAccess, c.Access), keyRange(0, 1, 0)
	add := func(access redis.Access, begin, find keySearch) { specs = append(specs, keySpec{access, begin, find}) }
	if keys.First > 0 && (others != c.Access || keys.Last == keys.First) {
		add(c.Access, atIndex(keys.First), oneKey)
		keys.First++
	}
	switch {
	case keys.Last < 0:
		add(others, atIndex(keys.First), keyRange(keys.Last, keys.Step, 0))
	case keys.First > 0 && keys.Last >= keys.First:
		add(others, atIndex(keys.First), keyRange(keys.Last-keys.First, keys.Step, 0))
	}
	if c.sorts() { // the keys of its patterns
		add(redis.Reads, unknownSearch, unknownSearch)
	}
	switch {
	case keys.CountAt > 0:
		add(others, atIndex(keys.CountAt), keySearch{"keynum", []any{"keynumidx", 0, "firstkey", 1, "keystep", keys.CountedStep()}})
	case keys.Streams: // the shortest form ends with STREAMS, a key and an ID
		add(others, afterKeyword("STREAMS", -c.Arity-3), keyRange(-1, 1, 2))
	case keys.Store && c.sorts():
		add(others, unknownSearch, unknownSearch)
	case keys.Store:
		add(others, afterKeyword("STORE", -c.Arity), oneKey)
		add(others, afterKeyword("STOREDIST", -c.Arity), oneKey)
	}
	return specs
}

func (r *request) encodeKeySpecs(c *command) {
	w, specs := &r.out, c.keySpecs()
	w.Array(len(specs))
	for _, spec := range specs {
		flags := []string{"not_key"}
		if c.Group != "pubsub" {
			flags = keyFlags(spec.access)
		}
		w.Map(3)
		w.Text("flags")
		r.encodeNames(flags)
		w.Text("begin_search")
		r.encodeKeySearch(spec.begin)
		w.Text("find_keys")
		r.encodeKeySearch(spec.find)
	}
}

func (r *request) encodeKeySearch(s keySearch) {
	w := &r.out
	w.Map(2)
	w.Text("type")
	w.Text(s.kind)
	w.Text("spec")
	w.Map(len(s.fields) / 2)
	for _, field := range s.fields {
		if n, isNumber := field.(int); isNumber {
			w.Integer(int64(n))
		} else {
			w.Text(field.(string))
		}
	}
}
