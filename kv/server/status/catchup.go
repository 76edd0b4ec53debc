package status

import (
	"fmt"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// A CatchUp is the progress of a replica that does not follow its leader's log yet.
type CatchUp struct {
	Stage string `json:"stage"`
	// Percent is how much of a snapshot is fetched or loaded.
	Percent uint8 `json:"percent,omitempty"`
	// Outrun reports that the catch-up had to start again, because its backlog exceeded the leader's bound.
	Outrun bool `json:"outrun,omitempty"`
}

// String describes the stage and its progress.
func (c CatchUp) String() string {
	if c.Percent == 0 {
		return c.Stage
	}
	return fmt.Sprintf("%s (%d%%)", c.Stage, c.Percent)
}

// catchUp returns the progress of the replica of the group p on a node, or zero if that replica follows the log.
func (v View) catchUp(id ring.NodeID, p int) (c CatchUp) {
	if s, _ := v.Answers[id].Replica(p); s.CatchUp.Stage != message.FollowingLog {
		c.Stage, c.Percent = s.CatchUp.Stage.String(), s.CatchUp.Percent
	}
	leader, _ := v.Answers[v.Leader(p)].Replica(p)
	c.Outrun = slices.Contains(leader.CatchUp.Outrun, raft.ID(id))
	return c
}

// catchUpNotes describes the progress of each node that is catching up, and the remedy if it cannot finish. They are not
// warnings, because they include learners, and a lagging voter has a warning already.
func (v View) catchUpNotes() (notes []string) {
	held := map[ring.NodeID][]int{}
	for p := range v.Groups() {
		for _, id := range v.Holders(p) {
			held[id] = append(held[id], p)
		}
	}
	for _, m := range v.Members {
		var stages []string // in the order found
		var outrun []int
		groups := map[string][]int{}
		for _, p := range held[m.ID] {
			c := v.catchUp(m.ID, p)
			if c.Outrun {
				outrun = append(outrun, p)
			}
			if stage := c.String(); stage != "" {
				if groups[stage] == nil {
					stages = append(stages, stage)
				}
				groups[stage] = append(groups[stage], p)
			}
		}
		for i, stage := range stages {
			stages[i] = stage + " in " + GroupNames(groups[stage])
		}
		if len(stages) > 0 {
			notes = append(notes, fmt.Sprintf("node %d is catching up: %s", m.ID, strings.Join(stages, "; ")))
		}
		if len(outrun) > 0 {
			notes = append(notes, v.outrunNote(m.ID, outrun))
		}
	}
	return notes
}

func (v View) outrunNote(id ring.NodeID, groups []int) string {
	var leaders []ring.NodeID
	for _, p := range groups {
		leaders = append(leaders, v.Leader(p))
	}
	slices.Sort(leaders)
	return fmt.Sprintf("node %d had to restart its catch-up in %s, because clients wrote more meanwhile than the leader can keep: "+
		"reduce the write rate, check the link and the disk of node %d, or give %s a higher --snapshot-rate, a higher --memory-budget "+
		"or more free disk space", id, GroupNames(groups), id, Numbered("node", slices.Compact(leaders)))
}
