package recovery

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/ring"
)

const oldCluster = 0xc1

// must returns v, or panics on an error. It is for setup steps.
func must[T any](v T, err error) T {
	check(err)
	return v
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

// mapOf returns a map with five nodes and one partition. The partition and the directory group have the given owners.
func mapOf(owners ...ring.NodeID) ring.Map {
	m := must(directory.FirstMap(oldCluster, "test", []ring.Member{{ID: 1}, {ID: 2}, {ID: 3}, {ID: 4}, {ID: 5}}, 1, ring.Settings{}))
	m.Epoch, m.Owners, m.DirectoryOwners, m.DirectoryFounders = 2, [][]ring.NodeID{owners}, owners, owners
	return m
}

// at returns a replica whose log ends at the given term and index, after applying the changes to it.
func at(term raft.Term, index raft.Index, changes ...func(*Replica)) Replica {
	end := Position{term, index, raft.Stamp(index)}
	r := Replica{Logged: end, Readable: end, Hash: digest(end)}
	for _, change := range changes {
		change(&r)
	}
	return r
}

// survivors maps each surviving node to its replica of partition 0.
type survivors map[ring.NodeID]Replica

func (s survivors) reports(m ring.Map) (reports []Report) {
	for id, r := range s {
		reports = append(reports, Report{Format: reportFormat, Cluster: oldCluster, Node: id, Replicas: []Replica{r}, Sealed: Map{m}})
	}
	slices.SortFunc(reports, func(a, b Report) int { return int(a.Node) - int(b.Node) })
	return reports
}

func TestOutcomes(t *testing.T) {
	damaged := func(r *Replica) { r.Damaged = true }
	dropsStep := func(r *Replica) { r.DropsStep = true }
	removed := func(r *Replica) { r.Removed = true }
	unreadable := func(r *Replica) { r.Readable, r.Hash = Position{}, 0 }
	noOp := func(r *Replica) { r.Hash = at(1, 9).Hash }
	moved := func(r *Replica) { r.Voters = []raft.ID{2, 3, 4} }
	joint := func(r *Replica) { r.Voters, r.Outgoing = []raft.ID{2, 3, 4}, []raft.ID{1, 2, 3} }
	three, pair, shrinking, blind := mapOf(1, 2, 3), mapOf(1, 2), mapOf(1, 2), mapOf(1, 2, 3)
	shrinking.Moves = []ring.Move{{To: []ring.NodeID{2}, Epoch: 2}}
	blind.Owners = pair.Owners
	for _, c := range []struct {
		name string
		m    ring.Map
		left survivors
		want string // outcome, copies, missing, needed
	}{
		{"majority", three, survivors{1: at(1, 9), 2: at(1, 9)}, "complete [1 2] [3] false"},
		{"one lags", three, survivors{1: at(1, 8), 2: at(1, 9)}, "complete [2] [3] false"},
		{"one lacks a no-op", three, survivors{1: at(1, 9), 2: at(2, 10, noOp)}, "complete [1 2] [3] false"},
		{"term before index", three, survivors{1: at(1, 20), 2: at(2, 9)}, "complete [2] [3] false"},
		{"never written", three, survivors{1: {}, 2: {}}, "complete [] [3] false"},
		{"a pending step panics", three, survivors{1: at(1, 9, dropsStep), 2: at(1, 9, dropsStep)}, "may-lose [1 2] [3] true"},
		{"minority", three, survivors{1: at(1, 9), 4: {}}, "may-lose [1] [2 3] true"},
		{"no copy", three, survivors{4: {}, 5: {}}, "empty [] [1 2 3] true"},
		{"damaged", three, survivors{1: at(1, 8), 2: at(1, 9, damaged)}, "may-lose [2] [2 3] true"},
		{"snapshot lost behind", three, survivors{1: at(1, 9), 2: at(1, 9, unreadable)}, "complete [1] [3] true"},
		{"snapshot lost ahead", three, survivors{1: at(1, 8), 2: at(1, 9, unreadable)}, "may-lose [1] [2 3] true"},
		{"all snapshots lost", three, survivors{1: at(1, 9, unreadable), 2: at(1, 9, unreadable)}, "empty [] [1 2 3] true"},
		{"moved away", three, survivors{1: at(1, 9), 2: at(0, 0, removed)}, "may-lose [1] [2 3] true"},
		{"learner", three, survivors{1: at(1, 8), 4: at(1, 9)}, "may-lose [4] [2 3] true"},
		{"log is ahead of the map", three, survivors{1: at(1, 8), 2: at(1, 9, moved)}, "may-lose [2] [3 4] true"},
		{"joint, old majority", three, survivors{1: at(1, 9, joint), 2: at(1, 9, joint)}, "may-lose [1 2] [3 4] true"},
		{"joint, new majority", three, survivors{2: at(1, 9, joint), 4: at(1, 9, joint)}, "may-lose [2 4] [1 3] true"},
		{"joint, both", three, survivors{2: at(1, 9, joint), 3: at(1, 8)}, "complete [2] [1 4] false"},
		{"half", pair, survivors{1: at(1, 9)}, "complete [1] [2] true"},
		{"half during a move", shrinking, survivors{1: at(1, 9)}, "may-lose [1] [2] true"},
		{"half without the directory", blind, survivors{1: at(1, 9)}, "may-lose [1] [2] true"},
	} {
		t.Run(c.name, func(t *testing.T) {
			plan := must(NewPlan(c.left.reports(c.m), ring.Map{}))
			p, m := plan.Partitions[0], plan.Map
			if got := fmt.Sprintf("%s %v %v %v", p.Outcome, p.Copies, p.Missing, plan.Needed); got != c.want {
				t.Errorf("got %s, want %s", got, c.want)
			}
			if len(m.Moves) > 0 || (len(p.Copies) > 0 && !ring.SameNodes(m.FoundersOf(0), p.Copies)) {
				t.Errorf("the new map is %+v", m)
			}
		})
	}
}

func TestOlderCopyIsNoWitness(t *testing.T) {
	for met, want := range map[ID]Outcome{7: Complete, 8: Complete, 9: MayLose} {
		reports := survivors{1: at(1, 9), 2: at(1, 5)}.reports(mapOf(1, 2, 3))
		reports[0].Runs, reports[1].Runs = map[ring.NodeID][]ID{2: {met}}, map[ring.NodeID][]ID{2: {7, 8}}
		if got := must(NewPlan(reports, ring.Map{})).Partitions[0].Outcome; got != want {
			t.Errorf("run %d was met: %s, want %s", met, got, want)
		}
	}
}

func TestNewMap(t *testing.T) {
	reports := survivors{1: at(1, 9), 7: {}}.reports(mapOf(1, 2, 3)) // node 7 is in none of the surviving maps
	reports[0].Replicas[0].Voters = []raft.ID{1, 2, 9}
	later := mapOf(1, 2, 3)
	later.Epoch, later.Settings.Grace = 5, time.Hour
	later.Members[0] = ring.Member{ID: 1, Zone: "a", State: ring.Removing, Down: true}
	reports[0].Replayed = Map{later}
	p := must(NewPlan(reports, ring.Map{}))
	m, first := p.Map, p.Map.Members[0]
	got := fmt.Sprintln(p.Lost, m.NextID, m.Replicas, m.Settings.Replicas, m.Settings.Grace, first.Zone, first.State, first.Down)
	if want := "[2 3 4 5] 10 2 3 1h0m0s a active false\n"; got != want {
		t.Errorf("got %swant %s", got, want)
	}
	slices.Reverse(reports)
	if again := must(NewPlan(reports, ring.Map{})); again.NewCluster != p.NewCluster {
		t.Error("the order of the reports changes the plan")
	}
}

func TestNewMapKeepsTheDirectoryPlacement(t *testing.T) {
	for placement, want := range map[ring.DirectoryPlacement]int{0: 5, ring.MatchedDirectory: 3} {
		m := mapOf(1, 4, 5)
		m.Settings.Directory, m.Members[3].Zone, m.Members[4].Zone = placement, "b", "c"
		got := must(NewPlan(survivors{1: at(1, 9), 2: {}, 3: {}, 4: {}, 5: {}}.reports(m), ring.Map{})).Map
		if got.Settings.Directory != placement || len(got.DirectoryFounders) != want {
			t.Errorf("%v: the directory group is %v and on %d", placement, got.Settings.Directory, got.DirectoryFounders)
		}
	}
}

func TestNewMapFollowsOnlyExceptionsAmongSurvivors(t *testing.T) {
	left := survivors{1: at(1, 9), 2: {}, 3: {}, 4: {}}
	m := mapOf(1, 2, 5)
	m.Level = directory.BalanceLevel
	byRing := must(directory.Goal(must(NewPlan(left.reports(m), ring.Map{})).Map.Map)).Owners[0]
	spare := ring.Without([]ring.NodeID{1, 2, 3, 4}, byRing)[0]
	m.Balance = ring.Balance{Mode: ring.BalanceOn, Exceptions: []ring.Exception{{From: byRing[0], To: 5}, {From: byRing[1], To: spare}}}

	got := must(directory.Goal(must(NewPlan(left.reports(m), ring.Map{})).Map.Map))
	if want := []ring.NodeID{byRing[0], spare, byRing[2]}; got.Balance.Mode != ring.BalanceOn || !slices.Equal(got.Owners[0], want) {
		t.Errorf("the target is %d with %+v, want %d", got.Owners[0], got.Balance, want)
	}
}

func TestStamp(t *testing.T) {
	for want, clocks := range map[raft.Stamp][]int64{9: {1, 2, 3}, 51: {50, 1e18, 51}, 50: {0, 50, 51}} {
		reports := survivors{1: at(1, 9), 4: {}, 5: {}}.reports(mapOf(1, 2, 3))
		for i, clock := range clocks {
			reports[i].Time = time.Unix(0, clock)
		}
		if got := must(NewPlan(reports, ring.Map{})).Stamp; got != want {
			t.Errorf("clocks %v: stamp %d, want %d", clocks, got, want)
		}
	}
}

func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want an error that says %q", err, want)
	}
}

