package resp

import (
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/kv/internal/acl"
)

// writeKinds says how commands change their keys, unless they update a part of the value.
var writeKinds = []struct{ mode, change, commands string }{
	{"OW", "insert", "msetnx setnx renamenx"},
	{"OW", "update", `set mset msetex psetex setex restore restore-asking rename copy sort bitop georadius georadiusbymember
		geosearchstore sdiffstore sinterstore sunionstore zdiffstore zinterstore zrangestore zunionstore`},
	{"RM", "delete", "del unlink"},
	{"RW", "delete", `blmpop blpop brpop bzmpop bzpopmax bzpopmin getdel hgetdel lmpop lpop rpop spop zmpop zpopmax zpopmin
		delex delifeq hdel lrem ltrim srem xautoclaim xdel xgroup|delconsumer xgroup|destroy xtrim
		zrem zremrangebylex zremrangebyrank zremrangebyscore`},
	{"RW", "insert", `append hsetnx linsert lpush lpushx pfadd pfmerge rpush rpushx sadd xgroup|create xgroup|createconsumer
		blmove brpoplpush lmove rpoplpush smove`},
}

// COMMAND GETKEYSANDFLAGS command [arg ...]
func commandGetKeysAndFlags(r *request) {
	r.listKeysOf(func(key []byte, access acl.Access) {
		r.out.Array(2)
		r.out.Bulk(key)
		r.encodeNames(keyFlags(lookup(r.args[2:]), r.args[2:], access))
	})
}

// keyFlags returns Redis's flags for a key to which a command has the given access.
func keyFlags(c *command, args [][]byte, access acl.Access) []string {
	mode, change := "RW", "update"
	for _, kind := range writeKinds {
		if slices.Contains(strings.Fields(kind.commands), c.Name) {
			mode, change = kind.mode, kind.change
		}
	}
	switch _, others := acl.KeyAccess(&c.Command, args); {
	case access == 0:
		return []string{"RO"}
	case access == acl.Read:
		return []string{"RO", "access"}
	case access == acl.Write:
		return []string{mode, change}
	case others == acl.Write: // the source of a move
		return []string{"RW", "access", "delete"}
	}
	return []string{"RW", "access", change}
}
