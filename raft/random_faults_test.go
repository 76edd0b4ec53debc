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

// victim is the host that a fault strikes: leaders more often than others.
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

// forget drops the readings of a host that crashed.
func (w *world) forget(h *host) {
	for number, o := range w.reads { // any order: each is checked alone
		if o.at == h {
			delete(w.reads, number)
		}
	}
}

// wall is the time of day as host i reads it. The first host of a group in which others
// know better is wrong by up to years, either way, and now and then by something else.
func (w *world) wall(i int) Stamp {
	now := startTime + Stamp(w.now)
	if w.chance(0.001) {
		w.wrong = time.Duration(w.random.Int64N(1<<58)) - 1<<57
	}
	if i == 0 && len(w.first.Voters) > 1 && w.changes == 0 {
		return now + Stamp(w.wrong)
	}
	return now
}

// skewToMemory makes damaged hosts come back while those that they promised
// something cannot be reached, and those that do not know of it can.
func (w *conditions) skewToDataLoss() {
	w.damage, w.crash, w.cut, w.syncing, w.tail = 1, 0.03, 0.05, 1, 0.02
	w.loss, w.pause = 0, 0
	w.churn = churn{}
}

// damageSomeHost perhaps spoils one more disk when everything else is well: nothing but the
// answers of the others can repair it.
func (w *world) damageSomeHost() {
	id := w.anyone()
	if w.hosts[id-1].tombstone != nil {
		return
	}
	w.crashHost(id)
	w.restart(int(id-1), w.hosts[id-1])
}

// damageHost makes the disk of a crashed host lose something, if the group can bear it:
// the others must be able to elect a leader, and to tell which hosts are members.
func (w *world) damageHost(h *host) {
	whole := func(id ID) bool { return id != h.config.ID && !w.hosts[id-1].disk.Damaged }
	if !w.chance(w.damage) || !hasQuorum(w.configuration(), whole) || !w.noChangeInProgress() {
		return
	}
	w.loseState(&h.disk)
	h.disk.Damaged, h.damagedAt = true, w.now
	w.forgetCampaigns(h.config.ID)
}

// loseState takes a suffix of the log away, or all of it and the snapshot, and perhaps
// the vote.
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

// forgetCampaigns strikes from the record what id voted for itself: a host that starts
// anew is no candidate any more, so nothing can come of it.
func (w *world) forgetCampaigns(id ID) {
	for key, choice := range w.votes { // any order: each is checked alone
		if key[0] == uint64(id) && choice == id {
			delete(w.votes, key)
		}
	}
}

// A churn is how much the members and the leader of a group are changed while
// everything else goes wrong.
type churn struct {
	extraHosts         int     // hosts that belong to no group at first
	changes, transfers float64 // how likely each is asked for in a turn
	stalls             float64 // how likely a disk does nothing for a while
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

// stall lets a disk do nothing for up to some election timeouts.
func (w *world) stall() {
	if w.chance(w.stalls) {
		w.stuck[w.victim()] = w.now + time.Duration(w.random.Int64N(int64(4*testElection)))
	}
}

// An attack is a fault with a purpose: what plain chance brings about too rarely.
type attack struct {
	isolatesLeaders bool    // against leaders
	leaderCrash     float64 // how likely a leader crashes, or is cut off
}

// skew makes most worlds good at something.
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

// skewToLeases makes a new leader appear, and commit something, as soon after the
// old one was cut off as it possibly can. With few proposals even a host that the
// leader does not reach has a log that can win.
func (w *conditions) skewToLeases(r *rand.Rand) {
	w.pace = testHeartbeat / 20
	w.leases, w.syncing, w.proposals, w.readRate = true, 1, []float64{0.1, 0.0005}[r.IntN(2)], 0.3
	w.loss, w.repeat, w.tail, w.crash, w.cut = 0, 0, 0, 0.001, 0
	w.pause = min(w.pause, 0.0001)
	w.isolatesLeaders = true
	w.quiesceAfter *= r.IntN(2) // a quiesced leader has no lease
}

// skewToShortTerms lets leaders come and go before what they have begun is known to many:
// logs end with entries of many terms, and a leader finds some of its own of old.
func (w *conditions) skewToShortTerms() {
	w.tiny, w.leaderCrash, w.syncing = true, 0.1, 0.3
	w.proposals, w.readRate = 0.01, 0.01
	w.loss, w.tail, w.crash, w.cut, w.pause, w.damage = 0, 0, 0, 0, 0, 0
	w.churn = churn{}
}

// length is how many times longer than others a world is: where ticks are short, or
// cheap.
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
	read time.Duration // what it showed
	at   time.Duration // real time
}

