package planner

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/eviction"
	"github.com/understudy-kv/understudy/kv/internal/placement/balance"
	"github.com/understudy-kv/understudy/kv/internal/placement/survey"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

const (
	grace = time.Minute
	// capacity is what an ordinary node holds.
	capacity = 1_000_000
)

// A model is a cluster that carries out a planner's plans, at a random pace and in a random order.
type model struct {
	t       testing.TB
	random  *rand.Rand
	planner *Planner
	now     time.Duration
	m, goal ring.Map
	noGoal  error
	plan    Plan // the newest

	// lasting and cached are the bytes of each partition that eviction cannot free, and that it can.
	lasting, cached []uint64
	hasEvicted      bool
	limits          map[ring.NodeID]uint64 // capacity, unless the node is listed
	// diskRatio, unless zero, makes the limits disk space. It is the length of a snapshot for each byte of memory.
	diskRatio float64
	// silent, unless zero, is a node that is not marked as down, but whose status is missing.
	silent ring.NodeID

	copies int
	log    []string
}

// newModel returns an empty cluster with a node for each letter of zones. A dash is a node without a zone.
func newModel(t testing.TB, seed uint64, zones string, partitions, replicas int) *model {
	var members []ring.Member
	for i, zone := range strings.Split(zones, "") {
		members = append(members, ring.Member{ID: ring.NodeID(i + 1), Zone: strings.Trim(zone, "-")})
	}
	m, err := directory.FirstMap(1, "", members, partitions, ring.Settings{Grace: grace, Replicas: replicas})
	if err != nil {
		t.Fatal(err)
	}
	m.Epoch, m.Level, m.Balance.Mode = 2, store.Level, ring.BalanceOn
	w := &model{
		t: t, random: rand.New(rand.NewPCG(seed, 1)), planner: New(Config{Interval: time.Second, Patience: 5 * time.Second}),
		lasting: make([]uint64, partitions), cached: make([]uint64, partitions), limits: map[ring.NodeID]uint64{},
	}
	w.adopt(m)
	w.note("nodes %s, %d partitions, %d replicas", zones, partitions, replicas)
	return w
}

func (w *model) note(format string, args ...any) {
	w.log = append(w.log, fmt.Sprintf("%v: ", w.now)+fmt.Sprintf(format, args...))
}

func (w *model) failf(format string, args ...any) {
	w.t.Helper()
	var fills []string
	for _, member := range w.m.Members {
		fills = append(fills, fmt.Sprintf("%d%s:%.0f/%.0f", member.ID, member.Zone, w.fill(w.m.Owners, member.ID), w.used(w.m.Owners, member.ID)))
	}
	w.t.Fatalf("%s\n%s\nowners %v\ngoal   %v\nbytes %v\nfills %v\nexceptions %v\nwaits %v", fmt.Sprintf(format, args...),
		strings.Join(w.log[max(len(w.log)-40, 0):], "\n"), w.m.Owners, w.goal.Owners, w.lasting, fills, w.m.Balance, w.plan.Waits)
}

func (w *model) adopt(m ring.Map) {
	isResized := m.Resize != w.m.Resize || len(m.Owners) != len(w.m.Owners)
	if !slices.Equal(m.Members, w.m.Members) || !slices.Equal(m.Balance.Exceptions, w.m.Balance.Exceptions) || isResized || w.noGoal != nil {
		w.goal, w.noGoal = directory.Goal(m)
	}
	w.m = m
}

// order applies a command, and reports whether the directory group has accepted it.
func (w *model) order(c directory.Command) bool {
	m, refusal := directory.Apply(w.m, c)
	w.adopt(m)
	return refusal == nil
}

func (w *model) reconcile(steps directory.Steps) {
	steps.Epoch = w.m.Epoch
	if !steps.Empty() && !w.order(directory.Command{Kind: directory.Reconcile, Steps: steps}) {
		w.failf("the directory group has refused %+v", steps)
	}
}

func (w *model) edit(id ring.NodeID, change func(*ring.Member)) {
	m := w.m
	m.Epoch, m.Members = m.Epoch+1, slices.Clone(m.Members)
	if i := slices.IndexFunc(m.Members, func(member ring.Member) bool { return member.ID == id }); i >= 0 {
		change(&m.Members[i])
		w.adopt(m)
	}
}

func (w *model) stop(id ring.NodeID) {
	w.note("node %d stops", id)
	w.edit(id, func(m *ring.Member) { m.Down = true })
}

func (w *model) kill(id ring.NodeID) {
	w.note("node %d dies", id)
	w.edit(id, func(m *ring.Member) { m.Down, m.Downtime = true, grace })
}

func (w *model) revive(id ring.NodeID) {
	w.note("node %d returns", id)
	w.edit(id, func(m *ring.Member) { m.Down, m.Downtime = false, 0 })
}

