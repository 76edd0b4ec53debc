package cluster

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/plan"
)

func TestPartitionCounts(t *testing.T) {
	skipIfShort(t)
	const change = "kind: change-partitions, target: 1"
	for _, c := range []struct{ name, faults, want string }{
		{"up", "{at: 2s, partitions: 6, " + change + "}", "6 of 6"},
		{"down", "{at: 2s, partitions: 1, " + change + "}", "1 of 4"},
		{"down and up again", "{at: 2s, partitions: 1, " + change + "}, {at: 6s, partitions: 3, " + change + "}", "3 of 4"},
		{"reversed", "{at: 2s, for: 100ms, brief: true, partitions: 6, " + change + "}", "4 of 6"},
		{"a third count", "{at: 2s, partitions: 6, " + change + "}, {at: 2030ms, partitions: 2, " + change + "}", "6 of 6"},
		{"a leader of a later group", "{at: 1s, for: 100ms, kind: crash, target: leader of 5}, {at: 3s, partitions: 6, " + change + "}", "6 of 6"},
	} {
		r := elasticRun(t, plan.FromMembers, c.faults)
		report := r.execute(nil)
		if got := fmt.Sprint(r.partitions(), " of ", len(r.newestMap().Owners)); report.Verdict != check.Pass || got != c.want {
			t.Errorf("%s: %s groups hold keys, want %s; %v", c.name, got, c.want, report)
		}
	}
}

func TestAutomaticCounts(t *testing.T) {
	skipIfShort(t)
	for _, c := range []struct {
		name, faults string
		want         int
	}{
		{"more nodes than replicas", "", 16},
		{"a node is lost", "{at: 6s, kind: lose-node, target: 2}", 16},
		{"a removal", "{at: 6s, kind: remove, target: 2}", 1},
		{"a higher factor, and then a node", "{at: 1s, kind: change-factor, factor: 5, target: 1}, {at: 2s, kind: join, target: 1}", 1},
	} {
		r := automaticRun(t, c.faults)
		if report := r.execute(nil); report.Verdict != check.Pass || r.partitions() != c.want {
			t.Errorf("%s: %d partitions, want %d; %v", c.name, r.partitions(), c.want, report)
		}
	}
}

func automaticRun(t *testing.T, faults string) *run {
	p := elasticRun(t, plan.FromMembers, faults).plan
	p.Cluster.Auto = true
	return newRun(p)
}

func TestNeedlessReturnIsFound(t *testing.T) {
	r := automaticRun(t, "")
	r.goal.firstOnly = true
	r.parts.codec = tamper(func(m actors.Message) actors.Message {
		request, is := m.(message.Request)
		c, err := directory.DecodeCommand(request.Body)
		if !is || err != nil || c.Kind != directory.Announce || r.newestMap().Level < directory.AvailabilityLevel {
			return m
		}
		step := directory.ResizeStep{Kind: directory.Return, Partitions: 1}
		request.Body = directory.Command{Kind: directory.Reconcile, Steps: directory.Steps{Epoch: r.newestMap().Epoch, Resize: step}}.AppendTo(nil)
		return request
	})
	r.plan.Strikes = []plan.Strike{{At: 6 * time.Second, For: time.Millisecond, Kind: plan.Crash, Target: plan.On(4)}}
	if found := r.execute(nil).Violations; len(found) == 0 || found[0].Check != check.CountKept {
		t.Errorf("found %v, want a violation of %s", found, check.CountKept)
	}
}

// tamperMoves returns a codec that replaces each key that a partition exports with the keys that change returns.
func tamperMoves(change func(store.MovedKey) []store.MovedKey) tamper {
	return func(m actors.Message) actors.Message {
		response, is := m.(message.Response)
		if !is {
			return m
		}
		reply, err := store.DecodeReply(response.Body)
		if err != nil || len(reply.Results) != 4 { // of the step, its ExportRange, its GetLibraries and its ExportRemovals
			return m
		}
		exported := slices.Collect(store.MovedKeys(reply.Results[1].Value))
		if len(exported) == 0 {
			return m
		}
		var changed []byte
		for _, key := range exported {
			for _, replacement := range change(key) {
				changed = replacement.AppendTo(changed)
			}
		}
		reply.Results[1].Value = changed
		response.Body = reply.AppendTo(nil)
		return response
	}
}

// garbleMeasurements empties the request with which each move begins.
func garbleMeasurements(m actors.Message) actors.Message {
	request, is := m.(message.Request)
	if !is {
		return m
	}
	command, err := store.DecodeCommand(request.Body)
	if err == nil && len(command.Ops) > 0 && command.Ops[0].Kind == store.MeasureRange {
		request.Body = nil
	}
	return request
}

func TestFaultyMovesAreFound(t *testing.T) {
	skipIfShort(t)
	loseKey := func(store.MovedKey) []store.MovedKey { return nil }
	lowerVersion := func(key store.MovedKey) []store.MovedKey {
		key.Version--
		return []store.MovedKey{key}
	}
	for rule, codec := range map[string]tamper{
		check.OneOwner:   tamperMoves(loseKey),
		check.KeysIntact: tamperMoves(lowerVersion),
		check.ResizesEnd: garbleMeasurements,
	} {
		r := elasticRun(t, plan.FromMembers, "{at: 4s, partitions: 1, kind: change-partitions, target: 1}")
		r.parts.codec, r.goal.firstOnly = codec, true
		if found := r.execute(nil).Violations; len(found) == 0 || found[0].Check != rule {
			t.Errorf("found %v, want a violation of %s", found, rule)
		}
	}
}

func TestIgnoredRuleIsFound(t *testing.T) {
	r := elasticRun(t, plan.FromMembers, "{at: 2s, kind: change-rules, target: 1}")
	r.goal.firstOnly = true
	r.parts.codec = tamper(func(m actors.Message) actors.Message {
		if s, is := m.(wire.NodeStatus); is {
			s.HashingClients = 1
			return s
		}
		return m
	})
	if found := r.execute(nil).Violations; len(found) == 0 || found[0].Check != check.RulesFollowed {
		t.Errorf("found %v, want a violation of %s", found, check.RulesFollowed)
	}
}
