package journal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/field"
)

// The kinds of records.
const (
	headerRecord   = 1
	batchRecord    = 2
	completeRecord = 3
)

// formatVersion is the version of the format that this package reads and writes.
const formatVersion = 3

// lossyFlag in a header means that whole groups may have been lost to damage.
const lossyFlag = 1

// The flags of a change.
const (
	damagedFlag = 1 << iota
	removedFlag
	lostFlag  // only together with damagedFlag
	floorFlag // never together with removedFlag
)

// Size limits for writing.
const (
	// MaxBatchBytes is the maximum size of a record. The underlying log accepts records twice as large.
	MaxBatchBytes = 32 << 20
	// MaxDataBytes is how much data one entry may have.
	MaxDataBytes = MaxBatchBytes - 1<<20
)

// Upper bounds of encoded lengths.
const (
	maxSizeBytes     = 4  // the length prefix of an encoded value
	maxEntryOverhead = 48 // an entry, excluding its data
	maxChangeBytes   = 96 // a change, excluding its snapshot, entries and tombstone
	maxPositionBytes = 64 // a snapshot, excluding its configuration
	maxMemberBytes   = 12 // a member of a configuration
	maxStartBytes    = 32 // a term start of a snapshot
	maxSnapshotBytes = maxPositionBytes + 4*64*maxMemberBytes + raft.MaxTermStarts*maxStartBytes
)

// This fails to compile unless an append with a snapshot and one entry of the maximum size fits in a batch.
const _ uint = MaxBatchBytes - 1 - maxChangeBytes - maxSnapshotBytes -
	maxSizeBytes - maxEntryOverhead - MaxDataBytes

// ErrMalformed is wrapped by the errors for records that this package cannot have written.
var ErrMalformed = errors.New("malformed journal record")

// A Change is one group's part of a record. It is an append or, if Tombstone is not nil, the removal of the group's
// replica. A removal has no Save.
type Change struct {
	Append
	Tombstone *raft.Tombstone
	// before is the term of the entry that precedes Save.Entries. It is zero if they start at index 1 or are empty.
	before raft.Term
}

// appendHeader appends the first record of a generation to b.
func appendHeader(b []byte, generation uint64, lossy bool) []byte {
	b = append(b, headerRecord)
	b = binary.AppendUvarint(b, formatVersion)
	b = binary.AppendUvarint(b, generation)
	if lossy {
		return append(b, lossyFlag)
	}
	return append(b, 0)
}

// appendComplete appends the record that marks the end of the data copied from the previous generation.
func appendComplete(b []byte) []byte { return append(b, completeRecord) }

// appendChange appends one change of a batch to b. It calls appended with each entry and the position after its data.
func appendChange(b []byte, c Change, appended func(e raft.Entry, end int)) []byte {
	b = binary.AppendUvarint(b, uint64(c.Group))
	if c.Tombstone != nil {
		return appendSized(append(b, removedFlag), *c.Tombstone)
	}
	b = append(b, c.flags())
	if f := c.Save.Floor; f.Index > 0 {
		b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(f.Index)), uint64(f.Term))
	}
	b = appendSized(b, voteAndCommit{c.Save.Vote, c.Save.Commit})
	if c.Save.Snapshot.Index > 0 {
		b = appendSized(b, c.Save.Snapshot)
	} else {
		b = append(b, 0, 0, 0, 0)
	}
	return appendEntries(b, c.before, c.Save.Entries, appended)
}

// voteAndCommit encodes the commit index as a further field of the vote, which earlier releases skip.
type voteAndCommit struct {
	vote   raft.Vote
	commit raft.Index
}

const commitField = 3

func (v voteAndCommit) AppendTo(b []byte) []byte {
	return field.AppendNumber(v.vote.AppendTo(b), commitField, uint64(v.commit))
}

