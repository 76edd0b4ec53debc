package store

import (
	"bytes"
	"iter"
	"slices"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/ring"
)

// A Command is a batch of operations on one store. The operations run in order, each sees the effects of the earlier
// ones, and nothing runs between them. Unless the first operation is a [Begin], they are independent: if one has no
// effect (for example, a [Mismatch] or [NotANumber]), the others still take effect.
type Command struct {
	Session Session
	Ops     []Op
	// Parts, unless empty, divides Ops among several callers: it holds the number of operations of each. A part runs as
	// a command of its own would, and may be a transaction, but all share one stamp and a small budget. The first part
	// that meets a limit, and all later parts, change nothing and are [TooLarge]: their callers send them again. Parts
	// needs [TypesLevel].
	Parts []uint8
	// Large raises the limits of the command to [MaxLargeValueBytes] and the other large limits, and lets it run as a
	// [Job]. Below [LargeLevel] the usual limits still apply. It cannot be combined with Parts.
	Large bool
	// Scripts holds texts for the operations that run scripts, which name them by their hashes: see [ScriptTexts].
	Scripts [][]byte
	// After makes subscribers receive the command's messages after the messages at some positions of other partitions.
	After []MessagePosition
	// Assumes, unless zero, is one more than the number of the layout on which the command relies, because it is about
	// keys that it does not name. Under another layout the command is [Misplaced].
	Assumes uint64
	// MasterEpoch, unless zero, is the [ring.Map.MasterEpoch] under which the Sentinel master has received the command. Once
	// a store has applied a command with a higher one, the command is [Fenced]. Reads, commands without a session and stores
	// below [FencingLevel] ignore it.
	MasterEpoch uint64
	// Quota, unless zero, makes the command [Crowded] while the unacknowledged replies of its user take that many bytes. Every write
	// of a user has a quota. Stores below [FidelityLevel] ignore it.
	Quota uint64
}

// A Session makes a command run only once, even if it appears in the log several times. A session is identified by its
// ID and Born together, and belongs to one client and one store.
//
// A client numbers its commands 1, 2, 3, … and repeats a command under the same Serial until it is answered. Commands
// may arrive out of order. A command that writes must have a session; a read-only command needs none.
type Session struct {
	// ID is drawn at random by the client. Zero means no session.
	ID uint64
	// Born is the newest stamp its client had seen when it began the session. A store
	// that does not know a session accepts it as new until Born+[SessionTTL], before
	// which it cannot have forgotten it, and refuses it afterwards.
	Born uint64
	// Serial is the number of this command, starting at 1.
	Serial uint64
	// Acked is less than Serial. The client has received the replies to all commands up to Acked and will never resend
	// them, so the store may forget those replies.
	Acked uint64
}

// IsWrite reports whether c may change a store.
func (c Command) IsWrite() bool {
	if len(c.Ops) > 0 && c.Ops[0].Kind == Try {
		return false
	}
	for i := range c.Ops {
		if isWrite(c.Ops[i].Kind, c.Ops[i].Args) {
			return true
		}
	}
	return false
}

