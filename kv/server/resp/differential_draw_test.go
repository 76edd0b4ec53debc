package resp_test

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// A sequence is what two connections send to an empty server.
type sequence struct {
	protocol int
	steps    []drawnStep
	scripted bool // each data command is called by a script
}

// A drawnStep is one command.
type drawnStep struct {
	conn    int // 0 or 1
	row     string
	args    []string
	fills   bool // its arguments are a key and any number of elements
	expires bool // it gives a key one millisecond, which passes before the next step
}

// String returns lines to paste into redis-cli.
func (s sequence) String() string {
	text, conn := fmt.Sprintln("HELLO", s.protocol), 0
	for i, step := range s.steps {
		if i > 0 && step.conn != conn {
			text += "# on the other connection\n"
		}
		text, conn = text+fmt.Sprintln(step), step.conn
	}
	return text
}

func (s drawnStep) String() string {
	words := slices.Clone(s.args)
	for i, word := range words {
		if quoted := strconv.Quote(word); word == "" || strings.ContainsAny(quoted, ` \'`) {
			words[i] = quoted
		}
	}
	return strings.Join(words, " ")
}

const (
	stepsPerSequence = 200
	keysPerType      = 3
	// Absolute deadlines are drawn from the second that begins the year 2200 to deadlineSpan seconds
	// later. No lifetime that is drawn ends there.
	firstDeadline, deadlineSpan = 7258118400, 3
)

// dataGroups are the groups of commands that have keys of their own, named after them.
var dataGroups = []string{"string", "list", "set", "hash", "sorted-set"}

