package lua

import (
	"errors"
	"runtime"
	"strings"
	"testing"
	"time"
)

// hostile lists scripts that would exhaust the time, the memory or the stack of a node.
var hostile = []struct {
	name, script string
	want         error
}{
	{"loop", `while true do end`, ErrSteps},
	{"repeat", `repeat local a = 1 + 1 until false`, ErrSteps},
	{"step of zero", `for i = 1, 0, 0 do end`, ErrSteps},
	{"tail calls", `local function f() return f() end f()`, ErrSteps},
	{"caught loop", `while true do pcall(function() while true do end end) end`, ErrSteps},
	{"handled loop", `return xpcall(error, function() while true do end end)`, ErrSteps},
	{"errors", `while true do pcall(error) end`, ErrSteps},
	{"error chain", `local function f(n) if n > 0 then pcall(f, n - 1) end error() end while true do pcall(f, 190) end`, ErrSteps},
	{"error level", `local function f(n) if n > 0 then f(n - 1) end while true do pcall(error, 1, 1e9) end end f(19000)`, ErrSteps},
	{"backtracking", `return ('a'):rep(40):find(('a*'):rep(40) .. 'b')`, ErrSteps},
	{"lazy backtracking", `return ('a'):rep(1e4):gsub('.-.-.-b', '')`, ErrSteps},
	{"long set", `return ('a'):rep(1e5):find('[' .. ('b'):rep(1e5) .. ']')`, ErrSteps},
	{"balance", `return ('('):rep(1e6):find('%b()')`, ErrSteps},
	{"plain search", `return ('a'):rep(2e6):find(('a'):rep(1e6) .. 'b', 1, true)`, ErrSteps},
	{"comparison", `local a, b = ('x'):rep(1e6), ('x'):rep(1e6) while a == b and a <= b do end`, ErrSteps},
	{"long key", `local k = ('x'):rep(1e6) local t = {[k .. 1] = 1} k = k .. 2 while not t[k] do end`, ErrSteps},
	{"large table", `local t = {} for i = 1, 5e4 do t[i + .5] = i end while true do for i = 1, 5e4 do local _ = t[i * 7919 % 5e4 + .5] end end`, ErrSteps},
	{"emptied table", `local t = {} for i = 1, 1e5 do t[i] = 1 end for i = 1, 1e5 do t[i] = nil end while true do next(t) end`, ErrSteps},
	{"insertion", `table.insert({}, -2^31, 1)`, ErrSteps},
	{"sorting", `local t = {} for i = 1, 1e4 do t[i] = -i end while true do table.sort(t) end`, ErrSteps},
	{"numeral", `local s = ('1'):rep(6e4) while true do tonumber(s) end`, ErrSteps},
	{"hard numeral", `while true do tonumber('2.4703282292062327e-324') end`, ErrSteps},
	{"halfway numeral", `while true do tonumber('9007199254740993e0') tonumber('1e23') end`, ErrSteps},
	{"spaces", `local s = (' '):rep(1e6) while true do tonumber(s) end`, ErrSteps},
	{"long float", `while true do string.format('%.99f', 1e308) string.format('%.99e', 5e-324) end`, ErrSteps},
	{"remainder", `while true do math.fmod(1e308, 3e-308) end`, ErrSteps},
	{"sine", `while true do math.sin(1e308) end`, ErrSteps},
	{"power", `local x = 1.1 while true do local _ = x ^ 70.3 end`, ErrSteps},
	{"hash", `local s = ('x'):rep(1e6) while true do redis.sha1hex(s) end`, ErrSteps},
	{"unpack", `while true do unpack({}, 1, 8000) end`, ErrSteps},
	{"varargs", `local function f(...) while true do select('#', ...) end end f(unpack({}, 1, 8000))`, ErrSteps},
	{"delegation", `local t = {} for i = 1, 98 do t = setmetatable({}, {__index = t}) end while true do local _ = t.x end`, ErrSteps},
	{"log", `while true do redis.log(0, '') end`, ErrSteps},
	{"commands", `while true do redis.call('echo', 1) end`, ErrSteps},
	{"garbage", `while true do tostring({}) end`, ErrSteps},
	{"compilation", `local s = 'local a ' .. ('a=a '):rep(3e4) while true do loadstring(s) end`, ErrSteps},

	{"repetition", `return ('x'):rep(2^31 - 1)`, ErrMemory},
	{"caught repetition", `pcall(string.rep, 'x', 1e9) return 1`, ErrMemory},
	{"doubling", `local s = 'x' while true do s = s .. s end`, ErrMemory},
	{"array", `local t = {} for i = 1, 1e9 do t[i] = i end`, ErrMemory},
	{"entries", `local t = {} for i = 1, 1e9 do t[-i] = i end`, ErrMemory},
	{"tables", `local t while true do t = {t} end`, ErrMemory},
	{"closures", `local f while true do local g = f f = function() return g end end`, ErrMemory},
	{"identities", `local t while true do t = {t} tostring(t) end`, ErrMemory},
	{"arguments", `local function f(...) return f(1, ...) + 1 end f(unpack({}, 1, 8000))`, ErrMemory},
	{"replacement", `local s = ('x'):rep(1e4) return s:gsub('.', s)`, ErrMemory},
	{"joining", `local t, s = {}, ('x'):rep(1e6) for i = 1, 100 do t[i] = s end return table.concat(t)`, ErrMemory},
	{"messages", `local t = {('x'):rep(1e6)} while true do t[#t+1] = select(2, pcall(assert, false, t[#t])) end`, ErrMemory},
	{"long command", `local t, s = {}, ('x'):rep(1e6) for i = 1, 100 do t[i] = s end redis.call('rpush', unpack(t))`, ErrMemory},
	{"shared reply", `local t = {} for i = 1, 29 do t = {t, t, t} end return t`, ErrMemory},
	{"shared JSON", `local t = {('x'):rep(1e3)} for i = 1, 50 do t = {t, t} end return cjson.encode(t)`, ErrMemory},
	{"shared MessagePack", `local t = {('x'):rep(1e3)} for i = 1, 9 do t[#t+1] = t end return cmsgpack.pack(t)`, ErrMemory},
	{"JSON tables", `return cjson.decode('[' .. ('[],'):rep(1e6) .. '1]')`, ErrMemory},
	{"libraries", `local t while true do t = {t, cjson.new()} end`, ErrMemory},

	{"recursion", `local function f() f() end f()`, ErrDepth},
	{"caught recursion", `local function f() pcall(f) end f()`, ErrDepth},
	{"metamethod", `return setmetatable({}, {__index = function(t, k) return t[k] end}).x`, ErrDepth},
	{"callback", `local function f() return (('x'):gsub('.', f)) end f()`, ErrDepth},
	{"library recursion", `local t = {} return tostring(setmetatable(t, {__tostring = tostring}))`, ErrDepth},
	{"deep pattern", `return ('a'):rep(1e5):find(('a?'):rep(1e5))`, ErrDepth},
	{"deep JSON", `cjson.decode_max_depth(1e9) return cjson.decode(('['):rep(1e6))`, ErrDepth},
	{"cyclic JSON", `cjson.encode_max_depth(1e9) local t = {} t[1] = t return cjson.encode(t)`, ErrDepth},
	{"deep MessagePack", `return cmsgpack.unpack(('\145'):rep(1e6))`, ErrDepth},
}

