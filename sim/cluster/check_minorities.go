package cluster

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
	"github.com/understudy-kv/understudy/sim/plan"
)

// This file checks that a faulty minority does no more harm than a dead one. It takes the faulty servers from the injected
// faults, and their free capacity from the committed data. It uses no report of a node.

const (
	// containLimit is how long after its first fault a server may still make writes fail.
	containLimit = 30 * time.Second
	// containPause is the time between two writes to each partition.
	containPause = 500 * time.Millisecond
	// containTimeout is how long a write may take. It is the default timeout of a node.
	containTimeout = 5 * time.Second
)

// localFaults are the strikes that would have no effect if their target were dead.
var localFaults = []plan.FaultKind{
	plan.Crash, plan.Stop, plan.Pause, plan.Stall, plan.Suspend, plan.SlowNode, plan.Isolate, plan.CutLink, plan.CutPair, plan.Clog, plan.ClogLink,
	plan.SlowDisk, plan.StickDisk, plan.ExhaustFiles, plan.FailSync, plan.FailAppend, plan.FailFile, plan.FillDisk, plan.CrowdDisk,
}

// everydayWays are the write methods of applications that the drills of full nodes do not use.
var everydayWays = []way{
	{name: "a push and a pop", ops: func(w writeTarget) []store.Op {
		return []store.Op{doOp("RPUSH", w.key+"-queue", w.value()), doOp("LPOP", w.key+"-queue")}
	}},
	{name: "a write with a TTL", ops: func(w writeTarget) []store.Op {
		return []store.Op{{Kind: store.PutExpiring, Key: []byte(w.key), Value: []byte(w.value()), TTL: 300}}
	}},
}

// A minority is the servers that have been faulty for containLimit.
type minority struct {
	servers []actors.NodeID
	filled  []actors.NodeID // the servers whose volumes another process has filled
	faults  []string
}

// lastingMinority returns the servers whose faults have lasted since containLimit before the given time. It returns none if
// anything has happened to the rest of the cluster since then.
func (r *run) lastingMinority(at time.Duration) (m minority) {
	since, now := at-containLimit, r.world.Now()
	var disturbed []actors.NodeID
	note := func(server int, how string, from time.Duration, lasts, fills bool) {
		disturbed = append(disturbed, actors.NodeID(server))
		if from <= since && lasts {
			m.servers = append(m.servers, actors.NodeID(server))
			m.faults = append(m.faults, fmt.Sprintf("node %d: %s since %v", server, how, from))
			if fills {
				m.filled = append(m.filled, actors.NodeID(server))
			}
		}
	}
	for _, a := range r.plan.Absent {
		if a.From > 0 && (a.To == 0 || a.To > since) {
			note(a.Node, a.How(), a.From, a.To == 0, a.Kind == plan.FullDisk)
		}
	}
	for _, s := range r.struck {
		switch end := s.At + s.For; {
		case end <= since:
		case !slices.Contains(localFaults, s.Kind):
			return minority{}
		default:
			note(s.Struck, string(s.Kind), s.At, end > now, s.Kind == plan.CrowdDisk)
		}
	}
	if slices.ContainsFunc(disturbed, func(n actors.NodeID) bool { return !slices.Contains(m.servers, n) }) {
		return minority{}
	}
	return m
}

// watchMinorities writes to every partition, each time in another way, whenever a minority has been faulty for long enough.
func (r *run) watchMinorities() {
	if len(r.threads) == 0 || r.plan.Duration <= containLimit { // the program that uses a live cluster checks its own clients
		return
	}
	chance := r.world.Stream("writes beside a minority")
	var poll func()
	poll = func() {
		if r.monitor.healed {
			return
		}
		if len(r.lastingMinority(r.world.Now()).servers) > 0 && !r.excuses(exempt.BelowFeatureLevel, !r.allPartitionsHave(store.Level)) {
			for p := range r.partitions() {
				r.writeBesideMinority(chance, p)
			}
		}
		r.world.After(containPause, poll)
	}
	r.world.At(containLimit, poll)
}

