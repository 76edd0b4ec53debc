package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/ring"
)

// errResharded ends an import from a Redis Cluster. The masters' streams have no order relative to each other, so
// the deletion of a migrated key at its old master could be applied after its arrival at the new one.
var errResharded = errors.New("slots are migrating, or have migrated, between the masters of the Redis Cluster; " +
	"finish the resharding before you import")

// errNoMaster means that a node knows no master for some slots. During a failover, a node removes the slots from the
// old master before it learns of the new master, so another attempt may succeed.
var errNoMaster = errors.New("some slots have no master, as happens for a moment during a failover")

// A slotSet holds the slots of a master.
type slotSet [ring.Slots]bool

func (s *slotSet) overlaps(other *slotSet) bool {
	for slot, has := range s {
		if has && other[slot] {
			return true
		}
	}
	return false
}

// A shard is a part of the source with its own replication stream: a single server, or a master of a Redis Cluster.
type shard struct {
	source    Source        // the address of the shard's master when it was discovered
	slots     *slotSet      // nil outside of a cluster
	nodes     []clusterNode // all nodes of the cluster
	endpoints endpointType
	relatives relatives
}

// owns reports whether a key belongs to the shard.
func (s *shard) owns(key []byte) bool { return s.slots == nil || s.slots[ring.Slot(key)] }

// A serverInfo is what a source reveals about itself. Each field may be empty.
type serverInfo struct{ name, evictionPolicy string }

// discover returns the shards of a source, and what it reveals about itself.
func discover(ctx context.Context, source Source) (shards []*shard, server serverInfo, err error) {
	c, err := source.dial(ctx)
	if err != nil {
		return nil, server, err
	}
	defer c.close()
	info, err := c.do("INFO")
	if err != nil && !isRefused(err) {
		return nil, server, fmt.Errorf("cannot query Redis at %v: %w", source, err)
	}
	switch {
	case infoField(info.Text, "server_name") == "understudy":
		return nil, server, fmt.Errorf("%v is an Understudy node; to copy a cluster, pipe 'understudy backup -' into 'understudy import -'", source)
	case cmp.Or(infoField(info.Text, "redis_mode"), infoField(info.Text, "server_mode")) == "sentinel":
		return nil, server, fmt.Errorf("%v is a Sentinel; use the address that SENTINEL GET-MASTER-ADDR-BY-NAME returns", source)
	}
	server.evictionPolicy = policyName(infoField(info.Text, "maxmemory_policy"))
	server.name = serverName(infoField(info.Text, "redis_version"), infoField(info.Text, "valkey_version"))
	enabled := infoField(info.Text, "cluster_enabled")
	if enabled == "0" {
		return []*shard{{source: source}}, server, nil
	}
	nodes, err := clusterNodes(c)
	if isRefused(err) && enabled == "" && !saysCluster(c) {
		return []*shard{{source: source}}, server, nil
	} else if err != nil {
		return nil, server, fmt.Errorf("cannot list the masters of the Redis Cluster at %v: %w", source, err)
	}
	if isFailingOver(nodes) { // the import would leave out a shard
		return nil, server, fmt.Errorf("cannot list the masters of the Redis Cluster at %v: %w; try again", source, errNoMaster)
	}
	endpoints := preferredEndpoints(c, nodes)
	for _, n := range nodes {
		if n.slots != nil {
			shards = append(shards, &shard{source: n.source(source, endpoints), slots: n.slots, nodes: nodes, endpoints: endpoints})
		}
	}
	if len(shards) == 0 {
		return nil, server, fmt.Errorf("the Redis Cluster at %v has no master with slots", source)
	}
	return shards, server, nil
}

var policyNames = regexp.MustCompile(`^[\w-]{1,64}$`)

// policyName returns the eviction policy that a server reports, unless the text is unfit to be shown.
func policyName(reported string) string { return policyNames.FindString(reported) }

