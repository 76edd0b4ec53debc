package cluster

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
	"github.com/understudy-kv/understudy/sim/plan"
)

// spaceNewsTime is enough for a node to notice that its volume has more space, and for its heartbeat to tell the others.
const spaceNewsTime = 500 * time.Millisecond

// crowdDisk lets another process take the free space of a volume. The node must not halt.
func (r *run) crowdDisk(s *plan.Strike, n actors.NodeID) func() {
	lift := r.disks[n].Occupy(int64(s.After))
	return func() {
		lift()
		r.spaceKnownAt = r.world.Now() + spaceNewsTime
	}
}

// largerVolumes is how many times larger some volumes are than the plan says.
const largerVolumes = 3

// volumeOf returns the size of the volume of a server. In half of the plans only the first server's volume is small.
func (r *run) volumeOf(n actors.NodeID) int64 {
	if n != 1 && !r.plan.Drill.FillsCluster() && r.plan.Seed.Stream("unequal volumes").Chance(0.5) {
		return largerVolumes * int64(r.plan.Volume())
	}
	return int64(r.plan.Volume())
}

// A filling is the drill that fills the disks of a healed cluster.
type filling struct {
	run           *run
	valueBytes    int
	stored        [][]byte // keys whose write was acknowledged
	keys          int      // the number of keys tried
	blockedBefore int      // the number of blocked writes before the drill, which the plan's faults caused
	keysAtWarning int
	writes        uint64
	refused       int
	unlogged      int                              // refusals that leaders sent without a log entry
	states        map[actors.NodeID]wire.DiskState // the disk state that each node last reported
}

const (
	// valuesPerVolume determines the length of the drill's values, and burstWrites is how many it writes at once.
	valuesPerVolume = 40
	burstWrites     = valuesPerVolume / 2
	// refusalTimeout is the timeout of a write that a node may be too full to log. On a network that duplicates
	// messages, such a write ends only by its timeout.
	refusalTimeout = 5 * time.Second
	// pieceTime is the extra time allowed for each piece of an upload. A leader with a small window makes the client
	// back off after each piece.
	pieceTime = 100 * time.Millisecond
)

// checkFullDisks fills all volumes with data, and then fills one volume with the files of another process.
func (r *run) checkFullDisks() {
	if r.plan.Volume() == 0 || r.excuses(exempt.TwoLimits, r.plan.Limits.Memory > 0 || r.plan.Drill.FillsCluster()) {
		return
	}
	f := &filling{run: r, valueBytes: r.plan.Volume() / valuesPerVolume, states: map[actors.NodeID]wire.DiskState{}}
	r.world.Observe(sim.KindsOf(sim.Sent), func(e *sim.Event) {
		switch m := e.Message.(type) {
		case wire.NodeStatus:
			f.states[e.Node] = m.Disk.State
		case message.Response:
			if m.Outcome == message.Overloaded && string(m.Body) == message.DiskFull {
				f.unlogged++
			}
		}
	})
	for _, step := range []func(){
		f.empty, f.fillUntilWarned, f.fillUntilRefused, f.keepWriting, f.writeInEveryWay, f.restartAll, f.deleteHalf,
		f.empty, f.returnToTooMuch, f.empty, f.checkNoLogWaited, f.crowdTogether, f.crowdOne, f.checkRecovered,
	} {
		if len(r.violations) == 0 && !r.over() {
			step()
		}
	}
	if r.elastic() && len(r.violations) == 0 {
		r.checkSettled() // leaders have left the full volumes, and a transfer that failed there is retried only after a pause
	}
}

// These are the copies of new data that a volume holds at the same time.
const (
	snapshotCopies = 2                  // in a snapshot and in its successor
	loggedCopies   = snapshotCopies + 1 // and in the journal
)

// makeSpace enlarges the volumes that cannot hold several copies of a number of new keys in one partition, given that a
// node keeps an eighth of its volume free.
func (r *run) makeSpace(copies, keys, keyBytes int) {
	const recordBytes = 16
	enlarged := false
	for _, n := range r.servers {
		if volume := r.volumeOf(n); volume > 0 && int64(copies*keys*(keyBytes+recordBytes)) > volume-volume/8 {
			r.disks[n].Resize(1 << 30)
			enlarged = true
		}
	}
	if r.excuses(exempt.EnlargedVolume, enlarged) {
		r.world.RunUntil(r.over, time.Second)
	}
}

// replyBytes returns the total size of the replies that the partitions' sessions remember.
func (r *run) replyBytes() (sum int) {
	for p := range r.partitions() {
		sum += r.sessionBytes(groupAt(p))
	}
	return sum
}

// sessionBytes returns the size of the replies and pieces that a group's sessions hold.
func (r *run) sessionBytes(g check.Group) int {
	if machine, isCapped := r.monitor.newest[g].(peer.Capped); isCapped {
		return machine.ReplyBytes()
	}
	return 0
}