// An Op is one operation on one key, or on the keys of a store. Its Kind determines which fields are used. The other
// fields are ignored.
//
// The comment of a field gives its own meaning. The encoding of operations is fixed, so some kinds store other data in
// these fields. The comment of such a [Kind] names its constructor and accessors. Use those instead of the fields.
type Op struct {
	Kind Kind
	If   Condition // for writes
	// DB is the database of its keys, below [Databases]. Any other than 0 needs [ApplicationLevel].
	DB      uint8
	OtherDB uint8 // for Swap
	// OnlyDB limits a Clear to DB. Earlier releases ignore it, which is right because they have only database 0.
	OnlyDB bool
	// ReturnOld makes a write return the previous value as the result's Value, which is nil if the key was absent. The
	// value is returned even if the condition fails.
	ReturnOld bool
	// Long lets an Append or Overwrite make a value longer than MaxValueBytes, which can
	// be read with Range only.
	Long       bool
	KeepTTL    bool // for Put
	WithValues bool // for Scan
	RESP3      bool // for Do and scripts
	// Grows marks the operation as part of something that is refused as a whole while memory or a disk is full: the
	// command that a Piece belongs to, or the script that issued an operation in a [Step].
	Grows bool
	// ListReads makes a script report the keys that it reads: see [Result.ListedReads]. It needs [CorrectionLevel].
	ListReads bool
	// ListCalls makes a script report the commands that it calls: see [Result.ListedCalls]. It needs [StandaloneLevel].
	ListCalls bool
	// Redeliver is for a Do that is a [redis.ListPop]. If the setting of [Redelivery] covers the list, the popped elements return
	// to it unless the caller confirms the [Result.Receipt] within [ConfirmationTime]. It needs [RedeliveryLevel].
	Redeliver bool
	// Forced lets an operation of a [Step] run while memory or a disk is full, because its script or command has begun.
	// Together with Grows, it lifts only the memory limit.
	Forced bool
	// Refusal, unless zero, is set by the leader in an Eval that is logged while memory or a disk is full. In a Piece,
	// it is DiskFull if a full disk refuses the command although the memory limit does not.
	Refusal Code

	Key   []byte
	Value []byte   // the bytes that the operation stores
	Args  [][]byte // for Do: the name and the arguments of a Redis command
	// Script is not encoded. It lets the router supply a text that a store lacks.
	Script *Script
	// Rules are the ACL rules of a script's user, one per line. Without them the script may call anything.
	Rules string

	// Writer, unless zero, identifies a client that does not want invalidations for its own writes: see [Event.Writer].
	Writer uint64

	Delta  int64 // for Add
	Offset int64 // for Range and Overwrite: the position in the value at which they begin
	Until  int64 // for Range: the position in the value before which it ends
	// TTL and ExpiresAt are for PutExpiring, in milliseconds. Exactly one of them is positive.
	TTL, ExpiresAt int64

	Expected []byte // for IfValue: the value that the key must have
	Version  uint64 // for IfVersion and Require: the version that the key must have
	Since    uint64 // for Require: the stamp since which an absent key must have been absent

	Limit int    // for Scan: the most keys to return; zero means MaxScanKeys, which is also the maximum
	End   []byte // for Scan: the key before which it ends
	Match []byte // for Scan: the pattern that keys must match
	// Type, unless empty, limits a Scan to the keys that have this [TypeName]. Releases without [TypesLevel] ignore it.
	Type string
	// Cursor, unless zero, makes a Scan begin at the key that it stands for, if that is later than Key and the store
	// can find it: see [Cursor]. Older releases and commands in the log ignore it. From [LayoutLevel] on, the result
	// reports that key: see [LocatedKey]. It also has [Result.ExtraKeys].
	Cursor uint64
}

// A Kind says what an operation does. Each kind has a row in kind.go.
type Kind uint8

