package server

import (
	"log/slog"
	"runtime"
	"testing"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

type allConnected struct{}

func (allConnected) Connected(actors.NodeID) bool           { return true }
func (allConnected) Send(_, _ actors.Ref, _ actors.Message) {}

func TestOldClientsAreRefusedOnlyWithAnOutdatedCount(t *testing.T) {
	o := newOldClients(ring.Map{Layout: ring.Layout{Count: 1}}, slog.New(slog.DiscardHandler))
	o.network = allConnected{}
	early, late, current := actors.Ref{Node: actors.ClientBit | 1}, actors.Ref{Node: actors.ClientBit | 2}, actors.Ref{Node: wire.ClientID(3)}
	stranger := actors.Ref{Node: actors.ClientBit | 4} // only another node has seen it before the change
	o.setAskMembers(func() map[ring.NodeID]wire.NodeStatus {
		return map[ring.NodeID]wire.NodeStatus{2: {StaleClients: []uint64{uint64(stranger.Node)}}}
	})
	replica := actors.Ref{Node: 1, Name: message.PeerName(wire.Group(0))}
	o.admit(early, replica, wire.MapRequest{})
	o.admit(current, replica, wire.MapRequest{})
	o.setMap(ring.Map{Layout: ring.Layout{Number: 1, Count: 4}})
	o.admit(early, replica, wire.MapRequest{})
	o.admit(late, replica, wire.MapRequest{})
	if n, stale := o.report(); n != 2 || len(stale) != 1 {
		t.Errorf("%d old clients are connected and %v are stale, want 2 and one", n, stale)
	}
	for _, from := range []actors.Ref{late, stranger} {
		for o.judge(from.Node, true) == message.Overloaded {
			runtime.Gosched()
		}
	}
	for _, from := range []actors.Ref{early, late, current, stranger} {
		for _, kind := range []store.Kind{store.Get, store.Scan, store.Size, store.Clear} {
			q := message.Request{Body: store.Command{Ops: []store.Op{{Kind: kind}}}.AppendTo(nil)}
			if got, want := o.admit(from, replica, q), from == late || from == current || kind == store.Get; got != want {
				t.Errorf("%v of client %v is admitted: %v, want %v", kind, from.Node, got, want)
			}
		}
	}
}
