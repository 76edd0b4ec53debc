package resp

import (
	"fmt"
	"net"
	"slices"

	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/server/status"
	"github.com/understudy-kv/understudy/ring"
)

const (
	sentinelGroup = "sentinel"
	noSuchMaster  = "ERR No such master with that name"
)

// sentinelCommands lists the subcommands of SENTINEL. Only the Sentinel port and the standalone port have them.
func sentinelCommands() []*command {
	const flags = loading | stale | redis.NoScript
	var noKeys redis.KeySpec
	return inGroup(sentinelGroup,
		define("sentinel|ckquorum name", 3, flags, noKeys, named(checkQuorum),
			"Checks that this node reaches enough nodes for a failover."),
		define("sentinel|config GET pattern", -3, flags, noKeys, sentinelConfig,
			"Returns the Sentinel settings whose names match a pattern."),
		define("sentinel|failover name", 3, flags|barrier, noKeys, named(failOver),
			"Moves the master to another node. With one partition, the leader follows.").withCategories(administrative),
		define("sentinel|flushconfig", 2, flags, noKeys, func(r *request) { r.out.OK() },
			"Has no effect, because every change is saved at once."),
		define("sentinel|get-master-addr-by-name name", 3, flags, noKeys, masterAddress,
			"Returns the standalone port that clients should use."),
		define("sentinel|is-master-down-by-addr ip port current-epoch runid", 6, flags, noKeys, isMasterDown,
			"Reports whether an address is the master and counts as down. It casts no vote."),
		define("sentinel|master name", 3, flags, noKeys, named(describeMaster),
			"Describes the standalone port that clients should use."),
		define("sentinel|masters", 2, flags, noKeys, describeMasters,
			"Describes that port once for each of the cluster's master names."),
		define("sentinel|myid", 2, flags, noKeys, func(r *request) { r.out.Text(r.conn.serverName()) },
			"Returns the ID of this Sentinel."),
		define("sentinel|pending-scripts", 2, flags, noKeys, emptyList,
			"Returns an empty list, because nodes run no notification scripts."),
		define("sentinel|get-primary-addr-by-name name", 3, flags, noKeys, masterAddress,
			"Is Valkey's name for SENTINEL GET-MASTER-ADDR-BY-NAME."),
		define("sentinel|primary name", 3, flags, noKeys, named(describeMaster),
			"Is Valkey's name for SENTINEL MASTER."),
		define("sentinel|primaries", 2, flags, noKeys, describeMasters,
			"Is Valkey's name for SENTINEL MASTERS."),
		define("sentinel|replicas name", 3, flags, noKeys, named(describeReplicas),
			"Lists the replica ports."),
		define("sentinel|reset pattern", 3, flags, noKeys, resetMasters,
			"Counts the matching master names, and publishes +reset-master for them.").withCategories(administrative),
		define("sentinel|sentinels name", 3, flags, noKeys, named(describeSentinels),
			"Lists the other nodes' ports of the same kind as this port."),
		define("sentinel|slaves name", 3, flags, noKeys, named(describeReplicas),
			"Is an alias of SENTINEL REPLICAS."),
	)
}

// named returns a subcommand whose argument must be one of the cluster's master names.
func named(run func(r *request, name string)) func(*request) {
	return func(r *request) {
		switch m, name := r.conn.server.config.Store.Map(), string(r.args[2]); {
		case len(m.Owners) == 0: // the names are not known yet
			r.refuse(hangUp)
		case !slices.Contains(m.Settings.MasterNames(), name):
			r.fail(noSuchMaster)
		default:
			run(r, name)
		}
	}
}

// requireMaster reports whether this node can name a master. Otherwise it closes the connection, so that the client asks
// the next Sentinel.
func (r *request) requireMaster(v sentinelView) bool {
	hasStandalonePort := func(m ring.Member) bool { return m.Standalone != "" }
	switch {
	case !v.CutOff && v.Master.ID != 0 && !v.unconfirmed:
		return true
	case !v.CutOff && r.conn.port == sentinelPort && !slices.ContainsFunc(v.Members, hasStandalonePort):
		r.fail("ERR there is no master, because no node has a standalone port: start the nodes with --advertise-standalone")
	default:
		r.refuse(hangUp)
	}
	return false
}

// SENTINEL GET-MASTER-ADDR-BY-NAME name
//
// Null means that the name is unknown, and makes some libraries give up.
func masterAddress(r *request) {
	switch v := r.conn.server.sentinel.awaitMaster(); {
	case !r.requireMaster(v):
	case !slices.Contains(v.Settings.MasterNames(), string(r.args[2])):
		r.out.NullArray()
	default:
		host, port := r.conn.endpoint(v.Master.ID, v.Master.Standalone)
		writeTexts(&r.out, host, port)
	}
}

