package lua

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/reply"
)

func compileLibrary(t *testing.T, body string) *Script {
	t.Helper()
	library, err := CompileLibrary([]byte("#!lua name=test\n"+body), FourthEdition, nil)
	if err != nil {
		t.Fatal(err)
	}
	return library
}

// callFunction returns the reply of a function with its line ends replaced by spaces, and the steps of the call.
func callFunction(m *Machine, library *Script, name string) (string, int) {
	var out reply.Writer
	host := &testHost{budget: testBudget}
	_ = m.RunFunction(library, name, host, [][]byte{[]byte("key")}, [][]byte{[]byte("arg")}, &out) // the reply has the error
	return strings.TrimSpace(strings.ReplaceAll(string(out.Buf), "\r\n", " ")), host.steps
}

func TestFunctions(t *testing.T) {
	var m Machine
	for _, row := range []struct{ body, want string }{
		{`redis.register_function('f', function(keys, args) return {keys[1], args[1]} end)`, "*2 $3 key $3 arg"},
		{`server.register_function{function_name='f', callback=function() return server.call('echo', 'x') end}`, "$1 x"},
		{`local n = 0 redis.register_function('f', function() n = n + 1 return n end)`, ":1"},
		{`local n redis.register_function('f', function() return n end) n = 5`, ":5"},
		{`local function add(n) redis.register_function('f' .. n, function() return 7 end) end add('a') add('')`, ":7"},
		{`redis.register_function('f', function() return math.max(_G.tonumber('3'), loadstring('return 4')()) end)`, ":4"},
		{`redis.register_function('f', function() return KEYS end)`, "-ERR user_function:2: Script attempted to access nonexistent global"},
		{`redis.register_function('f', function() return _G.ARGV end)`, "-ERR user_function:2: Script attempted to access nonexistent global"},
		{`local r = redis redis.register_function('f', function() r.register_function('g', r.log) end)`,
			"-ERR redis.register_function can only be called on FUNCTION LOAD command script: f, on @user_function:2."},
		// The registrations of other functions must not be skipped in these cases.
		{`local n = 0 local function g() n = n + 1 return function() end end
		  redis.register_function('g', g()) redis.register_function{function_name='h', callback=g()}
		  redis.register_function('f', function() return n end)`, ":2"},
		{`local r = redis local redis = {register_function = function(_, f) r.register_function('f', f) end}
		  redis.register_function('g', function() return 3 end)`, ":3"},
		{`redis.register_function{function_name='g', FUNCTION_NAME='f', callback=function() return 4 end}`, ":4"},
		{`local key = 'function_name' redis.register_function{function_name='g', [key]='f', callback=function() return 5 end}`, ":5"},
		// The function must survive the measurements of memory while the top level continues.
		{`local kept = {'kept'} redis.register_function('f', function() return kept[1] end)
		  for i = 1, 80 do local garbage = ('x'):rep(2^20) end`, "$4 kept"},
	} {
		library := compileLibrary(t, row.body)
		if _, err := m.Register(library, &testHost{budget: testBudget}); err != nil {
			t.Errorf("%s: %v", row.body, err)
			continue
		}
		for range 2 {
			if got, _ := callFunction(&m, library, "f"); !strings.HasPrefix(got, row.want) {
				t.Errorf("%s: got %q, want %q", row.body, got, row.want)
			}
		}
	}
}

func TestTheTopLevelHasNoCommandsTimeOrRandomness(t *testing.T) {
	var m Machine
	for _, body := range []string{
		`redis.call('time')`, `redis.pcall('time')`, `math.random()`, `tostring({})`, `_G.math.random()`, `loadstring('')`,
		`local function hidden() return math.random() end hidden()`,
	} {
		_, err := m.Register(compileLibrary(t, body), &testHost{budget: testBudget})
		if err == nil || !strings.Contains(err.Error(), "nonexistent global variable") {
			t.Errorf("%s: %v", body, err)
		}
	}
}

func TestRegistrationsCountAsMemory(t *testing.T) {
	body := `for i = 1, 100 do redis.register_function{function_name='f' .. i, callback=redis.log, description=('x'):rep(2^20)} end`
	if _, err := new(Machine).Register(compileLibrary(t, body), &testHost{budget: testBudget}); !errors.Is(err, ErrMemory) {
		t.Errorf("got %v", err)
	}
}

func TestACallSkipsTheOtherRegistrations(t *testing.T) {
	const others = 100
	var body strings.Builder
	body.WriteString("local function f() return 1 end redis.register_function('f', f)\n")
	_, alone := callFunction(new(Machine), compileLibrary(t, body.String()), "f")
	for i := range others / 2 {
		fmt.Fprintf(&body, "redis.register_function('g%d', function() return f() end)\n", i)
		fmt.Fprintf(&body, "server.register_function{function_name='h%d', callback=f, flags={'no-writes'}}\n", i)
	}
	got, steps := callFunction(new(Machine), compileLibrary(t, body.String()), "f")
	if got != ":1" || steps > alone+2*others {
		t.Errorf("got %q in %d steps, against %d without the other functions", got, steps, alone)
	}
}

func TestOnlyTheFourthEditionHasServer(t *testing.T) {
	for _, text := range []string{
		`return server.call('echo', 1)`, `return _G.server.call('echo', 1)`, `return loadstring('return server')().call('echo', 1)`,
	} {
		for _, edition := range []Edition{ThirdEdition, FourthEdition} {
			script, err := Compile([]byte(text), edition, nil)
			if err != nil {
				t.Fatal(err)
			}
			var out reply.Writer
			err = new(Machine).Run(script, &testHost{budget: testBudget}, nil, nil, &out)
			if (err == nil) != (edition == FourthEdition) {
				t.Errorf("%s in edition %d: %q", text, edition, out.Buf)
			}
		}
	}
}
