package wire

import (
	"fmt"

	"github.com/understudy-kv/understudy/raft/field"
)

// A DiskState says how much space a node has left. Each state includes the one before it.
type DiskState uint8

// The states.
const (
	DiskOK        DiskState = iota
	DiskLow                 // the node will be full soon
	DiskFull                // its partitions refuse to grow
	DiskStarved             // it has no space for what its replicas must copy, so they fall behind
	DiskExhausted           // only deletions are logged: it is using up its reserve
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
	// Capacity and Free are those of the volume, in bytes. Room is about how much more data the node accepts.
	Capacity, Free, Room uint64
}

// AppendTo appends the encoding of s to b.
func (s DiskStatus) AppendTo(b []byte) []byte {
	b = field.AppendNumber(b, 1, uint64(s.State))
	b = field.AppendNumber(b, 2, s.Capacity)
	b = field.AppendNumber(b, 3, s.Free)
	return field.AppendNumber(b, 4, s.Room)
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
		}
	}
	outer.Check(!d.Failed())
	return s
}
