package backup

import (
	"bytes"
	"errors"
	"io"
	"iter"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/snapshot"
	"github.com/understudy-kv/understudy/ring"
)

// The replica has applied entry 6, and its snapshot is at entry 5 until it has written a new one.
func TestASinglePartitionIsCopiedFromANewSnapshot(t *testing.T) {
	old, fresh := message.LogPage{SnapshotIndex: 5, SnapshotStamp: 50}, message.LogPage{SnapshotIndex: 6, SnapshotStamp: 60}
	capturing := func(progress time.Duration) message.LogPage {
		return message.LogPage{SnapshotIndex: 5, SnapshotStamp: 50, Capturing: 1 + uint64(progress)}
	}
	for _, c := range []struct {
		name     string
		page     func(now time.Duration) message.LogPage
		logPages int
		want     error
	}{
		{"the snapshot is new", func(time.Duration) message.LogPage { return fresh }, 0, nil},
		{"the capture outlasts the stall timeout", func(now time.Duration) message.LogPage {
			if now < 30*time.Second {
				return capturing(now)
			}
			return fresh
		}, 0, nil},
		{"the capture is stuck", func(time.Duration) message.LogPage { return capturing(0) }, 0, ErrStalled},
		{"the replica declines", func(time.Duration) message.LogPage { return old }, 1, nil},
		{"an earlier release", func(time.Duration) message.LogPage { return message.LogPage{SnapshotIndex: 5} }, 1, nil},
	} {
		cut, err := backUpSinglePartition(t, ring.Map{Owners: [][]ring.NodeID{{1}}}, store.Result{Code: store.OK}, c.page)
		if !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", c.name, err, c.want)
		} else if err == nil && (cut.Stamp != 60 || len(cut.Partitions[0].Snapshot) != 1 || len(cut.Partitions[0].Log) != c.logPages) {
			t.Errorf("%s: got %+v, want a cut at 60 with %d pages of the log", c.name, cut, c.logPages)
		}
	}
}

func TestAChangeThatOnlyTheLayoutShowsNeedsACommonCut(t *testing.T) {
	layout := ring.Layout{Number: 5, Epoch: 2, Count: 1, Next: 3, Until: "m"}
	m := ring.Map{Owners: [][]ring.NodeID{{1}, {1}, {1}}, Level: store.LayoutLevel, Layout: layout}
	page := func(time.Duration) message.LogPage { return message.LogPage{SnapshotIndex: 6, SnapshotStamp: 60} }
	cut, err := backUpSinglePartition(t, m, store.Result{Code: store.OK, Version: 3, Next: layout.AppendTo(nil)}, page)
	if err != nil || len(cut.Partitions) != 3 {
		t.Errorf("copied %d of 3 partitions: %v", len(cut.Partitions), err)
	}
}

// The map shows a cluster that has gone from three partitions down to one.
func TestSpareGroupsAreCopiedOnlyForACommonCut(t *testing.T) {
	m := ring.Map{Owners: [][]ring.NodeID{{1}, {1}, {1}}, Level: store.LayoutLevel, Layout: ring.Layout{Number: 4, Epoch: 1, Count: 1}}
	same, next := m.Layout.AppendTo(nil), ring.Layout{Number: 5, Epoch: 2, Count: 3}.AppendTo(nil)
	for _, c := range []struct {
		name      string
		snapshot  raft.Index
		placement store.Result
		groups    int
	}{
		{"nothing moves", 6, store.Result{Code: store.OK, Version: 3, Next: same}, 1},
		{"the replica declines", 5, store.Result{Code: store.OK, Version: 3, Next: same}, 3},
		{"keys have moved", 6, store.Result{Code: store.OK, Version: 3, Next: next}, 3},
		{"a move is pending", 6, store.Result{Code: store.OK, Version: 3, Next: same, Values: [][]byte{next}}, 3},
	} {
		page := func(time.Duration) message.LogPage {
			return message.LogPage{SnapshotIndex: c.snapshot, SnapshotStamp: 60}
		}
		if cut, err := backUpSinglePartition(t, m, c.placement, page); err != nil || len(cut.Partitions) != c.groups {
			t.Errorf("%s: got %+v, %v; want %d groups", c.name, cut, err, c.groups)
		}
	}
}

