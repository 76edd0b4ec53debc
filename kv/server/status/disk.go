package status

import (
	"fmt"

	"github.com/understudy-kv/understudy/kv/wire"
)

const mib = 1 << 20

// Disk describes the volume of a node.
type Disk struct {
	State string `json:"state"` // ok, low, full, starved, exhausted or blocked
	Size  uint64 `json:"size_bytes"`
	Free  uint64 `json:"free_bytes"`
	// Room is about how much more data the node accepts.
	Room uint64 `json:"room_bytes"`

	state wire.DiskState
}

// newDiskStatus returns nil for a node that does not report its volume.
func newDiskStatus(s wire.DiskStatus) *Disk {
	if s == (wire.DiskStatus{}) {
		return nil
	}
	return &Disk{State: s.State.String(), Size: s.Capacity, Free: s.Free, Room: s.Room, state: s.State}
}

// diskFinding describes a lack of disk space. Its cause continues the node's name.
func (n Node) diskFinding() (f finding, found bool) {
	d := n.Disk
	if d == nil || (d.state == wire.DiskOK && !n.LeftBehind) {
		return f, false
	}
	sizes := fmt.Sprintf("%d of %d MiB free", d.Free/mib, d.Size/mib)
	f = finding{
		cause: ": its disk is full (" + sizes + ")", consequence: "its partitions reject writes that need more space",
		remedy: "delete keys, add nodes, or free space on the volume", kind: "disk " + d.State,
		effect: "writes that need more space get MISCONF in its partitions. Reads and deletions work",
	}
	switch {
	case n.LeftBehind:
		return n.leftBehindFinding(sizes), true
	case d.state == wire.DiskLow:
		f.cause = fmt.Sprintf(": its disk is nearly full (%s), and writes will be rejected after about %d MiB more", sizes, d.Room/mib)
		f.consequence, f.effect = "", ""
	case d.state == wire.DiskBlocked:
		f.cause, f.consequence, f.remedy = f.cause+" and its reserve is used up", "it cannot write at all", "free space on the volume"
		f.effect, f.impairs = "writes may get MISCONF in its partitions", true
	case d.state != wire.DiskFull: // keys cannot move to other partitions in these states
		f.remedy = "delete keys, free space on the volume, or replace the node"
	}
	return f, true
}

func (n Node) leftBehindFinding(sizes string) finding {
	if n.Disk.state < wire.DiskFull {
		const outlook = "it takes its roles back once it has caught up and the space has lasted"
		return finding{cause: ": its disk has space again (" + sizes + "), and " + outlook, outlook: outlook, action: awaitCheck, impairs: true, kind: "returning"}
	}
	rebuilt := "Its grace period is over, so its replicas are rebuilt"
	if n.RebuiltIn > 0 {
		rebuilt = fmt.Sprintf("In %v, its replicas are rebuilt", n.RebuiltIn)
	}
	return finding{
		cause: ": its disk stays full (" + sizes + ")", consequence: "it is left behind, and writes continue only where a majority has space",
		remedy: "free space on the volume, or replace the node. " + rebuilt + " on other nodes, if there are any",
		effect: "no command fails, because the other replicas continue without it", impairs: true, kind: leftBehind,
		action: "free space on its volume, or enlarge the volume. The node then catches up",
	}
}
