package report

import (
	"strings"

	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
)

// redisNames has the Redis commands that correspond to typed operations.
var redisNames = map[store.Kind]string{
	store.Get: "GET", store.Exists: "EXISTS", store.Length: "STRLEN", store.Size: "DBSIZE", store.Scan: "SCAN", store.Put: "SET", store.PutExpiring: "SET",
	store.Delete: "DEL", store.Add: "INCRBY", store.Append: "APPEND", store.Range: "GETRANGE", store.Overwrite: "SETRANGE", store.Require: "WATCH",
	store.Clear: "FLUSHALL", store.RandomKey: "RANDOMKEY", store.Swap: "SWAPDB", store.Eval: "EVAL", store.EvalReadOnly: "EVAL_RO",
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

func describeOp(o store.Op) string {
	name, hasName := redisNames[o.Kind]
	switch {
	case o.Kind == store.Begin:
		return "MULTI"
	case o.Kind == store.Clear && o.OnlyDB:
		name = "FLUSHDB"
	case o.Kind == store.Do && o.Validate() == nil:
		name, o.Args = strings.ToUpper(string(o.Args[0])), o.Args[1:]
	case !hasName:
		return o.String()
	}
	return name + strings.TrimPrefix(o.String(), o.Kind.String())
}
