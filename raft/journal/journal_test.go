package journal_test

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
)

var header = []byte{1, 3, 1, 0}

func TestGroupsShareRecordAndSync(t *testing.T) {
	w := started(t)
	w.turn(save(1, 1, 1, 1), save(2, 1, 1, 1), save(3, 1, 1, 1))
	if len(w.records()) != 2 || len(w.syncs) != 1 {
		t.Fatalf("three groups made %d records after the header and %d syncs", len(w.records())-1, len(w.syncs))
	}
	w.synced(nil)
	if got := w.answers(); !slices.Equal(got, []string{"peer/1:1/1", "peer/2:2/1", "peer/3:3/1"}) {
		t.Errorf("answered %v", got)
	}
}

func TestAppendsDuringSync(t *testing.T) {
	w := started(t)
	w.turn(save(1, 1, 1, 1))
	w.turn(save(1, 2, 1, 2))
	w.turn(save(2, 1, 1, 1))
	if len(w.records()) != 2 || len(w.syncs) != 1 {
		t.Fatalf("during a sync: %d records after the header, %d syncs", len(w.records())-1, len(w.syncs))
	}
	w.synced(nil)
	if got := w.answers(); !slices.Equal(got, []string{"peer/1:1/1"}) {
		t.Errorf("the first sync answered %v", got)
	}
	if len(w.records()) != 3 || len(w.syncs) != 1 {
		t.Fatalf("after it: %d records after the header, %d syncs", len(w.records())-1, len(w.syncs))
	}
	w.synced(nil)
	if got := w.answers(); !slices.Equal(got, []string{"peer/1:1/2", "peer/2:2/1"}) {
		t.Errorf("the second sync answered %v", got)
	}
}

func TestSavedFollowsSync(t *testing.T) {
	w := started(t)
	w.turn(save(1, 1, 1, 1))
	w.turn()
	if len(w.Sent) > 0 {
		t.Errorf("sent %v", w.Sent)
	}
}

func TestOneSavedForEachSync(t *testing.T) {
	w := started(t)
	w.turn(save(1, 1, 1, 1), save(2, 7, 1, 1), save(1, 2, 1, 2), save(1, 5, 2, 3))
	w.synced(nil)
	if got := w.answers(); !slices.Equal(got, []string{"peer/1:1/5", "peer/2:2/7"}) {
		t.Errorf("answered %v", got)
	}
}

func TestAppendsStayInOrder(t *testing.T) {
	w := started(t)
	w.turn(save(1, 1, 1, 1, 2, 3), save(2, 1, 1, 1), save(1, 2, 2, 2), save(1, 3, 3, 3))
	w.synced(nil)
	states := start(w.records()...).recovered(t)
	want := []raft.Entry{entry(1, 1), entry(2, 2), entry(3, 3)}
	if !reflect.DeepEqual(states[0].State, raft.State{Vote: raft.Vote{Term: 3}, Entries: want}) {
		t.Errorf("recovered %+v", states[0].State)
	}
}

func TestIdleJournalWritesNothing(t *testing.T) {
	w := started(t)
	w.turn()
	w.turn(save(1, 1, 1))
	w.synced(nil)
	w.turn()
	if len(w.records()) != 2 || len(w.syncs) != 0 {
		t.Errorf("%d records after the header, %d syncs", len(w.records())-1, len(w.syncs))
	}
}

func TestVoteIsSynced(t *testing.T) {
	w := started(t)
	w.turn(journal.Append{Group: 1, Save: raft.Save{Number: 1, Vote: raft.Vote{Term: 4, For: 2}}})
	if len(w.syncs) != 1 {
		t.Fatal("no sync was asked for")
	}
	states := start(w.records()...).recovered(t)
	if len(states) != 1 || states[0].State.Vote != (raft.Vote{Term: 4, For: 2}) {
		t.Errorf("recovered %+v", states)
	}
}

func TestNewLogHasHeader(t *testing.T) {
	w := started(t)
	if w.newest != "journal-1" || len(w.records()) != 1 || !slices.Equal(w.records()[0], header) {
		t.Errorf("log %q begins with %v", w.newest, w.records())
	}
	if again := start(w.records()...); len(again.recovered(t)) != 0 || len(again.records()) != 1 {
		t.Errorf("a log with nothing but a header grew to %v", again.records())
	}
}