// uploadSessions records the write sessions in which a group has committed the pieces of large commands.
type uploadSessions struct {
	used   map[uint64]raft.Stamp // the last entry of each session
	newest raft.Stamp            // the group's last command
}

func (o *monitor) recordUpload(g check.Group, e raft.Entry) {
	if !o.limitedDisks || e.Kind != raft.Command {
		return
	}
	if o.uploads[g] == nil {
		o.uploads[g] = &uploadSessions{used: map[uint64]raft.Stamp{}}
	}
	u := o.uploads[g]
	u.newest = e.Stamp
	if id, bytes := store.UploadOf(e.Data); bytes > 0 || u.used[id] > 0 {
		u.used[id] = e.Stamp
	}
}

// uploadSessionBytes returns the space that a server needs for the sessions of finished uploads that have not expired.
func (r *run) uploadSessionBytes(n actors.NodeID) (sum int64) {
	const bytesPerSession = 32 // in a snapshot, without pieces and with an empty reply
	for p := range r.partitions() {
		u := r.monitor.uploads[groupAt(p)]
		if u == nil || !r.monitor.consensus.Configuration(groupAt(p)).Has(check.Node(n)) {
			continue
		}
		for _, used := range u.used { // any order: it is a sum
			if time.Duration(u.newest-used) <= sessionTTL(r.plan) {
				sum += bytesPerSession
			}
		}
	}
	return sum
}

func (r *run) running() []actors.NodeID {
	return slices.DeleteFunc(slices.Clone(r.servers), func(n actors.NodeID) bool { return !r.world.Up(n) })
}

func (r *run) blockings() (sum int) {
	for _, n := range r.running() {
		sum += r.disks[n].Blockings()
	}
	return sum
}

func (f *filling) checkNoLogWaited() {
	if f.run.blockings() > f.blockedBefore {
		f.run.failf(check.DiskLimited, "a log ran out of space on a volume that only its own node writes to")
	}
}

func (f *filling) converged() bool {
	for p := range f.run.partitions() {
		if f.run.monitor.consensus.Converged(groupAt(p)) != nil {
			return false
		}
	}
	return true
}

// worstState asks all nodes for their status, and returns the worst disk state.
func (f *filling) worstState() (worst wire.DiskState) {
	clear(f.states)
	for _, n := range f.run.running() {
		f.run.world.Send(actors.Ref{Node: n, Name: wire.Name}, wire.StatusRequest{})
	}
	f.run.waitFor(func() bool { return len(f.states) >= len(f.run.running()) }, healLimit)
	for _, n := range f.run.running() {
		worst = max(worst, f.states[n])
	}
	return worst
}

// empty deletes everything, and checks that the space is reclaimed without further writes.
func (f *filling) empty() {
	for p := range f.run.partitions() {
		f.insistAfterCopying(p, store.Op{Kind: store.Clear})
	}
	f.stored = nil
	for _, n := range f.run.running() {
		limit := f.run.volumeOf(n) / 3
		reclaimed := func() bool { return f.run.disks[n].Used() <= limit }
		if f.run.whileCopying(func() bool { return f.run.eventually(healLimit+f.run.extraTime(), reclaimed) }) {
			continue
		}
		if !f.run.excuses(exempt.UploadSessions, f.run.disks[n].Used() <= limit+f.run.uploadSessionBytes(n)) {
			f.run.failf(check.SpaceReclaimed, "node %v still uses %d bytes of disk space %v after all keys were deleted",
				n, f.run.disks[n].Used(), healLimit)
		}
	}
	f.demandGrowth("all keys were deleted")
	if !f.run.eventually(healLimit, func() bool { return f.worstState() == wire.DiskOK }) {
		f.run.failf(check.DiskLimited, "a node still reports low disk space %v after all keys were deleted", healLimit)
	}
}

func (f *filling) demandGrowth(after string) {
	for p := range f.run.partitions() {
		if !f.run.eventually(healLimit, func() bool { return f.putEmpty(f.run.keyIn(p)) }) {
			f.run.failf(check.DiskLimited, "%v still rejects writes that add data %v after %s", groupAt(p), healLimit, after)
		}
	}
}

// putEmpty writes an empty value, and reports whether that was acknowledged.
func (f *filling) putEmpty(key []byte) bool { return f.put(ways[:1], 0, key) != nil }

