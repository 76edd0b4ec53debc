package lua

import (
	"os"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/reply"
)

// A testHost has a budget of steps, and answers every command with its last argument unless it has a call function.
type testHost struct {
	budget, steps int
	old           bool // scripts run in FirstEdition
	call          func(args [][]byte, resp3 bool) []byte
	charged       func(steps int)
	seed          uint64
	logged        []string
	out           reply.Writer
}

func (h *testHost) Call(args [][]byte, resp3 bool) []byte {
	if h.call != nil {
		return h.call(args, resp3)
	}
	h.out.Buf = h.out.Buf[:0]
	h.out.Bulk(args[len(args)-1])
	return h.out.Buf
}

func (h *testHost) Permits(args [][]byte) (permitted, known bool) {
	return string(args[0]) == "get", string(args[0]) != "unknown"
}

func (h *testHost) Charge(steps int) bool {
	if h.charged != nil {
		h.charged(steps)
	}
	h.steps += steps
	return h.steps <= h.budget
}

func (h *testHost) Random() uint64            { return h.seed }
func (h *testHost) Log(_ int, message string) { h.logged = append(h.logged, message) }

const testBudget = 1 << 24

// evaluate compiles and runs a script, and returns the encoded reply.
func evaluate(m *Machine, host *testHost, text string, resp3 bool) (string, error) {
	out := reply.Writer{RESP3: resp3}
	edition := SecondEdition
	if host.old {
		edition = FirstEdition
	}
	script, err := Compile([]byte(text), edition, nil)
	if err != nil {
		out.Error(err.Error())
	} else {
		err = m.Run(script, host, [][]byte{[]byte("key")}, [][]byte{[]byte("arg")}, &out)
	}
	return string(out.Buf), err
}

// show defines a function that describes values regardless of the order of pairs, of addresses and of NaN's sign.
const show = `local function show(...) local r = {} for i = 1, select('#', ...) do local v = select(i, ...) ` +
	`if type(v) == 'table' then local e = {} for k, x in pairs(v) do e[#e+1] = show(k) .. '=' .. show(x) end ` +
	`table.sort(e) r[i] = '{' .. table.concat(e, ' ') .. '}' ` +
	`elseif type(v) == 'string' then r[i] = '<' .. v .. '>' elseif type(v) == 'function' then r[i] = 'function' ` +
	`elseif v ~= v then r[i] = 'nan' elseif type(v) == 'number' then r[i] = string.format('%.17g', v) ` +
	`else r[i] = tostring(v) end end return table.concat(r, ', ') end `

// showing returns a script that describes the values of expressions, or their error.
func showing(expressions string) string {
	return show + "return show(pcall(function(...) return show(" + expressions + ") end))"
}

func readCorpus(t testing.TB) (scripts []string) {
	text, err := os.ReadFile("testdata/corpus.txt")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.SplitSeq(strings.ReplaceAll(string(text), "\n  ", "\r"), "\n") {
		line = strings.ReplaceAll(line, "\r", "\n")
		if expressions, ok := strings.CutPrefix(line, "="); ok {
			scripts = append(scripts, showing(expressions))
		} else if line != "" && !strings.HasPrefix(line, "# ") {
			scripts = append(scripts, line)
		}
	}
	return scripts
}
