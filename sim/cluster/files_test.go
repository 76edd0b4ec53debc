package cluster_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	production "github.com/understudy-kv/understudy/actors/disk"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/cluster"
	"github.com/understudy-kv/understudy/sim/disk"
	"github.com/understudy-kv/understudy/sim/disk/realfiles"
	"github.com/understudy-kv/understudy/sim/plan"
)

// wearing is a scenario whose disks are real files, with crashes and I/O errors.
var wearing = plan.Scenario{
	Name: "wearing", Claim: "Real files keep what disks must keep.", Duration: 8 * time.Second,
	Cluster:  plan.ClusterSize{Nodes: plan.Range{Min: 3, Max: 3}, Partitions: plan.Range{Min: 1, Max: 1}, Replication: plan.Range{Min: 3, Max: 3}},
	Workload: plan.Workload{Clients: plan.Range{Min: 2, Max: 2}, Keys: plan.Range{Min: 6, Max: 6}, Pause: 20 * time.Millisecond, Reads: 0.3},
	Network:  plan.Network{Latency: time.Millisecond},
	Disk:     plan.Disks{Sync: 3 * time.Millisecond, Real: 1},
	Sizes:    plan.Sizes{Snapshot: plan.Range{Min: 500, Max: 500}, Segment: plan.Range{Min: 400, Max: 400}, Generation: plan.Range{Min: 5000, Max: 5000}},
	Faults: []plan.Fault{
		{Kind: plan.Crash, Target: plan.Any, Every: time.Second, For: 300 * time.Millisecond},
		{Kind: plan.FailSync, Target: plan.Any, Every: 2 * time.Second, For: 300 * time.Millisecond},
		{Kind: plan.FailFile, Target: plan.Any, Every: 2 * time.Second, For: 300 * time.Millisecond},
		{Kind: plan.FailAppend, Target: plan.Any, Every: 3 * time.Second, For: 300 * time.Millisecond},
		{Kind: plan.FailRead, Target: plan.Any, Every: 2 * time.Second, For: 300 * time.Millisecond},
		{Kind: plan.Corrupt, Target: plan.Any, Every: 2 * time.Second, For: 300 * time.Millisecond},
	},
}

// on returns an environment whose files are in dir, and are wrapped by spoil.
func on(dir string, spoil func(cluster.Files) cluster.Files) cluster.Environment {
	return cluster.Environment{Files: func(n actors.NodeID, segmentBytes int) (cluster.Files, error) {
		dir, err := os.MkdirTemp(dir, "files-")
		if err != nil {
			return nil, err
		}
		r, err := realfiles.New(dir, production.Identity{Cluster: 1, Node: n}, segmentBytes)
		if err != nil {
			return nil, err
		}
		return spoil(r), nil
	}}
}

// memory returns a temporary directory on a RAM disk, if the system has one.
func memory(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("/dev/shm", "understudy")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}

func sound(f cluster.Files) cluster.Files { return f }

func TestRealFiles(t *testing.T) {
	if testing.Short() {
		t.Skip("short: simulates many runs")
	}
	dir := memory(t)
	for seed := range sim.Seed(3) {
		p := plan.Draw(wearing, seed)
		one, two := on(dir, sound).Run(p), on(dir, sound).Run(p)
		if one.Verdict != check.Pass || one.Hash != two.Hash {
			t.Errorf("%v, trace %x and then %x", one, one.Hash, two.Hash)
		}
		for _, effect := range []string{"recovered log", "lost record", "torn record"} {
			if !slices.ContainsFunc(one.Faults, func(c cluster.Count) bool { return c.Name == effect }) {
				t.Errorf("seed %d: no %s: %v", seed, effect, one.Faults)
			}
		}
		p.Disk.Files = plan.ModelFiles
		if without := cluster.Run(p); slices.ContainsFunc(without.Faults, func(c cluster.Count) bool { return c.Name == "recovered log" }) {
			t.Errorf("seed %d: without files %v", seed, without.Faults)
		}
	}
	if left, err := filepath.Glob(dir + "/*"); err != nil || len(left) > 0 {
		t.Errorf("these stay behind: %v, %v", left, err)
	}
}

// Each of these types plants one bug in the storage code that runs on real files.
type (
	lazy     struct{ cluster.Files } // acknowledges a sync before it is done
	brazen   struct{ cluster.Files } // hides a failed sync
	careless struct{ cluster.Files } // hides a failed write
	anxious  struct{ cluster.Files } // reports a torn tail as corruption
	gullible struct{ cluster.Files } // returns a torn record as complete
	blind    struct{ cluster.Files } // fails to find a file
	tidy     struct{ cluster.Files } // loses a log
	clinging struct{ cluster.Files } // ignores removals
	babbling struct{ cluster.Files } // returns data that was never written
	dead     struct{ cluster.Files } // cannot be opened after a crash
	numb     struct{ cluster.Files } // treats corruption as a torn tail
)

