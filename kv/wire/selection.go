package wire

import (
	"math"

	"github.com/understudy-kv/understudy/kv/notify"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/field"
)

// A Selection specifies which messages a feed's follower wants. A node selects only among keyspace notifications. A Go
// client has an exact selection, which lists all its topics.
type Selection struct {
	// Version rises whenever the selection matches more channels than before. It is zero for a follower of an earlier
	// release, which wants all notifications.
	Version uint64
	// Patterns are glob patterns that cover the channels of the wanted notifications. An exact selection needs them only
	// for leaders of an earlier release.
	Patterns [][]byte

	// Base, unless zero, makes the selection exact. The topics are the result of a list of changes, which starts with no
	// topics at version Base. Each change adds one to the version. Base rises when the follower compacts the list, which
	// preserves the meaning of the versions from Required on.
	Base uint64
	// Required is the earliest version whose batches the follower accepts.
	Required uint64
	// Changes is the part of the list that follows version After.
	After   uint64
	Changes []TopicChange
}

// A Topic is a channel, a pattern or a shard channel.
type Topic struct {
	Kind TopicKind
	Name string
}

// A TopicKind says how a [Topic] matches messages.
type TopicKind uint8

// The kinds of topics.
const (
	ChannelTopic TopicKind = iota
	PatternTopic
	ShardTopic
)

// A TopicChange adds a topic to a [Selection], or removes it.
type TopicChange struct {
	Topic
	Removed bool
}

// The limits of a [Selection] in one [Follow].
const (
	maxSelectionPatterns = 32
	maxSelectionBytes    = 2 << 10
	// MaxTopicChanges is the maximum length of [Selection.Changes].
	MaxTopicChanges = 4096
	// MaxTopicBytes is the maximum length of a topic's name. Only the notifications of long keys have longer channels.
	MaxTopicBytes = notify.MaxPrefixBytes + redis.MaxChannelBytes
)

// Fits reports whether the patterns of s are short enough for a [Follow].
func (s Selection) Fits() bool {
	bytes := 0
	for _, pattern := range s.Patterns {
		bytes += len(pattern)
	}
	return len(s.Patterns) <= maxSelectionPatterns && bytes <= maxSelectionBytes
}

// appendTo appends the fields 11 to 18 of a [Follow].
func (s Selection) appendTo(b []byte) []byte {
	b = field.AppendNumber(b, 11, s.Version)
	for _, pattern := range s.Patterns {
		b = field.AppendElement(b, 12, pattern)
	}
	b = field.AppendNumber(b, 13, s.Base)
	b = field.AppendNumber(b, 14, s.Required)
	b = field.AppendNumber(b, 15, s.After)
	for _, change := range s.Changes {
		b = field.AppendElement(b, 16, []byte(change.Name))
		b = field.AppendNumber(b, 17, uint64(change.Kind))
		b = field.AppendBool(b, 18, change.Removed)
	}
	return b
}

func (s *Selection) readField(d *field.Reader) {
	switch d.Number {
	case 11:
		s.Version = d.Uint()
	case 12:
		s.Patterns = append(s.Patterns, []byte(d.Text(maxSelectionBytes)))
		d.Check(s.Fits())
	case 13:
		s.Base = d.Uint()
	case 14:
		s.Required = d.Uint()
	case 15:
		s.After = d.Uint()
	case 16:
		d.Check(len(s.Changes) < MaxTopicChanges)
		s.Changes = append(s.Changes, TopicChange{Topic: Topic{Name: d.Text(MaxTopicBytes)}})
	case 17, 18:
		d.Check(len(s.Changes) > 0)
		if d.Failed() {
			return
		}
		change := &s.Changes[len(s.Changes)-1]
		if d.Number == 17 {
			change.Kind = TopicKind(d.Int(int(ShardTopic)))
		} else {
			change.Removed = d.Bool()
		}
	}
}

// appendPositions appends field 22, which [Follow] and [FeedBatch] share. Each stamp is relative to the previous stamp.
func appendPositions(b []byte, positions []Cursor) []byte {
	numbers := make([]uint64, 0, 2*len(positions))
	var previous raft.Stamp
	for _, at := range positions {
		numbers = append(numbers, uint64(at.Stamp-previous), uint64(at.Ordinal))
		previous = at.Stamp
	}
	return field.AppendUints(b, 22, numbers)
}

func readPositions(d *field.Reader) (positions []Cursor) {
	numbers := d.Uints(2 * MaxBatchEvents)
	d.Check(len(numbers)%2 == 0)
	var stamp raft.Stamp
	for ; len(numbers) >= 2; numbers = numbers[2:] {
		d.Check(numbers[1] <= math.MaxInt32)
		stamp += raft.Stamp(numbers[0])
		positions = append(positions, Cursor{stamp, int(numbers[1])})
	}
	return positions
}
