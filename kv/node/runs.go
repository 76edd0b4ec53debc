package node

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft/field"
	"github.com/understudy-kv/understudy/ring"
)

// A runID is the random ID of one process of a node. The process appends the ID to the IDs of earlier processes on its
// disk before it sends the ID to other nodes. So a disk can prove which runs it has been through, and an older copy of
// the disk cannot name the later runs. Zero means none.
type runID uint64

// A runHistory holds the runs that a node remembers, and the logs that store them.
type runHistory struct {
	runs
	current runID // the current run
	durable bool  // the current run is durable
	revised bool  // the revision of the current run has to be raised and written
	// inheriting reports that the runs which other members have introduced are not durable yet.
	inheriting bool
	// old holds the logs found at startup, until one of them is continued or a new log has replaced them.
	old      []runLog
	log      string       // the log that is appended to
	unsynced [][]nodeRuns // records in that log that are not known to be durable, in order
	syncs    uint64       // number of syncs requested
}

// A runProof is the state of the check, between this node and a member, that both run on the
// newest version of their disks.
type runProof struct {
	// remembered is the run of this node that the member reports having met last. Zero means that it has reported none.
	remembered runID
	// pending is a run of the member that is being recorded.
	pending runID
	// revision is the newest revision that the member has reported for its run revisionOf.
	revision   uint64
	revisionOf runID
	// unproven is a run of the member that has yet to prove that the member's disk contains the run that this node met
	// last. since is when that run was first challenged, and warned is set once an error has been logged.
	unproven runID
	since    time.Duration
	warned   bool
	// stranger reports that the member had recorded no run of this node when it sent its last heartbeat.
	stranger bool
	// introduced holds the runs that the member has recorded of others, while this node waits for a second witness.
	introduced []nodeRuns
}

// openRunLogs opens the logs of runs.
func (h *heartbeats) openRunLogs(ctx actors.Context) {
	h.runs.old = runLogsIn(h.logs)
	for _, g := range h.runs.old {
		ctx.Disk().OpenLog(g.name())
	}
	if len(h.runs.old) == 0 {
		h.beginRun(ctx)
	}
}

// runLogOpened handles an opened log of runs. For a log that existed at startup, it keeps the records. For the new log
// that replaces those logs, it writes all known runs.
func (h *heartbeats) runLogOpened(ctx actors.Context, m actors.LogOpened) {
	if m.Err != nil && !errors.Is(m.Err, actors.ErrCorrupt) {
		ctx.Halt(fmt.Errorf("node %v: open log %s: %w", ctx.Self().Node, m.Log, m.Err))
		return
	}
	at := slices.IndexFunc(h.runs.old, func(g runLog) bool { return g.name() == m.Log })
	if at < 0 {
		h.writeRuns(ctx, h.runs.all(ctx.Self().Node), 2)
		return
	}
	g := &h.runs.old[at]
	g.opened, g.records, g.damaged = true, m.Records, m.Err != nil
	if g.damaged {
		ctx.Log().Error("a log of run IDs is damaged: replacing it with its readable part", "log", m.Log, "error", m.Err)
	}
	if !slices.ContainsFunc(h.runs.old, func(g runLog) bool { return !g.opened }) {
		h.beginRun(ctx)
	}
}

// beginRun generates this run's ID and writes it to the log. It starts a new log if there is none, or if the old log is
// damaged or long.
func (h *heartbeats) beginRun(ctx actors.Context) {
	self, history := ctx.Self().Node, &h.runs
	var err error
	if history.runs, err = loadRuns(self, history.old); err != nil {
		ctx.Halt(fmt.Errorf("node %v: %w", self, err))
		return
	}
	maps.DeleteFunc(history.met, func(id actors.NodeID, _ runID) bool { return h.cluster.WasRemoved(ring.NodeID(id)) })
	history.current = runID(randomID(ctx))
	history.add(self, []nodeRuns{history.of(self, history.current)})
	if len(history.old) == 1 && !history.old[0].damaged && len(history.old[0].records) < h.scale.Count(maxRunRecords) {
		history.log, history.old = history.old[0].name(), nil
		h.writeRuns(ctx, history.latest(self), 2)
		return
	}
	next := runLog{number: 1}
	if len(history.old) > 0 {
		next.number += history.old[len(history.old)-1].number
	}
	history.log = next.name()
	ctx.Disk().OpenLog(history.log)
}

