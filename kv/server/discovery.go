package server

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/actors/tcp"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/server/admin"
	"github.com/understudy-kv/understudy/kv/server/setup"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// discoveryName is the actor that answers [exchangeAddresses].
const discoveryName = "discovery"

const (
	maxSearchPause = 8 * time.Second
	// forgetAfter is how long a removed node is still dialled, so that it receives the map that records its removal, and
	// the replies for the clients that it then drains.
	forgetAfter = 5 * time.Second
	// patrolInterval is the time between two searches for a removed initial member.
	patrolInterval = 5 * time.Second
)

// A discovery supplies a node's transport with the addresses of the other nodes, and the directory group with the
// node's own address. The cluster map is not enough for that, because it changes only while a majority of the directory
// group is connected.
//
//  1. A member is first dialled at its address in --members, or else in the map.
//  2. While members are missing, the node probes its seeds and all addresses it has heard for them.
//     An address is replaced only by one at which that member of this cluster has answered.
//  3. It also sends its address to other nodes, and asks which addresses they use. It does so as a client,
//     since they may be unable to dial it. A node that was removed learns of it this way.
//  4. While the map differs from the node's own addresses or settings, it asks the directory group to update it.
//  5. If the sole initial member was removed, the node keeps looking for it at its seeds and at that
//     member's last address. An early copy of that member knows no other node that it could ask.
type discovery struct {
	config    nodeConfig
	transport *tcp.Transport
	wake      chan struct{} // signals that there is a new address to try
	// sendToNode delivers a message to the root actor of this node.
	sendToNode func(actors.Message)

	mu      sync.Mutex
	current ring.Map
	dialled map[ring.NodeID]string
	hints   map[ring.NodeID]string // the alternative address that was last reported for each member
	warned  map[string]bool
	// founderAddress is the last address of the sole initial member.
	founderAddress string
}

func newDiscovery(c nodeConfig, transport *tcp.Transport, sendToNode func(actors.Message)) *discovery {
	d := &discovery{
		config: c, transport: transport, sendToNode: sendToNode, wake: make(chan struct{}, 1),
		dialled: map[ring.NodeID]string{c.self.ID: c.self.Address}, hints: map[ring.NodeID]string{}, warned: map[string]bool{},
	}
	d.setMap(c.stored)
	return d
}

// setMap is called with each newer map that the node adopts.
func (d *discovery) setMap(m ring.Map) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, member := range m.Members {
		if slices.Equal(m.DirectoryFounders, []ring.NodeID{member.ID}) {
			d.founderAddress = cmp.Or(member.Address, d.founderAddress)
		}
		if old, known := d.current.Member(member.ID); !known || old.Address != member.Address {
			d.hint(member)
		}
	}
	for id := range d.dialled {
		if m.WasRemoved(id) {
			delete(d.dialled, id)
			delete(d.hints, id)
			time.AfterFunc(forgetAfter, func() { d.transport.Forget(actors.NodeID(id)) })
		}
	}
	d.current = m
	sameID := func(a, b ring.Member) bool { return a.ID == b.ID }
	if c := d.config; len(c.shape.Members) > 0 && !c.local && !slices.EqualFunc(c.shape.Members, m.Members, sameID) {
		d.warnOnce("the cluster's members no longer match --members: replace --members and --node with --join, or initial members that " +
			"lose their disks could create the cluster a second time")
	}
}

// hint records an unverified address for a member. The caller holds the mutex.
func (d *discovery) hint(m ring.Member) {
	if d.dialled[m.ID] == "" {
		d.dial(m.ID, cmp.Or(d.config.shape.Listed(m.ID).Address, m.Address))
	}
	if m.ID != d.config.self.ID && m.Address != "" && m.Address != d.dialled[m.ID] && m.Address != d.hints[m.ID] {
		d.hints[m.ID] = m.Address
		select {
		case d.wake <- struct{}{}:
		default:
		}
	}
}

