package chaos

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/kv/server/status"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/cluster"
)

const (
	observeEvery = 100 * time.Millisecond
	// statusTimeout is short, so that a node that is down does not delay the status of the others for long.
	statusTimeout = 300 * time.Millisecond
)

var errNoAnswer = errors.New("no node answers")

// A view is what the nodes have reported.
type view struct {
	status.View
	asked time.Time // when the requests were sent
}

// peerAddresses returns the advertised peer addresses of all machines, including those without a node.
func (r *run) peerAddresses() (addresses []string) {
	for _, m := range r.machines {
		addresses = append(addresses, m.peer)
	}
	return addresses
}

// dial returns a Go client once a node answers, or nil if ctx ends first.
func dial(ctx context.Context, addresses []string) *client.Client {
	for ; ctx.Err() == nil; sleep(ctx, observeEvery) {
		if c, err := client.New(ctx, client.Config{Addresses: addresses, Log: slog.New(slog.DiscardHandler)}); err == nil {
			return c
		}
	}
	return nil
}

// connect connects the operator's client, and begins to observe the cluster.
func (r *run) connect() error {
	connected := make(chan *client.Client, 1)
	r.background.Go(func() {
		if c := dial(r.ctx, r.peerAddresses()); c != nil {
			defer c.Close()
			connected <- c
			r.observe(c)
		}
	})
	return r.awaitStart(func() error {
		select {
		case r.operator = <-connected:
			return nil
		default:
			return errNoAnswer
		}
	})
}

// observe polls the status of the nodes, and posts each view to the run's goroutine until the run ends.
func (r *run) observe(c *client.Client) {
	for ; r.ctx.Err() == nil; sleep(r.ctx, observeEvery) {
		v := view{asked: time.Now()}
		v.View = status.Observe(r.ctx, impatient{c})
		r.post(func() { r.adopt(v) })
	}
}

// impatient limits the wait for the status of a node.
type impatient struct{ *client.Client }

func (c impatient) Status(ctx context.Context, id actors.NodeID) (wire.NodeStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	return c.Client.Status(ctx, id)
}

// adopt makes v the current view. It updates the leaders, the IDs of new nodes, and which damage has been repaired.
func (r *run) adopt(v view) {
	r.view = v
	for p := range v.Groups() {
		if leader := v.Leader(p); leader != 0 && leader != r.leaders[p] {
			r.leaders[p] = leader
			r.logf("node %d leads %s", leader, status.GroupNames([]int{p}))
		}
	}
	for _, m := range v.Members {
		for _, n := range r.nodes {
			if n.id == 0 && n.peer == m.Address && r.nodeOf(m.ID) == nil {
				n.id = m.ID
				r.logf("%v has joined; its data directory is %s", n, r.cluster.Dir(n.slot))
			}
		}
	}
	for _, n := range r.members() {
		if !n.damagedAt.IsZero() && r.isIntact(n) {
			n.damagedAt = time.Time{}
		}
	}
	r.access.update(r.members())
	if !r.began.IsZero() {
		r.samples = append(r.samples, r.sample())
	}
}

// sample describes the current view for the checks of availability. It has the time of the view's requests, so that a change
// never seems to begin later than it did.
func (r *run) sample() cluster.Sample {
	v := r.view
	s := cluster.Sample{At: max(v.asked.Sub(r.began), 0), Voters: v.voterSets(), Master: int(v.Map.SentinelMaster), Outgoing: int(v.OutgoingMaster)}
	for _, n := range r.nodes {
		if n.id == 0 {
			continue
		}
		m, isMember := v.Member(n.id)
		s.Servers = append(s.Servers, cluster.ServerSample{
			Node: int(n.id), Absent: !isMember || n.fate != inService, Damaged: !n.damagedAt.IsZero(),
			Unwanted: m.Avoided || m.State == ring.Draining || m.State == ring.Removing,
		})
	}
	return s
}

// voterSets returns [cluster.Sample.Voters]. The map adds the sets of the nodes that have not answered, and the sets that a move
// may reach before the next view.
func (v view) voterSets() (sets [][]int) {
	for p := range v.Groups() {
		move, _ := v.Move(p)
		sets = append(sets, sortedIDs(v.OwnersOf(p)), sortedIDs(move.To))
		for _, answer := range v.Answers {
			replica, _ := answer.Replica(p)
			sets = append(sets, sortedIDs(replica.Raft.Configuration.Voters), sortedIDs(replica.Raft.Configuration.Outgoing))
		}
	}
	sets = slices.DeleteFunc(sets, func(set []int) bool { return len(set) == 0 })
	slices.SortFunc(sets, slices.Compare)
	return slices.CompactFunc(sets, slices.Equal)
}

func sortedIDs[ID ~uint64](ids []ID) (sorted []int) {
	for _, id := range ids {
		sorted = append(sorted, int(id))
	}
	slices.Sort(sorted)
	return sorted
}

// answers reports whether the current process of a node has loaded its data and answered in the newest view.
func (r *run) answers(n *node) bool {
	return n.process != nil && n.process.started.Before(r.view.asked) && r.view.Answers[n.id].Recovered
}
