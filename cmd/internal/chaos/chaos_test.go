package chaos

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/plan"
)

func TestSizesAndOmissions(t *testing.T) {
	c := Config{Plan: plan.Plan{
		Limits:  plan.Limits{Snapshot: 2000, Generation: mib + 1, Memory: 5000, Batch: 100},
		Network: plan.Network{Loss: 0.1, Reorder: 0.1},
		Strikes: []plan.Strike{{Kind: plan.Crash, At: 1}, {Kind: plan.JumpClock}, {Kind: plan.RollBack}, {Kind: plan.JumpClock}},
	}}
	const flags = "--leases=false --snapshot-every 1 --journal-generation 2 --max-memory 1"
	if got := strings.Join(serveFlags(c.Plan), " "); !strings.HasSuffix(got, flags) {
		t.Errorf("the flags are %s", got)
	}
	var names []string
	for _, o := range c.Omissions() {
		names = append(names, o.Name)
	}
	if want := []string{"jump-clock", "roll-back", "network.reorder", "sizes.batch"}; !slices.Equal(names, want) {
		t.Errorf("the omissions are %q, want %q", names, want)
	}
	if got := blackbox.ConditionsOf(c.carriedOut()); got.WrongClocks || got.MemoryBytes != mib {
		t.Errorf("the clients expect %+v", got)
	}
}

