package redis

import (
	"fmt"
	"math/bits"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/internal/data/longstring"
	"github.com/understudy-kv/understudy/kv/internal/level"
	"github.com/understudy-kv/understudy/kv/reply"
)

// A Keyspace holds the keys that commands work on. Keys that have expired are absent. It copies the bytes
// that it is given, and each change gives the key a new version, which WATCH notices.
type Keyspace interface {
	Lookup(key []byte) Value
	// Bytes returns a part of the string at key, within its length. It must not be changed, and is valid until the
	// key changes.
	Bytes(key []byte, from, to int) []byte
	// SetString and SetCollection replace a value of any type, and keep its expiry. A collection must not
	// be changed afterwards; an empty one deletes the key.
	SetString(key, value []byte)
	SetCollection(key []byte, c collection.Collection)
	// Overwrite puts b at an offset of the string at key, which may be absent, and fills a gap with
	// zeros. It reports false, and does nothing, if the string or the gap would be too long.
	Overwrite(key []byte, offset int, b []byte) bool
	// SetExpiry sets [Value.ExpiresAt] of a key that is present.
	SetExpiry(key []byte, at int64)
	// Copy copies the value and the expiry of an existing key to another key.
	Copy(from, to []byte)
	Delete(key []byte)
}

// A Value describes the value of a key.
type Value struct {
	Present bool
	// Collection is nil for a string. A command changes a clone or a successor of it, and stores that.
	Collection collection.Collection
	// Length is the length of a string.
	Length int
	// ExpiresAt is the last millisecond of Unix time in which the key is present, or zero.
	ExpiresAt int64
	// MemoryBytes is an estimate for key and value.
	MemoryBytes int
}

// An Env is the environment in which the commands of one log entry, or of one read, run.
type Env struct {
	Keyspace Keyspace
	// Databases is nil where only database 0 exists.
	Databases Databases
	// Undo, unless nil, lets commands change collections in place. The caller rolls it back when it undoes a command.
	Undo *collection.Undo
	// Publisher receives the messages of PUBLISH and SPUBLISH.
	Publisher Publisher
	// Notifier, unless nil, receives the keyspace notifications.
	Notifier Notifier
	// Keeper, unless nil, receives the elements that a [ListPop] command removes.
	Keeper Keeper
	// Remote is nil unless the command's keys lie in several partitions.
	Remote Remote
	// AnyKey lets SORT read the keys that its patterns name, although it has not declared them.
	AnyKey bool
	// Level is the feature level of the store. An option that a later level has added to a command is rejected as
	// unknown.
	Level uint64
	// Now is the time in milliseconds of Unix time.
	Now int64
	// Random is the state of the random number generator.
	Random uint64
	// Steps and ReplyBytes are the remaining budget. A command deducts its own steps.
	Steps, ReplyBytes int
	// Crowded means that ReplyBytes is temporarily lower than usual.
	Crowded bool
	// Allowance, unless zero, limits the memory that commands take besides their arguments and replies. Reserved is how much
	// of it the writes so far have kept.
	Allowance, Reserved int
	// ReplyAllowed and PaddingAllowed mean that the allowance has lowered the limit for replies, or for gaps in strings.
	ReplyAllowed, PaddingAllowed bool
	// AllowanceGrows lets a reply raise Allowance and ReplyBytes to fit one of its LongStrings. Such an element is copied only
	// once, so a node can return it even if it was stored under a larger budget.
	AllowanceGrows bool
	// OverAllowance is set when a command fails because of the allowance. NeededAllowance is then the least that it needs.
	OverAllowance   bool
	NeededAllowance int
	// LongStrings, unless nil, lets replies refer to long elements. [Command.Run] deducts from ReplyBytes what that saves, so
	// references change no limit.
	LongStrings *longstring.Table
	// MovingElement is the last of those elements that has left a list. A push of the same bytes shares its memory.
	MovingElement collection.ListElement
	// Large means that the command has the budget of a large command.
	Large bool
	// Pace, unless nil, is called with the number of steps as work proceeds. It may suspend the command.
	Pace func(steps int)
	// Sum is a hash of the data that commands have returned: numbers, scores and stored bytes, but not their formatting
	// in the reply. It is complete only if Summing is set.
	Sum     uint64
	Summing bool
	// Resolved is set by an XREAD that would block at the ID $. It holds the IDs with which to repeat the command.
	Resolved [][]byte

	memo memo

	// These are reused by each command.
	call   call
	idText [2*len("18446744073709551615") + 1]byte
}

