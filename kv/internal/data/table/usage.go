package table

import (
	"encoding/binary"

	"github.com/understudy-kv/understudy/kv/eviction"
)

// While a policy evicts keys, a table keeps a mark for each record that may be evicted. The mark says how much the key
// is used: see rank.go. Marks lie beside the records, so they take no memory without a policy, and a search for victims
// reads no records. They are estimates that differ between replicas, and no replicated result may depend on them.

// A Tracker is what the tables of one store share under one setting of eviction.
type Tracker struct {
	// Now is the time in milliseconds of Unix time.
	Now int64

	setting eviction.Setting
	order   eviction.Order
	draws   uint64 // seeds the next random number
	reads   []byte // see [Tracker.TakeReads]
}

// NewTracker returns the tracker for a setting that has a policy.
func NewTracker(setting eviction.Setting, now int64) *Tracker {
	return &Tracker{Now: now, setting: setting, order: setting.Policy.Order()}
}

const (
	// readBytes is the length of an encoded read: the number of a database, and the [Hash] of a key.
	readBytes = 5
	// MaxReadsBytes limits the encoded reads that a tracker collects. It drops further reads.
	MaxReadsBytes = readBytes << 14
)

// TakeReads returns the reads that have changed a mark noticeably since the last call, for [Tracker.AddReads] at the
// other replicas.
func (k *Tracker) TakeReads() (encoded []byte) {
	encoded, k.reads = k.reads, nil
	return encoded
}

// AddReads counts the reads that another replica has answered. Tables holds the table of each database, or nil.
func (k *Tracker) AddReads(encoded []byte, tables []*Table) {
	for ; len(encoded) >= readBytes; encoded = encoded[readBytes:] {
		db := int(encoded[0])
		if db >= len(tables) || tables[db] == nil || tables[db].usage == nil {
			continue
		}
		t := tables[db]
		id := t.byHash[binary.LittleEndian.Uint32(encoded[1:])]
		if mark := t.markOf(id); *mark != 0 {
			*mark = k.afterRemoteRead(*mark)
		}
	}
}

// A usage holds the marks of one table.
type usage struct {
	*Tracker
	db    uint8
	pages []*markPage // nil for a page of records that has never had a mark
	// markedPages is the number of pages that [Table.MarkPages] has visited. Records in later pages may lack their marks.
	markedPages int
	keys, bytes int    // the number and the memory of the records that have a mark
	hand        int    // the page at which the last sample ended
	noMark      uint32 // always zero
}

// A markPage holds the marks of one page of records. A mark is zero unless its record may be evicted.
type markPage struct {
	count uint32
	marks [pageRecords]uint32
}

// MarkPages makes the table keep marks for a tracker, or none if the tracker is nil. Existing records get their marks in
// steps. MarkPages visits up to the given number of pages, and returns how many of them it did not need.
func (t *Table) MarkPages(k *Tracker, db uint8, pages int) (left int) {
	if k == nil || !k.setting.CoversDatabase(db) {
		t.usage = nil
		return pages
	}
	if t.usage == nil || t.usage.Tracker != k {
		t.usage = &usage{Tracker: k}
	}
	u := t.usage
	u.db = db
	for ; pages > 0 && u.markedPages < len(t.pages); pages-- {
		for i := range pageRecords {
			t.markExisting(recordID(u.markedPages*pageRecords + i))
		}
		u.markedPages++
	}
	return pages
}

// markExisting gives a record that has no mark yet the mark of its last write, if it may be evicted.
func (t *Table) markExisting(id recordID) {
	r := t.at(id)
	if r.Version == 0 || t.usage.markAt(id) != 0 || !t.usage.covers(r) {
		return
	}
	if isHeld := t.snapshot != nil && t.Get([]byte(r.Key)) != r; !isHeld {
		t.usage.add(id, r, t.usage.ofOldRecord(r))
	}
}

// Evictable returns the number and the memory of the keys that may be evicted. It is too low until all pages are marked.
func (t *Table) Evictable() (keys, bytes int) {
	if t.usage == nil {
		return 0, 0
	}
	return t.usage.keys, t.usage.bytes
}

// HasMarks reports whether the table keeps marks.
func (t *Table) HasMarks() bool { return t.usage != nil }

// Use is [Table.Get] for a table that keeps marks, and counts as a use of the key. Other replicas do not see a read, so it
// is collected for them.
func (t *Table) Use(key []byte, isRead bool) *Record {
	u, id := t.usage, t.idOf(key)
	if id == pivot {
		return nil
	}
	if mark := t.markOf(id); *mark != 0 {
		var noticeable bool
		*mark, noticeable = u.afterUse(*mark)
		if noticeable && isRead && len(u.reads) < MaxReadsBytes {
			u.reads = binary.LittleEndian.AppendUint32(append(u.reads, u.db), Hash(key))
		}
	}
	return t.at(id)
}

// idOf returns the ID of a key's record, or pivot.
func (t *Table) idOf(key []byte) recordID {
	if id, found := t.byHash[Hash(key)]; found && t.at(id).Key == string(key) {
		return id
	}
	return t.collided[string(key)]
}

// markOf returns the place of a record's mark, even if MarkPages has not reached the record. The caller may change the
// mark unless it is zero.
func (t *Table) markOf(id recordID) *uint32 {
	u := t.usage
	if int(id/pageRecords) >= u.markedPages {
		t.markExisting(id)
	}
	if u.markAt(id) == 0 {
		return &u.noMark
	}
	return &u.pages[id/pageRecords].marks[id%pageRecords]
}

func (u *usage) covers(r *Record) bool { return u.setting.Covers(u.db, r.Key, r.Expires != 0) }

func (u *usage) markAt(id recordID) uint32 {
	if page := int(id / pageRecords); page < len(u.pages) && u.pages[page] != nil {
		return u.pages[page].marks[id%pageRecords]
	}
	return 0
}

// add gives a mark to a record that has none.
func (u *usage) add(id recordID, r *Record, mark uint32) {
	for int(id/pageRecords) >= len(u.pages) {
		u.pages = append(u.pages, nil)
	}
	page := &u.pages[id/pageRecords]
	if *page == nil {
		*page = new(markPage)
	}
	(*page).count++
	(*page).marks[id%pageRecords] = mark
	u.keys, u.bytes = u.keys+1, u.bytes+r.MemoryBytes()
}

// remove takes the mark from a record before the record is changed or deleted. It returns the mark, or zero.
func (u *usage) remove(id recordID, r *Record) (mark uint32) {
	mark = u.markAt(id)
	if mark != 0 {
		page := u.pages[id/pageRecords]
		page.count--
		page.marks[id%pageRecords] = 0
		u.keys, u.bytes = u.keys-1, u.bytes-r.MemoryBytes()
	}
	return mark
}

// A markedWrite is a change of a record's size or expiry that is in progress.
type markedWrite struct {
	id   recordID
	mark uint32
}

// beginWrite and endWrite enclose every change of a record. A record of a [Filler] is not indexed, but its table has no
// marks yet.
func (t *Table) beginWrite(r *Record) markedWrite {
	if t.usage == nil {
		return markedWrite{}
	}
	return t.unmark(r)
}

func (t *Table) unmark(r *Record) markedWrite {
	id := t.idOf([]byte(r.Key))
	return markedWrite{id, t.usage.remove(id, r)}
}

func (t *Table) endWrite(w markedWrite) {
	if w.id != pivot {
		t.remark(w)
	}
}

func (t *Table) remark(w markedWrite) {
	if u, r := t.usage, t.at(w.id); u.covers(r) {
		u.add(w.id, r, u.afterWrite(w.mark, r))
	}
}
