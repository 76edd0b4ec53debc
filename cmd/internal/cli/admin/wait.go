package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/terminal"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/server/status"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

// A clusterView is a view of the cluster with methods that compute the remaining work of a change.
type clusterView struct{ status.View }

func observe(ctx context.Context, nodes status.Nodes) clusterView {
	return clusterView{status.Examine(ctx, nodes)}
}

func (v clusterView) withMap(m ring.Map) clusterView { return clusterView{v.WithMap(m)} }

// A backlog is the work that remains before a subcommand can stop waiting. The zero value means that none remains.
type backlog struct {
	replicas int    // the number of replicas that have yet to move
	activity string // what the cluster is doing, or waiting for
	// canceled is true if the change will never complete. Then activity holds the reason.
	canceled bool
}

const (
	// observeEvery is the minimum pause between two polls of a cluster. A slow poll is followed by a longer pause.
	observeEvery = 250 * time.Millisecond
	// logEvery is the minimum interval between progress lines if the output is not a terminal.
	logEvery = 2 * time.Second
)

// await polls the cluster until no work remains or --wait has expired, and returns the last view.
func (r adminRun) await(ctx context.Context, remains func(clusterView) backlog) (clusterView, error) {
	p := waitProgress{line: cli.NewStatusLine(r.errs)}
	defer p.line.Clear()
	for began := time.Now().Add(-r.waited); ; {
		asked := time.Now()
		v := observe(ctx, r.cluster)
		b := remains(v)
		switch {
		case ctx.Err() != nil:
			return v, &cli.ExitError{Code: cli.ExitInterrupted, Cause: errors.New("interrupted. The cluster continues in the background; repeat the command to " +
				"keep waiting")}
		case b == backlog{} || r.wait == 0 || r.dryRun:
			return v, nil
		case b.canceled:
			return v, errors.New(b.activity)
		case time.Since(began) >= time.Duration(r.wait):
			return v, fmt.Errorf("not done after %v: %s. The cluster continues in the background; "+
				"repeat the command to keep waiting", r.wait, terminal.Printable(b.activity))
		case len(v.Answers) == 0:
			_, _ = r.cluster.Admin(ctx, directory.Command{}) // so that the client looks for other nodes
		}
		p.show(b, v.Obstacles())
		cli.Sleep(ctx, max(observeEvery, time.Since(asked)/2))
	}
}

// A waitProgress shows how a backlog shrinks.
type waitProgress struct {
	line    *cli.StatusLine
	total   int // the largest backlog of replicas so far
	shown   string
	shownAt time.Time
	printed []string // the obstacles that were already printed, by their reasons
}

// show updates the status line. It also prints each new obstacle once, on a permanent line.
func (p *waitProgress) show(b backlog, obstacles []status.Obstacle) {
	for _, o := range obstacles {
		if !slices.Contains(p.printed, o.Reason) {
			p.printed = append(p.printed, o.Reason)
			p.line.Clear()
			fmt.Fprintf(p.line.Out, "understudy: waiting: %s\n", terminal.Printable(o.String()))
			p.shownAt = time.Now()
		}
	}
	text := terminal.Printable(b.activity)
	if p.total = max(p.total, b.replicas); p.total > 0 {
		text = fmt.Sprintf("%d of %d replicas; %s", p.total-b.replicas, p.total, text)
	}
	if (text != p.shown && time.Since(p.shownAt) >= logEvery) || p.line.IsTerminal() {
		p.line.Show(text, func(width int) string { return fmt.Sprintf("%.*s", width, text) })
		p.shown, p.shownAt = text, time.Now()
	}
}

// untilPlaced returns what remains until all replicas are on their assigned nodes.
func (v clusterView) untilPlaced() backlog {
	b := v.untilGroupsPlaced(anyGroup)
	switch {
	case !v.Bootstrapped():
		b.activity = "the directory group has not started: see 'understudy upgrade'"
	case v.Leader(ring.Directory) == 0:
		b.activity = "the directory group has no leader"
	}
	return b
}

// untilGroupsPlaced returns what the cluster has yet to do for the replicas of the concerned groups.
func (v clusterView) untilGroupsPlaced(concerned func(p int) bool) (b backlog) {
	remaining := v.Backlog()
	var groups []int
	onlyOrderChanges := true
	for _, g := range remaining.Groups {
		if !concerned(g.Partition) {
			continue
		}
		groups, onlyOrderChanges = append(groups, g.Partition), onlyOrderChanges && g.Incoming+g.Outgoing == 0
		if g.Partition != ring.Directory {
			b.replicas += max(g.Incoming, g.Outgoing)
		}
	}
	switch {
	case len(groups) == 0 && !remaining.Undecided:
	case len(v.Moves) > 0:
		b.activity = v.ActiveMoves()[0].String()
	case len(v.Obstacles()) > 0:
		b.activity = v.Obstacles()[0].String()
	case len(groups) == 0:
		b.activity = "the controller is examining the cluster"
	case onlyOrderChanges:
		b.activity = "rebalancing leaders: " + status.GroupNames(groups)
	default:
		b.activity = "the next moves are about to begin"
	}
	return b
}

