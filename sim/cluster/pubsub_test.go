package cluster

import (
	"slices"
	"testing"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/sim/check"
)

func TestPushChecksNoticeSpoiledBatches(t *testing.T) {
	drop := func(b *wire.FeedBatch) { b.Events = nil }
	catchUp := func(s *script) {
		s.subscribeEverywhere()
		s.publish()
		s.checkPushes()
	}
	for _, c := range []struct {
		rule  string
		spoil func(*wire.FeedBatch)
		play  func(*script)
	}{
		{check.MessagesCommitted, func(b *wire.FeedBatch) {
			b.Events = []kv.Event{{Kind: kv.Published, Name: b.Events[0].Name, Payload: []byte("invented")}}
		}, (*script).countedReceivers},
		{check.MessagesGapless, func(b *wire.FeedBatch) { b.Events = slices.Repeat(b.Events, 2) }, (*script).countedReceivers},
		{check.SubscribersStay, func(b *wire.FeedBatch) { b.Gap = true }, (*script).subscribedFailover},
		{check.ReceiversCounted, drop, (*script).countedReceivers},
		{check.SubscribersCatchUp, drop, catchUp},
		{check.CachesCoherent, drop, func(s *script) { s.invalidationsAt(s.followers()[0]) }},
		{check.AnnouncedWritesVisible, func(b *wire.FeedBatch) {
			b.To = wire.Cursor{Stamp: b.From.Stamp, Ordinal: b.From.Ordinal + 1}
		}, func(s *script) { s.invalidationsAt(s.followers()[0]) }},
	} {
		r := scriptRun(func(p *parts) {
			p.codec = tamper(func(m actors.Message) actors.Message {
				if b, is := m.(wire.FeedBatch); is && len(b.Events) > 0 {
					c.spoil(&b)
					return b
				}
				return m
			})
		})
		r.watchMessages()
		if r.play([]step{{"planted", c.play}}); len(r.violations) == 0 || r.violations[0].Check != c.rule {
			t.Errorf("found %v, want %s", r.violations, c.rule)
		}
	}
}
