package journal_test

import (
	"slices"
	"testing"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
)

func (w *world) Space() actors.Space    { return w.space }
func (w *world) Reserve(actors.Reserve) {}

// withGarbage returns a journal that holds 20 entries of 1,000 bytes, of which a snapshot has replaced half.
func withGarbage(free int64) *world {
	w := create(journal.Config{CopyBytes: 1000, ReportSize: true})
	w.space = actors.Space{Capacity: 1 << 20, Free: free}
	w.turn(actors.Started{})
	save := raft.Save{Number: 1, Vote: raft.Vote{Term: 1}}
	for i := range raft.Index(20) {
		save.Entries = append(save.Entries, raft.Entry{
			Index: i + 1, Term: 1, Stamp: raft.Stamp(i + 1), Kind: raft.Command, Data: make([]byte, 1000),
		})
	}
	w.turn(journal.Append{Group: 1, Save: save})
	replaced := raft.Snapshot{Index: 10, Term: 1, Stamp: 10, Configuration: raft.Configuration{Voters: []raft.ID{1}}}
	w.turn(journal.Append{Group: 1, Save: raft.Save{Number: 2, Vote: save.Vote, Snapshot: replaced}})
	w.settle()
	return w
}

func TestRenewalNeedsSpace(t *testing.T) {
	for _, c := range []struct {
		name          string
		before, later int64 // free bytes when Renew is sent, and after the first piece is copied
		want          string
	}{
		{"it fits", 30_000, 30_000, "journal-2"},
		{"it would leave nothing for appends", 15_000, 15_000, "journal-1"},
		{"another process takes the space", 30_000, 5000, "journal-1"},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := withGarbage(c.before)
			w.turn(journal.Renew{})
			w.space.Free = c.later
			w.settle()
			if !slices.Equal(w.names(), []string{c.want}) {
				t.Errorf("there are the logs %v, want %s", w.names(), c.want)
			}
			size, _ := w.Sent[len(w.Sent)-1].Message.(journal.Size)
			if shrunk := size.Bytes < 15_000; !size.Renewed || size.Extra != 0 || shrunk != (c.want == "journal-2") {
				t.Errorf("the last report is %+v", size)
			}

			w.space.Free = 30_000
			w.turn(journal.Renew{})
			w.settle()
			again := start()
			again.journal, again.logs, again.Sent = journal.New(journal.Config{Owner: owner}), w.logs, nil
			again.turn(actors.Started{})
			if states := again.recovered(t); slices.Contains(w.names(), "journal-1") || len(states[0].State.Entries) != 10 {
				t.Errorf("with space there are the logs %v, and %d entries", w.names(), len(states[0].State.Entries))
			}
		})
	}
}

// A copy that filled the volume would block forever, and all appends would wait behind it.
func TestRenewalCountsWhatIsAppendedMeanwhile(t *testing.T) {
	for free, want := range map[int64]string{50_000: "journal-2", 30_000: "journal-1"} {
		w := withGarbage(free)
		w.turn(journal.Renew{})
		long := raft.Entry{Index: 21, Term: 1, Stamp: 21, Kind: raft.Command, Data: make([]byte, 30_000)}
		w.turn(journal.Append{Group: 1, Save: raft.Save{Number: 3, Vote: raft.Vote{Term: 1}, Entries: []raft.Entry{long}}})
		w.settle()
		if !slices.Equal(w.names(), []string{want}) {
			t.Errorf("with %d free bytes there are the logs %v, want %s", free, w.names(), want)
		}
	}
}

func TestRenewalNeedsNoSpaceForWhatIsCopied(t *testing.T) {
	w := withGarbage(30_000)
	w.turn(journal.Renew{})
	for range 5 {
		w.synced(nil)
	}
	w.space.Free = 8000
	w.settle()
	if !slices.Equal(w.names(), []string{"journal-2"}) {
		t.Errorf("there are the logs %v, although the second half of the copy fits", w.names())
	}
}

