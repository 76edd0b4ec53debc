package jobs

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
)

const (
	// returnLimit is the documented time within which an element returns.
	returnLimit = 15 * time.Second
	// A pop is near a fault if it began at most aftermath after the fault, or ended at most confirmationLag before it. The master
	// may still change that long after a fault.
	aftermath, confirmationLag = 5 * time.Second, time.Second
	// slowConfirmationLag allows for three lost messages, each of which is sent again after a second.
	slowConfirmationLag = confirmationLag + 3*time.Second
)

// history is what the clients have seen.
type history struct {
	*exempt.Tally
	queues     []string
	jobs       map[string]*job
	pushed     []*job // the jobs whose pushes were acknowledged
	received   int    // different jobs
	unanswered []lostPop
	readAt     time.Duration   // when the queues were last read
	stalls     []driver.Period // in which a push or pop waited, or the queues could not be read, for longer than returnLimit
}

// A pop is a command that takes up to count jobs from one of its queues.
type pop struct {
	command driver.Command
	queues  []string
	count   int
}

// A lostPop may have taken jobs without returning them.
type lostPop struct {
	pop
	driver.Period
}

type job struct {
	name, queue string
	deliveries  []delivery
	queuedAt    time.Duration   // the beginning of the last reading that found it
	absences    []driver.Period // in which it had not been received, and every reading missed it
	isAbsent    bool
}

// A delivery is a pop that has returned a job.
type delivery struct {
	driver.Period
	address string
}

func (h *history) notePop(p pop, r driver.Result, address string) {
	period := driver.Period{From: r.Began, To: r.Ended}
	if r.Outcome == driver.Unknown {
		h.unanswered = append(h.unanswered, lostPop{p, period})
	}
	h.noteWrite(r)
	for _, j := range h.jobsIn(r.Value) {
		if len(j.deliveries) == 0 {
			h.received++
		}
		j.deliveries = append(j.deliveries, delivery{period, address})
	}
}

func (h *history) noteWrite(r driver.Result) {
	if r.OK() {
		h.noteWait(driver.Period{From: r.Began, To: r.Ended})
	}
}

// noteWait takes a period in which a client waited for the queues.
func (h *history) noteWait(p driver.Period) {
	if p.Length() > returnLimit {
		h.stalls = append(h.stalls, p)
	}
}

// lastStall returns the end of the last stall that overlaps a period, or zero.
func (h *history) lastStall(p driver.Period) (last time.Duration) {
	for _, stall := range h.stalls {
		if stall.From < p.To && stall.To > p.From {
			last = max(last, stall.To)
		}
	}
	return last
}

// noteReading takes a reading of the queues that began after the job was acknowledged, and reports whether the job is missing.
func (j *job) noteReading(read driver.Period, isQueued bool) bool {
	wasAbsent := j.isAbsent
	j.isAbsent = !isQueued && len(j.deliveries) == 0
	if j.isAbsent && wasAbsent {
		j.absences[len(j.absences)-1].To = read.From
	} else if j.isAbsent {
		j.absences = append(j.absences, driver.Period{From: read.To, To: read.To})
	}
	return j.isAbsent
}

func (j *job) lost() check.Violation {
	since := j.absences[len(j.absences)-1].From
	return driver.NewViolation(check.JobsKept, since, "job %s was acknowledged, but is neither received nor queued", j.name)
}

// check finds the jobs that returned late, or that returned without a reason.
func (h *history) check(faults driver.Faults, c driver.Conditions) (violations []check.Violation) {
	for _, j := range h.pushed {
		for _, absence := range j.absences {
			shortened := driver.Period{From: absence.From, To: absence.To - min(faults.ClockError(absence), returnLimit)}
			if h.isTooLong(j.queue, absence, faults) && !h.Excuses(exempt.WrongClocks, !h.isTooLong(j.queue, shortened, faults)) {
				violations = append(violations, driver.NewViolation(check.JobsKept, absence.To,
					"job %s was neither received nor queued for %v, although a healthy majority existed", j.name, absence.Length()))
			}
		}
		for _, d := range j.deliveries {
			if j.wasSeenAfter(d) && (c.Planned || !h.mayRepeat(d, faults, c)) {
				violations = append(violations, driver.NewViolation(check.JobsNotRepeated, d.To,
					"job %s was received from %s, and returned to its queue although no fault was near", j.name, d.address))
			}
		}
	}
	return violations
}