// MaxSteps is the budget of one log entry. A step is roughly the work of iterating over one element.
const MaxSteps = 1 << 22

// MaxLargeSteps is the budget of a large command, which runs in slices.
const MaxLargeSteps = 1 << 30

// The cost of other work, in steps. BenchmarkBudget measures the resulting time.
const (
	lookupSteps  = 16 // to find an element
	updateSteps  = 48 // to add, change or remove an element
	sortSteps    = 10 // to sort an element into a new collection
	filterSteps  = 2  // to copy an element without sorting
	bytesPerStep = 64 // bytes that one step copies, hashes or compares

	// A hash, set or sorted set with more elements than this does not fit into the CPU caches. Once a command has
	// accessed such a collection, its lookups and updates cost several times as much.
	cachedElements = 100_000
	uncachedFactor = 3
)

// revised chooses between a former cost and the cost from [level.Pacing] on. Steps decide how many commands share an entry and
// when a snapshot is due, so a cost that is far too high slows a command down.
func (c *call) revised(former, current int) int {
	if c.env.Level < level.Pacing {
		return former
	}
	return current
}

// An Outcome says how a command ended.
type Outcome uint8

// The outcomes. For Failed and all later outcomes, the reply is an error, and the caller undoes the command's changes.
const (
	Done Outcome = iota
	// WouldBlock means that a blocking command has found nothing. Its reply is the one that it gives inside a
	// transaction.
	WouldBlock
	// Failed means that the command has returned one of its ordinary errors.
	Failed
	// OverBudget means that the command takes too much work, or that its reply is too long.
	OverBudget
	// Panicked means that the command's code has a bug.
	Panicked
)

// Run evaluates a command that [Lookup] has found, and appends its reply to out. The reply must pass through [Reword]
// before it goes to a client. The error describes a panic.
func (c *Command) Run(env *Env, args [][]byte, out *reply.Writer) (Outcome, error) {
	start := len(out.Buf)
	env.Resolved = nil
	reserved := env.Reserved
	env.call = call{command: c, args: args, env: env, keys: env.Keyspace, out: output{out, env}, replyEnd: start + env.ReplyBytes}
	end := attempt(&env.call, func(call *call) {
		if env.Remote != nil && c.remote != nil {
			c.remote(call)
		} else {
			c.run(call)
		}
		call.charge(len(args) + (len(out.Buf)-start+call.savedBytes)/bytesPerStep)
		env.ReplyBytes -= call.savedBytes
	})
	switch {
	case end.outcome != Done:
		out.Buf = out.Buf[:start]
		out.Error(loggedText(end.text, end.detail))
	case env.call.wouldBlock:
		end.outcome = WouldBlock
	}
	if env.Reserved != reserved && !c.Is(Write) {
		env.Reserved = reserved // only a write keeps what it has built
	}
	env.call = call{}
	return end.outcome, end.bug
}

// A call is one command being run.
type call struct {
	command *Command
	args    [][]byte // the name and the arguments; valid only while the command runs
	env     *Env
	keys    Keyspace
	out     output

	replyEnd   int  // the length that out may reach
	savedBytes int  // how much longer the reply would be without references
	uncached   bool // see cachedElements
	wouldBlock bool // set by a blocking command that has found nothing
	setBits    bool // the command has changed a bitmap, which sends only one notification
}

