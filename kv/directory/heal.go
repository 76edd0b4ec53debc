package directory

import "github.com/understudy-kv/understudy/ring"

// heal applies a [Heal] command.
func (d *draft) heal(nodes []ring.NodeID) *Refusal {
	if refusal := Heal.CheckLevel(d.Level); refusal != nil {
		return refusal
	}
	for _, id := range nodes {
		m, refusal := d.find(id)
		if refusal != nil {
			return refusal
		}
		m.ForceHeal = true
	}
	return nil
}
