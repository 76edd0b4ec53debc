package resp

import (
	"bytes"
	"maps"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/kv/internal/access/category"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/server/resp/internal/parser"
	"github.com/understudy-kv/understudy/kv/store"
)

// COMMAND
func commandRoot(r *request) {
	if len(r.args) > 1 {
		help(r)
		return
	}
	commandAll(r)
}

func commandAll(r *request) {
	table, _ := r.conn.commands()
	r.out.Array(len(table))
	for _, c := range table {
		r.encodeCommand(c)
	}
}

// COMMAND COUNT
func commandCount(r *request) {
	table, _ := r.conn.commands()
	r.out.Count(len(table))
}

// COMMAND LIST [FILTERBY MODULE name | ACLCAT category | PATTERN pattern]
func commandList(r *request) {
	keep := func(*command) bool { return true }
	switch filter := r.args[2:]; {
	case len(filter) == 0:
	case len(filter) != 3 || !redis.EqualFold(filter[0], "filterby") || !isOneOf(filter[1], "module", "aclcat", "pattern"):
		r.fail(redis.SyntaxError)
		return
	default:
		if problem := checkLengths("pattern", filter[2:], store.MaxPatternBytes); problem != "" {
			r.fail(problem)
			return
		}
		kind, value := strings.ToLower(string(filter[1])), bytes.ToLower(filter[2])
		keep = func(c *command) bool {
			return (kind == "pattern" && redis.Match(value, c.Name)) || (kind == "aclcat" && c.categories()&category.Named(string(value)) != 0)
		}
	}
	_, byName := r.conn.commands()
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(byName)), func(name string) bool { return !keep(byName[name]) })
	writeTexts(&r.out, names...)
}

// COMMAND INFO [name ...]
func commandInfo(r *request) {
	if len(r.args) == 2 {
		commandAll(r)
		return
	}
	r.out.Array(len(r.args) - 2)
	for _, name := range r.args[2:] {
		if c := r.conn.lookupName(name); c != nil {
			r.encodeCommand(c)
		} else {
			r.out.Null()
		}
	}
}

// COMMAND DOCS [name ...]
func commandDocs(r *request) {
	list, _ := r.conn.commands()
	if len(r.args) > 2 {
		list = nil
		for _, name := range r.args[2:] {
			if c := r.conn.lookupName(name); c != nil {
				list = append(list, c)
			}
		}
	}
	r.encodeDocs(list)
}

// COMMAND GETKEYS command [arg ...]
func commandGetKeys(r *request) { r.listKeysOf(func(key []byte, _ redis.Access) { r.out.Bulk(key) }) }

// COMMAND GETKEYSANDFLAGS command [arg ...]
func commandGetKeysAndFlags(r *request) {
	r.listKeysOf(func(key []byte, access redis.Access) {
		r.out.Array(2)
		r.out.Bulk(key)
		r.encodeNames(keyFlags(access))
	})
}

// changeFlags holds Redis's key flags for each kind of change.
var changeFlags = map[redis.Access]struct{ mode, change string }{
	redis.Inserts:     {"RW", "insert"},
	redis.Updates:     {"RW", "update"},
	redis.Deletes:     {"RW", "delete"},
	redis.CreatesKey:  {"OW", "insert"},
	redis.ReplacesKey: {"OW", "update"},
	redis.DeletesKey:  {"RM", "delete"},
}

// keyFlags returns Redis's flags for a key to which a command has the given access.
func keyFlags(access redis.Access) []string {
	flags := changeFlags[access.Change()]
	switch {
	case access == redis.Inspects:
		return []string{"RO"}
	case access == redis.Reads:
		return []string{"RO", "access"}
	case access&redis.Reads != 0:
		return []string{"RW", "access", flags.change}
	}
	return []string{flags.mode, flags.change}
}

// listKeysOf replies with an item for each key of the command that follows the subcommand.
func (r *request) listKeysOf(item func(key []byte, access redis.Access)) {
	args := r.args[2:]
	c := r.conn.lookup(args)
	switch {
	case c == nil:
		r.fail("ERR Invalid command specified")
	case c.Keys == redis.KeySpec{} || c.Publishes():
		r.fail("ERR The command has no key arguments")
	case !c.Accepts(len(args)):
		r.fail("ERR Invalid number of arguments specified for command")
	default:
		if keys := c.NamedKeys(args); len(keys) > 0 || c.Is(script) {
			r.out.Array(len(keys))
			access, others := c.AccessTo(args)
			for _, key := range keys {
				item(key, access)
				access = others
			}
		} else {
			r.fail("ERR Invalid arguments specified for command")
		}
	}
}

// lookupName returns the command, or container|subcommand, of that name, or nil.
func (c *conn) lookupName(name []byte) *command {
	if len(name) > 2*parser.MaxCommandName {
		return nil
	}
	_, byName := c.commands()
	return byName[strings.ToLower(string(name))]
}

// encodeCommand writes the COMMAND INFO entry of a command.
func (r *request) encodeCommand(c *command) {
	w := &r.out
	w.Array(10)
	w.Text(c.Name)
	w.Integer(int64(c.Arity))
	r.encodeNames(c.flagNames())
	keys := c.routedKeys()
	w.Integer(int64(keys.First))
	w.Integer(int64(keys.Last))
	w.Integer(int64(keys.Step))
	r.encodeNames(c.categoryNames())
	writeTexts(w, c.tips(r.conn.isStrict())...)
	r.encodeKeySpecs(c)
	w.Array(len(c.subs))
	for _, sub := range c.subs {
		r.encodeCommand(sub)
	}
}

func (r *request) encodeNames(names []string) {
	r.out.Set(len(names))
	for _, name := range names {
		r.out.Status(name)
	}
}

// categoryNames returns the ACL categories of a command, each with "@".
func (c *command) categoryNames() []string {
	names := c.categories().Names()
	for i := range names {
		names[i] = "@" + names[i]
	}
	return names
}

// encodeDocs writes the COMMAND DOCS entries of commands.
func (r *request) encodeDocs(list []*command) {
	w := &r.out
	w.Map(len(list))
	for _, c := range list {
		w.Text(c.Name)
		fields := 2
		if c.Usage != "" {
			fields++
		}
		if len(c.subs) > 0 {
			fields++
		}
		w.Map(fields)
		w.Text("summary")
		w.Text(c.Summary)
		w.Text("group")
		w.Text(c.Group)
		if c.Usage != "" {
			r.encodeUsage(c)
		}
		if len(c.subs) > 0 {
			w.Text("subcommands")
			r.encodeDocs(c.subs)
		}
	}
}

// encodeUsage writes the whole usage as a single argument, which redis-cli shows verbatim.
func (r *request) encodeUsage(c *command) {
	w := &r.out
	w.Text("arguments")
	w.Array(1)
	w.Map(3)
	w.Text("name")
	w.Text(c.Usage)
	w.Text("type")
	w.Text("string")
	w.Text("display_text")
	w.Text(c.Usage)
}
