package check

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
)

// A Store is the state machine of a partition.
type Store interface {
	Apply(raft.Entry) []byte
	Read(query []byte, now raft.Stamp) []byte
	ReadDirect(query any, now raft.Stamp) bool
}

// A listingStore is a [Store] that lists its keys. A cluster whose partition count changes needs such stores.
type listingStore interface {
	Items() iter.Seq[*store.Item]
}

// A replay is a private replica of a partition, which the checks can examine without disturbing the run. It applies the
// log only when a step is checked, so it costs little in a run without rounds.
type replay struct {
	store  Store
	behind []raft.Entry
}

func (r *replay) items() iter.Seq[*store.Item] { return r.store.(listingStore).Items() }

func (r *replay) catchUp() {
	for _, e := range r.behind {
		r.store.Apply(e)
	}
	r.behind = r.behind[:0]
}

func (r *replay) read(ops ...store.Op) store.Reply {
	reply, _ := store.DecodeReply(r.store.Read(store.Command{Ops: ops}.AppendTo(nil), 0))
	return reply
}

// try runs operations in a scratch store, which ignores locks.
func (r *replay) try(h store.StepHeader, ops []store.Op) []store.Result {
	h.Committed = store.StepID{Attempt: 1} // no step has this ID
	reply := r.read(append([]store.Op{h.Op(store.Try)}, ops...)...)
	if len(reply.Results) != 1+len(ops) {
		panic(fmt.Sprintf("a store answered %v to a try of %v", reply, ops))
	}
	return reply.Results
}

// clock returns the time by which the store expires keys, in milliseconds.
func (r *replay) clock() int64 { return r.try(store.StepHeader{}, nil)[0].Number }

// A location is a key in a database.
type location struct {
	db  uint8
	key string
}

func (l location) String() string { return fmt.Sprintf("%q of database %d", l.key, l.db) }

// maxLocations limits how many keys of one step are examined.
const maxLocations = 64

// locationsOf returns the first keys of some operations. Beyond the limit it returns those that are watched anyway,
// because their changes have to be explained.
func locationsOf(ops []store.Op, watched ...location) (keys []location) {
	for _, op := range ops {
		for key := range op.Keys() {
			for _, db := range []uint8{op.DB, targetDatabase(op)} {
				l := location{db, string(key)}
				if (len(keys) < maxLocations || slices.Contains(watched, l)) && !slices.Contains(keys, l) {
					keys = append(keys, l)
				}
			}
		}
	}
	return keys
}

// targetDatabase returns the database to which MOVE or COPY writes. For other operations it is their own.
func targetDatabase(op store.Op) uint8 {
	var number []byte
	switch {
	case op.Kind != store.Do:
	case bytes.EqualFold(op.Args[0], []byte("MOVE")) && len(op.Args) == 3:
		number = op.Args[2]
	case bytes.EqualFold(op.Args[0], []byte("COPY")):
		for i := 3; i+1 < len(op.Args); i++ {
			if bytes.EqualFold(op.Args[i], []byte("DB")) {
				number = op.Args[i+1]
			}
		}
	}
	if db, err := strconv.ParseUint(string(number), 10, 8); err == nil && db < store.Databases {
		return uint8(db)
	}
	return op.DB
}

// contents holds the values of some keys with their expiry, as [store.Export] returns them. An absent key maps to the
// empty string. A key whose content is unknown, for example because it is too long, is not in the map.
type contents map[location]string

// contentsOf returns what some keys hold now. A locked key is returned even if its time has passed.
func (r *replay) contentsOf(keys []location) contents {
	return r.effectOf(store.StepHeader{}, nil, nil, keys)
}

// effectOf returns what some keys would hold after the writes of a step. It returns nothing if the scratch store does
// not reproduce the results of the dry run, since it has a smaller budget and only copies of the keys.
func (r *replay) effectOf(h store.StepHeader, step []store.Op, dry []store.Result, keys []location) contents {
	var ops []store.Op
	var want []store.Result
	for i, op := range step {
		if op.IsWrite() {
			ops, want = append(ops, op), append(want, dry[i])
		}
	}
	for _, l := range keys {
		ops = append(ops, store.Op{Kind: store.Export, DB: l.db, Key: []byte(l.key)})
	}
	c, results := contents{}, r.try(h, ops)[1:]
	for i := range want {
		if got := results[i]; got.Code != want[i].Code || string(got.Value) != string(want[i].Value) {
			return c
		}
	}
	for i, result := range results[len(want):] {
		if result.Code == store.OK || result.Code == store.Absent {
			c[keys[i]] = string(result.Value)
		}
	}
	return c
}

// differFrom returns the first of the keys that is known to have a different content in other. Unless now is zero, data
// that has expired by then may be missing.
func (c contents) differFrom(other contents, keys []location, now int64) (key location, differs bool) {
	for _, key := range keys {
		a, knowsA := c[key]
		b, knowsB := other[key]
		if !knowsA || !knowsB || a == b {
			continue
		}
		if now == 0 || !((isGone(a, now) && isGone(b, now)) || hasExpiringFields(a) || hasExpiringFields(b)) {
			return key, true
		}
	}
	return location{}, false
}

// applyCountingReturns applies an entry, and returns how many unconfirmed elements it has returned to their lists.
func (r *replay) applyCountingReturns(e raft.Entry) int {
	total := func() uint64 {
		if state, ok := r.store.(interface{ Summary() message.Summary }); ok {
			return state.Summary().Redelivered
		}
		return 0
	}
	before := total()
	r.store.Apply(e)
	return int(total() - before)
}

// acceptReturns takes the lists from after that have only grown at their ends, by at most the returned elements in all. Like
// expiry, redelivery happens at the beginning of any entry.
func (c contents) acceptReturns(after contents, keys []location, returned int) {
	for _, key := range keys {
		old, oldLength := listIn(c[key])
		grown, length := listIn(after[key])
		if added := length - oldLength; added > 0 && added <= returned && strings.Contains(grown, old) {
			c[key] = after[key]
			returned -= added
		}
	}
}

// listIn returns the encoded elements and the length of a list. For another type, it returns the whole content and zero.
func listIn(content string) (elements string, length int) {
	b := []byte(content)
	_, n := binary.Uvarint(b)
	if content == "" || collection.Type(b[n]) != collection.ListType {
		return content, 0
	}
	for rest := b[n+1:]; len(rest) > 0; length++ {
		size, sizeBytes := binary.Uvarint(rest)
		rest = rest[sizeBytes+int(size)+1:] // an empty value follows each element
	}
	return content[n+1:], length
}

func isGone(content string, now int64) bool {
	expires, _ := binary.Uvarint([]byte(content))
	return content == "" || (expires != 0 && int64(expires) < now)
}

func hasExpiringFields(content string) bool {
	_, n := binary.Uvarint([]byte(content))
	return content != "" && collection.Type(content[n]) == collection.ExpiringHashType
}

// answersReadOf reports whether any kind of read of a key bypasses its lock.
func (r *replay) answersReadOf(l location) bool {
	for _, kind := range []store.Kind{store.Exists, store.Require} {
		op := store.Op{Kind: kind, DB: l.db, Key: []byte(l.key)}
		if r.read(op).Verdict != store.Locked || r.store.ReadDirect(&store.ShortRead{Ops: []store.Op{op}}, 0) {
			return true
		}
	}
	return false
}
