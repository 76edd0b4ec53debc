package space

import (
	"cmp"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/peer"
)

// The model is a cluster of three nodes with unequal volumes of 4 MiB to 5 GiB. Each node runs a real planner, a real
// snapshot manager and real peers, and all their messages are delayed. Only the data is left out: a command, a state and
// the journal are reduced to their lengths. The model therefore reaches the sizes of real volumes, which the simulator
// cannot.
//
//	model_test.go    a run and its checks
//	client_test.go   the workloads
//	node_test.go     the actor that owns a planner
//	volume_test.go   files and the journal
//	machine_test.go  the state machine
//	world_test.go    time and messages

var (
	firstSeed = flag.Uint64("seed", 0, "first seed of the model")
	seeds     = flag.Uint64("seeds", 0, "number of runs of the model (default 350, or 49 with -short)")
)

func TestNodeCanAlwaysRestartAndCompact(t *testing.T) {
	runs := *seeds
	if runs == 0 {
		runs = 350
		if testing.Short() {
			runs = 49
		}
	}
	var filled uint64
	for seed := *firstSeed; seed < *firstSeed+runs; seed++ {
		m := newModel(seed, &profiles[seed%uint64(len(profiles))])
		m.run()
		if m.failure != nil {
			t.Fatalf("seed %d (%s): %v", seed, m.workload.name, m.failure)
		}
		if m.filled {
			filled++
		}
	}
	t.Logf("%d of %d runs filled a node that was not excused", filled, runs)
	if runs >= 49 && filled < runs/4 {
		t.Error("too few runs check a full volume")
	}
}

// The leader and its near follower commit many shares' worth of data before the small, distant follower can report any of it.
func TestSharesDoNotOutrunADistantFollower(t *testing.T) {
	small := profile{replicas: []int{3}, clients: []int{4}, parts: []int{512}, oneLeader: true, always: []form{shortWrite}}
	filled := false
	for seed := range uint64(4) {
		m := newModel(seed, &small)
		m.workload.pause, m.workload.deletes, m.mailboxDelay = 0, 0, 100*time.Microsecond
		for _, n := range m.nodes {
			n.volume.syncTime = m.mailboxDelay
		}
		m.links[2][3].latency, m.links[3][2].latency = 0, 0
		m.links[2][1].latency, m.links[1][2].latency = 50*time.Millisecond, 50*time.Millisecond
		m.start()
		m.send(1000)
		m.wait(time.Second)
		if m.failure != nil {
			t.Fatalf("seed %d: %v", seed, m.failure)
		}
		filled = filled || m.filled
	}
	if !filled {
		t.Error("no run has filled a node")
	}
}

// Deletions may use the last space, and any number of them may free nothing. Writes must resume although no key is deleted.
func TestDeletionsOfAbsentKeysLeaveTheSpaceToCompact(t *testing.T) {
	absent := profile{replicas: []int{1, 2, 3}, clients: []int{16}, parts: []int{512}, always: []form{absentKey}, overfills: true}
	for _, c := range []struct {
		name     string
		openTime time.Duration
		failing  bool
	}{
		{name: "the journal opens its next generation slowly", openTime: 2 * time.Second},
		{name: "snapshots fail", failing: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			for seed := *firstSeed; seed < *firstSeed+cmp.Or(*seeds, 8); seed++ {
				m := newModel(seed, &absent)
				m.workload.deletes = 0
				m.start()
				for _, p := range m.partitions {
					m.insist("a write", p, command{kind: write, bytes: 100, growth: m.smallestVolume / pick(m.chance, 12, 24, 100)})
				}
				small := m.nodes[0].volume
				small.openTime, small.failing = c.openTime, c.failing
				m.send(4000)
				small.openTime, small.failing = 0, false
				m.send(500)
				m.require("the space does not return", func() bool { return m.nodes[0].sent.Status.State == wire.DiskOK })
				for _, p := range m.partitions {
					m.insist("a write", p, command{kind: write, bytes: 1000, growth: 1000})
				}
				if m.failure != nil {
					t.Errorf("seed %d: %v", seed, m.failure)
				}
			}
		})
	}
}

const (
	nodes = 3
	// commandsPerRun is enough to fill the smallest volume, often several times.
	commandsPerRun = 150
	// healLimit is how long a cluster may take for each step of its recovery.
	healLimit = time.Minute
)

