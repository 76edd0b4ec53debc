package store

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/understudy-kv/understudy/kv/internal/access/category"
	"github.com/understudy-kv/understudy/kv/internal/data/removals"
	"github.com/understudy-kv/understudy/kv/internal/data/table"
	"github.com/understudy-kv/understudy/kv/internal/scripting/lua"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/ring"
)

// A scriptCommand is a command that the Redis port answers itself, in the form that scripts call. It depends only on
// replicated state.
type scriptCommand struct {
	redis.Command
	run func(r *scriptRun, args [][]byte, w *reply.Writer)
}

// scriptCommands is filled at startup, to avoid an initialization cycle.
var scriptCommands []*scriptCommand

func init() {
	const wholeKeyspace = category.Keyspace | category.Dangerous
	define := func(name string, level uint64, arity int, flags redis.Flags, in category.Mask, run func(*scriptRun, [][]byte, *reply.Writer)) {
		row := redis.Command{Name: name, Level: level, Arity: arity, Flags: flags, Categories: in}
		scriptCommands = append(scriptCommands, &scriptCommand{row, run})
	}
	define("time", ApplicationLevel, 1, redis.Fast, 0, (*scriptRun).time)
	define("ping", ApplicationLevel, -1, redis.Fast, category.Connection, (*scriptRun).ping)
	define("echo", ApplicationLevel, 2, redis.Fast, category.Connection, (*scriptRun).ping)
	define("select", ApplicationLevel, 2, redis.Fast, category.Connection, (*scriptRun).selectDB)
	define("keys", ApplicationLevel, 2, redis.ReadOnly, wholeKeyspace, (*scriptRun).keys)
	define("scan", ApplicationLevel, -2, redis.ReadOnly, category.Keyspace, (*scriptRun).scan)
	define("dbsize", ApplicationLevel, 1, redis.ReadOnly|redis.Fast, category.Keyspace, (*scriptRun).dbsize)
	define("flushdb", ApplicationLevel, -1, redis.Write, wholeKeyspace, (*scriptRun).flush)
	define("flushall", ApplicationLevel, -1, redis.Write, wholeKeyspace, (*scriptRun).flush)
	define("info", ApplicationLevel, -1, 0, category.Dangerous, (*scriptRun).info)
	define("pubsub", StandaloneLevel, -2, 0, 0, (*scriptRun).pubsub)
	rowsByName = indexRows()
}

// notInScripts names the other commands of the Redis port. RANDOMKEY depends on the layout of a replica's memory.
var notInScripts = strings.Fields(`acl asking auth client cluster command config debug discard eval eval_ro evalsha evalsha_ro
	exec fcall fcall_ro function hello latency memory monitor multi psubscribe pubsub punsubscribe quit randomkey readonly
	readwrite reset role save script shutdown slowlog ssubscribe subscribe sunsubscribe swapdb unsubscribe unwatch wait
	waitaof watch`)

// time answers TIME with the time of the log. Rate limiters use the result as a unique member of a sorted set, but
// many scripts share one entry. So each result is at least a microsecond after the last one, unless the clock has
// been set back.
func (r *scriptRun) time(_ [][]byte, w *reply.Writer) {
	const second = 1_000_000
	now := r.nextTime()
	w.Array(2)
	w.Text(strconv.FormatInt(now/second, 10))
	w.Text(strconv.FormatInt(now%second, 10))
}

func (r *scriptRun) ping(args [][]byte, w *reply.Writer) {
	switch len(args) {
	case 1:
		w.Status("PONG")
	case 2:
		w.Bulk(args[1])
	default:
		w.Error("ERR wrong number of arguments for 'ping' command")
	}
}

func (r *scriptRun) selectDB(args [][]byte, w *reply.Writer) {
	db, problem := redis.ParseDatabase(args[1])
	okUnless(w, problem)
	if problem == "" {
		r.db = db
	}
}

