package space

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/raft/snapshot"
)

// A model is a node that follows its planner, reduced to the sizes of its files. It shares no arithmetic with the ledger.
type model struct {
	planner  *Planner
	plan     Plan
	now      time.Duration
	capacity int
	replicas []*modelReplica
	journal  int // length of the current generation
	renewing bool
	obsolete int // snapshots that are still being sent

	granted, refused int // requests that add data
}

type modelReplica struct {
	group    raft.GroupID
	state    int // length of a snapshot that is taken now
	snapshot int // length of the newest one
	log      int // applied since

	pending []write // admitted, and in the journal
	parked  *write  // waits for an answer

	capture *modelCapture // or nil
}

type modelCapture struct{ bytes, written, log int }

// A write is an entry, and by how much it changes the state.
type write struct {
	bytes, growth   int
	purpose         peer.Purpose
	funded, ceiling int
	grant           int // that the planner has given for its data
}

func newModel(capacity, partitions int) *model {
	m := &model{capacity: capacity}
	for i := range partitions {
		m.replicas = append(m.replicas, &modelReplica{group: raft.GroupID(i + 1)})
	}
	m.restart()
	return m
}

// restart applies the journal, and forgets everything that is not on the disk.
func (m *model) restart() {
	m.planner = New(Config{Self: 1, Partitions: len(m.replicas), PieceBytes: m.capacity / 256})
	m.planner.SetMembers([]actors.NodeID{1})
	m.renewing, m.obsolete = false, 0
	for _, r := range m.replicas {
		for len(r.pending) > 0 {
			r.apply()
		}
		r.parked, r.capture = nil, nil
		m.planner.AddReplica(r.group)
		m.planner.ReportReplica(m.now, m.volume(), r.use())
	}
	m.planner.ReportJournal(m.now, journal.Size{Bytes: m.journal})
	m.planner.Recovered()
	m.replan()
}

func (m *model) used() int {
	used := m.journal + m.obsolete
	for _, r := range m.replicas {
		used += r.snapshot
		if r.capture != nil {
			used += r.capture.written
		}
	}
	return used
}

func (m *model) volume() actors.Space {
	available := int64(m.capacity - m.used())
	reserved := min(m.plan.Reserve.Bytes, available)
	return actors.Space{Capacity: int64(m.capacity), Free: available - reserved, Reserved: reserved}
}

// survives returns an error unless the node could restart now, snapshot all its replicas and compact its journal, and
// still log a few votes. It tries that with the least favourable order of snapshots.
func (m *model) survives() error {
	free, votes := m.capacity-m.journal, min(m.capacity/32, 8<<20)
	if m.used() > m.capacity {
		return fmt.Errorf("the files take %d bytes", m.used())
	}
	for _, r := range m.replicas {
		free -= max(r.snapshot, r.finalState())
	}
	for _, r := range m.replicas {
		if free < min(r.snapshot, r.finalState())+votes {
			return fmt.Errorf("%d bytes are left to replace a snapshot of %d bytes by one of %d", free, r.snapshot, r.finalState())
		}
	}
	return nil
}

func (r *modelReplica) finalState() int {
	state := r.state
	for _, w := range r.pending {
		state = max(state+w.growth, 0)
	}
	return state
}

// grants returns what the planner has given for the data of the pending commands. Later ceilings include it.
func (r *modelReplica) grants() (bytes int) {
	for _, w := range r.pending {
		bytes += w.grant
	}
	return bytes
}

func (r *modelReplica) use() peer.DiskUse {
	u := peer.DiskUse{Group: r.group, Log: r.log, Next: r.state, Growth: r.state - r.snapshot, Leads: true}
	u.Debt = max(u.Growth, 0)
	for _, w := range r.pending {
		u.Pending += w.bytes + w.funded
		u.Unclaimed = max(u.Unclaimed, w.ceiling-r.state)
	}
	u.Unclaimed = max(u.Unclaimed-r.grants(), 0)
	if r.capture != nil {
		u.Busy, u.Extra, u.Debt = true, r.capture.written, max(u.Debt, r.capture.bytes-r.snapshot)
	}
	return u
}

