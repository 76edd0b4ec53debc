package node

import (
	"errors"
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft/field"
	"github.com/understudy-kv/understudy/raft/journal"
	"github.com/understudy-kv/understudy/ring"
)

// disksLog is the log in which a node keeps its [disks]. Once it is corrupt, it is never written again.
const disksLog = "births"

// A diskID is the random number that a disk is given when it is first used. An empty disk that replaces a lost disk
// gets a different ID. Zero means none.
type diskID uint64

// disks holds the disk IDs that a node must remember: its own, and the IDs of the members that it has met.
type disks struct {
	own diskID
	// joined reports that enough members have recorded this disk's ID, so they will refuse a replacement if the disk is
	// lost. Until then the node is new.
	joined bool
	met    map[actors.NodeID]knownDisk
	// incomplete reports that records were lost. The log is then never written again, and no further member is
	// recorded, because a member that seems new may have been known with another disk.
	incomplete bool
	// joinedLevel is the feature level of the binary with which this node joined. Zero: an older release.
	joinedLevel uint64
}

// errNoDiskID means that this disk's ID is lost.
var errNoDiskID = errors.New("cannot read the ID of this disk")

// ErrNoWitnesses is wrapped by the error with which an initial member halts when it can never be admitted.
var ErrNoWitnesses = errors.New("too few initial members remain to confirm that it has not used a different disk before")

// A knownDisk is the disk of a member that this node has met.
type knownDisk struct {
	id diskID
	// wasNew reports that this node had not joined when it met the member.
	wasNew bool
}

// A diskNote is one record of the log, which holds the ID of Node's disk. The first record, and the record with Joined
// set, describe this node itself.
type diskNote struct {
	Node   actors.NodeID
	ID     diskID
	WasNew bool
	Joined bool
	Level  uint64 // with Joined: the feature level of the binary
}

// disksOpened loads the records about disks, and assigns an ID to an empty disk.
func (h *heartbeats) disksOpened(ctx actors.Context, m actors.LogOpened) {
	err := m.Err
	switch {
	case err == nil:
		h.disks, err = loadDisks(ctx.Self().Node, m.Records)
	case errors.Is(err, actors.ErrCorrupt):
		err = h.salvage(ctx, m)
	}
	switch {
	case err != nil:
		ctx.Halt(fmt.Errorf("node %v: open log %s: %w", ctx.Self().Node, disksLog, err))
	case h.disks.own == 0:
		h.writeNote(ctx, diskNote{Node: ctx.Self().Node, ID: diskID(randomID(ctx))})
	default:
		if h.disks.incomplete && !h.disks.joined {
			// The Joined record may be lost. A node creates its journal and adopts maps only after it has joined.
			h.disks.joined = journal.Exists(h.logs) || h.cluster.Bootstrapped()
		}
		h.idDurable = true
		h.startWhenDurable(ctx)
	}
}

// salvage reads what is left of a damaged log. It fails if this disk's ID is lost.
func (h *heartbeats) salvage(ctx actors.Context, m actors.LogOpened) error {
	var err error
	if h.disks, err = salvageDisks(ctx.Self().Node, m.Records); err != nil {
		return fmt.Errorf("%w; %w", m.Err, err)
	}
	ctx.Log().Error("the log of disk IDs is damaged: this node continues with the readable part, and cannot confirm the disks of members "+
		"that are missing from it", "log", disksLog, "known", len(h.disks.met), "error", m.Err)
	return nil
}

// meet records the disk of a member that this node has never met, and answers once the record is durable.
func (h *heartbeats) meet(ctx actors.Context, id actors.NodeID, b diskID) {
	if !h.isNoting(id) {
		h.writeNote(ctx, diskNote{Node: id, ID: b, WasNew: !h.disks.joined})
	}
}

// refuse handles a member that has restarted with a different disk. It sends a heartbeat with the disk ID that this
// node remembers, which makes the member halt. The member's heartbeats do not count as contact.
func (h *heartbeats) refuse(ctx actors.Context, m *member, b diskID) {
	h.send(ctx, m.id)
	if m.refused == b {
		return
	}
	m.refused = b
	ctx.Log().Error("refused a node that restarted with a different disk: stop it, and start it only with its original data directory", "node", m.id, "disk", fmt.Sprintf("%016x", uint64(b)),
		"remembered", fmt.Sprintf("%016x", uint64(h.disks.met[m.id].id)))
}

