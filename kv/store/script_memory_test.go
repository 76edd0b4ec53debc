package store

import (
	"bytes"
	"strings"
	"testing"
)

// makesGarbage is a script that allocates 100 MB in total, but never holds more than 2 MB.
const makesGarbage = `redis.call('incr', '{b}n') for i = 1, 100 do string.rep('x', 1e6) end return redis.call('get', '{b}n')`

// The same store runs each script before and after its level rises, so it has already compiled the text.
func TestScriptLimitsFollowTheLevel(t *testing.T) {
	c := newScriptClient(t)
	garbage, chain := script(makesGarbage), script("return 0"+strings.Repeat("+1", 6000))
	c.raiseTo(MigrationLevel)
	c.says(c.eval(garbage), TooLarge, "-ERR script allocated more than 64 MiB and was undone; split the work into several calls ")
	c.says(c.eval(chain), Failed, "-ERR Error compiling script (new function): user_script:1: expression has more than 5000 operators")

	c.raiseTo(CorrectionLevel)
	c.says(c.eval(garbage), OK, "$1 1 ")
	c.says(c.eval(chain), OK, ":6000 ")
	hoards := script(`redis.call('incr', '{b}n') local t = {} for i = 1, 100 do t[i] = string.rep('x', 1e6) end`)
	c.says(c.eval(hoards), TooLarge, "-ERR script exceeded its memory limit of 64 MiB and was undone")
	c.says(c.eval(script(`return redis.call('get', '{b}n')`)), OK, "$1 1 ")
}

func (c *client) raiseTo(level uint64) {
	c.stamp++
	c.store.Apply(c.stamp, RaiseCommand(level))
}

func TestLongScriptsWaitForTheirLevel(t *testing.T) {
	c := newScriptClient(t)
	c.raiseTo(MigrationLevel)
	long := script("return 1" + strings.Repeat(" ", MaxScriptBytes-8))
	load := Op{Kind: LoadScript, Value: long.Script.text}
	for _, o := range []Op{long, load} {
		command := c.next(true, o)
		if level := (Command{Ops: command.Ops}).Level(); level != CorrectionLevel {
			t.Errorf("a router takes %v for level %d", o.Kind, level)
		}
		if !c.store.Premature(command.AppendTo(nil)) || c.apply(command).Verdict != Invalid {
			t.Errorf("a store of level 8 accepts %v", o.Kind)
		}
	}

	c.raiseTo(CorrectionLevel)
	c.eval(load)
	c.says(c.eval(long), OK, ":1 ")
	c.store = loaded(t, c.store, all(c.store.Snapshot(), 64<<10))
	c.says(c.apply(c.next(false, long)).Results[0], OK, ":1 ")

	tooLong := script(strings.Repeat(" ", MaxScriptBytes+1))
	if err := tooLong.Validate(); err == nil || !strings.Contains(err.Error(), "exceeds the limit of 1048576") {
		t.Errorf("a text beyond the limit: %v", err)
	}
}

// sameValue implements [Participants] with partitions in which every key has the same value.
type sameValue []byte

func (v sameValue) Run(int, *Op, Need) Result { return Result{Code: OK, Value: v} }

func TestScriptMemoryInARound(t *testing.T) {
	c := newScriptClient(t)
	run := func(text string) Result {
		o := script(text)
		command := c.next(true, o)
		p := NewProgram(2, sameValue(bytes.Repeat([]byte("7"), 1<<20)), nil)
		p.BeginAttempt(1, true)
		p.BeginCall(&command, 1)
		p.RunPart(command.Ops)
		reply, err := DecodeReply(p.EndCall(1, true))
		if err != nil {
			t.Fatal(err)
		}
		return reply.Results[0]
	}
	c.says(run(`local n = 0 for i = 1, 80 do n = n + #redis.call('get', i) end return n`), OK, ":83886080 ")
	c.says(run(`local t = {} for i = 1, 80 do t[i] = redis.call('get', i) end`), TooLarge, "-ERR script exceeded its memory limit")
	c.says(run(`local s = ('x'):rep(1e6) for i = 1, 140 do redis.call('get', i) redis.call('echo', s) end`), TooLarge, "-"+scriptRoundTooLarge)
}
