package acl

import (
	"slices"

	"github.com/understudy-kv/understudy/kv/redis"
)

// An Access is what a command does with a key, or what a key pattern permits. The zero value stands for commands that
// reveal only a key's existence, type or size. Any matching pattern permits those.
type Access uint8

// The kinds of access. A command needs Read only if it returns or copies data from the key.
const (
	Read Access = 1 << iota
	Write
	ReadWrite = Read | Write
)

// A keyUse is the access that a command needs to its first key, and to the others.
type keyUse struct{ first, others Access }

// keyUses lists the commands that do not follow the default, which is Read for read-only commands and ReadWrite for
// all others.
var keyUses = byCommand(map[keyUse]string{
	{0, 0}: "exists touch type strlen hlen llen scard zcard xlen hexists hstrlen sismember watch memory|usage " +
		"object|encoding object|freq object|idletime object|refcount",
	{Write, Write}: "set setnx setex psetex mset msetnx msetex hsetex delex delifeq append setrange del unlink restore restore-asking " +
		"expire pexpire expireat pexpireat persist " +
		"lpush rpush lpushx rpushx linsert lset lrem ltrim sadd srem hset hmset hsetnx hdel " +
		"hexpire hpexpire hexpireat hpexpireat hpersist zadd zrem zremrangebylex zremrangebyrank zremrangebyscore pfadd geoadd " +
		"xadd xdel xtrim xack xclaim xautoclaim xsetid xgroup|create xgroup|createconsumer xgroup|delconsumer xgroup|destroy xgroup|setid",
	{Write, Read}:      "bitop sdiffstore sinterstore sunionstore zdiffstore zinterstore zunionstore zrangestore geosearchstore",
	{Read, Write}:      "copy sort georadius georadiusbymember",
	{Read, Read}:       "xreadgroup pfdebug",
	{ReadWrite, Read}:  "pfmerge",
	{ReadWrite, Write}: "rename renamenx smove lmove blmove rpoplpush brpoplpush",
})

// KeyAccess returns the access that a command needs to its first key, and to its other keys. The arguments must fit the
// command's arity.
func KeyAccess(c *redis.Command, args [][]byte) (first, others Access) {
	switch use, listed := keyUses[c.Name]; {
	case c.Name == "set" && slices.ContainsFunc(args[3:], func(arg []byte) bool { return redis.EqualFold(arg, "get") }):
		return ReadWrite, ReadWrite
	case listed:
		return use.first, use.others
	case c.Is(redis.ReadOnly), c.Name == "bitfield" && onlyGets(args[2:]):
		return Read, Read
	}
	return ReadWrite, ReadWrite
}

// onlyGets reports whether the options of a BITFIELD command are well formed and change nothing.
func onlyGets(options [][]byte) bool {
	for len(options) > 0 {
		switch {
		case len(options) >= 3 && redis.EqualFold(options[0], "get"):
			options = options[3:]
		case len(options) >= 2 && redis.EqualFold(options[0], "overflow"):
			options = options[2:]
		default:
			return false
		}
	}
	return true
}

// channelsOf returns the channels that a command publishes or subscribes to, and whether they are patterns. Anyone may
// unsubscribe from anything.
func channelsOf(c *redis.Command, args [][]byte) (channels [][]byte, patterns bool) {
	switch c.Name {
	case "publish", "spublish":
		return args[1:2], false
	case "subscribe", "ssubscribe":
		return args[1:], false
	case "psubscribe":
		return args[1:], true
	}
	return nil, false
}
