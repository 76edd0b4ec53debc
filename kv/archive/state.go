package archive

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/understudy-kv/understudy/kv/backup"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/field"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// A state describes a generation up to some record. Writers and readers build it in the same way, and the summary of
// each complete segment stores it.
type state struct {
	start  raft.Stamp // the cut of the first checkpoint; zero until the base is complete
	last   checkpoint
	ends   []backup.LogEnd
	ending ending

	newestCommand       raft.Stamp // of any partition; unlike the other entries, commands are caused by clients
	baseBytes, logBytes uint64

	flushes []store.Flush // of the current segment
	unnoted raft.Stamp    // the newest command of which the replica could not say whether it was a flush
}

// An ending says why a generation was not continued.
type ending uint8

const (
	notEnded ending = iota
	replaced        // the next generation has taken over
	missed          // see [backup.ErrMissed]
	rewound         // see [backup.ErrRewound]
)

// minPageBytes is the least that a page counts towards the next base. This bounds the index that a restore builds.
const minPageBytes = 256

var errBrokenLog = errors.New("a record does not continue the logs before it")

// add checks that a record may come next, and updates the state. It leaves the state unchanged if it fails.
func (s *state) add(r *record) error {
	if r.partition >= ring.Slots || s.ending != notEnded {
		return errors.New("a record is misplaced")
	}
	switch r.kind {
	case headerRecord:
		if h, err := decodeHeader(r.body); err == nil && !s.isContinuedBy(h) {
			return errBrokenLog
		}
		s.flushes = nil
	case beginRecord:
		if len(r.body) != 8 || s.start != 0 {
			return errors.New("a snapshot is misplaced")
		}
		*s.end(r.partition) = backup.LogEnd{Index: raft.Index(binary.BigEndian.Uint64(r.body))}
	case pieceRecord:
		if s.start != 0 {
			return errors.New("a snapshot is misplaced")
		}
		s.baseBytes += uint64(len(r.body))
	case pageRecord:
		return s.addPage(r)
	case checkpointRecord:
		c, ok := decodeCheckpoint(r.body)
		if !ok || c.cut == 0 || c.cut < s.last.cut {
			return errors.New("a checkpoint is invalid")
		}
		s.last = c
		if s.start == 0 {
			s.start = c.cut
		}
	case metadataRecord:
		if len(r.body) < metadataTimeBytes {
			return errors.New("the users and settings are invalid")
		}
	case summaryRecord:
		stored, err := decodeState(r.body)
		if err != nil {
			return err
		}
		if stored.start != s.start || stored.last != s.last || !slices.Equal(stored.ends, s.ends) {
			return errBrokenLog
		}
		s.ending = stored.ending
	default:
		return fmt.Errorf("a record has the unknown kind %d", r.kind)
	}
	return nil
}

// endsSum returns the [header.follows] of the next segment.
func (s *state) endsSum() uint32 {
	var b []byte
	for _, end := range s.ends {
		b = binary.BigEndian.AppendUint64(b, uint64(end.Index))
		b = binary.BigEndian.AppendUint64(b, uint64(end.Stamp))
	}
	return crc32.Checksum(b, castagnoli)
}

// isContinuedBy reports whether a segment with this header may come next.
func (s *state) isContinuedBy(h header) bool {
	return s.ending == notEnded && (h.follows == 0 || h.follows == s.endsSum())
}

// mayBecome reports whether further records can lead to a later state.
func (s *state) mayBecome(later *state) bool {
	return later.last.cut >= s.last.cut && later.newestCommand >= s.newestCommand
}

// end returns the end of a partition's copy.
func (s *state) end(partition int) *backup.LogEnd {
	if missing := partition + 1 - len(s.ends); missing > 0 {
		s.ends = append(s.ends, make([]backup.LogEnd, missing)...)
	}
	return &s.ends[partition]
}

func (s *state) addPage(r *record) error {
	if r.page == nil {
		page, err := message.DecodeLogPage(r.body)
		if err != nil {
			return err
		}
		r.page = &page
	}
	var end backup.LogEnd
	if r.partition < len(s.ends) {
		end = s.ends[r.partition]
	}
	knowsPrevious := r.page.Previous == end.Index && r.page.PreviousStamp != 0 && end.Stamp != 0
	if knowsPrevious && r.page.PreviousStamp != end.Stamp {
		return errBrokenLog
	}
	var newestCommand raft.Stamp
	for _, e := range r.page.Entries {
		if e.Index != end.Index+1 || e.Stamp <= end.Stamp || e.Stamp > maxStamp {
			return errBrokenLog
		}
		end = backup.LogEnd{Index: e.Index, Stamp: e.Stamp}
		if e.Kind == raft.Command {
			newestCommand = e.Stamp
		}
	}
	if len(r.page.Entries) == 0 {
		return errBrokenLog
	}
	*s.end(r.partition), s.newestCommand = end, max(s.newestCommand, newestCommand)
	if s.start == 0 {
		s.baseBytes += uint64(len(r.body))
	} else {
		s.logBytes += uint64(max(len(r.body), minPageBytes))
	}
	if r.partition == 0 {
		noted, err := store.DecodeFlushes(r.page.Notes)
		if err == nil {
			s.flushes = append(s.flushes, noted.List...)
		}
		if err != nil || !noted.Complete {
			s.unnoted = max(s.unnoted, newestCommand)
		}
	}
	return nil
}

func (s *state) encode() []byte {
	b := field.AppendNumber(nil, 1, uint64(s.start))
	b = field.AppendBytes(b, 2, s.last.encode())
	ends := make([]uint64, 0, 2*len(s.ends))
	for _, end := range s.ends {
		ends = append(ends, uint64(end.Index), uint64(end.Stamp))
	}
	b = field.AppendUints(b, 3, ends)
	b = field.AppendNumber(b, 4, uint64(s.ending))
	b = field.AppendNumber(b, 5, s.baseBytes)
	b = field.AppendNumber(b, 6, s.logBytes)
	b = field.AppendBytes(b, 7, store.Flushes{List: s.flushes}.AppendTo(nil))
	b = field.AppendNumber(b, 8, uint64(s.unnoted))
	return field.AppendNumber(b, 9, uint64(s.newestCommand))
}

func decodeState(b []byte) (s state, err error) {
	r := field.NewReader(b)
	for r.Next() {
		switch r.Number {
		case 1:
			s.start = raft.Stamp(r.Uint())
		case 2:
			last, ok := decodeCheckpoint(r.Bytes())
			r.Check(ok)
			s.last = last
		case 3:
			ends := r.Uints(2 * ring.Slots)
			r.Check(len(ends)%2 == 0)
			s.ends = nil
			for ; len(ends) >= 2; ends = ends[2:] {
				s.ends = append(s.ends, backup.LogEnd{Index: raft.Index(ends[0]), Stamp: raft.Stamp(ends[1])})
			}
		case 4:
			s.ending = ending(r.Int(int(rewound)))
		case 5:
			s.baseBytes = r.Uint()
		case 6:
			s.logBytes = r.Uint()
		case 7:
			flushes, err := store.DecodeFlushes(r.Bytes())
			r.Check(err == nil)
			s.flushes = flushes.List
		case 8:
			s.unnoted = raft.Stamp(r.Uint())
		case 9:
			s.newestCommand = raft.Stamp(r.Uint())
		}
	}
	r.Check(s.start <= s.last.cut)
	return s, r.Err("summary")
}
