package check

import (
	"bytes"
	"slices"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
)

// A command that a client sends to the coordinator never appears in a log. It counts as run when partition 0, which
// holds its session, has accepted a Decide that contains its reply.

// SentToCoordinator records that a client sent an encoded command to the coordinator.
func (c *Contract) SentToCoordinator(client Client, body []byte) {
	sent, err := store.DecodeCommand(body)
	if err != nil {
		return
	}
	if sent.Session.ID != 0 {
		id := c.idOf(groupOfPartition(0), sent.Session)
		if cmd := c.command(id); !cmd.sent {
			c.CommandSent(client, id.group, body)
			cmd.ops = c.joined(id, sent.Ops)
		}
		return
	}
	hashes := c.hashEach(sent.Ops)
	for _, o := range c.openOperations(client) {
		o.readInRound = o.readInRound || occurrences(o.hashes, hashes) != nil
	}
}

// decided records the effect of a Decide on the commands of its round.
func (c *Contract) decided(g Group, e raft.Entry, d store.Decision, result store.Result) {
	var calls []DecidedCall
	for i, a := range d.Answers {
		id := c.idOf(g, a.Session)
		cmd, encoded := c.command(id), a.Reply
		if result.Code != store.OK {
			encoded = nil
			if objections := result.Objections(); i < len(objections) {
				encoded = objections[i]
			}
		}
		switch reply, err := store.DecodeReply(encoded); {
		case err != nil || len(encoded) == 0:
		case reply.Verdict == store.SessionExpired || reply.Verdict == store.StaleSerial:
			cmd.refused = reply.Verdict
		case reply.Verdict != store.Applied || result.Code != store.OK:
		case cmd.index != 0:
			c.violate(ExactlyOnce, g, "command %v ran at index %d and again at %d", id, cmd.index, e.Index)
		default:
			cmd.index, cmd.stamp, cmd.reply = e.Index, e.Stamp, bytes.Clone(c.encode(reply.Results))
			c.mayRun(id, cmd)
			c.sessions[id.session] = max(c.sessions[id.session], a.Session.Acked)
			c.noteEvictionSetting(cmd.ops, reply.Results)
			calls = append(calls, DecidedCall{cmd.ops, reply.Results})
		}
	}
	if c.Sequential != nil && result.Code == store.OK {
		c.Sequential.RoundDecided(e, d, calls)
	}
}

// MayBeSentAs records another form in which the client may send a blocking pop that spans several partitions.
func (o *Operation) MayBeSentAs(op store.Op) {
	o.otherForm = o.contract.hashEach([]store.Op{op})
	o.noteAmbiguities()
}

// noteAmbiguities marks o and the other open operations of its client whose commands cannot be told apart.
func (o *Operation) noteAmbiguities() {
	for _, other := range o.client.open {
		if other != o && (o.resembles(other) || other.resembles(o)) {
			o.ambiguous, other.ambiguous = true, true
		}
	}
}

func (o *Operation) resembles(other *Operation) bool {
	return occurrences(o.hashes, other.hashes) != nil || slices.Equal(o.hashes, other.otherForm)
}

// ReadInRound reports whether the operation may have been sent to the coordinator in a command that only reads.
func (o *Operation) ReadInRound() bool { return o.readInRound }
