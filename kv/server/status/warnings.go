package status

import (
	"fmt"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
)

// A warning describes a problem with replicas of one node. It is reported once for all affected replicas.
type warning struct {
	node uint64
	text string
}

// warnings lists what needs attention in the answers of the nodes.
func (s Cluster) warnings() []string {
	list := []string{}
	for _, n := range s.Nodes {
		n.Full = n.Full && s.Level.Level >= store.TypesLevel // below that level, levelWarnings reports that the limit is not enforced
		list = append(list, n.warnings()...)
	}
	list = append(list, s.clusterModeWarnings()...)
	list = append(list, s.comparisonWarnings()...)
	concerns := map[warning][]int{}
	for _, p := range s.Groups() {
		if p.Leader == 0 && !p.leaderUnknown && p.Partition != ring.Directory {
			c := warning{0, "no leader among the reachable replicas"}
			concerns[c] = append(concerns[c], p.Partition)
		}
		for _, r := range p.Replicas {
			if text := r.concern(); text != "" {
				c := warning{r.Node, text}
				concerns[c] = append(concerns[c], p.Partition)
			}
		}
	}
	for c, partitions := range concerns {
		list = append(list, c.describe(partitions))
	}
	slices.Sort(list)
	return list
}

// warnings lists the problems of the node itself, as opposed to its replicas.
func (n Node) warnings() (list []string) {
	say := func(format string, args ...any) {
		list = append(list, fmt.Sprintf("node %d"+format, append([]any{n.ID}, args...)...))
	}
	if n.State == "waiting" {
		say(" is waiting for other nodes to confirm that it has not used a different disk before: check that its data directory is correct")
	}
	if n.UsersUnconfirmed {
		say(" refuses Redis clients, because its users may be outdated: start a majority of the directory group")
	}
	if n.Damaged {
		say(" started with a damaged journal: see its log for details, and check the disk")
	}
	if text := n.diskWarning(); text != "" {
		say(": %s", text)
	}
	if n.Stuck {
		say(": its disk is not responding, so it cannot acknowledge writes: check the disk, or stop the node")
	}
	if n.SlowDisk && !n.Stuck && n.State != NoAnswer {
		say(": its disk is far slower than the other nodes' disks (syncs now take %s), so it leads only if no other node can: check the disk",
			n.SyncLatency.Milliseconds())
	}
	if n.OutOfService {
		say(" is out of service and turns away standalone clients, because it is cut off from most replicas, has poor links or was paused")
	}
	if n.DirectoryDeleted {
		say(": its data directory was deleted or moved, so its data is only in memory and its partitions reject new data: run " +
			"'understudy backup' now, and stop no node before that")
	} else if n.MissingFile != "" {
		say(": %s was deleted from its data directory, so it would restart with damaged data or not at all: take a backup, and replace "+
			"the node", n.MissingFile)
	}
	for _, text := range n.Credentials.warnings() {
		say(": %s", text)
	}
	if n.Full {
		say(" has reached --max-memory, so its partitions reject writes that need more memory: %s, add nodes, or raise the limit",
			n.Memory.deletionAdvice())
	}
	switch {
	case len(n.Forgotten) > 0:
		say(": its record of other nodes' disks is damaged, so it would not notice if %s restarted with a different disk: check the disk", Numbered("node", n.Forgotten))
	case n.Forgetful:
		say(": its record of other nodes' disks is damaged, but nothing essential was lost: check the disk")
	}
	return list
}

func (r Replica) concern() string {
	switch {
	case r.Stopped != "":
		return "replica stopped: " + r.Stopped
	case r.Damaged && r.Alone:
		return "damaged, and there is no other replica to repair it from"
	case r.Damaged:
		return "damaged, and cannot vote until the other replicas have repaired it"
	}
	return ""
}

func (c warning) describe(partitions []int) string {
	where := GroupNames(partitions)
	if c.node == 0 {
		return where + ": " + c.text
	}
	return fmt.Sprintf("node %d, %s: %s", c.node, where, c.text)
}

// Numbered formats a noun with a list of ascending numbers, as in "partitions 0-3,5".
func Numbered[N int | uint64](kind string, numbers []N) string {
	if len(numbers) > 1 {
		kind += "s"
	}
	return kind + " " + Ranges(numbers)
}

// Ranges formats ascending numbers as ranges, such as 0-3,5.
func Ranges[N int | uint64](numbers []N) string {
	var parts []string
	for i := 0; i < len(numbers); {
		first := i
		for i++; i < len(numbers) && numbers[i] == numbers[i-1]+1; i++ {
		}
		part := fmt.Sprint(numbers[first])
		if i-first > 1 {
			part += fmt.Sprintf("-%d", numbers[i-1])
		}
		parts = append(parts, part)
	}
	return strings.Join(parts, ",")
}
