package resp

import (
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/kv/internal/access/category"
	"github.com/understudy-kv/understudy/kv/redis"
)

// ownCommands lists the commands about a connection, a node or the whole cluster. The data commands are in
// [redis.Table].
func ownCommands() []*command {
	const noscript = redis.NoScript
	noKeys := redis.KeySpec{}
	return slices.Concat(
		genericCommands(),
		connectionCommands(),
		trackingCommands(),
		subscriptionCommands(),
		transactionCommands(),
		serverCommands(),
		aclCommands(),
		inGroup("hyperloglog",
			define("pfselftest", 1, noscript, noKeys, testHyperLogLogs,
				"Checks this node's implementation of HyperLogLogs.").withCategories(category.HyperLogLog|administrative),
		),
		clusterCommands(),
		sentinelCommands(),
		scriptCommands(),
		functionCommands(),
	)
}

// genericCommands lists the commands about all keys of a database, and about replication of writes.
func genericCommands() []*command {
	const readonly, noscript = redis.ReadOnly, redis.NoScript
	noKeys := redis.KeySpec{}
	return inGroup("generic",
		define("keys pattern", 2, readonly|barrier, noKeys, listKeys,
			"Returns the keys in the database that match a pattern.").withCategories(category.Keyspace|category.Dangerous),
		define("scan cursor [MATCH pattern] [COUNT count] [TYPE type]", -2, readonly|barrier, noKeys, scanKeys,
			"Iterates over the keys in the database. Cursors have up to 16 digits, so keep them as strings."),
		define("wait numreplicas timeout", 3, 0, noKeys, wait,
			"Waits until a number of replicas hold the connection's writes.").withCategories(category.Connection),
		define("waitaof numlocal numreplicas timeout", 4, noscript, noKeys, waitAOF,
			"Waits until a number of other replicas have synced the connection's writes.").withCategories(category.Connection),
		define("randomkey", 1, readonly|barrier, noKeys, randomKey,
			"Returns a random key from the database."),
	)
}

// connectionCommands lists the commands that set up, describe and close connections.
func connectionCommands() []*command {
	const fast, noscript = redis.Fast, redis.NoScript
	noKeys := redis.KeySpec{}
	return inGroup("connection",
		define("ping [message]", -1, fast, noKeys, ping,
			"Returns PONG, or its argument."),
		define("echo message", 2, fast|loading|stale, noKeys, echo,
			"Returns its argument."),
		define("quit", -1, fast|loading|stale|noscript|noauth|direct, noKeys, quit,
			"Closes the connection."),
		define("reset", 1, fast|loading|stale|noscript|noauth|direct, noKeys, reset,
			"Resets the connection to its initial state."),
		define("select index", 2, fast|loading|stale, noKeys, selectDB,
			"Selects one of the databases 0 to 15."),
		define("auth [username] password", -2, fast|loading|stale|noscript|noauth, noKeys, auth,
			"Authenticates the connection."),
		define("hello [protover [AUTH username password] [SETNAME clientname]]",
			-1, fast|loading|stale|noscript|noauth, noKeys, hello,
			"Selects protocol version 2 or 3."),
		define("client|capa capability [capability ...]", -3, loading|stale|noscript, noKeys, clientCapa,
			"Declares client capabilities. With redirect, the client follows MOVED replies."),
		define("client|getname", 2, loading|stale|noscript, noKeys, clientGetName,
			"Returns the name of the connection."),
		define("client|id", 2, loading|stale|noscript, noKeys, clientID,
			"Returns the ID of the connection."),
		define("client|info", 2, loading|stale|noscript, noKeys, clientInfo,
			"Describes the connection."),
		define("client|kill address | [ID id] [ADDR address] [LADDR address] [TYPE type] [USER username] [SKIPME YES | NO] "+
			"[MAXAGE seconds]",
			-3, loading|stale|noscript|barrier, noKeys, clientKill,
			"Closes connections to this node.").withCategories(category.Connection|administrative),
		define("client|list [TYPE type] [ID id [id ...]]", -2, loading|stale|noscript, noKeys, clientList,
			"Describes all connections to this node.").withCategories(category.Connection|administrative),
		define("client|no-evict ON | OFF", 3, loading|stale|noscript, noKeys, clientSwitch,
			"Has no effect, because connections are never evicted.").withCategories(category.Connection|administrative),
		define("client|no-touch ON | OFF", 3, loading|stale|noscript, noKeys, clientSwitch,
			"Has no effect: every lookup of a key counts as a use."),
		define("client|pause timeout [WRITE | ALL]", -3, loading|stale|noscript, noKeys, clientPauseCommand,
			"Delays the commands that this node receives, or only the writes.").withCategories(category.Connection|administrative),
		define("client|unpause", 2, loading|stale|noscript, noKeys, clientUnpause,
			"Ends CLIENT PAUSE.").withCategories(category.Connection|administrative),
		define("client|reply ON | OFF | SKIP", 3, loading|stale|noscript|nomulti, noKeys, clientReply,
			"Turns replies on or off."),
		define("client|setinfo LIB-NAME name | LIB-VER version", 4, loading|stale|noscript, noKeys, clientSetInfo,
			"Sets the name or version of the client library."),
		define("client|setname name", 3, loading|stale|noscript, noKeys, clientSetName,
			"Sets the name of the connection."),
		define("client|unblock id [TIMEOUT | ERROR]", -3, loading|stale|noscript|barrier, noKeys, clientUnblock,
			"Unblocks a connection to this node that is waiting in a blocking command.").withCategories(category.Connection|administrative),
	)
}

