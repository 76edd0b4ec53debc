package controller

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/actors/actorstest"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

const grace = time.Minute

// A model runs a controller against a fake cluster whose Raft groups carry out every request instantly. It covers
// behavior that takes hours or that the simulator's faults cannot trigger. The tests in kv/node run the controller with
// real groups.
type model struct {
	actorstest.Context
	t          *testing.T
	controller *Controller
	m          ring.Map
	groups     map[int]*raft.Status // the status of each group, as its leader reports it
	waits      Waits
	backlog    wire.Backlog
	compared   map[int]raft.Index // the entry of each group's newest comparison
	// New replicas on the node full never catch up. Leadership transfers to the node unelectable always fail.
	full, unelectable raft.ID
	// large is a group whose new replicas never catch up.
	large   *raft.Status
	alter   func(*wire.NodeStatus) // modifies each status reply
	inspect func(before ring.Map)  // is called after each change of the map, unless it is nil

	rounds, copies, transfers int
	raises                    [][]byte // the commands that were sent to partitions
}

func (*model) Rand() uint64 { return 1 << 63 }

func newModel(t *testing.T, zones ...string) *model { return newModelOf(t, 32, zones...) }

func newModelOf(t *testing.T, partitions int, zones ...string) *model {
	var members []ring.Member
	for i, zone := range zones {
		members = append(members, ring.Member{ID: ring.NodeID(i + 1), Zone: zone})
	}
	m, err := directory.FirstMap(1, "", members, partitions, ring.Settings{Grace: grace})
	if err != nil {
		t.Fatal(err)
	}
	w := &model{t: t, controller: New(Default(), m), groups: map[int]*raft.Status{}, alter: func(*wire.NodeStatus) {}}
	w.compared = map[int]raft.Index{}
	for p := range m.Groups() {
		voters := convert[raft.ID](m.OwnersOf(p))
		w.groups[p] = &raft.Status{Vote: raft.Vote{Term: 1}, Leader: voters[0], Configuration: raft.Configuration{Voters: voters}}
	}
	w.deliver(actors.Started{})
	w.run(time.Second)
	if w.m.Balance.Mode != ring.BalanceOn {
		t.Fatal("a new cluster does not balance")
	}
	w.setBalance(ring.BalanceOff) // the tests of balancing turn it on again
	w.run(time.Minute)
	return w
}

func (w *model) setBalance(mode ring.BalanceMode, changes ...ring.Exception) {
	next, err := directory.Except(w.m, changes)
	if err != nil {
		w.t.Fatal(err)
	}
	next.Mode = mode
	w.command(directory.Command{Kind: directory.Reconcile, Steps: directory.Steps{Epoch: w.m.Epoch, Balance: &next}})
}

func (w *model) run(d time.Duration) { w.Pass(d, w.deliver) }

// deliver gives the controller a message and handles all the messages that it sends as a result.
func (w *model) deliver(m actors.Message) {
	for w.controller.Receive(w, actors.Ref{}, m); len(w.Sent) > 0; {
		sent := w.Sent[0]
		w.Sent = w.Sent[1:]
		group, _ := message.GroupOf(sent.To.Name)
		g := w.groups[wire.Partition(group)]
		switch m := sent.Message.(type) {
		case wire.StatusRequest:
			w.controller.Receive(w, sent.To, w.status(sent.To.Node, m))
		case message.Request:
			if wire.Partition(group) != ring.Directory {
				w.raises = append(w.raises, m.Body)
				continue
			}
			c, _ := directory.DecodeCommand(m.Body)
			w.command(c)
		case message.ChangeRequest:
			w.change(g, m)
		case message.CompareRequest:
			g.Last, g.Commit, g.Delivered = g.Last+1, g.Commit+1, g.Delivered+1
			w.compared[wire.Partition(group)] = g.Commit
		case message.TransferRequest:
			w.transfers++
			if m.To != w.unelectable {
				g.Leader = m.To
			}
		case Waits:
			w.waits = m
		case wire.Backlog:
			w.backlog = m
		}
	}
}

func (w *model) command(c directory.Command) {
	m, refusal := directory.Apply(w.m, c)
	if refusal != nil {
		w.t.Fatalf("%+v: %v", c, refusal)
	}
	before := w.m
	w.m = m
	w.After(time.Millisecond, m)
	if w.inspect != nil {
		w.inspect(before)
	}
}

func (w *model) join(zone string) {
	w.command(directory.Command{Kind: directory.Join, Member: ring.Member{Nonce: w.m.NextID, Zone: zone}})
}

