package raft

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

const (
	testElection  = 100 * time.Millisecond
	testHeartbeat = 10 * time.Millisecond
)

// conditions are the fault rates and settings of one run. Each run draws its own, because some bugs appear only when
// certain faults are absent.
type conditions struct {
	loss, repeat, tail  float64
	crash, cut, pause   float64
	syncing             float64 // probability that a disk completes Saves in a tick
	leases              bool
	fast                uint // a bit for each host with FastFailover
	tiny                bool // use very small batch and window limits
	proposals, readRate float64
	pace                time.Duration // scale of ticks and message delays
	captures            float64       // probability that a host starts a snapshot in a step
	trailing            int           // Config.TrailingBytes
	damage              float64       // probability that a crash damages the disk
	quiesceAfter        int           // Config.QuiesceAfter
	churn
	attack
}

func drawConditions(r *rand.Rand) conditions {
	maybe := func(p float64) float64 {
		if r.IntN(2) == 0 {
			return 0
		}
		return p * r.Float64()
	}
	w := conditions{
		loss: maybe(0.3), repeat: maybe(0.3), tail: maybe(0.1),
		crash: maybe(0.02), cut: maybe(0.03), pause: maybe(0.02),
		syncing: 0.1 + 0.9*r.Float64(),
		leases:  r.IntN(2) == 0, tiny: r.IntN(2) == 0,
		proposals: 0.5 * r.Float64(), readRate: 0.5 * r.Float64(),
		pace:     testHeartbeat / 2,
		captures: maybe(0.2), trailing: r.IntN(4) * 80, churn: drawChurn(r),
		damage: maybe(1), quiesceAfter: r.IntN(4),
	}
	w.fast = r.Uint() | r.Uint()
	w.skew(r)
	if w.quiesceAfter > 0 && r.IntN(2) == 0 {
		w.proposals, w.readRate = 0.002, 0.002 // rare work, so that the group quiesces and wakes
	}
	return w
}

type envelope struct {
	bytes []byte
	from  ID
	to    ID
	at    time.Duration
}

// A pendingRead is a read that has not been served or refused yet.
type pendingRead struct {
	at    *host
	floor int // how many committed entries it must see
}

// A world is one group in a simulated network, with its checks.
type world struct {
	conditions
	random       *rand.Rand
	now          time.Duration // real time, which no host sees directly
	hosts        []*host
	clocks       []hostClock
	wrong        time.Duration // the error of the first host's wall clock
	steadyClocks bool          // that error does not change
	paused       []time.Duration
	watchers     []nodeWatch
	lives        []int // how often each host was restarted
	lost         ID    // a host that stays down permanently
	blocked      map[[2]ID]bool
	network      []envelope
	committed    []Entry // all committed entries
	decided      []Term  // for each committed entry, the latest term in which it can have been committed
	leaders      map[Term]ID
	votes        map[[2]uint64]ID // by replica and term, across restarts
	reads        map[uint64]pendingRead
	applied      []Index // each host's applied index
	first        Configuration
	checked      map[ID]position      // the last configuration entry checked for each leader, and the leader's term
	configured   map[ID]Index         // each host's last seen Status.Configured
	stuck        map[ID]time.Duration // until when each host's disk is stalled
	isolation    isolation
	marks        map[string]int
	served       int
	// compactions counts the Saves with a snapshot, and restored counts the snapshots installed from other hosts.
	compactions, restored int
	promised              map[ID]Term // the latest term in which each host voted or responded to a leader
	refused               int
	proofs                []Tombstone
	err                   error
}

func newWorld(seed uint64, size int) *world {
	random := rand.New(rand.NewPCG(seed, 1))
	w := &world{
		random: random, conditions: drawConditions(random),
		now: time.Second, blocked: map[[2]ID]bool{}, leaders: map[Term]ID{},
		votes: map[[2]uint64]ID{}, reads: map[uint64]pendingRead{}, checked: map[ID]position{},
		configured: map[ID]Index{}, stuck: map[ID]time.Duration{}, marks: map[string]int{},
		promised: map[ID]Term{},
	}
	for i := range size {
		w.first.Voters = append(w.first.Voters, ID(i+1))
	}
	hosts := size + w.extraHosts
	w.paused, w.applied = make([]time.Duration, hosts), make([]Index, hosts)
	w.watchers, w.lives = make([]nodeWatch, hosts), make([]int, hosts)
	for i := range hosts {
		w.clocks = append(w.clocks, hostClock{rate: 1 + 0.0999*random.Float64()})
		w.hosts = append(w.hosts, newHost(w.config(i), w.clock(i), w.randOf(i)))
	}
	return w
}

