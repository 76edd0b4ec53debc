package expiry

import (
	"math"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// The checks of expiry. The rules are in the section "Expiry" of docs/start/guarantees.md.
const (
	// ExpiredStaysAbsent requires that a key or field does not return once a client has seen it expire.
	ExpiredStaysAbsent = "expired-stays-absent"
	// ExpiryIsPunctual requires that keys and fields expire at their deadline, within the error of the clocks.
	ExpiryIsPunctual = "expiry-is-punctual"
)

// never is an unreachable deadline. It is small enough that adding a tolerance does not overflow.
const never = time.Duration(math.MaxInt64 / 2)

// An expiryDeadline bounds a deadline, in the time of the run.
type expiryDeadline struct{ earliest, latest time.Duration }

// An expiryHistory is the life of a key or field after its acknowledged creation.
type expiryHistory struct {
	key       string
	createdAt time.Duration // when its first command was sent
	deadline  expiryDeadline
	// createdInSteps is set if the subject existed without a TTL at first, which a session may still see.
	createdInSteps bool
	// extension is the command that tried to change the deadline to extended, if there was one. Its outcome is Rejected
	// if the subject had already expired.
	extension driver.Timing
	extended  expiryDeadline
	sightings []expirySighting
}

// An expirySighting is a command that has found the key or field present or absent.
type expirySighting struct {
	driver.Timing
	text    string
	present bool
	// inSession is set if the command may have missed recent writes (docs/start/guarantees.md#sessions).
	inSession bool
	hasTTL    bool
	ttl       time.Duration // negative for none
}

func (h *expiryHistory) check(faults driver.Faults, tally *exempt.Tally) (violations []check.Violation) {
	for _, s := range h.sightings {
		for _, earlier := range h.sightings {
			if s.present && !earlier.present && !s.inSession && !earlier.inSession && earlier.Precedes(s.Timing) {
				return []check.Violation{driver.NewViolation(ExpiredStaysAbsent, s.Ended,
					"%s found %s present, although %s had found it expired at %v", s.text, h.key, earlier.text, earlier.Ended)}
			}
		}
	}
	for _, s := range h.sightings {
		problem, d := h.problemOf(s, 0), h.deadlineFor(s)
		if problem == "" {
			continue
		}
		clockError := faults.ClockError(driver.Period{From: h.createdAt, To: s.Ended})
		if !tally.Excuses(exempt.WrongClocks, h.problemOf(s, clockError) == "") {
			return []check.Violation{driver.NewViolation(ExpiryIsPunctual, s.Ended,
				"%s, which began at %v, found %s %s; its deadline was between %v and %v", s.text, s.Began, h.key, problem, d.earliest, d.latest)}
		}
	}
	return nil
}

// deadlineFor bounds the deadline that decides what a sighting finds.
func (h *expiryHistory) deadlineFor(s expirySighting) expiryDeadline {
	switch {
	case !h.extension.MayHaveRun() || s.Timing == h.extension || s.Precedes(h.extension):
		return h.deadline
	case h.extension.Outcome == driver.Unknown:
		return expiryDeadline{min(h.deadline.earliest, h.extended.earliest), never}
	}
	// The extension has found the key, so it was present until then.
	return expiryDeadline{h.extended.earliest, max(h.deadline.latest, h.extended.latest)}
}

func (h *expiryHistory) problemOf(s expirySighting, clockError time.Duration) string {
	const tolerance = time.Millisecond // keys expire "to the millisecond"
	d := h.deadlineFor(s)
	d.earliest, d.latest = d.earliest-tolerance-clockError, d.latest+tolerance+clockError
	showsDeadline := s.hasTTL && !h.extension.MayHaveRun() && !s.inSession
	mayPrecedeTTL := h.createdInSteps && (!s.hasTTL || s.ttl < 0)
	switch {
	case s.present && s.Began > d.latest && !s.inSession:
		return "present"
	case s.present && s.Began > d.latest && !mayPrecedeTTL:
		return "present in a session"
	case !s.present && s.Ended < d.earliest && !s.inSession:
		return "absent"
	case showsDeadline && (s.ttl < 0 || s.Began+s.ttl > d.latest+tolerance || s.Ended+s.ttl < d.earliest-tolerance):
		return "with a TTL of " + s.ttl.String()
	}
	return ""
}
