package router

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft/message"
)

// The router measures the nodes with probes, which are empty session reads. So no caller waits for a distant node in order to
// measure it. Callers' reads are not measured, because long values or scripts would make the node that serves them look slow.

// A nodeState is what the router has learned about a node for the session reads of all partitions.
type nodeState struct {
	actor       *Actor
	inFlight    int           // session reads that the node has not answered
	behindUntil time.Duration // it has refused a read, and may lag until then

	latency  latency
	target   actors.Ref // the replica that gets the probe; zero unless a probe is planned or unanswered
	probeID  uint64     // zero unless a probe is unanswered
	probedAt time.Duration
	timer    timer // sends the planned probe, and then gives up on it
	demand   int   // the reads since the last probe that the node could have served
}

// Only reads cause probes. A probe is due after probeReads reads, but at most every minProbePause. If reads are rare, it is due at
// the first read after maxProbePause.
const (
	probeReads    = 16
	minProbePause = 100 * time.Millisecond
	maxProbePause = 5 * time.Second
	// A probe is sent at a random time within maxProbeDelay. A read usually follows an answer, so a probe that went with it would
	// never meet a node that stalls now and then.
	maxProbeDelay = 200 * time.Millisecond
)

// node returns the state of a node.
func (a *Actor) node(id actors.NodeID) *nodeState {
	n := a.nodes[id]
	if n == nil {
		n = &nodeState{actor: a}
		a.nodes[id] = n
	}
	return n
}

// probe measures a replica's node if that is due. A silent node is asked for the map instead, which it answers even without the
// replica. Any answer makes it eligible again, and no read has to wait to find that out.
func (p *partition) probe(ctx actors.Context, s *replicaState, measure bool) {
	a, n := p.actor, s.node
	if probed, silent := a.silent[s.id]; silent {
		if a.now >= probed+a.config.Resend {
			a.silent[s.id] = a.now
			sendMapRequest(ctx, s.id)
		}
		return
	}
	n.demand++
	pause := a.now - n.probedAt
	isDue := !n.latency.isSettled() || pause >= maxProbePause || (pause >= minProbePause && n.demand >= probeReads)
	if !measure || !isDue || n.target.Node != 0 {
		return
	}
	n.target = actors.Ref{Node: s.id, Name: p.peer}
	if n.latency.isSettled() {
		a.timers.set(&n.timer, n, a.now+time.Duration(ctx.Rand()%uint64(maxProbeDelay)))
	} else {
		n.sendProbe(ctx)
	}
}

func (n *nodeState) sendProbe(ctx actors.Context) {
	a := n.actor
	n.probeID, n.probedAt, n.demand = a.requests.add(requestEntry{probe: n}), a.now, 0
	a.timers.set(&n.timer, n, a.now+a.config.Resend)
	ctx.Send(n.target, message.Request{ID: n.probeID, Read: true, Reached: 1})
}

// noteRead makes the next probe due early if a read has taken much longer than the node's probes. Few reads pass through a slow node.
func (n *nodeState) noteRead(took time.Duration) {
	if isMuchSlower(took, n.latency.usual) {
		n.demand = probeReads
	}
}

// endProbe records how long the probe has been under way.
func (n *nodeState) endProbe() {
	n.latency.add(n.actor.now - n.probedAt)
	n.actor.requests.remove(n.probeID)
	n.timer.remove()
	n.probeID, n.target = 0, actors.Ref{}
}

// expire sends the planned probe, or gives up on the unanswered probe.
func (n *nodeState) expire(ctx actors.Context) {
	if n.probeID == 0 {
		n.sendProbe(ctx)
	} else {
		n.endProbe()
	}
}

// A latency summarizes the last four probes of a node.
type latency struct {
	samples [4]time.Duration
	count   int
	lowest  time.Duration // shows the node's distance
	usual   time.Duration // the second highest, which shows the node's load but ignores a single outlier
}

func (l *latency) add(sample time.Duration) {
	l.samples[l.count%len(l.samples)] = sample
	l.count++
	samples := l.samples
	sorted := samples[:min(l.count, len(samples))]
	slices.Sort(sorted)
	l.lowest, l.usual = sorted[0], sorted[max(len(sorted)-2, 0)]
}

// isSettled reports whether there is more than the first sample, which may include the time to connect.
func (l *latency) isSettled() bool { return l.count > 1 }

// isFarther reports whether a latency exceeds another by more than noise.
func isFarther(latency, other time.Duration) bool { return latency > other*5/4+300*time.Microsecond }

// isMuchFarther reports whether the other round trip is cheap in comparison.
func isMuchFarther(latency, other time.Duration) bool { return latency > 4*other+2*time.Millisecond }

// isMuchSlower reports whether the difference to the other latency justifies traffic between zones.
func isMuchSlower(latency, other time.Duration) bool { return latency > 2*other+10*time.Millisecond }
