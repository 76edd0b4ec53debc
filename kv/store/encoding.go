package store

import (
	"errors"
	"fmt"
	"iter"
	"math"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/internal/access/acl"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/raft/field"
	"github.com/understudy-kv/understudy/ring"
)

// ErrCorrupt means that bytes are not the encoding of a command or a reply.
var ErrCorrupt = errors.New("kv: corrupt encoding")

// largeField holds [Command.Large]. It comes first, because the limits of all other fields depend on it.
const largeField = 6

// AppendTo appends the encoding of c, as docs/internals/wire.md specifies it, to b.
func (c Command) AppendTo(b []byte) []byte {
	b = field.AppendBool(b, largeField, c.Large)
	if s := c.Session; s != (Session{}) {
		var body int
		b, body = openMessage(b, 1, maxSessionBytes)
		b = field.AppendFixed64(b, 1, s.ID)
		b = field.AppendFixed64(b, 2, s.Born)
		b = field.AppendNumber(b, 3, s.Serial)
		b = field.AppendNumber(b, 4, s.Acked)
		b = closeMessage(b, body, maxSessionBytes)
	}
	for i := range c.Ops {
		b = c.Ops[i].appendField(b)
	}
	for _, text := range c.Scripts {
		b = field.AppendElement(b, 8, text)
	}
	b = appendPositions(b, 10, c.After)
	b = field.AppendNumber(b, 13, c.Assumes)
	b = field.AppendNumber(b, masterEpochField, c.MasterEpoch)
	b = field.AppendNumber(b, quotaField, c.Quota)
	return field.AppendBytes(b, 5, c.Parts)
}

// appendField appends o as one field of a command.
func (o *Op) appendField(b []byte) []byte {
	size := o.Bytes() + 8
	b, body := openMessage(b, 2, size)
	return closeMessage(o.appendTo(b), body, size)
}

func (o *Op) appendTo(b []byte) []byte {
	b = field.AppendNumber(b, 1, uint64(o.Kind))
	b = field.AppendNumber(b, 24, uint64(o.DB))
	b = field.AppendBool(b, 40, o.Forced)
	b = field.AppendFixed64(b, 42, o.Writer)
	b = field.AppendBool(b, 23, o.Grows && o.Kind == Do)
	if o.Kind == Do {
		for _, arg := range o.Args {
			b = field.AppendElement(b, 16, arg)
		}
		b = field.AppendBool(b, 17, o.RESP3)
		return field.AppendBool(b, 44, o.Redeliver)
	}
	if o.hasArgs() {
		for _, arg := range o.Args {
			b = field.AppendElement(b, 16, arg)
		}
		b = field.AppendNumber(field.AppendBool(b, 17, o.RESP3), 26, uint64(o.Refusal))
		b = field.AppendBytes(b, 36, []byte(o.Rules))
		b = field.AppendBool(b, 41, o.ListReads)
		b = field.AppendBool(b, 43, o.ListCalls)
	} else if o.Kind == Piece {
		b = field.AppendNumber(b, 26, uint64(o.Refusal))
	}
	b = field.AppendBytes(b, 2, o.Key)
	b = field.AppendBytes(b, 3, o.Value)
	b = appendSigned(b, 4, o.Delta)
	b = field.AppendNumber(b, 5, uint64(o.If))
	b = field.AppendBytes(b, 6, o.Expected)
	b = field.AppendFixed64(b, 7, o.Version)
	b = field.AppendBool(b, 8, o.ReturnOld)
	b = appendSigned(b, 9, int64(o.Limit))
	b = field.AppendBytes(b, 10, o.End)
	b = field.AppendBytes(b, 11, o.Match)
	b = field.AppendBool(b, 12, o.WithValues)
	b = appendSigned(b, 13, o.Offset)
	b = appendSigned(b, 14, o.Until)
	b = field.AppendBool(b, 15, o.Long)
	b = appendSigned(b, 18, o.TTL)
	b = appendSigned(b, 19, o.ExpiresAt)
	b = field.AppendFixed64(b, 30, o.Cursor)
	b = field.AppendBool(b, 20, o.KeepTTL)
	b = field.AppendBytes(b, 21, []byte(o.Type))
	b = field.AppendFixed64(b, 22, o.Since)
	b = field.AppendNumber(b, 25, uint64(o.OtherDB))
	b = field.AppendBool(b, 39, o.OnlyDB)
	return field.AppendBool(b, 23, o.Grows)
}

