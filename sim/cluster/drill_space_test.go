package cluster

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/disk"
	"github.com/understudy-kv/understudy/sim/plan"
)

// A tamperedDisk gives actors a falsified view of a disk.
type tamperedDisk struct {
	*disk.Disk
	tamper func(actors.Disk) actors.Disk
}

func (d tamperedDisk) For(owner actors.Ref, post func(actors.Message)) actors.Disk {
	return d.tamper(d.Disk.For(owner, post))
}

// An inflatedView reports far more free space than there is.
type inflatedView struct{ actors.Disk }

func (inflatedView) Space() actors.Space    { return actors.Space{Capacity: 1 << 40, Free: 1 << 39} }
func (inflatedView) Reserve(actors.Reserve) {}

func TestPlantedBugsOfSpace(t *testing.T) {
	inflated := func(d actors.Disk) actors.Disk { return inflatedView{d} }
	for _, c := range []struct {
		bug      string
		tamper   func(actors.Disk) actors.Disk
		duration time.Duration // how long the workload runs and produces obsolete data
		rule     string
	}{
		{"none", func(d actors.Disk) actors.Disk { return d }, 3 * time.Second, ""},
		{"nodes do not see that the volume fills", inflated, time.Millisecond, check.DiskLimited},
		{"nodes keep what is obsolete", inflated, 5 * time.Second, check.SpaceReclaimed},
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
	skipIfShort(t)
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

// A leader that has no space for a command removes the operations that would add data. The rest of the command may be
// just as long as before.
func TestLongRemainderOfRefusedCommand(t *testing.T) {
	long := make([]byte, 131_000)
	for name, ops := range map[string]func(key []byte) []store.Op{
		"script": func(key []byte) []store.Op {
			return []store.Op{store.NewScript([]byte("return 1")).Op([][]byte{key, long}, 1, false)}
		},
		"deletions and a write": func(key []byte) []store.Op {
			ops := []store.Op{{Kind: store.Put, Key: key}}
			for name := range slices.Chunk(long, 1000) {
				ops = append(ops, store.Op{Kind: store.Delete, Key: fmt.Appendf(nil, "{%s}%s", key, name)})
			}
			return ops
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := plan.Draw(leaderCrashes, 3)
			p.Strikes, p.Limits = nil, plan.Limits{Volume: 100_000}
			f := &filling{run: newRun(p)}
			f.run.build(nil)
			defer f.run.world.Close()
			f.run.world.RunUntil(f.run.over, 5*time.Second)
			done := false
			call := &router.Call{Ops: ops(f.run.keyIn(0)), Done: func(*router.Call) { done = true }}
			f.run.world.Send(f.run.clients[0], router.Submit{Calls: []*router.Call{call}})
			f.run.waitFor(func() bool { return done }, healLimit)
			if !errors.Is(call.Err, router.ErrDiskFull) {
				t.Errorf("the command returned %.200v, want a full disk", call.Err)
			}
			f.checkNoLogWaited()
			f.demandGrowth("a long command was refused")
			for _, v := range f.run.violations {
				t.Errorf("%.200v", v)
			}
		})
	}
}

// Commands that add no data still grow the journal. Here they arrive much faster than a snapshot is written.
func TestShortCommandsLeaveSpaceForSnapshots(t *testing.T) {
	skipIfShort(t)
	for _, seed := range []sim.Seed{0, 1, 14, 34, 70} { // with the last seed, a follower fetches a snapshot that it cannot use
		t.Run(fmt.Sprint(seed), func(t *testing.T) { deleteOnFullVolumes(t, plan.Draw(leaderCrashes, seed)) })
	}
}

func deleteOnFullVolumes(t *testing.T, p plan.Plan) {
	p.Strikes, p.Work.Clients, p.Cluster.Partitions = nil, 1, 1
	p.Duration, p.Disk.Sync, p.Limits = time.Millisecond, 10*time.Millisecond, plan.Limits{Volume: 200_000, Piece: 1000, Batch: 1000}
	f := &filling{run: newRun(p), valueBytes: p.Volume() / valuesPerVolume}
	f.run.build(nil)
	defer f.run.world.Close()
	f.run.world.RunUntil(f.run.over, 5*time.Second)
	for f.refused == 0 && f.fill(1) {
	}
	deleted, end := 0, f.run.world.Now()+20*time.Second
	var deleteAbsent func(*router.Call)
	deleteAbsent = func(before *router.Call) {
		if before != nil && before.Err == nil {
			deleted++
		}
		if f.run.world.Now() < end {
			call := &router.Call{Ops: []store.Op{{Kind: store.Delete, Key: make([]byte, 150)}}, Done: deleteAbsent}
			f.run.world.After(0, func() { f.run.world.Send(f.run.clients[0], router.Submit{Calls: []*router.Call{call}}) })
		}
	}
	for range 8 {
		deleteAbsent(nil)
	}
	f.run.world.RunUntil(f.run.over, end-f.run.world.Now())
	f.checkNoLogWaited()
	if deleted*150 < p.Volume()/4 {
		t.Errorf("only %d deletions ran, which is too few to use up the free space", deleted)
	}
	f.run.clearStores(check.DiskLimited)
	f.demandGrowth("all keys were deleted")
	for _, v := range f.run.violations {
		t.Errorf("%.200v", v)
	}
}

// The followers have too little space for a snapshot, so their journals only grow. They must still be able to store the
// deletion that lets them compact, however many other commands the clients send first.
func TestFollowersKeepSpaceForDeletions(t *testing.T) {
	for _, c := range []struct {
		name                 string
		followers, dataBytes int
		burst, messageBytes  int
		absent               bool // a follower is down while the messages are published
	}{
		{name: "one follower", followers: 1, dataBytes: 100_000, burst: 8, messageBytes: 50},
		{name: "short messages for a majority", followers: 2, dataBytes: 20_000, burst: 150, messageBytes: 50},
		{name: "long messages for a majority", followers: 2, dataBytes: 100_000, burst: 8, messageBytes: 1000},
		// The leader replaces a log that exceeds an eighth of the data by a snapshot.
		{name: "a follower returns to a snapshot", followers: 1, dataBytes: 500_000, burst: 8, messageBytes: 50, absent: true},
		{name: "a follower returns to entries", followers: 1, dataBytes: 900_000, burst: 8, messageBytes: 50, absent: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := plan.Draw(leaderCrashes, 1)
			p.Strikes, p.Duration = nil, time.Millisecond
			p.Limits = plan.Limits{Volume: 1 << 33, Batch: 100, Snapshot: 1 << 20, Trailing: 1 << 20}
			f := &filling{run: newRun(p)}
			f.run.build(nil)
			defer f.run.world.Close()
			f.run.world.RunUntil(f.run.over, 5*time.Second)
			f.put(ways[:1], c.dataBytes, f.run.keyIn(0))
			f.run.waitFor(f.converged, healLimit)
			leads := func(n actors.NodeID) bool { return check.Node(n) == f.run.leaderOf(0) }
			small := slices.DeleteFunc(f.run.running(), leads)[:c.followers]
			freeBytes := int64(c.dataBytes * 6 / 10) // more than a node reserves for deletions
			if c.absent {
				f.run.world.Crash(small[0])
				freeBytes = int64(c.dataBytes / 25)
			}
			for _, n := range small {
				f.run.disks[n].Resize(f.run.disks[n].Used() + freeBytes)
			}
			f.run.world.RunUntil(f.run.over, time.Second)

			refused := publishFor(f, time.Second, c.burst, c.messageBytes)
			if c.absent {
				f.run.restart(small[0])
				f.run.world.RunUntil(f.run.over, 2*time.Second)
			} else if c.followers == 1 { // the group has a majority without this follower
				if refused > 0 || f.run.waitFor(f.converged, time.Second) {
					t.Errorf("want the follower to drop messages, and none to be refused; %d were refused", refused)
				}
			} else if refused == 0 {
				t.Error("no message was refused")
			}

			f.run.clearStores(check.DiskLimited)
			f.demandGrowth("all keys were deleted")
			if !f.run.waitFor(f.converged, healLimit) {
				t.Error("the followers have not caught up")
			}
			f.checkNoLogWaited()
			for _, v := range f.run.violations {
				t.Errorf("%.200v", v)
			}
		})
	}
}

