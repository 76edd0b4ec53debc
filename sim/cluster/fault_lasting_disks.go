package cluster

import (
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/plan"
)

// renewPause is how often a lasting fault of a disk is renewed.
const renewPause = 50 * time.Millisecond

// renew calls f now and after every pause, until the returned function is called.
func (r *run) renew(pause time.Duration, f func()) (stop func()) {
	stopped := false
	var next func()
	next = func() {
		if !stopped {
			f()
			r.world.After(pause, next)
		}
	}
	next()
	return func() { stopped = true }
}

// crawlDisk injects [plan.CrawlingDisk].
func (r *run) crawlDisk(n actors.NodeID, severity *sim.Stream) (lift func()) {
	factor := slowFactor * (2 + severity.IntN(19))
	r.world.Note(fmt.Sprintf("the disk of node %v is %d times slower", n, factor))
	return r.slowDown(n, factor)
}

// keepDiskFailing injects [plan.FailingDisk].
func (r *run) keepDiskFailing(n actors.NodeID, severity *sim.Stream) (lift func()) {
	stopFiles, stopSyncs, repaired := r.renew(renewPause, r.disks[n].FailFile), func() {}, func() {}
	if severity.Chance(0.5) {
		repaired = r.monitor.mayHalt(n)
		stopSyncs = r.renew(severity.Between(time.Second, 5*time.Second), func() {
			r.restartHalted(n)
			r.disks[n].FailSync()
		})
	}
	return liftAll(stopFiles, stopSyncs, r.repairDisk(n), repaired)
}

// keepDiskFull lets another program take the free space of a volume, and also the space that the node frees later.
func (r *run) keepDiskFull(n actors.NodeID) (lift func()) {
	var releases []func()
	stop := r.renew(renewPause, func() {
		if r.disks[n].Space().Free > 0 {
			releases = append(releases, r.disks[n].Occupy(0))
		}
	})
	return func() {
		stop()
		for _, release := range releases {
			release()
		}
	}
}

// restartDuring restarts the server of an absence after a delay, unless the absence has ended by then.
func (r *run) restartDuring(a plan.Absence, delay time.Duration) {
	r.world.After(delay, func() {
		if slices.Contains(r.currentAbsences(), a) {
			r.struck = append(r.struck, &plan.Strike{At: r.world.Now(), Kind: plan.Crash, Target: plan.On(a.Node), Struck: a.Node})
			r.world.Crash(actors.NodeID(a.Node))
			r.boot(actors.NodeID(a.Node))
		}
	})
}
