package router

import (
	"errors"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// watchedHarness returns a harness whose actor runs on node 1 of five nodes, and the service that it last reported.
func watchedHarness(t *testing.T, owners ...[]ring.NodeID) (*harness, *Service) {
	s, service := newHarnessWithoutMap(t, ActorConfig{Home: 1, Timeout: time.Minute}), new(Service)
	m := testMap()
	m.Members, m.Owners, m.Leaders = append(m.Members, ring.Member{ID: 4}, ring.Member{ID: 5}), owners, make([]ring.NodeID, len(owners))
	s.deliver(1, m)
	s.deliver(1, WatchService{Changed: func(next Service) { *service = next }})
	s.unreachable()
	return s, service
}

func (s *harness) unreachable(nodes ...actors.NodeID) { s.deliver(1, wire.Reach{Unreachable: nodes}) }

func TestNodeIsCutOffWithoutMostPartitions(t *testing.T) {
	owners := [][]ring.NodeID{{1, 2, 3}, {2, 3, 4}, {3, 4, 5}, {4, 5, 1}}
	for _, test := range []struct {
		unreachable []actors.NodeID
		want        bool
	}{
		{[]actors.NodeID{3}, false},
		{[]actors.NodeID{2, 4}, false},
		{[]actors.NodeID{3, 4}, false}, // half of the partitions
		{[]actors.NodeID{3, 4, 5}, true},
	} {
		s, service := watchedHarness(t, owners...)
		s.unreachable(test.unreachable...)
		s.pass(2 * maxCutTime)
		if service.CutOff != test.want || service.OutOfService != test.want {
			t.Errorf("without %v: %+v", test.unreachable, *service)
		}
	}
}

func TestOnlyDependentCallsFailWithoutService(t *testing.T) {
	s, _ := watchedHarness(t, []ring.NodeID{1, 2, 3})
	patient, first, second, later := put("a"), put("b"), put("b"), put("c")
	for _, c := range []*Call{first, second, later} {
		c.NeedsService, c.Stream = true, 1
	}
	s.unreachable(2, 3)
	s.submit(patient, first, second)
	s.pass(maxCutTime + serviceInterval)
	s.submit(later)
	for _, c := range []*Call{first, second, later} {
		if codeOf(t, c) != Unavailable || !errors.Is(c.Err, ErrOutOfService) {
			t.Errorf("%v has ended with %v", c, c.Err)
		}
	}
	if done(patient) {
		t.Errorf("a call that does not need the service has ended with %v", patient.Err)
	}
}

func TestRepeatedCutsAddUp(t *testing.T) {
	for _, test := range []struct {
		cut, working time.Duration
		want         bool
	}{
		{2 * time.Second, 3 * time.Second, false},
		{2 * time.Second, time.Second, true},
	} {
		s, service := watchedHarness(t, []ring.NodeID{1, 2, 3})
		wasOut := false
		for range 5 {
			s.unreachable(2, 3)
			s.pass(test.cut)
			wasOut = wasOut || service.OutOfService
			s.unreachable()
			s.pass(test.working)
		}
		if wasOut != test.want {
			t.Errorf("%+v: out of service: %t", test, wasOut)
		}
	}
}

func TestNodeThatFailsAgainWaitsForStableLinks(t *testing.T) {
	s, service := watchedHarness(t, []ring.NodeID{1, 2, 3})
	for outage, wantAtOnce := range []bool{true, false} {
		s.unreachable(2, 3)
		s.pass(maxCutTime + serviceInterval)
		s.unreachable()
		if service.OutOfService == wantAtOnce {
			t.Errorf("just after outage %d: %+v", outage+1, *service)
		}
		s.pass(time.Second)
	}
	s.pass(maxCutTime)
	if service.OutOfService {
		t.Error("the node is still out of service")
	}
}
