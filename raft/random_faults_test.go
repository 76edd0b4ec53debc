package raft

import (
	"math/rand/v2"
	"slices"
	"time"
)

func (w *world) injectFaults() {
	for i, h := range w.hosts {
		if h.replica == nil && h.tombstone == nil && h.config.ID != w.lost && w.chance(0.05) {
			w.restart(i, h)
		}
	}
	if w.chance(w.crash) {
		w.crashHost(w.victim())
	}
	if w.chance(w.pause) {
		w.paused[w.victim()-1] = w.now + time.Duration(w.random.Int64N(int64(4*testElection)))
	}
	w.stall()
	if w.chance(w.cut) {
		w.cutLinks(w.victim())
	}
	w.attackLeaders()
}

// victim picks the host for a fault, with a bias toward the leader.
func (w *world) victim() ID {
	if w.chance(0.5) {
		return w.leaderOr(w.anyone())
	}
	return w.anyone()
}

func (w *world) crashHost(id ID) {
	h := w.hosts[id-1]
	if h.replica != nil {
		h.crash(w.random.IntN(len(h.queue) + 1))
		w.damageHost(h)
		w.forget(h)
	}
}

// forget drops the pending reads of a host that crashed.
func (w *world) forget(h *host) {
	for number, o := range w.reads { // any order: the reads are independent
		if o.at == h {
			delete(w.reads, number)
		}
	}
}

// wall returns the wall clock of host i. If the group has other voters and fixed members, the first host's clock is
// wrong by up to several years in either direction, and occasionally jumps.
func (w *world) wall(i int) Stamp {
	now := startTime + Stamp(w.now)
	if w.chance(0.001) && !w.steadyClocks {
		w.wrong = time.Duration(w.random.Int64N(1<<58)) - 1<<57
	}
	if i == 0 && len(w.first.Voters) > 1 && w.changes == 0 {
		return now + Stamp(w.wrong)
	}
	return now
}

// skewToDataLoss tunes a run to test data loss. Damaged hosts often restart while the hosts that received their lost
// votes are unreachable, and the others are reachable.
func (w *conditions) skewToDataLoss() {
	w.damage, w.crash, w.cut, w.syncing, w.tail = 1, 0.03, 0.05, 1, 0.02
	w.loss, w.pause = 0, 0
	w.churn = churn{}
}

// damageSomeHost crashes and restarts a host of the healed group, and may damage its disk. Only the other hosts'
// answers can then repair it.
func (w *world) damageSomeHost() {
	id := w.anyone()
	if w.hosts[id-1].tombstone != nil {
		return
	}
	w.crashHost(id)
	w.restart(int(id-1), w.hosts[id-1])
}

// damageHost may make the disk of a crashed host lose data, if the group can tolerate that. The other hosts must be
// able to elect a leader, and must agree on the members.
func (w *world) damageHost(h *host) {
	whole := func(id ID) bool { return id != h.config.ID && !w.hosts[id-1].disk.Damaged }
	if !w.chance(w.damage) || !hasQuorum(w.configuration(), whole) || !w.noChangeInProgress() {
		return
	}
	w.loseState(&h.disk)
	h.disk.Damaged, h.damagedAt = true, w.now
	w.forgetCampaigns(h.config.ID)
}

// loseState removes a suffix of the log, or the whole log and the snapshot. It may also clear the vote or lower the
// term.
func (w *world) loseState(disk *State) {
	n := w.random.IntN(len(disk.Entries) + 1)
	disk.Entries = slices.Clip(disk.Entries[:n])
	if w.chance(0.2) {
		disk.Entries, disk.Snapshot = nil, Snapshot{}
	}
	switch w.random.IntN(3) {
	case 0:
		disk.Vote = Vote{}
	case 1:
		disk.Vote = Vote{Term: disk.Vote.Term - min(disk.Vote.Term, Term(w.random.IntN(3)))}
	}
}

// forgetCampaigns deletes the record of the votes that id cast for itself. A restarted host is no longer a candidate,
// so those votes cannot elect it.
func (w *world) forgetCampaigns(id ID) {
	for key, choice := range w.votes { // any order: the votes are independent
		if key[0] == uint64(id) && choice == id {
			delete(w.votes, key)
		}
	}
}

// A churn sets how often a run changes the members and the leader, in addition to its faults.
type churn struct {
	extraHosts         int     // hosts that are not initial members
	changes, transfers float64 // probability of each kind of request in a step
	stalls             float64 // probability that a disk stalls
}

func drawChurn(r *rand.Rand) (u churn) {
	if r.IntN(2) == 0 {
		u.extraHosts, u.changes = 1+r.IntN(3), 0.02*r.Float64()
	}
	if r.IntN(2) == 0 {
		u.transfers = 0.01 * r.Float64()
	}
	if r.IntN(2) == 0 {
		u.stalls = 0.01 * r.Float64()
	}
	return u
}

