package status

import (
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/waits"
)

// A LastingWait is a reason for which commands keep waiting on a node.
type LastingWait struct {
	Reason string `json:"reason"`
	Layer  string `json:"layer"`
	// Waiting is the number of requests that wait now, and Average is the duration of the recent waits.
	Waiting int     `json:"waiting"`
	Average Seconds `json:"averageSeconds"`
}

func lastingWaits(w *wire.CommandWaits) (list []LastingWait) {
	if w == nil {
		return nil
	}
	for r := range waits.Reasons {
		if t := w.Lasting[r]; t.Waits > 0 {
			list = append(list, LastingWait{r.String(), r.Layer(), t.Waiting, Seconds(t.Mean().Seconds())})
		}
	}
	return list
}

// waitNotes has a note for each reason for which commands keep waiting. They are not warnings, because stopping or restarting a
// node is often the remedy. Replicas come first, because their waits cause the waits of the other layers.
func (s Cluster) waitNotes() (notes []string) {
	for r := range waits.Reasons {
		var nodes []Node
		var longest Seconds
		for _, n := range s.Nodes {
			if i := slices.IndexFunc(n.LastingWaits, func(w LastingWait) bool { return w.Reason == r.String() }); i >= 0 {
				nodes, longest = append(nodes, n), max(longest, n.LastingWaits[i].Average)
			}
		}
		if len(nodes) > 0 {
			notes = append(notes, fmt.Sprintf("%s: commands wait about %.1fs for %s (%s). %s", nodeNames(nodes), longest, r.Awaits(), r, r.Remedy()))
		}
	}
	return notes
}