// writeBesideMinority makes one write to a partition, and reports a failure that the healthy servers do not explain.
func (r *run) writeBesideMinority(chance *sim.Stream, partition int) {
	all := slices.Concat(ways, everydayWays)
	w, began := all[chance.IntN(len(all))], r.world.Now()
	call := r.write(w, fmt.Appendf(nil, "{%s}beside", r.keyIn(partition)), 1)
	needed := []int{partition}
	for _, key := range keysOf(call.Ops) {
		if p := r.locate([]byte(key)); p != partition {
			needed = append(needed, p, 0) // partition 0 decides the round
		}
	}
	call.Timeout = containTimeout
	call.Done = func(c *router.Call) {
		r.service.calls--
		if c.Err == nil && outcomeOf(c.Results) == store.OK {
			return
		}
		if m := r.lastingMinority(began); len(m.servers) > 0 && !r.wouldFailWithout(m, needed, c, began) {
			r.failf(check.MinorityContained, "a write %s, although it would succeed if the faulty nodes were dead\n%s in %v at %v; %s",
				describeFailure(c), w.name, groupAt(partition), began, strings.Join(m.faults, ", "))
		}
	}
	r.service.calls++
	r.submitAnywhere(chance, call)
}

// wouldFailWithout reports whether a call that needs some partitions might also have failed if the minority were dead.
func (r *run) wouldFailWithout(m minority, partitions []int, c *router.Call, began time.Duration) bool {
	wasFull := func(n actors.NodeID) bool { return r.lackedMemory(n, began-fullReportAge) }
	for _, p := range partitions {
		healthy := slices.DeleteFunc(r.holdersOf(p), func(n actors.NodeID) bool { return slices.Contains(m.servers, n) })
		working := slices.DeleteFunc(slices.Clone(r.groupMap().Owners[p]), func(id ring.NodeID) bool {
			n := actors.NodeID(id)
			isDamaged := r.disksHit.damaged[n] && !r.monitor.consensus.DiskUntouched(groupAt(p), check.Node(n))
			return !slices.Contains(healthy, n) || r.disksHit.wiped[n] || isDamaged
		})
		lacksMemory := c.Err == nil && outcomeOf(c.Results) == store.OutOfMemory
		isNeededElsewhere := func(n actors.NodeID) bool { return slices.Contains(m.filled, n) && r.fillsWithOthers(n) }
		switch {
		case r.excuses(exempt.AbsenceNeedsMajority, 2*len(working) <= len(r.groupMap().Owners[p])),
			r.excuses(exempt.MemoryAtLimit, lacksMemory && slices.ContainsFunc(healthy, wasFull)),
			r.excuses(exempt.FullVolume, slices.ContainsFunc(healthy, r.mayBeFull)),
			r.excuses(exempt.LowVolume, refusedForSpace(c) && slices.ContainsFunc(healthy, r.mayBeLow)),
			r.excuses(exempt.LowPartition, refusedForSpace(c) && slices.ContainsFunc(r.holdersOf(p), isNeededElsewhere)),
			r.excuses(exempt.FullDiskWithoutController, refusedForSpace(c) && !r.elastic() && len(healthy) < len(r.holdersOf(p))):
			return true
		}
	}
	return r.excuses(exempt.ClientAtLimit, r.plan.Limits.Load > 0 && failedWith(c, router.Overloaded))
}

// fullReportAge is how long a leader may not know that a full server has free memory again.
const fullReportAge = time.Second

// lackedMemory reports whether a server has been near its memory limit since a time.
func (r *run) lackedMemory(n actors.NodeID, since time.Duration) bool {
	return r.mayLackMemory(n) || (r.moves != nil && r.moves.memoryPercentSince(r.groupMap(), ring.NodeID(n), since).most >= amplePercent)
}

// mayBeLow reports whether a server may lack the ample space without which no full disk is left behind. Ample space is a fifth of
// the volume, in addition to the eighth that stays free. That leaves 67.5%, or 66.25% for a disk that has been low. The rest allows
// for other files.
func (r *run) mayBeLow(n actors.NodeID) bool {
	return r.plan.Volume() > 0 && r.neededBytes(n) > r.volumeOf(n)*65/100
}

// fillsWithOthers reports whether a server holds a partition whose other replicas may all be low.
func (r *run) fillsWithOthers(n actors.NodeID) bool {
	isAmple := func(other actors.NodeID) bool { return other != n && !r.mayBeLow(other) }
	for p := range r.partitions() {
		if holders := r.holdersOf(p); slices.Contains(holders, n) && !slices.ContainsFunc(holders, isAmple) {
			return true
		}
	}
	return false
}

func refusedForSpace(c *router.Call) bool {
	return errors.Is(c.Err, router.ErrDiskFull) || (c.Err == nil && outcomeOf(c.Results) == store.DiskFull)
}

func describeFailure(c *router.Call) string {
	switch {
	case refusedForSpace(c):
		return "was refused for lack of disk space"
	case c.Err != nil:
		return fmt.Sprintf("failed (%v)", c.Err)
	}
	return fmt.Sprint("returned ", outcomeOf(c.Results))
}
