package archive

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
)

// A FileError says why a file of an archive cannot be used.
type FileError struct {
	Name  string
	Cause error
}

func (e *FileError) Error() string { return fmt.Sprintf("file %s %v", e.Name, e.Cause) }

// Unwrap returns the cause.
func (e *FileError) Unwrap() error { return e.Cause }

// The causes of a [FileError], besides a failure to read.
var (
	ErrMissing = errors.New("is missing")
	ErrDamaged = errors.New("is damaged")
	ErrNewer   = errors.New("was written by a newer release")
	ErrSpliced = errors.New("does not continue the file before it, because two followers have continued copies of one directory")
)

func isFileError(err error) bool {
	_, is := errors.AsType[*FileError](err)
	return is
}

// A segment is a file that is open for reading.
type segment struct {
	Reader
	id     segmentID
	name   string
	size   int64
	isOpen bool // a follower may still append to it
}

// openSegment prefers the complete file. A copy of an archive may hold both, and a follower may rename the open file at
// any time.
func openSegment(files Files, id segmentID) (*segment, error) {
	for _, extension := range []string{completeExtension, openExtension, completeExtension} {
		name := id.name(extension)
		r, size, err := files.Open(name)
		if err == nil {
			return &segment{Reader: r, id: id, name: name, size: size, isOpen: extension == openExtension}, nil
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return nil, &FileError{name, fmt.Errorf("cannot be opened: %w", err)}
		}
	}
	return nil, &FileError{id.name(completeExtension), ErrMissing}
}

func (s *segment) damaged(offset int64, cause error) error {
	return &FileError{s.name, fmt.Errorf("%w at byte %d: %w", ErrDamaged, offset, cause)}
}

var (
	errTruncated = errors.New("it ends too early")
	errChecksum  = errors.New("a checksum is wrong")
)

// recordAt returns the record at an offset. It reports false if there is none of that kind, or if it cannot be read.
func (s *segment) recordAt(offset int64, kind recordKind) (record, bool) {
	frame := make([]byte, frameBytes)
	if offset < int64(prefixBytes) || !s.readAt(frame, offset) {
		return record{}, false
	}
	length := bodyLength(frame)
	if recordKind(frame[4]) != kind || length > min(maxBodyBytes, s.size-offset-frameBytes) {
		return record{}, false
	}
	body := make([]byte, length)
	if !s.readAt(body, offset+frameBytes) {
		return record{}, false
	}
	return decodeRecord(s.id, offset, frame, body)
}

func (s *segment) readAt(b []byte, offset int64) bool {
	n, _ := s.ReadAt(b, offset) // a scan finds the cause
	return n == len(b)
}

func (s *segment) readHeader() (header, bool) {
	first, found := s.recordAt(int64(prefixBytes), headerRecord)
	h, err := decodeHeader(first.body)
	return h, found && err == nil
}

// readEnds returns the header and the summary of a complete segment, without reading the records between them. If it
// reports false, the caller must scan the segment.
func (s *segment) readEnds() (h header, summary state, ok bool) {
	prefix := make([]byte, prefixBytes)
	if s.isOpen || !s.readAt(prefix, 0) || string(prefix) != magic+string(rune(version)) {
		return header{}, state{}, false
	}
	h, hasHeader := s.readHeader()
	footer, hasFooter := s.recordAt(s.size-footerBytes, footerRecord)
	if !hasHeader || !hasFooter || len(footer.body) != footerBytes-frameBytes {
		return header{}, state{}, false
	}
	last, hasSummary := s.recordAt(int64(binary.BigEndian.Uint32(footer.body)), summaryRecord)
	summary, summaryErr := decodeState(last.body)
	return h, summary, hasSummary && summaryErr == nil
}

