package chaos

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/plan"
)

// A link is the path from one node to another, or the path between a client and a machine in both directions. A
// connection between two nodes belongs to the dialer's link, and its frames in the other direction use the reversed
// link.
type link struct {
	from, to ring.NodeID // zero on a client's link

	client  int // numbered from 1; zero between nodes
	machine *machine
}

func (l link) reversed() link {
	l.from, l.to = l.to, l.from
	return l
}

// A blockage stops the traffic on some links.
type blockage struct {
	covers func(link) bool
	// cuts is set if the blocked data is lost, together with its connection. Otherwise the data is delivered when the
	// blockage is lifted.
	cuts   bool
	lifted chan struct{}
}

// A distance gives some links the delay and bandwidth of a [plan.Distant] node.
type distance struct{ covers func(link) bool }

// A network carries all traffic between the nodes, and between clients and nodes. Its methods are safe for concurrent use.
type network struct {
	ctx     context.Context // ends all connections
	plan    plan.Plan
	running sync.WaitGroup
	// impaired is canceled by heal. Until then, packets are delayed and lost as the plan specifies.
	impaired context.Context
	heal     context.CancelFunc

	mu        sync.Mutex
	blockages map[*blockage]bool
	distances map[*distance]bool
	conns     map[*connection]bool
	dialed    int // connections of clients so far
}

func newNetwork(ctx context.Context, p plan.Plan) *network {
	n := &network{ctx: ctx, plan: p, blockages: map[*blockage]bool{}, distances: map[*distance]bool{}, conns: map[*connection]bool{}}
	n.impaired, n.heal = context.WithCancel(ctx)
	return n
}

// cut drops the traffic on some links until lift is called.
func (n *network) cut(covers func(link) bool) (lift func()) {
	return n.block(&blockage{covers: covers, cuts: true})
}

// clog holds the traffic on some links back until lift is called.
func (n *network) clog(covers func(link) bool) (lift func()) {
	return n.block(&blockage{covers: covers})
}

func (n *network) block(b *blockage) (lift func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	b.lifted = make(chan struct{})
	n.blockages[b] = true
	return func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		delete(n.blockages, b)
		close(b.lifted)
	}
}

// lengthen gives some links the delay and bandwidth of a distant node until lift is called.
func (n *network) lengthen(covers func(link) bool) (lift func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	d := &distance{covers}
	n.distances[d] = true
	return func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		delete(n.distances, d)
	}
}

func (n *network) isDistant(l link) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	for d := range n.distances {
		if d.covers(l) {
			return true
		}
	}
	return false
}

// pass waits until a link is open. It returns false if a cut has dropped the waiting data, or if ctx has ended.
func (n *network) pass(ctx context.Context, l link) bool {
	survived := true
	for b := n.blockageOf(l); b != nil; b = n.blockageOf(l) {
		survived = survived && !b.cuts
		select {
		case <-b.lifted:
		case <-ctx.Done():
			return false
		}
	}
	return survived
}

// blockageOf returns a blockage of a link, preferably a cut, or nil.
func (n *network) blockageOf(l link) (found *blockage) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for b := range n.blockages {
		if b.covers(l) && (found == nil || b.cuts) {
			found = b
		}
	}
	return found
}

// disconnect closes all connections of a client, and reports whether it had any.
func (n *network) disconnect(client int) (found bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for c := range n.conns {
		if c.link.client == client {
			c.close()
			found = true
		}
	}
	return found
}

// nextClient assigns connections to the plan's clients in turn.
func (n *network) nextClient() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.dialed++
	return 1 + n.dialed%max(n.plan.Work.Clients, 1)
}

// tailFactor is the extra delay of the rare slow packets, as a multiple of the mean latency. The simulator uses the
// same factor.
const tailFactor = 100

// delay draws the time that one packet needs on a link.
func (n *network) delay(l link) time.Duration {
	if n.isDistant(l) {
		return plan.DistantDelay
	}
	if n.impaired.Err() != nil {
		return 0
	}
	mean := n.plan.Network.Latency
	d := mean/2 + time.Duration(rand.ExpFloat64()*float64(mean/2))
	if rand.Float64() < n.plan.Network.Tail {
		d += tailFactor * mean
	}
	for _, slow := range n.plan.SlowLinks {
		a, b := ring.NodeID(slow.A), ring.NodeID(slow.B)
		if (l.from == a && l.to == b) || (l.from == b && l.to == a) {
			d += slow.Wait
		}
	}
	return d
}

// transmission returns how long a packet occupies a link.
func (n *network) transmission(l link, bytes int) time.Duration {
	bandwidth := n.plan.Limits.Bandwidth
	switch {
	case n.isDistant(l):
		bandwidth = plan.DistantBandwidth
	case l.client != 0 || bandwidth == 0 || n.impaired.Err() != nil:
		return 0
	}
	return time.Duration(bytes) * time.Second / time.Duration(bandwidth)
}
