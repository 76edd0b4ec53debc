package disk

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/understudy-kv/understudy/actors"
)

// frameHeader is the size of a frame's header.
const frameHeader = 28

// magic starts every frame, and is followed by one byte for the frame's kind.
const magic = "uS1"

const (
	recordKind = 'r'
	sealKind   = 's'
)

// A frame is the content of one wal entry. It holds either a record or a seal, which has no body and only carries a
// claim.
type frame struct {
	kind   byte
	number uint64
	claim  uint64 // all frames up to this number were synced before this frame was written
	body   []byte
}

// appendTo appends the encoding of f for the log with the given salt.
func (f frame) appendTo(b []byte, salt uint64) []byte {
	start := len(b)
	b = append(b, magic...)
	b = append(b, f.kind)
	b = binary.LittleEndian.AppendUint64(b, f.number)
	b = binary.LittleEndian.AppendUint64(b, f.claim)
	b = binary.LittleEndian.AppendUint32(b, headerSum(b[start:], salt))
	b = binary.LittleEndian.AppendUint32(b, bodySum(b[start:], f.body))
	return append(b, f.body...)
}

// headerSum is the checksum over the first 20 bytes of a frame.
func headerSum(header []byte, salt uint64) uint32 {
	sum := crc32.Checksum(binary.LittleEndian.AppendUint64(nil, salt), castagnoli)
	return crc32.Update(sum, castagnoli, header[:20])
}

// bodySum returns the checksum of a frame's body, seeded with the header's checksum.
func bodySum(header, body []byte) uint32 {
	return crc32.Update(crc32.Checksum(header[20:24], castagnoli), castagnoli, body)
}

// decodeHeader decodes the header at the start of b, and reports whether it is intact. It does not check the body.
func decodeHeader(b []byte, salt uint64) (f frame, ok bool) {
	if len(b) < frameHeader || string(b[:3]) != magic || (b[3] != recordKind && b[3] != sealKind) {
		return frame{}, false
	}
	f = frame{
		kind:   b[3],
		number: binary.LittleEndian.Uint64(b[4:]),
		claim:  binary.LittleEndian.Uint64(b[12:]),
	}
	return f, binary.LittleEndian.Uint32(b[20:]) == headerSum(b, salt)
}

// decodeFrame decodes b, which must be exactly one frame, and reports whether it is intact. The body aliases b.
func decodeFrame(b []byte, salt uint64) (f frame, ok bool) {
	f, ok = decodeHeader(b, salt)
	if !ok {
		return frame{}, false
	}
	f.body = b[frameHeader:len(b):len(b)]
	return f, binary.LittleEndian.Uint32(b[24:]) == bodySum(b, f.body)
}

const (
	footerMagic = "usfile01"
	footerBytes = 24
	// entryBytes is the size of one piece's entry in the index.
	entryBytes = 8
	// maxPieces keeps an index small enough to be held in memory.
	maxPieces = 1 << 20
)

// An index holds the location and checksum of each piece of a file. It is stored after the pieces, and ends with a
// footer.
type index struct {
	salt    uint64
	entries []entry
	size    int64 // total size of the pieces
}

// An entry describes a piece.
type entry struct {
	start  int64
	length int
	sum    uint32
}

// add appends an entry for the next piece.
func (x *index) add(piece []byte) {
	sum := pieceSum(x.salt, len(x.entries), piece)
	x.entries = append(x.entries, entry{start: x.size, length: len(piece), sum: sum})
	x.size += int64(len(piece))
}

// pieceSum returns the checksum of a piece, which also covers the file's salt and the piece's number.
func pieceSum(salt uint64, number int, piece []byte) uint32 {
	head := binary.LittleEndian.AppendUint64(nil, salt)
	head = binary.LittleEndian.AppendUint64(head, uint64(number))
	return crc32.Update(crc32.Checksum(head, castagnoli), castagnoli, piece)
}

// appendTo appends the index and its footer for the named file.
func (x *index) appendTo(b []byte, name string) []byte {
	start := len(b)
	for _, e := range x.entries {
		b = binary.LittleEndian.AppendUint32(b, uint32(e.length))
		b = binary.LittleEndian.AppendUint32(b, e.sum)
	}
	b = append(b, footerMagic...)
	b = binary.LittleEndian.AppendUint64(b, x.salt)
	b = binary.LittleEndian.AppendUint32(b, uint32(len(x.entries)))
	return binary.LittleEndian.AppendUint32(b, indexSum(b[start:], name))
}

// indexSum returns the checksum of an index and its footer, which also covers the file's name.
func indexSum(b []byte, name string) uint32 {
	return crc32.Update(crc32.Checksum([]byte(name), castagnoli), castagnoli, b)
}

// indexBytes returns the size of the index, including the footer, that this footer declares. The size is unverified
// until decodeIndex has checked the checksum, which covers the whole index.
func indexBytes(footer []byte) (size int, ok bool) {
	if len(footer) != footerBytes || string(footer[:8]) != footerMagic {
		return 0, false
	}
	count := binary.LittleEndian.Uint32(footer[16:])
	if count > maxPieces {
		return 0, false
	}
	return int(count)*entryBytes + footerBytes, true
}