// transactionCommands lists MULTI and its companions.
func transactionCommands() []*command {
	const fast, noscript = redis.Fast, redis.NoScript
	noKeys, allKeys := redis.KeySpec{}, redis.KeySpec{First: 1, Last: -1, Step: 1}
	return inGroup("transactions",
		define("multi", 1, fast|loading|stale|noscript|direct, noKeys, multi,
			"Starts a transaction. Commands are queued until EXEC."),
		define("exec", 1, loading|stale|noscript|direct, noKeys, exec,
			"Runs the queued commands atomically."),
		define("discard", 1, fast|loading|stale|noscript|direct, noKeys, discard,
			"Discards the queued commands."),
		define("watch key [key ...]", -2, fast|loading|stale|noscript|direct|barrier, allKeys, watchKeys,
			"Makes the next transaction fail if any of the keys changes before it runs.").withAccess(redis.Inspects),
		define("unwatch", 1, fast|loading|stale|noscript, noKeys, unwatch,
			"Stops watching all keys."),
	)
}

// serverCommands lists the commands that inspect, configure or flush a node or the cluster.
func serverCommands() []*command {
	const write, readonly, fast, noscript = redis.Write, redis.ReadOnly, redis.Fast, redis.NoScript
	noKeys := redis.KeySpec{}
	return inGroup("server",
		define("command", -1, loading|stale, noKeys, commandRoot,
			"Describes all commands.").withCategories(category.Connection),
		define("info [section [section ...]]", -1, loading|stale|barrier, noKeys, info,
			"Returns information and statistics about this node.").withCategories(category.Dangerous),
		define("dbsize", 1, readonly|fast|barrier, noKeys, dbsize,
			"Returns the number of keys in the database.").withCategories(category.Keyspace),
		define("flushall [ASYNC | SYNC]", -1, write|barrier, noKeys, flush,
			"Deletes all keys in all databases.").withCategories(category.Keyspace|category.Dangerous),
		define("flushdb [ASYNC | SYNC]", -1, write|barrier, noKeys, flush,
			"Deletes all keys in the database.").withCategories(category.Keyspace|category.Dangerous),
		define("swapdb index1 index2", 3, write|fast|barrier, noKeys, swapDB,
			"Exchanges the keys of two databases.").withCategories(category.Keyspace|category.Dangerous),
		define("role", 1, fast|loading|stale|noscript, noKeys, role,
			"Returns master on the Redis port, and slave on the replica port.").withCategories(administrative),
		define("lastsave", 1, fast|loading|stale, noKeys, func(r *request) { r.out.Integer(r.conn.server.lastSave()) },
			"Returns the time of the cluster's last backup, or of this node's start if there is none.").withCategories(administrative),
		define("lolwut [VERSION version]", -1, readonly|fast|local, noKeys, func(r *request) { r.out.Verbatim("Understudy for Redis ver. 7.4.0\n") },
			"Returns the version of Redis that the node reports."),
		define("memory|malloc-stats", 2, 0, noKeys, func(r *request) { r.out.Verbatim("Stats not supported for the current allocator") },
			"Returns what Redis returns without jemalloc."),
		define("module|list", 2, noscript, noKeys, emptyList,
			"Returns an empty list, because modules are not supported.").withCategories(administrative),
		define("time", 1, fast|loading|stale, noKeys, timeOfDay,
			"Returns this node's current time."),
		define("command|count", 2, loading|stale, noKeys, commandCount,
			"Returns the number of commands.").withCategories(category.Connection),
		define("command|docs [name [name ...]]", -2, loading|stale, noKeys, commandDocs,
			"Returns the documentation of commands.").withCategories(category.Connection),
		define("command|getkeys command [arg ...]", -3, loading|stale, noKeys, commandGetKeys,
			"Returns the keys among the arguments of a command.").withCategories(category.Connection),
		define("command|getkeysandflags command [arg ...]", -3, loading|stale, noKeys, commandGetKeysAndFlags,
			"Returns the keys among the arguments of a command, and how it uses them.").withCategories(category.Connection),
		define("command|info [name [name ...]]", -2, loading|stale, noKeys, commandInfo,
			"Describes commands.").withCategories(category.Connection),
		define("command|list [FILTERBY <MODULE name | ACLCAT category | PATTERN pattern>]", -2, loading|stale, noKeys, commandList,
			"Returns the names of commands and subcommands.").withCategories(category.Connection),
		define("config|get pattern [pattern ...]", -3, loading|stale|noscript|barrier, noKeys, configGet,
			"Returns settings whose names match patterns.").withCategories(administrative),
		define("config|resetstat", 2, loading|stale|noscript|barrier, noKeys, configResetStat,
			"Resets the counters in INFO.").withCategories(administrative),
		define("config|set parameter value [parameter value ...]", -4, loading|stale|noscript|barrier, noKeys, configSet,
			"Changes the cluster's keyspace notifications, or this node's slow log and tracking settings.").withCategories(administrative),
		// The replies of LATENCY match a Redis server with the settings that CONFIG GET reports.
		define("latency|histogram [command [command ...]]", -2, loading|stale|noscript, noKeys, func(r *request) { r.out.Map(0) },
			"Returns an empty result.").withCategories(administrative),
		define("latency|history event", 3, loading|stale|noscript, noKeys, emptyList,
			"Returns an empty result.").withCategories(administrative),
		define("latency|latest", 2, loading|stale|noscript, noKeys, emptyList,
			"Returns an empty result.").withCategories(administrative),
		define("latency|reset [event [event ...]]", -2, loading|stale|noscript, noKeys, func(r *request) { r.out.Integer(0) },
			"Returns 0.").withCategories(administrative),
		define("memory|purge", 2, 0, noKeys, func(r *request) { r.out.OK() },
			"Has no effect, because free memory is returned to the system automatically."),
		define("memory|stats", 2, 0, noKeys, memoryStats,
			"Returns how much memory this node has allocated."),
		define("monitor", 1, loading|stale|noscript|nomulti, noKeys, monitor,
			"Streams the commands that this node receives.").withCategories(administrative),
		define("replconf [option value ...]", -1, stale|noscript|nomulti, noKeys, replconf,
			"Accepts the options with which redis-cli --rdb asks for a backup.").withCategories(administrative),
		define("sync", 1, noscript|nomulti|barrier, noKeys, sendBackup,
			"Sends a backup of the whole cluster to redis-cli --rdb.").withCategories(administrative),
		define("slowlog|get [count]", -2, loading|stale|barrier, noKeys, slowLogGet,
			"Returns the latest slow commands of this node.").withCategories(administrative),
		define("slowlog|len", 2, loading|stale|barrier, noKeys, slowLogLen,
			"Returns the number of entries in this node's slow log.").withCategories(administrative),
		define("slowlog|reset", 2, loading|stale|barrier, noKeys, slowLogReset,
			"Clears this node's slow log.").withCategories(administrative),
	)
}