// isTooLong reports whether a job of a queue must have returned during an absence. Between two readings, the job may have
// returned and been lost again, to another fault or to another unanswered pop. Each only restarts the time limit, and a pop does so
// only for as many jobs as it can take.
func (h *history) isTooLong(queue string, absence driver.Period, faults driver.Faults) bool {
	for due := absence.From + returnLimit; due < absence.To; {
		whole, later := driver.Period{From: absence.From, To: due}, driver.Period{From: absence.From + aftermath, To: due}
		restart := lastDisturbance(faults, whole)
		if taken, last := h.lostPops(queue, later); taken >= h.countAbsent(queue, whole) {
			restart = max(restart, last)
		}
		if !h.Excuses(exempt.JobLostAgain, restart+returnLimit > due) {
			restart = h.lastStall(whole)
			if !h.Excuses(exempt.StalledQueues, restart+returnLimit > due) {
				return true
			}
		}
		due = restart + returnLimit
	}
	return false
}

// lastDisturbance returns until when the faults of a period can have taken a job again, or have kept it from returning.
func lastDisturbance(faults driver.Faults, p driver.Period) (last time.Duration) {
	stable := faults.StablePeriods(p.To)
	if len(stable) == 0 || stable[len(stable)-1].To < p.To {
		return p.To
	}
	if !faults.KeepMajority(p) {
		last = stable[len(stable)-1].From + aftermath
	}
	later := driver.Period{From: p.From + aftermath, To: p.To}
	for _, f := range faults.List {
		for _, at := range []time.Duration{f.From, f.To} {
			if later.Contains(at) {
				last = max(last, at+aftermath)
			}
		}
	}
	return last
}

// lostPops returns how many jobs the unanswered pops of a period can have taken from a queue, and when the last such pop ended.
func (h *history) lostPops(queue string, during driver.Period) (jobs int, last time.Duration) {
	for _, p := range h.unanswered {
		if slices.Contains(p.queues, queue) && p.Within(during).Length() >= 0 {
			jobs += p.count
			last = max(last, p.To)
		}
	}
	return jobs, last
}

// countAbsent returns how many jobs of a queue vanished at the beginning of a period, and were absent until its end.
func (h *history) countAbsent(queue string, p driver.Period) (jobs int) {
	matches := func(absence driver.Period) bool { return absence.From == p.From && absence.To > p.To }
	for _, j := range h.pushed {
		if j.queue == queue && slices.ContainsFunc(j.absences, matches) {
			jobs++
		}
	}
	return jobs
}

// mayRepeat reports whether a job may return after a delivery.
func (h *history) mayRepeat(d delivery, faults driver.Faults, c driver.Conditions) bool {
	return h.Excuses(exempt.JobNearFault, d.isNear(faults, confirmationLag)) ||
		h.Excuses(exempt.SlowConfirmation, (c.Busy || c.Throttled) && d.isNear(faults, slowConfirmationLag))
}

// isNear reports whether a fault can have stopped the confirmation of a delivery, which may take as long as lag. A node that stays
// down or cut off takes no further jobs with it.
func (d delivery) isNear(faults driver.Faults, lag time.Duration) bool {
	near := driver.Period{From: d.From - aftermath, To: d.To + lag}
	deposes := func(h driver.Handover) bool { return h.Forced && h.Within(near).Length() >= 0 }
	return slices.ContainsFunc(faults.Handovers, deposes) || slices.ContainsFunc(faults.During(near), func(f driver.Fault) bool {
		switch {
		case f.Effect == driver.Election || (f.Exemption != nil && f.Exemption != exempt.WideFault):
			return false
		case f.Effect == driver.Down || f.Effect == driver.CutOff:
			return near.Contains(f.From) || near.Contains(f.To)
		}
		return true
	})
}

// wasSeenAfter reports whether a job was certainly in its queue again after a delivery.
func (j *job) wasSeenAfter(d delivery) bool {
	return j.queuedAt > d.To || slices.ContainsFunc(j.deliveries, func(later delivery) bool { return later.From > d.To })
}
