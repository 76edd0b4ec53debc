package resp

import (
	"bytes"
	"iter"
	"sync/atomic"
)

// failureCodes are the error codes that report the state of the cluster, and not a mistake of the client.
var failureCodes = [...]string{"CLUSTERDOWN", "LOADING", "MISCONF", "OOM", "OVERLOADED", "UNKNOWN"}

// Failures counts the error replies that the cluster caused, by error code.
type Failures struct{ counts [len(failureCodes)]uint64 }

// All returns each error code with its count, including counts of zero.
func (f Failures) All() iter.Seq2[string, uint64] {
	return func(yield func(string, uint64) bool) {
		for i, code := range failureCodes {
			if !yield(code, f.counts[i]) {
				return
			}
		}
	}
}

type failureCounters [len(failureCodes)]atomic.Uint64

// count examines one encoded reply. Errors inside an array, such as the reply of EXEC, are not counted.
func (c *failureCounters) count(reply []byte) {
	if len(reply) == 0 || reply[0] != '-' {
		return
	}
	code, _, _ := bytes.Cut(reply[1:], []byte(" "))
	for i, known := range failureCodes {
		if string(code) == known {
			c[i].Add(1)
		}
	}
}

func (c *failureCounters) load() (f Failures) {
	for i := range c {
		f.counts[i] = c[i].Load()
	}
	return f
}

// Totals returns the sums of [Stats.Commands] and [Stats.Failures]. Unlike [Server.Stats] it takes no lock, so an actor
// may call it.
func (s *Server) Totals() (commands, failures uint64) {
	for _, n := range s.failures.load().All() {
		failures += n
	}
	return s.commands.Load(), failures
}