// The kinds of operations. Unless noted otherwise, a result's Code is [OK] and its Version is the stamp of the key's
// last write, or zero for an absent key. An operation that reads or changes the bytes of a value returns [WrongType]
// for a collection.
const (
	// Get returns the Value of Key, or [Absent], or [OnlyRanges].
	Get Kind = iota + 1
	// Exists returns Number 1 and the key's Type if Key is present, and Number 0 otherwise.
	Exists
	// Length returns the length of Key's value as Number, or 0 if the key is absent.
	Length
	// Size returns as Number how many keys the database holds, and how many are Expiring.
	Size
	// Scan returns up to Limit Keys in byte order, from Key (inclusive) to End (exclusive; unbounded if empty). It
	// returns only keys that match Match (like Redis MATCH; all keys if empty), and includes their Values if WithValues
	// is set. The value of a collection is empty. Next is the key at which to continue, or nil at the end. The work per
	// call is bounded, so a Scan may return fewer keys than exist, or none, together with a Next. A Scan with Values
	// stops before a key whose value is longer than MaxValueBytes. If that is its first key, it returns [OnlyRanges],
	// only that key, the value's length as Number, and Next. A Scan must be the only operation of its command. Without
	// a Limit, Next may be only a prefix of the next key.
	Scan
	// Put sets Key to Value. It removes the key's expiry unless KeepTTL is set.
	Put
	// Delete removes Key and returns the number of deleted keys, 0 or 1, as Number.
	Delete
	// Add adds Delta to the decimal integer at Key, and returns the sum as Number, or [NotANumber] or [Overflow]. An
	// absent key counts as 0.
	Add
	// Append appends Value to Key's value, and returns the new length as Number, or [TooLarge]. An absent key counts as
	// empty.
	Append
	// Range returns the part of Key's value from Offset (inclusive) to Until (exclusive) as Value, and the length of
	// the whole value as Number. It returns [Absent] for an absent key, and [TooLarge] for a part longer than
	// MaxValueBytes. A negative position counts from the end, and an Until of zero means the end. The range is clipped
	// to the value.
	Range
	// Overwrite writes Value at Offset in Key's value, and returns the new length as Number, or [TooLarge]. An absent
	// key counts as empty. A value that is too short grows, and is padded with zeros up to Offset.
	Overwrite

	// PutExpiring is a Put of a key that expires after TTL, or after the Unix time ExpiresAt. It may return [Overflow].
	// This kind and the following ones need [TypesLevel].
	PutExpiring
	// Do runs Args, a command of package redis: see [DoOp]. Value is its reply in the Redis protocol, in version 3 if
	// RESP3 is set. The reply is an error if the code is [Failed], [TooLarge] or [Internal], and missing if it is
	// [Aborted] or [OutOfMemory]. A blocking command that has found nothing is [Absent]: see
	// [Result.ResolvedIDs]. For a read-only command, Version is the version of its first key.
	Do
	// Begin, as the first operation, makes a command a transaction. Its Key is any key of the others. If a Require
	// fails, a reply does not fit, or an operation is over the budget, Internal or OutOfMemory, then that operation
	// returns its own result, all others are [Aborted], and nothing changes.
	Begin
	// Require returns [Mismatch] unless the last write of Key has the stamp Version, where zero means absent. With
	// Since, an absent key must have been absent ever since that stamp. In rare cases the store cannot be sure of that,
	// and returns Mismatch.
	Require
	// Clear removes all keys of all databases, or only the keys of DB if OnlyDB is set.
	Clear
	// RandomKey returns a key as Value, and the number of keys as Number, or [Absent]. It is the only operation of a
	// read.
	RandomKey
	// withheld replaces an operation that was refused because memory is full: see [Store.WithoutGrowth].
	withheld

	// Piece holds a part of an encoded command as Value, and Join runs that command and returns its results: see
	// pieces.go. Each is the only operation of its command. Clients create them as needed, with [PieceOp]. They need
	// [LargeLevel].
	Piece
	Join

	// Swap exchanges the keys of DB and OtherDB. That counts as a write to every key of both, present or absent. This
	// kind and the following ones need [ApplicationLevel].
	Swap

	// Eval runs a script: see [Script.Op], [Op.ScriptHash], [Op.ScriptKeys], [Op.ScriptArgs], [Op.AddCount] and
	// [Op.SetCensus]. Unless it is in a transaction, it is the only operation of its caller. The result's Value is the
	// reply, as for a Do, and may be an error even if the code is OK. The result also has [Result.DeniedCall],
	// [Result.ListedReads], [Result.ListedCalls] and [Result.MissingCount]. It may also call a function: see [FunctionOp].
	// This kind and the following ones need [ApplicationLevel].
	Eval
	// EvalReadOnly is an Eval of a script that must not write.
	EvalReadOnly
	// LoadScript keeps the text in Value, and FlushScripts drops all texts. FindScript returns a text as Value, or
	// [Absent]: see [FindScriptOp]. Each is the only operation of its command.
	LoadScript
	FlushScripts
	FindScript

	// OpenEpoch begins the epoch of a new coordinator, at partition 0: see [OpenEpochOp]. It returns [Result.Epoch],
	// [Result.CommittedSteps] and [Result.Layout], or [Mismatch] if a later term has opened an epoch. This kind and the
	// following ones need [KeyspaceLevel], and only the coordinator uses them.
	OpenEpoch
	// Decide commits a round, at partition 0: see [Decision]. It is [Mismatch] if a later epoch is open. It is
	// [Aborted] if some calls of the round must not run: see [Result.Objections].
	Decide
	// Step, as the first operation, locks the keys of the other operations and returns their results without changing
	// anything: see [StepHeader]. The first step of a later round makes the changes if they are committed, and unlocks
	// the keys: see [Result.Receivers]. A step without other operations is a release, and does only that. A Step is
	// [Mismatch] if the store has seen a later one, and [Aborted] if it has only acted as a release and has to be sent
	// again as a later attempt.
	Step
	// Try, as the first operation of a read, guesses the results that the other operations would have in a Step: see
	// [StepHeader.TryOp]. It is [Mismatch] if the replica has not tried exactly the operations that precede them. It
	// returns [Result.Time]. Without other operations, it also returns [Result.Fence], [Result.Layout],
	// [Result.HasPendingLayout] and [Result.CommittedPartitions].
	Try
	// Export returns as Value the whole content of Key, or [Absent]. Import stores such a content. A [Program] creates
	// both.
	Export
	Import

	// OrderMessages follows the other operations of a Step whose round publishes: see [MessageOrder.Op] and
	// [Result.MessageStamp]. This kind and the following ones need [CorrectionLevel], and only the coordinator uses
	// them. Their Key is a lock, and holds no value.
	OrderMessages
	// ReserveTime sets the last result of TIME in the partition: see [ReserveTimeOp] and [Result.LastTime].
	ReserveTime

	// ExportRange locks a range of keys for its round, and returns the keys that have to leave the partition: see
	// [KeyRange.Op] and [Result.RangeExport]. This kind and the following ones need [LayoutLevel], and only the
	// coordinator uses them.
	ExportRange
	// ImportKeys adds moved keys: see [ImportKeysOp]. It is [Mismatch] if the copy of a long value is incomplete.
	ImportKeys
	// SetLayout replaces the layout, and drops the keys of a range that have left: see [KeyRange.SetLayoutOp] and
	// [Op.WithNotifications].
	SetLayout
	// MeasureRange is a read that finds out how far an ExportRange would get: see [KeyRange.MeasureOp] and
	// [Result.RangeMeasurement]. This kind and the following ones run outside rounds, ignore locks, and are each the only
	// operation of their command.
	MeasureRange
	// ExportPiece is a read that returns a part of a long value: see [ExportPieceOp] and [Result.ValuePiece].
	ExportPiece
	// KeepPiece adds such a piece to an invisible copy: see [KeepPieceOp]. It is [Mismatch] unless the piece is the next.
	KeepPiece

	// SetNotifications replaces the setting of keyspace notifications, and GetNotifications returns it: see
	// [SetNotificationsOp] and [Result.Notifications]. Each is the only operation of its caller. They need
	// [StandaloneLevel].
	SetNotifications
	GetNotifications

	// SetEviction replaces parts of the setting of eviction, and GetEviction returns the setting: see [SetEvictionOp] and
	// [Result.Eviction]. Each is the only operation of its caller. They need [AvailabilityLevel].
	SetEviction
	GetEviction

	// SetRedelivery and GetRedelivery do the same for redelivery: see [SetRedeliveryOp] and [Result.Redelivery]. These kinds and the
	// following one need [RedeliveryLevel].
	SetRedelivery
	GetRedelivery
	// ConfirmPops reports that popped elements have reached their clients: see [ConfirmPopsOp]. It is safe to repeat.
	ConfirmPops

	// ExportRemovals follows an ExportRange, has the same fields, and returns the recent removals that have to leave. ImportRemovals
	// follows a SetLayout, and adds them: see [KeyRange.ImportRemovalsOp]. They need [FidelityLevel], and only the coordinator uses them.
	ExportRemovals
	ImportRemovals

	// ChangeLibraries runs a subcommand of FUNCTION that writes: see [ChangeLibrariesOp]. The result's Value is the reply, as for a Do.
	// This kind and the following ones need [FidelityLevel].
	ChangeLibraries
	// GetLibraries returns the function libraries: see [GetLibrariesOp]. It locks nothing in a round.
	GetLibraries
	// SetLibraries replaces the libraries for a [Program]. It is [Mismatch] if it is the difference from other libraries.
	SetLibraries
	// ImportLibraries does the same for a move of keys: see [ImportLibrariesOp].
	ImportLibraries

	// Follow returns as Value the next page of the keys with a prefix, for a mirror: see [FollowOp] and package follow. It is the only
	// operation of a read, and needs [LimitsLevel]. It is [OutOfMemory] if the store cannot follow another prefix.
	Follow

	// WriteDraft adds bytes to the invisible next value of Key: see [WriteDraftOp] and [Result.DraftID]. The write that completes the
	// value stores it as a Put does. It is [Mismatch] if the store lacks the earlier bytes, and [OutOfMemory] if the whole value does
	// not fit beside the old one. This kind and the following one need [SafetyLevel], and are each the only operation of their command.
	WriteDraft
	// DropDraft frees a draft that its client has given up: see [DropDraftOp].
	DropDraft
)

