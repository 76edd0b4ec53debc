package status

import (
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// CheckLeader returns an error if the nodes' reports show that a member cannot take over as leader and Sentinel master.
// The sender of a [directory.Lead] calls it first, because the directory group knows only what the map records.
func (v View) CheckLeader(id ring.NodeID) error {
	refuse := func(format string, args ...any) error {
		return fmt.Errorf("node %d cannot lead, because %s", id, fmt.Sprintf(format, args...))
	}
	switch s, answered := v.Answers[id]; {
	case !answered:
		return refuse("it does not answer")
	case !s.Recovered:
		return refuse("it is still starting")
	case s.Leaving:
		return refuse("it is shutting down")
	case s.Stuck:
		return refuse("its disk does not respond")
	}
	for _, p := range v.PartitionsOf(id) {
		leader := v.Leader(p)
		unreached := slices.DeleteFunc(slices.Clone(v.Owners[p]), func(other ring.NodeID) bool {
			serves := v.Works(other, p) && !v.misses(other, leader)
			return !serves || !v.misses(id, other)
		})
		switch {
		case v.Spare(p) || leader == id:
		case leader == 0:
			return refuse("%s has no leader that could hand over", ring.GroupName(p))
		case len(unreached) > 0:
			return refuse("it cannot reach %s", directory.NodeNames(unreached))
		case !v.Works(id, p):
			return refuse("its replica of %s is behind or damaged", ring.GroupName(p))
		}
	}
	return nil
}

// misses reports whether a node reports that its heartbeats with another node fail in either direction.
func (v View) misses(id, other ring.NodeID) bool {
	return slices.ContainsFunc(v.Answers[id].Hearings, func(h wire.Hearing) bool { return ring.NodeID(h.Node) == other && (h.Silent || h.Deaf) })
}
