package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/sim/check"
)

// replicaOn returns what a server reports about its replica of the partition.
func (d *drill) replicaOn(n actors.NodeID) message.Status {
	status, _ := d.call(actors.Ref{Node: n, Name: wire.Name}, wire.StatusRequest{}).(wire.NodeStatus)
	replica, _ := status.Replica(d.partition)
	return replica
}

// reboot crashes a server, and returns when it runs its replicas again.
func (d *drill) reboot(n actors.NodeID) {
	d.run.world.Crash(n)
	d.run.boot(n)
	d.run.eventually(healLimit, func() bool { return d.replicaOn(n).Group != 0 })
}

// fatalValue is the value of a write at which stores panic while storeFaults.fatal is set.
const fatalValue = "a fatal value"

func (m *observedMachine) panicIfFatal(e raft.Entry) {
	if f := &m.monitor.storeFaults; f.fatal && bytes.Contains(e.Data, []byte(fatalValue)) {
		f.fatalAt = e.Index
		panic(injectedPanic)
	}
}

// panicInStore makes a write panic outside of any rollback. Only its partition may stop, also after restarts, and a corrected
// binary must continue with all data.
func (d *drill) panicInStore() {
	r, faults := d.run, &d.run.monitor.storeFaults
	if !d.needs(r.partitions() > 1, "two partitions") {
		return
	}
	voters := append(d.followers(), d.leader())
	d.do(store.Op{Kind: store.Put, Key: d.key("a"), Value: []byte(soundValue)})
	faults.fatal = true
	write := d.newRequest(store.Op{Kind: store.Put, Key: d.key("b"), Value: []byte(fatalValue)})
	write.Timeout = 4 * electionTimeout
	d.submit(r.clients[0], write)
	r.waitFor(func() bool { return write.done }, healLimit)
	d.require(errors.Is(write.Err, router.ErrUnknown), check.PanicsContained, "a write that panicked returned %v", write.Err)
	for _, corrected := range []bool{false, true} {
		namesEntry := func(n actors.NodeID) bool {
			return strings.Contains(d.replicaOn(n).Stopped, fmt.Sprintf("entry %d:", faults.fatalAt))
		}
		named := r.eventually(healLimit, func() bool { return slices.ContainsFunc(voters, namesEntry) })
		d.require(named, check.PanicsContained, "no replica names entry %d, at which it has panicked", faults.fatalAt)

		other := (d.partition + 1) % r.partitions()
		q := d.newRequest(store.Op{Kind: store.Delete, Key: []byte("{" + string(r.keyIn(other)) + "}other")})
		q.Partition = other
		d.submit(r.clients[0], q)
		r.waitFor(func() bool { return q.done }, healLimit)
		d.require(q.done && q.Err == nil, check.PanicsContained, "a write to another partition failed: %v", q.Err)

		faults.fatal = !corrected
		for _, n := range voters {
			d.reboot(n)
		}
	}
	values := d.do(store.Op{Kind: store.Get, Key: d.key("a")}, store.Op{Kind: store.Get, Key: d.key("b")})
	isWhole := string(values[0].Value) == soundValue && string(values[1].Value) == fatalValue
	d.require(isWhole, check.PanicsContained, "a corrected binary has not replayed the whole log")
	r.checkConvergence()
}
