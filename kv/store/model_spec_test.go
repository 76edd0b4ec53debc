package store

import (
	"bytes"
	"maps"
	"math/bits"
	"slices"
	"strconv"
	"strings"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/internal/data/table"
	"github.com/understudy-kv/understudy/kv/reply"
)

// This file specifies the basic operations on Go's own strings, slices and maps, which have no thresholds of size. The differential
// tests compare the meaning of all other commands with Redis.

// A plainValue is the content of a key.
type plainValue struct {
	text    []byte
	list    []string
	fields  map[string]string // of any other collection
	expires int64
}

func liveRecord(s *Store, db uint8, key []byte) *table.Record {
	return s.peek(QualifiedKey(db, string(key)))
}

func plainValueOf(s *Store, db uint8, key []byte) *plainValue {
	r := liveRecord(s, db, key)
	v := &plainValue{fields: map[string]string{}, expires: r.Expiry()}
	switch {
	case r == nil:
	case !r.Value.IsCollection():
		for i := range r.Value.ChunkCount() + 1 {
			v.text = append(v.text, r.Value.Chunk(i)...)
		}
	case r.Value.Type() == collection.ListType:
		for element := range r.Value.Collection().Elements(0) {
			v.list = append(v.list, element)
		}
	default:
		value := visibleValue(r, s.clock)
		maps.Insert(v.fields, value.Collection().Elements(0))
	}
	return v
}

func (v *plainValue) equal(other *plainValue) bool {
	return bytes.Equal(v.text, other.text) && slices.Equal(v.list, other.list) && maps.Equal(v.fields, other.fields)
}

// specify is called before an operation runs. It returns the check of the operation's result and effect.
func (g *modelGroup) specify(s *Store, o Op) (check func(Result)) {
	if o.Kind.is(basic) && !o.Keyless() {
		return g.specifyString(s, o)
	}
	if o.Kind == Clear || o.Kind == Swap {
		return g.specifyDatabases(s, o)
	}
	if o.Kind == Require && o.Version == 1 {
		g.fail("%v has passed", o)
	}
	if o.Kind != Do || o.Key == nil {
		return func(Result) {}
	}
	name, args := string(o.Args[0]), make([]string, len(o.Args)-2)
	for i := range args {
		args[i] = string(o.Args[2+i])
	}
	want, key := plainValueOf(s, o.DB, o.Key), o.Key
	return func(result Result) {
		w := reply.Writer{RESP3: o.RESP3}
		isCopied := name == "copy" && len(args) <= 2 && string(result.Value) == ":1\r\n"
		switch {
		case result.Code != OK:
			return
		case name == "rename" || isCopied:
			key = o.Args[2]
		case name == "restore" && args[0] == "0" && args[1] == g.payload && g.dumped != nil:
			want = g.dumped
		case want.runOnBits(name, args, &w), want.runOnList(name, args, &w), want.runOnFields(name, args, &w):
		case o.IsWrite():
			return
		}
		if w.Buf != nil && !bytes.Equal(result.Value, w.Buf) {
			g.fail("%v returns a wrong reply: %s", o, difference(result.Value, w.Buf))
		}
		if r := liveRecord(s, o.DB, key); r != nil && r.Expires != want.expires {
			g.fail("%v leaves the deadline %d, want %d", o, r.Expires, want.expires)
		}
		if !plainValueOf(s, o.DB, key).equal(want) {
			g.fail("%v leaves a wrong value at %q", o, key)
		}
	}
}

func (g *modelGroup) specifyDatabases(s *Store, o Op) (check func(Result)) {
	want := modelData{}
	for key, r := range dataAt(s, 0) { // any order: each key is independent
		switch db := databaseOf(key.table); {
		case o.Kind == Clear && (db == o.DB || !o.OnlyDB):
			continue
		case o.Kind == Swap && db == o.DB:
			key.table += o.OtherDB - db
		case o.Kind == Swap && db == o.OtherDB:
			key.table += o.DB - db
		}
		want[key] = r
	}
	return func(Result) {
		if wrong := changedKeys(dataAt(s, 0), want); len(wrong) > 0 {
			g.fail("%v leaves wrong values at %v", o, wrong)
		}
	}
}

