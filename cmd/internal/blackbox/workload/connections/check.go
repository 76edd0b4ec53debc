package connections

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// A dialogue holds the replies that a client expects, and those that have arrived before its connection ended.
type dialogue struct {
	expected []expectation
	replies  []heardReply
}

// An expectation is a command and a pattern for its reply, in the notation of [driver.Spell]. In a pattern, … matches
// any text.
type expectation struct{ line, pattern string }

type heardReply struct {
	text    string
	at      time.Duration
	refused bool // it is an error that the state of the cluster has caused
}

// noReply is the pattern for a command that is not answered.
const noReply = ""

func (d *dialogue) expect(line, pattern string) {
	if pattern != noReply {
		d.expected = append(d.expected, expectation{line, pattern})
	}
}

// listen receives the expected replies. It reports false if the connection ends first.
func (d *dialogue) listen(c *driver.Client) bool {
	for len(d.replies) < len(d.expected) {
		one := driver.Read(strings.Fields(d.expected[len(d.replies)].line)).MayFail()
		v, arrived := c.AwaitReply(one)
		if !arrived {
			return false
		}
		r := driver.Result{Value: v, Outcome: c.Judge(one, v)}
		c.Count(one, r)
		isLoading := func(item reply.Value) bool { return item.IsError() && driver.ErrorCode(item) == "LOADING" }
		refused := r.Outcome == driver.Refused || slices.ContainsFunc(v.Items, isLoading) // as PING in a transaction may be
		d.replies = append(d.replies, heardReply{text: driver.Spell(v), at: c.Now(), refused: refused})
	}
	return true
}

// isSetup reports whether libraries send a command once per connection. The state of the cluster never causes an error for
// such a command (docs/use/redis.md). Others may return LOADING, as in Redis.
func isSetup(line string) bool {
	begins := func(name string) bool { return strings.HasPrefix(line, name) }
	return slices.ContainsFunc([]string{"HELLO", "SELECT", "RESET", "CLIENT SET"}, begins)
}

func (d *dialogue) check(tally *exempt.Tally) []check.Violation {
	for i, r := range d.replies {
		want := d.expected[i]
		if tally.Excuses(exempt.RefusalInDialogue, r.refused && !isSetup(want.line)) {
			return nil
		}
		if matchesPattern(r.text, want.pattern) {
			continue
		}
		var before []string
		for _, e := range d.expected[max(i-8, 0):i] {
			before = append(before, e.line)
		}
		return []check.Violation{driver.NewViolation(driver.RepliesAsDocumented, r.at, "%s returned %s instead of %s, after %s",
			driver.Shorten(want.line), driver.Shorten(r.text), driver.Shorten(want.pattern), driver.Shorten(strings.Join(before, "; ")))}
	}
	return nil
}

func matchesPattern(text, pattern string) bool {
	parts := strings.Split(pattern, "…")
	if len(parts) == 1 {
		return text == pattern
	}
	text, found := strings.CutPrefix(text, parts[0])
	for _, part := range parts[1 : len(parts)-1] {
		if found {
			_, text, found = strings.Cut(text, part)
		}
	}
	return found && strings.HasSuffix(text, parts[len(parts)-1])
}

// A connectionModel predicts the replies on one connection.
type connectionModel struct {
	protocol, db           int
	name, library, version string
	silent                 bool // after CLIENT REPLY OFF
	skipped                int  // the number of commands whose replies are dropped

	inMulti, aborted bool
	queued           []string
}

// reply runs a command and returns the pattern of its reply.
func (m *connectionModel) reply(line string) string {
	direct := slices.Contains([]string{"MULTI", "EXEC", "DISCARD", "RESET"}, line)
	pattern := ""
	switch {
	case !m.inMulti || direct:
		pattern = m.run(line)
	case strings.HasPrefix(line, "CLIENT REPLY"):
		m.aborted, pattern = true, "-ERR Command not allowed inside a transaction"
	case strings.Contains(patternOf(fixedReplies, line), rejected):
		m.aborted, pattern = true, m.run(line)
	default:
		m.queued, pattern = append(m.queued, line), "+QUEUED"
	}
	if m.silent || m.skipped > 0 {
		pattern = noReply
	}
	m.skipped = max(m.skipped-1, 0)
	return pattern
}

