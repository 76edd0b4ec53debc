package blackbox

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/reply"
)

// The values of [Call.Error] for commands without a reply.
const (
	notConnected   = "not connected"
	connectionLost = "connection lost"
)

// do sends one command and waits for its reply. It connects first if necessary.
func (c *client) do(one command) result { return c.pipeline(one)[0] }

// pipeline sends commands at once and waits for all their replies. It connects first if necessary.
func (c *client) pipeline(commands ...command) []result {
	c.connect()
	return c.exchange(commands...)
}

// exchange is like pipeline, but never connects. Use it for commands that depend on the state of the connection.
func (c *client) exchange(commands ...command) []result {
	// If a pipeline arrives in parts, the node cannot know that further commands follow the first.
	const segmentBytes = 1400

	began, encoded := c.now(), encode(commands)
	results := make([]result, len(commands))
	sent, inParts := c.conn != nil, len(encoded) > segmentBytes
	switch {
	case !sent:
	case c.trickles && len(commands) <= maxTrickled && c.rand.IntN(2) == 0:
		inParts = true
		c.trickle(commands)
	case c.sluggish && len(encoded) > 0 && c.rand.IntN(4) == 0:
		inParts = true
		c.transmitSluggishly(encoded)
	default:
		c.transmit(encoded)
	}
	for i, one := range commands {
		r := result{outcome: Refused, began: began}
		call := Call{Workload: c.workload.name, Client: c.name, Command: one.name(), Began: began, Error: notConnected}
		if v, arrived := c.awaitReply(one); arrived {
			r.Value, r.outcome, call.Error = v, c.judge(one, v), ""
			if v.IsError() {
				call.Error = errorCode(v)
			}
		} else if sent {
			call.Error = connectionLost
			if !one.readOnly {
				r.outcome = Unknown
			}
		}
		r.ended = c.now()
		call.Ended, call.Outcome = r.ended, r.outcome
		c.record(call)
		c.count(one, r)
		results[i] = r
	}
	if problem := resentTwice(commands, results); problem != "" && !inParts {
		c.failf(ErrorsDocumented, "%s", problem)
	}
	return results
}

// awaitReply returns the reply to a command that was sent. If none arrives, the client is disconnected.
func (c *client) awaitReply(one command) (v reply.Value, arrived bool) {
	for c.conn != nil {
		v, err := c.receive(c.patience(one.blocks))
		switch {
		case err == errSilent:
			if c.timeout == 0 && c.healed() && c.now()-c.healedAt > recoveryTime {
				c.failf(RepliesArrive, "%s got no reply from %s, although the cluster is healed", one, c.connectedTo)
			}
			c.disconnect()
		case err != nil:
		case v.Kind != '>':
			return v, true
		case c.onPush != nil:
			c.onPush(v)
		default:
			c.failf(RepliesWellFormed, "client %s received the push message %s, but has asked for none", c.name, show(v))
		}
	}
	return reply.Value{}, false
}

// judge returns the outcome of a command, and reports an error that the manual does not allow.
func (c *client) judge(one command, v reply.Value) Outcome {
	outcome, problem := judge(one, v, c.Conditions)
	if problem != "" {
		c.failf(ErrorsDocumented, "%s", problem)
	}
	return outcome
}

func (r *run) record(call Call) {
	r.report.Calls[call.Outcome]++
	if r.Observe != nil {
		r.Observe(call)
	}
}

// count notes a command that has run.
func (r *run) count(one command, of result) {
	if of.ok() && string(of.Text) != "QUEUED" {
		r.report.Succeeded[one.fullName()]++
	} else if of.outcome == Rejected {
		r.report.Rejected[one.fullName()]++
	}
}

// insist repeats a pipeline on the healed cluster until no command is refused or has an unknown outcome. The commands
// must be safe to repeat. After OVERLOADED, they are sent one by one. If the cluster does not recover in time,
// insist reports a violation and returns false.
func (c *client) insist(commands ...command) ([]result, bool) {
	const retryPause = 200 * time.Millisecond
	undecided := func(r result) bool { return r.outcome == Refused || r.outcome == Unknown }
	c.timeout = 0
	w := pipelined
	for deadline := c.now() + recoveryTime; !c.canceled(); c.sleep(retryPause) {
		results := c.sendUncounted(w, commands)
		i := slices.IndexFunc(results, undecided)
		if i < 0 {
			return results, true
		}
		if errorCode(results[i].Value) == "OVERLOADED" { // it asks for less load (docs/guarantees.md)
			w = plain
		}
		if c.now() > deadline {
			c.failf(ServiceResumes, "%s still failed %v after the faults had ended, with the reply %s",
				commands[i], (c.now() - c.healedAt).Round(time.Second), show(results[i].Value))
			break
		}
		c.disconnect()
	}
	return nil, false
}
