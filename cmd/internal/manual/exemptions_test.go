package manual

import (
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/sim/exempt"
)

func TestExemptions(t *testing.T) {
	for part, frontEnd := range map[string]bool{"exemptions of the simulator": false, "exemptions of Redis clients": true} {
		var list table
		list.begin("", "Exemption", "Checks", "Reason")
		for _, row := range exempt.Rows(frontEnd) {
			name := code(row.Name)
			if row.Manual != "" {
				name = "[" + name + "](../" + row.Manual + ")"
			}
			if row.Placement {
				name += " (placement)"
			}
			list.row(name, code(strings.Fields(row.Checks)...), row.Reason)
		}
		keepCurrent(t, "reference/checks.md", part, list.String())
	}
}
