package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/actors/disk"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/server/admin"
	"github.com/understudy-kv/understudy/kv/server/setup"
	"github.com/understudy-kv/understudy/ring"
)

// networkID combines the settings on which nodes must agree before they communicate. It includes the election timeout,
// because a leader's lease assumes that followers refuse to vote for that long. If their timeout were shorter, the
// leader could answer reads after another leader was elected.
func networkID(cluster uint64, election time.Duration) uint64 {
	h := fnv.New64a()
	fmt.Fprintf(h, "%d/%d", cluster, election)
	return max(h.Sum64(), 1)
}

func (c nodeConfig) network() uint64 { return networkID(c.stored.Cluster, c.tuning.ElectionTimeout) }

// identify completes c from the data directory, which records the node's ID, its cluster and its addresses.
func (c *nodeConfig) identify(ctx context.Context) (err error) {
	if len(c.shape.Members) > 0 {
		c.stored, err = c.founderMap()
	} else {
		c.self.ID, c.stored, err = c.memberMap(ctx)
	}
	if err != nil {
		return err
	}
	if err := node.CheckUsable(disk.Sealed(c.dir), c.self.ID); err != nil {
		return fmt.Errorf("data directory %s: %w", c.dir, err)
	}
	c.users, c.usersDamaged = node.LoadUsers(disk.Sealed(c.dir))
	known, member := c.stored.Member(c.self.ID)
	if !member {
		return node.RemovedError(c.self.ID)
	}
	if err := cmp.Or(c.adopt(c.stored), c.completeAddresses(c.lastAddresses(known))); err != nil {
		return err
	}
	return c.protectPorts()
}

// founderMap returns the cluster map for a node that was started with the list of initial members.
func (c nodeConfig) founderMap() (ring.Map, error) {
	first, err := directory.FirstMap(c.shape.ID(), c.shape.Name, c.shape.Members, c.shape.Partitions,
		ring.Settings{Replicas: c.shape.Replication, ElectionTimeout: c.tuning.ElectionTimeout})
	if err != nil {
		return first, invalid(err)
	}
	first.AutoGrow, first.AutoRules = c.autoGrow, c.autoRules
	id, err := disk.Peek(c.dir)
	if errors.Is(err, disk.ErrBlank) {
		return first, nil
	} else if err != nil {
		return first, err
	}
	stored, unreadable := node.LoadMap(disk.Sealed(c.dir))
	want := disk.Identity{Cluster: first.Cluster, Node: actors.NodeID(c.self.ID)}
	if self, _ := stored.Member(c.self.ID); self.Nonce != 0 && stored.Name == c.shape.Name && stored.InitialPartitions() == c.shape.Partitions {
		want.Cluster = stored.Cluster // the recover subcommand has given the cluster a new ID
	}
	if err := id.Check(c.dir, want); err != nil {
		return first, fmt.Errorf("%w. The cluster name, member IDs, partition count and replication factor must match the values that the "+
			"data directory was created with; to add nodes, start them with --join, and to change the count, use 'understudy partitions'", err)
	}
	if unreadable != nil && !errors.Is(unreadable, node.ErrNoMap) {
		c.log.Error("the cluster map is damaged: starting with the initial map, and fetching a newer one from other nodes", "error", unreadable)
	}
	if !stored.Bootstrapped() {
		first.AutoGrow = first.AutoGrow || stored.AutoGrow
		first.AutoRules = first.AutoRules || stored.AutoRules
		return first, nil
	}
	return stored, nil
}

// memberMap returns the ID and the cluster map for a node that was started without a member list.
func (c nodeConfig) memberMap(ctx context.Context) (ring.NodeID, ring.Map, error) {
	id, err := disk.Peek(c.dir)
	if err == nil && c.self.ID != 0 {
		err = id.Check(c.dir, disk.Identity{Cluster: id.Cluster, Node: actors.NodeID(c.self.ID)})
	}
	if err != nil {
		return 0, ring.Map{}, err
	}
	m, err := node.LoadMap(disk.Sealed(c.dir))
	if err != nil && len(c.seeds) == 0 {
		return 0, m, fmt.Errorf("%s: %w. Start the node with --join and another node's address to fetch the map, or with its original --members", c.dir, err)
	} else if err != nil {
		c.log.Error("the cluster map is damaged or missing: fetching it from another node", "error", err)
		m, err = c.restoreMap(ctx, id)
	}
	return ring.NodeID(id.Node), m, err
}

