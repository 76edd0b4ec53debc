package recovery

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors/disk"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/snapshot"
	"github.com/understudy-kv/understudy/ring"
)

var oldIdentity = disk.Identity{Cluster: oldCluster, Node: 1}

// newSurvivor creates a data directory for node 1. Its partition has one key in a snapshot. The log holds two more keys
// and the joint configuration of a move. A second snapshot file exists but is not yet recorded in the journal.
func newSurvivor(t *testing.T) string {
	dir := t.TempDir()
	d := must(disk.OpenDirectory(disk.OS{}, dir, oldIdentity, 1<<20))
	defer d.Close()
	var entries []raft.Entry
	var snapshots []raft.Snapshot
	machine, voters := emptyMachine(0), []raft.ID{1, 2, 3}
	for i := raft.Index(1); i <= 3; i++ {
		put := store.Command{
			Session: store.Session{ID: 1, Born: 1, Serial: uint64(i)},
			Ops:     []store.Op{{Kind: store.Put, Key: fmt.Append(nil, i), Value: []byte("value")}},
		}
		e := raft.Entry{Index: i, Term: 1, Stamp: raft.Stamp(i), Kind: raft.Command, Data: put.AppendTo(nil)}
		s := raft.Snapshot{Index: i, Term: 1, Stamp: e.Stamp, Configuration: raft.Configuration{Voters: voters}}
		entries, snapshots = append(entries, e), append(snapshots, s)
		machine.Apply(e)
		if i < 3 {
			check(snapshot.WriteFile(d.Files, 1, s, 1, machine.Capture().Next))
		}
	}
	joint := raft.Configuration{Voters: []raft.ID{2, 3, 4}, Outgoing: voters, Epoch: 2}
	entries = append(entries, raft.Entry{Index: 4, Term: 1, Stamp: 4, Kind: raft.Membership, Data: joint.AppendTo(nil)})
	save := raft.Save{Vote: raft.Vote{Term: 1}, Snapshot: snapshots[0], Entries: entries[1:]}
	check(d.WriteLog(journal.FirstLog([]journal.Append{{Group: 1, Save: save}})))
	check(node.SaveMap(d.Files, mapOf(1, 2, 3)))
	return dir
}

func inspect(dir string) Report {
	d := must(disk.OpenOffline(disk.OS{}, dir))
	defer d.Close()
	return must(Inspect(context.Background(), d, time.Now()))
}

func planFor(dir string) Plan { return must(NewPlan([]Report{inspect(dir)}, ring.Map{})) }

// A step is Apply or Undo.
type step func(*disk.Offline) (bool, error)

func applying(p Plan) step {
	return func(d *disk.Offline) (bool, error) { return Apply(context.Background(), d, p) }
}

func run(v disk.Volume, dir string, s step) error {
	d, err := disk.OpenOffline(v, dir)
	if err != nil {
		return err
	}
	defer d.Close()
	_, err = s(d)
	return err
}

// contents returns the contents of all files under dir, except lock files.
func contents(dir string) map[string]string {
	files, root := map[string]string{}, os.DirFS(dir)
	check(fs.WalkDir(root, ".", func(path string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() && e.Name() != "LOCK" {
			files[path] = string(must(fs.ReadFile(root, path)))
		}
		return err
	}))
	return files
}

// corrupt changes a value in each file that matches a pattern.
func corrupt(dir, pattern string) {
	for _, path := range must(filepath.Glob(filepath.Join(dir, pattern))) {
		check(os.WriteFile(path, bytes.Replace(must(os.ReadFile(path)), []byte("value"), []byte("valve"), 1), 0o600))
	}
}

func TestDamage(t *testing.T) {
	for pattern, want := range map[string]string{
		"nothing":              "may-lose, 3 keys, entry 4 of 4, voters [2 3 4] [1 2 3], damaged false",
		"files/snapshot-1-1-1": "may-lose, 3 keys, entry 4 of 4, voters [2 3 4] [1 2 3], damaged false",
		"files/snapshot-1-2-1": "may-lose, 3 keys, entry 4 of 4, voters [2 3 4] [1 2 3], damaged false",
		"files/snapshot-*":     "empty, 0 keys, entry 0 of 4, voters [] [], damaged false",
		"logs/journal-1/0*":    "may-lose, 2 keys, entry 2 of 0, voters [1 2 3] [], damaged true",
	} {
		t.Run(pattern, func(t *testing.T) {
			dir := newSurvivor(t)
			corrupt(dir, pattern)
			before := contents(dir)
			r, p := inspect(dir).replica(0), planFor(dir)
			got := fmt.Sprintf("%s, %d keys, entry %d of %d, voters %v %v, damaged %v",
				p.Partitions[0].Outcome, r.Keys, r.Readable.Index, r.Logged.Index, r.Voters, r.Outgoing, r.Damaged)
			if got != want {
				t.Errorf("got  %s\nwant %s", got, want)
			}
			check(run(unsynced{}, dir, applying(p)))
			checkApplied(t, dir, p, r, before)
		})
	}
}

