package resp

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/understudy-kv/understudy/ring"
)

// ROLE and INFO give a cluster connection the roles of CLUSTER NODES. To other connections they present the cluster as one master
// with replicas, which monitoring tools expect. Clients pass the number of replicas to WAIT, so it never exceeds a partition's followers.
// All offsets are zero, because each partition has its own log.

// A replication is a port's place among masters and replicas.
type replication struct {
	isReplica bool
	master    hostPort   // of a replica; zero if it is unknown
	replicas  []hostPort // of a master; only those that are up
}

type hostPort struct{ host, port string }

func (c *conn) hostPortOf(id ring.NodeID, address string) hostPort {
	host, port := c.endpoint(id, address)
	return hostPort{host, port}
}

func (c *conn) replication() replication {
	v := c.server.sentinel.view()
	self, _ := v.Member(v.Self)
	isSentinelReplica := self.Sentinel != "" && v.Master.ID != 0
	switch {
	case c.followsRedirects() && !c.hidesCluster():
		return c.clusterReplication(v)
	case !c.atReplicaPort():
		r := c.singleMasterReplication(v)
		r.replicas = r.replicas[:min(len(r.replicas), max(runningReplicas(v.Map), 0))]
		return r
	case isSentinelReplica:
		return replication{isReplica: true, master: c.hostPortOf(v.Master.ID, v.Master.Standalone)}
	}
	return c.clusterReplication(v)
}

func (c *conn) clusterReplication(v sentinelView) (r replication) {
	slots := c.server.slotMapOf(v.ClusterMap)
	masters := pairReplicas(slots)
	if master, follows := c.followedMaster(slots, masters); follows {
		return replication{isReplica: true, master: c.hostPortOf(master.ID, master.Redis)}
	}
	if c.atReplicaPort() {
		return replication{isReplica: true}
	}
	for _, m := range v.Members {
		if masters[m.ID].ID == v.Self && !m.Down { // as in CLUSTER NODES, which does not depend on whom this node hears
			address, _ := asReplica(m)
			r.replicas = append(r.replicas, c.hostPortOf(m.ID, address))
		}
	}
	return r
}

// singleMasterReplication lists the other nodes, if this node is the Sentinel master. Without such a master, the leader of
// partition 0 stands for it. Other nodes list none, so that a sum over all nodes counts each replica once. The nodes that hold
// partition 0 come first.
func (c *conn) singleMasterReplication(v sentinelView) replication {
	master := v.Master.ID
	if master == 0 && len(v.Leaders) > 0 {
		master = v.Leaders[0]
	}
	if master != v.Self || v.Partitions() == 0 {
		return replication{}
	}
	var owners, others []hostPort
	for _, m := range v.Members {
		switch {
		case m.ID == v.Self || v.healthOf(m) != up:
		case v.Owns(m.ID, 0) && !m.LeftBehind:
			owners = append(owners, c.followerEndpoint(m))
		default:
			others = append(others, c.followerEndpoint(m))
		}
	}
	return replication{replicas: append(owners, others...)}
}

// followerEndpoint returns a node's replica port if the Sentinels would list it, and otherwise the port of the connection's kind.
func (c *conn) followerEndpoint(m ring.Member) hostPort {
	switch {
	case m.Replica != "" && !c.server.config.StrictCluster:
		return c.hostPortOf(m.ID, m.Replica)
	case c.hidesCluster():
		return c.hostPortOf(m.ID, cmp.Or(m.Standalone, m.Redis))
	}
	return c.hostPortOf(m.ID, cmp.Or(m.Redis, m.Standalone))
}

// ROLE
func role(r *request) {
	own, w := r.conn.replication(), &r.out
	if !own.isReplica {
		w.Array(3)
		w.Text("master")
		w.Integer(0)
		w.Array(len(own.replicas))
		for _, replica := range own.replicas {
			writeTexts(w, replica.host, replica.port, "0")
		}
		return
	}
	state := "connected"
	if own.master == (hostPort{}) {
		state = "connect"
	}
	w.Array(5)
	w.Text("slave")
	w.Text(own.master.host)
	w.Integer(portNumber(own.master.port))
	w.Text(state)
	w.Integer(0)
}

func infoReplication(b *strings.Builder, c *conn) { c.writeReplication(b, c.replication()) }

func (c *conn) writeReplication(b *strings.Builder, r replication) {
	if r.isReplica {
		fmt.Fprintf(b, "role:slave\r\n")
		if r.master != (hostPort{}) {
			link := "up"
			if c.server.isolated.Load() {
				link = "down"
			}
			fmt.Fprintf(b, "master_host:%s\r\nmaster_port:%s\r\nmaster_link_status:%s\r\n", r.master.host, r.master.port, link)
		}
		fmt.Fprintf(b, "slave_read_only:0\r\n")
	} else {
		fmt.Fprintf(b, "role:master\r\n")
	}
	fmt.Fprintf(b, "connected_slaves:%d\r\n", len(r.replicas))
	for i, replica := range r.replicas {
		fmt.Fprintf(b, "slave%d:ip=%s,port=%s,state=online,offset=0,lag=0\r\n", i, replica.host, replica.port)
	}
	fmt.Fprintf(b, "master_failover_state:no-failover\r\n")
	fmt.Fprintf(b, "master_repl_offset:0\r\n")
	fmt.Fprintf(b, "repl_backlog_active:0\r\n")
}
