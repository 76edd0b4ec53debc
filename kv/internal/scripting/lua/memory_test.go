package lua

import (
	"math"
	"math/rand/v2"
	"runtime"
	"testing"
)

// fullBudget is the budget of a script in a store.
const fullBudget = 1 << 27

func TestGarbageIsNotCounted(t *testing.T) {
	if testing.Short() {
		t.Skip("short: allocates far more than the memory limit")
	}
	const big = `('x'):rep(4e7)`
	for _, c := range []struct{ name, script, want string }{
		{"two growing strings", `local s, t = '', '' for i = 1, 5e4 do s = s .. i .. ',' t = t .. i .. ';' end return #s`, ":288894"},
		{"many growing strings", `local t = {} for i = 1, 1e5 do t[i % 20] = (t[i % 20] or '') .. 'item ' .. i end return #t[0]`, ":49449"},
		{"string that grows at its start", `local s = '' for i = 1, 6000 do s = i .. ',' .. s end return #s`, ":28893"},
		{"JSON documents", `local doc, sum = '{"id":1,"name":"Ada","tags":["a","b"],"address":{"city":"Oslo","zip":"0150"}}', 0
			for page = 1, 100 do
				local docs = {}
				for i = 1, 1000 do docs[i] = cjson.decode(doc) end
				sum = sum + #docs
			end
			return sum`, ":100000"},
		{"commands", `local s = ('x'):rep(1e6) for i = 1, 40 do s = redis.call('echo', s) end return #s`, ":1000000"},
		{"parts of strings", `local t, s = {}, ('x'):rep(1e6) for i = 1, 99 do t[i] = (s .. i):sub(-5) end return #t`, ":99"},
		{"shared string", `local t, s = {}, ('x'):rep(1e6) for i = 1, 99 do t[i] = tostring(s):sub(1) local _ = s .. i end return #t`, ":99"},
		{"captures", `local s = ('x'):rep(1e6) return #('ab'):rep(50):gsub('.', function(c) return #(s .. c) end)`, ":700"},
		{"loaded chunks", `local n = 0 for i = 1, 9000 do n = n + loadstring('return 1')() end return n`, ":9000"},
		{"caught errors", `for i = 1, 2 do pcall(table.concat, {('x'):rep(2e7), type}) end return 1`, ":1"},
		{"shown tables", `for i = 1, 2 do tostring({` + big + `}) end return 1`, ":1"},
		{"finished call", `local function f() local a, b, c, d, e, s = 1, 2, 3, 4, 5, ` + big + ` end f() return #` + big, ":40000000"},
		{"finished block", `local s = ('x'):rep(15e6) do local a, b, c, d, e, t = 1, 2, 3, 4, 5, ` + big + ` end return #(s .. s)`, ":30000000"},
	} {
		host := &testHost{budget: fullBudget / 3}
		if got, _ := evaluate(new(Machine), host, c.script, false); got != c.want+"\r\n" {
			t.Errorf("%s: got %.200q after %d steps, want %q", c.name, got, host.steps, c.want)
		}
		if _, err := evaluate(new(Machine), &testHost{budget: fullBudget, old: true}, c.script, false); err != ErrAllocation {
			t.Errorf("%s in the first edition: got %v, want %v", c.name, err, ErrAllocation)
		}
	}
}

// Each script uses a different way to keep at least 100 strings of one megabyte alive.
func TestEverythingInUseIsCounted(t *testing.T) {
	for name, keep := range map[string]string{
		"item":       `t[i] = s`,
		"key":        `t[s] = true`,
		"argument":   `ARGV[i] = s`,
		"metatable":  `t[i] = setmetatable({}, {s})`,
		"upvalue":    `t[i] = function() return s end`,
		"iterator":   `t[i] = s:gmatch('.')`,
		"part":       `t[i] = s:sub(2)`,
		"reply":      `t[i] = redis.call('echo', s)`,
		"decoded":    `t[i] = cmsgpack.unpack(cmsgpack.pack(s))`,
		"code":       `t[i] = loadstring((' '):rep(2e4))`,
		"local":      `again(i + 1)`,
		"in a codec": `t[i] = i for j = 1, i do t[j] = s end if i == 100 then cmsgpack.pack(t) end`,
		"in gsub":    `s = nil local _ = ('ab'):gsub('.', function(c) return c == 'a' and ('x'):rep(1e6) or again(i + 1) end)`,
	} {
		script := `local t = {}
			local function again(first)
				for i = first, 100 do
					local s = ('x'):rep(1e6) .. i
					` + keep + `
				end
			end
			again(1)`
		if got, err := evaluate(new(Machine), &testHost{budget: fullBudget}, script, false); err != ErrMemory {
			t.Errorf("%s: got %.200q, want %v", name, got, ErrMemory)
		}
	}
}

