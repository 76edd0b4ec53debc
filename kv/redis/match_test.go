package redis

import (
	"strings"
	"testing"
)

func TestMatches(t *testing.T) {
	for _, match := range []struct {
		pattern, key string
		want         bool
	}{
		{"*", "", true}, {"**", "abc", true}, {"", "", true}, {"", "a", false},
		{"h?llo", "hello", true}, {"h?llo", "hllo", false}, {"h*llo", "heeeello", true},
		{"h[ae]llo", "hallo", true}, {"h[ae]llo", "hillo", false}, {"h[^e]llo", "hallo", true},
		{"h[^e]llo", "hello", false}, {"h[a-b]llo", "hbllo", true}, {"h[b-a]llo", "hbllo", true},
		{"h[a-b]llo", "hcllo", false}, {"[a-]", "]", true}, {"[]a]", "a", false}, {"[]a]", "]", false},
		{`\*`, "*", true}, {`\*`, "a", false}, {`a\`, `a\`, true}, {`[\]]`, "]", true}, {`[\a-c]`, "b", false},
		{"[abc", "b", true}, {"[abc", "d", false}, {"[", "[", false}, {"a[", "a", false}, {"[^", "x", true},
		{"*a*b", "xaxxb", true}, {"*a*b", "xaxxbc", false}, {"a*b*c", "abbc", true}, {"*ab", "aab", true},
		{"a*", "b", false}, {"a", "ab", false}, {"?", "", false}, {"*?", "a", true}, {"*?", "", false},
		{"[^a]*", "ba", true}, {"\x00*", "\x00\xff", true}, {"[\x80-\xff]", "\xc3", true}, {"-", "-", true},
	} {
		if got := Match([]byte(match.pattern), match.key); got != match.want {
			t.Errorf("Match(%q, %q) = %v", match.pattern, match.key, got)
		}
	}
}

// matchesPlainly is the naive reference for Match: it tries every length for each star.
func matchesPlainly(pattern []byte, key string) bool {
	if len(pattern) == 0 {
		return key == ""
	}
	if pattern[0] == '*' {
		return matchesPlainly(pattern[1:], key) || (key != "" && matchesPlainly(pattern, key[1:]))
	}
	if key == "" {
		return false
	}
	ok, next := matchOne(pattern, 0, key[0])
	return ok && matchesPlainly(pattern[next:], key[1:])
}

func FuzzMatches(f *testing.F) {
	f.Add([]byte("a*b[^c-e]?\\*"), "abxbfz*")
	f.Add([]byte("[a"), "a")
	f.Fuzz(func(t *testing.T, pattern []byte, key string) {
		if len(pattern) > 12 || len(key) > 12 {
			return // the reference would take exponential time
		}
		want := matchesPlainly(pattern, key)
		if got := Match(pattern, key); got != want {
			t.Errorf("Match(%q, %q) = %v", pattern, key, got)
		}
		if want && !strings.HasPrefix(key, MatchPrefix(pattern)) {
			t.Errorf("%q matches %q and does not begin with %q", key, pattern, MatchPrefix(pattern))
		}
	})
}

func TestCovers(t *testing.T) {
	for _, c := range []struct {
		pattern, narrower string
		want              bool
	}{
		{"a:*", "a:*", true}, {"a:*", "a:b", true}, {"a:*", "a:*b?[cd]", true}, {"a:*", "a:", true}, {"*:a:*", "0:a:b*", true},
		{"a:*", "a*", false}, {"a:*", "a?b", false}, {"a:*", "*", false}, {"a:*", "", false}, {"a*b", "a*", false},
		{"?", "[ab]", true}, {"?", "*", false}, {"?", `\*`, true}, {"[ab]*", "[ab]c", true}, {"[ab]", "?", false}, {"[ab]", `\a`, true},
		{`\*`, "*", false}, {`\?`, "?", false}, {"*]", "[a]", false}, {"*a*", "[^a]", false}, {`*\**`, "a*", false},
	} {
		if got := Covers([]byte(c.pattern), []byte(c.narrower)); got != c.want {
			t.Errorf("Covers(%q, %q) = %v", c.pattern, c.narrower, got)
		}
	}
}

func FuzzCovers(f *testing.F) {
	f.Add([]byte("a*[b-d]?\\*"), []byte("a?*c[xy]\\*"), "abcx*")
	f.Add([]byte("*[a-"), []byte("[a-"), "-")
	f.Fuzz(func(t *testing.T, pattern, narrower []byte, key string) {
		if Covers(pattern, narrower) && Match(narrower, key) && !Match(pattern, key) {
			t.Errorf("%q covers %q, but does not match %q", pattern, narrower, key)
		}
	})
}
