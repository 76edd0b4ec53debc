package permission

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestCheck(t *testing.T) {
	// The user may read from time 10 on. A revocation is sent at 30, and node a enforces it from 40 on.
	versions := []Version{{}, {Sent: 10, Selectors: []Rights{{"get", "x"}, {"set", "y"}}}, {Sent: 30, Selectors: []Rights{{"get"}}}}
	sightings := []Sighting{{At: 20, Version: 1}, {Node: "a", At: 40, Version: 2}}
	getX := Rights{"get", "x"}
	for _, c := range []struct {
		name, want, node string
		began            time.Duration
		needs            Rights
		verdict          Verdict
		tookEffect       bool
	}{
		{"permitted", "", "a", 25, getX, Allowed, true},
		{"allowed during the revocation", "", "a", 35, getX, Allowed, true},
		{"denied during the revocation", "", "a", 35, getX, Denied, false},
		{"allowed at a node that is cut off", "", "b", 45, getX, Allowed, true},
		{"unknown before the grant", "", "a", 5, getX, Unknown, true},
		{"before the grant", Enforced, "a", 5, getX, Allowed, false},
		{"after the revocation", Enforced, "a", 45, getX, Allowed, false},
		{"unknown after the revocation", Enforced, "a", 45, getX, Unknown, true},
		{"rights of two selectors", Enforced, "a", 25, Rights{"get", "y"}, Allowed, false},
		{"denied after the grant", Granted, "b", 25, getX, Denied, false},
		{"effect of a denial", DenialsHarmless, "a", 45, getX, Denied, true},
		{"effect of a refusal", DenialsHarmless, "a", 25, getX, Refused, true},
	} {
		attempt := &Attempt{Node: c.node, Began: c.began, Ended: c.began + 1, Needs: []Rights{c.needs}, Verdict: c.verdict, TookEffect: c.tookEffect}
		h := &History{Versions: versions, Sightings: sightings, Attempts: []*Attempt{attempt}}
		var got []string
		for _, v := range Check(h) {
			got = append(got, v.Check)
		}
		if strings.Join(slices.Compact(got), " ") != c.want {
			t.Errorf("%s: got %v, want %q", c.name, Check(h), c.want)
		}
	}
}

func TestNodeThatMissesTheLastChange(t *testing.T) {
	created, deleted := Version{Selectors: []Rights{{"get"}}}, Version{}
	for _, c := range []struct {
		versions []Version
		shown    int
		fails    bool
	}{
		{[]Version{{}, created}, 1, false},
		{[]Version{{}, created, deleted}, 0, false},
		{[]Version{{}, created}, 0, true},
		{[]Version{{}, created, created}, 1, true},
		{[]Version{{}, created, deleted}, 1, true},
	} {
		got := Check(&History{Versions: c.versions, Final: []Sighting{{Version: c.shown}}})
		if fails := len(got) == 1 && got[0].Check == Spread; fails != c.fails {
			t.Errorf("version %d of %v: got %v", c.shown, c.versions, got)
		}
	}
}
