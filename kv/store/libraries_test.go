package store

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/internal/scripting/functions"
)

// versionLibrary returns a library whose functions return a version. The function "count" also increments its key.
func versionLibrary(version int) []byte {
	return fmt.Appendf(nil, `#!lua name=versions
		redis.register_function{function_name='version', flags={'no-writes'}, callback=function() return %[1]d end}
		redis.register_function('count', function(keys) redis.call('incr', keys[1]) return %[1]d end)
		redis.register_function{function_name='force', flags={'allow-oom'}, callback=function(keys) return redis.call('incr', keys[1]) end}`,
		version)
}

func loadOp(text []byte) Op {
	return ChangeLibrariesOp(functions.Change{Action: functions.Load, Policy: functions.Replace, Argument: text})
}

func callOp(name string, keys ...string) Op {
	return FunctionOp([]byte(name), bytes.Fields([]byte(strings.Join(keys, " "))), len(keys), false)
}

var flushLibraries = ChangeLibrariesOp(functions.Change{Action: functions.Flush})

func newFunctionClient(t *testing.T) *client {
	c := newClient(t)
	c.raise(Level)
	c.logs("$8 versions", loadOp(versionLibrary(1)))
	return c
}

func TestLibrariesSurviveFlushesAndSnapshots(t *testing.T) {
	c := newFunctionClient(t)
	c.logs("ok", Op{Kind: Clear})
	c.logs("ok", Op{Kind: FlushScripts})
	snapshot, digest := c.store.Snapshot(), c.store.Digest()
	c.logs("$8 versions", loadOp(versionLibrary(2)))
	c.logs(":2", callOp("VERSION"))

	c.store = restored(t, all(snapshot, 100))
	if c.store.Digest() != digest {
		t.Error("the snapshot has changed the state")
	}
	c.logs(":1", callOp("count", "n"))
	if c.store.MemoryBytes() < len(versionLibrary(1)) {
		t.Errorf("the store takes only %d bytes", c.store.MemoryBytes())
	}
	c.logs("+OK", flushLibraries)
	c.logs("-ERR Function not found", callOp("version"))
}

func TestAFailedLoadChangesNothing(t *testing.T) {
	c := newFunctionClient(t)
	const header = "#!lua name=versions\nredis.register_function('version', function() return 2 end) "
	for ending, want := range map[string]string{
		"while true do end":  "-ERR FUNCTION LOAD timeout",
		"redis.call('ping')": "-ERR Error registering functions",
		"(":                  "-ERR Error compiling function",
		"local s = 'x' while true do s = s .. s end": "-ERR script exceeded its memory limit",
	} {
		c.says(c.logAt(roundTime, loadOp([]byte(header+ending))).Results[0], Failed, want)
		c.logs(":1", callOp("version"))
	}
}

func TestAnAbortedTransactionUndoesItsLoad(t *testing.T) {
	c := newFunctionClient(t)
	load := []Op{{Kind: Begin}, loadOp(versionLibrary(2)), callOp("version")}
	c.logs("aborted aborted aborted mismatch", append(load, Op{Kind: Require, Key: []byte("k"), Version: 1})...)
	c.logs(":1", callOp("version"))
	c.logs("ok $8 versions :2", load...)
}

func TestCallsWaitForARoundThatChangesLibraries(t *testing.T) {
	next := newFunctionClient(t)
	next.logs("$8 versions", loadOp(versionLibrary(2)))
	for _, isCommitted := range []bool{false, true} {
		c := newFunctionClient(t)
		step := stepID(1, 1)
		c.logs("ok ok", append(stepOps(step, StepID{}), setLibrariesOp(&next.store.libraries, &c.store.libraries))...)
		c.logs("locked", callOp("version"))
		c.logs("locked", GetLibrariesOp(true))
		c.store = restored(t, all(c.store.Snapshot(), 1<<20))
		want := ":2"
		if !isCommitted {
			step, want = StepID{}, ":1"
		}
		c.logs("ok", stepOps(stepID(2, 1), step)...)
		c.logs(want, callOp("version"))
	}
}

// A session that has seen a version of a library must not go on to a replica that lacks it.
func TestAReadOfAFunctionDependsOnItsLoad(t *testing.T) {
	c := newFunctionClient(t)
	c.logs("ok", op(Put, "k", "v"))
	c.logs("$8 versions", loadOp(versionLibrary(2)))
	call := FunctionOp([]byte("version"), [][]byte{[]byte("k")}, 1, true)
	if got := brief(c.decode(c.store.Read(Command{Ops: []Op{call}}.AppendTo(nil)))); got != ":2" || c.store.Observed() != c.stamp {
		t.Errorf("got %s at %d, after a load at %d", got, c.store.Observed(), c.stamp)
	}
}

func TestFunctionsOnAFullNode(t *testing.T) {
	c := newFunctionClient(t)
	for _, row := range []struct {
		op   Op
		code Code
		want string
	}{
		{callOp("version"), OK, ":1"},
		{callOp("count", "n"), OutOfMemory, "-OOM"},
		{callOp("force", "n"), OK, ":1"},
		{loadOp(versionLibrary(2)), OutOfMemory, ""},
		{flushLibraries, OK, "+OK"},
	} {
		c.stamp++
		c.serial++
		command := Command{Session: Session{1, 1, c.serial, c.serial - 1}, Ops: []Op{row.op}, Large: true}
		c.says(c.decode(c.store.Apply(c.stamp, c.store.WithoutGrowth(command.AppendTo(nil)))).Results[0], row.code, row.want)
	}
}

func TestLibrariesGrowOnlyWithinTheirLimit(t *testing.T) {
	load := func(version int, limit int64) Op {
		return ChangeLibrariesOp(functions.Change{Action: functions.Load, Policy: functions.Replace, Argument: versionLibrary(version), MemoryLimit: limit})
	}
	c := newClient(t)
	c.raise(FidelityLevel)
	c.logs("$8 versions", load(1, 1)) // a released store knows no such limit
	c.raise(LimitsLevel)
	c.logs("$8 versions", load(2, 1))
	used := int64(c.store.MemoryBytes())
	c.says(c.logAt(roundTime, load(10, used)).Results[0], OutOfMemory, "-OOM the libraries do not fit")
	c.logs(":2", callOp("version"))
	c.logs("$8 versions", load(10, 2*used))
}

func TestALoadThatAloneExceedsTheMemoryLimitIsUndone(t *testing.T) {
	for level, want := range map[uint64]Code{FidelityLevel: OK, LimitsLevel: OutOfMemory} {
		c := newClient(t)
		c.raise(level)
		command := Command{Session: Session{1, 1, 1, 0}, Ops: []Op{loadOp(versionLibrary(1))}, Large: true}
		result := c.decode(c.store.Apply(c.stamp+1, c.store.WithMemoryLimit(command.AppendTo(nil), 1000))).Results[0]
		if isKept := c.store.MemoryBytes() > 0; result.Code != want || isKept != (want == OK) {
			t.Errorf("level %d: got %v, and the store has %d bytes", level, result.Code, c.store.MemoryBytes())
		}
	}
}

func TestNewNamesNeedTheirLevel(t *testing.T) {
	c := newClient(t)
	c.raise(PacingLevel)
	alias := script("return server.call('ping')")
	c.says(c.logAt(roundTime, alias).Results[0], Failed, "-ERR user_script:1: Script attempted to access nonexistent global variable 'server'")
	c.logs("invalid", loadOp(versionLibrary(1)))
	c.logs("invalid", callOp(strings.Repeat("f", scriptHashBytes)))
	c.raise(FidelityLevel)
	c.logs("+PONG", alias)
}
