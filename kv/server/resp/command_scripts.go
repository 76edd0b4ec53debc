package resp

import (
	"bytes"
	"fmt"
	"strings"
	"sync"

	"github.com/understudy-kv/understudy/kv/internal/scripting/lua"
	"github.com/understudy-kv/understudy/kv/internal/scripting/scriptcache"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
)

// The front end resolves every hash to its text before it submits a script, because a NOSCRIPT in the middle of a
// transaction or pipeline is too late for the client. It remembers the texts that it has seen, and otherwise asks the
// stores. SCRIPT LOAD keeps a text in partition 0, where all nodes find it.

// frontScriptBytes limits the texts that a front end remembers, unless its memory budget allows less.
const frontScriptBytes = 16 << 20

const (
	noScript = "NOSCRIPT No matching script. Please use EVAL."
	notBusy  = "NOTBUSY No scripts in execution right now."
)

func scriptCommands() []*command {
	const flags, usage = redis.NoScript | stale | script, " numkeys [key [key ...]] [arg [arg ...]]"
	const manages = redis.NoScript | barrier
	keys, noKeys := redis.KeySpec{CountAt: 2}, redis.KeySpec{}
	return inGroup("scripting",
		define("eval script"+usage, -3, flags, keys, runScript,
			"Runs a Lua script atomically.").withAccess(redis.Reads|redis.Updates),
		define("evalsha sha1"+usage, -3, flags, keys, runScript,
			"Runs a Lua script, given its hash.").withAccess(redis.Reads|redis.Updates),
		define("eval_ro script"+usage, -3, flags|redis.ReadOnly, keys, runScript,
			"Runs a Lua script that only reads.").withAccess(redis.Reads),
		define("evalsha_ro sha1"+usage, -3, flags|redis.ReadOnly, keys, runScript,
			"Runs a Lua script that only reads, given its hash.").withAccess(redis.Reads),
		define("script|load script", 3, manages|stale, noKeys, scriptLoad,
			"Stores a script for all nodes and returns its hash."),
		define("script|exists sha1 [sha1 ...]", -3, manages, noKeys, scriptExists,
			"Reports which of the scripts are known."),
		define("script|flush [ASYNC | SYNC]", -2, manages, noKeys, scriptFlush,
			"Removes all scripts from the partitions and from this node's cache."),
		define("script|kill", 2, redis.NoScript, noKeys, func(r *request) { r.fail(notBusy) },
			"Replies NOTBUSY, because a script that exceeds its budget ends by itself."),
	)
}

// knownScripts are the scripts that a front end has seen. They all compile.
type knownScripts struct {
	mu       sync.Mutex
	cache    scriptcache.Cache[*store.Script]
	maxBytes int
}

func (k *knownScripts) size() int {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.cache.Bytes()
}

func (k *knownScripts) find(hash []byte) *store.Script {
	k.mu.Lock()
	defer k.mu.Unlock()
	s, _ := k.cache.Use(hash)
	return s
}

// learn returns the script with a text, or the error if that does not compile.
func (k *knownScripts) learn(text []byte) (s *store.Script, problem string) {
	if s = k.find([]byte(lua.Hash(text))); s != nil {
		return s, ""
	}
	if _, err := lua.Compile(text, lua.SecondEdition, nil); err != nil {
		return nil, err.Error()
	}
	s = store.NewScript(text)
	k.mu.Lock()
	defer k.mu.Unlock()
	k.cache.Add(s.Hash(), s, len(text))
	k.cache.Trim(k.maxBytes)
	return s, ""
}

func (k *knownScripts) flush() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.cache.Trim(0)
}

// describe writes the fields of INFO.
func (k *knownScripts) describe(b *strings.Builder) {
	k.mu.Lock()
	defer k.mu.Unlock()
	fmt.Fprintf(b, "used_memory_scripts:%d\r\nnumber_of_cached_scripts:%d\r\n", k.cache.Bytes(), k.cache.Len())
}

// EVAL, EVALSHA and their read-only forms.
func runScript(r *request) {
	var s *store.Script
	var problem string
	if strings.HasPrefix(r.spec.Name, "evalsha") {
		s, problem = r.findScript(r.args[1])
	} else {
		s, problem = r.conn.server.scripts.learn(r.args[1])
	}
	if problem != "" {
		r.fail(problem)
		return
	}
	r.submitScript(s, r.args[2:])
}

