package router

import (
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/raft"
)

// A Confirmation makes a series of [DirectRead]s linearizable at replicas that have no lease, such as followers. It
// covers only reads that began before it was submitted. All confirmations that wait for a partition share one empty
// linearizable read at its replica. Once that is answered, the replica has every write that preceded them.
//
// Reads of several partitions may also have to take effect in their order, although their replicas lag by different
// amounts. A read whose keys were last written before the submission can count as taking effect at the submission. Any
// other read takes effect later, so it ends the confirmation for all other partitions.
//
// From its submission until Done, a confirmation belongs to the [Actor].
type Confirmation struct {
	// Partitions lists the partitions to confirm, each once.
	Partitions []int
	// Ordered is as in a [Call].
	Ordered bool
	// Done is called once, when each partition is confirmed or has failed. It must not block.
	Done func()

	grants []grant // for Partitions, once it has been submitted
	open   int     // partitions that it waits for
}

// A grant is what a [Confirmation] says about one partition.
type grant struct {
	confirmed raft.Stamp // see [message.DirectRead.Confirmed]
	settled   raft.Stamp // the entries up to this stamp were committed before the submission
}

// String names the partitions.
func (f *Confirmation) String() string {
	return fmt.Sprint("Confirmation of partitions ", f.Partitions)
}

// Covers reports whether a partition is confirmed.
func (f *Confirmation) Covers(partition int) bool { return f.grantFor(partition).confirmed != 0 }

// grantFor returns the zero grant unless a partition is confirmed.
func (f *Confirmation) grantFor(partition int) grant {
	if f != nil {
		if i := slices.Index(f.Partitions, partition); i >= 0 {
			return f.grants[i]
		}
	}
	return grant{}
}

// noteRead records a read that has used a grant, and whose result depends on the entries up to a stamp.
func (f *Confirmation) noteRead(partition int, g grant, observed raft.Stamp) {
	isSettled := g.confirmed != 0 && observed <= g.settled
	if f != nil && f.Ordered && !isSettled {
		f.Partitions, f.grants = append(f.Partitions[:0], partition), append(f.grants[:0], g)
	}
}

func (f *Confirmation) partDone() {
	f.open--
	if f.open == 0 {
		f.Done()
	}
}

// Confirm submits a confirmation.
func (c *Client) Confirm(f *Confirmation) {
	if c.notify != nil {
		done := f.Done
		f.Done = func() {
			f.Done = done // its owner may use it again
			c.notify(done)
		}
	}
	if !c.queue.sendNow(f) {
		f.Partitions = nil
		f.Done()
	}
}

// confirmations is the state of a partition's confirmations.
type confirmations struct {
	waiting  []*Confirmation // for a read that has not been sent
	gatherer gatherer
	newest   raft.Stamp // of all answered reads
}

func (a *Actor) submitConfirmation(f *Confirmation) {
	f.grants, f.open = f.grants[:0], 1
	for _, number := range f.Partitions {
		var g grant
		if number < len(a.partitions) && a.partitions[number].mayReadAtFollower() {
			p := a.partitions[number]
			g.settled = p.confirmations.newest
			p.confirmations.waiting = append(p.confirmations.waiting, f)
			p.markDirty()
			f.open++
		}
		f.grants = append(f.grants, g)
	}
	f.partDone()
}

// queueConfirmations queues one read for all confirmations that wait.
func (p *partition) queueConfirmations() {
	s := &p.confirmations
	if len(s.waiting) == 0 {
		return
	}
	if !p.actor.closed && s.gatherer.waits(p) {
		p.actor.note(markConfirmationsGathered)
		return
	}
	covered := s.waiting
	s.waiting = make([]*Confirmation, 0, len(covered))
	c := &Call{Done: func(c *Call) {
		s.newest = max(s.newest, raft.Stamp(c.Stamp)) // it is zero after a failure
		for _, f := range covered {
			f.grants[slices.Index(f.Partitions, p.number)].confirmed = raft.Stamp(c.Stamp)
			f.partDone()
		}
	}}
	p.adopt(c, confirmationRead)
	s.gatherer.sent(c)
	c.moveTo(queuedForReplica)
}
