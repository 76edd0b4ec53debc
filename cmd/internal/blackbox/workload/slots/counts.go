package slots

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
)

// replicaCounts has the numbers of replicas that a cluster connection finds at a Redis port.
type replicaCounts struct {
	reported []reportedCount
	awaited  int // the reply to a WAIT for all replicas
	// isDegraded is set if a node is down or may have a full disk. WAIT may then miss a replica of some other master. It is also
	// set if a snapshot may take minutes. As in Redis, the replica that receives it is listed, but WAIT does not count it.
	isDegraded bool
}

type reportedCount struct {
	source   string
	replicas int
}

var (
	connectedReplicas = regexp.MustCompile(`connected_slaves:(\d+)`)
	replicaInInfo     = regexp.MustCompile(`(?m)^slave\d+:`)
)

func readReplicaCounts(c *driver.Client, port slotPort) (counts replicaCounts) {
	results := c.Pipeline(driver.Read("INFO", "replication"), driver.Read("ROLE"),
		driver.Read("CLUSTER", driver.Pick(c.Rand, []string{"REPLICAS", "SLAVES"}), port.id).MayFail(), driver.Read("WAIT", 100, 1000))
	info, role, listed := string(results[0].Text), results[1].Items, driver.Texts(results[2].Value)
	connected, inRole := -1, 0
	if match := connectedReplicas.FindStringSubmatch(info); match != nil {
		connected = driver.NumbersIn(match[1:])[0]
	}
	if len(role) == 3 {
		inRole = len(role[2].Items)
	}
	countOwn := func(lines []string) (count int) {
		for _, line := range lines {
			if strings.Contains(line, " slave "+port.id) || strings.Contains(line, ",slave "+port.id) {
				count++
			}
		}
		return count
	}
	isDegraded := strings.Contains(port.nodes, ",fail") || c.Conditions.VolumeBytes > 0 || c.Conditions.SnapshotRate > 0
	return replicaCounts{awaited: lastNumber(results[3]), isDegraded: isDegraded, reported: []reportedCount{
		{"connected_slaves", connected},
		{"the lines of INFO", len(replicaInInfo.FindAllString(info, -1))},
		{"ROLE", inRole},
		{"CLUSTER NODES", countOwn(strings.Split(port.nodes, "\n"))},
		{"CLUSTER REPLICAS", countOwn(listed)},
	}}
}

// problemOfCounts requires that all commands report the same number of replicas, and that WAIT reaches it. Some libraries know only
// the addresses in CLUSTER SLOTS, so that reply must name at least as many nodes as hold a write.
func (v slotView) problemOfCounts() string {
	for _, count := range v.counts.reported {
		if count.replicas != v.counts.reported[0].replicas || (count.replicas > v.counts.awaited && !v.counts.isDegraded) {
			return fmt.Sprintf("reports the numbers of replicas %v, and WAIT returns %d", v.counts.reported, v.counts.awaited)
		}
	}
	var named []string
	for _, r := range v.maps[0] {
		named = append(named, r.master)
	}
	for _, r := range v.replicas[0] {
		named = append(named, r.replica)
	}
	slices.Sort(named)
	if named = slices.Compact(named); len(named) <= v.counts.awaited {
		return fmt.Sprintf("names only %v in CLUSTER SLOTS, but WAIT counts %d replicas", named, v.counts.awaited)
	}
	return ""
}
