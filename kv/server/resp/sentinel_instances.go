package resp

import (
	"cmp"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/understudy-kv/understudy/ring"
)

// An instance is one port of one node, as Sentinel describes it in replies and events.
type instance struct {
	role    string // "master", "slave" or "sentinel"
	node    ring.NodeID
	address string
	runID   string
	health  health
}

// A health is what a Sentinel knows about an instance.
type health uint8

const (
	up               health = iota
	subjectivelyDown        // this node cannot reach it
	objectivelyDown         // it is a master that will be replaced
)

func (v sentinelView) masterInstance() instance {
	master := instance{role: "master", node: v.Master.ID, address: v.Master.Standalone, runID: nodeName(v.Master.ID)}
	switch {
	case v.NeedsNewMaster() && !v.CutOff:
		master.health = objectivelyDown
	case !v.Serves(v.Master.ID) || v.CutOff || v.unconfirmed:
		master.health = subjectivelyDown
	}
	return master
}

func (v sentinelView) healthOf(m ring.Member) health {
	if m.Down || v.Silent[m.ID] {
		return subjectivelyDown
	}
	return up
}

// replicas returns the replica ports, without the master's unless it is the only one. Nodes that hold data are preferred.
// Other standalone ports cannot stand in for replica ports, because libraries check the role.
func (v sentinelView) replicas() (list []instance) {
	for _, m := range v.Members {
		if m.Replica != "" && !v.hidesReplicas {
			list = append(list, instance{"slave", m.ID, m.Replica, replicaName(m.ID), v.healthOf(m)})
		}
	}
	if len(list) == 1 {
		return list
	}
	list = slices.DeleteFunc(list, func(i instance) bool { return i.node == v.Master.ID })
	if holding := slices.DeleteFunc(slices.Clone(list), v.holdsNothing); len(holding) > 0 {
		return holding
	}
	return list
}

func (v sentinelView) holdsNothing(i instance) bool {
	return !slices.ContainsFunc(v.Owners, func(owners []ring.NodeID) bool { return slices.Contains(owners, i.node) })
}

// countReplicas includes the replicas that have no port to list, as Sentinel includes those with "replica-announced no".
func (v sentinelView) countReplicas() int { return max(len(v.replicas()), followerCount(v.Map)) }

// otherSentinels returns the ports of one kind that the other nodes have.
func (v sentinelView) otherSentinels(port portKind) (list []instance) {
	for _, m := range v.Members {
		one := instance{"sentinel", m.ID, m.Standalone, nodeName(m.ID), v.healthOf(m)}
		if port == sentinelPort {
			one.address, one.runID = m.Sentinel, sentinelName(m.ID)
		}
		if m.ID != v.Self && one.address != "" {
			list = append(list, one)
		}
	}
	return list
}

// voters returns the nodes of which a majority must agree on a new master.
func (v sentinelView) voters() []ring.NodeID {
	if len(v.DirectoryOwners) == 0 && len(v.Owners) > 0 {
		return v.Owners[0]
	}
	return v.DirectoryOwners
}

func (v sentinelView) quorum() int { return len(v.voters())/2 + 1 }

// countReached returns how many of some nodes this node reaches, including itself.
func (v sentinelView) countReached(nodes []ring.NodeID) (count int) {
	for _, id := range nodes {
		if !v.Silent[id] {
			count++
		}
	}
	return count
}

// name returns what Sentinel calls the instance.
func (i instance) name(masterName string) string {
	switch i.role {
	case "master":
		return masterName
	case "slave":
		return i.address
	}
	return i.runID
}

func (i instance) flags() string {
	switch i.health {
	case subjectivelyDown:
		return "s_down," + i.role + ",disconnected"
	case objectivelyDown:
		return "s_down,o_down," + i.role + ",disconnected"
	}
	return i.role
}

// hostAndPort returns an address as events spell it.
func hostAndPort(address string) string {
	host, port, _ := net.SplitHostPort(address)
	return host + " " + port
}

// instanceFields collects the fields of an instance, each followed by its value.
type instanceFields []string

func (f *instanceFields) text(name, value string)   { *f = append(*f, name, value) }
func (f *instanceFields) number(name string, n int) { f.text(name, strconv.Itoa(n)) }
func (f *instanceFields) duration(name string, d time.Duration) {
	f.text(name, strconv.FormatInt(d.Milliseconds(), 10))
}

// describeInstance writes Sentinel's fields of an instance, in Sentinel's order. Heartbeats take the place of pings, and
// their age counts as zero while they arrive in time.
func (r *request) describeInstance(v sentinelView, i instance, masterName string) {
	downAfter := cmp.Or(v.Settings.ElectionTimeout, time.Second)
	var downFor, silentFor time.Duration
	if since, unreachable := v.UnreachableAt[i.node]; unreachable {
		downFor = time.Since(since)
		silentFor = downAfter + downFor
	}
	var f instanceFields
	host, port := r.conn.endpoint(i.node, i.address)
	f.text("name", i.name(masterName))
	f.text("ip", host)
	f.text("port", port)
	f.text("runid", i.runID)
	f.text("flags", i.flags())
	f.number("link-pending-commands", 0)
	f.number("link-refcount", 1)
	f.duration("last-ping-sent", silentFor)
	f.duration("last-ok-ping-reply", silentFor)
	f.duration("last-ping-reply", silentFor)
	if i.health != up {
		f.duration("s-down-time", downFor)
	}
	if i.health == objectivelyDown {
		f.duration("o-down-time", downFor)
	}
	f.duration("down-after-milliseconds", downAfter)
	if i.role != "sentinel" {
		f.duration("info-refresh", silentFor)
		f.text("role-reported", i.role)
	}
	switch i.role {
	case "master":
		f.duration("role-reported-time", time.Since(v.masterSince))
		f.text("config-epoch", strconv.FormatUint(v.Epoch, 10))
		f.number("num-slaves", v.countReplicas())
		f.number("num-other-sentinels", len(v.otherSentinels(r.conn.port)))
		f.number("quorum", v.quorum())
		f.duration("failover-timeout", handoverTimeout)
		f.number("parallel-syncs", max(len(v.Members)-1, 1)) // all nodes follow a new leader at once
	case "slave":
		r.conn.addReplicaFields(&f, v, i, downFor)
	default:
		f.duration("last-hello-message", silentFor)
		f.text("voted-leader", "?") // the directory group decides, so there is no vote for each failover
		f.number("voted-leader-epoch", 0)
	}
	r.out.Map(len(f) / 2)
	for _, text := range f {
		r.out.Text(text)
	}
}

func (c *conn) addReplicaFields(f *instanceFields, v sentinelView, i instance, downFor time.Duration) {
	link, priority := "ok", 100
	if i.health != up {
		link = "err"
	}
	if member, _ := v.Member(i.node); member.Standalone == "" {
		priority = 0 // it never becomes the master
	}
	host, port := c.endpoint(v.Master.ID, v.Master.Standalone)
	f.duration("role-reported-time", time.Since(c.server.started))
	f.duration("master-link-down-time", downFor)
	f.text("master-link-status", link)
	f.text("master-host", host)
	f.text("master-port", port)
	f.number("slave-priority", priority)
	f.number("slave-repl-offset", 0) // each partition has its own log
	f.number("replica-announced", 1)
}
