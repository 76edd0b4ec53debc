package blackbox

import (
	"cmp"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/sim/cluster"
	"github.com/understudy-kv/understudy/sim/exempt"
	"github.com/understudy-kv/understudy/sim/plan"
)

// formationTime is how long a cluster that begins with one node may take to replicate its partitions.
const formationTime = 3 * time.Second

// FaultsOf describes what a plan has done to its cluster. Its strikes and absences must be those that were injected, with
// their actual times and targets. The function address returns the [driver.Node.Address] of a node.
func FaultsOf(p plan.Plan, seen []cluster.Sample, address func(node int) string) driver.Faults {
	// The directory group has three replicas, or five in a cluster of at least five nodes.
	const replicasForTwo = 5
	faults := driver.Faults{Tolerated: (min(p.Cluster.Replication, replicasForTwo) - 1) / 2, List: conditionsAsFaults(p, address)}
	for _, s := range p.Strikes {
		faults.List = append(faults.List, effectsOf(s, address)...)
		if s.Kind == plan.Wipe {
			faults.Lost = append(faults.Lost, address(s.Struck))
		}
	}
	for _, a := range p.Absent {
		faults.List = append(faults.List, effectsOfAbsence(a, p.Servers(), address)...)
	}
	samples(seen).addTo(&faults, p, address)
	faults.TooFar = tooFarNodes(p, address)
	return faults
}

// conditionsAsFaults returns the nodes, links and periods for which a plan expects no availability, although no fault hits them.
func conditionsAsFaults(p plan.Plan, address func(node int) string) (faults []driver.Fault) {
	const maxLoss, maxDelay, maxCost = 0.01, 50 * time.Millisecond, 200 * time.Microsecond
	always := driver.Period{To: driver.Endless}
	excuse := func(row *exempt.Row, period driver.Period) {
		faults = append(faults, driver.Fault{Period: period, Effect: driver.Unbounded, Exemption: row})
	}
	if p.Network.Loss > maxLoss {
		excuse(exempt.LossyNetwork, driver.Period{To: p.Duration})
	}
	if max(p.Network.Latency, p.Disk.Sync) > maxDelay {
		excuse(exempt.SlowHardware, always)
	}
	for _, m := range p.Machines {
		if m.Cost > maxCost {
			faults = append(faults, driver.Fault{Period: always, Effect: driver.Impaired, Node: address(m.Node), Exemption: exempt.SlowHardware})
		}
	}
	for _, link := range p.SlowLinks {
		if link.Wait > maxDelay {
			faults = append(faults, driver.Fault{
				Period: always, Effect: driver.BrokenLink, Node: address(link.A), Peer: address(link.B), Lossy: true, Exemption: exempt.SlowHardware,
			})
		}
	}
	if at := formedAt(p.Strikes); p.Elastic.Start == plan.FromInit && at > formationTime {
		excuse(exempt.UnformedCluster, driver.Period{To: at})
	}
	if !p.Elastic.Enabled() {
		for _, period := range oneWayFaults(p) {
			excuse(exempt.OneWayStatic, period)
		}
	}
	return faults
}

// tooFarNodes returns [driver.Faults.TooFar]. Healing does not shorten the slow links of a plan. The nodes of a static cluster
// never withdraw.
func tooFarNodes(p plan.Plan, address func(node int) string) map[string][]string {
	const withdrawalRoundTrip = 400 * time.Millisecond // see "Nodes out of service" in docs/operate/partitions.md
	tooFar := map[string][]string{}
	for _, link := range p.SlowLinks {
		if p.Elastic.Enabled() && 2*link.Wait >= withdrawalRoundTrip {
			a, b := address(link.A), address(link.B)
			tooFar[a], tooFar[b] = append(tooFar[a], b), append(tooFar[b], a)
		}
	}
	return tooFar
}

// formedAt returns when a cluster that begins with one node has replicated its partitions, if strikes interrupt that.
func formedAt(strikes []plan.Strike) time.Duration {
	at := formationTime
	for _, s := range slices.SortedFunc(slices.Values(strikes), func(a, b plan.Strike) int { return cmp.Compare(a.At, b.At) }) {
		isInstantRestart := s.Kind == plan.Crash && s.For == 0
		if s.At < at && !isInstantRestart {
			at = max(at, s.At+s.For+formationTime)
		}
	}
	return at
}

// oneWayFaults returns the periods in which some link fails in only one direction. In a static cluster the sender cannot notice
// that, because its heartbeats have the format of the first release. Only simulations combine Sentinels with a static
// cluster.
func oneWayFaults(p plan.Plan) (periods []driver.Period) {
	for _, s := range p.Strikes {
		if s.Kind == plan.CutLink || s.Kind.Family() == plan.Clogs {
			periods = append(periods, driver.Period{From: s.At, To: s.At + s.For})
		}
	}
	for _, a := range p.Absent {
		if a.Kind == plan.Deaf || a.Kind == plan.Mute {
			periods = append(periods, driver.Period{From: a.From, To: a.To})
		}
	}
	return periods
}

