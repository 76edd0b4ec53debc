package kv

import (
	"iter"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/eviction"
	"github.com/understudy-kv/understudy/kv/internal/scripting/functions"
	"github.com/understudy-kv/understudy/kv/notify"
	"github.com/understudy-kv/understudy/kv/scope"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
)

// Constants that moved to package [store].
const (
	AbandonedPiecesTime  = store.AbandonedPiecesTime
	AbandonedRepliesTime = store.AbandonedRepliesTime
	Aborted              = store.Aborted
	Absent               = store.Absent
	Add                  = store.Add
	Advisory             = store.Advisory
	AllPartitions        = store.AllPartitions
	Always               = store.Always
	Append               = store.Append
	ApplicationLevel     = store.ApplicationLevel
	Applied              = store.Applied
	AvailabilityLevel    = store.AvailabilityLevel
	Begin                = store.Begin
	ChangeLibraries      = store.ChangeLibraries
	ChannelReceivers     = store.ChannelReceivers
	ChannelSubscribers   = store.ChannelSubscribers
	Clear                = store.Clear
	ConfirmPops          = store.ConfirmPops
	ConfirmationTime     = store.ConfirmationTime
	CorrectionLevel      = store.CorrectionLevel
	Crowded              = store.Crowded
	Databases            = store.Databases
	Decide               = store.Decide
	Delete               = store.Delete
	Denied               = store.Denied
	DiskFull             = store.DiskFull
	Do                   = store.Do
	Doubtful             = store.Doubtful
	Early                = store.Early
	Elsewhere            = store.Elsewhere
	Eval                 = store.Eval
	EvalReadOnly         = store.EvalReadOnly
	Exists               = store.Exists
	Export               = store.Export
	ExportPiece          = store.ExportPiece
	ExportRange          = store.ExportRange
	ExportRemovals       = store.ExportRemovals
	Failed               = store.Failed
	Fenced               = store.Fenced
	FencingLevel         = store.FencingLevel
	FidelityLevel        = store.FidelityLevel
	FindScript           = store.FindScript
	FirstLevel           = store.FirstLevel
	FlushScripts         = store.FlushScripts
	Flushed              = store.Flushed
	Forgotten            = store.Forgotten
	Get                  = store.Get
	GetEviction          = store.GetEviction
	GetLibraries         = store.GetLibraries
	GetNotifications     = store.GetNotifications
	GetRedelivery        = store.GetRedelivery
	GrowingUpload        = store.GrowingUpload
	IfAbsent             = store.IfAbsent
	IfPresent            = store.IfPresent
	IfValue              = store.IfValue
	IfVersion            = store.IfVersion
	Import               = store.Import
	ImportKeys           = store.ImportKeys
	ImportLibraries      = store.ImportLibraries
	ImportRemovals       = store.ImportRemovals
	Internal             = store.Internal
	Invalid              = store.Invalid
	Join                 = store.Join
	KeepPiece            = store.KeepPiece
	KeyChanged           = store.KeyChanged
	KeyspaceLevel        = store.KeyspaceLevel
	LargeLevel           = store.LargeLevel
	LayoutLevel          = store.LayoutLevel
	Length               = store.Length
	Level                = store.Level
	LoadScript           = store.LoadScript
	Locked               = store.Locked
	MaxAllowance         = store.MaxAllowance
	MaxAnswers           = store.MaxAnswers
	MaxArgs              = store.MaxArgs
	MaxAudienceBytes     = store.MaxAudienceBytes
	MaxCensusBytes       = store.MaxCensusBytes
	MaxCommandBytes      = store.MaxCommandBytes
	MaxKeyBytes          = store.MaxKeyBytes
	MaxLargeArgs         = store.MaxLargeArgs
	MaxLargeCommandBytes = store.MaxLargeCommandBytes
	MaxLargeOps          = store.MaxLargeOps
	MaxLargeReplyBytes   = store.MaxLargeReplyBytes
	MaxLargeValueBytes   = store.MaxLargeValueBytes
	MaxLongBytes         = store.MaxLongBytes
	MaxOps               = store.MaxOps
	MaxPaddingBytes      = store.MaxPaddingBytes
	MaxPatternBytes      = store.MaxPatternBytes
	MaxReceipts          = store.MaxReceipts
	MaxRememberedBytes   = store.MaxRememberedBytes
	MaxRememberedReply   = store.MaxRememberedReply
	MaxReplyBytes        = store.MaxReplyBytes
	MaxScanBytes         = store.MaxScanBytes
	MaxScanKeys          = store.MaxScanKeys
	MaxScanWork          = store.MaxScanWork
	MaxScriptBytes       = store.MaxScriptBytes
	MaxScriptSteps       = store.MaxScriptSteps
	MaxSessionWindow     = store.MaxSessionWindow
	MaxSessions          = store.MaxSessions
	MaxShortBytes        = store.MaxShortBytes
	MaxShortOps          = store.MaxShortOps
	MaxTimeLead          = store.MaxTimeLead
	MaxTryBytes          = store.MaxTryBytes
	MaxValueBytes        = store.MaxValueBytes
	MeasureRange         = store.MeasureRange
	MemoryLevel          = store.MemoryLevel
	MigrationLevel       = store.MigrationLevel
	Mismatch             = store.Mismatch
	Misplaced            = store.Misplaced
	MissingScript        = store.MissingScript
	Moved                = store.Moved
	Needed               = store.Needed
	NotANumber           = store.NotANumber
	OK                   = store.OK
	Omitted              = store.Omitted
	OnlyRanges           = store.OnlyRanges
	OpenEpoch            = store.OpenEpoch
	OrderEnd             = store.OrderEnd
	OrderMessages        = store.OrderMessages
	OutOfMemory          = store.OutOfMemory
	OverCeiling          = store.OverCeiling
	Overflow             = store.Overflow
	Overwrite            = store.Overwrite
	PacingLevel          = store.PacingLevel
	Piece                = store.Piece
	PiecesLost           = store.PiecesLost
	Published            = store.Published
	Put                  = store.Put
	PutExpiring          = store.PutExpiring
	RandomKey            = store.RandomKey
	Range                = store.Range
	RedeliveryLevel      = store.RedeliveryLevel
	ReplyAcknowledged    = store.ReplyAcknowledged
	ReplyMoving          = store.ReplyMoving
	ReplyReset           = store.ReplyReset
	Require              = store.Require
	ReserveTime          = store.ReserveTime
	RulesLevel           = store.RulesLevel
	Scan                 = store.Scan
	SessionExpired       = store.SessionExpired
	SessionLevel         = store.SessionLevel
	SessionOwnerMask     = store.SessionOwnerMask
	SessionTTL           = store.SessionTTL
	SetEviction          = store.SetEviction
	SetLayout            = store.SetLayout
	SetLibraries         = store.SetLibraries
	SetNotifications     = store.SetNotifications
	SetRedelivery        = store.SetRedelivery
	ShardPublished       = store.ShardPublished
	ShardReceivers       = store.ShardReceivers
	Size                 = store.Size
	StaleSerial          = store.StaleSerial
	StandaloneLevel      = store.StandaloneLevel
	Step                 = store.Step
	Swap                 = store.Swap
	Tables               = store.Tables
	TooLarge             = store.TooLarge
	Try                  = store.Try
	TypesLevel           = store.TypesLevel
	Unneeded             = store.Unneeded
	WholeSteps           = store.WholeSteps
	WindowFull           = store.WindowFull
	WrongType            = store.WrongType
)

