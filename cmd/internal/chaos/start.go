package chaos

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/ring"
	"github.com/understudy-kv/understudy/sim/plan"
)

// startLimit is how long each step in the start of a cluster may take.
const startLimit = time.Minute

// startCluster starts the plan's first nodes, and waits until the cluster is fully replicated.
func (r *run) startCluster() (err error) {
	r.activity = func() string { return "starting the cluster" }
	if r.machines, err = newMachines(r.Plan.Servers()); err != nil {
		return err
	}
	r.access = &access{network: r.network, machines: r.machines}
	if r.Plan.Elastic.Start == plan.FromInit {
		err = r.startFromInit()
	} else {
		err = r.startFromMembers()
	}
	if err != nil {
		return err
	}
	if err := r.awaitStart(r.findUnready); err != nil {
		return err
	}
	if !r.Plan.Elastic.Enabled() {
		return nil
	}
	ctx, cancel := context.WithTimeout(r.ctx, startLimit)
	defer cancel()
	return r.command(ctx, directory.Command{Kind: directory.Configure, Settings: ring.Settings{Grace: r.Plan.Elastic.Grace}})
}

// shapeFlags returns the flags with which a cluster is created.
func (r *run) shapeFlags() []string {
	c := r.Plan.Cluster
	return []string{"--partitions", fmt.Sprint(c.Partitions), "--replication-factor", fmt.Sprint(c.Replication)}
}

func (r *run) startFromMembers() error {
	first := r.machines[:r.Plan.Cluster.Nodes]
	var members []string
	for i, m := range first {
		members = append(members, fmt.Sprintf("%d=%s/%s", i+1, m.peer, m.redis))
	}
	for i, m := range first {
		n := r.addNode(m, r.program, append(r.shapeFlags(), "--node", fmt.Sprint(i+1), "--members", strings.Join(members, ","))...)
		n.id = ring.NodeID(i + 1)
		r.start(n)
	}
	return r.connect()
}

// startFromInit lets node 1 create the cluster. The others join one after another, so that their IDs are in order.
func (r *run) startFromInit() error {
	m := r.machines[0]
	addresses := []string{"--advertise", m.peer, "--advertise-redis", m.redis}
	n := r.addNode(m, r.program, addresses...)
	n.id = 1
	cmd := exec.CommandContext(r.ctx, r.program, "init", "--data-dir", r.cluster.Dir(n.slot))
	cmd.Args = append(append(cmd.Args, addresses...), r.shapeFlags()...)
	isolateCommand(cmd)
	if output, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("init: %w: %s", err, bytes.TrimSpace(output))
	}
	r.start(n)
	err := r.connect()
	for err == nil && len(r.nodes) < r.Plan.Cluster.Nodes {
		joining := r.startJoining(r.unusedMachine(), nil)
		err = r.awaitStart(func() error {
			if joining.id == 0 {
				return errors.New("a node has not joined")
			}
			return nil
		})
	}
	return err
}

// awaitStart waits for one step of the cluster's start. It returns an error at once if a node has exited.
func (r *run) awaitStart(problem func() error) error {
	err := r.await(func() error {
		if len(r.result.Violations) > 0 {
			return nil
		}
		return problem()
	}, startLimit)
	if len(r.result.Violations) > 0 {
		// No fault has been injected yet, so the cause is probably the machine or the binary.
		first, _, _ := strings.Cut(r.result.Violations[0].Text, "\n")
		r.result.Violations = nil
		return errors.New(first)
	}
	return err
}

// findUnready returns why a new cluster is not ready for the plan yet.
func (r *run) findUnready() error {
	if err := r.findUnsettled(); err != nil {
		return err
	}
	for _, n := range r.nodes {
		if r.view.Answers[n.id].Raising {
			return fmt.Errorf("%v has not enabled all commands", n)
		}
	}
	for p, owners := range r.view.Owners {
		if len(owners) < r.Plan.Cluster.Replication {
			return fmt.Errorf("partition %d has a replica count of only %d", p, len(owners))
		}
	}
	return nil
}
