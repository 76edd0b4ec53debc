package report

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/sim/check"
)

// A callout labels an operation or an event that a violation is about. The page opens with all callouts in view.
type callout struct {
	Label string `json:"label"`
	Call  *int   `json:"call,omitempty"`
	Row   int    `json:"row,omitempty"` // set if there is no operation
}

// noCall is the index that stands for no call.
const noCall = -1

// callouts returns the callouts of a violation that was detected in a row: the write that was missed, if there is one,
// and then the wrong answer.
func (r *Recorder) callouts(about check.About, at time.Duration, row int) []callout {
	read := r.calls.find(about.Asked, about.Called)
	if about.Missed == 0 {
		return r.answerCallout(read, false)
	}
	commit := slices.IndexFunc(r.rows.list, appliesEntry(about))
	if read == noCall && commit > none {
		read = r.staleRead(about, r.rows.list[commit].at, at, row)
	}
	var list []callout
	if write := r.missedWrite(about, read); write != noCall {
		list = append(list, callout{Label: "missed write", Call: &write})
	} else if commit > none { // the entry has no write, or its client got no answer
		list = append(list, callout{Label: "missed entry", Row: commit})
	}
	if read == noCall && row != none { // no client has received the stale answer
		return append(list, callout{Label: "stale answer", Row: row})
	}
	return append(list, r.answerCallout(read, true)...)
}

// unexplainedCallouts returns the callouts of a history that is not linearizable.
func (r *Recorder) unexplainedCallouts(u check.UnexplainedAnswer) []callout {
	read, write := r.calls.find(u.Asked, u.Called), r.calls.find(u.Missed, u.MissedCalled)
	if write == noCall {
		return r.answerCallout(read, false)
	}
	return append([]callout{{Label: "missed write", Call: &write}}, r.answerCallout(read, true)...)
}

// answerCallout returns the callout for a call with a wrong answer, or nothing for noCall.
func (r *Recorder) answerCallout(i int, isStale bool) []callout {
	switch {
	case i == noCall:
		return nil
	case isStale && !r.calls.list[i].writes:
		return []callout{{Label: "stale read", Call: &i}}
	}
	return []callout{{Label: "wrong answer", Call: &i}}
}

// appliesEntry returns a filter for the rows in which a replica applies the entry that a read has missed.
func appliesEntry(about check.About) func(row) bool {
	return func(one row) bool { return one.stamp == about.Missed && one.group == raft.GroupID(about.Group) }
}

// staleRead returns the linearizable read that got a stale answer, for a check that watches only the servers. The
// missed entry was committed at the time committed, and the check failed in a row at the time failed.
func (r *Recorder) staleRead(about check.About, committed, failed time.Duration, row int) int {
	return slices.IndexFunc(r.calls.list, func(c call) bool {
		if c.outcome != Answered || c.writes || c.inSession || c.stamp >= about.Missed || !r.mayBeIn(c, about.Group) {
			return false
		}
		gotAnswer := row != none && r.rows.list[c.told].cause == row
		return gotAnswer || (committed < c.begun && c.begun <= failed+callDelay && failed <= c.ended)
	})
}

// missedWrite returns the last write that a read has missed, or noCall. It prefers a write to the read's keys. Only a
// check that names no key, because it compares log indexes, counts the writes to other keys.
func (r *Recorder) missedWrite(about check.About, read int) int {
	seen, domain := about.Missed-1, about.Key
	if read != noCall {
		seen, domain = min(seen, r.calls.list[read].stamp), check.Domain(r.calls.list[read].key)
	}
	write := r.calls.lastWrite(seen, about.Missed, func(c call) bool { return check.Domain(c.key) == domain })
	if write == noCall && about.Key == "" {
		write = r.calls.lastWrite(seen, about.Missed, func(c call) bool { return r.mayBeIn(c, about.Group) })
	}
	return write
}

// lastWrite returns the chosen write with the highest stamp above from and up to to, or noCall.
func (c *calls) lastWrite(from, to raft.Stamp, chosen func(call) bool) int {
	last := noCall
	for i, one := range c.list {
		if one.writes && from < one.stamp && one.stamp <= to && chosen(one) {
			last, from = i, one.stamp
		}
	}
	return last
}

// mayBeIn reports whether a call's key belongs to a group, as far as that is known.
func (r *Recorder) mayBeIn(c call, g check.Group) bool {
	own := r.groupOfKey(c.key)
	return own == 0 || own == uint64(g)
}
