package directory

import (
	"fmt"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/ring"
)

func rulesOf(t *testing.T, prefixes string, automatic bool) ring.Rules {
	t.Helper()
	var list []ring.Rule
	for prefix := range strings.FieldsSeq(prefixes) {
		list = append(list, ring.Rule{Prefix: prefix, Automatic: automatic})
	}
	rules, err := ring.NewRules(list...)
	if err != nil {
		t.Fatal(err)
	}
	return rules
}

func mapWithRules(t *testing.T, automatic string) ring.Map {
	t.Helper()
	m, err := FirstMap(1, "test", []ring.Member{{ID: 1}}, 4, ring.Settings{Replicas: 1})
	if err != nil {
		t.Fatal(err)
	}
	m.Epoch, m.Level, m.AutoRules, m.Rules = 2, ruleGroupsLevel, true, rulesOf(t, automatic, true)
	return m
}

func TestGroupsAndBans(t *testing.T) {
	m := mapWithRules(t, "app: game:1: q:")
	for _, step := range []struct {
		kind     Kind
		prefixes string
		nested   bool
		want     string // the rules with their groups, and the bans
	}{
		{ForbidRules, "app:cache: game:", false, "game:1:=0 q:=0 [{app:cache: false} {game: false}]"},
		{ForbidRules, "game:", true, "q:=0 [{app:cache: false} {game: true}]"},
		{AllowRules, "app:cache: game: unknown", false, "q:=0 []"},
		{GroupRules, "a q:", false, "a=1 q:=1 []"},
		{GroupRules, "b c", false, "a=1 b=2 c=2 q:=1 []"},
		{GroupRules, "c d", false, "a=1 b=2 c=2 d=2 q:=1 []"},
		{AddRules, "c e", false, "a=1 b=2 c=2 d=2 e=0 q:=1 []"},
		{RemoveRules, "a d", false, "b=1 c=1 e=0 q:=0 []"},
		{GroupRules, "e q:", false, "b=1 c=1 e=2 q:=2 []"},
		{GroupRules, "c e", false, "b=1 c=1 e=1 q:=1 []"},
		{ForbidRules, "q:", false, "b=1 c=1 e=1 q:=1 [{q: false}]"},
	} {
		c := Command{Kind: step.kind, Rules: rulesOf(t, step.prefixes, false), Nested: step.nested}
		c, _ = DecodeCommand(c.AppendTo(nil))
		next, refusal := Apply(m, c)
		got := ""
		for rule := range next.Rules.All() {
			got += fmt.Sprintf("%s=%d ", rule.Prefix, next.RuleGroup(rule.Prefix))
		}
		got += fmt.Sprint(next.Bans)
		if refusal != nil || got != step.want {
			t.Fatalf("%v %s: got %q and %v, want %q", step.kind, step.prefixes, got, refusal, step.want)
		}
		m, _ = Apply(next, c)
		if m.Epoch != next.Epoch {
			t.Errorf("repeating %v %s has changed the map", step.kind, step.prefixes)
		}
	}
}

func TestGroupsAndBansAreRefused(t *testing.T) {
	m := mapWithRules(t, "")
	for i := range ring.MaxRules {
		m.Bans = append(m.Bans, ring.Ban{Prefix: fmt.Sprint(i)})
	}
	wantRefusal := func(kind Kind, prefixes, want string) {
		t.Helper()
		_, refusal := Apply(m, Command{Kind: kind, Rules: rulesOf(t, prefixes, false)})
		if refusal == nil || !strings.Contains(refusal.Reason, want) {
			t.Errorf("%v %s: got %v, want %q", kind, prefixes, refusal, want)
		}
	}
	wantRefusal(ForbidRules, "a", "limit of 64")
	m.Level--
	for _, kind := range []Kind{GroupRules, ForbidRules, AllowRules} {
		wantRefusal(kind, "a b", "feature level 18")
	}
}
