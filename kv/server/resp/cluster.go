package resp

import (
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
)

// A location describes where the keys of a command or a transaction are.
type location struct {
	keyed bool   // there is a key
	spans bool   // they lie in several partitions
	slot  uint16 // the slot of the first key
}

// locate finds where the keys of a request are, or returns why it cannot be run here.
func (c *conn) locate(r *request) (problem string) {
	for key := range r.spec.Keys.In(r.args) {
		if problem = c.include(&r.location, ring.Slot(key)); problem != "" || r.spans {
			break
		}
	}
	// A command that works below [store.KeyspaceLevel] must not wait for that level, because an upgrade from the first
	// level may take long.
	switch tooEarly := problem == crossPartition || (r.spans && c.server.config.Store.Map().Level < store.KeyspaceLevel); {
	case tooEarly && r.spec.canSplit() && c.tx == nil:
		r.split, r.spans = true, true
		return ""
	case problem != "" || !r.keyed:
		return problem
	}
	return c.redirect(r.slot, r.spec)
}

// include adds the slot of a key to l, or returns the error if the keys cannot be used together. Below
// [store.KeyspaceLevel] they must be in one partition. A client that follows MOVED is restricted to one slot, as in Redis.
func (c *conn) include(l *location, slot uint16) (problem string) {
	if !l.keyed || l.slot == slot {
		l.keyed, l.slot = true, slot
		return ""
	}
	switch m := c.server.config.Store.Map(); {
	case c.followsRedirects() || m.Partitions() == 0:
		return crossSlot
	case m.Partition(slot) == m.Partition(l.slot):
	case router.MaySpan(m):
		l.spans = true
	default:
		return crossPartition
	}
	return ""
}

// endpoint returns the host and port at which this client should reach a node's address. If this node listens on all
// addresses, the host is the one that the client connected to. For other such nodes it is empty.
func (c *conn) endpoint(id ring.NodeID, address string) (host, port string) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return address, "0"
	}
	ip, err := netip.ParseAddr(host)
	if host != "" && (err != nil || !ip.IsUnspecified()) {
		return host, port
	}
	if local, _, err := net.SplitHostPort(c.socket.LocalAddr().String()); err == nil && id == c.server.config.Self {
		return local, port
	}
	return "", port
}

// nodeName is a node's ID in Redis: 40 hexadecimal digits.
func nodeName(id ring.NodeID) string { return fmt.Sprintf("%040x", id) }

// A slotRange is a range of consecutive slots that have the same master and replicas.
type slotRange struct {
	first, last uint16
	master      ring.Member
	replicas    []ring.NodeID
}

// slotRanges returns all slots that have a master, with the replicas that a function names for their partition.
func slotRanges(m slotMap, replicasOf func(p int) []ring.NodeID) (list []slotRange) {
	for p := range m.Partitions() {
		master, known := masterOf(m, p)
		if !known {
			continue
		}
		first, last := m.SlotsOf(p)
		replicas := replicasOf(p)
		if n := len(list); n > 0 && list[n-1].master.ID == master.ID && list[n-1].last+1 == first && slices.Equal(list[n-1].replicas, replicas) {
			list[n-1].last = last
			continue
		}
		list = append(list, slotRange{first, last, master, replicas})
	}
	return list
}

// rangesByLeader returns the slots of each node.
func rangesByLeader(m slotMap) map[ring.NodeID][]slotRange {
	led := map[ring.NodeID][]slotRange{}
	for _, s := range slotRanges(m, func(int) []ring.NodeID { return nil }) {
		led[s.master.ID] = append(led[s.master.ID], s)
	}
	return led
}

// requireMap returns the map. From now on the client is sent MOVED, because it is cluster-aware. If there is no map
// yet, it replies with an error and reports false.
func (r *request) requireMap() (slotMap, bool) {
	s := r.conn.server
	r.conn.clusterAware.Store(true)
	s.clusterClientAt.Store(int64(s.uptime()))
	m := s.slotMap()
	if m.Partitions() == 0 {
		r.failWithoutMap()
		return m, false
	}
	return m, true
}

