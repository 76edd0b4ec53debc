package node_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim"
)

const (
	heartbeat = 100 * time.Millisecond // as in node.Default
	election  = time.Second
)

// fullCluster returns a cluster of n servers with one partition, of which every server has a replica.
func fullCluster(t *testing.T, n int) *cluster {
	var owners []ring.NodeID
	for id := range ring.NodeID(n) {
		owners = append(owners, id+1)
	}
	return newCluster(t, n, owners)
}

// run boots servers.
func (c *cluster) run(ids ...actors.NodeID) {
	for _, id := range ids {
		c.boot(id, same)
	}
}

// up reports whether a node has started its replicas.
func (c *cluster) up(id actors.NodeID) bool {
	c.t.Helper()
	return c.world.Up(id) && c.status(id).Recovered
}

// wipe crashes a node and erases its disk.
func (c *cluster) wipe(id actors.NodeID) {
	c.world.Crash(id)
	c.disks[id].Wipe()
}

// A record collects the messages and halts of the nodes.
type record struct {
	halts      map[actors.NodeID]string
	sent       map[actors.NodeID]int // the number of Raft messages from each node
	contacts   []string              // the reports about other nodes that the replicas of group 1 have received
	heartbeats map[string]int        // by sender and receiver
}

func (c *cluster) record() *record {
	r := &record{halts: map[actors.NodeID]string{}, sent: map[actors.NodeID]int{}, heartbeats: map[string]int{}}
	c.world.Observe(sim.KindsOf(sim.Halted), func(e *sim.Event) { r.halts[e.Node] = e.Err.Error() })
	c.world.Observe(sim.KindsOf(sim.Sent), func(e *sim.Event) {
		switch e.Message.(type) {
		case raft.Message:
			r.sent[e.Node]++
		case node.Heartbeat:
			r.heartbeats[fmt.Sprintf("%v→%v", e.Node, e.To.Node)]++
		}
	})
	c.world.Observe(sim.KindsOf(sim.Received), func(e *sim.Event) {
		if m, is := e.Message.(peer.NodeLiveness); is && e.To.Name == message.PeerName(1) {
			text := fmt.Sprintf("%v: %v is heard", e.To.Node, m.Node)
			if m.Silent {
				text = fmt.Sprintf("%v: %v is silent", e.To.Node, m.Node)
			}
			r.contacts = append(r.contacts, text)
		}
	})
	return r
}

func TestNewNodeWaitsForOthers(t *testing.T) {
	c := fullCluster(t, 3)
	r := c.record()
	c.run(1)
	c.world.Run(10 * time.Second)
	if c.up(1) || r.sent[1] > 0 {
		t.Fatal("a node joins though no other has noted its disk id")
	}
	c.world.Crash(1)
	c.world.Restart(1)
	c.world.Run(10 * time.Second)
	if c.up(1) {
		t.Fatal("a node that had to wait joins after a restart")
	}
	c.run(2)
	c.world.Run(time.Second)
	if !c.up(1) || !c.up(2) {
		t.Error("two of three new nodes do not join")
	}
}

func TestNewClusterStartsWithMajority(t *testing.T) {
	for n := 1; n <= 7; n++ {
		c := fullCluster(t, n)
		least := n/2 + 1
		for id := range actors.NodeID(least) {
			c.run(id + 1)
		}
		c.world.Run(3 * time.Second)
		if leader := c.clusterMap(1).Leaders[0]; leader == 0 {
			t.Errorf("%d of %d nodes elect no leader", least, n)
		}
		for id := range actors.NodeID(n - least) {
			c.run(actors.NodeID(least) + id + 1)
		}
		c.world.Run(time.Second)
		for id := range actors.NodeID(n) {
			if !c.up(id + 1) {
				t.Errorf("of %d nodes node %d, started late, is not up", n, id+1)
			}
		}
	}
}