// dial sets the address at which a member is dialled. The caller holds the mutex.
func (d *discovery) dial(id ring.NodeID, address string) {
	d.dialled[id] = address
	if address != d.config.self.Address { // otherwise this node has taken over the member's address
		d.transport.Learn(actors.NodeID(id), address)
	}
}

// warnOnce logs a warning unless the same text was logged before. The caller holds the mutex.
func (d *discovery) warnOnce(text string, args ...any) {
	if !d.warned[text] {
		d.warned[text] = true
		d.config.log.Warn(text, args...)
	}
}

func (d *discovery) newest() ring.Map {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.current
}

// watch searches for missing members, with backoff, until ctx ends. It always searches once, in order to detect seeds
// that belong to another cluster.
func (d *discovery) watch(ctx context.Context, monitor *admin.Monitor) {
	var before []ring.NodeID
	d.search(ctx, nil)
	for pause, next := seedPause, time.Now(); ctx.Err() == nil; sleep(ctx, seedPause) {
		missing := d.missing(monitor.State().Hearings)
		changed := !slices.Equal(missing, before)
		select {
		case <-d.wake:
			changed = true
		default:
		}
		before = missing
		if changed {
			pause, next = seedPause, time.Time{}
		}
		if len(missing) > 0 && time.Now().After(next) {
			d.search(ctx, missing)
			pause = min(2*pause, maxSearchPause)
			next = time.Now().Add(pause)
		}
		if pause == maxSearchPause {
			d.warnIfJoining()
		}
	}
}

// patrol looks for a running copy of the removed initial member and sends it the map, until ctx ends.
func (d *discovery) patrol(ctx context.Context) {
	m := d.config.stored
	for ; ctx.Err() == nil; sleep(ctx, patrolInterval) {
		previous := m
		d.mu.Lock()
		m = d.current
		addresses := slices.Clone(d.config.seeds)
		if d.founderAddress != "" && !slices.Contains(addresses, d.founderAddress) {
			addresses = append(addresses, d.founderAddress)
		}
		d.mu.Unlock()
		if d.config.local || len(m.DirectoryFounders) != 1 || !m.WasRemoved(m.DirectoryFounders[0]) {
			continue
		}
		for _, a := range probeSeeds(ctx, addresses, d.config.security.peers).nodes {
			if a.Cluster == d.config.network() && m.WasRemoved(ring.NodeID(a.Node)) {
				d.dismiss(ctx, a, m, previous)
			}
		}
	}
}

// dismiss sends the map m to a node that it has removed. A node that has just been removed runs for a moment longer. The
// warning therefore requires that the previous patrol knew of the removal, and that the node does not.
func (d *discovery) dismiss(ctx context.Context, a tcp.Answer, m, previous ring.Map) {
	id := ring.NodeID(a.Node)
	// The node may exit before it answers. If the request is lost, the next patrol repeats it.
	answer, _ := askDiscovery(ctx, a, d.config.security.peers, directory.Command{Kind: directory.Announce, Map: m})
	if previous.WasRemoved(id) && !answer.WasRemoved(id) && ctx.Err() == nil {
		d.config.log.Warn("a removed node is running on an old copy of its data: telling it to exit", "node", a.Node, "address", a.Address)
	}
}

func (d *discovery) warnIfJoining() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if self, _ := d.current.Member(d.config.self.ID); self.State == ring.Joining {
		d.warnOnce("this node has joined, but other nodes cannot reach it: check --advertise and your firewalls", "address", d.config.self.Address)
	}
}

// missing returns the members that this node cannot dial, or from which it receives no heartbeats.
func (d *discovery) missing(hearings []wire.Hearing) (missing []ring.NodeID) {
	silent := map[actors.NodeID]bool{}
	for _, h := range hearings {
		silent[h.Node] = h.Silent
	}
	for _, m := range d.newest().Members {
		id := actors.NodeID(m.ID)
		if m.ID != d.config.self.ID && (silent[id] || d.transport.Unreachable(id)) {
			missing = append(missing, m.ID)
		}
	}
	return missing
}

