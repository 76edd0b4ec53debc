package cluster

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/server/status"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/plan"
)

const (
	// outageLimit is how long a partition may leave its clients unanswered before status must name it.
	outageLimit = 10 * time.Second
	// outageProbeTimeout is the default timeout of commands.
	outageProbeTimeout = 5 * time.Second
)

// An outageWatch compares what probes experience with what status reports. It does not know which faults stop a partition.
type outageWatch struct {
	*drill
	chance *sim.Stream
	probes []*outageProbe
	faults []string
}

// An outageProbe repeats one call. A refusal for lack of space is an answer.
type outageProbe struct {
	partition  int
	op         store.Op
	answeredAt time.Duration
	failedAt   time.Duration
	// availableAt is when status last called the partition available, or had a reason not to. Only deletions that succeed promptly
	// prove that a partition works fully.
	availableAt time.Duration
	// unreportedAt is when status did not name the partition although the probe had waited for outageLimit, or zero.
	unreportedAt time.Duration
	warnings     []string // at that time
}

// causeOutage injects lasting faults that may stop the partition, and checks status until any outage has lasted long enough.
func (d *drill) causeOutage() {
	w := &outageWatch{drill: d, chance: d.run.plan.Seed.Stream("outage")}
	w.startProbes()
	w.watch(time.Second)
	voters := append(d.followers(), d.leader())
	first := w.chance.IntN(len(voters))
	enough := slices.Concat(voters[first:], voters[:first])[:len(voters)-len(voters)/2] // to leave no majority
	kinds := []plan.AbsenceKind{
		plan.Down, plan.Paused, plan.FrozenDisk, plan.FullDisk, plan.CutOff, plan.Deaf, plan.Mute, plan.Lossy, plan.Congested, plan.Flapping,
	}
	switch w.chance.IntN(9) {
	case 0, 1: // the same fault in a majority
		kind := kinds[w.chance.IntN(len(kinds))]
		for _, n := range enough {
			w.inject(plan.Absence{Node: int(n), Kind: kind})
		}
	case 2, 3: // different faults, one after the other
		for _, n := range enough {
			w.inject(plan.Absence{Node: int(n), Kind: kinds[w.chance.IntN(len(kinds))]})
			w.watch(w.chance.Between(0, 6*time.Second))
		}
	case 4, 5: // the leader crashes beside full disks
		for _, n := range d.followers()[:len(enough)-1] {
			w.inject(plan.Absence{Node: int(n), Kind: plan.FullDisk})
		}
		w.watch(w.chance.Between(containLimit/3, 2*containLimit))
		w.inject(plan.Absence{Node: int(d.leader()), Kind: plan.Down})
	case 6: // one-way cuts
		for _, from := range voters {
			for _, to := range voters {
				if from != to && w.chance.Chance(0.6) {
					w.inject(plan.Absence{Node: int(from), Kind: plan.Mute, Peer: int(to)})
				}
			}
		}
	case 7: // every replica that applies a write stops
		w.sendFatalWrite()
	case 8: // the leader's replica stops, and other nodes fail
		others, faults := d.followers(), &d.run.monitor.storeFaults
		w.sendFatalWrite()
		d.run.waitFor(func() bool { return faults.fatalAt != 0 }, outageProbeTimeout)
		faults.fatal = false
		for _, n := range others[:len(enough)-1] {
			w.inject(plan.Absence{Node: int(n), Kind: kinds[w.chance.IntN(len(kinds))]})
		}
	}
	w.watch(2*outageLimit + outageProbeTimeout)
}

func (w *outageWatch) inject(a plan.Absence) {
	switch a.Kind {
	case plan.Flapping:
		a.From, a.Cut, a.Gap = w.run.world.Now(), w.chance.Between(time.Second, 5*time.Second), w.chance.Between(probeAgain, 2*time.Second)
	case plan.FullDisk: // the node stops storing entries only when they have used up its reserve
		w.run.monitor.inexact(check.Node(a.Node)) // a leader that needs this node may reject commands: see [exempt.SlowNode]
		load := store.Op{Kind: store.Put, Key: w.key("load"), Value: make([]byte, w.run.plan.Volume()/valuesPerVolume)}
		w.repeat(fmt.Sprint("load-", a.Node), []store.Op{load}, 2*probeAgain, func(*router.Call) {})
	}
	w.faults = append(w.faults, fmt.Sprintf("node %d is %s", a.Node, a.How()))
	w.run.world.Note(w.faults[len(w.faults)-1])
	w.run.separate(a)
}