func TestAMapWithAnOldFeatureLevelDoesNotHideMovedKeys(t *testing.T) {
	m := ring.Map{Owners: [][]ring.NodeID{{1}}, Level: store.FirstLevel}
	moved := store.Result{Code: store.OK, Version: 2, Next: ring.Layout{Number: 1, Epoch: 1, Count: 2}.AppendTo(nil)}
	page := func(time.Duration) message.LogPage { return message.LogPage{SnapshotIndex: 6, SnapshotStamp: 60} }
	if cut, err := backUpSinglePartition(t, m, moved, page); !errors.Is(err, ErrStalled) {
		t.Errorf("got %+v, %v; want the backup to wait for a newer map", cut, err)
	}
}

// backUpSinglePartition runs a backup whose map never changes. Partition 0 answers [placementQuery] with placement.
func backUpSinglePartition(
	t *testing.T, m ring.Map, placement store.Result, page func(now time.Duration) message.LogPage,
) (cut Cut, err error) {
	ctx := &testContext{}
	err = errors.New("the backup has not ended")
	a := NewActor(ActorConfig{Spool: io.Discard, StallTimeout: 10 * time.Second, Done: func(c Cut, failure error) { cut, err = c, failure }})
	answer := func(request actors.Message) actors.Message {
		switch q := request.(type) {
		case wire.MapRequest:
			return wire.ClusterMap{Map: m}
		case message.Request:
			r := message.Response{ID: q.ID, Outcome: message.Done, Leader: 1, Stamp: 60, Observed: 1, Position: 6}
			if query, _ := store.DecodeCommand(q.Body); query.Assumes != 0 && placement.Next != nil {
				r.Body = store.Reply{Verdict: store.Misplaced, Layout: new(placement.Layout())}.AppendTo(nil)
			} else if len(q.Body) > 0 {
				r.Body = store.Reply{Verdict: store.Applied, Results: []store.Result{placement}}.AppendTo(nil)
			}
			if q.LogFrom == 0 {
				return r
			}
			p := page(ctx.Time)
			if q.LogFrom == 6 {
				p.Entries = []raft.Entry{{Index: 6, Term: 1, Stamp: 60, Kind: raft.Command}}
			} else if p.Capturing != 0 && q.SnapshotFrom != 6 {
				t.Errorf("the backup asks for a snapshot from entry %d", q.SnapshotFrom)
			}
			r.Outcome, r.Body = message.Log, p.AppendTo(nil)
			return r
		case snapshot.PieceRequest:
			return snapshot.Piece{Group: q.Group, Index: q.Index, Number: q.Number, Answer: snapshot.Sent, Pieces: 2, Data: []byte{1}}
		}
		return nil
	}
	receive := func(m actors.Message) {
		a.Receive(ctx, actors.Ref{}, m)
		for len(ctx.Sent) > 0 {
			sent := ctx.Sent[0]
			ctx.Sent = ctx.Sent[1:]
			a.Receive(ctx, sent.To, answer(sent.Message))
		}
	}
	receive(actors.Started{})
	ctx.Pass(time.Minute, receive)
	return cut, err
}

func TestOnlyAnIntactSnapshotWithoutALogIsStreamed(t *testing.T) {
	s := store.New()
	put := store.Op{Kind: store.Put, Key: []byte("key"), Value: []byte("value")}
	s.Apply(2, store.Command{Session: store.Session{ID: 1, Born: 1, Serial: 1}, Ops: []store.Op{put}}.AppendTo(nil))
	intact, _ := s.Snapshot().Next(1 << 20)
	damaged := bytes.Replace(intact, []byte("value"), []byte("vague"), 1)
	whole := []Extent{{0, len(intact)}}
	for _, c := range []struct {
		name   string
		spool  []byte
		copies []Copy
		keys   int
		want   error
	}{
		{"a snapshot", intact, []Copy{{Snapshot: whole}}, 1, nil},
		{"a damaged snapshot", damaged, []Copy{{Snapshot: whole}}, 0, store.ErrState},
		{"a log", intact, []Copy{{Snapshot: whole, Log: whole}}, 0, nil},
		{"two partitions", intact, []Copy{{Snapshot: whole}, {Snapshot: whole}}, 0, nil},
	} {
		keys := 0
		count := func(_ int, items iter.Seq[*store.Item]) error {
			for range items {
				keys++
			}
			return nil
		}
		streamed, err := Cut{Partitions: c.copies}.Stream(bytes.NewReader(c.spool), func(int) *store.Store { return store.New() }, count)
		if !errors.Is(err, c.want) || keys != c.keys || streamed != (keys > 0) {
			t.Errorf("%s: got %d keys, streamed=%t, %v; want %d keys, %v", c.name, keys, streamed, err, c.keys, c.want)
		}
	}
}
