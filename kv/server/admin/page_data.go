package admin

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/server/status"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/waits"
	"github.com/understudy-kv/understudy/ring"
)

// pageData is what the status page shows. Only the scripts in page/ read it, and they describe the same types.
type pageData struct {
	Name       string          `json:"name"`
	Self       ring.NodeID     `json:"self"`
	At         int64           `json:"at"`         // in milliseconds of Unix time
	LastBackup uint64          `json:"lastBackup"` // in seconds of Unix time, or zero
	Level      uint64          `json:"level"`
	Warnings   []string        `json:"warnings,omitempty"`
	Slow       []string        `json:"slow,omitempty"` // the notes about waits
	Notes      []string        `json:"notes,omitempty"`
	Nodes      []pageNode      `json:"nodes"`
	Partitions []pagePartition `json:"partitions"`
	Directory  *pagePartition  `json:"directory,omitempty"`
	Master     ring.NodeID     `json:"master,omitempty"`
	Eviction   string          `json:"eviction,omitempty"` // the policy, if there is one
	Archive    *status.Archive `json:"archive,omitempty"`
	Links      []pageLink      `json:"links"`
	Reasons    []pageReason    `json:"reasons"`
}

type pageReason struct {
	Name   string `json:"name"`
	Layer  string `json:"layer"`
	Awaits string `json:"awaits"`
	Remedy string `json:"remedy"`
}

// A pageReading holds counters that were read at the same time.
type pageReading struct {
	At       float64                `json:"at"` // in seconds of uptime
	Counters map[string]pageCounter `json:"counters"`
}

type pageCounter struct {
	Count   uint64  `json:"count"`
	Seconds float64 `json:"seconds"`
}

type pageLink struct {
	From      ring.NodeID      `json:"from"`
	To        ring.NodeID      `json:"to"`
	State     status.LinkState `json:"state"`
	RoundTrip status.Seconds   `json:"roundTrip,omitempty"`
	Faulty    bool             `json:"faulty,omitempty"`
	Directed  bool             `json:"directed,omitempty"`
	Text      string           `json:"text"`
}

type pageNode struct {
	ID         ring.NodeID `json:"id"`
	Address    string      `json:"address"`
	Redis      string      `json:"redis"`
	Sentinel   string      `json:"sentinel,omitempty"` // the address of its Sentinel port
	Standalone string      `json:"standalone,omitempty"`
	Zone       string      `json:"zone"`
	State      string      `json:"state"`
	Answered   bool        `json:"answered"`
	Up         bool        `json:"up"`

	Version  string       `json:"version"`
	Uptime   float64      `json:"uptime"` // in seconds; zero if the node does not report its counters
	Commands uint64       `json:"commands"`
	Failures uint64       `json:"failures"`
	Waits    *pageReading `json:"waits,omitempty"`
	Clients  *pageReading `json:"clients,omitempty"`

	DataBytes uint64 `json:"dataBytes"`
	MaxMemory uint64 `json:"maxMemory"`
	DiskFree  uint64 `json:"diskFree"`
	DiskSize  uint64 `json:"diskSize"`

	SyncLatency status.Seconds `json:"syncLatency"`
	SlowDisk    bool           `json:"slowDisk"`
}

type pagePartition struct {
	ID        int           `json:"id"`
	Slots     [2]uint16     `json:"slots"`
	Available bool          `json:"available"`
	Leader    ring.NodeID   `json:"leader"`
	Keys      uint64        `json:"keys"`
	Bytes     uint64        `json:"bytes"`
	Calls     uint64        `json:"calls"` // per second
	Commit    raft.Index    `json:"commit"`
	Move      string        `json:"move,omitempty"`
	Replicas  []pageReplica `json:"replicas"`
}

type pageReplica struct {
	Node  ring.NodeID `json:"node"`
	State string      `json:"state"`
	Bytes uint64      `json:"bytes,omitempty"`
	// Lag counts the entries that the leader has committed and this replica has not applied.
	Lag    raft.Index `json:"lag,omitempty"`
	Moving string     `json:"moving,omitempty"` // "in" or "out"
}

