package node

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/field"
	"github.com/understudy-kv/understudy/raft/peer"
	"github.com/understudy-kv/understudy/raft/scale"
	"github.com/understudy-kv/understudy/ring"
)

// heartbeatsName is the name of the actor on each node that sends and receives heartbeats.
const heartbeatsName = "pulse"

// A Heartbeat shows that a node is alive. Each node sends one to each other member every heartbeat interval, however
// many groups they share.
type Heartbeat struct {
	// DiskID is the ID of the sender's disk, and is durable on that disk.
	DiskID uint64
	// RunID is the random ID of the sender's process. It is durable on its disk, unless PastRun is zero.
	RunID uint64
	// KnownDisk is the receiver's disk ID, as the sender has durably recorded it. Zero means that they have never met.
	KnownDisk uint64
	// WasNew reports that the sender was new itself when it met the receiver: it had not joined any cluster.
	WasNew bool
	// Sequence counts the heartbeats of the sender's process, starting at one. It distinguishes a new heartbeat from an
	// old heartbeat that the network has duplicated.
	Sequence uint64
	// PastRun is a past or current run that the sender's disk has recorded: the run that the receiver met last, as far
	// as the sender knows. Zero means that the sender's release keeps no run IDs.
	PastRun uint64
	// KnownRun is the receiver's run that the sender met last, as the sender has durably recorded it. Zero means none.
	KnownRun uint64
	// Revision, PastRevision and KnownRevision are the durable revisions of RunID, PastRun and
	// KnownRun: see [runs].
	Revision, PastRevision, KnownRevision uint64
	// Epoch is the epoch of the sender's map. Zero means that the sender knows of no directory group.
	Epoch uint64
	// Deaf reports that the sender does not hear the receiver. It is set only together with an Epoch.
	Deaf bool
	// Steady reports that the sender has reached a majority of the members for some time. It too needs an Epoch.
	Steady bool
	// Full reports that the sender has reached its memory limit.
	Full bool
	// Quota limits the evictable memory and the writes of the partitions that the sender holds.
	Quota peer.Quota
	// Disk is the state of the sender's disk if the disk is full. Full is then set too, for earlier releases.
	Disk wire.DiskState
	// DiskCredit is about how many more bytes that disk takes until it is full, or zero if it has plenty of space. On a
	// full disk it is how much commands that mostly delete may still add.
	DiskCredit uint64
	// DiskSlack is how much the disk keeps for writes that are in flight when it becomes full; zero if it has plenty of
	// space.
	DiskSlack uint64
	// DiskReclaiming reports that a running compaction is about to raise DiskCredit.
	DiskReclaiming bool
	// DiskDeletionsOnly reports that the disk has only the space left that it keeps for deletions.
	DiskDeletionsOnly bool
	// Level is the highest feature level that the sender's binary supports. Zero: an older release.
	Level uint64
	// Introduction holds the encoded runs that the sender has recorded of other members. It is sent while the
	// receiver has recorded no run of the sender: see introductions.go.
	Introduction string
	// Clock is the sender's monotonic time. Echo is the Clock of the receiver's last heartbeat plus the time since that
	// arrived, or zero. The receiver subtracts Echo from its own time to get the round trip.
	Clock, Echo time.Duration

	links linkReport // it needs an Epoch
}

// String prints the numbers as they appear in logs.
func (b Heartbeat) String() string {
	s := fmt.Sprintf("Heartbeat %d disk=%016x run=%016x past=%016x known disk=%016x run=%016x",
		b.Sequence, b.DiskID, b.RunID, b.PastRun, b.KnownDisk, b.KnownRun)
	if b.Revision+b.PastRevision+b.KnownRevision > 0 {
		s += fmt.Sprintf(" revision=%d past=%d known=%d", b.Revision, b.PastRevision, b.KnownRevision)
	}
	if b.WasNew {
		s += " was new"
	}
	if b.Epoch > 0 {
		s += fmt.Sprint(" epoch=", b.Epoch)
	}
	if b.Deaf {
		s += " deaf"
	}
	if b.Full {
		s += " full"
	}
	return s
}