// haltOnOtherDisk halts this node because another node knows it with a different disk. If this node is the only initial
// member, it has already created the cluster a second time, without waiting for any other node. It must then record on
// its disk that it is outdated, or it would serve again after a restart.
func (h *heartbeats) haltOnOtherDisk(ctx actors.Context, other actors.NodeID, remembered diskID) {
	reason := otherDisk(ctx.Self().Node, other, remembered, h.disks.own)
	if len(h.members) == 0 {
		ctx.Send(h.owner, outdated{reason})
	} else {
		ctx.Halt(reason)
	}
}

// otherDisk returns the error with which a node halts when another member knows it with a different disk.
func otherDisk(self, other actors.NodeID, remembered, own diskID) error {
	return fmt.Errorf("node %v: node %v knows this node by a different disk (disk ID %016x, but this disk is %016x). A node that lost its "+
		"disk has lost its votes and acknowledged writes, so it cannot rejoin under the same ID. Start it with its original "+
		"data directory, or as a new node with an empty directory and --join instead of --node and --members. See "+
		"docs/operate/troubleshooting.md#lost-disk",
		self, other, uint64(remembered), uint64(own))
}

// tryJoin lets a new node join once enough other members have recorded its disk ID, and it has recorded theirs. More
// than half of the others are always enough: if this disk replaced a disk that had joined, at least one of them would
// remember the old disk. Half of the others are enough if all of them were new when they met this node, because then a
// majority of the members is new, and so is the cluster. Each record is durable before it counts, so the other nodes of
// that majority join in the same way, in any order.
//
// This rule applies to initial members and counts only initial members, because later nodes may never have met the old
// disk. A node whose ID was assigned by the directory group joins immediately, since no other disk can have had that
// ID.
func (h *heartbeats) tryJoin(ctx actors.Context) {
	self := ctx.Self().Node
	if h.disks.joined || h.isNoting(self) {
		return
	}
	noted, bothNew := 0, 0
	for _, m := range h.members {
		if known := h.disks.met[m.id].id; known == 0 || known != m.knownOn {
			continue
		}
		noted++
		if m.wasNew {
			bothNew++
		}
	}
	switch {
	case h.isFounder() && h.cluster.Bootstrapped():
		ctx.Halt(fmt.Errorf("node %v created the cluster, but this disk has never been part of it: delete the data directory, and start it "+
			"as a new node with --join", self))
	case h.isFounder() && !h.enoughWitnesses(noted, bothNew):
	case h.disks.incomplete: // this log is never written again; the journal's existence will show that the node joined
		h.disks.joined = true
		ctx.Send(h.owner, joined{})
	default:
		h.writeNote(ctx, diskNote{Node: self, ID: h.disks.own, Joined: true, Level: h.ownLevel()})
	}
}

// enoughWitnesses applies the rule of [heartbeats.tryJoin] to the number of other initial members that have recorded
// this disk, and the number of them that were new at the time.
func (h *heartbeats) enoughWitnesses(noted, bothNew int) bool {
	return 2*noted > len(h.members) || 2*bothNew >= len(h.members)
}

// haltWithoutWitnesses halts an initial member that would wait forever, because the map shows that the members it
// needs were removed. The remaining members cannot admit it instead: an earlier disk of this node may have voted
// and acknowledged writes with only the removed members.
func (h *heartbeats) haltWithoutWitnesses(ctx actors.Context, newer ring.Map) {
	self := ctx.Self().Node
	if !h.idDurable { // the log may yet show that this node has joined; otherwise the map is fetched again
		return
	}
	if !h.isFounder() || h.disks.joined || h.isNoting(self) {
		return
	}
	noted, bothNew := 0, 0 // the highest counts that are still possible
	for _, m := range h.members {
		if m.knownOn == 0 && newer.WasRemoved(ring.NodeID(m.id)) {
			continue
		}
		noted++
		if m.knownOn == 0 || m.wasNew {
			bothNew++
		}
	}
	if !h.enoughWitnesses(noted, bothNew) {
		ctx.Halt(fmt.Errorf("node %v cannot join under this ID: %w. If it has run before, start it with its original data directory. "+
			"Otherwise start it as a new node, with an empty directory and --join instead of --node and --members. See "+
			"docs/operate/troubleshooting.md#lost-disk", self, ErrNoWitnesses))
	}
}

// isFounder reports whether this node is a member of the first map.
func (h *heartbeats) isFounder() bool {
	self, _ := h.cluster.Member(ring.NodeID(h.owner.Node))
	return self.Nonce == 0
}

