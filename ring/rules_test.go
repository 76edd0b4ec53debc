package ring

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func rulesOf(t testing.TB, prefixes ...string) Rules {
	t.Helper()
	var list []Rule
	for _, prefix := range prefixes {
		list = append(list, Rule{Prefix: prefix, Slot: Slots - 1})
	}
	rules, err := NewRules(list...)
	if err != nil {
		t.Fatal(err)
	}
	return rules
}

func TestRulesPlaceOnlyUntaggedKeysWithTheirPrefix(t *testing.T) {
	ruled, hashed := Layout{Count: 64, Rules: rulesOf(t, "q:", "bull:mail:", "\xff\xff", "open{")}, Layout{Count: 64}
	for key, applies := range map[string]bool{
		"q:": true, "q:1": true, "bull:mail:id": true, "\xff\xff\x00": true, "q:{}": true, "open{x": true,
		"": false, "q": false, "q;": false, "bull:mai": false, "q:{a}": false, "{q:a}x": false, "open{x}": false,
	} {
		want := hashed.Locate([]byte(key))
		if applies {
			want = 63
		}
		if got := ruled.Locate([]byte(key)); got != want {
			t.Errorf("%q is in partition %d, want %d", key, got, want)
		}
	}
}

func TestInvalidRules(t *testing.T) {
	for want, list := range map[string][]Rule{
		"is empty":        {{}},
		"limit of 100":    {{Prefix: strings.Repeat("x", MaxPrefixBytes+1)}},
		"hash tag":        {{Prefix: "a{b}"}},
		`"a" and "a:b"`:   {{Prefix: "a:b"}, {Prefix: "b"}, {Prefix: "a"}},
		"65 rules exceed": make([]Rule, MaxRules+1),
		"slot 16384":      {{Prefix: "a", Slot: Slots}},
	} {
		if _, err := NewRules(list...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

func TestLargestLayoutFitsIntoASnapshot(t *testing.T) {
	var prefixes []string
	for i := range MaxRules {
		prefixes = append(prefixes, fmt.Sprintf("%0*d", MaxPrefixBytes, i))
	}
	bound, rules := strings.Repeat("k", MaxBoundBytes), rulesOf(t, prefixes...)
	l := Layout{Number: 1, Count: 2, Next: 2, From: bound, Until: bound, Rules: rules, NextRules: rules}
	encoded := l.AppendTo(nil)
	if decoded, ok := DecodeLayout(encoded); !ok || decoded != l || len(encoded) > min(maxLayoutBytes, 48<<10) {
		t.Errorf("a layout of %d bytes is too long, or was changed by its encoding", len(encoded))
	}
}

func FuzzRules(f *testing.F) {
	f.Add(rulesOf(f, "a:", "b", "c\xff").AppendTo(nil), []byte("b1"))
	f.Add([]byte{2, 0, 9, 0, 0}, []byte("{a}"))
	f.Fuzz(func(t *testing.T, encoded, key []byte) {
		rules, ok := DecodeRules(encoded)
		if !ok {
			return
		}
		if !slices.Equal(rules.AppendTo(nil), encoded) {
			t.Errorf("%v has two encodings", rules)
		}
		applies := func(r Rule) bool { return strings.HasPrefix(string(key), r.Prefix) && !HasTag(key) }
		if _, matches := rules.Match(key); matches != slices.ContainsFunc(slices.Collect(rules.All()), applies) {
			t.Errorf("Match(%q) is %v for %v", key, matches, rules)
		}
	})
}
