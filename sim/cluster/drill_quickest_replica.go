package cluster

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/network"
)

const (
	// farTrip is the round trip between distant nodes.
	farTrip = 30 * time.Millisecond
	// adaptationTime is how long a busy client may take to react when a replica's latency changes.
	adaptationTime = 3 * time.Second
)

// A sessionReader is a new client, which reads some keys in sessions.
type sessionReader struct {
	*drill
	router actors.Ref
	keys   [][]byte
}

// findQuickestReplica puts the servers far apart, and a client beside one follower. Later, that client is far from all servers.
func (d *drill) findQuickestReplica() {
	if !d.needs(len(d.followers()) == 2, "three replicas") {
		return
	}
	r, chance := d.run, d.run.plan.Seed.Stream("quickest replica")
	config, client, near := r.clientConfig(), r.clients[0].Node, d.followers()[chance.IntN(2)]
	config.Zone = []string{"", "misspelled"}[chance.IntN(2)]
	s := sessionReader{d, r.world.Spawn(client, "reader", router.NewActor(config)), [][]byte{d.key("hot")}}
	d.cleanup = append(d.cleanup, func() { r.world.Send(s.router, router.Shut{}) })
	separate := func(a, b actors.NodeID, trip time.Duration) (undo func()) {
		undo = r.network.Add(farLink, network.Slow{A: a, B: b, Wait: trip / 2})
		d.cleanup = append(d.cleanup, undo)
		return undo
	}
	for i, a := range r.servers {
		for _, b := range r.servers[:i] {
			separate(a, b, farTrip)
		}
		if a != near {
			separate(client, a, farTrip)
		}
	}
	s.expectQuick("beside a follower", farTrip, 0)

	restore := separate(client, near, 4*farTrip)
	s.read(1, adaptationTime, 0)
	s.expectQuick("while that follower is slow", 2*farTrip, 0)
	restore()
	s.read(1, adaptationTime, 0)
	s.expectQuick("after that follower has recovered", farTrip, 0)

	everywhere := sessionReader{d, s.router, d.keysHeldBy(near)}
	everywhere.expectQuick("of several partitions, between rare writes of their session", farTrip, 19)

	stopWriting := s.keepWriting()
	s.expectQuick("after their own writes to a busy partition", farTrip, 1)
	stopWriting()

	separate(client, near, farTrip)
	s.read(1, adaptationTime, 0)
	s.expectQuick("after their own writes, far from all replicas", farTrip*3/2, 1)
	s.expectSpread()
}

// keysHeldBy returns a key of each partition that has a replica on a node.
func (d *drill) keysHeldBy(node actors.NodeID) (keys [][]byte) {
	for p := range d.run.partitions() {
		if slices.Contains(d.run.monitor.consensus.Configuration(groupAt(p)).Voters, raft.ID(node)) {
			keys = append(keys, []byte(d.keyAt(p, "hot")))
		}
	}
	return keys
}

// read makes callers read the keys in turn for some time, each in a new session, and returns the latencies. Unless readsPerWrite is zero,
// that many reads follow each of a caller's writes.
func (s sessionReader) read(callers int, duration time.Duration, readsPerWrite int) (latencies []time.Duration) {
	w := s.run.world
	end, running := w.Now()+duration, callers
	var next func(session *router.Session, n int)
	next = func(session *router.Session, n int) {
		if w.Now() >= end {
			running--
			return
		}
		q, began := s.newRequest(store.Op{Kind: store.Get, Key: s.keys[n%len(s.keys)]}), w.Now()
		write := readsPerWrite > 0 && n%(readsPerWrite+1) == 0
		if write {
			q.Ops[0].Kind = store.Put
		}
		q.Session = session
		q.Done = func(c *router.Call) {
			s.require(c.Err == nil, check.Progress, "%v failed: %v", c, c.Err)
			if !write {
				latencies = append(latencies, w.Now()-began)
			}
			w.After(2*time.Millisecond, func() { next(session, n+1) })
		}
		s.submit(s.router, q)
	}
	for range callers {
		next(router.NewSession(router.SessionConfig{}), 0)
	}
	s.run.waitFor(func() bool { return running == 0 }, duration+2*healLimit)
	return latencies
}

// expectQuick requires that 95% of one caller's reads take less than a limit. Writes are slow, so it needs more time for a hundred
// reads between them. Among fewer reads, two long syncs of the near follower would exceed 5%.
func (s sessionReader) expectQuick(when string, limit time.Duration, readsPerWrite int) {
	duration := 2 * time.Second
	if readsPerWrite > 0 {
		duration = 7 * time.Second
	}
	latencies, slow := s.read(1, duration, readsPerWrite), 0
	for _, latency := range latencies {
		if latency >= limit {
			slow++
		}
	}
	s.require(20*slow <= len(latencies), check.ReadsFindQuickReplicas, "%d of %d reads %s took %v or more", slow, len(latencies), when, limit)
}

// keepWriting makes the second client send a write every few milliseconds.
func (s sessionReader) keepWriting() (stop func()) {
	stopped := false
	var write func()
	write = func() {
		if !stopped {
			s.submit(s.run.clients[1], s.newRequest(store.Op{Kind: store.Put, Key: s.key("other")}))
			s.run.world.After(3*time.Millisecond, write)
		}
	}
	write()
	return func() { stopped = true }
}

// expectSpread requires that each of three equal replicas answers at least a sixth of the reads of many callers.
func (s sessionReader) expectSpread() {
	answers := map[actors.NodeID]int{}
	s.run.world.Observe(sim.KindsOf(sim.Sent), func(e *sim.Event) {
		if r, ok := e.Message.(message.Response); ok && e.To == s.router && r.Outcome == message.Done {
			answers[e.From.Node]++
		}
	})
	reads := len(s.read(64, time.Second, 0))
	for _, n := range append(s.followers(), s.leader()) {
		s.require(6*answers[n] >= reads, check.ReadsFindQuickReplicas, "node %v answered %d of %d reads of a hot key", n, answers[n], reads)
	}
}
