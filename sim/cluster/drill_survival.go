package cluster

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/server/status"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
)

const (
	// failoverTime is how long the groups that keep a majority get to accept a write after a loss.
	failoverTime = 8 * time.Second
	// rebuildTime is how long healing may take after the grace period.
	rebuildTime = 30 * time.Second
)

// losePredicted fills the cluster unevenly, and then stops nodes or zones for good until a group has no majority. Each loss
// must have the outcome that status has predicted.
func (d *drill) losePredicted() {
	r, chance := d.run, d.run.plan.Seed.Stream("predicted loss")
	d.fillUnevenly(chance)
	for !d.ended && !r.over() {
		view := status.View{Answers: r.collectStatus(r.running())}.WithMap(r.newestMap())
		s := view.Survival()
		losses := s.Nodes
		if len(s.Zones) > 1 && chance.Chance(0.5) {
			losses = s.Zones
		}
		if len(losses) < 2 {
			return
		}
		loss := losses[chance.IntN(len(losses))]
		r.world.Note("losing " + directory.NodeNames(loss.Nodes) + ", with the predicted healing: " + loss.Healing)
		for _, id := range loss.Nodes {
			r.world.Crash(actors.NodeID(id))
		}
		d.expectMajorities(loss, func(until time.Duration) { d.followBalancing(view, &loss, until) })
		if !loss.Survives {
			return
		}
		d.sleep(r.plan.Elastic.Grace + rebuildTime)
		d.require(r.isRebuilt() == (loss.Healing == "complete"), check.StatusTrue,
			"status predicted %+v, but the owners are %d and the controller reports %v", loss, r.newestMap().Owners, r.monitor.waits)
	}
}

// followBalancing predicts the healing again if balancing changes the placement during the grace period. A prediction is for one
// placement, and the relief of a filling node may take the capacity that healing would have used ([exempt.RepeatedPrediction]).
func (d *drill) followBalancing(view status.View, loss *status.Loss, until time.Duration) {
	r := d.run
	m := r.newestMap()
	hasDied := func(member ring.Member) bool { return slices.Contains(loss.Nodes, member.ID) && m.Dead(member) }
	isOutdated := func() bool { return r.newestMap().Epoch != m.Epoch }
	// The map that records the death is the last one to count, because its moves were chosen before the death.
	for loss.Survives && !slices.ContainsFunc(m.Members, hasDied) {
		if !r.waitFor(isOutdated, max(until-r.world.Now(), 0)) || r.over() {
			return
		}
		m = r.newestMap()
		if len(m.Moves) == 0 && slices.EqualFunc(m.Owners, view.Owners, ring.SameNodes) {
			continue
		}
		view.Owners, view.Moves, view.Balance = m.Owners, m.Moves, m.Balance
		for id, answer := range r.collectStatus(r.running()) { // any order: the result is a map
			isDropped := func(s message.Status) bool { return !slices.Contains(m.Holders(wire.Partition(s.Group)), id) }
			answer.Replicas = slices.DeleteFunc(slices.Clone(answer.Replicas), isDropped) // the node may not have the new map yet
			view.Answers[id] = answer
		}
		s := view.Survival()
		for _, again := range slices.Concat(s.Nodes, s.Zones) {
			if slices.Equal(again.Nodes, loss.Nodes) {
				loss.Healing, loss.Withheld = again.Healing, again.Withheld
			}
		}
	}
}

// fillUnevenly takes the fullest server to between 30 and 90% of its memory limit.
func (d *drill) fillUnevenly(chance *sim.Stream) {
	r := d.run
	r.clearStores(check.StatusTrue)
	shares, held, most := make([]int, r.partitions()), map[actors.NodeID]int{}, 1
	for p := range shares {
		shares[p] = 1 + chance.IntN(4)
		for _, n := range r.holdersOf(p) {
			held[n] += shares[p]
			most = max(most, held[n])
		}
	}
	shareBytes := r.plan.Limits.Memory * (30 + chance.IntN(61)) / 100 / most
	for p, share := range shares {
		key := append(append([]byte("{"), r.keyIn(p)...), '}')
		r.ask(p, store.Op{Kind: store.Put, Key: key, Value: make([]byte, share*shareBytes)})
		r.probe(r.clients[0], p, r.world.Now()+idleTime, map[int]bool{}) // so that later probes add no data
	}
	d.sleep(idleTime)
}

// expectMajorities checks that exactly the predicted groups have stopped. It calls meanwhile while it waits for them.
func (d *drill) expectMajorities(loss status.Loss, meanwhile func(until time.Duration)) {
	r, works := d.run, map[int]bool{}
	end := r.world.Now() + failoverTime
	for p := range r.partitions() {
		r.probe(r.clients[0], p, end, works)
	}
	r.command(directory.Command{Kind: directory.Configure}, func() bool { return r.world.Now() < end }, func(ring.Map, *directory.Refusal) {
		works[ring.Directory] = true
	})
	meanwhile(end)
	d.sleep(end - r.world.Now())
	var stopped []int
	for p := range r.partitions() {
		if !works[p] {
			stopped = append(stopped, p)
		}
	}
	d.require(slices.Equal(stopped, loss.StopsPartitions) && works[ring.Directory] != loss.StopsDirectory, check.StatusTrue,
		"status predicted %+v, but the partitions %d have stopped (the directory group works: %v)", loss, stopped, works[ring.Directory])
}

// isRebuilt reports whether all owners are running, and no partition lacks an owner.
func (r *run) isRebuilt() bool {
	m := r.newestMap()
	isDown := func(id ring.NodeID) bool { return !r.world.Up(actors.NodeID(id)) }
	for p := range m.Groups() {
		if slices.ContainsFunc(m.OwnersOf(p), isDown) || (p != ring.Directory && len(m.Owners[p]) < m.Replicas) {
			return false
		}
	}
	return true
}
