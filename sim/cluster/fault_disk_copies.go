package cluster

import (
	"maps"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/disk"
	"github.com/understudy-kv/understudy/sim/exempt"
	"github.com/understudy-kv/understudy/sim/network"
	"github.com/understudy-kv/understudy/sim/plan"
)

// A diskCopy is a copy of a server's disk, with the checks' state for that disk.
type diskCopy struct {
	disk disk.Copy
	past check.DiskCopy
	kept map[string]bool
	life uint64 // the ID of the last run in which the node sent a heartbeat; a run lasts from a start to an exit
	// soleVoter means that the server may be the only voter of a group on this copy.
	soleVoter bool
}

// diskCopies holds the disk copies of all servers.
type diskCopies struct {
	of map[actors.NodeID][]diskCopy
	// newest is the current disk of the server that runs on an older copy, if there is such a server.
	newest *diskCopy
	// shields are the functions that reconnect that server to the servers that have joined or returned since the copy.
	shields []func()
	// lives holds the run ID that each server last reported, by node ID.
	lives    []uint64
	meetings check.Links[meeting]
}

// A meeting is what a server knows about another server.
type meeting struct {
	met   uint64 // the ID of the other server's run that this server has seen
	heard uint64 // the ID of this server's run that the other server last confirmed
	// noted means that this server has recorded the other server's disk. Until then, the other server's heartbeats do
	// not count as contact.
	noted bool
}

func newDiskCopies() diskCopies { return diskCopies{of: map[actors.NodeID][]diskCopy{}} }

func (c *diskCopies) meeting(n, other actors.NodeID) *meeting {
	return c.meetings.At(check.Node(n), check.Node(other))
}

func (c *diskCopies) life(n actors.NodeID) uint64 {
	if n >= actors.NodeID(len(c.lives)) {
		return 0
	}
	return c.lives[n]
}

func (c *diskCopies) setLife(n actors.NodeID, life uint64) {
	for n >= actors.NodeID(len(c.lives)) {
		c.lives = append(c.lives, 0)
	}
	c.lives[n] = life
}

// sentHeartbeat records what a server's heartbeat reports about the sender and the receiver.
func (c *diskCopies) sentHeartbeat(from, to actors.NodeID, b *node.Heartbeat) {
	c.setLife(from, b.RunID)
	m := c.meeting(from, to)
	m.met, m.noted = b.KnownRun, m.noted || b.KnownDisk != 0
}

// gotHeartbeat records that a server has received another server's heartbeat. A heartbeat that arrives before the
// receiver has recorded the sender's run has no effect, but the next heartbeat does.
func (c *diskCopies) gotHeartbeat(n, other actors.NodeID, b *node.Heartbeat) {
	if m := c.meeting(n, other); m.noted && b.KnownRun == c.life(n) && b.RunID == m.met { // the last condition excludes stale heartbeats
		m.heard = b.KnownRun
	}
}

// unmet reports whether a server has yet to learn that another server has seen its current run.
func (c *diskCopies) unmet(n, other check.Node) bool {
	return c.meetings.At(n, other).heard != c.life(actors.NodeID(n))
}

const (
	// lookAgain is the delay before another attempt to switch to a copy.
	lookAgain = 50 * time.Millisecond
	// supervised is how long a process on an older copy stays down before it is restarted.
	supervised = 200 * time.Millisecond
)

// staleDisk stops a node, copies its disk and restarts it. Halfway through the strike, the node switches to any of the
// copies made so far, and is restarted on that copy repeatedly until it returns to its newest disk. It must not
// participate while it runs on the copy, unless it is a majority by itself there: see [quarantine].
func (r *run) staleDisk(s *plan.Strike, n actors.NodeID) func() {
	if r.excuses(exempt.RealFiles, r.plan.Disk.Files != plan.ModelFiles) || r.excuses(exempt.LastCopy, len(r.disksHit.wiped) > 0) {
		return nil
	}
	if n == r.monitor.onOldCopy {
		return nil
	}
	r.keepCopy(n)
	over, went, release := false, false, func() {}
	at := int(s.Pick % uint64(len(r.copies.of[n])))
	var goBack, supervise func()
	goBack = func() {
		switch {
		case over:
		case r.copies.newest != nil || len(r.disksHit.wiped) > 0 || !r.wellKnown(n),
			r.copies.of[n][at].life == r.copies.life(n): // the copy is as current as the newest disk
			r.world.After(lookAgain, goBack)
		default:
			went = true
			r.world.Crash(n)
			newest := r.copyDisk(n)
			r.copies.newest, r.monitor.onOldCopy = &newest, n
			r.replaceDisk(n, r.copies.of[n][at])
			if r.copies.of[n][at].soleVoter {
				release = r.quarantine(n, newest.life)
			}
			supervise()
		}
	}
	supervise = func() {
		if !over {
			r.boot(n)
			r.world.After(supervised, supervise)
		}
	}
	r.world.After(s.For/2, goBack)
	return func() {
		over = true
		if !went {
			r.strikes[s.Kind]--
			r.idle[s.Kind]++
			return
		}
		r.world.Crash(n)
		release()
		for _, lift := range r.copies.shields {
			lift()
		}
		r.copies.shields = nil
		if !r.copies.of[n][at].soleVoter && node.CheckUsable(r.disks[n].Offline(), ring.NodeID(n)) == nil {
			r.copies.of[n][at] = r.copyDisk(n) // the copy now includes the runs that the node had on it
		}
		r.replaceDisk(n, *r.copies.newest)
		r.copies.newest, r.monitor.onOldCopy = nil, 0
		r.restart(n)
	}
}

