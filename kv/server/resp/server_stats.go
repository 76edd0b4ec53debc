package resp

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// commandStats holds the sections commandstats and errorstats of INFO. It is safe for concurrent use.
// It does not count the calls inside scripts.
type commandStats struct {
	byCommand      []callCounts // by [command.number]
	expiredAtReset atomic.Uint64
	rates          rates

	mu     sync.Mutex
	errors map[string]uint64 // by error code
	total  uint64            // of all errors
}

type callCounts struct{ calls, nanoseconds, rejected, failed atomic.Uint64 }

// maxErrorCodes limits the codes that are counted, because scripts can invent any number of them.
const maxErrorCodes = 128

var errorCode = regexp.MustCompile(`^-([A-Za-z0-9_]{1,32}) `)

func (s *commandStats) init() {
	s.byCommand, s.errors = make([]callCounts, len(byName)), map[string]uint64{}
}

func (s *commandStats) reset(expiredKeys uint64) {
	for i := range s.byCommand {
		c := &s.byCommand[i]
		for _, n := range []*atomic.Uint64{&c.calls, &c.nanoseconds, &c.rejected, &c.failed} {
			n.Store(0)
		}
	}
	s.expiredAtReset.Store(expiredKeys)
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.errors)
	s.total = 0
}

func (s *commandStats) countCalls(spec *command, calls uint64, took time.Duration) {
	c := &s.byCommand[spec.number]
	c.calls.Add(calls)
	c.nanoseconds.Add(calls * uint64(took))
}

// countError examines the reply to a command that has run or was rejected. The command is nil if it is unknown.
func (s *commandStats) countError(spec *command, ran bool, reply []byte) {
	if len(reply) == 0 || reply[0] != '-' {
		return
	}
	if spec != nil && ran {
		s.byCommand[spec.number].failed.Add(1)
	} else if spec != nil {
		s.byCommand[spec.number].rejected.Add(1)
	}
	code := "ERR"
	if match := errorCode.FindSubmatch(reply); match != nil {
		code = string(match[1])
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.total++
	if s.errors[code] > 0 || len(s.errors) < maxErrorCodes {
		s.errors[code]++
	}
}

// countCall adds a request that has its reply to the statistics. Its time includes the wait for the store.
func (r *request) countCall(reply []byte) {
	if r.directReads > 0 {
		return
	}
	s, ran := &r.conn.server.stats, r.timing.argCount > 0
	if ran {
		s.countCalls(r.spec, 1, r.took())
	}
	s.countError(r.spec, ran, reply)
}

// countQueuedCall is countCall for a command of a transaction, whose time counts for EXEC.
func (s *commandStats) countQueuedCall(spec *command, reply []byte) {
	if spec == refusedCommand {
		s.countError(nil, false, reply)
		return
	}
	s.countCalls(spec, 1, 0)
	s.countError(spec, true, reply)
}

func (c *conn) countDirectCalls() {
	if d := &c.direct; d.calls > 0 {
		c.server.stats.countCalls(d.counting, d.calls, d.took)
		d.calls = 0
	}
}

func (s *Server) expiredKeys() uint64 {
	if s.config.ExpiredKeys == nil {
		return 0
	}
	return s.config.ExpiredKeys()
}

// infoTotals writes the lines of the section stats that come from [commandStats].
// The field expired_keys counts in all replicas of the node. A replica counts from zero again when it is loaded from a snapshot.
func infoTotals(b *strings.Builder, c *conn) {
	s, expired := &c.server.stats, c.server.expiredKeys()
	fmt.Fprintf(b, "expired_keys:%d\r\n", expired-min(expired, s.expiredAtReset.Load()))
	s.mu.Lock()
	defer s.mu.Unlock()
	fmt.Fprintf(b, "total_error_replies:%d\r\n", s.total)
}

func infoCommandStats(b *strings.Builder, c *conn) {
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		counts := &c.server.stats.byCommand[byName[name].number]
		calls, usec, rejected := counts.calls.Load(), counts.nanoseconds.Load()/1000, counts.rejected.Load()
		if calls+rejected > 0 {
			fmt.Fprintf(b, "cmdstat_%s:calls=%d,usec=%d,usec_per_call=%.2f,rejected_calls=%d,failed_calls=%d\r\n",
				name, calls, usec, float64(usec)/float64(max(calls, 1)), rejected, counts.failed.Load())
		}
	}
}

func infoErrorStats(b *strings.Builder, c *conn) {
	s := &c.server.stats
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, code := range slices.Sorted(maps.Keys(s.errors)) {
		fmt.Fprintf(b, "errorstat_%s:count=%d\r\n", code, s.errors[code])
	}
}