func (r *modelReplica) apply() {
	w := r.pending[0]
	r.pending, r.log, r.state = r.pending[1:], r.log+w.bytes, max(r.state+w.growth, 0)
}

func (m *model) report(r *modelReplica) {
	if m.planner.ReportReplica(m.now, m.volume(), r.use()) {
		m.replan()
	}
}

func (m *model) replan() { m.carryOut(m.planner.Plan(m.now, m.volume())) }

func (m *model) tick() {
	m.now += TickInterval
	m.carryOut(m.planner.Tick(m.now, m.volume()))
}

func (m *model) carryOut(plan *Plan) {
	m.plan = *plan
	m.renewing = m.renewing || plan.Renew
	var changed []*modelReplica
	for _, g := range plan.Snapshots {
		r := m.replicas[g-1]
		r.beginCapture()
		changed = append(changed, r)
	}
	for _, a := range plan.Answers {
		r := m.replicas[a.Group-1]
		w := *r.parked
		r.parked = nil
		if a.Granted {
			m.log(r, m.withLateCeiling(r, w))
		}
		if w.growth > 0 && a.Granted {
			m.granted++
		} else if w.growth > 0 {
			m.refused++
		}
		changed = append(changed, r)
	}
	for _, r := range changed {
		m.report(r)
	}
}

func (r *modelReplica) beginCapture() {
	if r.capture == nil && r.log > 0 {
		r.capture = &modelCapture{bytes: r.state, log: r.log}
	}
}

func (m *model) log(r *modelReplica, w write) {
	r.pending, m.journal = append(r.pending, w), m.journal+w.bytes
}

// headroom returns how much data the entries of a replica may add without a grant.
func (m *model) headroom() int {
	if full := m.plan.Limits.Full; len(full) > 0 {
		return full[0].Headroom
	}
	return m.plan.Limits.Share
}

// withLateCeiling returns a write that has waited for an answer. A peer sets the ceiling when it proposes the write, and
// the state may have shrunk since the request. A write that ends above its ceiling has no effect.
func (m *model) withLateCeiling(r *modelReplica, w write) write {
	if m.plan.Limits.Share == 0 || w.purpose == peer.AcceptedGrowth {
		return w
	}
	if w.purpose == peer.NewGrowth || w.purpose == peer.Upload {
		w.grant = w.bytes + w.funded
	}
	w.ceiling = r.state + r.grants() + w.grant + m.headroom()
	if w.growth > w.grant && r.finalState()+w.growth > w.ceiling {
		w.growth = 0
	}
	return w
}

// submit admits a write as a peer does. A write that adds more than its headroom asks for what it adds.
func (m *model) submit(r *modelReplica, w write) {
	limits, request, headroom := m.plan.Limits, w.bytes, m.headroom()
	if w.purpose != peer.AcceptedGrowth {
		w.ceiling = r.state + r.grants() + headroom
	}
	overCeiling := limits.Share > 0 && w.growth > 0 && r.finalState()+w.growth > r.state+headroom
	switch {
	case r.parked != nil:
		return
	case len(limits.Full) > 0 && (w.purpose == peer.NewGrowth || (overCeiling && w.purpose == peer.NoGrowth)):
		m.refused++
		return
	case len(limits.Full) > 0 && w.purpose == peer.AcceptedGrowth:
	case overCeiling && w.purpose != peer.AcceptedGrowth:
		w.funded, request = max(w.growth-w.bytes, 0), max(w.growth, w.bytes)
		if w.purpose == peer.NoGrowth {
			w.purpose = peer.NewGrowth
		}
	case !limits.Hold && (limits.Share == 0 || r.use().Pending+w.bytes <= limits.Share):
		m.log(r, w)
		m.report(r)
		return
	case w.purpose == peer.NoGrowth: // the ceiling does not include such a grant
		w.growth = min(w.growth, 0)
	}
	r.parked = &w
	m.planner.Request(m.now, peer.SpaceRequest{Group: r.group, Bytes: request, For: w.purpose})
	m.replan()
}