// An abort ends a call early. It is thrown as a panic, because panics have to be recovered for bugs anyway.
type abort struct {
	outcome Outcome
	text    string // an error text from errors.go
	detail  string
	bug     error
}

// attempt runs f, and returns the abort that has ended it, or the zero abort.
func attempt(c *call, f func(*call)) (end abort) {
	defer func() {
		switch v := recover().(type) {
		case nil:
		case abort:
			end = v
		default:
			end = abort{outcome: Panicked, text: InternalError}
			end.bug = fmt.Errorf("%s with %d arguments: %v", c.command.Name, len(c.args)-1, v)
		}
	}()
	f(c)
	return abort{}
}

// fail ends the command with an error, and does not return. The command's changes and its partial reply are discarded.
func (c *call) fail(text string) { panic(abort{outcome: Failed, text: text}) }

// failWith is fail for an error that names a detail.
func (c *call) failWith(text, detail string) {
	panic(abort{outcome: Failed, text: text, detail: detail})
}

// require fails unless ok.
func (c *call) require(ok bool, text string) {
	if !ok {
		c.fail(text)
	}
}

// charge deducts steps from the budget, before the work is done. It ends the command if too few steps remain, or if the
// reply has become too long. A loop that writes a reply must therefore call it for each element.
//
// A step should take about 30 ns. Steps also decide how many commands share a log entry, and when the next snapshot is due. A
// charge that is much too high therefore slows the command down, and a charge that is too low delays other clients.
func (c *call) charge(steps int) {
	if steps < 0 || steps > c.env.Steps {
		c.overBudget(TooMuchWork, largeWorkLimit)
	}
	if len(c.out.Buf) > c.replyEnd {
		c.env.Steps = 0 // writing the oversized reply uses up the budget
		c.refuseReply(len(c.out.Buf) - c.replyEnd)
	}
	c.env.Steps -= steps
	c.env.pace(steps)
}

// pace lets the command be suspended. Work that was charged in advance calls it regularly.
func (e *Env) pace(steps int) {
	if e.Pace != nil {
		e.Pace(steps)
	}
}

func (e *Env) copied(bytes int) { e.pace(2 * bytes / bytesPerStep) }

// pacer lets the command be suspended while it builds a collection.
func (c *call) pacer() collection.Pacer { return c.env.Pace }

// overBudget ends the command with the error that names its limit.
func (c *call) overBudget(usual, large string) {
	if c.env.Large {
		usual = large
	}
	panic(abort{outcome: OverBudget, text: usual})
}

// refuseReply ends a command whose reply is too long by at least excess bytes.
func (c *call) refuseReply(excess int) {
	if c.env.ReplyAllowed {
		c.exceedAllowance(c.env.Allowance + excess)
	}
	if c.env.Crowded {
		panic(abort{outcome: OverBudget, text: crowdedReply})
	}
	c.overBudget(ReplyTooLong, largeReplyLimit)
}

// random returns a number in [0, n), using SplitMix64.
func (c *call) random(n int) int {
	c.env.Random += 0x9e3779b97f4a7c15
	z := c.env.Random
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	high, _ := bits.Mul64(z^z>>31, uint64(n))
	return int(high)
}

// find returns the collection at key, as in find[collection.Hash](c, key). For a missing key it returns an empty
// collection. A value of another type fails the command.
func find[T any](c *call, key []byte) *T {
	c.charge(lookupSteps)
	v := c.keys.Lookup(key)
	if !v.Present {
		return new(T)
	}
	found, ok := any(v.Collection).(*T)
	c.require(ok, WrongType)
	if v.Collection.Len() > cachedElements && v.Collection.Type() != collection.ListType {
		c.uncached = true
	}
	return found
}

// findString returns the string at key, which may be absent. A value of another type fails the command.
func (c *call) findString(key []byte) Value {
	v := c.keys.Lookup(key)
	c.require(v.Collection == nil, WrongType)
	return v
}
