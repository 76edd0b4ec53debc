package twins

import (
	"slices"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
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
func readTable(c *driver.Client) []tableRow {
	for c.Working() {
		results := c.Pipeline(driver.Read("COMMAND"), driver.Read("COMMAND", "DOCS"))
		if results[0].OK() && results[1].OK() {
			rows := tableRows(results[0].Value, results[1].Value)
			c.Report.Table = nil
			for _, row := range rows {
				c.Report.Table = append(c.Report.Table, driver.Write(row.Words()).FullName())
			}
			return rows
		}
		c.TakePause()
	}
	return nil
}

// tableRows joins the replies of COMMAND and COMMAND DOCS. A command that has subcommands is replaced by them.
func tableRows(infos, docs reply.Value) (rows []tableRow) {
	const name, arity, flags, firstKey, lastKey, subcommands = 0, 1, 2, 3, 4, 9
	for _, info := range infos.Items {
		fields := info.Items
		doc := driver.MapValue(docs, string(fields[name].Text))
		if len(fields[subcommands].Items) > 0 {
			rows = append(rows, tableRows(fields[subcommands], driver.MapValue(doc, "subcommands"))...)
			continue
		}
		row := tableRow{arity: int(driver.Number(fields[arity])), flags: driver.Texts(fields[flags])}
		row.Name, row.Group = string(fields[name].Text), string(driver.MapValue(doc, "group").Text)
		if arguments := driver.MapValue(doc, "arguments").Items; len(arguments) > 0 {
			row.Usage = string(driver.MapValue(arguments[0], "name").Text)
		}
		row.severalKeys = row.is("movablekeys") || driver.Number(fields[firstKey]) != driver.Number(fields[lastKey])
		rows = append(rows, row)
	}
	return rows
}