func TestReportsThatDoNotFit(t *testing.T) {
	for want, reports := range map[string][]Report{
		"two reports for node 1":        {{Node: 1}, {Node: 2}, {Node: 1}},
		"but node 2 belongs to cluster": {{Node: 1}, {Node: 2, Cluster: 2}},
		ErrNoMap.Error():                {{Node: 1, Cluster: oldCluster + 1}},
	} {
		_, err := NewPlan(reports, mapOf(1, 2, 3))
		wantError(t, err, want)
	}
}

func TestReadPlan(t *testing.T) {
	reports := survivors{1: at(1, 9)}.reports(mapOf(1, 2, 3))
	text := string(must(json.Marshal(must(NewPlan(reports, ring.Map{})))))
	for want, wrong := range map[string]string{
		"has been modified": strings.ReplaceAll(text, "may-lose", "complete"),
		"unexpected end":    text[:len(text)/2],
		"recovery report":   string(must(json.Marshal(reports[0]))),
	} {
		_, err := ReadPlan(strings.NewReader(wrong))
		wantError(t, err, want)
	}
}

// Every report must either be rejected or produce a plan that ReadPlan accepts.
func FuzzReport(f *testing.F) {
	f.Add(must(json.Marshal(survivors{1: at(1, 9)}.reports(mapOf(1, 2, 3))[0])))
	f.Fuzz(func(t *testing.T, text []byte) {
		r, err := ReadReport(bytes.NewReader(text))
		if err != nil {
			return
		}
		if p, err := NewPlan([]Report{r}, ring.Map{}); err == nil {
			must(ReadPlan(bytes.NewReader(must(json.Marshal(p)))))
		}
	})
}

func TestRecoveredMasterOutranksLostMaps(t *testing.T) {
	m := mapOf(1, 2, 3)
	m.SentinelMaster, m.OutgoingMaster, m.MasterEpoch = 1, 2, m.Epoch
	recovered := must(NewPlan(survivors{1: at(1, 9)}.reports(m), ring.Map{})).Map
	if recovered.MasterEpoch < m.Epoch+epochGap || recovered.ActingMaster() != 1 {
		t.Errorf("node %d is the master, with the master epoch %d", recovered.ActingMaster(), recovered.MasterEpoch)
	}
}