func TestRecoverTruncatedLog(t *testing.T) {
	w := start(header,
		batch(t, save(2, 1, 1, 1, 2, 3), save(1, 1, 1, 1)),
		batch(t, save(2, 1, 1, 1, 2, 3), save(2, 2, 3, 2)), // repeats the first save, then overwrites entries 2 and 3
	)
	want := []journal.GroupState{
		{Group: 1, State: raft.State{Vote: raft.Vote{Term: 1}, Entries: []raft.Entry{entry(1, 1)}}},
		{Group: 2, State: raft.State{Vote: raft.Vote{Term: 3}, Entries: []raft.Entry{entry(1, 1), entry(2, 3)}}},
	}
	if got := w.recovered(t); !reflect.DeepEqual(got, want) {
		t.Errorf("recovered %+v", got)
	}
}

func TestRecoveredJournalContinues(t *testing.T) {
	w := start(header, batch(t, save(1, 9, 2, 1, 2)))
	w.recovered(t)
	w.turn(save(1, 1, 2, 3)) // Save numbers restart at 1, but entry indexes continue
	w.synced(nil)
	states := start(w.records()...).recovered(t)
	if len(states[0].State.Entries) != 3 {
		t.Errorf("recovered %+v", states)
	}
}

func TestFailedSyncHalts(t *testing.T) {
	w := started(t)
	w.turn(save(1, 1, 1, 1))
	w.turn(save(2, 1, 1, 1))
	failure := errors.New("no space left")
	w.synced(failure)
	if !errors.Is(w.halted, failure) || !strings.Contains(w.halted.Error(), "journal-1") {
		t.Errorf("halted with %v", w.halted)
	}
	w.turn(save(3, 1, 1, 1))
	if len(w.Sent) > 0 || len(w.records()) != 2 || len(w.syncs) > 0 {
		t.Errorf("after the failure: sent %v, %d records, %d syncs", w.Sent, len(w.records()), len(w.syncs))
	}
}

func TestFailedOpenHalts(t *testing.T) {
	w := create(journal.Config{})
	failure := errors.New("input/output error")
	w.put("journal-1").err = failure
	w.turn(actors.Started{})
	if !errors.Is(w.halted, failure) || len(w.Sent)+len(w.syncs) > 0 || len(w.logs) > 1 {
		t.Errorf("halted with %v, sent %v, wrote %v", w.halted, w.Sent, w.names())
	}
}

func TestForeignLogHalts(t *testing.T) {
	good := batch(t, save(1, 1, 1, 1))
	cases := map[string]struct {
		records [][]byte
		want    string
	}{
		"no header":             {[][]byte{good}, "record 1: malformed journal record: the header must be the first"},
		"a torn header":         {[][]byte{{1, 2}}, "record 1"},
		"a longer header":       {[][]byte{{1, 3, 1, 0, 0}}, "1 bytes from its end"},
		"an unknown flag":       {[][]byte{{1, 3, 1, 2}}, "record 1"},
		"an older format":       {[][]byte{{1, 2, 1}}, "format version 2, but this release supports version 3"},
		"a newer format":        {[][]byte{{1, 4, 1, 9}}, "format version 4"},
		"another generation":    {[][]byte{{1, 3, 2, 0}, {3}}, "generation 2"},
		"a second header":       {[][]byte{header, header}, "record 2"},
		"an empty record":       {[][]byte{header, {}}, "record 2"},
		"an unknown kind":       {[][]byte{header, good, {4}}, "record 3"},
		"a torn batch":          {[][]byte{header, good[:len(good)-1]}, "record 2"},
		"a gap in the log":      {[][]byte{header, gap(t)}, "group 1: entry 3 after entry 0"},
		"a vote taken back":     {[][]byte{header, vote(t, 2), vote(t, 3)}, "record 3"},
		"a term taken back":     {[][]byte{header, term(t, 2), term(t, 1)}, "term 1 after term 2"},
		"a batch of nothing":    {[][]byte{header, {2}}, "record 2"},
		"an append of no group": {[][]byte{header, {2, 0, 0, 0, 0, 0, 0}}, "record 2"},
		"a torn snapshot":       {[][]byte{header, {2, 1, 0, 0, 0, 0, 0, 1, 0, 0, 0, 8, 0}}, "record 2"},
		"a damaged removal":     {[][]byte{header, {2, 1, 3}}, "record 2"},
		"complete twice":        {[][]byte{header, {3}}, "already complete"},
		"more than complete":    {[][]byte{header, {3, 0}}, "record 2"},
		"lost but not damaged":  {[][]byte{header, {2, 1, 4}}, "record 2"},
		"another log before": {[][]byte{header, batch(t, save(1, 1, 1, 1)), after(t, 3, 2)},
			"entry 2 follows one of term 2; here it is of term 1"},
	}
	for name, c := range cases { // any order: the cases are independent
		w := start(c.records...)
		if w.halted == nil || !strings.Contains(w.halted.Error(), c.want) {
			t.Errorf("%s: halted with %v", name, w.halted)
		}
		if len(w.Sent)+len(w.syncs) > 0 || len(w.records()) != len(c.records) {
			t.Errorf("%s: sent %v, wrote %d records", name, w.Sent, len(w.records()))
		}
	}
}

