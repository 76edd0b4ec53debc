package store

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
)

// newScriptClient returns a client of partition 0 of 2, which owns the hash tag {b} but not {a}.
func newScriptClient(t *testing.T) *client {
	c := newClient(t)
	c.stamp = 1e18
	c.store.Apply(c.stamp, RaisePartition(ApplicationLevel, 0, 2))
	return c
}

func script(text string, args ...string) Op {
	return NewScript([]byte(text)).Op(bytes.Fields([]byte(strings.Join(args, " "))), 0, false)
}

// next returns a large command with the next serial, and the texts of its scripts if attach is set.
func (c *client) next(attach bool, ops ...Op) Command {
	c.serial++
	return Command{Session: Session{1, 1e18, c.serial, c.serial - 1}, Ops: ops, Large: true, Scripts: ScriptTexts(ops, attach)}
}

// eval runs operations with their texts, and returns the last result.
func (c *client) eval(ops ...Op) Result {
	c.t.Helper()
	reply := c.apply(c.next(true, ops...))
	if reply.Verdict != Applied {
		c.t.Fatalf("%v: %v", ops, reply)
	}
	return reply.Results[len(ops)-1]
}

// says checks the code of a result and the beginning of its reply, in which line ends are replaced by spaces.
func (c *client) says(r Result, code Code, want string) {
	c.t.Helper()
	if got := strings.ReplaceAll(string(r.Value), "\r\n", " "); r.Code != code || !strings.HasPrefix(got, want) {
		c.t.Errorf("got %v %.200q, want %v %q", r.Code, got, code, want)
	}
}

func codes(r Reply) string {
	var all []string
	for _, result := range r.Results {
		all = append(all, result.Code.String())
	}
	return strings.Join(all, " ")
}

func TestScriptCalls(t *testing.T) {
	c := newScriptClient(t)
	for _, row := range []struct {
		text string
		code Code
		want string
	}{
		{`redis.call('set', '{b}s', 5) return redis.call('incrby', '{b}s', 2)`, OK, ":7 "},
		{`redis.call('rpush', '{b}l', 'x', 'y') return redis.call('lrange', '{b}l', 0, -1)`, OK, "*2 $1 x $1 y "},
		{`return redis.call('mget', '{b}s', '{b}none')`, OK, "*2 $1 7 $-1 "},
		{`return redis.call('keys', '{b}*')`, OK, "*2 $4 {b}l $4 {b}s "},
		{`local page = redis.call('scan', 0, 'match', '{b}*', 'count', 1)
		  return {page[2], redis.call('scan', tonumber(page[1]) .. '', 'match', '{b}*')}`, OK, "*2 *1 $4 {b}l *2 $1 0 *1 $4 {b}s "},
		{`return redis.call('scan', 0, 'match', '{b}*', 'type', 'list')`, OK, "*2 $1 0 *1 $4 {b}l "},
		{`return {redis.call('time'), redis.call('time')}`, OK, "*2 *2 $10 1000000000 $1 0 *2 $10 1000000000 $1 1 "},
		{`return redis.call('time')[2]`, OK, "$1 2 "},
		{`redis.call('select', 3) redis.call('set', '{b}s', 'other') return redis.call('get', '{b}s')`, OK, "$5 other "},
		{`return redis.call('get', '{b}s')`, OK, "$1 7 "},
		{`return redis.call('get', '{b}l')`, Failed, "-WRONGTYPE"},
		{`return redis.call('get', '{b}' .. string.rep('k', 20000))`, Failed, "-ERR key exceeds the limit of 16384 bytes"},
		{`return redis.call('randomkey')`, Failed, "-ERR This Redis command is not allowed from script"},
		{`return redis.call('nothing')`, Failed, "-ERR Unknown Redis command"},
		{`return redis.call('get')`, Failed, "-ERR Wrong number of args"},
		{`return (`, Failed, "-ERR Error compiling script"},
		{"#!lua flags=no-writes\nreturn redis.call('del', '{b}s')", Failed, "-ERR Write commands are not allowed"},
		{"#!lua flags=no-cluster\nreturn 1", Failed, "-ERR Can not run script on cluster"},
		{`return redis.call('get', '{a}s')`, Elsewhere, `-CROSSSLOT Script attempted to access the key "{a}s"`},
		{`return redis.call('keys', '{a}*')`, Elsewhere, "-CROSSSLOT"},
		{`return redis.call('keys', '{b*')`, Elsewhere, "-CROSSSLOT"},
		{`return redis.call('dbsize')`, Elsewhere, "-CROSSSLOT"},
		{`return redis.call('flushall')`, Elsewhere, "-CROSSSLOT"},
	} {
		c.says(c.eval(script(row.text)), row.code, row.want)
	}
}

