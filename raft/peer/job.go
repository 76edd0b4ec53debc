package peer

import (
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft"
)

// A long entry or read is a [Job], and each turn runs one slice of it. The replica takes its steps in between, so
// heartbeats, replication and elections continue.
//
// A peer has one job at a time. While an entry is half applied, nothing else uses the state machine. While a read runs,
// entries wait, and quick reads are answered until an entry is waiting.

// sliceEffort is the length of a slice. A request to another partition passes about ten actors, and may wait for a
// slice at each of them.
const sliceEffort = 300 * time.Microsecond

// noticeInterval is how often a replica notifies clients that their requests are waiting for a job. It is half of the
// time after which a client looks for another leader.
const noticeInterval = 100 * time.Millisecond

// longJobTime is how long a job runs before [Config.OnLongJob] is called.
const longJobTime = 20 * time.Millisecond

// A runningJob is the job of a peer. It belongs to the first entry of the backlog unless read is set.
type runningJob struct {
	Job
	read              *read
	began, nextNotice time.Duration
	heavyStamp        raft.Stamp // the stamp of its entry, once it needs the node's permit
}

func (p *Peer) beginJob(j Job, r *read) {
	p.backlog.job = runningJob{Job: j, read: r, began: p.input.Now, nextNotice: p.input.Now + noticeInterval}
}

// applyEntry starts or continues to apply e. It reports false if e needs further turns.
func (p *Peer) applyEntry(e raft.Entry) (result []byte, done bool) {
	b := &p.backlog
	if b.job.Job == nil {
		j := p.machine.StartApply(e)
		if j == nil {
			return p.machine.Apply(e), true
		}
		p.beginJob(j, nil)
	}
	if p.awaitsPermit() {
		return nil, false
	}
	if !b.job.Run(sliceEffort) {
		p.noteHeavyJob(e)
		return nil, false
	}
	result, _ = b.job.Result()
	b.job = runningJob{}
	return result, true
}

// continueRead runs one slice of a read's job, and finishes the read after the last slice.
func (p *Peer) continueRead(ctx actors.Context) {
	j := p.backlog.job
	if !j.Run(sliceEffort) {
		return
	}
	p.backlog.job = runningJob{}
	result, ok := j.Result()
	p.finishRead(ctx, j.read, result, ok)
}

// cancelJob cancels the job, because the state machine is being replaced or stopped. A read waits to run again.
func (p *Peer) cancelJob() {
	b := &p.backlog
	if b.job.Job != nil {
		b.job.Cancel()
	}
	if b.job.read != nil {
		p.moveRead(b.job.read, jobCancelled)
	}
	b.job = runningJob{}
}

// Release implements [actors.Releaser]. It cancels the job, whose coroutine would otherwise outlive the peer.
func (p *Peer) Release() { p.cancelJob() }

// halfApplied reports whether the state machine is in the middle of an entry.
func (p *Peer) halfApplied() bool {
	j := &p.backlog.job
	return j.Job != nil && j.read == nil
}

// requestsBehindLongJob returns how many commands and reads wait for a job that has lasted for a while.
func (p *Peer) requestsBehindLongJob(now time.Duration) int {
	j, logged := &p.backlog.job, p.commands.logged
	if j.Job == nil || now < j.began+longJobTime {
		return 0
	}
	if p.halfApplied() && len(logged) > 0 && logged[0].index == p.applied+1 {
		logged = logged[1:] // it is the job
	}
	return len(logged) + len(p.reads.queues[forBacklog]) + len(p.reads.queues[forSlowTurn])
}

// notifyOfJob keeps clients from repeating or abandoning the requests that wait for a long job.
func (p *Peer) notifyOfJob(ctx actors.Context) {
	j := &p.backlog.job
	if j.Job == nil {
		return
	}
	ctx.Mark(markSliced)
	if p.config.OnLongJob != nil && p.input.Now >= j.began+longJobTime {
		p.config.OnLongJob()
	}
	if p.input.Now < j.nextNotice {
		return
	}
	j.nextNotice = p.input.Now + noticeInterval
	p.redirectDelayedReads(ctx)
	for _, c := range p.commands.logged {
		c.client.SendWorking(ctx, p.status.Leader)
	}
	for _, r := range p.reads.all() {
		if p.leadingTerm() != 0 || r.inSession() {
			r.client.SendWorking(ctx, p.status.Leader)
		}
	}
}

// redirectDelayedReads sends the session reads that wait for a follower's entries to the leader. This follower may be
// much slower than the other replicas, and notices would keep the clients here until it has caught up.
func (p *Peer) redirectDelayedReads(ctx actors.Context) {
	isFollower := p.leadingTerm() == 0 && p.status.Leader != 0
	if !isFollower || len(p.backlog.entries) == 0 {
		return
	}
	for _, reason := range []waitReason{forClosedStamp, forBacklog, forSlowTurn} {
		p.reads.removeIf(reason, func(r *read) bool {
			if r.inSession() {
				p.redirectSessionRead(ctx, r)
			}
			return r.inSession()
		})
	}
}
