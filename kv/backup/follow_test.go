package backup

import (
	"errors"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/actors/actorstest"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// A fakeLog has the entries from first to last. The stamp of each is ten times its index, plus shift.
type fakeLog struct {
	first, last raft.Index // zero for a replica that is silent
	shift       raft.Stamp
}

func (l fakeLog) stamp(i raft.Index) raft.Stamp { return 10*raft.Stamp(i) + l.shift }

func (l fakeLog) answer(q message.Request) message.Response {
	r := message.Response{ID: q.ID, Outcome: message.Done, Leader: 1, Stamp: l.stamp(l.last), Observed: 1, Position: l.last}
	if q.LogFrom == 0 {
		return r
	}
	var page message.LogPage
	if previous := q.LogFrom - 1; previous >= l.first && previous <= l.last {
		page.Previous, page.PreviousStamp = previous, l.stamp(previous)
	}
	switch {
	case q.LogFrom < l.first:
		page.Compacted = q.LogFrom
	case q.LogFrom <= l.last:
		page.Entries = []raft.Entry{{Index: q.LogFrom, Term: 1, Stamp: l.stamp(q.LogFrom), Kind: raft.Command}}
	}
	r.Outcome, r.Body = message.Log, page.AppendTo(nil)
	return r
}

type discardingRecorder struct{ Recorder }

func (discardingRecorder) Page(int, *message.LogPage, []byte) error { return nil }

// The copy ends with entry 5, and node 1 leads.
func TestFollowing(t *testing.T) {
	whole, compacted := fakeLog{first: 1, last: 9}, fakeLog{first: 8, last: 9}
	for _, c := range []struct {
		name string
		logs [3]fakeLog
		cut  raft.Stamp
		err  error
	}{
		{"all replicas have the entries", [3]fakeLog{whole, whole, whole}, 90, nil},
		{"only a follower has them", [3]fakeLog{compacted, compacted, whole}, 90, nil},
		{"none has them", [3]fakeLog{compacted, compacted, compacted}, 0, ErrMissed},
		{"only a silent replica may have them", [3]fakeLog{compacted, compacted}, 0, ErrMissed},
		{"the log has become shorter", [3]fakeLog{{first: 1, last: 4}}, 0, ErrRewound},
		{"the log has other entries", [3]fakeLog{{first: 1, last: 9, shift: 1}}, 0, ErrRewound},
	} {
		var cut raft.Stamp
		var failure error
		ctx := &testContext{actorstest.Context{Time: time.Hour}}
		a := NewActor(ActorConfig{
			Recorder: discardingRecorder{}, Done: func(_ Cut, err error) { failure = err },
			Following: &Following{
				Ends: []LogEnd{{Index: 5, Stamp: 50}}, Interval: time.Second, IdleInterval: time.Second,
				Reached: func(reached raft.Stamp, _ time.Time) error { cut = reached; return nil },
			},
		})
		receive := func(m actors.Message) {
			a.Receive(ctx, actors.Ref{}, m)
			for len(ctx.Sent) > 0 {
				sent := ctx.Sent[0]
				ctx.Sent = ctx.Sent[1:]
				if q, isRequest := sent.Message.(message.Request); !isRequest {
					a.Receive(ctx, sent.To, wire.ClusterMap{Map: ring.Map{Owners: [][]ring.NodeID{{1, 2, 3}}}})
				} else if log := c.logs[sent.To.Node-1]; log.last != 0 {
					a.Receive(ctx, sent.To, log.answer(q))
				}
			}
		}
		receive(actors.Started{})
		ctx.Pass(time.Minute, receive)
		if cut != c.cut || !errors.Is(failure, c.err) {
			t.Errorf("%s: reached %d and ended with %v, want %d and %v", c.name, cut, failure, c.cut, c.err)
		}
	}
}

func (c *testContext) Wall() time.Time { return time.Unix(0, int64(c.Time)) }
