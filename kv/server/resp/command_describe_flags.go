package resp

import (
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/kv/internal/access/category"
	"github.com/understudy-kv/understudy/kv/redis"
)

// shows reports whether a flag is reported to clients. PUBLISH is logged like a write, but changes no data.
func (c *command) shows(f redis.Flags) bool { return c.Is(f) && (f != redis.Write || !c.Publishes()) }

// flagNames returns the flags that COMMAND reports, in the order of Redis.
func (c *command) flagNames() (names []string) {
	isContainer := c.subs != nil
	for _, flag := range []struct {
		name  string
		isSet bool
	}{
		{"write", c.shows(redis.Write)},
		{"readonly", c.Is(redis.ReadOnly)},
		{"denyoom", c.Is(redis.DenyOOM)},
		{"admin", c.categories()&category.Admin != 0 && !c.isNamedIn("lastsave role")},
		{"pubsub", c.Group == "pubsub" && !isContainer},
		{"noscript", c.Is(redis.NoScript)},
		{"blocking", c.Is(redis.Blocking)},
		{"loading", c.Is(loading)},
		{"stale", c.Is(stale) || c.isNamedIn("publish spublish")},
		{"skip_monitor", c.Is(script)},
		{"skip_slowlog", c.isNamedIn("exec")},
		{"asking", c.Is(redis.Asking)},
		{"fast", c.Is(redis.Fast)},
		{"no_auth", c.Is(noauth)},
		{"no_mandatory_keys", c.Is(script)},
		{"no_async_loading", c.isNamedIn("sync")},
		{"no_multi", c.Is(nomulti)},
		{"movablekeys", c.Keys.CountAt > 0 || c.Keys.Store || c.Keys.Streams || c.sorts()},
		{"allow_busy", c.isNamedIn("auth discard function|kill function|stats hello multi quit replconf reset script|kill unwatch watch")},
	} {
		if flag.isSet {
			names = append(names, flag.name)
		}
	}
	return names
}

func (c *command) isNamedIn(names string) bool { return slices.Contains(strings.Fields(names), c.Name) }

type tipRow struct{ tip, commands string }

// commandTips tell cluster libraries where to send a command, and how to combine the replies.
var commandTips = []tipRow{
	{"nondeterministic_output", `client|info client|list cluster|info cluster|myshardid cluster|nodes cluster|shards cluster|slots
		cluster|replicas cluster|slaves dump
		function|stats hpttl hrandfield hscan httl info lastsave latency|histogram latency|history latency|latest memory|malloc-stats memory|stats
		object|encoding object|freq object|idletime object|refcount pttl randomkey scan slowlog|get slowlog|len spop srandmember sscan time ttl
		xadd xautoclaim xclaim xinfo|consumers xpending xtrim zrandmember zscan`},
	{"nondeterministic_output_order", `command command|docs command|info command|list function|list hgetall hkeys hvals keys module|list
		sdiff sinter smembers sunion`},
	{"request_policy:all_nodes", `acl|deluser acl|save acl|setuser client|setinfo client|setname config|resetstat config|set
		latency|histogram latency|history latency|latest latency|reset script|flush script|load slowlog|get slowlog|len slowlog|reset`},
	{"request_policy:all_shards", `flushall flushdb function|delete function|flush function|kill function|load function|restore
		function|stats info memory|malloc-stats memory|purge memory|stats ping randomkey script|exists script|kill wait waitaof`},
	{"request_policy:multi_shard", "del exists mget mset msetex touch unlink"},
	{"response_policy:agg_logical_and", "script|exists"},
	{"response_policy:agg_min", "wait waitaof"},
	{"response_policy:agg_sum", "del exists latency|reset slowlog|len touch unlink"},
	{"response_policy:all_succeeded", `acl|deluser acl|save acl|setuser client|setinfo client|setname config|resetstat config|set flushall
		flushdb function|delete function|flush function|load function|restore memory|purge mset msetex ping script|flush script|load
		slowlog|reset`},
	{"response_policy:one_succeeded", "function|kill script|kill"},
	{"response_policy:special", `function|stats info latency|histogram latency|history latency|latest memory|malloc-stats
		memory|stats randomkey`},
}

// strictTips adds the policies of the commands that every node otherwise answers for the whole cluster.
var strictTips = slices.Concat(commandTips, []tipRow{
	{"request_policy:all_shards", "dbsize keys"},
	{"request_policy:special", "scan"},
	{"response_policy:agg_sum", "dbsize"},
	{"response_policy:special", "scan"},
})

func (c *command) tips(isStrict bool) (tips []string) {
	rows := commandTips
	if isStrict {
		rows = strictTips
	}
	for _, row := range rows {
		if c.isNamedIn(row.commands) {
			tips = append(tips, row.tip)
		}
	}
	return tips
}
