package resp

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// Every node is a correct master, so the choice only decides where Sentinel clients connect. A switch is not free: some
// libraries close busy connections and repeat their commands. All nodes therefore name the master that the cluster map
// records, and replace it only when it cannot serve or is stopping. The leader of partition 0 is preferred, which saves a hop.

const (
	// watchInterval is how often a node with standalone or Sentinel clients checks the master.
	watchInterval = 100 * time.Millisecond
	// switchTimeout is how long a client waits for the directory group. Libraries give Sentinels little time.
	switchTimeout = 200 * time.Millisecond
	// failoverTimeout is how long a client waits for a master that answers.
	failoverTimeout = 2 * time.Second
	// leaderPatience is how long the successor of an unreachable master is not chosen, while this node knows no leader.
	leaderPatience = 3 * time.Second
	// awakeInterval is well below the length of a pause that takes a node out of service.
	awakeInterval = 2 * time.Second
)

// A sentinel chooses the master for Sentinel clients. It is safe for concurrent use.
type sentinel struct {
	config    *Config
	publishAt func(port portKind, channel, payload string)
	life      context.Context
	stop      context.CancelFunc
	watching  sync.Once

	mu          sync.Mutex
	epoch       uint64        // of the newest map seen
	members     []ring.Member // of that map
	master      ring.Member   // as last announced; zero until a client has asked some node
	masterSince time.Time
	announced   announced

	cutOff        bool                      // see [router.Service.CutOff] and [router.Service.OutOfService]
	awakeAt       time.Time                 // when this node's router last answered: see [sentinel.awaitRouter]
	unreachableAt map[ring.NodeID]time.Time // since when a node is unreachable; replaced, never changed in place
	inquest       inquest

	refusedAt map[ring.NodeID]time.Time // when a node last refused a connection

	handingOver atomic.Bool // SENTINEL FAILOVER is running
}

// NodeRefused reports that another node has refused a connection. If it is the Sentinel master, it counts as down at once.
func (s *Server) NodeRefused(id ring.NodeID) {
	s.sentinel.mu.Lock()
	defer s.sentinel.mu.Unlock()
	s.sentinel.refusedAt[id] = time.Now()
}

// hasRefused reports whether a node has refused a connection within the last second.
func (s *sentinel) hasRefused(id ring.NodeID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.refusedRecently(id)
}

// refusedRecently is hasRefused for a caller that holds the mutex.
func (s *sentinel) refusedRecently(id ring.NodeID) bool {
	return time.Since(s.refusedAt[id]) < time.Second
}

func (s *sentinel) init(c *Config, publishAt func(port portKind, channel, payload string)) {
	s.config, s.publishAt, s.refusedAt = c, publishAt, map[ring.NodeID]time.Time{}
	s.life, s.stop = context.WithCancel(context.Background())
}

// A sentinelView is the cluster as one node sees it.
type sentinelView struct {
	wire.ClusterMap
	self   ring.NodeID
	silent map[ring.NodeID]bool
	cutOff bool // this node reaches too few replicas to judge the master, or has just woken from a pause
	master ring.Member

	masterSince   time.Time
	unreachableAt map[ring.NodeID]time.Time

	// These fields are set if this node cannot reach the master.
	unreachableFor time.Duration
	verdict        verdict
}

func (s *sentinel) view() sentinelView {
	v := sentinelView{ClusterMap: s.config.Store.Map(), self: s.config.Self, silent: map[ring.NodeID]bool{}}
	v.master = s.adopt(v.Map)
	s.mu.Lock()
	v.unreachableAt, v.masterSince = s.unreachableAt, s.masterSince
	v.cutOff = s.cutOff || len(v.Owners) == 0
	s.mu.Unlock()
	for id := range v.unreachableAt {
		v.silent[id] = true
	}
	s.updateMembers(&v)
	since, unreachable := v.unreachableAt[v.master.ID]
	if unreachable {
		v.unreachableFor = time.Since(since)
	}
	switch {
	case s.hasRefused(v.master.ID):
		v.silent[v.master.ID], v.verdict = true, masterLost
	case unreachable && !v.cutOff:
		v.verdict = s.judgeMaster(v)
		v.silent[v.master.ID] = v.verdict != masterReached || v.unreachableFor < witnessLag
	}
	return v
}

// setService records which nodes this node reaches.
func (s *sentinel) setService(service router.Service) {
	s.mu.Lock()
	defer s.mu.Unlock()
	unreachableAt := map[ring.NodeID]time.Time{}
	for _, node := range service.Unreachable {
		since, known := s.unreachableAt[ring.NodeID(node)]
		if !known {
			since = time.Now()
		}
		unreachableAt[ring.NodeID(node)] = since
	}
	s.cutOff, s.unreachableAt = service.CutOff || service.OutOfService, unreachableAt
}

// updateMembers gives a view the members of the newest map. The reply to a switch may be newer than the router's map, which
// in a new cluster still lacks the standalone ports of other nodes.
func (s *sentinel) updateMembers(v *sentinelView) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.epoch > v.Epoch {
		v.Epoch, v.Members = s.epoch, s.members
	}
}

// serves reports whether clients can be sent to a node.
func (v sentinelView) serves(id ring.NodeID) bool {
	member, _ := v.Member(id)
	return member.Standalone != "" && !member.Down && !v.silent[id]
}