// A Condition decides whether a write happens. If it fails, the result is [Mismatch] with the key's current Version,
// and the operation changes nothing.
type Condition uint8

// The conditions.
const (
	Always    Condition = iota
	IfAbsent            // the key is absent (Redis NX)
	IfPresent           // the key is present (Redis XX)
	IfValue             // the key is present and its value equals Expected
	IfVersion           // the key's last write is stamped Version; zero means absent
)

// DoOp returns the operation that runs a Redis command, given as its name and its arguments.
func DoOp(args [][]byte) Op {
	o := Op{Kind: Do, Args: args}
	o.Key = o.firstKey()
	return o
}

func (o *Op) firstKey() []byte {
	for key := range o.Keys() {
		return key
	}
	return nil
}

// Keys returns the keys that o may read or change: none if it is [Op.Keyless].
func (o *Op) Keys() iter.Seq[[]byte] {
	return func(yield func([]byte) bool) { o.eachKey(yield) }
}

func (o *Op) eachKey(yield func([]byte) bool) {
	if o.Kind == Do {
		if c := redis.Lookup(o.Args); c != nil {
			c.Keys.In(o.Args)(yield)
		}
	} else if o.IsScript() {
		slices.Values(o.ScriptKeys())(yield)
	} else if !o.Keyless() {
		yield(o.Key)
	}
}

