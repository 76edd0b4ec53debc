package router

// A childRole says why the router has derived a call from another call, its parent.
type childRole uint8

const (
	// asBatch is a [batch] that is sent to one destination. The parent is its first member.
	asBatch childRole = iota
	// asReadRun is a batch of ordered reads, which is read in parts instead of being sent: see ordered.go.
	asReadRun
	// asPlaceholder keeps the place of a canceled member in its batch.
	asPlaceholder
	// asKeysPart reads the keys of one partition for a [doubleRead].
	asKeysPart
	// asKeyspacePart scans one partition for a [keyspaceRead].
	asKeyspacePart
	// asSingleWrite and asSingleRead each run one operation of a divided series.
	asSingleWrite
	asSingleRead
	// asPop runs the command of a [waiter] once.
	asPop

	childRoleCount
)

// inherit gives c all that it takes over from its parent. [Call.begin] resets the callState, so a child that inherits a part
// of that state must have begun already. The pieces of an upload inherit nothing, because the Join carries the settings.
func (c *Call) inherit(parent *Call, role childRole) {
	c.Timeout, c.Session, c.Linearizable = parent.Timeout, parent.Session, parent.Linearizable
	// Stores ignore the master epoch of a read, and it would only keep the parts of different masters in separate batches.
	if role != asKeysPart && role != asKeyspacePart {
		c.MasterEpoch = parent.MasterEpoch
	}
	switch role {
	case asBatch, asReadRun:
		// A batch is sent as its members would have been. Their ReplyBytes add up in [batch.take].
		c.Pipelined, c.SpareBytes = parent.Pipelined, parent.SpareBytes
		c.write, c.layout, c.needsLeader, c.readyAt = parent.write, parent.layout, parent.needsLeader, parent.readyAt
		// A call with a stream may join a batch. The parts of a run should do that, but a queued batch must not.
		if role == asReadRun {
			c.Stream = parent.Stream
		}
	case asPlaceholder:
		// It is never sent, but its batch still assumes the layout of its operations: see [Call.assumedLayout].
		c.Partition, c.layout, c.home = parent.Partition, parent.layout, parent.home
	case asKeysPart:
		// The stream only lets a part join a batch. The parent keeps the order. Any part may return most of the reply.
		c.Stream, c.Pipelined = parent.Stream, parent.Pipelined
		c.SpareBytes, c.ReplyBytes = parent.SpareBytes, parent.ReplyBytes
	case asKeyspacePart:
		// A keyless call joins no batch, so it needs no stream. Its reply has no limit, because stores bound a scan's page.
	case asSingleWrite:
		// The series outlasts its writes, and cancels them if the node's service ends. The reply to a write has no limit,
		// but SpareBytes also lets a call outlast an overload: see [Call.keepsTrying].
		c.Stream, c.Pipelined, c.Ordered = parent.Stream, parent.Pipelined, parent.isOnlyOrdered()
		c.SpareBytes = parent.SpareBytes
	case asSingleRead:
		// The series becomes a single read itself, so each read depends on the node's service separately.
		c.Stream, c.Pipelined, c.Ordered = parent.Stream, parent.Pipelined, parent.isOnlyOrdered()
		c.SpareBytes, c.ReplyBytes = parent.SpareBytes, parent.ReplyBytes
		c.NeedsService, c.abandoned = parent.NeedsService, parent.abandoned
	case asPop:
		// Its turn comes from a line at the leader and not from a stream. Even in a session, only the leader may answer it.
		// It cannot wait for reply memory without holding up that line. The waiter cancels it if the node's service ends.
		c.Linearizable = parent.Linearizable || parent.Session != nil
	}
}
