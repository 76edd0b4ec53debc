package parser

import (
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft/scale"
)

// The limits of a command. Package resp exports and documents them.
const (
	MaxInlineBytes  = 64 << 10
	MaxArguments    = store.MaxLargeArgs
	MaxBulkBytes    = store.MaxLargeValueBytes
	MaxRequestBytes = store.MaxLargeCommandBytes
	MaxSkippedBytes = 512 << 20
)

// The limits of a command from an unauthenticated connection. They are enough for HELLO with all options.
const (
	loginArguments = 10
	loginBulkBytes = 16 << 10
	guestArguments = 64 // see [Parser.Guest]
)

const (
	// MaxHeaderBytes is the limit of a line that holds one number.
	MaxHeaderBytes = 64
	// MaxCommandName is longer than the name of every command.
	MaxCommandName = 32
)

// The memory of a connection. A command may take its own bytes, at most OwnBytes, regardless of other connections. The rest
// needs a reservation.
const (
	OwnBytes      = 64 << 10
	ManyArguments = 16 << 10
	SliceBytes    = 32
	// ArgumentBytes is the overhead of an argument: its header, and its slices in the parser, an operation and a store.
	ArgumentBytes = 96
)

// The socket is read into chunks of these sizes, unless one argument is longer.
const (
	minChunkBytes = 4 << 10
	maxChunkBytes = 64 << 10
	// trustedBytes is the longest argument that may get its whole chunk before half of it has arrived.
	trustedBytes = 256 << 10
)

// sizes holds the thresholds of the same names, which a simulation scales down.
type sizes struct {
	ownBytes, manyArguments      int
	argumentBytes                int
	minChunkBytes, maxChunkBytes int
	trustedBytes                 int
}

func scaledSizes(s scale.Percent) sizes {
	return sizes{
		ownBytes:      s.Bytes(OwnBytes),
		manyArguments: s.Count(ManyArguments),
		argumentBytes: s.Count(ArgumentBytes),
		minChunkBytes: s.Bytes(minChunkBytes),
		maxChunkBytes: s.Bytes(maxChunkBytes),
		trustedBytes:  s.Bytes(trustedBytes),
	}
}
