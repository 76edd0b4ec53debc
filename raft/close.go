package raft

// A state is closed up to a stamp if it holds every entry that is, or ever will be, committed at or below that stamp.
// Any replica can answer a sequentially consistent read from a state that is closed up to the reader's position.
//
// Every state is closed up to its last entry. A leader closes further by promising to stamp its next entries higher.
// Its successors keep the promise without knowing of it: they hold its last committed entry, and begin more than
// [TermStampGap] above that. So closing needs no lease and no correct clock, and a deposed leader may continue to do it.

// A closedStamp guarantees that no entry after index is or will be committed with a stamp at or below stamp.
type closedStamp struct {
	index Index
	stamp Stamp
}

// close raises the leader's closed stamp toward want, as far as the last committed entry allows. It returns the stamp
// up to which the state at the commit index is closed, or zero if the leader cannot close stamps yet.
func (r *Replica) close(l *leader, want Stamp) Stamp {
	if !r.closing || r.commit < l.noOp {
		return 0
	}
	l.closed = max(l.closed, min(want, r.log.stamp(r.commit)+TermStampGap))
	closed := l.closed
	if r.commit < r.log.last() {
		closed = min(closed, r.log.stamp(r.commit+1)-1) // entries in flight may still be committed
	}
	r.noteClosed(r.commit, closed)
	return closed
}

// closeToNow returns [Message.Closed]. Closing up to the present costs nothing, since later entries are stamped higher
// anyway.
func (r *Replica) closeToNow(l *leader) Stamp {
	return r.close(l, r.nextStamp(l)-1)
}

// closeUpTo handles [Input.Close]. If want is too far beyond the last entry's stamp to be closed, it appends a no-op
// entry with a later stamp.
func (r *Replica) closeUpTo(l *leader, want Stamp) {
	if want == 0 {
		return
	}
	reach := r.log.stamp(r.log.last())
	if r.closing {
		reach += TermStampGap
	}
	if barrier := (Proposal{After: want}); want > reach && r.accepts(l, barrier) {
		r.appendOwn(l, NoOp, barrier)
	}
	r.close(l, max(want, r.nextStamp(l)-1))
}

// announce handles [Input.Announce].
func (r *Replica) announce(l *leader) {
	const renewalAge = TermStampGap * 4 / 5 // leaves time to commit the entry
	if r.closing && r.nextStamp(l) > r.log.stamp(r.log.last())+renewalAge && r.accepts(l, Proposal{}) {
		r.appendOwn(l, NoOp, Proposal{})
	}
	r.startRound(l)
}

// noteClosed records a closed stamp, which takes effect once the entry at index is delivered.
func (r *Replica) noteClosed(index Index, stamp Stamp) {
	if stamp > r.announced.stamp {
		r.updateClosed()
		r.announced = closedStamp{index, stamp}
	}
}

// updateClosed returns [Output.Closed].
func (r *Replica) updateClosed() Stamp {
	if r.announced.index <= r.delivered {
		r.closed = r.announced.stamp
	}
	return r.closed
}
