package store

import (
	"bytes"
	"math"
	"slices"

	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/raft/field"
)

// A Translation is a Redis data command as operations of a store, together with a function that builds the reply from
// their results. Everything that accepts Redis commands uses it, so a command means the same everywhere.
type Translation struct {
	// Ops run together, unless [Translation.Split] divides them.
	Ops []Op
	// MayBeLong reports that the reply is one string, which the caller may read in ranges if it is too long.
	MayBeLong bool

	command *redis.Command
	render  renderer
	partOf  []uint16 // after Split, the part of each key

	withoutIfEq bool // for scripts below [StandaloneLevel], whose SET did not know that option
}

// A renderer writes the reply to a command.
type renderer func(w *reply.Writer, t *Translation, results []Result)

// Translate sets t to the translation of a command whose arguments fit its arity. It returns the text of the error
// reply if the arguments are invalid. The operations use the memory of t.Ops if it is large enough, and refer to the
// bytes of the arguments but not to the slice args. The reply will be in version 3 of the protocol if resp3 is set.
func (t *Translation) Translate(c *redis.Command, args [][]byte, resp3 bool) (problem string) {
	*t = Translation{Ops: t.Ops[:0], command: c, withoutIfEq: t.withoutIfEq}
	if !c.Is(redis.Typed) {
		t.evaluate("", args, resp3)
		return ""
	}
	key := args[1]
	switch c.Name {
	case "get":
		t.MayBeLong = true
		t.add(Op{Kind: Get, Key: key}, renderValue)
	case "getrange", "substr":
		return t.getRange(key, args[2], args[3])
	case "strlen":
		t.add(Op{Kind: Length, Key: key}, renderNumber)
	case "set":
		return t.set(Op{Kind: Put, Key: key, Value: args[2]}, args[3:])
	case "setex":
		return t.putExpiring(Op{Key: key, Value: args[3]}, []byte("ex"), args[2])
	case "psetex":
		return t.putExpiring(Op{Key: key, Value: args[3]}, []byte("px"), args[2])
	case "setnx":
		t.add(Op{Kind: Put, Key: key, Value: args[2], If: IfAbsent}, renderApplied)
	case "cas":
		t.add(Op{Kind: Put, Key: key, Value: args[3], If: IfValue, Expected: args[2]}, renderApplied)
	case "getset":
		t.add(Op{Kind: Put, Key: key, Value: args[2], ReturnOld: true}, renderValue)
	case "getdel":
		t.add(Op{Kind: Delete, Key: key, ReturnOld: true}, renderValue)
	case "append":
		t.add(Op{Kind: Append, Key: key, Value: args[2], Long: true}, renderLength)
	case "setrange":
		return t.setRange(key, args[2], args[3])
	case "incr":
		t.add(Op{Kind: Add, Key: key, Delta: 1}, renderNumber)
	case "decr":
		t.add(Op{Kind: Add, Key: key, Delta: -1}, renderNumber)
	case "incrby":
		return t.incrBy(key, args[2], 1)
	case "decrby":
		return t.incrBy(key, args[2], -1)
	case "type":
		t.add(Op{Kind: Exists, Key: key}, renderType)
	case "mset":
		return t.mset(args, resp3)
	case "mget":
		t.forEachKey(Get, "mget", args, resp3, renderValues)
	case "del", "unlink":
		t.forEachKey(Delete, "del", args, resp3, renderSum)
	case "exists", "touch":
		t.forEachKey(Exists, "exists", args, resp3, renderSum)
		for i := 0; c.Name == "touch" && i < len(t.Ops); i++ {
			t.Ops[i].Delta = forTouch
		}
	default:
		panic("kv: no translation of the typed command " + c.Name)
	}
	return ""
}

// Render writes the reply, given the results of t.Ops or the results of [Translation.Join].
func (t *Translation) Render(w *reply.Writer, results []Result) { t.render(w, t, results) }

func (t *Translation) add(op Op, render renderer) { t.Ops, t.render = append(t.Ops, op), render }

// evaluate has the replicas run the command, under another name if one is given.
func (t *Translation) evaluate(name string, args [][]byte, resp3 bool) {
	args = field.CloneLong(args)
	if name != "" {
		args[0] = []byte(name)
	}
	op := DoOp(args)
	op.RESP3 = resp3
	t.add(op, renderEncoded)
}

// forEachKey runs the same operation on each key. If there are too many keys, the replicas evaluate the named
// command instead.
func (t *Translation) forEachKey(kind Kind, name string, args [][]byte, resp3 bool, render renderer) {
	keys := args[1:]
	if len(keys) > MaxOps {
		t.evaluate(name, args, resp3)
		return
	}
	t.Ops = slices.Grow(t.Ops, len(keys))
	for _, key := range keys {
		t.add(Op{Kind: kind, Key: key}, render)
	}
}

