package redis

import (
	"slices"

	"github.com/understudy-kv/understudy/kv/internal/level"
)

// typedCommands become typed operations of the store, in package store. With very many keys, those that have a run
// function are evaluated here instead, which takes a tenth of the memory.
var typedCommands = []*Command{
	{Name: "get", Level: level.First, Group: "string", Arity: 2, Flags: Typed | ReadOnly | Fast,
		Keys: oneKey, Access: Reads,
		Usage: "key", Summary: "Returns the value of a key."},
	{Name: "set", Level: level.First, Group: "string", Arity: -3, Flags: Typed | Write | DenyOOM,
		Keys: oneKey, Access: ReplacesKey, accessWith: setAccess,
		Usage: "key value [NX | XX | IFEQ value] [GET] " +
			"[EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds | KEEPTTL]",
		Summary: "Sets the value of a key. NX requires that the key is absent, XX that it exists, and IFEQ that it has a value."},
	{Name: "setnx", Level: level.First, Group: "string", Arity: 3, Flags: Typed | Write | DenyOOM | Fast,
		Keys: oneKey, Access: CreatesKey,
		Usage: "key value", Summary: "Sets the value of a key only if it is absent."},
	{Name: "getset", Level: level.First, Group: "string", Arity: 3, Flags: Typed | Write | DenyOOM | Fast,
		Keys: oneKey, Access: Reads | Updates,
		Usage: "key value", Summary: "Sets the value of a key and returns the previous value."},
	{Name: "getdel", Level: level.First, Group: "string", Arity: 2, Flags: Typed | Write | Fast,
		Keys: oneKey, Access: Reads | Deletes,
		Usage: "key", Summary: "Deletes a key and returns its value."},
	{Name: "cas", Level: level.First, Group: "string", Arity: 4, Flags: Typed | Write | DenyOOM | Fast,
		Keys: oneKey, Access: Reads | Updates,
		Usage: "key old new", Summary: "Sets a key to new only if its value is old. Returns 1 if it did, and 0 otherwise."},
	{Name: "mget", Level: level.First, DoLevel: level.Large, Group: "string", Arity: -2, Flags: Typed | ReadOnly | Fast | Splittable,
		Keys: allKeys, Access: Reads, run: mget,
		Usage: "key [key ...]", Summary: "Returns the values of several keys."},
	{Name: "mset", Level: level.First, DoLevel: level.Types, Group: "string", Arity: -3, Flags: Typed | Write | DenyOOM,
		Keys: keysWithValues, Access: ReplacesKey, run: mset, remote: remoteMset,
		Usage: "key value [key value ...]", Summary: "Sets the values of several keys atomically."},
	{Name: "append", Level: level.First, Group: "string", Arity: 3, Flags: Typed | Write | DenyOOM | Fast,
		Keys: oneKey, Access: Inserts,
		Usage: "key value", Summary: "Appends to the value of a key."},
	{Name: "strlen", Level: level.First, Group: "string", Arity: 2, Flags: Typed | ReadOnly | Fast,
		Keys: oneKey, Access: Inspects,
		Usage: "key", Summary: "Returns the length of a value."},
	{Name: "getrange", Level: level.First, Group: "string", Arity: 4, Flags: Typed | ReadOnly,
		Keys: oneKey, Access: Reads,
		Usage: "key start end", Summary: "Returns a part of a value, including both ends."},
	{Name: "substr", Level: level.First, Group: "string", Arity: 4, Flags: Typed | ReadOnly,
		Keys: oneKey, Access: Reads,
		Usage: "key start end", Summary: "Is an alias of GETRANGE."},
	{Name: "setrange", Level: level.First, Group: "string", Arity: 4, Flags: Typed | Write | DenyOOM,
		Keys: oneKey, Access: Updates,
		Usage: "key offset value", Summary: "Overwrites a part of a value, and fills any gap before it with zeros."},
	{Name: "incr", Level: level.First, Group: "string", Arity: 2, Flags: Typed | Write | DenyOOM | Fast,
		Keys: oneKey, Access: Reads | Updates,
		Usage: "key", Summary: "Increments the integer at a key by one."},
	{Name: "decr", Level: level.First, Group: "string", Arity: 2, Flags: Typed | Write | DenyOOM | Fast,
		Keys: oneKey, Access: Reads | Updates,
		Usage: "key", Summary: "Decrements the integer at a key by one."},
	{Name: "incrby", Level: level.First, Group: "string", Arity: 3, Flags: Typed | Write | DenyOOM | Fast,
		Keys: oneKey, Access: Reads | Updates,
		Usage: "key increment", Summary: "Increments the integer at a key."},
	{Name: "decrby", Level: level.First, Group: "string", Arity: 3, Flags: Typed | Write | DenyOOM | Fast,
		Keys: oneKey, Access: Reads | Updates,
		Usage: "key decrement", Summary: "Decrements the integer at a key."},
	{Name: "setex", Level: level.Types, Group: "string", Arity: 4, Flags: Typed | Write | DenyOOM,
		Keys: oneKey, Access: ReplacesKey,
		Usage: "key seconds value", Summary: "Sets the value of a key with a TTL in seconds."},
	{Name: "psetex", Level: level.Types, Group: "string", Arity: 4, Flags: Typed | Write | DenyOOM,
		Keys: oneKey, Access: ReplacesKey,
		Usage: "key milliseconds value", Summary: "Sets the value of a key with a TTL in milliseconds."},

	{Name: "del", Level: level.First, DoLevel: level.Large, Group: "generic", Arity: -2, Flags: Typed | Write | Splittable,
		Keys: allKeys, Access: DeletesKey, run: del,
		Usage: "key [key ...]", Summary: "Deletes keys and returns how many existed."},
	{Name: "unlink", Level: level.First, Group: "generic", Arity: -2, Flags: Typed | Write | Fast | Splittable,
		Keys: allKeys, Access: DeletesKey,
		Usage: "key [key ...]", Summary: "Is an alias of DEL."},
	{Name: "exists", Level: level.First, DoLevel: level.Large, Group: "generic", Arity: -2, Flags: Typed | ReadOnly | Fast | Splittable,
		Keys: allKeys, Access: Inspects, run: exists,
		Usage: "key [key ...]", Summary: "Returns how many of the given keys exist."},
	{Name: "touch", Level: level.First, Group: "generic", Arity: -2, Flags: Typed | ReadOnly | Fast | Splittable,
		Keys: allKeys, Access: Inspects,
		Usage: "key [key ...]", Summary: "Is an alias of EXISTS, because access times are not recorded."},
	{Name: "type", Level: level.First, Group: "generic", Arity: 2, Flags: Typed | ReadOnly | Fast,
		Keys: oneKey, Access: Inspects,
		Usage: "key", Summary: "Returns the type of a value, or none."},
}

// setAccess returns the access of a SET with the option GET.
func setAccess(args [][]byte) Access {
	if slices.ContainsFunc(args[3:], func(arg []byte) bool { return EqualFold(arg, "get") }) {
		return Reads | Updates
	}
	return 0
}