// Keyless reports whether o applies to the whole store rather than to named keys.
func (o *Op) Keyless() bool { return !o.Kind.uses(namedKeys) }

// Publishes reports whether o is a PUBLISH or an SPUBLISH.
func (o *Op) Publishes() bool { return o.Kind == Do && redis.Lookup(o.Args).Publishes() }

// IsWrite reports whether o may change the store.
func (o Op) IsWrite() bool { return isWrite(o.Kind, o.Args) }

// isWrite is a separate function so that calls do not copy the whole operation.
func isWrite(kind Kind, args [][]byte) bool {
	if kind == Do {
		return redis.Lookup(args).Is(redis.Write)
	}
	return !kind.is(readOnly)
}

// Batchable reports whether o can share a command with other callers' operations without [Command.Parts], provided that
// they are all writes or all reads. A batchable write has a short result and uses little of the command's budgets. A
// read that is [TooLarge] in a batch has to be repeated alone.
func (o *Op) Batchable() bool {
	if o.Kind == Do {
		return redis.Lookup(o.Args).Is(redis.Short | redis.ReadOnly)
	}
	return o.Kind.is(batchable) && !o.ReturnOld
}

// Quick reports whether the work of o does not depend on the size of a collection.
func (o *Op) Quick() bool {
	if o.Kind != Do {
		return !o.IsScript() && o.Kind != Follow
	}
	c := redis.Lookup(o.Args)
	return c.Is(redis.Fast|redis.Short) && !c.Is(redis.Typed) // a typed command is a Do only with very many keys
}

