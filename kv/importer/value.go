package importer

import (
	"bytes"
	"slices"
	"strconv"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/internal/data/rdb"
	"github.com/understudy-kv/understudy/kv/store"
)

// A value of up to wholeBytes is written by one operation. A larger one is built in pieces of about pieceBytes, so that
// it neither exceeds the limits of a command nor holds up its partition.
const wholeBytes, pieceBytes = 1 << 20, 128 << 10

func isSmall(it *rdb.Item) bool {
	if c := it.Value.Collection; c != nil {
		return c.Bytes() <= wholeBytes
	}
	return it.Longest <= wholeBytes
}

// writeKey queues the operations that replace a key. The first one discards the old value, so a repeated import never
// appends to it. It keeps none of the item's memory.
func (w *writer) writeKey(it *rdb.Item) error {
	k := keyWriter{w, uint8(it.DB), bytes.Clone(it.Key)}
	switch c := it.Value.Collection; {
	case !isSmall(it):
		k.writeInPieces(it)
	case c == nil:
		op := store.Op{Kind: store.Put, DB: k.db, Key: k.key, Value: bytes.Clone(it.Value.Chunks[0]), ExpiresAt: it.ExpiresAt}
		if it.ExpiresAt != 0 {
			op.Kind = store.PutExpiring
		}
		w.add(op)
	default:
		k.restore(c, it.ExpiresAt)
	}
	return w.endKey(k.key)
}

// A keyWriter writes one key. Its methods return no error, because its destination remembers the first failure.
type keyWriter struct {
	to  interface{ queue(store.Op) } // a writer or a transaction
	db  uint8
	key []byte
}

// next queues an operation on the key.
func (k keyWriter) next(op store.Op) {
	op.DB, op.Key = k.db, k.key
	k.to.queue(op)
}

func (k keyWriter) command(name string, args ...[]byte) [][]byte {
	return append([][]byte{[]byte(name), k.key}, args...)
}

func (k keyWriter) do(args [][]byte) { k.next(store.Op{Kind: store.Do, Args: args}) }

func decimal(n int64) []byte { return strconv.AppendInt(nil, n, 10) }

func (k keyWriter) restore(c collection.Collection, deadline int64) {
	k.do(k.command("restore", decimal(deadline), rdb.Payload(rdb.Value{Collection: c}), []byte("replace"), []byte("absttl")))
}

// writeInPieces writes the deadline last. Otherwise the key could expire midway, and the remaining pieces would stay
// for ever.
func (k keyWriter) writeInPieces(it *rdb.Item) {
	k.writeValue(it.Value)
	if it.ExpiresAt != 0 {
		k.do(k.command("pexpireat", decimal(it.ExpiresAt)))
	}
}

func (k keyWriter) writeValue(v rdb.Value) {
	if s, is := v.Collection.(*collection.Stream); is {
		k.writeStream(s)
		return
	}
	k.next(store.Op{Kind: store.Delete})
	switch c := v.Collection.(type) {
	case nil:
		for piece := range slices.Chunk(v.Chunks[0], wholeBytes) {
			k.next(store.Op{Kind: store.Append, Long: true, Value: bytes.Clone(piece)})
		}
	case *collection.List:
		k.writeElements("rpush", c)
	case *collection.Set:
		k.writeElements("sadd", c)
	case *collection.SortedSet:
		k.writeElements("zadd", c)
	case *collection.Hash:
		k.writeElements("hset", c)
		k.writeFieldDeadlines(c)
	}
}

func (k keyWriter) writeElements(command string, c collection.Collection) {
	const argumentBytes = 32
	args, size := k.command(command), 0
	for name, value := range c.Elements(0) {
		switch c.Type() {
		case collection.SortedSetType:
			args = append(args, strconv.AppendFloat(nil, collection.Score(value), 'g', -1, 64), []byte(name))
		case collection.HashType:
			args = append(args, []byte(name), []byte(value))
		default:
			args = append(args, []byte(name))
		}
		if size += argumentBytes + len(name) + len(value); size >= pieceBytes {
			k.do(args)
			args, size = k.command(command), 0
		}
	}
	if size > 0 {
		k.do(args)
	}
}