func (w *world) config(i int) Config {
	c := Config{
		ID: ID(i + 1), ElectionTimeout: testElection, HeartbeatInterval: testHeartbeat, ClockDrift: 0.1,
		Leases: w.leases, Preferred: i == 0, FastFailover: w.fast>>i&1 == 1,
		BatchBytes: 1000, InflightMessages: 8, InflightBytes: 4000, UncommittedBytes: 10000,
		TrailingBytes: w.trailing, LaggingBytes: 2 * w.trailing, QuiesceAfter: w.quiesceAfter, SpareInterval: time.Duration(i%2) * testHeartbeat / 2,
	}
	if w.tiny {
		c.BatchBytes, c.InflightMessages, c.InflightBytes, c.UncommittedBytes = 1, 2, 100, 300
	}
	if i < len(w.first.Voters) {
		c.Voters = w.first.Voters
	} else {
		c.Founders = w.first.Voters
	}
	return c
}

func (w *world) fail(format string, args ...any) {
	if w.err == nil {
		w.err = fmt.Errorf(format, args...)
	}
}

func (w *world) chance(p float64) bool { return w.random.Float64() < p }

// tick advances time a little, injects faults and steps the hosts.
func (w *world) tick() {
	w.now += time.Duration(w.random.Int64N(int64(w.pace)))
	w.injectFaults()
	inboxes := w.arrivals()
	for _, i := range w.random.Perm(len(w.hosts)) {
		if h := w.hosts[i]; h.replica != nil && w.paused[i] <= w.now {
			w.turn(i, h, inboxes[i])
		} else if h.tombstone != nil {
			w.answerFromTombstone(i, h, inboxes[i])
		} else if h.replica != nil {
			w.requeue(inboxes[i], h)
		}
	}
}

// requeue puts a paused host's messages back on the network, for when it resumes.
func (w *world) requeue(messages []Message, h *host) {
	for _, m := range messages {
		w.network = append(w.network, envelope{m.AppendTo(nil), m.From, h.config.ID, w.now})
	}
}

// leaderOr returns the leader with the highest term, or id if there is no leader.
func (w *world) leaderOr(id ID) ID {
	term := Term(0)
	for _, h := range w.hosts {
		if h.replica != nil && h.replica.role.kind() == Leader && h.replica.vote.Term > term {
			id, term = h.config.ID, h.replica.vote.Term
		}
	}
	return id
}

func (w *world) restart(i int, h *host) {
	h.start(w.clock(i))
	w.lives[i]++
	w.applied[i] = h.disk.Snapshot.Index
}

func (w *world) anyone() ID { return ID(w.random.IntN(len(w.hosts)) + 1) }

// arrivals removes the messages that are due from the network, and returns them by receiver.
func (w *world) arrivals() [][]Message {
	inboxes := make([][]Message, len(w.hosts))
	kept := w.network[:0]
	for _, e := range w.network {
		if e.at > w.now {
			kept = append(kept, e)
			continue
		}
		inboxes[e.to-1] = append(inboxes[e.to-1], w.open(e))
	}
	w.network = kept
	return inboxes
}

func (w *world) open(e envelope) Message {
	m, err := DecodeMessage(e.bytes)
	if err != nil {
		w.fail("decoding: %v", err)
	}
	return m
}

func (w *world) send(m Message) {
	if m.To == m.From || w.blocked[[2]ID{m.From, m.To}] || w.chance(w.loss) {
		return
	}
	delay := w.random.Int64N(2 * int64(w.pace))
	if w.chance(w.tail) {
		delay = w.random.Int64N(int64(5 * testElection))
	}
	e := envelope{m.AppendTo(nil), m.From, m.To, w.now + time.Duration(delay)}
	w.network = append(w.network, e)
	if w.chance(w.repeat) {
		e.at += time.Duration(w.random.Int64N(int64(3 * testElection)))
		w.network = append(w.network, e)
	}
}

// turn gives host i one Step, if it needs one.
func (w *world) turn(i int, h *host, inbox []Message) {
	synced := w.syncs(h)
	if synced {
		h.sync(1 + w.random.IntN(len(h.queue)))
	}
	in := Input{
		Now:       max(w.clock(i), h.replica.now),
		Wall:      w.wall(i),
		Messages:  inbox,
		Proposals: w.drawProposals(),
		Reads:     w.drawReads(h),
		Change:    w.drawChange(h),
		Transfer:  w.drawTransfer(),
		Liveness:  w.liveness(i),
		Ended:     w.drawHints(i),
	}
	w.capture(h)
	stored := w.store(h, &in)
	if !synced && !stored && in.Now < h.replica.Deadline() && in.Change == nil && in.Transfer == None &&
		len(in.Messages)+len(in.Proposals)+len(in.Reads)+len(in.Liveness)+len(in.Ended) == 0 {
		return
	}
	before := h.replica.Status().Quiesced
	w.check(i, h, in, h.step(in))
	if !before && h.replica != nil && h.replica.Status().Quiesced {
		w.marks["replica quiesces"]++
	}
}

