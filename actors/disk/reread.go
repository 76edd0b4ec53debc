package disk

import (
	"fmt"
	"os"
	"path/filepath"
	"sort"

	"github.com/understudy-kv/understudy/actors"
)

// A recordIndex locates the records of a log that can be read again: see [actors.Rereader].
type recordIndex struct {
	segments []indexedSegment
	bytes    int64 // the total length of the log's records
}

type indexedSegment struct {
	first   uint64 // the number of its first frame
	offset  int64  // the offset of its first indexed record, as in [actors.Extent]
	records []indexedRecord
}

type indexedRecord struct {
	offset   uint32 // relative to the segment's offset
	position uint32 // in the segment's file
}

// add counts the log's next record, which is at a position of the segment that starts with the given frame.
func (x *recordIndex) add(segment uint64, position, length int) {
	if length >= actors.MinRereadBytes {
		if n := len(x.segments); n == 0 || x.segments[n-1].first != segment {
			x.segments = append(x.segments, indexedSegment{first: segment, offset: x.bytes})
		}
		s := &x.segments[len(x.segments)-1]
		s.records = append(s.records, indexedRecord{uint32(x.bytes - s.offset), uint32(position)})
	}
	x.bytes += int64(length)
}

// A fileRange is where an extent is stored.
type fileRange struct {
	segment  uint64
	position int64
	length   int
}

func (x *recordIndex) find(e actors.Extent) (r fileRange, found bool) {
	i := sort.Search(len(x.segments), func(i int) bool { return x.segments[i].offset > e.Offset }) - 1
	if i < 0 || e.Offset+int64(e.Length) > x.bytes {
		return fileRange{}, false
	}
	s := &x.segments[i]
	offset := e.Offset - s.offset
	record := s.records[sort.Search(len(s.records), func(k int) bool { return int64(s.records[k].offset) > offset })-1]
	return fileRange{s.first, int64(record.position) + offset - int64(record.offset), e.Length}, true
}

// locate writes the appended records, and returns where the extents are stored.
func (l *Log) locate(extents []actors.Extent) ([]fileRange, error) {
	l.Write()
	if l.err != nil {
		return nil, l.err
	}
	if l.writer == nil {
		return nil, fmt.Errorf("log %s is not open", l.name)
	}
	ranges := make([]fileRange, len(extents))
	for i, e := range extents {
		var found bool
		if ranges[i], found = l.writer.index.find(e); !found {
			return nil, fmt.Errorf("log %s has no record with %d bytes at offset %d", l.name, e.Length, e.Offset)
		}
	}
	return ranges, nil
}

// readRanges reads from the segments in a log's directory.
func readRanges(dir string, ranges []fileRange) (data [][]byte, err error) {
	var file *os.File
	defer func() { file.Close() }() // read-only, so the error does not matter; a nil file only returns an error
	for i, r := range ranges {
		if i == 0 || r.segment != ranges[i-1].segment {
			file.Close()
			if file, err = openFile(filepath.Join(dir, segmentName(r.segment)), os.O_RDONLY); err != nil {
				return nil, err
			}
		}
		b := make([]byte, r.length)
		if _, err := file.ReadAt(b, r.position); err != nil {
			return nil, err
		}
		data = append(data, b)
	}
	return data, nil
}

// reread handles a request of kind toReread. Another worker reads the files, so that appends do not wait.
func (l *logWorker) reread(r request) {
	name, dir := l.log.name, l.log.path
	ranges, err := l.log.locate(r.extents)
	read := func() {
		data, err := readRanges(dir, ranges)
		r.post(actors.LogReread{Log: name, Data: data, Err: err})
	}
	if err == nil && !l.store.reads.do(read) {
		err = errClosed
	}
	if err != nil {
		r.post(actors.LogReread{Log: name, Err: err})
	}
}

// RereadLog implements [actors.Rereader].
func (v *view) RereadLog(name string, extents []actors.Extent) {
	if !v.log(name).ask(request{kind: toReread, extents: extents, post: v.post}) {
		v.post(actors.LogReread{Log: name, Err: errClosed})
	}
}