// SENTINEL MASTERS
//
// A node that is cut off answers too, for monitoring tools. Libraries skip a master that is flagged as down.
func describeMasters(r *request) {
	v := r.conn.server.sentinel.awaitMaster()
	if v.Master.ID == 0 {
		r.out.Array(0)
		return
	}
	r.out.Array(len(v.Settings.MasterNames()))
	for _, name := range v.Settings.MasterNames() {
		r.describeInstance(v, v.masterInstance(), name)
	}
}

// SENTINEL MASTER name
func describeMaster(r *request, name string) {
	if v := r.conn.server.sentinel.awaitMaster(); r.requireMaster(v) {
		r.describeInstance(v, v.masterInstance(), name)
	}
}

// SENTINEL REPLICAS name
//
// A node that is cut off answers too, because replica ports serve reads without a majority.
func describeReplicas(r *request, name string) {
	if v := r.conn.server.sentinel.resolve(); v.Master.ID != 0 || r.requireMaster(v) {
		r.describeInstances(v, v.replicas(), name)
	}
}

// SENTINEL SENTINELS name
func describeSentinels(r *request, name string) {
	v := r.conn.server.sentinel.resolve()
	r.describeInstances(v, v.otherSentinels(r.conn.port), name)
}

func (r *request) describeInstances(v sentinelView, list []instance, masterName string) {
	r.out.Array(len(list))
	for _, one := range list {
		r.describeInstance(v, one, masterName)
	}
}

// SENTINEL CKQUORUM name
//
// Every node counts as a Sentinel here, because it takes part in a failover whichever ports it has.
func checkQuorum(r *request, _ string) {
	v := r.conn.server.sentinel.view()
	usable := v.countReached(status.MemberIDs(v.Map))
	if v.CutOff || v.countReached(v.voters()) < v.quorum() {
		r.fail(fmt.Sprintf("NOQUORUM %d usable Sentinels. Not enough available Sentinels to reach the specified quorum for this master. "+
			"Not enough available Sentinels to reach the majority and authorize a failover", usable))
		return
	}
	r.out.Status(fmt.Sprintf("OK %d usable Sentinels. Quorum and failover authorization can be reached", usable))
}

// SENTINEL IS-MASTER-DOWN-BY-ADDR ip port current-epoch runid
func isMasterDown(r *request) {
	_, isPort := redis.ParseInt(r.args[3])
	_, isEpoch := redis.ParseInt(r.args[4])
	if !isPort || !isEpoch {
		r.fail(redis.NotAnInteger)
		return
	}
	down, master := 0, r.conn.server.sentinel.view().masterInstance()
	if master.health != up && master.address == net.JoinHostPort(string(r.args[2]), string(r.args[3])) {
		down = 1
	}
	r.out.Array(3)
	r.out.Count(down)
	r.out.Text("*")
	r.out.Integer(0)
}

// SENTINEL RESET pattern
//
// There is nothing to forget, because the cluster map lists the instances.
func resetMasters(r *request) {
	if problem := checkLengths("pattern", r.args[2:], MaxNameBytes); problem != "" {
		r.fail(problem)
		return
	}
	s := &r.conn.server.sentinel
	v, count := s.resolve(), 0
	for _, name := range v.Settings.MasterNames() {
		if redis.Match(r.args[2], name) {
			s.announceReset(name)
			count++
		}
	}
	r.out.Count(count)
}

// SENTINEL CONFIG GET pattern
func sentinelConfig(r *request) {
	if len(r.args) != 4 || !redis.EqualFold(r.args[2], "get") {
		r.fail("ERR Only SENTINEL CONFIG GET <option> is supported: " + noSentinelSettings)
		return
	}
	if problem := checkLengths("pattern", r.args[3:], MaxNameBytes); problem != "" {
		r.fail(problem)
		return
	}
	self, _ := r.conn.server.config.Store.Map().Member(r.conn.server.config.Self)
	address := self.Standalone
	if r.conn.port == sentinelPort {
		address = self.Sentinel
	}
	host, port := r.conn.endpoint(self.ID, address)
	settings := [][2]string{{"resolve-hostnames", "yes"}, {"announce-hostnames", "yes"}, {"announce-ip", host}, {"announce-port", port}}
	settings = slices.DeleteFunc(settings, func(s [2]string) bool { return !redis.Match(r.args[3], s[0]) })
	r.out.Map(len(settings))
	for _, s := range settings {
		r.out.Text(s[0])
		r.out.Text(s[1])
	}
}
