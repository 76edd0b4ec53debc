package disk

import (
	"reflect"
	"sync"

	"github.com/tidwall/wal"
)

// A recyclingWAL makes the wal library reuse one small buffer for all batches of a log.
//
// The library keeps a copy of the last segment in memory for reads, which this package never makes. The copy would grow
// to the size of a segment, and no option disables it. So this type empties the library's unexported slice after each
// batch. The library ends a segment when that slice reaches the segment size, so this type also lowers that limit by
// the number of bytes that it removed. The files are unaffected, but the library can no longer read the last segment.
//
// If another version of the library lacks these fields, this type has no effect, and TestSegmentBufferIsRecycled fails.
type recyclingWAL struct {
	*wal.Log
	segmentBytes int
}

// WriteBatch writes a batch, in which only the last entry may fill the segment. After an error the log must be closed.
func (w recyclingWAL) WriteBatch(b *wal.Batch) error {
	buffer, limit := lastSegmentBuffer(w.Log), segmentLimit(w.Log)
	if err := w.Log.WriteBatch(b); err != nil || buffer == nil || limit == nil {
		return err
	}
	written, next := *buffer, lastSegmentBuffer(w.Log)
	if next == buffer {
		*limit -= len(written)
	} else {
		*limit = w.segmentBytes
		if err := w.Log.ClearCache(); err != nil { // releases the buffer of the full segment
			return err
		}
	}
	*next = written[:0]
	if cap(written) > max(keptBytes, 4*len(written)) {
		*next = nil
	}
	return nil
}

// lastSegmentBuffer returns the address of the library's buffer for its last segment, or nil.
func lastSegmentBuffer(l *wal.Log) *[]byte {
	segments := namedField(reflect.ValueOf(l).Elem(), "segments")
	if segments.Kind() != reflect.Slice || segments.Len() == 0 {
		return nil
	}
	return fieldOf[[]byte](reflect.Indirect(segments.Index(segments.Len()-1)), "ebuf")
}

// segmentLimit returns the address of the buffer length at which the library begins a new segment, or nil.
func segmentLimit(l *wal.Log) *int {
	if options := fieldOf[wal.Options](reflect.ValueOf(l).Elem(), "opts"); options != nil {
		return &options.SegmentSize
	}
	return nil
}

// fieldOf returns the address of a struct's field, or nil if it has no field of that name and type.
func fieldOf[T any](v reflect.Value, name string) *T {
	field := namedField(v, name)
	if !field.IsValid() || field.Type() != reflect.TypeFor[T]() {
		return nil
	}
	return (*T)(field.Addr().UnsafePointer())
}

// fieldIndexes caches the field indexes for [namedField]. The key is the field's name, which is unique among the fields
// that this file accesses.
var fieldIndexes sync.Map

// namedField is like [reflect.Value.FieldByName], but caches the lookup.
func namedField(v reflect.Value, name string) reflect.Value {
	index, known := fieldIndexes.Load(name)
	if !known {
		field, found := v.Type().FieldByName(name)
		if !found {
			return reflect.Value{}
		}
		index, _ = fieldIndexes.LoadOrStore(name, field.Index)
	}
	return v.FieldByIndex(index.([]int))
}