// hasArgs reports whether an operation other than a Do has arguments.
func (o *Op) hasArgs() bool { return !o.Kind.is(noArgs) }

// DecodeCommand decodes a command. The result aliases b. It does not check the command's meaning; [Command.Validate]
// does.
func DecodeCommand(b []byte) (Command, error) { return DecodeCommandInto(nil, b) }

// DecodeCommandInto is like [DecodeCommand], but reuses the memory of ops.
func DecodeCommandInto(ops []Op, b []byte) (Command, error) {
	c := entry{Command: Command{Ops: ops}}
	err := c.decode(b)
	return c.Command, err
}

// KindsIn returns the kinds of the operations of an encoded command. It is much faster than [DecodeCommand].
func KindsIn(command []byte) iter.Seq[Kind] {
	return func(yield func(Kind) bool) {
		for r := field.NewReader(command); r.Next(); {
			if r.Number != 2 {
				continue
			}
			if op := field.NewReader(r.Bytes()); op.Next() && op.Number == 1 && !yield(Kind(op.Byte())) {
				return
			}
		}
	}
}

// An entry is a command as it is in the log.
type entry struct {
	Command
	time uint64   // see WithTime; zero means the time of the entry's stamp
	args [][]byte // the arguments of all its operations

	ceiling     ceiling   // see WithCeiling
	allowance   allowance // see WithAllowance
	memoryLimit int       // see WithMemoryLimit
	victims     []byte    // see [Store.ChooseVictims]
	abandoned   []byte    // see [Store.ChooseAbandoned]
	dryRunLevel uint64    // of a pending step, if the feature level has risen since

	busyFor int // how many more short commands may follow before the buffers of a long batch are dropped
}

// decode makes c the command that b encodes. It reuses the memory of c.Ops.
func (c *entry) decode(b []byte) error { return c.decodePaced(b, nil) }

func (c *entry) decodePaced(b []byte, p pacer) error {
	*c = entry{Command: Command{Ops: c.Ops[:0], Large: isLarge(b)}, args: c.args[:0], busyFor: c.busyFor}
	l := c.limits()
	if len(b) > l.commandBytes {
		return fmt.Errorf("%w: command of %d bytes", ErrCorrupt, len(b))
	}
	if c.Large && cap(c.Ops) > 0 && len(b) <= maxPrefetchedBytes {
		prefetchAll(b)
	} else if c.Large || (cap(c.Ops) == 0 && len(b) > keptBytes) {
		c.Ops = slices.Grow(c.Ops, min(countFields(b, 2), l.ops))
	}
	r := field.NewReader(b)
	for r.Next() {
		switch r.Number {
		case 1:
			c.Session = decodeSession(&r)
		case 2:
			if len(c.Ops) == l.ops {
				return fmt.Errorf("%w: more than %d operations", ErrCorrupt, l.ops)
			}
			c.Ops = append(c.Ops, Op{})
			c.decodeOp(&c.Ops[len(c.Ops)-1], &r, p)
		case timeField:
			c.time = r.Fixed64()
		case ceilingField:
			c.ceiling.bytes = int(min(r.Uint(), math.MaxInt))
		case firstAllowanceField:
			c.allowance.first = int(min(r.Uint(), MaxAllowance))
		case fullAllowanceField:
			c.allowance.full = int(min(r.Uint(), MaxAllowance))
		case memoryLimitField:
			c.memoryLimit = int(min(r.Uint(), math.MaxInt))
		case finalCeilingField:
			c.ceiling.final = r.Bool()
		case 5:
			c.Parts = r.Bytes()
		case 8:
			r.Check(len(c.Scripts) < l.ops)
			c.Scripts = append(c.Scripts, r.Bytes())
		case 10:
			c.After = readPosition(&r, c.After)
		case 13:
			c.Assumes = r.Uint()
		case masterEpochField:
			c.MasterEpoch = r.Uint()
		case quotaField:
			c.Quota = r.Uint()
		case victimsField:
			c.victims = r.Bytes()
		case abandonedField:
			c.abandoned = r.Bytes()
		case dryRunLevelField:
			c.dryRunLevel = r.Uint()
		}
	}
	return corrupt(&r)
}