func (t *Translation) mset(args [][]byte, resp3 bool) (problem string) {
	pairs := args[1:]
	switch {
	case len(pairs)%2 != 0:
		return "ERR wrong number of arguments for 'mset' command"
	case len(pairs)/2 > MaxOps:
		t.evaluate("", args, resp3)
		return ""
	}
	t.Ops = slices.Grow(t.Ops, len(pairs)/2)
	for pair := range slices.Chunk(pairs, 2) {
		t.add(Op{Kind: Put, Key: pair[0], Value: pair[1]}, renderSet)
	}
	return ""
}

func (t *Translation) getRange(key, from, to []byte) (problem string) {
	start, okStart := redis.ParseInt(from)
	end, okEnd := redis.ParseInt(to)
	if !okStart || !okEnd {
		return redis.NotAnInteger
	}
	part := Op{Kind: Range, Key: key, Offset: start, Until: end}
	if end < math.MaxInt64 {
		part.Until++ // Redis includes the end, and Range does not. After the last byte comes position 0.
	}
	t.MayBeLong = true
	t.add(part, renderPart)
	if end < -1 && (start == 0 || start <= end) {
		// Redis clamps an end before the first byte to that byte, so the part is never empty.
		t.add(Op{Kind: Range, Key: key, Until: 1}, renderPart)
	}
	return ""
}

// set applies the options of SET to a Put. An option may be repeated, as in Redis.
func (t *Translation) set(op Op, options [][]byte) (problem string) {
	var unit, amount []byte
	for rest := options; len(rest) > 0; rest = rest[1:] {
		switch option := rest[0]; {
		case redis.EqualFold(option, "nx") && (op.If == Always || op.If == IfAbsent):
			op.If = IfAbsent
		case redis.EqualFold(option, "xx") && (op.If == Always || op.If == IfPresent):
			op.If = IfPresent
		case redis.EqualFold(option, "ifeq") && (op.If == Always || op.If == IfValue) && len(rest) > 1 && !t.withoutIfEq:
			op.If, op.Expected, rest = IfValue, rest[1], rest[1:]
		case redis.EqualFold(option, "get"):
			op.ReturnOld = true
		case redis.EqualFold(option, "keepttl") && unit == nil:
			op.KeepTTL = true
		case setsExpiry(option, unit) && len(rest) > 1 && !op.KeepTTL:
			unit, amount, rest = option, rest[1], rest[1:]
		default:
			return redis.SyntaxError
		}
	}
	if unit != nil {
		return t.putExpiring(op, unit, amount)
	}
	t.add(op, renderSet)
	return ""
}

// setsExpiry reports whether an option of SET is an expiry option that agrees with the earlier one, which may be nil.
func setsExpiry(option, earlier []byte) bool {
	isExpiry := isEither(option, "ex", "px") || isEither(option, "exat", "pxat")
	return isExpiry && (earlier == nil || bytes.EqualFold(option, earlier))
}

func isEither(arg []byte, a, b string) bool {
	return redis.EqualFold(arg, a) || redis.EqualFold(arg, b)
}

// putExpiring adds a put with an expiry, which is given as an option of SET and its argument.
func (t *Translation) putExpiring(op Op, unit, amount []byte) (problem string) {
	milliseconds := int64(1)
	if isEither(unit, "ex", "exat") {
		milliseconds = 1000
	}
	switch n, ok := redis.ParseInt(amount); {
	case !ok:
		return redis.NotAnInteger
	case n <= 0 || n > math.MaxInt64/milliseconds:
		return t.expiryError()
	case isEither(unit, "ex", "px"):
		op.TTL = n * milliseconds
	default:
		op.ExpiresAt = n * milliseconds
	}
	op.Kind = PutExpiring
	t.add(op, renderSet)
	return ""
}

func (t *Translation) expiryError() string {
	return "ERR invalid expire time in '" + t.command.Name + "' command"
}

func (t *Translation) setRange(key, at, value []byte) (problem string) {
	switch offset, ok := redis.ParseInt(at); {
	case !ok:
		return redis.NotAnInteger
	case offset < 0:
		return "ERR offset is out of range"
	case len(value) == 0: // it makes nothing longer
		t.add(Op{Kind: Length, Key: key}, renderNumber)
	default:
		t.add(Op{Kind: Overwrite, Key: key, Offset: offset, Value: value, Long: true}, renderLength)
	}
	return ""
}

func (t *Translation) incrBy(key, amount []byte, sign int64) (problem string) {
	switch delta, ok := redis.ParseInt(amount); {
	case !ok:
		return redis.NotAnInteger
	case sign < 0 && delta == math.MinInt64:
		return "ERR decrement would overflow"
	default:
		t.add(Op{Kind: Add, Key: key, Delta: sign * delta}, renderNumber)
		return ""
	}
}
