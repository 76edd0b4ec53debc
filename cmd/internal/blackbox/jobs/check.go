package jobs

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/sim/check"
)

const (
	// returnLimit is the documented time within which an element returns.
	returnLimit = 15 * time.Second
	// A pop is near a fault if it began at most aftermath after the fault, or ended at most confirmationLag before it. The master
	// may still change that long after a fault.
	aftermath, confirmationLag = 5 * time.Second, time.Second
)

// history is what the clients have seen.
type history struct {
	queues     []string
	jobs       map[string]*job
	pushed     []*job          // the jobs whose pushes were acknowledged
	received   int             // different jobs
	unanswered []driver.Period // the pops that may have taken a job without returning it
}

type job struct {
	name       string
	deliveries []delivery
	queuedAt   time.Duration   // the beginning of the last reading that found it
	absences   []driver.Period // in which it had not been received, and every reading missed it
	isAbsent   bool
}

// A delivery is a pop that has returned a job.
type delivery struct {
	driver.Period
	address string
}

func (h *history) notePop(r driver.Result, address string) {
	period := driver.Period{From: r.Began, To: r.Ended}
	if r.Outcome == driver.Unknown {
		h.unanswered = append(h.unanswered, period)
	}
	for _, j := range h.jobsIn(r.Value) {
		if len(j.deliveries) == 0 {
			h.received++
		}
		j.deliveries = append(j.deliveries, delivery{period, address})
	}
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
			if !c.WrongClocks && h.isTooLong(absence, faults) {
				violations = append(violations, driver.NewViolation(check.JobsKept, absence.To,
					"job %s was neither received nor queued for %v, although a healthy majority existed", j.name, absence.Length()))
			}
		}
		for _, d := range j.deliveries {
			if j.wasSeenAfter(d) && (c.Planned || !d.isNear(faults)) {
				violations = append(violations, driver.NewViolation(check.JobsNotRepeated, d.To,
					"job %s was received from %s, and returned to its queue although no fault was near", j.name, d.address))
			}
		}
	}
	return violations
}

// isTooLong reports whether a job must have returned during an absence. After another fault or another unanswered pop, it may
// have returned and been lost again between two readings.
func (h *history) isTooLong(absence driver.Period, faults driver.Faults) bool {
	if absence.Length() <= returnLimit {
		return false
	}
	absence.To = absence.From + returnLimit
	later := driver.Period{From: absence.From + aftermath, To: absence.To}
	changes := func(f driver.Fault) bool { return later.Contains(f.From) || later.Contains(f.To) }
	overlaps := func(pop driver.Period) bool { return pop.Within(later).Length() >= 0 }
	return faults.KeepMajority(absence) && !slices.ContainsFunc(faults.List, changes) && !slices.ContainsFunc(h.unanswered, overlaps)
}

func (d delivery) isNear(faults driver.Faults) bool {
	isFailure := func(f driver.Fault) bool { return f.Effect != driver.Election }
	return slices.ContainsFunc(faults.During(driver.Period{From: d.From - aftermath, To: d.To + confirmationLag}), isFailure)
}

// wasSeenAfter reports whether a job was certainly in its queue again after a delivery.
func (j *job) wasSeenAfter(d delivery) bool {
	return j.queuedAt > d.To || slices.ContainsFunc(j.deliveries, func(later delivery) bool { return later.From > d.To })
}
