package slots

import (
	"cmp"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// The checks of cluster connections. The rules are in the section "Cluster connections" of docs/use/redis.md.
const (
	// RedirectsCorrect requires that MOVED and CROSSSLOT follow the rules of Redis Cluster.
	RedirectsCorrect = "redirects-correct"
	// SlotsCovered requires that every slot map that a node returns gives each slot exactly one master.
	SlotsCovered = "slots-covered"
	// SlotsConverge requires that the nodes of a healed cluster agree on the masters and their replicas, and redirect clients
	// to the masters.
	SlotsConverge = "slots-converge"
)

// inspectionPause is the least time between two inspections. A node forwards commands for a second after a leader change.
const inspectionPause = 500 * time.Millisecond

// A slotMap has the ranges of slots in ascending order. Adjacent ranges have different masters.
type slotMap []slotRange

type slotRange struct {
	first, last int
	master      string
}

// parseSlotMap decodes the reply of CLUSTER SLOTS, SHARDS or NODES. It leaves out what it cannot read.
func parseSlotMap(subcommand string, v reply.Value) (m slotMap) {
	var ranges []slotRange
	switch subcommand {
	case "SLOTS":
		for _, item := range v.Items {
			if words := driver.LeafTexts(item); len(words) > 3 {
				bounds := driver.NumbersIn(words[:2])
				ranges = append(ranges, slotRange{bounds[0], bounds[1], words[2] + ":" + words[3]})
			}
		}
	case "SHARDS":
		for _, shard := range v.Items {
			ranges = append(ranges, rangesOfShard(shard)...)
		}
	case "NODES":
		for line := range strings.Lines(string(v.Text)) {
			ranges = append(ranges, rangesOfNode(strings.Fields(line))...)
		}
	}
	slices.SortStableFunc(ranges, func(a, b slotRange) int { return cmp.Compare(a.first, b.first) })
	for _, r := range ranges {
		if n := len(m); n > 0 && m[n-1].master == r.master && m[n-1].last+1 == r.first {
			m[n-1].last = r.last
		} else {
			m = append(m, r)
		}
	}
	return m
}

func shardAddress(node reply.Value) string {
	return fmt.Sprintf("%s:%s", driver.MapValue(node, "endpoint").Text, driver.MapValue(node, "port").Text)
}

func rangesOfShard(shard reply.Value) (ranges []slotRange) {
	bounds := driver.NumbersIn(driver.Texts(driver.MapValue(shard, "slots")))
	for _, node := range driver.MapValue(shard, "nodes").Items {
		for i := 0; i+1 < len(bounds) && string(driver.MapValue(node, "role").Text) == "master"; i += 2 {
			ranges = append(ranges, slotRange{bounds[i], bounds[i+1], shardAddress(node)})
		}
	}
	return ranges
}

func rangesOfNode(words []string) (ranges []slotRange) {
	const firstRange = 8
	if len(words) < firstRange || !strings.Contains(words[2], "master") || strings.Contains(words[2], "fail") {
		return nil
	}
	address, _, _ := strings.Cut(words[1], "@")
	for _, word := range words[firstRange:] {
		bounds := driver.NumbersIn(strings.Split(word, "-"))
		ranges = append(ranges, slotRange{bounds[0], bounds[len(bounds)-1], address})
	}
	return ranges
}

// problem returns what is wrong with the map, as a predicate such as "ends before slot 9", or the empty string.
func (m slotMap) problem() string {
	next := 0
	for _, r := range m {
		if r.first != next {
			return fmt.Sprintf("does not give slot %d exactly one master", min(next, r.first))
		}
		if !isAddress(r.master) {
			return fmt.Sprintf("has the master %q", r.master)
		}
		next = r.last + 1
	}
	if next != ring.Slots {
		return fmt.Sprintf("ends before slot %d", next)
	}
	return ""
}

func isAddress(text string) bool {
	host, port, err := net.SplitHostPort(text)
	return err == nil && host != "" && port != "0"
}

// masterOf returns the address of the master of a key, or the empty string.
func (m slotMap) masterOf(key string) string {
	slot := int(ring.Slot([]byte(key)))
	for _, r := range m {
		if r.first <= slot && slot <= r.last {
			return r.master
		}
	}
	return ""
}

// parseRedirect returns the address in an error that a node has returned for a slot. A transaction quotes the error.
func parseRedirect(text string, slot int, node string) (address, problem string) {
	_, rest, _ := strings.Cut(text, "MOVED ")
	digits, address, _ := strings.Cut(rest, " ")
	switch {
	case !isAddress(address):
		return "", "which is not a redirect"
	case digits != strconv.Itoa(slot):
		return "", fmt.Sprintf("but its slot is %d", slot)
	case address == node:
		return "", "which names the node itself"
	}
	return address, ""
}

// A slotView is what one node says about the slots.
type slotView struct {
	driver.Node
	*exempt.Tally
	// isStatic is set in a simulated cluster without a directory group, whose nodes need not learn of new replicas.
	isStatic bool
	// isStrict is set in strict mode, where every replica port has one master, which may be on its own node.
	isStrict bool
	// hasOneMaster is set in the default mode, where all other Redis ports are replicas of one master, even if it does not list them.
	hasOneMaster bool
	maps         []slotMap
	// replicas has the listed replicas, once for each reply of CLUSTER SLOTS and SHARDS.
	replicas [][]slotReplica
	ports    []slotPort // the Redis port and the replica port
	counts   replicaCounts
	// redirects has, for each key, the nodes to which some commands were redirected. A command that was not redirected
	// is recorded with the node's own address.
	redirects map[string][]string
}

// A slotPort has the replies of one port to CLUSTER NODES, INFO, MYID and MYSHARDID.
type slotPort struct{ nodes, info, id, shard string }

// A slotReplica is a port that holds some slots of a master.
type slotReplica struct{ master, replica string }

func sortedReplicas(list []slotReplica) []slotReplica {
	slices.SortFunc(list, func(a, b slotReplica) int {
		return cmp.Or(cmp.Compare(a.master, b.master), cmp.Compare(a.replica, b.replica))
	})
	return slices.Compact(list)
}

func replicasInSlots(v reply.Value) (list []slotReplica) {
	const master = 2
	address := func(node reply.Value) string { return strings.Join(driver.Texts(node)[:min(len(node.Items), 2)], ":") }
	for _, item := range v.Items {
		for i := master + 1; i < len(item.Items); i++ {
			list = append(list, slotReplica{address(item.Items[master]), address(item.Items[i])})
		}
	}
	return sortedReplicas(list)
}

func replicasInShards(v reply.Value) (list []slotReplica) {
	for _, shard := range v.Items {
		nodes := driver.MapValue(shard, "nodes").Items
		for _, node := range nodes {
			if string(driver.MapValue(node, "role").Text) == "replica" {
				list = append(list, slotReplica{shardAddress(nodes[0]), shardAddress(node)})
			}
		}
	}
	return sortedReplicas(list)
}

func checkSlotViews(views []slotView, keys []string, at time.Duration) []check.Violation {
	if problem := slotDisagreement(views, keys); problem != "" {
		return []check.Violation{driver.NewViolation(SlotsConverge, at, "in the healed cluster, %s", problem)}
	}
	return nil
}

// slotDisagreement returns how the views of all running nodes differ from a settled cluster, or the empty string.
func slotDisagreement(views []slotView, keys []string) string {
	if len(views) == 0 {
		return "no node has a map"
	}
	first := views[0]
	if first.hasOneMaster && len(first.maps[0]) > 1 {
		return fmt.Sprintf("%s names several masters, which would each count all keys: %v", first.Address, first.maps[0])
	}
	for _, r := range first.maps[0] {
		if !slices.ContainsFunc(views, func(v slotView) bool { return v.Address == r.master }) {
			return fmt.Sprintf("the master %s does not answer", r.master)
		}
	}
	for _, r := range first.replicas[0] {
		isPortOf := func(v slotView) bool {
			return (v.Address == r.replica || v.ReplicaAddress == r.replica) && (v.Address != r.master || v.isStrict)
		}
		if !slices.ContainsFunc(views, isPortOf) {
			return fmt.Sprintf("the replica %s of %s is not a port of another running node", r.replica, r.master)
		}
		if slices.ContainsFunc(first.maps[0], func(s slotRange) bool { return s.master == r.replica }) {
			return fmt.Sprintf("%s is both a master and a replica", r.replica)
		}
	}
	for _, view := range views {
		if problem := cmp.Or(view.differenceTo(first, keys), view.problemOfPorts(views), view.problemOfCounts()); problem != "" {
			return view.Address + " " + problem
		}
	}
	return ""
}

func (v slotView) differenceTo(first slotView, keys []string) string {
	for _, m := range v.maps {
		if !slices.Equal(m, first.maps[0]) {
			return fmt.Sprintf("has the map %v, but %s has %v", m, first.Address, first.maps[0])
		}
	}
	for i, list := range v.replicas {
		want := first.replicas[0]
		if !slices.Equal(list, want) && v.Excuses(exempt.StaticReplicaLists, v.isStatic) {
			want = v.replicas[i-i%2] // CLUSTER SLOTS at the same port
		}
		if !slices.Equal(list, want) {
			return fmt.Sprintf("lists the replicas %v, but another reply lists %v", list, want)
		}
	}
	for _, key := range keys {
		if master := v.maps[0].masterOf(key); slices.ContainsFunc(v.redirects[key], func(to string) bool { return to != master }) {
			return fmt.Sprintf("sends commands on %s to %q, but the master is %s", key, v.redirects[key], master)
		}
	}
	return ""
}

// problemOfPorts checks how the ports describe themselves. A cluster need not list its replica ports.
func (v slotView) problemOfPorts(views []slotView) string {
	listsReplicaPorts, master := false, v
	for _, r := range v.replicas[0] {
		for _, other := range views {
			listsReplicaPorts = listsReplicaPorts || other.ReplicaAddress == r.replica
			if r.replica == v.Address && r.master == other.Address {
				master = other
			}
		}
	}
	for _, other := range views {
		if v.hasOneMaster && other.Address == v.maps[0][0].master {
			master = other
		}
	}
	for i, port := range v.ports {
		address, role := v.Address, "master -"
		if i > 0 {
			address, role = v.ReplicaAddress, "slave 0" // the ID of its master follows
		} else if master.Address != v.Address {
			role = "slave " + master.ports[0].id
		}
		ownLine := regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(port.id+" "+address) + `@\d+ myself,` + role)
		switch {
		case !strings.Contains(port.info, "cluster_state:ok") || !strings.Contains(port.info, "cluster_slots_pfail:0\r"):
			return "reports failing slots in CLUSTER INFO"
		case (i == 0 || listsReplicaPorts) && port.shard != master.ports[0].id:
			return fmt.Sprintf("belongs to the shard of %s, but has the shard ID %s", master.ports[0].id, port.shard)
		case (i == 0 || listsReplicaPorts) && !ownLine.MatchString(port.nodes):
			return fmt.Sprintf("does not list its port %s with the ID %s as itself: %q", address, port.id, port.nodes)
		}
	}
	return ""
}