// gap, vote, term and after return batches that are invalid in the position where TestForeignLogHalts puts them. gap
// returns a batch that starts with entry 3.
func gap(t *testing.T) []byte {
	b := batch(t, save(1, 1, 1, 1, 2, 3))
	one := len(batch(t, save(1, 1, 1, 1, 2))) - len(batch(t, save(1, 1, 1, 1)))
	count := 1 + 1 + 1 + 4 + 2 + 4 // offset of the entry count: after kind, group, flags, vote and empty snapshot
	b = slices.Delete(b, count+2, count+2+2*one)
	b[count] = 1
	return b
}

// after returns a batch with entry 2, which claims to follow an entry 1 of the term before.
func after(t *testing.T, term, before raft.Term) []byte {
	w := started(t)
	w.turn(save(1, 1, before, 1))
	w.synced(nil)
	w.turn(save(1, 2, term, 2))
	return slices.Clone(w.records()[2])
}

func vote(t *testing.T, candidate raft.ID) []byte {
	s := raft.Save{Number: 1, Vote: raft.Vote{Term: 1, For: candidate}}
	return batch(t, journal.Append{Group: 1, Save: s})
}

func term(t *testing.T, term raft.Term) []byte { return batch(t, save(1, 1, term)) }

func TestInvalidAppendPanics(t *testing.T) {
	first := journal.Append{Group: 1, Save: raft.Save{Number: 2, Vote: raft.Vote{Term: 2, For: 1}}}
	first.Save.Entries = []raft.Entry{entry(1, 1), entry(2, 2)}
	cases := map[string]journal.Append{
		"save 2 after save 2":         save(1, 2, 3, 3),
		"save 1 after save 2":         save(1, 1, 3, 3),
		"term 1 after term 2":         save(1, 3, 1),
		"vote for 0 in term 2":        save(1, 3, 2),
		"entry 4 after entry 2":       save(1, 3, 3, 4),
		"entry 0 after entry 2":       save(1, 3, 3, 0),
		"entry 5 right after entry 3": save(1, 3, 3, 3, 5),
		"append of no group":          save(0, 3, 3, 3),
		"of term 4 after term 2": {Group: 1, Save: raft.Save{Number: 3, Vote: raft.Vote{Term: 3},
			Entries: []raft.Entry{entry(3, 4)}}},
		"of term 2 after term 3": {Group: 1, Save: raft.Save{Number: 3, Vote: raft.Vote{Term: 3},
			Entries: []raft.Entry{entry(3, 3), entry(4, 2)}}},
	}
	for want, second := range cases { // any order: the cases are independent
		w := started(t)
		w.turn(first)
		got := caught(func() { w.turn(second) })
		if !strings.Contains(got, want) {
			t.Errorf("wanted a panic with %q, got %q", want, got)
		}
	}
	w := create(journal.Config{})
	got := caught(func() { w.turn(save(1, 1, 1, 1)) })
	if !strings.Contains(got, "before the journal was recovered") {
		t.Errorf("an early append gave %q", got)
	}
}