func decodeVoteAndCommit(b []byte) (v voteAndCommit, err error) {
	if v.vote, err = raft.DecodeVote(b); err != nil {
		return v, err
	}
	d := field.NewReader(b)
	for d.Next() {
		if d.Number == commitField {
			v.commit = raft.Index(d.Uint())
		}
	}
	return v, d.Err("commit index")
}

// flags returns the flags of a change that is not a removal.
func (c Change) flags() (flags byte) {
	if c.Save.Damaged {
		flags |= damagedFlag
	}
	if c.Lost {
		flags |= damagedFlag | lostFlag
	}
	if c.Save.Floor.Index > 0 {
		flags |= floorFlag
	}
	return flags
}

func appendEntries(b []byte, before raft.Term, entries []raft.Entry, appended func(e raft.Entry, end int)) []byte {
	b = binary.AppendUvarint(b, uint64(len(entries)))
	if len(entries) > 0 {
		b = binary.AppendUvarint(b, uint64(before))
	}
	for _, e := range entries {
		assert(!e.IsReleased(), "an entry is written without its data")
		b = appendSized(b, e)
		appended(e, len(b))
	}
	return b
}

// appendSized appends the encoding of v with a length prefix.
func appendSized[T interface{ AppendTo([]byte) []byte }](b []byte, v T) []byte {
	at := len(b)
	b = v.AppendTo(append(b, 0, 0, 0, 0))
	binary.LittleEndian.PutUint32(b[at:], uint32(len(b)-at-maxSizeBytes))
	return b
}

// sizeOf returns an upper bound of the encoded size of c.
func sizeOf(c Change) int {
	size := maxChangeBytes + sizeOfSnapshot(c.Save.Snapshot)
	if c.Tombstone != nil {
		size += maxPositionBytes + sizeOfMembers(c.Tombstone.Configuration)
	}
	for _, e := range c.Save.Entries {
		size += sizeOfEntry(e)
	}
	return size
}

// sizeOfSnapshot returns an upper bound of the encoded size of s.
func sizeOfSnapshot(s raft.Snapshot) int {
	if s.Index == 0 {
		return 0
	}
	return maxPositionBytes + sizeOfMembers(s.Configuration) + maxStartBytes*len(s.TermStarts)
}

// sizeOfMembers returns an upper bound of the encoded size of c.
func sizeOfMembers(c raft.Configuration) int {
	return maxMemberBytes * (len(c.Voters) + len(c.Outgoing) + len(c.Learners) + len(c.Target))
}

// sizeOfEntry returns an upper bound of the encoded size of e.
func sizeOfEntry(e raft.Entry) int { return maxSizeBytes + maxEntryOverhead + e.Len() }

// A batcher packs changes, in order, into records of limited size. It works with upper bounds of their encoded sizes.
type batcher struct {
	buffer  []byte // reusable memory for the next record, or nil
	limit   int
	records [][]byte // the finished records
	batch   []Change // the changes for the next record
	size    int      // upper bound of the encoded size of batch

	longEntryBytes int
	placed         []placedEntry // the long entries in the finished records
	bytes          int           // the total size of the finished records
}

// finish returns the records, which the caller owns, and empties the batcher.
func (b *batcher) finish() [][]byte {
	b.seal()
	records := b.records
	b.records, b.bytes = nil, 0
	return records
}

// add adds c to the current record, or starts a new record if c does not fit. A change that is too large for any record
// is split.
func (b *batcher) add(c Change) {
	size := sizeOf(c)
	if b.size+size > b.limit-1 {
		b.seal()
	}
	for size > b.limit-1 && len(c.Save.Entries) > 1 {
		head, rest := split(c, b.limit-1)
		b.put(head, sizeOf(head))
		b.seal()
		c, size = rest, sizeOf(rest)
	}
	b.put(c, size)
}

