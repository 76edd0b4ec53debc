package cluster

import (
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/pubsub"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/sim/check"
)

func TestPushChecksNoticeSpoiledBatches(t *testing.T) {
	drop := func(b *wire.FeedBatch) { b.Events = nil }
	catchUp := func(d *drill) {
		d.subscribeEverywhere()
		d.publish()
		d.run.checkPushes()
	}
	expire := func(d *drill) {
		for p := range d.run.partitions() {
			d.run.insist(check.Progress, p, enableNotifications, store.OK)
		}
		d.announcedExpiry()
	}
	for _, c := range []struct {
		rule  string
		spoil func(*wire.FeedBatch)
		play  func(*drill)
	}{
		{check.MessagesCommitted, func(b *wire.FeedBatch) {
			b.Events = []store.Event{{Kind: store.Published, Name: b.Events[0].Name, Payload: []byte("invented")}}
		}, (*drill).countedReceivers},
		{check.MessagesGapless, func(b *wire.FeedBatch) { b.Events = slices.Repeat(b.Events, 2) }, (*drill).countedReceivers},
		{check.SubscribersStay, func(b *wire.FeedBatch) { b.Gap = true }, (*drill).subscribedFailover},
		{check.KeyEventsInOrder, func(b *wire.FeedBatch) { b.Events = slices.Repeat(b.Events, 2) }, expire},
		{check.ExpiryAnnounced, drop, expire},
		{check.ReceiversCounted, drop, (*drill).countedReceivers},
		{check.SubscribersCatchUp, drop, catchUp},
		{check.CachesCoherent, drop, func(d *drill) { d.invalidationsAt(d.followers()[0]) }},
	} {
		r := drillRun(time.Millisecond, func(p *parts) {
			p.codec = tamper(func(m actors.Message) actors.Message {
				if b, is := m.(wire.FeedBatch); is && len(b.Events) > 0 {
					c.spoil(&b)
					return b
				}
				return m
			})
		})
		r.watchMessages()
		r.play([]step{{"planted", c.play}})
		if len(r.violations) == 0 || r.violations[0].Check != c.rule {
			t.Errorf("found %v, want %s", r.violations, c.rule)
		}
	}
}

func TestIsolationCheckNoticesAClientThatFollowsAllChannels(t *testing.T) {
	for _, exact := range []bool{true, false} {
		r := drillRun(time.Millisecond, func(*parts) {})
		r.world.Spawn(r.clients[1].Node, pubsub.Name, pubsub.NewActor(pubsub.Config{Maps: r.clients[1], Exact: exact}))
		r.watchMessages()
		r.play([]step{{"planted", (*drill).quietClient}})
		noticed := len(r.violations) > 0 && r.violations[0].Check == check.ChannelsIsolated
		if (exact && len(r.violations) > 0) || (!exact && !noticed) {
			t.Errorf("with exact=%t, found %v", exact, r.violations)
		}
	}
}

func TestAnnouncedWritesCheckNoticesStaleSessionRead(t *testing.T) {
	r := drillRun(time.Millisecond, func(p *parts) {
		p.codec = tamper(func(m actors.Message) actors.Message {
			if answer, is := m.(message.Response); is && answer.Observed != 0 && answer.Outcome == message.Done {
				answer.Body = store.Reply{Verdict: store.Applied, Results: []store.Result{{Code: store.OK, Value: []byte("stale")}}}.AppendTo(nil)
				return answer
			}
			return m
		})
	})
	r.watchMessages()
	r.play([]step{{"planted", func(d *drill) { d.invalidationsAt(d.followers()[0]) }}})
	if len(r.violations) == 0 || r.violations[0].Check != check.AnnouncedWritesVisible {
		t.Errorf("found %v, want %s", r.violations, check.AnnouncedWritesVisible)
	}
}