// Types that moved to package [store].
type (
	Abandoned        = store.Abandoned
	Answer           = store.Answer
	Audience         = store.Audience
	AudienceKind     = store.AudienceKind
	Code             = store.Code
	Command          = store.Command
	CommittedStep    = store.CommittedStep
	Condition        = store.Condition
	Decision         = store.Decision
	Event            = store.Event
	EventKind        = store.EventKind
	Events           = store.Events
	Evictable        = store.Evictable
	Evidence         = store.Evidence
	Flush            = store.Flush
	Flushes          = store.Flushes
	Item             = store.Item
	Job              = store.Job
	KeyRange         = store.KeyRange
	Kind             = store.Kind
	Loader           = store.Loader
	MessageOrder     = store.MessageOrder
	MessagePosition  = store.MessagePosition
	MovedKey         = store.MovedKey
	Need             = store.Need
	Op               = store.Op
	PartOutcome      = store.PartOutcome
	Participants     = store.Participants
	Program          = store.Program
	RangeExport      = store.RangeExport
	RangeMeasurement = store.RangeMeasurement
	Receipt          = store.Receipt
	Redelivery       = store.Redelivery
	Reply            = store.Reply
	Result           = store.Result
	Script           = store.Script
	Session          = store.Session
	ShortRead        = store.ShortRead
	Snapshot         = store.Snapshot
	StepHeader       = store.StepHeader
	StepID           = store.StepID
	Store            = store.Store
	Translation      = store.Translation
	ValuePiece       = store.ValuePiece
	Verdict          = store.Verdict
	Victim           = store.Victim
)