func TestUnexpectedSyncPanics(t *testing.T) {
	w := started(t)
	if got := caught(func() { w.turn(actors.LogSynced{Log: "journal-1", Mark: 1}) }); !strings.Contains(got, "a sync is done that was not asked for") {
		t.Errorf("got %q", got)
	}
}

// TestRecoverEveryPrefix checks that each prefix of the records recovers to the state that the journal had at that
// point.
func TestRecoverEveryPrefix(t *testing.T) {
	w := started(t)
	var want [][]journal.GroupState
	var replay journal.Replay
	if err := replay.Add(header); err != nil {
		t.Fatal(err)
	}
	for number := range uint64(20) {
		term := raft.Term(number/3 + 1)
		g := raft.GroupID(number%2 + 1)
		a := save(g, number+1, term, raft.Index(number/4+1), raft.Index(number/4+2))
		w.turn(a)
		w.synced(nil)
		if err := replay.Add(w.records()[len(w.records())-1]); err != nil {
			t.Fatal(err)
		}
		want = append(want, replay.States())
	}
	for n := 2; n < len(w.records()); n++ {
		if got := start(w.records()[:n]...).recovered(t); !reflect.DeepEqual(got, want[n-2]) {
			t.Errorf("the first %d records gave %+v, not %+v", n, got, want[n-2])
		}
	}
}

func caught(f func()) (message string) {
	defer func() {
		if r := recover(); r != nil {
			message = fmt.Sprint(r)
		}
	}()
	f()
	return ""
}

// expectStalls checks how many stalls and ends of stalls the journal has logged and reported to its owner.
func (w *world) expectStalls(t *testing.T, stuck, again int) {
	t.Helper()
	told := w.told.String()
	if strings.Count(told, "the disk is not responding") != stuck || strings.Count(told, "the disk is responding again") != again {
		t.Errorf("want %d stalls and %d recoveries in the log:\n%s", stuck, again, told)
	}
	for _, e := range w.Sent {
		if m, is := e.Message.(journal.DiskStall); is && e.To == owner {
			w.stuck = append(w.stuck, m.Stalled)
		}
	}
	w.Sent = nil
	want := slices.Repeat([]bool{true, false}, stuck)[:stuck+again]
	if !slices.Equal(w.stuck, want) {
		t.Errorf("the owner was told %v, want %v", w.stuck, want)
	}
}

func TestDiskStall(t *testing.T) {
	w := started(t)
	w.turn(save(1, 1, 1, 1))
	w.expectStalls(t, 0, 0)
	w.pass(stallTimeout)
	w.expectStalls(t, 1, 0)
	w.pass(stallTimeout)
	w.turn(save(1, 2, 1, 2))
	w.expectStalls(t, 1, 0)
	w.synced(nil)
	w.expectStalls(t, 1, 1)
	if !strings.Contains(w.told.String(), "after=2s") {
		t.Errorf("the log does not have the stall's duration:\n%s", &w.told)
	}
	w.pass(stallTimeout) // the sync of the second save has now stalled too
	w.expectStalls(t, 2, 1)
}

func TestBusyDiskIsNoStall(t *testing.T) {
	w := started(t)
	for i := range 5 {
		w.turn(save(1, uint64(i+1), 1, raft.Index(i+1)))
		w.synced(nil)
		w.turn(save(2, uint64(i+1), 1, raft.Index(i+1)))
		if checks, _ := w.Timers(); checks != 1 {
			t.Fatalf("%d checks are scheduled, want 1", checks)
		}
		w.pass(stallTimeout) // a different sync is running at each check
		w.synced(nil)
	}
	w.expectStalls(t, 0, 0)
	w.pass(stallTimeout)
	if checks, _ := w.Timers(); checks > 0 {
		t.Error("a journal without work checks its disk")
	}
}

// After the process was paused, the check's timer and the sync's completion may arrive in either order.
func TestSuspendedProcessIsNoDiskStall(t *testing.T) {
	w := started(t)
	w.turn(save(1, 1, 1, 1))
	w.Time += time.Minute
	w.pass(0)
	w.expectStalls(t, 0, 0)
	w.pass(stallTimeout) // the sync is still pending, so this is a real stall
	w.expectStalls(t, 1, 0)
}
