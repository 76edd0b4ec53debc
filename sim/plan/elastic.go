package plan

import (
	"slices"
	"time"

	"github.com/understudy-kv/understudy/sim"
)

// Elastic gives a cluster a directory group and a controller, so that its members can change. The zero value stands for
// a cluster with a fixed map.
//
// The directory group assigns IDs to the servers that join. A plan may therefore name a server that does not exist when
// the strike is due. Its number is then taken modulo the number of existing servers.
type Elastic struct {
	Start Start         `yaml:"start"`
	Grace time.Duration `yaml:"grace"` // how long a server may be down before it is declared dead
	Spare int           `yaml:"spare"` // how many servers faults may add
}

// Enabled reports whether the cluster is elastic.
func (e Elastic) Enabled() bool { return e != Elastic{} }

// A Start is the way in which an elastic cluster is created.
type Start string

// The ways to create an elastic cluster.
const (
	// FromInit: server 1 creates the cluster by itself, and the other servers join at once.
	FromInit Start = "init"
	// FromMembers: all servers are initial members, and compute the same first map.
	FromMembers Start = "members"
	// FromStatic: like FromMembers, but each server's map has no directory group until its [Upgrade].
	FromStatic Start = "static"
	// FromIncomplete, in a scenario, is FromMembers with a last server that first starts in the second half of the run.
	FromIncomplete Start = "incomplete"
	// FromAny, in a scenario, lets the seed choose FromInit, FromMembers or FromStatic.
	FromAny Start = "any"
)

var starts = []Start{FromInit, FromMembers, FromStatic}

// followUps lists the actions that an operator may take for a lost node.
var followUps = []FaultKind{"", Remove, Replace}

// Limits of elastic clusters.
const (
	minGrace  = time.Second // as in production
	maxFactor = 5           // the highest replication factor that is drawn
)

// Servers returns how many servers a plan has, including the servers that faults may add.
func (p Plan) Servers() int { return p.Cluster.Nodes + p.Elastic.Spare }

// Resizes reports whether the plan asks for another partition count or other rules, or the cluster may choose them.
func (p Plan) Resizes() bool {
	mayChoose := p.Cluster.Auto && max(p.automaticCount(), p.Cluster.Partitions) > 1
	return mayChoose || slices.ContainsFunc(p.Strikes, func(s Strike) bool { return s.Kind.movesKeys() })
}

func (k FaultKind) movesKeys() bool { return k == ChangePartitions || k == ChangeRules }

// MostPartitions returns the highest partition count that the cluster starts with, is asked for, or may choose.
func (p Plan) MostPartitions() int {
	most := max(p.Cluster.Partitions, p.automaticCount())
	for _, s := range p.Strikes {
		most = max(most, s.Partitions)
	}
	return most
}

// drawElastic draws how the cluster starts. A static cluster is upgraded in the first third of the run, and some of its
// servers are rolled back once before that.
func (d *drawing) drawElastic(e Elastic) {
	if e.Start == FromAny {
		e.Start = starts[d.seed.Stream("start").IntN(len(starts))]
	}
	if e.Start == FromIncomplete {
		e.Start = FromMembers
		absence := d.seed.Stream("late member").Between(d.plan.Duration/2, d.plan.Duration)
		d.plan.Strikes = append(d.plan.Strikes, Strike{For: absence, Kind: Crash, Target: On(d.plan.Cluster.Nodes)})
	}
	d.plan.Elastic = e
	if e.Start != FromStatic {
		return
	}
	for n := 1; n <= d.plan.Cluster.Nodes; n++ {
		s := d.seed.Stream("upgrade", uint64(n))
		at := s.Between(0, d.plan.Duration/3)
		if s.Chance(0.5) {
			d.plan.Strikes = append(d.plan.Strikes, Strike{At: at / 4, For: at / 2, Kind: Upgrade, Target: On(n), Reverts: true})
		}
		d.plan.Strikes = append(d.plan.Strikes, Strike{At: at, Kind: Upgrade, Target: On(n)})
	}
}

// factor draws a replication factor.
func (d *drawing) factor(s *sim.Stream) int { return 1 + s.IntN(min(d.plan.Servers(), maxFactor)) }

// validate checks e, and that its start is one of the allowed starts.
func (e Elastic) validate(allowed []Start) error {
	switch {
	case !e.Enabled():
	case !slices.Contains(allowed, e.Start):
		return badField("elastic.start", "must be one of %v, not %q", allowed, e.Start)
	case e.Grace < minGrace || e.Grace > maxDuration:
		return badField("elastic.grace", "must be between %v and %v, not %v", minGrace, maxDuration, e.Grace)
	case e.Spare < 0 || e.Spare > MaxNodes:
		return badField("elastic.spare", "must be in the range 0..%d, not %d", MaxNodes, e.Spare)
	}
	return nil
}

// validateFault rejects a fault that is for the other kind of cluster.
func (e Elastic) validateFault(path string, k FaultKind, ofController bool) error {
	const remedy = "needs an elastic cluster: add a line such as elastic: {start: members, grace: 5s, spare: 3}"
	switch {
	case !e.Enabled() && k.Family() == Growth:
		return badField(path+".kind", "%s %s", k, remedy)
	case !e.Enabled() && ofController:
		return badField(path+".target", "%s %s", Controller, remedy)
	case e.Enabled() && k == ChangeMembers:
		return badField(path+".kind", "%s cannot be used in an elastic cluster, where the controller chooses the members; use %s or %s", k, Drain, ChangeFactor)
	}
	return nil
}
