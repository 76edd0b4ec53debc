// Package failover decides when the master of Sentinel clients is lost, and which node should succeed it. It changes nothing:
// package resp carries out the switch.
//
// Every node is a correct master, so the choice only decides where Sentinel clients connect. A switch is not free, because
// clients have to reconnect. All nodes therefore name the master that the cluster map records, and replace it only when it
// cannot serve or is stopping. Among the healthy nodes near the master, the leader of partition 0 is preferred, which saves a hop.
package failover

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

const (
	// Interval is how often a node checks the master.
	Interval = 100 * time.Millisecond
	// statusTimeout is how long another node has to report its status.
	statusTimeout = 500 * time.Millisecond
)

// Nodes asks the nodes of a cluster for their status.
type Nodes interface {
	Status(ctx context.Context, node actors.NodeID) (wire.NodeStatus, error)
}

// A Judge collects what one node knows about the health of the others. It is safe for concurrent use.
type Judge struct {
	life  context.Context
	self  ring.NodeID
	nodes Nodes

	mu            sync.Mutex
	cutOff        bool                      // see [router.Service.CutOff] and [router.Service.OutOfService]
	unreachableAt map[ring.NodeID]time.Time // since when a node is unreachable; replaced, never changed in place
	refusedAt     map[ring.NodeID]time.Time // when a node last refused a connection
	withdrawn     []actors.NodeID           // see [router.Service.Withdrawn]
	inquest       inquest
	lastAsked     candidateStatuses
	outdoneAt     time.Time // since when this master is cut off while a candidate is fit, or zero
}

// NewJudge returns the judge of node self, which asks other nodes until life ends. If nodes is nil, it judges alone.
func NewJudge(life context.Context, self ring.NodeID, nodes Nodes) *Judge {
	return &Judge{life: life, self: self, nodes: nodes, refusedAt: map[ring.NodeID]time.Time{}}
}

// SetService records which nodes this node reaches.
func (j *Judge) SetService(service router.Service) {
	j.mu.Lock()
	defer j.mu.Unlock()
	unreachableAt := map[ring.NodeID]time.Time{}
	for _, node := range service.Unreachable {
		since, known := j.unreachableAt[ring.NodeID(node)]
		if !known {
			since = time.Now()
		}
		unreachableAt[ring.NodeID(node)] = since
	}
	j.cutOff, j.unreachableAt = service.CutOff || service.OutOfService, unreachableAt
	j.withdrawn = service.Withdrawn
	if !j.cutOff {
		j.outdoneAt = time.Time{}
	}
}

// NoteRefusal records that a node has refused a connection. If it is the master, it is lost at once.
func (j *Judge) NoteRefusal(id ring.NodeID) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.refusedAt[id] = time.Now()
}

// NoteSwitch records that a node has become the master.
func (j *Judge) NoteSwitch(master ring.NodeID) {
	j.mu.Lock()
	defer j.mu.Unlock()
	delete(j.refusedAt, master) // it has started since then
	j.outdoneAt = time.Time{}
}

// hasRefused reports whether a node has refused a connection within the last second.
func (j *Judge) hasRefused(id ring.NodeID) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return time.Since(j.refusedAt[id]) < time.Second
}

// LocalView returns what this node knows without asking another node. It does not block.
func (j *Judge) LocalView(m wire.ClusterMap, master ring.Member) View {
	v := View{ClusterMap: m, Self: j.self, Master: master, Silent: map[ring.NodeID]bool{}}
	j.mu.Lock()
	v.UnreachableAt = j.unreachableAt
	v.CutOff = j.cutOff || len(v.Owners) == 0
	withdrawn := j.withdrawn
	j.mu.Unlock()
	for id := range v.UnreachableAt {
		v.Silent[id] = true
	}
	if since, unreachable := v.UnreachableAt[master.ID]; unreachable {
		v.unreachableFor = time.Since(since)
	}
	for _, id := range withdrawn {
		v.Silent[ring.NodeID(id)] = true
	}
	hasWithdrawn := master.ID != j.self && slices.Contains(withdrawn, actors.NodeID(master.ID)) // its own word needs no witness
	if hasWithdrawn || j.hasRefused(master.ID) {
		v.Silent[master.ID], v.verdict = true, masterLost
	}
	return v
}

// View is [Judge.LocalView], but asks other nodes if the master is in doubt.
func (j *Judge) View(m wire.ClusterMap, master ring.Member) View {
	v := j.LocalView(m, master)
	if v.Silent[master.ID] && v.verdict == undecided && !v.CutOff {
		v.verdict = j.judgeMaster(v)
		v.Silent[master.ID] = v.verdict != masterReached || v.unreachableFor < witnessLag
	}
	switch {
	case master.ID == 0:
	case v.CutOff && master.ID == j.self && v.Elastic():
		v.statuses = j.askCandidates(j.life, v)
		v.verdict = j.judgeSelf(v)
	case v.NeedsNewMaster() && v.mayChoose():
		v.statuses = j.askCandidates(j.life, v)
	}
	return v
}

// judgeSelf returns the verdict of a master that cannot serve on itself. The nodes that still reach it see no fault, and the
// others count only its links to partition 0. It gives up its role if a node that it reaches does better, for longer than
// that node could need to notice the same fault.
func (j *Judge) judgeSelf(v View) verdict {
	candidates := v.Candidates()
	j.mu.Lock()
	defer j.mu.Unlock()
	switch {
	case !j.cutOff || len(candidates) == 0 || !v.canServe(candidates[0].ID):
		j.outdoneAt = time.Time{}
	case j.outdoneAt.IsZero():
		j.outdoneAt = time.Now()
	case time.Since(j.outdoneAt) >= witnessLag:
		return masterLost
	}
	return undecided
}

// Confirm reports whether the master of a view serves, and has just answered this node or its witnesses.
func (j *Judge) Confirm(ctx context.Context, v View) bool {
	return v.Serves(v.Master.ID) && (v.verdict == masterReached || j.answers(ctx, v.Master.ID))
}

// answers reports whether a node answers now.
func (j *Judge) answers(ctx context.Context, id ring.NodeID) bool {
	if id == j.self || j.nodes == nil {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	_, err := j.Status(ctx, id)
	return err == nil
}

// Status asks a node for its status. It gives up early if that node refuses connections or becomes unreachable.
func (j *Judge) Status(ctx context.Context, id ring.NodeID) (wire.NodeStatus, error) {
	for {
		asked := time.Now()
		attempt, cancel := context.WithTimeout(ctx, Interval)
		status, err := j.nodes.Status(attempt, actors.NodeID(id)) // a late answer to an earlier attempt counts too
		timedOut := err != nil && time.Since(asked) >= Interval
		cancel()
		j.mu.Lock()
		_, unreachable := j.unreachableAt[id]
		j.mu.Unlock()
		if !timedOut || ctx.Err() != nil || unreachable || j.hasRefused(id) {
			return status, err
		}
	}
}