func TestNewClusterElectsWithinTwoHeartbeats(t *testing.T) {
	c := fullCluster(t, 3)
	c.run(1, 2, 3)
	c.world.Run(2 * heartbeat)
	if leader := c.clusterMap(1).Leaders[0]; leader != 1 {
		t.Errorf("after two heartbeats the leader is %d", leader)
	}
}

func TestJoinedNodeStartsAlone(t *testing.T) {
	c := fullCluster(t, 3)
	c.run(1, 2, 3)
	c.world.Run(time.Second)
	for id := range actors.NodeID(3) {
		c.world.Crash(id + 1)
	}
	c.world.Restart(2)
	c.world.Run(heartbeat)
	if !c.up(2) {
		t.Error("a node that had joined waits for others")
	}
}

func TestEmptyDiskIsRefused(t *testing.T) {
	cases := []struct {
		name string
		down []actors.NodeID // the nodes that are down after the wipe
	}{
		{"all others run", nil},
		{"one of two others runs", []actors.NodeID{3}},
		{"the other one of two others runs", []actors.NodeID{2}},
	}
	for _, test := range cases {
		t.Run(test.name, func(t *testing.T) {
			c := fullCluster(t, 3)
			c.run(1, 2, 3)
			c.world.Run(3 * time.Second)
			c.wipe(1)
			for _, id := range []actors.NodeID{2, 3} { // they must remember node 1 after a restart
				c.world.Crash(id)
				if !slices.Contains(test.down, id) {
					c.world.Restart(id)
				}
			}
			c.world.Run(time.Second)
			r := c.record()
			c.world.Restart(1)
			c.world.Run(10 * time.Second)
			if c.world.Up(1) || !strings.Contains(r.halts[1], "cannot rejoin under the same ID") {
				t.Errorf("node 1 came back, or halted with %q", r.halts[1])
			}
			if r.sent[1] > 0 {
				t.Errorf("node 1 sent %d raft messages", r.sent[1])
			}
			if len(r.halts) != 1 {
				t.Errorf("halted: %v", r.halts)
			}
			if slices.Contains(r.contacts, "2: 1 is heard") || slices.Contains(r.contacts, "3: 1 is heard") {
				t.Errorf("heartbeats from the empty disk counted: %q", r.contacts)
			}
		})
	}
}

func TestEmptyDiskWaitsForOthers(t *testing.T) {
	c := fullCluster(t, 3)
	c.run(1, 2, 3)
	c.world.Run(time.Second)
	c.world.Crash(2)
	c.world.Crash(3)
	c.wipe(1)
	r := c.record()
	c.world.Restart(1)
	c.world.Run(10 * time.Second)
	if !c.world.Up(1) || c.up(1) || r.sent[1] > 0 {
		t.Error("node 1 did not wait")
	}
	c.world.Restart(3)
	c.world.Run(time.Second)
	if c.world.Up(1) {
		t.Error("node 3 did not remember node 1")
	}
}

// Two nodes with empty disks each consider the other a new member. The third node knows their earlier disks, and still
// refuses them.
func TestOneNodeRefusesTwoEmptyDisks(t *testing.T) {
	c := fullCluster(t, 5)
	c.run(1, 2, 3, 4, 5)
	c.world.Run(time.Second)
	c.world.Crash(4)
	c.world.Crash(5)
	c.wipe(1)
	c.wipe(2)
	c.world.Restart(1)
	c.world.Restart(2)
	c.world.Run(10 * time.Second)
	if c.world.Up(1) || c.world.Up(2) {
		t.Error("node 3 did not stop them")
	}
}

// Node 1 has joined because node 2, which was new, confirmed it. After node 1 has lost its disk,
// node 3, which is new, must not be enough to let it join again.
func TestNewNodeDoesNotConfirmEmptyDisk(t *testing.T) {
	c := fullCluster(t, 3)
	c.run(1, 2)
	c.world.Run(time.Second)
	c.wipe(1)
	c.run(3)
	c.world.Restart(1)
	c.world.Run(time.Second)
	if c.world.Up(1) {
		t.Error("node 1 came back")
	}
	if c.up(3) {
		t.Error("node 3 joined without node 1, which may have known another disk of it")
	}
}

