// Package rdb reads and writes the snapshot files of Redis and Valkey, and the payloads of DUMP and RESTORE.
//
// It writes the lowest version that holds the data, in the plain encodings. It reads every encoding of versions 1
// to 15 (Redis 8.10) and of version 80 (Valkey 9). Redis gives each new encoding a new type number, so the data of a
// later Redis is read too, up to the first unknown type.
//
// Replicas call [AppendPayload] and [ReadPayload] while they apply the log. The bytes that AppendPayload writes, the
// payloads that ReadPayload accepts, and what both charge to a [Meter] are therefore part of the log format. Changing
// any of them needs a new feature level.
// A stream's consumer is written with its last seen time only, so that time becomes its last active time.
package rdb

import "github.com/understudy-kv/understudy/kv/collection"

// A Value is what a key holds.
type Value struct {
	// Chunks are the parts of a string, if Collection is nil.
	Chunks     [][]byte
	Collection collection.Collection
}

// Databases is the number of databases that a store has. A [Reader] skips the keys of higher databases.
const Databases = 16

// The versions of the format.
const (
	checksumVersion    = 5
	plainVersion       = 9  // Redis 5
	streamVersion      = 10 // Redis 7.0
	fieldExpiryVersion = 12 // Redis 7.4
	ArrayVersion       = 14 // Redis 8.8
	TemplateVersion    = 15 // Redis 8.10
	valkeyVersion      = 80 // Valkey 9

	// NewestVersion is the last version of Redis whose encodings are all known.
	NewestVersion = TemplateVersion
)

// isAfter reports whether a version belongs to Redis, and is later than another one.
func isAfter(version, other int) bool { return version > other && version < valkeyVersion }

const (
	headerBytes   = 9
	checksumBytes = 8
	idBytes       = 16
)

// The types of values.
const (
	typeString             = 0
	typeList               = 1
	typeSet                = 2
	typeSortedSetText      = 3
	typeHash               = 4
	typeSortedSet          = 5
	typeModulePreGA        = 6
	typeModule             = 7
	typeHashZipmap         = 9
	typeListZiplist        = 10
	typeSetIntset          = 11
	typeSortedSetZiplist   = 12
	typeHashZiplist        = 13
	typeListQuicklist      = 14
	typeStream             = 15
	typeHashListpack       = 16
	typeSortedSetListpack  = 17
	typeListQuicklist2     = 18
	typeStream2            = 19 // adds the counters of entries
	typeSetListpack        = 20
	typeStream3            = 21 // adds the active time of consumers
	typeHashExpiryPreGA    = 22
	typeHashListpackExpPre = 23
	typeHashExpiry         = 24
	typeHashListpackExpiry = 25
	typeStream4            = 26 // adds the state of idempotent producers
	typeStream5            = 27 // adds the entries that XNACK has released
	typeArray              = 28

	typeHashTemplateListpack    = 29
	typeHashTemplateListpackRef = 30
	typeHashTemplateArray       = 31
	typeHashTemplateArrayRef    = 32

	// Valkey numbers its types independently from here on.
	typeValkeyHashExpiry = 22
)

// The opcodes. In a file, they appear in the place of a value's type byte.
const (
	opEnterpriseIdle   = 107 // this opcode and the next belong to Redis Enterprise
	opEnterpriseSlot   = 121
	opHashTemplate     = 242
	opKeyMetadata      = 243
	opValkeySlotImport = 243
	opSlotInfo         = 244
	opFunction         = 245
	opFunctionPreGA    = 246
	opModuleAux        = 247
	opIdle             = 248
	opFrequency        = 249
	opAux              = 250
	opResize           = 251
	opExpiry           = 252
	opExpirySeconds    = 253
	opSelect           = 254
	opEnd              = 255
)

// The first bytes of lengths of 0x80 and above, and of the special string encodings.
const (
	length32    = 0x80
	length64    = 0x81
	stringInt8  = 0xc0
	stringInt16 = 0xc1
	stringInt32 = 0xc2
	stringLZF   = 0xc3
)

// The flags of an entry of a stream.
const (
	entryDeleted    = 1
	entrySameFields = 2
)

// The limits of a store. A key that exceeds one is skipped.
const (
	maxValueBytes     = 512 << 20 // the longest string
	maxElementBytes   = 64 << 20  // the longest name, value or stream entry that a snapshot can hold
	maxEntryFields    = 1 << 21
	maxGroupNameBytes = 16 << 10
)

const (
	// maxStoredDeadline is the latest deadline of a hash field that Redis loads.
	maxStoredDeadline = 1<<48 - 1
	// maxFieldDeadline, in the year 4199, is the latest that Redis or a store lets a client set. Valkey allows later
	// deadlines, which are clamped to this value.
	maxFieldDeadline = 1<<46 - 1
)
