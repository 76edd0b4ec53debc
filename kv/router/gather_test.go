package router

import (
	"fmt"
	"testing"
	"time"
)

func TestWritesGatherOnlyUnderLoad(t *testing.T) {
	s, stream := newTypedHarness(t, 1), uint64(0)
	write := func(connections int) {
		var calls []*Call
		for range connections {
			stream++
			calls = append(calls, streamed(stream, "a"))
			calls[len(calls)-1].Pipelined = true
		}
		s.submit(calls...)
	}
	write(4)
	first := s.request()
	write(1)
	second := s.request()
	s.apply(first)
	s.pass(time.Millisecond)
	s.apply(second) // the latency has risen

	write(4)
	s.request()
	write(3)
	s.quiet()
	write(1) // as many as are in flight
	s.request()
	write(1)
	s.quiet()
	s.pass(maxGatherTime + 2*tick)
	s.request()
}

// A waveHarness has four partitions, each of which has answered one write more slowly than an earlier write.
type waveHarness struct {
	*harness
	stream uint64
	plain  bool // the writes are not pipelined
}

func newWaveHarness(t *testing.T) *waveHarness {
	s := &waveHarness{harness: newTypedHarness(t, 4)}
	for _, latency := range []time.Duration{time.Millisecond, 2 * time.Millisecond} {
		s.write(12)
		s.answer(s.requests(), latency)
	}
	return s
}

// write submits one write for each of some new connections, and spreads them evenly over the partitions.
func (s *waveHarness) write(connections int) {
	var calls []*Call
	for len(calls) < connections {
		s.stream++
		c := streamed(s.stream, fmt.Sprint(s.stream))
		c.Pipelined = !s.plain
		if s.actor.partitionOf(c.Ops[0].Key) == len(calls)%4 {
			calls = append(calls, c)
		}
	}
	s.submit(calls...)
}

func (s *waveHarness) answer(requests []sentRequest, latency time.Duration) {
	s.Helper()
	if len(requests) == 0 {
		s.Fatal("no write was sent")
	}
	s.pass(latency)
	for _, q := range requests {
		s.apply(q)
	}
}

func TestAWaveWaitsForItsWriters(t *testing.T) {
	s := newWaveHarness(t)
	s.write(32)
	s.answer(s.requests(), 2*time.Millisecond)
	s.write(16)
	s.quiet()
	s.write(12) // seven eighths have returned
	if sent := s.requests(); len(sent) != 4 {
		t.Errorf("sent %d requests, want one for each partition", len(sent))
	}
}

func TestWritersThatDoNotReturnDelayOneWave(t *testing.T) {
	s := newWaveHarness(t)
	s.write(32)
	s.answer(s.requests(), 2*time.Millisecond)
	s.write(16)
	s.quiet()
	s.pass(returnLatencies*2*time.Millisecond + 2*tick)
	s.answer(s.requests(), 2*time.Millisecond)
	s.write(1)
	s.request()
}

func TestIndependentWritesEndTheWaitForWriters(t *testing.T) {
	s := newWaveHarness(t)
	s.write(32)
	s.answer(s.requests(), 2*time.Millisecond)
	s.write(32)
	s.requests()
	s.write(24) // before any reply
	if g := &s.actor.writes; g.expected != 0 || g.skipWaves == 0 {
		t.Errorf("the gatherer expects %d writers, and skips %d waves", g.expected, g.skipWaves)
	}
}

// The coordinator sends a step to each partition, and then a single decision.
func TestWritesThatAreNotPipelinedFormNoWave(t *testing.T) {
	s := newWaveHarness(t)
	s.plain = true
	s.write(32)
	s.answer(s.requests(), 2*time.Millisecond)
	s.write(1)
	s.request()
}
