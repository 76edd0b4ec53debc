package wire

import (
	"github.com/understudy-kv/understudy/raft/field"
	"github.com/understudy-kv/understudy/ring"
)

// Withheld describes the lost replicas that healing does not rebuild on one node, because the node lacks capacity.
type Withheld struct {
	Node       ring.NodeID
	Partitions []int // in ascending order
	// Memory and Disk are the sizes of these replicas, in bytes.
	Memory, Disk uint64
	// NeededLimit is the memory limit with which the node would receive them all. It is zero if the present limit is enough.
	NeededLimit uint64
}

func (w Withheld) appendTo(b []byte) []byte {
	partitions := make([]uint64, len(w.Partitions))
	for i, p := range w.Partitions {
		partitions[i] = uint64(p)
	}
	b = field.AppendNumber(b, 1, w.Node)
	b = field.AppendUints(b, 2, partitions)
	b = field.AppendNumber(b, 3, w.Memory)
	b = field.AppendNumber(b, 4, w.Disk)
	return field.AppendNumber(b, 5, w.NeededLimit)
}

func readWithheld(outer *field.Reader) (w Withheld) {
	d := field.NewReader(outer.Bytes())
	for d.Next() {
		switch d.Number {
		case 1:
			w.Node = d.Uint()
		case 2:
			w.Partitions = nil
			for _, p := range d.Uints(ring.Slots) {
				d.Check(p < ring.Slots)
				w.Partitions = append(w.Partitions, int(p))
			}
		case 3:
			w.Memory = d.Uint()
		case 4:
			w.Disk = d.Uint()
		case 5:
			w.NeededLimit = d.Uint()
		}
	}
	outer.Check(!d.Failed() && len(w.Partitions) > 0)
	return w
}