// Memory that a measurement does not count must also be unreachable for Go's garbage collector.
func TestGarbageIsFreed(t *testing.T) {
	liveBytes := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	for name, script := range map[string]string{
		"parts":        `for i = 1, 30 do t[i] = big():sub(1, 9) end`,
		"captures":     `for i = 1, 30 do t[i] = big():match('^x') end`,
		"shown tables": `for i = 1, 30 do tostring({big()}) end`,
		"joined":       `for i = 1, 30 do local _ = big() .. i end`,
		"chunk names":  `for i = 1, 30 do t[i] = loadstring('', big()) end`,
		"old frames": `local function down(n)
				if n > 0 then down(n - 1) return end
				local s = big() local function f() return s end f()
			end
			for i = 30, 1, -1 do down(3 * i) end`,
	} {
		var live int64
		before := liveBytes()
		host := &testHost{budget: fullBudget, call: func([][]byte, bool) []byte {
			live = liveBytes() - before
			return []byte(":1\r\n")
		}}
		script = `local t = {} local function big() return ('x'):rep(8e6) end ` + script + ` redis.call('ping') return #t`
		if _, err := evaluate(new(Machine), host, script, false); err != nil || live > 2*MaxMemoryBytes {
			t.Errorf("%s: got %v with %d MiB on the heap", name, err, live>>20)
		}
	}
}

// A measurement clears the registers that it considers dead. If it cleared a live register, results would change.
func TestMeasuringChangesNoResult(t *testing.T) {
	scripts := append(readCorpus(t), `local function f(a, ...) return a, arg.n, arg[2] end return {f('x', 1, {2})}`)
	for seed := range uint64(*seeds) {
		g := &generator{Rand: rand.New(rand.NewPCG(seed, 0))}
		scripts = append(scripts, g.program(), g.pattern(), g.codec())
	}
	for _, script := range scripts {
		plain := &testHost{budget: testBudget}
		want, _ := evaluate(new(Machine), plain, script, true)
		if plain.steps > 20000 {
			continue
		}
		var m Machine
		m.steps = chargeInterval
		eager := &testHost{budget: math.MaxInt}
		eager.charged = func(int) { // every step reaches the host, and every allocation measures
			m.steps, m.threshold, eager.steps = chargeInterval, m.memory, 0
		}
		if got, _ := evaluate(&m, eager, script, true); got != want {
			t.Errorf("%s\n got %.500q\nwant %.500q", script, got, want)
		}
	}
}

// A script that is close to the limit must neither spend its steps on measurements nor get far beyond the limit.
func TestMeasurementsCloseToTheLimit(t *testing.T) {
	const fill = `local s, t = ('x'):rep(53e6), {} for i = 1, 1.1e5 do t[i] = {} end local rest = ('x'):rep(2e6) `
	host := &testHost{budget: testBudget}
	if got, _ := evaluate(new(Machine), host, fill+`for i = 1, 2e4 do local _ = ('x'):rep(400) end return 1`, false); got != ":1\r\n" {
		t.Errorf("got %.200q after %d steps", got, host.steps)
	}
	host = &testHost{budget: testBudget}
	if _, err := evaluate(new(Machine), host, fill+`for i = 1, 9 do t[i] = rest .. i end`, false); err != ErrMemory {
		t.Errorf("got %v after %d steps, want %v", err, host.steps, ErrMemory)
	}
}