// run returns the reply in the version of the protocol that applies after the command.
func (m *connectionModel) run(line string) string {
	pattern := cmp.Or(patternOf(fixedReplies, line), patternOf(storeReplies, line))
	if pattern == "" {
		pattern = m.change(strings.Fields(line))
	}
	if m.protocol == 2 {
		return inRESP2.Replace(pattern)
	}
	return inRESP3.Replace(pattern)
}

// rejected marks the replies of commands that abort a transaction when they are queued.
const rejected = "<rejected>"

var (
	inRESP2 = strings.NewReplacer("<map>", "*", "<set>", "*", "<null>", "$-1", "<text>", "$", rejected, "")
	inRESP3 = strings.NewReplacer("<map>", "%", "<set>", "~", "<null>", "_", "<text>", "=txt:", rejected, "")
)

// change runs a command whose reply depends on the state of the connection or on its argument.
func (m *connectionModel) change(words []string) (pattern string) {
	last := strings.Trim(words[len(words)-1], `"`)
	if last == "\x7f" {
		return "-ERR … cannot contain spaces, newlines or special characters."
	}
	switch name := strings.Join(words[:max(len(words)-1, 1)], " "); name {
	case "ECHO":
		return "$" + last
	case "GET":
		return fmt.Sprint("$", m.db)
	case "SELECT":
		m.db = int(last[0] - '0')
	case "HELLO", "HELLO 2 SETNAME", "HELLO 3 SETNAME":
		if len(words) > 1 {
			m.protocol = int(words[1][0] - '0')
		}
		if len(words) > 2 {
			m.name = last
		}
		return fmt.Sprintf("<map>[$server $… $proto :%d $id :… $modules *[]]", m.protocol)
	case "CLIENT":
		return m.describe(last)
	case "CLIENT SETNAME":
		m.name = last
	case "CLIENT SETINFO LIB-NAME":
		m.library = last
	case "CLIENT SETINFO LIB-VER":
		m.version = last
	case "CLIENT REPLY":
		m.silent = last == "OFF" || (m.silent && last == "SKIP")
		m.skipped = map[string]int{"SKIP": 2}[last]
	case "RESET":
		*m = connectionModel{protocol: 2, library: m.library, version: m.version}
		return "+RESET"
	default:
		return m.transact(name)
	}
	return "+OK"
}

func (m *connectionModel) describe(subcommand string) (pattern string) {
	switch {
	case subcommand == "INFO":
		return fmt.Sprintf("<text>id=… name=%s age=… flags=N db=%d sub=0 psub=0 ssub=0 multi=-1 … user=default redir=-1 resp=%d "+
			"lib-name=%s lib-ver=%s\n", m.name, m.db, m.protocol, m.library, m.version)
	case m.name == "":
		return "<null>"
	}
	return "$" + m.name
}

// transact runs MULTI, EXEC or DISCARD.
func (m *connectionModel) transact(name string) (pattern string) {
	switch {
	case name == "MULTI" && m.inMulti:
		return "-ERR MULTI calls can not be nested"
	case name == "MULTI":
		m.inMulti = true
		return "+OK"
	case !m.inMulti:
		return "-ERR " + name + " without MULTI"
	}
	queued, aborted := m.queued, m.aborted
	m.inMulti, m.aborted, m.queued = false, false, nil
	switch {
	case name == "DISCARD":
		return "+OK"
	case aborted:
		return "-EXECABORT …"
	}
	var replies []string
	for _, line := range queued {
		replies = append(replies, m.run(line))
	}
	return "*[" + strings.Join(replies, " ") + "]"
}

func patternOf(table []expectation, line string) string {
	if i := slices.IndexFunc(table, func(e expectation) bool { return e.line == line }); i >= 0 {
		return table[i].pattern
	}
	return ""
}
