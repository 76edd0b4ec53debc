package lua

import (
	"bytes"
	"crypto/sha1"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/reply"
)

// In these cases Redis's result is unspecified or varies between processes, so the test pins our own result.
func TestDifferencesFromRedis(t *testing.T) {
	for script, want := range map[string]string{
		`local r = '' for k in pairs{z = 1, 'x', a = 1, [9] = 1, m = 1} do r = r .. k end return r`: "$5\r\n1za9m\r\n",
		`local t = {} return tostring(t) .. tostring(type) .. tostring(t)`:                          "table: 0x00000001function: 0x00000002table: 0x00000001",
		`return tostring(0/0) .. string.format('%f', -(0/0))`:                                       "\r\nnannan\r\n",
		`return struct.pack('d', 0/0) == struct.pack('d', -(0/0))`:                                  ":1\r\n",
		`return select('#', unpack({}, 1, 8000))`:                                                   ":8000\r\n",
		`local s = '' for i = 1, 2e5 do s = s .. 'abcde' end return #s`:                             ":1000000\r\n",
		`local t = {} t[1] = t return t`:                                                            strings.Repeat("*1\r\n", 30) + "-ERR reached lua stack limit",
		`error({})`:                                                                                 "-ERR unknown error script: ",
		`return coroutine`:                                                                          "nonexistent global variable 'coroutine'",
		`return {redis.acl_check_cmd('get'), redis.acl_check_cmd('set')}`:                           "*2\r\n:1\r\n$-1\r\n",
		`return redis.acl_check_cmd('unknown')`:                                                     "-ERR Invalid command passed",
	} {
		if got, _ := evaluate(new(Machine), &testHost{budget: testBudget}, script, false); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", script, got, want)
		}
	}
}

func TestLogAndRandomUseTheHost(t *testing.T) {
	var logged []string
	for _, seed := range []uint64{1, 1, 2} {
		host := &testHost{budget: testBudget, seed: seed}
		_, _ = evaluate(new(Machine), host, `redis.log(redis.LOG_NOTICE, 'drew', math.random())`, false)
		logged = append(logged, host.logged...)
	}
	if len(logged) != 3 || !strings.HasPrefix(logged[0], "drew ") || logged[0] != logged[1] || logged[0] == logged[2] {
		t.Errorf("logged %q", logged)
	}
}

func TestFlags(t *testing.T) {
	for text, want := range map[string]Flags{
		"return 1": 0, "#!lua\n": Shebang, "#!lua flags=no-writes,allow-oom\r\n": Shebang | NoWrites | AllowOOM,
	} {
		if s, err := Compile([]byte(text), SecondEdition, nil); err != nil || s.Flags != want {
			t.Errorf("%q: got %+v and %v, want flags %b", text, s, err, want)
		}
	}
}

// outcome describes everything about a run that replicas must agree on.
func outcome(m *Machine, script string, edition Edition, budget int) string {
	memory := 0
	host := &testHost{budget: budget, old: edition == FirstEdition, charged: func(int) { memory = m.memory }}
	got, err := evaluate(m, host, script, true)
	return fmt.Sprintf("%q, %v, %d steps, %d bytes", got, err, host.steps, memory)
}

// A replica that has just restarted must agree with one that has run other scripts. A replica of another release or
// processor must agree too, or one of them would undo a script that the other completes.
func TestOutcomesNeverChange(t *testing.T) {
	scripts := append(readCorpus(t), `cjson.encode_number_precision(1) math.randomseed(1) redis.setresp(3) return tostring({})`,
		`return {cjson.encode(1.25), math.random(1e6), true, tostring({})}`)
	for seed := range uint64(25) {
		g := &generator{Rand: rand.New(rand.NewPCG(seed, 0))}
		scripts = append(scripts, g.program(), g.pattern(), g.codec())
	}
	scripts = append(scripts, `local function f(n) return n > 0 and f(n - 1) + 1 or 0 end return f(150) + f(3000)`,
		`local s = ('ab'):rep(5e4) return #redis.call('echo', s .. s:upper():gsub('B', 'cd') .. cjson.encode{s})`)
	checkOutcomes(t, scripts, FirstEdition, "49a756ac6841eca8e8d6cb641899d7cbe944b8df")
	checkOutcomes(t, scripts, SecondEdition, "4a74385467513c57a16747b59e0f202ec2c10f61")
}

