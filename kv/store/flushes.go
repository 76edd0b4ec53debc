package store

import (
	"math"
	"slices"

	"github.com/understudy-kv/understudy/raft/field"
)

// A Flush is a FLUSHALL or FLUSHDB that has taken effect, whether a client, a transaction or a script has sent it.
type Flush struct {
	// Stamp is the stamp of the first cut that includes the flush. For a round, that is the stamp of its Decide.
	Stamp uint64
	// DB is the flushed database if OnlyDB is set.
	DB     uint8
	OnlyDB bool
}

// A flushLog holds the newest flushes of a store, so that an archive can list them. It is not part of the replicated
// state. Only the log of partition 0 is meaningful, because that partition takes part in every flush and decides rounds.
type flushLog struct {
	list     []appliedFlush
	after    uint64 // the list is complete for the entries after this stamp
	decided  uint64 // the stamp of the Decide that has committed this partition's last step, or zero if that is unknown
	settling bool   // that step is running
}

type appliedFlush struct {
	Flush
	applied uint64 // the stamp of the entry that has removed the keys
}

// maxFlushes limits a flushLog.
const maxFlushes = 1024

// add records a flush that the entry with the given stamp has run.
func (l *flushLog) add(stamp uint64, db uint8, onlyDB bool) {
	f := appliedFlush{Flush{Stamp: stamp, OnlyDB: onlyDB}, stamp}
	if onlyDB {
		f.DB = db
	}
	if l.settling {
		f.Stamp = l.decided
	}
	switch n := len(l.list); {
	case f.Stamp == 0:
		l.after = stamp
	case n > 0 && l.list[n-1] == f:
	case n == maxFlushes:
		l.after = max(l.after, l.list[n/2-1].applied)
		l.list = append(slices.Delete(l.list, 0, n/2), f)
	default:
		l.list = append(l.list, f)
	}
}

// Flushes are the flushes of a sequence of entries.
type Flushes struct {
	List []Flush
	// Complete is false if the list may lack some, because the store has not applied all those entries itself, or has
	// forgotten them.
	Complete bool
}

// Flushes returns the flushes that the entries with stamps from first to last have run. It is for partition 0.
func (s *Store) Flushes(first, last uint64) Flushes {
	result := Flushes{Complete: first > s.flushes.after}
	for _, f := range s.flushes.list {
		if f.applied >= first && f.applied <= last {
			result.List = append(result.List, f.Flush)
		}
	}
	return result
}

// AppendTo appends the encoding of f to b.
func (f Flushes) AppendTo(b []byte) []byte {
	b = field.AppendBool(b, 1, f.Complete)
	for _, one := range f.List {
		encoded := field.AppendNumber(nil, 1, one.Stamp)
		encoded = field.AppendNumber(encoded, 2, uint64(one.DB))
		b = field.AppendElement(b, 2, field.AppendBool(encoded, 3, one.OnlyDB))
	}
	return b
}

// DecodeFlushes is the inverse of [Flushes.AppendTo].
func DecodeFlushes(b []byte) (Flushes, error) {
	var f Flushes
	r := field.NewReader(b)
	for r.Next() {
		switch r.Number {
		case 1:
			f.Complete = r.Bool()
		case 2:
			one, ok := decodeFlush(r.Bytes())
			r.Check(ok)
			f.List = append(f.List, one)
		}
	}
	return f, r.Err("list of flushes")
}

func decodeFlush(b []byte) (f Flush, ok bool) {
	r := field.NewReader(b)
	for r.Next() {
		switch r.Number {
		case 1:
			f.Stamp = r.Uint()
		case 2:
			f.DB = uint8(r.Int(Databases - 1))
		case 3:
			f.OnlyDB = r.Bool()
		}
	}
	return f, !r.Failed() && f.Stamp > 0 && f.Stamp <= math.MaxInt64
}
