// Package notify defines Redis's keyspace notifications: their setting, their events and their channels.
package notify

import (
	"strconv"
	"strings"
)

// Flags are the value of the setting notify-keyspace-events. Their bits are part of the formats of logs and snapshots.
type Flags uint16

// The classes of events, and the two kinds of channels. Events of modules never occur.
const (
	generic Flags = 1 << iota
	strs
	lists
	sets
	hashes
	sortedSets
	expirations
	evictions
	streams
	modules
	creations
	// Keyspace selects the channels that are named after keys, whose messages are events.
	Keyspace
	// Keyevent selects the channels that are named after events, whose messages are keys.
	Keyevent

	// All has every flag.
	All = Keyevent<<1 - 1
	// Usual are the classes that the letter A stands for.
	Usual = creations - 1
)

// letters has the letter of each flag, in the order of the bits.
const letters = "g$lshzxetdnKE"

// Parse reads the value of the setting, or returns why it is invalid.
func Parse(text string) (f Flags, problem string) {
	for _, letter := range text {
		switch i := strings.IndexRune(letters, letter); {
		case i >= 0:
			f |= 1 << i
		case letter == 'A':
			f |= Usual
		case letter == 'm':
			return 0, "key-miss events are not supported, because reads are not in the log: remove 'm'"
		default:
			return 0, "Invalid event class character. Use 'Ag$lshzxeKEtdn'."
		}
	}
	return f, ""
}

// String is the inverse of [Parse].
func (f Flags) String() string {
	var b []byte
	if f&Usual == Usual {
		b, f = append(b, 'A'), f&^Usual
	}
	for i := range letters {
		if f&(1<<i) != 0 {
			b = append(b, letters[i])
		}
	}
	return string(b)
}

// HasClass reports whether any class of events is selected.
func (f Flags) HasClass() bool { return f&^(Keyspace|Keyevent) != 0 }

// An Event holds the parts of its messages that are equal for all keys. It must not be changed.
type Event struct {
	Name []byte
	// Channels has, for each database, the channel whose messages are the event's keys.
	Channels [16]string
	class    Flags
}

// Select returns the event of that name, or nil if the flags lack its class.
func (f Flags) Select(name string) *Event {
	if e := events[name]; e != nil && f&e.class != 0 {
		return e
	}
	return nil
}

var events = byName(map[Flags]string{
	generic:     "del expire persist rename_from rename_to move_from move_to copy_to restore",
	strs:        "set setrange incrby incrbyfloat append setbit pfadd",
	lists:       "lpush rpush lpop rpop linsert lset lrem ltrim sortstore",
	sets:        "sadd srem spop sinterstore sunionstore sdiffstore",
	hashes:      "hset hincrby hincrbyfloat hdel hexpire hpersist hexpired",
	expirations: "expired",
	evictions:   "evicted",
	creations:   "new",
	sortedSets: "zadd zincr zrem zremrangebyscore zremrangebyrank zremrangebylex zpopmin zpopmax " +
		"zinterstore zunionstore zdiffstore zrangestore georadiusstore geosearchstore",
	streams: "xadd xtrim xdel xsetid xgroup-create xgroup-setid xgroup-destroy xgroup-createconsumer xgroup-delconsumer",
})

func byName(classes map[Flags]string) map[string]*Event {
	all := map[string]*Event{}
	for class, names := range classes { // any order: no event is listed twice
		for name := range strings.FieldsSeq(names) {
			e := &Event{Name: []byte(name), class: class}
			for db := range e.Channels {
				e.Channels[db] = "__keyevent@" + strconv.Itoa(db) + "__:" + name
			}
			all[name] = e
		}
	}
	return all
}

// MaxPrefixBytes is the most by which the name of a key's channel is longer than the key.
const MaxPrefixBytes = len("__keyspace@15__:")

// KeyChannel returns the channel that has the events of a key.
func KeyChannel(db uint8, key string) string {
	return "__keyspace@" + strconv.Itoa(int(db)) + "__:" + key
}

// IsChannel reports whether a name begins like the channels of notifications.
func IsChannel(name string) bool {
	return strings.HasPrefix(name, "__keyspace@") || strings.HasPrefix(name, "__keyevent@")
}

// BeginsChannel reports whether all channels of one of the two kinds begin with prefix.
func BeginsChannel(prefix string) bool {
	return strings.HasPrefix("__keyspace@", prefix) || strings.HasPrefix("__keyevent@", prefix)
}

// KeyOf returns the key that a message is about. It reports false if the channel is not one of the two kinds.
func KeyOf(channel string, payload []byte) (key []byte, ok bool) {
	prefix, name, _ := strings.Cut(channel, "__:")
	if strings.HasPrefix(prefix, "__keyspace@") {
		return []byte(name), true
	}
	return payload, strings.HasPrefix(prefix, "__keyevent@")
}
