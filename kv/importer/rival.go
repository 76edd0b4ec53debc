package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// A master does not know that it has been replaced. This file looks for a rival: another server that may be receiving
// the application's writes.

// ErrUnconfirmedMaster means that the cluster holds everything that [Report.Masters] hold, but another server may have
// replaced one of them. The copy is complete if no client has written to another server.
var ErrUnconfirmedMaster = errors.New("another server may be the master")

// relatives are all servers that have been seen as a master, replica or Sentinel of a shard. They are safe for concurrent
// use.
type relatives struct {
	mu sync.Mutex
	// addresses has the masters and replicas. A failover can only promote one of them.
	addresses map[string]struct{}
	// sentinels is the highest number of Sentinels that have watched the master.
	sentinels int

	// vetted says that the last check of Sentinel has raised no doubt.
	vetted atomic.Bool
}

func (rs *relatives) note(r role) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if rs.addresses == nil {
		rs.addresses = map[string]struct{}{}
	}
	for address := range r.replicas {
		rs.addresses[address] = struct{}{}
	}
	if r.master != "" {
		rs.addresses[r.master] = struct{}{}
	}
}

// noteSentinels returns the highest number of Sentinels so far.
func (rs *relatives) noteSentinels(n int) int {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.sentinels = max(rs.sentinels, n)
	return rs.sentinels
}

func (rs *relatives) list() []string {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	return slices.Sorted(maps.Keys(rs.addresses))
}

const relativesInterval = 2 * time.Second

// watchRelatives notes the replicas of the source's relatives until ctx ends. The source lists only its own master and replicas,
// but a sibling or the replica of a replica can be promoted too.
func (s *shard) watchRelatives(ctx context.Context) {
	for ctx.Err() == nil {
		if source, err := s.probe(ctx, s.source.Address); err == nil {
			s.relatives.note(source)
			roles, _ := s.probeAll(ctx, s.relatives.list()) // a failure matters only at the end
			for _, r := range roles {
				if r.history == source.history {
					s.relatives.note(role{replicas: r.replicas}) // r may know its master by an address that is unreachable from here
				}
			}
		}
		sleep(ctx, relativesInterval)
	}
}

func (s *shard) probeAll(ctx context.Context, addresses []string) (roles []role, failures []error) {
	roles = make([]role, len(addresses))
	failures = make([]error, len(addresses))
	var wait sync.WaitGroup
	for i, address := range addresses {
		wait.Go(func() { roles[i], failures[i] = s.probe(ctx, address) })
	}
	wait.Wait()
	return roles, failures
}

// findRival returns a [*doubt] if another server may have replaced a master that currentMaster has returned.
func (s *shard) findRival(ctx context.Context, master role) error {
	unclear, err := s.askDeparted(ctx, master)
	if err != nil {
		return err
	}
	// Asking the Sentinels takes up to two seconds. After they have confirmed the master once, they need not be asked
	// again, because a failover would detach one of its replicas.
	if len(unclear) == 0 && len(master.replicas) > 0 && s.relatives.vetted.Load() {
		return nil
	}
	confirmed, err := s.askSentinels(ctx, master)
	s.relatives.vetted.Store(err == nil)
	if err != nil || confirmed || len(unclear) == 0 || s.clusterConfirms(ctx, master) {
		return err
	}
	return doubtf("%s", strings.Join(unclear, "; "))
}

// askDeparted asks the relatives that are not attached to a master for their roles. The error names a relative whose
// replication history has split from the master's. The list describes the relatives for which it is unclear whether
// they were promoted.
func (s *shard) askDeparted(ctx context.Context, master role) (unclear []string, err error) {
	known := s.relatives.list()
	if !slices.ContainsFunc(known, func(address string) bool { return !master.attached[address] }) {
		return nil, nil
	}
	roles, failures := s.probeAll(ctx, known)
	attached := maps.Clone(master.attached)
	for _, r := range roles {
		for address, isRecent := range r.replicas {
			if isRecent && r.history == master.history {
				attached[address] = true
			}
		}
	}
	for i, r := range roles {
		var state string
		switch {
		case attached[known[i]]:
			continue
		case failures[i] != nil:
			state = "does not reveal its role (" + failures[i].Error() + ")"
		case r.history == "":
			state = "does not reveal its role"
		case r.history == master.history:
			continue
		case r.previous == master.history:
			promoted := cmp.Or(r.master, known[i])
			return nil, doubtf("%s was promoted from a replica of %v to a master, so any writes that it has received since then are missing",
				promoted, master.server)
		case r.master == "" && r.history == master.previous:
			return nil, doubtf("%v no longer replicates %s, which is still a master, so that master's latest writes may be missing",
				master.server, known[i])
		case r.master == "": // a restart or a second promotion erases the common history
			state = "is now a master"
		case attached[r.master] || slices.Contains(known, r.master):
			continue // this loop also checks the relative's master
		default:
			state = "now replicates " + r.master
		}
		unclear = append(unclear, fmt.Sprintf("%s no longer replicates with %v and %s", known[i], master.server, state))
	}
	return unclear, nil
}

// clusterConfirms reports whether most masters of a Redis Cluster assign the shard's slots to a master. A replica needs
// the votes of such a majority to be elected.
func (s *shard) clusterConfirms(ctx context.Context, master role) bool {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var votes atomic.Int64
	var voters int64
	var wait sync.WaitGroup
	for _, n := range s.nodes {
		if n.slots != nil {
			voters++
		}
		wait.Go(func() {
			if s.votesFor(ctx, n, master) {
				votes.Add(1)
			}
		})
	}
	wait.Wait()
	return votes.Load() > voters/2
}

// votesFor reports whether a node has slots now, and assigns the shard's slots to a master.
func (s *shard) votesFor(ctx context.Context, node clusterNode, master role) bool {
	c, err := node.source(s.source, s.endpoints).dial(ctx)
	if err != nil {
		return false
	}
	defer c.close()
	nodes, err := clusterNodes(c)
	if err != nil || !slices.ContainsFunc(nodes, func(n clusterNode) bool { return n.asked != nil && n.slots != nil }) {
		return false
	}
	owner, err := s.masterAmong(nodes)
	if err != nil {
		return false
	}
	address := owner.source(s.source, s.endpoints).Address
	return address == master.server.Address || address == master.socket
}

// confirmMasters records the masters whose data the cluster now holds, and returns the doubts about them as one error.
func (im *Importer) confirmMasters(masters []string, rivals []error) error {
	im.tally.update(func(r *Report) { r.Masters = masters })
	if err := errors.Join(rivals...); err != nil {
		return fmt.Errorf("%w: %w", ErrUnconfirmedMaster, err)
	}
	return nil
}
