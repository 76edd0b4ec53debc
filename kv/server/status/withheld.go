package status

import (
	"fmt"

	"github.com/understudy-kv/understudy/kv/server/setup"
	"github.com/understudy-kv/understudy/ring"
)

// Withheld describes the lost replicas that healing does not rebuild on one node, because the node lacks capacity.
type Withheld struct {
	Node       uint64 `json:"node"`
	Partitions []int  `json:"partitions"`
	// Memory and Disk are the sizes of these replicas, in bytes.
	Memory uint64 `json:"memoryBytes"`
	Disk   uint64 `json:"diskBytes"`
	// NeededLimit is the memory limit with which the node would receive them all. It is zero if the present limit is enough.
	NeededLimit uint64 `json:"neededLimitBytes,omitempty"`
}

func (v View) withheld() (list []Withheld) {
	for _, w := range v.Answers[v.Leader(ring.Directory)].Withheld {
		list = append(list, Withheld(w))
	}
	return list
}

// withheldFindings gives the sizes of the withheld replicas. [View.Obstacles] has the reasons and the remedies.
func (v View) withheldFindings() (list []finding) {
	const mebibyte = 1 << 20
	for _, w := range v.withheld() {
		text := fmt.Sprintf("%s: the missing copies need %s of memory and %s of disk space on node %d",
			GroupNames(w.Partitions), setup.FormatMemory(int64(w.Memory)), setup.FormatMemory(int64(w.Disk)), w.Node)
		if w.NeededLimit > 0 {
			text += fmt.Sprintf(", and a memory limit of at least %dMiB there", (w.NeededLimit+mebibyte-1)/mebibyte)
		}
		list = append(list, finding{cause: text, action: "add a node, or raise that limit", explainedBy: MemberIDs(v.Map)})
	}
	return list
}
