package parser

// An Error ends a connection, because the start of the next command cannot be found after it. Its text is the
// one Redis uses.
type Error string

func (e Error) Error() string { return "Protocol error: " + string(e) }

// The first bytes that clients send when they have connected to the wrong port. They get an error immediately, because
// their data may contain no line ending, and they would wait forever.
const (
	tlsHandshake = 0x16
	peerMagic    = "USTY" // sent by nodes and Go clients

	ErrTLS  Error = "this port does not use TLS: connect without TLS"
	errPeer Error = "this is the Redis port: nodes and Go clients must use the peer port"
)

// The errors of an unauthenticated command that exceeds its limits.
const (
	ErrLoginArguments Error = "unauthenticated multibulk length"
	ErrLoginBulkBytes Error = "unauthenticated bulk length"
)
