package status

import (
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

const (
	replaceNode     = "replace the node, but only once no other problem remains: stop it, empty its data directory, and start it with --join"
	awaitCheck      = "wait, and stop no other node until 'understudy status --check' passes"
	electionOutlook = "an election normally ends within seconds"
	electionAction  = "run 'understudy status' again, and if it lasts, see 'understudy status --replicas --links'"
)

// reportedFindings lists what needs attention in the answers of the nodes.
func (s Cluster) reportedFindings() (list []finding) {
	var members []ring.NodeID
	for _, n := range s.Nodes {
		n.Full = n.Full && s.Level.Level >= store.TypesLevel // below that level, levelFindings reports that the limit is not enforced
		list, members = append(list, n.findings()...), append(members, n.ID)
	}
	list = slices.Concat(list, s.replicaFindings(), s.clusterModeFindings(), s.comparisonFindings())
	for _, n := range s.Nodes {
		list = append(list, n.serviceFindings(members)...)
	}
	var leaderless []int
	for _, p := range s.Partitions {
		if p.Leader == 0 && !p.leaderUnknown {
			leaderless = append(leaderless, p.Partition)
		}
	}
	if len(leaderless) > 0 {
		list = append(list, finding{
			cause: GroupNames(leaderless) + ": no leader among the reachable replicas", effect: "commands for these partitions wait, and then fail",
			outlook: electionOutlook, action: electionAction, explainedBy: s.holdersOf(leaderless),
		})
	}
	return list
}

func (s Cluster) holdersOf(partitions []int) (nodes []ring.NodeID) {
	for _, p := range partitions {
		nodes = append(nodes, s.Partitions[p].holders...)
	}
	return nodes
}

// about completes a finding whose cause continues the node's name.
func (n Node) about(kind string, f finding) finding {
	f.cause, f.kind, f.nodes = fmt.Sprint("node ", n.ID, f.cause), kind, []ring.NodeID{n.ID}
	return f
}

// findings lists the faults of the node itself, as opposed to its replicas.
func (n Node) findings() (list []finding) {
	add := func(kind string, f finding) { list = append(list, n.about(kind, f)) }
	if n.State == "waiting" {
		add("waiting", finding{
			cause:  " is waiting for other nodes to confirm that it has not used a different disk before",
			remedy: "check that its data directory is correct", outlook: "it starts once they have answered", impairs: true,
		})
	}
	if n.Damaged {
		add("journal", finding{
			cause: " started with a damaged journal", remedy: "see its log for details, and check the disk", impairs: true,
			outlook: "healthy replicas repair its data by themselves, and the warning ends with its next restart",
		})
	}
	if f, found := n.diskFinding(); found {
		add(f.kind, f)
	}
	if n.Stuck {
		add("stuck", finding{
			cause: ": its disk is not responding", consequence: "it cannot acknowledge writes", remedy: "check the disk, or stop the node",
			outlook: "it continues as soon as the disk does", impairs: true,
		})
	}
	if n.SlowDisk && !n.Stuck && n.State != NoAnswer {
		add("slow", finding{
			cause:       fmt.Sprintf(": its disk is far slower than the other nodes' disks (syncs now take %s)", n.SyncLatency.Milliseconds()),
			consequence: "it leads only if no other node can", remedy: "check the disk", impairs: true,
			outlook: "it leads again once its disk has stayed fast",
		})
	}
	if n.DirectoryDeleted {
		add("deleted", finding{
			cause: ": its data directory was deleted or moved", consequence: "its data is only in memory and its partitions reject new data",
			remedy: "run 'understudy backup' now, and stop no node before that",
			effect: "writes that add data get MISCONF, and a stop of this node may lose its data",
		})
	} else if n.MissingFile != "" {
		add("file", finding{
			cause: ": " + n.MissingFile + " was deleted from its data directory", consequence: "it would restart with damaged data or not at all",
			remedy: "take a backup, and replace the node", action: "run 'understudy backup'. Then " + replaceNode,
		})
	}
	for _, f := range n.Credentials.findings() {
		add(f.kind, f)
	}
	if n.Full {
		add(fullMemory, finding{
			cause: " has reached --max-memory", consequence: "its partitions reject writes that need more memory",
			remedy: n.Memory.deletionAdvice() + ", add nodes, or raise the limit",
			effect: "writes that need more memory get OOM in its partitions. Reads and deletions work",
			action: n.Memory.deletionAdvice() + ", add nodes, or restart the nodes in turn with a higher --max-memory",
		})
	}
	const forgetful = ": its record of other nodes' disks is damaged"
	switch {
	case len(n.Forgotten) > 0:
		add("forgotten", finding{
			cause: forgetful, remedy: "check the disk", action: "check the disk. Then " + replaceNode,
			consequence: fmt.Sprintf("it would not notice if %s restarted with a different disk", Numbered("node", n.Forgotten)),
		})
	case n.Forgetful:
		add("forgetful", finding{
			cause: forgetful + ", but nothing essential was lost", remedy: "check the disk", action: "check the disk. Then " + replaceNode,
		})
	}
	return list
}

// The kinds of findings whose outlook needs a prediction.
const fullMemory, leftBehind = "memory", "left behind"

// serviceFindings says which clients the node refuses. The cause usually lies with other members, or with its links to them.
func (n Node) serviceFindings(members []ring.NodeID) (list []finding) {
	if n.UsersUnconfirmed {
		list = append(list, n.about("users", finding{
			cause: " refuses Redis clients, because its users may be outdated", remedy: "start a majority of the directory group",
			effect: "its Redis clients must use another node", outlook: "it serves them once it reaches the directory group", explainedBy: members,
		}))
	}
	if n.OutOfService {
		list = append(list, n.about("service", finding{
			cause:  " is out of service and turns away standalone clients, because it is cut off from most replicas, has poor links or was paused",
			effect: "its clients must use another node", outlook: "it serves them again once its links have stayed good",
			action: "check its links with 'understudy status --links'", impairs: true, explainedBy: members,
		}))
	}
	return list
}

// replicaFindings has one finding for the replicas of a node that have the same fault.
func (s Cluster) replicaFindings() (list []finding) {
	type fault struct {
		node                                  uint64
		stopped                               string
		damaged, alone, quarantined, conflict bool
	}
	var faults []fault
	groups := map[fault][]int{}
	for _, p := range s.Groups() {
		for _, r := range p.Replicas {
			if r.Stopped == "" && !r.Damaged {
				continue
			}
			f := fault{r.Node, r.Stopped, r.Damaged && r.Stopped == "", r.Alone && r.Stopped == "", r.Comparison.Quarantined, r.Comparison.Conflict}
			if groups[f] == nil {
				faults = append(faults, f)
			}
			groups[f] = append(groups[f], p.Partition)
		}
	}
	for _, fault := range faults {
		f := finding{cause: "replica stopped: " + fault.stopped, nodes: []ring.NodeID{fault.node}, impairs: true}
		switch {
		case fault.conflict:
			f.effect = "acknowledged writes are missing from the data that the cluster serves"
			f.action = fmt.Sprintf("stop node %d and copy its data directory. Then run 'understudy recover' on the copy to read these writes, "+
				"and 'understudy node rebuild %d' to continue without them", fault.node, fault.node)
		case fault.quarantined:
			f.action = fmt.Sprintf("check with 'understudy compare' which replicas are right, and run 'understudy node rebuild %d'", fault.node)
		case fault.stopped == message.Restoring:
			f.cause, f.explainedBy = "starting, because "+message.Restoring, f.nodes
			f.outlook, f.action = "it takes part once it has loaded its data", awaitCheck
		case fault.stopped != "":
			f.outlook = "after the grace period, another node takes the replica over if there is one"
			f.action = "keep the node's log, and see docs/operate/troubleshooting.md before you restart it"
		case fault.alone:
			f.cause, f.action = "damaged, and there is no other replica to repair it from", "restore a backup, or see 'understudy recover --help'"
		default:
			f.cause, f.explainedBy = "damaged, and cannot vote until the other replicas have repaired it", f.nodes
			f.outlook, f.action = "a healthy majority repairs it, usually within seconds", "restart no node meanwhile, and check the disk"
		}
		f.cause = fmt.Sprintf("node %d, %s: %s", fault.node, GroupNames(groups[fault]), f.cause)
		list = append(list, f)
	}
	return list
}
