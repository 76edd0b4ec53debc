package resp_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// TestDifferentialStreams is like TestDifferential for streams, whose commands rarely succeed unless their IDs, groups
// and consumers fit together. Against Redis 7.0 it leaves out what Redis 7.4 does differently.
func TestDifferentialStreams(t *testing.T) {
	pairs := startPairs(t, "7.4")
	ours, redis := dialEndpoint(t, pairs[0].ours), dialEndpoint(t, pairs[0].redis)
	defer ours.Close()
	defer redis.Close()
	ours.do("FLUSHALL") // waits for a leader
	old := strings.HasPrefix(redis.do("HELLO", "2").fields()["version"].text, "7.0.")
	n, compared, succeeded := sequenceCount()/5, 0, map[string]bool{}
	for seed := *firstSeed; seed <= *firstSeed+n; seed++ {
		s, servers := drawStreamSequence(seed, old), pairs.of(seed)
		same, d := servers.compare(t, s)
		if d != nil {
			s, d = servers.shrink(t, s, d)
			t.Fatalf("-seed %d -sequences 1 -partitions %d differs. Shrunk:\n%v%v", seed, servers.partitions, s, d)
		}
		for _, o := range same {
			row := strings.TrimSuffix(o.step.row, inRedis70)
			compared, succeeded[row] = compared+1, succeeded[row] || o.reply.succeeded()
		}
	}
	t.Logf("%d replies were the same", compared)
	for _, r := range readRows(ours.do("COMMAND", "DOCS")) {
		if r.group == "stream" && sequenceCount() >= defaultSequences && !succeeded[r.name] {
			t.Errorf("%s never had a reply but an error, a null or an empty one", r.name)
		}
	}
}

// inRedis70 ends the row of a step whose reply is compared with that of Redis 7.0.
const inRedis70 = " (7.0)"

