package store

import (
	"bytes"
	"encoding/binary"
	"math"

	"github.com/understudy-kv/understudy/kv/reply"
)

// At [StandaloneLevel], the front end counts the subscribers of all channels just before it submits a script that may ask
// for them, and that census travels with the script through the log. Later levels use script_counts.go instead.

// MaxCensusBytes limits the counts that one script carries.
const MaxCensusBytes = 64 << 10

// MayCountSubscribers reports whether the script's text names PUBSUB NUMSUB.
func (s *Script) MayCountSubscribers() bool { return s.countsSubscribers }

// SetCensus gives a script's operation the number of subscribers of all channels that have any, unless they exceed
// [MaxCensusBytes].
func (o *Op) SetCensus(channels []string, counts []int) {
	b := binary.AppendUvarint(nil, uint64(len(channels)))
	for i, channel := range channels {
		b = binary.AppendUvarint(appendSized(b, []byte(channel)), uint64(counts[i]))
		if len(b) > MaxCensusBytes {
			return
		}
	}
	o.Expected = b
}

// census returns the encoded counts of [Op.SetCensus], or nothing.
func (o *Op) census() []byte { return o.Expected }

// answerFromCensus answers PUBSUB NUMSUB.
func (r *scriptRun) answerFromCensus(channels [][]byte, w *reply.Writer) {
	census := r.op.census()
	if len(census) == 0 {
		w.Error("ERR PUBSUB NUMSUB needs a script from a Redis client that has NUMSUB in its text, and at most 64 KiB of subscribed channel names")
		return
	}
	w.Array(2 * len(channels))
	for _, channel := range channels {
		r.charge(1 + (len(census)+len(channel))/8)
		w.Bulk(channel)
		w.Integer(subscribersIn(census, channel))
	}
}

func subscribersIn(census, channel []byte) int64 {
	r := stateReader{rest: census}
	for n := r.uvarint(MaxCensusBytes); n > 0 && r.whole(); n-- {
		name, count := r.sized(MaxCensusBytes), r.uvarint(math.MaxInt32)
		if r.whole() && bytes.Equal(name, channel) {
			return int64(count)
		}
	}
	return 0
}