// search exchanges addresses with each missing member that it finds, and with one other node.
func (d *discovery) search(ctx context.Context, missing []ring.NodeID) {
	c := d.config
	ctx, cancel := context.WithTimeout(ctx, seedTimeout)
	defer cancel()
	var exchanges sync.WaitGroup
	defer exchanges.Wait()
	asked, askedOther := map[ring.NodeID]bool{c.self.ID: true}, len(missing) == 0
	for a := range c.security.peers.ProbeAll(ctx, d.candidates(missing)) {
		id := ring.NodeID(a.Node)
		wanted := slices.Contains(missing, id)
		if a.Err != nil || !d.accept(a, wanted && !asked[id]) || asked[id] || (!wanted && askedOther) {
			continue
		}
		asked[id], askedOther = true, askedOther || !wanted
		exchanges.Go(func() {
			if m, err := exchangeAddresses(ctx, a, c.security.peers, c.self); err == nil {
				d.learnFrom(m)
			}
		})
	}
}

// candidates returns the addresses at which to look for the missing members, and for a node that
// knows where they are.
func (d *discovery) candidates(missing []ring.NodeID) []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	addresses := slices.Clone(d.config.seeds)
	for _, id := range missing {
		m, _ := d.current.Member(id)
		addresses = append(addresses, d.dialled[id], d.config.shape.Listed(id).Address)
		// Other dev clusters have the same id, and may have the ports that this one had before.
		if !d.config.local || d.config.shape.Listed(id).ID == 0 {
			addresses = append(addresses, d.hints[id], m.Address)
		}
	}
	others := ring.Without(slices.Collect(maps.Keys(d.dialled)), append(slices.Clip(missing), d.config.self.ID))
	if len(missing) > 0 && len(others) > 0 {
		addresses = append(addresses, d.dialled[others[rand.N(len(others))]])
	}
	slices.Sort(addresses)
	return slices.DeleteFunc(slices.Compact(addresses), func(a string) bool { return a == "" })
}

// accept reports whether a node of this cluster has answered. If it was missing, it is dialled at
// that address from now on.
func (d *discovery) accept(a tcp.Answer, missing bool) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if a.Cluster != d.config.network() {
		d.warnOnce("a node with a different cluster ID or election timeout is answering at one of this cluster's addresses", "address", a.Address)
		return false
	}
	if id := ring.NodeID(a.Node); missing && d.dialled[id] != a.Address && d.transport.Unreachable(a.Node) && !d.current.WasRemoved(id) {
		d.config.log.Info("found a member at a new address", "member", id, "address", a.Address)
		d.dial(id, a.Address)
	}
	return true
}