// saysCluster asks for the server's mode with the one command that permissions cannot forbid.
func saysCluster(c *conn) bool {
	hello, _ := c.do("HELLO", "2") // a server without HELLO has no permissions either
	return slices.ContainsFunc(hello.Items, func(v reply.Value) bool { return string(v.Text) == "cluster" })
}

// serverName combines the versions that a server reports. Valkey also reports the Redis version that it came from.
func serverName(redis, valkey string) string {
	switch {
	case valkey != "":
		return "Valkey " + printable(valkey)
	case redis != "":
		return "Redis " + printable(redis)
	}
	return ""
}

// A clusterNode is one line of CLUSTER NODES.
type clusterNode struct {
	id, master         string // master is the ID of the node that it replicates, or "-"
	ip, hostname, port string // the host name is optional
	// asked is set for the node that has returned the line. That address is known to work, unlike the announced one.
	asked     *Source
	migrating bool     // known only for the node that was asked
	slots     *slotSet // nil if it has none
}

// An endpointType says how clients reach the nodes of a cluster. It is the setting cluster-preferred-endpoint-type.
type endpointType uint8

const (
	byIP endpointType = iota
	byHostname
	bySameHost // the nodes differ only in their ports
)

// preferredEndpoints provokes a redirection to learn how the cluster wants its nodes to be reached.
func preferredEndpoints(c *conn, nodes []clusterNode) endpointType {
	i := slices.IndexFunc(nodes, func(n clusterNode) bool { return n.asked == nil && n.slots != nil })
	if i < 0 { // there is no other master to redirect to, so use the kind of address that the user gave
		if host, _, _ := net.SplitHostPort(c.source.Address); net.ParseIP(host) == nil {
			return byHostname
		}
		return byIP
	}
	key := 0
	for !nodes[i].slots[ring.Slot(decimal(int64(key)))] {
		key++
	}
	_, err := c.do("PTTL", strconv.Itoa(key))
	r, refused := errors.AsType[*refusal](err)
	switch {
	case !refused || !strings.HasPrefix(r.text, "MOVED "):
		return byIP
	case strings.HasSuffix(r.text, " :"+nodes[i].port):
		return bySameHost
	case strings.Contains(r.text, " "+nodes[i].hostname+":"):
		return byHostname
	}
	return byIP
}

// source returns the connection settings for a node, derived from the settings for another node of the same cluster.
func (n clusterNode) source(other Source, endpoints endpointType) Source {
	if n.asked != nil {
		return *n.asked
	}
	host := n.ip
	if endpoints == byHostname && n.hostname != "" {
		host = n.hostname
	} else if endpoints == bySameHost {
		host, _, _ = net.SplitHostPort(other.Address)
	}
	s := other.at(net.JoinHostPort(host, n.port))
	// A node that announces a host name has a certificate for that name, even if it is reached by its IP address.
	if s.TLS != nil && endpoints == byIP && n.hostname != "" && net.ParseIP(other.TLS.ServerName) == nil {
		s.TLS = s.TLS.Clone()
		s.TLS.ServerName = n.hostname
	}
	return s
}

func clusterNodes(c *conn) ([]clusterNode, error) {
	v, err := c.do("CLUSTER", "NODES")
	if err != nil {
		return nil, err
	}
	return parseClusterNodes(string(v.Text), c.source)
}

func parseClusterNodes(text string, asked Source) (nodes []clusterNode, err error) {
	const firstSlotField = 8
	for line := range strings.Lines(text) {
		fields := strings.Fields(line)
		if len(fields) < firstSlotField {
			return nil, fmt.Errorf("malformed line in CLUSTER NODES: %.200q", line)
		}
		n := parseAnnouncement(fields[1])
		n.id, n.master = fields[0], fields[3]
		if slices.Contains(strings.Split(fields[2], ","), "myself") {
			n.asked = &asked
		}
		for _, slots := range fields[firstSlotField:] {
			if strings.HasPrefix(slots, "[") {
				n.migrating = true
				continue
			}
			from, to, _ := strings.Cut(slots, "-")
			first, err1 := strconv.Atoi(from)
			last, err2 := strconv.Atoi(cmp.Or(to, from))
			if err1 != nil || err2 != nil || first > last || last >= ring.Slots {
				return nil, fmt.Errorf("malformed slots in CLUSTER NODES: %.200q", slots)
			}
			if n.slots == nil {
				n.slots = new(slotSet)
			}
			for slot := first; slot <= last; slot++ {
				n.slots[slot] = true
			}
		}
		nodes = append(nodes, n)
	}
	return nodes, nil
}