// stall may stop a disk for up to four election timeouts.
func (w *world) stall() {
	if w.chance(w.stalls) {
		w.stuck[w.victim()] = w.now + time.Duration(w.random.Int64N(int64(4*testElection)))
	}
}

// An attack configures targeted faults, for situations that random faults produce too rarely.
type attack struct {
	isolatesLeaders bool    // repeatedly isolate the leader; see isolation
	leaderCrash     float64 // probability that a leader crashes or is cut off
}

// skew specializes most runs for one class of bugs.
func (w *conditions) skew(r *rand.Rand) {
	switch r.IntN(8) {
	case 0, 1:
		w.skewToLeases(r)
	case 2:
		w.skewToDataLoss()
	case 3, 4:
		w.skewToShortTerms()
	}
}

// skewToLeases tunes a run to test leases. A new leader is elected, and commits an entry, as soon as possible after the
// old leader is cut off. With few proposals, even a host that the leader cannot reach has a log that can win.
func (w *conditions) skewToLeases(r *rand.Rand) {
	w.pace = testHeartbeat / 20
	w.leases, w.syncing, w.proposals, w.readRate = true, 1, []float64{0.1, 0.0005}[r.IntN(2)], 0.3
	w.loss, w.repeat, w.tail, w.crash, w.cut = 0, 0, 0, 0.001, 0
	w.pause = min(w.pause, 0.0001)
	w.isolatesLeaders = true
	w.quiesceAfter *= r.IntN(2) // a quiesced leader has no lease
}

// skewToShortTerms tunes a run so that leaders change before their entries are widely replicated. Logs then end with
// uncommitted entries from many terms, and a leader may find entries from its own earlier terms.
func (w *conditions) skewToShortTerms() {
	w.tiny, w.leaderCrash, w.syncing = true, 0.1, 0.3
	w.proposals, w.readRate = 0.01, 0.01
	w.loss, w.tail, w.crash, w.cut, w.pause, w.damage = 0, 0, 0, 0, 0, 0
	w.churn = churn{}
}

// length returns the factor by which a run is lengthened, because its ticks are short or cheap.
func (w *conditions) length() int {
	switch {
	case w.isolatesLeaders:
		return 4
	case w.leaderCrash > 0:
		return 2
	}
	return 1
}

// A hostClock is the clock of a host. None runs faster than another by more than ClockDrift.
type hostClock struct {
	rate float64
	read time.Duration // its last reading
	at   time.Duration // the real time of that reading
}

// clock returns the monotonic time of host i.
func (w *world) clock(i int) time.Duration {
	c := &w.clocks[i]
	c.read += time.Duration(float64(w.now-c.at) * c.rate)
	c.at = w.now
	return c.read
}

// adjust changes the rate of the clock of host i.
func (w *world) adjust(i int, rate float64) {
	w.clock(i)
	w.clocks[i].rate = rate
}

// randOf returns the random source for the election timeouts of host i. An eager host always draws a short timeout. In
// runs that isolate leaders, only one host is eager at a time, because two would split the vote.
func (w *world) randOf(i int) func(int) int {
	eager := w.random.IntN(2) == 0
	return func(n int) int {
		if (w.isolatesLeaders && w.isolation.eager == ID(i+1)) || (!w.isolatesLeaders && eager) {
			n = n/50 + 1
		}
		return w.random.IntN(n)
	}
}

// An isolation makes the group elect a new leader while the isolated old leader keeps running. It cycles through three
// phases: prepare, isolate and heal.
type isolation struct {
	phase   int
	leader  ID
	eager   ID            // the host that campaigns first
	next    time.Duration // when the next phase starts
	applied int           // the number of committed entries at the last tick
}

// attackLeaders isolates leaders, phase by phase, or lets them crash.
func (w *world) attackLeaders() {
	if w.isolatesLeaders && w.now >= w.isolation.next {
		w.isolation.next = w.now + w.nextPhase()
		w.isolation.phase++
	}
	w.crashLeader(w.leaderOr(None))
}

// crashLeader may crash the leader, or isolate it instead of the previously isolated host. That is more likely just
// after an entry was committed, when few hosts know of the commit.
func (w *world) crashLeader(leader ID) {
	danger := w.leaderCrash
	if len(w.committed) > w.isolation.applied {
		danger *= 6
	}
	w.isolation.applied = len(w.committed)
	switch {
	case leader == None || !w.chance(danger):
	case w.chance(0.5):
		w.crashHost(leader)
	default:
		clear(w.blocked)
		w.isolate(leader)
	}
}

