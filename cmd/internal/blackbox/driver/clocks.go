package driver

import "time"

// A ClockSample has the largest errors among the clocks of all nodes, for a period.
type ClockSample struct {
	Period
	// Ahead and Behind are the errors of the wall clocks. Neither is negative.
	Ahead, Behind time.Duration
	// Drift is the fraction by which the fastest clock runs fast.
	Drift float64
}

// ClockFaults is like InjectedFaults for a caller that needs only [Faults.Clocks].
func (r *run) ClockFaults() Faults {
	if !r.Conditions.WrongClocks {
		return Faults{}
	}
	return r.InjectedFaults()
}

// ClockError returns how far apart two readings of the cluster's time may be in a period, apart from the time that has really
// passed. It is zero if all clocks are right.
func (f Faults) ClockError(p Period) time.Duration {
	// A leader trusts a clock that has jumped only after a minute. A time that is ahead then advances at half speed.
	const distrust = time.Minute
	var ahead, behind time.Duration
	for _, s := range f.Clocks {
		if s.From <= p.To && p.From-s.To <= distrust+2*s.Ahead {
			ahead, behind = max(ahead, s.Ahead), max(behind, s.Behind)
		}
	}
	return ahead + behind
}

// ClockGain returns how much more time than really passed the timers of a node may have counted in a period.
func (f Faults) ClockGain(p Period) time.Duration {
	drift := 0.0
	for _, s := range f.Clocks {
		if s.overlaps(p) {
			drift = max(drift, s.Drift)
		}
	}
	return time.Duration(drift * float64(p.Length()))
}