// put writes values of the given size to several keys at once, each with one of the given write methods. It counts the
// refusals, and returns the keys whose writes were acknowledged.
func (f *filling) put(among []way, bytes int, keys ...[]byte) (stored [][]byte) {
	waiting, unlogged, uploadTime := len(keys), f.unlogged, time.Duration(0)
	if piece := f.run.plan.Limits.Message; piece > 0 {
		uploadTime = time.Duration(len(keys)*(bytes/piece)) * pieceTime
	}
	for i, key := range keys {
		f.writes++
		w := among[f.run.world.Stream("way", f.writes).IntN(len(among))]
		call := f.run.write(w, key, bytes)
		call.Timeout = refusalTimeout + uploadTime
		call.Done = func(c *router.Call) {
			waiting--
			switch {
			case errors.Is(c.Err, router.ErrDiskFull), c.Err == nil && outcomeOf(c.Results) == store.DiskFull:
				f.refused++
			case errors.Is(c.Err, router.ErrUnknown) && f.unlogged > unlogged && f.run.plan.Network.Duplicate > 0:
				f.run.exemptions.Note(exempt.DuplicatedRefusal)
				f.refused++
			case c.Err == nil && outcomeOf(c.Results) == store.OK:
				stored = append(stored, key)
			case c.Err == nil:
				f.run.failf(check.DiskLimited, "%s on a nearly full disk returned %v", w.name, c.Results)
			case !f.run.excuses(exempt.TimeoutWhileFilling, errors.Is(c.Err, router.ErrUnknown) || errors.Is(c.Err, router.ErrUnavailable)):
				f.run.failf(check.DiskLimited, "%s on a nearly full disk failed: %v", w.name, c.Err)
			}
		}
		f.run.world.Send(f.run.clients[i%len(f.run.clients)], router.Submit{Calls: []*router.Call{call}})
	}
	f.run.waitFor(func() bool { return waiting == 0 }, healLimit+uploadTime)
	return stored
}

func fillingKey(i int) []byte { return fmt.Appendf(nil, "filling-%d", i) }

// fill writes values to n new keys. It reports false once it has tried to write twice the capacity of all volumes.
func (f *filling) fill(n int) bool {
	keys := make([][]byte, n)
	for i := range keys {
		keys[i] = fillingKey(f.keys)
		f.keys++
	}
	f.stored = append(f.stored, f.put(f.run.usableWays(), f.valueBytes, keys...)...)
	if f.keys > 2*largerVolumes*valuesPerVolume*len(f.run.servers)+10*burstWrites {
		f.run.failf(check.DiskLimited, "%d writes of %d bytes (%d acknowledged) did not cause both a disk space warning and a rejected write",
			f.keys, f.valueBytes, len(f.stored))
	}
	return len(f.run.violations) == 0 && !f.run.over()
}

func (f *filling) fillUntilWarned() {
	// A leader refuses writes for a follower with a crowded volume until it hears that the space is free again.
	if wait := f.run.spaceKnownAt - f.run.world.Now(); wait > 0 {
		f.run.world.RunUntil(f.run.over, wait)
	}
	f.blockedBefore = f.run.blockings()
	for f.refused = 0; f.refused == 0 && f.worstState() == wire.DiskOK && f.fill(1); {
		f.run.waitFor(f.converged, healLimit) // a lagging replica cannot know how much data is still to come
		f.checkNoLogWaited()
	}
	f.keysAtWarning = f.keys
	if f.refused > 0 || f.worstState() > wire.DiskLow {
		f.run.failf(check.DiskLimited, "a disk filled up before any node warned about it")
	}
}

func (f *filling) fillUntilRefused() {
	for stored := len(f.stored); f.refused == 0 && f.fill(burstWrites); stored = len(f.stored) {
		if f.refused == 0 && len(f.stored) == stored { // the writes have timed out while they waited for a compaction
			f.run.waitHealed(func() bool { return f.run.world.Now()-f.run.copiedAt > time.Second }, healLimit)
		}
	}
}

// keepWriting sends more writes than the remaining space could hold in the log.
func (f *filling) keepWriting() {
	const entryBytes = 100 // a lower bound, including the entry's share of a journal record
	for i, end := 0, f.run.world.Now()+healLimit; i < f.run.plan.Volume()/4/entryBytes && f.run.world.Now() < end && !f.run.over(); i++ {
		f.putEmpty(f.stored[0])
	}
}

// writeInEveryWay uses every write method to try to consume the space that full nodes reserve for compaction. It then
// checks that each node could still replace its largest snapshot.
func (f *filling) writeInEveryWay() {
	const writesPerWay = 4
	for _, w := range f.run.usableWays() {
		keys := make([][]byte, writesPerWay)
		for i := range keys {
			keys[i] = fillingKey(f.keys)
			f.keys++
		}
		f.stored = append(f.stored, f.put([]way{w}, f.valueBytes, keys...)...)
	}
	if f.run.excuses(exempt.StarvedReplica, !f.run.waitFor(f.converged, refusalTimeout)) {
		return
	}
	for _, n := range f.run.running() {
		member, _ := f.run.groupMap().Member(ring.NodeID(n))
		needed, volume := f.run.neededBytes(n), f.run.volumeOf(n)
		if needed > volume-volume/32 && !f.run.excuses(exempt.StarvedReplica, member.LeftBehind) {
			f.run.failf(check.DiskLimited, "node %v needs %d of its %d bytes to store its data and to replace a snapshot",
				n, needed, volume)
		}
	}
}

