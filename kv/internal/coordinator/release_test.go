package coordinator_test

import (
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/pubsub"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim/network"
)

// A messageCounter is a subscriber.
type messageCounter struct{ messages int }

func (c *messageCounter) Message(pubsub.Message) { c.messages++ }
func (*messageCounter) Invalidate([][]byte)      {}
func (*messageCounter) Lost(error)               {}

// shortPacketsLag lets a long packet overtake short ones on the link from the coordinator to the leader of partition 3.
type shortPacketsLag struct{}

func (shortPacketsLag) Judge(p network.Packet, _ network.Stream) (d network.Decision) {
	if p.From == 1 && p.To == 4 && p.Size < 1000 {
		d.Wait = 5 * time.Millisecond
	}
	return d
}

func TestReceiversAreCountedWhenAStepOvertakesTheRelease(t *testing.T) {
	w, subscriber := newWorld(t), &messageCounter{}
	hub := pubsub.NewHub(func(m actors.Message) { w.Send(actors.Ref{Node: 5, Name: pubsub.Name}, m) }, nil)
	hub.Open(subscriber).Subscribe(pubsub.Shard, []string{"a"}, func(error) {})
	w.Run(time.Second)
	w.net.Add("lag", shortPacketsLag{})

	decided := false
	w.onCommand(func(c store.Command) { decided = decided || isDecide(c) })
	var receivers string
	transaction := &router.Call{Ops: []store.Op{{Kind: store.Begin}, w.parse("SET b 1").Ops[0], w.parse("SPUBLISH a news").Ops[0]}}
	transaction.Done = func(c *router.Call) { receivers = string(c.Results[2].Value) }
	w.Send(client, router.Submit{Calls: []*router.Call{transaction}})
	w.RunUntil(func() bool { return decided }, time.Second)
	second := w.start("MSET b 2 a " + strings.Repeat("x", 2000))
	w.RunUntil(func() bool { return receivers != "" }, time.Second)
	if receivers != ":1\r\n" || subscriber.messages != 1 {
		t.Errorf("SPUBLISH returned %q when its subscriber had %d messages, want 1 and 1", receivers, subscriber.messages)
	}
	w.expect(second, "[OK]")
}