// clusterCommands lists the commands of Redis Cluster clients.
func clusterCommands() []*command {
	const fast = redis.Fast
	noKeys := redis.KeySpec{}
	return inGroup("cluster",
		define("readonly", 1, fast|loading|stale, noKeys, readOnly,
			"Serves reads for slots that another node leads, instead of replying MOVED.").withCategories(category.Connection),
		define("readwrite", 1, fast|loading|stale, noKeys, readWrite,
			"Reverts READONLY.").withCategories(category.Connection),
		define("asking", 1, fast, noKeys, asking,
			"Serves the next command instead of replying MOVED.").withCategories(category.Connection),
		define("cluster|info", 2, loading|stale, noKeys, clusterInfo,
			"Returns information about the cluster."),
		define("cluster|keyslot key", 3, loading|stale, noKeys, clusterKeySlot,
			"Returns the slot of a key."),
		define("cluster|myid", 2, loading|stale, noKeys, clusterMyID,
			"Returns the ID of this node."),
		define("cluster|myshardid", 2, loading|stale, noKeys, clusterMyShardID,
			"Returns the ID of this node's shard."),
		define("cluster|nodes", 2, loading|stale, noKeys, clusterNodes,
			"Lists the nodes and the slots that they lead."),
		define("cluster|replicas node-id", 3, loading|stale, noKeys, clusterReplicas,
			"Lists the replicas of a master.").withCategories(administrative),
		define("cluster|slaves node-id", 3, loading|stale, noKeys, clusterReplicas,
			"Lists the replicas of a master.").withCategories(administrative),
		define("cluster|shards", 2, loading|stale, noKeys, clusterShards,
			"Lists the nodes and the slots that they lead, as maps."),
		define("cluster|slots", 2, loading|stale, noKeys, clusterSlots,
			"Lists slot ranges and the nodes that lead them."),
	)
}

