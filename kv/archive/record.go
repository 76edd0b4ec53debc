package archive

import (
	"encoding/binary"
	"hash/crc32"
	"math"
	"time"

	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/field"
	"github.com/understudy-kv/understudy/raft/message"
)

// A segment begins with magic and one byte for the version of the format. Records follow.
const (
	magic       = "understudy-arch"
	version     = 1
	prefixBytes = len(magic) + 1
)

type recordKind uint8

const (
	headerRecord     recordKind = iota + 1 // the first record of each segment
	beginRecord                            // the copy of a partition starts, or starts again
	pieceRecord                            // a piece of a partition's snapshot
	pageRecord                             // a page of a partition's log
	checkpointRecord                       // all entries up to a stamp come before this record
	metadataRecord                         // the cluster's users and settings
	summaryRecord                          // the state of the generation at the end of the segment
	footerRecord                           // the offset of the summary
)

// A record is stored as its frame and its body. The frame holds the body's length, the kind, the partition and a checksum.
type record struct {
	kind      recordKind
	partition int
	body      []byte

	offset int64            // of the frame, in its segment
	page   *message.LogPage // the decoded body of a page, once it is known
}

const (
	frameBytes   = 11
	checkedBytes = 7 // the part of a frame that precedes the checksum
	maxBodyBytes = 128 << 20
	footerBytes  = frameBytes + 4
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// checksum also covers the place of a record. It thereby detects a renamed file, and never accepts a record that is only
// part of some value.
func checksum(id segmentID, offset int64, frame, body []byte) uint32 {
	var place [16]byte
	binary.BigEndian.PutUint32(place[0:], id.number)
	binary.BigEndian.PutUint32(place[4:], id.tag)
	binary.BigEndian.PutUint32(place[8:], id.sequence)
	binary.BigEndian.PutUint32(place[12:], uint32(offset))
	sum := crc32.Checksum(place[:], castagnoli)
	sum = crc32.Update(sum, castagnoli, frame[:checkedBytes])
	return crc32.Update(sum, castagnoli, body)
}

// appendFrame appends the frame of a record in a segment.
func (r *record) appendFrame(b []byte, id segmentID) []byte {
	start := len(b)
	b = binary.BigEndian.AppendUint32(b, uint32(len(r.body)))
	b = binary.BigEndian.AppendUint16(append(b, byte(r.kind)), uint16(r.partition))
	return binary.BigEndian.AppendUint32(b, checksum(id, r.offset, b[start:], r.body))
}

// bodyLength returns the length that a frame states.
func bodyLength(frame []byte) int64 { return int64(binary.BigEndian.Uint32(frame)) }

// decodeRecord reports false if the checksum is wrong.
func decodeRecord(id segmentID, offset int64, frame, body []byte) (record, bool) {
	r := record{kind: recordKind(frame[4]), partition: int(binary.BigEndian.Uint16(frame[5:])), body: body, offset: offset}
	return r, binary.BigEndian.Uint32(frame[checkedBytes:]) == checksum(id, offset, frame, body)
}

// A header says whose history a generation holds.
type header struct {
	cluster uint64
	name    string
	created time.Time // when the base began, by the follower's clock
	follows uint32    // the checksum of the ends of the logs before this segment, or zero if it is unknown
}

const maxNameBytes = 1 << 10

func (h header) encode() []byte {
	b := field.AppendFixed64(nil, 1, h.cluster)
	b = field.AppendBytes(b, 2, []byte(h.name))
	b = field.AppendNumber(b, 3, uint64(stampOf(h.created)))
	return field.AppendNumber(b, 4, uint64(h.follows))
}

func decodeHeader(b []byte) (h header, err error) {
	r := field.NewReader(b)
	for r.Next() {
		switch r.Number {
		case 1:
			h.cluster = r.Fixed64()
		case 2:
			h.name = r.Text(maxNameBytes)
		case 3:
			h.created = TimeOf(raft.Stamp(r.Uint()))
		case 4:
			h.follows = uint32(r.Uint())
		}
	}
	return h, r.Err("header")
}

// A checkpoint has a fixed length, so that a reader can search for one behind damage.
type checkpoint struct {
	cut raft.Stamp
	// confirmed is a time of the follower's clock. Every write that was acknowledged by then has a stamp up to cut.
	confirmed raft.Stamp
	level     uint32 // the cluster's feature level
	oldest    uint32 // the number of the oldest generation that is kept
}

const checkpointBytes = 24

func (c checkpoint) encode() []byte {
	b := binary.BigEndian.AppendUint64(nil, uint64(c.cut))
	b = binary.BigEndian.AppendUint64(b, uint64(c.confirmed))
	b = binary.BigEndian.AppendUint32(b, c.level)
	return binary.BigEndian.AppendUint32(b, c.oldest)
}

func decodeCheckpoint(b []byte) (c checkpoint, ok bool) {
	if len(b) != checkpointBytes {
		return checkpoint{}, false
	}
	c.cut, c.confirmed = raft.Stamp(binary.BigEndian.Uint64(b)), raft.Stamp(binary.BigEndian.Uint64(b[8:]))
	c.level, c.oldest = binary.BigEndian.Uint32(b[16:]), binary.BigEndian.Uint32(b[20:])
	return c, c.cut <= maxStamp && c.confirmed <= maxStamp
}

// metadataTimeBytes is the length of the time that precedes the content of a metadata record.
const metadataTimeBytes = 8

// maxStamp is the latest stamp that is a time.
const maxStamp raft.Stamp = math.MaxInt64

// TimeOf returns the time that a stamp stands for.
func TimeOf(s raft.Stamp) time.Time { return time.Unix(0, int64(s)) }

// stampOf is the inverse of [TimeOf], for times from 1970 to 2262.
func stampOf(t time.Time) raft.Stamp { return raft.Stamp(max(t.UnixNano(), 0)) }
