package driver

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// The values of [Call.Error] for commands without a reply.
const (
	notConnected   = "not connected"
	ConnectionLost = "connection lost"
)

// Do sends one command and waits for its reply. It connects first if necessary.
func (c *Client) Do(one Command) Result { return c.Pipeline(one)[0] }

// Pipeline sends commands at once and waits for all their replies. It connects first if necessary.
func (c *Client) Pipeline(commands ...Command) []Result {
	c.Connect()
	return c.Exchange(commands...)
}

// Exchange is like Pipeline, but never connects. Use it for commands that depend on the state of the connection.
func (c *Client) Exchange(commands ...Command) []Result {
	// If a pipeline arrives in parts, the node cannot know that further commands follow the first.
	const segmentBytes = 1400

	began, encoded := c.Now(), Encode(commands)
	results := make([]Result, len(commands))
	sent, inParts := c.Conn != nil, len(encoded) > segmentBytes
	switch {
	case !sent:
	case c.Trickles && len(commands) <= maxTrickled && c.Rand.IntN(2) == 0:
		inParts = true
		c.trickle(commands)
	case c.sluggish && len(encoded) > 0 && c.Rand.IntN(4) == 0:
		inParts = true
		c.transmitSluggishly(encoded)
	default:
		c.Transmit(encoded)
	}
	for i, one := range commands {
		r := Result{Outcome: Refused, Began: began}
		call := Call{Workload: c.Workload.Name, Client: c.Name, Command: one.Name(), Began: began, Error: notConnected}
		if v, arrived := c.AwaitReply(one); arrived {
			r.Value, r.Outcome, call.Error = v, c.Judge(one, v), ""
			if v.IsError() {
				call.Error = ErrorCode(v)
			}
		} else if sent {
			call.Error = ConnectionLost
			if !one.ReadOnly {
				r.Outcome = Unknown
			}
		}
		r.Ended = c.Now()
		call.Ended, call.Outcome = r.Ended, r.Outcome
		c.Record(call)
		c.Count(one, r)
		results[i] = r
	}
	if problem := resentTwice(commands, results); problem != "" && !c.Excuses(exempt.PipelineInParts, inParts) {
		c.Failf(ErrorsDocumented, "%s", problem)
	}
	return results
}

// AwaitReply returns the reply to a command that was sent. If none arrives, the client is disconnected.
func (c *Client) AwaitReply(one Command) (v reply.Value, arrived bool) {
	for c.Conn != nil {
		v, err := c.receive(c.Patience(one.Blocks))
		switch {
		case err == errSilent:
			if c.Timeout == 0 && c.healed() && c.Now()-c.HealedAt > RecoveryTime {
				c.Failf(RepliesArrive, "%s got no reply from %s, although the cluster is healed", one, c.ConnectedTo)
			}
			c.Disconnect()
		case err != nil:
		case v.Kind != '>':
			return v, true
		case c.OnPush != nil:
			c.OnPush(v)
		default:
			c.Failf(RepliesWellFormed, "client %s received the push message %s, but has asked for none", c.Name, Show(v))
		}
	}
	return reply.Value{}, false
}

// Judge returns the outcome that a reply implies. It reports a violation if the reply is an error that the manual does
// not allow.
func (c *Client) Judge(one Command, v reply.Value) Outcome {
	outcome, problem := judge(one, v, c.Conditions)
	if problem != "" {
		c.Failf(ErrorsDocumented, "%s", problem)
	}
	return outcome
}

// Record adds a call to the report, and passes it to [Config.Observe].
func (r *run) Record(call Call) {
	r.Report.Calls[call.Outcome]++
	if r.Observe != nil {
		r.Observe(call)
	}
}

// Count adds a command that succeeded or was rejected to the report's statistics.
func (r *run) Count(one Command, of Result) {
	if of.OK() && string(of.Text) != "QUEUED" {
		r.Report.Succeeded[one.FullName()]++
	} else if of.Outcome == Rejected {
		r.Report.Rejected[one.FullName()]++
	}
}

// Insist repeats a pipeline on the healed cluster until no command is refused or has an unknown outcome. The commands
// must be safe to repeat. After OVERLOADED, they are sent one by one. If the cluster does not recover in time, Insist
// reports a violation and returns false.
func (c *Client) Insist(commands ...Command) ([]Result, bool) {
	const retryPause = 200 * time.Millisecond
	undecided := func(r Result) bool { return r.Outcome == Refused || r.Outcome == Unknown }
	c.Timeout = 0
	w := Pipelined
	for deadline := c.Now() + RecoveryTime; !c.Canceled(); c.Sleep(retryPause) {
		results := c.sendUncounted(w, commands)
		i := slices.IndexFunc(results, undecided)
		if i < 0 {
			return results, true
		}
		if c.Excuses(exempt.OverloadedPipeline, ErrorCode(results[i].Value) == "OVERLOADED") {
			w = Plain
		}
		if c.Now() > deadline {
			c.Failf(ServiceResumes, "%s still failed %v after the faults had ended, with the reply %s",
				commands[i], (c.Now() - c.HealedAt).Round(time.Second), Show(results[i].Value))
			break
		}
		c.Disconnect()
	}
	return nil, false
}

// InsistAtOnce is like Insist, but runs the reads in one transaction, so that they see the same state.
func (c *Client) InsistAtOnce(reads ...Command) ([]Result, bool) {
	results, ok := c.Insist(slices.Concat([]Command{Read("MULTI")}, reads, []Command{Read("EXEC")})...)
	if !ok {
		return nil, false
	}
	return c.Unpack(reads, results[len(results)-1]), true
}
