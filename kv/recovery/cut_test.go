package recovery

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/actors/disk"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/raft/snapshot"
	"github.com/understudy-kv/understudy/ring"
)

// putEntry returns an entry that writes a new key.
func putEntry(index raft.Index, term raft.Term, op store.Op) raft.Entry {
	op.Key, op.Value = fmt.Append(nil, index), []byte("value")
	put := store.Command{Session: store.Session{ID: 1, Born: 1, Serial: uint64(index)}, Ops: []store.Op{op}}
	return raft.Entry{Index: index, Term: term, Stamp: raft.Stamp(index), Kind: raft.Command, Data: put.AppendTo(nil)}
}

// survivorWithLog creates a data directory whose partition has the described log. A "w" is a write, a "|" begins a new term, and
// an "s" takes a snapshot. A "P" is a write that panics, because it repeats the previous stamp.
func survivorWithLog(t *testing.T, id int, log string) string {
	dir := t.TempDir()
	d := must(disk.OpenDirectory(unsynced{}, dir, disk.Identity{Cluster: oldCluster, Node: actors.NodeID(id)}, 1<<20))
	defer d.Close()
	machine, save := emptyMachine(0), raft.Save{Vote: raft.Vote{Term: 1}}
	var last raft.Entry
	for _, letter := range log {
		switch letter {
		case '|':
			save.Vote.Term++
		case 's':
			save.Entries = nil
			save.Snapshot = raft.Snapshot{Index: last.Index, Term: last.Term, Stamp: last.Stamp}
			save.Snapshot.Configuration.Voters = []raft.ID{1, 2, 3}
			check(snapshot.WriteFile(d.Files, 1, save.Snapshot, 1, machine.Capture().Next))
		default:
			last = putEntry(last.Index+1, save.Vote.Term, store.Op{Kind: store.Put})
			machine.Apply(last)
			if letter == 'P' {
				last.Stamp--
			}
			save.Entries = append(save.Entries, last)
		}
	}
	check(d.WriteLog(journal.FirstLog([]journal.Append{{Group: 1, Save: save}})))
	check(node.SaveMap(d.Files, mapOf(1, 2, 3)))
	return dir
}

// inspectBefore returns a report as another machine would read it.
func inspectBefore(t *testing.T, dir string, cuts map[int]raft.Index) Report {
	d := must(disk.OpenOffline(unsynced{}, dir))
	defer d.Close()
	text := must(json.Marshal(must(InspectBefore(t.Context(), d, time.Now(), cuts))))
	if bytes.Contains(text, []byte("kv: stamp")) {
		t.Error("the report contains the message of the panic")
	}
	return must(ReadReport(bytes.NewReader(text)))
}

func TestCuts(t *testing.T) {
	for _, c := range []struct {
		name, logs string
		before     map[int]raft.Index
		want       string // outcome, keys, copies, missing, needed, dropped entries
	}{
		{"all panic", "wwPw wswPww wwP", nil, "may-lose 2 [1 2 3] [] true 3-5"},
		{"two entries panic", "wPwP wPwP wPwP", nil, "may-lose 1 [1 2 3] [] true 2-4"},
		{"one lacks the entry", "wwPw wwP ww", nil, "may-lose 2 [1 2 3] [] true 3-4"},
		{"one lags", "wwPw wwP w", nil, "may-lose 2 [1 2] [] true 3-4"},
		{"one is lost", "wwP wwP", nil, "may-lose 2 [1 2] [3] true 3-3"},
		{"later terms", "wwPww wwP|w wwP|w", nil, "may-lose 2 [1 2 3] [] true 3-4"},
		{"never committed", "ww ww wwP", nil, "complete 2 [1 2 3] [] true 3-3"},
		{"overwritten", "wwPw ww|w ww|w", nil, "complete 3 [2 3] [] false"},
		{"only one panics", "wwPw wwww wwww", nil, "complete 4 [2 3] [] false"},
		{"a snapshot is past it", "wwPw wwPw wwwsw", nil, "complete 4 [3] [] true"},
		{"requested", "wwww wswww wwwsw", map[int]raft.Index{0: 3}, "may-lose 2 [1 2] [3] true 3-4"},
		{"requested after a panic", "wPww wPww wPww", map[int]raft.Index{0: 4}, "may-lose 1 [1 2 3] [] true 2-4"},
		{"requested before all snapshots", "wwsw wwsw wwsw", map[int]raft.Index{0: 2}, "empty 0 [] [1 2 3] true"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			var dirs []string
			var reports []Report
			for i, log := range strings.Fields(c.logs) {
				dirs = append(dirs, survivorWithLog(t, i+1, log))
				reports = append(reports, inspectBefore(t, dirs[i], c.before))
			}
			p := must(ReadPlan(bytes.NewReader(must(json.Marshal(must(NewPlan(reports, ring.Map{})))))))
			kept := p.Partitions[0]
			got := fmt.Sprintf("%s %d %v %v %v", kept.Outcome, kept.Keys, kept.Copies, kept.Missing, p.Needed)
			for _, cut := range p.Cuts {
				got += fmt.Sprintf(" %d-%d", cut.First.Index, cut.Last.Index)
			}
			if got != c.want || (len(p.Panicked) > 0) != strings.Contains(c.logs, "P") {
				t.Fatalf("got %q with panics in %v, want %q", got, p.Panicked, c.want)
			}
			hashes := map[ID]bool{}
			for i, dir := range dirs {
				check(run(unsynced{}, dir, applying(p)))
				r, owns := inspect(dir).replica(0), p.Map.Owns(ring.NodeID(i+1), 0)
				if owns {
					hashes[r.Hash] = true
				}
				if r.Panicked || owns != (r.Readable.Index > 0) || (owns && r.Keys != kept.Keys) {
					t.Errorf("after the recovery, node %d has %+v", i+1, r)
				}
			}
			if len(hashes) != 1 {
				t.Errorf("the owners have %d different states", len(hashes))
			}
		})
	}
}

