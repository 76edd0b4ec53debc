package driver

import "time"

// A Timing is what a client knows about whether and when a command took effect.
type Timing struct {
	Outcome      Outcome
	Began, Ended time.Duration
	// Position orders the commands of one pipeline, transaction or script. Only those begin at the same time.
	Position int
}

func TimingOf(r Result, position int) Timing {
	return Timing{Outcome: r.Outcome, Began: r.Began, Ended: r.Ended, Position: position}
}

func (t Timing) OK() bool         { return t.Outcome == Succeeded }
func (t Timing) MayHaveRun() bool { return t.Outcome == Succeeded || t.Outcome == Unknown }

// Precedes reports whether t has certainly taken effect before u can.
func (t Timing) Precedes(u Timing) bool {
	sentEarlier := t.Began == u.Began && t.Position < u.Position
	return t.OK() && (t.Ended < u.Began || sentEarlier)
}