// Other nodes remember the disk IDs that they receive, so these IDs must survive any crash of the sender.
func TestDiskIDsAreDurableBeforeSent(t *testing.T) {
	c := fullCluster(t, 5)
	holds := func(n actors.NodeID, b uint64) bool {
		return slices.ContainsFunc(c.disks[n].Durable("births"), func(record []byte) bool {
			return bytes.Contains(record, protowire.AppendVarint(nil, b))
		})
	}
	heartbeats := 0
	c.world.Observe(sim.KindsOf(sim.Sent), func(e *sim.Event) {
		b, is := e.Message.(node.Heartbeat)
		if !is {
			return
		}
		heartbeats++
		if !holds(e.Node, b.DiskID) || (b.KnownDisk != 0 && !holds(e.Node, b.KnownDisk)) {
			t.Errorf("node %v sent %v before its ids were durable", e.Node, b)
		}
	})
	r := c.record()
	for id := range actors.NodeID(5) {
		c.run(id + 1)
		lift := c.disks[id+1].Slow(1 + 100*int(id))
		c.world.Run(heartbeat)
		defer lift()
	}
	c.world.Run(3 * time.Second)
	if heartbeats == 0 || len(r.halts) > 0 {
		t.Errorf("%d heartbeats, halted: %v", heartbeats, r.halts)
	}
}

func TestLiveness(t *testing.T) {
	c := fullCluster(t, 3)
	r := c.record()
	c.run(1, 2)
	c.world.Run(3 * time.Second)
	about := func(text string) (n int) {
		for _, line := range r.contacts {
			if line == text {
				n++
			}
		}
		return n
	}
	if about("1: 3 is silent") != 1 {
		t.Errorf("peers were not told of a node that never ran: %q", r.contacts)
	}
	c.run(3)
	c.world.Run(time.Second)
	if about("1: 3 is heard") != 1 {
		t.Errorf("peers were not told of a node that started: %q", r.contacts)
	}
	r.contacts = nil
	c.world.Run(3 * time.Second)
	if len(r.contacts) > 0 {
		t.Errorf("peers were told though nothing changed: %q", r.contacts)
	}
	c.world.Crash(3)
	c.world.Restart(3)
	c.world.Run(election / 2)
	if about("1: 3 is heard") != 1 || about("2: 3 is heard") != 1 {
		t.Errorf("peers were not told of a new process: %q", r.contacts)
	}
	r.contacts = nil
	c.world.Crash(3)
	c.world.Run(election + 2*heartbeat)
	if about("1: 3 is silent") != 1 || about("2: 3 is silent") != 1 {
		t.Errorf("peers were not told of a silent node: %q", r.contacts)
	}
}

func TestLivenessForLatePeers(t *testing.T) {
	c := fullCluster(t, 3)
	c.run(1)
	c.world.Run(3 * time.Second)
	r := c.record()
	c.run(2)
	c.world.Run(heartbeat)
	if !slices.Contains(r.contacts, "1: 3 is silent") {
		t.Errorf("told %q", r.contacts)
	}
}

func TestLivenessAfterSuspension(t *testing.T) {
	c := fullCluster(t, 3)
	c.run(1, 2, 3)
	c.world.Run(time.Second)
	r := c.record()
	c.world.Pause(1)
	c.world.Run(5 * time.Second)
	c.world.Resume(1)
	c.world.Run(5 * time.Second)
	for _, line := range r.contacts {
		if strings.HasPrefix(line, "1: ") && strings.HasSuffix(line, "silent") {
			t.Errorf("told %q", r.contacts)
		}
	}
	if !slices.Contains(r.contacts, "2: 1 is silent") || !slices.Contains(r.contacts, "2: 1 is heard") {
		t.Errorf("told %q", r.contacts)
	}
}

