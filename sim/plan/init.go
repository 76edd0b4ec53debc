package plan

import (
	"cmp"
	"slices"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/sim"
)

// initCluster is the cluster that users get when two nodes join the node on which they ran `understudy init`.
var initCluster = Cluster{Nodes: 3, Partitions: 1, Replication: 3, Auto: true}

// drawsInit reports whether a seed gets [initCluster]. The choice is not random, so that even the first few seeds of a
// scenario include that cluster. Two of every five seeds get it.
func (s Scenario) drawsInit(seed sim.Seed) bool {
	keepsNodes := s.NodesOverride == 0 || s.NodesOverride == initCluster.Nodes
	return s.Init && keepsNodes && (seed%5 == 2 || seed%5 == 4)
}

// useInitCluster replaces the cluster that was drawn. Changes of the partition count keep their range.
func (d *drawing) useInitCluster(s Scenario) {
	d.plan.Cluster = initCluster
	if !slices.ContainsFunc(s.Faults, func(f Fault) bool { return f.Kind == ChangePartitions }) {
		d.counts = Range{initCluster.Partitions, initCluster.Partitions}
	}
}

// initElastic returns how [initCluster] starts. An elastic scenario keeps its grace period, which it has scaled to the
// length of its faults, and its spare servers.
func (s Scenario) initElastic() Elastic {
	return Elastic{Start: FromInit, Grace: cmp.Or(s.Elastic.Grace, directory.DefaultGrace), Spare: s.Elastic.Spare}
}

// automaticCount returns the highest partition count that the cluster may choose by itself, or zero.
func (p Plan) automaticCount() int {
	if !p.Cluster.Auto {
		return 0
	}
	replicas := p.Cluster.Replication
	for _, s := range p.Strikes {
		if s.Kind == ChangeFactor {
			replicas = min(replicas, s.Factor)
		}
	}
	return directory.CountFor(p.Servers(), replicas)
}

// validateInit rejects drills that [initCluster] cannot run, and an automatic partition count without a controller.
func (s Scenario) validateInit() error {
	if s.Init && len(s.Drills) > 0 {
		return badField("init", "cannot be combined with drills, which need the cluster that the scenario describes")
	}
	return Plan{Cluster: Cluster{Auto: s.Cluster.Auto}, Elastic: s.Elastic}.validateAuto()
}

// validateAuto rejects an automatic partition count without a controller.
func (p Plan) validateAuto() error {
	if p.Cluster.Auto && !p.Elastic.Enabled() {
		return badField("cluster.auto", "needs an elastic cluster: add a line such as elastic: {start: init, grace: 15m}")
	}
	return nil
}
