package redis

import (
	"bytes"
	"slices"
	"strconv"
	"strings"

	"github.com/understudy-kv/understudy/kv/reply"
)

// loggedErrors gives the fixed text that a store uses internally for each error. Replicas store, count and hash these
// bytes, so they are part of the log format and must never change. [Reword] translates them to the wording in errors.go
// for clients.
var loggedErrors = []loggedError{
	{SyntaxError, "ERR syntax error"},
	{WrongType, "WRONGTYPE Operation against a key holding the wrong kind of value"},
	{NotAnInteger, "ERR value is not an integer or out of range"},
	{NotAFloat, "ERR value is not a valid float"},
	{Overflow, "ERR increment or decrement would overflow"},
	{NoSuchKey, "ERR no such key"},
	{notPositive, "ERR value is out of range, must be positive"},
	{noKeys, "ERR numkeys should be greater than 0"},
	{notBetween, "ERR value is out of range, value must between %s"},
	{wrongArity, "ERR wrong number of arguments for '%s' command"},
	{invalidExpiry, "ERR invalid expire time in '%s' command"},
	{unsupportedOption, "ERR Unsupported option %s"},
	{noInputKeys, "ERR at least 1 input key is needed for '%s' command"},
	{badBitfieldType, "ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not " +
		"supported but i64 is."},
	{notFinite, "ERR increment would produce NaN or Infinity"},
	{sortNotANumber, "ERR One or more scores can't be converted into double"},
	{noFrequency, "ERR An LFU maxmemory policy is not selected, access frequency not tracked. " +
		"Please note that when switching between policies at runtime LRU and LFU data will take some time to adjust."},
	{zeroRank, "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second " +
		"... or use negative to start from the end of the list"},
	{limitWithRanks, "ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX"},
	{scoresWithLex, "ERR syntax error, WITHSCORES not supported in combination with BYLEX"},
	{badBitOffset, "ERR bit offset is not an integer or out of range"},
	{badBit, "ERR bit is not an integer or out of range"},
	{badOverflowType, "ERR Invalid OVERFLOW type specified"},
	{readOnlyBitfield, "ERR BITFIELD_RO only supports the GET subcommand"},
	{badBitArgument, "ERR The bit argument must be 1 or 0."},
	{notWithSeveralKeys, "ERR BITOP NOT must be called with a single source key."},
	{invalidCursor, "ERR invalid cursor"},
	{outOfRange, "ERR value is out of range"},
	{countNotPositive, "ERR count should be greater than 0"},
	{expiryNXConflict, "ERR NX and XX, GT or LT options at the same time are not compatible"},
	{expiryGTConflict, "ERR GT and LT options at the same time are not compatible"},
	{badTimeout, "ERR timeout is not a float or out of range"},
	{negativeTimeout, "ERR timeout is negative"},
	{fieldNotAnInteger, "ERR hash value is not an integer"},
	{incrementNotFinite, "ERR value is NaN or Infinity"},
	{fieldNotAFloat, "ERR hash value is not a float"},
	{badDatabase, "ERR DB index is out of range"},
	{sameObject, "ERR source and destination objects are the same"},
	{noIdleTime, "ERR idle time is not tracked, because reads are not in the log"},
	{badIndex, "ERR index out of range"},
	{negativeCount, "ERR COUNT can't be negative"},
	{negativeMaxLen, "ERR MAXLEN can't be negative"},
	{tooFewKeys, "ERR Number of keys can't be greater than number of args"},
	{negativeLimit, "ERR LIMIT can't be negative"},
	{sortByDenied, "ERR BY option of SORT denied in Cluster mode."},
	{sortGetDenied, "ERR GET option of SORT denied in Cluster mode."},
	{zaddNXConflict, "ERR XX and NX options at the same time are not compatible"},
	{zaddGTConflict, "ERR GT, LT, and/or NX options at the same time are not compatible"},
	{incrWithSeveralPairs, "ERR INCR option supports a single increment-element pair"},
	{scoreNotANumber, "ERR resulting score is not a number (NaN)"},
	{badWeight, "ERR weight value is not a float"},
	{badScoreBound, "ERR min or max is not a float"},
	{badLexBound, "ERR min or max not valid string range item"},
	{lcsNotStrings, "ERR The specified keys must contain string values"},
	{lcsLengthAndIndexes, "ERR If you want both the length and indexes, please just use IDX."},
	{TooMuchWork, "ERR not done: this is too much work for one command or transaction; do it in " +
		"parts, as with ranges, counts, HSCAN, SSCAN and ZSCAN"},
	{ReplyTooLong, "ERR not done: the reply is too long for one command or transaction; ask for " +
		"parts, as with ranges, counts, HSCAN, SSCAN and ZSCAN"},
	{crowdedReply, "OVERLOADED the partition keeps as many long replies as it has room for; nothing " +
		"happened, so it may be tried again"},
	{gapTooLong, "ERR not done: a string grows by at most 8 MiB at a time, up to 512 MiB; set " +
		"bits at lower offsets first"},
	{InternalError, "ERR not done: internal error, which the log of the node describes; please report it"},

	// Level 6: hash fields.
	{fieldsMissing, "ERR Mandatory argument FIELDS is missing or not at the right position"},
	{fieldCountNotPositive, "ERR Number of fields must be a positive integer"},
	{fieldCountNotAboveZero, "ERR Parameter `numFields` should be greater than 0"},
	{wrongFieldCount, "ERR The `numfields` parameter must match the number of arguments"},
	{negativeFieldExpiry, "ERR invalid expire time, must be >= 0"},
	{noValuesWithoutHash, "ERR NOVALUES option can only be used in HSCAN"},

	// Level 6: HyperLogLogs and geospatial indexes.
	{notHyperLogLog, "WRONGTYPE Key is not a valid HyperLogLog string value."},
	{corruptHyperLogLog, "INVALIDOBJ Corrupted HLL object detected"},
	{noSuchSketch, "ERR The specified key does not exist"},
	{unknownSketchCommand, "ERR Unknown PFDEBUG subcommand '%s'"},
	{invalidPoint, "ERR invalid longitude,latitude pair %s"},
	{unsupportedUnit, "ERR unsupported unit provided. please use M, KM, FT, MI"},
	{badRadius, "ERR need numeric radius"},
	{badWidth, "ERR need numeric width"},
	{badHeight, "ERR need numeric height"},
	{negativeRadius, "ERR radius cannot be negative"},
	{negativeBox, "ERR height or width cannot be negative"},
	{unknownCenter, "ERR could not decode requested zset member"},
	{searchCountNotPositive, "ERR COUNT must be > 0"},
	{anyWithoutCount, "ERR the ANY argument requires COUNT argument"},
	{noSearchCenter, "ERR exactly one of FROMMEMBER or FROMLONLAT can be specified for %s"},
	{noSearchShape, "ERR exactly one of BYRADIUS and BYBOX can be specified for %s"},
	{radiusStoreWithDetails, "ERR STORE option in GEORADIUS is not compatible with WITHDIST, WITHHASH and WITHCOORD options"},
	{searchStoreWithDetails, "ERR GEOSEARCHSTORE is not compatible with WITHDIST, WITHHASH and WITHCOORD options"},

	// Level 4.
	{largeWorkLimit, "ERR work limit"},
	{largeReplyLimit, "ERR reply limit"},
	{largeGapLimit, "ERR gap limit"},
	{matchLimit, "ERR match limit"},
	{lcsLimit, "ERR LCS limit"},

	// Level 6: pub/sub.
	{channelTooLong, "ERR channel limit"},
	{messageTooLong, "ERR message limit"},

	// Level 8: RESTORE.
	{busyKey, "BUSYKEY Target key name already exists."},
	{negativeTTL, "ERR Invalid TTL value, must be >= 0"},
	{badIdleTime, "ERR Invalid IDLETIME value, must be >= 0"},
	{badFrequency, "ERR Invalid FREQ value, must be >= 0 and <= 255"},
	{badFooter, "ERR DUMP payload version or checksum are wrong"},
	{badPayload, "ERR Bad data format"},
	{unsupportedPayload, "ERR Bad data format: the payload holds an unsupported value: %s"},

	// Level 11.
	{fieldConditionConflict, "ERR Only one of FXX or FNX arguments can be specified"},
	{fieldExpiryConflict, "ERR Only one of EX, PX, EXAT, PXAT or %s arguments can be specified"},
	{unknownArgument, "ERR unknown argument: %s"},
	{badFieldCount, "ERR invalid number of fields"},
	{tooFewFields, "ERR wrong number of arguments"},
	{badKeyCount, "ERR invalid numkeys value"},
	{tooFewPairs, "ERR wrong number of key-value pairs"},
	{badCondition, "ERR Invalid condition. Use IFEQ or IFNE"},
	{conditionOnCollection, "ERR Key should be of string type if conditions are specified"},

	// Level 12. A read gets this error at any level, so earlier releases must be able to show it.
	{OverAllowance, "ERR the command or its reply needs more memory than a node can spare, and had no effect; " +
		"ask for less, or raise --memory-budget on all nodes"},

	// Level 14. Go clients of earlier releases show this text. Its detail is the allowance that the command needs.
	{needsBudget, "ERR the command needs at least %s bytes of working memory, and had no effect; raise --memory-budget on all nodes"},
}

