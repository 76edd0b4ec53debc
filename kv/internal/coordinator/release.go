package coordinator

import (
	"time"

	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
)

// A partition is what the coordinator knows about one partition beyond a round.
type partition struct {
	committed store.StepID
	// session has observed the last step, so that a try never goes to a replica that lacks that step.
	session *router.Session
	// failedUntil keeps rounds from using a partition whose leader has just failed to run a step.
	failedUntil time.Duration
	reusableOps []store.Op // the memory of the last step's operations, for the next step
	release     *release   // the newest release, until it has succeeded
}

// A release is sent until it has succeeded or a later one has replaced it, even if this node no longer leads. It cannot
// do harm, because a partition refuses it once a later coordinator has been there.
type release struct {
	header store.StepHeader
	due    bool
	held   *heldAnswers // the answers that wait for the release, or nil

	// The next round's step may overtake the release, and then settles the committed step in its place.
	nextStep  *request // nil until that step is sent
	overtaken bool     // the release was refused, and the answers wait for nextStep
}

// release has a partition settle its step of the last round, and unlock its keys.
func (a *Actor) release(number int, held *heldAnswers) {
	p := a.partitions[number]
	header := store.StepHeader{ID: store.StepID{Epoch: a.epoch, Round: a.rounds + 1}, Committed: p.committed}
	p.release = (&release{header: header, held: held})
	if held != nil {
		held.releases++
	}
	a.sendRelease(number, p.release)
}

func (a *Actor) sendRelease(number int, r *release) {
	p := a.partitions[number]
	done := func(c *router.Call) {
		switch {
		case c.Err != nil:
			a.stopHolding(number, r, nil)
		case c.Results[0].Code == store.Mismatch && r.nextStep != nil && !r.nextStep.done:
			r.overtaken = true
		default:
			a.stopHolding(number, r, c.Results[0].Receivers())
		}
		if p.release == r && c.Err == nil {
			p.release = nil
		} else if p.release == r {
			r.due, a.releasesDue = true, true
		}
	}
	call := &router.Call{Ops: []store.Op{r.header.Op(store.Step)}, Partition: number, Done: done}
	a.toRouter(a.ctx.Self(), router.Submit{Calls: []*router.Call{call}})
}

// stopHolding ends the wait of a round's answers for one partition, which has counted the receivers of its messages.
func (a *Actor) stopHolding(number int, r *release, counts [][]byte) {
	h := r.held
	if h == nil {
		return
	}
	h.countReceivers(number, counts)
	r.held, h.releases = nil, h.releases-1
	if h.releases == 0 {
		a.deliver(h)
	}
}

// submitStep sends a step to the leader of a partition, for the task.
func (a *Actor) submitStep(number int, ops []store.Op) *request {
	q := &request{Call: router.Call{Ops: ops, Partition: number}}
	if r := a.partitions[number].release; r != nil && r.held != nil && r.nextStep == nil {
		r.nextStep = q
		q.Done = func(c *router.Call) {
			q.done = true
			if c.Err == nil && c.Results[0].Code == store.Aborted { // it has settled the committed step
				a.stopHolding(number, r, c.Results[0].Receivers())
			} else if r.overtaken {
				a.stopHolding(number, r, nil)
			}
		}
	}
	a.send(q)
	return q
}

// repeatReleases sends the releases again that have failed.
func (a *Actor) repeatReleases() {
	a.releasesDue = false
	for number := range a.partitions {
		if r := a.partitions[number].release; r != nil && r.due {
			r.due = false
			a.sendRelease(number, r)
		}
	}
}

// isUnreachable reports whether a round should not try to use a partition. The router gives up on a leader after 200 ms of silence
// and a search of another 200 ms. A distant leader gets more time for both.
func (a *Actor) isUnreachable(number int) bool {
	failedUntil := a.partitions[number].failedUntil
	return a.router.Unreachable(number) || (failedUntil != 0 && a.ctx.Now() < failedUntil)
}
