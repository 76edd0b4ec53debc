package store

import (
	"cmp"
	"strconv"
)

// A kindRow declares the properties of a [Kind]. Those that it omits have cautious defaults: the operation is a write that may add
// data, waits for every lock, and must be the only operation of its command. A kind without a row is invalid.
type kindRow struct {
	name  string
	level uint64 // the feature level that introduced the kind
	keys  keyUse
	flags kindFlags
}

// A keyUse says which keys an operation uses, and therefore for which locks it waits.
type keyUse uint8

const (
	allKeys     keyUse = iota // any key; it waits for every lock, and locks all keys in a round
	namedKeys                 // the keys of [Op.Keys]
	settingOnly               // no key, but a setting that a move or a lock of all keys may change
	noKeys                    // it ignores locks
)

type kindFlags uint32

const (
	// What an operation does. For a Do, the row of its Redis command replaces readOnly, addsNoData and batchable.
	readOnly    kindFlags = 1 << iota // it changes nothing
	addsNoData                        // it is a write that a full node still accepts
	freesSpace                        // it may use a node's last disk space: see [Deletes]
	anyType                           // its key may hold a collection
	runsScript                        // see [Op.IsScript]
	carriesKeys                       // it belongs to a move of keys, which allowances and the memory limit do not restrict

	// Which fields it has.
	basic    // it is a basic operation on strings, which may have a condition and ReturnOld if it writes
	noArgs   // the encoding omits Args, except for a Do, which has its own encoding
	hasRange // its Args are a [KeyRange]
	unplaced // its Key may belong to another partition

	// Where it may run.
	combinable // its command may have other operations
	batchable  // see [Op.Batchable]
	shortRead  // it may be in a [ShortRead], although it is about a whole database
	notLogged  // its result differs between replicas, so it is invalid in the log
	everywhere // a [Program] runs it in all partitions
	control    // see [Kind.IsControl]
	roundOnly  // it is valid only in a command of a round
	headsRound // as the first operation, it makes its command a command of a round
	stepOnly   // it may follow a Step although it names no keys, but may not follow a Try
)

// The flags that families of kinds share.
const (
	dataOp       = noArgs | combinable
	basicRead    = dataOp | basic | readOnly
	basicWrite   = dataOp | basic
	roundOp      = control | roundOnly | combinable
	roundHead    = roundOp | headsRound
	moveOp       = roundOp | stepOnly
	settingWrite = control | addsNoData | everywhere
)