func (w *model) change(g *raft.Status, q message.ChangeRequest) {
	c := raft.Configuration{Voters: q.Voters, Epoch: q.Epoch}
	for _, id := range q.Voters {
		if !g.Configuration.Votes(id) {
			w.copies++
			if id == w.full || g == w.large {
				c.Voters, c.Learners, c.Target = g.Configuration.Voters, []raft.ID{id}, q.Voters
			}
		}
	}
	g.Configuration = c
	if !c.Votes(g.Leader) {
		g.Leader = c.Voters[0]
	}
}

func (w *model) status(id actors.NodeID, q wire.StatusRequest) wire.NodeStatus {
	if id == 1 {
		w.rounds++
	}
	s := wire.NodeStatus{ID: id, Request: q.ID, Recovered: true, Epoch: w.m.Epoch, Level: store.Level, DiskLevel: w.m.Level}
	for _, other := range w.m.Members {
		s.Hearings = append(s.Hearings, wire.Hearing{Node: actors.NodeID(other.ID)})
	}
	for p := range w.m.Groups() {
		replica := message.Status{Group: wire.Group(p), Raft: *w.groups[p], Summary: message.Summary{Level: store.Level}}
		replica.Comparison = message.Comparison{Entry: w.compared[p], Stage: message.Compared}
		if replica.Raft.Leader == raft.ID(id) {
			replica.Raft.Role = raft.Leader
		}
		switch {
		case !replica.Raft.Configuration.Has(raft.ID(id)):
		case p == ring.Directory:
			s.Directory = replica
		default:
			s.Replicas = append(s.Replicas, replica)
		}
	}
	w.alter(&s)
	return s
}

func (w *model) wantWait(reason string) {
	w.t.Helper()
	if !strings.Contains(fmt.Sprint(w.waits), reason) {
		w.t.Errorf("no wait reason contains %q: %v", reason, w.waits)
	}
}

func TestJoinsTogetherCopyNothingTwice(t *testing.T) {
	w := newModel(t, "a", "b", "c")
	first := w.m
	w.alter = func(*wire.NodeStatus) {
		incoming := map[ring.NodeID]int{}
		for _, move := range w.m.Moves {
			zones := map[string]bool{}
			for _, id := range move.To {
				member, _ := w.m.Member(id)
				zones[member.Zone] = true
				if !w.m.Owns(id, move.Partition) {
					incoming[id]++
				}
				if incoming[id] > maxIncoming {
					t.Fatalf("too many moves to node %d: %v", id, w.m.Moves)
				}
			}
			if len(zones) < 3 {
				t.Fatalf("%v gives up a zone", move)
			}
		}
	}
	for _, zone := range []string{"a", "b", "c"} {
		w.join(zone)
		w.run(2 * time.Second)
	}
	w.run(time.Minute)
	goal, _ := directory.Goal(w.m)
	needed := 0
	for p := range goal.Groups() {
		needed += len(ring.Without(goal.OwnersOf(p), first.OwnersOf(p)))
	}
	if w.copies != needed || needed == 0 {
		t.Errorf("%d replicas were copied, want %d", w.copies, needed)
	}
	epoch, rounds := w.m.Epoch, w.rounds
	w.run(time.Minute)
	if w.m.Epoch != epoch || w.rounds-rounds != 6 {
		t.Errorf("a minute without work had %d epochs and %d rounds", w.m.Epoch-epoch, w.rounds-rounds)
	}
}

func TestBacklogFollowsTheMap(t *testing.T) {
	w := newModel(t, "", "", "")
	w.inspect = func(before ring.Map) {
		if before.Members[len(before.Members)-1].State == ring.Joining {
			w.inspect = nil
			w.deliver(wire.NodeStatus{}) // the rest of the round that has made the node active
			if !w.backlog.Undecided {
				t.Errorf("while a node joins, the backlog is %+v", w.backlog)
			}
		}
	}
	w.join("")
	w.run(time.Second)
	if len(w.backlog.Groups) == 0 || w.backlog.Undecided {
		t.Errorf("before the moves, the backlog is %+v", w.backlog)
	}
	w.run(time.Minute)
	w.command(directory.Command{Kind: directory.RecordArchive, Time: 1}) // it starts no round
	w.run(2 * time.Millisecond)
	if w.backlog.Epoch != w.m.Epoch || len(w.backlog.Groups) > 0 || w.backlog.Undecided {
		t.Errorf("at rest in epoch %d, the backlog is %+v", w.m.Epoch, w.backlog)
	}
}