type model struct {
	world
	nodes      []*node // the first node has the smallest volume, and a replica of every partition
	partitions []*partition
	commands   commandTable

	smallestVolume            int
	pieceBytes, snapshotBytes int
	workload                  workload

	clients int  // how many were started
	filled  bool // a node was full while all checks applied to it
	warned  bool // a node has reported that its space is low
	failure error
}

type partition struct {
	group             raft.GroupID
	voters            []raft.ID
	preferred, leader actors.NodeID
	sizes             []int // of the state after each committed entry, by index
}

func (p *partition) bytes() int { return p.sizes[len(p.sizes)-1] }

func (m *model) partition(g raft.GroupID) *partition { return m.partitions[g-1] }

func pick[T any](chance *rand.Rand, among ...T) T { return among[chance.IntN(len(among))] }

func newModel(seed uint64, profile *profile) *model {
	chance := rand.New(rand.NewPCG(seed, 0))
	m := &model{world: world{chance: chance, running: map[actors.Ref]*process{}}}
	m.workload = profile.draw(chance)
	m.smallestVolume = pick(chance, 4, 16, 64, 512) << 20
	if m.workload.large {
		m.smallestVolume = 512 << 20
	}
	m.smallestVolume += chance.IntN(m.smallestVolume)
	m.pieceBytes = min(m.smallestVolume/32, actors.MaxPieceBytes)
	m.snapshotBytes = pick(chance, 32<<20, m.smallestVolume/16)
	m.mailboxDelay = pick(chance, 100*time.Microsecond, 2*time.Millisecond)
	for from := 1; from <= nodes; from++ {
		for to := 1; to <= nodes; to++ {
			m.links[from][to].latency = m.upTo(20 * time.Millisecond)
		}
	}
	partitions := pick(chance, 1, 2, 2, 3, 4)
	for range nodes {
		m.addNode(partitions)
	}
	replicas := pick(chance, m.workload.replicas...)
	for range partitions {
		m.addPartition(replicas)
	}
	return m
}

func (m *model) addNode(partitions int) {
	v := &volume{
		capacity: m.smallestVolume, bytesPerSecond: m.smallestVolume * pick(m.chance, 1, 4, 16) / 2,
		syncTime: m.mailboxDelay + m.upTo(5*time.Millisecond), files: map[string]*file{}, states: make([]raft.State, partitions+1),
	}
	if len(m.nodes) > 0 {
		v.capacity += m.chance.IntN(pick(m.chance, 1, 4) * m.smallestVolume)
	}
	m.nodes = append(m.nodes, &node{
		model: m, id: actors.NodeID(len(m.nodes) + 1), volume: v, excused: m.workload.overfills,
		applied: make([]raft.Index, partitions+1), requested: make([]peer.Purpose, partitions+1),
	})
}

func (m *model) addPartition(replicas int) {
	p := &partition{group: raft.GroupID(len(m.partitions) + 1), sizes: []int{0}}
	p.voters = []raft.ID{1, 2, 3}[:replicas]
	p.preferred = 2
	if !m.workload.oneLeader {
		if replicas == 2 {
			p.voters[1] = pick[raft.ID](m.chance, 2, 3)
		}
		p.preferred = actors.NodeID(pick(m.chance, p.voters...))
	}
	for _, id := range p.voters {
		m.nodes[id-1].groups = append(m.nodes[id-1].groups, p.group)
	}
	m.partitions = append(m.partitions, p)
}

// start starts all nodes, and waits for the leaders.
func (m *model) start() {
	for _, n := range m.nodes {
		n.start()
	}
	leaderless := func(p *partition) bool { return p.leader == 0 }
	m.require("no leader was elected", func() bool { return !slices.ContainsFunc(m.partitions, leaderless) })
}

// run fills the volumes, perhaps with a fault on the way, and then empties them.
func (m *model) run() {
	m.start()
	m.send(commandsPerRun / 3)
	if m.workload.faults {
		pick(m.chance, m.restart, m.stayDown, m.crowd, m.crowd)(pick(m.chance, m.nodes[0], m.nodes[1]))
	}
	m.send(commandsPerRun * 2 / 3)
	m.wait(time.Second)
	m.empty()
}

// restart crashes a node and starts it at once. A follower then takes entries before it knows what its log adds.
func (m *model) restart(n *node) {
	n.excused = n.excused || len(m.partitions[0].voters) > 1
	n.crash()
	n.start()
}

