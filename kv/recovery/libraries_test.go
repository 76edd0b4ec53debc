package recovery

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/actors/disk"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/scripting/functions"
	"github.com/understudy-kv/understudy/kv/internal/scripting/lua"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/ring"
)

// librariesOf returns the libraries after some replacements of one library.
func librariesOf(version uint64) (s functions.Set) {
	register := func(*functions.Library) ([]lua.Function, error) {
		return []lua.Function{{Name: "f", Flags: lua.Shebang}}, nil
	}
	for v := range version {
		text := fmt.Appendf(nil, "#!lua name=tools\n-- %d", v+1)
		s = must(s.Apply(functions.Change{Action: functions.Load, Policy: functions.Replace, Argument: text}, register, new(reply.Writer)))
	}
	return s
}

const libraryPartitions = 3

// logOfRounds returns the described log of a partition. A digit is the step of a round that writes a new key and sets that version
// of the libraries. A "d" decides the round for all partitions, an "r" releases its step, and a "|" begins a new term.
func logOfRounds(partition int, log string) (save raft.Save) {
	const epoch = 2 // the stamp of the second entry
	save.Vote.Term = 1
	add := func(data []byte) {
		index := raft.Index(len(save.Entries) + 1)
		save.Entries = append(save.Entries, raft.Entry{Index: index, Term: save.Vote.Term, Stamp: raft.Stamp(index), Kind: raft.Command, Data: data})
	}
	run := func(ops ...store.Op) {
		add(store.Command{Session: store.Session{ID: 1, Born: 1, Serial: uint64(len(save.Entries))}, Ops: ops, Large: true}.AppendTo(nil))
	}
	add(store.RaisePartition(store.Level, partition, libraryPartitions))
	run(store.OpenEpochOp(1))
	var id store.StepID
	for _, letter := range log {
		switch letter {
		case '|':
			save.Vote.Term++
		case 'd':
			run(store.Decision{Epoch: epoch, Steps: []store.CommittedStep{{ID: id}, {Partition: 1, ID: id}, {Partition: 2, ID: id}}}.Op())
		case 'r':
			run(store.StepHeader{ID: store.StepID{Epoch: epoch, Round: id.Round + 1}, Committed: id}.Op(store.Step))
		default:
			libraries := librariesOf(uint64(letter - '0'))
			id = store.StepID{Epoch: epoch, Round: 2 * libraries.Version()}
			key := fmt.Appendf(nil, "{%s}%c", []string{"b", "c", "a"}[partition], letter)
			run(store.StepHeader{ID: id}.Op(store.Step), store.Op{Kind: store.SetLibraries, Args: [][]byte{libraries.Encode()}}, store.Op{Kind: store.Put, Key: key})
		}
	}
	return save
}

// survivorWithRounds creates a data directory from the logs of its partitions. A "-" stands for a missing replica.
func survivorWithRounds(t *testing.T, id int, logs string) string {
	dir := t.TempDir()
	d := must(disk.OpenDirectory(unsynced{}, dir, disk.Identity{Cluster: oldCluster, Node: actors.NodeID(id)}, 1<<20))
	defer d.Close()
	var saves []journal.Append
	for p, log := range strings.Fields(logs) {
		if log != "-" {
			saves = append(saves, journal.Append{Group: wire.Group(p), Save: logOfRounds(p, log)})
		}
	}
	check(d.WriteLog(journal.FirstLog(saves)))
	m := must(directory.FirstMap(oldCluster, "test", []ring.Member{{ID: 1}, {ID: 2}, {ID: 3}}, libraryPartitions, ring.Settings{}))
	check(node.SaveMap(d.Files, m))
	return dir
}

// settledStores describes each partition by its version of the libraries and its number of keys, once the new cluster has released
// the last round.
func settledStores(t *testing.T, dir string) string {
	d := must(disk.OpenOffline(unsynced{}, dir))
	defer d.Close()
	committed := make([]store.StepID, libraryPartitions)
	var stores []string
	for p := range libraryPartitions {
		_, machine, err := must(openSource(d, nil)).replay(t.Context(), p)
		check(err)
		state := node.StoreOf(machine)
		if p == 0 {
			copy(committed, state.CommittedSteps())
		}
		state.Settle(committed[p])
		libraries := state.Libraries()
		if want := librariesOf(libraries.Version()); libraries.Digest() != want.Digest() {
			t.Errorf("partition %d has the texts %q", p, libraries.Texts())
		}
		stores = append(stores, fmt.Sprintf("v%d/%d", libraries.Version(), machine.Summary().Items))
	}
	return strings.Join(stores, " ")
}

func TestAllStoresGetTheNewestLibraries(t *testing.T) {
	for _, c := range []struct {
		name      string
		survivors []string
		want      string // for the first survivor
	}{
		{"a partition is behind", []string{"1dr2dr 1r 1r2r"}, "v2/2 v2/1 v2/2"},
		{"a partition is lost", []string{"1dr2dr - 1r2r"}, "v2/2 v2/0 v2/2"},
		{"partition 0 is lost", []string{"- 1r2 1r2r"}, "v2/0 v2/1 v2/2"},
		{"a committed round is only pending", []string{"1dr2d 1r2 -"}, "v2/2 v2/2 v2/0"},
		{"the first round is only pending", []string{"1d 1 -"}, "v1/1 v1/1 v1/0"},
		{"a round is not decided", []string{"1dr2 1r2 -"}, "v1/1 v1/1 v1/0"},
		{"an outdated round is pending", []string{"1d 1 1r2r3r"}, "v3/1 v3/1 v3/3"},
		{"a discarded log is newer", []string{"1dr|2 1r 1r", "1dr2d3d - -"}, "v1/1 v1/1 v1/1"},
		{"nothing is lost", []string{"1dr2d 1r2 1r2r", "1dr2d 1r2 1r2r"}, "v2/2 v2/2 v2/2"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			var dirs []string
			var reports []Report
			for i, logs := range c.survivors {
				dirs = append(dirs, survivorWithRounds(t, i+1, logs))
				reports = append(reports, inspectBefore(t, dirs[i], nil))
			}
			p := must(ReadPlan(bytes.NewReader(must(json.Marshal(must(NewPlan(reports, ring.Map{})))))))
			check(run(unsynced{}, dirs[0], applying(p)))
			if got := settledStores(t, dirs[0]); got != c.want || p.Lossless() != (p.Libraries == nil) {
				t.Errorf("got %q, want %q; lossless: %v", got, c.want, p.Lossless())
			}
		})
	}
}

func TestAReportHasEachSetOfLibrariesOnce(t *testing.T) {
	r := inspect(survivorWithRounds(t, 1, "1dr2dr 1r 1r2r"))
	if len(r.Libraries) != 2 {
		t.Errorf("the report has %d sets of libraries", len(r.Libraries))
	}
	delete(r.Libraries, r.replica(1).Libraries)
	_, err := NewPlan([]Report{r}, ring.Map{})
	wantError(t, err, "the function libraries in the report of node 1 are damaged or missing")
}
