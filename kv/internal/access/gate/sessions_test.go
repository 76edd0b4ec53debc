package gate

import (
	"testing"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft/message"
)

func TestUnacknowledgedRepliesStopOnlyTheirUser(t *testing.T) {
	b, swap := newStoreBench(t), store.Op{Kind: store.Put, Key: []byte("shop:1"), Value: make([]byte, 60<<10), ReturnOld: true}
	write := func(id, serial, acked uint64) store.Verdict {
		c := store.Command{Session: store.Session{ID: id, Born: uint64(startTime), Serial: serial, Acked: acked}, Ops: []store.Op{swap}}
		reply, _ := store.DecodeReply(b.run(message.Request{Body: c.AppendTo(nil)}))
		return reply.Verdict
	}
	serial := uint64(2)
	for write(1, serial, 0) == store.Applied {
		serial++
	}
	if bytes := b.store.RememberedBytes(); bytes > minReplyQuota+len(swap.Value) {
		t.Fatalf("the store remembers %d bytes", bytes)
	}
	expect := func(what string, got, want store.Verdict) {
		if got != want {
			t.Errorf("%s: %v, want %v", what, got, want)
		}
	}
	expect("another session", write(2, 1, 0), store.Crowded)
	expect("a retry", write(1, 2, 0), store.Applied)
	expect("the oldest open command", write(1, 1, 0), store.Applied)
	shop := b.conn
	b.conn, _ = b.Login("other", []byte("secret"), "client")
	expect("another user", write(1, 1, 0), store.Applied)
	b.conn = shop
	expect("an acknowledgement", write(1, serial, serial-1), store.Applied)
	expect("another session afterwards", write(2, 1, 0), store.Applied)

	for write(1, serial, 0) == store.Applied {
		serial++
	}
	b.stamp += uint64(store.AbandonedPiecesTime)
	expect("a session beside a client that has died", write(3, 1, 0), store.Applied)
}

func TestQuotaAppliesAcrossPartitions(t *testing.T) {
	b, serial := newStoreBench(t), uint64(0)
	run := func(o store.Op) store.Result {
		serial++
		c := store.Command{Session: store.Session{ID: 1 << 63, Born: uint64(startTime), Serial: serial}, Ops: []store.Op{o}}
		reply, _ := store.DecodeReply(b.apply(c.AppendTo(nil)))
		return reply.Results[0]
	}
	opened := run(store.OpenEpochOp(1))
	for i, want := range []store.Code{store.OK, store.Aborted} {
		answer := store.Answer{Session: store.Session{ID: 1 << 62, Born: uint64(startTime), Serial: uint64(i + 1)}, Quota: 1, Reply: []byte{1}}
		if got := run(store.Decision{Epoch: opened.Epoch(), Answers: []store.Answer{answer}}.Op()); got.Code != want {
			t.Errorf("round %d: %v, want %v", i, got.Code, want)
		}
	}
}