// restoreMap waits until a seed returns the cluster map, and saves it.
func (c nodeConfig) restoreMap(ctx context.Context, id disk.Identity) (ring.Map, error) {
	store, err := disk.Open(c.dir, id)
	if err != nil {
		return ring.Map{}, err
	}
	defer store.Close()
	for waits := (waitLog{log: c.log}); ctx.Err() == nil; sleep(ctx, seedPause) {
		found := probeSeeds(ctx, c.seeds, c.security.peers)
		for _, seed := range found.nodes {
			m, _ := exchangeAddresses(ctx, seed, c.security.peers, ring.Member{})
			if m.Cluster == id.Cluster && m.Bootstrapped() && m.NextID > ring.NodeID(id.Node) {
				return m, node.SaveMap(store.Files(), m)
			}
		}
		waits.note(fmt.Errorf("no node in --join has the map of cluster %016x: %v", id.Cluster, found))
	}
	return ring.Map{}, ctx.Err()
}

// adopt checks the flags against the map of a cluster, and takes its election timeout unless one
// was given.
func (c *nodeConfig) adopt(m ring.Map) error {
	if c.shape.Name != "" && c.shape.Name != m.Name {
		return fmt.Errorf("the cluster is named %q, not %q: correct --cluster, or check --join and --data-dir", m.Name, c.shape.Name)
	}
	if c.shape.Partitions != 0 && c.shape.Partitions != m.InitialPartitions() && c.shape.Partitions != m.Partitions() {
		c.log.Warn("--partitions has no effect on an existing cluster: change the count with 'understudy partitions'", "partitions", m.Partitions())
		c.shape.Partitions = 0
	}
	if !c.electionGiven {
		c.tuning.ElectionTimeout = cmp.Or(m.Settings.ElectionTimeout, c.tuning.ElectionTimeout)
	}
	if err := c.tuning.validateTimes(); err != nil {
		return invalid(fmt.Errorf("lower --heartbeat to fit the cluster's election timeout: %w", err))
	}
	return nil
}

// completeAddresses fills in the addresses and the zone that were not given, from the member's known values.
func (c *nodeConfig) completeAddresses(known ring.Member) error {
	self := &c.self
	self.Zone, self.Address = cmp.Or(self.Zone, known.Zone), cmp.Or(self.Address, known.Address)
	if self.Address == "" && !setup.IsUnspecified(c.listen) {
		self.Address = c.listen
	}
	if self.Address == "" {
		return invalid(errors.New("--advertise is missing: specify the host:port at which other nodes reach this node, such as 10.0.0.1:7100"))
	}
	if self.Address == known.Address {
		self.Redis = cmp.Or(self.Redis, known.Redis)
	}
	host, _, _ := net.SplitHostPort(self.Address)
	_, port, _ := net.SplitHostPort(cmp.Or(c.redis, known.Redis))
	self.Redis = cmp.Or(self.Redis, net.JoinHostPort(host, cmp.Or(port, setup.RedisPort)))
	if setup.Canonical(self.Address) == setup.Canonical(self.Redis) {
		return invalid(fmt.Errorf("%s is both the peer address and the Redis address: give --advertise and --advertise-redis different ports", self.Redis))
	}
	if err := c.completeOptionalPorts(known); err != nil {
		return invalid(err)
	}
	if err := c.security.loadCertificate(self.Address, c.log); err != nil { // the host is known only now
		return invalid(err)
	}
	c.listen, c.redis = cmp.Or(c.listen, setup.ListenAt(self.Address)), cmp.Or(c.redis, setup.ListenAt(self.Redis))
	c.http = c.http.of(append(c.startMap().Members, *self), 0)
	bound := ring.Member{ID: self.ID, Address: c.listen, Redis: c.redis}
	for i, p := range optionalPorts {
		*p.address(&bound) = c.optional[i].listen
	}
	return invalid(c.http.checkUnused([]ring.Member{*self, bound}, 1))
}

// startMap returns the stored map with the current addresses of the nodes in this process. Clients need them before the
// directory group has recorded them.
func (c nodeConfig) startMap() ring.Map {
	return withAddresses(c.stored, func(id ring.NodeID) ring.Member {
		switch {
		case id == c.self.ID:
			return c.self
		case c.local:
			return c.shape.Listed(id)
		}
		return ring.Member{}
	})
}

// withAddresses returns a copy of m in which each member has the addresses that the function of returns, where these
// are not empty.
func withAddresses(m ring.Map, of func(ring.NodeID) ring.Member) ring.Map {
	m.Members = slices.Clone(m.Members)
	for i, old := range m.Members {
		now := of(old.ID)
		m.Members[i].Address, m.Members[i].Redis = cmp.Or(now.Address, old.Address), cmp.Or(now.Redis, old.Redis)
		for _, p := range optionalPorts {
			*p.address(&m.Members[i]) = cmp.Or(*p.address(&now), *p.address(&old))
		}
	}
	return m
}

// rivalTimeout is how long a start waits for a machine that may be gone.
const rivalTimeout = time.Second