// writeRuns appends a record the given number of times. It takes effect in runsSynced.
func (h *heartbeats) writeRuns(ctx actors.Context, record []nodeRuns, times int) {
	history := &h.runs
	b := encodeRuns(record)
	for range times {
		ctx.Disk().AppendLog(history.log, b)
	}
	history.syncs++
	ctx.Disk().SyncLog(history.log, history.syncs)
	history.unsynced = append(history.unsynced, record)
}

// runsSynced applies the oldest pending record, which has just become durable.
func (h *heartbeats) runsSynced(ctx actors.Context, m actors.LogSynced) {
	self, history := ctx.Self().Node, &h.runs
	if m.Err != nil {
		ctx.Halt(fmt.Errorf("node %v: sync log %s: %w", self, m.Log, m.Err))
		return
	}
	record := history.unsynced[0]
	history.unsynced = history.unsynced[1:]
	if !history.durable {
		history.durable = true
		for _, g := range history.old {
			ctx.Disk().RemoveLog(g.name())
		}
		history.old = nil
		h.startWhenDurable(ctx)
		return
	}
	history.add(self, record)
	if history.inheriting {
		history.inheriting = false
		for _, of := range record {
			h.send(ctx, of.Node)
		}
		return
	}
	of := record[0].Node
	if m := h.member(of); m != nil {
		m.pending = 0
		h.send(ctx, of)
	}
}

// samePlacement reports whether two maps have the same members and owners.
func samePlacement(a, b ring.Map) bool {
	return a.NextID == b.NextID && len(a.Members) == len(b.Members) &&
		ring.SameNodes(a.DirectoryOwners, b.DirectoryOwners) && slices.EqualFunc(a.Owners, b.Owners, ring.SameNodes)
}

// writeRevisions writes the revisions that have risen, of this node and of members, as one record. Before feature level
// 4 there are no revisions, because a node may be rolled back to a release that cannot prove them.
func (h *heartbeats) writeRevisions(ctx actors.Context) {
	history := &h.runs
	if len(history.unsynced) > 0 || h.cluster.Level < store.LargeLevel {
		return
	}
	var record []nodeRuns
	for i := range h.members {
		m := &h.members[i]
		if met := history.met[m.id]; met == m.revisionOf && m.revision > history.revisions[met] {
			record = append(record, nodeRuns{m.id, []runID{met}, []uint64{m.revision}})
		}
	}
	if !history.revised && len(record) == 0 {
		return
	}
	own := history.revisions[history.current]
	if history.revised {
		own, history.revised = own+1, false
	}
	h.writeRuns(ctx, slices.Insert(record, 0, nodeRuns{ctx.Self().Node, []runID{history.current}, []uint64{own}}), 2)
}

// checkRuns reports whether the histories of this node and of a member are consistent: the member's disk has been
// through the run that this node met last, and the member has recorded this node's current run. Until then its
// heartbeats do not count and nothing is sent to its replicas. So every node that has received a vote or an
// acknowledgement from a run remembers that run.
func (h *heartbeats) checkRuns(ctx actors.Context, m *member, b Heartbeat) bool {
	if b.PastRun == 0 {
		return true // the member's release keeps no run IDs
	}
	m.stranger = b.KnownRun == 0
	if h.runs.inheriting {
		return false
	}
	if h.needsIntroductions() {
		h.receiveIntroduction(ctx, m, b)
		return false
	}
	accepted := h.acceptRun(ctx, m, b)
	if run := runID(b.RunID); accepted && (run != m.revisionOf || b.Revision > m.revision) {
		m.revision, m.revisionOf = b.Revision, run
	}
	switch known := runID(b.KnownRun); {
	case known == h.runs.current:
		return accepted && m.pending == 0
	case known == 0:
	case !h.runs.lacks(b):
		if m.remembered != known {
			m.remembered = known
			h.send(ctx, m.id)
		}
	case accepted: // otherwise the member may itself be outdated
		ctx.Send(h.owner, outdated{outdatedDirectory(ctx.Self().Node, m.id, b, h.runs.runs)})
	}
	return false
}

