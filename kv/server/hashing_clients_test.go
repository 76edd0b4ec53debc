package server

import (
	"testing"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

func TestHashingClientsGetNoWrongAnswer(t *testing.T) {
	old, current := actors.Ref{Node: wire.ClientID(1), Name: "client/1"}, actors.Ref{Node: wire.ClientID(2), Name: wire.RouterName + "2"}
	replica := actors.Ref{Node: 1, Name: message.PeerName(wire.Group(0))}
	read := func(kind store.Kind) message.Request {
		return message.Request{Read: true, Body: store.Command{Ops: []store.Op{{Kind: kind}}}.AppendTo(nil)}
	}
	manual, _ := ring.NewRules(ring.Rule{Prefix: "q:"})
	automatic, _ := ring.NewRules(ring.Rule{Prefix: "q:", Automatic: true})
	ruled := ring.Layout{Number: 1, Count: 4, Rules: manual}
	misplaced := message.Response{Outcome: message.Done, Body: store.Reply{Verdict: store.Misplaced, Layout: &ruled}.AppendTo(nil)}
	for _, c := range []struct {
		name      string
		m         ring.Map
		mayScan   bool
		misplaced message.Outcome
	}{
		{"a rule that waits", ring.Map{Rules: manual}, true, message.Done},
		{"a rule whose keys are moving", ring.Map{Rules: manual, Resize: ring.Resize{Rules: manual}}, false, message.Done},
		{"an automatic rule", ring.Map{Rules: automatic, Layout: ruled}, false, message.Done},
		{"an operator's rule", ring.Map{Rules: manual, Layout: ruled}, false, message.Refused},
	} {
		h := &hashingClients{network: allConnected{}, clients: map[actors.NodeID]bool{}}
		h.setMap(c.m)
		if !h.admit(current, replica, read(store.Scan)) || !h.admit(old, replica, wire.StatusRequest{}) || h.report() != 0 {
			t.Errorf("%s: a current client or a status request was refused or counted", c.name)
		}
		if !h.admit(old, replica, read(store.Get)) || h.report() != 1 {
			t.Errorf("%s: the read of one key was refused or not counted", c.name)
		}
		if h.admit(old, replica, read(store.Scan)) != c.mayScan || h.admit(old, replica, wire.Follow{}) != c.mayScan {
			t.Errorf("%s: whether scans and subscriptions pass should be %v", c.name, c.mayScan)
		}
		if got := h.explain(misplaced).(message.Response).Outcome; got != c.misplaced {
			t.Errorf("%s: a misplaced key gets %v, want %v", c.name, got, c.misplaced)
		}
	}
}