// split divides c so that head fits in limit bytes. Both parts hold the vote. Only head holds the snapshot and the Lost
// flag, because these discard earlier data.
func split(c Change, limit int) (head, rest Change) {
	n := fitting(c.Save.Entries, entryBytesLimit(c.Save.Snapshot, limit))
	head, rest = c, c
	head.Save.Entries, rest.Save.Entries = c.Save.Entries[:n], c.Save.Entries[n:]
	rest.before = head.Save.Entries[n-1].Term
	rest.Save.Snapshot, rest.Lost = raft.Snapshot{}, false
	return head, rest
}

// entryBytesLimit returns how much of limit is left for the entries of a change with a snapshot, which may be empty.
func entryBytesLimit(s raft.Snapshot, limit int) int {
	return limit - maxChangeBytes - sizeOfSnapshot(s)
}

func (b *batcher) put(c Change, size int) {
	b.batch = append(b.batch, c)
	b.size += size
}

// seal encodes the batch into a record.
func (b *batcher) seal() {
	if len(b.batch) == 0 {
		return
	}
	assert(b.size < MaxBatchBytes, "an entry does not fit into a batch")
	record := b.buffer[:0]
	if cap(record) <= b.size {
		record = make([]byte, 0, 1+b.size)
	}
	record, b.buffer = append(record, batchRecord), nil
	for _, c := range b.batch {
		record = appendChange(record, c, func(e raft.Entry, end int) {
			if e.IsLong(b.longEntryBytes) {
				b.placed = append(b.placed, placedEntry{c.Group, e, b.bytes + end - len(e.Data)})
			}
		})
	}
	assert(len(record) <= 1+b.size, "a batch is longer than it was thought to be")
	b.records, b.bytes = append(b.records, record), b.bytes+len(record)
	clear(b.batch) // releases the entries
	b.batch, b.size = b.batch[:0], 0
}

// fitting returns how many entries, from the first on, fit into bytesLeft. It returns at least one,
// because an entry may exceed a limit that was scaled down.
func fitting(entries []raft.Entry, bytesLeft int) int {
	for i, e := range entries {
		if bytesLeft -= sizeOfEntry(e); bytesLeft < 0 {
			return max(i, 1)
		}
	}
	return len(entries)
}

// A recordHead holds the fields of a record other than its changes.
type recordHead struct {
	kind       byte
	generation uint64 // in a headerRecord
	lossy      bool   // in a headerRecord
}

// DecodeBatch returns the changes of one record, in order. Header and completion records have none. Save numbers are
// not stored and come back as zero. The data of entries aliases record.
func DecodeBatch(record []byte) ([]Change, error) {
	var list []Change
	_, err := decode(record, func(c Change) error {
		c.Save.Entries = slices.Clone(c.Save.Entries)
		list = append(list, c)
		return nil
	})
	return list, err
}

// decode decodes a record and calls see for each change. A change's Entries slice is valid only during that call, and
// the entries' data aliases record.
func decode(record []byte, see func(Change) error) (recordHead, error) {
	d := decoder{rest: record}
	return d.record(see)
}

func (d *decoder) record(see func(Change) error) (recordHead, error) {
	h := recordHead{kind: d.byte()}
	switch h.kind {
	case headerRecord:
		if version := d.uvarint(); !d.failed && version != formatVersion {
			return recordHead{}, fmt.Errorf("%w: format version %d, but this release supports version %d",
				ErrMalformed, version, formatVersion)
		}
		h.generation = d.uvarint()
		h.lossy = d.flags(lossyFlag) != 0
		d.check(h.generation != 0)
	case batchRecord:
		if err := d.changes(see); err != nil {
			return recordHead{}, err
		}
	case completeRecord: // has no content
	default:
		return recordHead{}, fmt.Errorf("%w: kind %d", ErrMalformed, h.kind)
	}
	if d.failed || len(d.rest) > 0 {
		return recordHead{}, fmt.Errorf("%w: kind %d, %d bytes from its end", ErrMalformed, h.kind, len(d.rest))
	}
	return h, nil
}

