package resp

import (
	"bytes"
	"context"
	"fmt"

	"github.com/understudy-kv/understudy/kv/internal/access/category"
	"github.com/understudy-kv/understudy/kv/internal/data/rdb"
	"github.com/understudy-kv/understudy/kv/internal/level"
	"github.com/understudy-kv/understudy/kv/internal/scripting/functions"
	"github.com/understudy-kv/understudy/kv/internal/scripting/librarymemory"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
)

// The stores hold the function libraries, and the front end keeps no copy of them.

func functionCommands() []*command {
	const calls, usage = redis.NoScript | stale | script, " function numkeys [key [key ...]] [arg [arg ...]]"
	const reads, changes = redis.NoScript | barrier | stored, redis.NoScript | barrier | redis.Write
	const writing = category.Scripting | category.Write
	keys, noKeys := redis.KeySpec{CountAt: 2}, redis.KeySpec{}
	return inGroup("scripting",
		define("fcall"+usage, -3, calls, keys, callFunction,
			"Calls a function atomically.").withAccess(redis.Reads|redis.Updates),
		define("fcall_ro"+usage, -3, calls|redis.ReadOnly, keys, callFunction,
			"Calls a function that only reads.").withAccess(redis.Reads),
		define("function|load [REPLACE] function-code", -3, changes|redis.DenyOOM, noKeys, functionLoad,
			"Adds a library to the cluster and returns its name.").withCategories(writing),
		define("function|delete library-name", 3, changes, noKeys, functionDelete,
			"Removes a library.").withCategories(writing),
		define("function|flush [ASYNC | SYNC]", -2, changes, noKeys, functionFlush,
			"Removes all libraries.").withCategories(writing),
		define("function|restore serialized-value [FLUSH | APPEND | REPLACE]", -3, changes|redis.DenyOOM, noKeys, functionRestore,
			"Adds the libraries of a payload from FUNCTION DUMP.").withCategories(writing),
		define("function|dump", 2, reads, noKeys, functionDump,
			"Returns all libraries as a payload that Redis can restore."),
		define("function|list [LIBRARYNAME pattern] [WITHCODE]", -2, reads, noKeys, functionList,
			"Returns the libraries and their functions."),
		define("function|stats", 2, reads, noKeys, functionStats,
			"Returns the numbers of libraries and functions."),
		define("function|kill", 2, redis.NoScript, noKeys, func(r *request) { r.fail(notBusy) },
			"Replies NOTBUSY, because a function that exceeds its budget ends by itself."),
	)
}

// requireFunctions reports whether the cluster has functions, and otherwise fails the request.
func (r *request) requireFunctions() bool {
	if r.conn.awaitLevel(store.FidelityLevel) {
		return true
	}
	r.failUnsupported(fmt.Sprintf("ERR functions need feature level %d: %s", store.FidelityLevel, level.Remedy))
	return false
}

// FCALL and FCALL_RO
func callFunction(r *request) {
	if !r.requireFunctions() {
		return
	}
	t := &r.translation
	t.Ops = r.op[:0]
	if problem := t.TranslateFunction(r.args[1:], r.spec.Is(redis.ReadOnly), r.out.RESP3); problem != "" {
		r.fail(problem)
		return
	}
	r.submitTranslatedScript()
}

// changeLibraries answers a request with the reply of a change.
func (r *request) changeLibraries(change functions.Change) {
	if !r.requireFunctions() {
		return
	}
	config := &r.conn.server.config
	m := config.Store.Map()
	isClusterPort := r.conn.port == redisPort || r.conn.port == replicaPort
	change.Repeatable = isClusterPort && listsSeveralMasters(r.conn.server.slotMapOf(m))
	if change.Grows() && config.Directory != nil {
		change.MemoryLimit = librarymemory.Limit(context.Background(), m.Map, config.Directory)
	}
	r.slow, r.call.Partition = true, router.Everywhere
	r.op[0] = store.ChangeLibrariesOp(change)
	r.replyWithAll(r.op[:], func(w *reply.Writer, r *request) {
		if result := r.result(); len(result.Value) > 0 {
			w.Raw(result.Value)
		} else {
			w.Error(result.ErrorText())
		}
	})
}

