package status

import (
	"slices"

	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// A Forecast describes a cluster before and after a change of its members or settings.
type Forecast struct {
	Before Outlook `json:"before"`
	After  Outlook `json:"after"`
}

// An Outlook is one side of a [Forecast].
type Outlook struct {
	// Zones counts the zones that have an active member that is not dead.
	Zones     int      `json:"zones"`
	Directory []uint64 `json:"directory"`
	// Memory has an entry for each node that answers.
	Memory   map[uint64]Memory `json:"memory"`
	Survival Survival          `json:"survival"`
}

// Forecast compares the cluster with its state once all moves toward the target placement of next are complete. It returns nil if
// next has no target placement.
func (v View) Forecast(next ring.Map) *Forecast {
	moving := v.WithMap(next)
	if moving.NoGoal != nil {
		return nil
	}
	return &Forecast{Before: v.outlook(), After: moving.Balanced().atGoal().outlook()}
}

// Warnings returns the notes about the losses that would stop the cluster after the change, unless it is already as vulnerable.
func (f Forecast) Warnings() []string {
	stops := func(l Loss) bool { return !l.Survives }
	before, after := f.Before.Survival, f.After.Survival
	needsNode := slices.ContainsFunc(after.Nodes, stops) && !slices.ContainsFunc(before.Nodes, stops)
	needsZone := slices.ContainsFunc(after.Zones, stops) && !slices.ContainsFunc(before.Zones, stops)
	if !needsNode && !needsZone {
		return nil
	}
	return after.outageNotes
}

func (v View) outlook() Outlook {
	zones, _ := v.activeZones()
	o := Outlook{Zones: len(zones), Directory: v.DirectoryOwners, Memory: map[uint64]Memory{}, Survival: v.Survival()}
	for _, m := range v.Members {
		if answer, answered := v.Answers[m.ID]; answered {
			o.Memory[m.ID] = newMemory(answer)
		}
	}
	return o
}

// atGoal returns the view that the nodes would report at the target placement. Replicas that stay keep their faults.
func (v View) atGoal() View {
	goal := v.Goal
	goal.Members = slices.DeleteFunc(slices.Clone(goal.Members), func(m ring.Member) bool { return m.State == ring.Removing })
	replicas := map[ring.NodeID][]message.Status{}
	for p, owners := range goal.Owners {
		for _, id := range owners {
			replicas[id] = append(replicas[id], v.futureReplica(id, p))
		}
	}
	after := View{Map: goal, Goal: goal, Answers: map[ring.NodeID]wire.NodeStatus{}, lagging: v.lagging}
	diskPerByte := v.diskPerByte()
	for _, m := range goal.Members {
		s, answered := v.Answers[m.ID]
		if !answered {
			continue
		}
		space := s.Disk.Room + diskNeed(s, diskPerByte)
		s.Replicas, s.Directory = replicas[m.ID], message.Status{}
		if goal.Owns(m.ID, ring.Directory) {
			s.Directory = v.futureReplica(m.ID, ring.Directory)
		}
		s.Disk.Data = uint64(diskPerByte * float64(s.DataBytes()))
		s.Disk.Room = space - min(space, diskNeed(s, diskPerByte))
		after.Answers[m.ID] = s
	}
	return after
}

// futureReplica returns an owner's present replica of the group p. Any other node gets an intact copy of the largest replica.
func (v View) futureReplica(id ring.NodeID, p int) message.Status {
	if r, started := v.Answers[id].Replica(p); started && v.Owns(id, p) {
		return r
	}
	copied := message.Status{Group: wire.Group(p)}
	for _, holder := range v.Holders(p) {
		if r, _ := v.Answers[holder].Replica(p); r.Summary.MemoryBytes > copied.Summary.MemoryBytes {
			copied.Summary = r.Summary
		}
	}
	return copied
}

// diskPerByte returns the length of the cluster's snapshots for each byte of data in memory.
func (v View) diskPerByte() float64 {
	var disk, memory uint64
	for _, m := range v.Members {
		disk += v.Answers[m.ID].Disk.Data
		memory += v.Answers[m.ID].DataBytes()
	}
	return float64(disk) / float64(max(memory, 1))
}

// diskNeed estimates the disk space of a node's replicas. The largest counts twice, because its next snapshot needs space too.
func diskNeed(s wire.NodeStatus, diskPerByte float64) uint64 {
	var largest uint64
	for _, r := range s.Replicas {
		largest = max(largest, r.Summary.MemoryBytes)
	}
	return uint64(diskPerByte * float64(s.DataBytes()+largest))
}
