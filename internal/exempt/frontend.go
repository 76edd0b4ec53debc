package exempt

// The exemptions of the Redis clients in cmd/internal/blackbox.
var _ = frontEnd