// effectsOf returns what a strike does at once. The samples show what follows from damage, clocks and changes of members.
func effectsOf(s plan.Strike, address func(node int) string) []driver.Fault {
	f := driver.Fault{Period: driver.Period{From: s.At, To: s.At + s.For}}
	f.Paused = s.Kind == plan.Pause
	f.Unreachable = f.Paused || (s.Kind == plan.Isolate && s.Clients)
	onNode := func(effect driver.Effect, silent bool) []driver.Fault {
		f.Effect, f.Node, f.Silent = effect, address(s.Struck), silent
		return []driver.Fault{f}
	}
	switch s.Kind {
	case plan.ChangePartitions, plan.ChangeRules:
		f.Effect = driver.Election
	case plan.Crash, plan.Stop, plan.RollBack, plan.LoseNode, plan.LoseVolume, plan.Wipe:
		return onNode(driver.Down, false)
	case plan.Pause, plan.Stall, plan.Suspend:
		return onNode(driver.CutOff, true)
	case plan.Isolate, plan.Clog:
		return onNode(driver.CutOff, s.Clients)
	case plan.SlowNode, plan.SlowDisk, plan.StickDisk:
		return onNode(driver.Impaired, s.Kind == plan.SlowNode)
	case plan.FailSync, plan.FailAppend, plan.FailFile, plan.FailRead, plan.FillDisk, plan.CrowdDisk, plan.ExhaustFiles, plan.StaleDisk:
		f.FullDisk = s.Kind == plan.CrowdDisk
		return onNode(driver.Impaired, false)
	case plan.Corrupt, plan.CorruptSnapshot, plan.Misdirect, plan.LoseLog, plan.LoseSnapshot:
		return onNode(driver.Down, false)
	case plan.CutLink, plan.CutPair, plan.ClogLink:
		f.Effect, f.Node, f.Peer = driver.BrokenLink, address(s.Struck), address(s.To)
	case plan.Split:
		return brokenLinksOf(s, address)
	case plan.Swizzle, plan.CutClient, plan.CrashClient, plan.CloseClient:
		f.Effect, f.Exemption = driver.Unbounded, exempt.WideFault
	case plan.RotSnapshot, plan.DriftClock:
		return nil
	case plan.JumpClock: // a leader whose clock has jumped accepts no writes until it has heard the other clocks
		if s.Reverts {
			return []driver.Fault{electionAt(f.From), electionAt(f.To)}
		}
		f = electionAt(f.From)
	default: // an operator's command
		f = electionAt(f.From)
	}
	return []driver.Fault{f}
}

func electionAt(at time.Duration) driver.Fault {
	return driver.Fault{Period: driver.Period{From: at, To: at}, Effect: driver.Election}
}

func effectsOfAbsence(a plan.Absence, servers int, address func(node int) string) (faults []driver.Fault) {
	f := driver.Fault{Period: driver.Period{From: a.From, To: a.To}, Effect: driver.CutOff, Node: address(a.Node)}
	f.Spare, f.FullDisk = a.Role == plan.Companion, a.Kind == plan.FullDisk
	f.SlowDisk = a.Kind == plan.SlowSyncs
	f.Lossy, f.Distant = a.Kind == plan.Lossy || a.Kind == plan.Congested, a.Kind == plan.Distant
	switch {
	case a.Peer != 0:
		for peer := 1; peer <= servers; peer++ {
			if peer != a.Node && (a.Affects(a.Node, peer) || a.Affects(peer, a.Node)) {
				f.Effect, f.Peer = driver.BrokenLink, address(peer)
				faults = append(faults, f)
			}
		}
		return faults
	case a.Kind == plan.Flapping:
		f.Effect, f.FlapTime = driver.Impaired, a.Cut
	case a.Kind == plan.Down:
		f.Effect = driver.Down
	case a.Kind == plan.Silent || a.Kind == plan.Paused:
		f.Silent, f.Unreachable, f.Paused = true, true, a.Kind == plan.Paused
	case f.Distant || a.Kind.OfDisk() || f.Lossy:
		f.Effect = driver.Impaired
	}
	return []driver.Fault{f}
}

// brokenLinksOf returns the links between the sides of a split.
func brokenLinksOf(s plan.Strike, address func(node int) string) (faults []driver.Fault) {
	period := driver.Period{From: s.At, To: s.At + s.For}
	nodes := slices.Compact(slices.Sorted(slices.Values(slices.Concat(s.Sides...))))
	for i, a := range nodes {
		for _, b := range nodes[i+1:] {
			hasBoth := func(side []int) bool { return slices.Contains(side, a) && slices.Contains(side, b) }
			if !slices.ContainsFunc(s.Sides, hasBoth) {
				faults = append(faults, driver.Fault{Period: period, Effect: driver.BrokenLink, Node: address(a), Peer: address(b)})
			}
		}
	}
	return faults
}
