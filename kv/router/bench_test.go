package router

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft/message"
)

// BenchmarkActor measures a call's whole way through the actor, 64 at a time: taken,
// routed, encoded, sent, answered, done.
func BenchmarkActor(b *testing.B) {
	for _, stream := range []uint64{0, 1} {
		b.Run(fmt.Sprintf("put/stream=%d", stream), func(b *testing.B) {
			benchmark(b, stream, store.Op{Kind: store.Put, Value: make([]byte, 256)})
		})
		b.Run(fmt.Sprintf("get/stream=%d", stream), func(b *testing.B) {
			benchmark(b, stream, store.Op{Kind: store.Get})
		})
	}
}

func benchmark(b *testing.B, stream uint64, op store.Op) {
	s := newHarness(b, ActorConfig{})
	calls := make([]*Call, 64)
	results := []store.Result{{Code: store.OK}}
	if stream != 0 { // the calls share one batch
		results = slices.Repeat(results, len(calls))
	}
	body := store.Reply{Verdict: store.Applied, Results: results}.AppendTo(nil)
	for i := range calls {
		op.Key = fmt.Appendf(nil, "key-%d", i)
		calls[i] = &Call{Stream: stream, Ops: []store.Op{op}}
	}
	var submit actors.Message = Submit{calls}
	b.ReportAllocs()
	for n := 0; n < b.N; n += len(calls) {
		s.Time += time.Millisecond
		s.deliver(self.Node, submit)
		for _, m := range s.Sent {
			q, ok := m.Message.(message.Request)
			if !ok {
				continue // at times the map is asked for
			}
			s.actor.Receive(s, actors.Ref{Node: 1}, message.Response{
				ID: q.ID, Outcome: message.Done, Body: body, Stamp: q.Seen + 1,
			})
		}
		s.Sent = s.Sent[:0]
		s.actor.Flush(s)
		if err := calls[0].Err; err != nil {
			b.Fatal(err)
		}
	}
}