// CLUSTER SLOTS
func clusterSlots(r *request) {
	m, ok := r.requireMap()
	if !ok {
		return
	}
	list := r.conn.listedRanges(m, pairReplicas(m))
	w := &r.out
	w.Array(len(list))
	for _, s := range list {
		w.Array(3 + len(s.replicas))
		w.Integer(int64(s.first))
		w.Integer(int64(s.last))
		r.encodeSlotNode(s.master.ID, s.master.Redis, nodeName(s.master.ID))
		for _, id := range s.replicas {
			member, _ := m.Member(id)
			address, name := asReplica(member)
			r.encodeSlotNode(id, address, name)
		}
	}
}

func (r *request) encodeSlotNode(id ring.NodeID, address, name string) {
	host, port := r.conn.endpoint(id, address)
	w := &r.out
	w.Array(4)
	w.Text(host)
	w.Integer(portNumber(port))
	w.Text(name)
	w.Array(0)
}

// CLUSTER SHARDS
//
// A shard is a master with all its slots, which may be none, and the replicas that CLUSTER SLOTS lists for
// them. Libraries allow only one shard for each master.
func clusterShards(r *request) {
	m, ok := r.requireMap()
	if !ok {
		return
	}
	led, masters := rangesByLeader(m), pairReplicas(m)
	shared := sharedSlots(r.conn.listedRanges(m, masters))
	members := slices.DeleteFunc(slices.Clone(m.Members), func(member ring.Member) bool {
		return member.Redis == "" || !m.listsAsMaster(member, masters)
	})
	w := &r.out
	w.Array(len(members))
	for _, member := range members {
		slots := led[member.ID]
		w.Map(2)
		w.Text("slots")
		w.Array(2 * len(slots))
		for _, s := range slots {
			w.Integer(int64(s.first))
			w.Integer(int64(s.last))
		}
		w.Text("nodes")
		w.Array(1 + len(shared[member.ID]))
		r.encodeShardNode(member, member.Redis, nodeName(member.ID), "master")
		for _, id := range slices.Sorted(maps.Keys(shared[member.ID])) {
			replica, _ := m.Member(id)
			address, name := asReplica(replica)
			r.encodeShardNode(replica, address, name, "replica")
		}
	}
}

func (r *request) encodeShardNode(member ring.Member, address, name, role string) {
	host, port := r.conn.endpoint(member.ID, address)
	w := &r.out
	w.Map(7)
	w.Text("id")
	w.Text(name)
	w.Text("port")
	w.Integer(portNumber(port))
	w.Text("ip")
	w.Text(host)
	w.Text("endpoint")
	w.Text(host)
	w.Text("role")
	w.Text(role)
	w.Text("replication-offset")
	w.Integer(0)
	w.Text("health")
	switch {
	case member.Down:
		w.Text("fail")
	case member.State == ring.Joining:
		w.Text("loading")
	default:
		w.Text("online")
	}
}

// CLUSTER NODES
//
// The masters come first, with their slots. A replica port has a line of its own.
func clusterNodes(r *request) {
	m, ok := r.requireMap()
	if !ok {
		return
	}
	r.out.Verbatim(strings.Join(r.conn.nodeLines(m), "\n") + "\n")
}

func (c *conn) nodeLines(m slotMap) (lines []string) {
	led, masters := rangesByLeader(m), c.clusterPairing(m)
	for _, member := range m.Members {
		if !m.listsAsMaster(member, masters) {
			continue
		}
		words := []string{c.nodeLine(m, member, member.Redis, nodeName(member.ID), "master", "-")}
		for _, slots := range led[member.ID] {
			words = append(words, slots.String())
		}
		lines = append(lines, strings.Join(words, " "))
	}
	for _, member := range m.Members {
		if master, listed := masters[member.ID]; listed {
			lines = append(lines, c.replicaLine(m, member, master))
		}
	}
	// A Redis port that no other node lists must still find itself.
	self, _ := m.Member(c.server.config.Self)
	if master, follows := c.followedMaster(m, masters); follows && !c.atReplicaPort() && !masters.isStandby(self) {
		lines = append(lines, c.nodeLine(m, self, self.Redis, nodeName(self.ID), "slave", nodeName(master.ID)))
	}
	return lines
}

// CLUSTER REPLICAS node-id, CLUSTER SLAVES node-id
func clusterReplicas(r *request) {
	m, ok := r.requireMap()
	if !ok {
		return
	}
	masters, asked := r.conn.clusterPairing(m), string(r.args[2])
	var lines []string
	for _, member := range m.Members {
		master, listed := masters[member.ID]
		if _, name := asReplica(member); listed && name == asked {
			r.fail("ERR The specified node is not a master")
			return
		}
		if listed && nodeName(master.ID) == asked {
			lines = append(lines, r.conn.replicaLine(m, member, master))
		}
	}
	if !slices.ContainsFunc(m.Members, func(member ring.Member) bool { return nodeName(member.ID) == asked }) {
		r.fail(fmt.Sprintf("ERR Unknown node %.128s", asked))
		return
	}
	writeTexts(&r.out, lines...)
}