func encodePage(o *Observation, self actors.NodeID, survivalNotes []string) []byte {
	v, s := o.View, o.Summary.Public()
	d := pageData{
		Name: v.Name, Self: ring.NodeID(self), At: o.At.UnixMilli(), LastBackup: v.LastBackup, Level: s.Level.Level,
		Warnings: slices.Concat(s.Warnings, s.BypassWarnings()), Slow: s.WaitNotes,
		Notes: slices.Concat(s.ZoneNotes, s.RedeliveryNotes, s.LinkNotes(), s.UpgradeNotes(), s.PartitionNotes(), s.MemoryNotes,
			s.ArchiveNotes(), s.CatchUpNotes, s.ComparisonNotes, s.OpenPortNotes(), moveNotes(v), survivalNotes),
		Nodes: []pageNode{}, Partitions: []pagePartition{}, Master: s.SentinelMaster, Links: []pageLink{}, Archive: s.Archive,
	}
	if e := s.Eviction; e != nil {
		d.Eviction = e.Policy
	}
	for r := range waits.Reasons {
		d.Reasons = append(d.Reasons, pageReason{r.String(), r.Layer(), r.Awaits(), r.Remedy()})
	}
	for _, l := range s.Links {
		d.Links = append(d.Links, pageLink{l.From, l.To, l.State, l.RoundTrip, l.Faulty(), l.Directed(), l.Describe()})
	}
	for _, n := range s.Nodes {
		a, answered := v.Answers[n.ID]
		d.Nodes = append(d.Nodes, pageNode{
			ID: n.ID, Address: n.Address, Redis: n.Redis, Sentinel: n.SentinelAddress, Standalone: n.StandaloneAddress, Zone: n.Zone,
			State: n.Describe(), Answered: answered, Up: n.State == "up",
			Version: a.Process.Version, Uptime: a.Process.Uptime.Seconds(), Clients: newPageClients(a.Process),
			Commands: a.Process.Commands + a.Process.GoReads.Count + a.Process.GoWrites.Count, Failures: a.Process.Failures + a.Process.GoFailures,
			DataBytes: a.DataBytes(), MaxMemory: a.MaxMemory, DiskFree: a.Disk.Free, DiskSize: a.Disk.Capacity,
			SyncLatency: n.SyncLatency, SlowDisk: n.SlowDisk, Waits: newPageWaits(a.Process.Waits),
		})
	}
	moves := map[int]status.Move{}
	for _, m := range s.Moves {
		moves[m.Partition] = m
	}
	for _, group := range s.Groups() {
		p := newPagePartition(v, group, moves)
		if p.ID == ring.Directory {
			d.Directory = &p
		} else {
			d.Partitions = append(d.Partitions, p)
		}
	}
	text, err := json.Marshal(d)
	if err != nil {
		panic(err) // d holds only strings and finite numbers
	}
	return text
}

// newPageClients returns the counters of all commands. Of these, only the commands of Go clients have times.
func newPageClients(p wire.ProcessStatus) *pageReading {
	if p.Uptime == 0 {
		return nil
	}
	return &pageReading{At: p.Uptime.Seconds(), Counters: map[string]pageCounter{
		"redis":    {Count: p.Commands},
		"goReads":  {p.GoReads.Count, p.GoReads.Time.Seconds()},
		"goWrites": {p.GoWrites.Count, p.GoWrites.Time.Seconds()},
	}}
}

// newPageWaits returns counters for the Redis reads and writes that were timed, and for each reason for which a command has waited.
func newPageWaits(w *wire.CommandWaits) *pageReading {
	if w == nil {
		return nil
	}
	counters := map[string]pageCounter{"reads": {w.Reads.Count, w.Reads.Time.Seconds()}, "writes": {w.Writes.Count, w.Writes.Time.Seconds()}}
	for r := range waits.Reasons {
		if t := w.Total[r]; t.Waits > 0 {
			counters[r.String()] = pageCounter{t.Waits, t.Time.Seconds()}
		}
	}
	return &pageReading{At: w.At.Seconds(), Counters: counters}
}

// moveNotes reports the partitions that are not on their assigned nodes. The matrix shows only the few that are moving
// right now.
func moveNotes(v status.View) []string {
	misplaced := v.GroupsWhere(func(p int) bool { return p < v.Span() && !ring.SameNodes(v.Owners[p], v.Goal.Owners[p]) })
	if len(misplaced) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("%d of %d partitions have yet to move", len(misplaced), v.Span())}
}

func newPagePartition(v status.View, group status.Partition, moves map[int]status.Move) pagePartition {
	id := group.Partition
	p := pagePartition{ID: id, Slots: [2]uint16{group.FirstSlot, group.LastSlot}, Available: !v.Unavailable(id), Leader: v.Leader(id)}
	leader, _ := v.Answers[p.Leader].Replica(id)
	p.Commit = leader.Raft.Commit
	p.Bytes, p.Calls = group.DataBytes, group.CallsPerSecond
	move, moving := moves[id]
	if moving {
		p.Move = move.String()
	}
	var applied raft.Index
	for _, node := range v.Holders(id) {
		s, running := v.Answers[node].Replica(id)
		r := pageReplica{Node: node, State: replicaState(v, node, id), Bytes: s.Summary.MemoryBytes}
		if running {
			r.Lag = p.Commit - min(s.Raft.Delivered, p.Commit)
		}
		if running && s.Raft.Delivered >= applied { // the keys are known even without a leader
			applied, p.Keys = s.Raft.Delivered, s.Summary.Items
		}
		switch {
		case moving && !slices.Contains(move.To, node):
			r.Moving = "out"
		case moving && !slices.Contains(move.From, node):
			r.Moving = "in"
		}
		p.Replicas = append(p.Replicas, r)
	}
	return p
}

// replicaState names the state of the replica of group p that a node holds or is about to receive.
func replicaState(v status.View, node ring.NodeID, p int) string {
	answer, answered := v.Answers[node]
	s, running := answer.Replica(p)
	leader := v.Leader(p)
	switch {
	case !answered:
		return "down"
	case s.Raft.Damaged || (s.Stopped != "" && s.Stopped != message.Restoring):
		return "damaged"
	case node == leader:
		return "leader"
	case !v.Owns(node, p) && !slices.Contains(s.Raft.Configuration.Voters, raft.ID(node)):
		return "learner"
	case !running || s.Stopped != "":
		return "starting"
	case v.Unavailable(p) && leader == 0, s.Raft.Role != raft.Follower:
		return "candidate"
	case leader != 0 && !v.Works(node, p):
		return "lagging"
	}
	return "follower"
}
