package waits

import "slices"

// A Reason says what a request waits for. The numbers are not stable, so messages and metrics use [Reason.String].
type Reason uint8

// Reasons is the number of reasons.
const Reasons = endOfFrontEnd

// A description explains a reason to an operator.
type description struct {
	name   string
	awaits string
	remedy string
}

var descriptions = slices.Concat(replicaReasons[:], routerReasons[endOfReplica:], frontEndReasons[endOfRouter:])

// String returns the name of the reason, as in the label of a metric.
func (r Reason) String() string { return descriptions[r].name }

// Awaits returns the words that complete the sentence "Commands wait for …".
func (r Reason) Awaits() string { return descriptions[r].awaits }

// Remedy returns a sentence that tells an operator what to do if such waits last.
func (r Reason) Remedy() string { return descriptions[r].remedy }

// Layer returns where requests wait for the reason: "replica", "router" or "frontend".
func (r Reason) Layer() string {
	switch {
	case r < endOfReplica:
		return "replica"
	case r < endOfRouter:
		return "router"
	}
	return "frontend"
}

// Parse is the inverse of [Reason.String]. It reports false for an unknown name, such as a reason of a later release.
func Parse(name string) (Reason, bool) {
	i := slices.IndexFunc(descriptions, func(d description) bool { return d.name == name })
	return Reason(max(i, 0)), i >= 0
}