// maxPrefetchedBytes is the length up to which a large command, such as a step, is decoded into the memory of the previous
// command without first counting its operations.
const maxPrefetchedBytes = 64 << 10

// prefetchAll loads b into the CPU's cache. A decoder skips over values, and would wait for one cache line after another.
// The result only keeps the compiler from removing the loads.
//
//go:noinline
func prefetchAll(b []byte) (sum byte) {
	const cacheLineBytes = 64
	for i := 0; i < len(b); i += cacheLineBytes {
		sum += b[i]
	}
	return sum
}

// countFields returns how often a message has a field.
func countFields(b []byte, n protowire.Number) (count int) {
	for r := field.NewReader(b); r.Next(); {
		if r.Number == n {
			count++
		}
	}
	return count
}

func decodeSession(outer *field.Reader) (s Session) {
	r := field.NewReader(outer.Bytes())
	for r.Next() {
		switch r.Number {
		case 1:
			s.ID = r.Fixed64()
		case 2:
			s.Born = r.Fixed64()
		case 3:
			s.Serial = r.Uint()
		case 4:
			s.Acked = r.Uint()
		}
	}
	outer.Check(!r.Failed())
	return s
}

func (c *entry) decodeOp(o *Op, outer *field.Reader, p pacer) {
	first, maxArgs := len(c.args), c.limits().args
	var resp3, redeliver bool
	if c.Large && len(outer.Bytes()) > keptBytes {
		c.args = slices.Grow(c.args, min(countFields(outer.Bytes(), 16), maxArgs-first))
	}
	r := field.NewReader(outer.Bytes())
	for r.Next() {
		p.pace(1)
		switch r.Number {
		case 1:
			o.Kind = Kind(r.Byte())
		case 2:
			o.Key = r.Bytes()
		case 3:
			o.Value = r.Bytes()
		case 4:
			o.Delta = signed(&r)
		case 5:
			o.If = Condition(r.Byte())
		case 6:
			o.Expected = r.Bytes()
		case 7:
			o.Version = r.Fixed64()
		case 8:
			o.ReturnOld = r.Bool()
		case 9:
			o.Limit = int(signed(&r))
		case 10:
			o.End = r.Bytes()
		case 11:
			o.Match = r.Bytes()
		case 12:
			o.WithValues = r.Bool()
		case 13:
			o.Offset = signed(&r)
		case 14:
			o.Until = signed(&r)
		case 15:
			o.Long = r.Bool()
		case 16:
			r.Check(len(c.args) < maxArgs)
			c.args = append(c.args, r.Bytes())
		case 17:
			resp3 = r.Bool()
		case 18:
			o.TTL = signed(&r)
		case 19:
			o.ExpiresAt = signed(&r)
		case 30:
			o.Cursor = r.Fixed64()
		case 20:
			o.KeepTTL = r.Bool()
		case 21:
			o.Type = string(r.Bytes())
		case 22:
			o.Since = r.Fixed64()
		case 23:
			o.Grows = r.Bool()
		case 36:
			o.Rules = r.Text(acl.MaxBytes)
		case 26:
			o.Refusal = Code(r.Byte())
		case 24:
			o.DB = r.Byte()
		case 25:
			o.OtherDB = r.Byte()
		case 40:
			o.Forced = r.Bool()
		case 41:
			o.ListReads = r.Bool()
		case 42:
			o.Writer = r.Fixed64()
		case 43:
			o.ListCalls = r.Bool()
		case 44:
			redeliver = r.Bool()
		case 39:
			o.OnlyDB = r.Bool()
		}
	}
	if o.Kind == Do {
		db, forced, grows, writer := o.DB, o.Forced, o.Grows, o.Writer
		*o = DoOp(slices.Clip(c.args[first:]))
		o.DB, o.RESP3, o.Forced, o.Grows, o.Writer = db, resp3, forced, grows, writer
		o.Redeliver = redeliver
	} else if o.hasArgs() {
		o.Args, o.RESP3 = slices.Clip(c.args[first:]), resp3
	}
	outer.Check(!r.Failed())
}