// A decoder consumes a record. After the first failure, it returns zero values.
type decoder struct {
	rest    []byte
	failed  bool
	scratch []raft.Entry // reused for the entries of each change
	// following holds how many bytes of the record follow each of these entries, which end with their data.
	following []int
}

func (d *decoder) changes(see func(Change) error) error {
	d.check(len(d.rest) > 0)
	for !d.failed && len(d.rest) > 0 {
		c := d.change()
		if d.failed {
			return nil // the caller checks d.failed
		}
		if err := see(c); err != nil {
			return fmt.Errorf("%w: group %d: %w", ErrMalformed, c.Group, err)
		}
	}
	return nil
}

func (d *decoder) change() Change {
	c := Change{Append: Append{Group: raft.GroupID(d.uvarint())}}
	d.check(c.Group != 0)
	flags := d.flags(damagedFlag | removedFlag | lostFlag | floorFlag)
	switch flags &^ floorFlag {
	case removedFlag:
		d.check(flags == removedFlag)
		t := sized(d, raft.DecodeTombstone)
		c.Tombstone = &t
		return c
	case damagedFlag, damagedFlag | lostFlag:
		c.Save.Damaged, c.Lost = true, flags&lostFlag != 0
	default:
		d.check(flags&^floorFlag == 0)
	}
	if flags&floorFlag != 0 {
		c.Save.Floor = raft.Floor{Index: raft.Index(d.uvarint()), Term: raft.Term(d.uvarint())}
		d.check(c.Save.Floor.Index != 0 && c.Save.Floor.Term != 0)
	}
	v := sized(d, decodeVoteAndCommit)
	c.Save.Vote, c.Save.Commit = v.vote, v.commit
	if encoded := d.take(d.size()); len(encoded) > 0 {
		var err error
		c.Save.Snapshot, err = raft.DecodeSnapshot(encoded)
		d.check(err == nil)
	}
	c.before, c.Save.Entries = d.entries()
	return c
}

func (d *decoder) entries() (before raft.Term, entries []raft.Entry) {
	count := d.uvarint()
	d.check(count <= uint64(len(d.rest))/maxSizeBytes) // each entry has at least a length prefix
	if d.failed || count == 0 {
		return 0, nil
	}
	before = raft.Term(d.uvarint())
	d.scratch, d.following = slices.Grow(d.scratch[:0], int(count)), slices.Grow(d.following[:0], int(count))
	for ; count > 0 && !d.failed; count-- {
		d.scratch = append(d.scratch, sized(d, raft.DecodeEntry))
		d.following = append(d.following, len(d.rest))
	}
	return before, d.scratch
}

// sized consumes a length-prefixed value and decodes it.
func sized[T any](d *decoder, decode func([]byte) (T, error)) T {
	v, err := decode(d.take(d.size()))
	d.check(err == nil)
	return v
}

func (d *decoder) size() uint64 {
	if b := d.take(maxSizeBytes); b != nil {
		return uint64(binary.LittleEndian.Uint32(b))
	}
	return 0
}

// flags consumes a byte, and fails if it has bits outside of known.
func (d *decoder) flags(known byte) byte {
	b := d.byte()
	d.check(b&^known == 0)
	return b
}

func (d *decoder) byte() byte {
	if b := d.take(1); b != nil {
		return b[0]
	}
	return 0
}

func (d *decoder) uvarint() uint64 {
	v, n := binary.Uvarint(d.rest)
	d.check(n > 0)
	if d.failed {
		return 0
	}
	d.rest = d.rest[n:]
	return v
}

// take consumes and returns the next n bytes.
func (d *decoder) take(n uint64) []byte {
	d.check(n <= uint64(len(d.rest)))
	if d.failed {
		return nil
	}
	head := d.rest[:n:n]
	d.rest = d.rest[n:]
	return head
}

// check fails the decoder unless ok.
func (d *decoder) check(ok bool) { d.failed = d.failed || !ok }