// Errors that moved to package [store].
var (
	ErrCorrupt = store.ErrCorrupt
	ErrState   = store.ErrState
)

// AbandonedIn calls [store.AbandonedIn].
func AbandonedIn(command []byte) iter.Seq[Abandoned] { return store.AbandonedIn(command) }

// AbortedBy calls [store.AbortedBy].
func AbortedBy(results []Result) *Result { return store.AbortedBy(results) }

// ChangeLibrariesOp calls [store.ChangeLibrariesOp].
func ChangeLibrariesOp(c functions.Change) Op { return store.ChangeLibrariesOp(c) }

// ConfirmPopsOp calls [store.ConfirmPopsOp].
func ConfirmPopsOp(receipts ...Receipt) Op { return store.ConfirmPopsOp(receipts...) }

// Cursor calls [store.Cursor].
func Cursor(key []byte, hashBits int) uint64 { return store.Cursor(key, hashBits) }

// DecodeCommand calls [store.DecodeCommand].
func DecodeCommand(b []byte) (Command, error) { return store.DecodeCommand(b) }

// DecodeCommandInto calls [store.DecodeCommandInto].
func DecodeCommandInto(ops []Op, b []byte) (Command, error) { return store.DecodeCommandInto(ops, b) }

// DecodeFlushes calls [store.DecodeFlushes].
func DecodeFlushes(b []byte) (Flushes, error) { return store.DecodeFlushes(b) }

// DecodeMessageOrder calls [store.DecodeMessageOrder].
func DecodeMessageOrder(b []byte) (*MessageOrder, error) { return store.DecodeMessageOrder(b) }

// DecodeRedelivery calls [store.DecodeRedelivery].
func DecodeRedelivery(b []byte) (Redelivery, error) { return store.DecodeRedelivery(b) }

// DecodeReply calls [store.DecodeReply].
func DecodeReply(b []byte) (Reply, error) { return store.DecodeReply(b) }

// DecodedBytes calls [store.DecodedBytes].
func DecodedBytes(command []byte) int { return store.DecodedBytes(command) }

// Deletes calls [store.Deletes].
func Deletes(command []byte) bool { return store.Deletes(command) }

// DoOp calls [store.DoOp].
func DoOp(args [][]byte) Op { return store.DoOp(args) }

// ErrorText calls [store.ErrorText].
func ErrorText(c Code) string { return store.ErrorText(c) }

// Excess calls [store.Excess].
func Excess(reply []byte) int { return store.Excess(reply) }

// ExportPieceOp calls [store.ExportPieceOp].
func ExportPieceOp(db uint8, key []byte, position int64, bytes int) Op {
	return store.ExportPieceOp(db, key, position, bytes)
}

