package router

import (
	"cmp"
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft/message"
)

const ms = time.Millisecond

// A replicaNetwork answers a router as three replicas would. Node 1 leads, and node 3 is in the zone "near".
type replicaNetwork struct {
	*harness
	trip    [4]time.Duration // the round trip to each node
	behind  [4]bool          // the node refuses callers' reads
	work    time.Duration    // how much longer a caller's read takes than a probe
	stalls  actors.NodeID    // this node runs only in the first 15 ms of every 75
	answers []dueAnswer
	reads   [4]int // callers' reads that each node has got
	holds   []time.Duration
	probes  int

	slowProbe bool // the next probe of node 3 takes long
}

type dueAnswer struct {
	at       time.Duration
	from     actors.NodeID
	response message.Response
}

func newReplicaNetwork(t *testing.T, c ActorConfig, trips ...time.Duration) *replicaNetwork {
	n, m := &replicaNetwork{harness: newHarnessWithoutMap(t, c)}, testMap()
	m.Level, m.Members[2].Zone = store.SessionLevel, "near"
	n.deliver(1, m)
	copy(n.trip[1:], trips)
	return n
}

// step takes what the router has sent, and delivers the next answer.
func (n *replicaNetwork) step() {
	for _, m := range n.Sent {
		q, isRequest := m.Message.(message.Request)
		if !isRequest {
			continue
		}
		to := m.To.Node
		body := store.Reply{Verdict: store.Applied, Results: []store.Result{{Code: store.OK}}}.AppendTo(nil)
		a := dueAnswer{n.Time + n.trip[to], to, message.Response{ID: q.ID, Outcome: message.Done, Leader: 1, Body: body, Observed: 1}}
		if q.Hold > 0 {
			n.holds = append(n.holds, q.Hold)
		}
		switch {
		case isProbe(q):
			n.probes++
			if n.slowProbe && to == 3 {
				a.at, n.slowProbe = a.at+150*ms, false
			}
		case !q.Read:
			a.response.Observed, a.response.Stamp = 0, q.Seen+1
		case q.Hold > 0 && to != 1:
			a.at += q.Hold / 10
		case n.behind[to]:
			n.reads[to]++
			a.response.Outcome = message.NotLeader
		default:
			n.reads[to]++
			a.at += n.work
		}
		if phase := a.at % (75 * ms); to == n.stalls && phase >= 15*ms {
			a.at += 75*ms - phase
		}
		n.answers = append(n.answers, a)
	}
	n.Sent = nil
	slices.SortStableFunc(n.answers, func(a, b dueAnswer) int { return cmp.Compare(a.at, b.at) })
	next := n.answers[0]
	n.pass(min(next.at-n.Time, ms)) // a timer may send a probe
	if n.Time < next.at {
		return
	}
	n.answers = n.answers[1:]
	n.deliver(next.from, next.response)
}

// run runs calls at the same time, and returns how long they took.
func (n *replicaNetwork) run(session *Session, calls ...*Call) time.Duration {
	began := n.Time
	for _, c := range calls {
		n.submitIn(session, c)
	}
	for _, c := range calls {
		for !done(c) {
			n.step()
		}
		if c.Err != nil {
			n.Fatal(c.Err)
		}
	}
	return n.Time - began
}

// readFor reads in a loop, and returns how many reads each node has got.
func (n *replicaNetwork) readFor(d time.Duration) [4]int {
	n.reads = [4]int{}
	for end := n.Time + d; n.Time < end; {
		n.run(NewSession(SessionConfig{}), get("a"))
	}
	return n.reads
}

// expectAt requires that all reads of the next second go to a node.
func (n *replicaNetwork) expectAt(node actors.NodeID) {
	n.Helper()
	if reads := n.readFor(time.Second); reads[node] != reads[1]+reads[2]+reads[3] {
		n.Errorf("the nodes got %v reads; want all at node %v", reads[1:], node)
	}
}

func TestChoiceOfReplica(t *testing.T) {
	for _, row := range []struct {
		name   string
		config ActorConfig
		trips  []time.Duration
		want   actors.NodeID
	}{
		{"near leader", ActorConfig{}, []time.Duration{ms, 30 * ms, 30 * ms}, 1},
		{"near follower", ActorConfig{}, []time.Duration{30 * ms, ms, 30 * ms}, 2},
		{"zones of one region", ActorConfig{}, []time.Duration{ms, ms, ms / 5}, 3},
		{"all far", ActorConfig{}, []time.Duration{35 * ms, 20 * ms, 70 * ms}, 2},
		{"misspelled zone", ActorConfig{Zone: "naer"}, []time.Duration{30 * ms, ms, 30 * ms}, 2},
		{"zone a little slower", ActorConfig{Zone: "near"}, []time.Duration{ms, ms, 8 * ms}, 3},
		{"zone much slower", ActorConfig{Zone: "near"}, []time.Duration{5 * ms, ms, 30 * ms}, 2},
		{"own replica", ActorConfig{Home: 3}, []time.Duration{ms, ms, 30 * ms}, 3},
	} {
		t.Run(row.name, func(t *testing.T) {
			n := newReplicaNetwork(t, row.config, row.trips...)
			n.readFor(200 * ms)
			n.expectAt(row.want)
			if isHome := row.config.Home != 0; (isHome && n.probes > 0) || n.probes > 30 {
				t.Errorf("%d probes were sent", n.probes)
			}
		})
	}
}

