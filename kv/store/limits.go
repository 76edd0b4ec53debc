package store

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/kv/internal/level"
	"github.com/understudy-kv/understudy/kv/redis"
)

// The limits of one request, unless it is [Command.Large]. A request that exceeds a limit is [Invalid], unless the
// limit names another outcome. Every replica of a store must use the same numbers, so they are constants. Changing one
// changes the format.
const (
	// MaxKeyBytes is the longest key. A key above 16 KiB needs [LimitsLevel]. The empty key is valid.
	MaxKeyBytes = level.LongKeyBytes
	// MaxValueBytes is the longest value in a command or a reply. A Put of a longer value is Invalid. An Append or
	// Overwrite that would produce a longer value is [TooLarge], unless it sets Long.
	MaxValueBytes = 8 << 20
	// MaxLongBytes is the longest value that Append and Overwrite can produce with Long. Beyond it they are TooLarge.
	MaxLongBytes = 512 << 20
	// MaxPaddingBytes limits the zero padding that all Overwrites of one command may add, so that no command costs much
	// more than the longest Put. An Overwrite that exceeds it is TooLarge.
	MaxPaddingBytes = 8 << 20
	// MaxPatternBytes is the longest Match of a Scan.
	MaxPatternBytes = 1 << 10
	// MaxOps is the maximum number of operations in one command.
	MaxOps = 4096
	// MaxArgs is the maximum total number of arguments in the Dos of one command. Each has the length limit of a value.
	MaxArgs = 1 << 20
	// MaxCommandBytes is the longest encoded command.
	MaxCommandBytes = 18 << 20
	// MaxReplyBytes is the longest encoded reply. An operation whose result no longer
	// fits is TooLarge and has no effect.
	MaxReplyBytes = 18 << 20
	// MaxScanKeys is the maximum number of keys that one Scan returns, whatever its Limit.
	MaxScanKeys = 4096
	// MaxScanBytes ends a Scan once its keys and values have this many bytes.
	MaxScanBytes = 1 << 20
	// MaxScanWork ends a Scan that finds few matches. It is measured in steps, a few for each byte compared.
	MaxScanWork = 4 << 20
)

// The limits of a [Command.Large]. A value may have up to MaxLongBytes of padding.
const (
	MaxLargeValueBytes   = 64 << 20
	MaxLargeOps          = 1 << 20
	MaxLargeArgs         = 1 << 22
	MaxLargeCommandBytes = 512 << 20
	MaxLargeReplyBytes   = 512 << 20
)

// limits holds either the usual or the large limits.
type limits struct{ valueBytes, paddingBytes, ops, args, commandBytes, replyBytes, steps int }

var (
	usualLimits = limits{MaxValueBytes, MaxPaddingBytes, MaxOps, MaxArgs, MaxCommandBytes, MaxReplyBytes, redis.MaxSteps}
	largeLimits = limits{
		MaxLargeValueBytes, MaxLongBytes, MaxLargeOps, MaxLargeArgs, MaxLargeCommandBytes, MaxLargeReplyBytes, redis.MaxLargeSteps,
	}
)

func (c *Command) limits() *limits {
	if c.Large {
		return &largeLimits
	}
	return &usualLimits
}

// The budget of a command with [Command.Parts]. It is small because what exceeds it is done twice, and because
// reads among the parts cost every replica their work and their reply.
const (
	partsSteps      = redis.MaxSteps / 16
	partsReplyBytes = 1 << 20
)

// The limits of client sessions.
const (
	// SessionTTL is how long a session lives after its last command, in stamps (nanoseconds), unless the store was
	// created by [NewWithTTL]: ten minutes.
	SessionTTL uint64 = 600e9
	// MaxSessionWindow is how far a serial may be above what is acknowledged.
	// Beyond it: [WindowFull].
	MaxSessionWindow = 1024
	// MaxSessions is the maximum number of sessions in one store. Beyond it: [Crowded].
	MaxSessions = 1 << 17
	// MaxRememberedReply is the longest reply that a session is sure to remember. For a longer reply it may remember
	// only that the command ran: [Forgotten]. From [TypesLevel] on, longer replies are remembered as long as all
	// replies take at most half of MaxRememberedBytes, and a command with a Do is TooLarge rather than Forgotten.
	MaxRememberedReply = 64 << 10
	// MaxRememberedBytes is how many bytes of replies one store remembers. Replies that do not fit are Forgotten
	// immediately.
	MaxRememberedBytes = 256 << 20
	// maxLongRemembered is the memory limit for long replies and pieces from [LargeLevel] on. Short replies have half
	// of MaxRememberedBytes on top of that.
	maxLongRemembered = 1 << 30
)

// maxSerial is low enough that adding to a serial cannot overflow.
const maxSerial = 1 << 62

