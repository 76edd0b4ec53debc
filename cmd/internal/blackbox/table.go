package blackbox

import (
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/kv/redis/draw"
	"github.com/understudy-kv/understudy/kv/reply"
)

// A tableRow is a command or a subcommand, as the cluster describes it.
type tableRow struct {
	draw.Row
	arity       int
	flags       []string
	severalKeys bool
}

func (r tableRow) is(flag string) bool { return slices.Contains(r.flags, flag) }

// accepts reports whether words name the row and fit its arity. Other commands abort a transaction.
func (r tableRow) accepts(words []string) bool {
	name := r.Words()
	named := len(words) >= len(name) && slices.Equal(words[:len(name)], name)
	return named && (len(words) == r.arity || (r.arity < 0 && len(words) >= -r.arity))
}

// readTable asks the cluster for its command table. It returns nil if the run ends first.
func (c *client) readTable() []tableRow {
	for c.working() {
		results := c.pipeline(read("COMMAND"), read("COMMAND", "DOCS"))
		if results[0].ok() && results[1].ok() {
			rows := tableRows(results[0].Value, results[1].Value)
			c.report.Table = nil
			for _, row := range rows {
				c.report.Table = append(c.report.Table, write(row.Words()).fullName())
			}
			return rows
		}
		c.pause()
	}
	return nil
}

// tableRows joins the replies of COMMAND and COMMAND DOCS. A command that has subcommands is replaced by them.
func tableRows(infos, docs reply.Value) (rows []tableRow) {
	const name, arity, flags, firstKey, lastKey, subcommands = 0, 1, 2, 3, 4, 9
	for _, info := range infos.Items {
		fields := info.Items
		doc := mapValue(docs, string(fields[name].Text))
		if len(fields[subcommands].Items) > 0 {
			rows = append(rows, tableRows(fields[subcommands], mapValue(doc, "subcommands"))...)
			continue
		}
		row := tableRow{arity: int(number(fields[arity])), flags: texts(fields[flags])}
		row.Name, row.Group = string(fields[name].Text), string(mapValue(doc, "group").Text)
		if arguments := mapValue(doc, "arguments").Items; len(arguments) > 0 {
			row.Usage = string(mapValue(arguments[0], "name").Text)
		}
		row.severalKeys = row.is("movablekeys") || number(fields[firstKey]) != number(fields[lastKey])
		rows = append(rows, row)
	}
	return rows
}

// mapValue returns the value that a map has for a name, or the zero value.
func mapValue(m reply.Value, name string) reply.Value {
	for i := 0; i+1 < len(m.Items); i += 2 {
		if string(m.Items[i].Text) == name {
			return m.Items[i+1]
		}
	}
	return reply.Value{}
}

// spell returns a whole reply as text that shows its types, such as *[$a :1 _]. A null of RESP2 is $-1 or *-1.
func spell(v reply.Value) string {
	var b strings.Builder
	spellInto(&b, v)
	return b.String()
}

func spellInto(b *strings.Builder, v reply.Value) {
	b.WriteByte(v.Kind)
	switch {
	case v.Null && v.Kind != '_':
		b.WriteString("-1")
	case v.IsAggregate():
		b.WriteByte('[')
		for i, item := range v.Items {
			if i > 0 {
				b.WriteByte(' ')
			}
			spellInto(b, item)
		}
		b.WriteByte(']')
	default:
		b.Write(v.Text)
	}
}

// A selector is a client that returns to its database when it reconnects.
type selector struct {
	*client
	db string
}

func newSelector(c *client, db string) *selector {
	s := &selector{client: c, db: db}
	c.setup = func() []command { return []command{read("SELECT", s.db)} }
	return s
}

// use makes the next commands run in a database. It sends nothing if the connection should be there already.
func (s *selector) use(db string) {
	if s.db == db {
		return
	}
	s.db = db
	if s.conn != nil && !s.exchange(read("SELECT", db))[0].ok() {
		s.disconnect()
	}
}

// follow notes the effect of a command on the connection's database.
func (s *selector) follow(one command, r result) {
	if one.name() == "SELECT" && r.ok() {
		s.db = one.words[1]
	}
}