// Bytes returns the total length of o's keys, values and arguments.
func (o *Op) Bytes() int {
	n := len(o.Key) + len(o.Value) + len(o.Expected) + len(o.End) + len(o.Match) + len(o.Type)
	for _, arg := range o.Args {
		n += maxArgBytes + len(arg)
	}
	n += len(o.Rules)
	if o.Kind == EvalReadOnly && o.Script != nil {
		n += len(o.Script.text) // the text is always sent with the operation
	}
	return n
}

// Equal reports whether a store would run o and other in the same way.
func (o *Op) Equal(other *Op) bool {
	return o.Kind == other.Kind && o.If == other.If && o.DB == other.DB && o.OtherDB == other.OtherDB && o.OnlyDB == other.OnlyDB &&
		o.ReturnOld == other.ReturnOld && o.Long == other.Long && o.KeepTTL == other.KeepTTL && o.WithValues == other.WithValues &&
		o.RESP3 == other.RESP3 && o.Grows == other.Grows && o.Forced == other.Forced && o.Refusal == other.Refusal &&
		o.Delta == other.Delta && o.Offset == other.Offset && o.Until == other.Until && o.TTL == other.TTL &&
		o.ExpiresAt == other.ExpiresAt && o.Version == other.Version && o.Since == other.Since && o.Limit == other.Limit &&
		o.Writer == other.Writer && o.ListReads == other.ListReads && o.ListCalls == other.ListCalls && o.Redeliver == other.Redeliver &&
		o.Cursor == other.Cursor && o.Rules == other.Rules && o.Type == other.Type &&
		bytes.Equal(o.Key, other.Key) && bytes.Equal(o.Value, other.Value) && bytes.Equal(o.Expected, other.Expected) &&
		bytes.Equal(o.End, other.End) && bytes.Equal(o.Match, other.Match) && slices.EqualFunc(o.Args, other.Args, bytes.Equal)
}

// A Reply answers a command.
type Reply struct {
	Verdict Verdict
	// Results holds one result for each operation if Verdict is Applied, some if it is Denied, and otherwise none.
	Results []Result
	// Published says where the command has published messages, from [CorrectionLevel] on.
	Published []MessagePosition
	// Layout is the store's layout if Verdict is Misplaced.
	Layout *ring.Layout
	// MasterEpoch is the store's master epoch, if the command has one and has no operations.
	MasterEpoch uint64
	// ChangedAt, unless zero, is the newest stamp at which the keys of a read may have changed in a way that the versions in
	// its results do not show, such as a removal. Each key has been as it was read since the higher of ChangedAt and its
	// version. Only a store that is one of several partitions sets it.
	ChangedAt uint64
}

// A Verdict is the outcome of a command as a whole.
type Verdict uint8