func (w *world) drawProposals() (proposals []Proposal) {
	for w.chance(w.proposals) && len(proposals) < 20 {
		data := bytes.Repeat([]byte{byte(w.random.Uint32())}, w.random.IntN(100))
		seen := Stamp(0) // a committed stamp that the client has seen
		if n := len(w.committed); n > 0 {
			seen = w.committed[w.random.IntN(n)].Stamp
		}
		proposals = append(proposals, Proposal{After: seen, Data: data})
	}
	return proposals
}

func (w *world) drawReads(h *host) (numbers []uint64) {
	for w.chance(w.readRate) && len(numbers) < 20 {
		number := w.random.Uint64()
		w.reads[number] = pendingRead{h, len(w.committed)}
		numbers = append(numbers, number)
	}
	return numbers
}

// startTime is the wall clock time at which a run starts.
const startTime Stamp = 1 << 60

// heal ends all faults. It also makes the hosts stop being eager, because hosts with equal timeouts would split every
// vote. It then requires that the group commits a new entry and that every member applies it. The time limit is thirty
// election timeouts, plus the time that the smallest window needs to replicate the whole log.
func (w *world) heal() {
	w.conditions = conditions{
		syncing: 1, leases: w.leases, pace: testHeartbeat / 2, captures: w.captures, damage: 0.5, quiesceAfter: w.quiesceAfter,
	}
	w.steadyClocks = true // a jump wakes an idle leader, which has to compare its clock with the others
	clear(w.blocked)
	clear(w.stuck)
	for i, h := range w.hosts {
		w.paused[i] = 0
		h.rand = w.random.IntN
		if h.replica == nil && h.tombstone == nil {
			w.restart(i, h)
		}
		if h.replica != nil {
			h.replica.rand = h.rand
		}
	}
	w.damageSomeHost()
	w.requireProgress("the last word")
	w.requireRemovals()
}

// run simulates a group under faults for the given number of ticks, heals it, and returns the world.
func run(seed uint64, size, ticks int) (w *world) {
	w = newWorld(seed, size)
	defer func() {
		if p := recover(); p != nil {
			w.fail("panic: %v", p)
		}
	}()
	for range ticks * w.length() {
		w.tick()
		if w.err != nil {
			return w
		}
	}
	w.checkLogs()
	w.heal()
	w.requireQuiescence()
	return w
}

func TestRandomFaults(t *testing.T) {
	seeds := uint64(40)
	if testing.Short() {
		seeds = 3
	}
	var terms, entries, served, compactions, restored int
	marks := map[string]int{}
	for size := 1; size <= 5; size++ {
		for seed := range seeds {
			w := run(seed, size, 2000)
			if w.err != nil {
				t.Fatalf("size %d seed %d (%+v): %v", size, seed, w.conditions, w.err)
			}
			terms, entries, served = terms+len(w.leaders), entries+len(w.committed), served+w.served
			compactions, restored = compactions+w.compactions, restored+w.restored
			for mark, n := range w.marks { // any order: they are added up
				marks[mark] += n
			}
		}
	}
	t.Logf("%d terms, %d entries, %d reads, %d compactions, %d snapshots from others, %v",
		terms, entries, served, compactions, restored, marks)
	if min(terms, entries, served, compactions, restored) == 0 {
		t.Error("nothing happened")
	}
	for _, mark := range rare {
		if marks[mark] == 0 && !testing.Short() {
			t.Errorf("no run reached: %s", mark)
		}
	}
}

func (w *world) syncs(h *host) bool {
	return len(h.queue) > 0 && w.now >= w.stuck[h.config.ID] && w.chance(w.syncing)
}

// drawChange may return a membership change, either to random members or to a small variation of the current ones. It
// returns none just after a host was damaged, because the leader cannot know of the damage yet, and the new members
// might not tolerate it.
func (w *world) drawChange(h *host) *Change {
	fresh := func(h *host) bool { return h.disk.Damaged && h.tombstone == nil && !w.damagedForLong(h) }
	if !w.chance(w.changes) || slices.ContainsFunc(w.hosts, fresh) {
		return nil
	}
	c := h.replica.configuration().outcome()
	if w.chance(0.5) || len(c.Voters) == 0 {
		return w.drawMembers()
	}
	one := w.anyone()
	switch {
	case !slices.Contains(c.Voters, one):
		c.Voters = union(c.Voters, []ID{one})
	case w.chance(0.5):
		c.Voters = without(c.Voters, []ID{one})
	default:
		c.Voters = without(union(c.Voters, []ID{w.anyone()}), []ID{one})
	}
	return &Change{Voters: c.Voters, Learners: without(c.Learners, c.Voters)}
}