// Values at the edges of what Redis parses, and beyond them.
var (
	notNumbers  = []string{"", "x", " 1", "1 ", "1x", "-", "nan", "1,5"}
	notIntegers = append(strings.Fields("1.5 +1 01 -0 1e2 0x10 9223372036854775808 -9223372036854775809"), notNumbers...)
	oddIntegers = append(slices.Repeat(strings.Fields(`9223372036854775807 9223372036854775806 -9223372036854775808
		-9223372036854775807 4611686018427387904 2147483647 2147483648 -2147483649 4294967296`), 3), notIntegers...)
	oddFloats = append(slices.Repeat(strings.Fields(`inf +inf -inf Infinity 1e308 -1e308 1e309 5e-324 1e-400 1e5000 1e17 1e-7 .5 5.
		1e 0x1p4 0x.8 1_0 9007199254740993 3.0000000000000004 -1e-30`), 3), oddIntegers...)
	oddTimes    = strings.Fields("0 -1 9223372036854775807 -9223372036854775808 9223372036854775808 1.5")
	oddStrings  = []string{"", "\x00", "a\r\nb", "\xff\xff", "a b", "*", strings.Repeat("long", 20), strings.Repeat("page", 1100)}
	oddPatterns = []string{"", "[", "[^", "[a-", "[]", `\`, `\*`, "**?", "[z-a]*", `[\]]`, "*[0-9"}
)

// A generator draws a sequence.
type generator struct {
	*rand.Rand
	steps []drawnStep
	size  int // collections begin with up to so many elements

	// Of the command that is being drawn:
	row     tableRow
	step    drawnStep
	numKeys int  // what it has said of the number of its keys, or 0
	sloppy  bool // its options may repeat or contradict one another
}

func newGenerator(seed uint64) *generator { return &generator{Rand: rand.New(rand.NewPCG(seed, 0))} }

// drawSequence fills some keys, and then draws commands, half of them of one group.
func drawSequence(seed uint64, rows []tableRow) sequence {
	g := newGenerator(seed)
	g.size = oneOf(g, 3, 3, 8, 8, 30, 700)
	for _, group := range dataGroups {
		for range keysPerType {
			g.fill(group)
		}
	}
	focus := oneOf(g, rows...).group
	focused := slices.DeleteFunc(slices.Clone(rows), func(r tableRow) bool { return r.group != focus })
	between := rowsBetweenDatabases(seed, rows)
	commands := func(conn, n int) {
		for range n {
			if len(between) > 0 && g.oneIn(5) {
				g.command(conn, oneOf(g, between...))
			}
			g.command(conn, oneOf(g, oneOf(g, rows, focused)...))
		}
	}
	for len(g.steps) < stepsPerSequence {
		conn := g.IntN(2)
		switch g.IntN(4) {
		case 0:
			g.fill(oneOf(g, dataGroups...))
		case 1:
			if g.oneIn(2) {
				g.command(conn, tableRow{"watch", focus, "key [key ...]"})
				commands(g.IntN(2), g.IntN(3))
			}
			g.command(conn, tableRow{name: "multi"})
			commands(conn, g.IntN(5))
			commands(1-conn, g.IntN(2))
			g.command(conn, tableRow{name: oneOf(g, "exec", "exec", "exec", "exec", "discard")})
		default:
			commands(conn, g.IntN(16))
		}
	}
	return sequence{protocol: 2 + int(seed%2), steps: withoutWatchedSwaps(seed, g.steps)}
}

func oneOf[T any](g *generator, choices ...T) T { return choices[g.IntN(len(choices))] }

func (g *generator) oneIn(n int) bool { return g.IntN(n) == 0 }

// mostly returns the usual value, and now and then one of the odd ones.
func (g *generator) mostly(usual any, odd ...string) string {
	if g.oneIn(8) {
		return oneOf(g, odd...)
	}
	return fmt.Sprint(usual)
}

// fill adds to a key what belongs there, and may give it a lifetime.
func (g *generator) fill(group string) {
	name := map[string]string{"string": "set", "list": "rpush", "set": "sadd", "hash": "hset", "sorted-set": "zadd"}[group]
	args := []string{name, fmt.Sprint(group, g.IntN(keysPerType))}
	scores := oneOf(g, 1, g.size) // ranges by name need equal scores
	for range 1 + g.IntN(g.size) {
		switch group {
		case "string":
			args = append(args[:2], g.value())
		case "hash":
			args = append(args, g.element(), g.value())
		case "sorted-set":
			args = append(args, fmt.Sprint(g.IntN(scores)), g.element())
		default:
			args = append(args, g.element())
		}
	}
	g.steps = append(g.steps, drawnStep{row: name, args: args, fills: true})
	if g.oneIn(3) {
		g.steps = append(g.steps, drawnStep{row: "expire", args: []string{"expire", args[1], fmt.Sprint(g.lifetime())}})
	}
}

// command draws the arguments of a row from its usage, and sometimes damages them. No damage moves a
// number to another place, where it might be a short lifetime or an endless timeout.
func (g *generator) command(conn int, row tableRow) {
	g.row, g.numKeys, g.sloppy = row, 0, g.oneIn(8)
	g.step = drawnStep{conn: conn, row: row.name}
	words := g.expand(row.grammar())
	var args []string
	for _, word := range words {
		args = append(args, g.argument(word, words))
	}
	switch damage := g.IntN(50); {
	case damage == 0 && !slices.Contains([]string{"zrank", "zrevrank"}, row.name): // Redis 7.0 has no option there
		args = append(args, "junk")
	case damage == 1 && len(args) > 0:
		args[g.IntN(len(args))] = "junk"
	case damage == 2 && len(args) > 0:
		args = args[:g.IntN(len(args))]
	}
	g.step.args = append(row.words(), args...)
	g.steps = append(g.steps, g.step)
}

// outline returns a command that fits the usage, and whose keys and values are their positions.
func outline(seed uint64, row tableRow) []string {
	g := newGenerator(seed)
	args := row.words()
	for i, word := range g.expand(row.grammar()) {
		if word == "numkeys" {
			word = fmt.Sprint(g.numKeys)
		} else if !isKeyword(word) {
			word = fmt.Sprint(i)
		}
		args = append(args, word)
	}
	return args
}

func isKeyword(word string) bool { return word == strings.ToUpper(word) || word == "nosort" }

var usageToken = regexp.MustCompile(`[\[\]<>|]|[^\[\]<>| ]+`)

// A usageTerm is a word, or a choice between lists of terms: <a | b c>, [a | b c] or [a b ...].
type usageTerm struct {
	word               string
	choices            [][]usageTerm
	optional, repeated bool
}

func (r tableRow) grammar() usageTerm {
	term, _ := parseUsage(usageToken.FindAllString(r.usage, -1))
	return term
}

// parseUsage reads a choice up to its closing bracket.
func parseUsage(tokens []string) (term usageTerm, rest []string) {
	term.choices = make([][]usageTerm, 1)
	for len(tokens) > 0 {
		token, last := tokens[0], &term.choices[len(term.choices)-1]
		tokens = tokens[1:]
		switch token {
		case "]", ">":
			term.optional = token == "]"
			return term, tokens
		case "[", "<":
			var inner usageTerm
			inner, tokens = parseUsage(tokens)
			*last = append(*last, inner)
		case "|":
			term.choices = append(term.choices, nil)
		case "...":
			term.repeated = true
		default:
			*last = append(*last, usageTerm{word: token})
		}
	}
	return term, nil
}

// expand makes the choices of a term, and returns keywords and the names of arguments.
func (g *generator) expand(term usageTerm) (words []string) {
	if term.word == "numkeys" {
		g.numKeys = 1 + g.IntN(3)
	}
	times := 1
	switch {
	case term.word != "":
		return []string{term.word}
	case term.repeated && g.numKeys > 0 && !g.sloppy:
		times = g.numKeys - 1
	case term.repeated, term.optional && g.sloppy:
		times = g.IntN(3)
	case term.optional:
		times = g.IntN(2)
	}
	for range times {
		for _, inner := range oneOf(g, term.choices...) {
			words = append(words, g.expand(inner)...)
		}
	}
	return words
}

// argument draws a value for one of the words of a command.
func (g *generator) argument(word string, words []string) string {
	if isKeyword(word) {
		return g.mostly(word, strings.ToLower(word))
	}
	if g.row.name == "select" {
		return g.database()
	}
	named := func(part string) bool { return strings.Contains(g.row.name, part) }
	switch word {
	case "key", "key1", "key2", "newkey", "source", "destination", "src", "dst", "destkey":
		return g.key()
	case "numkeys":
		return g.mostly(g.numKeys, oddIntegers...)
	case "member", "field", "element", "pivot":
		return g.element()
	case "value", "message", "bit":
		if named("bitfield") {
			return g.integer()
		} else if named("bit") {
			return g.mostly(g.IntN(2), oddIntegers...)
		}
		return g.value()
	case "score", "weight":
		return g.float()
	case "increment", "decrement":
		if named("float") || named("zincrby") {
			return g.float()
		}
		return g.integer()
	case "start", "stop", "end", "min", "max":
		if named("lex") || slices.Contains(words, "BYLEX") {
			return g.mostly(oneOf(g, "-", "+", "["+g.element(), "("+g.element()), "", "a", "[", "(", "+a", "-a")
		} else if named("score") || named("zcount") || slices.Contains(words, "BYSCORE") {
			return oneOf(g, "", "", "(") + oneOf(g, "-inf", "+inf", g.float(), g.float())
		}
		return g.integer()
	case "count", "index", "rank", "len", "limit", "num-matches", "min-match-len":
		if named("rand") { // Redis would return billions of elements
			return g.mostly(g.position(), oneOf(g, notIntegers...), "9223372036854775807", "-9223372036854775808")
		}
		return g.integer()
	case "offset":
		if g.row.group == "sorted-set" {
			return g.integer()
		}
		// The greatest that are valid would make values of 512 MiB.
		return g.mostly(g.IntN(30+g.size), oneOf(g, notIntegers...), "-1", "#1", "#3", "4294967296", "9223372036854775807")
	case "encoding":
		return g.mostly(oneOf(g, "i", "u")+fmt.Sprint(oneOf(g, 1, 3, 8, 13, 32, 63, 64)), "i0", "i65", "I8", "u", "8")
	case "seconds":
		return g.mostly(g.mostly(g.lifetime(), "9223372036854775", "-9223372036854776"), oddTimes...)
	case "milliseconds":
		if g.oneIn(4) {
			g.step.expires = true
			return "1"
		}
		return g.mostly(1000*g.lifetime(), oddTimes...)
	case "unix-time-seconds":
		return g.mostly(firstDeadline+g.Int64N(deadlineSpan), oneOf(g, oddTimes...), "1000")
	case "unix-time-milliseconds":
		return g.mostly(1000*firstDeadline+250*g.Int64N(4*deadlineSpan), oneOf(g, oddTimes...), "1000")
	case "ttl":
		if slices.Contains(words, "ABSTTL") {
			return g.mostly(1000*firstDeadline+250*g.Int64N(4*deadlineSpan), "0", "-1", "1.5")
		}
		return g.mostly(oneOf(g, 0, 1000*g.lifetime()), "-1", "1.5")
	case "frequency":
		return g.mostly(g.IntN(256), "-1", "256", "x")
	case "serialized-value":
		return g.payload()
	case "timeout":
		return g.mostly("0.002", oneOf(g, notNumbers...), "-1", "2e-3", "1e100", "inf")
	case "cursor":
		return g.mostly(0, "x", "1.5", " 0", "18446744073709551616")
	case "pattern":
		return g.mostly(oneOf(g, "*", "*1", "?", "m?", "[hm]*", "[^s]*[0-2]", "s*t*"), oddPatterns...)
	case "type":
		return oneOf(g, "string", "list", "set", "hash", "zset", "ZSET", "stream", "none")
	case "destination-db", "db", "index1", "index2":
		return g.database()
	}
	panic(fmt.Sprintf("no values are known for %q in the usage of %s", word, g.row.name))
}

// key is mostly one that was filled for the group of the command.
func (g *generator) key() string {
	group := strings.Replace(g.row.group, "bitmap", "string", 1)
	if !slices.Contains(dataGroups, group) || g.oneIn(12) {
		group = oneOf(g, dataGroups...)
	}
	return fmt.Sprint(group, g.IntN(keysPerType))
}

func (g *generator) element() string {
	if g.oneIn(10 + g.size) {
		return oneOf(g, oddStrings...)
	}
	n := g.IntN(g.size)
	return strings.Repeat("m", n%2*(1+n/20)) + fmt.Sprint(n)
}

// value is short enough that LCS stays within the limit on work.
func (g *generator) value() string {
	v := oneOf(g, g.element, g.integer, g.float)()
	return v[:min(len(v), 100)]
}

func (g *generator) position() int { return oneOf(g, 1, 1, -1) * g.IntN(oneOf(g, 3, g.size+2)) }

func (g *generator) integer() string { return g.mostly(g.position(), oddIntegers...) }

func (g *generator) float() string {
	return g.mostly(float64(g.position())/oneOf(g, 1.0, 1, 2, 10), oddFloats...)
}

// lifetime returns seconds that outlast the test, and are minutes apart from those of any other step:
// which of two deadlines is later must not depend on the speed of a server.
func (g *generator) lifetime() int { return 100 * (1000*g.IntN(10) + len(g.steps)) }