func TestGroupsShareHeartbeats(t *testing.T) {
	all := []ring.NodeID{1, 2, 3}
	c := newCluster(t, 3, all, all, all, all, all, all, all, all)
	c.run(1, 2, 3)
	c.world.Run(time.Second)
	r := c.record()
	c.world.Run(10 * time.Second)
	if n := r.heartbeats["1→2"]; n < 90 || n > 110 {
		t.Errorf("%d heartbeats in 10 s", n)
	}
}

func TestForeignHeartbeatIsIgnored(t *testing.T) {
	c := fullCluster(t, 2)
	c.run(1)
	c.world.AddNode(2, func(spawn func(string, actors.Actor) actors.Ref) { spawn("other actor", &inbox{}) })
	c.world.Run(time.Second)
	foreign := ask{actors.Ref{Node: 1, Name: "pulse"}, node.Heartbeat{DiskID: 1, RunID: 2, KnownDisk: 3, Sequence: 4}}
	c.world.Send(me, foreign)
	c.world.Send(actors.Ref{Node: 2, Name: "other actor"}, foreign)
	c.world.Run(time.Second)
	if !c.world.Up(1) {
		t.Error("node 1 was stopped")
	}
}

func TestFailedSyncOfDiskIDHalts(t *testing.T) {
	c := fullCluster(t, 1)
	r := c.record()
	c.run(1)
	c.disks[1].FailSync()
	c.world.Run(time.Second)
	if !strings.Contains(r.halts[1], "sync log births") {
		t.Errorf("halted with %q", r.halts[1])
	}
}

// An echo is a network that delivers every packet immediately, and then repeats it every few seconds for half a minute.
type echo struct{}

// Judge implements [sim.Network].
func (echo) Judge(_ time.Duration, _, _ actors.NodeID, _ int, delays []time.Duration) ([]time.Duration, string) {
	for copies := range 10 {
		delays = append(delays, time.Duration(copies)*3*time.Second)
	}
	return delays, ""
}

// If the groups are quiescent when their leader dies, followers can notice that only from the node's heartbeats.
// Duplicates of old heartbeats must not hide the failure.
func TestRepeatedHeartbeatsAreNoContact(t *testing.T) {
	for name, pause := range map[string]time.Duration{"quiescent": time.Minute, "active": time.Second} { // any order: each has its own cluster
		t.Run(name, func(t *testing.T) {
			all := []ring.NodeID{1, 2, 3}
			c := newClusterOn(t, echo{}, 3, all)
			c.run(1, 2, 3)
			c.world.Run(5 * time.Second)
			c.put(0, "key")
			c.world.Run(pause)
			if leader := c.clusterMap(2).Leaders[0]; leader != 1 {
				t.Fatalf("node %d leads", leader)
			}
			r := c.record()
			c.world.Crash(1)
			c.world.Run(4 * election)
			if !slices.Contains(r.contacts, "2: 1 is silent") || !slices.Contains(r.contacts, "3: 1 is silent") {
				t.Errorf("told %q", r.contacts)
			}
			if leader := c.clusterMap(2).Leaders[0]; leader < 2 {
				t.Errorf("node %d leads", leader)
			}
		})
	}
}

// Duplicated heartbeats from a node's earlier processes must not count as a sign that the node is alive.
func TestHeartbeatsOfFormerProcesses(t *testing.T) {
	all := []ring.NodeID{1, 2, 3}
	c := newClusterOn(t, echo{}, 3, all)
	c.run(1, 2, 3)
	c.world.Run(2 * time.Second)
	r := c.record()
	for range 3 {
		c.world.Crash(3)
		c.world.Restart(3)
		c.world.Run(2 * time.Second)
	}
	c.world.Run(30 * time.Second)
	heard := 0
	for _, line := range r.contacts {
		if line == "1: 3 is heard" {
			heard++
		}
	}
	if heard != 3 {
		t.Errorf("after three restarts node 1 was told %q", r.contacts)
	}
}

