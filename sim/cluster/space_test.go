package cluster

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/disk"
	"github.com/understudy-kv/understudy/sim/plan"
)

// A tamperedDisk gives actors another view of a disk.
type tamperedDisk struct {
	*disk.Disk
	tamper func(actors.Disk) actors.Disk
}

func (d tamperedDisk) For(owner actors.Ref, post func(actors.Message)) actors.Disk {
	return d.tamper(d.Disk.For(owner, post))
}

// A roomyView reports far more free space than there is.
type roomyView struct{ actors.Disk }

func (roomyView) Space() actors.Space    { return actors.Space{Capacity: 1 << 40, Free: 1 << 39} }
func (roomyView) Reserve(actors.Reserve) {}

func TestPlantedBugsOfSpace(t *testing.T) {
	roomy := func(d actors.Disk) actors.Disk { return roomyView{d} }
	for _, c := range []struct {
		bug      string
		tamper   func(actors.Disk) actors.Disk
		duration time.Duration // in which the workload leaves obsolete data
		rule     string
	}{
		{"none", func(d actors.Disk) actors.Disk { return d }, 3 * time.Second, ""},
		{"nodes do not see that the volume fills", roomy, time.Millisecond, check.DiskLimited},
		{"nodes keep what is obsolete", roomy, 5 * time.Second, check.SpaceReclaimed},
	} {
		t.Run(c.bug, func(t *testing.T) {
			p := plan.Draw(leaderCrashes, 1)
			p.Duration, p.Strikes, p.Limits = c.duration, nil, plan.Limits{Volume: 100_000}
			r, first := newRun(p), check.Violation{}
			r.parts.disk = func(d *disk.Disk) sim.Disk { return tamperedDisk{d, c.tamper} }
			r.goal.firstOnly = true
			if found := r.execute(nil).Violations; len(found) > 0 {
				first = found[0]
			}
			if first.Check != c.rule {
				t.Errorf("%v, want %q", first, c.rule)
			}
		})
	}
}

// In this plan, a leader with a large volume gets a script of 132 KB while the volumes of both followers are full.
func TestLongCommandForFullFollowers(t *testing.T) {
	const file = "testdata/full-followers.yaml"
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	p, err := plan.Parse(file, text)
	if err != nil {
		t.Fatal(err)
	}
	if report := Run(p); report.Verdict != check.Pass {
		t.Error(report)
	}
}

// A leader that has no space for a command takes out what would add data. What remains may be as long as before.
func TestLongRemainderOfRefusedCommand(t *testing.T) {
	long := make([]byte, 131_000)
	for name, ops := range map[string]func(key []byte) []kv.Op{
		"script": func(key []byte) []kv.Op {
			return []kv.Op{kv.NewScript([]byte("return 1")).Op([][]byte{key, long}, 1, false)}
		},
		"deletions and a write": func(key []byte) []kv.Op {
			ops := []kv.Op{{Kind: kv.Put, Key: key}}
			for name := range slices.Chunk(long, 1000) {
				ops = append(ops, kv.Op{Kind: kv.Delete, Key: fmt.Appendf(nil, "{%s}%s", key, name)})
			}
			return ops
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := plan.Draw(leaderCrashes, 3)
			p.Strikes, p.Limits = nil, plan.Limits{Volume: 100_000}
			f := &filling{run: newRun(p)}
			f.build(nil)
			defer f.world.Close()
			f.world.RunUntil(f.over, 5*time.Second)
			done := false
			call := &router.Call{Ops: ops(f.keyIn(0)), Done: func(*router.Call) { done = true }}
			f.world.Send(f.clients[0], router.Submit{Calls: []*router.Call{call}})
			f.waitFor(func() bool { return done }, healLimit)
			if !errors.Is(call.Err, router.ErrDiskFull) {
				t.Errorf("the command returned %.200v, want a full disk", call.Err)
			}
			f.checkNoLogWaited()
			f.demandGrowth("a long command was refused")
			for _, v := range f.violations {
				t.Errorf("%.200v", v)
			}
		})
	}
}

// Commands that add no data still grow the journal. Here they arrive much faster than a snapshot is written.
func TestShortCommandsLeaveSpaceForSnapshots(t *testing.T) {
	for _, seed := range []sim.Seed{0, 1, 14, 34, 70} { // in the last, a follower fetches a snapshot in vain
		t.Run(fmt.Sprint(seed), func(t *testing.T) { deleteOnFullVolumes(t, plan.Draw(leaderCrashes, seed)) })
	}
}

func deleteOnFullVolumes(t *testing.T, p plan.Plan) {
	p.Strikes, p.Work.Clients, p.Cluster.Partitions = nil, 1, 1
	p.Duration, p.Disk.Sync, p.Limits = time.Millisecond, 10*time.Millisecond, plan.Limits{Volume: 200_000, Piece: 1000, Batch: 1000}
	f := &filling{run: newRun(p), valueBytes: p.Volume() / valuesPerVolume}
	f.build(nil)
	defer f.world.Close()
	f.world.RunUntil(f.over, 5*time.Second)
	for f.refused == 0 && f.fill(1) {
	}
	deleted, end := 0, f.world.Now()+20*time.Second
	var deleteAbsent func(*router.Call)
	deleteAbsent = func(before *router.Call) {
		if before != nil && before.Err == nil {
			deleted++
		}
		if f.world.Now() < end {
			call := &router.Call{Ops: []kv.Op{{Kind: kv.Delete, Key: make([]byte, 150)}}, Done: deleteAbsent}
			f.world.After(0, func() { f.world.Send(f.clients[0], router.Submit{Calls: []*router.Call{call}}) })
		}
	}
	for range 8 {
		deleteAbsent(nil)
	}
	f.world.RunUntil(f.over, end-f.world.Now())
	f.checkNoLogWaited()
	if deleted*150 < p.Volume()/4 {
		t.Errorf("only %d deletions ran, which is too few to use up the free space", deleted)
	}
	f.clearStores(check.DiskLimited)
	f.demandGrowth("all keys were deleted")
	for _, v := range f.violations {
		t.Errorf("%.200v", v)
	}
}