// FindScriptOp calls [store.FindScriptOp].
func FindScriptOp(hash []byte) Op { return store.FindScriptOp(hash) }

// FunctionOp calls [store.FunctionOp].
func FunctionOp(name []byte, args [][]byte, keys int, readOnly bool) Op {
	return store.FunctionOp(name, args, keys, readOnly)
}

// GetLibrariesOp calls [store.GetLibrariesOp].
func GetLibrariesOp(withTexts bool) Op { return store.GetLibrariesOp(withTexts) }

// Guess calls [store.Guess].
func Guess(o *Op) Result { return store.Guess(o) }

// HasQuota calls [store.HasQuota].
func HasQuota(command []byte) bool { return store.HasQuota(command) }

// HasScript calls [store.HasScript].
func HasScript(ops []Op) bool { return store.HasScript(ops) }

// ImportKeysOp calls [store.ImportKeysOp].
func ImportKeysOp(encoded []byte) Op { return store.ImportKeysOp(encoded) }

// ImportLibrariesOp calls [store.ImportLibrariesOp].
func ImportLibrariesOp(encoded []byte) Op { return store.ImportLibrariesOp(encoded) }

// IsLockedReply calls [store.IsLockedReply].
func IsLockedReply(reply []byte) bool { return store.IsLockedReply(reply) }

// IsStep calls [store.IsStep].
func IsStep(command []byte) (step, release bool) { return store.IsStep(command) }

// KeepPieceOp calls [store.KeepPieceOp].
func KeepPieceOp(export *Op, result *Result, layoutNumber uint64) Op {
	return store.KeepPieceOp(export, result, layoutNumber)
}

// KindsIn calls [store.KindsIn].
func KindsIn(command []byte) iter.Seq[Kind] { return store.KindsIn(command) }

// LayoutCursor calls [store.LayoutCursor].
func LayoutCursor(l ring.Layout, partition int, key []byte) uint64 {
	return store.LayoutCursor(l, partition, key)
}

// LocateCursorOp calls [store.LocateCursorOp].
func LocateCursorOp(db uint8, cursor uint64) Op { return store.LocateCursorOp(db, cursor) }

// LocatedKey calls [store.LocatedKey].
func LocatedKey(results []Result) (key []byte) { return store.LocatedKey(results) }

// MayGrow calls [store.MayGrow].
func MayGrow(command []byte) bool { return store.MayGrow(command) }

// MaySpan calls [store.MaySpan].
func MaySpan(ops []Op) bool { return store.MaySpan(ops) }

// MergePositions calls [store.MergePositions].
func MergePositions(positions []MessagePosition) []MessagePosition {
	return store.MergePositions(positions)
}

// MergeScans calls [store.MergeScans].
func MergeScans(pages []Result) Result { return store.MergeScans(pages) }

// MergedExtraKeys calls [store.MergedExtraKeys].
func MergedExtraKeys(results []Result) int { return store.MergedExtraKeys(results) }

// MovedKeys calls [store.MovedKeys].
func MovedKeys(encoded []byte) iter.Seq[MovedKey] { return store.MovedKeys(encoded) }

// NeedsMemory calls [store.NeedsMemory].
func NeedsMemory(reply []byte) bool { return store.NeedsMemory(reply) }

// New calls [store.New].
func New() *Store { return store.New() }

// NewLoader calls [store.NewLoader].
func NewLoader() *Loader { return store.NewLoader() }

// NewProgram calls [store.NewProgram].
func NewProgram(partitions int, participants Participants, pace func(steps int)) *Program {
	return store.NewProgram(partitions, participants, pace)
}

// NewScript calls [store.NewScript].
func NewScript(text []byte) *Script { return store.NewScript(text) }

// NewWithTTL calls [store.NewWithTTL].
func NewWithTTL(ttl uint64) *Store { return store.NewWithTTL(ttl) }

// OpenEpochOp calls [store.OpenEpochOp].
func OpenEpochOp(term uint64) Op { return store.OpenEpochOp(term) }

