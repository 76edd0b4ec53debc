package driver

import (
	"time"

	"github.com/understudy-kv/understudy/kv/reply"
)

// Listen passes every reply and push message to handle, until handle returns true, d has passed or the connection ends.
// It reports whether handle returned true.
func (c *Client) Listen(d time.Duration, handle func(reply.Value) (done bool)) bool {
	for deadline := c.Now() + d; c.Conn != nil; {
		// The deadline is based on Now, which is unique for each client. Go would fire equal timers in a random order.
		v, err := c.receive(time.Until(c.Start.Add(deadline)))
		if err != nil {
			return false
		}
		if handle(v) {
			return true
		}
	}
	return false
}

// Converse sends commands whose replies may be push messages, or may arrive behind other messages. It then listens
// until handle returns true, and reports whether that happened. Otherwise it disconnects the client.
func (c *Client) Converse(handle func(reply.Value) (done bool), commands ...Command) bool {
	began := c.Now()
	if c.Conn == nil || !c.Transmit(Encode(commands)) {
		return false
	}
	answered := c.Listen(c.Patience(0), handle)
	if !answered && c.Conn != nil && c.Timeout == 0 {
		c.Failf(RepliesArrive, "%s got no reply from %s, although the cluster is healed", commands[0], c.ConnectedTo)
	}
	for _, one := range commands {
		call := Call{Workload: c.Workload.Name, Client: c.Name, Command: one.Name(), Began: began, Ended: c.Now(), Outcome: Succeeded}
		if !answered {
			call.Outcome, call.Error = Refused, ConnectionLost
		}
		c.Record(call)
		c.Count(one, Result{Outcome: call.Outcome})
	}
	if !answered {
		c.Disconnect()
	}
	return answered
}