// AppendTo appends the encoding of r, as docs/internals/wire.md specifies it, to b.
func (r Reply) AppendTo(b []byte) []byte { return r.appendPaced(b, nil) }

func (r Reply) appendPaced(b []byte, p pacer) []byte {
	if r.Verdict == Misplaced { // earlier clients know Invalid to mean that the command has had no effect
		b = field.AppendNumber(b, 1, uint64(Invalid))
		return field.AppendElement(b, 5, r.Layout.AppendTo(nil))
	}
	b = field.AppendNumber(b, 1, uint64(r.Verdict))
	for i := range r.Results {
		size := r.Results[i].bytes() + 16
		var body int
		b, body = openMessage(b, 2, size)
		p.pace(stepsPerOperation / 4)
		b = r.Results[i].appendTo(b, p)
		b = closeMessage(b, body, size)
	}
	b = field.AppendNumber(b, 6, r.MasterEpoch)
	b = field.AppendNumber(b, 7, r.ChangedAt)
	return appendPositions(b, publishedField, r.Published)
}

func (r *Result) appendTo(b []byte, p pacer) []byte {
	// A client of the first release treats an unknown code as success, so it is sent a failure code that it knows.
	if r.Code > OnlyRanges {
		b = field.AppendNumber(field.AppendNumber(b, 1, uint64(TooLarge)), 8, uint64(r.Code))
	} else {
		b = field.AppendNumber(b, 1, uint64(r.Code))
	}
	b = appendSigned(b, 2, r.Number)
	b = field.AppendFixed64(b, 3, r.Version)
	if len(r.Value) > keptBytes {
		b = field.AppendLongElement(b, 4, r.Value, p.copied)
	} else if r.Value != nil {
		b = field.AppendElement(b, 4, r.Value)
	}
	for _, key := range r.Keys {
		b = field.AppendElement(b, 5, key)
	}
	for _, value := range r.Values {
		b = field.AppendElement(b, 6, value)
	}
	if r.Next != nil {
		b = field.AppendElement(b, 7, r.Next)
	}
	b = field.AppendNumber(b, 9, uint64(r.Type))
	b = appendSigned(b, 10, r.Expiring)
	b = field.AppendNumber(b, 11, uint64(r.Steps))
	return field.AppendNumber(b, 12, uint64(r.Flushed))
}

// bytes returns the total length of r's variable-length fields.
func (r *Result) bytes() int {
	n := len(r.Value) + len(r.Next)
	for _, key := range r.Keys {
		n += len(key) + maxEntryBytes
	}
	for _, value := range r.Values {
		n += len(value) + maxEntryBytes
	}
	return n
}

// bytes returns an upper bound on the length of r's encoding.
func (r Reply) bytes() int {
	n := maxResultBytes + len(r.Published)*maxPositionBytes
	for i := range r.Results {
		n += maxResultBytes + r.Results[i].bytes()
	}
	return n
}