// clock is what host i takes for the time.
func (w *world) clock(i int) time.Duration {
	c := &w.clocks[i]
	c.read += time.Duration(float64(w.now-c.at) * c.rate)
	c.at = w.now
	return c.read
}

// adjust lets the clock of host i run at a rate from now on.
func (w *world) adjust(i int, rate float64) {
	w.clock(i)
	w.clocks[i].rate = rate
}

// randOf is the chance that host i draws its waits from. Eager hosts campaign as soon as
// they may. Where leaders are isolated only one is eager, for two are in each other's way.
func (w *world) randOf(i int) func(int) int {
	eager := w.random.IntN(2) == 0
	return func(n int) int {
		if (w.isolatesLeaders && w.isolation.eager == ID(i+1)) || (!w.isolatesLeaders && eager) {
			n = n/50 + 1
		}
		return w.random.IntN(n)
	}
}

// An isolation brings about another leader while the isolated one goes on.
// It is a play in three acts, which are repeated.
type isolation struct {
	phase   int
	leader  ID
	eager   ID            // the host that campaigns next, soon
	next    time.Duration // when the next act begins
	applied int           // how much was committed
}

// attackLeaders isolates leaders, phase by phase, or lets them crash.
func (w *world) attackLeaders() {
	if w.isolatesLeaders && w.now >= w.isolation.next {
		w.isolation.next = w.now + w.nextPhase()
		w.isolation.phase++
	}
	w.crashLeader(w.leaderOr(None))
}

// crashLeader perhaps crashes a leader, or lets it take the place of the host that was cut off
// before, above all when a host has just applied something new: few know of it.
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

// nextPhase begins an act, and returns how long it takes.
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

// prepareIsolation prepares the isolation of a leader, if there is one. What it takes for an
// election timeout is longer than what most others do. And sometimes one of them campaigns
// early, and all others refuse for the leader's sake; or the leader is paused, and finds
// answers of old when it goes on.
func (w *world) prepareIsolation(leader ID, some time.Duration) time.Duration {
	w.isolation.leader = leader
	if leader == None {
		w.isolation.phase = 2 // wait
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

// cutLinks replaces the cuts there are: by none, by the isolation of a host, by one
// link of it, or by a few links in one direction each.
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

// A nodeWatch is what one host of a world knows of the processes of the others: it
// hears of one as long as that runs and the link from there is not cut. It is gone
// with its host.
type nodeWatch struct {
	heard  []time.Duration // by host; real time
	silent []bool
	lives  []int // of the process that was heard
	life   int   // of the host itself
}

// watch begins to watch for host i, which begins a life.
func (w *world) watch(i int) *nodeWatch {
	n := len(w.hosts)
	v := nodeWatch{life: w.lives[i], heard: make([]time.Duration, n), silent: make([]bool, n), lives: make([]int, n)}
	for j := range v.heard {
		v.heard[j], v.lives[j] = w.now, -1
	}
	w.watchers[i] = v
	return &w.watchers[i]
}

// liveness is what the watcher of host i has to tell since it was last asked.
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

// drawHints tells host i now and then that those have ended which are down, or only cut off.
func (w *world) drawHints(i int) (ended []ID) {
	for j, h := range w.hosts {
		if id := ID(j + 1); (h.replica == nil || w.blocked[[2]ID{id, ID(i + 1)}]) && w.random.IntN(20) == 0 {
			ended = append(ended, id)
		}
	}
	return ended
}

// crashQuiescedLeader crashes a host. It comes back soon, unless the others can do without it.
func (w *world) crashQuiescedLeader(h *host) {
	w.marks["quiesced leader crashes"]++
	w.damage = 0 // enough may be damaged as it is
	if len(w.configuration().Voters) > 2 && w.random.IntN(2) == 0 {
		w.lost = h.config.ID
	}
	w.crashHost(h.config.ID)
}
