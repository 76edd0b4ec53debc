package directory

import (
	"testing"

	"github.com/understudy-kv/understudy/ring"
)

func TestRecordArchiveGaps(t *testing.T) {
	m, err := FirstMap(1, "test", []ring.Member{{ID: 1, Address: "a:1"}}, 1, ring.Settings{})
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		name                 string
		level, gapFrom, time uint64
		last                 uint64
		gaps                 ring.ArchiveGaps
	}{
		{"an earlier level ignores the gap, like earlier releases", 12, 5, 10, 10, ring.ArchiveGaps{}},
		{"a gap begins", 13, 12, 0, 10, ring.ArchiveGaps{Count: 1, From: 12}},
		{"a restarted follower reports it again", 13, 13, 0, 10, ring.ArchiveGaps{Count: 1, From: 12}},
		{"progress ends it", 13, 0, 20, 20, ring.ArchiveGaps{Count: 1, From: 12, To: 20}},
		{"more progress", 13, 0, 30, 30, ring.ArchiveGaps{Count: 1, From: 12, To: 20}},
		{"an old base is lost", 13, 2, 4, 30, ring.ArchiveGaps{Count: 2, From: 2, To: 4}},
		{"the report is repeated", 13, 2, 4, 30, ring.ArchiveGaps{Count: 2, From: 2, To: 4}},
		{"the archive is forgotten", 13, 0, 0, 0, ring.ArchiveGaps{}},
	} {
		m.Level = step.level
		c, _ := DecodeCommand(Command{Kind: RecordArchive, GapFrom: step.gapFrom, Time: step.time}.AppendTo(nil))
		next, refusal := Apply(m, c)
		if refusal != nil || next.LastArchive != step.last || next.ArchiveGaps != step.gaps {
			t.Fatalf("%s: got %d, %+v and %v", step.name, next.LastArchive, next.ArchiveGaps, refusal)
		}
		m = next
	}
}