// hostileBudget returns the step budget for a script. If the script should run out of memory, the budget is large
// enough for that to happen first.
func hostileBudget(want error) int {
	if want == ErrSteps {
		return 1 << 21
	}
	return 1 << 27
}

func TestBudgetsEndHostileScripts(t *testing.T) {
	if testing.Short() {
		t.Skip("short: runs many scripts until their budgets are exhausted")
	}
	var m Machine
	for _, h := range hostile {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		got, err := evaluate(&m, &testHost{budget: hostileBudget(h.want)}, h.script, false)
		runtime.ReadMemStats(&after)
		if !errors.Is(err, h.want) || got != "-"+h.want.Error()+"\r\n" {
			t.Errorf("%s: got %.100q and %v, want %v", h.name, got, err, h.want)
		}
		// Buffers grow by doubling, and the garbage that this leaves is not charged.
		if bytes := after.TotalAlloc - before.TotalAlloc; bytes > 6*MaxMemoryBytes {
			t.Errorf("%s: allocated %d MiB", h.name, bytes>>20)
		}
		if got, _ := evaluate(&m, &testHost{budget: 1000}, "return 1", false); got != ":1\r\n" {
			t.Errorf("after %s: got %q", h.name, got)
		}
	}
}

// BenchmarkBudget shows how long a step takes, and the longest time in which a script cannot be suspended.
func BenchmarkBudget(b *testing.B) {
	for _, h := range hostile {
		b.Run(h.name, func(b *testing.B) {
			var steps int
			var longest time.Duration
			for b.Loop() {
				last := time.Now()
				_, _ = evaluate(new(Machine), &testHost{budget: hostileBudget(h.want), charged: func(n int) {
					steps, longest, last = steps+n, max(longest, time.Since(last)), time.Now()
				}}, h.script, false)
			}
			b.ReportMetric(float64(b.Elapsed())/float64(steps), "ns/step")
			b.ReportMetric(longest.Seconds()*1000, "ms/pause")
		})
	}
}