// Node 1 has restarted, and has never received a heartbeat from the previous process of node 3. A delayed heartbeat
// from that process must not replace the current process.
func TestLateHeartbeatOfFormerProcess(t *testing.T) {
	all := []ring.NodeID{1, 2, 3}
	c := newClusterOn(t, echo{}, 3, all)
	c.run(1, 2, 3)
	c.world.Run(2 * time.Second)
	c.world.Crash(3)
	c.world.Restart(3)
	c.world.Run(time.Second)
	c.world.Crash(1) // it forgets which processes it has heard
	c.world.Restart(1)
	c.world.Run(time.Minute)
	r := c.record()
	c.put(0, "key")
	c.world.Run(10 * time.Second)
	if i := slices.Index(r.contacts, "1: 3 is silent"); i >= 0 {
		t.Errorf("a node that runs was called silent: %q", r.contacts)
	}
	for _, h := range c.status(1).Hearings {
		if h.Silent {
			t.Errorf("node 1 takes node %v for silent", h.Node)
		}
	}
}

func TestStatusCountsLateHeartbeats(t *testing.T) {
	c := fullCluster(t, 2)
	hearings := func() []wire.Hearing {
		list := c.status(1).Hearings
		list[0].RoundTrip = 0 // it varies
		return list
	}
	c.run(1, 2)
	c.world.Run(5 * time.Second)
	if h := hearings(); len(h) != 1 || h[0] != (wire.Hearing{Node: 2}) {
		t.Fatalf("all heartbeats came in time, and the status says %+v", h)
	}
	c.world.Pause(2)
	c.world.Run(6 * heartbeat)
	c.world.Resume(2)
	c.world.Run(time.Second)
	want := wire.Hearing{Node: 2, Late: [...]uint64{1, 1, 1, 0, 0}} // 6 or 7 heartbeats
	if h := hearings(); h[0] != want {
		t.Errorf("after a pause of six heartbeats the status says %+v, not %+v", h[0], want)
	}
	c.world.Crash(2)
	c.world.Run(2 * election)
	if h := hearings(); !h[0].Silent {
		t.Errorf("the status does not tell that a node is silent: %+v", h[0])
	}
	c.world.Restart(2)
	c.world.Run(2 * election)
	if h := hearings(); h[0] != want {
		t.Errorf("the restart counts as late heartbeats: %+v", h[0])
	}
}

func TestLostDiskNotes(t *testing.T) {
	for lost := range 4 { // the four records: its own disk ID, the disk IDs of two others, and that it has joined
		c := fullCluster(t, 3)
		r := c.record()
		c.run(1, 2, 3)
		c.world.Run(time.Second)
		for range 2 { // the record is lost at two starts in a row
			c.world.Crash(1)
			c.disks[1].LoseRecord("births", lost)
			c.world.Restart(1)
			c.world.Run(2 * election)
			if !c.up(1) || len(r.halts) > 0 {
				t.Fatalf("note %d is lost: node 1 does not come back; halted %v", lost, r.halts)
			}
			if s := c.status(1); !s.Forgetful || c.status(2).Forgetful {
				t.Errorf("note %d is lost: %+v", lost, s)
			}
		}
		c.world.Crash(3)
		c.world.Run(5 * election)
		if leader := c.clusterMap(1).Leaders[0]; leader == 0 || leader == 3 {
			t.Errorf("note %d is lost: nodes 1 and 2 elect %d", lost, leader)
		}
		c.wipe(2)
		c.world.Restart(2)
		c.world.Run(5 * election)
		if c.world.Up(2) && c.status(2).Recovered {
			t.Errorf("note %d is lost: node 2 comes back with an empty disk", lost)
		}
	}
}

