package journal_test

import (
	"slices"
	"testing"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
)

func (w *world) expectLogs(t *testing.T, when string, want ...string) {
	t.Helper()
	w.settle()
	if got := w.names(); !slices.Equal(got, want) {
		t.Fatalf("%s, there are %v, want %v", when, got, want)
	}
}

// salvaged returns a journal that has found damage, and has then been restarted. Its groups 1 and 2 are damaged.
func salvaged(t *testing.T) *world {
	first := create(journal.Config{})
	first.damaged("journal-1", 2, written(t, turn{save(1, 1, 1, 1), save(2, 1, 1, 1)}, turn{save(1, 2, 1, 2)}, turn{save(1, 3, 1, 3)})...)
	first.repaired(t)
	w := create(journal.Config{})
	w.damaged("journal-1", 9, first.logs["journal-1"].records...)
	w.put("journal-2", first.records()...)
	w.turn(actors.Started{})
	w.expectLogs(t, "after two starts", "journal-1", "journal-2")
	return w
}

func TestDamagedLogIsKeptUntilAllGroupsAreRepaired(t *testing.T) {
	w := salvaged(t)
	w.turn(save(1, 1, 1, 2))
	w.expectLogs(t, "after one repair", "journal-1", "journal-2")
	w.turn(save(2, 1, 1, 2))
	if w.logs["journal-1"] == nil {
		t.Error("the damaged log was removed before the last repair was durable")
	}
	w.expectLogs(t, "after both repairs", "journal-2")
}

func TestDamagedLogGivesWayToARepair(t *testing.T) {
	w := salvaged(t)
	w.turn(journal.Led{1})
	w.expectLogs(t, "while a damaged group has no leader", "journal-1", "journal-2")
	w.turn(journal.Led{1, 2})
	w.expectLogs(t, "when the entries exist elsewhere", "journal-2")
}

func TestEntriesAfterALostSnapshotAreKept(t *testing.T) {
	w := begin(t, small)
	w.turn(save(7, 1, 1, 1, 2), journal.Append{Group: 7, Lost: true, Save: raft.Save{Vote: raft.Vote{Term: 1}, Damaged: true}})
	w.settle()
	last := w.fill(1, 1)
	w.expectLogs(t, "after a compaction", "journal-1", "journal-2")
	w.fill(1, last+1)
	w.expectLogs(t, "after another compaction", "journal-1", "journal-3")
	w.turn(save(7, 1, 1, 1))
	w.expectLogs(t, "after the repair", "journal-3")
}

func TestCommitIndexSurvivesCompaction(t *testing.T) {
	w := begin(t, small)
	committed := save(7, 1, 1, 1, 2, 3)
	committed.Save.Commit = 2
	w.turn(committed)
	w.settle()
	w.fill(1, 1)
	w.expectLogs(t, "after a compaction", "journal-2")
	if got := w.again(t)[1].State.Commit; got != 2 {
		t.Errorf("the commit index is %d", got)
	}
}
