package check

import "time"

// The logs order the messages of one partition. Across partitions, the workload numbers its messages in sequences: by
// the counters that their commands increment, and by the connections that send them.

// A Place is the number of a message in one sequence.
type Place struct {
	Sequence string
	Number   int64
}

// A placed message records the message's place in each sequence, and when it was sent.
type placed struct {
	places []Place
	sent   time.Duration
}

// Flushes returns how often a log has removed all keys of a partition, which restarts its counters.
func (m *Messages) Flushes() int { return m.flushes }

// Placed records the places of a message whose command has succeeded, and when that command was submitted.
func (m *Messages) Placed(payload string, sent time.Duration, places ...Place) {
	m.placed[payload] = placed{places, sent}
}

// An Inbox holds what one connection has received through all its subscriptions.
type Inbox struct {
	name     string
	since    time.Duration
	payloads []string
}

// NewInbox returns the inbox of a connection. Call it when the connection's first subscription is confirmed.
func (m *Messages) NewInbox(name string) *Inbox {
	in := &Inbox{name: name, since: m.now()}
	m.inboxes = append(m.inboxes, in)
	return in
}

// Add records a message that the connection has received.
func (in *Inbox) Add(payload string) { in.payloads = append(in.payloads, payload) }

// CheckOrder checks that every connection has received each sequence in ascending order. Messages that were sent before
// it had subscribed do not count.
func (m *Messages) CheckOrder() {
	type last struct {
		number  int64
		payload string
	}
	for _, in := range m.inboxes {
		seen := map[string]last{}
		for _, payload := range in.payloads {
			message := m.placed[payload]
			if message.sent < in.since {
				continue
			}
			for _, at := range message.places {
				if before, some := seen[at.Sequence]; some && at.Number < before.number {
					m.violate(MessagesOrdered, "%s received %q before %q, against the order of %s", in.name, before.payload, payload, at.Sequence)
					return
				}
				seen[at.Sequence] = last{at.Number, payload}
			}
		}
	}
}

// A reading is the result of TIME in a script, with the value to which that script incremented a counter.
type reading struct{ number, time int64 }

// TimeRead checks that TIME rises with a counter. It receives the place and the TIME result of each script that
// increments a counter.
func (m *Messages) TimeRead(at Place, microseconds int64) {
	for _, other := range m.readings[at.Sequence] {
		if other.time == microseconds || (other.time < microseconds) != (other.number < at.Number) {
			m.violate(ScriptTimeRises, "TIME was %d when %s became %d, and %d when it became %d",
				other.time, at.Sequence, other.number, microseconds, at.Number)
			return
		}
	}
	m.readings[at.Sequence] = append(m.readings[at.Sequence], reading{at.Number, microseconds})
}
