package status

import (
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

func alterReplicas(v *View, change func(p int, id ring.NodeID, r *message.Status)) {
	for _, id := range MemberIDs(v.Map) {
		for i := range v.Answers[id].Replicas {
			r := &v.Answers[id].Replicas[i]
			change(wire.Partition(r.Group), id, r)
		}
	}
}

// ledView is [zonedCluster.view] with leaders and a mode of balancing.
func (c zonedCluster) ledView(t testing.TB, mode ring.BalanceMode) View {
	v := c.view(t)
	v.Balance.Mode = mode
	alterReplicas(&v, func(p int, id ring.NodeID, r *message.Status) {
		r.Raft.Leader, r.Raft.Vote.Term = raft.ID(v.Owners[p][0]), 1
		if id == v.Owners[p][0] {
			r.Raft.Role = raft.Leader
		}
	})
	return v
}

// In sixNodes, node 1 holds 28 MiB.
var sixNodes = zonedCluster{"------", 16, 3, 64, ring.MatchedDirectory}

func limitNode1(mebibytes uint64) func(*View) {
	return alterAnswer(1, func(s *wire.NodeStatus) {
		s.MaxMemory = mebibytes << 20
		s.Full = s.DataBytes() >= s.MaxMemory
	})
}

func TestBalanceNotes(t *testing.T) {
	only5 := func(bytes, calls uint64) func(*View) {
		return func(v *View) {
			alterReplicas(v, func(p int, _ ring.NodeID, r *message.Status) {
				r.Summary.MemoryBytes = 0
				if p == 5 {
					r.Summary.MemoryBytes, r.CallRate = bytes, calls
				}
			})
		}
	}
	ruled := func(v *View) {
		only5(0, 900)(v)
		slot, _ := ring.SlotsOf(5, 16)
		v.Layout.Rules, _ = ring.NewRules(ring.Rule{Prefix: "secret:", Slot: slot})
	}
	for _, test := range []struct {
		name   string
		mode   ring.BalanceMode
		change func(*View)
		notes  []string // a part of each note
		reason string   // a part of the reasons for an empty plan, or empty if there is a plan
	}{
		{"even", ring.BalanceOff, func(*View) {}, nil, "no node is more than 85% full"},
		{"upgraded", 0, func(*View) {}, []string{"run 'understudy balance on', or decline"}, "no node serves"},
		{"being upgraded", 0, func(v *View) { v.Level = directory.BalanceLevel - 1 }, nil, "needs feature level"},
		{"filling while off", ring.BalanceOff, limitNode1(32), []string{"off, but moving replicas"}, ""},
		{"filling while on", ring.BalanceOn, limitNode1(32), nil, ""},
		{"full while on", ring.BalanceOn, limitNode1(28), []string{"balancing will move replicas"}, ""},
		{"large", ring.BalanceOn, only5(88<<20, 0), []string{"partition 5 is too large"}, "88% full, but no move"},
		{"busy", ring.BalanceOn, only5(0, 900), []string{"partition 5 is too busy"}, "900 calls per second, but no"},
		{"busy rule", ring.BalanceOn, ruled, []string{"keep together (see 'understudy rules')"}, "900 calls"},
		{"outage", ring.BalanceOn, func(v *View) { clear(v.Answers) }, nil, "no node answers"},
	} {
		v := sixNodes.ledView(t, test.mode)
		test.change(&v)
		b := v.PlanBalance()
		if !slices.EqualFunc(b.Notes, test.notes, strings.Contains) || strings.Contains(strings.Join(b.Notes, ""), "secret") {
			t.Errorf("%s: got the notes %q, want %q", test.name, b.Notes, test.notes)
		}
		if (len(b.Plan) > 0) != (test.reason == "") || !strings.Contains(strings.Join(b.NoPlanReasons, "\n"), test.reason) {
			t.Errorf("%s: got the plan %v with the reasons %q, want %q", test.name, b.Plan, b.NoPlanReasons, test.reason)
		}
	}
}

func TestLargeClusterLimitsTheSearchesForCapacity(t *testing.T) {
	s := zonedCluster{strings.Repeat("-", 12), 256, 3, 380, ring.MatchedDirectory}.ledView(t, ring.BalanceOn).Survival()
	checked := slices.DeleteFunc(s.Nodes, func(l Loss) bool { return l.Healing == unchecked })
	if len(checked) != 1 || checked[0].Healing != noCapacity {
		t.Errorf("got the notes %q, want one loss without capacity", s.Notes)
	}
}

// The ring alone would give node 1 more than it can hold once another node is gone.
func TestPredictionsFollowBalancing(t *testing.T) {
	for _, mode := range []ring.BalanceMode{ring.BalanceOn, ring.BalanceOff} {
		v := sixNodes.ledView(t, mode)
		limitNode1(35)(&v)
		next, _ := directory.Apply(v.Map, directory.Command{Kind: directory.Remove, Nodes: []ring.NodeID{6}})
		rest, healing := v.WithMap(next).Predict(), v.Survival().Nodes[5].Healing
		if isOn := mode == ring.BalanceOn; (rest.After.Held()[6] == 0) != isOn || (len(rest.Shortages) == 0) != isOn || healing != healsCompletely {
			t.Errorf("mode %d: a removal leaves %v and %v, and healing is %q", mode, rest.After.Owners, rest.Shortages, healing)
		}
	}
}

// Node 4 is being drained while node 3 is down. Without both, two nodes would remain for three replicas.
func TestDeathWarnings(t *testing.T) {
	v := zonedCluster{"----", 16, 3, 1, ring.MatchedDirectory}.ledView(t, ring.BalanceOn)
	next, _ := directory.Apply(v.Map, directory.Command{Kind: directory.Drain, Nodes: []ring.NodeID{4}})
	if warnings := v.WithMap(next).DeathWarnings(); len(warnings) > 0 {
		t.Errorf("with all nodes up: %q", warnings)
	}
	next.Members[2].Down = true
	delete(v.Answers, 3)
	want := "without node 3, once the grace period is over, node 4 could not hand over all its replicas"
	if warnings := v.WithMap(next).DeathWarnings(); !slices.Contains(warnings, want) {
		t.Errorf("got %q, want %q", warnings, want)
	}
}