// heartbeats is the actor that exchanges a [Heartbeat] with each other member. It detects which members are alive and
// reports that to its owner as [peer.NodeLiveness]. It also makes sure that this node runs on the disk that the others
// know; only then does it send [joined] to its owner.
type heartbeats struct {
	owner    actors.Ref
	watcher  actors.Ref    // see [wire.WatchReach]
	interval time.Duration // between two heartbeats
	timeout  time.Duration // after which a member counts as silent
	maxLevel uint64        // see [Config.MaxLevel]
	scale    scale.Percent

	disks     disks
	idDurable bool       // this node's disk ID is durable
	started   bool       // the actor has begun to send and receive heartbeats
	unsynced  []diskNote // appended to the log and not known to be durable, in order
	syncs     uint64     // number of records written
	logs      []string   // logs on the disk when this process started
	runs      runHistory
	sent      uint64 // number of heartbeats sent
	members   []member
	positions map[actors.NodeID]int // indexes into members
	checked   time.Duration         // time of the last tick
	capacity  capacity              // this node's capacity

	majority flapDetector   // of this node's contact with a majority of the members
	flapping bool           // as last reported to the watcher
	distant  distantMembers // as last reported to the owner

	withdrawal withdrawal

	cluster   ring.Map
	upgraded  upgraded        // as last reported to the owner
	ahead     []actors.NodeID // nodes that have reported a higher epoch since the last tick
	nextFetch time.Duration   // when one of them may be asked for its map
}

// joined notifies the heartbeats' owner, once, that it may start replicas.
type joined struct{}

// newerMap names the node that the heartbeats' owner should ask for its map.
type newerMap struct{ At actors.NodeID }

// mapSeen gives the heartbeats a newer map that their owner cannot adopt, because it has not joined.
type mapSeen struct{ Map ring.Map }

// upgraded reports to the heartbeats' owner which members support the directory group, until that group runs.
type upgraded []ring.NodeID

// tick fires every interval.
type tick struct{}

// hearingsRequest asks the heartbeats of the same node for [hearings].
type hearingsRequest struct{}

// hearings reports how regularly the heartbeats of each other member arrive, in the order of the map. forgetful is set
// if this node has lost records about their disks.
type hearings struct {
	list      []wire.Hearing
	forgetful bool
	// level is the feature level below which heartbeats were refused when the list was made.
	level        uint64
	levelBlocked bool
}

// A member is what this process knows of another node.
type member struct {
	id  actors.NodeID
	run uint64 // the run ID of the process that was heard last, or zero
	// processes holds the member's current process and its earlier processes.
	processes     []process
	heard         time.Duration // the time of the last contact, or when this process last resumed from a suspension
	lastHeartbeat time.Duration
	hearing       wire.Hearing
	link          linkMeter
	report        linkReport // as in its last heartbeat
	steady        bool       // as in its last heartbeat
	upgraded      bool       // its last heartbeat had an epoch
	level         uint64     // the feature level that its binary supports
	capacity      capacity
	// knownOn is the ID of the member's disk that holds a record of this node, or zero until the member has reported
	// that. If wasNew is set, the member had not joined when it wrote the record.
	knownOn diskID
	wasNew  bool
	refused diskID // the member's mismatched disk that was last logged
	runProof
}

// maxProcesses limits how many processes of a member are remembered.
const maxProcesses = 64

// A process of a member, and the sequence number of its latest heartbeat.
type process struct{ id, latest uint64 }

// newHeartbeats returns an actor that does nothing before it is started. Its owner sends it each map
// that is newer than c.Map.
func newHeartbeats(owner actors.Ref, c Config) *heartbeats {
	h := &heartbeats{owner: owner, interval: c.Raft.HeartbeatInterval, timeout: c.Raft.ElectionTimeout, maxLevel: c.MaxLevel, scale: c.Scale}
	h.adopt(c.Map, 0)
	return h
}

// adopt updates the member list from a map. New members get a full timeout, starting now.
func (h *heartbeats) adopt(m ring.Map, now time.Duration) {
	members := make([]member, 0, len(m.Members))
	for _, listed := range m.Members {
		id := actors.NodeID(listed.ID)
		if known := h.member(id); known != nil {
			members = append(members, *known)
		} else if id != h.owner.Node {
			members = append(members, member{id: id, heard: now, hearing: wire.Hearing{Node: id}})
		}
	}
	h.cluster, h.members, h.ahead, h.nextFetch = m, members, nil, 0
	h.positions = make(map[actors.NodeID]int, len(members))
	for i := range members {
		h.positions[members[i].id] = i
	}
}

