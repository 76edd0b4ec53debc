package resp

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/server/resp/internal/parser"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
)

// A command is one row of the table.
type command struct {
	redis.Command
	run func(*request)
	// subs lists the subcommands. If there are any, run answers HELP.
	subs []*command
	// shortRead means that the command is first tried as a direct read, and shortWrite as part of a series.
	shortRead, shortWrite bool
	// pops means that it is one of the popCommands.
	pops bool
	// keyspaceRead, unless nil, lets a command without keys be a direct read.
	keyspaceRead *keyspaceRead
	// number is its index among all commands and subcommands.
	number int
}

// Flags that only the server needs, in the bits above package redis's flags. The first four are Redis's own flags.
const (
	loading redis.Flags = 1 << (16 + iota)
	stale
	noauth
	nomulti
	// direct commands run immediately between MULTI and EXEC, instead of being queued.
	direct
	// barrier makes a command wait until all earlier commands are answered, and makes later commands wait for its
	// reply. The store keeps the other commands in order: see conn_order.go.
	barrier
	// script commands run a Lua script, which may write although they lack the write flag.
	script
	// local commands read no data, although Redis gives them the readonly flag.
	local
	// stored commands read the state of a store, although Redis does not give them the readonly flag.
	stored
)

// table holds every command. byName indexes the commands by name, and the subcommands as container|sub. They are filled
// at startup, because some commands describe the table.
var (
	table      []*command
	byName     = map[string]*command{}
	whyRefused = map[string]string{}
)

func init() {
	for _, c := range ownCommands() {
		c.keyspaceRead = keyspaceReads[c.Name]
		register(c)
	}
	for _, row := range redis.Table() {
		isShortRead := row.Is(redis.ReadOnly) && !row.Is(redis.Blocking)
		register(&command{Command: *row, run: runData, shortRead: isShortRead, shortWrite: isShortWrite(row)})
	}
	for _, refusal := range refusals {
		for name := range strings.FieldsSeq(refusal.names) {
			whyRefused[name] = refusal.reason
		}
	}
	fillSentinelTable()
}

// register adds a command to the table, or a subcommand to its container.
func register(c *command) {
	c.number, c.pops = len(byName), c.isNamedIn(popCommands)
	byName[c.Name] = c
	name, _, isSub := strings.Cut(c.Name, "|")
	if !isSub {
		table = append(table, c)
		return
	}
	if byName[name] == nil {
		container := redis.Command{Name: name, Arity: -2, Group: c.Group, Summary: "Groups several subcommands. Use HELP to list them."}
		register(&command{Command: container, run: help})
	}
	byName[name].subs = append(byName[name].subs, c)
}

// lookup is the function of that name, for a command that probably has the same name as the connection's last command.
func (c *conn) lookup(args [][]byte) *command {
	if last := c.lastCommand.Load(); last != nil && last.Is(redis.Typed) && redis.EqualFold(args[0], last.Name) {
		return last // typed commands have no subcommands
	}
	_, index := c.commands()
	return lookupIn(index, args)
}

// lookup returns the command that args name, or nil. If a subcommand is missing or unknown, it returns the container.
func lookup(args [][]byte) *command { return lookupIn(byName, args) }

// lookupIn is lookup in the index of one port.
func lookupIn(index map[string]*command, args [][]byte) *command {
	var buf [2*parser.MaxCommandName + 1]byte
	name, ok := appendLower(buf[:0], args[0])
	if !ok {
		return nil
	}
	c := index[string(name)]
	if c == nil || c.subs == nil || len(args) < 2 {
		return c
	}
	if name, ok = appendLower(append(name, '|'), args[1]); ok {
		if sub := index[string(name)]; sub != nil {
			return sub
		}
	}
	return c
}

// appendLower appends a name in lower case. It reports false if the name cannot be a command name.
func appendLower(b, name []byte) ([]byte, bool) {
	if len(name) > parser.MaxCommandName {
		return b, false
	}
	for _, c := range name {
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		} else if c == '|' {
			return b, false
		}
		b = append(b, c)
	}
	return b, true
}

// displayName is the name as people write it.
func (c *command) displayName() string { return strings.ToUpper(strings.ReplaceAll(c.Name, "|", " ")) }

// usesStore reports whether the command consists of operations. The server answers other commands by itself.
func (c *command) usesStore() bool {
	return c.Is(redis.Write|redis.ReadOnly|script|stored) && !c.Is(local)
}

// canSplit reports whether the keys of the command may lie in several partitions below
// [store.KeyspaceLevel]. The store's client splits the blocking commands that pop from one of many keys.
func (c *command) canSplit() bool {
	return c.Is(redis.Splittable) || (c.Is(redis.Blocking) && (c.Keys.Last == -2 || c.Keys.CountAt > 0))
}

func (c *command) arityError() string {
	return "ERR wrong number of arguments for '" + c.Name + "' command"
}

