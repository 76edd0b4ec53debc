package resp

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/ring"
)

const sentinelGroup = "sentinel"

// sentinelCommands lists what clients ask of a Sentinel. Only the standalone port has these commands.
func sentinelCommands() []*command {
	const flags = loading | stale | redis.NoScript
	var noKeys redis.KeySpec
	return inGroup(sentinelGroup,
		define("sentinel|get-master-addr-by-name name", 3, flags, noKeys, masterAddress,
			"Returns the standalone port that clients should use."),
		define("sentinel|master name", 3, flags, noKeys, withMasterName(describeMaster),
			"Describes the standalone port that clients should use."),
		define("sentinel|masters", 2, flags, noKeys, describeMasters,
			"Describes that port once for each of the cluster's master names."),
		define("sentinel|replicas name", 3, flags, noKeys, withMasterName(describeReplicas),
			"Lists the replica ports."),
		define("sentinel|slaves name", 3, flags, noKeys, withMasterName(describeReplicas),
			"Is an alias of SENTINEL REPLICAS."),
		define("sentinel|sentinels name", 3, flags, noKeys, withMasterName(describeSentinels),
			"Lists the standalone ports of the other nodes."),
	)
}

// withMasterName returns a subcommand whose argument must be one of the cluster's master names.
func withMasterName(describe func(r *request, v sentinelView, name string)) func(*request) {
	return func(r *request) {
		v, name := r.conn.server.sentinel.resolve(), string(r.args[2])
		switch {
		case !slices.Contains(v.Settings.MasterNames(), name):
			r.fail("ERR No such master with that name")
		case v.master.ID == 0:
			r.refuse(hangUp)
		default:
			describe(r, v, name)
		}
	}
}

// SENTINEL GET-MASTER-ADDR-BY-NAME name
//
// A node that cannot name a master closes the connection, so that the client asks the next Sentinel. Null means that the
// name is unknown, and makes some libraries give up.
func masterAddress(r *request) {
	v := r.conn.server.sentinel.awaitMaster()
	switch {
	case v.cutOff || v.master.ID == 0:
		r.refuse(hangUp)
		return
	case !slices.Contains(v.Settings.MasterNames(), string(r.args[2])):
		r.out.NullArray()
		return
	}
	host, port := r.conn.endpoint(v.master.ID, v.master.Standalone)
	writeTexts(&r.out, host, port)
	if v.master.ID == r.conn.server.config.Self && r.conn.racesSentinels() {
		time.Sleep(watchInterval)
	}
}

// racesSentinels reports whether the client is asking all Sentinels at once, to keep the first that answers. The master
// should lose that race, because go-redis retries a dead Sentinel for over three seconds.
func (c *conn) racesSentinels() bool {
	c.info.Lock()
	defer c.info.Unlock()
	return strings.HasPrefix(c.info.library, "go-redis") && time.Since(c.created) < failoverTimeout
}

// retriesFirstSentinel reports whether the client would spend seconds on this node after its failure, before it asks the
// next Sentinel. That is the default since redis-py 6.
func (c *conn) retriesFirstSentinel() bool {
	c.info.Lock()
	defer c.info.Unlock()
	major, _, _ := strings.Cut(c.info.version, ".")
	version, err := strconv.Atoi(major)
	return strings.HasPrefix(c.info.library, "redis-py") && err == nil && version >= 6
}

// SENTINEL MASTERS
func describeMasters(r *request) {
	r.conn.server.sentinel.listedFirst.Store(true)
	v := r.conn.server.sentinel.awaitMaster()
	if v.master.ID == 0 {
		r.out.Array(0)
		return
	}
	if v.master.ID == r.conn.server.config.Self && r.conn.retriesFirstSentinel() {
		v.master = r.conn.server.sentinel.deputy(v)
	}
	r.out.Array(len(v.Settings.MasterNames()))
	for _, name := range v.Settings.MasterNames() {
		describeMaster(r, v, name)
	}
}

func describeMaster(r *request, v sentinelView, name string) {
	s := r.conn.server
	r.describeInstance(v.master.ID, v.master.Standalone, name,
		"runid", nodeName(v.master.ID), "flags", instanceFlags("master", v.serves(v.master.ID) && !v.cutOff),
		"role-reported", "master", "config-epoch", strconv.FormatUint(v.Epoch, 10),
		"num-slaves", strconv.Itoa(len(s.replicaPorts(v.ClusterMap))),
		"num-other-sentinels", strconv.Itoa(len(v.otherSentinels(s.config.Self))),
		"quorum", strconv.Itoa(len(v.DirectoryOwners)/2+1))
}

func describeReplicas(r *request, v sentinelView, _ string) {
	ports := r.conn.server.replicaPorts(v.ClusterMap)
	host, port := r.conn.endpoint(v.master.ID, v.master.Standalone)
	r.out.Array(len(ports))
	for _, id := range slices.Sorted(maps.Keys(ports)) {
		r.describeInstance(id, ports[id].Replica, ports[id].Replica, "runid", replicaName(id), "flags", "slave",
			"role-reported", "slave", "master-link-status", "ok", "master-host", host, "master-port", port)
	}
}

func describeSentinels(r *request, v sentinelView, _ string) {
	others := v.otherSentinels(r.conn.server.config.Self)
	r.out.Array(len(others))
	for _, m := range others {
		r.describeInstance(m.ID, m.Standalone, nodeName(m.ID), "runid", nodeName(m.ID), "flags", instanceFlags("sentinel", v.serves(m.ID)))
	}
}

func (v sentinelView) otherSentinels(self ring.NodeID) []ring.Member {
	return slices.DeleteFunc(slices.Clone(v.Members), func(m ring.Member) bool { return m.ID == self || m.Standalone == "" })
}

func instanceFlags(role string, up bool) string {
	if up {
		return role
	}
	return "s_down," + role + ",disconnected"
}

// describeInstance writes the map that describes one port, with further pairs of a field and its value.
func (r *request) describeInstance(id ring.NodeID, address, name string, more ...string) {
	host, port := r.conn.endpoint(id, address)
	fields := append([]string{"name", name, "ip", host, "port", port}, more...)
	r.out.Map(len(fields) / 2)
	for _, text := range fields {
		r.out.Text(text)
	}
}
