package driver

import (
	"cmp"
	"slices"
	"time"
)

// Calm lists the periods in which nothing could delay a message for long. Some guarantees hold only then.
type Calm []Period

// AlwaysCalm describes a run without faults.
var AlwaysCalm = Calm{{-Endless, Endless}}

// Covers reports whether it was calm from one time to another.
func (c Calm) Covers(from, to time.Duration) bool {
	return slices.ContainsFunc(c, func(p Period) bool { return p.From <= from && to < p.To })
}

// CalmPeriods may be called once the faults have ended.
func (r *run) CalmPeriods() Calm {
	switch {
	case r.Conditions.Calm:
		return AlwaysCalm
	case r.Conditions.CalmBetweenFaults:
		return r.InjectedFaults().calm()
	}
	return nil
}

// calm returns the periods before, between and after the faults, without the time that a cluster may take to recover.
func (f Faults) calm() (periods Calm) {
	from := -Endless
	for _, one := range slices.SortedFunc(slices.Values(f.List), func(a, b Fault) int { return cmp.Compare(a.From, b.From) }) {
		if from < one.From {
			periods = append(periods, Period{from, one.From})
		}
		if one.To == Endless {
			return periods
		}
		from = max(from, one.To+ServiceTime)
		if one.Silent { // TCP's backoff can take as long as the fault has lasted
			from = max(from, one.To+one.Length())
		}
	}
	return append(periods, Period{from, Endless})
}