// streamTemplates are usages, with the words in lower case that [streamGenerator.word] knows.
var streamTemplates = []string{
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

var streamKeyTemplates = []string{
	"del key", "rename key key", "copy key key REPLACE", "type key", "get key", "llen key", "sort key", "zunion 1 key",
}

type streamGenerator struct {
	*generator
	old bool // the other server is Redis 7.0
	// approximate sequences trim only with ~, and delete nothing: Redis counts deleted entries towards a block.
	approximate bool
	time        int // of the newest ID so far
}

func drawStreamSequence(seed uint64, old bool) sequence {
	g := streamGenerator{generator: newGenerator(seed), old: old}
	g.size, g.approximate = oneOf(g.generator, 4, 10, 10, 350), g.oneIn(4)
	g.add(0, "set string 1")
	for _, key := range []string{"stream0", "stream1"} {
		g.add(0, "xgroup|create "+key+" group0 0 MKSTREAM")
		for range g.size {
			g.add(0, "xadd "+key+" next-id fields")
		}
	}
	for end := len(g.steps) + stepsPerSequence; len(g.steps) < end; {
		conn, transaction := g.IntN(2), g.oneIn(5)
		if transaction {
			g.add(conn, "multi")
		}
		for range 1 + g.IntN(6) {
			if g.oneIn(30) {
				g.damage(g.add(conn, oneOf(g.generator, streamKeyTemplates...)))
			} else if template := oneOf(g.generator, streamTemplates...); !g.approximate || !strings.HasPrefix(template, "xdel") {
				g.damage(g.add(conn, template))
			}
		}
		if transaction {
			g.add(conn, "exec")
		}
	}
	g.add(0, "xinfo|stream stream0 FULL COUNT 0")
	g.add(0, "xinfo|stream stream1 FULL COUNT 0")
	return sequence{protocol: 2 + int(seed%2), steps: g.steps}
}

func (g *streamGenerator) add(conn int, template string) *drawnStep {
	name, usage, _ := strings.Cut(template, " ")
	row := tableRow{name: name, usage: usage}
	step := drawnStep{conn: conn, row: name, args: row.words()}
	for _, word := range g.expand(row.grammar()) {
		step.args = append(step.args, g.word(word)...)
	}
	if g.old && name[0] == 'x' {
		step.row += inRedis70
	}
	g.steps = append(g.steps, step)
	return &g.steps[len(g.steps)-1]
}

// damage sometimes spoils, adds or drops an argument.
func (g *streamGenerator) damage(step *drawnStep) {
	at := 1 + g.IntN(len(step.args)-1)
	switch g.IntN(40) {
	case 0:
		step.args = append(step.args, "junk")
	case 1:
		step.args[at] = "junk"
	case 2:
		step.args = step.args[:at]
	}
}

var oddIDs = strings.Fields(`0 0-0 0-1 x 1- -1 1-1-1 1-x 01-01 +1 - + ( (- (0-0 * 1-* 18446744073709551616
	18446744073709551615-18446744073709551614 (18446744073709551615-18446744073709551615`)

func (g *streamGenerator) id() string {
	time := g.IntN(g.time + 2)
	return oneOf(g.generator, fmt.Sprint(time), fmt.Sprint(time, "-0"), fmt.Sprint(time, "-", g.IntN(2)))
}

func (g *streamGenerator) word(word string) []string {
	pick := func(choices ...string) []string { return []string{oneOf(g.generator, choices...)} }
	mostly := func(usual any, odd ...string) []string { return []string{g.mostly(usual, odd...)} }
	switch word {
	case "key":
		return mostly(fmt.Sprint("stream", g.IntN(2)), "stream0", "stream1", "stream2", "string")
	case "group":
		return mostly("group0", "group1", "group1", "")
	case "consumer":
		return mostly(fmt.Sprint("consumer", g.IntN(3)), "", "\xff")
	case "id":
		return mostly(g.id(), g.id(), g.id(), oneOf(g.generator, oddIDs...))
	case "next-id":
		g.time += g.IntN(2)
		return pick(fmt.Sprint(g.time, "-", len(g.steps)), fmt.Sprint(g.time+1))
	case "new-id":
		g.time += g.IntN(2)
		return mostly(fmt.Sprint(g.time, "-*"), g.id(), fmt.Sprint(g.time+1), "0-0", "0-*", "-*", "1-1-*", "x")
	case "start", "end":
		whole := map[string]string{"start": "-", "end": "+"}[word]
		return mostly(oneOf(g.generator, whole, g.id(), "("+g.id()), oddIDs...)
	case "after":
		if !g.old && g.oneIn(8) {
			return pick("+")
		}
		return mostly(g.id(), "$", "$", ">", "-", "x")
	case "unread":
		return mostly(oneOf(g.generator, ">", ">", ">", "0", g.id()), "$", "x")
	case "fields":
		fields := []string{"name", fmt.Sprint(g.IntN(1000))}
		if g.oneIn(6) {
			fields = append(fields, oneOf(g.generator, "name", "other", ""), "x")
		}
		if !g.approximate && g.oneIn(20) {
			fields[g.IntN(2)] = oneOf(g.generator, oddStrings...)
		}
		return fields
	case "exactness":
		if g.approximate {
			return pick("~")
		}
		return []string{"="}[:g.IntN(2)]
	case "limit":
		if g.approximate || g.oneIn(8) {
			return append([]string{"LIMIT"}, mostly(g.IntN(250), "0", "-1", "x")...)
		}
		return nil
	case "length":
		return mostly(g.size/2+g.IntN(g.size), "0", "1", "-1", "x")
	case "count":
		return mostly(g.IntN(oneOf(g.generator, 4, g.size)), "-1", "x", "1000000")
	case "added":
		return mostly(g.IntN(3*g.size), "-1", "-2", "x")
	case "min-idle": // no entry reaches an hour by waiting
		return mostly(oneOf(g.generator, 0, 0, 3_600_000), "-1", "x")
	case "idle":
		return mostly(7_200_000, "0", "-5", "x")
	}
	return []string{word}
}

// normalizeStream removes what depends on clocks, on Redis's data structure, or on the version of Redis.
func normalizeStream(step drawnStep, v respValue) respValue {
	row, old := strings.CutSuffix(step.row, inRedis70)
	switch {
	case v.kind == '-' && old && strings.HasPrefix(v.text, "ERR Unbalanced"):
		v.text = "ERR Unbalanced"
	case row == "xpending" && len(step.args) > 3:
		for _, entry := range v.items {
			entry.items[2] = roughly(entry.items[2])
		}
	case row == "xgroup|createconsumer" && old && v.kind == ':':
		v.text = "(any)" // Redis 7.0 creates a consumer only when a command has entries for it
	case strings.HasPrefix(row, "xinfo"):
		v = normalizeStreamInfo(v, old)
	}
	return v
}

// roughly marks milliseconds that depend on when a command ran. Only positive numbers may differ.
func roughly(v respValue) respValue {
	if v.text == "0" {
		v.text = "1"
	}
	v.unit = time.Millisecond
	return v
}

// normalizeStreamInfo takes a reply of XINFO, or a part of one that is a map or a list of maps.
func normalizeStreamInfo(v respValue, old bool) respValue {
	if len(v.items) == 0 || v.items[0].kind != '$' {
		for i := range v.items {
			v.items[i] = normalizeStreamInfo(v.items[i], old)
		}
		v.items = slices.DeleteFunc(v.items, func(item respValue) bool { // see xgroup|createconsumer
			fields := item.fields()
			_, isGroup := fields["last-delivered-id"]
			return old && !isGroup && (fields["pending"].text == "0" || fields["pel-count"].text == "0")
		})
		return v
	}
	ignored := "radix-tree-keys radix-tree-nodes"
	if old {
		ignored += " entries-read lag inactive active-time idle seen-time"
	}
	var kept []respValue
	for pair := range slices.Chunk(v.items, 2) {
		switch name, value := pair[0].text, &pair[1]; {
		case slices.Contains(strings.Fields(ignored), name), old && name == "consumers" && value.kind == ':':
			continue
		case name == "groups" || name == "consumers":
			*value = normalizeStreamInfo(*value, old)
		case name == "pending":
			for _, entry := range value.items {
				entry.items[len(entry.items)-2] = roughly(entry.items[len(entry.items)-2])
			}
		case name == "idle" || name == "inactive" || strings.HasSuffix(name, "-time"):
			*value = roughly(*value)
		}
		kept = append(kept, pair...)
	}
	v.items = kept
	return v
}