func TestManualNamesOmittedKinds(t *testing.T) {
	manual, err := os.ReadFile("../../../docs/simulate/chaos.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(manual), "## What is not injected")
	section, _, _ = strings.Cut(section, "\n## ")
	for _, k := range plan.Kinds() {
		if listed := strings.Contains(section, "`"+string(k)+"`"); listed != (injectors[k] == nil) {
			t.Errorf("the manual is wrong about whether %s can be injected", k)
		}
	}
}

func TestRunWithoutInjectedFaultIsVacuous(t *testing.T) {
	fault := func(k plan.FaultKind, o Outcome) *Fault { return &Fault{Strike: plan.Strike{Kind: k}, Outcome: o} }
	for _, test := range []struct {
		fault   *Fault
		vacuous bool
	}{
		{fault(plan.Crash, Injected), false},
		{fault(plan.Corrupt, NoTarget), true},
		{fault(plan.SlowDisk, Unsupported), true},
		{fault(newBinary, Injected), true},
		{fault(absence, Injected), true},
	} {
		r := &run{Config: Config{Plan: plan.Plan{Strikes: make([]plan.Strike, 1)}}, faults: []*Fault{test.fault}}
		result := Result{Complete: true, Missing: r.missingFaults()}
		if got := result.Verdict(); (got == check.Vacuous) != test.vacuous {
			t.Errorf("with %s as %s, the verdict is %v", test.fault.Kind, test.fault.Outcome, got)
		}
	}
}

// soundRun returns a run whose three nodes agree on one partition.
func soundRun() *run {
	r := &run{minFactor: 3}
	all := []ring.NodeID{1, 2, 3}
	r.view.asked = time.Now()
	r.view.Map = ring.Map{Epoch: 2, NextID: 4, Owners: [][]ring.NodeID{all}, DirectoryOwners: all, DirectoryFounders: all}
	r.view.Answers = map[ring.NodeID]wire.NodeStatus{}
	for _, id := range all {
		r.nodes = append(r.nodes, &node{id: id, process: &process{}})
		r.view.Members = append(r.view.Members, ring.Member{ID: id})
		replica := message.Status{Group: wire.Group(0), Raft: raft.Status{ID: raft.ID(id), Role: raft.Follower, Delivered: 9}}
		if id == 1 {
			replica.Raft.Role = raft.Leader
		}
		directory := replica
		directory.Group = wire.Group(ring.Directory)
		r.view.Answers[id] = wire.NodeStatus{Recovered: true, Replicas: []message.Status{replica}, Directory: directory}
	}
	return r
}

func TestChecksOfHealedCluster(t *testing.T) {
	replica := func(r *run, id ring.NodeID) *message.Status { return &r.view.Answers[id].Replicas[0] }
	for want, change := range map[string]func(*run){
		"":                       func(r *run) { replica(r, 2).Summary.Expired++ },
		"node 2 does not answer": func(r *run) { delete(r.view.Answers, 2) },
		"has no leader":          func(r *run) { replica(r, 1).Raft.Role = raft.Follower },
		"is still a member":      func(r *run) { r.nodes[2].fate = departed },
		"has not joined":         func(r *run) { r.nodes = append(r.nodes, &node{}) },
		"a move has not ended":   func(r *run) { r.view.Moves = []ring.Move{{To: []ring.NodeID{1, 2}}} },
		"at entries 9 and 8":     func(r *run) { replica(r, 3).Raft.Delivered = 8 },
		"with the states":        func(r *run) { replica(r, 2).Summary.Hash++ },
		"damaged or stopped":     func(r *run) { replica(r, 2).Raft.Damaged = true },
		"the feature level is 0": func(r *run) { r.From = "old" },
	} {
		r := soundRun()
		change(r)
		if err := r.findUnconverged(); (err == nil) != (want == "") || (err != nil && !strings.Contains(err.Error(), want)) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestOnlyExpendableDisksAreLost(t *testing.T) {
	if r := soundRun(); !r.canLose(r.nodes[0]) {
		t.Error("a sound cluster cannot lose a disk")
	}
	for name, change := range map[string]func(*run){
		"another disk is damaged": func(r *run) { r.nodes[1].damagedAt = time.Now() },
		"another node is lost":    func(r *run) { r.nodes[1].fate = lost },
		"another node is down":    func(r *run) { r.view.Members[1].Down = true },
		"the factor was lowered":  func(r *run) { r.minFactor = 2 },
		"a group shrinks":         func(r *run) { r.view.Moves = []ring.Move{{To: []ring.NodeID{1, 2}}} },
	} {
		r := soundRun()
		change(r)
		if r.canLose(r.nodes[0]) {
			t.Errorf("a disk may be lost although %s", name)
		}
	}
}

func TestDamageSparesTheEnd(t *testing.T) {
	before := append([]byte("abcdefghijklmnopqrstuvwxyz"), make([]byte, 100)...)
	for _, kind := range []plan.FaultKind{plan.Corrupt, plan.Misdirect} {
		path := filepath.Join(t.TempDir(), "segment")
		os.WriteFile(path, before, 0o600)
		if err := damage(kind, 1<<40-1, path); err != nil {
			t.Fatal(err)
		}
		if after, _ := os.ReadFile(path); bytes.Equal(after, before) || !bytes.Equal(after[13:], before[13:]) {
			t.Errorf("after %s, the file is %q", kind, after)
		}
	}
}

func TestPage(t *testing.T) {
	const text = `"><script>alert(1)</script>`
	r := &Result{
		Config:     Config{Plan: plan.Plan{Scenario: text, Duration: 10 * time.Second, Disk: plan.Disk{Torn: 1}}, From: text},
		Violations: []check.Violation{{Check: text, Text: text}},
		Missing:    []string{text},
		Unchecked:  []string{text},
		Faults:     []*Fault{{Strike: plan.Strike{Kind: plan.Isolate}, Outcome: Injected, Node: 2, Subject: text, Until: time.Second}},
		timeline:   newTimeline(10 * time.Second),
	}
	r.timeline.add(driver.Call{Ended: 5 * time.Millisecond, Outcome: driver.Succeeded})
	r.timeline.add(driver.Call{Ended: time.Second, Outcome: driver.Unknown, Error: text})
	var page strings.Builder
	if err := r.WritePage(&page, text); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"verdict violation", "band network", "slowest 5.0 ms", "1 unknown outcome", "disk.torn", "&lt;script&gt;"} {
		if !strings.Contains(page.String(), want) {
			t.Errorf("the page lacks %q", want)
		}
	}
	for _, unwanted := range []string{"<script", "ZgotmplZ"} { // html/template writes ZgotmplZ for a value that it rejects
		if strings.Contains(page.String(), unwanted) {
			t.Errorf("the page has %q", unwanted)
		}
	}
}
