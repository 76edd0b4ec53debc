package redis

import "github.com/understudy-kv/understudy/kv/internal/level"

// The longest channel name and the longest message that can be published.
const (
	MaxChannelBytes = 16 << 10
	MaxMessageBytes = 16 << 20
)

// A Publisher receives the messages of PUBLISH and SPUBLISH. It copies the bytes that it is given, and drops the
// messages of a command that is undone.
type Publisher interface {
	Publish(shard bool, channel, payload []byte)
}

// Messages are ordered by a log, so these commands count as writes. A shard channel is routed like a key.
var publishCommands = []*Command{
	{Name: "publish", Level: level.Application, Group: pubsubGroup, Arity: 3, Flags: Write | Fast | Short,
		run:   publish(false),
		Usage: "channel message", Summary: "Sends a message to the subscribers of a channel."},
	{Name: "spublish", Level: level.Application, Group: pubsubGroup, Arity: 3, Flags: Write | Fast | Short,
		Keys: oneKey, run: publish(true),
		Usage: "shardchannel message", Summary: "Sends a message to the subscribers of a shard channel."},
}

const pubsubGroup = "pubsub"

// Publishes reports whether the command is PUBLISH or SPUBLISH. A nil command is neither.
func (c *Command) Publishes() bool { return c != nil && c.Group == pubsubGroup }

// publish replies 0, because replicas do not know the subscribers. The leader corrects the number afterwards.
func publish(shard bool) func(*call) {
	return func(c *call) {
		channel, payload := c.args[1], c.args[2]
		c.require(len(channel) <= MaxChannelBytes, channelTooLong)
		c.require(len(payload) <= MaxMessageBytes, messageTooLong)
		c.charge(lookupSteps + (len(channel)+len(payload))/bytesPerStep)
		c.env.Publisher.Publish(shard, channel, payload)
		c.out.Count(0)
	}
}