// checkApplied checks that the new cluster has the same state as old, and that the backup holds exactly the files in
// before.
func checkApplied(t *testing.T, dir string, p Plan, old Replica, before map[string]string) {
	t.Helper()
	after := inspect(dir)
	r := after.replica(0)
	if after.Cluster != p.NewCluster || ID(after.Replayed.Cluster) != p.NewCluster || after.Damaged ||
		r.Hash != old.Hash || r.Readable.Stamp != p.Stamp || fmt.Sprint(r.Voters, r.Outgoing) != "[1] []" {
		t.Errorf("after the recovery: %+v", after)
	}
	if !maps.Equal(contents(filepath.Join(dir, disk.BackupDirectory)), before) {
		t.Error("the backup differs from the old data")
	}
}

// The first coordinator of the new cluster must be able to open an epoch, although the old cluster had reached a high
// term.
func TestCoordinatorTakesOverAfterRecovery(t *testing.T) {
	open := func(born raft.Stamp, term raft.Term) []byte {
		return store.Command{Session: store.Session{ID: uint64(born), Born: uint64(born), Serial: 1}, Ops: []store.Op{store.OpenEpochOp(uint64(term))}}.AppendTo(nil)
	}
	dir := t.TempDir()
	d := must(disk.OpenDirectory(disk.OS{}, dir, oldIdentity, 1<<20))
	save := raft.Save{Vote: raft.Vote{Term: 9}, Entries: []raft.Entry{
		{Index: 1, Term: 9, Stamp: 1, Kind: raft.Command, Data: store.RaiseCommand(store.KeyspaceLevel)},
		{Index: 2, Term: 9, Stamp: 2, Kind: raft.Command, Data: open(1, 9)},
	}}
	check(errors.Join(d.WriteLog(journal.FirstLog([]journal.Append{{Group: 1, Save: save}})), node.SaveMap(d.Files, mapOf(1, 2, 3)), d.Close()))
	p := planFor(dir)
	check(run(unsynced{}, dir, applying(p)))

	recovered := must(disk.OpenOffline(disk.OS{}, dir))
	defer recovered.Close()
	replica, machine, err := must(openSource(recovered, nil)).replay(t.Context(), 0)
	check(err)
	reply := must(store.DecodeReply(machine.Apply(raft.Entry{Stamp: p.Stamp + 1, Kind: raft.Command, Data: open(p.Stamp, replica.Logged.Term+1)})))
	if len(reply.Results) != 1 || reply.Results[0].Code != store.OK {
		t.Errorf("the first epoch after the recovery is answered %v", reply)
	}
}

func TestQuarantinedReplicaIsUsedOnlyAlone(t *testing.T) {
	dir := survivorWithLog(t, 1, "ww")
	check(os.WriteFile(filepath.Join(dir, "files", "quarantine-1-2"), nil, 0o600))
	for log, want := range map[string]string{"ww": "[2] false true", "w": "[1] true true"} {
		p := must(NewPlan([]Report{inspect(dir), inspect(survivorWithLog(t, 2, log))}, ring.Map{}))
		if got := fmt.Sprint(p.Map.Owners[0], p.Partitions[0].Quarantined, p.Needed); got != want {
			t.Errorf("beside the log %q, owners, quarantined and needed are %s, want %s", log, got, want)
		}
	}
}

func TestRecoveryKeepsOnlyOneOfTwoHistories(t *testing.T) {
	dir := survivorWithLog(t, 1, "ww")
	check(os.WriteFile(filepath.Join(dir, "files", "quarantine-1-2-conflict"), nil, 0o600))
	p := must(NewPlan([]Report{inspect(dir), inspect(survivorWithLog(t, 2, "www"))}, ring.Map{})).Partitions[0]
	if p.Outcome != MayLose || fmt.Sprint(p.Copies) != "[2]" {
		t.Errorf("beside the other history: %+v", p)
	}
	p = must(NewPlan([]Report{inspect(dir)}, ring.Map{})).Partitions[0]
	if fmt.Sprint(p.Copies) != "[1]" || p.Quarantined {
		t.Errorf("alone: %+v", p)
	}
}

// An unsynced volume skips fsync to speed up the tests. A process crash does not lose unsynced data.
type unsynced struct{ disk.OS }
type unsyncedFile struct{ disk.File }

func (unsyncedFile) Sync() error            { return nil }
func (unsynced) SyncDirectory(string) error { return nil }
func (u unsynced) Create(path string) (disk.File, error) {
	f, err := u.OS.Create(path)
	return unsyncedFile{f}, err
}

