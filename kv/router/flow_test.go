package router

import (
	"testing"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft/message"
)

func TestRefusedLongWriteWaitsForTheWindow(t *testing.T) {
	s := newLargeHarness(t)
	s.actor.config.PieceBytes = 2 << 20
	p := s.actor.partitions[0]
	p.flow = flow{window: 4 << 20, usedAt: s.actor.now}
	var calls []*Call
	for _, key := range "abcdefgh" {
		calls = append(calls, large(string(key), leastWindowBytes))
	}
	s.submit(calls...)
	sent := s.requests()
	s.turnDown(sent[7], message.Overloaded, 0)
	p.maxInFlight = len(calls) // so that only the window holds the copy back
	s.pass(100 * time.Millisecond)
	s.quiet()
	for _, q := range sent[:7] {
		s.apply(q)
	}
	s.apply(s.request())
	s.expectCode(0, calls...)
}

func TestIdlePartitionHasNoFarLeader(t *testing.T) {
	s := newHarness(t, ActorConfig{})
	s.submit(put("k"))
	s.pass(2 * farLatency)
	s.apply(s.request())
	if !s.actor.HasFarLeader() {
		t.Error("the leader is near after a slow write")
	}
	s.pass(2 * sampleLifetime)
	s.submit()
	if s.actor.HasFarLeader() {
		t.Error("the leader is still far after a pause")
	}
}

func TestLeaderStaysFarWhenTheWindowStartsAgain(t *testing.T) {
	s := newHarness(t, ActorConfig{})
	p := s.actor.partitions[0]
	s.submit(put("k"))
	s.pass(2 * farLatency)
	s.apply(s.request())
	s.pass(2 * sampleLifetime)
	s.submit(large("k", 2*quickBytes))
	if !p.distance.isFar() {
		t.Error("the leader is near although no write was quick")
	}
	s.apply(s.request())
	if p.distance.isFar() {
		t.Error("the leader is far after a quick write")
	}
}

func TestCoordinatorWindowDiscountsRoundTrips(t *testing.T) {
	const round = 450 * time.Millisecond
	for _, c := range []struct {
		latency     time.Duration
		least, most int // the new window, in percent of the old window
	}{
		{round, 400, 400},
		{2 * round, 400, 400},
		{4 * round, 150, 160},
		{queueTime + 4*round, 100, 100},
		{8 * round, 50, 55},
	} {
		const window = 4 << 20
		s := newNewestHarness(t, 2)
		p, now := s.actor.coordinator, s.actor.now
		p.flow, p.inFlightLoad.bytes = flow{window: window, inUse: true, usedAt: now}, window
		p.distance.noteWrite(now, 0, round, false)
		answered := put("k")
		answered.actor, answered.bytes, answered.leftAt = s.actor, window, now-c.latency
		p.adaptWindow(answered)
		if percent := 100 * p.flow.window / window; percent < c.least || percent > c.most {
			t.Errorf("a latency of %v scales the window to %d%%, want %d%% to %d%%", c.latency, percent, c.least, c.most)
		}
	}
}

func TestPipelineAvoidsALongWaitForTheCoordinator(t *testing.T) {
	for _, c := range []struct {
		name           string
		writes, length int
		direct         int // how many of three pipelines go to a partition
	}{
		{"few long values", 5, 50_000, 1},
		{"many short values", 500, 500, 0},
	} {
		s := newNewestHarness(t, 2)
		var calls []*Call
		for stream := range 3 {
			for i := range c.writes {
				call := putEach(string("ab"[i%2]))
				call.Stream, call.Ops[0].Value = uint64(1+stream), make([]byte, c.length)
				calls = append(calls, call)
			}
		}
		s.submit(calls...)
		if direct := s.actor.partitions[0].inFlightLoad.calls + s.actor.partitions[1].inFlightLoad.calls; direct != c.direct {
			t.Errorf("%s: %d pipelines went to a partition, want %d", c.name, direct, c.direct)
		}
	}
}

// A laneHarness is a harness whose bulk lane carries one request in a given time.
type laneHarness struct {
	*harness
	began, takes time.Duration
}

func (s *laneHarness) BulkLane(actors.NodeID) actors.Lane {
	const bytes = 1 << 20
	carried := uint64(bytes * min(s.Time-s.began, s.takes) / s.takes)
	return actors.Lane{Queued: bytes, Pending: bytes - carried, Carried: carried}
}

func TestARequestThatHasJustArrivedIsNotSentAgain(t *testing.T) {
	for takes := time.Second; takes < 3*time.Second; takes += 50 * time.Millisecond {
		s := &laneHarness{harness: newHarness(t, ActorConfig{}), takes: takes}
		deliver := func(m actors.Message) {
			s.actor.Receive(s, self, m)
			s.actor.Flush(s)
		}
		s.began = s.Time
		s.actor.partitions[0].distance.noteWrite(s.Time, 1, takes, false)
		deliver(Submit{[]*Call{large("k", 1<<20)}})
		s.request()
		s.Pass(takes+s.actor.config.Silence, deliver)
		if sent := s.requests(); len(sent) > 0 || s.actor.partitions[0].queues[resending].count > 0 {
			t.Fatalf("a request that took %v on the link is overdue as soon as it has arrived", takes)
		}
	}
}

// The link carries one piece after the other, and each reply takes one round trip more.
func TestUploadFillsAFarLinkWithoutALongQueue(t *testing.T) {
	const roundTrip = 300 * time.Millisecond
	for _, link := range []struct{ pieceTime, earlierRoundTrip time.Duration }{
		{10 * time.Millisecond, roundTrip}, {60 * time.Millisecond, roundTrip}, {260 * time.Millisecond, roundTrip}, {10 * time.Millisecond, tick},
	} {
		pieceTime := link.pieceTime
		s := newLargeHarness(t)
		s.actor.config.PieceBytes, s.actor.config.Silence = uploadPieceBytes, time.Minute
		s.submit(put("k"))
		s.pass(link.earlierRoundTrip)
		s.apply(s.request())

		type reply struct {
			request sentRequest
			due     time.Duration
		}
		var replies []reply
		var linkFreeAt, longestQueue time.Duration
		const pieces = 200
		c, began := s.submit(longPut(pieces * uploadPieceBytes))[0], s.Time
		for ; !done(c); replies = replies[1:] {
			for _, q := range s.requests() {
				longestQueue = max(longestQueue, linkFreeAt-s.Time)
				linkFreeAt = max(linkFreeAt, s.Time) + pieceTime
				replies = append(replies, reply{q, linkFreeAt + roundTrip})
			}
			s.pass(replies[0].due - s.Time)
			s.apply(replies[0].request)
		}
		took, limit := s.Time-began, pieces*pieceTime*5/4+2*time.Second
		knowsDistance := link.earlierRoundTrip == roundTrip // otherwise only the window limits the queue
		if !knowsDistance {
			limit += roundTrip // the first pieces discover that the leader is far
		}
		if c.Err != nil || took > limit || (longestQueue > queueTime*3/4 && knowsDistance) {
			t.Errorf("at %v per piece, the upload took %v of %v, made writes wait for %v, and ended with %v", pieceTime, took, limit, longestQueue, c.Err)
		}
	}
}
