package functions

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/sim/check"
)

// LibrariesLinearizable requires that function calls and changes of function libraries are linearizable.
const LibrariesLinearizable = "libraries-linearizable"

const libraries = 2

// A state has the version of each library. Every text has its own version, and an absent library has version zero.
type state [libraries]int

// An action is what a command means to the model.
type action uint8

const (
	call    action = iota // it returns the version of one library
	list                  // it returns all versions
	count                 // it returns the number of libraries
	inert                 // it succeeds, and neither reads nor changes libraries
	invalid               // it fails and changes nothing
	add                   // it adds libraries, unless one of them exists
	replace               // it adds or replaces libraries
	reset                 // it replaces all libraries
	remove                // it removes one library
)

// A step is one command and its reply.
type step struct {
	name     string // for violations
	action   action
	library  int   // for call and remove
	versions state // what a change brings, or what list has returned
	number   int   // what call or count has returned
	failed   bool
}

// apply runs a step, and reports whether its reply is possible. A cluster client sends a change to every master, so a change that
// repeats an earlier change may succeed without an effect.
func (s *state) apply(step step) bool {
	switch step.action {
	case call:
		return step.number == s[step.library]
	case list:
		return step.versions == *s
	case count:
		return step.number == len(slices.DeleteFunc(slices.Clone(s[:]), func(version int) bool { return version == 0 }))
	case invalid:
		return step.failed
	case remove:
		existed := s[step.library] != 0
		s[step.library] = 0
		return !step.failed || !existed
	case reset:
		*s = step.versions
	case add, replace:
		next, collides, repeats := *s, false, false
		for library, version := range step.versions {
			if version == 0 {
				continue
			}
			exists := step.action == add && s[library] != 0
			collides, repeats = collides || (exists && s[library] != version), repeats || exists
			next[library] = version
		}
		if collides || (repeats && step.failed) {
			return step.failed
		}
		*s = next
	}
	return !step.failed
}

func (s step) changes() bool { return s.action >= add }

func (s step) String() string {
	switch {
	case s.action == call:
		return fmt.Sprintf("%s found version %d of library %d", s.name, s.number, s.library)
	case s.action == count:
		return fmt.Sprintf("%s counted %d libraries", s.name, s.number)
	case s.action == list:
		return fmt.Sprintf("%s returned the versions %v", s.name, s.versions)
	case s.action == remove:
		return fmt.Sprintf("%s of library %d (failed: %t)", s.name, s.library, s.failed)
	}
	return fmt.Sprintf("%s with the versions %v (failed: %t)", s.name, s.versions, s.failed)
}

// A group is a list of steps that took effect together.
type group struct {
	client string
	// session names the connection, whose groups must take effect in order. It is zero if the outcome is unknown.
	session      int
	steps        []step
	began, ended time.Duration
	// mayBeStale is set for a read at a replica port, which is ordered only within its session.
	mayBeStale bool
}

func (g group) isUnknown() bool { return g.session == 0 }

func (g group) changes() bool { return slices.ContainsFunc(g.steps, step.changes) }

func (g group) after(s state) (state, bool) {
	for _, step := range g.steps {
		if !s.apply(step) && !g.isUnknown() {
			return s, false
		}
	}
	return s, true
}

func (g group) String() string {
	var steps []string
	for _, s := range g.steps {
		steps = append(steps, s.String())
	}
	outcome := fmt.Sprint("to ", g.ended)
	if g.isUnknown() {
		outcome = "with an unknown outcome"
	}
	return fmt.Sprintf("%s from %v %s: %s", g.client, g.began, outcome, strings.Join(steps, "; "))
}

// checkOrder reports the first reply that no order of the groups explains. The search may give up undecided.
func checkOrder(history []group) (violations []check.Violation, decided bool) {
	const shownChanges = 6
	var groups []driver.Group[state]
	for _, g := range history {
		searched := driver.Group[state]{
			Began: g.began, Ended: g.ended, Unknown: g.isUnknown(), Session: g.session, ReadOnly: !g.changes(), After: g.after,
		}
		if g.mayBeStale {
			searched.Began = 0
		}
		groups = append(groups, searched)
	}
	index, decided := driver.FindUnexplained(groups)
	if index < 0 {
		return nil, decided
	}
	unexplained := history[index]
	var changes []string
	for _, g := range history {
		if g.changes() && g.began < unexplained.ended {
			changes = append(changes, g.String())
		}
	}
	return []check.Violation{driver.NewViolation(LibrariesLinearizable, unexplained.ended,
		"no order of the commands explains a reply\n  %s\nafter these changes:\n  %s",
		unexplained, strings.Join(changes[max(len(changes)-shownChanges, 0):], "\n  "))}, true
}