func (g *modelGroup) specifyString(s *Store, o Op) (check func(Result)) {
	r, m := liveRecord(s, o.DB, o.Key), model{keys: map[string]modelRecord{}}
	if o.Kind == PutExpiring || (r != nil && r.Value.IsCollection()) {
		return func(Result) {}
	}
	if r != nil {
		m.keys[string(o.Key)] = modelRecord{string(plainValueOf(s, o.DB, o.Key).text), max(r.Version, s.swapped[o.DB])}
	}
	return func(result Result) {
		want := m.run(s.stamp, o)
		if a, b := result.appendTo(nil, nil), want.appendTo(nil, nil); !bytes.Equal(a, b) {
			g.fail("%v returns %v, want %v: %s", o, result, want, difference(a, b))
		}
		if got, want := plainValueOf(s, o.DB, o.Key).text, m.keys[string(o.Key)].value; string(got) != want {
			g.fail("%v leaves a wrong value: %s", o, difference(got, []byte(want)))
		}
	}
}

// numberIn parses an argument that the store has accepted. It clamps the result, so that sums do not overflow.
func numberIn(arg string) int {
	n, _ := strconv.Atoi(arg)
	return min(max(n, -1<<30), 1<<30)
}

// runOnBits runs a valid command, and reports whether it knows the command. It need not write the reply.
func (v *plainValue) runOnBits(name string, args []string, w *reply.Writer) (known bool) {
	switch {
	case name == "setbit":
		at, mask := numberIn(args[0])/8, byte(0x80)>>(numberIn(args[0])%8)
		v.text = append(v.text, make([]byte, max(at+1-len(v.text), 0))...)
		w.Count(bits.OnesCount8(v.text[at] & mask))
		v.text[at] = v.text[at]&^mask | mask*byte(numberIn(args[1]))
	case name == "bitcount" && len(args) == 0:
		count := 0
		for _, b := range v.text {
			count += bits.OnesCount8(b)
		}
		w.Count(count)
	default:
		return false
	}
	return true
}

func (v *plainValue) index(arg string) int {
	if strings.HasPrefix(arg, "-") {
		return numberIn(arg) + len(v.list)
	}
	return numberIn(arg)
}

func (v *plainValue) between(first, last string) []string {
	end := min(max(v.index(last)+1, 0), len(v.list))
	return v.list[min(max(v.index(first), 0), end):end]
}

// runOnList is like runOnBits.
func (v *plainValue) runOnList(name string, args []string, w *reply.Writer) (known bool) {
	if name == "lpush" || name == "rpop" {
		slices.Reverse(v.list)
		defer func() { slices.Reverse(v.list) }()
	}
	writeAll := func(elements []string) {
		w.Array(len(elements))
		for _, element := range elements {
			w.Text(element)
		}
	}
	switch isPop := (name == "lpop" || name == "rpop") && len(v.list) > 0; {
	case name == "lpush" || name == "rpush":
		v.list = append(v.list, args...)
		w.Count(len(v.list))
	case isPop && len(args) == 0:
		w.Text(v.list[0])
		v.list = v.list[1:]
	case isPop:
		n := min(numberIn(args[0]), len(v.list))
		writeAll(v.list[:n])
		v.list = v.list[n:]
	case name == "lset":
		v.list[v.index(args[0])] = args[1]
	case name == "ltrim":
		v.list = v.between(args[0], args[1])
	case name == "lrange":
		writeAll(v.between(args[0], args[1]))
	case name == "lrem" && args[0] == "0":
		v.list = slices.DeleteFunc(v.list, func(element string) bool { return element == args[1] })
	case name == "linsert" && args[0] == "before" && slices.Contains(v.list, args[1]):
		v.list = slices.Insert(v.list, slices.Index(v.list, args[1]), args[2])
	default:
		return false
	}
	return true
}

// runOnFields is like runOnBits.
func (v *plainValue) runOnFields(name string, args []string, w *reply.Writer) (known bool) {
	before := len(v.fields)
	switch name {
	case "sadd":
		for _, member := range args {
			v.fields[member] = ""
		}
		w.Count(len(v.fields) - before)
	case "hset":
		for pair := range slices.Chunk(args, 2) {
			v.fields[pair[0]] = pair[1]
		}
		w.Count(len(v.fields) - before)
	case "zadd":
		for pair := range slices.Chunk(args, 2) {
			score, err := strconv.Atoi(pair[0])
			if err != nil || pair[0] == "-0" {
				return false
			}
			var single collection.SortedSet // only to encode the score
			single.Set([]byte(pair[1]), float64(score))
			maps.Insert(v.fields, single.Elements(0))
		}
		w.Count(len(v.fields) - before)
	case "srem", "hdel", "zrem":
		for _, member := range args {
			delete(v.fields, member)
		}
		w.Count(before - len(v.fields))
	case "scard", "hlen", "zcard":
		w.Count(before)
	case "hget":
		if value, found := v.fields[args[0]]; found {
			w.Text(value)
		} else {
			w.Null()
		}
	default:
		return false
	}
	return true
}
