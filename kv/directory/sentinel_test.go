package directory

import (
	"testing"

	"github.com/understudy-kv/understudy/ring"
)

func TestMasterEpochChangesWithTheActingMaster(t *testing.T) {
	m := cluster(t, 3, steps(Steps{Level: FencingLevel - 1}))
	for i := range m.Members {
		m.Members[i].Standalone = "host:6379"
	}
	about := func(kind Kind, nodes ...ring.NodeID) Command { return Command{Kind: kind, Nodes: nodes} }
	for _, step := range []struct {
		name           string
		command        Command
		acting, chosen ring.NodeID
		newToken       bool
	}{
		{"first master", about(SwitchMaster, 0, 2), 2, 2, false},
		{"lead before the upgrade", about(Lead, 1), 1, 1, false},
		{"upgrade", steps(Steps{Level: FencingLevel}), 1, 1, true},
		{"lead at the master", about(Lead, 1), 1, 1, false},
		{"handover", about(HandOver, 1, 2), 1, 2, false},
		{"second handover meanwhile", about(HandOver, 1, 3), 1, 2, false},
		{"cancellation", about(SwitchMaster, 1, 1), 1, 1, false},
		{"late finish", about(FinishHandover, 1), 1, 1, false},
		{"lead", about(Lead, 3), 1, 3, false},
		{"finish by another node", about(FinishHandover, 2), 1, 3, false},
		{"finish", about(FinishHandover, 1), 3, 3, true},
		{"late handover", about(HandOver, 1, 2), 3, 3, false},
		{"next handover", about(HandOver, 3, 1), 3, 1, false},
		{"failover meanwhile", about(SwitchMaster, 3, 2), 2, 2, true},
	} {
		step.command.Steps.Epoch = m.Epoch
		next, refusal := Apply(m, step.command)
		token := m.MasterEpoch
		if step.newToken {
			token = next.Epoch
		}
		if refusal != nil || next.ActingMaster() != step.acting || next.SentinelMaster != step.chosen || next.MasterEpoch != token {
			t.Fatalf("%s: node %d acts for node %d with the token %d at epoch %d (%v)",
				step.name, next.ActingMaster(), next.SentinelMaster, next.MasterEpoch, next.Epoch, refusal)
		}
		m = next
	}
}

func TestDrainedMasterAwaitsHandover(t *testing.T) {
	m := cluster(t, 4, steps(Steps{Level: FencingLevel}))
	for i := range m.Members {
		m.Members[i].Standalone = "host:6379"
	}
	m.SentinelMaster = m.Members[0].ID
	for state, want := range map[ring.State]bool{ring.Active: false, ring.Draining: true, ring.Removing: true} {
		m.Members[0].State = state
		if got := AwaitsHandover(m, m.SentinelMaster); got != want {
			t.Errorf("a master that is %v awaits a handover: %v", state, got)
		}
	}
}
