package store

import (
	"slices"
	"strconv"

	"github.com/understudy-kv/understudy/kv/internal/access/category"
	"github.com/understudy-kv/understudy/kv/redis"
)

// Permissions name Redis commands, but several commands become the same typed operation, as SET and MSET do. A user's client
// therefore names the command in the operation. That name is only a claim, and counts only if the command could do the same.
//
// Each key of MGET, MSET, DEL, UNLINK, EXISTS, TOUCH and WATCH is checked by itself. Unlike at the ports for Redis clients, the keys
// of one such command may therefore match different selectors.

// As returns o with the name, in lowercase, of the Redis command whose permission a user needs for it. Only users send the name.
func (o Op) As(command string) Op {
	switch o.Kind {
	case Do:
	case Scan:
		o.Value = []byte(command)
	default:
		o.Match = []byte(command)
	}
	return o
}

// commandName is the inverse of [Op.As].
func (o *Op) commandName() []byte {
	if o.Kind == Scan {
		return o.Value
	}
	return o.Match
}

// commandsOfKind lists the commands for which an operation may stand. Without a name, it stands for the first that fits.
var commandsOfKind = [1 << 8][]string{
	Get:          {"get", "mget"},
	Range:        {"getrange", "substr", "get"},
	Length:       {"strlen", "setrange"},
	Exists:       {"touch", "exists", "type", "watch"},
	Put:          {"set", "mset", "setnx", "getset", "cas"},
	PutExpiring:  {"set", "setex", "psetex"},
	WriteDraft:   {"set"},
	DropDraft:    {"set"},
	Delete:       {"del", "unlink", "getdel"},
	Add:          {"incrby", "decrby", "incr", "decr"},
	Append:       {"append"},
	Overwrite:    {"setrange"},
	Size:         {"dbsize"},
	Scan:         {"scan", "keys"},
	RandomKey:    {"randomkey"},
	Clear:        {"flushdb", "flushall"},
	Begin:        {"multi"},
	Eval:         {"eval"},
	EvalReadOnly: {"eval_ro", "eval"},
}

// rowFor returns the command with the given name, or nil if o does something that the command cannot do.
func (o *Op) rowFor(name []byte) *redis.Command {
	for _, command := range commandsOfKind[o.Kind] {
		if (len(name) == 0 || string(name) == command) && o.fits(command) {
			return rowOf(command)
		}
	}
	return nil
}

// fits reports whether one of the commands of o's kind has the options of o.
func (o *Op) fits(command string) bool {
	switch command {
	case "mset", "getset", "setex", "psetex":
		return o.If == Always && !o.KeepTTL
	case "setnx":
		return o.If == IfAbsent
	case "cas":
		return o.If == IfValue && !o.KeepTTL
	case "incr":
		return o.Delta == 1
	case "decr":
		return o.Delta == -1
	case "exists", "type", "watch":
		return o.Delta != forTouch
	case "flushdb":
		return o.OnlyDB
	}
	return true
}

// revealsMoreThan reports whether o returns or compares a value, although its command does not.
func (o *Op) revealsMoreThan(row *redis.Command) bool {
	switch row.Name {
	case "set", "getset", "getdel":
		return false
	case "cas":
		return o.ReturnOld
	}
	return o.ReturnOld || o.If == IfValue
}

// argsFor returns the arguments of a command that matter for permissions. The name and the values are left empty.
func (o *Op) argsFor(row *redis.Command) [][]byte {
	switch {
	case o.IsScript():
		keys := o.ScriptKeys()
		return slices.Concat([][]byte{nil, nil, strconv.AppendInt(nil, int64(len(keys)), 10)}, keys)
	case row.Name == "keys":
		return [][]byte{nil, o.Match}
	case row.Keys.First == 0:
		return [][]byte{nil}
	}
	args := make([][]byte, max(row.Arity, -row.Arity))
	args[1] = o.Key
	if row.Name == "set" && (o.ReturnOld || o.If == IfValue) {
		args = append(args, []byte("get"))
	}
	return args
}

func rowOf(name string) *redis.Command { return rowsByName[name] }

// rowsByName also has the commands that the Redis port answers itself. A test compares their permissions with that port's.
var rowsByName map[string]*redis.Command

// indexRows is called at startup, once scriptCommands is complete.
func indexRows() map[string]*redis.Command {
	scriptKeys := redis.KeySpec{CountAt: 2}
	rows := map[string]*redis.Command{}
	for _, row := range slices.Concat(redis.Table(), []*redis.Command{
		{Name: "randomkey", Flags: redis.ReadOnly, Categories: category.Keyspace},
		{Name: "multi", Flags: redis.Fast, Categories: category.Transaction},
		{Name: "exec", Categories: category.Transaction},
		{
			Name: "watch", Arity: -2, Flags: redis.Fast, Categories: category.Transaction,
			Keys: redis.KeySpec{First: 1, Last: -1, Step: 1}, Access: redis.Inspects,
		},
		{Name: "eval", Categories: category.Scripting, Keys: scriptKeys},
		{Name: "eval_ro", Categories: category.Scripting, Keys: scriptKeys, Access: redis.Reads},
	}) {
		rows[row.Name] = row
	}
	for _, c := range scriptCommands {
		rows[c.Name] = &c.Command
	}
	return rows
}