func (k keyWriter) writeFieldDeadlines(h *collection.Hash) {
	const latest = 1<<46 - 1 // the latest deadline that HPEXPIREAT accepts, in the year 4199
	if h.FirstDeadline() == 0 {
		return
	}
	for name := range h.Elements(0) {
		if field := []byte(name); h.Deadline(field) != 0 {
			k.do(k.command("hpexpireat", decimal(min(h.Deadline(field), latest)), []byte("fields"), decimal(1), field))
		}
	}
}

// A stream with up to maxRestoredPending pending entries has them restored together with its groups. Beyond that they
// are claimed one by one, which resets the idle times of their consumers.
const maxRestoredPending = 200_000

// writeStream restores the groups first and then adds the entries, because no command can make an entry pending that
// has been deleted or trimmed.
func (k keyWriter) writeStream(s *collection.Stream) {
	groups := groupsOf(s)
	k.restore(groups, 0)
	for e := range s.Entries(collection.StreamID{}) {
		args := k.command("xadd", e.ID.AppendTo(nil))
		for name, value := range e.Fields() {
			args = append(args, []byte(name), []byte(value))
		}
		k.do(args)
	}
	h := s.Header()
	k.do(k.command("xsetid", h.LastID.AppendTo(nil), []byte("entriesadded"), decimal(max(h.Added, int64(s.Length()))),
		[]byte("maxdeletedid"), h.MaxDeletedID.AppendTo(nil)))
	for g := range s.Groups() {
		restored, _ := groups.Group(g.Name)
		for p := range s.PendingEntries(g, collection.StreamID{}) {
			if _, found := groups.Pending(restored, p.ID); !found {
				k.do(k.command("xclaim", words(g.Name, s.Owner(g, p), "0", p.ID.String(), "time", string(decimal(p.DeliveredAt)),
					"retrycount", string(decimal(p.Deliveries)), "force", "justid")...))
			}
		}
	}
}

// groupsOf returns a stream without entries that has the groups and consumers of s, and the pending entries that are
// restored with them.
func groupsOf(s *collection.Stream) *collection.Stream {
	pending := 0
	for g := range s.Groups() {
		pending += s.PendingCount(g)
	}
	groups := new(collection.Stream)
	for g := range s.Groups() {
		groups.SetGroup(collection.Group{Name: g.Name, LastID: g.LastID, Read: g.Read})
		group, _ := groups.Group(g.Name)
		for c := range s.Consumers(g) {
			consumer := collection.Consumer{Name: c.Name, SeenAt: c.SeenAt, ActiveAt: c.ActiveAt}
			groups.SetConsumer(group, &consumer)
			for p := range s.OwnedEntries(g, c, collection.StreamID{}) {
				if _, claimable := s.Entry(p.ID); !claimable || pending <= maxRestoredPending {
					groups.SetPending(group, consumer, p)
				}
			}
		}
	}
	return groups
}

// streamLimit names the limit that keeps a stream from being written, or returns an empty string.
func streamLimit(s *collection.Stream) string {
	if s.Bytes() <= store.MaxLargeValueBytes/2 {
		return ""
	}
	for e := range s.Entries(collection.StreamID{}) {
		size := 0
		for name, value := range e.Fields() {
			size += len(name) + len(value)
		}
		if size > store.MaxLargeValueBytes {
			return "stream with an entry that exceeds 64 MiB"
		}
	}
	if len(rdb.Payload(rdb.Value{Collection: groupsOf(s)})) > store.MaxLargeValueBytes {
		return "stream whose consumers and deleted pending entries exceed 64 MiB"
	}
	return ""
}
