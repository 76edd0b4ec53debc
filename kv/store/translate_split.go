package store

import (
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/raft/field"
)

// Split divides the operations of a [redis.Splittable] command by the partitions of their keys. The results of the
// parts go to [Translation.Join].
func (t *Translation) Split(partitionOf func(key []byte) int) (parts [][]Op) {
	partIn := map[int]uint16{}
	place := func(key []byte) uint16 {
		partition := partitionOf(key)
		part, known := partIn[partition]
		if !known {
			part = uint16(len(parts))
			partIn[partition], parts = part, append(parts, nil)
		}
		t.partOf = append(t.partOf, part)
		return part
	}
	whole := &t.Ops[0]
	if whole.Kind != Do {
		for i := range t.Ops {
			part := place(t.Ops[i].Key)
			parts[part] = append(parts[part], t.Ops[i])
		}
		return parts
	}
	t.partOf = make([]uint16, 0, len(whole.Args)-1)
	for _, key := range whole.Args[1:] {
		part := place(key)
		if parts[part] == nil {
			parts[part] = []Op{{Kind: Do, DB: whole.DB, Key: key, Args: [][]byte{whole.Args[0]}, RESP3: whole.RESP3}}
		}
		parts[part][0].Args = field.Push(parts[part][0].Args, key, nil)
	}
	t.render = renderParts
	return parts
}

// Join turns the results of the parts, which it consumes, into the results for [Translation.Render].
func (t *Translation) Join(parts [][]Result) (results []Result) {
	if t.Ops[0].Kind == Do {
		for _, part := range parts {
			results = append(results, part[0])
		}
		return results
	}
	results = make([]Result, len(t.partOf))
	for i, part := range t.partOf {
		results[i], parts[part] = parts[part][0], parts[part][1:]
	}
	return results
}

// renderParts combines the replies that partitions have written: it adds counts, and puts values into the order of
// their keys.
func renderParts(w *reply.Writer, t *Translation, results []Result) {
	var sum int64
	items := make([][]byte, len(results))
	for i := range results {
		if results[i].Code != OK {
			renderEncoded(w, t, results[i:])
			return
		}
		var first reply.Value
		first, items[i], _ = reply.First(results[i].Value) // a store writes only valid replies
		n, _ := redis.ParseInt(first.Text)
		sum += n
	}
	if t.command.Name != "mget" {
		w.Integer(sum)
		return
	}
	w.Array(len(t.partOf))
	for _, part := range t.partOf {
		size, _ := reply.Size(items[part])
		w.Buf, items[part] = field.AppendLong(w.Buf, items[part][:size], nil), items[part][size:]
	}
}
