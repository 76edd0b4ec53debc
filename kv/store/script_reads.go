package store

import (
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/raft/scale"
)

// maxListedBytes limits the keys that a script with [Op.ListReads] reports. [MaxScanKeys] limits their number.
const maxListedBytes = 256 << 10

// A readList collects the keys of the read-only commands that a script calls, for client-side caching.
type readList struct {
	keys     [][]byte
	seen     map[string]bool
	bytes    int
	overflow bool
	scale    scale.Percent
}

// add notes the keys of one command. It does nothing if l is nil.
func (l *readList) add(row *redis.Command, args [][]byte) {
	if l == nil || !row.Is(redis.ReadOnly) {
		return
	}
	for key := range row.Keys.In(args) {
		if l.overflow || l.seen[string(key)] {
			continue
		}
		l.seen[string(key)] = true
		l.keys = append(l.keys, append([]byte{}, key...))
		l.bytes += len(key) + maxEntryBytes
		l.overflow = len(l.keys) > l.scale.Count(MaxScanKeys) || l.bytes > l.scale.Bytes(maxListedBytes)
	}
}

// evalListingReads runs a script, and lists its reads if it has [Op.ListReads].
func (s *Store) evalListingReads(o *Op) Result {
	if !o.ListReads {
		return s.eval(o)
	}
	reads := &readList{seen: map[string]bool{}, scale: s.scale}
	s.listedReads = reads
	result := s.eval(o)
	s.listedReads = nil
	switch {
	case result.Code != OK && result.Code != Failed: // it was undone
	case reads.overflow || result.bytes()+reads.bytes > s.env.ReplyBytes:
		result.setListedReads(nil, false)
	default:
		result.setListedReads(reads.keys, true)
	}
	return result
}

// readsNotListed is the Number of a script's result if its keys did not fit.
const readsNotListed = -1

func (r *Result) setListedReads(keys [][]byte, complete bool) {
	r.Keys = keys
	if !complete {
		r.Number = readsNotListed
	}
}

// ListedReads returns the keys that a script with [Op.ListReads] has read. It reports false if they were too many.
func (r *Result) ListedReads() (keys [][]byte, complete bool) {
	return r.Keys, r.Number != readsNotListed
}
