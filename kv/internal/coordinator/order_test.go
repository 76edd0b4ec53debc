package coordinator_test

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/pubsub"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim/network"
)

// A messageLog is a subscriber that records payloads.
type messageLog struct {
	messageCounter
	payloads []string
}

func (l *messageLog) Message(m pubsub.Message) { l.payloads = append(l.payloads, string(m.Payload)) }

// expectShardOrder publishes from two transactions of different clients, and calls between after the first has been decided.
// The subscriber follows the partitions of the two channels, but not the partition of the key that orders the transactions.
// The first message reaches its node only after a lag.
func (w *world) expectShardOrder(lag time.Duration, between func()) {
	w.t.Helper()
	const subscriberNode = 2
	subscriber := &messageLog{}
	otherClient := actors.Ref{Node: actors.ClientBit | 2, Name: client.Name}
	w.AddNode(otherClient.Node, func(spawn func(string, actors.Actor) actors.Ref) {
		spawn(otherClient.Name, router.NewActor(router.ActorConfig{Contacts: []actors.NodeID{1}, Once: true}))
	})
	hub := pubsub.NewHub(func(m actors.Message) { w.Send(actors.Ref{Node: subscriberNode, Name: pubsub.Name}, m) }, nil)
	hub.Open(subscriber).Subscribe(pubsub.Shard, []string{"a", "c"}, func(error) {})
	w.Run(time.Second)

	publish := func(from actors.Ref, text string) {
		transaction := &router.Call{Ops: []store.Op{{Kind: store.Begin}, w.parse("SET b 1").Ops[0], w.parse(text).Ops[0]}}
		transaction.Done = func(*router.Call) {}
		w.Send(from, router.Submit{Calls: []*router.Call{transaction}})
	}
	decided := false
	w.onCommand(func(c store.Command) { decided = decided || isDecide(c) })
	publish(client, "SPUBLISH a first")
	w.RunUntil(func() bool { return decided }, time.Second)
	w.net.Add("lag", network.Only{From: []actors.NodeID{4, 5, 6}, To: []actors.NodeID{1, 2, 3}, Rule: network.Delay{Floor: lag}})
	between()
	publish(otherClient, "SPUBLISH c second")
	w.Run(2*lag + 2*time.Second)
	if want := []string{"first", "second"}; !slices.Equal(subscriber.payloads, want) {
		w.t.Errorf("the subscriber received %q, want %q", subscriber.payloads, want)
	}
}

func TestShardMessagesKeepTheOrderOfAKeyInAnotherPartition(t *testing.T) {
	newWorld(t).expectShardOrder(300*time.Millisecond, func() {})
}

func TestShardMessagesKeepTheirOrderWhenTheCoordinatorFails(t *testing.T) {
	w := newWorld(t)
	w.expectShardOrder(3*time.Second, func() {
		w.Run(10 * time.Millisecond)
		w.Crash(1)
	})
}

func TestTimeRisesWhenAKeyMovesToAnEarlierClock(t *testing.T) {
	w := newWorld(t)
	for _, n := range []actors.NodeID{4, 5, 6} {
		w.Clock(n).ShiftWall(800 * time.Millisecond)
	}
	w.Run(time.Second)
	const text = "local t = redis.call('time') redis.call('set', KEYS[1], 1) return t[1] .. string.format('%06d', t[2])"
	var script store.Translation
	script.TranslateScript(store.NewScript([]byte(text)), [][]byte{[]byte("1"), []byte("a")}, false, false)
	var last int64
	for i := range 100 {
		if i == 1 {
			w.requestResize(4, 2)
		}
		done := false
		call := &router.Call{Ops: slices.Clone(script.Ops), Done: func(*router.Call) { done = true }}
		w.Send(client, router.Submit{Calls: []*router.Call{call}})
		w.RunUntil(func() bool { return done }, time.Minute)
		if call.Err != nil {
			t.Fatal(call.Err)
		}
		now, _ := strconv.ParseInt(strings.Fields(string(call.Results[0].Value))[1], 10, 64)
		if now <= last {
			t.Fatalf("TIME has returned %d after %d", now, last)
		}
		last = now
		w.Run(20 * time.Millisecond)
	}
}

// The client has seen a stamp that is ahead of all clocks, so only its request can carry that stamp to the coordinator.
func TestRoundIsStampedAboveWhatItsClientHasSeen(t *testing.T) {
	w := newWorld(t)
	first := w.start("MSET b 0 c 0")
	w.expect(first, "[OK]")
	seen := first[0].Stamp + uint64(800*time.Millisecond)
	w.Send(client, router.Observed{Stamp: seen})
	second := w.start("MSET b 1 c 1")
	w.expect(second, "[OK]")
	if second[0].Stamp <= seen {
		t.Errorf("the round has stamp %d, although its client has seen stamp %d", second[0].Stamp, seen)
	}
}
