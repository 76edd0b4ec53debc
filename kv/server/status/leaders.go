package status

import (
	"cmp"
	"fmt"

	"github.com/understudy-kv/understudy/ring"
)

// CheckLeader returns an error if the nodes' reports show that a member cannot take over as leader and Sentinel master.
// The sender of a directory.Lead command calls it first, because the directory group knows only what the map records.
func (v View) CheckLeader(id ring.NodeID) error {
	if err := v.checkLeader(id); err != nil {
		return fmt.Errorf("node %d cannot lead, because %w", id, err)
	}
	return nil
}

func (v View) checkLeader(id ring.NodeID) error {
	s := v.survey()
	for _, p := range v.PartitionsOf(id) {
		g := s.Group(p)
		switch err := s.CheckSuccessor(g, id); {
		case v.Spare(p) || g.Leader == id:
		case g.Leader == 0:
			return cmp.Or(s.CheckRole(id), fmt.Errorf("%s has no leader that could hand over", ring.GroupName(p)))
		case err != nil:
			return err
		case !v.Works(id, p):
			return fmt.Errorf("its replica of %s is behind or damaged", ring.GroupName(p))
		}
	}
	return s.CheckRole(id)
}

// MisplacedLeaders returns the groups that have no leader, or whose leader should hand over to another owner.
func (v View) MisplacedLeaders() []int {
	return v.GroupsWhere(func(p int) bool {
		leader := v.Leader(p)
		better, _ := v.survey().BetterLeaders(p, leader)
		return leader == 0 || len(better) > 0
	})
}
