package journal

import (
	"bytes"
	"fmt"
)

// scanBuffers is how many times [Config.BufferBytes] a generation may have before its long entries are released at startup.
const scanBuffers = 16

// A scan replays the records of one generation as the disk reads them, so that they need not be in memory together.
type scan struct {
	generation
	replay  Replay
	records int
	err     error // about the first record that could not be replayed

	longEntryBytes int
	keptBytes      int  // the size of the records beyond which none are retained; zero is no limit
	releases       bool // that size was reached
}

func (j *Journal) newScan(number uint64) *scan {
	return &scan{generation: newGeneration(number), longEntryBytes: j.config.LongEntryBytes, keptBytes: scanBuffers * j.config.BufferBytes}
}

// add replays the next record.
func (s *scan) add(record []byte) {
	s.records++
	if s.err != nil {
		return
	}
	past := !s.replay.complete
	d := decoder{rest: record}
	if err := s.replay.add(&d, func(c Change) error { return s.apply(c, len(record), d.following) }); err != nil {
		s.err = fmt.Errorf("record %d: %w", s.records, err)
		return
	}
	s.bytes += len(record)
	if past {
		s.copiedBytes = s.bytes
	}
	if !s.releases && s.keptBytes > 0 && s.bytes > s.keptBytes {
		s.releases = true
		for _, g := range s.replay.groups { // any order: the groups are independent
			g.release(g.last(), s.longEntryBytes)
			g.cloneData()
		}
	}
}

// apply replays one change of a record. The argument following is [decoder.following].
func (s *scan) apply(c Change, recordBytes int, following []int) error {
	s.hasLost = s.hasLost || c.Lost
	if c.Save.Snapshot.Index > 0 {
		s.places.forget(c.Group, c.Save.Snapshot.Index)
	}
	for i, e := range c.Save.Entries {
		switch {
		case e.IsLong(s.longEntryBytes):
			s.places.add(placedEntry{c.Group, e, recordBytes - following[i] - len(e.Data)}, s.bytes)
		case s.releases:
			c.Save.Entries[i].Data = bytes.Clone(e.Data)
		}
	}
	err := s.replay.apply(c)
	if err == nil && s.releases {
		g := s.replay.groups[c.Group]
		g.release(g.last(), s.longEntryBytes)
	}
	return err
}

// finish replays the records that the disk has returned instead of passing them to add, and checks the result. The flag
// isOnly says that no newer generation exists. If that is generation 1 and is empty, the journal is new and counts as complete.
func (s *scan) finish(records [][]byte, isOnly bool) error {
	for _, record := range records {
		s.add(record)
	}
	switch {
	case s.err != nil:
		return s.err
	case s.records == 0:
		s.replay.complete = s.number == 1 && isOnly
	case s.replay.generation != s.number:
		return fmt.Errorf("%w: it contains generation %d", ErrMalformed, s.replay.generation)
	}
	return nil
}