// submitScript answers a request with the reply of a script. The arguments begin with the number of keys.
func (r *request) submitScript(s *store.Script, args [][]byte) {
	t := &r.translation
	t.Ops = r.op[:0]
	if problem := t.TranslateScript(s, args, r.spec.Is(redis.ReadOnly), r.out.RESP3); problem != "" {
		r.fail(problem)
		return
	}
	if s.MayCountSubscribers() {
		r.conn.addCensus(&t.Ops[0])
	}
	if sections := s.InfoSections(); sections != nil && r.conn.server.config.Store.Map().Level >= store.FidelityLevel {
		t.Ops[0].SetInfo(r.conn.scriptInfo(sections))
	}
	r.submitTranslatedScript()
}

// submitTranslatedScript answers a request whose translation is a script or the call of a function.
func (r *request) submitTranslatedScript() {
	t := &r.translation
	store.SetDB(t.Ops, r.db)
	r.conn.markOwnWrites(t.Ops)
	t.Ops[0].ListCalls = r.spec.Is(script) && r.conn.server.monitorsScripts()
	r.slow = true
	r.replyWithAll(t.Ops, renderScript)
	r.conn.attachRules(r)
	r.watchFlushes()
}

// findScript returns the script that has a hash, or the error. If this node does not know the script, the connection
// waits for partition 0 and for the partition of the request's keys, where another node may have run it.
func (r *request) findScript(hash []byte) (s *store.Script, problem string) {
	server := r.conn.server
	if s = server.scripts.find(hash); s != nil {
		return s, ""
	}
	if len(hash) != len(lua.Hash(nil)) {
		return nil, noScript
	}
	hash = bytes.ToLower(hash)
	if s = server.scripts.find(hash); s != nil {
		return s, ""
	}
	partitions := []int{0}
	for key := range r.spec.Keys.In(r.args) {
		if p := server.config.Store.Map().Locate(key); p != 0 {
			partitions = append(partitions, p)
		}
		break
	}
	calls, problem := r.runInPartitions(store.FindScriptOp(hash), partitions...)
	for _, call := range calls {
		if call.Err == nil && call.Results[0].Code == store.OK {
			return server.scripts.learn(call.Results[0].Value)
		}
		if call.Err == nil {
			problem = noScript // EVAL will work, even if the other partition is down
		}
	}
	return nil, problem
}

// runInPartitions runs an operation in some partitions and waits for it. It returns the first error.
func (r *request) runInPartitions(op store.Op, partitions ...int) (calls []*router.Call, problem string) {
	for _, p := range partitions {
		calls = append(calls, &router.Call{Ops: []store.Op{op}, Partition: p, Linearizable: true})
	}
	if !r.conn.awaitAll(calls) {
		return nil, "ERR the connection is closed"
	}
	for _, call := range calls {
		if call.Err != nil {
			return calls, r.explainAwaited(call.Err)
		}
		if code := call.Results[0].Code; code == store.DiskFull {
			return calls, store.ErrorText(code)
		}
	}
	return calls, ""
}

// SCRIPT LOAD script
func scriptLoad(r *request) {
	s, problem := r.conn.server.scripts.learn(r.args[2])
	if problem == "" {
		_, problem = r.runInPartitions(store.Op{Kind: store.LoadScript, Value: r.args[2]}, 0)
	}
	if problem != "" {
		r.fail(problem)
		return
	}
	r.conn.noteScript(s.Hash())
	r.out.Text(s.Hash())
}

// foreseeLoad lets the later commands of a transaction find the script of a queued SCRIPT LOAD.
func (r *request) foreseeLoad() {
	if r.spec.Name == "script|load" {
		r.conn.server.scripts.learn(r.args[2])
	}
}

// SCRIPT EXISTS sha1 [sha1 ...]
func scriptExists(r *request) {
	r.out.Array(len(r.args) - 2)
	for _, hash := range r.args[2:] {
		r.conn.noteScript(string(hash))
		s, problem := r.findScript(hash)
		if s == nil && problem != noScript {
			r.out.Buf = r.out.Buf[:0]
			r.fail(problem)
			return
		}
		r.out.Boolean(s != nil)
	}
}

// SCRIPT FLUSH [ASYNC | SYNC]
func scriptFlush(r *request) {
	if !isFlushMode(r.args[2:]) {
		r.fail("ERR SCRIPT FLUSH only support SYNC|ASYNC option")
		return
	}
	partitions := make([]int, max(len(r.conn.server.config.Store.Map().Owners), 1))
	for p := range partitions {
		partitions[p] = p
	}
	_, problem := r.runInPartitions(store.Op{Kind: store.FlushScripts}, partitions...)
	r.conn.server.scripts.flush()
	r.okUnless(problem)
}