// Receive handles one message.
func (h *heartbeats) Receive(ctx actors.Context, from actors.Ref, m actors.Message) {
	switch m := m.(type) {
	case actors.Started:
		ctx.Disk().ListLogs()
	case actors.LogsListed:
		h.logsListed(ctx, m)
	case actors.LogOpened:
		if m.Log == disksLog {
			h.disksOpened(ctx, m)
		} else {
			h.runLogOpened(ctx, m)
		}
	case actors.LogSynced:
		if m.Log == disksLog {
			h.noteSynced(ctx, m)
		} else {
			h.runsSynced(ctx, m)
		}
	case Heartbeat:
		h.receive(ctx, from, m)
	case ring.Map:
		h.runs.revised = h.runs.revised || !samePlacement(h.cluster, m)
		h.adopt(m, ctx.Now())
	case mapSeen:
		h.haltWithoutWitnesses(ctx, m.Map)
	case capacity:
		h.setCapacity(ctx, m)
	case Leave: // an operator who stops a node may be about to restore a snapshot of it
		h.runs.revised = true
		if h.started {
			h.writeRevisions(ctx)
		}
	case tick:
		h.tick(ctx)
	case watchReach:
		h.watcher = m.watcher
		h.reportReach(ctx)
	case hearingsRequest:
		ctx.Send(from, h.hearings(ctx.Now()))
	}
}

// logsListed opens the logs of disk IDs and run IDs.
func (h *heartbeats) logsListed(ctx actors.Context, m actors.LogsListed) {
	if m.Err != nil {
		ctx.Halt(fmt.Errorf("node %v: list logs: %w", ctx.Self().Node, m.Err))
		return
	}
	h.logs = m.Logs
	ctx.Disk().OpenLog(disksLog)
	h.openRunLogs(ctx)
}

// startWhenDurable starts sending heartbeats once this node's disk ID and run ID are durable.
func (h *heartbeats) startWhenDurable(ctx actors.Context) {
	if !h.idDurable || !h.runs.durable {
		return
	}
	h.started = true
	if h.disks.joined {
		ctx.Send(h.owner, joined{})
	} else {
		if h.isFounder() {
			ctx.Log().Info("this node has a new disk: it joins once enough other members have recorded the disk ID",
				"disk", fmt.Sprintf("%016x", uint64(h.disks.own)))
		}
		h.tryJoin(ctx)
	}
	h.tick(ctx)
}

// tick sends a heartbeat to each member and detects which members are silent. If this process was itself suspended,
// each member gets a full timeout again.
func (h *heartbeats) tick(ctx actors.Context) {
	now := ctx.Now()
	late := now-h.checked > h.timeout/2
	if late && h.checked > 0 {
		ctx.Mark(markHeartbeatsLate)
	}
	h.noteLoad(ctx)
	h.checked = now
	for i := range h.members {
		m := &h.members[i]
		if late {
			m.heard = now
		}
		if !m.hearing.Silent && now-m.heard >= h.timeout {
			ctx.Mark(markMemberSilent)
			m.hearing.Silent = true
			h.reportReach(ctx)
			h.noteCapacity(ctx, m, Heartbeat{})
			ctx.Send(h.owner, peer.NodeLiveness{Node: m.id, Silent: true})
		}
		h.send(ctx, m.id)
	}
	h.detectFlapping(ctx)
	h.judgeLinks(ctx)
	h.reportDistances(ctx)
	h.fetchMap(ctx)
	h.writeRevisions(ctx)
	h.reportUpgraded(ctx)
	ctx.After(h.interval, tick{})
}

// fetchMap makes the owner fetch the map from a node that has a newer map. The node is chosen at random, since some
// nodes may not hear this node.
func (h *heartbeats) fetchMap(ctx actors.Context) {
	if len(h.ahead) > 0 && ctx.Now() >= h.nextFetch {
		ctx.Send(h.owner, newerMap{At: h.ahead[ctx.Rand()%uint64(len(h.ahead))]})
		h.nextFetch = ctx.Now() + h.timeout/2
	}
	h.ahead = h.ahead[:0]
}

