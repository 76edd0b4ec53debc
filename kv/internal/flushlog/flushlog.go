package flushlog

import (
	"log/slog"
	"slices"

	"github.com/understudy-kv/understudy/kv/store"
)

// The messages of the lines.
const (
	applied = "a client flushed keys"
	unknown = "a client may have flushed keys: the outcome is unknown"
)

const allDatabases = 1<<store.Databases - 1

// A Sender logs the flushes of one request. Who holds the attributes that identify its client.
type Sender struct {
	Log *slog.Logger
	Who []any
}

// Applied logs the flushes that the results of a request show, and reports whether there are any. The operations are
// not needed for scripts, and may be nil.
func (s Sender) Applied(ops []store.Op, results []store.Result) (logged bool) {
	for i := range results {
		switch result := &results[i]; {
		case result.Code != store.OK:
		case i < len(ops) && ops[i].Kind == store.Clear:
			s.write(applied, databasesOf(&ops[i]))
			logged = true
		case result.Flushed != 0:
			s.write(applied, result.Flushed, "script", true)
			logged = true
		}
	}
	return logged
}

// Unknown logs the flushes among operations that may or may not take effect.
func (s Sender) Unknown(ops []store.Op) {
	for i := range ops {
		if ops[i].Kind == store.Clear {
			s.write(unknown, databasesOf(&ops[i]))
		} else {
			s.Suspect(&ops[i])
		}
	}
}

// Suspect logs a script that may have run, if its text names a flush. It is for runs without a [store.Result.Flushed].
func (s Sender) Suspect(op *store.Op) {
	if NamesFlush(op) {
		s.Log.Warn(unknown, slices.Concat([]any{"command", "EVAL", "db", op.DB, "sha1", op.Script.Hash()}, s.Who)...)
	}
}

// NamesFlush reports whether an operation is a flush, or a script that may write and whose text names a flush.
func NamesFlush(op *store.Op) bool {
	return op.Kind == store.Clear || (op.Kind == store.Eval && op.Script != nil && op.Script.NamesFlush())
}

// ScriptFlushed reports whether one of the results belongs to a script that has flushed a database.
func ScriptFlushed(results []store.Result) bool {
	for i := range results {
		if results[i].Flushed != 0 {
			return true
		}
	}
	return false
}

func databasesOf(flush *store.Op) uint16 {
	if flush.OnlyDB {
		return 1 << flush.DB
	}
	return allDatabases
}

// write logs one line if all databases are flushed, and otherwise a line for each database in the set.
func (s Sender) write(message string, databases uint16, more ...any) {
	if databases == allDatabases {
		s.Log.Warn(message, slices.Concat([]any{"command", "FLUSHALL", "db", "all"}, more, s.Who)...)
		return
	}
	for db := 0; databases>>db != 0; db++ {
		if databases>>db&1 != 0 {
			s.Log.Warn(message, slices.Concat([]any{"command", "FLUSHDB", "db", db}, more, s.Who)...)
		}
	}
}
