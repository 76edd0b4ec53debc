package directory

import (
	"testing"

	"github.com/understudy-kv/understudy/ring"
)

var (
	newestLevel = steps(Steps{Level: AvailabilityLevel})
	automatic   = Command{Kind: Resize, Automatic: true}
)

func factor(replicas int) Command { return set(ring.Settings{Replicas: replicas}) }

// settled returns m as it will be when the controller has finished: every group is at its goal, and the members that
// were being removed are gone.
func settled(t *testing.T, m ring.Map) ring.Map {
	t.Helper()
	goal, err := Goal(m)
	if err != nil {
		t.Fatal(err)
	}
	goal.Members = nil
	for _, member := range m.Members {
		if member.State != ring.Removing {
			goal.Members = append(goal.Members, member)
		}
	}
	return goal
}

func TestWhenAnAutomaticCountReturnsToOne(t *testing.T) {
	type commands = []Command
	up := func(id ring.NodeID) Command { return seen(ring.Member{ID: id}) }
	for _, test := range []struct {
		name     string
		nodes    int
		commands commands
		want     int
	}{
		{"a removal", 4, commands{newestLevel, on(Remove, 1)}, 1},
		{"a lost node is removed", 4, commands{newestLevel, down(1), {Kind: Remove, Nodes: ids{1}, Lost: true}}, 1},
		{"a drain and a removal", 4, commands{newestLevel, on(Drain, 1), on(Remove, 1)}, 1},
		{"a higher factor", 5, commands{newestLevel, factor(5)}, 1},
		{"a higher factor, and then another node", 4, commands{newestLevel, factor(5), join(1, "a5", 0), up(5)}, 1},
		{"partitions auto", 3, commands{newestLevel, resize(16), automatic}, 1},
		{"a node was down during the removal", 4, commands{newestLevel, on(Remove, 1), down(2), up(2)}, 1},

		{"an upgrade", 3, commands{newestLevel}, 0},
		{"a removal before the upgrade", 4, commands{resizeLevel, on(Remove, 1), newestLevel}, 0},
		{"another setting", 3, commands{newestLevel, set(ring.Settings{Replicas: 3, Grace: MinGrace})}, 0},
		{"a joining node is removed", 3, commands{newestLevel, join(1, "a4", 0), on(Remove, 4)}, 0},
		{"a node is down", 4, commands{newestLevel, down(4)}, 0},
		{"a node is dead", 4, commands{newestLevel, dead(4)}, 0},
		{"a drain", 4, commands{newestLevel, on(Drain, 4)}, 0},
		{"a removal, and then a death", 5, commands{newestLevel, on(Remove, 5), dead(4)}, 0},
		{"a removal while a node is down", 4, commands{newestLevel, on(Remove, 1), down(2)}, 0},
		{"a canceled removal, and then a death", 4, commands{newestLevel, on(Remove, 1), on(Keep, 1), dead(1)}, 0},
		{"an explicit count", 4, commands{newestLevel, resize(16), on(Remove, 1)}, 0},
		{"an explicit count after the removal", 4, commands{newestLevel, on(Remove, 1), resize(16)}, 0},
		{"partitions auto with more nodes", 4, commands{newestLevel, automatic}, 0},
	} {
		m := cluster(t, test.nodes)
		m.AutoGrow = true
		m = after(t, m, test.commands...)
		if got := ReturnDue(settled(t, m)); got != test.want {
			t.Errorf("%s: got %d, want %d", test.name, got, test.want)
		}
	}
}

func after(t *testing.T, m ring.Map, commands ...Command) ring.Map {
	t.Helper()
	for _, c := range commands {
		c.Steps.Epoch = m.Epoch
		var refusal *Refusal
		if m, refusal = Apply(m, c); refusal != nil {
			t.Fatalf("%v: %v", c.Kind, refusal)
		}
	}
	return m
}

func TestReturnWaitsForTheReplicas(t *testing.T) {
	for _, c := range []Command{on(Remove, 1), factor(5)} {
		if m := cluster(t, 4, newestLevel, automatic, c); !m.AutoShrink || ReturnDue(m) != 0 {
			t.Errorf("right after %v: recorded %t, due %d", c.Kind, m.AutoShrink, ReturnDue(m))
		}
	}
}

func TestAutomaticChangesAreReversed(t *testing.T) {
	returnTo := func(count int) Command { return advance(ResizeStep{Kind: Return, Partitions: count}) }
	shrinking := cluster(t, 3, newestLevel, automatic, returnTo(1), moveKeys)
	joined := after(t, shrinking, join(1, "a4", 0), seen(ring.Member{ID: 4}))
	if ReturnDue(shrinking) != 0 || ReturnDue(joined) != 16 || !after(t, joined, returnTo(16)).Reversing() {
		t.Errorf("a change to 1 is followed by %d, and by %d after a join", ReturnDue(shrinking), ReturnDue(joined))
	}

	one := after(t, shrinking, finish(shrinking.Resize.Epoch, 1))
	if one.AutoShrink || !one.AutoGrow {
		t.Errorf("after the return, AutoShrink is %t and AutoGrow is %t", one.AutoShrink, one.AutoGrow)
	}
	growing := after(t, one, join(1, "a4", 0), seen(ring.Member{ID: 4}), advance(ResizeStep{Kind: Grow, Partitions: 16}), moveKeys)
	removed := settled(t, after(t, growing, on(Remove, 4)))
	if ReturnDue(growing) != 0 || ReturnDue(removed) != 1 || !after(t, removed, returnTo(1)).Reversing() {
		t.Errorf("growth is followed by %d, and by %d after a removal", ReturnDue(growing), ReturnDue(removed))
	}
}

func TestFactorRisesBeforeNodesJoin(t *testing.T) {
	m := cluster(t, 3, newestLevel, factor(5))
	for id := ring.NodeID(4); id <= 5; id++ {
		if m.Replicas != int(id)-1 {
			t.Fatalf("%d nodes have %d replicas", id-1, m.Replicas)
		}
		m = after(t, m, join(id, "", 0), seen(ring.Member{ID: id}))
	}
	if m.Replicas != 5 {
		t.Errorf("five nodes have %d replicas", m.Replicas)
	}
}

func TestAutomaticCountNeedsFeatureLevel(t *testing.T) {
	if _, refusal := Apply(cluster(t, 3, steps(Steps{Level: AvailabilityLevel - 1})), automatic); refusal == nil {
		t.Error("replicas of an earlier release would refuse the command")
	}
}
