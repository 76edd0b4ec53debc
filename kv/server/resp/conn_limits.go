package resp

import (
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/server/resp/internal/parser"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft/scale"
)

// The limits of one connection. A command beyond a limit is read to its end and answered with an error. The connection
// is closed only where Redis closes it too: at MaxInlineBytes and MaxSkippedBytes.
const (
	// MaxInlineBytes is the longest command that is not sent as an array.
	MaxInlineBytes = parser.MaxInlineBytes
	// MaxArguments is how many arguments one command may have, its name included.
	MaxArguments = parser.MaxArguments
	// MaxBulkBytes is the longest argument that is kept. A command with a longer argument is answered with an error.
	MaxBulkBytes = parser.MaxBulkBytes
	// MaxRequestBytes limits the total length of one command's arguments. Arguments beyond the limit are discarded too.
	MaxRequestBytes = parser.MaxRequestBytes
	// MaxSkippedBytes is the longest argument that is read at all. Redis has the same limit.
	MaxSkippedBytes = parser.MaxSkippedBytes
	// MaxNameBytes is the longest name, library name or version of a client.
	MaxNameBytes = 256
)

// Values that are too long for one reply from the store are read in parts. Other traffic to or from the same node then
// waits for at most one part.
const partBytes = 4 << 20

// A command or transaction with more than manyArguments runs alone on its connection. That keeps it in order with
// the others at less cost than a queue for each of its keys would.
const manyArguments = parser.ManyArguments

// Buffers of a connection.
const (
	discardBytes  = 64 << 10        // how much of the input of a connection that is ending is read at a time
	flushBytes    = 64 << 10        // a reply buffer this long is written before more is added
	ownBytes      = parser.OwnBytes // the most that a connection may use without asking: see [Server.adaptOwnBytes]
	leastOwnBytes = 2 << 10         // the least
	argumentBytes = 256             // the overhead of an argument while it is in flight
	requestBytes  = 1 << 10         // the overhead of a request
	sharedBytes   = 256 << 10       // a string of a reply that is this long is sent without being copied
)

// The limits of a connection's costs.
const (
	// How many slow commands a connection has in flight at first, and at most.
	firstSlowCommands, maxSlowCommands = 4, 32
	// stepsInFlight is the expected total work of those commands, which takes a few milliseconds.
	stepsInFlight = redis.MaxSteps / 16
	// Two heavy writes at a time keep a partition busy. Partitions beyond heavyQueues share their turns.
	maxHeavyWrites, heavyQueues = 2, 64
	// writesAfterHeavy is how many slow writes of a connection are expected to be heavy after a heavy write.
	writesAfterHeavy = 8

	longResultBytes = 16 << 10 // longer replies are reserved by themselves: see memory_replies.go
	ownResultBytes  = 4 << 20  // the results that a connection may hold regardless of [Config.MaxResultBytes]
)

// Commands that share a call are one entry of the log, which should not be so long that others wait for it.
const (
	maxSeriesOps   = 128
	maxSeriesBytes = 256 << 10
	maxRepeats     = 31 // copies of a blocking command that share its call
)

// sizes holds the thresholds of the same names, reduced by [Config.Scale].
type sizes struct {
	partBytes, manyArguments        int
	flushBytes                      int
	ownBytes, leastOwnBytes         int
	argumentBytes, requestBytes     int
	sharedBytes                     int
	fastBytes, readAheadBytes       int
	stepsInFlight                   int64
	longResultBytes, ownResultBytes int
	maxSeriesOps, maxSeriesBytes    int
	maxRepeats, keysPagesInFlight   int
}

func scaledSizes(s scale.Percent) sizes {
	return sizes{
		partBytes:         s.Bytes(partBytes),
		manyArguments:     s.Count(manyArguments),
		flushBytes:        s.Bytes(flushBytes),
		ownBytes:          s.Bytes(ownBytes),
		leastOwnBytes:     s.Bytes(leastOwnBytes),
		argumentBytes:     s.Count(argumentBytes),
		requestBytes:      s.Count(requestBytes),
		sharedBytes:       s.Bytes(sharedBytes),
		fastBytes:         s.Bytes(fastBytes),
		readAheadBytes:    s.Bytes(readAheadBytes),
		stepsInFlight:     int64(s.Count(stepsInFlight)),
		longResultBytes:   s.Bytes(longResultBytes),
		ownResultBytes:    s.Bytes(ownResultBytes),
		maxSeriesOps:      s.Count(maxSeriesOps),
		maxSeriesBytes:    s.Bytes(maxSeriesBytes),
		maxRepeats:        s.Count(maxRepeats),
		keysPagesInFlight: s.Count(keysPagesInFlight),
	}
}

// argumentsBytes returns the memory overhead of n arguments while they are in flight.
func (z *sizes) argumentsBytes(n int) int {
	return min(n, store.MaxOps)*z.argumentBytes + max(n-store.MaxOps, 0)*parser.ArgumentBytes
}