// Each script first changes a string and a list of several pages, twice, and then fails in its own way.
func TestScriptFailuresKeepOrUndoWrites(t *testing.T) {
	const writes = `for i = 1, 2 do redis.call('incr', '{b}n') redis.call('lset', '{b}l', 500, 'new' .. i) redis.call('rpop', '{b}l') end `
	const state = `return {redis.call('get', '{b}n'), redis.call('lindex', '{b}l', 500), redis.call('llen', '{b}l')}`
	const kept, undone = "*3 $1 2 $4 new2 :1998 ", "*3 $-1 $3 501 :2000 "
	for _, row := range []struct {
		ending      string
		code        Code
		reply, want string
	}{
		{`error('boom')`, OK, "-ERR user_script:1: boom", kept},
		{`redis.call('incr', '{b}l')`, OK, "-WRONGTYPE", kept},
		{`redis.pcall('lset', '{b}l', 9999, 'x') return 1`, OK, ":1", kept},
		{`pcall(redis.pcall, 'get', '{a}n')`, Elsewhere, "-CROSSSLOT", undone},
		{`pcall(string.rep, 'x', 1e9)`, TooLarge, "-ERR", undone},
		{`local v = string.rep('x', 2^20) pcall(function() while true do redis.call('set', '{b}v', v) end end)`, TooLarge, "-ERR", undone},
		{`redis.call('setrange', '{b}v', 1e6, 'x') for i = 1, 1e6 do redis.call('copy', '{b}v', '{b}' .. i) end`,
			TooLarge, "-" + scriptWroteTooMuch, undone},
	} {
		for _, inTransaction := range []bool{false, true} {
			c := newScriptClient(t)
			c.eval(script(`for i = 1, 2000 do redis.call('rpush', '{b}l', i) end`))
			ops := []Op{script(writes + row.ending)}
			if inTransaction {
				ops = []Op{begin, redisOp("LSET {b}l 501 502"), ops[0]}
			}
			c.says(c.eval(ops...), row.code, row.reply)
			c.says(c.eval(script(state)), OK, row.want)
		}
	}
}

func TestScriptsShareAnEntry(t *testing.T) {
	c := newScriptClient(t)
	count, stray := script(`return redis.call('incr', '{b}n')`), script(`redis.call('incr', '{b}n') redis.call('get', '{a}n')`)
	spin, unknown := script(`redis.call('incr', '{b}n') while true do pcall(function() while true do end end) end`), script(`return 1`)
	for _, row := range []struct {
		ops         []Op
		want, total string
	}{
		{[]Op{count, stray, count, spin, count}, "ok elsewhere ok too-large too-large", "2"},
		{[]Op{count, unknown, count}, "ok missing-script too-large", "3"},
	} {
		command := c.next(false, row.ops...)
		command.Large, command.Parts = false, bytes.Repeat([]byte{1}, len(row.ops))
		command.Scripts = ScriptTexts([]Op{count, stray, spin}, true)
		if got := codes(c.apply(command)); got != row.want {
			t.Errorf("got %s, want %s", got, row.want)
		}
		c.says(c.eval(op(Get, "{b}n", "")), OK, row.total)
	}
	if got := c.apply(c.next(true, redisOp("LPUSH {b}l x"), count)).Verdict; got != Invalid {
		t.Errorf("a script beside another operation outside of a transaction is %v", got)
	}
}

func TestMissingScriptIsFinal(t *testing.T) {
	c := newScriptClient(t)
	count := script(`return redis.call('incr', '{b}n')`)
	refused := c.next(false, begin, add("{b}n", 10), count)
	attached := c.next(true, refused.Ops...)
	attached.Session.Acked = 0
	const missing = "missing-script missing-script missing-script"
	for i, step := range []struct {
		command Command
		want    string
	}{{refused, missing}, {attached, "ok ok ok"}, {refused, missing}} {
		if got := codes(c.apply(step.command)); got != step.want {
			t.Errorf("step %d: got %s, want %s", i, got, step.want)
		}
	}
	c.says(c.apply(c.next(false, count)).Results[0], OK, ":12")
}

func TestScriptEviction(t *testing.T) {
	c := newScriptClient(t)
	long := func(i int) Op {
		return script(fmt.Sprint("return ", i, "--", strings.Repeat(" ", shortScriptBytes-100)))
	}
	run := func(o Op) Code { return c.apply(c.next(false, o)).Results[0].Code }
	loadedScript, used, onlyRead := long(-1), long(-2), long(-3)
	c.eval(Op{Kind: LoadScript, Value: loadedScript.Script.text})
	c.eval(used)
	c.eval(onlyRead)
	read := onlyRead.Script.Op(nil, 0, true)
	for i := range attachedScriptBytes / shortScriptBytes {
		c.eval(long(i))
		run(used)
		c.store.Read(Command{Ops: []Op{read}}.AppendTo(nil))
	}
	snapshot := c.store.Snapshot()
	twin := loaded(t, c.store, all(snapshot, 1000))
	for _, c.store = range []*Store{c.store, twin} {
		if got := fmt.Sprint(run(loadedScript), run(used), run(onlyRead)); got != "ok ok missing-script" {
			t.Errorf("the loaded, used and read scripts are %s", got)
		}
		c.says(c.eval(script(`redis.call('get', '{a}n')`)), Elsewhere, "-CROSSSLOT")
		c.eval(Op{Kind: FlushScripts})
		if run(loadedScript) != MissingScript || run(used) != MissingScript || c.store.MemoryBytes() != 0 {
			t.Errorf("scripts remain after a flush, with %d bytes", c.store.MemoryBytes())
		}
	}
}

