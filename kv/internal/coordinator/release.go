package coordinator

import (
	"time"

	"github.com/understudy-kv/understudy/kv"
	"github.com/understudy-kv/understudy/kv/router"
)

// A partition is what the coordinator knows about one partition beyond a round.
type partition struct {
	committed kv.StepID
	// session has seen the last step, so that no replica without that step is asked for a guess.
	session *router.Session
	// failedUntil keeps rounds from using a partition whose leader has just failed to run a step.
	failedUntil time.Duration
	spareOps    []kv.Op  // of the last step, to be used again
	release     *release // the newest, until it has succeeded
}

// A release is sent until it has succeeded or a later one has replaced it, even if this node no longer leads. It cannot
// do harm, because a partition refuses it once a later coordinator has been there.
type release struct {
	header kv.StepHeader
	due    bool
	held   *heldAnswers // that wait for it, or nil
}

// release has a partition settle its step of the last round, and unlock its keys.
func (a *Actor) release(number int, held *heldAnswers) {
	p := &a.partitions[number]
	header := kv.StepHeader{ID: kv.StepID{Epoch: a.epoch, Round: a.rounds + 1}, Committed: p.committed}
	p.release = (&release{header: header, held: held})
	if held != nil {
		held.releases++
	}
	a.sendRelease(number, p.release)
}

func (a *Actor) sendRelease(number int, r *release) {
	p := &a.partitions[number]
	done := func(c *router.Call) {
		if h := r.held; h != nil {
			if c.Err == nil {
				h.countReceivers(number, c.Results[0].Values)
			}
			r.held, h.releases = nil, h.releases-1
			if h.releases == 0 {
				a.deliver(h)
			}
		}
		if p.release == r && c.Err == nil {
			p.release = nil
		} else if p.release == r {
			r.due, a.releasesDue = true, true
		}
	}
	call := &router.Call{Ops: []kv.Op{r.header.Op(kv.Step)}, Partition: number, Done: done}
	a.toRouter(a.ctx.Self(), router.Submit{Calls: []*router.Call{call}})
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

// isUnreachable reports whether a round should not try to use a partition.
func (a *Actor) isUnreachable(number int) bool {
	failedUntil := a.partitions[number].failedUntil
	return a.router.Unreachable(number) || (failedUntil != 0 && a.ctx.Now() < failedUntil)
}