func TestOthersStandInForFullNode(t *testing.T) {
	if testing.Short() {
		t.Skip("runs the controller through a whole move timeout")
	}
	w := newModel(t, "", "", "", "", "")
	w.full = 4
	w.command(directory.Command{Kind: directory.Remove, Nodes: []ring.NodeID{5}})
	w.run(time.Minute)
	w.wantWait("copying data to node 4")
	w.run(Default().MoveTimeout)
	if !w.m.WasRemoved(5) {
		t.Errorf("node 5 is still there: %v", w.m.Moves)
	}
	w.wantWait("replicas have failed on node 4")
	w.full = 0
	w.run(Default().Backoff)
	if len(w.waits) > 0 {
		t.Errorf("when it has capacity again: %v", w.waits)
	}
}

func TestQueuedMoveDoesNotTimeOut(t *testing.T) {
	w := newModelOf(t, 4, "", "", "")
	w.controller.config.MoveTimeout = 5 * time.Second
	w.full = 4
	w.alter = func(s *wire.NodeStatus) {
		s.Directory.CatchUp.Stage = message.AwaitingTransfer
		for i := range s.Replicas {
			s.Replicas[i].CatchUp.Stage = message.AwaitingTransfer
		}
	}
	w.join("")
	w.run(20 * time.Second)
	w.wantWait("copying data to node 4")
	w.alter = func(*wire.NodeStatus) {}
	w.run(10 * time.Second)
	w.wantWait("replicas have failed on node 4")
}

// A partition may be too large for the timeout, whichever node receives it.
func TestTimeoutDoublesAcrossDestinations(t *testing.T) {
	const timeout = 20 * time.Second
	w := newModelOf(t, 1, "", "", "", "", "")
	w.controller.config.MoveTimeout, w.large = timeout, w.groups[0]
	w.command(directory.Command{Kind: directory.Drain, Nodes: w.m.Owners[0][:1]})
	attempts := map[uint64]bool{}
	for range 14 * timeout / time.Second {
		if move, moves := w.m.Move(0); moves && !ring.SameNodes(move.To, w.m.Owners[0]) {
			attempts[move.Epoch] = true
		}
		w.run(time.Second)
	}
	if len(attempts) != 4 {
		t.Errorf("%d copies began in 14 timeouts, want 4", len(attempts))
	}
}

func TestStoppedReplicaIsReplaced(t *testing.T) {
	w := newModel(t, "", "", "", "")
	stopped := w.m.Owners[0][1]
	w.alter = func(s *wire.NodeStatus) {
		if ring.NodeID(s.ID) == stopped {
			others := slices.DeleteFunc(s.Replicas, func(r message.Status) bool { return r.Group == 1 })
			s.Replicas = slices.Insert(others, 0, message.Status{Group: 1, Stopped: "diverged"})
		}
	}
	w.run(grace)
	if w.copies > 0 {
		t.Error("it was replaced within the grace period")
	}
	w.run(10 * grace)
	if w.copies != 1 || w.m.Owns(stopped, 0) || len(w.m.Owners[0]) != 3 {
		t.Errorf("after %d copies the owners are %v", w.copies, w.m.Owners[0])
	}
}

func TestQuarantinedReplicaStaysWhileItsNodeMissesRounds(t *testing.T) {
	w := newModel(t, "", "", "", "")
	quarantined, answers := w.m.Owners[0][1], true
	w.alter = func(s *wire.NodeStatus) {
		if ring.NodeID(s.ID) != quarantined {
			return
		}
		s.Replicas = slices.DeleteFunc(s.Replicas, func(r message.Status) bool { return r.Group == 1 })
		s.Replicas = slices.Insert(s.Replicas, 0, message.Status{Group: 1, Stopped: "differs", Comparison: message.Comparison{Stage: message.Quarantined}})
		if !answers {
			s.Request += uint64(time.Hour) // the controller ignores an answer to no request
		}
	}
	w.run(2 * grace)
	answers = false
	w.run(grace / 2)
	if w.copies > 0 {
		t.Errorf("it was replaced, and the owners are %v", w.m.Owners[0])
	}
}

// An operator restarts a node to repair its stopped replica. The restart gets a full grace period before the replica is
// replaced.
func TestRestartAfterStoppedReplica(t *testing.T) {
	w := newModel(t, "", "", "", "")
	stopped, restarts := w.m.Owners[0][1], false
	w.alter = func(s *wire.NodeStatus) {
		if ring.NodeID(s.ID) == stopped {
			s.Recovered, s.Replicas = !restarts, []message.Status{{Group: 1, Stopped: "diverged"}}
		}
	}
	w.run(grace * 3 / 4)
	restarts = true
	w.run(grace * 3 / 4)
	if w.copies > 0 {
		t.Error("it was replaced within its node's grace period")
	}
}