// The longest encodings of everything in a message except keys and values.
const (
	maxSessionBytes = 2 + 2*9 + 2*11
	maxOpBytes      = 128
	maxResultBytes  = 64
	maxArgBytes     = 6
	maxErrorBytes   = 256 // the error of a Do whose reply does not fit
	maxEntryBytes   = 4   // the overhead of one key or value in a list
)

// The compiler checks the arithmetic: a negative difference does not compile.
const (
	// The largest single operation, a compare-and-set of two longest values, fits.
	_ uint = MaxCommandBytes - maxSessionBytes - maxOpBytes - MaxKeyBytes - 2*MaxValueBytes
	// MaxOps results of any kind fit together with one value of the maximum length.
	_ uint = MaxReplyBytes - MaxOps*maxResultBytes - MaxValueBytes
	_ uint = MaxLargeReplyBytes - MaxLargeOps*(maxResultBytes+maxErrorBytes) - MaxLargeValueBytes
	// A Scan stops after the entry that crosses MaxScanBytes, and then returns the next key.
	_ uint = MaxReplyBytes - maxResultBytes - 2*maxEntryBytes*MaxScanKeys -
		MaxScanBytes - MaxKeyBytes - MaxValueBytes - MaxKeyBytes
	// A full window of short replies is remembered in full many times over.
	_ uint = MaxRememberedBytes - 64*MaxRememberedReply
)

// Validate returns nil if a store will run c, given its session, and otherwise an error that says what to change. A
// store rejects a command that fails this check as [Invalid].
func (c Command) Validate() error { return c.validate(nil) }

func (c *Command) validate(p pacer) error {
	if err := c.checkSize(c.limits()); err != nil {
		return err
	}
	ofRound := c.isOfRound()
	if ofRound && c.validateRound() != nil {
		return errRound
	}
	for i := range c.Ops {
		p.pace(stepsPerOperation)
		if err := c.Ops[i].validate(); err != nil {
			return err
		}
		if ofRound {
			continue
		}
		if c.Ops[i].needsRound() {
			return errRound
		} else if c.Ops[i].mustBeAlone() && len(c.Ops) > 1 {
			return fmt.Errorf("kv: a %v must be the only operation of its command", c.Ops[i].Kind)
		}
	}
	if err := c.validateParts(); err != nil {
		return err
	}
	if err := c.validateScripts(); err != nil {
		return err
	}
	return c.Session.validate(c.IsWrite())
}

// needsRound reports whether o is valid only in a command of a round.
func (o *Op) needsRound() bool { return o.Kind.is(roundOnly) || (o.Forced && !o.Kind.is(control)) }

// mustBeAlone reports whether o has to be the only operation of its command.
func (o *Op) mustBeAlone() bool { return !o.Kind.is(combinable) }

func (c *Command) checkSize(l *limits) error {
	if len(c.Ops) > l.ops {
		return fmt.Errorf("kv: %d operations in one command exceed the limit of %d", len(c.Ops), l.ops)
	}
	size, args := int64(maxSessionBytes), 0
	for i := range c.Ops {
		size, args = size+maxOpBytes+int64(c.Ops[i].Bytes()), args+len(c.Ops[i].Args)
		if err := c.Ops[i].checkSize(l); err != nil {
			return err
		}
	}
	if args > l.args {
		return fmt.Errorf("kv: %d arguments in one command exceed the limit of %d", args, l.args)
	}
	if size > int64(l.commandBytes) {
		return fmt.Errorf("kv: command of %d bytes exceeds the limit of %d", size, l.commandBytes)
	}
	return nil
}

var (
	errParts      = errors.New("kv: the parts of a command must add up to its operations")
	errLargeParts = errors.New("kv: a large command cannot have parts")
	errLateBegin  = errors.New("kv: a begin must be the first operation of its command")
)

func (c Command) validateParts() error {
	if c.Large && len(c.Parts) > 0 {
		return errLargeParts
	}
	if len(c.Parts) > 0 && c.only(WriteDraft) { // a part must be undoable
		return errDraft
	}
	rest := c.Ops
	for _, n := range c.Parts {
		if n == 0 || int(n) > len(rest) {
			return errParts
		}
		if has(rest[1:n], Begin) {
			return errLateBegin
		}
		rest = rest[n:]
	}
	switch {
	case len(rest) == 0:
	case len(c.Parts) > 0:
		return errParts
	case has(rest[1:], Begin):
		return errLateBegin
	}
	return nil
}

func (s Session) validate(writes bool) error {
	switch {
	case s == Session{} && writes:
		return errors.New("kv: a command that writes needs a session")
	case s == Session{}:
		return nil
	case s.ID == 0:
		return errors.New("kv: the session has no ID")
	case s.Serial > maxSerial:
		return fmt.Errorf("kv: serial %d exceeds the limit of %d", s.Serial, uint64(maxSerial))
	case s.Serial <= s.Acked:
		return fmt.Errorf("kv: serial %d must be greater than the acknowledged serial %d", s.Serial, s.Acked)
	}
	return nil
}

