package actors

// Two nodes may be connected by two ordered lanes that share one link. The small lane carries heartbeats and other
// short messages, so that they never wait long. The bulk lane carries the rest.
const (
	// longBytes is the longest message that the small lane takes.
	longBytes = 64 << 10
	// shortBytes is the longest message that the small lane takes while its backlog exceeds longBytes.
	shortBytes = 1 << 10
)

// A Sequenced message belongs to a sequence that must stay in order, so its sender chooses the lane.
type Sequenced interface {
	// Sequence reports whether the message belongs to a sequence, and whether that sequence uses the bulk lane.
	Sequence() (belongs, bulk bool)
}

// TakesBulkLane reports whether a message with an encoding of that size travels on the bulk lane. It calls smallBacklog,
// which reports whether more than the given bytes wait on the small lane, only if the answer matters.
func TakesBulkLane(m Message, size int, smallBacklog func(bytes int) bool) bool {
	if size > longBytes {
		return true
	}
	if s, is := m.(Sequenced); is {
		if belongs, bulk := s.Sequence(); belongs {
			return bulk
		}
	}
	return size > shortBytes && smallBacklog(longBytes)
}

// A Lane counts the bytes of the bulk lane to another node. The zero Lane is idle, or unknown.
type Lane struct {
	Queued  uint64 // total bytes ever queued
	Pending uint64 // the part of Queued that has neither arrived nor been lost
	Carried uint64 // the part of Queued that has arrived
}

// A LaneMeter is a [Context] or a transport that reports the progress of its bulk lanes.
type LaneMeter interface {
	BulkLane(to NodeID) Lane
}

// BulkLane returns the state of the bulk lane to a node if ctx is a [LaneMeter], and otherwise the zero Lane.
func BulkLane(ctx Context, to NodeID) Lane {
	if m, is := ctx.(LaneMeter); is {
		return m.BulkLane(to)
	}
	return Lane{}
}

// A Transit tracks a long message on its way to another node. A sender that retries on a timer uses it to distinguish a
// slow link from a lost message. The zero Transit represents a message that has arrived.
type Transit struct {
	end     uint64 // Lane.Queued just after the message was queued
	carried uint64 // Lane.Carried when Moves last saw progress
}

// TransitOf returns a Transit for the message that was just sent to a node. size is the message's approximate size.
func TransitOf(ctx Context, to NodeID, size int) Transit {
	if size <= shortBytes {
		return Transit{}
	}
	l := BulkLane(ctx, to)
	if l.Pending == 0 {
		return Transit{}
	}
	return Transit{end: l.Queued, carried: l.Carried}
}

// Ended reports whether the message is known to have arrived or been lost, as of the last check.
func (t *Transit) Ended() bool { return t.end == 0 }

// Moves updates t from the current state of its lane. It reports whether the message is still in transit and the lane
// has made progress since Moves last returned true. A message that is not moving and has not ended is stalled.
func (t *Transit) Moves(l Lane) bool {
	if t.end > l.Queued || t.end <= l.Queued-l.Pending { // a new connection may count from zero
		*t = Transit{}
		return false
	}
	if l.Carried < t.carried+shortBytes { // a mere trickle must not keep a caller waiting
		return false
	}
	t.carried = l.Carried
	return true
}
