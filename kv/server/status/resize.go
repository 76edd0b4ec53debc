package status

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// The states of a [Resize].
const (
	// ResizePreparing means that groups are being added. No key has moved yet.
	ResizePreparing = "preparing"
	// ResizeWaiting means that no key can move until an obstacle is gone.
	ResizeWaiting = "waiting"
	// ResizeMoving means that keys are moving.
	ResizeMoving = "moving"
	// ResizePaused means that the move of keys has met an obstacle. It continues when the obstacle is gone.
	ResizePaused = "paused"
)

// A Resize is a change of the partition count that is in progress. If From equals To, only the prefix rules change.
type Resize struct {
	From  int    `json:"from"`
	To    int    `json:"to"`
	State string `json:"state"`
	// Reason describes the obstacle of a change that is waiting or paused.
	Reason string `json:"reason,omitempty"`
	// Automatic is set if the cluster chooses its count, and Reversal if keys return from an unfinished change.
	Automatic bool `json:"automatic,omitempty"`
	Reversal  bool `json:"reversal,omitempty"`
	// Keys is the number of keys in the cluster, and KeysLeft how many of them the change has yet to place. If
	// only the rules change, KeysLeft covers the prefix that is moving now.
	Keys     uint64 `json:"keys"`
	KeysLeft uint64 `json:"keysLeft"`
	// KeysPerSecond is the recent rate at which KeysLeft falls, and Left the time that the change needs at that rate. Both
	// are zero if the rate is unknown, or if clients add keys as fast as the change places them.
	KeysPerSecond uint64  `json:"keysPerSecond"`
	Left          Seconds `json:"secondsLeft,omitempty"`
}

// ActiveResize returns the change of the partition count that is in progress, or nil.
func (v View) ActiveResize() *Resize {
	if !v.Resizing() {
		return nil
	}
	z := &Resize{
		From: v.Resize.From, To: v.Resize.Partitions, State: ResizePreparing,
		Automatic: v.AutoGrow && !v.ChangingRules(), Reversal: v.Reversing(),
	}
	z.Keys, z.KeysLeft = v.countKeys(z.To)
	if v.Resize.Epoch == 0 {
		if z.Reason = v.whyResizeWaits(); z.Reason != "" {
			z.State = ResizeWaiting
		}
		return z
	}
	if z.Reason = v.whyResizePauses(); z.Reason != "" {
		z.State = ResizePaused
		return z
	}
	z.State, z.KeysPerSecond = ResizeMoving, v.Answers[v.Leader(0)].Coordinator.KeysPerSecond
	if z.KeysPerSecond > 0 {
		z.Left = Seconds(math.Ceil(float64(z.KeysLeft) / float64(z.KeysPerSecond)))
	}
	return z
}

// countKeys returns the number of all keys, and how many are not yet placed according to the target partition count
// goal. It reads each partition's most advanced replica, so that it needs no leaders.
func (v View) countKeys(goal int) (keys, left uint64) {
	var placed uint64
	for p := range v.Span() {
		var applied uint64
		var newest message.Summary
		for _, id := range v.Holders(p) {
			if s, running := v.Answers[id].Replica(p); running && uint64(s.Raft.Delivered) >= applied {
				applied, newest = uint64(s.Raft.Delivered), s.Summary
			}
		}
		keys, placed = keys+newest.Items, placed+newest.Placed
	}
	if v.ChangingRules() {
		return keys, placed
	}
	l := v.newestLayout()
	if v.Level < store.AvailabilityLevel { // earlier releases do not count
		placed = l.Passed
	}
	return keys, keysLeft(l, goal, keys, min(placed, keys))
}

// newestLayout returns the newest layout that the map or any coordinator has.
func (v View) newestLayout() ring.Layout {
	newest := v.Placement()
	for _, answer := range v.Answers {
		if l := answer.Coordinator.Layout; l.Number > newest.Number {
			newest = l
		}
	}
	return newest
}

// keysLeft returns how many keys the layout l does not yet place according to the partition count goal. The argument
// passed is the number of keys in the range that the change has already covered.
func keysLeft(l ring.Layout, goal int, keys, passed uint64) uint64 {
	switch goal {
	case l.Next:
		return keys - passed
	case l.Count:
		return passed
	}
	return keys
}

// whyResizeWaits returns what keeps the controller from preparing the change, or "".
func (v View) whyResizeWaits() string {
	if v.Leader(ring.Directory) == 0 {
		return "the directory group has no leader"
	}
	for _, w := range v.waits() {
		if w.Resize {
			return w.Reason
		}
	}
	return ""
}

// whyResizePauses returns what keeps the coordinator from moving keys, or "".
func (v View) whyResizePauses() string {
	if v.Unavailable(0) {
		return "partition 0 has no leader"
	}
	return v.Answers[v.Leader(0)].Coordinator.Paused
}

