package redis

import (
	"cmp"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/internal/access/category"
	"github.com/understudy-kv/understudy/kv/internal/level"
	"github.com/understudy-kv/understudy/kv/reply"
)

// A Command is one row of the command table. As in Redis, the command's name counts as its first argument.
type Command struct {
	// Name is in lowercase. A subcommand's name has the form "object|encoding".
	Name string
	// Usage shows the arguments after the name, in the notation of the Redis manual.
	Usage string
	// Arity is the number of arguments. A negative value -n means at least n.
	Arity int
	Flags Flags
	Keys  KeySpec
	// Access is what the command does with its first key. OtherAccess is what it does with its other keys, or zero if
	// that is the same. Use [Command.AccessTo], because options may change them.
	Access, OtherAccess Access
	// Group is the command's section of the Redis manual. It implies a category for access rules, such as @hash.
	Group string
	// Categories, unless zero, replaces the category of Group. The categories that follow from Flags are added to it.
	Categories category.Mask
	Summary    string
	// Level is the lowest feature level at which the command works. Its options or its size may need a higher one.
	// A new command needs a level that no release supports.
	Level uint64
	// DoLevel is the lowest feature level at which replicas evaluate the command from the log, or zero if they
	// never do. It differs from Level only for a [Typed] command.
	DoLevel uint64

	// optionLevel, unless zero, is the feature level from which the command accepts optional arguments. Below it, the
	// command's arity was exact.
	optionLevel  uint64
	isSubcommand bool

	run func(*call)
	// wait parses the arguments of a Blocking command. It has no keyspace.
	wait func(*call) Wait
	// remote, unless nil, replaces run if there is a [Remote].
	remote func(*call)
	// accessWith, unless nil, returns the access that replaces Access for these arguments, or zero if none does.
	accessWith func(args [][]byte) Access
}

// Flags are the properties of a command.
type Flags uint

// The flags. Those before Short also exist in Redis.
const (
	Write Flags = 1 << iota
	ReadOnly
	// DenyOOM commands may need more memory, and are refused at the memory limit.
	DenyOOM
	Fast
	NoScript
	// Blocking commands make only one attempt in this package, as they do in a transaction. The caller does the
	// waiting.
	Blocking
	// Short commands have a reply of a few bytes per argument, and their work is proportional to their arguments. They
	// may therefore share a log entry with the commands of other clients.
	Short
	// Typed commands are logged as typed operations, which store.Translation makes from their arguments.
	Typed
	// Splittable commands may have keys in several partitions, each of which does its part.
	Splittable
	// Asking commands are never redirected to another node. This flag also exists in Redis.
	Asking
	// Counted commands take a count after their key. Redis calls them Fast, however many elements that asks for.
	Counted
	// ListPop commands remove elements from one end of a list, and only return them. A [Keeper] can keep those elements.
	ListPop
)

// A KeySpec says which arguments are keys.
type KeySpec struct {
	// Every Step-th argument from First to Last is a key. A negative Last counts from the end. If First is zero, there
	// are no such keys.
	First, Last, Step int
	// CountAt, unless zero, is the index of an argument that gives the number of keys after it.
	CountAt int
	// Pairs means that a value follows each of those keys.
	Pairs bool
	// Store means that the STORE option of SORT or GEORADIUS may name one more key.
	Store bool
	// Streams means that the keys are the first half of the arguments after STREAMS.
	Streams bool
}

var (
	oneKey  = KeySpec{First: 1, Last: 1, Step: 1}
	twoKeys = KeySpec{First: 1, Last: 2, Step: 1}
	allKeys = KeySpec{First: 1, Last: -1, Step: 1}
)

// In returns the keys among args, which must fit the arity. If the key count is invalid, it returns none of the counted
// keys, because the command then fails without accessing them.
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
		for counted := k.counted(args); len(counted) > 0; counted = counted[k.CountedStep():] {
			if !yield(counted[0]) {
				return
			}
		}
		if k.Store {
			if key, ok := destination(args); ok {
				yield(key)
			}
		}
	}
}

// destination returns the key that the option STORE names.
func destination(args [][]byte) (key []byte, ok bool) {
	if EqualFold(args[0], "sort") {
		return sortDestination(args)
	}
	return geoDestination(args)
}

func (k KeySpec) counted(args [][]byte) [][]byte {
	if k.Streams {
		keys, _ := skimStreamRead(args)
		return keys
	}
	if k.CountAt == 0 {
		return nil
	}
	rest := args[k.CountAt+1:]
	n, ok := ParseInt(args[k.CountAt])
	if !ok || n <= 0 || n > int64(len(rest)/k.CountedStep()) {
		return nil
	}
	return rest[:int(n)*k.CountedStep()]
}

// CountedStep returns the distance between the keys that follow CountAt.
func (k KeySpec) CountedStep() int {
	if k.Pairs {
		return 2
	}
	return 1
}

// table holds every data command.
var table = join(
	typedCommands,
	keyCommands, expiryCommands, sortCommands,
	stringCommands, bitmapCommands,
	hashCommands, listCommands, setCommands,
	sortedSetCommands, sortedSetRangeCommands, sortedSetCombineCommands,
	publishCommands, databaseCommands,
	hyperLogLogCommands, geoCommands, geoSearchCommands, hashExpiryCommands,
	streamCommands, streamReadCommands, streamGroupCommands, streamInfoCommands,
	dumpCommands, hashAccessCommands, conditionalCommands,
)

