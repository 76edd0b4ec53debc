package acl

import (
	"slices"

	"github.com/understudy-kv/understudy/kv/notify"
	"github.com/understudy-kv/understudy/kv/redis"
)

// SubscribeCommands holds the commands that subscribe to a channel, a pattern and a shard channel, in that order.
var SubscribeCommands = [...]*redis.Command{
	{Name: "subscribe", Group: "pubsub"}, {Name: "psubscribe", Group: "pubsub"}, {Name: "ssubscribe", Group: "pubsub"},
}

// A ChannelIndex decides about the subscriptions of Go clients as [Rules.Check] does, but tries only the rules whose literal
// prefix fits. For watchers of keys, it also permits the gaps of notifications, and any pattern of notifications that is
// narrower than one of the rules. It is immutable.
type ChannelIndex struct {
	open     []*Selector // the selectors that permit all channels
	byPrefix map[string][]channelRule
	lengths  []int // of the prefixes, sorted
}

type channelRule struct {
	pattern  []byte
	selector *Selector
}

// IndexChannels returns the index of the rules' channels.
func (r Rules) IndexChannels() *ChannelIndex {
	x := &ChannelIndex{byPrefix: map[string][]channelRule{}}
	for i := range r {
		if r[i].allChannels {
			x.open = append(x.open, &r[i])
		}
		for _, pattern := range r[i].channels {
			prefix := redis.MatchPrefix(pattern)
			x.byPrefix[prefix] = append(x.byPrefix[prefix], channelRule{pattern, &r[i]})
			x.lengths = append(x.lengths, len(prefix))
		}
	}
	slices.Sort(x.lengths)
	x.lengths = slices.Compact(x.lengths)
	return x
}

// Allows reports whether one of the [SubscribeCommands] is permitted with a single name.
func (x *ChannelIndex) Allows(c *redis.Command, name string) bool {
	args := [][]byte{nil, []byte(name)}
	_, isPattern := channelsOf(c, args)
	if !isPattern && notify.IsGapChannel(name) {
		return true
	}
	mayNarrow := isPattern && notify.IsChannel(name)
	allows := func(rule channelRule) bool {
		covers := coversChannel(rule.pattern, args[1], isPattern) || (mayNarrow && redis.Covers(rule.pattern, args[1]))
		return covers && rule.selector.allowsCommand(c, args)
	}
	for _, length := range x.lengths {
		if length <= len(name) && slices.ContainsFunc(x.byPrefix[name[:length]], allows) {
			return true
		}
	}
	return slices.ContainsFunc(x.open, func(s *Selector) bool { return s.allowsCommand(c, args) })
}
