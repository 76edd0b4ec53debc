package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/actors/disk"
	"github.com/understudy-kv/understudy/actors/tcp"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/node"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/server/admin"
	"github.com/understudy-kv/understudy/ring"
)

const (
	seedPause   = 250 * time.Millisecond // between two attempts
	seedTimeout = 3 * time.Second        // for one probe or command
)

// A notYet is a temporary error, after which joining is retried.
type notYet struct{ error }

// awaitIdentity returns once the data directory belongs to a node. Either it already did, or init has created a cluster
// in it, or this process has joined a cluster. It never creates a cluster itself, because a machine that has lost its
// volume restarts with the same flags and would create a second cluster.
func awaitIdentity(ctx context.Context, c nodeConfig) error {
	_, err := disk.Peek(c.dir)
	switch {
	case !errors.Is(err, disk.ErrBlank):
		return err
	case c.self.ID != 0:
		return invalid(fmt.Errorf("--members is missing, and %w: to join a cluster, omit --node, because the cluster assigns the ID", err))
	case len(c.seeds) == 0 && (c.embedded() || (c.self.Address == "" && c.listen == "")):
		return invalid(fmt.Errorf("%w: create a cluster with 'understudy init', or join one with --join and --advertise", err))
	}
	if err := c.completeAddresses(ring.Member{}); err != nil {
		return err
	}
	if err := c.protectPorts(); err != nil {
		return err
	}
	if err := c.checkRivals(ctx); err != nil {
		return err
	}
	stop, err := answerAsWaiting(c)
	if err != nil {
		return err
	}
	defer stop()
	c.report("%s is empty: waiting for a cluster to join, or for 'understudy init'", c.dir)
	c.self.Nonce = max(rand.Uint64(), 1)
	for waits := (waitLog{log: c.log}); ctx.Err() == nil; sleep(ctx, seedPause) {
		if _, err = disk.Peek(c.dir); errors.Is(err, disk.ErrBlank) {
			err = c.join(ctx)
		} else if err == nil {
			err = disk.CheckUnused(c.dir) // init may still be running
		}
		if !errors.As(err, new(notYet)) && !errors.Is(err, disk.ErrInUse) && !errors.Is(err, disk.ErrNotBlank) {
			return err
		}
		waits.note(err)
	}
	return ctx.Err()
}

// answerAsWaiting reports to init and to health checks that this process is alive but not yet a member. It binds all
// ports, so that a process which could not serve does not become a member.
func answerAsWaiting(c nodeConfig) (stop func(), err error) {
	ports, err := c.openPorts()
	if err != nil {
		return nil, err
	}
	ports.closeClientPorts()
	transport, err := tcp.NewWaiting(c.transportConfig(tcp.Config{Listener: ports.peers}))
	if err != nil {
		ports.close()
		return nil, err
	}
	var health *admin.Server
	if ports.health != nil {
		health = admin.Config{Log: c.log}.Serve(ports.health)
	}
	return func() {
		transport.Close()
		if health != nil {
			health.Close()
		}
		ports.close()
	}, nil
}

