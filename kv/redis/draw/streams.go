package draw

import (
	"fmt"
	"slices"
	"strings"
)

// Streams holds the options and the state for stream commands. These rarely succeed unless their IDs, groups and
// consumers fit together, so they are drawn from templates instead of their usage strings.
type Streams struct {
	// Redis70 leaves out the IDs that Redis 7.0 does not know.
	Redis70 bool
	// Approximate makes commands trim only with ~, and keeps entries small.
	Approximate bool
	// MinIdle is an idle time in milliseconds that is too long for any entry to reach during a test.
	MinIdle int64

	time int // the first part of the newest ID so far
}

// StreamTemplates are the names of stream commands with usages whose words [Generator.Template] knows.
var StreamTemplates = []string{
	"xadd key new-id fields", "xadd key new-id fields", "xadd key new-id fields",
	"xadd key [NOMKSTREAM] [<MAXLEN exactness length | MINID exactness id> [limit]] new-id fields",
	"xtrim key <MAXLEN exactness length | MINID exactness id> [limit]",
	"xdel key id [id ...]", "xlen key",
	"xrange key start end [COUNT count]", "xrevrange key end start [COUNT count]",
	"xsetid key next-id [ENTRIESADDED added] [MAXDELETEDID id]",
	"xread [COUNT count] [BLOCK 1] STREAMS <key after | key key after after>",
	"xreadgroup GROUP group consumer COUNT count [BLOCK 1] STREAMS key unread",
	"xreadgroup GROUP group consumer COUNT count [NOACK] STREAMS key unread",
	"xreadgroup GROUP group consumer [COUNT count] STREAMS key key unread unread",
	"xgroup|create key group <id | 0 | $> [MKSTREAM] [ENTRIESREAD added]",
	"xgroup|setid key group <id | 0 | $> [ENTRIESREAD added]",
	"xgroup|createconsumer key group consumer", "xgroup|delconsumer key group consumer", "xgroup|destroy key group",
	"xack key group id [id ...]",
	"xpending key group", "xpending key group [IDLE min-idle] start end count [consumer]",
	"xclaim key group consumer min-idle id [id ...] [IDLE idle | TIME 1000] [RETRYCOUNT count] [FORCE] [JUSTID] [LASTID id]",
	"xautoclaim key group consumer min-idle start [COUNT count] [JUSTID]",
	"xinfo|stream key [FULL [COUNT count]]", "xinfo|groups key", "xinfo|consumers key group",
}

// Template draws a command from a name and a usage such as those of [StreamTemplates]. Unknown words stay as they are.
func (g *Generator) Template(template string) Command {
	name, usage, _ := strings.Cut(template, " ")
	row := Row{Name: name, Usage: usage}
	g.numKeys, g.sloppy = 0, false
	args := row.Words()
	for _, word := range g.expand(row.grammar()) {
		args = append(args, g.streamWord(word)...)
	}
	return g.finish(name, args...)
}

// Damage sometimes spoils, adds or drops an argument of a command that was drawn from a template.
func (g *Generator) Damage(c Command) Command {
	at := 1 + g.IntN(len(c.Args)-1)
	switch g.IntN(40) {
	case 0:
		c.Args = append(c.Args, "junk")
	case 1:
		g.spoil(&c.Args[at])
	case 2:
		c.Args = c.Args[:at]
	}
	return c
}

func (g *Generator) streamCommand(row Row) Command {
	templates := slices.DeleteFunc(slices.Clone(StreamTemplates), func(t string) bool { return !strings.HasPrefix(t, row.Name+" ") })
	if len(templates) == 0 {
		panic("there is no template for " + row.Name)
	}
	return g.Damage(g.Template(OneOf(g, templates...)))
}

// fillStream returns commands that give a stream a group and some entries, of which one is pending.
func (g *Generator) fillStream(key string) []Command {
	commands := []Command{g.Template("xgroup|create " + key + " group0 0 MKSTREAM")}
	for range 1 + g.IntN(min(g.Size, 4)) {
		commands = append(commands, g.Template("xadd "+key+" next-id fields"))
	}
	return append(commands, g.Template("xreadgroup GROUP group0 consumer COUNT 1 STREAMS "+key+" unread"))
}

var oddIDs = strings.Fields(`0 0-0 0-1 x 1- -1 1-1-1 1-x 01-01 +1 - + ( (- (0-0 * 1-* 18446744073709551616
	18446744073709551615-18446744073709551614 (18446744073709551615-18446744073709551615`)

func (g *Generator) streamID() string {
	time := g.IntN(g.Streams.time + 2)
	return OneOf(g, fmt.Sprint(time), fmt.Sprint(time, "-0"), fmt.Sprint(time, "-", g.IntN(2)))
}

// streamWord draws the arguments for one word of a template.
func (g *Generator) streamWord(word string) []string {
	pick := func(choices ...string) []string { return []string{OneOf(g, choices...)} }
	mostly := func(usual any, odd ...string) []string { return []string{g.Mostly(usual, odd...)} }
	switch word {
	case "key":
		return []string{g.Prefix + g.Mostly(fmt.Sprint("stream", g.IntN(2)), "stream0", "stream1", "stream2", "string")}
	case "group":
		return mostly("group0", "group1", "group1", "")
	case "consumer":
		return mostly(fmt.Sprint("consumer", g.IntN(3)), "", "\xff")
	case "id":
		return mostly(g.streamID(), g.streamID(), g.streamID(), OneOf(g, oddIDs...))
	case "next-id":
		g.Streams.time += g.IntN(2)
		return pick(fmt.Sprint(g.Streams.time, "-", g.drawn), fmt.Sprint(g.Streams.time+1))
	case "new-id":
		g.Streams.time += g.IntN(2)
		return mostly(fmt.Sprint(g.Streams.time, "-*"), g.streamID(), fmt.Sprint(g.Streams.time+1), "0-0", "0-*", "-*", "1-1-*", "x")
	case "start", "end":
		whole := map[string]string{"start": "-", "end": "+"}[word]
		return mostly(OneOf(g, whole, g.streamID(), "("+g.streamID()), oddIDs...)
	case "after":
		if !g.Streams.Redis70 && g.OneIn(8) {
			return pick("+")
		}
		return mostly(g.streamID(), "$", "$", ">", "-", "x")
	case "unread":
		return mostly(OneOf(g, ">", ">", ">", "0", g.streamID()), "$", "x")
	case "fields":
		fields := []string{"name", fmt.Sprint(g.IntN(1000))}
		if g.OneIn(6) {
			fields = append(fields, OneOf(g, "name", "other", ""), "x")
		}
		if !g.Streams.Approximate && g.OneIn(20) {
			fields[g.IntN(2)] = OneOf(g, oddStrings...)
		}
		return fields
	case "exactness":
		if g.Streams.Approximate {
			return pick("~")
		}
		return []string{"="}[:g.IntN(2)]
	case "limit":
		if g.Streams.Approximate || g.OneIn(8) {
			return append([]string{"LIMIT"}, mostly(g.IntN(250), "0", "-1", "x")...)
		}
		return nil
	case "length":
		return mostly(g.Size/2+g.IntN(g.Size), "0", "1", "-1", "x")
	case "count":
		return mostly(g.IntN(OneOf(g, 4, g.Size)), "-1", "x", "1000000")
	case "added":
		return mostly(g.IntN(3*g.Size), "-1", "-2", "x")
	case "min-idle":
		return mostly(OneOf(g, 0, 0, g.Streams.MinIdle), "-1", "x")
	case "idle":
		return mostly(7_200_000, "0", "-5", "x")
	}
	return []string{word}
}
