package blackbox

import (
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/kv/reply"
)

// listen passes every reply and push that arrives to handle, until handle returns true, the time is over or the connection
// ends. It reports whether handle returned true.
func (c *client) listen(d time.Duration, handle func(reply.Value) (done bool)) bool {
	for deadline := c.now() + d; c.conn != nil; {
		// Clients that begin together keep their different deadlines, because Go fires equal timers in a random order.
		v, err := c.receive(time.Until(c.start.Add(deadline)))
		if err != nil {
			return false
		}
		if handle(v) {
			return true
		}
	}
	return false
}

// converse sends commands whose replies may be pushes or may follow messages, and listens until handle returns true. It
// reports whether that happened. Otherwise the client is disconnected.
func (c *client) converse(handle func(reply.Value) (done bool), commands ...command) bool {
	began := c.now()
	if c.conn == nil || !c.transmit(encode(commands)) {
		return false
	}
	answered := c.listen(c.patience(0), handle)
	if !answered && c.conn != nil && c.timeout == 0 {
		c.failf(RepliesArrive, "%s got no reply from %s, although the cluster is healed", commands[0], c.connectedTo)
	}
	for _, one := range commands {
		call := Call{Workload: c.workload.name, Client: c.name, Command: one.name(), Began: began, Ended: c.now(), Outcome: Succeeded}
		if !answered {
			call.Outcome, call.Error = Refused, connectionLost
		}
		c.record(call)
		c.count(one, result{outcome: call.Outcome})
	}
	if !answered {
		c.disconnect()
	}
	return answered
}

// mentions reports whether a text occurs anywhere in a reply.
func mentions(v reply.Value, text string) bool {
	inItem := func(item reply.Value) bool { return mentions(item, text) }
	return strings.Contains(string(v.Text), text) || slices.ContainsFunc(v.Items, inItem)
}

// atNewestLevel reports whether the cluster certainly has the feature level that the manual describes.
func atNewestLevel(c Conditions) bool { return !c.OldLevel }
