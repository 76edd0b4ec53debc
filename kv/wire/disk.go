package wire

import (
	"fmt"

	"github.com/understudy-kv/understudy/raft/field"
)

// A DiskState describes how short of disk space a node is. Each state implies the restrictions of the previous ones.
type DiskState uint8

// The states.
const (
	DiskOK        DiskState = iota
	DiskLow                 // the node will be full soon
	DiskFull                // its partitions reject writes that add data
	DiskStarved             // its replicas have no space for the data that they must copy, so they fall behind
	DiskExhausted           // it is using its reserve, so only deletions are logged
	DiskBlocked             // it cannot write at all, and waits for space
)

// String returns the name of the state.
func (s DiskState) String() string {
	if names := []string{"ok", "low", "full", "starved", "exhausted", "blocked"}; int(s) < len(names) {
		return names[s]
	}
	return fmt.Sprintf("DiskState(%d)", uint8(s))
}

// A DiskStatus describes the volume of a node. Capacity is zero if its size is unknown.
type DiskStatus struct {
	State DiskState
	// Capacity and Free are the volume's total and free space, in bytes. Room estimates how much more data the node
	// will accept.
	Capacity, Free, Room uint64
	// Data is the length of the snapshots that the node's replicas would write now.
	Data uint64
	// Spare is Room plus the space that the node keeps for writes in flight, which a full node may still have. It is
	// zero only if the node does not report it.
	Spare uint64
}

// AppendTo appends the encoding of s to b.
func (s DiskStatus) AppendTo(b []byte) []byte {
	b = field.AppendNumber(b, 1, uint64(s.State))
	b = field.AppendNumber(b, 2, s.Capacity)
	b = field.AppendNumber(b, 3, s.Free)
	b = field.AppendNumber(b, 4, s.Room)
	b = field.AppendNumber(b, 5, s.Data)
	return field.AppendNumber(b, 6, s.Spare)
}

func readDisk(outer *field.Reader) (s DiskStatus) {
	d := field.NewReader(outer.Bytes())
	for d.Next() {
		switch d.Number {
		case 1:
			s.State = DiskState(d.Byte())
		case 2:
			s.Capacity = d.Uint()
		case 3:
			s.Free = d.Uint()
		case 4:
			s.Room = d.Uint()
		case 5:
			s.Data = d.Uint()
		case 6:
			s.Spare = d.Uint()
		}
	}
	outer.Check(!d.Failed())
	return s
}
