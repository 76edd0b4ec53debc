package lua

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

var seeds = flag.Int("seeds", 150, "number of generated scripts of each kind")

// A generator writes random scripts that terminate and do not depend on undefined behavior.
type generator struct {
	*rand.Rand
	numbers, functions []string // the variables in scope
	names              int
	inLoop             bool
}

func (g *generator) pick(choices ...string) string { return choices[g.IntN(len(choices))] }

// several concatenates a random number of choices, limited by most.
func (g *generator) several(most int, choices ...string) (s string) {
	for range g.IntN(most + 1) {
		s += g.pick(choices...)
	}
	return s
}

func (g *generator) name() string {
	g.names++
	if g.IntN(4) == 0 {
		return g.pick("a", "b", "c") // may shadow another variable
	}
	return fmt.Sprint("v", g.names)
}

// fill replaces N with a number, B with a condition, A with any value, L with a list, V with a variable and F with
// a function.
func (g *generator) fill(template string, depth int) string {
	var out strings.Builder
	for _, c := range template {
		switch c {
		case 'N':
			out.WriteString(g.number(depth))
		case 'B':
			out.WriteString(g.condition(depth))
		case 'A':
			out.WriteString(g.fill(g.pick("N", "B", "V", "nil", "'s' .. int(N) .. int(N)", "B and N", "B or V", "t[int(N)]"), depth))
		case 'L':
			out.WriteString(g.fill(g.pick("A", "A, A", "A, F(N, A)", "F(N), A", "(F(N))", "A, ...", "...", "(...)"), depth))
		case 'V':
			out.WriteString(g.pick(g.numbers...))
		case 'F':
			out.WriteString(g.pick(g.functions...))
		default:
			out.WriteRune(c)
		}
	}
	return out.String()
}

func (g *generator) number(depth int) string {
	if depth <= 0 {
		return g.pick(g.pick(g.numbers...), g.pick("1", "2", "3", "7", "0.5", "11"))
	}
	return g.fill(g.pick("V", "N + N", "N - N", "N * N % 97", "(N) / 4", "- V", "(N) % 5 ^ 2", "(B and N or N)", "(F(N, A))",
		"select('#', L)", "#(int(N) .. 'x')", "({N, N, x = N}).x", "('1' + N)", "t:get(N)", "(m + V)"), depth-1)
}

func (g *generator) condition(depth int) string {
	if depth <= 0 {
		return g.fill(g.pick("true", "false", "V < V", "t[1]"), 0)
	}
	return g.fill(g.pick("N < N", "N >= N", "N <= V", "V > N", "V == N", "(A) ~= (A)", "not (B)", "B and B", "B or B", "(B or B) and B"), depth-1)
}

func (g *generator) block(depth int, declared ...string) string {
	numbers, functions := g.numbers, g.functions
	g.numbers = append(slices.Clip(numbers), declared...)
	var block string
	for range 1 + g.IntN(4) {
		block += g.statement(depth) + g.pick(" ", "; ", "\n", " -- note\n")
	}
	g.numbers, g.functions = numbers, functions
	return block
}

func (g *generator) loop(depth int, declared ...string) string {
	was := g.inLoop
	g.inLoop = true
	defer func() { g.inLoop = was }()
	return g.block(depth, declared...)
}

func (g *generator) body(depth int, name string) string {
	was := g.inLoop
	g.inLoop = false
	defer func() { g.inLoop = was }()
	return fmt.Sprintf("(%s, ...) if spent() then return 1 end %s %s end", name, g.block(depth, name),
		g.fill(g.pick("return N", "return N, L", "return F(N, L)"), 1))
}