// nextPhase starts the next phase of the isolation, and returns its duration.
func (w *world) nextPhase() time.Duration {
	some := time.Duration(w.random.Int64N(int64(testElection)))
	switch w.isolation.phase % 3 {
	case 0:
		return w.prepareIsolation(w.leaderOr(None), some)
	case 1:
		w.isolate(w.isolation.leader)
		w.isolation.eager = w.anyone()
		return testElection + some
	}
	clear(w.blocked)
	return some
}

// prepareIsolation prepares to isolate the leader, if there is one. It makes the leader's clock slower than most other
// clocks. Sometimes it also cuts the link to one follower, which campaigns early and is refused because of the other
// hosts' vote leases. Or it pauses the leader, which then finds old responses when it resumes.
func (w *world) prepareIsolation(leader ID, some time.Duration) time.Duration {
	w.isolation.leader = leader
	if leader == None {
		w.isolation.phase = 2 // skip the isolation, and try again
		return some / 2
	}
	for i := range w.hosts {
		w.adjust(i, 1+0.0999*float64(min(1, w.random.IntN(6))))
	}
	w.adjust(int(leader-1), 1)
	switch w.random.IntN(3) {
	case 0:
		w.block(leader, w.isolation.eager)
		return some
	case 1:
		w.paused[leader-1] = w.now + testElection + some/2
		return testHeartbeat / 2
	}
	return some / 5
}

// cutLinks heals all links, and then does one of four things: nothing, isolate the host id, cut one of its links, or
// cut a few random links in one direction.
func (w *world) cutLinks(id ID) {
	clear(w.blocked)
	other := w.anyone()
	switch w.random.IntN(4) {
	case 0:
	case 1:
		w.isolate(id)
	case 2:
		w.block(id, other)
	default:
		for range len(w.hosts) {
			w.blocked[[2]ID{w.anyone(), w.anyone()}] = true
		}
	}
}

func (w *world) isolate(id ID) {
	for i := range w.hosts {
		w.block(id, ID(i+1))
	}
}

func (w *world) block(a, b ID) {
	w.blocked[[2]ID{a, b}] = true
	w.blocked[[2]ID{b, a}] = true
}

// A nodeWatch simulates one host's failure detector. The host hears another host while that host is running and the
// link from it is not cut. A restart resets the watch.
type nodeWatch struct {
	heard  []time.Duration // when each host was last heard, in real time
	silent []bool
	lives  []int // the restart count of each host when it was last heard
	life   int   // the restart count of the watching host
}

// watch resets the failure detector of host i after it has started.
func (w *world) watch(i int) *nodeWatch {
	n := len(w.hosts)
	v := nodeWatch{life: w.lives[i], heard: make([]time.Duration, n), silent: make([]bool, n), lives: make([]int, n)}
	for j := range v.heard {
		v.heard[j], v.lives[j] = w.now, -1
	}
	w.watchers[i] = v
	return &w.watchers[i]
}

// liveness returns the changes that the failure detector of host i has seen since the last call.
func (w *world) liveness(i int) (news []Liveness) {
	v := &w.watchers[i]
	if v.heard == nil || v.life != w.lives[i] {
		v = w.watch(i)
	}
	for j, h := range w.hosts {
		id := ID(j + 1)
		hears := (h.replica != nil || h.tombstone != nil) && w.paused[j] <= w.now && !w.blocked[[2]ID{id, ID(i + 1)}]
		switch {
		case j == i:
		case hears && (v.silent[j] || v.lives[j] != w.lives[j]):
			v.silent[j], v.lives[j], v.heard[j] = false, w.lives[j], w.now
			news = append(news, Liveness{ID: id})
		case hears:
			v.heard[j] = w.now
		case !v.silent[j] && w.now-v.heard[j] >= testElection:
			v.silent[j] = true
			news = append(news, Liveness{ID: id, Silent: true})
		}
	}
	return news
}

// drawHints returns random hints for Input.Ended of host i. They name hosts that are down, or only cut off.
func (w *world) drawHints(i int) (ended []ID) {
	for j, h := range w.hosts {
		if id := ID(j + 1); (h.replica == nil || w.blocked[[2]ID{id, ID(i + 1)}]) && w.random.IntN(20) == 0 {
			ended = append(ended, id)
		}
	}
	return ended
}

// crashQuiescedLeader crashes a quiesced leader. If the group can continue without it, it may stay down.
func (w *world) crashQuiescedLeader(h *host) {
	w.marks["quiesced leader crashes"]++
	w.damage = 0 // the group may not tolerate further damage
	if len(w.configuration().Voters) > 2 && w.random.IntN(2) == 0 {
		w.lost = h.config.ID
	}
	w.crashHost(h.config.ID)
}
