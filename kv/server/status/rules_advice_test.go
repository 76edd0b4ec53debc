package status

import (
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/related"
	"github.com/understudy-kv/understudy/ring"
)

func TestOnlyUsefulRulesAreAdvised(t *testing.T) {
	m := ring.Map{Bans: []ring.Ban{{Prefix: "forbidden:"}}}
	m.Rules, _ = ring.NewRules(ring.Rule{Prefix: "ruled:"})
	for _, c := range []struct {
		prefix            string
		calls, unprefixed uint64
		want              string
	}{
		{"q:", 9000, 0, "a rule with"},
		{"q:", 180, 0, "keys one hash tag"},
		{"ruled:q:", 9000, 0, "keys one hash tag"},
		{"forbidden:", 9000, 0, "keys one hash tag"},
		{"q:", 180, 9000, "--together"},
	} {
		report := related.Report{Rates: []related.Rate{{Prefix: c.prefix, Last: c.calls}}, Unprefixed: c.unprefixed}
		if got := coordinatorAdvice(m, report.Encode()); !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