func (g *generator) statement(depth int) string {
	name, kinds := g.name(), 12
	if depth == 0 {
		kinds = 4
	}
	depth--
	switch g.IntN(kinds) {
	case 0:
		s := "local " + name + g.fill(g.pick(" = N", ", _ = N, L", ", _, _ = F(N)"), 2)
		g.numbers = append(g.numbers, name)
		return s
	case 1:
		return g.fill(g.pick("V = N", "V, V = V, V", "V, t[int(V)], V = N, A, N", "t[int(N)] = A", "V = B and V or V"), 2)
	case 2:
		return g.fill(g.pick("log(L)", "log({L})", "log(V, V)", "later[#later+1] = function() V = V + 1 return V end"), 2)
	case 3:
		if g.inLoop {
			return g.fill("if B then break end", 1)
		}
		return g.fill("F(N)", 1)
	case 4:
		return g.fill("if B then ", 3) + g.block(depth) + g.fill("elseif B then ", 2) + g.block(depth) + g.pick("", "else "+g.block(depth)) + "end"
	case 5:
		return "for " + name + g.fill(g.pick(" = 1, 3", " = int(N), 1, -2", " = 0.5, int(N), 1.5"), 1) + " do " + g.loop(depth, name) + "end"
	case 6:
		return "for _, " + name + g.fill(" in ipairs{N, N} do ", 1) + g.loop(depth, name) + "end"
	case 7:
		return g.fill("while not spent() and (B) do ", 2) + g.loop(depth) + "end"
	case 8:
		return "repeat local r = count() " + g.loop(depth, "r") + "until spent() or r % 3 < 1"
	case 9:
		name = fmt.Sprint("f", g.names)
		g.functions = append(g.functions, name)
		return "local function " + name + g.body(depth, g.name())
	case 10:
		return "log(pcall(function" + g.body(depth, name) + g.fill(", N, L))", 1)
	}
	return "do " + g.block(depth) + g.fill(g.pick("", "", "", "if B then error('e') end ", "if B then log(V + t[9]) end "), 1) + "end"
}

func (g *generator) program() string {
	g.numbers, g.functions = []string{"a", "b", "c"}, []string{"id"}
	return show + `local out, later, calls, a, b, c = {}, {}, 0, 1, 2, 3 ` +
		`local function count() calls = calls + 1 return calls end local function spent() return count() > 60 end ` +
		// The script hides two known differences: Lua merges the constants 0 and -0, and names the variable in an error
		// about (false or x).
		`local function log(...) out[#out+1] = show(...):gsub('%-0%f[^%d.]', '0'):gsub("%a+ '%w+' %((a boolean value)%)", '%1') end ` +
		`local function id(...) return ... end ` +
		`local function int(n) return math.abs(math.floor(n) % 5) end ` +
		`local t, m = {get = function(_, n) return n end}, setmetatable({}, {__add = function(_, n) return n + 1 end}) ` +
		"log(pcall(function(...)\n" + g.block(3) + g.block(3) + "end, 4, nil, 5)) " +
		"for _, f in ipairs(later) do log(f()) end log(a, b, c, t) return table.concat(out, ';')"
}

func literal(s string) string {
	text := "'"
	for _, c := range []byte(s) {
		if c < ' ' || c > '~' || c == '\'' || c == '\\' {
			text += fmt.Sprintf("\\%03d", c)
		} else {
			text += string(c)
		}
	}
	return text + "'"
}

func (g *generator) pattern() string {
	subject := literal(g.several(10, "a", "b", "a", "1", " ", "(", ")", "-", "]", "A", "\x00"))
	pattern := literal(g.several(6, "a", "b", ".", "%a", "%d", "%S", "%p", "*", "+", "-", "?", "(", ")", "(.)", "(a*)", "()", "[ab]", "[^a]",
		"[a-c%d]", "[", "]", "^", "$", "%b()", "%f[%w]", "%1", "%", "%z"))
	position := g.pick("nil", "1", "3", "-2", "0", "20")
	return showing(fmt.Sprintf(g.pick("string.find(%s, %s, %s)", "string.match(%s, %s, %s)", "string.gsub(%s, %s, '<%%1>', %s)",
		"string.gsub(%s, %s, show, %s)", "(function(f) return {f()}, {f()}, {f()} end)(string.gmatch(%s, %s, %s))"), subject, pattern, position))
}

func (g *generator) anyNumber() string {
	return g.pick("1", "-1", "0.5", "255", "-129", "1e14", "999999.5", "0.0001", "2^31", "2^53", "2^63", "2^64", "-2^63", "1e300", "5e-324", "1/0",
		"tonumber('0')", "tonumber('-0')", fmt.Sprint(g.Int32()), fmt.Sprint(g.NormFloat64()), fmt.Sprintf("%de%d", g.IntN(2000)-1000, g.IntN(40)-20))
}

