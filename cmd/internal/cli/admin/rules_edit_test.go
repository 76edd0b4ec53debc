package admin

import (
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/ring"
)

func TestForbidWarnsOfTheRulesThatStay(t *testing.T) {
	for _, test := range []struct {
		args          string
		nested, warns bool
	}{
		{args: "myapp", warns: true},
		{args: "myapp", nested: true},
		{args: "myapp:"},
		{args: "other"},
	} {
		c, r := newUnevenCluster(t)
		c.m.Rules, _ = ring.NewRules(ring.Rule{Prefix: "myapp:", Automatic: true})
		r.dryRun = true
		edit := rulesEdit{kind: directory.ForbidRules, nested: test.nested}
		err := edit.run(t.Context(), r, strings.Fields(test.args))
		if err != nil || strings.Contains(c.out.String(), `rule for "myapp:" stays`) != test.warns {
			t.Errorf("%+v: %v\n%s", test, err, &c.out)
		}
	}
}
