package importer

import (
	"slices"

	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/store"
)

// A command is a write from the replication stream.
type command struct {
	db   int
	args [][]byte // the name is in lower case
	// keys are the keys that the command reads or writes. They are nil for a command that Understudy does not know.
	keys []dbKey
	ops  []store.Op
	// results holds the result of each operation, once the cluster has run them.
	results []store.Result
	// failed says that the cluster cannot run the command, or has answered it with an error.
	failed bool
	// keepsFieldTTLs marks an HSET that replaces an HSETEX KEEPTTL. The two have the same effect only if no field has a
	// deadline.
	keepsFieldTTLs bool
	// idempotent marks an XADD whose IDMP option was dropped, so the stream lacks its record for recognizing
	// duplicates.
	idempotent bool
}

// A dbKey is a key of a database. The database may be one that the cluster does not have.
type dbKey struct {
	db   int
	name string
}

func (c *command) is(names ...string) bool { return slices.Contains(names, string(c.args[0])) }

// isKeyless reports whether c changes whole databases.
func (c *command) isKeyless() bool { return c.is("flushall", "flushdb", "swapdb") }

// overwrites reports whether the effect of c is independent of what its keys held before.
func (c *command) overwrites() bool {
	return c.is("del", "unlink", "mset", "restore") || (c.is("set") && !c.hasOption(3, "keepttl"))
}

// isFailure reports whether a result shows that c has not had the effect that it had at the source. COPY and MOVE answer
// zero, not an error, for a key that was left out.
func (c *command) isFailure(r store.Result) bool {
	return r.Code != store.OK || (c.is("copy", "move") && string(r.Value) == ":0\r\n")
}

func (c *command) hasOption(from int, option string) bool {
	return hasWord(c.args[min(from, len(c.args)):], option)
}

func hasWord(args [][]byte, word string) bool {
	return slices.ContainsFunc(args, func(arg []byte) bool { return redis.EqualFold(arg, word) })
}

// appendTranslated appends the commands that have the effect of a replicated one.
//
// A master replicates a conditional write only if it has taken effect, so conditions are dropped. Common commands of
// servers after Redis 7.4 are expressed by older ones. All other unknown commands fail, and their keys are copied again.
func appendTranslated(commands []command, db int, args [][]byte) []command {
	add := func(name string, rest ...[][]byte) {
		commands = append(commands, translate(db, slices.Concat(append([][][]byte{words(name)}, rest...)...)))
	}
	switch name := string(args[0]); {
	case name == "ping", name == "publish", name == "spublish", name == "script", name == "pfcount": // they change no data
	case name == "function": // see [follower.applyFunctionCommands]
		commands = append(commands, command{db: db, args: args})
	case name == "set" && len(args) > 3:
		add("set", args[1:3], withoutOptions(args[3:], conditions))
	case name == "setnx", name == "getset":
		add("set", args[1:])
	case name == "setex" && len(args) == 4:
		add("set", args[1:2], args[3:], words("ex"), args[2:3])
	case name == "psetex" && len(args) == 4:
		add("set", args[1:2], args[3:], words("px"), args[2:3])
	case name == "msetnx":
		add("mset", args[1:])
	case name == "msetex" && counted(args[1:], 2) != nil:
		pairs := counted(args[1:], 2)
		for pair := range slices.Chunk(pairs, 2) {
			add("set", pair, withoutOptions(args[2+len(pairs):], conditions))
		}
	case name == "restore", name == "restore-asking":
		add("restore", args[1:], words("replace"))
	case name == "hgetdel" && len(args) > 4 && len(counted(args[3:], 1)) == len(args)-4:
		add("hdel", args[1:2], args[4:])
	case name == "hsetex":
		return appendHashSet(commands, db, args)
	case name == "xadd" && isIdempotent(args[1:]) && hasWord(args[1:], "*"):
		// Redis 8.8 replicates a duplicate without an ID, and leaves it to the replica to recognize it.
		commands = append(commands, command{db: db, args: args, failed: true})
	case (name == "xadd" || name == "xtrim") && len(args) > 2:
		rest := withoutOptions(args[2:], streamOptions)
		add(name, args[1:2], rest)
		commands[len(commands)-1].idempotent = isIdempotent(args[2:]) && !isIdempotent(rest)
	default:
		commands = append(commands, translate(db, args))
	}
	return commands
}

func isIdempotent(args [][]byte) bool { return hasWord(args, "idmp") || hasWord(args, "idmpauto") }

func words(texts ...string) [][]byte {
	args := make([][]byte, len(texts))
	for i, text := range texts {
		args[i] = []byte(text)
	}
	return args
}

// counted parses args[0] as a number of items with perItem arguments each, and returns those arguments. It returns nil
// if the number is invalid or the arguments are too few.
func counted(args [][]byte, perItem int) [][]byte {
	if len(args) > 0 {
		if n, ok := redis.ParseInt(args[0]); ok && n > 0 && n <= int64((len(args)-1)/perItem) {
			return args[1 : 1+int(n)*perItem]
		}
	}
	return nil
}