func TestReadsLeaveASlowReplicaAndReturn(t *testing.T) {
	for _, zone := range []string{"", "near"} {
		n := newReplicaNetwork(t, ActorConfig{Zone: zone}, 30*ms, 10*ms, ms)
		n.readFor(time.Second)
		n.trip[3] = 100 * ms
		n.readFor(time.Second)
		n.expectAt(2)
		n.trip[3] = ms
		n.readFor(time.Second)
		n.expectAt(3)
	}
}

func TestOneSlowProbeMovesNoReads(t *testing.T) {
	n := newReplicaNetwork(t, ActorConfig{}, 30*ms, 30*ms, ms)
	n.readFor(time.Second)
	n.slowProbe = true
	n.expectAt(3)
	if n.slowProbe {
		t.Error("no probe was sent")
	}
}

func TestReadsLeaveANodeThatKeepsStalling(t *testing.T) {
	n := newReplicaNetwork(t, ActorConfig{}, 3*ms, 3*ms, ms)
	n.readFor(time.Second)
	n.stalls = 3
	if reads := n.readFor(10 * time.Second); reads[1]+reads[2] < 2000 { // of 3,333 that fit into that time
		t.Errorf("the nodes got %v reads", reads[1:])
	}
}

func TestLongReadsStayNear(t *testing.T) {
	n := newReplicaNetwork(t, ActorConfig{}, 30*ms, 30*ms, ms)
	n.work = 120 * ms
	n.readFor(2 * time.Second)
	n.expectAt(3)
}

func TestManyReadsSpreadOverEqualReplicas(t *testing.T) {
	for _, row := range []struct {
		name  string
		zone  string
		trips []time.Duration
		want  []int
	}{
		{"equal", "", []time.Duration{ms, ms, ms}, []int{32, 32, 32}},
		{"one far", "", []time.Duration{30 * ms, ms, ms}, []int{0, 48, 48}},
		{"zone", "near", []time.Duration{ms, ms, ms}, []int{0, 0, 96}},
	} {
		n := newReplicaNetwork(t, ActorConfig{Zone: row.zone}, row.trips...)
		n.readFor(100 * ms)
		n.reads = [4]int{}
		var calls []*Call
		for range 96 {
			calls = append(calls, get("a"))
		}
		n.run(NewSession(SessionConfig{}), calls...)
		if !slices.Equal(n.reads[1:], row.want) {
			t.Errorf("%s: the nodes got %v reads, want %v", row.name, n.reads[1:], row.want)
		}
	}
}

func TestLaggingFollowersCostFewRoundTrips(t *testing.T) {
	n := newReplicaNetwork(t, ActorConfig{}, 2*ms, ms, ms)
	n.readFor(100 * ms)
	n.behind, n.reads = [4]bool{2: true, 3: true}, [4]int{}
	writer := NewSession(SessionConfig{})
	n.run(writer, put("a"))
	if took := n.run(writer, get("a")); took != 2*ms {
		t.Errorf("the read after a write took %v", took)
	}
	reader := NewSession(SessionConfig{})
	reader.Observe(writer.Position())
	for range 200 {
		n.run(reader, get("a"))
	}
	if refused := n.reads[2] + n.reads[3]; refused > 8 || len(n.holds) > 0 {
		t.Errorf("followers refused %d reads, and held %d", refused, len(n.holds))
	}
	n.behind = [4]bool{}
	n.pass(catchUpTime)
	if took := n.run(reader, get("a")); took != ms {
		t.Errorf("after the followers had caught up, a read took %v", took)
	}
}

func TestNearFollowerRacesTheDistantLeader(t *testing.T) {
	for _, config := range []ActorConfig{{}, {Zone: "near"}, {Home: 3}} {
		n, session := newReplicaNetwork(t, config, 31*ms, 31*ms, ms), NewSession(SessionConfig{})
		n.behind[3] = true
		session.Observe(day)
		n.run(session, get("a"))
		n.run(session, put("a"))
		n.reads, n.holds = [4]int{}, nil
		if took := n.run(session, get("a")); took != 5*ms || n.reads[1] != 1 || !slices.Equal(n.holds, []time.Duration{30 * ms, 30 * ms}) {
			t.Errorf("%+v: the read took %v, the nodes got %v copies, and the holds were %v", config, took, n.reads[1:], n.holds)
		}
	}
}