func (g *generator) format() string {
	format := "%" + g.several(2, "-", "+", " ", "#", "0") + g.pick("", "", "1", "9", "25") + g.pick("", "", ".", ".1", ".4", ".14", ".20") +
		g.pick("d", "i", "u", "o", "x", "X", "e", "E", "f", "g", "G", "c", "s", "q")
	if strings.Contains(format, "#") && strings.ContainsAny(format, "gG") {
		// The C library drops zeros by mistake when rounding carries into the exponent, as for 999999.5.
		return showing(fmt.Sprintf("string.format('%s', %s)", format, g.pick("1", "0.5", "1e14", "0.0001", "123456.5")))
	}
	numeral := literal(g.several(5, "1", "0", "9", "-", "+", ".", "e", "x", "0x", "f", "p", " ", "inf"))
	return showing(fmt.Sprintf("string.format('%s', %s), tostring(%s), tonumber(%s), tonumber(%[4]s, 16), bit.%s(%s, %s)", format, g.anyNumber(),
		g.anyNumber(), numeral, g.pick("bxor", "arshift", "rol", "tobit"), g.anyNumber(), g.anyNumber()))
}

// data returns a value whose tables have at most one key outside their array.
func (g *generator) data(depth int) string {
	switch g.IntN(2 + min(depth, 1)*2) {
	case 0:
		return g.anyNumber()
	case 1:
		return g.pick("true", "cjson.null", literal(g.several(4, "a", "\"", "\\", "/", "\x00", "\x1f", "\xff", strings.Repeat("x", 30))))
	case 2:
		return "{[" + g.pick("'k'", "2", "11", "-1", "0.5") + "] = " + g.data(depth-1) + "}"
	}
	return "{" + g.several(3, g.data(depth-1)+", ", g.data(depth-1)+", ") + "}"
}

func (g *generator) codec() string {
	switch g.IntN(5) {
	case 0:
		return showing("cjson.encode(" + g.data(3) + ")")
	case 1:
		return showing("cjson.decode(" + literal(g.several(6, "[", "]", "{", "}", `{"k":`, `"`, `"a"`, ",", ":", "1", "-", ".5", "e2", "0", " ", "null",
			"true", "n", `\n`, `\u00e9`, `\ud83d`, `\ude00`, `\`, "\x00", "inf")) + ")")
	case 2:
		return showing("(function(s) return s, cmsgpack.unpack(s) end)(cmsgpack.pack(" + g.data(3) + "))")
	case 3:
		data := make([]byte, g.IntN(12))
		for i := range data {
			data[i] = []byte{byte(g.Uint32()), byte(0xc0 + g.IntN(32)), byte(g.IntN(3)), 0x92}[g.IntN(4)]
		}
		return showing("cmsgpack.unpack_one(" + literal(string(data)) + ")")
	}
	format := literal(g.several(4, "b", "B", "h", "H", "l", "L", "T", "i", "I3", "i7", "f", "d", "x", "c1", "c0", "s", ">", "<", "!", "!2", " "))
	return showing(fmt.Sprintf("(function(s) return s, pcall(struct.unpack, %s, s) end)(struct.pack(%[1]s, %s, %s, %s, %s))", format,
		g.anyNumber(), g.anyNumber(), g.anyNumber(), g.anyNumber()))
}

func TestGeneratedScriptsAgreeWithRedis(t *testing.T) {
	for name, generate := range map[string]func(*generator) string{
		"programs": (*generator).program, "patterns": (*generator).pattern, "formats": (*generator).format, "codecs": (*generator).codec,
	} {
		t.Run(name, func(t *testing.T) {
			r, completed := startReference(t), 0
			for seed := range *seeds {
				want := r.compare(generate(&generator{Rand: rand.New(rand.NewPCG(uint64(seed), 0))}), false)
				if t.Failed() {
					t.Fatalf("seed %d", seed)
				}
				if want[0] == '$' && !strings.Contains(want, "\r\nfalse, <user_script") {
					completed++
				}
			}
			if completed < *seeds/3 {
				t.Errorf("only %d of %d scripts ran without an error", completed, *seeds)
			}
		})
	}
}