func (c *conn) replicaLine(m slotMap, member, master ring.Member) string {
	address, name := asReplica(member)
	return c.nodeLine(m, member, address, name, "slave", nodeName(master.ID))
}

// nodeLine returns a line of CLUSTER NODES, without the slots.
func (c *conn) nodeLine(m slotMap, member ring.Member, address, name, flags, master string) string {
	host, port := c.endpoint(member.ID, address)
	_, peerPort, _ := net.SplitHostPort(member.Address)
	myself := nodeName(member.ID)
	if member.Replica != "" {
		myself = c.serverName()
	}
	link := "connected"
	if member.ID == c.server.config.Self && name == myself {
		flags = "myself," + flags
	} else if member.Down {
		flags, link = flags+",fail", "disconnected"
	}
	if member.Address == "" && member.Redis == "" {
		flags += ",noaddr"
	}
	return fmt.Sprintf("%s %s:%s@%d %s %s 0 0 %d %s", name, host, port, portNumber(peerPort), flags, master, m.Epoch, link)
}

func (s slotRange) String() string {
	if s.first == s.last {
		return strconv.Itoa(int(s.first))
	}
	return fmt.Sprintf("%d-%d", s.first, s.last)
}

// portNumber returns a port as a number, or zero if it is not a number.
func portNumber(port string) int64 {
	n, _ := redis.ParseInt([]byte(port))
	return n
}

// CLUSTER INFO
//
// The state is ok once there is a map, even if this node does not know the leaders of some slots. It does not need to
// know them, and libraries give up on a cluster that is not ok. Such slots are counted as pfail, possibly failing.
func clusterInfo(r *request) {
	m := r.conn.server.slotMap()
	led, leading := 0, map[ring.NodeID]bool{}
	for p := range m.Partitions() {
		first, last := m.SlotsOf(p)
		if leader, known := leaderOf(slotMap{ClusterMap: m.ClusterMap}, first); known {
			led += int(last) - int(first) + 1
			leading[leader.ID] = true
		}
	}
	state, assigned := "ok", ring.Slots
	if led == 0 && (!r.conn.atReplicaPort() || m.Partitions() == 0) { // a replica port serves reads without leaders
		state = "fail"
	}
	if m.Partitions() == 0 {
		assigned = 0
	}
	size := len(leading)
	if m.hasOneMaster {
		size = min(size, 1)
	}
	var b strings.Builder
	fmt.Fprintf(&b, "cluster_enabled:1\r\n")
	fmt.Fprintf(&b, "cluster_state:%s\r\n", state)
	fmt.Fprintf(&b, "cluster_slots_assigned:%d\r\n", assigned)
	fmt.Fprintf(&b, "cluster_slots_ok:%d\r\n", led)
	fmt.Fprintf(&b, "cluster_slots_pfail:%d\r\n", assigned-led)
	fmt.Fprintf(&b, "cluster_slots_fail:0\r\n")
	fmt.Fprintf(&b, "cluster_known_nodes:%d\r\n", len(r.conn.nodeLines(m)))
	fmt.Fprintf(&b, "cluster_size:%d\r\n", size)
	fmt.Fprintf(&b, "cluster_current_epoch:%d\r\n", m.Epoch)
	fmt.Fprintf(&b, "cluster_my_epoch:%d\r\n", m.Epoch)
	r.out.Verbatim(b.String())
}

// CLUSTER KEYSLOT key
func clusterKeySlot(r *request) { r.out.Integer(int64(ring.Slot(r.args[2]))) }

// CLUSTER MYID
func clusterMyID(r *request) { r.out.Text(r.conn.serverName()) }

// CLUSTER MYSHARDID
//
// A shard is a master with its slots, so it has the ID of that node. A standby belongs to its master's shard.
func clusterMyShardID(r *request) {
	c := r.conn
	master := c.server.config.Self
	if m := c.server.slotMap(); c.atStandby(m) || m.hasOneMaster {
		master = c.shardMaster(m)
	}
	r.out.Text(nodeName(master))
}
