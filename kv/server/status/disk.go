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

// diskWarning describes a lack of disk space and its effect on the node, or returns "".
func (n Node) diskWarning() string {
	switch d := n.Disk; {
	case !n.LeftBehind || d == nil:
		return d.warning()
	case d.state < wire.DiskFull:
		return fmt.Sprintf("its disk has space again (%s), and it takes its roles back once it has caught up and the space has lasted", d.sizes())
	}
	rebuilt := "Its grace period is over, so its replicas are rebuilt"
	if n.RebuiltIn > 0 {
		rebuilt = fmt.Sprintf("In %v, its replicas are rebuilt", n.RebuiltIn)
	}
	return fmt.Sprintf("its disk stays full (%s), so it is left behind, and writes continue wherever a majority has space: free space on "+
		"the volume, or replace the node. %s on other nodes, if there are any", n.Disk.sizes(), rebuilt)
}

func (d *Disk) sizes() string { return fmt.Sprintf("%d of %d MiB free", d.Free/mib, d.Size/mib) }

// warning describes a disk state that needs attention, or returns "".
func (d *Disk) warning() string {
	if d == nil || d.state == wire.DiskOK {
		return ""
	}
	sizes := d.sizes()
	switch d.state {
	case wire.DiskLow:
		return fmt.Sprintf("its disk is nearly full (%s), and writes will be rejected after about %d MiB more: delete keys, add nodes, or "+
			"free space on the volume", sizes, d.Room/mib)
	case wire.DiskBlocked:
		return fmt.Sprintf("its disk is full (%s) and its reserve is used up, so it cannot write at all: free space on the volume", sizes)
	case wire.DiskStarved, wire.DiskExhausted: // keys cannot move to other partitions in these states
		return fmt.Sprintf("its disk is full (%s), so its partitions reject writes that need more space: delete keys, free space on the "+
			"volume, or replace the node", sizes)
	}
	return fmt.Sprintf("its disk is full (%s), so its partitions reject writes that need more space: delete keys, add nodes, or "+
		"free space on the volume", sizes)
}