// Validate returns nil if a store will run o in a [Command.Large], and otherwise an error that says what
// to change.
func (o Op) Validate() error { return cmp.Or(o.validate(), o.checkSize(&largeLimits)) }

func (o *Op) checkSize(l *limits) error {
	longest := max(len(o.Value), len(o.Expected))
	for _, arg := range o.Args {
		longest = max(longest, len(arg))
	}
	if longest > l.valueBytes {
		return fmt.Errorf("kv: value of %d bytes exceeds the limit of %d", longest, l.valueBytes)
	}
	return nil
}

func (o *Op) validate() error {
	switch {
	case !o.Kind.isKnown():
		return fmt.Errorf("kv: unknown operation %d", uint8(o.Kind))
	case o.If > IfVersion:
		return fmt.Errorf("kv: unknown condition %d", uint8(o.If))
	case max(o.DB, o.OtherDB) >= Databases && !o.copiesUnconfirmed():
		return fmt.Errorf("kv: database %d does not exist; the highest is %d", max(o.DB, o.OtherDB), Databases-1)
	case len(o.Key) > MaxKeyBytes || len(o.End) > MaxKeyBytes:
		size := max(len(o.Key), len(o.End))
		return fmt.Errorf("kv: key of %d bytes exceeds the limit of %d", size, MaxKeyBytes)
	case len(o.Match) > MaxPatternBytes:
		return fmt.Errorf("kv: pattern of %d bytes exceeds the limit of %d", len(o.Match), MaxPatternBytes)
	case o.Kind == Overwrite && o.Offset < 0:
		return fmt.Errorf("kv: offset %d is negative", o.Offset)
	case o.Limit < 0:
		return fmt.Errorf("kv: limit %d is negative", o.Limit)
	case !o.Kind.is(basic) && (o.If != Always || o.ReturnOld):
		return fmt.Errorf("kv: %v does not support a condition or returning the old value", o.Kind)
	case o.Kind == PutExpiring && (o.TTL > 0) == (o.ExpiresAt > 0):
		return errors.New("kv: exactly one of TTL and ExpiresAt must be positive")
	case o.Kind.is(hasRange) && !o.hasValidRange():
		return errRound
	case o.Kind == WriteDraft && !o.isValidDraftWrite():
		return errDraft
	case o.Kind == SetEviction:
		_, _, err := o.EvictionChange()
		return err
	case o.Kind == ChangeLibraries && !o.libraryChange().IsValid():
		return errors.New("kv: unknown change of libraries")
	case o.Kind == SetRedelivery:
		_, err := DecodeRedelivery(o.Value)
		return err
	case o.Kind == ConfirmPops && len(o.Value) > MaxReceipts*receiptBytes:
		return fmt.Errorf("kv: %d receipts exceed the limit of %d", len(o.Value)/receiptBytes, MaxReceipts)
	case o.Kind == ConfirmPops && o.Version > uint64(ReplyReset):
		return fmt.Errorf("kv: unknown evidence %d", o.Version)
	case o.Redeliver && (o.Kind != Do || !redis.Lookup(o.Args).Is(redis.ListPop)):
		return errors.New("kv: Redeliver applies only to the commands that pop from a list")
	case o.Kind == Do:
		return o.validateArgs()
	case o.IsScript():
		return o.validateScript()
	case o.Kind == LoadScript && len(o.Value) > MaxScriptBytes:
		return scriptTooLong(o.Value)
	case (o.If != Always || o.ReturnOld) && !o.IsWrite():
		return fmt.Errorf("kv: %v is a read; conditions and the old value apply only to writes", o.Kind)
	}
	return nil
}

func (o *Op) validateArgs() error {
	switch c := redis.Find(o.Args); {
	case len(o.Args) == 0:
		return errors.New("kv: a do needs a Redis command")
	case c == nil:
		return fmt.Errorf("kv: unknown command %.64q", o.Args[0])
	case !c.Accepts(len(o.Args)):
		return fmt.Errorf("kv: wrong number of arguments for %.64q", o.Args[0])
	case c.DoLevel == 0:
		return fmt.Errorf("kv: %.64q is a typed operation and cannot be a do; use Client.Command", o.Args[0])
	case !slices.ContainsFunc(o.Args, func(arg []byte) bool { return len(arg) > MaxKeyBytes }):
		return nil // which of them are keys does not matter
	}
	return o.validateKeys()
}

func (o *Op) validateKeys() error {
	for key := range o.Keys() {
		if len(key) > MaxKeyBytes {
			return fmt.Errorf("kv: key of %d bytes exceeds the limit of %d", len(key), MaxKeyBytes)
		}
	}
	return nil
}
