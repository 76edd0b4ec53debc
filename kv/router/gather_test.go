package router

import (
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
