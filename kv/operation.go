package kv

import (
	"strconv"
)

// A budget is what is left for the operations of a command.
type budget struct {
	reply   int // bytes of keys and values in results
	padding int // bytes of zeros
}

// run runs operations in order. It uses the memory of its results again.
func (s *Store) run(ops []Op) Reply {
	s.results = s.results[:0]
	left := budget{MaxReplyBytes - len(ops)*maxResultBytes, MaxPaddingBytes}
	for i := range ops {
		result := s.runOne(&ops[i], &left)
		left.reply -= result.bytes()
		s.results = append(s.results, result)
	}
	return Reply{Verdict: Applied, Results: s.results}
}

func (s *Store) runOne(o *Op, left *budget) Result {
	switch o.Kind {
	case Size:
		return Result{Code: OK, Number: int64(s.Len())}
	case Scan:
		return s.scan(o)
	}
	old := s.records.get(o.Key)
	if o.IsWrite() {
		return s.write(o, old, left)
	}
	return read(o, old, left)
}

// read runs o on the record at its key, which is nil where the key is absent.
func read(o *Op, r *record, left *budget) Result {
	switch {
	case r == nil && (o.Kind == Get || o.Kind == Range):
		return Result{Code: Absent}
	case r == nil:
		return Result{Code: OK}
	}
	switch o.Kind {
	case Get:
		return left.readValue(r)
	case Range:
		return left.readRange(r, o)
	case Length:
		return Result{Code: OK, Number: int64(r.value.len()), Version: r.version}
	case Exists:
		return Result{Code: OK, Number: 1, Version: r.version}
	}
	panic("kv: a read of kind " + o.Kind.String()) // Validate knows them all
}

// readValue returns the value of r, if it can be told at all and still fits.
func (left *budget) readValue(r *record) Result {
	size := r.value.len()
	switch {
	case size > MaxValueBytes:
		return Result{Code: OnlyRanges, Number: int64(size), Version: r.version}
	case size > left.reply:
		return Result{Code: TooLarge, Version: r.version}
	}
	return Result{Code: OK, Value: r.value.bytes(), Version: r.version}
}

func (left *budget) readRange(r *record, o *Op) Result {
	size := int64(r.value.len())
	from, to := position(o.Offset, size), size
	if o.Until != 0 {
		to = max(from, position(o.Until, size))
	}
	result := Result{Code: OK, Number: size, Version: r.version}
	if to-from > min(MaxValueBytes, int64(left.reply)) {
		result.Code = TooLarge
		return result
	}
	result.Value = r.value.slice(int(from), int(to))
	return result
}

// position returns where at is in a value of size bytes, counted from its end if it is
// below zero.
func position(at, size int64) int64 {
	if at < 0 {
		return max(size+at, 0)
	}
	return min(at, size)
}

// write runs o if its condition holds and its result fits. The record at its key is
// old, or nil.
func (s *Store) write(o *Op, old *record, left *budget) Result {
	var was Result // what there is to say if nothing happens
	if old != nil {
		was.Version = old.version
	}
	if old != nil && o.ReturnOld {
		was = left.readValue(old)
		if was.Code != OK {
			return was
		}
	}
	if !holds(o, old) {
		was.Code = Mismatch
		return was
	}
	var result Result
	switch o.Kind {
	case Put:
		result = s.put(o, old)
	case Delete:
		result = s.delete(o, old)
	case Add:
		result = s.add(o, old)
	case Append:
		result = s.append(o, old)
	case Overwrite:
		result = s.overwrite(o, old, left)
	default:
		panic("kv: a write of kind " + o.Kind.String()) // Validate knows them all
	}
	if result.Code != OK {
		result.Version = was.Version
	}
	result.Value = was.Value
	return result
}

// holds reports whether the condition of o does.
func holds(o *Op, old *record) bool {
	switch o.If {
	case IfAbsent:
		return old == nil
	case IfPresent:
		return old != nil
	case IfValue:
		return old != nil && old.value.equal(o.Expected)
	case IfVersion:
		return old == nil && o.Version == 0 || old != nil && old.version == o.Version
	}
	return true
}

func (s *Store) put(o *Op, old *record) Result {
	s.writable(o.Key, old).value = newValue(o.Value)
	return Result{Code: OK, Version: s.stamp}
}

// delete leaves the record itself as it is: a snapshot may be about to read it.
func (s *Store) delete(o *Op, old *record) Result {
	if old == nil {
		return Result{Code: OK}
	}
	s.records.delete(o.Key)
	return Result{Code: OK, Number: 1}
}

func (s *Store) add(o *Op, old *record) Result {
	before := int64(0)
	if old != nil {
		n, ok := parseInteger(old.value.slice(0, min(old.value.len(), maxIntegerBytes+1)))
		if !ok {
			return Result{Code: NotANumber}
		}
		before = n
	}
	sum := before + o.Delta
	if (sum > before) != (o.Delta > 0) && o.Delta != 0 {
		return Result{Code: Overflow}
	}
	s.writable(o.Key, old).value = value{last: formatInteger(sum)}
	return Result{Code: OK, Number: sum, Version: s.stamp}
}

func (s *Store) append(o *Op, old *record) Result {
	size := old.size() + len(o.Value)
	if size > o.maxValueBytes() {
		return Result{Code: TooLarge}
	}
	s.writable(o.Key, old).value.append(o.Value, 0)
	return Result{Code: OK, Number: int64(size), Version: s.stamp}
}

func (s *Store) overwrite(o *Op, old *record, left *budget) Result {
	padding := max(o.Offset-int64(old.size()), 0)
	if padding > int64(left.padding) {
		return Result{Code: TooLarge}
	}
	offset := int(o.Offset)
	size := max(old.size(), offset+len(o.Value))
	if size > o.maxValueBytes() {
		return Result{Code: TooLarge}
	}
	left.padding -= int(padding)
	s.writable(o.Key, old).value.overwrite(offset, o.Value)
	return Result{Code: OK, Number: int64(size), Version: s.stamp}
}

// maxValueBytes returns how long a value may be after o.
func (o *Op) maxValueBytes() int {
	if o.Long {
		return MaxLongBytes
	}
	return MaxValueBytes
}

// size returns how long the value at r is; nil stands for an absent key.
func (r *record) size() int {
	if r == nil {
		return 0
	}
	return r.value.len()
}

// writable returns the record at key to be changed by the command at hand: old, after a snapshot
// under way has kept its content, or a new one where old is nil.
func (s *Store) writable(key []byte, old *record) *record {
	if old == nil {
		old = s.records.insert(key)
	} else if s.snapshot != nil {
		s.snapshot.keep(old)
	}
	old.version = s.stamp
	return old
}

// maxIntegerBytes is how long the longest integer is.
const maxIntegerBytes = len("-9223372036854775808")

// parseInteger reads an integer as Redis does: the one way to write it in decimal,
// with no plus, no spaces, no leading zeros and no negative zero.
func parseInteger(b []byte) (n int64, ok bool) {
	if len(b) == 0 || len(b) > maxIntegerBytes {
		return 0, false
	}
	n, err := strconv.ParseInt(string(b), 10, 64)
	if err != nil {
		return 0, false
	}
	var canonical [maxIntegerBytes]byte
	return n, string(strconv.AppendInt(canonical[:0], n, 10)) == string(b)
}

func formatInteger(n int64) []byte { return strconv.AppendInt(nil, n, 10) }
