package directory

import (
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/ring"
)

func TestRoleCommands(t *testing.T) {
	lead := func(nodes ...ring.NodeID) Command { return Command{Kind: Lead, Nodes: nodes} }
	several := func(m *ring.Map) { m.Owners = append(m.Owners, m.Owners[0]) }
	for _, c := range []struct {
		name    string
		prepare func(*ring.Map)
		command Command
		refusal string
	}{
		{"lead", func(*ring.Map) {}, lead(2), ""},
		{"several partitions", several, lead(4), ""},
		{"no standalone ports", func(m *ring.Map) { m.Members[0].Standalone, m.Members[1].Standalone = "", "" }, lead(2), ""},
		{"no node", func(*ring.Map) {}, lead(), "only one node"},
		{"unknown", func(*ring.Map) {}, lead(9), "has no node 9"},
		{"no replica", func(*ring.Map) {}, lead(4), "holds no replica"},
		{"down", func(m *ring.Map) { m.Members[1].Down = true }, lead(2), "is down"},
		{"draining", func(m *ring.Map) { m.Members[1].State = ring.Draining }, lead(2), "is draining"},
		{"avoided", func(m *ring.Map) { m.Members[1].Avoided = true }, lead(2), "node allow 2"},
		{"slow", func(m *ring.Map) { m.Members[1].SlowDisk = true }, lead(2), "persistently slow"},
		{"moving", func(m *ring.Map) { m.Moves = []ring.Move{{To: []ring.NodeID{1, 3, 4}}} }, lead(2), "is moving"},
		{"no port", func(m *ring.Map) { m.Members[1].Standalone = "" }, lead(2), "--advertise-standalone"},
		{"nothing to move", func(m *ring.Map) { several(m); m.Members[1].Standalone = "" }, lead(2), "node avoid"},
		{"lead too early", func(m *ring.Map) { m.Level-- }, lead(2), "needs feature level 12"},
		{"avoid too early", func(m *ring.Map) { m.Level-- }, Command{Kind: Avoid, Nodes: []ring.NodeID{2}}, "needs feature level 12"},
		{"avoid an unknown node", func(*ring.Map) {}, Command{Kind: Avoid, Nodes: []ring.NodeID{2, 9}}, "has no node 9"},
	} {
		t.Run(c.name, func(t *testing.T) {
			members := []ring.Member{{ID: 1, Standalone: "a:1"}, {ID: 2, Standalone: "b:1"}, {ID: 3}, {ID: 4, Standalone: "d:1"}}
			m, err := FirstMap(1, "", members, 1, ring.Settings{})
			if err != nil {
				t.Fatal(err)
			}
			m.Level, m.SentinelMaster, m.Owners = AvailabilityLevel, 1, [][]ring.NodeID{{1, 2, 3}}
			c.prepare(&m)
			switch next, refusal := Apply(m, c.command); {
			case c.refusal == "" && (refusal != nil || next.SentinelMaster != c.command.Nodes[0]):
				t.Errorf("the master is node %d: %v", next.SentinelMaster, refusal)
			case c.refusal != "" && (refusal == nil || !strings.Contains(refusal.Reason, c.refusal) || next.Epoch != m.Epoch || next.SentinelMaster != 1):
				t.Errorf("got %v at epoch %d, want a refusal with %q", refusal, next.Epoch, c.refusal)
			}
		})
	}
}

// SlowDisk is ignored below its feature level, because a replica that runs an earlier release would not set it and
// would diverge.
func TestSlowDiskNeedsItsLevel(t *testing.T) {
	for level, want := range map[uint64]bool{AvailabilityLevel - 1: false, AvailabilityLevel: true} {
		m, _ := FirstMap(1, "", []ring.Member{{ID: 1}}, 1, ring.Settings{})
		m.Level = level
		next, _ := Apply(m, Command{Kind: Reconcile, Steps: Steps{Epoch: m.Epoch, Members: []ring.Member{{ID: 1, SlowDisk: true}}}})
		if next.Members[0].SlowDisk != want {
			t.Errorf("at level %d the member is %+v", level, next.Members[0])
		}
	}
}
