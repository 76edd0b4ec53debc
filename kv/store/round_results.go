package store

import "github.com/understudy-kv/understudy/ring"

// This file maps the results of the coordinator's commands to the fields of [Result].

// epochResult returns the result of an [OpenEpoch] that has succeeded.
func epochResult(d *decisions, l ring.Layout) Result {
	r := Result{Code: OK, Version: d.epoch, Value: appendStepIDs(nil, d.committed), Next: encodedLayout(l)}
	if len(d.published) > 0 {
		r.Values = [][]byte{appendPositionWords(nil, d.published)}
	}
	return r
}

// Epoch returns the epoch that an [OpenEpoch] has opened.
func (r *Result) Epoch() uint64 { return r.Version }

// CommittedSteps decodes the result of an [OpenEpoch]: the last committed step of each partition, up to the last that has one.
func (r *Result) CommittedSteps() (steps []StepID) { return stepIDsIn(r.Value) }

// Published decodes the result of an [OpenEpoch]: the positions of the messages that earlier coordinators have committed.
func (r *Result) Published() (positions []MessagePosition) {
	if len(r.Values) > 0 {
		positions, _ = positionsIn(r.Values[0])
	}
	return positions
}

// Layout decodes the result of an [OpenEpoch], or of a [Try] without operations. It is zero if no key has ever moved.
func (r *Result) Layout() ring.Layout {
	if l, ok := ring.DecodeLayout(r.Next); ok {
		return l
	}
	return ring.Layout{}
}

// encodedLayout returns nil for the layout of a cluster in which no key has moved.
func encodedLayout(l ring.Layout) []byte {
	if l.Number == 0 {
		return nil
	}
	return l.AppendTo(nil)
}

// objectionsResult returns the result of a [Decide] that is refused because some of its calls must not run.
func objectionsResult(objections [][]byte) Result { return Result{Code: Aborted, Values: objections} }

// Objections decodes the result of a [Decide] that is [Aborted]. For each [Answer] of the decision, it returns the
// encoded reply that the call gets instead, or an empty reply if the call may be part of the next decision.
func (r *Result) Objections() [][]byte { return r.Values }

// addReceivers appends one count to [Result.Receivers], unless the list is full.
func (r *Result) addReceivers(count []byte) {
	if len(r.Values) < MaxScanKeys {
		r.Values = append(r.Values, count)
	}
}

// Receivers decodes the result of a [Step] that has made the changes of a committed round. For each message that the
// round has published in the partition, it returns the number of receivers as a Redis reply. It returns nothing if no
// message had a receiver.
func (r *Result) Receivers() [][]byte { return r.Values }

// tryResult returns the result of a [Try] with operations.
func tryResult(time int64) Result { return Result{Code: OK, Number: time} }

// A roundStatus is what a [Try] without operations reports.
type roundStatus struct {
	time                  int64
	fence                 StepID
	layout, pendingLayout ring.Layout
	committedPartitions   int
}

func (s roundStatus) result() Result {
	r := tryResult(s.time)
	r.Value = s.fence.appendTo(nil)
	r.Next = encodedLayout(s.layout)
	r.Version = uint64(s.committedPartitions)
	if pending := encodedLayout(s.pendingLayout); pending != nil {
		r.Values = [][]byte{pending}
	}
	return r
}

// Time returns the time at which a store has answered a [Try], in milliseconds of Unix time.
func (r *Result) Time() int64 { return r.Number }

// Fence decodes the result of a [Try] without operations. All rounds before that step are over in the partition.
func (r *Result) Fence() (step StepID) {
	if len(r.Value) == stepIDBytes {
		step = stepIDAt(r.Value)
	}
	return step
}

// HasPendingLayout reports whether the store that answered a [Try] without operations has a [Store.PendingLayout].
func (r *Result) HasPendingLayout() bool { return len(r.Values) > 0 }

// CommittedPartitions decodes the result of a [Try] without operations in partition 0. It is one more than the highest
// partition in which a round has committed a step.
func (r *Result) CommittedPartitions() int { return int(r.Version) }

// messageStampResult returns the result of an [OrderMessages].
func messageStampResult(stamp uint64) Result { return Result{Code: OK, Number: int64(stamp)} }

// MessageStamp returns the stamp of the entry that has run an [OrderMessages].
func (r *Result) MessageStamp() uint64 { return uint64(r.Number) }
