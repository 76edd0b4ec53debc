// Package redis holds the Redis commands that replicas evaluate: their table, and what each does to
// a [Keyspace].
//
// Reply, effect and cost of a command depend on nothing but its arguments, the keyspace and the [Env]. They
// are part of the format of the log: to add a command, or to change any of the three, takes a new level of
// the store. The wording of errors is the exception: see errors.go.
package redis

import (
	"iter"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/reply"
)

// A Command is one row of the table. Its arguments are counted as Redis does: the name is the first.
type Command struct {
	// Name is in lower case; that of a subcommand is "object|encoding".
	Name string
	// Usage shows the arguments behind the name, as the manual of Redis does.
	Usage string
	// Arity is how many arguments it has; a negative one is the least number.
	Arity   int
	Flags   Flags
	Keys    KeySpec
	Group   string
	Summary string

	run func(*call)
	// wait parses the arguments of a Blocking command. It has no keyspace.
	wait func(*call) Wait
}

// Flags say what kind of command one is.
type Flags uint

// The flags. All but Short and Large are those of Redis.
const (
	Write Flags = 1 << iota
	ReadOnly
	// DenyOOM commands may need more memory, and are refused when that is full.
	DenyOOM
	Fast
	NoScript
	// Blocking commands try once here, as they do in a transaction. It is for the caller to wait.
	Blocking
	// Short commands have a reply of a few bytes for each argument, and work in proportion to their
	// arguments. So they may share an entry of the log with those of other clients.
	Short
	// Large commands need the level of large commands. [Commands] does not list them.
	Large
)

// A KeySpec says which arguments are keys.
type KeySpec struct {
	// Those from First to Last, of which every Step-th; a negative Last counts from the end. There are
	// none of these if First is zero.
	First, Last, Step int
	// CountAt, unless zero, is an argument that says how many keys follow it.
	CountAt int
	// Store says that the option STORE of SORT may name one more.
	Store bool
}

var (
	oneKey  = KeySpec{First: 1, Last: 1, Step: 1}
	twoKeys = KeySpec{First: 1, Last: 2, Step: 1}
	allKeys = KeySpec{First: 1, Last: -1, Step: 1}
)

// In returns the keys among args, which fit the arity. A count that is wrong stands for no keys: the
// command then fails without looking at any.
func (k KeySpec) In(args [][]byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		last := k.Last
		if last < 0 {
			last += len(args)
		}
		for i := k.First; k.First > 0 && i <= last; i += k.Step {
			if !yield(args[i]) {
				return
			}
		}
		for _, key := range k.counted(args) {
			if !yield(key) {
				return
			}
		}
		if k.Store {
			if key, ok := sortDestination(args); ok {
				yield(key)
			}
		}
	}
}

func (k KeySpec) counted(args [][]byte) [][]byte {
	if k.CountAt == 0 {
		return nil
	}
	rest := args[k.CountAt+1:]
	if n, ok := ParseInt(args[k.CountAt]); ok && n > 0 && n <= int64(len(rest)) {
		return rest[:n]
	}
	return nil
}

var (
	table = slices.Concat(
		keyCommands,
		expiryCommands,
		sortCommands,
		stringCommands,
		bitmapCommands,
		hashCommands,
		listCommands,
		setCommands,
		sortedSetCommands,
		sortedSetRangeCommands,
		sortedSetCombineCommands,
	)
	byName = index(slices.Concat(table, bulkCommands))
)

func index(commands []*Command) map[string]*Command {
	m := make(map[string]*Command, len(commands))
	for _, c := range commands {
		m[c.Name] = c
	}
	return m
}

// Commands returns the table. It must not be changed.
func Commands() []*Command { return table }

// maxNameBytes is longer than every name in the table.
const maxNameBytes = 32

// Lookup returns the command that args ask for. It returns nil if there is none with such a name and so
// many arguments.
func Lookup(args [][]byte) *Command {
	name := make([]byte, 0, maxNameBytes)
	for _, word := range args[:min(len(args), 2)] {
		if len(name)+len(word) >= maxNameBytes || slices.Contains(word, '|') {
			break
		}
		for _, b := range word {
			name = append(name, lower(b))
		}
		if c := byName[string(name)]; c != nil && c.Accepts(len(args)) {
			return c
		}
		name = append(name, '|')
	}
	return nil
}

// Accepts reports whether the command can have n arguments.
func (c *Command) Accepts(n int) bool { return n == c.Arity || c.Arity < 0 && n >= -c.Arity }

// Is reports whether the command has any of the flags. A nil command has none.
func (c *Command) Is(f Flags) bool { return c != nil && c.Flags&f != 0 }

// A Wait is what a blocking command waits for: an element in a collection of Type at one of Keys.
type Wait struct {
	Keys    [][]byte
	Type    collection.Type
	Timeout time.Duration // zero: for ever
}

// Wait returns what a [Blocking] command waits for, or the error that its arguments are answered with.
func (c *Command) Wait(args [][]byte) (w Wait, problem string) {
	env := &Env{Steps: MaxSteps}
	parser := call{command: c, args: args, env: env, out: output{new(reply.Writer), env}}
	end := attempt(&parser, func(call *call) { w = c.wait(call) })
	return w, withDetail(end.text, end.detail)
}