// learnFrom processes another node's map, which contains the addresses that this other node dials.
func (d *discovery) learnFrom(m ring.Map) {
	if m.WasRemoved(d.config.self.ID) {
		d.removed(m)
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, member := range m.Members {
		if !d.current.WasRemoved(member.ID) {
			d.hint(member)
		}
	}
}

// removed stops this node, because it is not a member in the map m. If m is newer than its own map, the node first
// records the removal on its disk.
func (d *discovery) removed(m ring.Map) {
	if own := d.newest(); m.Cluster == own.Cluster && m.Epoch > own.Epoch {
		d.sendToNode(m)
	} else {
		d.config.failed(node.RemovedError(d.config.self.ID))
	}
}

// Receive answers [exchangeAddresses].
func (d *discovery) Receive(ctx actors.Context, from actors.Ref, m actors.Message) {
	request, ok := m.(message.Request)
	if !ok {
		return
	}
	command, err := directory.DecodeCommand(request.Body)
	if err != nil {
		return
	}
	if command.Map.Cluster == d.config.stored.Cluster && command.Map.WasRemoved(d.config.self.ID) {
		d.removed(command.Map)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	answer := d.current
	switch _, member := d.current.Member(command.Member.ID); {
	case member:
		d.hint(command.Member)
		answer = withAddresses(answer, func(id ring.NodeID) ring.Member { return ring.Member{Address: d.dialled[id]} })
	case !d.current.Bootstrapped() && command.Member.ID >= d.current.NextID:
		// This node has fallen back to its initial map, and may know no other node from which to fetch a newer one.
		d.hint(command.Member)
	}
	ctx.Send(from, message.Response{ID: request.ID, Outcome: message.Done, Body: directory.Reply{Map: answer}.AppendTo(nil)})
}

// exchangeAddresses sends the address of self to a node, and returns that node's map. If self is a member, the map
// contains the addresses that the node currently dials.
func exchangeAddresses(ctx context.Context, with tcp.Answer, secured tcp.Credentials, self ring.Member) (ring.Map, error) {
	return askDiscovery(ctx, with, secured, directory.Command{Kind: directory.Announce, Member: self})
}

// askDiscovery sends a command to another node's discovery actor, and returns the map in its answer.
func askDiscovery(ctx context.Context, with tcp.Answer, secured tcp.Credentials, command directory.Command) (ring.Map, error) {
	ctx, cancel := context.WithTimeout(ctx, seedTimeout)
	defer cancel()
	answers := make(chan actors.Message, 1)
	from := actors.Ref{Node: wire.ClientID(rand.Uint64()), Name: discoveryName}
	transport, err := tcp.New(tcp.Config{
		Node: from.Node, Cluster: with.Cluster, Peers: map[actors.NodeID]string{with.Node: with.Address},
		Codec: wire.Codec{}, TLS: secured.TLS, Secret: secured.Secret, SecretOptional: secured.SecretOptional, Log: slog.New(slog.DiscardHandler),
		Deliver: func(_, _ actors.Ref, m actors.Message) {
			select {
			case answers <- m:
			default:
			}
		},
	})
	if err != nil {
		return ring.Map{}, err
	}
	defer transport.Close()
	transport.Send(from, actors.Ref{Node: with.Node, Name: discoveryName}, message.Request{Body: command.AppendTo(nil)})
	select {
	case m := <-answers:
		response, _ := m.(message.Response)
		reply, err := directory.DecodeReply(response.Body)
		return reply.Map, err
	case <-ctx.Done():
		return ring.Map{}, ctx.Err()
	}
}

// announce keeps this node's entry in the cluster map up to date until ctx ends. It starts only after the node has
// loaded its journal, so that a node whose disk the others reject changes nothing.
func (d *discovery) announce(ctx context.Context, cluster *nodeRouter, monitor *admin.Monitor) {
	for pause := seedPause; ctx.Err() == nil; sleep(ctx, pause) {
		command := d.config.correction(d.newest())
		if command.Kind == 0 || !monitor.State().Recovered {
			continue
		}
		if err := cluster.submitAdmin(ctx, command); err != nil {
			d.config.log.Debug("the directory group did not accept a command; retrying", "command", command.Kind, "error", err)
			continue
		}
		pause = min(2*pause, maxSearchPause) // backs off, because two nodes that claim one address would overwrite each other
	}
}

// correction returns the command that updates m to match this node, or the zero command if m already matches. A node
// that reaches the directory group has the cluster's election timeout, because the handshake would fail otherwise.
func (c nodeConfig) correction(m ring.Map) directory.Command {
	known, member := m.Member(c.self.ID)
	switch {
	case !m.Bootstrapped() || !member:
	case m.Settings.ElectionTimeout != c.tuning.ElectionTimeout:
		return directory.Command{Kind: directory.Configure, Settings: ring.Settings{ElectionTimeout: c.tuning.ElectionTimeout}}
	case setup.IsUnspecified(c.self.Address): // a wildcard address from --members is useless to other nodes
	case known.Address != c.self.Address || known.Redis != c.self.Redis || known.Zone != c.self.Zone,
		c.hasUnrecordedPort(known, m.Level):
		return directory.Command{Kind: directory.Announce, Member: c.self}
	}
	return directory.Command{}
}