var errCrashed = errors.New("crashed")

// A crashing volume simulates a crash: it allows a given number of changes and fails all later ones.
type crashing struct {
	unsynced
	left int
}

func (c *crashing) do(change func(string) error, path string) error {
	if c.left--; c.left < 0 {
		return errCrashed
	}
	return change(path)
}

func (c *crashing) Mkdir(path string) error         { return c.do(c.OS.Mkdir, path) }
func (c *crashing) RemoveAll(path string) error     { return c.do(c.OS.RemoveAll, path) }
func (c *crashing) SyncDirectory(path string) error { return c.do(c.unsynced.SyncDirectory, path) }
func (c *crashing) Rename(from, to string) error {
	return c.do(func(to string) error { return c.OS.Rename(from, to) }, to)
}

// This test crashes Apply and Undo at each change that they make to the disk. Afterwards, both Apply and Undo must be
// able to complete.
func TestCrashes(t *testing.T) {
	if testing.Short() {
		t.Skip("copies and recovers a directory for each crash point")
	}
	original := newSurvivor(t)
	before, old, p := contents(original), inspect(original).replica(0), planFor(original)
	for _, c := range []struct{ crashes, follows string }{{"apply", "apply"}, {"apply", "undo"}, {"undo", "undo"}, {"undo", "apply"}} {
		t.Run(c.crashes+" then "+c.follows, func(t *testing.T) {
			steps := map[string]step{"apply": applying(p), "undo": Undo}
			for changes, err := 0, errCrashed; err != nil; changes++ {
				dir := t.TempDir()
				check(os.CopyFS(dir, os.DirFS(original)))
				if c.crashes == "undo" {
					check(run(unsynced{}, dir, applying(p)))
				}
				if err = run(&crashing{left: changes}, dir, steps[c.crashes]); !errors.Is(err, errCrashed) && (err != nil || changes < 10) {
					t.Fatalf("after %d changes: %v", changes, err)
				}
				// A node that starts now must either see the complete data of one cluster or refuse to start.
				if _, refusal := disk.Peek(dir); errors.Is(refusal, disk.ErrBlank) {
					t.Fatalf("after %d changes the directory looks blank", changes)
				} else if refusal == nil {
					if r := inspect(dir); r.Damaged || r.replica(0).Hash != old.Hash || ID(r.Sealed.Cluster) != r.Cluster {
						t.Fatalf("after %d changes a node would start on %+v", changes, r)
					}
				}
				check(run(unsynced{}, dir, steps[c.follows]))
				if c.follows == "apply" {
					checkApplied(t, dir, p, old, before)
				} else if !maps.Equal(contents(dir), before) {
					t.Fatalf("after %d changes undo does not bring the old files back", changes)
				}
			}
		})
	}
}

func TestRefusals(t *testing.T) {
	for want, prepare := range map[string]func(dir string, p Plan) step{
		"in use by another process": func(dir string, p Plan) step {
			running := must(disk.Open(dir, oldIdentity))
			t.Cleanup(func() { running.Close() })
			return applying(p)
		},
		"node 1 has run, or": func(dir string, p Plan) step {
			check(must(disk.Open(dir, oldIdentity)).Close())
			return applying(p)
		},
		"its data has changed": func(dir string, p Plan) step {
			corrupt(dir, "files/snapshot-*")
			return applying(p)
		},
		"this binary supports only level": func(dir string, p Plan) step {
			dataDir, m := must(disk.Open(dir, oldIdentity)), mapOf(1, 2, 3)
			m.Level = store.Level + 1
			check(errors.Join(node.SaveMap(dataDir.Files(), m), dataDir.Close()))
			return applying(p)
		},
		"treats node 1 as lost": func(string, Plan) step {
			return applying(must(NewPlan(survivors{2: {}}.reports(mapOf(1, 2, 3)), ring.Map{})))
		},
		"has applied another plan": func(dir string, p Plan) step {
			check(run(unsynced{}, dir, applying(planFor(dir))))
			return applying(p)
		},
		"backup from an earlier recovery": func(dir string, p Plan) step {
			check(run(unsynced{}, dir, applying(p)))
			return applying(planFor(dir))
		},
		"has run since the recovery": func(dir string, p Plan) step {
			check(run(unsynced{}, dir, applying(p)))
			check(must(disk.Open(dir, must(disk.Peek(dir)))).Close())
			return Undo
		},
	} {
		t.Run(want, func(t *testing.T) {
			dir := newSurvivor(t)
			refused := prepare(dir, planFor(dir))
			before := contents(dir)
			wantError(t, run(unsynced{}, dir, refused), want)
			if !maps.Equal(contents(dir), before) {
				t.Error("the directory was changed")
			}
		})
	}
}
