package acl

import (
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/kv/redis"
)

// Categories is a set of command categories.
type Categories uint32

// categoryNames lists the categories in Redis's order. A category's position is its bit.
var categoryNames = strings.Fields("keyspace read write set sortedset list hash string bitmap hyperloglog geo stream pubsub " +
	"admin fast slow blocking dangerous connection transaction scripting")

// AllCategories contains every category.
var AllCategories = Categories(1)<<len(categoryNames) - 1

// Category returns the category with a lowercase name, or the empty set if there is none.
func Category(name string) Categories {
	if i := slices.Index(categoryNames, name); i >= 0 {
		return 1 << i
	}
	return 0
}

// Names returns the names of the categories, without "@".
func (c Categories) Names() (names []string) {
	for i, name := range categoryNames {
		if c&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	return names
}

var (
	read, write, blocking = Category("read"), Category("write"), Category("blocking")
	fast, slow            = Category("fast"), Category("slow")
	// Redis classifies the commands in the keyless categories as neither reads nor writes, although they may go through
	// a log here.
	keyless = Category("scripting") | Category("pubsub")
)

// groupCategories holds the category of each group of the command table. The groups "server" and "cluster" have none.
var groupCategories = map[string]Categories{
	"generic": Category("keyspace"), "sorted-set": Category("sortedset"), "transactions": Category("transaction"),
	"set": Category("set"), "list": Category("list"), "hash": Category("hash"), "string": Category("string"),
	"bitmap": Category("bitmap"), "hyperloglog": Category("hyperloglog"), "geo": Category("geo"), "stream": Category("stream"),
	"pubsub": Category("pubsub"), "connection": Category("connection"), "scripting": Category("scripting"),
}

// extraCategories holds the categories that follow from neither a command's group nor its flags.
var extraCategories = byCommand(map[Categories]string{
	Category("admin") | Category("dangerous"): "acl|deluser acl|dryrun acl|getuser acl|list acl|load acl|log acl|save acl|setuser " +
		"acl|users client|kill client|list client|no-evict client|unblock config|get config|resetstat config|set " +
		"latency|histogram latency|history latency|latest latency|reset monitor role slowlog|get slowlog|len slowlog|reset " +
		"client|pause client|unpause lastsave module|list pfdebug pfselftest replconf sync " + explicitCommands,
	Category("dangerous"):                        "info keys restore",
	Category("keyspace"):                         "dbsize",
	Category("keyspace") | Category("dangerous"): "flushall flushdb swapdb restore-asking",
	Category("connection"): "asking readonly readwrite command command|count command|docs command|getkeys command|info " +
		"command|getkeysandflags command|help command|list",
	write: "function|flush",
})

// explicitCommands are not granted by a rule that allows their container. Applications have +sentinel to find the master,
// and must not be able to move it.
const explicitCommands = "sentinel|failover sentinel|reset"

// otherGroups holds the commands that do not have their group's category, and what they have instead.
var otherGroups = byCommand(map[Categories]string{
	Category("set") | Category("sortedset") | Category("list") | Category("dangerous"): "sort sort_ro",
	Category("connection"): "wait waitaof",
})

// byCommand inverts a map whose values are lists of command names.
func byCommand[V comparable](lists map[V]string) map[string]V {
	values := map[string]V{}
	for value, names := range lists { // any order: no name is listed twice
		for name := range strings.FieldsSeq(names) {
			values[name] = value
		}
	}
	return values
}

// CategoriesOf returns the categories of a command.
func CategoriesOf(c *redis.Command) Categories {
	all, other := otherGroups[c.Name]
	if !other {
		all = groupCategories[c.Group]
	}
	if all&keyless == 0 {
		all |= when(c.Is(redis.Write), write) | when(c.Is(redis.ReadOnly), read)
	}
	return all | extraCategories[c.Name] | when(c.Is(redis.Blocking), blocking) | when(c.Is(redis.Fast), fast) | when(!c.Is(redis.Fast), slow)
}

func when(condition bool, c Categories) Categories {
	if condition {
		return c
	}
	return 0
}
