package importer

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/internal/data/rdb"
	"github.com/understudy-kv/understudy/kv/internal/level"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
)

// A loader counts the items of a file, snapshot or scan, writes their keys, and collects their function libraries.
type loader struct {
	tally     *tally
	selection Selection
	writer    destination // nil to write nothing
	// validateOnly saves the work of building collections, which writing and the memory estimate need.
	validateOnly bool
	// visit, unless nil, sees each key first, and reports whether it belongs to the import.
	visit func(*rdb.Item) bool
	// claim, unless nil, sees each key that is about to be counted and written, and can end the import.
	claim func(*rdb.Item) error
	// ifAOF, unless nil, is the error for data that declares itself the beginning of an append-only file.
	ifAOF error
	// slots, unless nil, receives the slot of each key, even if that is not selected.
	slots *slotSet

	aux       map[string]string // the auxiliary fields that matter here
	libraries libraryTexts
	started   bool
	lastDB    int
	lastKey   []byte // the key to which KeyDB's auxiliary fields belong
}

// A destination is a writer, a replacer or a keeper.
type destination interface {
	writeKey(*rdb.Item) error
	flush() error
}

// newLoader returns a loader that writes with w, unless w is nil.
func (im *Importer) newLoader(w *writer) *loader {
	l := &loader{tally: &im.tally, selection: im.options.Selection, libraries: libraryTexts{}}
	switch {
	case w == nil:
	case im.options.KeepExisting:
		l.writer = im.newKeeper(w)
	case im.wasEmpty && l.selection.isEverything():
		l.writer = w
	default:
		l.writer = replacer{im, w}
	}
	return l
}

// isFromRedis reports whether the RDB data that was read is not a backup of Understudy, which has a time but names no server.
func (l *loader) isFromRedis() bool {
	return l.aux["ctime"] == "" || l.aux["redis-ver"]+l.aux["valkey-ver"] != ""
}

const readBufferBytes = 256 << 10

// readRDB loads an RDB file and leaves the bytes after it in the reader. It never stops within a key, and it returns
// once the cluster has answered every write.
func (l *loader) readRDB(ctx context.Context, in *bufio.Reader) (end int64, err error) {
	r := rdb.NewReader(in)
	r.CheckOnly, l.aux = l.validateOnly, map[string]string{}
	for err == nil && ctx.Err() == nil {
		var it *rdb.Item
		if it, err = r.Next(); err == nil {
			err = l.load(it)
		}
	}
	if r.IsNewer() && err == io.EOF {
		l.tally.warn(fmt.Sprintf("The data has RDB version %d, but this release knows only the versions up to %d. It was read because "+
			"it uses no newer encoding.", r.Version(), rdb.NewestVersion))
	}
	switch {
	case err == io.EOF && !r.Checksummed():
		l.tally.warn("The data has no checksum, so damage within a value cannot be detected.")
		fallthrough
	case err == io.EOF:
		err = nil
	case ctx.Err() != nil:
		err = ErrInterrupted
	}
	l.tally.update(func(report *Report) {
		report.RDBVersion = r.Version()
		report.Server = cmp.Or(report.Server, serverName(l.aux["redis-ver"], l.aux["valkey-ver"]))
	})
	return r.Offset(), cmp.Or(l.flush(), err)
}

func (l *loader) flush() error {
	if l.writer == nil {
		return nil
	}
	return l.writer.flush()
}