func (r *scriptRun) dbsize(_ [][]byte, w *reply.Writer) {
	r.mustOwnMatches(nil)
	r.runOps([]Op{{Kind: Size}})
	w.Integer(r.buffers.results[0].Number)
}

func (r *scriptRun) flush(args [][]byte, w *reply.Writer) {
	if len(args) > 2 || (len(args) == 2 && !isEither(args[1], "sync", "async")) {
		w.Error(redis.SyntaxError)
		return
	}
	r.mustOwnMatches(nil)
	r.charge(removals.Buckets * Databases)
	onlyDB := redis.EqualFold(args[0], "flushdb")
	problem := r.runOps([]Op{{Kind: Clear, OnlyDB: onlyDB}})
	okUnless(w, problem)
	switch {
	case problem != "" || r.store.level < AvailabilityLevel:
	case onlyDB:
		r.flushed |= 1 << r.db
	default:
		r.flushed = 1<<Databases - 1
	}
}

// mustOwnMatches ends the script unless all keys that match a pattern are in this partition. That takes a single
// partition, or a hash tag before the first wildcard. An answer for one partition would silently miss keys.
func (r *scriptRun) mustOwnMatches(pattern []byte) {
	prefix := []byte(redis.MatchPrefix(pattern))
	if l := r.store.Layout(); l.Changing() || (l.Count > 1 && len(ring.Tag(prefix)) == len(prefix)) {
		panic(scriptAbort{Elsewhere, fmt.Sprintf(scriptElsewhere, "keys")})
	}
	r.mustOwn(prefix)
	if r.store.locks.any() {
		r.awaitRelease()
	}
}

func (r *scriptRun) keys(args [][]byte, w *reply.Writer) {
	r.mustOwnMatches(args[1])
	filter := keyFilter{pattern: args[1], limit: maxScriptReplyBytes}
	if p := r.store.program; p != nil {
		writeKeys(w, p.allKeys(r, filter))
		return
	}
	keys, _ := r.matchingKeys(filter, "", new(scanProgress))
	writeKeys(w, keys)
}

// scan answers SCAN. If the key of a cursor has been deleted and forgotten, its partition is scanned again, which SCAN allows.
func (r *scriptRun) scan(args [][]byte, w *reply.Writer) {
	cursor, err := strconv.ParseUint(string(args[1]), 10, 64)
	filter, problem := parseKeyFilter(args[2:])
	if err != nil {
		problem = "ERR invalid cursor"
	}
	if problem != "" {
		w.Error(problem)
		return
	}
	r.mustOwnMatches(filter.pattern)
	var keys []string
	switch s := r.store; {
	case s.program != nil:
		keys, cursor = s.program.scan(r, filter, cursor)
	case s.level >= CorrectionLevel:
		keys, cursor = r.scanPartition(filter, cursor)
	default:
		keys, cursor = r.scanWithOldCursors(filter, cursor)
	}
	w.Array(2)
	w.Text(strconv.FormatUint(cursor, 10))
	writeKeys(w, keys)
}

// scanPartition returns a page of a scan whose matches are all in this store, and the next cursor.
func (r *scriptRun) scanPartition(f keyFilter, cursor uint64) (keys []string, next uint64) {
	s, from := r.store, ""
	partition, position := s.parseLocalCursor(cursor)
	if partition > s.place.partition {
		return nil, 0
	}
	s.use(r.db)
	hasCursor := partition == s.place.partition && position != 0
	if hasCursor {
		from = s.resolveScriptCursor(position)
	}
	progress := scanProgress{newFrom: s.stamp}
	if s.reading.active || s.level >= FencingLevel {
		progress, f.extraKeys = s.beginPage(s.scriptScans(), from, hasCursor)
	}
	keys, key := r.matchingKeys(f, from, &progress)
	if key == "" {
		return keys, 0
	}
	s.endPage(s.scriptScans(), key, progress)
	return keys, s.localCursor(s.place.partition, key)
}