func (w *world) drawMembers() *Change {
	c := &Change{}
	for i, n := range w.random.Perm(len(w.hosts)) {
		switch {
		case i == 0 || w.chance(0.5):
			c.Voters = append(c.Voters, ID(n+1))
		case w.chance(0.3):
			c.Learners = append(c.Learners, ID(n+1))
		}
	}
	return c
}

func (w *world) drawTransfer() ID {
	if !w.chance(w.transfers) {
		return None
	}
	if w.chance(0.2) {
		return Anyone
	}
	return w.anyone()
}

// remove replaces a removed replica with its tombstone. Sometimes it crashes the host first, so that the replica
// restarts with its old state.
func (w *world) remove(i int, h *host, t Tombstone) {
	if t.Configuration.Has(h.config.ID) {
		w.fail("%d leaves because of %+v", h.config.ID, t)
	}
	w.proofs = append(w.proofs, t)
	w.forget(h)
	if w.chance(0.1) {
		h.crash(w.random.IntN(len(h.queue) + 1))
		return
	}
	w.marks["removed replica leaves"]++
	h.remove(t)
	w.applied[i] = 0
}

// answerFromTombstone lets the tombstone of a host answer.
func (w *world) answerFromTombstone(i int, h *host, inbox []Message) {
	for _, m := range inbox {
		if s, ok := h.tombstone.Rejoin(h.config.ID, m); ok {
			w.marks["replica comes back"]++
			h.disk = s
			w.restart(i, h)
			return
		}
		if answer, ok := h.tombstone.Answer(h.config.ID, m); ok {
			w.send(answer)
		}
	}
}

func TestCheckNoticesStateOfRemovedReplica(t *testing.T) {
	w := newWorld(1, 1)
	stray := newHost(Config{ID: 9, Founders: []ID{1}, ElectionTimeout: testElection, HeartbeatInterval: testHeartbeat,
		BatchBytes: 1, InflightMessages: 1, InflightBytes: 1, UncommittedBytes: 1}, 0, func(int) int { return 0 })
	if w.mustLearnOfRemoval(w.hosts[0]) {
		t.Error("a member is treated as a removed replica")
	}
	stray.disk.Entries = entries("1", 0)
	if !w.mustLearnOfRemoval(stray) {
		t.Error("a removed replica with an entry is not required to learn of its removal")
	}
	stray.remove(Tombstone{})
	if w.mustLearnOfRemoval(stray) {
		t.Error("a tombstone is treated as a replica")
	}
}

// snapshots holds a host's snapshot capture and fetch in progress. A crash cancels both.
type snapshots struct {
	captured Snapshot // becomes durable at done
	done     time.Duration
	fetched  Snapshot // is installed at arrives
	arrives  time.Duration
}

// capture occasionally starts a snapshot of h.
func (w *world) capture(h *host) {
	s := &h.snapshots
	mark := h.replica.NextSnapshot()
	if s.captured.Index > 0 || mark.Index == 0 || !w.chance(w.captures) {
		return
	}
	s.captured = mark
	s.done = w.now + time.Duration(w.random.Int64N(int64(testElection)))
}

// fetch starts a snapshot transfer. It only sometimes replaces a transfer in progress. The transfer fails if the sender
// no longer has the offered snapshot.
func (w *world) fetch(h *host, o SnapshotOffer) {
	s := &h.snapshots
	from := w.hosts[o.From-1]
	if s.fetched.Index > 0 && !w.chance(0.1) {
		return
	}
	s.fetched = Snapshot{}
	if from.replica == nil || from.replica.snapshot.Index != o.Index || w.chance(w.loss) {
		return
	}
	s.fetched = from.replica.snapshot
	s.arrives = w.now + time.Duration(w.random.Int64N(int64(2*testHeartbeat)))
	if w.chance(w.tail) {
		s.arrives += time.Duration(w.random.Int64N(int64(10 * testElection)))
	}
}

// store adds the finished capture and fetch of h to in, and reports whether there was either.
func (w *world) store(h *host, in *Input) (news bool) {
	s := &h.snapshots
	if s.captured.Index > 0 && s.done <= w.now {
		in.Captured, s.captured, news = s.captured, Snapshot{}, true
	}
	if s.fetched.Index > 0 && s.arrives <= w.now {
		in.Installed, s.fetched, news = s.fetched, Snapshot{}, true
	}
	return news
}
