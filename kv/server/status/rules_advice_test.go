package status

import (
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/placement/related"
	"github.com/understudy-kv/understudy/kv/internal/placement/rules"
	"github.com/understudy-kv/understudy/ring"
)

func TestOnlyUsefulRulesAreAdvised(t *testing.T) {
	m := ring.Map{Bans: []ring.Ban{{Prefix: "forbidden:"}}}
	m.Rules, _ = ring.NewRules(ring.Rule{Prefix: "ruled:"})
	sizes := map[string]related.Size{"user:1": {Keys: 1000, Strays: 990}, "myapp:": {Keys: 1000, Plain: 600_000}}
	for _, c := range []struct {
		prefix            string
		calls, unprefixed uint64
		want              string
	}{
		{"q:", 9000, 0, "a rule with"},
		{"q:", 180, 0, "keys one hash tag"},
		{"ruled:q:", 9000, 0, "keys one hash tag"},
		{"forbidden:", 9000, 0, "keys one hash tag"},
		{"user:1", 9000, 0, "keys one hash tag"},
		{"myapp:", 9000, 0, "keys one hash tag"},
		{"q:", 180, 9000, "--together"},
	} {
		report := related.Report{Rates: []related.Rate{{Prefix: c.prefix, Last: c.calls, Before: c.calls}}, Unprefixed: c.unprefixed}
		s := rules.Inputs{Map: m, Rates: report.Rates, Sizes: sizes}
		if got := coordinatorAdvice(s, report.Encode()); !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %q", c, got)
		}
		s.Map.AutoRules, s.Sizes = true, nil
		if got := coordinatorAdvice(s, report.Encode()); strings.Contains(got, "a rule with") {
			t.Errorf("%+v with automatic rules: got %q", c, got)
		}
	}
}
