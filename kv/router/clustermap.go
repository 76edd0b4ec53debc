package router

import (
	"cmp"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

// A mapCache holds the newest cluster map and asks for a newer one when it may be out of
// date.
type mapCache struct {
	current      wire.ClusterMap
	confirmedAt  time.Duration // when a node last reported current
	newestLayout ring.Layout   // that any node has reported; it may need groups that current lacks
	doubted      bool          // a call has named a partition that current lacks
	asking       bool
	tries        int
	unanswered   int // requests since the last map, also for calls that are done
	retry        timer
	leaderPoll   timer
	upgrade      timer

	disputes     []dispute     // by partition; only a client that runs on a node has any
	askedLeaders []ring.NodeID // the disputed leaders that were asked since the last poll

	timeOfDay      raft.Stamp    // the wall-clock time that a node last reported
	timeFreshUntil time.Duration // until when a session may be born at timeOfDay
}

// A dispute begins when a replica reports that it knows no leader, although the map has named one. The replica may only
// be overloaded or have a broken link, so the client asks that leader. The first report counts until the leader answers,
// because clients must not be sent to a leader that has crashed.
type dispute struct {
	leader       ring.NodeID   // zero if there is no dispute
	isDue        bool          // the leader has yet to be asked about the last report
	trustedUntil time.Duration // the leader has confirmed that it leads, so further reports do not count until then
}

// trustedPolls is the number of polls for which a leader's confirmation holds, so that one lost answer changes nothing.
const trustedPolls = 3

// silentRequests is how many requests for the map stay unanswered before the client looks for nodes
// that its map lacks.
const silentRequests = 2

// isMember reports whether a node belongs to the cluster.
func (a *Actor) isMember(id actors.NodeID) bool {
	_, member := a.maps.current.Member(uint64(id))
	return member
}

// refreshMap asks for the map when it has become old, as long as there are calls. The map also brings a recent stamp
// for new sessions. A new cluster's map ages sooner, because its feature level is about to rise.
func (a *Actor) refreshMap(ctx actors.Context) {
	age := a.config.Refresh
	if m := &a.maps.current; m.Level < store.KeyspaceLevel && MaySpan(*m) {
		age = min(age, a.config.Survey)
	}
	isOld := len(a.partitions) > 0 && a.now-a.maps.confirmedAt > age
	if a.maps.doubted || (isOld && a.pending > 0) {
		a.maps.doubted = false
		a.askForMap(ctx)
	}
}

// askForMap starts requesting the map, unless a request is outstanding.
func (a *Actor) askForMap(ctx actors.Context) {
	if !a.maps.asking {
		a.maps.asking, a.maps.tries = true, 0
		a.requestMap(ctx)
	}
}

// askForMapAt begins to ask for the map at a node that is known to have a newer one.
func (a *Actor) askForMapAt(ctx actors.Context, node actors.NodeID) {
	if t := &a.maps; !t.asking {
		t.asking, t.tries = true, 1
		sendMapRequest(ctx, node)
		a.timers.set(&t.retry, mapTimer{a}, a.now+a.config.Silence)
	}
}

// requestMap asks all contacts while there is no map, and afterwards a random member. It repeats until a map arrives.
func (a *Actor) requestMap(ctx actors.Context) {
	t := &a.maps
	pause := a.backoff(ctx, t.tries)
	known, silent := len(t.current.Members) > 0, t.unanswered >= silentRequests
	if known {
		a.askRandomMember(ctx)
		pause = max(pause, a.config.Silence)
	}
	if !known || (silent && t.current.Elastic()) {
		for _, contact := range a.config.Contacts {
			sendMapRequest(ctx, contact)
		}
	}
	if silent && a.config.OnSilence != nil {
		a.config.OnSilence(ctx.Self())
	}
	t.tries++
	t.unanswered++
	a.timers.set(&t.retry, mapTimer{a}, a.now+pause)
}

// askRandomMember asks one member for the map. It skips members that are down, unless the others do not answer either.
func (a *Actor) askRandomMember(ctx actors.Context) {
	members := slices.DeleteFunc(slices.Clone(a.maps.current.Members), func(m ring.Member) bool { return m.Down })
	if len(members) == 0 || a.maps.unanswered >= silentRequests {
		members = a.maps.current.Members
	}
	sendMapRequest(ctx, actors.NodeID(members[ctx.Rand()%uint64(len(members))].ID))
}

func sendMapRequest(ctx actors.Context, node actors.NodeID) {
	ctx.Send(actors.Ref{Node: node, Name: wire.Name}, wire.MapRequest{})
}

// A mapTimer asks again when no map came.
type mapTimer struct{ actor *Actor }

func (m mapTimer) expire(ctx actors.Context) {
	a := m.actor
	if a.pending+a.adminCalls.count == 0 && len(a.partitions) > 0 {
		a.maps.asking = false // no call needs it
		return
	}
	a.note(markMapAgain)
	a.requestMap(ctx)
}

// A leaderPollTimer periodically asks which nodes lead. It asks the client's own node, and also a random member if that
// node does not hold all partitions.
type leaderPollTimer struct{ actor *Actor }

func (s leaderPollTimer) expire(ctx actors.Context) {
	a := s.actor
	a.timers.set(&a.maps.leaderPoll, s, a.now+a.config.Survey)
	a.maps.askedLeaders = a.maps.askedLeaders[:0]
	sendMapRequest(ctx, a.config.Home)
	m := &a.maps.current
	if len(m.PartitionsOf(ring.NodeID(a.config.Home))) < len(m.Owners) {
		a.askRandomMember(ctx)
	}
	if a.config.SurveysLeaders {
		a.askOtherReplicas(ctx)
	}
}

// askOtherReplicas asks a few nodes for the map that together hold all partitions that Home lacks.
func (a *Actor) askOtherReplicas(ctx actors.Context) {
	m, asked := &a.maps.current, []ring.NodeID{ring.NodeID(a.config.Home)}
	for p := range m.Partitions() {
		if slices.ContainsFunc(asked, func(id ring.NodeID) bool { return m.Owns(id, p) }) {
			continue
		}
		owner := m.Owners[p][ctx.Rand()%uint64(len(m.Owners[p]))]
		asked = append(asked, owner)
		sendMapRequest(ctx, actors.NodeID(owner))
	}
}

// withAdvertisedAddresses applies [ActorConfig.MapForClients].
func (a *Actor) withAdvertisedAddresses(m ring.Map) ring.Map {
	if a.config.MapForClients == nil {
		return m
	}
	return a.config.MapForClients(m)
}

// adoptMap accepts a map from a node, unless it is outdated or from another cluster. It updates the partitions, and
// routes the calls that have waited for a map.
func (a *Actor) adoptMap(from actors.NodeID, m wire.ClusterMap) {
	t := &a.maps
	old, known := &t.current, len(a.partitions) > 0
	if known && (m.Cluster != old.Cluster || m.InitialPartitions() != old.InitialPartitions()) {
		return
	}
	a.learnTime(m.Stamp)
	if known {
		if m.Epoch < old.Epoch || len(m.Owners) < len(old.Owners) {
			return
		}
		m.Leaders = a.mergeLeaders(from, m)
		m.Map = a.mergeOwners(from, m.Map)
	}
	if m.Stamp == 0 {
		m.Stamp = t.current.Stamp
	}
	changed := m.Elastic() && m.Epoch > t.current.Epoch
	t.current, t.confirmedAt, t.asking, t.unanswered = m, a.now, false, 0
	t.retry.remove()
	for i := len(a.partitions); i < len(m.Owners); i++ {
		a.floors = append(a.floors, new(floor))
		a.partitions = append(a.partitions, &partition{
			actor: a, number: i, peer: message.PeerName(wire.Group(i)), maxInFlight: a.config.Limit, floor: a.floors[i],
		})
	}
	if !known {
		a.layout = ring.Layout{Count: m.InitialPartitions()}
	}
	a.learnLayout(m.Layout)
	if a.layout.Number > 0 {
		t.current.Layout = a.layout
	}
	if a.coordinator == nil {
		a.coordinator = &partition{actor: a, number: Everywhere, peer: wire.CoordinatorName, maxInFlight: a.config.Limit}
	}
	for _, p := range a.destinations() {
		i := max(p.number, 0)
		p.adoptOwners(m.Holders(i), m.Elastic())
		if changed && p.idle() && !slices.Contains(p.owners, ring.NodeID(p.leader)) {
			p.dropLeader() // it may be gone, and the next call would wait for its silence
		}
		// A leader that the partition has found itself is more recent than the map's.
		if p.leader == 0 && p.search.requestID == 0 && slices.Contains(p.owners, m.Leaders[i]) {
			p.leader, p.lastHeard = actors.NodeID(m.Leaders[i]), a.now
		}
	}
	a.fenceBelow(m.MasterEpoch)
	if a.config.OnMap != nil {
		a.config.OnMap(t.current)
	}
	if changed && a.service.always {
		a.service.changed(a.service.Service)
	}
	a.resume(awaitingLevel)
	a.resume(awaitingMap)
}

// adoptOwners takes the replicas from a map. In a static cluster, they change without a new epoch, and a former replica
// reports outdated ones. A search there keeps asking the nodes of earlier maps too.
func (p *partition) adoptOwners(owners []ring.NodeID, elastic bool) {
	if !elastic && p.search.requestID != 0 {
		for _, known := range p.owners {
			if !slices.Contains(owners, known) {
				owners = append(slices.Clip(owners), known)
			}
		}
	}
	p.owners = owners
}

// resume lets the calls in a stage continue with a new map. A call may return to that stage.
func (a *Actor) resume(s stage) {
	for range a.queues[s].count {
		c := a.queues[s].first.value
		c.moveTo(routing)
		switch {
		case s == awaitingLevel && a.exceedsKeyLimit(c):
			a.reject(c, errLongKey)
		case c.partition == nil: // it came before the first map, or it is a blocking command
			a.route(c)
		default:
			c.partition.enqueue(c)
		}
	}
}

// mergeLeaders returns the leaders after a node has reported its map. A client that runs on a node accepts a
// partition's leader only from a replica of that partition, and only from its own node if that is a replica. Otherwise
// it keeps the leader that it knew, as long as that node holds the partition. The exception is the leader in a [dispute].
func (a *Actor) mergeLeaders(from actors.NodeID, m wire.ClusterMap) []ring.NodeID {
	home, sender := ring.NodeID(a.config.Home), ring.NodeID(from)
	if home == 0 {
		return m.Leaders
	}
	leaders := make([]ring.NodeID, len(m.Owners))
	copy(leaders, a.maps.current.Leaders)
	a.maps.disputes = append(a.maps.disputes, make([]dispute, len(leaders)-len(a.maps.disputes))...)
	for p := range leaders {
		d, named := &a.maps.disputes[p], ring.NodeID(0)
		if p < len(m.Leaders) {
			named = m.Leaders[p]
		}
		isSource := m.Owns(sender, p) && (sender == home || !m.Owns(home, p))
		switch {
		case sender == d.leader && named == sender:
			leaders[p], d.trustedUntil = named, a.now+trustedPolls*a.config.Survey
		case sender == d.leader:
			leaders[p], *d = named, dispute{}
		case isSource && named == 0 && sender != leaders[p]:
			d.leader, d.isDue = cmp.Or(leaders[p], d.leader), true
			if a.now >= d.trustedUntil {
				leaders[p] = 0
			}
		case isSource:
			leaders[p], *d = named, dispute{}
		case m.Elastic() && !slices.Contains(m.Holders(p), leaders[p]):
			leaders[p] = 0
		}
	}
	return leaders
}

// askDisputedLeaders asks each leader of a [dispute] for its map. It asks a node at most once per poll, because the
// answer may begin a dispute about another partition.
func (a *Actor) askDisputedLeaders(ctx actors.Context) {
	t := &a.maps
	for p := range t.disputes {
		d := &t.disputes[p]
		if d.isDue && a.isMember(actors.NodeID(d.leader)) && !slices.Contains(t.askedLeaders, d.leader) {
			t.askedLeaders = append(t.askedLeaders, d.leader)
			sendMapRequest(ctx, actors.NodeID(d.leader))
		}
		d.isDue = false
	}
}

// mergeOwners returns the map to adopt after a node has reported m. In a static cluster, only the replicas of a partition
// learn that its members have changed. A client that runs on a node therefore keeps the owners that it knows, unless the
// sender is an owner in either map.
func (a *Actor) mergeOwners(from actors.NodeID, m ring.Map) ring.Map {
	old, sender := &a.maps.current, ring.NodeID(from)
	if a.config.Home == 0 || m.Elastic() || old.Elastic() {
		return m
	}
	owners := slices.Clone(m.Owners)
	for p, known := range old.Owners {
		if !slices.Contains(known, sender) && !m.Owns(sender, p) {
			owners[p] = known
		}
	}
	return m.WithOwners(owners)
}