// parseAnnouncement parses ip:port@bus[,hostname[,name=value...]].
func parseAnnouncement(field string) clusterNode {
	parts := strings.Split(field, ",")
	address, _, _ := strings.Cut(parts[0], "@")
	colon := strings.LastIndexByte(address, ':')
	n := clusterNode{ip: address[:max(colon, 0)], port: address[colon+1:]}
	if len(parts) > 1 {
		n.hostname = parts[1]
	}
	return n
}

// isFailingOver reports whether some slots have no master, while a replica follows a node without slots. Slots without
// a master are no proof by themselves, because a cluster may leave slots unassigned.
func isFailingOver(nodes []clusterNode) bool {
	var assigned slotSet
	isEmpty := map[string]bool{}
	for _, n := range nodes {
		if n.slots == nil {
			isEmpty[n.id] = true
			continue
		}
		for slot, has := range n.slots {
			assigned[slot] = assigned[slot] || has
		}
	}
	followsEmptyNode := func(n clusterNode) bool { return isEmpty[n.master] }
	return slices.Contains(assigned[:], false) && slices.ContainsFunc(nodes, followsEmptyNode)
}

// errDemoted means that the node that was a shard's master has no slots any more.
var errDemoted = errors.New("the node is no longer a master")

// checkSlots verifies that the node at the other end of c serves exactly the shard's slots.
func (s *shard) checkSlots(c *conn) error {
	if s.slots == nil {
		return nil
	}
	nodes, err := clusterNodes(c)
	if err != nil {
		return err
	}
	master, err := s.masterAmong(nodes)
	switch {
	case err != nil:
		return err
	case master.migrating:
		return errResharded
	case master.asked == nil:
		return errDemoted
	}
	return nil
}

// masterAmong returns the node that has the shard's slots.
func (s *shard) masterAmong(nodes []clusterNode) (clusterNode, error) {
	for _, n := range nodes {
		switch {
		case n.slots == nil:
		case *n.slots == *s.slots:
			return n, nil
		case n.slots.overlaps(s.slots):
			return clusterNode{}, errResharded
		}
	}
	return clusterNode{}, errNoMaster
}

// dial connects to the shard's master, which a failover may have replaced.
func (s *shard) dial(ctx context.Context) (*conn, error) {
	c, failure := s.dialMaster(ctx, s.source)
	for _, n := range s.nodes {
		if failure == nil || isFinal(failure) {
			break
		}
		other, err := n.source(s.source, s.endpoints).dial(ctx)
		if err != nil {
			continue
		}
		nodes, err := clusterNodes(other)
		other.close()
		if err != nil {
			continue
		}
		master, err := s.masterAmong(nodes)
		if errors.Is(err, errNoMaster) {
			continue
		} else if err != nil {
			return nil, err
		}
		if source := master.source(s.source, s.endpoints); source.Address != s.source.Address {
			return s.dialMaster(ctx, source)
		}
	}
	return c, failure
}

func (s *shard) dialMaster(ctx context.Context, source Source) (*conn, error) {
	c, err := source.dial(ctx)
	if err != nil {
		return nil, err
	}
	if err := s.checkSlots(c); err != nil {
		c.close()
		return nil, err
	}
	return c, nil
}

// isFinal reports whether another connection would meet the same error.
func isFinal(err error) bool {
	_, lost := errors.AsType[*lostPosition](err)
	d, doubted := errors.AsType[*doubt](err)
	return lost || (doubted && d.lasting) || isRefused(err) || errors.Is(err, errResharded)
}