func TestCompileLimits(t *testing.T) {
	repeat := strings.Repeat
	for _, c := range []struct{ name, script, want string }{
		{"long text", repeat(" ", MaxTextBytes+1), "exceeds the limit of 1048576"},
		{"braces", "return " + repeat("{", 100000), "too many syntax levels"},
		{"parentheses", "return " + repeat("(", 201) + "1" + repeat(")", 201), "too many syntax levels"},
		{"blocks", repeat("do ", 40000), "too many syntax levels"},
		{"functions", repeat("return function() ", 5000), "too many syntax levels"},
		{"negations", "return " + repeat("- ", 60000) + "1", "too many syntax levels"},
		{"concatenations", "return " + repeat("a+a..", 20000) + "a", "too many syntax levels"},
		{"powers", "return " + repeat("-a.b^", 20000) + "a", "too many syntax levels"},
		{"locals", repeat("local a ", 201), "more than 200 local variables"},
		{"arguments", "f(" + repeat("1,", 60000) + "1)", "too complex"},
		{"syntax", "local a\nif a a", "user_script:2: unexpected symbol near 'a'"},

		{"allowed nesting", "return " + repeat("(", 190) + "1" + repeat(")", 190), ":1\r\n"},
		{"allowed sum", "return " + repeat("1^1+", 4000) + "1", ":4001\r\n"},
		{"allowed statements", "local a = 1 " + repeat("a = -a .. '' ", 1000) + "return a", "$1\r\n1\r\n"},
		{"allowed branches", "if nil then " + repeat("elseif nil then ", 8000) + "else return 1 end", ":1\r\n"},
		{"allowed items", "return #{" + repeat("1,", 60000) + "}", ":60000\r\n"},
	} {
		if got, _ := evaluate(new(Machine), &testHost{budget: testBudget}, c.script, false); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %.200q, want %q", c.name, got, c.want)
		}
	}
}

// Long machine-generated scripts must compile if Redis accepts them. FirstEdition keeps its lower limits.
func TestLongScriptsCompile(t *testing.T) {
	const links, tooLong = 3 * maxRecursiveLinks, "more than 5000 operators"
	const self = "local t = {n = 0} t.a = t function t:m() self.n = self.n + 1 return self end local function f() return f end "
	repeat := strings.Repeat
	for _, c := range []struct{ name, script, want, wantOld string }{
		{"calls", repeat("redis.call('set', 'some key', 'some value')\n", 4500) + "return 1", ":1\r\n", "exceeds the limit of 131072"},
		{"longest text", "return 1" + repeat(" ", MaxTextBytes-8), ":1\r\n", "exceeds the limit of 131072"},
		{"loaded text", "return loadstring('return 1' .. (' '):rep(2e5))()", ":1\r\n", "attempt to call a nil value"},
		{"sum", "local a = 1 a = a" + repeat("+a*2-a", links/2) + " return a", ":7501\r\n", tooLong},
		{"alternatives", "local a return " + repeat("a or ", links/2) + "7" + repeat(" or a", links/2), ":7\r\n", tooLong},
		{"condition", "local a if " + repeat("a or ", links) + "not a then return 1 end", ":1\r\n", tooLong},
		{"false condition", "local a = 1 if not a" + repeat(" and a", links) + " then return 1 end return 2", ":2\r\n", tooLong},
		{"comparisons", "return 1 == 1" + repeat(" == true", links), ":1\r\n", tooLong},
		{"calls of results", self + "f" + repeat("()", links) + " return 1", ":1\r\n", tooLong},
		{"methods", self + "return t" + repeat(":m().a", links) + ".n", ":15000\r\n", tooLong},
		{"definition", self + "function t" + repeat(".a", links) + ".g() return 3 end return t.g()", ":3\r\n", tooLong},
		{"missing field", self + "return t.a.b" + repeat(".a", links), "attempt to index field 'b'", tooLong},
		{"assignment", self + repeat("t.a, ", 189) + "t.n = " + repeat("1, ", 189) + "5 return t.n", ":5\r\n", "too complex"},
		{"loops", repeat("repeat until not nil ", 300) + "return 1", ":1\r\n", "too many syntax levels"},
	} {
		if got, _ := evaluate(new(Machine), &testHost{budget: testBudget}, c.script, false); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %.200q, want %q", c.name, got, c.want)
		}
		if got, _ := evaluate(new(Machine), &testHost{budget: testBudget, old: true}, c.script, false); !strings.Contains(got, c.wantOld) {
			t.Errorf("%s in the first edition: got %.200q, want %q", c.name, got, c.wantOld)
		}
	}
}

// The host may panic in any call of Charge, and neither pcall nor the parser may swallow that panic.
func TestPanicsOfTheHostPassThrough(t *testing.T) {
	const script = `return pcall(xpcall, function() loadstring('return 1' .. (',1'):rep(200)) error() end,
		function() for i = 1, 1000 do end return redis.pcall('echo', 'x') end)`
	type cancelled struct{}
	var m Machine
	for charge := 1; ; charge++ {
		left := charge
		host := &testHost{budget: testBudget, charged: func(int) {
			if left--; left == 0 {
				panic(cancelled{})
			}
		}}
		var got string
		recovered := func() (v any) {
			defer func() { v = recover() }()
			got, _ = evaluate(&m, host, script, false)
			return nil
		}()
		if left > 0 {
			if got != ":1\r\n" || charge < 20 {
				t.Errorf("got %q after %d charges", got, charge)
			}
			return
		}
		if recovered != (cancelled{}) || left < 0 {
			t.Fatalf("charge %d: recovered %v, and %d charges followed", charge, recovered, -left)
		}
	}
}