func TestScriptCachesFollowAllowance(t *testing.T) {
	const full = 8 << 20
	c := newScriptClient(t)
	c.store.Apply(c.stamp+1, RaisePartition(AvailabilityLevel, 0, 2))
	limit := c.store.attachedScriptLimit(allowance{full: full})
	if limit > full/attachedScriptShare {
		t.Fatalf("the limit is %d bytes", limit)
	}
	generated := func(i int) Op { return script(strings.Repeat("redis.log(0, 'x') ", 1000) + fmt.Sprint("return ", i)) }
	for i := range 100 {
		command := c.next(true, generated(i))
		c.store.Apply(c.store.stamp+1, c.store.WithAllowance(command.AppendTo(nil), 0, full))
	}
	attached, compiled := &c.store.scripts.attached, &c.store.scripts.compiled
	if attached.Bytes() > limit || attached.Bytes() < limit/2 {
		t.Errorf("the texts take %d bytes with a limit of %d", attached.Bytes(), limit)
	}
	if compiled.Bytes() > compiledScriptFactor*limit || compiled.Len() == 0 || compiled.Len() >= attached.Len() {
		t.Errorf("%d of %d scripts stay compiled, in %d bytes", compiled.Len(), attached.Len(), compiled.Bytes())
	}
	before := c.store.Hash()
	c.store.AllowReads(0, 1)
	c.store.Read(Command{Ops: []Op{generated(99).Script.Op(nil, 0, true)}}.AppendTo(nil))
	if c.store.Hash() != before {
		t.Error("a read with a small allowance has evicted texts")
	}
}

func TestScriptsWithoutSpace(t *testing.T) {
	onDisk := func(s *Store, command []byte) []byte {
		reduced, _ := s.WithoutDiskGrowth(command)
		return reduced
	}
	const push = "return redis.call('rpush', '{b}l', 'x')"
	for _, row := range []struct {
		reduce func(*Store, []byte) []byte
		text   string
		code   Code
		want   string
	}{
		{(*Store).WithoutGrowth, push, Failed, "-OOM"},
		{(*Store).WithoutGrowth, "redis.call('lpop', '{b}l') " + push, OK, ":1"},
		{(*Store).WithoutGrowth, "#!lua\nreturn 1", OutOfMemory, "-OOM"},
		{(*Store).WithoutGrowth, "#!lua flags=allow-oom\n" + push, OK, ":2"},
		{onDisk, push, Failed, "-MISCONF"},
		{onDisk, "return redis.call('del', '{b}l')", OK, ":1"},
		{onDisk, "#!lua flags=allow-oom\n" + push, DiskFull, "-MISCONF"},
	} {
		c := newScriptClient(t)
		c.eval(script(push))
		reduced := row.reduce(c.store, c.next(true, script(row.text)).AppendTo(nil))
		c.says(c.decode(c.store.Apply(c.stamp+1, reduced)).Results[0], row.code, row.want)
	}
}

// A script gives the same result in slices, and no pcall catches the cancellation of its job.
func TestScriptJobs(t *testing.T) {
	whole, sliced := newScriptClient(t), newScriptClient(t)
	command := whole.next(true, script(`for i = 1, 3000 do pcall(redis.call, 'sadd', '{b}s', math.random(1000)) end
		return redis.call('spop', '{b}s', 5)`)).AppendTo(nil)
	want := whole.store.Apply(whole.stamp+1, command)
	job, slices := sliced.store.StartApply(sliced.stamp+1, command), 1
	for ; !job.Run(1000); slices++ {
	}
	if got, _ := job.Result(); !bytes.Equal(got, want) || slices < 10 {
		t.Errorf("got %q in %d slices, want %q", got, slices, want)
	}
	checkEqual(t, sliced.store, whole.store)

	cancelled := newScriptClient(t)
	job = cancelled.store.StartApply(cancelled.stamp+1, command)
	job.Run(20_000)
	job.Cancel()
	if reply, _ := job.Result(); reply != nil {
		t.Errorf("a cancelled job has the reply %q", reply)
	}
}

func BenchmarkScript(b *testing.B) {
	s := New()
	s.Apply(1, RaisePartition(ApplicationLevel, 0, 1))
	limiter := NewScript([]byte(`local n = redis.call('incr', KEYS[1])
		if n == 1 then redis.call('pexpire', KEYS[1], ARGV[1]) end
		return {n, redis.call('pttl', KEYS[1])}`))
	ops := []Op{limiter.Op(bytes.Fields([]byte("limit 60000")), 1, false)}
	var encoded []byte
	b.ReportAllocs()
	for serial := uint64(1); b.Loop(); serial++ {
		encoded = Command{Session: Session{1, 1, serial, serial - 1}, Ops: ops, Scripts: ScriptTexts(ops, serial == 1)}.AppendTo(encoded[:0])
		s.Apply(1+serial, encoded)
	}
}