// decodeIndex decodes the index and footer of the named file, and reports whether they are intact.
func decodeIndex(b []byte, name string) (x index, ok bool) {
	footer := len(b) - footerBytes
	if footer < 0 || binary.LittleEndian.Uint32(b[footer+20:]) != indexSum(b[:footer+20], name) {
		return index{}, false
	}
	if size, ok := indexBytes(b[footer:]); !ok || size != len(b) {
		return index{}, false
	}
	x.salt = binary.LittleEndian.Uint64(b[footer+8:])
	for ; len(b) > footerBytes; b = b[entryBytes:] {
		e := entry{start: x.size, length: int(binary.LittleEndian.Uint32(b)), sum: binary.LittleEndian.Uint32(b[4:])}
		if e.length == 0 || e.length > actors.MaxPieceBytes {
			return index{}, false
		}
		x.entries = append(x.entries, e)
		x.size += int64(e.length)
	}
	return x, true
}

const (
	floorFile  = "floor"
	floorMagic = "usfloor1"
	floorBytes = 28
)

// A floor is the content of a log's floor file. It records that every frame up to number is durable, so that recovery
// can detect missing frames.
type floor struct {
	salt   uint64
	number uint64
}

func (f floor) appendTo(b []byte) []byte {
	start := len(b)
	b = append(b, floorMagic...)
	b = binary.LittleEndian.AppendUint64(b, f.salt)
	b = binary.LittleEndian.AppendUint64(b, f.number)
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b[start:], castagnoli))
}

// decodeFloor decodes a floor file and reports whether it is intact.
func decodeFloor(b []byte) (f floor, ok bool) {
	if len(b) != floorBytes || string(b[:8]) != floorMagic {
		return floor{}, false
	}
	f = floor{salt: binary.LittleEndian.Uint64(b[8:]), number: binary.LittleEndian.Uint64(b[16:])}
	return f, binary.LittleEndian.Uint32(b[24:]) == crc32.Checksum(b[:24], castagnoli)
}

// A segment is one file of a log.
type segment struct {
	path  string
	first uint64 // the number of its first frame, which is its name
}

// segmentDigits is the length of a segment's name.
const segmentDigits = 20

// segmentName returns the file name of the segment that starts with the given frame number.
func segmentName(first uint64) string { return fmt.Sprintf("%0*d", segmentDigits, first) }

// listSegments returns the segments in a log's directory, in order.
func listSegments(dir string) ([]segment, error) {
	files, err := os.ReadDir(dir) // sorted, and names of equal length sort like numbers
	if err != nil {
		return nil, err
	}
	var found []segment
	for _, file := range files {
		name := file.Name()
		if len(name) != segmentDigits || file.IsDir() {
			continue
		}
		if first, err := strconv.ParseUint(name, 10, 64); err == nil && first > 0 {
			found = append(found, segment{path: filepath.Join(dir, name), first: first})
		}
	}
	return found, nil
}

// checkNames rejects the temporary files of a wal truncation. This package never truncates a log, and the wal library
// would complete the truncation when it opens the log.
func checkNames(dir string) error {
	files, err := os.ReadDir(dir)
	for _, file := range files {
		if name := file.Name(); strings.HasSuffix(name, ".START") || strings.HasSuffix(name, ".END") {
			return corrupt("%s: unexpected file, because logs are never truncated", filepath.Join(dir, name))
		}
	}
	return err
}

// corrupt returns an error that wraps [actors.ErrCorrupt].
func corrupt(format string, args ...any) error {
	return fmt.Errorf("%w: %w", actors.ErrCorrupt, fmt.Errorf(format, args...))
}

// A scan is the result of reading a segment.
type scan struct {
	records [][]byte // excludes seals; aliases the segment's content
	starts  []int    // the offset of each record
	next    uint64   // the number after the last intact frame
	end     int      // the offset after the last intact frame
}

// scanSegment reads frames from the content of a segment, until its end or the first damaged frame. The first frame
// must have the number first.
func scanSegment(content []byte, salt, first uint64) scan {
	s := scan{next: first}
	for s.end < len(content) {
		entry, size := cutEntry(content[s.end:])
		f, ok := decodeFrame(entry, salt)
		if !ok || f.number != s.next {
			break
		}
		if f.kind == recordKind {
			s.records, s.starts = append(s.records, f.body), append(s.starts, s.end+size-len(f.body))
		}
		s.end += size
		s.next++
	}
	return s
}

// cutEntry returns the wal entry at the start of b, and its size including the length prefix. It returns nil if the
// entry is incomplete.
func cutEntry(b []byte) (entry []byte, size int) {
	length, n := binary.Uvarint(b)
	if n <= 0 || length > frameHeader+MaxRecordBytes || length > uint64(len(b)-n) {
		return nil, 0
	}
	size = n + int(length)
	return b[n:size:size], size
}

// entrySize returns the size of a wal entry of the given length, including its length prefix.
func entrySize(length int) int {
	var b [binary.MaxVarintLen64]byte
	return binary.PutUvarint(b[:], uint64(length)) + length
}

// claimed searches b, which starts with damaged data, for an intact frame header, and reports whether one records that
// the frame with the given number had been synced.
func claimed(b []byte, salt, number uint64) bool {
	for {
		at := bytes.Index(b, []byte(magic))
		if at < 0 {
			return false
		}
		if f, ok := decodeHeader(b[at:], salt); ok && f.claim >= number {
			return true
		}
		b = b[at+1:]
	}
}
