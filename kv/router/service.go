package router

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/internal/placement/reach"
	"github.com/understudy-kv/understudy/kv/wire"
)

// A router that runs on a node decides whether that node can serve. It judges by links and not by leaders, so an election
// changes nothing. That is sufficient: if a partition has a working majority, every other majority overlaps with it, and
// so contains a replica that leads or can relay to the leader. The node reaches the remaining partitions on detours.

// A Service says whether the node of a router can serve its clients.
type Service struct {
	// Unreachable lists the members with which the node cannot exchange messages in both directions. It must not be changed.
	Unreachable []actors.NodeID
	// CutOff says that the node lacks a majority of the replicas in more than half of the partitions. With fewer, no other
	// node need do better.
	CutOff bool
	// OutOfService says that the node has been cut off or paused for so long that its clients should use another node, or
	// may have left already. Calls with [Call.Block] or [Call.NeedsService] fail with [ErrOutOfService] meanwhile.
	OutOfService bool
	// Troubled says that the node was recently cut off or paused, for long enough that others may have taken over its roles.
	Troubled bool
	// Flapping says that the node is out of service because of [wire.Reach.Flapping].
	Flapping bool
	// Withdrawn is [wire.Reach.Withdrawn].
	Withdrawn []actors.NodeID
}

func (s Service) equal(other Service) bool {
	sameState := s.CutOff == other.CutOff && s.OutOfService == other.OutOfService && s.Troubled == other.Troubled
	sameNodes := slices.Equal(s.Unreachable, other.Unreachable) && slices.Equal(s.Withdrawn, other.Withdrawn)
	return sameState && s.Flapping == other.Flapping && sameNodes
}

// WatchService asks an [Actor] with an [ActorConfig.Home] to keep track of its [Service]. Until then, the node always
// counts as in service.
type WatchService struct {
	// Changed is called by the actor after each change. It must not block.
	Changed func(Service)
	// Always also has Changed called for each new map, and four times a second. A longer gap shows that the process was paused.
	Always bool
}

const (
	// maxCutTime is how long a node may be cut off and stay in service. Heartbeats need another election timeout to notice
	// the cut. Time without a cut is subtracted, so a link that fails most of the time also reaches the limit.
	maxCutTime = 3 * time.Second
	// maxPause is the corresponding limit for a process that does not run.
	maxPause = 4 * time.Second
	// wakeTime is how long a node stays out of service after such a pause. It reads and rejects what its clients have sent
	// during the pause.
	wakeTime = time.Second
	// minStall is the shortest pause that other nodes may notice, and troubleTime is how long a node stays troubled.
	minStall, troubleTime = 800 * time.Millisecond, 10 * time.Second
	// serviceInterval is the time between two checks.
	serviceInterval = 250 * time.Millisecond
)

type serviceState struct {
	Service
	changed     func(Service) // nil unless the service is watched
	always      bool
	popsAfter   time.Duration // see [Actor.popsAfter]
	dependents  list[*Call]   // the calls that depend on the service or have [Call.HasLeft], the oldest first
	checkedAt   time.Duration
	cutTime     time.Duration
	outages     int        // how often cuts have ended the service since cutTime was last zero
	reach       wire.Reach // as the heartbeats have last reported
	wakingUntil time.Duration
	calmAt      time.Duration // when it is no longer troubled
	timer       timer
}

// WatchService makes the client of a node call changed with each change of its [Service]. The function must not block.
func (c *Client) WatchService(changed func(Service)) {
	c.queue.sendNow(WatchService{Changed: func(s Service) { c.wake(func() { changed(s) }) }})
}

// TrackService is [Client.WatchService] with [WatchService.Always].
func (c *Client) TrackService(checked func(Service)) {
	c.queue.sendNow(WatchService{Changed: func(s Service) { c.wake(func() { checked(s) }) }, Always: true})
}

func (a *Actor) watchService(ctx actors.Context, m WatchService) {
	a.service.changed, a.service.always, a.service.checkedAt = m.Changed, m.Always, a.now
	ctx.Send(actors.Ref{Node: a.config.Home, Name: wire.Name}, wire.WatchReach{})
	if m.Always { // the process may be paused before the first report arrives
		a.checkService(nil)
	}
}

// A serviceTimer repeats the check. Timers expire before Flush sends anything, so a router that wakes from a long pause
// ends its waiters before it could send their pops.
type serviceTimer struct{ actor *Actor }

func (t serviceTimer) expire(actors.Context) { t.actor.checkService(t.actor.service.Unreachable) }

// checkService updates the service, and fails the calls that depend on it if it has ended.
func (a *Actor) checkService(unreachable []actors.NodeID) {
	s := &a.service
	elapsed := a.now - s.checkedAt
	s.popsAfter = a.popsAfter()
	s.checkedAt = a.now
	a.timers.set(&s.timer, serviceTimer{a}, a.now+serviceInterval)
	if elapsed >= maxPause && len(a.maps.current.Members) > 1 { // the clients of a single node have nowhere to go
		s.wakingUntil = a.now + wakeTime
	}
	if s.CutOff {
		s.cutTime = min(s.cutTime+elapsed, maxCutTime)
	} else {
		s.cutTime = max(s.cutTime-elapsed, 0)
	}

	next := Service{Unreachable: unreachable, CutOff: reach.IsCutOff(&a.maps.current.Map, a.layout.Span(), unreachable)}
	next.Flapping, next.Withdrawn = s.reach.Flapping, s.reach.Withdrawn
	atLimit := next.CutOff && s.cutTime == maxCutTime
	switch {
	case s.cutTime == 0:
		s.outages = 0
	case atLimit && !s.OutOfService:
		s.outages++
	}
	// A node returns as soon as its links work. If they fail again at once, it waits until they have proved stable.
	next.OutOfService = atLimit || s.outages > 1 || next.Flapping || a.now < s.wakingUntil
	if next.CutOff || elapsed >= minStall {
		s.calmAt = a.now + troubleTime
		a.noteDelay()
		a.cancelAbandoned()
	}
	next.Troubled = a.now < s.calmAt
	if next.equal(s.Service) && !s.always {
		return
	}
	s.Service = next
	s.changed(next)
	if s.OutOfService {
		a.cancelDependents(ErrOutOfService, func(*Call) bool { return true })
	}
}

// cancelDependents fails the chosen calls among those that depend on the service, including the writes of a divided series. The
// newest call fails first, because the end of an earlier call would release the later calls of its stream.
func (a *Actor) cancelDependents(cause error, chosen func(*Call) bool) {
	for k := a.service.dependents.last; k != nil; {
		c := k.value
		k = k.prev
		if !c.dependsOnService() {
			continue
		}
		if chosen(c) {
			if c.HasLeft != nil && c.stage == batched && c.batch.session != nil {
				c.batch.void() // or the pop would be sent again with the other members
			}
			a.cancel(c, cause)
			continue
		}
		for _, single := range slices.Backward(c.singles) {
			if single.stage != finished && chosen(single) {
				a.cancel(single, cause)
			}
		}
	}
}

// dependsOnService reports whether c fails while the node is out of service.
func (c *Call) dependsOnService() bool { return c.Block || c.NeedsService }

// addDependent lists a call that fails when the node's service ends, or when its client has left.
func (a *Actor) addDependent(c *Call) {
	if c.dependsOnService() || c.HasLeft != nil {
		c.dependent.value = c
		a.service.dependents.pushBack(&c.dependent)
	}
}
