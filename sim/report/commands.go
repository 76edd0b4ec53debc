package report

import (
	"strings"

	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/kv/router"
)

// redisNames has the Redis commands that correspond to typed operations.
var redisNames = map[kv.Kind]string{
	kv.Get: "GET", kv.Exists: "EXISTS", kv.Length: "STRLEN", kv.Size: "DBSIZE", kv.Scan: "SCAN", kv.Put: "SET", kv.PutExpiring: "SET",
	kv.Delete: "DEL", kv.Add: "INCRBY", kv.Append: "APPEND", kv.Range: "GETRANGE", kv.Overwrite: "SETRANGE", kv.Require: "WATCH",
	kv.Clear: "FLUSHALL", kv.RandomKey: "RANDOMKEY", kv.Swap: "SWAPDB", kv.Eval: "EVAL", kv.EvalReadOnly: "EVAL_RO",
}

// describeCall is like [router.Call.String], but uses the names of Redis commands.
func describeCall(c *router.Call) string {
	texts := make([]string, len(c.Ops))
	for i, o := range c.Ops {
		texts[i] = describeOp(o)
	}
	if c.Session != nil {
		return strings.Join(texts, ", ") + " in a session"
	}
	return strings.Join(texts, ", ")
}

func describeOp(o kv.Op) string {
	name, hasName := redisNames[o.Kind]
	switch {
	case o.Kind == kv.Begin:
		return "MULTI"
	case o.Kind == kv.Clear && o.OnlyDB:
		name = "FLUSHDB"
	case o.Kind == kv.Do && o.Validate() == nil:
		name, o.Args = strings.ToUpper(string(o.Args[0])), o.Args[1:]
	case !hasName:
		return o.String()
	}
	return name + strings.TrimPrefix(o.String(), o.Kind.String())
}