// checkRivals refuses to start if this node is already running or was removed, or if another process has its address.
// It is called before the node listens or dials: its first connection would displace the running node's.
//
// After machines have changed their addresses, stale DNS records can lead this node's name to another node. That
// resolves itself, so the node waits. It passes liveness probes meanwhile.
func (c nodeConfig) checkRivals(ctx context.Context) error {
	err := c.findRivals(ctx)
	if !errors.As(err, new(notYet)) {
		return err
	}
	health, unavailable := c.http.listen(c.log)
	if unavailable != nil {
		return unavailable
	}
	if health != nil {
		defer health.Close()
		defer admin.Config{Log: c.log}.Serve(health).Close()
	}
	for waits := (waitLog{log: c.log}); errors.As(err, new(notYet)); err = c.findRivals(ctx) {
		waits.note(err)
		sleep(ctx, rivalTimeout)
	}
	return cmp.Or(err, ctx.Err())
}

// mayBeStaleName reports whether DNS could be the reason that another process answers at this node's address. It is
// not if the address is an IP address, or if that process has the port on this machine.
func (c nodeConfig) mayBeStaleName() bool {
	host, _, _ := net.SplitHostPort(c.self.Address)
	if _, err := netip.ParseAddr(host); err == nil {
		return false
	}
	l, err := net.Listen("tcp", c.listen)
	return err == nil && l.Close() == nil
}

// findRivals makes one attempt for [nodeConfig.checkRivals].
func (c nodeConfig) findRivals(ctx context.Context) error {
	newest := c.mapOfOthers(ctx)
	if newest.Bootstrapped() && newest.WasRemoved(c.self.ID) {
		if newest.Epoch > c.stored.Epoch {
			c.markRemoved()
		}
		return node.RemovedError(c.self.ID)
	}
	addresses := []string{c.self.Address}
	for _, m := range []ring.Map{c.stored, newest} {
		if known, _ := m.Member(c.self.ID); known.Address != "" && !slices.Contains(addresses, known.Address) {
			addresses = append(addresses, known.Address)
		}
	}
	networks := []uint64{c.network(), networkID(c.stored.Cluster, c.stored.Settings.ElectionTimeout)}
	for _, address := range addresses {
		ctx, cancel := context.WithTimeout(ctx, rivalTimeout)
		found := probeSeeds(ctx, []string{address}, c.security.peers)
		cancel()
		for _, other := range found.nodes {
			if other.Node == actors.NodeID(c.self.ID) && slices.Contains(networks, other.Cluster) {
				return fmt.Errorf("node %d is already running at %q, and two processes must never run as the same node. Stop that process "+
					"first. To add a node, use --join with an empty data directory, not a copy", c.self.ID, address)
			}
		}
		if address != c.self.Address || len(found.nodes)+len(found.waiting) == 0 {
			continue
		}
		if c.mayBeStaleName() {
			return notYet{fmt.Errorf("this node's name leads to another process: waiting for DNS to change. If %s is not the name of "+
				"this machine, correct --advertise (%v)", address, found)}
		}
		return fmt.Errorf("another process is answering at this node's address (%v): stop it, or advertise a different address", found)
	}
	return nil
}

// markRemoved keeps the node from serving after a restart at which it reaches no other node.
func (c nodeConfig) markRemoved() {
	store, err := disk.Open(c.dir, disk.Identity{Cluster: c.stored.Cluster, Node: actors.NodeID(c.self.ID)})
	if err == nil {
		defer store.Close()
		err = node.MarkRemoved(store.Files(), c.self.ID)
	}
	if err != nil {
		c.log.Warn("cannot record that this node was removed: do not start it on this directory again", "error", err)
	}
}

// mapOfOthers returns the map of the first other node that answers, or the zero map. It reveals whether a copy of this
// node has moved to another address since the stored map was written.
func (c nodeConfig) mapOfOthers(ctx context.Context) ring.Map {
	if !c.stored.Bootstrapped() {
		return ring.Map{} // the others may run a release that does not answer this request
	}
	ctx, cancel := context.WithTimeout(ctx, rivalTimeout)
	defer cancel()
	addresses := slices.Clone(c.seeds)
	for _, id := range c.stored.DirectoryOwners {
		m, _ := c.stored.Member(id)
		addresses = append(addresses, cmp.Or(c.shape.Listed(id).Address, m.Address))
	}
	for a := range c.security.peers.ProbeAll(ctx, addresses) {
		if a.Cluster == c.network() {
			m, _ := exchangeAddresses(ctx, a, c.security.peers, ring.Member{})
			return m
		}
	}
	return ring.Map{}
}

// warnOfMembers warns about members whose addresses other nodes cannot dial.
func (c nodeConfig) warnOfMembers() {
	for _, m := range c.shape.Members {
		for _, address := range []string{m.Address, m.Redis} {
			if setup.IsUnspecified(address) {
				c.log.Warn("other nodes cannot reach a member at this address: put a reachable address in --members, and pass this one to "+
					"--listen or --listen-redis", "member", m.ID, "address", address)
			}
		}
	}
}