// kindRows has a row for every value of a Kind. CONTRIBUTING.md explains how to add a kind.
var kindRows = [1 << 8]kindRow{
	0: {"", FirstLevel, namedKeys, dataOp | readOnly}, // the zero Op, which is invalid

	Get:       {"get", FirstLevel, namedKeys, basicRead | batchable},
	Exists:    {"exists", FirstLevel, namedKeys, basicRead | batchable | anyType},
	Length:    {"length", FirstLevel, namedKeys, basicRead | batchable},
	Size:      {"size", FirstLevel, allKeys, basicRead | shortRead | everywhere},
	Scan:      {"scan", FirstLevel, allKeys, noArgs | basic | readOnly | shortRead},
	Put:       {"put", FirstLevel, namedKeys, basicWrite | batchable | anyType},
	Delete:    {"delete", FirstLevel, namedKeys, basicWrite | batchable | anyType | addsNoData | freesSpace},
	Add:       {"add", FirstLevel, namedKeys, basicWrite | batchable},
	Append:    {"append", FirstLevel, namedKeys, basicWrite | batchable},
	Range:     {"range", FirstLevel, namedKeys, basicRead | batchable},
	Overwrite: {"overwrite", FirstLevel, namedKeys, basicWrite},

	PutExpiring: {"put-expiring", TypesLevel, namedKeys, basicWrite | batchable | anyType},
	Do:          {"do", TypesLevel, namedKeys, dataOp},
	Begin:       {"begin", TypesLevel, namedKeys, dataOp | readOnly | unplaced | freesSpace},
	Require:     {"require", TypesLevel, namedKeys, dataOp | readOnly | batchable | anyType},
	Clear:       {"clear", TypesLevel, allKeys, dataOp | addsNoData | freesSpace | everywhere},
	RandomKey:   {"random-key", TypesLevel, allKeys, noArgs | readOnly | shortRead | notLogged},
	withheld:    {"withheld", TypesLevel, namedKeys, dataOp | unplaced},

	Piece: {"piece", LargeLevel, noKeys, noArgs},
	Join:  {"join", LargeLevel, noKeys, noArgs | freesSpace},

	Swap:         {"swap", ApplicationLevel, allKeys, dataOp | addsNoData | everywhere},
	Eval:         {"eval", ApplicationLevel, namedKeys, combinable | runsScript},
	EvalReadOnly: {"eval-read-only", ApplicationLevel, namedKeys, combinable | runsScript | readOnly},
	LoadScript:   {"load-script", ApplicationLevel, noKeys, noArgs | addsNoData},
	FlushScripts: {"flush-scripts", ApplicationLevel, noKeys, noArgs | addsNoData | freesSpace},
	FindScript:   {"find-script", ApplicationLevel, noKeys, noArgs | readOnly},

	OpenEpoch: {"open-epoch", KeyspaceLevel, noKeys, roundHead | noArgs | addsNoData | freesSpace},
	Decide:    {"decide", KeyspaceLevel, noKeys, roundHead | addsNoData | freesSpace},
	Step:      {"step", KeyspaceLevel, noKeys, roundHead | noArgs | addsNoData | freesSpace},
	Try:       {"try", KeyspaceLevel, noKeys, roundHead | noArgs | readOnly | notLogged},
	Export:    {"export", KeyspaceLevel, namedKeys, roundOp | noArgs | readOnly},
	Import:    {"import", KeyspaceLevel, namedKeys, roundOp},

	OrderMessages: {"order-messages", CorrectionLevel, namedKeys, roundOp | noArgs | addsNoData},
	ReserveTime:   {"reserve-time", CorrectionLevel, namedKeys, roundOp | noArgs | addsNoData},

	ExportRange:  {"export-range", LayoutLevel, noKeys, moveOp | carriesKeys | hasRange | readOnly},
	ImportKeys:   {"import-keys", LayoutLevel, noKeys, moveOp | carriesKeys},
	SetLayout:    {"set-layout", LayoutLevel, noKeys, moveOp | carriesKeys | hasRange | addsNoData},
	MeasureRange: {"measure-range", LayoutLevel, noKeys, control | carriesKeys | hasRange | readOnly},
	ExportPiece:  {"export-piece", LayoutLevel, noKeys, control | carriesKeys | readOnly},
	KeepPiece:    {"keep-piece", LayoutLevel, noKeys, control | carriesKeys},

	SetNotifications: {"set-notifications", StandaloneLevel, allKeys, settingWrite},
	GetNotifications: {"get-notifications", StandaloneLevel, allKeys, control | readOnly},

	SetEviction: {"set-eviction", AvailabilityLevel, allKeys, settingWrite},
	GetEviction: {"get-eviction", AvailabilityLevel, settingOnly, control | readOnly},

	SetRedelivery: {"set-redelivery", RedeliveryLevel, allKeys, settingWrite},
	GetRedelivery: {"get-redelivery", RedeliveryLevel, settingOnly, control | readOnly},
	ConfirmPops:   {"confirm-pops", RedeliveryLevel, namedKeys, control | combinable | batchable | addsNoData | freesSpace},

	ExportRemovals: {"export-removals", FidelityLevel, noKeys, moveOp | hasRange | readOnly},
	ImportRemovals: {"import-removals", FidelityLevel, noKeys, moveOp | hasRange | addsNoData},

	ChangeLibraries: {"change-libraries", FidelityLevel, allKeys, dataOp | everywhere},
	GetLibraries:    {"get-libraries", FidelityLevel, settingOnly, dataOp | readOnly},
	SetLibraries:    {"set-libraries", FidelityLevel, allKeys, roundOp},
	ImportLibraries: {"import-libraries", FidelityLevel, noKeys, moveOp | carriesKeys},

	Follow: {"follow", LimitsLevel, noKeys, noArgs | readOnly | notLogged}, // Store.follow decides which locks it waits for

	WriteDraft: {"write-draft", SafetyLevel, namedKeys, noArgs | anyType},
	DropDraft:  {"drop-draft", SafetyLevel, namedKeys, noArgs | anyType | addsNoData | freesSpace},
}

// is reports whether k has one of the flags.
func (k Kind) is(flags kindFlags) bool { return kindRows[k].flags&flags != 0 }

func (k Kind) uses(keys keyUse) bool { return kindRows[k].keys == keys }

func (k Kind) isKnown() bool { return kindRows[k].name != "" }

// level returns the feature level that k needs. For an unknown kind, that is the highest level.
func (k Kind) level() uint64 { return cmp.Or(kindRows[k].level, Level) }

// IsControl reports whether k serves the cluster itself, as the operations of rounds, moves and settings do. A router exempts them
// from the limits on clients' data, because clients may be waiting for them.
func (k Kind) IsControl() bool { return k.is(control) }

// String names k in lower case.
func (k Kind) String() string {
	if !k.isKnown() {
		return strconv.Itoa(int(k))
	}
	return kindRows[k].name
}

// hasFlag reports whether the kind of some operation has a flag.
func hasFlag(ops []Op, flag kindFlags) bool {
	for i := range ops {
		if ops[i].Kind.is(flag) {
			return true
		}
	}
	return false
}