// scanWithOldCursors is scanPartition below [CorrectionLevel], where a cursor does not name its partition.
func (r *scriptRun) scanWithOldCursors(f keyFilter, cursor uint64) (keys []string, next uint64) {
	const oldHashBits = 45
	from := ""
	if cursor != 0 {
		r.store.use(r.db)
		from = r.store.findCursor(cursor)
	}
	keys, key := r.matchingKeys(f, from, new(scanProgress))
	if key == "" {
		return keys, 0
	}
	return keys, Cursor([]byte(key), oldHashBits)
}

// A keyFilter selects up to limit keys by their names and, unless kind is nil, their type.
type keyFilter struct {
	pattern, kind []byte
	limit         int
	extraKeys     int // see [Result.ExtraKeys]
}

const (
	// scriptKeyOverhead is about the memory that a key takes in a script, apart from its name.
	scriptKeyOverhead = 32
	// maxGrownPageBytes is the size up to which a page may exceed its COUNT, so that the script still has memory for it.
	maxGrownPageBytes = 4 << 20
)

// keysLeft returns how many keys may be added to a page that has the given number of keys and size.
func (f *keyFilter) keysLeft(keys, bytes int) int {
	if bytes >= maxGrownPageBytes {
		return f.limit - keys
	}
	return f.limit + f.extraKeys - keys
}

func parseKeyFilter(options [][]byte) (f keyFilter, problem string) {
	f = keyFilter{pattern: []byte("*"), limit: 10}
	for ; len(options) > 1; options = options[2:] {
		switch count, isInteger := redis.ParseInt(options[1]); {
		case redis.EqualFold(options[0], "match"):
			f.pattern = options[1]
		case redis.EqualFold(options[0], "type"):
			f.kind = append([]byte{}, options[1]...)
		case !redis.EqualFold(options[0], "count") || (isInteger && count < 1):
			return f, redis.SyntaxError
		case !isInteger:
			return f, redis.NotAnInteger
		default:
			f.limit = int(min(count, maxScriptReplyBytes))
		}
	}
	if len(options) > 0 {
		return f, redis.SyntaxError
	}
	return f, ""
}

// matchingKeys returns keys of the script's database starting at from, and the key at which to continue, if any.
func (r *scriptRun) matchingKeys(f keyFilter, from string, progress *scanProgress) (keys []string, next string) {
	s, prefix, bytes := r.store, redis.MatchPrefix(f.pattern), 0
	s.use(r.db)
	s.observeState()
	s.records.Ascend(max(from, prefix), func(found *table.Record) bool {
		if !strings.HasPrefix(found.Key, prefix) {
			return false
		}
		if f.keysLeft(len(keys), bytes) <= 0 && (s.level < CorrectionLevel || s.mayResumeAt(found)) {
			next = found.Key
			return false
		}
		progress.pass(found)
		r.chargeMatch(f.pattern, len(found.Key))
		if !redis.Match(f.pattern, found.Key) || s.expired(found) ||
			(f.kind != nil && !redis.EqualFold(f.kind, TypeName(found.Value.Type()))) {
			return true
		}
		bytes += len(found.Key) + scriptKeyOverhead
		s.requireMemoryForKeys(bytes)
		keys = append(keys, found.Key)
		return true
	})
	return keys, next
}

// requireMemoryForKeys ends a script that could not hold a list of keys with the given memory.
func (s *Store) requireMemoryForKeys(bytes int) {
	switch {
	case bytes <= maxScriptReplyBytes:
	case s.level < LimitsLevel || bytes > 2*lua.MaxMemoryBytes:
		panic(scriptAbort{TooLarge, scriptCallTooLarge})
	case bytes > s.scriptMemory():
		panic(s.abortOverAllowance(bytes / 2))
	}
}

func (r *scriptRun) chargeMatch(pattern []byte, keyBytes int) {
	r.charge(2 + int(min(int64(keyBytes)*int64(len(pattern))/32, MaxScriptSteps)))
}

func writeKeys(w *reply.Writer, keys []string) {
	w.Array(len(keys))
	for _, key := range keys {
		w.Text(key)
	}
}
