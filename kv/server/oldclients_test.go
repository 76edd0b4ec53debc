package server

import (
	"log/slog"
	"testing"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

type allConnected struct{}

func (allConnected) Connected(actors.NodeID) bool           { return true }
func (allConnected) Send(_, _ actors.Ref, _ actors.Message) {}

func TestOldClientsAreRefusedOnlyWithAnOutdatedCount(t *testing.T) {
	o := &oldClients{network: allConnected{}, log: slog.New(slog.DiscardHandler), clients: map[actors.NodeID]*oldClient{}}
	early, late, current := actors.Ref{Node: actors.ClientBit | 1}, actors.Ref{Node: actors.ClientBit | 2}, actors.Ref{Node: actors.ClientBit | 3}
	store := actors.Ref{Node: 1, Name: message.PeerName(wire.Group(0))}
	o.setMap(ring.Map{Layout: ring.Layout{Count: 1}})
	o.admit(early, store, wire.MapRequest{})
	o.admit(current, store, wire.MapRequest{FollowsCount: true})
	o.setMap(ring.Map{Layout: ring.Layout{Count: 4}})
	o.admit(early, store, wire.MapRequest{})
	o.admit(late, store, wire.MapRequest{})
	if n := o.connected(); n != 2 {
		t.Errorf("%d old clients are connected, want 2", n)
	}
	for _, from := range []actors.Ref{early, late, current} {
		for _, kind := range []kv.Kind{kv.Get, kv.Scan, kv.Size, kv.Clear} {
			q := message.Request{Body: kv.Command{Ops: []kv.Op{{Kind: kind}}}.AppendTo(nil)}
			if got, want := o.admit(from, store, q), from != early || kind == kv.Get; got != want {
				t.Errorf("%v of client %v is admitted: %v, want %v", kind, from.Node, got, want)
			}
		}
	}
}
