package blackbox

import (
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/sim/check"
)

// parsedReply decodes a reply whose lines end with semicolons.
func parsedReply(t *testing.T, lines string) reply.Value {
	t.Helper()
	v, rest, err := reply.Parse([]byte(strings.ReplaceAll(lines, ";", "\r\n")))
	if err != nil || len(rest) > 0 {
		t.Fatalf("%s is not one reply: %v", lines, err)
	}
	return v
}

// expectOnly requires violations of exactly one check, or none if the name is empty.
func expectOnly(t *testing.T, name string, violations []check.Violation) {
	t.Helper()
	other := func(v check.Violation) bool { return v.Check != name }
	if slices.ContainsFunc(violations, other) || (name != "" && len(violations) == 0) {
		t.Errorf("got the violations %v, want %q", violations, name)
	}
}
