package resp

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// ratePeriod is the least time between two samples of the counters.
const ratePeriod = time.Second

// rates estimates the recent rates of a server's counters. Connections take the samples as they receive commands, so an
// idle server needs no timer. It is safe for concurrent use.
type rates struct {
	nextAt atomic.Int64 // when a sample is due, in nanoseconds of Unix time

	mu           sync.Mutex
	older, newer rateSample
}

type rateSample struct {
	at                       time.Duration // since the server started
	commands, received, sent uint64
}

func (s *Server) takeSample() rateSample {
	return rateSample{s.uptime(), s.commands.Load(), s.received.Load(), s.sent.Load()}
}

// sampleRates takes a sample if one is due.
func (s *Server) sampleRates(now time.Time) {
	r := &s.stats.rates
	due := r.nextAt.Load()
	if now.UnixNano() < due || !r.nextAt.CompareAndSwap(due, now.Add(ratePeriod).UnixNano()) {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.older, r.newer = r.newer, s.takeSample()
}

// infoRates writes the rates since the older sample, which is one to two periods old while clients are busy.
func infoRates(b *strings.Builder, s *Server) {
	r := &s.stats.rates
	r.mu.Lock()
	from, to := r.older, s.takeSample()
	r.mu.Unlock()
	seconds := max(to.at-from.at, ratePeriod).Seconds()
	fmt.Fprintf(b, "instantaneous_ops_per_sec:%.0f\r\n", float64(to.commands-from.commands)/seconds)
	fmt.Fprintf(b, "instantaneous_input_kbps:%.2f\r\n", float64(to.received-from.received)/1024/seconds)
	fmt.Fprintf(b, "instantaneous_output_kbps:%.2f\r\n", float64(to.sent-from.sent)/1024/seconds)
}