// publishFor publishes bursts of messages, and returns how many were refused for lack of space.
func publishFor(f *filling, d time.Duration, burst, messageBytes int) (refused int) {
	publish := store.Op{Kind: store.Do, Args: [][]byte{[]byte("PUBLISH"), []byte("channel"), make([]byte, messageBytes)}}
	done := func(c *router.Call) {
		if errors.Is(c.Err, router.ErrDiskFull) {
			refused++
		}
	}
	for end := f.run.world.Now() + d; f.run.world.Now() < end && !f.run.over(); { // the time stands still once the run is over
		for i := range burst {
			call := &router.Call{Ops: []store.Op{publish}, Done: done}
			f.run.world.Send(f.run.clients[i%len(f.run.clients)], router.Submit{Calls: []*router.Call{call}})
		}
		f.run.world.RunUntil(f.run.over, 20*time.Millisecond)
	}
	return refused
}

// The sessions of uploads are excused only on their own servers, and only until they expire.
func TestUploadSessionBytes(t *testing.T) {
	p := plan.Draw(leaderCrashes, 1)
	p.Strikes, p.Duration, p.Cluster.Partitions = nil, time.Millisecond, 1
	p.Limits = plan.Limits{Volume: 1 << 20, Message: 200, Session: 10_000}
	f := &filling{run: newRun(p)}
	f.run.build(nil)
	defer f.run.world.Close()
	f.run.world.RunUntil(f.run.over, 5*time.Second)
	expect := func(n actors.NodeID, want int64, after string) {
		t.Helper()
		if got := f.run.uploadSessionBytes(n); got != want {
			t.Errorf("%d bytes are excused on node %v after %s, want %d", got, n, after, want)
		}
	}
	f.put(ways[:1], 10, fillingKey(0))
	expect(1, 0, "a short write")
	f.put(ways[:1], 1000, fillingKey(1), fillingKey(2))
	expect(1, 64, "two uploads")
	expect(99, 0, "two uploads to other nodes")
	f.run.world.RunUntil(f.run.over, 2*sessionTTL(p))
	f.put(ways[:1], 10, fillingKey(0))
	expect(1, 0, "their sessions have expired")
}