type loggedError struct{ wording, logged string }

// loggedText returns what a store records for an error of errors.go with its detail.
func loggedText(wording, detail string) string {
	if i := slices.IndexFunc(loggedErrors, func(e loggedError) bool { return e.wording == wording }); i >= 0 {
		wording = loggedErrors[i].logged
	}
	return withDetail(wording, detail)
}

func withDetail(text, detail string) string { return strings.Replace(text, "%s", detail, 1) }

// Reword returns an encoded error reply of [Command.Run] in the wording of this release. It returns any
// other reply unchanged.
func Reword(encoded []byte) []byte {
	if len(encoded) == 0 || encoded[0] != '-' {
		return encoded
	}
	text := string(bytes.TrimSuffix(encoded[1:], []byte("\r\n")))
	for _, e := range loggedErrors {
		if e.wording == e.logged {
			continue
		}
		if detail, matches := e.match(text); matches {
			var w reply.Writer
			w.Error(e.reword(detail))
			return w.Buf
		}
	}
	return encoded
}

// reword returns the text for clients.
func (e loggedError) reword(detail string) string {
	if allowance, err := strconv.ParseInt(detail, 10, 64); err == nil && e.wording == needsBudget {
		return BudgetError(allowance)
	}
	return withDetail(e.wording, detail)
}

// match reports whether a recorded text is this error, and returns its detail.
func (e loggedError) match(text string) (detail string, matches bool) {
	before, after, hasDetail := strings.Cut(e.logged, "%s")
	detail, begins := strings.CutPrefix(text, before)
	detail, ends := strings.CutSuffix(detail, after)
	return detail, begins && ends && (hasDetail || detail == "")
}