// join adds an active node, which replaces another node unless that is zero.
func (w *model) join(zone string, limit uint64, replaces ring.NodeID) {
	id := w.m.NextID
	if w.order(directory.Command{Kind: directory.Join, Member: ring.Member{Nonce: id, Zone: zone, Replaces: replaces}}) {
		w.note("node %d joins zone %q with %d bytes, and replaces %d", id, zone, limit, replaces)
		w.limits[id] = limit
		w.edit(id, func(m *ring.Member) { m.State = ring.Active })
		if replaces != 0 {
			w.edit(replaces, func(m *ring.Member) { m.State = ring.Removing })
		}
	}
}

func (w *model) member(id ring.NodeID) ring.Member {
	member, _ := w.m.Member(id)
	return member
}

func (w *model) isUp(id ring.NodeID) bool { return !w.member(id).Down }

func (w *model) hasMajority(p int) bool {
	return 2*len(filter(w.m.OwnersOf(p), w.isUp)) > len(w.m.OwnersOf(p))
}

func (w *model) limit(id ring.NodeID) uint64 {
	if limit, isListed := w.limits[id]; isListed {
		return limit
	}
	return capacity
}

// percent returns how much of its limit a node uses in a placement.
func (w *model) percent(owners [][]ring.NodeID, id ring.NodeID, size func(p int) uint64) float64 {
	var sum, largest uint64
	for p := range owners {
		if slices.Contains(owners[p], id) {
			sum, largest = sum+size(p), max(largest, size(p))
		}
	}
	if w.diskRatio > 0 {
		return 100 * w.diskRatio * float64(sum+largest) / float64(w.limit(id))
	}
	return 100 * float64(sum) / float64(w.limit(id))
}

func (w *model) size(p int) uint64 { return w.lasting[p] + w.cached[p] }

// fill leaves out the cache, and used includes it.
func (w *model) fill(owners [][]ring.NodeID, id ring.NodeID) float64 {
	return w.percent(owners, id, func(p int) uint64 { return w.lasting[p] })
}

func (w *model) used(owners [][]ring.NodeID, id ring.NodeID) float64 {
	return w.percent(owners, id, w.size)
}

// fullest returns the highest percentage of any node in a placement.
func (w *model) fullest(owners [][]ring.NodeID, percent func([][]ring.NodeID, ring.NodeID) float64) (most float64) {
	for _, member := range w.m.Members {
		most = max(most, percent(owners, member.ID))
	}
	return most
}

var allKeys = string((&eviction.Setting{Policy: eviction.AllKeysLRU}).AppendTo(nil))

// state returns what the nodes report. A new replica has its size only once its move has ended.
func (w *model) state() State {
	answers := map[ring.NodeID]wire.NodeStatus{}
	for _, member := range w.m.Members {
		if !member.Down {
			answers[member.ID] = wire.NodeStatus{ID: actors.NodeID(member.ID), Recovered: true, Level: store.Level}
		}
	}
	for p := range w.m.Groups() {
		up := filter(w.m.OwnersOf(p), w.isUp)
		for _, id := range up {
			s, replica := answers[id], message.Status{Group: wire.Group(p)}
			if w.hasMajority(p) {
				replica.Raft.Leader = raft.ID(up[0])
			}
			if replica.Raft.Leader == raft.ID(id) {
				replica.Raft.Role = raft.Leader
			}
			if p == ring.Directory {
				s.Directory = replica
			} else {
				replica.Summary = message.Summary{MemoryBytes: w.size(p), EvictableBytes: w.cached[p]}
				if w.hasEvicted {
					replica.Summary.Evicted, replica.Summary.Eviction = 1, allKeys
				}
				s.Replicas = append(s.Replicas, replica)
			}
			answers[id] = s
		}
	}
	delete(answers, w.silent)
	for id, s := range answers {
		answers[id] = w.withLimits(s)
	}
	return NewState(survey.Of(w.m, answers), w.goal)
}

func (w *model) withLimits(s wire.NodeStatus) wire.NodeStatus {
	limit := w.limit(ring.NodeID(s.ID))
	if w.diskRatio == 0 {
		s.MaxMemory, s.Full = limit, s.DataBytes() >= limit && !w.hasEvicted
		return s
	}
	var largest uint64
	for _, replica := range s.Replicas {
		largest = max(largest, replica.Summary.MemoryBytes)
	}
	data, needed := uint64(w.diskRatio*float64(s.DataBytes())), uint64(w.diskRatio*float64(s.DataBytes()+largest))
	s.Disk = wire.DiskStatus{Capacity: limit + limit/7, Data: data, Room: limit - min(limit, needed)}
	if s.Disk.Room == 0 {
		s.Disk.State = wire.DiskFull
	}
	return s
}

// evict brings each node within its memory limit, less its reservation, as far as its cache allows.
func (w *model) evict() {
	for _, member := range w.m.Members {
		limit, held := w.limit(member.ID), w.m.PartitionsOf(member.ID)
		var used, cached uint64
		for _, p := range held {
			used, cached = used+w.size(p), cached+w.cached[p]
		}
		if r := w.plan.Reservations[member.ID]; !slices.Contains(held, r.Partition) {
			used += r.Bytes
		}
		if used < limit || cached == 0 || member.Down {
			continue
		}
		w.hasEvicted = true
		for _, p := range held {
			w.cached[p] -= min(w.cached[p], 1+w.cached[p]*(used-limit)/cached)
		}
	}
}

