package disk

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/understudy-kv/understudy/actors"
)

// A recovered is the result of [recoverLog]. All its records are durable.
type recovered struct {
	floor    floor // covers all frames
	records  [][]byte
	visit    func(record []byte) // unless nil, it gets the records instead
	visited  int
	index    recordIndex
	tail     segment // the last segment; zero if the log has no segments
	size     int     // size of the last segment's intact frames, in bytes
	repaired int64   // bytes truncated from the end
}

// last returns the number of the last frame, 0 if there is none.
func (r *recovered) last() uint64 { return r.floor.number }

// createLog creates an empty log in dir. Nothing exists there yet, because unlisted logs are removed when the data
// directory is opened.
func createLog(v Volume, dir string) (*recovered, error) {
	if err := makeDirectory(v, dir); err != nil {
		return nil, err
	}
	var salt [8]byte
	rand.Read(salt[:]) // never returns an error
	r := &recovered{floor: floor{salt: binary.LittleEndian.Uint64(salt[:])}}
	return r, replaceFile(v, filepath.Join(dir, floorFile), r.floor.appendTo(nil))
}

// recoverLog reads the log in dir, which must have the given salt, and repairs it so that the wal library can open it.
// Unless visit is nil, the records are passed to it and not returned.
func recoverLog(v Volume, dir string, salt uint64, segmentBytes int, visit func(record []byte)) (*recovered, error) {
	// 1. Remove what an interrupted recovery left.
	err := removeLeftovers(v, dir)
	if errors.Is(err, os.ErrNotExist) {
		return nil, corrupt("%s: the log directory is missing", dir)
	}
	if err != nil {
		return nil, err
	}
	// 2. Read the floor.
	promised, err := readFloor(dir, salt)
	if err != nil {
		return nil, err
	}
	// 3. List the segments.
	segments, err := listSegments(dir)
	if err != nil {
		return nil, err
	}
	if err := checkNames(dir); err != nil {
		return nil, err
	}
	// 4. and 5. Read them.
	r := &recovered{floor: floor{salt: promised.salt}, visit: visit}
	tail, err := r.read(segments, promised, maxSegmentBytes(segmentBytes))
	if err != nil {
		return nil, err
	}
	// 6. Detect frames that are missing from the end.
	if r.last() < promised.number {
		return nil, corrupt("%s: the segments with synced frames %d to %d are missing",
			dir, r.last()+1, promised.number)
	}
	// 7. Rewrite the last segment. This truncates a torn write. It also makes data durable that may so far have been
	// only in the page cache, which is necessary because the log's owner treats all recovered records as durable.
	if len(segments) > 0 {
		if err := rewriteSegment(v, r.tail.path, tail[:r.size]); err != nil {
			return nil, err
		}
	}
	// 8. Raise the floor.
	if err := replaceFile(v, filepath.Join(dir, floorFile), r.floor.appendTo(nil)); err != nil {
		return nil, err
	}
	return r, nil
}

// rewriteSegment durably replaces a segment with content, which is its intact prefix. If the volume has no space for a
// copy, it truncates the segment and rewrites it in place.
func rewriteSegment(v Volume, path string, content []byte) error {
	if err := replaceFile(withoutReserve(v), path, content); !noSpace(err) {
		return err
	}
	if err := v.RemoveAll(path + temporary); err != nil {
		return err
	}
	s, err := v.OpenSegment(path)
	if err != nil {
		return err
	}
	err = withSpace(v, len(content), func() error {
		if err := s.Truncate(int64(len(content))); err != nil {
			return err
		}
		_, err := s.WriteAt(content, 0)
		return err
	})
	if err == nil {
		err = s.Sync()
	}
	return errors.Join(err, s.Close())
}

// readFloor reads the floor file in dir, which must have the given salt.
func readFloor(dir string, salt uint64) (floor, error) {
	path := filepath.Join(dir, floorFile)
	b, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return floor{}, corrupt("%s is missing", path)
	}
	if unreadable(err) {
		return floor{}, corrupt("%w", err)
	}
	if err != nil {
		return floor{}, err
	}
	f, ok := decodeFloor(b)
	if !ok {
		return floor{}, corrupt("%s is damaged", path)
	}
	if f.salt != salt {
		return floor{}, corrupt("%s belongs to another log", path)
	}
	return f, nil
}

// read reads the segments into r in order. It returns the content of the last segment, whose first r.size bytes are
// intact.
func (r *recovered) read(segments []segment, promised floor, sizeMax int64) ([]byte, error) {
	var content []byte
	for i, s := range segments {
		if s.first != r.last()+1 {
			return nil, corrupt("%s begins with frame %d, but the previous segment ends with frame %d", s.path, s.first, r.last())
		}
		var err error
		if content, err = readSegment(s.path, sizeMax); err != nil {
			return nil, err
		}
		found := scanSegment(content, promised.salt, s.first)
		r.take(s, found)
		r.floor.number = found.next - 1
		r.tail, r.size = s, found.end
		if found.end == len(content) {
			continue
		}
		if err := checkDamage(s, content, found, promised, i == len(segments)-1); err != nil {
			return nil, err
		}
		if rest := content[found.end:]; len(bytes.TrimLeft(rest, "\x00")) > 0 { // trailing zeros are only preallocated space
			r.repaired = int64(len(rest))
		}
	}
	return content, nil
}

// take keeps or passes on the records of a segment.
func (r *recovered) take(s segment, found scan) {
	for i, record := range found.records {
		r.index.add(s.first, found.starts[i], len(record))
		if r.visit != nil {
			r.visit(record)
			r.visited++
		} else {
			r.records = append(r.records, record)
		}
	}
}