// define returns a row of the table. Its syntax is the name, followed by the usage.
func define(syntax string, arity int, flags redis.Flags, keys redis.KeySpec, run func(*request), summary string) *command {
	name, usage, _ := strings.Cut(syntax, " ")
	return &command{
		Command: redis.Command{Name: name, Usage: usage, Arity: arity, Flags: flags, Keys: keys, Summary: summary},
		run:     run,
	}
}

// administrative holds the categories of Redis's administrative commands.
const administrative = category.Admin | category.Dangerous

// withCategories gives a row categories instead of its group's category.
func (c *command) withCategories(categories category.Mask) *command {
	c.Categories = categories
	return c
}

// withAccess states what a row with keys does with them.
func (c *command) withAccess(access redis.Access) *command {
	c.Access = access
	return c
}

func inGroup(group string, commands ...*command) []*command {
	for _, c := range commands {
		c.Group = group
	}
	return commands
}

const (
	noFiles            = "every write is on disk before it is acknowledged, and 'understudy backup' saves an RDB file"
	noSentinelSettings = "the cluster monitors only itself; use 'understudy settings' and the flags of 'understudy serve'"
)

// refusals explain why some Redis commands are not in the table. A container stands for all its subcommands that are
// not in the table.
var refusals = []struct{ reason, names string }{
	{"modules are not supported; use EVAL or FCALL", "module"},
	{"scripts cannot be debugged", "script|debug"},
	{"a node does not connect to other servers; use DUMP and RESTORE, or understudy backup", "migrate"},
	{noFiles, "save bgsave bgrewriteaof"},
	{"use the understudy binary to manage nodes and replicas", "shutdown failover replicaof slaveof psync " +
		"config|rewrite cluster|meet cluster|forget cluster|failover cluster|replicate cluster|reset cluster|setslot"},
	{noSentinelSettings, "sentinel|monitor sentinel|remove sentinel|set"},
	{"this Redis command is not supported", "debug memory|doctor sentinel|debug sentinel|info-cache sentinel|simulate-failure"},
}
