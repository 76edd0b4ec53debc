package store

import (
	"encoding/binary"
	"math"

	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/reply"
)

// Replicas do not know the subscribers, so a script's operation carries the counts that its router expects it to need.
// A store undoes a script that needs another count, and answers [Elsewhere]. The router then adds that count, or sends
// the script to the coordinator, which can ask for any count while the script runs. A script needs no count if it discards
// the reply of PUBLISH, or only returns it. All of this applies from [AvailabilityLevel] on.

// An Audience names the subscriptions that one count covers. It is an [AudienceKind] followed by a channel's name.
type Audience string

// An AudienceKind says which subscriptions of a channel count.
type AudienceKind byte

// The kinds of audiences.
const (
	ChannelReceivers   AudienceKind = 'p' // for PUBLISH: subscriptions to the channel, and to patterns that match it
	ShardReceivers     AudienceKind = 's' // for SPUBLISH
	ChannelSubscribers AudienceKind = 'n' // for PUBSUB NUMSUB: subscriptions to the channel only
)

// Split returns the kind and the channel of an audience. The kind of an empty audience is zero.
func (a Audience) Split() (kind AudienceKind, channel string) {
	if a == "" {
		return 0, ""
	}
	return AudienceKind(a[0]), string(a[1:])
}

// MaxAudienceBytes is the longest audience whose count an operation can carry.
const MaxAudienceBytes = 512

const scriptLacksCount = "ERR the script needs the number of subscribers of a channel, and had no effect"

// AddCount gives a script's operation the size of an audience. All counts together must fit into 16 KiB.
func (o *Op) AddCount(a Audience, count int) {
	o.End = append(binary.AppendUvarint(o.End, uint64(len(a))), a...)
	o.End = binary.AppendUvarint(o.End, uint64(count))
}

// ClearCounts removes the counts of a script's operation.
func (o *Op) ClearCounts() { o.End = nil }

// counts returns the encoded counts of [Op.AddCount].
func (o *Op) counts() []byte { return o.End }

// findCount looks up the size of an audience in encoded counts.
func findCount(counts []byte, kind AudienceKind, channel []byte) (count int, found bool) {
	for r := (stateReader{rest: counts}); len(r.rest) > 0; {
		audience, n := r.sized(MaxAudienceBytes), r.uvarint(math.MaxInt32)
		if !r.whole() {
			break
		}
		if len(audience) > 0 && AudienceKind(audience[0]) == kind && string(audience[1:]) == string(channel) {
			return int(n), true
		}
	}
	return 0, false
}

// setMissingCount records the audience in the result of a script, unless the audience is empty.
func (r *Result) setMissingCount(a Audience) {
	if a != "" {
		r.Keys = [][]byte{[]byte(a[:min(len(a), MaxAudienceBytes+1)])}
	}
}

// MissingCount returns the audience for lack of whose count a script was undone. An audience that exceeds
// [MaxAudienceBytes] is cut short after one more byte.
func (r *Result) MissingCount() (a Audience, missing bool) {
	if r.Code != Elsewhere || len(r.Keys) != 1 || len(r.Keys[0]) == 0 {
		return "", false
	}
	return Audience(r.Keys[0]), true
}

// SetCounter gives the program's scripts the sizes of audiences. Without a counter, they behave as they do below
// [AvailabilityLevel].
func (p *Program) SetCounter(count func(Audience) int) { p.counter = count }

// hasCounts reports whether the script can learn the size of any audience.
func (r *scriptRun) hasCounts() bool {
	if p := r.store.program; p != nil {
		return p.counter != nil
	}
	return r.store.level >= AvailabilityLevel
}

// count returns the size of an audience, or ends the script if that is not known.
func (r *scriptRun) count(kind AudienceKind, channel []byte) int {
	if len(channel) > redis.MaxChannelBytes { // nobody can subscribe to it
		return 0
	}
	r.charge(1 + (len(r.op.counts())+len(channel))/8)
	if count, found := findCount(r.op.counts(), kind, channel); found {
		return count
	}
	audience := Audience(append([]byte{byte(kind)}, channel...))
	if p := r.store.program; p != nil {
		return p.counter(audience)
	}
	r.missingCount = audience
	panic(scriptAbort{Elsewhere, scriptLacksCount})
}

// publish runs a PUBLISH or SPUBLISH whose reply the script uses, and replies with the number of receivers.
func (r *scriptRun) publish(row *redis.Command, ops []Op, w *reply.Writer) {
	if p := r.store.program; p != nil {
		p.need = Unneeded // the count does not come from the partition
	}
	if problem := r.runOps(ops); problem != "" {
		w.Error(problem)
		return
	}
	if result := &r.buffers.results[0]; result.Code != OK {
		w.Buf = append(w.Buf, result.Value...)
		return
	}
	if s := r.store; s.program == nil && r.buffers.machine.ResultReturned() {
		s.events.Messages[len(s.events.Messages)-1].countFor = len(s.results) + 1 // see [WithReceivers]
		w.Count(0)
		return
	}
	kind := ChannelReceivers
	if row.Name == "spublish" {
		kind = ShardReceivers
	}
	w.Count(r.count(kind, ops[0].Args[1]))
}

// pubsub answers PUBSUB NUMSUB.
func (r *scriptRun) pubsub(args [][]byte, w *reply.Writer) {
	switch {
	case !redis.EqualFold(args[1], "numsub"):
		w.Error("ERR This Redis command is not allowed from script")
	case (len(r.op.census()) > 0 && r.attachedInfo() == nil) || !r.hasCounts():
		r.answerFromCensus(args[2:], w)
	default:
		w.Array(2 * len(args[2:]))
		for _, channel := range args[2:] {
			w.Bulk(channel)
			w.Count(r.count(ChannelSubscribers, channel))
		}
	}
}