var (
	byName    = index(table)
	evaluated = slices.DeleteFunc(slices.Clone(table), func(c *Command) bool { return c.run == nil })
)

// join concatenates groups of rows, and sets the fields that follow from others. It panics if a row is incomplete, so
// that no program can start with one.
func join(groups ...[]*Command) []*Command {
	rows := slices.Concat(groups...)
	for _, c := range rows {
		if problem := c.problem(); problem != "" {
			panic("redis: the row of " + c.Name + " " + problem + "; see 'Adding a Redis command' in CONTRIBUTING.md")
		}
		if !c.Is(Typed) {
			c.DoLevel = c.Level
		}
	}
	return rows
}

// problem returns what is wrong with a row, or the empty string.
func (c *Command) problem() string {
	hasKeys := c.Keys != KeySpec{} && !c.Publishes() // a shard channel is only routed like a key
	changes := (c.Access | c.OtherAccess).Change() != 0
	switch {
	case c.Level < level.First || c.Level > level.Highest:
		return "needs a Level from kv/internal/level"
	case c.Is(Write) == c.Is(ReadOnly):
		return "needs either the flag Write or the flag ReadOnly"
	case hasKeys && (!c.Access.isValid() || !cmp.Or(c.OtherAccess, c.Access).isValid()):
		return "needs an Access that is Inspects, Reads, one kind of change, or Reads with one kind of change"
	case changes && c.Is(ReadOnly):
		return "is ReadOnly, but its Access changes a key"
	case c.run == nil && !c.Is(Typed):
		return "needs a run function"
	case c.wait == nil && c.Is(Blocking):
		return "is Blocking, and needs a wait function"
	}
	return ""
}

// A nameIndex is a hash table of commands, with linear probing. A command is looked up several times on each replica,
// and a Go map would need a lowercase copy of its name each time.
type nameIndex [2048]*Command

func index(commands []*Command) *nameIndex {
	x := new(nameIndex)
	for _, c := range commands {
		c.isSubcommand = strings.Contains(c.Name, "|")
		slot := x.place([]byte(c.Name))
		if *slot != nil {
			panic("redis: two rows have the name " + c.Name)
		}
		*slot = c
	}
	return x
}

// place returns the slot that holds the command with a name, or the empty slot where it belongs. It ignores case.
func (x *nameIndex) place(name []byte) **Command {
	h := uint(len(name))
	if n := len(name); n > 1 { // four bytes tell nearly all names apart
		h += uint((uint32(name[0])<<24 | uint32(name[1])<<16 | uint32(name[n/2])<<8 | uint32(name[n-1]) | 0x20202020) * 0x9e3779b1 >> 21)
	}
	for ; ; h++ {
		if c := &x[h%uint(len(x))]; *c == nil || EqualFold(name, (*c).Name) {
			return c
		}
	}
}

// Table returns all data commands. It must not be changed.
func Table() []*Command { return table }

// Commands returns the rows of [Table] that replicas can evaluate. It must not be changed.
func Commands() []*Command { return evaluated }

// maxNameBytes is longer than every name in the table.
const maxNameBytes = 32

// Lookup returns the command that a replica evaluates for args. It returns nil if there is none with that name and
// that many arguments.
func Lookup(args [][]byte) *Command {
	if c := Find(args); c != nil && c.run != nil && c.Accepts(len(args)) {
		return c
	}
	return nil
}

// Find returns the row of [Table] that args name, or nil. It does not check the number of arguments.
func Find(args [][]byte) *Command {
	if len(args) == 0 || len(args[0]) >= maxNameBytes {
		return nil
	}
	if c := *byName.place(args[0]); c != nil && !c.isSubcommand {
		return c
	}
	if len(args) == 1 || len(args[0])+1+len(args[1]) >= maxNameBytes {
		return nil
	}
	name := append(append(make([]byte, 0, maxNameBytes), args[0]...), '|')
	return *byName.place(append(name, args[1]...))
}

// Accepts reports whether the command can have n arguments.
func (c *Command) Accepts(n int) bool { return n == c.Arity || (c.Arity < 0 && n >= -c.Arity) }

// DoLevelFor returns the DoLevel of the command with n arguments.
func (c *Command) DoLevelFor(n int) uint64 {
	if n > -c.Arity {
		return max(c.DoLevel, c.optionLevel)
	}
	return c.DoLevel
}

// Is reports whether the command has any of the flags. A nil command has none.
func (c *Command) Is(f Flags) bool { return c != nil && c.Flags&f != 0 }

// A Wait describes what a blocking command waits for: an element in a collection of Type at one of Keys.
type Wait struct {
	Keys    [][]byte
	Type    collection.Type
	Timeout time.Duration // zero means no timeout
	// for streams, which entries satisfy the wait on each key; see [Available]
	Conditions []string
}

// Blocks reports whether a command may wait with these arguments. XREAD does so only with BLOCK.
func (c *Command) Blocks(args [][]byte) bool {
	if !c.Is(Blocking) || !c.Keys.Streams {
		return c.Is(Blocking)
	}
	_, block := skimStreamRead(args)
	return block
}

// Wait returns what a [Blocking] command waits for, or the error reply for invalid arguments. The result has no keys if
// the arguments do not ask to wait.
func (c *Command) Wait(args [][]byte) (w Wait, problem string) {
	env := &Env{Steps: MaxSteps}
	parser := call{command: c, args: args, env: env, out: output{new(reply.Writer), env}}
	end := attempt(&parser, func(call *call) { w = c.wait(call) })
	return w, withDetail(end.text, end.detail)
}