// These scripts reach the memory limit of the first edition, or depend on which strings can be extended in place. The
// first hash was recorded with the release that introduced feature level 8.
func TestOutcomesAtTheMemoryLimitNeverChange(t *testing.T) {
	scripts := []string{
		`local s, t = '', '' for i = 1, 5000 do s = s .. i .. ',' t = t .. i .. ';' end return #s`,
		`local s = ('x'):rep(300) .. 'y' local t = s .. 'z' local u = t .. '' return #(t .. 'a') + #(u .. 'b') + #(u:sub(1) .. 'c')`,
		`local s = '' for i = 1, 3e4 do s = tostring(s .. ('x'):rep(i % 9)) end return #s`,
		`local s, t = ('x'):rep(1e6), {} for i = 1, 99 do t[i] = (s .. i):sub(-300) .. tostring(t[i - 1] and {}) end return #t`,
		`local f = loadstring('local t = {...} return function() return t, "text" end') local g = ('a b'):gmatch('%a')
		 local keep = {f(1), cjson.new(), {x = 1}, g} for i = 1, 70 do redis.call('echo', ('x'):rep(4e5)) end return g()`,
		`local t = {} for i = 1, 99 do t[i] = ('x'):rep(1e6) end`,
	}
	checkOutcomes(t, scripts, FirstEdition, "8aa6811c7ff03b7fd276fc82fd42ecea4c847153")
	checkOutcomes(t, scripts, SecondEdition, "d7443664e211de512b455e0ab110bd9216966123")
}

func checkOutcomes(t *testing.T, scripts []string, edition Edition, wantHash string) {
	t.Helper()
	var used Machine
	sum := sha1.New()
	for _, script := range scripts {
		want := outcome(new(Machine), script, edition, testBudget)
		if got := outcome(&used, script, edition, testBudget); got != want {
			t.Errorf("%s\non a used machine: %s\non a new machine:  %s", script, got, want)
		}
		fmt.Fprintln(sum, want)
	}
	if got := fmt.Sprintf("%x", sum.Sum(nil)); got != wantHash {
		t.Errorf("the outcomes in edition %d have the hash %s, want %s; unless only the scripts changed, this needs a new feature level",
			edition, got, wantHash)
	}
}

var arm64 = flag.Bool("arm64", false, "check the code that is compiled for arm64")

// Go may fuse a product and a sum on arm64, which rounds differently. This compiles the standard library for arm64,
// so it runs only on request.
func TestNoFusedInstructions(t *testing.T) {
	if !*arm64 {
		t.Skip("needs -arm64")
	}
	build := exec.Command("go", "build", "-gcflags=-S", ".", "../../data/portable")
	build.Env = append(os.Environ(), "GOARCH=arm64", "CGO_ENABLED=0")
	assembly, err := build.CombinedOutput()
	if err != nil || !strings.Contains(string(assembly), "\tFMULD\t") {
		t.Fatalf("no assembly: %v\n%.2000s", err, assembly)
	}
	for _, line := range regexp.MustCompile(`.*\tFN?M(ADD|SUB)[DS]\t.*`).FindAll(assembly, -1) {
		t.Errorf("%s", line)
	}
}

// fuzzRun checks that a script produces exactly one valid reply, and that a second run has the same outcome.
func fuzzRun(t *testing.T, script string) string {
	const budget = 200000
	var m Machine
	got, _ := evaluate(&m, &testHost{budget: budget}, script, true)
	if _, rest, err := reply.Parse([]byte(got)); err != nil || len(rest) > 0 {
		t.Fatalf("unreadable reply %.200q: %v", got, err)
	}
	if used, fresh := outcome(&m, script, SecondEdition, budget), outcome(new(Machine), script, SecondEdition, budget); used != fresh {
		t.Fatalf("on a used machine: %s\non a new machine:  %s", used, fresh)
	}
	return got
}