// ParseLayoutCursor calls [store.ParseLayoutCursor].
func ParseLayoutCursor(cursor uint64, l ring.Layout) (partition int, position uint64) {
	return store.ParseLayoutCursor(cursor, l)
}

// ParseScanCursor calls [store.ParseScanCursor].
func ParseScanCursor(cursor uint64, partitions int) (partition int, position uint64) {
	return store.ParseScanCursor(cursor, partitions)
}

// PieceOp calls [store.PieceOp].
func PieceOp(part []byte, level uint64) Op { return store.PieceOp(part, level) }

// QualifiedKey calls [store.QualifiedKey].
func QualifiedKey(db uint8, key string) string { return store.QualifiedKey(db, key) }

// RaiseCommand calls [store.RaiseCommand].
func RaiseCommand(level uint64) []byte { return store.RaiseCommand(level) }

// RaisePartition calls [store.RaisePartition].
func RaisePartition(level uint64, partition, partitions int) []byte {
	return store.RaisePartition(level, partition, partitions)
}

// ReserveTimeOp calls [store.ReserveTimeOp].
func ReserveTimeOp(last int64) Op { return store.ReserveTimeOp(last) }

// RuleBacklog calls [store.RuleBacklog].
func RuleBacklog(l ring.Layout, reversal bool) (keys KeyRange, found bool) {
	return store.RuleBacklog(l, reversal)
}

// ScanCursor calls [store.ScanCursor].
func ScanCursor(partition, partitions int, key []byte) uint64 {
	return store.ScanCursor(partition, partitions, key)
}

// ScanMustRestart calls [store.ScanMustRestart].
func ScanMustRestart(l ring.Layout, partition int, position uint64, page *Result) bool {
	return store.ScanMustRestart(l, partition, position, page)
}

// ScriptTexts calls [store.ScriptTexts].
func ScriptTexts(ops []Op, all bool) (texts [][]byte) { return store.ScriptTexts(ops, all) }

// SetDB calls [store.SetDB].
func SetDB(ops []Op, db uint8) { store.SetDB(ops, db) }

// SetEvictionOp calls [store.SetEvictionOp].
func SetEvictionOp(s eviction.Setting, parts eviction.Parts) Op { return store.SetEvictionOp(s, parts) }

// SetNotificationsOp calls [store.SetNotificationsOp].
func SetNotificationsOp(flags notify.Flags) Op { return store.SetNotificationsOp(flags) }

// SetRedeliveryOp calls [store.SetRedeliveryOp].
func SetRedeliveryOp(r Redelivery, parts scope.Parts) Op { return store.SetRedeliveryOp(r, parts) }

// SplitKey calls [store.SplitKey].
func SplitKey(qualified string) (db uint8, key string) { return store.SplitKey(qualified) }

// TypeName calls [store.TypeName].
func TypeName(t collection.Type) string { return store.TypeName(t) }

// UploadOf calls [store.UploadOf].
func UploadOf(command []byte) (session uint64, bytes int) { return store.UploadOf(command) }

// UsesOtherPartition calls [store.UsesOtherPartition].
func UsesOtherPartition(results []Result) bool { return store.UsesOtherPartition(results) }

// VictimsOf calls [store.VictimsOf].
func VictimsOf(command []byte) iter.Seq[Victim] { return store.VictimsOf(command) }

// WithPublished calls [store.WithPublished].
func WithPublished(reply []byte, positions []MessagePosition) []byte {
	return store.WithPublished(reply, positions)
}

// WithReceivers calls [store.WithReceivers].
func WithReceivers(encoded []byte, messages []Event, counts []uint64) []byte {
	return store.WithReceivers(encoded, messages, counts)
}

// WithTime calls [store.WithTime].
func WithTime(command []byte, stamp, now uint64) []byte { return store.WithTime(command, stamp, now) }

// WithoutExcess calls [store.WithoutExcess].
func WithoutExcess(command []byte, headroom int) []byte {
	return store.WithoutExcess(command, headroom)
}
