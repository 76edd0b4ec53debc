package resp

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/server/resp/internal/failover"
	"github.com/understudy-kv/understudy/ring"
)

const (
	// watchInterval is how often a node with a standalone or Sentinel port checks the master.
	watchInterval = failover.Interval
	// switchTimeout is how long a client waits for the directory group. Libraries give Sentinels little time.
	switchTimeout = 200 * time.Millisecond
	// failoverTimeout is how long a client waits for a master that answers.
	failoverTimeout = 2 * time.Second
	// awakeInterval is well below the length of a pause that takes a node out of service.
	awakeInterval = 2 * time.Second
)

// A sentinel names the master for Sentinel clients, and replaces it when its judge decides so. It is safe for concurrent use.
type sentinel struct {
	config    *Config
	judge     *failover.Judge
	publishAt func(port portKind, channel, payload string)
	life      context.Context
	stop      context.CancelFunc
	watching  sync.Once

	mu             fairMutex   // held while events are published
	newest         ring.Map    // the newest map seen
	master         ring.Member // of that map; zero until a client has asked some node
	confirmedEpoch uint64      // see [sentinel.hasConfirmed]
	masterSince    time.Time
	announced      announced
	awakeAt        time.Time // when this node's router last answered: see [sentinel.awaitRouter]

	troubled      atomic.Bool // see [router.Service]
	checkedOwnMap atomic.Bool // since its start, the node has looked for a newer map before it named itself
	handingOver   atomic.Bool // SENTINEL FAILOVER is running
}

// NodeRefused reports that another node has refused a connection. If it is the Sentinel master, it counts as down at once.
func (s *Server) NodeRefused(id ring.NodeID) { s.sentinel.judge.NoteRefusal(id) }

func (s *sentinel) init(c *Config, publishAt func(port portKind, channel, payload string)) {
	s.config, s.publishAt, s.mu = c, publishAt, newFairMutex()
	life, stop := context.WithCancel(context.Background())
	s.life, s.stop = orderedContext{life}, stop
	s.judge = failover.NewJudge(s.life, c.Self, c.Directory)
}

// An orderedContext has children that wait for its Done channel, and are woken in a fixed order, so that a simulation repeats.
// An ordinary context cancels its children in map order.
type orderedContext struct{ context.Context }

// Value hides the wrapped context, with which children would otherwise register.
func (orderedContext) Value(any) any { return nil }

// A sentinelView is the cluster as one node sees it.
type sentinelView struct {
	failover.View
	masterSince   time.Time
	unconfirmed   bool // the master must not be named: see sentinel_epoch.go
	hidesReplicas bool // replica ports serve only cluster clients
}

func (s *sentinel) view() sentinelView {
	m := s.config.Store.Map()
	master := s.adopt(m.Map)
	s.updateMembers(&m.Map)
	s.mu.Lock()
	masterSince := s.masterSince
	s.mu.Unlock()
	return sentinelView{View: s.judge.View(m, master), masterSince: masterSince, hidesReplicas: s.config.StrictCluster}
}

// updateMembers gives a map the members and the master of the newest map. The reply to a switch may be newer than the router's map, which
// in a new cluster still lacks the standalone ports of other nodes.
func (s *sentinel) updateMembers(m *ring.Map) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.newest.Epoch > m.Epoch {
		m.Epoch, m.Members = s.newest.Epoch, s.newest.Members
		m.SentinelMaster, m.OutgoingMaster, m.MasterEpoch = s.newest.SentinelMaster, s.newest.OutgoingMaster, s.newest.MasterEpoch
	}
}

// resolve returns the present view, after it has tried to replace a master that is down.
func (s *sentinel) resolve() sentinelView { return s.repair(s.view(), switchTimeout) }

// awaitMaster is resolve, but waits through a failover. Clients ask just after their master has died, before it counts as
// down. If they are sent to it again, some pause for seconds, and others return an error.
func (s *sentinel) awaitMaster() sentinelView {
	ctx, cancel := context.WithTimeout(s.life, failoverTimeout)
	defer cancel()
	s.awaitRouter(ctx)
	for {
		v := s.resolve()
		if v.CutOff || s.confirmMaster(ctx, v) {
			return v
		}
		if !sleep(ctx, watchInterval/4) {
			v.unconfirmed = !s.hasConfirmed(v.MasterEpoch)
			return v
		}
	}
}

// confirmMaster reports whether the master of a view may be named now.
func (s *sentinel) confirmMaster(ctx context.Context, v sentinelView) bool {
	if s.needsConfirmation(v.MasterEpoch) {
		return v.Serves(v.Master.ID) && s.confirmEpoch(ctx, v)
	}
	return s.judge.Confirm(ctx, v.View)
}

// awaitRouter lets the router run if it has not answered recently. After a pause of the process, a client's question may be
// read before the router has noticed that pause. The node would then name itself, and close the client's next connection.
func (s *sentinel) awaitRouter(ctx context.Context) {
	asked := time.Now()
	s.mu.Lock()
	isRecent := asked.Sub(s.awakeAt) < awakeInterval
	s.mu.Unlock()
	if isRecent || s.config.Directory == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, switchTimeout)
	defer cancel()
	_, _ = s.config.Directory.Status(ctx, actors.NodeID(s.config.Self)) // only the router's turn matters
	s.mu.Lock()
	s.awakeAt = asked
	s.mu.Unlock()
}