func FuzzScript(f *testing.F) {
	for _, script := range readCorpus(f) {
		if expressions, ok := strings.CutPrefix(script, show); ok {
			script = "local function show(...) return {...} end " + expressions
		}
		f.Add(script)
	}
	f.Fuzz(func(t *testing.T, script string) { fuzzRun(t, script) })
}

func FuzzPattern(f *testing.F) {
	f.Add("key:12 (a(b))", "^(%a+):(%d*)()%f[%s].-%b()%1?[^%]a-z]$", "%2%%")
	f.Add("1.5", "%-5.2f %q %#x", "")
	f.Fuzz(func(t *testing.T, subject, pattern, replacement string) {
		fuzzRun(t, fmt.Sprintf(`local s, p, r = %s, %s, %s
			return {{pcall(s.find, s, p)}, {pcall(s.gsub, s, p, r)}, {pcall(s:gmatch(p))}, {pcall(s.format, p, s, r, s)}}`,
			literal(subject), literal(pattern), literal(replacement)))
	})
}

func FuzzCodecs(f *testing.F) {
	f.Add(`{"a": [1.5e3, null, "\ud83d\ude00\n"], "b": true}`, "")
	f.Add("\x82\xa1a\x93\xcb12345678\xd1\xff\x01\xc3\x01\xd9\x01x", ">!4Bc0i3sdx")
	f.Fuzz(func(t *testing.T, data, format string) {
		// Encoding may round or drop something, but what it produces must decode.
		got := fuzzRun(t, fmt.Sprintf(`local data, format = %s, %s
			local function again(decode, encode)
				local ok, v = pcall(decode, data)
				if ok then ok, v = pcall(encode, v) end
				if ok and not pcall(decode, v) and decode == cjson.decode then error('cannot decode') end
			end
			again(cjson.decode, cjson.encode) again(cmsgpack.unpack, cmsgpack.pack)
			pcall(struct.unpack, format, data) pcall(struct.pack, format, data, 1, -1) pcall(struct.size, format)`,
			literal(data), literal(format)))
		if strings.Contains(got, "cannot decode") {
			t.Error(got)
		}
	})
}

const rateLimiter = `
local key, limit, window = KEYS[1], tonumber(ARGV[1]), tonumber(ARGV[2])
local count = tonumber(redis.call('INCRBY', key, 1))
if count == 1 then redis.call('PEXPIRE', key, window) end
if count > limit then return {0, redis.call('PTTL', key)} end
return {1, math.max(limit - count, 0)}`

func BenchmarkRun(b *testing.B) {
	for _, c := range []struct{ name, text string }{
		{"empty", ""},
		{"limiter", rateLimiter},
		{"fibonacci", `local function f(n) if n < 2 then return n end return f(n-1) + f(n-2) end return f(20)`},
		{"json", `return cjson.encode(cjson.decode('{"class":"Job","args":[1,"two",{"three":3.5}],"retry":true,"at":1700000000.25}'))`},
	} {
		b.Run(c.name, func(b *testing.B) {
			script, err := Compile([]byte(c.text), SecondEdition, nil)
			if err != nil {
				b.Fatal(err)
			}
			var m Machine
			var out reply.Writer
			host := &testHost{budget: testBudget}
			words := bytes.Fields([]byte("user:1 100 60000"))
			for b.ReportAllocs(); b.Loop(); out.Buf, host.steps = out.Buf[:0], 0 {
				if err := m.Run(script, host, words[:1], words[1:], &out); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

func BenchmarkCompile(b *testing.B) {
	text := []byte(strings.Repeat("do "+rateLimiter+" end ", 50))
	for b.SetBytes(int64(len(text))); b.Loop(); {
		if _, err := Compile(text, SecondEdition, nil); err != nil {
			b.Fatal(err)
		}
	}
}