// writeNote appends a record to the log of disk IDs. It takes effect in noteSynced.
func (h *heartbeats) writeNote(ctx actors.Context, n diskNote) {
	ctx.Disk().AppendLog(disksLog, n.appendTo(nil))
	h.syncs++
	ctx.Disk().SyncLog(disksLog, h.syncs)
	h.unsynced = append(h.unsynced, n)
}

// noteSynced applies the oldest pending record, which has just become durable.
func (h *heartbeats) noteSynced(ctx actors.Context, m actors.LogSynced) {
	self := ctx.Self().Node
	if m.Err != nil {
		ctx.Halt(fmt.Errorf("node %v: sync log %s: %w", self, disksLog, m.Err))
		return
	}
	n := h.unsynced[0]
	h.unsynced = h.unsynced[1:]
	err := h.disks.add(self, n)
	assert(err == nil, "node %v: %v", self, err)
	switch {
	case n.Joined:
		ctx.Send(h.owner, joined{})
	case n.Node == self:
		h.idDurable = true
		h.startWhenDurable(ctx)
	default:
		h.send(ctx, n.Node)
		h.tryJoin(ctx)
	}
}

func (h *heartbeats) isNoting(id actors.NodeID) bool {
	return slices.ContainsFunc(h.unsynced, func(n diskNote) bool { return n.Node == id })
}

// loadDisks rebuilds the known disks from the records in the log of node self.
func loadDisks(self actors.NodeID, records [][]byte) (disks, error) {
	b := disks{met: map[actors.NodeID]knownDisk{}}
	for i, record := range records {
		n, err := decodeDiskNote(record)
		if err == nil {
			err = b.add(self, n)
		}
		if err != nil {
			return disks{}, fmt.Errorf("record %d: %w", i+1, err)
		}
	}
	return b, nil
}

// salvageDisks rebuilds the known disks from the readable records of a damaged log. A node writes its own disk ID
// twice, the second time when it joins. One of these two records must be readable.
func salvageDisks(self actors.NodeID, records [][]byte) (disks, error) {
	b := disks{met: map[actors.NodeID]knownDisk{}, incomplete: true}
	notes := make([]diskNote, len(records))
	for i, record := range records {
		var err error
		if notes[i], err = decodeDiskNote(record); err != nil {
			return disks{}, fmt.Errorf("readable record %d: %w", i+1, err)
		}
		if notes[i].Node == self {
			b.own = notes[i].ID
		}
	}
	if b.own == 0 {
		return disks{}, errNoDiskID
	}
	for _, n := range notes {
		if n == (diskNote{Node: self, ID: b.own}) {
			continue
		}
		if err := b.add(self, n); err != nil {
			return disks{}, err
		}
	}
	return b, nil
}

// add applies a durable record. A record never contradicts an earlier record.
func (b *disks) add(self actors.NodeID, n diskNote) error {
	_, known := b.met[n.Node]
	switch {
	case n.Node != self && b.own != 0 && !known && !n.Joined:
		b.met[n.Node] = knownDisk{n.ID, n.WasNew}
	case n.Node == self && b.own == 0 && !n.Joined:
		b.own = n.ID
	case n.Node == self && b.own == n.ID && n.Joined:
		b.joined, b.joinedLevel = true, n.Level
	default:
		return fmt.Errorf("%w: disk record %+v is inconsistent with earlier records", ErrMalformed, n)
	}
	return nil
}

// appendTo appends the record to b.
func (n diskNote) appendTo(b []byte) []byte {
	b = field.AppendNumber(b, 1, uint64(n.Node))
	b = field.AppendNumber(b, 2, uint64(n.ID))
	b = field.AppendBool(b, 3, n.WasNew)
	b = field.AppendNumber(b, 9, n.Level)
	return field.AppendBool(b, 4, n.Joined)
}

// decodeDiskNote is the inverse of appendTo. It rejects a record without a node or a disk ID.
func decodeDiskNote(b []byte) (diskNote, error) {
	var n diskNote
	d := field.NewReader(b)
	for d.Next() {
		switch d.Number {
		case 1:
			n.Node = actors.NodeID(d.Uint())
		case 2:
			n.ID = diskID(d.Uint())
		case 3:
			n.WasNew = d.Bool()
		case 4:
			n.Joined = d.Bool()
		case 9:
			n.Level = d.Uint()
		}
	}
	d.Check(n.Node != 0 && n.ID != 0)
	return n, d.Err("disk record")
}
