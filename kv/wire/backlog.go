package wire

import (
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/field"
	"github.com/understudy-kv/understudy/ring"
)

// A Backlog is what remains until the replicas of a cluster have settled.
type Backlog struct {
	// Epoch is the epoch of the map that was judged. It is zero if there is no report, as in an older release.
	Epoch uint64
	// Undecided reports that there is no target placement, or that it is about to change.
	Undecided bool
	Groups    []UnsettledGroup
}

// An UnsettledGroup is a group whose owners, or their order, have yet to change.
type UnsettledGroup struct {
	Partition int // or ring.Directory
	// Incoming and Outgoing count the replicas that have yet to arrive and to leave.
	Incoming, Outgoing int
}

func (l Backlog) appendTo(b []byte) []byte {
	b = field.AppendNumber(b, 1, l.Epoch)
	b = field.AppendBool(b, 2, l.Undecided)
	for _, g := range l.Groups {
		group := field.AppendNumber(nil, 1, uint64(Group(g.Partition)))
		group = field.AppendNumber(group, 2, uint64(g.Incoming))
		b = field.AppendElement(b, 3, field.AppendNumber(group, 3, uint64(g.Outgoing)))
	}
	return b
}

func readBacklog(outer *field.Reader) (l Backlog) {
	d := field.NewReader(outer.Bytes())
	for d.Next() {
		switch d.Number {
		case 1:
			l.Epoch = d.Uint()
		case 2:
			l.Undecided = d.Bool()
		case 3:
			d.Check(len(l.Groups) <= ring.Slots)
			l.Groups = append(l.Groups, readUnsettledGroup(&d))
		}
	}
	outer.Check(!d.Failed())
	return l
}

func readUnsettledGroup(outer *field.Reader) UnsettledGroup {
	g := UnsettledGroup{Partition: WholeCluster}
	d := field.NewReader(outer.Bytes())
	for d.Next() {
		switch d.Number {
		case 1:
			g.Partition = Partition(raft.GroupID(d.Int(int(DirectoryGroup))))
		case 2:
			g.Incoming = d.Int(ring.MaxMembers)
		case 3:
			g.Outgoing = d.Int(ring.MaxMembers)
		}
	}
	outer.Check(!d.Failed() && g.Partition != WholeCluster)
	return g
}
