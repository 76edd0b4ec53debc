// Package permission checks the history of one restricted user against the guarantees of docs/operate/users.md.
//
// A node that is cut off keeps its old rules, so any of several versions of the user may apply to a command. The
// candidates begin with the newest version that the node was known to enforce when the command was sent. They end with
// the last version that had been sent when the reply arrived. At least one candidate must explain the reply.
package permission

import (
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/sim/check"
)

// The checks of this package.
const (
	// Enforced requires that nothing runs, takes effect or is revealed that the user's rules forbid.
	Enforced = "permissions-enforced"
	// Granted requires that nothing is denied that the user's rules permit.
	Granted = "permissions-granted"
	// DenialsHarmless requires that a command that was denied or refused has no effect.
	DenialsHarmless = "denials-have-no-effect"
	// Spread requires that every node of a healed cluster has the latest version of each user.
	Spread = "users-spread"
)

// Rights is a set of permissions, such as a command, a kind of access to some keys, or a password.
type Rights []string

// A Version is the result of one ACL SETUSER or ACL DELUSER.
type Version struct {
	Command string
	Sent    time.Duration
	// Selectors are alternatives. A user that does not exist has none.
	Selectors []Rights
}

// A Sighting shows that a node enforces a version, or a later one, from some time on.
type Sighting struct {
	Node    string // empty stands for all nodes
	At      time.Duration
	Version int // an index into the versions
}

// A Verdict is how a node answered an attempt.
type Verdict uint8

// The verdicts.
const (
	Allowed Verdict = iota
	Denied
	Refused // it has no effect, for a reason other than the user's rules
	Unknown // it may run at any later time
)

// An Attempt is a command, a login, or the use of a subscription or another wait that began earlier.
type Attempt struct {
	Text         string
	Node         string
	Began, Ended time.Duration
	// Needs has one set of rights for each command. A single selector must grant all rights of a set.
	Needs   []Rights
	Verdict Verdict
	// TookEffect is set if another client has seen a key or a message of the attempt.
	TookEffect bool
}

// A History has all versions of one user name, and the attempts to use it. In the first version, the user does not
// exist yet. The versions took effect in order, if at all.
type History struct {
	Versions  []Version
	Sightings []Sighting
	Attempts  []*Attempt
	// Final has the version that each node reported after the faults, once it had time to catch up. The version is zero
	// if the node did not have the user. Final is empty if the outcome of the last change is unknown.
	Final []Sighting
}

// Check returns the violations in a history.
func Check(h *History) (violations []check.Violation) {
	for _, a := range h.Attempts {
		candidates := h.candidates(a)
		permits := func(v Version) bool { return v.permits(a.Needs) }
		forbids := func(v Version) bool { return !v.permits(a.Needs) }
		var rule, problem string
		switch {
		case a.TookEffect && (a.Verdict == Denied || a.Verdict == Refused):
			rule, problem = DenialsHarmless, "took effect, although it returned an error"
		case (a.TookEffect || a.Verdict == Allowed) && !slices.ContainsFunc(candidates, permits):
			rule, problem = Enforced, "was allowed, although the rules forbid it"
		case a.Verdict == Denied && !slices.ContainsFunc(candidates, forbids):
			rule, problem = Granted, "was denied, although the rules permit it"
		default:
			continue
		}
		text := fmt.Sprintf("%s, sent to %s at %v, %s\n  it needs %q", a.Text, a.Node, a.Began, problem, a.Needs)
		for _, v := range candidates {
			text += fmt.Sprintf("\n  since %s at %v, the user has %q", v.Command, v.Sent, v.Selectors)
		}
		violations = append(violations, check.Violation{Check: rule, At: a.Ended, Text: text})
	}
	for _, s := range h.Final {
		if s.Version != h.Last() {
			text := fmt.Sprintf("%s still has the user as it was after %s, and not as after %s",
				s.Node, h.Versions[s.Version].Command, h.Versions[len(h.Versions)-1].Command)
			violations = append(violations, check.Violation{Check: Spread, At: s.At, Text: text})
		}
	}
	return violations
}

// Last returns the index of the last version, or zero if that version has deleted the user.
func (h *History) Last() int {
	if last := len(h.Versions) - 1; h.Versions[last].Selectors != nil {
		return last
	}
	return 0
}

// candidates returns the versions of the user that may have applied to an attempt.
func (h *History) candidates(a *Attempt) []Version {
	oldest, end := 0, len(h.Versions)
	for _, s := range h.Sightings {
		if s.At < a.Began && (s.Node == "" || s.Node == a.Node) {
			oldest = max(oldest, s.Version)
		}
	}
	for a.Verdict != Unknown && h.Versions[end-1].Sent > a.Ended {
		end--
	}
	return h.Versions[min(oldest, end-1):end]
}

func (v Version) permits(needs []Rights) bool {
	for _, need := range needs {
		grants := func(selector Rights) bool {
			return !slices.ContainsFunc(need, func(right string) bool { return !slices.Contains(selector, right) })
		}
		if !slices.ContainsFunc(v.Selectors, grants) {
			return false
		}
	}
	return true
}