// scan checks each record, adds it to a state, and passes it to visit, which must not keep its body. It returns the
// number of bytes after which a writer may continue an open segment. That excludes a summary, and a torn end.
func (s *segment) scan(st *state, visit func(*record) error) (intact int64, err error) {
	r := recordReader{segment: s, in: bufio.NewReaderSize(io.NewSectionReader(s, 0, s.size), int(min(s.size, 256<<10)))}
	if err := r.readPrefix(); err != nil {
		return 0, s.explain(0, err)
	}
	for expected := headerRecord; ; {
		rec, err := r.next()
		if err != nil {
			return intact, s.explain(r.offset, err)
		}
		isPlaced := rec.kind == expected || (expected == 0 && rec.kind != headerRecord && rec.kind != footerRecord)
		switch {
		case !isPlaced:
			return intact, s.damaged(rec.offset, errors.New("a record is misplaced"))
		case rec.kind == footerRecord && r.offset < s.size:
			return intact, s.damaged(r.offset, errors.New("it continues after its end"))
		case rec.kind == footerRecord:
			return intact, nil
		}
		switch err := st.add(&rec); {
		case errors.Is(err, errBrokenLog): // the checksum is right, so the record was written after other records than these
			return intact, &FileError{s.name, ErrSpliced}
		case err != nil:
			return intact, s.damaged(rec.offset, err)
		}
		if err := visit(&rec); err != nil {
			return intact, err
		}
		if rec.kind == summaryRecord {
			expected = footerRecord
		} else {
			expected, intact = 0, r.offset
		}
	}
}

// explain turns a failure to read the record at an offset into a [FileError]. It returns nil if that is only the end of an
// open segment, which a crash may have torn.
func (s *segment) explain(offset int64, err error) error {
	switch {
	case errors.Is(err, ErrNewer):
		return &FileError{s.name, err}
	case err != errTruncated && err != errChecksum:
		return &FileError{s.name, fmt.Errorf("cannot be read: %w", err)}
	case s.isOpen && !s.hasCheckpointAfter(offset):
		return nil
	}
	return s.damaged(offset, err)
}

// hasCheckpointAfter searches the rest of a segment for a valid checkpoint.
func (s *segment) hasCheckpointAfter(offset int64) bool {
	pattern := (&record{kind: checkpointRecord, body: make([]byte, checkpointBytes)}).appendFrame(nil, s.id)[:checkedBytes]
	const step = 1 << 20
	for ; offset < s.size; offset += step {
		block := make([]byte, min(step+checkedBytes, s.size-offset))
		n, _ := s.ReadAt(block, offset) // a follower may have removed a torn end meanwhile
		for from := 0; ; from++ {
			i := bytes.Index(block[from:n], pattern)
			if i < 0 {
				break
			}
			from += i
			if _, valid := s.recordAt(offset+int64(from), checkpointRecord); valid {
				return true
			}
		}
	}
	return false
}

// A recordReader reads a segment from its beginning.
type recordReader struct {
	*segment
	in     *bufio.Reader
	offset int64 // of the next record
	body   []byte
}

func (r *recordReader) read(b []byte) error {
	_, err := io.ReadFull(r.in, b)
	if err == io.EOF || err == io.ErrUnexpectedEOF {
		return errTruncated
	}
	return err
}

func (r *recordReader) readPrefix() error {
	prefix := make([]byte, prefixBytes)
	if err := r.read(prefix); err != nil {
		return err
	}
	switch stored := prefix[len(magic)]; {
	case string(prefix[:len(magic)]) != magic, stored < version:
		return errChecksum
	case stored > version:
		return fmt.Errorf("%w, in format %d; this release reads format %d", ErrNewer, stored, version)
	}
	r.offset = int64(prefixBytes)
	return nil
}

// next returns the next record, whose body is valid until the next call.
func (r *recordReader) next() (record, error) {
	var frame [frameBytes]byte
	if err := r.read(frame[:]); err != nil {
		return record{}, err
	}
	length := bodyLength(frame[:])
	if length > min(maxBodyBytes, r.size-r.offset-frameBytes) {
		return record{}, errTruncated
	}
	r.body = slices.Grow(r.body[:0], int(length))[:length]
	if err := r.read(r.body); err != nil {
		return record{}, err
	}
	rec, valid := decodeRecord(r.id, r.offset, frame[:], r.body)
	if !valid {
		return record{}, errChecksum
	}
	r.offset += frameBytes + length
	return rec, nil
}