func (h *heartbeats) send(ctx actors.Context, to actors.NodeID) {
	known, m := h.disks.met[to], h.member(to)
	if m == nil {
		m = &member{} // it was removed
	}
	h.sent++
	b := Heartbeat{
		DiskID:    uint64(h.disks.own),
		RunID:     uint64(h.runs.current),
		KnownDisk: uint64(known.id),
		WasNew:    known.wasNew,
		Sequence:  h.sent,
		PastRun:   uint64(cmp.Or(m.remembered, h.runs.previous())),
		KnownRun:  uint64(h.runs.met[to]),
		Full:      h.capacity.MemoryFull || h.capacity.Disk.State != wire.DiskOK,
		Disk:      h.capacity.Disk.State,
	}
	revisions := h.runs.revisions
	b.Revision, b.PastRevision, b.KnownRevision = revisions[runID(b.RunID)], revisions[runID(b.PastRun)], revisions[runID(b.KnownRun)]
	b.DiskCredit, b.DiskSlack, b.Introduction = h.capacity.Disk.Credit, h.capacity.Disk.Slack, h.introduction(m)
	b.DiskReclaiming, b.DiskDeletionsOnly = h.capacity.Disk.Reclaiming, h.capacity.Disk.DeletionsOnly
	b.Clock, b.Quota = ctx.Now(), h.capacity.Quota
	if m.run == b.KnownRun { // otherwise the clock is another process's
		b.Echo = m.link.echo(ctx.Now())
	}
	if h.cluster.Elastic() {
		b.Epoch, b.Deaf, b.Level = h.cluster.Epoch, m.hearing.Silent, h.maxLevel
		b.Steady = h.majority.isSteady(ctx.Now())
		b.links = linkReport{poor: m.link.poor, busy: h.isBusy(m, ctx.Now()), trouble: h.withdrawal.trouble, standing: h.withdrawal.standing}
	}
	ctx.Send(actors.Ref{Node: to, Name: heartbeatsName}, b)
}

// receive handles a heartbeat. It ignores all heartbeats until this node's IDs are durable. The sender may be a member
// that only a newer map names, or one that has yet to learn that it was removed.
func (h *heartbeats) receive(ctx actors.Context, from actors.Ref, b Heartbeat) {
	m, ahead := h.member(from.Node), h.cluster.Elastic() && b.Epoch > h.cluster.Epoch
	switch {
	case from.Node.IsClient() || from.Name != heartbeatsName || !h.started:
		return
	case m == nil && h.cluster.WasRemoved(ring.NodeID(from.Node)):
		if b.Epoch < h.cluster.Epoch {
			h.send(ctx, from.Node)
		}
		return
	case (m != nil || ahead) && b.KnownDisk != 0 && diskID(b.KnownDisk) != h.disks.own:
		h.haltOnOtherDisk(ctx, from.Node, diskID(b.KnownDisk))
		return
	case m == nil && diskID(b.KnownDisk) == h.disks.own && h.runs.lacks(b):
		// The sender joined after this copy was made. Epochs prove nothing, because a copy keeps raising its own epoch.
		ctx.Send(h.owner, outdated{outdatedDirectory(ctx.Self().Node, from.Node, b, h.runs.runs)})
		return
	case ahead && (m == nil || m.unproven != runID(b.RunID)):
		h.ahead = append(h.ahead, from.Node)
	}
	if m == nil || !h.admitsRelease(ctx, m, b) {
		return
	}
	if b.KnownDisk != 0 {
		m.knownOn, m.wasNew = diskID(b.DiskID), b.WasNew
	}
	switch known := h.disks.met[m.id].id; {
	case known == 0 && !h.disks.incomplete:
		h.meet(ctx, m.id, diskID(b.DiskID))
		h.checkRuns(ctx, m, b)
	case known == 0 || known == diskID(b.DiskID):
		if h.checkRuns(ctx, m, b) {
			h.recordContact(ctx, m, b)
		}
		h.tryJoin(ctx)
	default:
		h.refuse(ctx, m, diskID(b.DiskID))
	}
}