// DecodeReply decodes a reply, and gives the errors of Redis commands the wording of this release. The result aliases
// b.
func DecodeReply(b []byte) (Reply, error) {
	var reply Reply
	if len(b) > MaxLargeReplyBytes {
		return reply, fmt.Errorf("%w: reply of %d bytes", ErrCorrupt, len(b))
	}
	results := countFields(b, 2)
	if results > MaxLargeOps {
		return reply, fmt.Errorf("%w: more than %d results", ErrCorrupt, MaxLargeOps)
	}
	reply.Results = slices.Grow(reply.Results, results)
	r := field.NewReader(b)
	for r.Next() {
		switch r.Number {
		case 1:
			reply.Verdict = Verdict(r.Byte())
		case 2:
			reply.Results = append(reply.Results, decodeResult(&r))
		case publishedField:
			reply.Published = readPosition(&r, reply.Published)
		case 5:
			reply.Layout = new(ring.ReadLayout(&r))
		case 6:
			reply.MasterEpoch = r.Uint()
		case 7:
			reply.ChangedAt = r.Uint()
		}
	}
	if reply.Layout != nil {
		reply = Reply{Verdict: Misplaced, Layout: reply.Layout}
	}
	r.Check(reply.Verdict != Misplaced || reply.Layout != nil)
	return reply, corrupt(&r)
}

func decodeResult(outer *field.Reader) (result Result) {
	r := field.NewReader(outer.Bytes())
	for r.Next() {
		switch r.Number {
		case 1, 8:
			result.Code = Code(r.Byte())
		case 2:
			result.Number = signed(&r)
		case 3:
			result.Version = r.Fixed64()
		case 4:
			result.Value = r.Bytes()
		case 5:
			r.Check(len(result.Keys) < MaxScanKeys)
			result.Keys = append(result.Keys, r.Bytes())
		case 6:
			r.Check(len(result.Values) < MaxScanKeys)
			result.Values = append(result.Values, r.Bytes())
		case 7:
			result.Next = r.Bytes()
		case 9:
			result.Type = collection.Type(r.Byte())
		case 10:
			result.Expiring = signed(&r)
		case 11:
			result.Steps = int32(r.Int(math.MaxInt32))
		case 12:
			result.Flushed = uint16(r.Int(math.MaxUint16))
		}
	}
	result.decodeRefusal()
	if result.Code == Failed || result.Code == TooLarge || result.Code == Internal {
		result.Value = redis.Reword(result.Value)
	}
	outer.Check(!r.Failed())
	return result
}

func corrupt(r *field.Reader) error {
	if r.Failed() {
		return ErrCorrupt
	}
	return nil
}

func appendSigned(b []byte, n protowire.Number, v int64) []byte {
	if v == 0 {
		return b
	}
	return field.AppendItem(b, n, uint64(v<<1^v>>63)) // zigzag, written out so that this is inlined
}

func signed(r *field.Reader) int64 { return protowire.DecodeZigZag(r.Uint()) }

// openMessage begins a nested message of about size bytes, so that it can be written in place. It returns the offset of
// the body, for closeMessage.
func openMessage(b []byte, n protowire.Number, size int) (opened []byte, body int) {
	b = protowire.AppendTag(b, n, protowire.BytesType)
	b = protowire.AppendVarint(b, uint64(size))
	return b, len(b)
}

// closeMessage ends the message that openMessage began, moving its body if the expected size
// was so far off that the length takes another number of bytes.
func closeMessage(b []byte, body, expected int) []byte {
	size := len(b) - body
	reserved := protowire.SizeVarint(uint64(expected))
	shift := protowire.SizeVarint(uint64(size)) - reserved
	for range shift {
		b = append(b, 0)
	}
	if shift != 0 {
		copy(b[body+shift:], b[body:body+size])
		b = b[:body+shift+size]
	}
	protowire.AppendVarint(b[:body-reserved], uint64(size))
	return b
}
