package check

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// Messages checks what subscribers receive against the logs. It reads the messages from the commands and their results,
// not from the feeds. Every published payload must be unique.
type Messages struct {
	// Exemptions, unless nil, records what the checks have excused.
	Exemptions *exempt.Tally

	now       func() time.Duration
	report    func(Violation)
	logs      map[Group][]*published
	groups    []Group // the groups that have messages, in the order of their first message
	byPayload map[string]*published
	steps     map[Group]ranDry // the last step of each group

	// See messages_order.go.
	placed   map[string]placed // by payload
	inboxes  []*Inbox
	readings map[string][]reading // by sequence
	flushes  int

	// See notifications.go.
	keyEvents map[string][]string
	flushed   map[string]bool // keys that were written before a flush
	expired   map[string]bool // keys whose expiry some watcher has received
}

// ranDry holds the dry run of a round's step. Its messages are published if the step is committed.
type ranDry struct {
	id      store.StepID
	ops     []store.Op
	results []store.Result
}

type published struct {
	shard            bool
	channel, payload string
	group            Group
	position         int // the index among the group's messages
	receivers        int
}

// NewMessages returns a check that has seen no message.
func NewMessages(now func() time.Duration, report func(Violation)) *Messages {
	return &Messages{
		now: now, report: report, logs: map[Group][]*published{}, byPayload: map[string]*published{}, steps: map[Group]ranDry{},
		placed: map[string]placed{}, readings: map[string][]reading{}, keyEvents: map[string][]string{},
		flushed: map[string]bool{}, expired: map[string]bool{},
	}
}

func (m *Messages) violate(rule, format string, args ...any) {
	m.report(Violation{Check: rule, At: m.now(), Text: fmt.Sprintf(format, args...)})
}

// Ran records a command when it runs for the first time. A script that publishes has the publish command as its
// arguments.
func (m *Messages) Ran(g Group, ops []store.Op, results []store.Result) {
	if slices.ContainsFunc(ops, func(op store.Op) bool { return op.Kind == store.Clear && !op.OnlyDB }) {
		m.flushes++
	}
	if len(results) == 0 || ops[0].Kind != store.Step {
		m.publish(g, ops, results)
		return
	}
	if code := results[0].Code; code == store.OK || code == store.Aborted {
		h, _ := ops[0].StepHeader()
		if last := m.steps[g]; h.Committed == last.id {
			m.publish(g, last.ops, last.results)
		}
		m.steps[g] = ranDry{h.ID, ops, results}
	}
}

func (m *Messages) publish(g Group, ops []store.Op, results []store.Result) {
	for i, op := range ops {
		if op.Kind == store.Eval {
			op.Kind, op.Args = store.Do, op.ScriptArgs()
		}
		if i < len(results) && results[i].Code == store.OK {
			m.noteKeyEvents(op, results[i])
		}
		if op.Kind != store.Do || len(op.Args) != 3 || i >= len(results) || results[i].Code != store.OK {
			continue
		}
		if name := string(bytes.ToUpper(op.Args[0])); name == "PUBLISH" || name == "SPUBLISH" {
			m.add(g, name == "SPUBLISH", string(op.Args[1]), string(op.Args[2]))
		}
	}
}

func (m *Messages) add(g Group, shard bool, channel, payload string) {
	if m.logs[g] == nil {
		m.groups = append(m.groups, g)
	}
	p := &published{shard: shard, channel: channel, payload: payload, group: g, position: len(m.logs[g])}
	m.logs[g], m.byPayload[payload] = append(m.logs[g], p), p
}

// Counted checks the number of receivers that was returned to a publisher. Faults can make it too low, but never too
// high.
func (m *Messages) Counted(payload string, receivers int) {
	p := m.byPayload[payload]
	if p != nil && receivers != p.receivers && !m.Exemptions.Excuses(exempt.UncountedReceivers, receivers < p.receivers) {
		m.violate(ReceiversCounted, "the publisher of %q was told of %d receivers, but %d have received it", payload, receivers, p.receivers)
	}
}

// A Subscriber is one subscription, from its confirmation on.
type Subscriber struct {
	messages *Messages
	name     string
	matches  func(shard bool, channel string) bool
	next     map[Group]int // the position of the first message that it has yet to receive or skip
	received map[Group]bool
}

// Subscribed is called when a subscription is confirmed.
func (m *Messages) Subscribed(name string, matches func(shard bool, channel string) bool) *Subscriber {
	s := &Subscriber{messages: m, name: name, matches: matches, next: map[Group]int{}, received: map[Group]bool{}}
	for _, g := range m.groups {
		s.next[g] = len(m.logs[g])
	}
	return s
}

// Received checks a message that the subscriber got. The first messages from a partition may be older than the
// subscription.
func (s *Subscriber) Received(shard bool, channel, payload string) {
	m := s.messages
	p := m.byPayload[payload]
	if p == nil {
		m.violate(MessagesCommitted, "%s received %q, which no committed command has published", s.name, payload)
		return
	}
	switch skipped := s.firstMissing(p.group, p.position); {
	case p.shard != shard || p.channel != channel || !s.matches(shard, channel):
		m.violate(MessagesCommitted, "%s received %q on channel %q; it was published on %q", s.name, payload, channel, p.channel)
	case s.received[p.group] && p.position < s.next[p.group]:
		m.violate(MessagesGapless, "%v: %s received %q twice or out of order", p.group, s.name, payload)
	case skipped != nil:
		m.violate(MessagesGapless, "%v: %s received %q without the earlier %q", p.group, s.name, payload, skipped.payload)
	}
	p.receivers++
	s.next[p.group], s.received[p.group] = p.position+1, true
}

func (s *Subscriber) firstMissing(g Group, before int) *published {
	for _, p := range s.messages.logs[g][min(s.next[g], before):before] {
		if s.matches(p.shard, p.channel) {
			return p
		}
	}
	return nil
}

// Missing describes a message that the subscriber has yet to receive, or returns nil.
func (s *Subscriber) Missing() error {
	for _, g := range s.messages.groups {
		if p := s.firstMissing(g, len(s.messages.logs[g])); p != nil {
			return fmt.Errorf("%v: %s has not received %q", g, s.name, p.payload)
		}
	}
	return nil
}
