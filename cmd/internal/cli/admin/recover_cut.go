package admin

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/understudy-kv/understudy/kv/recovery"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/ring"
)

// parseCuts parses the values of --cut-before.
func parseCuts(texts []string) (map[int]raft.Index, error) {
	cuts := map[int]raft.Index{}
	for _, text := range texts {
		group, entry, _ := strings.Cut(text, ":")
		number, groupErr := strconv.ParseUint(group, 10, 16)
		p := int(number)
		if group == "directory" {
			p, groupErr = ring.Directory, nil
		} else if p >= ring.Slots {
			groupErr = strconv.ErrRange
		}
		index, indexErr := strconv.ParseUint(entry, 10, 63)
		switch {
		case groupErr != nil || indexErr != nil || index == 0:
			return nil, fmt.Errorf("--cut-before %q is invalid: give a partition and the index of a log entry, such as 3:1207 or directory:58", text)
		case cuts[p] != 0:
			return nil, fmt.Errorf("--cut-before names %s twice: give only the earlier entry", ring.GroupName(p))
		}
		cuts[p] = raft.Index(index)
	}
	return cuts, nil
}

// describeCuts returns lines about the entries that a plan drops, and about the panics that need no cut.
func describeCuts(p recovery.Plan) string {
	var text strings.Builder
	for _, c := range p.Cuts {
		reason := "which causes a panic"
		if p.CutBefore[c.Partition] == c.First.Index {
			reason = "as requested"
		}
		fmt.Fprintf(&text, "%s: the log is CUT before entry %d, %s\n", ring.GroupName(c.Partition), c.First.Index, reason)
		fmt.Fprintf(&text, "  This drops the entries from %d (%s) to %d (%s).\n", c.First.Index, timeOfEntry(c.First), c.Last.Index, timeOfEntry(c.Last))
		switch {
		case isComplete(p, c.Partition):
			text.WriteString("  They were never committed, so none of them was acknowledged.\n")
		case p.CutBefore[c.Partition] != c.First.Index:
			text.WriteString("  They were acknowledged only if a node got past the panic, for example with another release.\n")
		}
		if c.Recurs {
			text.WriteString("  The partition WILL STOP AGAIN, because expiry also panics in the remaining data. Use a corrected binary,\n")
			if c.Earlier > 0 {
				fmt.Fprintf(&text, "  or give up more writes: inspect every survivor again with --cut-before %d:%d.\n", c.Partition, c.Earlier)
			} else {
				fmt.Fprintf(&text, "  restore a backup, or give up ALL its keys: inspect every survivor again with --cut-before %d:1.\n", c.Partition)
			}
		}
	}
	for _, partition := range p.Partitions {
		if partition.DropsStep {
			fmt.Fprintf(&text, "partition %d: its share of the last round across partitions causes a panic, and IS LOST even if it was acknowledged\n",
				partition.Partition)
		}
	}
	for _, group := range p.Panicked {
		switch {
		case slices.ContainsFunc(p.Cuts, func(c recovery.Cut) bool { return c.Partition == group }):
		case isComplete(p, group):
			fmt.Fprintf(&text, "%s: a replica panics, but a later state is readable, so nothing is cut\n", ring.GroupName(group))
		default:
			fmt.Fprintf(&text, "%s: a replica panics, so a corrected binary may be able to keep more data\n", ring.GroupName(group))
		}
	}
	return text.String()
}

func isComplete(p recovery.Plan, group int) bool {
	if group == ring.Directory {
		return p.Directory == recovery.Complete
	}
	return p.Partitions[group].Outcome == recovery.Complete
}
