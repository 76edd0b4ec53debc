package status

import (
	"cmp"
	"maps"
	"slices"

	"github.com/understudy-kv/understudy/kv/controller"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/ring"
)

// The values of [Loss.Healing].
const (
	healsCompletely = "complete"
	noMajority      = "no majority"
	noDirectory     = "no directory group"
	tooFewNodes     = "too few nodes"
	tooManyDead     = "too many dead"
	noCapacity      = "no room"
	unchecked       = "unchecked"
)

// Each prediction of healing places the whole cluster again, so a large cluster gets only as many as fit into predictionWork.
// The unit of work is roughly a microsecond.
const (
	predictionWork = 600_000
	workPerMember  = 150
	workPerReplica = 8
	// A search for other destinations takes searchWorkPerPair for each pair of a member and a partition, up to maxSearchWork.
	searchWorkPerPair = 200
	maxSearchWork     = 400_000
)

// predictHealing sets the Healing of each loss. It always checks the most demanding node and the most demanding zone.
func (v View) predictHealing(s *Survival, absent []ring.NodeID) {
	active := v.activeExcept(absent)
	for _, loss := range s.losses() {
		switch {
		case !loss.Survives:
			loss.Healing = noMajority
		case !v.Bootstrapped():
			loss.Healing = noDirectory
		case len(ring.Without(active, loss.Nodes)) < max(v.Replicas, min(len(v.DirectoryOwners), safeVoters)):
			loss.Healing = tooFewNodes
		default:
			loss.Healing = unchecked
		}
	}
	if len(v.unreachable()) > 0 { // their capacity is unknown
		return
	}
	work := workPerMember*len(v.Members) + workPerReplica*len(v.Owners)*v.Replicas
	affordable := max(predictionWork/max(work, 1), 1)
	for _, list := range [][]Loss{s.Nodes, s.Zones} {
		open := v.uncheckedByDemand(list)
		v.checkCapacityToHeal(open[:min(len(open), affordable)], absent)
	}
}

// checkCapacityToHeal sets the Healing of losses. If copies do not fit, automatic balancing searches for other destinations. That is
// costly to predict, so only the first of these losses are checked in a large cluster.
func (v View) checkCapacityToHeal(losses []*Loss, absent []ring.NodeID) {
	unbalanced := v
	unbalanced.Balance.Mode = ring.BalanceOff
	searchWork, spent := min(searchWorkPerPair*len(v.Members)*v.Span(), maxSearchWork), 0
	for _, loss := range losses {
		dead := slices.Concat(absent, loss.Nodes)
		switch healing, withheld := unbalanced.healingWithout(dead); {
		case healing != noCapacity || v.Balance.Mode != ring.BalanceOn:
			loss.Healing, loss.Withheld = healing, withheld
		case spent+searchWork <= predictionWork:
			spent += searchWork
			loss.Healing, loss.Withheld = v.healingWithout(dead)
		}
	}
}

func (v View) activeExcept(absent []ring.NodeID) (active []ring.NodeID) {
	for _, m := range v.Members {
		if m.State == ring.Active && !slices.Contains(absent, m.ID) {
			active = append(active, m.ID)
		}
	}
	return active
}

// uncheckedByDemand returns the unchecked losses, beginning with the loss that leaves the most data to each remaining node of its zone.
func (v View) uncheckedByDemand(list []Loss) (open []*Loss) {
	zoneSizes, demand := map[string]int{}, map[*Loss]uint64{}
	for _, loss := range list {
		zoneSizes[loss.Zone]++
	}
	for i := range list {
		loss := &list[i]
		if loss.Healing != unchecked {
			continue
		}
		open = append(open, loss)
		for _, id := range loss.Nodes {
			demand[loss] += v.Answers[id].DataBytes() / uint64(max(zoneSizes[loss.Zone]-1, 1))
		}
	}
	slices.SortStableFunc(open, func(a, b *Loss) int { return cmp.Compare(demand[b], demand[a]) })
	return open
}

// healingWithout returns what the controller would do once some nodes are dead.
func (v View) healingWithout(dead []ring.NodeID) (healing string, withheld []Withheld) {
	m, answers := v.Map, maps.Clone(v.Answers)
	m.Members = slices.Clone(m.Members)
	for i := range m.Members {
		member := &m.Members[i]
		member.Down = slices.Contains(dead, member.ID) || member.LeftBehind
		if member.Down {
			member.Downtime = m.Settings.Grace
			delete(answers, member.ID)
		}
	}
	goal, err := directory.Goal(m)
	if err != nil {
		return tooManyDead, nil
	}
	healing = healsCompletely
	for _, w := range controller.PredictWithheld(m, goal, answers) {
		healing, withheld = noCapacity, append(withheld, Withheld(w))
	}
	return healing, withheld
}