// work lets a replica apply an entry and write a part of its snapshot. The predecessor of a snapshot may be in transfer.
func (m *model) work(r *modelReplica, pinned bool) {
	if len(r.pending) > 0 {
		r.apply()
	}
	if c := r.capture; c != nil {
		piece := min(c.bytes-c.written, m.capacity/16)
		c.written += piece
		switch {
		case int64(m.capacity-m.used()) < m.plan.Reserve.KeptFrom(int64(c.written)):
			r.capture = nil
		case c.written == c.bytes:
			if pinned && m.obsolete == 0 {
				defer m.setObsolete(r.snapshot)
				m.obsolete = r.snapshot
				m.planner.ReportTransfers(snapshot.Transfers{UseSpace: r.snapshot > 0, Obsolete: r.snapshot})
			}
			r.snapshot, r.log, r.capture = c.bytes, r.log-c.log, nil
		}
	}
	m.report(r)
}

func (m *model) setObsolete(bytes int) {
	m.obsolete = bytes
	m.planner.ReportTransfers(snapshot.Transfers{UseSpace: bytes > 0, Obsolete: bytes})
	m.replan()
}

// compact copies what the journal still needs, if that was asked for and fits.
func (m *model) compact() {
	live := 0
	for _, r := range m.replicas {
		live += r.log
		for _, w := range r.pending {
			live += w.bytes
		}
	}
	renewed := m.renewing
	if renewed && 2*live <= m.capacity-m.used() {
		m.journal = live
	}
	m.renewing = false
	m.planner.ReportJournal(m.now, journal.Size{Bytes: m.journal, Renewed: renewed})
	m.replan()
}

// settle lets everything finish that is under way.
func (m *model) settle() {
	m.setObsolete(0)
	for range 100 {
		for _, r := range m.replicas {
			m.work(r, false)
		}
		m.compact()
		m.tick()
	}
}

// drawWrite returns a write of any kind. Its sizes range from a few bytes to the whole volume.
func (m *model) drawWrite(chance *rand.Rand, r *modelReplica, deletes float64) write {
	size := func() int { return 1 + chance.IntN(m.capacity>>chance.IntN(12)) }
	short, bytes := 1+chance.IntN(200), size()
	if chance.Float64() < deletes {
		return write{bytes: short, growth: -min(size(), r.state), purpose: peer.Deletion}
	}
	kinds := []write{
		{bytes: bytes, growth: bytes, purpose: peer.NewGrowth},      // SET of a new key
		{bytes: bytes, purpose: peer.NewGrowth},                     // SET of an old key
		{bytes: short, growth: bytes, purpose: peer.NewGrowth},      // SETRANGE or COPY
		{bytes: short, growth: bytes, purpose: peer.NoGrowth},       // a script that deletes first
		{bytes: bytes, purpose: peer.NoGrowth},                      // PUBLISH
		{bytes: bytes, growth: bytes, purpose: peer.Upload},         // a piece
		{bytes: bytes, growth: bytes, purpose: peer.AcceptedGrowth}, // an entry of another leader
	}
	return kinds[chance.IntN(len(kinds))]
}

// step does one random thing. Some runs give the first replica most of the writes.
func (m *model) step(chance *rand.Rand, skew, deletes float64) {
	r := m.replicas[chance.IntN(len(m.replicas))]
	switch n := chance.IntN(1000); {
	case n < 450:
		if chance.Float64() < skew {
			r = m.replicas[0]
		}
		m.submit(r, m.drawWrite(chance, r, deletes))
	case n < 900:
		m.work(r, n < 480)
	case n < 940:
		m.compact()
	case n < 980:
		m.tick()
	case n < 990:
		m.setObsolete(0)
	case n < 998: // the replica's own threshold
		r.beginCapture()
		m.report(r)
	default:
		m.restart()
	}
}

func (m *model) isEmpty() bool {
	return !slices.ContainsFunc(m.replicas, func(r *modelReplica) bool { return r.state > 0 })
}
