package cluster

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/disk"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// A shortageWatch records when each partition last had a replica on a server that was short of memory or disk space. Only that
// explains a refusal ([exempt.RefusedWrite]). A nil shortageWatch explains nothing.
type shortageWatch struct {
	run *run
	// sizes has each replica's size after its last entry or restore. A replica that is behind may hold data that is already deleted.
	sizes map[replicaID]dataSize
	// committed has the size of each group after its last entry.
	committed map[check.Group]dataSize
	// written has the size of each server's snapshot files at the last poll.
	written  map[actors.NodeID]int
	lastSeen map[shortage]time.Duration
}

// shortageAge is how long a leader may refuse writes after a shortage. A node that had no space for entries stays full for a second.
const shortageAge = time.Second + fullReportAge

type dataSize struct{ memory, snapshot int }

// A shortage is a partition, and the code with which it may refuse writes.
type shortage struct {
	partition int
	code      store.Code
}

// watchShortages starts the watch, if the plan limits memory or volumes.
func (r *run) watchShortages() {
	if r.plan.Limits.Memory+r.plan.Volume() == 0 {
		return
	}
	w := &shortageWatch{
		run: r, sizes: map[replicaID]dataSize{}, committed: map[check.Group]dataSize{},
		written: map[actors.NodeID]int{}, lastSeen: map[shortage]time.Duration{},
	}
	r.monitor.shortages, r.monitor.polls = w, append(r.monitor.polls, w.measureAll)
	r.world.Observe(sim.KindsOf(sim.Stopped, sim.Crashed), func(e *sim.Event) {
		maps.DeleteFunc(w.sizes, func(id replicaID, _ dataSize) bool {
			hasCrashed := e.Kind == sim.Crashed && !r.monitor.consensus.Configuration(id.group).Has(check.Node(id.node))
			return id.node == e.Node && (hasCrashed || e.To.Name == message.PeerName(raft.GroupID(id.group)))
		})
	})
}

// stateChanged is called after a replica of a partition has applied an entry or restored a snapshot.
func (w *shortageWatch) stateChanged(m *observedMachine, isFirst bool) {
	if w == nil {
		return
	}
	size := dataSize{memory: int(m.Summary().MemoryBytes)}
	if stored, is := m.StateMachine.(peer.Stored); is {
		size.snapshot = stored.SnapshotBytes()
	}
	w.sizes[replicaID{m.group, actors.NodeID(m.node)}] = size
	if isFirst {
		w.committed[m.group] = size
	}
	w.measure(actors.NodeID(m.node))
}

func (w *shortageWatch) measureAll() {
	for _, n := range w.run.servers {
		if w.run.plan.Volume() > 0 {
			w.written[n] = fileBytes(w.run.disks[n])
		}
		w.measure(n)
	}
}

func fileBytes(d *disk.Disk) (bytes int) {
	for _, file := range d.Files() {
		for _, piece := range d.Pieces(file) {
			bytes += len(piece)
		}
	}
	return bytes
}

// measure records the present shortages of a server.
func (w *shortageWatch) measure(n actors.NodeID) {
	r := w.run
	var held []int
	var total dataSize
	largest := 0
	for p := range r.groupMap().Owners {
		if g := groupAt(p); r.monitor.consensus.Configuration(g).Has(check.Node(n)) {
			own, committed := w.sizes[replicaID{g, n}], w.committed[g]
			snapshot := max(own.snapshot, committed.snapshot)
			total = dataSize{total.memory + max(own.memory, committed.memory), total.snapshot + snapshot}
			held, largest = append(held, p), max(largest, snapshot)
		} else { // a replica that has left its group holds its memory until it learns that
			total.memory += w.sizes[replicaID{g, n}].memory
		}
	}
	note := func(code store.Code) {
		for _, p := range held {
			w.lastSeen[shortage{p, code}] = r.world.Now()
		}
	}
	if limit := r.memoryLimit(n, r.plan.Limits.Memory); limit > 0 && 100*total.memory >= amplePercent*limit {
		note(store.OutOfMemory)
	}
	space, forSnapshots := r.disks[n].Space(), largest+max(total.snapshot-w.written[n], 0)
	if space.Capacity > 0 && space.Available()-int64(forSnapshots) < space.Capacity/4 { // the margin of [run.mayBeFull]
		note(store.DiskFull)
	}
}

// explains reports whether a partition that an operation may have needed was allowed to refuse it with a code.
func (w *shortageWatch) explains(code store.Code, e *operation) bool {
	if w == nil {
		return false
	}
	if w.isTooLarge(code, e.ops) {
		return true
	}
	w.measureAll()
	needed := slices.Clone(e.partitions)
	for _, key := range check.UsedKeys(e.ops...) { // a script need not declare its keys
		needed = append(needed, w.run.locate([]byte(key)))
	}
	if w.run.plan.Resizes() { // its keys may have moved since it began
		needed = nil
		for p := range w.run.groupMap().Owners {
			needed = append(needed, p)
		}
	}
	return slices.ContainsFunc(needed, func(p int) bool {
		at, wasSeen := w.lastSeen[shortage{p, code}]
		return wasSeen && at >= e.began-shortageAge
	})
}

// isTooLarge reports whether a write may be refused for its own size. On a disk, it needs space in the journal and in two
// snapshots, for which [shortageWatch.measure] leaves an eighth of the volume.
func (w *shortageWatch) isTooLarge(code store.Code, ops []store.Op) bool {
	r, added := w.run, 0
	for _, op := range ops {
		added += op.Bytes()
		if op.Kind == store.Overwrite {
			added += int(op.Offset)
		}
		if op.Kind == store.Do && string(op.Args[0]) == "ZADD" && code == store.OutOfMemory {
			const indexBytes = 16 // for a member's score and its place in the index
			added += indexBytes * (len(op.Args) / 2)
		}
		if op.Kind == store.Eval && code == store.DiskFull { // snapshots hold the cached scripts
			added += op.Script.Len()
		}
	}
	if code == store.DiskFull {
		return r.plan.Volume() > 0 && 3*added > r.plan.Volume()/8
	}
	return slices.ContainsFunc(r.servers, func(n actors.NodeID) bool {
		limit := r.memoryLimit(n, r.plan.Limits.Memory)
		return limit > 0 && 2*added > limit // a value takes more memory than its length
	})
}

// checkRefusals checks that a shortage explains each refusal in an answer. [check.History] checks that it had no effect.
func (t *thread) checkRefusals(e *operation, c *router.Call) {
	for _, result := range c.Results {
		code := refusalIn(result)
		if code != 0 && !t.monitor.exemptions.Excuses(exempt.RefusedWrite, t.monitor.shortages.explains(code, e)) {
			t.fail(check.Linearizability, fmt.Sprintf("client %d received %v, although no replica was near that limit\nrequest: %v",
				t.clientNumber(), code, c))
			return
		}
	}
}

// refusalIn returns [store.OutOfMemory], [store.DiskFull] or zero. A script returns a refusal as its error.
func refusalIn(r store.Result) store.Code {
	switch {
	case r.Code == store.DiskFull || bytes.HasPrefix(r.Value, []byte("-MISCONF")):
		return store.DiskFull
	case r.Code == store.OutOfMemory || bytes.HasPrefix(r.Value, []byte("-OOM")):
		return store.OutOfMemory
	}
	return 0
}