// recordContact records that a member is alive. It notifies the owner if the member was silent, or runs as a new
// process.
func (h *heartbeats) recordContact(ctx actors.Context, m *member, b Heartbeat) {
	if !m.isNewer(b) {
		ctx.Mark(markHeartbeatStale)
		return
	}
	m.heard = ctx.Now()
	if m.hearing.Deaf != b.Deaf {
		m.hearing.Deaf = b.Deaf
		h.reportReach(ctx)
	}
	m.upgraded, m.steady, m.report = b.Epoch > 0, b.Steady, b.links
	h.reportUpgraded(ctx)
	h.noteCapacity(ctx, m, b)
	if m.run == b.RunID {
		m.hearing.Count(m.heard-m.lastHeartbeat, h.interval)
		if !b.links.busy && !h.isBusy(m, m.heard) {
			m.link.misses.add(m.heard, m.heard-m.lastHeartbeat, h.interval)
		}
	} else {
		m.link = linkMeter{}
	}
	m.link.receive(b, m.heard, m.hearing.Silent && m.run == b.RunID)
	m.lastHeartbeat = m.heard
	switch {
	case m.hearing.Silent && m.run != 0:
		ctx.Mark(markMemberBack)
	case m.run != 0 && m.run != b.RunID:
		ctx.Mark(markMemberRestarted)
		// The member may have restarted before a refused connection could reveal its end.
		ctx.Send(h.owner, peer.NodeEnded{Node: m.id, Restarted: true})
	}
	if !m.hearing.Silent && m.run == b.RunID {
		return
	}
	m.run = b.RunID
	m.hearing.Silent = false
	h.reportReach(ctx)
	ctx.Send(h.owner, peer.NodeLiveness{Node: m.id})
}

// isNewer reports whether b was sent after every heartbeat of its process that has arrived. Only then does it show that
// the member is alive: a network may repeat a message long after its sender died.
func (m *member) isNewer(b Heartbeat) bool {
	i := slices.IndexFunc(m.processes, func(p process) bool { return p.id == b.RunID })
	if i < 0 {
		m.processes = append(m.processes[max(0, len(m.processes)-maxProcesses+1):], process{b.RunID, b.Sequence})
		return true
	}
	if b.Sequence <= m.processes[i].latest {
		return false
	}
	m.processes[i].latest = b.Sequence
	return true
}

func (h *heartbeats) member(id actors.NodeID) *member {
	i, known := h.positions[id]
	if !known {
		return nil
	}
	return &h.members[i]
}

func (h *heartbeats) hearings(now time.Duration) hearings {
	all := hearings{make([]wire.Hearing, 0, len(h.members)), h.disks.incomplete, h.cluster.Level, h.levelBlocked()}
	for _, m := range h.members {
		_, known := h.disks.met[m.id]
		m.hearing.Forgotten = h.disks.incomplete && !known
		m.hearing.NeverMet = h.neverMet(m.id)
		if !m.hearing.Silent {
			h.describeLink(&m.hearing, &m, now)
		}
		m.hearing.Flapping = m.link.flaps.isFlapping(now) || h.withdrawal.standing == withdrawn // this keeps roles away
		if m.hearing.Broken() {
			m.hearing.LastRoundTrip = m.link.roundTrip()
		}
		all.list = append(all.list, m.hearing)
	}
	return all
}

