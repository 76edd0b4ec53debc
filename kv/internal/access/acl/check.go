package acl

import (
	"bytes"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/kv/internal/access/category"
	"github.com/understudy-kv/understudy/kv/redis"
)

// Rules say which commands a user may run. A command is permitted if one selector permits it together with all its
// keys and channels. The first selector holds the rules that were given outside of parentheses.
type Rules []Selector

// A Selector is one set of permissions. The zero value permits nothing.
type Selector struct {
	allCommands bool          // the decision for commands that no rule matches
	commands    []commandRule // the last match decides
	keys        []keyPattern
	channels    [][]byte

	allKeys, allChannels bool
}

// A commandRule allows or denies a category or a name.
type commandRule struct {
	allow    bool
	category category.Mask
	// name is "command", "container|subcommand" or "command|first argument", in lowercase.
	name string
}

type keyPattern struct {
	pattern []byte
	access  Access
}

// A Reason says which permission was missing. Among the denials of several selectors, the highest reason is reported.
type Reason uint8

// The reasons. Their numbers are part of the format of results.
const (
	Command Reason = iota + 1
	Key
	Channel
)

// String returns the reason as ACL LOG shows it.
func (r Reason) String() string { return [...]string{"none", "command", "key", "channel"}[r] }

// A Denial says why a command must not run. The zero value permits the command.
type Denial struct {
	Reason Reason
	// Object is the name of the command, the key or the channel.
	Object string
}

// Reply returns the text of the error reply for a denied command.
func (d Denial) Reply() string {
	return "NOPERM this user has no permissions to " + [...]string{
		Command: "run the '" + d.Object + "' command",
		Key:     "access one of the keys used as arguments",
		Channel: "access one of the channels used as arguments",
	}[d.Reason]
}

// Unrestricted reports whether every command is permitted, so that callers can skip [Rules.Check].
func (r Rules) Unrestricted() bool {
	return slices.ContainsFunc(r, func(s Selector) bool { return s.allCommands && len(s.commands) == 0 && s.allKeys && s.allChannels })
}

// Check decides whether a command may run. The arguments include the command's name and fit its arity.
func (r Rules) Check(c *redis.Command, args [][]byte) Denial {
	reason, object, furthest := Command, []byte(nil), 0
	for i := range r {
		missing, denied, position := r[i].check(c, args)
		if missing == 0 {
			return Denial{}
		}
		if missing > reason || (missing == reason && position > furthest) {
			reason, object, furthest = missing, denied, position
		}
	}
	if reason == Command {
		return Denial{Command, c.Name}
	}
	return Denial{reason, string(object)}
}

// check returns the first missing permission, with the key or channel and its position among the command's keys or
// channels.
func (s *Selector) check(c *redis.Command, args [][]byte) (missing Reason, object []byte, position int) {
	if !s.allowsCommand(c, args) {
		return Command, nil, 0
	}
	if c.Group == "pubsub" { // the command table lists shard channels as keys
		channels, patterns := channelsOf(c, args)
		if i := slices.IndexFunc(channels, func(channel []byte) bool { return !s.allowsChannel(channel, patterns) }); i >= 0 {
			return Channel, channels[i], i
		}
		return 0, nil, 0
	}
	if s.allKeys {
		return 0, nil, 0
	}
	access, others := c.AccessTo(args)
	for key := range c.Keys.In(args) {
		if !s.allowsKey(key, Needed(access)) {
			return Key, key, position
		}
		access, position = others, position+1
	}
	return 0, nil, 0
}

func (s *Selector) allowsCommand(c *redis.Command, args [][]byte) bool {
	var categories category.Mask
	for _, rule := range slices.Backward(s.commands) {
		if rule.category != 0 && categories == 0 {
			categories = CategoriesOf(c)
		}
		if rule.category&categories != 0 || (rule.category == 0 && rule.names(c.Name, args)) {
			return rule.allow
		}
	}
	return s.allCommands
}

// names reports whether a rule names a command, its container, or the command with its first argument.
func (r commandRule) names(command string, args [][]byte) bool {
	if r.covers(command) {
		return true
	}
	return within(r.name, command) && len(args) > 1 && redis.EqualFold(args[1], r.name[len(command)+1:])
}

// explicitCommands are not granted by a rule that allows their container. Applications have +sentinel to find the master,
// and must not be able to move it.
const explicitCommands = "sentinel|failover sentinel|reset"

// covers reports whether a rule names a command or its container.
func (r commandRule) covers(command string) bool {
	if r.allow && r.name == "sentinel" && slices.Contains(strings.Fields(explicitCommands), command) {
		return false
	}
	return within(command, r.name)
}

// within reports whether name is outer, or one of its subcommands.
func within(name, outer string) bool {
	return strings.HasPrefix(name, outer) && (len(name) == len(outer) || name[len(outer)] == '|')
}

func (s *Selector) allowsKey(key []byte, need Access) bool {
	name := string(key)
	return slices.ContainsFunc(s.keys, func(p keyPattern) bool { return p.access&need == need && redis.Match(p.pattern, name) })
}

func (s *Selector) allowsChannel(channel []byte, isPattern bool) bool {
	return s.allChannels || slices.ContainsFunc(s.channels, func(rule []byte) bool { return coversChannel(rule, channel, isPattern) })
}

// coversChannel compares a subscription's pattern literally, because it might match more than the rule does.
func coversChannel(rule, channel []byte, isPattern bool) bool {
	if isPattern {
		return bytes.Equal(rule, channel)
	}
	return redis.Match(rule, string(channel))
}

// AllowsKey reports whether the user may learn that a key exists.
func (r Rules) AllowsKey(key []byte) bool {
	return slices.ContainsFunc(r, func(s Selector) bool { return s.allKeys || s.allowsKey(key, 0) })
}

// AllowsSubscription reports whether an existing subscription to a channel or pattern may continue.
func (r Rules) AllowsSubscription(channel string, isPattern bool) bool {
	return slices.ContainsFunc(r, func(s Selector) bool { return s.allowsChannel([]byte(channel), isPattern) })
}

// MatchWork returns an upper bound for the bytes that [Rules.Check] compares while it matches patterns.
func (r Rules) MatchWork(c *redis.Command, args [][]byte) (work int64) {
	var perName, perByte int64
	count := func(pattern []byte) {
		star := bytes.IndexByte(pattern, '*')
		perName += int64(1 + len(pattern))
		if star >= 0 { // the pattern after the star may be tried at every byte of the name
			perByte += int64(len(pattern) - star)
		}
	}
	for i := range r {
		for _, p := range r[i].keys {
			count(p.pattern)
		}
		for _, pattern := range r[i].channels {
			count(pattern)
		}
	}
	for key := range c.Keys.In(args) {
		work += perName + perByte*int64(len(key))
	}
	channels, _ := channelsOf(c, args)
	for _, channel := range channels {
		work += perName + perByte*int64(len(channel))
	}
	return min(work, maxMatchWork)
}

// maxMatchWork caps the estimate, at a value that exceeds every budget.
const maxMatchWork = 1 << 32

// AllowsAnyKey reports whether a command is permitted for all keys, including keys that its arguments do not name.
func (r Rules) AllowsAnyKey(c *redis.Command, args [][]byte) bool {
	return slices.ContainsFunc(r, func(s Selector) bool { return s.allKeys && s.allowsCommand(c, args) })
}