// round does what a controller does in one round, and reports whether anything has changed or is under way.
func (w *model) round() (isBusy bool) {
	w.evict()
	epoch, s := w.m.Epoch, w.state()
	w.plan = w.planner.Plan(s)
	var steps directory.Steps
	for _, move := range w.m.Moves {
		switch owners := w.m.OwnersOf(move.Partition); {
		case !w.hasMajority(move.Partition):
		case ring.SameNodes(owners, move.To):
			steps.Settle = append(steps.Settle, move)
		case len(filter(ring.Without(move.To, owners), w.isUp)) < len(ring.Without(move.To, owners)), w.plan.Unwanted(s.Group(move.Partition), owners, move.To):
			w.note("the move of %d to %v is canceled", move.Partition, move.To)
			steps.Moves = append(steps.Moves, ring.Move{Partition: move.Partition, To: owners})
		case w.random.IntN(2) == 0:
			steps.Settle = append(steps.Settle, move)
		default:
			isBusy = true
		}
	}
	if w.noGoal == nil {
		w.follow(s, &steps)
	}
	held := w.m.Held()
	for _, member := range w.m.Members {
		if member.State == ring.Removing && held[member.ID] == 0 && steps.Empty() {
			steps.Forget = append(steps.Forget, member.ID)
		}
	}
	w.reconcile(steps)
	return isBusy || w.m.Epoch != epoch || (len(w.plan.Steps) > 0 && w.noGoal == nil)
}

// follow adds the planner's changes of the goal to some steps, or else some of its moves.
func (w *model) follow(s State, steps *directory.Steps) {
	changes := w.planner.Changes(w.now, s, w.plan)
	if len(changes) > 0 || len(w.m.Balance.Exceptions) > 0 {
		next, err := directory.Except(w.m, balance.Exceptions(changes))
		if err != nil {
			w.failf("%+v: %v", changes, err)
		}
		if !slices.Equal(next.Exceptions, w.m.Balance.Exceptions) {
			w.note("changes %v", changes)
			steps.Balance = &next
			return
		}
	}
	for _, p := range w.plan.Reordered {
		steps.Settle = append(steps.Settle, ring.Move{Partition: p, To: w.goal.OwnersOf(p)})
	}
	for _, step := range w.plan.Steps {
		if !step.AwaitsEviction && w.random.IntN(3) > 0 && len(w.m.Moves)+len(steps.Moves) < ring.MaxMoves {
			w.checkStep(step)
			steps.Moves = append(steps.Moves, ring.Move{Partition: step.Group.Partition, To: step.To})
		}
	}
}

// checkStep checks that a step does no harm.
func (w *model) checkStep(step Step) {
	p, owners := step.Group.Partition, step.Group.Owners
	if p == ring.Directory {
		return
	}
	w.note("partition %d moves from %v to %v", p, owners, step.To)
	going, staying := ring.Without(owners, step.To), ring.Without(step.To, []ring.NodeID{step.Newcomer})
	dropsHealthy := slices.ContainsFunc(going, w.isUp)
	if dropsHealthy && len(filter(staying, w.isUp)) < len(staying) {
		w.failf("a healthy replica is dropped while another is down")
	}
	if dropsHealthy && w.crowding(step.To) > max(w.crowding(owners), w.crowding(w.goal.Owners[p])) {
		w.failf("the zones are weakened")
	}
	if step.Newcomer != 0 {
		w.copies++
		after := slices.Clone(w.m.Owners)
		after[p] = step.To
		if most := 1.1 * max(100, w.fullest(w.m.Owners, w.fill)); w.fill(after, step.Newcomer) > most {
			w.failf("node %d is filled to %.0f%%", step.Newcomer, w.fill(after, step.Newcomer))
		}
	}
}

// crowding counts the pairs of owners that share a zone.
func (w *model) crowding(owners []ring.NodeID) (pairs int) {
	for i, a := range owners {
		pairs += len(filter(owners[:i], func(b ring.NodeID) bool { return w.member(a).Zone == w.member(b).Zone }))
	}
	return pairs
}

// run lets time pass.
func (w *model) run(d time.Duration) {
	for end := w.now + d; w.now < end; w.now += 2 * time.Second {
		w.round()
	}
}

// rest runs until nothing has happened for the given time.
func (w *model) rest(quiet time.Duration) {
	const maxBusyRounds = 300
	for busyRounds, busyAt := 0, w.now; w.now-busyAt < 2*quiet; {
		if w.round() {
			busyRounds, busyAt = busyRounds+1, w.now
		}
		if busyRounds > maxBusyRounds {
			w.failf("the cluster does not come to rest")
		}
		w.now += 2 * time.Second
		if idle := w.now - busyAt; idle > 14*time.Second { // only a pause or a return can still end
			w.now += idle
		}
	}
}