// isOneOf reports whether an argument is one of the given lower-case words.
func isOneOf(arg []byte, words ...string) bool {
	return slices.ContainsFunc(words, func(word string) bool { return redis.EqualFold(arg, word) })
}

// runData runs a command of [redis.Table].
func runData(r *request) {
	t, keys := &r.translation, len(r.args)-1
	if keys > store.MaxOps && r.spec.Is(redis.Splittable) && r.conn.server.config.Store.Map().Level < store.LargeLevel {
		r.failUnsupported(fmt.Sprintf("ERR %d keys in one command; the limit is %d until the cluster reaches feature level %d",
			keys, store.MaxOps, store.LargeLevel))
		return
	}
	if r.spec.UsesAnyKey(r.args) {
		s := callScript
		if r.spec.Is(redis.DenyOOM) {
			s = growingCallScript
		}
		r.runAsScript(s, r.args)
		return
	}
	t.Ops = r.op[:0]
	if problem := t.Translate(&r.spec.Command, r.args, r.out.RESP3); problem != "" {
		r.fail(problem)
		return
	}
	store.SetDB(t.Ops, r.db)
	r.conn.markOwnWrites(t.Ops)
	t.Ops[0].Redeliver = r.asksForReceipt()
	if r.conn.tx == nil && r.spec.Blocks(r.args) {
		r.block(t.Ops[0])
		return
	}
	r.slow = t.Ops[0].Kind == store.Do && !r.spec.Is(redis.Splittable) && r.growsWithCollection()
	if !r.split {
		r.replyWithAll(t.Ops, renderData)
		if r.conn.isStrict() && r.spec.publishes() && !r.isQueued {
			r.countOwnReceivers(r.args[1])
		}
		return
	}
	r.call.Ops, r.render = t.Ops, renderData
	m := r.conn.server.config.Store.Map()
	partitionOf := func(key []byte) int { return m.Partition(ring.Slot(key)) }
	for _, ops := range t.Split(partitionOf) {
		r.addCall(&router.Call{Ops: ops, Partition: partitionOf(ops[0].Key)})
	}
}

// growsWithCollection reports whether the work of a data command may grow with the size of a collection.
func (r *request) growsWithCollection() bool {
	if !r.spec.Is(redis.Fast | redis.Short) {
		return true
	}
	return len(r.args) > 2 && r.spec.Is(redis.Counted)
}

func renderData(w *reply.Writer, r *request) { r.translation.Render(w, r.results()) }

// unknownCommand is the error for a command that is not in the table. Libraries that have a fallback look for the
// error's first words, so a refusal begins with them too.
func (c *conn) unknownCommand(args [][]byte) string {
	if reason := whyRefused[strings.ToLower(truncate(args[0]))]; reason != "" && c.port != sentinelPort {
		return fmt.Sprintf("ERR unknown command '%s': %s", args[0], reason)
	}
	var shown strings.Builder
	for _, arg := range args[1:] {
		if shown.Len() >= maxShownBytes {
			break
		}
		fmt.Fprintf(&shown, "'%.*s' ", maxShownBytes-shown.Len(), arg)
	}
	return fmt.Sprintf("ERR unknown command '%s', with args beginning with: %s", truncate(args[0]), shown.String())
}

// unknownSubcommandError returns the error if args name a subcommand that the container does not have.
func (c *command) unknownSubcommandError(args [][]byte) string {
	if c.subs == nil || len(args) == 1 || redis.EqualFold(args[1], "help") {
		return ""
	}
	sub := truncate(args[1])
	if reason := cmp.Or(whyRefused[c.Name+"|"+strings.ToLower(sub)], whyRefused[c.Name]); reason != "" {
		return "ERR unknown subcommand '" + sub + "': " + reason
	}
	return "ERR unknown subcommand '" + sub + "'. Try " + c.displayName() + " HELP."
}

// subcommandSyntaxError is the error for arguments that the arity of a subcommand does not rule out.
func (r *request) subcommandSyntaxError() string {
	return fmt.Sprintf("ERR unknown subcommand or wrong number of arguments for '%s'. Try %s HELP.",
		r.args[1], bytes.ToUpper(r.args[0]))
}

// help lists the subcommands of a container.
func help(r *request) {
	if len(r.args) > 2 {
		r.fail("ERR wrong number of arguments for '" + r.spec.Name + "|help' command")
		return
	}
	r.out.Array(2*len(r.spec.subs) + 1)
	r.out.Status(r.spec.displayName() + " <subcommand> [<arg> [value] [opt] ...]. Subcommands are:")
	for _, sub := range r.spec.subs {
		_, name, _ := strings.Cut(sub.displayName(), " ")
		r.out.Status(strings.TrimSpace(name + " " + sub.Usage))
		r.out.Status("    " + sub.Summary)
	}
}