func TestHealthyReplicaStaysBesideDamagedOne(t *testing.T) {
	w := newModel(t, "", "", "", "")
	damaged, drained := w.m.Owners[0][1], w.m.Owners[0][2]
	w.alter = func(s *wire.NodeStatus) {
		if ring.NodeID(s.ID) == damaged {
			s.Replicas[0].Raft.Damaged = true
		}
		if ring.NodeID(s.ID) == drained {
			s.Replicas = slices.DeleteFunc(s.Replicas, func(r message.Status) bool { return r.Group == 1 }) // this replica misses the status deadline
		}
	}
	w.command(directory.Command{Kind: directory.Drain, Nodes: []ring.NodeID{drained}})
	w.run(grace)
	if !slices.Equal(w.m.PartitionsOf(drained), []int{0}) {
		t.Errorf("node %d holds %v", drained, w.m.PartitionsOf(drained))
	}
	w.wantWait("cannot drop a healthy replica")
}

func TestOldAnswersDoNotCount(t *testing.T) {
	w := newModel(t, "", "", "", "")
	old := w.Rand() + uint64(w.controller.askedAt)
	w.alter = func(s *wire.NodeStatus) {
		s.Hearings[3].Silent = true
		if s.ID == 4 {
			s.Request = old
		}
	}
	w.run(grace / 2)
	if !w.m.Members[3].Down {
		t.Error("node 4 counts as up")
	}
}

func TestFailedTransferIsNotRepeatedAtOnce(t *testing.T) {
	w := newModel(t, "", "", "")
	w.unelectable, w.groups[0].Leader = raft.ID(w.m.Owners[0][0]), raft.ID(w.m.Owners[0][1])
	w.run(2 * time.Minute)
	if w.transfers != 2 {
		t.Errorf("%d transfers in two minutes", w.transfers)
	}
}

func TestNoMoveBeginsToNodeThatIsForgotten(t *testing.T) {
	for wait := time.Second; wait <= Default().Debounce+time.Second; wait += time.Second / 2 {
		w := newModel(t, "", "", "")
		w.join("")
		w.run(time.Second / 2)
		w.command(directory.Command{Kind: directory.Join, Member: ring.Member{Nonce: 5, Replaces: 4}})
		up := w.Time + wait
		w.alter = func(s *wire.NodeStatus) { s.Recovered = s.ID != 5 || w.Time >= up }
		w.run(time.Minute)
		if !w.m.WasRemoved(4) {
			t.Errorf("replaced after %v, node 4 stays", wait)
		}
	}
}

// In a new cluster, the controller polls frequently, to learn quickly that the nodes have persisted the feature level.
// If they never do, it slows down.
func TestRoundsOfNewCluster(t *testing.T) {
	w := newModel(t, "", "", "")
	w.m.Level = store.FirstLevel
	w.alter = func(s *wire.NodeStatus) {
		s.DiskLevel = store.FirstLevel
		for i := range s.Replicas {
			s.Replicas[i].Summary.Level = 0
		}
	}
	w.controller.stopTimer()
	w.controller = New(Default(), w.m)
	w.deliver(actors.Started{})
	roundsIn := func(d time.Duration) int {
		w.rounds = 0
		w.run(d)
		return w.rounds
	}
	early, _, late := roundsIn(50*time.Millisecond), roundsIn(time.Second), roundsIn(time.Second)
	if early < 4 || late > busyRounds+1 {
		t.Errorf("%d rounds in the first 50 ms, and %d in a later second", early, late)
	}
}

func TestAddedGroupGetsTheLevelOfTheOthersWithoutAllMembers(t *testing.T) {
	w := newModel(t, "", "", "")
	w.m.Added = 1
	added := len(w.m.Owners) - 1
	w.alter = func(s *wire.NodeStatus) {
		s.DiskLevel = 0 // as if the member had not replied
		s.Replicas[added].Summary.Level = 0
	}
	w.controller.stopTimer()
	w.controller = New(Default(), w.m)
	w.deliver(actors.Started{})
	w.run(time.Second)
	if want := store.RaisePartition(store.Level, added, added); len(w.raises) == 0 || !bytes.Equal(w.raises[0], want) {
		t.Errorf("the group got the commands %x, want %x", w.raises, want)
	}
}

func TestArchiveReportsStartNoRounds(t *testing.T) {
	plain, archived := newModel(t, "", "", ""), newModel(t, "", "", "")
	for i := range uint64(20) {
		archived.command(directory.Command{Kind: directory.RecordArchive, Time: 1 + i})
		archived.run(15 * time.Second)
		plain.run(15 * time.Second)
	}
	if archived.rounds != plain.rounds {
		t.Errorf("%d rounds with an archive, and %d without", archived.rounds, plain.rounds)
	}
	archived.alter = func(s *wire.NodeStatus) { s.Recovered = s.ID != 3 }
	archived.run(30 * time.Second)
	if !archived.m.Members[2].Down {
		t.Error("the controller has not marked node 3 down")
	}
}
