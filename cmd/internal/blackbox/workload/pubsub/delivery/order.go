package delivery

import (
	"fmt"
	"maps"
	"slices"
)

// A chain lists messages that took effect, in the order in which subscribers must receive them.
type chain struct {
	shared   string // what the messages have in common
	messages []published
}

func (c *checker) chains() (chains []chain) {
	byConnection := map[string][]published{}
	for _, command := range c.Commands {
		// A command whose outcome is unknown has no place in the order of its connection.
		if command.Outcome == Committed {
			byConnection[command.Connection] = append(byConnection[command.Connection], command.published()...)
		} else if len(command.Messages) > 1 {
			chains = append(chains, chain{"a command", command.published()})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(byConnection)) {
		chains = append(chains, chain{"a connection", byConnection[name]})
	}
	for _, key := range slices.Sorted(maps.Keys(c.Lists)) {
		one := chain{shared: fmt.Sprintf("the key %q", key)}
		for _, id := range c.Lists[key] {
			if p, known := c.messages[id]; known {
				one.messages = append(one.messages, p.command.published()...)
			}
		}
		chains = append(chains, one)
	}
	return chains
}

// checkChain compares each message of a chain with the later message that arrived first.
func (c *checker) checkChain(in *inbox, one chain) {
	var first published
	for _, p := range slices.Backward(one.messages) {
		if first.command != nil && !c.checkPair(in, p, first, one.shared) {
			return
		}
		if at := in.arrivals[p.ID]; at != 0 {
			first = p
		}
	}
}

// checkLogs checks the order of single commands that pass through the log of the same partition. A command that is
// acknowledged before another is sent must be delivered first.
func (c *checker) checkLogs(in *inbox) {
	logOf := func(p published) Topic {
		if p.Target.Kind == Shard {
			return p.Target
		}
		return Topic{}
	}
	newest := map[Topic]published{} // of the messages that have arrived, the one that was sent last
	for _, d := range in.Deliveries {
		later, known := c.messages[d.ID]
		if !known || !later.command.Single {
			continue
		}
		log := logOf(later)
		previous := newest[log].command
		if previous != nil && previous.Began >= later.command.Began {
			continue
		}
		newest[log] = later
		for _, command := range c.Commands {
			precedes := command.Single && command.Outcome == Committed && command.Ended < later.command.Began
			if !precedes || (previous != nil && command.Ended < previous.Began) {
				continue
			}
			if p := command.published()[0]; logOf(p) == log && !c.checkPair(in, p, later, "a partition's log") {
				return
			}
		}
	}
}

// checkPair is called for a subscriber that has received the later message. It checks that the subscriber was not still
// missing the earlier message at that moment, and returns false after a violation.
func (c *checker) checkPair(in *inbox, earlier, later published, shared string) bool {
	at := in.arrivals[later.ID]
	// A subscription may receive an older message that was still on its way when it began (docs/use/pubsub.md).
	wasOpen := func(s *Subscription) bool {
		return s.Matches(earlier.Target) && s.Confirmed != 0 && s.Confirmed < at && (s.Ended == 0 || at < s.Ended)
	}
	if in.arrivals[earlier.ID] > at && slices.ContainsFunc(in.Subscriptions, wasOpen) {
		c.fail(InOrder, at, "%s received %v before %v, although they share %s", in.Name, later, earlier, shared)
		return false
	}
	if s := in.lacks(earlier, at); s != nil {
		c.fail(Complete, at, "%s skipped %v through %v, and received %v, which shares %s with it", in.Name, earlier, s.Topic, later, shared)
		return false
	}
	return true
}
