package controller

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/related"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// A queueModel is a cluster with a busy queue, whose coordinator completes every change at once if it has room.
type queueModel struct {
	*model
	hashingClients uint64
	lacksRoom      bool
}

func newQueueModel(t *testing.T) *queueModel {
	w := &queueModel{model: newModelOf(t, 4, "", "", "")}
	report := related.Report{Rates: []related.Rate{{Prefix: "q:", Last: 600, Before: 600}}, Sizes: []related.Size{{Prefix: "q:"}}}
	w.alter = func(s *wire.NodeStatus) {
		s.HashingClients = w.hashingClients
		for i := range s.Replicas {
			s.Replicas[i].Report = report.Encode()
		}
		if z := w.m.Resize; w.lacksRoom && z.Rules.Len() > 0 {
			s.Coordinator.LacksRoomFor = z.Epoch
		} else {
			s.Coordinator.Layout = ring.Layout{Number: z.Epoch, Epoch: z.Epoch, Count: z.Partitions, Rules: z.Rules}
		}
	}
	return w
}

func (w *queueModel) wantRules(after time.Duration, count int) {
	w.t.Helper()
	w.run(after)
	if w.m.Layout.Rules.Len() != count || w.m.Resizing() {
		w.t.Fatalf("got %v with the request %+v, want %d rules", w.m.Layout, w.m.Resize, count)
	}
}

func TestAutomaticRulesYieldToHashingClients(t *testing.T) {
	w := newQueueModel(t)
	w.wantRules(time.Minute, 0)
	w.hashingClients = 1
	w.command(directory.Command{Kind: directory.AutomateRules, Automatic: true})
	w.wantRules(time.Minute, 0)
	w.hashingClients = 0
	w.wantRules(15*time.Second, 1)
	w.hashingClients = 1
	w.deliver(wire.StatusRequest{})
	w.wantRules(100*time.Millisecond, 0)
	w.hashingClients = 0
	w.wantRules(14*time.Minute, 0)
	w.wantRules(2*time.Minute, 1)

	w.command(directory.Command{Kind: directory.AddRules, Rules: w.m.Rules})
	w.hashingClients = 1
	w.wantRules(time.Minute, 1)
}

func TestAutomaticRuleWithoutRoomIsReversed(t *testing.T) {
	w := newQueueModel(t)
	w.lacksRoom = true
	w.command(directory.Command{Kind: directory.AutomateRules, Automatic: true})
	w.wantRules(10*time.Second, 0)
	w.lacksRoom = false
	w.wantRules(14*time.Minute, 0)
	w.wantRules(2*time.Minute, 1)
	w.command(directory.Command{Kind: directory.AutomateRules})
	w.wantRules(time.Second, 0)
}