// untilVacated returns what remains until draining nodes hold no replicas, or until nodes that are being removed have
// left the cluster.
func (v clusterView) untilVacated(nodes []ring.NodeID, state ring.State) (b backlog) {
	held := v.Held()
	for _, id := range nodes {
		switch m, member := v.Member(id); {
		case !member:
		case m.State != state && m.State != ring.Removing:
			return backlog{activity: fmt.Sprintf("canceled by another command: node %d is %v", id, m.State), canceled: true}
		case held[id] > 0 || state == ring.Removing:
			b.replicas += len(v.PartitionsOf(id))
			b.activity = cmp.Or(v.untilPlaced().activity, fmt.Sprintf("node %d is handing over its replicas", id))
		case directory.AwaitsHandover(v.Map, id):
			b.activity = fmt.Sprintf("moving the Sentinel master off node %d", id)
		}
	}
	return b
}

// untilReplicated returns what remains until every group has its full number of replicas, and all replicas of the
// affected groups work. The number is checked for every group, because a repeated command no longer knows which groups
// a removed node held.
func (v clusterView) untilReplicated(affected func(p int) bool) (b backlog) {
	short := v.GroupsWhere(func(p int) bool {
		if p == ring.Directory {
			return slices.ContainsFunc(v.Backlog().Groups, func(g wire.UnsettledGroup) bool { return g.Partition == p && g.Incoming > g.Outgoing })
		}
		missing := max(v.Replicas-len(v.Owners[p]), 0)
		b.replicas += missing
		return missing > 0
	})
	if len(short) > 0 {
		b.activity = cmp.Or(v.untilPlaced().activity, status.GroupNames(short)+": replicas are missing")
		return b
	}
	for _, m := range v.Members {
		broken := v.GroupsWhere(func(p int) bool { return v.Owns(m.ID, p) && affected(p) && !v.Works(m.ID, p) })
		if len(broken) > 0 {
			b.activity = fmt.Sprintf("%s: the replica on node %d is down, damaged or behind", status.GroupNames(broken), m.ID)
			break
		}
	}
	return b
}

func anyGroup(int) bool { return true }

// untilComplete returns what remains until all replicas are on their assigned nodes and work.
func (v clusterView) untilComplete() backlog {
	return cmp.Or(v.untilPlaced(), v.untilReplicated(anyGroup))
}

// leastReplicas is the lowest replication factor that tolerates a restart.
const leastReplicas = 3

// ObstacleToRestart returns why the cluster cannot do without any one of its nodes now, or nothing. Unlike 'status --check', it accepts
// warnings that a restart may cure, such as full memory.
func ObstacleToRestart(view status.View) string {
	v := clusterView{view}
	switch hazards := v.Hazards(); {
	case len(hazards) > 0:
		return hazards[0]
	case v.Replicas < leastReplicas:
		return fmt.Sprintf("a replication factor of %d tolerates no failure", v.Replicas)
	case len(v.Moves) > 0 || v.Leader(ring.Directory) == 0:
		return v.untilPlaced().activity
	}
	return v.untilReplicated(anyGroup).activity
}

// RestartableDespiteStops returns the nodes of which any one may restart if stopped replicas are the only obstacle. Waiting
// does not cure these replicas, but a corrected binary does. No group that still has a leader may lose a further replica.
func RestartableDespiteStops(view status.View) []ring.NodeID {
	v := clusterView{view}
	stopped := v.GroupsWhere(func(p int) bool { return len(v.StoppedOn(p)) > 0 })
	isOther := func(p int) bool { return !slices.Contains(stopped, p) }
	othersMove := slices.ContainsFunc(v.Moves, func(m ring.Move) bool { return isOther(m.Partition) })
	othersWork := len(v.Hazards()) == 0 && v.Replicas >= leastReplicas && v.untilReplicated(isOther).activity == ""
	if len(stopped) == 0 || othersMove || !othersWork {
		return nil
	}
	nodes := status.MemberIDs(v.Map)
	for _, p := range stopped {
		if v.Leader(p) != 0 {
			nodes = ring.Without(nodes, ring.Without(v.Holders(p), v.StoppedOn(p)))
		}
	}
	return nodes
}

// untilSettled returns what remains until the controller has nothing to do, and at least the expected number of nodes
// are up.
func (v clusterView) untilSettled(expected int) backlog {
	if b := cmp.Or(v.untilPlaced(), v.untilResized()); b != (backlog{}) {
		return b
	}
	held, up := v.Held(), 0
	for _, m := range v.Members {
		switch n := v.Node(m); {
		case m.State == ring.Joining, m.State == ring.Removing:
			return backlog{activity: fmt.Sprintf("node %d: %s", m.ID, n.Describe())}
		case n.State == "up" && !m.Down:
			up++
		case held[m.ID] > 0 || n.State != status.NoAnswer:
			return backlog{activity: fmt.Sprintf("node %d: %s", m.ID, n.Describe())}
		}
	}
	if hazards := v.Hazards(); len(hazards) > 0 {
		return backlog{activity: hazards[0]}
	}
	if b := v.untilReplicated(anyGroup); b != (backlog{}) {
		return b
	}
	if up < expected {
		return backlog{activity: fmt.Sprintf("%d of %d nodes are up", up, expected)}
	}
	return v.untilLeadersPlaced(anyGroup)
}
