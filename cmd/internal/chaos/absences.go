package chaos

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/plan"
)

// absence is the kind of [Fault] that stands for a node in [plan.Plan.Absent].
const absence plan.FaultKind = "absence"

// recoveryWait is how long a lasting fault waits for the nodes to recover from the faults that have just ended.
const recoveryWait = 3 * time.Second

// injectLastingFaults schedules the plan's absences for one of its lasting periods.
func (r *run) injectLastingFaults(period plan.Period) {
	r.after(period.From-r.now(), func() {
		since := time.Now()
		isSettled := func() bool { return r.view.asked.After(since) && r.findUnsettled() == nil }
		r.when(isSettled, recoveryWait, func() {
			if r.now() < period.To && !r.healing {
				r.liftAfter(period.To-r.now(), r.keepAway(period))
			}
		})
	})
}

// keepAway injects the absences of a period that the cluster can tolerate, and returns the function that lifts them.
func (r *run) keepAway(period plan.Period) (back func()) {
	var away []ring.NodeID
	var lifts []func()
	for _, a := range r.Plan.Absent {
		if r.Plan.PeriodOf(a) != period {
			continue
		}
		a = a.Resolve(r.view.Map, r.view.Leader)
		f := &Fault{Strike: plan.Strike{Kind: absence}, Outcome: NoTarget, From: r.now(), Until: r.now(), absence: a}
		r.faults = append(r.faults, f)
		if whyNotAbsent(a) != "" {
			f.Outcome = Unsupported
			continue
		}
		n := r.nodeOf(ring.NodeID(a.Node))
		if n == nil || n.process == nil || n.held || !r.toleratesAbsence(append(away, n.id)) {
			continue
		}
		away = append(away, n.id)
		f.Outcome, f.Node, f.Subject = Injected, n.id, fmt.Sprintf("%v (%s)", n, a.How())
		r.logf("inject %v", f)
		lifts = append(lifts, r.separate(n, a), func() { f.Until = r.now() })
	}
	return func() {
		for _, lift := range lifts {
			lift()
		}
	}
}

// whyNotAbsent returns why an absence cannot be injected, or "" if it can.
func whyNotAbsent(a plan.Absence) string {
	switch {
	case a.Kind.OfDisk():
		return needsDisk
	case a.Kind == plan.Lossy || a.Kind == plan.Congested:
		return needsSimulator
	}
	return ""
}

// toleratesAbsence reports whether every group has a working majority without some nodes, and no membership change is
// pending.
func (r *run) toleratesAbsence(away []ring.NodeID) bool {
	v := r.view
	for p := range v.Groups() {
		staying := slices.DeleteFunc(ring.Without(v.OwnersOf(p), away), func(id ring.NodeID) bool { return !v.Works(id, p) })
		if 2*len(staying) <= len(v.OwnersOf(p)) || !ring.SameNodes(v.OwnersOf(p), v.Goal.OwnersOf(p)) {
			return false
		}
	}
	return r.isWhole()
}

// separate injects the fault of an absence, and returns the function that lifts it.
func (r *run) separate(n *node, a plan.Absence) (back func()) {
	affects := func(l link) bool {
		if l.client != 0 {
			return a.Kind == plan.Silent && l.machine == n.machine
		}
		return a.Affects(int(l.from), int(l.to))
	}
	switch a.Kind {
	case plan.Down:
		return r.crash(nil, n)
	case plan.Paused:
		return r.pause(nil, n)
	case plan.Flapping:
		return r.flap(a, affects)
	case plan.Distant:
		return r.network.lengthen(affects)
	}
	return r.network.cut(affects)
}

// flap cuts and restores some links in turns, until the returned function is called.
func (r *run) flap(a plan.Absence, affects func(link) bool) (back func()) {
	ended := false
	var cut, restore func()
	cut = func() {
		if !ended {
			restore = sync.OnceFunc(r.network.cut(affects))
			r.after(a.Cut, restore)
			r.after(a.Cut+a.Gap, cut)
		}
	}
	cut()
	return func() {
		ended = true
		restore()
	}
}