// acceptRun reports whether the sender of b has proven that its disk has been through the run that was met last. A new
// run is then recorded. Any other run is challenged.
func (h *heartbeats) acceptRun(ctx actors.Context, m *member, b Heartbeat) bool {
	met, sender := h.runs.met[m.id], runID(b.RunID)
	switch {
	case met == sender || m.pending == sender:
	case m.pending != 0:
		return false // one record at a time
	case met == 0 || (met == runID(b.PastRun) && b.PastRevision >= h.runs.revisions[met]):
		m.pending = sender
		h.writeRuns(ctx, []nodeRuns{h.runs.of(m.id, sender)}, 1)
	default:
		h.challenge(ctx, m, sender)
		return false
	}
	m.unproven = 0
	return true
}

// challenge sends a member the run that this node remembers for it, so that the member either proves that its disk has
// been through that run or halts. It does so only once for each run, since the member may challenge this node as well.
// It logs an error if the member has done neither after a timeout.
func (h *heartbeats) challenge(ctx actors.Context, m *member, run runID) {
	if m.unproven != run {
		m.unproven, m.since, m.warned = run, ctx.Now(), false
		h.send(ctx, m.id)
		return
	}
	if m.warned || ctx.Now()-m.since < h.timeout {
		return
	}
	m.warned = true
	ctx.Log().Error("refused a node that runs on an older or diverged copy of its data directory: stop it, and start it with the directory "+
		"that it used most recently", "node", m.id)
}

// outdatedDirectory returns the error with which a node halts when another node has met it in a state that its disk
// lacks.
func outdatedDirectory(self, other actors.NodeID, b Heartbeat, known runs) error {
	return fmt.Errorf("node %v: its data directory is an older copy: node %v has seen a later run of this node (%016x.%d) than the last "+
		"run recorded here (%016x.%d). This directory lacks the node's later votes and writes, so using it could lose "+
		"acknowledged writes. Start the node with the directory that it used most recently, or leave it stopped. See "+
		"docs/operate/troubleshooting.md#older-copy",
		self, other, b.KnownRun, b.KnownRevision, uint64(known.previous()), known.revisions[known.previous()])
}

// runs are the processes that a node must remember: its own, and the last one that it has met of
// each member.
type runs struct {
	own   []runID // in order; the last is the newest
	known map[runID]bool
	met   map[actors.NodeID]runID
	// revisions counts for each of these runs how often the run has seen members or owners change, or has begun to shut
	// down. That exposes a copy which was made during the run, and therefore has the same run ID.
	revisions map[runID]uint64
}

const (
	// runLogPrefix begins the name of each log of [runs]. A number follows: a new log replaces one
	// that is long or damaged.
	runLogPrefix = "lives-"
	// maxRunRecords is how many records a log of runs has before a new log replaces it at the next
	// start.
	maxRunRecords = 1000
	// maxPastRuns is how many runs of its own a node remembers. A member whose last contact was
	// with an earlier run refuses this node.
	maxPastRuns = 1 << 16
	// repeatedRuns is how many earlier runs the record of a new run repeats. So losing one record loses no run. The
	// newest record is written twice.
	repeatedRuns = 8
)

func newRuns() runs {
	return runs{known: map[runID]bool{}, met: map[actors.NodeID]runID{}, revisions: map[runID]uint64{}}
}

// nodeRuns are a part of a record: the runs of a node, in order. Unless the node wrote the record
// itself, only the last one counts.
type nodeRuns struct {
	Node actors.NodeID
	Runs []runID
	// Revisions has one entry for each run, or is empty if all are zero.
	Revisions []uint64
}

// lacks reports whether the sender of b has met this node in a run, or a revision, that is not on this disk.
func (l *runs) lacks(b Heartbeat) bool {
	run := runID(b.KnownRun)
	return run != 0 && (!l.known[run] || b.KnownRevision > l.revisions[run])
}

// of returns some runs of a node with their revisions.
func (l *runs) of(node actors.NodeID, ids ...runID) nodeRuns {
	part := nodeRuns{Node: node, Runs: ids}
	if slices.ContainsFunc(ids, func(id runID) bool { return l.revisions[id] > 0 }) {
		for _, id := range ids {
			part.Revisions = append(part.Revisions, l.revisions[id])
		}
	}
	return part
}

