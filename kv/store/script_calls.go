package store

import (
	"iter"

	"github.com/understudy-kv/understudy/raft/field"
)

// maxListedCallBytes limits the calls that a script with [Op.ListCalls] reports.
const maxListedCallBytes = 16 << 10

// A callList collects the first commands that a script calls, for MONITOR.
type callList struct {
	calls     [][]byte // each is a database and the arguments
	bytesLeft int      // negative once a call has not fitted
}

// add notes one command. It does nothing if l is nil.
func (l *callList) add(db uint8, args [][]byte) {
	if l == nil || l.bytesLeft < 0 || len(l.calls) == MaxScanKeys {
		return
	}
	call := []byte{db}
	for _, arg := range args {
		l.bytesLeft -= len(arg) + maxEntryBytes
		if l.bytesLeft < 0 {
			return
		}
		call = field.AppendElement(call, 1, arg)
	}
	l.calls = append(l.calls, call)
}

// evalListingCalls runs a script, and lists its calls if it has [Op.ListCalls].
func (s *Store) evalListingCalls(o *Op) Result {
	if !o.ListCalls {
		return s.evalListingReads(o)
	}
	s.listedCalls = &callList{bytesLeft: s.scale.Bytes(maxListedCallBytes)}
	result := s.evalListingReads(o)
	result.setListedCalls(s.listedCalls.calls)
	s.listedCalls = nil
	undone := result.Code != OK && result.Code != Failed
	if undone || result.bytes() > s.env.ReplyBytes/2 { // the replies of later operations matter more
		result.setListedCalls(nil)
	}
	return result
}

func (r *Result) setListedCalls(calls [][]byte) { r.Values = calls }

// ListedCalls returns the database and the arguments of the first commands that a script with [Op.ListCalls] has called.
func (r *Result) ListedCalls() iter.Seq2[uint8, [][]byte] {
	return func(yield func(uint8, [][]byte) bool) {
		for _, call := range r.Values {
			if len(call) == 0 {
				return
			}
			var args [][]byte
			for fields := field.NewReader(call[1:]); fields.Next(); {
				args = append(args, fields.Bytes())
			}
			if !yield(call[0], args) {
				return
			}
		}
	}
}