// listsSeveralMasters reports whether a cluster client may send a change to more than one node. Even with one partition, CLUSTER NODES
// may list masters without slots.
func listsSeveralMasters(m slotMap) bool {
	if m.hasOneMaster {
		return false
	}
	if m.Placement().Span() > 1 {
		return true
	}
	paired, masters := pairReplicas(m), 0
	for _, member := range m.Members {
		if !member.Down && m.listsAsMaster(member, paired) {
			masters++
		}
	}
	return masters > 1
}

// FUNCTION LOAD [REPLACE] function-code
func functionLoad(r *request) {
	last := len(r.args) - 1
	change := functions.Change{Action: functions.Load, Argument: r.args[last]}
	for _, option := range r.args[2:last] {
		if !redis.EqualFold(option, "replace") {
			r.fail("ERR Unknown option given: " + truncate(option))
			return
		}
		change.Policy = functions.Replace
	}
	if err := functions.CheckLength(change.Argument); err != nil {
		r.fail(err.Error())
		return
	}
	r.changeLibraries(change)
}

// FUNCTION DELETE library-name
func functionDelete(r *request) {
	r.changeLibraries(functions.Change{Action: functions.Delete, Argument: r.args[2]})
}

// FUNCTION FLUSH [ASYNC | SYNC]
func functionFlush(r *request) {
	switch {
	case len(r.args) > 3:
		r.fail(r.subcommandSyntaxError())
	case !isFlushMode(r.args[2:]):
		r.fail("ERR FUNCTION FLUSH only supports SYNC|ASYNC option")
	case !r.conn.mayHaveLibraries():
		r.out.OK()
	default:
		r.changeLibraries(functions.Change{Action: functions.Flush})
	}
}

// FUNCTION RESTORE serialized-value [FLUSH | APPEND | REPLACE]
func functionRestore(r *request) {
	change := functions.Change{Action: functions.Restore, Argument: r.args[2]}
	switch {
	case len(r.args) > 4:
		r.fail(r.subcommandSyntaxError())
		return
	case len(r.args) == 3 || redis.EqualFold(r.args[3], "append"):
	case redis.EqualFold(r.args[3], "replace"):
		change.Policy = functions.Replace
	case redis.EqualFold(r.args[3], "flush"):
		change.Policy = functions.ReplaceAll
	default:
		r.fail("ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.")
		return
	}
	r.changeLibraries(change)
}

// mayHaveLibraries reports false if the cluster is below the level of functions. It does not wait for that level.
func (c *conn) mayHaveLibraries() bool {
	return c.server.config.Store.Map().Level >= store.FidelityLevel
}

// describeLibraries answers a request with a description of the cluster's libraries.
func (r *request) describeLibraries(describe func(*functions.Set, *reply.Writer)) {
	if !r.conn.mayHaveLibraries() {
		describe(&functions.Set{}, &r.out)
		return
	}
	r.op[0], r.slow = store.GetLibrariesOp(true), true
	r.replyWithAll(r.op[:], func(w *reply.Writer, r *request) {
		result := r.result()
		switch libraries, err := functions.Decode(result.EncodedLibraries(), &functions.Set{}); {
		case result.Code != store.OK:
			w.Error(result.ErrorText())
		case err != nil:
			w.Error("ERR " + err.Error())
		default:
			describe(&libraries, w)
		}
	})
	r.call.Linearizable = true
}

// FUNCTION DUMP
func functionDump(r *request) {
	r.describeLibraries(func(libraries *functions.Set, w *reply.Writer) { w.Bulk(rdb.FunctionsPayload(libraries.Texts())) })
}

// FUNCTION LIST [LIBRARYNAME pattern] [WITHCODE]
func functionList(r *request) {
	pattern, hasPattern, withCode := []byte("*"), false, false
	for i := 2; i < len(r.args); i++ {
		switch {
		case !withCode && redis.EqualFold(r.args[i], "withcode"):
			withCode = true
		case hasPattern || !redis.EqualFold(r.args[i], "libraryname"):
			r.fail("ERR Unknown argument " + truncate(r.args[i]))
			return
		case i == len(r.args)-1:
			r.fail("ERR library name argument was not given")
			return
		default:
			i++
			pattern, hasPattern = bytes.Clone(r.args[i]), true
		}
	}
	if problem := checkLengths("pattern", [][]byte{pattern}, store.MaxPatternBytes); problem != "" {
		r.fail(problem)
		return
	}
	r.describeLibraries(func(libraries *functions.Set, w *reply.Writer) { libraries.List(w, pattern, withCode) })
}

// FUNCTION STATS
func functionStats(r *request) { r.describeLibraries((*functions.Set).Stats) }