// An append to a group that is already copied goes to both generations, but the node has granted its space only once.
func TestRenewalEndsIfAnAppendDoesNotFitTwice(t *testing.T) {
	const lastPiece = 9
	for free, want := range map[int64]string{100_000: "journal-2", 50_000: "journal-1"} {
		w := withGarbage(free)
		w.turn(journal.Renew{})
		for range lastPiece {
			w.synced(nil)
		}
		copied := len(w.logs["journal-2"].records)
		long := raft.Entry{Index: 21, Term: 1, Stamp: 21, Kind: raft.Command, Data: make([]byte, 30_000)}
		w.turn(journal.Append{Group: 1, Save: raft.Save{Number: 3, Vote: raft.Vote{Term: 1}, Entries: []raft.Entry{long}}})
		if twice := len(w.logs["journal-2"].records) > copied; twice != (want == "journal-2") {
			t.Errorf("with %d free bytes, the entry was written to both generations: %t", free, twice)
		}
		w.settle()
		if !slices.Equal(w.names(), []string{want}) {
			t.Errorf("with %d free bytes there are the logs %v, want %s", free, w.names(), want)
		}
	}
}

func TestTheArchiveDelaysOnlyOptionalRenewals(t *testing.T) {
	for _, c := range []struct {
		archiveFrom raft.Index
		optional    bool
		want        string
	}{
		{1, true, "journal-1"},
		{1, false, "journal-2"},
		{0, true, "journal-2"},
	} {
		w := withGarbage(1 << 40)
		w.turn(journal.Release{Group: 1, ArchiveFrom: c.archiveFrom})
		w.turn(journal.Renew{Optional: c.optional})
		w.settle()
		size, _ := w.Sent[len(w.Sent)-1].Message.(journal.Size)
		if !slices.Equal(w.names(), []string{c.want}) || !size.Renewed || size.Postponed != (c.want == "journal-1") {
			t.Errorf("%+v: there are the logs %v, and the last report is %+v", c, w.names(), size)
		}
	}
}

func TestTheArchiveDelaysACompactionByOneGeneration(t *testing.T) {
	w := create(journal.Config{GenerationBytes: 10_000})
	w.turn(actors.Started{})
	for i := raft.Index(1); i <= 25; i++ {
		entry := raft.Entry{Index: i, Term: 1, Stamp: raft.Stamp(i), Kind: raft.Command, Data: make([]byte, 1000)}
		w.turn(journal.Append{Group: 1, Save: raft.Save{Number: uint64(i), Vote: raft.Vote{Term: 1}, Entries: []raft.Entry{entry}}})
		w.turn(journal.Release{Group: 1, ArchiveFrom: 1})
		w.settle()
		if isKept := slices.Contains(w.names(), "journal-1"); (i == 17 && !isKept) || (i == 25 && isKept) {
			t.Errorf("after %d entries there are the logs %v", i, w.names())
		}
	}
}

func TestABacklogDelaysACompactionUpToItsBound(t *testing.T) {
	w := create(journal.Config{GenerationBytes: 10_000})
	w.turn(actors.Started{})
	for i := raft.Index(1); i <= 55; i++ {
		entry := raft.Entry{Index: i, Term: 1, Stamp: raft.Stamp(i), Kind: raft.Command, Data: make([]byte, 1000)}
		w.turn(journal.Append{Group: 1, Save: raft.Save{Number: uint64(i), Vote: raft.Vote{Term: 1}, Entries: []raft.Entry{entry}}})
		w.turn(journal.Release{Group: 1, NeedsReplaced: true, BacklogBytes: 40_000})
		w.settle()
		if isKept := slices.Contains(w.names(), "journal-1"); (i == 45 && !isKept) || (i == 55 && isKept) {
			t.Errorf("after %d entries there are the logs %v", i, w.names())
		}
	}
}