// load takes one item.
func (l *loader) load(it *rdb.Item) error {
	if it.Kind == rdb.Aux {
		name, value := string(it.Key), it.Value.Chunks[0]
		beginsAOF := (name == "aof-base" || name == "aof-preamble") && string(value) == "1"
		if beginsAOF && l.ifAOF != nil {
			return l.ifAOF
		}
		switch name {
		case "redis-ver", "valkey-ver", "repl-stream-db", "aof-base", "ctime":
			l.aux[name] = string(value)
		case "keydb-subexpire-when":
			if l.selection.has(l.lastDB, l.lastKey) {
				l.tally.omit(memberDeadline, l.lastDB, l.lastKey)
			}
		}
		return nil
	}
	if it.IsKey {
		l.lastDB, l.lastKey = it.DB, append(l.lastKey[:0], it.Key...)
	}
	if it.IsKey && l.slots != nil {
		l.slots[ring.Slot(it.Key)] = true
	}
	if !it.IsKey && !l.selection.isEverything() {
		return nil
	}
	if it.Kind == rdb.Library {
		l.libraries.add(it.Value.Chunks[0])
		return nil
	}
	if !l.selection.has(it.DB, it.Key) {
		l.tally.update(func(r *Report) { r.NotSelected++ })
		return nil
	}
	if it.IsKey && l.visit != nil && !l.visit(it) {
		return nil
	}
	if it.ExpiresAt != 0 && it.ExpiresAt < l.tally.clusterTime(time.Now()) {
		l.tally.update(func(r *Report) { r.Expired++ })
		return nil
	}
	if !l.tally.admit(it) {
		return nil
	}
	if l.claim != nil {
		if err := l.claim(it); err != nil {
			return err
		}
	}
	l.tally.addKey(it)
	if l.writer == nil {
		return nil
	}
	if !l.started {
		l.started = true
		l.tally.update(func(r *Report) { r.Started = true })
	}
	return l.writer.writeKey(it)
}

// isTooLong reports whether the cluster refuses keys of a length.
func (t *tally) isTooLong(keyBytes int) bool {
	return keyBytes > store.MaxKeyBytes || (t.onlyShortKeys && keyBytes > level.ShortKeyBytes)
}

// admit reports whether an item is a key that the cluster can hold, and notes whatever is left out.
func (t *tally) admit(it *rdb.Item) bool {
	what := it.What
	switch {
	case what == emptyCollection:
		t.warn("Collections without elements were dropped, as Redis drops them.")
		return false
	case it.Kind == rdb.Skipped:
	case it.DB >= store.Databases:
		what = highDatabase
	case len(it.Key) > store.MaxKeyBytes:
		what = "key whose name exceeds 256 KiB"
	case t.isTooLong(len(it.Key)):
		what = fmt.Sprintf("key whose name exceeds 16 KiB, which needs feature level %d", store.LimitsLevel)
	case it.Type == collection.None && it.Longest > store.MaxLongBytes:
		what = "string that exceeds 512 MiB"
	case it.Type != collection.None && it.Longest > store.MaxLargeValueBytes:
		what = "collection with an element that exceeds 64 MiB"
	default:
		if s, is := it.Value.Collection.(*collection.Stream); is {
			what = streamLimit(s)
		}
	}
	if what != "" {
		t.omit(what, it.DB, it.Key)
		return false
	}
	for _, part := range it.Lost {
		t.omit(partOfKey+part, it.DB, it.Key)
	}
	return true
}

// These descriptions of omitted data match the wording of package rdb.
const (
	highDatabase    = "key in a database above 15"
	emptyCollection = "empty collection"
	partOfKey       = "part of a key: "
	memberDeadline  = partOfKey + "expiry time of a member (KeyDB's EXPIREMEMBER)"
)

// decodeDump turns the reply to DUMP into an item.
func decodeDump(k dbKey, payload []byte, deadline int64) *rdb.Item {
	it, err := rdb.ReadPayload(payload, rdb.Meter{})
	if unsupported, is := errors.AsType[*rdb.UnsupportedError](err); is {
		it.Kind, it.What = rdb.Skipped, unsupported.What
	} else if err != nil {
		it.Kind, it.What = rdb.Skipped, "key whose DUMP cannot be decoded: "+err.Error()
	}
	it.DB, it.Key, it.IsKey, it.ExpiresAt = k.db, []byte(k.name), true, deadline
	return &it
}

// fieldDeadlines returns the span of a hash's deadlines, and zero for any other value.
func fieldDeadlines(c collection.Collection) (s span) {
	if hash, is := c.(*collection.Hash); is && hash.FirstDeadline() != 0 {
		for field := range hash.Elements(0) {
			if at := hash.Deadline([]byte(field)); at != 0 {
				s = s.with(at)
			}
		}
	}
	return s
}

func fieldDeadlinesInPayload(payload []byte) span {
	return fieldDeadlines(decodeDump(dbKey{}, payload, 0).Value.Collection)
}

// A countingReader adds the bytes that it reads to a counter.
type countingReader struct {
	io.Reader
	bytes *atomic.Int64
}

func (r countingReader) Read(b []byte) (int, error) {
	n, err := r.Reader.Read(b)
	r.bytes.Add(int64(n))
	return n, err
}