func (lazy) Promise(int) {}

func (f brazen) SyncLog(name string) error { f.Files.SyncLog(name); return nil }

func (f careless) WriteFile(name string, piece []byte) (int, error) {
	pieces, _ := f.Files.WriteFile(name, piece)
	return pieces, nil
}

func (f anxious) Crash(dice disk.Random) ([]actors.LogOpened, []string, error) {
	logs, files, err := f.Files.Crash(dice)
	for i := range logs {
		if logs[i].Repaired > 0 {
			logs[i].Err = actors.ErrCorrupt
		}
	}
	return logs, files, err
}

func (f gullible) Crash(dice disk.Random) ([]actors.LogOpened, []string, error) {
	logs, files, err := f.Files.Crash(dice)
	for i := range logs {
		if n := logs[i].Repaired; n > 0 {
			logs[i].Records = append(logs[i].Records, make([]byte, n))
		}
	}
	return logs, files, err
}

func (f blind) Crash(dice disk.Random) ([]actors.LogOpened, []string, error) {
	logs, _, err := f.Files.Crash(dice)
	return logs, nil, err
}

func (f tidy) Crash(dice disk.Random) ([]actors.LogOpened, []string, error) {
	logs, files, err := f.Files.Crash(dice)
	return logs[:len(logs)-1], files, err
}

func (clinging) RemoveLog(string) error { return nil }

func (f babbling) ReadFile(name string, piece int) actors.FileRead {
	answer := f.Files.ReadFile(name, piece)
	answer.Data = append(slices.Clone(answer.Data), "babble"...)
	return answer
}

func (f dead) Crash(disk.Random) ([]actors.LogOpened, []string, error) {
	return nil, nil, errors.New("the identity is damaged")
}

func (f numb) Crash(dice disk.Random) ([]actors.LogOpened, []string, error) {
	logs, files, err := f.Files.Crash(dice)
	for i := range logs {
		if l := &logs[i]; l.Err != nil {
			l.Records, l.Holes, l.Err = l.Records[:l.Holes[0]], nil, nil
		}
	}
	return logs, files, err
}

func TestBrokenRealFiles(t *testing.T) {
	if testing.Short() {
		t.Skip("short: simulates many runs")
	}
	dir := memory(t)
	for _, c := range []struct {
		bug   string
		spoil func(cluster.Files) cluster.Files
		told  string
	}{
		{"answers before syncs", func(f cluster.Files) cluster.Files { return lazy{f} }, "after a crash: "},
		{"a failed sync is forgotten", func(f cluster.Files) cluster.Files { return brazen{f} }, "a sync of log"},
		{"a failed write is forgotten", func(f cluster.Files) cluster.Files { return careless{f} }, "a write to file"},
		{"a torn end is corruption", func(f cluster.Files) cluster.Files { return anxious{f} }, "recovery failed"},
		{"a torn record is whole", func(f cluster.Files) cluster.Files { return gullible{f} }, "record"},
		{"a file is lost", func(f cluster.Files) cluster.Files { return blind{f} }, "is missing"},
		{"a log is lost", func(f cluster.Files) cluster.Files { return tidy{f} }, "is missing"},
		{"a log is not removed", func(f cluster.Files) cluster.Files { return clinging{f} }, "has been removed"},
		{"a piece is another", func(f cluster.Files) cluster.Files { return babbling{f} }, "never written"},
		{"damage is a torn end", func(f cluster.Files) cluster.Files { return numb{f} }, "did not detect it"},
		{"nothing can be opened", func(f cluster.Files) cluster.Files { return dead{f} }, "identity"},
	} {
		t.Run(c.bug, func(t *testing.T) {
			for seed := range sim.Seed(20) {
				report := on(dir, c.spoil).RunUntilViolation(plan.Draw(wearing, seed))
				if len(report.Violations) == 0 {
					continue
				}
				if v := report.Violations[0]; v.Check != check.RealFiles || !strings.Contains(v.Text, c.told) {
					t.Errorf("seed %d: %v", seed, v)
				}
				return
			}
			t.Error("no check noticed")
		})
	}
}

func TestRealFilesCannotBeMade(t *testing.T) {
	none := cluster.Environment{Files: func(actors.NodeID, int) (cluster.Files, error) { return nil, errors.New("no space") }}
	report := none.RunUntilViolation(plan.Draw(wearing, 1))
	if len(report.Violations) == 0 || !strings.Contains(report.Violations[0].Text, "cannot set up the files of node 1: no space") {
		t.Error(report)
	}
}