// stayDown stops a node for so long that the others write without regard to it.
func (m *model) stayDown(n *node) {
	n.crash()
	for _, other := range m.nodes {
		other.excused = true
	}
	m.wait(2 * electionTimeout)
	m.send(commandsPerRun / 3)
	n.start()
}

// crowd lets another program take all free space. The reserve is too small for commands that are under way, and for any
// number of deletions that free nothing, so there are none of either.
func (m *model) crowd(n *node) {
	m.wait(clientTimeout)
	n.volume.foreignBytes = int(n.volume.Space().Free)
	n.excused = true
	m.workload.forms = slices.DeleteFunc(m.workload.forms, func(f form) bool { return f == absentKey })
	m.wait(2 * TickInterval)
}

// empty checks that whatever has happened, a deletion reaches every replica, the space returns, and writes succeed again.
func (m *model) empty() {
	for m.failure == nil && slices.ContainsFunc(m.partitions, func(p *partition) bool { return p.bytes() > 0 }) {
		for _, p := range m.partitions {
			m.insist("a deletion", p, command{kind: deletion, bytes: 20, growth: -math.MaxInt})
		}
		m.wait(3 * time.Second) // writes wait for space for up to two seconds, and may run now
	}
	for _, n := range m.nodes {
		holdsData := func(g raft.GroupID) bool {
			_, state := n.sizes(g)
			return state > 0
		}
		m.require(fmt.Sprintf("the deletions do not reach node %v", n.id), func() bool { return !slices.ContainsFunc(n.groups, holdsData) })
	}
	for _, n := range m.nodes {
		v := n.volume
		v.foreignBytes = 0
		m.require(fmt.Sprintf("the space of node %v does not return", n.id), func() bool {
			return n.sent.Status.State == wire.DiskOK && v.available() > v.capacity*3/4
		})
	}
	for _, p := range m.partitions {
		m.insist("a write", p, command{kind: write, bytes: 1000, growth: 1000})
	}
}

// await runs the cluster until done returns true, and checks all nodes after each event.
func (m *model) await(done func() bool, limit time.Duration) bool {
	return m.runUntil(func() bool {
		for _, n := range m.nodes {
			m.check(n)
		}
		return m.failure != nil || done()
	}, limit)
}

func (m *model) wait(d time.Duration) { m.await(func() bool { return false }, d) }

func (m *model) require(otherwise string, done func() bool) {
	if !m.await(done, healLimit) {
		m.failf("%s", otherwise)
	}
}

func (m *model) failf(format string, args ...any) {
	if m.failure == nil {
		m.failure = fmt.Errorf("at %v, %s", m.now.Round(time.Millisecond), fmt.Sprintf(format, args...))
	}
}

// check compares the files of a node with the planner's guarantees. It shares no arithmetic with the ledger.
func (m *model) check(n *node) {
	if n.volume.available() < 0 {
		m.failf("the journal of node %v waits for space", n.id)
	}
	for _, g := range n.groups {
		hasFetched := n.volume.states[g].Snapshot.Index > n.applied[g]
		n.excused = n.excused || hasFetched // its group has committed that data without it
	}
	if left := n.leftAfterCompaction(); left < 0 && !n.excused {
		m.failf("node %v lacks %d of %d bytes to restart and compact", n.id, -left, n.volume.capacity)
	}
	state := n.sent.Status.State
	if state >= wire.DiskFull && m.workload.warns && !n.warned && !n.excused {
		m.failf("node %v is %v without a warning", n.id, state)
	}
	m.filled = m.filled || (state >= wire.DiskFull && !n.excused)
	n.warned = n.warned || state == wire.DiskLow
	m.warned = m.warned || n.warned
}

// sizes returns the length of a replica's newest snapshot, and of its state.
func (n *node) sizes(g raft.GroupID) (snapshot, state int) {
	sizes, index := n.model.partition(g).sizes, n.volume.states[g].Snapshot.Index
	return sizes[index], sizes[max(index, n.applied[g])]
}

// leftAfterCompaction returns the least space that is left if the node restarts now, logs a few votes, and takes snapshots
// of all replicas. The largest snapshot must then still be replaceable.
func (n *node) leftAfterCompaction() int {
	v, kept, largest := n.volume, 0, 0
	for _, g := range n.groups {
		snapshot, state := n.sizes(g)
		kept += max(snapshot, state)
		largest = max(largest, state)
	}
	votes := min(v.capacity/32, 8<<20)
	return v.capacity - v.journalBytes - kept - largest - votes
}