// resizeObstacle describes a change that is waiting or paused, with the remedy. Otherwise it returns "".
func (v View) resizeObstacle() string {
	z := v.ActiveResize()
	switch {
	case z == nil || z.Reason == "":
		return ""
	case v.ChangingRules():
		return fmt.Sprintf("the change of the prefix rules is paused, because %s: it continues once that is resolved", z.Reason)
	case z.State == ResizeWaiting:
		return fmt.Sprintf("the change to %s is waiting: %s", directory.CountName(z.To), z.Reason)
	}
	text := fmt.Sprintf("the change to %s is paused, because %s: it continues once that is resolved", directory.CountName(z.To), z.Reason)
	if !z.Reversal {
		text += fmt.Sprintf(", or reverse it with 'understudy partitions %d'", z.From)
	}
	return text
}

// Title names the change: "changing from 1 to 16 partitions".
func (z Resize) Title() string {
	verb := "changing"
	switch {
	case z.From == z.To:
		return "moving keys for the prefix rules"
	case z.Reversal:
		verb = "returning"
	case z.Automatic && z.To < z.From:
		verb = "shrinking automatically"
	case z.Automatic:
		verb = "growing automatically"
	}
	return fmt.Sprintf("%s from %d to %s", verb, z.From, directory.CountName(z.To))
}

// Progress describes how far the change has come. It leaves out the Reason.
func (z Resize) Progress() string {
	if z.State == ResizePreparing || z.State == ResizeWaiting {
		return z.State
	}
	text := fmt.Sprintf("%d of %d keys left", z.KeysLeft, z.Keys)
	if z.From == z.To && z.KeysLeft == 0 && z.State == ResizeMoving { // only a prefix that takes several rounds is counted
		return "in progress"
	} else if z.From == z.To {
		text = fmt.Sprintf("%d keys left in the current prefix", z.KeysLeft)
	}
	switch {
	case z.State == ResizePaused:
		return "paused with " + text
	case z.Left > 0:
		return fmt.Sprintf("%s, about %v", text, z.Left)
	}
	return text
}

// String describes the change and its progress in one line.
func (z Resize) String() string { return z.Title() + ": " + z.Progress() }

// PartitionNotes describes a change of the partition count, a count that does not suit the nodes, the cost of
// automatic growth, how cluster clients can use all partitions, and what a full cluster needs in order to grow.
func (s Cluster) PartitionNotes() (notes []string) {
	if s.Resize != nil {
		notes = append(notes, s.Resize.String())
	}
	if s.CountAdvice != "" {
		notes = append(notes, s.CountAdvice)
	}
	if s.GrowthCost != "" {
		notes = append(notes, s.GrowthCost)
	}
	return slices.Concat(notes, s.clusterModeNotes(), s.fullNotes())
}

// fullNotes describes what a cluster with full nodes needs besides more nodes. The warning of each full node advises
// adding some, which helps only if they can take over its data.
func (s Cluster) fullNotes() (notes []string) {
	var zones, fullZones []string
	memoryFull, diskFull := false, false
	for _, n := range s.Nodes {
		n.Full = n.Full && s.Level.Level >= store.TypesLevel // a lower level does not enforce the limit
		hasFullDisk := n.Disk != nil && n.Disk.state >= wire.DiskFull && !n.DirectoryDeleted && !n.LeftBehind
		memoryFull, diskFull = memoryFull || n.Full, diskFull || hasFullDisk
		zones = append(zones, n.Zone)
		if n.Full || hasFullDisk {
			fullZones = append(fullZones, fmt.Sprintf("%q", n.Zone))
		}
	}
	if len(fullZones) == 0 || s.Directory == nil || s.Resize != nil || len(s.Partitions) == 0 {
		return nil
	}
	zones, fullZones = slices.Compact(slices.Sorted(slices.Values(zones))), slices.Compact(slices.Sorted(slices.Values(fullZones)))
	if len(zones) > 1 && len(zones) <= len(s.Partitions[0].Replicas) {
		notes = append(notes, "each zone holds all the data, so a new node relieves only its own zone: add a node to each zone with a "+
			"full node ("+strings.Join(fullZones, ", ")+")")
	}
	if !s.AutomaticGrowth && len(s.Partitions) <= len(s.Nodes) && s.CountAdvice == "" {
		notes = append(notes, "the partition count is fixed, and too low for new nodes to relieve the full nodes: after adding nodes, "+
			"run 'understudy partitions auto'")
	}
	if diskFull && !memoryFull && len(s.Partitions) == 1 {
		notes = append(notes, "a single partition can use less than half of a volume: 'understudy partitions 16' adds capacity without more nodes")
	}
	return notes
}