// AppendTo appends the encoding of b to buf.
func (b Heartbeat) AppendTo(buf []byte) []byte {
	buf = field.AppendNumber(buf, 1, b.DiskID)
	buf = field.AppendNumber(buf, 2, b.RunID)
	buf = field.AppendNumber(buf, 3, b.KnownDisk)
	buf = field.AppendBool(buf, 4, b.WasNew)
	buf = field.AppendNumber(buf, 5, b.Sequence)
	buf = field.AppendNumber(buf, 6, b.PastRun)
	buf = field.AppendNumber(buf, 7, b.KnownRun)
	buf = field.AppendNumber(buf, 8, b.Epoch)
	buf = field.AppendBool(buf, 9, b.Deaf)
	buf = field.AppendNumber(buf, 20, uint64(b.Disk))
	buf = field.AppendNumber(buf, 21, b.DiskCredit)
	buf = field.AppendNumber(buf, 22, b.DiskSlack)
	buf = field.AppendBool(buf, 23, b.DiskReclaiming)
	buf = field.AppendBool(buf, 24, b.DiskDeletionsOnly)
	buf = field.AppendNumber(buf, 15, b.Level)
	buf = field.AppendNumber(buf, 16, b.Revision)
	buf = field.AppendNumber(buf, 17, b.PastRevision)
	buf = field.AppendNumber(buf, 18, b.KnownRevision)
	buf = field.AppendNumber(buf, 30, uint64(b.Clock))
	buf = field.AppendNumber(buf, 31, uint64(b.Echo))
	buf = field.AppendFixed64(buf, 40, b.Quota.Rules)
	buf = field.AppendNumber(buf, 41, uint64(b.Quota.Bytes))
	buf = field.AppendBool(buf, 42, b.Quota.Suffices)
	buf = field.AppendNumber(buf, 43, uint64(b.Quota.WriteBytes))
	buf = field.AppendBool(buf, 50, b.Steady)
	buf = field.AppendBool(buf, 60, b.links.poor)
	buf = field.AppendNumber(buf, 61, b.links.trouble)
	buf = field.AppendNumber(buf, 62, uint64(b.links.standing))
	buf = field.AppendBool(buf, 63, b.links.busy)
	if b.Introduction != "" {
		buf = field.AppendElement(buf, 19, []byte(b.Introduction))
	}
	return field.AppendBool(buf, 10, b.Full)
}

// DecodeHeartbeat is the inverse of [Heartbeat.AppendTo]. A heartbeat without a disk ID, a run ID or a sequence number
// is malformed.
func DecodeHeartbeat(buf []byte) (Heartbeat, error) {
	var b Heartbeat
	d := field.NewReader(buf)
	for d.Next() {
		switch d.Number {
		case 1:
			b.DiskID = d.Uint()
		case 2:
			b.RunID = d.Uint()
		case 3:
			b.KnownDisk = d.Uint()
		case 4:
			b.WasNew = d.Bool()
		case 5:
			b.Sequence = d.Uint()
		case 6:
			b.PastRun = d.Uint()
		case 7:
			b.KnownRun = d.Uint()
		case 8:
			b.Epoch = d.Uint()
		case 9:
			b.Deaf = d.Bool()
		case 10:
			b.Full = d.Bool()
		case 20:
			b.Disk = wire.DiskState(d.Byte())
		case 21:
			b.DiskCredit = d.Uint()
		case 22:
			b.DiskSlack = d.Uint()
		case 23:
			b.DiskReclaiming = d.Bool()
		case 24:
			b.DiskDeletionsOnly = d.Bool()
		case 15:
			b.Level = d.Uint()
		case 16:
			b.Revision = d.Uint()
		case 17:
			b.PastRevision = d.Uint()
		case 18:
			b.KnownRevision = d.Uint()
		case 19:
			b.Introduction = string(d.Bytes())
		case 40:
			b.Quota.Rules = d.Fixed64()
		case 41:
			b.Quota.Bytes = int(min(d.Uint(), math.MaxInt))
		case 42:
			b.Quota.Suffices = d.Bool()
		case 43:
			b.Quota.WriteBytes = int(min(d.Uint(), math.MaxInt))
		case 50:
			b.Steady = d.Bool()
		case 60:
			b.links.poor = d.Bool()
		case 61:
			b.links.trouble = d.Uint()
		case 62:
			b.links.standing = standing(d.Byte())
		case 63:
			b.links.busy = d.Bool()
		case 30:
			b.Clock = time.Duration(min(d.Uint(), math.MaxInt64))
		case 31:
			b.Echo = time.Duration(min(d.Uint(), math.MaxInt64))
		}
	}
	d.Check(b.DiskID != 0 && b.RunID != 0 && b.Sequence != 0)
	return b, d.Err("heartbeat")
}

func randomID(ctx actors.Context) uint64 { return max(ctx.Rand(), 1) }

// assert panics if an invariant does not hold.
func assert(ok bool, format string, args ...any) {
	if !ok {
		panic("node: " + fmt.Sprintf(format, args...))
	}
}
