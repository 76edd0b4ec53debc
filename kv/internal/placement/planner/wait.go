package planner

import (
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/placement/ledger"
	"github.com/understudy-kv/understudy/ring"
)

// A Cause says why a group cannot move.
type Cause uint8

// The causes. The first four concern the Nodes of a [Wait], and the others its Node.
const (
	NoLeader Cause = iota + 1
	NoReplacement
	NoStandIn
	WouldWeaken
	DestinationDown
	DestinationLeftBehind
	DestinationUnstable
	ReplicaStopped
	MovesHaveFailed
	Evicting
	WouldEvict
	LacksMemory
	LacksDiskSpace
)

// A Wait says why a group has not reached the goal. Its text holds no current sizes, so that it stays the same from round to round.
type Wait struct {
	Partition int
	Cause     Cause
	Urgency   Urgency
	// Node is the destination, and Nodes are the owners that hold the group up.
	Node  ring.NodeID
	Nodes []ring.NodeID
	// Load is what the destination would hold, and Allowance is how far it may be filled, if it lacks room.
	Load      ledger.Load
	Allowance ledger.Allowance

	limits      ledger.Limits
	stopped     string        // why the destination's replica is not running
	forceable   []ring.NodeID // the nodes for which an operator can lift the limit of healing
	canHeal     bool          // the feature level has 'node heal'
	crowdedZone string        // the zone with a majority of the owners, if the goal has none
}

// ConcernsRoom reports whether more memory or disk space on the destination would end the wait.
func (w Wait) ConcernsRoom() bool { return w.Cause >= WouldEvict }

func (d *decision) lackOfRoom(p int, id ring.NodeID, lack ledger.Lack, a ledger.Allowance, load ledger.Load) Wait {
	w := Wait{Partition: p, Node: id, Cause: LacksMemory, Load: load, Allowance: a, limits: d.Ledger.Limits[id]}
	if lack == ledger.DiskSpace {
		w.Cause = LacksDiskSpace
	}
	if a == ledger.ForHealing {
		w.canHeal = directory.Heal.CheckLevel(d.Map.Level) == nil
		w.forceable = slices.Sorted(slices.Values(filter(d.unforced(p, id), func(lost ring.NodeID) bool { return d.fails(p, lost) })))
	}
	return w
}

// withZones adds to a wait that a majority of the group is in one zone, as a stand-in can cause.
func (d *decision) withZones(t *task, w Wait) Wait {
	if _, isCrowded := d.spread().Majority(d.Goal.OwnersOf(t.Partition)); !isCrowded {
		w.crowdedZone, _ = d.spread().Majority(t.start)
	}
	return w
}

// CrowdsZone reports whether the group waits with a majority in one zone, unlike its goal.
func (w Wait) CrowdsZone() bool { return w.crowdedZone != "" }

// String returns the reason, and what an operator can do.
func (w Wait) String() string {
	if w.CrowdsZone() {
		return fmt.Sprintf("%s. Meanwhile most copies are in zone %q, which may hold the only copies of recent writes", w.reason(), w.crowdedZone)
	}
	return w.reason()
}

func (w Wait) reason() string {
	switch w.Cause {
	case NoLeader:
		if len(w.Nodes) == 0 {
			return "it has no leader"
		}
		return "it has no leader without " + directory.NodeNames(w.Nodes)
	case NoReplacement:
		return fmt.Sprintf("no node is available to replace dead %s: add a node", directory.NodeNames(w.Nodes))
	case NoStandIn:
		return fmt.Sprintf("no node can take over the stopped replica on %s: restart that node, or add a node", directory.NodeNames(w.Nodes))
	case WouldWeaken:
		return fmt.Sprintf("cannot drop a healthy replica while the replica on %s is down, damaged or behind", directory.NodeNames(w.Nodes))
	case DestinationDown:
		return fmt.Sprintf("destination node %d is not up: start or remove that node", w.Node)
	case DestinationLeftBehind:
		return fmt.Sprintf("destination node %d is left behind: free space on its volume, or remove that node", w.Node)
	case DestinationUnstable:
		return fmt.Sprintf("destination node %d has been up for only a few seconds", w.Node)
	case ReplicaStopped:
		return fmt.Sprintf("its replica on node %d is not running: %s", w.Node, w.stopped)
	case MovesHaveFailed:
		return fmt.Sprintf("replicas have failed on node %d, so other nodes hold them for now: check the log there", w.Node)
	case Evicting:
		return fmt.Sprintf("waiting for room on node %d, which is evicting keys for it", w.Node)
	case WouldEvict:
		return fmt.Sprintf("waiting for room on node %d, which would have to evict keys: add a node, or raise its memory limit", w.Node)
	}
	return w.lackOfRoom()
}

func (w Wait) lackOfRoom() string {
	var text string
	switch isHealing := w.Allowance.Lasting == ledger.Healing; {
	case w.Cause == LacksDiskSpace && isHealing && !w.limits.HasDiskSpace(w.Load, ledger.Healing):
		text = "waiting for disk space on node %d, because healing stops at %d%% of its space for data: add a node, free space, or delete keys"
	case w.Cause == LacksDiskSpace:
		return fmt.Sprintf("waiting for disk space on node %d: free space on its volume, add nodes, or delete keys", w.Node)
	case isHealing && w.limits.NeededMemory(w.Load, ledger.Healing) > 0:
		text = "waiting for room on node %d, because healing stops at %d%% of its memory limit: add a node, raise the limit, or delete keys"
	default:
		limit := "its --max-memory"
		if w.limits.Memory > 0 {
			limit += " of " + Mebibytes(w.limits.Memory)
		}
		return fmt.Sprintf("waiting for room on node %d, which would come too close to %s: raise the memory limit, add nodes, or delete keys",
			w.Node, limit)
	}
	text = fmt.Sprintf(text, w.Node, ledger.Healing)
	if len(w.forceable) == 0 {
		return text
	}
	command := "heal"
	if !w.canHeal {
		command = "drain"
	}
	for _, lost := range w.forceable {
		command += fmt.Sprint(" ", lost)
	}
	return fmt.Sprintf("%s. To use the room that is kept for writes, run 'understudy node %s'", text, command)
}

// Mebibytes formats a size for the texts about room.
func Mebibytes(bytes uint64) string {
	return strconv.FormatFloat(math.Round(float64(bytes)/(1<<20)*100)/100, 'f', -1, 64) + " MiB"
}
