package cluster

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// An observedJob wraps a store's long-running job. The plan determines how much work each slice of the job does, and
// how much simulated time it takes.
type observedJob struct {
	peer.Job
	store  observedStore
	ended  func(result []byte) // called when an entry's job ends; nil for a read
	slices int
	// heavyIn is the incarnation of its node, once the job has continued as a heavy job.
	heavyIn uint64
}

// healedSlices is how many slices of a job cost simulated time in a healed cluster. Further slices are free, because
// the checks expect prompt answers.
const healedSlices = 8

// StartApply reports an entry to the checks when its job ends.
func (s observedStore) StartApply(e raft.Entry) peer.Job {
	j := s.Store.StartApply(e)
	if j == nil {
		return nil
	}
	s.beginEntry(e)
	o := s.monitor
	if o.newest[s.group] == s.StateMachine {
		o.midEntry[s.group] = s.StateMachine
	}
	return s.watch(j, func(result []byte) {
		if o.midEntry[s.group] == s.StateMachine {
			delete(o.midEntry, s.group)
		}
		s.endEntry(e, result)
	})
}

// StartRead makes short queries take several turns, as long queries do in production.
func (s observedStore) StartRead(query []byte, now raft.Stamp) peer.Job {
	if j := s.Store.StartRead(query, now); j != nil {
		return s.watch(j, nil)
	}
	return nil
}

func (s observedStore) watch(j peer.Job, ended func([]byte)) peer.Job {
	watched := &observedJob{Job: j, store: s, ended: ended}
	s.monitor.jobs = append(s.monitor.jobs, watched)
	return watched
}

func (j *observedJob) Run(effort time.Duration) bool {
	s := j.store
	j.checkHeavyJob()
	if !j.Job.Run(effort / time.Duration(s.effort)) {
		if j.ended != nil {
			s.monitor.protocol.SliceApplied(s.group, s.node)
		}
		if j.slices++; s.slice > 0 && (!s.monitor.healed || j.slices <= healedSlices) {
			s.monitor.world.AddWork(actors.NodeID(s.node), s.slice)
			s.monitor.protocol.NodeWorks(s.node, s.slice)
		} else if s.slice > 0 {
			s.monitor.exemptions.Note(exempt.FreeSlices)
		}
		return false
	}
	j.forget()
	result, _ := j.Result()
	if j.ended != nil {
		j.ended(result)
	}
	return true
}

// IsHeavy implements [peer.HeavyJob].
func (j *observedJob) IsHeavy() bool {
	heavy, can := j.Job.(peer.HeavyJob)
	return can && heavy.IsHeavy()
}

func (j *observedJob) Cancel() {
	j.forget()
	j.Job.Cancel()
}

func (j *observedJob) forget() {
	o := j.store.monitor
	o.jobs = slices.DeleteFunc(o.jobs, func(other *observedJob) bool { return other == j })
}

// pushInSlices makes the leader answer other requests between the slices of a transaction that pushes. The push must
// still wait for its pop.
func (d *drill) pushInSlices() {
	if d.lacks(d.run.plan.Limits.Slice == 0) {
		return
	}
	waiter, leader := d.wait(1, "BLPOP $a 0"), d.leader()
	ops := []store.Op{{Kind: store.Begin, Key: d.key("a")}, d.op("RPUSH $a job-1")}
	push := d.newRequest(append(ops, slices.Repeat([]store.Op{d.op("LLEN $b")}, 10)...)...)
	d.submit(d.run.clients[0], push)
	slicesSeen := 0
	d.run.waitFor(func() bool {
		for _, j := range d.run.monitor.jobs {
			if j.store.node == check.Node(leader) && j.slices > slicesSeen {
				slicesSeen = j.slices
				d.run.world.Send(actors.Ref{Node: leader, Name: message.PeerName(raft.GroupID(d.group()))},
					message.Request{Wait: &message.Wait{Step: message.Renew}})
			}
		}
		return push.done
	}, healLimit)
	d.require(!d.holds("a"), check.PushesWait, "a push that ran in slices was answered before the waiter took its element")
	d.expectInOrder(promptly, waiter)
}

// Close frees the resources of a cluster that will not run any further.
func (l *Live) Close() { l.run.world.Close() }