func (w *outageWatch) sendFatalWrite() {
	w.faults = append(w.faults, "a write panics")
	w.run.world.Note("a write panics")
	w.run.monitor.storeFaults.fatal = true
	w.submit(w.run.clients[0], w.newRequest(store.Op{Kind: store.Put, Key: w.key("fatal"), Value: []byte(fatalValue)}))
}

// startProbes reads each partition. Most runs also write, and some keep the probed keys locked for much of the time.
func (w *outageWatch) startProbes() {
	r := w.run
	kinds := []store.Kind{store.Get, store.Delete, store.Put}[:1+w.chance.IntN(3)]
	var across []store.Op
	for p := range r.partitions() {
		across = append(across, store.Op{Kind: store.Delete, Key: r.keyIn(p)})
		for _, kind := range kinds {
			probe := &outageProbe{partition: p, op: store.Op{Kind: kind, Key: r.keyIn(p)}, answeredAt: r.world.Now()}
			w.probes = append(w.probes, probe)
			w.repeat(fmt.Sprint(len(w.probes)), []store.Op{probe.op}, 2*probeAgain, func(c *router.Call) {
				if c.Err == nil || refusedForSpace(c) {
					probe.answeredAt, probe.unreportedAt = r.world.Now(), 0
				} else {
					probe.failedAt = r.world.Now()
				}
			})
		}
	}
	if len(across) > 1 && w.chance.Chance(0.3) {
		w.repeat("across", across, probeAgain/20, func(*router.Call) {})
	}
}

// repeat sends a call again and again, through a router of its own.
func (w *outageWatch) repeat(name string, ops []store.Op, pause time.Duration, done func(*router.Call)) {
	r := w.run
	by := r.world.Spawn(r.clients[0].Node, "client/outage-"+name, router.NewActor(r.clientConfig()))
	var send func()
	send = func() {
		r.world.Send(by, router.Submit{Calls: []*router.Call{{Ops: ops, Timeout: outageProbeTimeout, Done: func(c *router.Call) {
			done(c)
			r.world.After(pause, send)
		}}}})
	}
	send()
}

// watch asks for the status once a second. An outage counts only if it continues after the status that has missed it.
func (w *outageWatch) watch(duration time.Duration) {
	r := w.run
	for end := r.world.Now() + duration; r.world.Now() < end && !w.ended && !r.over(); w.sleep(min(time.Second, end-r.world.Now())) {
		answering := slices.DeleteFunc(r.running(), func(n actors.NodeID) bool { return r.world.Paused(n) })
		s := status.Summarize(status.View{Answers: r.collectStatus(answering)}.WithMap(r.groupMap()))
		now := r.world.Now()
		for _, probe := range w.probes {
			p := probe.partition
			if !s.Partitions[p].Unavailable || probe.op.Kind != store.Delete || now-probe.answeredAt > time.Second {
				probe.availableAt = now
			}
			w.require(now-probe.availableAt < outageLimit, check.StatusTrue,
				"status reports an outage of a partition that serves\npartition %d has promptly answered deletions for %v, but the warnings are %q; %s",
				p, outageLimit, s.Warnings, strings.Join(w.faults, ", "))
			if now-probe.answeredAt >= outageLimit {
				r.world.Note(fmt.Sprint("outage of partition ", p))
				if probe.unreportedAt == 0 && !namesOutage(s, p) {
					probe.unreportedAt, probe.warnings = now, s.Warnings
				}
			}
			w.require(probe.unreportedAt == 0 || probe.failedAt < probe.unreportedAt+outageProbeTimeout, check.StatusTrue,
				"status does not report an outage\npartition %d has not answered %v since %v, and the warnings at %v were %q; %s",
				p, probe.op.Kind, probe.answeredAt, probe.unreportedAt, probe.warnings, strings.Join(w.faults, ", "))
		}
	}
}

// namesOutage reports whether a summary calls a partition unavailable or locked, and has a warning for that.
func namesOutage(s status.Cluster, p int) bool {
	warns := func(texts ...string) bool {
		return slices.ContainsFunc(s.Warnings, func(warning string) bool {
			return slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(warning, text) })
		})
	}
	isLocked := slices.ContainsFunc(s.Partitions[p].Replicas, func(r status.Replica) bool { return r.LockAge > 0 })
	return (s.Partitions[p].Unavailable && warns("no leader", "no majority", "cannot commit")) || (isLocked && warns("have been locked"))
}