// restartAll checks that full nodes can restart, and still have every write that they acknowledged.
func (f *filling) restartAll() {
	for _, n := range f.run.running() {
		f.run.world.Crash(n)
		f.run.restart(n)
	}
	for _, key := range f.stored {
		f.insistAfterCopying(0, store.Op{Kind: store.Exists, Key: key})
	}
}

// insistAfterCopying requires an operation to succeed. It may have to wait for a slow snapshot, because a restarted node
// must load its snapshots, and a full node holds all writes until its compaction has ended.
func (f *filling) insistAfterCopying(partition int, op store.Op) {
	if !f.run.whileCopying(func() bool { return f.run.ask(partition, op).Code == store.OK }) {
		f.run.insist(check.DiskLimited, partition, op, store.OK)
	}
}

// deleteHalf deletes keys until half of the amount at the first warning is left. Nodes with large volumes may have
// stored much more since that warning.
func (f *filling) deleteHalf() {
	for i := f.keysAtWarning / 2; i < f.keys && len(f.run.violations) == 0; i++ {
		f.insistAfterCopying(0, store.Op{Kind: store.Delete, Key: fillingKey(i)})
	}
	f.run.waitHealed(f.converged, time.Second) // a starved follower learns of the deletions only from a snapshot
	f.demandGrowth("half of the data was deleted")
}

// returnToTooMuch stops the first server, and makes the others store more than its volume holds. When it returns it
// lacks the space for entries and snapshots, but deletions must still reach it.
func (f *filling) returnToTooMuch() {
	r := f.run
	isUnsuited := r.plan.Cluster.Replication < safeFactor || len(r.running()) < len(r.servers) || r.volumeOf(2) == r.volumeOf(1)
	if r.excuses(exempt.DrillNeedsFixedMap, r.elastic()) || r.excuses(exempt.DrillLacksPrecondition, isUnsuited) {
		return
	}
	f.run.world.Crash(1)
	for end := f.keys + valuesPerVolume; f.keys < end && f.fill(burstWrites); {
	}
	f.run.restart(1)
	f.run.world.RunUntil(f.run.over, idleTime)
}

// crowdOne makes another process fill the volume of one replica of the first partition. If the cluster leaves that node
// behind, the process fills the volumes of the other replicas too, so writes must be refused in either case.
func (f *filling) crowdOne() {
	members := f.run.monitor.consensus.Configuration(groupAt(0))
	holders := slices.DeleteFunc(f.run.running(), func(n actors.NodeID) bool { return !members.Has(check.Node(n)) })
	n, key := holders[f.run.world.Stream("crowd").IntN(len(holders))], f.run.keyIn(0)
	var lifts []func()
	crowded := []actors.NodeID{n}
	crowd := func() {
		if member, _ := f.run.groupMap().Member(ring.NodeID(n)); member.LeftBehind {
			crowded = holders
		}
		for _, id := range crowded {
			lifts = append(lifts, f.run.disks[id].Occupy(0))
		}
	}
	refuses := func() bool {
		crowd() // the node may have freed more space in the meantime
		f.putEmpty(key)
		return f.refused > 0
	}
	f.refused = 0
	if !f.run.eventually(healLimit, refuses) {
		f.run.failf(check.DiskLimited, "%v still accepts writes that add data %v after the volume of node %v was filled",
			groupAt(0), healLimit, n)
	}
	for _, w := range f.run.usableWays() {
		refused := func() bool {
			crowd()
			return f.put([]way{w}, 1, key) == nil
		}
		if w.refusedWhenFull && !f.run.eventually(refusalTimeout, refused) {
			f.run.failf(check.DiskLimited, "%s still adds data although the volume of node %v is full", w.name, n)
		}
	}
	f.run.insist(check.DiskLimited, 0, store.Op{Kind: store.Exists, Key: key}, store.OK)
	f.run.insist(check.DiskLimited, 0, store.Op{Kind: store.Delete, Key: key}, store.OK)
	for _, lift := range lifts {
		lift()
	}
	f.demandGrowth("another process freed space on the volume")
}

// checkRecovered checks that no disk stays full once all replicas have caught up. Until then, a replica may still be applying
// the data that the drill has deleted, and run short of space again.
func (f *filling) checkRecovered() {
	f.run.checkConvergence()
	if !f.run.eventually(healLimit, func() bool { return f.worstState() < wire.DiskFull }) {
		f.run.failf(check.DiskLimited, "a node still reports a full disk %v after its replicas caught up with the deletions", healLimit)
	}
}