// Node 1 loses its record of having joined, and node 2 loses its record of node 1's disk. The others can then not
// confirm node 1 again, but its journal proves that it has joined.
func TestNodeWithJournalHasJoined(t *testing.T) {
	c := fullCluster(t, 3)
	c.run(1, 2, 3)
	c.world.Run(time.Second)
	for _, id := range []actors.NodeID{1, 2, 3} {
		c.world.Crash(id)
	}
	notes := c.disks[1].Durable("births")
	joinedNote := slices.IndexFunc(notes, func(note []byte) bool { return !bytes.Equal(note, notes[0]) && note[1] == 1 })
	about1 := slices.IndexFunc(c.disks[2].Durable("births"), func(note []byte) bool { return note[1] == 1 })
	if !c.disks[1].LoseRecord("births", joinedNote) || !c.disks[2].LoseRecord("births", about1) {
		t.Fatal("nothing was lost")
	}
	c.world.Restart(1)
	c.world.Restart(2)
	c.world.Run(5 * election)
	if !c.up(1) || !c.up(2) || c.clusterMap(1).Leaders[0] == 0 {
		t.Error("two of three nodes, each of which has lost a note, elect no leader")
	}
}

// Node 1 has lost its record of having joined. Heartbeats arrive before it has checked whether it has a journal.
func TestEarlyHeartbeatDoesNotJoin(t *testing.T) {
	c := fullCluster(t, 3)
	c.run(1, 2, 3)
	c.world.Run(time.Second)
	c.world.Crash(1)
	notes := c.disks[1].Durable("births")
	c.disks[1].LoseRecord("births", slices.IndexFunc(notes, func(note []byte) bool {
		return !bytes.Equal(note, notes[0]) && note[1] == 1
	}))
	opened := false
	c.world.Observe(sim.KindsOf(sim.OpenDone), func(e *sim.Event) { opened = opened || e.Log == "births" })
	c.world.Restart(1)
	c.world.RunUntil(func() bool { return opened }, time.Second)
	lift := c.disks[1].Stick()
	c.world.Run(time.Second)
	lift()
	c.world.Run(election)
	if !c.up(1) {
		t.Error("node 1 is not up")
	}
}

// Nodes 4 and 5 have never met node 3, node 2 is down, and node 1 has lost its record of node 3's disk. If node 1
// accepted the new, empty disk of node 3, a majority would confirm that disk.
func TestForgottenMemberIsNotConfirmed(t *testing.T) {
	c := fullCluster(t, 5)
	c.run(1, 2, 3)
	c.world.Run(3 * time.Second)
	c.world.Crash(3)
	c.run(4, 5)
	c.world.Run(3 * time.Second)
	c.world.Crash(1)
	c.world.Crash(2)
	about3 := slices.IndexFunc(c.disks[1].Durable("births"), func(note []byte) bool { return note[1] == 3 })
	if !c.disks[1].LoseRecord("births", about3) {
		t.Fatal("nothing was lost")
	}
	c.wipe(3)
	c.world.Restart(1)
	c.world.Restart(3)
	c.world.Run(5 * time.Second)
	if !c.up(1) || !c.up(4) || !c.up(5) {
		t.Error("not all nodes with their own disks are up")
	}
	if c.up(3) {
		t.Error("node 3 came back with an empty disk")
	}
	if got := forgotten(c.status(1)); !slices.Equal(got, []actors.NodeID{3}) {
		t.Errorf("node 1 has forgotten %v", got)
	}
}

func TestLostDiskIDHalts(t *testing.T) {
	c := fullCluster(t, 1)
	r := c.record()
	c.run(1)
	c.world.Run(time.Second)
	c.world.Crash(1)
	if !c.disks[1].FlipBit("births", 0, 3) || !c.disks[1].FlipBit("births", 1, 3) {
		t.Fatal("nothing was flipped")
	}
	c.world.Restart(1)
	c.world.Run(time.Second)
	if c.world.Up(1) || !strings.Contains(r.halts[1], "open log births: ") {
		t.Errorf("halted with %q", r.halts[1])
	}
}

// forgotten returns the members whose disk IDs a node has lost, according to its status.
func forgotten(s wire.NodeStatus) (list []actors.NodeID) {
	for _, h := range s.Hearings {
		if h.Forgotten {
			list = append(list, h.Node)
		}
	}
	return list
}