// hasOutdatedDisk reports whether a server that is starting has an empty disk or an old copy.
func (r *run) hasOutdatedDisk(n actors.NodeID) bool {
	return r.excuses(exempt.OutdatedDisk, n == r.monitor.onOldCopy || r.disksHit.wiped[n])
}

// keepCopy takes a server down for a moment, and keeps a copy of its disk for later strikes.
func (r *run) keepCopy(n actors.NodeID) {
	if n == r.monitor.onOldCopy {
		return
	}
	wasUp := r.world.Up(n)
	r.world.Crash(n)
	r.copies.of[n] = append(r.copies.of[n], r.copyDisk(n))
	if wasUp {
		r.boot(n)
	}
}

// plansOldCopies reports whether a server may switch to a copy of its disk.
func (r *run) plansOldCopies() bool {
	return r.plan.Disk.Files == plan.ModelFiles && slices.ContainsFunc(r.plan.Strikes, func(s plan.Strike) bool { return s.Kind == plan.StaleDisk })
}

// mayBeSoleVoter reports whether n is the only voter of a group, or may have become the only voter through a move.
func (r *run) mayBeSoleVoter(n actors.NodeID) bool {
	only := func(voters []raft.ID) bool { return slices.Equal(voters, []raft.ID{raft.ID(n)}) }
	for p := range r.groups() {
		c := r.monitor.consensus.Configuration(groupAt(p))
		if only(c.Voters) || only(c.Outgoing) {
			return true
		}
		if r.elastic() {
			if move, _ := r.newestMap().Move(p); slices.Equal(move.To, ringIDs(n)) || slices.Equal(r.newestMap().OwnersOf(p), ringIDs(n)) {
				return true
			}
		}
	}
	return false
}

// introducesMembers reports whether a server that joins with this map learns the run IDs of all members from other
// members, so that it can distinguish an old copy from the original.
func introducesMembers(m ring.Map) bool {
	return m.Level >= store.LargeLevel && len(m.DirectoryOwners) > 1
}

// shieldFromOldCopy cuts n off from the server that runs on an old copy, if n cannot know of that server's later runs,
// because it missed them or joined without being told of them. Otherwise n would mistake the copy for the original.
func (r *run) shieldFromOldCopy(n actors.NodeID) {
	if old := r.monitor.onOldCopy; old != 0 {
		r.exemptions.Note(exempt.ShieldedNode)
		r.copies.shields = append(r.copies.shields, r.network.Add("old copy", network.Partition{{old}, {n}}))
	}
}

// wellKnown reports whether all other servers have recorded a server's last run. Otherwise they cannot distinguish an
// older copy of its disk from the newest.
func (r *run) wellKnown(n actors.NodeID) bool {
	for _, o := range r.others(n) {
		if life := r.copies.life(n); life == 0 || r.copies.meeting(o, n).met != life {
			return false
		}
	}
	return true
}

// copyDisk returns a copy of the disk of a node that is down.
func (r *run) copyDisk(n actors.NodeID) diskCopy {
	return diskCopy{r.disks[n].Copy(), r.monitor.consensus.CopyDisk(check.Node(n)), maps.Clone(r.observers[n].kept), r.copies.life(n), r.mayBeSoleVoter(n)}
}

// replaceDisk gives a node that is down a copy of its disk. What the node recorded about other nodes on the previous
// disk is forgotten.
func (r *run) replaceDisk(n actors.NodeID, c diskCopy) {
	r.disks[n].Replace(c.disk)
	r.copies.setLife(n, c.life)
	r.monitor.consensus.DiskReplaced(check.Node(n), c.past)
	r.observers[n].replaced(r.disks[n], c.kept)
	meetings := r.copies.meetings.Of(check.Node(n))
	for i := range meetings {
		meetings[i].met = 0
	}
}
