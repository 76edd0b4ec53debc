package redis

// The errors of stream commands. Scripts can read these texts, so their exact wording is part of the log format. All
// but the last two come from Redis.
const (
	badStreamID        = "ERR Invalid stream ID specified as stream command argument"
	badIntervalStart   = "ERR invalid start ID for the interval"
	badIntervalEnd     = "ERR invalid end ID for the interval"
	zeroStreamID       = "ERR The ID specified in XADD must be greater than 0-0"
	streamIDTooSmall   = "ERR The ID specified in XADD is equal or smaller than the target stream top item"
	streamExhausted    = "ERR The stream has exhausted the last possible ID, unable to add more items"
	twoTrimStrategies  = "ERR syntax error, MAXLEN and MINID options at the same time are not compatible"
	negativeTrimLength = "ERR The MAXLEN argument must be >= 0."
	negativeTrimLimit  = "ERR The LIMIT argument must be >= 0."
	limitWithoutTrim   = "ERR syntax error, LIMIT cannot be used without specifying a trimming strategy"
	limitWithExactTrim = "ERR syntax error, LIMIT cannot be used without the special ~ option"
	noTrimStrategy     = "ERR syntax error, XTRIM must be called with a trimming strategy"

	negativeEntriesAdded = "ERR entries_added must be positive"
	belowGivenDeletedID  = "ERR The ID specified in XSETID is smaller than the provided max_deleted_entry_id"
	belowDeletedID       = "ERR The ID specified in XSETID is smaller than current max_deleted_entry_id"
	belowLastEntry       = "ERR The ID specified in XSETID is smaller than the target stream top item"
	belowStreamLength    = "ERR The entries_added specified in XSETID is smaller than the target stream length"

	badBlockTimeout    = "ERR timeout is not an integer or out of range"
	blockTimeoutTooBig = "ERR timeout is out of range"
	unbalancedRead     = "ERR Unbalanced 'xread' list of streams: for each stream key an ID or '$' must be specified."
	unbalancedGroups   = "ERR Unbalanced 'xreadgroup' list of streams: for each stream key an ID or '>' must be specified."
	onlyForGroups      = "ERR The %s option is only supported by XREADGROUP. You called XREAD instead."
	missingGroupOption = "ERR Missing GROUP option for XREADGROUP"
	newIDWithoutGroup  = "ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option."
	lastIDWithGroup    = "ERR The $ ID is meaningless in the context of XREADGROUP: you want to read the history of this " +
		"consumer by specifying a proper ID, or use the > ID to get new messages. The $ ID would just return an empty result set."
	lastEntryWithGroup = "ERR The + ID is meaningless in the context of XREADGROUP: you want to read the history of this " +
		"consumer by specifying a proper ID, or use the > ID to get new messages. The + ID would just return an empty result set."

	noKeyOrGroup    = "NOGROUP No such key %s"
	noGroup         = "NOGROUP No such consumer group %s"
	groupGone       = "NOGROUP the consumer group this client was blocked on no longer exists"
	streamGone      = "UNBLOCKED the stream key no longer exists"
	groupExists     = "BUSYGROUP Consumer Group name already exists"
	badEntriesRead  = "ERR value for ENTRIESREAD must be positive or -1"
	badSubcommand   = "ERR unknown subcommand or wrong number of arguments for %s"
	badArgumentFor  = "ERR Invalid %s"
	badClaimOption  = "ERR Unrecognized XCLAIM option '%s'"
	badClaimCount   = "ERR COUNT must be > 0"
	groupWithoutKey = "ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use " +
		"the MKSTREAM option to create an empty stream automatically."

	entryTooLarge = "ERR Elements are too large to be stored: the fields and values of a stream entry are limited to 64 MiB"
	nameTooLong   = "ERR the name of a consumer group or consumer exceeds the limit of 16 KiB"
)
