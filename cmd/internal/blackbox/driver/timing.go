package driver

import "time"

// A Timing is what a client knows about whether and when a command took effect.
type Timing struct {
	Outcome      Outcome
	Began, Ended time.Duration
	// Position orders the commands of one pipeline, transaction or script. Only such commands share the same Began.
	Position int
}

// TimingOf returns the timing of a result, given the command's position among the commands that were sent together.
func TimingOf(r Result, position int) Timing {
	return Timing{Outcome: r.Outcome, Began: r.Began, Ended: r.Ended, Position: position}
}

// OK reports whether the command succeeded.
func (t Timing) OK() bool { return t.Outcome == Succeeded }

// MayHaveRun reports whether the command took effect or may still do so.
func (t Timing) MayHaveRun() bool { return t.Outcome == Succeeded || t.Outcome == Unknown }

// Precedes reports whether t certainly took effect before u.
func (t Timing) Precedes(u Timing) bool {
	sentEarlier := t.Began == u.Began && t.Position < u.Position
	return t.OK() && (t.Ended < u.Began || sentEarlier)
}