// join makes one attempt to join the cluster of the seeds. It validates the flags and the data directory before it
// contacts the cluster.
func (c *nodeConfig) join(ctx context.Context) error {
	found := probeSeeds(ctx, c.seeds, c.security.peers)
	if len(found.nodes) == 0 {
		return cmp.Or[error](secretMismatch(found), notYet{fmt.Errorf("no cluster found at the --join addresses: %v", found)})
	}
	seed := found.nodes[rand.N(len(found.nodes))]
	if i := slices.IndexFunc(found.nodes, func(a tcp.Answer) bool { return a.Cluster != seed.Cluster }); i >= 0 {
		return fmt.Errorf("--join includes nodes of two clusters, or with different election timeouts (%s and %s): list the nodes of only "+
			"one cluster", seed.Address, found.nodes[i].Address)
	}
	ctx, cancel := context.WithTimeout(ctx, seedTimeout)
	defer cancel()
	peers := c.security.peers
	cluster, err := router.New(ctx, router.Config{
		Addresses: []string{seed.Address}, TLS: peers.TLS, Secret: peers.Secret, SecretOptional: peers.SecretOptional,
		Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		return notYet{err}
	}
	defer cluster.Close()
	m := cluster.Map().Map
	if !m.Bootstrapped() {
		return notYet{errors.New("the cluster is still starting, and accepts new nodes once its directory group runs; " +
			"if this lasts, see 'understudy status'")}
	}
	if err := c.adopt(m); err != nil {
		return err
	}
	if networkID(m.Cluster, c.tuning.ElectionTimeout) != seed.Cluster {
		if !c.electionGiven {
			return notYet{errors.New("the cluster's election timeout is being changed")}
		}
		return fmt.Errorf("--election-timeout %v differs from the cluster's %v: omit the flag", c.tuning.ElectionTimeout, m.Settings.ElectionTimeout)
	}
	return disk.Create(disk.OS{}, c.dir, func(files *disk.Files) (disk.Identity, error) {
		m, self, err := requestMembership(ctx, cluster, c.self)
		if err != nil {
			return disk.Identity{}, err
		}
		if old := c.self.Replaces; old != 0 && m.WasRemoved(old) {
			c.log.Info("ignoring --replace, because that node has already been replaced or removed", "node", old)
		}
		place := ""
		if self.Replaces != 0 {
			place = fmt.Sprintf(", replacing node %d", self.Replaces)
		}
		c.report("joined the cluster %q as node %d%s", m.Name, self.ID, place)
		return disk.Identity{Cluster: m.Cluster, Node: actors.NodeID(self.ID)}, node.SaveMap(files, m)
	})
}

// requestMembership asks the directory group for a node ID. A repeated request with the same nonce gets the same ID.
func requestMembership(ctx context.Context, cluster *router.Client, self ring.Member) (ring.Map, ring.Member, error) {
	command := directory.JoinCommand(cluster.Map().Map, self)
	m, err := cluster.Admin(ctx, command)
	if refusal, ok := errors.AsType[*directory.Refusal](err); ok && refusal.Code != directory.TryAgain {
		if m, unread := cluster.Admin(ctx, directory.Command{}); unread != nil || directory.JoinCommand(m, self).Member != command.Member {
			return m, self, notYet{err} // the seed's map may have been out of date
		}
		return m, self, fmt.Errorf("the cluster rejected this node: %w", err)
	}
	if member, joined := directory.Joined(m, self); joined {
		return m, member, nil
	}
	return m, self, notYet{cmp.Or(err, errors.New("the cluster map does not include this node"))}
}

// probeResults are the answers at some addresses, by kind.
type probeResults struct {
	nodes   []tcp.Answer
	waiting map[uint32]string // the address of each process that is waiting to join, by its process number
	failed  []tcp.Answer
}

func probeSeeds(ctx context.Context, seeds []string, secured tcp.Credentials) probeResults {
	ctx, cancel := context.WithTimeout(ctx, seedTimeout)
	defer cancel()
	found := probeResults{waiting: map[uint32]string{}}
	for a := range secured.ProbeAll(ctx, seeds) {
		switch process, waits := a.Waiting(); {
		case waits:
			found.waiting[process] = a.Address
		case a.Err != nil:
			found.failed = append(found.failed, a)
		default:
			found.nodes = append(found.nodes, a)
		}
	}
	return found
}

// String describes the answer from each address.
func (r probeResults) String() string {
	var parts []string
	for _, a := range r.nodes {
		parts = append(parts, fmt.Sprintf("%s is node %v", a.Address, a.Node))
	}
	for _, address := range r.waiting {
		parts = append(parts, address+" is waiting")
	}
	for _, a := range r.failed {
		parts = append(parts, a.Err.Error())
	}
	slices.Sort(parts)
	return cmp.Or(strings.Join(parts, "; "), "--join is not set")
}

// usualWait is how long a process may wait to start, as for init or for its predecessor to count as down, before it warns.
const usualWait = 30 * time.Second

// A waitLog logs why a process is waiting, whenever the reason changes and again after each usualWait.
type waitLog struct {
	log    *slog.Logger
	reason string // the text up to the first colon, because the details differ between attempts
	began  time.Time
	at     time.Time
}

func (w *waitLog) note(err error) {
	reason, _, _ := strings.Cut(err.Error(), ":")
	if reason == w.reason && time.Since(w.at) < usualWait {
		return
	}
	w.reason, w.at = reason, time.Now()
	if w.began = cmp.Or(w.began, w.at); w.at.Sub(w.began) < usualWait {
		w.log.Info("waiting to start", "reason", err.Error())
	} else {
		w.log.Warn("cannot start yet; retrying", "reason", err.Error())
	}
}

// secretMismatch returns an error if a joining process should give up because of its secret. It keeps
// waiting if more waiting processes share its secret than refuse it, since the mistake is then elsewhere.
func secretMismatch(found probeResults) error {
	var refusals []error
	for _, a := range found.failed {
		if errors.Is(a.Err, tcp.ErrSecret) {
			refusals = append(refusals, a.Err)
		}
	}
	if len(refusals) == 0 || len(refusals) < len(found.waiting) {
		return nil
	}
	return fmt.Errorf("cannot join: %w", refusals[0])
}

// sleep waits for d, or until ctx ends.
func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}