// needsNewMaster reports whether the master is known not to serve. It is not enough that this node cannot reach it.
func (v sentinelView) needsNewMaster() bool {
	master, _ := v.Member(v.master.ID)
	return master.Standalone == "" || master.Down || v.verdict == masterLost
}

// successor returns the node that should replace the master. It reports false while partition 0 elects a leader.
func (v sentinelView) successor() (ring.Member, bool) {
	leader, known := leaderOf(v.ClusterMap, 0)
	electing := !known || v.silent[leader.ID]
	if v.cutOff || (electing && v.unreachableFor < leaderPatience) {
		return ring.Member{}, false
	}
	candidates := v.candidates(leader)
	if len(candidates) == 0 {
		return ring.Member{}, false
	}
	return candidates[0], true
}

// candidates returns the nodes other than the master to which clients can be sent, the most suitable first. The preferred
// node wins among equals.
func (v sentinelView) candidates(preferred ring.Member) []ring.Member {
	rank := func(m ring.Member) int {
		switch {
		case m.LeadsLast():
			return 2
		case m.ID != preferred.ID:
			return 1
		}
		return 0
	}
	list := slices.DeleteFunc(slices.Clone(v.Members), func(m ring.Member) bool { return m.ID == v.master.ID || !v.serves(m.ID) })
	slices.SortStableFunc(list, func(a, b ring.Member) int { return rank(a) - rank(b) })
	return list
}

// resolve returns the present view, after it has tried to replace a master that is down.
func (s *sentinel) resolve() sentinelView { return s.repair(s.view()) }

// repair tries to replace the master of a view if it is down, and returns the resulting view.
func (s *sentinel) repair(v sentinelView) sentinelView {
	if v.needsNewMaster() {
		ctx, cancel := context.WithTimeout(s.life, switchTimeout)
		defer cancel()
		if next := s.replace(ctx, v); next.ID != v.master.ID {
			v.master, v.masterSince, v.verdict, v.unreachableFor = next, time.Now(), undecided, 0
		}
		s.updateMembers(&v)
	}
	return v
}

// awaitMaster is resolve, but waits through a failover. Clients ask just after their master has died, before it counts as
// down. If they are sent to it again, some pause for seconds, and others return an error.
func (s *sentinel) awaitMaster() sentinelView {
	ctx, cancel := context.WithTimeout(s.life, failoverTimeout)
	defer cancel()
	s.awaitRouter(ctx)
	for {
		v := s.resolve()
		if v.cutOff || (v.serves(v.master.ID) && (v.verdict == masterReached || s.answers(ctx, v.master.ID))) {
			return v
		}
		select {
		case <-ctx.Done():
			return v
		case <-time.After(watchInterval / 2):
		}
	}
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

// answers reports whether a node answers now.
func (s *sentinel) answers(ctx context.Context, id ring.NodeID) bool {
	if id == s.config.Self || s.config.Directory == nil {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, failoverTimeout/4)
	defer cancel()
	asked := time.Now()
	for ctx.Err() == nil {
		attempt, cancel := context.WithTimeout(ctx, watchInterval+time.Since(asked))
		_, err := s.config.Directory.Status(attempt, actors.NodeID(id))
		timedOut := attempt.Err() != nil
		cancel()
		if !timedOut || s.hasRefused(id) {
			return err == nil
		}
	}
	return false
}

// replace switches to a successor if there is one, and returns the master.
func (s *sentinel) replace(ctx context.Context, v sentinelView) ring.Member {
	next, found := v.successor()
	if !found {
		return v.master
	}
	if !v.Elastic() || v.Level < directory.StandaloneLevel || s.config.Directory == nil { // each node has to choose for itself
		v.SentinelMaster = next.ID
		return s.adopt(v.Map)
	}
	m, err := s.config.Directory.Admin(ctx, directory.Command{Kind: directory.SwitchMaster, Nodes: []ring.NodeID{v.SentinelMaster, next.ID}})
	switch {
	case err == nil:
		return s.adopt(m)
	case v.master.ID == 0:
		return next
	}
	return v.master
}

// adopt takes the master from a map unless that is outdated, announces a change, and returns the master.
func (s *sentinel) adopt(m ring.Map) ring.Member {
	s.mu.Lock()
	defer s.mu.Unlock()
	next, _ := m.Member(m.SentinelMaster)
	if m.Epoch < s.epoch || next.Standalone == "" {
		return s.master
	}
	if old := s.master.Standalone; old != "" && old != next.Standalone {
		s.config.Log.Info("Sentinel clients are sent to another node", "from", old, "to", next.Standalone)
		s.announceSwitch(m, next)
	}
	if next.ID != s.master.ID {
		delete(s.refusedAt, next.ID) // it has started since then
		s.masterSince = time.Now()
	}
	s.epoch, s.members, s.master = m.Epoch, m.Members, next
	return next
}

// resign names another master if this node is the master. It is called before the node closes its ports.
func (s *sentinel) resign(ctx context.Context) {
	if master := s.adopt(s.config.Store.Map().Map); master.ID != 0 && master.ID == s.config.Self {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		s.replace(ctx, s.view())
	}
}