func TestRequestedCutsAreChecked(t *testing.T) {
	first, second := survivorWithLog(t, 1, "www"), survivorWithLog(t, 2, "ww")
	for want, cuts := range map[string][2]map[int]raft.Index{
		"inspected with different cuts":          {{0: 2}, nil},
		"no survivor has entry 4 of partition 0": {{0: 4}, {0: 4}},
		"no survivor has entry 1 of partition 7": {{7: 1}, {7: 1}},
	} {
		_, err := NewPlan([]Report{inspectBefore(t, first, cuts[0]), inspectBefore(t, second, cuts[1])}, ring.Map{})
		wantError(t, err, want)
	}
}

func TestCutOfDirectoryAndPartition(t *testing.T) {
	cut := at(1, 9, func(r *Replica) { r.Cut, r.Logged = Position{1, 10, 10}, Position{1, 12, 12} })
	reports := survivors{1: cut, 2: cut, 3: cut}.reports(mapOf(1, 2, 3))
	cut.Partition = ring.Directory
	for i := range reports {
		reports[i].Replicas = append(reports[i].Replicas, cut)
	}
	reports[0].Recurring, reports[1].Recurring = map[int]raft.Index{0: 4}, map[int]raft.Index{0: 0}
	p := must(NewPlan(reports, ring.Map{}))
	if len(p.Cuts) != 2 || p.Directory != MayLose || p.Cuts[0].Recurs || !p.Cuts[1].Recurs || p.Cuts[1].Earlier != 4 {
		t.Errorf("the directory group is %s, and the cuts are %+v", p.Directory, p.Cuts)
	}
}

// A buggyStore panics after an entry has removed a key, and when it loads a snapshot.
type buggyStore struct {
	peer.StateMachine
	peer.Expiring
}

func newBuggyStore() peer.StateMachine {
	m := emptyMachine(0)
	return buggyStore{m, m.(peer.Expiring)}
}

func (b buggyStore) Apply(e raft.Entry) []byte {
	before := b.Summary().Items
	reply := b.StateMachine.Apply(e)
	if b.Summary().Items < before {
		panic("planted in expiry")
	}
	return reply
}

func (buggyStore) Restore() peer.Restorer { panic("planted in the loader") }

func TestPanicInExpiryRecurs(t *testing.T) {
	const last, now = 9, raft.Stamp(time.Minute)
	for culprit := raft.Index(2); culprit < last; culprit++ {
		h := history{empty: newBuggyStore}
		h.log.Entries = []raft.Entry{{Index: 1, Term: 1, Stamp: 1, Kind: raft.Command, Data: store.RaiseCommand(store.Level)}}
		for i := raft.Index(2); i < last; i++ {
			op := store.Op{Kind: store.Put}
			if i == culprit {
				op = store.Op{Kind: store.PutExpiring, TTL: 10}
			}
			h.log.Entries = append(h.log.Entries, putEntry(i, 1, op))
		}
		h.log.Entries = append(h.log.Entries, raft.Entry{Index: last, Term: 1, Stamp: raft.Stamp(time.Second), Kind: raft.Command})

		state := must(h.rebuild(t.Context(), noCut))
		if keys := state.machine.Summary().Items; state.cut.Index != last || keys != last-2 {
			t.Fatalf("the replay stops before entry %d with %d keys", state.cut.Index, keys)
		}
		if recurs, earlier, err := h.findRecurrence(t.Context(), state.cut, now); !recurs || earlier != culprit || err != nil {
			t.Errorf("got %v, entry %d and %v, want entry %d", recurs, earlier, err, culprit)
		}
		if recurs, _, err := h.findRecurrence(t.Context(), Position{Index: culprit}, now); recurs || err != nil {
			t.Errorf("before entry %d: got %v and %v", culprit, recurs, err)
		}
	}
}

func TestPanicInSnapshot(t *testing.T) {
	d := must(disk.OpenOffline(unsynced{}, survivorWithLog(t, 1, "wwsw")))
	defer d.Close()
	h := must(openSource(d, nil)).history(0)
	h.empty = newBuggyStore
	state := must(h.rebuild(t.Context(), noCut))
	wantError(t, state.bug, "cannot load snapshot-1-2-1: a bug caused a panic: planted in the loader")
	if state.last.Index != 0 || state.cut.Index != 0 {
		t.Errorf("the replay has reached %+v", state)
	}
}

// Plans and fingerprints are hashes of JSON, so a new field must be absent unless it is used.
func TestReleasedReportAndPlan(t *testing.T) {
	r := must(ReadReport(bytes.NewReader(must(os.ReadFile("testdata/report-33dee11.json")))))
	p := must(ReadPlan(bytes.NewReader(must(os.ReadFile("testdata/plan-33dee11.json")))))
	if again := must(NewPlan([]Report{r}, ring.Map{})); again.NewCluster != p.NewCluster {
		t.Errorf("the report now yields another plan: %+v", again)
	}
}