// previous returns the run before the current run, or the current run if it is the first.
func (l *runs) previous() runID { return l.own[max(0, len(l.own)-2)] }

// add adds the runs of a record. It skips runs that it already knows.
func (l *runs) add(self actors.NodeID, record []nodeRuns) {
	for _, of := range record {
		for i, revision := range of.Revisions {
			l.revisions[of.Runs[i]] = max(l.revisions[of.Runs[i]], revision)
		}
		if of.Node != self {
			l.met[of.Node] = of.Runs[len(of.Runs)-1]
			continue
		}
		for _, one := range of.Runs {
			if !l.known[one] {
				l.own, l.known[one] = append(l.own, one), true
			}
		}
	}
}

// latest returns the record of this node's newest run.
func (l *runs) latest(self actors.NodeID) []nodeRuns {
	return []nodeRuns{l.of(self, l.own[max(0, len(l.own)-1-repeatedRuns):]...)}
}

// all returns a record of all runs that l holds.
func (l *runs) all(self actors.NodeID) []nodeRuns {
	record := []nodeRuns{l.of(self, l.own[max(0, len(l.own)-maxPastRuns):]...)}
	for _, n := range slices.Sorted(maps.Keys(l.met)) { // any order: sorted
		record = append(record, l.of(n, l.met[n]))
	}
	return record
}

// encodeRuns encodes a record.
func encodeRuns(record []nodeRuns) (b []byte) {
	for _, of := range record {
		var names []byte
		for _, one := range of.Runs {
			names = protowire.AppendVarint(names, uint64(one))
		}
		element := field.AppendNumber(nil, 1, uint64(of.Node))
		b = field.AppendElement(b, 1, field.AppendUints(field.AppendElement(element, 2, names), 3, of.Revisions))
	}
	return b
}

// decodeRuns is the inverse of encodeRuns. It rejects runs without a node, and a node without runs.
func decodeRuns(b []byte) (record []nodeRuns, err error) {
	d := field.NewReader(b)
	for d.Next() {
		if d.Number == 1 {
			d.Check(len(record) <= ring.MaxMembers)
			of, err := decodeNodeRuns(d.Bytes())
			d.Check(err == nil)
			record = append(record, of)
		}
	}
	d.Check(len(record) > 0)
	return record, d.Err("run record")
}

func decodeNodeRuns(b []byte) (of nodeRuns, err error) {
	d := field.NewReader(b)
	for d.Next() {
		switch d.Number {
		case 1:
			of.Node = actors.NodeID(d.Uint())
		case 2:
			for _, one := range d.Uints(maxPastRuns) {
				of.Runs = append(of.Runs, runID(one))
			}
		case 3:
			of.Revisions = d.Uints(maxPastRuns)
		}
	}
	d.Check(of.Node != 0 && len(of.Runs) > 0 && !slices.Contains(of.Runs, 0))
	d.Check(len(of.Revisions) == 0 || len(of.Revisions) == len(of.Runs))
	return of, d.Err("run history")
}

// A runLog is a log of runs, as it was found at the start.
type runLog struct {
	number  int
	opened  bool
	damaged bool
	records [][]byte
}

func (g runLog) name() string { return runLogPrefix + strconv.Itoa(g.number) }

// runLogsIn returns the logs of runs among all logs, the oldest first.
func runLogsIn(logs []string) (found []runLog) {
	for _, log := range logs {
		if digits, is := strings.CutPrefix(log, runLogPrefix); is {
			if n, err := strconv.Atoi(digits); err == nil && n > 0 {
				found = append(found, runLog{number: n})
			}
		}
	}
	slices.SortFunc(found, func(a, b runLog) int { return a.number - b.number })
	return found
}

// loadRuns returns the runs in all logs. There are several logs if a crash happened before the older logs were removed;
// then the newest may be empty.
func loadRuns(self actors.NodeID, all []runLog) (runs, error) {
	l := newRuns()
	for _, g := range all {
		for i, b := range g.records {
			record, err := decodeRuns(b)
			if err != nil {
				return runs{}, fmt.Errorf("record %d of log %s: %w", i+1, g.name(), err)
			}
			l.add(self, record)
		}
	}
	return l, nil
}
