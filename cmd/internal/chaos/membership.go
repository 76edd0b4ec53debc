package chaos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/plan"
)

const (
	commandTimeout = 5 * time.Second
	commandPause   = 500 * time.Millisecond // before a command is repeated
)

// command sends an operator's command until it is accepted or refused, or until ctx ends.
func (r *run) command(ctx context.Context, c directory.Command) error {
	for {
		attempt, cancel := context.WithTimeout(ctx, commandTimeout)
		_, err := r.operator.Admin(attempt, c)
		cancel()
		refusal, refused := errors.AsType[*directory.Refusal](err)
		if err == nil || ctx.Err() != nil || (refused && refusal.Code != directory.TryAgain) {
			return err
		}
		sleep(ctx, commandPause)
	}
}

// request sends a command in the background. The operator gives up when the faults end, and accepts a refusal. The fault
// counts as injected only if the cluster accepts the command.
func (r *run) request(f *Fault, c directory.Command) (lift func()) {
	r.unfinished++
	ctx, cancel := context.WithDeadline(r.ctx, r.began.Add(r.Plan.Duration))
	r.background.Go(func() {
		defer cancel()
		err := r.command(ctx, c)
		r.post(func() {
			r.unfinished--
			if err != nil {
				f.Outcome = NoTarget
				r.logf("the request to %v %v has failed: %v", c.Kind, c.Nodes, err)
			}
		})
	})
	return func() { f.Until = f.From }
}

func (r *run) drain(f *Fault, n *node) func() {
	return r.request(f, directory.Command{Kind: directory.Drain, Nodes: []ring.NodeID{n.id}})
}

func (r *run) remove(f *Fault, n *node) func() {
	n.removable = true
	return r.request(f, directory.Command{Kind: directory.Remove, Nodes: []ring.NodeID{n.id}, Lost: n.fate == lost})
}

// keep cancels the draining or removal of a node. It does not apply to other nodes.
func (r *run) keep(f *Fault, n *node) func() {
	if m, _ := r.view.Member(n.id); m.State != ring.Draining && m.State != ring.Removing {
		return nil
	}
	return r.request(f, directory.Command{Kind: directory.Keep, Nodes: []ring.NodeID{n.id}})
}

func (r *run) lead(f *Fault, n *node) func() {
	return r.request(f, directory.Command{Kind: directory.Lead, Nodes: []ring.NodeID{n.id}})
}

func (r *run) avoid(f *Fault, n *node) func() {
	lift := r.request(f, directory.Command{Kind: directory.Avoid, Nodes: []ring.NodeID{n.id}})
	if !f.Reverts {
		return lift
	}
	return func() { r.request(&Fault{}, directory.Command{Kind: directory.Allow, Nodes: []ring.NodeID{n.id}}) }
}

// changeFactor changes the replication factor. It requests a factor below safeFactor only if the cluster has recovered
// from every loss. The controller might otherwise keep only the replicas that are lost.
func (r *run) changeFactor(f *Fault, _ *node) func() {
	if f.Factor < safeFactor && !r.isWhole() {
		return nil
	}
	r.minFactor = min(r.minFactor, f.Factor)
	f.Node, f.Subject = 0, fmt.Sprint("to ", f.Factor)
	return r.request(f, directory.Command{Kind: directory.Configure, Settings: ring.Settings{Replicas: f.Factor}})
}

// changePartitions requests another partition count. If the fault reverts, lifting it requests the previous count
// again.
func (r *run) changePartitions(f *Fault, _ *node) func() {
	before := r.view.Partitions()
	if f.Partitions == cmp.Or(r.view.Resize.Partitions, before) {
		return nil
	}
	f.Node, f.Subject = 0, fmt.Sprint("to ", f.Partitions)
	lift := r.request(f, directory.Command{Kind: directory.Resize, Partitions: f.Partitions})
	return func() {
		lift()
		if f.Reverts && f.Outcome == Injected && !r.healing {
			back := &Fault{Strike: plan.Strike{Kind: f.Kind, Partitions: before}, Outcome: Injected, From: r.now(), Until: r.now()}
			if r.changePartitions(back, nil) != nil {
				r.faults = append(r.faults, back)
				r.logf("inject %v", back)
			}
		}
	}
}

func (r *run) changeUsers(f *Fault, _ *node) func() {
	user := directory.User{Name: fmt.Sprint("chaos-", len(r.faults)), Rules: "on\nnopass\n+@read"}
	change := directory.UserChange{ID: max(rand.Uint64(), 1), Base: r.view.UsersVersion, Set: []directory.User{user}}
	f.Node, f.Subject = 0, "by adding "+user.Name
	return r.request(f, directory.Command{Kind: directory.ChangeUsers, Users: change})
}

// takeExtraNode reserves one of the nodes that the plan allows faults to add. It returns false if none is left.
func (r *run) takeExtraNode() bool {
	if r.added == r.Plan.Elastic.Spare {
		return false
	}
	r.added++
	return true
}

// startJoining starts a node with an empty disk on a machine. It replaces old, unless that is nil.
func (r *run) startJoining(m *machine, old *node) *node {
	var seeds []string
	for _, other := range r.machines {
		if other != m {
			seeds = append(seeds, other.peer)
		}
	}
	member := []string{"--advertise", m.peer, "--advertise-redis", m.redis, "--join", strings.Join(seeds, ",")}
	if old != nil {
		old.removable = true
		member = append(member, "--replace", fmt.Sprint(old.id))
	}
	n := r.addNode(m, r.program, member...)
	r.start(n)
	return n
}

// unusedMachine returns a machine on which no node has run.
func (r *run) unusedMachine() *machine { return r.machines[len(r.nodes)] }

func (r *run) join(f *Fault, _ *node) func() {
	f.Node, f.Subject = 0, "a new node"
	return r.replace(f, nil)
}

func (r *run) replace(f *Fault, n *node) func() {
	if !r.takeExtraNode() {
		return nil
	}
	r.startJoining(r.unusedMachine(), n).removable = true
	return func() { f.Until = f.From }
}

// lose takes a node out of service permanently.
func (r *run) lose(n *node) {
	r.kill(n)
	n.fate = lost
}

func (r *run) loseNode(f *Fault, n *node) func() {
	if !r.canLose(n) {
		return nil
	}
	r.lose(n)
	return func() {
		if f.Then != "" && !r.healing {
			r.followUp(f.Then, n)
		}
	}
}

// followUp removes or replaces a lost node.
func (r *run) followUp(kind plan.FaultKind, n *node) {
	f := &Fault{Strike: plan.Strike{Kind: kind}, Node: n.id, Subject: n.String(), Outcome: Injected, From: r.now(), Until: r.now()}
	react := r.remove
	if kind == plan.Replace {
		react = r.replace
	}
	if react(f, n) != nil {
		r.faults = append(r.faults, f)
		r.logf("inject %v", f)
	}
}

// loseVolume loses a node, and later starts a new node at its addresses.
func (r *run) loseVolume(_ *Fault, n *node) func() {
	if !r.canLose(n) || !r.takeExtraNode() {
		return nil
	}
	r.lose(n)
	return func() { r.startJoining(n.machine, nil).removable = true }
}