// maxSegmentBytes returns the largest valid size of a segment, which is an almost full segment plus the largest record.
func maxSegmentBytes(segmentBytes int) int64 {
	return int64(max(segmentBytes, formerSegmentBytes) + entrySize(frameHeader+MaxRecordBytes))
}

func readSegment(path string, sizeMax int64) ([]byte, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if info.Size() > sizeMax {
		return nil, corrupt("%s has %d bytes, which exceeds the segment limit of %d", path, info.Size(), sizeMax)
	}
	b, err := os.ReadFile(path)
	if unreadable(err) {
		return nil, corrupt("%w", err)
	}
	return b, err
}

// checkDamage returns nil if the damage in a segment can be a torn write of frames that were never synced. Otherwise it
// returns a corruption error.
func checkDamage(s segment, content []byte, found scan, promised floor, isLast bool) error {
	why := ""
	switch {
	case !isLast:
		why = "a later segment exists"
	case promised.number >= found.next:
		why = "the floor file records it as synced"
	case claimed(content[found.end:], promised.salt, found.next):
		why = "a later frame records it as synced"
	default:
		return nil
	}
	return corrupt("%s: frame %d at byte %d is damaged although it had been synced: %s",
		s.path, found.next, found.end, why)
}

// A salvage holds the readable records of a corrupt log.
type salvage struct {
	records [][]byte
	holes   []int // where records may be missing, as in [actors.LogOpened]
}

// salvageLog collects all intact frames with the given salt, from anywhere in the segments in dir. It modifies nothing.
func salvageLog(dir string, salt uint64, sizeMax int64) (salvage, error) {
	segments, err := listSegments(dir)
	if errors.Is(err, os.ErrNotExist) {
		return salvage{holes: []int{0}}, nil
	}
	if err != nil {
		return salvage{}, err
	}
	var d debris
	for _, s := range segments {
		content, err := readUpTo(s.path, sizeMax)
		if err != nil {
			return salvage{}, err
		}
		d.sift(content, salt)
		d.synced = max(d.synced, s.first-1) // the wal library syncs a segment before it starts the next
	}
	promised, err := readFloor(dir, salt)
	if err != nil && !errors.Is(err, actors.ErrCorrupt) {
		return salvage{}, err
	}
	d.synced = max(d.synced, promised.number)
	left := d.sort()
	if endless := err != nil; endless || len(left.holes) == 0 {
		left.hole() // the end of the log is unknown
	}
	return left, nil
}

// readUpTo reads up to limit bytes of a file, with zeros in place of unreadable blocks.
func readUpTo(path string, limit int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close() // read-only, so the error does not matter
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	return readAround(f, min(info.Size(), limit))
}

// blockBytes is the granularity at which unreadable data is skipped.
const blockBytes = 4 << 10

// readAround reads size bytes, with zeros for the blocks that cannot be read.
func readAround(r io.ReaderAt, size int64) ([]byte, error) {
	content := make([]byte, size)
	for at := int64(0); at < size; at += blockBytes {
		block := content[at:min(at+blockBytes, size)]
		_, err := r.ReadAt(block, at)
		switch {
		case unreadable(err):
			clear(block)
		case err != nil:
			return nil, err
		}
	}
	return content, nil
}

// unreadable reports whether err means that stored data is lost, as reported by the disk or by a file system with its
// own checksums.
func unreadable(err error) bool {
	return errors.Is(err, syscall.EIO) || errors.Is(err, syscall.EBADMSG)
}

// debris holds the intact frames that were found in the segments of a corrupt log.
type debris struct {
	frames []frame
	synced uint64 // every frame up to here had been synced
}

// sift collects the intact frames in the content of a segment.
func (d *debris) sift(content []byte, salt uint64) {
	for from := 0; ; {
		at := bytes.Index(content[from:], []byte(magic))
		if at < 0 {
			return
		}
		at += from
		from = at + 1
		if f, ok := decodeHeader(content[at:], salt); ok {
			d.synced = max(d.synced, f.claim)
			if f, end, ok := frameAt(content, at, salt); ok {
				d.frames = append(d.frames, f)
				from = end
			}
		}
	}
}

// frameAt decodes the frame whose magic is at the given offset, and reports whether it is intact. The frame is preceded
// by its length as a uvarint of one to four bytes. frameAt tries each width until the checksum matches.
func frameAt(content []byte, at int, salt uint64) (f frame, end int, ok bool) {
	for start := at - 1; start >= max(at-4, 0); start-- {
		entry, size := cutEntry(content[start:])
		if start+size-len(entry) != at {
			continue
		}
		if f, ok := decodeFrame(entry, salt); ok {
			return f, start + size, true
		}
	}
	return frame{}, 0, false
}

// sort orders the frames by number and finds the holes between them.
func (d *debris) sort() salvage {
	slices.SortStableFunc(d.frames, func(a, b frame) int { return int(int64(a.number - b.number)) })
	var left salvage
	last := uint64(0)
	for _, f := range d.frames {
		if f.number == last {
			continue // a misplaced duplicate
		}
		if f.number != last+1 {
			left.hole()
		}
		if f.kind == recordKind {
			left.records = append(left.records, f.body)
		}
		last = f.number
	}
	if last < d.synced {
		left.hole()
	}
	return left
}

// hole records that records may be missing after the last one found.
func (s *salvage) hole() {
	if n := len(s.holes); n == 0 || s.holes[n-1] != len(s.records) {
		s.holes = append(s.holes, len(s.records))
	}
}
