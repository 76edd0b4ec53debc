package notify

import (
	"encoding/binary"
	"strconv"
	"strings"
)

// A Gap announces that the keys of a database may change without their events. Redis has no such message, so it reaches
// only Go clients that subscribe to its [GapChannel] by name. No pattern matches that channel.
type Gap struct {
	Cause GapCause
	// Stamp is the stamp of the entry in partition 0, or zero if another partition has announced the gap.
	Stamp uint64
}

// A GapCause says why events are missing. The numbers are part of the format of messages.
type GapCause uint8

// The causes of a [Gap].
const (
	Flushed   GapCause = iota + 1 // FLUSHDB or FLUSHALL
	Swapped                       // SWAPDB
	Narrowed                      // the setting has lost a class of events
	TurnedOff                     // the setting no longer [Flags.HasKeyEvents]
)

// HasKeyEvents reports whether any event is published in the channel of its key.
func (f Flags) HasKeyEvents() bool { return f&Keyspace != 0 && f.HasClass() }

const gapPrefix = "__keyspace@gaps__:"

// GapChannel returns the channel for the gaps of a database.
func GapChannel(db uint8) string { return gapPrefix + strconv.Itoa(int(db)) }

// IsGapChannel reports whether a name is reserved for gaps.
func IsGapChannel(name string) bool { return strings.HasPrefix(name, gapPrefix) }

// Payload returns the message that announces g.
func (g Gap) Payload() []byte {
	return binary.LittleEndian.AppendUint64([]byte{byte(g.Cause)}, g.Stamp)
}

// DecodeGap is the inverse of [Gap.Payload]. It returns the zero Gap for a message that is too short.
func DecodeGap(payload []byte) Gap {
	if len(payload) < 1+8 {
		return Gap{}
	}
	return Gap{GapCause(payload[0]), binary.LittleEndian.Uint64(payload[1:])}
}