// The verdicts. All but Applied and Forgotten mean that this copy of the command changed no key. After a final verdict,
// no other copy of the command will run.
const (
	// Applied: the command ran, either now or earlier under the same serial. Final.
	Applied Verdict = iota + 1
	// Invalid: the command cannot be decoded, exceeds a limit or is malformed, such as a write without a session or a
	// write sent as a read. Final.
	Invalid
	// SessionExpired: the store no longer knows whether it ran. Final.
	SessionExpired
	// StaleSerial: its client had acknowledged the answer. Final.
	StaleSerial
	// Forgotten: the command ran earlier under the same serial, but its reply was too large to keep, or was abandoned. Final.
	Forgotten
	// WindowFull: its serial is too far above what the client has acknowledged. Not final: retry under the same serial.
	WindowFull
	// Crowded: the store has reached its session limit, or the user its [Command.Quota]. Not final, like WindowFull.
	Crowded
	// Early: the session's Born is later than the entry that holds the command, because the client did not pass on the
	// stamp that it had seen. Not final, like WindowFull.
	Early
	// Locked: a round holds the lock of one of its keys. Not final. A leader never returns it, but proposes the command again.
	Locked
	// PiecesLost: the store or the coordinator no longer has the pieces that a [Join] names. Final.
	PiecesLost
	// OverCeiling: it adds more data than its entry permits. Not final. A leader never returns it, but asks its node for
	// the disk space and proposes the command again.
	OverCeiling
	// Misplaced: the store does not own one of its keys, or does not have the layout that it assumes. Final. Clients of
	// earlier releases see Invalid.
	Misplaced
	// Fenced: it comes from a former Sentinel master, and no copy of it has run: see [Command.MasterEpoch]. Final.
	Fenced
	// Denied: its user lacks a permission. The reply has results up to the last denied operation: see [Result.Denial]. Not final,
	// because each copy is checked by itself.
	Denied
)

// A Result answers one operation. As in an [Op], the comment of a field gives its own meaning. A [Kind] that stores other
// data in these fields names the accessors to use instead.
type Result struct {
	Code Code
	Type collection.Type // for Exists: the type of the key; zero for a string
	// Flushed, for a script, has a bit for each database that the script has flushed. It needs [AvailabilityLevel].
	Flushed uint16
	Steps   int32  // for Do and scripts: the work that it took
	Number  int64  // the count, length or sum that the operation returns
	Version uint64 // the stamp of the key's last write; zero when it is absent
	// Value holds the bytes that the operation returns. It is nil if there is no value. An empty value is not nil.
	Value  []byte
	Keys   [][]byte // for Scan: the keys found
	Values [][]byte // for Scan with WithValues: one for each of Keys
	Next   []byte   // for Scan: the key at which it continues, or nil at the end

	Expiring int64 // for Size: the number of keys that expire
}

func (r *Result) setResolvedIDs(ids [][]byte) { r.Keys = ids }

// ResolvedIDs returns the [redis.Env.Resolved] of a [Do] that is [Absent]: the stream IDs with which to repeat an XREAD.
func (r *Result) ResolvedIDs() [][]byte { return r.Keys }

// A Code is the outcome of one operation. It is data, never an error: all replicas agree on it.
type Code uint8

// The codes. In all cases but OK the operation changed nothing.
const (
	OK            Code = iota + 1
	Absent             // there is no such key
	Mismatch           // its condition failed
	NotANumber         // the value is not a decimal integer of 64 bits
	Overflow           // the sum does not fit in 64 bits
	TooLarge           // the new value, or the whole reply, would be too long
	OnlyRanges         // the value is longer than MaxValueBytes: Range reads it; Number is its length
	WrongType          // the key holds a collection
	Failed             // the Redis command has replied with an error
	Aborted            // another operation has ended the transaction
	OutOfMemory        // it may need more memory, and a node has reached its limit
	Internal           // the code of the Redis command has a bug
	DiskFull           // it may need more disk space, and a node has none
	MissingScript      // the store lacks the text of a script, and has run no operation of that caller
	Elsewhere          // a script has used a key of another partition, or needs a [Result.MissingCount]
)
