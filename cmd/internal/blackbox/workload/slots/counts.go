package slots

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// replicaCounts has the numbers of replicas that a cluster connection finds at a Redis port.
type replicaCounts struct {
	reported []reportedCount
	awaited  int // the reply to a WAIT for all replicas
	down     int // the number of nodes that CLUSTER NODES lists as failed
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
	return replicaCounts{awaited: lastNumber(results[3]), down: countDown(port.nodes, c.Nodes()), reported: []reportedCount{
		{"connected_slaves", connected},
		{"the lines of INFO", len(replicaInInfo.FindAllString(info, -1))},
		{"ROLE", inRole},
		{"CLUSTER NODES", countOwn(strings.Split(port.nodes, "\n"))},
		{"CLUSTER REPLICAS", countOwn(listed)},
	}}
}

// countDown returns the number of failed nodes in a reply of CLUSTER NODES, which may also list their replica ports.
func countDown(listed string, nodes []driver.Node) (down int) {
	for line := range strings.Lines(listed) {
		isReplicaPort := func(n driver.Node) bool { return strings.Contains(line, " "+n.ReplicaAddress+"@") }
		if strings.Contains(line, ",fail") && !slices.ContainsFunc(nodes, isReplicaPort) {
			down++
		}
	}
	return down
}

// AwaitReplicas requires that WAIT reaches the number of replicas that each node reports. It must run after all workloads have
// finished, when their data no longer fills a disk. As in Redis, a replica that waits for a snapshot is listed, but not counted.
func AwaitReplicas(w *driver.Workload) {
	w.Spawn(driver.Options{}, func(c *driver.Client) {
		var problem string
		isReached := func() bool {
			problem = ""
			for _, v := range inspectSlots(c, nil) {
				problem = cmp.Or(problem, v.problemOfWait())
			}
			return problem == ""
		}
		deadline := c.Now() + c.Conditions.SnapshotTime(len(c.Nodes())-1)
		for !c.Eventually(isReached) && !c.Canceled() {
			if !c.Excuses(exempt.SlowSnapshots, c.Now() < deadline) {
				c.Failf(SlotsConverge, "in the healed cluster, %s", problem)
				return
			}
		}
	})
	w.Join()
}

func (v slotView) problemOfWait() string {
	missing := v.counts.reported[0].replicas - v.counts.awaited
	if missing <= 0 || v.Excuses(exempt.DownReplicas, missing <= v.counts.down) {
		return ""
	}
	return fmt.Sprintf("%s reports the numbers of replicas %v, but WAIT returns %d", v.Address, v.counts.reported, v.counts.awaited)
}

// problemOfCounts requires that all commands report the same number of replicas. Some libraries know only
// the addresses in CLUSTER SLOTS, so that reply must name at least as many nodes as hold a write.
func (v slotView) problemOfCounts() string {
	for _, count := range v.counts.reported {
		if count.replicas != v.counts.reported[0].replicas {
			return fmt.Sprintf("reports the numbers of replicas %v", v.counts.reported)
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
