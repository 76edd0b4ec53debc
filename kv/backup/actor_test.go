package backup

import (
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/actors/actorstest"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/snapshot"
	"github.com/understudy-kv/understudy/ring"
)

func TestAStallIsBlamedOnWhatIsMissing(t *testing.T) {
	for _, c := range []struct {
		name string
		part part
		want string
	}{
		{"no confirmation", part{stage: unconfirmedStage}, "no leader answers for partitions [0]"},
		{"no log", part{stage: copyingStage}, "no leader answers for partitions [0]"},
		{"a silent node", part{stage: copyingStage, fetch: &fetch{}, silences: 2}, "no leader answers for partitions [0]"},
		{"no pieces", part{stage: copyingStage, fetch: &fetch{}}, "the snapshots of partitions [0] do not arrive"},
	} {
		a := Actor{parts: []*part{&c.part, {number: 1, stage: copiedStage}}}
		if got := a.describeStall(); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestADamagedSnapshotIsFetchedFromAnotherReplica(t *testing.T) {
	for _, c := range []struct {
		damaged []actors.NodeID
		want    error
	}{
		{[]actors.NodeID{1}, nil},
		{[]actors.NodeID{1, 2}, nil},
		{[]actors.NodeID{1, 2, 3}, ErrStalled},
	} {
		err := backUpIdlePartition(func(node actors.NodeID, _ time.Duration) snapshot.Answer {
			if slices.Contains(c.damaged, node) {
				return snapshot.Gone
			}
			return snapshot.Sent
		})
		if !errors.Is(err, c.want) || (err != nil && !strings.Contains(err.Error(), "snapshots of partitions [0] do not arrive")) {
			t.Errorf("with damaged snapshots on nodes %v: got %v, want %v", c.damaged, err, c.want)
		}
	}
}

func TestABackupSucceedsBehindOtherTransfers(t *testing.T) {
	const long = 40 * time.Second // more than the stall timeout and the fetch timeout
	for _, busyFor := range [][3]time.Duration{{time.Hour, 0, 0}, {time.Hour, time.Hour, 0}, {long, long, long}} {
		err := backUpIdlePartition(func(node actors.NodeID, elapsed time.Duration) snapshot.Answer {
			if elapsed < busyFor[node-1] {
				return snapshot.Wait
			}
			return snapshot.Sent
		})
		if err != nil {
			t.Errorf("with nodes that are busy for %v: %v", busyFor, err)
		}
	}
}

// backUpIdlePartition runs a backup against three replicas that all name the same snapshot. Node 1 leads.
func backUpIdlePartition(pieceAnswer func(node actors.NodeID, elapsed time.Duration) snapshot.Answer) error {
	const index = 5
	ctx := &testContext{actorstest.Context{Time: time.Hour}}
	result := errors.New("the backup has not ended")
	a := NewActor(ActorConfig{Spool: io.Discard, StallTimeout: 10 * time.Second, Done: func(_ Cut, err error) { result = err }})
	answer := func(node actors.NodeID, m actors.Message) actors.Message {
		switch q := m.(type) {
		case wire.MapRequest:
			return wire.ClusterMap{Map: ring.Map{Owners: [][]ring.NodeID{{1, 2, 3}}}}
		case message.Request:
			r := message.Response{ID: q.ID, Outcome: message.Done, Leader: 1, Stamp: 1, Observed: 1, Position: index}
			if q.LogFrom != 0 {
				r.Outcome, r.Body = message.Log, message.LogPage{SnapshotIndex: index}.AppendTo(nil)
			}
			return r
		case snapshot.PieceRequest:
			piece := snapshot.Piece{Group: q.Group, Index: index, Number: q.Number, Pieces: 2, Data: []byte{1}}
			piece.Answer = pieceAnswer(node, ctx.Time-time.Hour)
			return piece
		}
		return nil
	}
	receive := func(m actors.Message) {
		a.Receive(ctx, actors.Ref{}, m)
		for len(ctx.Sent) > 0 {
			sent := ctx.Sent[0]
			ctx.Sent = ctx.Sent[1:]
			a.Receive(ctx, sent.To, answer(sent.To.Node, sent.Message))
		}
	}
	receive(actors.Started{})
	ctx.Pass(time.Minute, receive)
	return result
}

type testContext struct{ actorstest.Context }

func (*testContext) Rand() uint64    { return 1 }
func (*testContext) Stop(actors.Ref) {}

// A node that gets no request for its idle timeout removes an obsolete snapshot, and the backup has to start again.
func TestALostPieceIsRequestedAgainWhileTheNodeKeepsTheSnapshot(t *testing.T) {
	for _, fetchTimeout := range []time.Duration{time.Second, snapshot.DefaultFetchTimeout} {
		idleTimeout := fetchTimeout / (snapshot.DefaultFetchTimeout / snapshot.DefaultIdleTimeout)
		ctx, p := &testContext{}, &part{}
		a := NewActor(ActorConfig{FetchTimeout: fetchTimeout})
		a.ctx = ctx
		a.beginFetch(p, 1, message.LogPage{SnapshotIndex: 5})
		a.now = idleTimeout / 2
		a.checkFetch(p)
		if len(ctx.Sent) != 2 {
			t.Errorf("with a fetch timeout of %v, %d requests were sent within %v, want 2", fetchTimeout, len(ctx.Sent), a.now)
		}
	}
}

func TestOnlyALongBurstOutrunsABackup(t *testing.T) {
	var result error
	ctx := &testContext{}
	a := NewActor(ActorConfig{StallTimeout: time.Minute, Done: func(_ Cut, err error) { result = err }})
	a.ctx, a.cancelTick = ctx, func() {}
	for p := new(part); result == nil && a.now < time.Hour; a.now += 100 * time.Millisecond {
		a.outrun(p)
	}
	if !errors.Is(result, ErrOutrun) || a.now.Round(time.Second) != time.Minute {
		t.Errorf("the backup ends after %v with %v", a.now, result)
	}
}
