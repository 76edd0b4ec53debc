package blackbox

import (
	"fmt"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/sim/cluster"
	"github.com/understudy-kv/understudy/sim/exempt"
	"github.com/understudy-kv/understudy/sim/plan"
)

// samples are the states of a cluster, in order. They show when the effects of a fault really began and ended.
type samples []cluster.Sample

// addTo adds what the samples show to the faults of a plan.
func (all samples) addTo(faults *driver.Faults, p plan.Plan, address func(node int) string) {
	faults.Quorums, faults.Clocks = all.quorums(address), all.clocks()
	for _, node := range all.nodes() {
		add := func(f driver.Fault, periods []driver.Period) {
			for _, period := range periods {
				f.Period, f.Node = period, address(node)
				faults.List = append(faults.List, f)
			}
		}
		add(driver.Fault{Effect: driver.Down}, all.absences(node, node <= p.Cluster.Nodes))
		add(driver.Fault{Effect: driver.Impaired, Exemption: exempt.DamagedDisk}, all.periodsOf(node, func(s cluster.ServerSample) bool { return s.Damaged }))
		if p.Disk.Open > 0 { // otherwise a log opens within a few milliseconds
			add(driver.Fault{Effect: driver.Impaired}, all.periodsOf(node, func(s cluster.ServerSample) bool { return s.Loading }))
		}
	}
	faults.Handovers = all.handovers(p.Strikes, address)
}

// periods returns the periods in which a condition may have held. Each reaches from the sample before it to the sample after it.
func (all samples) periods(holds func(cluster.Sample) bool) (periods []driver.Period) {
	held := false
	for i, s := range all {
		switch holds := holds(s); {
		case holds && !held:
			periods, held = append(periods, driver.Period{From: all.before(i), To: driver.Endless}), true
		case !holds && held:
			periods[len(periods)-1].To, held = s.At, false
		}
	}
	return periods
}

// before returns the time of the sample before an index, or zero.
func (all samples) before(i int) time.Duration {
	if i == 0 {
		return 0
	}
	return all[i-1].At
}

func (all samples) periodsOf(node int, holds func(cluster.ServerSample) bool) []driver.Period {
	return all.periods(func(s cluster.Sample) bool { return holds(serverIn(s, node)) })
}

// serverIn returns the zero value if the sample does not have the node.
func serverIn(s cluster.Sample, node int) cluster.ServerSample {
	if i := slices.IndexFunc(s.Servers, func(server cluster.ServerSample) bool { return server.Node == node }); i >= 0 {
		return s.Servers[i]
	}
	return cluster.ServerSample{}
}

func (all samples) nodes() (nodes []int) {
	for _, s := range all {
		for _, server := range s.Servers {
			if !slices.Contains(nodes, server.Node) {
				nodes = append(nodes, server.Node)
			}
		}
	}
	return nodes
}

// absences returns the periods in which a node was joining, or had gone while the cluster still counted on it. The joining of an
// initial node is a part of the cluster's formation.
func (all samples) absences(node int, isInitial bool) (periods []driver.Period) {
	present := all.periodsOf(node, func(s cluster.ServerSample) bool { return s.Node != 0 && !s.Absent })
	for _, listed := range all.periodsOf(node, func(s cluster.ServerSample) bool { return s.Node != 0 }) {
		from := listed.From
		for _, p := range present {
			if !listed.Contains(p.From) {
				continue
			}
			if p != present[0] || !isInitial {
				periods = append(periods, driver.Period{From: from, To: all.after(p.From)})
			}
			from = all.last(p.To)
		}
		if from != driver.Endless {
			periods = append(periods, driver.Period{From: from, To: listed.To})
		}
	}
	return periods
}

// after returns the time of the first sample after a time, or that time if there is none.
func (all samples) after(at time.Duration) time.Duration {
	if i := slices.IndexFunc(all, func(s cluster.Sample) bool { return s.At > at }); i >= 0 {
		return all[i].At
	}
	return at
}

// last returns the time of the last sample before the sample at a time, or that time if it has no sample.
func (all samples) last(at time.Duration) time.Duration {
	if i := slices.IndexFunc(all, func(s cluster.Sample) bool { return s.At == at }); i >= 0 {
		return all.before(i)
	}
	return at
}

func (all samples) quorums(address func(node int) string) (quorums []driver.Quorum) {
	seen := map[string]bool{}
	for _, s := range all {
		for _, set := range s.Voters {
			if seen[fmt.Sprint(set)] {
				continue
			}
			seen[fmt.Sprint(set)] = true
			var voters []string
			for _, node := range set {
				voters = append(voters, address(node))
			}
			isSet := func(other []int) bool { return slices.Equal(other, set) }
			for _, period := range all.periods(func(s cluster.Sample) bool { return slices.ContainsFunc(s.Voters, isSet) }) {
				quorums = append(quorums, driver.Quorum{Period: period, Voters: voters})
			}
		}
	}
	return quorums
}

// handovers returns the changes of the master that the operator has asked for. A request for a new master explains one change.
func (all samples) handovers(strikes []plan.Strike, address func(node int) string) (handovers []driver.Handover) {
	requests := slices.DeleteFunc(slices.Clone(strikes), func(s plan.Strike) bool { return s.Kind != plan.Lead && s.Kind != plan.SwitchMaster })
	for i := 1; i < len(all); i++ {
		before, now := all[i-1], all[i]
		if now.Master == before.Master {
			continue
		}
		names := func(s plan.Strike) bool { return s.Struck == now.Master && s.At <= now.At }
		isForced := slices.ContainsFunc(requests, func(s plan.Strike) bool { return names(s) && s.Kind == plan.SwitchMaster })
		asked := slices.IndexFunc(requests, names)
		if asked >= 0 {
			requests = slices.Delete(requests, asked, asked+1)
		}
		for _, former := range []int{before.Master, before.Outgoing} {
			if former != 0 && (asked >= 0 || serverIn(now, before.Master).Unwanted) {
				period := driver.Period{From: before.At, To: all[i:].endOfDrain(former)}
				handovers = append(handovers, driver.Handover{Period: period, Former: address(former), Forced: isForced})
			}
		}
	}
	return handovers
}

// endOfDrain returns the time of the first sample in which a node is not the outgoing master, or else of the last sample.
func (all samples) endOfDrain(node int) time.Duration {
	for _, s := range all {
		if s.Outgoing != node {
			return s.At
		}
	}
	return all[len(all)-1].At
}

// clocks returns [driver.Faults.Clocks]. An error holds from the previous sample to the next, and grows by the drift meanwhile.
func (all samples) clocks() (clocks []driver.ClockSample) {
	const million = 1e6
	for i, s := range all {
		c := driver.ClockSample{Period: driver.Period{From: all.before(i), To: s.At + time.Second}}
		if i+1 < len(all) {
			c.To = all[i+1].At
		}
		for _, server := range s.Servers {
			drift := float64(server.Drift) / million
			growth := time.Duration(drift * float64(c.To-s.At))
			c.Ahead, c.Behind = max(c.Ahead, server.ClockError+max(growth, 0)), max(c.Behind, -server.ClockError-min(growth, 0))
			c.Drift = max(c.Drift, drift)
		}
		if c.Ahead+c.Behind > 0 {
			clocks = append(clocks, c)
		}
	}
	return clocks
}