// An option is a keyword of a command with its number of arguments.
type option struct {
	name string
	args int
	keep bool
}

var (
	conditions = []option{
		{name: "nx"}, {name: "xx"}, {name: "get"}, {name: "fnx"}, {name: "fxx"},
		{name: "ifeq", args: 1}, {name: "ifne", args: 1}, {name: "ifdeq", args: 1}, {name: "ifdne", args: 1},
		{"ex", 1, true}, {"px", 1, true}, {"exat", 1, true}, {"pxat", 1, true}, {"keepttl", 0, true},
	}
	// A master replaces approximate trimming by exact trimming, but leaves LIMIT in place.
	streamOptions = []option{
		{name: "keepref"}, {name: "idmp", args: 2}, {name: "idmpauto", args: 1}, {name: "limit", args: 1},
		{"maxlen", 1, true}, {"minid", 1, true}, {"nomkstream", 0, true},
	}
)

// withoutOptions drops the leading options that are not to be kept. It stops at the first unknown word.
func withoutOptions(args [][]byte, known []option) (kept [][]byte) {
	for len(args) > 0 {
		i := slices.IndexFunc(known, func(o option) bool { return redis.EqualFold(args[0], o.name) })
		if i < 0 || len(args) <= known[i].args {
			break
		}
		n := 1 + known[i].args
		if known[i].keep && len(args) > 2 && string(args[1]) == "=" { // MAXLEN = 10
			n++
		}
		if known[i].keep {
			kept = append(kept, args[:n]...)
		}
		args = args[n:]
	}
	return append(kept, args...)
}

// appendHashSet translates HSETEX key [options] FIELDS n field value ... [options].
func appendHashSet(commands []command, db int, args [][]byte) []command {
	unknown := command{db: db, args: args, failed: true}
	if len(args) < 6 {
		return append(commands, unknown)
	}
	rest := withoutOptions(args[2:], conditions)
	at := slices.IndexFunc(rest, func(arg []byte) bool { return redis.EqualFold(arg, "fields") })
	pairs := counted(rest[at+1:], 2)
	if at < 0 || pairs == nil {
		return append(commands, unknown)
	}
	set := translate(db, slices.Concat(words("hset"), args[1:2], pairs))
	switch expiry := slices.Concat(rest[:at], withoutOptions(rest[at+2+len(pairs):], conditions)); {
	case len(expiry) == 0:
		return append(commands, set)
	case len(expiry) == 1 && redis.EqualFold(expiry[0], "keepttl"):
		set.keepsFieldTTLs = true
		return append(commands, set)
	case len(expiry) == 2 && redis.EqualFold(expiry[0], "pxat"):
		expire := [][]byte{[]byte("hpexpireat"), args[1], expiry[1], rest[at], rest[at+1]}
		for pair := range slices.Chunk(pairs, 2) {
			expire = append(expire, pair[0])
		}
		return append(commands, set, translate(db, expire))
	}
	return append(commands, unknown)
}

// translate finds the keys and the operations of a command.
func translate(db int, args [][]byte) command {
	c := command{db: db, args: args}
	if c.isKeyless() {
		c.translateKeyless()
		return c
	}
	row := redis.Find(args)
	// With a pattern, SORT is rejected before its destination is known.
	if row == nil || !row.Accepts(len(args)) || (c.is("sort") && (c.hasOption(2, "by") || c.hasOption(2, "get"))) {
		c.failed = true
		return c
	}
	for key := range row.Keys.In(args) {
		c.keys = append(c.keys, dbKey{db, string(key)})
	}
	switch {
	case c.is("move"):
		c.keys = append(c.keys, dbKey{database(args[2]), c.keys[0].name})
	case c.is("copy"):
		if i := slices.IndexFunc(args[3:], func(arg []byte) bool { return redis.EqualFold(arg, "db") }); i >= 0 && 4+i < len(args) {
			c.keys[1].db = database(args[4+i])
		}
	}
	var t store.Translation
	c.failed = db >= store.Databases || t.Translate(row, args, false) != ""
	for i := range t.Ops {
		t.Ops[i].DB = uint8(db)
		c.failed = c.failed || t.Ops[i].Validate() != nil
	}
	if !c.failed {
		c.ops = t.Ops
	}
	return c
}

// database parses the number of a database. The source has accepted it, so it is valid.
func database(arg []byte) int {
	n, _ := redis.ParseInt(arg)
	return int(max(n, 0))
}

func (c *command) translateKeyless() {
	switch {
	case c.is("flushall"):
		c.ops = []store.Op{{Kind: store.Clear}}
	case c.is("flushdb") && c.db < store.Databases:
		c.ops = []store.Op{{Kind: store.Clear, DB: uint8(c.db), OnlyDB: true}}
	case c.is("swapdb") && len(c.args) == 3:
		a, b := database(c.args[1]), database(c.args[2])
		if max(a, b) < store.Databases {
			c.ops = []store.Op{{Kind: store.Swap, DB: uint8(a), OtherDB: uint8(b)}}
		}
		c.failed = c.ops == nil && min(a, b) < store.Databases
	}
}
